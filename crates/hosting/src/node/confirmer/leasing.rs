//! Taking leases from enforcement points, and showing them to the operator.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::Ordering::Relaxed;

use serde::Serialize;
use uuid::Uuid;

use crate::changes::Changes;
use crate::node::NodeError;
use crate::node::facades::EnforcementPoints;
use crate::protocol::leases::{Lease, LeaseToken, Point, Stop, Stored, WaitingWrapper, Work};
use crate::store::denied_starts;
use crate::store::leases::{self, MAX_LEASES, RENEWAL};
use crate::time::difference;
use althing::authorization::{Authorizer, Role};
use althing::internal::records::without_persons;
use althing::internal::side_files::LEASES;
use althing::records::RecordEvent;
use althing::{GrantId, Subject, Timestamp};

/// An enforcement point that has not ended.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct OpenLease {
    /// The start of its id. The whole id would let a reader end it.
    pub id: String,
    /// The kind of enforcement point that holds the lease.
    pub point: Point,
    /// The model or agent.
    pub subject: Subject,
    /// The grant that most recently allowed the work.
    pub grant: Option<GrantId>,
    /// The context of its checks.
    pub context: BTreeMap<String, String>,
    /// The machine's name.
    pub machine: String,
    /// When it started.
    pub started_at: Timestamp,
    /// True if the point no longer renews the lease, so that it is unknown whether it still runs.
    pub lost: bool,
    /// Its last renewal, if it is lost.
    pub lost_since: Option<Timestamp>,
    /// When it expires, if it is lost and has a term.
    pub expires_at: Option<Timestamp>,
}

impl OpenLease {
    /// Returns whether it is lost and has no term, so that only an operator can end it.
    #[must_use]
    pub const fn needs_operator(&self) -> bool {
        self.lost && self.expires_at.is_none()
    }

    fn of(Stored { lease, is_lost, .. }: Stored) -> Self {
        Self {
            expires_at: is_lost.then(|| lease.expires_at()).flatten(),
            lost_since: is_lost.then(|| lease.known_until()),
            id: lease.id.to_string().chars().take(8).collect(),
            point: lease.point,
            subject: lease.subject,
            grant: lease.grant,
            context: lease.context,
            machine: lease.machine,
            started_at: lease.started_at,
            lost: is_lost,
        }
    }
}

impl std::fmt::Display for OpenLease {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let point = format!("{:?}", self.point).to_lowercase();
        match self.point {
            Point::Log => write!(f, "{} in an imported log", self.id)?,
            _ => write!(f, "{} {point} on {}", self.id, self.machine)?,
        }
        if let Some(grant) = self.grant {
            write!(f, ", grant {}", grant.short())?;
        }
        for (key, value) in &self.context {
            write!(f, ", {key}={value}")?;
        }
        if let Some(at) = self.lost_since {
            write!(f, ": lost contact at {at}")?;
        }
        match self.expires_at {
            Some(at) => write!(f, ", expires at {at}"),
            None => Ok(()),
        }
    }
}

impl EnforcementPoints<'_> {
    /// Stores the start, a renewal or the end of a lease. `clocks` are the point's time when it sent the lease and
    /// this installation's when it arrived, if they are different machines.
    pub fn hold(
        &self,
        lease: Lease,
        clocks: Option<(Timestamp, Timestamp)>,
    ) -> Result<(), NodeError> {
        self.hold_for_client(lease, clocks, None)
    }

    /// As [`hold`](Self::hold), for a lease that was sent with `token`.
    pub(super) fn hold_for_client(
        &self,
        mut lease: Lease,
        clocks: Option<(Timestamp, Timestamp)>,
        token: Option<&LeaseToken>,
    ) -> Result<(), NodeError> {
        // A replica forwards leases without their terms, and its models don't depend on its token.
        let token = token.filter(|_| lease.end.is_none() && lease.term_ms.is_some());
        // The point has to keep the lease for the installation that has taken this one's place.
        self.node.writer.check_not_moved()?;
        if let Some(view) = self.node.directory.ledger.last_view() {
            let context = Lease::context_from(&lease.context);
            let kept = without_persons(&context, &view.state, &lease.subject);
            if kept != context {
                lease.context = Lease::pairs(&kept);
            }
        }
        let offset = clocks.map_or(0, |(theirs, own)| difference(own, theirs));
        let now = self.node.directory.ledger.now();
        let last_seen = lease.last_seen.take().map(|at| at.shifted(offset).min(now));

        let file = leases::known(self.node.directory.dir(), lease.id);
        let known = file.as_ref().map(|file| &file.lease);
        if let Some(known) = known {
            (lease.started_at, lease.entry) = (known.started_at, known.entry);
            // A renewal that was still on its way must not bring back a term that its holder has withdrawn.
            lease.term_ms = known.term_ms.and(lease.term_ms);
        } else if self.node.confirmer.lease_count.fetch_add(1, Relaxed) >= MAX_LEASES {
            let message = "this installation has too many leases; run `althing leases`";
            return Err(io::Error::other(message).into());
        } else {
            lease.started_at = lease.started_at.shifted(offset);
            self.node.confirmations.begin_confirming();
        }

        if let Some(mut end) = lease.end.take() {
            if end.is_inferred() {
                lease.last_seen =
                    last_seen.or_else(|| leases::renewed_at(self.node.directory.dir(), lease.id));
            }
            end.at = end.at.shifted(offset).min(now);
            // A replica has worked out from its own records which stop their calls count for.
            if end.is_of_calls() {
                lease.last_seen = last_seen;
            } else {
                end.decision =
                    (self.node.authorizer().ok().filter(|_| end.denied)).and_then(|now| {
                        let stops = Stop::recent(&now).into_iter();
                        let causes = stops.filter(|stop| stop.ends(&lease, end.at, &now));
                        Some(causes.min_by_key(|stop| stop.at)?.proposal)
                    });
            }
            lease.grant = known.map_or(lease.grant, |known| known.grant);
            lease.end = Some(end);
        }
        Ok(leases::store(
            self.node.directory.dir(),
            &lease,
            file.as_ref(),
            token,
            last_seen.unwrap_or(now),
        )?)
    }

    /// Renews the leases whose `renewed_with` is `set`.
    pub fn renew_together(&self, set: Uuid) -> Result<(), NodeError> {
        Ok(leases::renew_together(
            self.node.directory.dir(),
            set,
            self.node.directory.ledger.now(),
        )?)
    }

    /// Notes that the Python package was just told yes, so that the first report on a stop waits for its leases.
    pub fn note_python_yes(&self) -> io::Result<()> {
        leases::note_python_yes(self.node.directory.dir(), self.node.directory.ledger.now())
    }

    /// The points that have not ended: the lost ones first, then by subject and age.
    pub fn leases(&self) -> Result<Vec<OpenLease>, NodeError> {
        self.leases_where(|_| true)
    }

    /// Those of the [`leases`](Self::leases) whose whole ids `is_meant` accepts. Their short ids need not be unique.
    pub fn leases_where(
        &self,
        is_meant: impl Fn(Uuid) -> bool,
    ) -> Result<Vec<OpenLease>, NodeError> {
        let stored = leases::load(self.node.directory.dir(), self.node.directory.ledger.now())?;
        let mut logged = self.logged_points(&stored)?;
        // Only the list has this kind, because earlier releases could not read it in a cleared lease.
        for stored in &mut logged {
            stored.lease.point = Point::Log;
        }
        let all = stored.into_iter().chain(logged);
        let open = all.filter(|stored| stored.lease.end.is_none() && is_meant(stored.lease.id));
        let mut open: Vec<_> = open.map(OpenLease::of).collect();
        open.sort_by_cached_key(|lease| (!lease.lost, lease.subject.clone(), lease.started_at));
        Ok(open)
    }

    /// Ends the lost leases whose ids `is_meant` accepts, and returns their number.
    pub fn clear_leases(&self, is_meant: impl Fn(&str) -> bool) -> Result<usize, NodeError> {
        let mut lost = leases::load(self.node.directory.dir(), self.node.directory.ledger.now())?;
        lost.extend(self.logged_points(&lost)?);
        lost.retain(|stored| stored.is_lost && is_meant(&stored.lease.id.to_string()));
        for stored in &lost {
            leases::clear(
                self.node.directory.dir(),
                stored,
                self.node.directory.ledger.now(),
            )?;
        }
        Ok(lost.len())
    }

    /// The work that runs here, and the last lease of each grant and limits that is still kept.
    pub fn work(&self, authorizer: &Authorizer) -> Result<Vec<Work>, NodeError> {
        let stored = leases::load(self.node.directory.dir(), self.node.directory.ledger.now())?;
        Ok(Work::among(&stored, authorizer))
    }

    /// Returns whether this installation has so many leases that it refuses new ones.
    pub fn is_full(&self) -> Result<bool, NodeError> {
        // Counting the names is much quicker than reading the files.
        if leases::ids(self.node.directory.dir())?.len() < MAX_LEASES {
            return Ok(false);
        }
        let all = leases::load(self.node.directory.dir(), self.node.directory.ledger.now())?;
        Ok(all.iter().filter(|stored| !stored.notes.is_past).count() >= MAX_LEASES)
    }

    /// Ends the outage of a lease, because the operator no longer needs its work.
    pub fn resolve_lease(&self, id: Uuid) -> Result<(), NodeError> {
        Ok(leases::resolve(self.node.directory.dir(), id)?)
    }

    /// Returns whether a recent stop counts a lease that has missed two renewals, and that expires by `until`.
    pub fn awaits_expiry(&self, until: Timestamp) -> Result<bool, NodeError> {
        let authorizer = self.node.directory.ledger.authorizer()?;
        let now = authorizer.now();
        let stops = Stop::recent(&authorizer);
        let is_awaited = |lease: &Lease| {
            let silence = now
                .as_micros()
                .saturating_sub(lease.known_until().as_micros());
            lease.end.is_none()
                && u128::from(silence) > (RENEWAL * 2).as_micros()
                && lease.expires_at().is_some_and(|at| at <= until)
                && stops
                    .iter()
                    .any(|stop| stop.applies_to(lease, stop.start(None), &authorizer))
        };
        let stored = leases::load(self.node.directory.dir(), now)?;
        Ok(stored.iter().any(|stored| is_awaited(&stored.lease)))
    }

    /// Returns whether an enforcement point has ever worked under this installation.
    #[must_use]
    pub fn has_run_models(&self) -> bool {
        LEASES.exists(self.node.directory.dir())
    }

    /// Returns whether a server runs in this directory, and so confirms stops when no wrapper is left.
    #[must_use]
    pub fn has_server(&self) -> bool {
        self.node.directory.is_served()
    }

    /// Returns whether this is a replica without a server, which confirms stops only while a command runs.
    #[must_use]
    pub fn is_unserved_replica(&self) -> bool {
        self.node.role() == Role::Replica && !self.has_server()
    }

    /// Counts one denied start, and returns the events to record.
    pub fn count_denied_start(
        &self,
        subject: &Subject,
        refusal: RecordEvent,
    ) -> io::Result<Vec<RecordEvent>> {
        denied_starts::count(self.node.directory.dir(), subject, refusal)
    }

    /// Stores that the wrapper `id` waits, or has stopped waiting.
    pub fn note_waiting(&self, id: Uuid, wrapper: WaitingWrapper) -> Result<(), NodeError> {
        if !wrapper.is_valid() {
            let message = "expected a waiting wrapper's report of at most 1 KiB";
            return Err(io::Error::new(io::ErrorKind::InvalidInput, message).into());
        }
        Ok(denied_starts::note(
            self.node.directory.dir(),
            id,
            wrapper,
            self.node.directory.ledger.now(),
        )?)
    }

    /// The wrappers that wait to start their commands.
    pub fn waiting(&self) -> Result<Vec<WaitingWrapper>, NodeError> {
        Ok(denied_starts::waiting(
            self.node.directory.dir(),
            self.node.directory.ledger.now(),
        )?)
    }

    /// A way to wait until an answer may have changed.
    #[must_use]
    pub fn changes(&self) -> Changes {
        Changes::of(self.node.directory.dir())
    }
}
