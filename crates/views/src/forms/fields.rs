//! The fields of each kind of proposal.

use std::fmt::Display;

use super::FormProblem;
use crate::model::facts;
use althing::ProposalKind;

/// A field of a form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FormField {
    pub(crate) name: &'static str,
    pub(crate) label: &'static str,
    /// An example, or what leaving it empty means.
    pub(crate) hint: &'static str,
    pub(crate) input: FieldInput,
    pub(crate) prominence: Prominence,
    pub(crate) is_needed: bool,
    /// Whether a phone's keyboard starts it with a capital letter.
    pub(crate) is_prose: bool,
}

/// A field's input type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FieldInput {
    Line,
    Lines,
    /// One of the members.
    Member,
    /// One of the approved systems, or all of them.
    System,
    /// One of the active freezes.
    Freeze,
}

/// When a field is collapsed under "More terms".
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Prominence {
    /// Never.
    Usual,
    /// Always, but a value opens the section.
    Rare,
    /// Once a page has filled it in, because people don't need to read keys and ids.
    Identifier,
    /// Always, and a value does not open the section.
    RareIdentifier,
    /// If it has a system's full identifier instead of a name.
    NameOrIdentifier,
}

impl FormField {
    pub(super) const fn needed(
        name: &'static str,
        label: &'static str,
        hint: &'static str,
    ) -> Self {
        Self::optional(name, label, hint).required()
    }

    pub(super) const fn optional(
        name: &'static str,
        label: &'static str,
        hint: &'static str,
    ) -> Self {
        Self {
            name,
            label,
            hint,
            input: FieldInput::Line,
            prominence: Prominence::Usual,
            is_needed: false,
            is_prose: false,
        }
    }

    pub(super) const fn required(mut self) -> Self {
        self.is_needed = true;
        self
    }

    const fn by(self, input: FieldInput) -> Self {
        Self { input, ..self }
    }

    const fn shown(self, prominence: Prominence) -> Self {
        Self { prominence, ..self }
    }

    const fn prose(mut self) -> Self {
        self.is_prose = true;
        self
    }

    pub(super) fn problem(self, problem: impl Display) -> FormProblem {
        FormProblem {
            label: self.label,
            problem: problem.to_string(),
        }
    }
}

pub(super) const SUBJECT: FormField = FormField::needed(
    "subject",
    "Model or agent",
    "The name that programs use for it, such as gpt-4o",
)
.shown(Prominence::NameOrIdentifier);
pub(super) const SCOPE: FormField = FormField::optional(
    "scope",
    "Limits",
    "Such as environment=prod, max_amount=100. Without these, a new use may run everywhere. A line in words becomes a condition",
)
.by(FieldInput::Lines);
pub(super) const DURATION: FormField = FormField::optional(
    "duration",
    "For how long",
    "Such as one year (from the decision), until 31 December 2027, or indefinitely. For a new use, empty means no end",
);
pub(super) const EXPIRES: FormField = FormField::optional(
    "expires_at",
    "Until",
    "Such as 31 March 2027. It ends as that day begins (UTC)",
)
.shown(Prominence::Rare);
pub(super) const NOT_BEFORE: FormField =
    FormField::optional("not_before", "Not before", "A date or a time").shown(Prominence::Rare);
pub(super) const FRESH: FormField = FormField::optional(
    "fresh_within",
    "Maximum age of a check",
    "Such as 5 minutes, after which programs must check again, or none",
)
.shown(Prominence::Rare);
pub(super) const REPLACES: FormField = FormField::optional(
    "replaces",
    "Approvals that it replaces",
    "Their ids, one per line",
)
.by(FieldInput::Lines)
.shown(Prominence::RareIdentifier);
pub(super) const NAME: FormField = FormField::optional("name", "Name", "Such as st-mary");
pub(super) const SHOWN_AS: FormField =
    FormField::optional("display_name", "Shown as", "Such as Åsa Lind");
pub(super) const WEIGHT: FormField =
    FormField::optional("weight", "Number of votes", "A whole number");
pub(super) const ROLES: FormField =
    FormField::optional("roles", "Roles", "Such as doctor, privacy-officer");
pub(super) const DOMAIN: FormField = FormField::optional(
    "domain",
    "Domain",
    "Where its server publishes checkpoints, such as st-mary.example",
);
pub(super) const MEMBER: FormField = FormField::needed("node", "Member", "").by(FieldInput::Member);
pub(super) const CLAIM: FormField = FormField::needed(
    "key",
    "New key",
    "Filled in from an invitation (see Members), or what the command “althing key claim” prints",
)
.by(FieldInput::Lines)
.shown(Prominence::Identifier);
pub(super) const TITLE: FormField = FormField::needed("title", "Title", "One line").prose();
pub(super) const CASE: FormField = FormField::optional(
    "description",
    "The case for it",
    "Why should others approve? This stays in the history. Markdown works, including tables",
)
.by(FieldInput::Lines)
.prose();

pub(super) const PARENT: FormField =
    FormField::needed("parent", "Approval to delegate from", "Its id")
        .shown(Prominence::Identifier);
pub(super) const GRANTS: FormField = FormField::optional(
    "grant",
    "Only these approvals",
    "Their ids. Leave it empty for all of them",
)
.shown(Prominence::Identifier);
pub(super) const TARGET: FormField =
    FormField::needed("target", "Model or agent", "").by(FieldInput::System);
pub(super) const FREEZE_DURATION: FormField = FormField::optional(
    "duration",
    "For how long",
    "Up to 3 days, which is the default",
);
pub(super) const FREEZE: FormField =
    FormField::needed("target", "Freeze", "").by(FieldInput::Freeze);

pub(super) const USE_NAME: FormField = FormField::optional(
    "display_name",
    "Name of this use",
    "Such as Clinical scribe. Another name for an approved model makes a separate use",
);
pub(super) const OWNER: FormField = FormField::optional(
    "owner",
    "Owner",
    "The person or team that answers for it, and can switch it off",
)
.prose();
pub(super) const PURPOSE: FormField = FormField::optional(
    "purpose",
    "Purpose",
    "What it does, for whom, and with which data",
)
.by(FieldInput::Lines)
.prose();
pub(super) const RISK: FormField =
    FormField::optional("risk", "Risk class", "Such as high, limited or minimal");
pub(super) const REVIEW_DATE: FormField = FormField::optional(
    "review_date",
    "Review date",
    "Such as 31 March 2027, or in six months. This does not end the approval",
);
pub(super) const CONDITIONS: FormField = FormField::optional(
    "conditions",
    facts::CONDITIONS,
    "Such as: A doctor signs every note",
)
.by(FieldInput::Lines)
.prose();

/// The label under which people choose this kind of proposal.
pub(crate) const fn invitation(kind: ProposalKind) -> &'static str {
    match kind {
        ProposalKind::AuthorizeModel => "Let a model run",
        ProposalKind::RevokeModel => "Revoke a model",
        ProposalKind::AuthorizeAgent => "Let an agent act",
        ProposalKind::RevokeAgent => "Revoke an agent",
        ProposalKind::Delegation => "Delegate part of an agent's approval",
        ProposalKind::RevokeDelegation => "Revoke a delegation",
        ProposalKind::EmergencyFreeze => "Freeze something at once",
        ProposalKind::LiftFreeze => "End a freeze early",
        ProposalKind::AddNode => "Admit a member",
        ProposalKind::ChangeNode => "Change a member's votes, name, roles or domain",
        ProposalKind::RemoveNode => "Remove a member",
        ProposalKind::ReplaceKey => "Replace a member's key",
        ProposalKind::UpdatePolicy => "Change the approval policy",
    }
}
