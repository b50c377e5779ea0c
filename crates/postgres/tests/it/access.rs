//! The one who may do what, and who can read along.

use std::fs;
use std::io::ErrorKind;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::thread;

use althing::storage::{EntryStore as _, LockTimeout, Upstream as _};
use althing::testing::stores::{batch, fill};
use postgres::error::SqlState;

use crate::pooler::failure;
use crate::server;
use crate::store::{copy, table};

/// The roles as the documentation makes them, with the right to connect.
pub fn documented_roles() -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/guides/postgresql.md");
    let text = fs::read_to_string(path).unwrap();
    let (_, behind) = text.split_once("```sql\n").unwrap();
    let (roles, _) = behind.split_once("```").unwrap();
    format!("{roles} ALTER ROLE althing_writer LOGIN; ALTER ROLE althing_reader LOGIN")
}

#[test]
fn a_role_that_may_not_read_pg_settings_still_reads_and_writes() {
    let cluster = server::start();
    let head = *copy(&cluster).head();
    cluster.sql(&documented_roles());
    cluster.sql("REVOKE ALL ON pg_settings FROM PUBLIC");
    cluster.sql("REVOKE ALL ON FUNCTION pg_show_all_settings FROM PUBLIC");

    let writer = table(&cluster.url().replace("//althing@", "//althing_writer@"));
    writer.check().unwrap();
    writer.take_turn(LockTimeout::default()).unwrap();
    writer.append(&batch(&head, 1)).unwrap();
}

#[test]
fn the_documented_roles_may_do_what_they_need_and_no_more() {
    let cluster = server::start();
    let mut ledger = copy(&cluster);
    fill(&mut ledger, &[2]);
    cluster.sql(&documented_roles());
    let table_of = |role: &str| table(&cluster.url().replace("//althing@", &format!("//{role}@")));
    let (writer, reader) = (table_of("althing_writer"), table_of("althing_reader"));
    let next = batch(ledger.head(), 1);
    writer.check().unwrap();
    reader.check().unwrap();
    assert_eq!(reader.append(&next).unwrap_err().code(), "ledger.io");
    writer.append(&next).unwrap();
    let changes = [
        "UPDATE althing.batches SET lines = 'x'",
        "DELETE FROM althing.batches",
        "TRUNCATE althing.batches",
        "ALTER TABLE althing.batches DISABLE TRIGGER ALL",
        "DROP TABLE althing.batches",
        "DROP TRIGGER continue_head ON althing.batches",
        "INSERT INTO althing.format (version) VALUES (9)",
    ];
    // The owner could take the triggers away; while they are there, they hold for it, too.
    let cases = [("althing_writer", 7), ("althing_reader", 7), ("althing", 3)];
    for (role, refused) in cases {
        let mut client = cluster.client_of(role);
        for change in &changes[..refused] {
            let error = client.batch_execute(change).unwrap_err();
            let code = error.code();
            assert_eq!(
                code,
                Some(&SqlState::INSUFFICIENT_PRIVILEGE),
                "{role}: {change}: {error}"
            );
        }
    }
}

/// An authority, and a certificate of its own for `localhost`.
pub fn certify(dir: &Path) {
    fs::write(dir.join("names"), "subjectAltName=DNS:localhost\n").unwrap();
    let new = "req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout";
    for arguments in [
        format!("{new} ca.key -x509 -out ca.pem -days 3650 -subj /CN=ca"),
        format!("{new} server.key -out server.csr -subj /CN=localhost"),
        "x509 -req -in server.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 3650 \
         -extfile names -out server.pem"
            .to_owned(),
    ] {
        let mut openssl = Command::new("openssl");
        openssl.current_dir(dir).args(arguments.split_whitespace());
        let output = openssl.output().unwrap();
        assert!(output.status.success(), "openssl {arguments}: {output:?}");
    }
}

#[test]
fn a_server_is_believed_by_its_certificate_and_name() {
    let cluster = server::start();
    let (ours, other) = (cluster.new_dir(), cluster.new_dir());
    certify(&ours);
    certify(&other);
    cluster.enable_tls(&ours.join("server.pem"), &ours.join("server.key"));
    let url_at = |host: &str, dir: &Path, mode: &str| {
        let url = cluster.url().replace("127.0.0.1", host);
        let ca = dir.join("ca.pem");
        format!("{url}&sslmode={mode}&sslrootcert={}", ca.display())
    };
    let good = table(&url_at("localhost", &ours, "verify-full"));
    good.set_up().unwrap();
    let is_encrypted = "SELECT bool_and(ssl) FROM pg_stat_ssl JOIN pg_stat_activity USING (pid)
                        WHERE application_name = 'althing'";
    let encrypted = cluster.client().query_one(is_encrypted, &[]).unwrap();
    assert!(encrypted.get::<_, bool>(0));
    // Another name, and another authority.
    for (host, dir, mode) in [
        ("127.0.0.1", &ours, "require"),
        ("localhost", &other, "require"),
        ("localhost", &other, "verify-ca"),
    ] {
        let error = failure(&url_at(host, dir, mode));
        assert_eq!(error.kind(), ErrorKind::PermissionDenied, "{error}");
        assert!(
            error.to_string().contains("certificate"),
            "{host} {mode}: {error}"
        );
    }
}

/// PostgreSQL has direct TLS only from version 17 on, so this reads the greeting that such a server would check.
#[test]
fn a_direct_handshake_names_the_protocol() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let server = thread::spawn(move || {
        let mut acceptor = rustls::server::Acceptor::default();
        let (mut socket, _) = listener.accept().unwrap();
        loop {
            assert!(acceptor.read_tls(&mut socket).unwrap() > 0);
            if let Some(accepted) = acceptor.accept().unwrap() {
                let protocols = accepted.client_hello().alpn();
                return Vec::from_iter(protocols.into_iter().flatten().map(<[u8]>::to_vec));
            }
        }
    });
    failure(&format!(
        "postgres://althing@127.0.0.1:{port}/db?sslmode=require&sslnegotiation=direct"
    ));
    assert_eq!(server.join().unwrap(), [b"postgresql"]);
}

#[test]
fn a_schema_of_a_later_program_is_left_alone() {
    let cluster = server::start();
    copy(&cluster);
    cluster.sql("INSERT INTO althing.format (version) VALUES (99)");
    let said = table(&cluster.url()).check().unwrap_err().to_string();
    assert!(said.contains("has version 99"), "{said}");
}
