//! Follows a remote host and prints the answer for a model after each new entry, or each minute.
//!
//! `ALTHING_TOKEN=... cargo run --example follow -- DIR URL urn:model:triage`

#![allow(
    clippy::disallowed_methods,
    reason = "a program reads its arguments, and waits"
)]

use std::path::Path;
use std::time::Duration;

use althing::Context;
use althing::authorization::PinnedHeads;
use althing_hosting::Node;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let args: Vec<String> = std::env::args().collect();
    let ([_, dir, url, model], Ok(token)) = (args.as_slice(), std::env::var("ALTHING_TOKEN"))
    else {
        return Err("usage: ALTHING_TOKEN=... follow DIR URL MODEL".into());
    };
    let model = model.parse()?;

    let builder =
        Node::builder(dir).pinned_heads(PinnedHeads::new(Path::new(dir).with_extension("state")));
    let node = builder.open_or_join(url, Some(&token))?;
    let _follower = node.follow()?;

    let mut entries = node.events(node.ledger().view()?.head);
    loop {
        match node.authorize(&model, &Context::default()) {
            Ok(answer) => println!("{model}: {}", answer.reason()),
            Err(error) => println!("{model}: denied, because {error}"),
        }
        match entries.next_within(Duration::from_secs(60)) {
            Ok(_) => {}
            // The next answer reports it.
            Err(error) if error.code() == "ledger.behind" => {
                std::thread::sleep(Duration::from_secs(1))
            }
            Err(error) => return Err(error.into()),
        }
    }
}
