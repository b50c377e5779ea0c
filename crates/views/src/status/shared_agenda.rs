//! The part of the agenda for readers without a board: those of the feed and of an exported page.

use super::{StatusItem, StatusSubject, ended_since};
use crate::SettledState;
use crate::evidence::{EvidenceSummary, open_conflicts};
use crate::model::notices::{Notice, Topic};
use crate::model::outcome::Outcome;
use crate::model::sections::{List, Section, lists};
use crate::model::timeline::Timeline;
use crate::uses::UnauthorizedUse;
use crate::wording::names::Names;
use crate::wording::{reasons, words};
use althing::authorization::VoteBrief;
use althing::rules::state::ProposalState;
use althing::{NodeId, ProposalStatus, Timestamp};

/// What needs attention, without the machines and tokens of an installation.
pub struct SharedAgenda {
    /// The member whose votes are listed first.
    pub reader: Option<NodeId>,
    /// The notices to list.
    pub notices: Vec<Notice>,
    /// The conflicting signatures that the group has not acted on.
    pub conflicts: Vec<EvidenceSummary>,
    /// What this installation has used without authorization.
    pub unauthorized: Vec<UnauthorizedUse>,
}

/// An item that is not worded yet. Wording thousands is slow, and a page shows only a few.
#[derive(Clone, Copy)]
pub(crate) enum SharedItem<'a> {
    Notice(&'a Notice),
    Conflict(&'a EvidenceSummary),
    Unauthorized(&'a UnauthorizedUse),
    Decided(&'a ProposalState, Timestamp),
}

impl SharedAgenda {
    /// The agenda that follows from the ledger alone.
    pub(crate) fn of_ledger(state: &SettledState<'_>, names: &Names<'_>) -> Self {
        let mut notices = Timeline::for_notices(state).notices(names);
        notices.retain(Notice::is_listed);
        Self {
            reader: None,
            notices,
            conflicts: open_conflicts(state, names),
            unauthorized: Vec::new(),
        }
    }

    /// Its lists, the most urgent first, and the decisions of the last 30 days.
    pub(crate) fn lists<'a>(&'a self, state: &'a SettledState<'_>) -> Vec<List<SharedItem<'a>>> {
        let mut items = Vec::new();
        for notice in &self.notices {
            items.push((notice.section(self.reader), SharedItem::Notice(notice)));
        }
        for found in &self.conflicts {
            items.push((Section::Conflicts, SharedItem::Conflict(found)));
        }
        for found in &self.unauthorized {
            items.push((Section::Unauthorized, SharedItem::Unauthorized(found)));
        }
        for vote in ended_since(state, None) {
            if let Some(end) = &vote.ended {
                items.push((Section::Decided, SharedItem::Decided(vote, end.at)));
            }
        }
        lists(items)
    }
}

impl SharedItem<'_> {
    /// Words the item so that it needs no card: a vote comes with its warnings and objections.
    pub(crate) fn worded(self, state: &SettledState<'_>, names: &Names<'_>) -> StatusItem {
        match self {
            Self::Notice(notice) => notice_item(state, names, notice),
            Self::Conflict(found) => found.into(),
            Self::Unauthorized(found) => found.into(),
            Self::Decided(vote, at) => {
                let effect = words::headline(state, names, vote);
                StatusItem {
                    sentence: match vote.status {
                        ProposalStatus::Passed => effect,
                        _ => format!("Not adopted: {effect}"),
                    },
                    subject: StatusSubject::Proposal(vote.id),
                    since: at,
                    label: Outcome::of(vote).name(),
                    at,
                    remark: String::new(),
                }
            }
        }
    }
}

fn notice_item(state: &SettledState<'_>, names: &Names<'_>, notice: &Notice) -> StatusItem {
    let mut item = notice.with_warnings(state, names).item();
    if notice.topic == Topic::Vote
        && let Some(vote) = state.proposals.get(notice.proposal_id)
    {
        for objection in VoteBrief::of(vote).objections() {
            item.remark += &format!(" {}", reasons::comment(names, objection));
        }
    }
    item
}
