//! Decides whether an exchange with a peer needs another round.

use super::exchange::ExchangeMode;
use crate::peers::SyncMessage;
use crate::protocol::exchange::Summary;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct RoundOutcome {
    pub(super) needs_another: bool,
    /// The confirmations differ, and this mode does not trade all of them.
    pub(super) has_left_out: bool,
    /// The peer has been offered everything that this installation has.
    pub(super) is_answered: bool,
}

impl RoundOutcome {
    /// `sent` is the summary in the round's request, `next` the request that another round would send, and `earlier`
    /// the summary in the reply before this one.
    pub(super) fn of(
        mode: ExchangeMode,
        sent: Summary,
        reply: &SyncMessage,
        next: &SyncMessage,
        earlier: Option<Summary>,
    ) -> Self {
        let has_left_out =
            !mode.is_full() && next.summary.confirmations != reply.summary.confirmations;
        let mut wanted = reply.summary;
        // Once the enrolments agree, the other confirmations are no reason for another round.
        if has_left_out && mode == ExchangeMode::Enrolments && next.confirmed.is_none() {
            wanted.confirmations = next.summary.confirmations;
        }
        let has_gained = reply.has_content() && next.summary != sent && next.summary != wanted;

        // If the peer's summary has not changed, it refused what it was sent, and another round would send the same.
        let is_stuck = earlier == Some(reply.summary);
        let has_more = next.has_content() || next.is_diverged || next.confirmed.is_some();
        let owes = has_more && !is_stuck;
        Self {
            needs_another: has_gained || owes,
            has_left_out,
            // What was stored here during this round has not been offered yet.
            is_answered: !owes && !has_left_out && next.summary == sent,
        }
    }
}

#[cfg(test)]
mod tests;
