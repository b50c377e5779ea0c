//! The model beside a group of the library.

use std::cell::RefCell;
use std::collections::BTreeSet;

use althing::rules::Constitution;
use althing::testing::{SignatureMode, TestGroup};
use althing::values::time::Seconds;
use althing::{Context, Event, Refusal};
use althing_model::Model;
use proptest::strategy::Strategy;
use proptest::test_runner::{Config, TestRunner};

/// A model that takes whatever a group takes, and has to come to the same.
#[derive(Clone)]
pub struct Companion {
    model: Model,
    /// The number of submissions that it has taken.
    taken: usize,
    /// The number of events that were compared.
    compared: usize,
    /// The operations that happened, and the codes of refusals.
    met: BTreeSet<&'static str>,
}

/// Lives many lives, and checks that certain things are met in at least so many of a thousand.
pub fn live_many<S: Strategy>(
    lives: S,
    live: impl Fn(S::Value) -> Companion,
    often: &[(&str, usize)],
) {
    let config = Config {
        failure_persistence: None,
        ..Config::default()
    };
    let cases = config.cases as usize;
    let met = RefCell::new(Vec::new());
    let outcome = TestRunner::new(config).run(&lives, |life| {
        met.borrow_mut().extend(live(life).met);
        Ok(())
    });
    if let Err(error) = outcome {
        panic!("{error}");
    }
    let met = met.into_inner();
    for (what, least) in often {
        let found = met.iter().filter(|it| *it == what).count() * 1_000 / cases;
        assert!(
            found >= *least,
            "expected {what} in {least} of 1,000 lives, found it in {found}"
        );
    }
}

impl Companion {
    /// The companion of a group that was just founded.
    pub fn of(group: &TestGroup, rules: Constitution) -> Self {
        let Event::LedgerCreated(genesis) = &group.history[0].event else {
            panic!("a history begins with the founding");
        };
        let verifier = SignatureMode::StandIn.shared_verifier();
        let model = Model::founded(genesis, group.history[0].at, rules, verifier);
        Self {
            model: model.expect("the founding is accepted"),
            taken: 0,
            compared: 0,
            met: BTreeSet::new(),
        }
    }

    /// Takes what the group has taken since, and compares what happened. Only the last submission can have been refused.
    pub fn follow(&mut self, group: &TestGroup, refusal: Option<&Refusal>) {
        let last = group.submitted.len();
        for (number, (at, command)) in group.submitted.iter().enumerate().skip(self.taken) {
            let refused = self.model.submit(command, *at).err();
            let expected = refusal.filter(|_| number + 1 == last).map(Refusal::code);
            self.met.extend(refused);
            let command = format!("{command:?}");
            assert_eq!(refused, expected, "{command:.40}");
        }
        self.taken = last;
        self.model.settle(group.now);
        let (expected, found) = (&group.history, self.model.history());
        for entry in self.compared..expected.len().max(found.len()) {
            assert_eq!(found.get(entry), expected.get(entry));
            self.met.insert(expected[entry].event.operation());
        }
        self.compared = found.len();
    }

    /// Compares members, proposals, grants and who may act, as it will be in some days.
    pub fn compare_answers(&self, group: &TestGroup, days: u32) {
        let at = group.now.saturating_add(Seconds::days(days));
        let (state, mut model) = (group.state.settled(at), self.model.clone());
        model.settle(at);
        let members = state.members.iter();
        assert!(
            model
                .members()
                .eq(members.map(|(node, member)| (node, member.weight)))
        );
        for proposal in state.proposals.iter() {
            assert_eq!(model.status(proposal.id), Some(proposal.status));
        }
        let grants = state.grants.iter().map(|(id, _)| id);
        assert!(
            model
                .standing_grants()
                .eq(grants.filter(|id| state.grants.stands(*id)))
        );
        for (id, grant) in state.grants.iter() {
            let (kind, subject) = (grant.kind, &grant.terms.subject);
            for environment in [None, Some("prod"), Some("test")] {
                let mut context = Context::default();
                if let Some(value) = environment {
                    context.set("environment", value).expect("a value");
                }
                let verdict = state.grants.check(kind, subject, &context, at);
                let may_act = model.may_act(kind, subject, &context, at);
                assert_eq!(
                    may_act,
                    verdict.is_allowed(),
                    "{id}: {subject} in {environment:?}"
                );
            }
        }
    }
}
