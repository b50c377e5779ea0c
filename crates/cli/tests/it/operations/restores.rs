//! `althing backup` and `althing restore`.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::thread;

use serde_json::Value;

use super::attention::kinds;
use super::containers::apply_fs_group;
use super::{
    KEYS, await_check, contents, decide, lasting_address, propose, recent_group, replica_of,
    run_now, token,
};
use crate::harness::{LEDGER, Place, Says as _, TRIAGE, copy_dir, ran};
use crate::server::Server;
use crate::support::waiting::wait_until;

fn json(place: &Place, line: &str) -> Value {
    run_now(place, &format!("{line} --json")).exits(0).json()
}

#[track_caller]
fn error_code(place: &Place, line: &str) -> String {
    let failed = run_now(place, &format!("{line} --json"));
    let error = failed.json()["error"]["code"].take();
    error
        .as_str()
        .unwrap_or_else(|| panic!("{failed:?}"))
        .to_owned()
}

fn record(place: &Place, person: &str) {
    place.file(
        "log.jsonl",
        format!("{{\"user\":\"{person}\",\"score\":1}}\n"),
    );
    let line = format!(
        "record prediction --subject {TRIAGE} --person user --erasable --wait 60 --lenient log.jsonl"
    );
    run_now(place, &line).exits(0);
}

/// Backs a place up while its server takes records of new persons and, with `signs`, proposals. Returns the archive and
/// the number of records that had been acknowledged before.
fn back_up_under_load(place: &Place, server: &Server, signs: &str, to: &Place) -> (PathBuf, u64) {
    let records = token(place, "--scope record");
    let proposes = token(place, &format!("--scope sign --member {signs}"));
    let (is_done, recorded) = (AtomicBool::new(false), AtomicU64::new(0));
    let archive = to.path("backup.tar.gz");
    let acknowledged = thread::scope(|scope| {
        scope.spawn(|| {
            let request =
                format!("POST /v1/records/prediction?subject={TRIAGE}&person=user&erasable=true");
            while !is_done.load(SeqCst) {
                let number = recorded.load(SeqCst);
                let line = format!("{{\"user\":\"person-{number}\",\"score\":1}}");
                assert_eq!(server.request(&request, &records, &line).0, 200);
                recorded.fetch_add(1, SeqCst);
            }
        });
        scope.spawn(|| {
            for number in (0..8).take_while(|_| !is_done.load(SeqCst)) {
                assert_eq!(propose(server, &proposes, &format!("load-{number}")).0, 200);
            }
        });
        wait_until("there is load", || recorded.load(SeqCst) >= 5);
        let acknowledged = recorded.load(SeqCst);
        let made = run_now(place, &format!("backup {} --with-keys", archive.display()));
        is_done.store(true, SeqCst);
        made.exits(0);
        acknowledged
    });
    (archive, acknowledged)
}

/// Checks that the records verify, name what was lost, and can be anchored and reported again.
fn assert_records_go_on(place: &Place, member: &str, kept: u64, anchored: u64) {
    json(place, "verify");
    let verified = json(place, "records verify");
    let restore = &verified["restores"][0];
    assert_eq!(
        (&restore["kept"], &restore["anchored"]),
        (&kept.into(), &anchored.into())
    );
    assert_eq!(verified["key_warnings"], Value::Null);
    let found = run_now(place, "records find --person person-4").exits(0);
    assert!(found.stdout.contains("score"), "{found:?}");

    record(place, "after");
    run_now(place, &format!("records anchor --as {member}")).exits(0);
    let verified = json(place, "records verify");
    assert_eq!(verified["anchored"], verified["records"]);
    assert_eq!(
        json(place, "status")["completeness"]["lost"],
        anchored - kept
    );
    run_now(place, "report --since 2020-01-01 --out report.html").exits(0);
    let report = fs::read_to_string(place.path("report.html")).unwrap();
    let loss = format!("including {} anchored record", anchored - kept);
    assert!(
        report.contains(&loss) && !report.contains("not counted"),
        "{report}"
    );
}

/// Records something and anchors it, and returns the number of records.
fn record_and_anchor(place: &Place, member: &str) -> u64 {
    record(place, "lost");
    run_now(place, &format!("records anchor --as {member} --wait 60")).exits(0);
    json(place, "records verify")["anchored"].as_u64().unwrap()
}

#[test]
fn a_restored_host_signs_nothing_until_its_replica_has_returned_a_revocation() {
    let (host, restored, address) = (recent_group(), Place::empty(), lasting_address());
    decide(&host, &format!("authorize-model {TRIAGE}"));
    let server = Server::start_at(&host, &address, "--sign-as ada --access tokens");
    let replica = replica_of(&host, &server);
    await_check(&replica, "", 0);
    let (archive, acknowledged) = back_up_under_load(&host, &server, "ada", &restored);
    let anchored = record_and_anchor(&host, "ada");
    decide(&host, &format!("revoke-model {TRIAGE}"));
    await_check(&replica, "", 3);
    drop((server, host));

    let report = json(&restored, &format!("restore {}", archive.display()));
    assert_eq!(report["waits_for"], serde_json::json!(["bea"]));
    let kept = report["records"].as_u64().unwrap();
    assert!((acknowledged..anchored).contains(&kept), "{report}");
    let journals = contents(&restored.path(KEYS).join("journal"));
    let server = Server::start_at(&restored, &address, "--access tokens");
    for line in [
        &format!("check {TRIAGE}"),
        "propose authorize-model early --title T --as ada",
    ] {
        assert_eq!(error_code(&restored, line), "restore.waiting");
    }
    let secret = token(&restored, "--scope read");
    assert_eq!(server.request_text("GET /readyz", &secret, "").0, 503);
    let (status, problem) = server.request("GET /v1/checkpoint", &secret, "");
    assert_eq!((status, &problem["code"]), (503, &"restore.waiting".into()));
    let now = contents(&restored.path(KEYS).join("journal"));
    assert!(
        now.iter()
            .all(|(path, text)| *text == journals.get(path).cloned().unwrap_or_default())
    );

    wait_until("the replica has reported", || {
        run_now(&replica, "status");
        let code = run_now(&restored, &format!("check {TRIAGE}")).code;
        assert_ne!(code, 0, "the revoked model is allowed again");
        code == 3 && json(&restored, "status")["health"]["state"] == "ok"
    });
    decide(&restored, &format!("authorize-model {TRIAGE}"));
    await_check(&replica, "", 0);
    assert_eq!(json(&replica, "status")["health"]["state"], "ok");
    drop(server);
    assert_records_go_on(&restored, "ada", kept, anchored);
}

#[test]
fn a_restored_replica_allows_and_signs_nothing_until_it_has_heard_from_the_host() {
    let (host, restored, address) = (recent_group(), Place::empty(), lasting_address());
    decide(&host, &format!("authorize-model {TRIAGE}"));
    decide(&host, "authorize-model urn:model:other");
    let server = Server::start_at(&host, &address, "");
    let replica = replica_of(&host, &server);
    let own_server = Server::start(&replica, "--sign-as bea");
    let (archive, acknowledged) = back_up_under_load(&replica, &own_server, "bea", &restored);
    drop(own_server);
    let anchored = record_and_anchor(&replica, "bea");
    decide(&host, &format!("revoke-model {TRIAGE}"));
    drop((server, replica));

    let report = json(&restored, &format!("restore {}", archive.display()));
    let kept = report["records"].as_u64().unwrap();
    assert!((acknowledged..anchored).contains(&kept), "{report}");
    for line in [
        &format!("check {TRIAGE}"),
        "propose authorize-model early --title T",
    ] {
        assert_eq!(error_code(&restored, line), "restore.waiting");
    }
    // An emergency does not wait.
    let stop = run_now(
        &restored,
        "stop urn:model:other --freeze --reason Test --json",
    )
    .json();
    assert_eq!(stop["stopped"], true, "{stop}");

    let _server = Server::start_at(&host, &address, "");
    wait_until("the replica is healthy", || {
        json(&restored, "status")["health"]["state"] == "ok"
    });
    await_check(&restored, "", 3);
    assert_eq!(
        error_code(&restored, "restore --discard-history"),
        "restore.has-peers"
    );
    assert_records_go_on(&restored, "bea", kept, anchored);
}

/// Backs a host and its replica up, revokes the model, and loses the host and the replica's `lost` directories. Then
/// checks that the host stays unavailable, because the replica can tell that entries are missing, until those are given
/// up.
fn restore_everyone(lost: &[&str]) {
    let (host, restored, address) = (recent_group(), Place::empty(), lasting_address());
    decide(&host, &format!("authorize-model {TRIAGE}"));
    let server = Server::start_at(&host, &address, "");
    let replica = replica_of(&host, &server);
    await_check(&replica, "", 0);
    let archive = restored.path("backup.tar.gz");
    json(&host, &format!("backup {} --with-keys", archive.display()));
    json(&replica, "backup backup.tar.gz --with-keys");
    decide(&host, &format!("revoke-model {TRIAGE}"));
    await_check(&replica, "", 3);
    json(&replica, "status");
    drop((server, host));
    for directory in lost {
        fs::remove_dir_all(replica.path(directory)).unwrap();
    }

    json(&restored, "restore backup.tar.gz");
    // With bea's machine key, the host would take her replica's messages for its own.
    for file in ["machines/bea.pem", "machines/bea.pub.json"] {
        fs::remove_file(restored.path(KEYS).join(file)).unwrap();
    }
    let report = json(&replica, "restore backup.tar.gz");
    assert!(report["missing"].is_string(), "{report}");
    let _server = Server::start_at(&restored, &address, "");
    let check = format!("check {TRIAGE}");
    wait_until("the host names the missing entries", || {
        run_now(&replica, "status");
        for place in [&replica, &restored] {
            assert_ne!(run_now(place, &check).code, 0, "the revocation is undone");
        }
        let warning = json(&restored, "status")["health"]["warning"].to_string();
        warning.contains("waiting for bea, which has seen")
    });
    assert_eq!(error_code(&restored, &check), "restore.waiting");

    run_now(&replica, "restore --discard-history").exits(0);
    await_check(&restored, "", 0);
    await_check(&replica, "", 0);
    decide(&restored, &format!("revoke-model {TRIAGE}"));
    await_check(&replica, "", 3);
}

#[test]
fn a_restored_host_waits_for_entries_that_a_restored_replica_has_cosigned() {
    restore_everyone(&[LEDGER, ".local/state/althing"]);
}

#[test]
fn a_restored_host_waits_for_entries_that_a_restored_replica_has_pinned() {
    restore_everyone(&[LEDGER, KEYS]);
}

#[test]
fn the_operator_ends_the_wait_for_a_replica_that_is_gone() {
    let (host, restored) = (recent_group(), Place::empty());
    decide(&host, &format!("authorize-model {TRIAGE}"));
    let server = Server::start(&host, "");
    await_check(&replica_of(&host, &server), "", 0);
    let archive = restored.path("backup.tar.gz");
    json(&host, &format!("backup {} --with-keys", archive.display()));
    drop(server);

    json(&restored, "restore backup.tar.gz");
    let _server = Server::start(&restored, "");
    let warning = json(&restored, "status")["health"]["warning"].to_string();
    assert!(warning.contains("waiting for bea"), "{warning}");
    run_now(&restored, "host resume").exits(0);
    await_check(&restored, "", 0);
    decide(&restored, &format!("revoke-model {TRIAGE}"));
}

#[test]
fn a_host_without_replicas_goes_on_from_a_backup_made_under_load() {
    let (host, restored) = (recent_group(), Place::empty());
    decide(&host, &format!("authorize-model {TRIAGE}"));
    let server = Server::start(&host, "--sign-as ada");
    let (archive, acknowledged) = back_up_under_load(&host, &server, "ada", &restored);
    drop((server, host));

    let report = json(&restored, &format!("restore {}", archive.display()));
    assert!(report["records"].as_u64().unwrap() >= acknowledged);
    assert_eq!(report["waits_for"], serde_json::json!([]));
    let _server = Server::start(&restored, "");
    await_check(&restored, "", 0);
    decide(&restored, &format!("revoke-model {TRIAGE}"));
    json(&restored, "verify");
    assert_eq!(
        json(&restored, "records verify")["restores"][0]["kept"],
        report["records"]
    );
}

#[test]
fn the_original_can_be_retired_with_the_first_command_after_a_restore() {
    let (host, restored) = (recent_group(), Place::empty());
    let _server = Server::start(&host, "");
    wait_until("the host has enrolled", || {
        let files = fs::read_dir(host.path(LEDGER).join("confirmations-v1"));
        files.is_ok_and(|mut files| files.next().is_some())
    });
    // This waits for the server to finish the round in which it enrolled.
    json(&host, "leases");
    let archive = restored.path("backup.tar.gz");
    json(&host, &format!("backup {} --with-keys", archive.display()));

    let report = json(&restored, &format!("restore {}", archive.display()));
    let original = report["original_id"].as_str().unwrap();
    let leases = json(&restored, &format!("leases --clear {original}"));
    assert_eq!(leases["cleared"], 1);

    // Until then, the status asks for it.
    let second = Place::empty();
    json(&second, &format!("restore {}", archive.display()));
    let is_listed = || kinds(&json(&second, "status")).contains("original_not_retired");
    assert!(is_listed());
    let text = run_now(&second, "status").stdout;
    let command = text
        .lines()
        .find_map(|line| line.split_once("althing leases --clear "));
    json(&second, &format!("leases --clear {}", command.unwrap().1));
    assert!(!is_listed());
}

/// A host without replicas that has signed a revocation, and a backup and a copy of its directory from before that.
fn lone_host_with_later_signature() -> Place {
    let place = recent_group();
    decide(&place, &format!("authorize-model {TRIAGE}"));
    run_now(&place, "checkpoint create --as ada").exits(0);
    json(&place, "backup backup.tar.gz");
    copy_dir(&place.path(LEDGER), &place.path("snapshot"));
    decide(&place, &format!("revoke-model {TRIAGE}"));
    run_now(&place, "checkpoint create --as ada").exits(0);
    fs::remove_dir_all(place.path(LEDGER)).unwrap();
    place
}

#[test]
fn a_newer_journal_is_kept_until_the_operator_gives_its_entries_up() {
    let place = lone_host_with_later_signature();
    let journal = contents(&place.path(KEYS).join("journal"));
    let report = json(&place, "restore backup.tar.gz");
    assert!(
        report["missing"].as_str().unwrap().contains("has signed"),
        "{report}"
    );
    let now = contents(&place.path(KEYS));
    assert!(journal.iter().all(|(path, text)| now[path] == *text));
    assert_ne!(run_now(&place, &format!("check {TRIAGE}")).code, 0);

    json(&place, "restore --discard-history");
    run_now(&place, &format!("check {TRIAGE}")).exits(0);
    decide(&place, "authorize-model urn:model:other");
    run_now(&place, "checkpoint create --as ada").exits(0);
}

#[test]
fn a_server_consults_its_journal_before_its_first_answer() {
    let place = lone_host_with_later_signature();
    fs::rename(place.path("snapshot"), place.path(LEDGER)).unwrap();
    run_now(&place, "verify --forget").exits(0);
    let secret = token(&place, "--scope read");
    let (status, problem) = Server::start(&place, "").request("GET /readyz", &secret, "");
    assert_eq!((status, &problem["code"]), (503, &"host.behind".into()));
}

#[test]
fn records_from_a_disk_snapshot_count_as_altered_until_the_restore_is_declared() {
    let place = recent_group();
    record(&place, "kept");
    let records = place.path(LEDGER).join("records");
    copy_dir(&records, &place.path("snapshot"));
    record_and_anchor(&place, "ada");
    fs::remove_dir_all(&records).unwrap();
    copy_dir(&place.path("snapshot"), &records);
    record(&place, "diverged");
    assert_eq!(error_code(&place, "records verify"), "records.other");

    json(&place, "restore --in-place");
    assert_eq!(json(&place, "records verify")["restores"][0]["anchored"], 2);

    // A restore excuses nothing that happens after it.
    fs::remove_dir_all(place.path("snapshot")).unwrap();
    copy_dir(&records, &place.path("snapshot"));
    record_and_anchor(&place, "ada");
    fs::remove_dir_all(&records).unwrap();
    copy_dir(&place.path("snapshot"), &records);
    assert_eq!(error_code(&place, "records verify"), "records.other");
}

/// The files below `dir` with their modes, by their relative paths, without locks.
fn lasting_files(dir: &Path) -> Vec<(PathBuf, u32, Vec<u8>)> {
    let mut files = Vec::new();
    for (path, content) in contents(dir) {
        let mode = fs::metadata(&path).unwrap().permissions().mode() & 0o777;
        let path = path.strip_prefix(dir).unwrap().to_owned();
        if !path.to_string_lossy().to_lowercase().contains("lock") || content.len() > 16 {
            files.push((path, mode, content));
        }
    }
    files
}

#[test]
fn every_file_comes_back_through_a_pipe_and_keys_only_on_request() {
    let (place, restored) = (recent_group(), Place::empty());
    decide(&place, &format!("authorize-model {TRIAGE}"));
    token(&place, "--scope read");
    run_now(&place, "checkpoint create --as ada").exits(0);
    run_now(&place, "invite Ethics --url https://board.example").exits(0);
    run_now(&place, &format!("block {TRIAGE}")).exits(0);
    run_now(&place, "records verify").exits(0);
    // Longer than what is read at once.
    place.file("althing-ledger/operator.jsonl", "{}\n".repeat(400_000));
    let before = lasting_files(&place.path(LEDGER));
    let dir_mode = fs::metadata(place.path(LEDGER))
        .unwrap()
        .permissions()
        .mode();
    apply_fs_group(&place.path(LEDGER));
    let archive = place.command("backup -").output().unwrap();
    assert!(
        archive.status.success(),
        "{:?}",
        String::from_utf8_lossy(&archive.stderr)
    );

    restored.file("piped", archive.stdout);
    let mut restore = restored.command("restore - --json");
    restore.stdin(fs::File::open(restored.path("piped")).unwrap());
    let report = ran("restore -", restore.output().unwrap()).exits(0).json();
    assert_eq!(report["has_keys"], false);
    let dir = fs::metadata(restored.path(LEDGER)).unwrap();
    assert_eq!(dir.permissions().mode() & 0o777, dir_mode & 0o777);
    let after = lasting_files(&restored.path(LEDGER));
    for (path, mode, content) in before {
        let found = after.iter().find(|(other, ..)| *other == path);
        let (_, new_mode, new_content) = found.unwrap_or_else(|| panic!("{path:?} is missing"));
        if path.ends_with("confirming.json") {
            // A restore adds the installation that it came from.
            let mut new: Value = serde_json::from_slice(new_content).unwrap();
            assert!(
                new["content"]
                    .as_object_mut()
                    .unwrap()
                    .remove("restored_from")
                    .is_some(),
                "{new}"
            );
            assert_eq!(new, serde_json::from_slice::<Value>(&content).unwrap());
        } else {
            assert!(new_content.starts_with(&content), "{path:?}");
        }
        assert_eq!(new_mode & !mode, 0, "{path:?} is more open than it was");
    }
    let journals = |place: &Place| lasting_files(&place.path(KEYS).join("journal"));
    assert!(!journals(&place).is_empty() && journals(&restored) == journals(&place));
    assert!(
        contents(restored.dir.path())
            .keys()
            .all(|path| path.extension().is_none_or(|it| it != "pem"))
    );
    run_now(&restored, &format!("check {TRIAGE}")).exits(3);
}

#[test]
fn an_old_copy_of_the_keys_gets_the_journal_of_the_backup() {
    let (place, restored) = (recent_group(), Place::empty());
    decide(&place, "authorize-model urn:model:one");
    copy_dir(&place.path(KEYS), &restored.path(KEYS));
    decide(&place, "authorize-model urn:model:two");
    json(
        &place,
        &format!("backup {}", restored.path("backup.tar.gz").display()),
    );
    json(&restored, "restore backup.tar.gz --journal volume");
    let found = lasting_files(&restored.path("volume/journal"));
    for journal in lasting_files(&place.path(KEYS).join("journal")) {
        assert!(found.contains(&journal), "{:?}", journal.0);
    }
}

#[test]
fn a_refused_restore_changes_nothing() {
    let (place, target) = (recent_group(), Place::empty());
    record(&place, "anna");
    json(&place, "backup backup.tar.gz --with-keys");
    let good = fs::read(place.path("backup.tar.gz")).unwrap();
    let mode = fs::metadata(place.path("backup.tar.gz"))
        .unwrap()
        .permissions()
        .mode();
    assert_eq!(mode & 0o777, 0o600);
    let mut flipped = good.clone();
    flipped[good.len() / 2] ^= 1;
    run_now(&target, "key new ada").exits(0);
    for (archive, expected) in [
        (&good[..good.len() - 1], "backup.damaged"),
        (&flipped[..], "backup.damaged"),
        (b"not an archive", "backup.damaged"),
        (&good[..], "key.exists"),
    ] {
        target.file("backup.tar.gz", archive);
        let before = contents(target.dir.path());
        assert_eq!(error_code(&target, "restore backup.tar.gz"), expected);
        assert!(contents(target.dir.path()) == before, "{expected}");
        assert!(!target.path(LEDGER).exists());
    }
    let before = contents(place.dir.path());
    assert_eq!(
        error_code(&place, "restore backup.tar.gz"),
        "restore.not-empty"
    );
    assert!(contents(place.dir.path()) == before);
}

#[test]
fn a_restore_recognizes_only_its_own_archive_and_options() {
    let place = recent_group();
    decide(&place, "authorize-model triage");
    let restore = |archive: &str| format!("restore {archive} --ledger new");
    let repeat = restore("first.tar.gz --moved");
    json(&place, "backup first.tar.gz --final");
    json(&place, &repeat);

    // The move is cancelled. A block changes the installation, but not its last entry.
    json(&place, "restore --in-place --moved");
    json(&place, "block triage");
    json(&place, "backup second.tar.gz --final");

    let before = contents(place.dir.path());
    assert!(json(&place, &repeat)["restored_at"].is_string());
    for other in ["second.tar.gz --moved", "first.tar.gz"] {
        assert_eq!(error_code(&place, &restore(other)), "restore.not-empty");
    }
    assert!(contents(place.dir.path()) == before);

    // Earlier releases leave no note.
    fs::remove_file(place.path("new/restored-from.json")).unwrap();
    assert_eq!(error_code(&place, &repeat), "restore.not-empty");

    // The way out that the hint gives.
    fs::rename(place.path("new"), place.path("aside")).unwrap();
    let second = restore("second.tar.gz --moved");
    json(&place, &second);
    run_now(&place, "check triage --ledger new").exits(3);

    json(&place, &second);
    json(&place, "backup third.tar.gz --final --ledger new");
    assert_eq!(error_code(&place, &second), "restore.not-empty");
}

#[test]
fn a_refusal_says_that_the_place_has_more_entries_than_the_archive() {
    let place = recent_group();
    record(&place, "anna");
    let old = json(&place, "backup old.tar.gz");
    json(&place, "restore old.tar.gz --ledger old");
    decide(&place, "authorize-model triage");
    let new = json(&place, "backup new.tar.gz");
    json(&place, "restore new.tar.gz --ledger new");
    let refusal = |arguments: &str| {
        let printed = run_now(&place, &format!("restore {arguments} --json")).json();
        assert_eq!(printed["error"]["code"], "restore.not-empty");
        printed
    };

    for arguments in ["old.tar.gz", "old.tar.gz --ledger new"] {
        let printed = refusal(arguments);
        assert_eq!(printed["entries"], new["entries"], "{printed}");
        assert_eq!(printed["archive_entries"], old["entries"], "{printed}");
    }
    for arguments in ["new.tar.gz", "new.tar.gz --ledger old"] {
        assert!(refusal(arguments)["entries"].is_null());
    }
}

#[test]
fn cancelling_a_move_never_restores_a_snapshot() {
    let place = recent_group();
    record(&place, "anna");
    let cancel = "restore --in-place --moved";
    let refusal = || {
        let before = contents(place.dir.path());
        let error = run_now(&place, &format!("{cancel} --json")).exits(1).json()["error"].take();
        assert_eq!(error["code"], "restore.not-final");
        assert!(contents(place.dir.path()) == before);
        error["message"].to_string()
    };

    json(&place, "backup first.tar.gz --final");
    let screen = run_now(&place, cancel).exits(0).stdout;
    assert!(screen.says("must never be started"), "{screen}");
    assert!(refusal().contains("no move to cancel"));

    // This time the new installation is used.
    json(&place, "backup second.tar.gz --final");
    json(&place, "restore second.tar.gz --moved --ledger new");
    json(
        &place,
        "propose authorize-model triage --title T --as ada --ledger new",
    );
    assert!(refusal().contains("stays disabled"));
    // The way out that the hint gives.
    assert!(json(&place, "restore --in-place")["missing"].is_string());
}

#[test]
fn a_backup_replaces_an_archive_and_no_other_file() {
    let place = recent_group();
    place.file("secret.pem", "a key");
    assert_eq!(
        error_code(&place, "backup secret.pem"),
        "backup.destination"
    );
    assert_eq!(fs::read(place.path("secret.pem")).unwrap(), b"a key");
    json(&place, "backup backup.tar.gz");
    json(&place, "backup backup.tar.gz");
}

#[test]
fn a_damaged_installation_does_not_replace_its_last_backup() {
    let place = recent_group();
    record(&place, "anna");
    json(&place, "backup backup.tar.gz");
    let good = fs::read(place.path("backup.tar.gz")).unwrap();
    assert_eq!(
        error_code(&place, "backup althing-ledger/backup"),
        "backup.destination"
    );
    for chain in ["records/ledger", "ledger"] {
        let path = place
            .path(LEDGER)
            .join(chain)
            .join("00000000000000000001.jsonl");
        let text = fs::read_to_string(&path).unwrap();
        fs::write(&path, text.replacen("\":\"20", "\":\"21", 1)).unwrap();
        run_now(&place, "backup backup.tar.gz").exits(10);
        assert!(fs::read(place.path("backup.tar.gz")).unwrap() == good);
        fs::write(&path, text).unwrap();
    }
}
