//! Getting the state cosigned for receipts: on request, and after each change of members.

use std::time::Duration;

use super::{EnforcementPoints, Node, NodeError};
use crate::error::CopyError;
use crate::heads::{merge, sign_head};
use crate::installation::guards::has_replicas;
use crate::kept_checkpoints::{self, Change};
use crate::place::known_checkpoint;
use crate::protocol::role::Reason;
use crate::protocol::start::Phase;
use crate::time::{Stamp, stamp};
use crate::{history, keyring, threads};
use althing::authorization::Role;
use althing::chain::line::Line;
use althing::ledger::LedgerView;
use althing::ledger::signing::JournaledKey;
use althing::replay::UncheckedSignatures;
use althing::side_files::CHECKPOINT;
use althing::{Checkpoint, Command, Event, GrantId, Head, Member, Seconds, State};

/// How long the other members' servers get to cosign. One that is running needs a fraction of a second.
const TIMEOUT: Duration = Duration::from_secs(8);

const POLL: Duration = Duration::from_millis(200);

/// Members sign only the latest entry, so the state is recorded again if another entry follows too soon.
const ATTEMPTS: usize = 3;

impl Node {
    /// Returns a checkpoint that ends with a state record and that members with more than half of the weight have signed,
    /// for a receipt. This member and `signers` sign here, and the other members' installations as they sync.
    ///
    /// If the ledger already ends with a state record, its signatures count, so members without a server can sign one
    /// after the other. A new record is made if that one is complete and older than `max_age`; the older one is still
    /// returned if too few sign the new one.
    ///
    /// # Errors
    /// `receipt.too-few-signatures`, with the names of those who have not signed within a few seconds.
    pub fn cosigned_state(
        &self,
        signers: &mut [JournaledKey],
        max_age: Seconds,
    ) -> Result<Checkpoint, NodeError> {
        let mut view = self.ledger.view()?;
        let mut older = None;
        let mut must_record = !self.ends_with_record(&view);
        for _ in 0..=ATTEMPTS {
            if must_record {
                self.submit(&[Command::RecordState])?;
                view = self.ledger.view()?;
            }
            let Some(checkpoint) = self.collect_signatures(&view, signers)? else {
                must_record = true;
                continue;
            };
            if !has_majority(&checkpoint, &view.state) {
                return older.ok_or_else(|| too_few(&checkpoint, &view.state));
            }
            if let Some(change) = Change::last(&view.state) {
                // Later receipts would only be weaker without it, and say so.
                let _ = change.keep(&checkpoint, self.dir(), &view.state);
            }
            if must_record || self.ledger.now() < view.state.now.saturating_add(max_age) {
                return Ok(checkpoint);
            }
            older = Some(checkpoint);
            must_record = true;
        }
        older.ok_or_else(|| {
            refusal("try again when fewer statements are being recorded")
                .because("new entries were recorded each time before enough members had signed")
        })
    }

    /// The checkpoints that this installation has kept after changes of members, for
    /// [`ReceiptFile::with_history`](althing::receipts::ReceiptFile::with_history).
    #[must_use]
    pub fn kept_checkpoints(&self) -> Vec<Checkpoint> {
        kept_checkpoints::load(self.dir())
    }

    /// Those that the followed server has kept, not verified. A member that joined later, or has no server, lacks some.
    ///
    /// # Errors
    /// If that server can't be reached.
    pub fn fetch_kept_checkpoints(&self) -> Result<Vec<Checkpoint>, NodeError> {
        let Some(url) = self.followed_url().filter(|_| !self.options.is_offline) else {
            return Ok(Vec::new());
        };
        match self.settings.connect(&url)?.kept_checkpoints() {
            Err(error) if error.is_unknown_route() => Ok(Vec::new()),
            fetched => Ok(fetched?),
        }
    }

    fn ends_with_record(&self, view: &LedgerView) -> bool {
        let last = history::entry(&self.files(), view.head.seq);
        last.is_some_and(|entry| matches!(entry.event, Event::StateRecorded(_)))
    }

    /// Signs the head of `view`, and waits until a majority has or the time is up. Returns `None` if that head is no state
    /// record, or the ledger has moved on.
    fn collect_signatures(
        &self,
        view: &LedgerView,
        signers: &mut [JournaledKey],
    ) -> Result<Option<Checkpoint>, NodeError> {
        if !self.ends_with_record(view) {
            return Ok(None);
        }
        let head = view.tree_head();
        let state = &view.state;
        let has_moved = || self.ledger.view().is_ok_and(|now| now.head != view.head);
        let mut own = None;
        keyring::refresh(&mut own, self.settings.keys.as_ref(), state)?;
        let mut signed = Vec::new();
        for key in signers.iter_mut().chain(&mut own) {
            match sign_head(key, &head, view, self.dir(), self.ledger.now()) {
                Ok(checkpoint) => signed.push(checkpoint),
                // The member's server has signed a later head with the same key.
                Err(_) if has_moved() => return Ok(None),
                Err(error) => return Err(CopyError::from(error).into()),
            }
        }
        let add = |all: Option<&Checkpoint>, more: &[Checkpoint]| {
            merge(&head, all, more, state, self.now()).map_err(CopyError::from)
        };
        let mut all = add(None, &signed)?;
        let is_alone = self.options.is_offline || self.is_host() && !has_replicas(self.dir());
        let timeout = if is_alone { Duration::ZERO } else { TIMEOUT };
        let ended = threads::retry(timeout, POLL, || {
            if self.role() == Role::Replica && !has_majority(&all, state) {
                // Whoever can't be heard from is named as missing.
                let _ = self.sync();
            }
            let stored = Vec::from_iter(known_checkpoint(self.dir()));
            if let Ok(more) = add(Some(&all), &stored) {
                all = more;
            }
            (has_majority(&all, state) || has_moved()).then_some(())
        });
        let is_overtaken = ended.is_some() && !has_majority(&all, state);
        Ok((!is_overtaken).then_some(all))
    }
}

impl EnforcementPoints<'_> {
    /// Refuses a receipt for a grant that is stopped here. A receipt shows only the ledger, so it would still allow.
    pub fn check_provable(&self, grant: GrantId) -> Result<(), NodeError> {
        let Some(stop) = self.node.authorizer()?.unrecorded_stop(grant) else {
            return Ok(());
        };
        let reason = Reason::Guarded {
            code: "receipt.pending-stop",
            hint: "a receipt proves only what is in the ledger; `althing status` says what the stop waits for",
        };
        Err(reason.because(format!(
            "grant {} is {} by the stop {}, which is not recorded",
            grant.short(),
            stop.reason,
            stop.proposal.short()
        )))
    }
}

fn has_majority(verified: &Checkpoint, state: &State) -> bool {
    let endorsement = verified.endorsement(&state.head_signers(), &UncheckedSignatures);
    endorsement.is_ok_and(|endorsement| endorsement.is_settled())
}

/// Returns whether members that can run a server have more than half of the weight. A passkey signs no checkpoints.
fn can_be_cosigned(state: &State) -> bool {
    let members = state.members.iter().map(|(_, member)| member);
    let able = members.filter(|member| member.machine_key.is_some());
    able.map(|member| member.weight.get()).sum::<u64>() * 2 > state.members.total_weight()
}

const fn refusal(hint: &'static str) -> Reason {
    let code = "receipt.too-few-signatures";
    Reason::Guarded { code, hint }
}

fn too_few(checkpoint: &Checkpoint, state: &State) -> NodeError {
    let (signed, missing): (Vec<_>, Vec<_>) = state.members.iter().partition(|(node, member)| {
        let key = member.head_key();
        key.is_some_and(|key| checkpoint.cosignature_of(*node, key).is_some())
    });
    let name = |member: &Member| match member.machine_key {
        Some(_) => member.name.to_string(),
        None => format!("{} (no machine key)", member.name),
    };
    let missing: Vec<_> = missing.iter().map(|(_, member)| name(member)).collect();
    let weight: u64 = signed.iter().map(|(_, member)| member.weight.get()).sum();
    let hint = if can_be_cosigned(state) {
        "ask them to start `althing serve` or to run `althing status`, then run this again; add --as NAME for each \
         member whose key is on this machine"
    } else {
        "a passkey cannot sign a checkpoint; give the auditor the ledger with the host's checkpoint instead, from the \
         server's Audit page"
    };
    refusal(hint).because(format!(
        "members with {weight} of {} weight have signed, and more than half must; missing: {}",
        state.members.total_weight(),
        missing.join(", ")
    ))
}

/// A server's progress in keeping a checkpoint for the last change of members. The members who were there before have to
/// cosign it while they still can.
#[derive(Default)]
pub(crate) struct CheckpointKeeper {
    head: Option<Head>,
    change: Option<Change>,
    /// The first state record after the change.
    record: Option<u64>,
    /// The head at which the state was last submitted. A write that fails is tried again after the next entry.
    submitted_at: Option<Head>,
    /// The stored checkpoint when it was last offered.
    offered: Option<Stamp>,
}

impl CheckpointKeeper {
    /// Does what is due. While nothing changes, this costs one `stat`.
    pub(crate) fn step(&mut self, node: &Node) -> Result<(), NodeError> {
        let Some(view) = node.ledger.last_view() else {
            return Ok(());
        };
        if self.head != Some(view.head) {
            self.read_on(node, &view)?;
        }
        let Some(change) = self.change else {
            return Ok(());
        };
        let Some(record) = self.record else {
            // A host that has just started may have been restored, and must not write by itself.
            if self.submitted_at != Some(view.head)
                && node.is_host()
                && can_be_cosigned(&view.state)
                && has_replicas(node.dir())
                && node.phase(&view.state) == Phase::Running
                && node.check_writable().is_ok()
                && node.ledger.view()?.head == view.head
            {
                self.submitted_at = Some(view.head);
                node.submit(&[Command::RecordState])?;
            }
            return Ok(());
        };
        let stored = stamp(&CHECKPOINT.path(node.dir()));
        if stored != self.offered {
            self.offered = stored;
            if let Some(checkpoint) = known_checkpoint(node.dir())
                && checkpoint.head().origin == view.tree_head().origin
                && (record..=view.head.seq).contains(&checkpoint.head().tree.size)
            {
                change.keep(&checkpoint, node.dir(), &view.state)?;
            }
        }
        Ok(())
    }

    fn read_on(&mut self, node: &Node, view: &LedgerView) -> Result<(), NodeError> {
        let change = Change::last(&view.state);
        if change != self.change {
            *self = Self {
                change,
                ..Self::default()
            };
        }
        if let (Some(change), None) = (change, self.record) {
            let first = self.head.map_or(change.entry, |head| head.seq) + 1;
            for raw in node.files().range(first, view.head.seq)? {
                if let Ok(line) = Line::decode(&raw?)
                    && line.operation == "state_recorded"
                {
                    self.record = Some(line.seq);
                    break;
                }
            }
        }
        self.head = Some(view.head);
        self.offered = None;
        Ok(())
    }
}
