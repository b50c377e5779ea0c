//! `verify` and `report` on the copies of several members.

use std::fs;

use serde_json::{Value, json};

use crate::harness::{LEDGER, Place, Ran, Says as _, copy_dir};

/// What makes a ledger directory one member's machine.
const OWN_FILES: [&str; 2] = ["records", "former-anchors.json"];

/// Members that share a ledger, and take turns at its directory with their own records.
struct Group {
    place: Place,
    id: String,
}

impl Group {
    fn new() -> Self {
        let place = Place::founded();
        place.pass("authorize-model triage");
        let id = place.json("verify")["ledger"].as_str().unwrap().to_owned();
        Self { place, id }
    }

    /// Records calls at a member, and exports its log to `copy`.
    fn hand_over(&self, member: &str, subject: &str, calls: usize, copy: &str) {
        let place = &self.place;
        let swap = || {
            for name in OWN_FILES {
                let (here, aside) = (
                    place.path(LEDGER).join(name),
                    place.path(&format!("{member}-{name}")),
                );
                if here.exists() {
                    fs::rename(here, aside).unwrap();
                } else if aside.exists() {
                    fs::rename(aside, here).unwrap();
                }
            }
        };
        swap();
        let line = format!("record prediction --subject {subject}");
        place
            .run_with(&line, "1\n".repeat(calls).as_bytes())
            .exits(0);
        place.ok(&format!("records anchor --as {member} --log {member}"));
        place.ok(&format!("export --records {copy}"));
        for name in ["ada", "dan"] {
            place.ok(&format!(
                "checkpoint sign {copy}/checkpoint.txt --as {name}"
            ));
        }
        swap();
    }

    /// Runs a command as an auditor, who has no key, and one state directory for each `name`.
    fn as_auditor(&self, name: &str, line: &str) -> Ran {
        self.place
            .run(&format!("{line} --keys none --state {name}-state"))
    }

    fn examine(&self, auditor: &str, line: &str) -> Ran {
        self.as_auditor(auditor, &format!("{line} --group {}", self.id))
    }

    #[track_caller]
    fn verify(&self, auditor: &str, copies: &str) -> Value {
        let verified = self.examine(auditor, &format!("verify {copies} --json"));
        verified.exits(0).json()["copy"].take()
    }
}

/// Ada's calls were allowed, and bea's were not. Cid and dan have recorded nothing.
fn two_copies() -> Group {
    let group = Group::new();
    group.hand_over("ada", "triage", 3, "north");
    group.hand_over("bea", "rogue", 2, "river");
    group
}

fn kinds(copy: &Value) -> Vec<&str> {
    let findings = copy["findings"].as_array().unwrap().iter();
    findings.map(|it| it["kind"].as_str().unwrap()).collect()
}

/// Each row's member, status, allowed calls and calls that were not allowed, by the member's name.
fn rows(copy: &Value) -> Value {
    let rows = copy["logs"].as_array().unwrap().iter();
    let rows = rows.map(|it| {
        json!([
            it["member"],
            it["status"],
            it["calls"]["allowed"],
            it["calls"]["not_allowed"]
        ])
    });
    let mut rows = Vec::from_iter(rows);
    rows.sort_by_key(ToString::to_string);
    rows.into()
}

fn code(refused: &Ran) -> Value {
    refused.json()["error"]["code"].take()
}

#[test]
fn copies_of_different_lengths_verify_together_and_every_member_has_a_row() {
    let group = two_copies();
    for copies in [
        "--ledger north --also river",
        "--ledger river --also north --also north",
    ] {
        let copy = group.verify("one", copies);
        let expected = json!([
            ["ada", "read", 3, 0],
            ["bea", "read", 0, 2],
            ["cid", "never_anchored", null, null],
            ["dan", "never_anchored", null, null],
        ]);
        assert_eq!(rows(&copy), expected);
        assert_eq!(kinds(&copy), ["not_allowed"]);
        assert_eq!(copy["findings"][0]["source"]["member"], "bea");

        let report = group.examine(
            "one",
            &format!("report {copies} --since 2020-01-01 --out -"),
        );
        let report = report.exits(0).stdout;
        assert!(report.contains(r#"data-uses="5" data-not-allowed="2""#));
        let (_, versions) = report.split_once("Use by version").unwrap();
        let row = versions
            .split("<tr>")
            .find(|row| row.contains("rogue"))
            .unwrap();
        assert!(
            row.contains("bea") && row.contains("<td>0</td><td>2</td><td>0</td><td>0</td>"),
            "{row}"
        );
    }
}

#[test]
fn a_withheld_log_is_a_finding_on_the_first_page_and_its_calls_are_unknown() {
    let group = two_copies();
    group.hand_over("ada", "triage", 1, "latest");
    let copy = group.verify("one", "--ledger latest");
    assert_eq!(kinds(&copy), ["absent_log"]);
    assert_eq!(rows(&copy)[1], json!(["bea", "absent", null, null]));

    let report = group
        .examine("one", "report --ledger latest --since 2020-01-01 --out -")
        .exits(0)
        .stdout;
    let (first_page, _) = report.split_once(">Summary<").unwrap();
    assert!(first_page.contains("of bea is not here") && !first_page.contains("No findings"));
    let (_, row) = first_page.split_once(r#"data-log-of="bea""#).unwrap();
    assert!(row.split("</tr>").next().unwrap().contains(">unknown<"));
}

#[test]
fn a_member_that_left_before_the_period_has_no_row() {
    let group = two_copies();
    let removal = group.place.propose("remove-node bea");
    for name in ["ada", "cid", "dan"] {
        group
            .place
            .run(&format!("vote {removal} approve --as {name}"));
    }
    assert_eq!(group.place.status(&removal), "passed");
    group.place.wait_days(2);
    group.hand_over("ada", "triage", 1, "latest");

    for (since, has_row) in [("2020-01-01", true), (&group.place.now()[..10], false)] {
        let report = group.examine(
            "one",
            &format!("report --ledger latest --since {since} --out -"),
        );
        assert_eq!(
            report.exits(0).stdout.contains(r#"data-log-of="bea""#),
            has_row
        );
    }
}

#[test]
fn later_anchors_are_a_finding_only_if_the_copy_predates_the_end_of_the_period() {
    let group = Group::new();
    let first_day = group.place.now()[..10].to_owned();
    group.hand_over("ada", "triage", 1, "first");
    group.place.wait_days(1);
    group.hand_over("ada", "triage", 2, "second");
    group.hand_over("ada", "rogue", 4, "third");
    group.hand_over("bea", "triage", 1, "river");

    let copy = group.verify("one", "--ledger second --also river --also first");
    assert_eq!(kinds(&copy), ["later_records"]);
    assert_eq!(copy["findings"][0]["count"], 4);
    assert_eq!(rows(&copy)[0], json!(["ada", "read", 3, 0]));
    assert_eq!(copy["copies"][2]["is_repeated"], true);

    for (until, is_finding) in [(first_day.as_str(), false), ("2030-01-01", true)] {
        let line = format!(
            "report --ledger second --also river --since 2020-01-01 --until {until} --out -"
        );
        let report = group.examine("one", &line).exits(0).stdout;
        assert!(report.contains("a later anchor"));
        assert_eq!(report.contains("It lacks 4 records"), is_finding);
    }
}

#[test]
fn an_unanchored_copy_has_a_row_without_an_owner_and_counts_once() {
    let group = Group::new();
    let place = &group.place;
    place
        .run_with("record prediction --subject triage", b"1")
        .exits(0);
    place.ok("export --records unanchored --keys none");
    place.ok("export --records anchored");

    let alone = group.verify("one", "--ledger unanchored");
    assert_eq!(rows(&alone)[4], json!([null, "read", 1, 0]));
    let both = rows(&group.verify("one", "--ledger unanchored --also anchored"));
    assert_eq!(both[0], json!(["ada", "read", 1, 0]));
    assert_eq!(both.as_array().unwrap().len(), 4);
}

#[test]
fn a_copy_needs_the_ledger_id_each_time_except_at_a_member() {
    let group = two_copies();
    let look_alike = two_copies();
    copy_dir(&look_alike.place.path("river"), &group.place.path("fake"));
    group.verify("one", "--ledger river");

    for line in ["verify --json", "report --since 2020-01-01 --out - --json"] {
        let refused = group
            .as_auditor("one", &format!("{line} --ledger river"))
            .exits(2);
        assert_eq!(code(&refused), "copy.no-group");
        assert!(!refused.stdout.contains(&group.id));
        group
            .place
            .ok(&format!("{line} --ledger river --also north"));
        group.place.run(&format!("{line} --ledger fake")).exits(2);

        for copies in ["--ledger fake", "--ledger river --also fake"] {
            let refused = group.examine("one", &format!("{line} {copies}")).exits(12);
            assert_eq!(code(&refused), "ledger.other");
        }
    }
}

#[test]
fn reading_a_copy_confers_no_trust_in_its_receipts() {
    let group = two_copies();
    let grant = group.place.pass("authorize-model second");
    group.place.ok(&format!(
        "receipt create {grant} --as ada --as bea --as dan --out receipt.json"
    ));
    group.place.ok("receipt show receipt.json");

    group.verify("one", "--ledger river");
    for line in ["grants", "records verify", "check triage", "status"] {
        group
            .as_auditor("one", &format!("{line} --ledger river"))
            .exits(0);
    }
    // Without its marks, a copy looks like an installation.
    copy_dir(
        &group.place.path("river/ledger"),
        &group.place.path("bare/ledger"),
    );
    for line in ["verify", "status"] {
        group.as_auditor("one", &format!("{line} --ledger bare"));
    }
    // A member's key shows that the group is their own, even to a new state directory.
    for line in ["status", "receipt show receipt.json"] {
        group.place.ok(&format!("{line} --state new-state"));
    }
    for line in [
        "receipt show receipt.json",
        "receipt show receipt.json --ledger bare",
        "receipt show receipt.json --ledger river",
    ] {
        let refused = group.as_auditor("one", &format!("{line} --json"));
        assert_eq!(code(&refused), "receipt.no-trust", "{line}");
    }
}

#[test]
fn a_shorter_copy_is_a_finding_and_answers_no_check() {
    let group = two_copies();
    group.verify("one", "--ledger river");
    assert_eq!(
        kinds(&group.verify("one", "--ledger north")),
        ["older_copy"]
    );
    let shown = group.as_auditor("one", "grants --ledger north").exits(0);
    assert!(shown.stderr.says("saw a later state"));
    group
        .as_auditor("one", "check triage --ledger north")
        .exits(12);
}

#[test]
fn another_groups_copy_in_the_same_folder_verifies_but_answers_no_check() {
    let group = two_copies();
    let other = two_copies();
    group.verify("one", "--ledger river");
    group
        .as_auditor("one", "check triage --ledger river")
        .exits(0);

    fs::remove_dir_all(group.place.path("river")).unwrap();
    copy_dir(&other.place.path("river"), &group.place.path("river"));
    group
        .as_auditor(
            "one",
            &format!("verify --ledger river --group {}", other.id),
        )
        .exits(0);
    group
        .as_auditor("one", "proposal list --ledger river")
        .exits(0);
    group
        .as_auditor("one", "check triage --ledger river")
        .exits(12);
}

#[test]
fn a_fork_fails_with_its_evidence_and_does_not_stop_a_member_who_reads_it() {
    let group = two_copies();
    let place = &group.place;
    copy_dir(&place.path(LEDGER), &place.path("forker"));
    let elsewhere = "--ledger forker --state forker-state --journal forker-journal";
    for subject in ["one", "two", "three"] {
        place.propose(&format!("authorize-model {subject} {elsewhere}"));
    }
    place.ok(&format!("export --records forked {elsewhere}"));
    place.ok("verify --ledger forked");
    place.ok("check triage");

    let common = place.json("verify")["entries"].clone();
    group.hand_over("ada", "triage", 1, "latest");
    for line in ["verify --json", "report --since 2020-01-01 --out - --json"] {
        let refused = group
            .examine("one", &format!("{line} --ledger latest --also forked"))
            .exits(12);
        assert_eq!(code(&refused), "copy.fork");
        assert_eq!(refused.json()["common_entries"], common, "{refused:?}");
    }

    group.verify("two", "--ledger latest");
    let refused = group
        .examine("two", "verify --ledger forked --json")
        .exits(12);
    assert_eq!(code(&refused), "checkpoint.inconsistent");
}

#[test]
fn a_lone_members_ledger_verifies_without_its_records() {
    let place = Place::empty();
    place.ok("key new zoe");
    place.ok("init --name Clinic --founder zoe");
    place
        .run_with("record prediction --subject x", b"1")
        .exits(0);
    place.ok("export --records audit");
    fs::remove_dir_all(place.path("audit/records")).unwrap();
    assert_eq!(
        kinds(&place.json("verify --ledger audit")["copy"]),
        ["absent_log"]
    );
}

#[test]
fn a_damaged_log_is_in_its_members_row_and_the_auditor_is_not_told_to_repair_it() {
    let group = two_copies();
    group.hand_over("bea", "rogue", 1, "later");
    let log = group
        .place
        .path("later/records/ledger/00000000000000000001.jsonl");
    let whole = fs::read_to_string(&log).unwrap();
    for damaged in [
        whole.replacen("rogue", "rouge", 1),
        whole[..whole.len() - 20].to_owned(),
    ] {
        fs::write(&log, damaged).unwrap();
        let verified = group.examine("new", "verify --ledger north --also later --json");
        assert_ne!(verified.code, 0);
        let copy = verified.json()["copy"].take();
        assert_eq!(rows(&copy)[1], json!(["bea", "failed", null, null]));
        assert!(!copy["findings"].to_string().contains("althing records"));
    }
}

#[test]
fn reading_a_copy_leaves_no_file_in_it() {
    let group = two_copies();
    let files = || fs::read_dir(group.place.path("north")).unwrap().count();
    let before = files();
    for line in ["records verify", "records export", "grants list", "log"] {
        group
            .as_auditor("new", &format!("{line} --ledger north"))
            .exits(0);
        assert_eq!(files(), before, "{line}");
    }
}

#[test]
fn a_system_has_no_count_of_zero_while_a_log_is_absent() {
    let group = two_copies();
    for (also, is_unknown) in [("", true), ("--also north", false)] {
        let line = format!("report --ledger river {also} --since 2020-01-01 --out -");
        let report = group.examine("new", &line).exits(0).stdout;
        assert_eq!(
            report.contains("none in the logs that were read"),
            is_unknown
        );
    }
}
