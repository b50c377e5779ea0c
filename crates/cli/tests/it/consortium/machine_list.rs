//! The list of a member's machines through retirements, lost keys and reinstalled servers, and what voters see of it.

use std::fs;

use serde_json::Value;

use super::Year;
use super::following::group;
use crate::harness::Says as _;
use crate::operations::contents;
use crate::support::waiting::eventually;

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

    /// `z` becomes the laptop of `b`, with the new key.
    fn replace_key_of_b(&self) {
        let enrolments = self.statements_at_host();
        let ledger = enrolments[0]["statement"]["ledger"].as_str().unwrap();
        let key = self.json("b", "key show b").to_string();
        let b = &key[key.find("did:pqaid:").unwrap()..][.."did:pqaid:".len() + 64];

        self.ok("z", "key new b2");
        self.ok(
            "z",
            &format!("key claim b2 --for {b} --group {ledger} --out ../claim.json"),
        );
        self.decide("replace-key b --key ../claim.json", &["a", "c"]);
        self.ok("z", &format!("join {}", self.url("a")));
    }

    #[track_caller]
    fn assert_unlisted(&self, options: &str, advice: &str) {
        let refused = self
            .run("b", &format!("{options} run urn:m:x -- true"))
            .exits(1);
        assert!(
            refused.stderr.says("replica.unlisted") && refused.stderr.says(advice),
            "{}",
            refused.stderr
        );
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
fn a_retired_machine_starts_no_model_until_the_group_has_heard_of_its_return() {
    let group = group();
    let retired = group.list_machine();
    group.ok("b", &format!("{LAPTOP} leases --clear {retired}"));
    group.ok("b", "status");
    group.assert_unlisted("--keys no-keys", "machine key");

    // The first attempt enrols under a new id, which nobody hears of.
    group.stop("a");
    for _ in 0..2 {
        group.assert_unlisted("", "connect this replica");
    }

    group.serve("a");
    group.ok("b", "run urn:m:x -- true");
    let returned = group.json("b", "leases")["this_machine"].clone();
    eventually(|| group.machines_known_to_laptop() == [returned.as_str().unwrap()]);
    group.stop("a");
    group.ok("b", "run urn:m:x -- true");
}

#[test]
fn a_machine_with_a_replaced_key_hears_of_its_retirement_and_so_do_its_clients() {
    let group = group();
    group.stop("a");
    group.serve_with("a", "--access open");
    let retired = group.list_machine();
    group.ok("b", &format!("{LAPTOP} leases --clear {retired}"));
    group.replace_key_of_b();
    // Fetch the replacement first, so that the retirement arrives under a key that has ceased to count.
    let is_warned = |options: &str| {
        let status = group.run("b", &format!("{options} --json status"));
        let status: Value = serde_json::from_str(&status.stdout).unwrap();
        let mut attention = status["attention"].as_array().unwrap().iter();
        attention.any(|item| item["kind"] == "retired")
    };
    group.run("b", "status");
    assert!(is_warned(""));
    group.assert_unlisted("", "machine key");

    group.serve_with("b", "--access open");
    let mut client = group.command("c", "run urn:m:x -- true");
    let output = client.env("ALTHING_URL", group.url("b")).output().unwrap();
    let refused = crate::harness::ran("run", output).exits(1);
    assert!(refused.stderr.says("replica.unlisted"));
    group.stop("b");

    let keys = group.one("z").home.join(".local/share/althing/keys");
    group.ok(
        "b",
        &format!("--keys {} run urn:m:x -- true", keys.display()),
    );
    assert!(!is_warned(&format!("--keys {}", keys.display())));
    eventually(|| {
        group.json("z", "leases")["machines"]
            .as_array()
            .unwrap()
            .len()
            == 1
    });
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
    group.replace_key_of_b();
    group.decide("revoke-model urn:m:x", &["a", "c"]);

    let status = group.json("z", "status");
    assert_eq!(
        status["confirmations"][0]["members"][1]["outcome"],
        "unconfirmed"
    );
    let machines = group.json("z", "leases")["other_installations"].clone();
    assert_eq!(machines.as_array().unwrap().len(), 32);
    let advice = group.ok("z", "leases").stdout;
    assert!(advice.says("current machine key") && !advice.says("token"));
}

#[test]
fn a_reinstalled_server_names_its_predecessor_while_retiring_it_still_helps() {
    let group = group();
    let serve = || group.serve_with("b", &format!("--url {}", group.url("b")));
    let is_known_to_host = || {
        let book = fs::read_to_string(group.one("a").home.join("althing-ledger/peers.json"));
        book.is_ok_and(|book| book.contains(&group.url("b")))
            && group.statements_at_host().len() == 3
    };
    let warning = || {
        let mut all = group.attention("b").into_iter();
        all.find(|item| item["kind"] == "reinstalled")
    };
    let gpu = "--ledger gpu --state gpu-state";
    group.ok("b", &format!("{gpu} join {}", group.url("a")));
    let run_on_gpu = || group.ok("b", &format!("{gpu} run urn:m:x -- true"));
    run_on_gpu();
    serve();
    eventually(is_known_to_host);
    assert_eq!(warning(), None);
    let id_of = |options: &str| {
        let listed = group.json("b", &format!("{options} leases"));
        listed["this_machine"].as_str().unwrap()[..8].to_owned()
    };
    let (old_server, living) = (id_of(""), id_of(gpu));

    group.stop("b");
    let home = &group.one("b").home;
    fs::remove_dir_all(home.join("althing-ledger")).unwrap();
    fs::remove_dir_all(home.join(".local/state")).unwrap();
    group.set_clock("b", 5);
    group.ok("b", &format!("join {}", group.url("a")));
    serve();
    eventually(|| warning().is_some());

    let sentence = || warning().unwrap()["sentence"].as_str().unwrap().to_owned();
    eventually(|| sentence().contains(&old_server) && sentence().contains(&living));
    assert!(sentence().says("Only one of"));
    assert!(group.ok("b", &format!("{gpu} leases")).stdout.says(&living));

    // The operator picks the wrong one, which shows when it returns.
    group.ok("b", &format!("leases --clear {living}"));
    group.ok("b", &format!("{gpu} status"));
    run_on_gpu();
    eventually(|| warning().is_some());

    let sentence = sentence();
    let command = sentence.split('`').nth(1).unwrap();
    assert!(command.ends_with(&old_server));
    group.ok("b", command.strip_prefix("althing ").unwrap());
    assert_eq!(warning(), None);
    let stop = group.decide("revoke-model urn:m:x", &["a", "c"]);
    group.ok("b", &format!("{gpu} status"));
    eventually(|| group.is_complete(&group.receipt(&stop)));
}

#[test]
fn only_a_machine_that_has_run_a_model_is_told_about_replicas_and_how_to_confirm() {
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
        assert!(!text.contains("replica"), "{text}");
        assert!(!text.contains("confirm") || line == "status", "{text}");
    }
    assert!(
        group
            .ok("a", "status")
            .stdout
            .says("The stop is not confirmed by b")
    );
}
