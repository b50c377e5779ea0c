//! One row for each model or agent that was ever proposed or seen in the records.

use std::collections::{BTreeMap, BTreeSet};

use super::facts::SystemFacts;
use super::outcome::Outcome;
use crate::text::csv_line;
use crate::uses::date;
use althing::authorization::Authorizer;
use althing::records::UseCounts;
use althing::rules::state::ProposalState;
use althing::{Decision, GrantId, GrantKind, NodeId, State, Timestamp};

/// Where a system stands. Of several grants, the one with the first status counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    Approved,
    Unknown,
    Blocked,
    Frozen,
    Scheduled,
    Suspended,
    Expired,
    Revoked,
    Pending,
    Rejected,
    Lapsed,
    Withdrawn,
    Unregistered,
}

impl Status {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Approved => "approved",
            Self::Unknown => "unconfirmed",
            Self::Blocked => "blocked here",
            Self::Frozen => "frozen",
            Self::Scheduled => "starts later",
            Self::Suspended => "suspended",
            Self::Expired => "expired",
            Self::Revoked => "revoked",
            Self::Pending => "pending",
            Self::Rejected => "rejected",
            Self::Lapsed => "lapsed",
            Self::Withdrawn => "withdrawn",
            Self::Unregistered => "never proposed",
        }
    }

    /// Programs know every vote that did not pass as rejected, as the ledger does.
    const fn for_programs(self) -> Self {
        match self {
            Self::Lapsed => Self::Rejected,
            other => other,
        }
    }

    /// Whether a freeze would change anything.
    pub fn can_be_stopped(self) -> bool {
        self <= Self::Suspended && self != Self::Frozen
    }
}

/// A model or an agent.
#[derive(Debug, Clone)]
pub struct System<'a> {
    /// Its subject, or the name in the records if it has none.
    pub id: &'a str,
    /// The kind of its latest grant or proposal.
    pub kind: GrantKind,
    pub status: Status,
    /// The facts of proposals that passed.
    pub approved: SystemFacts,
    /// The facts of open proposals, or of failed ones if none ever passed.
    pub proposed: SystemFacts,
    /// The grants that have not ended, and what the authorizer says about each.
    pub grants: Vec<(GrantId, Status)>,
    /// The latest proposal that passed.
    pub decision: Option<&'a ProposalState>,
    /// The day of its last recorded use.
    pub last_use: Option<Timestamp>,
}

/// The name without the prefix that bare names get.
pub fn short_name(id: &str) -> &str {
    let bare = id.strip_prefix("urn:model:");
    bare.or_else(|| id.strip_prefix("urn:agent:")).unwrap_or(id)
}

/// An agent is one system, whether its grants are its own or delegated.
pub const fn system_kind(kind: GrantKind) -> GrantKind {
    match kind {
        GrantKind::Model => GrantKind::Model,
        GrantKind::Agent | GrantKind::Delegation => GrantKind::Agent,
    }
}

impl<'a> System<'a> {
    fn new(id: &'a str, kind: GrantKind) -> Self {
        Self {
            id,
            kind,
            status: Status::Unregistered,
            approved: SystemFacts::default(),
            proposed: SystemFacts::default(),
            grants: Vec::new(),
            decision: None,
            last_use: None,
        }
    }

    /// A mere proposal can't rename a system that the group has approved.
    pub fn name(&self) -> &str {
        let facts = if self.decision.is_some() {
            &self.approved
        } else {
            &self.proposed
        };
        if facts.name.is_empty() {
            short_name(self.id)
        } else {
            &facts.name
        }
    }

    /// The approved fact, or else the proposed one.
    pub fn fact(&self, field: fn(&SystemFacts) -> &String) -> &str {
        let approved = field(&self.approved);
        if approved.is_empty() {
            field(&self.proposed)
        } else {
            approved
        }
    }

    /// The members who approved its latest grant.
    pub fn approving(&self) -> impl Iterator<Item = NodeId> {
        let electorate = self
            .decision
            .into_iter()
            .flat_map(|decision| &decision.electorate);
        electorate.filter_map(|(node, elector)| {
            // Two conflicting ballots count as a rejection.
            let vote = elector.vote.as_ref().filter(|vote| !vote.is_contradicted)?;
            (vote.ballot.content().decision == Decision::Approve).then_some(*node)
        })
    }

    /// Their names in the ledger.
    pub fn approvers(&self, state: &State) -> Vec<String> {
        self.approving()
            .map(|node| state.members.name_of(node))
            .collect()
    }

    fn add_proposal(&mut self, proposal: &ProposalState, at: Timestamp) {
        let status = match Outcome::of(proposal) {
            _ if proposal.ended.as_ref().is_none_or(|end| end.at > at) => Status::Pending,
            Outcome::Withdrawn => Status::Withdrawn,
            Outcome::Lapsed => Status::Lapsed,
            _ => Status::Rejected,
        };
        // Of rejected and lapsed votes, the latest counts.
        let outranks = status.for_programs() <= self.status.for_programs();
        if outranks || status == Status::Pending {
            self.proposed = SystemFacts::of(&proposal.content.parameters);
        }
        if outranks {
            self.status = status;
        }
    }
}

/// All systems as of `at`, or `only` those with one id.
pub fn systems<'a>(
    authorizer: &'a Authorizer,
    uses: Option<&'a UseCounts>,
    at: Timestamp,
    only: Option<&str>,
) -> Vec<System<'a>> {
    let state = authorizer.state();
    let mut systems = BTreeMap::new();
    let mut edit = |id: &'a str, kind, edit: &dyn Fn(&mut System<'a>)| {
        if only.is_none_or(|only| only == id) {
            edit(
                systems
                    .entry((id, system_kind(kind)))
                    .or_insert_with(|| System::new(id, kind)),
            );
        }
    };

    let standings = authorizer.standings();
    let mut granted = BTreeSet::new();
    for (id, grant) in state.grants.iter() {
        let subject = grant.terms.subject.as_str();
        if only.is_some_and(|only| only != subject) {
            continue;
        }
        let (Some(standing), Some(proposal)) = (standings.grant(id, at), state.proposals.get(id))
        else {
            continue;
        };

        granted.insert(id);
        edit(subject, grant.kind, &|system| {
            system
                .approved
                .update(SystemFacts::of(&proposal.content.parameters));
            system.decision = Some(proposal);
            system.kind = grant.kind;

            // A row shows its best live grant, or else how the latest one ended.
            let status = Status::from(&standing);
            if !standing.has_ended() {
                system.grants.push((id, status));
            }
            let live = system.grants.iter().map(|(_, status)| *status);
            system.status = live.min().unwrap_or(status);
        });
    }

    for proposal in state
        .proposals
        .iter()
        .take_while(|proposal| proposal.opened_at <= at)
    {
        if let Some((kind, terms)) = proposal.content.action.grants()
            && !granted.contains(&proposal.id)
        {
            edit(terms.subject.as_str(), kind, &|system| {
                system.add_proposal(proposal, at)
            });
        }
    }
    for (name, used) in uses.into_iter().flat_map(|uses| &uses.names) {
        if let Some((day, _)) = used.days.range(..=at).next_back() {
            edit(&name.name, name.kind, &|system| {
                system.last_use = Some(*day)
            });
        }
    }
    systems.into_values().collect()
}

/// The inventory as CSV. Proposed facts have their own columns. Unless it `tells_lapsed`, a lapsed vote is rejected.
pub fn csv(state: &State, systems: &[System<'_>], tells_lapsed: bool) -> String {
    const COLUMNS: &str = "name owner purpose risk review_date kind subject status approvers last_use \
        proposed_owner proposed_purpose proposed_risk proposed_review_date";
    // Excel assumes a legacy encoding unless the file starts with a byte order mark.
    let mut text = format!("\u{feff}{}", csv_line(COLUMNS.split(' ')));
    for system in systems {
        let System {
            approved, proposed, ..
        } = system;
        let status = match tells_lapsed {
            true => system.status,
            false => system.status.for_programs(),
        };
        text += &csv_line([
            system.name(),
            &approved.owner,
            &approved.purpose,
            &approved.risk,
            &approved.review_date,
            system_kind(system.kind).name(),
            system.id,
            status.name(),
            &system.approvers(state).join(", "),
            &system.last_use.map(date).unwrap_or_default(),
            &proposed.owner,
            &proposed.purpose,
            &proposed.risk,
            &proposed.review_date,
        ]);
    }
    text
}
