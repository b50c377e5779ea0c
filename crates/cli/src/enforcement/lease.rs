//! A wrapper's lease: taking it, renewing it while waiting for the next decision, and ending it.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use uuid::Uuid;

use super::authority::{Authority, CheckResult};
use super::server::Server;
use super::warnings::{note, warn};
use crate::error::CliError;
use crate::exit::ExitReason;
use althing::ledger::past::AsOf;
use althing::{Context, GrantKind, Seconds};
use althing_hosting::internal::{Changes, EnforcementPoints, Lease, Point, RENEWAL, UNLISTED};
use althing_hosting::{HostError, Node};

/// How often to recheck a local ledger when expiry or staleness is near. Neither changes a file, so watching the
/// directory would miss them.
pub const TICK: Duration = Duration::from_secs(1);

/// The shortest time between two requests to a server, in case the server does not long-poll.
pub const POLL: Duration = Duration::from_millis(250);

/// A check that has not returned after this time counts as unavailable.
pub const HUNG: Duration = Duration::from_secs(5);

/// Keeps a lease alive. It belongs to the thread that asks for decisions.
pub struct Holder {
    authority: Arc<Authority>,
    lease: Lease,
    context: Context,
    changes: Option<Changes>,
    /// When the next renewal is due. With a server, every wait renews the lease, so this only delays the retry after an
    /// error.
    due: Instant,
    has_failed: bool,
    has_warning: bool,
    has_reported_outage: bool,
    has_expiring_token: bool,
    /// The last decision, if it allowed the work.
    allowed: Option<CheckResult>,
    /// When the last decision gets too old for its grant's freshness limit or the operator's, if there is one.
    fresh_until: Option<Instant>,
    /// True if the server has just said that the same grant still allows the lease.
    is_unchanged: bool,
    has_spool: bool,
    was_denied: bool,
}

impl Holder {
    /// Takes a lease on the grant in `decision`. The caller must check again before it starts its work, and must end
    /// that work within `term` if decisions stop arriving. Without a term, the lease never expires.
    ///
    /// This fails only on a replica that is not known to run models, because the group could then confirm a stop
    /// without waiting for that replica. Any other failure is a warning, so that enforcement works on a full disk.
    pub fn take(
        authority: &Arc<Authority>,
        point: Point,
        kind: GrantKind,
        term: Option<Duration>,
        context: &Context,
        decision: &CheckResult,
    ) -> Result<Self, CliError> {
        let lease = Lease {
            id: Uuid::new_v4(),
            point,
            kind,
            subject: decision.subject.clone(),
            context: Lease::pairs(context),
            grant: decision.grant,
            entry: decision.as_of_seq,
            machine: machine_name(),
            started_at: authority.now(),
            is_recorded: true,
            last_seen: None,
            renewed_with: None,
            term_ms: term.and_then(|term| u64::try_from(term.as_millis()).ok()),
            end: None,
        };

        let mut holder = Self {
            authority: Arc::clone(authority),
            lease,
            context: context.clone(),
            changes: None,
            due: Instant::now(),
            has_failed: false,
            has_warning: false,
            has_reported_outage: false,
            has_expiring_token: false,
            allowed: None,
            fresh_until: fresh_until(authority, decision, Instant::now()),
            is_unchanged: false,
            has_spool: true,
            was_denied: false,
        };
        match &**authority {
            Authority::Local { node, .. } => {
                let points = EnforcementPoints::of(node);
                if let Err(error) = points.ensure_listed() {
                    return Err(unavailable(error.code(), error.to_string(), error.hint()));
                }
                holder.changes = Some(points.changes());
                holder.renew_locally(node);
            }
            Authority::Remote(server) => {
                if let Err(HostError::Refused {
                    code, detail, hint, ..
                }) = holder.renew_at(server, None)
                    && code == UNLISTED
                {
                    return Err(unavailable(&code, detail, hint.as_deref()));
                }
            }
        }
        Ok(holder)
    }

    pub const fn lease(&self) -> &Lease {
        &self.lease
    }

    pub fn decide(&mut self) -> Result<CheckResult, CliError> {
        let decision = self.ask();
        if decision.is_ok() && !self.has_warning && std::mem::take(&mut self.has_reported_outage) {
            note("stops reach this wrapper again");
        }
        decision
    }

    /// Warns that an outage has begun. Its end is reported with the next decision.
    pub fn warn_of_outage(&mut self, what: &str, cause: &str) {
        warn(what, cause);
        self.has_reported_outage = true;
    }

    fn ask(&mut self) -> Result<CheckResult, CliError> {
        // A renewal does not say how stale the server's ledger is, so a freshness limit requires a full check.
        let has_limit = self.fresh_until.is_some() || self.authority.max_staleness().is_some();
        if std::mem::take(&mut self.is_unchanged)
            && !has_limit
            && let Some(allowed) = &self.allowed
        {
            return Ok(allowed.clone());
        }

        let asked_at = Instant::now();
        let decision = (self.authority).decide(self.lease.kind, &self.lease.subject, &self.context);
        if let Ok(decision) = &decision {
            self.fresh_until = fresh_until(&self.authority, decision, asked_at);
        }
        self.allowed = decision.as_ref().ok().filter(|it| it.allowed).cloned();

        // The other grant may not allow every MCP call under this lease, so their guard takes a lease on it instead.
        if let Ok(decision) = &decision
            && decision.allowed
            && decision.grant != self.lease.grant
            && self.lease.point != Point::Mcp
        {
            (self.lease.grant, self.due) = (decision.grant, Instant::now());
        }

        // Deliver spooled stops after the first decision and after each outage, since other wrappers may have stopped
        // meanwhile.
        if std::mem::replace(&mut self.has_spool, decision.is_err()) && decision.is_ok() {
            let authority = Arc::clone(&self.authority);
            let _ = thread::Builder::new().spawn(move || authority.deliver_spool());
        }
        decision
    }

    /// Returns whether the last decision is too old for a freshness limit. `--tolerance` does not extend such a limit.
    pub fn is_past_freshness_limit(&self) -> bool {
        self.fresh_until.is_some_and(|end| Instant::now() >= end)
    }

    /// Renews the lease, and returns once the decision may have changed, or after `longest`.
    pub fn wait(&mut self, longest: Duration) {
        let (authority, started) = (Arc::clone(&self.authority), Instant::now());
        // A server that hangs must not keep the wrapper waiting past a limit.
        let longest = self.fresh_until.map_or(longest, |end| {
            longest.min(end.saturating_duration_since(started).max(TICK))
        });
        let server = match &*authority {
            Authority::Local { node, .. } => return self.wait_locally(node, longest),
            Authority::Remote(server) => server,
        };

        let renewed = (started >= self.due).then(|| self.renew_at(server, Some(longest)));
        // Return at once on a new denial, but don't poll in a tight loop if the server keeps reporting it.
        let is_denied = matches!(renewed, Some(Ok(false)));
        if std::mem::replace(&mut self.was_denied, is_denied) || !is_denied {
            thread::sleep(POLL.saturating_sub(started.elapsed()));
        }
    }

    /// Sleeps until the next renewal, unless the directory changes or time alone ends the permission before then.
    fn wait_locally(&mut self, node: &Node, longest: Duration) {
        let is_working = self.authority.tick();
        if Instant::now() >= self.due {
            self.renew_locally(node);
        }
        let until_renewal = self.due.saturating_duration_since(Instant::now());
        let pause = if is_working || !self.is_allowed_at_renewal(node) {
            TICK
        } else {
            until_renewal.min(longest.max(TICK))
        };
        if let Some(changes) = &mut self.changes {
            changes.wait(pause);
        }
    }

    /// Returns whether the lease will still be allowed under the same grant one renewal period from now.
    fn is_allowed_at_renewal(&self, node: &Node) -> bool {
        let Some(period) = Seconds::new(RENEWAL.as_secs()) else {
            return false;
        };
        let Ok(then) = node.state_at(AsOf {
            known: None,
            judged: Some(node.ledger().now().saturating_add(period)),
        }) else {
            return false;
        };
        then.authorizer()
            .is_some_and(|(authorizer, _)| self.lease.is_unchanged(authorizer))
    }

    fn renew_locally(&mut self, node: &Node) {
        self.due = Instant::now() + RENEWAL;
        let failure = EnforcementPoints::of(node)
            .hold(self.lease.clone(), None)
            .err();
        self.report_renewal(failure.map(|error| error.to_string()));
        if let Ok(authorizer) = node.authorizer() {
            self.report_health(authorizer.health().warning().as_deref());
        }
    }

    /// Renews the lease at the server, and returns whether it is still allowed.
    fn renew_at(&mut self, server: &Server, wait: Option<Duration>) -> Result<bool, HostError> {
        let reply = server.hold(&self.lease, wait);
        match &reply {
            Ok(reply) => {
                self.report_renewal(None);
                self.report_health(reply["warning"].as_str());
                let expiry = reply["token_expires_at"].as_str();
                if !self.has_expiring_token
                    && let Some(at) = expiry
                {
                    warn(
                        "this wrapper needs a new token soon",
                        &format!("it gets no decisions after {at}"),
                    );
                }
                self.has_expiring_token = expiry.is_some();
            }
            // The check that follows reports an outage.
            Err(HostError::Unreachable { .. }) if wait.is_some() => {}
            // The wrapper reports this as its reason for not starting.
            Err(error) if error.code() == UNLISTED && wait.is_none() => {}
            Err(error) => {
                self.due = Instant::now() + RENEWAL;
                self.report_renewal(Some(error.to_string()));
            }
        }

        self.is_unchanged = reply.as_ref().is_ok_and(|reply| reply["unchanged"] == true);
        reply.map(|reply| reply["allowed"] == true)
    }

    /// Warns when renewals begin to fail.
    fn report_renewal(&mut self, failure: Option<String>) {
        if !self.has_failed
            && let Some(cause) = &failure
        {
            warn(
                "this wrapper has no lease, so its stop can't be confirmed",
                cause,
            );
        }
        self.has_failed = failure.is_some();
    }

    /// Prints the installation's health warning when it first appears.
    fn report_health(&mut self, warning: Option<&str>) {
        if !self.has_warning
            && let Some(cause) = warning
        {
            self.warn_of_outage("a stop may not reach this wrapper", cause);
        }
        self.has_warning = warning.is_some();
    }
}

fn fresh_until(
    authority: &Authority,
    decision: &CheckResult,
    asked_at: Instant,
) -> Option<Instant> {
    asked_at.checked_add(decision.remaining_freshness(authority.max_staleness())?)
}

/// The error for a start that failed without a denial, and so may succeed later.
fn unavailable(code: &str, message: String, hint: Option<&str>) -> CliError {
    let mut error = CliError::new(ExitReason::Failure, code, message);
    error.hint = hint.map(str::to_owned);
    error
}

/// Ends a lease. Call this only once nothing runs under it any more.
pub fn end(authority: &Authority, lease: Lease, cause: &str, is_denied: bool) {
    send_last(authority, lease.ended(authority.now(), cause, is_denied));
}

/// Keeps a lease from expiring, because its work may have survived the wrapper's attempts to end it.
pub fn withdraw_term(authority: &Authority, mut lease: Lease) {
    lease.term_ms = None;
    send_last(authority, lease);
}

fn send_last(authority: &Authority, lease: Lease) {
    match authority {
        Authority::Remote(server) => server.send_or_spool(&lease),
        Authority::Local { node, .. } => {
            if let Err(error) = EnforcementPoints::of(node).hold(lease, None) {
                warn("the stop was not recorded", &error.to_string());
            }
        }
    }
}

pub fn machine_name() -> String {
    rustix::system::uname()
        .nodename()
        .to_string_lossy()
        .into_owned()
}
