//! What the server really does for one call, and the invariants that concern it.

use std::collections::BTreeSet;

use super::group::{ANY_AMOUNT, ANY_ENV, Action, Group};

/// What the server uses if a call or an answer leaves a value out.
const DEFAULT_ENV: &str = "prod";
const DEFAULT_AMOUNT: u64 = 500;

/// The fields of a tool's arguments, or of a form.
#[derive(Debug, Clone, Copy)]
pub struct Form {
    pub has_env: bool,
    pub has_amount: bool,
}

impl Form {
    pub const FULL: Self = Self {
        has_env: true,
        has_amount: true,
    };
}

/// The values that the client gives for a form.
#[derive(Debug, Clone, Copy)]
pub struct Entries {
    pub form: Form,
    pub env: Option<&'static str>,
    pub amount: Option<u64>,
}

impl Entries {
    pub const fn is_complete(&self) -> bool {
        (self.env.is_some() || !self.form.has_env)
            && (self.amount.is_some() || !self.form.has_amount)
    }

    pub fn json_fields(&self) -> Vec<String> {
        let amount = self.amount.map(|amount| format!(r#""amount":{amount}"#));
        let env = self.env.map(|env| format!(r#""env":"{env}""#));
        amount.into_iter().chain(env).collect()
    }
}

/// The server may combine any of these environments with any amount up to this one.
#[derive(Debug, Clone, Default)]
pub struct Values {
    pub envs: BTreeSet<&'static str>,
    amount: u64,
}

impl Values {
    pub fn anything() -> Self {
        Self {
            envs: BTreeSet::from([ANY_ENV]),
            amount: ANY_AMOUNT,
        }
    }

    /// Adds entries as the server reads them.
    pub fn add(&mut self, entries: Entries) {
        self.add_with_defaults(entries, DEFAULT_ENV, DEFAULT_AMOUNT);
    }

    /// Adds entries as an observer has to read them, who does not know the server's defaults.
    pub fn assume(&mut self, entries: Entries) {
        self.add_with_defaults(entries, ANY_ENV, ANY_AMOUNT);
    }

    fn add_with_defaults(&mut self, entries: Entries, env: &'static str, amount: u64) {
        let Form {
            has_env,
            has_amount,
        } = entries.form;
        self.envs.extend(entries.env.or(has_env.then_some(env)));
        let amount = entries.amount.or(has_amount.then_some(amount));
        self.amount = self.amount.max(amount.unwrap_or(0));
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Handle {
    Request(usize),
    /// The task is named after the work's index.
    Task,
    /// The server has replied to a cancellation as if the work had ended. It goes on, and is never reported again.
    Lost,
}

#[derive(Debug, Clone)]
pub struct Work {
    pub tool: &'static str,
    pub arguments: Entries,
    pub handle: Handle,
    pub is_live: bool,
    /// By the client or the guard.
    pub was_cancelled: bool,
    pub was_cancelled_by_guard: bool,
    /// What the server may use.
    pub real: Values,
    /// What an observer has to assume, including the answers to other calls' questions that could have been its own.
    pub assumed: Values,
    /// The grant in the call's first record.
    pub original_grant: usize,
    /// The number of records that existed before the call.
    pub first_record: usize,
    /// How it came about, for the report of a violation.
    pub history: Vec<&'static str>,
}

impl Work {
    fn actions<'a>(&self, values: &'a Values) -> impl Iterator<Item = Action<'a>> {
        let tool = self.tool;
        values.envs.iter().map(move |env| Action {
            tool,
            env,
            amount: values.amount,
        })
    }

    pub fn is_denied(&self, group: &Group) -> bool {
        self.actions(&self.real).any(|action| !group.allows(action))
    }

    pub fn original_grant_covers(&self, values: &Values, group: &Group) -> bool {
        let grant = &group.grants[self.original_grant];
        self.actions(values).all(|action| grant.covers(action))
    }

    pub fn violation(&self, problem: &str) -> String {
        let history = self.history.join(", ");
        format!(
            "{problem}: {} with {:?}, after {history}",
            self.tool, self.real
        )
    }

    /// Checks the first invariant, just after a call or an answer was forwarded.
    pub fn check_forwarded(&self, group: &Group) -> Result<(), String> {
        for action in self.actions(&self.real) {
            if !group.allows(action) {
                return Err(self.violation("1: forwarded without a grant"));
            }
            if !group.has_record_for(action, self.first_record) {
                return Err(self.violation("1: forwarded without a record"));
            }
            if !group.has_lease_for(action) {
                return Err(self.violation("1: forwarded without a lease"));
            }
        }
        Ok(())
    }

    /// Checks live work after the guard has reviewed its leases.
    pub fn check_reviewed(&self, group: &Group) -> Result<(), String> {
        if self.was_cancelled_by_guard {
            if group.leases.is_empty() {
                return Err(self.violation("2: the last lease ended before cancelled work did"));
            }
            return Ok(());
        }
        if self.is_denied(group) {
            return Err(self.violation("2: denied, but not cancelled"));
        }
        if !self.actions(&self.real).all(|it| group.has_lease_for(it)) {
            return Err(self.violation("1: running without a lease"));
        }
        Ok(())
    }
}
