//! The table of votes: how each planned vote ended, and how long its decision and its stop took.

use std::fmt;
use std::ops::Range;

use althing::values::slug::Slug;
use althing::{ProposalStatus, Timestamp};
use althing_views::model::outcome::Outcome;

use super::quorum::QuorumLoss;
use super::warnings::Concern;
use super::{Report, VoteReport, listed};
use crate::founding::START;
use crate::plan::{Planned, PlannedAction};
use crate::scenario::VotePlan;
use crate::setup::Mode;
use crate::timing::{StopReach, StopReport, seconds};
use crate::trace::Fault;
use crate::world::{DAY, day_of};
use althing::internal::format::abbreviated;
use althing::rules::state::ProposalState;
use althing::rules::tally::OtherVotes;

/// A row of the table. A cell that does not apply is empty.
#[derive(Default)]
pub(super) struct VoteRow {
    pub(super) title: String,
    pub(super) proposed: String,
    pub(super) result: String,
    pub(super) has_passed: bool,
    pub(super) decided_after: String,
    pub(super) allowed_for: String,
    /// Sentences for below the table, such as why the vote failed.
    pub(super) notes: Vec<String>,
    pub(super) warnings: Vec<(Concern, String)>,
}

/// A proposal that was signed after its planned day. The vote's times leave out that wait.
#[derive(Debug)]
struct LateProposal {
    planned_day: u64,
    day: u64,
    /// The proposer, if it was down at the end of the planned day.
    crashed_proposer: Option<Slug>,
}

impl LateProposal {
    fn of(report: &Report, vote: usize) -> Option<Self> {
        let Report {
            played,
            ledger,
            trace,
            ..
        } = report;
        let planned = played.planned.get(vote)?;
        let planned_day = u64::from(played.scenario.votes.get(vote)?.day);
        let day = day_of(planned.proposed_at()?);
        if day <= planned_day {
            return None;
        }

        let crashed_proposer = planned.vote(&ledger.state).and_then(|proposal| {
            let name = &ledger.state.members.get(proposal.content.proposer)?.name;
            let member = trace.lanes.iter().position(|(lane, _)| lane == name)?;
            let mut days_down = trace
                .crashes(member)
                .map(|crash| day_of(crash.start)..day_of(crash.end));
            days_down
                .any(|days| days.contains(&planned_day))
                .then(|| name.clone())
        });
        Some(Self {
            planned_day,
            day,
            crashed_proposer,
        })
    }
}

/// What follows the vote's title in a sentence.
impl fmt::Display for LateProposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            planned_day, day, ..
        } = self;
        write!(
            f,
            "was planned for day {planned_day}, but proposed only on day {day}"
        )?;
        match &self.crashed_proposer {
            Some(name) => write!(f, ": {name} was down."),
            None => f.write_str("."),
        }
    }
}

pub(super) fn rows(report: &Report) -> Vec<VoteRow> {
    let plans = report
        .played
        .scenario
        .votes
        .iter()
        .zip(&report.played.planned);
    let mut rows = Vec::new();
    for (index, (vote, (plan, planned))) in report.votes.iter().zip(plans).enumerate() {
        let mut row = VoteRow {
            title: vote.title.clone(),
            proposed: planned
                .proposed_at()
                .map_or("never".to_owned(), |at| format!("day {}", day_of(at))),
            ..VoteRow::default()
        };
        if let Some(late) = LateProposal::of(report, index) {
            row.warn(Concern::LateProposal(index), &late.to_string());
        } else if let Some(wait) = wait_for_proposer(report, planned) {
            row.warn(Concern::LateProposal(index), &wait);
        }
        if names_unknown_model(report, plan) {
            row.warn(
                Concern::UnknownModel(index),
                "is about a model that no vote authorizes. Check its spelling.",
            );
        }
        row.add_result(report, vote, planned);

        let decision = report.decision_times.iter().find(|time| time.vote == index);
        if planned.proposed_at().is_some() {
            row.decided_after =
                decision.map_or("never".to_owned(), |time| abbreviated(time.seconds));
        }
        if let Some(stop) = report.stops.iter().find(|stop| stop.vote == index) {
            row.add_stop(stop);
            if let Some(decision) = decision {
                row.add_cut_off(report, stop, decision.decided_at);
                row.add_halt(report, stop, decision.decided_at);
            }
        } else if let Some(decision) = decision {
            row.add_exposure(report, index, plan, decision.decided_at);
        }
        rows.push(row);
    }
    rows
}

fn had_enough_approvals(report: &Report, vote: &ProposalState) -> bool {
    let state = report.ledger.state_at_count(vote);
    let open = state.proposals.get(vote.id);
    open.is_some_and(|vote| state.shortfalls(vote, OtherVotes::AsCast).is_empty())
}

fn names_unknown_model(report: &Report, plan: &VotePlan) -> bool {
    use PlannedAction::{Authorize, Freeze, Lift, Revoke};
    let (Revoke(model) | Freeze(model) | Lift(model)) = &plan.propose else {
        return false;
    };
    let mut plans = report.played.scenario.votes.iter();
    !plans.any(|other| other.propose == Authorize(model.clone()))
}

/// Tells of a crash that held a proposal up within its planned day.
fn wait_for_proposer(report: &Report, planned: &Planned) -> Option<String> {
    let state = &report.ledger.state;
    let name = &state
        .members
        .get(planned.vote(state)?.content.proposer)?
        .name;
    let member = report
        .trace
        .lanes
        .iter()
        .position(|(lane, _)| lane == name)?;
    let at = planned.proposed_at()?;
    let mut crashes = report.trace.crashes(member);
    // An outage that ends at midnight takes nothing from the day.
    let midnight = START.as_micros() + day_of(at) * DAY;
    let crash = crashes.find(|it| it.end <= at && it.end.as_micros() > midnight)?;
    Some(format!(
        "was proposed only after {name} had been down for {}, which its times leave out. `by` names another proposer.",
        abbreviated(seconds(crash))
    ))
}

pub(crate) fn caveat(report: &Report) -> Option<&'static str> {
    (report.mode == Mode::Cluster && !report.stops.is_empty())
        .then_some("Only stops in the ledger count here. In a real cluster, a stop that has enough approvals takes effect even while consensus is halted.")
}

/// The first time after a stop's proposal at which none of these members allowed the model.
fn all_stopped_at(proposed_at: Timestamp, reached: &[&StopReach]) -> Timestamp {
    let periods = || reached.iter().flat_map(|reach| &reach.periods);
    let mut at = proposed_at;
    while let Some(period) = periods().find(|period| period.contains(&at)) {
        at = period.end;
    }
    at
}

/// A member that was down, is restored or joins can allow the model after everyone else has stopped.
fn relapse(reached: &[&StopReach], stopped_at: Timestamp) -> Option<String> {
    let mut members = Vec::new();
    let mut periods: Vec<&Range<Timestamp>> = Vec::new();
    let mut longest: u64 = 1;
    for reach in reached {
        let late = Vec::from_iter(
            reach
                .periods
                .iter()
                .filter(|period| period.end > stopped_at),
        );
        if !late.is_empty() {
            members.push(&reach.member);
            longest = longest.max(late.iter().copied().map(seconds).sum());
            periods.extend(late);
        }
    }

    let first = periods.iter().map(|period| day_of(period.start)).min()?;
    let last = periods.iter().map(|period| day_of(period.end)).max()?;
    let when = if first == last {
        format!("on day {last}")
    } else {
        format!("between days {first} and {last}")
    };
    let up_to = if members.len() > 1 { "up to " } else { "" };
    Some(format!(
        "{} still allowed the model for {up_to}{} {when}",
        listed(members),
        abbreviated(longest)
    ))
}

impl VoteRow {
    pub(super) fn sentence(&self) -> String {
        let mut sentence = format!("{}: {}", self.title, self.result);
        for (label, time) in [
            ("decided after", &self.decided_after),
            ("still allowed for", &self.allowed_for),
        ] {
            if !time.is_empty() {
                sentence += &format!("; {label}: {time}");
            }
        }
        sentence
    }

    fn note(&mut self, predicate: &str) {
        self.notes.push(format!("\"{}\" {predicate}", self.title));
    }

    fn warn(&mut self, concern: Concern, predicate: &str) {
        self.warnings
            .push((concern, format!("\"{}\" {predicate}", self.title)));
    }

    fn add_result(&mut self, report: &Report, vote: &VoteReport, planned: &Planned) {
        let Some(proposal) = planned.vote(&report.ledger.state) else {
            self.result = "not opened".to_owned();
            return self.note(&match &planned.refusal {
                Some((code, reason)) => format!("was refused: {reason} [{code}]"),
                None if planned.attempts.is_empty() => {
                    "had not been proposed when the run ended.".to_owned()
                }
                None => format!("did not open: {}.", vote.reason),
            });
        };

        self.has_passed = proposal.status == ProposalStatus::Passed;
        self.result = Outcome::of(proposal).name().to_owned();
        if let Some(count) = proposal
            .ended
            .as_ref()
            .and_then(|end| end.decision.as_ref())
        {
            self.result += &format!(", {} to {}", count.approve, count.reject);
        }

        match proposal.status {
            ProposalStatus::Passed if planned.attempts.len() > 1 => {
                self.note(&format!("was proposed {} times.", planned.attempts.len()));
            }
            ProposalStatus::Passed | ProposalStatus::Open | ProposalStatus::Withdrawn => {}
            ProposalStatus::Superseded if had_enough_approvals(report, proposal) => {
                self.note(&format!("had enough approvals to pass at its deadline on day {}, but not to pass earlier. A later decision ended it first.", day_of(proposal.deadline)));
            }
            _ => self.note(&format!("failed: {}.", vote.reason)),
        }
    }

    fn add_stop(&mut self, stop: &StopReport) {
        let (missed, reached): (Vec<_>, Vec<_>) = stop
            .members
            .iter()
            .partition(|reach| reach.seconds.is_none());
        if let Some(relapse) = relapse(&reached, all_stopped_at(stop.proposed_at, &reached)) {
            self.warn(
                Concern::Relapse(stop.vote),
                &format!("had taken effect, but {relapse}."),
            );
        }

        let Some(longest) = stop.longest() else {
            self.allowed_for = "never stopped".to_owned();
            let names = listed(missed.iter().map(|reach| &reach.member));
            return self.warn(
                Concern::MissedStop(stop.vote),
                &format!("never reached {names}."),
            );
        };
        self.allowed_for = abbreviated(longest);
        let slowest = reached
            .iter()
            .filter(|reach| reach.seconds == Some(longest));
        if let [only] = Vec::from_iter(slowest)[..] {
            self.allowed_for += &format!(" (at {})", only.member);
        }
    }

    /// Marks a time that pending stops, which the simulated cluster lacks, could have shortened.
    fn add_halt(&mut self, report: &Report, stop: &StopReport, decided_at: Timestamp) {
        if report.mode == Mode::Cluster
            && stop.longest().is_some()
            && QuorumLoss::during(report, stop.proposed_at..decided_at).is_some()
        {
            self.allowed_for += " or less";
            self.note("waited for the quorum. Real nodes stop the model as soon as they have enough approvals.");
        }
    }

    /// Warns of the members that a partition kept from a stop that had passed.
    fn add_cut_off(&mut self, report: &Report, stop: &StopReport, decided_at: Timestamp) {
        let trace = &report.trace;
        let late = stop.members.iter().filter(|reach| {
            trace.faults.iter().any(|(member, outage, fault)| {
                let lasts = |it: &Range<Timestamp>| it.start <= decided_at && it.end >= outage.end;
                *fault == Fault::Partition
                    && *trace.name(*member) == reach.member
                    && outage.contains(&decided_at)
                    && reach.seconds.is_some()
                    && reach.periods.iter().any(lasts)
            })
        });
        let names = listed(late.map(|reach| &reach.member));
        if self.has_passed && !names.is_empty() {
            let text = format!("passed, but {names} kept allowing the model while cut off.");
            self.warn(Concern::CutOff(stop.vote), &text);
        }
    }

    /// A revocation that not all honest members wanted is measured only from its decision.
    fn add_exposure(
        &mut self,
        report: &Report,
        vote: usize,
        plan: &VotePlan,
        decided_at: Timestamp,
    ) {
        let model = plan.propose.stopped();
        let exposures = report.exposures.iter().filter(|exposure| {
            exposure.revoked_at == decided_at && Some(&exposure.subject) == model.as_ref()
        });
        let missed = exposures.clone().filter(|exposure| exposure.ongoing);
        let missed = Vec::from_iter(missed.map(|exposure| &exposure.member));
        if !missed.is_empty() {
            self.warn(
                Concern::MissedStop(vote),
                &format!("never reached {}.", listed(missed)),
            );
        } else if let Some(worst) = exposures.max_by_key(|exposure| exposure.seconds) {
            self.note(&format!(
                "was decided, and {} then allowed the model longest, for {}.",
                worst.member,
                worst.length()
            ));
        }
    }
}
