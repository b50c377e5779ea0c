//! A real PgBouncer, which reports refused logins and outages with the same code.

use std::fs;
use std::io::ErrorKind;
use std::net::TcpStream;
use std::process::{Child, Stdio};

use althing::storage::{Upstream as _, UpstreamError};
use althing::testing::free_ports;

use crate::server::{self, PostgresCluster};
use crate::store::table;
use crate::support::waiting::eventually;
use crate::waiting::assert_idle_timeouts;

struct Pooler {
    process: Child,
    port: u16,
}

impl Pooler {
    /// It knows the roles `althing`, `barred` and `dropped`, each with the password `right`.
    fn start(cluster: &PostgresCluster, setting: &str) -> Self {
        let port = free_ports(1);
        let dir = cluster.new_dir();
        let users = ["althing", "barred", "dropped"].map(|role| format!("\"{role}\" \"right\"\n"));
        fs::write(dir.join("users"), users.concat()).unwrap();
        let settings = format!(
            "[databases]\npostgres = host=127.0.0.1 port={}\n\
             [pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\n\
             auth_file = users\n{setting}\n",
            cluster.port()
        );
        fs::write(dir.join("pooler.ini"), settings).unwrap();

        let mut command = cluster.unprivileged("pgbouncer");
        command
            .arg("pooler.ini")
            .current_dir(dir)
            .stderr(Stdio::null());
        let process = command.spawn().expect("pgbouncer on the PATH");
        let pooler = Self { process, port };
        eventually(|| TcpStream::connect(("127.0.0.1", port)).is_ok());
        pooler
    }

    fn url(&self, login: &str, database: &str) -> String {
        format!("postgres://{login}@127.0.0.1:{}/{database}", self.port)
    }
}

impl Drop for Pooler {
    fn drop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}

/// Why a new connection fails. `PermissionDenied` makes grants unavailable, and any other kind is an outage.
pub fn failure(url: &str) -> std::io::Error {
    match table(url).check() {
        Err(UpstreamError::Failed { source, .. }) => source,
        other => panic!("{url}: {other:?}"),
    }
}

#[test]
fn a_login_that_the_pooler_or_its_server_refuses_is_not_an_outage() {
    let cluster = server::start();
    cluster.sql("CREATE ROLE barred NOLOGIN");
    for method in ["scram-sha-256", "md5"] {
        let pooler = Pooler::start(&cluster, &format!("auth_type = {method}"));
        table(&pooler.url("althing:right", "postgres"))
            .set_up()
            .unwrap();
        for (login, database) in [
            ("althing:wrong", "postgres"),
            ("stranger:right", "postgres"),
            ("barred:right", "postgres"),
            ("dropped:right", "postgres"),
            ("althing:right", "elsewhere"),
            ("althing:right", "pgbouncer"),
        ] {
            let error = failure(&pooler.url(login, database));
            assert_eq!(
                error.kind(),
                ErrorKind::PermissionDenied,
                "{method} {login}: {error}"
            );
        }
    }
}

#[test]
fn a_pooler_that_is_full_or_has_lost_its_server_is_an_outage() {
    let cluster = server::start();
    let pooler = Pooler::start(&cluster, "max_client_conn = 1");
    let url = pooler.url("althing:right", "postgres");
    let connected = table(&url);
    eventually(|| connected.set_up().is_ok());
    let full = failure(&url);
    assert!(full.to_string().contains("max_client_conn"), "{full}");
    assert_eq!(full.kind(), ErrorKind::Other);

    drop(connected);
    cluster.stop(0);
    // Only the first client waits for the server. The pooler turns the next one away.
    for _ in 0..2 {
        let error = failure(&url);
        assert_eq!(error.kind(), ErrorKind::Other, "{error}");
    }
}

#[test]
fn a_session_through_the_pooler_gets_an_idle_timeout_with_the_lock() {
    let cluster = server::start();
    let pooler = Pooler::start(&cluster, "pool_mode = session");
    let url = pooler.url("althing:right", "postgres");
    assert_idle_timeouts(&cluster, &url, "20s", "0");
}
