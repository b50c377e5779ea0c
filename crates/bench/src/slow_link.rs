//! A proxy that lists the requests to a server, and can hold each of them back or refuse them all.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::Duration;

use crate::Outcome;

pub struct SlowLink {
    listener: TcpListener,
    tap: Tap,
    requests: Receiver<String>,
}

/// What the connections share.
#[derive(Clone)]
struct Tap {
    delay_millis: Arc<AtomicU64>,
    is_dead: Arc<AtomicBool>,
    requests: Sender<String>,
}

impl SlowLink {
    pub fn new() -> Outcome<Self> {
        let (sender, requests) = channel();
        Ok(Self {
            listener: TcpListener::bind("127.0.0.1:0")?,
            tap: Tap {
                delay_millis: Arc::default(),
                is_dead: Arc::default(),
                requests: sender,
            },
            requests,
        })
    }

    pub fn address(&self) -> Outcome<SocketAddr> {
        Ok(self.listener.local_addr()?)
    }

    /// Starts to pass requests on to `server`, and returns the proxy's address.
    pub fn lead_to(&self, server: SocketAddr) -> Outcome<SocketAddr> {
        let listener = self.listener.try_clone()?;
        let tap = self.tap.clone();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let tap = tap.clone();
                thread::spawn(move || tap.serve(&client, server));
            }
        });
        self.address()
    }

    pub fn set_delay(&self, millis: u64) {
        self.tap.delay_millis.store(millis, Relaxed);
    }

    /// Makes the proxy close each new connection at once.
    pub fn set_dead(&self, is_dead: bool) {
        self.tap.is_dead.store(is_dead, Relaxed);
    }

    /// The first line of each request since the last call.
    pub fn take_requests(&self) -> Vec<String> {
        self.requests.try_iter().collect()
    }
}

impl Tap {
    fn serve(&self, client: &TcpStream, server: SocketAddr) -> Outcome {
        if self.is_dead.load(Relaxed) {
            return Ok(());
        }
        let server = TcpStream::connect(server)?;
        client.set_nodelay(true)?;
        server.set_nodelay(true)?;
        thread::scope(|scope| {
            scope.spawn(|| {
                let copied = io::copy(&mut &server, &mut &*client);
                client.shutdown(Shutdown::Both).and(copied)
            });
            let passed = self.pass_requests(client, &server);
            server.shutdown(Shutdown::Both)?;
            passed
        })
    }

    fn pass_requests(&self, mut client: &TcpStream, mut server: &TcpStream) -> Outcome {
        let mut buffer = [0; 16_384];
        while let read @ 1.. = client.read(&mut buffer)? {
            let part = &buffer[..read];
            // A client waits for each reply, so a request always begins a read.
            if part.starts_with(b"GET /") || part.starts_with(b"POST /") {
                let text = String::from_utf8_lossy(part);
                self.requests.send(text.lines().take(1).collect())?;
                thread::sleep(Duration::from_millis(self.delay_millis.load(Relaxed)));
            }
            server.write_all(part)?;
        }
        Ok(())
    }
}
