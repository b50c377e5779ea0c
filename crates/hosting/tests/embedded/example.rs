//! The service of the example `nodes`, which the Rust guide quotes, on the days that are hard for it.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::thread::{self, JoinHandle};

use super::site::{Failure, Site, Store};
use super::support::waiting::{TIMEOUT, eventually};
use super::{events, is_allowed, service};
use althing::ledger::LedgerOptions;
use althing::ledger::clock::system_time;
use althing::replay::replay;
use althing::{Entry, Event, Head, MlDsaVerifier, Proposal, Seconds, State};
use althing_hosting::{Follower, Node, StopRequest};

fn start(site: &Site, store: &Arc<Store>, member: &str, day: u32) -> Follower {
    let options = LedgerOptions {
        clock: Arc::new(move || system_time().saturating_add(Seconds::days(day))),
        ..LedgerOptions::default()
    };
    let builder = service::builder(&site.path(member, "service"), store.clone());
    builder
        .ledger_options(options)
        .open()
        .unwrap()
        .follow()
        .unwrap()
}

fn project(node: &Arc<Node>, seen: &[Entry]) -> (JoinHandle<()>, Receiver<Entry>) {
    let node = Arc::clone(node);
    let cursor = seen.last().map_or(Head::GENESIS, Entry::head);
    let (sender, entries) = channel();
    let apply = move |entry| sender.send(entry).unwrap();
    (
        thread::spawn(move || events::project(&node, cursor, apply).unwrap()),
        entries,
    )
}

fn receive(entries: &Receiver<Entry>, seen: &mut Vec<Entry>, until: &str) {
    loop {
        seen.push(entries.recv_timeout(TIMEOUT).unwrap());
        if seen.last().unwrap().event.operation() == until {
            return;
        }
    }
}

#[test]
fn a_projection_equals_a_replay_after_a_deadline_an_outage_and_91_quiet_days() {
    let store = Arc::default();
    let mut site = Site::found(Some(&store));
    site.propose_another(&site.open("ada")).unwrap();
    drop(start(&site, &store, "bo", 0));
    let mut seen = Vec::new();

    // Nobody signs anything at the deadline.
    let ada = start(&site, &store, "ada", 8);
    let (stream, entries) = project(ada.node(), &seen);
    receive(&entries, &mut seen, "authorization_granted");
    thread::scope(|scope| {
        let (_running, end) = channel();
        let node = ada.node();
        scope.spawn(move || service::keep_time(node, end));
        receive(&entries, &mut seen, "consensus_reached");
    });

    // The stream can be ended during an outage, too.
    store.fail(Some(Failure::Outage));
    eventually(|| is_allowed(ada.node()).is_none());
    ada.node().close();
    eventually(|| stream.is_finished());
    stream.join().unwrap();
    drop(ada);
    store.fail(None);

    let ada = start(&site, &store, "ada", 8 + 91);
    let request = StopRequest::revoke("triage".parse().unwrap(), "Unsafe".parse().unwrap());
    service::stop(ada.node(), &mut site.signers[0], &request, || true).unwrap();

    // This stream starts in an outage, and only the first signer is asked about the clock.
    store.fail(Some(Failure::Outage));
    eventually(|| is_allowed(ada.node()).is_none());
    let (stream, entries) = project(ada.node(), &seen);
    let bo = start(&site, &store, "bo", 8 + 91);
    store.fail(None);
    bo.node().sync().unwrap();
    let stop = || service::stop(bo.node(), &mut site.signers[1], &request, || false);
    assert!(service::see_through(TIMEOUT, stop).unwrap());
    receive(&entries, &mut seen, "authorization_revoked");
    ada.node().close();
    stream.join().unwrap();

    let Event::LedgerCreated(genesis) = &seen[0].event else {
        unreachable!("a ledger starts with its founding");
    };
    let mut projected = State::founded(&genesis.statement, seen[0].timestamp, Default::default());
    for entry in &seen[1..] {
        projected.apply(entry.timestamp, &entry.event);
    }
    let rows = store.rows.lock().unwrap();
    let bytes = Vec::from_iter(rows.iter().flat_map(|row| row.bytes()).copied());
    assert_eq!(
        projected.hash(),
        replay(&bytes[..], &MlDsaVerifier).unwrap().state.hash()
    );
}

#[test]
fn a_proposal_that_is_repeated_after_a_lost_reply_opens_no_second_vote() {
    let store = Arc::default();
    let mut site = Site::found(Some(&store));
    let node = site.open("ada");
    let mut propose = || {
        let proposal = Proposal::authorize_model("billing");
        service::propose_once(&node, &mut site.signers[0], proposal)
    };

    store.fail(Some(Failure::LostReplies));
    assert!(!propose().is_ok_and(|it| it.kept.is_none()));
    store.fail(Some(Failure::Outage));
    assert_eq!(propose().unwrap_err().code(), "host.trouble");
    store.fail(None);
    assert!(propose().unwrap().statements.is_empty());

    let state = site.open("bo").ledger().state().unwrap();
    assert_eq!(state.proposals.open().count(), 1);
}
