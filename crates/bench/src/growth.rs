//! How time and memory grow with the ledger, and how a check compares with Cedar.

mod fixture;

use std::process::Command as Process;

use althing::authorization::Question;
use althing::ledger::LedgerWriter;
use althing::storage::LockTimeout;
use althing::testing::options_at;
use althing::{GrantKind, Ledger, Timestamp};

use crate::program::{command, peak_memory, with_grant};
use crate::{Outcome, compare, output, pages, records, served, timed};
use fixture::{Dimension, Fixture, per_check, question};

/// If this environment variable is set, the benchmark only opens the ledger that it names and exits, so that the peak
/// memory of opening can be measured.
const OPEN_ONLY: &str = "ALTHING_BENCH_OPEN";

type Measure = fn(&mut Fixture) -> Outcome<f64>;

/// Compares each dimension with a tenth of its size and with a small ledger.
pub fn ledgers() -> Outcome {
    if let Some(dir) = std::env::var_os(OPEN_ONLY) {
        Ledger::open_with(&dir, options_at(Timestamp::EARLIEST))?;
        // Only Linux has this file.
        let status = std::fs::read("/proc/self/status").unwrap_or_default();
        return Ok(std::fs::write(
            std::path::Path::new(&dir).join("status"),
            status,
        )?);
    }
    grow(Dimension::Decisions, "decisions", 100, 10_000)?;
    grow(Dimension::Members, "members", 8, 300)?;
    grow(Dimension::OpenProposals, "open proposals", 0, 3_000)?;
    grow(Dimension::Grants, "grants", 100, 10_000)?;
    grow(Dimension::Renewals, "renewals", 1, 9_000)
}

fn grow(dimension: Dimension, unit: &str, small: usize, size: usize) -> Outcome {
    let mut large = Fixture::new(dimension, size)?;
    let mut tenth = (size / 10, Fixture::new(dimension, size / 10)?);
    let mut small = (small, Fixture::new(dimension, small)?);

    if let (Some(most), Some(less)) = (memory(&large)?, memory(&tenth.1)?) {
        println!(
            "| peak memory with {size} {unit} | {} | {most} MiB against {less} MiB |",
            tenth.0
        );
    }

    let mut row = |what: &str, (other_size, other): &mut (usize, Fixture), measure: Measure| {
        compare(
            &mut [(&format!("{what} with {size} {unit}"), &mut || {
                measure(&mut large)
            })],
            &mut [(&other_size.to_string(), &mut || measure(other))],
        )
    };

    row("check", &mut small, |ledger| ledger.check())?;
    row("replay", &mut tenth, |ledger| ledger.replay())?;
    if dimension == Dimension::OpenProposals {
        row("applying deadlines", &mut tenth, |ledger| {
            ledger.deadlines()
        })?;
    }
    row(
        "deciding vote",
        &mut small,
        |ledger| Ok(ledger.decide()?[0]),
    )?;
    row("another handle's first check", &mut tenth, |ledger| {
        Ok(ledger.decide()?[1])
    })
}

fn memory(fixture: &Fixture) -> Outcome<Option<u64>> {
    let dir = fixture.dir.path();
    output(
        Process::new(std::env::current_exe()?)
            .arg("growth")
            .env(OPEN_ONLY, dir),
    )?;
    Ok(peak_memory(dir))
}

/// Compares a check with Cedar's evaluation of the same rules. `cedar.py` describes the method.
pub fn cedar() -> Outcome {
    if output(Process::new("python3").args(["-c", "import cedarpy"])).is_err() {
        println!("| check | Cedar | skipped: run `pip install cedarpy` |");
        return Ok(());
    }

    let (subject, context) = question()?;
    let question = Question::new(GrantKind::Model, &subject, &context);

    for size in [1, 100, 10_000] {
        let fixture = Fixture::new(Dimension::Grants, size)?;
        let authorizer = fixture.reader.authorizer()?;
        let cedar = |encoding: &str| -> Outcome<f64> {
            let script = concat!(env!("CARGO_MANIFEST_DIR"), "/cedar.py");
            Ok(
                output(Process::new("python3").args([script, encoding, &size.to_string()]))?
                    .trim()
                    .parse()?,
            )
        };

        compare(
            &mut [
                (
                    &format!("`Authorizer::authorize` (in memory), {size} grants"),
                    &mut || per_check(|| Ok(authorizer.authorize(question)?.is_allowed())),
                ),
                (
                    &format!("`Ledger::check` (polls the files), {size} grants"),
                    &mut || fixture.check(),
                ),
            ],
            &mut [
                ("Cedar, one policy per grant", &mut || cedar("policies")),
                ("Cedar, grants as entity attributes", &mut || {
                    cedar("entities")
                }),
            ],
        )?;
    }
    Ok(())
}

/// Compares `status` and `/v1/ledger` at a million records with a tenth of that, after a warm-up call.
pub fn summaries() -> Outcome {
    let prepare = |lines| -> Outcome<_> {
        let dir = with_grant()?;
        records::record(dir.path(), &records::write_log(dir.path(), lines, 1_000)?)?;
        let address = served(
            dir.path(),
            LedgerWriter::open_dir(dir.path(), LockTimeout::default())?,
        )?;
        Ok(move |call: &str| match call {
            "status" => timed(|| output(&mut command(dir.path(), call)?)),
            path => timed(|| pages::page(address, path)),
        })
    };

    let (large, tenth) = (prepare(1_000_000)?, prepare(100_000)?);
    for call in ["status", "/v1/ledger"] {
        large(call)?;
        tenth(call)?;
        compare(
            &mut [(&format!("`{call}` with 1000000 records"), &mut || {
                large(call)
            })],
            &mut [
                ("100000", &mut || tenth(call)),
                ("the limit of 100 ms", &mut || Ok(0.1)),
            ],
        )?;
    }
    Ok(())
}
