//! Describes a policy change in everyday words. A terminal uses the terms of the policy file instead.

use super::thresholds::least_weight;
use super::words::{capitalized, limits, listed};
use crate::layout::duration;
use crate::text::plural;
use althing::rules::preview::PreviewedChange;
use althing::{Action, Policy, ProposalKind, Requirement, State};

/// The kinds that a requirement can apply to.
pub(crate) const RULE_KINDS: [(ProposalKind, &str); 3] = [
    (ProposalKind::AuthorizeModel, "Models"),
    (ProposalKind::AuthorizeAgent, "Agents"),
    (ProposalKind::Delegation, "Delegations"),
];

/// The placeholder that a preview shows for a requirement that does not exist.
const NOTHING: &str = "–";

/// Splits the preview's `rows`, one per requirement, into one row for each part of a requirement that changes.
pub(crate) fn changes(
    state: &State,
    policy: &Policy,
    rows: Vec<PreviewedChange>,
    total: u64,
) -> Vec<PreviewedChange> {
    let mut found = Vec::new();
    for row in rows {
        let old = earlier(state, &row);
        let mut proposed = policy.requirements.iter();
        let new = proposed.find(|it| it.name.as_str() == row.what);
        // The state does not keep a founding policy that has been replaced, so only the preview can describe it.
        if old.is_none() && row.today != NOTHING {
            found.push(row);
            continue;
        }

        for part in Part::ALL {
            if old
                .zip(new)
                .is_some_and(|(old, new)| part.is_same(old, new))
            {
                continue;
            }
            let before = old.and_then(|old| part.of(old, total));
            let after = new.and_then(|new| part.of(new, total));
            if before.is_some() || after.is_some() {
                found.push(PreviewedChange {
                    what: format!("{}: {}", capitalized(&row.what), part.label()),
                    today: before.unwrap_or_else(|| NOTHING.to_owned()),
                    after: after.unwrap_or_else(|| NOTHING.to_owned()),
                });
            }
        }
    }
    found
}

/// The requirement that a row replaces. Once the vote is over, it may be one of an earlier policy.
///
/// The state keeps only the text of an ended vote's preview, so this looks for a requirement that displays as that text.
fn earlier<'a>(state: &'a State, row: &PreviewedChange) -> Option<&'a Requirement> {
    let votes = state.proposals.of_kinds(&[ProposalKind::UpdatePolicy]);
    let proposed = votes
        .into_iter()
        .filter_map(|vote| match &vote.content.action {
            Action::UpdatePolicy { policy } => Some(policy),
            _ => None,
        });
    let policies = std::iter::once(&state.policy).chain(proposed);
    let mut known = policies.flat_map(|policy| &policy.requirements);
    known.find(|it| it.name.as_str() == row.what && it.to_string() == row.today)
}

/// A part of a requirement, as shown in the policy form.
#[derive(Clone, Copy)]
enum Part {
    Systems,
    Roles,
    Members,
    Votes,
    Time,
    Deadline,
}

impl Part {
    const ALL: [Self; 6] = [
        Self::Systems,
        Self::Roles,
        Self::Members,
        Self::Votes,
        Self::Time,
        Self::Deadline,
    ];

    const fn label(self) -> &'static str {
        match self {
            Self::Systems => "applies to",
            Self::Roles => "who must approve",
            Self::Members => "members in favour",
            Self::Votes => "votes in favour",
            Self::Time => "time to vote",
            Self::Deadline => "is decided",
        }
    }

    fn is_same(self, old: &Requirement, new: &Requirement) -> bool {
        match self {
            Self::Systems => old.kinds == new.kinds && old.scope == new.scope,
            Self::Roles => old.roles == new.roles,
            Self::Members => old.approvers == new.approvers,
            Self::Votes => old.weight == new.weight,
            Self::Time => old.voting_seconds == new.voting_seconds,
            Self::Deadline => old.early == new.early,
        }
    }

    /// Describes this part of `requirement`, for a group with `total` votes.
    fn of(self, requirement: &Requirement, total: u64) -> Option<String> {
        match self {
            Self::Systems => {
                let kinds = kinds(|kind| requirement.kinds.contains(kind))?;
                Some(format!("{kinds} {}", limits(&requirement.scope)))
            }
            Self::Roles => listed(requirement.roles.iter().map(|(role, count)| {
                format!("{} with the role {role}", plural(*count as usize, "member"))
            })),
            Self::Members => {
                (requirement.approvers > 0).then(|| format!("at least {}", requirement.approvers))
            }
            Self::Votes => {
                let share = requirement.weight?;
                let out_of = |total| least_weight(total, |votes| share.is_met(votes, total));
                Some(format!("{} of {total} ({}%)", out_of(total), out_of(100)))
            }
            Self::Time => {
                let time = requirement.voting_seconds;
                (time.get() > 0).then(|| duration(time))
            }
            Self::Deadline => (!requirement.early).then(|| "only at the deadline".to_owned()),
        }
    }
}

/// Lists the kinds of system that `is_wanted` selects, such as "models and agents".
pub(super) fn kinds(is_wanted: impl Fn(&ProposalKind) -> bool) -> Option<String> {
    let wanted = RULE_KINDS.iter().filter(|(kind, _)| is_wanted(kind));
    listed(wanted.map(|(_, label)| label.to_lowercase()))
}
