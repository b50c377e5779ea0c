//! The repeated parts of a form: cited files, and the requirements of a policy.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::str::FromStr;

use super::{FormProblem, ProposalForm, lines, read_scope};
use crate::input;
use crate::model::facts::Citation;
use crate::wording::policy::RULE_KINDS;
use althing::values::share::Share;
use althing::values::slug::Slug;
use althing::values::time::Seconds;
use althing::values::time::format::duration;
use althing::{Policy, ProposalKind, Requirement};

pub(crate) const FILE: &str = "file";
pub(crate) const RULE: &str = "rule";
/// Distinguishes a policy whose rows were all cleared from a form that has no policy yet.
pub(crate) const HAS_RULES: &str = "rules";

/// The row of a field named `GROUP.ROW.FIELD`.
fn index_of(name: &str, group: &str) -> Option<u8> {
    let (index, _) = name
        .strip_prefix(group)?
        .strip_prefix('.')?
        .split_once('.')?;
    index.parse().ok()
}

pub(super) fn is_row_field(name: &str) -> bool {
    name == HAS_RULES || index_of(name, FILE).or(index_of(name, RULE)).is_some()
}

/// One cited file or one requirement.
pub(crate) struct Row<'a> {
    form: &'a ProposalForm,
    group: &'static str,
    pub(crate) number: u8,
}

impl Row<'_> {
    pub(crate) fn name(&self, field: &str) -> String {
        format!("{}.{}.{field}", self.group, self.number)
    }

    pub(crate) fn value(&self, field: &str) -> &str {
        self.form.value(&self.name(field))
    }

    fn problem(&self, field: &str, problem: impl Display) -> FormProblem {
        let label = if self.group == FILE {
            "Cited file"
        } else {
            "Requirement"
        };
        FormProblem {
            label,
            problem: format!("number {}, {field}: {problem}", self.number),
        }
    }

    fn read<T, E: Display>(
        &self,
        field: &str,
        parse: impl Fn(&str) -> Result<T, E>,
    ) -> Result<T, FormProblem> {
        parse(self.value(field)).map_err(|error| self.problem(field, error))
    }

    fn or_default<T: FromStr<Err: Display> + Default>(
        &self,
        field: &str,
    ) -> Result<T, FormProblem> {
        self.read(field, |text| {
            if text.is_empty() {
                Ok(T::default())
            } else {
                text.parse()
            }
        })
    }

    fn citation(&self) -> Result<Citation, FormProblem> {
        let sha256 = self.value("sha256").to_ascii_lowercase().parse();
        Ok(Citation {
            sha256: sha256.map_err(|_| {
                self.problem("SHA-256", "choose the file, or paste its 64-digit hash")
            })?,
            name: self.read("name", str::parse)?,
            link: self.value("link").to_owned(),
        })
    }

    fn requirement(&self) -> Result<Requirement, FormProblem> {
        let kinds = RULE_KINDS.into_iter().map(|(kind, _)| kind);
        let kinds: BTreeSet<_> = kinds
            .filter(|kind| !self.value(kind.name()).is_empty())
            .collect();
        if kinds.is_empty() {
            return Err(self.problem("applies to", "tick models, agents or delegations"));
        }

        Ok(Requirement {
            name: self.read("name", input::name)?,
            kinds,
            scope: self.read("scope", read_scope)?,
            roles: self.read("roles", read_roles)?,
            approvers: self.or_default("approvers")?,
            weight: self.read("share", read_share)?,
            voting_seconds: self.read("time", |text| match text {
                "" => Ok(Seconds::ZERO),
                text => input::duration(text),
            })?,
            early: self.value("full").is_empty(),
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

fn read_share(text: &str) -> Result<Option<Share>, &'static str> {
    let text = text.replace(' ', "").replace('%', "/100");
    let share = (!text.is_empty()).then(|| text.parse());
    share
        .transpose()
        .map_err(|_| "expected a share such as 2/3, 75% or >1/2")
}

impl ProposalForm {
    /// The rows that have something in them, followed by `blank` empty ones.
    pub(crate) fn rows(&self, group: &'static str, blank: usize) -> Vec<Row<'_>> {
        let used: BTreeSet<u8> = self
            .values
            .keys()
            .filter_map(|name| index_of(name, group))
            .collect();
        let free = (1..=u8::MAX)
            .filter(|number| !used.contains(number))
            .take(blank);
        let numbers = used.iter().copied().chain(free);
        numbers
            .map(|number| Row {
                form: self,
                group,
                number,
            })
            .collect()
    }

    pub(super) fn citations(&self) -> Result<Vec<Citation>, FormProblem> {
        self.rows(FILE, 0).iter().map(Row::citation).collect()
    }

    pub(super) fn policy(&self) -> Result<Policy, FormProblem> {
        if self.value(HAS_RULES).is_empty() {
            return self.json("policy");
        }
        let rows = self.rows(RULE, 0);
        let kept = rows.iter().filter(|row| row.value("remove").is_empty());
        Ok(Policy {
            requirements: kept.map(Row::requirement).collect::<Result<_, _>>()?,
        })
    }

    /// The same form with the policy's requirements as rows. It uses the form's JSON policy, or else `current`.
    pub(crate) fn with_policy_rows(&self, current: &Policy) -> Self {
        let mut form = self.clone();
        if self.kind != ProposalKind::UpdatePolicy || !self.value(HAS_RULES).is_empty() {
            return form;
        }

        let policy = self.policy().unwrap_or_else(|_| current.clone());
        form.values.insert(HAS_RULES.to_owned(), "on".to_owned());

        for (rule, number) in policy.requirements.iter().zip(1..) {
            let roles: Vec<_> = rule
                .roles
                .iter()
                .map(|(role, count)| format!("{role}={count}"))
                .collect();
            let fields = [
                ("name", Some(rule.name.to_string())),
                ("scope", Some(lines(&rule.scope))),
                ("roles", Some(roles.join(", "))),
                (
                    "approvers",
                    (rule.approvers > 0).then(|| rule.approvers.to_string()),
                ),
                ("share", rule.weight.map(|share| share.to_string())),
                (
                    "time",
                    (rule.voting_seconds > Seconds::ZERO).then(|| duration(rule.voting_seconds)),
                ),
                ("full", (!rule.early).then(|| "on".to_owned())),
            ];
            let kinds = rule
                .kinds
                .iter()
                .map(|kind| (kind.name(), Some("on".to_owned())));
            for (field, value) in fields.into_iter().chain(kinds) {
                form.values
                    .extend(value.map(|value| (format!("{RULE}.{number}.{field}"), value)));
            }
        }

        form
    }
}
