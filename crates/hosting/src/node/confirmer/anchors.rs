//! Anchors the records in the ledger, and verifies them against their anchors (SIGN-7).

use std::slice;
use std::sync::atomic::Ordering::SeqCst;

use crate::error::CopyError;
use crate::machine_key::MachineKey;
use crate::node::confirmer::StopConfirmer;
use crate::node::{EarlierAttempt, Node, NodeError, Replication};
use crate::protocol::queue::QueueStatus;
use crate::protocol::role::{Admission, Reason};
use crate::protocol::statements::is_recorded;
use crate::store::installation::guards;
use crate::store::queue;
use althing::ledger::signing::JournaledKey;
use althing::records::{RecordAudit, RecordLog, RecordsError, VerifyLogError};
use althing::rules::statements::RecordsAnchor;
use althing::storage::LockTimeout;
use althing::values::merkle::TreeRoot;
use althing::values::slug::Slug;
use althing::{Command, NodeId, Seconds, Signed, State, Timestamp};

/// How many statements of a member's daily budget (CON-16) frequent anchors must leave for proposals. Without this
/// reserve, a service that keeps restarting could use up the whole budget.
const RESERVE: u32 = 50;

/// How many statements even a log's daily anchor leaves, so that a member with many machines can still sign a stop.
const DAILY_RESERVE: u32 = 20;

impl StopConfirmer {
    fn keep_for_next_start(&self, anchor: &Command) -> Result<bool, NodeError> {
        if self.directory.is_cache || !guards::has_replicas(self.directory.dir()) {
            return Ok(false);
        }
        let anchor = slice::from_ref(anchor);
        let (Admission::Record | Admission::Refuse(Reason::Starting)) =
            self.writer.admission(anchor)?
        else {
            return Ok(false);
        };

        // The follower is still running, and would record the anchor in its next step.
        if let Some(server) = self.directory.server.get() {
            server.is_closing.store(true, SeqCst);
        }
        let term = self.directory.latest_view()?.state.term;
        queue::change(self.directory.dir(), |queue| {
            queue.accept(anchor, term, self.directory.now())
        })?;
        Ok(true)
    }

    pub(in crate::node) fn anchor_records(&self, name: &Slug) -> Result<(), NodeError> {
        let mut next = NextAnchor::current(self, Some(name))?;
        // A program that doesn't follow the host would never send a kept anchor.
        if let Some(kept) = next.kept.take() {
            if next.deliver(Command::AnchorRecords(kept), AnchorOccasion::Routine)?
                == AnchorProgress::Kept
            {
                return Ok(());
            }
            next = NextAnchor::current(self, Some(name))?;
        }

        let is_renamed = next.log.name(&*self.directory.ledger().state()?)? != next.name;
        next.submit(AnchorOccasion::Routine)?;
        if is_renamed {
            // The command and the server go by the saved name.
            next.log.set_name(name.clone(), LockTimeout::default())?;
        }
        Ok(())
    }

    pub(in crate::node) fn verify_records(&self, name: &Slug) -> Result<RecordAudit, NodeError> {
        let state = self.directory.ledger().state()?;
        let member = self.anchor_key(&state)?.head_signer(&state)?;
        let audit = RecordLog::at(self.directory.dir()).audit(&state, &[member], Some(name))?;

        // The audit also accepts an anchor whose records have all been pruned, which nothing can be compared with.
        let has_match = audit.verified.anchors.iter().any(|it| it.node == member);
        if audit.member == Some(member) && has_match {
            return Ok(audit);
        }
        let reason = Reason::Guarded {
            code: "records.not-anchored",
            hint: "check the name; if the log is new, restored or pruned, anchor it first",
        };
        let member = state.members.name_of(member);
        Err(reason.because(format!(
            "the ledger has no anchor of these records that {member} signed as `{name}`"
        )))
    }

    /// The key is looked up each time, because it may have been rotated since the node was opened.
    fn anchor_key(&self, state: &State) -> Result<JournaledKey, NodeError> {
        if let Some(keys) = &self.directory.settings.keys
            && let Some(key) = MachineKey::of_member(keys, state).map_err(CopyError::from)?
        {
            return Ok(key.open()?);
        }
        let reason = Reason::Guarded {
            code: "key.no-machine",
            hint: "open the node with the key directory that has the member's current key in `machines`",
        };
        Err(reason.because("anchors need a member's machine key, and this node has none"))
    }
}

/// What became of an attempt to anchor the records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AnchorProgress {
    /// No anchor was needed.
    NotNeeded,
    /// The anchor is in the ledger.
    Recorded,
    /// An anchor waits in the outbox.
    Kept,
}

/// Why the records are anchored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AnchorOccasion {
    /// The schedule or a caller asks for it. Only this occasion verifies the anchored records again.
    Routine,
    /// This installation has confirmed a stop.
    Stop,
    /// The server is closing, and gates deny until it is back.
    Shutdown,
    /// The records are about to be copied for an auditor, and have just been verified.
    Export,
}

/// The steps to a log's next anchor. The server adds a schedule to them, and the command line a question.
pub struct NextAnchor<'a> {
    confirmer: &'a StopConfirmer,
    log: RecordLog,
    key: JournaledKey,
    member: NodeId,
    /// The name that the caller gave, if any.
    given_name: Option<&'a Slug>,
    /// The name to sign, which changes with each restore.
    name: Slug,
    /// An anchor that is recorded as soon as the host takes anchors.
    kept: Option<Signed<RecordsAnchor>>,
    /// The log's last anchor in the ledger.
    pub last: Option<RecordsAnchor>,
    /// True if a queued anchor needs a new signature, as after a key rotation.
    pub replaces_lost: bool,
    /// True if the member can spare a statement for this anchor today.
    pub is_affordable: bool,
}

impl<'a> NextAnchor<'a> {
    /// An anchor with the current machine key of the node's member.
    pub fn of(node: &'a Node, name: Option<&'a Slug>) -> Result<Self, NodeError> {
        Self::current(&node.confirmer, name)
    }

    /// An anchor with a key that the user has chosen.
    pub fn with_key(
        node: &'a Node,
        key: JournaledKey,
        given_name: Option<&'a Slug>,
        state: &State,
    ) -> Result<Self, NodeError> {
        Self::new(&node.confirmer, key, given_name, state)
    }

    fn current(confirmer: &'a StopConfirmer, name: Option<&'a Slug>) -> Result<Self, NodeError> {
        let state = confirmer.directory.ledger().state()?;
        Self::new(confirmer, confirmer.anchor_key(&state)?, name, &state)
    }

    fn new(
        confirmer: &'a StopConfirmer,
        key: JournaledKey,
        given_name: Option<&'a Slug>,
        state: &State,
    ) -> Result<Self, NodeError> {
        let log = RecordLog::at(confirmer.directory.dir());
        let member = key.head_signer(state)?;
        let name = log.name_or(given_name, state)?;
        let logs = state.records.get(&member);
        let last = logs.and_then(|logs| logs.get(&name)).cloned();

        let now = confirmer.directory.ledger().now().max(state.now);
        let statements_left = state
            .members
            .get(member)
            .map_or(0, |it| it.statements_left(now));
        let is_daily = last
            .as_ref()
            .is_none_or(|last| last.anchored_at.saturating_add(Seconds::DAY) <= now);
        let reserve = if is_daily { DAILY_RESERVE } else { RESERVE };

        let mut next = Self {
            confirmer,
            log,
            key,
            member,
            given_name,
            name,
            kept: None,
            last,
            replaces_lost: false,
            is_affordable: statements_left > reserve,
        };
        next.read_outbox(state);
        Ok(next)
    }

    fn read_outbox(&mut self, state: &State) {
        for queued in queue::load(self.confirmer.directory.dir())
            .statements
            .iter()
            .rev()
        {
            if let Command::AnchorRecords(signed) = &queued.command
                && signed.content().node == self.member
                && signed.content().log == self.name
                && !is_recorded(&queued.command, state)
            {
                match queued.status {
                    QueueStatus::Lost(_) => self.replaces_lost = true,
                    _ => self.kept = Some(signed.clone()),
                }
                return;
            }
        }
    }

    /// Returns whether an earlier anchor waits for the host. A longer anchor would supersede that one, and hide any
    /// change to the records in between.
    #[must_use]
    pub const fn has_to_wait(&self) -> bool {
        self.kept.is_some()
    }

    /// Verifies the records against the member's anchors, and returns the root to sign.
    pub fn verify(&self, state: &State) -> Result<TreeRoot, VerifyLogError> {
        Ok(self
            .log
            .verify(state, &[self.member], self.given_name)?
            .tree)
    }

    /// An earlier anchor of a verified root. The ledger takes only one, and a closing server may have signed it.
    pub fn earlier_attempt(&self, tree: TreeRoot) -> Result<Option<EarlierAttempt>, NodeError> {
        if let Some(kept) = &self.kept
            && kept.content().root == tree.root
        {
            let kept = Command::AnchorRecords(kept.clone());
            if self
                .confirmer
                .signer
                .plans()
                .kept_statements()?
                .contains(&kept)
            {
                return Ok(Some(EarlierAttempt::Kept(Box::new(kept))));
            }
        }
        if self.last.as_ref().is_none_or(|last| last.root != tree.root) {
            return Ok(None);
        }
        self.confirmer.signer.plans().check_repeat(None)?;
        Ok(Some(EarlierAttempt::Recorded))
    }

    /// Signs a verified root, and notes that the anchor is this directory's.
    pub fn sign(
        &self,
        tree: TreeRoot,
        state: &State,
        now: Timestamp,
    ) -> Result<Command, NodeError> {
        let signed = self.key.anchor(self.name.clone(), tree, state, now)?;
        self.log.bind(state, signed.content());
        Ok(Command::AnchorRecords(signed))
    }

    /// Verifies, signs and submits, unless there is nothing new.
    pub fn submit(&self, occasion: AnchorOccasion) -> Result<AnchorProgress, NodeError> {
        let state = self.confirmer.directory.ledger().state()?;
        let anchored = self.last.as_ref().map_or(0, |last| last.size);
        let resumed = match &self.last {
            Some(last) if occasion != AnchorOccasion::Routine => self.log.verify_after(last),
            _ => None,
        };
        let tree = match resumed.map_or_else(|| self.verify(&state), Ok) {
            Ok(tree) if tree.size > anchored => tree,
            Ok(_) => return Ok(AnchorProgress::NotNeeded),
            Err(VerifyLogError::Records(RecordsError::None(_))) if anchored == 0 => {
                return Ok(AnchorProgress::NotNeeded);
            }
            Err(error) => return Err(error.into()),
        };

        if !self.is_affordable {
            let reason = Reason::Guarded {
                code: "records.anchor-reserve",
                hint: "anchor less often; the daily budget starts again at 00:00 UTC",
            };
            return Err(reason.because(
                "the new records were not anchored, because the member needs the rest of today's statements for proposals and stops",
            ));
        }

        let now = self.confirmer.signer.signing_time()?;
        let anchor = match self.earlier_attempt(tree)? {
            Some(EarlierAttempt::Kept(kept)) => *kept,
            _ => self.sign(tree, &state, now)?,
        };
        self.deliver(anchor, occasion)
    }

    fn deliver(
        &self,
        anchor: Command,
        occasion: AnchorOccasion,
    ) -> Result<AnchorProgress, NodeError> {
        if occasion == AnchorOccasion::Shutdown && self.confirmer.keep_for_next_start(&anchor)? {
            return Ok(AnchorProgress::Kept);
        }
        match self.confirmer.sender.submit(&[anchor]) {
            Ok(_) => Ok(AnchorProgress::Recorded),
            Err(error) if error.is_kept() => Ok(AnchorProgress::Kept),
            Err(error) => Err(error),
        }
    }
}

impl Replication<'_> {
    /// Keeps a closing server's anchor for the next start, if this is a host with replicas. Returns whether it did.
    ///
    /// No replica could fetch an entry that is written now, so a restore of this host would wait for it forever.
    pub fn keep_for_next_start(&self, anchor: &Command) -> Result<bool, NodeError> {
        self.node.confirmer.keep_for_next_start(anchor)
    }
}
