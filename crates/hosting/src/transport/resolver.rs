//! Resolving a server's name.
//!
//! If one of several name servers is down, each lookup takes five seconds, which is longer than most requests'
//! timeouts. So a lookup continues after its request has given up, and the last good addresses are used while a lookup
//! is slow or fails. TLS still verifies the server at those addresses.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{NextTimeout, time};

use crate::threads;

/// The age at which a lookup is no longer waited for, if there are addresses from an earlier one.
const SLOW: Duration = Duration::from_millis(150);
/// The longest wait for a name's first addresses: two silent name servers, and a third that answers.
const FIRST_LOOKUP: Duration = Duration::from_secs(12);
/// The capacity of [`ResolvedSocketAddrs`].
const MAX_ADDRESSES: usize = 16;

static NAMES: Mutex<BTreeMap<String, Arc<Name>>> = Mutex::new(BTreeMap::new());

#[derive(Default)]
struct Name {
    known: Mutex<Lookups>,
    finished: Condvar,
}

#[derive(Default)]
struct Lookups {
    last_good: Vec<SocketAddr>,
    last_error: Option<String>,
    running_since: Option<Instant>,
}

impl Name {
    fn addresses(
        self: &Arc<Self>,
        limit: Duration,
        look_up: impl FnOnce() -> io::Result<Vec<SocketAddr>> + Send + 'static,
    ) -> Result<Vec<SocketAddr>, ureq::Error> {
        let mut known = self.known.lock();
        if known.running_since.is_none() {
            let name = Arc::clone(self);
            threads::detach("lookup", move || name.finish(look_up()))?;
        }
        let started = *known.running_since.get_or_insert_with(Instant::now);

        let wait = if known.last_good.is_empty() {
            limit
        } else {
            limit.min(SLOW.saturating_sub(started.elapsed()))
        };
        let is_running = |known: &mut Lookups| known.running_since == Some(started);
        self.finished.wait_while_for(&mut known, is_running, wait);

        match &known.last_error {
            _ if !known.last_good.is_empty() => Ok(known.last_good.clone()),
            Some(error) => Err(io::Error::other(error.clone()).into()),
            None => Err(ureq::Error::Timeout(ureq::Timeout::Resolve)),
        }
    }

    fn finish(&self, found: io::Result<Vec<SocketAddr>>) {
        let mut known = self.known.lock();
        match found {
            Ok(addresses) => known.last_good = addresses,
            Err(error) => known.last_error = Some(error.to_string()),
        }
        known.running_since = None;
        self.finished.notify_all();
    }
}

/// The system's resolver, with this process's last good addresses.
#[derive(Debug)]
pub(super) struct SystemResolver;

impl Resolver for SystemResolver {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        mut timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, ureq::Error> {
        let Some(name) = name_and_port(uri) else {
            // With a timeout, ureq would start a thread for each request, which an IP address does not need.
            timeout.after = time::Duration::NotHappening;
            return DefaultResolver::default().resolve(uri, config, timeout);
        };
        let mut resolved = self.empty();
        for address in addresses_of(name, FIRST_LOOKUP.min(*timeout.after))? {
            resolved.push(address);
        }
        Ok(resolved)
    }
}

/// Waits for the first lookup of a server or its proxy, so that this does not use up the time of a request.
pub(crate) fn prefetch(uri: &Uri, config: &Config) {
    if let Some(name) = name_and_port(config.proxy().map_or(uri, |proxy| proxy.uri())) {
        // The request reports a failure.
        let _ = addresses_of(name, FIRST_LOOKUP);
    }
}

fn addresses_of(name: String, limit: Duration) -> Result<Vec<SocketAddr>, ureq::Error> {
    let known = Arc::clone(NAMES.lock().entry(name.clone()).or_default());
    known.addresses(limit, move || {
        Ok(name.to_socket_addrs()?.take(MAX_ADDRESSES).collect())
    })
}

/// `None` if there is nothing to look up.
fn name_and_port(uri: &Uri) -> Option<String> {
    if literal_address(uri).is_some() {
        return None;
    }
    DefaultResolver::host_and_port(uri.scheme()?, uri.authority()?)
}

/// The host of `uri`, if it is an IP address.
pub(crate) fn literal_address(uri: &Uri) -> Option<IpAddr> {
    uri.host()?.trim_matches(['[', ']']).parse().ok()
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use super::*;

    #[test]
    fn the_last_good_addresses_stand_in_until_a_lookup_succeeds() {
        let name = Arc::new(Name::default());
        let [old, new] = [1, 2].map(|port| vec![SocketAddr::from(([127, 0, 0, 1], port))]);
        // What the name server says after the request has given up, and what the request got.
        for (reply, expected) in [
            (Some(&old), None),
            (None, Some(&old)),
            (Some(&new), Some(&old)),
            (None, Some(&new)),
        ] {
            let (server, replies) = channel();
            let found = name.addresses(Duration::ZERO, move || replies.recv().unwrap());
            assert_eq!(found.ok().as_ref(), expected);

            server
                .send(reply.cloned().ok_or_else(|| io::Error::other("no reply")))
                .unwrap();
            name.finished.wait_while(&mut name.known.lock(), |known| {
                known.running_since.is_some()
            });
        }
    }
}
