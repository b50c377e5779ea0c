//! `althing init`: found a group.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use serde::Serialize;
use uuid::Uuid;

use super::browser_founding;
use super::founding::FoundingFile;
use super::key::public_key;
use super::policy::read_policy;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::keys::MlDsaVerifier;
use althing::ledger::{LedgerView, LedgerWriter};
use althing::rules::policy::Policy;
use althing::rules::statement::Statement;
use althing::rules::statements::{Founder, Founding, Genesis, Host};
use althing::values::id::LedgerId;
use althing::values::label::{Label, Name};
use althing::values::slug::Slug;
use althing::values::weight::Weight;
use althing_hosting::internal::codes;
use althing_hosting::internal::{EnforcementPoints, check_address};
use althing_views::layout::{Text, escaped, plural, shell_word};
use althing_views::wording::names::PersonName;

/// Arguments of `init`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing key new clinic
  althing init --name hospitals --founder clinic
  althing init --name hospitals --founder clinic --founder university.pub.json:2
  althing init --name hospitals --founder a.pub.json --founder b.pub.json --out founding.json
  althing founding sign founding.json --as a     (each founder, on its own machine)
  althing init --from founding.json
  althing init --name board --url https://board.example --invite 'Åsa Lind' --invite 'Ben Okoro'"
))]
pub struct InitArgs {
    /// The group's name.
    #[arg(long, required_unless_present = "from")]
    name: Option<Name>,
    /// A founder: the name of one of your keys, or a file from `althing key show`, with an optional weight.
    /// Repeatable.
    #[arg(
        long = "founder",
        value_name = "NAME|FILE[:WEIGHT]",
        required_unless_present_any = ["from", "invited"]
    )]
    founders: Vec<String>,
    /// A founder who has only a browser, such as 'Åsa Lind'. Prints a link for each. Repeatable.
    #[arg(long = "invite", value_name = "NAME", requires = "url",
        conflicts_with_all = ["founders", "roles", "policy", "out", "from"])]
    invited: Vec<PersonName>,
    /// A role of a founder. Repeatable.
    #[arg(long = "role", value_name = "FOUNDER=ROLE")]
    roles: Vec<String>,
    /// The founder that writes the ledger. [default: the first]
    #[arg(long, value_name = "FOUNDER")]
    host: Option<Slug>,
    /// The address at which the host will serve the ledger to the others.
    #[arg(long, value_parser = crate::address::url::<Label>)]
    url: Option<Label>,
    /// Additional requirements for grants, in the format of `althing policy show`.
    #[arg(long, value_name = "FILE")]
    policy: Option<PathBuf>,
    /// Sign the founding with the local keys and write it to a file for the other founders.
    #[arg(long, value_name = "FILE", conflicts_with = "from")]
    out: Option<PathBuf>,
    /// Found the group from files that its founders have signed.
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with_all = ["name", "founders"])]
    from: Vec<PathBuf>,
    /// Forget the pinned head of a ledger that you deliberately removed from this location.
    #[arg(long, conflicts_with = "out")]
    forget: bool,
    /// Do nothing if the directory already holds a ledger.
    #[arg(long, conflicts_with_all = ["out", "invited"])]
    if_missing: bool,
}

#[derive(Serialize)]
pub(super) struct InitReport {
    ledger: LedgerId,
    name: Name,
    members: usize,
    total_weight: u64,
    directory: String,
    /// The URL at which the host will serve the ledger.
    url: Option<String>,
    /// True if this command has already shown the ledger id, with the terms.
    #[serde(skip)]
    has_shown_id: bool,
}

impl CommandReport for InitReport {
    const SCHEMA: &'static str = "althing.init/1";

    fn text(&self) -> String {
        let members = plural(self.members, "member");
        let mut text = Text::of(format!("Founded {} with {members}.", self.name.as_str()));
        text.line(format!(
            "The ledger is in {}. Keep the ledger id: newcomers and auditors need it.",
            escaped(&self.directory)
        ));
        if !self.has_shown_id {
            text.verbatim(format!("ledger id  {}", self.ledger));
        }

        if let Some(url) = &self.url {
            text.line(format!(
                "Serve it at {} with `althing serve`. The others run:",
                escaped(url)
            ));
            text.verbatim(format!(
                "  althing join {} --group {}",
                shell_word(url),
                self.ledger
            ));
        } else {
            text.line("Next: althing propose authorize-model NAME --title TEXT --approve");
        }
        text.to_string()
    }
}

/// Runs `althing init`.
pub fn run(
    init: &InitArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    if init.if_missing {
        if session.upstream().is_some() {
            // Ignore errors. If the database has no ledger yet, one is founded below, and any other failure is reported
            // by that step.
            let _ = session.catch_up();
        }
        if let Some(existing) = super::if_missing::existing(session, None)? {
            output.report(&existing);
            return Ok(ExitReason::Ok);
        }
    }

    if init.out.is_none() {
        session.check_vacant()?;
    }

    let unusable = init
        .url
        .iter()
        .find_map(|url| check_address(url.as_str()).err());
    if let Some(error) = unusable {
        session.warn(&escaped(&format!(
            "members will not be able to join: {error}"
        )));
    }

    if let (Some(name), Some(url), [_, ..]) = (&init.name, &init.url, &init.invited[..]) {
        // Check the location here, so that founders don't learn only after signing that it can't be used.
        if init.forget {
            session.forget(None)?
        } else {
            session.refuse_gone()?
        }
        return browser_founding::invite(
            (name, url),
            &init.invited,
            init.host.as_ref(),
            session,
            output,
        );
    }

    let file = if init.from.is_empty() {
        let mut file = FoundingFile::unsigned(draw_up(init, session)?);
        file.confirm(session)?;
        sign_what_we_can(&mut file, session)?;
        file
    } else {
        FoundingFile::merge(&init.from)?
    };

    if let Some(path) = &init.out {
        file.write(path, output)?;
        output.report(&file.report().after(session.has_shown()));
        return Ok(ExitReason::Ok);
    }

    let mut report = found(&file.complete()?, init.forget, session)?;
    report.has_shown_id = init.from.is_empty();
    output.report(&report);
    Ok(ExitReason::Ok)
}

/// The founding that the arguments describe.
fn draw_up(init: &InitArgs, session: &CliSession) -> Result<Statement<Founding>, CliError> {
    let missing = || CliError::usage("founding.name", "expected --name NAME");
    let founders = init.founders.iter().map(|it| founder(it, session));
    let mut founders: Vec<Founder> = founders.collect::<Result<_, _>>()?;
    for role in &init.roles {
        give_role(role, &mut founders)?;
    }

    let host = match &init.host {
        Some(name) => founders.iter().find(|it| it.name == *name),
        None => founders.first(),
    };
    let host =
        host.ok_or_else(|| CliError::usage("founding.host", "expected a founder as host"))?;

    let nonce = Uuid::new_v4().to_string().parse();
    let founding = Founding {
        created_at: session.now(),
        host: Host {
            node: host.node(),
            url: init.url.clone(),
        },
        founders,
        name: init.name.clone().ok_or_else(missing)?,
        nonce: nonce
            .map_err(|_| CliError::usage("founding.nonce", "could not generate a nonce"))?,
        policy: match &init.policy {
            Some(file) => read_policy(file)?,
            None => Policy::default(),
        },
    };
    Statement::new(founding).map_err(|it| CliError::usage("founding.malformed", it.to_string()))
}

/// Parses `FILE[:WEIGHT]`. If a file is named like the whole argument, that file is used, so names may contain colons.
fn founder(argument: &str, session: &CliSession) -> Result<Founder, CliError> {
    let usage = |code: &str, problem: String| {
        CliError::usage(code, format!("--founder {argument}: {problem}"))
    };
    let (file, weight) = match argument.rsplit_once(':') {
        Some((file, weight)) if !Path::new(argument).exists() => {
            let weight = weight.parse::<Weight>();
            let weight = weight.map_err(|error| usage("member.weight", error.to_string()))?;
            (file, weight)
        }
        _ => (argument, Weight::ONE),
    };
    let export = public_key(file, session)?;
    let name = export.name.parse::<Slug>();
    Ok(Founder {
        domain: None,
        machine_key: export.machine_key,
        name: name.map_err(|error| usage(codes::MEMBER_NAME, error.to_string()))?,
        roles: BTreeSet::new(),
        voting_key: export.key,
        weight,
    })
}

fn give_role(argument: &str, founders: &mut [Founder]) -> Result<(), CliError> {
    let expected =
        |what: &str| CliError::usage("member.role", format!("--role {argument}: expected {what}"));
    let (name, role) = argument
        .split_once('=')
        .ok_or_else(|| expected("FOUNDER=ROLE"))?;
    let founder = founders.iter_mut().find(|it| it.name.as_str() == name);
    let founder = founder.ok_or_else(|| expected("a founder"))?;
    let role = althing_views::input::name(role);
    founder
        .roles
        .insert(role.map_err(|_| expected("a role name"))?);
    Ok(())
}

/// Adds the signatures of all founders whose keys are here.
fn sign_what_we_can(file: &mut FoundingFile, session: &CliSession) -> Result<(), CliError> {
    let founders = file.statement.content().founders.clone();
    for founder in founders {
        if let Some(name) = session.keys().find_by_key(&founder.voting_key)? {
            file.sign(&name, &session.signer(&name)?)?;
        }
    }
    Ok(())
}

pub(super) fn found(
    genesis: &Genesis,
    forget: bool,
    session: &CliSession,
) -> Result<InitReport, CliError> {
    // Validate first, so that an invalid founding leaves no files behind.
    genesis.validate(&MlDsaVerifier)?;

    let store = session.create_ledger(forget)?;
    let writer = LedgerWriter::found(store, genesis, session.now(), Arc::new(MlDsaVerifier))?;
    session.pin_created(&LedgerView::of(&writer));
    // Start confirming stops at once. Otherwise that would begin with the first `status`, possibly after the first
    // stop.
    if let Ok(node) = session.builder().open() {
        EnforcementPoints::of(&node).begin_confirming();
    }

    let state = writer.state();
    Ok(InitReport {
        ledger: state.ledger,
        name: state.name.clone(),
        members: state.members.iter().count(),
        total_weight: state.members.total_weight(),
        directory: session.ledger_name(),
        url: state.host.url.as_ref().map(ToString::to_string),
        has_shown_id: false,
    })
}
