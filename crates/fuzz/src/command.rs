//! Commands as they travel, judged at every point of a group's life.

use std::sync::LazyLock;

use althing::replay::UncheckedSignatures;
use althing::rules::{DatedEvent, Event, State, decide};
use althing::testing::SignatureMode;
use althing::{Command, Timestamp};

use crate::story;

/// One of each kind.
pub fn seeds() -> Vec<Vec<u8>> {
    story::seeds(|line| {
        let event = Event::read(line.operation, line.data).ok()?;
        serde_json::to_string(&Command::that_causes(&event)?).ok()
    })
}

/// The states in which something was submitted in the story, and when.
static STATES: LazyLock<Vec<(State, Timestamp)>> = LazyLock::new(|| {
    let group = story::tell(SignatureMode::StandIn);
    let mut events = group.history.iter();
    let Some((Event::LedgerCreated(genesis), founded_at)) =
        events.next().map(|it| (&it.event, it.at))
    else {
        panic!("a story begins with a founding")
    };
    let constitution = group.state.constitution.clone();
    let mut state = State::founded(&genesis.statement, founded_at, constitution);
    let mut states = Vec::new();
    for DatedEvent { at, event } in events {
        if event.is_cause() {
            states.push((state.clone(), *at));
        }
        state.apply(*at, event);
    }
    states
});

/// A command is written as it was read, and what follows from it could be replayed.
pub fn run(bytes: &[u8]) -> bool {
    let Ok(command) = serde_json::from_slice::<Command>(bytes) else {
        return false;
    };
    let written = serde_json::to_vec(&command).expect("it was read");
    assert_eq!(serde_json::from_slice(&written).ok(), Some(command.clone()));
    let judge = |(state, at): &(State, Timestamp)| follows(state, &command, *at);
    STATES.iter().filter(|it| judge(it)).count() > 0
}

/// Returns whether the rules take the command.
fn follows(state: &State, command: &Command, at: Timestamp) -> bool {
    let decided = decide(state, command, at, &UncheckedSignatures);
    let Ok(Some(event)) = decided else {
        return false;
    };
    let (operation, data) = event.write().expect("the rules gave it");
    assert_eq!(Event::read(operation, &data).as_ref(), Ok(&event));
    let cause = Command::that_causes(&event).expect("somebody caused it");
    let again = decide(state, &cause, at, &UncheckedSignatures);
    assert_eq!(again, Ok(Some(event.clone())));
    let mut after = state.clone();
    after.apply(at, &event);
    let after = after.settled(at);
    let twice = decide(&after, command, at, &UncheckedSignatures);
    assert!(!matches!(twice, Ok(Some(_))), "it is in the ledger twice");
    true
}
