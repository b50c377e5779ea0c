//! A move or an import that fails allows nothing new, stops nothing, and can be repeated.

use std::path::{Path, PathBuf};

use super::{assert_has_local_data, found, ok, run};
use crate::server::{self, PostgresCluster};
use crate::store::table;
use althing::storage::Upstream as _;

/// A host in the directory `old`, with one model of each name.
fn host(cluster: &PostgresCluster) -> PathBuf {
    let home = cluster.new_dir();
    found(&home, "old");
    for model in ["allowed", "blocked", "revoked"] {
        ok(
            &home,
            "old",
            &format!("propose authorize-model {model} --title T --approve"),
        );
    }
    ok(
        &home,
        "old",
        "propose revoke-model revoked --title T --approve",
    );
    ok(&home, "old", "block blocked");
    home
}

fn allowed(home: &Path, url: &str, options: &str) -> Vec<&'static str> {
    let mut models = vec!["allowed", "blocked", "revoked"];
    models.retain(|model| {
        run(home, url, &format!("check {model}{options}"))
            .status
            .success()
    });
    models
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_move_that_fails_at_a_row_or_at_the_commit_allows_nothing_and_can_be_repeated() {
    let cluster = server::start();
    let url = cluster.url();
    let old = host(&cluster);
    ok(&old, "old", "backup final.tar.gz --final --with-keys");
    let restore = format!("restore {} --moved", old.join("final.tar.gz").display());
    let home = cluster.new_dir();

    table(&url).set_up().unwrap();
    for time in ["IMMEDIATE", "DEFERRED"] {
        cluster.sql(&format!(
            "CREATE CONSTRAINT TRIGGER fail AFTER INSERT ON althing.batches INITIALLY {time} FOR EACH ROW
             WHEN (position('revoke' IN NEW.lines) > 0) EXECUTE FUNCTION althing.refuse_change()"
        ));
        assert!(!run(&home, &url, &restore).status.success());
        assert!(!run(&home, &url, "status").status.success());
        assert!(allowed(&home, &url, "").is_empty());
        cluster.sql("DROP TRIGGER fail ON althing.batches");
    }

    ok(&home, &url, &restore);
    assert_eq!(allowed(&home, &url, ""), ["allowed"]);
    assert_has_local_data(&home, &url);
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_refused_import_or_final_backup_stops_no_model() {
    let cluster = server::start();
    let url = cluster.url();
    let home = cluster.new_dir();
    found(&home, &url);
    ok(
        &home,
        &url,
        "propose authorize-model blocked --title T --approve",
    );

    let machine = cluster.new_dir();
    let import = format!("import {}", host(&cluster).join("old").display());
    assert!(!run(&machine, &url, &import).status.success());
    ok(&machine, &url, "check blocked");

    for file in ["missing/final.tar.gz", "missing/", &"long".repeat(100)] {
        assert!(
            !run(&home, &url, &format!("backup {file} --final"))
                .status
                .success()
        );
        ok(&home, &url, "check blocked");
    }
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_cache_allows_nothing_until_it_has_once_been_complete() {
    let cluster = server::start();
    let url = cluster.url();
    ok(&host(&cluster), &url, "import old");
    let machine = cluster.new_dir();

    // The first read ends at the last row.
    let shift = |by: i32| {
        cluster.sql(&format!(
            "SET session_replication_role = replica;
             UPDATE althing.batches SET last = last + {by} WHERE first = (SELECT max(first) FROM althing.batches)"
        ));
    };
    shift(1);
    assert!(allowed(&machine, &url, "").is_empty());
    assert!(allowed(&machine, &url, " --offline").is_empty());

    shift(-1);
    assert_eq!(allowed(&machine, &url, ""), ["allowed", "blocked"]);
    assert_eq!(
        allowed(&machine, &url, " --offline"),
        ["allowed", "blocked"]
    );
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn an_election_that_is_won_at_once_reaches_the_database() {
    let cluster = server::start();
    let url = cluster.url();
    let home = cluster.new_dir();
    found(&home, &url);
    ok(&home, &url, "host stand --url http://127.0.0.1:1");

    ok(
        &home,
        &url,
        "propose authorize-model allowed --title T --approve",
    );
    assert_eq!(allowed(&cluster.new_dir(), &url, ""), ["allowed"]);
}
