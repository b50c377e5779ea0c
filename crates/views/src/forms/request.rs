//! The form with which a team asks for a use.
//!
//! It is filled in without a login. So it can only ask for an approval, has no Markdown fields, and its error
//! messages quote nothing from the ledger.

use std::collections::BTreeMap;
use std::fmt::Display;

use serde::{Deserialize, Serialize};

use super::fields::{self, FieldInput, FormField};
use super::files::FileRow;
use super::grant::GrantForm;
use super::value::{FieldValue, Posted};
use super::{FormProblem, ProposalForm};
use crate::input;
use crate::model::facts::Citation;
use crate::model::review;
use crate::model::system_uses::UseIndex;
use crate::text::date;
use crate::wording::words::shortened;
use althing::ledger::signing::ProposalDraft;
use althing::{GrantId, GrantKind, State, Timestamp};

const SUBJECT: FormField = FormField::needed(
    "subject",
    "Model or agent",
    "The product or model behind it, such as gpt-4o",
);
const ADDRESS: FormField = FormField::needed(
    "address",
    "Owner's mail address",
    "For the members' questions, the decision and any stop",
);
const SCOPE: FormField = FormField::optional(
    "scope",
    "Limits",
    "What your software states when it asks Althing, such as app=scribe. If it never asks, leave this empty",
);

/// There is no review date, because the board sets it.
pub(crate) const FIELDS: [FormField; 9] = [
    fields::USE_NAME.required(),
    SUBJECT,
    fields::OWNER.required(),
    ADDRESS,
    fields::PURPOSE.required(),
    fields::RISK,
    fields::CONDITIONS,
    fields::DURATION,
    SCOPE,
];

/// Lists the fields that the team can't change. It is stored with the form, but never read from a browser.
const FIXED: &str = "fixed";
/// The approval that the link renews, if its use has several.
const APPROVAL: &str = "approval";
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
        for file in FileRow::blanks(&[]).take(DOCUMENTS) {
            known.extend(file.values().map(FieldValue::name));
        }

        let pairs = pairs.into_iter().filter(|(name, _)| known.contains(name));
        Self(
            pairs
                .map(|(name, value)| (name, value.trim().replace("\r\n", "\n")))
                .collect(),
        )
    }

    /// The form for a grant's use, with its name, model and owner fixed. The team may supply a missing owner.
    pub fn for_use(state: &State, grant: GrantId) -> Option<Self> {
        let found = UseIndex::of(state).use_of_grant(grant)?;
        let is_agent = state.grants.get(grant)?.kind != GrantKind::Model;
        let mut values = BTreeMap::from([
            ("display_name".to_owned(), found.name().to_owned()),
            ("subject".to_owned(), found.subject.to_string()),
            (APPROVAL.to_owned(), grant.to_string()),
            (
                IS_AGENT.to_owned(),
                if is_agent { "on" } else { "" }.to_owned(),
            ),
        ]);
        if !found.facts.owner.is_empty() {
            values.insert("owner".to_owned(), found.facts.owner);
        }
        let fixed = Vec::from_iter(values.keys().cloned()).join(" ");
        values.insert(FIXED.to_owned(), fixed);
        values.insert("purpose".to_owned(), found.facts.purpose);
        Some(Self(values))
    }

    /// The approval that the link renews today.
    pub fn approval(&self, state: &State, now: Timestamp) -> Option<GrantId> {
        let linked = self.value(APPROVAL).parse().ok()?;
        let found = UseIndex::of(state).use_of_grant(linked)?;
        review::current_approval(state, &found, linked, now)
    }

    /// Restores the fields that are fixed in the link's `stored` form.
    pub fn keep_fixed(&mut self, stored: &Self) {
        let pairs = stored.0.clone().into_iter();
        self.0
            .extend(pairs.filter(|(name, _)| name == FIXED || stored.is_fixed(name)));
    }

    pub(crate) fn is_fixed(&self, name: &str) -> bool {
        self.value(FIXED).split(' ').any(|fixed| fixed == name)
    }

    pub(crate) fn value(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    /// The owner's address, without a name that was pasted with it.
    pub fn address(&self) -> &str {
        let typed = self.value("address");
        input::mailbox(typed).address.unwrap_or(typed)
    }

    /// An error at the field for the owner's address.
    pub fn address_problem(problem: impl Display) -> FormProblem {
        ADDRESS.problem(problem)
    }

    pub fn delete_address(&mut self) {
        self.0.remove("address");
    }

    pub(crate) fn files(&self) -> Vec<FileRow> {
        FileRow::read_all(&Posted::new(self.0.clone()))
    }

    /// The proposal that a member would sign, with a review in a year.
    ///
    /// # Errors
    /// [`FormProblem`] for the first invalid field.
    pub fn draft(&self, now: Timestamp) -> Result<ProposalDraft, FormProblem> {
        for field in FIELDS.iter().filter(|it| !self.is_fixed(it.name)) {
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
            return Err(field.problem(problem));
        }

        let mut draft = self.proposal(self.grant(now)).draft()?;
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
        let mut grant = self.grant(now);
        if let Some(chosen) = self.approval(state, now) {
            grant.choose_approval(state, chosen, now);
        }
        let mut draft = self.proposal(grant.clone()).draft_at(state, now)?;
        grant.check_end(state, &draft, now)?;
        let uses = UseIndex::of(state);
        if uses.exists_elsewhere(&draft, now) {
            let problem = "the board has this name and owner under another model. To renew or change that use, ask the board for a link from its page. For a separate use, choose another name";
            return Err(SUBJECT.problem(problem));
        }
        let known = uses.facts_after(&draft);
        if known.review_date < date(now) {
            review::schedule(&mut draft, now.saturating_add(review::INTERVAL));
        }
        Ok(draft)
    }

    /// The terms and facts, with relative times counted from `now`.
    fn grant(&self, now: Timestamp) -> GrantForm {
        let kind = match self.value(IS_AGENT) {
            "" => GrantKind::Model,
            _ => GrantKind::Agent,
        };
        let mut grant = GrantForm::read(kind, &Posted::new(self.0.clone()));
        grant.resolve_times(now);
        grant
    }

    fn proposal(&self, grant: GrantForm) -> ProposalForm {
        let title = format!("Request: {}", shortened(grant.name.text(), 50));
        let mut form = ProposalForm::from(grant).with_title(title);
        form.files = self.files();
        form
    }
}
