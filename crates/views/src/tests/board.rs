//! Freeze progress, warnings, and the parts of forms that a board fills in.

use crate::wording::names::Names;
use althing::rules::action::FreezeTarget;
use althing::testing::{TestGroup, actions};
use althing::{Action, GrantKind, Policy, ProposalKind};
use serde_json::json;

use super::approve;
use crate::forms::policy::RuleRow;
use crate::forms::{Fields, ProposalForm};
use crate::model::facts::SystemFacts;
use crate::model::inventory::{System, SystemStatus};
use crate::wording::inventory_csv::csv;
use crate::wording::progress::needs;
use crate::wording::thresholds::thresholds;
use crate::wording::warnings::{Warnings, freeze_rule};

fn form(kind: ProposalKind, fields: &[(&str, &str)]) -> ProposalForm {
    let fields = fields.iter().chain(&[("title", "A title")]);
    ProposalForm::from_pairs(
        kind,
        fields.map(|(name, value)| (name.to_string(), value.to_string())),
    )
}

#[test]
fn a_freeze_names_only_those_whose_approval_would_decide_it() {
    let mut group = TestGroup::of(&[1, 1, 1, 1, 1]);
    group.pass(&[0, 1], actions::freeze("first", 1));
    let freeze = group.propose(2, actions::freeze("second", 1));
    let status = |group: &TestGroup| {
        needs(
            &super::settled(group),
            &Names::of(&group.state),
            group.proposal(freeze),
        )
    };
    approve(&mut group, &[2], freeze);
    assert_eq!(
        status(&group),
        "Not frozen yet. Needs one more approval, from member-3 or member-4."
    );
    // With one more, member-1 would complete a majority.
    approve(&mut group, &[0], freeze);
    assert!(status(&group).ends_with("from member-1, member-3 or member-4."));
    approve(&mut group, &[1], freeze);
    assert_eq!(status(&group), "This is already decided.");
    let rule = freeze_rule(
        &group.state,
        &Names::of(&group.state),
        &actions::freeze("third", 1),
        group.now,
    )
    .unwrap();
    assert!(
        rule.contains("used by member-0 (until") && !rule.contains("member-2"),
        "{rule}"
    );
}

#[test]
fn a_freeze_tells_of_a_new_members_twin_that_is_in_force() {
    let mut group = TestGroup::of(&[1; 6]);
    let first = group.propose(0, actions::freeze("triage", 1));
    approve(&mut group, &[0], first);
    let admission = group.add(1);
    group.pass(&[0, 1, 2, 3, 4, 5], admission);
    let second = group.propose(6, actions::freeze("triage", 1));
    approve(&mut group, &[6, 1], second);
    let status = |group: &TestGroup, id| {
        needs(
            &super::settled(group),
            &Names::of(&group.state),
            group.proposal(id),
        )
    };
    assert!(status(&group, first).starts_with("Not frozen yet"));
    approve(&mut group, &[0], second);
    assert!(status(&group, first).starts_with("Frozen already"));
}

#[test]
fn the_votes_needed_include_a_policys_number_of_approvers() {
    let policy = r#"[{"name": "all", "kinds": ["authorize-model"], "approvers": 3}]"#;
    let mut group = TestGroup::under(serde_json::from_str(policy).unwrap(), &[1; 3]);
    let id = group.propose(0, actions::authorize("triage"));
    assert_eq!(thresholds(&group.state, group.proposal(id), 3).0, 3);
}

#[test]
fn a_lift_warns_of_the_revocation_that_it_would_leave_open() {
    let mut group = TestGroup::of(&[1; 3]);
    group.pass(&[0, 1], actions::authorize("triage"));
    group.pass(&[0, 1], actions::freeze("triage", 1));
    let revocation = group.propose(0, actions::revoke("triage"));
    let target = FreezeTarget::Subject(actions::model("triage"));
    let lift = group.propose(1, althing::Action::LiftFreeze { target });
    let warnings = super::warnings_in_list(&group, lift).concat();
    assert!(warnings.contains(&revocation.short()), "{warnings}");
}

#[test]
fn thresholds_agree_with_the_rules() {
    for members in 2..10 {
        let mut group = TestGroup::of(&vec![1; members]);
        let id = group.propose(0, actions::authorize("triage"));
        let (needed, early) = thresholds(&group.state, group.proposal(id), members as u64);
        for (member, votes) in (0..members).zip(1..) {
            approve(&mut group, &[member], id);
            let view = super::proposal(&group, id);
            assert_eq!(
                (view.shortfalls.is_empty(), view.ended.is_some()),
                (votes >= needed, Some(votes) >= early)
            );
        }
    }
}

#[test]
fn typed_limits_never_hide_a_value_from_the_policy() {
    let scope = |text| {
        let draft = form(
            ProposalKind::AuthorizeModel,
            &[("subject", "gpt-4o"), ("scope", text)],
        )
        .draft();
        draft.ok().map(|draft| json!(draft.action)["scope"].clone())
    };
    assert_eq!(
        scope("Environment=prod, version=1.2,"),
        Some(json!({"environment": ["prod"], "version": ["1.2"]}))
    );
    assert_eq!(scope("ward=\"a, b=c\""), Some(json!({"ward": ["a, b=c"]})));
    assert_eq!(scope("environment=prod, test"), None);
    assert_eq!(scope("environment=\"prod\", version=\"1\""), None);
}

#[test]
fn a_mistyped_name_is_neither_frozen_nor_revoked() {
    let mut group = TestGroup::of(&[1, 1]);
    group.pass(&[0, 1], actions::authorize("triage"));
    for (kind, field, typo) in [
        (ProposalKind::EmergencyFreeze, "target", "urn:model:traige"),
        (ProposalKind::RevokeModel, "subject", "traige"),
    ] {
        let problem = form(kind, &[(field, typo)])
            .draft_in(&group.state)
            .unwrap_err();
        assert!(
            problem.problem.ends_with("Did you mean urn:model:triage?"),
            "{problem}"
        );
        assert!(
            form(kind, &[(field, &typo.replace("ai", "ia"))])
                .draft_in(&group.state)
                .is_ok()
        );
    }
}

#[test]
fn the_policy_form_keeps_every_part_of_a_policy() {
    let policy: Policy = serde_json::from_value(json!([
        {"name": "b", "kinds": ["authorize-model", "delegation"], "approvers": 3, "early": false, "weight": ">2/3",
         "roles": {"doctor": 2, "privacy": 1}, "scope": {"ward": [" a", "a, b=c", "east wing"]}, "voting_seconds": 90},
        {"name": "a", "kinds": ["authorize-agent"]},
    ])).unwrap();
    let mut rows = form(ProposalKind::UpdatePolicy, &[("rules", "on")]);
    let Fields::Policy(blank) = form(ProposalKind::UpdatePolicy, &[]).fields else {
        panic!("expected the policy's form");
    };
    for value in blank.rows(&policy).iter().flat_map(RuleRow::values) {
        rows = rows.and(&value.name(), value.text());
    }
    assert_eq!(
        rows.draft().unwrap().action,
        Action::UpdatePolicy { policy }
    );
}

#[test]
fn revoking_an_agent_as_a_model_warns_that_it_keeps_its_grant() {
    let mut group = TestGroup::of(&[1, 1]);
    group.pass(&[0, 1], actions::authorize_agent("porter"));
    let warned = |kind| {
        let draft = form(kind, &[("subject", "urn:agent:porter")]).draft();
        let names = crate::wording::names::Names::of(&group.state);
        Warnings::of_draft(&super::settled(&group), &names, &draft.unwrap())
            .texts()
            .into_iter()
            .next()
    };
    assert_eq!(
        warned(ProposalKind::RevokeModel).unwrap(),
        "This does not end the agent approval of porter. To end that, propose to revoke the agent."
    );
    assert_eq!(warned(ProposalKind::RevokeAgent), None);
}

#[test]
fn a_job_title_is_one_role() {
    let node = TestGroup::default().id(1).to_string();
    for (typed, expected) in [
        ("Junior Doctor, Privacy", ["junior-doctor", "privacy"]),
        ("doctor nurse,", ["doctor", "nurse"]),
    ] {
        let fields = [("node", node.as_str()), ("roles", typed)];
        let draft = form(ProposalKind::ChangeNode, &fields).draft().unwrap();
        assert_eq!(json!(draft.action)["roles"], json!(expected));
    }
}

#[test]
fn the_inventory_file_calls_a_lapsed_vote_rejected_unless_asked() {
    let system = System {
        id: "urn:model:triage",
        kind: GrantKind::Model,
        status: SystemStatus::Lapsed,
        approved: SystemFacts::default(),
        proposed: SystemFacts::default(),
        grants: Vec::new(),
        decision: None,
        last_use: None,
        is_one_of_several: false,
        review_problem: None,
        may_be_running: false,
        is_down: false,
        down_at: Default::default(),
        ends_here: None,
        is_partly_expired: false,
        ended: Vec::new(),
    };
    let (group, systems) = (TestGroup::default(), [system]);
    for (tells_lapsed, expected) in [(false, ",rejected,"), (true, ",lapsed,")] {
        let file = csv(&group.state, &systems, tells_lapsed);
        assert!(file.contains(expected), "{file}");
    }
}
