//! Describes actions for signers. The text comes from the signed terms, never from the title.

use std::collections::BTreeSet;
use std::fmt::{self, Write as _};

use serde::Serialize;

use crate::rules::action::{Action, FreezeTarget, GrantTerms, MemberChange, RevocationTerms};
use crate::rules::kind::GrantKind;
use crate::rules::members::Member;
use crate::rules::policy::{Policy, Requirement, Rule};
use crate::rules::state::{ProposalState, ProposalStatus, State};
use crate::rules::statements::MemberKeys;
use crate::values::id::NodeId;
use crate::values::key::PublicKey;
use crate::values::scope::{Scope, ScopeDimension};
use crate::values::slug::Slug;
use crate::values::time::Seconds;
use crate::values::time::format::duration;

/// What a member sees before signing (CON-25).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct Preview {
    /// The action in a sentence.
    pub sentence: String,
    /// Its changes.
    pub changes: Vec<PreviewedChange>,
    /// Warnings about consequences for the group and about likely mistakes.
    pub warnings: Vec<String>,
}

/// A row of a preview's table. A dash means that there is no value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct PreviewedChange {
    /// The thing that changes.
    pub what: String,
    /// Its value today.
    pub today: String,
    /// Its value after the decision.
    pub after: String,
}

const NOTHING: &str = "–";

const NAME_ROW: &str = "its name";

impl ProposalState {
    /// The name that this decision took from a member. The state has it nowhere else.
    #[doc(hidden)]
    #[must_use]
    pub fn former_name(&self) -> Option<&str> {
        if self.status != ProposalStatus::Passed
            || !matches!(self.content.action, Action::ChangeNode(_))
        {
            return None;
        }
        let mut rows = self.ended.as_ref()?.preview.changes.iter();
        Some(&rows.find(|row| row.what == NAME_ROW)?.today)
    }
}

fn row(what: &str, today: impl ToString, after: impl ToString) -> PreviewedChange {
    PreviewedChange {
        what: what.to_owned(),
        today: today.to_string(),
        after: after.to_string(),
    }
}

impl State {
    /// Returns what a proposal would do to this group, or would have done when its vote ended.
    #[must_use]
    pub fn preview_of(&self, proposal: &ProposalState) -> Preview {
        let ended = proposal.ended.as_ref().map(|ended| ended.preview.clone());
        ended.unwrap_or_else(|| self.preview(&proposal.content.action))
    }

    /// Returns what `action` would do to this group.
    #[must_use]
    pub fn preview(&self, action: &Action) -> Preview {
        let (sentence, mut changes) = match action {
            Action::AuthorizeModel(terms) => (self.granted("The model", "run", terms), vec![]),
            Action::AuthorizeAgent(terms) => (self.granted("The agent", "act", terms), vec![]),
            Action::Delegation { parent, terms } => {
                let sentence = self.granted("The agent", "act", terms);
                let from = self
                    .grants
                    .get(*parent)
                    .map(|it| it.terms.subject.to_string());
                let from = from.unwrap_or_else(|| "nobody".to_owned());
                let passed_on =
                    format!("{sentence} This is delegated from {from} under grant {parent}.");
                (passed_on, vec![])
            }
            Action::RevokeModel(terms) => self.revoked("run", GrantKind::Model, terms),
            Action::RevokeAgent(terms) => self.revoked("act", GrantKind::Agent, terms),
            Action::RevokeDelegation(terms) => {
                self.revoked("act for others", GrantKind::Delegation, terms)
            }
            Action::EmergencyFreeze {
                duration_seconds,
                target,
            } => {
                let time = duration(*duration_seconds);
                let sentence = match target {
                    FreezeTarget::Everything => {
                        format!("Freeze all models and agents for {time}.")
                    }
                    FreezeTarget::Subject(subject) => {
                        format!("Freeze {subject} for {time}.")
                    }
                };
                (sentence, vec![])
            }
            Action::LiftFreeze { target } => {
                let whose = match target {
                    FreezeTarget::Everything => "everything",
                    FreezeTarget::Subject(subject) => subject.as_str(),
                };
                (format!("Lift the freeze on {whose}."), vec![])
            }
            Action::AddNode(new) => {
                let after = self.members.total_weight() + new.weight.get();
                let sentence = format!(
                    "{} joins with {} of all votes.",
                    new.name,
                    percent(new.weight.get(), after)
                );
                let mut changes = vec![
                    row(
                        "members",
                        self.members.iter().count(),
                        self.members.iter().count() + 1,
                    ),
                    row("total weight", self.members.total_weight(), after),
                    row("its weight", NOTHING, new.weight),
                    row("its roles", NOTHING, roles(&new.roles)),
                    row("its domain", NOTHING, text(new.domain.as_ref())),
                ];
                changes.extend(keys(None, &new.keys));
                (sentence, changes)
            }
            Action::ChangeNode(change) => self.changed(change),
            Action::RemoveNode { node } => {
                let member = self.members.present(*node);
                let weight = member.map_or(0, |it| it.weight.get());
                let total = self.members.total_weight();
                let count = self.members.iter().count();
                let sentence = format!("Remove {} from the group.", self.name_of(*node));
                let changes = vec![
                    row("members", count, count.saturating_sub(1)),
                    row("total weight", total, total - weight),
                ];
                (sentence, changes)
            }
            Action::ReplaceKey { keys: new } => {
                let name = self.name_of(new.node);
                let sentence = format!(
                    "Replace the keys of {name}. It must approve open proposals again with the new key."
                );
                (sentence, keys(self.members.present(new.node), new))
            }
            Action::UpdatePolicy { policy } => self.new_policy(policy),
        };

        changes.retain(|row| row.today != row.after);
        Preview {
            sentence,
            changes,
            warnings: self.warnings(action),
        }
    }

    fn name_of(&self, node: NodeId) -> String {
        self.members.name_of(node)
    }

    fn granted(&self, whom: &str, may: &str, terms: &GrantTerms) -> String {
        let mut sentence = format!("{whom} {} may {may}", terms.subject);
        if terms.scope.is_unrestricted() {
            sentence += " everywhere";
        }
        for limit in limits(&terms.scope) {
            let _ = write!(sentence, ", {limit}");
        }

        if let Some(start) = terms.not_before {
            let _ = write!(sentence, ", from {start}");
        }
        match (terms.expires_at, terms.duration_seconds) {
            (Some(end), _) => drop(write!(sentence, ", until {end}")),
            (None, Some(time)) => drop(write!(
                sentence,
                ", for {} from the decision",
                duration(time)
            )),
            (None, None) => sentence += ", with no expiry",
        }
        if let Some(time) = terms.fresh_within {
            let _ = write!(
                sentence,
                ", if the answer is at most {} old",
                duration(time)
            );
        }
        sentence.push('.');

        for grant in &terms.replaces {
            let whose = self
                .grants
                .get(*grant)
                .map(|it| it.terms.subject.to_string());
            let whose = whose.unwrap_or_else(|| "nobody".to_owned());
            let _ = write!(sentence, " This replaces grant {grant} of {whose}.");
        }
        sentence
    }

    fn revoked(
        &self,
        may: &str,
        kind: GrantKind,
        terms: &RevocationTerms,
    ) -> (String, Vec<PreviewedChange>) {
        let subject = &terms.subject;
        let standing = self.grants.standing_count(kind, subject);
        let (sentence, after) = match terms.grant_id {
            None => (format!("{subject} may no longer {may}."), 0),
            Some(grant) => {
                let ends = usize::from(self.grants.stands(grant));
                (
                    format!("Revoke grant {grant} of {subject}."),
                    standing - ends.min(standing),
                )
            }
        };
        (sentence, vec![row("its grants", standing, after)])
    }

    fn changed(&self, change: &MemberChange) -> (String, Vec<PreviewedChange>) {
        let name = self.name_of(change.node);
        let Some(member) = self.members.present(change.node) else {
            return (
                format!("{name} is not a member, so nothing changes."),
                vec![],
            );
        };

        let total = self.members.total_weight();
        let mut sentence = format!("Update the details of {name}.");
        let mut changes = Vec::new();
        if let Some(weight) = change.weight {
            let after = total - member.weight.get() + weight.get();
            let (today, then) = (
                percent(member.weight.get(), total),
                percent(weight.get(), after),
            );
            sentence = format!("{name} has {then} of all votes instead of {today}.");
            changes.push(row("its weight", member.weight, weight));
            changes.push(row("total weight", total, after));
        }

        if let Some(new) = &change.name {
            changes.push(row(NAME_ROW, &member.name, new));
        }
        if let Some(new) = &change.roles {
            changes.push(row("its roles", roles(&member.roles), roles(new)));
        }
        if change.domain.is_some() {
            changes.push(row(
                "its domain",
                text(member.domain.as_ref()),
                text(change.domain.as_ref()),
            ));
        }
        (sentence, changes)
    }

    fn new_policy(&self, policy: &Policy) -> (String, Vec<PreviewedChange>) {
        let names = |policy: &Policy| -> BTreeSet<Slug> {
            policy
                .requirements
                .iter()
                .map(|it| it.name.clone())
                .collect()
        };
        let find = |policy: &Policy, name: &Slug| {
            let mut all = policy.requirements.iter();
            all.find(|it| it.name == *name)
                .map_or_else(|| NOTHING.to_owned(), ToString::to_string)
        };

        let all = &names(&self.policy) | &names(policy);
        let rows = all
            .iter()
            .map(|name| row(name.as_str(), find(&self.policy, name), find(policy, name)));
        let changes: Vec<PreviewedChange> = rows.filter(|it| it.today != it.after).collect();

        let sentence = match changes.len() {
            0 => "The policy stays as it is.".to_owned(),
            1 => "One requirement for grants changes.".to_owned(),
            count => format!("{count} requirements for grants change."),
        };
        (sentence, changes)
    }
}

/// Returns a 64-bit fingerprint of a key, for people to compare.
#[must_use]
pub fn fingerprint(key: &PublicKey) -> String {
    let digits = key.fingerprint().to_string();
    let halves = digits.get(..8).zip(digits.get(8..16));
    halves.map_or_else(String::new, |(one, other)| format!("{one} {other}"))
}

fn keys(member: Option<&Member>, new: &MemberKeys) -> Vec<PreviewedChange> {
    let print = |key: Option<&PublicKey>| key.map_or_else(|| NOTHING.to_owned(), fingerprint);
    let today = member.and_then(Member::voting_key);
    let machine = member.and_then(|it| it.machine_key.as_ref());
    vec![
        row("its voting key", print(today), print(Some(&new.voting_key))),
        row(
            "its machine key",
            print(machine),
            print(new.machine_key.as_ref()),
        ),
    ]
}

fn text(value: Option<&Slug>) -> String {
    value.map_or_else(|| NOTHING.to_owned(), ToString::to_string)
}

fn roles(roles: &BTreeSet<Slug>) -> String {
    let names: Vec<&str> = roles.iter().map(Slug::as_str).collect();
    if names.is_empty() {
        return NOTHING.to_owned();
    }
    names.join(", ")
}

fn limits(scope: &Scope) -> impl Iterator<Item = String> {
    scope.dimensions().map(|(key, values)| match values {
        ScopeDimension::Limit(limit) => format!("{key} {limit}"),
        ScopeDimension::Values(values) => {
            let values: Vec<&str> = values.iter().map(String::as_str).collect();
            format!("{key} {}", values.join(" or "))
        }
    })
}

/// Describes where the requirement applies and everything that it requires.
impl fmt::Display for Requirement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kinds: Vec<&str> = self.kinds.iter().map(|kind| kind.name()).collect();
        write!(f, "for {}", kinds.join(", "))?;
        for limit in limits(&self.scope) {
            write!(f, ", {limit}")?;
        }
        write!(f, ": {}", self.rule())
    }
}

/// Describes all of the rule's conditions.
impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut approval = Vec::new();
        if let Some(share) = self.weight {
            approval.push(format!("{} of the weight", share.in_words()));
        }
        if let Some(share) = self.assent {
            approval.push(format!(
                "{} of those who approve or reject",
                share.in_words()
            ));
        }
        if self.approvers > 0 {
            approval.push(format!("{} members", self.approvers));
        }
        for (role, count) in &self.roles {
            approval.push(format!("{count} with the role {role}"));
        }

        let mut needs = Vec::new();
        if !approval.is_empty() {
            needs.push(format!("approval by {}", approval.join(", by ")));
        }
        if self.voting > Seconds::ZERO {
            needs.push(format!("{} for voting", duration(self.voting)));
        }
        if self.runs_in_full {
            needs.push("no decision before the deadline".to_owned());
        }
        if needs.is_empty() {
            needs.push("nothing".to_owned());
        }
        f.write_str(&needs.join(", "))
    }
}

/// Formats a share as a percentage with one decimal, rounded down so that it never overstates.
#[must_use]
pub fn percent(part: u64, whole: u64) -> String {
    let thousandths = u128::from(part) * 1_000 / u128::from(whole.max(1));
    format!("{}.{} %", thousandths / 10, thousandths % 10)
}
