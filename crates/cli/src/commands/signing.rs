//! Common ground of the commands that sign a statement: show it, sign it, then record it or write it to a file.

use std::path::PathBuf;

use clap::Args;
use serde::Serialize;

use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::statement_file;
use crate::style::{bold, dim, fields, numbers};
use althing::chain::entry::Entry;
use althing::guards::Hazard;
use althing::keys::MlDsaVerifier;
use althing::ledger::signing::JournaledKey;
use althing::rules::event::Event;
use althing::rules::statements::{Proposal, hash_of, id_of};
use althing::rules::{Command, State, decide};
use althing::values::label::Prose;
use althing::values::time::Timestamp;
use althing::{Decision, Digest, Signed};
use althing_hosting::internal::sign_first_ballot;
use althing_views::SettledState;
use althing_views::proposals::ProposalView;

/// The key that signs, and where the statement goes.
#[derive(Debug, Args)]
pub struct SigningArgs {
    /// The name of your key. [default: the only one]
    #[arg(long = "as", value_name = "NAME")]
    signer: Option<String>,
    /// Write the signed statement to a file instead of submitting it; standard output for '-'.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

impl SigningArgs {
    pub const fn is_to_file(&self) -> bool {
        self.out.is_some()
    }

    /// Refuses what the rules refuse, before anybody reads and confirms it. What goes to a file is judged when it is
    /// submitted.
    pub fn judge(&self, command: &Command, state: &State, now: Timestamp) -> Result<(), CliError> {
        if self.out.is_none() {
            decide(state, command, now.max(state.now), &MlDsaVerifier)?;
        }
        Ok(Hazard::check(state, command)?)
    }
}

/// The outcome of a statement.
#[derive(Debug, Serialize)]
pub struct StatementReport {
    /// False where it was recorded before.
    pub recorded: bool,
    /// The entries that followed.
    pub entries: Vec<u64>,
    /// The proposal that it is about, as it stands now.
    #[serde(flatten)]
    pub proposal: Option<ProposalView>,
    /// The reason for which the signer's ballot does not count as it was given, or that there is none.
    pub remark: Option<String>,
    /// A ballot's decision, for first-release scripts.
    #[serde(skip_serializing_if = "Option::is_none")]
    decision: Option<Decision>,
    /// A ballot's id, as the audit export has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    vote_id: Option<Digest>,
}

impl CommandReport for StatementReport {
    const SCHEMA: &'static str = "althing.statement/1";

    fn text(&self) -> String {
        let proposal = self.proposal.as_ref();
        let mut lines = proposal.map_or_else(Vec::new, super::proposal::brief);
        let remark = self.remark.as_ref();
        lines.extend(remark.map(|remark| ("your vote", bold(remark))));
        let recorded = if self.recorded {
            format!("entry {}", numbers(&self.entries))
        } else {
            dim("already; nothing changed")
        };
        lines.push(("added", recorded));
        fields(&lines)
    }
}

impl StatementReport {
    /// Returns what there is to say about a command that was just submitted.
    ///
    /// # Errors
    /// `vote.contradiction` where a ballot was taken as evidence against its voter: it does not count.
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
        let proposal = proposal.map(|proposal| ProposalView::of(&state, proposal));
        let ballot = match command {
            Command::Vote(signed) => Some(signed),
            _ => None,
        };
        Ok(Self {
            decision: ballot.map(|signed| signed.content().decision),
            vote_id: ballot.map(|signed| Digest::of(signed.statement.as_str().as_bytes())),
            recorded: !recorded.is_empty(),
            entries,
            remark: proposal.as_ref().and_then(|view| remark(command, view)),
            proposal,
        })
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
    let message = format!(
        "{name} signed another ballot with the same timestamp: both are in the ledger as evidence, and neither approves"
    );
    CliError::new(ExitReason::Refused, "vote.contradiction", message)
        .hint("vote again: a later ballot counts; `althing evidence list` shows the equivocation")
        .detail("recorded", true)
        .detail("entries", entries)
}

/// Signs a statement on the present state, and records it or writes it to a file. Others can write while somebody reads
/// what is to be signed.
pub fn sign(
    signing: &SigningArgs,
    session: &CliSession,
    output: &CliOutput,
    statement: impl FnMut(&mut JournaledKey, &State, Timestamp) -> Result<Command, CliError>,
) -> Result<ExitReason, CliError> {
    sign_and_approve(signing, session, output, statement, false)
}

/// As [`sign`]. If `approves`, a proposal gets its proposer's approval, and the two are kept or recorded together.
pub fn sign_and_approve(
    signing: &SigningArgs,
    session: &CliSession,
    output: &CliOutput,
    mut statement: impl FnMut(&mut JournaledKey, &State, Timestamp) -> Result<Command, CliError>,
    approves: bool,
) -> Result<ExitReason, CliError> {
    sign_together(signing, session, output, |signer, state, now| {
        let first = statement(signer, state, now)?;
        let second = match &first {
            Command::Propose(signed) if approves && !signing.is_to_file() => {
                Some(approval(signer, signed, state, now)?)
            }
            _ => None,
        };
        Ok((first, Vec::from_iter(second)))
    })
}

/// As [`sign`], with further statements that are kept or recorded together with the first. A file holds only the first.
pub fn sign_together(
    signing: &SigningArgs,
    session: &CliSession,
    output: &CliOutput,
    statements: impl FnOnce(
        &mut JournaledKey,
        &State,
        Timestamp,
    ) -> Result<(Command, Vec<Command>), CliError>,
) -> Result<ExitReason, CliError> {
    let mut signer = session.signer(&session.key_name(signing.signer.as_deref())?)?;
    let node = match signing.out {
        Some(_) => session.node()?,
        None => session.writable_node()?,
    };
    let now = match signing.out {
        // The host's clock is judged when the file is submitted.
        Some(_) if node.is_host() => session.now(),
        _ => node.signing_time()?,
    };
    let mut state = node.signing_state(now)?;
    // Previews and renewals are about today, however long ago the last entry was.
    state.now = state.now.max(now);
    // Someone who can't sign need not read what there is to sign.
    signer.member(&state)?;
    let (first, further) = statements(&mut signer, &state, now)?;
    if let Some(path) = &signing.out {
        statement_file::write(path, &first, output)?;
        return Ok(ExitReason::Ok);
    }
    let commands = Vec::from_iter([first.clone()].into_iter().chain(further));
    let recorded = session.submit(&commands)?;
    let ballot = commands
        .iter()
        .find(|command| matches!(command, Command::Vote(_)));
    let mut report =
        StatementReport::of(&session.view()?.state, ballot.unwrap_or(&first), &recorded)?;
    if let [Command::Vote(_), Command::Propose(again), ..] = &commands[..] {
        let id = id_of(&hash_of(&again.statement)).short();
        report.remark = Some(format!("proposed again as {id}"));
    }
    output.report(&report);
    super::stop::approve_identical(&mut signer, session);
    Ok(ExitReason::Ok)
}

/// The proposer's own ballot.
pub fn approval(
    signer: &mut JournaledKey,
    proposal: &Signed<Proposal>,
    state: &State,
    now: Timestamp,
) -> Result<Command, CliError> {
    let choice = (Decision::Approve, Prose::default());
    Ok(sign_first_ballot(signer, choice, proposal, state, now)?)
}

impl From<Hazard> for CliError {
    fn from(hazard: Hazard) -> Self {
        Self::new(ExitReason::Refused, hazard.code, hazard.to_string()).hint(hazard.hint)
    }
}
