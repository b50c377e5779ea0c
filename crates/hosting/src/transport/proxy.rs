//! Choosing a proxy from the environment, as curl does.

use std::net::IpAddr;

use ureq::http::Uri;
use ureq::{Proxy, ProxyProtocol};

use super::resolver::literal_address;
use crate::transport::connection::HostError;

/// In the order of precedence. `http_proxy` never applies, because plain HTTP stays on loopback.
const PROXY_VARIABLES: [&str; 4] = ["https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"];
const EXCEPTION_VARIABLES: [&str; 2] = ["no_proxy", "NO_PROXY"];

/// The proxy for an HTTPS address. `variable` looks a name up in the environment.
pub(super) fn for_https(
    uri: &Uri,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Option<Proxy>, HostError> {
    let first_set = |names: &[&'static str]| {
        names.iter().find_map(|name| {
            let value = variable(name).filter(|value| !value.is_empty())?;
            Some((*name, value))
        })
    };

    if first_set(&EXCEPTION_VARIABLES).is_some_and(|(_, list)| is_excepted(uri, &list)) {
        return Ok(None);
    }

    let Some((name, address)) = first_set(&PROXY_VARIABLES) else {
        return Ok(None);
    };
    match Proxy::new(address.trim()) {
        Ok(proxy) if matches!(proxy.protocol(), ProxyProtocol::Http | ProxyProtocol::Https) => {
            Ok(Some(proxy))
        }
        // The value may hold a password, so only the variable is named.
        _ => Err(HostError::Address {
            url: name.to_owned(),
            problem: "expected an HTTP or HTTPS proxy, such as http://proxy.example:3128; to connect directly, add the \
                      server to NO_PROXY",
        }),
    }
}

fn is_excepted(uri: &Uri, list: &str) -> bool {
    if list == "*" {
        return true;
    }
    let mut entries = list.split([',', ' ', '\t']);
    match literal_address(uri) {
        Some(address) => entries.any(|entry| is_in_network(address, entry)),
        None => entries.any(|entry| is_in_domain(uri.host().unwrap_or_default(), entry)),
    }
}

fn is_in_domain(host: &str, domain: &str) -> bool {
    let host = host.trim_end_matches('.').to_ascii_lowercase();
    let domain = domain.trim_matches('.').to_ascii_lowercase();
    !domain.is_empty() && (host == domain || host.ends_with(&format!(".{domain}")))
}

/// `network` is an address, with or without a prefix length.
fn is_in_network(address: IpAddr, network: &str) -> bool {
    let (start, prefix) = match network.split_once('/') {
        Some((start, prefix)) => (start, Some(prefix)),
        None => (network, None),
    };

    let (same_bits, all_bits) = match (address, start.parse()) {
        (IpAddr::V4(address), Ok(IpAddr::V4(start))) => {
            ((address.to_bits() ^ start.to_bits()).leading_zeros(), 32)
        }
        (IpAddr::V6(address), Ok(IpAddr::V6(start))) => {
            ((address.to_bits() ^ start.to_bits()).leading_zeros(), 128)
        }
        _ => return false,
    };

    let required = prefix.map_or(Ok(all_bits), str::parse);
    required.is_ok_and(|required| same_bits >= required)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The host of the proxy that is chosen with `environment`, which is `NAME=VALUE;…`.
    fn chosen(host: &str, environment: &str) -> Result<Option<String>, HostError> {
        let variable = |wanted: &str| {
            let mut pairs = environment.split(';').filter_map(|it| it.split_once('='));
            let (_, value) = pairs.find(|(name, _)| *name == wanted)?;
            Some(value.to_owned())
        };
        let uri = format!("https://{host}:8443").parse().unwrap();
        Ok(for_https(&uri, variable)?.map(|proxy| proxy.host().to_owned()))
    }

    #[test]
    fn the_scheme_outranks_all_proxy_and_lower_case_outranks_upper_case() {
        for (environment, expected) in [
            ("", None),
            ("HTTP_PROXY=a:1;http_proxy=a:1", None),
            ("ALL_PROXY=a:1", Some("a")),
            ("ALL_PROXY=a:1;all_proxy=b:1", Some("b")),
            ("all_proxy=socks5://a:1;HTTPS_PROXY=http://b:1", Some("b")),
            ("HTTPS_PROXY=a:1;https_proxy=b:1", Some("b")),
            ("HTTPS_PROXY=a:1;https_proxy=", Some("a")),
            ("HTTPS_PROXY=a:1;NO_PROXY=*;no_proxy=other", Some("a")),
        ] {
            let found = chosen("ledger.example", environment).unwrap();
            assert_eq!(found.as_deref(), expected, "{environment}");
        }
    }

    #[test]
    fn an_exception_covers_a_domain_or_a_network() {
        for (host, list, is_direct) in [
            ("ledger.corp.example", "*", true),
            ("ledger.corp.example", "corp.example", true),
            ("ledger.corp.example", "localhost, .CORP.example.", true),
            ("corp.example.", ".corp.example", true),
            ("ledger.notcorp.example", "corp.example", false),
            ("corp.example.org", "corp.example", false),
            ("ledger.corp.example", "*.corp.example,*,,", false),
            ("198.51.100.7", "198.51.100.7", true),
            ("198.51.100.7", "100.7", false),
            ("198.51.100.7", "198.51.100.0/29", true),
            ("198.51.100.8", "198.51.100.0/29", false),
            ("198.51.100.7", "198.51.100.7/33", false),
            ("[2001:db8::1]", "2001:db8::/32", true),
            ("[2001:db8::1]", "2001:db8::2", false),
        ] {
            let found = chosen(host, &format!("HTTPS_PROXY=a:1;NO_PROXY={list}")).unwrap();
            assert_eq!(found.is_none(), is_direct, "{host} with {list}");
        }
    }

    #[test]
    fn an_unusable_proxy_is_an_error_that_hides_its_password() {
        for value in ["socks5://ada:secret@a:1", "http://ada:secret@a b"] {
            let error = chosen("ledger.example", &format!("ALL_PROXY={value}")).unwrap_err();
            let text = error.to_string();
            assert!(
                text.contains("ALL_PROXY") && !text.contains("secret"),
                "{text}"
            );
        }
    }
}
