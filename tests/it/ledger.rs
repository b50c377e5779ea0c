//! A ledger in use: it answers as of now, applies deadlines by itself, and reports entries from every writer.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::{Duration, Instant};

use althing::chain::line::encode_batch;
use althing::ledger::{LedgerOptions, LedgerView};
use althing::rules::Command;
use althing::rules::kind::Decision::{Approve, Reject};
use althing::storage::backend::Disk;
use althing::storage::{EntryStore as _, FileStore, LockTimeout, OpenOptions};
use althing::testing::{StandInVerifier, TestGroup, actions, options_at};
use althing::values::time::Seconds;
use althing::{Context, Digest, GrantKind, Head, Ledger, ProposalStatus, Timestamp};

/// A running clock that a test can shift.
#[derive(Clone)]
struct Clock(Arc<AtomicU64>, Instant);

impl Clock {
    fn at(now: Timestamp) -> Self {
        Self(Arc::new(AtomicU64::new(now.as_micros())), Instant::now())
    }

    fn shift(&self, hours: i64) {
        self.0.fetch_add((hours * 3_600_000_000) as u64, SeqCst);
    }

    fn now(&self) -> Timestamp {
        let passed = self.1.elapsed().as_micros() as u64;
        Timestamp::from_micros(self.0.load(SeqCst) + passed).unwrap()
    }

    fn options(&self) -> LedgerOptions {
        let clock = self.clone();
        LedgerOptions {
            wait: LockTimeout::No,
            clock: Arc::new(move || clock.now()),
            ..options_at(Timestamp::MAX)
        }
    }
}

fn may_run(ledger: &Ledger, model: &str) -> bool {
    let verdict = ledger.check(
        GrantKind::Model,
        &actions::model(model),
        &Context::default(),
    );
    verdict.unwrap().is_allowed()
}

/// Five members, three of whom approve a model: it passes at the deadline, twelve hours from now.
fn almost_decided() -> TestGroup {
    let mut group = TestGroup::of(&[1; 5]);
    group.pass(&[0, 1, 2], actions::authorize("triage"));
    group.wait(6 * 86_400 + 43_200);
    group
}

#[test]
fn an_unattended_ledger_records_what_is_due() {
    let dir = tempfile::tempdir().unwrap();
    let group = almost_decided();
    let clock = Clock::at(group.now);
    let ledger = Ledger::with_writer(group.writer_in(dir.path()), clock.options()).unwrap();
    let mut entries = ledger.subscribe(ledger.view().unwrap().head);
    assert_eq!(
        entries.next_within(Duration::from_millis(500)).unwrap(),
        None
    );
    clock.shift(13);
    let proposal = group.state.proposals.iter().next().unwrap();
    for operation in ["consensus_reached", "authorization_granted"] {
        let entry = entries
            .next_within(Duration::from_secs(120))
            .unwrap()
            .unwrap();
        assert_eq!(
            (entry.event.operation(), entry.timestamp),
            (operation, proposal.deadline)
        );
    }
    let state = &ledger.view().unwrap().state;
    assert_eq!(
        state.proposals.get(proposal.id).unwrap().status,
        ProposalStatus::Passed
    );
}

#[test]
fn an_answer_counts_what_is_due_before_it_is_recorded() {
    let dir = tempfile::tempdir().unwrap();
    let group = almost_decided();
    drop(group.writer_in(dir.path()));
    let clock = Clock::at(group.now);
    // Nobody writes to this one.
    let ledger = Ledger::open_with(dir.path(), clock.options()).unwrap();
    assert!(!may_run(&ledger, "triage"));
    clock.shift(13);
    assert!(may_run(&ledger, "triage"));
    assert_eq!(ledger.view().unwrap().state.entries, group.state.entries);
}

#[test]
fn g15_nothing_is_recorded_by_a_clock_that_jumps() {
    let dir = tempfile::tempdir().unwrap();
    let mut group = almost_decided();
    let clock = Clock::at(group.now);
    let ledger = Ledger::with_writer(group.writer_in(dir.path()), clock.options()).unwrap();
    let [first, second] = ["triage", "other"].map(|model| {
        let proposal = group.draft(0, actions::revoke(model));
        Command::Propose(group.signers[0].sign(proposal))
    });
    assert_eq!(ledger.submit(first).unwrap().len(), 1);
    let before = ledger.view().unwrap().head;
    clock.shift(25);
    let refused = ledger.submit(second.clone()).unwrap_err();
    assert_eq!(refused.code(), "clock.jumped");
    assert_eq!(ledger.trouble().unwrap().code, "clock.jumped");
    assert_eq!(ledger.view().unwrap().head, before);
    clock.shift(-25);
    assert_eq!(ledger.submit(second).unwrap().len(), 1);
    assert_eq!(ledger.trouble(), None);
    ledger.close();
    let refused = ledger.submit(Command::RecordState).unwrap_err();
    assert_eq!(refused.code(), "ledger.closed");
}

#[test]
fn a_confirmation_does_not_cover_a_later_jump() {
    let dir = tempfile::tempdir().unwrap();
    let group = almost_decided();
    let clock = Clock::at(group.now);
    let ledger = Ledger::with_writer(group.writer_in(dir.path()), clock.options()).unwrap();
    ledger.pause_deadlines(true);
    ledger.confirm_time();
    clock.shift(24 * 30);
    let refused = ledger.submit(Command::RecordState).unwrap_err();
    assert_eq!(refused.code(), "clock.jumped");
    ledger.confirm_time();
    ledger.submit(Command::RecordState).unwrap();
}

#[test]
fn a_trusted_clock_can_pass_a_deadline_and_a_paused_writer_leaves_it_unrecorded() {
    let dir = tempfile::tempdir().unwrap();
    let group = almost_decided();
    let clock = Clock::at(group.now);
    let ledger = Ledger::with_writer(group.writer_in(dir.path()), clock.options()).unwrap();
    let open_after_a_turn = || {
        let (done, turn) = std::sync::mpsc::channel();
        ledger
            .submit_then(Vec::new(), move |_| done.send(()).unwrap())
            .unwrap();
        turn.recv().unwrap();
        ledger.view().unwrap().state.proposals.open().count()
    };
    assert_eq!(open_after_a_turn(), 1);
    ledger.trust_clock();
    ledger.pause_deadlines(true);
    clock.shift(24 * 200);
    assert_eq!(open_after_a_turn(), 1);
    ledger.pause_deadlines(false);
    assert_eq!(open_after_a_turn(), 0);
    assert!(may_run(&ledger, "triage"));
}

#[test]
fn a_statement_dated_slightly_ahead_is_delayed_and_one_far_ahead_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let mut group = TestGroup::of(&[1, 1, 1]);
    let proposal = group.propose(0, actions::authorize("triage"));
    let clock = Clock::at(group.now);
    let ledger = Ledger::with_writer(group.writer_in(dir.path()), clock.options()).unwrap();
    let mut ballot_ahead = |micros: u64| {
        let ahead = Timestamp::from_micros(clock.now().as_micros() + micros);
        group.now = ahead.unwrap();
        Command::Vote(group.ballot(1, proposal, Reject))
    };
    let far = ballot_ahead(61_000_000);
    assert_eq!(ledger.submit(far).unwrap_err().code(), "statement.future");
    let near = ballot_ahead(300_000);
    let dated = near.dated().unwrap();
    let recorded = ledger.submit(near).unwrap();
    assert!(
        recorded[0].timestamp >= dated,
        "{} {dated}",
        recorded[0].timestamp
    );
}

/// Stands in for another process, which writes its group's events to the ledger in small segments.
struct Elsewhere {
    group: TestGroup,
    store: FileStore,
}

impl Elsewhere {
    fn found(dir: &std::path::Path) -> Self {
        let options = OpenOptions {
            segment_bytes: 30_000,
            ..OpenOptions::default()
        };
        let store = FileStore::create_on(Disk, dir, options).unwrap();
        let group = TestGroup::of(&[1, 1, 1]);
        let mut elsewhere = Self { group, store };
        elsewhere.write();
        elsewhere.store.release();
        elsewhere
    }

    fn write(&mut self) {
        let written = self.store.head().seq as usize;
        for event in &self.group.history[written..] {
            let head = *self.store.head();
            let batch = encode_batch(&head, &[event.to_entry().unwrap()]).unwrap();
            self.store.append(&head, &batch).unwrap();
        }
    }

    fn act<R>(&mut self, act: impl FnOnce(&mut TestGroup) -> R) {
        let _ = act(&mut self.group);
        drop(self.store.resume(LockTimeout::No).unwrap());
        self.write();
        self.store.release();
    }
}

#[test]
fn a_revocation_by_another_process_denies_the_next_check() {
    let dir = tempfile::tempdir().unwrap();
    let mut elsewhere = Elsewhere::found(dir.path());
    let ledger = Ledger::open_with(dir.path(), options_at(elsewhere.group.now)).unwrap();
    for number in 0..20 {
        let model = number.to_string();
        elsewhere.act(|group| group.pass(&[0, 1], actions::authorize(&model)));
        assert!(may_run(&ledger, &model), "{number}");
        elsewhere.act(|group| group.pass(&[0, 1], actions::revoke(&model)));
        assert!(!may_run(&ledger, &model), "{number}");
    }
    // Reading incrementally gives the same result as a full replay.
    let found = ledger.view().unwrap();
    let whole = LedgerView::open(dir.path(), &StandInVerifier).unwrap();
    assert_eq!((&found.state, found.head), (&whole.state, whole.head));
    assert_eq!(
        (&found.merkle, found.bookmark()),
        (&whole.merkle, whole.bookmark())
    );
    let segments = std::fs::read_dir(dir.path().join("ledger")).unwrap();
    assert!(segments.count() > 3);
}

#[test]
fn the_write_lock_blocks_writers_but_not_readers() {
    let dir = tempfile::tempdir().unwrap();
    let mut elsewhere = Elsewhere::found(dir.path());
    let proposal = elsewhere.group.propose(0, actions::authorize("triage"));
    elsewhere.act(|group| group.vote(0, proposal, Approve).unwrap());
    let clock = Clock::at(elsewhere.group.now);
    let ledger = Ledger::open_with(dir.path(), clock.options()).unwrap();
    let ballot = Command::Vote(elsewhere.group.ballot(2, proposal, Reject));
    // The other process holds the write lock, and records the deciding vote.
    drop(elsewhere.store.resume(LockTimeout::No).unwrap());
    elsewhere.group.vote(1, proposal, Approve).unwrap();
    elsewhere.write();
    assert!(may_run(&ledger, "triage"));
    let refused = ledger.submit(ballot.clone()).unwrap_err();
    assert_eq!(refused.code(), "ledger.in-use");
    elsewhere.store.release();
    assert_eq!(ledger.submit(ballot).unwrap().len(), 1);
}

#[test]
fn a_subscription_yields_old_then_new_entries_and_can_be_resumed() {
    let dir = tempfile::tempdir().unwrap();
    let mut elsewhere = Elsewhere::found(dir.path());
    elsewhere.act(|group| group.pass(&[0, 1], actions::authorize("triage")));
    let later = elsewhere.group.now.saturating_add(Seconds::HOUR);
    let ledger = Ledger::open_with(dir.path(), options_at(later)).unwrap();
    let last = ledger.view().unwrap().head;
    let mut entries = ledger.subscribe(Head::GENESIS);
    for expected in elsewhere.group.entries() {
        assert_eq!(entries.next().unwrap().unwrap(), expected);
    }
    assert_eq!(entries.next_within(Duration::ZERO).unwrap(), None);
    elsewhere.act(|group| group.propose(0, actions::revoke("triage")));
    let next = entries.next().unwrap().unwrap();
    assert_eq!(Some(&next), elsewhere.group.entries().last());
    // A subscriber that returns resumes after the last entry that it handled.
    assert_eq!(ledger.subscribe(last).next().unwrap().unwrap(), next);
    let (hash, seq) = (Digest::ZERO, 1_000_000);
    for after in [Head { hash, ..last }, Head { seq, ..last }] {
        let mut entries = ledger.subscribe(after);
        let error = entries.next().unwrap().unwrap_err();
        assert_eq!(error.code(), "ledger.other-history");
        assert!(entries.next().is_none());
    }
}
