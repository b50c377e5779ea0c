//! Gathers what the report for an auditor is made of.

use std::io;
use std::path::Path;

use crate::Access;
use crate::invitations::Invitations;
use althing::authorization::Authorizer;
use althing::records::UseCounts;
use althing_hosting::Node;
use althing_hosting::internal::EnforcementPoints;
use althing_views::model::integrity::Integrity;
use althing_views::pages::report::{Period, Report};

/// The report for a period. It counts uses only if the reader may see the records, and they pass verification.
pub fn assemble<'a>(
    node: &Node,
    dir: &Path,
    authorizer: &'a Authorizer,
    period: Period,
    access: Access,
) -> io::Result<Report<'a>> {
    let state = authorizer.state();
    let integrity = match access {
        Access::Own => Some(Integrity::of(
            dir,
            state,
            node.own_member(state),
            period.first,
        )),
        Access::Foreign => None,
    };
    let uses = match &integrity {
        Some(records) if records.failure.is_none() => {
            Some(UseCounts::between(dir, period.first, period.last.next())?)
        }
        _ => None,
    };

    let stops = EnforcementPoints::of(node).stops_where(authorizer, |_, at| period.contains(at));
    Ok(Report {
        authorizer,
        names: Invitations::new(dir, state, authorizer.now()).names(),
        period,
        uses,
        integrity,
        outcomes: stops
            .into_iter()
            .map(|stop| (stop.proposal, stop.members))
            .collect(),
    })
}
