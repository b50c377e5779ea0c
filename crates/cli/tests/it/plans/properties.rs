//! Plans carried out on a real ledger, and compared with what checks answer there.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, RngSeed, TestRunner};

use super::{draft, key};
use althing::authorization::{Period, Question};
use althing::internal::authorization::Standings;
use althing::ledger::signing::JournaledKey;
use althing::plan::{Consequences, Intent, Plan, Prospect, Purpose};
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::testing::{TestGroup, actions};
use althing::values::label::Prose;
use althing::values::scope::ScopeDimension;
use althing::{
    Action, Context, Decision, GrantId, GrantKind, GrantTerms, ProposalId, ProposalStatus, Seconds,
    State, Subject, Timestamp,
};
use althing_hosting::testing::TestNode;
use althing_hosting::{Committed, NodeError, StopRequest};

struct Group {
    host: TestNode,
    keys: Vec<JournaledKey>,
    now: Timestamp,
}

impl Group {
    fn of(group: &TestGroup) -> Self {
        let host = TestNode::of(group);
        let members = group.state.members.iter();
        let keys = members
            .map(|(_, member)| key(host.installed().keys(), member.name.as_str()))
            .collect();
        Self {
            host,
            keys,
            now: group.now,
        }
    }

    fn state(&self) -> Arc<State> {
        Arc::clone(&self.host.node().ledger().view().unwrap().state)
    }

    fn wait(&mut self, seconds: u64) {
        self.now = self.now.saturating_add(Seconds::new(seconds).unwrap());
        self.host.set_time(self.now);
        self.host.node().record_deadlines().unwrap();
    }

    fn prepare(&self, member: usize, intent: &Intent) -> Result<Plan, NodeError> {
        self.host
            .node()
            .prepare(self.keys[member].member(&self.state()).unwrap(), intent)
    }

    fn commit(&mut self, member: usize, plan: &Plan) -> Result<Committed, NodeError> {
        self.host.node().commit(&mut self.keys[member], plan)
    }

    fn act(&mut self, member: usize, intent: &Intent) -> Result<Committed, NodeError> {
        self.wait(1);
        let plan = self.prepare(member, intent)?;
        Ok(self.commit(member, &plan).unwrap())
    }
}

fn runner(cases: u32) -> TestRunner {
    let asked = std::env::var("PROPTEST_CASES")
        .ok()
        .map(|cases| cases.parse().unwrap());
    TestRunner::new(Config {
        cases: asked.unwrap_or(cases),
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        // The default is four times the number of cases, which is too few to shrink a history.
        max_shrink_iters: 2_000,
        ..Config::default()
    })
}

fn ballot(vote: ProposalId, decision: Decision) -> Intent {
    Intent::vote(vote, decision, Prose::default())
}

/// The model `fraud`, the agent `porter`, and `helper`, to which `porter` delegates.
#[derive(Debug, Clone, Copy)]
enum System {
    Fraud,
    Porter,
    Helper,
}

impl System {
    const ALL: [Self; 3] = [Self::Fraud, Self::Porter, Self::Helper];

    fn subject(self) -> Subject {
        match self {
            Self::Fraud => actions::model("fraud"),
            Self::Porter => actions::agent("porter"),
            Self::Helper => actions::agent("helper"),
        }
    }
}

#[derive(Debug, Clone, Copy)]
struct Validity {
    starts_in_days: Option<u32>,
    lasts_days: Option<u32>,
}

/// One of the model's grants.
#[derive(Debug, Clone, Copy)]
enum Which {
    Oldest,
    Second,
    Newest,
}

#[derive(Debug, Clone, Copy)]
enum Matter {
    GrantModel(Validity),
    ReplaceGrant(Which, Validity),
    RevokeGrant(Which),
    RevokeModel,
    FreezeEverything { days: u32 },
    Freeze { system: System, days: u32 },
    LiftFreeze,
    Delegate(Validity),
    RevokeAgent(System),
}

#[derive(Debug, Clone)]
struct Step {
    matter: Matter,
    /// Besides the proposer. One passes a grant at its deadline, and two at once.
    approvals: usize,
    hours_until_next: u64,
}

fn validity() -> impl Strategy<Value = Validity> {
    let starts = option::weighted(0.2, Just(4));
    let lasts = option::weighted(0.75, select(vec![2, 9, 20]));
    (starts, lasts).prop_map(|(starts_in_days, lasts_days)| Validity {
        starts_in_days,
        lasts_days,
    })
}

fn matter() -> impl Strategy<Value = Matter> {
    let which = || select(vec![Which::Oldest, Which::Second, Which::Newest]);
    let frozen = select(vec![System::Fraud, System::Fraud, System::Porter]);
    prop_oneof![
        4 => validity().prop_map(Matter::GrantModel),
        4 => (which(), validity()).prop_map(|(old, new)| Matter::ReplaceGrant(old, new)),
        2 => which().prop_map(Matter::RevokeGrant),
        2 => Just(Matter::RevokeModel),
        1 => (1..=3_u32).prop_map(|days| Matter::FreezeEverything { days }),
        3 => (frozen, 1..=3_u32).prop_map(|(system, days)| Matter::Freeze { system, days }),
        2 => Just(Matter::LiftFreeze),
        4 => validity().prop_map(Matter::Delegate),
        2 => select(vec![System::Porter, System::Helper]).prop_map(Matter::RevokeAgent),
    ]
}

fn step() -> impl Strategy<Value = Step> {
    let approvals = select(vec![0, 1, 1, 2, 2, 2]);
    (matter(), approvals, 0..40_u64).prop_map(|(matter, approvals, hours_until_next)| Step {
        matter,
        approvals,
        hours_until_next,
    })
}

/// `None` if the grant or freeze that the matter refers to does not exist, so any list of steps can be played.
fn action(state: &State, now: Timestamp, matter: Matter) -> Option<Action> {
    let model = System::Fraud.subject();
    let grants = Vec::from_iter(state.grants.standing(GrantKind::Model, &model));
    let grant = |which| match which {
        Which::Oldest => grants.first().copied(),
        Which::Second => grants.get(1).copied(),
        Which::Newest => grants.last().copied(),
    };
    // Each grant has a version of its own, so that a check can ask about it alone.
    let terms = |system: System, validity: Validity| {
        let mut terms = GrantTerms::unlimited(system.subject());
        terms
            .scope
            .allow("version", &state.entries.to_string())
            .unwrap();
        terms.duration_seconds = validity.lasts_days.map(Seconds::days);
        terms.not_before = validity
            .starts_in_days
            .map(|days| now.saturating_add(Seconds::days(days)));
        terms
    };

    Some(match matter {
        Matter::GrantModel(validity) => Action::AuthorizeModel(terms(System::Fraud, validity)),
        Matter::ReplaceGrant(which, validity) => Action::AuthorizeModel(GrantTerms {
            replaces: [grant(which)?].into(),
            ..terms(System::Fraud, validity)
        }),
        Matter::RevokeGrant(which) => Action::RevokeModel(RevocationTerms {
            grant_id: Some(grant(which)?),
            subject: model.clone(),
        }),
        Matter::RevokeModel => actions::revoke("fraud"),
        Matter::FreezeEverything { days } => Action::EmergencyFreeze {
            target: FreezeTarget::Everything,
            duration_seconds: Seconds::days(days),
        },
        Matter::Freeze { system, days } => Action::EmergencyFreeze {
            target: FreezeTarget::Subject(system.subject()),
            duration_seconds: Seconds::days(days),
        },
        Matter::LiftFreeze => Action::LiftFreeze {
            target: state.grants.freezes(now).next()?.0.clone(),
        },
        Matter::Delegate(validity) => {
            let porter = System::Porter.subject();
            let parent = state.grants.standing(GrantKind::Agent, &porter).next()?;
            Action::Delegation {
                parent,
                terms: terms(System::Helper, validity),
            }
        }
        Matter::RevokeAgent(system) => Action::RevokeAgent(RevocationTerms {
            grant_id: None,
            subject: system.subject(),
        }),
    })
}

/// Whether a check in the grant's own context is allowed by it.
fn allows(state: &State, id: GrantId, at: Timestamp) -> bool {
    let Some(grant) = state.grants.get(id) else {
        return false;
    };
    let mut context = Context::default();
    for (key, dimension) in grant.terms.scope.dimensions() {
        if let ScopeDimension::Values(values) = dimension {
            context.set(key.as_str(), values.first().unwrap()).unwrap();
        }
    }
    let kind = grant.parent.map_or(grant.kind, |_| GrantKind::Agent);
    let question = Question::new(kind, &grant.terms.subject, &context).with_delegations();
    let (_, verdict) = question.in_history(state, at);
    verdict.is_allowed() && verdict.grant == Some(id)
}

/// The future in which a vote is never decided.
fn future_without(state: &State, vote: ProposalId) -> State {
    let mut state = state.clone();
    state.apply(
        state.now,
        &althing::Event::ProposalSuperseded { proposal_id: vote },
    );
    state.settled(Timestamp::MAX).into_owned()
}

/// The listed grants allow exactly when the plan said, and no other grant is affected.
fn assert_as_planned(planned: &Consequences, vote: ProposalId, without: &State, with: &State) {
    let covers = |periods: &[Period], at| periods.iter().any(|period| period.contains(at));
    let mut instants = BTreeSet::from_iter(
        (0..30).map(|day| planned.decided_at.saturating_add(Seconds::days(day))),
    );
    let periods = planned
        .changes
        .iter()
        .flat_map(|change| change.before.iter().chain(&change.after));
    instants.extend(
        periods
            .flat_map(|period| [Some(period.from), period.until])
            .flatten(),
    );

    for id in BTreeSet::from_iter(
        with.grants
            .iter()
            .chain(without.grants.iter())
            .map(|(id, _)| id),
    ) {
        let change = planned
            .changes
            .iter()
            .find(|change| change.grant.unwrap_or(vote) == id);
        for at in instants.iter().copied() {
            let found = [allows(without, id, at), allows(with, id, at)];
            match change {
                Some(change) => assert_eq!(
                    [covers(&change.before, at), covers(&change.after, at)],
                    found,
                    "{change:?} at {at}"
                ),
                None => assert_eq!(found[0], found[1], "the plan leaves out {id} at {at}"),
            }
        }
    }
}

/// Commits an intent and compares the ledger with its plan. Returns its vote, and notes the cases that occurred.
fn carry_out(
    group: &mut Group,
    member: usize,
    intent: &Intent,
    seen: &mut BTreeSet<&str>,
) -> Option<ProposalId> {
    group.wait(1);
    let before = group.state();
    let plan = group.prepare(member, intent).ok()?;
    assert_eq!(group.state().entries, before.entries);
    let committed = group.commit(member, &plan).unwrap();
    let signed = Vec::from_iter(committed.also_signed.iter().map(|extra| extra.purpose));
    assert_eq!(
        signed,
        Vec::from_iter(plan.extras.iter().map(|extra| extra.purpose))
    );

    let after = group.state();
    let id = committed.proposals[0];
    let step = &plan.steps[0];
    let status = |state: &State| state.proposals.get(id).unwrap().status;
    let future = after.settled(Timestamp::MAX);
    match &step.prospect {
        Prospect::DecidesNow => {
            let planned = step.consequences.as_ref().unwrap();
            let expected = if planned.failure.is_some() {
                ProposalStatus::Failed
            } else {
                ProposalStatus::Passed
            };
            assert_eq!(status(&after), expected);
            if plan.extras.is_empty() {
                // A stop's plan runs no other vote to its deadline.
                match step.action.is_stop() {
                    true => assert_as_planned(planned, id, &before, &after),
                    false => assert_as_planned(planned, id, &future_without(&before, id), &future),
                }
            }
            seen.extend((planned.changes.len() > 1).then_some("several changes"));
            seen.extend((!planned.superseded.is_empty()).then_some("supersedes"));
            let mut own = planned
                .changes
                .iter()
                .filter(|change| change.grant.is_none());
            seen.extend(
                own.any(|change| !change.denials.is_empty())
                    .then_some("denied at first"),
            );
        }
        Prospect::PassesAtDeadline { .. } => {
            assert_eq!(status(&after), ProposalStatus::Open);
            assert_ne!(status(&future), ProposalStatus::Rejected);
            seen.insert("at the deadline");
        }
        Prospect::Ended { status: ended } => assert_eq!(status(&after), *ended),
        _ => assert_ne!(status(&future), ProposalStatus::Passed),
    }
    Some(id)
}

fn assert_forecasts_equal_full_settling(state: &State) {
    let full = state.settled(Timestamp::MAX);
    for subject in &System::ALL.map(System::subject) {
        let forecast = state.forecast([subject]);
        for (id, _) in full
            .grants
            .iter()
            .chain(forecast.grants.iter())
            .filter(|(_, grant)| grant.terms.subject == *subject)
        {
            assert_eq!(
                Standings::of(&forecast).periods(id, state.now),
                Standings::of(&full).periods(id, state.now)
            );
        }
    }
}

#[test]
fn a_committed_plan_changes_exactly_what_it_showed() {
    let mut start = TestGroup::of(&[2, 1, 1, 1]);
    start.pass(&[0, 1, 2], actions::authorize_agent("porter"));
    let seen = RefCell::new(BTreeSet::new());

    let result = runner(12).run(&vec(step(), 0..28), |steps| {
        let mut group = Group::of(&start);
        let seen = &mut seen.borrow_mut();
        for step in steps {
            let Some(action) = action(&group.state(), group.now, step.matter) else {
                continue;
            };
            let intent = Intent::propose_and_approve(draft(action), Prose::default());
            let Some(id) = carry_out(&mut group, 0, &intent, seen) else {
                continue;
            };
            for member in 1..=step.approvals {
                carry_out(&mut group, member, &ballot(id, Decision::Approve), seen);
            }
            assert_forecasts_equal_full_settling(&group.state());
            group.wait(step.hours_until_next * 3_600);
        }
        Ok(())
    });
    result.unwrap();
    assert_eq!(
        Vec::from_iter(seen.take()),
        [
            "at the deadline",
            "denied at first",
            "several changes",
            "supersedes"
        ]
    );
}

#[test]
fn no_revoked_model_returns_among_honest_members_in_any_order_of_votes() {
    let seen = RefCell::new(BTreeSet::new());
    // Every member tries to approve both votes.
    let ballots = (0..5_usize).flat_map(|member| [(member, 0_usize), (member, 1)]);
    let ballots = Just(Vec::from_iter(ballots)).prop_shuffle();
    let case = (prop::array::uniform5(1..3_u64), ballots, any::<[bool; 3]>());

    let result = runner(32).run(
        &case,
        |(weights, ballots, [is_whole, replaces, revokes_first])| {
            let mut start = TestGroup::of(&weights);
            let grant = start.pass(&[0, 1, 2, 3, 4], actions::authorize("fraud"));
            let subject = actions::model("fraud");
            let mut renewal = GrantTerms::unlimited(subject.clone());
            renewal.replaces.extend(replaces.then_some(grant));
            let revocation = RevocationTerms {
                grant_id: (!is_whole).then_some(grant),
                subject: subject.clone(),
            };
            let mut proposals = [
                Action::AuthorizeModel(renewal),
                Action::RevokeModel(revocation),
            ];
            proposals.rotate_left(usize::from(revokes_first));
            let votes = proposals.map(|action| start.propose(0, action));

            let mut group = Group::of(&start);
            let votes = votes.map(|id| group.host.installed().proposal(id));
            let is_allowed = |state: &State| {
                state
                    .grants
                    .check(GrantKind::Model, &subject, &Context::default(), state.now)
                    .is_allowed()
            };
            let mut was_revoked = false;
            for (member, vote) in ballots {
                match group.act(member, &ballot(votes[vote], Decision::Approve)) {
                    Ok(done) => seen
                        .borrow_mut()
                        .extend(done.also_signed.first().map(|_| "abstained")),
                    Err(error) => seen
                        .borrow_mut()
                        .extend((error.code() == "grant.contested").then_some("refused")),
                }
                was_revoked |= !is_allowed(&group.state());
                if was_revoked {
                    seen.borrow_mut().insert("revoked");
                    prop_assert!(!is_allowed(&group.state().settled(Timestamp::MAX)));
                }
            }
            Ok(())
        },
    );
    result.unwrap();
    assert_eq!(
        Vec::from_iter(seen.take()),
        ["abstained", "refused", "revoked"]
    );
}

#[test]
fn a_commit_asks_again_after_an_objection_but_not_after_an_approval_or_for_a_stop() {
    let mut group = Group::of(&TestGroup::of(&[1; 5]));
    let id = group
        .act(0, &Intent::propose(draft(actions::authorize("fraud"))))
        .unwrap()
        .proposals[0];
    let [first, second] = [0, 1].map(|member| {
        group
            .prepare(member, &ballot(id, Decision::Approve))
            .unwrap()
    });
    group.act(2, &ballot(id, Decision::Approve)).unwrap();
    group.commit(0, &first).unwrap();
    group.act(3, &ballot(id, Decision::Reject)).unwrap();
    let entries = group.state().entries;
    assert_eq!(group.commit(1, &second).unwrap_err().code(), "plan.changed");
    assert_eq!(group.state().entries, entries);

    let stop = Intent::from(StopRequest::freeze(
        "fraud".parse().unwrap(),
        Prose::default(),
    ));
    let shown = group.prepare(0, &stop).unwrap();
    group.act(1, &stop).unwrap();
    assert!(group.commit(0, &shown).unwrap().stop.unwrap().is_stopped());
}

#[test]
fn an_incomplete_revocation_approves_the_open_freeze_unless_the_member_rejected_it() {
    for (has_rejected, expected) in [(false, vec![Purpose::FreezeMeanwhile]), (true, vec![])] {
        let mut start = TestGroup::of(&[1; 3]);
        start.pass(&[0, 1], actions::authorize("fraud"));
        let freeze = start.pass(&[0], actions::freeze("fraud", 1));
        if has_rejected {
            start.vote(1, freeze, Decision::Reject).unwrap();
        }

        let mut group = Group::of(&start);
        let name = "fraud".parse().unwrap();
        let done = group
            .act(
                1,
                &StopRequest::revoke("fraud".parse().unwrap(), Prose::default()).into(),
            )
            .unwrap();
        assert_eq!(
            Vec::from_iter(done.also_signed.iter().map(|extra| extra.purpose)),
            expected
        );
        assert!(!done.stop.unwrap().is_stopped());
        let answer = group
            .host
            .node()
            .authorize(&name, &Context::default())
            .unwrap();
        assert_eq!(answer.is_allowed(), has_rejected);
    }
}

#[test]
fn a_prospect_gives_a_number_only_when_it_is_exact() {
    for (weights, expected) in [
        (&[1, 1, 1][..], (Some(1), 2)),
        (&[1, 1, 1, 1, 1], (Some(2), 4)),
        (&[1, 1, 1, 2], (Some(1), 1)),
        (&[1, 1, 1, 1, 2, 2], (None, 5)),
    ] {
        let mut group = TestGroup::of(weights);
        let id = group.pass(&[0], actions::authorize("fraud"));
        let Prospect::NeedsMore { approvals, from } =
            Prospect::of(&group.state, group.proposal(id))
        else {
            panic!("one approval is enough among {weights:?}");
        };
        assert_eq!((approvals, from.len()), expected, "{weights:?}");
    }
}
