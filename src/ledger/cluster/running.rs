//! Keeps a change of members from leaving a cluster without a quorum of running nodes.
//!
//! Like the check of a value's time, this is each node's own opinion. It decides how a node votes, and never whether it
//! accepts what others have decided.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::Objection;
use crate::authorization::quorum::{
    MIN_VALIDATORS, VALIDATOR_ROLE, has_validator_role, is_quorum, select_validators,
};
use crate::rules::action::Action;
use crate::rules::members::Member;
use crate::rules::{Command, State};
use crate::values::digest::Digest;
use crate::values::id::NodeId;
use crate::values::key::PublicKey;
use crate::values::time::Timestamp;

/// The nodes that one node hears from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct RunningNodes {
    /// The fingerprints of the voting keys that those nodes have recently signed with.
    pub keys: BTreeSet<Digest>,
    /// False while the cluster runs the first protocol, in which every member validates.
    pub uses_role: bool,
}

/// How much of the validators' weight is running.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(inline))]
pub struct QuorumCount {
    /// The weight of the validators with a running node.
    pub running: u64,
    /// The weight of all validators.
    pub total: u64,
    /// The names of the validators without a running node.
    pub missing: Vec<String>,
}

impl QuorumCount {
    /// Returns whether the running nodes have enough weight to decide a value.
    #[must_use]
    pub fn has_quorum(&self) -> bool {
        is_quorum(self.running, self.total)
    }
}

impl fmt::Display for QuorumCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (running, total) = (self.running, self.total);
        write!(
            f,
            "running nodes hold {running} of the validators' weight of {total}"
        )?;
        if !self.has_quorum() {
            f.write_str(", and more than two thirds is needed")?;
        }
        match self.missing.as_slice() {
            [] => Ok(()),
            names => write!(f, " (no node is heard from {})", names.join(", ")),
        }
    }
}

/// What a change of members would do to a cluster. Each count is the one after the change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(tag = "risk", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ClusterRisk {
    /// Too few members would have the validator role for it to apply.
    RoleNotInUse,
    /// The running nodes would have no quorum.
    Halts(QuorumCount),
    /// The running nodes would have no quorum if the other open votes passed too.
    HaltsWithOpenVotes(QuorumCount),
    /// Another validator would have no running node.
    LessTolerance(QuorumCount),
}

impl fmt::Display for ClusterRisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let refused = "The ballot that would do so is refused until enough of them run.";
        match self {
            Self::RoleNotInUse => write!(
                f,
                "The role {VALIDATOR_ROLE} applies once {MIN_VALIDATORS} members have it. Until then every member validates."
            ),
            Self::Halts(count) => write!(
                f,
                "This would halt the cluster: afterwards, {count}. {refused}"
            ),
            Self::HaltsWithOpenVotes(count) => write!(
                f,
                "With the other open votes, this would halt the cluster: afterwards, {count}. {refused}"
            ),
            Self::LessTolerance(count) => write!(
                f,
                "Fewer nodes can fail afterwards, unless the missing ones are started: {count}. Members need no node once \
                 {MIN_VALIDATORS} others have the role {VALIDATOR_ROLE}."
            ),
        }
    }
}

/// A member, as far as consensus is concerned.
#[derive(Clone)]
struct Seat {
    node: NodeId,
    name: String,
    weight: u64,
    has_role: bool,
    /// The fingerprints of all voting keys since the last key replacement. A node that signs with any of them counts as
    /// running, because a member who rotates a key also has the new one.
    keys: Vec<Digest>,
}

fn seats(state: &State) -> Vec<Seat> {
    let seats = state.members.iter().map(|(node, member)| Seat {
        node,
        name: member.name.to_string(),
        weight: member.weight.get(),
        has_role: has_validator_role(&member.roles),
        keys: (member.voting_keys().iter().map(PublicKey::fingerprint)).collect(),
    });
    seats.collect()
}

/// Returns the seats as they would be after `action` has passed.
fn after(mut seats: Vec<Seat>, action: &Action) -> Vec<Seat> {
    match action {
        Action::AddNode(new) if seats.iter().all(|seat| seat.node != new.keys.node) => {
            seats.push(Seat {
                node: new.keys.node,
                name: new.name.to_string(),
                weight: new.weight.get(),
                has_role: has_validator_role(&new.roles),
                keys: vec![new.keys.voting_key.fingerprint()],
            });
        }
        Action::RemoveNode { node } => seats.retain(|seat| seat.node != *node),
        Action::ChangeNode(change) => {
            if let Some(seat) = seats.iter_mut().find(|seat| seat.node == change.node) {
                seat.weight = change.weight.map_or(seat.weight, |weight| weight.get());
                seat.has_role = (change.roles.as_ref()).map_or(seat.has_role, has_validator_role);
            }
        }
        Action::ReplaceKey { keys } => {
            if let Some(seat) = seats.iter_mut().find(|seat| seat.node == keys.node) {
                seat.keys = vec![keys.voting_key.fingerprint()];
            }
        }
        _ => {}
    }
    seats
}

fn are_same(one: &[Seat], other: &[Seat]) -> bool {
    let identity = |seat: &Seat| (seat.node, seat.weight, seat.keys.first().copied());
    one.iter().map(identity).eq(other.iter().map(identity))
}

/// Returns whether an action can change the validators.
#[must_use]
pub const fn changes_members(action: &Action) -> bool {
    matches!(
        action,
        Action::AddNode(_)
            | Action::ChangeNode(_)
            | Action::RemoveNode { .. }
            | Action::ReplaceKey { .. }
    )
}

/// Returns whether a command may be about a change of members.
#[must_use]
pub fn concerns_members(command: &Command, state: &State) -> bool {
    let hash = match command {
        Command::Propose(signed) => return changes_members(&signed.content().action),
        Command::Vote(signed) => signed.content().proposal,
        Command::Withdraw(signed) => signed.content().proposal,
        _ => return false,
    };
    let vote = state.proposals.named(&hash);
    vote.is_some_and(|vote| changes_members(&vote.content.action))
}

impl RunningNodes {
    /// Counts the validators of `state`.
    #[must_use]
    pub fn count(&self, state: &State) -> QuorumCount {
        self.count_among(&self.validators(seats(state)))
    }

    /// Checks `commands`, which lead from `before` to `after` at `time`. Every set of validators that follows from
    /// them, at once or when an open vote ends, needs a running quorum.
    ///
    /// # Errors
    /// [`Objection::WouldHalt`].
    pub fn check(
        &self,
        commands: &[Command],
        time: Timestamp,
        before: &State,
        after: &State,
    ) -> Result<(), Objection> {
        if !commands
            .iter()
            .any(|command| concerns_members(command, after))
        {
            return Ok(());
        }

        let known = self.outlook(&before.settled(time));
        for (step, validators) in self.outlook(after).iter().enumerate() {
            // A set of validators that was already coming is no reason to object, unless these commands make it take
            // effect now.
            let mut known = known.iter().take(if step == 0 { 1 } else { usize::MAX });
            let count = self.count_among(validators);
            if !count.has_quorum() && !known.any(|known| are_same(known, validators)) {
                return Err(Objection::WouldHalt(count));
            }
        }
        Ok(())
    }

    /// Checks a rotation to a voting key that the node of `member` may not have.
    ///
    /// # Errors
    /// [`Objection::RotatedElsewhere`] if the quorum needs that node.
    pub fn check_rotation(
        &self,
        state: &State,
        member: NodeId,
        new: &PublicKey,
    ) -> Result<(), Objection> {
        let mut validators = self.validators(seats(state));
        let is_new = state.members.get(member).and_then(Member::voting_key) != Some(new);
        let Some(seat) = (validators.iter_mut()).find(|seat| is_new && seat.node == member) else {
            return Ok(());
        };
        seat.keys.clear();
        match self.count_among(&validators) {
            count if count.has_quorum() => Ok(()),
            count => Err(Objection::RotatedElsewhere(count)),
        }
    }

    /// Checks that the cluster can switch to the second protocol: all of its validators must be running, and the
    /// running nodes must have a quorum of all members to decide the switch.
    ///
    /// # Errors
    /// [`Objection::NotUpgraded`].
    pub fn check_upgrade(&self, state: &State) -> Result<(), Objection> {
        let all = seats(state);
        let (everyone, named) = (
            self.count_among(&all),
            self.count_among(&select_validators(all, |seat| seat.has_role)),
        );
        match (named.missing.is_empty(), everyone.has_quorum()) {
            (true, true) => Ok(()),
            (true, false) => Err(Objection::NotUpgraded(everyone)),
            (false, _) => Err(Objection::NotUpgraded(named)),
        }
    }

    /// Returns a warning for the voters if `action` would put the cluster at risk.
    #[must_use]
    pub fn warning(&self, state: &State, action: &Action) -> Option<String> {
        self.risk(state, action).map(|risk| risk.to_string())
    }

    /// As [`warning`](Self::warning), but returns the risk as data.
    #[must_use]
    pub fn risk(&self, state: &State, action: &Action) -> Option<ClusterRisk> {
        let (today, then) = (seats(state), after(seats(state), action));
        let holders = |seats: &[Seat]| seats.iter().filter(|seat| seat.has_role).count();
        if (holders(&today) + 1..MIN_VALIDATORS).contains(&holders(&then))
            && today.len() == then.len()
        {
            return Some(ClusterRisk::RoleNotInUse);
        }

        let open = state.proposals.open().map(|vote| &vote.content.action);
        let with_open = self.validators(open.fold(then.clone(), after));
        let (today, then) = (self.validators(today), self.validators(then));
        if are_same(&today, &then) {
            return None;
        }

        let [today, then, with_open] = [today, then, with_open].map(|set| self.count_among(&set));
        if !then.has_quorum() {
            Some(ClusterRisk::Halts(then))
        } else if !with_open.has_quorum() {
            Some(ClusterRisk::HaltsWithOpenVotes(with_open))
        } else if then
            .missing
            .iter()
            .any(|name| !today.missing.contains(name))
        {
            Some(ClusterRisk::LessTolerance(then))
        } else {
            None
        }
    }

    fn validators(&self, seats: Vec<Seat>) -> Vec<Seat> {
        select_validators(seats, |seat| self.uses_role && seat.has_role)
    }

    fn count_among(&self, validators: &[Seat]) -> QuorumCount {
        let mut count = QuorumCount::default();
        for seat in validators {
            count.total += seat.weight;
            if seat.keys.iter().any(|key| self.keys.contains(key)) {
                count.running += seat.weight;
            } else {
                count.missing.push(seat.name.clone());
            }
        }
        count
    }

    /// Returns the current validators, and the validators after each deadline of an open vote on members, assuming that
    /// no more ballots are cast.
    fn outlook(&self, state: &State) -> Vec<Vec<Seat>> {
        let open = state.proposals.open();
        let votes = open.filter(|vote| changes_members(&vote.content.action));
        let deadlines: BTreeSet<_> = votes.map(|vote| vote.deadline).collect();
        let (mut state, mut sets) = (state.clone(), vec![self.validators(seats(state))]);
        for deadline in deadlines {
            state = state.settled(deadline).into_owned();
            sets.push(self.validators(seats(&state)));
        }
        sets
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Decision::Approve;
    use crate::rules::action::MemberChange;
    use crate::testing::TestGroup;
    use crate::values::weight::Weight;

    fn running(group: &TestGroup, members: &[usize]) -> RunningNodes {
        let key = |index: &usize| group.state.members.get(group.id(*index))?.voting_key();
        RunningNodes {
            keys: members
                .iter()
                .filter_map(key)
                .map(PublicKey::fingerprint)
                .collect(),
            uses_role: true,
        }
    }

    fn change(group: &TestGroup, member: usize, weight: Option<u64>, role: Option<&str>) -> Action {
        Action::ChangeNode(MemberChange {
            domain: None,
            name: None,
            node: group.id(member),
            roles: role.map(|role| [role.parse().unwrap()].into()),
            weight: weight.and_then(Weight::new),
        })
    }

    /// Whether the nodes of `members` accept one value in which `voters` approve all of `actions`.
    fn accepts(
        mut group: TestGroup,
        members: &[usize],
        voters: usize,
        actions: Vec<Action>,
    ) -> bool {
        let votes: Vec<_> = actions
            .into_iter()
            .map(|action| group.propose(0, action))
            .collect();
        let ballots = votes
            .iter()
            .flat_map(|vote| (0..voters).map(move |voter| (voter, *vote)));
        let ballots: Vec<_> = ballots
            .map(|(voter, vote)| Command::Vote(group.ballot(voter, vote, Approve)))
            .collect();

        let after = group.writer().decide(&ballots, group.now).unwrap();
        running(&group, members)
            .check(&ballots, group.now, &group.state, after.state())
            .is_ok()
    }

    #[test]
    fn a_change_needs_a_running_quorum_afterwards() {
        type Actions = fn(&mut TestGroup) -> Vec<Action>;
        // The number of members, whose nodes run, how many approve, and what.
        let cases: [(usize, &[usize], usize, Actions, bool); 10] = [
            (4, &[0, 1, 2, 3], 4, |group| vec![group.add(1)], true),
            (4, &[0, 1, 2], 4, |group| vec![group.add(1)], false),
            (
                4,
                &[0, 1, 2, 3],
                4,
                |group| vec![group.add(1), group.add(1)],
                false,
            ),
            (4, &[0, 1, 2], 3, |group| vec![group.remove(3)], true),
            (4, &[0, 1, 2], 3, |group| vec![group.remove(1)], false),
            (4, &[0, 1, 2], 1, |group| vec![group.remove(1)], true),
            (
                4,
                &[0, 1, 2],
                3,
                |group| vec![change(group, 3, Some(2), None)],
                false,
            ),
            (
                4,
                &[],
                3,
                |group| vec![change(group, 3, None, Some("doctor"))],
                true,
            ),
            // These pass only at their deadline.
            (5, &[0, 1, 2, 3], 3, |group| vec![group.add(1)], false),
            (5, &[0, 1, 2, 3, 4], 3, |group| vec![group.add(1)], true),
        ];

        for (number, (size, members, voters, actions, expected)) in cases.into_iter().enumerate() {
            let mut group = TestGroup::of(&vec![1; size]);
            let actions = actions(&mut group);
            assert_eq!(
                accepts(group, members, voters, actions),
                expected,
                "case {number}"
            );
        }
    }

    #[test]
    fn a_rotation_is_refused_if_the_quorum_needs_a_node_that_lacks_the_key() {
        let group = TestGroup::of(&[1; 5]);
        let key = |index| group.state.members.get(group.id(index))?.voting_key();
        let accepts = |members: &[usize], member, new| {
            running(&group, members)
                .check_rotation(&group.state, group.id(member), key(new).unwrap())
                .is_ok()
        };
        assert!(accepts(&[0, 1, 2, 3, 4], 0, 4));
        assert!(!accepts(&[0, 1, 2, 3], 0, 4));
        assert!(!accepts(&[], 0, 4));
        assert!(accepts(&[0, 1, 2, 3], 4, 0));
        // Only the machine key changes.
        assert!(accepts(&[0, 1, 2, 3], 0, 0));
    }

    #[test]
    fn the_role_applies_from_its_fourth_member_on_and_only_in_the_second_protocol() {
        let mut group = TestGroup::of(&[1; 5]);
        for (member, total) in [(0, 5), (1, 5), (2, 5), (3, 4)] {
            let (nodes, action) = (
                running(&group, &[0, 1, 2, 3]),
                change(&group, member, None, Some(VALIDATOR_ROLE)),
            );
            assert!(nodes.check_upgrade(&group.state).is_err());
            assert_eq!(nodes.warning(&group.state, &action).is_some(), total == 5);
            group.pass(&[0, 1, 2, 3], action);
            assert_eq!(nodes.count(&group.state).total, total);
            let first = RunningNodes {
                uses_role: false,
                ..nodes
            };
            assert_eq!(first.count(&group.state).total, 5);
        }

        assert!(
            running(&group, &[0, 1, 2, 3])
                .check_upgrade(&group.state)
                .is_ok()
        );
        assert!(
            running(&group, &[0, 1, 2, 4])
                .check_upgrade(&group.state)
                .is_err()
        );

        let newcomers = vec![group.add(1), group.add(1), group.add(1)];
        assert!(accepts(group, &[0, 1, 2], 5, newcomers));
    }
}
