//! What each outage leaves the group able to do, whether or not a vote is planned for that time.

use althing::internal::format::abbreviated;
use althing::keys::seeded::SeededKey;
use althing::rules::action::Matter;
use althing::rules::members::Member;
use althing::{NodeId, Seconds, State, Timestamp};

use super::{Report, clause, listed, quorum};
use crate::pace::Downtime;
use crate::setup::Mode;
use crate::timing::seconds;
use crate::trial::{Stance, Trial, actions};
use crate::world::day_of;

pub(super) struct OutageEffect {
    pub(super) headline: String,
    pub(super) sides: Vec<SideEffect>,
    pub(super) notes: Vec<String>,
}

/// What the members who still reach each other can do, if they all agree.
pub(super) struct SideEffect {
    pub(super) who: String,
    pub(super) facts: Vec<(&'static str, String)>,
}

/// The outages that took place. A violation can end the run early, and shrinking can leave an outage without members.
pub(super) fn played(report: &Report) -> impl Iterator<Item = Downtime<'_>> {
    let played = &report.played;
    let outages = played.setup.downtimes(&played.scenario);
    outages.filter(|outage| outage.period.start <= played.ended_at && !outage.members.is_empty())
}

pub(super) fn effects(report: &Report) -> Vec<OutageEffect> {
    let mut outages = Vec::from_iter(played(report));
    outages.sort_by_key(|outage| outage.period.start);
    Vec::from_iter(outages.iter().map(|outage| effect(report, outage)))
}

fn effect(report: &Report, outage: &Downtime<'_>) -> OutageEffect {
    let at = outage.period.start;
    let state = report.ledger.state_before(|entry| entry.timestamp >= at);
    let sides = quorum::sides(report, at).into_iter().map(|numbers| Side {
        report,
        state: &state,
        at,
        numbers,
    });

    let mut notes = vec![if outage.crash {
        format!(
            "{} no models meanwhile. A restarted member goes by its old ledger until it has caught up.",
            clause(outage.members, "runs", "run")
        )
    } else {
        "A stop on one side reaches the other side only when the outage ends.".to_owned()
    }];
    notes.extend(votes_during(report, outage));
    if report.played.setup.delays.is_empty() && seconds(&outage.period) < Seconds::DAY.get() {
        notes.push(
            "Members take hours to vote here, which hides a short outage. `delays` changes that."
                .to_owned(),
        );
    }

    OutageEffect {
        headline: format!(
            "Outage on day {}: {} {} for {}",
            day_of(at),
            clause(outage.members, "is", "are"),
            if outage.crash { "down" } else { "cut off" },
            abbreviated(seconds(&outage.period))
        ),
        sides: sides.filter_map(|side| side.effect()).collect(),
        notes,
    }
}

/// Tells whether the votes that were open during an outage outlasted it.
fn votes_during(report: &Report, outage: &Downtime<'_>) -> Vec<String> {
    let period = &outage.period;
    let mut sentences = Vec::new();
    for time in &report.decision_times {
        let title = &report.votes[time.vote].title;
        if period.contains(&time.decided_at) {
            sentences.push(format!("\"{title}\" was decided during the outage."));
        } else if time.proposed_at < period.end && period.end <= time.decided_at {
            let later = abbreviated(seconds(&(period.end..time.decided_at)));
            sentences.push(format!(
                "\"{title}\" was not decided until {later} after the outage had ended."
            ));
        }
    }
    sentences
}

/// Members who reach each other when an outage begins.
struct Side<'r> {
    report: &'r Report,
    state: &'r State,
    at: Timestamp,
    numbers: Vec<usize>,
}

impl Side<'_> {
    fn members(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        self.numbers.iter().filter_map(|number| {
            let name = self.report.trace.name(*number);
            self.state.members.iter().find(|(_, it)| it.name == *name)
        })
    }

    /// Returns `None` if nobody on this side is a member at that time.
    fn effect(&self) -> Option<SideEffect> {
        let names = Vec::from_iter(self.members().map(|(_, member)| &member.name));
        if names.is_empty() {
            return None;
        }
        let weight: u64 = self.members().map(|(_, it)| it.weight.get()).sum();
        let total = self.state.members.total_weight();

        let halt = self.halt();
        let has_ledger = halt.is_none();
        let models = match self.report.played.setup.fresh_within {
            Some(limit) if !has_ledger => {
                format!(
                    "stop at the freshness limit of {}",
                    abbreviated(limit.into())
                )
            }
            _ => "keep running".to_owned(),
        };
        let ledger = halt.map_or("goes on".to_owned(), |cause| format!("halts: {cause}"));

        let mut facts = vec![("approved models", models), ("the ledger", ledger)];
        facts.extend(self.possible_votes(has_ledger));
        Some(SideEffect {
            who: format!(
                "For {} (weight {weight} of {total}), if they all agree:",
                listed(names)
            ),
            facts,
        })
    }

    /// Why this side gets no new entries.
    fn halt(&self) -> Option<String> {
        if self.report.mode == Mode::Cluster {
            let share = quorum::ValidatorShare::of(self.report, &self.numbers, self.at);
            return (!share.is_quorum()).then(|| {
                format!(
                    "its validators weigh {} of {}, and need over two thirds",
                    share.weight, share.total
                )
            });
        }

        let host = self.state.host.node;
        if self.members().any(|(node, _)| node == host) {
            return None;
        }
        let name = self.state.members.name_of(host);
        Some(format!("{name} is the host, and can't be reached"))
    }

    fn possible_votes(&self, has_ledger: bool) -> Vec<(&'static str, String)> {
        let keys = self.voting_keys();
        let approvals = || keys.iter().map(|_| Stance::Approve);

        let mut facts = Vec::new();
        for action in actions(&self.state.policy) {
            let (label, is_stop) = match action.matter() {
                Matter::Brake => ("a freeze", true),
                Matter::Recall => ("a revocation", true),
                Matter::Grant => ("a new grant", false),
                Matter::Order => continue,
            };
            let Some(trial) = Trial::open(self.state, &keys, action, self.at) else {
                continue;
            };
            let prospect = if !trial.passes(approvals()) {
                "needs an approval from another member"
            } else if !has_ledger {
                self.prospect_without_ledger(is_stop)
            } else if trial.passes_early(approvals()) {
                "can pass"
            } else {
                "passes when more members vote, or at its deadline"
            };
            facts.push((label, prospect.to_owned()));
        }
        facts
    }

    fn prospect_without_ledger(&self, is_stop: bool) -> &'static str {
        match self.report.mode {
            Mode::Host if is_stop && self.report.played.setup.has_peers() => {
                "can take effect at once, and enters the ledger later"
            }
            Mode::Cluster if is_stop => {
                "can take effect at once on real nodes; this run waits for the ledger"
            }
            _ => "waits for the ledger",
        }
    }

    fn voting_keys(&self) -> Vec<SeededKey> {
        let Report { ledger, mode, .. } = self.report;
        let all = Vec::from_iter(ledger.keys.iter().map(|number| mode.key(*number)));
        let current = self.members().filter_map(|(node, member)| {
            let key = all
                .iter()
                .find(|it| member.voting_key() == Some(it.key()))?;
            Some(key.clone().of(node))
        });
        current.collect()
    }
}
