//! How a check compares with Cedar.

use std::hint::black_box;
use std::process::Command as Process;

use althing::authorization::Question;
use althing::chain::line::{Head, encode_batch};
use althing::rules::DatedEvent;
use althing::storage::{EntryStore as _, FileStore};
use althing::testing::{TestGroup, actions, options_at};
use althing::{Action, Context, Decision, GrantKind, Ledger, Proposal, Seconds};
use tempfile::TempDir;

use crate::{Outcome, compare, new_dir, output, timed};

/// The members' voting weights. Approvals from the first two members pass a proposal early.
const WEIGHTS: [u64; 8] = [10_000, 10_000, 5_000, 1, 1, 1, 1, 1];

const CHECKS: u32 = 5_000;

/// Compares a check with Cedar's evaluation of the same rules. `cedar.py` describes the method.
pub fn measure() -> Outcome {
    if output(Process::new("python3").args(["-c", "import cedarpy"])).is_err() {
        println!("| check | Cedar | skipped: run `pip install cedarpy` |");
        return Ok(());
    }

    let subject = actions::model("triage");
    let mut context = Context::default();
    context.set("environment", "prod")?;
    let question = Question::new(GrantKind::Model, &subject, &context);

    for size in [1, 100, 10_000] {
        let group = granting(size)?;
        let dir = store(&group.history)?;
        let now = group.now.saturating_add(Seconds::DAY);
        let ledger = Ledger::open_with(dir.path(), options_at(now))?;
        let authorizer = ledger.authorizer()?;
        let check = || {
            Ok(ledger
                .check(GrantKind::Model, &subject, &context)?
                .is_allowed())
        };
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
                    &mut || per_check(check),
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

/// A group with `size` grants, the last of which is for `triage`.
fn granting(size: usize) -> Outcome<TestGroup> {
    let mut group = TestGroup::of(&WEIGHTS);
    for number in 1..size {
        // This pace keeps every proposer within its daily limit.
        group.wait(150);
        let id = group.try_propose(number % WEIGHTS.len(), grant(&format!("m{number}"))?)?;
        group.vote(0, id, Decision::Approve)?;
        group.vote(1, id, Decision::Approve)?;
    }
    group.pass(&[0, 1], grant("triage")?);
    Ok(group)
}

fn grant(model: &str) -> Outcome<Action> {
    let proposal = Proposal::authorize_model(model)
        .scope("environment", "prod")
        .duration(Seconds::days(365));
    Ok(proposal.build()?.action)
}

/// Seconds per call of a check that must allow.
fn per_check(mut is_allowed: impl FnMut() -> Outcome<bool>) -> Outcome<f64> {
    let seconds = timed(|| {
        for _ in 0..CHECKS {
            black_box(is_allowed()?)
                .then_some(())
                .ok_or("the check was denied")?;
        }
        Ok(())
    })?;
    Ok(seconds / f64::from(CHECKS))
}

/// Writes a history in large batches, to save an fsync per entry.
fn store(history: &[DatedEvent]) -> Outcome<TempDir> {
    let dir = new_dir()?;
    let (mut store, mut head) = (FileStore::create(dir.path())?, Head::GENESIS);
    for events in history.chunks(1_000) {
        let entries = events
            .iter()
            .map(DatedEvent::to_entry)
            .collect::<Result<Vec<_>, _>>()?;
        let batch = encode_batch(&head, &entries)?;
        store.append(&head, &batch)?;
        head = *batch.head();
    }
    Ok(dir)
}
