//! Receipts across changes of members and keys: honest ones verify, and forged ones are refused or flagged (RCPT-8).

use std::path::Path;
use std::process::Command as Process;

use althing::receipts::file::ReceiptEntry;
use althing::receipts::{Caveat, KnownGroup, ReceiptFile, Trust, TrustAnchor};
use althing::rules::record::{GroupSummary, StateRecord};
use althing::rules::{Command, DatedEvent};
use althing::testing::{SignatureMode, TestGroup, actions};
use althing::{
    Action, Checkpoint, Decision, Event, GrantId, KeyAlgorithm, Policy, Receipt, Weight,
};
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use serde_json::{Value, json};

use crate::checkpoint::checkpoint;
use crate::receipts::all_entries;

/// A group with one grant, and the checkpoints that its servers have kept.
#[derive(Clone)]
struct World {
    group: TestGroup,
    grant: GrantId,
    kept: Vec<Checkpoint>,
    mode: SignatureMode,
}

impl World {
    fn new(mode: SignatureMode, weights: &[u64]) -> Self {
        let mut group = TestGroup::signing(mode, Policy::default(), weights);
        let grant = group.pass(&group.present(), actions::authorize("triage"));
        Self {
            group,
            grant,
            kept: Vec::new(),
            mode,
        }
    }

    fn pass(&mut self, action: Action) {
        self.group.pass(&self.group.present(), action);
    }

    fn admit(&mut self, weight: u64) {
        let action = self.group.add(weight);
        self.pass(action);
    }

    fn reweigh(&self, member: usize, weight: u64) -> Action {
        Action::ChangeNode(self.group.change(member, weight))
    }

    fn cosign(&mut self, signers: &[usize]) -> Checkpoint {
        self.group.tick();
        self.group.submit(&Command::RecordState).unwrap();
        checkpoint(
            &self.group,
            signers.iter().map(|member| &self.group.signers[*member]),
        )
    }

    fn keep(&mut self, signers: &[usize]) {
        let checkpoint = self.cosign(signers);
        self.kept.push(checkpoint);
    }

    fn first_version(&mut self, signers: &[usize]) -> Receipt {
        let checkpoint = self.cosign(signers);
        let ledger = self.group.bytes();
        Receipt::create(
            &ledger[..],
            self.grant,
            None,
            checkpoint,
            self.mode.verifier(),
        )
        .unwrap()
    }

    fn receipt(&mut self, signers: &[usize]) -> String {
        let receipt = ReceiptFile::from(self.first_version(signers));
        let receipt =
            receipt.with_history(&self.group.bytes()[..], &self.kept, self.mode.verifier());
        receipt.unwrap().to_text().unwrap()
    }

    /// As few members as make a majority, starting anywhere.
    fn bare_majority(&self, start: usize) -> Vec<usize> {
        let members = &self.group.state.members;
        let mut present = self.group.present();
        let start = start % present.len();
        present.rotate_left(start);
        let mut weight = 0;
        present.retain(|member| {
            let is_needed = weight * 2 <= members.total_weight();
            weight += members.get(self.group.id(*member)).unwrap().weight.get();
            is_needed
        });
        present
    }

    fn ledger_id(&self) -> TrustAnchor {
        TrustAnchor::Ledger(self.group.state.ledger)
    }

    fn member_list(&self) -> TrustAnchor {
        let text = serde_json::to_string(&KnownGroup::of(&self.group.state)).unwrap();
        TrustAnchor::Members(serde_json::from_str(&text).unwrap())
    }

    /// What a verifier remembers of a receipt that everyone signs now.
    fn memory(&mut self) -> Option<TrustAnchor> {
        let receipt = self.receipt(&self.group.present());
        let trust = self.verify(&receipt, &self.ledger_id()).unwrap();
        trust.newest_group().cloned().map(TrustAnchor::Remembered)
    }

    fn verify(&self, receipt: &str, anchor: &TrustAnchor) -> Result<Trust, &'static str> {
        let receipt = ReceiptFile::parse(receipt.as_bytes()).map_err(|_| "receipt.malformed")?;
        let verified = receipt.verify(anchor, self.mode.verifier());
        verified
            .map(|verified| verified.trust().clone())
            .map_err(|error| error.code())
    }

    /// `ok`, the most serious caveat, or the error's code.
    fn verdict(&self, receipt: &str, anchor: &TrustAnchor) -> &'static str {
        match self
            .verify(receipt, anchor)
            .as_ref()
            .map(|trust| trust.caveats().first())
        {
            Ok(None | Some(Caveat::LedgerIdOnly)) => "ok",
            Ok(Some(caveat)) => caveat.name(),
            Err(code) => code,
        }
    }

    /// A receipt from a ledger that `forger` wrote without the rules, in which it has the weight 10 and signs alone.
    fn forge(&self, forger: usize, edit: impl FnOnce(&mut Vec<Event>)) -> String {
        let mut forged = self.clone();
        let honest = forged.first_version(&[]);
        let mut events = Vec::from_iter(self.group.history.iter().map(|it| it.event.clone()));
        edit(&mut events);

        let mut member = honest.group.members[0].clone();
        member.key = self.group.signers[forger].key().clone();
        member.node = self.group.id(forger);
        member.weight = Weight::new(10).unwrap();
        let group = GroupSummary {
            members: vec![member],
            ..honest.group.clone()
        };
        events.push(Event::StateRecorded(StateRecord {
            group: group.hash(),
            ..self.group.state.record()
        }));
        let at = forged.group.now;
        forged.group.history = events
            .into_iter()
            .map(|event| DatedEvent { at, event })
            .collect();
        let entries: Vec<ReceiptEntry> = all_entries(&forged.group);
        let receipt = Receipt {
            checkpoint: checkpoint(&forged.group, [&self.group.signers[forger]]),
            entries: entries.clone(),
            group,
            ..honest
        };
        let receipt: Value = serde_json::from_slice(&receipt.to_bytes().unwrap()).unwrap();
        let history = json!({"checkpoints": [], "entries": entries});
        text(&json!({"format": "althing/receipt/v2", "history": history, "receipt": receipt}))
    }
}

fn text(value: &Value) -> String {
    format!(
        "{}\n",
        althing::values::canonical::canonicalize(value).unwrap()
    )
}

fn edited(receipt: &str, edit: impl FnOnce(&mut Value)) -> String {
    let mut value = serde_json::from_str(receipt).unwrap();
    edit(&mut value);
    text(&value)
}

/// The founders' weights, and steps of a kind, a member and a number.
type Script = (Vec<u64>, Vec<(u8, usize, u64)>);

fn scripts() -> impl Strategy<Value = Script> {
    let step = (0..14_u8, 0..64_usize, 0..64_u64);
    (
        prop::collection::vec(1..4_u64, 1..5),
        prop::collection::vec(step, 0..24),
    )
}

/// Plays a script, and returns the anchors that verifiers could have got on the way.
fn play(mode: SignatureMode, (weights, steps): &Script) -> (World, Vec<TrustAnchor>) {
    let mut world = World::new(mode, weights);
    let mut anchors = vec![world.ledger_id()];
    for &(kind, who, number) in steps {
        let present = world.group.present();
        let member = present[who % present.len()];
        let weight = 1 + number % 5;
        let action = match kind {
            0 | 1 => Some(world.group.add(weight)),
            2 | 3 => Some(world.group.remove(member)),
            4 => Some(world.group.replace_key(member)),
            5 => Some(world.reweigh(member, weight)),
            _ => None,
        };
        // The rules refuse some of this, such as removing the last member.
        if let Some(Ok(vote)) = action.map(|action| world.group.try_propose(member, action)) {
            // Some votes stay open while other things change.
            let voters = if number % 3 == 0 {
                vec![member]
            } else {
                world.bare_majority(who)
            };
            for voter in voters {
                let _ = world.group.vote(voter, vote, Decision::Approve);
            }
        }
        let open = Vec::from_iter(world.group.state.proposals.open().map(|vote| vote.id));
        match kind {
            6 | 7 => drop(world.group.rotate(member).unwrap()),
            8 | 9 => {
                let decision = if number % 4 == 0 {
                    Decision::Reject
                } else {
                    Decision::Approve
                };
                for vote in open {
                    let _ = world.group.vote(member, vote, decision);
                }
            }
            10 => world.group.wait_days(31),
            11 => world.keep(&world.bare_majority(who)),
            12 => world.keep(&[member]),
            // An anchor has only current keys, so it can't check an earlier key's ballot on a vote that is still open.
            13 if open.is_empty() => {
                anchors.push(world.member_list());
                anchors.extend(world.memory());
            }
            _ => {}
        }
    }
    (world, anchors)
}

proptest! {
    #![proptest_config(Config { rng_seed: RngSeed::Fixed(58), ..crate::config(32) })]

    #[test]
    fn every_honest_receipt_verifies_and_no_minority_does(script in scripts(), start in 0..64_usize) {
        let (mut world, anchors) = play(SignatureMode::StandIn, &script);
        let mut signers = world.bare_majority(start);
        let receipt = world.receipt(&signers);
        for anchor in &anchors {
            let verdict = world.verdict(&receipt, anchor);
            prop_assert!(matches!(verdict, "ok" | "ballots"), "{}", verdict);
        }
        prop_assert_eq!(world.verdict(&receipt, &world.member_list()), "ok");

        signers.pop();
        let minority = world.receipt(&signers);
        for anchor in anchors.iter().filter(|_| !signers.is_empty()) {
            prop_assert_eq!(world.verdict(&minority, anchor), "receipt.too-few-signatures");
        }
    }

    /// Whatever a single key rearranges or leaves out of a real ledger, a verifier who knows today's members refuses it.
    #[test]
    fn no_former_or_minor_member_gets_past_a_current_anchor(
        script in scripts(),
        forger in any::<prop::sample::Index>(),
        picks in prop::collection::vec(any::<prop::sample::Index>(), 0..60),
    ) {
        let (mut world, _) = play(SignatureMode::StandIn, &script);
        world.group.wait_days(31);
        let forger = forger.index(world.group.signers.len());
        prop_assume!(world.bare_majority(world.group.present().iter().position(|it| *it == forger).unwrap_or(0)) != [forger]);
        let forged = world.forge(forger, |events| {
            let again = Vec::from_iter(picks.iter().map(|pick| pick.get(events).clone()));
            events.extend(events.clone().into_iter().chain(again));
        });
        prop_assert_eq!(world.verdict(&forged, &world.member_list()), "receipt.too-few-signatures");
    }
}

/// A name, the world, a receipt, and the verdicts from the ledger id and from today's member list.
type Case = (&'static str, World, String, [&'static str; 2]);

const REFUSED: &str = "receipt.too-few-signatures";

fn is_rejection(event: &Event) -> bool {
    matches!(event, Event::VoteCast(ballot) if ballot.content().decision == Decision::Reject)
}

/// Five members vote on giving the first the weight 10, and it forges the result.
fn failed_vote(mode: SignatureMode, ballots: &[(usize, Decision)]) -> (World, String) {
    let mut world = World::new(mode, &[1; 5]);
    let proposal_id = world.group.propose(0, world.reweigh(0, 10));
    for (voter, decision) in ballots {
        world.group.vote(*voter, proposal_id, *decision).unwrap();
    }
    world.group.wait_days(31);
    assert_eq!(world.group.state.members.total_weight(), 5);
    let change = world.group.change(0, 10);
    let forged = world.forge(0, |events| {
        events.retain(|event| !is_rejection(event));
        events.extend(vec![
            Event::NodeChanged {
                change,
                proposal_id
            };
            4
        ]);
    });
    (world, forged)
}

fn forgeries(mode: SignatureMode) -> Vec<Case> {
    use Decision::{Approve, Reject};
    let mut cases = Vec::new();
    let three = [(0, Approve), (1, Approve), (2, Approve)];
    for (name, ballots, verdict) in [
        (
            "omitted rejections",
            [&three[..], &[(3, Reject), (4, Reject)]].concat(),
            "ballots",
        ),
        (
            "a changed vote",
            [&three[..], &[(2, Reject)]].concat(),
            "ballots",
        ),
        ("too few approvals", three[..2].to_vec(), REFUSED),
        ("one approval several times", vec![(0, Approve); 3], REFUSED),
    ] {
        let (world, forged) = failed_vote(mode, &ballots);
        cases.push((name, world, forged, [verdict, REFUSED]));
    }

    let mut world = World::new(mode, &[1; 3]);
    world.admit(10);
    world.pass(world.group.remove(3));
    let forged = world.forge(3, |events| {
        events.retain(|event| !matches!(event, Event::NodeRemoved { .. }))
    });
    cases.push((
        "an omitted removal",
        world.clone(),
        forged,
        ["ballots", REFUSED],
    ));
    let forged = world.forge(3, |events| events.extend(events.clone()));
    cases.push(("a repeated admission", world, forged, [REFUSED; 2]));

    let mut world = World::new(mode, &[1; 3]);
    world.pass(world.reweigh(0, 10));
    world.pass(world.reweigh(0, 1));
    let forged = world.forge(0, |events| {
        let first = events
            .iter()
            .position(|event| matches!(event, Event::NodeChanged { .. }));
        let first = events.remove(first.unwrap());
        events.push(first);
    });
    cases.push(("reordered changes", world, forged, ["ballots", REFUSED]));

    // The rotation names the first member, who has the majority, but the second signed it.
    let mut world = World::new(mode, &[5, 1]);
    let mut thief = world.clone();
    let (key, keys) = thief.group.keys(Some(0));
    let rotation = althing::rules::statements::KeyRotation {
        keys,
        ledger: world.group.state.ledger,
        rotated_at: world.group.tick(),
    };
    let rotation = Event::KeyRotated(Box::new(world.group.signers[1].sign(rotation)));
    thief.group.signers[0] = key;
    let forged = thief.forge(0, |events| events.push(rotation));
    cases.push(("another member's rotation", world, forged, [REFUSED; 2]));
    cases
}

/// One founder, who admits two members and then no longer signs.
fn grown(mode: SignatureMode) -> World {
    let mut world = World::new(mode, &[1]);
    world.admit(1);
    world.admit(1);
    world
}

fn edited_receipts(mode: SignatureMode) -> Vec<Case> {
    let mut world = grown(mode);
    let by_ballots = world.receipt(&[1, 2]);
    let mut other = world.clone();
    other.group.wait(1);
    other.keep(&[0]);
    world.keep(&[0]);
    world.group.rotate(1).unwrap();
    let honest = world.receipt(&[1, 2]);
    let founder = world.receipt(&[0]);
    let released = String::from_utf8(world.first_version(&[0]).to_bytes().unwrap()).unwrap();
    let change =
        |edit: &dyn Fn(&mut Value)| edited(&honest, |receipt| edit(&mut receipt["history"]));
    let broken = ["receipt.history"; 2];
    let receipts = [
        ("a cosigned group", honest.clone(), ["ok"; 2]),
        (
            "no earlier checkpoint",
            change(&|it| it["checkpoints"] = json!([])),
            ["ballots", "ok"],
        ),
        ("signed before a rotation", by_ballots, ["ballots", REFUSED]),
        ("the founder alone", founder, [REFUSED; 2]),
        (
            "the founder alone, in the first version",
            released,
            ["minority", REFUSED],
        ),
        (
            "entries out of order",
            change(&|it| it["entries"].as_array_mut().unwrap().swap(0, 1)),
            broken,
        ),
        (
            "another group",
            change(&|it| it["checkpoints"][0]["group"]["members"][1]["weight"] = json!(9)),
            broken,
        ),
        (
            "another history",
            change(&|it| it["checkpoints"][0]["checkpoint"] = json!(other.kept[0].to_string())),
            broken,
        ),
    ];
    receipts
        .map(|(name, receipt, verdicts)| (name, world.clone(), receipt, verdicts))
        .into()
}

#[test]
fn forgeries_are_refused_or_flagged() {
    let mode = SignatureMode::StandIn;
    for (name, world, receipt, expected) in forgeries(mode).into_iter().chain(edited_receipts(mode))
    {
        let found =
            [world.ledger_id(), world.member_list()].map(|anchor| world.verdict(&receipt, &anchor));
        assert_eq!(found, expected, "{name}");
    }
}

#[test]
fn a_former_majority_is_trusted_only_by_a_verifier_that_knows_no_later_group() {
    let mut world = World::new(SignatureMode::StandIn, &[1]);
    let mut invented = world.clone();
    let old = world.receipt(&[0]);
    world.admit(1);
    world.admit(1);
    world.pass(world.group.remove(0));
    let memory = world.memory().unwrap();
    assert_eq!(world.verdict(&old, &memory), "superseded");
    let verified = ReceiptFile::parse(old.as_bytes())
        .unwrap()
        .verify(&memory, world.mode.verifier());
    assert_eq!(
        verified.unwrap().grant().unwrap().basis,
        None,
        "it authorizes nothing"
    );

    // Whether its ledger is shorter than the real one, as long or longer.
    invented.group.wait_days(1);
    for _ in 0..world.group.history.len() {
        let receipt = invented.receipt(&[0]);
        let trust = world.verify(&receipt, &world.ledger_id()).unwrap();
        assert_eq!(trust.caveats(), [Caveat::LedgerIdOnly]);
        assert_eq!(world.verdict(&receipt, &memory), "receipt.conflict");
    }
    let next = world.receipt(&[1, 2]);
    assert_eq!(
        world.verdict(&next, &memory),
        "ballots",
        "the remembered group rests on them"
    );
}

#[test]
fn a_longer_invented_history_conflicts_with_the_real_one() {
    let mut world = World::new(SignatureMode::StandIn, &[1]);
    let mut invented = world.clone();
    world.admit(2);
    let real = world.receipt(&[1]);
    invented.group.wait_days(1);
    for _ in 0..10 {
        invented.group.rotate(0).unwrap();
    }
    assert_eq!(
        world.verdict(&real, &invented.memory().unwrap()),
        "receipt.conflict"
    );
}

#[test]
fn a_list_from_an_earlier_release_is_not_led_back_to_an_earlier_group() {
    let mut world = World::new(SignatureMode::StandIn, &[1; 3]);
    world.admit(10);
    world.keep(&[0, 1, 2]);
    let mut removed = world.clone();
    world.pass(world.group.remove(3));
    world.group.rotate(0).unwrap();
    let list =
        json!({"ledger": world.group.state.ledger, "members": world.group.state.head_signers()});
    let list = TrustAnchor::Members(serde_json::from_str(&list.to_string()).unwrap());
    assert_eq!(world.verdict(&removed.receipt(&[3]), &list), REFUSED);
    world.group.rotate(1).unwrap();
    let receipt = world.receipt(&[0, 1]);
    assert_eq!(world.verdict(&receipt, &list), "ok");
}

#[test]
fn a_group_that_never_changed_gets_files_that_earlier_releases_read() {
    let mut world = World::new(SignatureMode::StandIn, &[1; 3]);
    let receipt: Value = serde_json::from_str(&world.receipt(&[0, 1])).unwrap();
    assert_eq!(receipt["format"], "althing/receipt/v1");
    assert_eq!(
        serde_json::to_value(KnownGroup::of(&world.group.state)).unwrap(),
        json!({"ledger": world.group.state.ledger, "members": world.group.state.head_signers()})
    );
}

#[test]
#[ignore = "needs Python with `cryptography`; `.ci/run independent` runs it"]
fn the_independent_verifier_agrees() {
    let mode = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    let cases = forgeries(mode).into_iter().chain(edited_receipts(mode));
    let mut cases = Vec::from_iter(cases.map(|(_, world, receipt, _)| (world, receipt)));
    let mut runner = TestRunner::deterministic();
    for start in 0..12 {
        let (mut world, _) = play(mode, &scripts().new_tree(&mut runner).unwrap().current());
        let receipt = world.receipt(&world.bare_majority(start));
        cases.push((world, receipt));
    }
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("receipt.json");
    let program =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/independent/verify_checkpoint.py");
    for (number, (world, receipt)) in cases.iter().enumerate() {
        std::fs::write(&file, receipt).unwrap();
        let ledger = world.group.state.ledger.to_string();
        let mut python = Process::new("python3");
        let output = python
            .arg("-B")
            .args([&program, &file])
            .args(["--ledger", &ledger])
            .output()
            .unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        match world.verify(receipt, &world.ledger_id()) {
            Err(code) => assert!(
                !output.status.success() && said.contains(code),
                "{number}: {code}: {said}"
            ),
            Ok(trust) => {
                assert!(output.status.success(), "{number}: {said}");
                for caveat in Caveat::ALL {
                    let is_said = said.contains(&format!("[{caveat}]"));
                    assert_eq!(
                        is_said,
                        trust.caveats().contains(caveat),
                        "{number}: {said}"
                    );
                }
            }
        }
    }
}

#[test]
fn a_history_that_repeats_itself_or_is_reformatted_is_refused() {
    let mut world = grown(SignatureMode::StandIn);
    world.keep(&[0, 1]);
    let honest = world.receipt(&[1, 2]);
    let anchor = world.ledger_id();

    for list in ["entries", "checkpoints"] {
        let repeated = edited(&honest, |receipt| {
            let list = receipt["history"][list].as_array_mut().unwrap();
            list.insert(0, list[0].clone());
        });
        assert_eq!(
            world.verdict(&repeated, &anchor),
            "receipt.history",
            "{list}"
        );
    }
    assert_eq!(
        world.verdict(&format!(" {honest}"), &anchor),
        "receipt.malformed"
    );

    let elsewhere = World::new(SignatureMode::StandIn, &[2]);
    assert_eq!(
        world.verdict(&honest, &elsewhere.ledger_id()),
        "receipt.other-ledger"
    );
}

#[test]
fn a_history_ends_at_the_receipts_checkpoint_and_comes_from_its_ledger() {
    let mut world = grown(SignatureMode::StandIn);
    let mut other = world.clone();
    let receipt = ReceiptFile::from(world.first_version(&[0, 1]));
    let with_history = |world: &World, kept: &[Checkpoint]| {
        let file =
            receipt
                .clone()
                .with_history(&world.group.bytes()[..], kept, world.mode.verifier());
        file.map(|file| file.to_text().unwrap())
            .map_err(|error| error.code())
    };
    let expected = with_history(&world, &[]);

    let own = receipt.grant_receipt().unwrap().checkpoint.clone();
    world.admit(1);
    assert_eq!(with_history(&world, &[own]), expected);

    other.admit(2);
    assert_eq!(with_history(&other, &[]), Err("checkpoint.inconsistent"));
}

#[test]
fn trust_counts_only_the_steps_after_the_anchor() {
    let mut world = grown(SignatureMode::StandIn);
    world.keep(&[0, 1]);
    let receipt = world.receipt(&[1, 2]);
    let trust = world.verify(&receipt, &world.ledger_id()).unwrap();
    assert_eq!(
        trust.to_string(),
        "the founders (member-0), then 1 cosigned change of members"
    );
    assert_eq!(trust.caveats(), [Caveat::LedgerIdOnly]);

    let remembered = TrustAnchor::Remembered(trust.newest_group().unwrap().clone());
    let again = world.verify(&receipt, &remembered).unwrap();
    assert_eq!(again.basis().whose, "the remembered members");
}

#[test]
fn no_group_is_remembered_if_a_members_voting_key_is_left_out() {
    let mut world = grown(SignatureMode::StandIn);
    let receipt = world.receipt(&[0, 1, 2]);
    let shortened = edited(&receipt, |receipt| {
        receipt["history"]["entries"].as_array_mut().unwrap().pop();
    });

    let remembers = |receipt| {
        let trust = world.verify(receipt, &world.ledger_id()).unwrap();
        trust.newest_group().is_some()
    };
    assert!(remembers(&receipt));
    assert!(!remembers(&shortened));
}

#[test]
fn another_group_at_the_remembered_entry_is_a_conflict_whoever_signed_it() {
    let mut world = World::new(SignatureMode::StandIn, &[3]);
    let mut fork = world.clone();
    world.admit(1);
    fork.admit(2);
    let memory = world.memory().unwrap();
    let receipt = fork.receipt(&[0]);
    assert_eq!(world.verdict(&receipt, &memory), "receipt.conflict");
}

#[test]
fn a_receipt_from_the_instant_of_the_last_change_is_superseded() {
    let mut world = World::new(SignatureMode::StandIn, &[1]);
    let mut before = world.clone();
    world.group.rotate(0).unwrap();
    let memory = world.memory().unwrap();

    let receipt = before.receipt(&[0]);
    assert_eq!(
        before.group.now,
        world.group.history.iter().nth_back(1).unwrap().at
    );
    assert_eq!(world.verdict(&receipt, &memory), "superseded");
}

#[test]
fn a_majority_of_the_founders_is_not_enough_in_a_group_that_has_grown() {
    let mut world = grown(SignatureMode::StandIn);
    let receipt = world.receipt(&[0]);
    assert_eq!(world.verdict(&receipt, &world.ledger_id()), REFUSED);
}

#[test]
fn a_former_key_cannot_sign_another_record_for_the_remembered_entry() {
    let mut world = World::new(SignatureMode::StandIn, &[1]);
    let former = world.group.signers[0].clone();
    world.group.rotate(0).unwrap();
    let mut fork = world.group.clone();
    let memory = world.memory().unwrap();

    fork.submit(&Command::RecordState).unwrap();
    let signed = checkpoint(&fork, [&former]);
    let verifier = world.mode.verifier();
    let receipt = Receipt::create(&fork.bytes()[..], world.grant, None, signed, verifier);
    let receipt = ReceiptFile::from(receipt.unwrap()).to_text().unwrap();
    assert_eq!(world.verdict(&receipt, &memory), "receipt.conflict");
}
