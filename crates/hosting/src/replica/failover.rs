//! A replica's part in a failover.
//!
//! Candidates and their supporters keep following the old host until the election is won, because it may be abandoned.
//! So a winner's ledger can be longer than the history it was elected on. It then drops the rest, like any replica.

use std::io;
use std::sync::Arc;

use super::Replica;
use crate::candidacy::{Candidacy, Endorsed};
use crate::error::CopyError;
use crate::history::{REPLY_BYTES, contains, read_batches};
use crate::local_error::LocalError;
use crate::protocol::election::{CandidacyStatus, candidacy_status};
use crate::protocol::restore::Awaited;
use crate::replica::copy::{LedgerCopy, Synced, check_offset};
use crate::store::installation::{guards, restored};
use crate::store::place::{self, change_role, followed_host};
use althing::authorization::Fault;
use althing::internal::side_files::{ELECTION, SETTLED};
use althing::ledger::LedgerView;
use althing::ledger::signing::JournaledKey;
use althing::replay::{Replay, UncheckedSignatures};
use althing::rules::statements::{HostChange, HostElection};
use althing::values::merkle::TreeRoot;
use althing::{Command, Head, LedgerError, Refusal, State, Timestamp};

impl Replica {
    /// Signs for the candidate at `url`, and returns the election with all its signatures.
    pub(crate) fn support(
        &mut self,
        url: &str,
        election: HostElection,
        key: &mut JournaledKey,
    ) -> Result<HostElection, CopyError> {
        let view = self.copy.current()?;
        let (state, dir) = (&view.state, &self.settings.dir);
        // The journal refuses this too, if it has survived. The candidate may not know that anything is missing.
        if let Some(seen) = restored::missing(dir, &view)?
            && election.statement.content().size < seen.entries
        {
            return Err(restored::still_waiting(&[Awaited::Entries(seen.entries)]));
        }

        let candidate = self.settings.connect(url)?;
        // Fetch the candidacy only to compare clocks. The winner dates the change of host, and no later entry can have
        // an earlier date.
        candidate.candidacy()?;
        check_offset(candidate.clock_offset())?;

        let signed = Candidacy::sign(dir, state, election, Some(candidate.as_ref()), key)?;
        let HostChange { term, size, .. } = *signed.statement.content();
        // Store the vote before sending it, because the signature may arrive even if the reply is lost.
        ELECTION.store(
            dir,
            &Endorsed {
                url: url.to_owned(),
                term,
                size,
            },
        )?;

        if Candidacy::of(dir)?.is_none_or(|own| own.statement != signed.statement) {
            Candidacy::withdraw(dir)?;
            if followed_host(dir)?.is_none() {
                // A host that has signed for a successor can't sign heads any more.
                change_role(dir, Some(url))?;
            }
        }

        Ok(candidate.elect(&signed)?)
    }

    /// Syncs with the supported candidate if it claims to have won, and forgets elections that can't be won any more.
    pub(crate) fn follow_winner(
        &mut self,
        now: Timestamp,
    ) -> Result<Option<Result<Synced, CopyError>>, CopyError> {
        let (term, dir) = (self.copy.current()?.state.term, self.settings.dir.clone());
        // Members that have cosigned a longer history will not elect a candidate with a shorter history.
        let is_outgrown = |size| {
            place::checkpoint(&dir, SETTLED).is_some_and(|settled| settled.head().tree.size > size)
        };
        let Some(vote) = ELECTION.load::<Endorsed>(&dir)? else {
            return Ok(None);
        };

        let candidate = self.settings.connect(&vote.url)?;
        let claimed = candidate
            .checkpoint(None)
            .map_or(0, |shown| shown.head().origin.term);
        let mut outcome = None;
        if claimed >= vote.term.max(term) {
            let synced = self.copy.refresh(candidate.as_ref(), now);
            if self.copy.current()?.state.term >= vote.term && followed_host(&dir)?.is_some() {
                change_role(&dir, Some(&vote.url))?;
            }
            outcome = Some(synced);
        }

        if self.copy.current()?.state.term >= vote.term || is_outgrown(vote.size) {
            ELECTION.remove(&dir)?;
        }
        Ok(outcome)
    }

    /// The state whose members decide an election: the state at the entry that the election continues from, or the
    /// current state if that entry is not in this history.
    pub(crate) fn electorate(&mut self, election: &HostElection) -> Result<Arc<State>, CopyError> {
        let (view, files) = (self.copy.current()?, self.copy.files());
        let HostChange { root, size, .. } = *election.statement.content();
        if size >= view.head.seq || !contains(&view, &files, TreeRoot { size, root })? {
            return Ok(view.state);
        }
        let mut replay = Replay::new(&UncheckedSignatures).paged();
        for raw in files.range(1, size)? {
            replay.entry(&raw?).map_err(LedgerError::from)?;
        }
        Ok(replay.finish().map_err(LedgerError::from)?.state)
    }

    /// Records this member's election, and makes the directory the host's.
    pub(crate) fn take_over(
        &mut self,
        election: &HostElection,
        now: Timestamp,
    ) -> Result<(), CopyError> {
        place::leave_cluster(&self.settings.dir)?;
        let old = self.copy.current()?;
        let HostChange { size, term, .. } = *election.statement.content();
        if term <= old.state.term {
            return Err(LedgerError::from(Refusal::EarlierTerm {
                term: old.state.term,
            })
            .into());
        }

        let change = Command::ChangeHost(Box::new(election.clone()));
        let record = |copy: &mut LedgerCopy, command: &Command| {
            copy.write(|writer| writer.submit(command, now.max(writer.state().now)))
        };
        if old.head.seq <= size {
            record(&mut self.copy, &change)?;
        } else {
            let (mut staged, mut head) = (self.copy.stage()?, Head::GENESIS);
            while head.seq < size {
                let (lines, _) =
                    read_batches(&self.copy.files(), head.seq, size, size, REPLY_BYTES)?;
                staged.copy.store(head, &lines)?;
                head = staged.copy.current()?.head;
            }
            record(&mut staged.copy, &change)?;
            self.copy.adopt(staged, &old, now)?;
        }

        self.become_host(election, &old.state, now)?;
        for command in self.copy.reconcile(now, now)? {
            // The `reconcile` below reports the statements that the rules refuse.
            let _ = record(&mut self.copy, &command);
        }
        self.copy.reconcile(now, now).map(drop)
    }

    pub(crate) fn become_host(
        &self,
        election: &HostElection,
        old: &State,
        now: Timestamp,
    ) -> io::Result<()> {
        self.stop_following()?;
        guards::trust_clock(&self.settings.dir, now)?;
        Candidacy::finish(&self.settings.dir, election, &old.host)
    }

    /// Completes a takeover that a crash interrupted, and withdraws a candidacy that another member has beaten.
    pub(crate) fn settle_candidacy(&mut self, now: Timestamp) -> Result<(), CopyError> {
        let Some(election) = Candidacy::of(&self.settings.dir)? else {
            return Ok(());
        };
        match candidacy_status(election.statement.content(), &self.copy.current()?.state) {
            CandidacyStatus::Won => {
                let old = self.electorate(&election)?;
                self.become_host(&election, &old, now)?;
            }
            CandidacyStatus::Beaten => Candidacy::withdraw(&self.settings.dir)?,
            CandidacyStatus::Open => {}
        }
        Ok(())
    }

    pub(crate) fn stop_following(&self) -> io::Result<()> {
        for fault in [
            Fault::Unreachable,
            Fault::LoginRefused,
            Fault::TokenRefused,
            Fault::ClockSkew,
            Fault::Omitted,
        ] {
            self.copy.local().clear(fault);
        }
        ELECTION.remove(&self.settings.dir)
    }

    /// Makes this directory the host's again. The operator asserts that no other machine is hosting, and that no
    /// replica will return missing entries.
    pub(crate) fn resume_hosting(&mut self, now: Timestamp) -> Result<LedgerView, CopyError> {
        let view = self.copy.current()?;
        if let Some(seen) = restored::missing(&self.settings.dir, &view)? {
            return Err(restored::still_waiting(&[Awaited::Entries(seen.entries)]));
        }
        self.check_can_host(now)?;
        let keys = self.settings.keys.as_ref();
        if let Some((_, signed)) = keys.and_then(|keys| guards::signed_beyond(keys, &view)) {
            return Err(LocalError::HostLacksEntries { signed }.into());
        }

        self.stop_following()?;
        guards::trust_clock(&self.settings.dir, now)?;
        change_role(&self.settings.dir, None)?;
        self.copy.local().clear(Fault::HostBehind);
        self.copy.local().clear(Fault::Fork);
        restored::end(&self.settings.dir)?;
        Ok(view)
    }

    /// Requires the host's key, and a journal that lets it sign the local head.
    pub(crate) fn check_can_host(&mut self, now: Timestamp) -> Result<(), CopyError> {
        let view = self.copy.current()?;
        let key = self.host_key(&view.state).ok_or_else(|| {
            let host = view.state.members.name_of(view.state.host.node);
            LocalError::NoHostKey { host }
        })?;
        key.open()?
            .sign_head(&view.tree_head(), &view.state, &self.copy.files(), now)?;
        Ok(())
    }
}
