//! Retries, times and erasures of predictions.

use althing::authorization::{Answer, Question};
use althing::records::{
    Prediction, PredictionLog, RecordDeletion, RecordLog, RecordQuery, RecordsError, pseudonym,
    verify,
};
use althing::testing::{TestGroup, actions};
use althing::{Command, Context, Decision, Digest, GrantKind, Seconds};
use serde_json::json;

use super::{Machine, WAIT};

fn context(key: &str, value: &str) -> Context {
    let mut context = Context::default();
    context.set(key, value).unwrap();
    context
}

/// Ana's request `r1`.
fn call(model: &str, version: &str, input: &[u8], output: &str) -> Prediction {
    let version = version.parse().unwrap();
    Prediction::new(
        actions::model(model),
        version,
        Digest::of(input),
        output.into(),
    )
    .with_context(context("env", "prod"))
    .with_request(Some("r1".parse().unwrap()))
    .with_person(Some("ana".parse().unwrap()))
}

fn original() -> Prediction {
    call("triage", "1", b"pulse", "0.5")
}

#[test]
fn a_retry_is_a_conflict_only_if_the_record_still_shows_a_difference() {
    // Whether it is a conflict before an erasure, and after it.
    for (retry, expected) in [
        (original(), [false, false]),
        (
            original().with_time(TestGroup::default().now),
            [false, false],
        ),
        (call("triage", "1", b"other", "0.5"), [true, false]),
        (call("triage", "1", b"pulse", "0.9"), [true, false]),
        (call("triage", "2", b"pulse", "0.5"), [true, true]),
        (call("dosage", "1", b"pulse", "0.5"), [true, true]),
        (
            original().with_context(context("env", "test")),
            [true, false],
        ),
    ] {
        let machine = Machine::new();
        let records = RecordLog::at(machine.path());
        let mut log = PredictionLog::of(&machine.ledger).unwrap();

        let batch = [original(), retry];
        let first = log.append_once(&batch, &machine.ledger).unwrap();
        assert_eq!(log.last_number(), 1);
        records.forget("ana", WAIT, machine.ledger.now()).unwrap();
        let second = log.append_once(&batch, &machine.ledger).unwrap();

        for (retried, is_conflict) in [first[1], second[1]].into_iter().zip(expected) {
            assert_eq!(retried.is_conflict, is_conflict, "{:?}", batch[1]);
            assert_eq!(
                (retried.is_new, retried.hash, retried.grant),
                (false, first[0].hash, first[0].grant)
            );
        }
    }
}

#[test]
fn an_identical_retry_matches_an_older_record_that_keeps_less() {
    let long = "x".repeat(1 << 20);
    for person in [None, Some("ana")] {
        for prediction in [
            original(),
            call("triage", "1", b"pulse", &long),
            original().with_context(context("althing.ext", "1 event")),
            original().with_request(Some("sha256:1".parse().unwrap())),
        ] {
            let machine = Machine::new();
            let mut log = PredictionLog::of(&machine.ledger).unwrap();

            // Like the releases up to 0.1.8, an import adds no version to the context.
            let batch = [prediction.with_person(person.map(|name| name.parse().unwrap()))];
            log.import(&batch, machine.ledger.now()).unwrap();
            let retry = log.append_once(&batch, &machine.ledger).unwrap()[0];
            assert_eq!((retry.is_new, retry.is_conflict), (false, false));
        }
    }
}

#[test]
fn a_request_whose_record_was_pruned_is_new_again() {
    let machine = Machine::new();
    let mut log = PredictionLog::of(&machine.ledger).unwrap();
    let mut is_new = || log.append_once(&[original()], &machine.ledger).unwrap()[0].is_new;
    assert_eq!([is_new(), is_new()], [true, false]);

    let later = machine.ledger.now().saturating_add(Seconds::days(70));
    let deletion = RecordDeletion::find(machine.path(), later, later, WAIT).unwrap();
    deletion.carry_out(later).unwrap();
    assert!(is_new());
}

#[test]
fn a_prediction_gets_the_verdict_of_its_answer_even_if_the_hosts_clock_is_faster() {
    let mut group = TestGroup::of(&[1]);
    group.pass(&[0], actions::authorize("triage"));
    let now = group.tick();
    group.wait(30);
    let revocation = group.propose(0, actions::revoke("triage"));
    let machine = Machine::of(&group);

    let (model, context) = (actions::model("triage"), Context::default());
    let ask = || {
        *machine.clock.lock().unwrap() = now;
        let question = Question::new(GrantKind::Model, &model, &context);
        machine
            .ledger
            .authorizer()
            .unwrap()
            .authorize(question)
            .unwrap()
    };
    let before = ask();
    let ballot = group.ballot(0, revocation, Decision::Approve);
    *machine.clock.lock().unwrap() = group.now;
    machine.ledger.submit(Command::Vote(ballot)).unwrap();
    let after = ask();
    assert!(before.is_allowed() && !after.is_allowed());

    let batch = [
        original().with_time(before.at()),
        original().with_time(after.at()),
        original(),
    ];
    let mut log = PredictionLog::of(&machine.ledger).unwrap();
    let recorded = log.append(&batch, &machine.ledger).unwrap();
    assert!(
        recorded
            .iter()
            .map(|it| it.grant.is_some())
            .eq([true, false, false])
    );
    // By the slow clock, the denied calls would seem to precede the revocation.
    let times = [before.at(), after.at(), after.at()];
    assert_eq!(machine.column("happened_at"), times.map(|at| json!(at)));
}

#[test]
fn a_stored_record_returns_what_its_prediction_set() {
    let machine = Machine::new();
    let mut log = PredictionLog::of(&machine.ledger).unwrap();
    log.append(&[original()], &machine.ledger).unwrap();

    let mut judged_context = context("env", "prod");
    judged_context.set("version", "1").unwrap();
    let mut count = 0;
    let records = RecordLog::at(machine.path());
    let found = records.search::<RecordsError>(&RecordQuery::default(), None, |opened| {
        assert_eq!(opened.input(), Some(Digest::of(b"pulse")));
        assert_eq!(opened.output(), "0.5");
        assert_eq!(opened.context(), judged_context);

        let record = opened.stored();
        assert_eq!(record.subject(), Some(actions::model("triage")));
        assert_eq!(record.version().unwrap(), "1");
        assert_eq!(record.request().unwrap(), "r1");
        assert_eq!(
            Some(record.person().unwrap()),
            pseudonym(machine.path(), "ana")?
        );
        count += 1;
        Ok(())
    });
    found.unwrap();
    assert_eq!(count, 1);
}

#[test]
fn an_erasure_or_a_search_needs_a_directory_with_a_ledger_or_records() {
    let machine = Machine::new();
    let mut apart = PredictionLog::open(&machine.path().join("apart"), WAIT).unwrap();
    apart.append(&[original()], &machine.ledger).unwrap();

    for (name, expected) in [
        ("", true),
        ("apart", true),
        ("mistyped", false),
        ("ledger", false),
        ("apart/records", false),
    ] {
        let dir = machine.path().join(name);
        let found =
            RecordLog::at(&dir).search::<RecordsError>(&RecordQuery::default(), None, |_| Ok(()));
        assert_eq!(found.is_ok(), expected, "{name}");
        let recorded = RecordLog::at(&dir).forget("ana", WAIT, machine.ledger.now());
        assert_eq!(recorded.is_ok(), expected, "{name}");
        assert_eq!(dir.join("records").exists(), expected, "{name}");
    }
}

fn answer_of(machine: &Machine, model: &str, context: &Context) -> Answer {
    let model = actions::model(model);
    let authorizer = machine.ledger.authorizer().unwrap();
    authorizer
        .authorize(Question::new(GrantKind::Model, &model, context))
        .unwrap()
}

fn counts(machine: &Machine) -> (u64, u64) {
    let authorizer = machine.ledger.authorizer().unwrap();
    let counts = verify(machine.path(), authorizer.state()).unwrap().counts;
    (counts.denied, counts.recalled)
}

#[test]
fn a_call_that_obeyed_its_answer_is_no_violation_although_the_stop_is_dated_earlier() {
    let mut group = TestGroup::of(&[1]);
    group.pass(&[0], actions::authorize("triage"));
    let revocation = group.propose(0, actions::revoke("triage"));
    let machine = Machine::of(&group);
    let ballot = group.ballot(0, revocation, Decision::Approve);
    let later = group.now.saturating_add(Seconds::new(1).unwrap());

    // The check comes after the stop's date, but before the stop can be read.
    *machine.clock.lock().unwrap() = later;
    let allowed = answer_of(&machine, "triage", &context("env", "prod"));
    *machine.clock.lock().unwrap() = group.now;
    machine.ledger.submit(Command::Vote(ballot)).unwrap();
    *machine.clock.lock().unwrap() = later;
    let denied = answer_of(&machine, "triage", &context("env", "prod"));

    let mut log = PredictionLog::of(&machine.ledger).unwrap();
    let obedient = original().with_answer(&allowed).unwrap();
    assert!(
        log.append(&[obedient], &machine.ledger).unwrap()[0]
            .grant
            .is_some()
    );
    assert_eq!(counts(&machine), (0, 1));

    let disobedient = original().with_answer(&denied).unwrap();
    assert!(
        log.append(&[disobedient], &machine.ledger).unwrap()[0]
            .grant
            .is_none()
    );
    assert_eq!(counts(&machine), (1, 1));
}

#[test]
fn an_answer_counts_only_for_its_own_question_and_ledger() {
    let mut group = TestGroup::of(&[1]);
    let unapproved = Machine::of(&group);
    group.pass(&[0], actions::authorize("triage"));
    let machine = Machine::of(&group);

    let mut with_version = context("env", "prod");
    with_version.set("version", "1").unwrap();
    for (model, context, is_accepted) in [
        ("triage", context("env", "prod"), true),
        ("triage", with_version, true),
        ("triage", context("env", "test"), false),
        ("dosage", context("env", "prod"), false),
    ] {
        let answer = answer_of(&machine, model, &context);
        assert_eq!(
            original().with_answer(&answer).is_ok(),
            is_accepted,
            "{model} {context:?}"
        );
    }

    let foreign = answer_of(&machine, "triage", &context("env", "prod"));
    assert!(foreign.is_allowed());
    let batch = [original().with_answer(&foreign).unwrap()];
    let mut log = PredictionLog::of(&unapproved.ledger).unwrap();
    assert!(
        log.append(&batch, &unapproved.ledger).unwrap()[0]
            .grant
            .is_none()
    );
    assert_eq!(counts(&unapproved), (1, 0));
}
