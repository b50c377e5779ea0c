//! Gathers the data for the auditor's report.

use std::io;
use std::path::Path;

use crate::Access;
use crate::situation::Situation;
use althing::authorization::Authorizer;
use althing::records::{RecordLog, UseCounts};
use althing_hosting::Node;
use althing_hosting::internal::EnforcementPoints;
use althing_views::model::integrity::ReportedRecords;
use althing_views::pages::report::{Period, Report};

/// The report for a period. It counts uses only if the reader may see the records, and they pass verification.
pub fn assemble<'a>(
    node: &'a Node,
    dir: &Path,
    state_directory: Option<&Path>,
    authorizer: &'a Authorizer,
    period: Period,
    access: Access,
) -> io::Result<Report<'a>> {
    let state = authorizer.state();
    let integrity = match access {
        Access::Own => {
            let records = ReportedRecords {
                dir,
                state_directory,
                // An auditor who is also a member may have been given another member's records.
                owner: node
                    .own_member(state)
                    .filter(|_| !RecordLog::at(dir).is_export()),
                period: period.first..=period.last,
            };
            Some(records.verify(state, authorizer.now()))
        }
        Access::Member | Access::Foreign => None,
    };
    let uses = match &integrity {
        Some(records) if records.failure.is_none() && records.has_records() => {
            let until = period.last.next();
            let uses = UseCounts::assessed_between(dir, state, period.first, until)?;
            let is_pruned = records.pruned_until().is_some_and(|at| at > period.last);
            Some(uses).filter(|uses| !is_pruned || !uses.names.is_empty())
        }
        _ => None,
    };

    let stops = EnforcementPoints::of(node).stops_where(authorizer, |_, at| period.contains(at));

    // A use may have been switched off after the period, and every reader may know that.
    let mut situation = Situation::now(node, authorizer);
    if integrity.as_ref().is_some_and(|it| it.failure.is_some()) {
        situation = situation.with_damaged_records();
    }
    let situation = situation.for_board().for_people();
    let decisions = Vec::from_iter(
        stops
            .iter()
            .filter_map(|stop| state.proposals.get(stop.proposal)),
    );
    let mut unenforced = situation.unenforced_by(&decisions, None);
    unenforced.extend(situation.unenforced_without_stop(|at| period.contains(at)));
    let mut switch_offs = situation.switch_offs(state.proposals.iter());
    switch_offs.retain(|record| period.contains(record.at()));

    let outcomes = stops.into_iter().map(|stop| (stop.proposal, stop.members));
    Ok(Report {
        outcomes: (!situation.is_export()).then(|| outcomes.collect()),
        authorizer,
        unenforced,
        switch_offs,
        unenforced_now: situation.unenforced(None),
        names: situation.names,
        period,
        uses,
        integrity,
    })
}
