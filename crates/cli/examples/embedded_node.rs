//! A service with an embedded `Node`, for the checker in `tests/stops`. It answers each line of its input with one JSON
//! object: `check SUBJECT`, `sync`, `approve SUBJECT KEY`, `vote ID KEY`, `freeze SUBJECT KEY` or `revoke SUBJECT KEY`.
//!
//! It uses only released API, so that each release has one that the checker can run.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use althing::authorization::PinnedHeads;
use althing::storage::Upstream;
use althing::{Context, Decision, KeyStore, Proposal, Seconds};
use althing_hosting::{Node, StopRequest};
use althing_postgres::PostgresTable;
use clap::Parser;
use serde_json::{Value, json};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

#[derive(Parser)]
struct Options {
    /// The ledger's directory, or the database's cache.
    ledger: PathBuf,
    state: PathBuf,
    keys: PathBuf,
    #[arg(long)]
    database: Option<String>,
    /// Seconds to wait for the database, instead of the default.
    #[arg(long)]
    patience: Option<u64>,
    /// Use the keys only to vote, as nodes that meet at a shared store do.
    #[arg(long)]
    no_machine_key: bool,
    #[arg(long, env = "ALTHING_MAX_STALENESS")]
    max_staleness: Option<Seconds>,
}

fn main() -> Result<()> {
    let options = Options::parse();
    let node = open(&options)?;
    let _follower = node.follow_with(|warning| eprintln!("{warning}"))?;

    let keys = KeyStore::new(&options.keys);
    for line in std::io::stdin().lines() {
        let reply = answer(&node, &keys, &line?)
            .unwrap_or_else(|error| json!({ "error": error.to_string() }));
        println!("{reply}");
    }
    Ok(())
}

fn open(options: &Options) -> Result<Arc<Node>> {
    let mut builder = Node::builder(&options.ledger)
        .pinned_heads(PinnedHeads::new(&options.state))
        .max_staleness(options.max_staleness);
    if !options.no_machine_key {
        builder = builder.keys(KeyStore::new(&options.keys));
    }
    if let Some(url) = &options.database {
        let mut table = PostgresTable::new(url.parse()?);
        if let Some(seconds) = options.patience {
            table = table.with_patience(Duration::from_secs(seconds));
        }
        builder = builder.database(Arc::new(table) as Arc<dyn Upstream>);
    }
    Ok(builder.open()?)
}

fn answer(node: &Node, keys: &KeyStore, line: &str) -> Result<Value> {
    let stop = |key: &str, request: StopRequest| -> Result<Value> {
        let outcome = node.stop(&mut keys.signer(key)?, &request)?;
        let mut reply = serde_json::to_value(&outcome)?;
        reply["outlasts_program"] = json!(outcome.outlasts_program());
        Ok(reply)
    };
    let reason = "Tested".parse()?;

    match line.split(' ').collect::<Vec<_>>()[..] {
        ["check", subject] => {
            let answer = node.authorize(&subject.parse()?, &Context::default())?;
            let warning = node.authorizer()?.health().warning();
            Ok(json!({ "allowed": answer.is_allowed(), "warning": warning }))
        }
        ["sync"] => {
            node.sync()?;
            Ok(json!({ "synced": true }))
        }
        ["approve", subject, key] => {
            let mut key = keys.signer(key)?;
            let proposed = node.propose(&key, Proposal::authorize_model(subject))?;
            node.vote(&mut key, proposed.proposal(), Decision::Approve, reason)?;
            Ok(json!({ "approved": true }))
        }
        ["vote", id, key] => {
            let mut key = keys.signer(key)?;
            let ballot = node.vote(&mut key, id.parse()?, Decision::Approve, reason)?;
            Ok(json!({ "recorded": ballot.entries().is_some() }))
        }
        ["freeze", subject, key] => stop(key, StopRequest::freeze(subject.parse()?, reason)),
        ["revoke", subject, key] => stop(key, StopRequest::revoke(subject.parse()?, reason)),
        _ => Err(format!("unknown request: {line}").into()),
    }
}
