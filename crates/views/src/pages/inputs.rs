//! The inputs of a proposal form.

use std::collections::BTreeSet;

use maud::{Markup, html};

use crate::SettledState;
use crate::authorizations::FreezeView;
use crate::forms::rows::{FILE, HAS_RULES, RULE, Row};
use crate::forms::{
    FieldInput, FormField, MARKS, NARROWS, ProposalForm, REPEATS, fields, invitation,
};
use crate::text::escaped;
use crate::wording::answers::frozen_until;
use crate::wording::names::Names;
use crate::wording::policy::RULE_KINDS;
use crate::wording::vocabulary::Vocabulary;

/// The whole form, filled in. It is posted, because a draft can be longer than a proxy's limit for URLs.
pub(super) fn form(state: &SettledState<'_>, names: &Names<'_>, form: &ProposalForm) -> Markup {
    let form = &form.with_policy_rows(&state.policy);

    // A change of facts keeps the terms, so their fields are collapsed.
    let replaced = form
        .value("replaces")
        .parse()
        .ok()
        .and_then(|id| ProposalForm::change_facts(state, id));
    let is_term = |name: &str| ["parent", "subject", "scope", "duration"].contains(&name);
    let (all, is_filled) = (fields(form.kind), |field: &FormField| {
        !form.value(field.name).is_empty()
    });
    let narrows = !form.value(NARROWS).is_empty();
    let keeps_terms = !narrows
        && replaced.is_some_and(|same| {
            let mut terms = all
                .iter()
                .filter(|field| field.is_rare || is_term(field.name));
            terms.all(|field| form.value(field.name) == same.value(field.name))
        });

    // Collapse the keys and identifiers that a page has filled in, because people don't need to read them.
    let is_prefilled = |field: &FormField| match field.name {
        "key" | "parent" | "replaces" | "grant" => is_filled(field),
        "subject" => form.value("subject").starts_with("urn:"),
        _ => false,
    };
    let (rare, usual): (Vec<_>, Vec<_>) = all.into_iter().partition(|field| {
        field.is_rare || is_prefilled(field) || keeps_terms && is_term(field.name)
    });
    let has_rare = !keeps_terms
        && rare
            .iter()
            .any(|field| is_filled(field) && !is_prefilled(field));

    html! {
        form.draft method="post" action="/propose/preview" autocapitalize="none" autocorrect="off" autocomplete="off"
            aria-label=(invitation(form.kind)) {
            input type="hidden" name="kind" value=(form.kind);
            @for mark in MARKS {
                @if !form.value(mark).is_empty() { input type="hidden" name=(mark) value="on"; }
            }
            @for field in &usual {
                @if field.name == "policy" { (policy(form)) } @else { (input(state, names, form, field)) }
            }

            details open[!form.rows(FILE, 0).is_empty()] {
                summary { "Cite files" }
                p { "For example, a model card or an evaluation. The file stays on your device: only its name, link and checksum are signed. Each preview adds room for more." }
                @for row in form.rows(FILE, 2) { (citation(&row)) }
            }
            @if !rare.is_empty() {
                details open[has_rare] {
                    summary { "More terms" }
                    @for field in &rare { (input(state, names, form, field)) }
                }
            }

            p { button type="submit" { "Preview" } }
        }
    }
}

/// The values and labels of a field that is chosen from a list.
fn choices(
    state: &SettledState<'_>,
    names: &Names<'_>,
    field: &FormField,
) -> Option<Vec<(String, String)>> {
    Some(match field.input {
        FieldInput::Member => state
            .members
            .iter()
            .map(|(id, _)| (id.to_string(), names.person(id)))
            .collect(),
        FieldInput::Freeze => FreezeView::all(state, None)
            .into_iter()
            .map(|freeze| {
                (
                    freeze.target.to_string(),
                    frozen_until(Vocabulary::Board(names), &freeze.target, freeze.until),
                )
            })
            .collect(),
        _ if field.name == "target" => {
            let subjects: BTreeSet<_> = state
                .grants
                .iter()
                .map(|(_, grant)| &grant.terms.subject)
                .collect();
            let subjects = subjects
                .into_iter()
                .map(|subject| (subject.to_string(), names.system(subject.as_str())));
            subjects
                .chain([("*".to_owned(), "Everything".to_owned())])
                .collect()
        }
        FieldInput::Line | FieldInput::Lines => return None,
    })
}

fn input(
    state: &SettledState<'_>,
    names: &Names<'_>,
    form: &ProposalForm,
    field: &FormField,
) -> Markup {
    let FormField {
        name,
        label,
        hint,
        is_needed,
        ..
    } = *field;
    let value = form.value(name);
    let capitals = ["title", "description", "purpose", "owner", "conditions"]
        .contains(&name)
        .then_some("sentences");
    let is_fixed = !form.value(REPEATS).is_empty() && ["display_name", "owner"].contains(&name);
    // A one-line input drops line breaks, which any fact that a program has proposed can have.
    let has_lines = field.input == FieldInput::Lines || value.contains(['\n', '\r']);

    html! {
        label.field {
            (label) @if !is_needed { span.quiet { " (optional)" } }
            @if let Some(choices) = choices(state, names, field) {
                select name=(name) required[is_needed] {
                    option value="" { "Choose…" }
                    @for (id, text) in choices { option value=(id) selected[id == value] { (escaped(&text)) } }
                }
            } @else if has_lines {
                textarea name=(name) rows="4" required[is_needed] readonly[is_fixed] autocapitalize=[capitals] { "\n" (value) }
            } @else {
                input type="text" name=(name) value=(value) required[is_needed] readonly[is_fixed] autocapitalize=[capitals];
            }
            small { @if is_fixed { "This identifies the use. To correct it, change the facts once the use is approved" } @else { (hint) } }
        }
    }
}

fn line(row: &Row<'_>, field: &str, label: &str, hint: &str) -> Markup {
    html! { label.field { (label) input type="text" name=(row.name(field)) value=(row.value(field)); small { (hint) } } }
}

fn checkbox(row: &Row<'_>, field: &str, label: &str) -> Markup {
    html! { label { input type="checkbox" name=(row.name(field)) checked[!row.value(field).is_empty()]; " " (label) " " } }
}

pub(super) fn citation(row: &Row<'_>) -> Markup {
    html! {
        fieldset.row.cite {
            legend { "File " (row.number) }
            label.field.needs-script hidden { "Choose the file" input type="file"; }
            div role="alert" {}
            (line(row, "name", "Name", ""))
            (line(row, "link", "Link", "Where reviewers can get it"))
            (line(row, "sha256", "Checksum (SHA-256)", "Filled in when you choose the file"))
        }
    }
}

fn policy(form: &ProposalForm) -> Markup {
    html! {
        input type="hidden" name=(HAS_RULES) value="on";
        p { "An approval must meet every requirement that applies to it, on top of the usual majority. Each preview adds room for another one." }
        @for row in form.rows(RULE, 1) {
            fieldset.row {
                legend { "Requirement " (row.number) }
                (line(&row, "name", "Name", "Such as production"))
                p { "Applies to: " @for (kind, label) in RULE_KINDS { (checkbox(&row, kind.name(), label)) } }
                label.field {
                    "Only where"
                    textarea name=(row.name("scope")) rows="2" { "\n" (row.value("scope")) }
                    small { "Such as environment=prod. Leave it empty for everywhere" }
                }
                (line(&row, "roles", "Roles that must approve", "Such as doctor=2, privacy=1"))
                (line(&row, "approvers", "Members who must approve", "A number"))
                (line(&row, "share", "Share of all votes", "Such as 2/3 or 75%"))
                (line(&row, "time", "Time for voting", "Such as 2 weeks"))
                p { (checkbox(&row, "full", "Always wait for the deadline")) }
                @if !row.value("name").is_empty() { p { (checkbox(&row, "remove", "Remove this requirement")) } }
            }
        }
    }
}
