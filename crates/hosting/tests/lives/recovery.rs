//! Invariant 6: once faults end, all installations give the same answers, using only the commands that the messages name.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering::SeqCst;

use althing::rules::grants::CheckReason;
use althing::testing::actions::{authorize, freeze, revoke};
use althing_hosting::Node;
use althing_hosting::internal::Elections;

use crate::life::Life;
use crate::network::MachineUse;

impl Life {
    pub fn recover(&mut self) {
        self.log.push("== the faults end".to_owned());
        self.world.lost_reply.store(0, SeqCst);
        for machine in Vec::from_iter(self.world.installed()) {
            if self.world.node(machine).is_none() {
                self.world.start(machine);
            }
        }
        if !self.opposed.is_empty() {
            // A running server retries every two seconds, so its ballots arrive within the host's minute.
            self.round();
        }
        let mut difference = "nothing was decided".to_owned();
        for round in 0..24 {
            let advises_failover = self.follow_advice(round > 0);
            self.check_answers();
            if let Some(name) = self.decide(round) {
                match self.difference(&name) {
                    None => return self.check_statements(),
                    Some(found) => difference = found,
                }
                self.log.push(difference.clone());
                self.sign_again();
            }
            if round > 1 && advises_failover {
                let members = self.group().1;
                self.campaign(members[round % members.len()]);
            }
            self.wait(120);
        }
        panic!("invariant 6: {difference}");
    }

    /// The installations of current members and of fleets.
    fn in_service(&self) -> Vec<usize> {
        let members = self.group().1;
        let counts = |machine: &usize| members.contains(machine) || self.world.is_fleet(*machine);
        self.world.installed().filter(counts).collect()
    }

    /// Does what the errors and `status` say, once at every machine. Returns whether one of them suggests a failover.
    fn follow_advice(&mut self, is_patience_over: bool) -> bool {
        let ((host, members), mut advises_failover) = (self.group(), false);
        let replicas = self
            .running()
            .into_iter()
            .filter(|machine| *machine != host);
        for machine in replicas.chain([host]) {
            if is_patience_over {
                self.gossip(machine);
            }
            let error = self.step(machine).unwrap_or_default();
            let health = self
                .world
                .node(machine)
                .unwrap()
                .authorizer()
                .unwrap()
                .health();
            let problem = health
                .problem()
                .map(|problem| format!("{problem}: {}", problem.hint()));
            self.log.extend(problem.clone());
            let advice = error + &problem.unwrap_or_default();
            advises_failover |=
                advice.contains("althing host stand") || advice.contains("althing host sign");
            let is_meant =
                machine == host || members.contains(&machine) || self.world.is_fleet(machine);
            if !is_patience_over || !is_meant {
                continue;
            }
            let followed = althing_hosting::followed_host(self.world.dir(machine)).unwrap();
            let is_at_host = followed == Some(crate::network::url(host));
            if advice.contains("--discard-history") && machine != host {
                self.mark("fork");
                self.note("discard", machine, self.world.join(machine, host, true));
            } else if advice.contains("missed a failover")
                && is_at_host
                && self.world.listens(machine)
            {
                self.note("rejoin", host, self.world.join(host, machine, false));
            } else if advice.contains("althing join") && machine != host {
                self.note("join", machine, self.world.join(machine, host, false));
            } else if advice.contains("althing host resume") {
                self.note(
                    "resume",
                    machine,
                    self.world
                        .cli(machine, |node| Elections::of(node).resume_hosting()),
                );
            } else if advice.contains("althing host confirm-time") {
                self.note(
                    "confirm",
                    machine,
                    self.world.cli(machine, Node::confirm_time),
                );
            }
        }
        advises_failover
    }

    /// Has the group grant a new model, and lets everyone sync. Returns the model.
    fn decide(&mut self, round: usize) -> Option<String> {
        let ((host, members), name) = (self.group(), format!("last{round}"));
        if !self.is_host(host) || self.world.node(host).unwrap().checkpoint(None).is_err() {
            return None;
        }
        let outcome = self.world.try_pass_at(host, &members, authorize(&name));
        if self.note("decide", host, outcome).is_some() {
            return None;
        }
        // A replica that follows another replica may need a second step.
        for machine in self.running().repeat(2) {
            if self.world.answer(machine, &name) != "granted" {
                self.step(machine);
            }
        }
        Some(name)
    }

    fn difference(&self, granted: &str) -> Option<String> {
        let machines = self.in_service();
        for name in self.models.keys().map(String::as_str).chain([granted]) {
            let answers = Vec::from_iter(
                machines
                    .iter()
                    .map(|machine| self.world.answer(*machine, name)),
            );
            let expected = if name == granted {
                "granted"
            } else {
                answers[0]
            };
            if answers.iter().any(|answer| *answer != expected) {
                return Some(format!("{machines:?} answer {answers:?} about {name}"));
            }
        }
        None
    }

    /// "Members have to sign it again with `althing stop`."
    fn sign_again(&mut self) {
        let mut unrecorded = BTreeSet::new();
        for machine in self.in_service() {
            let authorizer = self.world.node(machine).unwrap().authorizer().unwrap();
            for decision in authorizer.pending().into_iter().chain(authorizer.dropped()) {
                unrecorded.insert((
                    decision.target.to_string(),
                    decision.reason == CheckReason::Frozen,
                ));
            }
        }
        for (subject, is_freeze) in unrecorded {
            let name = subject.trim_start_matches("urn:model:");
            let action = if is_freeze {
                freeze(name, 3)
            } else {
                revoke(name)
            };
            self.mark("signed again");
            let members = self.group().1;
            for member in &members[..=members.len() / 2] {
                self.run_stop(*member, &action);
            }
        }
    }

    /// Stands for election, and again for the next term while a member has endorsed another host for this one.
    fn campaign(&mut self, candidate: usize) {
        let term_at = |life: &Self| match life.world.usage(candidate) {
            MachineUse::Absent => 0,
            _ => life.world.view(candidate).state.term,
        };
        let term = term_at(self);
        self.mark("advised failover");
        for _ in 0..32 {
            if !self.stand(candidate) {
                return;
            }
            let mut is_too_low = false;
            for member in self
                .group()
                .1
                .into_iter()
                .filter(|member| *member != candidate)
            {
                is_too_low |= self
                    .support(member, candidate)
                    .is_some_and(|code| code == "host.promised");
            }
            if !is_too_low || term_at(self) > term {
                return;
            }
        }
    }
}
