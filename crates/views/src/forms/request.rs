//! The form with which a team asks for a use.
//!
//! It is filled in without a login. So it can only ask for an approval, has no Markdown fields, and is validated
//! without the ledger, whose contents could otherwise leak through error messages.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{FieldInput, FormField, FormProblem, ProposalForm};
use crate::input;
use crate::model::facts::{CONDITIONS, Citation};
use crate::model::review;
use crate::model::system_uses::UseIndex;
use crate::text::date;
use crate::wording::words::shortened;
use althing::ledger::signing::ProposalDraft;
use althing::{ProposalKind, State, Timestamp};

pub(crate) const FIELDS: [FormField; 9] = [
    FormField::needed(
        "display_name",
        "Name of this use",
        "Such as Clinical scribe",
    ),
    FormField::needed(
        "subject",
        "Model or agent",
        "The product or model behind it, such as gpt-4o",
    ),
    FormField::needed(
        "purpose",
        "Purpose",
        "What it does, for whom, and with which data",
    )
    .by(FieldInput::Lines),
    FormField::needed(
        "owner",
        "Owner",
        "The person or team that answers for it, and can switch it off",
    ),
    FormField::needed(
        "address",
        "Owner's mail address",
        "For the members' questions, the decision and any stop",
    ),
    FormField::optional("risk", "Risk class", "Such as high, limited or minimal"),
    FormField::optional(
        "duration",
        "For how long",
        "Such as one year, until 31 December 2027, or indefinitely. For a new use, empty means no end",
    ),
    FormField::optional(
        "conditions",
        CONDITIONS,
        "What you commit to, such as: A doctor signs every note",
    )
    .by(FieldInput::Lines),
    FormField::optional(
        "scope",
        "Limits",
        "What your software states when it asks Althing, such as app=scribe. If it never asks, leave this empty",
    ),
];
pub(crate) const IS_AGENT: &str = "agent";
pub(crate) const DOCUMENTS: usize = 3;
const MAX_TEXT_CHARS: usize = 2_000;
const MAX_LINE_CHARS: usize = 200;

pub(crate) fn max_chars(field: &FormField) -> usize {
    if field.input == FieldInput::Lines {
        MAX_TEXT_CHARS
    } else {
        MAX_LINE_CHARS
    }
}

/// What a team has typed.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RequestForm(BTreeMap<String, String>);

impl RequestForm {
    /// The form as a browser posted it. Other names are ignored.
    pub fn from_pairs(pairs: impl IntoIterator<Item = (String, String)>) -> Self {
        let mut known = Vec::from_iter(FIELDS.iter().map(|field| field.name.to_owned()));
        known.push(IS_AGENT.to_owned());
        for number in 1..=DOCUMENTS {
            known.extend(["name", "link", "sha256"].map(|part| format!("file.{number}.{part}")));
        }

        let pairs = pairs.into_iter().filter(|(name, _)| known.contains(name));
        Self(
            pairs
                .map(|(name, value)| (name, value.trim().replace("\r\n", "\n")))
                .collect(),
        )
    }

    pub(crate) fn value(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    /// The owner's address, without a name that was pasted with it.
    pub fn address(&self) -> &str {
        let typed = self.value("address");
        input::mailbox(typed).address.unwrap_or(typed)
    }

    pub fn delete_address(&mut self) {
        self.0.remove("address");
    }

    pub(crate) fn as_proposal(&self) -> ProposalForm {
        let kind = match self.value(IS_AGENT) {
            "" => ProposalKind::AuthorizeModel,
            _ => ProposalKind::AuthorizeAgent,
        };
        ProposalForm::from_pairs(kind, self.0.clone())
    }

    /// The proposal that a member would sign, with a review in a year.
    ///
    /// # Errors
    /// [`FormProblem`] for the first invalid field.
    pub fn draft(&self, now: Timestamp) -> Result<ProposalDraft, FormProblem> {
        for field in &FIELDS {
            let value = self.value(field.name);
            let problem = if field.is_needed && value.is_empty() {
                "please fill this in".to_owned()
            } else if value.chars().count() > max_chars(field) {
                format!("expected at most {} characters", max_chars(field))
            } else if field.input == FieldInput::Line && value.contains(char::is_control) {
                "expected a single line".to_owned()
            } else {
                continue;
            };
            return Err(FormProblem {
                label: field.label,
                problem,
            });
        }

        let mut draft = self.dated(now).draft()?;
        review::schedule(&mut draft, now.saturating_add(review::INTERVAL));

        for Citation { name, link, .. } in Citation::all(&draft.parameters) {
            let is_web = link.starts_with("https://") || link.starts_with("http://");
            if !is_web || link.len() > MAX_TEXT_CHARS {
                let problem = format!(
                    "{name} needs a link that starts with https://, of at most {MAX_TEXT_CHARS} characters"
                );
                return Err(FormProblem {
                    label: "Documents",
                    problem,
                });
            }
        }
        Ok(draft)
    }

    /// The proposal for a request that [`draft`](Self::draft) accepts. A known use keeps its review date, unless that
    /// has passed.
    ///
    /// # Errors
    /// [`FormProblem`] for the first invalid field.
    pub fn draft_at(&self, state: &State, now: Timestamp) -> Result<ProposalDraft, FormProblem> {
        let mut draft = self.dated(now).draft_at(state, now)?;
        let known = UseIndex::of(state).facts_after(&draft);
        if known.review_date < date(now) {
            review::schedule(&mut draft, now.saturating_add(review::INTERVAL));
        }
        Ok(draft)
    }

    fn dated(&self, now: Timestamp) -> ProposalForm {
        let title = format!("Request: {}", shortened(self.value("display_name"), 50));
        self.as_proposal().dated(now).and("title", title)
    }
}
