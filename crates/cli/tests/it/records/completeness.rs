//! `records verify`, the status and the report give one account of the records, and hide no gap.

use std::fs::{self, File};
use std::io::Write as _;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::found;
use crate::harness::{Place, Says as _, ran};
use crate::operations::{decide, recent_group, run_now, token};
use crate::server::Server;
use crate::support::waiting::wait_until;

const RECORDS: &str = "althing-ledger/records";
const FIRST_FILE: &str = "althing-ledger/records/ledger/00000000000000000001.jsonl";

fn approved() -> Place {
    let place = Place::founded();
    place.pass("authorize-model triage");
    place
}

fn record(place: &Place, count: usize) {
    let rows = "{\"score\":1}\n".repeat(count);
    let line = "record prediction --subject triage";
    place.run_with(line, rows.as_bytes()).exits(0);
}

/// Checks that all three agree, and returns the counts that are not zero and whether they need attention.
#[track_caller]
fn account(place: &Place) -> (Value, bool) {
    let status = place.json("status");
    let verified = place.run("records verify --json").json();
    assert_eq!(
        status["completeness"], verified["completeness"],
        "{verified}"
    );

    let report = place.run("report --since 2020-01-01 --out -").stdout;
    let summary = report.split("Records: ").nth(1).unwrap();
    let summary = summary.split('.').next().unwrap();
    let labels = [
        ("anchored", "anchored"),
        ("not_anchored", "not yet anchored"),
        ("waiting", "waiting"),
        ("refused", "refused"),
        ("skipped", "skipped"),
        ("missing", "missing"),
        ("lost", "lost"),
        ("pruned", "pruned"),
    ];
    for (field, label) in labels {
        let count = status["completeness"][field].as_u64().unwrap();
        assert!(
            count == 0 || summary.contains(&format!("{count} {label}")),
            "{field}: {summary}"
        );
    }

    let text = place.ok("status").stdout;
    let mut counts = status["completeness"].as_object().unwrap().clone();
    counts.retain(|_, count| count.as_u64().is_some_and(|count| count > 0));
    let needs_attention = status["needs_attention"] == true;
    assert_eq!(text.says("Nothing needs attention"), !needs_attention);
    (counts.into(), needs_attention)
}

#[test]
fn anchored_records_that_are_cut_off_replaced_or_deleted_are_missing() {
    let place = approved();
    record(&place, 2);
    let shorter = fs::read(place.path(FIRST_FILE)).unwrap();
    record(&place, 3);
    place.ok("records anchor --as ada");
    record(&place, 1);
    assert_eq!(
        account(&place),
        (json!({"anchored": 5, "not_anchored": 1}), false)
    );

    place.file(FIRST_FILE, shorter);
    assert_eq!(
        account(&place),
        (json!({"not_anchored": 2, "missing": 3}), true)
    );
    record(&place, 4);
    assert_eq!(
        account(&place),
        (json!({"not_anchored": 6, "missing": 5}), true)
    );

    fs::remove_dir_all(place.path(RECORDS)).unwrap();
    assert_eq!(account(&place), (json!({"missing": 5}), true));
    place.run("records verify").exits(12);
    place.run("export --records copy").exits(12);
}

#[test]
fn a_deleted_month_is_missing_unless_it_was_pruned() {
    let place = approved();
    for count in [1, 2, 3] {
        record(&place, count);
        place.wait_days(31);
    }
    place.ok("records anchor --as ada");

    for (first, missing) in [(1, 1), (2, 2)] {
        let file = place.path(&format!("{RECORDS}/ledger/{first:020}.jsonl"));
        fs::rename(&file, place.path("aside")).unwrap();
        let status = place.json("status");
        assert_eq!(status["completeness"]["missing"], missing);
        assert_eq!(status["needs_attention"], true);
        fs::rename(place.path("aside"), file).unwrap();
    }

    place.ok("records prune --before 2020-06-01 --no-input");
    let pruned = json!({"anchored": 6, "not_anchored": 1, "pruned": 1});
    assert_eq!(account(&place), (pruned, false));
}

#[test]
fn spooled_records_count_unless_they_are_reserved_or_for_another_ledger() {
    let place = approved();
    record(&place, 1);
    let ledger = place.path("althing-ledger").canonicalize().unwrap();
    let own = althing::Digest::of(ledger.to_str().unwrap().as_bytes()).to_string();
    let spool = |server: &str, queue: &str, name: &str| {
        let dir = place.path(&format!(".local/state/althing/spool/{server}/{queue}"));
        fs::create_dir_all(&dir).unwrap();
        File::create(dir.join(name)).unwrap()
    };

    let reservation = spool(&own, "waiting", "1-running");
    reservation.lock().unwrap();
    spool(&own, "waiting", ".2-unfinished");
    spool(&own, "leases", "3-lease");
    spool(&"0".repeat(64), "waiting", "4-elsewhere");
    assert_eq!(account(&place), (json!({"not_anchored": 1}), false));

    reservation.unlock().unwrap();
    spool("http%3A%2F%2Flocalhost", "waiting", "5-outage");
    spool(&own, "refused", "6-refused");
    let expected = json!({"not_anchored": 1, "waiting": 2, "refused": 1});
    assert_eq!(account(&place), (expected, true));
    assert!(!place.ok("records verify").stdout.says("intact"));
}

/// Follows `calls.csv` while `work` runs, and returns the warnings.
fn following(place: &Place, work: impl FnOnce()) -> String {
    let line = format!(
        "record prediction --subject triage --follow calls.csv --now {}",
        place.now()
    );
    let child = place.command(&line).spawn().unwrap();
    work();
    kill_process(Pid::from_child(&child), Signal::TERM).unwrap();
    ran(&line, child.wait_with_output().unwrap())
        .exits(0)
        .stderr
}

#[test]
fn rows_with_a_new_column_are_counted_once_across_restarts() {
    let place = approved();
    let path = place.path(place.file("calls.csv", "request_id,score\nr1,1\nr2,2\n"));
    let append = |rows: &str| {
        let mut file = File::options().append(true).open(&path).unwrap();
        file.write_all(rows.as_bytes()).unwrap();
    };
    let await_calls = |count: usize| {
        wait_until("the calls are recorded", || {
            let records = found(&place, "");
            records
                .iter()
                .filter(|it| it["kind"] == "prediction")
                .count()
                == count
        });
    };
    let await_skipped = |count: u64| {
        wait_until("the rows are counted", || {
            place.json("status")["completeness"]["skipped"] == count
        });
    };

    let warnings = following(&place, || {
        await_calls(2);
        append("r3,3,eu\nr4,4,eu\n");
        await_skipped(2);
    });
    assert!(
        warnings.says("If the log has gained a column"),
        "{warnings}"
    );
    append("r5,5,us\n");
    following(&place, || await_skipped(3));
    assert_eq!(
        account(&place),
        (json!({"not_anchored": 4, "skipped": 3}), true)
    );

    place.file(
        "wider.csv",
        "request_id,score,region\nr3,3,eu\nr4,4,eu\nr5,5,us\n",
    );
    place.ok("record prediction wider.csv --subject triage");
    place.ok("records anchor --as ada");
    place.wait_days(31);
    assert_eq!(
        account(&place),
        (json!({"anchored": 7, "skipped": 3}), false)
    );
}

#[test]
fn following_stops_if_no_row_fits_the_header() {
    let place = approved();
    place.file(
        "calls.csv",
        "request_id,time,score\nr1,2020-05-04T08:00:00Z,1,eu\n",
    );
    let stopped = place.run("record prediction --subject triage --follow calls.csv");
    assert!(
        stopped
            .exits(1)
            .stderr
            .says("If the log has gained a column")
    );
}

#[test]
fn a_server_anchors_at_its_interval_and_at_shutdown() {
    let place = recent_group();
    decide(&place, "authorize-model triage");
    let secret = token(&place, "--scope record --scope read");
    let predict = |server: &Server| {
        let request = "POST /v1/records/prediction?subject=triage";
        assert_eq!(server.request(request, &secret, "{\"score\":1}").0, 200);
    };
    let anchored = || run_now(&place, "records verify --json").json()["anchored"].clone();

    let server = Server::start(&place, "--anchor-every 1s");
    for count in [1, 2] {
        predict(&server);
        wait_until("the record is anchored", || {
            server.request("GET /v1/status", &secret, "").1["completeness"]["anchored"] == count
        });
    }
    drop(server);

    for (options, expected) in [("--anchor-every 30d", 2), ("", 4)] {
        let server = Server::start(&place, options);
        predict(&server);
        server.shut_down();
        assert_eq!(anchored(), expected, "{options}");
    }
}

#[test]
fn a_shutdown_trusts_the_anchored_peaks_and_a_full_pass_notices_an_old_change() {
    let place = recent_group();
    decide(&place, "authorize-model triage");
    let secret = token(&place, "--scope record");
    let memory = place.path(&format!("{RECORDS}/anchor.json"));
    let read_memory = || serde_json::from_slice::<Value>(&fs::read(&memory).unwrap()).unwrap();
    let replace_score = |old: &str, new: &str| {
        let text = fs::read_to_string(place.path(FIRST_FILE)).unwrap();
        assert!(text.contains(old));
        fs::write(place.path(FIRST_FILE), text.replacen(old, new, 1)).unwrap();
    };
    // Records one call, and returns how many are anchored after the shutdown.
    let serve = |score: &str, before_shutdown: &dyn Fn()| {
        let server = Server::start(&place, "");
        let request = "POST /v1/records/prediction?subject=triage";
        let body = json!({ "label": score }).to_string();
        assert_eq!(server.request(request, &secret, &body).0, 200);
        before_shutdown();
        server.shut_down();
        run_now(&place, "status --json").json()["completeness"]["anchored"].take()
    };
    let verify = || run_now(&place, "records verify --json").json();
    assert_eq!(serve("first", &|| ()), 1);
    assert_eq!(serve("second", &|| ()), 2);

    // The shutdown does not read the changed record, but signs a root that only the original matches.
    assert_eq!(serve("third", &|| replace_score("first", "FIRST")), 3);
    assert_ne!(verify()["anchored"], 3);
    replace_score("FIRST", "first");

    // The server makes up for the full pass, even without new records.
    assert!(read_memory()["content"]["resumed_since"].is_string());
    let server = Server::start(&place, "--anchor-every 1s");
    wait_until("the full pass is done", || {
        read_memory()["content"]["resumed_since"].is_null()
    });
    drop(server);
    assert_eq!(verify()["anchored"], 3);

    // It notices a change to a new record itself.
    assert_eq!(serve("fourth", &|| replace_score("fourth", "FOURTH")), 3);
    replace_score("FOURTH", "fourth");

    // Changed peaks don't match the ledger, so the shutdown makes the full pass, and notices the old record.
    let change_peaks = || {
        let mut changed = read_memory();
        let trees = changed["content"]["peaks"].as_object_mut().unwrap();
        for peaks in trees.values_mut() {
            peaks[0] = json!(althing::Digest::ZERO);
        }
        fs::write(&memory, changed.to_string()).unwrap();
    };
    let change_both = || {
        change_peaks();
        replace_score("first", "FIRST");
    };
    assert_eq!(serve("fifth", &change_both), 3);
    replace_score("FIRST", "first");
    assert_eq!(serve("sixth", &change_peaks), 6);
    assert_eq!(verify()["anchored"], 6);
}
