//! Ledgers that are large in one dimension. Their stand-in signatures cost almost nothing, so
//! cryptography cannot hide growth.

use std::hint::black_box;
use std::sync::Arc;

use althing::chain::line::{Head, encode_batch};
use althing::ledger::LedgerOptions;
use althing::rules::DatedEvent;
use althing::storage::{EntryStore as _, FileStore};
use althing::testing::{TestGroup, actions, options_at};
use althing::values::time::Seconds;
use althing::{
    Action, Command, Context, Decision, GrantId, GrantKind, Ledger, Proposal, Subject, Timestamp,
};
use tempfile::TempDir;

use crate::{Outcome, new_dir, timed};

/// The members' voting weights. Approvals from the first two members pass a proposal early, while approvals from the
/// first and third pass it only at the deadline.
const WEIGHTS: [u64; 8] = [10_000, 10_000, 5_000, 1, 1, 1, 1, 1];

const CHECKS: u32 = 5_000;
const VOTES: usize = 15;

#[derive(Clone, Copy, PartialEq)]
pub enum Dimension {
    Decisions,
    Members,
    OpenProposals,
    Grants,
    Renewals,
}

pub struct Fixture {
    pub dir: TempDir,
    pub reader: Ledger,
    pub now: Timestamp,
    writer: Ledger,
    group: TestGroup,
    /// The grant that checks are answered from.
    grant: GrantId,
}

/// The subject and context of every check.
pub fn question() -> Outcome<(Subject, Context)> {
    let mut context = Context::default();
    context.set("environment", "prod")?;
    Ok((actions::model("triage"), context))
}

fn grant(model: &str, replaces: Option<GrantId>) -> Outcome<Action> {
    let mut proposal = Proposal::authorize_model(model)
        .scope("environment", "prod")
        .duration(Seconds::days(365));
    if let Some(grant) = replaces {
        proposal = proposal.replaces(grant);
    }
    Ok(proposal.build()?.action)
}

/// Seconds per call of a check that must allow.
pub fn per_check(mut is_allowed: impl FnMut() -> Outcome<bool>) -> Outcome<f64> {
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

fn median(mut samples: Vec<f64>) -> f64 {
    samples.sort_by(f64::total_cmp);
    samples[samples.len() / 2]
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

impl Fixture {
    pub fn new(dimension: Dimension, size: usize) -> Outcome<Self> {
        let (mut group, mut renewed) = (TestGroup::of(&WEIGHTS), None);
        let existing = match dimension {
            Dimension::Members => WEIGHTS.len(),
            Dimension::OpenProposals => 0,
            _ => 1,
        };

        for number in existing..size {
            let action = match dimension {
                Dimension::Decisions if number % 2 == 0 => {
                    actions::revoke(&format!("m{}", number - 1))
                }
                Dimension::Members => group.add(1),
                Dimension::Renewals => grant("triage", renewed)?,
                _ => grant(&format!("m{number}"), None)?,
            };
            // This pace keeps every proposer within its daily limit.
            group.wait(150);

            let id = group.try_propose(number % WEIGHTS.len(), action)?;
            group.vote(0, id, Decision::Approve)?;
            group.vote(
                if dimension == Dimension::OpenProposals {
                    2
                } else {
                    1
                },
                id,
                Decision::Approve,
            )?;
            renewed = (dimension == Dimension::Renewals).then_some(id);
        }

        let grant = group.pass(&[0, 1], grant("triage", renewed)?);
        let (dir, now) = (
            store(&group.history)?,
            group.now.saturating_add(Seconds::DAY),
        );
        let reader = Ledger::open_with(dir.path(), options_at(now))?;
        let writer = Ledger::open_with(dir.path(), options_at(now))?;
        Ok(Self {
            dir,
            reader,
            now,
            writer,
            group,
            grant,
        })
    }

    pub fn check(&self) -> Outcome<f64> {
        let (subject, context) = question()?;
        per_check(|| {
            Ok(self
                .reader
                .check(GrantKind::Model, &subject, &context)?
                .is_allowed())
        })
    }

    pub fn replay(&self) -> Outcome<f64> {
        let checked = Some(self.reader.view()?.head);
        timed(|| {
            Ok(Ledger::open_with(
                self.dir.path(),
                LedgerOptions {
                    checked,
                    ..options_at(self.now)
                },
            )?)
        })
    }

    pub fn deadlines(&self) -> Outcome<f64> {
        let (state, later) = (
            self.reader.state()?,
            self.now.saturating_add(Seconds::days(8)),
        );
        let samples = (0..3).map(|_| timed(|| Ok(state.settled(later))));
        Ok(median(samples.collect::<Outcome<_>>()?))
    }

    /// Returns the median seconds of the durable vote that passes a grant, and of the reader's first check after it.
    pub fn decide(&mut self) -> Outcome<[f64; 2]> {
        let (subject, context) = question()?;
        let (mut votes, mut checks) = (Vec::new(), Vec::new());

        for number in 0..VOTES {
            let by = number % WEIGHTS.len();
            let proposal = self.group.draft(by, grant("triage", Some(self.grant))?);
            let opened = self
                .writer
                .submit(Command::Propose(self.group.signers[by].sign(proposal)))?;
            self.grant = opened
                .first()
                .and_then(|entry| entry.event.proposal())
                .ok_or("nothing was proposed")?;

            self.group.state = Arc::clone(&self.writer.view()?.state);
            let [first, deciding] = [0, 1]
                .map(|by| Command::Vote(self.group.ballot(by, self.grant, Decision::Approve)));
            self.writer.submit(first)?;
            self.reader.view()?;

            votes.push(timed(|| Ok(self.writer.submit(deciding)?))?);
            checks.push(timed(|| {
                let verdict = self.reader.check(GrantKind::Model, &subject, &context)?;
                Ok((verdict.grant == Some(self.grant))
                    .then_some(())
                    .ok_or("the new grant is missing")?)
            })?);
        }

        Ok([median(votes), median(checks)])
    }
}
