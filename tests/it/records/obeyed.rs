//! A record stores the answer that its call obeyed (REC-3).

use althing::authorization::{Answer, Fault, Question};
use althing::internal::authorization::PendingDenial;
use althing::records::LogOptions;

use super::assessment::{Member, approve, lift};
use super::*;

fn ask(member: &Member) -> Answer {
    let subject = actions::model("triage");
    let context = Context::default();
    let authorizer = member.machine.ledger.authorizer().unwrap();
    let question = Question::new(GrantKind::Model, &subject, &context);
    authorizer.authorize(question).unwrap()
}

/// A row as a client posts it.
fn row(answer: &Answer) -> Value {
    let yes = json!({
        "as_of_seq": answer.entry(),
        "at": answer.at(),
        "grant": answer.verdict().grant,
        "overridden": false,
    });
    json!({"timestamp": answer.at(), "output": 1, "althing_answer": yes})
}

fn later(time: Timestamp, seconds: u64) -> Timestamp {
    time.saturating_add(Seconds::new(seconds).unwrap())
}

/// A member that gave a yes ten seconds after a revocation, and has heard of that since.
fn with_stale_yes() -> (Member, Answer) {
    let mut member = Member::new();
    member.hear(actions::authorize("triage"));
    member.hear(actions::authorize("other"));
    member.decide(actions::revoke("triage"));
    let yes = ask(&member);
    member.wait(100);
    member.catch_up();
    (member, yes)
}

#[test]
fn a_bad_answer_costs_no_record_and_excuses_no_call() {
    let (member, yes) = with_stale_yes();
    let state = &member.group.state;
    let other = state.grants.of(GrantKind::Model, &actions::model("other"))[0];
    let cases = [
        ("/output", json!(1), "after-stop"),
        (
            "/althing_answer/at",
            json!(yes.at().to_string().replace('Z', "+00:00")),
            "after-stop",
        ),
        ("/timestamp", json!(later(yes.at(), 60)), "after-stop"),
        ("/timestamp", json!(later(yes.at(), 61)), "not-allowed"),
        (
            "/althing_answer/as_of_seq",
            json!(state.entries),
            "not-allowed",
        ),
        (
            "/althing_answer/as_of_seq",
            json!(state.entries + 1),
            "not-allowed",
        ),
        ("/althing_answer/as_of_seq", json!(1), "not-allowed"),
        ("/althing_answer/grant", json!(other), "not-allowed"),
        ("/althing_answer/grant", json!(null), "not-allowed"),
        ("/althing_answer/at", json!("soon"), "not-allowed"),
        ("/althing_answer", json!([]), "not-allowed"),
    ];
    for (path, value, expected) in &cases {
        let mut row = row(&yes);
        *row.pointer_mut(path).unwrap() = value.clone();
        let report = member.machine.records.append_with(form(), row.to_string());
        let report = report.unwrap();
        let is_disregarded = report.warnings().any(|it| it.code() == "record.answer");
        assert_eq!(is_disregarded, *expected == "not-allowed", "{path} {value}");
    }

    assert_eq!(member.assessments(), cases.map(|(.., expected)| expected));
    let found = RecordQuery::default().search::<RecordsError>(member.machine.path(), |record| {
        assert_eq!(record.output(), "1");
        Ok(())
    });
    found.unwrap();
}

#[test]
fn a_file_can_state_no_answer() {
    let (member, yes) = with_stale_yes();
    for options in [form().imported(), form().exported()] {
        let records = &member.machine.records;
        records.append_with(options, row(&yes).to_string()).unwrap();
    }
    assert_eq!(member.assessments(), ["not-allowed"; 2]);
}

#[test]
fn a_yes_holds_for_only_a_second_of_a_block_or_a_pending_stop() {
    for is_block in [true, false] {
        let mut member = Member::new();
        member.hear(actions::authorize("triage"));
        let yes = ask(&member);
        let start = later(yes.at(), 1);
        if is_block {
            let subject = actions::model("triage");
            member.local().block(&subject, "", "", start).unwrap();
        } else {
            let stop = actions::freeze("triage", 1);
            let vote = member.group.propose(0, stop.clone());
            let denial = PendingDenial::new(vote, &stop, yes.at()).unwrap();
            member.local().set_pending(&[denial], |_| true, start);
        }

        member.wait(30);
        for (path, at) in [
            ("/timestamp", start.next()),
            ("/timestamp", later(start, 2)),
            ("/althing_answer/at", later(start, 2)),
        ] {
            let mut row = row(&yes);
            row["timestamp"] = json!(start.next());
            *row.pointer_mut(path).unwrap() = json!(at);
            member.call(row);
        }
        assert_eq!(
            member.assessments(),
            ["allowed", "not-allowed", "not-allowed"]
        );
    }
}

#[test]
fn two_blocks_with_a_gap_are_not_one_second_of_denial() {
    let mut member = Member::new();
    member.hear(actions::authorize("triage"));
    let yes = ask(&member);
    let after =
        |millis: u64| Timestamp::from_micros(yes.at().as_micros() + millis * 1_000).unwrap();
    let subject = actions::model("triage");
    member.local().block(&subject, "", "", after(100)).unwrap();
    member.local().unblock_at(&subject, after(600)).unwrap();
    member
        .local()
        .block(&subject, "", "", after(1_200))
        .unwrap();

    member.wait(30);
    for at in [after(1_300), after(2_300)] {
        let mut row = row(&yes);
        row["timestamp"] = json!(at);
        member.call(row);
    }
    assert_eq!(member.assessments(), ["allowed", "not-allowed"]);
}

#[test]
fn a_restored_installation_accuses_no_call_from_before_the_restore() {
    let mut member = Member::new();
    member.hear(approve(&[], &[]));
    let backup_at = member.group.now;
    member.wait(10);
    let yes = ask(&member);
    member.wait(10);

    let log = RecordLog::at(member.machine.path());
    log.note_restore(Some(backup_at), WAIT, member.group.now)
        .unwrap();
    let head = member.machine.ledger.view().unwrap().tree_head();
    member.local().report(Fault::Restored, &head, "");
    member.wait(10);

    member.call(row(&yes));
    member.call(json!({"timestamp": yes.at()}));
    let newer = LogOptions::new(RecordKind::Prediction, Some(actions::model("newer")));
    let line = json!({"timestamp": yes.at()}).to_string();
    member.machine.records.append(newer, line).unwrap();
    append(&member, prediction().with_time(yes.at()));
    member.call(json!({}));

    let expected = ["allowed", "unjudged", "unjudged", "unjudged", "not-allowed"];
    assert_eq!(member.assessments(), expected);
}

fn prediction() -> Prediction {
    let version = "1".parse().unwrap();
    Prediction::new(actions::model("triage"), version, Digest::ZERO, "1".into())
}

fn append(member: &Member, prediction: Prediction) {
    let ledger = &member.machine.ledger;
    let mut log = PredictionLog::of(ledger).unwrap();
    log.append(&[prediction], ledger).unwrap();
}

fn times(member: &Member) -> Vec<Timestamp> {
    let mut times = Vec::new();
    let found = RecordQuery::default().search::<RecordsError>(member.machine.path(), |record| {
        times.push(record.happened_at);
        Ok(())
    });
    found.unwrap();
    times
}

#[test]
fn a_prediction_takes_its_answer_and_its_time_in_either_order() {
    let (member, yes) = with_stale_yes();
    let [soon, too_late] = [5, 61].map(|seconds| later(yes.at(), seconds));
    append(&member, prediction().with_answer(&yes).unwrap());
    append(
        &member,
        prediction().with_answer(&yes).unwrap().with_time(soon),
    );
    append(
        &member,
        prediction().with_time(soon).with_answer(&yes).unwrap(),
    );
    append(
        &member,
        prediction().with_answer(&yes).unwrap().with_time(too_late),
    );

    let expected = ["after-stop", "after-stop", "after-stop", "not-allowed"];
    assert_eq!(member.assessments(), expected);
    assert_eq!(times(&member), [yes.at(), soon, soon, too_late]);
}

#[test]
fn a_slow_clock_dates_no_call_before_the_lift_that_allowed_it() {
    let mut member = Member::new();
    member.hear(actions::authorize("triage"));
    member.hear(actions::freeze("triage", 1));
    let slow = member.group.now;
    member.wait(3);
    member.hear(lift());
    member.set_clock(slow);

    let yes = ask(&member);
    append(&member, prediction().with_answer(&yes).unwrap());
    append(
        &member,
        prediction().with_answer(&yes).unwrap().with_time(slow),
    );
    append(&member, prediction());
    member.call(row(&yes));
    member.call(json!({}));
    assert_eq!(member.assessments(), ["allowed"; 5]);
}

#[test]
fn a_prediction_without_an_answer_or_a_time_is_unjudged_if_it_may_predate_a_stop() {
    type Case = (&'static str, fn(&mut Member), &'static str);
    let revoke = |it: &mut Member| _ = it.hear(actions::revoke("triage"));
    let cases: [Case; 6] = [
        ("1", |_| {}, "allowed"),
        ("1", revoke, "unjudged"),
        (
            "1",
            |it| _ = it.hear(actions::freeze("triage", 1)),
            "unjudged",
        ),
        (
            "1",
            |it| {
                let subject = actions::model("triage");
                it.local().block(&subject, "", "", it.group.now).unwrap();
            },
            "unjudged",
        ),
        // The call's version was never allowed, so its time makes no difference.
        ("2", |_| {}, "not-allowed"),
        ("2", revoke, "not-allowed"),
    ];
    for (index, (version, stop, expected)) in cases.into_iter().enumerate() {
        let mut member = Member::new();
        member.hear(super::assessment::approve(&[("version", version)], &[]));
        stop(&mut member);
        member.wait(10);
        append(&member, prediction());
        append(&member, prediction().with_time(member.group.now));

        let dated = if index == 0 { "allowed" } else { "not-allowed" };
        assert_eq!(member.assessments(), [expected, dated], "case {index}");
    }
}
