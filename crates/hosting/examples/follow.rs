//! Follows a remote host and prints the answer for a model after each new entry.
//!
//! `ALTHING_TOKEN=... cargo run --example follow -- DIR URL urn:model:triage`

#![allow(clippy::disallowed_methods, reason = "a program reads its arguments")]

use althing::{Context, GrantKind};
use althing_hosting::Follower;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let args: Vec<String> = std::env::args().collect();
    let ([_, dir, url, model], Ok(token)) = (args.as_slice(), std::env::var("ALTHING_TOKEN"))
    else {
        return Err("usage: ALTHING_TOKEN=... follow DIR URL MODEL".into());
    };
    let model = model.parse()?;

    let follower = Follower::builder(dir).host(url).token(token).start()?;
    let ledger = follower.ledger();
    let mut entries = ledger.subscribe(ledger.view()?.head);
    loop {
        match ledger.check(GrantKind::Model, &model, &Context::default()) {
            Ok(verdict) => println!("{model}: {}", verdict.reason),
            Err(error) => println!("{model}: denied, because {error}"),
        }
        entries.next().transpose()?;
    }
}
