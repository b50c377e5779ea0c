//! What a killed restore leaves behind.

use std::fs;
use std::path::Path;

use super::{KEYS, Staging, list};
use althing::KeyStore;

/// A ledger directory's names, in the order in which they are moved.
const NAMES: [&str; 4] = ["LOCK", "records", "tokens.json", "ledger"];

/// Begins a restore whose files all have the given content.
fn unpacked(target: &Path, content: &str) -> Staging {
    let staging = Staging::begin(target, &[]).unwrap();
    fs::create_dir(staging.ledger()).unwrap();
    for name in NAMES {
        fs::write(staging.ledger().join(name), content).unwrap();
    }
    staging
}

/// Makes a restore fail when it comes to `name`.
fn stopped_at(target: &Path, name: &str) -> Staging {
    let staging = unpacked(target, "first");
    fs::create_dir(target.join(name)).unwrap();
    staging.finish().unwrap_err();
    fs::remove_dir(target.join(name)).unwrap();
    staging
}

fn kill(staging: Staging) {
    staging._lock.unlock().unwrap();
    std::mem::forget(staging);
}

fn is_refused(target: &Path) -> bool {
    Staging::begin(target, &[]).is_err_and(|error| error.message.contains("is not empty"))
}

#[test]
fn a_restore_that_ended_between_two_renames_can_be_repeated() {
    for name in NAMES {
        for end in [kill, drop] {
            let target = tempfile::tempdir().unwrap();
            let target = target.path();
            end(stopped_at(target, name));

            unpacked(target, "second").finish().unwrap();
            assert_eq!(list(target).unwrap().len(), NAMES.len());
            for name in NAMES {
                assert_eq!(fs::read(target.join(name)).unwrap(), b"second");
            }
        }
    }
}

#[test]
fn a_repeated_restore_keeps_files_that_it_did_not_move() {
    for name in ["notes.txt", "tokens.json", "ledger"] {
        let target = tempfile::tempdir().unwrap();
        let target = target.path();
        kill(stopped_at(target, "tokens.json"));
        fs::write(target.join(name), "mine").unwrap();

        assert!(is_refused(target), "{name}");
        assert_eq!(fs::read(target.join(name)).unwrap(), b"mine");
    }
}

#[test]
fn a_restore_that_was_killed_after_its_last_rename_is_not_taken_back() {
    let target = tempfile::tempdir().unwrap();
    let target = target.path();
    let staging = unpacked(target, "first");
    staging.finish().unwrap();
    kill(staging);
    assert!(is_refused(target));

    fs::remove_file(target.join("ledger")).unwrap();
    assert!(is_refused(target));
    assert!(target.join("records").exists());
}

#[test]
fn no_copy_of_a_key_is_left_once_it_is_installed() {
    let (target, keys) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let staging = unpacked(target.path(), "first");
    let copies = staging.dir().join(KEYS);
    fs::create_dir(&copies).unwrap();
    fs::write(copies.join("ada.pem"), "secret").unwrap();

    staging.install_keys(&KeyStore::new(keys.path())).unwrap();
    assert_eq!(fs::read(keys.path().join("ada.pem")).unwrap(), b"secret");
    assert!(!copies.exists());
}
