//! What a vote does beyond what its terms say: what stops if it passes, and what stays if it does not.

use std::collections::BTreeSet;

use super::words::{self, ARTIFACT, moment};
use crate::model::outcome::Outcome;
use crate::model::register::current_grant;
use crate::model::review;
use althing::rules::action::FreezeTarget;
use althing::rules::grants::CheckReason;
use althing::rules::state::ProposalState;
use althing::{Action, Grant, GrantTerms, Scope, State, Timestamp};

/// Whether `wide` allows everything that `narrow` does. A scope without weights denies a check that names any.
pub(crate) fn covers(wide: &Scope, narrow: &Scope) -> bool {
    let names_weights = |scope: &Scope| scope.dimensions().any(|(key, _)| key.as_str() == ARTIFACT);
    narrow.is_within(wide) && names_weights(wide) == names_weights(narrow)
}

/// Everything that this module has to say about a proposal, open or not.
pub fn all(state: &State, proposal: &ProposalState, now: Timestamp) -> Vec<String> {
    if proposal.ended.is_some() {
        return Vec::from_iter(of_failure(state, proposal, now));
    }
    let action = &proposal.content.action;
    let mut sentences = of_passing(state, action, now);
    sentences.push(of_rejecting(state, action, now));
    sentences
}

/// What voters must know before they approve an action.
pub fn of_passing(state: &State, action: &Action, now: Timestamp) -> Vec<String> {
    let Some((_, terms)) = action.grants() else {
        return Vec::new();
    };
    let mut found = revoked_weights(state, terms);
    if let Some(review) = review::last_failure(state, &terms.subject)
        && let Some(end) = &review.ended
        && approval(state, action, now).is_some()
    {
        found.push(format!(
            "{} failed its review on {}, in decision {}. A new review date or new terms end the warning about that.",
            terms.subject,
            words::day(end.at),
            review.id.short()
        ));
    }
    let replaced = terms.replaces.iter().filter_map(|id| state.grants.get(*id));
    for old in replaced.filter(|old| old.state(now) == CheckReason::Granted) {
        found.extend(stopped_by_replacement(old, terms, now));
    }
    found.dedup();
    found
}

fn stopped_by_replacement(old: &Grant, new: &GrantTerms, now: Timestamp) -> Option<String> {
    let subject = &old.terms.subject;
    let kept = words::weights(&new.scope);
    let dropped = Vec::from_iter(words::weights(&old.terms.scope).difference(&kept).copied());
    if !dropped.is_empty() {
        return Some(format!(
            "The running version of {subject} stops at the deciding vote, because its model files {} are no longer approved. To overlap the two versions, propose the new files without replacing the old approval \
             (no --replaces), and revoke only the old one once the new version runs.",
            words::short_digests(dropped)
        ));
    }
    if new.subject != *subject {
        return Some(format!(
            "{subject} loses the replaced approval at the deciding vote, and stops where it relies on it."
        ));
    }
    if let Some(start) = new.not_before.filter(|start| *start > now) {
        return Some(format!(
            "If this is decided before {}, {subject} stops at the deciding vote until then. To avoid the gap, do not replace the old approval.",
            moment(start)
        ));
    }
    if covers(&new.scope, &old.terms.scope) {
        return None;
    }
    Some(format!(
        "Today {subject} may run {}. At the deciding vote, it stops wherever the new limits are not met, \
         and in programs that do not state them in their checks.",
        words::limits(&old.terms.scope)
    ))
}

fn revoked_weights(state: &State, terms: &GrantTerms) -> Vec<String> {
    let proposed = words::weights(&terms.scope);
    if proposed.is_empty()
        && !state
            .proposals
            .has_revocation_proposal(terms.subject.as_str())
    {
        return Vec::new();
    }
    let grants = &state.grants;
    let mut earlier: Vec<_> = if proposed.is_empty() {
        let kinds = althing::GrantKind::ALL.iter();
        let own = kinds.flat_map(|kind| grants.of(*kind, &terms.subject));
        own.filter_map(|id| grants.get(*id)).collect()
    } else {
        grants.iter().map(|(_, grant)| grant).collect()
    };
    earlier.sort_by_key(|grant| grant.granted_at);
    let mut told = BTreeSet::new();
    let mut found = Vec::new();
    for grant in earlier.into_iter().rev() {
        let Some((by, at)) = grant.ended else {
            continue;
        };
        let was_replaced = state.grants.get(by).is_some();
        let revoked = words::weights(&grant.terms.scope);
        if was_replaced || revoked.is_empty() {
            continue;
        }
        let subject = &grant.terms.subject;
        let is_proposed = |digest: &&str| {
            proposed
                .iter()
                .any(|other| other.eq_ignore_ascii_case(digest))
        };
        if proposed.is_empty() && *subject == terms.subject && told.insert(subject) {
            found.push(format!(
                "The group revoked model files of {subject} on {}, in decision {}. This proposal names no model files, so it does not keep those from running again.",
                words::day(at),
                by.short()
            ));
        } else if revoked.iter().any(is_proposed) && told.insert(subject) {
            let name = if *subject == terms.subject {
                "the same name"
            } else {
                "another name"
            };
            found.push(format!(
                "The group revoked these same model files on {} under {name}: {subject}. That was decision {}.",
                words::day(at),
                by.short()
            ));
        }
    }
    found
}

/// What Reject will do, for the ballot of an open vote.
pub fn of_rejecting(state: &State, action: &Action, now: Timestamp) -> String {
    let unchanged = unchanged(state, action, now);
    match action.grants() {
        Some(_) if approval(state, action, now).is_some() => {
            format!("Reject does not stop it: {unchanged} To stop it now, propose to revoke it.")
        }
        _ => format!("If it is rejected, {unchanged}"),
    }
}

/// For a vote on a system that did not pass: that the system is approved all the same, if it is.
pub fn of_failure(state: &State, proposal: &ProposalState, now: Timestamp) -> Option<String> {
    let action = &proposal.content.action;
    if !matches!(Outcome::of(proposal), Outcome::Rejected | Outcome::Lapsed) {
        return None;
    }
    let grant = approval(state, action, now)?;
    let ended_at = proposal.ended.as_ref()?.at;
    (grant.granted_at <= ended_at).then(|| {
        format!(
            "This vote stopped nothing: {}",
            unchanged(state, action, now)
        )
    })
}

/// The current grant of the system that an action grants or revokes.
fn approval<'a>(state: &'a State, action: &Action, now: Timestamp) -> Option<&'a Grant> {
    let (kind, subject) = match (action.grants(), action.revokes()) {
        (Some((kind, terms)), _) => (kind, &terms.subject),
        (_, Some((kind, terms))) => (kind, &terms.subject),
        _ => return None,
    };
    current_grant(state, kind, subject, now).map(|(_, grant)| grant)
}

/// How things stay without the action.
fn unchanged(state: &State, action: &Action, now: Timestamp) -> String {
    if let Some(grant) = approval(state, action, now) {
        let end = match grant.expires_at {
            Some(end) => format!("until {}", moment(end)),
            None => "with no end date".to_owned(),
        };
        let limits = words::limits(&grant.terms.scope);
        return format!("{} stays approved {limits}, {end}.", grant.terms.subject);
    }
    if let Some((_, terms)) = action.grants() {
        return format!("{} gets no approval from this vote.", terms.subject);
    }
    let name = |target: &FreezeTarget| match target {
        FreezeTarget::Everything => "everything".to_owned(),
        FreezeTarget::Subject(subject) => subject.to_string(),
    };
    match action {
        Action::EmergencyFreeze { .. } => {
            "this vote freezes nothing. Rejections can't prevent a freeze that gets enough approving votes."
                .to_owned()
        }
        Action::LiftFreeze { target } => {
            format!("{} stays frozen until the freeze runs out.", name(target))
        }
        Action::AddNode(_) => "they do not become a member.".to_owned(),
        Action::RemoveNode { .. } => "they stay a member.".to_owned(),
        Action::ReplaceKey { .. } => {
            "the old key keeps its vote, and the new one gets none.".to_owned()
        }
        Action::UpdatePolicy { .. } => "the current policy stays.".to_owned(),
        _ => "nothing changes.".to_owned(),
    }
}
