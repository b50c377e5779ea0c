//! What a newcomer types before reading the manual.

use serde_json::json;

use crate::harness::{Place, ran};

#[test]
fn another_spelling_gives_the_same_answer() {
    let place = Place::founded();
    place.pass("authorize-model triage --scope environment=prod");
    place.propose("authorize-model churn");
    let now = format!("--json --now {}", place.now());

    for (guess, command) in [
        ("proposals", "proposal list"),
        ("proposal", "proposal list"),
        ("proposals --status open", "proposal list --status open"),
        ("proposal --quiet list", "proposal list"),
        ("grant", "grants"),
        ("grants --at 1", "grants list --at 1"),
        ("history", "log"),
        ("status triage --as ada", "status triage"),
        (
            "check triage --scope environment=prod",
            "check triage --context environment=prod",
        ),
        (
            "propose remove-member dan --title T --as ada --dry-run",
            "propose remove-member dan --title T --as ada --dry-run",
        ),
    ] {
        let [guessed, expected] = [guess, command].map(|line| place.ok(&format!("{line} {now}")));
        assert_eq!(guessed.stdout, expected.stdout, "{guess}");
    }

    place.ok("key new eve");
    let admission = place.propose("add-node eve");
    let shown = place.json(&format!("proposal show {admission}"));
    assert_eq!(shown["kind"], "add-node");
    place.ok(&format!(
        "run triage {now} --scope environment=prod -- /bin/sh -c :"
    ));
}

#[test]
fn a_guess_that_would_mean_something_else_signs_nothing_and_names_the_command() {
    let place = Place::founded();
    let id = &place.pass("authorize-model triage")[..8];
    let entries = place.json_lines("log").len();

    for (guess, hint) in [
        ("approve triage", "althing vote triage approve"),
        ("reject triage --reason No", "althing vote triage reject"),
        ("vote approve triage", "althing vote triage approve"),
        ("approve", "althing vote NAME approve"),
        ("approve 'a b'", "althing vote NAME approve"),
        ("freeze triage", "althing stop triage --freeze"),
        ("--ledger elsewhere pause triage", "althing block triage"),
        ("propose freeze triage", "althing stop triage --freeze"),
        ("unfreeze triage", "althing propose lift-freeze triage"),
        ("resume triage", "althing unblock triage"),
        ("revoke triage", "althing stop triage --revoke"),
        ("renew triage", "althing propose renew triage"),
        ("key rotate", "althing rotate-key"),
        ("stop triage --grant 3f2a", "revoke-model NAME --grant 3f2a"),
        ("check triage --version 2", "--context version=2"),
        ("run triage --version 2", "--context version=2"),
        ("propose authorize-model m --context a=b", "--scope a=b"),
        ("grants show ID", "althing proposal show ID"),
        ("proposal ID", "althing proposal show ID"),
        ("status ID", "althing proposal show ID"),
        ("check triage --at 2020-05-04 08:00 UTC", "needs quotes"),
        ("vote triage approve --yes", "--no-input"),
        ("proposal withdraw ID", "althing withdraw ID"),
        ("propose rename dan daniel", "change-member dan --name"),
        ("delegate a b", "--parent AGENT"),
        ("grants --all", "althing grants NAME"),
        // These are in no table.
        ("check triage --env prod", "--context environment="),
        (
            "propose authorize-agent a --max-amount 5",
            "--scope environment=",
        ),
        ("propose delegation a --from b", "--parent"),
        ("log --tail", "--limit"),
        ("authorise-model a", "althing propose authorize-model"),
        ("members add eve", "althing propose add-member"),
        ("token new", "create"),
    ] {
        let (guess, hint) = (guess.replace("ID", id), hint.replace("ID", id));
        let refused = place.run(&format!("{guess} --json")).exits(2).json();
        let found = refused["error"]["hint"].as_str().unwrap();
        assert!(found.contains(&hint), "{guess}: {found}");
        assert!(place.run(&guess).exits(2).stderr.contains("\nhint: "));
    }
    assert_eq!(place.json_lines("log").len(), entries);

    // Other mistakes keep the parser's own advice.
    for mistake in ["proposal list --status done", "proposal list --statu open"] {
        assert!(!place.run(mistake).exits(2).stderr.contains("hint:"));
    }
    place.run("proposal --status open list").exits(2);
}

#[test]
fn a_renamed_member_signs_under_its_new_name() {
    let place = Place::founded();
    place.pass("change-member dan --name daniel");

    let id = place.propose("authorize-model triage");
    place.ok(&format!("vote {id} approve --as daniel"));
    assert_eq!(
        place
            .json_lines(&format!("log --proposal {id} --actor daniel"))
            .len(),
        1
    );
    place
        .run(&format!("vote {id} approve --as nobody"))
        .exits(4);
}

#[test]
fn a_grant_is_renewed_by_its_id() {
    let place = Place::founded();
    place.pass("authorize-model triage --scope environment=staging");
    let prod = place.pass("authorize-model triage --scope environment=prod");

    let renewal = place.json(&format!("propose renew {} --as ada", &prod[..8]));
    assert_eq!(renewal["action"]["replaces"], json!([prod]));
    let unknown = place.run("propose renew nothing --as ada --json").exits(2);
    assert!(unknown.stdout.contains("no model or agent named nothing"));
}

#[test]
fn a_check_of_an_agent_that_has_only_an_open_vote_names_that_vote() {
    let place = Place::founded();
    let vote = place.propose("authorize-agent refunds");

    let answer = place.run("check refunds --json").exits(3).json();
    assert_eq!(answer["subject"], "urn:agent:refunds");
    assert!(place.run("check refunds").stdout.contains(&vote[..8]));
}

#[test]
fn a_claim_without_a_ledger_asks_for_the_ledger_id() {
    let place = Place::empty();
    place.ok("key new eve");

    let refused = place.run("key claim eve --json").exits(1).json();
    let hint = refused["error"]["hint"].as_str().unwrap();
    assert!(hint.contains("--group") && !hint.contains("join"), "{hint}");
}

#[test]
fn a_missing_ledger_is_explained_if_a_server_is_configured() {
    let place = Place::empty();
    let mut grants = place.command("grants --json");
    grants.env("ALTHING_URL", "http://127.0.0.1:1");

    let error = &ran("grants", grants.output().unwrap()).exits(1).json()["error"];
    assert_eq!(error["code"], "ledger.not-found");
    assert!(
        error["message"]
            .to_string()
            .contains("needs a local ledger")
    );
    assert!(!place.run("grants").exits(1).stderr.contains("ALTHING_URL"));
}

#[test]
fn each_help_opens_with_examples_and_only_one_has_the_global_options() {
    let place = Place::empty();
    let help = |line: &str| {
        ran(line, place.command(line).output().unwrap())
            .exits(0)
            .stdout
    };

    for line in ["run --help", "help run", "run -h", "propose renew --help"] {
        let text = help(line);
        let headings = text.lines().filter(|line| line.ends_with(':'));
        assert_eq!(
            Vec::from_iter(headings),
            ["Examples:", "Arguments:", "Options:"]
        );
        assert!(!text.contains("--passphrase-file"), "{text}");
    }
    let complete = help("help");
    assert!(complete.contains("--passphrase-file") && complete.contains("Exit codes:"));
}

#[test]
fn a_rejection_by_name_needs_an_open_vote_unless_it_is_a_repeat() {
    let place = Place::founded();
    let id = place.propose("authorize-model triage --approve");
    place.ok("vote triage reject --as cid");
    place.ok("vote triage approve --as bea");
    assert_eq!(
        place.json("vote triage approve --as dan")["status"],
        "passed"
    );

    let entries = place.json_lines("log").len();
    for ballot in [
        "reject --as bea",
        "abstain --as bea",
        "reject --as bea --out ballot.json",
        "reject --as cid --reason New",
    ] {
        let refused = place.run(&format!("vote triage {ballot} --json")).exits(3);
        assert_eq!(refused.json()["error"]["code"], "vote.over", "{ballot}");
    }
    assert_eq!(place.json("vote triage reject --as cid")["recorded"], false);
    assert_eq!(place.json_lines("log").len(), entries);
    assert!(!place.path("ballot.json").exists());

    let late = place.json(&format!("vote {id} reject --as bea"));
    assert_eq!(late["recorded"], true);
}

#[test]
fn a_vote_by_name_says_if_several_votes_are_open_or_none() {
    let place = Place::founded();
    let passed = place.pass("authorize-model triage");
    let late = place.ok("vote triage approve --as cid").stderr;
    let expected = format!("No vote on triage is open. The last one was {passed:.8}.");
    assert_eq!(late.lines().next(), Some(expected.as_str()));

    let one = place.propose("authorize-model triage --scope ward=1");
    let other = place.propose("authorize-model triage --scope ward=2");
    let choices = place.run("vote triage approve --as cid").exits(3).stderr;
    for (id, ward) in [(one, 1), (other, 2)] {
        let effect = format!("{id:.8}  Allow triage, ward={ward},");
        assert!(choices.contains(&effect), "{choices}");
    }
    assert_eq!(choices.matches(r#"> ada proposes: "Test""#).count(), 2);
}
