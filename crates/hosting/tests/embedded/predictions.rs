//! A busy service that records its predictions in batches while the group stops its models.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::thread;

use althing::records::{Prediction, PredictionLog};
use althing::{Context, Decision, Digest, Founding, GrantKind, KeyStore, Ledger, Proposal};
use althing_hosting::Node;

use crate::support::waiting::wait_until;

const MODELS: [&str; 3] = ["urn:model:a", "urn:model:b", "urn:model:c"];
const THREADS: usize = 4;

/// Returns how many calls ran although they were denied, and how many records say so.
fn serve(is_obedient: bool) -> (u64, u64) {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path().join("governance");
    let keys = KeyStore::new(home.path().join("keys"));
    let mut ada = keys.create_signer("ada").unwrap();
    let founding = Founding::builder("Clinic").founder(keys.public("ada").unwrap());
    Ledger::found(&dir, &founding.sign([&ada]).unwrap()).unwrap();
    let node = Node::builder(&dir)
        .pinned_heads(None)
        .keys(keys)
        .open()
        .unwrap();
    let mut decide = |proposal| {
        let vote = node.propose(&ada, proposal).unwrap().proposal();
        node.vote(&mut ada, vote, Decision::Approve, Default::default())
            .unwrap();
    };
    for model in MODELS {
        decide(Proposal::authorize_model(model));
    }

    let log = Mutex::new(PredictionLog::of(node.ledger()).unwrap());
    let is_over = AtomicBool::new(false);
    let batches = AtomicU64::new(0);
    let violations = AtomicU64::new(0);
    let work = || {
        while !is_over.load(SeqCst) {
            let mut batch = Vec::new();
            for model in MODELS.iter().cycle().take(30) {
                let answer = node.authorize(&model.parse().unwrap(), &Context::default());
                let answer = answer.unwrap();
                if !answer.is_allowed() && is_obedient {
                    continue;
                }
                violations.fetch_add(u64::from(!answer.is_allowed()), SeqCst);
                let version = "1".parse().unwrap();
                let input = Digest::of(b"pulse");
                let prediction =
                    Prediction::new(model.parse().unwrap(), version, input, "0.5".into());
                batch.push(prediction.with_answer(&answer).unwrap());
            }
            log.lock().unwrap().append(&batch, node.ledger()).unwrap();
            batches.fetch_add(1, SeqCst);
        }
    };
    let await_new_batches = || {
        let wanted = batches.load(SeqCst) + 2 * THREADS as u64;
        wait_until("new batches", || batches.load(SeqCst) >= wanted);
    };

    thread::scope(|scope| {
        for _ in 0..THREADS {
            scope.spawn(work);
        }
        for model in MODELS {
            await_new_batches();
            decide(Proposal::revoke(GrantKind::Model, model));
        }
        await_new_batches();
        is_over.store(true, SeqCst);
    });

    let authorizer = node.authorizer().unwrap();
    let verified = althing::records::verify(&dir, authorizer.state()).unwrap();
    (violations.load(SeqCst), verified.counts.denied)
}

#[test]
fn an_obedient_service_has_no_violation() {
    assert_eq!(serve(true), (0, 0));
}

#[test]
fn each_call_of_a_disobedient_service_is_reported() {
    let (violations, reported) = serve(false);
    assert!(violations > 0);
    assert_eq!(reported, violations);
}
