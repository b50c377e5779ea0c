//! The statements that members sign about a stop, and how they add up to an outcome for each member and for the group
//! (CONF-1). A *point* is an enforcement point.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::rules::kind::Decision;
use crate::rules::statement::{Signed, StatementContent};
use crate::rules::statements::Ballot;
use crate::values::id::{LedgerId, NodeId, ProposalId};
use crate::values::key::{PublicKey, SignatureVerifier};
use crate::values::text::named_enum;
use crate::values::time::format::rounded_up;
use crate::values::time::{Seconds, Timestamp};

/// The maximum number of installations per member. A member at this limit may have more that are not listed, so it
/// never counts as confirmed.
pub const MAX_INSTALLATIONS: usize = 64;

/// How long work may go on after a stop before that is pointed out. A wrapper's default grace is half of it.
pub const TIME_TO_STOP: Seconds = Seconds::new(10).unwrap();

/// What the confirmations of a stop rest on. Every interface shows this with a receipt.
pub const COVERAGE: &str = "It covers the processes that were reported to the members, and counts a silent one as ended after its term.";

/// A statement by one of a member's installations, signed with the member's machine key.
///
/// With `stop`, it reports on that stop. With `since`, it enrols the installation, so that the member's other
/// installations can't confirm later stops without it, and withdraws its reports on pending stops. With neither, it
/// retires the installation (CONF-2).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Confirmation {
    /// When it was signed. It replaces the installation's earlier statements on the same matter.
    pub at: Timestamp,
    /// A random id, which says nothing about the machine.
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub installation: Uuid,
    /// The ledger.
    pub ledger: LedgerId,
    /// The member.
    pub member: NodeId,
    /// The installation confirms the stops that are decided after this entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
    /// The report on the installation's enforcement points.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop: Option<PointCount>,
}

/// The enforcement points that one stop applied to at one installation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PointCount {
    /// The time of the stop's entry, or while it is pending the date of the deciding ballot.
    pub decided_at: Timestamp,
    /// When the last point stopped, by the installation's clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_stopped_at: Option<Timestamp>,
    /// The number of points that have not stopped and no longer renew their leases.
    pub lost: u32,
    /// The member's other installations, which have to confirm too.
    #[cfg_attr(feature = "schemars", schemars(with = "BTreeSet<String>"))]
    pub others: BTreeSet<Uuid>,
    /// The number of points that kept running until the subject was allowed again.
    pub outlasted: u32,
    /// The freeze or revocation.
    pub proposal: ProposalId,
    /// The number of points that were running when the stop was decided, or started before it arrived.
    pub running: u32,
    /// The number of points that have stopped.
    pub stopped: u32,
    /// An upper bound on the time from the recorded decision to the last stop, if that is known (CONF-4).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within_ms: Option<u64>,
}

impl PointCount {
    /// Marks that an operator has declared a point stopped, without the machine having seen it stop (CONF-4). This is
    /// encoded by leaving out the times, because earlier releases would refuse a new field.
    pub const fn mark_declared(&mut self) {
        self.last_stopped_at = None;
        self.within_ms = None;
    }

    /// Returns whether an operator has declared a point stopped, without the machine having seen it stop.
    #[must_use]
    pub const fn is_declared(&self) -> bool {
        self.stopped > 0 && self.last_stopped_at.is_none() && self.within_ms.is_none()
    }

    /// Returns whether no point is left to stop. Counts that don't add up are never finished.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.lost == 0 && self.stopped.checked_add(self.outlasted) == Some(self.running)
    }
}

impl StatementContent for Confirmation {
    const DOMAIN: &'static str = "althing/confirmation/v1";
    const MAX_BYTES: usize = 4096;
}

impl Confirmation {
    /// Returns whether `signed` is for this ledger and was signed with `key`, its member's current machine key.
    #[must_use]
    pub fn is_valid(
        signed: &Signed<Self>,
        ledger: LedgerId,
        key: Option<&PublicKey>,
        verifier: &dyn SignatureVerifier,
    ) -> bool {
        signed.content().ledger == ledger
            && key.is_some_and(|key| signed.is_signed_by(key, verifier))
    }

    /// The stop that it reports on; `None` if it enrols or retires.
    #[must_use]
    pub fn proposal(&self) -> Option<ProposalId> {
        Some(self.stop.as_ref()?.proposal)
    }

    /// Returns whether it enrols its installation for a stop that was decided in `entry`, which is `None` for a pending
    /// stop.
    #[must_use]
    pub fn enrols_for(&self, entry: Option<u64>) -> bool {
        self.since
            .is_some_and(|since| entry.is_none_or(|entry| since < entry))
    }
}

named_enum! {
    /// What is known of a stop at one member.
    #[non_exhaustive]
    Outcome, "the outcome of a stop", {
        /// No enforcement point was known to be running the subject.
        NothingRunning = "nothing-running",
        /// All enforcement points have stopped.
        Stopped = "stopped",
        /// The member had no way to confirm. Nothing is known of it, and nothing is overdue.
        CannotConfirm = "cannot-confirm",
        /// An enforcement point kept running until the subject was allowed again.
        Outlasted = "outlasted",
        /// One of the member's installations has not confirmed.
        Unconfirmed = "unconfirmed",
        /// An enforcement point has not stopped, or is lost.
        StillRunning = "still-running",
    }
}

named_enum! {
    /// Why a member had no way to confirm a stop (CONF-6).
    #[non_exhaustive]
    Obstacle, "the reason why a member cannot confirm", {
        /// It has no machine key and no installation, as with a passkey.
        NoMachineKey = "no-machine-key",
        /// The stop was decided before its installations began to confirm.
        PredatesConfirmations = "predates-confirmations",
        /// It has machines on a database, none of which knows what the others run.
        Database = "database",
    }
}

/// A freeze or revocation that has enough approvals.
#[derive(Debug, Clone, Copy)]
pub struct DecidedStop {
    /// The decision.
    pub proposal: ProposalId,
    /// The time of its entry, or while it is pending the date of the deciding ballot.
    pub at: Timestamp,
    /// The entry that decided it; `None` while it is pending.
    pub entry: Option<u64>,
}

/// Someone who was a member at the time of a stop.
#[derive(Debug, Clone)]
pub struct Confirmer {
    /// Its id.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// False if it is known to have only a voting key.
    pub has_machine_key: bool,
}

/// The confirmations of one member, added up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct MemberOutcome {
    /// The member's name.
    pub member: String,
    /// The outcome across all of its installations.
    #[cfg_attr(feature = "schemars", schemars(with = "String", extend("examples" = Outcome::ALL)))]
    pub outcome: Outcome,
    /// Why it cannot confirm, if that is the outcome.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemars", schemars(with = "Option<String>", extend("examples" = Obstacle::ALL)))]
    pub obstacle: Option<Obstacle>,
    /// The points that were running.
    pub running: u64,
    /// The points that have stopped.
    pub stopped: u64,
    /// The points that have not stopped and no longer renew their leases.
    pub lost: u64,
    /// The points that kept running until the subject was allowed again.
    pub outlasted: u64,
    /// True if the member's operator has declared a point stopped, so that no time is known.
    pub declared: bool,
    /// When the last point stopped, by the member's clock.
    pub last_stopped_at: Option<Timestamp>,
    /// The longest time to stop, if all have stopped and every time is known.
    pub within_ms: Option<u64>,
    /// The time from the deciding ballot to the last stop, if all have stopped. It is approximate, because the voter's
    /// clock and the member's were never compared.
    pub after_ballot_ms: Option<u64>,
}

impl MemberOutcome {
    /// Returns whether the member's machines have confirmed that everything stopped, or that they knew of no process.
    /// An operator's declaration is not enough.
    #[must_use]
    pub fn is_confirmed(&self) -> bool {
        self.outcome <= Outcome::Stopped && !self.declared
    }

    /// Returns whether every point that has not ended is lost, so that none is known to be running.
    #[must_use]
    pub const fn has_only_lost_contact(&self) -> bool {
        self.lost > 0 && self.stopped + self.outlasted + self.lost == self.running
    }

    /// Adds up the member's verified statements (CONF-3). `entry` decided the stop, if it is recorded.
    fn of<'a>(
        name: String,
        (proposal, decided_at, entry): (ProposalId, Timestamp, Option<u64>),
        statements: impl Iterator<Item = &'a Confirmation>,
    ) -> Self {
        let mut statements: Vec<_> = statements.collect();
        statements.sort_by_key(|statement| statement.at);

        let (mut enrolled, mut counts) = (BTreeMap::new(), BTreeMap::new());
        // The installations whose reports are about the current decision. An older report may be stale, because the
        // model can start again if a changed vote ends a pending stop or a failover drops an entry.
        let mut current = BTreeSet::new();
        let mut retired_since = BTreeSet::new();
        for statement in statements {
            let is_current = match &statement.stop {
                None => {
                    if statement.since.is_none() && statement.at > decided_at {
                        retired_since.insert(statement.installation);
                    }
                    enrolled.insert(statement.installation, statement.enrols_for(entry));
                    entry.is_some() && current.contains(&statement.installation)
                }
                Some(count) if count.proposal == proposal => {
                    counts.insert(statement.installation, count);
                    // An installation that has missed an earlier ballot takes a later ballot to be the deciding one.
                    count.decided_at == decided_at
                        || entry.is_none() && count.decided_at > decided_at
                }
                Some(_) => continue,
            };
            match is_current {
                true => current.insert(statement.installation),
                false => current.remove(&statement.installation),
            };
        }

        let is_awaited = |installation: &Uuid| {
            !current.contains(installation) && enrolled.get(installation) != Some(&false)
        };
        let named = counts.values().flat_map(|count| &count.others);
        // A retirement after the decision comes with a report in that installation's name, which says that an operator
        // has declared it stopped. The retirement alone would hide that.
        let lacks_last_report = |installation: &Uuid| {
            retired_since.contains(installation) && !counts.contains_key(installation)
        };
        let is_silent = current.is_empty()
            || named.clone().any(lacks_last_report)
            || counts.len().max(enrolled.len()) >= MAX_INSTALLATIONS
            || enrolled.keys().chain(named).any(is_awaited);

        let sum = |field: fn(&PointCount) -> u32| -> u64 {
            counts.values().map(|count| u64::from(field(count))).sum()
        };
        let running = sum(|count| count.running);
        let outcome = if !counts.values().all(|count| count.is_finished()) {
            Outcome::StillRunning
        } else if is_silent {
            Outcome::Unconfirmed
        } else if sum(|count| count.outlasted) > 0 {
            Outcome::Outlasted
        } else if running > 0 {
            Outcome::Stopped
        } else {
            Outcome::NothingRunning
        };

        let busy = || counts.iter().filter(|(_, count)| count.running > 0);
        let times = busy().map(|(id, count)| count.within_ms.filter(|_| current.contains(id)));
        let declared = counts.values().any(|count| count.is_declared());
        let last_stopped_at = busy().filter_map(|(_, count)| count.last_stopped_at).max();
        Self {
            member: name,
            declared,
            outcome,
            obstacle: None,
            running,
            stopped: sum(|count| count.stopped),
            lost: sum(|count| count.lost),
            outlasted: sum(|count| count.outlasted),
            after_ballot_ms: None,
            last_stopped_at: if declared { None } else { last_stopped_at },
            within_ms: longest(times).filter(|_| outcome == Outcome::Stopped),
        }
    }
}

/// Returns whether some installation began to confirm after a recorded stop, and none is known to have begun before.
fn predates(stop: DecidedStop, statements: &[&Confirmation], host_start: Option<u64>) -> bool {
    let Some(entry) = stop.entry else {
        return false;
    };
    let mut proposals = statements.iter().map(|statement| statement.proposal());
    if proposals.any(|proposal| proposal == Some(stop.proposal)) {
        return false;
    }
    let starts = statements.iter().filter_map(|statement| statement.since);
    starts.chain(host_start).min() >= Some(entry)
}

/// The date of a passed stop's deciding ballot, among those that the ledger has.
pub fn last_approval<'a>(ballots: impl Iterator<Item = &'a Ballot>) -> Option<Timestamp> {
    let approvals = ballots.filter(|ballot| ballot.decision == Decision::Approve);
    approvals.map(|ballot| ballot.cast_at).max()
}

/// The longest of the times, or `None` if there are none or any is unknown.
fn longest(times: impl Iterator<Item = Option<u64>>) -> Option<u64> {
    times.collect::<Option<Vec<_>>>()?.into_iter().max()
}

/// What is known of one stop across the group. It displays as the sentence that every interface shows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct GroupOutcome(pub Vec<MemberOutcome>);

impl GroupOutcome {
    /// Adds up the verified enrolments and reports of all members. `host_start` is the last entry before the host began
    /// to confirm, if that is known without an enrolment.
    #[must_use]
    pub fn of(
        stop: DecidedStop,
        members: impl Iterator<Item = Confirmer>,
        statements: &[&Confirmation],
        host_start: Option<u64>,
    ) -> Self {
        let predates_group = predates(stop, statements, host_start);

        let outcomes = members.map(|member| {
            let mut own = statements.to_vec();
            own.retain(|statement| statement.member == member.node);
            let decided = (stop.proposal, stop.at, stop.entry);
            let mut outcome = MemberOutcome::of(member.name, decided, own.iter().copied());
            if own.is_empty() && !member.has_machine_key {
                outcome.obstacle = Some(Obstacle::NoMachineKey);
            } else if predates_group || predates(stop, &own, None) {
                outcome.obstacle = Some(Obstacle::PredatesConfirmations);
            }
            if outcome.obstacle.is_some() {
                outcome.outcome = Outcome::CannotConfirm;
            }
            outcome
        });
        Self(outcomes.collect())
    }

    /// Fills in each member's time from the deciding ballot, which includes however long the stop took to reach the
    /// host.
    #[must_use]
    pub fn timed_from(mut self, ballot: Option<Timestamp>) -> Self {
        for member in &mut self.0 {
            if let (Outcome::Stopped, Some(ballot), Some(last)) =
                (member.outcome, ballot, member.last_stopped_at)
                // Unless the clocks were compared, an end before the ballot only shows that a date is wrong.
                && (ballot <= last || member.within_ms.is_some())
            {
                let micros = last.as_micros().saturating_sub(ballot.as_micros());
                member.after_ballot_ms = Some(micros.div_ceil(1_000));
            }
        }
        self
    }

    /// The longest time from the deciding ballot, of the members that have stopped.
    #[must_use]
    pub fn after_ballot_ms(&self) -> Option<u64> {
        longest(
            self.with(Outcome::Stopped)
                .map(|member| member.after_ballot_ms),
        )
    }

    /// Returns whether a member has failed to stop in time, or owes a confirmation.
    #[must_use]
    pub fn needs_attention(&self) -> bool {
        let mut members = self.0.iter();
        members.any(|member| member.outcome > Outcome::CannotConfirm)
    }

    /// The members with this outcome.
    pub fn with(&self, outcome: Outcome) -> impl Iterator<Item = &MemberOutcome> {
        self.0
            .iter()
            .filter(move |member| member.outcome == outcome)
    }

    /// Returns whether every member [has confirmed](MemberOutcome::is_confirmed) that it stopped in time or ran nothing.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.0.iter().all(MemberOutcome::is_confirmed)
    }

    /// The longest time to stop among the members that have stopped, if all of their times are known.
    #[must_use]
    pub fn within_ms(&self) -> Option<u64> {
        longest(self.with(Outcome::Stopped).map(|member| member.within_ms))
    }

    /// How many members have stopped, and how soon.
    #[must_use]
    pub fn summary(&self) -> String {
        if self.is_unconfirmable() {
            return "no member could confirm it".to_owned();
        }

        let all = self.0.len();
        let members = if all == 1 { "member" } else { "members" };
        let confirmed = self.0.iter().filter(|it| it.is_confirmed()).count();
        if self.is_idle() {
            // It says nothing of other versions, or of processes that an earlier freeze has ended.
            if confirmed == all {
                return "this vote ended no known process".to_owned();
            }
            // "At 1 of 3 members" would suggest that the other two knew of a process.
            let words = "this vote ended no known process at";
            let idle = self.clause(words, MemberOutcome::is_confirmed);
            return idle.unwrap_or_default();
        }

        let when = match self.within_ms() {
            Some(0) => " before the decision entered the ledger".to_owned(),
            Some(millis) => format!(" within {}", rounded_up(millis)),
            None => String::new(),
        };
        format!("stopped at {confirmed} of {all} {members}{when}")
    }

    /// The [summary](Self::summary) with its details, followed by one clause for each kind of exception.
    #[must_use]
    pub fn clauses(&self) -> Vec<String> {
        let is_old = |it: &MemberOutcome| it.obstacle == Some(Obstacle::PredatesConfirmations);
        let mut first = self.summary();
        if self.is_unconfirmable() && self.0.iter().any(is_old) {
            return vec![first + ", because none of their installations was confirming stops yet"];
        }

        let mut idle = None;
        if !self.is_unconfirmable() && !self.is_idle() {
            if let Some(millis @ 1..) = self.after_ballot_ms() {
                first = format!(
                    "{first}, about {} after the deciding vote",
                    rounded_up(millis)
                );
            }
            idle = self.clause("it ended no known process at", |it| {
                it.outcome == Outcome::NothingRunning
            });
        }

        let clauses = [
            Some(first),
            self.clause("it took over ten seconds at", |it| {
                it.outcome == Outcome::Stopped && it.within_ms > Some(TIME_TO_STOP.get() * 1_000)
            }),
            idle,
            self.clause(
                "an operator declared a silent process or machine stopped at",
                |it| it.declared,
            ),
            self.clause("still running at", |it| {
                it.outcome == Outcome::StillRunning && !it.has_only_lost_contact()
            }),
            self.clause("lost contact with a process at", |it| it.lost > 0),
            self.clause("ran until it was allowed again at", |it| it.outlasted > 0),
            self.clause("the stop is not confirmed by", |it| {
                it.outcome == Outcome::Unconfirmed
            }),
            self.clause("cannot confirm with only a passkey or voting key:", |it| {
                it.obstacle == Some(Obstacle::NoMachineKey)
            }),
            self.clause("began to confirm only after this stop:", is_old),
            self.clause("a member on PostgreSQL never confirms:", |it| {
                it.obstacle == Some(Obstacle::Database)
            }),
        ];
        clauses.into_iter().flatten().collect()
    }

    /// Returns whether no member is able to confirm the stop.
    fn is_unconfirmable(&self) -> bool {
        !self.0.is_empty() && self.with(Outcome::CannotConfirm).count() == self.0.len()
    }

    /// Returns whether some members have confirmed, and none of those had anything running.
    fn is_idle(&self) -> bool {
        let confirmed = self.0.iter().filter(|it| it.is_confirmed()).count();
        confirmed > 0 && confirmed == self.with(Outcome::NothingRunning).count()
    }

    /// `words` followed by the names of the members that match `is_meant`, unless there are none.
    fn clause(&self, words: &str, is_meant: impl Fn(&MemberOutcome) -> bool) -> Option<String> {
        let members = self.0.iter().filter(|member| is_meant(member));
        let names: Vec<_> = members.map(|member| member.member.as_str()).collect();
        (!names.is_empty()).then(|| format!("{words} {}", names.join(", ")))
    }
}

impl fmt::Display for GroupOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.clauses().join("; "))
    }
}

#[cfg(test)]
mod editing_tests;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::digest::Digest;

    const STOP: ProposalId = ProposalId::from_uuid(Uuid::from_u128(7));

    fn enrols(at: u64, installation: u128, since: Option<u64>) -> Confirmation {
        Confirmation {
            at: Timestamp::from_micros(at).unwrap(),
            installation: Uuid::from_u128(installation),
            ledger: LedgerId::of_founding(""),
            member: NodeId::from_digest(Digest::of(b"")),
            since,
            stop: None,
        }
    }

    fn counts(at: u64, installation: u128, points: [u32; 4], others: &[u128]) -> Confirmation {
        let [running, stopped, lost, outlasted] = points;
        let stop = Some(PointCount {
            decided_at: Timestamp::EARLIEST,
            last_stopped_at: None,
            lost,
            others: others.iter().copied().map(Uuid::from_u128).collect(),
            outlasted,
            proposal: STOP,
            running,
            stopped,
            within_ms: Some(301),
        });
        Confirmation {
            stop,
            ..enrols(at, installation, None)
        }
    }

    fn member(name: &str, statements: &[Confirmation]) -> MemberOutcome {
        let stop = (STOP, Timestamp::EARLIEST, Some(10));
        MemberOutcome::of(name.to_owned(), stop, statements.iter())
    }

    #[test]
    fn a_confirmation_counts_only_for_the_decision_that_it_names_and_until_it_is_withdrawn() {
        use Outcome::{Stopped, Unconfirmed};
        let done = |decided_at| {
            let mut statement = counts(5, 1, [1, 1, 0, 0], &[]);
            statement.stop.as_mut().unwrap().decided_at = decided_at;
            statement
        };
        let [earlier, at, later] = [1, 2, 3].map(|at| Timestamp::from_micros(at).unwrap());
        let (before, after) = (enrols(4, 1, Some(1)), enrols(6, 1, Some(1)));
        for (entry, signed, expected) in [
            (None, [&done(at), &before], Stopped),
            (None, [&done(later), &before], Stopped),
            (None, [&done(earlier), &before], Unconfirmed),
            (None, [&done(at), &after], Unconfirmed),
            (Some(10), [&done(at), &after], Stopped),
            (Some(10), [&done(earlier), &before], Unconfirmed),
            (Some(10), [&done(later), &before], Unconfirmed),
        ] {
            let found = MemberOutcome::of(String::new(), (STOP, at, entry), signed.into_iter());
            assert_eq!(found.outcome, expected, "{entry:?} {signed:?}");
        }

        // Another installation can't confirm in its place until it is retired. Even then no time is reported, because
        // its report is about a different decision.
        let mut statements = vec![done(later), counts(1, 2, [0; 4], &[1])];
        assert_eq!(member("a", &statements).outcome, Unconfirmed);
        statements.push(enrols(2, 1, None));
        let found = member("a", &statements);
        assert_eq!((found.outcome, found.within_ms), (Stopped, None));
    }

    #[test]
    fn a_member_has_stopped_only_if_the_latest_report_of_each_installation_says_so() {
        use Outcome::{NothingRunning, Outlasted, StillRunning, Stopped, Unconfirmed};
        let (idle, done) = (counts(1, 1, [0; 4], &[]), counts(1, 2, [2, 2, 0, 0], &[]));
        let mut other_stop = done.clone();
        other_stop.stop.as_mut().unwrap().proposal = ProposalId::from_uuid(Uuid::nil());
        for (statements, expected) in [
            (vec![], Unconfirmed),
            (vec![other_stop], Unconfirmed),
            (vec![idle.clone()], NothingRunning),
            (vec![idle.clone(), done.clone()], Stopped),
            (vec![counts(1, 1, [2, 1, 0, 0], &[])], StillRunning),
            (vec![counts(1, 1, [2, 2, 1, 0], &[])], StillRunning),
            (vec![counts(1, 1, [1, 2, 0, 0], &[])], StillRunning),
            (vec![counts(1, 1, [2, 1, 0, 1], &[])], Outlasted),
            (vec![counts(2, 2, [3, 2, 0, 0], &[]), done], StillRunning),
            (vec![counts(1, 1, [0; 4], &[2])], Unconfirmed),
            (vec![idle.clone(), enrols(1, 2, Some(9))], Unconfirmed),
            (vec![idle.clone(), enrols(1, 2, Some(10))], NothingRunning),
            (
                vec![idle, enrols(2, 2, None), enrols(1, 2, Some(9))],
                NothingRunning,
            ),
        ] {
            assert_eq!(member("a", &statements).outcome, expected, "{statements:?}");
        }
    }

    #[test]
    fn the_sentence_names_everyone_who_has_not_stopped_and_claims_only_known_times() {
        let mut group = GroupOutcome(vec![
            member("a", &[counts(1, 1, [1, 1, 0, 0], &[])]),
            member("b", &[counts(1, 1, [0; 4], &[])]),
            member("c", &[counts(1, 1, [2, 1, 1, 0], &[])]),
            member("d", &[]),
        ]);
        let rest = "; it ended no known process at b; lost contact with a process at c; the stop is not confirmed by d";
        assert_eq!(
            group.to_string(),
            format!("stopped at 2 of 4 members within 0.4 s{rest}")
        );
        group.0[0].within_ms = Some(10_001);
        assert_eq!(
            group.to_string(),
            format!("stopped at 2 of 4 members within 10.1 s; it took over ten seconds at a{rest}")
        );
        group.0[0].within_ms = None;
        assert_eq!(
            group.to_string(),
            format!("stopped at 2 of 4 members{rest}")
        );
    }

    #[test]
    fn an_operators_declaration_raises_no_alarm_but_does_not_count_as_a_confirmed_stop() {
        let seen = counts(1, 1, [1, 1, 0, 0], &[]);
        let mut declared = seen.clone();
        declared.stop.as_mut().unwrap().mark_declared();
        for (other, expected) in [
            (seen, "stopped at 1 of 2 members"),
            (
                counts(1, 1, [0; 4], &[]),
                "this vote ended no known process at a",
            ),
        ] {
            let group = GroupOutcome(vec![
                member("a", &[other]),
                member("b", std::slice::from_ref(&declared)),
            ]);
            assert_eq!(
                group.to_string(),
                format!(
                    "{expected}; an operator declared a silent process or machine stopped at b"
                )
            );
            assert!(!group.is_complete() && !group.needs_attention());
        }
    }
}
