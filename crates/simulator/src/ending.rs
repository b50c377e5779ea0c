//! The end of a run: members send their remaining statements, and the final invariants are checked.

use althing::Timestamp;
use althing::replay::replay;
use althing::values::time::Seconds;

use crate::founding::SimulatedVerifier;
use crate::member::Participant;
use crate::promise::Promise;
use crate::replica;
use crate::rule_set::RuleSet;
use crate::setup::Mode;
use crate::trial::can_decide;
use crate::witness::Heard;
use crate::world::{DAY, HOUR, Happening, World};

impl World<'_> {
    /// Runs three days without faults, in which honest members share all that they know, and then checks the final
    /// invariants.
    pub(crate) fn settle_up(&mut self) {
        let settled_at = match self.mode {
            Mode::Rules => self.settle_rules(),
            Mode::Host | Mode::Cluster => self.settle_machines(),
        };
        for member in &self.members {
            self.checker.compare(&member.replica);
        }
        if self.mode == Mode::Cluster {
            self.check_cluster();
        }
        if self.has_honest_host() {
            self.check_group(settled_at);
        } else {
            self.check_host();
            self.check_stops_after_fork();
        }
    }

    fn share_knowledge(&mut self) {
        let known: Vec<Heard> = self.honest().flat_map(Participant::knowledge).collect();
        for member in 0..self.members.len() {
            self.restart(member);
            self.listen(member, &known);
            self.members[member].read_news();
        }
    }

    /// Returns the time by which every deadline must be recorded.
    fn settle_machines(&mut self) -> Timestamp {
        self.queue.retain(|_, (_, happening)| {
            !matches!(happening, Happening::Receives(..) | Happening::Hears(_))
        });
        for _ in 0..3 {
            self.share_knowledge();
            self.run_for(DAY);
        }
        self.queue
            .retain(|_, (_, happening)| !matches!(happening, Happening::Wakes));
        let settled_at = self.now;
        (0..self.members.len()).for_each(|member| self.tend(member));
        self.run_for(HOUR);
        settled_at
    }

    fn settle_rules(&mut self) -> Timestamp {
        for _ in 0..3 {
            self.now = self.now.saturating_add(Seconds::DAY);
            self.look_after_ledger();
            self.share_knowledge();
            for member in 0..self.members.len() {
                for command in self.members[member].unrecorded(self.now) {
                    self.receive(member, command);
                }
            }
            for member in 0..self.members.len() {
                let known = self.members[member].replica.entries.len();
                let news = self.news(member, known);
                self.follow(member, news);
            }
        }
        self.now
    }

    fn honest(&self) -> impl Iterator<Item = &Participant> {
        self.members.iter().filter(|member| member.is_honest())
    }

    /// Checks that an honest member can prove the fork, if the host has shown different histories to honest members.
    fn check_host(&mut self) {
        let ledger = &self.members[0].replica;
        let differs = self.other_face.as_ref().is_some_and(|other| {
            let shared = ledger.state.entries.min(other.state.entries);
            ledger.tree(shared) != other.tree(shared)
        });
        let sees = |rest| self.honest().any(|it| it.number % 2 == rest);
        let is_proven = self.honest().any(|it| it.proof.is_some());
        let is_fine = is_proven || !(differs && sees(0) && sees(1));
        let found = || "no member can prove the fork".to_owned();
        self.checker.require(is_fine, Promise::Evidence, found);
    }

    /// Checks the final invariants of a run in which the host did not fork.
    fn check_group(&mut self, settled_at: Timestamp) {
        if let Some(halt) = self.halt() {
            let found = format!("{halt}; no other member could take over");
            self.checker.fail(Promise::Progress, found);
        }

        let ledger = self.ledger().clone();
        // A real node stops replicating once its member is removed.
        let follows = |member: &&Participant| {
            self.mode != Mode::Host || ledger.state.members.present(member.node).is_some()
        };
        let late = self
            .honest()
            .filter(follows)
            .find(|it| it.replica.head() != ledger.head());
        if let Some(member) = late {
            let is_prefix = ledger.entries.starts_with(&member.replica.entries);
            let (promise, problem) = match is_prefix {
                true => (Promise::Progress, "is missing entries"),
                false => (
                    Promise::SameState,
                    "has entries that the group's ledger lacks",
                ),
            };
            self.checker
                .fail(promise, format!("{} {problem}", member.name));
        }

        self.checker
            .finish(&ledger, settled_at.max(ledger.state.now));
        self.check_stops();

        let has_way_back = can_decide(&self.members, &ledger.state, self.now);
        let checker = &mut self.checker;
        checker.require(has_way_back, Promise::WayBack, || {
            "the honest members cannot change the policy while the others are silent".to_owned()
        });

        // In the other modes, real nodes have already replayed their own lines.
        if self.scenario.rules == RuleSet::Althing && self.mode == Mode::Rules {
            let hash = replay(
                replica::lines(&ledger.entries).as_slice(),
                &SimulatedVerifier,
            )
            .map(|it| it.state.hash());
            let is_same = hash.as_ref().is_ok_and(|hash| *hash == ledger.state.hash());
            checker.require(is_same, Promise::SameState, || match hash {
                Ok(_) => "an independent replay gives a different state".to_owned(),
                Err(error) => format!("an independent replay rejects the ledger: {error}"),
            });
        }
    }
}
