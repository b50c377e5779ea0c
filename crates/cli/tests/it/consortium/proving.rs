//! Receipts in a group whose members have only their own keys, and change.

use std::fs;

use serde_json::{Value, json};

use super::stopping::found_four;
use super::{Year, ran};
use crate::support::waiting::eventually;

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

#[test]
fn a_stop_receipt_waits_for_the_entry_and_for_a_member_that_is_still_stopping() {
    let group = Year::begin(&["a", "b", "c", "d"]);
    found_four(&group);
    group.serve("c");
    let home = &group.one("d").home;
    // It outlives the request to stop until the receipt has its signatures.
    let (started, released) = (home.join("started"), home.join("released"));
    let line = format!(
        "run urn:m:x --grace 600 -- sh -c 'trap : TERM; touch {}; until test -e {}; do sleep 0.1; done'",
        started.display(),
        released.display()
    );
    let mut model = group.command("d", &line).spawn().unwrap();
    eventually(|| started.exists());

    let proposed = group.json("a", "propose revoke-model urn:m:x --title Harm --approve");
    let stop = proposed["proposal_id"].as_str().unwrap();
    group.ok("b", &format!("vote {stop} approve"));
    let create = format!("receipt create --stop {stop} --out proof.json");
    let creating = group.command("b", &create).spawn().unwrap();
    group.ok("c", &format!("vote {stop} approve"));
    eventually(|| {
        group
            .ok("a", "log --json")
            .stdout
            .contains("state_recorded")
    });
    fs::write(released, "").unwrap();
    model.wait().unwrap();

    ran(&create, creating.wait_with_output().unwrap()).exits(0);
    let shown = group.json("b", "receipt show proof.json");
    assert_eq!(shown["complete"], true, "{shown}");
}
