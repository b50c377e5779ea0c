//! Keys in a secret mount, and passphrase changes.

use std::fs;

use super::KEYS;
use crate::harness::Place;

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
