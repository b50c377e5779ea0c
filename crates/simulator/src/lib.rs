//! Groups with dishonest members, played over the real rules of Althing and held to what these promise.
//!
//! A [`Scenario`] is a group, what it votes on, and what goes wrong: members that lie, flood, forge or say nothing, a slow
//! network, crashes, a host that shows two histories. A run follows from the scenario and a seed, on every machine. Each
//! member has a copy of the ledger and checks every entry of it; each run is held to the [`Promise`]s.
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
//! A [`Simulation`] takes a member, a promise or rules of your own. A [`Sweep`] asks the rules who can decide, stop or
//! lock up a group, and compares them with [others](RuleSet).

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

/// Plays a scenario.
///
/// # Errors
/// [`ScenarioError`] where it does not fit together.
pub fn run(scenario: &Scenario, seed: u64) -> Result<Report, ScenarioError> {
    Simulation::default().run(scenario, seed)
}

/// The examples of the guide are run with the documentation's own.
#[cfg(doctest)]
#[doc = include_str!("../../../docs/simulation.md")]
pub struct SimulationGuide;

/// A way to play scenarios, with a member, a promise or rules of one's own.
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
    /// Lets members with the behaviour `custom` do what `adversary` says, a few times a day.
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

    /// Holds every run to one more promise.
    #[must_use]
    pub const fn with_promise(mut self, promise: &'f CustomPromise) -> Self {
        self.promise = Some(promise);
        self
    }

    /// Lets all replicas carry out other rules.
    #[must_use]
    pub const fn with_engine(mut self, engine: Engine) -> Self {
        self.engine = engine;
        self
    }

    /// Plays a scenario. The first broken promise ends the run and stands in its report.
    ///
    /// # Errors
    /// [`ScenarioError`] where the scenario does not fit together.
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

    /// The smallest scenario that breaks the same promise as this one; this one where it breaks none.
    #[must_use]
    pub fn smallest(&self, scenario: &Scenario, seed: u64) -> Scenario {
        shrink::smallest(scenario, |it| {
            Some(self.run(it, seed).ok()?.breach?.promise)
        })
    }
}
