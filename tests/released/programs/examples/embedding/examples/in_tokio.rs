//! A node inside tokio: `cargo run --example in_tokio`.
//!
//! A node's methods can wait for the disk or the network, so they run on blocking threads.

#[path = "../../../crates/hosting/examples/nodes/events.rs"]
mod events;

use std::sync::Arc;

use althing::authorization::PinnedHeads;
use althing::testing::{TestGroup, actions};
use althing::{Context, Event, Head};
use althing_hosting::Node;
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
    let source = Arc::clone(node);
    let stream = spawn_blocking(move || {
        events::project(&source, Head::GENESIS, |entry| {
            // Sending fails only during the shutdown below.
            let _ = sender.blocking_send(entry);
        })
    });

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

/// Any error is a denial.
async fn may_run(node: &Arc<Node>, model: &str) -> bool {
    let Ok(model) = model.parse() else {
        return false;
    };
    let node = Arc::clone(node);
    let answer = spawn_blocking(move || node.authorize(&model, &Context::default())).await;
    matches!(answer, Ok(Ok(answer)) if answer.is_allowed())
}
