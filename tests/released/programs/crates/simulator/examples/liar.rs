//! Four members run consensus rounds, and one of them lies. Change `lie`, and see what the others make of it.

use althing_simulator::{Delivery, Outgoing, ScenarioError, Simulation};

const SCENARIO: &str = r#"
    name = "One of four lies"
    mode = "cluster"
    members = [{ name = "clinic", count = 3 }, { name = "bank", behaviour = "custom" }]
    votes = [{ day = 0, propose.authorize = "triage" }, { day = 3, propose.revoke = "triage" }]
"#;

/// Decides what becomes of each of bank's messages. At height 1, clinic-2 is told something else than the others.
fn lie(message: &Outgoing<'_>) -> Delivery {
    match (message.height, message.to) {
        (1, "clinic-2") => Delivery::Equivocate,
        _ => Delivery::Send,
    }
}

fn main() -> Result<(), ScenarioError> {
    let seed = 0;
    let simulation = Simulation::default().with_round_adversary(&lie);
    let report = simulation.run_file(&SCENARIO.parse()?, seed)?;
    print!("{report}");

    assert_eq!(report.breach, None);
    Ok(())
}
