//! Proposals: what each would do, who voted how, what it lacks, and why it ended.

use std::collections::BTreeSet;
use std::convert::Infallible;

use serde::Serialize;
use serde_json::{Map, Value};

use super::SettledState;
use super::nodes::NodeName;
use super::text::failure;
use crate::View;
use crate::model::outcome::Outcome;
use crate::model::voters::{Count, awaited, counts};
use crate::wording::thresholds::{rules_of, total_note};
use althing::rules::event::Consensus;
use althing::rules::policy::Rule;
use althing::rules::preview::Preview;
use althing::rules::state::{CastVote, Elector, ProposalState, VoteEnd};
use althing::rules::tally::{OtherVotes, Tally};
use althing::{
    Action, Decision, Digest, NodeId, ProposalId, ProposalKind, ProposalStatus, Timestamp,
};

/// One proposal in a list.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct ProposalSummary {
    /// The proposal.
    pub proposal_id: ProposalId,
    /// The action in words, generated from the signed terms. Voters should decide by this.
    pub preview: Preview,
    /// The proposer's title, which is not binding.
    pub title: String,
    /// The kind of action.
    pub kind: ProposalKind,
    /// The model, agent or member that it is about.
    pub subject: Option<String>,
    /// Its status.
    pub status: ProposalStatus,
    /// The proposing member.
    pub proposer: NodeName,
    /// The approving weight. For a decided proposal, all weights are as counted at the decision. For one that was
    /// withdrawn or superseded, they are those of its opening.
    pub approve_weight: u64,
    /// The rejecting weight.
    pub reject_weight: u64,
    /// The total weight that both are measured against.
    pub total_weight: u64,
    /// When it was opened.
    pub opened_at: Timestamp,
    /// The deadline. A ballot must come before this instant to count.
    pub deadline: Timestamp,
    /// When the vote ended.
    pub ended_at: Option<Timestamp>,
}

impl ProposalSummary {
    /// The summary of one proposal.
    #[must_use]
    pub fn of(state: &SettledState<'_>, proposal: &ProposalState) -> Self {
        let content = &proposal.content;
        let count = Count::of(state, proposal);
        Self {
            proposal_id: proposal.id,
            preview: state.preview_of(proposal),
            title: content.title.to_string(),
            kind: content.action.kind(),
            subject: content.action.subject(),
            status: proposal.status,
            proposer: NodeName::of_proposer(state, proposal),
            approve_weight: count.approve,
            reject_weight: count.reject,
            total_weight: count.total,
            opened_at: proposal.opened_at,
            deadline: proposal.deadline,
            ended_at: proposal.ended.as_ref().map(|it| it.at),
        }
    }
}

/// Proposals in the order in which they were opened.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct ProposalList {
    /// The proposals.
    pub proposals: Vec<ProposalSummary>,
}

impl View for ProposalList {
    const SCHEMA: &'static str = "althing.proposals/1";

    /// A JSON value takes several times the memory of its text, so only one proposal at a time becomes one.
    fn to_json_text(&self) -> String {
        let mut text = r#"{"proposals":["#.to_owned();
        for (index, proposal) in self.proposals.iter().enumerate() {
            if index > 0 {
                text.push(',');
            }
            text += &serde_json::json!(proposal).to_string();
        }
        text + &format!(r#"],"schema":"{}"}}"#, Self::SCHEMA)
    }
}

impl ProposalList {
    /// All proposals, or those of one status.
    #[must_use]
    pub fn of(state: &SettledState<'_>, status: Option<ProposalStatus>) -> Self {
        let mut proposals = Vec::new();
        if status == Some(ProposalStatus::Open) {
            let open = state.proposals.open();
            proposals.extend(open.map(|proposal| ProposalSummary::of(state, proposal)));
            return Self { proposals };
        }
        let Ok(()) = state.try_each_proposal::<Infallible>(|state, proposal| {
            if status.is_none_or(|status| status == proposal.status) {
                proposals.push(ProposalSummary::of(state, proposal));
            }
            Ok(())
        });
        Self { proposals }
    }
}

/// One proposal with its terms, requirements and votes.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct ProposalView {
    /// Its summary in lists.
    #[serde(flatten)]
    pub summary: ProposalSummary,
    /// The proposer's reasons.
    pub description: String,
    /// The signed terms.
    pub action: Action,
    /// Anything else that the proposer signed, as free-form JSON.
    pub parameters: Map<String, Value>,
    /// The hash of the statement, which every ballot names.
    pub proposal_hash: Digest,
    /// The entry that opened it.
    pub seq: u64,
    /// Its requirements for passing, in words.
    pub needs: Vec<String>,
    /// The requirements that it does not meet yet, in words; empty if it would pass with the current votes.
    pub shortfalls: Vec<String>,
    /// False if it would fail even if everyone approved. It then has to be proposed again.
    pub can_pass: bool,
    /// The members at its opening, with their votes.
    pub votes: Vec<MemberVote>,
    /// How the vote ended.
    pub ended: Option<ProposalEnd>,
}

/// A member of an electorate, and how it voted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub struct MemberVote {
    /// The member.
    pub voter: NodeName,
    /// Its weight at the opening.
    pub weight: u64,
    /// Its current weight; 0 if it has left.
    pub weight_now: u64,
    /// Its latest vote, if it has voted.
    pub decision: Option<Decision>,
    /// Its reason, in its own words.
    pub rationale: Option<String>,
    /// The time at which it signed the vote.
    pub cast_at: Option<Timestamp>,
    /// The entry that recorded the vote.
    pub seq: Option<u64>,
    /// Why the vote does not count as cast.
    pub remark: Option<&'static str>,
    /// Whether the proposal is waiting for this member to vote, or to vote again.
    pub is_awaited: bool,
}

impl MemberVote {
    /// The side on which the vote counted. Two contradictory ballots count as a rejection, whatever the first one said.
    #[must_use]
    pub fn side(&self) -> Option<Decision> {
        match self.remark {
            Some(CONTRADICTED | VOID) => Some(Decision::Reject),
            _ => self.decision,
        }
    }
}

/// How a vote ended.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct ProposalEnd {
    /// When the vote ended.
    pub at: Timestamp,
    /// The entry that records the end; absent if it is due but not yet recorded.
    pub seq: Option<u64>,
    /// The reasons, in sentences.
    pub reasons: Vec<String>,
    /// The members who had not voted when it was decided.
    pub silent: Vec<NodeName>,
    /// The later decision that ended it.
    pub superseded_by: Option<ProposalId>,
}

impl ProposalView {
    /// One proposal.
    #[must_use]
    pub fn of(state: &SettledState<'_>, proposal: &ProposalState) -> Self {
        let content = &proposal.content;
        let tally = state.tally(proposal);
        let shortfalls = match proposal.status {
            ProposalStatus::Open => state.shortfalls(proposal, OtherVotes::AsCast),
            _ => Vec::new(),
        };

        let awaited = BTreeSet::from_iter(awaited(state, proposal));
        let votes = proposal.electorate.iter();
        let votes =
            votes.map(|(node, it)| member_vote(state, proposal, &tally, &awaited, *node, it));
        let ended = proposal.ended.as_ref();

        Self {
            summary: ProposalSummary::of(state, proposal),
            description: content.description.to_string(),
            action: content.action.clone(),
            parameters: content.parameters.clone(),
            proposal_hash: proposal.hash,
            seq: proposal.entry,
            needs: needs(state, proposal),
            shortfalls: shortfalls.iter().map(ToString::to_string).collect(),
            can_pass: match proposal.status {
                ProposalStatus::Open => state.shortfalls(proposal, OtherVotes::Approve).is_empty(),
                status => status == ProposalStatus::Passed,
            },
            votes: votes.collect(),
            ended: ended.map(|ended| ProposalEnd::of(state, proposal, ended)),
        }
    }
}

/// The vote's rules in words: those at its opening and, while it is open, the current rules, which also apply.
fn needs(state: &SettledState<'_>, proposal: &ProposalState) -> Vec<String> {
    let rules = rules_of(state, proposal);
    let said = |rule: &Rule| match &rule.requirement {
        Some(name) => format!("{rule}, for {name}"),
        None => rule.to_string(),
    };
    rules.iter().map(said).collect()
}

fn member_vote(
    state: &SettledState<'_>,
    proposal: &ProposalState,
    tally: &Tally,
    awaited: &BTreeSet<NodeId>,
    node: NodeId,
    elector: &Elector,
) -> MemberVote {
    let vote = elector.vote.as_ref().or(elector.late_vote.as_ref());
    let ballot = vote.map(|vote| vote.ballot.content());
    let member = state.members.present(node);
    let is_lost = |it: &CastVote| member.is_some_and(|now| now.replacements != it.replacements);

    MemberVote {
        voter: NodeName::of_voter(state, proposal, node),
        weight: elector.weight.get(),
        weight_now: member.map_or(0, |member| member.weight.get()),
        decision: ballot.map(|ballot| ballot.decision),
        rationale: ballot.map(|ballot| ballot.rationale.to_string()),
        cast_at: ballot.map(|ballot| ballot.cast_at),
        seq: vote.map(|vote| vote.entry),
        remark: vote.and_then(|vote| match &proposal.ended {
            Some(_) if elector.vote.is_none() => Some(LATE),
            Some(_) if vote.is_contradicted => Some(CONTRADICTED),
            Some(_) => changed_later(elector).then_some(CHANGED),
            None if vote.is_contradicted => Some(VOID),
            None if counts(tally, node, vote) => None,
            None if member.is_none() => Some(LEFT),
            None if is_lost(vote) => Some(OTHER_KEYS),
            None => Some(RESTING),
        }),
        is_awaited: awaited.contains(&node),
    }
}

fn changed_later(elector: &Elector) -> bool {
    let decision = |vote: &CastVote| vote.ballot.content().decision;
    let late = elector.late_vote.as_ref().map(decision);
    late.is_some() && late != elector.vote.as_ref().map(decision)
}

const CONTRADICTED: &str = "signed two different ballots with the same timestamp";
const VOID: &str = "counts as a rejection until it votes again: it signed two different ballots with the same timestamp";
const LATE: &str = "came after the decision, and had no effect";
const CHANGED: &str = "changed their vote after the decision";
const LEFT: &str = "does not count: the member has left";
const OTHER_KEYS: &str =
    "does not count until it is given again: the group has replaced the member's key";
const RESTING: &str = "counts only towards a majority: the member supported another minority freeze in the last 30 days";

impl ProposalEnd {
    fn of(state: &SettledState<'_>, proposal: &ProposalState, ended: &VoteEnd) -> Self {
        let electorate = proposal.electorate.iter();
        let silent = electorate.filter(|(_, it)| ended.decision.is_some() && it.vote.is_none());
        let superseded_by = match proposal.status {
            ProposalStatus::Superseded => superseding(state, proposal, ended),
            _ => None,
        };
        Self {
            at: ended.at,
            seq: state.entry(ended.entry),
            reasons: reasons(state, proposal, ended),
            silent: silent
                .map(|(node, _)| NodeName::of_voter(state, proposal, *node))
                .collect(),
            superseded_by,
        }
    }
}

/// The proposal that superseded `older`: the last overriding proposal that opened after it and passed before its end.
fn superseding(
    state: &SettledState<'_>,
    older: &ProposalState,
    end: &VoteEnd,
) -> Option<ProposalId> {
    let newest_first = state.proposals.iter().rev();
    let later = newest_first.take_while(|it| it.entry > older.entry);
    let passed = later.filter_map(|it| Some((it, it.ended.as_ref()?)));
    let causes = passed.filter(|(it, ended)| {
        it.status == ProposalStatus::Passed
            && ended.entry < end.entry
            && it.content.action.overtakes(&older.content.action)
    });

    let last = causes.max_by_key(|(_, ended)| ended.entry);
    last.map(|(cause, _)| cause.id)
}

fn reasons(state: &SettledState<'_>, proposal: &ProposalState, ended: &VoteEnd) -> Vec<String> {
    let mut reasons = match (&ended.decision, proposal.status) {
        (Some(decision), _) => counted(state, proposal, ended, decision),
        (None, ProposalStatus::Withdrawn) => vec!["Its proposer withdrew it.".to_owned()],
        (None, _) => vec!["A later decision on the same subject ended the vote.".to_owned()],
    };
    let failure = ended.failure.as_deref().map(failure);
    reasons.extend(failure.map(|why| format!("It could not be carried out: {why}.")));
    reasons
}

/// The count of a decided vote, and the conditions that held, or those that didn't.
fn counted(
    state: &SettledState<'_>,
    proposal: &ProposalState,
    ended: &VoteEnd,
    decision: &Consensus,
) -> Vec<String> {
    let (total, approve, reject) = (decision.total, decision.approve, decision.reject);
    let count =
        format!("Out of a total weight of {total}, {approve} approved and {reject} rejected.");
    let missing = decision.shortfalls.iter();
    let missing = missing.map(|it| format!("Requirement not met: {it}."));

    let mut said = vec![count];
    said.extend(total_note(state, proposal, total).map(str::to_owned));
    said.extend(missing);

    if decision.has_passed() {
        let held = needs(state, proposal).into_iter();
        said.extend(held.map(|it| format!("It met the requirement: {it}.")));
        if ended.at < proposal.deadline {
            said.push(EARLY.to_owned());
        }
    }
    said
}

const EARLY: &str = "It was decided at once: it would pass even if everyone else rejected it.";

impl Outcome {
    /// The outcome of the vote that a summary describes.
    pub fn of_summary(summary: &ProposalSummary) -> Self {
        Self::counted(
            summary.status,
            summary.approve_weight,
            summary.reject_weight,
        )
    }
}
