//! The simulated transport: instead of using HTTP, calls go straight to the other machine's [`Node`].

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use althing::internal::proofs::consistency;
use althing::rules::statements::HostElection;
use althing::storage::LedgerFiles;
use althing::values::merkle::ConsistencyProof;
use althing::{Checkpoint, Command, Digest, LedgerError, NodeId, Timestamp};
use althing_hosting::SeenSigners;
use althing_hosting::internal::{
    Elections, EnforcementPoints, Lease, PeerRequest, ReplicaId, ReplicaReport, Replication,
    StopFeed, SyncMessage,
};
use althing_hosting::{CopyError, HostConnection, HostError, Node, NodeError, RestoredEntries};

use super::{Machine, MachineNetwork};

/// What the network and dishonest servers do to requests.
pub trait Faults: Sized + Send + Sync + 'static {
    /// Returns whether a partition lies between two machines.
    fn separates(&self, _from: usize, _to: usize) -> bool {
        false
    }

    /// Is called once a server has handled a request. Returns whether the reply arrives.
    fn delivers_reply(wire: &Wire<Self>) -> bool;

    /// Returns whether the server accepts this statement without recording it.
    fn omits(wire: &Wire<Self>, command: &Command) -> bool;

    /// Returns whether the server exchanges stops and entries with its peers.
    fn relays(wire: &Wire<Self>) -> bool;

    /// Fails if the server turns away this client's token or login.
    fn check_access(_wire: &Wire<Self>) -> Result<(), HostError> {
        Ok(())
    }

    /// The lines after an entry that a client may still read after it has been turned away.
    fn last_lines(_wire: &Wire<Self>, _after: u64) -> Option<Vec<u8>> {
        None
    }

    /// Returns the part of `lines` that the server shows to this client.
    fn shown_lines(_wire: &Wire<Self>, lines: Vec<u8>) -> Vec<u8> {
        lines
    }

    /// The checkpoint that the server shows in place of its latest.
    fn shown_checkpoint(wire: &Wire<Self>, checkpoint: Checkpoint) -> Checkpoint;

    /// Wraps an exchange with a peer. Calling `send` carries it out.
    fn exchange(
        &self,
        _request: &PeerRequest,
        send: impl FnOnce() -> Result<SyncMessage, HostError>,
    ) -> Result<SyncMessage, HostError> {
        send()
    }
}

/// A machine's address.
#[must_use]
pub fn url(machine: usize) -> String {
    format!("https://{machine}.example")
}

/// The machine at an address. Any other address leads to a machine that does not exist.
#[must_use]
pub fn machine_at(url: &str) -> usize {
    let name = url.trim_start_matches("https://").split('.').next();
    name.and_then(|name| name.parse().ok())
        .unwrap_or(usize::MAX)
}

/// The error of a request that got no reply.
#[must_use]
pub fn unreachable(problem: &str) -> HostError {
    HostError::Unreachable {
        url: "there".to_owned(),
        problem: problem.to_owned(),
        cause: None,
    }
}

/// Submits a command as the server does, and returns the numbers of the resulting entries.
pub fn submit(node: &Node, command: &Command) -> Result<Vec<u64>, NodeError> {
    let entries = node.submit(std::slice::from_ref(command))?;
    Ok(entries.iter().map(|entry| entry.seq).collect())
}

/// A connection between two machines.
pub struct Wire<F> {
    /// The network.
    pub network: Arc<MachineNetwork<F>>,
    /// The client.
    pub from: usize,
    /// The server.
    pub to: usize,
}

impl<F: Faults> Wire<F> {
    pub(super) const fn new(network: Arc<MachineNetwork<F>>, from: usize, to: usize) -> Self {
        Self { network, from, to }
    }

    /// Makes a request that needs a token or a login.
    fn call<T>(&self, request: impl FnOnce(&Node) -> Result<T, NodeError>) -> Result<T, HostError> {
        self.send(|node| match F::check_access(self) {
            Ok(()) => request(node).map(Ok),
            Err(refusal) => Ok(Err(refusal)),
        })?
    }

    fn send<T>(&self, request: impl FnOnce(&Node) -> Result<T, NodeError>) -> Result<T, HostError> {
        let node = self
            .network
            .node(self.to)
            .filter(|_| self.network.listens(self.to))
            .filter(|_| self.network.connects(self.from, self.to));
        let reply = request(&*node.ok_or_else(|| unreachable("no connection"))?);
        if !F::delivers_reply(self) {
            return Err(unreachable("the reply was lost"));
        }

        reply.map_err(|error| {
            let is_refusal = match &error {
                NodeError::Ledger(error) => matches!(**error, LedgerError::Refused(_)),
                NodeError::Copy(CopyError::Host(error)) => {
                    matches!(error, HostError::Refused { .. })
                }
                NodeError::Copy(CopyError::Local(_)) => true,
                error => error.reason().is_some_and(|reason| !reason.is_temporary()),
            };
            if !is_refusal {
                return HostError::Unreachable {
                    url: url(self.to),
                    problem: format!("{error} [{}] {:?}", error.code(), error.hint()),
                    cause: Some(error.code().to_owned()),
                };
            }
            HostError::Refused {
                url: url(self.to),
                code: error.code().to_owned(),
                detail: error.to_string(),
                hint: error.hint().map(str::to_owned),
            }
        })
    }

    fn check_relays(&self) -> Result<(), HostError> {
        F::relays(self)
            .then_some(())
            .ok_or_else(|| unreachable("no answer"))
    }

    fn caller(&self) -> ReplicaId {
        match self.network.ids.get(self.from) {
            Some(member) => ReplicaId::Member(*member),
            None => ReplicaId::Token {
                id: format!("token-{}", self.from),
                name: "fleet".to_owned(),
            },
        }
    }
}

impl<F: Faults> HostConnection for Wire<F> {
    fn entries(&self, after: u64, _: Duration) -> Result<Vec<u8>, HostError> {
        self.call(|node| {
            if after > 0 {
                Replication::of(node).note_replica(&self.caller(), None, Some(after));
            }
            Ok(F::shown_lines(self, Replication::of(node).entries(after)?))
        })
        .or_else(|error| match error {
            HostError::Refused { .. } => F::last_lines(self, after).ok_or(error),
            _ => Err(error),
        })
    }

    fn checkpoint(&self, seen: Option<SeenSigners>) -> Result<Checkpoint, HostError> {
        let caller = seen.and_then(|seen| seen.caller);
        let tag = seen.map(|seen| seen.tag);
        self.call(|node| {
            let checkpoint = Replication::of(node).checkpoint_for(caller, tag)?;
            Ok(F::shown_checkpoint(self, checkpoint))
        })
    }

    fn cosign(&self, caller: NodeId, checkpoint: &Checkpoint) -> Result<Checkpoint, HostError> {
        self.call(|node| {
            let reply = Replication::of(node).cosign(Some(caller), checkpoint.clone())?;
            Ok(F::shown_checkpoint(self, reply))
        })
    }

    fn submit(&self, command: &Command) -> Result<Vec<u64>, HostError> {
        self.call(|node| match F::omits(self, command) {
            true => Ok(Vec::new()),
            false => submit(node, command),
        })
    }

    fn record_state(&self) -> Result<(), HostError> {
        self.submit(&Command::RecordState).map(drop)
    }

    fn consistency(&self, from: u64, to: u64) -> Result<ConsistencyProof, HostError> {
        let files = || LedgerFiles::of_dir(self.network.dir(self.to));
        self.call(|_| Ok(consistency(&files(), from, to)))?
            .ok_or_else(|| unreachable("no proof"))
    }

    fn candidacy(&self) -> Result<HostElection, HostError> {
        let election = self.call(|node| Elections::of(node).candidacy())?;
        election.ok_or_else(|| unreachable("no candidacy"))
    }

    fn elect(&self, election: &HostElection) -> Result<HostElection, HostError> {
        self.call(|node| Elections::of(node).elect(election))
    }

    fn restore(&self, entries: &RestoredEntries) -> Result<u64, HostError> {
        self.call(|node| Replication::of(node).restore(entries))
    }

    fn instance(&self) -> Option<String> {
        self.call(|node| Ok(Replication::of(node).instance().map(str::to_owned)))
            .ok()?
    }

    fn exchange(&self, request: &PeerRequest) -> Result<SyncMessage, HostError> {
        self.network.faults.exchange(request, || {
            self.check_relays()?;
            self.send(|node| Replication::of(node).exchange(request))
        })
    }

    fn stops(&self, _: Option<Digest>, now: Timestamp) -> Result<StopFeed, HostError> {
        self.check_relays()?;
        self.call(|node| {
            Replication::of(node).note_replica(&self.caller(), None, None);
            Replication::of(node).heard_from_fleet(now);
            Replication::of(node).stop_feed()
        })
    }

    fn hold(
        &self,
        leases: &[Lease],
        report: Option<&ReplicaReport>,
        now: Timestamp,
    ) -> Result<(), HostError> {
        self.call(|node| {
            let clocks = Some((now, node.ledger().now()));
            EnforcementPoints::of(node).receive(Some(&self.caller()), None, leases, report, clocks)
        })
    }

    fn isolation(&self) -> Option<Duration> {
        Replication::of(&*self.network.node(self.to)?).isolation()
    }

    fn time_out_of_touch(&self) -> Option<Duration> {
        Replication::of(&*self.network.node(self.to)?).time_out_of_touch()
    }

    fn clock_offset(&self) -> Option<i64> {
        let skew = |machine| {
            let found: &Machine = self.network.machines.get(machine)?;
            Some(found.skew.load(SeqCst))
        };
        Some(skew(self.to)? - skew(self.from)?)
    }
}
