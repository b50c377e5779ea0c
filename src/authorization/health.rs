//! An installation's health, for readiness probes, metrics, banners and mail.

use serde::Serialize;

use super::authorizer::ISOLATION_HINT;
use super::authorizer::cut_off::to_the_minute;
use super::{Authorizer, Fault, Role, Unavailable, elapsed};
use crate::values::codes;
use crate::values::time::{self, Seconds, Timestamp};

/// A healthy host signs at least once a minute. This leaves room for a long poll and for clock skew.
const SILENCE: Seconds = Seconds::FIVE_MINUTES;

/// A cluster's nodes attest their heads every two seconds.
const NO_QUORUM: Seconds = Seconds::new(15).unwrap();

/// A host polls the members' servers every five seconds. This leaves room for one of those servers to restart.
const ISOLATION: Seconds = Seconds::MINUTE;

/// How well an installation is following the group.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct Health {
    /// How the installation gets its entries.
    #[cfg_attr(feature = "schemars", schemars(with = "String", extend("examples" = Role::ALL)))]
    role: Role,
    /// `ok`, or the stable name of what is wrong.
    state: &'static str,
    /// Whether the installation should receive traffic.
    ready: bool,
    /// The age of the host's last signature, if the installation follows one.
    host_age_seconds: Option<Seconds>,
    /// How many entries the installation is known to lack.
    lag_entries: u64,
    /// When the operator's override ends, if one is in force.
    override_until: Option<Timestamp>,
    /// When grants become unavailable unless the installation gets in touch with the group. It is set once the
    /// installation has been out of touch for five minutes, if the operator has set no freshness limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    allows_until: Option<Timestamp>,
    /// What people should be told, if anything is wrong.
    warning: Option<String>,
    #[serde(skip)]
    problem: Option<Unavailable>,
}

impl Health {
    /// Every value of [`state`](Self::state) in this version, except `unreadable`.
    pub fn states() -> impl Iterator<Item = &'static str> {
        let faults = Fault::ALL.iter().map(|fault| fault.name());
        [
            "ok",
            "silent",
            "no-quorum",
            "stale",
            "rolled-back",
            "isolated",
        ]
        .into_iter()
        .chain(faults)
    }

    /// The installation's role.
    #[must_use]
    pub const fn role(&self) -> Role {
        self.role
    }

    /// `ok`, `silent` (unconfirmed for five minutes), `no-quorum` (a cluster node, for 15 seconds), `isolated` (the
    /// host could have missed a revocation, for a minute), `stale` (past a freshness limit), `rolled-back`,
    /// `unreadable`, or the name of the most serious [`Fault`].
    #[must_use]
    pub const fn state(&self) -> &'static str {
        self.state
    }

    /// Returns whether the installation should receive traffic.
    #[must_use]
    pub const fn is_ready(&self) -> bool {
        self.ready
    }

    /// What is wrong, with a code and a hint; `None` in the state `ok`.
    #[must_use]
    pub const fn problem(&self) -> Option<&Unavailable> {
        self.problem.as_ref()
    }

    /// What people should be told, in full sentences; `None` if all is well.
    #[must_use]
    pub fn warning(&self) -> Option<String> {
        self.warning.clone()
    }

    /// The age of the host's last signature; `None` on the host.
    #[must_use]
    pub const fn host_age(&self) -> Option<Seconds> {
        self.host_age_seconds
    }

    /// The number of entries that the host is known to have signed and that are missing here.
    #[must_use]
    pub const fn lag(&self) -> u64 {
        self.lag_entries
    }

    /// When the operator's override ends, if one is in force.
    #[must_use]
    pub const fn override_until(&self) -> Option<Timestamp> {
        self.override_until
    }

    /// When grants become unavailable unless the installation gets in touch with the group. `None` while it is in touch,
    /// once it is unavailable, and if the operator has set a freshness limit.
    #[must_use]
    pub const fn allows_until(&self) -> Option<Timestamp> {
        self.allows_until
    }

    /// The sentence of the [`warning`](Self::warning) that gives [that date](Self::allows_until).
    #[doc(hidden)]
    #[must_use]
    pub fn cut_off_warning(&self) -> Option<String> {
        self.allows_until.map(describe_cut_off)
    }
}

fn describe_cut_off(until: Timestamp) -> String {
    format!(
        "Models and agents will stop here at {}, unless this installation gets in touch with the group.",
        to_the_minute(until)
    )
}

impl Authorizer {
    /// The age that freshness limits are compared with: for how long before `at` this installation could have missed a
    /// revocation. `None` on a host that depends on no database and on no member's server.
    #[doc(hidden)]
    #[must_use]
    pub fn staleness_at(&self, at: Timestamp) -> Option<Seconds> {
        let oldest = self.confirmed.into_iter().chain(self.informed_at()).min()?;
        Some(elapsed(oldest, at))
    }

    /// The installation's health.
    #[must_use]
    pub fn health(&self) -> Health {
        let now = self.now();
        let override_until = self.override_until(now);
        let is_overridden = override_until.is_some();
        let is_available = self.unreadable.is_none()
            && self.check_complete().is_ok()
            && (is_overridden || self.check_following(now).is_ok());

        let allows_until = if is_available {
            self.allows_until()
        } else {
            None
        };

        let (state, problem) = self.worst_problem().unzip();
        let effect = if !is_available {
            "No model or agent is allowed here"
        } else if state == Some(Fault::MissingKey.name()) {
            "Replicas may be missing recent decisions"
        } else if state == Some(Fault::NoPeer.name()) {
            "A stop may not reach this installation"
        } else {
            "Recent decisions may be missing here"
        };
        let sentences = [
            problem
                .as_ref()
                .map(|problem| format!("{effect}: {problem}.")),
            override_until.map(|until| {
                format!("An operator's override keeps existing grants usable until {until}.")
            }),
            allows_until.map(describe_cut_off),
        ];

        let signed = self.local.faults.iter().map(|reported| reported.size).max();
        Health {
            role: self.local.role,
            state: state.unwrap_or("ok"),
            ready: is_available && (is_overridden || !self.local.has(Fault::LoginRefused)),
            host_age_seconds: self.host_age_at(now),
            lag_entries: signed.unwrap_or(0).saturating_sub(self.view().head.seq),
            override_until,
            allows_until,
            warning: sentences
                .into_iter()
                .flatten()
                .reduce(|first, second| format!("{first} {second}")),
            problem,
        }
    }

    fn allows_until(&self) -> Option<Timestamp> {
        let now = self.now();
        if elapsed(self.in_touch_at()?, now) <= SILENCE {
            return None;
        }
        Some(self.cut_off_at()?).max(self.override_until(now))
    }

    fn worst_problem(&self) -> Option<(&'static str, Unavailable)> {
        if let Some(cause) = &self.unreadable {
            return Some(("unreadable", Unavailable::clone(cause)));
        }
        if let Err(problem) = self.check_complete() {
            let state = match self.local.has(Fault::Restored) {
                true => Fault::Restored.name(),
                false if self.local.is_unfinished => Fault::CannotStore.name(),
                false => "rolled-back",
            };
            return Some((state, problem));
        }

        let database = self.database_problem.as_deref();
        if let Some(problem) = database.filter(|problem| problem.makes_unavailable) {
            return Some((problem.fault.name(), problem.error.clone()));
        }

        let worst = self.local.faults.first();
        if worst.is_none_or(|reported| !reported.fault.makes_unavailable())
            && let Err(problem) = self.check_following(self.now())
        {
            return Some(("stale", problem));
        }
        if let Some(reported) = worst {
            return Some((reported.fault.name(), reported.to_error()));
        }
        if let Some(outage) = database {
            return Some((outage.fault.name(), outage.error.clone()));
        }

        if self.has_future_entries() {
            let message = format!(
                "the last entry is dated {}, in this machine's future",
                self.view().state.now
            );
            let problem = Unavailable::new(
                codes::CLOCK_HEAD_IN_FUTURE,
                message,
                Fault::ClockSkew.hint(),
            );
            return Some((Fault::ClockSkew.name(), problem));
        }

        let limit = self
            .local
            .facts
            .contacts
            .strictest
            .map_or(ISOLATION, |limit| limit.min(ISOLATION));
        if let Some(since) = self.informed_at()
            && since.saturating_add(limit) < self.now()
        {
            let message = self.isolation(since, self.now());
            return Some((
                "isolated",
                Unavailable::new(codes::HOST_SILENT, message, ISOLATION_HINT),
            ));
        }

        let age = elapsed(self.confirmed?, self.now());
        if self.local.role == Role::ClusterNode && age > NO_QUORUM {
            let message = format!(
                "this node has not heard from a quorum for {}",
                time::format::elapsed(age.get())
            );
            let problem = Unavailable::new("cluster.no-quorum", message, self.staleness_hint());
            return Some(("no-quorum", problem));
        }
        if age <= SILENCE {
            return None;
        }
        let message = format!(
            "this ledger was last confirmed {} ago",
            time::format::elapsed(age.get())
        );
        Some((
            "silent",
            Unavailable::new(codes::HOST_SILENT, message, self.staleness_hint()),
        ))
    }
}
