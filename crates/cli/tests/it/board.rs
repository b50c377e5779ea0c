//! The board's commands: inventory imports, reports and invitations.

use crate::harness::Says as _;
use althing::ledger::signing::claim;
use althing::testing::TestGroup;
use althing::values::id::LedgerId;
use althing::{Command, KeyAlgorithm, SigningKey};
use serde_json::json;

use super::harness::Place;

#[test]
fn an_import_keeps_a_reserve_and_resumes_the_next_day() {
    let place = Place::founded();
    place.propose("authorize-model did:example:system-0");
    let rows: String = (0..84)
        .map(|row| format!("System {row},Ward,Test,Low\n"))
        .collect();
    place.file("systems.csv", format!("Name,Owner,Purpose,Risk\n{rows}"));
    let import = |options: &str| {
        let report = place.json(&format!("inventory import systems.csv --as ada {options}"));
        json!([
            report["proposed"].as_array().unwrap().len(),
            report["known"],
            report["deferred"]
        ])
    };
    assert_eq!(import("--dry-run"), json!([79, 1, 4]));
    assert_eq!(import(""), json!([79, 1, 4]));
    assert_eq!(import(""), json!([0, 80, 4]));
    place.wait_days(1);
    assert_eq!(import("--approve"), json!([4, 80, 0]));
    let last = place.json("proposal show urn:model:system-83");
    assert_eq!(last["approve_weight"], 1);
    assert_eq!(
        last["parameters"]["system"],
        json!({"name": "System 83", "owner": "Ward", "purpose": "Test", "risk": "low", "review_date": "2021-05-05"})
    );
}

#[test]
fn a_faulty_spreadsheet_proposes_nothing() {
    let place = Place::founded();
    for (text, expected) in [
        (
            "thing,owner\na,b\n",
            "\"name\" is missing: found thing, owner",
        ),
        (
            "name,purpose\nö,b\nO\u{308},x\n",
            "row 3: row 2 has the same name",
        ),
        (
            "name;purpose;kind\r\na;\"two\nlines\";model\r\n\r\nb;c;robot\r\n",
            "row 4: kind",
        ),
        (
            "name,owner\na,\"b\n",
            "row 2: a quoted cell is never closed",
        ),
    ] {
        place.file("systems.csv", text);
        let refused = place.run("inventory import systems.csv --as ada").exits(2);
        assert!(refused.stderr.contains(expected), "{refused:?}");
    }
    assert_eq!(place.json("proposal list")["proposals"], json!([]));
}

#[test]
fn a_report_shows_its_own_period_however_long_ago() {
    let place = Place::founded();
    place
        .pass("authorize-model triage --scope 'Environment=prod, version=1.2' --duration '1 Year'");
    let line = json!({"time": place.now(), "score": 1}).to_string();
    place.run_with(
        "record prediction --subject urn:model:shadow",
        line.as_bytes(),
    );
    place.wait_days(200);
    place.pass("revoke-model triage");
    let old = place
        .ok("report --since 01.04.2020 --until 04.05.2020 --out -")
        .stdout;
    let new = place.ok("report --since 2020-05-05 --out -").stdout;
    for text in [
        ">Approved<",
        "environment prod, version 1.2, for 365 days",
        "1 without any approval",
        ">Never proposed",
    ] {
        assert!(old.contains(text) && !new.contains(text), "{text}");
    }
    for text in [
        ">revoked<",
        "the stop is not confirmed by",
        "triage may still be running",
    ] {
        assert!(new.contains(text) && !old.contains(text), "{text}");
    }
    place
        .run("report --since 2020-06-01 --until 2020-05-01 --out -")
        .exits(2);
}

#[test]
fn admitting_members_without_a_replica_warns_past_a_third_and_at_half() {
    let place = Place::founded();
    let ledger: LedgerId = serde_json::from_value(place.json("replay")["ledger"].clone()).unwrap();
    let key = SigningKey::generate(KeyAlgorithm::MlDsa44).unwrap();
    let keys = claim(&key, None, key.node_id(), ledger).unwrap();
    place.file(
        "claim.json",
        json!({"keys": keys, "name": "ethics"}).to_string(),
    );
    for (weight, expected) in [(2, [false, false]), (3, [true, false]), (5, [false, true])] {
        let shown = place
            .ok(&format!(
                "propose add-node claim.json --weight {weight} --role Doctor --title Join --as ada"
            ))
            .stderr;
        assert_eq!(
            ["which is more than a third", "which is half or more"].map(|text| shown.says(text)),
            expected,
            "{shown}"
        );
    }
}

#[test]
fn a_voter_sees_the_display_name_that_is_signed() {
    let (place, mut group) = (Place::empty(), TestGroup::default());
    let admission = group.add(1);
    let mut draft = group.draft(0, admission);
    let member = json!({"display_name": "Chen Wei"});
    draft.parameters.insert("member".to_owned(), member);
    let signed = group.signers[0].sign(draft);
    group.submit(&Command::Propose(signed)).unwrap();
    drop(group.writer_in(&place.path("althing-ledger")));
    let id = group.state.proposals.iter().next_back().unwrap().id;
    let shown = place.ok(&format!("proposal show {id}")).stdout;
    assert!(shown.contains("> Shown as: \"Chen Wei\""), "{shown}");
}

#[test]
fn an_invitation_expires() {
    let place = Place::founded();
    place.run("invite ada").exits(3);
    place.ok("invite Ethics --valid-for 2d");
    for expected in ["invitation.not-accepted", "invitation.unknown"] {
        place.wait_days(1);
        assert_eq!(
            place
                .run("invite ethics --confirm 0 --as ada --json")
                .json()["error"]["code"],
            expected
        );
    }
}

#[test]
fn a_report_does_not_call_a_system_revoked_that_kept_its_grant() {
    let place = Place::founded();
    place.pass("authorize-agent porter");
    place.pass("revoke-model urn:agent:porter");
    let report = || place.ok("report --since 2020-01-01 --out -").stdout;
    assert!(report().contains("<small>the revocation ended no approval<"));
    assert!(!report().contains("<small>revoked<"));
    place.pass("revoke-agent porter");
    assert!(report().contains("<small>revoked<"));
}

#[test]
fn an_import_names_the_columns_that_it_ignores() {
    let place = Place::founded();
    place.file(
        "systems.csv",
        "Name,Owner,Purpose,Risk class,Type,Review by\nPorter,Ward,Test,Low,Agent,2027-01-01\n",
    );
    let shown = place
        .ok("inventory import systems.csv --as ada --dry-run")
        .stdout;
    assert!(
        shown.says("These columns are not imported: Type, Review by."),
        "{shown}"
    );
}

/// Each proposed row as `change subject`, and the places of those left out.
fn imported(place: &Place, options: &str) -> String {
    let report = place.json(&format!("inventory import {options} --as ada"));
    let text = |value: &serde_json::Value| value.as_str().unwrap().replace("urn:model:", "");
    let proposed = report["proposed"].as_array().unwrap().iter();
    let proposed =
        proposed.map(|row| format!("{} {}", text(&row["change"]), text(&row["subject"])));
    let others = ["skipped", "invalid"].into_iter().flat_map(|list| {
        let notes = report[list].as_array().unwrap().iter();
        notes.map(move |note| format!("{list} {}", text(note).split(':').next().unwrap()))
    });
    Vec::from_iter(proposed.chain(others)).join(", ")
}

#[test]
fn headings_are_matched_by_their_words() {
    let place = Place::founded();
    let cells = "Scribe,555,help@vendor.example,Wards,wards@clinic.example,Notes";
    let headings = "Tool,Owner phone,Vendor e-mail,Dept. responsible,Contact e-mail,What it's for";
    place.file("list.csv", format!("{headings}\n{cells}\n"));
    let shown = place.ok("inventory import list.csv --as ada --dry-run");
    let text = shown.stdout + &shown.stderr;
    for expected in [
        "owner from “Dept. responsible”",
        "owner-mail from “Contact e-mail”",
        "purpose from “What it's for”",
        "not imported: Owner phone, Vendor e-mail",
    ] {
        assert!(text.says(expected), "{text}");
    }
}

#[test]
fn a_row_without_a_review_date_is_kept_and_its_address_is_never_signed() {
    let place = Place::founded();
    place.file(
        "list.csv",
        "AI System,Owner,Owner e-mail,Next review\n\
         Scribe,Dora Nagy <dora@clinic.example>,,TBD\n\
         Porter,Ward,ask Bo,Q2 2027\n\
         Sorter,Lab,lab@clinic.example,03/04/2027\n\
         Planner,Beds,,46477\n",
    );
    let report =
        place.json("inventory import list.csv --as ada --skip-invalid --review-by 'in two years'");
    let rows = report["proposed"].as_array().unwrap().iter();
    let rows =
        Vec::from_iter(rows.map(|row| json!([row["owner"], row["review_date"], row["notes"]])));
    assert_eq!(
        rows,
        [
            json!([
                "Dora Nagy",
                "2022-05-04",
                ["“TBD” is not a date, so its review is set for 4 May 2022"]
            ]),
            json!([
                "Ward",
                "2027-04-01",
                ["“ask Bo” is not one mail address, so none is stored"]
            ]),
            json!(["Beds", "2027-03-31", []]),
        ]
    );
    let ambiguous = report["invalid"][0].as_str().unwrap();
    assert!(
        ambiguous.ends_with("write 2027-04-03 or 2027-03-04"),
        "{ambiguous}"
    );
    assert!(
        !std::fs::read_to_string(place.segment())
            .unwrap()
            .contains("clinic.example")
    );

    place.wait_days(1);
    assert_eq!(imported(&place, "list.csv --skip-invalid"), "invalid row 4");
}

#[test]
fn an_import_never_changes_another_owners_use() {
    let place = Place::founded();
    let import = |rows: &str| {
        place.file(
            "list.csv",
            format!("Name,Owner,Risk,Status,Email\n{rows}\n"),
        );
        place.json("inventory import list.csv --as ada --approve")["proposed"].clone()
    };
    let pass = || {
        let open = place.json("proposal list --status open");
        let id = open["proposals"][0]["proposal_id"]
            .as_str()
            .unwrap()
            .to_owned();
        for name in ["bea", "dan"] {
            place.ok(&format!("vote {id} approve --as {name}"));
        }
        place.json(&format!("proposal show {id}"))
    };
    import("Copilot,Radiology,high,,rad@clinic.example");
    assert_eq!(pass()["parameters"]["use"], "new");
    let drafts = std::fs::read_to_string(place.path("althing-ledger/drafts.json")).unwrap();
    assert!(drafts.contains("rad@clinic.example"));

    assert_eq!(import("Copilot,Finance,low,retired,"), json!([]));
    let second = import("Copilot,Finance,low,,");
    assert_eq!(
        json!([second[0]["change"], second[0]["name"]]),
        json!(["new", "Copilot (Finance)"])
    );
    assert_eq!(import("Copilot,Finance,low,,"), json!([]));
    pass();

    assert_eq!(
        import("Copilot,Finance,low,,\nCopilot,Radiology,high,,"),
        json!([])
    );
    let changed = import("Copilot,Radiology,limited,,");
    assert_eq!(
        changed[0]["changes"],
        json!([{"label": "Risk class", "old": "high", "new": "limited"}])
    );
}

#[test]
fn a_workbook_is_read_as_its_author_sees_it() {
    let place = Place::founded();
    place.file("register.xlsx", include_bytes!("register.xlsx"));
    place
        .run("inventory import register.xlsx --as ada")
        .exits(2);
    assert_eq!(
        imported(&place, "register.xlsx --skip-invalid"),
        "new Porter, skipped row 5, invalid row 7"
    );
    assert_eq!(
        place.json("proposal show urn:model:Porter")["parameters"]["system"],
        json!({"name": "Porter", "owner": "Ward", "review_date": "2027-03-31"})
    );
    assert_eq!(
        imported(&place, "register.xlsx --sheet Sideways"),
        "new Parkeren, skipped column C"
    );
}

#[test]
fn only_rows_that_are_known_to_be_in_use_are_proposed() {
    let place = Place::founded();
    let long = "Система поддержки принятия врачебных решений в приемном отделении";
    place.file("list.csv", format!("Tool,Phase\na,Live\nb,Not in use\nc,Pre-deployment\nd,Amber\ne,\"Deployed, retired in May\"\n{long},\n"));
    let import = |more: &str| {
        imported(
            &place,
            &format!("list.csv --column name=Tool --column status=phase --dry-run {more}"),
        )
    };
    assert!(
        import("").starts_with("new a, new system-"),
        "{}",
        import("")
    );
    assert!(import("").ends_with("skipped row 4, skipped row 5, skipped row 6, skipped row 3"));
    assert!(import("--in-use amber").starts_with("new a, new d, new system-"));
}

#[test]
fn a_doubtful_status_is_never_taken_for_in_use() {
    let place = Place::founded();
    for (sheet, expected) in [
        (
            "Name,Status\na,Pilot ended\nb,Deployed: no\nc,In use until 2024\nd,#N/A\ne,Live?\nf,c) Deployed",
            "f",
        ),
        ("Name,Current status\na,Amber\nb,Live", "b"),
        ("Name,Phase\na,Retired\nb,Planned\nc,Live", "c"),
        (
            "Name,Status,Phase\na,Approved,Retired\nb,Approved,Live",
            "b",
        ),
        ("Name,Retired\na,Yes\nb,No", "b"),
        ("Name,In use?\na,No\nb,Yes", "b"),
        ("Name,Active\na,0\nb,1", "b"),
        ("Name,Date retired\na,2024-01-01\nb,N/A", "b"),
        (
            "Name,Status,Approval status\na,In use,Rejected\nb,In use,Given",
            "b",
        ),
        ("Name,Notes\n#REF!,\na,Planned to grow", "a"),
    ] {
        place.file("list.csv", sheet);
        let found = imported(&place, "list.csv --dry-run --skip-invalid");
        let proposed = found.split(", ").filter_map(|row| row.strip_prefix("new "));
        assert_eq!(Vec::from_iter(proposed), [expected], "{sheet}");
    }
    place.file("merged.xlsx", include_bytes!("merged.xlsx"));
    assert_eq!(
        imported(&place, "merged.xlsx --dry-run"),
        "new Current, skipped row 4, skipped row 2, skipped row 3"
    );
}

#[test]
fn a_no_leaves_a_row_out_or_gets_a_note_by_its_heading() {
    let place = Place::founded();
    let import = |heading: &str| {
        place.file(
            "list.csv",
            format!("Name,Owner,{heading}\na,Ward,N\nb,Ward,Y"),
        );
        let report = place.json("inventory import list.csv --as ada --dry-run");
        let rows = report["proposed"].as_array().unwrap().iter();
        json!(Vec::from_iter(rows.map(|row| {
            (&row["name"], row["notes"].as_array().unwrap().len())
        })))
    };

    let read = "In use (Y/N)|Agency Use (Y/N)?|Currently in use?|Deployed|In production|Live?|\
                Is the system still used? (yes/no)|3. In gebruik (ja/nee)";
    for heading in read.split('|') {
        assert_eq!(import(heading), json!([["b", 0]]), "{heading}");
    }
    for heading in ["Rolled out?", "Used on the wards?", "Live data"] {
        assert_eq!(import(heading), json!([["a", 1], ["b", 0]]), "{heading}");
    }
    for heading in [
        "Pilot",
        "Uses personal data?",
        "Does the use case need consent?",
    ] {
        assert_eq!(import(heading), json!([["a", 0], ["b", 0]]), "{heading}");
    }
    assert_eq!(import("Retired (Y/N)"), json!([["a", 0]]));

    place.pass("authorize-model a");
    assert_eq!(import("In use (Y/N)"), json!([["b", 0]]));
}

#[test]
fn an_import_shows_a_note_once() {
    let place = Place::founded();
    place.file("list.csv", "Name,Rolled out?\nscribe,N");
    for option in [" --dry-run", ""] {
        let run = place.run(&format!("inventory import list.csv --as ada{option}"));
        let screen = run.stdout + &run.stderr;
        assert_eq!(screen.matches("scribe: ").count(), 1, "{screen}");
    }
}

#[test]
fn a_second_members_import_counts_the_rows_that_wait_for_it_and_casts_no_vote() {
    let place = Place::founded();
    place.file("list.csv", "Name\nscribe\nporter\nplanner");
    let import = |member: &str| {
        place.json(&format!(
            "inventory import list.csv --approve --as {member}"
        ))["awaiting_vote"]
            .clone()
    };
    assert_eq!(import("ada"), 0);
    let entries = place.json("verify");
    assert_eq!([import("ada"), import("bea")], [0, 3]);
    assert_eq!(place.json("verify"), entries);

    place.ok("vote scribe approve --as bea");
    assert_eq!(import("bea"), 2);
}

#[test]
fn a_sheet_of_retired_systems_and_a_formula_without_a_value_are_not_in_use() {
    let place = Place::founded();
    place.file("sheets.xlsx", include_bytes!("sheets.xlsx"));
    let import = |more: &str| imported(&place, &format!("sheets.xlsx --dry-run {more}"));
    assert_eq!(import(""), "new Current, skipped row 3");
    assert_eq!(
        import("--sheet Retired"),
        "skipped row 2, skipped row 3, skipped row 4"
    );
}

#[test]
fn one_row_neither_stops_an_import_nor_revokes_its_namesake() {
    let place = Place::founded();
    place.pass("authorize-model short --duration 3d");
    place.pass("authorize-model chat");
    place.file("list.csv", "name,owner,status,review date\nshort,Ward,,\nnext,'=ICU,,\nchat,,,31.02.2027\nchat,,retired,\n");
    assert_eq!(
        imported(&place, "list.csv --skip-invalid"),
        "new next, skipped row 2, skipped row 5, invalid row 4"
    );
    assert_eq!(
        place.json("proposal show urn:model:next")["parameters"]["system"]["owner"],
        "=ICU"
    );
}

#[test]
fn founders_are_invited_on_an_account_without_a_data_directory() {
    let place = Place::empty();
    let invited = place.json("init --name Board --url https://board.example --invite Ada");
    assert_eq!(invited["founders"][0]["name"], "ada");
}

#[test]
fn a_change_of_facts_never_undoes_a_narrowing() {
    let place = Place::founded();
    let grant = place.pass("authorize-model scribe");
    let narrowing = format!("authorize-model scribe --scope environment=test --replaces {grant}");
    place.file("list.csv", "name,owner\nscribe,Radiology\n");
    assert_eq!(imported(&place, "list.csv"), "changed scribe");
    let refused = place
        .run(&format!("propose {narrowing} --title Narrow --as bea"))
        .exits(3);
    assert!(
        refused.stderr.contains("grant.contested"),
        "{}",
        refused.stderr
    );

    let first = place.json("proposal list --status open")["proposals"][0]["proposal_id"].clone();
    place.ok(&format!("withdraw {} --as ada", first.as_str().unwrap()));
    let narrowing = place.propose(&narrowing);
    assert!(!imported(&place, "list.csv").contains("changed"));
    for member in ["ada", "bea", "dan"] {
        place.ok(&format!("vote {narrowing} approve --as {member}"));
    }
    assert_eq!(imported(&place, "list.csv"), "changed scribe");
    for member in ["ada", "bea", "dan"] {
        place.ok(&format!("vote urn:model:scribe approve --as {member}"));
    }
    place
        .run("check scribe --context environment=prod")
        .exits(3);
}

#[test]
fn a_rejected_change_of_facts_makes_way_for_a_narrowing() {
    let place = Place::founded();
    let grant = place.pass("authorize-model scribe");
    place.file("list.csv", "name,owner\nscribe,Radiology\n");
    assert_eq!(imported(&place, "list.csv"), "changed scribe");
    let facts = place.json("proposal list --status open")["proposals"][0]["proposal_id"].clone();
    let facts = facts.as_str().unwrap();
    for member in ["ada", "bea"] {
        place.ok(&format!("vote {facts} reject --as {member}"));
    }

    let narrowing = format!("authorize-model scribe --scope environment=test --replaces {grant}");
    let narrowing = place.propose(&narrowing);
    let revived = place
        .run(&format!("vote {facts} approve --as bea"))
        .exits(3);
    assert!(revived.stderr.contains("has taken its place"));
    for member in ["ada", "bea", "dan"] {
        place.ok(&format!("vote {narrowing} approve --as {member}"));
    }
    place
        .run("check scribe --context environment=prod")
        .exits(3);
}

#[test]
fn a_replacement_does_not_silently_escape_the_revocation_of_its_grant() {
    let place = Place::founded();
    let grant = place.pass("authorize-model scribe");
    place.file("list.csv", "name,owner\nscribe,Radiology\n");
    assert_eq!(imported(&place, "list.csv"), "changed scribe");
    let facts = place.json("proposal list --status open")["proposals"][0]["proposal_id"].clone();
    let revocation = place.propose(&format!("revoke-model scribe --grant {grant}"));
    let is_contested = |vote: &str| {
        let ran = place.run(&format!("vote {vote} approve --as bea"));
        ran.code == 3 && ran.stderr.contains("grant.contested")
    };
    assert!(is_contested(facts.as_str().unwrap()));
    place.ok(&format!("withdraw {} --as ada", facts.as_str().unwrap()));

    let renewal = place.propose("renew scribe --duration 30d");
    for member in ["ada", "bea", "dan"] {
        let shown = place.ok(&format!("vote {renewal} approve --as {member}"));
        assert!(member != "ada" || shown.stderr.says("that vote stops nothing"));
    }
    assert!(is_contested(&revocation));
}

#[test]
fn an_import_keeps_a_newer_review_date_and_says_what_stays_in_force() {
    let place = Place::founded();
    for date in ["2027-03-31", "2028-03-31"] {
        place.file("list.csv", format!("name,review date\nscribe,{date}\n"));
        imported(&place, "list.csv --approve");
        for member in ["bea", "dan"] {
            place.ok(&format!("vote urn:model:scribe approve --as {member}"));
        }
    }
    place.file("list.csv", "name,review date\nscribe,2027-03-31\n");
    assert_eq!(imported(&place, "list.csv"), "");
    place.propose("authorize-model porter");
    place.file(
        "list.csv",
        "name,status\nscribe,Phased out\nporter,Retired\n",
    );
    assert_eq!(
        place.json("inventory import list.csv --as ada")["skipped"],
        json!([
            "row 2: its status is “Phased out”, but it stays approved",
            "row 3: its status is “Retired”, but the vote to approve it is still open"
        ])
    );
}

#[test]
fn next_year_s_import_names_the_refused_rows_and_the_approved_uses_that_it_lacks() {
    let place = Place::founded();
    let header = "Name,Owner,Review date\n";
    place.file(
        "list.csv",
        format!("{header}Copilot,Parks,\nCopilot,Housing,\nFace Match,Police,\nMaps,Roads,\n"),
    );
    place.ok("inventory import list.csv --as ada --approve");
    let open = place.json("proposal list --status open");
    for vote in open["proposals"].as_array().unwrap() {
        let id = vote["proposal_id"].as_str().unwrap();
        let is_refused = vote["title"] == "Face Match";
        let decision = if is_refused { "reject" } else { "approve" };
        place.ok(&format!("vote {id} {decision} --as dan"));
    }
    place.wait_days(8);

    // A row that can't be read is not missing.
    place.file(
        "list.csv",
        format!("{header}Copilot,Parks,\nFace Match,Police,\nMaps,Roads,2027-13-45\n"),
    );
    let import = "inventory import list.csv --as ada --dry-run --skip-invalid";
    let report = place.json(import);
    let listed = |field: &str| {
        let uses = report[field].as_array().unwrap().iter();
        json!(Vec::from_iter(uses.map(|it| [&it["name"], &it["status"]])))
    };
    assert_eq!(listed("refused"), json!([["Face Match", "rejected"]]));
    assert_eq!(
        listed("missing"),
        json!([["Copilot (Housing)", "approved"]])
    );
    assert_eq!(report["proposed"], json!([]));
}

#[test]
fn importing_again_proposes_what_changed_or_lapsed() {
    let place = Place::founded();
    for system in ["same", "moved", "gone"] {
        place.pass(&format!(
            "authorize-model {system} --scope environment=prod --duration 90d"
        ));
    }
    place.propose("authorize-model lapsed --scope environment=test");
    let refused = place.propose("authorize-model refused");
    place.ok(&format!("vote {refused} reject --as bea"));
    place.wait_days(8);
    place.file(
        "list.csv",
        "name,owner,status\nsame,,\nmoved,Nursing,\ngone,,retired\nlapsed,,\nrefused,,\n",
    );
    assert_eq!(
        imported(&place, "list.csv"),
        "changed moved, again lapsed, retired gone, skipped row 6"
    );
    assert_eq!(imported(&place, "list.csv"), "skipped row 4, skipped row 6");
    let open = place.json("proposal list --status open")["proposals"].clone();
    let action = |index: usize| {
        place.json(&format!(
            "proposal show {}",
            open[index]["proposal_id"].as_str().unwrap()
        ))["action"]
            .clone()
    };
    let grant = &place.json("authorization list")["authorizations"][1];
    assert_eq!(
        [
            &action(0)["expires_at"],
            &action(0)["scope"],
            &action(1)["scope"]
        ],
        [
            &grant["expires_at"],
            &json!({"environment": ["prod"]}),
            &json!({"environment": ["test"]})
        ]
    );
}

#[test]
fn an_import_gives_new_systems_a_scope_and_a_review_date() {
    let place = Place::founded();
    place.file("list.csv", "name,review date\nscribe,\nporter,2022-01-31\n");
    let unasked = place.ok("inventory import list.csv --as ada --dry-run");
    assert!(unasked.stderr.contains("without --scope"), "{unasked:?}");
    for wrong in ["--scope prod", "--review-by 2019-01-01", "--review-by soon"] {
        place
            .run(&format!("inventory import list.csv --as ada {wrong}"))
            .exits(2);
    }
    imported(
        &place,
        "list.csv --scope ward=icu --scope ward=er --review-by 30.06.2021",
    );
    for (name, review) in [("scribe", "2021-06-30"), ("porter", "2022-01-31")] {
        let proposal = place.json(&format!("proposal show urn:model:{name}"));
        assert_eq!(proposal["action"]["scope"], json!({"ward": ["er", "icu"]}));
        assert_eq!(proposal["parameters"]["system"]["review_date"], review);
    }
    assert_eq!(imported(&place, "list.csv"), "");
}

#[test]
fn headings_and_unknown_cells_neither_approve_nor_revoke() {
    let place = Place::founded();
    place.pass("authorize-model Triage");
    for (sheet, expected) in [
        (
            "System,Owner,Risk\nName,Team,Class\nscribe,Ward,low",
            "new scribe, skipped row 2",
        ),
        (
            "System,Owner\nProduct name,Team\nscribe,Ward",
            "new scribe, skipped row 2",
        ),
        (
            "System,Owner\nName of the AI system,Who\nscribe,Ward",
            "new scribe, skipped row 2",
        ),
        (
            "Name,Retired?\nName of the system,yes or no\nscribe,yes\nGuess my name,no",
            "new guess-my-name, skipped row 2, skipped row 3",
        ),
        (
            "Name\nTri\u{430}ge\nscribe\ns\u{441}ribe",
            "new scribe, skipped row 2, skipped row 4",
        ),
        ("Name,Retired\nTriage,yes", "skipped row 2"),
        ("Name,Old version\nTriage,retired", "skipped row 2"),
        (
            "Name,Predecessor,\n,Version,Status\nTriage,1.0,retired",
            "skipped row 2, skipped row 3",
        ),
        (
            "Name,In use?\nscribe,#N/A\nporter,yes",
            "new porter, skipped row 2",
        ),
        (
            "Name,Owner,Users\nscribe,#REF!,1\nporter,Ward,#DIV/0!",
            "new porter, skipped row 2",
        ),
        (
            "Name,Status,Owner\nTriage,retired,\nTriage,live,#REF!",
            "skipped row 3, skipped row 2",
        ),
    ] {
        place.file("list.csv", sheet);
        assert_eq!(imported(&place, "list.csv --dry-run"), expected, "{sheet}");
    }
    place.file("list.csv", "Name,Phase\nTriage,retired");
    assert_eq!(
        imported(&place, "list.csv --dry-run --column status=Phase"),
        "retired Triage"
    );
    // As openpyxl saves it: the formula for rows 3 and 4 is in row 3 only.
    place.file("list.xlsx", include_bytes!("array-formula.xlsx"));
    assert_eq!(
        imported(&place, "list.xlsx --dry-run"),
        "new porter, skipped row 3, skipped row 4"
    );
    // As XlsxWriter saves it: "In use?" is a formula whose saved value is the placeholder 0.
    place.file("list.xlsx", include_bytes!("uncalculated.xlsx"));
    for sheet in ["Plain", "Array"] {
        let report = place.json(&format!(
            "inventory import list.xlsx --sheet {sheet} --as ada"
        ));
        assert_eq!(report["proposed"], json!([]));
        let skipped = report["skipped"].as_array().unwrap();
        assert!(
            !skipped.is_empty()
                && skipped
                    .iter()
                    .all(|note| note.as_str().unwrap().contains("never calculated")),
            "{report}"
        );
    }
}

#[test]
fn a_workbook_whose_tables_would_exhaust_memory_is_refused() {
    let place = Place::founded();
    for workbook in [
        &include_bytes!("long-formats.xlsx")[..],
        include_bytes!("long-fonts.xlsx"),
        include_bytes!("long-paths.xlsx"),
    ] {
        place.file("list.xlsx", workbook);
        let refused = place.run("inventory import list.xlsx --as ada").exits(2);
        assert!(
            refused.stderr.contains("too many or too long"),
            "{refused:?}"
        );
    }
}

#[test]
fn invitees_with_similar_names_keep_their_own_links() {
    let place = Place::founded();
    let invite = |name: &str| place.json(&format!("invite '{name}'"))["name"].to_string();
    let names = [
        "Dr. 王芳",
        "Dr. Ольга Иванова",
        "Åsa Lind",
        "Asa Lind",
        "Äda",
    ]
    .map(invite);
    assert_eq!(
        std::collections::BTreeSet::from(names.clone()).len(),
        5,
        "{names:?}"
    );
    assert_eq!(invite("åsa lind"), names[2]);
    assert_eq!(invite("Asa Lind"), names[3]);
    assert_eq!(invite("asa-lind"), names[2]);
    let stored = std::fs::read_to_string(place.path("althing-ledger/invitations.json")).unwrap();
    assert_eq!(stored.matches("sha256").count(), 5);
}

#[test]
fn the_command_line_tells_what_stops_and_what_reject_does() {
    let place = Place::founded();
    let old = place.pass("authorize-model scribe --scope artifact=one");
    let upgrade = place.propose(&format!(
        "authorize-model scribe --scope artifact=two --replaces {old}"
    ));
    let shown = place.ok(&format!("proposal show {upgrade}")).stdout;
    let ballot = place
        .ok(&format!("vote {upgrade} reject --dry-run --as bea"))
        .stdout;
    assert!(
        shown.says("\"Test\" (files one) ends at the decision"),
        "{shown}"
    );
    for text in [shown, ballot] {
        assert!(text.says("Rejecting does not stop scribe"), "{text}");
        assert!(!text.says("allows more"), "{text}");
    }
    place.wait_days(8);
    assert!(place.ok("proposal list").stdout.contains("lapsed"));
    assert_eq!(
        place.json(&format!("proposal show {upgrade}"))["status"],
        "rejected"
    );
}

#[test]
fn a_report_has_a_summary_and_the_members() {
    let place = Place::founded();
    place.pass("authorize-model triage");
    place.propose("authorize-model scribe");
    place.wait_days(8);
    let report = place.ok("report --since 2020-01-01 --out -").stdout;
    for text in [
        "2 (1 approved, 1 lapsed)",
        "2 (1 lapsed, 1 passed)",
        "<bdi>bea</bdi></th>",
        "1 of 2 decisions",
    ] {
        assert!(report.contains(text), "{text}");
    }
}

#[test]
fn a_denial_names_every_open_vote_and_the_report_counts_an_unconfirmed_stop() {
    let place = Place::founded();
    let first = place.propose("authorize-model triage --version 1");
    let second = place.propose("authorize-model triage --version 2");
    let denial = place.run("check triage --kind model").exits(3).stdout;
    assert!(
        denial.contains(&first[..8]) && denial.contains(&second[..8]),
        "{denial}"
    );

    let unconfirmed = |count: u32| {
        let report = place.ok("report --since 2020-01-01 --out -").stdout;
        report.contains(&format!("Stops not confirmed by all</dt><dd>{count}</dd>"))
    };
    place.pass("authorize-model scribe");
    assert!(unconfirmed(0));
    place.pass("revoke-model scribe");
    assert!(unconfirmed(1));
}

#[test]
fn an_import_lists_one_product_for_several_departments() {
    let place = Place::founded();
    let import = |rows: &str| {
        place.file("list.csv", format!("Name,Owner,Status\n{rows}"));
        let report = imported(&place, "list.csv --approve");
        for open in place.json("proposal list --status open")["proposals"]
            .as_array()
            .unwrap()
        {
            let id = open["proposal_id"].as_str().unwrap();
            for name in ["bea", "dan"] {
                place.ok(&format!("vote {id} approve --as {name}"));
            }
        }
        report
    };
    let three = "Copilot,Radiology,in use\nCopilot,Finance,in use\nCopilot,Legal,in use\n";
    assert_eq!(import("Copilot,Radiology,in use\n"), "new Copilot");
    assert_eq!(import(three), "new Copilot, new Copilot");
    assert_eq!(import(three), "");
    // A department that never had it must not revoke the first one's use.
    assert_eq!(import("Copilot,Kitchen,retired\n"), "skipped row 2");
    assert_eq!(import("Copilot,Finance,retired\n"), "retired Copilot");

    let list = place.json("authorization list");
    let grants = list["authorizations"].as_array().unwrap();
    let mut found = Vec::from_iter(list["uses"].as_array().unwrap().iter().map(|row| {
        let grant = grants
            .iter()
            .find(|grant| grant["id"] == row["id"])
            .unwrap();
        (
            row["name"].as_str().unwrap(),
            grant["status"].as_str().unwrap(),
        )
    }));
    found.sort_unstable();
    assert_eq!(
        found,
        [
            ("Copilot", "granted"),
            ("Copilot (Finance)", "revoked"),
            ("Copilot (Legal)", "granted")
        ]
    );

    place.wait_days(200);
    for command in ["status", "status Copilot"] {
        let text = place.ok(command).stdout;
        assert_eq!(text.times_said("may still be running"), 1, "{text}");
        assert!(
            text.says("Ask its owner, Finance, to switch it off"),
            "{text}"
        );
    }
}

#[test]
fn a_stop_that_nothing_enforces_names_the_owner_and_claims_nothing() {
    let place = Place::founded();
    place.file("systems.csv", "Name,Owner\nScribe,Ward\n");
    place.ok("inventory import systems.csv --as ada");
    for name in ["ada", "bea", "dan"] {
        place.ok(&format!("vote urn:model:Scribe approve --as {name}"));
    }

    let stopped = place.ok("stop Scribe --freeze --reason Test --as dan");
    let warning = "Ask its owner, Ward, to switch it off.";
    assert!(stopped.stderr.says(warning), "{stopped:?}");

    let status = place.ok("status").stdout;
    assert!(status.says(warning), "{status}");
    assert!(!status.to_lowercase().says("no known process"), "{status}");
}

#[test]
fn a_total_is_not_proposed() {
    let place = Place::founded();
    place.file("register.csv", "Name,Owner\nScribe,Wards\nTotal,1\n");
    place.ok(
        "inventory import register.csv --scope environment=prod --review-by 2021-06-30 --as ada",
    );
    let proposals = place.json("proposal list")["proposals"].clone();
    assert_eq!(proposals.as_array().unwrap().len(), 1, "{proposals}");
}
