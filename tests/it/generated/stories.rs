//! Generated stories reach everything, find read-model bugs and shrink to a few sentences.

use std::collections::{BTreeMap, BTreeSet};

use althing::rules::action::FreezeTarget;
use althing::rules::event::OPERATIONS;
use althing::rules::evidence::EvidencePlace;
use althing::rules::grants::CheckReason;
use althing::testing::strategies::stories;
use althing::testing::{ExpectedCheck, Story};
use althing::{Entry, Event, Grant, GrantId, GrantKind, ProposalKind, ProposalStatus, Timestamp};
use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::{Config, RngSeed, TestError, TestRunner};
use proptest::{prop_assert, prop_assert_eq, proptest};

use super::{MEMBER_CHANGES, member_changes};

/// The length that the guide recommends.
const STEPS: usize = 60;

fn runner(seed: u64) -> TestRunner {
    TestRunner::new(Config {
        rng_seed: RngSeed::Fixed(seed),
        failure_persistence: None,
        ..Config::with_cases(256)
    })
}

fn generated(seed: u64) -> impl Iterator<Item = Story> {
    let mut runner = runner(seed);
    std::iter::repeat_with(move || stories(STEPS).new_tree(&mut runner).unwrap().current())
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Bug {
    DropsScope,
    IgnoresDuration,
    ConfusesAgentsWithModels,
    IgnoresLiftedFreeze,
    RevokesOnlyFirstGrant,
    RevokesAllInsteadOfOne,
    KeepsReplacedGrant,
    IgnoresStart,
    AllowsAtExpiry,
    IgnoresParent,
    IgnoresGlobalFreeze,
    NeverEndsFreeze,
}
use Bug::*;

const BUGS: [Bug; 12] = [
    DropsScope,
    IgnoresDuration,
    ConfusesAgentsWithModels,
    IgnoresLiftedFreeze,
    RevokesOnlyFirstGrant,
    RevokesAllInsteadOfOne,
    KeepsReplacedGrant,
    IgnoresStart,
    AllowsAtExpiry,
    IgnoresParent,
    IgnoresGlobalFreeze,
    NeverEndsFreeze,
];

/// A read model without indexes, and with at most one bug.
#[derive(Default)]
struct ReadModel {
    bug: Option<Bug>,
    grants: Vec<(GrantId, Grant)>,
    revoked: BTreeSet<GrantId>,
    freezes: Vec<(FreezeTarget, Timestamp)>,
}

impl ReadModel {
    fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    fn apply(&mut self, entry: &Entry) {
        match entry.event.clone() {
            Event::AuthorizationGranted {
                mut expires_at,
                grant_id,
                mut kind,
                mut parent,
                mut replaced,
                mut terms,
            } => {
                match self.bug {
                    Some(DropsScope) => terms.scope = Default::default(),
                    Some(IgnoresDuration) => expires_at = terms.expires_at,
                    Some(ConfusesAgentsWithModels) if kind == GrantKind::Agent => {
                        kind = GrantKind::Model
                    }
                    Some(KeepsReplacedGrant) => replaced.clear(),
                    Some(IgnoresStart) => terms.not_before = None,
                    Some(AllowsAtExpiry) => expires_at = expires_at.map(Timestamp::next),
                    Some(IgnoresParent) => parent = None,
                    _ => {}
                }
                self.revoked.extend(replaced);
                self.grants.push((
                    grant_id,
                    Grant {
                        kind,
                        parent,
                        terms,
                        granted_at: entry.timestamp,
                        expires_at,
                        ended: None,
                    },
                ));
            }
            Event::AuthorizationRevoked { kind, subject, .. }
                if self.has(RevokesAllInsteadOfOne) =>
            {
                let all = self
                    .grants
                    .iter()
                    .filter(|(_, grant)| grant.kind == kind && grant.terms.subject == subject);
                self.revoked.extend(all.map(|(id, _)| *id));
            }
            Event::AuthorizationRevoked { grant_ids, .. } if self.has(RevokesOnlyFirstGrant) => {
                self.revoked.extend(grant_ids.first())
            }
            Event::AuthorizationRevoked { grant_ids, .. } => self.revoked.extend(grant_ids),
            Event::FreezeImposed { target, until, .. } => match self.bug {
                Some(IgnoresGlobalFreeze) if target == FreezeTarget::Everything => {}
                Some(NeverEndsFreeze) => self.freezes.push((target, Timestamp::MAX)),
                _ => self.freezes.push((target, until)),
            },
            Event::FreezeLifted { target, .. } if !self.has(IgnoresLiftedFreeze) => {
                self.freezes.retain(|(other, _)| *other != target)
            }
            _ => {}
        }
    }

    fn is_frozen(&self, grant: &Grant, at: Timestamp) -> bool {
        self.freezes
            .iter()
            .any(|(target, until)| at < *until && target.covers(&grant.terms.subject))
    }

    fn reason(&self, (id, grant): &(GrantId, Grant), check: &ExpectedCheck) -> CheckReason {
        let parent = self.grants.iter().find(|(id, _)| Some(*id) == grant.parent);
        let is_dead = |parent: &(GrantId, Grant)| {
            self.reason(parent, check) < CheckReason::OutOfScope
                || self.is_frozen(&parent.1, check.at)
        };
        match grant.state(check.at) {
            _ if self.revoked.contains(id) => CheckReason::Revoked,
            CheckReason::Granted if parent.is_some_and(is_dead) => CheckReason::ParentNotLive,
            CheckReason::Granted if !grant.terms.scope.admits(&check.context) => {
                CheckReason::OutOfScope
            }
            reason => reason,
        }
    }

    fn answer(&self, check: &ExpectedCheck) -> (CheckReason, Option<GrantId>) {
        let grants = self
            .grants
            .iter()
            .filter(|(_, grant)| grant.kind == check.kind && grant.terms.subject == check.subject);
        match grants
            .map(|grant| (self.reason(grant, check), grant))
            .max_by_key(|(reason, _)| *reason)
        {
            None => (CheckReason::NoGrant, None),
            Some((CheckReason::Granted | CheckReason::ParentNotLive, (id, grant)))
                if self.is_frozen(grant, check.at) =>
            {
                (CheckReason::Frozen, Some(*id))
            }
            Some((reason, (id, _))) => (reason, Some(*id)),
        }
    }
}

/// The bugs that never change an answer from allow to deny or back.
fn survivors(story: &Story, bugs: &[Bug]) -> Vec<Bug> {
    let mut models: Vec<_> = bugs
        .iter()
        .map(|bug| ReadModel {
            bug: Some(*bug),
            ..ReadModel::default()
        })
        .collect();
    for step in story.steps() {
        let checks = step.checks();
        models.retain_mut(|model| {
            step.entries().iter().for_each(|entry| model.apply(entry));
            checks.iter().all(|check| {
                (model.answer(check).0 == CheckReason::Granted) == check.verdict.is_allowed()
            })
        });
    }
    models.into_iter().filter_map(|model| model.bug).collect()
}

#[test]
fn twelve_read_model_bugs_are_found_within_256_cases_on_ten_seeds() {
    for seed in 0..10 {
        let mut hidden = BUGS.to_vec();
        let last = generated(seed).take(256).position(|story| {
            hidden = survivors(&story, &hidden);
            hidden.is_empty()
        });
        assert_eq!(hidden, [], "seed {seed}");
        println!("seed {seed}: all found within {} cases", last.unwrap() + 1);
    }
}

#[test]
fn checks_match_a_full_scan_at_the_time_and_in_hindsight() {
    for story in generated(10).take(64) {
        let (mut model, last) = (ReadModel::default(), &story.group().state.grants);
        for step in story.steps() {
            step.entries().iter().for_each(|entry| model.apply(entry));
            for check in step.checks() {
                assert_eq!(
                    model.answer(&check),
                    (check.verdict.reason, check.verdict.grant),
                    "{check} after {step} in {story:?}"
                );
                let later = last.check(check.kind, &check.subject, &check.context, check.at);
                assert_eq!(later, check.verdict, "{check} after {step} in {story:?}");
            }
        }
    }
}

#[test]
fn every_proposal_kind_event_and_check_reason_is_in_a_tenth_of_all_stories() {
    const CASES: usize = 128;
    let mut counts = BTreeMap::<&str, usize>::new();
    for story in generated(12).take(CASES) {
        let mut seen = BTreeSet::new();
        for proposal in story.group().state.proposals.iter() {
            seen.insert(proposal.status.name());
            if proposal.status == ProposalStatus::Passed {
                seen.insert(proposal.content.action.kind().name());
            }
        }
        for step in story.steps() {
            assert!(!step.entries().is_empty() || step.to_string().starts_with("the clock"));
            seen.extend(step.entries().iter().map(|entry| entry.event.operation()));
            seen.extend(
                step.entries()
                    .iter()
                    .flat_map(|entry| member_changes(&entry.event)),
            );
            let mut members = step.state().members.iter();
            if members.any(|(_, member)| member.statements_left(step.now()) == 0) {
                seen.insert("a spent budget");
            }
            seen.extend(
                step.checks()
                    .iter()
                    .map(|check| check.verdict.reason.name()),
            );
        }
        let evidence = story.group().state.evidence.iter();
        seen.extend(evidence.map(|found| match found.place {
            EvidencePlace::Ballot { .. } => "ballot evidence",
            EvidencePlace::Consensus { .. } => "consensus evidence",
            EvidencePlace::Head { .. } => "fork evidence",
        }));
        seen.into_iter()
            .for_each(|name| *counts.entry(name).or_default() += 1);
    }
    println!("of {CASES} stories: {counts:?}");
    let kinds = ProposalKind::ALL.iter().map(|kind| kind.name());
    let statuses = ProposalStatus::ALL.iter().map(|status| status.name());
    let reasons = CheckReason::ALL.iter().map(|reason| reason.name());
    assert!(
        counts
            .get("a spent budget")
            .is_some_and(|count| count * 50 >= CASES)
    );
    let evidence = ["ballot evidence", "consensus evidence", "fork evidence"];
    for name in kinds
        .chain(statuses)
        .chain(reasons)
        .chain(OPERATIONS)
        .chain(evidence)
        .chain(MEMBER_CHANGES)
    {
        assert!(
            counts.get(name).is_some_and(|count| count * 10 >= CASES),
            "{name} is too rare"
        );
    }
}

#[test]
fn counterexamples_shrink_to_the_steps_that_matter() {
    // Each decision takes a proposal and one approval.
    for (seed, bug, steps) in [
        (0, DropsScope, 2),
        (3, IgnoresDuration, 3),
        (2, IgnoresLiftedFreeze, 6),
    ] {
        let result = runner(seed).run(&stories(STEPS), |story| {
            prop_assert!(!survivors(&story, &[bug]).is_empty());
            Ok(())
        });
        let Err(TestError::Fail(_, story)) = result else {
            panic!("{bug:?} was not found")
        };
        println!("{bug:?}: {story:?}");
        assert_eq!(story.steps().skip(1).count(), steps);
        assert!(format!("{story:?}").contains(" approves proposal 1; proposal 1 passes"));
    }
}

#[test]
fn a_new_name_or_role_shrinks_to_one_decision_that_changes_nothing_else() {
    for (seed, change) in [(0, "new name"), (1, "new roles")] {
        let changes = |story: &Story| {
            let history = story.group().history.iter();
            Vec::from_iter(history.flat_map(|dated| member_changes(&dated.event)))
        };
        let result = runner(seed).run(&stories(STEPS), |story| {
            prop_assert!(!changes(&story).contains(&change));
            Ok(())
        });

        let Err(TestError::Fail(_, story)) = result else {
            panic!("no story has a {change}")
        };
        assert_eq!(changes(&story), [change], "{story:?}");
        assert_eq!(story.steps().skip(1).count(), 2, "{story:?}");
    }
}

proptest! {
    #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..crate::config(24) })]

    #[test]
    fn an_installed_story_has_real_signatures_and_the_same_answers(story in stories(60)) {
        let dir = tempfile::tempdir().unwrap();
        let installed = story.group().install(dir.path());
        let view = althing::Ledger::open(installed.ledger_dir()).unwrap().view().unwrap();
        prop_assert_eq!(view.head.seq, story.group().state.entries);
        for check in story.steps().last().unwrap().checks() {
            let mut expected = check.verdict;
            expected.grant = expected.grant.map(|id| installed.proposal(id));
            prop_assert_eq!(view.state.grants.check(check.kind, &check.subject, &check.context, check.at), expected);
        }
        for (_, member) in view.state.members.iter() {
            let stored = installed.keys().public(member.name.as_str()).unwrap();
            prop_assert_eq!(Some(&stored.key), member.voting_key());
        }
    }
}
