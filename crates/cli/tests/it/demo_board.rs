//! `althing demo --serve` leaves no process behind.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

/// The parent of a process, unless the process has ended.
fn parent(process: i32) -> Option<i32> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    let mut fields = stat.rsplit_once(") ")?.1.split(' ');
    if fields.next()? == "Z" {
        return None;
    }
    fields.next()?.parse().ok()
}

fn with_descendants(process: i32) -> Vec<i32> {
    let all = fs::read_dir("/proc").unwrap().flatten();
    let all = all.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let children = all.filter(|child| parent(*child) == Some(process));
    children
        .flat_map(with_descendants)
        .chain([process])
        .collect()
}

fn send(process: i32, signal: Signal) {
    kill_process(Pid::from_raw(process).unwrap(), signal).unwrap();
}

fn ends_everything(signal: Signal) {
    let dir = tempfile::tempdir().unwrap();
    let mut demo = Command::new(env!("CARGO_BIN_EXE_althing"))
        .args(["demo", "--serve", "--json"])
        .env("TMPDIR", dir.path())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut line = String::new();
    BufReader::new(demo.stdout.as_mut().unwrap())
        .read_line(&mut line)
        .unwrap();
    let report: serde_json::Value = serde_json::from_str(&line).unwrap();

    let id = demo.id().cast_signed();
    let mut left = with_descendants(id);
    let has_model = left.iter().any(|process| report["process"] == *process);
    let started = left.len();

    send(id, signal);
    let deadline = Instant::now() + Duration::from_secs(60);
    while !left.is_empty() && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(20));
        left.retain(|process| parent(*process).is_some());
    }
    for process in &left {
        send(*process, Signal::KILL);
    }
    let status = demo.wait().unwrap();

    // The demo, three servers, `althing run` and the model.
    assert!(has_model && started >= 6, "{started} processes");
    assert_eq!(left, [0; 0]);
    if signal != Signal::KILL {
        assert!(status.success(), "{status}");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}

#[test]
fn an_interrupt_ends_everything() {
    ends_everything(Signal::INT);
}

#[test]
fn a_closed_terminal_ends_everything() {
    // The demo turns this into SIGTERM, so that is covered too.
    ends_everything(Signal::HUP);
}

#[test]
fn a_kill_ends_everything() {
    ends_everything(Signal::KILL);
}
