//! The commands of daily work: their names, their help, renewals, and what signers are shown.

use serde_json::json;

use crate::harness::Says as _;
use crate::harness::{Place, TRIAGE, ran};

fn help(place: &Place, line: &str) -> String {
    ran(line, place.command(line).output().unwrap())
        .exits(0)
        .stdout
}

fn preview(place: &Place, what: &str) -> String {
    place
        .ok(&format!("propose {what} --title Test --as ada"))
        .stderr
}

#[test]
fn the_first_help_is_short_and_its_examples_do_the_whole_job() {
    let place = Place::empty();
    let text = help(&place, "--help");
    assert!(text.lines().count() <= 60, "{text}");
    assert!(!text.contains("migrate") && help(&place, "help").contains("  migrate "));

    place.ok("key new bea");
    place.ok("key new cid");
    let joined = text.replace("\\\n", " ");
    let lines = joined
        .lines()
        .filter_map(|line| line.strip_prefix("  althing "));
    for line in lines.map(|line| line.split(" #").next().unwrap()) {
        if line.starts_with("stop") {
            place.run(line).exits(3);
            place.ok(&line.replace("--as ada", "--as bea"));
            continue;
        }
        place.ok(line);
        if line.contains("renew") {
            place.ok("vote triage approve --as bea");
        }
    }
    let grants = place.ok("grants triage").stdout;
    let endings = ["replaced on", "revoked by"].map(|ending| grants.find(ending).unwrap());
    assert!(endings.is_sorted(), "{grants}");
    let listed = place.json("grants");
    let listed = listed["authorizations"].as_array().unwrap();
    assert_eq!(listed.len(), 2);
    for grant in listed {
        assert_eq!(grant["terms"]["scope"]["environment"], json!(["prod"]));
        assert_eq!(grant["terms"]["duration_seconds"], 90 * 86_400);
    }
}

#[test]
fn the_released_names_give_the_same_answers() {
    let place = Place::founded();
    place.pass(&format!("authorize-model {TRIAGE}"));
    for (old, new) in [
        ("node list", "members"),
        ("node show dan", "members show dan"),
        ("authorization list", "grants"),
        ("authorization list --at 1", "grants list --at 1"),
    ] {
        assert_eq!(place.ok(old).stdout, place.ok(new).stdout, "{new}");
    }
}

#[test]
fn a_renewal_keeps_every_limit_and_never_revives_a_revoked_grant() {
    let place = Place::founded();
    let limits = "--scope environment=prod --scope max_rate_qps=5 --version 1.2 --fresh-within 1h";
    let old = place.pass(&format!("authorize-model triage {limits} --duration 30d"));
    place.wait_days(31);
    place.pass("renew triage");
    let grants = &place.json("grants")["authorizations"];
    let mut expected = grants[0]["terms"].clone();
    expected["replaces"] = json!([old]);
    assert_eq!(grants[1]["terms"], expected);
    assert_eq!(grants[1]["status"], "granted");

    let other = place.pass("authorize-model triage --scope environment=test");
    let refusal = |line: &str| {
        let ran = place.run(&format!("propose renew triage {line} --as ada --json"));
        ran.exits(3).json()["error"]["code"].clone()
    };
    assert_eq!(refusal(""), "grant.ambiguous");
    assert_eq!(refusal(&format!("--grant {old}")), "grant.unknown");
    let shown = preview(
        &place,
        &format!("renew triage --grant {other} --duration 20d"),
    );
    assert!(
        shown.says("environment=test, no files named, for 20 days"),
        "{shown}"
    );
    place.pass("revoke-model triage");
    assert_eq!(refusal(""), "grant.unknown");
}

#[test]
fn a_renewal_lasts_as_long_as_the_old_grant_was_in_force() {
    let place = Place::founded();
    let now: althing::Timestamp = place.now().to_string().parse().unwrap();
    let [start, end] = [40, 42].map(|days| now.saturating_add(althing::Seconds::days(days)));
    let ends = [format!("--expires {end}"), "--duration 42d".to_owned()];
    for (model, end) in ["triage", "scribe"].iter().zip(ends) {
        place.pass(&format!(
            "authorize-model {model} --not-before {start} {end}"
        ));
    }
    let shown = preview(&place, "renew triage --duration 20d");
    assert!(shown.says("end before it starts"), "{shown}");
    place.pass("renew triage");
    place.wait_days(41);
    place.ok("check triage");
    for model in ["triage", "scribe"] {
        let shown = preview(&place, &format!("renew {model}"));
        assert!(shown.says("for 2 days"), "{shown}");
    }
}

#[test]
fn voters_are_told_when_the_grant_that_a_vote_names_has_ended() {
    let place = Place::founded();
    let old = place.pass("authorize-model triage");
    let renewal = place.propose(&format!(
        "authorize-model triage --duration 9d --replaces {old}"
    ));
    let narrow = place.pass(&format!(
        "authorize-model triage --scope ward=2 --replaces {old}"
    ));
    place.pass(&format!("revoke-model triage --grant {narrow}"));
    // Only cid has not approved the revocation.
    let shown = place.ok(&format!("vote {renewal} approve --as cid")).stderr;
    assert!(
        shown.says("already been replaced by one that has ended too"),
        "{shown}"
    );

    let parent = place.pass("authorize-agent porter");
    let held = place.pass(&format!("delegation helper --parent {parent}"));
    place.pass("revoke-agent helper");
    let shown = preview(&place, &format!("delegation aide --parent {held}"));
    assert!(shown.says("so this allows nothing"), "{shown}");
}

#[test]
fn revoking_a_name_without_a_grant_takes_a_vote_too() {
    let place = Place::founded();
    let stop = |member| {
        place.run(&format!(
            "stop urn:model:traige --revoke --reason Test --as {member}"
        ))
    };
    let first = stop("ada").exits(3);
    assert!(first.stderr.says("Check the spelling"), "{first:?}");
    stop("bea").exits(3);
    stop("cid").exits(0);
    stop("dan").exits(0);
    assert_eq!(
        place.json("proposal list")["proposals"]
            .as_array()
            .unwrap()
            .len(),
        1
    );
}

#[test]
fn a_delegation_is_renewed_after_its_parent() {
    let place = Place::founded();
    let parent = place.pass("authorize-agent porter");
    place.pass(&format!("delegation helper --parent {parent}"));
    let shown = preview(&place, "renew porter --duration 20d");
    assert!(shown.says("renewed too: helper"), "{shown}");
    place.pass("renew porter");
    place.run("check helper --kind delegation").exits(3);
    place.pass("renew helper");
    place.ok("check helper --kind delegation");
}

#[test]
fn a_delegate_is_told_which_kind_to_check() {
    let place = Place::founded();
    let parent = place.pass("authorize-agent porter");
    place.pass(&format!("delegation helper --parent {parent}"));
    let denied = place.run("check helper --kind agent").exits(3);
    assert!(denied.stdout.says("of the kind delegation"), "{denied:?}");

    place.ok("check helper --kind delegation");
    place.pass("revoke-agent helper");
    place.run("check helper --kind delegation").exits(3);
}

#[test]
fn a_preview_compares_a_grant_with_those_in_force() {
    let place = Place::founded();
    let old = place.pass("authorize-model triage --scope environment=prod");
    let (stays, widens) = ("stays in force", "allows more than");
    for (terms, expected) in [
        (
            "--scope environment=prod --version 2".to_owned(),
            Some(stays),
        ),
        (
            format!("--scope environment=prod --version 2 --replaces {old}"),
            None,
        ),
        ("--scope environment=test".to_owned(), None),
        ("--duration 90d".to_owned(), Some(widens)),
        (format!("--replaces {old}"), Some(widens)),
    ] {
        let shown = preview(&place, &format!("authorize-model triage {terms}"));
        let found: Vec<_> = [stays, widens]
            .into_iter()
            .filter(|text| shown.says(text))
            .collect();
        assert_eq!(found, Vec::from_iter(expected), "{shown}");
    }
}

#[test]
fn founders_see_the_whole_policy_and_who_gets_a_veto() {
    let place = Place::empty();
    let policy = json!([{
        "name": "gate", "kinds": ["authorize-model"], "scope": {"environment": ["prod"]}, "roles": {"chair": 1},
        "approvers": 3, "weight": "3/4", "voting_seconds": 7_776_000, "early": false,
    }]);
    place.file("policy.json", policy.to_string());
    let terms = "for authorize-model, environment prod: approval by at least 3/4 of the weight, by 3 members, \
        by 1 with the role chair, 90 days for voting, no decision before the deadline";
    let early = place.ok("policy lint policy.json").stdout;
    assert!(
        early.says(terms) && early.says("each has a veto"),
        "{early}"
    );

    for name in ["ada", "bea", "cid"] {
        place.ok(&format!("key new {name}"));
    }
    let founders = "--founder ada --founder bea --founder cid --role ada=chair";
    let veto = "Only ada has the role chair";
    for line in [
        &format!("init --name N {founders} --policy policy.json --out f.json"),
        "founding sign f.json --as bea",
        "founding sign f.json --as cid",
    ] {
        let shown = place.ok(line).stderr;
        assert!(shown.says(terms) && shown.says(veto), "{shown}");
    }
    assert_eq!(place.json("founding show f.json")["policy"], policy);

    place.ok("init --from f.json");
    assert!(place.ok("policy lint").stdout.contains(veto));
    let id = place.propose("change-node bea --role chair");
    for name in ["ada", "bea"] {
        place.ok(&format!("vote {id} approve --as {name}"));
    }
    assert!(!place.ok("policy lint").stdout.contains("Only ada"));
}

#[test]
fn approving_an_admission_that_others_have_overtaken_proposes_it_again_unless_someone_objects() {
    let place = Place::empty();
    for name in ["a", "b", "c", "d", "e", "f", "g"] {
        place.ok(&format!("key new {name}"));
    }
    place.ok("init --name Board --founder a --founder b");
    let [c, d, e, f, g] = ["c", "d", "e", "f", "g"].map(|name| {
        let line =
            format!("propose add-node {name} --name {name} --title Join --approve --as a --json");
        place.ok(&line).json()["proposal_id"]
            .as_str()
            .unwrap()
            .to_owned()
    });
    let approve = |id: &str, by: &str| place.ok(&format!("vote {id} approve --as {by}")).stderr;
    for id in [c, d] {
        assert!(!approve(&id, "b").contains("again"));
    }
    place.ok(&format!("vote {f} reject --as a"));
    assert!(!approve(&f, "b").contains("again"));

    let repeated = place.ok(&format!("vote {e} approve --as b --json")).json();
    let again = repeated["remark"].as_str().unwrap();
    let again = again.strip_prefix("proposed again as ").unwrap();
    assert!(approve(&e, "a").says(&format!("It has been proposed again as {again}.")));
    assert!(approve(&g, "b").says(&format!("Once the admission {again} has ended")));
    approve(again, "c");
    approve(again, "d");
    let members = place.ok("members").stdout;
    assert!(
        members.lines().any(|line| line.starts_with("e ")),
        "{members}"
    );
    let proposals = place.ok("proposal list --json").stdout;
    assert_eq!(proposals.matches("Join, again").count(), 1, "{proposals}");
}
