//! The inputs of a proposal form.

use std::collections::BTreeSet;

use maud::{Markup, html};

use crate::SettledState;
use crate::authorizations::FreezeView;
use crate::forms::files::FileRow;
use crate::forms::policy::{HAS_RULES, RuleRow};
use crate::forms::{FieldInput, FieldValue, Fields, Prominence, ProposalForm, invitation};
use crate::text::escaped;
use crate::wording::answers::frozen_until;
use crate::wording::names::Names;
use crate::wording::vocabulary::Vocabulary;

/// The whole form, filled in. It is posted, because a draft can be longer than a proxy's limit for URLs.
pub(super) fn form(state: &SettledState<'_>, names: &Names<'_>, form: &ProposalForm) -> Markup {
    // A change of facts keeps the terms, so their fields are collapsed.
    let kept_terms = form.grant().and_then(|grant| grant.kept_terms(state));
    let kept_terms = kept_terms.unwrap_or_default();
    let (rare, usual): (Vec<_>, Vec<_>) = form
        .values()
        .into_iter()
        .partition(|value| is_collapsed(value) || kept_terms.contains(value));
    let has_rare = kept_terms.is_empty()
        && rare
            .iter()
            .any(|value| value.field.prominence == Prominence::Rare && !value.is_empty());

    html! {
        form.draft method="post" action="/propose/preview" autocapitalize="none" autocorrect="off" autocomplete="off"
            aria-label=(invitation(form.kind())) {
            input type="hidden" name="kind" value=(form.kind());
            @if let Some(grant) = form.grant() {
                @for name in grant.occasion.hidden_fields() { input type="hidden" name=(name) value="on"; }
            }
            @if let Fields::Policy(form) = &form.fields { (policy(&form.rows(&state.policy))) }
            @for value in usual { (input(state, names, form, value)) }

            details open[!form.files.is_empty()] {
                summary { "Cite files" }
                p { "For example, a model card or an evaluation. The file stays on your device: only its name, link and checksum are signed. Each preview adds room for more." }
                @for file in &form.files { (citation(file)) }
                @for file in FileRow::blanks(&form.files).take(2) { (citation(&file)) }
            }
            @if !rare.is_empty() {
                details open[has_rare] {
                    summary { "More terms" }
                    @for value in rare { (input(state, names, form, value)) }
                }
            }

            p { button type="submit" { "Preview" } }
        }
    }
}

fn is_collapsed(value: &FieldValue) -> bool {
    match value.field.prominence {
        Prominence::Usual => false,
        Prominence::Rare | Prominence::RareIdentifier => true,
        Prominence::Identifier => !value.is_empty(),
        Prominence::NameOrIdentifier => value.text().starts_with("urn:"),
    }
}

/// The values and labels of a field that is chosen from a list.
fn choices(
    state: &SettledState<'_>,
    names: &Names<'_>,
    input: FieldInput,
) -> Option<Vec<(String, String)>> {
    Some(match input {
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
        FieldInput::System => {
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
    value: &FieldValue,
) -> Markup {
    let field = value.field;
    let text = value.text();
    let capitals = field.is_prose.then_some("sentences");
    let is_fixed = form.grant().is_some_and(|grant| grant.is_read_only(value));
    // A one-line input drops line breaks, which any fact that a program has proposed can have.
    let has_lines = field.input == FieldInput::Lines || text.contains(['\n', '\r']);

    html! {
        label.field {
            (field.label) @if !field.is_needed { span.quiet { " (optional)" } }
            @if let Some(choices) = choices(state, names, field.input) {
                select name=(field.name) required[field.is_needed] {
                    option value="" { "Choose…" }
                    @for (id, label) in choices { option value=(id) selected[id == text] { (escaped(&label)) } }
                }
            } @else if has_lines {
                textarea name=(field.name) rows="4" required[field.is_needed] readonly[is_fixed] autocapitalize=[capitals] { "\n" (text) }
            } @else {
                input type="text" name=(field.name) value=(text) required[field.is_needed] readonly[is_fixed] autocapitalize=[capitals];
            }
            small { @if is_fixed { "This identifies the use. To correct it, change the facts once the use is approved" } @else { (field.hint) } }
        }
    }
}

fn line(value: &FieldValue) -> Markup {
    html! { label.field { (value.field.label) input type="text" name=(value.name()) value=(value.text()); small { (value.field.hint) } } }
}

fn checkbox(value: &FieldValue) -> Markup {
    html! { label { input type="checkbox" name=(value.name()) checked[!value.is_empty()]; " " (value.field.label) " " } }
}

pub(super) fn citation(file: &FileRow) -> Markup {
    html! {
        fieldset.row.cite {
            legend { "File " (file.row.number) }
            label.field.needs-script hidden { "Choose the file" input type="file"; }
            div role="alert" {}
            @for value in file.values() { (line(value)) }
        }
    }
}

fn policy(rules: &[RuleRow]) -> Markup {
    html! {
        input type="hidden" name=(HAS_RULES) value="on";
        p { "An approval must meet every requirement that applies to it, on top of the usual majority. Each preview adds room for another one." }
        @for rule in rules {
            fieldset.row {
                legend { "Requirement " (rule.row.number) }
                (line(&rule.name))
                p { "Applies to: " @for (_, kind) in &rule.kinds { (checkbox(kind)) } }
                label.field {
                    (rule.scope.field.label)
                    textarea name=(rule.scope.name()) rows="2" { "\n" (rule.scope.text()) }
                    small { (rule.scope.field.hint) }
                }
                (line(&rule.roles))
                (line(&rule.approvers))
                (line(&rule.share))
                (line(&rule.time))
                p { (checkbox(&rule.waits)) }
                @if !rule.name.is_empty() { p { (checkbox(&rule.remove)) } }
            }
        }
    }
}
