//! Decisions on a healthy cluster of four nodes, and their offline verification.

use std::fs;

use althing::Command;
use althing::testing::actions;
use althing_cluster::outcome::CommandOutcome;
use serde_json::Value;

use super::harness::{TestCluster, ledger_bytes};

#[test]
fn four_nodes_have_one_ledger() {
    let mut cluster = TestCluster::running(4);
    cluster.grant("one", &[1, 2, 3]);

    // A repeated submission succeeds, and nothing more is recorded.
    let (command, proposal) = cluster.sign_proposal(2, actions::authorize("two"));
    let text = serde_json::to_string(&command).unwrap();
    let (exit, ordered) = cluster.run(&["submit", "node2", "-"], &text);
    assert_eq!(
        (exit, &ordered[0]["outcome"]),
        (0, &"recorded".into()),
        "{ordered}"
    );
    // A node that has yet to apply that height would report the command as just recorded.
    cluster.wait_until_equal(&[2, 3], 1);
    let again = cluster.submit(3, command.clone()).unwrap();
    assert!(
        matches!(again, CommandOutcome::Unchanged { .. }),
        "{again:?}"
    );

    // A command that the rules refuse is refused at once, with the reason.
    let Command::Propose(signed) = &command else {
        unreachable!();
    };
    let (other, _) = cluster.sign_proposal(2, actions::authorize("three"));
    let Command::Propose(other) = other else {
        unreachable!();
    };
    let forged = other.statement.with_signature(signed.signature.clone());
    let forged = serde_json::to_string(&Command::Propose(forged)).unwrap();
    let (exit, refused) = cluster.run(&["submit", "node4", "-"], &forged);
    assert_eq!(
        (exit, &refused[0]["code"]),
        (3, &"statement.signature".into())
    );

    cluster.wait_until_equal(&[1, 2, 3, 4], 1);
    let (exit, status) = cluster.run(&["status", "node1"], "");
    assert_eq!((exit, &status["weight_of_all"]), (0, &4.into()), "{status}");
    cluster.stop_all();
    assert!(cluster.check(&[1, 2, 3, 4]).is_empty());
    // Every height has commands, except for a few when the cluster starts.
    let decisions = fs::read_to_string(cluster.node(1).join("decisions.jsonl")).unwrap();
    let empty = decisions.matches("\"commands\":[]").count();
    assert!(empty <= 4, "{decisions}");

    // The cluster continues after all nodes restart.
    cluster.start_all(4);
    cluster.approve(&[1, 3, 4], &proposal);
    cluster.wait_until_equal(&[1, 2, 3, 4], 1);
    cluster.stop_all();
    assert!(cluster.check(&[1, 2, 3, 4]).is_empty());
}

#[test]
fn the_offline_audit_detects_tampering() {
    let mut cluster = TestCluster::running(4);
    cluster.propose(1, actions::authorize("one"));
    cluster.wait_until_equal(&[1, 2, 3, 4], 1);
    cluster.stop_all();

    let dir = cluster.node(1);
    let path = dir.join("decisions.jsonl");
    let whole = fs::read_to_string(&path).unwrap();
    let (before, last) = whole
        .trim_end()
        .rsplit_once('\n')
        .unwrap_or(("", whole.trim_end()));
    let last: Value = serde_json::from_str(last).unwrap();
    let signatures = last["certificate"]["signatures"].as_array().unwrap();

    for (pointer, changed, code) in [
        (
            "/certificate/signatures",
            signatures[..2].to_vec().into(),
            "certificate.weight",
        ),
        ("/value/batch/seq", 9.into(), "cluster.file-malformed"),
        ("/seq", 9.into(), "cluster.diverged"),
    ] {
        let mut decision = last.clone();
        *decision.pointer_mut(pointer).unwrap() = changed;
        fs::write(&path, format!("{before}\n{decision}\n").trim_start()).unwrap();
        let (exit, found) = cluster.run(&["verify", "node1"], "");
        assert_eq!(
            (exit, &found["error"]["code"]),
            (1, &code.into()),
            "{found}"
        );
    }

    // A ledger with entries that no decision covers.
    fs::write(&path, format!("{before}\n").trim_start()).unwrap();
    let (_, found) = cluster.run(&["verify", "node1"], "");
    assert_eq!(found["error"]["code"], "cluster.ledger-differs", "{found}");

    // A shorter ledger is valid, because the node is only lagging.
    fs::write(&path, &whole).unwrap();
    let ledger = ledger_bytes(&dir);
    let founding = ledger
        .split_inclusive(|byte| *byte == b'\n')
        .next()
        .unwrap();
    fs::write(dir.join("ledger/00000000000000000001.jsonl"), founding).unwrap();
    let (exit, found) = cluster.run(&["verify", "node1"], "");
    assert_eq!((exit, &found["entries"]), (0, &2.into()), "{found}");
}
