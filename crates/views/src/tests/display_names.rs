//! Pages call members by the names that people know, and not by the names that the ledger derives from those.

use althing::testing::{TestGroup, actions};
use althing::{Action, Decision};

use super::{proposal, settled};
use crate::model::stopped_work::LedgerOnly;
use crate::pages::ballot::{self, BallotForm};
use crate::pages::signing::ServerSigner;
use crate::wording::names::{Names, appearance};
use crate::wording::warnings::Warnings;

fn names(group: &TestGroup) -> Names<'_> {
    let people = ["王芳", "Ольга", "علی"].into_iter().enumerate();
    let people = people.map(|(index, name)| (group.id(index), name.to_owned()));
    Names::of(&group.state).for_people().with_people(people)
}

#[test]
fn warnings_use_display_names() {
    let mut group = TestGroup::of(&[1, 1, 1, 1, 1]);
    let first = group.propose(0, actions::freeze("triage", 3));
    for member in [0, 1] {
        group.vote(member, first, Decision::Approve).unwrap();
    }
    let freeze = group.propose(2, actions::freeze("scribe", 3));

    let mut three = TestGroup::of(&[1, 1, 1]);
    let removal = three.propose(0, Action::RemoveNode { node: three.id(2) });

    for (group, id, expected) in [
        (&group, freeze, "王芳 (until"),
        (&three, removal, "Ольга alone can veto"),
    ] {
        let vote = group.proposal(id);
        let warnings = Warnings::of_vote(&settled(group), &names(group), vote, &LedgerOnly);
        let text = warnings.texts().join(" ");
        assert!(text.contains(expected), "{text}");
        assert!(!text.contains("member-0"), "{text}");
    }
}

#[test]
fn a_server_says_for_whom_it_signs_by_display_name() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let id = group.propose(1, actions::authorize("triage"));
    let view = proposal(&group, id);
    let signer = ServerSigner {
        node: group.id(0),
        is_reader: true,
    };
    let form = BallotForm::until_deadline(&settled(&group), &names(&group), &view, Some(signer));
    let form = ballot::form(&form.unwrap()).into_string();
    assert!(form.contains("signs for <bdi>王芳"), "{form}");
}

#[test]
fn names_that_differ_only_in_a_joiner_look_alike() {
    assert_eq!(appearance("کار\u{200c}ها"), appearance("کارها"));
}
