//! `althing demo --serve`: a review board with two months of history, in which the visitor has a vote.

use std::error::Error;
use std::fs;
use std::io::{self, Read as _};
use std::net::SocketAddr;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use clap::Parser as _;
use serde::Serialize;
use serde_json::json;
use signal_hook::consts::{SIGHUP, SIGTERM};
use signal_hook::low_level::{pipe, raise};

use super::live::Live;
use crate::args::CliArgs;
use crate::commands::planning::sign_unasked;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::Decision::{self, Approve, Reject};
use althing::ProposalKind::{self, AuthorizeAgent, AuthorizeModel, RevokeModel};
use althing::plan::Intent;
use althing::records::{EventKind, RecordEvent};
use althing::values::time::Seconds;
use althing::{Digest, Timestamp};
use althing_server::tokens::{TokenBinding, TokenFile};
use althing_server::{ServerConfig, TokenScope};
use althing_views::forms::ProposalForm;
use althing_views::layout::bold;
use althing_views::uses::date;

const MEMBERS: [&str; 4] = ["medicine", "nursing", "privacy", "visitor"];

type Vote = (&'static str, Decision, &'static str);
const PASSES: &[Vote] = &[
    ("medicine", Approve, ""),
    ("nursing", Approve, ""),
    ("privacy", Approve, ""),
];

/// The approved systems, each as `name|owner|purpose|risk class`.
const APPROVED: [(ProposalKind, &str); 5] = [
    (
        AuthorizeModel,
        "Sepsis warning|Intensive care|Flags early signs of sepsis in adults|high",
    ),
    (
        AuthorizeModel,
        "Chest X-ray reader|Radiology|Orders the reading list by urgency|high",
    ),
    (
        AuthorizeModel,
        "Discharge letters|Medical records|Drafts letters for a doctor to sign|limited",
    ),
    (
        AuthorizeModel,
        "Triage assistant|Emergency department|Suggests a queue for each arrival|high",
    ),
    (
        AuthorizeAgent,
        "Bed planner|Operations|Assigns beds overnight|minimal",
    ),
];

/// The system with several versions, of which the second is running.
const RELEASED: &str = "discharge-letters";

const EVALUATION: &str =
    "The adult model has run for two months. This version was retrained for children.

| Example figures | Current score | This model |
| --- | --- | --- |
| Cases found | 71% | 84% |
| False alarms per 100 stays | 11 | 4 |";

#[derive(Serialize)]
struct BoardReport {
    url: String,
    /// The process that the visitor's vote stops.
    process: u32,
}

impl CommandReport for BoardReport {
    const SCHEMA: &'static str = "althing.demo-board/1";

    fn text(&self) -> String {
        format!(
            "You sit on a made-up hospital's AI board. A stand-in for its chest X-ray reader is running as process {}.\n\
             Two members want to revoke it, and your vote decides. Vote, see it stop, and download the proof:\n\n  {}\n\n\
             Press Ctrl-C to end the demo.\n",
            self.process,
            bold(&self.url)
        )
    }
}

fn version_folder(dir: &Path, version: u32) -> PathBuf {
    dir.join(format!("{RELEASED}-{version}"))
}

fn failed(error: impl Error) -> CliError {
    CliError::new(ExitReason::Failure, "demo.off-script", error.to_string())
}

struct Board<'a> {
    dir: &'a Path,
    now: Timestamp,
}

/// Fills `dir` with a ledger and keys, and serves them on this machine until the process is stopped.
pub(super) fn serve(
    dir: &Path,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    session.expect_own_clock()?;
    let board = Board {
        dir,
        now: session.now(),
    };
    board.decide_history()?;
    board.record_use()?;

    // Use the real clock from here on. Otherwise the time that the visitor takes to vote would count as stop latency.
    let mut global = board.arguments(0, &["status"])?.global;
    global.now = None;
    let session = CliSession::new(&global)?;
    let (name, operator) = (
        "visitor".parse().map_err(failed)?,
        TokenBinding::default().with_operator(),
    );
    let token = TokenFile::of_ledger(session.dir()?).create_bound(
        name,
        vec![TokenScope::Sign],
        None,
        operator,
    )?;

    let config = ServerConfig {
        listen: SocketAddr::from(([127, 0, 0, 1], 0)),
        machine: session.machine_key()?,
        signer: Some(session.signer("visitor")?),
        shares_use: true,
        state_directory: session.memory().dir().map(PathBuf::from),
        ..ServerConfig::new(session.dir()?.to_owned())
    };
    let open = |serving| Ok::<_, CliError>(session.builder().serve(serving)?);

    end_on_hangup().map_err(failed)?;

    // The other members can only join once the server answers, and it runs on this thread.
    std::thread::scope(|scope| {
        let (listening, address) = std::sync::mpsc::channel::<SocketAddr>();
        let (serving, ended) = std::sync::mpsc::channel::<()>();
        let live = scope.spawn(move || {
            let address = address.recv().map_err(io::Error::other)?;
            let live = Live::start(
                dir,
                &format!("http://{address}"),
                &MEMBERS[1..],
                "chest-x-ray-reader",
            )
            .and_then(|live| live.with_version(dir, RELEASED, &version_folder(dir, 2)));
            match &live {
                Ok(live) => output.report(&BoardReport {
                    url: format!(
                        "http://localhost:{}/login#token={}",
                        address.port(),
                        token.secret
                    ),
                    process: live.model,
                }),
                // Ends the server, so that the error is reported.
                Err(_) => raise(SIGTERM)?,
            }

            // The processes live as long as this thread. Nothing is sent: the call returns once `serving` is dropped.
            let _ = ended.recv();
            live.map(drop)
        });
        althing_server::serve_node(config, open, move |address| {
            // The receiver is blocked on this message, so the send can't fail.
            let _ = listening.send(address);
        })?;
        drop(serving);
        live.join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            .map_err(failed)?;
        Ok(ExitReason::Ok)
    })
}

/// Turns SIGHUP into SIGTERM. A server ignores SIGHUP, but the demo must not keep running after its terminal closes.
fn end_on_hangup() -> io::Result<()> {
    let (mut hangups, handler) = UnixStream::pair()?;
    pipe::register(SIGHUP, handler)?;
    std::thread::spawn(move || hangups.read_exact(&mut [0]).and_then(|()| raise(SIGTERM)));
    Ok(())
}

impl Board<'_> {
    fn ago(&self, days: u64) -> Timestamp {
        let micros = self
            .now
            .as_micros()
            .saturating_sub(days * Seconds::DAY.get() * 1_000_000);
        Timestamp::from_micros(micros).unwrap_or(self.now)
    }

    fn arguments(&self, days_ago: u64, command: &[&str]) -> Result<CliArgs, CliError> {
        let mut arguments =
            CliArgs::try_parse_from([&["althing", "--quiet", "--no-input"], command].concat())
                .map_err(failed)?;
        let global = &mut arguments.global;
        [global.ledger, global.keys, global.state] =
            ["ledger", "keys", "state"].map(|name| Some(self.dir.join(name)));
        global.now = Some(self.ago(days_ago));
        Ok(arguments)
    }

    fn session(&self, days_ago: u64) -> Result<CliSession, CliError> {
        CliSession::new(&self.arguments(days_ago, &["status"])?.global)
    }

    fn run(&self, days_ago: u64, command: &[&str]) -> Result<(), CliError> {
        let arguments = self.arguments(days_ago, command)?;
        let output = CliOutput::new(&arguments.global);
        crate::run(arguments, &output).map(drop)
    }

    /// Proposes something about a system, and casts votes on it.
    fn decide(
        &self,
        days_ago: u64,
        (kind, facts): (ProposalKind, &str),
        more: &[(&str, &str)],
        votes: &[Vote],
    ) -> Result<(), CliError> {
        let session = self.session(days_ago)?;
        let now = session.now();
        let review = date(now.saturating_add(Seconds::days(180)));
        let facts = ["subject", "owner", "purpose", "risk"]
            .into_iter()
            .zip(facts.split('|'));
        let usual = [
            ("scope", "environment=prod"),
            ("duration", "1 year"),
            ("review_date", &review),
        ];
        let fields = facts.chain(usual).chain(more.iter().copied());
        let form = ProposalForm::from_pairs(
            kind,
            fields.map(|(name, value)| (name.to_owned(), value.to_owned())),
        );

        let intent = Intent::propose(form.draft().map_err(failed)?);
        let opened = sign_unasked(&mut session.signer("medicine")?, intent, &session)?;

        for proposal in opened.proposals {
            for (member, decision, reason) in votes {
                let intent = Intent::vote(proposal, *decision, reason.parse().map_err(failed)?);
                sign_unasked(&mut session.signer(member)?, intent, &session)?;
            }
        }
        Ok(())
    }

    fn decide_history(&self) -> Result<(), CliError> {
        let mut init = vec!["init", "--name", "Hospital AI board"];
        for member in MEMBERS {
            self.run(60, &["key", "new", member])?;
            init.extend(["--founder", member]);
        }
        self.run(60, &init)?;

        for (system, days_ago) in APPROVED.into_iter().zip([59, 52, 45, 40, 33]) {
            self.decide(
                days_ago,
                system,
                &[("title", "Approve for production")],
                PASSES,
            )?;
        }

        self.release_versions()?;

        let screening = (
            AuthorizeModel,
            "Applicant screening|Human resources|Ranks job applications|high",
        );
        self.decide(
            20,
            screening,
            &[("title", "Shorter hiring rounds")],
            &[("privacy", Reject, "No bias evaluation.")],
        )?;
        self.decide(
            6,
            (RevokeModel, "Triage assistant"),
            &[("title", "It sends children to the wrong queue")],
            PASSES,
        )?;

        let file = self.dir.join("evaluation.md");
        fs::write(&file, EVALUATION).map_err(|error| CliError::file(&file, &error))?;
        let hash = Digest::of(EVALUATION.as_bytes()).to_string();
        let case = [
            ("title", "Extend to the children's wards"),
            ("description", EVALUATION),
            ("file.1.name", "evaluation.md"),
            ("file.1.sha256", &hash),
        ];
        let votes = [
            (
                "medicine",
                Approve,
                "It has run in shadow mode on two wards.",
            ),
            ("nursing", Reject, "Who answers the alarms at night?"),
            (
                "privacy",
                Reject,
                "There is no impact assessment for minors yet.",
            ),
            ("nursing", Approve, "The night rota now covers it."),
        ];
        self.decide(
            2,
            (
                AuthorizeModel,
                "Child sepsis warning|Paediatrics|Flags early signs of sepsis in children|high",
            ),
            &case,
            &votes,
        )?;
        let refills = (
            AuthorizeAgent,
            "Refill agent|Pharmacy|Reorders ward stock|limited",
        );
        self.decide(
            1,
            refills,
            &[
                ("title", "Automatic reordering"),
                ("scope", "max_amount=500"),
            ],
            &PASSES[..1],
        )?;
        self.decide(
            0,
            (RevokeModel, "Chest X-ray reader"),
            &[
                ("title", "Stop the chest X-ray reader"),
                (
                    "description",
                    "Since the new scanner came, it ranks collapsed lungs as routine.",
                ),
            ],
            &PASSES[..2],
        )
    }

    /// Gives one system three versions. The first replaces its approval that names no files.
    fn release_versions(&self) -> Result<(), CliError> {
        for (version, days_ago) in [(1, 32), (2, 27), (3, 21)] {
            let folder = version_folder(self.dir, version);
            let write = || {
                fs::create_dir(&folder)?;
                fs::write(
                    folder.join("weights"),
                    format!("stand-in weights {version}"),
                )
            };
            write().map_err(|error| CliError::file(&folder, &error))?;

            let folder = folder.to_string_lossy();
            let title = format!("Discharge letters {version}.0");
            let mut propose = vec!["propose", "authorize-model", RELEASED, "--as", "medicine"];
            propose.extend(["--artifact", &folder, "--title", &title]);
            propose.extend(["--scope", "environment=prod", "--duration", "180d"]);
            if version == 1 {
                propose.extend(["--replaces", RELEASED]);
            }
            self.run(days_ago, &propose)?;
            for (member, ..) in PASSES {
                self.run(days_ago, &["vote", RELEASED, "approve", "--as", member])?;
            }
        }
        Ok(())
    }

    fn record_use(&self) -> Result<(), CliError> {
        let file = self.dir.join("predictions.jsonl");
        for (name, days) in [
            ("sepsis-warning", 0..58),
            ("chest-x-ray-reader", 0..50),
            ("triage-assistant", 7..39),
            ("meeting-notes", 1..9),
        ] {
            let calls = days.flat_map(|day| (0..3 + day * 5 % 7).map(move |call| (day, call)));
            let lines = calls.map(|(day, call)| {
                json!({"time": self.ago(day), "score": call}).to_string() + "\n"
            });
            fs::write(&file, lines.collect::<String>())
                .map_err(|error| CliError::file(&file, &error))?;
            let (path, subject) = (file.to_string_lossy(), format!("urn:model:{name}"));
            self.run(
                0,
                &[
                    "record",
                    "prediction",
                    &path,
                    "--subject",
                    &subject,
                    "--context",
                    "environment=prod",
                ],
            )?;
        }

        let session = self.session(0)?;
        let stopped = self
            .ago(6)
            .saturating_add(Seconds::new(1).unwrap_or_default());
        for event in [
            RecordEvent::new(EventKind::Stopped, stopped),
            RecordEvent::new(EventKind::Denied, self.ago(5)).with_count(37),
        ] {
            let event = event.with_subject("urn:model:triage-assistant".parse().map_err(failed)?);
            event
                .record(session.dir()?, session.wait(), self.now)
                .map_err(failed)?;
        }
        Ok(())
    }
}
