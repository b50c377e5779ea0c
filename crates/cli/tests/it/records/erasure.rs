//! Erasable records, on one machine and on several.

use std::os::unix::fs::PermissionsExt as _;

use serde_json::json;

use super::formats::RECORD;
use super::*;
use crate::harness::Says as _;
use crate::server::Server;

const LOG: &[u8] = br#"{"user":"P-17","request":"r1","prompt":"Am I ill?","answer":"test positive"}
{"user":"P-18","request":"r2","prompt":"Am I ill?","answer":"test negative"}"#;

#[test]
fn forgetting_erases_content_while_the_chain_and_its_anchor_verify() {
    let place = Place::founded();
    place.pass("authorize-model did:example:triage --scope environment=prod");
    let options = "--input prompt --context environment=prod --context ward=oncology";
    place.run_with(&format!("{RECORD} {options}"), LOG).exits(0);
    let follow_up = || {
        place
            .run_with(
                "record follow-up",
                br#"{"about":"r1","outcome":"fully recovered"}"#,
            )
            .exits(0)
    };
    follow_up();
    place.ok("records anchor --as ada");
    let (hash, own) = (
        althing::Digest::of(b"\"Am I ill?\"").to_string(),
        found(&place, "--person P-17"),
    );
    assert_eq!(
        own[0]["context"],
        json!({"environment": "prod", "ward": "oncology"})
    );
    assert_eq!(
        [&own[0]["input"], &own[0]["judgement"]["reason"]],
        [&hash, "granted"]
    );
    assert_eq!(found(&place, "--text recovered"), own[1..]);
    assert!(
        place
            .ok("records export --format csv")
            .stdout
            .contains("test positive")
    );

    assert_eq!(place.json("records forget P-17")["erased"], 2);
    assert!(follow_up().stderr.contains("forgotten person"));
    let records = place.json_lines("records export");
    assert_eq!(
        Vec::from_iter(records.iter().map(|record| record["erased"] == true)),
        [true, false, true, false, true]
    );
    assert_eq!(records[1]["output"], r#"{"answer":"test negative"}"#);
    assert_eq!(records[3]["marks"], json!(["event"]));
    let segment = place.path("althing-ledger/records/ledger/00000000000000000001.jsonl");
    let stored = fs::read_to_string(&segment).unwrap();
    for secret in ["P-17", "positive", "recovered", "oncology", &hash] {
        assert!(!stored.contains(secret), "{secret}");
    }
    assert_eq!(segment.metadata().unwrap().permissions().mode() & 0o007, 0);
    let verified = place.json("records verify");
    assert_eq!([&verified["anchored"], &verified["recalled"]], [3, 0]);
}

#[test]
fn several_logs_are_verified_searched_and_erased_together() {
    let place = Place::founded();
    place.run_with(RECORD, LOG).exits(0);
    place.ok("records anchor --as ada --log ward");
    fs::create_dir(place.path("ward")).unwrap();
    fs::rename(
        place.path("althing-ledger/records"),
        place.path("ward/records"),
    )
    .unwrap();
    place.run_with(RECORD, LOG).exits(0);
    place.ok("records anchor --as ada");
    let alone = &place.json_lines("records verify")[0];
    assert_eq!(alone["intact"], false);
    let mut findings = alone["findings"].as_array().unwrap().iter();
    assert!(findings.any(|it| it["kind"] == "absent_log" && it["log"] == "ward"));
    for command in ["verify", "find --text positive", "export --person P-17"] {
        let lines = place.json_lines(&format!("records {command} --also ward"));
        assert!(
            lines
                .iter()
                .map(|line| &line["log"])
                .eq(["records", "ward"]),
            "{lines:?}"
        );
    }
    place.run("records forget P-17 --also wrad").exits(1);
    assert_eq!(place.json("records forget P-17 --also ward")["erased"], 2);
    assert_eq!(found(&place, "--text positive --also ward").len(), 0);
}

#[test]
fn the_library_refuses_to_verify_or_prune_records_cut_below_their_anchor() {
    let place = Place::founded();
    let (dir, segment) = (
        place.path("althing-ledger"),
        "althing-ledger/records/ledger/00000000000000000001.jsonl",
    );
    place.run_with(RECORD, LOG).exits(0);
    let shorter = fs::read(place.path(segment)).unwrap();
    place.run_with(RECORD, LOG).exits(0);
    place.ok("records anchor --as ada");
    place.file(segment, shorter);
    let state = althing::ledger::LedgerView::open(&dir, &althing::keys::MlDsaVerifier)
        .unwrap()
        .state;
    assert_eq!(
        althing::records::verify(&dir, &state).unwrap_err().code(),
        "records.missing"
    );
    place.wait_days(40);
    let now = place.now().parse().unwrap();
    let pruned =
        althing::records::RecordDeletion::find(&dir, now, now, althing::storage::LockTimeout::No);
    assert_eq!(pruned.err().unwrap().code(), "records.missing");
}

#[test]
fn a_receipt_discloses_one_record() {
    let place = Place::founded();
    place.pass("authorize-model did:example:triage");
    place.run_with(RECORD, &[LOG, LOG].join(&b'\n')).exits(0);
    place.ok("records anchor --as ada");
    let [first, third] = [1, 3].map(|number| {
        place.ok(&format!(
            "receipt create --record {number} --as ada --as bea --as dan"
        ))
    });
    let mode = |file| place.path(file).metadata().unwrap().permissions().mode() & 0o777;
    place.file("existing", "");
    fs::set_permissions(place.path("existing"), fs::Permissions::from_mode(0o666)).unwrap();
    for file in ["new", "existing"] {
        place.ok(&format!(
            "receipt create --record 1 --as ada --as bea --as dan --out {file}"
        ));
    }
    assert_eq!([mode("new") & !0o640, mode("existing")], [0, 0o640]);

    place.ok("records forget P-17");
    place.file("receipt", &first.stdout);
    assert!(
        place
            .ok("receipt show receipt")
            .stdout
            .says("test positive")
    );
    let [own, other] = [&first, &third].map(|receipt| receipt.json()["key"].to_string());
    place.file("receipt", first.stdout.replace(&own, &other));
    place.run("receipt show receipt").exits(12);
}

#[test]
fn a_server_saves_its_log_name_and_erasability_for_every_writer() {
    let place = Place::founded();
    drop(Server::start(&place, "--record-log ward --erasable"));
    let report = place.run_with(&format!("{RECORD} --json"), br#"{"risk":1}"#);
    assert_eq!(report.json()["warnings"][0]["code"], "record.not-erasable");
    assert_eq!(place.json("records verify")["log"], "ward");
}

#[test]
fn records_stay_bound_to_the_anchor_of_the_member_who_handed_the_server_over() {
    let place = Place::founded();
    let (dir, backup) = (place.path("althing-ledger"), place.path("backup"));
    place.run_with(RECORD, LOG).exits(0);
    crate::harness::copy_dir(&dir.join("records"), &backup);
    place.run_with(RECORD, LOG).exits(0);
    place.ok("records anchor --as ada");
    let view = althing::ledger::LedgerView::open(&dir, &althing::keys::MlDsaVerifier).unwrap();
    let [former, host] = ["ada", "bea"].map(|name| view.state.members.named(name).unwrap().0);
    althing::records::RecordLog::at(&dir)
        .inherit(&view.state, former)
        .unwrap();
    let integrity = || {
        let records = althing_views::model::integrity::ReportedRecords {
            dir: &dir,
            ledger: &view.state,
            origin: althing_views::model::integrity::LogOrigin::Installation {
                owner: Some(host),
                state_directory: None,
            },
            counts_versions: false,
            on_progress: None,
            cancellation: Default::default(),
            period: view.state.now..=althing::Timestamp::MAX,
        };
        records.verify(&view.state, view.state.now)
    };
    assert!(integrity().failure.is_none());
    assert!(integrity().findings.iter().all(|it| it.is_routine()));
    fs::remove_dir_all(dir.join("records")).unwrap();
    assert_eq!(integrity().completeness.unwrap().missing, 4);
    assert!(integrity().failure.is_some());
    fs::rename(backup, dir.join("records")).unwrap();
    assert!(integrity().failure.is_some());
}

#[test]
fn a_torn_line_is_stored_as_its_hash_unless_a_mapping_stores_whole_rows() {
    let torn = r#"{"user":"P-17","prompt":"Am I i"#;
    let mapped = "--mapping m.toml";
    for (options, mapping, line, is_hashed) in [
        ("", "", torn, true),
        (mapped, "input = 'prompt'", torn, true),
        (mapped, "person = 'user'", torn, true),
        (mapped, "erasable = true", torn, true),
        ("--mapping m.toml --input prompt", "", torn, true),
        (mapped, "", torn, false),
        (mapped, "erasable = true", "Am I ill?", false),
    ] {
        let place = Place::founded();
        place.file("m.toml", format!("version = 1\n{mapping}"));
        let command = format!("{RECORD} {options}");
        place.run_with(&command, line.as_bytes()).exits(0);

        let record = &found(&place, "")[0];
        let hash = althing::Digest::of(line.as_bytes()).to_string();
        assert_eq!(record["input"] == hash, is_hashed, "{mapping}");
        assert_eq!(record.to_string().contains("Am I"), !is_hashed, "{mapping}");
    }
}

#[test]
fn forgetting_names_the_other_logs_and_the_spool() {
    let place = Place::founded();
    copy_dir(&place.path("althing-ledger"), &place.path("ward"));
    place.run_with(RECORD, LOG).exits(0);
    place.ok("records anchor --as ada --log ward-2");
    fs::rename(
        place.path("althing-ledger/records"),
        place.path("ward/records"),
    )
    .unwrap();
    for name in ["former-anchors.json", "record-log.json"] {
        let from = place.path("althing-ledger").join(name);
        let _ = fs::rename(from, place.path("ward").join(name));
    }
    place.run_with(RECORD, LOG).exits(0);
    fs::create_dir_all(place.path("state/spool/server/refused")).unwrap();
    place.file("state/spool/server/refused/1-a", "{}");

    let report = place.json("records forget P-17 --state state");
    assert_eq!(report["other_logs"], json!(["ward-2"]));
    assert_eq!(report["spooled"], 1);
    let report = place.json("records forget P-18 --also ward");
    assert_eq!(report["other_logs"], json!([]));
}
