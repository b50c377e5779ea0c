//! What a program that embeds a ledger uses: builders, subscriptions and audit entries.

use std::time::Duration;

use althing::Decision::Approve;
use althing::audit::{self, AuditFilter, AuditLog, AuditOperation};
use althing::authorization::Installation;
use althing::chain::line::EncodedBatch;
use althing::rules::grants::{CheckReason, Grants};
use althing::storage::{AppendError, EntryStore};
use althing::testing::{TestGroup, actions, options_at, stores};
use althing::{
    Context, Founder, Founding, GrantKind, Head, KeyStore, Ledger, Proposal, ProposalStatus,
    Refusal, Seconds, Subscription, Timestamp,
};
use chrono::{DateTime, Utc};
use serde_json::json;

#[test]
fn builders_found_a_group_and_decide() {
    let dir = tempfile::tempdir().unwrap();
    let keys = KeyStore::new(dir.path().join("keys"));
    let [mut alice, mut bob] = ["alice", "bob"].map(|name| keys.create_signer(name).unwrap());
    let founding = Founding::builder("Clinics")
        .founder(keys.public("alice").unwrap())
        .founder(
            Founder::builder(keys.public("bob").unwrap())
                .weight(2)
                .role("safety"),
        );
    assert_eq!(
        founding.clone().sign([&alice]).unwrap_err().to_string(),
        "invalid keys: bob must sign too"
    );
    let ledger = Ledger::found(
        dir.path().join("ledger"),
        &founding.sign([&bob, &alice]).unwrap(),
    )
    .unwrap();
    let mut pass = |proposal| {
        let id = ledger.propose(&alice, proposal).unwrap();
        assert_eq!(
            ledger.vote(&mut alice, id, Approve, "").unwrap(),
            ProposalStatus::Open
        );
        assert_eq!(
            ledger.vote(&mut bob, id, Approve, "Fine.").unwrap(),
            ProposalStatus::Passed
        );
        id
    };
    let reason = || {
        ledger
            .check(
                GrantKind::Delegation,
                &actions::agent("helper"),
                &Context::default(),
            )
            .unwrap()
            .reason
    };
    let parent = pass(Proposal::authorize_agent("scribe").duration(Seconds::DAY));
    let open = pass(Proposal::delegate(parent, "helper"));
    pass(Proposal::freeze("*", Seconds::HOUR));
    assert_eq!(reason(), CheckReason::Frozen);
    pass(Proposal::lift_freeze("*"));
    assert_eq!(reason(), CheckReason::Granted);
    pass(
        Proposal::delegate(parent, "helper")
            .scope("environment", "prod")
            .replaces(open),
    );
    assert_eq!(reason(), CheckReason::OutOfScope);
    pass(Proposal::revoke(GrantKind::Agent, "scribe"));
    assert_eq!(reason(), CheckReason::ParentNotLive);
}

#[test]
fn builders_name_the_first_invalid_value() {
    for (proposal, message) in [
        (Proposal::authorize_model("").title(""), "invalid subject"),
        (
            Proposal::authorize_model("triage").title(""),
            "invalid title",
        ),
        (
            Proposal::authorize_model("triage").scope("max_amount", "many"),
            "invalid scope",
        ),
        (
            Proposal::revoke(GrantKind::Model, "triage").scope("site", "a"),
            "not to revoke-model",
        ),
    ] {
        let error = proposal.build().unwrap_err().to_string();
        assert!(error.contains(message), "{error}");
    }
    assert!(
        Proposal::authorize_model(&format!("urn:model:{}", "x".repeat(246)))
            .build()
            .is_ok()
    );
    assert!(Founding::builder("Nobody").build().is_err());
}

fn drain(mut entries: Subscription) -> Vec<&'static str> {
    let entries = std::iter::from_fn(|| entries.next_within(Duration::ZERO).unwrap());
    entries.map(|entry| entry.event.operation()).collect()
}

#[test]
fn after_a_restart_subscribers_hear_what_deadlines_decided() {
    let mut group = TestGroup::of(&[1; 5]);
    group.pass(&[0, 1, 2], actions::authorize("triage"));
    for place in ["host", "copy", "export"] {
        let dir = tempfile::tempdir().unwrap();
        let saved = serde_json::to_string(group.writer_in(dir.path()).head()).unwrap();
        let seen: Head = serde_json::from_str(&saved).unwrap();
        match place {
            "copy" => Installation::at(dir.path()).mark_copy().unwrap(),
            "export" => Installation::at(dir.path()).mark_export(seen.seq).unwrap(),
            _ => {}
        }
        let ledger = Ledger::open_with(
            dir.path(),
            options_at(group.now.saturating_add(Seconds::days(8))),
        )
        .unwrap();
        let verdict = ledger.check(
            GrantKind::Model,
            &actions::model("triage"),
            &Context::default(),
        );
        assert!(drain(ledger.subscribe(seen).read_only()).is_empty());
        let heard = drain(ledger.subscribe(seen));
        let expected: &[&str] = if place == "host" {
            &["consensus_reached", "authorization_granted"]
        } else {
            &[]
        };
        assert_eq!(heard, expected, "{place}");
        assert_eq!(verdict.unwrap().is_allowed(), !heard.is_empty(), "{place}");
        assert!(
            ledger
                .subscribe(Head::GENESIS)
                .next_within(Duration::MAX)
                .unwrap()
                .is_some()
        );
    }
}

#[test]
fn audit_entries_are_filtered_and_exported() {
    let dir = tempfile::tempdir().unwrap();
    let mut group = TestGroup::of(&[1, 1, 1]);
    let grant = group.pass(&[0, 1], actions::authorize("triage"));
    group.pass(&[1, 2], actions::revoke("triage"));
    drop(group.writer_in(dir.path()));
    let ledger = Ledger::open_with(dir.path(), options_at(group.now)).unwrap();
    let all = AuditFilter::default;
    let entries = ledger.audit(&all()).unwrap();
    for (filter, positions) in [
        (
            all().operation(AuditOperation::VoteCast),
            &[4, 5, 9, 10][..],
        ),
        (all().proposal(grant), &[3, 4, 5, 6, 7]),
        (all().actor(group.id(1)).limit(3), &[1, 5, 8]),
        (all().actor(group.id(1)).limit(3).newest_first(), &[9, 8, 5]),
        (all().newest_first().limit(0), &[]),
    ] {
        let expected: Vec<_> = positions
            .iter()
            .map(|index: &usize| entries[*index].clone())
            .collect();
        assert_eq!(ledger.audit(&filter).unwrap(), expected, "{filter:?}");
    }
    let json: serde_json::Value = serde_json::from_str(&audit::to_json(&entries)).unwrap();
    assert_eq!(json[12]["operation"], "authorization_revoked");
    assert_eq!(json[12]["subject_id"], "urn:model:triage");
}

#[test]
fn an_audit_log_resumes_after_any_cursor_and_refuses_a_gap() {
    let dir = tempfile::tempdir().unwrap();
    let mut group = TestGroup::of(&[1, 1, 1]);
    group.pass(&[0, 1], actions::authorize("triage"));
    group.pass(&[1, 2], actions::revoke("triage"));
    drop(group.writer_in(dir.path()));
    let ledger = Ledger::open_with(dir.path(), options_at(group.now)).unwrap();
    let entries = group.entries();
    let mut whole = AuditLog::default();
    let expected = Vec::from_iter(entries.iter().map(|entry| whole.read(entry)));

    let mut cursor = Head::GENESIS;
    for (index, next) in entries.iter().enumerate() {
        let mut log = AuditLog::resume(&ledger, cursor).unwrap();
        let rest = entries[index..]
            .iter()
            .map(|entry| log.try_read(entry).unwrap());
        assert_eq!(Vec::from_iter(rest), expected[index..]);
        cursor = next.head();
    }

    let mut log = AuditLog::default();
    let gap = log.try_read(&entries[2]).unwrap_err().to_string();
    assert!(gap.contains("expected entry 1, found entry 3"), "{gap}");
    log.try_read(&entries[0]).unwrap();
    assert!(log.try_read(&entries[0]).is_err());
    assert!(log.try_read(&entries[2]).is_err());

    for seq in [2, cursor.seq + 1] {
        let error = AuditLog::resume(&ledger, Head { seq, ..cursor }).unwrap_err();
        assert_eq!(error.code(), "ledger.other-history");
    }
}

/// Takes any batch, as long as the caller knows the head.
#[derive(Default)]
struct Careless {
    head: Head,
    bytes: Vec<u8>,
}

impl EntryStore for Careless {
    fn head(&self) -> &Head {
        &self.head
    }

    fn append(&mut self, expected: &Head, batch: &EncodedBatch) -> Result<(), AppendError> {
        if *expected != self.head {
            return Err(AppendError::HeadMoved {
                expected: *expected,
                found: self.head,
            });
        }
        self.head = *batch.head();
        self.bytes.extend_from_slice(batch.bytes());
        Ok(())
    }

    fn reader(&self) -> std::io::Result<Box<dyn std::io::Read + '_>> {
        Ok(Box::new(self.bytes.as_slice()))
    }
}

#[test]
#[should_panic(
    expected = "requirement 4 of EntryStore (a batch that continues another head is refused): expected ledger.head-moved, but the append succeeded"
)]
fn the_suite_names_the_requirement_that_a_store_breaks() {
    stores::suite(Careless::default);
}

#[test]
fn an_answer_and_its_verdict_serialize() {
    let dir = tempfile::tempdir().unwrap();
    let mut group = TestGroup::of(&[1]);
    let grant = group.pass(&[0], actions::authorize("triage"));
    drop(group.writer_in(dir.path()));
    let ledger = Ledger::open_with(dir.path(), options_at(group.now)).unwrap();
    let context = Context::default();
    let ask = |model| {
        let subject = actions::model(model);
        let question = althing::authorization::Question::new(GrantKind::Model, &subject, &context);
        serde_json::to_value(ledger.authorize(question).unwrap()).unwrap()
    };

    assert_eq!(
        ask("triage"),
        json!({
            "allowed": true,
            "reason": "granted",
            "kind": "model",
            "verdict": {"reason": "granted", "grant": grant, "outside": [], "obligations": {}, "fresh_within": null},
            "local_denial": null,
            "entry": group.state.entries,
            "at": group.now,
            "host_age_seconds": null,
            "overridden": false,
        })
    );
    assert_eq!(ask("other")["allowed"], false);
}

#[test]
fn options_can_be_printed() {
    let options = althing::ledger::LedgerOptions::default();
    assert!(format!("{options:?}").contains("checked: None"));
}

#[test]
fn timestamps_convert_to_and_from_chrono() {
    for timestamp in [Timestamp::EARLIEST, Timestamp::MAX] {
        let instant = DateTime::<Utc>::from(timestamp);
        assert_eq!(Timestamp::try_from(instant), Ok(timestamp));
    }

    let convert = |instant: DateTime<Utc>| Timestamp::try_from(instant).ok();
    assert_eq!(
        convert("2026-05-04T09:30:00.123456789Z".parse().unwrap()),
        "2026-05-04T09:30:00.123456Z".parse().ok()
    );
    assert_eq!(
        convert("1969-12-31T23:59:59.999999999Z".parse().unwrap()),
        None
    );
    assert_eq!(convert(DateTime::<Utc>::MAX_UTC), None);
}

#[test]
fn the_way_out_of_a_thousand_expired_grants_works() {
    let mut group = TestGroup::of(&[1]);
    let grant = Proposal::authorize_model("triage")
        .duration(Seconds::MINUTE)
        .build()
        .unwrap()
        .action;
    for _ in 0..Grants::MAX_GRANTS {
        group.pass(&[0], grant.clone());
        group.wait(3_600);
    }
    let refusal = group.try_propose(0, grant.clone()).unwrap_err();
    assert_eq!(refusal, Refusal::TooManyGrants);
    assert!(refusal.to_string().contains("revoke the expired ones"));
    group.pass(&[0], actions::revoke("triage"));
    assert!(group.try_propose(0, grant).is_ok());
}

#[test]
fn a_check_names_an_expired_grant_before_a_newer_revoked_one() {
    let mut group = TestGroup::of(&[1]);
    let brief = Proposal::authorize_model("triage")
        .duration(Seconds::MINUTE)
        .build()
        .unwrap()
        .action;
    let [_, expired, newest] = [(); 3].map(|()| group.pass(&[0], brief.clone()));
    let successor = Proposal::authorize_model("triage-2").replaces(newest);
    group.pass(&[0], successor.build().unwrap().action);
    group.wait(60);
    let verdict = group.state.grants.check(
        GrantKind::Model,
        &actions::model("triage"),
        &Context::default(),
        group.now,
    );
    assert_eq!(
        (verdict.reason, verdict.grant),
        (CheckReason::Expired, Some(expired))
    );
}

#[test]
fn a_spelling_counts_until_its_last_grant_is_revoked() {
    let mut group = TestGroup::of(&[1]);
    let grant = |model, site| {
        Proposal::authorize_model(model)
            .scope("site", site)
            .build()
            .unwrap()
            .action
    };
    for (model, site) in [("a", "north"), ("b", "north"), ("c", "northeast")] {
        group.pass(&[0], grant(model, site));
    }
    assert!(
        group
            .state
            .spelling_warnings(&grant("d", "north"))
            .is_empty()
    );
    for (revoked, warnings) in [("a", 1), ("b", 0)] {
        group.pass(&[0], actions::revoke(revoked));
        assert_eq!(
            group.state.spelling_warnings(&grant("d", "North")).len(),
            warnings
        );
    }
}

#[test]
fn a_list_written_as_one_value_is_flagged_with_the_requirement_that_it_escapes() {
    let policy = r#"[{"kinds":["authorize-model"],"name":"doctors","roles":{"doctor":1},"scope":{"environment":["prod"]}}]"#;
    let mut group = TestGroup::of(&[1]);
    std::sync::Arc::make_mut(&mut group.state).policy = serde_json::from_str(policy).unwrap();
    let warnings = |key: &str, value: &str| {
        let proposal = Proposal::authorize_model("triage").scope(key, value);
        group
            .state
            .spelling_warnings(&proposal.build().unwrap().action)
    };
    assert_eq!(
        warnings("environment", "Prod, test"),
        [
            "The environment \"Prod, test\" is one value, so the requirements for \"prod\" do not apply to it. \
             If you meant a list, write: environment=prod, environment=test"
        ]
    );
    // Other lists are flagged too, but no requirement is named.
    assert_eq!(
        warnings("environment", "dev, test"),
        ["The environment \"dev, test\" is one value. \
             If you meant a list, write: environment=dev, environment=test"]
    );
    assert_eq!(
        warnings("site", "prod, test"),
        ["The site \"prod, test\" is one value. If you meant a list, write: site=prod, site=test"]
    );
    assert!(warnings("site", "cn=a,ou=b").is_empty());
}
