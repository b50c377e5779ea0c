//! The grants, records and leases of the model test.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::json;
use uuid::Uuid;

use super::dice::Dice;
use crate::enforcement::authority::CheckResult;
use crate::enforcement::mcp::authority::CallAuthority;
use crate::enforcement::mcp::guard::Guard;
use crate::error::CliError;
use crate::exit::ExitReason;
use althing::{Context, Digest, GrantId, Timestamp};
use althing_hosting::internal::{Lease, Point};

/// An amount that exceeds every limit.
pub const ANY_AMOUNT: u64 = u64::MAX;
/// An environment that no grant lists.
pub const ANY_ENV: &str = "any";

/// One thing that a server does.
#[derive(Debug, Clone, Copy)]
pub struct Action<'a> {
    pub tool: &'a str,
    pub env: &'a str,
    pub amount: u64,
}

impl<'a> Action<'a> {
    /// Reads a context as a ledger does. An amount that is not stated is within every limit.
    fn of(context: &'a Context) -> Self {
        let mut action = Self {
            tool: "",
            env: ANY_ENV,
            amount: 0,
        };
        for key in context.keys() {
            let value = context.get(key).unwrap();
            match key.as_str() {
                "tool" => action.tool = value,
                "env" => action.env = value,
                "amount" | "max_amount" => {
                    action.amount = action.amount.max(value.parse().unwrap_or(ANY_AMOUNT));
                }
                other => panic!("unexpected key {other}"),
            }
        }
        action
    }
}

#[derive(Debug)]
pub struct Grant {
    id: GrantId,
    tool: Option<&'static str>,
    envs: Option<&'static [&'static str]>,
    max_amount: Option<u64>,
    pub is_revoked: bool,
}

impl Grant {
    pub fn covers(&self, action: Action<'_>) -> bool {
        !self.is_revoked
            && self.tool.is_none_or(|tool| tool == action.tool)
            && self.envs.is_none_or(|envs| envs.contains(&action.env))
            && self.max_amount.is_none_or(|most| action.amount <= most)
    }
}

pub struct Record {
    context: Context,
    pub grant: usize,
}

#[derive(Default)]
pub struct Group {
    pub grants: Vec<Grant>,
    pub records: Vec<Record>,
    /// The context of each open lease, by its grant.
    pub leases: BTreeMap<GrantId, Context>,
    pub is_disk_full: bool,
}

static DENIAL: LazyLock<CheckResult> = LazyLock::new(|| {
    let denial = json!({
        "allowed": false, "sentence": "Denied.", "obligations": {}, "outside": [], "as_of_seq": 1, "kind": "agent",
        "subject": "urn:agent:booker", "reason": "out-of-scope", "at": "2027-01-01T00:00:00.000000Z",
    });
    CheckResult::deserialize(denial).unwrap()
});

impl Group {
    /// Adds a grant for every tool and environment, and returns its index.
    pub fn add_limit(&mut self, max_amount: u64) -> usize {
        self.add_grant(&mut Dice(0), false);
        let grant = self.grants.last_mut().unwrap();
        grant.tool = None;
        grant.max_amount = Some(max_amount);
        self.grants.len() - 1
    }

    pub fn add_grant(&mut self, dice: &mut Dice, may_restrict_env: bool) -> &Grant {
        let mut envs = None;
        if may_restrict_env && !dice.one_in(4) {
            let lists: [&[&str]; 4] = [&["test"], &["test"], &["staging"], &["test", "staging"]];
            envs = Some(dice.pick(&lists));
        }
        let id = Uuid::from_u128(self.grants.len() as u128);
        self.grants.push(Grant {
            id: id.to_string().parse().unwrap(),
            tool: dice.pick(&[None, None, None, Some("pay"), Some("deploy")]),
            envs,
            max_amount: dice.pick(&[None, Some(100), Some(100), Some(1000)]),
            is_revoked: false,
        });
        self.grants.last().unwrap()
    }

    /// As in a ledger, the newest grant that covers the context decides.
    pub fn decide(&self, context: &Context) -> CheckResult {
        let action = Action::of(context);
        let mut decision = DENIAL.clone();
        match self.grants.iter().rfind(|grant| grant.covers(action)) {
            Some(grant) => {
                decision.allowed = true;
                decision.grant = Some(grant.id);
                let limit = grant.max_amount.map(|most| ("max_amount".to_owned(), most));
                decision.obligations.extend(limit);
            }
            None => decision.outside = BTreeSet::from(["tool".to_owned()]),
        }
        decision
    }

    pub fn allows(&self, action: Action<'_>) -> bool {
        self.grants.iter().any(|grant| grant.covers(action))
    }

    pub fn has_lease_for(&self, action: Action<'_>) -> bool {
        let mut grants = self.grants.iter();
        grants.any(|grant| grant.covers(action) && self.leases.contains_key(&grant.id))
    }

    /// A record may leave out only a value that its grant does not restrict.
    pub fn has_record_for(&self, action: Action<'_>, first_record: usize) -> bool {
        self.records[first_record..].iter().any(|record| {
            let recorded = Action::of(&record.context);
            let grant = &self.grants[record.grant];
            let has_env =
                recorded.env == action.env || (recorded.env == ANY_ENV && grant.envs.is_none());
            let has_amount = recorded.amount >= action.amount
                || (recorded.amount == 0 && grant.max_amount.is_none());
            recorded.tool == action.tool && has_env && has_amount
        })
    }
}

impl CallAuthority for Arc<Mutex<Group>> {
    fn decide(&self, context: &Context) -> Result<CheckResult, CliError> {
        Ok(self.lock().decide(context))
    }

    fn count_denial(&self, decision: &CheckResult, _: &Context) {
        assert!(!decision.allowed);
    }

    fn record(
        &self,
        decision: &CheckResult,
        _: Timestamp,
        context: &Context,
        _: Option<Digest>,
    ) -> Result<(), CliError> {
        let mut group = self.lock();
        if group.is_disk_full {
            return Err(CliError::new(ExitReason::Failure, "io", "the disk is full"));
        }
        let mut grants = group.grants.iter();
        let grant = grants.position(|it| Some(it.id) == decision.grant).unwrap();
        assert!(group.grants[grant].covers(Action::of(context)));
        group.records.push(Record {
            context: context.clone(),
            grant,
        });
        Ok(())
    }

    fn take_lease(
        &self,
        _: &Arc<Guard>,
        context: &Context,
        decision: &CheckResult,
    ) -> Result<Lease, CliError> {
        let mut group = self.lock();
        let earlier = group
            .leases
            .insert(decision.grant.unwrap(), context.clone());
        assert_eq!(earlier, None);
        Ok(Lease {
            id: Uuid::nil(),
            point: Point::Mcp,
            kind: decision.kind,
            subject: decision.subject.clone(),
            context: BTreeMap::new(),
            grant: decision.grant,
            entry: decision.as_of_seq,
            machine: String::new(),
            started_at: decision.at,
            is_recorded: true,
            last_seen: None,
            renewed_with: None,
            term_ms: None,
            end: None,
        })
    }

    fn end_lease(&self, lease: Lease, _: &str, _: bool) {
        self.lock().leases.remove(&lease.grant.unwrap());
    }

    fn withdraw_term(&self, _: Lease) {
        panic!("only a server that survives SIGKILL costs a lease its term");
    }
}
