//! Measures the traffic between peers in an idle group.
//!
//! Every member runs a server, but only ten announce an address, because a full mesh of 100 does not fit on one
//! machine. One member announces the address of a proxy, which counts the HTTP bytes in both directions.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use crate::members::{Server, free_address, group};
use crate::{Outcome, new_dir};

/// The limit on the bytes per peer in one period.
const LIMIT: usize = 1_000;
const PERIOD: Duration = Duration::from_secs(30);
const PERIODS: u32 = 3;

/// How many times the benchmark checks whether the start-up traffic has died down.
const SETTLING: usize = 60;

const ANNOUNCING: usize = 10;

/// The bytes that have passed any [`proxy`].
pub static BYTES: AtomicUsize = AtomicUsize::new(0);
static CONNECTIONS: AtomicUsize = AtomicUsize::new(0);

/// Measures a group of the usual size, and one ten times as large.
pub fn traffic() -> Outcome {
    [10, 100].into_iter().try_for_each(measure)
}

fn measure(members: usize) -> Outcome {
    let root = new_dir()?;
    let dir = |member: usize| root.path().join(member.to_string());
    drop(group(members, members)?.writer_in(&dir(0)));

    let start = |member, host| {
        let address = free_address();
        let url = match member {
            1 => Some(proxy(address)?),
            _ => (member < ANNOUNCING).then_some(address),
        };
        Server::start(None, member, &dir(member), host, (address, url))
    };

    let host = start(0, None)?;
    let replicas = (1..members).map(|member| start(member, Some(&host)));
    let _replicas = replicas.collect::<Outcome<Vec<_>>>()?;

    let peers = members - 1;
    // Addresses are still spreading at first.
    let has_settled = (0..SETTLING).any(|_| {
        BYTES.store(0, Relaxed);
        thread::sleep(PERIOD / 3);
        CONNECTIONS.load(Relaxed) >= peers && BYTES.swap(0, Relaxed) <= 2 * LIMIT * peers
    });
    if !has_settled {
        return Err("the peers never became idle".into());
    }

    thread::sleep(PERIOD * PERIODS);
    let connections = CONNECTIONS.load(Relaxed);
    if connections < peers {
        return Err(format!("only {connections} of {peers} peers are polling").into());
    }

    let bytes = BYTES.load(Relaxed) as f64 / peers as f64 / f64::from(PERIODS);
    println!(
        "| idle traffic of each of {peers} peers, on {connections} connections | the limit of 1 kB in 30 s | {:.2} × |",
        bytes / LIMIT as f64
    );
    Ok(())
}

/// Starts a proxy for `server`, and returns its address.
pub fn proxy(server: SocketAddr) -> io::Result<SocketAddr> {
    counting_proxy(server, &BYTES)
}

/// As [`proxy`], but it counts into `bytes`.
pub fn counting_proxy(server: SocketAddr, bytes: &'static AtomicUsize) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            thread::spawn(move || {
                let server = TcpStream::connect(server).ok()?;
                CONNECTIONS.fetch_add(1, Relaxed);
                thread::scope(|scope| {
                    scope.spawn(|| relay(&client, &server, bytes));
                    relay(&server, &client, bytes);
                });
                Some(CONNECTIONS.fetch_sub(1, Relaxed))
            });
        }
    });
    Ok(address)
}

fn relay(mut from: &TcpStream, mut to: &TcpStream, bytes: &AtomicUsize) {
    let mut buffer = [0; 16_384];
    while let Ok(read @ 1..) = from.read(&mut buffer)
        && to.write_all(&buffer[..read]).is_ok()
    {
        bytes.fetch_add(read, Relaxed);
    }
    // The other direction ends too.
    let _ = to.shutdown(Shutdown::Both);
}
