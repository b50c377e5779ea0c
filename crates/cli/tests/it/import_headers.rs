//! Which column of a spreadsheet each field is read from.

use althing_app::import::columns::{ColumnChoices, Field, Register};

use crate::harness::{Place, Says as _};

/// "field=column" for each field, or the question that is asked instead.
fn read(sheet: &str, chosen: &[(Field, &str)]) -> String {
    let rows = sheet
        .lines()
        .map(|line| Vec::from_iter(line.split(',').map(str::to_owned)));
    let columns = chosen
        .iter()
        .map(|(field, label)| (*field, (!label.is_empty()).then(|| (*label).to_owned())));
    let mapping = ColumnChoices {
        columns: columns.collect(),
        ..ColumnChoices::default()
    };
    let sheets = vec![(String::new(), (1..).zip(rows).collect())];
    let register = Register::find(sheets, &mapping).unwrap();
    if let Err(question) = register.check(&mapping) {
        return question;
    }
    let positions = register.header.positions.iter();
    let found = positions.map(|(field, column)| format!("{}={column}", field.name()));
    Vec::from_iter(found).join(" ")
}

#[test]
fn a_header_of_several_rows_is_read_as_a_whole() {
    for (sheet, expected) in [
        (
            "Name,Details,,\n,Owner,Status,Risk\nAlpha,o,in use,low",
            "name=0 owner=1 risk=3 status=2",
        ),
        (
            "Vendor,,System,\nName,Status,Name,Status\nAcme,active,Alpha,retired",
            "name=2 status=3",
        ),
        (
            "Name,Owner,Purpose\nName of the AI system,Who,What it does\nAlpha,o,p",
            "name=0 owner=1 purpose=2",
        ),
        (
            ",,Review,\nName,Owner,Date,By\nAlpha,o,2027-05-01,Bo",
            "name=0 owner=1 review-date=2",
        ),
        ("Review\nName,Notes\nAlpha,n", "name=0"),
        (
            "Inventory,,March\nName,Owner,Risk\nAlpha,o,low",
            "name=0 owner=1 risk=2",
        ),
    ] {
        assert_eq!(read(sheet, &[]), expected, "{sheet}");
    }
}

#[test]
fn an_unclear_column_is_asked_for_and_the_answer_works() {
    let owners = "Name,Owner,,Lifecycle,\nName,Team,Person,Status,Review date\nAlpha,ICU,Bo,in use,2027-05-01";
    for (sheet, question, answer, expected) in [
        (
            owners,
            "owner may be in “Owner / Team” or “Owner / Person”",
            (Field::Owner, "Owner / Person"),
            "name=0 owner=2 status=3 review-date=4",
        ),
        (
            owners,
            "owner",
            (Field::Owner, "team"),
            "name=0 owner=1 status=3 review-date=4",
        ),
        (
            owners,
            "owner",
            (Field::Owner, ""),
            "name=0 status=3 review-date=4",
        ),
        (
            "Vendor,,Product,\nName,Country,Label,Status\nAcme,US,Alpha,in use",
            "name may be in “Vendor / Name”",
            (Field::Name, "Product / Label"),
            "name=2 status=3",
        ),
        (
            "General,,Review,\nName,Owner,Last,Next\nAlpha,o,2026-05-01,2027-05-01",
            "review-date may be in “Review / Last” or “Review / Next”",
            (Field::ReviewDate, "Next"),
            "name=0 owner=1 review-date=3",
        ),
        (
            "Name,Country,Name\nAcme,US,Alpha",
            "name may be in “Name (1)” or “Name (2)”",
            (Field::Name, "Name (2)"),
            "name=2",
        ),
    ] {
        let asked = read(sheet, &[]);
        assert!(
            asked.starts_with("the columns are unclear: ") && asked.contains(question),
            "{asked}"
        );
        assert_eq!(read(sheet, &[answer]), expected, "{sheet}");
    }
}

#[test]
fn ordinary_headings_are_recognized() {
    for (sheet, expected) in [
        (
            "AI System,Responsible,Owner E-mail\nAlpha,o,a@x",
            "name=0 owner=1 owner-mail=2",
        ),
        (
            "Vendor,Tool,Team,Email\nAcme,Alpha,o,a@x",
            "name=1 owner=2 owner-mail=3",
        ),
        (
            "Product,Intended use,Risk rating,Review due\nAlpha,p,low,TBD",
            "name=0 purpose=1 risk=2 review-date=3",
        ),
        ("Product,Name\nGPT,Scribe", "name=1"),
        (
            "Name,Owner,,Vendor,\n,Team,Email,Contact,Email\nAlpha,o,a@x,v,v@x",
            "name=0 owner=1 owner-mail=2",
        ),
    ] {
        assert_eq!(read(sheet, &[]), expected, "{sheet}");
    }
}

#[test]
fn status_columns_that_disagree_or_have_nothing_in_use_are_asked_for_unless_one_is_the_systems() {
    let cases = "\
        DPIA Status,Done,Open | System Status,Active,Active | second
        DPIA Status,Planned,Active | Tool status,Approved,On hold | second
        DPIA Status,Approved,Open | Phase,Live,Planned | second
        DPIA Status,, | Phase,Live,Planned | second
        Environment,production,production | Rollout Status,In service,Sunset | second
        DPIA Status,Done,Open | System Status,Planned,Retired | second
        DPIA Status,In progress,Completed | System Status,Live - all sites,Live - pilot ward | ask
        DPIA Status,In progress,Completed | System Status,, | ask
        Licence status,Active,Active | Deployment status,Rolled out,Switched off | ask
        Operating system status,Active,Active | Phase,Testing,Planned | ask
        Tool Status,Green,Amber | Phase,Live,Planned | ask
        Model Status,Active,Active | System Status,Live,Retired | ask";
    for case in cases.lines() {
        let [first, second, expected] =
            Vec::from_iter(case.trim().split(" | ")).try_into().unwrap();
        for (left, right, column) in [(first, second, 2), (second, first, 1)] {
            let cells = left.split(',').zip(right.split(','));
            let rows = ["Name", "Alpha", "Beta"].into_iter().zip(cells);
            let sheet = String::from_iter(
                rows.map(|(name, (left, right))| format!("{name},{left},{right}\n")),
            );

            let mut found = read(&sheet, &[]);
            if expected == "ask" {
                assert!(found.contains("status may be in"), "{sheet}");
                found = read(
                    &sheet,
                    &[(Field::Status, second.split(',').next().unwrap())],
                );
            }
            assert_eq!(found, format!("name=0 status={column}"), "{sheet}");
        }
    }
}

#[test]
fn a_column_that_contradicts_the_status_is_named_and_its_word_is_not_offered_as_in_use() {
    let place = Place::founded();
    place.file(
        "list.csv",
        "Name,Owner,Contract,Status\nAlpha,Ops,Retired,Live\n",
    );
    let shown = place.ok("inventory import list.csv --as ada").stdout;
    assert!(shown.says("“Retired” under “Contract”"), "{shown}");
    assert!(!shown.says("--in-use"), "{shown}");
}

#[test]
fn the_status_column_is_named_once_even_if_no_row_is_proposed() {
    let place = Place::founded();
    for status in ["Done", "Active"] {
        place.file(
            "list.csv",
            format!("Name,Owner,DPIA Status\nAlpha,Ops,{status}\n"),
        );
        let import = "inventory import list.csv --as ada";
        for line in [&format!("{import} --dry-run"), import] {
            let ran = place.ok(line);
            let text = ran.stdout + &ran.stderr;
            assert_eq!(text.times_said("status from “DPIA Status”"), 1, "{text}");
        }
        assert_eq!(place.json(import)["columns"]["status"], "DPIA Status");
    }
}

#[test]
fn a_use_case_is_not_named_after_the_system_that_hosts_it() {
    for (sheet, expected) in [
        ("Use Case Name,System Name\nTriage,Platform", "name=0"),
        ("system_name,2_use_case_name\n,Triage", "name=1"),
        ("Use Case,System Name\nSorts permits,Triage", "name=1"),
    ] {
        assert_eq!(read(sheet, &[]), expected, "{sheet}");
    }

    let place = Place::founded();
    place.file("list.csv", "Use Case,System Name\nTriage,\n");
    let refusal = place.run("inventory import list.csv --as ada --dry-run");
    let text = refusal.stdout + &refusal.stderr;
    assert!(text.says("if the names are under “Use Case”"), "{text}");
}

#[test]
fn a_suspended_system_is_not_proposed_whatever_its_stage_is_called() {
    let place = Place::founded();
    for (heading, stage) in [
        ("Lifecycle Stage", "Halted"),
        ("Phase", "Halted"),
        ("Current state", "Suspended"),
    ] {
        let sheet = format!("Name,Owner,{heading}\nAlpha,Ops,Live\nBeta,Ops,{stage}\n");
        place.file("list.csv", sheet);
        place.ok("inventory import list.csv --as ada");
        let proposals = place.json("proposal list")["proposals"].to_string();
        assert!(
            proposals.contains("Alpha") && !proposals.contains("Beta"),
            "{heading}"
        );
    }
}

#[test]
fn an_owners_address_is_not_signed_and_one_that_was_still_matches() {
    let place = Place::founded();
    let facts = serde_json::json!({"system": {"name": "Gamma", "owner": "eva@old.example"}});
    crate::history::propose_with(&place, "gamma", facts);
    place.file(
        "list.csv",
        "Name,Owner\nAlpha,info@lab.example\nAlpha,info@ward.example\nBeta,a@lab.example; b@lab.example\nGamma,eva@old.example\n",
    );
    for _ in 0..2 {
        place.ok("inventory import list.csv --as ada");
        assert_eq!(
            place.json("proposal list")["proposals"]
                .as_array()
                .unwrap()
                .len(),
            4
        );
    }
    let read = |path| std::fs::read_to_string(path).unwrap();
    assert!(!read(place.segment()).contains("@lab") && !read(place.segment()).contains("@ward"));
    assert!(read(place.path("althing-ledger/drafts.json")).contains("info@ward.example"));
}
