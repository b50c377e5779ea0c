use super::*;

const TICKET: Digest = Digest::from_bytes([7; 32]);

fn peer(number: u8) -> Peer {
    let id = format!("did:pqaid:{}", format!("{number:02x}").repeat(32));
    Peer {
        member: id.parse().unwrap(),
        url: format!("https://{number}.example"),
        is_followed: false,
    }
}

fn summary(stops: u8, confirmations: u8) -> Summary {
    Summary {
        term: 0,
        entries: 1,
        head: Digest::of(b"head"),
        stops: Digest::of(&[stops]),
        addresses: Digest::of(b"addresses"),
        confirmations: Some(Digest::of(&[confirmations])),
    }
}

const fn at(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// Links that have agreed with three peers since time 0, as of one second later.
fn agreed(is_announced: bool) -> Links {
    let mut links = Links::default();
    let local = Input::Local {
        summary: summary(0, 0),
        peers: (1..=3).map(peer).collect(),
        is_announced,
    };

    links.handle(local, at(0));
    assert_eq!(exchanges(&mut links, 0).len(), 3);
    assert!(!links.is_in_touch());

    for number in 1..=3 {
        let reply = Reply {
            theirs: summary(0, 0),
            mine: Some(summary(0, 0)),
            ticket: Some(TICKET),
        };
        links.handle(Input::Exchanged(peer(number), Ok(reply)), at(0));
    }

    assert_eq!(exchanges(&mut links, 1_000), []);
    assert!(links.is_in_touch());
    links
}

fn exchanges(links: &mut Links, millis: u64) -> Vec<Peer> {
    let effects = links.due(at(millis)).into_iter();
    let peers = effects.filter_map(|effect| match effect {
        Effect::Exchange { peer, .. } => Some(peer),
        _ => None,
    });
    peers.collect()
}

#[test]
fn a_new_stop_is_fetched_at_once_from_one_peer_and_from_the_next_if_that_one_is_slow() {
    let mut links = agreed(true);
    for number in 1..=3 {
        links.handle(Input::Polled(peer(number), summary(1, 0)), at(1_000));
    }
    assert_eq!(exchanges(&mut links, 1_000), [peer(1)]);
    assert_eq!(exchanges(&mut links, 1_249), []);
    assert_eq!(links.next_timeout(at(1_249)), Some(at(1_250)));
    assert_eq!(exchanges(&mut links, 1_250), [peer(2)]);
}

#[test]
fn confirmations_travel_one_exchange_at_a_time_and_hold_up_no_stop() {
    let mut links = agreed(true);
    for number in 1..=3 {
        links.handle(Input::Polled(peer(number), summary(0, number)), at(1_000));
    }
    assert_eq!(exchanges(&mut links, 1_000), []);
    assert_eq!(exchanges(&mut links, 1_400), [peer(1)]);
    links.handle(Input::Polled(peer(3), summary(1, 3)), at(1_401));
    assert_eq!(exchanges(&mut links, 1_401), [peer(3)]);

    // Exchanges that hang delay the next by two seconds.
    assert_eq!(exchanges(&mut links, 3_899), []);
    assert_eq!(links.next_timeout(at(3_899)), Some(at(3_900)));
    assert_eq!(exchanges(&mut links, 3_900), [peer(2)]);
}

#[test]
fn confirmations_that_arrive_close_together_wake_the_peers_once() {
    let mut links = agreed(true);
    for millis in [1_000, 1_200, 1_499] {
        links.handle(Input::ConfirmationsChanged, at(millis));
        assert_eq!(links.due(at(millis)), []);
    }
    assert_eq!(links.next_timeout(at(1_499)), Some(at(1_500)));
    assert_eq!(links.due(at(1_500)), [Effect::PublishConfirmations]);
    assert_eq!(links.due(at(3_000)), []);
}

#[test]
fn the_pause_for_confirmations_grows_with_the_group_up_to_two_seconds() {
    for (members, pause) in [(6, 500), (16, 1_500), (21, 2_000), (100, 2_000)] {
        let mut links = agreed(true);
        links.handle(Input::Ledger { members, stops: 0 }, at(1_000));
        links.handle(Input::ConfirmationsChanged, at(1_000));
        assert_eq!(links.due(at(999 + pause)), [], "{members}");
        assert_eq!(links.due(at(1_000 + pause)), [Effect::PublishConfirmations]);
    }
}

#[test]
fn stops_in_quick_succession_hold_back_the_confirmations_for_thirty_seconds_at_most() {
    let mut links = agreed(true);
    let published_at = (1..=200).map(|number| {
        let now = at(1_000 + 250 * u64::from(number));
        links.handle(Input::ConfirmationsChanged, now);
        let local = Input::Local {
            summary: summary(number, 0),
            peers: (1..=3).map(peer).collect(),
            is_announced: true,
        };
        links.handle(local, now);
        links
            .due(now)
            .contains(&Effect::PublishConfirmations)
            .then_some(now)
    });
    assert_eq!(Vec::from_iter(published_at.flatten()), [at(31_250)]);
}

#[test]
fn a_server_pushes_its_stop_only_to_peers_that_have_not_fetched_it() {
    let mut links = agreed(true);
    let local = Input::Local {
        summary: summary(1, 0),
        peers: (1..=3).map(peer).collect(),
        is_announced: true,
    };
    links.handle(local, at(1_000));
    assert_eq!(exchanges(&mut links, 1_000), []);
    for number in [1, 3] {
        links.handle(Input::Polled(peer(number), summary(1, 0)), at(1_100));
    }
    assert_eq!(exchanges(&mut links, 1_400), [peer(2)]);
}

#[test]
fn an_installation_without_an_address_learns_of_a_stop_although_its_polls_are_dead() {
    assert_eq!(agreed(true).due(at(5_000)), []);
    let mut links = agreed(false);
    assert_eq!(links.next_timeout(at(1_000)), Some(at(5_000)));
    let Some(Effect::Probe { peer, before, .. }) = links.due(at(5_000)).pop() else {
        panic!("expected a probe");
    };
    let probed = Input::Probed {
        peer: peer.clone(),
        before,
        found: summary(1, 0),
    };
    links.handle(probed, at(5_010));
    assert_eq!(exchanges(&mut links, 5_010), [peer]);
}

#[test]
fn a_slow_probe_does_not_hide_what_the_poll_has_reported_since() {
    let mut links = agreed(false);
    links.handle(Input::Polled(peer(1), summary(1, 0)), at(1_000));
    let probed = Input::Probed {
        peer: peer(1),
        before: summary(0, 0),
        found: summary(0, 0),
    };
    links.handle(probed, at(1_000));
    assert_eq!(exchanges(&mut links, 1_000), [peer(1)]);
}

#[test]
fn a_peer_that_fails_is_asked_again_after_its_pause_and_one_that_leaves_is_not() {
    let mut links = agreed(true);
    links.handle(Input::PollEnded(peer(1)), at(1_000));
    assert_eq!(exchanges(&mut links, 1_500), [peer(1)]);
    links.handle(
        Input::Exchanged(peer(1), Err(Timer::Unreachable)),
        at(1_500),
    );
    assert_eq!(exchanges(&mut links, 3_499), []);
    let local = Input::Local {
        summary: summary(0, 0),
        peers: vec![peer(1), peer(3)],
        is_announced: true,
    };
    links.handle(local, at(3_500));
    let retry = Effect::Exchange {
        peer: peer(1),
        urgency: Urgency::First,
    };
    assert_eq!(links.due(at(3_500)), [Effect::StopPolling(peer(2)), retry]);
}

#[test]
fn a_peer_that_still_differs_after_an_exchange_is_tried_again_later() {
    let mut links = agreed(true);
    let reply = Reply {
        theirs: summary(0, 1),
        mine: Some(summary(0, 0)),
        ticket: Some(TICKET),
    };
    links.handle(Input::Exchanged(peer(1), Ok(reply)), at(1_000));
    assert_eq!(exchanges(&mut links, 31_000), []);
    assert_eq!(exchanges(&mut links, 31_050), []);
    assert_eq!(exchanges(&mut links, 31_450), [peer(1)]);
}

#[test]
fn a_host_probes_every_peer_with_each_heartbeat() {
    let mut links = agreed(true);
    links.handle(Input::Heartbeat(Some(at(500))), at(1_000));
    let probes = [1_000, 1_499, 1_500].map(|millis| {
        let effects = links.due(at(millis)).into_iter();
        effects
            .filter(|effect| matches!(effect, Effect::Probe { .. }))
            .count()
    });
    assert_eq!(probes, [3, 0, 3]);
}

#[test]
fn a_recorded_stop_holds_the_confirmations_back_by_the_size_of_the_group() {
    let mut links = agreed(true);
    let members = 21;
    links.handle(Input::Ledger { members, stops: 0 }, at(1_000));
    links.handle(Input::ConfirmationsChanged, at(1_000));
    links.handle(Input::Ledger { members, stops: 1 }, at(2_000));
    let published = [3_999, 4_000].map(|millis| {
        links
            .due(at(millis))
            .contains(&Effect::PublishConfirmations)
    });
    assert_eq!(published, [false, true]);
}

#[test]
fn a_process_is_in_touch_only_while_one_peer_answers() {
    let mut links = agreed(false);
    for (number, is_in_touch) in [(1, true), (2, true), (3, false)] {
        links.handle(Input::PollEnded(peer(number)), at(2_000));
        assert_eq!(links.is_in_touch(), is_in_touch, "{number}");
    }
}

/// Answers every exchange at once, and returns the peers with which only the lists of used grants were compared.
fn list_exchanges(links: &mut Links, millis: u64) -> Vec<Peer> {
    let mut peers = Vec::new();
    for effect in links.due(at(millis)) {
        let Effect::Exchange { peer, urgency } = effect else {
            continue;
        };
        let reply = Reply {
            theirs: links.mine.unwrap(),
            mine: links.mine,
            ticket: Some(TICKET),
        };
        links.handle(Input::Exchanged(peer.clone(), Ok(reply)), at(millis));
        peers.extend((urgency == Urgency::UseLists).then_some(peer));
    }
    peers
}

#[test]
fn a_new_use_list_goes_to_every_peer_and_otherwise_one_peer_is_asked_every_five_minutes() {
    let mut links = agreed(true);
    links.handle(Input::UseListSigned, at(1_000));
    let mut asked = Vec::new();
    for millis in (1_000..1_000_000).step_by(100) {
        let peers = list_exchanges(&mut links, millis);
        asked.extend(peers.into_iter().map(|peer| (millis, peer)));
    }
    let expected = [
        (1_000, 1),
        (1_500, 2),
        (2_000, 3),
        (300_000, 2),
        (600_000, 3),
        (900_000, 1),
    ];
    assert_eq!(asked, expected.map(|(millis, it)| (millis, peer(it))));
}

#[test]
fn every_peer_of_a_large_group_has_its_turn_to_compare_use_lists_within_a_cycle() {
    let peers = Vec::from_iter((1..=60).map(peer));
    let mut links = Links::default();
    let local = Input::Local {
        summary: summary(0, 0),
        peers: peers.clone(),
        is_announced: true,
    };
    links.handle(local, at(0));

    let cycle = Timer::ListCycle.duration().as_secs();
    let asked = (0..=cycle).flat_map(|second| list_exchanges(&mut links, second * 1_000));
    let mut asked = Vec::from_iter(asked);
    asked.sort_by_key(|it| peers.iter().position(|peer| peer == it));
    assert_eq!(asked, peers);
}

#[test]
fn a_use_list_that_is_signed_during_an_exchange_gets_another() {
    let mut links = agreed(true);
    links.handle(Input::UseListSigned, at(1_000));
    assert_eq!(exchanges(&mut links, 1_000), [peer(1)]);
    links.handle(Input::UseListSigned, at(1_001));
    let reply = Reply {
        theirs: summary(0, 0),
        mine: Some(summary(0, 0)),
        ticket: Some(TICKET),
    };
    links.handle(Input::Exchanged(peer(1), Ok(reply)), at(1_002));
    assert_eq!(list_exchanges(&mut links, 1_500), [peer(1)]);
}

#[test]
fn use_lists_wait_for_a_new_stop_and_for_the_confirmations() {
    let mut links = agreed(true);
    for number in 1..=3 {
        links.handle(Input::Polled(peer(number), summary(1, 0)), at(1_000));
    }
    let local = Input::Local {
        summary: summary(1, 0),
        peers: (1..=3).map(peer).collect(),
        is_announced: true,
    };
    links.handle(local, at(1_000));
    links.handle(Input::UseListSigned, at(1_000));
    links.handle(Input::Polled(peer(3), summary(1, 1)), at(1_000));

    assert_eq!(exchanges(&mut links, 1_000), []);
    assert_eq!(exchanges(&mut links, 1_499), []);
    let [Effect::Exchange { peer: to, urgency }] = &links.due(at(1_500))[..] else {
        panic!("expected one exchange");
    };
    assert_eq!((to, *urgency), (&peer(3), Urgency::Background));
}
