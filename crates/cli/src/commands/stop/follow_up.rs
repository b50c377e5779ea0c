//! Sees an incomplete stop through in a terminal: offers the other votes, and waits for the ledger.
//!
//! Members who sign during an outage each open a vote. The member whose vote is recorded last sees all the others, and
//! can complete one, but only if its key is still unlocked.

use std::{io, slice};

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::SignedStop;
use crate::error::CliError;
use crate::session::discard_typed_input;
use althing::ledger::signing::JournaledKey;
use althing_hosting::Committed;
use althing_hosting::internal::{EnforcementPoints, Plans, Replication, StopSummary, codes};
use althing_views::layout::{Text, escaped};

/// The pause between two attempts to reach the ledger.
const PAUSE: Timespec = Timespec {
    tv_sec: 1,
    tv_nsec: 0,
};

const WAITING: &str = "Your vote is not in the ledger yet. Leave this open, and it keeps trying.
Press Enter to stop waiting; you then have to repeat this command.
";

impl SignedStop<'_> {
    /// Reports the stop, after doing what a terminal allows. Returns whether the subject is stopped.
    pub(super) fn follow_up(
        mut self,
        committed: Result<Committed, CliError>,
        key: &mut JournaledKey,
    ) -> Result<bool, CliError> {
        let node = self.session.unsynced_node()?;
        // No wait makes a host trust its clock.
        let may_wait = || self.session.confirms() && !Replication::of(node).doubts_clock();
        let mut outcome = match committed {
            Ok(committed) => committed.stop_summary,
            Err(error) if error.code == codes::STOP_UNDELIVERED && may_wait() => {
                self.session.warn(&escaped(&error.message));
                self.output
                    .say("To stop a model now, run this where it is served: althing block NAME\n");
                self.wait(key)?;
                self.outcome()?
            }
            Err(error) => return Err(error),
        };

        // With nothing to approve, an unrecorded vote can only be one on another subject.
        let mut is_willing = !self.plan.plan.wanted_stops().is_empty();
        while let Some(incomplete) = &outcome
            && !incomplete.stopped
        {
            if self.offers.unasked()?.is_some() {
                self.offers.ask(key)?;
                is_willing = true;
            } else if is_willing && may_wait() && self.is_unrecorded() && !self.is_overtaken()? {
                self.report(incomplete, true);
                self.wait(key)?;
                is_willing = false;
            } else {
                break;
            }
            outcome = self.outcome()?;
        }

        if let Some(outcome) = &outcome {
            self.report(outcome, false);
        }
        // Only now, because an offer may have needed another ballot.
        EnforcementPoints::of(node).fetch_postponed_confirmations();
        Ok(outcome.is_some_and(|outcome| outcome.stopped))
    }

    /// How far the member's own stop has come or, if an accepted offer has done as much, that one.
    fn outcome(&mut self) -> Result<Option<StopSummary>, CliError> {
        let plans = Plans::of(self.session.node()?);
        let plan = &self.plan.plan;
        if let Some(accepted) = self.offers.sufficient()?
            && let Some(outcome) = plans.stop_summary(plan, slice::from_ref(&accepted))?
            && outcome.stopped
        {
            self.revokes = accepted.revokes().is_some();
            return Ok(Some(outcome));
        }
        Ok(plans.stop_summary(plan, &plan.wanted_stops())?)
    }

    pub(super) fn is_unrecorded(&self) -> bool {
        self.session.unsynced_node().is_ok_and(|node| {
            let stops = Plans::of(node).unrecorded_stops(self.plan.plan.member);
            stops.is_ok_and(|stops| !stops.is_empty())
        })
    }

    /// Returns whether another vote has stopped what the member wanted frozen.
    fn is_overtaken(&self) -> Result<bool, CliError> {
        let plans = Plans::of(self.session.unsynced_node()?);
        Ok(self.was_running
            && !self.revokes
            && !plans.may_still_run(&self.plan.plan.wanted_stops())?)
    }

    /// Waits until the stop is complete or in the ledger, can no longer enter it, or the member presses Enter.
    fn wait(&mut self, key: &mut JournaledKey) -> Result<(), CliError> {
        let node = self.session.unsynced_node()?;
        // An earlier key press must not end the wait. This fails only if the terminal is gone.
        let _ = discard_typed_input();
        self.output.say(WAITING);

        let mut announced = None;
        loop {
            let undelivered = match Plans::of(node).pursue_stops(key) {
                Ok(true) => break,
                Ok(false)
                    if self.outcome()?.is_some_and(|outcome| outcome.stopped)
                        || self.is_overtaken()? =>
                {
                    break;
                }
                Ok(false) => None,
                Err(error) if error.code() == codes::STOP_UNDELIVERED => Some(error),
                Err(error) => return Err(error.into()),
            };

            // A question would hold up the attempts while nobody is at the terminal.
            if undelivered.is_none()
                && let Some(other) = self.offers.unasked()?
                && announced != Some(other.proposal)
            {
                announced = Some(other.proposal);
                let news = self.offers.introduce(&other)?;
                self.output
                    .say(&Text::of(format!("{news} Press Enter to review it.")).to_string());
            }
            if is_enter_pressed() {
                return undelivered.map_or(Ok(()), |error| Err(error.into()));
            }
        }

        // A twin may have decided the stop, and this machine may have no other process to confirm it.
        if let Err(error) = EnforcementPoints::of(node).confirm() {
            self.session
                .warn(&escaped(&format!("the stop was not confirmed: {error}")));
        }
        if self.offers.unasked()?.is_none() {
            self.output.say("\n");
        }
        Ok(())
    }
}

/// Waits a moment for a line of input. A terminal that has been closed counts too.
fn is_enter_pressed() -> bool {
    let stdin = io::stdin();
    let ready = poll(&mut [PollFd::new(&stdin, PollFlags::IN)], Some(&PAUSE));
    if !ready.is_ok_and(|count| count > 0) {
        return false;
    }
    // The shell must not get the line. This fails only if the terminal is gone.
    let _ = discard_typed_input();
    true
}
