//! Signs and stores an installation's enrolment, and its reports on stops.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::iter::once;
use std::sync::atomic::Ordering::Relaxed;

use uuid::Uuid;

use crate::node::confirmations::identity::Identity;
use crate::node::confirmations::progress::ConfirmationProgress;
use crate::node::confirmer::StopConfirmer;
use crate::protocol::leases::Stop;
use crate::store::confirmations::{ConfirmationStore, ENROLMENTS, is_valid};
use althing::authorization::{Authorizer, Fault, Role};
use althing::internal::confirmation::{Confirmation, PointCount};
use althing::internal::files;
use althing::records::{EventKind, RecordEvent};
use althing::{Digest, NodeId, ProposalId, State, Timestamp};

/// Signs one member's confirmations during one round.
pub(super) struct ConfirmationSigner<'a> {
    pub(super) confirmer: &'a StopConfirmer,
    pub(super) state: &'a State,
    pub(super) member: NodeId,
    pub(super) installation: Uuid,
    pub(super) store: ConfirmationStore,
}

impl ConfirmationSigner<'_> {
    /// The member's latest valid statements on a stop, by installation.
    pub(super) fn statements(&self, stop: ProposalId) -> BTreeMap<Uuid, Confirmation> {
        let names = self.store.names_by(self.member, stop);
        let mut own = self
            .confirmer
            .confirmations
            .verified(&self.store, names, self.state);
        own.retain(|statement| statement.member == self.member);
        own.into_iter().map(|it| (it.installation, it)).collect()
    }

    /// As [`statements`](Self::statements), with those under the member's earlier keys. They were verified on arrival,
    /// and an installation that has not signed again since a rotation may still be running.
    pub(super) fn ever_signed(&self, stop: ProposalId) -> BTreeMap<Uuid, Confirmation> {
        let names = self.store.names_by(self.member, stop);
        let own = names.filter_map(|name| {
            // Those under the current key are cached.
            let mut current =
                self.confirmer
                    .confirmations
                    .verified(&self.store, once(name), self.state);
            current
                .pop()
                .or_else(|| Some(self.store.read(name)?.content().clone()))
        });
        own.map(|it| (it.installation, it)).collect()
    }

    pub(super) fn blank(&self) -> Confirmation {
        Confirmation {
            at: Timestamp::EARLIEST,
            installation: self.installation,
            ledger: self.state.ledger,
            member: self.member,
            since: None,
            stop: None,
        }
    }

    /// Signs and stores a confirmation, and queues its record. On entry, `content.at` is the date of the statement that
    /// it replaces.
    pub(super) fn sign(
        &mut self,
        mut content: Confirmation,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        content.at = content.at.next().max(self.confirmer.directory.ledger.now());
        let signed = self
            .confirmer
            .peers
            .sign(self.member, self.state, content.clone());
        let signed = signed.ok_or_else(|| io::Error::other("the machine key can't sign"))?;
        if !self
            .store
            .admit(&signed, self.state, None, |_| Vec::new())?
        {
            return Ok(());
        }

        self.store.sync()?;
        self.confirmer.has_news.store(true, Relaxed);
        // An installation without records must not start a second log under its member's name.
        let has_records = self
            .confirmer
            .directory
            .dir()
            .join("records/ledger")
            .exists();
        if let Some(count) = content
            .stop
            .filter(|count| count.running > 0 || has_records)
        {
            let hash = Digest::of(signed.statement.as_str().as_bytes());
            let basis = if count.is_declared() {
                ", by an operator's word"
            } else {
                ""
            };
            let detail = format!(
                "{} of {} points have ended{basis}; {hash}",
                count.stopped, count.running
            );
            let start = progress.start_of(count.proposal, count.decided_at);
            let ahead_ms = start.map(|start| start.clock_ahead / 1_000);
            let event = RecordEvent::new(EventKind::Confirmed, content.at)
                .with_detail(detail)
                .with_decision(count.proposal)
                .with_clock_ahead_ms(ahead_ms.filter(|millis| *millis != 0));
            progress.unrecorded.push(event);
            progress.last_signed_at = Some(content.at);
        }
        Ok(())
    }

    /// Signs this installation's statements again after a key rotation, because only the current key counts.
    pub(super) fn follow_rotation(
        &mut self,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        let member = self.state.members.get(self.member);
        let key = member.and_then(|member| Some(member.head_key()?.fingerprint()));
        if progress.key.is_some() && progress.key != key {
            // A retired installation can't sign again itself, so do it here, or its reports would vanish.
            let mut retired = self.ever_signed(ENROLMENTS);
            retired.retain(|_, enrolment| enrolment.since.is_none());
            for installation in retired.into_keys().chain([self.installation]) {
                self.sign_again(installation, progress)?;
            }
        }
        (progress.key, progress.member) = (key, Some(self.member));
        Ok(())
    }

    /// Signs an installation's statements that are still under an earlier key.
    pub(super) fn sign_again(
        &mut self,
        installation: Uuid,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        let stops = self.state.proposals.passed_stops();
        let slot = format!("{}.{installation}", self.member.digest());
        let names = stops
            .chain([ENROLMENTS])
            .flat_map(|stop| self.store.names_of(stop));
        let own = names.filter(|name| name.contains(&slot));
        let mut own: Vec<_> = own.filter_map(|name| self.store.read(name)).collect();
        own.retain(|signed| !is_valid(signed, self.state));
        (own.iter()).try_for_each(|signed| self.sign(signed.content().clone(), progress))
    }

    pub(super) fn enrol(&mut self, progress: &mut ConfirmationProgress) -> io::Result<()> {
        self.leave_retired_id(progress);
        let known = self.statements(ENROLMENTS).remove(&self.installation);
        let known = known.unwrap_or_else(|| self.blank());
        if known.since.is_some() {
            return Ok(());
        }
        let since = Some(self.state.entries);
        self.supersede_reports(Confirmation { since, ..known }, progress)
    }

    /// Withdraws the installation's reports on pending stops by enrolling again (CONF-2).
    fn withdraw(&mut self, progress: &mut ConfirmationProgress) -> io::Result<()> {
        match self.ever_signed(ENROLMENTS).remove(&self.installation) {
            Some(enrolment) => self.supersede_reports(enrolment, progress),
            // Its first lease will enrol it, which has the same effect.
            None => Ok(()),
        }
    }

    /// Replaces this installation's report on a stop with one that names no decision, and so confirms nothing (CONF-1).
    pub(super) fn void(
        &mut self,
        stop: ProposalId,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        let Some(mut known) = self.ever_signed(stop).remove(&self.installation) else {
            return Ok(());
        };
        known.stop = known.stop.map(|count| PointCount {
            decided_at: Timestamp::EARLIEST,
            last_stopped_at: None,
            lost: 0,
            outlasted: 0,
            running: 0,
            stopped: 0,
            within_ms: None,
            ..count
        });
        self.sign(known, progress)
    }

    /// Signs an enrolment that is dated after all of this installation's recent reports, even if the clock has been set
    /// back.
    fn supersede_reports(
        &mut self,
        mut enrolment: Confirmation,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        let reports = progress.reported.iter();
        let reports = reports.filter_map(|stop| self.ever_signed(*stop).remove(&self.installation));
        enrolment.at = reports.fold(enrolment.at, |at, report| at.max(report.at));
        self.sign(enrolment, progress)
    }

    /// Brings this installation's identity, key and enrolment up to date, and then signs its count for each stop.
    pub(super) fn report_all(
        &mut self,
        stops: &[Stop],
        counts: Vec<PointCount>,
        must_enrol: bool,
        authorizer: &Authorizer,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        self.succeed_original(authorizer, progress)?;
        self.follow_rotation(progress)?;

        let recent: BTreeSet<_> = stops.iter().map(|stop| stop.proposal).collect();
        // A reported stop that no longer exists was ended by a changed vote or by `unblock --dropped`. Its points may
        // run again, so the report has to be withdrawn.
        let has_lapsed = |id: &ProposalId| Stop::ids(authorizer).all(|stop| stop != *id);
        if (&progress.reported - &recent).iter().any(has_lapsed) {
            self.withdraw(progress)?;
        }
        if must_enrol {
            self.enrol(progress)?;
        }

        progress.reported = recent;
        for (stop, count) in stops.iter().zip(counts) {
            for installation in self.reporting_ids(stop, progress) {
                self.report(installation, stop, count.clone(), progress)?;
            }
        }
        Ok(())
    }

    /// Signs this installation's count for a stop, unless its last report already says the same.
    fn report(
        &mut self,
        installation: Uuid,
        stop: &Stop,
        mut count: PointCount,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        let mut others = self.ever_signed(ENROLMENTS);
        let enrolment = others.remove(&installation);
        // A retired installation stays named if it has a report, so that a receipt can't leave that report out.
        let reports = self.ever_signed(stop.proposal);
        others.retain(|id, other| {
            other.enrols_for(stop.entry) || other.since.is_none() && reports.contains_key(id)
        });
        count.others.extend(others.into_keys());

        let count = Some(count);
        let known = self.statements(stop.proposal).remove(&installation);
        let mut known = known.unwrap_or(Confirmation {
            installation,
            ..self.blank()
        });
        let enrolled_at = enrolment.filter(|_| stop.entry.is_none()).map(|it| it.at);
        if known.stop == count && enrolled_at < Some(known.at) {
            return Ok(());
        }
        known.at = known.at.max(enrolled_at.unwrap_or(known.at));

        if stop.entry.is_none() {
            // A pending stop denies from the moment at which its marker has a name, which a crash could still undo.
            files::sync_dir(self.confirmer.directory.dir())?;
        }
        let stop = count;
        self.sign(Confirmation { stop, ..known }, progress)
    }
}

impl StopConfirmer {
    /// Returns `None` if this installation must not confirm: it is a copy or one of a database's machines, and so does not
    /// know what the member's other machines run, or it is waiting after a restore, or it has moved.
    pub(super) fn signer<'a>(
        &'a self,
        state: &'a State,
        progress: &ConfirmationProgress,
    ) -> Option<ConfirmationSigner<'a>> {
        if self.is_on_database() || self.directory.role() == Role::Copy {
            return None;
        }
        if self.directory.local().has(Fault::Restored) || self.directory.local().has(Fault::Moved) {
            return None;
        }
        Some(ConfirmationSigner {
            confirmer: self,
            state,
            member: self.directory.own_member(state)?,
            installation: Identity::of(self.directory.dir(), progress)?.id,
            store: ConfirmationStore::open(self.directory.dir()),
        })
    }
}
