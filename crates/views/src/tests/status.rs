//! Everything that waits for somebody, and the members.

use std::collections::{BTreeMap, BTreeSet};

use althing::Decision::Reject;
use althing::internal::records::day_before;
use althing::records::{DailyUses, UseCounts, UsedName};
use althing::rules::grants::CheckReason;
use althing::testing::{TestGroup, actions};
use althing::values::time::Seconds;
use althing::{Action, GrantKind, GrantTerms};

use super::{approve, contradict, propose_as, settled, status_view};
use crate::feeds::atom_of;
use crate::nodes::NodeList;
use crate::pages;
use crate::status::SharedAgenda;
use crate::uses::UnauthorizedUse;
use crate::wording::names::Names;
use crate::wording::vocabulary::Vocabulary;

fn atom(agenda: &SharedAgenda, group: &TestGroup) -> String {
    let state = settled(group);
    atom_of(agenda, &state, &Names::of(&state))
}

#[test]
fn a_member_sees_what_waits_for_its_vote() {
    let mut group = TestGroup::of(&[1; 6]);
    let slow = group.propose(0, actions::authorize("slow"));
    let recall = group.propose(1, actions::freeze("fast", 1));
    approve(&mut group, &[0], slow);
    let status = |member: usize| status_view(&settled(&group), Some(group.id(member)), None);
    let votes = status(0).votes;
    // The next deadline first.
    let order: Vec<_> = votes.iter().map(|it| it.proposal.proposal_id).collect();
    assert_eq!(order, [recall, slow]);
    let is_awaited = |member: usize| {
        let votes = status(member).votes.into_iter();
        votes
            .map(|it| it.own.unwrap().is_awaited)
            .collect::<Vec<_>>()
    };
    assert_eq!(
        (is_awaited(0), is_awaited(1)),
        (vec![true, false], vec![true, true])
    );
    assert_eq!(votes[0].waits_for.len(), 6);
    assert_eq!(votes[1].waits_for.len(), 5);
    approve(&mut group, &[1], slow);
    let votes = status_view(&settled(&group), None, None).votes;
    let awaited = Vec::from_iter(votes[1].waits_for.iter().map(|it| it.name.as_str()));
    assert_eq!(awaited, ["member-2", "member-3", "member-4", "member-5"]);
    assert!(votes[0].own.is_none());
}

#[test]
fn what_ended_since_an_entry_comes_in_the_order_of_its_end() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let slow = group.propose(0, actions::authorize("slow"));
    let fast = group.pass(&[0, 1], actions::authorize("fast"));
    let seen = group.state.entries;
    let later = group.pass(&[0, 1], actions::revoke("fast"));
    group.wait_days(8);
    let ended = |since| {
        let ended = status_view(&settled(&group), None, Some(since)).ended;
        ended
            .iter()
            .map(|it| it.proposal.proposal_id)
            .collect::<Vec<_>>()
    };
    assert_eq!(ended(1), [fast, later, slow]);
    assert_eq!(ended(seen), [later, slow]);
}

#[test]
fn a_grant_is_named_five_weeks_and_a_vote_before_it_ends() {
    for (days, waited, is_named) in [
        (60, 0, false),
        (60, 17, false),
        (60, 18, true),
        (60, 60, false),
    ] {
        let mut group = TestGroup::of(&[1, 1]);
        let terms = GrantTerms {
            duration_seconds: Some(Seconds::days(days)),
            ..GrantTerms::unlimited(actions::model("x"))
        };
        group.pass(&[0, 1], Action::AuthorizeModel(terms));
        group.pass(&[0, 1], actions::authorize("endless"));
        group.wait_days(waited);
        let ending = status_view(&settled(&group), None, None).ending;
        assert_eq!(ending.len(), usize::from(is_named), "after {waited} days");
    }
}

#[test]
fn evidence_waits_until_people_have_judged_it() {
    for (what, waits) in [
        ("nothing", true),
        ("an open vote", true),
        ("another member's removal is rejected", true),
        ("its removal is rejected", false),
        ("it is removed", false),
    ] {
        let mut group = TestGroup::of(&[1, 1, 1, 1]);
        let on = group.propose(0, actions::authorize("x"));
        contradict(&mut group, 1, on);
        let whom = if what.contains("another") { 2 } else { 1 };
        if what != "nothing" {
            let removal = group.remove(whom);
            let removal = group.propose(0, removal);
            if what.contains("rejected") {
                group.vote(3, removal, Reject).unwrap();
                group.wait_days(30);
            } else if what.contains("removed") {
                approve(&mut group, &[0, 2, 3], removal);
            }
        }
        let evidence = status_view(&settled(&group), None, None).evidence;
        assert_eq!(!evidence.is_empty(), waits, "{what}");
        let members = NodeList::of(&settled(&group));
        let mut ever = members.nodes.iter().chain(&members.former);
        let convicted = ever.find(|it| it.node.id == group.id(1)).unwrap();
        let sentence = "member-1 signed two different ballots with the same timestamp.";
        assert_eq!(convicted.evidence[0].sentence, sentence);
    }
}

#[test]
fn a_member_has_a_share_of_the_votes_until_it_leaves() {
    let mut group = TestGroup::of(&[3, 1, 1]);
    let remove = group.remove(2);
    let shares = |group: &TestGroup| {
        let members = NodeList::of(&settled(group));
        let shares = members.nodes.iter().chain(&members.former);
        let shares: Vec<String> = shares.map(|it| it.share.clone()).collect();
        (
            shares.join(", "),
            members.former.len(),
            members.remarks.len(),
        )
    };
    assert_eq!(shares(&group), ("60.0 %, 20.0 %, 20.0 %".to_owned(), 0, 3));
    group.pass(&[0, 1], remove);
    assert_eq!(shares(&group), ("75.0 %, 25.0 %, 0.0 %".to_owned(), 1, 4));
}

/// Votes for the record count, and what was withdrawn does not.
#[test]
fn a_member_is_known_by_the_decisions_that_it_voted_on() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let said = |group: &TestGroup| {
        let members = NodeList::of(&settled(group)).nodes;
        let said: Vec<String> = members
            .iter()
            .map(|it| it.participation.to_string())
            .collect();
        said.join(", ")
    };
    let nothing = "nothing was decided yet";
    assert_eq!(said(&group), [nothing; 3].join(", "));
    let first = group.pass(&[0, 1], actions::authorize("first"));
    group.pass(&[0, 1], actions::authorize("second"));
    group.propose(0, actions::authorize("open"));
    group.vote(2, first, Reject).unwrap();
    let both = "2 of the last 2 decisions";
    assert_eq!(
        said(&group),
        [both, both, "1 of the last 2 decisions"].join(", ")
    );
}

#[test]
fn one_finds_what_has_all_the_words() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    group.pass(&[0, 1], actions::authorize("triage"));
    let open = propose_as(
        &mut group,
        actions::authorize("other"),
        "Sepsis Warning",
        "Retrained for children",
    );
    let ballot = althing::Ballot {
        rationale: "No impact assessment".parse().unwrap(),
        ..group
            .ballot(1, open, althing::Decision::Reject)
            .content()
            .clone()
    };
    let ballot = group.signers[1].sign(ballot);
    group.submit(&althing::Command::Vote(ballot)).unwrap();
    let state = settled(&group);
    let short = open.short();
    for (text, expected) in [
        ("", vec![]),
        ("nothing like it", vec![]),
        ("member-1", vec!["member"]),
        ("TRIAGE", vec!["model", "decision"]),
        ("children", vec!["decision"]),
        ("impact assessment", vec!["decision"]),
        ("warning sepsis", vec!["decision"]),
        (short.as_str(), vec!["decision"]),
        ("2", vec!["entry"]),
        ("0", vec![]),
    ] {
        let found = super::search(&state, text);
        let mut sorts: Vec<_> = found.iter().map(|it| it.sort).collect();
        if text.parse::<u64>().is_ok() {
            // Ids have digits, too.
            sorts.retain(|sort| *sort == "entry");
        }
        assert_eq!(sorts, expected, "{text}");
    }
}

#[test]
fn what_was_used_without_being_allowed_is_shown_for_30_days() {
    use CheckReason::{Frozen, Granted, NoGrant, Revoked};
    let status = |waited: u32, reasons: &[(CheckReason, u64)]| {
        let mut group = TestGroup::of(&[1, 1, 1]);
        let mut uses = UseCounts::default();
        let then = group.state.now;
        let days = BTreeMap::from([(day_before(then, 0), reasons.iter().copied().collect())]);
        let last_denied = Some(then);
        let name = UsedName {
            kind: GrantKind::Model,
            name: actions::model("triage").to_string(),
        };
        uses.names.insert(
            name,
            DailyUses {
                days,
                last_denied,
                last_local_denial: None,
            },
        );
        group.wait_days(waited);
        let state = settled(&group);
        let found =
            UnauthorizedUse::worded(&state, &Names::of(&state), Vocabulary::Ledger, &uses).pop();
        found.map(|it| it.sentence)
    };
    let sentence = |words: &str| {
        let made = "urn:model:triage made";
        Some(format!("{made} {words}."))
    };
    for (waited, reasons, expected) in [
        (
            0,
            vec![(NoGrant, 1), (Granted, 9)],
            sentence("1 prediction that the group had not allowed: 1 without any grant"),
        ),
        (
            28,
            vec![(Frozen, 35), (Revoked, 25)],
            sentence(
                "60 predictions that the group had not allowed: 25 after its grant was revoked, 35 while it was frozen",
            ),
        ),
        (30, vec![(NoGrant, 1)], None),
        (0, vec![(Granted, 1)], None),
    ] {
        assert_eq!(status(waited, &reasons), expected);
    }
}

/// One of everything, a title that lies, and a name that would be markup, or a line of its own in a calendar.
#[test]
fn an_open_freeze_says_that_it_is_not_in_force() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    group.pass(&[0, 1], actions::authorize("fast"));
    let freeze = propose_as(&mut group, actions::freeze("fast", 1), "Wrong doses", "");
    approve(&mut group, &[0], freeze);
    let agenda = super::agenda(&group);
    let sections = super::worded_lists(&group, &agenda);
    let line = "Not frozen yet. Needs one more approval, from member-1 or member-2. \
        Proposed by member-0: “Wrong doses”";
    assert_eq!(sections[0].items[0].remark, line);
    let feed = atom(&agenda, &group);
    assert!(feed.contains(line), "{feed}");
}

#[test]
fn every_front_says_the_same_of_the_same_things() {
    let mut group = TestGroup::of(&[1, 1, 1, 1]);
    let terms = GrantTerms {
        duration_seconds: Some(Seconds::days(3)),
        ..GrantTerms::unlimited(actions::model("ends,soon;"))
    };
    let grant = group.pass(&[0, 1, 2], Action::AuthorizeModel(terms));
    group.pass(&[0, 1, 2], actions::freeze("fast", 1));
    let lie = "Nothing changes</title>";
    let open = propose_as(&mut group, actions::authorize("open"), lie, "");
    contradict(&mut group, 3, open);
    let state = settled(&group);
    let mut uses = UseCounts::default();
    let used = UsedName {
        kind: GrantKind::Model,
        name: "a, shadow".to_owned(),
    };
    let then = state.at;
    let days = [(day_before(then, 0), [(CheckReason::NoGrant, 70)].into())];
    let last_denied = Some(then);
    uses.names.insert(
        used,
        DailyUses {
            days: days.into(),
            last_local_denial: None,
            last_denied,
        },
    );
    let mut agenda = super::agenda(&group);
    agenda.reader = Some(group.id(0));
    agenda.unauthorized =
        UnauthorizedUse::worded(&state, &Names::of(&state), Vocabulary::Ledger, &uses);
    let sections = super::worded_lists(&group, &agenda);
    let titles: Vec<_> = sections.iter().map(|it| it.heading).collect();
    let expected = [
        "Frozen",
        "Double signing",
        "Used without being allowed",
        "Waiting for your vote",
        "Expiring soon",
        "Recently decided",
    ];
    assert_eq!(titles, expected);
    let page = pages::agenda::exported::page(&state).into_string();
    let feed = atom(&agenda, &group);
    let calendar = super::calendar(&group);
    let lines = calendar.split_terminator("\r\n");
    assert!(
        lines
            .clone()
            .all(|line| line.len() <= 75 && !line.contains('\n'))
    );
    let unfolded = calendar.replace("\r\n ", "");
    let all = sections.iter();
    for item in all.flat_map(|it| &it.items) {
        let sentence = item.sentence.as_str();
        assert!(feed.contains(sentence), "{sentence}");
        assert!(feed.contains(&item.lasting_note()), "{sentence}");
    }
    for list in super::worded_lists(&group, &super::agenda(&group)) {
        assert!(page.contains(list.heading), "{}", list.heading);
        for item in list.items {
            assert!(page.contains(&item.sentence), "{}", item.sentence);
            assert!(feed.contains(&item.sentence), "{}", item.sentence);
        }
    }
    let summaries = unfolded
        .lines()
        .filter_map(|line| line.strip_prefix("SUMMARY:"));
    assert_eq!(
        Vec::from_iter(summaries),
        [
            "Freeze ends: fast",
            "Approval ends: ends\\,soon\\;",
            "Vote closes: The model open may run everywhere\\, with no end date.",
        ]
    );
    let ids = feed.split("<id>").filter_map(|it| it.split("</id>").next());
    let (count, distinct) = (
        feed.matches("<id>").count(),
        ids.skip(1).collect::<BTreeSet<_>>(),
    );
    assert_eq!(distinct.len(), count);
    // A feed reader shows an entry again if its id changes.
    let ledger = state.ledger;
    for id in [
        format!("until:{open}"),
        format!("ends:{grant}"),
        format!("passed:{grant}"),
    ] {
        assert!(
            distinct.contains(format!("urn:x-althing:{ledger}:{id}").as_str()),
            "{id}"
        );
    }
    for front in [page, feed, calendar] {
        assert!(!front.contains("Nothing changes"), "{front}");
    }
}
