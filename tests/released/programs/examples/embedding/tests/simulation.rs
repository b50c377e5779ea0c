//! A simulation with scripted members, a scripted host and a custom invariant.

use althing::{Command, Decision, Event};
use althing_simulator::{HostAction, HostAdversary, HostTurn, Scenario, Simulation};

struct IgnoresClinics;

impl HostAdversary for IgnoresClinics {
    fn receive(&self, turn: &HostTurn<'_>, command: &Command) -> HostAction {
        match command {
            Command::Vote(_) if turn.member.starts_with("clinic") => HostAction::Censor,
            _ => HostAction::Record,
        }
    }
}

#[test]
fn objections_count_only_if_the_host_records_them() {
    let scenario: Scenario = r#"
        name = "Three of five approve everything"
        members = [{ name = "bank", count = 3, behaviour = "custom" }, { name = "clinic", count = 2 }]
        votes = [{ day = 1, honest = "reject", propose = { authorize = "untested" } }]
    "#.parse().unwrap();
    let simulation = Simulation::default()
        .with_adversary(&|turn| {
            for vote in turn.state.proposals.open() {
                turn.submit(
                    0,
                    Command::Vote(turn.ballot(vote, Decision::Approve, turn.now)),
                );
            }
        })
        .with_promise(&|_before, entry| match entry.event {
            Event::AuthorizationGranted { .. } => Err("granted despite objections".to_owned()),
            _ => Ok(()),
        });
    assert_eq!(simulation.run(&scenario, 1).unwrap().breach, None);

    let report = simulation
        .with_host(&IgnoresClinics)
        .run(&scenario, 1)
        .unwrap();
    assert!(report.breach.unwrap().found.contains("despite objections"));
}
