//! The status that the terminal, `/v1/status`, *Today*, mail and the metrics all share.
//!
//! [`Status::of`] gathers what one reader may know, and [`Status::agenda`] decides what each channel shows of it.
//! The channels only lay that out.

mod activity;
mod after_stop;
mod agenda;
mod alerts;
mod document;
mod forecast;
mod interruption;
mod overdue;
mod pending;
mod revoked;
mod sentences;
mod shared_use;
mod spare;
mod stopped;
mod subject;
mod token;
mod waking;
mod work;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use uuid::Uuid;

use crate::mail::{MailFailure, MailLog};
use crate::situation::Situation;
use crate::webhook::StuckWebhook;
use crate::{Access, blocks};
use althing::authorization::{Block, DroppedDecision, Fault, Health, Permission, Role};
use althing::internal::records::{Finding, day_before};
use althing::records::{Completeness, RecordLog, RecordsError, RefusedBatches, UseCounts};
use althing::rules::state::ProposalState;
use althing::{NodeId, ProposalId, Subject};
use althing_hosting::internal::{
    AbandonedDatabase, ConfirmedStop, EnforcementPoints, HostAbsence, OtherMachine, Replication,
    WaitingWrapper,
};
use althing_hosting::{NodeError, NodeReport};
use althing_views::evidence::{EvidenceSummary, open_conflicts};
use althing_views::model::notices::{Notice, Topic};
use althing_views::model::refusals::RefusedRequests;
use althing_views::model::switch_off::StoppedUse;
use althing_views::model::timeline::Timeline;
use althing_views::uses::{UnauthorizedUse, UnjudgedCalls};
use althing_views::wording::shared_use::use_of_grant;
use althing_views::wording::vocabulary::Vocabulary;

pub use agenda::{Agenda, AgendaItem};
pub use alerts::Alert;
pub use document::{RefusalView, StatusDocument};
pub use interruption::{Cause, Interruption, new_token};
pub use overdue::{OverdueStop, has_ended};
pub use pending::PendingStop;
pub use sentences::{advice_on, cause_of_wait};
pub use stopped::Stopped;
pub use subject::SubjectStatus;
pub use token::{Credentials, ExpiringToken, certificate_warning};
pub use waking::{Channels, WakingChannel};
pub(crate) use work::LocalWork;

/// Who is asking for the status, and the context that the caller supplies.
pub struct Inquiry<'a> {
    pub vocabulary: Vocabulary<'a>,
    /// The member whose vote is "your vote".
    pub member: Option<NodeId>,
    pub access: Access,
    pub credentials: Credentials,
    /// Where the Python package keeps the records that it has not delivered.
    pub state_directory: Option<&'a Path>,
    /// True if this process has not asked the host, or got no usable answer.
    pub is_out_of_touch: bool,
}

pub struct Status<'a> {
    pub situation: &'a Situation<'a>,
    pub member: Option<NodeId>,
    pub is_out_of_touch: bool,
    pub timeline: Timeline<'a>,
    notices: Vec<Notice>,
    pub conflicts: Vec<EvidenceSummary>,
    pub node: NodeReport,
    pub blocks: Vec<Block>,
    pub not_switched_off: Vec<StoppedUse>,
    pub confirmations: Vec<ConfirmedStop>,
    pub overdue_stops: Vec<OverdueStop>,
    pub pending_stops: Vec<PendingStop>,
    /// True if the pending stops wait for the time to be confirmed.
    awaits_time: bool,
    pub health: Health,
    pub host_absence: Option<HostAbsence>,
    dropped: Vec<DroppedDecision>,
    /// The work that other installations report down.
    outages_elsewhere: Vec<Interruption>,
    pub own: OwnFacts<'a>,
}

/// What only the installation's own users may know. Other readers get at most the outages.
#[derive(Default)]
pub struct OwnFacts<'a> {
    records: Option<&'a UseCounts>,
    pub unauthorized: Vec<UnauthorizedUse>,
    pub unjudged: Vec<UnjudgedCalls>,
    /// The findings of the last 30 days about calls around a stop; `None` if the records were not read.
    pub around_stops: Option<Vec<Finding>>,
    refused_batches: Option<RefusedBatches>,
    /// `None` if there is nothing to count.
    pub completeness: Option<Completeness>,
    record_gaps: Vec<Finding>,
    /// The subjects of the leases that only an operator can end.
    lost_leases: Vec<Subject>,
    has_too_many_leases: bool,
    has_silent_machine: bool,
    is_retired: bool,
    unretired_originals: Vec<Uuid>,
    unretired_database: Option<Uuid>,
    /// The installations that this server may have replaced.
    predecessors: Vec<OtherMachine>,
    work: Arc<LocalWork>,
    /// The work in use that will stop unless somebody acts.
    endings: Vec<Interruption>,
    outages: Vec<Interruption>,
    /// The work that a revocation has ended.
    revoked_work: Vec<Interruption>,
    unserved_address: Option<String>,
    has_second_server: bool,
    abandoned_database: Option<AbandonedDatabase>,
    /// The host that signed two histories, and the file that proves it.
    unrecorded_fork: Option<(NodeId, PathBuf)>,
    pub credentials: Credentials,
    mail_failures: Vec<MailFailure>,
    pub stuck_webhook: Option<StuckWebhook>,
}

impl<'a> Status<'a> {
    pub fn of(situation: &'a Situation<'a>, inquiry: Inquiry<'_>) -> Result<Self, NodeError> {
        let Situation {
            node,
            authorizer,
            state,
            names,
            ..
        } = situation;
        let mut report = node.report()?;
        let pending_stops = PendingStop::all(node, &report);

        let timeline = match &situation.subject {
            Some(subject) => Timeline::for_system(state, subject),
            None => Timeline::for_notices(state),
        };
        let mut notices = timeline.notices_for(names, inquiry.member);
        // The ledger still shows the vote on a pending stop as open, but nobody has to vote on it any more.
        for stop in pending_stops.iter().filter(|stop| stop.is_in_force()) {
            notices.retain(|notice| {
                let vote = state.proposals.get(notice.proposal_id);
                !vote.is_some_and(|vote| stop.is_ahead_of(vote))
            });
        }

        let points = EnforcementPoints::of(node);
        let confirmations = match &situation.subject {
            // This installation receives no confirmations, so every member would wrongly appear silent.
            _ if !points.receives_confirmations(authorizer.state()) => Vec::new(),
            _ if situation.lacks_confirmations() => Vec::new(),
            Some(subject) => points.recent_stops_of(authorizer, subject),
            None => points.recent_stops(authorizer),
        };
        let mut own = match inquiry.access {
            Access::Own => {
                notices.retain(|notice| !work::is_unwanted(notice, situation));
                OwnFacts::of(situation, &inquiry, &confirmations)
            }
            Access::Member | Access::Foreign => {
                report.outbox.clear();
                OwnFacts {
                    outages: situation.outages(inquiry.access),
                    ..OwnFacts::default()
                }
            }
        };

        let outages_elsewhere = situation.outages_elsewhere();
        let is_reported = |grant| {
            !situation.claims_on(&[grant], inquiry.access).is_empty()
                || outages_elsewhere.iter().any(|it| it.grant == grant)
        };
        spare::mark(&mut notices, &own.work, &is_reported, &timeline);
        name_users(&mut notices, situation, inquiry.access);
        own.endings = own.work.endings(&timeline, &notices, &own.credentials);

        let mut interruptions = own.outages.iter_mut().chain(&mut own.endings);
        if let Some(first) = interruptions.find(|it| it.is_due_to_vote()) {
            first.suggests_sharing = situation.could_share_use();
        }

        let health = authorizer.health();
        let mut host_absence = None;
        if [Fault::Unreachable.name(), "stale"].contains(&health.state()) {
            host_absence = Replication::of(node).host_absence(authorizer.state());
        }

        Ok(Self {
            situation,
            member: inquiry.member,
            is_out_of_touch: inquiry.is_out_of_touch,
            timeline,
            notices,
            conflicts: open_conflicts(state, names),
            not_switched_off: situation.not_switched_off(),
            awaits_time: !pending_stops.is_empty() && Replication::of(node).doubts_clock(),
            pending_stops,
            node: report,
            blocks: blocks::visible(authorizer, inquiry.access),
            overdue_stops: OverdueStop::among(&confirmations, situation),
            confirmations,
            health,
            host_absence,
            dropped: authorizer.dropped(),
            outages_elsewhere,
            own,
        })
    }

    /// The recent refusals at this installation. They are not alerts, because a gate that refuses is doing its job.
    pub fn refusals(&self, only: Option<&Subject>) -> Vec<RefusedRequests> {
        match self.own.records {
            Some(records) => RefusedRequests::all(self.situation.authorizer, records, only),
            None => Vec::new(),
        }
    }

    /// The wrappers that are waiting although their subject may run. Each is an outage that the group did not decide.
    fn held_down(&self) -> impl Iterator<Item = &WaitingWrapper> {
        self.own.work.waiting.iter().filter(|wrapper| {
            let standing = self
                .situation
                .authorizer
                .standing(wrapper.kind, &wrapper.subject);
            let is_revoked = self
                .confirmations
                .iter()
                .any(|stop| waits_after(wrapper, stop.proposal));
            standing.permission != Permission::Denied && !is_revoked
        })
    }

    /// The wrappers that wait for a new grant since this revocation of their own.
    pub fn waiting_after(&self, revocation: ProposalId) -> impl Iterator<Item = &WaitingWrapper> {
        self.own
            .work
            .waiting
            .iter()
            .filter(move |it| waits_after(it, revocation))
    }

    /// The work in use here that an open vote would stop.
    pub fn endings_by(&self, vote: ProposalId) -> impl Iterator<Item = &Interruption> {
        self.own
            .endings
            .iter()
            .filter(move |work| work.cause == Cause::Vote(vote))
    }

    /// Whether a pending stop is ahead of the ledger's record of `vote`, so that the ledger's tally would mislead.
    pub fn is_outdated(&self, vote: &ProposalState) -> bool {
        self.pending_stops.iter().any(|stop| stop.is_ahead_of(vote))
    }

    /// Whether signed statements that are not in the ledger are only waiting to be delivered or recorded. If false, the
    /// host has answered and left them out.
    fn is_keeping(&self) -> bool {
        self.is_out_of_touch
            || self.health.problem().is_some()
            || self.node.awaits_replicas
            || self.awaits_time
            || self.health.role() == Role::ClusterNode
    }
}

impl<'a> OwnFacts<'a> {
    fn of(situation: &'a Situation<'a>, inquiry: &Inquiry<'_>, stops: &[ConfirmedStop]) -> Self {
        let Situation {
            node, authorizer, ..
        } = situation;

        // Read errors are ignored here, because `althing leases` and the server's log report them.
        let points = EnforcementPoints::of(node);
        let work = Arc::clone(situation.work());
        let lost = work.leases.iter().filter(|it| it.needs_operator);
        let lost_leases = lost.map(|it| it.lease.subject.clone()).collect();

        // What a server has stored about itself outlasts it.
        let mut credentials = inquiry.credentials.clone();
        if !points.has_server() {
            credentials.certificate_end = None;
            credentials.channels = None;
        }
        let state = authorizer.state();
        let has_colleagues = state.members.iter().nth(1).is_some();
        if !has_colleagues || credentials.channels.is_some() && node.own_member(state).is_none() {
            credentials.channels = None;
        }

        let is_open =
            |stop: &ConfirmedStop| stop.members.needs_attention() || !stop.on_databases.is_empty();
        let has_silent_machine = stops.iter().any(is_open)
            && (points.other_machines())
                .is_ok_and(|machines| machines.iter().any(OtherMachine::is_overdue));

        Self {
            lost_leases,
            has_too_many_leases: points.is_full().unwrap_or_default(),
            has_silent_machine,
            is_retired: points.stays_retired(authorizer.state()),
            unretired_originals: points.unretired_originals().unwrap_or_default(),
            unretired_database: points.unretired_database().unwrap_or_default(),
            predecessors: points.possible_predecessors().unwrap_or_default(),
            outages: work.outages(situation),
            revoked_work: work.revoked(situation),
            work,
            unserved_address: Replication::of(node).unserved_address(authorizer.state()),
            has_second_server: Replication::of(node).has_second_server(),
            abandoned_database: Replication::of(node).abandoned_database(authorizer.state()),
            unrecorded_fork: Replication::of(node).unrecorded_fork(authorizer.state()),
            credentials,
            mail_failures: MailLog::read(situation.dir()).unwrap_or_default().failures,
            stuck_webhook: StuckWebhook::find(situation.dir(), authorizer.view().head.seq),
            ..Self::from_records(situation, inquiry)
        }
    }

    fn from_records(situation: &'a Situation<'a>, inquiry: &Inquiry<'_>) -> Self {
        let state = &situation.state;
        let mut facts = Self::default();
        match situation.records() {
            Ok(records) => {
                facts.records = Some(records);
                facts.unauthorized =
                    UnauthorizedUse::worded(state, &situation.names, inquiry.vocabulary, records);
                facts.unjudged = UnjudgedCalls::all(state.at, records);
                facts.around_stops = Some(records.around_stops(day_before(state.at, 29)));
                facts.refused_batches = records.refused_batches(state.at);
            }
            Err(error) => facts.unauthorized = vec![UnauthorizedUse::unknown(state.at, error)],
        }

        match completeness(situation, inquiry.state_directory) {
            Ok(Some(account)) => {
                // Skipped rows need attention for 30 days, as refused batches do.
                let recently = day_before(situation.authorizer.now(), 29);
                facts.record_gaps = Finding::of_gaps(&account, recently);
                facts
                    .record_gaps
                    .extend(overdue_anchor(situation, &account));
                facts.completeness = Some(account);
            }
            Err(error) if facts.records.is_some() => {
                let unknown = UnauthorizedUse::unknown(state.at, &io::Error::other(error));
                facts.unauthorized.push(unknown);
            }
            Ok(None) | Err(_) => {}
        }

        // The counts of damaged records would mislead, and they can't be anchored.
        let log = RecordLog::at(situation.dir());
        if log.is_damaged() {
            facts.record_gaps = vec![Finding::Damaged];
        } else if log.lacks_key_file() {
            facts.record_gaps.insert(0, Finding::KeysMissing);
        }
        facts
    }
}

/// Dismisses the outages and the revoked work with a lease or grant whose id `is_meant` accepts. Returns whether there
/// were any.
pub fn dismiss_outages(
    situation: &Situation<'_>,
    is_meant: impl Fn(&str) -> bool,
) -> Result<bool, NodeError> {
    let mut outages = situation.work().outages(situation);
    outages.extend(situation.work().revoked(situation));
    outages.retain(|outage| outage.has_id(&is_meant));
    for outage in &outages {
        outage.dismiss(situation)?;
    }
    Ok(!outages.is_empty())
}

/// Makes the notice of an expiry say which members report using the grant.
fn name_users(notices: &mut [Notice], situation: &Situation<'_>, access: Access) {
    for notice in notices.iter_mut().filter(|it| it.topic == Topic::Expiring) {
        let grant = notice.proposal_id;
        let claims = situation.users_of(grant, access);
        if let Some(users) = use_of_grant(&situation.names, grant, &claims) {
            notice.detail = format!("{users} {}", notice.detail);
        }
    }
}

fn waits_after(wrapper: &WaitingWrapper, revocation: ProposalId) -> bool {
    let revoked_by = wrapper.ended_grant.and_then(|ended| ended.revoked_by);
    revoked_by == Some(revocation) && wrapper.approved_files.is_none()
}

fn overdue_anchor(situation: &Situation<'_>, account: &Completeness) -> Option<Finding> {
    // Records that can't be read have an alert of their own.
    let log = RecordLog::at(situation.dir());
    let finding = log.not_anchored(account, situation.authorizer.now());
    finding.ok()?.filter(|finding| !finding.is_routine())
}

/// Checks how complete the installation's records are. Its member's anchors might come from another machine, so they
/// count only for what a restore has lost.
fn completeness(
    situation: &Situation<'_>,
    state_directory: Option<&Path>,
) -> Result<Option<Completeness>, RecordsError> {
    let log = RecordLog::at(situation.dir());
    let state = situation.authorizer.state();
    let mut account = log.completeness(state, &[], None, situation.records().ok())?;
    log.count_lost(state, || situation.node.own_member(state), &mut account)?;
    log.count_spool(state_directory, &mut account);
    Ok((account != Completeness::default()).then_some(account))
}
