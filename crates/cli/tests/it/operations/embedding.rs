//! The command line and the code of the Rust guide go through the same restarts, rollbacks and outages.

use std::fs;
use std::sync::Arc;

use super::{KEYS, decide, lasting_address, recent_group, replica_of, run_now};
use crate::harness::{LEDGER, Place, copy_dir};
use crate::server::Server;
use althing::authorization::PinnedHeads;
use althing::{Context, KeyStore};
use althing_hosting::{Node, StopRequest};

#[derive(Debug, PartialEq)]
enum Seen {
    Allowed,
    Denied,
    Unavailable,
}

#[derive(Debug, Clone, Copy)]
enum Client {
    CommandLine,
    Guide,
}

/// It has its own state directory, so that it gains nothing from what the commands of the set-up pin.
fn open(place: &Place) -> Arc<Node> {
    Node::builder(place.path(LEDGER))
        .keys(KeyStore::new(place.path(KEYS)))
        .pinned_heads(PinnedHeads::new(place.path("state")))
        .open()
        .unwrap()
}

impl Client {
    /// Starts, asks once and ends.
    fn ask(self, place: &Place) -> Seen {
        match self {
            Self::CommandLine => match run_now(place, "check triage --state state").code {
                0 => Seen::Allowed,
                3 => Seen::Denied,
                _ => Seen::Unavailable,
            },
            Self::Guide => {
                let node = open(place);
                let _follower = node.follow().unwrap();
                match node.authorize(&"triage".parse().unwrap(), &Context::default()) {
                    Ok(answer) if answer.is_allowed() => Seen::Allowed,
                    Ok(_) => Seen::Denied,
                    Err(_) => Seen::Unavailable,
                }
            }
        }
    }

    fn revoke(self, place: &Place) {
        match self {
            Self::CommandLine => drop(run_now(
                place,
                "stop triage --revoke --reason Harm --as bea --state state",
            )),
            Self::Guide => {
                let mut key = KeyStore::new(place.path(KEYS)).signer("bea").unwrap();
                let request =
                    StopRequest::revoke("triage".parse().unwrap(), "Harm".parse().unwrap());
                open(place).stop(&mut key, &request).unwrap();
            }
        }
    }
}

fn roll_back(place: &Place) {
    fs::remove_dir_all(place.path(LEDGER)).unwrap();
    copy_dir(&place.path("older"), &place.path(LEDGER));
}

#[test]
fn a_replica_gives_the_same_answers_through_outages_a_restart_and_a_rollback() {
    for client in [Client::CommandLine, Client::Guide] {
        let host = recent_group();
        decide(&host, "authorize-model triage");
        let address = lasting_address();
        let serve = || Server::start_at(&host, &address, "");
        let replica = replica_of(&host, &serve());

        assert_eq!(client.ask(&replica), Seen::Allowed, "{client:?}");
        assert!(
            open(&replica)
                .authorizer()
                .unwrap()
                .health()
                .warning()
                .is_some(),
            "{client:?}"
        );
        copy_dir(&replica.path(LEDGER), &replica.path("older"));

        decide(&host, "revoke-model triage");
        let server = serve();
        assert_eq!(client.ask(&replica), Seen::Denied, "{client:?}");
        drop(server);
        assert_eq!(client.ask(&replica), Seen::Denied, "{client:?}");

        roll_back(&replica);
        assert_eq!(client.ask(&replica), Seen::Unavailable, "{client:?}");
        let _server = serve();
        assert_eq!(client.ask(&replica), Seen::Denied, "{client:?}");
    }
}

#[test]
fn a_host_that_has_revoked_a_model_does_not_allow_it_from_an_older_copy() {
    for client in [Client::CommandLine, Client::Guide] {
        let host = recent_group();
        decide(&host, "authorize-model triage");
        // Only the deciding ballot is newer than the copy, so only a pin after that write can tell.
        run_now(&host, "stop triage --revoke --reason Harm --as ada");
        copy_dir(&host.path(LEDGER), &host.path("older"));

        client.revoke(&host);
        roll_back(&host);
        assert_eq!(client.ask(&host), Seen::Unavailable, "{client:?}");
    }
}

#[test]
fn only_the_first_start_of_a_replica_needs_its_host() {
    let host = recent_group();
    let token = super::token(&host, "--scope read");
    let server = Server::start(&host, "--access tokens");
    let url = format!("http://{}", server.address);
    let replica = Place::empty();
    let start = || {
        Node::builder(replica.path(LEDGER))
            .pinned_heads(None)
            .open_or_join(&url, Some(&token))
            .unwrap()
    };

    start().sync().unwrap();
    drop(server);
    assert!(start().sync().is_err());
}
