//! A log of a million predictions: recorded, verified and searched.

use std::fs::{self, File};
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};
use std::process::Command as Process;

use althing::ledger::clock::system_time;

use crate::assessments::cpu_milliseconds;
use crate::program::{command, peak_memory, with_build, with_grant};
use crate::{
    BARE_LOOP, OPENSSL, Outcome, ROUNDS, bare_loop, compare, openssl, output, peer, side_by_side,
    timed, writes_of,
};

/// The number of lines of the log, and of the persons that they are about.
pub const LINES: usize = 1_000_000;
pub const PERSONS: usize = 1_000;

pub const VERIFY: &str = "records verify";
pub const RECORD: &str =
    "record prediction --subject did:example:x --context environment=prod --json";
const FIND: &str = "records find --person p7";

/// Records a log, verifies it, and searches it for a person, compared with programs that do part of that work.
pub fn log() -> Outcome {
    let dir = with_grant()?;
    let (dir, records) = (dir.path(), dir.path().join("records"));
    let log = write_log(dir, LINES, PERSONS)?;

    compare(
        &mut [(&format!("records {LINES} lines durably"), &mut || {
            record(dir, &log)
        })],
        &mut [
            (BARE_LOOP, &mut || bare_loop(&writes_of(&records)?)),
            (OPENSSL, &mut || openssl(&records)),
            ("a hash-chained logger in Python, never synced", &mut || {
                peer("logger", "once", &log)
            }),
            (
                "the least chain in Python, buffered and synced once",
                &mut || peer("chain", "once", &log),
            ),
            ("SQLite, the bare lines in one transaction", &mut || {
                peer("sqlite", "once", &log)
            }),
        ],
    )?;

    compare(
        &mut [("verifies these records", &mut || run(dir, VERIFY))],
        &mut [(OPENSSL, &mut || openssl(&records))],
    )?;
    compare(
        &mut [("finds all of one person", &mut || run(dir, FIND))],
        &mut [
            (OPENSSL, &mut || openssl(&records)),
            ("the limit of 1 s", &mut || Ok(1.0)),
        ],
    )?;

    growth(dir)
}

/// Shows how memory and time grow with the numbers of lines and of persons.
fn growth(dir: &Path) -> Outcome {
    let mut first = None;
    for (lines, persons) in [(LINES, PERSONS), (LINES * 10, PERSONS), (LINES, LINES / 5)] {
        let seconds = record(dir, &write_log(dir, lines, persons)?)?;
        let ratio = seconds / *first.get_or_insert(seconds);
        let mut peaks = Vec::from_iter(peak_memory(dir));
        for line in [VERIFY, FIND] {
            run(dir, line)?;
            peaks.extend(peak_memory(dir));
        }
        println!(
            "| records {lines} lines about {persons} persons | {LINES} about {PERSONS} | {ratio:.2} × as long; \
             {peaks:?} MiB to record, verify, find |"
        );
    }
    Ok(())
}

/// `recording PROGRAM LINES`: the CPU time to record a log without a mapping. The other build gets `--erasable` for
/// the persons, which it may need to encrypt their records.
pub fn recording() -> Outcome {
    let lines = match std::env::args().nth(3) {
        Some(lines) => lines.parse()?,
        None => LINES,
    };
    let rows = [
        &format!("ms of CPU time to record {lines} calls without persons"),
        "the same with 10,000 persons",
        "without persons, but with a prompt in each row",
    ];
    let set_up = |build: Option<&Path>| Ok(build.map(Path::to_owned));
    side_by_side::report(rows, ROUNDS, set_up, |build, _| {
        let measure = |option_of_other: &str, fields: fn(usize) -> String| {
            let dir = with_grant()?;
            let log = write_rows(dir.path(), lines, fields)?;
            let mut record = command(dir.path(), RECORD)?;
            if let Some(build) = build.as_deref() {
                record = with_build(build, &record);
                record.args(option_of_other.split_whitespace());
            }
            cpu_milliseconds(&record, Some(&log))
        };
        Ok([
            measure("", |_| String::new())?,
            measure("--erasable", |number| person_field(number % 10_000))?,
            measure("", |number| {
                format!(
                    "\"prompt\":\"I was charged twice for order {number}. Can I have my money back?\","
                )
            })?,
        ])
    })
}

pub fn write_log(dir: &Path, lines: usize, persons: usize) -> Outcome<PathBuf> {
    write_rows(dir, lines, |number| person_field(number % persons))
}

fn person_field(person: usize) -> String {
    format!("\"user_id\":\"p{person}\",")
}

/// `fields` returns the further fields of the row with a number, each followed by a comma.
fn write_rows(dir: &Path, lines: usize, fields: impl Fn(usize) -> String) -> Outcome<PathBuf> {
    let path = dir.join("log.jsonl");
    let mut file = BufWriter::new(File::create(&path)?);
    for number in 0..lines {
        writeln!(
            file,
            "{{\"timestamp\":\"{}\",\"model\":\"qwen3:14b\",\"request_id\":\"r{number}\",{}\
             \"risk\":0.{number:07},\"label\":\"refund\",\"scores\":{{\"refund\":0.91,\"other\":0.09}}}}",
            system_time(),
            fields(number)
        )?;
    }
    file.into_inner()?.sync_all()?;
    Ok(path)
}

/// Deletes the existing records, and times recording a log. The grant has to allow every line.
pub fn record(dir: &Path, log: &Path) -> Outcome<f64> {
    record_by(&mut command(dir, RECORD)?, dir, log)
}

/// As [`record`], with a given command.
pub fn record_by(record: &mut Process, dir: &Path, log: &Path) -> Outcome<f64> {
    if dir.join("records").exists() {
        fs::remove_dir_all(dir.join("records"))?;
    }
    record.stdin(File::open(log)?);
    timed(|| match output(record)? {
        report if report.contains("\"denied\":0,") => Ok(()),
        report => Err(report.into()),
    })
}

fn run(dir: &Path, line: &str) -> Outcome<f64> {
    timed(|| output(&mut command(dir, line)?))
}
