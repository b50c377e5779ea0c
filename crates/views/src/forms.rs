//! Proposal forms, one for each kind.

mod fields;
mod known_use;
mod limits;
#[doc(hidden)]
pub mod request;
pub(crate) mod review;
pub(crate) mod rows;
mod term;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::str::FromStr;

pub use fields::{FieldInput, FormField, fields, invitation};
use limits::lines;
#[doc(hidden)]
pub use limits::read_scope;

use super::SettledState;
use super::authorizations::GrantView;
use crate::input;
use crate::links;
use crate::model::facts::{self, SystemFacts};
use crate::model::register::{approved_facts, same_again};
use crate::model::renewal;
use crate::model::subjects::subject_of;
use crate::model::system_uses::UseIndex;
use crate::text::date;
use althing::ledger::signing::{ClaimedKey, ProposalDraft};
use althing::rules::action::{FreezeTarget, MemberChange, NewMember, RevocationTerms};
use althing::rules::preview::duration;
use althing::values::label::Prose;
use althing::values::slug::Slug;

use althing::rules::grants::CheckReason;
use althing::values::time::Seconds;
use althing::{
    Action, Grant, GrantId, GrantKind, GrantTerms, NodeId, ProposalKind, State, Subject, Timestamp,
    Weight,
};

/// Marks a form that must allow less than the grants that it replaces.
pub(crate) const NARROWS: &str = "narrows";

/// Marks a form that was opened to renew a grant. It affects only the heading.
pub(crate) const RENEWS: &str = "renews";

/// Marks a form whose duration counts from the end of the grant that it replaces.
pub(crate) const EXTENDS: &str = "extends";

/// Marks a form that repeats a failed proposal. Its name and owner are read-only, because they identify the use.
pub(crate) const REPEATS: &str = "repeats";

/// The hidden fields that say what a form was opened for.
pub(crate) const MARKS: [&str; 4] = [NARROWS, RENEWS, EXTENDS, REPEATS];

/// A form with its entered values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProposalForm {
    /// The kind of the proposal.
    pub kind: ProposalKind,
    values: BTreeMap<String, String>,
}

/// A field with an invalid value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{label}: {problem}")]
pub struct FormProblem {
    /// The field's label.
    pub label: &'static str,
    /// The problem with it.
    pub problem: String,
}

impl ProposalForm {
    /// Creates the form for a kind, calling `value` for each field's text.
    pub fn new(kind: ProposalKind, mut value: impl FnMut(&'static str) -> String) -> Self {
        let names = fields(kind).into_iter().map(|field| field.name);
        Self::from_pairs(kind, names.map(|name| (name.to_owned(), value(name))))
    }

    /// The form as a browser posted it, including cited files and policy rows. Other names are ignored.
    pub fn from_pairs(
        kind: ProposalKind,
        pairs: impl IntoIterator<Item = (String, String)>,
    ) -> Self {
        let (fields, mut values) = (fields(kind), BTreeMap::<String, String>::new());
        for (name, value) in pairs {
            // Browsers end lines with CRLF.
            let value = value.trim().replace("\r\n", "\n");
            if !value.is_empty()
                && (rows::is_row_field(&name)
                    || MARKS.contains(&name.as_str())
                    || fields.iter().any(|field| field.name == name))
            {
                values
                    .entry(name)
                    .and_modify(|lines| lines.push('\n'))
                    .or_default()
                    .push_str(&value);
            }
        }
        Self { kind, values }
    }

    pub(crate) fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.values
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()))
    }

    fn with<const N: usize>(kind: ProposalKind, values: [(&str, String); N]) -> Self {
        let given = BTreeMap::from(values);
        Self::new(kind, |name| given.get(name).cloned().unwrap_or_default())
    }

    /// The text entered in a field.
    #[must_use]
    pub fn value(&self, name: &str) -> &str {
        self.values.get(name).map_or("", String::as_str)
    }

    /// The heading of its page.
    #[doc(hidden)]
    #[must_use]
    pub fn heading(&self) -> &'static str {
        if self.value("replaces").is_empty() {
            invitation(self.kind)
        } else if !self.value(NARROWS).is_empty() {
            "Limit an approval"
        } else if !self.value(EXTENDS).is_empty() || !self.value(RENEWS).is_empty() {
            "Renew an approval"
        } else {
            "Change an approval"
        }
    }

    /// A link to the form on a server, with these values filled in.
    #[must_use]
    pub fn link(&self) -> String {
        self.query("/propose")
    }

    /// Like [`link`](Self::link), but in the fragment, which no proxy limits or logs. It needs JavaScript.
    pub(crate) fn shared_link(&self) -> String {
        self.query(&format!("/propose?kind={}#draft", self.kind))
    }

    fn query(&self, start: &str) -> String {
        links::query(
            start,
            [("kind", self.kind.name())].into_iter().chain(self.pairs()),
        )
    }

    /// Converts the form into a proposal.
    ///
    /// # Errors
    /// [`FormProblem`] for the first invalid field.
    pub fn draft(&self) -> Result<ProposalDraft, FormProblem> {
        let mut draft = ProposalDraft {
            action: self.action()?,
            title: self.need("title")?,
            description: self.read::<Prose>("description")?.unwrap_or_default(),
            parameters: facts::parameters(&self.facts()?, &self.citations()?),
        };
        if self.kind.grants().is_none()
            && let Some(name) = self.read("display_name")?
        {
            facts::set_member_name(&mut draft.parameters, &name);
        }
        Ok(draft)
    }

    /// Like [`draft`](Self::draft), but refuses to freeze or revoke a name that the group does not know.
    ///
    /// # Errors
    /// [`FormProblem`] with the first field that can't be used.
    pub fn draft_in(&self, state: &State) -> Result<ProposalDraft, FormProblem> {
        self.draft_at(state, state.now)
    }

    /// As [`draft_in`](Self::draft_in), at a time that may be long after the state's last entry.
    #[doc(hidden)]
    pub fn draft_at(&self, state: &State, now: Timestamp) -> Result<ProposalDraft, FormProblem> {
        let uses = UseIndex::of(state);
        let form = self
            .naming_its_use(&uses)?
            .with_known_terms(state, &uses, now)?;
        let mut draft = form.draft()?;
        uses.start_from_use(&mut draft, now);
        uses.check_up_to_date(&draft, now)
            .map_err(|problem| self.problem("subject", problem))?;
        if !form.value(EXTENDS).is_empty() {
            renewal::extend(state, &mut draft, now);
        }

        if let Some((_, terms)) = draft.action.grants()
            && !self.value(NARROWS).is_empty()
            && !self.is_narrower(state, terms)
        {
            let problem = "to limit it, keep the limits that it has, don't extend it, and add a condition in words, a limit such as ward=icu, or an earlier end";
            return Err(self.problem("scope", problem));
        }
        // The rules reject an empty change and ignore display names. To change only the display name, restate the
        // member's current name.
        if let Action::ChangeNode(change) = &mut draft.action
            && change.is_empty()
            && !self.value("display_name").is_empty()
        {
            change.name = state
                .members
                .get(change.node)
                .map(|member| member.name.clone());
        }

        let (field, subject) = match (&draft.action, draft.action.revokes()) {
            (
                Action::EmergencyFreeze {
                    target: FreezeTarget::Subject(subject),
                    ..
                },
                _,
            ) => ("target", subject),
            // Revoking an unknown subject by its full name only gets a warning, because it is harmless and may be
            // intended.
            (_, Some((_, terms))) if terms.subject.as_str() != self.value("subject") => {
                ("subject", &terms.subject)
            }
            _ => return Ok(draft),
        };

        let mut proposed = state
            .proposals
            .iter()
            .filter_map(|proposal| proposal.content.action.grants());
        if proposed.any(|(_, terms)| terms.subject == *subject) {
            return Ok(draft);
        }

        let near = althing::names::suggestion(state, subject);
        let advice = near.map_or("Choose it under Inventory.".to_owned(), |near| {
            format!("Did you mean {near}?")
        });
        Err(self.problem(
            field,
            format!("the group has never approved {subject}. {advice}"),
        ))
    }

    /// Remarks for the preview about input that is not signed as typed, or that could not be erased later.
    pub(crate) fn remarks(&self) -> Vec<String> {
        let mut remarks = Vec::from_iter(self.limits_in_words().map(|line| {
            format!(
                "“{line}” is recorded as a condition, which no software enforces. A limit that programs check looks like ward=icu."
            )
        }));
        let owner = input::mailbox(self.value("owner"));
        if owner.label().contains('@') {
            remarks.push("The owner has a mail address in it, which can never be erased once it is signed. Name a person or a team here, and add the address on the use's page.".to_owned());
        } else if owner.address.is_some() {
            remarks.push("The owner's mail address is left out, because the history is permanent. Add it on the use's page.".to_owned());
        }
        remarks
    }

    fn facts(&self) -> Result<SystemFacts, FormProblem> {
        let typed = self.value("subject");
        let is_respelled =
            self.kind.grants().is_some() && !self.subject()?.as_str().ends_with(typed);
        Ok(SystemFacts {
            name: match self.value("display_name") {
                "" if is_respelled => typed.to_owned(),
                name if self.kind.grants().is_some() => name.to_owned(),
                _ => String::new(),
            },
            owner: input::mailbox(self.value("owner")).label().to_owned(),
            purpose: self.value("purpose").to_owned(),
            risk: self.value("risk").to_lowercase(),
            conditions: self.conditions(),
            review_date: self
                .typed("review_date", |text| input::review_date(text, None))?
                .map(date)
                .unwrap_or_default(),
        })
    }

    fn subject(&self) -> Result<Subject, FormProblem> {
        let kind = match self.kind {
            ProposalKind::AuthorizeModel | ProposalKind::RevokeModel => GrantKind::Model,
            _ => GrantKind::Agent,
        };
        subject_of(&self.need::<String>("subject")?, kind)
            .map_err(|error| self.problem("subject", error))
    }

    fn action(&self) -> Result<Action, FormProblem> {
        use ProposalKind as Kind;
        Ok(match self.kind {
            Kind::AuthorizeModel => Action::AuthorizeModel(self.terms()?),
            Kind::RevokeModel => Action::RevokeModel(self.revocation()?),
            Kind::AuthorizeAgent => Action::AuthorizeAgent(self.terms()?),
            Kind::RevokeAgent => Action::RevokeAgent(self.revocation()?),
            Kind::Delegation => Action::Delegation {
                parent: self.need("parent")?,
                terms: self.terms()?,
            },
            Kind::RevokeDelegation => Action::RevokeDelegation(self.revocation()?),
            Kind::EmergencyFreeze => Action::EmergencyFreeze {
                duration_seconds: self
                    .typed("duration", input::duration)?
                    .unwrap_or(Seconds::days(3)),
                target: self.need("target")?,
            },
            Kind::LiftFreeze => Action::LiftFreeze {
                target: self.need("target")?,
            },
            Kind::AddNode => Action::AddNode(Box::new(self.newcomer()?)),
            Kind::ChangeNode => Action::ChangeNode(MemberChange {
                domain: self.typed("domain", input::name)?,
                name: self.typed("name", input::name)?,
                node: self.need("node")?,
                roles: self.typed("roles", read_member_roles)?,
                weight: self.read("weight")?,
            }),
            Kind::RemoveNode => Action::RemoveNode {
                node: self.need("node")?,
            },
            Kind::ReplaceKey => Action::ReplaceKey {
                keys: Box::new(self.json::<ClaimedKey>("key")?.keys),
            },
            Kind::UpdatePolicy => Action::UpdatePolicy {
                policy: self.policy()?,
            },
        })
    }

    fn terms(&self) -> Result<GrantTerms, FormProblem> {
        let scope = self.scope()?;
        let (duration_seconds, expires_at) = self.end()?;
        Ok(GrantTerms {
            duration_seconds,
            expires_at,
            fresh_within: self.maximum_age()?,
            not_before: self.typed("not_before", input::time)?,
            replaces: self.list("replaces")?.unwrap_or_default(),
            scope,
            subject: self.subject()?,
        })
    }

    fn revocation(&self) -> Result<RevocationTerms, FormProblem> {
        Ok(RevocationTerms {
            grant_id: self.read("grant")?,
            subject: self.subject()?,
        })
    }

    fn newcomer(&self) -> Result<NewMember, FormProblem> {
        let claim: ClaimedKey = self.json("key")?;
        Ok(NewMember {
            domain: self.typed("domain", input::name)?,
            keys: claim.keys,
            name: self.typed("name", input::name)?.unwrap_or(claim.name),
            roles: self.typed("roles", read_member_roles)?.unwrap_or_default(),
            weight: self.read("weight")?.unwrap_or(Weight::ONE),
        })
    }

    fn problem(&self, name: &str, problem: impl Display) -> FormProblem {
        let field = fields(self.kind).into_iter().find(|it| it.name == name);
        FormProblem {
            label: field.map_or("", |it| it.label),
            problem: problem.to_string(),
        }
    }

    fn read<T: FromStr<Err: Display>>(&self, name: &str) -> Result<Option<T>, FormProblem> {
        let value = self.values.get(name).map(|value| value.parse());
        value.transpose().map_err(|error| self.problem(name, error))
    }

    fn need<T: FromStr<Err: Display>>(&self, name: &str) -> Result<T, FormProblem> {
        self.read(name)?
            .ok_or_else(|| self.problem(name, "please fill this in"))
    }

    fn typed<T>(
        &self,
        name: &str,
        parse: fn(&str) -> Result<T, String>,
    ) -> Result<Option<T>, FormProblem> {
        let value = self.values.get(name).map(|text| parse(text));
        value.transpose().map_err(|error| self.problem(name, error))
    }

    /// Parses values that are separated by whitespace or commas; `None` if the field is empty.
    fn list<T: FromStr<Err: Display> + Ord>(
        &self,
        name: &str,
    ) -> Result<Option<BTreeSet<T>>, FormProblem> {
        let Some(values) = self.values.get(name) else {
            return Ok(None);
        };
        let values = values.to_ascii_lowercase();
        let values = values.split(|c: char| c.is_whitespace() || c == ',');
        let values = values.filter(|it| !it.is_empty()).map(str::parse);
        let values: Result<_, _> = values.collect();
        values.map(Some).map_err(|error| self.problem(name, error))
    }

    fn json<T: serde::de::DeserializeOwned>(&self, name: &str) -> Result<T, FormProblem> {
        let value = serde_json::from_str(self.value(name));
        value.map_err(|error| self.problem(name, error))
    }
}

/// Prefilled forms for the most common proposals.
impl ProposalForm {
    /// A form that authorizes a subject without a grant.
    #[must_use]
    pub fn allow(kind: GrantKind, subject: &Subject) -> Self {
        let kind = match kind {
            GrantKind::Model => ProposalKind::AuthorizeModel,
            GrantKind::Agent => ProposalKind::AuthorizeAgent,
            GrantKind::Delegation => ProposalKind::Delegation,
        };
        Self::with(kind, [("subject", subject.to_string())])
    }

    /// A form that renews a grant on the same terms.
    #[must_use]
    pub fn renew(grant: &GrantView) -> Self {
        let terms = &grant.terms;
        let start = terms
            .not_before
            .filter(|_| grant.status == CheckReason::NotYetValid);
        let lasts = grant.term().filter(|_| start.is_none()).map(duration);
        let text = |time: Option<Timestamp>| time.map(|time| time.to_string()).unwrap_or_default();

        let values = [
            ("subject", terms.subject.to_string()),
            ("scope", lines(&terms.scope)),
            ("duration", lasts.unwrap_or_default()),
            ("not_before", text(start)),
            ("expires_at", text(start.and(grant.expires_at))),
            (
                "fresh_within",
                terms.fresh_within.map(duration).unwrap_or_default(),
            ),
            (
                "parent",
                grant
                    .parent
                    .as_ref()
                    .map(GrantId::to_string)
                    .unwrap_or_default(),
            ),
            ("replaces", grant.id.to_string()),
            ("title", format!("Renew {}", terms.subject)),
        ];
        Self::with(Self::allow(grant.kind, &terms.subject).kind, values).and(RENEWS, "on")
    }

    /// Like [`renew`](Self::renew), but the new term counts from the grant's expiry.
    pub(crate) fn renewal(state: &SettledState<'_>, id: GrantId, grant: &Grant) -> Self {
        let form = Self::renew(&GrantView::of(state, id, grant));
        match renewal::term(state, id) {
            // A grant that has not started is renewed with its dates, and has no duration.
            Some(term) if !form.value("duration").is_empty() => {
                form.and("duration", duration(term)).and(EXTENDS, "on")
            }
            _ => form,
        }
    }

    /// A form that changes a grant's approved facts, and keeps its limits and expiry.
    #[doc(hidden)]
    #[must_use]
    pub fn change_facts(state: &State, id: GrantId) -> Option<Self> {
        let grant = state.grants.get(id)?;
        Self::of_grant(&same_again(id, grant), &approved_facts(state, id))
    }

    /// The same form with one more field filled in.
    #[doc(hidden)]
    #[must_use]
    pub fn and(mut self, name: &str, value: impl Display) -> Self {
        self.values.insert(name.to_owned(), value.to_string());
        self
    }

    /// A form that revokes all of a subject's grants.
    #[must_use]
    pub fn recall(kind: GrantKind, subject: &Subject) -> Self {
        let kind = match kind {
            GrantKind::Model => ProposalKind::RevokeModel,
            GrantKind::Agent => ProposalKind::RevokeAgent,
            GrantKind::Delegation => ProposalKind::RevokeDelegation,
        };
        let title = format!("Revoke {subject}");
        Self::with(kind, [("subject", subject.to_string()), ("title", title)])
    }

    /// A form that freezes a subject.
    #[must_use]
    pub fn freeze(subject: &Subject) -> Self {
        // Truncate the subject, because the longest subject would not fit in a title.
        let title = format!("Freeze {:.240}", subject.as_str());
        let values = [("target", subject.to_string()), ("title", title)];
        Self::with(ProposalKind::EmergencyFreeze, values)
    }

    /// A form that lifts a freeze.
    #[must_use]
    pub fn lift(target: &FreezeTarget) -> Self {
        let title = match target {
            FreezeTarget::Everything => "Lift the freeze of everything".to_owned(),
            FreezeTarget::Subject(subject) => format!("Lift the freeze of {subject}"),
        };
        let values = [("target", target.to_string()), ("title", title)];
        Self::with(ProposalKind::LiftFreeze, values)
    }

    /// A form that admits the holder of a key claim as a member, or replaces their key if they already are one.
    #[must_use]
    pub fn admit(state: &State, claim: &ClaimedKey) -> Self {
        let (kind, title) = match state.members.get(claim.keys.node) {
            Some(_) => (
                ProposalKind::ReplaceKey,
                format!("Replace the key of {}", claim.name),
            ),
            None => (ProposalKind::AddNode, format!("Admit {}", claim.name)),
        };
        Self::with(
            kind,
            [
                ("key", serde_json::json!(claim).to_string()),
                ("title", title),
            ],
        )
    }

    /// A form that changes a member.
    #[must_use]
    pub fn change(kind: ProposalKind, node: NodeId) -> Self {
        Self::with(kind, [("node", node.to_string())])
    }
}

/// Reads a member's roles. `Junior Doctor` is one role, as on the command line, so it does not confer `doctor`.
fn read_member_roles(text: &str) -> Result<BTreeSet<Slug>, String> {
    let mut roles = Vec::new();
    for part in text.split(',') {
        if part.contains(char::is_uppercase) {
            roles.push(part);
        } else {
            // Earlier releases asked for lower-case roles with spaces between them.
            roles.extend(part.split_whitespace());
        }
    }
    roles.into_iter().map(input::name).collect()
}
