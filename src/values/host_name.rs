//! The host in a URL.

use core::net::IpAddr;

/// Returns whether a host is this machine, without asking DNS. An IPv6 address may be in brackets.
#[must_use]
pub fn is_loopback(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.is_loopback())
}

#[test]
fn only_localhost_and_loopback_addresses_are_this_machine() {
    for host in ["localhost", "LocalHost", "127.0.0.2", "::1", "[::1]"] {
        assert!(is_loopback(host), "{host}");
    }
    for host in ["", "localhost.example", "127.0.0.1.example", "0.0.0.0"] {
        assert!(!is_loopback(host), "{host}");
    }
}
