//! The words for another member's vote to stop the same model or agent.

use super::names::Names;
use super::words::listed;
use crate::layout;
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{Action, State};

/// What a stop does: "revoke triage permanently", or "freeze all models and agents for 3 days".
pub fn deed(names: &Names<'_>, stop: &Action) -> String {
    let name = names.system(&stop.subject().unwrap_or_default());
    if let Action::EmergencyFreeze {
        target,
        duration_seconds,
    } = stop
    {
        let duration = layout::duration(*duration_seconds);
        return match target {
            FreezeTarget::Everything => format!("freeze all models and agents for {duration}"),
            FreezeTarget::Subject(_) => format!("freeze {name} for {duration}"),
        };
    }
    match stop.revokes().and_then(|(_, terms)| terms.grant_id) {
        Some(id) => format!("revoke {} permanently", names.grant_of(id, &name)),
        None => format!("revoke {name} permanently"),
    }
}

/// "bo voted to revoke triage permanently, and your approval would pass that."
pub fn introduction(
    state: &State,
    names: &Names<'_>,
    vote: &ProposalState,
    decides: bool,
) -> String {
    let approving = state.tally(vote).approving;
    let people = listed(approving.iter().map(|member| names.person(*member))).unwrap_or_default();
    let deed = deed(names, &vote.content.action);
    if decides {
        format!("{people} voted to {deed}, and your approval would pass that.")
    } else {
        format!("{people} voted to {deed}, and your vote does not count for that.")
    }
}
