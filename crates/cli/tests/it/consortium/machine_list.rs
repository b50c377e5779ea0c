//! The list of a member's machines through retirements, lost keys and reinstalled servers, and what voters see of it.

use std::fs;

use serde_json::Value;

use super::Year;
use super::following::{eventually, group};
use crate::harness::Says as _;
use crate::operations::contents;

/// A second installation with the same keys.
const LAPTOP: &str = "--ledger laptop --state laptop-state";

impl Year {
    /// Everything that the host has stored. Anyone who follows the ledger can keep these.
    fn statements_at_host(&self) -> Vec<Value> {
        let mut files = contents(&self.one("a").home.join("althing-ledger/confirmations-v1"));
        files.retain(|path, _| path.extension().is_none_or(|extension| extension != "tmp"));
        let parsed = files.values().map(|file| serde_json::from_slice(file));
        parsed.map(Result::unwrap).collect()
    }

    /// A receipt that the host makes. It needs the server of `b` or `c` to cosign.
    fn receipt(&self, stop: &str) -> Value {
        self.ok("c", "status");
        let made = self.ok("a", &format!("receipt create --stop {stop}"));
        serde_json::from_str(&made.stdout).unwrap()
    }

    fn is_complete(&self, receipt: &Value) -> bool {
        fs::write(self.one("a").home.join("r.json"), receipt.to_string()).unwrap();
        let shown = self.json("a", "receipt show r.json");
        shown["complete"].as_bool().unwrap()
    }

    fn machines_known_to_laptop(&self) -> Vec<String> {
        let listed = self.json("b", &format!("{LAPTOP} leases"));
        serde_json::from_value(listed["other_installations"].clone()).unwrap()
    }

    /// Runs a model at `b` once, and returns that machine's id.
    fn list_machine(&self) -> String {
        self.ok("b", "run urn:m:x -- true");
        self.ok("b", &format!("{LAPTOP} join {}", self.url("a")));
        eventually(|| self.machines_known_to_laptop().len() == 1);
        self.machines_known_to_laptop().remove(0)
    }

    fn attention(&self, name: &str) -> Vec<Value> {
        let status = self.json(name, "status");
        status["attention"].as_array().unwrap().clone()
    }
}

/// A copy of a receipt, with other confirmations.
fn edited(receipt: &Value, edit: impl FnOnce(&mut Vec<Value>)) -> Value {
    let mut receipt = receipt.clone();
    let body = match receipt.get("receipt") {
        Some(_) => &mut receipt["receipt"],
        None => &mut receipt,
    };
    edit(body["confirmations"].as_array_mut().unwrap());
    receipt
}

#[test]
fn the_old_retirement_of_a_machine_that_has_returned_completes_no_receipt() {
    let group = group();
    group.serve("c");
    let retired = group.list_machine();
    group.ok("b", &format!("{LAPTOP} leases --clear {retired}"));
    let mut kept = group.statements_at_host();
    kept.retain(|signed| signed["statement"]["installation"] == *retired);
    assert!(kept.len() == 1 && kept[0]["statement"]["since"].is_null());

    group.ok("b", "status");
    let model = group.start_model("b");
    eventually(|| group.machines_known_to_laptop().len() == 1);
    let returned = group.machines_known_to_laptop().remove(0);
    group.pause("b", &model);
    let stop = group.decide("revoke-model urn:m:x", &["a", "c"]);
    group.ok("b", &format!("{LAPTOP} status"));

    let receipt = group.receipt(&stop);
    assert!(!group.is_complete(&receipt));
    assert!(!group.is_complete(&edited(&receipt, |all| {
        all.retain(|signed| signed["statement"]["installation"] != *returned);
        all.extend(kept);
    })));
}

#[test]
fn a_receipt_cannot_hide_that_a_silent_machine_was_only_declared_gone() {
    let group = group();
    group.serve("c");
    let silent = group.list_machine();
    let stop = group.decide("revoke-model urn:m:x", &["a", "c"]);
    group.ok("b", &format!("{LAPTOP} leases --clear {silent}"));
    group.ok("b", &format!("{LAPTOP} status"));

    let receipt = group.receipt(&stop);
    assert!(!group.is_complete(&receipt));
    assert!(!group.is_complete(&edited(&receipt, |all| {
        all.retain(|signed| {
            let statement = &signed["statement"];
            statement["installation"] != *silent || statement["stop"].is_null()
        });
    })));

    // If it returns after all, its own report replaces the declaration.
    group.serve("b");
    eventually(|| group.machines_known_to_laptop().len() == 1);
    assert_ne!(group.machines_known_to_laptop(), [silent]);
    eventually(|| group.is_complete(&group.receipt(&stop)));
}

#[test]
fn the_laptop_with_a_replaced_key_waits_for_up_to_32_of_the_members_old_machines() {
    let group = group();
    let directory = group.one("b").home.join("althing-ledger");
    for _ in 0..33 {
        group.ok("b", "run urn:m:x -- true");
        // Without these, the directory is a new machine that has never run a model.
        fs::remove_file(directory.join("confirming.lock")).unwrap();
        fs::remove_dir_all(directory.join("leases-v1")).unwrap();
    }
    let enrolments = group.statements_at_host();
    assert!(enrolments.len() >= 33);
    let ledger = enrolments[0]["statement"]["ledger"].as_str().unwrap();
    let key = group.json("b", "key show b").to_string();
    let b = &key[key.find("did:pqaid:").unwrap()..][.."did:pqaid:".len() + 64];

    group.ok("z", "key new b2");
    group.ok(
        "z",
        &format!("key claim b2 --for {b} --group {ledger} --out ../claim.json"),
    );
    group.decide("replace-key b --key ../claim.json", &["a", "c"]);
    group.ok("z", &format!("join {}", group.url("a")));
    group.decide("revoke-model urn:m:x", &["a", "c"]);

    let status = group.json("z", "status");
    assert_eq!(
        status["confirmations"][0]["members"][1]["outcome"],
        "unconfirmed"
    );
    let machines = group.json("z", "leases")["other_installations"].clone();
    assert_eq!(machines.as_array().unwrap().len(), 32);
}

#[test]
fn a_reinstalled_server_names_its_predecessor_while_retiring_it_still_helps() {
    let group = group();
    let serve = || group.serve_with("b", &format!("--url {}", group.url("b")));
    let is_known_to_host = || {
        let book = fs::read_to_string(group.one("a").home.join("althing-ledger/peers.json"));
        book.is_ok_and(|book| book.contains(&group.url("b")))
            && group.statements_at_host().len() == 2
    };
    let warning = || {
        let mut all = group.attention("b").into_iter();
        all.find(|item| item["kind"] == "reinstalled")
    };
    serve();
    eventually(is_known_to_host);
    assert_eq!(warning(), None);

    group.stop("b");
    let home = &group.one("b").home;
    fs::remove_dir_all(home.join("althing-ledger")).unwrap();
    fs::remove_dir_all(home.join(".local/state")).unwrap();
    group.set_clock("b", 5);
    group.ok("b", &format!("join {}", group.url("a")));
    serve();
    eventually(|| warning().is_some());

    let sentence = warning().unwrap()["sentence"].as_str().unwrap().to_owned();
    let command = sentence.split('`').nth(1).unwrap();
    group.ok("b", command.strip_prefix("althing ").unwrap());
    assert_eq!(warning(), None);
    let stop = group.decide("revoke-model urn:m:x", &["a", "c"]);
    eventually(|| group.is_complete(&group.receipt(&stop)));
}

#[test]
fn only_a_machine_that_has_run_a_model_is_told_about_replicas_and_confirmations() {
    let group = group();
    let join = format!("join {}", group.url("a"));
    let left = group.ok("b", "run urn:m:x -- true");
    assert!(left.stderr.says("althing serve") && left.stderr.says("ALTHING_URL"));
    assert!(group.ok("b", &join).stdout.says("althing serve"));
    assert!(
        !group
            .ok("a", "run urn:m:x -- true")
            .stderr
            .says("althing serve")
    );

    group.decide("revoke-model urn:m:x", &["a", "c"]);
    for line in [join.as_str(), "status"] {
        let text = group.ok("c", line).stdout.to_lowercase();
        assert!(
            !text.contains("confirm") && !text.contains("replica"),
            "{text}"
        );
    }
    assert!(
        group
            .ok("a", "status")
            .stdout
            .says("No confirmation from b")
    );
}
