//! Network addresses as people type them.

use std::fmt::Display;
use std::net::IpAddr;
use std::str::FromStr;

/// Parses a URL whose scheme may be missing: `localhost:8460` means HTTP, and any other host HTTPS.
pub fn url<T: FromStr<Err: Display>>(text: &str) -> Result<T, String> {
    let text = text.trim();
    let authority = text.split('/').next().unwrap_or_default();
    let host = match authority.strip_prefix('[') {
        Some(bracketed) => bracketed.split(']').next(),
        None => authority.split(':').next(),
    };
    let scheme = match host.unwrap_or_default() {
        host if host.is_empty() || text.contains("://") => "",
        "localhost" => "http://",
        host if host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback()) => "http://",
        _ => "https://",
    };
    let parsed = format!("{scheme}{text}").parse::<T>();
    parsed.map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_defaults_to_plain_http() {
        for (typed, expected) in [
            ("localhost:8460", "http://localhost:8460"),
            ("127.0.0.1:8460/althing", "http://127.0.0.1:8460/althing"),
            ("[::1]:8460", "http://[::1]:8460"),
            ("localhost.example", "https://localhost.example"),
            ("10.0.0.1:443", "https://10.0.0.1:443"),
            ("http://ledger.example", "http://ledger.example"),
        ] {
            assert_eq!(url::<String>(typed).unwrap(), expected);
        }
    }
}
