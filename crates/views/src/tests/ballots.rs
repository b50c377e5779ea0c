//! What a ballot shows first, what it folds, and what it leaves out.

use std::collections::BTreeSet;
use std::sync::Arc;

use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::testing::{TestGroup, actions};
use althing::{Action, Decision, Event, GrantTerms, Policy, ProposalId, ProposalKind};
use maud::{Markup, html};
use serde_json::{Value, json};

use super::cards::{propose, vote};
use super::{approve, propose_as, settled};
use crate::model::stopped_work::LedgerOnly;
use crate::pages::board::running::{Process, running};
use crate::pages::board::voting::{LocalFacts, local_warnings, review_card};
use crate::pages::card::warnings::ranked;
use crate::pages::card::{Card, Emphasis};
use crate::pages::decision::{Extras, page};
use crate::text::escaped;
use crate::wording::names::Names;
use crate::wording::warnings::{Concern, Warnings};

const REASON: &str = "It sent forty wrong letters.";
const OBJECTION: &str = "The backlog would double.";
const LOCAL_WARNING: &str = "The cluster would halt.";

fn card(group: &TestGroup, names: &Names<'_>, id: ProposalId) -> Card {
    let (state, proposal) = (settled(group), group.proposal(id));
    let local = LocalFacts {
        cluster_warning: Some(LOCAL_WARNING.to_owned()),
        is_blocked: true,
    };
    Card::of(&state, names, proposal, &LedgerOnly)
        .with_warnings(local_warnings(&state, names, proposal, local))
}

fn ballot(card: &Card, running: Markup) -> String {
    let extras = Extras {
        running,
        notices: Markup::default(),
        ballot: Markup::default(),
        proof: Markup::default(),
        details: Markup::default(),
        system_link: Markup::default(),
        signatures: Markup::default(),
        ballots: Vec::new(),
        reader: None,
    };
    page(card, &extras).into_string()
}

fn page_of(group: &TestGroup, id: ProposalId) -> String {
    ballot(
        &card(group, &Names::of(&group.state), id),
        Markup::default(),
    )
}

/// Where each element starts that the style sheet gives a coloured background.
fn boxes(page: &str) -> Vec<usize> {
    let classes = page.match_indices("class=\"").filter(|(at, start)| {
        let list = page[at + start.len()..].split('"').next().unwrap();
        list.split(' ')
            .any(|class| class == "notice" || class == "state")
    });
    classes.map(|(at, _)| at).collect()
}

fn policy(requirements: Value) -> Action {
    let policy: Policy = serde_json::from_value(requirements).unwrap();
    Action::UpdatePolicy { policy }
}

/// A model with two uses whose limits overlap, and an agent with a delegate. Returns the agent's approval too.
fn board() -> (TestGroup, ProposalId) {
    let mut group = TestGroup::of(&[1; 5]);
    for name in ["Letters", "Scribe"] {
        let facts = json!({"system": {"name": name, "owner": name}, "use": "new"});
        let id = propose(&mut group, actions::authorize("gpt"), facts);
        approve(&mut group, &[0, 1, 2, 3], id);
    }
    let parent = group.pass(&[0, 1, 2, 3], actions::authorize_agent("planner"));
    group.pass(&[0, 1, 2, 3], delegation(parent, "helper"));
    (group, parent)
}

fn delegation(parent: ProposalId, to: &str) -> Action {
    let terms = GrantTerms::unlimited(actions::agent(to));
    Action::Delegation { parent, terms }
}

fn every_kind(group: &mut TestGroup, parent: ProposalId) -> Vec<Action> {
    let whole = |name| RevocationTerms {
        grant_id: None,
        subject: actions::agent(name),
    };
    vec![
        actions::authorize("gpt"),
        actions::authorize_agent("planner"),
        delegation(parent, "second"),
        actions::revoke("gpt"),
        Action::RevokeAgent(whole("planner")),
        Action::RevokeDelegation(whole("helper")),
        actions::freeze("gpt", 3),
        Action::LiftFreeze {
            target: FreezeTarget::Subject(actions::agent("planner")),
        },
        group.add(4),
        Action::ChangeNode(group.change(1, 4)),
        group.remove(4),
        group.replace_key(4),
        policy(json!([{"name": "legal", "kinds": ["authorize-model"], "roles": {"lawyer": 1}}])),
    ]
}

#[test]
fn every_kind_of_ballot_has_its_reason_and_then_one_box() {
    let (mut group, parent) = board();
    let freeze = Action::EmergencyFreeze {
        target: FreezeTarget::Subject(actions::agent("planner")),
        duration_seconds: althing::Seconds::days(3),
    };
    group.pass(&[0, 1, 2], freeze);
    let all = every_kind(&mut group, parent);
    let kinds = BTreeSet::from_iter(all.iter().map(Action::kind));
    assert_eq!(kinds.len(), ProposalKind::ALL.len());

    let long_reason = format!("# Background\n\n**{REASON}** {}", "More. ".repeat(99));
    let processes = [true, false].map(|is_lost| Process {
        details: String::new(),
        is_lost,
    });
    let mut with_several = 0;
    for action in all {
        let (kind, is_stop) = (action.kind(), action.is_stop());
        let id = propose_as(&mut group, action, "Title", &long_reason);
        vote(&mut group, 3, id, Decision::Reject, OBJECTION);
        let card = card(&group, &Names::of(&group.state), id);
        let mut pages = vec![ballot(&card, Markup::default()), review_card(&card).0];
        if is_stop {
            pages.push(ballot(&card, running(&processes)));
        }

        for page in &pages {
            let [only] = boxes(page)[..] else {
                panic!("{kind} should have one box: {page}");
            };
            assert!(page.find(REASON).unwrap() < only, "{kind}: {page}");
            assert!(page.contains(LOCAL_WARNING), "{kind}: {page}");

            let before_objection = &page[..page.find(OBJECTION).unwrap()];
            let [opened, closed] =
                ["<details", "</details"].map(|tag| before_objection.matches(tag).count());
            assert_eq!(opened, closed, "{kind} should not fold its objection");

            let unfolded = String::from_iter(page.split("<details").enumerate().map(
                |(index, part)| match index {
                    0 => part,
                    _ => part.split_once("</details>").map_or("", |(_, rest)| rest),
                },
            ));
            for warning in card.warnings.iter() {
                let text = html! { (escaped(&warning.text)) }.into_string();
                let is_precedent = warning.concern == Concern::Precedent;
                assert!(page.contains(&text), "{kind} lacks {text}");
                assert_eq!(!unfolded.contains(&text), is_precedent, "{kind}: {text}");
            }
            with_several += usize::from(card.warnings.iter().count() > 1);
        }
    }
    assert!(
        with_several >= 20,
        "only {with_several} ballots had several warnings"
    );
}

#[test]
fn a_precedent_is_folded_away_and_is_never_in_the_box() {
    let mut warnings = Warnings::default();
    warnings.add(Concern::Precedent, ["Frozen last year.".to_owned()]);
    warnings.add(Concern::Background, ["A rule.".to_owned()]);
    let page = ranked(&warnings, Emphasis::Box).into_string();
    assert_eq!(boxes(&page), [0; 0], "{page}");
    let (shown, folded) = page.split_once("Earlier decisions").unwrap();
    assert!(shown.contains("A rule.") && folded.contains("Frozen last year."));
}

#[test]
fn the_box_has_the_warning_that_matters_most() {
    for (action, expected) in [
        (actions::freeze("gpt", 3), "Not frozen yet."),
        (actions::authorize("other"), LOCAL_WARNING),
    ] {
        let (mut group, _) = board();
        let id = group.propose(0, action);
        let page = page_of(&group, id);
        let text = page[boxes(&page)[0]..].split_once('>').unwrap().1;
        assert!(text.starts_with(expected), "{text}");
    }

    // The uses that a stop ends are part of its effect, which is never folded away.
    let (mut group, _) = board();
    let id = group.propose(0, actions::revoke("gpt"));
    let page = page_of(&group, id);
    assert!(page[..boxes(&page)[0]].contains("This applies to every use of it"));
}

#[test]
fn a_freeze_without_a_description_starts_with_a_voters_reason() {
    let (mut group, _) = board();
    let id = propose_as(&mut group, actions::freeze("gpt", 3), "Freeze gpt", "");
    vote(&mut group, 2, id, Decision::Approve, REASON);
    let page = page_of(&group, id);
    assert!(page.find(REASON).unwrap() < boxes(&page)[0], "{page}");
}

#[test]
fn only_a_board_with_software_or_replicas_is_warned_about_them() {
    for (has_seen_software, has_replicas, expected) in [
        (false, false, [false, false]),
        (true, false, [true, false]),
        (false, true, [true, true]),
    ] {
        let (mut group, _) = board();
        let (_, mut keys) = group.keys(Some(1));
        keys.machine_key = Some(group.keys(None).1.voting_key);
        let gets_a_server = Event::KeyReplaced {
            keys: Box::new(keys),
            proposal_id: group.propose(0, actions::authorize("anything")),
        };
        let state = Arc::make_mut(&mut group.state);
        state.apply(group.now, &gets_a_server);
        state.host.url = has_replicas.then(|| "https://board.example".parse().unwrap());

        let facts = json!({"system": {"name": "Coder", "owner": "IT"}, "use": "new"});
        let third_use = propose(&mut group, actions::authorize("gpt"), facts);
        let passkey_member = group.add(9);
        let admission = group.propose(0, passkey_member);
        let names = Names::of(&group.state).with_software(has_seen_software);
        let shows = |id, text| ballot(&card(&group, &names, id), Markup::default()).contains(text);
        let shown = [
            shows(third_use, "limits overlap"),
            shows(admission, "without a server"),
        ];
        assert_eq!(shown, expected);
    }
}

#[test]
fn a_board_without_software_hears_nothing_of_callers_and_requests() {
    let mut group = TestGroup::of(&[1; 5]);
    let mut terms = GrantTerms::unlimited("urn:model:scribe".parse().unwrap());
    terms.scope.allow("max_letters", "40").unwrap();
    let id = group.propose(0, Action::AuthorizeModel(terms));
    for has_software in [true, false] {
        let names = Names::of(&group.state).with_software(has_software);
        let page = ballot(&card(&group, &names, id), Markup::default());
        assert!(
            page.contains("does not count or add up max_letters"),
            "{page}"
        );
        assert!(
            !page.contains("caller") && !page.contains("one request"),
            "{page}"
        );
    }
}

#[test]
fn an_admission_s_ballot_counts_votes_instead_of_weight() {
    let mut group = TestGroup::of(&[1; 5]);
    let newcomer = group.add(9);
    let admission = group.propose(0, newcomer);
    let page = page_of(&group, admission);
    for row in [">votes in total<", ">its votes<"] {
        assert!(page.contains(row), "{page}");
    }
    assert!(!page.contains("weight<"), "{page}");
}

#[test]
fn a_policy_s_ballot_shows_only_what_changes_in_everyday_words() {
    let requirements = |share: &str, seconds: u32| {
        policy(json!([
            {"name": "agents", "kinds": ["authorize-agent"], "approvers": 4},
            {"name": "production", "kinds": ["authorize-model"], "approvers": 3, "weight": share, "voting_seconds": seconds},
        ]))
    };
    let mut group = TestGroup::of(&[1; 5]);
    group.pass(&[0, 1, 2, 3], requirements("2/3", 1_209_600));
    let id = group.propose(0, requirements("9/10", 86_400));
    let rows = |group: &TestGroup| {
        let changes = super::cards::card(group, id).view.summary.preview.changes;
        Vec::from_iter(
            changes
                .iter()
                .map(|row| format!("{} | {} | {}", row.what, row.today, row.after)),
        )
    };
    let expected = [
        "Production: votes in favour | 4 of 5 (67%) | 5 of 5 (90%)",
        "Production: time to vote | 14 days | 1 day",
    ];
    assert_eq!(rows(&group), expected);

    let page = page_of(&group, id);
    let (shown, _) = page.split_once("Signed terms").unwrap();
    assert!(
        shown.contains("no effect") && shown.contains("veto on every proposal"),
        "{shown}"
    );
    for term in [
        "weight",
        "2/3",
        "1/2",
        "9/10",
        "seconds",
        "authorize-",
        "grant",
        "DID",
    ] {
        assert!(!shown.contains(term), "{term}: {shown}");
    }

    approve(&mut group, &[0, 1, 2, 3], id);
    assert_eq!(rows(&group), expected);
}
