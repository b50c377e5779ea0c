//! The leases that the server holds on behalf of stateless proxies: one for each grant and client.
//!
//! There may be thousands, and checking each every second would cost more than the requests do. So they are renewed
//! together, and a lease is checked again only when its answer may have changed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use uuid::Uuid;

use crate::auth::access::Client;
use crate::blocking::blocking;
use crate::service::Service;
use althing::authorization::{Answer, Authorizer, Block, DroppedDecision, Question};
use althing::ledger::clock::system_time;
use althing::{GrantId, Head, Seconds, Timestamp};
use althing_hosting::internal::{EnforcementPoints, Lease, Point};
use althing_hosting::{Node, NodeError};

/// How long after its last allowed request a gate counts as active.
const IDLE: Duration = Duration::from_secs(60);

/// After a pause this long, as when the machine has slept, the leases may have been taken for ended.
const PAUSE: Seconds = Seconds::MINUTE;

/// How long the leases are stored again after a pause. Once is not enough, because another thread or process may have
/// just read them, and be about to prune them.
const RECOVERY: Seconds = Seconds::MINUTE;

type GateKey = (Option<GrantId>, Arc<str>);

pub(crate) struct Gates {
    /// The id under which all leases of this process are renewed together.
    set: Uuid,
    open: Mutex<BTreeMap<GateKey, Gate>>,
}

struct Gate {
    lease: Box<Lease>,
    used: Instant,
    /// When to check the lease again even if nothing else changes, because a grant expires.
    judge_at: Timestamp,
    is_stored: bool,
}

/// Everything but time that can turn an answer into a denial.
#[derive(PartialEq)]
struct Grounds {
    head: Head,
    blocks: Vec<Block>,
    stops: Vec<DroppedDecision>,
}

impl Grounds {
    fn of(now: &Authorizer) -> Self {
        Self {
            head: now.view().head,
            blocks: now.blocks().to_vec(),
            stops: [now.pending(), now.dropped()].concat(),
        }
    }
}

impl Gate {
    /// Repeats the lease's check, and returns the reason if it is denied.
    fn judge(&mut self, now: &Authorizer) -> Option<&'static str> {
        self.judge_at = Timestamp::EARLIEST;
        let answer = self.lease.ask(|question| now.authorize(question)).ok()?;
        if !answer.is_allowed() {
            return Some(answer.reason());
        }
        let grants = now.state().grants.lineage(answer.verdict().grant?);
        self.judge_at = grants
            .filter_map(|grant| grant.expires_at)
            .min()
            .unwrap_or(Timestamp::MAX);
        None
    }
}

impl Default for Gates {
    fn default() -> Self {
        Self {
            set: Uuid::new_v4(),
            open: Mutex::default(),
        }
    }
}

impl Gates {
    /// Notes an allowed request, without waiting for the disk.
    pub(crate) fn passed(&self, client: &Client, question: Question<'_>, answer: &Answer) {
        let grant = answer.verdict().grant;
        let used = Instant::now();

        let open = || Gate {
            lease: Box::new(Lease {
                id: Uuid::new_v4(),
                point: Point::Gate,
                kind: question.kind,
                subject: question.subject.clone(),
                context: Lease::pairs(question.context),
                grant,
                entry: answer.entry(),
                machine: client.id.to_string(),
                started_at: answer.at(),
                is_recorded: true,
                last_seen: None,
                renewed_with: Some(self.set),
                term_ms: None,
                end: None,
            }),
            used,
            judge_at: Timestamp::EARLIEST,
            is_stored: false,
        };

        let key = (grant, Arc::clone(&client.id));
        self.open.lock().entry(key).or_insert_with(open).used = used;
    }

    /// Renews the leases, and stores those that are new, denied or idle. After a failure the next call tries again,
    /// because a lease whose end is not stored would go on being renewed.
    fn store(
        &self,
        node: &Node,
        now: &Authorizer,
        has_new_grounds: bool,
        is_recovering: bool,
    ) -> Result<(), NodeError> {
        let started = Instant::now();
        let mut due = Vec::new();
        for (key, gate) in self.open.lock().iter_mut() {
            let mut denial = None;
            if has_new_grounds || now.now() >= gate.judge_at {
                denial = gate.judge(now);
            }
            if denial.is_some() || started > gate.used + IDLE {
                let lease = Lease::clone(&gate.lease).ended(
                    system_time(),
                    denial.unwrap_or("idle"),
                    denial.is_some(),
                );
                due.push((key.clone(), lease));
            } else if !gate.is_stored || is_recovering {
                due.push((key.clone(), Lease::clone(&gate.lease)));
            }
        }

        let points = EnforcementPoints::of(node);
        let mut outcome = points.renew_together(self.set);
        for (key, lease) in due {
            outcome = outcome.and(self.store_one(points, key, lease));
        }
        outcome
    }

    fn store_one(
        &self,
        points: EnforcementPoints<'_>,
        key: GateKey,
        lease: Lease,
    ) -> Result<(), NodeError> {
        if lease.end.is_none() {
            points.hold(lease, None)?;
            self.open
                .lock()
                .entry(key)
                .and_modify(|gate| gate.is_stored = true);
            return Ok(());
        }

        // Remove the gate first, so that a later request opens a new lease.
        let gate = self.open.lock().remove(&key);
        let stored = points.hold(lease, None);
        if let Some(gate) = gate
            && gate.is_stored
            && stored.is_err()
        {
            self.open.lock().insert(key, gate);
        }
        stored
    }
}

pub(crate) async fn keep_gates(service: Arc<Service>) {
    let mut answers = service.answers.subscribe();
    let mut judged_on = None;
    let mut has_failed = false;
    let mut last_round = Timestamp::MAX;
    let mut resumed_at = Timestamp::MAX;
    while answers.changed().await.is_ok() {
        let Some(now) = answers.borrow_and_update().clone() else {
            continue;
        };
        if now.now() > last_round.saturating_add(PAUSE) {
            resumed_at = now.now();
        }
        last_round = now.now();
        let is_recovering = (resumed_at..resumed_at.saturating_add(RECOVERY)).contains(&now.now());

        if service.gates.open.lock().is_empty() {
            continue;
        }
        let grounds = Some(Grounds::of(&now));
        let has_new_grounds = grounds != judged_on;
        judged_on = grounds;

        let service = Arc::clone(&service);
        let stored = blocking(move || {
            let gates = &service.gates;
            gates.store(&service.node, &now, has_new_grounds, is_recovering)
        })
        .await;
        if !has_failed && let Ok(Err(error)) = &stored {
            tracing::warn!(%error, "the lease of a gate could not be stored");
        }
        has_failed = !matches!(stored, Ok(Ok(())));
    }
}
