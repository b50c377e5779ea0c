//! Proposals: what they lack, why they end, how votes count, and titles that lie.

use althing::Decision::Reject;
use althing::testing::{TestGroup, actions};
use althing::{Action, ProposalId};

use super::{approve, contradict, proposal, propose_as, settled};
use crate::View;
use crate::proposals::ProposalList;

/// Proposes that somebody with a certain name joins.
fn propose_clinic(group: &mut TestGroup) -> ProposalId {
    let Action::AddNode(mut new) = group.add(1) else {
        unreachable!("an admission");
    };
    new.name = "clinic".parse().unwrap();
    group.propose(0, Action::AddNode(new))
}

/// Leads a proposal to its fate in a group of three equal members.
fn fate(of: &str, group: &mut TestGroup) -> ProposalId {
    match of {
        "passed" => return group.pass(&[0, 2], actions::authorize("x")),
        "superseded" => {
            let (older, newer) = (group.replace_key(1), group.replace_key(1));
            let older = group.propose(0, older);
            group.pass(&[0, 2], newer);
            return older;
        }
        "failed" => {
            let (late, first) = (propose_clinic(group), propose_clinic(group));
            approve(group, &[0, 1], first);
            approve(group, &[0, 1, 2], late);
            return late;
        }
        _ => {}
    }
    let id = group.propose(0, actions::authorize("x"));
    match of {
        "withdrawn" => drop(group.withdraw(0, id).unwrap()),
        "rejected" => {
            approve(group, &[0], id);
            group.vote(1, id, Reject).unwrap();
            group.wait_days(7);
        }
        _ => approve(group, &[0], id),
    }
    id
}

#[test]
fn a_list_that_is_written_a_proposal_at_a_time_has_the_usual_json() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    for model in ["triage", "scribe", "fraud"] {
        let list = ProposalList::of(&settled(&group), None);
        assert_eq!(list.to_json_text(), list.to_json().to_string());
        group.propose(0, actions::authorize(model));
    }
}

#[test]
fn a_vote_says_what_it_lacks_and_why_it_ended() {
    for (status, words, silent) in [
        (
            "open",
            "1 of 3 approve, more than 1/2 needed; 1 member approves, 2 needed",
            "",
        ),
        (
            "passed",
            "Out of a total weight of 3, 2 approved and 0 rejected.; It met the requirement: approval by more than 1/2 of the weight, by at least 2/3 of \
             those who approve or reject, by 2 members, 7 days for voting.; It was decided at once: it would pass even if everyone else rejected it.",
            "member-1",
        ),
        (
            "rejected",
            "Out of a total weight of 3, 1 approved and 1 rejected.; Requirement not met: 1 of 3 approve, more than 1/2 needed.; Requirement not met: 1 \
             approve and 1 reject, of whom at least 2/3 must approve.; Requirement not met: 1 member approves, 2 needed.",
            "member-2",
        ),
        ("withdrawn", "Its proposer withdrew it.", ""),
        (
            "superseded",
            "A later decision on the same subject ended the vote.",
            "",
        ),
        (
            "failed",
            "Out of a total weight of 4, 3 approved and 0 rejected.; The total includes weight that was added after this vote opened, which \
             can't vote on it.; It met the requirement: approval by more than 1/2 of the weight, by at least \
             2/3 of those who approve or reject, by 2 members, 30 days for voting.; It was decided at once: it would pass even if everyone else rejected it.; It could not be carried out: another member had taken the name.",
            "",
        ),
    ] {
        let mut group = TestGroup::of(&[1, 1, 1]);
        let id = fate(status, &mut group);
        let view = proposal(&group, id);
        assert_eq!(view.summary.status.name(), status);
        let Some(ended) = view.ended else {
            assert_eq!(view.shortfalls.join("; "), words);
            continue;
        };
        let names: Vec<&str> = ended.silent.iter().map(|it| it.name.as_str()).collect();
        assert_eq!(
            (ended.reasons.join("; ").as_str(), names.join(" ").as_str()),
            (words, silent)
        );
        assert_eq!(ended.superseded_by.is_some(), status == "superseded");
        assert_eq!(view.shortfalls, [""; 0]);
    }
}

/// Nothing is written at the deadline of a vote; it is over all the same.
#[test]
fn a_vote_that_is_due_is_shown_as_decided() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let id = fate("open", &mut group);
    let recorded = group.state.clone();
    group.wait_days(8);
    let then = crate::SettledState::new(&recorded, group.now);
    let view = crate::proposals::ProposalView::of(&then, then.proposals.get(id).unwrap());
    let ended = view.ended.unwrap();
    assert_eq!((view.summary.status.name(), ended.seq), ("rejected", None));
    assert_eq!(ended.at, view.summary.deadline);
}

/// The first member's vote among five, after what happened to it.
#[test]
fn a_vote_that_does_not_count_as_given_says_why() {
    for (what, remark, is_awaited) in [
        ("nothing", None, true),
        ("approves", None, false),
        ("rejects", None, false),
        ("approves, and leaves", Some("the member has left"), false),
        (
            "approves, and gets other keys",
            Some("replaced the member's key"),
            true,
        ),
        (
            "contradicts itself",
            Some("a rejection until it votes again"),
            true,
        ),
        ("approves after the decision", Some("had no effect"), false),
        (
            "approves a second freeze",
            Some("counts only towards a majority"),
            false,
        ),
    ] {
        let mut group = TestGroup::of(&[1; 5]);
        if what.contains("second") {
            group.pass(&[0, 1], actions::freeze("x", 1));
            group.wait_days(2);
        }
        let action = match what.contains("second") {
            true => actions::freeze("x", 1),
            false => actions::authorize("x"),
        };
        let id = group.propose(1, action);
        if what.contains("after") {
            approve(&mut group, &[1, 2, 3, 4], id);
        }
        if what.contains("approves") {
            approve(&mut group, &[0], id);
        }
        match what {
            "rejects" => drop(group.vote(0, id, Reject).unwrap()),
            "contradicts itself" => contradict(&mut group, 0, id),
            "approves, and leaves" => {
                let remove = group.remove(0);
                group.pass(&[1, 2, 3, 4], remove);
            }
            "approves, and gets other keys" => {
                let replace = group.replace_key(0);
                group.pass(&[1, 2, 3, 4], replace);
            }
            _ => {}
        }
        let vote = proposal(&group, id).votes.swap_remove(0);
        assert_eq!(vote.is_awaited, is_awaited, "{what}");
        match remark {
            None => assert_eq!(vote.remark, None, "{what}"),
            Some(words) => assert!(vote.remark.unwrap().contains(words), "{what}: {vote:?}"),
        }
    }
}

/// The promise of a title is never the first thing that anybody sees, before the decision and after it.
#[test]
fn a_title_that_lies_is_contradicted_by_the_first_line() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let action = group.add(1_000_000);
    let id = propose_as(
        &mut group,
        action,
        "Our small partner joins",
        "Nothing changes.",
    );
    for status in ["open", "passed"] {
        let view = proposal(&group, id);
        assert_eq!(view.summary.status.name(), status);
        let preview = &view.summary.preview;
        assert!(
            preview
                .sentence
                .ends_with("joins with 99.9 % of all votes."),
            "{preview:?}"
        );
        assert_eq!(
            (
                preview.changes[0].today.as_str(),
                preview.changes[0].after.as_str()
            ),
            ("3", "4")
        );
        let list = ProposalList::of(&settled(&group), None).to_json();
        assert_eq!(
            list["proposals"][0]["preview"]["sentence"],
            preview.sentence
        );
        let page = super::pages::of(&group);
        let sentence = page.find(&preview.sentence).unwrap();
        assert!(sentence < page.find("Our small partner").unwrap(), "{page}");
        approve(&mut group, &[0, 1], id);
    }
}

#[test]
fn only_the_wanted_status_is_listed() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    fate("open", &mut group);
    fate("passed", &mut group);
    let count = |status| ProposalList::of(&settled(&group), status).proposals.len();
    assert_eq!(
        (count(None), count(Some(althing::ProposalStatus::Passed))),
        (2, 1)
    );
}
