//! What the group has decided on a system before, and what stays as it is if a vote fails.

use serde_json::{Map, Value};

use super::names::Names;
use super::reasons::{REASON_CHARS, in_quotes};
use super::versions::revoked_version;
use super::words;
use crate::layout;
use crate::model::defeat::correction;
use crate::model::outcome::Outcome;
pub(crate) use crate::model::standing::covers;
use crate::model::standing::{end_of, stood};
use crate::model::switch_off::{is_in_use, is_running};
use crate::model::versions::Version;
use crate::text::plural;
use althing::authorization::{Standings, VoteBrief};
use althing::plan::stale::lifted_at;
use althing::rules::state::ProposalState;
use althing::{
    Action, Decision, Grant, GrantId, GrantTerms, ProposalKind, ProposalStatus, State, Timestamp,
};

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
    let state = names.state();
    let system = match action.subject().unwrap_or_default().as_str() {
        "*" => "everything".to_owned(),
        _ => names.grant(vote.proposal),
    };
    let when = format!("{} ({})", names.day(vote.ends_at), vote.proposal.short());
    let past = state.proposals.get(vote.proposal);

    if vote.kind == ProposalKind::EmergencyFreeze {
        let earlier = format!("An earlier freeze of {system}, from {when},");
        return match past.and_then(|freeze| lifted_at(state, freeze)) {
            Some(at) => format!("{earlier} was lifted on {}", names.day(at)),
            None if past.is_some_and(|freeze| has_run_out(state, freeze)) => {
                format!("{earlier} has ended")
            }
            None => format!("The group froze {system} on {when}"),
        };
    }

    let past = past.map(|past| &past.content.action);
    if vote.status == ProposalStatus::Rejected {
        return match past.and_then(Action::grants) {
            Some((_, terms)) if names.is_for_people() && Version::of(&terms.scope).is_stated() => {
                format!(
                    "The group rejected a proposal for {system} {} on {when}",
                    words::limits(&terms.scope)
                )
            }
            _ => format!("The group rejected a proposal for {system} on {when}"),
        };
    }
    match past.and_then(|past| revoked_version(state, past)) {
        Some((id, grant)) if names.is_for_people() => {
            format!(
                "On {when}, the group revoked {system} {}",
                names.extent(id, &grant.terms.scope)
            )
        }
        _ => format!(
            "The group revoked {} of {system} on {when}",
            names.a_grant()
        ),
    }
}

fn has_run_out(state: &State, freeze: &ProposalState) -> bool {
    match (&freeze.content.action, &freeze.ended) {
        (
            Action::EmergencyFreeze {
                duration_seconds, ..
            },
            Some(decision),
        ) => decision.at.saturating_add(*duration_seconds) <= state.now,
        _ => false,
    }
}

/// Those of the `past` decisions, the latest first, that speak against signing `action`.
pub(crate) fn speaking_against<'a>(
    state: &State,
    action: &Action,
    past: &'a [VoteBrief],
) -> Vec<&'a VoteBrief> {
    let mut found = Vec::new();
    for (position, brief) in past.iter().enumerate() {
        let Some(vote) = state.proposals.get(brief.proposal) else {
            continue;
        };
        let is_freeze = brief.kind == ProposalKind::EmergencyFreeze;
        let was_lifted = lifted_at(state, vote).is_some();

        let matters = match action.grants() {
            Some(_) if is_freeze => !was_lifted,
            Some((_, terms)) => !is_renewal_of_another(state, terms, &vote.content.action),
            // A late member's stop would undo the lift.
            None if action.is_stop() => position == 0 && was_lifted,
            None => is_freeze && !was_lifted && !has_run_out(state, vote),
        };
        if matters {
            found.push(brief);
        }
    }
    found
}

/// Whether `terms` only renew a live grant, which an earlier revocation has therefore left alone.
fn is_renewal_of_another(state: &State, terms: &GrantTerms, earlier: &Action) -> bool {
    let is_renewed = |id: &GrantId| {
        let old = state.grants.get(*id);
        old.is_some_and(|old| old.terms.scope == terms.scope) && stood(state, *id, None)
    };
    earlier.revokes().is_some() && terms.replaces.iter().any(is_renewed)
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
    // What stays approved is then another version, which nobody should be advised to stop.
    let is_other_version =
        |(_, grant): &(GrantId, &Grant)| !grant.terms.scope.overlaps(&terms.scope);
    if names.is_for_people()
        && Version::of(&terms.scope).is_stated()
        && approvals(state, names, action, parameters, now)
            .iter()
            .all(is_other_version)
    {
        let name = names.action(action, parameters, None);
        return Some(format!(
            "Rejecting does not stop {name} where it is approved. It only leaves this unapproved."
        ));
    }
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
