//! The limits on what one connection keeps open.

use std::sync::{Arc, Mutex};

use super::connection::Connection;
use super::dice::Dice;
use super::group::{Action, Group};

fn connect() -> Connection {
    let mut group = Group::default();
    let mut dice = Dice(0);
    let payment = Action {
        tool: "pay",
        env: "test",
        amount: 5,
    };
    while !group.allows(payment) {
        group.add_grant(&mut dice, false);
    }
    Connection::new(&Arc::new(Mutex::new(group)), &[])
}

fn pays(connection: &mut Connection, id: usize) -> bool {
    connection.client_says(&format!(
        r#"{{"id":{id},"method":"tools/call","params":{{"name":"pay","arguments":{{"amount":5}}}}}}"#
    ))
}

#[test]
fn a_thousand_cancelled_calls_and_abandoned_tasks_block_new_calls_until_one_ends() {
    let mut connection = connect();
    for id in 0..1_000 {
        assert!(pays(&mut connection, id));
        if id % 2 == 0 {
            let created = format!(r#"{{"id":{id},"result":{{"task":{{"taskId":"t{id}"}}}}}}"#);
            assert!(connection.server_says(&created));
        } else {
            assert!(connection.client_says(&format!(
                r#"{{"method":"notifications/cancelled","params":{{"requestId":{id}}}}}"#
            )));
        }
    }
    assert!(!pays(&mut connection, 1_000));
    let refusal = connection.transcript.last().unwrap();
    assert!(refusal.contains("1000 calls and tasks") && refusal.contains("reconnect"));

    assert!(connection.client_says(r#"{"id":0,"method":"tasks/get","params":{"taskId":"t0"}}"#));
    assert!(connection.server_says(r#"{"id":0,"result":{"taskId":"t0","status":"completed"}}"#));
    assert!(pays(&mut connection, 1_001));
    assert!(!pays(&mut connection, 1_002));
}

#[test]
fn ten_thousand_requests_without_a_response_block_all_others_until_one_gets_it() {
    let mut connection = connect();
    let ping = r#"{"id":1,"method":"ping"}"#;
    for _ in 0..10_000 {
        assert!(connection.client_says(ping));
    }
    assert!(!connection.client_says(ping));
    assert!(!pays(&mut connection, 2));

    assert!(connection.server_says(r#"{"id":1,"result":{}}"#));
    assert!(pays(&mut connection, 2));
}
