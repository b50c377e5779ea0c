//! Consensus rounds with a custom Byzantine member, as the simulation guide shows them.

use althing_simulator::{Delivery, Outgoing, ScenarioFile, Simulation};
use proptest::prelude::*;

#[test]
fn a_liar_is_caught_and_the_stop_reaches_everyone() {
    let file: ScenarioFile = r#"
        name = "One of four lies to one peer"
        mode = "cluster"
        members = [{ name = "clinic", count = 3 }, { name = "bank", behaviour = "custom" }]
        votes = [{ day = 0, propose.authorize = "triage" }, { day = 2, propose.revoke = "triage" }]
    "#
    .parse()
    .unwrap();
    proptest!(ProptestConfig::with_cases(4), |(seed: u64, height in 1..5_u64)| {
        let adversary = |message: &Outgoing| match message.to {
            "clinic-1" if message.height == height => Delivery::Equivocate,
            _ => Delivery::Send,
        };
        let report = Simulation::default().with_round_adversary(&adversary).run_file(&file, seed)?;
        prop_assert_eq!(&report.breach, &None, "{}", report);
        prop_assert_eq!(report.accused[0].as_str(), "bank");
        prop_assert!(report.stops[0].members.iter().all(|member| member.seconds.is_some()));
    });
}
