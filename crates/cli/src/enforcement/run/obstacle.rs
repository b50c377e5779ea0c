//! What keeps a wrapped command from running.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::artifact::FilesDenial;
use crate::enforcement::authority::CheckResult;
use crate::error::{CliError, ErrorLayout};
use crate::exit::ExitReason;
use crate::verdict::{ExplainedVerdict, hint_to_state};
use althing::internal::artifacts::Mismatch;
use althing::internal::ended_grant::EndedGrant;
use althing::{Digest, Seconds};
use althing_views::layout::{self, escaped};
use althing_views::wording::model_files::changed_files;

/// A denial or an outage, both as the wrapper's error and as words for the log of `--resume`.
pub(super) struct Obstacle {
    pub error: CliError,
    /// The reason in a few words, escaped for the terminal.
    pub reason: String,
    /// How denied files differ from the approved ones.
    pub files: Option<String>,
    /// For the status: the reason of the denial, or the error's code.
    pub cause: String,
    /// The keys of the context that the closest grant does not cover.
    pub outside: BTreeSet<String>,
    pub ended_grant: Option<EndedGrant>,
    /// The digests of the denied files, and of those that are approved instead.
    pub digests: (Option<Digest>, Option<Digest>),
}

impl Obstacle {
    /// A denied start. `restated` is the command that would state the grant's limits.
    pub fn refusal(
        decision: &CheckResult,
        verdict: &ExplainedVerdict<'_>,
        files: &FilesDenial,
        restated: Option<String>,
    ) -> Self {
        let mut details = verdict.details();
        if let Some(command) = restated {
            details.append(hint_to_state(&command));
        }
        let mut error = CliError::new(ExitReason::Refused, "run.denied", &decision.sentence);
        error.hint.clone_from(&files.hint);
        error.layout = Some(ErrorLayout {
            headline: verdict.headline().trim_end_matches('.').to_owned(),
            details,
        });

        let digests = (files.denied, files.approved);
        let files = match &files.mismatch {
            // These very files were approved, so none of them has changed.
            _ if decision.ended_grant.is_some() => (files.approved)
                .map(|other| format!("another version is approved: files {}", other.short())),
            Some(Mismatch::Differs(found)) => Some(escaped(&changed_files(found))),
            _ => files.hint.clone(),
        };
        let reason = verdict.reason();
        Self {
            error,
            reason,
            files,
            digests,
            cause: decision.cause().to_owned(),
            outside: decision.outside.clone(),
            ended_grant: decision.ended_grant,
        }
    }

    /// A denial of a command that was allowed before.
    pub fn stop(decision: &CheckResult, verdict: &ExplainedVerdict<'_>) -> Self {
        let message = format!("stopped the command. {}", decision.sentence);
        let mut error = CliError::new(ExitReason::Refused, "run.stopped", message);
        error.layout = Some(ErrorLayout {
            headline: format!(
                "stopped the command. {}",
                verdict.headline().trim_end_matches('.')
            ),
            details: verdict.details(),
        });
        Self {
            cause: decision.cause().to_owned(),
            outside: decision.outside.clone(),
            ended_grant: decision.ended_grant,
            ..Self::new(error, verdict.reason())
        }
    }

    /// No decision is available.
    pub fn outage(error: CliError) -> Self {
        let reason = escaped(&error.message);
        Self::new(error, reason)
    }

    /// No decision was available for longer than the tolerance.
    pub fn long_outage(error: CliError, tolerance: Duration) -> Self {
        let cause = format!("no decision was available for {}", in_words(tolerance));
        Self::stop_in_outage(error, &cause)
    }

    /// No decision was available within a freshness limit.
    pub fn stale(error: CliError) -> Self {
        Self::stop_in_outage(error, "its freshness limit has run out")
    }

    fn stop_in_outage(mut error: CliError, cause: &str) -> Self {
        let reason = format!("{cause}: {}", error.message);
        error.message = format!("stopped the command, because {reason}");
        Self::new(error, escaped(&reason))
    }

    /// The watchdog has stopped the command.
    pub fn pause(tolerance: Duration) -> Self {
        let reason = format!(
            "this wrapper was paused or hung for over {}",
            in_words(tolerance)
        );
        let message = format!("the watchdog stopped the command, because {reason}");
        let error = CliError::new(ExitReason::Failure, "run.paused", message)
            .hint("to suspend both, send SIGTSTP; a longer --tolerance allows longer pauses");
        Self::new(error, reason)
    }

    fn new(error: CliError, reason: String) -> Self {
        Self {
            cause: error.code.to_string(),
            outside: BTreeSet::new(),
            ended_grant: None,
            error,
            reason,
            files: None,
            digests: (None, None),
        }
    }

    /// A key for telling whether the obstacle has changed. An outage uses its code, because its message may include the
    /// elapsed time.
    pub fn identity(&self) -> &str {
        match self.error.exit {
            ExitReason::Refused => &self.reason,
            _ => &self.error.code,
        }
    }
}

fn in_words(length: Duration) -> String {
    match Seconds::new(length.as_secs()) {
        Some(seconds) if length.subsec_nanos() == 0 => layout::duration(seconds),
        _ => format!("{} seconds", length.as_secs_f64()),
    }
}
