//! Records through the library: many writers, many persons, any bytes, any history.

mod agreement;
mod assessment;
mod counts;
mod duplicates;
mod findings;
mod intervals;
mod mapping;
mod obeyed;
mod predictions;
mod privacy;
mod reading;
mod violations;

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use althing::chain::line::Line;
use althing::ledger::LedgerOptions;
use althing::records::{
    LogMember, LogOptions, Prediction, PredictionLog, RecordDeletion, RecordKind, RecordLog,
    RecordQuery, RecordsError, StoredRecord, pseudonym, verify,
};
use althing::storage::LockTimeout;
use althing::testing::{
    GeneratedHistory, HistoryStep, ProposedMatter, TestGroup, actions, strategies,
};
use althing::values::time::Seconds;
use althing::{
    Context, Decision, Digest, Event, GrantKind, Ledger, Policy, ProposalKind, Records,
    Requirement, Scope, Timestamp,
};
use proptest::prelude::*;
use serde_json::{Value, json};
use tempfile::TempDir;

const WAIT: LockTimeout = LockTimeout::For(Duration::from_secs(60));

/// A member's machine, with a clock that can be set.
struct Machine {
    records: Records,
    ledger: Ledger,
    clock: Arc<Mutex<Timestamp>>,
    dir: TempDir,
}

impl Machine {
    fn new() -> Self {
        let mut group = TestGroup::default();
        group.pass(&[0, 1], actions::authorize("triage"));
        Self::of(&group)
    }

    fn of(group: &TestGroup) -> Self {
        let (dir, clock) = (
            tempfile::tempdir().unwrap(),
            Arc::new(Mutex::new(group.now)),
        );
        let time = Arc::clone(&clock);
        let options = LedgerOptions {
            clock: Arc::new(move || *time.lock().unwrap()),
            wait: WAIT,
            ..LedgerOptions::default()
        };
        let ledger = Ledger::with_writer(group.writer_in(dir.path()), options).unwrap();
        Self {
            records: Records::open(&ledger).unwrap(),
            ledger,
            clock,
            dir,
        }
    }

    fn path(&self) -> &Path {
        self.dir.path()
    }

    fn keys(&self) -> PathBuf {
        self.path().join("records/persons/keys")
    }

    fn record(&self, log: impl Into<Vec<u8>>) -> Result<u64, &'static str> {
        let report = self.records.append(form(), log);
        report.map(|it| it.recorded).map_err(|it| it.code())
    }

    /// One field of every record, read with the ledger's line decoder and `serde_json`. The records must verify.
    fn column(&self, name: &str) -> Vec<Value> {
        let verified = verify(self.path(), &self.ledger.state().unwrap()).unwrap();
        assert_eq!(verified.counts.recalled, 0);
        let mut values = Vec::new();
        let found = RecordQuery::default().search::<RecordsError>(self.path(), |record| {
            let data = Line::decode(record.line.raw()).unwrap().data;
            values.push(serde_json::from_str::<Value>(data).unwrap()[name].take());
            Ok(())
        });
        found.unwrap();
        values
    }
}

fn form() -> LogOptions {
    LogOptions::new(RecordKind::Prediction, Some(actions::model("triage")))
}

#[test]
fn concurrent_writers_lose_no_record_and_agree_on_each_pseudonym() {
    let machine = Machine::new();
    let other = Records::open(&machine.ledger).unwrap();
    std::thread::scope(|scope| {
        for (thread, records) in [&machine.records, &other].repeat(4).into_iter().enumerate() {
            scope.spawn(move || {
                for number in 0..50 {
                    let line = json!({"request": thread * 50 + number, "user": number});
                    records.append(form(), line.to_string()).unwrap();
                }
            });
        }
    });
    for (name, expected) in [("request", 400), ("person", 50)] {
        let values = machine.column(name);
        let distinct: BTreeSet<_> = values.iter().map(Value::to_string).collect();
        assert_eq!((values.len(), distinct.len()), (400, expected));
    }
}

#[test]
fn each_record_is_judged_by_its_own_subject_and_the_latest_revocation() {
    let mut group = TestGroup::default();
    group.pass(&[0, 1], actions::authorize("triage"));
    let recall = group.propose(0, actions::revoke("triage"));
    group.vote(0, recall, althing::Decision::Approve).unwrap();
    let last = group.ballot(1, recall, althing::Decision::Approve);
    let machine = Machine::of(&group);
    let denied = |form| machine.records.append(form, "{}").unwrap().denied;
    let other = LogOptions::new(RecordKind::Prediction, Some(actions::model("other")));
    assert_eq!([form(), other, form()].map(denied), [0, 1, 0]);
    machine.ledger.submit(althing::Command::Vote(last)).unwrap();
    assert_eq!(denied(form()), 1);
}

/// Enough persons to fill the first level of the table of keys.
#[test]
fn a_running_writer_forgets_those_who_were_forgotten_and_nobody_else() {
    let machine = Machine::new();
    let log: String = (0..6_000)
        .map(|it| format!("{{\"user\":{it}}}\n"))
        .collect();
    machine.record(log.clone()).unwrap();
    let forgotten = [0, 1, 5_999];
    for person in forgotten.map(|it| it.to_string()) {
        let known = pseudonym(machine.path(), &person).unwrap().unwrap();
        let has_key = || {
            fs::read(machine.keys())
                .unwrap()
                .chunks(32)
                .any(|it| Digest::of(it) == known)
        };
        assert!(has_key());
        RecordLog::at(machine.path())
            .forget(&person, WAIT, machine.ledger.now())
            .unwrap();
        assert!(!has_key());
        assert_eq!(pseudonym(machine.path(), &person).unwrap(), None);
    }
    // Backwards, so that lookups have to probe past the slots of the forgotten persons.
    machine
        .record(log.split_inclusive('\n').rev().collect::<String>())
        .unwrap();
    let mut persons = machine.column("person");
    // Each erasure has left a record of its own.
    persons.drain(6_000..6_000 + forgotten.len());
    let changed = (0..6_000).filter(|it| persons[*it] != persons[11_999 - it]);
    assert_eq!(changed.collect::<Vec<_>>(), forgotten);
    assert_eq!(
        json!(pseudonym(machine.path(), "1").unwrap()),
        persons[11_998]
    );
}

#[test]
fn nothing_is_recorded_while_the_keys_can_not_be_relied_on() {
    let remove: fn(&Path) = |it| fs::remove_file(it).unwrap();
    let cut = |it: &Path| fs::write(it, &fs::read(it).unwrap()[..4_096]).unwrap();
    let share = |it: &Path| fs::set_permissions(it, fs::Permissions::from_mode(0o644)).unwrap();
    for (damage, expected) in [
        (remove, "records.no-persons"),
        (cut, "records.no-persons"),
        (share, "secret.permissions"),
    ] {
        let mut machine = Machine::new();
        let (line, backup) = (r#"{"user":"anna"}"#, machine.path().join("backup"));
        machine.record(line).unwrap();
        machine.records = Records::open(&machine.ledger).unwrap();
        fs::copy(machine.keys(), &backup).unwrap();
        damage(&machine.keys());
        assert_eq!(machine.record(line), Err(expected));
        fs::rename(backup, machine.keys()).unwrap();
        machine.record(line).unwrap();
        let persons = machine.column("person");
        assert_eq!(persons[..1], persons[1..]);
    }
}

#[test]
fn a_writer_goes_on_when_its_last_file_was_pruned() {
    let machine = Machine::new();
    machine.record("1").unwrap();
    let now = machine
        .clock
        .lock()
        .unwrap()
        .saturating_add(Seconds::days(40));
    *machine.clock.lock().unwrap() = now;
    let deletion = RecordDeletion::find(machine.path(), now, now, WAIT).unwrap();
    assert_eq!(deletion.records, 1);
    deletion.carry_out(now).unwrap();
    assert_eq!(machine.record("2"), Ok(1));
    assert_eq!(machine.column("output")[1..], ["2"]);
}

/// The log is long enough to be indexed outside the write lock, and the follow-up arrives in another call's turn.
#[test]
fn the_first_follow_up_in_a_long_log_is_erased_with_its_request() {
    let machine = Machine::new();
    let log = RecordLog::at(machine.path());
    log.set_erasable(true, WAIT).unwrap();
    let earlier = Records::open(&machine.ledger).unwrap();
    let request = r#"{"request":"r1","user":"anna"}"#.to_owned();
    let lines = request + &"\n{}".repeat(10_001);
    earlier.append(form(), lines).unwrap();
    drop(earlier);

    machine.records.append_then(form(), "{}", drop);
    let follow_up = LogOptions::new(RecordKind::FollowUp, None);
    let outcome = r#"{"about":"r1","outcome":"recovered"}"#;
    machine.records.append(follow_up, outcome).unwrap();

    let query = RecordQuery {
        text: Some("recovered".to_owned()),
        ..RecordQuery::default()
    };
    let readable = || {
        let mut count = 0;
        let searched = log.search::<RecordsError>(&query, None, |_| {
            count += 1;
            Ok(())
        });
        searched.map(|()| count).unwrap()
    };
    assert_eq!(readable(), 1);
    log.forget("anna", WAIT, machine.ledger.now()).unwrap();
    assert_eq!(readable(), 0);
}

/// The form whose records are longest.
fn longest_form() -> LogOptions {
    let mut context = althing::Context::default();
    for key in 0..64 {
        context
            .set(&format!("{key:064}"), &"\"".repeat(256))
            .unwrap();
    }
    form().context(context)
}

#[test]
fn a_failed_submission_records_nothing_and_can_cancel_later_ones() {
    for (closes, expected) in [(false, &["1", "2"][..]), (true, &["1"])] {
        let machine = Machine::new();
        let (close, (told, answer)) = (machine.records.closer(), std::sync::mpsc::channel());
        machine.records.append_then(form(), "1", drop);
        machine
            .records
            .append_then(longest_form(), "1\n".repeat(2_000), move |result| {
                closes.then(close);
                told.send(result).unwrap();
            });
        assert_eq!(machine.record("2").is_err(), closes);
        assert_eq!(
            answer.recv().unwrap().unwrap_err().code(),
            "records.too-many"
        );
        assert_eq!(machine.column("output"), expected);
    }
}

#[test]
fn an_output_is_kept_as_long_as_the_longest_record_has_room_for_it() {
    let machine = Machine::new();
    let name = "\u{1}".repeat(1_024);
    for (output, is_kept) in [
        ("x".repeat(921_594), true),
        ("x".repeat(921_595), false),
        ("\"".repeat(300_000), false),
    ] {
        let line = json!({"about": name, "model": name, "model_version": name, "request": name, "tool": name, "output": output});
        let form = longest_form()
            .field(LogMember::About, "about")
            .field(LogMember::Request, "request");
        let report = machine.records.append(form, line.to_string()).unwrap();
        let hash = (!is_kept).then(|| Digest::of(json!(output).to_string().as_bytes()));
        assert_eq!(machine.column("cut").pop(), Some(json!(hash)));
        assert_eq!(report.cut, u64::from(!is_kept));
    }
}

#[test]
fn a_person_is_found_however_the_log_was_saved() {
    let machine = Machine::new();
    for (line, latin1) in [
        ("\u{feff}{\"patient\":\"Müller\"}\r\n".as_bytes(), 0),
        (br#"{"patient": "M\u00fcller"}"#, 0),
        (r#"{"user":"a doctor","patient":"Müller"}"#.as_bytes(), 0),
        (b"{\"patient\":\"M\xc3\xbcller\",\"cut\":\"\xc3\"}", 1),
        (r#"{"patient":"","patient_id":"Müller"}"#.as_bytes(), 0),
    ] {
        assert_eq!(machine.records.append(form(), line).unwrap().latin1, latin1);
    }
    let expected = json!(pseudonym(machine.path(), "Müller").unwrap().unwrap());
    assert_eq!(machine.column("person"), vec![expected; 5]);
}

#[test]
fn a_name_with_a_bad_byte_gets_no_pseudonym_and_its_row_is_hashed() {
    let machine = Machine::new();
    for line in [
        &b"{\"patient\":\"M\xfcller\",\"output\":1}"[..],
        br#"{"patient":"M\ufffdller","output":1}"#,
    ] {
        machine.records.append(form(), line).unwrap();
        let hash = Digest::of(String::from_utf8_lossy(line).as_bytes());
        assert_eq!(machine.column("input").pop(), Some(json!(hash)));
        assert_eq!(machine.column("person").pop(), Some(Value::Null));
        assert_eq!(machine.column("output").pop(), Some(json!("null")));
    }
}

/// Each byte of a record's data is dropped, doubled and replaced, and the line hashed again.
#[test]
fn the_record_reader_accepts_only_canonical_lines() {
    let machine = Machine::new();
    machine
        .record(r#"{"about":"a","model":"é","request":"r","tool":"t","user":1,"x":"\n"}"#)
        .unwrap();
    let line = fs::read(
        machine
            .path()
            .join("records/ledger/00000000000000000001.jsonl"),
    )
    .unwrap();
    let (covered, mut taken) = (&line[..line.len() - 82], 0);
    for (at, byte) in covered.iter().enumerate() {
        let doubled = [*byte; 2];
        for other in b"{}[\",:\\ 0z\t".chunks(1).chain([&doubled[..], &[]]) {
            let mut line = [&covered[..at], other, &covered[at + 1..]].concat();
            line.extend(format!(",\"entry_hash\":\"{}\"}}", Digest::of(&line)).bytes());
            if let Ok(record) = StoredRecord::read(&line) {
                assert_eq!(Line::decode(&line), Ok(record.line));
                taken += 1;
            }
        }
    }
    assert!(taken > 500, "{taken}");
}

proptest! {
    #![proptest_config(crate::config(48))]

    #[test]
    fn any_text_comes_back_as_it_was(texts in prop::collection::vec("(?s).{0,40}", 1..40)) {
        let machine = Machine::new();
        // An empty model is no name, like null.
        let model = |text: &String| if text.is_empty() { "m".to_owned() } else { text.clone() };
        let lines = texts.iter().map(|it| json!({"model": model(it), "tool": it, "request_id": it, "output": {it: it}}));
        machine.record(lines.map(|it| format!("{it}\n")).collect::<String>()).unwrap();
        let models: Vec<String> = texts.iter().map(model).collect();
        prop_assert_eq!(machine.column("model"), models);
        for name in ["tool", "request"] {
            prop_assert_eq!(&machine.column(name), &texts);
        }
        let outputs: Vec<_> = texts.iter().map(|it| json!({it: it}).to_string()).collect();
        prop_assert_eq!(machine.column("output"), outputs);
    }

    #[test]
    fn any_bytes_become_records(bytes in prop::collection::vec(any::<u8>(), 0..2_000)) {
        let machine = Machine::new();
        let log = [b"{", &bytes[..]].concat();
        let lines = log.split(|it| *it == b'\n').filter(|it| !it.trim_ascii().is_empty()).count();
        prop_assert_eq!(machine.record(log), Ok(lines as u64));
        prop_assert_eq!(machine.column("output").len(), lines);
    }

    #[test]
    fn each_record_has_the_answer_of_its_own_instant(history in strategies::histories_with_grants(10)) {
        assert_verdicts_match_the_rules(&history);
    }
}

/// The first seed in `proptest-regressions/it.txt`.
#[test]
fn a_cached_verdict_is_not_reused_across_a_grant_or_its_revocation() {
    let three_approvers = Requirement {
        approvers: 3,
        early: true,
        kinds: [ProposalKind::AuthorizeModel].into(),
        name: "own".parse().unwrap(),
        roles: [].into(),
        scope: Scope::unrestricted(),
        voting_seconds: Seconds::ZERO,
        weight: None,
    };
    let grant = ProposedMatter::Authorize {
        model: 1,
        days: None,
        renews: false,
    };
    let history = GeneratedHistory {
        weights: vec![4, 759_048, 502_793, 4, 3, 784_484],
        policy: Policy {
            requirements: vec![three_approvers],
        },
        steps: vec![
            HistoryStep::Vote(4, 1, Decision::Approve),
            HistoryStep::Propose(0, grant),
            HistoryStep::Agree(0),
            HistoryStep::WaitHours(200),
            HistoryStep::Propose(0, ProposedMatter::Revoke(1)),
            HistoryStep::Agree(0),
            HistoryStep::WaitHours(200),
            HistoryStep::Vote(0, 2, Decision::Abstain),
        ],
    };

    let events = history.play().history;
    assert!(
        events
            .iter()
            .any(|it| matches!(it.event, Event::AuthorizationRevoked { .. }))
    );
    assert_verdicts_match_the_rules(&history);
}

/// The writer caches verdicts. Around each event, in both time orders, they must match the rules.
fn assert_verdicts_match_the_rules(history: &GeneratedHistory) {
    let mut group = history.play();
    let (all, start) = (group.present(), group.now.saturating_add(Seconds::days(1)));
    let terms = althing::GrantTerms {
        not_before: Some(start),
        duration_seconds: Some(Seconds::days(9)),
        ..althing::GrantTerms::unlimited(actions::model("timed"))
    };
    for action in [
        althing::Action::AuthorizeModel(terms),
        actions::freeze("timed", 2),
    ] {
        if let Ok(id) = group.try_propose(all[0], action) {
            all.iter()
                .for_each(|it| drop(group.vote(*it, id, Decision::Approve)));
        }
        group.wait_days(3);
    }
    let (machine, grants) = (Machine::of(&group), &group.state.grants);
    let events = group.history.iter().map(|it| it.at.as_micros());
    let days = (0..15).map(|it| start.saturating_add(Seconds::days(it)).as_micros());
    let instants: Vec<_> = events
        .chain(days)
        .flat_map(|it| [it - 1, it])
        .filter_map(Timestamp::from_micros)
        .collect();
    let subjects = grants.iter().map(|(_, it)| it.terms.subject.clone());
    let subjects: BTreeSet<_> = subjects.chain([actions::model("none")]).collect();
    let mut expected = Vec::new();
    for instants in [instants.clone(), instants.into_iter().rev().collect()] {
        let mut log = String::new();
        for (at, subject) in instants
            .iter()
            .flat_map(|at| subjects.iter().map(move |it| (*at, it)))
        {
            log += &format!("{}\n", json!({"at": at, "model": subject}));
            let verdict = grants.check(GrantKind::Model, subject, &Context::default(), at);
            expected.push(json!([verdict.reason, verdict.grant]));
        }
        machine
            .records
            .append(LogOptions::new(RecordKind::Prediction, None), log)
            .unwrap();
    }
    let found = machine
        .column("judgement")
        .into_iter()
        .map(|it| json!([it["reason"], it["grant"]]));
    assert_eq!(found.collect::<Vec<_>>(), expected);
}

#[test]
fn a_recorded_prediction_has_the_hash_of_its_line_even_if_it_is_a_repeat() {
    let machine = Machine::new();
    let append = |requests: &[&str]| {
        let predictions = Vec::from_iter(requests.iter().map(|request| {
            let (model, version) = (actions::model("triage"), "1".parse().unwrap());
            Prediction::new(model, version, Digest::of(b"input"), "positive".to_owned())
                .with_request(Some(request.parse().unwrap()))
        }));
        let mut log = PredictionLog::open(machine.path(), WAIT).unwrap();
        let recorded = log.append_once(&predictions, &machine.ledger).unwrap();
        Vec::from_iter(recorded.iter().map(|record| record.hash))
    };
    let first = append(&["a", "b"]);
    let second = append(&["c", "a", "d"]);

    let mut stored = Vec::new();
    let found = RecordQuery::default().search::<RecordsError>(machine.path(), |record| {
        stored.push(record.line.computed_hash());
        Ok(())
    });
    found.unwrap();
    assert_eq!(first, stored[..2]);
    assert_eq!(second, [stored[2], stored[0], stored[3]]);
}

#[test]
fn a_prediction_of_an_erased_person_stays_erased_when_the_tombstones_were_lost() {
    let machine = Machine::new();
    let called_at = *machine.clock.lock().unwrap();
    let prediction = Prediction::new(
        "urn:model:triage".parse().unwrap(),
        "1".parse().unwrap(),
        Digest::of(b"input"),
        "positive".to_owned(),
    )
    .with_person(Some("ana".parse().unwrap()))
    .with_earlier_verdict(called_at, None);
    let now = called_at.saturating_add(Seconds::HOUR);
    let import = || {
        let mut log = PredictionLog::open(machine.path(), WAIT).unwrap();
        log.import(std::slice::from_ref(&prediction), now).unwrap();
    };

    import();
    let log = RecordLog::at(machine.path());
    log.forget("ana", WAIT, now).unwrap();
    fs::remove_file(machine.path().join("records/forgotten")).unwrap();
    import();
    assert_eq!(machine.column("person").pop(), Some(Value::Null));
}
