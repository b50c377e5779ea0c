//! What a proposal does, from its signed terms, in the short words of a terminal, a webhook or an export.

use crate::layout::{self, escaped};
use crate::model::conditions::{conditions_with, has_conditions};
use crate::model::standing::end_through_parent;
use crate::model::system_uses::UseIndex;
use crate::model::versions::Version;
use crate::wording::names::Names;
use crate::wording::words::{UNDER_CONDITIONS, allows_any_tool};
use althing::internal::guards::is_misfiled;
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::rules::state::ProposalState;
use althing::{Action, GrantKind, GrantTerms, State, Subject};

/// How much is said about a proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Detail {
    /// For someone who may sign the proposal: also states missing limits ("everywhere"), and quotes reasons in full.
    Full,
    /// For a row of a list.
    Brief,
}

/// The effect of a proposal in the ledger, for programs and logs. It names no version.
pub fn effect_of(state: &State, vote: &ProposalState, detail: Detail) -> String {
    described(state, None, &vote.content.action, Some(vote), detail)
}

/// The [`named_effect`] of a proposal in the ledger.
pub fn named_effect_of(names: &Names<'_>, vote: &ProposalState, detail: Detail) -> String {
    named_effect(names, &vote.content.action, Some(vote), detail)
}

/// An action's effect in words: "Allow the model fraud, environment=prod, files d1992f76, for 90 days."
pub fn named_effect(
    names: &Names<'_>,
    action: &Action,
    vote: Option<&ProposalState>,
    detail: Detail,
) -> String {
    described(names.state(), Some(names), action, vote, detail)
}

fn described(
    state: &State,
    names: Option<&Names<'_>>,
    action: &Action,
    vote: Option<&ProposalState>,
    detail: Detail,
) -> String {
    if let Some((kind, terms)) = action.grants() {
        let mut parts = vec![holder(state, kind, &terms.subject, detail)];
        let is_conditional =
            detail == Detail::Full && vote.is_some_and(|vote| comes_with_conditions(state, vote));
        parts.extend(limits(kind, terms, detail, is_conditional));
        let mut text = parts.join(", ");
        // The title of the vote that introduces the files is shown anyway, on a line of its own.
        if let Some(names) = names
            && names.version_index().introduction(terms).map(|it| it.id) != vote.map(|it| it.id)
        {
            text += &names.label(terms).name_in_brackets();
        }
        return format!(
            "Allow {text}, {}.{}",
            period(state, action, terms, vote).join(", "),
            relatives(state, names, action, terms)
        );
    }
    if let Some((kind, terms)) = action.revokes() {
        return revocation(state, names, kind, terms, detail);
    }

    match action {
        Action::EmergencyFreeze {
            target,
            duration_seconds,
        } => {
            let mut freezes = state.grants.freezes(state.now);
            let is_extension = names.is_some()
                && vote.is_none_or(|vote| vote.ended.is_none())
                && freezes.any(|(frozen, _)| frozen == target);
            let start = if is_extension {
                " from the decision"
            } else {
                ""
            };
            format!(
                "Freeze {} for {}{start}.",
                frozen(state, target, detail),
                layout::duration(*duration_seconds)
            )
        }
        Action::LiftFreeze { target } => {
            format!("Lift the freeze on {}.", frozen(state, target, detail))
        }
        // The remaining actions change the members or the policy. They have no subject, time or digest to format for a
        // terminal, so the library's sentence is used as it is.
        _ => {
            let preview = vote.map_or_else(|| state.preview(action), |it| state.preview_of(it));
            escaped(&preview.sentence)
        }
    }
}

fn holder(state: &State, kind: GrantKind, subject: &Subject, detail: Detail) -> String {
    let noun = match kind {
        GrantKind::Model => "model",
        GrantKind::Agent | GrantKind::Delegation => "agent",
    };
    // A model grant for an agent's identifier must not be mistaken for the model of that name.
    if is_misfiled(kind, subject) {
        return format!("the {noun} {subject}");
    }
    match (kind, detail) {
        (GrantKind::Model, Detail::Brief) => layout::name(state, subject),
        _ => format!("the {noun} {}", layout::name(state, subject)),
    }
}

fn frozen(state: &State, target: &FreezeTarget, detail: Detail) -> String {
    let FreezeTarget::Subject(subject) = target else {
        return "all models and agents".to_owned();
    };
    // A freeze has no grant kind, so only the subject's URN tells a model from an agent.
    let name = layout::name(state, subject);
    match detail {
        Detail::Full if subject.as_str().starts_with("urn:model:") => format!("the model {name}"),
        Detail::Full if subject.as_str().starts_with("urn:agent:") => format!("the agent {name}"),
        _ => name,
    }
}

fn comes_with_conditions(state: &State, vote: &ProposalState) -> bool {
    let content = &vote.content;
    let index = UseIndex::of(state);
    has_conditions(&conditions_with(
        state,
        &index,
        &content.action,
        &content.parameters,
        Some(vote),
    ))
}

fn limits(
    kind: GrantKind,
    terms: &GrantTerms,
    detail: Detail,
    is_conditional: bool,
) -> Vec<String> {
    let is_full = detail == Detail::Full;
    let mut parts = Vec::new();
    match layout::limits(&terms.scope).as_str() {
        "" if is_conditional => parts.push(UNDER_CONDITIONS.to_owned()),
        "" if is_full => parts.push("everywhere".to_owned()),
        "" => {}
        limits => parts.push(limits.to_owned()),
    }
    if is_full && allows_any_tool(kind, terms) {
        parts.push("any tool".to_owned());
    }
    match layout::files(&terms.scope).as_str() {
        "" if is_full && kind == GrantKind::Model => parts.push("no files named".to_owned()),
        "" => {}
        files => parts.push(format!("files {files}")),
    }
    parts
}

fn period(
    state: &State,
    action: &Action,
    terms: &GrantTerms,
    vote: Option<&ProposalState>,
) -> Vec<String> {
    let mut parts = Vec::new();
    if let Some(start) = terms.not_before {
        parts.push(format!("from {}", layout::time(start)));
    }

    let own_end = match (terms.expires_at, terms.duration_seconds) {
        (Some(end), _) => Some(format!("until {}", layout::time(end))),
        // A duration runs from the decision, even if the grant starts later.
        (None, Some(length)) if terms.not_before.is_some() => Some(format!(
            "until {} after the decision",
            layout::duration(length)
        )),
        (None, Some(length)) => Some(format!("for {}", layout::duration(length))),
        (None, None) => None,
    };
    let parent_end = end_through_parent(state, action, vote).map(|(parent, end)| {
        let parent = layout::id(state, parent);
        format!("until grant {parent} ends on {}", layout::time(end))
    });
    parts.push(match (own_end, parent_end) {
        (Some(own), Some(parent)) => format!("{own}, but only {parent}"),
        (Some(end), None) | (None, Some(end)) => end,
        (None, None) => "with no end date".to_owned(),
    });

    if let Some(age) = terms.fresh_within {
        let age = layout::duration(age);
        parts.push(format!("if the answer is at most {age} old"));
    }
    parts
}

/// The sentences about the grants that a new one is delegated from, or replaces.
fn relatives(
    state: &State,
    names: Option<&Names<'_>>,
    action: &Action,
    terms: &GrantTerms,
) -> String {
    let of_another = |id| match state.grants.get(id) {
        Some(grant) if grant.terms.subject != terms.subject => {
            format!(" of {}", layout::name(state, &grant.terms.subject))
        }
        _ => String::new(),
    };
    let grant = |id| format!("grant {}{}", layout::id(state, id), of_another(id));

    let mut text = String::new();
    if let Action::Delegation { parent, .. } = action {
        text += &format!(" Delegated from {}.", grant(*parent));
    }
    for replaced in &terms.replaces {
        text += &format!(" Replaces {}", grant(*replaced));
        if let (Some(names), Some(old)) = (names, state.grants.get(*replaced))
            && Version::of(&old.terms.scope).has_files()
            && old.terms.scope.artifact_digests() != terms.scope.artifact_digests()
        {
            let name = names.label(&old.terms).name_in_brackets();
            text += &format!(", files {}{name}", layout::files(&old.terms.scope));
        }
        text += ".";
    }
    text
}

fn revocation(
    state: &State,
    names: Option<&Names<'_>>,
    kind: GrantKind,
    terms: &RevocationTerms,
    detail: Detail,
) -> String {
    let holder = holder(state, kind, &terms.subject, detail);
    let Some(id) = terms.grant_id else {
        return match kind {
            GrantKind::Delegation => format!("Revoke all delegations to {holder}."),
            _ => format!("Revoke all grants of {holder}."),
        };
    };

    let grant = state.grants.get(id);
    let mut parts = vec![holder];
    parts.extend(
        grant
            .into_iter()
            .flat_map(|it| limits(kind, &it.terms, detail, false)),
    );
    let mut what = parts.join(", ");
    what.extend(
        names
            .zip(grant)
            .map(|(names, grant)| names.label(&grant.terms).name_in_brackets()),
    );

    if detail == Detail::Brief && names.is_some_and(|names| !names.needs_id(id)) {
        return format!("Revoke one grant of {what}.");
    }
    format!("Revoke grant {} of {what}.", layout::id(state, id))
}
