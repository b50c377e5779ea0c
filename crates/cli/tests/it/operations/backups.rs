//! Hard-link backups, as `cp -al` makes them.

use std::fs;
use std::path::Path;

use super::{await_check, contents, decide, propose, recent_group, replica_of, token};
use crate::harness::{Place, TRIAGE};
use crate::server::Server;

fn link_all(place: &Place, backup: &Path) {
    for path in contents(place.dir.path()).keys() {
        let link = backup.join(path.strip_prefix(place.dir.path()).unwrap());
        fs::create_dir_all(link.parent().unwrap()).unwrap();
        // A running server's temporary files come and go.
        let linked = fs::hard_link(path, link);
        assert!(linked.is_ok() || path.to_string_lossy().contains("tmp"));
    }
}

#[test]
fn a_revocation_reaches_a_replica_after_both_machines_were_backed_up() {
    let host = recent_group();
    decide(&host, &format!("authorize-model {TRIAGE}"));
    let server = Server::start(&host, "--sign-as ada");
    let secret = token(&host, "--scope sign --member ada");
    let replica = replica_of(&host, &server);
    await_check(&replica, "", 0);
    let backup = tempfile::tempdir().unwrap();
    link_all(&host, &backup.path().join("host"));
    link_all(&replica, &backup.path().join("replica"));

    assert_eq!(propose(&server, &secret, "other").0, 200);
    decide(&host, &format!("revoke-model {TRIAGE}"));
    await_check(&replica, "", 3);
}

#[test]
fn no_command_changes_a_backup() {
    let place = Place::founded();
    let work = |round: u32| {
        place.pass(&format!("authorize-model urn:model:m{round}"));
        place.ok("token create test --scope read");
        place.ok("checkpoint create --as ada");
        let line = format!("{{\"user\":\"person-{round}\"}}\n");
        let record = format!("record prediction --subject urn:model:m{round} --person user");
        place.run_with(&record, line.as_bytes()).exits(0);
    };
    work(1);
    let backup = tempfile::tempdir().unwrap();
    link_all(&place, backup.path());
    let saved = contents(backup.path());
    work(2);
    for (path, content) in saved {
        assert!(fs::read(&path).unwrap() == content, "{}", path.display());
    }
    place.ok("verify");
}
