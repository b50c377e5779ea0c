//! The views of groups that are driven step by step.

mod afterwards;
mod authorizations;
mod ballots;
mod board;
mod cards;
mod corrections;
mod crossing;
mod display_names;
mod effects;
mod endings;
mod forms;
mod history;
mod lost_votes;
mod margins;
mod mistakes;
mod pages;
mod proposals;
mod search;
mod shapes;
mod status;
mod system_uses;
mod timeline;
mod use_changes;
mod use_history;
mod use_life;
mod versions;

use althing::rules::statements::Proposal;
use althing::testing::TestGroup;
use althing::{Action, Command, Decision, NodeId, ProposalId};

use crate::SettledState;
use crate::forms::ProposalForm;
use crate::model::sections::List;
use crate::model::stopped_work::LedgerOnly;
use crate::model::timeline::Timeline;
use crate::pages::LinkStyle;
use crate::proposals::ProposalView;
use crate::search::{FoundItem, Matches};
use crate::status::{SharedAgenda, StatusItem, StatusView};
use crate::wording::names::Names;
use crate::wording::warnings::Warnings;

/// A group as it is now.
fn settled(group: &TestGroup) -> SettledState<'_> {
    SettledState::new(&group.state, group.now)
}

fn proposal(group: &TestGroup, id: ProposalId) -> ProposalView {
    ProposalView::of(&settled(group), group.proposal(id))
}

/// What a search for `text` finds.
fn search(state: &SettledState<'_>, text: &str) -> Vec<FoundItem> {
    let names = Names::of(state).for_people();
    let hits = Matches::of(state, &names, &[], text, LinkStyle::Paths).page(0, usize::MAX);
    hits.into_iter().map(|hit| hit.item).collect()
}

fn calendar(group: &TestGroup) -> String {
    let state = settled(group);
    crate::feeds::calendar_of(&state, &Names::of(&state))
}

fn approve(group: &mut TestGroup, members: &[usize], on: ProposalId) {
    for member in members {
        group.vote(*member, on, Decision::Approve).unwrap();
    }
}

/// Opens a vote on an action in the proposer's own words.
fn propose_as(group: &mut TestGroup, action: Action, title: &str, description: &str) -> ProposalId {
    let proposal = Proposal {
        title: title.parse().unwrap(),
        description: description.parse().unwrap(),
        ..group.draft(0, action)
    };
    let signed = group.signers[0].sign(proposal);
    group.submit(&Command::Propose(signed)).unwrap();
    group.state.proposals.iter().next_back().unwrap().id
}

/// Shows that a member contradicted itself.
fn contradict(group: &mut TestGroup, member: usize, on: ProposalId) {
    let found = group.contradiction(member, on);
    group.submit(&Command::Accuse(Box::new(found))).unwrap();
}

/// The warnings that a list shows with an open vote.
fn warnings_in_list(group: &TestGroup, id: ProposalId) -> Vec<String> {
    let warnings = Warnings::of_vote(
        &settled(group),
        &Names::of(&group.state),
        group.proposal(id),
        &LedgerOnly,
    );
    warnings.important().map(|it| it.text.clone()).collect()
}

/// The status for a member or the whole group, with the decisions after an entry.
fn status_view(state: &SettledState<'_>, node: Option<NodeId>, since: Option<u64>) -> StatusView {
    let notices = Timeline::for_notices(state).notices(&Names::of(state));
    StatusView::with_notices(state, node, since, &notices)
}

fn agenda(group: &TestGroup) -> SharedAgenda {
    SharedAgenda::of_ledger(&settled(group), &Names::of(&group.state))
}

/// The lists of the feed.
fn worded_lists(group: &TestGroup, agenda: &SharedAgenda) -> Vec<List<StatusItem>> {
    let state = settled(group);
    let names = Names::of(&group.state);
    let lists = agenda.lists(&state).into_iter().map(|list| List {
        section: list.section,
        heading: list.heading,
        items: Vec::from_iter(list.items.iter().map(|item| item.worded(&state, &names))),
    });
    lists.collect()
}

impl ProposalForm {
    /// The form as a browser posts it after one field was typed over.
    fn and(self, name: &str, text: impl ToString) -> Self {
        let mut pairs = self.pairs();
        pairs.insert(name.to_owned(), text.to_string());
        Self::from_pairs(self.kind(), pairs)
    }
}
