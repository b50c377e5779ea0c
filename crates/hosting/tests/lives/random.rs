//! Random lives with operator events. Six invariants hold:
//!
//! 1. Nobody allows what the group never granted.
//! 2. An installation that an honest host serves stops allowing a revoked or frozen model within one step, and never
//!    allows a revoked one again.
//! 3. No acknowledged statement disappears without its signer being told.
//! 4. Nobody is accused without two conflicting signatures.
//! 5. Once the faults end, the group can decide again using only the commands that the errors name.
//! 6. A stop with enough approvals denies wherever it has arrived, with or without the host.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::SeqCst;
use std::{env, panic};

use althing::chain::line::Line;
use althing::rules::grants::CheckReason;
use althing::storage::LedgerFiles;
use althing::testing::actions::{authorize, freeze, model, revoke};
use althing::{Action, Command, Context, Decision, Entry, GrantKind, State};
use althing_hosting::{
    CopyError, HostConnection, Node, NodeError, dropped_statements, followed_host, sent,
};

use crate::elections::Chance;
use crate::network::{machine_at, url};
use crate::world::{DAY, World};

const EVENTS: usize = 14;

struct Life {
    world: World,
    random: Chance,
    /// Each model is proposed for a grant only once, so a revocation is final.
    models: Vec<String>,
    granted: BTreeSet<String>,
    seen_revoked: BTreeSet<(usize, String)>,
    acknowledged: Vec<(usize, Command)>,
    happened: BTreeSet<&'static str>,
    /// Printed if the life fails.
    log: Vec<String>,
}

impl Life {
    fn new(seed: u64) -> Self {
        let mut random = Chance(seed);
        let world = World::new([3, 3, 5][random.below(3)]);
        world.members().for_each(|member| world.back_up(member));
        Self {
            world,
            random,
            models: vec!["x".to_owned()],
            granted: BTreeSet::from(["x".to_owned()]),
            seen_revoked: BTreeSet::new(),
            acknowledged: Vec::new(),
            happened: BTreeSet::new(),
            log: Vec::new(),
        }
    }

    fn running(&self) -> Vec<usize> {
        self.world
            .members()
            .filter(|member| self.world.node(*member).is_some())
            .collect()
    }

    fn is_host(&self, member: usize) -> bool {
        self.world.node(member).is_some_and(|node| node.is_host())
    }

    fn event(&mut self) {
        let (size, roll) = (self.world.machines.len(), self.random.below(100));
        let host = self.world.members().find(|member| self.is_host(*member));
        // Faults matter most at the host.
        let who = host
            .filter(|_| self.random.below(4) == 0)
            .unwrap_or(self.random.below(size));
        let target = self.models[self.random.below(self.models.len())].clone();
        let name = match roll {
            _ if self.world.node(who).is_none() => {
                self.note("start", who, self.world.try_start(who));
                "restart"
            }
            0..10 => {
                let new = format!("m{}", self.models.len());
                self.models.push(new.clone());
                self.vote_on(who, authorize(&new), "grant")
            }
            10..22 => self.vote_on(who, revoke(&target), "revocation"),
            22..28 => self.vote_on(who, freeze(&target, 3), "freeze"),
            28..35 if size == 5 && !self.happened.contains("removal") => self.vote_on(
                who,
                Action::RemoveNode {
                    node: self.world.ids[4],
                },
                "removal",
            ),
            35..42 => {
                self.send(who, self.world.rotation(who));
                "key rotation"
            }
            42..54 => self.election(who),
            // A second restore could destroy every copy of entries that a majority's journals insist on.
            54..64 if !self.happened.contains("restore") => self.restore(who),
            64..70 => self.stop_without_host(who, host, &target),
            _ => self.disturb(who),
        };
        self.happened.insert(name);
        self.log.push(format!("^ {name} at {who}"));
    }

    fn disturb(&mut self, who: usize) -> &'static str {
        let (world, random) = (&self.world, &mut self.random);
        let (roll, is_on) = (random.below(8), random.below(4) > 0);
        // One machine at a time has each kind of fault.
        let each = |set: &dyn Fn(usize, bool)| {
            world
                .members()
                .for_each(|member| set(member, is_on && member == who))
        };
        // Machines err independently. The same jump at the host and a member can't be told from a quiet month.
        let jump = 30 * DAY + 3_600 * who as i64;
        let skew = [90, -90, jump, -3_600][random.below(4)];
        self.log.push(format!("on: {is_on}, skew: {skew}"));
        match roll {
            0 => each(&|member, is_hit| world.skew(member, if is_hit { skew } else { 0 })),
            1 => each(&|member, is_hit| world.fill_disk(member, is_hit)),
            2 => each(&|member, is_hit| world.cut_off(member, is_hit)),
            3 => world.stop(who),
            // A host with a full disk doesn't start.
            4 => drop(world.try_start(who)),
            5 => world.back_up(who),
            6 => world.wait([3_600, 2 * DAY, 8 * DAY][random.below(3)]),
            _ => world.lost_reply.store(1 + random.below(12) as i64, SeqCst),
        }
        [
            "clock step",
            "full disk",
            "partition",
            "crash",
            "restart",
            "backup",
            "quiet time",
            "lost reply",
        ][roll]
    }

    /// Hands a complete revocation to `who` while the host is down, and checks invariant 6.
    fn stop_without_host(&mut self, who: usize, host: Option<usize>, target: &str) -> &'static str {
        if let Some(host) = host.filter(|host| *host != who) {
            self.world.stop(host);
        }
        let (world, view) = (&self.world, self.world.view(who));
        let is_member = |member: &usize| view.state.members.present(world.ids[*member]).is_some();
        let voters: Vec<_> = world.members().filter(is_member).collect();
        // The others need the same keys and members, and a clock that peers accept.
        let is_sound = |member: &usize| {
            is_member(member)
                && world.machines[*member].skew.load(SeqCst) == 0
                && world.view(*member).head == view.head
        };
        let mut reached: Vec<_> = self.running().into_iter().filter(is_sound).collect();
        let signed = reached
            .contains(&who)
            .then(|| world.approved(who, &voters, revoke(target)));
        let Some(Ok(commands)) = signed else {
            return "unsigned stop";
        };
        world.lost_reply.store(0, SeqCst);
        let outcome = world.node(who).unwrap().submit(&commands);
        reached.retain(|member| world.connects(who, *member));
        for member in &reached {
            world.gossip(*member);
        }
        let is_kept = outcome.as_ref().is_err_and(NodeError::is_kept);
        if is_kept || outcome.is_ok() {
            self.acknowledged
                .extend(commands.into_iter().map(|command| (who, command)));
        }
        self.note("stop", who, outcome);
        for member in reached {
            assert_ne!(
                self.world.answer(member, target),
                "granted",
                "invariant 6: {target} at {member}"
            );
        }
        if is_kept {
            "pending stop"
        } else {
            "stop at the host"
        }
    }

    fn restore(&mut self, who: usize) -> &'static str {
        // A key that forgets its election promises is a dishonest member.
        let has_promised = ["abandoned election", "failover"]
            .iter()
            .any(|name| self.happened.contains(name));
        let loses_journal = self.is_host(who) && !has_promised && self.random.below(2) == 0;
        self.log.push(format!("loses journal: {loses_journal}"));
        self.world.restore_files(who, loses_journal);
        self.note("start", who, self.world.try_start(who));
        self.acknowledged.retain(|(signer, _)| *signer != who);
        self.seen_revoked.retain(|(member, _)| *member != who);
        "restore"
    }

    fn election(&mut self, candidate: usize) -> &'static str {
        let term = self.world.view(candidate).state.term;
        self.note("stand", candidate, self.world.stand(candidate));
        for member in self.running() {
            if member != candidate && self.random.below(2) == 0 {
                self.note("support", member, self.world.support(member, candidate));
            }
        }
        if self.world.view(candidate).state.term > term {
            "failover"
        } else {
            "abandoned election"
        }
    }

    fn vote_on(&mut self, proposer: usize, action: Action, name: &'static str) -> &'static str {
        let Some(proposal) = self.send(proposer, self.world.proposal(proposer, proposer, action))
        else {
            return "undelivered proposal";
        };
        // Ballots that are handed in at one machine leave the others behind.
        let is_by_file = self.random.below(2) == 0;
        for voter in self.running() {
            let (at, roll) = (
                if is_by_file { proposer } else { voter },
                self.random.below(8),
            );
            let decision = if name == "grant" && roll == 1 {
                Decision::Reject
            } else {
                Decision::Approve
            };
            if roll > 0 {
                if at != proposer {
                    self.step(at);
                }
                self.send(at, self.world.ballot(voter, at, &proposal, decision));
            }
        }
        name
    }

    /// Returns the statement if it was recorded.
    fn send(&mut self, member: usize, signed: Result<Command, NodeError>) -> Option<Command> {
        let command = signed.ok()?;
        let outcome = self.world.submit(member, &command);
        if outcome.as_ref().err().is_none_or(NodeError::is_kept) {
            self.acknowledged.push((member, command.clone()));
        }
        self.note("submit", member, outcome)
            .is_none()
            .then_some(command)
    }

    /// Logs an outcome, checks invariant 4, and returns the error's text with its hint.
    fn note<T>(
        &mut self,
        what: &str,
        member: usize,
        outcome: Result<T, impl Into<NodeError>>,
    ) -> Option<String> {
        let error = outcome.err().map(Into::into);
        let text = error
            .as_ref()
            .map(|error| format!("{error} {:?}", error.hint()));
        let view = self.world.view(member);
        self.log.push(format!(
            "{what} at {member} (term {}, {} entries): {text:?}",
            view.state.term, view.head.seq
        ));
        let is_justified = match &error {
            // A restored host really does sign a head without entries that it gets back later.
            Some(NodeError::Copy(CopyError::Backdated(_))) => {
                self.happened.contains("clock step") || self.happened.contains("restore")
            }
            // The election conflicts with a cosignature of one of its signers, who forgot it in the restore.
            Some(NodeError::Copy(CopyError::LostSettled(_))) => self.happened.contains("restore"),
            Some(NodeError::Copy(error)) if error.is_misconduct() => {
                self.world.has_forked.load(SeqCst)
            }
            _ => true,
        };
        assert!(
            is_justified && view.state.evidence.is_empty(),
            "invariant 4: {text:?}"
        );
        self.note_grants();
        text
    }

    fn reason(&self, state: &State, name: &str) -> CheckReason {
        let now = self.world.time_plus(0).max(state.now);
        state
            .grants
            .check(GrantKind::Model, &model(name), &Context::default(), now)
            .reason
    }

    /// A model counts as granted once a host's ledger says so by the true time.
    fn note_grants(&mut self) {
        for host in self
            .running()
            .into_iter()
            .filter(|member| self.is_host(*member))
            .collect::<Vec<_>>()
        {
            let view = self.world.view(host);
            let state = view.state.settled(self.world.time_plus(120));
            let granted = self
                .models
                .iter()
                .filter(|name| !state.grants.of(GrantKind::Model, &model(name)).is_empty());
            self.granted.extend(granted.cloned());
        }
    }

    /// The state of the member's host, if that is reachable, current and signs its whole history.
    fn served_state(&self, member: usize) -> Option<std::sync::Arc<State>> {
        let world = &self.world;
        let host = machine_at(&followed_host(world.dir(member)).unwrap()?);
        if !self.is_host(host) || world.lost_reply.load(SeqCst) > 0 {
            return None;
        }
        let view = world.view(host);
        let signed = world.connect(member, host).checkpoint().ok()?;
        let is_honest = *signed.head() == view.tree_head() && !world.has_forked.load(SeqCst);
        (is_honest && view.state.term >= world.view(member).state.term).then(|| view.state.clone())
    }

    /// Lets a server take a step, and checks invariant 2.
    fn step(&mut self, member: usize) -> Option<String> {
        let served = self.served_state(member);
        let outcome = self
            .world
            .step(member)
            .and_then(|warning| warning.map_or(Ok(()), |error| Err(error.into())));
        let text = self.note("step", member, outcome);
        for name in &self.models {
            let reason = served.as_ref().map(|state| self.reason(state, name));
            if matches!(reason, Some(CheckReason::Revoked | CheckReason::Frozen)) {
                assert_ne!(
                    self.world.answer(member, name),
                    "granted",
                    "invariant 2: {name} at {member}"
                );
            }
        }
        text
    }

    fn check_answers(&mut self) {
        self.note_grants();
        for member in self.running() {
            let view = self.world.view(member);
            for name in &self.models {
                let seen = (member, name.clone());
                if self.world.answer(member, name) == "granted" {
                    assert!(
                        self.granted.contains(name),
                        "invariant 1: {name} at {member}"
                    );
                    assert!(
                        !self.seen_revoked.contains(&seen),
                        "invariant 2: {name} is back at {member}"
                    );
                } else if self.reason(&view.state, name) == CheckReason::Revoked {
                    self.seen_revoked.insert(seen);
                }
            }
        }
    }

    /// The host of the latest term and its members, according to the most advanced ledger.
    fn group(&self) -> (usize, Vec<usize>) {
        let world = &self.world;
        let views = world
            .members()
            .map(|member| (world.view(member), self.is_host(member)));
        let (view, _) = views
            .max_by_key(|(view, is_host)| (view.state.term, *is_host, view.head.seq))
            .unwrap();
        let host = world
            .ids
            .iter()
            .position(|id| *id == view.state.host.node)
            .unwrap();
        (
            host,
            world
                .members()
                .filter(|member| view.state.members.present(world.ids[*member]).is_some())
                .collect(),
        )
    }

    /// Does what the errors say, once at every member.
    fn follow_advice(&mut self, is_last_resort: bool) {
        let (host, _) = self.group();
        for member in self
            .world
            .members()
            .filter(|member| *member != host)
            .chain([host])
        {
            self.world.gossip(member);
            let mut advice = self.step(member);
            if member != host && followed_host(self.world.dir(member)).unwrap() != Some(url(host)) {
                advice = self.note("join", member, self.world.join(member, host, false));
            }
            let advice = advice.filter(|_| is_last_resort).unwrap_or_default();
            if advice.contains("--discard-history") {
                self.happened.insert("fork");
                self.note("discard", member, self.world.join(member, host, true));
            } else if advice.contains("missed a failover") {
                self.note("rejoin", host, self.world.join(host, member, false));
            } else if advice.contains("althing host resume") {
                self.note(
                    "resume",
                    member,
                    self.world.cli(member, Node::resume_hosting),
                );
            }
        }
    }

    /// Ends all faults and checks invariant 5. Returns the host.
    fn recover(&mut self) -> usize {
        self.log.push("the faults end".to_owned());
        self.world.lost_reply.store(0, SeqCst);
        for member in self.world.members() {
            self.world.skew(member, 0);
            self.world.cut_off(member, false);
            self.world.fill_disk(member, false);
            if self.world.node(member).is_none() {
                self.world.start(member);
            }
        }
        for round in 0..24 {
            self.world.wait(120);
            self.follow_advice(round > 0);
            let ((host, members), name) = (self.group(), format!("last{round}"));
            let is_signing =
                self.is_host(host) && self.world.node(host).unwrap().checkpoint(None).is_ok();
            if is_signing
                && self
                    .note(
                        "decide",
                        host,
                        self.world.try_pass_at(host, &members, authorize(&name)),
                    )
                    .is_none()
            {
                let is_allowed = |life: &mut Self, member: usize| {
                    life.step(member);
                    life.world.answer(member, &name) == "granted"
                };
                if members.iter().all(|member| is_allowed(self, *member)) {
                    return host;
                }
            }
            if round > 1 {
                // "If the host stays down, start a failover."
                self.campaign(members[round % members.len()]);
            }
        }
        panic!("invariant 5: the group can't decide");
    }

    /// Stands for election, and again for the next term while a member has endorsed another host for this one.
    fn campaign(&mut self, candidate: usize) {
        let term = self.world.view(candidate).state.term;
        for _ in 0..32 {
            if self
                .note("stand", candidate, self.world.stand(candidate))
                .is_some()
            {
                return;
            }
            let mut is_too_low = false;
            for member in self.world.members().filter(|member| *member != candidate) {
                let outcome = self.world.support(member, candidate);
                is_too_low |= outcome
                    .as_ref()
                    .is_err_and(|error| error.code() == "host.promised");
                self.note("support", member, outcome);
            }
            if !is_too_low || self.world.view(candidate).state.term > term {
                return;
            }
        }
    }

    fn check_statements(&self, host: usize) {
        let files = LedgerFiles::of_dir(self.world.dir(host));
        let lines = files.range(2, self.world.view(host).head.seq).unwrap();
        let entries = lines.map(|raw| Entry::read(&Line::decode(&raw.unwrap()).unwrap()).unwrap());
        let recorded: Vec<_> = entries
            .filter_map(|entry| Command::that_causes(&entry.event))
            .collect();
        let (_, members) = self.group();
        for (signer, command) in self
            .acknowledged
            .iter()
            .filter(|(signer, _)| members.contains(signer))
        {
            let dir = self.world.dir(*signer);
            let is_accounted_for = recorded.contains(command)
                || sent(dir)
                    .unwrap()
                    .iter()
                    .any(|sent| sent.command == *command)
                || dropped_statements(dir)
                    .unwrap()
                    .iter()
                    .any(|dropped| dropped.command() == command);
            assert!(
                is_accounted_for,
                "invariant 3: the statement of {:?} at {signer}",
                command.dated()
            );
        }
    }

    fn live(&mut self) {
        for _ in 0..EVENTS {
            self.world.wait(2);
            self.event();
            for member in self.running() {
                if self.is_host(member) || self.random.below(3) == 0 {
                    self.step(member);
                }
                if self.random.below(4) == 0 {
                    self.log.push(format!("gossip at {member}"));
                    self.world.gossip(member);
                }
            }
            self.check_answers();
        }
        let host = self.recover();
        self.check_answers();
        self.check_statements(host);
    }
}

#[test]
fn random_lives_keep_the_invariants() {
    let number = |name| env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let first = number("ALTHING_SEED");
    let lives = number("ALTHING_LIVES").unwrap_or(if first.is_some() { 1 } else { 12 });
    let (mut counts, mut failed) = (BTreeMap::<_, u64>::new(), Vec::new());
    for seed in (first.unwrap_or(0)..).take(lives as usize) {
        let mut life = Life::new(seed);
        if panic::catch_unwind(panic::AssertUnwindSafe(|| life.live())).is_err() {
            println!("seed {seed} failed:\n  {}", life.log.join("\n  "));
            failed.push(seed);
        }
        for name in &life.happened {
            *counts.entry(*name).or_default() += 1;
        }
    }
    println!("{lives} lives; those with each event: {counts:?}");
    assert!(failed.is_empty(), "failed seeds: {failed:?}");
    for name in [
        "restore",
        "key rotation",
        "clock step",
        "full disk",
        "abandoned election",
        "failover",
        "removal",
        "restart",
        "pending stop",
    ] {
        assert!(
            counts.get(name).copied().unwrap_or(0) >= lives / 20,
            "too few lives with: {name}"
        );
    }
}
