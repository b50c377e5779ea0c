//! Seven days out of touch, from the stored times alone.

use althing::authorization::Question;
use althing::internal::authorization::{Contacts, Exchanges};
use althing::internal::side_files::CONTACTS;
use althing::testing::{TestGroup, actions};
use althing::{Context, GrantKind, Seconds, Timestamp};

use super::{DAY, Site, after, ask, group};

const WEEK: u64 = 7 * DAY;

fn store(site: &Site, exchanges: Exchanges) {
    let contacts = Contacts {
        exchanges,
        ..Contacts::default()
    };
    CONTACTS.store(site.dir(), &contacts).unwrap();
}

fn replica_synced_at(group: &TestGroup, at: Timestamp) -> Site {
    let site = Site::replica(group);
    let mut exchanges = Exchanges::default();
    exchanges.note_sync(at, at);
    store(&site, exchanges);
    site
}

#[test]
fn a_replica_gives_the_date_and_is_unavailable_after_it() {
    let group = group();
    let site = replica_synced_at(&group, group.now);
    let end = after(group.now, WEEK);
    for (age, expected) in [
        (300, ("granted", "ok", None)),
        (301, ("granted", "silent", Some(end))),
        (WEEK, ("granted", "silent", Some(end))),
        (WEEK + 1, ("host.silent", "stale", None)),
    ] {
        let ledger = site.at(after(group.now, age));
        let health = ledger.authorizer().unwrap().health();
        let found = (ask(&ledger, "plain"), health.state(), health.allows_until());
        assert_eq!(found, expected, "{age}");
        assert_eq!(health.is_ready(), age <= WEEK);
        assert_eq!(ask(&ledger, "unknown"), "no-grant");
    }
}

#[test]
fn a_question_is_answered_for_times_up_to_seven_days_after_the_last_contact() {
    let group = group();
    let site = replica_synced_at(&group, group.now);
    let (model, context) = (actions::model("plain"), Context::default());
    let question = Question::new(GrantKind::Model, &model, &context);
    for now in [group.now, after(group.now, 30 * DAY)] {
        let authorizer = site.at(now).authorizer().unwrap();
        let answer = |age| authorizer.authorize_at(question, after(group.now, age));
        assert!(answer(WEEK).unwrap().is_allowed());
        assert_eq!(answer(WEEK + 1).unwrap_err().code(), "host.silent");
    }
}

#[test]
fn a_longer_limit_or_an_override_keeps_grants_usable() {
    let group = group();
    let site = replica_synced_at(&group, group.now);
    let now = after(group.now, 30 * DAY);

    let ledger = site.at(now);
    ledger.set_max_staleness(Some(Seconds::days(60)));
    assert_eq!(ask(&ledger, "plain"), "granted");
    assert_eq!(ledger.authorizer().unwrap().health().allows_until(), None);

    let ledger = site.at(now);
    let until = site.local().start_override(Seconds::HOUR, "", "", now);
    assert_eq!(ask(&ledger, "plain"), "granted");
    let health = ledger.authorizer().unwrap().health();
    assert_eq!(health.allows_until(), Some(until.unwrap()));
}

#[test]
fn peers_keep_a_replica_in_touch_if_they_hold_half_of_the_weight_with_it() {
    // The weights, of which the second is this member's, and the members whose servers answer.
    for (weights, answering, expected) in [
        (&[1, 1, 1][..], &[2][..], "granted"),
        (&[1, 1, 1, 1], &[2], "granted"),
        (&[1, 1, 1, 1, 1], &[2], "host.silent"),
        (&[1, 1, 1, 1, 1], &[2, 3], "granted"),
        (&[1, 1, 1, 1, 1], &[1, 2], "host.silent"),
        (&[1, 1, 1, 2], &[3], "granted"),
        (&[1, 5, 1], &[], "host.silent"),
        (&[1, 5, 1], &[1], "host.silent"),
        (&[1, 5, 1], &[2], "granted"),
    ] {
        let mut group = TestGroup::of(weights);
        let everyone = Vec::from_iter(0..weights.len());
        group.pass(&everyone, actions::authorize("plain"));
        let now = after(group.now, 30 * DAY);

        let mut exchanges = Exchanges::default();
        exchanges.note_sync(group.now, group.now);
        let earlier = everyone.iter().map(|peer| (group.id(*peer), group.now));
        exchanges.note_peers(group.id(1), earlier.collect());
        let heard = answering.iter().map(|peer| (group.id(*peer), now));
        exchanges.note_peers(group.id(1), heard.collect());

        let site = Site::replica(&group);
        store(&site, exchanges);
        let found = ask(&site.at(now), "plain");
        assert_eq!(found, expected, "{weights:?} {answering:?}");
    }
}

#[test]
fn a_copy_and_a_cluster_node_count_from_their_own_dates_and_a_lone_host_from_none() {
    let group = group();
    let later = after(group.now, 20 * DAY);

    let copy = Site::host(&group);
    copy.local().mark_copy().unwrap();
    let signed_copy = Site::host(&group);
    signed_copy.local().mark_copy().unwrap();
    signed_copy.sign(&group, 0, signed_copy.head(), later);
    let node = Site::host(&group);
    std::fs::write(node.dir().join("cluster.toml"), "").unwrap();
    node.local().confirm_quorum(later).unwrap();

    for (site, since) in [(copy, group.now), (signed_copy, later), (node, later)] {
        assert_eq!(ask(&site.at(after(since, WEEK - 1)), "plain"), "granted");
        assert_eq!(
            ask(&site.at(after(since, WEEK + 1)), "plain"),
            "host.silent"
        );
    }
    let host = Site::host(&group);
    assert_eq!(ask(&host.at(after(later, 300 * DAY)), "plain"), "granted");
}
