//! The library and the model agree on stories, which reach every event.

use althing::rules::Constitution;
use althing::testing::{SignatureMode, strategies};
use althing::{Command, Event};
use althing_model::Model;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

proptest! {
    #![proptest_config(ProptestConfig {
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(1),
        cases: ProptestConfig::default().cases / 4,
        ..ProptestConfig::default()
    })]

    #[test]
    fn events_and_answers_agree_after_every_step(story in strategies::stories(60)) {
        let history = &story.group().history;
        let Event::LedgerCreated(genesis) = &history[0].event else {
            panic!("a history starts with the founding");
        };
        let verifier = SignatureMode::StandIn.shared_verifier();
        let mut model = Model::founded(genesis, history[0].at, Constitution::default(), verifier)
            .expect("the founding is valid");
        for step in story.steps() {
            for entry in step.entries() {
                if let Some(command) = Command::that_causes(&entry.event) {
                    prop_assert_eq!(model.submit(&command, entry.timestamp).err(), None, "{}", step);
                }
            }
            model.settle(step.now());
            for check in step.checks() {
                let allows = model.may_act(check.kind, &check.subject, &check.context, check.at);
                prop_assert_eq!(allows, check.verdict.is_allowed(), "{} after {}", check, step);
            }
        }
        prop_assert_eq!(model.history(), history.as_slice());
    }
}
