//! A PostgreSQL server of a test's own, and its standbys.

use std::env;
use std::fs;
use std::io::Write as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use althing::testing::free_ports;
use tempfile::TempDir;

/// The role of the tests.
const ROLE: &str = "althing";

/// Time that a server may take for anything.
const PATIENCE: Duration = Duration::from_secs(60);

/// The programs of a server.
struct Programs {
    dir: PathBuf,
    /// The user and group `postgres` where the tests run as root, which servers refuse.
    user: Option<(u32, u32)>,
}

impl Programs {
    fn find() -> Self {
        let is_root = tempfile::tempfile().unwrap().metadata().unwrap().uid() == 0;
        Self {
            dir: installed().expect("initdb of PostgreSQL, as Debian's package postgresql has it"),
            user: is_root.then(|| ids_of("postgres").expect("a user postgres to run a server as")),
        }
    }

    /// Runs a program that must succeed; `arguments` has a space between two.
    fn run(&self, program: &str, arguments: &str) {
        let output = self.try_run(program, arguments);
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{program} {arguments}: {error}");
    }

    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        if let Some((user, group)) = self.user {
            command.uid(user).gid(group);
        }
        command
    }

    fn try_run(&self, program: &str, arguments: &str) -> Output {
        let mut command = self.command(&self.dir.join(program));
        command
            .args(arguments.split_whitespace())
            .stdin(Stdio::null());
        command.output().unwrap()
    }

    fn give(&self, path: &Path) {
        if let Some((user, group)) = self.user {
            chown(path, Some(user), Some(group)).unwrap();
        }
    }
}

/// The directory of the newest of Debian's, or of whatever stands in the path.
fn installed() -> Option<PathBuf> {
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten();
    let mut versions: Vec<PathBuf> = versions.map(|it| it.unwrap().path().join("bin")).collect();
    versions.sort();
    let in_path = env::var_os("PATH").unwrap_or_default();
    let in_path: Vec<PathBuf> = env::split_paths(&in_path).collect();
    let mut all = versions.into_iter().rev().chain(in_path);
    all.find(|dir| dir.join("initdb").exists())
}

fn ids_of(user: &str) -> Option<(u32, u32)> {
    let users = fs::read_to_string("/etc/passwd").ok()?;
    let line = users
        .lines()
        .find(|line| line.starts_with(&format!("{user}:")))?;
    let mut ids = line.split(':').skip(2).map(|id| id.parse().ok());
    Some((ids.next()??, ids.next()??))
}

/// Servers that replicate: at the beginning the first is the primary.
pub struct PostgresCluster {
    programs: Programs,
    dir: TempDir,
    ports: Vec<u16>,
    primary: usize,
}

/// A server on its own.
pub fn start() -> PostgresCluster {
    start_with(0)
}

/// A primary that waits for any one of so many standbys.
pub fn start_with(standbys: usize) -> PostgresCluster {
    let programs = Programs::find();
    let dir = tempfile::tempdir().unwrap();
    fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o755)).unwrap();
    programs.give(dir.path());
    let cluster = PostgresCluster {
        ports: (0..=standbys).map(|_| free_ports(1)).collect(),
        programs,
        dir,
        primary: 0,
    };
    cluster.init(standbys);
    cluster
}

impl PostgresCluster {
    fn data(&self, index: usize) -> PathBuf {
        self.dir.path().join(format!("data{index}"))
    }

    fn init(&self, standbys: usize) {
        let (dir, data) = (self.dir.path().display(), self.data(0));
        let arguments = format!("-D {} -A trust -U {ROLE} --no-sync", data.display());
        self.programs.run("initdb", &arguments);
        let mut settings = format!(
            "listen_addresses = '127.0.0.1'\nunix_socket_directories = '{dir}'\n\
             wal_keep_size = 64\nlog_min_messages = fatal\n"
        );
        if standbys > 0 {
            settings.push_str("synchronous_standby_names = 'ANY 1 (*)'\n");
        }
        append(&data.join("postgresql.conf"), &settings);
        self.restart(0);
        (1..=standbys).for_each(|index| self.make_standby(index));
    }

    /// Creates a new standby that follows the primary.
    fn make_standby(&self, index: usize) {
        let (data, port) = (self.data(index), self.ports[self.primary]);
        let arguments = format!(
            "-D {} -R -X stream -c fast -h 127.0.0.1 -p {port} -U {ROLE}",
            data.display()
        );
        self.programs.run("pg_basebackup", &arguments);
        self.restart(index);
    }

    fn control(&self, index: usize, arguments: &str) {
        let data = self.data(index);
        let arguments = format!("-D {} -w {arguments}", data.display());
        self.programs.run("pg_ctl", &arguments);
    }

    /// Stops a server, which comes back with [`restart`](Self::restart).
    pub fn stop(&self, index: usize) {
        self.control(index, "-m fast stop");
    }

    pub fn restart(&self, index: usize) {
        let log = self.dir.path().join(format!("log{index}"));
        let port = self.ports[index];
        self.control(index, &format!("-l {} -o -p{port} start", log.display()));
    }

    /// A new directory, which lasts as long as the servers.
    pub fn new_dir(&self) -> PathBuf {
        tempfile::tempdir_in(self.dir.path()).unwrap().keep()
    }

    /// A command that runs as the servers' user.
    pub fn unprivileged(&self, program: &str) -> Command {
        self.programs.command(Path::new(program))
    }

    /// The primary's port.
    pub fn port(&self) -> u16 {
        self.ports[self.primary]
    }

    /// The number of Althing's sessions on the primary that meet an SQL condition.
    pub fn sessions(&self, condition: &str) -> i64 {
        let count = format!(
            "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'althing' AND {condition}"
        );
        self.client().query_one(&count, &[]).unwrap().get(0)
    }

    /// The URL of all servers, whichever is the primary.
    pub fn url(&self) -> String {
        self.url_of("althing")
    }

    /// As [`url`](Self::url), of another schema: another ledger.
    pub fn url_of(&self, schema: &str) -> String {
        let hosts = self.ports.iter().map(|port| format!("127.0.0.1:{port}"));
        let hosts: Vec<String> = hosts.collect();
        let hosts = hosts.join(",");
        format!("postgres://{ROLE}@{hosts}/postgres?schema={schema}")
    }

    /// Runs SQL as the superuser on the primary.
    pub fn sql(&self, statements: &str) {
        self.client().batch_execute(statements).unwrap();
    }

    pub fn client(&self) -> postgres::Client {
        self.client_of(ROLE)
    }

    /// A connection to the primary as a role.
    pub fn client_of(&self, role: &str) -> postgres::Client {
        let port = self.ports[self.primary];
        let url = format!("postgres://{role}@127.0.0.1:{port}/postgres");
        postgres::Client::connect(&url, postgres::NoTls).unwrap()
    }

    /// Starts the primary again with a certificate and its key.
    pub fn enable_tls(&self, certificate: &Path, key: &Path) {
        let data = self.data(self.primary);
        for (from, name) in [(certificate, "server.crt"), (key, "server.key")] {
            let to = data.join(name);
            fs::copy(from, &to).unwrap();
            fs::set_permissions(&to, fs::Permissions::from_mode(0o600)).unwrap();
            self.programs.give(&to);
        }
        append(&data.join("postgresql.conf"), "ssl = on\n");
        self.stop(self.primary);
        self.restart(self.primary);
    }

    /// Kills the primary with all its processes, promotes the standby that is furthest on, and puts a new
    /// standby in the place of the dead one.
    pub fn fail_over(&mut self) {
        let dead = self.primary;
        self.kill(dead);
        let mut standbys: Vec<usize> = (0..self.ports.len()).filter(|it| *it != dead).collect();
        standbys.sort_by_key(|index| self.received(*index));
        self.primary = standbys.pop().unwrap();
        self.control(self.primary, "promote");
        let port = self.ports[self.primary];
        let settings = format!("primary_conninfo = 'user={ROLE} host=127.0.0.1 port={port}'\n");
        for index in standbys {
            append(&self.data(index).join("postgresql.auto.conf"), &settings);
            self.control(index, "reload");
        }
        fs::remove_dir_all(self.data(dead)).unwrap();
        self.make_standby(dead);
    }

    /// Stops all of the primary's processes until the result is dropped. Its port still accepts connections.
    pub fn freeze(&self) -> Frozen {
        let frozen = Frozen(self.processes(self.primary));
        // A child may have ended by itself.
        drop(Command::new("kill").arg("-STOP").args(&frozen.0).output());
        frozen
    }

    /// Makes a standby the primary, which then waits for no other standby.
    pub fn promote(&mut self, index: usize) {
        let settings = self.data(index).join("postgresql.auto.conf");
        append(&settings, "synchronous_standby_names = ''\n");
        self.control(index, "reload");
        self.control(index, "promote");
        self.primary = index;
    }

    /// Holds the ledger's write lock until the result is dropped, as a paused writer would.
    pub fn hold_write_lock(&self) -> postgres::Client {
        let mut client = self.client();
        let lock = "SELECT pg_advisory_lock(hashtextextended('althing turn althing', 0))";
        client.batch_execute(lock).unwrap();
        client
    }

    /// The process id of a server, and then those of its children.
    fn processes(&self, index: usize) -> Vec<String> {
        let pid = fs::read_to_string(self.data(index).join("postmaster.pid")).unwrap();
        let pid = pid.lines().next().unwrap();
        let children = Command::new("pgrep").args(["-P", pid]).output().unwrap();
        let children = String::from_utf8(children.stdout).unwrap();
        let all = std::iter::once(pid).chain(children.split_whitespace());
        all.map(str::to_owned).collect()
    }

    /// `kill -9` for the server and whatever it started.
    fn kill(&self, index: usize) {
        let all = self.processes(index);
        let pid = all[0].as_str();
        // A child may have ended by itself.
        drop(Command::new("kill").arg("-9").args(&all).output());
        let end = Instant::now() + PATIENCE;
        let probe = || Command::new("kill").args(["-0", pid]).output().unwrap();
        while probe().status.success() && Instant::now() < end {
            thread::sleep(Duration::from_millis(5));
        }
    }

    /// Returns how far a standby has come, in bytes.
    fn received(&self, index: usize) -> i64 {
        let url = format!("postgres://{ROLE}@127.0.0.1:{}/postgres", self.ports[index]);
        let mut client = postgres::Client::connect(&url, postgres::NoTls).unwrap();
        let query = "SELECT (pg_last_wal_receive_lsn() - '0/0')::bigint";
        client.query_one(query, &[]).unwrap().get(0)
    }
}

/// The processes of a frozen server.
pub struct Frozen(Vec<String>);

impl Drop for Frozen {
    fn drop(&mut self) {
        drop(Command::new("kill").arg("-CONT").args(&self.0).output());
    }
}

impl Drop for PostgresCluster {
    fn drop(&mut self) {
        for index in 0..self.ports.len() {
            let arguments = format!("-D {} -m immediate stop", self.data(index).display());
            self.programs.try_run("pg_ctl", &arguments);
        }
    }
}

fn append(file: &Path, text: &str) {
    let mut file = fs::OpenOptions::new().append(true).open(file).unwrap();
    file.write_all(text.as_bytes()).unwrap();
}
