//! What the group has decided on a system before, and what stays as it is if a vote fails.

use serde_json::{Map, Value};

use super::names::Names;
use super::reasons::{REASON_CHARS, in_quotes};
use super::words;
use crate::layout;
use crate::model::defeat::correction;
use crate::model::outcome::Outcome;
pub(crate) use crate::model::standing::covers;
use crate::model::standing::end_of;
use crate::model::switch_off::{is_in_use, is_running};
use crate::text::plural;
use althing::authorization::{Standings, VoteBrief};
use althing::plan::stale::lifted_at;
use althing::rules::state::ProposalState;
use althing::{Action, Decision, Grant, GrantId, ProposalKind, ProposalStatus, State, Timestamp};

/// Whether a corrected version of this rejected proposal has passed. If so, the rejection needs no warning.
pub(super) fn is_corrected(names: &Names<'_>, vote: &VoteBrief) -> bool {
    let state = names.state();
    let vote = state.proposals.get(vote.proposal);
    vote.is_some_and(|vote| correction(state, names, vote).is_some())
}

/// A sentence saying that a corrected version of the `lost` proposal has passed. `None` if none has.
pub(crate) fn of_correction(
    state: &State,
    names: &Names<'_>,
    lost: &ProposalState,
) -> Option<String> {
    let passed_at = correction(state, names, lost)?.ended.as_ref()?.at;
    Some(format!(
        "A corrected version took its place, and passed on {}.",
        names.day(passed_at)
    ))
}

/// The reason of those who prevailed in a vote: its description if it passed, or else the first of their comments.
pub(crate) fn prevailing_reason(vote: &VoteBrief) -> Option<&str> {
    let (side, description) = match vote.status {
        ProposalStatus::Rejected => (Decision::Reject, None),
        _ => (Decision::Approve, Some(vote.description.as_str())),
    };
    let comments = vote
        .comments
        .iter()
        .filter(|comment| comment.decision == side);
    let mut reasons = description
        .into_iter()
        .chain(comments.map(|comment| comment.reason.as_str()));
    reasons.find(|reason| !reason.trim().is_empty())
}

/// Introduces an earlier decision: "The group froze triage on 3 Apr 2027 (3f2a91c0)".
pub(crate) fn past_heading(names: &Names<'_>, action: &Action, vote: &VoteBrief) -> String {
    let verb = match (vote.status, vote.kind) {
        (ProposalStatus::Rejected, _) => "rejected a proposal for".to_owned(),
        (_, ProposalKind::EmergencyFreeze) => "froze".to_owned(),
        _ => format!("revoked {} of", names.a_grant()),
    };
    let system = match action.subject().unwrap_or_default().as_str() {
        "*" => "everything".to_owned(),
        _ => names.grant(vote.proposal),
    };
    let (day, id) = (names.day(vote.ends_at), vote.proposal.short());
    if is_ended_freeze(names.state(), vote) {
        let freeze = names.state().proposals.get(vote.proposal);
        let end = match freeze.and_then(|freeze| lifted_at(names.state(), freeze)) {
            Some(at) => format!("was lifted on {}", names.day(at)),
            None => "has ended".to_owned(),
        };
        return format!("An earlier freeze of {system}, from {day} ({id}), {end}");
    }
    let heading = format!("The group {verb} {system} on {day} ({id})");
    match is_about_other_files(names.state(), action, vote) {
        Some(true) => heading + ", for other files",
        _ => heading,
    }
}

/// Whether a rejection or revocation was about none of the files that `action` approves. `None` unless both are about
/// a single grant.
fn is_about_other_files(state: &State, action: &Action, vote: &VoteBrief) -> Option<bool> {
    let past = &state.proposals.get(vote.proposal)?.content.action;
    let terms = match past.revokes() {
        Some((_, revoked)) => &state.grants.get(revoked.grant_id?)?.terms,
        None => past.grants()?.1,
    };
    let old = terms.scope.artifact_digests();
    let new = action.grants()?.1.scope.artifact_digests();
    Some(!old.is_empty() && !new.is_empty() && old.is_disjoint(&new))
}

/// Whether a vote froze something that is no longer frozen, by that vote or by a later one.
fn is_ended_freeze(state: &State, vote: &VoteBrief) -> bool {
    let proposal = state.proposals.get(vote.proposal);
    let Some(Action::EmergencyFreeze { target, .. }) = proposal.map(|it| &it.content.action) else {
        return false;
    };
    let mut in_force = state.grants.freezes(state.now);
    vote.status == ProposalStatus::Passed && !in_force.any(|(frozen, _)| frozen == target)
}

/// A [`past_heading`], followed by the winning side's reason.
pub(super) fn past_decision(names: &Names<'_>, action: &Action, vote: &VoteBrief) -> String {
    let decision = past_heading(names, action, vote);
    let title = (vote.status != ProposalStatus::Rejected).then(|| vote.title.as_str());
    match prevailing_reason(vote).or(title) {
        Some(reason) => format!(
            "{decision}: {}",
            in_quotes(&words::shortened(reason, REASON_CHARS))
        ),
        None => decision + ".",
    }
}

/// What a member who rejects an open vote might not expect.
pub fn of_rejecting(
    state: &State,
    names: &Names<'_>,
    vote: &ProposalState,
    now: Timestamp,
) -> Option<String> {
    let action = &vote.content.action;
    let parameters = &vote.content.parameters;
    if action.kind() == ProposalKind::EmergencyFreeze {
        return Some(
            "Rejections can't prevent a freeze that gets enough approving votes.".to_owned(),
        );
    }
    let (kind, terms) = action.grants()?;

    let Some(approved) = still_approved(state, names, action, parameters, now) else {
        let is_used = is_in_use(parameters) || is_running(state, action, parameters);
        let duty = "It is already in use. If it is rejected, its owner has to switch it off.";
        return is_used.then(|| duty.to_owned());
    };
    if !names.is_for_terminal() {
        return Some(format!(
            "Reject does not stop it: {approved} To stop it now, propose to revoke it."
        ));
    }

    let standings = Standings::of(state);
    let live = standings.live_grants(kind, &terms.subject, now.max(state.now));
    Some(format!(
        "Rejecting does not stop {}, which keeps {}. To stop it: althing stop {} --reason TEXT",
        layout::name(state, &terms.subject),
        plural(live.count(), "grant"),
        layout::argument(state, &terms.subject)
    ))
}

/// For a rejected or lapsed vote, says that the system is still approved, if an earlier grant is still live.
pub fn of_failure(
    state: &State,
    names: &Names<'_>,
    proposal: &ProposalState,
    now: Timestamp,
) -> Option<String> {
    let action = &proposal.content.action;
    if !matches!(Outcome::of(proposal), Outcome::Rejected | Outcome::Lapsed) {
        return None;
    }
    let ended_at = proposal.ended.as_ref()?.at;
    let parameters = &proposal.content.parameters;
    let has_outlived_it = approvals(state, names, action, parameters, now)
        .iter()
        .any(|(_, grant)| grant.granted_at <= ended_at);
    if !has_outlived_it {
        return None;
    }

    let approved = still_approved(state, names, action, parameters, now)?;
    // Omit "This vote stopped nothing" for a renewal or upgrade that lapsed, because nobody meant it to stop anything.
    if action.grants().is_some() && Outcome::of(proposal) == Outcome::Lapsed {
        return Some(approved);
    }
    Some(format!("This vote stopped nothing: {approved}"))
}

/// The live grants of the use or system that an action grants or revokes, the newest first.
fn approvals<'a>(
    state: &'a State,
    names: &Names<'_>,
    action: &Action,
    parameters: &Map<String, Value>,
    now: Timestamp,
) -> Vec<(GrantId, &'a Grant)> {
    let (kind, subject) = match (action.grants(), action.revokes()) {
        (Some((kind, terms)), _) => (kind, &terms.subject),
        (_, Some((kind, terms))) => (kind, &terms.subject),
        _ => return Vec::new(),
    };

    let standings = Standings::of(state);
    let live = standings.live_grants(kind, subject, now.max(state.now));

    let is_whole = action
        .revokes()
        .is_some_and(|(_, terms)| terms.grant_id.is_none());
    let own = names
        .use_of(action, parameters, None)
        .map(|own| own.grants)
        .unwrap_or_default();

    live.rev()
        .filter(|grant| !grant.is_over() && (is_whole || own.contains(&grant.id)))
        .filter_map(|grant| Some((grant.id, state.grants.get(grant.id)?)))
        .collect()
}

/// Names the approval that stays if an action is not adopted.
fn still_approved(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    parameters: &Map<String, Value>,
    now: Timestamp,
) -> Option<String> {
    // A vote on production is about production's approval, even if staging's is newer.
    let mut live = approvals(state, names, action, parameters, now);
    if let Some((_, terms)) = action.grants() {
        let limits = terms.scope.without_version();
        live.sort_by_key(|(id, grant)| {
            let has_other_limits = grant.terms.scope.without_version() != limits;
            (!terms.replaces.contains(id), has_other_limits)
        });
    }

    let ((id, closest), rest) = live.split_first()?;
    let end = match end_of(state, closest) {
        Some(end) => format!("until {}", names.moment(end)),
        None => "with no end date".to_owned(),
    };
    let others = match rest.len() {
        0 => String::new(),
        count => {
            let noun = format!("other {}", names.grant_noun());
            format!(", and keeps {}", plural(count, &noun))
        }
    };
    Some(format!(
        "{} stays approved {}, {end}{others}.",
        names.action(action, parameters, None),
        names.extent(*id, &closest.terms.scope)
    ))
}
