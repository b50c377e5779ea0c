//! A group in which every member runs `althing serve`, on loopback.

use std::fs;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use althing::ledger::clock::system_time;
use althing::testing::{SignatureMode, TestGroup, free_ports};
use althing::{Digest, KeyAlgorithm, KeyStore, Policy, SigningKey};

use crate::program::command;
use crate::{Outcome, output};

/// A group of so many members, founded now.
pub fn group(members: usize) -> TestGroup {
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    let mut group = TestGroup::signing(signatures, Policy::default(), &vec![1; members]);
    group.now = system_time();
    group
}

/// An address for a server that has yet to start.
pub fn free_address() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], free_ports(1)))
}

/// A member's server, stopped on drop.
pub struct Server {
    process: Child,
    address: SocketAddr,
}

impl Server {
    /// Starts a member of a [`group`] in `dir`, as a replica of `host` if there is one. It announces `url` to its peers.
    pub fn start(
        member: usize,
        dir: &Path,
        host: Option<&Self>,
        (address, url): (SocketAddr, Option<SocketAddr>),
    ) -> Outcome<Self> {
        let seed = Digest::of(format!("althing test key {member}").as_bytes());
        let key = SigningKey::from_seed(KeyAlgorithm::MlDsa44, seed.as_bytes())?;
        KeyStore::new(dir.join("keys")).import("member", &key, None)?;
        if let Some(host) = host {
            output(&mut command(dir, &format!("join http://{}", host.address))?)?;
        }
        let access = if host.is_some() { "open" } else { "tokens" };
        Self::serve(dir, access, address, url)
    }

    /// Serves the ledger in `dir`, and returns once the server listens.
    pub fn serve(
        dir: &Path,
        access: &str,
        address: SocketAddr,
        url: Option<SocketAddr>,
    ) -> Outcome<Self> {
        let mut serve = command(
            dir,
            &format!("serve --listen {address} --access {access} --json"),
        )?;
        serve.args(url.map(|url| format!("--url=http://{url}")));
        let process = serve.stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
        let (mut server, mut report) = (Self { process, address }, String::new());
        BufReader::new(server.process.stdout.as_mut().ok_or("no output")?)
            .read_line(&mut report)?;
        if !report.contains("http://") {
            return Err(format!("the server did not start: {report}").into());
        }
        Ok(server)
    }

    /// Lets it end in order.
    pub fn shut_down(mut self) -> Outcome {
        self.signal("TERM")?;
        self.process.wait()?;
        Ok(())
    }

    /// Sends the process a signal, such as `STOP`.
    pub fn signal(&self, name: &str) -> Outcome {
        output(Command::new("sh").args(["-c", &format!("kill -{name} {}", self.process.id())]))
            .map(drop)
    }

    /// The CPU time that it has used, in the kernel's ticks of 10 ms. It is zero outside Linux.
    pub fn cpu_time(&self) -> Duration {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.process.id()));
        let stat = stat.unwrap_or_default();
        let after_name = stat.rsplit(')').next().unwrap_or_default();
        let user_and_system = after_name.split_whitespace().skip(11).take(2);
        let ticks = user_and_system.filter_map(|ticks| ticks.parse::<u64>().ok());
        Duration::from_millis(10 * ticks.sum::<u64>())
    }

    /// Sends a request, and returns the connection on which the response will come.
    pub fn send(&self, request: &str, headers: &str, body: &str) -> Outcome<TcpStream> {
        let (address, length) = (self.address, body.len());
        let request = format!(
            "{request} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n{headers}content-length: {length}\r\n\r\n{body}"
        );
        let mut stream = TcpStream::connect(address)?;
        stream.write_all(request.as_bytes())?;
        Ok(stream)
    }

    /// The whole response to a request without a body.
    pub fn ask(&self, request: &str) -> Outcome<String> {
        Ok(io::read_to_string(self.send(request, "", "")?)?)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = (self.process.kill(), self.process.wait());
    }
}
