//! The end of a run: members send their remaining statements, and the final invariants are checked.

use althing::keys::seeded::StandInVerifier;
use althing::replay::replay;
use althing::values::time::Seconds;

use crate::member::Participant;
use crate::promise::Promise;
use crate::replica;
use crate::rule_set::RuleSet;
use crate::trial::can_decide;
use crate::witness::Heard;
use crate::world::World;

impl World<'_> {
    /// Three quiet days: the network is well, everybody is up, and honest members tell all that they know.
    pub(crate) fn settle_up(&mut self) {
        for _ in 0..3 {
            self.now = self.now.saturating_add(Seconds::DAY);
            self.look_after_ledger();
            let known: Vec<Heard> = self.honest().flat_map(Participant::knowledge).collect();
            for member in 0..self.members.len() {
                self.restart(member);
                self.listen(member, &known);
                self.members[member].read_news();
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
        for member in &self.members {
            self.checker.compare(&member.replica);
        }
        if self.has_honest_host() {
            self.check_group();
        } else {
            self.check_host();
        }
    }

    fn honest(&self) -> impl Iterator<Item = &Participant> {
        self.members.iter().filter(|member| member.is_honest())
    }

    /// Two histories that honest members were shown convict the host.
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

    fn check_group(&mut self) {
        let ledger = &self.members[0].replica;
        let late = self.honest().find(|it| it.replica.head() != ledger.head());
        let late = late.map(|member| member.name.clone());
        let has_way_back = can_decide(&self.members, &ledger.state, self.now);
        let checker = &mut self.checker;
        if let Some(name) = late {
            checker.fail(Promise::Progress, format!("{name} is missing entries"));
        }
        checker.finish(ledger, self.now);
        checker.require(has_way_back, Promise::WayBack, || {
            "the honest members cannot change the policy while the others are silent".to_owned()
        });
        if self.scenario.rules == RuleSet::Althing {
            let hash = replay(replica::lines(&ledger.entries).as_slice(), &StandInVerifier)
                .map(|it| it.state.hash());
            let is_same = hash.as_ref().is_ok_and(|hash| *hash == ledger.state.hash());
            checker.require(is_same, Promise::SameState, || match hash {
                Ok(_) => "an independent replay gives a different state".to_owned(),
                Err(error) => format!("an independent replay rejects the ledger: {error}"),
            });
        }
    }
}
