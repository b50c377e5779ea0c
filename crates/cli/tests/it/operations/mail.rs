//! Mail through an SMTP server, and what happens when it fails. `deploy/tests/test_mail.py` uses a real server.

use std::collections::BTreeSet;
use std::io::{self, BufRead as _, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, thread};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use rustix::process::{Pid, Signal, kill_process};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::Value;

use super::{decide, recent_group, run_now, token};
use crate::harness::Place;
use crate::harness::Says as _;
use crate::server::Server;
use crate::support::http::answer_next;
use crate::support::waiting::wait_until;

const PASSWORD: &str = " pass wörd ";
const BOARD: &str = "board@clinic.example";
const OPS: &str = "ops@clinic.example";
/// The mock never finishes its reply to this recipient.
const STALLED: &str = "stalled@clinic.example";

fn vector(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../tests/vectors/{name}.pem"))
}

fn plain_login(password: &str) -> String {
    BASE64.encode(format!("\0althing@clinic.example\0{password}"))
}

#[derive(Clone, Copy, PartialEq)]
enum Tls {
    Implicit,
    Offered,
    Absent,
}

#[derive(Default)]
struct Seen {
    logins: usize,
    refused: BTreeSet<String>,
    senders: BTreeSet<String>,
    /// Whether a message is answered with a temporary failure after it has arrived.
    defers: bool,
    message_ids: Vec<String>,
    /// The recipient and the text of each message.
    messages: Vec<(String, String)>,
}

/// A mock of an SMTP server.
#[derive(Clone)]
struct Relay {
    port: u16,
    tls: Tls,
    seen: Arc<Mutex<Seen>>,
}

impl Relay {
    fn start(tls: Tls) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let relay = Self {
            port: listener.local_addr().unwrap().port(),
            tls,
            seen: Arc::default(),
        };
        let served = relay.clone();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let relay = served.clone();
                thread::spawn(move || relay.serve(stream));
            }
        });
        relay
    }

    fn serve(&self, mut stream: TcpStream) -> io::Result<()> {
        if self.tls != Tls::Implicit {
            stream.write_all(b"220 mock\r\n")?;
            self.converse(&mut stream, self.tls == Tls::Offered)?;
        }
        let certificate = CertificateDer::from_pem_file(vector("tls-renewed-certificate")).unwrap();
        let key = PrivateKeyDer::from_pem_file(vector("tls-renewed-key")).unwrap();
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![certificate], key);
        let connection = ServerConnection::new(Arc::new(config.unwrap())).unwrap();
        let mut stream = StreamOwned::new(connection, stream);
        if self.tls == Tls::Implicit {
            stream.write_all(b"220 mock\r\n")?;
        }
        self.converse(&mut stream, false)
    }

    /// Returns `Ok` only when the client asks for TLS.
    fn converse(&self, stream: &mut (impl Read + Write), offers_tls: bool) -> io::Result<()> {
        let mut stream = BufReader::new(stream);
        let mut recipient = String::new();
        loop {
            let mut line = String::new();
            stream.read_line(&mut line)?;
            let line = line.trim_end();
            let quoting_refusal = format!("535 5.7.8 bad login: {line}");
            let reply = match line.split(' ').next().unwrap() {
                "EHLO" if offers_tls => "250-mock\r\n250-AUTH PLAIN\r\n250 STARTTLS",
                "EHLO" => "250-mock\r\n250 AUTH PLAIN",
                "STARTTLS" => return stream.get_mut().write_all(b"220 go ahead\r\n"),
                "AUTH" => {
                    self.seen.lock().unwrap().logins += 1;
                    match line.ends_with(&plain_login(PASSWORD)) {
                        true => "235 welcome",
                        false => quoting_refusal.as_str(),
                    }
                }
                "MAIL" => {
                    let sender = line.split(['<', '>']).nth(1).unwrap().to_owned();
                    self.seen.lock().unwrap().senders.insert(sender);
                    "250 ok"
                }
                "RCPT" => {
                    recipient = line.split(['<', '>']).nth(1).unwrap().to_owned();
                    if recipient == STALLED {
                        loop {
                            stream.get_mut().write_all(b"250-wait\r\n")?;
                            thread::sleep(Duration::from_secs(1));
                        }
                    }
                    match self.seen.lock().unwrap().refused.contains(&recipient) {
                        true => "550 no such <b>user",
                        false => "250 ok",
                    }
                }
                "DATA" => {
                    stream.get_mut().write_all(b"354 go ahead\r\n")?;
                    let lines = (&mut stream).lines().map_while(Result::ok);
                    let lines = Vec::from_iter(lines.take_while(|line| line != "."));
                    let (head, body) =
                        lines.split_at(lines.iter().position(String::is_empty).unwrap());
                    let text = String::from_utf8(BASE64.decode(body.concat()).unwrap()).unwrap();
                    let head = head.concat();
                    let id = head.split_once("Message-ID:").unwrap().1.split('>').next();

                    let mut seen = self.seen.lock().unwrap();
                    seen.messages.push((recipient.clone(), text));
                    seen.message_ids.push(id.unwrap().to_owned());
                    if seen.defers {
                        "451 try again"
                    } else {
                        "250 queued"
                    }
                }
                _ => return Err(io::ErrorKind::ConnectionAborted.into()),
            };
            write!(stream.get_mut(), "{reply}\r\n")?;
        }
    }

    fn options(&self, user: &str) -> String {
        let scheme = match self.tls {
            Tls::Implicit => "smtps",
            Tls::Offered | Tls::Absent => "smtp",
        };
        format!("--smtp {scheme}://{user}localhost:{}", self.port)
    }

    fn with_login(&self) -> String {
        let smtp = self.options("althing@clinic.example@");
        format!("--mail {BOARD} {smtp} --smtp-password-file password")
    }

    fn count(&self, address: &str, text: &str) -> usize {
        let seen = self.seen.lock().unwrap();
        let is_match = |(to, body): &&(String, String)| to == address && body.contains(text);
        seen.messages.iter().filter(is_match).count()
    }

    fn await_mail(&self, address: &str, text: &str) {
        wait_until(&format!("{address} hears of {text}"), || {
            self.count(address, text) > 0
        });
    }
}

fn propose(place: &Place, model: &str) {
    let line = format!("propose authorize-model {model} --title Test --as ada --wait 60");
    run_now(place, &line).exits(0);
}

fn serve(place: &Place, options: &str, authority: &str) -> Server {
    let mut command = place.command(&format!(
        "serve --listen 127.0.0.1:0 --access open --log trace {options}"
    ));
    command.env("ALTHING_CA_FILE", vector(authority));
    Server::spawn(command.stderr(fs::File::create(place.path("log")).unwrap()))
}

fn failures(place: &Place) -> Vec<Value> {
    let status = run_now(place, "status --json").json();
    status["mail_failures"].as_array().unwrap().clone()
}

#[test]
fn mail_is_sent_over_tls_with_a_password_as_people_save_it() {
    for (tls, file) in [
        (Tls::Implicit, format!("{PASSWORD}\n")),
        (Tls::Offered, format!("\u{feff}{PASSWORD}\r\n")),
    ] {
        let (place, relay) = (recent_group(), Relay::start(tls));
        place.file("password", file);
        propose(&place, "triage");

        let _server = serve(&place, &relay.with_login(), "tls-renewed-ca");
        relay.await_mail(BOARD, "triage");
        let seen = relay.seen.lock().unwrap();
        assert_eq!(seen.logins, 1);
        assert_eq!(Vec::from_iter(&seen.senders), ["althing@clinic.example"]);
    }
}

#[test]
fn a_refused_login_pauses_every_address_until_the_password_file_changes() {
    let (place, relay) = (recent_group(), Relay::start(Tls::Implicit));
    place.file("password", "hunter2");
    propose(&place, "triage");
    let options = format!(
        "{} --mail {OPS} --mail c@x --mail-from d@x",
        relay.with_login()
    );
    let _server = serve(&place, &options, "tls-renewed-ca");

    wait_until("all addresses wait", || failures(&place).len() == 3);
    assert_eq!(relay.seen.lock().unwrap().logins, 1);
    for failure in failures(&place) {
        let error = failure["error"].as_str().unwrap();
        assert!(
            error.ends_with("(535): 5.7.8 bad login: AUTH PLAIN [hidden]"),
            "{error}"
        );
    }

    place.file("password", PASSWORD);
    wait_until("the failures clear", || failures(&place).is_empty());
    assert_eq!(relay.count(OPS, "triage"), 1);
    assert_eq!(Vec::from_iter(&relay.seen.lock().unwrap().senders), ["d@x"]);
}

#[test]
fn a_retry_keeps_its_message_id_also_after_a_restart_and_other_news_gets_another() {
    let (place, relay) = (recent_group(), Relay::start(Tls::Absent));
    relay.seen.lock().unwrap().defers = true;
    propose(&place, "triage");
    let options = format!("--mail {BOARD} {}", relay.options(""));
    let server = Server::start(&place, &options);
    wait_until("the failure shows", || !failures(&place).is_empty());
    drop(server);

    relay.seen.lock().unwrap().defers = false;
    let _server = Server::start(&place, &options);
    wait_until("the failure clears", || failures(&place).is_empty());
    propose(&place, "scribe");
    relay.await_mail(BOARD, "scribe");

    let ids = relay.seen.lock().unwrap().message_ids.clone();
    let (other, attempts) = ids.split_last().unwrap();
    assert!(
        attempts.len() > 1 && attempts.iter().all(|id| *id == ids[0]),
        "{ids:?}"
    );
    assert_ne!(*other, ids[0]);
}

#[test]
fn a_webhook_that_gives_up_is_reported_and_a_new_address_gets_its_backlog() {
    let (place, relay) = (recent_group(), Relay::start(Tls::Absent));
    let token = token(&place, "--scope read");
    let serve = |receiver: &TcpListener| {
        let webhook = format!("--webhook http://{}/secret", receiver.local_addr().unwrap());
        Server::start(
            &place,
            &format!("{webhook} --mail {OPS} {}", relay.options("")),
        )
    };
    let answer = |receiver: &TcpListener, status: u16| {
        let (_, body) = answer_next(receiver, status, "");
        serde_json::from_str::<Value>(&body).unwrap()["data"]["entry"]["seq"].clone()
    };
    let failure = || run_now(&place, "status --json").json()["webhook_failure"].clone();
    let metrics = |server: &Server| server.request_text("GET /metrics", &token, "").1;

    let [old, new] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let server = serve(&old);
    wait_until("the webhook starts", || {
        place.path("althing-ledger/webhook.json").exists()
    });
    propose(&place, "triage");
    let missed = answer(&old, 403);
    wait_until("the failure shows", || !failure().is_null());
    let first = failure();
    assert_eq!(first["error"], "127.0.0.1 answered 403");
    assert_eq!(first["waiting_entries"], 1);
    assert!(metrics(&server).contains("\nalthing_webhook_failing 1\n"));

    answer(&old, 410);
    wait_until("the webhook gives up", || failure()["is_retried"] == false);
    assert_eq!(failure()["since"], first["since"]);
    propose(&place, "scribe");
    relay.await_mail(OPS, "answered 410");
    drop(server);

    let server = serve(&new);
    assert_eq!(answer(&new, 200), missed);
    answer(&new, 200);
    wait_until("the failure clears", || failure().is_null());
    assert!(metrics(&server).contains("\nalthing_webhook_failing 0\n"));
}

#[test]
fn a_password_goes_only_to_a_verified_server_and_is_never_shown() {
    for (tls, authority, logs_in, expected) in [
        (Tls::Absent, "tls-renewed-ca", false, "not offer STARTTLS"),
        (Tls::Offered, "tls-other-ca", false, "invalid peer cert"),
        (Tls::Implicit, "tls-other-ca", false, "invalid peer cert"),
        (Tls::Offered, "tls-renewed-ca", true, "was refused (535)"),
    ] {
        let (place, relay) = (recent_group(), Relay::start(tls));
        place.file("password", "hunter2");
        propose(&place, "triage");

        let _server = serve(&place, &relay.with_login(), authority);
        wait_until("the failure shows", || !failures(&place).is_empty());
        let status = run_now(&place, "status").stdout;
        assert!(status.says(expected), "{status}");
        assert_eq!(relay.seen.lock().unwrap().logins > 0, logs_in, "{expected}");

        let log = || fs::read_to_string(place.path("log")).unwrap();
        wait_until("the failure is logged", || log().contains(expected));
        let shown = status + &log();
        assert!(!shown.contains("hunter2") && !shown.contains(&plain_login("hunter2")));
    }
}

#[test]
fn a_refused_address_shows_everywhere_and_is_retried_alone_after_a_restart() {
    let (place, relay) = (recent_group(), Relay::start(Tls::Absent));
    let token = token(&place, "--scope read");
    let options = format!("--mail {OPS} --mail {BOARD} {}", relay.options(""));
    relay.seen.lock().unwrap().refused.insert(OPS.to_owned());
    let server = Server::start(&place, &options);
    propose(&place, "triage");
    relay.await_mail(BOARD, "triage");
    wait_until("the failure shows", || !failures(&place).is_empty());

    let get =
        |server: &Server, path: &str| server.request_text(&format!("GET {path}"), &token, "").1;
    let status = run_now(&place, "status").stdout;
    assert!(status.says(&format!("Mail to {OPS} has failed")));
    assert!(get(&server, "/").contains("no such &lt;b&gt;user"));
    assert!(get(&server, "/metrics").contains("\nalthing_mail_failures 1\n"));
    let (_, served) = server.request("GET /v1/status", &token, "");
    assert_eq!(served["mail_failures"][0]["address"], OPS);
    assert_eq!(served["mail_failures"].as_array().unwrap().len(), 1);

    // Releases read this file as a list of strings.
    let stored = || fs::read_to_string(place.path("althing-ledger/mail.json")).unwrap();
    wait_until("the delivery is noted", || stored().contains(BOARD));
    serde_json::from_str::<Vec<String>>(&stored()).unwrap();

    drop(server);
    let server = Server::start(&place, &options);
    propose(&place, "scribe");
    relay.await_mail(BOARD, "scribe");
    assert_eq!(
        failures(&place)[0]["since"],
        served["mail_failures"][0]["since"]
    );

    relay.seen.lock().unwrap().refused.clear();
    relay.await_mail(OPS, "scribe");
    wait_until("the failure clears", || failures(&place).is_empty());
    assert!(get(&server, "/metrics").contains("\nalthing_mail_failures 0\n"));
    assert!(!get(&server, "/").contains("no such"));
    for address in [BOARD, OPS] {
        let counts = ["triage", "scribe"].map(|model| relay.count(address, model));
        assert_eq!(counts, [1, 1], "{address}");
    }
}

#[test]
fn a_warning_about_the_server_is_retried_only_for_the_address_that_missed_it() {
    let (place, relay) = (recent_group(), Relay::start(Tls::Absent));
    fs::copy(vector("tls-expired-certificate"), place.path("cert")).unwrap();
    fs::copy(vector("tls-renewed-key"), place.path("key")).unwrap();
    let smtp = relay.options("");
    let options = format!("--mail {OPS} --mail {BOARD} {smtp} --tls-cert cert --tls-key key");
    relay.seen.lock().unwrap().refused.insert(OPS.to_owned());

    let _server = Server::start(&place, &options);
    wait_until("the failure shows", || !failures(&place).is_empty());
    relay.seen.lock().unwrap().refused.clear();
    wait_until("the failure clears", || failures(&place).is_empty());
    for address in [BOARD, OPS] {
        assert_eq!(relay.count(address, "certificate is valid until"), 1);
    }
}

#[test]
fn a_hung_delivery_holds_up_neither_other_mail_nor_a_decision_nor_shutdown() {
    let (place, relay) = (recent_group(), Relay::start(Tls::Absent));
    propose(&place, "triage");
    let options = format!("--mail {STALLED} --mail {BOARD} {}", relay.options(""));
    let mut server = Server::start(&place, &options);

    relay.await_mail(BOARD, "triage");
    decide(&place, "authorize-model scribe");
    kill_process(Pid::from_child(&server.child), Signal::TERM).unwrap();
    wait_until("the server ends", || {
        server.child.try_wait().unwrap().is_some()
    });
    assert!(server.child.wait().unwrap().success());
}

#[test]
fn wrong_smtp_options_are_refused_without_quoting_the_password() {
    let place = recent_group();
    place.file("password", "hunter2");
    place.file("empty", "\n");
    for (options, expected) in [
        ("smtps://a:hunter2@localhost", "must not contain"),
        ("smtps://a:hunter2#@localhost", "expected smtps://"),
        ("localhost:25", "expected smtps://"),
        ("https://localhost", "expected smtps://"),
        ("smtp://localhost?tls=none", "expected smtps://"),
        ("smtps://a@localhost", "there is no password"),
        (
            "smtps://a@localhost --smtp-password-file empty",
            "there is no password",
        ),
        (
            "smtps://localhost --smtp-password-file password",
            "names no user",
        ),
        ("smtps://localhost --sendmail other", "cannot be used with"),
    ] {
        let line = format!("serve --listen 127.0.0.1:0 --mail {BOARD} --smtp {options}");
        let said = run_now(&place, &line).exits(2).stderr;
        assert!(
            said.contains(expected) && !said.contains("hunter2"),
            "{said}"
        );
    }
}
