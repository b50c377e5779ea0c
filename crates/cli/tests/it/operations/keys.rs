//! Keys in a secret mount, and passphrase changes.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};

use super::{KEYS, await_check, contents, decide, recent_group, replica_of, run_now};
use crate::harness::{Place, TRIAGE};
use crate::server::Server;

#[test]
fn a_replica_follows_and_signs_with_keys_laid_out_as_a_kubernetes_secret() {
    let host = recent_group();
    decide(&host, &format!("authorize-model {TRIAGE}"));
    let server = Server::start(&host, "--access tokens");
    let replica = replica_of(&host, &server);
    let mount = replica.path("secret");
    fs::create_dir(&mount).unwrap();
    fs::rename(replica.path(KEYS), mount.join("..1")).unwrap();
    symlink("..1", mount.join("..data")).unwrap();
    for name in ["bea.pem", "bea.pub.json", "machines", "journal"] {
        symlink(format!("..data/{name}"), mount.join(name)).unwrap();
    }
    for dir in ["", "..1", "machines"] {
        fs::set_permissions(mount.join(dir), Permissions::from_mode(0o755)).unwrap();
    }
    let mounted = contents(&mount);
    for file in mounted.keys() {
        fs::set_permissions(file, Permissions::from_mode(0o440)).unwrap();
    }

    let options = "--keys secret --journal volume";
    await_check(&replica, options, 0);
    run_now(
        &replica,
        &format!("propose authorize-model urn:model:other --title T --approve {options}"),
    )
    .exits(0);
    decide(&host, &format!("revoke-model {TRIAGE}"));
    await_check(&replica, options, 3);
    assert!(contents(&mount) == mounted);
    let mut inherited = 0;
    for (path, journal) in contents(&replica.path("volume")) {
        let earlier =
            fs::read(mount.join("journal").join(path.file_name().unwrap())).unwrap_or_default();
        assert!(journal.starts_with(&earlier));
        inherited += earlier.len();
    }
    assert!(inherited > 0);
}

#[test]
fn a_passphrase_is_set_changed_and_removed() {
    let place = Place::empty();
    place.ok("key new ada");
    let original = fs::read(place.path(KEYS).join("ada.pem")).unwrap();
    for (name, text) in [("one", "first\r\n"), ("two", "second"), ("empty", "\n")] {
        place.file(name, text);
    }
    for (options, code) in [
        ("", 4),
        ("--new-passphrase-file empty", 4),
        ("--new-passphrase-file one", 0),
        ("--remove", 4),
        ("--passphrase-file one --new-passphrase-file two", 0),
        ("--passphrase-file one --remove", 4),
        ("--passphrase-file two --remove", 0),
    ] {
        place
            .run(&format!("key passphrase ada {options}"))
            .exits(code);
    }
    assert_eq!(
        fs::read(place.path(KEYS).join("ada.pem")).unwrap(),
        original
    );
}

#[test]
fn a_key_is_imported_from_a_file_saved_on_windows() {
    let place = Place::empty();
    let created = place.json("key new ada");
    let pem = fs::read_to_string(place.path(KEYS).join("ada.pem")).unwrap();
    place.file(
        "saved.pem",
        format!("\u{feff}{pem}\n").replace('\n', "\r\n"),
    );
    assert_eq!(
        place.json("key import copy saved.pem")["node"],
        created["node"]
    );
    place.run("key import ada saved.pem").exits(1);
}

#[test]
fn a_passphrase_file_encrypts_a_new_or_imported_key() {
    let place = Place::empty();
    place.file("phrase", "correct horse\n");
    assert_eq!(place.json("key new plain")["encrypted"], false);
    for line in [
        "new one",
        &format!("import two {KEYS}/plain.pem --keys other"),
    ] {
        let created = place.json(&format!("key {line} --passphrase-file phrase"));
        let file = format!(
            "{}/{}.pem",
            created["directory"].as_str().unwrap(),
            created["name"].as_str().unwrap()
        );
        assert!(
            fs::read_to_string(place.path(&file))
                .unwrap()
                .contains("ENCRYPTED")
        );
    }
}
