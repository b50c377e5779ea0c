//! Keeps a member at a terminal informed while a stop waits for servers, and lets Enter end that wait.

use std::io;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use crate::error::CliError;
use crate::session::{BLANK, CliSession, discard_typed_input};
use althing::plan::Plan;
use althing_hosting::internal::{Plans, StopDelivery};

/// What a stop is waiting for.
#[derive(Clone, Copy)]
pub enum Wait<'a> {
    /// The brief sync before the plan, which ends by itself.
    News,
    /// A longer sync, with a host that has not answered the brief one.
    SlowHost,
    /// The first attempt to deliver the ballots of a plan.
    Delivery(&'a Plan),
    /// The host, which has yet to record ballots that have been sent.
    Ledger,
    /// A later attempt. The screen already says what it is for, and that Enter ends it.
    Retry(&'a Plan),
}

impl Wait<'_> {
    fn text(self, has_database: bool) -> &'static str {
        match self {
            Self::News => "Asking for the other members' votes.",
            Self::SlowHost | Self::Ledger => {
                "Waiting for the host. Press Enter to go on without it."
            }
            Self::Delivery(_) if has_database => "Waiting for the database to take your vote.",
            Self::Delivery(_) => "Waiting for a server to take your vote. Enter gives up.",
            Self::Retry(_) => "",
        }
    }

    /// What to show instead, once the servers' replies allow it.
    fn progress(self, plans: Plans<'_>) -> Option<&'static str> {
        let (Self::Delivery(plan) | Self::Retry(plan)) = self else {
            return None;
        };
        // The final report meets any error again.
        let summary = plans.stop_summary(plan, &plan.wanted_stops()).ok()??;
        if !summary.delivered {
            return None;
        }
        if summary.stopped {
            return Some("Stopped. Catching up with the group; Enter skips that.");
        }
        // A reply may have shown an identical stop, on which the next ballot would be the deciding one.
        let is_last = plans.unsigned_stops(plan.member).is_empty();
        let is_sent = is_last && summary.delivery >= StopDelivery::Acknowledged;
        is_sent.then_some("Vote sent. Catching up with the group; Enter skips that.")
    }

    fn takes_enter(self, waited: Duration) -> bool {
        match self {
            Self::News => false,
            Self::SlowHost | Self::Delivery(_) | Self::Ledger => waited >= BLANK,
            Self::Retry(_) => true,
        }
    }

    /// Runs `work`, which waits for servers.
    pub fn run<T>(
        self,
        session: &CliSession,
        work: impl FnOnce() -> T,
    ) -> Result<Waited<T>, CliError> {
        if !session.confirms() {
            return Ok(Waited {
                result: work(),
                was_ended: false,
            });
        }

        let plans = Plans::of(session.unsynced_node()?);
        let watcher = plans.watch();
        let line = session.status_line();
        let text = self.text(session.source_database().is_some());
        let mut progress = None;
        let mut is_listening = self.takes_enter(Duration::ZERO);
        let result = line.during(work, |waited| {
            if is_listening && take_enter(Duration::ZERO) {
                watcher.give_up();
            }
            if !is_listening && self.takes_enter(waited) {
                // A second key press at the question must not keep the ballot on this machine.
                is_listening = discard_typed_input().is_ok();
            }

            // This comes second, or an Enter that answers the line at once could be discarded.
            if watcher.take_news() {
                progress = self.progress(plans);
            }
            match progress {
                Some(progress) => line.show(progress),
                None if waited >= BLANK => line.show(text),
                None => {}
            }
        });
        Ok(Waited {
            result,
            was_ended: watcher.has_given_up(),
        })
    }
}

pub struct Waited<T> {
    pub result: T,
    /// True if the member has pressed Enter.
    pub was_ended: bool,
}

/// Waits up to `limit` for a line of input, and discards it. A terminal that has been closed counts too.
pub(super) fn take_enter(limit: Duration) -> bool {
    let stdin = io::stdin();
    let limit = Timespec::try_from(limit).unwrap_or_default();
    let ready = poll(&mut [PollFd::new(&stdin, PollFlags::IN)], Some(&limit));
    if !ready.is_ok_and(|count| count > 0) {
        return false;
    }
    // The shell must not get the line. This fails only if the terminal is gone.
    let _ = discard_typed_input();
    true
}
