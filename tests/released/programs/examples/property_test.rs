//! A property test finds a bug that is planted in a read model, and shrinks it to a few lines.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use althing::testing::Story;
use althing::testing::strategies::stories;
use althing::{Event, NodeId};
use proptest::test_runner::{Config, RngSeed, TestCaseError, TestError, TestRunner};

/// The code under test keeps a directory of the members' names.
fn apply(directory: &mut BTreeMap<NodeId, String>, event: &Event) {
    match event {
        Event::LedgerCreated(genesis) => {
            for founder in &genesis.statement.content().founders {
                directory.insert(founder.node(), founder.name.to_string());
            }
        }
        Event::NodeAdded { member, .. } => {
            directory.insert(member.keys.node, member.name.to_string());
        }
        Event::NodeRemoved { node, .. } => {
            directory.remove(node);
        }
        // The planted bug: `NodeChanged` can rename a member.
        _ => {}
    }
}

/// The property: after every step, the directory has each member's name.
fn check(story: &Story) -> Result<(), TestCaseError> {
    let mut directory = BTreeMap::new();
    for step in story.steps() {
        for entry in step.entries() {
            apply(&mut directory, &entry.event);
        }
        for (node, member) in step.state().members.iter() {
            let listed = directory.get(&node).map_or("nothing", String::as_str);
            if listed != member.name.as_str() {
                let problem = format!(
                    "The directory says {listed}, but the ledger says {}.",
                    member.name
                );
                return Err(TestCaseError::fail(problem));
            }
        }
    }
    Ok(())
}

fn main() {
    // In a test, `proptest!` does this. Here the seed is fixed, and no regression file is written.
    let mut runner = TestRunner::new(Config {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..Config::default()
    });
    println!("Testing a directory of members against generated histories.\n");

    let first_failure = OnceCell::new();
    let result = runner.run(&stories(60), |story| {
        check(&story).inspect_err(|_| {
            first_failure.get_or_init(|| story.steps().count());
        })
    });

    match (result, first_failure.get()) {
        (Err(TestError::Fail(problem, story)), Some(steps)) => {
            println!("A history of {steps} steps fails. It shrinks to this:{story:?}\n");
            println!("{problem}");
            println!(
                "To fix the bug, handle `Event::NodeChanged` in {}.",
                file!()
            );
        }
        (Err(error), _) => println!("{error}"),
        (Ok(()), _) => println!("The directory was right in every history."),
    }
}
