//! How soon a vote stops a process in a cluster of four, with a node that has failed or with a slow network.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::mpsc::channel;
use std::thread;
use std::time::{Duration, Instant};

use althing::testing::free_ports;
use serde_json::Value;

use crate::enforcement::{Running, wrapper};
use crate::program::command;
use crate::{Outcome, new_dir, output};

const PROGRAM: &str = "althing-cluster";
const VOTES: usize = 20;
const WRAPPERS: usize = 5;

/// The one-way latency of the slow network.
const DELAY: Duration = Duration::from_millis(200);

/// Measures each fault in a cluster of its own.
pub fn measure() -> Outcome {
    if Command::new(PROGRAM).arg("--version").output().is_err() {
        eprintln!("Skipped the cluster, which needs `{PROGRAM}` on the path.");
        return Ok(());
    }
    stop_latency("one node dead", Some("-KILL"))?;
    stop_latency("one node hung", Some("-STOP"))?;
    stop_latency("200 ms between nodes", None)
}

/// Measures how long stops take after sending `signal` to the fourth node, or on a slow network if it is `None`.
fn stop_latency(fault: &str, signal: Option<&str>) -> Outcome {
    let dir = new_dir()?;
    let nodes = start(dir.path(), signal.is_none())?;
    let at = |node: usize, line: &str| command(&dir.path().join(format!("node{node}")), line);
    // Retry the vote, because this node may not have committed the block with the proposal yet.
    let approve = |node, id: &str| until(|| output(&mut at(node, &format!("vote {id} approve"))?));

    let propose = |action: String| -> Outcome<String> {
        let proposed = output(&mut at(
            1,
            &format!("propose {action} --title T --approve --json"),
        )?)?;
        let proposed: Value = serde_json::from_str(&proposed)?;
        let id = proposed["proposal_id"].as_str().ok_or("no proposal")?;
        approve(2, id)?;
        Ok(id.to_owned())
    };

    let mut revocations = Vec::new();
    for model in 0..VOTES {
        approve(3, &propose(format!("authorize-model m{model}"))?)?;
        revocations.push(propose(format!("revoke-model m{model}"))?);
    }

    if let (Some(signal), Some(node)) = (signal, nodes.last()) {
        output(Command::new("kill").args([signal, &node.0.id().to_string()]))?;
    }

    // Each deciding vote takes one consensus height, and the nodes take turns to propose. The fourth node is therefore
    // the first proposer for one vote in four.
    let (mut stopped, mut recorded) = (Vec::new(), Vec::new());
    for (model, id) in revocations.iter().enumerate() {
        let wrappers = (0..WRAPPERS).map(|_| wrapper(&dir.path().join("node1"), None, model));
        let mut wrappers = wrappers.collect::<Outcome<Vec<_>>>()?;
        let (mut vote, started) = (at(3, &format!("vote {id} approve"))?, Instant::now());
        let voter =
            thread::spawn(move || output(&mut vote).map(|_| started.elapsed().as_secs_f64()));
        for wrapper in &mut wrappers {
            wrapper.expect("term")?;
            stopped.push(started.elapsed().as_secs_f64());
        }
        recorded.push(voter.join().map_err(|_| "a thread panicked")??);
        for wrapper in &mut wrappers {
            wrapper.0.wait()?;
        }
    }

    for (what, mut seconds) in [
        ("reaches `run` as SIGTERM", stopped),
        ("is in the ledger", recorded),
    ] {
        seconds.sort_by(f64::total_cmp);
        let (count, p99) = (seconds.len(), seconds[seconds.len() * 99 / 100]);
        println!(
            "| in a cluster with {fault}, a vote {what}, p99 of {count} | 1 s | {p99:.2} × as long |"
        );
    }
    Ok(())
}

fn until<T>(mut attempt: impl FnMut() -> Outcome<T>) -> Outcome<T> {
    let start = Instant::now();
    loop {
        match attempt() {
            Err(_) if start.elapsed() < Duration::from_secs(60) => thread::sleep(DELAY / 4),
            outcome => return outcome,
        }
    }
}

fn start(dir: &Path, is_slow: bool) -> Outcome<Vec<Running>> {
    let first = free_ports(4);
    output(
        Command::new(PROGRAM)
            .args(["init", "--port", &first.to_string()])
            .arg(dir),
    )?;
    let addresses = (first..first + 4).map(|port| format!("127.0.0.1:{port}"));
    let addresses: Vec<_> = addresses.collect();

    let on_node = |node: usize, line: &str| {
        let mut program = Command::new(PROGRAM);
        program.args(line.split(' ')).env_remove("ALTHING_KEYS");
        program
            .arg("--ledger")
            .arg(dir.join(format!("node{}", node + 1)));
        program
    };

    let mut nodes = Vec::new();
    for (node, own) in addresses.iter().enumerate() {
        if is_slow {
            let mut setup = on_node(node, &format!("setup --listen {own}"));
            for peer in addresses.iter().filter(|peer| *peer != own) {
                setup.arg("--peer").arg(delay(peer.clone())?);
            }
            output(&mut setup)?;
        }
        nodes.push(Running::start(&mut on_node(node, "run"))?);
    }

    for node in 0..addresses.len() {
        until(|| {
            let status = output(&mut on_node(node, "status --json"))?;
            Ok(status
                .find("\"weight_running\":4")
                .ok_or("nodes are missing")?)
        })?;
    }

    Ok(nodes)
}

/// Starts a proxy for `target` that delays everything in both directions, and returns its address.
fn delay(target: String) -> Outcome<String> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?.to_string();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let _ = TcpStream::connect(&target).and_then(|server| {
                carry(client.try_clone()?, server.try_clone()?)?;
                carry(server, client)
            });
        }
    });
    Ok(address)
}

fn carry(mut from: TcpStream, mut to: TcpStream) -> std::io::Result<()> {
    let (send, received) = channel();
    to.set_nodelay(true)?;
    thread::spawn(move || {
        let mut buffer = vec![0; 1 << 16];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            let _ = send.send((Instant::now(), buffer[..length].to_vec()));
        }
    });
    thread::spawn(move || {
        let _ = received.iter().try_for_each(|(sent, bytes)| {
            thread::sleep(DELAY.saturating_sub(sent.elapsed()));
            to.write_all(&bytes)
        });
        to.shutdown(Shutdown::Both)
    });
    Ok(())
}
