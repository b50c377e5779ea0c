//! What a decision about one use means for the other uses of the same model or agent.

use serde_json::{Map, Value};

use super::names::Names;
use super::words::{listed, shortened};
use crate::model::standing::KINDS;
use crate::model::system_uses::{Use, was_live};
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, State, Subject};

fn names_of<'a>(uses: impl Iterator<Item = &'a Use>) -> Option<String> {
    listed(uses.map(|found| shortened(&found.facts.name, 60)))
}

/// The sentence that follows a freeze or revocation of a whole subject, if that has several uses.
pub(super) fn every_use(
    state: &State,
    names: &Names<'_>,
    subject: &Subject,
    vote: Option<&ProposalState>,
) -> String {
    let all = KINDS.map(|kind| names.uses(kind, subject));
    let shared = all
        .iter()
        .filter(|uses| uses.are_several())
        .flat_map(|uses| uses.all());
    let live = shared.filter(|found| found.grants.iter().any(|id| was_live(state, *id, vote)));
    names_of(live)
        .map(|uses| format!(" This applies to every use of it: {uses}."))
        .unwrap_or_default()
}

/// Checks know only limits, so one use's grant also allows another use with the same limits.
pub(super) fn overlap(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    parameters: &Map<String, Value>,
    vote: Option<&ProposalState>,
) -> Option<String> {
    let (kind, terms) = action.grants().or_else(|| {
        let revoked = state.grants.get(action.revokes()?.1.grant_id?)?;
        Some((revoked.kind, &revoked.terms))
    })?;
    state
        .proposals
        .described_about(terms.subject.as_str())
        .next()?;
    let own = names.use_of(action, parameters, vote).map(|own| own.id);
    let overlaps = |id: &GrantId| {
        state
            .grants
            .get(*id)
            .is_some_and(|other| other.terms.scope.overlaps(&terms.scope))
            && !terms.replaces.contains(id)
            && was_live(state, *id, vote)
    };

    let uses = names.uses(kind, &terms.subject);
    let others = uses
        .all()
        .iter()
        .filter(|other| Some(other.id) != own && other.grants.iter().any(overlaps));
    Some(format!(
        " Software can't tell this use from {}, because their limits overlap: it allows both while either is approved.",
        names_of(others)?
    ))
}
