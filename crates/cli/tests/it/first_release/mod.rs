//! Ledgers, keys and tokens from the first release.

mod migration;
mod reading;

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::harness::{KEYS, Place, copy_dir};
use crate::operations::contents;

const OLD_SEGMENT: &str = "old/ledger/00000000000000000001.jsonl";

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../tests/golden/first-release")
        .join(name)
}

fn read_json(path: PathBuf) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

/// What the first release's program left behind, with its ledger in `old`.
fn installation() -> Place {
    let place = Place::empty();
    copy_dir(&fixture("installation"), place.dir.path());
    // Git keeps no modes.
    for file in contents(place.dir.path()).keys() {
        fs::set_permissions(file, Permissions::from_mode(0o600)).unwrap();
        fs::set_permissions(file.parent().unwrap(), Permissions::from_mode(0o700)).unwrap();
    }
    copy_dir(&place.path("keys"), &place.path(KEYS));
    place
}

/// The named fields of each object in a list.
fn columns(list: &Value, names: &[&str]) -> Value {
    let row = |item: &Value| {
        names
            .iter()
            .map(|name| item[name].clone())
            .collect::<Value>()
    };
    list.as_array().unwrap().iter().map(row).collect()
}
