use std::fs;
use std::sync::Arc;

use serde_json::{from_str, to_string, to_value};
use tempfile::TempDir;

use super::*;
use crate::node::{Node, Serving};
use althing::internal::side_files::PENDING_STOPS;
use althing::ledger::LedgerOptions;
use althing::testing::{SignatureMode, TestGroup, actions};
use althing::{Context, Decision, KeyAlgorithm, KeyStore, Policy, ProposalId};

/// A group of five with an open vote to revoke `triage`, which three approvals pass.
fn group() -> (TestGroup, ProposalId) {
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    let mut group = TestGroup::signing(signatures, Policy::default(), &[1; 5]);
    group.pass(&[0, 1, 2, 3], actions::authorize("triage"));
    let vote = group.propose(0, actions::revoke("triage"));
    (group, vote)
}

fn approvals(group: &mut TestGroup, vote: ProposalId) -> [Command; 3] {
    [0, 1, 2].map(|by| Command::Vote(group.ballot(by, vote, Decision::Approve)))
}

/// A server of the group, whose statements stay pending.
struct Server {
    node: Arc<Node>,
    dir: TempDir,
}

impl Server {
    fn of(group: &TestGroup) -> Self {
        let dir = tempfile::tempdir().unwrap();
        drop(group.install(dir.path()));
        Self::open(dir, group)
    }

    fn open(dir: TempDir, group: &TestGroup) -> Self {
        let now = group.now;
        let options = LedgerOptions {
            clock: Arc::new(move || now),
            ..LedgerOptions::default()
        };
        let builder = Node::builder(dir.path().join("ledger"))
            .pinned_heads(None)
            .keys(KeyStore::new(dir.path().join("keys")))
            .ledger_options(options);
        let node = builder.serve(Serving::default()).unwrap();
        node.peers.refresh_news().unwrap();
        Self { node, dir }
    }

    fn restart(self, group: &TestGroup) -> Self {
        drop(self.node);
        Self::open(self.dir, group)
    }

    fn tag(&self) -> Digest {
        self.node.peers.summary().unwrap().tag()
    }

    /// Adds pending statements, and returns the tag of the summary before them.
    fn add(&self, statements: &[Command]) -> Digest {
        let seen = self.tag();
        assert!(self.node.directory.pool(statements, &[]));
        self.node.peers.refresh_stop_news();
        seen
    }

    fn token(&self, member: NodeId) -> Option<Digest> {
        let view = self.node.directory.ledger.view().unwrap();
        self.node.peers.poll_token(member, &view.state)
    }

    fn poll_with(
        &self,
        member: NodeId,
        token: Option<Digest>,
        seen: Digest,
    ) -> Result<PollReply, NodeError> {
        let ticket = self.node.peers.ticket(member).unwrap();
        let reply = Replication::of(&self.node).answer_poll(member, ticket, token, Some(seen))?;
        Ok(from_str(&to_string(&reply).unwrap()).unwrap())
    }

    fn poll(&self, member: NodeId, seen: Digest) -> PollReply {
        self.poll_with(member, self.token(member), seen).unwrap()
    }

    fn denies(&self) -> bool {
        !self.node.authorizer().unwrap().pending().is_empty()
    }

    fn allows(&self) -> bool {
        let answer = self
            .node
            .authorize(&"triage".parse().unwrap(), &Context::default());
        answer.is_ok_and(|answer| answer.is_allowed())
    }

    fn stored_verdicts(&self) -> usize {
        queue::stops(self.node.directory.dir()).complete().count()
    }
}

/// A group, and the reply to a poll of its member 0 that carries a whole revocation.
fn complete_stop() -> (TestGroup, PollReply) {
    let (mut group, vote) = group();
    let ballots = approvals(&mut group, vote);
    let source = Server::of(&group);
    let seen = source.add(&ballots);
    let reply = source.poll(group.id(1), seen);
    (group, reply)
}

#[test]
fn a_poll_carries_the_statements_that_are_new_since_the_summary_that_it_has_seen() {
    let (mut group, vote) = group();
    let ballots = approvals(&mut group, vote);
    let (server, member) = (Server::of(&group), group.id(1));
    let before_all = server.add(&ballots[..2]);
    let before_last = server.add(&ballots[2..]);

    let reply = server.poll(member, before_last);
    assert_eq!(reply.statements, ballots[2..]);
    assert_eq!(reply.complete, [group.proposal(vote).hash]);
    assert_eq!(server.poll(member, before_all).statements, ballots);
    for seen in [server.tag(), Digest::of(b"unknown")] {
        assert_eq!(server.poll(member, seen).statements, []);
    }
}

#[test]
fn only_the_members_own_token_gets_statements() {
    let (mut group, vote) = group();
    let ballots = approvals(&mut group, vote);
    let (server, member) = (Server::of(&group), group.id(1));
    let seen = server.add(&ballots);

    let without = server.poll_with(member, None, seen).unwrap();
    assert_eq!(
        to_value(&without).unwrap(),
        to_value(without.summary).unwrap()
    );

    let of_another_server = Server::of(&group).token(member);
    let ticket = server.node.peers.ticket(member);
    for wrong in [ticket, server.token(group.id(2)), of_another_server] {
        let refusal = server.poll_with(member, wrong, seen).unwrap_err();
        assert_eq!(refusal.reason(), Some(Reason::Ticket));
    }
}

#[test]
fn a_token_ends_with_its_members_key() {
    let (mut group, _) = group();
    let server = Server::of(&group);
    let token =
        |group: &TestGroup, member| server.node.peers.poll_token(group.id(member), &group.state);
    let before = [1, 2, 3].map(|member| token(&group, member).unwrap());

    group.rotate(1).unwrap();
    let replacement = group.replace_key(2);
    group.pass(&[0, 1, 3, 4], replacement);

    assert_ne!(token(&group, 1), Some(before[0]));
    assert_ne!(token(&group, 2), Some(before[1]));
    assert_eq!(token(&group, 3), Some(before[2]));
}

#[test]
fn a_poll_leaves_too_many_statements_to_an_exchange() {
    let (mut group, _) = group();
    let votes = Vec::from_iter(
        (0..16).map(|it| group.propose(1, actions::freeze(&format!("model-{it}"), 1))),
    );
    let reject = |vote| [0, 1, 2].map(|by| Command::Vote(group.ballot(by, vote, Decision::Reject)));
    let ballots: Vec<_> = votes.into_iter().flat_map(reject).collect();
    let (server, member) = (Server::of(&group), group.id(1));

    let before_all = server.add(&ballots[..30]);
    let before_rest = server.add(&ballots[30..]);

    assert_eq!(server.poll(member, before_rest).statements.len(), 18);
    let reply = server.poll(member, before_all);
    assert_eq!(
        (reply.statements.len(), reply.summary.tag()),
        (0, server.tag())
    );
}

#[test]
fn a_stop_from_a_poll_denies_is_stored_and_is_passed_on() {
    let (group, reply) = complete_stop();
    let server = Server::of(&group);
    let seen = server.tag();
    assert!(server.allows());

    server.node.peers.receive_poll(group.id(0), &reply);

    assert!(server.denies() && !server.allows());
    assert_eq!(server.stored_verdicts(), 1);
    assert_eq!(server.poll(group.id(3), seen).statements, reply.statements);
}

#[test]
fn a_forged_ballot_from_a_poll_counts_for_nothing() {
    let (group, mut reply) = complete_stop();
    let [Command::Vote(first), _, Command::Vote(last)] = &mut reply.statements[..] else {
        panic!("expected three ballots");
    };
    last.signature = first.signature.clone();
    let server = Server::of(&group);
    let seen = server.tag();

    server.node.peers.receive_poll(group.id(0), &reply);

    assert!(server.allows());
    assert_eq!(
        server.poll(group.id(3), seen).statements,
        reply.statements[..2]
    );
}

#[test]
fn a_stop_from_a_poll_denies_and_is_passed_on_although_it_cannot_be_stored() {
    let (group, reply) = complete_stop();
    let server = Server::of(&group);
    let seen = server.tag();
    let mut temporary = PENDING_STOPS
        .path(server.node.directory.dir())
        .into_os_string();
    temporary.push(".tmp");
    fs::create_dir(&temporary).unwrap();

    server.node.peers.receive_poll(group.id(0), &reply);

    assert!(server.denies() && !PENDING_STOPS.exists(server.node.directory.dir()));
    assert_eq!(server.poll(group.id(3), seen).statements, reply.statements);

    fs::remove_dir(&temporary).unwrap();
    server.node.directory.refresh_stops();
    assert!(PENDING_STOPS.exists(server.node.directory.dir()));
}

#[test]
fn a_crash_between_denying_and_storing_leaves_the_denial() {
    let (group, reply) = complete_stop();
    let server = Server::of(&group);
    let facts = Facts::new(&group.state, group.now);
    let receive = |queue: &mut Queue| queue.receive(&reply.statements, &reply.complete, facts);
    queue::deny_new_stops(server.node.directory.dir(), facts, &receive).unwrap();

    let server = server.restart(&group);
    server.node.directory.refresh_stops();
    assert!(server.denies() && !server.allows());
    assert_eq!(server.stored_verdicts(), 0);

    server.node.peers.receive_poll(group.id(0), &reply);
    assert_eq!(server.stored_verdicts(), 1);
}

#[test]
fn a_server_relays_at_once_only_if_its_source_does_not_serve_everyone_who_waits() {
    let (mut group, vote) = group();
    let ballots = approvals(&mut group, vote);
    let (source, relay) = (Server::of(&group), Server::of(&group));

    let _open = Replication::of(&source.node).open_poll(Some(group.id(2)));
    drop(Replication::of(&source.node).open_poll(Some(group.id(3))));
    let seen = source.add(&ballots);
    let served = source.poll(group.id(1), seen).pollers;
    assert_eq!(served, [group.id(2)]);

    let served = BTreeSet::from_iter(served);
    let is_needed = || relay.node.peers.open_polls.has_others_than(&served);
    let _served = Replication::of(&relay.node).open_poll(Some(group.id(2)));
    assert!(!is_needed());
    for dependant in [Some(group.id(3)), None] {
        let _open = Replication::of(&relay.node).open_poll(dependant);
        assert!(is_needed());
    }
    assert!(!is_needed());
}
