//! Warnings about a group's weights and policy. They are shown before founding, before decisions that change either,
//! and on request.

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use super::preview::percent;
use crate::rules::action::{Action, FreezeTarget, GrantTerms, Matter};
use crate::rules::kind::GrantKind;
use crate::rules::machine::effect::effect;
use crate::rules::members::Member;
use crate::rules::policy::{Constitution, Policy, Requirement};
use crate::rules::state::State;
use crate::values::id::{ProposalId, Subject};
use crate::values::scope::{ScopeDimension, ScopeKey};
use crate::values::slug::Slug;
use crate::values::time::{Seconds, Timestamp};

/// Turns a member's name in the ledger into the name that the reader knows it by.
type ShownName<'a> = &'a dyn Fn(&str) -> String;

/// A risk in a group's weights or policy. It displays as a sentence (CON-26).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Remark {
    /// One member has more than half of the weight.
    #[error(
        "Without {name}, who has {share} of all votes, only freezes can pass. If its key is lost, nobody can replace it."
    )]
    Indispensable {
        /// The member.
        name: String,
        /// Its share of the weight.
        share: String,
    },
    /// The others can't replace a member's key.
    #[error("If {name} loses its key, the others do not have enough votes to replace it.")]
    FinalKey {
        /// The member.
        name: String,
    },
    /// One member can veto every grant, and its own removal.
    #[error("{name} alone can veto every model and agent, and its own removal.")]
    Veto {
        /// The member.
        name: String,
    },
    /// One member can freeze alone.
    #[error("{name} alone can freeze everything for three days.")]
    Brake {
        /// The member.
        name: String,
    },
    /// The host is no longer a member.
    #[error("{name} is still the host but no longer a member: fail over to another host.")]
    Host {
        /// Its name.
        name: String,
    },
    /// Too few members have a role.
    #[error(
        "No proposal can meet the requirement {requirement}: {expected} with the role {role} must approve, and {found} have it."
    )]
    Role {
        /// The requirement.
        requirement: String,
        /// The role.
        role: String,
        /// The number that must approve.
        expected: u32,
        /// The number of members with the role.
        found: usize,
    },
}

impl State {
    /// Returns the risks in the current members, weights and policy.
    #[must_use]
    pub fn remarks(&self) -> Vec<Remark> {
        let total = self.members.total_weight();
        let others = self.members.iter().skip(1).count();
        let members = self.members.iter();
        let members = members.flat_map(|(_, member)| Self::power(member, others, total));
        members
            .chain(self.missing_roles())
            .chain(self.absent_host())
            .collect()
    }

    /// Returns the [remarks](Self::remarks) as sentences, followed by the vetoes that requirements give, the ballots
    /// that count for several roles, and the conditions that have no effect.
    #[must_use]
    pub fn lint(&self) -> Vec<String> {
        self.lint_naming(&str::to_owned)
    }

    /// As [`lint`](Self::lint), with each member under its `shown` name.
    #[doc(hidden)]
    #[must_use]
    pub fn lint_naming(&self, shown: ShownName<'_>) -> Vec<String> {
        let mut remarks = self.remarks();
        for remark in &mut remarks {
            match remark {
                Remark::Indispensable { name, .. }
                | Remark::FinalKey { name }
                | Remark::Veto { name }
                | Remark::Brake { name }
                | Remark::Host { name } => *name = shown(name),
                Remark::Role { .. } => {}
            }
        }

        remarks
            .iter()
            .map(ToString::to_string)
            .chain(self.role_vetoes(shown))
            .chain(self.counted_vetoes(shown))
            .chain(self.combined_roles(shown))
            .chain(self.policy.idle_conditions())
            .collect()
    }

    /// The vetoes that a requirement's weight or number of approvers gives to members who have none otherwise.
    fn counted_vetoes(&self, shown: ShownName<'_>) -> Vec<String> {
        let mut vetoes = Vec::new();
        if self.policy.requirements.is_empty() {
            return vetoes;
        }

        let built_in = BTreeSet::from_iter(self.vetoes_under(&self.constitution.grants));
        for requirement in &self.policy.requirements {
            let mut members = self.vetoes_under(&requirement.rule());
            members.retain(|member| !built_in.contains(member));
            if members.is_empty() {
                continue;
            }
            let names = Vec::from_iter(members.iter().map(|it| shown(&self.members.name_of(*it))));
            vetoes.push(format!(
                "The requirement {} can't be met without {}, which is a veto on every proposal that it covers.",
                requirement.name,
                names.join(" or ")
            ));
        }
        vetoes
    }

    /// The members who hold several of the roles that one grant can need.
    fn combined_roles(&self, shown: ShownName<'_>) -> BTreeSet<String> {
        let requirements = &self.policy.requirements;
        let mut found = BTreeSet::new();
        for requirement in requirements.iter().filter(|it| !it.roles.is_empty()) {
            let together = requirements.iter().filter(|other| {
                !other.kinds.is_disjoint(&requirement.kinds)
                    && other.scope.overlaps(&requirement.scope)
            });
            let roles = together.flat_map(|it| it.roles.keys()).collect();
            found.extend(self.holders_of_several(&roles, shown));
        }
        found
    }

    /// A policy that asks for a doctor and a lawyer reads as if it took two people, but each role is counted by itself.
    fn holders_of_several(&self, required: &BTreeSet<&Slug>, shown: ShownName<'_>) -> Vec<String> {
        let mut holders: BTreeMap<Vec<&str>, Vec<String>> = BTreeMap::new();
        for (_, member) in self.members.iter() {
            let held = member.roles.iter().filter(|role| required.contains(role));
            let held = Vec::from_iter(held.map(Slug::as_str));
            if held.len() > 1 {
                holders
                    .entry(held)
                    .or_default()
                    .push(shown(member.name.as_str()));
            }
        }

        let sentences = holders.into_iter().map(|(roles, names)| {
            format!(
                "One ballot from {} counts for each of the required roles {}. To require different people, give each member only one of them.",
                names.join(" or "),
                roles.join(" and ")
            )
        });
        sentences.collect()
    }

    /// If a requirement needs every holder of a role, each of them has a veto, whatever its weight.
    fn role_vetoes(&self, shown: ShownName<'_>) -> Vec<String> {
        let mut vetoes = Vec::new();
        if self.members.iter().count() < 2 {
            return vetoes;
        }

        for requirement in &self.policy.requirements {
            for (role, needed) in &requirement.roles {
                let members = self.members.iter().map(|(_, member)| member);
                let holders = members.filter(|member| member.roles.contains(role));
                let names = Vec::from_iter(holders.map(|member| shown(member.name.as_str())));
                if names.is_empty() || names.len() != *needed as usize {
                    continue;
                }
                let who = if names.len() == 1 { "has" } else { "have" };
                let (names, name) = (names.join(" and "), &requirement.name);
                vetoes.push(format!(
                    "Only {names} {who} the role {role}, which is a veto on every proposal that the requirement {name} covers."
                ));
            }
        }
        vetoes
    }

    fn absent_host(&self) -> Option<Remark> {
        let host = self.host.node;
        let name = self.members.name_of(host);
        (self.members.present(host).is_none()).then_some(Remark::Host { name })
    }

    /// Returns the warnings for an action's preview: its consequences for the group, and likely mistakes in its terms.
    pub(in crate::rules) fn warnings(&self, action: &Action) -> Vec<String> {
        let mistakes = self.likely_mistakes(action, &str::to_owned);
        [mistakes, self.standing_notes(action, &str::to_owned)].concat()
    }

    /// Returns the warnings that are particular to an action.
    #[doc(hidden)]
    #[must_use]
    pub fn likely_mistakes(&self, action: &Action, shown: ShownName<'_>) -> Vec<String> {
        [
            self.consequences(action, shown),
            self.spelling_warnings(action),
        ]
        .concat()
    }

    /// Returns the warnings that every similar grant gets: of roles that one member combines, limits that
    /// Althing does not count, and an expiry at midnight.
    #[doc(hidden)]
    #[must_use]
    pub fn standing_notes(&self, action: &Action, shown: ShownName<'_>) -> Vec<String> {
        let Some((_, terms)) = action.grants() else {
            return Vec::new();
        };
        let rules = self.constitution.rules(&self.policy, action);
        let roles = rules.iter().flat_map(|rule| rule.roles.keys()).collect();

        let mut notes = Vec::from_iter(self.holders_of_several(&roles, shown));
        for (key, _) in terms.scope.obligations() {
            notes.push(format!(
                "Althing does not count or add up {key}. It can only check one stated number at a time, so the \
                 system's owner has to enforce totals and rates."
            ));
        }
        notes.extend(terms.expires_at.and_then(midnight_expiry));
        notes
    }

    fn consequences(&self, action: &Action, shown: ShownName<'_>) -> Vec<String> {
        if let Some((_, terms)) = action.grants() {
            return self.grant_warnings(action, terms);
        }

        if let Some(subject) = stopped_by(action).filter(|it| self.never_heard_of(it)) {
            let warning =
                format!("The group never granted anything to {subject}. Check the spelling.");
            return vec![warning];
        }

        let new = self.added_lint(action, shown).into_iter();
        new.map(|it| format!("If this passes: {it}")).collect()
    }

    /// Warns of roles that too few members have, and of unknown scope values.
    fn grant_warnings(&self, action: &Action, terms: &GrantTerms) -> Vec<String> {
        let rules = self.constitution.rules(&self.policy, action);
        let asked: BTreeSet<_> = rules
            .iter()
            .filter_map(|it| it.requirement.as_ref())
            .collect();
        let stopped = self.missing_roles().filter(|it| match it {
            Remark::Role { requirement, .. } => asked.iter().any(|it| it.as_str() == requirement),
            _ => false,
        });

        stopped
            .map(|it| it.to_string())
            .chain(self.unknown_values(terms))
            .collect()
    }

    /// Returns the remarks of [`lint`](Self::lint) that carrying out an action would add.
    #[must_use]
    pub fn lint_after(&self, action: &Action) -> Vec<String> {
        self.added_lint(action, &str::to_owned)
    }

    fn added_lint(&self, action: &Action, shown: ShownName<'_>) -> Vec<String> {
        // Remarks depend only on the members and the policy.
        if action.matter() != Matter::Order {
            return Vec::new();
        }
        let Ok(event) = effect(self, ProposalId::from_uuid(Uuid::nil()), action, self.now) else {
            return Vec::new();
        };

        let mut after = self.clone();
        after.carry_out(&event);
        let known = self.lint_naming(shown);
        let mut new = after.lint_naming(shown);
        new.retain(|it| !known.contains(it));
        new
    }

    fn never_heard_of(&self, subject: &Subject) -> bool {
        let mut kinds = GrantKind::ALL.iter();
        kinds.all(|kind| self.grants.of(*kind, subject).is_empty())
    }

    /// Warns of possible misspellings: scope values that no requirement lists, although requirements list other values
    /// for the same key.
    fn unknown_values(&self, terms: &GrantTerms) -> Vec<String> {
        let values = |wanted: &ScopeKey| -> BTreeSet<&str> {
            let scopes = self.policy.requirements.iter().map(|it| &it.scope);
            let dimensions = scopes.flat_map(|scope| scope.dimensions());
            let same = dimensions.filter(|(key, _)| *key == wanted);
            let values = same.filter_map(|(_, dimension)| match dimension {
                ScopeDimension::Values(values) => Some(values.iter().map(String::as_str)),
                ScopeDimension::Limit(_) => None,
            });
            values.flatten().collect()
        };

        let mut unknown = Vec::new();
        for (key, dimension) in terms.scope.dimensions() {
            let known: Vec<&str> = values(key).into_iter().collect();
            let ScopeDimension::Values(found) = dimension else {
                continue;
            };
            for value in found
                .iter()
                .filter(|it| !known.is_empty() && !known.contains(&it.as_str()))
            {
                let known = known.join(", ");
                unknown.push(format!(
                    "No requirement covers {key} {value}, only {known}."
                ));
            }
        }
        unknown
    }

    /// Returns the remarks about what one member can pass or block alone. `others` is the number of other members.
    fn power(member: &Member, others: usize, total_weight: u64) -> Vec<Remark> {
        let name = member.name.to_string();
        let total = u128::from(total_weight);
        let weight = u128::from(member.weight.get());
        let mut remarks = Vec::new();
        if others == 0 {
            return remarks;
        }

        if 2 * weight > total {
            let share = percent(member.weight.get(), total_weight);
            let name = name.clone();
            remarks.push(Remark::Indispensable { name, share });
        } else if 2 * weight == total || others < 2 {
            remarks.push(Remark::FinalKey { name: name.clone() });
        }
        if 3 * weight > total {
            remarks.push(Remark::Veto { name: name.clone() });
            remarks.push(Remark::Brake { name });
        }
        remarks
    }

    fn missing_roles(&self) -> impl Iterator<Item = Remark> {
        let requirements = self.policy.requirements.iter();
        requirements.flat_map(|requirement| {
            requirement.roles.iter().filter_map(|(role, expected)| {
                let having = self
                    .members
                    .iter()
                    .filter(|(_, it)| it.roles.contains(role));
                let found = having.count();
                (found < *expected as usize).then(|| Remark::Role {
                    requirement: requirement.name.to_string(),
                    role: role.to_string(),
                    expected: *expected,
                    found,
                })
            })
        })
    }
}

impl Policy {
    /// Returns a remark for each requirement that asks for less than the built-in rule, or for nothing more.
    #[doc(hidden)]
    #[must_use]
    pub fn idle_conditions(&self) -> Vec<String> {
        self.requirements
            .iter()
            .filter_map(idle_conditions)
            .collect()
    }
}

fn idle_conditions(requirement: &Requirement) -> Option<String> {
    let built_in = Constitution::default().grants;
    let rule = requirement.rule();
    let name = &requirement.name;

    // The built-in rule asks for a majority, so a share that half of the weight meets is lighter.
    let is_lighter_weight = rule.weight.is_some_and(|share| share.is_met(1, 2));
    let adds_weight = rule.weight.is_some() && rule.weight != built_in.weight && !is_lighter_weight;
    let adds_something = adds_weight
        || rule.approvers > built_in.approvers
        || rule.voting > built_in.voting
        || rule.runs_in_full
        || rule.roles.values().any(|count| *count > 0);
    if !adds_something {
        return Some(format!(
            "The requirement {name} has no effect. It asks for no more than the built-in rule, which a policy can't relax."
        ));
    }

    let mut lighter = Vec::new();
    if is_lighter_weight {
        lighter.push("the share of the votes");
    }
    if (1..built_in.approvers).contains(&rule.approvers) {
        lighter.push("the number of approvers");
    }
    if rule.voting > Seconds::ZERO && rule.voting < built_in.voting {
        lighter.push("the voting period");
    }
    if lighter.is_empty() {
        return None;
    }
    Some(format!(
        "A policy can't relax the built-in rule, so these parts of the requirement {name} have no effect: {}.",
        lighter.join(", ")
    ))
}

/// An end date without a time is read as the start of that day, while people often mean its end.
fn midnight_expiry(end: Timestamp) -> Option<String> {
    let end = end.to_string();
    let day = end.strip_suffix("T00:00:00.000000Z")?;
    Some(format!(
        "This ends at the start of {day} (UTC), so it does not cover that day."
    ))
}

/// The subject whose grants an action ends or suspends.
pub(crate) const fn stopped_by(action: &Action) -> Option<&Subject> {
    match action {
        Action::RevokeModel(terms)
        | Action::RevokeAgent(terms)
        | Action::RevokeDelegation(terms) => Some(&terms.subject),
        Action::EmergencyFreeze {
            target: FreezeTarget::Subject(subject),
            ..
        } => Some(subject),
        _ => None,
    }
}
