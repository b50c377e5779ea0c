//! Two members who have approved `triage`, and a store that fails on request.

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use althing::authorization::PinnedHeads;
use althing::chain::line::{EncodedBatch, encode_batch};
use althing::ledger::LedgerOptions;
use althing::ledger::clock::system_time;
use althing::ledger::signing::JournaledKey;
use althing::rules::DatedEvent;
use althing::storage::{AppendError, Upstream, UpstreamBatch, UpstreamError};
use althing::{Decision, Event, Founding, Head, KeyStore, Ledger, Proposal, Seconds};
use althing_hosting::{Node, NodeBuilder, NodeError, StopOutcome, StopRequest};
use tempfile::TempDir;

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Failure {
    Outage,
    /// An append is committed, but its reply does not arrive.
    LostReplies,
    ReadsPanic,
    AppendsPanic,
    /// A query with `LIMIT 2`.
    ShortReads,
}

#[derive(Debug, Default)]
pub struct Store {
    pub rows: Mutex<Vec<EncodedBatch>>,
    failure: Mutex<Option<Failure>>,
}

impl Store {
    pub fn fail(&self, failure: Option<Failure>) {
        *self.failure.lock().unwrap() = failure;
    }

    fn has(&self, failure: Failure) -> bool {
        *self.failure.lock().unwrap() == Some(failure)
    }

    /// Adds a row that continues the hash chain, whatever the rules say.
    pub fn insert(&self, event: &DatedEvent) {
        let mut rows = self.rows.lock().unwrap();
        let head = rows.last().map_or(Head::GENESIS, |row| *row.head());
        rows.push(encode_batch(&head, &[event.to_entry().unwrap()]).unwrap());
    }
}

impl Upstream for Store {
    fn append(&self, batch: &EncodedBatch) -> Result<(), AppendError> {
        assert!(!self.has(Failure::AppendsPanic));
        let mut rows = self.rows.lock().unwrap();
        let expected = *batch.previous();
        let found = *rows.last().unwrap().head();
        if found != expected {
            return Err(AppendError::HeadMoved { expected, found });
        }
        rows.push(batch.clone());
        if self.has(Failure::LostReplies) {
            return Err(AppendError::DurabilityUnknown(std::io::Error::other(
                "timed out",
            )));
        }
        Ok(())
    }

    fn rows_from(
        &self,
        head: &Head,
        take: &mut dyn FnMut(&UpstreamBatch<'_>) -> Result<(), UpstreamError>,
    ) -> Result<(), UpstreamError> {
        assert!(!self.has(Failure::ReadsPanic));
        if self.has(Failure::Outage) {
            return Err(UpstreamError::Failed {
                name: self.name(),
                source: io::ErrorKind::ConnectionRefused.into(),
            });
        }
        let rows = self.rows.lock().unwrap();
        let limit = if self.has(Failure::ShortReads) {
            2
        } else {
            rows.len()
        };
        let wanted = rows.iter().filter(|row| row.head().seq >= head.seq);
        wanted.take(limit).try_for_each(|row| {
            take(&UpstreamBatch {
                first: row.previous().seq + 1,
                last: row.head().seq,
                hash: row.head().hash.as_bytes(),
                lines: row.bytes(),
            })
        })
    }

    fn name(&self) -> String {
        "the store".to_owned()
    }
}

pub struct Site {
    dir: TempDir,
    store: Option<Arc<dyn Upstream>>,
    pub signers: [JournaledKey; 2],
}

impl Site {
    /// Without a store, the ledger is in the directory of ada, who is the host.
    pub fn found(store: Option<&Arc<Store>>) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut founding = Founding::builder("Clinics");
        let keys = |name| KeyStore::new(dir.path().join(name).join("keys"));
        let signers = ["ada", "bo"].map(|name| keys(name).create_signer(name).unwrap());
        for name in ["ada", "bo"] {
            founding = founding.founder(keys(name).public(name).unwrap());
        }
        let genesis = founding.sign(&signers).unwrap();
        match store {
            Some(store) => store.insert(&DatedEvent {
                at: system_time(),
                event: Event::LedgerCreated(Box::new(genesis)),
            }),
            None => Ledger::found(dir.path().join("ada/node"), &genesis)
                .unwrap()
                .join_threads(),
        }

        let store = store.map(|store| Arc::clone(store) as Arc<dyn Upstream>);
        let mut site = Self {
            dir,
            store,
            signers,
        };
        let node = site.open("ada");
        let grant = Proposal::authorize_model("triage").duration(Seconds::days(365));
        let vote = node.propose(&site.signers[0], grant).unwrap().proposal();
        for key in &mut site.signers {
            node.vote(key, vote, Decision::Approve, "Tested".parse().unwrap())
                .unwrap();
        }
        site
    }

    pub fn path(&self, member: &str, name: &str) -> PathBuf {
        self.dir.path().join(member).join(name)
    }

    pub fn keys(&self, member: &str) -> KeyStore {
        KeyStore::new(self.path(member, "keys"))
    }

    /// A member's node, with a clock that is `lead` ahead.
    pub fn builder(&self, member: &str, lead: Seconds) -> NodeBuilder {
        Node::builder(self.path(member, "node"))
            .pinned_heads(PinnedHeads::new(self.path(member, "state")))
            .database(self.store.clone())
            .ledger_options(LedgerOptions {
                clock: Arc::new(move || system_time().saturating_add(lead)),
                ..LedgerOptions::default()
            })
    }

    pub fn open(&self, member: &str) -> Arc<Node> {
        self.builder(member, Seconds::days(0)).open().unwrap()
    }

    pub fn propose_another(&self, node: &Node) -> Result<(), NodeError> {
        node.propose(&self.signers[0], Proposal::authorize_model("billing"))
            .map(drop)
    }

    /// One of the two approvals that revoke `triage`.
    pub fn revoke(&mut self, node: &Node, signer: usize) -> Result<StopOutcome, NodeError> {
        let request = StopRequest::revoke("triage".parse().unwrap(), "Unsafe".parse().unwrap());
        node.stop(&mut self.signers[signer], &request)
    }

    pub fn revoke_with_both(&mut self, node: &Node) -> StopOutcome {
        assert!(!self.revoke(node, 0).unwrap().is_stopped());
        let outcome = self.revoke(node, 1).unwrap();
        assert!(outcome.is_stopped());
        outcome
    }
}

pub fn recorded_stops(node: &Node) -> usize {
    node.ledger()
        .view()
        .unwrap()
        .state
        .proposals
        .passed_stops()
        .count()
}
