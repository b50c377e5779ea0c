//! Having statements recorded, here, by the host or by the cluster.

use std::thread;
use std::time::{Duration, Instant};

use super::gate::is_overdue;
use super::{Node, NodeError};
use crate::connection::HostError;
use crate::copy::{SKEWED, check_offset};
use crate::error::CopyError;
use crate::fate::{self, Fate};
use crate::installation::admit::{Admission, Reason};
use crate::installation::guards::{self, TrustedClock};
use crate::installation::start::Phase;
use crate::replica::Replica;
use crate::stops::{Pool, unsigned_twins};
use crate::time::{from_seconds, seconds};
use crate::{lock, outbox, place};
use althing::authorization::{Fault, Role};
use althing::ledger::signing::JournaledKey;
use althing::ledger::time_behind;
use althing::rules::evidence::{ContradictingBallots, Evidence};
use althing::{
    Command, Decision, Entry, LedgerError, ProposalId, Refusal, Seconds, State, Timestamp,
};

/// The timeout for a host that is probably down, so that nobody waits for it in an emergency.
pub(super) const BRIEF: Duration = Duration::from_millis(1_800);

/// How long a write waits for a starting host: its grace period, and some more.
const STARTING: Duration = Duration::from_secs(4);

/// The most evidence that is kept against a member whose statements for the day are used up.
const MAX_EVIDENCE: usize = 10;

/// The entries that followed from one statement, or why there are none.
pub(super) type Outcome = Result<Vec<Entry>, NodeError>;

impl Node {
    /// Has signed statements recorded, in order, and returns the entries that followed. The host records them in one
    /// write, and a replica stores them all before it sends the first. Freezes and revocations also go to the peers, and
    /// deny as soon as they have enough approvals.
    ///
    /// # Errors
    /// The first refusal, or an error that [`is_kept`](NodeError::is_kept) if the host can't record them now.
    pub fn submit(&self, commands: &[Command]) -> Result<Vec<Entry>, NodeError> {
        let outcomes = self.submit_each(commands)?.into_iter();
        Ok(outcomes.collect::<Result<Vec<_>, _>>()?.concat())
    }

    /// The date for a statement that this installation signs.
    ///
    /// # Errors
    /// If its clock is known to be wrong. A ballot dated far ahead would outrank the member's later ones.
    pub fn signing_time(&self) -> Result<Timestamp, NodeError> {
        let (now, local) = (self.ledger.now(), self.local());
        if self.options.given_time.is_some() || self.options.is_offline {
            return Ok(now);
        }
        let Some(url) = place::followed_host(self.dir())? else {
            return match self.admission(&[])? {
                Admission::Refuse(Reason::Clock) => {
                    Err(self.declined(Reason::Clock, &self.ledger.view()?.state))
                }
                _ => Ok(now),
            };
        };
        if local.has(Fault::Unreachable) || local.has(Fault::LoginRefused) {
            return Ok(now);
        }
        let host = self.settings.within(BRIEF).connect(&url)?;
        let offset = host.checkpoint().ok().and_then(|_| host.clock_offset());
        check_offset(offset)?;
        let now = self.ledger.now();
        Ok(match offset {
            // The host waits only a few seconds for a statement from its future.
            Some(offset @ ..-10) => from_seconds(seconds(now).saturating_add_signed(offset)),
            _ => now,
        })
    }

    /// The state to sign against at `now`: with deadlines applied, and with the pending stops as open proposals.
    ///
    /// # Errors
    /// If the ledger has never been read.
    pub fn signing_state(&self, now: Timestamp) -> Result<State, NodeError> {
        let view = self
            .ledger
            .view()
            .or_else(|error| self.ledger.last_view().ok_or(error))?;
        Ok(Pool::load(self.dir())
            .unwrap_or_default()
            .overlay(&view.state.settled(now), now))
    }
}

#[doc(hidden)]
impl Node {
    /// As [`signing_time`](Self::signing_time), for a stop. Doubt about a clock must not prevent one, or a host could by
    /// stating another time. This installation then goes by its own.
    pub fn stop_time(&self) -> Result<Timestamp, NodeError> {
        let now = match self.signing_time() {
            Err(error) if error.code() == SKEWED || error.reason() == Some(Reason::Clock) => {
                self.ledger.now()
            }
            time => time?,
        };
        // With an earlier date, it would count as lifted already, or would spare the latest grant.
        let last = self.ledger.last_view().filter(|_| !self.is_host());
        Ok(last.map_or(now, |view| now.max(view.state.now.next())))
    }

    /// As [`submit`](Self::submit), with an outcome for each statement.
    pub fn submit_each(&self, commands: &[Command]) -> Result<Vec<Outcome>, NodeError> {
        self.await_date(commands);
        let start = Instant::now();
        let mut admission = self.admission(commands)?;
        let is_refused = matches!(admission, Admission::Refuse(reason) if !reason.is_temporary());
        let has_pooled = admission != Admission::Record && !is_refused && self.pool(commands);
        let mut deliver = || {
            while (admission == Admission::Refuse(Reason::Starting)
                || admission == Admission::Keep && self.server.is_some())
                && start.elapsed() < self.options.write_timeout.min(STARTING)
            {
                thread::sleep(Duration::from_millis(100));
                admission = self.admission(commands)?;
            }
            match admission {
                Admission::Record => self.record(commands),
                Admission::Forward => self.forward(commands),
                Admission::Order => self.order(commands),
                Admission::Keep => self.keep(commands),
                Admission::Refuse(reason) => Err(self.refuse(commands, reason)?),
            }
        };
        let outcomes = if has_pooled {
            self.in_parallel(deliver, || self.spread())
        } else {
            deliver()
        };
        if admission == Admission::Record {
            let is_news = match &outcomes {
                // The host's server may be down, and then nobody would fetch what a command has recorded.
                Ok(_) => {
                    self.server.is_none()
                        && !self.is_alone()
                        && self.stop_progress_of(commands).is_some()
                }
                // A host that can't write can still stop things.
                Err(_) => self.pool(commands),
            };
            if is_news {
                self.spread();
            }
        }
        self.refresh_stops();
        outcomes
    }

    /// Fails where a write would be refused, so that nobody signs in vain.
    pub fn check_writable(&self) -> Result<(), NodeError> {
        let admission = self.admission(&[])?;
        let view = self.ledger.view()?;
        match admission {
            Admission::Refuse(reason) => Err(self.declined(reason, &view.state)),
            // A host with replicas has its clock confirmed by them.
            Admission::Record
                if self.options.given_time.is_none()
                    && TrustedClock::load(self.dir(), &view.state)
                        .is_none_or(|clock| !clock.counts(self.now())) =>
            {
                time_behind(view.state.now, self.now(), None)
                    .map(drop)
                    .map_err(|error| LedgerError::from(error).into())
            }
            _ => Ok(()),
        }
    }

    /// Records the deadlines that have passed, if this installation may.
    pub fn record_deadlines(&self) -> Result<(), NodeError> {
        match self.admission(&[])? {
            Admission::Record => {
                let state = &self.ledger.view()?.state;
                if is_overdue(state, self.ledger.now()) && self.phase(state) != Phase::Running {
                    return Err(self.declined(Reason::Starting, state));
                }
                self.record_collected()?;
                let at = self.ledger.now().max(self.ledger.view()?.state.now);
                Ok(self.ledger.submit_all(Vec::new(), Some(at)).map(drop)?)
            }
            Admission::Refuse(reason) => Err(self.declined(reason, &self.ledger.view()?.state)),
            // The host or the cluster does that by itself.
            Admission::Forward | Admission::Order | Admission::Keep => Ok(()),
        }
    }

    /// Takes the operator's word that the clock is right and that no replica needs to be waited for.
    pub fn confirm_time(&self) -> Result<(), NodeError> {
        let (view, at) = (self.ledger.view()?, self.ledger.now());
        if self.role() == Role::ClusterNode {
            return Err(self.declined(Reason::ClusterNode, &view.state));
        }
        if !self.is_host() {
            return Err(self.declined(Reason::Copy, &view.state));
        }
        TrustedClock {
            at,
            by_operator: true,
            is_lone: !guards::has_replicas(self.dir())
                && TrustedClock::load(self.dir(), &view.state).is_none_or(|clock| clock.is_lone),
        }
        .store(self.dir())?;
        if self.admission(&[])? == Admission::Keep {
            self.record_collected()?;
            self.ledger
                .submit_all(Vec::new(), Some(at.max(view.state.now)))?;
            self.record_kept(&mut self.replica(), true)?;
        }
        Ok(())
    }

    /// The open stops that `member`'s approval of an identical one covers, and that it has yet to sign.
    pub fn unsigned_stops(&self, member: althing::NodeId) -> Vec<ProposalId> {
        let now = self.ledger.now();
        let state = self.signing_state(now).ok();
        state
            .iter()
            .flat_map(|state| unsigned_twins(state, member, now))
            .map(|vote| vote.id)
            .collect()
    }

    /// Signs and submits the [`unsigned_stops`](Self::unsigned_stops) of the key's member, and returns them.
    pub fn sign_identical_stops(
        &self,
        key: &mut JournaledKey,
    ) -> Result<Vec<ProposalId>, NodeError> {
        let mut signed = Vec::new();
        loop {
            let state = self.signing_state(self.ledger.now())?;
            // The key may just have been rotated.
            let Ok(member) = key.member(&state) else {
                return Ok(signed);
            };
            let twins = unsigned_twins(&state, member, self.ledger.now());
            // One at a time, the closest to passing first: once it has passed, the others need no approval.
            let unsigned = twins.into_iter().filter(|vote| !signed.contains(&vote.id));
            let Some(vote) = unsigned.max_by_key(|vote| state.tally(vote).approve) else {
                return Ok(signed);
            };
            let ballot = key.vote(
                (Decision::Approve, Default::default()),
                vote,
                &state,
                self.stop_time()?,
            )?;
            match self.submit(&[Command::Vote(ballot)]) {
                Err(error) if !error.is_kept() => return Err(error),
                _ => signed.push(vote.id),
            }
        }
    }
}

impl Node {
    /// The error for a write that this host turns down. A stop counts all the same, so it is kept and not refused.
    fn refuse(&self, commands: &[Command], reason: Reason) -> Result<NodeError, NodeError> {
        let (view, now) = (self.ledger.view()?, self.now());
        let refusal = self.declined(reason, &view.state);
        let pooled = Pool::load(self.dir())
            .unwrap_or_default()
            .to_send(&view.state, now);
        let is_pooled = |command| pooled.contains(command);
        if !reason.is_temporary() || commands.is_empty() || !commands.iter().all(is_pooled) {
            return Ok(refusal);
        }
        outbox::add(self.dir(), commands, view.state.term, now)?;
        Ok(refusal.kept())
    }

    /// Clocks are never quite the same, so a statement from the near future waits for its date.
    fn await_date(&self, commands: &[Command]) {
        let dated = commands
            .iter()
            .filter_map(Command::dated)
            .max()
            .map_or(0, Timestamp::as_micros);
        let ahead = Duration::from_micros(dated.saturating_sub(self.ledger.now().as_micros()));
        if !ahead.is_zero()
            && ahead <= self.options.write_timeout
            && self.options.given_time.is_none()
            && self.is_host()
        {
            thread::sleep(ahead);
        }
    }

    fn record(&self, commands: &[Command]) -> Result<Vec<Outcome>, NodeError> {
        self.record_collected()?;
        let state = &self.ledger.view()?.state;
        let mut all = self.prerequisites(commands, state);
        let skipped = all.len();
        all.extend_from_slice(commands);
        let at = self.options.given_time.map(|given| {
            // Of two ballots with one given time the second is dated a microsecond later, and so is what follows. Any
            // other time before the head is for the rules to refuse.
            let earliest = all
                .iter()
                .filter_map(Command::dated)
                .chain([state.now])
                .max();
            earliest
                .filter(|at| *at < given.saturating_add(Seconds::MINUTE))
                .map_or(given, |at| at.max(given))
        });
        let results = self.ledger.submit_all(all, at)?.into_iter().skip(skipped);
        let mut outcomes = Vec::new();
        for (command, result) in commands.iter().zip(results) {
            outcomes.push(match result {
                Ok(entries) => Ok(entries),
                Err(error) => match *error {
                    LedgerError::Refused(Refusal::BudgetSpent { .. }) => {
                        Err(self.keep_evidence(command, error.into()))
                    }
                    LedgerError::Refused(_) => Err(error.into()),
                    _ => return Err(error.into()),
                },
            });
        }
        if skipped > 0 {
            // Only tidies the outbox; a failure shows in the next status.
            let _ = self.with(&mut self.replica(), |replica| {
                replica.copy.reconcile(self.ledger.now(), self.ledger.now())
            });
        }
        Ok(outcomes)
    }

    /// What goes before `commands`: the evidence that was kept for the next day, and the pending stops that they vote on or follow.
    pub(super) fn prerequisites(&self, commands: &[Command], state: &State) -> Vec<Command> {
        let (now, kept) = (
            self.ledger.now(),
            outbox::sent(self.dir()).unwrap_or_default(),
        );
        let evidence = kept.into_iter().map(|sent| sent.command).filter(|command| {
            matches!(command, Command::Accuse(_))
                && matches!(fate::of(command, now, &[], state, now), Fate::Awaited)
        });
        let voted: Vec<_> = commands.iter().filter_map(fate::proposal_of).collect();
        let pool = Pool::load(self.dir()).unwrap_or_default();
        let (earlier, mut pooled) = (
            pool.earlier_freezes(&voted, state, now),
            pool.to_send(state, now),
        );
        pooled.retain(|command| {
            earlier.contains(command)
                || fate::proposal_of(command).is_some_and(|hash| voted.contains(&hash))
        });
        // The caller's own statements stay in their place, so that their entries are reported. Ballots that need the
        // caller's proposal are recorded with a later one.
        evidence
            .chain(pooled)
            .filter(|command| !commands.contains(command))
            .collect()
    }

    /// Evidence counts against the accused member's daily limit (CON-16). It must not be lost for that.
    fn keep_evidence(&self, command: &Command, refusal: NodeError) -> NodeError {
        let Some(view) = self.ledger.last_view() else {
            return refusal;
        };
        let evidence = match command {
            Command::Accuse(evidence) => Some(Evidence::clone(evidence)),
            Command::Vote(signed) => {
                let vote = view.state.proposals.named(&signed.content().proposal);
                let last =
                    vote.and_then(|vote| vote.electorate.get(&signed.content().voter)?.last_vote());
                last.and_then(|last| ContradictingBallots::of(last.ballot.clone(), signed.clone()))
                    .map(Evidence::Ballots)
            }
            _ => None,
        };
        let Some(evidence) = evidence else {
            return refusal;
        };
        let (accused, kept) = (
            evidence.node(),
            outbox::sent(self.dir()).unwrap_or_default(),
        );
        let against = kept.iter().filter(
            |sent| matches!(&sent.command, Command::Accuse(other) if other.node() == accused),
        );
        let accusation = Command::Accuse(Box::new(evidence));
        if against.count() >= MAX_EVIDENCE
            || outbox::add(
                self.dir(),
                &[accusation],
                view.state.term,
                self.ledger.now(),
            )
            .is_err()
        {
            return refusal;
        }
        CopyError::Kept(HostError::Refused {
            url: String::new(),
            code: refusal.code().to_owned(),
            detail: format!(
                "it is evidence against {}, who has used up today's statements",
                view.state.members.name_of(accused)
            ),
            hint: Some(
                "the evidence is recorded before any other statement tomorrow (UTC)".to_owned(),
            ),
        })
        .into()
    }

    fn forward(&self, commands: &[Command]) -> Result<Vec<Outcome>, NodeError> {
        let is_in_flight = |sent: &outbox::SentStatement| commands.contains(&sent.command);
        if self.sender.try_lock().is_err() && outbox::sent(self.dir())?.iter().any(is_in_flight) {
            // Waiting for the lock would deadlock two servers that follow each other.
            return Err(CopyError::Kept(HostError::Unreachable {
                url: "the host".to_owned(),
                problem: "the statement is already being forwarded; if no server is hosting, run `althing host stand`".to_owned(),
            })
            .into());
        }
        let is_down = self.local().has(Fault::Unreachable);
        let outcomes = self.with(&mut lock(&self.sender), |replica| {
            let host = match (place::followed_host(self.dir())?, &replica.copy.view) {
                (Some(url), _) if is_down => self.settings.within(BRIEF).connect(&url)?,
                // A copy sends to the host without following it.
                (None, Some(view)) => self
                    .settings
                    .connect(view.state.host.url.as_ref().map_or("", |url| url.as_str()))?,
                _ => replica.followed()?.1,
            };
            if commands == [Command::RecordState] {
                host.record_state()?;
                return replica
                    .copy
                    .refresh(host.as_ref(), self.now())
                    .map(|_| vec![Ok(Vec::new())]);
            }
            let submitted = replica
                .copy
                .submit_each(host.as_ref(), commands, self.now());
            Ok(submitted.inspect_err(|_| replica.disconnect())?.1)
        })?;
        Ok(outcomes.into_iter().map(|outcome| Ok(outcome?)).collect())
    }

    /// Records what is in this host's outbox or is being resent after a failover. Anchors and other members' complete
    /// stops wait for `is_running`, because a restored host must not write by itself.
    pub(super) fn record_kept(
        &self,
        replica: &mut Replica,
        is_running: bool,
    ) -> Result<(), NodeError> {
        self.record_collected()?;
        let now = self.ledger.now();
        let queue = self.with(replica, |replica| replica.copy.reconcile(now, now))?;
        if queue.is_empty() {
            return Ok(());
        }
        let (view, pool) = (
            self.ledger.view()?,
            Pool::load(self.dir()).unwrap_or_default(),
        );
        let (pooled, complete) = (pool.to_send(&view.state, now), pool.complete(&view.state));
        let own: Vec<_> = outbox::sent(self.dir())?
            .into_iter()
            .map(|sent| sent.command)
            .collect();
        for command in queue
            .into_iter()
            .filter(|command| command.dated() <= Some(now))
        {
            let is_due = match fate::proposal_of(&command) {
                // The members who signed an incomplete stop send it themselves.
                Some(hash) if pooled.contains(&command) && !own.contains(&command) => {
                    is_running && complete.contains(&hash)
                }
                _ => is_running || !matches!(command, Command::AnchorRecords(_)),
            };
            if is_due {
                // The next step reports what the rules refuse.
                let _ = self.record(&[command]);
            }
        }
        self.refresh_stops();
        Ok(())
    }

    /// Tells the peers of new stops. A server's background thread does, so that no request waits for a peer.
    fn spread(&self) {
        if self.server.is_some() && self.settings.connector.is_none() {
            self.refresh_news();
        } else {
            self.gossip(false);
        }
    }

    /// Adds the stops and ballots among `commands` to the pool, where they count at once. Returns whether any was new.
    pub(super) fn pool(&self, commands: &[Command]) -> bool {
        let may_be_stop = |command: &Command| match command {
            Command::Propose(signed) => fate::stops(&signed.content().action),
            command => matches!(command, Command::Vote(_)),
        };
        if let Some(view) = self.ledger.view().ok().or_else(|| self.ledger.last_view())
            && commands.iter().any(may_be_stop)
        {
            let (now, before) = (
                self.ledger.now(),
                Pool::load(self.dir()).unwrap_or_default(),
            );
            // A ballot that came as a file before its proposal is only in the outbox.
            let kept = outbox::sent(self.dir()).unwrap_or_default().into_iter();
            let all: Vec<_> = kept
                .map(|sent| sent.command)
                .chain(commands.to_vec())
                .collect();
            return Pool::update(self.dir(), &view.state, now, |pool| {
                pool.admit(&all, &view.state, now)
            }) != before;
        }
        false
    }
}
