//! A `Prediction` gets the record that the same call gets as a row of a log (REC-3).

use std::cell::RefCell;
use std::collections::BTreeSet;

use althing::authorization::{Fault, Installation};
use althing::records::{Prediction, PredictionLog, RecordLog, RecordQuery, RecordsError};
use althing::testing::{TestGroup, actions};
use althing::{Context, Decision, Digest, Proposal, Seconds, Timestamp};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};

use super::{Machine, WAIT, form};

/// The last one can't be the value of a context.
const VERSIONS: &[&str] = &["1", "2", "β"];
const ENVIRONMENTS: &[&str] = &["prod", "test"];
const PERSONS: &[&str] = &["ana", "ben"];

#[derive(Debug, Clone)]
enum Change {
    Approve(Vec<(&'static str, &'static str)>),
    Revoke,
    Freeze,
}

#[derive(Debug, Clone)]
struct Call {
    version: &'static str,
    context: Vec<(&'static str, &'static str)>,
    person: Option<&'static str>,
    time: Option<Index>,
}

#[derive(Debug, Clone)]
struct Case {
    /// Each with the days until the next.
    changes: Vec<(Change, u32)>,
    calls: Vec<Call>,
    is_erasable: bool,
    ana_forgotten_at: Option<Index>,
    blocked_at: Option<Index>,
    is_forked: bool,
}

fn pairs() -> impl Strategy<Value = Vec<(&'static str, &'static str)>> {
    let version = option::of((Just("version"), select(&VERSIONS[..2])));
    let environment = option::of((Just("env"), select(ENVIRONMENTS)));
    (version, environment).prop_map(|(version, env)| version.into_iter().chain(env).collect())
}

fn changes() -> impl Strategy<Value = Change> {
    prop_oneof![
        3 => pairs().prop_map(Change::Approve),
        1 => Just(Change::Revoke),
        1 => Just(Change::Freeze),
    ]
}

prop_compose! {
    fn calls()(
        version in select(VERSIONS),
        context in pairs(),
        person in option::of(select(PERSONS)),
        time in option::weighted(0.8, any::<Index>()),
    ) -> Call {
        Call { version, context, person, time }
    }
}

prop_compose! {
    fn cases()(
        changes in vec((changes(), 1..8_u32), 1..6),
        calls in vec(calls(), 1..20),
        is_erasable: bool,
        ana_forgotten_at: Option<Index>,
        blocked_at in option::weighted(0.2, any::<Index>()),
        is_forked in proptest::bool::weighted(0.2),
    ) -> Case {
        Case { changes, calls, is_erasable, ana_forgotten_at, blocked_at, is_forked }
    }
}

impl Case {
    /// Returns the group, and the times just before and at each decision.
    fn history(&self) -> (TestGroup, Vec<Timestamp>) {
        let mut group = TestGroup::of(&[1]);
        let mut times = vec![group.tick()];
        for (change, days) in &self.changes {
            let action = match change {
                Change::Approve(scope) => {
                    let mut grant = Proposal::authorize_model("triage");
                    for (key, value) in scope {
                        grant = grant.scope(key, value);
                    }
                    grant.duration(Seconds::days(10)).build().unwrap().action
                }
                Change::Revoke => actions::revoke("triage"),
                Change::Freeze => actions::freeze("triage", 2),
            };
            // The rules refuse a stop that has nothing to stop.
            if let Ok(vote) = group.try_propose(0, action) {
                times.push(group.now);
                group.vote(0, vote, Decision::Approve).unwrap();
                times.push(group.now);
            }
            group.wait_days(*days);
        }
        times.push(group.now);
        (group, times)
    }

    fn machine(&self, group: &TestGroup, times: &[Timestamp]) -> Machine {
        let machine = Machine::of(group);
        let log = RecordLog::at(machine.path());
        log.set_erasable(self.is_erasable, WAIT).unwrap();
        if let Some(time) = self.ana_forgotten_at {
            log.forget("ana", WAIT, *time.get(times)).unwrap();
        }

        let local = Installation::at(machine.path());
        if let Some(time) = self.blocked_at {
            local
                .block(&actions::model("triage"), "ada", "Unsafe", *time.get(times))
                .unwrap();
        }
        if self.is_forked {
            let head = machine.ledger.view().unwrap().tree_head();
            local.report(Fault::Fork, &head, "two histories");
        }
        machine
    }
}

impl Call {
    fn context(&self) -> Context {
        let mut context = Context::default();
        for (key, value) in &self.context {
            context.set(key, value).unwrap();
        }
        context
    }

    fn prediction(&self, times: &[Timestamp]) -> Prediction {
        let version = self.version.parse().unwrap();
        let prediction = Prediction::new(
            actions::model("triage"),
            version,
            Digest::ZERO,
            "0.5".into(),
        )
        .with_context(self.context())
        .with_person(self.person.map(|person| person.parse().unwrap()));
        match self.time {
            Some(time) => prediction.with_time(*time.get(times)),
            None => prediction,
        }
    }

    fn row(&self, times: &[Timestamp]) -> String {
        let mut row = json!({"model_version": self.version, "risk": 0.5});
        if let Some(person) = self.person {
            row["user"] = person.into();
        }
        if let Some(time) = self.time {
            row["time"] = json!(time.get(times));
        }
        row.to_string()
    }
}

/// What both writers have to agree on, for each call.
fn judged_calls(machine: &Machine) -> Vec<Value> {
    let mut calls = Vec::new();
    let found = RecordQuery::default().search::<RecordsError>(machine.path(), |record| {
        if record.reason.is_none() {
            return Ok(());
        }
        let fields: Value = serde_json::from_str(&record.to_json()).unwrap();
        // A row without a time may be old, but a prediction without one is new.
        let mut marks = fields["marks"].as_array().cloned().unwrap_or_default();
        marks.retain(|mark| mark != "undated");
        calls.push(json!({
            "time": fields["happened_at"],
            "verdict": fields["judgement"],
            "marks": marks,
            "person": fields["person"],
        }));
        Ok(())
    });
    found.unwrap();
    calls
}

#[test]
fn both_writers_give_a_call_the_same_verdict_marks_and_person() {
    let seen = RefCell::new(BTreeSet::new());
    let outcome = TestRunner::new(crate::seeded(48)).run(&cases(), |case| {
        let (group, times) = case.history();
        let machine = case.machine(&group, &times);

        let batch = Vec::from_iter(case.calls.iter().map(|call| call.prediction(&times)));
        let mut log = PredictionLog::open(machine.path(), WAIT).unwrap();
        log.append(&batch, &machine.ledger).unwrap();
        for call in &case.calls {
            let form = form().context(call.context());
            machine.records.append(form, call.row(&times)).unwrap();
        }

        let calls = judged_calls(&machine);
        let (predictions, rows) = calls.split_at(batch.len());
        for ((call, prediction), row) in case.calls.iter().zip(predictions).zip(rows) {
            // A row is posted at once, but a prediction may have waited in its batch since before a stop.
            let is_excused = call.time.is_none()
                && prediction["verdict"]["reason"] == "unjudged"
                && !["granted", "no-grant"].contains(&row["verdict"]["reason"].as_str().unwrap());
            if is_excused {
                prop_assert_eq!(&prediction["person"], &row["person"]);
            } else {
                prop_assert_eq!(prediction, row);
            }
        }

        for row in rows {
            let marks = row["marks"].as_array().unwrap();
            for word in marks.iter().chain([&row["verdict"]["reason"]]) {
                seen.borrow_mut().insert(word.as_str().unwrap().to_owned());
            }
        }
        Ok(())
    });
    outcome.unwrap();

    let interesting = "granted no-grant out-of-scope expired revoked frozen unjudged conflict blocked unavailable erasable";
    for word in interesting.split(' ') {
        assert!(seen.borrow().contains(word), "no call was {word}");
    }
}
