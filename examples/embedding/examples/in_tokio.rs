//! A node inside tokio: `cargo run --example in_tokio`.
//!
//! A node's methods can wait for the disk or the network, so they run on blocking threads.

use std::sync::Arc;
use std::time::Duration;

use althing::authorization::PinnedHeads;
use althing::testing::{TestGroup, actions};
use althing::{Context, Entry, Event, Head, LedgerError, Subscription};
use althing_hosting::Node;
use tokio::sync::mpsc::Sender;
use tokio::task::spawn_blocking;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // This stands in for the directories that `althing init` or `althing join` has made.
    let dir = tempfile::tempdir()?;
    let mut group = TestGroup::of(&[1, 1, 1]);
    group.pass(&[0, 1], actions::authorize("triage"));
    let installed = group.install(dir.path());

    let builder = Node::builder(installed.ledger_dir())
        .keys(installed.keys().clone())
        .pinned_heads(PinnedHeads::new(dir.path().join("state")));
    let follower = spawn_blocking(|| builder.open()?.follow()).await??;
    let node = follower.node();

    // This stream ends after `close` or a lasting error, but not when the follower is dropped.
    let (sender, mut entries) = tokio::sync::mpsc::channel(64);
    let events = node.events(Head::GENESIS);
    let stream = spawn_blocking(move || forward(events, &sender));

    while let Some(entry) = entries.recv().await {
        println!("{}", entry.event.operation());
        if matches!(entry.event, Event::AuthorizationGranted { .. }) {
            println!("triage may run: {}", may_run(node, "triage").await);
            break;
        }
    }

    // The runtime waits for its blocking threads, so it could not end while the stream is open.
    node.close();
    drop(entries);
    stream.await??;
    spawn_blocking(|| drop(follower)).await?;
    Ok(())
}

fn forward(mut events: Subscription, sender: &Sender<Entry>) -> Result<(), Arc<LedgerError>> {
    loop {
        match events.next_within(Duration::from_secs(60)) {
            Ok(Some(entry)) => {
                if sender.blocking_send(entry).is_err() {
                    return Ok(());
                }
            }
            Ok(None) => {}
            Err(error) if error.code() == "ledger.behind" => {
                eprintln!("waiting: {error}");
                std::thread::sleep(Duration::from_secs(1));
            }
            Err(error) if error.code() == "ledger.closed" => return Ok(()),
            Err(error) => return Err(error),
        }
    }
}

/// Any error is a denial.
async fn may_run(node: &Arc<Node>, model: &str) -> bool {
    let Ok(model) = model.parse() else {
        return false;
    };
    let node = Arc::clone(node);
    let answer = spawn_blocking(move || node.authorize(&model, &Context::default())).await;
    matches!(answer, Ok(Ok(answer)) if answer.is_allowed())
}
