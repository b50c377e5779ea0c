//! Examining logs that other programs wrote, both intact and tampered with.

use althing::Digest;
use althing::audit::{self, AuditEntry, AuditLog};
use althing::internal::records::{OlderLog, OlderLogError};
use althing::testing::{TestGroup, actions, strategies};
use proptest::prelude::*;
use serde_json::{Value, json};

/// In the form of the hash-chained logger of predictions.
const CHAIN: &str = include_str!("../vectors/older-log.jsonl");

/// Written by `GovernanceAuditLog.export_json` of `pqc-ai-governance` 0.1.0: two members, a proposal, two votes, the decision,
/// the grant.
const EXPORT: &str = include_str!("../vectors/pqc-ai-governance-export.json");

#[test]
fn each_link_of_a_chain_is_checked_and_other_logs_are_counted() {
    let (first, rest) = CHAIN.split_once('\n').unwrap();
    let zeros = Digest::ZERO;
    let own = Digest::of(
        format!(r#"{{"prev_hash":"{zeros}","\u00e9":[NaN,{{"a":1e-05,"b":"x: y"}}]}}"#).as_bytes(),
    );
    let python = format!(
        r#"{{"\u00e9": [NaN, {{"b": "x: y", "a": 1e-05}}], "prev_hash": "{zeros}", "entry_hash": "{own}"}}"#
    );
    let deep = "[".repeat(50_000) + &"]".repeat(50_000);
    for (log, expected) in [
        (CHAIN.to_owned(), Ok(("hash-chain", 4))),
        (
            format!("\u{feff}{}", CHAIN.replace('\n', "\r\n")),
            Ok(("hash-chain", 4)),
        ),
        (python.clone(), Ok(("hash-chain", 1))),
        (python.replace("NaN", "0.0"), Err(1)),
        (CHAIN.replace("0.94", "0.49"), Err(3)),
        (
            CHAIN.replace("\"r-1\"", "\"forged\", \"request_id\": \"r-1\""),
            Err(2),
        ),
        (CHAIN.replacen("entry_hash", "gone", 1), Err(1)),
        (CHAIN.replace("0.91", &deep), Err(1)),
        (rest.to_owned(), Err(1)),
        (format!("{first}\n{CHAIN}"), Err(2)),
        (format!("{CHAIN}no entry\n"), Err(5)),
        (EXPORT.to_owned(), Ok(("pqc-ai-governance", 7))),
        ("[{},\n2, 3]".to_owned(), Ok(("json-list", 3))),
        ("a,b\n1,2\n\n3,4\n".to_owned(), Ok(("text", 3))),
        (String::new(), Ok(("text", 0))),
    ] {
        let found = match OlderLog::examine(log.as_bytes()) {
            Ok(found) => {
                assert_eq!(
                    (found.sha256, found.findings),
                    (Digest::of(log.as_bytes()), vec![])
                );
                Ok((found.format, found.entries))
            }
            Err(OlderLogError::BrokenChain(entry)) => Err(entry),
            Err(error) => panic!("{error}"),
        };
        assert_eq!(found, expected, "{log:.400}");
    }
}

#[test]
fn entries_of_an_export_that_disagree_are_named() {
    let export: Value = serde_json::from_str(EXPORT).unwrap();
    let mut contradiction = export[3].clone();
    contradiction["decision"] = json!("reject");
    #[rustfmt::skip]
    let cases = [
        ("/0", json!(7), "entry 1: it lacks the fields of an entry"),
        ("/0/operation", json!("other"), "entry 1: its operation is unknown"),
        ("/1/timestamp", json!("2020-01-01"), "entry 2: it is older than the entry before"),
        ("/1/operation", json!("node_removed"), "entry 5: the voter was removed before"),
        ("/1/details/weight", json!(9), "entry 6: its weights are not those of the votes"),
        ("/3", export[2].clone(), "entry 4: the proposal was created before"),
        ("/3/proposal_id", json!("other"), "entry 4: its proposal is not in the log"),
        ("/4", contradiction, "entry 5: the voter contradicts its own vote"),
        ("/4", export[3].clone(), "entry 6: it counts other votes than the log has"),
        ("/4/decision", json!("reject"), "entry 6: its weights are not those of the votes"),
        ("/5/decision", json!("rejected"), "entry 7: its proposal has not passed"),
        ("/6", export[5].clone(), "entry 7: the proposal was decided before"),
        ("/6/operation", json!("vote_cast"), "entry 7: the vote comes after the decision"),
        ("/6/subject_id", json!("did:example:other"), "entry 7: something else was proposed"),
    ];
    for (place, value, expected) in cases {
        let mut changed = export.clone();
        *changed.pointer_mut(place).unwrap() = value;
        let found = OlderLog::examine(changed.to_string().as_bytes()).unwrap();
        assert_eq!(found.findings[0], expected);
    }
}

fn audit_log(group: &TestGroup) -> Vec<AuditEntry> {
    let mut log = AuditLog::default();
    group.entries().iter().flat_map(|it| log.read(it)).collect()
}

fn findings(export: &str) -> Vec<String> {
    OlderLog::examine(export.as_bytes()).unwrap().findings
}

#[test]
fn our_export_of_a_unanimous_vote_is_consistent_until_it_is_edited() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    group.pass(&[0, 1, 2], actions::authorize("triage"));
    group
        .submit(&althing::Command::Accuse(Box::new(group.two_heads(0))))
        .unwrap();
    let export = audit::to_json(&audit_log(&group));
    assert_eq!(findings(&export), [""; 0]);

    let edited = export.replacen(r#""decision":"approve""#, r#""decision":"reject""#, 1);
    assert_eq!(
        findings(&edited),
        ["entry 7: its weights are not those of the votes"]
    );
    let unknown = export.replace(r#""passed""#, r#""maybe""#);
    assert!(serde_json::from_str::<Vec<AuditEntry>>(&unknown).is_err());
}

#[test]
fn our_export_is_consistent_if_an_approval_of_a_second_minority_freeze_does_not_count() {
    let mut group = TestGroup::of(&[1; 5]);
    for model in ["triage", "dosage"] {
        group.pass(&[0, 1], actions::freeze(model, 1));
        group.wait_days(2);
    }
    let export = audit::to_json(&audit_log(&group));
    assert!(export.contains(r#""approve_weight":0"#));
    assert_eq!(findings(&export), [""; 0]);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..crate::config(48) })]

    #[test]
    fn any_export_of_ours_reads_back_and_is_consistent(history in strategies::histories_with_grants(40)) {
        let entries = audit_log(&history.play());
        let export = audit::to_json(&entries);
        prop_assert_eq!(serde_json::from_str::<Vec<AuditEntry>>(&export).unwrap(), entries);
        prop_assert_eq!(findings(&export), [""; 0]);
    }
}
