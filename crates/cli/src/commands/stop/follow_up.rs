//! Sees a stop through in a terminal: offers the other votes, and waits for a server and for the ledger.
//!
//! Members who sign during an outage each open a vote. The member whose vote is recorded last sees all the others, and
//! can complete one, but only if its key is still unlocked.

use std::slice;
use std::time::Duration;

use super::SignedStop;
use super::waiting::{Wait, Waited, take_enter};
use crate::commands::offers::Offers;
use crate::error::CliError;
use crate::output::CliOutput;
use crate::session::{CliSession, discard_typed_input};
use althing::Command;
use althing::ledger::signing::JournaledKey;
use althing_hosting::Committed;
use althing_hosting::internal::{
    EnforcementPoints, Plans, Replication, StopDelivery, StopSummary, codes,
};
use althing_views::layout::{Text, escaped};
use althing_views::wording::plan::WordedPlan;

/// The pause between two attempts.
const PAUSE: Duration = Duration::from_secs(1);

const WAITING_FOR_SERVER: &str = "Leave this open: it keeps trying to send your vote.
Press Enter to stop waiting; you then have to repeat this command.
";

const WAITING_FOR_LEDGER: &str =
    "Your vote is on its way, but not in the ledger yet. Leave this open: it keeps trying,
and approves an identical stop if another member has opened one meanwhile.
Press Enter to stop waiting.
";

/// Does for a kept ballot of `vote` or `propose` what `stop` does for its own.
pub fn pursue_vote(
    plan: &WordedPlan,
    statements: &[Command],
    key: &mut JournaledKey,
    offers: &mut Offers<'_>,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let mut signed = SignedStop {
        session,
        output,
        plan,
        // The vote may have been the deciding one, so only the ledger can overtake it.
        was_running: false,
        offers,
    };
    let plans = Plans::of(session.unsynced_node()?);
    let outcome = signed.outcome()?;
    signed.persist(outcome, true, key, |_, _| {
        if let Some(stop) = plans.describe_kept_stop(statements) {
            output.say(&Text::of(escaped(&stop.progress)).to_string());
        }
    })?;
    Ok(())
}

impl SignedStop<'_, '_> {
    /// Reports the stop, after doing what a terminal allows. Returns whether it is complete and delivered.
    pub(super) fn follow_up(
        mut self,
        committed: Waited<Result<Committed, CliError>>,
        key: &mut JournaledKey,
    ) -> Result<bool, CliError> {
        let node = self.session.unsynced_node()?;
        let has_given_up = committed.was_ended;
        let outcome = match committed.result {
            Ok(committed) => committed.stop_summary,
            Err(error)
                if error.code == codes::STOP_UNDELIVERED && self.may_wait()? && !has_given_up =>
            {
                self.session.warn(&escaped(&error.message));
                self.output
                    .say("To stop a model now, run this where it is served: althing block NAME\n");
                self.wait(false, key)?;
                self.outcome()?
            }
            Err(error) => return Err(error),
        };

        let is_willing = !has_given_up && !self.plan.plan.wanted_stops().is_empty();
        let outcome = self.persist(outcome, is_willing, key, |stop, now| stop.report(now, true))?;
        if let Some(outcome) = &outcome {
            self.report(outcome, false);
        }
        // Only now, because an offer may have needed another ballot.
        EnforcementPoints::of(node).fetch_postponed_confirmations();
        Ok(outcome.is_some_and(|outcome| outcome.stopped && outcome.delivered))
    }

    /// Asks about offers, and waits while the member `is_willing`. Calls `explain` before each wait.
    fn persist(
        &mut self,
        mut outcome: Option<StopSummary>,
        mut is_willing: bool,
        key: &mut JournaledKey,
        explain: impl Fn(&Self, &StopSummary),
    ) -> Result<Option<StopSummary>, CliError> {
        while let Some(current) = &outcome {
            if !current.stopped && self.offers.unasked()?.is_some() {
                self.offers.ask(key)?;
                is_willing = true;
            } else if is_willing && self.may_wait()? && self.is_worth_waiting(current)? {
                explain(self, current);
                self.wait(current.delivered, key)?;
                is_willing = false;
            } else {
                break;
            }
            outcome = self.outcome()?;
        }
        Ok(outcome)
    }

    /// No wait makes a host trust its clock.
    fn may_wait(&self) -> Result<bool, CliError> {
        let node = self.session.unsynced_node()?;
        Ok(self.session.confirms() && !Replication::of(node).doubts_clock())
    }

    /// How far the member's own stop has come or, if an accepted offer has done as much, that one.
    fn outcome(&self) -> Result<Option<StopSummary>, CliError> {
        let plans = Plans::of(self.session.node()?);
        let plan = &self.plan.plan;
        if let Some(accepted) = self.offers.sufficient()?
            && let Some(outcome) = plans.stop_summary(plan, slice::from_ref(&accepted))?
            && outcome.stopped
        {
            return Ok(Some(outcome));
        }
        Ok(plans.stop_summary(plan, &plan.wanted_stops())?)
    }

    fn is_worth_waiting(&self, outcome: &StopSummary) -> Result<bool, CliError> {
        if !outcome.delivered {
            return Ok(true);
        }
        Ok(!outcome.stopped && outcome.awaits_ledger && !self.is_overtaken()?)
    }

    /// Returns whether another vote has stopped what the member wanted frozen.
    fn is_overtaken(&self) -> Result<bool, CliError> {
        let plans = Plans::of(self.session.unsynced_node()?);
        let wanted = self.plan.plan.wanted_stops();
        let wants_freeze = wanted.iter().any(|stop| stop.revokes().is_none());
        Ok(self.was_running && wants_freeze && !plans.may_still_run(&wanted)?)
    }

    /// Keeps trying for as long as that is [worth it](Self::is_worth_waiting), or until the member presses Enter.
    fn wait(&self, is_delivered: bool, key: &mut JournaledKey) -> Result<(), CliError> {
        let node = self.session.unsynced_node()?;
        // An earlier key press must not end the wait. This fails only if the terminal is gone.
        let _ = discard_typed_input();
        self.output.say(if is_delivered {
            WAITING_FOR_LEDGER
        } else {
            WAITING_FOR_SERVER
        });

        loop {
            let attempt = Wait::Retry(&self.plan.plan)
                .run(self.session, || Plans::of(node).pursue_stops(key))?;
            let undelivered = match attempt.result {
                Ok(()) => match self.outcome()? {
                    Some(outcome) if self.is_worth_waiting(&outcome)? => None,
                    _ => break,
                },
                Err(error) if error.code() == codes::STOP_UNDELIVERED => Some(error),
                Err(error) => return Err(error.into()),
            };

            if attempt.was_ended || take_enter(PAUSE) {
                return undelivered.map_or(Ok(()), |error| Err(error.into()));
            }
        }

        // A twin may have decided the stop, and this machine may have no other process to confirm it.
        let confirm = || EnforcementPoints::of(node).confirm();
        if let Err(error) = Wait::Retry(&self.plan.plan)
            .run(self.session, confirm)?
            .result
        {
            self.session
                .warn(&escaped(&format!("the stop was not confirmed: {error}")));
        }
        if self.offers.unasked()?.is_none() {
            self.output.say("\n");
        }
        // The result of a vote, or of a stop that has passed, says this itself.
        if self.plan.plan.intent.is_stop()
            && let Some(outcome) = self.outcome()?
            && !outcome.stopped
            && outcome.delivery == StopDelivery::Recorded
        {
            self.output.say("Your vote is in the ledger now.\n");
        }
        Ok(())
    }
}
