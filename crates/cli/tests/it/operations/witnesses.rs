//! Requests to a C2SP witness, and every kind of response.

use std::fs;
use std::net::TcpListener;
use std::sync::mpsc::{Receiver, channel};
use std::thread;

use althing::{Checkpoint, Digest};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use crate::harness::Place;
use crate::support::http::answer_next;
use crate::support::waiting::TIMEOUT;

/// A witness that gives these responses in order. Returns its URL and the request bodies.
fn witness(responses: &[(u16, &str)]) -> (String, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let responses = Vec::from_iter(
        responses
            .iter()
            .map(|(status, body)| (*status, (*body).to_owned())),
    );
    let (sender, requests) = channel();
    thread::spawn(move || {
        for (status, body) in responses {
            let (_, request) = answer_next(&listener, status, &body);
            sender.send(request).unwrap();
        }
    });
    (url, requests)
}

#[test]
fn a_witness_gets_the_hosts_signature_and_must_return_its_own() {
    let place = Place::founded();
    let original = place
        .ok("checkpoint create --as bea --as ada --as cid --as dan")
        .stdout;
    place.file("note", &original);
    let checkpoint = Checkpoint::parse(original.as_bytes()).unwrap();
    let report = place.json("checkpoint vkey");
    let parts: Vec<&str> = report["vkey"].as_str().unwrap().splitn(3, '+').collect();
    assert!(place.json("node show ada").to_string().contains(parts[0]));
    let mut signatures = checkpoint.note().signatures().iter();
    let of_host = signatures.find(|it| it.name == parts[0]).unwrap();
    let echo = format!("{of_host}\n");
    let cosignature = format!("— witness.example/w1 {}\n", BASE64.encode([1; 76]));
    let cases: [(&[(u16, &str)], i32); 9] = [
        (&[(409, "")], 12),
        (&[(409, "1\n"), (422, "bad proof")], 12),
        (&[(409, "99\n")], 12),
        (&[(403, "")], 1),
        (&[(200, "")], 1),
        (&[(200, "<html>\n")], 1),
        (&[(200, &echo)], 1),
        (&[(409, "1\n"), (200, &cosignature)], 0),
        (&[(409, "2\n"), (200, &cosignature)], 0),
    ];
    for (responses, code) in cases {
        let (url, requests) = witness(responses);
        place
            .run(&format!("checkpoint witness note {url}"))
            .exits(code);
        let expected = format!("old 0\n\n{}\n{echo}", checkpoint.note().text());
        assert_eq!(requests.recv_timeout(TIMEOUT).unwrap(), expected);
        let added = if code == 0 { cosignature.as_str() } else { "" };
        assert_eq!(
            fs::read_to_string(place.path("note")).unwrap(),
            format!("{original}{added}")
        );
    }

    assert_eq!(report["origin"], original.lines().next().unwrap());
    let material = BASE64.decode(parts[2]).unwrap();
    assert_eq!(
        (parts[0], material[0], material.len()),
        (of_host.name.as_str(), 6, 1313)
    );
    let id = Digest::of(&[parts[0].as_bytes(), b"\n", &material].concat());
    assert_eq!(parts[1], &id.to_string()[..8]);
    assert_eq!(of_host.key_id, id.as_bytes()[..4]);
}
