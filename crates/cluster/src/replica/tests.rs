//! Tests of a node's replica, without the engine.

mod starting;

use std::time::Instant;

use tempfile::TempDir;

use super::*;
use althing::Decision::Approve;
use althing::Policy;
use althing::keys::MlDsaVerifier;
use althing::testing::{SignatureMode, TestGroup, actions};
use althing::values::key::KeyAlgorithm;
use althing::values::time::Seconds;

/// Creates the directory of a node whose genesis is the group's ledger so far.
fn node(group: &TestGroup) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join(GENESIS_FILE), group.bytes()).unwrap();
    dir
}

fn open(dir: &Path) -> Result<ClusterReplica, ClusterError> {
    ClusterReplica::open(dir, &LedgerOpener::new(dir, None, Arc::new(MlDsaVerifier)))
}

fn group() -> TestGroup {
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    TestGroup::signing(signatures, Policy::default(), &[1, 1, 1, 1])
}

/// Proposes and decides one value with these commands, as the engine would.
fn decide(
    replica: &mut ClusterReplica,
    commands: &[Command],
    now: Timestamp,
) -> Vec<CommandOutcome> {
    let mut waiting = Mempool::default();
    for command in commands {
        waiting
            .add_own(command.clone(), None, Instant::now())
            .unwrap();
    }
    let value = replica.build(&waiting, now).unwrap();
    replica.judge(&value, now, 0).unwrap();
    let certificate = DecisionCertificate {
        height: value.batch.height,
        round: 0,
        signatures: Vec::new(),
        value: value.id().0,
    };
    replica.undecided.keep(value).unwrap();
    let outcomes = replica.decide(certificate).unwrap();
    outcomes.into_iter().map(|(_, outcome)| outcome).collect()
}

fn operations(outcome: &CommandOutcome) -> Vec<&str> {
    match outcome {
        CommandOutcome::Recorded { entries, .. } => entries
            .iter()
            .map(|entry| entry.operation.as_str())
            .collect(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_node_goes_on_from_a_history_and_rebuilds_its_ledger() {
    let mut group = group();
    let proposal = group.propose(0, actions::authorize("triage"));
    let ballots = [0, 1, 2].map(|it| Command::Vote(group.ballot(it, proposal, Approve)));
    let dir = node(&group);
    let mut replica = open(dir.path()).unwrap();

    assert_eq!(decide(&mut replica, &[], group.now), []);
    let outcomes = decide(&mut replica, &ballots, group.now);
    let last = ["vote_cast", "consensus_reached", "authorization_granted"];
    assert_eq!(
        outcomes.iter().map(operations).collect::<Vec<_>>(),
        [&last[..1], &last[..1], &last]
    );
    let again = replica.foresee(&ballots[0], group.now);
    assert_eq!(again, Some(CommandOutcome::Unchanged { height: 2 }));
    let head = replica.head();
    drop(replica);

    let ledger = dir.path().join("ledger");
    fs::remove_dir_all(&ledger).unwrap();
    assert_eq!(open(dir.path()).unwrap().head(), head);

    // A ledger with entries that no decision covers stays as it is, while a scratch ledger gets those decisions.
    let decisions = dir.path().join("decisions.jsonl");
    let text = fs::read_to_string(&decisions).unwrap();
    fs::write(&decisions, "").unwrap();
    let mut replica = open(dir.path()).unwrap();
    assert_eq!(replica.entries_to_reach(), Some(head.seq));
    assert_eq!(
        (replica.head(), replica.view().head),
        (replica.genesis, head)
    );
    decide(&mut replica, &[], group.now);
    drop(replica);
    let mut replica = open(dir.path()).unwrap();
    decide(&mut replica, &ballots, group.now);
    drop(replica);
    let replica = open(dir.path()).unwrap();
    assert_eq!((replica.entries_to_reach(), replica.head()), (None, head));
    assert!(!dir.path().join(SCRATCH_DIR).exists());
    drop(replica);

    // The cluster has decided something else.
    fs::write(&decisions, "").unwrap();
    decide(&mut open(dir.path()).unwrap(), &ballots[1..2], group.now);
    assert_eq!(open(dir.path()).unwrap_err().code, "cluster.out-of-step");

    // A decision whose stored head differs from the result of re-executing it.
    fs::remove_dir_all(&ledger).unwrap();
    let changed = text.replacen(&format!("\"seq\":{}", head.seq), "\"seq\":99", 1);
    fs::write(&decisions, changed).unwrap();
    assert_eq!(open(dir.path()).unwrap_err().code, "cluster.diverged");
}

#[test]
fn a_vote_ends_without_a_statement() {
    let mut group = group();
    let proposal = group.propose(0, actions::authorize("triage"));
    for member in [0, 1] {
        group.vote(member, proposal, Approve).unwrap();
    }
    let dir = node(&group);
    let mut replica = open(dir.path()).unwrap();

    let deadline = group.proposal(proposal).deadline;
    assert!(!replica.is_due(group.now));
    assert!(replica.is_due(deadline));
    let entries = replica.head().seq;
    assert_eq!(decide(&mut replica, &[], deadline), []);
    assert_eq!(replica.head().seq, entries + 1);
    assert!(!replica.is_due(deadline));
    // The state equals that of a group without a cluster after the same time.
    group.wait_days(7);
    assert_eq!(replica.state().hash(), group.state.hash());
}

#[test]
fn a_statement_dated_slightly_in_the_future_is_accepted() {
    let mut group = group();
    let dir = node(&group);
    let mut replica = open(dir.path()).unwrap();
    let now = group.now;
    let mut proposed_after = |seconds| {
        group.now = now.saturating_add(Seconds::new(seconds).unwrap());
        let draft = group.draft(0, actions::authorize("triage"));
        Command::Propose(group.signers[0].sign(draft))
    };

    let (soon, later) = (proposed_after(29), proposed_after(31));
    assert_eq!(replica.foresee(&soon, now), None);
    let refused = replica.foresee(&later, now);
    assert!(
        matches!(refused, Some(CommandOutcome::Refused { code, .. }) if code == "statement.future")
    );
    let outcomes = decide(&mut replica, &[soon.clone(), later], now);
    assert_eq!(
        outcomes.iter().map(operations).collect::<Vec<_>>(),
        [["proposal_created"]]
    );
    assert_eq!(Some(replica.state().now), soon.dated());
}

fn hear(replica: &mut ClusterReplica, group: &TestGroup, members: usize) {
    let keys = group.state.members.iter().take(members);
    let keys = keys.map(|(_, member)| member.voting_key().unwrap().fingerprint());
    replica.running.keys = keys.collect();
}

#[test]
fn changes_that_halt_the_cluster_together_are_neither_proposed_nor_voted_for() {
    let mut group = group();
    let deciding = [(); 2].map(|()| {
        let action = group.add(1);
        let proposal = group.propose(0, action);
        for member in [0, 1] {
            group.vote(member, proposal, Approve).unwrap();
        }
        Command::Vote(group.ballot(2, proposal, Approve))
    });
    let dir = node(&group);
    let mut replica = open(dir.path()).unwrap();
    hear(&mut replica, &group, 4);

    let both = replica.value_of(deciding.to_vec(), group.now).unwrap();
    let objection = replica.judge(&both, group.now, 0).unwrap_err();
    assert_eq!(objection.code, "cluster.would-halt");
    // What others have decided is carried out in any case.
    replica.judge_decided(&both).unwrap();
    assert_eq!(decide(&mut replica, &deciding, group.now).len(), 1);
    assert_eq!(replica.deciders().total(), 5);
}

#[test]
fn the_second_protocol_begins_once_every_validator_runs_it_and_then_stays() {
    let group = group();
    let dir = node(&group);
    let mut replica = open(dir.path()).unwrap();
    let foresee = |replica: &ClusterReplica| replica.foresee(&Command::RecordState, group.now);
    hear(&mut replica, &group, 3);
    let refused = foresee(&replica);
    assert!(
        matches!(refused, Some(CommandOutcome::Refused { code, .. }) if code == "cluster.not-upgraded")
    );

    hear(&mut replica, &group, 4);
    let recorded = decide(&mut replica, &[Command::RecordState], group.now);
    assert_eq!(operations(&recorded[0]), ["state_recorded"]);
    assert_eq!(
        foresee(&replica),
        Some(CommandOutcome::Unchanged { height: 1 })
    );
    drop(replica);

    let mut replica = open(dir.path()).unwrap();
    let second = replica.value_of(Vec::new(), group.now).unwrap();
    assert_eq!(
        ClusterValue::parse(second.text.get()).unwrap().id(),
        second.id()
    );
    replica.judge(&second, group.now, 0).unwrap();
    let first = ClusterValue::new(second.batch).unwrap();
    assert_eq!(
        replica.judge_decided(&first).unwrap_err().code,
        "cluster.value"
    );
}
