//! Proxies in front of the members' servers, which cut the links between chosen members as a firewall would.

use std::collections::BTreeMap;
use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;

use althing::NodeId;

/// Says whether the first member may call the second.
type Rule = fn(usize, usize) -> bool;

struct Lines {
    rule: Rule,
    /// The caller and socket of each forwarded connection, keyed by the caller's port and the called member.
    open: BTreeMap<(u16, usize), (usize, TcpStream)>,
}

/// The proxies of one group.
#[derive(Clone)]
pub struct Switchboard {
    members: Arc<Vec<String>>,
    lines: Arc<Mutex<Lines>>,
}

impl Switchboard {
    /// At first, everybody may call everybody.
    pub fn new(members: impl Iterator<Item = NodeId>) -> Self {
        Self {
            members: Arc::new(members.map(|id| id.to_string()).collect()),
            lines: Arc::new(Mutex::new(Lines {
                rule: |_, _| true,
                open: BTreeMap::new(),
            })),
        }
    }

    /// Starts a proxy for the server of `member`, and returns its address.
    pub fn add(&self, member: usize, server: SocketAddr) -> io::Result<SocketAddr> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        let this = self.clone();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let this = this.clone();
                thread::spawn(move || this.forward(&client, member, server));
            }
        });
        Ok(address)
    }

    /// Closes the connections that `rule` forbids, and leaves new ones of that kind unanswered.
    pub fn restrict(&self, rule: Rule) {
        let mut lines = self.lines();
        lines.rule = rule;
        for ((_, called), (caller, socket)) in &lines.open {
            if !rule(*caller, *called) {
                // It may have just closed by itself.
                let _ = socket.shutdown(Shutdown::Both);
            }
        }
    }

    fn lines(&self) -> MutexGuard<'_, Lines> {
        self.lines.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn forward(&self, mut client: &TcpStream, called: usize, server: SocketAddr) -> io::Result<()> {
        let (caller, start) = self.identify(client)?;
        let key = (client.peer_addr()?.port(), called);
        let mut lines = self.lines();
        if !(lines.rule)(caller, called) {
            drop(lines);
            return io::copy(&mut client, &mut io::sink()).map(drop);
        }
        lines.open.insert(key, (caller, client.try_clone()?));
        drop(lines);

        let outcome = connect_through(client, server, &start);
        self.lines().open.remove(&key);
        outcome
    }

    /// Reads a request up to the first member id in it, which identifies the sender in both polls and exchanges.
    /// Returns that member and the bytes read.
    fn identify(&self, mut client: &TcpStream) -> io::Result<(usize, Vec<u8>)> {
        let (mut start, mut buffer) = (Vec::new(), [0; 1_024]);
        while let read @ 1.. = client.read(&mut buffer)? {
            start.extend_from_slice(&buffer[..read]);
            let text = String::from_utf8_lossy(&start);
            let named = text.find("did:").map_or("", |at| &text[at..]);
            if let Some(member) = self.members.iter().position(|id| named.starts_with(id)) {
                return Ok((member, start));
            }
        }
        Err(io::ErrorKind::UnexpectedEof.into())
    }
}

/// Sends `start` to the server, and then copies in both directions until one side closes.
fn connect_through(client: &TcpStream, server: SocketAddr, start: &[u8]) -> io::Result<()> {
    let mut server = TcpStream::connect(server)?;
    server.set_nodelay(true)?;
    client.set_nodelay(true)?;
    server.write_all(start)?;
    thread::scope(|scope| {
        scope.spawn(|| copy(client, &server));
        copy(&server, client);
    });
    Ok(())
}

fn copy(mut from: &TcpStream, mut to: &TcpStream) {
    let mut buffer = [0; 32 << 10];
    while let Ok(read @ 1..) = from.read(&mut buffer)
        && to.write_all(&buffer[..read]).is_ok()
    {}
    // The other direction ends too.
    let _ = to.shutdown(Shutdown::Both);
}
