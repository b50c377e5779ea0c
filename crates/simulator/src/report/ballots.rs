//! The count of each vote that has `ballots`, as `proposal show` gives it.

use althing::rules::state::ProposalState;
use althing::{Decision, State};
use althing_views::SettledState;
use althing_views::model::outcome::Outcome;
use althing_views::proposals::ProposalView;

use super::Report;
use crate::ballots::{Ballots, PlannedBallot};

pub(super) struct Count<'r> {
    pub(super) headline: String,
    pub(super) vote: &'r ProposalState,
    pub(super) view: ProposalView,
}

pub(super) fn counts(report: &Report) -> impl Iterator<Item = Count<'_>> {
    let Report { played, ledger, .. } = report;
    let votes = played.scenario.votes.iter().zip(&played.planned);
    let with_ballots = votes.filter(|(plan, _)| !plan.ballots.is_empty());
    with_ballots.filter_map(|(plan, planned)| {
        let vote = planned.vote(&ledger.state)?;
        Some(Count::of(&ledger.state, vote, &plan.ballots))
    })
}

impl<'r> Count<'r> {
    fn of(state: &State, vote: &'r ProposalState, ballots: &Ballots) -> Self {
        let mut view = ProposalView::of(&SettledState::new(state, state.now), vote);
        let counted = vote.ended.as_ref().filter(|end| end.decision.is_some());
        let is_early = counted.is_some_and(|end| end.at < vote.deadline);
        for (row, elector) in view.votes.iter_mut().zip(vote.electorate.values()) {
            let member = state.members.get(row.voter.id);
            if elector.vote.as_ref().is_some_and(|it| it.is_contradicted) {
                row.decision = Some(Decision::Reject);
                row.remark = Some("voted both ways, which counts as reject");
            } else if elector
                .late_vote
                .as_ref()
                .is_some_and(|it| it.is_contradicted)
            {
                row.decision = None;
                row.remark = Some("voted both ways, too late to count");
            } else if member.and_then(|it| ballots.get(&it.name)) == Some(&PlannedBallot::None) {
                row.remark = Some("stayed away");
            } else if row.decision.is_none() && is_early {
                row.remark = Some("had not voted yet, and could not change the result");
            }
        }
        view.votes
            .sort_by_key(|row| (std::cmp::Reverse(row.weight), row.voter.name.clone()));

        let when = match counted {
            None => "",
            Some(_) if is_early => " early",
            Some(_) => " at the deadline",
        };
        let title = &vote.content.title;
        let outcome = Outcome::of(vote).name();
        let headline = format!(
            "{title}: {outcome}{when}, {} to {}",
            view.summary.approve_weight, view.summary.reject_weight
        );
        Self {
            headline,
            vote,
            view,
        }
    }
}
