//! The stories of the golden histories. Members are addressed by number, and member 0 is the host.

use althing::rules::Command;
use althing::rules::action::{FreezeTarget, MemberChange, RevocationTerms};
use althing::rules::evidence::Evidence;
use althing::rules::kind::Decision::{Abstain, Approve, Reject};
use althing::rules::statements::RecordsAnchor;
use althing::testing::{TestGroup, actions};
use althing::values::time::Seconds;
use althing::{Action, Digest, GrantTerms, Policy, Scope, Weight};
use serde_json::json;

use super::Story;

const fn story(
    name: &'static str,
    shows: &'static str,
    weights: &'static [u64],
    tell: fn(&mut TestGroup),
) -> Story {
    Story {
        name,
        shows,
        weights,
        tell,
    }
}

pub const STORIES: &[Story] = &[
    story(
        "host",
        "Members with more than half of the weight let another one write the ledger.",
        &[1, 1, 1],
        |group| {
            let election = group.election(group.host_change(1), &[0, 2]);
            group.submit(&election).unwrap();
            group.pass(&[0, 1], actions::authorize("triage"));
        },
    ),
    story(
        "grant",
        "Two of three authorize a model at once, the third objects for the record, and a month later it is recalled.",
        &[1, 1, 1],
        |group| {
            let proposal = group.pass(&[0, 1], actions::authorize("triage"));
            group.vote(2, proposal, Reject).unwrap();
            group.wait_days(30);
            group.pass(&[1, 2], actions::revoke("triage"));
        },
    ),
    story(
        "changed-vote",
        "The last vote of a member counts: who rejected is persuaded, and the model is authorized.",
        &[1, 1, 1],
        |group| {
            let proposal = group.propose(0, actions::authorize("triage"));
            for (member, decision) in [(1, Reject), (0, Approve), (2, Abstain), (1, Approve)] {
                group.vote(member, proposal, decision).unwrap();
            }
        },
    ),
    story(
        "deadline",
        "At the deadline three approvals of five pass against one rejection, and two do not.",
        &[1, 1, 1, 1, 1],
        |group| {
            for (model, approving) in [("triage", 3), ("other", 2)] {
                let proposal = group.propose(0, actions::authorize(model));
                group.vote(4, proposal, Reject).unwrap();
                for member in 0..approving {
                    group.vote(member, proposal, Approve).unwrap();
                }
            }
            group.wait_days(7);
        },
    ),
    story(
        "lost-on-assent",
        "Three of five are more than half, but less than two thirds of those who voted, so the grant fails.",
        &[1, 1, 1, 1, 1],
        |group| {
            let proposal = group.propose(0, actions::authorize("triage"));
            for (member, decision) in [Approve, Reject, Approve, Reject, Approve]
                .into_iter()
                .enumerate()
            {
                group.vote(member, proposal, decision).unwrap();
            }
            group.wait_days(7);
        },
    ),
    story(
        "contradictions",
        "Two ballots for one instant are a rejection until the member votes again; two histories of a host and two \
         messages of consensus are kept; people decide who leaves.",
        &[1, 1, 1],
        contradictions,
    ),
    story(
        "recall",
        "Within one second a grant is given and recalled, which ends the older vote to grant the same again.",
        &[1, 1, 1],
        |group| {
            group.pass(&[0, 1], actions::authorize("triage"));
            group.propose(2, actions::authorize("triage"));
            group.pass(&[0, 1], actions::revoke("triage"));
        },
    ),
    story(
        "freeze",
        "More than a third of the weight freezes at once, more than half lifts it, and another freeze ends by itself.",
        &[2, 1, 1],
        |group| {
            group.pass(&[0, 1], actions::authorize("triage"));
            group.pass(&[0], actions::freeze("triage", 3));
            let target = FreezeTarget::Subject(actions::model("triage"));
            group.pass(&[0, 2], Action::LiftFreeze { target });
            let everything = Action::EmergencyFreeze {
                duration_seconds: Seconds::DAY,
                target: FreezeTarget::Everything,
            };
            group.pass(&[1, 2], everything);
            group.wait_days(2);
            group.submit(&Command::RecordState).unwrap();
        },
    ),
    story(
        "required-role",
        "A policy asks for the consent of somebody with the role safety: without it a vote fails, with it one passes.",
        &[1, 1, 1],
        |group| {
            let policy: Policy = serde_json::from_value(json!([{
                "name": "production",
                "kinds": ["authorize-model"],
                "scope": {"environment": ["prod"]},
                "roles": {"safety": 1},
            }]))
            .unwrap();
            group.pass(&[1, 2], Action::UpdatePolicy { policy });
            group.pass(&[1, 2], actions::authorize("triage"));
            group.wait_days(7);
            group.pass(&[0, 1], actions::authorize("triage"));
        },
    ),
    story(
        "lost-key",
        "The group replaces a lost key, what the member approved before counts when it approves again, and another \
         member changes its own key.",
        &[1, 1, 1],
        |group| {
            let proposal = group.propose(0, actions::authorize("triage"));
            group.vote(2, proposal, Approve).unwrap();
            let replaced = group.replace_key(2);
            group.pass(&[0, 1], replaced);
            group.vote(0, proposal, Approve).unwrap();
            group.rotate(1).unwrap();
            group.vote(2, proposal, Approve).unwrap();
        },
    ),
    story(
        "members",
        "Somebody joins, a member gets another name, weight, role and domain, and one is removed.",
        &[2, 1, 1],
        |group| {
            let joins = group.add(1);
            group.pass(&[0, 1, 2], joins);
            let change = MemberChange {
                domain: Some("clinic.example".parse().unwrap()),
                name: Some("clinic".parse().unwrap()),
                node: group.id(1),
                roles: Some(["safety".parse().unwrap()].into()),
                weight: Weight::new(3),
            };
            group.pass(&[0, 1, 3], Action::ChangeNode(change));
            let leaves = group.remove(2);
            group.pass(&[0, 1], leaves);
        },
    ),
    story(
        "delegation",
        "An agent passes on a part of its grant; one delegation is recalled, and another ends with the grant that it came \
         from.",
        &[1, 1, 1],
        delegation,
    ),
    story(
        "new-version",
        "The grant of version 2 of a model ends that of version 1.",
        &[1, 1, 1],
        |group| {
            let first = group.pass(&[0, 1], actions::authorize("triage:1"));
            let terms = GrantTerms {
                replaces: [first].into(),
                ..GrantTerms::unlimited(actions::model("triage:2"))
            };
            group.pass(&[0, 1], Action::AuthorizeModel(terms));
        },
    ),
    story(
        "without-effect",
        "A proposal is withdrawn, one is overtaken by a later decision, and one passes and can't be carried out: the name \
         is taken.",
        &[1, 1, 1],
        without_effect,
    ),
    story(
        "records",
        "A member signs the heads of its log, and the host records the state for receipts.",
        &[1, 1, 1],
        |group| {
            group.pass(&[0, 1], actions::authorize("triage"));
            for size in [1_000, 2_500] {
                let anchor = RecordsAnchor {
                    anchored_at: group.tick(),
                    ledger: group.state.ledger,
                    log: "triage".parse().unwrap(),
                    node: group.id(1),
                    root: Digest::of(&[size as u8]),
                    size,
                };
                let signed = group.signers[1].sign(anchor);
                group.submit(&Command::AnchorRecords(signed)).unwrap();
            }
            group.submit(&Command::RecordState).unwrap();
        },
    ),
];

fn accuse(group: &mut TestGroup, found: Evidence) {
    group.tick();
    group.submit(&Command::Accuse(Box::new(found))).unwrap();
}

fn contradictions(group: &mut TestGroup) {
    let proposal = group.propose(0, actions::authorize("triage"));
    group.vote(0, proposal, Approve).unwrap();
    let ballots = group.contradiction(2, proposal);
    accuse(group, ballots);
    group.vote(2, proposal, Approve).unwrap();
    let (heads, messages) = (group.two_heads(0), group.double_vote(1, 7));
    accuse(group, heads);
    accuse(group, messages);
    let leaves = group.remove(2);
    group.pass(&[0, 1], leaves);
}

fn delegation(group: &mut TestGroup) {
    let in_scope = |agent: &str, environments: &[&str]| {
        let mut scope = Scope::unrestricted();
        for environment in environments {
            scope.allow("environment", environment).unwrap();
        }
        GrantTerms {
            scope,
            ..GrantTerms::unlimited(actions::agent(agent))
        }
    };
    let planner = in_scope("planner", &["prod", "test"]);
    let parent = group.pass(&[0, 1], Action::AuthorizeAgent(planner));
    for helper in ["helper", "other"] {
        let terms = in_scope(helper, &["test"]);
        group.pass(&[0, 1], Action::Delegation { parent, terms });
    }
    let all_of = |agent| RevocationTerms {
        grant_id: None,
        subject: actions::agent(agent),
    };
    group.pass(&[0, 1], Action::RevokeDelegation(all_of("helper")));
    group.pass(&[0, 1], Action::RevokeAgent(all_of("planner")));
}

fn without_effect(group: &mut TestGroup) {
    let withdrawn = group.propose(0, actions::authorize("triage"));
    group.withdraw(0, withdrawn).unwrap();
    let policy = Policy::default();
    group.propose(
        0,
        Action::UpdatePolicy {
            policy: policy.clone(),
        },
    );
    group.pass(&[1, 2], Action::UpdatePolicy { policy });
    let newcomers = [(); 2].map(|()| match group.add(1) {
        Action::AddNode(mut member) => {
            member.name = "clinic".parse().unwrap();
            group.propose(0, Action::AddNode(member))
        }
        other => panic!("{other:?}"),
    });
    for proposal in newcomers {
        for member in [0, 1, 2] {
            group.vote(member, proposal, Approve).unwrap();
        }
    }
}
