//! Checks against a remote server. The server decides; the client only adds the local operator's freshness limit.

use serde::Deserialize as _;
use serde_json::Value;

use super::Server;
use crate::enforcement::check_result::CheckResult;
use crate::error::CliError;
use crate::exit::ExitReason;
use althing::{Context, GrantKind, Seconds, Subject};
use althing_hosting::internal::codes;
use althing_views::layout::{duration, elapsed};

impl Server {
    /// Runs a wrapper's check, in which an agent's delegations count too.
    pub fn decide(
        &self,
        kind: GrantKind,
        subject: &Subject,
        context: &Context,
    ) -> Result<CheckResult, CliError> {
        let mut asked = query(Some(kind), subject, context);
        if kind == GrantKind::Agent {
            asked.push(("delegations", true.to_string()));
        }
        self.check(asked).map(|(decision, _)| decision)
    }

    /// Returns the decision and the server's JSON. An allowing decision that is too stale for this machine is an error.
    pub fn check(
        &self,
        query: Vec<(&'static str, String)>,
    ) -> Result<(CheckResult, Value), CliError> {
        let json = self.send("/v1/check", &query, None)?;
        let mut decision = CheckResult::deserialize(&json).map_err(|error| {
            let message = format!("the server returned an invalid decision: {error}");
            CliError::new(ExitReason::Failure, "host.malformed", message)
        })?;
        decision.query = query.into();

        // A denial counts from any server, so that it stops a wrapper at once.
        if decision.allowed {
            require_fields(&json)?;
            if !decision.has_override() {
                self.require_fresh(&decision)?;
            }
        }
        Ok((decision, json))
    }

    fn require_fresh(&self, decision: &CheckResult) -> Result<(), CliError> {
        let (Some(limit), Some(staleness)) = (self.max_staleness, decision.staleness_seconds)
        else {
            return Ok(());
        };
        // The age is rounded down, so an age equal to the limit is already past it.
        if staleness < limit {
            return Ok(());
        }

        let message = format!(
            "--max-staleness requires a ledger at most {} old, and the server's was last confirmed {} ago",
            duration(limit),
            elapsed(staleness.get())
        );
        Err(
            CliError::new(ExitReason::Failure, codes::HOST_SILENT, message)
                .hint("run `althing status` on the server, which says whom it can't reach")
                .detail("as_of_seq", decision.as_of_seq)
                .detail("host_age_seconds", decision.host_age_seconds.map(u64::from)),
        )
    }

    pub const fn max_staleness(&self) -> Option<Seconds> {
        self.max_staleness
    }

    /// Repeats a denied check at the server's gate, which counts the denials of all clients together.
    pub fn count_denial(&self, decision: &CheckResult) {
        let token = self.token();
        let header = token
            .as_ref()
            .map(|token| ("x-althing-token", token.as_str()));
        // Ignore the result. The gate answers a denied check with an HTTP error, so an error is expected. If the
        // request itself fails, the denial goes uncounted, but the caller must still report it.
        let _ = self
            .client
            .request("/v1/gate", &decision.query, header, None);
    }
}

/// Refuses a yes that does not say how far it can be trusted, and so would count as fresh.
fn require_fields(answer: &Value) -> Result<(), CliError> {
    let is_from_replica = !answer["host_age_seconds"].is_null();
    let missing = if answer["overridden"].is_null() {
        "overridden"
    } else if is_from_replica && answer["staleness_seconds"].is_null() {
        "staleness_seconds"
    } else {
        return Ok(());
    };
    let message = format!("upgrade required: the server's answer lacks the field {missing}");
    let failure = CliError::new(ExitReason::Failure, codes::SERVER_UPGRADE_REQUIRED, message);
    Err(failure.hint("upgrade Althing on the server in ALTHING_URL"))
}

/// The parameters of a check.
pub fn query(
    kind: Option<GrantKind>,
    subject: &impl ToString,
    context: &Context,
) -> Vec<(&'static str, String)> {
    let mut query = vec![("subject", subject.to_string())];
    query.extend(kind.map(|kind| ("kind", kind.to_string())));
    query.extend(
        context
            .keys()
            .filter_map(|key| Some(("context", format!("{key}={}", context.get(key)?)))),
    );
    query
}
