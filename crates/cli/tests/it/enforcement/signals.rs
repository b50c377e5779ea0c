//! SIGTERM in each phase before the command starts.
//!
//! An exit code, unlike death by the signal, shows that the wrapper has handled it, as a container's PID 1 has to.

use std::fs::{self, File};
use std::io;
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::Sender;
use std::thread;

use super::*;
use crate::support::waiting::eventually;

const TERMINATED: Option<i32> = Some(143);

/// Puts a sparse file that takes far longer to hash than a test waits in the place of the model.
fn enlarge_model(group: &Group) {
    let large = group.0.path("large");
    File::create(&large).unwrap().set_len(1 << 42).unwrap();
    fs::rename(large, group.0.path("weights")).unwrap();
}

fn is_hashing_large_model(wrapper: &Running) -> bool {
    let open_files = fs::read_dir(format!("/proc/{}/fd", wrapper.child.id())).unwrap();
    open_files
        .filter_map(|entry| fs::metadata(entry.ok()?.path()).ok())
        .any(|file| file.len() == 1 << 42)
}

#[test]
fn sigterm_ends_the_first_hashing() {
    let group = Group::granting("authorize-model triage");
    enlarge_model(&group);
    let wrapper = group.start("run triage --artifact weights -- echo ran");
    eventually(|| is_hashing_large_model(&wrapper));

    wrapper.signal(Signal::TERM);
    assert_eq!(wrapper.exit_code(), TERMINATED);
}

#[test]
fn sigterm_ends_the_hashing_before_a_resume() {
    let group = Group::granting("authorize-model other");
    group.0.file("weights", "small");
    let wrapper = group.start("run triage --artifact weights --resume -- echo ran");
    while !(wrapper.stderr.recv_timeout(TIMEOUT).unwrap()).contains("waiting for") {}
    enlarge_model(&group);
    group.decide("authorize-model triage");
    eventually(|| is_hashing_large_model(&wrapper));

    wrapper.signal(Signal::TERM);
    assert_eq!(wrapper.exit_code(), TERMINATED);
}

/// Relays to the server at `url`, but holds back each request that contains `text` until its sender is dropped.
fn holding_back(url: &str, text: &'static str) -> (String, Receiver<Sender<()>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let relay_url = format!("http://{}", listener.local_addr().unwrap());
    let address = url["http://".len()..].to_owned();
    let (on_hold, held) = channel();
    thread::spawn(move || {
        for client in listener.incoming() {
            let mut client = client.unwrap();
            let mut server = TcpStream::connect(&address).unwrap();
            let mut responses = server.try_clone().unwrap();
            let mut to_client = client.try_clone().unwrap();
            thread::spawn(move || io::copy(&mut responses, &mut to_client));

            let on_hold = on_hold.clone();
            thread::spawn(move || {
                let mut buffer = [0; 4096];
                while let Ok(length @ 1..) = client.read(&mut buffer) {
                    if String::from_utf8_lossy(&buffer[..length]).contains(text) {
                        let (release, released) = channel::<()>();
                        // Once the test no longer listens, nothing is held back.
                        drop(on_hold.send(release));
                        released.recv().unwrap_err();
                    }
                    server.write_all(&buffer[..length]).unwrap();
                }
            });
        }
    });
    (relay_url, held)
}

#[test]
fn sigterm_ends_the_wait_for_a_decision() {
    let group = Group::granting("authorize-model triage");
    let (_server, url) = group.serve_with("--access open");
    let (url, held) = holding_back(&url, "/v1/check");
    let wrapper = group.start_remote(&url, "run triage -- echo ran");
    let _request = held.recv_timeout(TIMEOUT).unwrap();

    wrapper.signal(Signal::TERM);
    assert_eq!(wrapper.exit_code(), TERMINATED);
}

#[test]
fn sigterm_while_the_lease_is_taken_ends_the_lease_and_starts_nothing() {
    let group = Group::granting("authorize-model triage");
    let (_server, url) = group.serve_with("--access open");
    let (url, held) = holding_back(&url, "/v1/leases");
    let wrapper = group.start_remote(&url, "run triage -- echo ran");
    let request = held.recv_timeout(TIMEOUT).unwrap();

    wrapper.signal(Signal::TERM);
    drop((held, request));
    assert_eq!(wrapper.exit_code(), TERMINATED);
    eventually(|| group.run("records find").stdout.contains("not started"));
    assert_eq!(group.run("status --json").json()["leases"], json!([]));
}
