//! The part that a service copies.

use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use althing::ProposalBuilder;
use althing::authorization::PinnedHeads;
use althing::ledger::signing::JournaledKey;
use althing::plan::Intent;
use althing::storage::Upstream;
use althing::values::label::Prose;
use althing_hosting::{Committed, Node, NodeBuilder, NodeError, StopOutcome, StopRequest};

const PAUSE: Duration = Duration::from_secs(1);

/// Call `open` to verify and replay the ledger in `dir`, and then `follow` to keep up with the store.
pub fn builder(dir: &Path, store: Arc<dyn Upstream>) -> NodeBuilder {
    // No `.keys(…)`: a node that has them writes to the store only if the host's machine key is among them.
    Node::builder(dir.join("ledger"))
        .pinned_heads(PinnedHeads::new(dir.join("state")))
        .database(store)
}

/// Closes the votes whose deadline has passed, until the sender of `end` is dropped. Run it on one node only.
pub fn keep_time(node: &Node, end: Receiver<()>) {
    while end.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {
        if let Err(error) = node.record_deadlines() {
            eprintln!("deadlines are not recorded: {error}");
        }
    }
}

/// Proposes and approves. After an error, call it again: it opens no second vote.
pub fn propose_once(
    node: &Node,
    key: &mut JournaledKey,
    proposal: ProposalBuilder,
) -> Result<Committed, NodeError> {
    // Ask the ledger, because `key.key.node_id()` is the member's id only until its first rotation.
    let member = key.member(&*node.ledger().state()?)?;
    let intent = Intent::propose_and_approve(proposal.build()?, Prose::default());
    let plan = node.prepare(member, &intent.unless_repeated())?;
    node.commit(key, &plan)
}

/// Signs a stop. After 90 days without an entry, the first signer has to vouch for the clock.
pub fn stop(
    node: &Node,
    key: &mut JournaledKey,
    request: &StopRequest,
    is_clock_right: impl FnOnce() -> bool,
) -> Result<StopOutcome, NodeError> {
    // A follower may not have another member's vote yet. A store that is down must not hold up the stop.
    let answers = node.authorizer();
    if answers.is_ok_and(|it| it.health().warning().is_none())
        && let Err(error) = node.sync()
    {
        eprintln!("signing without the latest votes: {error}");
    }

    // Several types of error have this code, so match the code, which is stable.
    let writable = node.check_writable();
    if writable.is_err_and(|error| error.code() == "clock.unconfirmed") && is_clock_right() {
        node.confirm_time()?;
    }
    node.stop(key, request)
}

/// Repeats a stop until it has passed and left this machine. Returns false if that takes longer than `limit`.
pub fn see_through(
    limit: Duration,
    mut stop: impl FnMut() -> Result<StopOutcome, NodeError>,
) -> Result<bool, NodeError> {
    let started = Instant::now();
    while started.elapsed() < limit {
        match stop() {
            Ok(outcome) if outcome.is_stopped() && outcome.outlasts_program() => return Ok(true),
            Ok(outcome) => eprintln!("{outcome}"),
            Err(error) if error.code() == "stop.undelivered" => eprintln!("{error}"),
            Err(error) => return Err(error),
        }
        thread::sleep(PAUSE);
    }
    Ok(false)
}
