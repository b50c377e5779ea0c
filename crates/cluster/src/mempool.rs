//! Commands that are waiting to be decided.
//!
//! A command comes from a local client, which waits for its outcome, or from another node. Duplicates are dropped. A
//! node rebroadcasts its own clients' commands until they are decided, and no others, so the node that a client asked
//! never loses one.

use std::time::{Duration, Instant};

use indexmap::IndexMap;
use indexmap::map::Entry;
use tokio::sync::oneshot;

use super::error::ClusterError;
use super::outcome::CommandOutcome;
use althing::Command;
use althing::values::digest::Digest;
use althing_hosting::internal::RECORD_STATE;

/// The maximum number of commands from this node's clients and, separately, from other nodes.
const MAX_COMMANDS: usize = 10_000;

/// The maximum total size of the commands from other nodes.
const MAX_FOREIGN_BYTES: usize = 64 << 20;

/// How long a refused command from another node is kept, in case a command that it depends on arrives.
const FOREIGN_TIMEOUT: Duration = Duration::from_secs(60);

/// How often this node rebroadcasts its own pending commands.
const REBROADCAST_INTERVAL: Duration = Duration::from_secs(2);

/// A command in the mempool.
#[derive(Debug)]
pub(crate) struct PendingCommand {
    /// The command.
    pub command: Command,
    /// Its JSON.
    pub line: String,
    /// True if the command is valid in the current state.
    pub is_ready: bool,
    /// The clients that wait for the outcome.
    clients: Vec<oneshot::Sender<CommandOutcome>>,
    is_own: bool,
    since: Instant,
    sent: Instant,
}

/// The pending commands, by their hash, in order of arrival.
#[derive(Debug, Default)]
pub(crate) struct Mempool(IndexMap<Digest, PendingCommand>);

/// The JSON of a command, as it travels between nodes.
pub(crate) fn line_of(command: &Command) -> String {
    // Only `RecordState` can't be serialized.
    serde_json::to_string(command).unwrap_or_else(|_| RECORD_STATE.to_owned())
}

/// A command's key in the mempool: the hash of its JSON.
pub(crate) fn name_of(command: &Command) -> Digest {
    Digest::of(line_of(command).as_bytes())
}

impl Mempool {
    /// Adds a valid command from a client or from this node itself. Returns the line to broadcast if the command is
    /// new.
    pub(crate) fn add_own(
        &mut self,
        command: Command,
        client: Option<oneshot::Sender<CommandOutcome>>,
        now: Instant,
    ) -> Result<Option<String>, ClusterError> {
        let is_full = self.0.values().filter(|it| it.is_own).count() >= MAX_COMMANDS;
        let line = line_of(&command);

        match self.0.entry(Digest::of(line.as_bytes())) {
            Entry::Occupied(mut known) => {
                let known = known.get_mut();
                known.clients.retain(|client| !client.is_closed());
                known.clients.extend(client);
                known.is_own = true;
                Ok(None)
            }
            Entry::Vacant(_) if is_full => {
                let problem = "too many commands are waiting; try again later";
                Err(ClusterError::new("cluster.busy", problem))
            }
            Entry::Vacant(place) => {
                place.insert(PendingCommand {
                    command,
                    line: line.clone(),
                    is_ready: true,
                    clients: client.into_iter().collect(),
                    is_own: true,
                    since: now,
                    sent: now,
                });
                Ok(Some(line))
            }
        }
    }

    /// Adds a command from another node, unless it is malformed or known, or the mempool is full.
    pub(crate) fn add_foreign(
        &mut self,
        line: String,
        is_ready: impl FnOnce(&Command) -> bool,
        now: Instant,
    ) {
        let name = Digest::of(line.as_bytes());
        let foreign = self.0.values().filter(|it| !it.is_own);
        let (count, bytes) = foreign.fold((0, line.len()), |(count, bytes), it| {
            (count + 1, bytes + it.line.len())
        });
        if self.0.contains_key(&name) || count >= MAX_COMMANDS || bytes > MAX_FOREIGN_BYTES {
            return;
        }

        let command = serde_json::from_str(&line).unwrap_or(Command::RecordState);
        // Accept only canonical JSON, so that each command has one hash. This also drops lines that did not parse.
        if line_of(&command) != line {
            return;
        }

        let waiting = PendingCommand {
            is_ready: is_ready(&command),
            command,
            line,
            clients: Vec::new(),
            is_own: false,
            since: now,
            sent: now,
        };
        self.0.insert(name, waiting);
    }

    /// The commands that are valid in the current state.
    pub(crate) fn ready(&self) -> impl Iterator<Item = &PendingCommand> {
        self.0.values().filter(|waiting| waiting.is_ready)
    }

    /// The number of pending commands.
    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    /// Removes a command, and sends its outcome to the clients that wait for it.
    pub(crate) fn settle(&mut self, name: &Digest, outcome: &CommandOutcome) {
        let settled = self.0.shift_remove(name);
        for client in settled.into_iter().flat_map(|settled| settled.clients) {
            // Sending fails only if the client has disconnected.
            let _ = client.send(outcome.clone());
        }
    }

    /// Rechecks every command. `judge` returns `None` for a command that can be proposed, and otherwise its outcome. A
    /// refused command from another node is kept for a while, because a command that it depends on may still arrive.
    pub(crate) fn review(
        &mut self,
        now: Instant,
        judge: impl Fn(&Command) -> Option<CommandOutcome>,
    ) {
        let mut settled = Vec::new();
        for (name, waiting) in &mut self.0 {
            let outcome = judge(&waiting.command);
            waiting.is_ready = outcome.is_none();
            let Some(outcome) = outcome else {
                continue;
            };
            let is_kept = !waiting.is_own
                && matches!(outcome, CommandOutcome::Refused { .. })
                && now.duration_since(waiting.since) < FOREIGN_TIMEOUT;
            if !is_kept {
                settled.push((*name, outcome));
            }
        }
        for (name, outcome) in settled {
            self.settle(&name, &outcome);
        }
    }

    /// Returns this node's own commands that are due for a rebroadcast, and restarts their timers.
    pub(crate) fn due_again(&mut self, now: Instant) -> Vec<String> {
        let is_due = |waiting: &&mut PendingCommand| {
            waiting.is_own && now.duration_since(waiting.sent) >= REBROADCAST_INTERVAL
        };
        let due = self.0.values_mut().filter(is_due);
        due.map(|waiting| {
            waiting.sent = now;
            waiting.line.clone()
        })
        .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use althing::Decision::{Approve, Reject};
    use althing::testing::{TestGroup, actions};

    fn commands() -> [Command; 2] {
        let mut group = TestGroup::of(&[1, 1, 1]);
        let proposal = group.propose(0, actions::authorize("triage"));
        [Approve, Reject].map(|decision| Command::Vote(group.ballot(1, proposal, decision)))
    }

    const UNCHANGED: CommandOutcome = CommandOutcome::Unchanged { height: 3 };

    fn refused() -> CommandOutcome {
        CommandOutcome::Refused {
            height: 3,
            code: "proposal.unknown".to_owned(),
            message: String::new(),
        }
    }

    #[test]
    fn a_duplicate_command_is_stored_once_and_all_its_clients_get_the_outcome() {
        let mut mempool = Mempool::default();
        let [command, _] = commands();
        let now = Instant::now();
        mempool.add_foreign(line_of(&command), |_| true, now);
        mempool.add_foreign(line_of(&command), |_| true, now);
        let clients = [(); 2].map(|()| {
            let (client, outcome) = oneshot::channel();
            let added = mempool.add_own(command.clone(), Some(client), now);
            assert_eq!(added, Ok(None));
            outcome
        });
        assert_eq!((mempool.count(), mempool.ready().count()), (1, 1));
        mempool.settle(&name_of(&command), &UNCHANGED);
        for mut client in clients {
            assert_eq!(client.try_recv(), Ok(UNCHANGED));
        }
        assert_eq!(mempool.count(), 0);
    }

    #[test]
    fn a_clients_command_is_passed_on_until_it_is_decided() {
        let mut mempool = Mempool::default();
        let [command, foreign] = commands();
        let (now, line) = (Instant::now(), line_of(&command));
        assert_eq!(mempool.add_own(command, None, now), Ok(Some(line.clone())));
        mempool.add_foreign(line_of(&foreign), |_| true, now);
        assert!(mempool.due_again(now).is_empty());
        for times in 1..4 {
            let later = now + REBROADCAST_INTERVAL * times;
            assert_eq!(mempool.due_again(later), std::slice::from_ref(&line));
            assert!(mempool.due_again(later).is_empty());
        }
    }

    #[test]
    fn a_refusal_is_reported_to_the_client_and_a_foreign_command_is_kept_until_its_timeout() {
        let mut mempool = Mempool::default();
        let [command, foreign] = commands();
        let now = Instant::now();
        let (client, mut outcome) = oneshot::channel();
        mempool.add_own(command, Some(client), now).unwrap();
        mempool.add_foreign(line_of(&foreign), |_| false, now);
        assert_eq!((mempool.count(), mempool.ready().count()), (2, 1));
        mempool.review(now, |_| Some(refused()));
        assert_eq!(outcome.try_recv(), Ok(refused()));
        assert_eq!((mempool.count(), mempool.ready().count()), (1, 0));
        mempool.review(now, |_| None);
        assert_eq!(mempool.ready().count(), 1);
        mempool.review(now + FOREIGN_TIMEOUT, |_| Some(refused()));
        assert_eq!(mempool.count(), 0);
    }

    #[test]
    fn malformed_and_non_canonical_commands_are_dropped() {
        let mut mempool = Mempool::default();
        let line = line_of(&commands()[0]);
        for (line, count) in [
            (String::new(), 0),
            ("{}".to_owned(), 0),
            (format!(" {line}"), 0),
            (line.replacen(':', ": ", 1), 0),
            (line, 1),
        ] {
            mempool.add_foreign(line.clone(), |_| true, Instant::now());
            assert_eq!(mempool.count(), count, "{line}");
        }
    }
}
