//! A group in which every member runs `althing serve`, on loopback.

use std::fs;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use althing::ledger::clock::system_time;
use althing::testing::{SignatureMode, TestGroup, free_ports};
use althing::{Decision, Digest, KeyAlgorithm, KeyStore, Policy, ProposalStatus, SigningKey};

use crate::program::{command, with_build};
use crate::{Outcome, output};

/// A founding has at most this many members.
const FOUNDERS: usize = 64;

/// A group of `members` members, founded now. The first `voters` have nearly all of the weight, which keeps the ledger
/// of a large group short.
pub fn group(members: usize, voters: usize) -> Outcome<TestGroup> {
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    let weight = |member| if member < voters { 1_000 } else { 1 };
    let weights: Vec<_> = (0..members.min(FOUNDERS)).map(weight).collect();
    let mut group = TestGroup::signing(signatures, Policy::default(), &weights);
    group.now = system_time();

    for present in FOUNDERS..members {
        let admission = group.add(weight(present));
        let proposal = group.propose(present % voters.min(FOUNDERS), admission);
        for voter in 0..present {
            if group.status(proposal) == ProposalStatus::Open {
                group.vote(voter, proposal, Decision::Approve)?;
            }
        }
    }
    Ok(group)
}

/// The key that a test group derives for a member.
pub fn key_of(member: usize) -> Outcome<SigningKey> {
    let seed = Digest::of(format!("althing test key {member}").as_bytes());
    Ok(SigningKey::from_seed(
        KeyAlgorithm::MlDsa44,
        seed.as_bytes(),
    )?)
}

/// Gives the installation in `dir` a member's key.
pub fn import_key(member: usize, dir: &Path) -> Outcome {
    let key = key_of(member)?;
    KeyStore::new(dir.join("keys")).import(&format!("member-{member}"), &key, None)?;
    Ok(())
}

/// An address for a server that has yet to start.
pub fn free_address() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], free_ports(1)))
}

/// A command line of another build of the program, or else of this one.
pub fn command_of(build: Option<&Path>, dir: &Path, line: &str) -> Outcome<Command> {
    let own = command(dir, line)?;
    let Some(build) = build else {
        return Ok(own);
    };
    let mut other = with_build(build, &own);
    // These variables make another build of the benchmark act as `althing` too.
    other.envs(own.get_envs().filter_map(|(name, it)| Some((name, it?))));
    Ok(other)
}

/// A member's server, stopped on drop.
pub struct Server {
    process: Child,
    address: SocketAddr,
}

impl Server {
    /// Starts a member of a [`group`] in `dir`, as a replica of `host` if given. It announces `url` to its peers.
    /// A member of this build shares its use, which another build may be too old for.
    pub fn start(
        build: Option<&Path>,
        member: usize,
        dir: &Path,
        host: Option<&Self>,
        (address, url): (SocketAddr, Option<SocketAddr>),
    ) -> Outcome<Self> {
        import_key(member, dir)?;
        if let Some(host) = host {
            let join = format!("join http://{}", host.address);
            output(&mut command_of(build, dir, &join)?)?;
        }
        let access = if host.is_some() { "open" } else { "tokens" };
        let options = match build {
            None => format!("--access {access} --share-use"),
            Some(_) => format!("--access {access}"),
        };
        Self::launch(build, dir, &options, address, url)
    }

    /// Serves the ledger in `dir`, and returns once the server listens.
    pub fn serve(
        dir: &Path,
        access: &str,
        address: SocketAddr,
        url: Option<SocketAddr>,
    ) -> Outcome<Self> {
        Self::serve_with(None, dir, access, address, url)
    }

    /// As [`serve`](Self::serve), with another build if one is given.
    pub fn serve_with(
        build: Option<&Path>,
        dir: &Path,
        access: &str,
        address: SocketAddr,
        url: Option<SocketAddr>,
    ) -> Outcome<Self> {
        Self::launch(build, dir, &format!("--access {access}"), address, url)
    }

    fn launch(
        build: Option<&Path>,
        dir: &Path,
        options: &str,
        address: SocketAddr,
        url: Option<SocketAddr>,
    ) -> Outcome<Self> {
        let mut serve = command_of(
            build,
            dir,
            &format!("serve --listen {address} {options} --json"),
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

    /// Shuts the server down gracefully, and waits for it to exit.
    pub fn shut_down(mut self) -> Outcome {
        self.signal("TERM")?;
        self.process.wait()?;
        Ok(())
    }

    pub fn pid(&self) -> u32 {
        self.process.id()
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

    /// Waits until it uses less than a tenth of a core. A new server's replay begins within the first period.
    pub fn wait_until_idle(&self) {
        const PERIOD: Duration = Duration::from_secs(5);
        loop {
            let before = self.cpu_time();
            std::thread::sleep(PERIOD);
            if self.cpu_time() - before < PERIOD / 10 {
                return;
            }
        }
    }

    /// Opens a connection for any number of requests.
    pub fn connect(&self) -> Outcome<Client> {
        let stream = TcpStream::connect(self.address)?;
        stream.set_nodelay(true)?;
        Ok(Client {
            address: self.address,
            stream: BufReader::new(stream),
        })
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = (self.process.kill(), self.process.wait());
    }
}

/// A connection to a [`Server`].
pub struct Client {
    address: SocketAddr,
    stream: BufReader<TcpStream>,
}

impl Client {
    /// Sends a request, without waiting for the response.
    pub fn send(&mut self, request: &str, headers: &str, body: &str) -> Outcome {
        let (address, length) = (self.address, body.len());
        let request = format!(
            "{request} HTTP/1.1\r\nhost: {address}\r\n{headers}content-length: {length}\r\n\r\n{body}"
        );
        Ok(self.stream.get_mut().write_all(request.as_bytes())?)
    }

    /// The body of the response to a request without a body.
    pub fn ask(&mut self, request: &str) -> Outcome<String> {
        self.send(request, "", "")?;
        self.receive()
    }

    /// The body of the next response.
    pub fn receive(&mut self) -> Outcome<String> {
        let (_, length) = self.receive_head()?;
        let mut body = vec![0; length];
        self.stream.read_exact(&mut body)?;
        Ok(String::from_utf8(body)?)
    }

    /// The status of the next response, whose body is read and thrown away.
    pub fn receive_status(&mut self) -> Outcome<u16> {
        let (status, length) = self.receive_head()?;
        io::copy(
            &mut self.stream.by_ref().take(length as u64),
            &mut io::sink(),
        )?;
        Ok(status)
    }

    /// The status and the length of the next response.
    fn receive_head(&mut self) -> Outcome<(u16, usize)> {
        let mut first = String::new();
        self.stream.read_line(&mut first)?;
        let status = first.split(' ').nth(1).ok_or("no response")?.parse()?;

        let mut length = None;
        for line in self.stream.by_ref().lines() {
            let line = line?;
            if line.is_empty() {
                break;
            }
            if let Some(stated) = line.strip_prefix("content-length: ") {
                length = Some(stated.parse()?);
            }
        }
        Ok((status, length.ok_or("a response without a length")?))
    }
}
