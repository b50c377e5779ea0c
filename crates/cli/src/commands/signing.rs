//! Shared steps of the commands that sign a statement: show it, sign it, then record it or write it to a file.

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use serde::Serialize;

use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::statement_file;
use althing::Decision;
use althing::chain::entry::Entry;
use althing::internal::guards::Hazard;
use althing::keys::MlDsaVerifier;
use althing::plan::{Plan, Purpose};
use althing::rules::event::Event;
use althing::rules::statements::hash_of;
use althing::rules::{Command, State, decide};
use althing::values::time::Timestamp;
use althing_hosting::internal::EarlierAttempt;
use althing_hosting::{AlsoSigned, Committed, Node, OtherStop};
use althing_views::SettledState;
use althing_views::layout::{Text, escaped, numbers};
use althing_views::proposals::ProposalView;
use althing_views::wording::names::Names;
use althing_views::wording::plan::WordedPlan;
use althing_views::wording::progress;

/// The key that signs, and where the statement goes.
#[derive(Debug, Args)]
pub struct SigningArgs {
    /// The name of your key. [default: the only one]
    #[arg(long = "as", value_name = "NAME")]
    pub signer: Option<String>,
    /// Write the signed statement to a file instead of submitting it; standard output for '-'.
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
}

impl SigningArgs {
    pub fn key_name(&self, session: &CliSession) -> Result<String, CliError> {
        session.key_name(self.signer.as_deref())
    }

    /// Returns the node. It must be writable, unless the statement goes to a file.
    pub fn node<'a>(&self, session: &'a CliSession) -> Result<&'a Arc<Node>, CliError> {
        match self.out {
            Some(_) => session.node(),
            None => session.writable_node(),
        }
    }

    /// Checks the command against the rules, so that the user is not asked to confirm an invalid one. A statement that
    /// goes to a file is checked when it is submitted instead.
    pub fn judge(&self, command: &Command, state: &State, now: Timestamp) -> Result<(), CliError> {
        if self.out.is_none() {
            decide(state, command, now.max(state.now), &MlDsaVerifier)?;
        }
        Ok(())
    }
}

/// The outcome of a statement.
#[derive(Debug, Default, Serialize)]
pub struct StatementReport {
    /// False if the statement was already in the ledger.
    pub recorded: bool,
    /// The sequence numbers of the entries that the statement added.
    pub entries: Vec<u64>,
    /// The current state of the proposal that the statement is about.
    #[serde(flatten)]
    pub proposal: Option<ProposalView>,
    /// Why the signer's ballot does not count as cast, or a reminder that the proposer has not voted yet.
    pub remark: Option<String>,
    /// The decision of the signer's ballot. It tells a script whether `--approve` has voted.
    #[serde(skip_serializing_if = "Option::is_none")]
    decision: Option<Decision>,
    /// What was shown before signing.
    #[serde(skip_serializing_if = "Option::is_none")]
    plan: Option<WordedPlan>,
    also_signed: Vec<AlsoSigned>,
    other_stops: Vec<OtherStop>,
    /// What the vote still needs, if it is open.
    next_step: Option<String>,
    #[serde(skip)]
    result: Text,
}

impl CommandReport for StatementReport {
    const SCHEMA: &'static str = "althing.statement/1";

    fn text(&self) -> String {
        let mut text = self.result.clone();
        for extra in &self.also_signed {
            text.line(escaped(&extra.to_string()));
        }
        text.to_string()
    }
}

impl StatementReport {
    /// Builds the report for a command that was just submitted.
    ///
    /// # Errors
    /// `vote.contradiction` if the ballot was recorded as evidence of equivocation, and so does not count.
    pub fn of(state: &State, command: &Command, recorded: &[Entry]) -> Result<Self, CliError> {
        let state = SettledState::new(state, state.now);
        let entries: Vec<u64> = recorded.iter().map(|entry| entry.seq).collect();
        let first = recorded.first().map(|entry| &entry.event);
        if let (Command::Vote(ballot), Some(Event::ByzantineDetected(_))) = (command, first) {
            return Err(contradiction(&state, ballot.content().voter, entries));
        }

        let hash = match command {
            Command::Propose(signed) => Some(hash_of(&signed.statement)),
            Command::Vote(signed) => Some(signed.content().proposal),
            Command::Withdraw(signed) => Some(signed.content().proposal),
            _ => None,
        };
        let proposal = hash.and_then(|hash| state.proposals.named(&hash));
        let next_step =
            proposal.and_then(|vote| progress::next_step(&state, &Names::of(&state), vote));
        let view = proposal.map(|proposal| ProposalView::of(&state, proposal));
        let remark = view.as_ref().and_then(|view| remark(command, view));

        let mut result = Text::new();
        if entries.is_empty() {
            result.line("This was already in the ledger, so nothing changed.");
        }
        match (proposal.zip(view.as_ref()), command) {
            (Some((vote, view)), _) => {
                result.append(super::outcome::text(&state, vote, view, &entries));
            }
            _ if entries.is_empty() => {}
            (None, Command::RotateKey(_)) => {
                result.line(format!(
                    "The key has changed, in entry {}.",
                    numbers(&entries)
                ));
            }
            (None, _) => {
                result.line(format!("Added as entry {}.", numbers(&entries)));
            }
        }
        if let (Command::Vote(_), Some(remark)) = (command, &remark) {
            result.warning(format!("Your vote: {remark}."));
        }

        let ballot = match command {
            Command::Vote(signed) => Some(signed),
            _ => None,
        };
        Ok(Self {
            decision: ballot.map(|ballot| ballot.content().decision),
            recorded: !recorded.is_empty(),
            entries,
            remark,
            proposal: view,
            result,
            plan: None,
            also_signed: Vec::new(),
            other_stops: Vec::new(),
            next_step,
        })
    }

    /// The report for a repeated command that is about no vote. `reason` is a sentence.
    fn unsigned(reason: &str) -> Self {
        Self {
            result: Text::of(format!("Nothing was signed. {reason}")),
            ..Self::default()
        }
    }

    /// The report for a repeated command that is about a vote. It describes that vote, with the same fields as the
    /// first run's report.
    pub fn repeated(state: &State, plan: &Plan) -> Self {
        let state = SettledState::new(state, state.now);
        let brief = plan.steps.first().and_then(|step| step.vote.as_ref());
        let vote = brief.and_then(|brief| state.proposals.get(brief.proposal));
        let cast = vote.and_then(|vote| vote.electorate.get(&plan.member)?.last_vote());
        let ballot = cast.map(|cast| &cast.ballot);
        Self {
            decision: ballot.map(|signed| signed.content().decision),
            proposal: vote.map(|vote| ProposalView::of(&state, vote)),
            result: vote
                .map(|vote| super::outcome::repeated(&state, vote))
                .unwrap_or_default(),
            next_step: vote.and_then(|vote| progress::next_step(&state, &Names::of(&state), vote)),
            ..Self::default()
        }
    }

    /// Adds the plan that the statement came from, and the outcome of the extra statements in that plan.
    pub fn with_plan(mut self, plan: WordedPlan, committed: Committed) -> Self {
        let repeat = committed
            .also_signed
            .iter()
            .find(|extra| extra.purpose == Purpose::RepeatAdmission);
        if let Some(id) = repeat.and_then(|extra| extra.proposal) {
            self.remark = Some(format!("proposed again as {}", id.short()));
        }
        Self {
            plan: Some(plan),
            also_signed: committed.also_signed,
            other_stops: committed.other_stops,
            ..self
        }
    }
}

fn remark(command: &Command, view: &ProposalView) -> Option<String> {
    let own = |member| view.votes.iter().find(|vote| vote.voter.id == member);
    match command {
        Command::Vote(ballot) => own(ballot.content().voter)?.remark.map(str::to_owned),
        Command::Propose(signed) if own(signed.content().proposer)?.is_awaited => {
            let id = view.summary.proposal_id.short();
            Some(format!("not cast yet: `althing vote {id} approve`"))
        }
        _ => None,
    }
}

fn contradiction(state: &State, voter: althing::values::id::NodeId, entries: Vec<u64>) -> CliError {
    let name = state.members.name_of(voter);
    let message = format!("{name} signed two ballots with one timestamp; both are now evidence");
    CliError::new(ExitReason::Refused, "vote.contradiction", message)
        .hint("neither approves, so vote again; `althing evidence list` shows the equivocation")
        .detail("recorded", true)
        .detail("entries", entries)
}

/// A key rotation or an anchor. Nobody votes on these, so they have no plan.
pub trait UnplannedStatement {
    /// The same statement from an earlier run of the command.
    fn earlier_attempt(&self) -> Result<Option<EarlierAttempt>, CliError>;

    /// Says what is so already, if the ledger has the earlier statement.
    fn describe_recorded(&self) -> String;

    /// Asks the user, and signs.
    fn sign(&self, state: &State, now: Timestamp) -> Result<Command, CliError>;
}

/// Signs a statement unless an earlier attempt has, and records it or writes it to a file.
pub fn sign(
    statement: &impl UnplannedStatement,
    signing: &SigningArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let sign_anew = || {
        let node = signing.node(session)?;
        let now = match signing.out {
            // Skip the check of the host's clock for a statement that goes to a file. The clock is checked when the
            // file is submitted.
            Some(_) if node.is_host() => session.now(),
            _ => node.signing_time()?,
        };
        statement.sign(&node.signing_state(now)?, now)
    };
    if let Some(path) = &signing.out {
        statement_file::write(path, &sign_anew()?, output)?;
        return Ok(ExitReason::Ok);
    }

    let command = match statement.earlier_attempt()? {
        Some(EarlierAttempt::Recorded) => {
            output.report(&StatementReport::unsigned(&statement.describe_recorded()));
            return Ok(ExitReason::Ok);
        }
        Some(EarlierAttempt::Kept(command)) => *command,
        None => sign_anew()?,
    };
    let recorded = session.submit(std::slice::from_ref(&command))?;
    output.report(&StatementReport::of(
        &session.view()?.state,
        &command,
        &recorded,
    )?);
    Ok(ExitReason::Ok)
}

impl From<Hazard> for CliError {
    fn from(hazard: Hazard) -> Self {
        Self::new(ExitReason::Refused, hazard.code, hazard.to_string()).hint(hazard.hint)
    }
}
