//! Damage, strangers' files, and machines that don't do their part.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::Write as _;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::process::Stdio;
use std::thread;

use crate::harness::{Place, copy_dir, ran};

#[test]
fn an_interrupted_write_is_no_damage_and_a_lost_end_is_found_out() {
    let place = Place::founded();
    place.propose("authorize-model did:example:triage");
    let whole = fs::read(place.segment()).unwrap();
    let mut file = OpenOptions::new()
        .append(true)
        .open(place.segment())
        .unwrap();
    file.write_all(br#"{"v":1,"seq":3,"#).unwrap();
    let torn = place.json("verify");
    assert_eq!(torn["problems"][0]["code"], "tail.torn");
    place.propose("authorize-model did:example:other");
    assert!(fs::read(place.segment()).unwrap().starts_with(&whole));
    assert_eq!(
        place.json("verify")["problems"].as_array().unwrap().len(),
        0
    );

    fs::write(place.segment(), &whole).unwrap();
    for command in [
        "status",
        "verify",
        "propose lift-freeze * --title T --as ada",
    ] {
        let told = place.run(command).exits(12);
        let told = told.stdout + &told.stderr;
        assert!(told.contains("expected 3 entries or more"), "{told}");
        assert!(told.contains("`althing verify --forget`"), "{told}");
    }
    fs::remove_dir_all(place.path("althing-ledger")).unwrap();
    place.run("status").exits(12);
    place.run("init --name New --founder ada").exits(12);
    place.ok("init --name New --founder ada --forget");
}

#[test]
fn g19_yesterdays_backup_is_not_believed() {
    let place = Place::founded();
    place.pass("authorize-model did:example:triage");
    let backup = fs::read(place.segment()).unwrap();
    let question = "check did:example:triage --kind model";
    place.ok(question);
    place.pass("revoke-model did:example:triage");
    place.run(question).exits(3);
    fs::write(place.segment(), backup).unwrap();
    for command in [question, "verify"] {
        place.run(command).exits(12);
    }
}

#[test]
fn what_is_no_ledger_is_left_alone() {
    let place = Place::founded();
    place.file("a-file", "text");
    fs::create_dir_all(place.path("photos/ledger")).unwrap();
    place.file("photos/ledger/cat.jpg", "cat");
    fs::create_dir(place.path("empty")).unwrap();
    symlink("nowhere", place.path("dangling")).unwrap();
    for (dir, code) in [
        ("a-file", "ledger.io"),
        ("photos", "ledger.not-initialized"),
        ("empty", "ledger.not-found"),
        ("dangling", "ledger.not-found"),
    ] {
        for command in [
            "status",
            "verify",
            "log",
            "vote 3f2a approve --as ada",
            "export",
        ] {
            let told = place
                .run(&format!("{command} --ledger {dir} --json"))
                .exits(1);
            assert_eq!(told.json()["error"]["code"], code, "{told:#?}");
        }
    }
    assert_eq!(
        fs::read(place.path("photos/ledger/cat.jpg")).unwrap(),
        b"cat"
    );
    assert_eq!(fs::read_dir(place.path("empty")).unwrap().count(), 0);
}

/// A file of any size costs a bounded amount of time and memory.
#[test]
fn files_that_are_too_large_are_refused() {
    let place = Place::founded();
    File::create(place.path("huge"))
        .unwrap()
        .set_len(100 << 20)
        .unwrap();
    for command in [
        "submit huge",
        "submit /dev/zero",
        "founding show huge",
        "init --from huge --ledger new",
        "init --name New --founder huge --ledger new",
        "propose update-policy huge --title T --as ada",
        "propose add-node huge --title T --as ada",
        "checkpoint verify huge",
        "check did:example:x --kind model --receipt huge",
    ] {
        let told = place.run(command);
        assert!([1, 2].contains(&told.code), "{told:#?}");
        assert!(told.stderr.contains("expected"), "{told:#?}");
        assert!(told.stderr.contains("at most"), "{told:#?}");
    }
}

#[test]
fn statements_travel_and_strangers_can_change_nothing_in_them() {
    let place = Place::founded();
    let id = place.propose("authorize-model did:example:triage");
    let ballot = place
        .ok(&format!("vote {id} reject --as bea --out -"))
        .stdout;
    let forged = ballot.replace("reject", "approve");
    let told = place.run_with("submit -", forged.as_bytes()).exits(11);
    assert!(told.stderr.contains("[statement.signature]"), "{told:#?}");
    let nested = "[".repeat(100_000);
    for garbage in ["", "{}", "null", "\0", &nested, &ballot[..ballot.len() / 2]] {
        place.run_with("submit -", garbage.as_bytes()).exits(2);
    }
    place.file("ballot.json", ballot);
    place.ok("submit ballot.json");
    let again = place.json("submit ballot.json");
    assert_eq!(again["results"][0]["recorded"], false);
}

#[test]
fn keys_that_others_can_read_sign_nothing() {
    let place = Place::founded();
    let key = place.path(".local/share/althing/keys/ada.pem");
    fs::set_permissions(&key, Permissions::from_mode(0o644)).unwrap();
    let told = place
        .run("propose lift-freeze * --title T --as ada")
        .exits(1);
    assert!(told.stderr.contains("run: chmod 600"), "{told:#?}");
}

/// The exit code says what was found or done, whatever becomes of the output.
#[test]
fn g18_output_that_nobody_takes_changes_no_answer() {
    let place = Place::founded();
    let full = || Stdio::from(OpenOptions::new().write(true).open("/dev/full").unwrap());
    for (command, code) in [
        ("log", 1),
        ("export", 1),
        ("verify", 0),
        ("check did:example:x --kind model", 3),
    ] {
        let command = format!("{command} --now {}", place.now());
        // macOS has no /dev/full.
        if cfg!(target_os = "linux") {
            let output = place.command(&command).stdout(full()).output().unwrap();
            let told = ran(&command, output);
            assert!(told.exits(code).stderr.contains("[output.io]"));
        }
        // A reader that closes the pipe has all the output that it wanted.
        let mut child = place.command(&command).spawn().unwrap();
        drop(child.stdout.take());
        let expected = if code == 1 { 0 } else { code };
        assert_eq!(child.wait().unwrap().code(), Some(expected), "{command}");
    }
}

#[test]
fn writers_take_turns() {
    let place = Place::founded();
    let now = place.now();
    thread::scope(|scope| {
        for name in ["ada", "bea", "cid", "dan"] {
            let line = format!(
                "propose authorize-agent did:example:{name} --title T --as {name} --now {now}"
            );
            let mut command = place.command(&line);
            scope.spawn(move || ran(&line, command.output().unwrap()).exits(0));
        }
    });
    assert_eq!(place.json("verify")["entries"], 5);
    let lock = File::open(place.path("althing-ledger/LOCK")).unwrap();
    lock.lock().unwrap();
    let told = place
        .run("propose authorize-agent did:example:x --title T --as ada --wait 0")
        .exits(1);
    assert!(told.stderr.contains("[ledger.in-use]"), "{told:#?}");
    place.ok("status");
}

/// Without a home nothing is remembered, but everything else works.
#[test]
fn a_service_without_a_home_can_ask() {
    let place = Place::founded();
    let line = format!("status --keys keys --state a-file --now {}", place.now());
    place.file("a-file", "");
    let told = ran(
        &line,
        place.command(&line).env_remove("HOME").output().unwrap(),
    )
    .exits(0);
    assert!(told.stderr.contains("can't be pinned"), "{told:#?}");
    assert_eq!(told.stderr.lines().count(), 1, "{told:#?}");
}

/// An entry with a wrong time would hold up every later one.
#[test]
fn after_a_long_silence_somebody_says_what_time_it_is() {
    let place = Place::founded();
    let line = "propose authorize-agent did:example:x --title T --as ada";
    let told = ran(line, place.command(line).output().unwrap()).exits(1);
    assert!(told.stderr.contains("[clock.unconfirmed]"), "{told:#?}");
    assert!(told.stderr.contains("confirm it with --now"), "{told:#?}");
    ran("status", place.command("status").output().unwrap()).exits(0);
}

/// Runs a command with the machine's own clock, and returns its JSON.
fn by_the_clock(place: &Place, line: &str) -> serde_json::Value {
    let output = place.command(line).arg("--json").output().unwrap();
    serde_json::from_str(&ran(line, output).exits(0).stdout).unwrap()
}

#[test]
fn a_freeze_gets_a_receipt_whatever_the_date_of_the_last_entry() {
    for (year, awaits_time) in [(2020, true), (2120, false)] {
        let place = Place::empty();
        place.ok("key new ada");
        for line in [
            "init --name N --founder ada",
            "propose authorize-model triage --title T --approve",
        ] {
            place.ok(&format!("{line} --now {year}-01-01T00:00:00Z"));
        }

        assert_eq!(
            by_the_clock(&place, "stop triage --freeze --reason Drift")["stopped"],
            true
        );
        let alerts = by_the_clock(&place, "status")["attention"].to_string();
        assert_eq!(alerts.contains("\"awaits_time\""), awaits_time, "{alerts}");
        if awaits_time {
            by_the_clock(&place, "host confirm-time");
        }
        by_the_clock(&place, "receipt create --stop triage --out -");

        let status = ran("status", place.command("status").output().unwrap());
        assert!(!status.stdout.contains("Open votes"), "{}", status.stdout);
        let line = "report --since 2020-01-01 --out -";
        let report = ran(line, place.command(line).output().unwrap()).exits(0);
        assert!(report.stdout.contains("Drift"));
    }
}

/// Every ballot is dated later than the last one that its key signed.
#[test]
fn a_clock_that_ran_ahead_keeps_nobody_from_voting() {
    let place = Place::founded();
    let id = place.propose("authorize-agent did:example:x");
    let late = format!("vote {id} approve --as ada --now 2031-01-01T00:00:00Z");
    for how in ["", "--out -"] {
        let told = place.run(&format!("{late} {how}")).exits(3);
        assert!(told.stderr.contains("[vote.over]"), "{told:#?}");
    }
    place.ok(&format!("vote {id} approve --as ada"));
}

/// Nothing from outside moves the cursor or changes colors.
#[test]
fn control_characters_are_shown_and_not_obeyed() {
    let place = Place::founded();
    let name = place.file("\u{1b}[2J", "{\"\u{1b}[2J\": 1}");
    for command in [
        "submit",
        "founding show",
        "checkpoint verify",
        "policy lint",
        "key show",
        "proposal show",
        "node show",
    ] {
        let told = place.run(&format!("{command} '{name}'"));
        assert_ne!(told.code, 0, "{told:#?}");
        assert!(
            !(told.stdout + &told.stderr).contains('\u{1b}'),
            "{command}"
        );
    }
}

/// An entry written to a copy would never reach the group.
#[test]
fn a_mere_copy_says_whose_it_is() {
    let (place, elsewhere) = (Place::founded(), Place::empty());
    let id = place.propose("authorize-model did:example:copied");
    copy_dir(
        &place.path("althing-ledger"),
        &elsewhere.path("althing-ledger"),
    );
    let keys = ".local/share/althing/keys";
    copy_dir(&place.path(keys), &elsewhere.path(keys));
    for file in ["ada.pem", "ada.pub.json"] {
        fs::remove_file(elsewhere.path(keys).join("machines").join(file)).unwrap();
    }
    let vote = format!("vote {id} approve --as bea");
    let refused = elsewhere
        .run(&format!("{vote} --now {}", place.now()))
        .exits(4);
    assert!(refused.stderr.contains("[ledger.copy]"), "{refused:#?}");
    assert!(
        refused.stderr.contains("ada writes the ledger"),
        "{refused:#?}"
    );
    // What is signed there can be recorded by the host.
    elsewhere.ok(&format!("{vote} --out ballot.json --now {}", place.now()));
    fs::copy(elsewhere.path("ballot.json"), place.path("ballot.json")).unwrap();
    place.ok("submit ballot.json");
}
