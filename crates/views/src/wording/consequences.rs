//! What the group has decided on a system before, and what stays as it is if a vote fails.

use serde_json::{Map, Value};

use super::names::Names;
use super::precedents::has_run_out;
use super::reasons::{REASON_CHARS, in_quotes};
use super::versions::revoked_version;
use super::words;
use crate::layout;
use crate::model::defeat::correction;
use crate::model::outcome::Outcome;
pub(crate) use crate::model::standing::covers;
use crate::model::standing::end_of;
use crate::model::switch_off::{is_in_use, is_running};
use crate::model::versions::Version;
use crate::text::plural;
use althing::authorization::VoteBrief;
use althing::internal::authorization::Standings;
use althing::internal::stale::lifted_at;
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

/// The reason of those who prevailed in a vote: the first objection if it was rejected, and otherwise the proposer's.
///
/// `None` if only the title explains it. A seconder's "We see it too" explains nothing, so another member's words count
/// only if the proposer gave neither a reason nor a title of their own.
pub(crate) fn prevailing_reason<'a>(names: &Names<'_>, vote: &'a VoteBrief) -> Option<&'a str> {
    let is_rejected = vote.status == ProposalStatus::Rejected;
    let side = if is_rejected {
        Decision::Reject
    } else {
        Decision::Approve
    };
    let mut comments = Vec::from_iter(&vote.comments);
    comments.retain(|it| it.decision == side && !it.reason.as_str().trim().is_empty());

    if !is_rejected {
        if !vote.description.as_str().trim().is_empty() {
            return Some(vote.description.as_str());
        }
        if let Some(own) = comments.iter().find(|it| it.member == vote.proposer) {
            return Some(own.reason.as_str());
        }
        let proposal = names.state().proposals.get(vote.proposal)?;
        if !words::has_suggested_title(names, &proposal.content) {
            return None;
        }
    }
    Some(comments.first()?.reason.as_str())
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
        Some((_, grant)) if names.is_for_people() => {
            let version = names.label(&grant.terms).after(&system);
            format!("On {when}, the group revoked {version}")
        }
        _ => format!(
            "The group revoked {} of {system} on {when}",
            names.a_grant()
        ),
    }
}

/// A [`past_heading`], followed by the winning side's reason.
pub(super) fn past_decision(names: &Names<'_>, action: &Action, vote: &VoteBrief) -> String {
    let decision = past_heading(names, action, vote);
    let title = (vote.status != ProposalStatus::Rejected).then(|| vote.title.as_str());
    match prevailing_reason(names, vote).or(title) {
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
        let is_used = is_in_use(parameters) || is_running(names, vote);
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
