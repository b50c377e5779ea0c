//! Staging beside production: choosing a grant, and explanations that fit it.

use serde_json::json;

use crate::harness::{Place, Says as _};
use crate::operations::{decide, recent_group, run_now};
use crate::server::Server;

/// Returns production's grant too.
fn released() -> (Place, String) {
    let place = Place::founded();
    let production = place.pass(
        "authorize-model fraud --version 1 --scope env=prod --scope max_rate=9 --duration 30d",
    );
    place.pass("authorize-model fraud --version 2 --scope env=staging");
    (place, production)
}

#[test]
fn a_renewal_chooses_exactly_one_grant_and_changes_only_the_named_keys() {
    let (place, production) = released();
    let renew = |options: &str| {
        place
            .run(&format!("propose renew fraud {options} --as ada --json"))
            .json()
    };
    let action = &renew("--where env=prod --scope max_rate=5")["action"];
    assert_eq!(action["replaces"], json!([production]));
    assert_eq!(
        action["scope"],
        json!({"env": ["prod"], "max_rate": 5, "version": ["1"]})
    );
    assert_eq!(
        renew("--scope env=prod")["error"]["code"],
        "grant.ambiguous"
    );

    place.pass(&format!("revoke-model fraud --grant {production}"));
    place.pass("authorize-model fraud");
    assert_eq!(renew("--where env=prod")["error"]["code"], "grant.unknown");
}

#[test]
fn an_overtaken_vote_is_always_listed_and_needs_attention() {
    let (place, _) = released();
    for region in 0..5 {
        place.propose(&format!("authorize-model fraud --scope env=test-{region}"));
    }
    let upgrade = place.propose("renew fraud --where env=prod --version 2 --approve");
    place.ok(&format!("vote {upgrade} approve --as dan"));

    let hotfix = "renew fraud --where env=prod --version 3";
    for (member, has_approved) in [("ada", true), ("bea", false)] {
        let plan = &place.json(&format!("propose {hotfix} --dry-run --as {member}"))["plan"];
        let rows = plan["afterwards"]["rows"].as_array().unwrap();
        let marks = rows.iter().map(|row| row["mark"].as_str().unwrap_or("."));
        assert_eq!(String::from_iter(marks), "+-.....!");
        assert_eq!(plan["afterwards"]["omitted"], 1);
        assert_eq!(
            plan["hints"].to_string().contains(&upgrade[..8]),
            has_approved
        );
    }

    let is_noticed = || {
        let status = place.json("status");
        let mut notices = status["notices"].as_array().unwrap().iter();
        notices.any(|it| it["topic"] == "revoked_returning" && it["proposal_id"] == upgrade)
    };
    assert!(!is_noticed());
    let hotfix = place.pass(hotfix);
    assert!(is_noticed());
    let plan = place.ok(&format!("vote {upgrade} approve --dry-run --as bea"));
    assert!(
        plan.stdout.says(&format!("does not end {hotfix:.8}")),
        "{plan:?}"
    );
}

#[test]
fn an_overtaken_vote_needs_attention_and_has_its_name_only_while_it_can_pass() {
    let (place, _) = released();
    let upgrade = place.propose("renew fraud --where env=prod --version 2");
    let hotfix = place.pass("renew fraud --where env=prod --version 3");
    let is_noticed = || {
        let status = place.json("status");
        let mut notices = status["notices"].as_array().unwrap().iter();
        notices.any(|it| it["topic"] == "revoked_returning" && it["proposal_id"] == upgrade)
    };
    assert!(is_noticed());
    let shown = place.ok(&format!("proposal show {upgrade}")).stdout;
    assert!(shown.says(&format!("does not end {hotfix:.8}")), "{shown}");

    let next = place.propose("renew fraud --where env=prod --version 4");
    let named = || place.run("proposal show fraud --json").json();
    assert_eq!(named()["error"]["code"], "proposal.ambiguous");
    for member in ["bea", "dan"] {
        place.ok(&format!("vote {upgrade} reject --as {member}"));
    }
    assert!(!is_noticed());
    assert_eq!(named()["proposal_id"], next);
    let plan = place.json("propose renew fraud --where env=staging --dry-run --as ada");
    let rows = plan["plan"]["afterwards"]["rows"].as_array().unwrap();
    assert_eq!(rows.last().unwrap()["id"], upgrade);
    let withdrawal = place.run("withdraw fraud --as ada --json").json();
    assert_eq!(withdrawal["error"]["code"], "proposal.ambiguous");
}

#[test]
fn the_status_advises_rejecting_only_the_older_release() {
    let (place, _) = released();
    let [older, passed, newer] = [2, 3, 4]
        .map(|version| place.propose(&format!("renew fraud --where env=prod --version {version}")));
    for member in ["ada", "bea", "dan"] {
        place.ok(&format!("vote {passed} approve --as {member}"));
    }
    place.pass("renew fraud --where env=prod");

    let status = place.json("status");
    let notices = status["notices"].as_array().unwrap().iter();
    let warned = notices.filter(|it| it["topic"] == "revoked_returning");
    assert_eq!(
        Vec::from_iter(warned.map(|it| &it["proposal_id"])),
        [&json!(older)]
    );

    let text = place.ok("status --as bea").stdout;
    assert!(!text.says(&format!("vote {older:.8} approve")), "{text}");
    assert!(text.says(&format!("vote {older:.8} reject")), "{text}");
    assert!(!text.says(&format!("vote {newer:.8} reject")), "{text}");
    assert!(text.says(&format!("proposal show {newer:.8}")), "{text}");
}

#[test]
fn a_plan_shows_what_a_second_grant_or_a_missing_tool_allows() {
    let place = Place::founded();
    let first = place.pass("authorize-agent bot --scope tool=refund");
    let second = place.pass("authorize-agent bot --scope tool=refund --duration 90d");
    let line = format!("propose renew {first} --scope tool=read --dry-run --as ada");
    let plan = place.ok(&line).stdout;
    assert!(
        plan.says(&format!("{second:.8} still allows it")) && !plan.says("any tool"),
        "{plan}"
    );

    let line = "propose authorize-agent bot --scope max_amount=100 --title Cap --dry-run --as ada";
    assert!(place.ok(line).stdout.says("max_amount=100, any tool"));
}

#[test]
fn a_denial_names_the_grant_that_covered_the_request() {
    for ending in ["expired", "was revoked", "was replaced"] {
        let (place, production) = released();
        match ending {
            "expired" => place.wait_days(31),
            "was revoked" => drop(place.pass(&format!("revoke-model fraud --grant {production}"))),
            _ => drop(place.pass("renew fraud --where env=prod --version 3")),
        }
        let check = "check fraud --context env=prod --context version=1";
        let answer = place.run(&format!("{check} --json")).exits(3).json();
        assert_eq!(answer["reason"], "out-of-scope");
        assert_eq!(answer["ended_grant"]["grant"], production);

        let expected = format!("{production:.8}, which covered this, {ending}");
        assert!(answer["sentence"].to_string().says(&expected), "{answer}");
        assert!(place.run(check).stdout.says(&expected));
    }
}

#[test]
fn a_short_grant_needs_attention_once_it_is_half_over() {
    let (place, _) = released();
    for (days, is_due) in [(0, false), (16, true)] {
        place.wait_days(days);
        assert_eq!(place.json("status")["needs_attention"], is_due);
        assert_eq!(place.ok("status").stdout.says("Expiring soon"), is_due);
    }
}

#[test]
fn the_status_drops_a_finished_stop_and_a_vote_to_repeat_it() {
    let place = Place::empty();
    place.ok("key new ada");
    place.ok("init --name Team --founder ada");
    let production = place.propose("authorize-model fraud --scope env=prod --approve");
    place.propose("authorize-model fraud --scope env=staging --approve");
    place.ok(&format!(
        "--now {} run fraud --context env=prod -- true",
        place.now()
    ));
    let revocation = format!("revoke-model fraud --grant {production}");
    let stop = place.propose(&format!("{revocation} --approve"));
    let status = place.ok("status").stdout;
    assert!(
        status.says(&format!("{stop:.8} fraud, env=prod, revoked"))
            && !status.says("can still run"),
        "{status}"
    );

    place.ok("export --format segments copy");
    let export = place.ok("status --ledger copy --keys none").stdout;
    assert!(
        export.says("This is an export") && !export.says("Stopped at"),
        "{export}"
    );

    place.wait_days(2);
    let repeat = place.json(&format!("propose {revocation} --title Again --as ada"));
    let repeat = repeat["proposal_id"].as_str().unwrap();
    let text = place.ok("status").stdout;
    let json = place.json("status");
    assert!(
        !text.says("Revoked") && !text.contains(&repeat[..8]),
        "{text}"
    );
    assert_eq!(json["confirmations"][0]["proposal"], stop);
    assert_eq!(json["votes"][0]["proposal_id"], repeat);
}

#[test]
fn a_command_that_misses_its_purpose_says_so() {
    let (place, _) = released();
    place.ok("key new spare");
    place.ok("key claim spare --out claim.json");
    for (line, expected) in [
        ("stop frod --reason Test --as ada", "nothing was stopped"),
        ("stop frod --reason Test --as ada", "fraud?"),
        ("stop fraud --reason Test --as ada", "where it is served"),
        ("block fraud", "Nothing is known to run here"),
        (
            "propose replace-key bea --key claim.json --title Lost --as ada",
            "--for bea",
        ),
    ] {
        let ran = place.run(line);
        assert!(
            ran.stdout.says(expected) || ran.stderr.says(expected),
            "{ran:?}"
        );
    }
}

#[test]
fn a_token_file_may_hold_what_token_create_printed() {
    let place = recent_group();
    decide(&place, "authorize-model fraud");
    let text = run_now(&place, "token create one --scope check").stdout;
    let json = run_now(&place, "token create two --scope check --json").stdout;
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let both = format!("{text}{json}");
    let server = Server::start(&place, "--access tokens");
    for (content, code) in [(text, 0), (json, 0), (windows, 0), (both, 2)] {
        place.file("token", content);
        let mut check = place.command("check fraud --token-file token");
        let output = check
            .env("ALTHING_URL", format!("http://{}", server.address))
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(code), "{output:?}");
    }
}
