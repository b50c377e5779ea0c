//! When to tell one recipient of the stops that wait for a member. It is pure: the caller supplies the stops and the
//! time, and sends the messages.
//!
//! The schedule is kept in memory, so a full disk can't hold a message back. After a restart it begins again.

use std::collections::BTreeMap;

use althing::internal::offers::OpenStop;
use althing::rules::action::FreezeTarget;
use althing::{NodeId, Seconds, Timestamp};

/// How many seconds after the first message each repeat is due.
const REPEATS: [u64; 3] = [5 * 60, 15 * 60, 60 * 60];

/// The least number of seconds between the first messages about two stops, so that no member can flood a pager.
const SPACING: u64 = 60;

/// How many seconds a member who has just signed gets to finish, as with the approval of an identical stop.
const FINISHING: u64 = 10;

/// How many seconds the host gets to record a stop that has passed, before the last message says how it ended.
const RECORDING: u64 = 2;

/// The first and the longest pause after a failure, in seconds. The pause doubles with each failure.
const PAUSES: [u64; 2] = [5, 300];

#[derive(Debug, Default)]
pub(super) struct Pager {
    calls: BTreeMap<FreezeTarget, Call>,
    last_first_message: Option<Timestamp>,
    /// The length and the end of the pause after a failure.
    pause: Option<(u64, Timestamp)>,
}

#[derive(Debug)]
struct Call {
    /// As it was last seen open.
    stop: OpenStop,
    phase: Phase,
    /// True once the recipient has been told of it, even if it is about to be asked again.
    has_heard: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// The first message is due at this time.
    New(Timestamp),
    Asked {
        first_at: Timestamp,
        repeats: usize,
    },
    /// The member has signed or declined, and gets only the last message.
    Answered,
    /// The last message is due at this time.
    Ended(Timestamp),
}

/// One message.
#[derive(Debug)]
pub(in crate::tasks) struct Page {
    pub(in crate::tasks) kind: PageKind,
    pub(in crate::tasks) stops: Vec<OpenStop>,
    /// It differs between messages, and stays the same for a retry.
    pub(in crate::tasks) id: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::tasks) enum PageKind {
    /// At least one of its stops is new to the recipient.
    First,
    Repeat,
    /// Its stops have passed or ended.
    Last,
}

fn after(at: Timestamp, seconds: u64) -> Timestamp {
    at.saturating_add(Seconds::new(seconds).unwrap_or_default())
}

impl Phase {
    fn due_at(self) -> Option<Timestamp> {
        match self {
            Self::New(at) | Self::Ended(at) => Some(at),
            Self::Asked { first_at, repeats } => Some(after(first_at, *REPEATS.get(repeats)?)),
            Self::Answered => None,
        }
    }
}

impl Pager {
    /// Takes note of the stops that are open now.
    pub(super) fn observe(&mut self, stops: &[OpenStop], member: NodeId, now: Timestamp) {
        let mut earlier = std::mem::take(&mut self.calls);
        for stop in stops {
            let known = earlier.remove(&stop.target);
            let has_heard = known.as_ref().is_some_and(|call| call.has_heard);
            if let Some(phase) = self.phase_of(stop, known, member, now) {
                let stop = stop.clone();
                self.calls.insert(
                    stop.target.clone(),
                    Call {
                        stop,
                        phase,
                        has_heard,
                    },
                );
            }
        }

        for (target, mut call) in earlier {
            call.phase = match call.phase {
                Phase::New(_) if !call.has_heard && !call.stop.approvers.contains(&member) => {
                    continue;
                }
                Phase::Ended(at) => Phase::Ended(at),
                _ => Phase::Ended(after(now, RECORDING)),
            };
            self.calls.insert(target, call);
        }
    }

    /// `None` if the recipient has not heard of an open stop, and need not.
    fn phase_of(
        &self,
        stop: &OpenStop,
        known: Option<Call>,
        member: NodeId,
        now: Timestamp,
    ) -> Option<Phase> {
        let has_approved = stop.approvers.contains(&member);
        let phase = known.as_ref().map(|call| call.phase);
        if !stop.to_wake.contains(&member) {
            let has_heard = known.is_some_and(|call| call.has_heard);
            return (has_heard || has_approved).then_some(Phase::Answered);
        }

        // The link that the member has would only freeze the subject.
        let has_grown =
            known.is_some_and(|call| call.stop.is_freeze_only() && !stop.is_freeze_only());
        match phase {
            Some(Phase::New(_)) => phase,
            Some(Phase::Asked { .. }) if has_grown => Some(Phase::New(now)),
            Some(Phase::Asked { .. }) => phase,
            _ => {
                let earliest = if has_approved {
                    after(now, FINISHING)
                } else {
                    now
                };
                let spaced = self.last_first_message.map(|at| after(at, SPACING));
                Some(Phase::New(spaced.map_or(earliest, |at| at.max(earliest))))
            }
        }
    }

    /// When the next message is due.
    pub(super) fn next_at(&self) -> Option<Timestamp> {
        let first = self
            .calls
            .values()
            .filter_map(|call| call.phase.due_at())
            .min()?;
        Some(self.pause.map_or(first, |(_, end)| end.max(first)))
    }

    /// The message to send now. A stop that still waits goes before one that has ended.
    pub(super) fn due(&self, now: Timestamp) -> Option<Page> {
        if self.next_at()? > now {
            return None;
        }
        let calls = self.calls.values();
        let mut due =
            Vec::from_iter(calls.filter(|call| call.phase.due_at().is_some_and(|at| at <= now)));
        let has_ended = |call: &&Call| matches!(call.phase, Phase::Ended(_));
        let kind = if due.iter().any(|call| matches!(call.phase, Phase::New(_))) {
            PageKind::First
        } else if due.iter().all(has_ended) {
            PageKind::Last
        } else {
            PageKind::Repeat
        };
        due.retain(|call| has_ended(call) == (kind == PageKind::Last));
        due.sort_by_key(|call| call.stop.since);

        let occasions = due
            .iter()
            .map(|call| format!("{} {:?};", call.stop.target, call.phase));
        Some(Page {
            kind,
            id: occasions.collect(),
            stops: due.into_iter().map(|call| call.stop.clone()).collect(),
        })
    }

    pub(super) fn note_sent(&mut self, page: &Page, now: Timestamp) {
        self.pause = None;
        if page.kind == PageKind::First {
            self.last_first_message = Some(now);
        }
        for stop in &page.stops {
            let Some(mut call) = self.calls.remove(&stop.target) else {
                continue;
            };
            let first_at = match call.phase {
                Phase::Asked { first_at, .. } => first_at,
                Phase::New(_) => now,
                Phase::Answered | Phase::Ended(_) => continue,
            };
            // A message that was delayed stands for all the repeats that were due by then.
            let repeats = REPEATS.partition_point(|wait| after(first_at, *wait) <= now);
            call.phase = Phase::Asked { first_at, repeats };
            call.has_heard = true;
            self.calls.insert(stop.target.clone(), call);
        }
    }

    /// Postpones the next attempt, by at least the number of seconds that the receiver has asked for.
    pub(super) fn note_failure(&mut self, at_least: u64, now: Timestamp) {
        let [first, longest] = PAUSES;
        let pause = self
            .pause
            .map_or(first, |(last, _)| (last * 2).min(longest));
        self.pause = Some((pause, after(now, pause.max(at_least))));
    }

    pub(super) fn is_idle(&self) -> bool {
        self.calls.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use althing::internal::offers::OpenStops;
    use althing::plan::Prospect;
    use althing::testing::TestGroup;
    use althing::testing::actions::{authorize, freeze, revoke};
    use althing::{Action, Decision, ProposalId};

    use super::PageKind::{First, Last, Repeat};
    use super::*;

    /// Five members, and the pager of the last one.
    struct Night {
        group: TestGroup,
        pager: Pager,
    }

    impl Night {
        fn new() -> Self {
            let mut group = TestGroup::of(&[1; 5]);
            for name in ["a", "b", "c"] {
                group.pass(&group.present(), authorize(name));
            }
            let pager = Pager::default();
            Self { group, pager }
        }

        fn say(&mut self, by: usize, action: Action) -> ProposalId {
            let id = self.group.propose(by, action);
            self.group.vote(by, id, Decision::Approve).unwrap();
            id
        }

        fn due(&mut self) -> Option<Page> {
            let TestGroup { state, now, .. } = &self.group;
            let stops = OpenStops::new(state, *now, |vote| Prospect::of(state, vote)).by_subject();
            self.pager.observe(&stops, self.group.id(4), *now);
            self.pager.due(*now)
        }

        /// The messages of the next seconds: when each is sent, its kind, and its number of stops.
        fn messages(&mut self, seconds: u64) -> Vec<(u64, PageKind, usize)> {
            let mut sent = Vec::new();
            for second in 0..seconds {
                if let Some(page) = self.due() {
                    self.pager.note_sent(&page, self.group.now);
                    sent.push((second, page.kind, page.stops.len()));
                }
                self.group.wait(1);
            }
            sent
        }
    }

    #[test]
    fn a_waiting_stop_is_sent_at_once_and_three_more_times() {
        let mut night = Night::new();
        night.group.propose(0, authorize("routine"));
        assert_eq!(night.messages(2), []);

        night.say(0, freeze("a", 3));
        night.say(0, revoke("a"));
        let expected = [
            (0, First, 1),
            (300, Repeat, 1),
            (900, Repeat, 1),
            (3_600, Repeat, 1),
        ];
        assert_eq!(night.messages(3_700), expected);
        assert_eq!(night.pager.next_at(), None);
    }

    #[test]
    fn a_member_who_has_answered_gets_only_the_last_message() {
        for decision in [Decision::Approve, Decision::Reject, Decision::Abstain] {
            let mut night = Night::new();
            let vote = night.say(0, revoke("a"));
            assert_eq!(night.messages(1), [(0, First, 1)]);
            night.group.vote(4, vote, decision).unwrap();
            assert_eq!(night.messages(400), []);

            night.group.wait_days(1);
            assert_eq!(night.messages(5), [(2, Last, 1)]);
            assert!(night.pager.is_idle());
        }
    }

    #[test]
    fn further_subjects_within_a_minute_make_one_more_message() {
        let mut night = Night::new();
        night.say(0, revoke("a"));
        assert_eq!(night.messages(10), [(0, First, 1)]);
        night.say(0, revoke("b"));
        night.say(0, revoke("c"));
        assert_eq!(night.messages(100), [(50, First, 2)]);
    }

    #[test]
    fn a_member_is_woken_again_for_a_twin_and_for_a_freeze_that_becomes_a_plain_stop() {
        let mut night = Night::new();
        night.say(0, revoke("a"));
        night.say(4, revoke("a"));
        assert_eq!(night.messages(100), [(10, First, 1)]);

        night.say(0, freeze("b", 3));
        assert_eq!(night.messages(2), [(0, First, 1)]);
        night.say(1, revoke("b"));
        assert_eq!(night.messages(10), [(0, First, 1)]);
    }

    #[test]
    fn a_rejection_silences_its_subject_for_a_day() {
        let mut night = Night::new();
        let first = night.say(0, revoke("a"));
        night.group.wait(23 * 3_600);
        night.group.vote(4, first, Decision::Reject).unwrap();
        night.group.wait(2 * 3_600);
        night.say(0, revoke("a"));
        assert_eq!(night.messages(5), []);

        night.group.wait(22 * 3_600);
        assert_eq!(night.messages(5), [(0, First, 1)]);
    }

    #[test]
    fn the_rejection_of_a_drill_does_not_silence_a_later_revocation() {
        let mut night = Night::new();
        let drill = night.say(0, freeze("a", 3));
        assert_eq!(night.messages(1), [(0, First, 1)]);
        night.group.vote(4, drill, Decision::Reject).unwrap();
        assert_eq!(night.messages(400), []);

        night.say(0, revoke("a"));
        assert_eq!(night.messages(1), [(0, First, 1)]);
    }

    #[test]
    fn a_retry_keeps_its_id_and_a_repeat_gets_another() {
        let mut night = Night::new();
        night.say(0, revoke("a"));
        let first = night.due().unwrap();
        night.pager.note_failure(0, night.group.now);
        assert!(night.due().is_none());

        night.group.wait(5);
        let retry = night.due().unwrap();
        assert_eq!(retry.id, first.id);
        night.pager.note_sent(&retry, night.group.now);
        night.group.wait(300);
        assert_ne!(night.due().unwrap().id, first.id);
    }
}
