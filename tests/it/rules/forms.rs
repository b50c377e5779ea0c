//! Everything that is signed or recorded has exactly one canonical form.

use althing::Decision::Approve;
use althing::rules::event::{EventError, OPERATIONS};
use althing::rules::statement::StatementContent;
use althing::rules::statements::{
    KeyClaim, KeyRotation, RecordsAnchor, Withdrawal, hash_of, id_of,
};
use althing::rules::{Command, Event};
use althing::testing::{SignatureMode, TestGroup, actions, genesis};
use althing::{Ballot, Digest, Founding, Policy, Proposal, Requirement, Statement};
use serde_json::{Map, Value, json};

use super::requirement;
use super::story::story;

#[test]
fn statements_have_their_domain_and_their_limit() {
    fn check<T: StatementContent>(domain: &str, kib: usize) {
        assert_eq!(T::DOMAIN, domain);
        let is_too_long = |text: &str| {
            let error = Statement::<T>::parse(text).err().expect("no statement");
            error.to_string().contains("bytes for")
        };
        let at_limit = " ".repeat(kib * 1024);
        assert!(!is_too_long(&at_limit), "{domain}");
        assert!(is_too_long(&(at_limit + " ")), "{domain}");
    }
    check::<Founding>("althing/founding/v1", 512);
    check::<Proposal>("althing/proposal/v1", 256);
    check::<Ballot>("althing/ballot/v1", 100);
    check::<Withdrawal>("althing/withdrawal/v1", 4);
    check::<KeyClaim>("althing/key-claim/v1", 16);
    check::<KeyRotation>("althing/rotation/v1", 32);
    check::<RecordsAnchor>("althing/records/v1", 4);
}

/// Checks that a statement has the expected fields, and that every other form of it is refused.
fn check_form<T: StatementContent>(content: T, expected: &[&str]) {
    let statement = Statement::new(content).unwrap();
    let text = statement.as_str();
    let message = [T::DOMAIN, "\n", text].concat();
    assert_eq!(statement.message(), message.as_bytes());
    let object: Map<String, Value> = serde_json::from_str(text).unwrap();
    assert_eq!(object.keys().collect::<Vec<_>>(), expected);
    let read = |text: &str| Statement::<T>::parse(text).is_ok();
    let write = |object: &Map<String, Value>| Value::from(object.clone()).to_string();
    assert!(read(text) && write(&object) == text);
    for member in expected {
        let mut without = object.clone();
        without.remove(*member);
        assert!(!read(&write(&without)), "without {member}");
        let mut empty = object.clone();
        empty.insert((*member).to_owned(), Value::Null);
        assert!(!read(&write(&empty)), "{member} is null");
        let value = &object[*member];
        let twice = text.replacen('{', &format!("{{\"{member}\":{value},"), 1);
        assert!(!read(&twice), "{member} twice");
    }
    // An extra field, such as a key chosen by the signer, is refused.
    let mut more = object.clone();
    more.insert("key".to_owned(), Value::from(1));
    assert!(!read(&write(&more)));
    assert!(!read(&text.replacen(':', ": ", 1)));
    assert!(!read(&format!("{text}\n")));
}

#[test]
fn a_statement_has_one_form() {
    let mut group = TestGroup::of(&[1]);
    let (ledger, node, at) = (group.state.ledger, group.id(0), group.now);
    let founding = genesis(&[1], Policy::default(), SignatureMode::StandIn).statement;
    let members = ["created_at", "founders", "host", "name", "nonce", "policy"];
    check_form(founding.content().clone(), &members);
    let on = group.propose(0, actions::revoke("triage"));
    let proposal = group.proposal(on).content.clone();
    let members = [
        "action",
        "created_at",
        "description",
        "ledger",
        "proposer",
        "title",
    ];
    check_form(proposal, &members);
    let ballot = group.ballot(0, on, Approve).content().clone();
    let members = [
        "cast_at",
        "decision",
        "ledger",
        "proposal",
        "rationale",
        "voter",
    ];
    check_form(ballot, &members);
    let withdrawal = Withdrawal {
        ledger,
        proposal: Digest::ZERO,
        proposer: node,
        withdrawn_at: at,
    };
    check_form(
        withdrawal,
        &["ledger", "proposal", "proposer", "withdrawn_at"],
    );
    let (_, keys) = group.keys(Some(0));
    let claim = KeyClaim {
        ledger,
        machine_key: None,
        node,
        voting_key: keys.voting_key.clone(),
    };
    check_form(claim, &["ledger", "node", "voting_key"]);
    let rotation = KeyRotation {
        keys,
        ledger,
        rotated_at: at,
    };
    check_form(rotation, &["keys", "ledger", "rotated_at"]);
}

/// Parameters may contain only integers, because those have a single canonical text.
#[test]
fn parameters_hold_whole_numbers() {
    let mut group = TestGroup::of(&[1]);
    for (number, can_be_stated) in [(json!(1), true), (json!(1.0), false), (json!(1.5), false)] {
        let mut draft = group.draft(0, actions::revoke("triage"));
        draft.parameters.insert("calls".to_owned(), number.clone());
        assert_eq!(Statement::new(draft).is_ok(), can_be_stated, "{number}");
    }
}

#[test]
fn a_requirements_json_omits_default_values() {
    let least =
        json!({ "kinds": ["authorize-model", "authorize-agent", "delegation"], "name": "own" });
    assert_eq!(json!(requirement()), least);
    assert_eq!(
        serde_json::from_value::<Requirement>(least).unwrap(),
        requirement()
    );
    let most = json!({
        "approvers": 3,
        "early": false,
        "kinds": ["authorize-model"],
        "name": "production",
        "roles": { "safety": 1 },
        "scope": { "environment": ["prod"] },
        "voting_seconds": 1_209_600,
        "weight": ">1/2",
    });
    let read: Requirement = serde_json::from_value(most.clone()).unwrap();
    assert_eq!(json!(read), most);
}

#[test]
fn an_event_has_one_form() {
    for it in story().history {
        let (operation, data) = it.event.write().unwrap();
        assert_eq!(operation, it.event.operation());
        assert_eq!(Event::read(operation, &data), Ok(it.event));
        let spaced = data.replacen(':', ": ", 1);
        assert_eq!(
            Event::read(operation, &spaced).unwrap_err().code(),
            "event.data"
        );
    }
    for operation in OPERATIONS {
        for data in ["{}", "{\"x\":1}", "null", "[]", ""] {
            let code = Event::read(operation, data).map_err(|error| error.code());
            assert_eq!(code, Err("event.data"), "{operation} {data}");
        }
    }
    let unknown = Event::read("vote_revoked", "{}").unwrap_err();
    assert_eq!(
        unknown,
        EventError::UnknownOperation("vote_revoked".to_owned())
    );
    assert_eq!(unknown.code(), "event.unknown");
}

/// The string at the first of these JSON pointers that has one.
fn first<'a>(value: &'a Value, places: &[&str]) -> Option<&'a str> {
    places
        .iter()
        .find_map(|place| value.pointer(place)?.as_str())
}

#[test]
fn an_event_names_its_proposal_and_its_member() {
    let group = story();
    for it in &group.history {
        let data: Value = serde_json::from_str(&it.event.write().unwrap().1).unwrap();
        let member = first(
            &data,
            &[
                "/statement/voter",
                "/statement/proposer",
                "/statement/node",
                "/statement/keys/node",
                "/ballots/first/statement/voter",
                "/consensus/node",
                "/heads/node",
            ],
        );
        let actor = it.event.actor().map(|node| node.to_string());
        assert_eq!(actor.as_deref(), member, "{}", it.event.operation());
        let hash = first(
            &data,
            &["/statement/proposal", "/ballots/first/statement/proposal"],
        );
        let by_hash = hash.map(|hash| id_of(&hash.parse().unwrap()).to_string());
        let named = first(&data, &["/proposal_id", "/grant_id"]);
        let mut expected = by_hash.or(named.map(str::to_owned));
        if let Event::ProposalCreated(signed) = &it.event {
            expected = Some(id_of(&hash_of(&signed.statement)).to_string());
        }
        let proposal = it.event.proposal().map(|id| id.to_string());
        assert_eq!(proposal, expected, "{}", it.event.operation());
    }
}

/// Commands travel as JSON, and bear the time at which they were signed.
#[test]
fn a_command_travels_as_json() {
    for it in story().history {
        let command = Command::that_causes(&it.event);
        assert_eq!(command.is_some(), it.event.is_cause());
        let Some(command) = command else { continue };
        use Command::{Accuse, ChangeHost, RecordState};
        let is_dated = !matches!(command, Accuse(_) | ChangeHost(_) | RecordState);
        assert_eq!(command.dated(), is_dated.then_some(it.at));
        if command == Command::RecordState {
            assert!(serde_json::to_string(&command).is_err(), "the host's alone");
            continue;
        }
        let text = serde_json::to_string(&command).unwrap();
        assert_eq!(serde_json::from_str::<Command>(&text).unwrap(), command);
    }
}

#[test]
fn every_signed_command_survives_a_json_value_while_text_stays_strict() {
    let history = story().history;
    let mut commands = Vec::from_iter(
        history
            .iter()
            .filter_map(|it| Command::that_causes(&it.event)),
    );
    commands.retain(|command| *command != Command::RecordState);

    // Canonical JSON and `Value` sort these two names differently.
    let mut group = TestGroup::of(&[1]);
    let mut proposal = group.draft(0, actions::authorize("triage"));
    for name in ["\u{ff5e}", "\u{1f600}"] {
        proposal.parameters.insert(name.to_owned(), json!(1));
    }
    commands.push(Command::Propose(group.signers[0].sign(proposal)));

    let mut variants = std::collections::BTreeSet::new();
    for command in commands {
        let value = serde_json::to_value(&command).unwrap();
        variants.extend(value.as_object().unwrap().keys().cloned());

        let reformatted = serde_json::to_string_pretty(&value).unwrap();
        let text = serde_json::from_str::<Command>(&reformatted);
        let stream = serde_json::from_reader::<_, Command>(reformatted.as_bytes());
        // Evidence of two heads or consensus messages has no statement whose text could matter.
        if reformatted.contains("\"statement\"") {
            assert!(text.is_err() && stream.is_err(), "{reformatted}");
        }
        assert_eq!(serde_json::from_value::<Command>(value).unwrap(), command);
    }
    assert_eq!(variants.len(), 7, "{variants:?}");

    for unsigned in [json!("record_state"), json!({"record_state": null})] {
        assert!(Command::from_reformatted(&unsigned.to_string()).is_err());
        assert!(serde_json::from_value::<Command>(unsigned).is_err());
    }
}
