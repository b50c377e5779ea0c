//! Words for what the members report of the grants that they use. A list can be wrong or out of date, so these never say
//! "running" or "unused".

use super::names::Names;
use super::words::{joined, listed};
use crate::model::shared_use::{Claim, Coverage};
use althing::{GrantId, NodeId};

/// "clinic and lab"
pub fn members(names: &Names<'_>, members: &[NodeId]) -> String {
    listed(members.iter().map(|member| names.person(*member))).unwrap_or_default()
}

/// "at clinic and lab (as of 3 Mar 2026, 08:00 UTC)"; `None` without a claim.
pub fn places(names: &Names<'_>, claims: &[Claim]) -> Option<String> {
    let places = claims.iter().map(|claim| {
        let member = names.person(claim.member);
        match claim.as_of {
            Some(at) => format!("{member} (as of {})", names.moment(at)),
            None => member,
        }
    });
    Some(format!("at {}", listed(places)?))
}

/// Whether a grant's subject is frozen, so that nothing under it runs although it counts as in use.
pub(crate) fn is_frozen(names: &Names<'_>, grant: GrantId) -> bool {
    let state = names.state();
    let grant = state.grants.get(grant);
    grant.is_some_and(|grant| state.grants.is_frozen(&grant.terms.subject, state.now))
}

/// "It is in use at clinic."
pub fn use_of_grant(names: &Names<'_>, grant: GrantId, claims: &[Claim]) -> Option<String> {
    let verb = if is_frozen(names, grant) { "was" } else { "is" };
    Some(format!("It {verb} in use {}.", places(names, claims)?))
}

/// "called in the last day at clinic"; `None` without a claim.
pub fn calls(names: &Names<'_>, claims: &[Claim]) -> Option<String> {
    Some(format!("called in the last day {}", places(names, claims)?))
}

/// "Reported by uni and clinic. Unknown at lab."
pub fn coverage(names: &Names<'_>, coverage: &Coverage) -> Option<String> {
    let known = members(names, &coverage.known);
    let unknown = members(names, &coverage.unknown);
    match (known.is_empty(), unknown.is_empty()) {
        (true, true) => None,
        (true, false) => Some(format!("Use at {unknown} is unknown.")),
        (false, true) => Some(format!("Use is reported by {known}.")),
        (false, false) => Some(format!("Use is reported by {known}. Unknown at {unknown}.")),
    }
}

/// "Neither uni nor clinic reports using it."
pub(crate) fn nobody_reports(names: &Names<'_>, known: &[NodeId]) -> String {
    let people = known.iter().map(|member| names.person(*member));
    match (known.len(), joined(people, "nor")) {
        (1, Some(only)) => format!("{only} does not report using it."),
        (2, Some(both)) => format!("Neither {both} reports using it."),
        _ => format!("None of {} reports using it.", members(names, known)),
    }
}
