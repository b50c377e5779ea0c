//! A run in a few lines: its ledger, together with its outages, failovers and restores.
//!
//! Proposals and ballots appear when they were signed, because a stop can take effect long before a host adds it to the
//! ledger. Ballots that follow a decision change nothing, and are left out.

use std::collections::{BTreeMap, BTreeSet};

use althing::internal::format::abbreviated;
use althing::rules::evidence::Evidence;
use althing::rules::state::ProposalState;
use althing::values::slug::Slug;
use althing::{Action, Decision, Event, NodeId, ProposalId, ProposalStatus, State, Timestamp};
use althing_views::layout::bare_name;
use althing_views::model::outcome::Outcome;
use althing_views::text::{failure, plural};

use super::{Report, clause, faults, listed, outages, verdict};
use crate::founding::START;
use crate::setup::Mode;
use crate::stops::allows;
use crate::timing::{StopReport, seconds};
use crate::trace::{ClusterFailure, Mark};
use crate::world::day_of;

pub(super) struct Story<'r> {
    report: &'r Report,
    lines: Vec<Line>,
    /// What the lines leave out.
    pub(super) notes: Vec<String>,
}

pub(super) struct Line {
    at: Timestamp,
    topic: Topic,
    pub(super) text: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Topic {
    Fault,
    Proposal(ProposalId),
    /// Ballots or a result, whose text does not name the proposal.
    Voting(ProposalId),
    Other,
}

impl Line {
    pub(super) fn is_fault(&self) -> bool {
        self.topic == Topic::Fault
    }
}

struct SignedBallot {
    at: Timestamp,
    voter: NodeId,
    decision: Decision,
}

impl<'r> Story<'r> {
    pub(super) fn of(report: &'r Report) -> Self {
        let mut story = Self {
            report,
            lines: Vec::new(),
            notes: Vec::new(),
        };
        story.add_founding();
        story.add_outages();
        story.add_operations();
        story.add_votes();
        story.add_lost_proposals();
        story.add_evidence();
        story.add_early_stops();
        if report.breach.is_some() {
            let text = match report.trace.failure {
                Some(ClusterFailure::Halt { .. }) => "The run ends with the cluster still halted.",
                _ => "The run ends with a violated invariant.",
            };
            story.add(report.played.ended_at, Topic::Fault, text.to_owned());
        }
        story.lines.sort_by_key(|line| line.at);
        story.name_proposals();

        if let Some(member) = report.played.side_of_fork {
            let name = report.trace.name(member);
            story.notes.push(format!(
                "The members' ledgers conflict. This report follows {name}'s."
            ));
        }
        story
    }

    pub(super) fn days(&self) -> impl Iterator<Item = (u64, &[Line])> {
        let days = self
            .lines
            .chunk_by(|one, next| day_of(one.at) == day_of(next.at));
        days.map(|lines| (day_of(lines[0].at), lines))
    }

    fn state(&self) -> &'r State {
        &self.report.ledger.state
    }

    fn add(&mut self, at: Timestamp, topic: Topic, text: String) {
        self.lines.push(Line { at, topic, text });
    }

    fn add_founding(&mut self) {
        let members = self.report.played.scenario.each_member();
        let founders = members.iter().filter(|member| member.is_founder());
        let names = founders.map(|member| match member.weight.get() {
            1 => member.name.to_string(),
            weight => format!("{} (weight {weight})", member.name),
        });
        let mut text = format!("Founded by {}.", listed(names));
        if self.report.mode != Mode::Cluster && members[0].name.as_str() != "host" {
            text += &format!(" {} is the host.", members[0].name);
        }

        self.add(START, Topic::Other, text);
        for fault in faults::configured(self.report) {
            self.add(START, Topic::Fault, fault);
        }
    }

    fn add_outages(&mut self) {
        let played = &self.report.played;
        for outage in outages::played(self.report) {
            let period = &outage.period;
            let who = clause(outage.members, "is", "are");
            let (begins, ends) = match outage.crash {
                true => ("down", "up again"),
                false => ("cut off from the others", "connected again"),
            };
            if day_of(period.start) == day_of(period.end) {
                let length = abbreviated(seconds(period));
                self.add(
                    period.start,
                    Topic::Fault,
                    format!("{who} {begins} for {length}."),
                );
                continue;
            }
            self.add(period.start, Topic::Fault, format!("{who} {begins}."));
            if period.end <= played.ended_at {
                self.add(period.end, Topic::Other, format!("{who} {ends}."));
            }
        }
    }

    fn add_operations(&mut self) {
        let Report { trace, played, .. } = self.report;
        for &(member, at, mark) in trace.marks.get(&0).into_iter().flatten() {
            let name = trace.name(member);
            let mut restores = played.setup.restores.iter();
            let restore = restores.find(|it| it.member == *name && u64::from(it.day) == day_of(at));
            match (mark, restore) {
                (Mark::Failover, _) => self.add(
                    at,
                    Topic::Other,
                    format!("Failover: {name} becomes the host."),
                ),
                (Mark::Restore, Some(restore)) => {
                    let text = format!(
                        "{name} is restored from its backup of day {}.",
                        restore.backup_day
                    );
                    self.add(at, Topic::Fault, text);
                }
                _ => {}
            }
        }
    }

    /// Tells the planned votes, and any other that passed. Dishonest members make too many proposals to tell them all.
    fn add_votes(&mut self) {
        let attempts = self
            .report
            .played
            .planned
            .iter()
            .flat_map(|planned| &planned.attempts);
        let planned = BTreeSet::from_iter(attempts.map(|(id, _)| *id));

        let mut other_proposers = Vec::new();
        for vote in self.state().proposals.iter() {
            if planned.contains(&vote.id) || vote.status == ProposalStatus::Passed {
                self.add_vote(vote);
            } else {
                other_proposers.push(self.state().members.name_of(vote.content.proposer));
            }
        }
        if !other_proposers.is_empty() {
            let count = plural(other_proposers.len(), "other proposal");
            let names = listed(BTreeSet::from_iter(other_proposers));
            self.notes
                .push(format!("{names} made {count}, which did not pass."));
        }
    }

    fn add_lost_proposals(&mut self) {
        let played = &self.report.played;
        for (plan, planned) in played.scenario.votes.iter().zip(&played.planned) {
            if let (Some((id, at)), None) = (planned.attempts.first(), planned.vote(self.state())) {
                let text = format!(
                    "\"{}\" is proposed, but this ledger never gets it.",
                    plan.propose
                );
                self.add(*at, Topic::Proposal(*id), text);
            }
        }
    }

    fn add_vote(&mut self, vote: &ProposalState) {
        let state = self.state();
        let signed_at = vote.content.created_at.min(vote.opened_at);
        let proposer = state.members.name_of(vote.content.proposer);
        let mut text = format!("{proposer} proposes to {}.", aim(state, vote));
        if day_of(vote.opened_at) > day_of(signed_at) {
            text += &format!(
                " It enters the ledger only on day {}.",
                day_of(vote.opened_at)
            );
        }
        self.add(signed_at, Topic::Proposal(vote.id), text);

        let topic = Topic::Voting(vote.id);
        let ballots = self.ballots(vote, signed_at);
        for ballots in ballots.chunk_by(|one, next| day_of(one.at) == day_of(next.at)) {
            self.add(ballots[0].at, topic, voters(state, ballots));
        }

        let Some(end) = &vote.ended else { return };
        let result = result(state, vote, end.at);
        match self.lines.last_mut() {
            Some(line) if line.topic == topic && day_of(line.at) == day_of(end.at) => {
                line.at = end.at;
                line.text += &format!(" {result}");
            }
            _ => self.add(end.at, topic, result),
        }
    }

    /// The ballots before a vote's end, in the order of their signing.
    fn ballots(&self, vote: &ProposalState, proposed_at: Timestamp) -> Vec<SignedBallot> {
        let last_entry = vote
            .ended
            .as_ref()
            .map_or(usize::MAX, |end| end.entry as usize);
        let mut ballots = Vec::new();
        for entry in self.report.ledger.entries.iter().take(last_entry) {
            if let Event::VoteCast(signed) = &entry.event
                && signed.content().proposal == vote.hash
            {
                let ballot = signed.content();
                ballots.push(SignedBallot {
                    // A dishonest member can misdate its ballot.
                    at: ballot.cast_at.max(proposed_at).min(entry.timestamp),
                    voter: ballot.voter,
                    decision: ballot.decision,
                });
            }
        }
        ballots.sort_by_key(|ballot| ballot.at);
        ballots
    }

    /// Tells the first and the last evidence against each member.
    fn add_evidence(&mut self) {
        let mut by_member: BTreeMap<String, Vec<(Timestamp, &Evidence)>> = BTreeMap::new();
        for entry in &self.report.ledger.entries {
            if let Event::ByzantineDetected(found) = &entry.event {
                let name = self.state().members.name_of(found.node());
                by_member
                    .entry(name)
                    .or_default()
                    .push((entry.timestamp, found));
            }
        }

        for (name, all) in by_member {
            let (at, first) = all[0];
            let text = match first {
                // Elsewhere there are no rounds, and a liar makes the numbers up.
                Evidence::Consensus(found) if !self.report.rounds.is_empty() => {
                    format!(
                        "Evidence: {name} signed twice at height {}, round {}.",
                        found.height, found.round
                    )
                }
                _ => format!(
                    "Evidence: {name} signed {}.",
                    verdict::signed(first, self.report.mode)
                ),
            };
            self.add(at, Topic::Fault, text);
            if let [_, .., (last, _)] = all[..] {
                let text = format!("{name} is caught again, {} times in all.", all.len());
                self.add(last, Topic::Fault, text);
            }
        }
    }

    /// Tells who ceased to allow a model on an earlier day than the ledger says so.
    fn add_early_stops(&mut self) {
        let report = self.report;
        if report.mode != Mode::Host {
            return;
        }
        for stop in &report.stops {
            let decision = report
                .decision_times
                .iter()
                .find(|time| time.vote == stop.vote);
            let is_early = |at| decision.is_none_or(|time| day_of(at) < day_of(time.decided_at));
            let early = Vec::from_iter(first_stops(stop).filter(|(at, _)| is_early(*at)));

            let plan = report.played.scenario.votes.get(stop.vote);
            let model = plan.and_then(|plan| plan.propose.stopped());
            if let (Some((last, _)), Some(model)) = (early.iter().max(), model) {
                let names = listed(early.iter().map(|(_, name)| name));
                let text = format!(
                    "{} has stopped at {names}, ahead of the ledger.",
                    bare_name(model)
                );
                self.add(*last, Topic::Other, text);
            }
        }
    }

    /// Says which proposal a line is about, unless it is the one that was mentioned last.
    fn name_proposals(&mut self) {
        let state = self.state();
        let mut current = None;
        for line in &mut self.lines {
            if let Topic::Voting(id) = line.topic
                && current != Some(id)
                && let Some(vote) = state.proposals.get(id)
            {
                line.text = format!("({}) {}", aim(state, vote), line.text);
            }
            if let Topic::Proposal(id) | Topic::Voting(id) = line.topic {
                current = Some(id);
            }
        }
    }
}

/// For each member that allowed the model when its stop was proposed, the time at which it first ceased to.
fn first_stops(stop: &StopReport) -> impl Iterator<Item = (Timestamp, &Slug)> {
    let stopped = stop.members.iter().filter(|reach| reach.seconds.is_some());
    stopped.filter_map(|reach| {
        let first = reach.periods.first()?;
        (first.start == stop.proposed_at).then_some((first.end, &reach.member))
    })
}

/// "a and b approve; c rejects." Each member appears once, with its last ballot.
fn voters(state: &State, ballots: &[SignedBallot]) -> String {
    let verbs = [
        (Decision::Approve, "approves", "approve"),
        (Decision::Reject, "rejects", "reject"),
        (Decision::Abstain, "abstains", "abstain"),
    ];
    let mut clauses = Vec::new();
    for (decision, singular, plural) in verbs {
        let mut names = Vec::new();
        for (node, member) in state.members.ever() {
            let own = Vec::from_iter(ballots.iter().filter(|ballot| ballot.voter == node));
            if own.last().is_some_and(|last| last.decision == decision) {
                let has_changed = own.iter().any(|ballot| ballot.decision != decision);
                names.push(if has_changed {
                    format!("{} (after changing its vote)", member.name)
                } else {
                    member.name.to_string()
                });
            }
        }
        if !names.is_empty() {
            clauses.push(clause(&names, singular, plural));
        }
    }
    format!("{}.", clauses.join("; "))
}

/// What follows "proposes to".
fn aim(state: &State, vote: &ProposalState) -> String {
    let name = |node| state.members.name_of(node);
    match &vote.content.action {
        Action::AuthorizeModel(terms) | Action::AuthorizeAgent(terms) => {
            format!("authorize {}", bare_name(&terms.subject))
        }
        Action::Delegation { terms, .. } => format!("delegate to {}", bare_name(&terms.subject)),
        Action::RevokeModel(terms)
        | Action::RevokeAgent(terms)
        | Action::RevokeDelegation(terms) => {
            format!("revoke {}", bare_name(&terms.subject))
        }
        Action::EmergencyFreeze { target, .. } => format!("freeze {}", bare_name(target)),
        Action::LiftFreeze { target } => format!("lift the freeze of {}", bare_name(target)),
        Action::AddNode(member) => format!("admit {}", member.name),
        Action::ChangeNode(change) => match change.weight {
            Some(weight) => format!("give {} the weight {weight}", name(change.node)),
            None => format!("change the member {}", name(change.node)),
        },
        Action::RemoveNode { node } => format!("remove {}", name(*node)),
        Action::ReplaceKey { keys } => format!("give {} another key", name(keys.node)),
        Action::UpdatePolicy { .. } => "change the policy".to_owned(),
    }
}

fn result(state: &State, vote: &ProposalState, at: Timestamp) -> String {
    if let Some(code) = vote.ended.as_ref().and_then(|end| end.failure.as_ref()) {
        return format!("Passed, but not carried out: {}.", failure(code));
    }

    let when = if at == vote.deadline {
        " at the deadline"
    } else {
        ""
    };
    match (Outcome::of(vote), &vote.content.action) {
        (Outcome::Passed, Action::AuthorizeModel(terms)) if allows(state, &terms.subject, at) => {
            format!("Passed{when}: {} may run.", bare_name(&terms.subject))
        }
        (Outcome::Passed, Action::RevokeModel(terms)) if !allows(state, &terms.subject, at) => {
            format!("Passed{when}: {} is revoked.", bare_name(&terms.subject))
        }
        (Outcome::Passed, Action::EmergencyFreeze { target, .. }) => {
            format!("Passed{when}: {} is frozen.", bare_name(target))
        }
        (Outcome::Passed, Action::RemoveNode { node }) => {
            let name = state.members.name_of(*node);
            format!("Passed{when}: {name} is no longer a member.")
        }
        (Outcome::Passed, _) => format!("Passed{when}."),
        (Outcome::Lapsed, _) => format!("Lapsed{when}, with too few approvals."),
        (outcome, _) => format!("The proposal is {}{when}.", outcome.name()),
    }
}
