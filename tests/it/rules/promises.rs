//! Invariants of a vote that hold whatever happens while it is open.

use althing::Decision::{self, Abstain, Approve, Reject};
use althing::ProposalStatus::Passed;
use althing::rules::action::{Action, GrantTerms, MemberChange};
use althing::rules::{Command, Constitution, DatedEvent, Event, State};
use althing::testing::{TestGroup, actions, strategies};
use althing::{Policy, ProposalId, Requirement, Scope};
use proptest::prelude::*;
use proptest::test_runner::Config;

use super::{policy, requirement};

/// Something that happens while one vote is open. All but the votes are agreed on by everybody.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Happening {
    Votes(usize, Decision),
    Waits,
    Rotates(usize),
    ContradictsItself(usize),
    IsRemoved(usize),
    GetsAnotherKey(usize),
    Weighs(usize, u64),
    HasRoles(usize, &'static [&'static str]),
    Joins(u64),
    Changes(Policy),
}

use Happening::{
    Changes, ContradictsItself, GetsAnotherKey, HasRoles, IsRemoved, Joins, Rotates, Votes, Waits,
    Weighs,
};

fn happenings() -> impl Strategy<Value = Vec<Happening>> {
    let member = 0..5_usize;
    let decision = prop::sample::select(vec![Approve, Approve, Approve, Reject, Reject, Abstain]);
    let weight = prop::sample::select(vec![1, 9]);
    let roles = prop::sample::select(vec![&[][..], &["safety"]]);
    let one = prop_oneof![
        12 => (member.clone(), decision).prop_map(|(who, how)| Votes(who, how)),
        1 => Just(Waits),
        1 => member.clone().prop_map(Rotates),
        1 => member.clone().prop_map(ContradictsItself),
        1 => member.clone().prop_map(IsRemoved),
        1 => member.clone().prop_map(GetsAnotherKey),
        1 => (member.clone(), weight).prop_map(|(who, weight)| Weighs(who, weight)),
        2 => (member, roles).prop_map(|(who, roles)| HasRoles(who, roles)),
        1 => Just(Joins(2)),
        1 => strategies::policies().prop_map(Changes),
    ];
    prop::collection::vec(one, 2..=9)
}

/// Returns whether a grant passes after all this.
fn passes(founded: &TestGroup, happenings: &[Happening]) -> bool {
    let mut group = founded.clone();
    let grant = group.propose(0, actions::authorize("triage"));
    for happening in happenings {
        happen(&mut group, grant, happening);
    }
    group.wait_days(8);
    group.status(grant) == Passed
}

/// Applies a happening. If the rules refuse it, nothing changes.
fn happen(group: &mut TestGroup, grant: ProposalId, happening: &Happening) {
    let founders = group.proposal(grant).electorate.len();
    let member = |who: &usize| who % founders;
    let action = match happening {
        Votes(who, how) => return drop(group.vote(member(who), grant, *how)),
        Waits => return group.wait_days(1),
        Rotates(who) => return drop(group.rotate(member(who))),
        ContradictsItself(who) => {
            let found = group.contradiction(member(who), grant);
            return drop(group.submit(&Command::Accuse(Box::new(found))));
        }
        IsRemoved(who) => group.remove(member(who)),
        GetsAnotherKey(who) => group.replace_key(member(who)),
        Weighs(who, weight) => Action::ChangeNode(group.change(member(who), *weight)),
        HasRoles(who, roles) => Action::ChangeNode(MemberChange {
            roles: Some(roles.iter().map(|it| it.parse().unwrap()).collect()),
            weight: None,
            ..group.change(member(who), 1)
        }),
        Joins(weight) => group.add(*weight),
        Changes(policy) => Action::UpdatePolicy {
            policy: policy.clone(),
        },
    };
    let members = group.present();
    if let Ok(change) = group.try_propose(members[0], action) {
        for member in members {
            group.vote(member, change, Approve).unwrap();
        }
    }
}

proptest! {
    // Cases in which the grant does not pass say nothing.
    #![proptest_config(Config { max_global_rejects: u32::MAX, ..crate::config(64) })]

    /// Support never hurts, objection never helps, and nothing that happens to others turns "fails" into "passes".
    #[test]
    fn only_approvals_help(
        weights in prop::collection::vec(1..=3_u64, 2..=5),
        policy in strategies::policies(),
        events in happenings(),
    ) {
        let founded = TestGroup::under(policy, &weights);
        prop_assume!(passes(&founded, &events));
        let votes = events.iter().filter(|it| matches!(it, Votes(..) | Waits));
        let votes: Vec<Happening> = votes.cloned().collect();
        prop_assert!(passes(&founded, &votes), "what happened to others helped");
        for (place, event) in events.iter().enumerate() {
            let Votes(who, Reject | Abstain) = event else { continue };
            let mut others = events.clone();
            others[place] = Votes(*who, Approve);
            prop_assert!(passes(&founded, &others), "approval hurt: {place}");
            if *event == Votes(*who, Reject) {
                others.remove(place);
                prop_assert!(passes(&founded, &others), "objection helped: {place}");
            }
        }
    }
}

proptest! {
    #![proptest_config(crate::config(64))]

    /// Everything that passes, except a freeze, is approved by a majority of the members at that time.
    #[test]
    fn no_minority_decides(history in strategies::histories_with_grants(40)) {
        let group = history.play();
        let mut state = State::clone(&TestGroup::under(history.policy, &history.weights).state);
        for DatedEvent { at, event } in &group.history[1..] {
            if let Event::ConsensusReached(it) = event && it.has_passed() {
                let proposal = state.proposals.get(it.proposal_id).unwrap();
                let is_freeze = matches!(proposal.content.action, Action::EmergencyFreeze { .. });
                prop_assert!(is_freeze || 2 * it.approve > state.members.total_weight());
                let approving = state.tally(proposal).approving;
                let weights = approving.iter().map(|it| state.members.present(*it).unwrap().weight.get());
                prop_assert!(it.approve <= weights.sum());
            }
            state.apply(*at, event);
        }
    }
}

/// The wider a grant, the stricter its rules.
#[test]
fn a_wider_grant_needs_all_that_a_narrower_one_needs() {
    let mut scopes = vec![Scope::unrestricted()];
    for key in ["environment", "region"] {
        for scope in scopes.clone() {
            for values in [&["a"][..], &["b"], &["a", "b"]] {
                let mut narrower = scope.clone();
                for value in values {
                    narrower.allow(key, value).unwrap();
                }
                scopes.push(narrower);
            }
        }
    }
    let rules = |required: &Scope, granted: &Scope| {
        let requirement = Requirement {
            scope: required.clone(),
            ..requirement()
        };
        let terms = GrantTerms {
            scope: granted.clone(),
            ..GrantTerms::unlimited(actions::model("triage"))
        };
        let action = Action::AuthorizeModel(terms);
        Constitution::default()
            .rules(&policy(requirement), &action)
            .len()
    };
    let mut narrower = 0;
    for required in &scopes {
        for wide in &scopes {
            for narrow in scopes.iter().filter(|it| it.is_within(wide)) {
                narrower += 1;
                let is_stricter = rules(required, wide) >= rules(required, narrow);
                assert!(is_stricter, "{required:?} {wide:?} {narrow:?}");
            }
        }
    }
    assert!(narrower > 500, "only {narrower} pairs");
}
