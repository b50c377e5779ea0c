//! The previews that members see before they sign, and the remarks about their group.

use althing::Decision::{Approve, Reject};
use althing::ProposalStatus::{Open, Passed, Rejected};
use althing::rules::action::{Action, FreezeTarget, GrantTerms, MemberChange, RevocationTerms};
use althing::rules::lint::Remark;
use althing::testing::TestGroup;
use althing::testing::actions::{agent, authorize, authorize_agent, freeze, model, revoke};
use althing::values::time::Seconds;
use althing::{GrantId, Policy, PublicKey, Requirement};

use super::{groups, neighbours, policy, requirement, scope};

/// A group of three with grants for the model `old` and the agent `planner`, and actions of every kind with their
/// expected previews.
fn samples() -> (TestGroup, Vec<(Action, String)>) {
    let mut group = TestGroup::of(&[1; 3]);
    let grants = [authorize("old"), authorize_agent("planner")];
    let grants = grants.map(|it| group.pass(&[0, 1], it));
    let samples = [
        about_grants(grants),
        about_ends(grants),
        about_members(&mut group),
        about_the_policy(),
    ];
    (group, samples.concat())
}

fn about_grants([old, parent]: [GrantId; 2]) -> Vec<(Action, String)> {
    let most = GrantTerms {
        duration_seconds: None,
        expires_at: "2026-03-01T00:00:00.000000Z".parse().ok(),
        fresh_within: Some(Seconds::HOUR),
        not_before: "2026-02-01T00:00:00.000000Z".parse().ok(),
        replaces: [old].into(),
        scope: scope(&[
            ("environment", "prod"),
            ("environment", "test"),
            ("max_tokens", "500"),
        ]),
        subject: model("triage"),
    };
    let lasting = |seconds, time| {
        let terms = GrantTerms {
            duration_seconds: Seconds::new(seconds),
            ..GrantTerms::unlimited(model("triage"))
        };
        let sentence =
            format!("The model urn:model:triage may run everywhere, for {time} from the decision.");
        (Action::AuthorizeModel(terms), sentence)
    };
    let limits = format!(
        "environment prod or test, max_tokens 500, from 2026-02-01T00:00:00.000000Z, \
         until 2026-03-01T00:00:00.000000Z, if the answer is at most 1 hour old. \
         This replaces grant {old} of urn:model:old."
    );
    vec![
        (
            Action::AuthorizeModel(most.clone()),
            format!("The model urn:model:triage may run, {limits}"),
        ),
        lasting(3 * 86_400, "3 days"),
        lasting(90 * 60, "90 minutes"),
        lasting(61, "61 seconds"),
        lasting(1, "1 second"),
        (
            authorize_agent("planner"),
            "The agent urn:agent:planner may act everywhere, with no expiry.".to_owned(),
        ),
        (
            Action::Delegation {
                parent,
                terms: most,
            },
            format!(
                "The agent urn:model:triage may act, {limits} This is delegated from urn:agent:planner under grant {parent}."
            ),
        ),
    ]
}

fn about_ends([old, _]: [GrantId; 2]) -> Vec<(Action, String)> {
    let ended = |grant_id, subject| RevocationTerms { grant_id, subject };
    let everything = FreezeTarget::Everything;
    let samples = [
        (
            Action::RevokeModel(ended(Some(old), model("old"))),
            &*format!("Revoke grant {old} of urn:model:old.\nits grants: 1 → 0"),
        ),
        (
            revoke("old"),
            "urn:model:old may no longer run.\nits grants: 1 → 0",
        ),
        (
            Action::RevokeAgent(ended(None, agent("planner"))),
            "urn:agent:planner may no longer act.\nits grants: 1 → 0",
        ),
        (
            Action::RevokeDelegation(ended(None, agent("helper"))),
            "urn:agent:helper may no longer act for others.",
        ),
        (freeze("triage", 2), "Freeze urn:model:triage for 2 days."),
        (
            Action::EmergencyFreeze {
                duration_seconds: Seconds::HOUR,
                target: everything.clone(),
            },
            "Freeze all models and agents for 1 hour.",
        ),
        (
            Action::LiftFreeze { target: everything },
            "Lift the freeze on everything.",
        ),
        (
            Action::LiftFreeze {
                target: FreezeTarget::Subject(model("triage")),
            },
            "Lift the freeze on urn:model:triage.",
        ),
    ];
    samples
        .map(|(action, words)| (action, words.to_owned()))
        .into()
}

fn about_members(group: &mut TestGroup) -> Vec<(Action, String)> {
    // The beginning of its digits, in groups that can be read out.
    let print = |key: &PublicKey| {
        let digits = key.fingerprint().to_string();
        format!("{} {}", &digits[..8], &digits[8..16])
    };
    let key = |action: &Action| match action {
        Action::AddNode(new) => print(&new.keys.voting_key),
        Action::ReplaceKey { keys } => print(&keys.voting_key),
        _ => unreachable!(),
    };
    let (newcomer, replaced) = (group.add(3), group.replace_key(2));
    let joins = format!(
        "member-4 joins with 50.0 % of all votes.\nmembers: 3 → 4\ntotal weight: 3 → 6\n\
         its weight: – → 3\n\
         its voting key: – → {}",
        key(&newcomer)
    );
    let gets_keys = format!(
        "Replace the keys of member-2. It must approve open proposals again with the new key.\n\
         its voting key: {} → {}",
        print(group.signers[2].key()),
        key(&replaced)
    );
    let most = MemberChange {
        domain: Some("clinic.example".parse().unwrap()),
        name: Some("clinic".parse().unwrap()),
        roles: Some(["pharmacy".parse().unwrap(), "safety".parse().unwrap()].into()),
        ..group.change(1, 7)
    };
    let least = MemberChange {
        roles: Some([].into()),
        weight: None,
        ..group.change(0, 7)
    };
    let changes = "member-1 has 77.7 % of all votes instead of 33.3 %.\nits weight: 1 → 7\n\
        total weight: 3 → 9\nits name: member-1 → clinic\nits roles: – → pharmacy, safety\n\
        its domain: – → clinic.example";
    let leaves = "Remove member-1 from the group.\nmembers: 3 → 2\ntotal weight: 3 → 2";
    vec![
        (newcomer, joins),
        (replaced, gets_keys),
        (Action::ChangeNode(most), changes.to_owned()),
        (
            Action::ChangeNode(least),
            "Update the details of member-0.\nits roles: safety → –".to_owned(),
        ),
        (group.remove(1), leaves.to_owned()),
    ]
}

fn about_the_policy() -> Vec<(Action, String)> {
    let strict = Requirement {
        approvers: 3,
        early: false,
        roles: [("safety".parse().unwrap(), 2)].into(),
        scope: scope(&[("region", "eu")]),
        voting_seconds: Seconds::days(9),
        weight: "2/3".parse().ok(),
        ..requirement()
    };
    let mut two = policy(strict.clone());
    two.requirements.push(Requirement {
        name: "other".parse().unwrap(),
        ..requirement()
    });
    let own = "own: – → for authorize-model, authorize-agent, delegation, region eu: approval by at least 2/3 of \
        the weight, by 3 members, by 2 with the role safety, 9 days for voting, no decision before the deadline";
    let samples = [
        (Policy::default(), "The policy stays as it is.".to_owned()),
        (
            policy(strict),
            format!("One requirement for grants changes.\n{own}"),
        ),
        (
            two,
            format!(
                "2 requirements for grants change.\nother: – → for authorize-model, authorize-agent, delegation: nothing\n{own}"
            ),
        ),
    ];
    samples
        .map(|(policy, words)| (Action::UpdatePolicy { policy }, words))
        .into()
}

#[test]
fn a_preview_describes_an_action_in_a_sentence_and_lists_its_changes() {
    let (group, samples) = samples();
    for (action, expected) in samples {
        let preview = group.state.preview(&action);
        let changes = preview.changes.iter();
        let changes = changes.map(|it| format!("\n{}: {} → {}", it.what, it.today, it.after));
        assert_eq!(preview.sentence + &changes.collect::<String>(), expected);
        let text = serde_json::to_string(&action).unwrap();
        let subject = action.subject().map(|subject| format!("\"{subject}\""));
        let is_named = subject.is_some_and(|subject| text.contains(&subject));
        assert_eq!(is_named, !matches!(action, Action::UpdatePolicy { .. }));
    }
}

/// Four of one weight, the first with the role `safety`. Of the others one approves and one rejects.
#[test]
fn a_rejection_says_all_that_was_missing() {
    let strict = Requirement {
        approvers: 3,
        roles: [("safety".parse().unwrap(), 1)].into(),
        weight: "3/4".parse().ok(),
        ..requirement()
    };
    let mut group = TestGroup::under(policy(strict), &[1; 4]);
    let grant = group.propose(0, authorize("triage"));
    group.vote(1, grant, Approve).unwrap();
    group.vote(2, grant, Reject).unwrap();
    group.wait_days(7);
    let ended = group.proposal(grant).ended.as_ref().unwrap();
    let shortfalls = &ended.decision.as_ref().unwrap().shortfalls;
    let words: Vec<String> = shortfalls.iter().map(ToString::to_string).collect();
    let expected = [
        "1 of 4 approve, more than 1/2 needed",
        "1 approve and 1 reject, of whom at least 2/3 must approve",
        "1 member approves, 2 needed",
        "1 of 4 approve, at least 3/4 needed for own",
        "1 member approves, 3 needed for own",
        "0 members with the role safety approve, 1 needed for own",
    ];
    assert_eq!(words, expected);
}

#[test]
fn everything_that_is_signed_is_shown() {
    let (group, samples) = samples();
    let mut changed = 0;
    for (action, _) in samples {
        let shown = group.state.preview(&action);
        for other in neighbours(&serde_json::to_value(&action).unwrap()) {
            let Ok(other) = serde_json::from_value::<Action>(other) else {
                continue;
            };
            // Proofs and the id of a newcomer follow from its key, which is shown. The rules check them.
            let is_derived = match (&action, &other) {
                (Action::AddNode(one), Action::AddNode(two)) => {
                    one.keys.proof != two.keys.proof || one.keys.node != two.keys.node
                }
                (Action::ReplaceKey { keys: one }, Action::ReplaceKey { keys: two }) => {
                    one.proof != two.proof
                }
                _ => false,
            };
            if other == action || is_derived {
                continue;
            }
            changed += 1;
            assert_ne!(shown, group.state.preview(&other), "{action:?}\n{other:?}");
        }
    }
    assert!(changed > 100, "only {changed} changes");
}

fn remarks(policy: Policy, weights: &[u64]) -> Vec<String> {
    let remarks = TestGroup::under(policy, weights).state.remarks();
    remarks.iter().map(ToString::to_string).collect()
}

#[test]
fn remarks_name_the_members_and_roles_that_can_block_a_group() {
    let final_key = |name: &str| {
        format!("If {name} loses its key, the others do not have enough votes to replace it.")
    };
    let veto =
        |name: &str| format!("{name} alone can veto every model and agent, and its own removal.");
    let brake = |name: &str| format!("{name} alone can freeze everything for three days.");
    let indispensable = "Without member-0, who has 66.6 % of all votes, only freezes can pass. \
        If its key is lost, nobody can replace it.";
    let [one, two] = ["member-0", "member-1"];
    let both = [one, two]
        .map(|it| [final_key(it), veto(it), brake(it)])
        .concat();
    for (weights, expected) in [
        (&[1; 5][..], vec![]),
        (&[1], vec![]),
        (&[1, 1], both),
        (
            &[4, 1, 1],
            vec![indispensable.to_owned(), veto(one), brake(one)],
        ),
        (&[2, 1, 1], vec![final_key(one), veto(one), brake(one)]),
    ] {
        assert_eq!(remarks(Policy::default(), weights), expected, "{weights:?}");
    }
    for (role, expected) in [
        ("safety", vec![]),
        (
            "pharmacy",
            vec![
                "No proposal can meet the requirement own: 1 with the role pharmacy must approve, and 0 have it.",
            ],
        ),
    ] {
        let consent = Requirement {
            roles: [(role.parse().unwrap(), 1)].into(),
            ..requirement()
        };
        assert_eq!(remarks(policy(consent), &[1; 4]), expected);
    }
}

/// Each remark about a member matches the outcome of a real vote.
#[test]
fn remarks_are_true() {
    for weights in groups(4).into_iter().filter(|it| it.len() > 1) {
        let founded = TestGroup::of(&weights);
        let remarks = founded.state.remarks();
        for member in 0..weights.len() {
            let others: Vec<usize> = (0..weights.len()).filter(|it| *it != member).collect();
            let name = format!("member-{member}");
            let place = format!("{name} of {weights:?}");

            let mut group = founded.clone();
            let keys = group.replace_key(member);
            let repair = group.pass(&others, keys);
            group.wait_days(30);
            let is_final = remarks.iter().any(|it| match it {
                Remark::Indispensable { name: it, .. } | Remark::FinalKey { name: it } => {
                    *it == name
                }
                _ => false,
            });
            let expected = if is_final { Rejected } else { Passed };
            assert_eq!(group.status(repair), expected, "{place}");

            let mut group = founded.clone();
            let grant = group.propose(member, authorize("triage"));
            group.vote(member, grant, Reject).unwrap();
            for other in &others {
                group.vote(*other, grant, Approve).unwrap();
            }
            group.wait_days(7);
            let has_veto = remarks.contains(&Remark::Veto { name: name.clone() });
            let expected = if has_veto || others.len() < 2 {
                Rejected
            } else {
                Passed
            };
            assert_eq!(group.status(grant), expected, "{place}");

            let mut group = founded.clone();
            let frozen = group.pass(&[member], freeze("triage", 3));
            let has_brake = remarks.contains(&Remark::Brake { name });
            let expected = if has_brake { Passed } else { Open };
            assert_eq!(group.status(frozen), expected, "{place}");
        }
    }
}

/// Warnings cover the consequences that the terms alone don't show.
#[test]
fn a_preview_warns_of_consequences_for_the_group() {
    let doctors = Requirement {
        roles: [("doctor".parse().unwrap(), 1)].into(),
        scope: scope(&[("environment", "prod")]),
        ..requirement()
    };
    let mut group = TestGroup::under(policy(doctors.clone()), &[1, 1, 1, 1]);
    let granted = |limits| {
        Action::AuthorizeModel(GrantTerms {
            scope: scope(limits),
            ..GrantTerms::unlimited(model("triage"))
        })
    };
    group.pass(&[0, 1, 2], granted(&[("environment", "test")]));
    let stricter = Requirement {
        approvers: 3,
        ..doctors
    };
    let nobody = "No proposal can meet the requirement own: 1 with the role doctor must approve, and 0 have it.";
    let removal = group.remove(1);
    for (action, changes, warnings) in [
        (granted(&[("environment", "prod")]), 0, vec![nobody]),
        (
            granted(&[("environment", "production")]),
            0,
            vec!["No requirement covers environment production, only prod."],
        ),
        (
            Action::UpdatePolicy {
                policy: policy(stricter),
            },
            1,
            vec![],
        ),
        (removal, 2, vec![]),
        (
            freeze("triag", 1),
            0,
            vec!["The group never granted anything to urn:model:triag. Check the spelling."],
        ),
        (freeze("triage", 1), 0, vec![]),
        (revoke("triage"), 1, vec![]),
        (
            Action::ChangeNode(group.change(0, 9)),
            2,
            vec![
                "If this passes: Without member-0, who has 75.0 % of all votes, only freezes can pass. If its key is lost, nobody can replace it.",
                "If this passes: member-0 alone can veto every model and agent, and its own removal.",
                "If this passes: member-0 alone can freeze everything for three days.",
            ],
        ),
    ] {
        let preview = group.state.preview(&action);
        assert_eq!(preview.warnings, warnings, "{action:?}");
        assert_eq!(preview.changes.len(), changes, "{action:?}");
    }
}
