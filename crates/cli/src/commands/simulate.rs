//! `althing simulate`: simulate groups with dishonest members, and compare voting rules.

use std::io::{IsTerminal as _, Write as _, stderr};
use std::path::{Path, PathBuf};
use std::slice;
use std::time::{Duration, Instant};

use althing::ProposalStatus;
use althing_hosting::internal::codes;
use althing_simulator::internal::{SearchTimes, VoteTimes};
use althing_simulator::{
    Mode, Report, RuleSet, Scenario, ScenarioError, ScenarioFile, Simulation, Sweep, SweepRow,
};
use clap::{Args, Subcommand};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::statement_file::{read_text, write_text};
use althing_views::layout::{
    Column, Table, Text, bold, escaped, green, plural, red, shell_word, width,
};

/// Simulate consensus rounds, outages and dishonest members, and compare voting rules.
#[derive(Debug, Subcommand)]
pub enum SimulateCommand {
    /// Run a scenario and report what happened.
    #[command(after_long_help = help!(
        "  althing simulate run group.toml --html run.html

Example group.toml:

  name = \"One of five lies\"
  members = [{ name = \"clinic\", count = 4, weight = 2 }, { name = \"bank\", behaviour = \"liar\" }]
  votes = [
      { day = 0, propose = { authorize = \"triage\" }, ballots = { clinic-4 = \"none\" } },
      { day = 3, propose = { remove = \"bank\" } },
      { day = 9, propose = { revoke = \"triage\" } },
  ]
  outages = [{ members = [\"clinic-2\"], from_day = 1, until_day = 2, crash = true }]
  host = [{ attack = \"delay\", statements = \"ballots\", hours = 12 }]

For consensus rounds, replace the last line with:

  mode = \"cluster\"
  rounds = [{ fault = \"double-vote\", members = [\"bank\"] }]"
    ))]
    Run(SimulateRunArgs),
    /// Search random scenarios, or the seeds of your own, for an invariant violation and shrink it.
    #[command(after_long_help = help!(
        "  althing simulate search group.toml --runs 100\n  althing simulate search --runs 10000\n  althing simulate search --mode cluster\n  althing simulate search --rules quorum > found.txt"
    ))]
    Search(SearchArgs),
    /// Show how much weight can lock up or take over a group under different rules.
    #[command(after_long_help = help!(
        "  althing simulate sweep\n  althing simulate sweep our-group.toml --svg rules.svg"
    ))]
    Sweep(SweepArgs),
}

/// Arguments of `simulate run`.
#[derive(Debug, Args)]
pub struct SimulateRunArgs {
    /// The scenario, in TOML. `-` reads standard input.
    scenario: PathBuf,
    /// The random seed for delays, losses and dishonest behaviour.
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// Also write an HTML report with a timeline.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Also write the run's ledger, with real signatures, to a new directory.
    #[arg(long, value_name = "DIR")]
    export: Option<PathBuf>,
}

/// Arguments of `simulate search`.
#[derive(Debug, Args)]
pub struct SearchArgs {
    /// A scenario to run with many seeds, in TOML. `-` reads standard input. [default: random ones]
    #[arg(conflicts_with_all = ["rules", "mode"])]
    scenario: Option<PathBuf>,
    /// The number of runs.
    #[arg(long, default_value_t = 1_000)]
    runs: u64,
    /// The seed of the first run.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// Rules: althing, more-than-half, two-thirds, three-quarters, everybody or quorum.
    #[arg(long, default_value = "althing", value_parser = parse_choice::<RuleSet>)]
    rules: RuleSet,
    /// What runs the ledger: rules, host or cluster. Only the first supports other rules.
    #[arg(long, default_value = "rules", value_parser = parse_choice::<Mode>)]
    mode: Mode,
}

/// Arguments of `simulate sweep`.
#[derive(Debug, Args)]
pub struct SweepArgs {
    /// Scenarios whose members and policy to analyze. [default: typical groups]
    #[arg(value_name = "SCENARIO")]
    groups: Vec<PathBuf>,
    /// Also write an SVG chart.
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
}

fn parse_choice<T: DeserializeOwned>(name: &str) -> Result<T, String> {
    serde_json::from_value(Value::from(name)).map_err(|error| error.to_string())
}

/// Runs `althing simulate`.
pub fn run(command: &SimulateCommand, output: &CliOutput) -> Result<ExitReason, CliError> {
    match command {
        SimulateCommand::Run(it) => {
            let report = Simulation::default().run_file(&read_scenario(&it.scenario)?, it.seed)?;
            let exit = exit(report.breach.is_some());

            if let Some(path) = &it.html {
                write_text(path, &report.page(), output)?;
            }
            if let Some(dir) = &it.export {
                report
                    .export(dir)
                    .map_err(|error| match CliError::from(error) {
                        error if error.code == codes::LEDGER_EXISTS => {
                            error.hint("choose another directory with --export DIR")
                        }
                        error => error,
                    })?;
            }

            output.report(&RunReport {
                report,
                file: file_argument(&it.scenario),
            });
            Ok(exit)
        }
        SimulateCommand::Search(it) => {
            let report = search(it, output);
            show_progress(output, "");
            let report = report?;
            output.report(&report);
            Ok(exit(report.counterexample.is_some()))
        }
        SimulateCommand::Sweep(it) => {
            let groups = if it.groups.is_empty() {
                Sweep::typical_groups()?
            } else {
                let groups = it.groups.iter().map(|path| read_scenario(path));
                groups.collect::<Result<_, _>>()?
            };
            let mut sweep = Sweep { rows: Vec::new() };
            let mut tables = Text::new();
            for group in groups {
                let rows = Sweep::over_files(slice::from_ref(&group), &RuleSet::ALL)?.rows;
                tables.append(swept_group(&group, &rows)?).gap();
                sweep.rows.extend(rows);
            }

            if let Some(path) = &it.svg {
                write_text(path, &sweep.to_svg(), output)?;
            }
            output.report(&SweepReport { sweep, tables });
            Ok(ExitReason::Ok)
        }
    }
}

/// A scenario's path in a command to copy.
fn file_argument(path: &Path) -> String {
    if path == Path::new("-") {
        return "FILE".to_owned();
    }
    shell_word(&path.to_string_lossy())
}

const fn exit(is_broken: bool) -> ExitReason {
    if is_broken {
        ExitReason::Violation
    } else {
        ExitReason::Ok
    }
}

fn read_scenario(path: &Path) -> Result<ScenarioFile, CliError> {
    let text = read_text(path)?;
    let scenario = text.parse();
    scenario.map_err(|error: ScenarioError| {
        let mut failure = CliError::from(error);
        failure.message = format!("{}: {}", path.display(), failure.message);
        failure
    })
}

impl From<ScenarioError> for CliError {
    fn from(error: ScenarioError) -> Self {
        Self::usage(error.code(), error.to_string())
    }
}

/// The outcome of a search.
#[derive(Default, Serialize)]
struct SearchReport {
    runs: usize,
    votes: usize,
    passed: usize,
    accused: usize,
    times: Vec<VoteTimes>,
    counterexample: Option<Counterexample>,
    /// Set if a third or more of the given scenario's weight is faulty.
    warning: Option<String>,
    #[serde(skip)]
    warnings: Vec<String>,
    #[serde(skip)]
    caveat: Option<&'static str>,
    #[serde(skip)]
    runs_with_accused: usize,
    #[serde(skip)]
    title: String,
    /// The given scenario, as an argument.
    #[serde(skip)]
    file: Option<String>,
}

/// The smallest scenario found that violates an invariant, and the report of its run.
#[derive(Serialize)]
struct Counterexample {
    scenario: String,
    report: Report,
    #[serde(skip)]
    original: ScenarioFile,
    #[serde(skip)]
    smallest: ScenarioFile,
}

/// Replaces the progress line, if a person is watching.
fn show_progress(output: &CliOutput, line: &str) {
    if stderr().is_terminal() && !output.is_quiet() {
        // The search goes on even if the terminal has gone.
        let _ = write!(stderr(), "\r\x1b[K{line}");
    }
}

fn progress(done: u64, runs: u64, elapsed: Duration) -> String {
    let line = format!("Run {} of {runs}", done + 1);
    let seconds_left = elapsed.as_secs().saturating_mul(runs - done) / done.max(1);
    match seconds_left / 60 {
        0 => line,
        minutes => format!("{line}, about {minutes} min left (--runs sets the number)"),
    }
}

fn search(search: &SearchArgs, output: &CliOutput) -> Result<SearchReport, CliError> {
    let (mut found, simulation) = (SearchReport::default(), Simulation::default());
    if search.rules != RuleSet::Althing && search.mode != Mode::Rules {
        let problem = "real nodes run only Althing's rules; leave out --rules or --mode";
        return Err(CliError::usage("scenario.value", problem));
    }

    let given = search.scenario.as_deref().map(read_scenario).transpose()?;
    found.file = search.scenario.as_deref().map(file_argument);
    found.title = match &given {
        Some(given) => escaped(&given.scenario().name),
        None => format!("Random groups in {}", search.mode),
    };

    let mut times = SearchTimes::default();
    let started = Instant::now();
    for seed in search.from..search.from.saturating_add(search.runs) {
        let line = progress(seed - search.from, search.runs, started.elapsed());
        show_progress(output, &line);
        let file = match (&given, search.rules) {
            (Some(given), _) => given.clone(),
            (None, RuleSet::Althing) => ScenarioFile::generate(search.mode, seed),
            (None, rules) => ScenarioFile::new(
                Scenario {
                    rules,
                    ..Scenario::generate(seed)
                },
                search.mode,
            ),
        };
        let report = simulation.run_file(&file, seed)?;

        let passed = |status: &Option<ProposalStatus>| *status == Some(ProposalStatus::Passed);
        times.add(&report, given.is_some());
        found.runs += 1;
        found.votes += report.votes.len();
        found.passed += report.votes.iter().filter(|it| passed(&it.status)).count();
        found.accused += report.accused.len();
        found.runs_with_accused += usize::from(!report.accused.is_empty());
        if given.is_some() && found.warning.is_none() {
            found.warning.clone_from(&report.warning);
        }

        if report.breach.is_some() {
            show_progress(output, &format!("Shrinking the violation of seed {seed}"));
            let smallest = simulation.smallest_file(&file, seed);
            found.counterexample = Some(Counterexample {
                report: simulation.run_file(&smallest, seed)?,
                scenario: smallest.to_string(),
                original: file,
                smallest,
            });
            break;
        }
    }

    found.warnings = times.warnings();
    found.caveat = times.caveat;
    found.times = times.finish();
    Ok(found)
}

impl CommandReport for SearchReport {
    const SCHEMA: &'static str = "althing.simulate-search/1";

    fn text(&self) -> String {
        if self.runs == 0 {
            return "No seed was tried.\n".to_owned();
        }

        let mut text = Text::of(format!(
            "{}: {} tried",
            bold(&self.title),
            plural(self.runs, "seed")
        ));
        text.gap().append(match &self.counterexample {
            Some(found) => found.text(),
            None => self.totals(),
        });
        text.to_string()
    }
}

impl SearchReport {
    fn totals(&self) -> Text {
        let mut verdict = green("All invariants held.");
        verdict += &format!(" {} of {} passed.", self.passed, plural(self.votes, "vote"));
        if self.runs_with_accused > 0 {
            verdict += &format!(
                " Someone was caught equivocating in {}.",
                plural(self.runs_with_accused, "run")
            );
        }

        let mut text = Text::of(verdict);
        for warning in &self.warnings {
            text.warning(escaped(warning));
        }
        text.gap().table(VoteTimes::table(&self.times)).gap();
        if let Some(caveat) = self.caveat {
            text.line(caveat);
        }
        if let (Some(file), Some(seed)) = (&self.file, VoteTimes::worst_seed(&self.times)) {
            text.line(format!(
                "To see a run with the worst time: althing simulate run {file} --seed {seed}"
            ));
        }
        text
    }
}

impl Counterexample {
    fn text(&self) -> Text {
        let size = |file: &ScenarioFile| {
            let members = plural(file.scenario().each_member().len(), "member");
            format!(
                "{members} and {}",
                plural(file.scenario().votes.len(), "vote")
            )
        };
        let seed = self.report.seed;
        let mut verdict = red(&format!("Seed {seed} violates an invariant."));
        let before = size(&self.original);
        let after = size(&self.smallest);
        if before != after {
            verdict += &format!(" Shrunk from {before} to {after}.");
        }
        let mut text = Text::of(verdict);

        // The name and the lesson describe the original, and may not be true of what is left of it.
        let mut report = self.report.clone();
        report.scenario = "The smallest scenario found".to_owned();
        report.lesson.clear();
        text.gap().append(report.to_text("FILE", width())).gap();

        text.line(format!("To repeat it, save the lines below as found.toml: althing simulate run found.toml --seed {seed}"));
        text.gap()
            .verbatim(self.smallest.to_short_toml().trim_end());
        text
    }
}

/// A run's report, with the scenario's path for the next command.
#[derive(Serialize)]
#[serde(transparent)]
struct RunReport {
    report: Report,
    #[serde(skip)]
    file: String,
}

impl CommandReport for RunReport {
    const SCHEMA: &'static str = "althing.simulate-run/1";

    fn text(&self) -> String {
        self.report.to_text(&self.file, width()).to_string()
    }
}

/// A sweep, with each group's lint and table.
#[derive(Serialize)]
#[serde(transparent)]
struct SweepReport {
    sweep: Sweep,
    #[serde(skip)]
    tables: Text,
}

impl CommandReport for SweepReport {
    const SCHEMA: &'static str = "althing.simulate-sweep/1";

    fn text(&self) -> String {
        let mut text = self.tables.clone();
        text.line("Unopposed: the least weight that passes a vote if nobody rejects it, or if an objection helps.")
        .line("Silent, against, lying: the least weight that blocks a vote in that way, even if all others approve.")
        .line("Take-over: a single member, or at most half of the weight, can decide.")
        .line("Lock-up: members with a majority of the weight can't decide while the others are silent.")
        .to_string()
    }
}

fn swept_group(group: &ScenarioFile, rows: &[SweepRow]) -> Result<Text, ScenarioError> {
    let lint = group.lint()?;
    let mut text = Text::new();
    if let Some(row) = rows.first() {
        text.heading(&format!("{}, weight {}", escaped(&row.group), row.total));
    }
    if lint.is_empty() {
        text.line("Under Althing's rules, no member can veto what all the others approve.");
    }
    for remark in lint {
        text.warning(escaped(&remark));
    }
    for pairs in group.blocking_pairs()? {
        text.line(pairs);
    }
    text.gap().table(sweep_table(rows));
    Ok(text)
}

fn sweep_table(rows: &[SweepRow]) -> Table {
    let mut table = Table::new([
        Column::fixed("rules"),
        Column::number("unopposed"),
        Column::number("silent"),
        Column::number("against"),
        Column::number("lying"),
        Column::wrapped("vote on"),
        Column::wrapped("remarks"),
    ]);
    let number = |weight: Option<u64>| weight.map_or("–".to_owned(), |it| it.to_string());
    for row in rows {
        table.row([
            row.rules.label().to_owned(),
            number(row.decides),
            number(row.silence),
            number(row.rejection),
            number(row.lies),
            row.votes_on(),
            row.remarks(),
        ]);
    }
    table
}
