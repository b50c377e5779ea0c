//! A server that runs for a long time: certificates change, disks fill, and logs grow.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};

use super::{decide, lasting_address, recent_group, run_now, token};
use crate::harness::{Place, TRIAGE};
use crate::server::Server;
use crate::support::waiting::wait_until;

fn vector(name: &str) -> Vec<u8> {
    let vectors = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/vectors");
    fs::read(vectors.join(format!("{name}.pem"))).unwrap()
}

/// Starts a server with the certificate that has this prefix, and its log in the file `log`.
fn serve_tls(place: &Place, address: &str, prefix: &str) -> Server {
    place.file("certificate", vector(&format!("{prefix}-certificate")));
    place.file("key", vector("tls-renewed-key"));
    let line =
        format!("serve --listen {address} --access open --tls-cert certificate --tls-key key");
    let log = File::create(place.path("log")).unwrap();
    Server::spawn(place.command(&line).stderr(log))
}

fn log(place: &Place) -> String {
    fs::read_to_string(place.path("log")).unwrap()
}

#[test]
fn a_running_wrapper_follows_its_server_to_another_ca() {
    let (place, address) = (recent_group(), lasting_address());
    decide(&place, &format!("authorize-model {TRIAGE}"));
    let server = serve_tls(&place, &address, "tls-renewed");
    place.file("trusted", vector("tls-renewed-ca"));
    let mut wrapper = place
        .command(&format!("run {TRIAGE} --tolerance 600 -- /bin/cat"))
        .env(
            "ALTHING_URL",
            format!("https://{}", address.replace("127.0.0.1", "localhost")),
        )
        .env("ALTHING_TOKEN", token(&place, "--scope record"))
        .env("ALTHING_CA_FILE", "trusted")
        .stdin(Stdio::piped())
        .spawn()
        .unwrap();
    writeln!(wrapper.stdin.as_mut().unwrap(), "up").unwrap();
    let mut lines = BufReader::new(wrapper.stdout.take().unwrap()).lines();
    assert_eq!(lines.next().unwrap().unwrap(), "up");

    place.file("trusted", vector("tls-other-ca"));
    drop(server);
    let _server = serve_tls(&place, &address, "tls-other");
    // Within its tolerance, the wrapper can learn of this only from the server.
    run_now(&place, &format!("block {TRIAGE}")).exits(0);
    wait_until("the wrapper ends", || wrapper.try_wait().unwrap().is_some());
    assert_eq!(wrapper.wait().unwrap().code(), Some(3));
}

#[test]
fn an_expired_certificate_has_a_warning_and_a_gauge() {
    let place = recent_group();
    let server = serve_tls(&place, "127.0.0.1:0", "tls-expired");
    wait_until("the warning", || {
        log(&place).contains("TLS certificate has expired")
    });
    assert!(
        log(&place).contains("until 2020-01-02 00:00 UTC"),
        "{}",
        log(&place)
    );
    let url = format!("https://{}/metrics", server.address);
    let fetched = Command::new("curl")
        .args(["--silent", "--insecure", "--noproxy", "*", &url])
        .output();
    let metrics = String::from_utf8(fetched.unwrap().stdout).unwrap();
    let gauge = "\nalthing_tls_certificate_expiry_timestamp_seconds 1577923200\n";
    assert!(metrics.contains(gauge), "{metrics}");

    let kind = || run_now(&place, "status --json").json()["attention"][0]["kind"].clone();
    assert_eq!(kind(), "expiring_certificate");
    drop(server);
    assert!(kind().is_null());
}

#[test]
fn the_disk_has_gauges_and_the_default_log_only_what_is_unusual() {
    let place = recent_group();
    decide(&place, &format!("authorize-model {TRIAGE}"));
    let secret = token(&place, "--scope read --scope check");
    let mut command = place.command("serve --listen 127.0.0.1:0 --access tokens");
    let server = Server::spawn(command.stderr(File::create(place.path("log")).unwrap()));

    let (_, metrics) = server.request_text("GET /metrics", &secret, "");
    let disk = rustix::fs::statvfs(place.dir.path()).unwrap();
    let size = disk.f_blocks * disk.f_frsize;
    assert!(metrics.contains(&format!(
        "althing_disk_size_bytes{{directory=\"ledger\"}} {size}\n"
    )));
    assert!(metrics.contains("althing_disk_available_bytes{directory=\"journal\"} "));

    let check = format!("GET /v1/check?subject={TRIAGE}");
    assert_eq!(server.request(&check, &secret, "").1["allowed"], true);
    assert_eq!(server.request(&check, "wrong", "").0, 401);
    wait_until("the refusal is logged", || {
        log(&place).contains("status=401")
    });
    assert!(!log(&place).contains("status=200"), "{}", log(&place));
}
