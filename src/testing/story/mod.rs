//! Generated histories that reach every proposal kind, event and check reason.

mod generate;
mod play;
mod script;
mod shrink;

use std::fmt;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use super::TestGroup;
use crate::{Context, Entry, GrantKind, State, Subject, Timestamp, Verdict};
pub(super) use generate::Stories;
use play::Player;
use script::{ENVIRONMENTS, SUBJECTS, subject};

/// A valid history from [`stories`](super::strategies::stories).
///
/// It prints as one sentence per step, such as "bob approves proposal 2". Every step records an
/// event or advances the clock.
#[derive(Clone)]
pub struct Story {
    played: Arc<Player>,
    entries: OnceLock<Vec<Entry>>,
}

/// One step of a [`Story`]: what it recorded, and what Althing answers afterwards.
#[derive(Debug, Clone, Copy)]
pub struct StoryStep<'a> {
    outcome: &'a PlayedStep,
    entries: &'a [Entry],
}

#[derive(Debug)]
struct PlayedStep {
    sentence: String,
    events: Range<usize>,
    state: Arc<State>,
    now: Timestamp,
}

/// An authorization question with Althing's answer, to compare a read model against.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct ExpectedCheck {
    /// The kind of grant asked for.
    pub kind: GrantKind,
    /// The model or agent.
    pub subject: Subject,
    /// The caller's context.
    pub context: Context,
    /// The time of the question.
    pub at: Timestamp,
    /// The correct answer.
    pub verdict: Verdict,
}

impl Story {
    fn of(player: Player) -> Self {
        Self {
            played: Arc::new(player),
            entries: OnceLock::new(),
        }
    }

    /// The group after the last step, with its state, history and keys.
    #[must_use]
    pub fn group(&self) -> &TestGroup {
        &self.played.group
    }

    /// The steps in order, starting with the founding.
    pub fn steps(&self) -> impl Iterator<Item = StoryStep<'_>> {
        let entries = self.entries.get_or_init(|| self.group().entries());
        self.played.outcomes.iter().map(|outcome| StoryStep {
            outcome,
            entries: &entries[outcome.events.clone()],
        })
    }
}

impl<'a> StoryStep<'a> {
    /// The entries that a subscriber receives for this step.
    #[must_use]
    pub const fn entries(&self) -> &'a [Entry] {
        self.entries
    }

    /// The state after this step.
    #[must_use]
    pub fn state(&self) -> &'a State {
        &self.outcome.state
    }

    /// The time after this step. Stories often stop exactly on a deadline, start or expiry.
    #[must_use]
    pub const fn now(&self) -> Timestamp {
        self.outcome.now
    }

    /// Asks about every subject and grant kind, in contexts inside and outside the scopes in use.
    #[must_use]
    pub fn checks(&self) -> Vec<ExpectedCheck> {
        let mut contexts = vec![Context::default()];
        let [prod, test] = ENVIRONMENTS;
        for (environment, amount) in [(prod, "100"), (prod, "101"), (test, "1")] {
            let mut context = Context::default();
            context
                .set("environment", environment)
                .expect("a valid value");
            context.set("amount", amount).expect("a valid value");
            contexts.push(context);
        }

        let (mut checks, at) = (Vec::new(), self.now());
        for subject in SUBJECTS.map(subject) {
            for &kind in GrantKind::ALL {
                checks.extend(contexts.iter().map(|context| ExpectedCheck {
                    kind,
                    subject: subject.clone(),
                    context: context.clone(),
                    at,
                    verdict: self.state().grants.check(kind, &subject, context, at),
                }));
            }
        }
        checks
    }
}

impl fmt::Debug for Story {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.played
            .outcomes
            .iter()
            .try_for_each(|outcome| write!(f, "\n  {}", outcome.sentence))
    }
}

impl fmt::Display for StoryStep<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.outcome.sentence)
    }
}

impl fmt::Display for ExpectedCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.subject)?;
        for key in self.context.keys() {
            write!(f, " {key}={}", self.context.get(key).unwrap_or_default())?;
        }
        write!(f, ": expected {}", self.verdict.reason)
    }
}
