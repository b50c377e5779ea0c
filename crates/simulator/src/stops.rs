//! The liveness of stops: a freeze or revocation that honest members want must take effect everywhere.

use althing::values::time::Seconds;
use althing::{Context, Decision, GrantKind, ProposalStatus, State, Subject, Timestamp};

use crate::machines::ask;
use crate::network::MemberSet;
use crate::plan::{FREEZE, Opinion, PlannedAction};
use crate::promise::Promise;
use crate::rule_set::RuleSet;
use crate::setup::Mode;
use crate::world::World;

/// Returns whether a state, with its deadlines already applied, lets a model run.
pub(crate) fn allows(state: &State, model: &Subject, at: Timestamp) -> bool {
    let verdict = state
        .grants
        .check(GrantKind::Model, model, &Context::default(), at);
    verdict.is_allowed()
}

impl World<'_> {
    /// The model of a planned stop that honest members with a majority want, and that no later vote reverses.
    fn wanted_stop(&self, place: usize) -> Option<Subject> {
        let plan = &self.scenario.votes[place];
        let model = plan.propose.stopped()?;
        // The other rule sets are only for comparison, and promise nothing about stops.
        if self.scenario.rules != RuleSet::Althing || !self.is_validly_proposed(place) {
            return None;
        }
        if !self.has_honest_majority(place) {
            return None;
        }

        let mut later = self
            .scenario
            .votes
            .iter()
            .filter(|vote| vote.day >= plan.day);
        let is_reversed = later.any(|vote| vote.propose.allowed().as_ref() == Some(&model));
        (!is_reversed).then_some(model)
    }

    /// Returns whether the scenario lets honest members with a majority approve a planned vote.
    pub(crate) fn has_honest_majority(&self, place: usize) -> bool {
        let planned = self.intentions(place);
        if planned.ballots.is_empty() && planned.honest != Opinion::Approve {
            return false;
        }
        let approvers = self.honest_members().iter().filter(|member| {
            planned.of(*member, &self.members[*member].name) == Some(Decision::Approve)
        });
        self.is_majority(approvers.collect())
    }

    /// Returns whether a planned proposal was signed, and is in the ledger or can still enter it.
    fn is_validly_proposed(&self, place: usize) -> bool {
        let planned = &self.planned[place];
        if planned.attempts.is_empty() || planned.refusal.is_some() {
            return false;
        }

        let state = &self.ledger().state;
        let is_member = |member: usize| state.members.present(self.members[member].node).is_some();
        let proposer = self.proposer(&self.scenario.votes[place]);
        planned.vote(state).is_some() || proposer.is_some_and(is_member)
    }

    fn is_majority(&self, members: MemberSet) -> bool {
        let state = &self.ledger().state;
        2 * self.weight(state, members) > state.members.total_weight()
    }

    fn is_freeze(&self, place: usize) -> bool {
        matches!(self.scenario.votes[place].propose, PlannedAction::Freeze(_))
    }

    /// The honest members whose installations must obey a stop.
    fn obeying(&self) -> MemberSet {
        let state = &self.ledger().state;
        let members = self.honest_members().iter().filter(|member| {
            state.members.present(self.members[*member].node).is_some()
                && (*member != 0 || self.host_attacks.is_empty())
        });
        members.collect()
    }

    /// Returns whether a member's node denies a model although its ledger allows it, which shows that it obeys a
    /// pending stop. A freeze expires, so for a freeze any denial since the proposal counts.
    fn honours(&self, member: usize, place: usize, model: &Subject) -> bool {
        let (denials, since) = (
            &self.members[member].denials,
            self.planned[place].proposed_at(),
        );
        let mut recent =
            denials
                .iter()
                .rev()
                .take(if self.is_freeze(place) { usize::MAX } else { 1 });
        recent.any(|(at, denied)| {
            denied.contains(model) && (!self.is_freeze(place) || Some(*at) >= since)
        })
    }

    /// Returns whether a wanted stop failed for lack of ballots in time, so that its proposer signs it again.
    pub(crate) fn has_lapsed(&self, member: usize, place: usize) -> bool {
        // A forked ledger never converges, so the run would not end.
        if !self.has_honest_host() {
            return false;
        }

        let (Some(model), Some((id, signed_at))) =
            (self.wanted_stop(place), self.planned[place].attempts.last())
        else {
            return false;
        };
        let state = &self.members[member].replica.state;
        if self.planned[place]
            .vote(state)
            .is_some_and(|vote| vote.status == ProposalStatus::Passed)
        {
            return false;
        }

        match state.proposals.get(*id).map(|vote| vote.status) {
            // A node drops an incomplete stop that it could not deliver within a day. The rules also refuse a proposal
            // whose signing key the group has since replaced.
            status @ (None | Some(ProposalStatus::Open)) => {
                let seat = state.members.get(self.members[member].node);
                let may_be_void =
                    status.is_none() && seat.is_some_and(|seat| seat.replacements > 0);
                let may_be_lost = self.mode == Mode::Host || may_be_void;
                let is_overdue = self.now > signed_at.saturating_add(Seconds::days(2));
                may_be_lost && is_overdue && !self.honours(member, place, &model)
            }
            Some(status) => status == ProposalStatus::Rejected,
        }
    }

    /// The first wanted stop that is not in effect.
    pub(crate) fn ineffective_stop(&self) -> Option<usize> {
        (0..self.planned.len()).find(|place| {
            let Some(model) = self.wanted_stop(*place) else {
                return false;
            };
            let status = self.planned[*place]
                .vote(&self.ledger().state)
                .map(|vote| vote.status);
            let honours = |member| self.honours(member, *place, &model);
            let is_pending = match self.is_freeze(*place) {
                true => self.obeying().iter().any(honours),
                false => self.obeying().iter().all(honours),
            };
            // A stop that is superseded or can't be carried out has nothing left to stop.
            matches!(
                status,
                None | Some(ProposalStatus::Open | ProposalStatus::Rejected)
            ) && !is_pending
        })
    }

    /// Checks the stops in each honest member's own ledger, because after a fork there is no common ledger.
    pub(crate) fn check_stops_after_fork(&mut self) {
        for (place, plan) in self.scenario.votes.iter().enumerate() {
            let Some(model) = self.wanted_stop(place) else {
                continue;
            };
            let missed = self.obeying().iter().find(|member| {
                let state = self.members[*member].replica.state.settled(self.now);
                let status = self.planned[place].vote(&state).map(|vote| vote.status);
                status != Some(ProposalStatus::Passed) && allows(&state, &model, self.now)
            });
            if let Some(member) = missed {
                let (title, name) = (&plan.propose, &self.members[member].name);
                let found = format!(
                    "an honest majority wants \"{title}\", and the host's fork keeps it from {name}"
                );
                self.checker.fail(Promise::Progress, found);
            }
        }
    }

    /// Checks that every wanted stop took effect, and that every honest node can answer checks again.
    pub(crate) fn check_stops(&mut self) {
        if let Some(place) = self.ineffective_stop() {
            let title = &self.scenario.votes[place].propose;
            let found = format!("an honest majority wants \"{title}\", and it never took effect");
            self.checker.fail(Promise::Progress, found);
        }

        for member in self.obeying().iter() {
            let models = self
                .scenario
                .votes
                .iter()
                .filter_map(|vote| vote.propose.allowed());
            if let Some(error) = self.node(member).and_then(|node| {
                models
                    .into_iter()
                    .find_map(|model| ask(&node, &model).err())
            }) {
                let found = format!("{} still can't answer: {error}", self.members[member].name);
                self.checker.fail(Promise::Progress, found);
            }
        }
    }

    /// Checks that a member knows of the stops that its peers have proposed, and obeys those that a majority has
    /// signed, even if the host is unreachable.
    pub(crate) fn check_pending_stops(&mut self, member: usize) {
        let votes = &self.scenario.votes;
        // A restore loses ballots, and a change of members or keys voids them.
        let changes_members = votes.iter().any(|vote| vote.propose.member().is_some());
        if changes_members || !self.setup.restores.is_empty() {
            return;
        }

        let peers = self.links.reachable(member).and(self.obeying());
        let has_heard_peers = self.setup.has_peers() && self.is_synced();
        if !has_heard_peers || !peers.contains(member) {
            return;
        }

        let peers: MemberSet = peers
            .iter()
            .filter(|peer| self.members[*peer].outbox.is_empty())
            .collect();
        for (place, plan) in votes.iter().enumerate() {
            let (Some(model), Some(node)) = (self.wanted_stop(place), self.node(member)) else {
                continue;
            };
            let problem = if self.is_signed_by(place, peers) {
                "ignores"
            } else if self.is_unheard(member, place, peers) {
                "has not heard of"
            } else {
                continue;
            };

            let grants = votes
                .iter()
                .filter(|vote| vote.propose.allowed().as_ref() == Some(&model));
            if grants.count() == 1 && ask(&node, &model).is_ok_and(|answer| answer.is_allowed()) {
                let (name, title) = (&self.members[member].name, &plan.propose);
                let found =
                    format!("{name} {problem} \"{title}\", although it reaches the signers");
                self.checker.fail(Promise::Progress, found);
            }
        }
    }

    /// Returns whether approvals by `members` alone gave a stop a majority within a day, and it has not expired.
    fn is_signed_by(&self, place: usize, members: MemberSet) -> bool {
        self.planned[place].attempts.iter().any(|(id, signed_at)| {
            let approvers = members.iter().filter(|member| {
                self.members[*member]
                    .said
                    .get(id)
                    .is_some_and(|(at, decision)| {
                        *decision == Decision::Approve
                            && *at < signed_at.saturating_add(Seconds::DAY)
                    })
            });
            let has_expired = self.is_freeze(place) && self.now >= signed_at.saturating_add(FREEZE);
            !has_expired && self.is_majority(approvers.collect())
        })
    }

    /// Returns whether one of `peers` proposed the stop within the last day, and `member` has not received it.
    fn is_unheard(&self, member: usize, place: usize, peers: MemberSet) -> bool {
        let proposer = self.proposer(&self.scenario.votes[place]);
        self.planned[place]
            .attempts
            .last()
            .is_some_and(|(id, signed_at)| {
                self.now < signed_at.saturating_add(Seconds::DAY)
                    && proposer.is_some_and(|proposer| peers.contains(proposer))
                    && self.signing_state(member).proposals.get(*id).is_none()
            })
    }
}
