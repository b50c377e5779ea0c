//! Gathers the data for the auditor's report.

use std::collections::BTreeSet;
use std::io;

use crate::Access;
use crate::audit::Audit;
use crate::situation::{CopiedEvidence, RecordCache, Situation};
use althing::records::{RecordLog, UseCounts};
use althing_views::model::group_records::{GroupRecords, ReadLog};
use althing_views::pages::report::{ReportPage, ReportPeriod, UnenforcedUses};

impl<'a> Audit<'a> {
    /// The report for a period. It counts uses only if the reader may see the records, and they pass verification.
    pub fn report(&self, period: ReportPeriod, access: Access) -> io::Result<ReportPage<'a>> {
        let authorizer = self.authorizer;
        let state = authorizer.state();
        let range = period.first..=period.last;
        let stops = self.stops(&range);
        let mut records = match access {
            Access::Own => Some(self.records(&range, &stops, true)),
            Access::Member | Access::Foreign => None,
        };
        // Records whose verification was cancelled must not be reported as damaged.
        self.cancellation.check()?;
        for log in records.iter_mut().flat_map(|it| &mut it.logs) {
            if log.is_counted(period.last) {
                let until = period.last.next();
                log.uses = Some(UseCounts::assessed_between(
                    &log.dir,
                    state,
                    period.first,
                    until,
                    &self.cancellation,
                )?);
            }
        }
        let logs = records.as_ref().map_or(&[][..], |it| &it.logs);
        let counted = Vec::from_iter(logs.iter().filter_map(|log| log.uses.as_ref()));
        let uses = (!counted.is_empty()).then(|| UseCounts::sum(counted));

        // A use may have been switched off after the period, and every reader may know that.
        let mut situation = Situation::now(self.node, authorizer);
        if let Some(confirmations) = stops.copied {
            let mut owners = BTreeSet::from_iter(RecordLog::owners(state, &[]));
            owners.extend(logs.iter().filter_map(ReadLog::owner));
            let confirmations = stops.has_confirmations.then_some(confirmations);
            situation = situation.with_copies(CopiedEvidence {
                confirmations,
                owners,
            });
            if records.is_some() {
                situation = situation.with_records(self.present_counts(logs));
            }
        }
        if records.iter().any(GroupRecords::has_failure) {
            situation = situation.with_records(Err(io::ErrorKind::InvalidData.into()));
        }
        let situation = situation.for_board().for_people();
        let decisions = stops
            .stops
            .iter()
            .filter_map(|stop| state.proposals.get(stop.proposal));
        let mut unenforced = situation.unenforced_by(&Vec::from_iter(decisions), None);
        unenforced.extend(situation.unenforced_without_stop(|at| period.contains(at)));
        let mut switch_offs = situation.switch_offs(state.proposals.iter());
        switch_offs.retain(|record| period.contains(record.at()));
        self.cancellation.check()?;

        let outcomes = stops
            .stops
            .into_iter()
            .map(|stop| (stop.proposal, stop.members));
        Ok(ReportPage {
            outcomes: stops.has_confirmations.then(|| outcomes.collect()),
            is_copy: self.is_of_copy(),
            authorizer,
            unenforced: UnenforcedUses::new(unenforced),
            switch_offs,
            unenforced_now: situation.unenforced(None),
            names: situation.names,
            period,
            uses,
            records,
        })
    }

    /// What the logs say of the present, such as which uses are switched off.
    fn present_counts(&self, logs: &[ReadLog]) -> io::Result<UseCounts> {
        let mut counts = Vec::new();
        for log in logs {
            counts.push(RecordCache::default().assessed(&log.dir, self.authorizer)?);
        }
        Ok(UseCounts::sum(counts.iter().map(AsRef::as_ref)))
    }
}
