use althing::testing::TestGroup;

use super::*;
use crate::protocol::timers::Timer;

fn grants(numbers: impl IntoIterator<Item = u128>) -> BTreeSet<GrantId> {
    let ids = numbers.into_iter().map(Uuid::from_u128);
    ids.map(GrantId::from_uuid).collect()
}

fn using(numbers: impl IntoIterator<Item = u128>) -> LocalUse {
    LocalUse {
        in_use: grants(numbers),
        ..LocalUse::default()
    }
}

fn after(group: &TestGroup, minutes: u64) -> Timestamp {
    let length = Seconds::new(minutes * 60).unwrap();
    group.now.saturating_add(length)
}

/// The first list of one of member 1's installations.
fn list(group: &TestGroup, installation: u128, minute: u64, found: LocalUse) -> UseList {
    let facts = Facts::new(&group.state, after(group, minute));
    let installation = Uuid::from_u128(installation);
    UseList::due(found, group.id(1), installation, None, facts).unwrap()
}

#[test]
fn a_list_is_signed_after_a_change_and_hourly_and_is_always_later_than_the_last() {
    let group = TestGroup::of(&[1, 1]);
    let last = list(&group, 1, 100, using([1]));
    for (found, minute, is_due) in [
        (using([1]), 159, false),
        (using([1]), 160, true),
        (using([1, 2]), 101, true),
        (using([]), 101, true),
        (using([1]), 40, false),
        (using([2]), 40, true),
    ] {
        let facts = Facts::new(&group.state, after(&group, minute));
        let next = UseList::due(found, last.member, last.installation, Some(&last), facts);
        assert_eq!(next.is_some(), is_due, "minute {minute}");
        assert!(next.is_none_or(|next| next.at > last.at));
    }
}

#[test]
fn only_a_punctual_renewal_waits_for_the_peers_turns_and_it_arrives_while_the_last_list_counts() {
    let group = TestGroup::of(&[1, 1]);
    let last = list(&group, 1, 0, using([1]));
    assert!(last.is_news_after(None));
    for (found, minute, is_news) in [
        (using([1]), 60, false),
        (using([1]), 70, false),
        (using([1]), 71, true),
        (using([2]), 60, true),
        (LocalUse::withdrawn(), 1, true),
    ] {
        let next = list(&group, 1, minute, found);
        assert_eq!(next.is_news_after(Some(&last)), is_news, "minute {minute}");

        let cycle = Timer::ListCycle.duration().as_secs() / 60;
        assert!(is_news || last.is_recent(after(&group, minute + cycle)));
    }
}

#[test]
fn a_list_that_leaves_grants_out_is_partial_and_a_full_one_can_be_signed() {
    let group = TestGroup::of(&[1, 1]);
    for (in_use, down, expected) in [
        (499, 1, (499, 1, false)),
        (499, 2, (499, 1, true)),
        (501, 1, (500, 0, true)),
    ] {
        let found = LocalUse {
            down: grants(1_000..1_000 + down),
            ..using(0..in_use)
        };
        let list = list(&group, 1, 0, found);
        assert_eq!(
            (list.in_use.len(), list.down.len(), list.is_partial),
            expected
        );
        althing::Statement::new(list).unwrap();
    }
}

#[test]
fn only_the_newest_lists_of_four_installations_under_the_current_key_are_kept() {
    const DAY: u64 = 24 * 60;
    let group = TestGroup::of(&[1, 1]);
    let member = group.state.members.get(group.id(1)).unwrap();
    let id = |installation, minute| ListId {
        member: group.id(1),
        key: member.head_key().unwrap().fingerprint(),
        installation: Uuid::from_u128(installation),
        at: after(&group, minute),
    };
    let now = 31 * DAY;
    let under_another_key = ListId {
        key: Digest::of(b"another key"),
        ..id(1, now)
    };
    let five = Vec::from_iter((1..=5_u64).map(|it| id(it.into(), now - it)));

    let facts = Facts::new(&group.state, after(&group, now));
    for (all, expected) in [
        (vec![id(1, now - 1), id(1, now)], vec![id(1, now)]),
        (vec![id(1, now), id(1, now + 121)], vec![id(1, now)]),
        (vec![id(1, now + 120)], vec![id(1, now + 120)]),
        (vec![id(1, DAY), id(2, DAY + 1)], vec![id(2, DAY + 1)]),
        (vec![under_another_key], vec![]),
        (five.clone(), five[..4].to_vec()),
    ] {
        let expected = BTreeSet::from_iter(expected);
        assert_eq!(ListId::current(all, facts), expected);
    }
}

#[test]
fn a_members_use_is_known_only_if_recent_whole_lists_cover_all_of_its_installations() {
    let group = TestGroup::of(&[1, 1]);
    let now = 240;
    let whole = |installation| list(&group, installation, now - 179, using([]));
    let old = |installation| list(&group, installation, now - 180, using([]));
    let partial = |installation| list(&group, installation, now, LocalUse::withdrawn());

    // The reader sees the work of installation 9.
    for (enrolled, lists, expected) in [
        (vec![1], vec![whole(1)], Some(true)),
        (vec![], vec![whole(1)], Some(true)),
        (vec![1, 2], vec![whole(1), whole(2)], Some(true)),
        (vec![], vec![], Some(false)),
        (vec![1], vec![], Some(false)),
        (vec![1], vec![old(1)], Some(false)),
        (vec![1], vec![partial(1)], Some(false)),
        (vec![1, 2], vec![whole(1)], Some(false)),
        (vec![1], vec![whole(1), partial(2)], Some(false)),
        (vec![9], vec![], None),
        (vec![9], vec![whole(9)], Some(true)),
        (vec![1, 9], vec![whole(1)], Some(true)),
        (vec![1, 9], vec![], Some(false)),
    ] {
        let installations = enrolled.iter().copied().map(Uuid::from_u128).collect();
        let mut found = GroupUse {
            lists,
            installations: [(group.id(1), installations)].into(),
            here: Some((group.id(1), Uuid::from_u128(9))),
            has_unseen_work: false,
        };
        let known = |found: &GroupUse, sees_local_work| {
            let members = found.members(sees_local_work, after(&group, now));
            assert!(!members.contains_key(&group.id(0)));
            members.get(&group.id(1)).copied()
        };
        assert_eq!(known(&found, true), expected, "{found:?}");

        let lacks_own_list = !found.lists.iter().any(|list| found.is_own(list));
        if enrolled.contains(&9) && lacks_own_list {
            assert_eq!(known(&found, false), Some(false), "{found:?}");
            found.has_unseen_work = true;
            assert_eq!(known(&found, true), Some(false), "{found:?}");
        }
    }
}

#[test]
fn a_grant_that_was_only_called_is_listed_without_a_new_field_and_is_not_in_use() {
    let group = TestGroup::of(&[1, 1]);
    let found = || LocalUse {
        called: grants([2]),
        ..using([1])
    };
    let signed = list(&group, 1, 0, found());
    let read = Vec::from_iter(
        grants(1..=3)
            .into_iter()
            .map(|id| (signed.in_use.contains(&id), signed.has_called(id))),
    );
    assert_eq!(read, [(true, false), (false, true), (false, false)]);

    let fields = serde_json::json!(signed);
    let released = [
        "at",
        "down",
        "in_use",
        "installation",
        "is_partial",
        "ledger",
        "member",
    ];
    assert!(fields.as_object().unwrap().keys().eq(released));

    let facts = Facts::new(&group.state, after(&group, 1));
    let next = |found| {
        UseList::due(
            found,
            signed.member,
            signed.installation,
            Some(&signed),
            facts,
        )
    };
    assert!(next(found()).is_none() && next(using([1])).is_some());
}
