//! Gathers what shows that a lease of the Python package may still be missing.

use serde::Deserialize;
use uuid::Uuid;

use crate::node::EnforcementPoints;
use crate::node::confirmer::StopConfirmer;
use crate::protocol::leases::PythonClients;
use crate::store::leases;
use althing::authorization::PinnedHeads;
use althing::internal::records::spooled_leases;
use althing::{State, Subject};

/// The body of a request to `/v1/leases`, as far as it matters here.
#[derive(Deserialize)]
struct Request {
    leases: Vec<SpooledLease>,
}

#[derive(Deserialize)]
struct SpooledLease {
    id: Uuid,
    subject: Subject,
}

/// Why an installation holds back its report on a stop, until someone acts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PythonHoldup {
    /// The lease of a call waits in the package's spool.
    UnsentLease,
    /// A service may be running unchecked.
    ServerDown,
}

impl EnforcementPoints<'_> {
    /// What the last round was waiting for, unless that passes by itself.
    #[must_use]
    pub fn holdup(&self) -> Option<PythonHoldup> {
        if !self
            .node
            .confirmations
            .progress()
            .ok()?
            .first_seen
            .holds_back_any()
        {
            return None;
        }
        let clients = self
            .node
            .confirmer
            .python_clients(&self.node.directory.ledger.last_view()?.state);
        if clients.is_server_down {
            return Some(PythonHoldup::ServerDown);
        }
        (!clients.unsent.is_empty()).then_some(PythonHoldup::UnsentLease)
    }
}

impl StopConfirmer {
    pub(super) fn python_clients(&self, state: &State) -> PythonClients {
        let dir = self.directory.dir();
        let state_directory = self.directory.pinned_heads.as_ref().map(PinnedHeads::dir);
        let bodies = state_directory.map_or_else(Vec::new, |it| spooled_leases(it, dir));
        let requests = bodies
            .iter()
            .flat_map(|it| serde_json::from_str::<Request>(it));
        let spooled = requests.flat_map(|request| request.leases);
        let unsent = spooled.filter(|lease| !leases::is_stored(dir, lease.id));

        PythonClients {
            yes_at: leases::python_yes_at(dir),
            server_started_at: leases::server_started_at(dir),
            is_server_down: self.directory.unserved_address(state).is_some(),
            unsent: unsent.map(|lease| lease.subject).collect(),
        }
    }
}
