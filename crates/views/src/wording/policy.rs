//! Describes a policy change in everyday words. A terminal uses the terms of the policy file instead.

use super::progress::least_weight;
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

/// Rewords the library's policy warnings without the terms of the policy file. The state keeps only the sentences
/// of an ended vote, so they are matched by text.
pub(crate) fn warnings(policy: &Policy, mut warnings: Vec<String>) -> Vec<String> {
    for requirement in &policy.requirements {
        let alone = Policy {
            requirements: vec![requirement.clone()],
        };
        for idle in alone.idle_conditions() {
            for warning in warnings.iter_mut().filter(|it| it.ends_with(&idle)) {
                *warning = format!(
                    "A policy can only add to the usual rule for approvals. Where the requirement {} asks for no more \
                     than that rule, it has no effect.",
                    requirement.name
                );
            }
        }
    }
    warnings
}

/// The phrases in which the library's warnings mention a grant. They are long, so that they don't match a name or a
/// value that a warning quotes.
const GRANT_PHRASES: [&str; 3] = [
    "No grant can meet the requirement ",
    " alone can veto every grant and its own removal.",
    ", which is a veto on every grant that ",
];

/// A warning with the board's word for a grant. As in [`warnings`], only its text is available.
pub(crate) fn about_approvals(warning: &str) -> String {
    let mut warning = warning.to_owned();
    for phrase in GRANT_PHRASES {
        warning = warning.replace(phrase, &phrase.replace("grant", "approval"));
    }
    warning
}

#[cfg(test)]
mod tests {
    use althing::rules::lint::Remark;

    use super::*;

    #[test]
    fn only_the_librarys_own_words_become_approvals() {
        let veto = Remark::Veto {
            name: "ana".to_owned(),
        };
        let role = Remark::Role {
            requirement: "clinical".to_owned(),
            role: "doctor".to_owned(),
            expected: 2,
            found: 1,
        };
        for remark in [veto, role] {
            let worded = about_approvals(&remark.to_string());
            assert!(
                worded.contains("approval") && !worded.contains("grant"),
                "{worded}"
            );
        }

        let typed = "No requirement covers purpose scoring every grant application, only triage.";
        assert_eq!(about_approvals(typed), typed);
    }
}
