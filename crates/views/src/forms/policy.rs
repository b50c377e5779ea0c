//! The form that changes the policy.

use std::collections::{BTreeMap, BTreeSet};

use super::fields::FormField;
use super::rows::{Group, Row};
use super::value::{FieldValue, Posted};
use super::{FormProblem, lines, read_scope};
use crate::input;
use crate::wording::policy::RULE_KINDS;
use althing::internal::format::duration;
use althing::values::share::Share;
use althing::values::slug::Slug;
use althing::{Policy, ProposalKind, Requirement, Seconds};

const RULES: Group = Group {
    name: "rule",
    label: "Requirement",
};

/// Distinguishes a policy whose rows were all cleared from a form that has no policy yet.
pub(crate) const HAS_RULES: &str = "rules";

const JSON: FormField = FormField::needed("policy", "Policy", "The complete new policy");
const NAME: FormField = FormField::optional("name", "Name", "Such as production");
const SCOPE: FormField = FormField::optional(
    "scope",
    "Only where",
    "Such as environment=prod. Leave it empty for everywhere",
);
const ROLES: FormField = FormField::optional(
    "roles",
    "Roles that must approve",
    "Such as doctor=2, privacy=1",
);
const APPROVERS: FormField =
    FormField::optional("approvers", "Members who must approve", "A number");
const SHARE: FormField = FormField::optional("share", "Share of all votes", "Such as 2/3 or 75%");
const TIME: FormField = FormField::optional("time", "Time for voting", "Such as 2 weeks");
const WAITS: FormField = FormField::optional("full", "Always wait for the deadline", "");
const REMOVE: FormField = FormField::optional("remove", "Remove this requirement", "");

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PolicyForm {
    /// What a link can give. The page shows it as rows.
    Json(FieldValue),
    Rows(Vec<RuleRow>),
}

impl PolicyForm {
    pub(super) fn read(posted: &Posted) -> Self {
        if !posted.has(HAS_RULES) {
            return Self::Json(posted.value(JSON));
        }
        let rows = RULES.filled_rows(posted);
        Self::Rows(rows.map(|row| RuleRow::read(row, posted)).collect())
    }

    pub(super) fn values(&self) -> Vec<&FieldValue> {
        match self {
            Self::Json(json) => vec![json],
            Self::Rows(rules) => rules.iter().flat_map(RuleRow::values).collect(),
        }
    }

    /// The rows to show, and a blank one. A form without a policy starts from the `current` one.
    pub(crate) fn rows(&self, current: &Policy) -> Vec<RuleRow> {
        let mut rules = match self {
            Self::Rows(rules) => rules.clone(),
            Self::Json(json) => {
                let policy = json.json().unwrap_or_else(|_| current.clone());
                let numbered = RULES.rows().zip(&policy.requirements);
                numbered.map(|(row, rule)| RuleRow::of(row, rule)).collect()
            }
        };
        let is_free = |row: &Row| rules.iter().all(|rule| rule.row != *row);
        if let Some(row) = RULES.rows().find(is_free) {
            rules.push(RuleRow::read(row, &Posted::default()));
        }
        rules
    }

    pub(super) fn policy(&self) -> Result<Policy, FormProblem> {
        match self {
            Self::Json(json) => json.json(),
            Self::Rows(rules) => {
                let kept = rules.iter().filter(|rule| rule.remove.is_empty());
                Ok(Policy {
                    requirements: kept.map(RuleRow::requirement).collect::<Result<_, _>>()?,
                })
            }
        }
    }
}

/// One requirement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RuleRow {
    pub(crate) row: Row,
    pub(crate) name: FieldValue,
    /// A checkbox for each kind of proposal that it can apply to.
    pub(crate) kinds: [(ProposalKind, FieldValue); 3],
    pub(crate) scope: FieldValue,
    pub(crate) roles: FieldValue,
    pub(crate) approvers: FieldValue,
    pub(crate) share: FieldValue,
    pub(crate) time: FieldValue,
    pub(crate) waits: FieldValue,
    pub(crate) remove: FieldValue,
}

impl RuleRow {
    fn read(row: Row, posted: &Posted) -> Self {
        let kinds = RULE_KINDS.map(|(kind, label)| {
            let checkbox = FormField::optional(kind.name(), label, "");
            (kind, posted.value_in(row, checkbox))
        });
        Self {
            row,
            name: posted.value_in(row, NAME),
            kinds,
            scope: posted.value_in(row, SCOPE),
            roles: posted.value_in(row, ROLES),
            approvers: posted.value_in(row, APPROVERS),
            share: posted.value_in(row, SHARE),
            time: posted.value_in(row, TIME),
            waits: posted.value_in(row, WAITS),
            remove: posted.value_in(row, REMOVE),
        }
    }

    fn of(row: Row, requirement: &Requirement) -> Self {
        let mut rule = Self::read(row, &Posted::default());
        rule.name.set(&requirement.name);
        for (kind, checkbox) in &mut rule.kinds {
            if requirement.kinds.contains(kind) {
                checkbox.set("on");
            }
        }
        rule.scope.set(lines(&requirement.scope));
        let roles = requirement.roles.iter();
        let roles = Vec::from_iter(roles.map(|(role, count)| format!("{role}={count}")));
        rule.roles.set(roles.join(", "));
        if requirement.approvers > 0 {
            rule.approvers.set(requirement.approvers);
        }
        rule.share.set_optional(requirement.weight);
        if requirement.voting_seconds > Seconds::ZERO {
            rule.time.set(duration(requirement.voting_seconds));
        }
        if !requirement.early {
            rule.waits.set("on");
        }
        rule
    }

    pub(crate) fn values(&self) -> Vec<&FieldValue> {
        let mut values = vec![
            &self.name,
            &self.scope,
            &self.roles,
            &self.approvers,
            &self.share,
            &self.time,
            &self.waits,
            &self.remove,
        ];
        values.extend(self.kinds.iter().map(|(_, checkbox)| checkbox));
        values
    }

    fn requirement(&self) -> Result<Requirement, FormProblem> {
        let ticked = self.kinds.iter().filter(|(_, it)| !it.is_empty());
        let kinds = BTreeSet::from_iter(ticked.map(|(kind, _)| *kind));
        if kinds.is_empty() {
            let problem = "tick models, agents or delegations";
            return Err(self.row.problem("applies to", problem));
        }

        Ok(Requirement {
            name: self.name.read(input::name)?,
            kinds,
            scope: self.scope.read(read_scope)?,
            roles: self.roles.read(read_roles)?,
            approvers: self.approvers.optional()?.unwrap_or_default(),
            weight: self.share.read_optional(read_share)?,
            voting_seconds: self
                .time
                .read_optional(input::duration)?
                .unwrap_or(Seconds::ZERO),
            early: self.waits.is_empty(),
        })
    }
}

/// Reads `doctor=2, privacy`.
fn read_roles(text: &str) -> Result<BTreeMap<Slug, u32>, String> {
    const EXPECTED: &str = "expected roles and numbers such as doctor=2, privacy=1";
    let roles = text
        .split([',', ';'])
        .filter(|role| !role.trim().is_empty());
    let roles = roles.map(|role| {
        let (role, count) = role.split_once(['=', ':']).unwrap_or((role, "1"));
        // "2 doctors" must not become a role of that name.
        if role.trim().contains(' ') {
            return Err(EXPECTED.to_owned());
        }
        Ok((
            input::name(role)?,
            count.trim().parse().map_err(|_| EXPECTED)?,
        ))
    });
    roles.collect()
}

fn read_share(text: &str) -> Result<Share, &'static str> {
    let text = text.replace(' ', "").replace('%', "/100");
    text.parse()
        .map_err(|_| "expected a share such as 2/3, 75% or >1/2")
}
