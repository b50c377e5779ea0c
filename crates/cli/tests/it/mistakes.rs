//! What goes wrong, and what people are told then.

use std::fs;

use serde_json::{Value, json};

use crate::harness::{Place, Says as _};

/// Command, exit code, error code, and words that help.
const MISTAKES: &[(&str, i32, &str, &str)] = &[
    // Keys
    ("key new ada", 1, "key.exists", "no key is ever overwritten"),
    ("key show adda", 4, "key.not-found", "`althing key list`"),
    (
        "key new ida --passphrase",
        4,
        "key.passphrase",
        "--passphrase-file",
    ),
    (
        "vote ID approve --as adda",
        4,
        "key.not-found",
        "`althing key new NAME`",
    ),
    (
        "vote ID approve --as stranger",
        4,
        "key.no-member",
        "`althing members`",
    ),
    (
        "rotate-key bea --as ada",
        3,
        "key.used",
        "`althing key new`",
    ),
    // Founding
    (
        "init --name New --founder ada",
        1,
        "ledger.exists",
        "--ledger DIR",
    ),
    (
        "init --name New --founder adda --ledger new",
        4,
        "key.not-found",
        "neither a file nor a key adda",
    ),
    (
        "init --name New --founder ada:x --ledger new",
        2,
        "member.weight",
        "a weight from 1",
    ),
    (
        "init --name New --founder ada --founder ada --ledger new",
        3,
        "founding.founders",
        "distinct names and keys",
    ),
    (
        "init --name New --founder ada --role bob=doctor --ledger new",
        2,
        "member.role",
        "expected a founder",
    ),
    (
        "init --name New --founder stranger.pub.json --ledger new",
        4,
        "founding.unsigned",
        "`althing founding sign FILE`",
    ),
    // Services
    (
        "serve --listen 127.0.0.1:0",
        2,
        "clock.given",
        "leave --now out",
    ),
    // Proposals
    (
        "propose authorize-model did:example:x --title T --as ada --scope prod",
        2,
        "proposal.scope",
        "expected KEY=VALUE",
    ),
    (
        "propose authorize-model did:example:x --title T --as ada --expires 2020-05-05T00:00:00Z",
        3,
        "grant.end",
        "use --duration",
    ),
    (
        "propose revoke-model did:example:x --grant 1 --title T --as ada",
        3,
        "grant.unknown",
        "`althing grants`",
    ),
    (
        "propose delegation did:example:x --parent 1 --title T --as ada",
        3,
        "grant.unknown",
        "`althing grants`",
    ),
    (
        "propose emergency-freeze * --duration 4d --title T --as ada",
        3,
        "freeze.duration",
        "at most three days",
    ),
    (
        "propose lift-freeze * --title T --as ada",
        3,
        "freeze.none",
        "`althing status`",
    ),
    (
        "propose add-node adda --title T --as ada",
        4,
        "key.not-found",
        "neither a file nor a key adda",
    ),
    (
        "propose add-member adda --title T --as ada",
        4,
        "key.not-found",
        "`althing key claim NAME --group",
    ),
    (
        "propose add-node stranger.pub.json --title T --as ada",
        2,
        "key.claim",
        "`althing key claim NAME --group",
    ),
    (
        "propose add-node bea --title T --as ada",
        3,
        "key.used",
        "`althing key new`",
    ),
    (
        "propose change-node bea --title T --as ada",
        3,
        "proposal.nothing",
        "--weight, --name, --role",
    ),
    (
        "propose change-node bea --name ada --title T --as ada",
        3,
        "member.name",
        "another member has this name",
    ),
    (
        "propose remove-node nobody --title T --as ada",
        3,
        "member.unknown",
        "`althing members`",
    ),
    (
        "propose update-policy stranger.pub.json --title T --as ada",
        2,
        "policy.invalid",
        "`althing policy lint --help`",
    ),
    // Votes
    (
        "vote ffffffff approve --as ada",
        3,
        "proposal.unknown",
        "`althing proposal list`",
    ),
    (
        "withdraw ID --as bea",
        4,
        "proposal.proposer",
        "only the proposer",
    ),
    (
        "withdraw ID --as ada",
        3,
        "proposal.voted",
        "your last vote counts",
    ),
    (
        "vote ID approve --as ada --now 2020-05-01T00:00:00Z",
        2,
        "entry.time",
        "is before the last entry, at 2020-05-04",
    ),
    // Questions
    (
        "status --ledger nowhere",
        1,
        "ledger.not-found",
        "`althing init`",
    ),
    (
        "check did:example:x --kind model --context prod",
        2,
        "check.context",
        "expected KEY=VALUE",
    ),
    (
        "node list --at 99",
        3,
        "history.no-such-point",
        "`althing log`",
    ),
    (
        "evidence show bea",
        3,
        "evidence.unknown",
        "`althing evidence list`",
    ),
    (
        "repair --out althing-ledger",
        1,
        "ledger.exists",
        "--out NEWDIR",
    ),
    (
        "checkpoint create --as stranger",
        4,
        "key.no-member",
        "for any member",
    ),
    (
        "submit stranger.pub.json",
        2,
        "statement.malformed",
        "write statements with --out",
    ),
    ("export copy.json", 2, "export.option", "standard output"),
    // What the parser refuses
    (
        "propose authorize-model did:example:x --artifact 3f2a --title T --as ada",
        2,
        "artifact.files",
        "files or their SHA-256",
    ),
    (
        "propose authorize-model did:triage --title T --as ada",
        2,
        "usage",
        "did:example:triage",
    ),
    (
        "propose emergency-freeze all --title T --as ada",
        2,
        "usage",
        "'*' for everything",
    ),
    (
        "propose remove-node bea --weight 2 --title T --as ada",
        2,
        "usage",
        "--weight",
    ),
    (
        "vote ID maybe --as ada",
        2,
        "usage",
        "approve, reject or abstain",
    ),
    ("log --since yesterday", 2, "usage", "2027-03-31 09:30 UTC"),
    ("log --operation votes", 2, "usage", "vote_cast"),
    (
        "propose authorise-model did:example:x",
        2,
        "usage",
        "authorize-model",
    ),
    (
        "vote ID approve --as ada --now 2020-06-30T00:00:00Z",
        3,
        "vote.over",
        "the later decision stands",
    ),
];

#[test]
fn every_mistake_has_a_code_and_words_that_help() {
    let place = Place::founded();
    place.ok("key new stranger --keys elsewhere");
    place.ok("key show stranger --keys elsewhere --out stranger.pub.json");
    place.ok("key new stranger");
    let id = place.propose("authorize-model did:example:triage");
    place.ok(&format!("vote {id} reject --as bea"));
    let mut wrong = Vec::new();
    for (line, exit, code, words) in MISTAKES {
        let line = line.replace("ID", &id);
        let told = place.run(&line);
        let is_coded = *code == "usage" || told.stderr.contains(&format!("[{code}]"));
        if told.code != *exit || !is_coded || !told.stderr.contains(words) {
            wrong.push(format!("{told:#?}\nexpected {exit} {code} {words}"));
        }
        let answer = place.run(&format!("{line} --json"));
        if answer.code != *exit || answer.json()["error"]["code"] != *code {
            wrong.push(format!("{answer:#?}\nexpected {exit} {code}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
    let recorded = place.json_lines("log --operation proposal_created --operation vote_cast");
    assert_eq!(recorded.len(), 2);
}

/// Nobody signs a title: what is signed is said in words made of its terms.
#[test]
fn whoever_signs_sees_what_it_does() {
    let place = Place::founded();
    place.ok("key new eve");
    for (what, said) in [
        (
            "authorize-model did:example:x --scope ward=7 --duration 2d",
            "Allow the model did:example:x, ward=7, no files named, for 2 days",
        ),
        (
            "revoke-model did:example:x",
            "This stops nothing that is allowed now",
        ),
        (
            "emergency-freeze * --duration 12h",
            "Freeze all models and agents for 12 hours",
        ),
        (
            "add-node eve --weight 5",
            "eve joins with 50.0 % of all votes",
        ),
        (
            "change-node bea --weight 3",
            "bea has 42.8 % of all votes instead of 20.0 %",
        ),
        ("remove-node bea", "Remove bea from the group"),
    ] {
        let line = format!("propose {what} --title 'Nothing to see' --as ada");
        let proposed = place.ok(&line);
        assert!(proposed.stderr.contains(said), "{proposed:#?}");
        let shown = place.json(&format!("{line} --description again"));
        let id = shown["proposal_id"].as_str().unwrap();
        for how in [
            format!("vote {id} approve --as bea"),
            format!("withdraw {id} --as ada"),
        ] {
            let signed = place.run(&how);
            let is_refused = signed.code == 3;
            assert!(is_refused || signed.stderr.contains(said), "{signed:#?}");
        }
    }
}

#[test]
fn a_directory_named_after_a_founder_does_not_hide_its_key() {
    let place = Place::empty();
    place.ok("key new ada");
    std::fs::create_dir(place.path("ada")).unwrap();
    place.ok("init --name Clinics --founder ada");
}

#[test]
fn a_founding_that_was_edited_counts_only_the_signatures_made_since() {
    let place = Place::empty();
    place.ok("key new ada");
    place.ok("key new bea");
    place.ok("init --name Clinics --founder ada --founder bea --out signed.json");
    let signed = fs::read_to_string(place.path("signed.json")).unwrap();
    let parsed: Value = serde_json::from_str(&signed).unwrap();
    place.file("signed.json", format!("{parsed:#}").replace('\n', "\r\n"));
    for copy in ["ada.json", "bea.json"] {
        place.file(copy, signed.replace("Clinics", "Hospitals"));
    }

    assert_eq!(
        place.json("founding show signed.json")["missing"],
        json!([])
    );
    assert_eq!(
        place.json("founding show ada.json")["missing"],
        json!(["ada", "bea"])
    );
    let cause = "was changed after ada, bea signed it";
    assert!(place.ok("founding show ada.json").stdout.says(cause));
    let refused = place.run("init --from ada.json --json").json();
    assert_eq!(refused["error"]["code"], "statement.signature");
    assert!(refused["error"]["message"].to_string().contains(cause));

    // Each copy then has one new signature and one old one.
    assert!(
        place
            .ok("founding sign ada.json --as ada")
            .stderr
            .says(cause)
    );
    assert_eq!(
        place.json("founding sign bea.json --as bea")["missing"],
        json!(["ada"])
    );
    assert_eq!(
        place.json("init --from ada.json bea.json")["name"],
        "Hospitals"
    );
}

#[test]
fn a_usage_error_keeps_its_cause_after_a_value_with_a_blank_line() {
    let place = Place::founded();
    let mut command = place.command("propose authorize-model triage --as ada --json --title");
    let output = command.arg("Retrain\n\nOn new data").output().unwrap();
    let answer = crate::harness::ran("propose", output).exits(2).json();
    let message = answer["error"]["message"].as_str().unwrap();
    assert!(message.contains("On new data' for '--title"), "{message}");
}

#[test]
fn a_name_is_accepted_as_tables_show_it() {
    let place = Place::founded();
    place.pass("authorize-model g%c3%b6r%c3%bcnt%c3%bc");
    assert!(place.ok("grants").stdout.contains("(görüntü)"));
    place.ok("check görüntü");
    for member in ["ada", "bea"] {
        place.run(&format!(
            "stop görüntü --freeze --reason Faulty --as {member}"
        ));
    }
    assert_eq!(place.run("check görüntü --json").json()["reason"], "frozen");
}
