//! A record is read against today's ledger, whatever its writer knew (REC-16).

use std::collections::BTreeMap;

use althing::authorization::Installation;
use althing::internal::authorization::PendingDenial;
use althing::internal::records::DeniedRequest;
use althing::records::{Assessor, CallCounts, EventKind, LogOptions, RecordEvent, UseCounts};
use althing::rules::action::{FreezeTarget, GrantTerms, RevocationTerms};
use althing::rules::grants::CheckReason;
use althing::{Action, Command, GrantId, State};

use super::*;

type Pairs = &'static [(&'static str, &'static str)];

/// A member that hears of the group's decisions only when it catches up.
pub(super) struct Member {
    pub(super) group: TestGroup,
    pub(super) machine: Machine,
}

impl Member {
    pub(super) fn new() -> Self {
        let group = TestGroup::of(&[1]);
        let machine = Machine::of(&group);
        machine.ledger.trust_clock();
        Self { group, machine }
    }

    /// The group decides, and ten seconds pass.
    pub(super) fn decide(&mut self, action: Action) -> GrantId {
        let id = self.group.pass(&[0], action);
        self.wait(10);
        id
    }

    pub(super) fn hear(&mut self, action: Action) -> GrantId {
        let id = self.decide(action);
        self.catch_up();
        id
    }

    pub(super) fn wait(&mut self, seconds: u64) {
        self.group.wait(seconds);
        self.set_clock(self.group.now);
    }

    pub(super) fn set_clock(&self, now: Timestamp) {
        *self.machine.clock.lock().unwrap() = now;
    }

    pub(super) fn catch_up(&self) {
        let known = self.machine.ledger.state().unwrap().entries;
        for news in self.group.history.iter().skip(known as usize) {
            if let Some(command) = Command::that_causes(&news.event) {
                self.set_clock(news.at);
                self.machine.ledger.submit(command).unwrap();
            }
        }
        self.set_clock(self.group.now);
    }

    /// Records a row as a program that reports its own call of `triage`.
    pub(super) fn call(&self, row: Value) {
        self.machine.record(row.to_string()).unwrap();
    }

    fn import(&self, row: Value) {
        let options = LogOptions::new(RecordKind::Prediction, None).imported();
        let records = &self.machine.records;
        records.append_with(options, row.to_string()).unwrap();
    }

    pub(super) fn local(&self) -> Installation {
        Installation::at(self.machine.path())
    }

    pub(super) fn assessments(&self) -> Vec<&'static str> {
        self.assessments_by(&self.group.state)
    }

    fn assessments_by(&self, state: &State) -> Vec<&'static str> {
        let retractions = RecordLog::at(self.machine.path()).retractions().unwrap();
        let mut assessor = Assessor::new(state, &retractions);
        let mut all = Vec::new();
        let found = RecordQuery::default().search::<RecordsError>(self.machine.path(), |record| {
            all.extend(assessor.assess(record).map(|it| it.assessment.name()));
            Ok(())
        });
        found.unwrap();
        all
    }

    fn calls_by(&self, state: &State) -> CallCounts {
        let log = RecordLog::at(self.machine.path());
        log.audit(state, &[], None).unwrap().calls
    }

    fn calls(&self) -> CallCounts {
        self.calls_by(&self.group.state)
    }
}

fn terms(scope: &[(&str, &str)], replaces: &[GrantId]) -> GrantTerms {
    let mut terms = GrantTerms::unlimited(actions::model("triage"));
    for (key, value) in scope {
        terms.scope.allow(key, value).unwrap();
    }
    terms.replaces.extend(replaces);
    terms
}

pub(super) fn approve(scope: &[(&str, &str)], replaces: &[GrantId]) -> Action {
    Action::AuthorizeModel(terms(scope, replaces))
}

pub(super) fn lift() -> Action {
    let target = FreezeTarget::Subject(actions::model("triage"));
    Action::LiftFreeze { target }
}

#[test]
fn a_yes_is_read_by_the_decision_that_had_not_arrived() {
    type Case = (Pairs, fn(GrantId) -> Action, &'static str);
    let row = || json!({"model_version": "1"});
    let cases: [Case; 9] = [
        (&[], |_| actions::revoke("triage"), "after-stop"),
        (&[], |_| actions::freeze("triage", 1), "after-stop"),
        (&[], |_| actions::freeze("other", 1), "allowed"),
        (
            &[],
            |old| approve(&[("version", "2")], &[old]),
            "after-stop",
        ),
        (&[], |old| approve(&[("version", "1")], &[old]), "allowed"),
        // No grant had named these keys, so the record may lack the call's values.
        (&[], |old| approve(&[("env", "prod")], &[old]), "unjudged"),
        (
            &[],
            |old| approve(&[("max_amount", "5")], &[old]),
            "unjudged",
        ),
        (&[], |_| approve(&[("max_amount", "5")], &[]), "allowed"),
        (
            &[("max_amount", "9")],
            |old| approve(&[("max_amount", "5")], &[old]),
            "allowed",
        ),
    ];
    for (index, (scope, late, expected)) in cases.into_iter().enumerate() {
        let mut member = Member::new();
        let first = member.hear(approve(scope, &[]));
        member.call(row());
        member.wait(1);
        member.decide(late(first));
        member.call(row());
        assert_eq!(member.assessments(), ["allowed", expected], "case {index}");
    }
}

#[test]
fn a_denial_is_cleared_only_if_nothing_but_the_late_approval_stood_against_it() {
    type Case = (Pairs, fn(&Member), &'static str);
    let cases: [Case; 8] = [
        (&[], |it| it.call(json!({})), "allowed"),
        (&[], |it| it.import(json!({"model": "triage"})), "allowed"),
        (
            &[],
            |it| it.import(json!({"model": "other"})),
            "not-allowed",
        ),
        (
            &[("version", "2")],
            |it| it.call(json!({"model_version": "1"})),
            "not-allowed",
        ),
        (
            &[("env", "prod")],
            |it| it.call(json!({"env": "prod"})),
            "unjudged",
        ),
        (
            &[("max_amount", "5")],
            |it| it.call(json!({"amount": 900})),
            "unjudged",
        ),
        (
            &[],
            |it| assert_eq!(it.machine.record(r#"{"cut": "off"#), Ok(1)),
            "unjudged",
        ),
        (
            &[],
            |it| {
                let subject = actions::model("triage");
                it.local().block(&subject, "", "", it.group.now).unwrap();
                it.call(json!({}));
            },
            "not-allowed",
        ),
    ];
    for (index, (scope, record, expected)) in cases.into_iter().enumerate() {
        let mut member = Member::new();
        member.call(json!({}));
        member.wait(1);
        member.decide(approve(scope, &[]));
        record(&member);
        assert_eq!(
            member.assessments(),
            ["not-allowed", expected],
            "case {index}"
        );
        assert_eq!(member.calls().cleared, u64::from(expected == "allowed"));
    }
}

#[test]
fn a_late_lift_clears_a_call_but_the_end_of_a_pending_stop_does_not() {
    let mut member = Member::new();
    member.hear(actions::authorize("triage"));
    member.hear(actions::freeze("triage", 1));
    member.decide(lift());
    member.call(json!({}));
    member.catch_up();

    // The ballot is dated before the second call, but arrives after it.
    let stop = actions::freeze("triage", 2);
    let vote = member.group.propose(0, stop.clone());
    let denial = PendingDenial::new(vote, &stop, member.group.now).unwrap();
    member.wait(10);
    let before_arrival = member.group.now;
    member.wait(10);
    member
        .local()
        .set_pending(&[denial], |_| true, member.group.now);
    member.wait(10);
    member.call(json!({"time": before_arrival}));
    member.call(json!({}));
    member.local().set_pending(&[], |_| true, member.group.now);

    assert_eq!(member.assessments(), ["allowed", "allowed", "not-allowed"]);
    assert_eq!(member.calls().cleared, 1);
}

#[test]
fn a_yes_whose_grant_the_ledger_has_lost_is_unjudged() {
    let mut member = Member::new();
    let without_grant = Arc::clone(&member.group.state);
    member.hear(actions::authorize("triage"));
    member.call(json!({}));
    assert_eq!(member.assessments_by(&without_grant), ["unjudged"]);
}

#[test]
fn revoking_an_agent_is_a_stop_for_the_delegations_above_and_below_it() {
    for revoked in ["planner", "helper"] {
        let mut member = Member::new();
        let parent = member.hear(actions::authorize_agent("planner"));
        let terms = GrantTerms::unlimited(actions::agent("helper"));
        member.hear(Action::Delegation { parent, terms });
        member.hear(actions::authorize_agent("helper-2"));
        member.decide(Action::RevokeAgent(RevocationTerms {
            grant_id: None,
            subject: actions::agent(revoked),
        }));

        let form = LogOptions::new(RecordKind::Action, Some(actions::agent("helper")));
        member.machine.records.append(form, "{}").unwrap();
        assert_eq!(member.assessments(), ["after-stop"], "{revoked}");
    }
}

#[test]
fn a_call_that_is_recorded_long_after_the_next_stop_is_counted_but_stays_allowed() {
    for (seconds, is_renewal, expected) in [(280, false, 0), (300, false, 1), (300, true, 0)] {
        let mut member = Member::new();
        let first = member.hear(actions::authorize("triage"));
        let called_at = member.group.now;
        member.wait(3_600);
        member.hear(approve(&[], &[first]));
        if !is_renewal {
            member.hear(actions::revoke("triage"));
        }
        member.wait(seconds);
        member.call(json!({"time": called_at}));

        let calls = member.calls();
        assert_eq!((calls.allowed, calls.recorded_after_stop), (1, expected));
    }
}

#[test]
fn a_start_is_assessed_by_the_values_that_grants_name() {
    let mut member = Member::new();
    let first = member.hear(approve(&[("version", "1")], &[]));
    let start = |member: &Member, has_context: bool| {
        let mut context = Context::default();
        context.set("version", "1").unwrap();
        context.set("patient", "Anna").unwrap();
        let request = DeniedRequest::new(GrantKind::Model, &context).filter(|_| has_context);
        let event = RecordEvent::new(EventKind::Started, member.group.now)
            .with_subject(actions::model("triage"))
            .with_grant(first)
            .with_request(request);
        member.machine.records.append_events(vec![event]).unwrap();
    };

    start(&member, true);
    member.wait(1);
    member.decide(approve(&[("version", "2")], &[first]));
    start(&member, true);
    start(&member, false);
    member.wait(1);
    member.decide(actions::revoke("triage"));
    start(&member, false);

    let expected = ["allowed", "after-stop", "allowed", "after-stop"];
    assert_eq!(member.assessments(), expected);
    let log = RecordLog::at(member.machine.path());
    let audit = log.audit(&member.group.state, &[], None).unwrap();
    assert_eq!(
        (audit.starts.after_stop, audit.calls),
        (2, CallCounts::default())
    );
    let stored = json!(member.machine.column("output")).to_string();
    assert!(stored.contains("version") && !stored.contains("Anna"));
}

/// The numbers of calls that are allowed, not allowed, after a stop and unjudged.
fn totals(counts: &UseCounts) -> [u64; 4] {
    let mut totals = [0; 4];
    let days = counts.names.values().flat_map(|uses| uses.days.values());
    for (reason, count) in days.flatten() {
        totals[usize::from(*reason != CheckReason::Granted)] += count;
    }
    for day in counts.set_aside().flat_map(|(_, days)| days.values()) {
        totals[2] += day.after_stop;
        totals[3] += day.unjudged;
    }
    totals
}

fn assessed(counts: &mut UseCounts, member: &Member, state: &State) -> UseCounts {
    let assessed = counts.assessed(member.machine.path(), state, member.group.now);
    assessed.unwrap()
}

#[test]
fn a_late_stop_reads_only_recent_records_again_and_a_dropped_one_is_undone() {
    let mut member = Member::new();
    member.hear(actions::authorize("triage"));
    let known = Arc::clone(&member.group.state);
    member.machine.record("\"old\"\n".repeat(6_000)).unwrap();
    member.wait(1);
    member.decide(actions::revoke("triage"));
    member.machine.record("\"new\"\n".repeat(10)).unwrap();
    let count = |state: &State| totals(&assessed(&mut UseCounts::default(), &member, state));
    assert_eq!(count(&known), [6_010, 0, 0, 0]);

    // Reading the first record again would now fail.
    let first = member
        .machine
        .path()
        .join(format!("records/ledger/{:020}.jsonl", 1));
    let lines = fs::read_to_string(&first).unwrap();
    fs::write(&first, lines.replacen("happened_at", "happened_xx", 1)).unwrap();
    assert_eq!(count(&member.group.state), [6_000, 0, 10, 0]);

    let mut counts = UseCounts::default();
    assessed(&mut counts, &member, &member.group.state);
    assert_eq!(
        totals(&assessed(&mut counts, &member, &known)),
        [6_010, 0, 0, 0]
    );
}

#[test]
fn the_assessments_of_pruned_records_stay_counted() {
    let mut member = Member::new();
    member.hear(actions::authorize("triage"));
    member.decide(actions::revoke("triage"));
    member.call(json!({}));
    member.catch_up();
    let state = Arc::clone(&member.group.state);
    assessed(&mut UseCounts::default(), &member, &state);

    // The ledger of a test group has stand-in signatures, which pruning would refuse.
    let dir = tempfile::tempdir().unwrap();
    member.wait(32 * 86_400);
    member.machine.record("1\n".repeat(6_000)).unwrap();
    assessed(&mut UseCounts::default(), &member, &state);
    fs::rename(
        member.machine.path().join("records"),
        dir.path().join("records"),
    )
    .unwrap();
    let now = member.group.now;
    let deletion = RecordDeletion::find(dir.path(), now, now, WAIT).unwrap();
    assert_eq!(deletion.records, 1);
    deletion.carry_out(now).unwrap();

    member.decide(actions::authorize("triage"));
    let counts = UseCounts::default().assessed(dir.path(), &member.group.state, now);
    assert_eq!(totals(&counts.unwrap()), [0, 6_000, 1, 0]);
}

#[test]
fn the_last_violation_is_the_last_one_that_was_not_cleared() {
    let mut member = Member::new();
    let violated_at = member.group.now;
    member.call(json!({}));
    member.wait(1);
    member.decide(actions::authorize("triage"));
    member.call(json!({}));

    let counts = assessed(&mut UseCounts::default(), &member, &member.group.state);
    let last_denied = Vec::from_iter(counts.names.values().map(|uses| uses.last_denied));
    assert_eq!(last_denied, [Some(violated_at)]);
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Release(&'static str),
    Revoke,
    Freeze,
    Lift,
    CatchUp,
    Call(&'static str),
    WaitHours(u64),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let version = || proptest::sample::select(&["1", "2"][..]);
    let step = prop_oneof![
        3 => version().prop_map(Step::Release),
        1 => Just(Step::Revoke),
        2 => Just(Step::Freeze),
        2 => Just(Step::Lift),
        3 => Just(Step::CatchUp),
        7 => version().prop_map(Step::Call),
        1 => (1..30_u64).prop_map(Step::WaitHours),
    ];
    proptest::collection::vec(step, 10..30)
}

/// Which version may run, worked out without the library.
#[derive(Clone, Copy, Default)]
struct Truth {
    version: Option<&'static str>,
    frozen_until: Option<Timestamp>,
}

impl Truth {
    fn allows(self, version: &str, at: Timestamp) -> bool {
        self.version == Some(version) && self.frozen_until <= Some(at)
    }
}

/// Plays the steps, and checks every count after each of them. Returns the expected assessments.
fn play(steps: &[Step]) -> Vec<&'static str> {
    let mut member = Member::new();
    let mut truth = Truth::default();
    let mut heard = truth;
    let mut grant = None;
    let mut expected = Vec::new();
    let mut running = UseCounts::default();

    for step in steps {
        member.wait(1);
        let now = member.group.now;
        match *step {
            Step::Release(version) => {
                grant = Some(member.decide(approve(&[("version", version)], grant.as_slice())));
                truth.version = Some(version);
            }
            Step::Revoke => {
                member.decide(actions::revoke("triage"));
                grant = None;
                truth.version = None;
            }
            Step::Freeze => {
                member.decide(actions::freeze("triage", 1));
                truth.frozen_until = Some(now.saturating_add(Seconds::DAY));
            }
            Step::Lift if truth.frozen_until > Some(now) => {
                member.decide(lift());
                truth.frozen_until = None;
            }
            Step::Lift => {}
            Step::CatchUp => {
                member.catch_up();
                heard = truth;
            }
            Step::Call(version) => {
                member.call(json!({"model_version": version}));
                expected.push(
                    match (heard.allows(version, now), truth.allows(version, now)) {
                        (_, true) => "allowed",
                        (true, false) => "after-stop",
                        (false, false) => "not-allowed",
                    },
                );
            }
            Step::WaitHours(hours) => member.wait(hours * 3_600 + 100),
        }

        // The member's own counts follow its ledger, and agree with a full pass.
        if !expected.is_empty() {
            let own = member.machine.ledger.state().unwrap();
            let calls = member.calls_by(&own);
            let audited = [
                calls.allowed,
                calls.not_allowed,
                calls.after_stop,
                calls.unjudged,
            ];
            assert_eq!(totals(&assessed(&mut running, &member, &own)), audited);
        }
    }
    assert_eq!(member.assessments(), expected);
    expected
}

#[test]
fn however_late_decisions_arrive_every_count_tells_what_the_group_had_allowed() {
    let config = ProptestConfig {
        cases: 24,
        failure_persistence: None,
        ..ProptestConfig::default()
    };
    let rng = proptest::test_runner::TestRng::deterministic_rng(config.rng_algorithm);
    let seen = Mutex::new(BTreeMap::<_, u32>::new());
    let outcome =
        proptest::test_runner::TestRunner::new_with_rng(config, rng).run(&steps(), |steps| {
            for assessment in play(&steps) {
                *seen.lock().unwrap().entry(assessment).or_default() += 1;
            }
            Ok(())
        });
    outcome.unwrap();
    let seen = seen.into_inner().unwrap();
    assert!(
        seen.len() == 3 && seen.values().all(|count| *count >= 5),
        "{seen:?}"
    );
}

#[test]
fn a_pending_stop_without_its_note_denies_from_the_time_of_its_file() {
    let mut member = Member::new();
    member.hear(actions::authorize("triage"));
    let stop = actions::freeze("triage", 1);
    let vote = member.group.propose(0, stop.clone());
    let denial = PendingDenial::new(vote, &stop, member.group.now).unwrap();
    member.wait(10);
    let before_arrival = member.group.now;
    member.wait(10);
    let arrival = member.group.now;
    member.local().set_pending(&[denial], |_| true, arrival);

    let mut files = fs::read_dir(member.machine.path()).unwrap().flatten();
    let marker = files.find(|it| it.file_name().to_string_lossy().contains(".pending."));
    let emptied = fs::File::create(marker.unwrap().path()).unwrap();
    let time = std::time::UNIX_EPOCH + Duration::from_micros(arrival.as_micros());
    emptied.set_modified(time).unwrap();

    member.wait(10);
    member.call(json!({"time": before_arrival}));
    member.call(json!({"time": arrival.next()}));
    assert_eq!(member.assessments(), ["allowed", "not-allowed"]);
}
