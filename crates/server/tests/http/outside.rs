//! Everything that reaches people and programs elsewhere: addresses behind a proxy, the webhook, mail.

use std::collections::BTreeSet;
use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use althing::authorization::{Fault, Installation};
use althing::rules::statements::{HostChange, HostElection};
use althing::testing::actions;
use althing::values::time::Seconds;
use althing::{Action, Command, Decision, GrantTerms, Statement};
use althing_server::TokenScope;
use aws_lc_rs::hmac;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Value, json};

use super::harness::{Group, Server};
use super::secretary::{after, member};
use crate::support::http::{answer_next, header};
use crate::support::waiting;

#[test]
fn below_a_path_every_link_leads_there() {
    let mut group = Group::new();
    let open = group.open(actions::authorize("triage"));
    let server = Server::start(&group, "url=https://council.example/althing");
    for (path, link) in [
        ("/", format!("href=\"/althing/proposals/{open}\"")),
        ("/althing", format!("href=\"/althing/proposals/{open}\"")),
        (
            "/althing/propose",
            "href=\"/althing/propose?kind=add-node\"".to_owned(),
        ),
        ("/althing/none", "href=\"/althing/\"".to_owned()),
        (
            "/feed.atom",
            format!("href=\"https://council.example/althing/proposals/{open}\""),
        ),
    ] {
        let page = server
            .ask("GET", path, &[("accept", "text/html")], "")
            .text();
        assert!(page.contains(&link), "{path}: {link} in {page}");
        assert!(!page.contains("=\"/proposals"), "{path}: {page}");
    }
    let form = ("content-type", "application/x-www-form-urlencoded");
    let token = group
        .token(&[althing_server::TokenScope::Read])
        .replace("Bearer ", "");
    let entered = server.ask(
        "POST",
        "/althing/login",
        &[form],
        &format!("token={token}&to=/nodes"),
    );
    assert_eq!(entered.header("location"), Some("/althing/nodes"));
    let cookie = entered.header("set-cookie").unwrap();
    assert!(
        cookie.starts_with("__Secure-althing=") && cookie.contains("; Path=/althing/;"),
        "{cookie}"
    );
}

#[test]
fn a_webhook_is_told_of_each_entry_until_it_has_taken_it_also_after_a_restart() {
    let mut group = Group::new();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let options = format!("webhook=http://{}", listener.local_addr().unwrap());
    let server = Server::start(&group, &options);
    let taken = group.dir.join("ledger/webhook.json");
    wait_for(&taken, "");
    group.open(actions::authorize("triage"));
    let (head, first) = answer_next(&listener, 503, "");
    let (again, second) = answer_next(&listener, 204, "");
    assert_eq!(
        (header(&head, "webhook-id").unwrap(), &first),
        (header(&again, "webhook-id").unwrap(), &second)
    );
    wait_for(&taken, "\"entry\":2");
    drop(server);
    group.open(actions::authorize("other"));
    let _server = Server::start(&group, &options);
    let (head, third) = answer_next(&listener, 200, "");
    let said: [Value; 2] = [&second, &third].map(|it| serde_json::from_str(it).unwrap());
    let seqs = said
        .each_ref()
        .map(|it| it["data"]["entry"]["seq"].as_u64().unwrap());
    assert_eq!(
        (seqs, &said[1]["type"]),
        ([2, 3], &"proposal_created".into())
    );
    assert!(
        said[1]["text"]
            .as_str()
            .unwrap()
            .contains("member-1 proposes: ")
    );
    // As every library for these webhooks checks it.
    let path = group.dir.join("ledger/webhook-secret");
    assert_eq!(
        fs::metadata(&path).unwrap().permissions().mode() & 0o777,
        0o600
    );
    let secret = fs::read_to_string(path).unwrap();
    let secret = BASE64
        .decode(secret.trim().strip_prefix("whsec_").unwrap())
        .unwrap();
    let [id, time, signature] =
        ["id", "timestamp", "signature"].map(|it| header(&head, &format!("webhook-{it}")).unwrap());
    let signature = BASE64
        .decode(signature.strip_prefix("v1,").unwrap())
        .unwrap();
    let key = hmac::Key::new(hmac::HMAC_SHA256, &secret);
    hmac::verify(&key, format!("{id}.{time}.{third}").as_bytes(), &signature).unwrap();
}

/// Waits until a file has a text.
pub fn wait_for(path: &Path, text: &str) -> String {
    waiting::wait_for(&format!("{} has {text}", path.display()), || {
        let found = fs::read_to_string(path).ok()?;
        found.contains(text).then_some(found)
    })
}

fn expiring() -> Action {
    Action::AuthorizeModel(GrantTerms {
        duration_seconds: Some(Seconds::days(9)),
        ..GrantTerms::unlimited(actions::model("triage"))
    })
}

/// Takes requests up to the entry of an operation, and expects each to have an entry.
fn receive_entries_until(listener: &TcpListener, operation: &str) {
    loop {
        let body: Value = serde_json::from_str(&answer_next(listener, 200, "").1).unwrap();
        assert!(body["data"]["entry"].is_object(), "{body}");
        if body["type"] == operation {
            return;
        }
    }
}

#[test]
fn a_webhook_that_did_not_ask_for_notices_gets_only_entries() {
    let mut group = Group::new();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let options = format!("webhook=http://{}", listener.local_addr().unwrap());
    let _server = Server::start(&group, &options);
    wait_for(&group.dir.join("ledger/webhook.json"), "entry");
    group.pass(expiring());
    receive_entries_until(&listener, "authorization_granted");
    for name in ["other", "third"] {
        group.open(actions::authorize(name));
        receive_entries_until(&listener, "proposal_created");
    }
}

#[test]
fn notices_wait_while_the_ledger_is_known_to_lack_entries() {
    let mut group = Group::new();
    group.pass(expiring());
    let installation = Installation::at(group.dir.join("ledger"));
    let mut signed = group.ledger.view().unwrap().tree_head();
    signed.tree.size += 1;
    installation.report(Fault::HostBehind, &signed, "");
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let taken = json!({"url": url, "entry": 1, "notices": []});
    fs::write(group.dir.join("ledger/webhook.json"), taken.to_string()).unwrap();
    let (program, sent) = (group.dir.join("sendmail"), group.dir.join("sent"));
    fs::write(&program, format!("#!/bin/sh\ncat >> {}\n", sent.display())).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o700)).unwrap();
    let options = format!("notices webhook={url} mail={}", program.display());
    let _server = Server::start(&group, &options);

    receive_entries_until(&listener, "authorization_granted");
    // The warning about the server's health comes after the first round of notices would have.
    wait_for(&sent, "Subject");
    let mailed = group.dir.join("ledger/mail.json");
    assert!(!mailed.exists());
    listener.set_nonblocking(true).unwrap();
    assert!(listener.accept().is_err());
    listener.set_nonblocking(false).unwrap();

    installation.clear(Fault::HostBehind);
    group.open(actions::authorize("other"));
    while !answer_next(&listener, 200, "")
        .1
        .contains("notice.grant_expiring")
    {}
    wait_for(&mailed, "ends:");
}

#[test]
fn a_webhook_gets_notices_and_refusing_them_holds_up_no_entry() {
    let mut group = Group::new();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let _server = Server::start(
        &group,
        &format!("notices webhook=http://{}", listener.local_addr().unwrap()),
    );
    let taken = group.dir.join("ledger/webhook.json");
    wait_for(&taken, "\"notices\":[]");
    let next =
        |status| serde_json::from_str::<Value>(&answer_next(&listener, status, "").1).unwrap();
    let grant = group.pass(expiring());
    while next(200)["type"] != "authorization_granted" {}
    let refused = next(400);
    assert_eq!(refused["type"], "notice.grant_expiring");
    assert!(
        refused["text"]
            .as_str()
            .unwrap()
            .contains("triage loses its approval"),
        "{refused}"
    );

    group.open(actions::authorize("other"));
    // The refused notice may come once more before the entry does.
    let mut missing = BTreeSet::from([
        "notice.grant_expiring",
        "notice.vote_open",
        "proposal_created",
    ]);
    while !missing.is_empty() {
        missing.remove(next(200)["type"].as_str().unwrap());
    }
    wait_for(&taken, &format!("ends:{grant}"));
}

#[test]
fn mail_tells_what_is_new_and_nothing_twice() {
    let mut group = Group::new();
    group.pass(actions::authorize("old"));
    let first = group.open(actions::authorize("triage"));
    let (program, sent) = (group.dir.join("sendmail"), group.dir.join("sent"));
    let script = format!(
        "#!/bin/sh\necho \"$@\" >> {0}\ncat >> {0}\n",
        sent.display()
    );
    fs::write(&program, script).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o700)).unwrap();
    let options = format!(
        "signs url=https://council.example mail={}",
        program.display()
    );
    let _server = Server::start(&group, &options);
    let told = group.dir.join("ledger/mail.json");
    wait_for(&told, &first.to_string());
    let second = group.open(actions::authorize("other"));
    wait_for(&told, &second.to_string());
    let sent = fs::read_to_string(sent).unwrap();
    let messages: Vec<_> = sent.split("-t -i\n").skip(1).collect();
    assert_eq!(messages.len(), 2, "{sent}");
    for (message, id, other) in [(messages[0], first, second), (messages[1], second, first)] {
        let (head, body) = message.split_once("\n\n").unwrap();
        assert!(
            head.starts_with("To: board@clinic.example\nSubject: ") && !head.contains("Reply-To"),
            "{head}"
        );
        let body = String::from_utf8(BASE64.decode(body.replace('\n', "")).unwrap()).unwrap();
        assert!(
            body.starts_with("Waiting for your vote\n\n")
                && body.contains("\nProposed: The model "),
            "{body}"
        );
        assert!(
            body.contains(&format!("\nhttps://council.example/proposals/{id}\n")),
            "{body}"
        );
        assert!(
            !body.contains(&other.to_string()) && !body.contains("Decided"),
            "{body}"
        );
    }
}

#[test]
fn a_webhook_gets_the_entries_that_replaced_others_in_a_failover() {
    let group = Group::new();
    let view = group.ledger.view().unwrap();
    let change = Statement::new(HostChange {
        host: view.state.host.clone(),
        ledger: view.state.ledger,
        root: view.merkle.root(),
        size: 1,
        term: 1,
    })
    .unwrap();
    let signatures = group.keys.iter().map(|member| {
        (
            member.key.node_id(),
            member.key.sign_message(&change.message()).unwrap(),
        )
    });
    let election = HostElection {
        signatures: signatures.collect(),
        statement: change,
    };
    group
        .ledger
        .submit(Command::ChangeHost(Box::new(election)))
        .unwrap();
    // The receiver had five entries from the previous host, four of which are gone.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (url, taken) = (
        format!("http://{}", listener.local_addr().unwrap()),
        group.dir.join("ledger/webhook.json"),
    );
    fs::write(
        &taken,
        json!({"url": url, "entry": 5, "term": 0}).to_string(),
    )
    .unwrap();

    let _server = Server::start(&group, &format!("webhook={url}"));
    assert!(wait_for(&taken, "\"term\":1").contains("\"entry\":1"));
    let (head, body) = answer_next(&listener, 200, "");
    assert!(body.contains("host_changed"), "{body}");
    assert_ne!(
        header(&head, "webhook-id").unwrap(),
        format!("{}-2", view.state.ledger)
    );
}

#[test]
fn freeze_mail_is_urgent_and_names_the_subject() {
    let mut group = Group::new();
    let freeze = group.open(actions::freeze("triage", 1));
    let ballot = group.ballot(0, freeze, Decision::Approve);
    group.ledger.submit(ballot).unwrap();
    let (program, sent) = (group.dir.join("sendmail"), group.dir.join("sent"));
    fs::write(&program, format!("#!/bin/sh\ncat > {}\n", sent.display())).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o700)).unwrap();
    let _server = Server::start(&group, &format!("mail={}", program.display()));
    wait_for(&group.dir.join("ledger/mail.json"), &freeze.to_string());
    let sent = fs::read_to_string(sent).unwrap();
    assert!(
        sent.contains("\nSubject: URGENT: vote on freezing triage"),
        "{sent}"
    );
    let body = BASE64
        .decode(sent.split_once("\n\n").unwrap().1.replace('\n', ""))
        .unwrap();
    assert!(
        String::from_utf8(body)
            .unwrap()
            .contains("- member-0 approves: Because.")
    );
    for line in [
        "\nFrom: Althing <board@clinic.example>\nDate: ",
        " +0000\nImportance: high\n",
    ] {
        assert!(sent.contains(line), "{sent}");
    }
}

#[test]
fn an_owner_can_reply_to_a_voters_objection() {
    let mut group = Group::new();
    let (program, sent) = (group.dir.join("sendmail"), group.dir.join("sent"));
    let script = format!(
        "#!/bin/sh\ncat > {0}.$$\nif grep -q '^To: team@' {0}.$$; then mv {0}.$$ {0}; fi\n",
        sent.display()
    );
    fs::write(&program, script).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o700)).unwrap();
    let server = Server::start(&group, &format!("tokens signs mail={}", program.display()));

    let chair = member(&server, &group, 0);
    let page = chair.post("/requests", "team=Wards").is(200).text();
    let link = format!("/request/{}", after(&page, "/request/", 32));
    let form =
        "display_name=Scribe&subject=gpt&purpose=Notes&owner=Wards&address=team@clinic.example";
    server.ask("POST", &link, &[], form).is(303);
    let draft = format!("/drafts/{}", after(&chair.get("/").text(), "/drafts/", 32));
    let signer = group.token(&[TokenScope::Sign]);
    server.post(&draft, &signer, "approve=on").is(303);
    let view = group.ledger.view().unwrap();
    let vote = view.state.proposals.iter().next_back().unwrap().id;
    let objection = group.ballot(1, vote, Decision::Reject);
    group.ledger.submit(objection).unwrap();

    let message = wait_for(&sent, "\nReply-To: board@clinic.example\n");
    let body = message.split_once("\n\n").unwrap().1.replace('\n', "");
    let body = String::from_utf8(BASE64.decode(body).unwrap()).unwrap();
    assert!(body.contains("Because."), "{body}");
    assert!(
        body.ends_with("go to the board, at board@clinic.example.\n"),
        "{body}"
    );
}
