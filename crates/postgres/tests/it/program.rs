//! The `althing` program against a real server. `.ci/postgres` builds it and names it in `ALTHING_PROGRAM`.

mod moves;
mod stops;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use althing::Digest;
use althing::chain::verify::{DatedHead, VerifyError};
use althing::internal::batches::BatchAssembler;
use althing::storage::Upstream as _;

use crate::access::certify;
use crate::server;
use crate::store::table;

fn run(home: &Path, ledger: &str, line: &str) -> Output {
    command(home, ledger, line).output().unwrap()
}

fn command(home: &Path, ledger: &str, line: &str) -> Command {
    let input = home.join("input");
    fs::write(&input, r#"{"request":"r-17","user":"patient-1"}"#).unwrap();
    let mut command = Command::new(std::env::var_os("ALTHING_PROGRAM").unwrap());
    command
        .args(line.split(' '))
        .args(["--ledger", ledger, "--state", "state"])
        .env_clear()
        .env("HOME", home)
        .env("SSL_CERT_FILE", home.join("ca.pem"))
        .current_dir(home)
        .stdin(fs::File::open(input).unwrap());
    command
}

/// Returns both output streams of a command that must succeed.
#[track_caller]
fn ok(home: &Path, ledger: &str, line: &str) -> String {
    let output = run(home, ledger, line);
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

fn found(home: &Path, ledger: &str) {
    for line in [
        "key new ada",
        "init --name Clinics --founder ada",
        "token create dashboard --scope read",
        "record prediction --subject urn:model:m --person user",
    ] {
        ok(home, ledger, line);
    }
}

#[track_caller]
fn assert_has_local_data(home: &Path, url: &str) {
    assert!(ok(home, url, "token list").contains("dashboard"));
    assert!(ok(home, url, "records find --person patient-1").contains("r-17"));
}

/// Where earlier releases kept the local data for a URL.
fn released_dir(home: &Path, url: &str) -> PathBuf {
    fs::create_dir_all(home.join("state/copies")).unwrap();
    home.join(format!(
        "state/copies/{}",
        Digest::of(table(url).name().as_bytes())
    ))
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_wrapper_hides_the_password_only_if_its_own_ledger_is_in_the_database() {
    let cluster = server::start();
    for (ledger, is_inherited) in [(cluster.url(), false), ("ledger".to_owned(), true)] {
        let home = cluster.new_dir();
        found(&home, &ledger);
        for kind in ["model", "agent"] {
            ok(
                &home,
                &ledger,
                &format!("propose authorize-{kind} m --title T --approve"),
            );
        }

        for line in ["run urn:model:m", "mcp urn:agent:m"] {
            let file = home.join(line);
            let mut wrapper = command(&home, &ledger, line);
            wrapper
                .args(["--", "/bin/sh", "-c", "export -p > \"$0\""])
                .arg(&file);
            let output = wrapper.env("PGPASSWORD", "secret").output().unwrap();
            let environment = fs::read_to_string(file).unwrap_or_else(|_| panic!("{output:?}"));
            assert_eq!(
                environment.contains("PGPASSWORD"),
                is_inherited,
                "{environment}"
            );
        }
    }
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn local_data_follows_the_ledger_not_the_url() {
    let cluster = server::start();
    let (home, url) = (cluster.new_dir(), cluster.url());
    found(&home, &url);
    let renamed = url.replace("127.0.0.1", "localhost");
    assert_has_local_data(&home, &renamed);
    ok(&home, &renamed, "verify --forget");
    assert_has_local_data(&home, &url);

    // Another ledger at a known URL is refused, and once accepted inherits nothing.
    cluster.sql("ALTER SCHEMA althing RENAME TO moved");
    found(&cluster.new_dir(), &url);
    assert_eq!(run(&home, &url, "token list").status.code(), Some(10));
    ok(&home, &url, "verify --forget");
    let listed = ok(&home, &url, "token list --json");
    assert!(listed.contains(r#""tokens":[]"#), "{listed}");
    assert_has_local_data(&home, &cluster.url_of("moved"));
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn local_data_is_backed_up_under_load_and_restored_beside_its_database() {
    let cluster = server::start();
    let (home, url) = (cluster.new_dir(), cluster.url());
    found(&home, &url);
    let restored = cluster.new_dir();
    let archive = restored.join("backup.tar.gz");
    let work = |number: u32| {
        let line = format!("propose authorize-model m{number} --title T --approve --wait 60");
        ok(&home, &url, &line);
        ok(&home, &url, "record prediction --subject m0 --wait 60");
    };
    std::thread::scope(|scope| {
        scope.spawn(|| (0..3).for_each(work));
        let line = format!("backup {} --with-keys", archive.display());
        ok(&home, &url, &line);
    });
    work(3);
    ok(&home, &url, "records anchor");
    ok(&home, &url, "propose revoke-model m0 --title T --approve");
    fs::remove_dir_all(&home).unwrap();

    let other = cluster.url_of("other");
    found(&cluster.new_dir(), &other);
    let refused = run(&restored, &other, "restore backup.tar.gz");
    assert_eq!(refused.status.code(), Some(12), "{refused:?}");

    ok(&restored, &url, "restore backup.tar.gz");
    assert_eq!(run(&restored, &url, "check m0").status.code(), Some(3));
    assert_has_local_data(&restored, &url);
    ok(&restored, &url, "verify");
    ok(&restored, &url, "records verify");
    let status = run(&restored, &url, "status --json").stdout;
    let status: serde_json::Value = serde_json::from_slice(&status).unwrap();
    assert!(
        status["completeness"]["lost"].as_u64() > Some(0),
        "{status}"
    );
    ok(&restored, &url, "records anchor");
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn directories_named_after_a_url_are_migrated() {
    let cluster = server::start();
    let (home, url) = (cluster.new_dir(), cluster.url());
    let renamed = url.replace("127.0.0.1", "localhost");
    let released = released_dir(&home, &url);
    found(&home, released.to_str().unwrap());
    ok(
        &cluster.new_dir(),
        &url,
        &format!("import {}", released.display()),
    );
    assert_has_local_data(&home, &renamed);
    assert_has_local_data(&home, &url);
    assert!(released.is_symlink() && released.join("tokens.json").exists());

    // Two record chains can't be merged, so a URL with data of its own keeps it.
    cluster.sql("CREATE ROLE other SUPERUSER LOGIN");
    let other = url.replace("//althing@", "//other@");
    let second = released_dir(&home, &other);
    ok(
        &home,
        &url,
        &format!("export --format segments {}", second.display()),
    );
    ok(
        &home,
        second.to_str().unwrap(),
        "token create second --scope read",
    );
    let listed = ok(&home, &other, "token list");
    assert!(
        listed.contains("second") && listed.contains("warning"),
        "{listed}"
    );
    assert_has_local_data(&home, &url);
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn root_certificates_come_from_the_system_or_a_percent_encoded_path() {
    let cluster = server::start();
    let (home, stranger) = (cluster.new_dir(), cluster.new_dir());
    certify(&home);
    certify(&stranger);
    cluster.enable_tls(&home.join("server.pem"), &home.join("server.key"));
    let url = cluster.url().replace("127.0.0.1", "localhost");
    found(&home, &url);
    fs::copy(home.join("ca.pem"), home.join("our ca.pem")).unwrap();
    for roots in ["system", ".%2Four%20ca.pem"] {
        ok(
            &home,
            &format!("{url}&sslmode=verify-full&sslrootcert={roots}"),
            "verify",
        );
    }
    let refused = run(
        &stranger,
        &format!("{url}&sslrootcert=system"),
        "node list --wait 0",
    );
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(said.contains("certificate"), "{said}");
    assert!(said.contains("sslrootcert=FILE"), "{said}");
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_first_release_database_is_read_and_migrated_but_not_written() {
    let cluster = server::start();
    let (home, url) = (cluster.new_dir(), cluster.url());
    let segment = "ledger/00000000000000000001.jsonl";
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../tests/golden/first-release/installation/old");
    let ledger = fs::read(fixture.join(segment)).unwrap();
    let database = table(&url);
    database.set_up().unwrap();
    let mut batches = BatchAssembler::after(DatedHead::default());
    for line in ledger.trim_ascii_end().split(|byte| *byte == b'\n') {
        if let Some(batch) = batches.push(line, |_| Ok::<_, VerifyError>(())).unwrap() {
            database.append(&batch).unwrap();
        }
    }
    // That release had the same `batches`, and another name for this table.
    cluster.sql("ALTER TABLE althing.format RENAME TO migrations");

    assert!(ok(&home, &url, "verify").contains("not recomputed"));
    for line in [
        "check urn:agent:scheduler --kind agent",
        "init --name X --founder ada",
    ] {
        let refused = run(&home, &url, line);
        assert!(
            String::from_utf8_lossy(&refused.stderr).contains("ledger.first-release"),
            "{refused:?}"
        );
    }
    ok(&home, "new", &format!("migrate {url} --out new"));
    assert!(fs::read(home.join("new/first-release").join(segment)).unwrap() == ledger);
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_role_founds_a_group_in_a_schema_that_was_made_for_it() {
    let cluster = server::start();
    cluster.sql(
        "CREATE ROLE app LOGIN; CREATE SCHEMA owned AUTHORIZATION app;
         CREATE SCHEMA granted; GRANT USAGE, CREATE ON SCHEMA granted TO app",
    );
    for schema in ["owned", "granted"] {
        let home = cluster.new_dir();
        let url = cluster.url_of(schema).replace("//althing@", "//app@");
        found(&home, &url);
        ok(&home, &url, "verify");
    }
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_setting_that_asks_for_tls_in_vain_gets_one_warning() {
    let cluster = server::start();
    let home = cluster.new_dir();
    certify(&home);
    cluster.enable_tls(&home.join("server.pem"), &home.join("server.key"));
    let url = cluster.url().replace("127.0.0.1", "localhost");
    found(&home, &url);

    let tls = "&sslmode=verify-full&sslrootcert=ca.pem";
    for (options, name, value, warnings) in [
        ("", "PGSSLMODE", "verify-full", 1),
        ("", "PGSSLMODE", "disable", 0),
        ("", "PGREQUIRESSL", "1", 1),
        ("", "PGSSLROOTCERT", "ca.pem", 1),
        ("&sslrootcert=ca.pem", "PGSSLMODE", "", 1),
        ("&sslmode=prefer", "PGSSLMODE", "require", 1),
        (tls, "PGSSLMODE", "require", 0),
        (tls, "PGSSLROOTCERT", "ca.pem", 0),
        (tls, "PGCHANNELBINDING", "require", 1),
        (tls, "PGSSLCRL", "revoked.pem", 1),
    ] {
        let mut verify = command(&home, &format!("{url}{options}"), "verify");
        let output = verify.env(name, value).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let said = String::from_utf8_lossy(&output.stderr);
        let count = said.matches("is ignored").count();
        assert_eq!(count, warnings, "{options} {name}={value}: {said}");
    }
}
