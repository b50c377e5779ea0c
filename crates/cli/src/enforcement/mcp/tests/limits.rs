//! The limits on what one connection keeps open.

use std::sync::Arc;

use parking_lot::Mutex;

use super::connection::Connection;
use super::group::Group;

fn connect() -> (Connection, Arc<Mutex<Group>>) {
    let group = Arc::<Mutex<Group>>::default();
    group.lock().add_limit(100_000);
    (Connection::new(&group, &[]), group)
}

fn pays(connection: &mut Connection, id: usize, amount: usize) -> bool {
    connection.client_says(&format!(
        r#"{{"id":{id},"method":"tools/call","params":{{"name":"pay","arguments":{{"amount":{amount}}}}}}}"#
    ))
}

fn create_task(connection: &mut Connection, id: usize) {
    let task = if id.is_multiple_of(2) {
        format!(r#"{{"task":{{"taskId":"t{id}"}}}}"#)
    } else {
        format!(r#"{{"resultType":"task","taskId":"t{id}"}}"#)
    };
    assert!(connection.server_says(&format!(r#"{{"id":{id},"result":{task}}}"#)));
}

fn cancel(connection: &mut Connection, id: usize) {
    assert!(connection.client_says(&format!(
        r#"{{"method":"notifications/cancelled","params":{{"requestId":{id}}}}}"#
    )));
}

/// Makes a call and cancels it, in a way that depends on its id.
fn pay_and_cancel(connection: &mut Connection, id: usize, amount: usize) {
    assert!(pays(connection, id, amount));
    match id % 5 {
        0 => {
            cancel(connection, id);
            assert!(connection.server_says(&format!(r#"{{"id":{id},"error":{{"code":0}}}}"#)));
        }
        1 => {
            cancel(connection, id);
            create_task(connection, id);
        }
        2 => {
            create_task(connection, id);
            let params = format!(r#""params":{{"taskId":"t{id}"}}"#);
            let wait = format!(r#"{{"id":{id},"method":"tasks/result",{params}}}"#);
            assert!(connection.client_says(&wait));
            cancel(connection, id);
            let cancellation = format!(r#"{{"id":"c","method":"tasks/cancel",{params}}}"#);
            assert!(connection.client_says(&cancellation));
            assert!(connection.server_says(r#"{"id":"c","result":{}}"#));
        }
        _ => cancel(connection, id),
    }
}

#[test]
fn twenty_thousand_cancelled_calls_and_tasks_block_nothing_and_are_not_all_kept() {
    let (mut connection, _) = connect();
    for id in 0..20_000 {
        pay_and_cancel(&mut connection, id, id);
    }
    assert!(connection.live_calls() < 300);
    assert!(pays(&mut connection, 20_000, 5));
    assert!(connection.server_says(r#"{"id":20000,"result":{}}"#));
    assert!(!connection.server_says(r#"{"id":3,"result":{}}"#));
}

#[test]
fn a_call_that_was_cancelled_long_ago_ends_the_server_only_if_a_stop_denies_it() {
    for first_id in 0..5 {
        for (amount, is_denied) in [(80, false), (900, true)] {
            let (mut connection, group) = connect();
            pay_and_cancel(&mut connection, 1_000, 5);
            pay_and_cancel(&mut connection, first_id, amount);
            for id in 5..300 {
                pay_and_cancel(&mut connection, id, 5);
            }

            group.lock().add_limit(100);
            group.lock().grants[0].is_revoked = true;
            connection.review_leases();
            assert_eq!(connection.is_ending_server(), is_denied, "{first_id}");
        }
    }
}

#[test]
fn an_answer_widens_a_call_that_was_merged_since_its_question() {
    let (mut connection, group) = connect();
    let large = group.lock().add_limit(1_000);
    assert!(pays(&mut connection, 0, 5));
    assert!(connection.server_says(r#"{"id":"q","method":"elicitation/create"}"#));
    pay_and_cancel(&mut connection, 1, 5);
    cancel(&mut connection, 0);
    for id in 2..300 {
        pay_and_cancel(&mut connection, id, 5);
    }
    let answer = r#"{"id":"q","result":{"action":"accept","content":{"amount":900}}}"#;
    assert!(connection.client_says(answer));

    group.lock().add_limit(100);
    for index in [0, large] {
        group.lock().grants[index].is_revoked = true;
    }
    connection.review_leases();
    assert!(connection.is_ending_server());
}

#[test]
fn a_thousand_open_calls_and_tasks_block_new_calls_until_one_ends_or_is_cancelled() {
    let (mut connection, _) = connect();
    for id in 0..1_000 {
        assert!(pays(&mut connection, id, 5));
        if id < 500 {
            create_task(&mut connection, id);
        }
    }
    assert!(!pays(&mut connection, 1_000, 5));
    let refusal = connection.transcript.last().unwrap();
    assert!(refusal.contains("1000 calls and tasks"));

    assert!(connection.client_says(r#"{"id":0,"method":"tasks/get","params":{"taskId":"t0"}}"#));
    assert!(connection.server_says(r#"{"id":0,"result":{"taskId":"t0","status":"completed"}}"#));
    assert!(pays(&mut connection, 1_001, 5));
    assert!(!pays(&mut connection, 1_002, 5));

    cancel(&mut connection, 999);
    assert!(pays(&mut connection, 1_003, 5));
}

#[test]
fn ten_thousand_requests_without_a_response_block_all_others_until_one_gets_it() {
    let (mut connection, _) = connect();
    let ping = r#"{"id":1,"method":"ping"}"#;
    for _ in 0..10_000 {
        assert!(connection.client_says(ping));
    }
    assert!(!connection.client_says(ping));
    assert!(!pays(&mut connection, 2, 5));

    assert!(connection.server_says(r#"{"id":1,"result":{}}"#));
    assert!(pays(&mut connection, 2, 5));
}
