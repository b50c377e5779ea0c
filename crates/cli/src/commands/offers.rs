//! Offers other members' votes to a member whose own stop is incomplete.

use super::planning::present_state;
use super::stop::waiting::Wait;
use crate::error::CliError;
use crate::output::CliOutput;
use crate::session::CliSession;
use althing::internal::offers::{MAX_OFFERS, lasts_as_long};
use althing::internal::plan::Wish;
use althing::ledger::signing::JournaledKey;
use althing::plan::{Caution, Plan};
use althing::values::label::Prose;
use althing::{Action, NodeId, ProposalId, State};
use althing_app::invitations::Invitations;
use althing_hosting::internal::{Plans, SyncOptions};
use althing_hosting::{OtherStop, StopState};
use althing_views::layout::{self, Text, bold, escaped};
use althing_views::model::stopped_work::LedgerOnly;
use althing_views::terminal::{self, Needs};
use althing_views::wording::names::Names;
use althing_views::wording::offers::{deed, introduction};
use althing_views::wording::words::capitalized;

/// The offers that follow one plan.
pub struct Offers<'a> {
    session: &'a CliSession,
    output: &'a CliOutput,
    member: NodeId,
    wanted: Vec<Action>,
    reason: Prose,
    asked: Vec<Action>,
    /// The votes for which the plan has shown the command.
    listed: Vec<ProposalId>,
    /// The stops that the member's yes has passed.
    passed: Vec<Action>,
}

impl<'a> Offers<'a> {
    pub fn after(
        plan: &Plan,
        reason: Prose,
        session: &'a CliSession,
        output: &'a CliOutput,
    ) -> Self {
        Self {
            session,
            output,
            member: plan.member,
            wanted: plan.wanted_stops(),
            reason,
            asked: Vec::new(),
            listed: Vec::from_iter(plan.cautions.iter().filter_map(|caution| match caution {
                Caution::OpenRevocation(id) => Some(*id),
                _ => None,
            })),
            passed: Vec::new(),
        }
    }

    fn open(&self) -> Result<Vec<OtherStop>, CliError> {
        Ok(Plans::of(self.session.unsynced_node()?).other_stops(self.member, &self.wanted)?)
    }

    /// The next vote that [`ask`](Self::ask) would ask about.
    pub fn unasked(&self) -> Result<Option<OtherStop>, CliError> {
        if !self.session.confirms() || self.asked.len() >= MAX_OFFERS {
            return Ok(None);
        }
        Ok(self
            .open()?
            .into_iter()
            .find(|other| !self.asked.contains(&other.action)))
    }

    /// In a terminal, asks about each new offer until the subject is stopped.
    pub fn ask(&mut self, key: &mut JournaledKey) -> Result<(), CliError> {
        while let Some(other) = self.unasked()? {
            self.asked.push(other.action.clone());
            // The member's own vote stands, and the next offer may still stop the subject.
            if let Err(error) = self.ask_about(&other, key) {
                self.session.warn(&escaped(&error.message));
            }
        }

        // The ballots have gone to the servers first, so that no question had to wait for the host.
        if self.session.confirms() {
            let plans = Plans::of(self.session.unsynced_node()?);
            Wait::Ledger.run(self.session, || plans.record_stops(key))?;
        }
        Ok(())
    }

    fn ask_about(&mut self, other: &OtherStop, key: &mut JournaledKey) -> Result<(), CliError> {
        let node = self.session.node()?;
        let wish = Wish::AcceptOffer {
            proposal: other.proposal,
            reason: self.reason.clone(),
        };
        let plan = node.prepare(self.member, &wish.into())?;

        let state = present_state(self.session)?;
        let names = self.names(&state);
        let deed = escaped(&deed(&names, &other.action));
        let subject = other.action.subject().and_then(|it| it.parse().ok());
        let is_frozen = subject.is_some_and(|it| state.grants.is_frozen(&it, self.session.now()));
        let headline = if is_frozen {
            "Frozen, but not for long."
        } else {
            "Not stopped yet."
        };
        let mut text = Text::of(format!("{} {}", bold(headline), self.introduce(other)?));
        // The offer is of an urgent stop, which must not wait for the leases and the records to be read.
        text.append(terminal::plan(
            &plan,
            &state,
            &names,
            Needs::Shown,
            &LedgerOnly,
        ));
        if !self
            .session
            .offer_after(&format!("\n{text}\n"), &format!("{}?", capitalized(&deed)))
        {
            return Ok(());
        }

        // The group may have decided while the member was reading.
        Wait::News.run(self.session, || {
            Plans::of(node).look_again(SyncOptions::STOP);
        })?;
        if self
            .open()?
            .iter()
            .all(|still| still.action != other.action)
        {
            self.output
                .say("The matter was decided meanwhile, so nothing more was signed.\n");
            return Ok(());
        }

        let committed = Wait::Delivery(&plan)
            .run(self.session, || self.session.commit(key, &plan))?
            .result?;
        for extra in &committed.also_signed {
            self.session.warn(&escaped(&extra.to_string()));
        }
        let progress = node.stop_progress_of(&committed.statements);
        let result = if progress.is_some_and(|stop| stop.state != StopState::Collecting) {
            self.passed.push(other.action.clone());
            format!("The vote to {deed} has passed.")
        } else {
            format!("You also voted to {deed}.")
        };
        self.output.say(&Text::of(result).to_string());
        Ok(())
    }

    pub const fn has_passed_one(&self) -> bool {
        !self.passed.is_empty()
    }

    /// The accepted stop that has passed, if the member has then got as much as it asked for.
    pub fn sufficient(&self) -> Result<Option<Action>, CliError> {
        let Some(passed) = self.passed.last() else {
            return Ok(None);
        };
        // A stop that both freezes and revokes has succeeded once the subject is frozen.
        let is_enough = self
            .wanted
            .iter()
            .any(|wanted| lasts_as_long(passed, wanted))
            && !Plans::of(self.session.unsynced_node()?).may_still_run(&self.wanted)?;
        Ok(is_enough.then(|| passed.clone()))
    }

    /// The open offers that the plan did not list, each with the command that accepts it.
    pub fn commands(&self) -> Result<Text, CliError> {
        let mut text = Text::new();
        for other in self.open()? {
            if self.listed.contains(&other.proposal) {
                continue;
            }
            let id = layout::id(&present_state(self.session)?, other.proposal);
            text.line(self.introduce(&other)?);
            text.indented(Text::of(format!(
                "To approve it too: althing vote {id} approve"
            )));
        }
        Ok(text)
    }

    /// Says who has voted for what.
    fn introduce(&self, other: &OtherStop) -> Result<String, CliError> {
        let state = present_state(self.session)?;
        let vote = state.proposals.get(other.proposal);
        let sentence =
            vote.map(|vote| introduction(&state, &self.names(&state), vote, other.decides));
        Ok(escaped(&sentence.unwrap_or_default()))
    }

    fn names<'s>(&self, state: &'s State) -> Names<'s> {
        Invitations::new(self.session.ledger_dir(), state, state.now)
            .names()
            .for_terminal()
    }
}
