//! Noticing that two servers are active on one database.
//!
//! They share the ledger, but no logins, tokens or blocks. So a server asks its own public address who answers there.
//! It sends a peer's request, because the ticket in the reply differs between processes. `/v1/instance` would need a
//! login first, which is exactly what fails behind a balancer.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use crate::local_error::LocalError;
use crate::node::NodeError;
use crate::node::peers::Peers;
use crate::node::{ExchangeMode, Replication};
use crate::protocol::links::Peer;
use crate::store::place::Lock;
use althing::internal::files;
use althing::internal::side_files::SERVER_LOCK;

const INTERVAL: Duration = Duration::from_secs(10);

/// How long the warning outlasts the other server's last answer. A balancer need not pick that server in every round.
const MEMORY: Duration = Duration::from_secs(60);

/// The requests in one round. Each has a connection of its own, so that a balancer can choose again.
const REQUESTS: usize = 3;

/// Short, because the host's other duties wait meanwhile.
const TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(in crate::node) struct SecondServer {
    asked_at: Option<Instant>,
    answered_at: Option<Instant>,
}

impl Replication<'_> {
    /// Returns whether the server in this directory has lately found another one at the host's address.
    #[must_use]
    pub fn has_second_server(&self) -> bool {
        let dir = self.node.directory.dir();
        // A server that has ended leaves its mark behind.
        Lock::is_marked(dir, SERVER_LOCK) && !matches!(Lock::attempt(dir, SERVER_LOCK), Ok(Some(_)))
    }
}

impl Peers {
    /// On a server whose ledger is in a database, looks for a second one now and then. Returns the warning.
    pub(in crate::node) fn check_for_second_server(&self) -> Option<NodeError> {
        let server = self
            .directory
            .server
            .get()
            .filter(|_| self.directory.is_cache)?;
        let mut second = server.second_server.lock();
        if second.asked_at.is_none_or(|at| at.elapsed() >= INTERVAL) {
            if self.reaches_second_server(server.url.as_deref()) {
                second.answered_at = Some(Instant::now());
            }
            second.asked_at = Some(Instant::now());
            second.answered_at.take_if(|at| at.elapsed() >= MEMORY);

            let length = u64::from(second.answered_at.is_some());
            let file = files::open_lock(&SERVER_LOCK.path(self.directory.dir()), 0o600);
            // Without the mark, only the server's log has the warning.
            let _ = file.and_then(|file| file.set_len(length));
        }

        second.answered_at?;
        Some(LocalError::SecondServer.into())
    }

    /// Asks this server's own address, and the host's address in the ledger.
    fn reaches_second_server(&self, own_url: Option<&str>) -> bool {
        let Some(view) = self.directory.ledger.last_view() else {
            return false;
        };
        let host = &view.state.host;
        let own_ticket = self
            .directory
            .own_member(&view.state)
            .and_then(|member| self.ticket(member));
        let message = self.pack(&view, None, host.node, ExchangeMode::Urgent);
        let Ok(request) = self.sign_request(&message, host.node) else {
            return false;
        };

        let named = host.url.as_ref().map(|url| url.as_str());
        let urls = BTreeSet::from_iter(own_url.into_iter().chain(named));
        urls.into_iter().any(|url| {
            let peer = Peer {
                member: host.node,
                url: url.to_owned(),
                // The operator or the ledger has named this address, so it may be a private one.
                is_followed: true,
            };
            let ask = |_| {
                let connection = self.connect_to_peer(&peer, TIMEOUT).ok()?;
                connection.exchange(&request).ok()?.ticket
            };
            let mut tickets = (0..REQUESTS).map_while(ask);
            tickets.any(|ticket| Some(ticket) != own_ticket)
        })
    }
}
