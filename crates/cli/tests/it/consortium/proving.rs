//! Receipts in a group whose members have only their own keys, and change.

use std::fs;

use serde_json::{Value, json};

use super::Year;
use super::following::eventually;
use super::stopping::found_four;

const TOO_FEW: &str = "receipt.too-few-signatures";

#[test]
fn one_command_collects_the_signatures_and_an_auditor_follows_the_members() {
    let group = Year::begin(&["a", "b", "c", "d", "auditor"]);
    found_four(&group);
    let ledger = group.json("a", "verify")["ledger"].clone();
    let show = format!(
        "receipt verify ../proof.json --group {}",
        ledger.as_str().unwrap()
    );
    let digest = "ab".repeat(32);
    group.decide(
        &format!("authorize-model urn:m:y --artifact {digest}"),
        &["a", "b", "c"],
    );
    let stop = group.decide("revoke-model urn:m:y", &["a", "b", "c"]);
    let create = format!("receipt create --stop {stop} --out ../proof.json");

    // Only `a` and `b` have servers, and half is no majority.
    let refused = group.run("b", &format!("{create} --json")).exits(3).json();
    assert_eq!(refused["error"]["code"], TOO_FEW);
    assert!(
        refused["error"]["message"]
            .as_str()
            .unwrap()
            .ends_with("missing: c, d"),
        "{refused}"
    );
    assert!(!group.dir.path().join("proof.json").exists());
    group.ok("c", "status");
    group.ok("b", &create);
    let shown = group.json("auditor", &show);
    assert_eq!(shown["trust"]["signers"], json!(["a", "b", "c"]));
    assert_eq!(shown["artifacts"], json!({"urn:m:y": [digest]}));
    let before = fs::read(group.dir.path().join("proof.json")).unwrap();

    // The servers keep a checkpoint of the three who remain, who are a majority of the four.
    group.serve("c");
    group.decide("remove-node d", &["a", "b", "c"]);
    eventually(|| {
        let kept = fs::read_dir(group.one("a").home.join("althing-ledger/checkpoints-v1"));
        let mut kept = kept.into_iter().flatten().flatten();
        kept.any(|file| {
            fs::read_to_string(file.path())
                .unwrap_or_default()
                .matches('—')
                .count()
                == 3
        })
    });
    for name in ["a", "c"] {
        group.ok(name, &format!("key new {name}-2"));
        group.ok(name, &format!("rotate-key {name}-2 --as {name}"));
    }
    group.stop("b");
    group.ok("c", &create);
    let trust: Value = group.json("auditor", &show)["trust"].clone();
    assert_eq!(
        json!([
            trust["signers"],
            trust["cosigned_groups"],
            trust["rotations"],
            trust["caveats"]
        ]),
        json!([["a", "c"], 1, 2, ["ledger-id-only"]])
    );
    assert_eq!(
        group.json("auditor", &show)["trust"]["anchor"],
        "remembered"
    );

    fs::write(group.dir.path().join("proof.json"), before).unwrap();
    assert_eq!(
        group.json("auditor", &show)["trust"]["caveats"],
        json!(["superseded", "ledger-id-only"])
    );
}

#[test]
fn a_receipt_is_made_through_a_replica_but_not_for_a_grant_with_a_pending_stop() {
    let group = Year::begin(&["a", "b", "c", "d"]);
    found_four(&group);
    let grant = group.decide("authorize-model urn:m:y", &["a", "b", "c"]);
    group.serve("c");
    group.ok("d", &format!("join {}", group.url("b")));
    group.ok("d", &format!("receipt create {grant} --out proof.json"));

    group.stop("a");
    for member in ["b", "c", "d"] {
        group.run(member, "stop urn:m:y --revoke --reason Harm");
    }
    eventually(|| group.run("b", "check urn:m:y").code == 3);
    let refused = group.run("b", &format!("receipt create {grant} --json"));
    assert_eq!(
        refused.exits(3).json()["error"]["code"],
        "receipt.pending-stop"
    );
}
