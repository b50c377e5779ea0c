//! A renewal's default title, and the warning that its grant has ended.

use super::changes::allows;
use super::names::Names;
use super::suggested_titles::is_suggested;
use crate::layout;
use crate::model::standing::{covers, end_of};
use althing::internal::renewal::Renewal;
use althing::plan::{Consequences, GrantChange};
use althing::values::label::Title;
use althing::{GrantId, GrantTerms, State, Timestamp};

const PREFIX: &str = "Renewal: ";

/// Says what changes, or else derives the title from that of the grant `old`, because lists use titles to tell a
/// subject's grants apart.
pub fn default_title(state: &State, renewal: &Renewal, old: GrantId) -> String {
    let title = state.proposals.get(old).map(|it| it.content.title.as_str());
    let own = title.filter(|title| !is_suggested(title, &[renewal.subject.as_str()]));

    let keeps_scope = state.grants.get(old).is_some_and(|grant| {
        let mut changes = renewal.changes.dimensions();
        changes.all(|new| grant.terms.scope.dimensions().any(|old| old == new))
    });
    if !keeps_scope {
        return title_of_change(state, renewal);
    }

    own.map(|own| format!("{PREFIX}{}", own.trim_start_matches(PREFIX)))
        .filter(|title| title.parse::<Title>().is_ok())
        .unwrap_or_else(|| format!("Renew {:.240}", renewal.subject.as_str()))
}

fn title_of_change(state: &State, renewal: &Renewal) -> String {
    let name = layout::name(state, &renewal.subject);
    let versions = Vec::from_iter(renewal.changes.values_of("version"));
    let new = if versions.is_empty() {
        layout::scope(&renewal.changes)
    } else {
        format!("version {}", versions.join(" or "))
    };
    format!("Change {name:.120} to {new:.100}")
}

/// Says that a vote brings back a grant which has expired or was replaced, unless another grant allows the same.
pub(super) fn expired(names: &Names<'_>, found: &Consequences) -> Option<(GrantId, String)> {
    let state = names.state();
    let at = found.decided_at;
    let new = found.changes.iter().find(|change| change.grant.is_none())?;
    if !allows(&new.after, at) {
        return None;
    }

    let (id, how, end) = match renewed_after_expiry(state, &new.terms) {
        Some((id, end)) => (id, "expired", end),
        None => {
            let (id, end) = replaced_earlier(state, new)?;
            (id, "was replaced", end)
        }
    };
    let mut others = found.changes.iter().chain(&found.unchanged);
    let is_allowed = others.any(|other| {
        other.terms.subject == new.terms.subject
            && allows(&other.before, at)
            && covers(&other.terms.scope, &new.terms.scope)
    });
    if is_allowed {
        return None;
    }

    let text = format!(
        "{} {how} on {}, and may not run until this passes.",
        names.labelled(id),
        names.day(end)
    );
    Some((id, text))
}

fn renewed_after_expiry(state: &State, new: &GrantTerms) -> Option<(GrantId, Timestamp)> {
    new.replaces.iter().find_map(|id| {
        let old = state.grants.get(*id)?;
        let end = end_of(state, old)?;
        let is_renewed = old.terms.subject == new.subject && old.terms.scope == new.scope;
        (is_renewed && old.ended.is_none() && end <= state.now).then_some((*id, end))
    })
}

/// The last grant with the same subject and scope, if a vote has replaced it. A vote that brings it back can't name it
/// in `replaces`, because it has ended.
fn replaced_earlier(state: &State, new: &GrantChange) -> Option<(GrantId, Timestamp)> {
    let grants = state.grants.of(new.kind, &new.terms.subject).iter();
    let mut grants = grants.filter_map(|id| Some((*id, state.grants.get(*id)?)));
    let (id, old) = grants.rfind(|(_, old)| old.terms.scope == new.terms.scope)?;
    let (_, end) = old.ended?;
    state.grants.revoked_by(id).is_none().then_some((id, end))
}
