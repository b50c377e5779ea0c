//! Warnings about one subject's grants.

use super::names::Names;
use crate::SettledState;
use crate::model::standing::live_grants;
use althing::Subject;
use althing::internal::guards::is_misfiled;

/// A warning for each live grant whose kind contradicts the subject's URN.
pub fn misfiled_grants(
    state: &SettledState<'_>,
    names: &Names<'_>,
    subject: &Subject,
) -> Vec<String> {
    let noun = names.grant_noun();
    let mut warnings = Vec::new();
    for live in live_grants(&state.standings(), subject, state.at) {
        if let Some(grant) = state.grants.get(live.id)
            && is_misfiled(grant.kind, subject)
        {
            warnings.push(format!("The {noun} {} is of the kind {}, which contradicts the name {subject}. It still works, but \
                 may have escaped the policy. Approve the system under the right kind, and revoke this {noun}.", live.id.short(), grant.kind));
        }
    }
    warnings
}
