//! Keys, tokens, certificates and the other small files that people save.

use std::fs;
use std::path::Path;

use super::Saved;
use crate::harness::{Place, Ran, Says as _, TRIAGE, ran};
use crate::server::Server;

const PROXY: &str = "--proxy-secret-file secret --proxy-allow group:board=read";
const SECRET: &str = "0123456789abcdef0123456789abcdef\n";

/// A clean file's text, and the command line that reads it from `FILE`. `N` stands for a new number.
type Entrance = (String, String);

const READABLE: [Saved; 4] = [
    Saved::Utf8,
    Saved::Utf8WithMark,
    Saved::Utf16LittleEndian,
    Saved::Utf16BigEndian,
];

/// Most of these files are ASCII, so a letter is added that tells a code page from UTF-8.
fn unreadable_forms(text: &str) -> [(Saved, Vec<u8>); 2] {
    let text = format!("Ż{}", text.replace(|letter: char| !letter.is_ascii(), "?"));
    [Saved::Windows1250, Saved::Utf16WithoutMark].map(|form| (form, form.bytes(&text)))
}

fn assert_names_the_way_out(refused: &Ran, case: &str) {
    assert_ne!(refused.code, 0, "{case}");
    let advice = "line 1 is not valid UTF-8; save the file again";
    assert!(refused.stderr.says(advice), "{case}: {}", refused.stderr);
}

fn vector(name: &str) -> String {
    let vectors = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/vectors");
    fs::read_to_string(vectors.join(format!("tls-renewed-{name}.pem"))).unwrap()
}

fn entrances(place: &Place, server: &Server) -> Vec<Entrance> {
    let printed = |line: &str| place.ok(line).stdout;
    let grant = place.pass(&format!("authorize-model {TRIAGE}"));
    let open = place.propose("authorize-model other");
    let signers = "--as ada --as bea --as cid --as dan";
    let ledger = place.json("replay")["ledger"].as_str().unwrap().to_owned();

    place.ok("key new eve --keys own");
    let private = fs::read_to_string(place.path("own/eve.pem")).unwrap();
    let policy = r#"[{"kinds":["authorize-model"],"name":"all","approvers":4}]"#;
    let token = place.json("token create reader --scope read")["secret"].clone();
    let receipt = printed(&format!("receipt create {grant} {signers} --out -"));
    place.file("receipt", &receipt);
    place.file("log", "{\"model\":\"llm\"}\n");
    let record = "record prediction log --dry-run";

    let mut entrances = Vec::new();
    let mut add = |text: String, line: &str| entrances.push((text, line.to_owned()));
    add(private, "key import copy-N FILE --keys keys-N");
    add(
        printed("key show eve --keys own"),
        "init --name Other --founder FILE --ledger new-N --out founding-N",
    );
    add(
        printed("key claim eve --keys own --out -"),
        "propose add-member FILE --title Eve --as ada --dry-run",
    );
    add(
        SECRET.to_owned(),
        "key new locked --keys locked-N --passphrase --passphrase-file FILE",
    );
    add(policy.to_owned(), "policy lint FILE");
    add(
        printed(&format!("vote {open} approve --as bea --out -")),
        "submit FILE",
    );
    add(
        printed(&format!("checkpoint create {signers} --out -")),
        "checkpoint verify FILE",
    );
    add(
        printed("receipt members"),
        "receipt show receipt --members FILE",
    );
    add(receipt, &format!("receipt show FILE --group {ledger}"));
    add(
        "version = 1\n".to_owned(),
        &format!("{record} --subject {TRIAGE} --mapping FILE"),
    );
    add(
        format!(r#"{{"llm":"{TRIAGE}"}}"#),
        &format!("{record} --subjects FILE"),
    );
    add(
        token.as_str().unwrap().to_owned(),
        &format!(
            "join http://{} --token-file FILE --ledger replica-N",
            server.address
        ),
    );
    entrances
}

#[test]
fn every_command_reads_unicode_and_refuses_other_bytes() {
    let place = Place::founded();
    let server = Server::start(&place, "--access tokens");
    let mut number = 0;
    let mut run = |line: &str, content: &[u8]| {
        number += 1;
        let line = line.replace("FILE", place.file("saved", content));
        place.run(&line.replace("-N", &format!("-{number}")))
    };

    for (text, line) in entrances(&place, &server) {
        for form in READABLE {
            let ran = run(&line, &form.bytes(&text));
            assert_eq!(ran.code, 0, "{line} in {form:?}: {}", ran.stderr);
        }
        for (form, content) in unreadable_forms(&text) {
            assert_names_the_way_out(&run(&line, &content), &format!("{line} in {form:?}"));
        }
    }
}

#[test]
fn certificates_and_a_servers_secrets_are_read_in_the_same_way() {
    let place = Place::founded();
    let files = [
        ("certificate", vector("certificate")),
        ("key", vector("key")),
        ("ca", vector("ca")),
        ("secret", SECRET.to_owned()),
    ];
    let serve = "serve --listen 127.0.0.1:0 --tls-cert certificate --tls-key key";
    let run = |line: &str| {
        let output = place.command(line).env("ALTHING_CA_FILE", "ca").output();
        ran(line, output.unwrap())
    };
    let join = |server: &Server, dir: &str| {
        let address = server.address.replace("127.0.0.1", "localhost");
        run(&format!("join https://{address} --ledger {dir}"))
    };

    for form in READABLE {
        for (name, text) in &files {
            place.file(name, form.bytes(text));
        }
        Server::spawn(&mut place.command(&format!("{serve} {PROXY}"))).shut_down();
        let server = Server::spawn(&mut place.command(&format!("{serve} --access open")));
        join(&server, &format!("replica-{form:?}")).exits(0);
    }

    for (name, text) in &files {
        for (form, content) in unreadable_forms(text) {
            place.file(name, content);
            let refused = if *name == "ca" {
                let server = Server::spawn(&mut place.command(&format!("{serve} --access open")));
                join(&server, "refused")
            } else {
                run(&format!("{serve} {PROXY}"))
            };
            assert_names_the_way_out(&refused, &format!("{name} in {form:?}"));
        }
        place.file(name, text);
    }
}

#[test]
fn an_endless_passphrase_is_refused() {
    let line = "key new ada --passphrase --passphrase-file /dev/zero --json";
    let refused = Place::empty().run(line);
    assert_ne!(refused.code, 0);
    assert_eq!(refused.json()["error"]["code"], "file.too-large");
}
