//! A group in a directory of its own, and a way to run `althing` there.

use std::cell::Cell;
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::thread;

use althing::{KeyAlgorithm, KeyStore, Timestamp};
use serde_json::Value;
use tempfile::TempDir;

use crate::history;

/// The default ledger, key and state directories, relative to the home directory in which commands run.
pub const LEDGER: &str = "althing-ledger";
pub const KEYS: &str = ".local/share/althing/keys";
pub const STATE: &str = ".local/state/althing";

pub const TRIAGE: &str = "did:example:triage";

/// 2020-05-04, 08:00 UTC: long ago by any machine's clock.
const START: u64 = 1_588_579_200;

/// A place with keys, a ledger and a clock.
pub struct Place {
    pub dir: TempDir,
    clock: Cell<u64>,
}

/// What a process left behind.
#[derive(Debug)]
pub struct Ran {
    pub line: String,
    pub code: i32,
    pub stdout: String,
    pub stderr: String,
}

impl Place {
    /// Neither keys nor a ledger.
    pub fn empty() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let clock = Cell::new(START);
        Self { dir, clock }
    }

    /// Four members; `dan` has the weight 2.
    pub fn founded() -> Self {
        let place = Self::empty();
        history::found(&place, &[("ada", 1), ("bea", 1), ("cid", 1), ("dan", 2)]);
        place
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Writes a file; returns its name, which commands take because they run here.
    pub fn file<'n>(&self, name: &'n str, content: impl AsRef<[u8]>) -> &'n str {
        fs::write(self.path(name), content).unwrap();
        name
    }

    pub fn segment(&self) -> PathBuf {
        self.path("althing-ledger/ledger/00000000000000000001.jsonl")
    }

    pub fn wait_days(&self, days: u64) {
        self.clock.set(self.clock.get() + days * 86_400);
    }

    pub fn now(&self) -> String {
        self.time().to_string()
    }

    fn time(&self) -> Timestamp {
        Timestamp::from_micros(self.clock.get() * 1_000_000).unwrap()
    }

    /// Moves the clock on by the second that each command takes.
    pub fn tick(&self) -> Timestamp {
        self.clock.set(self.clock.get() + 1);
        self.time()
    }

    /// A process as somebody starts it who has set nothing.
    pub fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_althing"));
        command
            .args(words(line))
            .env_clear()
            .env("HOME", self.dir.path())
            .current_dir(self.dir.path())
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    /// Runs a command line, a second after the last one.
    pub fn run(&self, line: &str) -> Ran {
        self.run_with(line, b"")
    }

    /// As [`run`](Self::run), with something on standard input.
    pub fn run_with(&self, line: &str, input: &[u8]) -> Ran {
        let now = self.tick();
        let line = match line.contains("--now") {
            true => line.to_owned(),
            false => format!("{line} --now {now}"),
        };
        let mut child = self.command(&line).stdin(Stdio::piped()).spawn().unwrap();
        let mut pipe = child.stdin.take().unwrap();
        let output = thread::scope(|scope| {
            // The program may stop reading early, which does not fail the test.
            scope.spawn(move || drop(pipe.write_all(input)));
            child.wait_with_output().unwrap()
        });
        ran(&line, output)
    }

    #[track_caller]
    pub fn ok(&self, line: &str) -> Ran {
        self.run(line).exits(0)
    }

    #[track_caller]
    pub fn json(&self, line: &str) -> Value {
        self.ok(&format!("{line} --json")).json()
    }

    #[track_caller]
    pub fn json_lines(&self, line: &str) -> Vec<Value> {
        let ran = self.ok(&format!("{line} --json"));
        let lines = ran.stdout.lines();
        lines.map(|it| serde_json::from_str(it).unwrap()).collect()
    }

    /// Proposes something as `ada`; returns the proposal's id.
    #[track_caller]
    pub fn propose(&self, what: &str) -> String {
        let report = self.json(&format!("propose {what} --title Test --as ada"));
        report["proposal_id"].as_str().unwrap().to_owned()
    }

    /// Proposes something that `ada`, `bea` and `dan` approve: enough for everything.
    #[track_caller]
    pub fn pass(&self, what: &str) -> String {
        let id = self.propose(what);
        history::approve(self, &id, &["ada", "bea", "dan"]);
        id
    }

    #[track_caller]
    pub fn status(&self, proposal: &str) -> String {
        let shown = self.json(&format!("proposal show {proposal}"));
        shown["status"].as_str().unwrap().to_owned()
    }
}

impl Ran {
    #[track_caller]
    pub fn exits(self, code: i32) -> Self {
        assert_eq!(self.code, code, "{}: {self:#?}", self.line);
        self
    }

    #[track_caller]
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("{error}: {self:#?}"))
    }
}

/// Searches text for people, wherever its lines were wrapped.
pub trait Says {
    fn times_said(&self, phrase: &str) -> usize;

    fn says(&self, phrase: &str) -> bool {
        self.times_said(phrase) > 0
    }
}

impl Says for str {
    fn times_said(&self, phrase: &str) -> usize {
        let unwrapped = |text: &str| Vec::from_iter(text.split_whitespace()).join(" ");
        unwrapped(self).matches(&unwrapped(phrase)).count()
    }
}

/// Does what `althing key new` does in this home directory, without starting a process. Returns the public key's file.
pub fn new_key(home: &Path, name: &str) -> PathBuf {
    let dir = home.join(KEYS);
    KeyStore::new(dir.clone())
        .create(name, KeyAlgorithm::default(), None)
        .unwrap();
    dir.join(format!("{name}.pub.json"))
}

pub fn ran(line: &str, output: Output) -> Ran {
    let text = |bytes| String::from_utf8(bytes).unwrap();
    Ran {
        line: line.to_owned(),
        code: output.status.code().expect("a signal ended it"),
        stdout: text(output.stdout),
        stderr: unwrapped(&text(output.stderr)),
    }
}

/// Joins the lines of each error, hint and warning, whose breaks depend on the lengths of paths and ids.
fn unwrapped(messages: &str) -> String {
    let mut text = String::new();
    let mut is_in_message = false;
    for line in messages.split_inclusive('\n') {
        if is_in_message && line.starts_with("      ") {
            text.pop();
            text += &format!(" {}", line.trim_start());
        } else {
            is_in_message = ["error: ", "hint: ", "warning: "]
                .iter()
                .any(|label| line.starts_with(label));
            text += line;
        }
    }
    text
}

/// Splits a command line at spaces; single quotes keep them.
pub fn words(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    for (index, part) in line.split('\'').enumerate() {
        if index % 2 == 1 {
            words.push(part.to_owned());
        } else {
            words.extend(part.split_whitespace().map(str::to_owned));
        }
    }
    words
}

/// Makes a directory follow a server without joining it, so that the server need not exist.
pub fn follow_unchecked(dir: &Path, url: &str) {
    let host = serde_json::json!({"url": url});
    althing::internal::side_files::HOST
        .store(dir, &host)
        .unwrap();
}

/// Copies a directory with everything in it, as private as it is. A server may be writing there.
pub fn copy_dir(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    fs::set_permissions(to, fs::metadata(from).unwrap().permissions()).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_dir(&entry.path(), &target);
        } else if let Err(error) = fs::copy(entry.path(), target) {
            // A temporary file can be renamed after it was listed.
            assert_eq!(error.kind(), std::io::ErrorKind::NotFound, "{entry:?}");
        }
    }
}
