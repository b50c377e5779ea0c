//! When a host may write.
//!
//! Entries can't be taken back, so a host with replicas writes nothing while its history may be an old backup or its
//! clock may have jumped.

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::{Node, NodeError};
use crate::time::{agree, from_seconds, seconds};
use crate::{Candidacy, CopyError, keyring, known_checkpoint, lock, place, restore};
use althing::authorization::{Fault, Installation, host_signature};
use althing::keys::{JournalError, MlDsaVerifier};
use althing::ledger::LedgerView;
use althing::ledger::signing::SignError;
use althing::rules::tree_head::TreeHead;
use althing::values::time::Seconds;
use althing::{Command, KeyStore, NodeId, State, Timestamp};

pub(super) const STARTING: &str = "host.starting";

/// How long a starting host waits for replicas that are ahead of it. They retry at least every two seconds.
const GRACE_MICROS: u64 = 3_000_000;

/// Exists once the host has had a replica.
const CLOCK: &str = "host-clock.json";

#[derive(Serialize, Deserialize)]
struct TrustedClock {
    /// When the clock was last trusted. A running host renews this every hour.
    at: Timestamp,
}

/// Notes that the host of the ledger in `dir` may trust its clock at `now`.
pub fn confirm_time(dir: &Path, now: Timestamp) -> io::Result<()> {
    Installation::at(dir).clear(Fault::ClockSkew);
    place::store(dir, CLOCK, &TrustedClock { at: now })
}

/// Returns whether `dir` has ever been the directory of a host with replicas.
#[must_use]
pub fn has_hosted(dir: &Path) -> bool {
    dir.join(CLOCK).exists()
}

/// Refuses while the host in `dir` knows that it lacks entries which it signed.
pub fn check_history(dir: &Path, state: &State) -> Result<(), NodeError> {
    let local = Installation::at(dir);
    if [Fault::HostBehind, Fault::Fork]
        .into_iter()
        .any(|fault| local.is_active(fault, state))
    {
        let detail = "the host lacks entries that it signed earlier";
        return Err(NodeError::refused(
            503,
            "host.behind",
            detail,
            Some(restore::HINT),
        ));
    }
    Ok(())
}

/// As [`check_history`], for a command that writes without a server. After a restore, only the journal may know that
/// the host signed more. Call it under the write lock.
pub fn check_journal(dir: &Path, keys: &KeyStore, view: &LedgerView) -> Result<(), NodeError> {
    if has_hosted(dir)
        && let Some((signed, detail)) = signed_beyond(keys, view)
    {
        Installation::at(dir).report(Fault::HostBehind, &signed, &detail);
    }
    check_history(dir, &view.state)
}

/// The furthest head after `view` that any of these keys has signed, with a description. A backup can predate a key
/// rotation, so the journal of the key that the ledger names is not enough.
pub(crate) fn signed_beyond(keys: &KeyStore, view: &LedgerView) -> Option<(TreeHead, String)> {
    let mut head = view.tree_head();
    let (ledger, here) = (head.origin.ledger, head.tree.size);
    // A journal that can't be read proves nothing, and must not stop a revocation.
    let last_signed = |key| {
        keys.open_journal(&key)
            .ok()?
            .last_signed_tree(ledger)
            .ok()?
    };
    let signed = keyring::public_keys(keys)
        .into_iter()
        .filter_map(last_signed);
    let (term, tree) = signed.max_by_key(|(term, tree)| (*term, tree.size))?;
    if (term, tree.size) <= (head.origin.term, here) {
        return None;
    }
    (head.origin.term, head.tree) = (term, tree);
    let size = tree.size;
    let detail = format!("it signed {size} entries in term {term}, and its ledger has {here}");
    Some((head, detail))
}

#[derive(Default)]
pub(super) struct Gate {
    is_hosting: bool,
    /// When the wait for replicas began, while it lasts.
    waiting_since: Option<Timestamp>,
    /// `None` for a host without replicas.
    trusted_at: Option<Timestamp>,
    /// The last verdict on the clock.
    is_trusted: Option<bool>,
}

impl Node {
    /// Refuses while this host must not record `commands`. `host.starting` ends by itself within seconds.
    pub fn check_open(&self, commands: &[Command]) -> Result<(), NodeError> {
        let view = self.ledger.view()?;
        self.start_hosting(&view, true);
        if self.check_clock(&view).is_err() {
            for (member, at) in commands
                .iter()
                .filter_map(|command| signed_time(command, &view.state))
            {
                self.heard_from(member, at, &view);
            }
        }
        let open = check_history(self.dir(), &view.state)
            .and_then(|()| self.check_clock(&view))
            .and_then(|()| self.check_turn());
        self.ledger.pause_deadlines(open.is_err());
        open
    }

    pub(super) fn start_hosting(&self, view: &LedgerView, waits: bool) {
        let mut gate = lock(&self.gate);
        if gate.is_hosting {
            gate.waiting_since = gate.waiting_since.filter(|_| waits);
            return;
        }
        let trusted_at = self.stored_time(&view.state);
        *gate = Gate {
            is_hosting: true,
            waiting_since: (waits && trusted_at.is_some()).then(|| self.ledger.now()),
            trusted_at,
            is_trusted: None,
        };
        drop(gate);
        if trusted_at.is_some() {
            if let Some(keys) = &self.settings.keys {
                // This only reports the fault, which `check_open` then finds.
                let _ = check_journal(self.dir(), keys, view);
            }
            // Signing shows whether the journal knows a fork or an election.
            if let Err(NodeError::Copy(CopyError::Sign(SignError::Journal(
                JournalError::Promised { term },
            )))) = self.sign_head(None)
                && matches!(Candidacy::of(self.dir()), Ok(None))
            {
                // The directory knows nothing of an election that its key took part in.
                let mut later = view.tree_head();
                (later.origin.term, later.tree.size) = (view.state.term + 1, 1);
                let detail = format!("its key has signed for the host of term {term}");
                Installation::at(self.dir()).report(Fault::HostBehind, &later, &detail);
            }
            // The writer records deadlines. If it can't start, the next submission says why.
            let _ = self.ledger.submit_then(Vec::new(), drop);
        }
    }

    pub(super) fn stop_hosting(&self) {
        if std::mem::take(&mut *lock(&self.gate)).is_hosting {
            self.ledger.pause_deadlines(true);
            self.ledger.rest();
        }
    }

    fn stored_time(&self, state: &State) -> Option<Timestamp> {
        match place::load::<TrustedClock>(self.dir(), CLOCK) {
            Ok(Some(clock)) => Some(clock.at),
            Err(_) => Some(state.now),
            // An earlier version left only its last checkpoint, which the next signature replaces.
            Ok(None) => {
                let cosigned = known_checkpoint(self.dir())
                    .filter(|known| known.note().signatures().len() > 1)?;
                let signed = host_signature(&cosigned, state);
                let at = signed.map_or(state.now, |signed| from_seconds(signed.posix_seconds));
                let _ = confirm_time(self.dir(), at);
                Some(at)
            }
        }
    }

    /// Takes a verified signature of a member, dated `at`, as confirmation of this host's clock.
    pub(super) fn heard_from(&self, member: NodeId, at: Timestamp, view: &LedgerView) {
        let now = self.ledger.now();
        if member != view.state.host.node && agree(at, now) && self.is_host() {
            self.start_hosting(view, true);
            self.trust(&mut lock(&self.gate), now);
            self.ledger.confirm_time();
        }
    }

    fn trust(&self, gate: &mut Gate, now: Timestamp) {
        if gate
            .trusted_at
            .is_none_or(|at| seconds(at).abs_diff(seconds(now)) >= Seconds::HOUR.get())
        {
            gate.trusted_at = Some(now);
            // If this is lost, a member confirms the time again after the next restart.
            let _ = confirm_time(self.dir(), now);
        }
        if gate.is_trusted.replace(true) != Some(true) {
            self.ledger.confirm_time();
            Installation::at(self.dir()).clear(Fault::ClockSkew);
        }
    }

    pub(super) fn check_clock(&self, view: &LedgerView) -> Result<(), NodeError> {
        let (mut gate, now) = (lock(&self.gate), self.ledger.now());
        let Some(last) = gate.trusted_at.map(|at| at.max(view.state.now)) else {
            return Ok(());
        };
        let is_recent = |at: Timestamp| now <= at.saturating_add(Seconds::DAY);
        // The operator confirms through the file.
        if is_recent(last) || self.stored_time(&view.state).is_some_and(is_recent) {
            self.trust(&mut gate, now);
            return Ok(());
        }
        let detail = format!(
            "the host's clock has advanced by more than a day since {last}, and no member has confirmed it"
        );
        if gate.is_trusted.replace(false) != Some(false) {
            Installation::at(self.dir()).report(Fault::ClockSkew, &view.tree_head(), &detail);
        }
        let hint = "correct the host's clock; if it is right, run `althing status` at another member, or `althing host \
                    confirm-time` on the host";
        Err(NodeError::refused(
            503,
            "clock.unconfirmed",
            detail,
            Some(hint),
        ))
    }

    fn check_turn(&self) -> Result<(), NodeError> {
        if Candidacy::of(self.dir())?.is_some() {
            let detail =
                "the host is standing for re-election and records nothing until that is decided";
            return Err(NodeError::refused(
                503,
                "host.standing",
                detail,
                Some("other members run `althing host sign URL`"),
            ));
        }
        let (mut gate, now) = (lock(&self.gate), self.ledger.now().as_micros());
        gate.waiting_since = gate
            .waiting_since
            .filter(|since| since.as_micros().abs_diff(now) < GRACE_MICROS);
        if gate.waiting_since.is_some() {
            let detail =
                "the host has just started and is waiting for replicas to report their heads";
            return Err(NodeError::refused(503, STARTING, detail, None));
        }
        Ok(())
    }
}

/// The signer and date of a proposal or ballot, if a current member really signed it for this ledger.
fn signed_time(command: &Command, state: &State) -> Option<(NodeId, Timestamp)> {
    let key_of = |node, ledger| {
        state
            .members
            .present(node)
            .filter(|_| ledger == state.ledger)?
            .voting_key()
    };
    let (member, is_signed) = match command {
        Command::Propose(signed) => {
            let (member, ledger) = (signed.content().proposer, signed.content().ledger);
            (
                member,
                signed.is_signed_by(key_of(member, ledger)?, &MlDsaVerifier),
            )
        }
        Command::Vote(signed) => {
            let (member, ledger) = (signed.content().voter, signed.content().ledger);
            (
                member,
                signed.is_signed_by(key_of(member, ledger)?, &MlDsaVerifier),
            )
        }
        _ => return None,
    };
    is_signed.then_some((member, command.dated()?))
}
