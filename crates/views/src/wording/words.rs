//! What a proposal does, in everyday words. The text is generated from the signed terms, never from the title.

use serde_json::{Map, Value};

use super::members;
use super::names::Names;
use super::version_label::VersionLabel;
use super::{policy, shared_model, suggested_titles};
use crate::layout::{self, duration};
use crate::model::conditions::{ConditionChange, conditions_with, has_conditions};
use crate::model::facts::member_name;
use crate::model::inventory::short_name;
use crate::model::register::{changed_facts, keeps_terms};
use crate::model::renewal::added_term;
pub(crate) use crate::model::standing::ARTIFACT;
use crate::model::standing::{end_of, end_through_parent};
use crate::model::versions::Version;
pub use crate::text::shortened;
use crate::text::{act, formatted};
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::rules::preview::Preview;
use althing::rules::state::ProposalState;
use althing::values::scope::Scope;
use althing::{Action, GrantKind, GrantTerms, Proposal, State, Timestamp};

/// "31 Mar 2027", in UTC.
pub fn day(at: Timestamp) -> String {
    formatted(at, "%-d %b %Y")
}

/// "March 2027".
pub fn month(at: Timestamp) -> String {
    formatted(at, "%B %Y")
}

/// A signed date such as `2027-03-31` as a [`day`]. Any other text stays as it is.
pub fn stated_day(text: &str) -> String {
    let midnight = format!("{text}T00:00:00.000000Z").parse();
    midnight.map_or_else(|_| text.to_owned(), day)
}

/// The day, and the time unless it is midnight.
pub fn moment(at: Timestamp) -> String {
    match formatted(at, "%H:%M").as_str() {
        "00:00" => day(at),
        clock => format!("{}, {clock} UTC", day(at)),
    }
}

pub(crate) fn processes(count: u64) -> String {
    let noun = if count == 1 { "process" } else { "processes" };
    format!("{count} {noun}")
}

/// Capitalizes the first letter.
pub fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().into_iter().flat_map(char::to_uppercase);
    first.chain(letters).collect()
}

/// Joins names as "a, b and c". A list of more than twelve is cut to ten, followed by "and 4 others". `None` if empty.
pub fn listed(names: impl Iterator<Item = String>) -> Option<String> {
    joined(names, "and")
}

/// As [`listed`], with another word before the last name.
pub fn joined(names: impl Iterator<Item = String>, joint: &str) -> Option<String> {
    join(Vec::from_iter(names), joint)
}

fn join(mut names: Vec<String>, joint: &str) -> Option<String> {
    if names.len() > 12 {
        let others = names.split_off(10).len();
        names.push(format!("{others} others"));
    }
    let last = names.pop()?;
    if names.is_empty() {
        return Some(last);
    }
    Some(format!("{} {joint} {last}", names.join(", ")))
}

/// A title as its proposer wrote it. In a suggested title, the system's name replaces the identifier.
pub fn title(names: &Names<'_>, subject: Option<&str>, title: &str) -> String {
    let subject = subject.unwrap_or_default();
    match suggested_titles::start_before(subject, title) {
        Some(start) => format!("{start} {}", names.system(subject)),
        None => title.to_owned(),
    }
}

/// The [`title`] of a proposal.
pub(crate) fn title_of(names: &Names<'_>, proposal: &Proposal) -> String {
    title(
        names,
        proposal.action.subject().as_deref(),
        proposal.title.as_str(),
    )
}

/// Whether a proposal's title is a suggested one, and so explains nothing on a page.
pub(crate) fn has_suggested_title(names: &Names<'_>, proposal: &Proposal) -> bool {
    let subject = proposal.action.subject().unwrap_or_default();
    let known_as = suggested_titles::names_on_pages(names, &subject);
    suggested_titles::is_suggested(proposal.title.as_str(), &known_as)
}

/// The effect of a proposal if it passes.
pub fn effect(state: &State, names: &Names<'_>, proposal: &ProposalState) -> String {
    let content = &proposal.content;
    described(
        state,
        names,
        &content.action,
        &content.parameters,
        Some(proposal),
    )
}

/// As [`effect`], for a proposal that is not in the ledger.
pub fn drafted(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    parameters: &Map<String, Value>,
) -> String {
    described(state, names, action, parameters, None)
}

/// The [`effect`] and the changed facts, as one line for places without a card. It omits the title, which could
/// mislead.
pub fn headline(state: &State, names: &Names<'_>, proposal: &ProposalState) -> String {
    let mut line = effect(state, names, proposal);
    for change in changed_facts(state, proposal) {
        line += &format!(" {change}.");
    }
    line
}

fn described(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    parameters: &Map<String, Value>,
    vote: Option<&ProposalState>,
) -> String {
    if let Some((kind, terms)) = action.grants() {
        let holder = |id| state.grants.get(id).map(|_| names.grant(id));
        let parent_end = end_through_parent(state, action, vote);
        let name = names.action(action, parameters, vote);
        let conditions = conditions_with(state, names, action, parameters, vote);
        let extent = labelled_extent(&names.label(terms), has_conditions(&conditions));
        let mut text = granted(&name, kind, terms, &extent, parent_end.map(|(_, end)| end));
        if let Action::Delegation { parent, .. } = action {
            text += &format!(" It acts for {}.", holder(*parent).unwrap_or_default());
        }
        if keeps_terms(state, action, vote.map(|vote| vote.id)) {
            return match ConditionChange::of(state, action, parameters, vote) {
                ConditionChange::Kept => format!("Only the facts change. As before: {text}"),
                ConditionChange::Added => format!("This adds a condition. {text}"),
                ConditionChange::Rewritten => format!("This changes the conditions. {text}"),
            };
        }
        return text + &replacements(state, names, terms, added_term(parameters).is_some());
    }
    if let Some((kind, terms)) = action.revokes() {
        let mut text = revoked(state, names, kind, terms);
        if terms.grant_id.is_none() {
            text += &shared_model::every_use(state, names, &terms.subject, vote);
        }
        return text;
    }

    let is_over = vote.is_some_and(|vote| vote.ended.is_some());
    match action {
        Action::EmergencyFreeze {
            target,
            duration_seconds,
        } => {
            let length = duration(*duration_seconds);
            match target {
                FreezeTarget::Everything => format!("Freeze all models and agents for {length}."),
                FreezeTarget::Subject(subject) => format!(
                    "Freeze {} for {length}.{}",
                    names.system(subject.as_str()),
                    shared_model::every_use(state, names, subject, vote)
                ),
            }
        }
        Action::LiftFreeze { target } => format!("Lift the freeze on {}.", names.target(target)),
        Action::AddNode(new) => {
            members::admission(state, names, new, member_name(parameters), is_over)
        }
        Action::ChangeNode(change) => {
            members::change(state, names, change, member_name(parameters), is_over)
        }
        Action::RemoveNode { node } => format!("Remove {} from the group.", names.person(*node)),
        Action::ReplaceKey { keys } => format!(
            "Replace the keys of {}. They must approve open proposals again with the new key.",
            names.person(keys.node)
        ),
        // Only the policy is left. Its preview has one row for each requirement that changes.
        _ => {
            let preview = vote.map_or_else(|| state.preview(action), |vote| state.preview_of(vote));
            match preview.changes.len() {
                0 => "The policy stays as it is.".to_owned(),
                1 => "One requirement for approvals changes.".to_owned(),
                count => format!("{count} requirements for approvals change."),
            }
        }
    }
}

/// Whether a use's name does not say which approvals a grant ends: there are several, or one is for other files.
pub(super) fn needs_replaced_limits(state: &State, terms: &GrantTerms) -> bool {
    let files = terms.scope.artifact_digests();
    let mut replaced = terms.replaces.iter().filter_map(|id| state.grants.get(*id));
    terms.replaces.len() > 1
        || replaced.any(|old| !old.terms.scope.artifact_digests().is_subset(&files))
}

/// The approvals that a grant ends.
pub(super) fn replacements(
    state: &State,
    names: &Names<'_>,
    terms: &GrantTerms,
    is_renewal: bool,
) -> String {
    let mut text = String::new();
    for id in &terms.replaces {
        let Some(old) = state.grants.get(*id) else {
            continue;
        };

        let name = if needs_replaced_limits(state, terms) {
            names.labelled(*id)
        } else {
            names.grant(*id)
        };

        text += &match old.expires_at {
            Some(end) if is_renewal => format!(
                " This renews the approval of {name}, which would end on {}.",
                moment(end)
            ),
            _ => format!(" This replaces an earlier approval of {name}."),
        };
    }
    text
}

/// An action's preview in a board's words, for a group with `total` votes.
pub(crate) fn for_board(
    state: &State,
    action: &Action,
    mut preview: Preview,
    total: u64,
) -> Preview {
    if let Action::UpdatePolicy { policy } = action {
        preview.changes = policy::changes(state, policy, preview.changes, total);
    }

    // A revocation's only row counts grants, which a board calls approvals.
    if let (Some(_), [count]) = (action.revokes(), &mut preview.changes[..]) {
        count.what = "its approvals".to_owned();
    }
    // A board calls a member's weight its votes.
    for change in &mut preview.changes {
        match change.what.as_str() {
            "total weight" => change.what = "votes in total".to_owned(),
            "its weight" => change.what = "its votes".to_owned(),
            _ => {}
        }
    }
    preview
}

fn revoked(state: &State, names: &Names<'_>, kind: GrantKind, terms: &RevocationTerms) -> String {
    let name = names.system(terms.subject.as_str());
    let Some(id) = terms.grant_id else {
        return format!("{name} may no longer {}.", act(kind));
    };

    match state.grants.get(id) {
        Some(_) if names.uses(kind, &terms.subject).are_several() => format!(
            "{} loses its approval. The other uses of {name} are not revoked.",
            names.labelled(id)
        ),
        Some(grant) if names.is_for_people() && Version::of(&grant.terms.scope).is_stated() => {
            format!(
                "One version of {} loses its approval: {}.",
                names.grant(id),
                names.label(&grant.terms)
            )
        }
        Some(grant) => format!(
            "Revoke only this approval: {}",
            granted(
                &names.grant(id),
                grant.kind,
                &grant.terms,
                &names.extent(id, &grant.terms.scope),
                end_of(state, grant).filter(|end| Some(*end) != grant.expires_at)
            )
        ),
        None => format!("Revoke the approval {id} of {name}."),
    }
}

/// `parent_end` is given if a delegation ends with its parent, before its own terms do.
fn granted(
    name: &str,
    kind: GrantKind,
    terms: &GrantTerms,
    extent: &str,
    parent_end: Option<Timestamp>,
) -> String {
    let id = terms.subject.as_str();
    let (noun, verb) = match kind {
        GrantKind::Model => ("model", "run"),
        GrantKind::Agent | GrantKind::Delegation => ("agent", "act"),
    };
    // A model grant for an agent's identifier must not be mistaken for the model of that name.
    let is_misfiled = short_name(id) != id && !id.starts_with(&format!("urn:{noun}:"));
    let name = if is_misfiled { id } else { name };

    let mut text = format!("The {noun} {name} may {verb} {extent}");
    if let Some(start) = terms.not_before {
        text += &format!(", from {}", moment(start));
    }
    text += &match (parent_end, terms.expires_at, terms.duration_seconds) {
        (Some(end), ..) => format!(
            ", until the approval that it is delegated from ends on {}",
            moment(end)
        ),
        (None, Some(end), _) => format!(", until {}", moment(end)),
        (None, None, Some(length)) => format!(", for {} from the decision", duration(length)),
        (None, None, None) => ", with no end date".to_owned(),
    };
    if let Some(age) = terms.fresh_within {
        text += &format!(", if it is checked at least every {}", duration(age));
    }
    text + "."
}

/// Shown instead of "everywhere" for a use with free-text conditions.
pub(crate) const UNDER_CONDITIONS: &str = "under conditions";

/// Like [`limits`], for a use that may also have free-text conditions.
pub(crate) fn extent(scope: &Scope, has_conditions: bool) -> String {
    if has_conditions && scope.is_unrestricted() {
        UNDER_CONDITIONS.to_owned()
    } else {
        limits(scope)
    }
}

/// Like [`extent`], with the version's name.
pub(crate) fn labelled_extent(label: &VersionLabel, has_conditions: bool) -> String {
    if has_conditions && label.is_empty() {
        UNDER_CONDITIONS.to_owned()
    } else {
        label.extent()
    }
}

/// Whether an agent's grant names no tool, and so allows them all.
pub(crate) fn allows_any_tool(kind: GrantKind, terms: &GrantTerms) -> bool {
    kind != GrantKind::Model && terms.scope.values_of("tool").is_empty()
}

/// "everywhere", or "with environment=prod, files d1992f76".
pub fn limits(scope: &Scope) -> String {
    if scope.is_unrestricted() {
        return "everywhere".to_owned();
    }
    format!("with {}", layout::scope(scope))
}

/// A scope to append to a row of a list, such as ", environment=prod". It is empty if nothing is limited.
pub(crate) fn appended_limits(scope: &Scope) -> String {
    if scope.is_unrestricted() {
        return String::new();
    }
    format!(", {}", shortened(&layout::scope(scope), 100))
}
