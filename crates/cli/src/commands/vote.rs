//! `althing vote`: sign a ballot and record it.

use clap::Args;

use super::preview;
use super::signing::{SigningArgs, approval, sign_together};
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::CliOutput;
use crate::resolve;
use crate::session::CliSession;
use althing::guards::Hazard;
use althing::rules::kind::Decision;
use althing::rules::state::{ProposalState, ProposalStatus};
use althing::rules::statements::{hash_of, id_of};
use althing::rules::tally::OtherVotes;
use althing::rules::{Command, Refusal};
use althing::values::label::Prose;
use althing::values::time::Timestamp;
use althing::{Action, ProposalId, State};
use althing_server::invitations::Invitations;
use althing_views::pages::card::earlier_objections;
use althing_views::wording::names::Names;
use althing_views::wording::progress::{OUTGROWN, again, can_be_proposed_again, is_outgrown};

/// Arguments of `vote`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing vote 3f2a91c0 approve --as clinic
  althing vote 3f2a91c0 reject --rationale 'no evaluation on children' --as clinic
  althing vote 3f2a91c0 approve --as clinic --out ballot.json    (submit it elsewhere)

Vote again to change your vote. Your latest ballot before the decision counts."
))]
pub struct VoteArgs {
    /// The proposal's id or id prefix, or the model or agent that it is about.
    proposal: String,
    /// approve (or yes), reject (or no), or abstain.
    #[arg(value_parser = parse_decision)]
    decision: Decision,
    /// Your reason, visible to everyone who can read the ledger.
    #[arg(long, default_value = "", hide_default_value = true)]
    rationale: Prose,
    #[command(flatten)]
    signing: SigningArgs,
}

fn parse_decision(text: &str) -> Result<Decision, String> {
    match text.trim().to_ascii_lowercase().as_str() {
        "yes" => Ok(Decision::Approve),
        "no" => Ok(Decision::Reject),
        word => word.parse::<Decision>().map_err(|error| error.to_string()),
    }
}

/// Refuses a ballot that comes too late, before it is signed: every later one bears a later date, so that a clock which runs
/// ahead would keep its owner from voting.
fn check_time(proposal: &ProposalState, now: Timestamp) -> Result<(), Refusal> {
    use ProposalStatus::{Rejected, Superseded, Withdrawn};
    let is_over = matches!(proposal.status, Rejected | Superseded | Withdrawn);
    if is_over || now >= proposal.deadline {
        return Err(Refusal::VoteOver);
    }
    Ok(())
}

/// Runs `althing vote`.
pub fn run(
    vote: &VoteArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    sign_together(&vote.signing, session, output, |signer, state, now| {
        let proposal = resolve::proposal(state, &vote.proposal)?;
        check_time(proposal, now)?;
        if vote.decision == Decision::Approve {
            Hazard::check_approval(state, proposal)?;
            Invitations::new(session.ledger_dir(), state, now)
                .check_key(&proposal.content.action)?;
        }
        let action = &proposal.content.action;
        let question = match vote.decision {
            Decision::Abstain => "You abstain on this:".to_owned(),
            decision => format!("You {decision} this:"),
        };
        let mut shown = match proposal.status {
            ProposalStatus::Open => {
                preview::text(&question, action, state)
                    + &preview::for_cluster(action, state, session)?
                    + &preview::if_rejected(action, state)
            }
            _ => preview::decided(&question, proposal, state),
        };
        shown += &super::proposal::facts(&proposal.content.parameters);
        if proposal.status != ProposalStatus::Open {
            shown += "! This is already decided, so your vote is in the ledger but has no effect. To undo it, propose the \
             opposite.\n\n";
        }
        for objection in earlier_objections(state, &Names::of(state), proposal) {
            shown += &format!("! {objection}\n\n");
        }
        let is_repeat = |later: &&ProposalState| {
            later.entry > proposal.entry && later.content.action == *action
        };
        if let Some(later) = state
            .proposals
            .open()
            .find(is_repeat)
            .filter(|_| is_outgrown(state, proposal))
        {
            let id = later.id.short();
            shown += &format!(
                "! It has been proposed again as {id}. Vote there: this ballot does not carry over.\n\n"
            );
        }
        let mut repeat = None;
        if vote.decision == Decision::Approve
            && !vote.signing.is_to_file()
            && proposal.electorate.contains_key(&signer.member(state)?)
            && is_stranded_admission(state, proposal)
        {
            // One at a time, or the new votes would strand each other as the first ones did.
            if let Some(id) = admission_under_way(state, session) {
                let id = id.short();
                shown += &format!(
                    "! {OUTGROWN} Once the admission {id} has ended, approve this again to propose it again.\n\n"
                );
            } else {
                let signed = signer.propose(again(proposal), state, now)?;
                let command = Command::Propose(signed.clone());
                if vote.signing.judge(&command, state, now).is_ok() {
                    shown += &format!(
                        "! {OUTGROWN} This ledger shows no objection, so you also propose the same admission to today's members, and approve it.\n\n"
                    );
                    repeat = Some(signed);
                }
            }
        }
        session.confirm(&shown)?;
        let choice = (vote.decision, vote.rationale.clone());
        let ballot = Command::Vote(signer.vote(choice, proposal, state, now)?);
        let Some(signed) = repeat else {
            return Ok((ballot, Vec::new()));
        };
        let approval = approval(signer, &signed, state, now)?;
        Ok((ballot, vec![Command::Propose(signed), approval]))
    })
}

/// Returns whether an admission can no longer pass because others were admitted first, and no vote on the same member
/// has a rejection.
fn is_stranded_admission(state: &State, proposal: &ProposalState) -> bool {
    let Action::AddNode(new) = &proposal.content.action else {
        return false;
    };
    let votes = state.proposals.about(&new.keys.node.to_string()).filter(
        |vote| matches!(&vote.content.action, Action::AddNode(other) if other.keys.node == new.keys.node),
    );
    let mut ballots = votes
        .flat_map(|vote| vote.electorate.values())
        .filter_map(|elector| elector.vote.as_ref());
    ballots.all(|cast| cast.ballot.content().decision != Decision::Reject)
        && can_be_proposed_again(state, proposal)
}

/// An open admission that can still pass, or one that is kept for the host.
fn admission_under_way(state: &State, session: &CliSession) -> Option<ProposalId> {
    let is_admission = |action: &Action| matches!(action, Action::AddNode(_));
    let open = state.proposals.open().find(|vote| {
        is_admission(&vote.content.action) && state.shortfalls(vote, OtherVotes::Approve).is_empty()
    });
    let kept = althing_hosting::sent(session.ledger_dir()).unwrap_or_default();
    let mut kept = kept.iter().filter_map(|sent| match &sent.command {
        Command::Propose(signed) if is_admission(&signed.content().action) => {
            Some(id_of(&hash_of(&signed.statement)))
        }
        _ => None,
    });
    open.map(|vote| vote.id)
        .or_else(|| kept.find(|id| state.proposals.get(*id).is_none()))
}
