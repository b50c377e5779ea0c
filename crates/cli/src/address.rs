//! Network addresses as people type them.

use std::fmt::Display;
use std::net::SocketAddr;
use std::str::FromStr;

use althing::internal::host_name;
use althing_hosting::internal::NO_PASSWORD;

/// Parses a URL whose scheme may be missing: `localhost:8460` means HTTP, and any other host HTTPS.
pub fn url<T: FromStr<Err: Display>>(text: &str) -> Result<T, String> {
    // Addresses are stored, shown and passed on to other members.
    if text.contains('@') {
        return Err(NO_PASSWORD.to_owned());
    }
    let text = text.trim();
    let authority = text.split('/').next().unwrap_or_default();
    let host = match authority.strip_prefix('[') {
        Some(bracketed) => bracketed.split(']').next(),
        None => authority.split(':').next(),
    };
    let scheme = match host.unwrap_or_default() {
        host if host.is_empty() || text.contains("://") => "",
        host if host_name::is_loopback(host) => "http://",
        _ => "https://",
    };

    let parsed = format!("{scheme}{text}").parse::<T>();
    parsed.map_err(|error| error.to_string())
}

/// Parses an address to listen on. `localhost` is the only host name accepted, because with any other, DNS would decide
/// who can connect.
pub fn listen(text: &str) -> Result<SocketAddr, &'static str> {
    let address = match text.trim().strip_prefix("localhost:") {
        Some(port) => format!("127.0.0.1:{port}").parse(),
        None => text.trim().parse(),
    };
    address.map_err(|_| "expected an address and a port, such as localhost:8460 or 0.0.0.0:443")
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
        assert_eq!(listen("localhost:8460"), listen("127.0.0.1:8460"));
        assert!(listen("localhost:8460").is_ok() && listen("ledger.example:443").is_err());
    }
}
