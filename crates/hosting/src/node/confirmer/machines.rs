//! A member's other machines that can run models: its enrolled installations, and the replicas that follow this one
//! with a token. The member is confirmed only once each of them has reported on a stop, or has been retired.

use std::collections::BTreeSet;
use std::io;

use serde::Serialize;
use uuid::Uuid;

use crate::node::confirmations::identity::id_from;
use crate::node::confirmations::identity::is_database_id;
use crate::node::confirmations::progress::ConfirmationProgress;
use crate::node::confirmer::ConfirmationSigner;
use crate::node::confirmer::StopConfirmer;
use crate::node::{EnforcementPoints, NodeError};
use crate::protocol::leases::{
    Lease, LeaseToken, ListedReplica, Point, ReplicaReport, SILENT_REPLICA, Stop,
};
use crate::protocol::role::Reason;
use crate::protocol::versions::{OLDEST_PEER, needs_upgrade};
use crate::store::confirmations::ENROLMENTS;
use crate::store::installation::roster::ReplicaId;
use crate::store::{leases, listed_replicas};
use althing::authorization::Authorizer;
use althing::internal::confirmation::Confirmation;
use althing::{ProposalId, Timestamp};

/// A machine that has to report on this member's stops.
#[derive(Debug, Clone, Serialize)]
pub struct OtherMachine {
    /// The id to pass to [`EnforcementPoints::retire`].
    pub id: Uuid,
    /// True if it has the member's machine key, and so signs its own confirmations.
    pub signs: bool,
    /// True if it stands for all of the member's machines on a database, which never report.
    pub is_database: bool,
    /// When it last enrolled or reported on a recent stop, if it signs. It never tells the group its name.
    pub last_signed_at: Option<Timestamp>,
    /// The name of a replica's machine.
    pub name: Option<String>,
    /// The name of a replica's token.
    pub token: Option<String>,
    /// Its version, if that is too old for its leases to count. It may then be a wrapper, too.
    pub outdated_version: Option<String>,
    /// The recent stops that it has not reported on.
    pub unreported: Vec<ProposalId>,
}

impl OtherMachine {
    /// Returns whether it owes a report, and could still make one.
    #[must_use]
    pub const fn is_overdue(&self) -> bool {
        !self.is_database && !self.unreported.is_empty()
    }
}

impl EnforcementPoints<'_> {
    /// Stores the leases in a client's request, and lists the client if it is a replica. `clocks` are as for
    /// [`hold`](Self::hold).
    pub fn receive(
        &self,
        client: Option<&ReplicaId>,
        token: Option<&LeaseToken>,
        leases: &[Lease],
        report: Option<&ReplicaReport>,
        clocks: Option<(Timestamp, Timestamp)>,
    ) -> Result<(), NodeError> {
        // Other holders would run on after a refusal, and without a lease. So would a wrapper that is only renewing.
        let heeds_refusal = |lease: &Lease| {
            matches!(lease.point, Point::Run | Point::Mcp)
                && lease.term_ms.is_some()
                && leases::known(self.node.directory.dir(), lease.id).is_none()
        };
        if leases.iter().any(heeds_refusal) {
            self.ensure_listed()?;
        }
        for lease in leases {
            self.hold_for_client(lease.clone(), clocks, token)?;
        }

        // Any other client is a wrapper. It asks this server for every decision, so it can't miss a stop.
        let Some(report) = report else {
            return Ok(());
        };
        let dir = self.node.directory.dir();
        listed_replicas::update(dir, report.id, |replica| {
            describe(replica, client, leases);
            replica.outdated_version = None;
            replica.stops.clone_from(&report.stops);
        })?;

        // An upgraded replica sends the leases that were refused, and its report now stands for them.
        for machine in BTreeSet::from_iter(leases.iter().map(|lease| &lease.machine)) {
            let former = id_without_report(client, machine);
            if listed_replicas::get(dir, former)?.is_some() {
                listed_replicas::remove(dir, former)?;
            }
        }
        Ok(())
    }

    /// Refuses the leases of a client that runs `version`, if that is too old. The client's processes run on
    /// regardless, so it is listed as a machine that owes a report on every stop.
    pub fn check_version(
        &self,
        version: &str,
        client: Option<&ReplicaId>,
        leases: &[Lease],
        report: Option<&ReplicaReport>,
    ) -> Result<(), NodeError> {
        if !needs_upgrade(version) {
            return Ok(());
        }

        let id = match report {
            // A replica keeps this id when it is upgraded.
            Some(report) => Some(report.id),
            None => (leases.first()).map(|lease| id_without_report(client, &lease.machine)),
        };
        if let Some(id) = id {
            self.node.confirmations.begin_confirming();
            listed_replicas::update(self.node.directory.dir(), id, |replica| {
                describe(replica, client, leases);
                replica.outdated_version = Some(version.to_owned());
            })?;
        }
        Err(Reason::OutdatedClient.because(format!(
            "upgrade required: this server takes leases from version {OLDEST_PEER} on, and the client runs {version}"
        )))
    }

    /// The machines that have to report on this member's stops, besides this one.
    pub fn other_machines(&self) -> Result<Vec<OtherMachine>, NodeError> {
        let authorizer = self.node.directory.ledger.authorizer()?;
        let stops = Stop::recent(&authorizer);
        let unreported = |is_awaited: &dyn Fn(&Stop) -> bool| {
            stops
                .iter()
                .filter(|stop| is_awaited(stop))
                .map(|stop| stop.proposal)
                .collect()
        };

        let mut machines = Vec::new();
        if let Some(signer) = self
            .node
            .confirmer
            .signer(authorizer.state(), &self.node.confirmations.progress()?)
        {
            for (id, enrolment) in signer.ever_signed(ENROLMENTS) {
                if id == signer.installation || enrolment.since.is_none() {
                    continue;
                }
                let is_awaited = |stop: &Stop| {
                    let count = signer
                        .statements(stop.proposal)
                        .remove(&id)
                        .and_then(|report| report.stop);
                    enrolment.enrols_for(stop.entry)
                        && count.is_none_or(|count| count.decided_at < stop.at)
                };
                let reports = stops
                    .iter()
                    .filter_map(|stop| signer.statements(stop.proposal).remove(&id));
                machines.push(OtherMachine {
                    id,
                    signs: true,
                    is_database: is_database_id(id, authorizer.state().ledger),
                    last_signed_at: reports.map(|report| report.at).chain([enrolment.at]).max(),
                    name: None,
                    token: None,
                    outdated_version: None,
                    unreported: unreported(&is_awaited),
                });
            }
        }

        for (id, replica) in listed_replicas::load(self.node.directory.dir())? {
            if replica.retired_at.is_none() {
                machines.push(OtherMachine {
                    id,
                    signs: false,
                    is_database: false,
                    last_signed_at: None,
                    unreported: unreported(&|stop| replica.is_awaited(stop)),
                    name: replica.machine,
                    token: replica.token,
                    outdated_version: replica.outdated_version,
                });
            }
        }
        Ok(machines)
    }

    /// The installations that this one was restored from, and that still have to report on every stop.
    pub fn unretired_originals(&self) -> Result<Vec<Uuid>, NodeError> {
        let originals = self.node.confirmations.progress()?.restored_from;
        if originals.is_empty() {
            return Ok(Vec::new());
        }
        let machines = self.other_machines()?.into_iter().map(|machine| machine.id);
        Ok(machines.filter(|id| originals.contains(id)).collect())
    }

    /// Declares that another of the member's machines is gone, together with everything that it ran.
    pub fn retire(&self, machine: Uuid) -> Result<(), NodeError> {
        let authorizer = self.node.directory.ledger.authorizer()?;
        if listed_replicas::get(self.node.directory.dir(), machine)?.is_some() {
            let retire = |replica: &mut ListedReplica| replica.retired_at = Some(authorizer.now());
            return Ok(listed_replicas::update(
                self.node.directory.dir(),
                machine,
                retire,
            )?);
        }
        self.node.confirmations.change_progress(|progress| {
            match self.node.confirmer.signer(authorizer.state(), progress) {
                Some(mut signer) => Ok(signer.retire(machine, &authorizer, progress)?),
                None => Ok(()),
            }
        })
    }
}

/// The id under which an outdated client is listed if it sends none.
fn id_without_report(client: Option<&ReplicaId>, machine: &str) -> Uuid {
    let key = client.map(ReplicaId::key).unwrap_or_default();
    id_from(&format!("{key} {machine}"))
}

/// Notes what a request says about the machine that sent it.
fn describe(replica: &mut ListedReplica, client: Option<&ReplicaId>, leases: &[Lease]) {
    replica.retired_at = None;
    if let Some(lease) = leases.iter().find(|lease| !lease.is_recorded_call()) {
        replica.machine = Some(lease.machine.clone());
    }
    if let Some(ReplicaId::Token { name, .. }) = client {
        replica.token = Some(name.clone());
    }
}

impl ConfirmationSigner<'_> {
    /// Finishes another installation's reports in its name, and ends its enrolment.
    pub(super) fn retire(
        &mut self,
        installation: Uuid,
        authorizer: &Authorizer,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        let Some(enrolment) = self.ever_signed(ENROLMENTS).remove(&installation) else {
            return Ok(());
        };
        for stop in Stop::recent(authorizer) {
            let known = self.ever_signed(stop.proposal).remove(&installation);
            let is_silent = known.is_none() && enrolment.enrols_for(stop.entry);
            let mut report = known.unwrap_or(Confirmation {
                installation,
                ..self.blank()
            });
            let count = report
                .stop
                .get_or_insert_with(|| stop.count(&[], stop.start(None), authorizer));

            // It is unknown what a machine that never reported was running, so it counts as one point.
            let has_silent_replica = count.others.remove(&SILENT_REPLICA);
            count.running = count
                .running
                .saturating_add(u32::from(is_silent || has_silent_replica));
            let open = count
                .running
                .saturating_sub(count.stopped)
                .saturating_sub(count.outlasted);
            if open > 0 {
                count.lost = 0;
                stop.count_retired(count, open, authorizer.now(), self.state);
                self.sign(report, progress)?;
            }
        }

        self.sign(
            Confirmation {
                since: None,
                ..enrolment
            },
            progress,
        )?;
        self.sign_again(installation, progress)
    }
}

impl StopConfirmer {
    /// The listed replicas. A retired one is forgotten once no recent stop counts it.
    pub(super) fn listed_replicas(
        &self,
        authorizer: &Authorizer,
    ) -> io::Result<Vec<ListedReplica>> {
        let mut listed = Vec::new();
        for (id, replica) in listed_replicas::load(self.directory.dir())? {
            if replica
                .retired_at
                .is_some_and(|at| !Stop::is_recent(at, &authorizer.view().state))
            {
                listed_replicas::remove(self.directory.dir(), id)?;
            } else {
                listed.push(replica);
            }
        }
        Ok(listed)
    }
}
