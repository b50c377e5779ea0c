//! The one status that `althing status`, `/v1/status` and *Today* show.
//!
//! It combines the group's notices with what only this installation knows, and decides whether anything needs
//! attention. The interfaces only lay it out.

mod alerts;
mod document;
mod pending;
mod subject;
mod token;

use std::io;
use std::path::Path;

use crate::mail::{MailFailure, MailLog};
use crate::switch_off::Unenforced;
use crate::{Access, blocks};
use althing::NodeId;
use althing::authorization::{Authorizer, Block, DroppedDecision, Health, Role};
use althing::plan::outgrown::is_outgrown;
use althing::records::{
    Completeness, RecordLog, RecordsError, RefusedBatches, UseCounts, day_before,
};
use althing_hosting::internal::{ConfirmedStop, EnforcementPoints, OpenLease, ledger_dir};
use althing_hosting::{Node, NodeError, NodeReport};
use althing_views::SettledState;
use althing_views::evidence::EvidenceSummary;
use althing_views::evidence::open_conflicts;
use althing_views::model::notices::{Notice, Topic};
use althing_views::model::switch_off::StoppedUse;
use althing_views::model::timeline::Timeline;
use althing_views::uses::{UnauthorizedUse, UnjudgedCalls};
use althing_views::wording::completeness::RecordGap;
use althing_views::wording::names::Names;
use althing_views::wording::vocabulary::Vocabulary;

pub use alerts::Alert;
pub use document::StatusDocument;
pub use pending::PendingStop;
pub use subject::SubjectStatus;
pub use token::ExpiringToken;

/// Who asks for the status, and about which moment.
#[derive(Clone, Copy)]
pub struct Inquiry<'a> {
    /// The group, now or in the past. The installation's own facts are always those of the present.
    pub state: &'a SettledState<'a>,
    pub names: &'a Names<'a>,
    pub vocabulary: Vocabulary<'a>,
    /// The member whose vote is "your vote".
    pub member: Option<NodeId>,
    pub access: Access,
    /// The server owns the token file, so the caller looks them up.
    pub expiring_tokens: &'a [ExpiringToken],
    /// The installation's records. A foreign reader learns from them only which stopped uses may still be running.
    pub uses: Option<Result<&'a UseCounts, &'a io::Error>>,
    /// Where the Python package keeps the records that it has not delivered.
    pub state_directory: Option<&'a Path>,
    /// True if this process has not asked the host, or got no usable answer.
    pub is_out_of_touch: bool,
}

pub struct Status<'a> {
    inquiry: Inquiry<'a>,
    authorizer: &'a Authorizer,
    pub timeline: Timeline<'a>,
    pub notices: Vec<Notice>,
    pub conflicts: Vec<EvidenceSummary>,
    pub unauthorized: Vec<UnauthorizedUse>,
    pub unjudged: Vec<UnjudgedCalls>,
    refused_batches: Option<RefusedBatches>,
    /// `None` if there is nothing to count, or the reader may not know.
    pub completeness: Option<Completeness>,
    record_gaps: Vec<RecordGap>,
    pub node: NodeReport,
    pub blocks: Vec<Block>,
    pub not_switched_off: Vec<StoppedUse>,
    pub confirmations: Vec<ConfirmedStop>,
    pending_stops: Vec<PendingStop>,
    health: Health,
    has_lost_lease: bool,
    has_silent_machine: bool,
    expiring_tokens: &'a [ExpiringToken],
    mail_failures: Vec<MailFailure>,
    dropped: Vec<DroppedDecision>,
}

impl<'a> Status<'a> {
    pub fn of(
        node: &Node,
        authorizer: &'a Authorizer,
        mut inquiry: Inquiry<'a>,
    ) -> Result<Self, NodeError> {
        let Inquiry { state, names, .. } = inquiry;
        let not_switched_off = match inquiry.uses {
            Some(records) => Unenforced {
                node,
                authorizer,
                state,
                names,
                records: records.ok(),
            }
            .current(),
            None => Vec::new(),
        };

        let mut report = node.report()?;
        if inquiry.access == Access::Foreign {
            report.outbox.clear();
            inquiry.uses = None;
        }

        let (mut unauthorized, unjudged) = match inquiry.uses {
            Some(Ok(uses)) => (
                UnauthorizedUse::worded(state, inquiry.vocabulary, uses),
                UnjudgedCalls::all(state.at, uses),
            ),
            Some(Err(error)) => (vec![UnauthorizedUse::unknown(state.at, error)], Vec::new()),
            None => (Vec::new(), Vec::new()),
        };

        let completeness = completeness(node, authorizer, inquiry).unwrap_or_else(|error| {
            if matches!(inquiry.uses, Some(Ok(_))) {
                unauthorized.push(UnauthorizedUse::unknown(state.at, &io::Error::other(error)));
            }
            None
        });
        // Skipped rows need attention for 30 days, as refused batches do.
        let recently = day_before(authorizer.now(), 29);
        let record_gaps = completeness
            .as_ref()
            .map(|account| RecordGap::all(account, recently));

        let timeline = Timeline::for_notices(state);
        let mut notices = timeline.notices(names);
        notices.retain(|notice| notice.is_shown_to(inquiry.member));

        // `althing leases` reports what can't be read.
        let points = EnforcementPoints::of(node);
        let confirmations = points.recent_stops(authorizer);
        let is_own = inquiry.access == Access::Own;
        let has_lost_lease = is_own
            && points
                .leases()
                .is_ok_and(|leases| leases.iter().any(OpenLease::needs_operator));
        let has_silent_machine = is_own
            && confirmations
                .iter()
                .any(|stop| stop.members.needs_attention())
            && points.other_machines().is_ok_and(|machines| {
                machines
                    .iter()
                    .any(|machine| !machine.unreported.is_empty())
            });

        // The server logs a file that it can't read.
        let mail_failures = match MailLog::read(ledger_dir(node)) {
            Ok(log) if is_own => log.failures,
            _ => Vec::new(),
        };

        Ok(Self {
            inquiry,
            has_lost_lease,
            has_silent_machine,
            mail_failures,
            expiring_tokens: if is_own { inquiry.expiring_tokens } else { &[] },
            authorizer,
            timeline,
            notices,
            conflicts: open_conflicts(state, names),
            not_switched_off,
            unauthorized,
            unjudged,
            refused_batches: inquiry
                .uses
                .and_then(|uses| uses.ok()?.refused_batches(state.at)),
            completeness,
            record_gaps: record_gaps.unwrap_or_default(),
            pending_stops: PendingStop::all(node, &report)?,
            node: report,
            blocks: blocks::visible(authorizer, inquiry.access),
            confirmations,
            health: authorizer.health(),
            dropped: authorizer.dropped(),
        })
    }

    /// Whether anything is wrong, stopped or waiting. Past decisions and running work are only information.
    pub fn needs_attention(&self) -> bool {
        !self.alerts().is_empty()
            || !self.conflicts.is_empty()
            || !self.unauthorized.is_empty()
            || !self.unjudged.is_empty()
            || self
                .confirmations
                .iter()
                .any(ConfirmedStop::is_still_running)
            || self.notices.iter().any(|notice| !self.is_moot(notice))
    }

    /// Whether a notice is about a vote that can't pass, and that nobody has to propose again.
    fn is_moot(&self, notice: &Notice) -> bool {
        let Inquiry { state, names, .. } = self.inquiry;
        match (notice.topic, state.proposals.get(notice.proposal_id)) {
            (Topic::Vote, Some(vote)) => is_outgrown(state, vote),
            (Topic::ProposeAgain, Some(vote)) => names.is_cancelled(&vote.content.action),
            _ => false,
        }
    }

    /// Whether the unrecorded statements are merely waiting. Otherwise the host has answered and left them out.
    fn is_keeping(&self) -> bool {
        self.inquiry.is_out_of_touch
            || self.health.problem().is_some()
            || self.node.awaits_replicas
            || self.health.role() == Role::ClusterNode
    }
}

/// Accounts for the installation's records. It names no member, whose anchors might be those of another machine.
fn completeness(
    node: &Node,
    authorizer: &Authorizer,
    inquiry: Inquiry<'_>,
) -> Result<Option<Completeness>, RecordsError> {
    let Some(uses) = inquiry.uses else {
        return Ok(None);
    };
    let log = RecordLog::at(ledger_dir(node));
    let mut account = log.completeness(authorizer.state(), &[], None, uses.ok())?;
    log.count_spool(inquiry.state_directory, &mut account);
    Ok((account != Completeness::default()).then_some(account))
}
