//! The parts of a freeze's or revocation's page that show what is running and, after the vote has passed, whether it
//! has stopped.

use super::{PageSource, switch_off};
use crate::error::HttpError;
use althing::rules::state::ProposalState;
use althing::{Decision, NodeId, ProposalStatus, Seconds};
use althing_hosting::internal::{ConfirmedStop, EnforcementPoints};
use althing_views::model::switch_off::{leaves_only_other_uses, met_running_work};
use althing_views::model::timeline::system_of;
use althing_views::pages::board::running::{self as markup, Process, Stop};
use althing_views::pages::{Markup, parts};

/// How long after a decision its page reloads to show the confirmations.
const WATCHED_SECONDS: u64 = 15;

/// The sections of a stop's page. Other votes get at most `running`, which asks whether the use has been switched off.
#[derive(Default)]
pub(super) struct StopParts {
    pub(super) running: Markup,
    pub(super) proof: Markup,
    pub(super) details: Markup,
}

pub(super) fn of(source: &PageSource<'_>, vote: &ProposalState) -> Result<StopParts, HttpError> {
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

    let processes = processes(source, vote)?;
    let (Some(end), ProposalStatus::Passed) = (&vote.ended, vote.status) else {
        return Ok(StopParts {
            running: markup::running(&processes),
            proof: Markup::default(),
            details: markup::process_details(&processes),
        });
    };

    let by_hand = source.unenforced_by(&[vote], None);
    let confirmed = EnforcementPoints::of(&source.asker.service.node)
        .known_stops(source.authorizer, &[vote.id].into());

    // The page reloads itself while confirmations are missing. A reload would clear the form for confirming a manual
    // switch-off, so a page with that form reloads only if a member has reported running processes.
    let is_awaited = |stop: &ConfirmedStop| {
        stop.members.needs_attention() && (by_hand.is_empty() || met_running_work(&stop.members))
    };
    let watched = Seconds::new(WATCHED_SECONDS).unwrap_or_default();
    let is_stopping =
        confirmed.iter().any(is_awaited) && source.state.at < end.at.saturating_add(watched);

    let mut running = vec![switch_off::notices(source, &by_hand)];
    let mut details = vec![markup::process_details(&processes)];
    for stop in &confirmed {
        let remaining = &stop.remaining_grants;
        let stop = Stop {
            names: &source.names,
            members: &stop.members,
            is_freeze: vote.content.action.revokes().is_none(),
            is_readers_doing: source.member.is_some() && source.member == last_approver(vote),
            is_stopping,
            is_unenforced: !by_hand.is_empty(),
            is_allowed_now: !remaining.is_empty(),
            leaves_only_other_uses: leaves_only_other_uses(
                &source.state,
                &source.names,
                vote.id,
                remaining,
            ),
        };
        running.push(stop.panel());
        details.push(stop.details());
    }

    let has_receipts = has_receipts(source);
    if has_receipts {
        details.push(markup::proof_details(source.state.ledger));
    }
    Ok(StopParts {
        running: parts::join(running),
        proof: markup::proof(vote.id, has_receipts, is_stopping),
        details: parts::join(details),
    })
}

fn processes(source: &PageSource<'_>, vote: &ProposalState) -> Result<Vec<Process>, HttpError> {
    let subject = system_of(&vote.content.action);
    let leases = source.asker.leases()?.into_iter();
    let covered = leases.filter(|lease| subject.is_none_or(|subject| lease.subject == *subject));
    let processes = covered.map(|lease| Process {
        details: lease.to_string(),
        is_lost: lease.lost,
    });
    Ok(processes.collect())
}

fn last_approver(vote: &ProposalState) -> Option<NodeId> {
    let approvals = vote.electorate.iter().filter_map(|(member, seat)| {
        let cast = seat.vote.as_ref()?;
        (cast.ballot.content().decision == Decision::Approve).then_some((cast.entry, *member))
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
