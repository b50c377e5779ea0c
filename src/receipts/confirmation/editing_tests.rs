//! A receipt's maker can leave out any statement, or put an older one in its place. Neither may confirm a member.
//!
//! The model signs as CONF-2 describes. It never takes a finished report back, because no verifier can know of a
//! correction that it is not shown.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::values::digest::Digest;

const STOP: ProposalId = ProposalId::from_uuid(Uuid::from_u128(7));
const ENTRY: u64 = 10;
const MACHINES: usize = 3;

#[derive(Debug, Clone, Copy)]
enum Step {
    Enrol,
    Retire,
    Report { is_finished: bool },
}

#[derive(Default)]
struct Member {
    clock: u64,
    decided_at: Option<Timestamp>,
    /// How often each machine has returned from retirement.
    returns: [u128; MACHINES],
    /// Every statement so far, by installation, and the oldest first.
    enrolments: BTreeMap<Uuid, Vec<Confirmation>>,
    reports: BTreeMap<Uuid, Vec<Confirmation>>,
}

impl Member {
    fn now(&mut self) -> Timestamp {
        self.clock += 1;
        Timestamp::from_micros(self.clock).unwrap()
    }

    fn id(&self, machine: usize) -> Uuid {
        Uuid::from_u128(self.returns[machine] * 10 + machine as u128)
    }

    fn enrolment(&self, id: Uuid) -> Option<&Confirmation> {
        self.enrolments.get(&id)?.last()
    }

    fn is_retired(&self, id: Uuid) -> bool {
        self.enrolment(id).is_some_and(|it| it.since.is_none())
    }

    fn is_required(&self, id: Uuid) -> bool {
        self.enrolment(id)
            .is_some_and(|it| it.enrols_for(Some(ENTRY)))
    }

    fn has_finished(&self, id: Uuid) -> bool {
        let last = self.reports.get(&id).and_then(|all| all.last());
        last.is_some_and(|report| report.stop.as_ref().unwrap().is_finished())
    }

    fn sign(&mut self, installation: Uuid, since: Option<u64>, stop: Option<PointCount>) {
        let statement = Confirmation {
            at: self.now(),
            installation,
            ledger: LedgerId::of_founding(""),
            member: NodeId::from_digest(Digest::of(b"")),
            since,
            stop,
        };
        let slots = match statement.stop {
            Some(_) => &mut self.reports,
            None => &mut self.enrolments,
        };
        slots.entry(installation).or_default().push(statement);
    }

    fn count(&self, id: Uuid, running: u32, stopped: u32) -> PointCount {
        let is_named = |other: &Uuid| {
            self.is_required(*other) || self.is_retired(*other) && self.reports.contains_key(other)
        };
        let others = self.enrolments.keys().copied().filter(|other| *other != id);
        PointCount {
            decided_at: self.decided_at.unwrap(),
            last_stopped_at: None,
            lost: 0,
            others: others.filter(is_named).collect(),
            outlasted: 0,
            proposal: STOP,
            running,
            stopped,
            within_ms: Some(1),
        }
    }

    fn take(&mut self, machine: usize, step: Step) {
        let id = self.id(machine);
        match step {
            Step::Enrol if self.is_retired(id) => {
                self.returns[machine] += 1;
                self.take(machine, step);
            }
            Step::Enrol if self.enrolment(id).is_none() => {
                let since = if self.decided_at.is_some() { ENTRY } else { 1 };
                self.sign(id, Some(since), None);
            }
            Step::Retire if self.enrolment(id).is_some() && !self.is_retired(id) => {
                if self.decided_at.is_some() && self.is_required(id) && !self.has_finished(id) {
                    let mut count = self.count(id, 1, 1);
                    count.mark_declared();
                    self.sign(id, None, Some(count));
                }
                self.sign(id, None, None);
            }
            Step::Report { is_finished } if self.decided_at.is_some() && !self.is_retired(id) => {
                // Only a machine that was enrolled before the stop can have been running its subject.
                let running = u32::from(self.is_required(id));
                let is_finished = is_finished || self.has_finished(id);
                let stopped = if is_finished { running } else { 0 };
                self.sign(id, None, Some(self.count(id, running, stopped)));
            }
            _ => {}
        }
    }

    fn slots(&self) -> impl Iterator<Item = &Vec<Confirmation>> {
        self.enrolments.values().chain(self.reports.values())
    }

    fn is_confirmed_by<'a>(&self, statements: impl Iterator<Item = &'a Confirmation>) -> bool {
        let stop = (STOP, self.decided_at.unwrap(), Some(ENTRY));
        MemberOutcome::of(String::new(), stop, statements).is_confirmed()
    }
}

fn steps() -> impl Strategy<Value = Vec<(usize, Step)>> {
    let step = prop_oneof![
        Just(Step::Enrol),
        Just(Step::Retire),
        any::<bool>().prop_map(|is_finished| Step::Report { is_finished }),
    ];
    prop::collection::vec((0..MACHINES, step), 0..10)
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 500,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn no_omission_and_no_older_statement_confirms_a_member(
        before in steps(),
        after in steps(),
        edits in prop::collection::vec(any::<u64>(), 50),
    ) {
        let mut member = Member::default();
        for (machine, step) in before {
            member.take(machine, step);
        }
        member.decided_at = Some(member.now());
        for (machine, step) in after {
            member.take(machine, step);
        }

        let is_confirmed = member.is_confirmed_by(member.slots().filter_map(|all| all.last()));
        for mut edit in edits {
            // Each digit of `edit` picks one slot's statement, or none.
            let edited = Vec::from_iter(member.slots().filter_map(|all| {
                let choices = all.len() as u64 + 1;
                let choice = usize::try_from(edit % choices).unwrap();
                edit /= choices;
                all.get(choice)
            }));
            prop_assert!(
                is_confirmed || !member.is_confirmed_by(edited.iter().copied()),
                "{edited:#?}"
            );
        }
    }
}
