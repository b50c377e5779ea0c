//! The parts of a freeze's or revocation's page that show what is running and, after the vote has passed, whether it
//! has stopped.

use super::{PageSource, switch_off};
use crate::error::HttpError;
use althing::rules::state::ProposalState;
use althing::{Action, Decision, NodeId, ProposalStatus, Seconds};
use althing_app::status::Stopped;
use althing_hosting::internal::{ConfirmedStop, EnforcementPoints, Lease, OpenLease};
use althing_views::model::stop_in_force::stop_in_force;
use althing_views::model::switch_off::met_running_work;
use althing_views::model::timeline::system_of;
use althing_views::pages::board::running::{self as markup, Process, Stop};
use althing_views::pages::board::versions::VersionList;
use althing_views::pages::{Markup, parts};
use althing_views::wording::versions::{after_stop, revoked_grant};

/// How long after a decision its page reloads to show the confirmations.
const WATCHED_SECONDS: u64 = 15;

/// The sections of a stop's page. Other votes get at most `running`, which asks whether the use has been switched off.
#[derive(Default)]
pub(super) struct StopParts {
    pub(super) running: Markup,
    /// The link to another stop that has passed.
    pub(super) passed: Markup,
    pub(super) proof: Markup,
    pub(super) details: Markup,
}

pub(super) fn of(
    source: &PageSource<'_>,
    vote: &ProposalState,
    stopped: &Stopped,
) -> Result<StopParts, HttpError> {
    if !vote.content.action.is_stop() {
        // If a use was already running when it was proposed, a failed vote means that it must be switched off.
        let has_failed = vote.ended.is_some() && vote.status != ProposalStatus::Passed;
        if !has_failed {
            return Ok(StopParts::default());
        }
        return Ok(StopParts {
            running: switch_off::notices(source, &source.unenforced_by(&[vote], None)),
            ..StopParts::default()
        });
    }

    if vote.ended.is_none() {
        return of_open_stop(source, vote, stopped);
    }

    let mut leases = source.asker.leases()?;
    leases.retain(|lease| was_meant(source, &vote.content.action, lease));
    if vote.status != ProposalStatus::Passed {
        return Ok(StopParts {
            running: state_of(&leases),
            details: process_details(source, &leases),
            ..StopParts::default()
        });
    }

    let by_hand = source.unenforced_by(&[vote], None);
    let confirmed = EnforcementPoints::of(&source.asker.service.node)
        .known_stops(source.authorizer, &[vote.id].into());

    // The page reloads itself while confirmations are missing. A reload would clear the form for confirming a manual
    // switch-off, so a page with that form reloads only if a member has reported running processes.
    let is_awaited = |stop: &ConfirmedStop| {
        stop.members.needs_attention() && (by_hand.is_empty() || met_running_work(&stop.members))
    };
    let is_stopping = confirmed.iter().any(is_awaited) && has_just_ended(source, vote);

    let mut running = vec![switch_off::notices(source, &by_hand)];
    let mut details = vec![process_details(source, &leases)];
    for stop in &confirmed {
        let remaining = &stop.remaining_grants;
        let allowed_now = after_stop(&source.state, &source.names, vote.id, remaining, None);
        let mut still_allowed = Vec::from_iter(allowed_now);
        still_allowed.extend(source.other_versions_after(vote, &stop.members, source.access()));
        let stop = Stop {
            names: &source.names,
            members: &stop.members,
            is_freeze: vote.content.action.revokes().is_none(),
            is_readers_doing: source.member.is_some() && source.member == last_approver(vote),
            is_stopping,
            is_unenforced: !by_hand.is_empty(),
            still_allowed,
        };
        running.push(stop.panel());
        details.push(stop.details());
    }

    let has_receipts = has_receipts(source);
    details.push(markup::proof_details(source.state.ledger, has_receipts));
    Ok(StopParts {
        running: parts::join(running),
        proof: markup::proof(vote.id, has_receipts, is_stopping),
        details: parts::join(details),
        ..StopParts::default()
    })
}

fn of_open_stop(
    source: &PageSource<'_>,
    vote: &ProposalState,
    stopped: &Stopped,
) -> Result<StopParts, HttpError> {
    let leases = source.asker.leases_where(|id| stopped.includes(id))?;
    let passed = stop_in_force(&source.state, &vote.content.action);
    let state = if !leases.is_empty() && passed.is_some_and(|stop| has_just_ended(source, stop)) {
        markup::stopping_by_another_vote()
    } else {
        state_of(&leases)
    };
    Ok(StopParts {
        running: parts::join([state, versions(source, vote)]),
        passed: passed
            .map(|stop| markup::passed_stop(stop.id))
            .unwrap_or_default(),
        proof: Markup::default(),
        details: process_details(source, &leases),
    })
}

fn has_just_ended(source: &PageSource<'_>, vote: &ProposalState) -> bool {
    let watched = Seconds::new(WATCHED_SECONDS).unwrap_or_default();
    let end = vote.ended.as_ref();
    end.is_some_and(|end| source.state.at < end.at.saturating_add(watched))
}

/// Whether a lease is of the system or the version that a stop names.
fn was_meant(source: &PageSource<'_>, action: &Action, lease: &OpenLease) -> bool {
    let revoked = revoked_grant(&source.state, action);
    system_of(action).is_none_or(|subject| lease.subject == *subject)
        && revoked.is_none_or(|(_, grant)| {
            grant
                .terms
                .scope
                .admits(&Lease::context_from(&lease.context))
        })
}

/// For an open vote on one grant, the versions that end and stay.
fn versions(source: &PageSource<'_>, vote: &ProposalState) -> Markup {
    let Some((id, grant)) = revoked_grant(&source.state, &vote.content.action) else {
        return Markup::default();
    };
    let mut versions = source.versions(grant.kind, &grant.terms.subject, source.access());
    if let Some(own) = source.names.use_of_grant(id) {
        versions = versions.of_use(&own);
    }
    if !versions.exist() {
        return Markup::default();
    }
    let list = VersionList {
        state: &source.state,
        names: &source.names,
        versions: &versions,
    };
    list.on_ballot(id)
}

/// The block that counts these processes.
pub(super) fn state_of(leases: &[OpenLease]) -> Markup {
    markup::running(&processes(leases))
}

fn processes(leases: &[OpenLease]) -> Vec<Process> {
    leases
        .iter()
        .map(|lease| Process {
            details: lease.to_string(),
            is_lost: lease.lost,
        })
        .collect()
}

/// The fold that names the machines, unless the reader is only a guest.
pub(super) fn process_details(source: &PageSource<'_>, leases: &[OpenLease]) -> Markup {
    if !source.asker.sees_machines() {
        return Markup::default();
    }
    markup::process_details(&processes(leases))
}

fn last_approver(vote: &ProposalState) -> Option<NodeId> {
    let approvals = vote.electorate.iter().filter_map(|(member, seat)| {
        let cast = seat.vote.as_ref()?;
        (althing_views::model::voters::side(cast) == Decision::Approve)
            .then_some((cast.entry, *member))
    });
    approvals.max().map(|(_, member)| member)
}

/// Whether the reader can get a receipt. It needs cosignatures by the machine keys of a majority of the weight, and a
/// member with only a passkey has no machine key.
fn has_receipts(source: &PageSource<'_>) -> bool {
    let members = &source.state.members;
    let with_machines = members
        .iter()
        .filter(|(_, member)| member.machine_key.is_some());
    let weight: u64 = with_machines.map(|(_, member)| member.weight.get()).sum();
    weight > members.total_weight() / 2 && source.asker.require_preparer().is_ok()
}
