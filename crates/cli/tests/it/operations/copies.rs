//! An import or an export that fails allows nothing new, and stops nothing.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use crate::harness::{Place, copy_dir};

/// Runs a command whose files can't grow much beyond `bytes`, as on a full disk.
fn run_out_of_room(place: &Place, line: &str, bytes: u64) {
    let althing = place.command(line);
    let script = format!(
        "trap '' XFSZ; ulimit -f {}; exec \"$@\"",
        bytes.div_ceil(512)
    );
    let output = Command::new("/bin/sh")
        .args(["-c", &script, "-"])
        .arg(althing.get_program())
        .args(althing.get_args())
        .env_clear()
        .envs(
            althing
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        )
        .current_dir(place.dir.path())
        .output();
    assert!(!output.unwrap().status.success(), "{line}");
}

#[test]
#[cfg_attr(
    not(target_os = "linux"),
    ignore = "other shells count the limit in other units"
)]
fn an_interrupted_copy_allows_nothing_until_it_is_repeated() {
    for line in [
        "import althing-ledger --ledger new",
        "export --format segments new",
    ] {
        let place = Place::founded();
        place.pass("authorize-model kept");
        place.pass("authorize-model gone");
        copy_dir(&place.path("althing-ledger"), &place.path("shorter"));
        let room = fs::metadata(place.segment()).unwrap().len();
        place.pass("revoke-model gone");
        run_out_of_room(&place, line, room);

        // This machine has no pinned head that would show what is missing.
        let elsewhere = |line: &str| place.run(&format!("{line} --state other --json"));
        elsewhere("import shorter --ledger new").exits(0);
        for (line, code) in [
            ("check gone --ledger new", "ledger.unfinished"),
            ("import new --ledger third", "ledger.unfinished"),
            (
                "export --format segments third --ledger new",
                "ledger.unfinished",
            ),
            (
                "propose authorize-model m --title T --as ada --ledger new",
                "host.behind",
            ),
        ] {
            assert_eq!(elsewhere(line).json()["error"]["code"], code, "{line}");
        }

        place.ok(line);
        elsewhere("check gone --ledger new").exits(3);
        elsewhere("check kept --ledger new").exits(0);
    }
}

#[test]
#[cfg_attr(
    not(target_os = "linux"),
    ignore = "other shells count the limit in other units"
)]
fn an_interrupted_refresh_leaves_a_copy_as_it_was() {
    for line in [
        "import althing-ledger --ledger new",
        "export --format segments new",
    ] {
        let place = Place::founded();
        place.pass("authorize-model kept");
        place.ok(line);
        let segment = place.path("new/ledger/00000000000000000001.jsonl");
        fs::set_permissions(&segment, fs::Permissions::from_mode(0o660)).unwrap();
        place.pass("authorize-model added");
        place.pass("authorize-model gone");
        let room = fs::metadata(place.segment()).unwrap().len();
        place.pass("revoke-model gone");

        let allowed = || {
            ["kept", "added", "gone"].map(|model| {
                let check = format!("check {model} --ledger new --state other --json");
                place.run(&check).json()["allowed"].clone()
            })
        };
        run_out_of_room(&place, line, room);
        assert_eq!(allowed(), [true, false, false]);
        place.ok(line);
        assert_eq!(allowed(), [true, true, false]);
        assert_eq!(
            segment.metadata().unwrap().permissions().mode() & 0o777,
            0o660
        );
    }
}

#[test]
fn a_refused_copy_leaves_its_destination_as_it_was() {
    let source = Place::founded();
    source.pass("authorize-model other");
    source.pass("authorize-model triage");
    source.ok("block triage");
    let place = Place::founded();
    place.pass("authorize-model triage");

    let dir = place.path("althing-ledger");
    for line in ["import althing-ledger --ledger", "export --format segments"] {
        let refused = source.run(&format!("{line} {} --json", dir.display()));
        assert_eq!(refused.json()["error"]["code"], "import.other-history");
        assert_eq!(place.json("check triage")["allowed"], true);
        assert_eq!(place.json("status")["health"]["role"], "host");
    }
}
