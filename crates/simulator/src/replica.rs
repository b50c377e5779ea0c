//! Replicas: entries, the state derived from them, and the rules that derive it.

use std::fmt;
use std::sync::Arc;

use althing::chain::line::{Head, Line, encode_batch};
use althing::rules::{self, Constitution, DatedEvent};
use althing::values::merkle::{MerkleAccumulator, TreeRoot};
use althing::{Command, Entry, Event, Genesis, Refusal, SignatureVerifier, State, Timestamp};

use crate::founding::SimulatedVerifier;

/// A command's event, `None` if the command is already recorded, or the reason for refusing it.
type Decided = Result<Option<Event>, Refusal>;

/// The three functions that implement the rules. Replace one to see the effect of a change or a bug.
#[derive(Clone, Copy)]
pub struct Engine {
    /// Returns a command's event, or refuses it.
    pub decide: fn(&State, &Command, Timestamp, &dyn SignatureVerifier) -> Decided,
    /// Returns the next event that is due.
    pub due: fn(&State, Timestamp) -> Option<DatedEvent>,
    /// Applies an event to the state.
    pub apply: fn(&mut State, Timestamp, &Event),
}

impl Default for Engine {
    /// The rules of the library.
    fn default() -> Self {
        Self {
            decide: rules::decide,
            due: rules::due,
            apply: State::apply,
        }
    }
}

impl fmt::Debug for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Engine").finish_non_exhaustive()
    }
}

/// The maximum number of due events in a row. It keeps a faulty custom engine from looping forever.
const MOST_AT_ONCE: usize = 100_000;

impl Engine {
    /// Applies every event that is due by `until`. `record` is called with each event and the state before it.
    pub(crate) fn settle(
        &self,
        state: &mut State,
        until: Timestamp,
        mut record: impl FnMut(&State, &DatedEvent),
    ) {
        for _ in 0..MOST_AT_ONCE {
            let Some(next) = (self.due)(state, until) else {
                return;
            };
            record(state, &next);
            (self.apply)(state, next.at, &next.event);
        }
    }

    /// Applies a command's event and those that follow from it. A refused command is ignored.
    pub(crate) fn submit(&self, state: &mut State, command: &Command, at: Timestamp) {
        if let Ok(Some(event)) = (self.decide)(state, command, at, &SimulatedVerifier) {
            (self.apply)(state, at, &event);
            self.settle(state, at, |_, _| ());
        }
    }
}

/// An in-memory ledger: either the host's or a member's replica of it.
#[derive(Debug, Clone)]
pub(crate) struct Replica {
    engine: Engine,
    /// The state at the founding.
    pub(crate) start: Arc<State>,
    pub(crate) state: State,
    pub(crate) entries: Vec<Arc<Entry>>,
    tree: MerkleAccumulator,
    /// The tree after each entry.
    trees: Vec<TreeRoot>,
}

/// A callback that receives each entry with the state before it.
pub(crate) type Watch<'a> = &'a mut dyn FnMut(&State, &Entry);

impl Replica {
    pub(crate) fn founded(genesis: &Genesis, rules: Constitution, engine: Engine) -> Self {
        let at = genesis.statement.content().created_at;
        let start = State::founded(&genesis.statement, at, rules);
        let mut replica = Self {
            engine,
            state: start.clone(),
            start: Arc::new(start),
            entries: Vec::new(),
            tree: MerkleAccumulator::new(),
            trees: Vec::new(),
        };
        let event = Event::LedgerCreated(Box::new(genesis.clone()));
        replica.push(Arc::new(entry_after(
            Head::GENESIS,
            DatedEvent { at, event },
        )));
        replica
    }

    pub(crate) fn head(&self) -> Head {
        self.entries
            .last()
            .map_or(Head::GENESIS, |last| last.head())
    }

    /// The Merkle tree over the first `size` entries.
    pub(crate) fn tree(&self, size: u64) -> Option<TreeRoot> {
        let place = usize::try_from(size.checked_sub(1)?).ok()?;
        self.trees.get(place).copied()
    }

    fn push(&mut self, entry: Arc<Entry>) {
        self.tree.push(&entry.hash);
        self.trees.push(self.tree.tree_root());
        self.entries.push(entry);
    }

    /// Records everything that is due.
    pub(crate) fn settle(&mut self, until: Timestamp, watch: Watch<'_>) {
        let mut recorded = Vec::new();
        let mut head = self.head();
        self.engine.settle(&mut self.state, until, |before, event| {
            let entry = entry_after(head, event.clone());
            head = entry.head();
            watch(before, &entry);
            recorded.push(Arc::new(entry));
        });
        for entry in recorded {
            self.push(entry);
        }
    }

    /// Records a command's event and all due events, as the host does.
    pub(crate) fn submit(
        &mut self,
        command: &Command,
        at: Timestamp,
        watch: Watch<'_>,
    ) -> Result<(), Refusal> {
        self.settle(at, watch);
        let decided = (self.engine.decide)(&self.state, command, at, &SimulatedVerifier)?;
        if let Some(event) = decided {
            let entry = entry_after(self.head(), DatedEvent { at, event });
            self.take(Arc::new(entry), watch);
            self.settle(at, watch);
        }
        Ok(())
    }

    /// Applies and appends an entry without verifying it.
    pub(crate) fn take(&mut self, entry: Arc<Entry>, watch: Watch<'_>) {
        watch(&self.state, &entry);
        (self.engine.apply)(&mut self.state, entry.timestamp, &entry.event);
        self.push(entry);
    }

    /// Appends the host's next entry if the rules produce the same one. Returns whether they do.
    pub(crate) fn follow(&mut self, entry: &Arc<Entry>, watch: Watch<'_>) -> bool {
        let Entry {
            timestamp, event, ..
        } = entry.as_ref();
        let command = Command::that_causes(event);
        // An election continues the history that its signers saw, even if a deadline has passed since.
        let due = (command.as_ref().is_none_or(Command::follows_time))
            .then(|| (self.engine.due)(&self.state, *timestamp));
        let expected = due.flatten().or_else(|| {
            let command = command?;
            let decided =
                (self.engine.decide)(&self.state, &command, *timestamp, &SimulatedVerifier);
            let at = *timestamp;
            decided.ok().flatten().map(|event| DatedEvent { at, event })
        });

        let is_legal = expected.is_some_and(|it| (it.at, &it.event) == (*timestamp, event));
        if is_legal {
            self.take(Arc::clone(entry), watch);
        }
        is_legal
    }

    /// Rebuilds the state from the stored entries. Returns whether the rules produce all of them.
    pub(crate) fn restart(&mut self) -> bool {
        let mut stored = self.rewind();
        stored.all(|entry| self.follow(&entry, &mut |_, _| ()))
    }

    /// Goes back to the founding, and returns the entries after it.
    pub(crate) fn rewind(&mut self) -> std::vec::IntoIter<Arc<Entry>> {
        let mut stored = std::mem::take(&mut self.entries).into_iter();
        self.state = self.start.as_ref().clone();
        (self.tree, self.trees) = (MerkleAccumulator::new(), Vec::new());
        if let Some(founding) = stored.next() {
            self.push(founding);
        }
        stored
    }
}

/// The entries in a real ledger's lines.
pub(crate) fn read_entries(lines: &[u8]) -> Vec<Arc<Entry>> {
    let lines = lines.split(|byte| *byte == b'\n');
    let entries = lines.map_while(|line| Entry::read(&Line::decode(line).ok()?).ok());
    entries.map(Arc::new).collect()
}

/// Encodes entries as the lines of a real ledger, for replay and for the report's page.
pub(crate) fn lines(entries: &[Arc<Entry>]) -> Vec<u8> {
    let mut head = Head::GENESIS;
    let mut lines = Vec::new();
    for entry in entries {
        let event = DatedEvent {
            at: entry.timestamp,
            event: entry.event.clone(),
        };
        let line = event.to_entry().ok();
        if let Some(batch) = line.and_then(|line| encode_batch(&head, &[line]).ok()) {
            lines.extend_from_slice(batch.bytes());
        }
        head = entry.head();
    }
    lines
}

/// Builds the entry after `head`. An event that can't be encoded gets a zero hash, so that replay rejects the ledger.
pub(crate) fn entry_after(head: Head, event: DatedEvent) -> Entry {
    let line = event.to_entry().ok();
    let batch = line.and_then(|line| encode_batch(&head, &[line]).ok());
    Entry {
        seq: head.seq + 1,
        timestamp: event.at,
        hash: batch.map_or(althing::Digest::ZERO, |batch| batch.head().hash),
        event: event.event,
    }
}
