//! Which other votes a member is offered after its own stop.

use althing::internal::dormant::{is_dormant, is_lost};
use althing::internal::offers::OpenStops;
use althing::internal::stale::{is_stale, stop_target};
use althing::plan::Prospect;
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::testing::TestGroup;
use althing::testing::actions::{authorize, freeze, model, revoke};
use althing::{Action, Decision, GrantId, ProposalId, ProposalStatus, Seconds};

fn approved(weights: &[u64]) -> (TestGroup, GrantId) {
    let mut group = TestGroup::of(weights);
    let grant = group.pass(&group.present(), authorize("x"));
    (group, grant)
}

fn freeze_everything() -> Action {
    Action::EmergencyFreeze {
        target: FreezeTarget::Everything,
        duration_seconds: Seconds::days(3),
    }
}

fn revoke_grant(grant: GrantId) -> Action {
    Action::RevokeModel(RevocationTerms {
        grant_id: Some(grant),
        subject: model("x"),
    })
}

fn say(group: &mut TestGroup, member: usize, stop: Action) -> ProposalId {
    let id = group.propose(member, stop);
    group.vote(member, id, Decision::Approve).unwrap();
    id
}

/// Each offered vote, and whether the member's approval would pass it.
fn offers(group: &TestGroup, member: usize, wanted: &Action) -> Vec<(ProposalId, bool)> {
    let stops = OpenStops::new(&group.state, group.now, |vote| {
        Prospect::of(&group.state, vote)
    });
    let offers = stops.offers(group.id(member), std::slice::from_ref(wanted));
    offers
        .iter()
        .map(|offer| (offer.vote.id, offer.decides))
        .collect()
}

fn is_stopped(group: &TestGroup, grant: GrantId) -> bool {
    group.state.grants.is_frozen(&model("x"), group.now) || !group.state.grants.stands(grant)
}

/// Lets each further member say stop in each wording, and accept every offer. Returns how many cases that makes.
fn explore(before: &TestGroup, grant: GrantId, weights: &[u64], signers: &[usize]) -> usize {
    if is_stopped(before, grant) {
        return 1;
    }
    let weight: u64 = signers.iter().map(|member| weights[*member]).sum();
    assert!(
        2 * weight <= weights.iter().sum(),
        "{signers:?} of {weights:?} have said stop, and the model runs"
    );

    // Members of equal weight are interchangeable.
    let mut next = Vec::from_iter((0..weights.len()).filter(|member| !signers.contains(member)));
    next.dedup_by_key(|member| weights[*member]);

    let mut cases = 0;
    for member in next {
        for wanted in [
            freeze("x", 3),
            freeze("x", 1),
            freeze_everything(),
            revoke("x"),
            revoke_grant(grant),
        ] {
            let mut group = before.clone();
            let own = match before
                .state
                .proposals
                .open()
                .find(|vote| vote.content.action == wanted)
            {
                Some(vote) => vote.id,
                None => group.propose(member, wanted.clone()),
            };
            group.vote(member, own, Decision::Approve).unwrap();

            while let Some(&(id, decides)) = offers(&group, member, &wanted).first() {
                assert!(!is_stopped(&group, grant), "a needless offer");
                group.vote(member, id, Decision::Approve).unwrap();
                assert_eq!(group.status(id) == ProposalStatus::Passed, decides);
            }
            cases += explore(&group, grant, weights, &[signers, &[member]].concat());
        }
    }
    cases
}

#[test]
fn a_majority_that_accepts_its_offers_stops_the_model_in_any_order_and_wording() {
    let equal = (2..=7).map(|size| vec![1; size]);
    for weights in equal.chain([vec![2, 1, 1], vec![2, 1, 1, 1], vec![3, 2, 2, 1, 1]]) {
        let (group, grant) = approved(&weights);
        assert!(explore(&group, grant, &weights, &[]) > 5, "{weights:?}");
    }
}

#[test]
fn votes_that_would_pass_come_first_and_the_mildest_of_those_before_the_others() {
    let (mut group, grant) = approved(&[1; 5]);
    let whole = say(&mut group, 0, revoke("x"));
    let single = say(&mut group, 0, revoke_grant(grant));
    let everything = say(&mut group, 1, freeze_everything());
    let long = say(&mut group, 2, freeze("x", 2));
    say(&mut group, 3, freeze("x", 2));
    let short = say(&mut group, 2, freeze("x", 1));

    let expected = [
        (short, true),
        (long, true),
        (everything, true),
        (whole, false),
        (single, false),
    ];
    assert_eq!(offers(&group, 4, &freeze("x", 3)), expected);

    say(&mut group, 3, freeze("x", 3));
    assert_eq!(offers(&group, 4, &freeze("x", 3)).len(), 5);
}

#[test]
fn no_vote_is_offered_that_is_unsupported_brief_rejected_or_about_something_else() {
    let (mut group, production) = approved(&[1; 3]);
    let staging = group.pass(&[0, 1, 2], authorize("x"));
    group.pass(&[0, 1, 2], authorize("y"));
    let brief = Action::EmergencyFreeze {
        target: FreezeTarget::Subject(model("x")),
        duration_seconds: Seconds::MINUTE,
    };

    group.propose(0, revoke("x"));
    say(&mut group, 0, brief);
    say(&mut group, 0, revoke("y"));
    let rejected = say(&mut group, 0, freeze_everything());
    group.vote(1, rejected, Decision::Reject).unwrap();
    let other_grant = say(&mut group, 0, revoke_grant(staging));

    assert_eq!(offers(&group, 1, &revoke_grant(production)), []);
    assert_eq!(offers(&group, 1, &freeze("x", 3)), [(other_grant, true)]);
}

#[test]
fn no_vote_from_before_a_lift_or_a_revocation_is_offered() {
    let lift = Action::LiftFreeze {
        target: FreezeTarget::Subject(model("x")),
    };
    for decisions in [[freeze("x", 3), lift], [revoke("x"), authorize("x")]] {
        let (mut group, _) = approved(&[1; 3]);
        for leftover in [freeze("x", 2), revoke("x"), freeze_everything()] {
            say(&mut group, 0, leftover);
        }
        assert_eq!(offers(&group, 1, &freeze("x", 3)).len(), 3);

        for decision in decisions {
            group.pass(&[0, 1, 2], decision);
        }
        let fresh = say(&mut group, 2, freeze("x", 1));
        assert_eq!(offers(&group, 1, &freeze("x", 3)), [(fresh, true)]);
    }
}

#[test]
fn the_last_day_of_a_freeze_brings_offers_of_the_votes_that_were_opened_during_it() {
    for (days, hours, is_offered) in [(3, 47, false), (3, 49, true), (1, 0, true)] {
        let (mut group, grant) = approved(&[1; 3]);
        say(&mut group, 0, revoke_grant(grant));
        group.pass(&[0, 1], freeze("x", days));
        group.wait(hours * 3_600);
        let during = say(&mut group, 0, revoke("x"));

        let expected = Vec::from_iter(is_offered.then_some((during, true)));
        assert_eq!(offers(&group, 1, &freeze("x", 3)), expected);
    }
}

#[test]
fn a_vote_that_singles_out_a_model_during_a_freeze_of_everything_outlasts_the_lift() {
    let (mut group, _) = approved(&[1; 3]);
    let leftover = say(&mut group, 0, freeze("x", 3));
    group.pass(&[0, 1], freeze_everything());
    assert!(is_dormant(
        &group.state,
        group.proposal(leftover),
        group.now
    ));

    let deliberate = say(&mut group, 0, revoke("x"));
    let target = FreezeTarget::Everything;
    group.pass(&[0, 1], Action::LiftFreeze { target });
    assert_eq!(offers(&group, 1, &freeze("x", 1)), [(deliberate, true)]);
}

#[test]
fn a_lift_answers_every_vote_of_its_incident_whatever_the_wordings() {
    for frozen in [freeze("x", 1), freeze_everything()] {
        let (mut group, grant) = approved(&[1; 3]);
        let wordings = [
            freeze("x", 3),
            freeze_everything(),
            revoke("x"),
            revoke_grant(grant),
        ];
        let leftovers = wordings.map(|stop| say(&mut group, 0, stop));
        let target = stop_target(&frozen).unwrap();
        group.pass(&[0, 1], frozen);
        group.pass(&[0, 1], Action::LiftFreeze { target });

        for leftover in leftovers {
            let vote = group.proposal(leftover);
            assert!(is_stale(&group.state, &vote.content));
            assert!(is_dormant(&group.state, vote, group.now));
            // Only the revocation of one grant can still be approved, by its id.
            let is_dead = vote.content.action != revoke_grant(grant);
            assert_eq!(is_lost(&group.state, vote, group.now), is_dead);
        }
    }
}
