//! Simulates groups with dishonest members on Althing's real rules, and checks invariants.
//!
//! A [`Scenario`] describes a group, its votes and its faults: members that equivocate, flood, forge or stay silent, a
//! slow network, crashes, or a host that forks. The same scenario and seed give the same run on every machine. Each
//! member keeps a replica and verifies every entry. Each run is checked against the invariants, called [`Promise`]s.
//!
//! ```
//! use althing_simulator::{Scenario, run};
//!
//! let scenario: Scenario = r#"
//!     name = "Two of five lie"
//!     members = [{ name = "clinic", count = 3 }, { name = "bank", count = 2, behaviour = "liar" }]
//!     votes = [{ day = 1, propose = { authorize = "triage" } }]
//! "#.parse()?;
//! let report = run(&scenario, 1)?;
//! assert_eq!(report.breach, None);
//! assert_eq!(report.accused.len(), 2);
//! # Ok::<(), althing_simulator::ScenarioError>(())
//! ```
//!
//! [`run`] uses the rules alone. A [`ScenarioFile`] also has a [`Mode`]: real installations with a host, peers and
//! failover, or a cluster that runs rounds of Malachite's Tendermint.
//!
//! A [`Simulation`] accepts your own adversary, invariant or rules. A [`Sweep`] computes which coalitions can decide,
//! block or lock up a group, and compares Althing's rules with [others](RuleSet).

#![warn(unreachable_pub)]

mod ballots;
mod cluster;
mod dishonest;
mod ending;
mod export;
mod file;
mod founding;
mod generate;
mod host;
mod host_attack;
mod host_rule;
mod hosted;
mod machines;
mod member;
mod network;
mod pace;
mod picture;
mod plan;
mod promise;
mod random;
mod replica;
mod report;
mod rule_set;
mod scenario;
mod search_times;
mod setup;
mod shrink;
mod stops;
mod sweep;
mod timing;
mod trace;
mod trial;
mod vetoes;
mod witness;
mod world;

pub use ballots::PlannedBallot;
pub use cluster::{Delivery, Outgoing, RoundAdversary};
pub use dishonest::{Adversary, Turn};
pub use file::ScenarioFile;
pub use host_attack::{HostAction, HostAdversary, HostTurn};
pub use plan::{Opinion, PlannedAction};
pub use promise::{Breach, CustomPromise, Promise};
pub use replica::Engine;
pub use report::tally::VoteTally;
pub use report::{Report, ReportRow, VoteReport};
pub use rule_set::RuleSet;
pub use scenario::{Behaviour, MemberPlan, Network, Outage, Scenario, ScenarioError, VotePlan};
pub use setup::Mode;
pub use sweep::{Sweep, SweepRow};
pub use timing::{DecisionTime, Exposure, StopReach, StopReport};
pub use trace::{RoundReport, RoundVote};
pub use witness::Heard;

use althing::internal::quorum::{has_validator_role, is_quorum, select_validators};

use crate::scenario::expect;
use crate::setup::Setup;
use crate::world::{AdversaryCalls, World};

/// Runs a scenario in [`Mode::Rules`].
///
/// # Errors
/// [`ScenarioError`] if the scenario is invalid.
pub fn run(scenario: &Scenario, seed: u64) -> Result<Report, ScenarioError> {
    Simulation::default().run(scenario, seed)
}

/// Runs the examples of the simulation guide as doctests.
#[cfg(doctest)]
#[doc = include_str!("../../../docs/guides/simulation.md")]
pub struct SimulationGuide;

/// Runs the examples of the guides for Rust developers as doctests.
#[cfg(doctest)]
#[doc = include_str!("../../../docs/guides/rust.md")]
#[doc = include_str!("../../../docs/guides/rust-predictions.md")]
pub struct RustGuides;

/// Runs the examples on the front page of `althing` as doctests.
#[cfg(doctest)]
#[doc = include_str!("../../../src/tour.md")]
pub struct Tour;

/// Runs scenarios with a custom adversary, host, invariant or rules.
///
/// ```
/// use althing::{Command, Decision, Event};
/// use althing_simulator::{HostAction, HostAdversary, HostTurn, Scenario, Simulation};
///
/// struct IgnoresClinics;
///
/// impl HostAdversary for IgnoresClinics {
///     fn receive(&self, turn: &HostTurn<'_>, command: &Command) -> HostAction {
///         match command {
///             Command::Vote(_) if turn.member.starts_with("clinic") => HostAction::Censor,
///             _ => HostAction::Record,
///         }
///     }
/// }
///
/// let scenario: Scenario = r#"
///     name = "Three of five approve everything"
///     members = [{ name = "bank", count = 3, behaviour = "custom" }, { name = "clinic", count = 2 }]
///     votes = [{ day = 1, honest = "reject", propose = { authorize = "untested" } }]
/// "#.parse().unwrap();
/// let simulation = Simulation::default()
///     .with_adversary(&|turn| {
///         for vote in turn.state.proposals.open() {
///             turn.submit(0, Command::Vote(turn.ballot(vote, Decision::Approve, turn.now)));
///         }
///     })
///     .with_promise(&|_before, entry| match entry.event {
///         Event::AuthorizationGranted { .. } => Err("granted despite objections".to_owned()),
///         _ => Ok(()),
///     });
/// assert_eq!(simulation.run(&scenario, 1).unwrap().breach, None);
///
/// let report = simulation.with_host(&IgnoresClinics).run(&scenario, 1).unwrap();
/// assert!(report.breach.unwrap().found.contains("despite objections"));
/// ```
#[derive(Clone, Copy, Default)]
pub struct Simulation<'f> {
    adversary: Option<&'f Adversary>,
    host: Option<&'f dyn HostAdversary>,
    promise: Option<&'f CustomPromise>,
    rounds: Option<&'f RoundAdversary<'f>>,
    engine: Option<Engine>,
}

impl std::fmt::Debug for Simulation<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Simulation").finish_non_exhaustive()
    }
}

impl<'f> Simulation<'f> {
    /// Calls `adversary` a few times a day for each member with the behaviour `custom`.
    #[must_use]
    pub const fn with_adversary(mut self, adversary: &'f Adversary) -> Self {
        self.adversary = Some(adversary);
        self
    }

    /// In cluster mode, calls `adversary` for each consensus message from a member with the behaviour `custom` to each
    /// of its peers.
    #[must_use]
    pub const fn with_round_adversary(mut self, adversary: &'f RoundAdversary<'f>) -> Self {
        self.rounds = Some(adversary);
        self
    }

    /// Lets the host censor, delay, reorder or hide statements.
    #[must_use]
    pub const fn with_host(mut self, host: &'f dyn HostAdversary) -> Self {
        self.host = Some(host);
        self
    }

    /// Adds an invariant to check in every run.
    #[must_use]
    pub const fn with_promise(mut self, promise: &'f CustomPromise) -> Self {
        self.promise = Some(promise);
        self
    }

    /// Makes all replicas use another implementation of the rules. Real nodes can't, so this needs [`Mode::Rules`].
    #[must_use]
    pub const fn with_engine(mut self, engine: Engine) -> Self {
        self.engine = Some(engine);
        self
    }

    /// Runs a scenario in [`Mode::Rules`]. The first violated invariant ends the run, and is in the report.
    ///
    /// # Errors
    /// [`ScenarioError`] if the scenario is invalid, or if the run found no violation and never called one of the
    /// adversaries.
    pub fn run(&self, scenario: &Scenario, seed: u64) -> Result<Report, ScenarioError> {
        self.play(scenario, &Setup::of(Mode::Rules), seed)
    }

    /// Runs a scenario file in its mode. Host mode writes to a temporary directory.
    ///
    /// # Errors
    /// As [`run`](Self::run).
    pub fn run_file(&self, file: &ScenarioFile, seed: u64) -> Result<Report, ScenarioError> {
        self.play(file.scenario(), &file.setup, seed)
            .map_err(|error| file.fields.locate(error))
    }

    fn play(&self, scenario: &Scenario, setup: &Setup, seed: u64) -> Result<Report, ScenarioError> {
        let mode = setup.mode(scenario, self.engine.is_some());
        scenario.validate()?;
        setup.validate(scenario, mode)?;
        self.validate(scenario, mode)?;
        let mut world = World::new(self, (scenario, setup, mode), seed)?;
        world.play()?;

        let calls = std::mem::take(&mut world.calls);
        let report = Report::new(scenario, seed, world);
        // A breach can end the run before an adversary's first turn, and is worth reporting anyway.
        if report.breach.is_none() {
            self.check_calls(&calls)?;
        }
        Ok(report)
    }

    /// Refuses a run that never called an adversary, because its clean report would prove nothing.
    fn check_calls(&self, calls: &AdversaryCalls) -> Result<(), ScenarioError> {
        let custom_member = "a member with the behaviour \"custom\" that takes part in the run";
        expect(
            self.adversary.is_none() || calls.member.get(),
            "members",
            custom_member,
            "that the adversary was never called",
        )?;
        expect(
            self.rounds.is_none() || calls.round.get(),
            "members",
            custom_member,
            "that the round adversary was never called",
        )?;
        expect(
            self.host.is_none() || calls.host.get(),
            "votes",
            "a statement that reaches the host",
            "that the host adversary was never called",
        )
    }

    /// Refuses a custom engine or adversary that the mode would ignore, and a `custom` member without an adversary.
    fn validate(&self, scenario: &Scenario, mode: Mode) -> Result<(), ScenarioError> {
        let scripts = [
            (
                self.engine.is_some() && mode != Mode::Rules,
                "\"rules\", for a custom engine",
            ),
            (
                self.rounds.is_some() && mode != Mode::Cluster,
                "\"cluster\", for a round adversary",
            ),
            (
                self.host.is_some() && mode == Mode::Cluster,
                "\"host\" or \"rules\", for a host adversary",
            ),
        ];
        for (is_ignored, expected) in scripts {
            expect(!is_ignored, "mode", expected, mode)?;
        }

        for (index, member) in scenario.members.iter().enumerate() {
            expect(
                member.behaviour != Behaviour::Custom
                    || self.adversary.is_some()
                    || self.rounds.is_some(),
                &format!("members[{index}].behaviour"),
                "a built-in behaviour such as \"opponent\"",
                "\"custom\", which needs an adversary written in Rust",
            )?;
        }
        Ok(())
    }

    /// Shrinks a scenario while it still violates the same invariant. It is unchanged if it violates none.
    #[must_use]
    pub fn smallest(&self, scenario: &Scenario, seed: u64) -> Scenario {
        let file = ScenarioFile::new(scenario.clone(), Mode::Rules);
        self.smallest_file(&file, seed).scenario
    }

    /// As [`smallest`](Self::smallest), in the file's mode.
    #[must_use]
    pub fn smallest_file(&self, file: &ScenarioFile, seed: u64) -> ScenarioFile {
        shrink::smallest(file, |file| {
            let report = self.run_file(file, seed).ok()?;
            // A cluster may fail anyway once a third of the weight is faulty, so shrinking must not cross that line.
            let (mut faulty, mut total) = (0, 0);
            let members = file.scenario.each_member();
            for member in select_validators(members, |it| has_validator_role(&it.roles)) {
                let is_faulty =
                    file.setup.is_byzantine(&member) || member.behaviour == Behaviour::Custom;
                faulty += if is_faulty { member.weight.get() } else { 0 };
                total += member.weight.get();
            }
            Some((
                report.breach?.promise,
                report.mode == Mode::Cluster && !is_quorum(total - faulty, total),
            ))
        })
    }
}

/// Shared with Althing's own program and tests. Not part of the stable API.
#[doc(hidden)]
pub mod internal {
    pub use crate::cluster::victims::even_split;
    pub use crate::machines::{
        Faults, MachineNetwork, MachineUse, Machines, Wire, ask, copy_dir, machine_at, submit,
        unreachable, url,
    };
    pub use crate::search_times::{SearchTimes, VoteTimes};
}
