//! Times the inventory, *Today*, one system's page and `status` with many uses, against the time limit or another
//! build.

use std::io::{BufRead as _, BufReader};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command as Process;

use althing::rules::action::RevocationTerms;
use althing::rules::statements::{hash_of, id_of};
use althing::testing::{SignatureMode, TestGroup, actions};
use althing::{Action, Command, Decision, GrantId, KeyAlgorithm, Policy, Timestamp};
use serde_json::json;
use tempfile::TempDir;

use crate::enforcement::Running;
use crate::members::{command_of, free_address, import_key};
use crate::pages::page;
use crate::{Outcome, Work, compare, new_dir, output, timed};

const FEW_USES: usize = 1_000;
const MANY_USES: usize = 10_000;
const USES_PER_MODEL: usize = 4;
/// One use in this many is revoked, and nobody has switched it off.
const REVOKED_ONE_IN: usize = 10;
const ONE_STATUS: &str = "status urn:model:2";

/// A board's ledger, and the build of the program that reads it.
struct Installed {
    dir: TempDir,
    /// The time of the last entry. `status` runs at this time, so that the votes of the 30 days before it count as
    /// recent.
    now: Timestamp,
    /// `None` for this build.
    build: Option<PathBuf>,
}

impl Installed {
    fn new(group: &TestGroup, build: Option<PathBuf>) -> Outcome<Self> {
        let dir = new_dir()?;
        drop(group.writer_in(dir.path()));
        import_key(0, dir.path())?;
        let installed = Self {
            dir,
            now: group.now,
            build,
        };

        // The first command replays the ledger, and writes the snapshot that the others start from.
        installed.status("status")?;
        Ok(installed)
    }

    fn command(&self, line: &str) -> Outcome<Process> {
        command_of(self.build.as_deref(), self.dir.path(), line)
    }

    /// The seconds that a `status` command takes.
    fn status(&self, line: &str) -> Outcome<f64> {
        let mut status = self.command(&format!("{line} --now {}", self.now))?;
        timed(|| output(&mut status))
    }

    fn serve(&self) -> Outcome<(Running, SocketAddr)> {
        let address = free_address();
        let line = format!("serve --listen {address} --access open --json");
        let mut server = Running::start(&mut self.command(&line)?)?;

        // It reports its address once it listens, and then verifies the whole ledger.
        let stdout = server.0.stdout.as_mut().ok_or("no output")?;
        BufReader::new(stdout).read_line(&mut String::new())?;
        server.await_idle()?;
        Ok((server, address))
    }
}

/// Measures both sizes. If the command line names another build, that build's times are a further reference.
pub fn show() -> Outcome {
    let other_build = std::env::args_os().nth(2).map(PathBuf::from);
    let mut small = None;
    for uses in [FEW_USES, MANY_USES] {
        let group = board(uses)?;
        let ours = Installed::new(&group, None)?;
        let theirs = match &other_build {
            Some(build) => Some(Installed::new(&group, Some(build.clone()))?),
            None => None,
        };

        statuses(uses, &ours, theirs.as_ref(), small.as_ref())?;
        pages(uses, &ours, theirs.as_ref())?;
        small = Some(ours);
    }
    status_among_other_systems()
}

/// Times one system's `status` in a large and a small inventory. Neither group has any stops, because `status` also
/// confirms the stops of the last 30 days, which would distort the comparison.
fn status_among_other_systems() -> Outcome {
    let few = Installed::new(&approved(FEW_USES)?, None)?;
    let many = Installed::new(&approved(MANY_USES)?, None)?;

    let name = format!("`{ONE_STATUS}` among {MANY_USES} systems, without stops");
    compare(
        &mut [(&name, &mut || many.status(ONE_STATUS))],
        &mut [("the same among a tenth", &mut || few.status(ONE_STATUS))],
    )
}

fn statuses(
    uses: usize,
    ours: &Installed,
    theirs: Option<&Installed>,
    small: Option<&Installed>,
) -> Outcome {
    for line in ["status", ONE_STATUS] {
        let mut limit = || Ok(0.1);
        let mut peers: Vec<Work<'_>> = vec![("the limit of 100 ms", &mut limit)];
        let (mut other, mut smaller);
        if let Some(theirs) = theirs {
            other = || theirs.status(line);
            peers.push(("the other build", &mut other));
        }
        if let Some(small) = small {
            smaller = || small.status(line);
            peers.push(("the same with a tenth of the uses", &mut smaller));
        }

        let name = format!("`{line}` with {uses} uses");
        compare(&mut [(&name, &mut || ours.status(line))], &mut peers)?;
    }
    Ok(())
}

fn pages(uses: usize, ours: &Installed, theirs: Option<&Installed>) -> Outcome {
    let (_server, address) = ours.serve()?;
    let other_server = theirs.map(Installed::serve).transpose()?;

    let all = format!("{uses} uses");
    let running = format!("{} of {all}", uses / REVOKED_ONE_IN);
    for (view, path, expected) in [
        ("the inventory", "/authorizations", all.as_str()),
        (
            "the filtered, sorted inventory",
            "/authorizations?words=ward&sort=-risk",
            &all,
        ),
        (
            "the unenforced stops",
            "/authorizations?status=may+still+be+running",
            &running,
        ),
        ("Today", "/", "may still be running"),
        (
            "one page",
            "/authorizations?subject=2",
            "may still be running",
        ),
    ] {
        if !page(address, path)?.contains(expected) {
            return Err(format!("{view} is incomplete").into());
        }

        let mut limit = || Ok(0.1);
        let mut peers: Vec<Work<'_>> = vec![("the limit of 100 ms", &mut limit)];
        let mut other;
        if let Some((_, other_address)) = &other_server {
            // Neither server's first request is counted.
            page(*other_address, path)?;
            other = || timed(|| page(*other_address, path));
            peers.push(("the other build", &mut other));
        }

        let name = format!("shows {view} of {all}");
        compare(
            &mut [(&name, &mut || timed(|| page(address, path)))],
            &mut peers,
        )?;
    }
    Ok(())
}

fn board(uses: usize) -> Outcome<TestGroup> {
    let mut group = two_members();
    for number in 0..uses {
        let model = (number / USES_PER_MODEL).to_string();
        let grant = approve(&mut group, number, &model)?;
        // This never revokes a model's first use. Otherwise the next proposal for that model would continue the revoked
        // use instead of adding another.
        if number % REVOKED_ONE_IN == REVOKED_ONE_IN - 1 {
            let revocation = RevocationTerms {
                grant_id: Some(grant),
                subject: actions::model(&model),
            };
            group.wait(600);
            group.pass(&[0, 1], Action::RevokeModel(revocation));
        }
    }
    Ok(group)
}

/// A group with this many systems, each with one use.
pub fn approved(systems: usize) -> Outcome<TestGroup> {
    let mut group = two_members();
    for number in 0..systems {
        approve(&mut group, number, &number.to_string())?;
    }
    Ok(group)
}

fn two_members() -> TestGroup {
    TestGroup::signing(
        SignatureMode::MlDsa(KeyAlgorithm::MlDsa44),
        Policy::default(),
        &[1, 1],
    )
}

fn approve(group: &mut TestGroup, number: usize, model: &str) -> Outcome<GrantId> {
    // Each member may open 100 proposals a day.
    group.wait(600);
    let mut proposal = group.draft(number % 2, actions::authorize(model));
    let risk = ["high", "limited", "minimal"][number % 3];
    let facts = json!({"name": format!("System {number}"), "owner": format!("Ward {}", number % 40), "risk": risk,
        "purpose": "Orders the reading list by urgency", "review_date": "2026-01-31"});
    proposal.parameters.insert("system".to_owned(), facts);

    let signed = group.signers[number % 2].sign(proposal);
    let id = id_of(&hash_of(&signed.statement));
    group.submit(&Command::Propose(signed))?;
    for member in 0..2 {
        group.vote(member, id, Decision::Approve)?;
    }
    Ok(id)
}
