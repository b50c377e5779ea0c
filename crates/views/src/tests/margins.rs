//! What a vote is said to need, against what happens when members give it.

use althing::testing::{TestGroup, actions};
use althing::{Action, Decision, ProposalId, ProposalStatus};

use crate::wording::margin::deciders;
use crate::wording::names::Names;
use crate::wording::progress::needs;

/// A vote that the first member has approved, and that the last has rejected if `is_opposed`.
fn opened(weights: &[u64], action: &Action, is_opposed: bool) -> (TestGroup, ProposalId) {
    let mut group = TestGroup::of(weights);
    let id = group.propose(0, action.clone());
    group.vote(0, id, Decision::Approve).unwrap();
    if is_opposed {
        group.vote(weights.len() - 1, id, Decision::Reject).unwrap();
    }
    (group, id)
}

#[test]
fn a_bare_need_of_one_approval_names_exactly_those_who_pass_it_at_once() {
    let groups: [&[u64]; 4] = [&[1, 1, 1], &[1, 1, 1, 2], &[2, 2, 3, 1], &[3, 1, 1, 1, 1]];
    let (mut bare, mut dated) = (0, 0);
    for weights in groups {
        for action in [actions::authorize("x"), actions::revoke("x")] {
            for is_opposed in [false, true] {
                for member in 1..weights.len() - usize::from(is_opposed) {
                    let (mut group, id) = opened(weights, &action, is_opposed);
                    let (state, vote) = (&group.state, group.proposal(id));
                    let said = needs(&super::settled(&group), &Names::of(state), vote);
                    let name = state.members.name_of(group.id(member));
                    let decides =
                        deciders(&super::settled(&group), vote).contains(&group.id(member));

                    let (first, rest) = said.split_once('.').unwrap();
                    let is_bare =
                        first.starts_with("Needs one more approval") && first.contains(&name);
                    let is_dated = [first, rest]
                        .iter()
                        .any(|part| part.contains("it passes on") && part.contains(&name));

                    group.vote(member, id, Decision::Approve).unwrap();
                    let has_passed = group.status(id) == ProposalStatus::Passed;
                    assert_eq!(
                        (is_bare, decides),
                        (has_passed, has_passed),
                        "{name}: {said}"
                    );
                    group.wait_days(30);
                    let passes_later = !has_passed && group.status(id) == ProposalStatus::Passed;
                    assert_eq!(is_dated, passes_later, "{name}: {said}");
                    bare += usize::from(is_bare);
                    dated += usize::from(is_dated);
                }
            }
        }
    }
    assert!(bare > 0 && dated > 0, "{bare} and {dated}");
}
