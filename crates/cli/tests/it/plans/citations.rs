//! `propose --cite`.

use std::fs;

use serde_json::json;

use crate::harness::{Place, Says as _};
use althing::Digest;

const RELEASE: &str = "propose authorize-model triage --duration 30d --title Triage --as ada";
const LINK: &str = "https://ci.example/eval?run=41";
const NOT_ADDED: &str = "the files that you cite are not added";

#[test]
fn a_cited_file_is_shown_in_the_plan_to_voters_and_in_the_report() {
    let place = Place::founded();
    place.file("lr=0.1.json", "0.97");
    place.file("card.md", "Triage");
    let line = format!("{RELEASE} --cite lr=0.1.json={LINK} --cite card.md");
    let plan = place.ok(&format!("{line} --dry-run"));
    place.ok(&format!("{line} --approve"));

    let sha256 = Digest::of(b"0.97");
    assert_eq!(
        place.json("proposal show triage")["parameters"]["citations"],
        json!([
            {"name": "lr=0.1.json", "link": LINK, "sha256": sha256},
            {"name": "card.md", "sha256": Digest::of(b"Triage")},
        ])
    );

    let ballot = place.ok("vote triage approve --as bea");
    place.ok("vote triage approve --as dan");
    place.ok("report --since 2020-01-01 --out report.html");
    for text in [
        plan.stdout + &plan.stderr,
        ballot.stdout + &ballot.stderr,
        place.ok("proposal show triage").stdout,
        fs::read_to_string(place.path("report.html")).unwrap(),
    ] {
        for shown in ["lr=0.1.json", "card.md", LINK, &sha256.to_string()] {
            assert!(text.contains(shown), "{shown} in {text}");
        }
    }
}

#[test]
fn other_citations_never_make_a_rerun_a_new_request() {
    let place = Place::founded();
    for line in [RELEASE, "propose renew triage --scope ward=7 --as ada"] {
        let cited = format!("{line} --approve --cite eval.txt");
        place.file("eval.txt", "First run");
        let id = place.json(&cited)["proposal_id"].clone();
        assert!(!place.json(&cited).to_string().contains(NOT_ADDED));

        place.file("eval.txt", "Second run");
        let reruns_repeat_it = || {
            assert_eq!(place.json(line)["proposal_id"], id);
            assert_eq!(place.json(&cited)["proposal_id"], id);
            let told = place.ok(&cited);
            assert!((told.stdout + &told.stderr).says(NOT_ADDED), "{line}");
        };
        reruns_repeat_it();
        for member in ["bea", "dan"] {
            let id = id.as_str().unwrap();
            place.ok(&format!("vote {id} approve --as {member}"));
        }
        reruns_repeat_it();
    }
}

#[test]
fn what_can_not_be_cited_proposes_nothing() {
    let place = Place::founded();
    let before = fs::read(place.segment()).unwrap();
    place.file("eval.txt", "0.97");
    for (value, expected) in [
        (format!("missing.txt={LINK}"), "can't cite \"missing.txt\""),
        (LINK.to_owned(), "a file on this machine"),
        (".".to_owned(), "found a folder"),
        (format!("eval.txt={}", LINK.repeat(600)), "16 KiB"),
    ] {
        let refusal = place.run(&format!("{RELEASE} --cite {value}")).exits(2);
        assert!(refusal.stderr.says(expected), "{refusal:?}");
    }
    assert_eq!(fs::read(place.segment()).unwrap(), before);
}

#[test]
fn a_link_with_a_credential_is_refused() {
    let place = Place::founded();
    place.file("eval.txt", "0.97");
    for (link, code) in [
        ("https://ada:secret@ci.example/eval", 2),
        ("https://ghp_secret@ci.example/eval", 2),
        (
            "https://s3.example/eval?X-Amz-Expires=60&X-Amz-Signature=secret",
            2,
        ),
        ("https://blob.example/eval?sv=1&sig=secret", 2),
        ("https://ci.example/@ada/eval?design=2", 0),
        ("abfss://evals@account.example/eval", 0),
    ] {
        let ran = place.run(&format!("{RELEASE} --cite eval.txt={link} --dry-run"));
        assert!(!ran.exits(code).stderr.contains("secret"));
    }
}
