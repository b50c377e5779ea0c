//! Storing the host's checkpoint, and adding this member's signature where that is safe.

use std::io;
use std::time::Duration;

use super::{CopyStatus, LedgerCopy, Synced};
use crate::error::CopyError;
use crate::heads::{has_majority, merge, sign_head};
use crate::history::contains;
use crate::local_error::LocalError;
use crate::store::contacts;
use crate::store::installation::restored;
use crate::store::place::{self, Lock};
use crate::time::{TOLERANCE, from_seconds, seconds};
use crate::transport::connection::HostConnection;
use crate::{candidacy, keyring};
use althing::chain::line::Line;
use althing::internal::authorization::{Contacts, host_signature};
use althing::internal::quorum::{is_attested, quorum_time};
use althing::internal::side_files::{CHECKPOINT, SETTLED};
use althing::keys::JournalError;
use althing::ledger::LedgerView;
use althing::{Checkpoint, MlDsaVerifier, State, Timestamp};

/// The maximum age of a host signature that is still cosigned, in seconds.
const MAX_AGE: u64 = 600;

impl LedgerCopy {
    pub(super) fn pull_and_cosign(
        &mut self,
        host: &dyn HostConnection,
        now: Timestamp,
    ) -> Result<Synced, CopyError> {
        let start = std::time::Instant::now();
        let before = CHECKPOINT.read(&self.dir).ok().flatten();
        let (view, mut checkpoint) = self.pull(host, now)?;
        // Parsed only now, because a replica retries twice a second while the host is down.
        let before = before.and_then(|text| Checkpoint::parse(text.as_bytes()).ok());
        // A long download must not make the host's signature look as if it came from the future.
        let now = from_seconds(seconds(now) + start.elapsed().as_secs());
        let cosigned = self.cosign(host, &mut checkpoint, before.as_ref(), &view, now);
        Ok(Synced {
            status: CopyStatus {
                view,
                checkpoint,
                missing: Vec::new(),
            },
            warning: cosigned.err(),
        })
    }

    fn cosign(
        &mut self,
        host: &dyn HostConnection,
        shown: &mut Checkpoint,
        before: Option<&Checkpoint>,
        view: &LedgerView,
        now: Timestamp,
    ) -> Result<(), CopyError> {
        let state = &*view.state;
        let signed_at = host_time(shown, state).ok_or(CopyError::Unsigned)?;
        // This comes first, so that an isolated host's new signature never looks fresh.
        self.inherit_isolation(host, state, now)?;
        self.note_sync(host, now);
        if let Err(error) = check_not_future(signed_at, now) {
            self.keep_when_due(shown, view, now)?;
            return Err(error);
        }
        self.early = None;

        let at_host = shown.clone();
        *shown = self.keep_checkpoint(vec![shown.clone()], shown, state, now)?;
        check_not_future(seconds(state.now), now)?;
        if signed_at + MAX_AGE < seconds(now) {
            return Err(CopyError::Silent(from_seconds(signed_at)));
        }

        restored::hear_from_host(&self.dir, view, signed_at)?;
        check_offset(host.clock_offset())?;
        if let Some(before) = before.filter(|before| before.head().origin == shown.head().origin) {
            self.check_dates(before, state)?;
        }

        self.add_own_signature(host, shown, at_host, view, now)
    }

    /// Signs the head of `shown` and sends the signature to the host, unless this member must not sign, or the host's
    /// checkpoint `at_host` already has a recent signature from it.
    fn add_own_signature(
        &mut self,
        host: &dyn HostConnection,
        shown: &mut Checkpoint,
        at_host: Checkpoint,
        view: &LedgerView,
        now: Timestamp,
    ) -> Result<(), CopyError> {
        let state = &*view.state;
        keyring::refresh(&mut self.key, self.keys.as_ref(), state)?;
        let Some(key) = &mut self.key else {
            return Ok(());
        };
        // A replica that holds the host's key must not sign: it would vouch for its own freshness.
        let Some(node) = key
            .head_signer(state)
            .ok()
            .filter(|node| *node != state.host.node)
        else {
            return Ok(());
        };
        if let Some(term) = candidacy::promised_term(&self.dir)?.filter(|term| *term > state.term) {
            return Err(CopyError::Sign(JournalError::Promised { term }.into()));
        }

        let own = shown.cosignature_of(node, key.key.public_key());
        let is_recent = own
            .as_ref()
            .is_some_and(|own| own.posix_seconds.abs_diff(seconds(now)) < TOLERANCE);
        if is_recent && at_host.cosignature_of(node, key.key.public_key()) == own {
            return Ok(());
        }

        let own = sign_head(key, shown.head(), view, &self.dir, now);
        if own.is_err() && self.keys.is_some() {
            // Its journal may have been replaced: open it again next time.
            self.key = None;
        }
        let own = own?;

        let all = vec![host.cosign(node, &own)?, own, at_host];
        *shown = self.keep_checkpoint(all, shown, state, now)?;
        Ok(())
    }

    /// Stores for how long the host says that it has been isolated, because a replica is no fresher than its host.
    fn inherit_isolation(
        &self,
        host: &dyn HostConnection,
        state: &State,
        now: Timestamp,
    ) -> io::Result<()> {
        let inherited = host.isolation().map(|age| earlier_by(now, age));
        contacts::update(&self.dir, |contacts| {
            *contacts = Contacts {
                term: state.term,
                inherited,
                exchanges: std::mem::take(&mut contacts.exchanges),
                ..Contacts::default()
            };
        })
    }

    /// Stores that this replica is as well informed as its server, whatever the date on the checkpoint.
    fn note_sync(&self, host: &dyn HostConnection, now: Timestamp) {
        let age = host.time_out_of_touch().or_else(|| host.isolation());
        let at = earlier_by(now, age.unwrap_or_default());
        // If the write fails, the earlier time stays. The checkpoint must be stored all the same.
        let _ = contacts::update(&self.dir, |contacts| contacts.exchanges.note_sync(at, now));
    }

    /// Holds back a checkpoint that is dated in the future, and stores it once its date is within the tolerance.
    ///
    /// On a slow clock every checkpoint is from the future, so a renewal that passed at its deadline would otherwise
    /// never be confirmed. The host has just shown a later checkpoint, so it gains no freshness by signing ahead.
    fn keep_when_due(
        &mut self,
        shown: &Checkpoint,
        view: &LedgerView,
        now: Timestamp,
    ) -> Result<(), CopyError> {
        let is_ahead = |early: &Checkpoint| {
            host_time(early, &view.state).is_some_and(|at| check_not_future(at, now).is_err())
        };
        if self.early.as_ref().is_some_and(is_ahead) {
            return Ok(());
        }
        if let Some(early) = self.early.replace(shown.clone())
            && early.head().origin == shown.head().origin
            && host_time(&early, &view.state).is_some()
            && contains(view, &self.files(), early.head().tree)?
        {
            self.keep_checkpoint(vec![early.clone()], &early, &view.state, now)?;
        }
        Ok(())
    }

    /// Merges signatures of the head of `shown` and stores them, unless a later head is stored already.
    pub(crate) fn keep_checkpoint(
        &mut self,
        mut all: Vec<Checkpoint>,
        shown: &Checkpoint,
        state: &State,
        now: Timestamp,
    ) -> Result<Checkpoint, CopyError> {
        let _lock = Lock::side_files(&self.dir)?;
        let known = place::checkpoint(&self.dir, CHECKPOINT);
        all.extend(known.clone());
        let all = merge(shown.head(), self.verified.as_ref(), &all, state, now)?;

        let rank =
            |checkpoint: &Checkpoint| (checkpoint.head().origin.term, checkpoint.head().tree.size);
        if known.is_none_or(|known| known != all && rank(&known) <= rank(&all)) {
            let text = all.to_string();
            let is_new = || {
                place::checkpoint(&self.dir, SETTLED)
                    .is_none_or(|settled| settled.head() != all.head())
            };
            if has_majority(&all, state) && is_new() {
                SETTLED.write(&self.dir, &text)?;
            }
            CHECKPOINT.write(&self.dir, &text)?;
        }
        Ok(self.verified.insert(all).clone())
    }

    /// Refuses proposals and ballots that are dated before a checkpoint which the host signed without them.
    fn check_dates(&self, before: &Checkpoint, state: &State) -> Result<(), CopyError> {
        let size = before.head().tree.size;
        // A cluster may decide a value long after it was proposed.
        let is_bound =
            size < state.entries && !self.discards_history && !is_attested(before, state);
        let signed = is_bound.then(|| host_signature(before, state));
        let Some(signed) = signed.flatten() else {
            return Ok(());
        };

        for raw in self.files().range(size + 1, state.entries)? {
            // An entry is dated before it is durable, so an honest host can be slightly early.
            if let Ok(line) = Line::decode(&raw?)
                && ["proposal_created", "vote_cast"].contains(&line.operation)
                && seconds(line.timestamp) + TOLERANCE < signed.posix_seconds
            {
                return Err(CopyError::Backdated(line.seq));
            }
        }
        Ok(())
    }
}

fn earlier_by(now: Timestamp, age: Duration) -> Timestamp {
    from_seconds(seconds(now).saturating_sub(age.as_secs()))
}

/// When the host or a cluster's quorum signed a checkpoint that has been verified already.
pub(super) fn host_time(verified: &Checkpoint, state: &State) -> Option<u64> {
    if is_attested(verified, state) {
        return quorum_time(verified, state, &MlDsaVerifier);
    }
    let key = state.members.get(state.host.node)?.head_key()?;
    Some(verified.cosignature_of(state.host.node, key)?.posix_seconds)
}

pub(crate) const fn check_not_future(time: u64, now: Timestamp) -> Result<(), CopyError> {
    let seconds = time.saturating_sub(seconds(now));
    if seconds > TOLERANCE {
        return Err(CopyError::FromTheFuture { seconds });
    }
    Ok(())
}

/// Refuses to sign with a clock that differs too much from the host's.
pub(crate) fn check_offset(offset: Option<i64>) -> Result<(), CopyError> {
    let Some(offset) = offset.filter(|offset| offset.unsigned_abs() > TOLERANCE) else {
        return Ok(());
    };
    Err(LocalError::ClockSkew { host_lead: offset }.into())
}
