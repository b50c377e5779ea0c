//! The secret that a passkey's voting key depends on.

use althing::ledger::clock::system_time;
use althing::{Digest, Timestamp};
use althing_server::invitations::Invitations;
use aws_lc_rs::encoding::AsDer as _;
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD as BASE64, URL_SAFE_NO_PAD};
use serde_json::{Value, json};

use super::harness::{Group, Server};

const ORIGIN: &str = "https://board.example";

#[test]
fn the_secret_is_released_once_and_only_to_the_boards_own_origin() {
    let group = Group::new();
    let server = Server::start(&group, "tokens");
    let post = |path: &str, body: &Value| {
        server.ask(
            "POST",
            path,
            &[("content-type", "application/json")],
            &body.to_string(),
        )
    };
    let view = group.ledger.view().unwrap();
    let invitations = Invitations::new(&group.dir.join("ledger"), &view.state, system_time());
    let link = invitations
        .create(&"ethics".parse().unwrap(), false, Timestamp::MAX)
        .unwrap();
    let (key, other) = (
        Ed25519KeyPair::generate().unwrap(),
        Ed25519KeyPair::generate().unwrap(),
    );
    let public_key = BASE64.encode(key.public_key().as_der().unwrap().as_ref());
    let credential =
        json!({"id": "AQ==", "public_key": public_key, "algorithm": -8, "origin": ORIGIN});
    post("/join/guessed/passkey", &credential).is(404);
    post("/passkeys", &credential).is(401);
    post(&format!("{link}/passkey"), &credential).is(200);
    post(&format!("{link}/passkey"), &credential).is(409);

    let assertion = |key: &Ed25519KeyPair, host: &str, flags: u8, change: Value| {
        let challenge = post("/login/challenge", &json!({})).json()["challenge"].clone();
        let mut client = json!({"type": "webauthn.get", "challenge": URL_SAFE_NO_PAD.encode(challenge.as_str().unwrap()), "origin": ORIGIN});
        client
            .as_object_mut()
            .unwrap()
            .extend(change.as_object().unwrap().clone());
        let (client, data) = (
            client.to_string(),
            [
                Digest::of(host.as_bytes()).as_bytes(),
                &[flags, 0, 0, 0, 0][..],
            ]
            .concat(),
        );
        let signature = key.sign(&[&data[..], Digest::of(client.as_bytes()).as_bytes()].concat());
        json!({"id": "AQ==", "client_data": BASE64.encode(client), "authenticator_data": BASE64.encode(data), "signature": BASE64.encode(signature)})
    };
    for (key, host, flags, change) in [
        (
            &key,
            "board.example",
            5,
            json!({"origin": "https://wiki.board.example"}),
        ),
        (
            &key,
            "board.example",
            5,
            json!({"origin": "https://board.example:8443"}),
        ),
        (&key, "board.example", 5, json!({"crossOrigin": true})),
        (&key, "board.example", 5, json!({"type": "webauthn.create"})),
        (&key, "board.example", 5, json!({"challenge": "YQ"})),
        (&key, "board.example", 1, json!({})),
        (&key, "example", 5, json!({})),
        (&other, "board.example", 5, json!({})),
    ] {
        assert_eq!(
            post(
                "/login/passkey",
                &assertion(key, host, flags, change.clone())
            )
            .status,
            401,
            "{host} {flags} {change}"
        );
    }
    let [first, second] = [(); 2].map(|()| assertion(&key, "board.example", 5, json!({})));
    let secret = post("/login/passkey", &first).is(200).json();
    assert_eq!(
        BASE64
            .decode(secret["secret"].as_str().unwrap())
            .unwrap()
            .len(),
        32
    );
    post("/login/passkey", &first).is(401);
    assert_eq!(post("/login/passkey", &second).json(), secret);
}
