//! The one rule for what is in use at an installation, and what is down.
//!
//! Only other work retires work. Time alone does not, because a job may run once a month.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use althing::{GrantId, Seconds, State, Subject, Timestamp};

/// Long enough for a weekly job to run again.
const QUIET_AFTER_RUN: Seconds = Seconds::days(8);

/// Long enough for a nightly job to be refused again.
const QUIET_AFTER_REFUSAL: Seconds = Seconds::new(26 * 3_600).unwrap();

/// How some work was last seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Seen {
    /// It ran, or still does.
    Running,
    /// A process was ended or kept from starting, and somebody has to start it again.
    CutOff,
    /// A request was denied. Its caller simply tries again.
    Refused,
}

/// What has become of some work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Usage {
    /// It ran last, or beside other work, and so is expected to run again.
    InUse,
    /// It can't run, and nothing has taken its place.
    Down,
    /// Other work has begun since.
    Followed,
    /// Other work has gone on without it for a long time.
    Idle,
}

/// Evidence of work under a grant: a lease, allowed calls, a waiting wrapper or refusals.
#[derive(Debug, Clone)]
pub struct Sighting {
    /// The model or agent.
    pub subject: Subject,
    /// The grant that it has used, or lacks.
    pub grant: GrantId,
    /// The grant's first use here, or the start of a wrapper that is still running.
    pub since: Timestamp,
    /// When it was last seen.
    pub until: Timestamp,
    /// What happened then.
    pub seen: Seen,
    /// Where it may have run: the values of its context or, if that is not known, those that its grant lists.
    values: BTreeMap<String, BTreeSet<String>>,
    /// The keys that its grant limits, apart from those of the version.
    limited: BTreeSet<String>,
}

impl Sighting {
    /// Work that was seen at one moment, anywhere within a grant. `None` if the ledger lacks the grant.
    #[must_use]
    pub fn new(state: &State, grant: GrantId, at: Timestamp, seen: Seen) -> Option<Self> {
        let terms = &state.grants.get(grant)?.terms;
        let limits = terms.scope.without_version();
        let mut values = BTreeMap::new();
        for (key, _) in limits.dimensions() {
            let listed = limits.values_of(key.as_str());
            if !listed.is_empty() {
                values.insert(
                    key.to_string(),
                    listed.into_iter().map(str::to_owned).collect(),
                );
            }
        }

        Some(Self {
            subject: terms.subject.clone(),
            grant,
            since: at,
            until: at,
            seen,
            limited: values.keys().cloned().collect(),
            values,
        })
    }

    /// Narrows it to the context in which it ran.
    #[must_use]
    pub fn in_context(mut self, context: impl IntoIterator<Item = (String, String)>) -> Self {
        for (key, value) in context {
            self.values.insert(key, BTreeSet::from([value]));
        }
        self
    }

    /// Its values for the keys that its grant limits.
    pub(super) fn limits(&self) -> impl Iterator<Item = (&String, &BTreeSet<String>)> {
        self.values
            .iter()
            .filter(|(key, _)| self.limited.contains(*key))
    }

    /// Whether `run` is the same work, in any version.
    #[must_use]
    pub fn has_limits_of(&self, run: &Self) -> bool {
        self.subject == run.subject
            && self.limits().all(|(key, own)| {
                let theirs = run.values.get(key);
                theirs.is_none_or(|theirs| !theirs.is_disjoint(own))
            })
    }
}

/// The leases and allowed calls of an installation, against which every sighting is judged.
pub struct Runs<'a>(BTreeMap<&'a Subject, Vec<&'a Sighting>>);

impl<'a> Runs<'a> {
    /// Sorts the runs by subject, the latest first, so that old work is found idle at once.
    pub fn new(runs: impl IntoIterator<Item = &'a Sighting>) -> Self {
        let mut by_subject = BTreeMap::<_, Vec<_>>::new();
        for run in runs {
            by_subject.entry(&run.subject).or_default().push(run);
        }
        for runs in by_subject.values_mut() {
            runs.sort_by_key(|run| Reverse(run.until));
        }
        Self(by_subject)
    }

    /// Judges some work by the runs that have the same subject and limits.
    #[must_use]
    pub fn judge(&self, work: &Sighting) -> Usage {
        let quiet_period = match work.seen {
            Seen::Refused => QUIET_AFTER_REFUSAL,
            Seen::Running | Seen::CutOff => QUIET_AFTER_RUN,
        };
        let all = self.0.get(&work.subject).into_iter().flatten();
        let later = all.take_while(|run| run.until > work.until);
        let mut runs = later.filter(|run| work.has_limits_of(run));

        let quiet_until = work.until.saturating_add(quiet_period);
        if runs.clone().any(|run| run.until > quiet_until) {
            Usage::Idle
        } else if runs.any(|run| run.since > work.until) {
            Usage::Followed
        } else if work.seen == Seen::Running {
            Usage::InUse
        } else {
            Usage::Down
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use althing::testing::{TestGroup, actions};
    use althing::{Action, GrantTerms};

    #[test]
    fn only_other_work_with_the_same_limits_retires_work() {
        use Seen::{CutOff, Refused, Running};
        use Usage::{Down, Followed, Idle, InUse};

        let mut group = TestGroup::of(&[1]);
        let mut terms = GrantTerms::unlimited(actions::model("chat"));
        terms.scope.allow("env", "prod").unwrap();
        terms.scope.allow("env", "test").unwrap();
        let grant = group.pass(&[0], Action::AuthorizeModel(terms));
        let sighting = |env: Option<&str>, [since, until]: [u64; 2], seen| {
            let hour = |count| {
                group
                    .now
                    .saturating_add(Seconds::new(count * 3_600).unwrap())
            };
            let context = env.map(|env| ("env".to_owned(), env.to_owned()));
            let mut found = Sighting::new(&group.state, grant, hour(until), seen).unwrap();
            found.since = hour(since);
            found.in_context(context)
        };

        // The work was last seen in hour 100. The other run has an environment, and its first and last hour.
        for (seen, env, hours, expected) in [
            (Running, Some("prod"), [0, 50], InUse),
            (Running, Some("prod"), [50, 292], InUse),
            (Running, Some("prod"), [50, 293], Idle),
            (Running, Some("prod"), [101, 102], Followed),
            (Running, Some("test"), [101, 999], InUse),
            (Running, None, [101, 102], Followed),
            (CutOff, Some("prod"), [50, 292], Down),
            (CutOff, Some("prod"), [50, 293], Idle),
            (CutOff, Some("prod"), [101, 102], Followed),
            (CutOff, Some("test"), [101, 999], Down),
            (Refused, Some("prod"), [50, 126], Down),
            (Refused, Some("prod"), [50, 127], Idle),
            (Refused, Some("prod"), [101, 102], Followed),
        ] {
            let work = sighting(Some("prod"), [10, 100], seen);
            let run = sighting(env, hours, Running);
            let found = Runs::new([&work, &run]).judge(&work);
            assert_eq!(found, expected, "{seen:?} {env:?} {hours:?}");
        }
    }
}
