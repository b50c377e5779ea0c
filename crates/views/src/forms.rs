//! Proposal forms, one for each kind.

mod drafts;
mod fields;
pub(crate) mod files;
pub(crate) mod grant;
mod known_use;
mod limits;
mod member;
pub(crate) mod policy;
mod prefilled;
pub mod request;
pub(crate) mod review;
mod rows;
mod stops;
mod term;
mod value;

use std::collections::BTreeMap;
use std::fmt::Display;

pub(crate) use fields::{FieldInput, Prominence, invitation};
use files::FileRow;
use grant::GrantForm;
use limits::lines;
pub use limits::read_scope;
use member::MemberFields;
use policy::{HAS_RULES, PolicyForm};
use stops::{FreezeForm, RevocationForm};
pub(crate) use value::FieldValue;
use value::Posted;

use crate::links;
use althing::{GrantKind, ProposalKind};

/// A form with its entered values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProposalForm {
    pub(crate) fields: Fields,
    title: FieldValue,
    description: FieldValue,
    pub(crate) files: Vec<FileRow>,
}

/// The fields that depend on the kind of proposal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Fields {
    Grant(Box<GrantForm>),
    Revocation(RevocationForm),
    Freeze(FreezeForm),
    Lift {
        target: FieldValue,
    },
    Admission {
        key: FieldValue,
        member: MemberFields,
    },
    MemberChange {
        node: FieldValue,
        member: MemberFields,
    },
    Removal {
        node: FieldValue,
    },
    KeyReplacement {
        key: FieldValue,
    },
    Policy(PolicyForm),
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

impl Fields {
    fn read(kind: ProposalKind, posted: &Posted) -> Self {
        let grant = |kind| Self::Grant(Box::new(GrantForm::read(kind, posted)));
        let revocation = |kind| Self::Revocation(RevocationForm::read(kind, posted));
        match kind {
            ProposalKind::AuthorizeModel => grant(GrantKind::Model),
            ProposalKind::AuthorizeAgent => grant(GrantKind::Agent),
            ProposalKind::Delegation => grant(GrantKind::Delegation),
            ProposalKind::RevokeModel => revocation(GrantKind::Model),
            ProposalKind::RevokeAgent => revocation(GrantKind::Agent),
            ProposalKind::RevokeDelegation => revocation(GrantKind::Delegation),
            ProposalKind::EmergencyFreeze => Self::Freeze(FreezeForm::read(posted)),
            ProposalKind::LiftFreeze => Self::Lift {
                target: posted.value(fields::FREEZE),
            },
            ProposalKind::AddNode => Self::Admission {
                key: posted.value(fields::CLAIM),
                member: MemberFields::read(posted),
            },
            ProposalKind::ChangeNode => Self::MemberChange {
                node: posted.value(fields::MEMBER),
                member: MemberFields::read(posted),
            },
            ProposalKind::RemoveNode => Self::Removal {
                node: posted.value(fields::MEMBER),
            },
            ProposalKind::ReplaceKey => Self::KeyReplacement {
                key: posted.value(fields::CLAIM),
            },
            ProposalKind::UpdatePolicy => Self::Policy(PolicyForm::read(posted)),
        }
    }
}

impl ProposalForm {
    fn new(fields: Fields) -> Self {
        Self {
            fields,
            title: fields::TITLE.blank(),
            description: fields::CASE.blank(),
            files: Vec::new(),
        }
    }

    /// The form as a browser posted it. Names that this kind of form does not have are ignored.
    pub fn from_pairs(
        kind: ProposalKind,
        pairs: impl IntoIterator<Item = (String, String)>,
    ) -> Self {
        let posted = Posted::new(pairs);
        Self {
            fields: Fields::read(kind, &posted),
            title: posted.value(fields::TITLE),
            description: posted.value(fields::CASE),
            files: FileRow::read_all(&posted),
        }
    }

    fn with_fields(&self, fields: Fields) -> Self {
        Self {
            fields,
            ..self.clone()
        }
    }

    /// The same form with another title.
    #[must_use]
    pub fn with_title(mut self, title: impl Display) -> Self {
        self.title.set(title);
        self
    }

    /// The title, as typed.
    #[must_use]
    pub fn title(&self) -> &str {
        self.title.text()
    }

    /// The model or agent that the form is about, as typed.
    #[must_use]
    pub fn subject(&self) -> Option<&str> {
        let subject = match &self.fields {
            Fields::Grant(form) => &form.subject,
            Fields::Revocation(form) => &form.subject,
            Fields::Freeze(form) => &form.target,
            Fields::Lift { target } => target,
            _ => return None,
        };
        (!subject.is_empty()).then(|| subject.text())
    }

    pub(crate) fn grant(&self) -> Option<&GrantForm> {
        match &self.fields {
            Fields::Grant(form) => Some(form),
            _ => None,
        }
    }

    pub(crate) fn kind(&self) -> ProposalKind {
        match &self.fields {
            Fields::Grant(form) => match form.kind {
                GrantKind::Model => ProposalKind::AuthorizeModel,
                GrantKind::Agent => ProposalKind::AuthorizeAgent,
                GrantKind::Delegation => ProposalKind::Delegation,
            },
            Fields::Revocation(form) => match form.kind {
                GrantKind::Model => ProposalKind::RevokeModel,
                GrantKind::Agent => ProposalKind::RevokeAgent,
                GrantKind::Delegation => ProposalKind::RevokeDelegation,
            },
            Fields::Freeze(_) => ProposalKind::EmergencyFreeze,
            Fields::Lift { .. } => ProposalKind::LiftFreeze,
            Fields::Admission { .. } => ProposalKind::AddNode,
            Fields::MemberChange { .. } => ProposalKind::ChangeNode,
            Fields::Removal { .. } => ProposalKind::RemoveNode,
            Fields::KeyReplacement { .. } => ProposalKind::ReplaceKey,
            Fields::Policy(_) => ProposalKind::UpdatePolicy,
        }
    }

    /// The heading of its page.
    #[must_use]
    pub fn heading(&self) -> &'static str {
        let replacing = self.grant().and_then(GrantForm::heading);
        replacing.unwrap_or(invitation(self.kind()))
    }

    /// Its fields in the order of the page, without the rows of files and requirements.
    pub(crate) fn values(&self) -> Vec<&FieldValue> {
        let mut values = match &self.fields {
            Fields::Grant(form) => form.values(),
            Fields::Revocation(form) => vec![&form.subject, &form.grants],
            Fields::Freeze(form) => vec![&form.target, &form.duration],
            Fields::Lift { target } => vec![target],
            Fields::Admission { key, member } => vec![
                key,
                &member.name,
                &member.shown_as,
                &member.weight,
                &member.roles,
                &member.domain,
            ],
            Fields::MemberChange { node, member } => vec![
                node,
                &member.weight,
                &member.name,
                &member.shown_as,
                &member.roles,
                &member.domain,
            ],
            Fields::Removal { node } => vec![node],
            Fields::KeyReplacement { key } => vec![key],
            Fields::Policy(_) => Vec::new(),
        };
        values.extend([&self.title, &self.description]);
        values
    }

    /// What a browser posts for this form, without the kind and the empty fields.
    pub(crate) fn pairs(&self) -> BTreeMap<String, String> {
        let mut values = self.values();
        values.extend(self.files.iter().flat_map(FileRow::values));
        if let Fields::Policy(policy) = &self.fields {
            values.extend(policy.values());
        }
        let hidden = match &self.fields {
            Fields::Grant(form) => form.occasion.hidden_fields(),
            Fields::Policy(PolicyForm::Rows(_)) => &[HAS_RULES],
            _ => &[],
        };

        let mut pairs = BTreeMap::new();
        for value in values.into_iter().filter(|value| !value.is_empty()) {
            pairs.insert(value.name(), value.text().to_owned());
        }
        for name in hidden {
            pairs.insert((*name).to_owned(), "on".to_owned());
        }
        pairs
    }

    /// A link to the form on a server, with these values filled in.
    #[must_use]
    pub fn link(&self) -> String {
        self.query("/propose")
    }

    /// Like [`link`](Self::link), but in the fragment, which no proxy limits or logs. It needs JavaScript.
    pub(crate) fn shared_link(&self) -> String {
        self.query(&format!("/propose?kind={}#draft", self.kind()))
    }

    fn query(&self, start: &str) -> String {
        let kind = ("kind".to_owned(), self.kind().to_string());
        links::query(start, [kind].into_iter().chain(self.pairs()))
    }
}
