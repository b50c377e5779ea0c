//! A plan is committed only where, by whom and as often as it was meant to be.

#![allow(clippy::unwrap_used, missing_docs, reason = "tests fail loudly")]

use althing::ledger::signing::JournaledKey;
use althing::plan::{Intent, Plan};
use althing::testing::TestGroup;
use althing::values::label::Prose;
use althing::{GrantKind, Proposal, Seconds};
use althing_hosting::testing::TestNode;
use althing_hosting::{Committed, NodeError, StopRequest};

fn key(host: &TestNode, member: usize) -> JournaledKey {
    let group = host.installed().group();
    let name = group.state.members.name_of(group.id(member));
    host.installed().keys().signer(&name).unwrap()
}

/// Prepares a plan for the first member.
fn prepare(host: &TestNode, intent: &Intent) -> Plan {
    let member = host.installed().group().id(0);
    host.node().prepare(member, intent).unwrap()
}

fn commit(host: &TestNode, member: usize, plan: &Plan) -> Result<Committed, NodeError> {
    host.node().commit(&mut key(host, member), plan)
}

fn votes(host: &TestNode) -> usize {
    let view = host.node().ledger().view().unwrap();
    view.state.proposals.iter().count()
}

fn grant() -> Intent {
    let draft = Proposal::authorize_model("triage").build().unwrap();
    Intent::propose_and_approve(draft, Prose::default())
}

#[test]
fn a_plan_is_refused_in_another_group_and_with_another_members_key() {
    let here = TestNode::of(&TestGroup::of(&[1, 1]));
    let elsewhere = TestNode::of(&TestGroup::of(&[1]));
    let stop = StopRequest::freeze("urn:model:fraud".parse().unwrap(), Prose::default());

    for intent in [grant(), stop.into()] {
        let plan = prepare(&here, &intent);
        let refusal = |host, member| commit(host, member, &plan).unwrap_err();
        assert_eq!(refusal(&elsewhere, 0).code(), "plan.other-group");
        assert_eq!(refusal(&here, 1).code(), "plan.other-member");
        commit(&here, 0, &plan).unwrap();
    }
    assert_eq!((votes(&here), votes(&elsewhere)), (2, 0));
}

#[test]
fn a_plan_opens_one_vote_however_often_it_is_committed() {
    // Alone, the member passes the vote at once. With others, it stays open.
    for weights in [&[1][..], &[1, 1, 1]] {
        let group = TestGroup::of(weights);
        let host = TestNode::of(&group);
        let plan = prepare(&host, &grant());
        let clone = plan.clone();
        commit(&host, 0, &plan).unwrap();

        host.set_time(group.now.saturating_add(Seconds::MINUTE));
        for again in [&plan, &clone] {
            assert_eq!(
                commit(&host, 0, again).unwrap_err().code(),
                "plan.committed"
            );
        }
        assert_eq!(votes(&host), 1);

        commit(&host, 0, &prepare(&host, &grant())).unwrap();
        assert_eq!(votes(&host), 2);
    }
}

#[test]
fn a_commit_that_recorded_nothing_does_not_use_the_plan_up() {
    let host = TestNode::of(&TestGroup::of(&[1, 1]));
    let plan = prepare(&host, &grant());
    host.node().close();
    for _ in 0..2 {
        assert_eq!(commit(&host, 0, &plan).unwrap_err().code(), "ledger.closed");
    }
}

#[test]
fn a_revocation_of_an_unknown_bare_name_is_refused() {
    let mut group = TestGroup::of(&[1, 1]);
    group.pass(&[0, 1], althing::testing::actions::authorize("triage"));
    let host = TestNode::of(&group);
    let revoke = |kind, name| {
        let proposal = Proposal::revoke(kind, name).title("Unsafe");
        host.node().propose(&key(&host, 0), proposal)
    };

    for (kind, name) in [(GrantKind::Model, "triag"), (GrantKind::Agent, "triage")] {
        assert_eq!(revoke(kind, name).unwrap_err().code(), "subject.unknown");
    }
    assert_eq!(votes(&host), 1);

    revoke(GrantKind::Model, "triage").unwrap();
    revoke(GrantKind::Model, "urn:model:triag").unwrap();
    assert_eq!(votes(&host), 3);
}
