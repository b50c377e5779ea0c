//! What `althing verify` says about a copy after each of the edits that a dishonest member could make.

use std::fs;

use althing::authorization::Installation;
use althing::records::RecordLog;
use althing::storage::LockTimeout;

use super::handover::sign_anchor_unchecked;
use crate::harness::{LEDGER, Place, Ran, Says as _, copy_dir};

const ENTRIES: &str = "ledger/00000000000000000001.jsonl";
const RECORDS: &str = "records/ledger/00000000000000000001.jsonl";

fn record(place: &Place, subject: &str) {
    let line = format!("record prediction --subject {subject}");
    place.run_with(&line, b"1\n2").exits(0);
    place.ok("records anchor --as ada");
}

fn export(place: &Place, dir: &str) {
    place.ok(&format!("export --records {dir}"));
    for name in ["ada", "dan"] {
        place.ok(&format!("checkpoint sign {dir}/checkpoint.txt --as {name}"));
    }
}

/// A member with two allowed calls and then two forbidden ones. `older` is its copy from before those, `audit` the
/// current one, and `foreign` a copy of another group.
fn member() -> Place {
    let place = Place::founded();
    place.pass("authorize-model triage");
    record(&place, "triage");
    export(&place, "older");
    record(&place, "rogue");
    place.pass("revoke-model triage");
    export(&place, "audit");

    let other = Place::empty();
    other.ok("key new zoe");
    other.ok("init --name Other --founder zoe");
    other
        .run_with("record prediction --subject x", b"1")
        .exits(0);
    other.ok("records anchor");
    other.ok(&format!(
        "export --records {}",
        place.path("foreign").display()
    ));
    place
}

/// A copy on the machine of an auditor, who has no keys and has never seen the ledger.
struct Copy<'a> {
    member: &'a Place,
    auditor: Place,
    group: String,
}

impl<'a> Copy<'a> {
    fn of(member: &'a Place, dir: &str) -> Self {
        let auditor = Place::empty();
        auditor.wait_days(2);
        copy_dir(&member.path(dir), &auditor.path(LEDGER));
        let group = member.json("verify")["ledger"].as_str().unwrap().to_owned();
        Self {
            member,
            auditor,
            group,
        }
    }

    /// Runs `verify` or `report` with the id that the member has told the auditor.
    fn examine(&self, line: &str) -> Ran {
        self.auditor.run(&format!("{line} --group {}", self.group))
    }

    fn path(&self, name: &str) -> std::path::PathBuf {
        self.auditor.path(LEDGER).join(name)
    }

    fn change(&self, name: &str, change: impl FnOnce(&str) -> String) {
        let text = fs::read_to_string(self.path(name)).unwrap();
        let changed = change(&text);
        assert_ne!(changed, text);
        fs::write(self.path(name), changed).unwrap();
    }

    fn remove(&self, name: &str) {
        let path = self.path(name);
        let removed = fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path));
        removed.unwrap();
    }

    /// Replaces a file or directory with that of another copy.
    fn take(&self, name: &str, dir: &str) {
        self.remove(name);
        let source = self.member.path(dir).join(name);
        if source.is_dir() {
            copy_dir(&source, &self.path(name));
        } else {
            fs::copy(source, self.path(name)).unwrap();
        }
    }

    /// Removes the unsigned file that says whose records these are.
    fn disown(&self) {
        self.remove("records/anchor.json");
    }

    fn unmark(&self) {
        for entry in fs::read_dir(self.path("")).unwrap() {
            let name = entry.unwrap().file_name().into_string().unwrap();
            if name.starts_with("local.v1.") {
                self.remove(&name);
            }
        }
        self.remove("records/settings.json");
    }

    /// The exit code, the headline, and the codes of the problems or else the kinds of the findings.
    fn verify(&self) -> (i32, String, Vec<String>) {
        let shown = self.examine("verify");
        let headline = shown.stdout.lines().next().unwrap_or_default();
        let report = self.examine("verify --json").exits(shown.code).json();
        assert_eq!(report["ok"], shown.code == 0);

        let (list, key) = match shown.code {
            0 => (&report["copy"]["findings"], "kind"),
            _ => (&report["problems"], "code"),
        };
        let names = list.as_array().into_iter().flatten();
        // Only ada has a machine that confirms the revocation, whatever is edited.
        let names = names.filter(|it| it["kind"] != "unconfirmed_stop");
        let names = names.map(|it| it[key].as_str().unwrap().to_owned());
        (shown.code, headline.to_owned(), names.collect())
    }
}

fn without_last_lines(text: &str, count: usize) -> String {
    let lines = Vec::from_iter(text.split_inclusive('\n'));
    lines[..lines.len() - count].concat()
}

const VERIFIES: &str = "The copy verifies, with";
const BAD_RECORDS: &str = "The copy does not verify: its records fail the check.";
const BAD_CHECKPOINT: &str = "The copy does not verify: its checkpoint fails the check.";
const BAD_LEDGER: &str = "The ledger does not verify";

type Edit = (
    &'static str,
    fn(&Copy<'_>),
    i32,
    &'static str,
    &'static [&'static str],
);

const EDITS: &[Edit] = &[
    ("none", |_| {}, 0, VERIFIES, &["not_allowed"]),
    (
        "a vote is changed",
        |copy| {
            copy.change(ENTRIES, |text| {
                text.replacen("\"approve\"", "\"abstain\"", 1)
            })
        },
        10,
        BAD_LEDGER,
        &["chain.hash"],
    ),
    (
        "the revocation is cut off",
        |copy| copy.take("ledger", "older"),
        12,
        BAD_CHECKPOINT,
        &["checkpoint.truncated"],
    ),
    (
        "the checkpoint is removed",
        |copy| copy.remove("checkpoint.txt"),
        0,
        VERIFIES,
        &["not_allowed", "not_cosigned"],
    ),
    (
        "the checkpoint is an older one",
        |copy| copy.take("checkpoint.txt", "older"),
        0,
        VERIFIES,
        &["not_allowed", "not_cosigned"],
    ),
    (
        "the checkpoint loses a signer",
        |copy| copy.change("checkpoint.txt", |text| without_last_lines(text, 1)),
        0,
        VERIFIES,
        &["not_allowed", "not_cosigned"],
    ),
    (
        "the checkpoint is another group's",
        |copy| copy.take("checkpoint.txt", "foreign"),
        12,
        BAD_CHECKPOINT,
        &["checkpoint.other-ledger"],
    ),
    (
        "the checkpoint is garbage",
        |copy| copy.change("checkpoint.txt", |_| "\u{1b}[2J".to_owned()),
        1,
        BAD_CHECKPOINT,
        &["checkpoint.malformed"],
    ),
    (
        "the checkpoint has been through mail",
        |copy| {
            copy.change("checkpoint.txt", |text| {
                text.replace('\n', " \r\n") + "\r\n"
            })
        },
        0,
        VERIFIES,
        &["not_allowed"],
    ),
    (
        "a verdict is changed",
        |copy| copy.change(RECORDS, |text| text.replacen("no-grant", "granted", 1)),
        10,
        BAD_RECORDS,
        &["chain.hash"],
    ),
    (
        "the forbidden calls are cut off",
        |copy| copy.change(RECORDS, |text| without_last_lines(text, 2)),
        12,
        BAD_RECORDS,
        &["records.other"],
    ),
    (
        "the records are an older state, with nothing that names their member",
        |copy| {
            copy.take("records", "older");
            copy.disown();
        },
        12,
        BAD_RECORDS,
        &["records.other"],
    ),
    (
        "the records are an older state, under another name",
        |copy| {
            copy.take("records", "older");
            copy.disown();
            let log = RecordLog::at(copy.path(""));
            log.set_name("ward".parse().unwrap(), LockTimeout::No)
                .unwrap();
        },
        0,
        VERIFIES,
        &["absent_log", "not_anchored"],
    ),
    (
        "the records are removed",
        |copy| copy.remove("records"),
        0,
        VERIFIES,
        &["absent_log"],
    ),
    (
        "the records are removed, and every mark of a copy",
        |copy| {
            copy.unmark();
            copy.remove("README.txt");
            copy.remove("records");
        },
        0,
        VERIFIES,
        &["absent_log"],
    ),
    (
        "the records are another group's",
        |copy| copy.take("records", "foreign"),
        0,
        VERIFIES,
        &["not_allowed", "absent_log", "not_anchored"],
    ),
    (
        "the forbidden calls are cut off, and a restore is claimed",
        |copy| {
            copy.take("records", "older");
            let now = copy.member.now().parse().unwrap();
            let log = RecordLog::at(copy.path(""));
            log.note_restore(Some(now), LockTimeout::No, now).unwrap();
        },
        0,
        VERIFIES,
        &["contradicted_anchors", "restored", "not_anchored"],
    ),
    (
        "the revocation is cut off, and the copy loses its markers",
        |copy| {
            copy.take("ledger", "older");
            copy.unmark();
        },
        12,
        BAD_CHECKPOINT,
        &["checkpoint.truncated"],
    ),
];

#[test]
fn each_edit_of_a_copy_fails_or_is_a_finding() {
    let member = member();
    let mut wrong = Vec::new();
    for (name, edit, code, headline, names) in EDITS {
        let copy = Copy::of(&member, "audit");
        edit(&copy);
        let found = copy.verify();
        if found.0 != *code || !found.1.starts_with(headline) || found.2 != *names {
            wrong.push((name, found));
        }

        // An auditor may skip `verify`, so the report must be no easier to satisfy.
        let report = copy.examine("report --since 2020-01-01 --out -");
        assert_eq!(report.code == 0, *code == 0, "{name}: {}", report.stderr);
        let is_warned = report.stdout.contains("no checkpoint in which a majority");
        assert_eq!(is_warned, names.contains(&"not_cosigned"), "{name}");
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn an_honest_copy_has_no_findings_and_states_its_dates() {
    let member = member();
    let copy = Copy::of(&member, "older");
    assert_eq!(copy.verify().1, "The copy verifies, with no findings.");

    let report = copy.examine("verify --json").exits(0).json();
    let last = copy.auditor.json_lines("log").pop().unwrap();
    let checkpoint = copy
        .auditor
        .json("checkpoint verify althing-ledger/checkpoint.txt");
    assert_eq!(report["copy"]["checkpoint"]["size"], report["entries"]);
    assert_eq!(report["copy"]["last_entry_at"], checkpoint["last_entry_at"]);
    assert!(
        last.to_string()
            .contains(checkpoint["last_entry_at"].as_str().unwrap())
    );
    assert_eq!(report["copy"]["records"]["member"], "ada");
    assert_eq!(
        copy.auditor.json("records verify")["ledger"],
        report["ledger"]
    );

    // Only a checkpoint from elsewhere shows that a whole copy is out of date.
    let later = member.path("audit/checkpoint.txt");
    let line = format!("verify --checkpoint {}", later.display());
    copy.examine(&line).exits(12);
}

#[test]
fn a_log_that_ends_early_is_not_called_altered() {
    let member = member();
    let copy = Copy::of(&member, "audit");
    copy.take("records", "older");
    let said = copy.auditor.run("records verify").exits(12).stderr;
    assert!(said.says("older state of the log") && !said.says("altered"));
    assert!(!said.says("--in-place"));
}

#[test]
fn another_log_is_held_to_the_earlier_anchors_of_the_verified_ledger() {
    let place = Place::founded();
    record(&place, "rogue");
    fs::remove_dir_all(place.path(LEDGER).join("records")).unwrap();
    let rewritten = place.run_with("record prediction --subject triage", b"1\n2\n3");
    rewritten.exits(0);
    sign_anchor_unchecked(&place);

    // This directory has no ledger that would show the first anchor.
    fs::create_dir(place.path("ward")).unwrap();
    fs::rename(
        place.path(LEDGER).join("records"),
        place.path("ward/records"),
    )
    .unwrap();
    let refused = place.run("records verify --also ward --member ada --json");
    assert_eq!(refused.exits(12).json()["error"]["code"], "records.other");
}

#[test]
fn a_report_from_a_copy_has_the_members_counts_and_confirmations() {
    let member = member();
    let copy = Copy::of(&member, "audit");
    let line = "report --since 2020-01-01 --out -";
    let own = member.ok(line).stdout;
    let again = copy.examine(line).exits(0).stdout;

    let id = member.json("verify")["ledger"].clone();
    for report in [&own, &again] {
        assert!(report.contains(r#"data-uses="4" data-not-allowed="2""#));
        let (first_page, rest) = report.split_once(">Summary<").unwrap();
        assert!(first_page.contains(id.as_str().unwrap()));
        assert!(first_page.contains("2 predictions of rogue were not allowed"));
        assert!(first_page.contains("<td>2</td><td>2</td><td>0</td>"));
        assert!(rest.contains("Use by version") && rest.contains("ada, bea, dan"));
        assert!(first_page.contains("not confirmed by all<"));
        assert!(rest.contains("the stop is not confirmed by bea, cid, dan"));
    }
    assert_eq!(
        own.matches("may still be running").count(),
        again.matches("may still be running").count()
    );
}

#[test]
fn a_report_of_days_after_a_copys_last_entry_is_never_clean() {
    let member = member();
    let copy = Copy::of(&member, "older");
    for (since, is_outdated) in [("2020-01-01", false), (&copy.auditor.now()[..10], true)] {
        let report = copy
            .examine(&format!("report --since {since} --out -"))
            .exits(0)
            .stdout;
        assert_eq!(report.contains(r#"id="outdated""#), is_outdated);
        assert_eq!(report.contains("No findings"), !is_outdated);
    }
}

#[test]
fn a_copy_without_confirmations_says_so_and_calls_its_stops_unknown() {
    let member = member();
    let copy = Copy::of(&member, "audit");
    let marker = Installation::copy_marker();
    assert_ne!(fs::metadata(copy.path(&marker)).unwrap().len(), 0);
    copy.remove(&marker);
    copy.remove("confirmations-v1");
    assert_eq!(copy.verify().2, ["not_allowed", "no_confirmations"]);

    let report = copy
        .examine("report --since 2020-01-01 --out -")
        .exits(0)
        .stdout;
    assert!(report.contains("confirmation unknown") && !report.contains("may still be running"));
}

#[test]
fn the_report_names_the_version_of_a_call_that_was_not_allowed() {
    let place = Place::founded();
    let line = "record prediction --subject rogue --context version=7.1";
    place.run_with(line, b"1").exits(0);
    let report = place.ok("report --since 2020-01-01 --out -").stdout;
    let (_, versions) = report.split_once("Use by version").unwrap();
    assert!(versions.contains("7.1") && !versions.contains("not stated"));
}

#[test]
fn an_auditor_who_slips_is_told_what_to_give() {
    let member = member();
    let auditor = Copy::of(&member, "audit").auditor;
    copy_dir(&member.path("older"), &auditor.path("inbox/older"));

    for path in ["inbox", "inbox/older/records", "inbox/older/ledger"] {
        let refused = auditor.run(&format!("verify --ledger {path} --json"));
        let error = refused.exits(1).json()["error"].clone();
        assert_eq!(error["code"], "ledger.not-found");
        assert!(error["hint"].as_str().unwrap().ends_with("inbox/older?"));
    }
}

#[test]
fn a_member_without_records_exports_its_decisions() {
    let place = Place::founded();
    let exported = place.ok("export --records audit").stdout;
    assert!(exported.says("althing checkpoint sign audit/checkpoint.txt"));
    let findings = Copy::of(&place, "audit").verify().2;
    assert_eq!(findings, ["not_cosigned"]);
}

#[test]
fn a_member_who_has_signed_a_longer_ledger_is_not_told_that_one_was_changed() {
    let place = Place::founded();
    place.ok("checkpoint create --as ada --out first.txt");
    place.ok("checkpoint create --as dan");
    let refused = place.run("checkpoint sign first.txt --as dan");
    assert!(refused.code != 0 && refused.stderr.says("has only grown"));
}
