//! Damage to each file of an installation. The files are found by listing, so a new one is covered at once.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{KEYS, contents, decide, recent_group, replica_of, run_now, token};
use crate::harness::{Place, Ran, copy_dir, new_key, ran, words};
use crate::server::Server;
use crate::support::is_full_sweep;

/// Root can read any file, so it runs the commands as this user.
const USER: u32 = 1_000_124;

const RECORD: &str = "record prediction row.json";
const STOP: &str = "stop urn:model:running --revoke --reason Test --as bea";
const WAYS_OUT: [&str; 9] = [
    "backup",
    "permissions",
    "rebuilt",
    "aside",
    "althing verify",
    "althing join",
    "althing host stand",
    "repeat",
    "copy them",
];

#[derive(Debug, Clone, Copy, PartialEq)]
enum Damage {
    Empty,
    CutShort,
    Unreadable,
}

impl Damage {
    fn apply(self, file: &Path) {
        let content = fs::read(file).unwrap();
        match self {
            Self::Empty => fs::write(file, ""),
            Self::CutShort => fs::write(file, &content[..content.len() / 2]),
            Self::Unreadable => fs::set_permissions(file, Permissions::from_mode(0o000)),
        }
        .unwrap();
    }
}

/// An installation that can be put back as it was. It keeps its path, because heads are pinned by path.
struct Subject {
    place: Place,
    saved: Place,
    program: PathBuf,
}

impl Subject {
    fn of(place: Place) -> Self {
        let saved = Place::empty();
        copy_dir(place.dir.path(), &saved.path("home"));

        // The build directory may be closed to another user.
        let built =
            std::env::var("ALTHING").unwrap_or_else(|_| env!("CARGO_BIN_EXE_althing").into());
        let program = saved.path("althing");
        if fs::hard_link(&built, &program).is_err() {
            fs::copy(&built, &program).unwrap();
        }
        fs::set_permissions(saved.dir.path(), Permissions::from_mode(0o755)).unwrap();
        Self {
            place,
            saved,
            program,
        }
    }

    fn reset(&self) {
        let home = self.place.dir.path();
        fs::remove_dir_all(home).unwrap();
        copy_dir(&self.saved.path("home"), home);
        if rustix::process::geteuid().is_root() {
            hand_over(home);
        }
    }

    fn run(&self, line: &str) -> Ran {
        let home = self.place.dir.path();
        let mut command = Command::new(&self.program);
        command
            .args(words(line))
            .env_clear()
            .env("HOME", home)
            .current_dir(home);
        if rustix::process::geteuid().is_root() {
            command.uid(USER).gid(USER);
        }
        ran(line, command.output().unwrap())
    }

    /// Damages each file in each way, and compares what the commands do with and without the damage.
    fn sweep(&self, commands: &[&str]) {
        self.reset();
        let mut files = contents(self.place.dir.path());
        files.remove(&self.place.path("row.json"));
        let intact = Vec::from_iter(commands.iter().map(|line| self.run(line)));
        for ran in &intact {
            assert!(!ran.stderr.contains("error: "), "{ran:?}");
            assert!(ran.code != 0 || !ran.line.starts_with("check"), "{ran:?}");
        }

        let mut faults = Vec::new();
        for (index, (file, content)) in files.iter().enumerate() {
            let mut damages = vec![Damage::Unreadable];
            if !content.is_empty() {
                damages.extend([Damage::Empty, Damage::CutShort]);
            }
            if !is_full_sweep() {
                // The sample damages about half of the files, each in one way.
                damages = Vec::from_iter(damages.get(index % 6).copied());
            }
            for damage in damages {
                self.reset();
                damage.apply(file);
                for Ran { line, code, .. } in &intact {
                    let ran = self.run(line);
                    if let Some(fault) = fault_of(&ran, *code, file, damage) {
                        faults.push(format!(
                            "{damage:?} {}: `{line}` {fault}: {:?}",
                            file.display(),
                            ran.stderr
                        ));
                    }
                }
            }
        }
        assert!(faults.is_empty(), "{}", faults.join("\n"));
    }
}

fn hand_over(path: &Path) {
    chown(path, Some(USER), Some(USER)).unwrap();
    for entry in fs::read_dir(path).into_iter().flatten() {
        hand_over(&entry.unwrap().path());
    }
}

fn fault_of(ran: &Ran, usual: i32, file: &Path, damage: Damage) -> Option<&'static str> {
    let name = file.file_name().unwrap().to_str().unwrap();
    let is_in = |dir| file.parent().unwrap().ends_with(dir);
    let says = |text: &str| ran.stderr.contains(text);
    let is_empty_pin = damage == Damage::Empty && (is_in("paths") || is_in("ledgers"));
    // Damage to a chain is reported by entry, not by file.
    let is_broken_chain = is_in("ledger") && damage != Damage::Unreadable;

    if says("remove it") && !says("rebuilt") {
        Some("advises removing a file that is not rebuilt")
    } else if ran.code == usual && !says("error: ") {
        None
    } else if ran.code == 0 {
        Some("turns a no into a yes")
    } else if is_empty_pin || name.ends_with(".pub.json") {
        Some("fails for a file that it does not need")
    } else if !says(name) && !is_broken_chain {
        Some("does not name the file")
    } else if !WAYS_OUT.into_iter().any(says) {
        Some("gives no way out")
    } else {
        None
    }
}

/// A host and a replica, after decisions, a block, a run, records and an erasure.
fn lived_in() -> (Place, Place) {
    let host = recent_group();
    for model in ["running", "revoked", "blocked", "pending"] {
        decide(&host, &format!("authorize-model urn:model:{model}"));
    }
    let server = Server::start(&host, "--erasable");
    let replica = replica_of(&host, &server);
    revoke(&host, "revoked");
    run_now(&replica, "status");
    server.shut_down();

    new_key(host.dir.path(), "unused");
    token(&host, "--scope read");
    host.file(
        "row.json",
        r#"{"model":"urn:model:running","user":"ana","output":"secret"}"#,
    );
    for line in [
        "block urn:model:blocked --reason Test",
        "run urn:model:running -- /bin/sh -c :",
        RECORD,
        "records forget ana",
    ] {
        run_now(&host, line).exits(0);
    }
    run_now(&host, "status");

    // With the host down, this stop is complete but not recorded.
    for file in ["ada.pem", "ada.pub.json"] {
        fs::copy(host.path(KEYS).join(file), replica.path(KEYS).join(file)).unwrap();
    }
    revoke(&replica, "pending");
    (host, replica)
}

fn revoke(place: &Place, model: &str) {
    for member in ["ada", "bea"] {
        run_now(
            place,
            &format!("stop urn:model:{model} --revoke --reason Test --as {member}"),
        );
    }
}

#[test]
fn no_damaged_file_turns_a_no_into_a_yes_and_errors_name_it_and_a_way_out() {
    let (host, replica) = lived_in();
    std::thread::scope(|scope| {
        scope.spawn(|| Subject::of(replica).sweep(&["check urn:model:pending", STOP]));
        Subject::of(host).sweep(&[
            "check urn:model:revoked",
            "check urn:model:blocked",
            "token list",
            RECORD,
            STOP,
        ]);
    });
}

#[test]
fn a_pin_that_a_power_cut_has_emptied_is_replaced_with_a_warning() {
    let place = recent_group();
    let pins = contents(&place.path(".local/state/althing/paths"));
    let pin = pins.keys().next().unwrap();
    for length in [0, 200] {
        fs::write(pin, vec![0; length]).unwrap();
        let warning = run_now(&place, "grants").exits(0).stderr;
        assert!(warning.contains(pin.to_str().unwrap()), "{warning}");
        assert_eq!(run_now(&place, "grants").exits(0).stderr, "");
    }
    Damage::CutShort.apply(pin);
    assert_eq!(
        run_now(&place, "grants --json").json()["error"]["code"],
        "state.malformed"
    );
}

#[test]
fn lost_settings_refuse_records_until_the_operator_chooses_again() {
    let place = recent_group();
    decide(&place, "authorize-model urn:model:running");
    let record = |user| {
        place.file(
            "row.json",
            format!(r#"{{"model":"urn:model:running","user":"{user}"}}"#),
        );
        run_now(&place, RECORD)
    };
    Server::start(&place, "--erasable").shut_down();
    record("ana").exits(0);

    fs::remove_file(place.path("althing-ledger/records/settings.json")).unwrap();
    assert!(record("bo").exits(1).stderr.contains("settings.json"));
    Server::start(&place, "--erasable").shut_down();
    record("bo").exits(0);
}

#[test]
fn a_key_with_a_passphrase_signs_and_serves_without_its_public_files() {
    let place = Place::empty();
    place.file("secret", "a long passphrase");
    let run = |line| run_now(&place, &format!("{line} --passphrase-file secret")).exits(0);
    run("key new ada --passphrase");
    run("init --name Clinics --founder ada");
    run("propose authorize-model urn:model:running --title Test --approve");
    let public = run("key show ada").stdout;

    for file in ["ada.pub.json", "machines/ada.pub.json"] {
        Damage::Empty.apply(&place.path(KEYS).join(file));
    }
    assert_eq!(run("key show ada").stdout, public);
    run("stop urn:model:running --revoke --reason Test");
    assert_eq!(
        Server::start(&place, "").check("urn:model:running")["reason"],
        "revoked"
    );
}
