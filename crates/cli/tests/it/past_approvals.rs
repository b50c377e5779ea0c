//! Who approved a grant, and until when.

use crate::harness::{KEYS, LEDGER, Place, Says as _, copy_dir};

#[test]
fn a_grant_that_expired_before_its_revocation_ends_with_its_expiry() {
    let place = Place::founded();
    let short = place.pass("authorize-model triage --version 1 --duration 1d");
    place.wait_days(3);
    let lasting = place.pass("authorize-model triage --version 2");
    place.pass("revoke-model triage");

    let listed = place.ok("grants triage").stdout;
    let row = |id: &str| {
        listed
            .lines()
            .find(|line| line.starts_with(&id[..8]))
            .unwrap()
    };
    assert!(row(&short).contains("expired on"), "{listed}");
    assert!(row(&lasting).contains("revoked by"), "{listed}");

    let check = place.run("check triage --context version=1 --json");
    assert_eq!(check.exits(3).json()["reason"], "revoked");
}

#[test]
fn a_double_vote_is_listed_as_the_rejection_that_it_counted_as() {
    let place = Place::founded();
    let id = place.propose("authorize-model triage");
    copy_dir(&place.path(LEDGER), &place.path("twin"));
    copy_dir(&place.path(KEYS), &place.path("stolen"));
    let vote = format!("vote {id} --as cid --now {}", place.tick());
    place.ok(&format!("{vote} approve"));
    place.ok(&format!(
        "{vote} reject --ledger twin --state other --keys stolen --out no.json"
    ));
    place.run("submit no.json");
    for name in ["ada", "bea", "dan"] {
        place.ok(&format!("vote {id} approve --as {name}"));
    }

    let shown = place.ok(&format!("proposal show {id}")).stdout;
    assert!(
        shown.says("cid 1 reject signed two different ballots"),
        "{shown}"
    );
    let report = place.ok("report --since 2020-01-01 --out -").stdout;
    let (_, against) = report.split_once("Against: ").unwrap();
    assert!(against[..40].contains("cid"), "{against}");
}
