//! Voters' objections and other reasons, including those from earlier votes on the same terms.

use super::names::Names;
use crate::text::{escaped_lines, shortened};
use althing::internal::outgrown;
use althing::internal::stale::lift_since;
use althing::rules::state::ProposalState;
use althing::{Decision, NodeId, State};

/// The most characters of a reason that a line shows. The proposal's page has the full text.
const LINE_CHARS: usize = 1_120;

/// An objection, or a vote with a reason.
pub(crate) struct Reason {
    pub(crate) member: NodeId,
    pub(crate) who: String,
    pub(crate) decision: Decision,
    pub(crate) text: String,
    pub(crate) occasion: Occasion,
    pub(crate) entry: u64,
}

#[derive(Clone, Copy)]
pub(crate) enum Occasion {
    InTime,
    Late,
    /// The reason was given in an earlier vote on the same terms, in which too few members voted.
    Earlier,
}

impl Reason {
    pub(crate) fn line(&self) -> String {
        match self.text.as_str() {
            "" => format!("{} {}", self.who, self.verb()),
            text => format!(
                "{} {}: {}",
                self.who,
                self.verb(),
                shortened(text, LINE_CHARS)
            ),
        }
    }

    pub(crate) fn single_line(&self) -> String {
        escaped_lines(&self.line()).join(" ")
    }

    pub(crate) fn verb(&self) -> &'static str {
        match (self.decision, self.occasion) {
            (Decision::Approve, Occasion::InTime) => "approves",
            (Decision::Reject, Occasion::InTime) => "rejects",
            (Decision::Abstain, Occasion::InTime) => "abstains",
            (Decision::Approve, Occasion::Late) => "approved after the decision",
            (Decision::Reject, Occasion::Late) => "objected after the decision",
            (Decision::Abstain, Occasion::Late) => "abstained after the decision",
            (_, Occasion::Earlier) => "rejected it in an earlier vote",
        }
    }
}

/// The rejections that were recorded after an entry, in words. A lift counts as an objection to the stops before it.
pub fn objections_after(names: &Names<'_>, proposal: &ProposalState, entry: u64) -> Vec<String> {
    let lift = lift_since(names.state(), proposal)
        .filter(|lift| lift.ended.as_ref().is_some_and(|end| end.entry > entry));
    rejections(&|node| names.voter(proposal.id, node), proposal)
        .filter(|reason| reason.entry > entry)
        .map(|reason| reason.single_line())
        .chain(lift.map(|lift| super::warnings::opposed(names, lift)))
        .collect()
}

fn rejections(
    name_of: &dyn Fn(NodeId) -> String,
    proposal: &ProposalState,
) -> impl Iterator<Item = Reason> + use<> {
    let all = reasons(name_of, proposal).into_iter();
    all.filter(|reason| reason.decision == Decision::Reject)
}

/// Describes the objections from earlier votes on the same terms, which proposing again would otherwise hide.
pub(crate) fn earlier_objections(
    state: &State,
    names: &Names<'_>,
    proposal: &ProposalState,
) -> Vec<String> {
    let all = earlier_rejections(state, names, proposal).into_iter();
    all.map(|reason| reason.single_line()).collect()
}

/// The rejections in earlier votes on the same terms that had too few voters, by members who have not voted since.
pub(crate) fn earlier_rejections(
    state: &State,
    names: &Names<'_>,
    proposal: &ProposalState,
) -> Vec<Reason> {
    let identical = Vec::from_iter(state.proposals.identical(&proposal.content.action));
    let earlier = identical
        .into_iter()
        .rev()
        .filter(|earlier| earlier.entry < proposal.entry && outgrown::lacks_voters(state, earlier));

    let voters = |vote: &ProposalState| {
        let electorate = vote.electorate.iter();
        Vec::from_iter(
            electorate.filter_map(|(node, elector)| elector.vote.as_ref().map(|_| *node)),
        )
    };

    let (mut heard, mut found) = (voters(proposal), Vec::new());
    for vote in earlier {
        let rejections = reasons(&|node| names.voter(vote.id, node), vote)
            .into_iter()
            .filter(|reason| {
                reason.decision == Decision::Reject && !heard.contains(&reason.member)
            });
        found.extend(rejections.map(|reason| Reason {
            occasion: Occasion::Earlier,
            ..reason
        }));
        heard.extend(voters(vote));
    }

    found
}

/// All rejections, and all other votes that give a reason. Rejections come first.
pub(crate) fn reasons(name_of: &dyn Fn(NodeId) -> String, proposal: &ProposalState) -> Vec<Reason> {
    let mut reasons = Vec::new();
    for (node, elector) in &proposal.electorate {
        let votes = [
            (&elector.vote, Occasion::InTime),
            (&elector.late_vote, Occasion::Late),
        ];
        for (vote, occasion) in votes {
            let Some(vote) = vote else { continue };
            let ballot = vote.ballot.content();
            let decision = if vote.is_contradicted {
                Decision::Reject
            } else {
                ballot.decision
            };
            let text = ballot.rationale.as_str().trim().to_owned();
            if decision == Decision::Reject || !text.is_empty() {
                reasons.push(Reason {
                    member: *node,
                    who: name_of(*node),
                    decision,
                    text,
                    occasion,
                    entry: vote.entry,
                });
            }
        }
    }

    reasons.sort_by_key(|reason| objections_first(Some(reason.decision)));
    reasons
}

pub(crate) const fn objections_first(decision: Option<Decision>) -> u8 {
    match decision {
        Some(Decision::Reject) => 0,
        Some(Decision::Abstain) => 1,
        Some(Decision::Approve) => 2,
        None => 3,
    }
}
