//! What one stop costs a server in a group of 100 without its host.
//!
//! A hundred servers on one machine would mostly measure their competition for it. So only the sender and one receiver
//! run, and the other members are open polls. The result is no end-to-end time.

use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::thread;

use althing::Digest;
use althing::ledger::clock::system_time;
use althing::testing::TestGroup;
use althing_hosting::internal::Summary;
use serde_json::{Value, json};

use crate::members::{Client, key_of};
use crate::replicas::{Group, Layout, await_that};
use crate::{Outcome, idle};

const SENDER: usize = 1;
const RECEIVER: usize = 2;

const LAYOUT: Layout = Layout {
    replicas: 2,
    absent: 97,
    voters: 5,
    announcing: 2,
    has_proxies: true,
    entries: 0,
    revocations: 5,
};

/// The bytes in the bodies of the replies to the open polls.
static POLLED_BYTES: AtomicUsize = AtomicUsize::new(0);

/// The number of those replies that carried statements.
static DELIVERIES: AtomicUsize = AtomicUsize::new(0);

/// Reports each server's mean bytes and CPU time for a stop, until both are idle again.
pub fn cost() -> Outcome {
    measure(None)?;
    let other = std::env::args_os().nth(2);
    other.map_or(Ok(()), |other| measure(Some(Path::new(&other))))
}

fn measure(build: Option<&Path>) -> Outcome {
    let mut group = Group::start(build, LAYOUT)?;
    group.lose_host("KILL")?;
    let mut others = Vec::from_iter(0..=LAYOUT.replicas + LAYOUT.absent);
    others.retain(|member| ![SENDER, RECEIVER].contains(member));
    for member in &others {
        start_polling(&group.members, *member, group.servers[SENDER].connect()?)?;
    }

    group.await_idle()?;
    for counter in [&POLLED_BYTES, &DELIVERIES, &idle::BYTES] {
        counter.store(0, Relaxed);
    }
    let before = [SENDER, RECEIVER].map(|member| group.servers[member].cpu_time());
    let stops = LAYOUT.revocations;
    for done in 1..=stops {
        group.revoke(1)?;
        await_that("every poll to carry the stop", || {
            DELIVERIES.load(Relaxed) >= done * others.len()
        })?;
    }
    group.await_idle()?;

    let name = build.map_or("this build".into(), Path::to_string_lossy);
    let link = idle::BYTES.load(Relaxed);
    for (role, member, before, bytes) in [
        (
            "sender",
            SENDER,
            before[0],
            link + POLLED_BYTES.load(Relaxed),
        ),
        ("receiver", RECEIVER, before[1], link),
    ] {
        let used = group.servers[member].cpu_time().saturating_sub(before);
        println!(
            "| {name}: the {role} of a stop at 100 members (no end-to-end time) | {} kB | {} ms of CPU time |",
            bytes / stops / 1_000,
            (used / u32::try_from(stops)?).as_millis(),
        );
    }
    Ok(())
}

/// Keeps a member's poll open until the server ends.
fn start_polling(group: &TestGroup, member: usize, mut client: Client) -> Outcome {
    client.send("POST /v1/peers/exchange", "", &greeting(group, member)?)?;
    let reply: Value = serde_json::from_str(&client.receive()?)?;
    let field = |name: &str| reply[name].as_str().ok_or(format!("no {name} in {reply}"));
    let (id, ticket) = (group.id(member), field("ticket")?);
    let poll = format!("GET /v1/peers/news?member={id}&ticket={ticket}&wait=30");
    let headers = format!("authorization: Bearer {}\r\n", field("poll_token")?);
    let mut seen: Summary = serde_json::from_value(reply["summary"].clone())?;

    let mut poll_once = move || -> Outcome {
        client.send(&format!("{poll}&seen={}", seen.tag()), &headers, "")?;
        let reply = client.receive()?;
        seen = serde_json::from_str(&reply)?;
        POLLED_BYTES.fetch_add(reply.len(), Relaxed);
        DELIVERIES.fetch_add(reply.contains("\"statements\"").into(), Relaxed);
        Ok(())
    };
    thread::spawn(move || while poll_once().is_ok() {});
    Ok(())
}

/// A member's signed request for an exchange that offers nothing. The reply has the credentials for polling.
fn greeting(group: &TestGroup, member: usize) -> Outcome<String> {
    let none = Digest::ZERO;
    let parcel = json!({
        "summary": {"term": 0, "entries": group.state.entries, "head": none, "stops": none, "addresses": none},
        "is_diverged": false,
        "has": [], "elections": [], "addresses": [], "stops": [], "ballots": [], "visitors": [],
    });
    let statement = json!({
        "at": system_time(),
        "from": group.id(member),
        "ledger": group.state.ledger,
        "parcel": Digest::of(parcel.to_string().as_bytes()),
        "to": group.id(SENDER),
        "version": env!("CARGO_PKG_VERSION"),
    });
    let message = format!("althing/peer/v1\n{statement}");
    let signature = key_of(member)?.sign_message(message.as_bytes())?;
    let header = json!({"signature": signature, "statement": statement});
    Ok(json!({"header": header, "parcel": parcel}).to_string())
}
