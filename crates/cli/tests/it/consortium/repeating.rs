//! Every signing command is safe to repeat: after it has succeeded, after a lost reply, and during an outage.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write as _;

use althing::ledger::signing::claim;
use althing::testing::free_ports;
use althing::{KeyAlgorithm, SigningKey};
use althing_app::invitations::Invitations;
use serde_json::{Value, json};

use super::Year;
use super::following::{group, redirect};
use super::restoring::open;
use crate::harness::{LEDGER, Place, Ran};
use crate::support::http::{Request, forward, mock};
use crate::support::waiting::eventually;

const PROPOSAL: &str = "proposal_created";
const BALLOT: &str = "vote_cast";
const WITHDRAWAL: &str = "proposal_withdrawn";
const ANCHOR: &str = "records_anchored";
const ROTATION: &str = "key_rotated";

struct Row {
    command: &'static str,
    /// Prepares the group, and returns the command's arguments.
    arguments: fn(&Year) -> String,
    /// What all attempts together add to the ledger.
    statements: &'static [&'static str],
}

const fn row(
    command: &'static str,
    arguments: fn(&Year) -> String,
    statements: &'static [&'static str],
) -> Row {
    Row {
        command,
        arguments,
        statements,
    }
}

/// A proposal that `b` approves. It is repeated once more after it has passed.
const fn passing(command: &'static str, arguments: fn(&Year) -> String) -> Row {
    row(command, arguments, &[PROPOSAL, BALLOT])
}

fn approved(terms: &str) -> String {
    format!("{terms} --title T --approve")
}

/// The replica `b` runs these in order.
#[rustfmt::skip]
const ROWS: &[Row] = &[
    row("propose authorize-model", |_| "open --title T".into(), &[PROPOSAL]),
    row("withdraw", |_| "open".into(), &[WITHDRAWAL]),
    row("vote", |group| proposed_by_the_host(group) + " reject", &[BALLOT]),
    passing("propose authorize-model", |_| approved("triage --duration 30d")),
    passing("propose renew", |group| grant_of(group, "triage") + " --approve"),
    passing("propose emergency-freeze", |_| approved("triage")),
    passing("propose lift-freeze", |_| approved("triage")),
    row("propose revoke-model", |_| "triage --title Open".into(), &[PROPOSAL]),
    passing("propose revoke-model", |_| approved("urn:m:x")),
    passing("propose authorize-agent", |_| approved("porter")),
    passing("propose delegation", |_| approved("helper --parent porter")),
    passing("propose revoke-delegation", |_| approved("helper")),
    passing("propose revoke-agent", |_| approved("porter")),
    passing("stop", |_| "triage --freeze --reason Incident".into()),
    passing("inventory import", |group| inventory(group) + " --approve"),
    passing("propose add-member", |group| approved(&claimed(group, "dora", ""))),
    passing("propose change-member", |_| approved("dora --role doctor")),
    passing("propose replace-key", |group| approved(&format!("dora --key {}", claimed(group, "dora2", "dora")))),
    passing("propose remove-member", |_| approved("dora")),
    passing("invite", |group| format!("ethics --confirm '{}'", accepted_invitation(group))),
    passing("propose update-policy", |group| approved(&policy(group))),
    row("records anchor", |group| { record(group); String::new() }, &[ANCHOR]),
    row("rotate-key", |group| { group.ok("b", "key new b2"); "b2".into() }, &[ROTATION]),
];

/// The other commands that take `--as`.
const WITHOUT_A_ROW: &[&str] = &[
    // Aliases of rows.
    "propose add-node",
    "propose change-node",
    "propose remove-node",
    // These only name a member or log in.
    "status",
    "join",
    // These sign a file, as `--out` does.
    "founding sign",
    "checkpoint create",
    "checkpoint sign",
    "receipt create",
    // A host stands again in order to reach a later term.
    "host stand",
    // An election needs no host, so it has a test of its own below.
    "host sign",
    // This needs a ledger of the first release, and its tests repeat it.
    "migrate",
];

fn proposed_by_the_host(group: &Year) -> String {
    let proposed = group.json("a", "propose authorize-model theirs --title T");
    group.ok("b", "status");
    proposed["proposal_id"].as_str().unwrap().to_owned()
}

fn grant_of(group: &Year, name: &str) -> String {
    let shown = group.json("b", &format!("proposal show {name}"));
    shown["proposal_id"].as_str().unwrap().to_owned()
}

fn write(group: &Year, name: &str, content: &str) -> String {
    fs::write(group.one("b").home.join(name), content).unwrap();
    name.to_owned()
}

fn inventory(group: &Year) -> String {
    write(group, "systems.csv", "Name,Owner\nScribe,Ward 7\n")
}

fn policy(group: &Year) -> String {
    let policy = r#"[{"kinds": ["authorize-agent"], "name": "doctors", "roles": {"doctor": 1}}]"#;
    write(group, "policy.json", policy)
}

fn record(group: &Year) {
    let log = write(group, "log.jsonl", "{\"score\": 1}\n");
    group.ok(
        "b",
        &format!("record prediction --subject urn:m:x {log} --lenient"),
    );
}

/// Returns the file in which the outsider claims a new key, for `member` unless that is empty.
fn claimed(group: &Year, key: &str, member: &str) -> String {
    let state = open(group, "a").ledger().state().unwrap();
    let file = format!("../{key}.json");
    let mut line = format!("key claim {key} --group {} --out {file}", state.ledger);
    if let Some((node, _)) = state.members.named(member) {
        line += &format!(" --for {node}");
    }
    group.ok("z", &format!("key new {key}"));
    group.ok("z", &line);
    file
}

/// Invites `ethics`, who offers a key. Returns its fingerprint.
fn accepted_invitation(group: &Year) -> String {
    let invited = group.json("b", "invite ethics");
    let (_, secret) = invited["link"].as_str().unwrap().rsplit_once('/').unwrap();
    let state = open(group, "b").ledger().state().unwrap();
    let key = SigningKey::from_seed(KeyAlgorithm::default(), &[7; 32]).unwrap();
    let keys = claim(&key, None, key.node_id(), state.ledger).unwrap();

    let dir = group.one("b").home.join(LEDGER);
    let invitations = Invitations::new(&dir, &state, state.now);
    invitations.accept(secret, keys).unwrap();
    invitations.list().unwrap()[0].fingerprint(&state).unwrap()
}

/// The members' statements in the host's ledger.
fn statements(group: &Year) -> Vec<String> {
    let segment = group
        .one("a")
        .home
        .join(LEDGER)
        .join("ledger/00000000000000000001.jsonl");
    let mut operations = Vec::new();
    for line in fs::read_to_string(segment).unwrap().lines() {
        let entry: Value = serde_json::from_str(line).unwrap();
        let operation = entry["operation"].as_str().unwrap();
        if [PROPOSAL, BALLOT, WITHDRAWAL, ANCHOR, ROTATION].contains(&operation) {
            operations.push(operation.to_owned());
        }
    }
    operations
}

fn approve_last_proposal(group: &Year) {
    let state = open(group, "a").ledger().state().unwrap();
    let id = state.proposals.iter().next_back().unwrap().id;
    assert_eq!(
        group.json("a", &format!("vote {id} approve"))["status"],
        "passed"
    );
}

fn outbox(group: &Year) -> Vec<althing_hosting::SentStatement> {
    althing_hosting::sent(&group.one("b").home.join(LEDGER)).unwrap()
}

fn dead_address() -> String {
    format!("http://127.0.0.1:{}", free_ports(1))
}

/// A link to the host that delivers the first statement, and drops before the reply.
fn dropping_link(group: &Year) -> String {
    let port = group.one("a").port;
    let mut is_down = false;
    mock(move |request, client| {
        if is_down {
            return;
        }
        let reply = forward(port, &request);
        is_down = request.starts_with("POST") && request.contains("\"statement\"");
        if !is_down {
            // The client may have timed out.
            let _ = client.write_all(&reply);
        }
    })
}

#[track_caller]
fn assert_kept(ran: &Ran) {
    let printed = ran.json();
    // A stop has its own report.
    let is_kept = printed["error"]["code"] == "host.kept" || printed["delivered"] == false;
    assert!(is_kept && ran.code != 0, "{ran:#?}");
}

/// Returns the error of a repeat on a machine that has not caught up.
#[track_caller]
fn assert_cannot_tell(ran: &Ran) -> Value {
    let error = ran.json()["error"].take();
    assert!(error["code"] == "host.trouble" && ran.code == 1, "{ran:#?}");
    error
}

/// Runs `first_attempts` with each row's command line, repeats that with the host in reach, and counts the statements.
fn repeat_each_row(first_attempts: impl Fn(&Year, &str)) {
    let group = group();
    group.decide("change-member b --weight 100", &["a", "b", "c"]);
    for row in ROWS {
        let arguments = (row.arguments)(&group);
        let line = format!("{} {arguments} --as b --json", row.command);
        let before = statements(&group).len();

        first_attempts(&group, &line);
        redirect(&group, "b", &group.url("a"));
        group.ok("b", &line);
        let mut expected = row.statements.to_vec();
        if expected == [PROPOSAL, BALLOT] {
            approve_last_proposal(&group);
            expected.push(BALLOT);
            group.ok("b", &line);
        }

        assert_eq!(statements(&group)[before..], expected, "{line}");
        assert_eq!(outbox(&group), [], "{line}");
        let lost = althing_hosting::dropped_statements(&group.one("b").home.join(LEDGER));
        assert_eq!(lost.unwrap(), [], "{line}");
    }
}

#[test]
fn every_signing_command_has_a_row() {
    let completions = Place::empty().ok("completions fish").stdout;
    let mut commands = BTreeSet::new();
    for line in completions.lines().filter(|line| line.contains(" -l as ")) {
        let condition = line.split('"').nth(1).unwrap();
        let command = condition.trim_start_matches("__fish_althing_using_subcommand ");
        commands.insert(command.replace("; and __fish_seen_subcommand_from", ""));
    }

    let rows = ROWS.iter().map(|row| &row.command);
    let known = rows.chain(WITHOUT_A_ROW).map(ToString::to_string);
    assert_eq!(commands, BTreeSet::from_iter(known));
}

#[test]
fn a_command_that_has_succeeded_signs_nothing_more_and_succeeds_only_with_the_host() {
    repeat_each_row(|group, line| {
        group.ok("b", line);
        redirect(group, "b", &dead_address());
        let repeated = group.run("b", line);
        if line.starts_with("stop") {
            repeated.exits(3);
        } else {
            assert_cannot_tell(&repeated);
        }
        assert_eq!(outbox(group), [], "{line}");
    });
}

#[test]
fn a_command_whose_reply_was_lost_signs_nothing_more() {
    repeat_each_row(|group, line| {
        redirect(group, "b", &dropping_link(group));
        assert_kept(&group.run("b", line));
    });
}

#[test]
fn a_command_that_is_repeated_during_an_outage_signs_once() {
    repeat_each_row(|group, line| {
        redirect(group, "b", &dead_address());
        assert_kept(&group.run("b", line));
        let kept = outbox(group);
        assert_kept(&group.run("b", line));
        assert_eq!(outbox(group), kept, "{line}");
    });
}

#[test]
fn only_the_latest_statement_is_an_earlier_attempt() {
    let group = group();
    let id = proposed_by_the_host(&group);
    group.ok("b", &format!("vote {id} approve"));
    redirect(&group, "b", &dead_address());

    for decision in ["reject", "approve"] {
        let kept = outbox(&group);
        assert_kept(&group.run("b", &format!("vote {id} {decision} --json")));
        assert_ne!(outbox(&group), kept, "{decision}");
    }

    let propose = "propose authorize-model triage --title T --json";
    for line in [propose, "withdraw triage --json", propose] {
        let kept = outbox(&group).len();
        assert_kept(&group.run("b", line));
        assert_eq!(outbox(&group).len(), kept + 1, "{line}");
    }
}

#[test]
fn a_replica_that_may_have_missed_a_lift_reports_no_freeze_as_in_force() {
    let group = group();
    group.decide("emergency-freeze urn:m:x", &["a", "b"]);
    let token = group.json("b", "token create signer --scope sign --scope read")["secret"].take();
    group.decide("lift-freeze urn:m:x", &["a", "c"]);
    let state = open(&group, "b").ledger().state().unwrap();
    let freeze = state.proposals.iter().next_back().unwrap();
    let draft = json!({"title": freeze.content.title, "action": freeze.content.action});
    group.stop("a");

    let line = "propose emergency-freeze urn:m:x --title 'A title' --json";
    let error = assert_cannot_tell(&group.run("b", line));
    assert!(error["hint"].as_str().unwrap().contains("althing block"));

    group.serve_with("b", "--sign-as b");
    let post = |path: &str, body: &Value| {
        let request = Request::new(&format!("POST {path}")).bearer(token.as_str().unwrap());
        request.json(&body.to_string()).send(&group.url("b"))
    };
    assert_eq!(
        post("/v1/proposals", &draft).outcome(),
        (503, "host.trouble".to_owned())
    );
    let member = state.members.named("b").unwrap().0;
    let intents = json!({"member": member, "intents": [{"propose": {"draft": draft}}]});
    let plans = post("/plan", &intents).is(200).json();
    assert_eq!(plans["plans"][0]["code"], "host.trouble", "{plans}");
    assert_eq!(outbox(&group), []);

    group.serve("a");
    eventually(|| group.run("b", line).json()["recorded"] == true);
}

#[test]
fn a_replica_that_may_have_missed_a_vote_does_not_take_a_name_for_the_old_one() {
    let group = group();
    let old = proposed_by_the_host(&group);
    group.ok("b", "vote theirs approve");
    group.ok("c", &format!("vote {old} approve"));
    group.ok("a", "propose revoke-model theirs --title R --approve");

    redirect(&group, "b", &dead_address());
    assert_cannot_tell(&group.run("b", "vote theirs approve --json"));
    redirect(&group, "b", &group.url("a"));
    let voted = group.json("b", "vote theirs approve");
    assert_eq!(voted["kind"], "revoke-model");
    let screen = group.ok("b", "vote theirs approve").stdout;
    assert!(screen.contains("\"R\""), "{screen}");
}

#[test]
fn an_anchor_that_a_restarted_host_keeps_says_what_ends_the_wait() {
    let group = group();
    record(&group);
    group.stop("a");
    group.serve("a");
    let kept = group.run("b", "records anchor --json");
    assert_kept(&kept);
    let hint = kept.json()["error"]["hint"].to_string();
    assert!(hint.contains("after the next vote"), "{hint}");

    proposed_by_the_host(&group);
    group.ok("b", "records anchor");
}

#[test]
fn a_kept_proposal_is_an_earlier_attempt_until_it_expires_and_never_for_a_file() {
    let group = group();
    group.stop("a");
    let propose = "propose authorize-model triage --title T";
    let import = format!("inventory import {}", inventory(&group));
    // The import's default review date is another one on each day.
    for (days, expected) in [(0, 2), (2, 2), (91, 4)] {
        group.set_clock("b", days * 86_400);
        for line in [propose, &import] {
            assert_kept(&group.run("b", &format!("{line} --json")));
        }
        assert_eq!(outbox(&group).len(), expected, "day {days}");
    }

    let written = group.ok("b", &format!("{propose} --out -")).json();
    let kept = outbox(&group);
    assert!(written["propose"].is_object(), "{written}");
    assert!(kept.iter().all(|kept| json!(kept.command) != written));
}

#[test]
fn a_server_signs_a_repeated_request_once_and_gives_a_browser_the_kept_statement() {
    let group = group();
    let theirs = proposed_by_the_host(&group);
    let own = group.json("b", "propose authorize-model own --title T")["proposal_id"].take();
    let own = own.as_str().unwrap();
    let token = group.json("b", "token create signer --scope sign --scope read")["secret"].take();
    let before = statements(&group).len();
    group.stop("a");
    group.serve_with("b", "--sign-as b");
    let post = |path: &str, body: &Value| {
        let request = Request::new(&format!("POST {path}")).bearer(token.as_str().unwrap());
        request.json(&body.to_string()).send(&group.url("b"))
    };

    let draft = |kind| json!({"title": "T", "action": {"kind": kind, "subject": "urn:m:y"}});
    let requests = [
        ("/v1/proposals".to_owned(), draft("revoke-agent")),
        ("/v1/proposals".to_owned(), draft("authorize-model")),
        (
            format!("/v1/proposals/{theirs}/votes"),
            json!({"decision": "reject"}),
        ),
        (format!("/v1/proposals/{own}/withdraw"), json!({})),
    ];
    for (path, body) in requests.iter().chain(&requests) {
        assert_eq!(
            post(path, body).outcome(),
            (503, "host.kept".to_owned()),
            "{path}"
        );
    }
    let kept = outbox(&group);
    assert_eq!(kept.len(), requests.len());
    let signed = fs::read_to_string(group.one("b").home.join(LEDGER).join("signing-log.jsonl"));
    assert_eq!(signed.unwrap().lines().count(), requests.len());

    let state = open(&group, "a").ledger().state().unwrap();
    let hash = |id: &str| state.proposals.get(id.parse().unwrap()).unwrap().hash;
    let intents = json!({"member": state.members.named("b").unwrap().0, "intents": [
        {"propose": {"draft": draft("revoke-agent")}},
        {"propose": {"draft": draft("authorize-model")}},
        {"vote": {"proposal": hash(&theirs), "decision": "reject", "rationale": ""}},
        {"withdraw": {"proposal": hash(own)}},
    ]});
    let plans = post("/plan", &intents).is(200).json();
    for (index, kept) in kept.iter().enumerate() {
        let plan = &plans["plans"][index];
        assert_eq!(plan["drafts"], json!([]), "{plan}");
        assert_eq!(plan["kept"], json!([json!(kept.command).to_string()]));
    }

    group.serve("a");
    for (path, body) in &requests {
        eventually(|| post(path, body).status == 200);
    }
    assert_eq!(statements(&group).len(), before + requests.len());
}

#[test]
fn the_deciding_signature_of_an_election_can_be_repeated() {
    let group = group();
    group.stop("a");
    let url = group.url("b");
    group.serve("b");
    let sign = format!("host sign {url} --json");
    assert_eq!(
        group.run("c", &sign).json()["error"]["code"],
        "host.no-candidate"
    );

    group.ok("b", &format!("host stand --url {url}"));
    let elected = group.ok("c", &sign).json();
    assert_eq!(elected["has_begun"], true);
    assert_eq!(group.ok("c", &sign).json(), elected);
}
