//! Logs and inventories, at every entrance.

use std::fs::{self, File};
use std::io::Write as _;
use std::process::Child;

use althing::records::pseudonym;
use base64::Engine as _;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::Saved;
use crate::harness::{Place, Ran, Says as _, ran};
use crate::server::Server;
use crate::support::http::Request;
use crate::support::waiting::wait_until;

const RECORD: &str = "record prediction --subject did:example:triage --json";
const PERSON: &str = "Żaneta Łęcka";
const TABLE: &str = "request;user;output\r\n1;Anna;1\r\n2;Żaneta Łęcka;ból\r\n";
const LINES: &str = "{\"request\":1,\"user\":\"Anna\",\"output\":1}\n\n\
    {\"request\":2,\"user\":\"Żaneta Łęcka\",\"output\":\"ból\"}\n";
const DOCUMENT: &str = "[{\"request\":1,\"user\":\"Anna\",\"output\":1},\n{\"request\":2,\n\
    \"user\":\"Żaneta Łęcka\",\n\"output\":\"ból\"\n}]\n";
const INVENTORY: &str = "Name;Owner\r\nTriage;Anna\r\nBed Planner;Żaneta Łęcka\r\n";

/// How each file is saved, the encoding that is named for it, and the line with which it is refused.
const CASES: [(Saved, Option<&str>, Option<u64>); 10] = [
    (Saved::Utf8, None, None),
    (Saved::Utf8WithMark, None, None),
    (Saved::Utf16LittleEndian, None, None),
    (Saved::Utf16BigEndian, None, None),
    (Saved::Utf16WithoutMark, None, Some(1)),
    (Saved::Windows1250, None, Some(3)),
    (Saved::Utf16WithoutMark, Some("utf-16le"), None),
    (Saved::Windows1250, Some("windows-1250"), None),
    (Saved::Utf8WithMark, Some("windows-1250"), None),
    (Saved::Utf16BigEndian, Some("windows-1250"), None),
];

#[derive(Debug, Clone, Copy)]
enum Entrance {
    File,
    Gzip,
    Mapping,
    Pipe,
    Redirected,
    Http,
}

/// Returns the message with which the log is refused, if it is.
fn enter(
    place: &Place,
    server: &Server,
    entrance: Entrance,
    log: &[u8],
    encoding: Option<&str>,
) -> Option<String> {
    let option = encoding.map_or(String::new(), |name| format!("--encoding {name}"));
    let command = format!("{RECORD} --again {option}");
    place.file("log", log);
    let ran = match entrance {
        Entrance::File => place.run(&format!("{command} log")),
        Entrance::Gzip => {
            let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
            gzip.write_all(log).unwrap();
            place.file("log.gz", gzip.finish().unwrap());
            place.run(&format!("{command} log.gz"))
        }
        Entrance::Mapping => {
            let entry = encoding.map_or(String::new(), |name| format!("encoding = \"{name}\""));
            place.file(
                "m.toml",
                format!("version = 1\nrequest = \"request\"\nperson = \"user\"\n{entry}"),
            );
            place.run(&format!("{RECORD} --again --mapping m.toml log"))
        }
        Entrance::Pipe => place.run_with(&command, log),
        Entrance::Redirected => {
            let mut process = place.command(&format!("{command} --now {}", place.now()));
            let input = File::open(place.path("log")).unwrap();
            ran(&command, process.stdin(input).output().unwrap())
        }
        Entrance::Http => {
            let parameter = encoding.map_or(String::new(), |name| format!("&encoding={name}"));
            let route =
                format!("POST /v1/records/prediction?subject=did:example:triage{parameter}");
            let request = Request::unchunked(&route).bearer(&token(place));
            let answer = request.body(log).send(&server.address);
            return (answer.status != 200).then(|| answer.is(400).text());
        }
    };
    (ran.code != 0).then(|| format!("{:?}", ran.exits(1)))
}

/// Returns a token for the server, and creates it the first time.
fn token(place: &Place) -> String {
    fs::read_to_string(place.path("token")).unwrap_or_else(|_| {
        let created = place.json("token create t --scope read --scope record --scope sign");
        let secret = created["secret"].as_str().unwrap();
        place.file("token", secret);
        secret.to_owned()
    })
}

fn serve(place: &Place) -> Server {
    token(place);
    Server::start(place, "--sign-as ada")
}

fn records(place: &Place) -> Vec<Value> {
    let found = place.run("records find").stdout;
    Vec::from_iter(found.lines().map(|line| line.parse().unwrap()))
}

#[track_caller]
fn assert_refused(message: &str, line: u64) {
    assert!(message.contains(&format!("line {line} ")), "{message}");
    assert!(message.contains("CSV UTF-8"), "{message}");
}

#[test]
fn a_log_is_read_with_the_right_letters_or_refused_whole_at_every_entrance() {
    use Entrance::*;

    let place = Place::founded();
    let server = serve(&place);
    let mut count = 0;
    for (entrance, text) in [
        (File, TABLE),
        (File, LINES),
        (File, DOCUMENT),
        (Gzip, TABLE),
        (Mapping, TABLE),
        (Pipe, TABLE),
        (Pipe, LINES),
        (Redirected, LINES),
        (Http, TABLE),
        (Http, LINES),
    ] {
        for (saved, encoding, line) in CASES {
            println!("{entrance:?} {saved:?} {encoding:?} {text}");
            let refusal = enter(&place, &server, entrance, &saved.bytes(text), encoding);
            let records = records(&place);
            if let Some(line) = line {
                assert_refused(&refusal.unwrap(), line);
            } else {
                assert_eq!(refusal, None);
                count += 2;
                let person = pseudonym(&place.path("althing-ledger"), PERSON).unwrap();
                assert_eq!(records[count - 1]["person"], json!(person.unwrap()));
                assert_eq!(records[count - 1]["output"], "\"ból\"");
            }
            assert_eq!(records.len(), count);
        }
    }
}

#[test]
fn utf_8_is_refused_under_the_name_of_a_code_page() {
    use Entrance::*;

    let place = Place::founded();
    let server = serve(&place);
    let named = Some("windows-1250");
    // Long enough for a letter to lie across two chunks.
    let long = format!("{TABLE}3;Anna;{}\r\n", "€".repeat(200_000));
    for (entrance, text) in [
        (File, TABLE),
        (File, LINES),
        (File, &long),
        (Gzip, TABLE),
        (Mapping, TABLE),
        (Pipe, TABLE),
        (Redirected, LINES),
        (Http, LINES),
    ] {
        let refusal = enter(&place, &server, entrance, text.as_bytes(), named);
        assert!(refusal.unwrap().contains("valid UTF-8"), "{entrance:?}");
    }
    assert_eq!(records(&place).len(), 0);

    // In Windows-1250, the first name is valid UTF-8 by chance.
    let by_chance = "request;user;output\r\n1;Anna;PÓŁ\r\n";
    for text in [
        &format!("{by_chance}2;Anna;ból\r\n"),
        "request;output\r\n3;ASCII\r\n",
    ] {
        let log = Saved::Windows1250.bytes(text);
        assert_eq!(enter(&place, &server, File, &log, named), None);
    }
    let log = Saved::Windows1250.bytes(by_chance);
    let refusal = enter(&place, &server, File, &log, named).unwrap();
    assert!(refusal.contains('ӣ') && refusal.contains("ÓŁ"), "{refusal}");
    place.ok(&format!(
        "{RECORD} --again --encoding windows-1250 --lenient log"
    ));
    let outputs = Vec::from_iter(records(&place).iter().map(|it| it["output"].clone()));
    assert_eq!(outputs, ["\"PÓŁ\"", "\"ból\"", "\"ASCII\"", "\"PÓŁ\""]);
}

#[test]
fn an_inventory_is_read_with_the_right_letters_or_refused_at_every_entrance() {
    let place = Place::founded();
    let server = serve(&place);
    for saved in Saved::ALL {
        let (.., line) = CASES.into_iter().find(|case| case.0 == saved).unwrap();
        let file = saved.bytes(INVENTORY);
        place.file("list.csv", &file);
        let ran = place.run("inventory import list.csv --as ada --dry-run --json");

        let content = base64::engine::general_purpose::STANDARD.encode(file);
        let piece = json!({"content": content}).to_string();
        let (_, upload) = server.request("POST /inventory/upload", &token(&place), &piece);
        let preview = format!(
            "GET /inventory/import?file={}",
            upload["file"].as_str().unwrap()
        );
        let (_, page) = server.request_text(&preview, &token(&place), "");

        if let Some(line) = line {
            assert_refused(&format!("{:?}", ran.exits(2)), line);
            assert_refused(&page.replace("Line", "line"), line);
        } else {
            assert_eq!(ran.exits(0).json()["proposed"][1]["owner"], PERSON);
            assert!(page.contains(PERSON), "{saved:?}: {page}");
        }
    }
}

#[test]
fn a_late_bad_byte_refuses_all_of_a_file_but_does_not_stop_a_pipe() {
    let place = Place::founded();
    let server = serve(&place);
    let log = Saved::Windows1250.bytes(&("{\"output\":1}\n".repeat(30_000) + LINES));
    for entrance in [
        Entrance::File,
        Entrance::Gzip,
        Entrance::Redirected,
        Entrance::Http,
    ] {
        assert_refused(
            &enter(&place, &server, entrance, &log, None).unwrap(),
            30_003,
        );
    }
    assert_eq!(records(&place).len(), 0);

    let report = place.run_with(RECORD, &log).exits(0).json();
    assert_eq!([&report["recorded"], &report["latin1"]], [30_002, 1]);
}

struct Follower(Option<Child>);

impl Drop for Follower {
    fn drop(&mut self) {
        if let Some(mut child) = self.0.take() {
            child.kill().unwrap();
            child.wait().unwrap();
        }
    }
}

/// Adds rows to `app.log`, and follows it until the call with the id `request` is recorded.
fn follow(place: &Place, options: &str, rows: &[u8], request: u64) -> Ran {
    let log = File::options()
        .append(true)
        .create(true)
        .open(place.path("app.log"));
    log.unwrap().write_all(rows).unwrap();
    let command = format!("{RECORD} --follow app.log {options} --now {}", place.now());
    let mut follower = Follower(Some(place.command(&command).spawn().unwrap()));

    wait_until("the last row is recorded", || {
        let found = place.run(&format!("records find --request {request}"));
        !found.stdout.is_empty()
    });
    let child = follower.0.take().unwrap();
    kill_process(Pid::from_child(&child), Signal::TERM).unwrap();
    ran(&command, child.wait_with_output().unwrap()).exits(0)
}

#[test]
fn a_followed_log_is_read_in_every_encoding_that_is_known() {
    for (saved, encoding, line) in CASES {
        if line.is_none() {
            let place = Place::founded();
            let option = encoding.map_or(String::new(), |name| format!("--encoding {name}"));
            let report = follow(&place, &option, &saved.bytes(TABLE), 2).json();
            assert_eq!([&report["recorded"], &report["latin1"]], [2, 0]);
            assert_eq!(records(&place)[1]["output"], "\"ból\"");
        }
    }
}

#[test]
fn a_followed_log_goes_on_after_bad_lines_and_gives_their_persons_no_pseudonym() {
    let place = Place::founded();
    let log = "request;user;output\n1;Anna;ból\n2;Müller;secret\n3;Möller;secret\n4;Anna;1\n";
    let ran = follow(&place, "", &Saved::Windows1250.bytes(log), 4);
    assert_eq!(ran.stderr.times_said("can't be decoded"), 1);
    let report = ran.json();
    assert_eq!(
        [&report["recorded"], &report["denied"], &report["latin1"]],
        [4, 4, 3]
    );

    let records = records(&place);
    assert_eq!(records[0]["output"], "\"b\u{fffd}l\"");
    assert_eq!(records[0]["person"], records[3]["person"]);
    for record in &records[1..3] {
        assert!(record["person"].is_null() && record["input"].is_string());
        assert_eq!(record["output"], "null");
    }
}

#[test]
fn a_follower_starts_on_a_log_to_which_powershell_has_appended() {
    let place = Place::founded();
    let appended = Saved::Utf16WithoutMark.bytes("{\"request\":\"2\"}\n");
    let log = [
        b"{\"request\":\"1\"}\n",
        &*appended,
        b"\n{\"request\":\"3\"}\n",
    ];
    follow(&place, "", &log.concat(), 3);
    assert_eq!(records(&place)[0]["request"], "1");
}

#[test]
fn lines_of_utf_8_in_a_log_of_utf_16_are_a_gap_and_spoil_no_other_row() {
    for saved in [Saved::Utf16LittleEndian, Saved::Utf16BigEndian] {
        let place = Place::founded();
        let mut log = saved.bytes("{\"request\":1,\"output\":\"上\"}\n");
        // Together they have an odd length.
        log.extend(b"{\"request\":2,\"output\":1}\n{\"request\":3,\"output\":10}\n");
        log.extend(&saved.bytes("{\"request\":4,\"output\":1}\n")[2..]);
        let refused = place.run(&format!("{RECORD} {}", place.file("mixed.log", &log)));
        assert_eq!(refused.json()["error"]["code"], "record.encoding");

        assert_eq!(follow(&place, "", &log, 4).json()["recorded"], 2);
        let verified = place.run("records verify --json").json();
        assert_eq!(verified["completeness"]["skipped"], 2);
    }
}

#[test]
fn a_lost_letter_neither_hides_a_call_from_a_mapping_nor_leaves_a_name_readable() {
    for (entries, log) in [
        (
            "person = 'user'\npattern = '^(?<request>\\d) (?<user>\\w+) asked$'",
            "1 Müller asked\n",
        ),
        (
            "person = 'user'\nwhere = { step = 'prüfen' }",
            "request,user,step\n1,Müller,prüfen\n",
        ),
        ("person = 'Użytkownik'", "request,Użytkownik\n1,Anna\n"),
    ] {
        let place = Place::founded();
        place.file(
            "m.toml",
            format!("version = 1\nrequest = 'request'\n{entries}"),
        );
        place.file("log.csv", Saved::Windows1250.bytes(log));
        place.ok(&format!("{RECORD} --mapping m.toml --lenient log.csv"));
        let record = &records(&place)[0];
        assert_eq!(
            [&record["request"], &record["output"]],
            ["1", "null"],
            "{entries}"
        );
        assert!(record["person"].is_null(), "{entries}");
    }
}

/// The last release with a fallback to Windows-1252 saved this position, under this name, after it had followed `log`.
#[test]
fn a_position_from_before_the_upgrade_holds_whichever_encoding_is_named() {
    let log = "request;user;output\u{a0}\r\n1;Żaneta Łęcka;ból\r\n2;Anna;1\r\n";
    let name = "9a56f736659e34de640d4f3dd8d99b15f06cabc7697ededddf822ecf2d892184.json";
    let hash = "9ee910224e18422c15fdc3f175f75d3af28212cdd660d04500a057006ab33d4b";
    let first = "6c6ac6f307d05b5d987567ad65092c0343a1ba1e70fe492d1a7b117a1d96091b";
    let position = json!({"hash": hash, "is_rotated": false, "ladder": [first, hash], "path": "app.log", "rows": 2});

    let place = Place::founded();
    place.run_with(RECORD, b"{\"request\":0}").exits(0);
    let positions = place.path("althing-ledger/records/positions");
    fs::create_dir_all(&positions).unwrap();
    let saved =
        json!({"version": 1, "content": {"committed": position.to_string(), "pending": null}});
    fs::write(positions.join(name), saved.to_string()).unwrap();
    place.file("app.log", Saved::Windows1250.bytes(log));

    for (request, option) in [
        (3, ""),
        (4, "--encoding windows-1250"),
        (5, "--encoding windows-1252"),
        (6, ""),
    ] {
        let row = Saved::Windows1250.bytes(&format!("{request};{PERSON};ból\r\n"));
        let ran = follow(&place, option, &row, request);
        assert_eq!(ran.json()["recorded"], 1, "{option}");
        // Recognizing the calls of a rewritten log would hide a position that does not match.
        assert!(!ran.stderr.says("rewritten"), "{ran:?}");
    }
}
