//! Current and former members, and their daily statement budgets.

use std::collections::BTreeSet;
use std::sync::Arc;

use indexmap::IndexMap;
use serde::Serialize;

use super::paging::stored::stored_fields;
use super::statements::{Founder, MemberKeys};
use crate::values::digest::Digest;
use crate::values::id::NodeId;
use crate::values::key::PublicKey;
use crate::values::slug::Slug;
use crate::values::time::{Seconds, Timestamp};
use crate::values::weight::{TotalWeight, Weight};

/// All current and former members, in order of admission.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[doc(alias = "NodeRegistry")]
pub struct Members {
    all: IndexMap<NodeId, Arc<Member>>,
    /// The hashes of all keys that were ever registered, so that no key is registered twice (CON-18).
    used_keys: Arc<BTreeSet<Digest>>,
}

/// A current or former member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[doc(alias = "GovernanceNode")]
pub struct Member {
    /// Its name, which is unique among current members.
    pub name: Slug,
    /// Its weight.
    pub weight: Weight,
    /// Its roles.
    pub roles: BTreeSet<Slug>,
    /// The domain at which it publishes checkpoints.
    pub domain: Option<Slug>,
    /// The key that its servers use to log in and to sign checkpoints.
    pub machine_key: Option<PublicKey>,
    /// When it was admitted.
    pub joined_at: Timestamp,
    /// When it was removed.
    pub left_at: Option<Timestamp>,
    /// The number of times that the group replaced its keys.
    pub replacements: u32,
    /// Its voting keys since the group last replaced them, ending with the current one.
    pub(super) voting_keys: Vec<PublicKey>,
    /// The machine keys that it has rotated away from since the group last replaced its keys.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) former_machine_keys: Vec<PublicKey>,
    /// When the last minority freeze that it approved was imposed (CON-23).
    pub(super) braked_at: Option<Timestamp>,
    pub(super) budget: DailyBudget,
}

stored_fields! {
    Members { all, used_keys }
    Member {
        name, weight, roles, domain, machine_key, joined_at, left_at, replacements, voting_keys, former_machine_keys,
        braked_at, budget
    }
    DailyBudget { day, used, has_frozen, has_revoked }
}

impl Member {
    pub(super) fn new(it: Founder, joined_at: Timestamp) -> Self {
        Self {
            name: it.name,
            weight: it.weight,
            roles: it.roles,
            domain: it.domain,
            machine_key: it.machine_key,
            joined_at,
            left_at: None,
            replacements: 0,
            voting_keys: vec![it.voting_key],
            former_machine_keys: Vec::new(),
            braked_at: None,
            budget: DailyBudget::default(),
        }
    }

    /// Returns whether it is a member now.
    #[must_use]
    pub const fn is_present(&self) -> bool {
        self.left_at.is_none()
    }

    /// How many more statements the member's daily limit allows on the UTC day of `at`.
    #[must_use]
    pub fn statements_left(&self, at: Timestamp) -> u32 {
        DailyBudget::STATEMENTS.saturating_sub(self.budget.on(at).used)
    }

    /// When the member last helped to pass a freeze that had no majority (CON-23).
    #[must_use]
    pub const fn last_minority_freeze(&self) -> Option<Timestamp> {
        self.braked_at
    }

    /// Its current voting key.
    #[must_use]
    pub fn voting_key(&self) -> Option<&PublicKey> {
        self.voting_keys.last()
    }

    /// Its voting keys since the group last replaced them, ending with the current one.
    #[must_use]
    pub fn voting_keys(&self) -> &[PublicKey] {
        &self.voting_keys
    }

    /// The key that signs checkpoints and anchors: the machine key or, if there is none, the voting key (KEY-3).
    #[must_use]
    pub fn head_key(&self) -> Option<&PublicKey> {
        self.machine_key.as_ref().or(self.voting_key())
    }

    /// All keys that it has had since the group last replaced them. Each may have signed heads.
    #[doc(hidden)]
    pub fn keys(&self) -> impl Iterator<Item = &PublicKey> {
        let machine_keys = self.former_machine_keys.iter().chain(&self.machine_key);
        machine_keys.chain(&self.voting_keys)
    }
}

/// The kinds of statement that the daily budget distinguishes (CON-16).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Expense {
    /// A member's first ballot on a proposal. It is always free.
    FirstBallot,
    /// A proposal to freeze. The first of the day is free.
    Freeze,
    /// A proposal to revoke grants. The first of the day is free.
    Revocation,
    /// Any other statement. It always counts.
    Other,
}

/// How much of its budget a member has used on one UTC day.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub(super) struct DailyBudget {
    day: u64,
    used: u32,
    has_frozen: bool,
    has_revoked: bool,
}

impl DailyBudget {
    /// The maximum number of statements per member and day, not counting the free ones.
    const STATEMENTS: u32 = 100;

    /// The budget on the day of `at`, which starts afresh if that is a new day.
    fn on(self, at: Timestamp) -> Self {
        let day = at.as_micros() / (Seconds::DAY.get() * 1_000_000);
        if day == self.day {
            self
        } else {
            Self {
                day,
                ..Self::default()
            }
        }
    }

    const fn is_free(self, expense: Expense) -> bool {
        match expense {
            Expense::FirstBallot => true,
            Expense::Freeze => !self.has_frozen,
            Expense::Revocation => !self.has_revoked,
            Expense::Other => false,
        }
    }

    pub(super) fn covers(self, expense: Expense, at: Timestamp) -> bool {
        let today = self.on(at);
        today.is_free(expense) || today.used < Self::STATEMENTS
    }

    pub(super) fn spend(&mut self, expense: Expense, at: Timestamp) {
        let mut today = self.on(at);
        today.used += u32::from(!today.is_free(expense));
        today.has_frozen |= expense == Expense::Freeze;
        today.has_revoked |= expense == Expense::Revocation;
        *self = today;
    }
}

impl Members {
    /// Looks up a current or former member.
    #[must_use]
    pub fn get(&self, node: NodeId) -> Option<&Member> {
        self.all.get(&node).map(AsRef::as_ref)
    }

    /// Looks up a current member.
    #[must_use]
    pub fn present(&self, node: NodeId) -> Option<&Member> {
        self.get(node).filter(|member| member.is_present())
    }

    /// Iterates over the current members.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        self.ever().filter(|(_, member)| member.is_present())
    }

    /// Iterates over current and former members, in order of admission.
    pub fn ever(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        self.all
            .iter()
            .map(|(node, member)| (*node, member.as_ref()))
    }

    /// Finds the member whose current voting key this is.
    #[must_use]
    pub fn with_key(&self, key: &PublicKey) -> Option<(NodeId, &Member)> {
        let mut members = self.iter();
        members.find(|(_, member)| member.voting_key() == Some(key))
    }

    /// Finds a current member by name.
    #[must_use]
    pub fn named(&self, name: &str) -> Option<(NodeId, &Member)> {
        let mut members = self.iter();
        members.find(|(_, member)| member.name.as_str() == name)
    }

    /// Returns the name of a current or former member, or else a prefix of the id.
    #[must_use]
    pub fn name_of(&self, node: NodeId) -> String {
        let member = self.get(node);
        member.map_or_else(|| node.short(), |member| member.name.to_string())
    }

    /// The weight of all members.
    #[must_use]
    pub fn total_weight(&self) -> u64 {
        self.iter().map(|(_, member)| member.weight.get()).sum()
    }

    /// Returns whether a key was ever registered, as a voting key or a machine key.
    #[must_use]
    pub fn knows_key(&self, key: &PublicKey) -> bool {
        self.used_keys.contains(&key.fingerprint())
    }

    /// Returns whether the total weight stays within 2^53 − 1 if `weight` is added, or replaces that of `instead_of`.
    /// JSON parsers in other languages round larger numbers.
    pub(super) fn has_room_for(&self, weight: Weight, instead_of: Option<NodeId>) -> bool {
        let others = self.iter().filter(|(node, _)| Some(*node) != instead_of);
        let weights = others.map(|(_, member)| member.weight);
        TotalWeight::sum(weights.chain([weight])).is_some()
    }

    pub(super) fn get_mut(&mut self, node: NodeId) -> Option<&mut Member> {
        self.all.get_mut(&node).map(Arc::make_mut)
    }

    pub(super) fn admit(&mut self, founder: Founder, at: Timestamp) {
        let keys = std::iter::once(&founder.voting_key).chain(&founder.machine_key);
        let hashes = keys.map(PublicKey::fingerprint);
        Arc::make_mut(&mut self.used_keys).extend(hashes);
        self.all
            .insert(founder.node(), Arc::new(Member::new(founder, at)));
    }

    /// Gives a member new keys. After its own rotation, the old keys are kept, because evidence signed with them is
    /// still valid. After a replacement `by_group`, they are dropped.
    pub(super) fn change_keys(&mut self, keys: &MemberKeys, by_group: bool) {
        let hashes = std::iter::once(&keys.voting_key).chain(&keys.machine_key);
        let hashes = hashes.map(PublicKey::fingerprint);
        Arc::make_mut(&mut self.used_keys).extend(hashes);
        let Some(member) = self.get_mut(keys.node) else {
            return;
        };
        member.former_machine_keys.extend(member.machine_key.take());
        if by_group {
            member.former_machine_keys.clear();
            member.voting_keys.clear();
            member.replacements += 1;
            member.budget = DailyBudget::default();
        }
        member.voting_keys.push(keys.voting_key.clone());
        member.machine_key.clone_from(&keys.machine_key);
    }
}
