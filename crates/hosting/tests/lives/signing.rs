//! `Node::propose`, `vote` and `stop`, as a program that embeds Althing calls them.

use althing::testing::actions::{authorize, freeze, model};
use althing::values::label::Prose;
use althing::{Action, Decision, Proposal, ProposalId};
use althing_hosting::{NodeError, StopOutcome, StopRequest, Submission};

use crate::world::{DAY, World};

pub fn propose(world: &World, member: usize, action: Action) -> Result<Submission, NodeError> {
    world.wait(1);
    let key = world.key(member, &world.view(member).state);
    let proposal = Proposal::builder(action).title("A proposal");
    world.node(member).unwrap().propose(&key, proposal)
}

pub fn approve(
    world: &World,
    member: usize,
    proposal: ProposalId,
) -> Result<Submission, NodeError> {
    world.wait(1);
    let mut key = world.key(member, &world.view(member).state);
    let node = world.node(member).unwrap();
    node.vote(&mut key, proposal, Decision::Approve, Prose::default())
}

pub fn stop(world: &World, member: usize, revokes: bool) -> StopOutcome {
    world.wait(1);
    world.gossip(member);
    let name = model("x").as_str().parse().unwrap();
    let request = match revokes {
        true => StopRequest::revoke(name, Prose::default()),
        false => StopRequest::freeze(name, Prose::default()),
    };
    let mut key = world.key(member, &world.view(member).state);
    world
        .node(member)
        .unwrap()
        .stop(&mut key, &request)
        .unwrap()
}

#[test]
fn a_ballot_is_kept_while_the_host_is_down_and_counts_afterwards() {
    let world = World::new(3);
    let proposed = propose(&world, 1, authorize("y")).unwrap();
    assert_eq!(proposed.entries().map(<[_]>::len), Some(1));
    approve(&world, 1, proposed.proposal()).unwrap();
    world.settle();
    world.stop(0);
    assert!(
        approve(&world, 2, proposed.proposal())
            .unwrap()
            .entries()
            .is_none()
    );
    assert_eq!(world.answer(2, "y"), "no-grant");
    world.start(0);
    world.wait(10);
    world.settle();
    assert_eq!(world.answer(2, "y"), "granted");
}

#[test]
fn the_guards_apply_on_the_host_and_on_a_replica() {
    let world = World::with_addresses(3, 1);
    for member in [0, 1] {
        let removal = Action::RemoveNode { node: world.ids[0] };
        assert_eq!(
            propose(&world, member, removal).unwrap_err().code(),
            "host.needed"
        );
    }
}

#[test]
fn members_stop_a_model_without_the_host() {
    let world = World::new(3);
    world.stop(0);
    let first = stop(&world, 1, true);
    assert!(!first.is_stopped(), "{first}");
    assert_eq!(world.answer(1, "x"), "granted");
    let second = stop(&world, 2, true);
    assert!(second.is_stopped(), "{second}");
    assert!(first.votes().eq(second.votes()));
    assert_eq!(world.answer(2, "x"), "revoked");
}

#[test]
fn a_shorter_freeze_does_not_capture_the_approvals() {
    let world = World::new(4);
    let short = propose(&world, 3, freeze("x", 1)).unwrap().proposal();
    approve(&world, 3, short).unwrap();
    world.settle();
    assert!(!stop(&world, 1, false).is_stopped());
    assert!(stop(&world, 2, false).is_stopped());
    world.wait(2 * DAY);
    world.settle();
    assert_eq!(world.answer(3, "x"), "frozen");
}
