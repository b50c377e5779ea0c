//! Resolving a server's name.

use std::net::IpAddr;

use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{NextTimeout, time};

/// The system's resolver. A lookup with a timeout takes a thread for each request, which an IP address does not need.
#[derive(Debug)]
pub(super) struct SystemResolver;

impl Resolver for SystemResolver {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        mut timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, ureq::Error> {
        if literal_address(uri).is_some() {
            timeout.after = time::Duration::NotHappening;
        }
        DefaultResolver::default().resolve(uri, config, timeout)
    }
}

/// The host of `uri`, if it is an IP address.
pub(super) fn literal_address(uri: &Uri) -> Option<IpAddr> {
    uri.host()?.trim_matches(['[', ']']).parse().ok()
}
