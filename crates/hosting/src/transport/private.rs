//! Refuses peers' addresses that lead into this machine's own network, which prevents server-side request forgery by a
//! member.

use std::io;
use std::net::{IpAddr, Ipv4Addr};

use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::{ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::NextTimeout;

use super::resolver::{SystemResolver, literal_address};

pub(super) const REFUSED: &str = "the address is not public; --private-peers allows that";

/// A resolver that returns only public addresses. It checks the very addresses that are then connected to, so DNS
/// rebinding can't get around it.
#[derive(Debug)]
pub(super) struct PublicOnly {
    /// The operator's own proxy, which may be anywhere. It resolves the peer's name, and has to filter by itself.
    proxy: Option<Uri>,
}

impl PublicOnly {
    /// Returns `None` if the host is `localhost` or a literal address that is not public.
    pub(super) fn for_peer(uri: &Uri, config: &Config) -> Option<Self> {
        let literal = literal_address(uri);
        (!super::is_loopback(uri) && literal.is_none_or(is_public)).then(|| Self {
            proxy: config.proxy().map(|proxy| proxy.uri().clone()),
        })
    }
}

impl Resolver for PublicOnly {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, ureq::Error> {
        let found = SystemResolver.resolve(uri, config, timeout)?;
        if self.proxy.as_ref() == Some(uri) || found.iter().all(|address| is_public(address.ip())) {
            return Ok(found);
        }
        Err(io::Error::new(io::ErrorKind::PermissionDenied, REFUSED).into())
    }
}

fn is_public(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => {
            let [first, second, ..] = address.octets();
            let is_shared = first == 100 && second & 0xc0 == 64;
            let is_local = address.is_loopback() || address.is_private() || address.is_link_local();
            !(is_local || is_shared || first == 0 || first >= 224)
        }
        IpAddr::V6(address) => match address.segments() {
            // NAT64 carries an IPv4 address in its last 32 bits.
            [0x64, 0xff9b, 0, 0, 0, 0, high, low] => {
                is_public(Ipv4Addr::from(u32::from(high) << 16 | u32::from(low)).into())
            }
            [first, ..] => first & 0xe000 == 0x2000,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_global_unicast_addresses_are_public() {
        let private = "127.0.0.1 10.1.2.3 172.16.0.1 192.168.1.1 169.254.0.1 100.64.0.1 0.0.0.0 224.0.0.1 ::1 :: \
                       fe80::1 fd00::1 ::ffff:10.0.0.1 64:ff9b::a00:1";
        let public = "198.51.100.7 100.128.0.1 2001:db8::1 ::ffff:198.51.100.7 64:ff9b::c633:6407";
        for (addresses, expected) in [(private, false), (public, true)] {
            for address in addresses.split(' ') {
                assert_eq!(is_public(address.parse().unwrap()), expected, "{address}");
            }
        }
    }

    #[test]
    fn a_name_that_resolves_to_loopback_is_refused() {
        let timeout = NextTimeout {
            after: std::time::Duration::from_secs(5).into(),
            reason: ureq::Timeout::Resolve,
            per_read: None,
            per_write: None,
        };
        let uri = "https://localhost:1".parse().unwrap();
        let refused = PublicOnly { proxy: None }.resolve(&uri, &Config::default(), timeout);
        assert!(refused.unwrap_err().to_string().contains(REFUSED));
    }
}
