//! The fields of each kind of proposal.

use crate::model::facts::FACTS;
use althing::ProposalKind;

/// A field of a form.
#[derive(Debug, Clone, Copy)]
pub struct FormField {
    /// Its name.
    pub name: &'static str,
    /// Its label.
    pub label: &'static str,
    /// An example, or what leaving it empty means.
    pub hint: &'static str,
    /// Its input type.
    pub input: FieldInput,
    /// Whether it is required.
    pub is_needed: bool,
    /// Whether it is rarely used.
    pub is_rare: bool,
}

/// A field's input type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FieldInput {
    /// A line of text.
    Line,
    /// Several lines.
    Lines,
    /// One of the members.
    Member,
    /// One of the active freezes.
    Freeze,
}

impl FormField {
    pub(super) const fn needed(
        name: &'static str,
        label: &'static str,
        hint: &'static str,
    ) -> Self {
        Self {
            is_needed: true,
            ..Self::optional(name, label, hint)
        }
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
            is_needed: false,
            is_rare: false,
        }
    }

    const fn rare(name: &'static str, label: &'static str, hint: &'static str) -> Self {
        Self {
            is_rare: true,
            ..Self::optional(name, label, hint)
        }
    }

    pub(super) const fn by(self, input: FieldInput) -> Self {
        Self { input, ..self }
    }
}

const SUBJECT: FormField = FormField::needed(
    "subject",
    "Model or agent",
    "The name that programs use for it, such as gpt-4o",
);
const SCOPE: FormField = FormField::optional(
    "scope",
    "Limits",
    "Such as environment=prod, max_amount=100. Without these, a new use may run everywhere. A line in words becomes a condition",
)
.by(FieldInput::Lines);
const DURATION: FormField = FormField::optional(
    "duration",
    "For how long",
    "Such as one year (from the decision), until 31 December 2027, or indefinitely. For a new use, empty means no end",
);
const EXPIRES: FormField = FormField::rare(
    "expires_at",
    "Until",
    "Such as 31 March 2027. It ends as that day begins (UTC)",
);
const NOT_BEFORE: FormField = FormField::rare("not_before", "Not before", "A date or a time");
const FRESH: FormField = FormField::rare(
    "fresh_within",
    "Maximum age of a check",
    "Such as 5 minutes, after which programs must check again, or none",
);
const REPLACES: FormField = FormField::rare(
    "replaces",
    "Approvals that it replaces",
    "Their ids, one per line",
)
.by(FieldInput::Lines);
const NAME: FormField = FormField::optional("name", "Name", "Such as st-mary");
const SHOWN_AS: FormField = FormField::optional("display_name", "Shown as", "Such as Åsa Lind");
const WEIGHT: FormField = FormField::optional("weight", "Number of votes", "A whole number");
const ROLES: FormField = FormField::optional("roles", "Roles", "Such as doctor, privacy-officer");
const DOMAIN: FormField = FormField::optional(
    "domain",
    "Domain",
    "Where its server publishes checkpoints, such as st-mary.example",
);
const MEMBER: FormField = FormField::needed("node", "Member", "").by(FieldInput::Member);
const CLAIM: FormField = FormField::needed(
    "key",
    "New key",
    "Filled in from an invitation (see Members), or what the command “althing key claim” prints",
)
.by(FieldInput::Lines);
const TITLE: FormField = FormField::needed("title", "Title", "One line");
const CASE: FormField = FormField::optional(
    "description",
    "The case for it",
    "Why should others approve? This stays in the history. Markdown works, including tables",
)
.by(FieldInput::Lines);

const PARENT: FormField = FormField::needed("parent", "Approval to delegate from", "Its id");
const GRANT: FormField = FormField::optional(
    "grant",
    "Only these approvals",
    "Their ids. Leave it empty for all of them",
);
const TARGET: FormField = FormField::needed("target", "Model or agent", "");
const LENGTH: FormField = FormField::optional(
    "duration",
    "For how long",
    "Up to 3 days, which is the default",
);
const FREEZE: FormField = FormField::needed("target", "Freeze", "").by(FieldInput::Freeze);
const POLICY: FormField =
    FormField::needed("policy", "Policy", "The complete new policy").by(FieldInput::Lines);

pub(super) fn fact_fields() -> impl Iterator<Item = FormField> {
    FACTS.iter().map(|fact| {
        let field = FormField::optional(fact.key, fact.label, fact.help);
        match fact.key {
            "display_name" => FormField {
                label: "Name of this use",
                ..field
            },
            "purpose" | "conditions" => field.by(FieldInput::Lines),
            _ => field,
        }
    })
}

/// The fields of a kind's form.
#[must_use]
pub fn fields(kind: ProposalKind) -> Vec<FormField> {
    use ProposalKind as Kind;
    let terms = [
        SUBJECT, SCOPE, DURATION, EXPIRES, NOT_BEFORE, FRESH, REPLACES,
    ];
    let mut fields = match kind {
        Kind::AuthorizeModel | Kind::AuthorizeAgent => terms.to_vec(),
        Kind::Delegation => [&[PARENT], terms.as_slice()].concat(),
        Kind::RevokeModel | Kind::RevokeAgent | Kind::RevokeDelegation => vec![SUBJECT, GRANT],
        Kind::EmergencyFreeze => vec![TARGET, LENGTH],
        Kind::LiftFreeze => vec![FREEZE],
        Kind::AddNode => vec![CLAIM, NAME, SHOWN_AS, WEIGHT, ROLES, DOMAIN],
        Kind::ChangeNode => vec![MEMBER, WEIGHT, NAME, SHOWN_AS, ROLES, DOMAIN],
        Kind::RemoveNode => vec![MEMBER],
        Kind::ReplaceKey => vec![CLAIM],
        Kind::UpdatePolicy => vec![POLICY],
    };

    if kind.grants().is_some() {
        fields.extend(fact_fields());
    }
    fields.extend([TITLE, CASE]);
    fields
}

/// The label under which people choose this kind of proposal.
#[must_use]
pub const fn invitation(kind: ProposalKind) -> &'static str {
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
