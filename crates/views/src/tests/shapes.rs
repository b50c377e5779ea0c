//! The JSON forms, which programs rely on.

use althing::chain::checkpoint::Checkpoint;
use althing::rules::tree_head::{LedgerOrigin, TreeHead};
use althing::testing::{StandInVerifier, actions};
use althing::{Context, Digest, Event, GrantKind};
use serde_json::Value;

use super::history::eventful;
use super::settled;
use crate::View;
use crate::authorizations::{AuthorizationList, CheckView};
use crate::checkpoint::CheckpointView;
use crate::evidence::{EvidenceList, EvidenceView};
use crate::nodes::{NodeList, NodeView};
use crate::overview::StateView;
use crate::proposals::{ProposalList, ProposalView};
use crate::why::WhyView;

const FORMS: [(&str, &str); 12] = [
    (
        "checkpoint/1",
        "checkpoint is_settled root signed_weight signers size total_weight",
    ),
    (
        "replay/1",
        "at authorizations entries former freezes head host ledger name nodes open_proposals remarks \
         signatures_checked state_hash total_weight",
    ),
    ("nodes/1", "former nodes remarks total_weight"),
    (
        "node/1",
        "domain evidence id is_host joined_at left_at machine_key name participation roles share voting_key weight",
    ),
    ("proposals/1", "proposals"),
    (
        "proposal/1",
        "action approve_weight can_pass deadline description ended ended_at kind needs opened_at parameters preview proposal_hash \
         proposal_id proposer reject_weight seq shortfalls status subject title total_weight votes",
    ),
    ("authorizations/1", "at authorizations"),
    (
        "authorization-check/1",
        "allowed as_of_seq at fresh_within grant kind obligations outside reason sentence subject",
    ),
    (
        "authorization-why/1",
        "allowed as_of_seq at freezes fresh_within grant grants kind obligations open_vote outside reason sentence subject",
    ),
    ("evidence-list/1", "evidence"),
    (
        "evidence/1",
        "at evidence is_judged node proposal_id sentence seq",
    ),
    (
        "status/1",
        "at ended ending evidence freezes node unauthorized votes",
    ),
];

#[test]
fn every_view_has_its_members() {
    let group = eventful();
    let state = settled(&group);
    let (model, anywhere) = (actions::model("x"), Context::default());
    let kind = GrantKind::Model;
    let found = group.history.iter().find_map(|it| match &it.event {
        Event::ByzantineDetected(found) => Some(found.as_ref().clone()),
        _ => None,
    });
    let tree = TreeHead {
        origin: LedgerOrigin {
            ledger: state.ledger,
            term: state.term,
        },
        tree: group.writer().merkle().tree_root(),
    };
    let note = Checkpoint::unsigned(tree).unwrap();
    let endorsement = note
        .endorsement(&state.head_signers(), &StandInVerifier)
        .unwrap();
    let views: [Value; 12] = [
        CheckpointView::of(&note, &endorsement, &state).to_json(),
        StateView::of(&state, Digest::ZERO, true).to_json(),
        NodeList::of(&state).to_json(),
        NodeView::of(&state, group.id(0)).unwrap().to_json(),
        ProposalList::of(&state, None).to_json(),
        ProposalView::of(&state, state.proposals.iter().next().unwrap()).to_json(),
        AuthorizationList::of(&state).to_json(),
        CheckView::of(&state, kind, &model, &anywhere).to_json(),
        WhyView::of(&state, kind, &model, &anywhere).to_json(),
        EvidenceList::of(&state).to_json(),
        EvidenceView::of(&state, found.unwrap()).unwrap().to_json(),
        super::status_view(&state, None, None).to_json(),
    ];
    for (view, (schema, members)) in views.iter().zip(FORMS) {
        assert_eq!(view["schema"], format!("althing.{schema}"));
        let names = view.as_object().unwrap().keys().map(String::as_str);
        let names: Vec<&str> = names.filter(|name| *name != "schema").collect();
        assert_eq!(names.join(" "), members, "{schema}");
    }
}
