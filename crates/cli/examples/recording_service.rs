//! A service that logs its predictions, for `tests/evidence` and `tests/leaks`. It answers each line of its input
//! with one JSON object:
//!
//! - `ask REQUEST VERSION` checks the model, and after a yes adds a prediction to the batch.
//! - `ask REQUEST VERSION timed` also dates that prediction by the service's own clock.
//! - `add INPUT OUTPUT WARD [PERSON]` adds a prediction without a check.
//! - `write` appends the batch to the log.
//!
//! It uses only released API, so that it can be linked against a release too.

use std::path::PathBuf;

use althing::authorization::PinnedHeads;
use althing::records::{Prediction, PredictionLog};
use althing::{Context, Digest, KeyStore};
use althing_hosting::Node;
use clap::Parser;
use serde_json::{Value, json};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

#[derive(Parser)]
struct Options {
    ledger: PathBuf,
    state: PathBuf,
    keys: PathBuf,
    /// The whole name, with its prefix.
    model: String,
}

struct Service<'a> {
    node: &'a Node,
    model: String,
    log: PredictionLog,
    batch: Vec<Prediction>,
}

fn main() -> Result<()> {
    let options = Options::parse();
    let node = Node::builder(&options.ledger)
        .pinned_heads(PinnedHeads::new(&options.state))
        .keys(KeyStore::new(&options.keys))
        .open()?;
    let _follower = node.follow_with(|warning| eprintln!("{warning}"))?;

    let mut service = Service {
        node: &node,
        model: options.model,
        log: PredictionLog::of(node.ledger())?,
        batch: Vec::new(),
    };
    for line in std::io::stdin().lines() {
        let reply = match service.answer(&line?) {
            Ok(reply) => reply,
            Err(error) => json!({ "error": error.to_string() }),
        };
        println!("{reply}");
    }
    Ok(())
}

impl Service<'_> {
    fn answer(&mut self, line: &str) -> Result<Value> {
        match line.split(' ').collect::<Vec<_>>()[..] {
            ["ask", request, version] => self.ask(request, version, false),
            ["ask", request, version, "timed"] => self.ask(request, version, true),
            ["add", input, output, ward] => self.add(input, output, ward, None),
            ["add", input, output, ward, person] => self.add(input, output, ward, Some(person)),
            ["write"] => self.write(),
            _ => Err(format!("unknown request: {line}").into()),
        }
    }

    fn ask(&mut self, request: &str, version: &str, is_timed: bool) -> Result<Value> {
        let mut context = Context::default();
        context.set("version", version)?;
        let answer = self.node.authorize(&self.model.parse()?, &context)?;
        if !answer.is_allowed() {
            return Ok(json!({ "allowed": false }));
        }

        let input = Digest::of(request.as_bytes());
        let mut prediction =
            Prediction::new(self.model.parse()?, version.parse()?, input, "done".into())
                .with_context(context)
                .with_request(Some(request.parse()?))
                .with_answer(&answer)?;
        if is_timed {
            prediction = prediction.with_time(self.node.ledger().now());
        }
        self.batch.push(prediction);
        Ok(json!({ "allowed": true }))
    }

    fn add(
        &mut self,
        input: &str,
        output: &str,
        ward: &str,
        person: Option<&str>,
    ) -> Result<Value> {
        let mut context = Context::default();
        context.set("ward", ward)?;
        let input = Digest::of(input.as_bytes());
        let prediction = Prediction::new(self.model.parse()?, "1".parse()?, input, output.into())
            .with_context(context)
            .with_person(person.map(str::parse).transpose()?);
        self.batch.push(prediction);
        Ok(json!({ "added": true }))
    }

    /// After an error the batch is kept, so the next `write` repeats it.
    fn write(&mut self) -> Result<Value> {
        let written = self.log.append_once(&self.batch, self.node.ledger())?;
        self.batch.clear();
        Ok(json!({ "written": written.len() }))
    }
}
