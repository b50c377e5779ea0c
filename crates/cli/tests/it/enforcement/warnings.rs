//! Warnings that start from the work: older versions, coming ends and outages.

use super::*;
use crate::support::waiting::eventually;
use althing::Seconds;
use althing::ledger::clock::system_time;

const SERVER: &str = "sh -c 'echo up; exec sleep 600'";

/// By then, a grant of nine days is due for renewal.
const HALFWAY: Seconds = Seconds::days(5);

impl Group {
    fn status_after(&self, time: Seconds) -> Value {
        let now = system_time().saturating_add(time);
        self.run(&format!("status --json --now {now}")).json()
    }

    fn alerts(&self, kind: &str) -> Vec<String> {
        alerts(&self.run("status --json").json(), kind)
    }
}

fn alerts(status: &Value, kind: &str) -> Vec<String> {
    let items = status["attention"].as_array().unwrap().iter();
    let items = items.filter(|item| item["kind"] == kind);
    Vec::from_iter(items.map(|item| item["sentence"].as_str().unwrap().to_owned()))
}

/// The commands that an alert suggests, without the program's name.
fn commands(alert: &str) -> Vec<&str> {
    let quoted = alert.split('`').skip(1).step_by(2);
    Vec::from_iter(quoted.filter_map(|command| command.strip_prefix("althing ")))
}

/// Two versions of `chat` in production, and the older one's grant.
fn with_two_versions() -> (Group, String) {
    let group = Group::granting("authorize-model other");
    group.0.file("v1", "one");
    group.0.file("v2", "two");
    let old = group.decide("authorize-model chat --scope env=prod --artifact v1 --duration 9d");
    group.decide("authorize-model chat --scope env=prod --artifact v2 --duration 90d");
    (group, old)
}

#[test]
fn an_older_version_needs_attention_only_while_it_is_in_use_here() {
    let (group, old) = with_two_versions();
    let is_spare = |status: Value| {
        assert_eq!(status["ending"][0]["id"], old, "{status}");
        assert_eq!(
            status["notices"][0]["is_spare"],
            alerts(&status, "notice").is_empty()
        );
        status["notices"][0]["is_spare"] == true
    };
    assert!(is_spare(group.status_after(HALFWAY)));

    group
        .run("run chat --context env=prod --artifact v1 -- /bin/sh -c :")
        .exits(0);
    let [alert] = &alerts(&group.status_after(HALFWAY), "work_ending")[..] else {
        panic!("expected one alert");
    };
    assert_eq!(commands(alert), [format!("propose renew {old:.8}")]);

    // Only other work retires it.
    let later = Seconds::new(8 * 86_400 + 60).unwrap();
    assert!(!is_spare(group.status_after(later)));
    let at = system_time().saturating_add(later);
    let call =
        format!("record prediction --subject chat --context env=prod --artifact v2 --now {at}");
    group.0.run_with(&call, b"{}").exits(0);
    assert!(is_spare(group.status_after(later)));
}

#[test]
fn a_killed_pod_keeps_its_version_in_use_only_until_other_work_has_gone_on_without_it() {
    let group = Group::granting("authorize-model chat --version 2 --duration 90d");
    let old = group.decide("authorize-model chat --version 1 --duration 30d");
    let id = "00000000-0000-4000-8000-000000000000";
    let lease = serde_json::json!({
        "id": id, "point": "python", "kind": "model", "subject": "urn:model:chat", "context": {"version": "1"},
        "grant": old, "entry": 1, "machine": "pod", "started_at": system_time(),
    });
    std::fs::create_dir(group.0.path("althing-ledger/leases-v1")).unwrap();
    let file = format!("althing-ledger/leases-v1/{id}.open");
    group.0.file(&file, lease.to_string());

    let call = |version: u32, day| {
        let at = system_time().saturating_add(Seconds::days(day));
        let line =
            format!("record prediction --subject chat --context version={version} --now {at}");
        group.0.run_with(&line, b"{}").exits(0);
    };
    let counts = || {
        let status = group.status_after(Seconds::days(25));
        ["lost_lease", "work_ending"].map(|kind| alerts(&status, kind).len())
    };
    assert_eq!(counts(), [1, 1]);
    call(2, 20);
    assert_eq!(counts(), [1, 0]);
    call(1, 21);
    assert_eq!(counts(), [1, 1]);
}

#[test]
fn a_short_grant_needs_attention_only_when_renewing_it_opens_a_vote() {
    let group = Group::granting("authorize-model chat --duration 9d");
    let run = || group.run("run chat -- /bin/sh -c :").exits(0);
    run();
    let alert = group.alerts("work_ending").remove(0);
    group
        .run(&format!("{} --approve", commands(&alert)[0]))
        .exits(0);

    run();
    assert_eq!(group.alerts("work_ending"), [""; 0]);
    assert_eq!(alerts(&group.status_after(HALFWAY), "work_ending").len(), 1);
}

#[test]
fn a_version_that_was_rolled_back_needs_no_attention_while_an_earlier_one_runs() {
    let group = Group::granting("authorize-model chat --version 1 --duration 90d");
    group.decide("authorize-model chat --version 2 --duration 9d");
    let is_spare = || group.status_after(HALFWAY)["notices"][0]["is_spare"] == true;
    assert!(!is_spare());

    group
        .run("run chat --context version=1 -- /bin/sh -c :")
        .exits(0);
    assert!(is_spare());
}

#[test]
fn unreadable_leases_make_nothing_spare() {
    let (group, _) = with_two_versions();
    std::fs::create_dir(group.0.path("althing-ledger/leases-v1")).unwrap();
    group.0.file(
        "althing-ledger/leases-v1/00000000-0000-4000-8000-000000000000.open",
        "{",
    );
    assert_eq!(
        group.run("status --json").json()["notices"][0]["is_spare"],
        false
    );
}

#[test]
fn following_the_advice_keeps_a_delegate_running_past_its_parents_end() {
    let group =
        Group::granting("authorize-agent lead --scope tool=pay --scope max_amount=5 --duration 9d");
    group.decide("delegation helper --parent lead --scope tool=pay --scope max_amount=5");
    let mut wrapper = group.start(&format!("run helper --context tool=pay -- {SERVER}"));
    assert_eq!(wrapper.line(), "up");

    for expected in ["propose authorize-agent lead", "propose renew"] {
        let alerts = alerts(&group.status_after(HALFWAY), "work_ending");
        let command = commands(&alerts[0])[0];
        assert!(command.starts_with(expected), "{alerts:?}");
        let command = command.replace("--duration 9d", "--duration 90d");
        group.run(&format!("{command} --approve")).exits(0);
        group.run("check helper --context tool=pay").exits(0);
    }

    let later = system_time().saturating_add(Seconds::days(10));
    group
        .run(&format!("check helper --context tool=pay --at {later}"))
        .exits(0);
    let status = group.status_after(HALFWAY);
    assert_eq!(
        [alerts(&status, "work_ending"), alerts(&status, "notice")],
        [[""; 0]; 2]
    );
    assert_eq!(wrapper.child.try_wait().unwrap(), None);
}

#[test]
fn an_open_vote_that_would_stop_running_work_needs_attention() {
    let later = system_time().saturating_add(Seconds::days(20));
    for (proposal, stops) in [
        ("renew chat --version 2".to_owned(), true),
        (
            format!("authorize-model chat --version 1 --replaces chat --not-before {later}"),
            true,
        ),
        ("authorize-model chat --version 2".to_owned(), false),
        ("renew chat --duration 100d".to_owned(), false),
    ] {
        let group = Group::granting("authorize-model chat --version 1");
        let wrapper = group.start(&format!("run chat --context version=1 -- {SERVER}"));
        assert_eq!(wrapper.line(), "up");
        group
            .run(&format!("propose {proposal} --title Next"))
            .exits(0);

        let alerts = group.alerts("work_ending");
        assert_eq!(alerts.len(), usize::from(stops), "{proposal}: {alerts:?}");
        for command in alerts.iter().flat_map(|alert| commands(alert)) {
            group.run(command).exits(0);
        }
        assert_eq!(group.alerts("work_ending"), [""; 0], "{proposal}");
    }
}

#[test]
fn an_outage_lasts_until_the_work_starts_again_or_is_no_longer_wanted() {
    for ending in ["restart", "clear", "revoke"] {
        let group = Group::granting("authorize-model chat --scope env=prod --version 1");
        group.decide("authorize-model chat --scope env=test");
        let wrapper = group.start(&format!(
            "run chat --context env=prod --context version=1 -- {SERVER}"
        ));
        assert_eq!(wrapper.line(), "up");
        let (_server, url) = group.serve();
        group.decide("renew chat --where env=prod --version 2");
        assert_eq!(wrapper.exit_code(), Some(3));

        // Another environment does not end it.
        group
            .run("run chat --context env=test -- /bin/sh -c :")
            .exits(0);
        let outage = group.alerts("outage").remove(0);
        let sample = r#"althing_outages{subject="urn:model:chat",cause="grant-replaced"} 1"#;
        assert!(group.get(&url, "/metrics").contains(sample));

        match ending {
            "restart" => {
                group.run("run chat --context env=prod --context version=2 -- /bin/sh -c :")
            }
            "clear" => group.run(commands(&outage)[1]),
            _ => group.run("stop chat --revoke --reason Retired"),
        }
        .exits(0);
        assert_eq!(group.alerts("outage"), [""; 0], "{ending}");
        assert!(!group.get(&url, "/metrics").contains("althing_outages{"));
    }
}

#[test]
fn a_rollback_to_a_version_whose_grant_has_ended_is_an_outage() {
    let group = Group::granting("authorize-model chat --version 1");
    group.decide("renew chat --version 2");
    group
        .run("run chat --context version=2 -- /bin/sh -c :")
        .exits(0);

    let wrapper = group.start(&format!(
        "run chat --context version=1 --resume -- {SERVER}"
    ));
    eventually(|| !group.alerts("outage").is_empty());
    let outage = group.alerts("outage").remove(0);
    group.run(commands(&outage)[0]).exits(0);
    group.run("vote chat approve").exits(0);
    assert_eq!(wrapper.line(), "up");
    eventually(|| group.alerts("outage").is_empty());
}

#[test]
fn revoking_only_the_replacement_leaves_the_outage_of_the_version_that_it_replaced() {
    let group = Group::granting("authorize-model chat --version 1");
    let wrapper = group.start(&format!("run chat --context version=1 -- {SERVER}"));
    assert_eq!(wrapper.line(), "up");
    let faulty = group.decide("renew chat --version 2");
    assert_eq!(wrapper.exit_code(), Some(3));
    assert!(group.alerts("outage")[0].contains("switch to chat, version=2"));

    group.decide(&format!("revoke-model chat --grant {faulty}"));
    assert!(!group.alerts("outage")[0].contains("switch to"));
}

#[test]
fn a_dismissed_grant_raises_no_alarm_and_asks_for_no_renewal() {
    let group = Group::granting("authorize-model chat --duration 1d");
    let later = system_time().saturating_add(Seconds::days(2));
    let run = |line: &str| group.run(&format!("--now {later} {line}"));
    let outages = || alerts(&run("status --json").json(), "outage");

    run("run chat -- /bin/sh -c :").exits(3);
    let outage = outages().remove(0);
    run(commands(&outage)[1]).exits(0);
    run("run chat -- /bin/sh -c :").exits(3);
    let status = run("status --json").json();
    assert_eq!(status["attention"], json!([]));
    assert_eq!(status["notices"], json!([]));
}

#[test]
fn revoked_work_needs_attention_until_it_is_dismissed_or_runs_again() {
    for ending in ["clear", "other version", "same version"] {
        let group = Group::granting("authorize-model chat --scope env=prod --version 2");
        group.decide("authorize-model chat --scope env=test");
        let old = group.decide("authorize-model chat --scope env=prod --version 1");
        let run = |env: &str, version: u32| {
            let context = format!("--context env={env} --context version={version}");
            group.run(&format!("run chat {context} -- /bin/sh -c :"))
        };
        let wrapper = group.start(&format!(
            "run chat --context env=prod --context version=1 -- {SERVER}"
        ));
        assert_eq!(wrapper.line(), "up");
        group.decide(&format!("revoke-model chat --grant {old}"));
        assert_eq!(wrapper.exit_code(), Some(3));

        // Neither another environment nor a refusal ends it.
        run("test", 1).exits(0);
        run("prod", 1).exits(3);
        let [alert] = &group.alerts("revoked_work")[..] else {
            panic!("expected one alert");
        };
        assert_eq!(group.alerts("outage"), [""; 0]);

        match ending {
            "clear" => group.run(commands(alert)[0]),
            "other version" => run("prod", 2),
            _ => {
                group.decide("authorize-model chat --scope env=prod --version 1");
                assert_eq!(group.alerts("revoked_work").len(), 1);
                run("prod", 1)
            }
        }
        .exits(0);
        let status = group.run("status --json").json();
        assert_eq!(status["attention"], json!([]), "{ending}");
    }
}

#[test]
fn a_revocation_needs_attention_only_if_it_has_ended_the_calls_here() {
    // The other grant, the versions that are called in turn, and whether revoking version 1 needs attention.
    for (other, calls, expected) in [
        ("--version 2", &[1][..], true),
        ("--version 2", &[2, 1], true),
        ("--version 2", &[1, 2], false),
        ("--version 2", &[], false),
        ("--duration 9d", &[1], false),
    ] {
        let group = Group::granting(&format!("authorize-model chat {other}"));
        let old = group.decide("authorize-model chat --version 1");
        for version in calls {
            let now = system_time();
            let line =
                format!("record prediction --subject chat --context version={version} --now {now}");
            group.0.run_with(&line, b"{}").exits(0);
        }
        group.decide(&format!("revoke-model chat --grant {old}"));
        let found = group.alerts("revoked_work");
        assert_eq!(found.len(), usize::from(expected), "{other} {calls:?}");
    }
}

#[test]
fn revoked_work_is_not_told_to_switch_to_a_grant_for_other_work() {
    for (other, is_suggested) in [
        ("--version 2", true),
        ("--version 2 --scope env=dev", false),
    ] {
        let group = Group::granting(&format!("authorize-model chat {other}"));
        let old = group.decide("authorize-model chat --version 1");
        group
            .run("run chat --context version=1 --context env=prod -- /bin/sh -c :")
            .exits(0);
        group.decide(&format!("revoke-model chat --grant {old}"));
        let alerts = group.alerts("revoked_work");
        assert_eq!(alerts[0].contains("can switch"), is_suggested, "{alerts:?}");
    }
}

#[test]
fn a_stop_or_a_block_is_no_outage() {
    for stop in ["block chat", "stop chat --freeze --reason Incident"] {
        let group = Group::granting("authorize-model chat --duration 1d");
        let wrapper = group.start(&format!("run chat -- {SERVER}"));
        assert_eq!(wrapper.line(), "up");
        group.run(stop).exits(0);
        assert_eq!(wrapper.exit_code(), Some(3));
        group.run("unblock chat");
        assert_eq!(
            alerts(&group.status_after(Seconds::days(4)), "outage"),
            [""; 0],
            "{stop}"
        );
    }
}

#[test]
fn revoking_a_token_names_the_model_that_still_uses_it_and_its_outage_is_kept() {
    let group = Group::granting("authorize-model chat");
    let (_server, url) = group.serve();
    let give_token = |name: &str| {
        let token = group
            .run(&format!("token create {name} --scope record --json"))
            .json();
        group.0.file("token", token["secret"].as_str().unwrap());
        token["id"].as_str().unwrap().to_owned()
    };
    give_token("first");
    let line = format!("run chat --token-file token --tolerance 6 -- {SERVER}");
    let wrapper = group.start_remote(&url, &line);
    assert_eq!(wrapper.line(), "up");

    let second = give_token("second");
    eventually(|| {
        let mut files = std::fs::read_dir(group.0.path("althing-ledger/leases-v1")).unwrap();
        files.any(|file| {
            std::fs::read_to_string(file.unwrap().path()).is_ok_and(|it| it.contains(&second))
        })
    });
    assert_eq!(group.run("token revoke first").exits(0).stderr, "");
    let revoked = group.run("token revoke second").exits(0);
    assert!(revoked.stderr.says("chat runs on"), "{revoked:?}");

    assert_eq!(wrapper.exit_code(), Some(1));
    let outages = alerts(&group.status_after(Seconds::days(40)), "outage");
    assert_eq!(
        commands(&outages[0])[0],
        "token create second --scope record"
    );
}

#[test]
fn a_server_starts_after_a_rotation_has_taken_its_key() {
    for (name, signs) in [("ada", true), ("second", false)] {
        let group = Group::granting("authorize-model chat");
        let rotate = |key: &str| {
            group.run(&format!("key new {key}")).exits(0);
            group.run(&format!("rotate-key {key} --as ada")).exits(0);
        };
        let serve = |name: &str| {
            group.start(&format!(
                "serve --listen 127.0.0.1:0 --json --sign-as {name}"
            ))
        };
        rotate("second");
        serve(name).json();

        rotate("third");
        for file in ["ada.pem", "ada.pub.json", "second.pem", "second.pub.json"] {
            std::fs::remove_file(group.0.path(crate::harness::KEYS).join(file)).unwrap();
        }
        let mut server = serve(name);
        server.json();
        server.child.kill().unwrap();
        let log = String::from_iter(server.stderr.iter());
        assert_eq!(log.contains("no key for --sign-as"), !signs, "{log}");
        drop(server);
        group
            .run("serve --listen 127.0.0.1:0 --sign-as misspelt")
            .exits(4);
    }
}
