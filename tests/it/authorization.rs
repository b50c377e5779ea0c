//! How a check's answer depends on the installation's own condition: freshness, clock, faults, blocks and failovers.

mod cut_off;
mod denials;

use std::fs;
use std::path::Path;
use std::sync::{Arc, Mutex};

use althing::authorization::{Fault, Installation, PinnedHeads, Question};
use althing::ledger::{LedgerOptions, LedgerView};
use althing::rules::action::FreezeTarget;
use althing::rules::tree_head::{Cosignature, TreeHead};
use althing::storage::{EntryStore as _, FileStore, LockTimeout};
use althing::testing::{SignatureMode, StandInVerifier, TestGroup, actions, genesis, options_at};
use althing::values::time::Seconds;
use althing::{
    Action, Checkpoint, Command, Context, Decision, Event, GrantKind, GrantTerms, Ledger, Policy,
    Subject, Timestamp,
};
use tempfile::TempDir;

const ALL: &[usize] = &[0, 1, 2, 3];
const DAY: u64 = 86_400;

fn after(time: Timestamp, seconds: u64) -> Timestamp {
    time.saturating_add(Seconds::new(seconds).unwrap())
}

/// Five members who have authorized `plain`, and `fresh` for answers up to a minute old.
fn group() -> TestGroup {
    let mut group = TestGroup::of(&[1; 5]);
    group.pass(ALL, actions::authorize("plain"));
    let mut terms = GrantTerms::unlimited(actions::model("fresh"));
    terms.fresh_within = Some(Seconds::MINUTE);
    group.pass(ALL, Action::AuthorizeModel(terms));
    // Signatures state whole seconds.
    group.now = Timestamp::from_micros(group.now.as_micros().next_multiple_of(1_000_000)).unwrap();
    group
}

struct Site(TempDir);

impl Site {
    fn host(group: &TestGroup) -> Self {
        let site = Self(tempfile::tempdir().unwrap());
        drop(group.writer_in(site.dir()));
        site
    }

    fn replica(group: &TestGroup) -> Self {
        let site = Self::host(group);
        fs::write(site.dir().join("host.json"), "{}").unwrap();
        site.sign(group, 0, site.head(), group.now);
        site
    }

    fn dir(&self) -> &Path {
        self.0.path()
    }

    fn local(&self) -> Installation {
        Installation::at(self.dir())
    }

    fn view(&self) -> LedgerView {
        LedgerView::open(self.dir(), &StandInVerifier).unwrap()
    }

    fn head(&self) -> TreeHead {
        self.view().tree_head()
    }

    /// Stores a checkpoint in the first host's name, signed with the key of the member `by`.
    fn sign(&self, group: &TestGroup, by: usize, head: TreeHead, at: Timestamp) {
        let (signer, posix_seconds) = (group.id(0), at.as_micros() / 1_000_000);
        let signature = group.signers[by].sign_message(&head.message(signer, posix_seconds));
        let mut checkpoint = Checkpoint::unsigned(head).unwrap();
        checkpoint
            .sign(
                &Cosignature {
                    signer,
                    posix_seconds,
                    signature,
                },
                group.signers[0].key(),
            )
            .unwrap();
        let file = self.dir().join("checkpoint.txt");
        althing::internal::files::replace(&file, 0o600, checkpoint.to_string().as_bytes()).unwrap();
    }

    fn catch_up(&self, group: &TestGroup) {
        let mut store = FileStore::open(self.dir(), LockTimeout::default()).unwrap();
        for batch in &group.batches()[store.head().seq as usize..] {
            store.append(batch.previous(), batch).unwrap();
        }
    }

    /// Elects a new host in `new`, and replaces the history here with that one.
    fn fail_over(&self, new: &mut TestGroup) {
        new.submit(&new.election(new.host_change(1), ALL)).unwrap();
        self.local()
            .keep_dropped(&self.view().state, &new.state)
            .unwrap();
        self.replace_history(new, "ledger-of-term-0");
    }

    fn replace_history(&self, new: &TestGroup, aside: &str) {
        fs::rename(self.dir().join("ledger"), self.dir().join(aside)).unwrap();
        fs::rename(
            Self::host(new).dir().join("ledger"),
            self.dir().join("ledger"),
        )
        .unwrap();
    }

    /// Empties the marker files, which is how a full disk leaves them.
    fn lose_notes(&self) {
        for file in fs::read_dir(self.dir()).unwrap().map(Result::unwrap) {
            if file.file_name().to_string_lossy().starts_with("local.") {
                fs::write(file.path(), "").unwrap();
            }
        }
    }

    fn at(&self, now: Timestamp) -> Ledger {
        Ledger::open_with(self.dir(), options_at(now)).unwrap()
    }
}

/// The reason of the answer, or the code if it is unavailable.
fn ask_as(ledger: &Ledger, kind: GrantKind, subject: &Subject) -> &'static str {
    let context = Context::default();
    let answer = ledger.authorize(Question::new(kind, subject, &context));
    let verdict = ledger.check(kind, subject, &context).ok();
    assert_eq!(
        verdict.as_ref(),
        answer.as_ref().ok().map(|answer| answer.verdict())
    );
    answer.map_or_else(|unavailable| unavailable.code(), |answer| answer.reason())
}

fn ask(ledger: &Ledger, model: &str) -> &'static str {
    ask_as(ledger, GrantKind::Model, &actions::model(model))
}

#[test]
fn both_freshness_limits_run_from_the_hosts_last_valid_signature() {
    let group = group();
    let site = Site::replica(&group);
    for (age, plain, fresh, state) in [
        (60, "granted", "granted", "ok"),
        (61, "granted", "host.silent", "ok"),
        (3_600, "granted", "host.silent", "silent"),
        (3_601, "host.silent", "host.silent", "stale"),
    ] {
        let ledger = site.at(after(group.now, age));
        ledger.set_max_staleness(Some(Seconds::HOUR));
        let health = ledger.authorizer().unwrap().health();
        assert_eq!(
            (ask(&ledger, "plain"), ask(&ledger, "fresh"), health.state()),
            (plain, fresh, state)
        );
        assert_eq!(health.host_age(), Seconds::new(age));
    }
    let now = after(group.now, DAY);
    let ledger = site.at(now);
    for (by, lead, expected) in [
        (0, 0, "granted"),
        (1, 0, "host.silent"),
        (0, 60, "granted"),
        (0, 61, "host.silent"),
    ] {
        site.sign(&group, by, site.head(), after(now, lead));
        assert_eq!(
            ask(&ledger, "fresh"),
            expected,
            "member {by}, {lead} s ahead"
        );
    }
}

#[test]
fn a_cache_ages_while_its_database_is_unreachable() {
    let group = group();
    let site = Site::host(&group);
    let time = Arc::new(Mutex::new(group.now));
    let clock = Arc::clone(&time);
    let options = LedgerOptions {
        clock: Arc::new(move || *clock.lock().unwrap()),
        ..options_at(group.now)
    };
    let ledger = Ledger::open_with(site.dir(), options).unwrap();
    let (database, results) = std::sync::mpsc::sync_channel(0);
    ledger
        .refresh_with(move || results.recv().unwrap_or(false))
        .unwrap();
    *time.lock().unwrap() = after(group.now, DAY);
    for (is_reachable, expected) in [(false, "host.silent"), (true, "granted")] {
        // The second send returns only after the first result has been processed.
        (0..2).for_each(|_| database.send(is_reachable).unwrap());
        assert_eq!(ask(&ledger, "fresh"), expected);
    }
}

#[test]
fn a_deadline_grants_nothing_on_a_replica_until_the_host_has_signed_past_it() {
    let mut group = group();
    group.pass(&[0, 1, 2], actions::authorize("pending"));
    let site = Site::replica(&group);
    let entries = group.state.entries;
    group.wait_days(8);
    let ledger = site.at(group.now);
    assert_eq!(ask(&ledger, "pending"), "no-grant");
    assert_eq!(ledger.state().unwrap().entries, entries);
    // Anyone can append what follows from a deadline.
    site.catch_up(&group);
    assert_eq!(ask(&ledger, "pending"), "no-grant");
    site.sign(&group, 0, site.head(), group.now);
    assert_eq!(ask(&ledger, "pending"), "granted");
}

#[test]
fn entries_from_the_future_only_ever_deny() {
    let mut group = group();
    for model in ["frozen", "lifted", "revoked", "frozen-later"] {
        group.pass(ALL, actions::authorize(model));
    }
    group.pass(ALL, actions::freeze("frozen", 3));
    group.pass(ALL, actions::freeze("lifted", 3));
    let now = group.now;
    group.wait_days(1);
    let target = FreezeTarget::Subject(actions::model("lifted"));
    group.pass(ALL, Action::LiftFreeze { target });
    group.pass(ALL, actions::freeze("frozen-later", 1));
    group.wait_days(30);
    group.pass(ALL, actions::revoke("revoked"));
    group.pass(ALL, actions::authorize("new"));
    let (host, replica) = (Site::host(&group), Site::replica(&group));
    let models = [
        "plain",
        "frozen",
        "lifted",
        "frozen-later",
        "revoked",
        "new",
    ];
    for ledger in [host.at(now), replica.at(now)] {
        let expected = [
            "granted",
            "frozen",
            "frozen",
            "frozen",
            "revoked",
            "not-yet-valid",
        ];
        assert_eq!(models.map(|model| ask(&ledger, model)), expected);
        assert_eq!(ledger.authorizer().unwrap().health().state(), "clock-skew");
    }
    assert_eq!(ask(&replica.at(now), "fresh"), "host.silent");
    let slightly_slow = replica.at(after(now, 31 * DAY - 59));
    assert_eq!(
        ["new", "revoked"].map(|model| ask(&slightly_slow, model)),
        ["granted", "revoked"]
    );
}

#[test]
fn a_skewed_clock_ends_no_freeze_and_passes_no_vote() {
    let mut group = group();
    group.pass(ALL, actions::freeze("plain", 3));
    group.pass(&[0, 1, 2], actions::authorize("pending"));
    for site in [Site::host(&group), Site::replica(&group)] {
        let ledger = site.at(after(group.now, 30 * DAY));
        assert_eq!(ask(&ledger, "plain"), "granted");
        site.local().report(Fault::ClockSkew, &site.head(), "");
        assert_eq!(ask(&ledger, "plain"), "frozen");
        assert_ne!(ask(&ledger, "pending"), "granted");
    }
}

#[test]
fn missing_entries_make_grants_unavailable_across_restarts_until_they_arrive() {
    for (fault, code) in [
        (Fault::CannotStore, "replica.cannot-store"),
        (Fault::UpgradeRequired, "replica.upgrade-required"),
        (Fault::IllegalEntry, "host.illegal"),
        (Fault::HostBehind, "host.behind"),
    ] {
        let mut group = group();
        let site = Site::replica(&group);
        group.propose(0, actions::revoke("plain"));
        site.local()
            .report(fault, &Site::host(&group).head(), "detail");
        site.local()
            .report(fault, &site.head(), "an older head, replayed");
        site.lose_notes();
        let ledger = site.at(group.now);
        assert_eq!(
            (ask(&ledger, "plain"), ask(&ledger, "unknown")),
            (code, "no-grant")
        );
        let health = ledger.authorizer().unwrap().health();
        assert_eq!((health.is_ready(), health.lag()), (false, 1));
        site.catch_up(&group);
        assert_eq!(ask(&ledger, "plain"), "granted");
    }
}

#[test]
fn a_fault_that_cannot_be_saved_still_counts_in_this_process() {
    let site = Site::host(&group());
    let local = Installation::at(site.dir().join("missing"));
    local.report(Fault::Fork, &site.head(), "");
    assert!(local.has(Fault::Fork));
    local.clear(Fault::Fork);
    assert!(!local.has(Fault::Fork));
}

#[test]
fn the_override_is_time_limited_and_lifts_no_denial_block_or_freshness_term() {
    let group = group();
    let (site, now) = (Site::replica(&group), after(group.now, DAY));
    let (local, ledger) = (site.local(), site.at(now));
    local.report(Fault::Fork, &site.head(), "");
    assert!(local.start_override(Seconds::days(8), "", "", now).is_err());
    let until = local.start_override(Seconds::HOUR, "", "", now).unwrap();
    assert_eq!(
        ["plain", "fresh", "unknown"].map(|model| ask(&ledger, model)),
        ["granted", "host.silent", "no-grant"]
    );
    assert_eq!(ask(&site.at(until), "plain"), "host.two-histories");
    local.block(&actions::model("plain"), "", "", now).unwrap();
    assert_eq!(ask(&ledger, "plain"), "blocked");
    local.unblock(&actions::model("plain")).unwrap();
    assert!(local.end_override().unwrap());
    assert_eq!(ask(&ledger, "plain"), "host.two-histories");
}

#[test]
fn a_block_counts_from_the_next_answer_and_covers_delegations() {
    let mut group = group();
    let [first, second, helper] = ["first", "second", "helper"].map(actions::agent);
    for name in ["first", "second"] {
        let parent = group.pass(ALL, actions::authorize_agent(name));
        let terms = GrantTerms::unlimited(helper.clone());
        group.pass(ALL, Action::Delegation { parent, terms });
    }
    let site = Site::host(&group);
    let (local, ledger) = (site.local(), site.at(group.now));
    // A block that was dated by a wrong clock applies all the same.
    local.block(&second, "", "", after(group.now, DAY)).unwrap();
    for _ in 0..50 {
        assert!(local.block(&first, "", "", group.now).unwrap());
        assert_eq!(ask_as(&ledger, GrantKind::Delegation, &helper), "blocked");
        assert!(local.unblock(&first).unwrap());
        assert_eq!(ask_as(&ledger, GrantKind::Delegation, &helper), "granted");
    }
    site.lose_notes();
    let restarted = site.at(group.now);
    assert_eq!(
        restarted.authorizer().unwrap().blocks()[0].subject.as_ref(),
        Some(&second)
    );
    fs::remove_dir_all(site.dir().join("ledger")).unwrap();
    assert_eq!(ask_as(&restarted, GrantKind::Agent, &second), "blocked");
    assert_eq!(ask_as(&restarted, GrantKind::Agent, &first), "ledger.io");
}

/// A block exists a moment before its note does, and on a full disk it never gets one.
#[test]
fn a_block_without_its_note_does_not_reach_back_to_earlier_calls() {
    let group = group();
    let site = Site::host(&group);
    let blocked_at = after(group.now, 10);
    site.local()
        .block(&actions::model("plain"), "ada", "", blocked_at)
        .unwrap();
    for name in fs::read_dir(site.dir()).unwrap().map(Result::unwrap) {
        if name.file_name().to_string_lossy().contains(".block.") {
            fs::remove_file(name.path()).unwrap();
            // The note can't be written while a directory has the name of its temporary file.
            fs::create_dir(format!("{}.tmp", name.path().display())).unwrap();
        }
    }
    site.local()
        .block(&actions::model("plain"), "ada", "", blocked_at)
        .unwrap();

    let ledger = site.at(after(blocked_at, 10));
    assert_eq!(ask(&ledger, "plain"), "blocked");
    let authorizer = ledger.authorizer().unwrap();
    let block = &authorizer.blocks()[0];
    assert_eq!((block.by.as_str(), block.since), ("", Some(blocked_at)));
}

#[test]
fn repairing_a_replica_keeps_its_blocks_and_does_not_make_it_a_host() {
    let group = group();
    let site = Site::replica(&group);
    site.local()
        .block(&actions::model("plain"), "", "", group.now)
        .unwrap();
    let out = site.dir().join("repaired");
    althing::internal::repair::repair(site.dir(), &out, &StandInVerifier).unwrap();
    let ledger = Ledger::open_with(out, options_at(after(group.now, DAY))).unwrap();
    assert_eq!(
        (ask(&ledger, "plain"), ask(&ledger, "fresh")),
        ("blocked", "host.silent")
    );
}

#[test]
fn a_restored_backup_refuses_checks_and_writes_until_it_has_caught_up() {
    let mut group = group();
    let (backup, replica) = (Site::host(&group), Site::replica(&group));
    group.pass(ALL, actions::revoke("fresh"));
    let current = Site::host(&group);
    let heads = PinnedHeads::new(current.dir().join("state"));
    current.at(group.now).pin(&heads).unwrap();

    let pinned = backup.at(group.now);
    assert!(pinned.pin(&heads).unwrap_err().is_mismatch());
    let options = LedgerOptions {
        checked: Some(current.view().head),
        ..options_at(group.now)
    };
    let checked = Ledger::open_with(backup.dir(), options).unwrap();
    backup
        .local()
        .start_override(Seconds::HOUR, "", "", group.now)
        .unwrap();
    for ledger in [&pinned, &checked] {
        assert_eq!(ask(ledger, "plain"), "checkpoint.truncated");
        assert_eq!(
            ledger.submit(Command::RecordState).unwrap_err().code(),
            "ledger.other-history"
        );
    }
    backup.catch_up(&group);
    assert_eq!(
        [&pinned, &checked].map(|ledger| ask(ledger, "plain")),
        ["granted"; 2]
    );

    replica.sign(&group, 0, current.head(), group.now);
    assert_eq!(ask(&replica.at(group.now), "plain"), "checkpoint.truncated");
}

#[test]
fn a_failover_clears_a_fork_and_moves_the_pinned_head_but_a_swapped_history_does_not() {
    let mut new = group();
    let mut old = new.clone();
    old.pass(ALL, actions::authorize("lost"));
    let site = Site::replica(&old);
    let (running, heads) = (site.at(old.now), PinnedHeads::new(site.dir().join("state")));
    running.pin(&heads).unwrap();
    let options = LedgerOptions {
        checked: Some(site.view().head),
        ..options_at(old.now)
    };
    site.local().report(Fault::Fork, &site.head(), "");

    let swapped = Site::host(&old);
    let deceived = swapped.at(old.now);
    swapped.replace_history(&new, "aside");
    assert!(deceived.authorizer().is_err());

    site.fail_over(&mut new);
    for ledger in [running, Ledger::open_with(site.dir(), options).unwrap()] {
        assert_eq!(
            (ask(&ledger, "plain"), ask(&ledger, "lost")),
            ("granted", "no-grant")
        );
        ledger.pin(&heads).unwrap();
    }
    assert_eq!(heads.of_ledger(new.state.ledger).unwrap().unwrap().term, 1);
}

#[test]
fn a_dropped_decision_denies_until_it_is_decided_again_ends_or_is_dismissed() {
    let mut new = group();
    let models = ["again", "dismissed", "voted-down", "ends", "lifted"];
    for model in models {
        new.pass(ALL, actions::authorize(model));
    }
    let contested = new.propose(0, actions::revoke("voted-down"));
    let unvoted = new.propose(0, actions::revoke("dismissed"));
    let mut old = new.clone();
    for member in ALL {
        old.vote(*member, contested, Decision::Approve).unwrap();
        old.vote(*member, unvoted, Decision::Approve).unwrap();
    }
    for action in [
        actions::revoke("again"),
        actions::freeze("ends", 3),
        actions::freeze("lifted", 3),
    ] {
        old.pass(ALL, action);
    }
    let site = Site::replica(&old);
    new.wait(600);
    site.fail_over(&mut new);
    site.lose_notes();
    let answers = |group: &TestGroup| {
        site.catch_up(group);
        let ledger = site.at(group.now);
        models.map(|model| ask(&ledger, model))
    };
    assert_eq!(
        answers(&new),
        ["revoked", "revoked", "revoked", "frozen", "frozen"]
    );

    let target = FreezeTarget::Subject(actions::model("lifted"));
    for action in [
        actions::revoke("again"),
        actions::authorize("again"),
        actions::freeze("lifted", 1),
        Action::LiftFreeze { target },
    ] {
        new.pass(ALL, action);
    }
    assert_eq!(
        answers(&new),
        ["granted", "revoked", "revoked", "frozen", "granted"]
    );
    for member in ALL {
        new.vote(*member, contested, Decision::Reject).unwrap();
    }
    new.wait_days(8);
    assert_eq!(
        answers(&new),
        ["granted", "revoked", "granted", "granted", "granted"]
    );
    let dropped = site.at(new.now).authorizer().unwrap().dropped();
    assert_eq!(dropped.len(), 1);
    site.local().dismiss(&dropped[0]).unwrap();
    assert_eq!(answers(&new), ["granted"; 5]);
}

#[test]
fn only_the_host_appends() {
    let group = group();
    let (copy, export) = (Site::host(&group), Site::host(&group));
    copy.local().mark_copy().unwrap();
    for site in [Site::replica(&group), copy] {
        let refused = site.at(group.now).submit(Command::RecordState).unwrap_err();
        assert!(refused.to_string().contains("only the host"), "{refused}");
        assert_eq!(site.view().head.seq, group.state.entries);
    }
    export.local().mark_export(group.state.entries).unwrap();
    let restored = export.at(after(group.now, DAY));
    assert_eq!(ask(&restored, "fresh"), "host.silent");
    restored.submit(Command::RecordState).unwrap();
    assert_eq!(
        ask(&export.at(after(group.now, 2 * DAY)), "fresh"),
        "granted"
    );
}

#[test]
fn data_from_a_newer_version_requires_an_upgrade() {
    let group = group();
    let (operation, data) = group.history[1].event.write().unwrap();
    let read = |from, to| Event::read(operation, &data.replace(from, to)).unwrap_err();
    let unknown = read("authorize-model", "authorize-robot");
    assert_eq!(unknown.code(), "event.unknown");
    assert!(unknown.to_string().starts_with("upgrade required"));
    assert_eq!(
        read("urn:model:plain", "not a subject").code(),
        "event.data"
    );

    let site = Site::host(&group);
    fs::write(site.dir().join("local.v2.block"), "").unwrap();
    assert_eq!(
        ask(&site.at(group.now), "plain"),
        "replica.upgrade-required"
    );
}

#[test]
fn a_ledger_is_founded_with_the_given_clock_and_verifier() {
    let (dir, now) = (tempfile::tempdir().unwrap(), group().now);
    let genesis = genesis(&[1], Policy::default(), SignatureMode::StandIn);
    let ledger = Ledger::found_with(dir.path(), &genesis, options_at(now)).unwrap();
    assert_eq!(ledger.view().unwrap().state.now, now);
}
