//! Votes: their thresholds, the tally and the outcome.

use althing::rules::Event;
use althing::rules::action::Action;
use althing::rules::event::Consensus;
use althing::rules::evidence::Evidence;
use althing::rules::policy::Rule;
use althing::rules::tally::Shortfall;
use althing::values::time::Seconds;
use althing::{Ballot, Decision, NodeId, ProposalKind, ProposalStatus, Signed, Timestamp};

use crate::{Member, Model, Vote};

/// The cooldown after a member's approval has passed a small freeze (one with at most half of the weight). Until it is
/// over, that member's approval does not count toward another small freeze (CON-23).
const BETWEEN_SMALL_FREEZES: Seconds = Seconds::days(30);

/// A member's latest ballot on a proposal.
pub(crate) struct LastWord<'a> {
    pub(crate) ballot: &'a Signed<Ballot>,
    decision: Decision,
    /// The index of its entry in the history.
    place: usize,
}

struct Count<'a> {
    /// The members whose approval counts, each with its weight.
    approvals: Vec<(&'a Member, u64)>,
    approve: u64,
    reject: u64,
    total: u64,
    is_small_freeze: bool,
}

impl Model {
    /// The rules that a vote on `action` must satisfy now: one of the four built-in rules, and the policy's
    /// requirements whose scope overlaps the grant's (CON-1, CON-2, CON-3).
    pub(crate) fn rules(&self, action: &Action) -> Vec<Rule> {
        use ProposalKind as Kind;
        let kind = action.kind();
        let common = match kind {
            Kind::EmergencyFreeze => &self.constitution.brake,
            Kind::RevokeModel | Kind::RevokeAgent | Kind::RevokeDelegation | Kind::LiftFreeze => {
                &self.constitution.recall
            }
            Kind::AuthorizeModel | Kind::AuthorizeAgent | Kind::Delegation => {
                &self.constitution.grants
            }
            _ => &self.constitution.order,
        };

        let mut rules = vec![common.clone()];
        for it in &self.policy.requirements {
            let scope = action.grants().map(|(_, terms)| &terms.scope);
            if it.kinds.contains(&kind) && scope.is_some_and(|to| it.scope.overlaps(to)) {
                let roles = it.roles.iter();
                rules.push(Rule {
                    requirement: Some(it.name.clone()),
                    weight: it.weight,
                    assent: None,
                    turnout: None,
                    approvers: it.approvers as usize,
                    roles: roles
                        .map(|(role, count)| (role.clone(), *count as usize))
                        .collect(),
                    voting: it.voting_seconds,
                    runs_in_full: !it.early,
                });
            }
        }

        rules
    }

    /// The end of a vote, by the longest voting period among its rules (CON-4).
    pub(crate) fn deadline(rules: &[Rule], opened_at: Timestamp) -> Timestamp {
        let longest = rules.iter().map(|rule| rule.voting).max();
        opened_at.saturating_add(longest.unwrap_or_default())
    }

    /// The ballot that a member signed last. Equivocation counts as a rejection (CON-9, CON-11).
    pub(crate) fn last_word(&self, vote: &Vote, voter: NodeId) -> Option<LastWord<'_>> {
        let words = self.history.iter().enumerate().filter_map(|(place, past)| {
            let (ballot, decision) = match &past.event {
                Event::VoteCast(ballot) => (ballot, ballot.content().decision),
                Event::ByzantineDetected(found) => match found.as_ref() {
                    Evidence::Ballots(found) => (&found.first, Decision::Reject),
                    _ => return None,
                },
                _ => return None,
            };
            let about = (ballot.content().proposal, ballot.content().voter);
            (about == (vote.hash, voter)).then_some(LastWord {
                ballot,
                decision,
                place,
            })
        });
        // Evidence is recorded after the ballot that it contradicts, and `max_by_key` returns the last of equal items.
        words.max_by_key(|word| word.ballot.content().cast_at)
    }

    /// The index in the history of the entry that last replaced a member's key.
    pub(crate) fn key_replaced(&self, node: NodeId) -> Option<usize> {
        self.history.iter().rposition(|past| match &past.event {
            Event::KeyReplaced { keys, .. } => keys.node == node,
            _ => false,
        })
    }

    /// The weight of an approval: the smaller of the member's weights at the opening and now. `None` if the member did
    /// not approve, was removed, or has had its key replaced since (CON-6, CON-19).
    fn approval(&self, vote: &Vote, elector: &Member) -> Option<u64> {
        let now = self.present().find(|member| member.node == elector.node)?;
        let word = self.last_word(vote, elector.node)?;
        let is_void = self.key_replaced(elector.node) > Some(word.place);
        let counts = word.decision == Decision::Approve && !is_void;
        counts.then_some(elector.weight.min(now.weight).get())
    }

    fn count<'a>(&self, vote: &'a Vote) -> Count<'a> {
        let weight = |members: &mut dyn Iterator<Item = &Member>| -> u64 {
            members.map(|member| member.weight.get()).sum()
        };
        let sum = |approvals: &[(&Member, u64)]| -> u64 { approvals.iter().map(|it| it.1).sum() };

        let electorate = vote.electorate.iter();
        let total = weight(&mut electorate.clone()).max(weight(&mut self.present()));
        let approvals = electorate.clone();
        let approvals = approvals.filter_map(|it| Some((it, self.approval(vote, it)?)));
        let mut approvals: Vec<(&Member, u64)> = approvals.collect();

        let is_freeze = vote.proposal.action.kind() == ProposalKind::EmergencyFreeze;
        let is_small_freeze = is_freeze && sum(&approvals) * 2 <= total;
        if is_small_freeze {
            approvals.retain(|(elector, _)| !self.has_frozen(elector.node, vote.opened_at));
        }

        let rejects = |elector: &&Member| {
            let word = self.last_word(vote, elector.node);
            word.is_some_and(|word| word.decision == Decision::Reject)
        };
        Count {
            approve: sum(&approvals),
            approvals,
            reject: weight(&mut electorate.filter(rejects)),
            total,
            is_small_freeze,
        }
    }

    /// Returns whether a member's approval carried a small freeze in the 30 days before `at` (CON-23).
    fn has_frozen(&self, node: NodeId, at: Timestamp) -> bool {
        let mut freezes = self.small_freezes.iter().filter(|(who, _)| *who == node);
        freezes.any(|(_, when)| at < when.saturating_add(BETWEEN_SMALL_FREEZES))
    }

    /// The rules at the opening plus the current rules. A vote must satisfy all of them (CON-7).
    fn all_rules(&self, vote: &Vote) -> Vec<Rule> {
        let mut today = self.rules(&vote.proposal.action);
        today.retain(|rule| !vote.rules.contains(rule));
        [vote.rules.clone(), today].concat()
    }

    fn shortfalls(&self, vote: &Vote, count: &Count<'_>) -> Vec<Shortfall> {
        let (approve, reject, total) = (count.approve, count.reject, count.total);
        let mut shortfalls = Vec::new();
        for rule in self.all_rules(vote) {
            let requirement = || rule.requirement.clone();
            if let Some(expected) = rule.weight.filter(|it| !it.is_met(approve, total)) {
                shortfalls.push(Shortfall::Weight {
                    expected,
                    found: approve,
                    requirement: requirement(),
                    total,
                });
            }

            let voted = approve + reject;
            if let Some(expected) = rule.assent.filter(|it| !it.is_met(approve, voted)) {
                shortfalls.push(Shortfall::Assent {
                    expected,
                    found: approve,
                    rejecting: reject,
                    requirement: requirement(),
                });
            }

            // A rule never requires more approvers than the electorate has.
            let expected = rule.approvers.min(vote.electorate.len());
            let found = count.approvals.len();
            if found < expected {
                shortfalls.push(Shortfall::Approvers {
                    expected,
                    found,
                    requirement: requirement(),
                });
            }

            for (role, expected) in &rule.roles {
                // The approver must have held the role at the opening, and still hold it (CON-12).
                let holds = |it: &Member| it.roles.contains(role);
                let then = count.approvals.iter().filter(|(elector, _)| holds(elector));
                let both = then.filter(|(it, _)| self.member(it.node).is_some_and(holds));
                let found = both.count();
                if found < *expected {
                    shortfalls.push(Shortfall::Role {
                        expected: *expected,
                        found,
                        requirement: requirement(),
                        role: role.clone(),
                    });
                }
            }
        }
        shortfalls
    }

    fn open_votes(&self) -> impl Iterator<Item = &Vote> {
        let votes = self.votes.iter();
        votes.filter(|vote| vote.status == ProposalStatus::Open)
    }

    /// The first open vote that would pass now even if all of the remaining weight rejected it (CON-8).
    pub(crate) fn decided_early(&self) -> Option<(Vote, Timestamp)> {
        let decided = self.open_votes().find(|vote| {
            let mut count = self.count(vote);
            count.reject = count.total - count.approve;
            let runs_in_full = self.all_rules(vote).iter().any(|rule| rule.runs_in_full);
            !runs_in_full && self.shortfalls(vote, &count).is_empty()
        });
        decided.map(|vote| (vote.clone(), self.now()))
    }

    /// The open vote with the earliest deadline up to `until`. Ties go to the vote that opened first.
    pub(crate) fn first_due(&self, until: Timestamp) -> Option<(Vote, Timestamp)> {
        let due = self.open_votes().filter(|vote| vote.deadline <= until);
        let first = due.min_by_key(|vote| vote.deadline);
        first.map(|vote| (vote.clone(), vote.deadline))
    }

    /// Ends a vote: the decision, its effect, and the older votes that it ends (CON-14, CON-15).
    pub(crate) fn conclude(&mut self, vote: &Vote, at: Timestamp) {
        let (proposal_id, action) = (vote.id, &vote.proposal.action);
        let count = self.count(vote);
        let shortfalls = self.shortfalls(vote, &count);
        let has_passed = shortfalls.is_empty();
        let consensus = Event::ConsensusReached(Consensus {
            approve: count.approve,
            proposal_id,
            reject: count.reject,
            shortfalls,
            total: count.total,
        });
        self.record(at, consensus);

        if !has_passed {
            return;
        }

        if count.is_small_freeze {
            let approving = count
                .approvals
                .iter()
                .map(|(elector, _)| (elector.node, at));
            self.small_freezes.extend(approving);
        }

        match self.effect(proposal_id, action.clone(), at) {
            Ok(effect) => self.record(at, effect),
            Err(reason) => {
                let reason = reason.to_owned();
                return self.record(
                    at,
                    Event::ProposalFailed {
                        proposal_id,
                        reason,
                    },
                );
            }
        }

        let older = self.votes.iter().take_while(|older| older.id != vote.id);
        let older = older.filter(|older| older.status == ProposalStatus::Open);
        let ended = older.filter(|older| supersedes(action, &older.proposal.action));
        let ended: Vec<_> = ended.map(|older| older.id).collect();
        for proposal_id in ended {
            self.record(at, Event::ProposalSuperseded { proposal_id });
        }
    }
}

/// Returns whether a decision ends an older vote on `older` (CON-15).
fn supersedes(decided: &Action, older: &Action) -> bool {
    if let (Some((kind, ended)), Some((granted, terms))) = (decided.revokes(), older.grants()) {
        return match ended.grant_id {
            Some(grant) => terms.replaces.contains(&grant),
            None => (kind, &ended.subject) == (granted, &terms.subject),
        };
    }

    match (decided, older) {
        (Action::ReplaceKey { keys: it }, Action::ReplaceKey { keys: older }) => {
            it.node == older.node
        }
        (Action::ChangeNode(it), Action::ChangeNode(older)) => {
            let is_same = it.name.is_some() && older.name.is_some()
                || it.weight.is_some() && older.weight.is_some()
                || it.roles.is_some() && older.roles.is_some()
                || it.domain.is_some() && older.domain.is_some();
            it.node == older.node && is_same
        }
        (Action::EmergencyFreeze { target: it, .. }, Action::LiftFreeze { target: older }) => {
            it == older
        }
        (Action::UpdatePolicy { .. }, Action::UpdatePolicy { .. }) => true,
        _ => false,
    }
}
