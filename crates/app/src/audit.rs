//! Reads the records and the confirmations of one installation or of several copies, for `verify` and the report.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use crate::copy;
use althing::authorization::Authorizer;
use althing::internal::confirmation::Outcome;
use althing::internal::ledger::OnProgress;
use althing::internal::records::Finding;
use althing::internal::side_files::CONFIRMATIONS;
use althing::ledger::Cancellation;
use althing::{State, Timestamp};
use althing_hosting::Node;
use althing_hosting::internal::{
    ConfirmedStop, CopiedConfirmations, EnforcementPoints, ledger_dir,
};
use althing_views::model::group_records::{GroupRecords, ReadLog};
use althing_views::model::integrity::{LogOrigin, ReportedRecords};

/// A directory whose ledger has been verified.
pub struct AuditSource<'a> {
    pub dir: &'a Path,
    /// The state of its own ledger, which has the keys of its confirmations and the anchors of its records.
    pub ledger: &'a State,
    pub origin: LogOrigin<'a>,
}

impl AuditSource<'_> {
    const fn is_copy(&self) -> bool {
        matches!(self.origin, LogOrigin::Copy)
    }
}

/// The directories of one group, whose ledgers agree.
pub struct Audit<'a> {
    /// The longest ledger, which assesses all calls.
    pub node: &'a Node,
    pub authorizer: &'a Authorizer,
    pub sources: Vec<AuditSource<'a>>,
    /// What was found in the ledgers, each with the directory that it is about, if any.
    pub ledger_findings: Vec<(Finding, Option<PathBuf>)>,
    pub on_progress: Option<OnProgress>,
    pub cancellation: Cancellation,
}

/// The stops of a period, with what the members have confirmed.
pub struct AuditedStops {
    /// The newest first.
    pub stops: Vec<ConfirmedStop>,
    /// False if no source holds confirmations, so that nothing is known of any member.
    pub has_confirmations: bool,
    /// `None` for an installation alone, which has its own.
    pub(crate) copied: Option<CopiedConfirmations>,
    findings: Vec<(Finding, Option<PathBuf>)>,
}

impl<'a> Audit<'a> {
    /// An audit of the directory that `node` has open.
    pub fn of_installation(
        node: &'a Node,
        authorizer: &'a Authorizer,
        state_directory: Option<&'a Path>,
    ) -> Self {
        let dir = ledger_dir(node);
        let owner = node.own_member(authorizer.state());
        let origin = if copy::is_copy(dir, || owner.is_some()) {
            LogOrigin::Copy
        } else {
            LogOrigin::Installation {
                owner,
                state_directory,
            }
        };
        Self {
            node,
            authorizer,
            sources: vec![AuditSource {
                dir,
                ledger: authorizer.state(),
                origin,
            }],
            ledger_findings: Vec::new(),
            on_progress: None,
            cancellation: Cancellation::default(),
        }
    }

    /// Returns whether the longest ledger is that of a copy.
    pub(crate) fn is_of_copy(&self) -> bool {
        let mut sources = self.sources.iter();
        sources.any(|it| it.is_copy() && it.dir == ledger_dir(self.node))
    }

    /// Verifies the confirmations of the stops that were decided in `period`.
    #[must_use]
    pub fn stops(&self, period: &RangeInclusive<Timestamp>) -> AuditedStops {
        let is_wanted = |_, at| period.contains(&at);
        if !self.sources.iter().any(AuditSource::is_copy) {
            return AuditedStops {
                stops: EnforcementPoints::of(self.node).stops_where(self.authorizer, is_wanted),
                has_confirmations: true,
                copied: None,
                findings: Vec::new(),
            };
        }

        let mut copied = CopiedConfirmations::default();
        let mut findings = Vec::new();
        let mut lacking = Vec::new();
        for source in &self.sources {
            let invalid = copied.add_copy(source.dir, source.ledger);
            // An installation keeps those under former keys.
            if !source.is_copy() {
                continue;
            }
            if let Some(file) = invalid.first().cloned() {
                let count = invalid.len() as u64;
                findings.push((
                    Finding::InvalidConfirmations { count, file },
                    Some(source.dir.to_owned()),
                ));
            }
            if !CONFIRMATIONS.exists(source.dir) {
                lacking.push((Finding::NoConfirmations, Some(source.dir.to_owned())));
            }
        }

        let stops = copied.stops_where(self.authorizer, is_wanted);
        let has_confirmations = lacking.len() < self.sources.len();
        if !stops.is_empty() {
            findings.extend(lacking);
        }
        AuditedStops {
            stops,
            has_confirmations,
            copied: Some(copied),
            findings,
        }
    }

    /// Verifies each log, one after the other, and lists everything that the audit has found.
    #[must_use]
    pub fn records(
        &self,
        period: &RangeInclusive<Timestamp>,
        stops: &AuditedStops,
        counts_versions: bool,
    ) -> GroupRecords {
        let state = self.authorizer.state();
        let read = |source: &AuditSource<'_>| {
            let records = ReportedRecords {
                dir: source.dir,
                ledger: source.ledger,
                origin: source.origin,
                period: period.clone(),
                counts_versions,
                on_progress: self.on_progress.clone(),
                cancellation: self.cancellation.clone(),
            };
            ReadLog {
                dir: source.dir.to_owned(),
                is_copy: source.is_copy(),
                integrity: records.verify(state, self.authorizer.now()),
                uses: None,
            }
        };
        let mut records = GroupRecords::of(self.sources.iter().map(read).collect(), state, period);

        if stops.has_confirmations {
            let unconfirmed = stops.stops.iter().filter_map(unconfirmed);
            records.add_findings(unconfirmed.map(|finding| (finding, None)));
        }
        records.add_findings(stops.findings.iter().chain(&self.ledger_findings).cloned());
        records
    }
}

fn unconfirmed(stop: &ConfirmedStop) -> Option<Finding> {
    let owing = stop
        .members
        .0
        .iter()
        .filter(|it| it.outcome > Outcome::CannotConfirm);
    let members = Vec::from_iter(owing.map(|it| it.member.clone()));
    (!members.is_empty()).then(|| Finding::UnconfirmedStop {
        stop: stop.proposal,
        subject: stop.subject.clone(),
        decided_at: stop.decided_at,
        members,
    })
}
