//! Unpacks the installations that each release wrote, and asks them what the release was asked.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File, Permissions};
use std::io::Read as _;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use serde_json::Value;
use xz4rust::XzReader;

use crate::harness::{Place, Ran};

/// Each has the installation `host`. From `ad2de4c` on, it has others only if their stored form changed.
pub const RELEASES: [&str; 14] = [
    "6b16a9d", "71ecadd", "a220609", "34711d8", "e7c9851", "8612b01", "f074793", "0bc1024",
    "ad2de4c", "827a5a4", "632cc54", "cfad85b", "4a474ce", "b88e2b5",
];

pub const ARCHIVE: &str = "fixtures.tar.xz";

/// Two hours after the fixtures were written.
pub const NOW: &str = "2025-02-01T03:00:00Z";

/// The contents of every archived file, by a path such as `6b16a9d/host/token`.
static FIXTURES: LazyLock<BTreeMap<PathBuf, Vec<u8>>> = LazyLock::new(|| {
    let mut files = BTreeMap::new();
    for release in RELEASES {
        let packed = File::open(releases_dir().join(release).join(ARCHIVE)).unwrap();
        let mut archive = tar::Archive::new(XzReader::new(packed));
        for mut entry in archive.entries().unwrap().map(Result::unwrap) {
            let mut contents = Vec::new();
            entry.read_to_end(&mut contents).unwrap();
            files.insert(Path::new(release).join(entry.path().unwrap()), contents);
        }
    }
    files
});

pub fn releases_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/golden/releases")
}

/// Unpacks one directory of an archive. It is made private, because secrets that others can read are refused.
pub fn restored(fixture: &str) -> Place {
    let is_archived = FIXTURES.keys().any(|path| path.starts_with(fixture));
    assert!(is_archived, "no archive has {fixture}");

    let place = Place::empty();
    fs::set_permissions(place.dir.path(), Permissions::from_mode(0o700)).unwrap();
    let mut private_dirs = DirBuilder::new();
    private_dirs.recursive(true).mode(0o700);

    for (path, contents) in FIXTURES.iter() {
        let Ok(relative) = path.strip_prefix(fixture) else {
            continue;
        };
        let target = place.dir.path().join(relative);
        private_dirs.create(target.parent().unwrap()).unwrap();
        fs::write(&target, contents).unwrap();
        fs::set_permissions(&target, Permissions::from_mode(0o600)).unwrap();
    }
    place
}

pub fn host(release: &str) -> Place {
    restored(&format!("{release}/host"))
}

pub fn run(host: &Place, line: &str) -> Ran {
    host.run(&format!("{line} --json --now {NOW}"))
}

/// Returns whether a field only repeated another under the first release's name.
fn was_doubled(path: &str, name: &str) -> bool {
    let command = path.split('[').next().unwrap_or_default();
    let is_listed = path.matches('.').count() == 1;
    match (command, name) {
        ("node list" | "node show cid", "did" | "status") => true,
        ("key list", "did" | "files") => true,
        ("proposal show did:example:open", "ballots") => true,
        ("authorization list", "subject" | "scope" | "not_before") => is_listed,
        _ => false,
    }
}

/// Objects may have gained fields, and previews may have gained warnings. Everything else must be equal.
fn assert_contains(found: &Value, expected: &Value, path: &str) {
    match (found, expected) {
        (Value::Object(found), Value::Object(expected)) => {
            for (name, expected) in expected {
                if was_doubled(path, name) {
                    continue;
                }
                assert!(found.contains_key(name), "{path}.{name} is missing");
                assert_contains(&found[name], expected, &format!("{path}.{name}"));
            }
        }
        (Value::Array(found), Value::Array(expected)) if found.len() == expected.len() => {
            for (index, (found, expected)) in found.iter().zip(expected).enumerate() {
                assert_contains(found, expected, &format!("{path}[{index}]"));
            }
        }
        (Value::Array(_), _) if path.ends_with(".preview.warnings") => {}
        _ => assert_eq!(found, expected, "{path}"),
    }
}

pub fn assert_same_answers(host: &Place, release: &str) {
    let answers = fs::read_to_string(releases_dir().join(release).join("answers.jsonl")).unwrap();
    for line in answers.lines() {
        let answer: Value = serde_json::from_str(line).unwrap();
        let command = answer["command"].as_str().unwrap();
        let ran = run(host, command);
        assert_eq!(answer["exit"], ran.code, "{ran:#?}");
        let documents = serde_json::Deserializer::from_str(&ran.stdout).into_iter::<Value>();
        let output = documents.map(Result::unwrap).collect();
        assert_contains(&output, &answer["output"], command);
    }
}
