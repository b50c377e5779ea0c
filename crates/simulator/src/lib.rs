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
//! A [`Simulation`] accepts your own adversary, invariant or rules. A [`Sweep`] computes which coalitions can decide,
//! block or lock up a group, and compares Althing's rules with [others](RuleSet).

mod chart;
mod dishonest;
mod ending;
mod file;
mod founding;
mod generate;
mod host;
mod host_attack;
mod host_rule;
mod member;
mod picture;
mod plan;
mod promise;
mod random;
mod replica;
mod report;
mod rule_set;
mod scenario;
mod shrink;
mod sweep;
mod timing;
mod trial;
mod witness;
mod world;

pub use dishonest::{Adversary, Turn};
pub use file::ScenarioFile;
pub use host_attack::{HostAction, HostAdversary, HostTurn};
pub use plan::{Opinion, PlannedAction};
pub use promise::{Breach, CustomPromise, Promise};
pub use replica::Engine;
pub use report::{Report, ReportRow, VoteReport};
pub use rule_set::RuleSet;
pub use scenario::{Behaviour, MemberPlan, Network, Outage, Scenario, ScenarioError, VotePlan};
pub use sweep::{Sweep, SweepRow};
pub use timing::{DecisionTime, Exposure};
pub use witness::Heard;

use crate::host_rule::HostRule;
use crate::world::World;

/// Runs a scenario.
///
/// # Errors
/// [`ScenarioError`] if the scenario is invalid.
pub fn run(scenario: &Scenario, seed: u64) -> Result<Report, ScenarioError> {
    Simulation::default().run(scenario, seed)
}

/// Runs the examples of the simulation guide as doctests.
#[cfg(doctest)]
#[doc = include_str!("../../../docs/simulation.md")]
pub struct SimulationGuide;

/// Runs scenarios with a custom adversary, host, invariant or rules.
#[derive(Clone, Copy, Default)]
pub struct Simulation<'f> {
    adversary: Option<&'f Adversary>,
    host: Option<&'f dyn HostAdversary>,
    promise: Option<&'f CustomPromise>,
    engine: Engine,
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

    /// Makes all replicas use another implementation of the rules.
    #[must_use]
    pub const fn with_engine(mut self, engine: Engine) -> Self {
        self.engine = engine;
        self
    }

    /// Runs a scenario. The first violated invariant ends the run, and is in the report.
    ///
    /// # Errors
    /// [`ScenarioError`] if the scenario is invalid.
    pub fn run(&self, scenario: &Scenario, seed: u64) -> Result<Report, ScenarioError> {
        self.play(scenario, &[], seed)
    }

    /// Runs a scenario file, including the attacks in its `host` list.
    ///
    /// # Errors
    /// As [`run`](Self::run).
    pub fn run_file(&self, file: &ScenarioFile, seed: u64) -> Result<Report, ScenarioError> {
        self.play(file.scenario(), &file.host, seed)
            .map_err(|error| file.fields.locate(error))
    }

    fn play(
        &self,
        scenario: &Scenario,
        host: &[HostRule],
        seed: u64,
    ) -> Result<Report, ScenarioError> {
        let mut world = World::new(self, scenario, host, seed)?;
        world.play();
        Ok(Report::new(scenario, seed, world))
    }

    /// Shrinks a scenario while it still violates the same invariant. It is unchanged if it violates none.
    #[must_use]
    pub fn smallest(&self, scenario: &Scenario, seed: u64) -> Scenario {
        shrink::smallest(scenario, |it| {
            Some(self.run(it, seed).ok()?.breach?.promise)
        })
    }
}
