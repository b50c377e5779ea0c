//! `althing leases`: the enforcement points of this installation, and the operator's word on those that are gone.

use clap::Args;
use clap::builder::BoolishValueParser;
use serde::Serialize;
use uuid::Uuid;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::style::{bad, bold, escaped, plural};
use althing_hosting::Node;
use althing_hosting::internal::{EnforcementPoints, OpenLease, OtherMachine};

#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing leases
  althing leases --clear 3f2a91c0
  althing leases --confirm off

A process that has lost contact may still be running, and so may a machine that has not reported.
Make sure that it has ended before you clear it: your member then signs that it has stopped."
))]
pub struct LeasesArgs {
    /// Declare a lost point or another machine of this member gone: its id, or `lost` for all lost points.
    #[arg(long, value_name = "ID")]
    clear: Option<String>,
    /// Whether this installation confirms stops to the other members. The setting is saved. [default: on]
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    confirm: Option<bool>,
}

#[derive(Serialize)]
struct LeasesReport {
    leases: Vec<OpenLease>,
    machines: Vec<OtherMachine>,
    /// The machines that sign for themselves.
    other_installations: Vec<Uuid>,
    confirms: bool,
    cleared: usize,
}

impl CommandReport for LeasesReport {
    const SCHEMA: &'static str = "althing.lease-list/1";

    fn text(&self) -> String {
        let mut text = match self.cleared {
            0 => String::new(),
            count => format!(
                "Cleared {count}. This member now signs, on your word, that nothing runs there.\n"
            ),
        };
        if self.leases.is_empty() {
            text += "No enforcement point holds a lease here.\n";
        }
        text += leases_text(&self.leases, usize::MAX).trim_start();
        text += &machines_text(&self.machines);
        if !self.confirms {
            text += "Confirmations are off, so the group sees this member as not confirmed.\n";
        }
        text
    }
}

fn machines_text(machines: &[OtherMachine]) -> String {
    if machines.is_empty() {
        return String::new();
    }
    let mut text = format!(
        "\n{}\n",
        bold("This member's other machines, which have to report on each stop")
    );
    for machine in machines {
        let kind = if machine.signs {
            "installation"
        } else {
            "replica"
        };
        let mut line = format!("{} {kind}", machine.id);
        if let Some(name) = &machine.name {
            line += &format!(" on {}", escaped(name));
        }
        if let Some(token) = &machine.token {
            line += &format!(", token {}", escaped(token));
        }
        if let Some(at) = machine.last_signed_at {
            line += &format!(", last signed on {} UTC", althing_views::text::time(at));
        }
        if !machine.unreported.is_empty() {
            line = bad(&format!(
                "{line}: has not reported on {}",
                plural(machine.unreported.len(), "stop")
            ));
        }
        text += &format!("  {line}\n");
    }

    if machines
        .iter()
        .any(|machine| !machine.unreported.is_empty())
    {
        text += "  Run `althing status` on that machine. If its token was revoked or has expired, its models may still be\n  \
                 running: give it a new one with `althing join URL --token-file FILE`.\n  \
                 Only if it is gone, with everything that it ran, run `althing leases --clear ID` here.\n";
    }
    text
}

/// The first `most` leases under a heading; nothing if there are none.
pub fn leases_text(leases: &[OpenLease], most: usize) -> String {
    if leases.is_empty() {
        return String::new();
    }
    let heading = if leases.iter().any(|lease| lease.lost) {
        "Running or out of contact here"
    } else {
        "Running here"
    };
    let mut text = format!("\n{}\n", bold(heading));
    for lease in leases.iter().take(most) {
        let line = escaped(&format!("{}: {lease}", lease.subject));
        text += &format!("  {}\n", if lease.lost { bad(&line) } else { line });
    }
    if leases.len() > most {
        text += &format!(
            "  and {} more; `althing leases` lists all\n",
            leases.len() - most
        );
    }
    if leases.iter().any(|lease| lease.lost) {
        text += "  Once you know that a lost one has ended, run `althing leases --clear ID`.\n";
    }
    text
}

pub fn run(
    args: &LeasesArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let node = session.node()?;
    if let Some(is_on) = args.confirm {
        session.expect_online()?;
        EnforcementPoints::of(node).set_confirming(is_on)?;
    }
    let mut cleared = 0;
    if let Some(id) = &args.clear {
        session.expect_online()?;
        cleared = clear(node, id)?;
    }
    session.confirming_node()?;
    let machines = EnforcementPoints::of(node).other_machines()?;
    let installations = machines.iter().filter(|machine| machine.signs);
    output.show(&LeasesReport {
        leases: EnforcementPoints::of(node).leases()?,
        other_installations: installations.map(|machine| machine.id).collect(),
        machines,
        confirms: EnforcementPoints::of(node).is_confirming(),
        cleared,
    })?;
    Ok(ExitReason::Ok)
}

fn clear(node: &Node, wanted: &str) -> Result<usize, CliError> {
    if wanted == "lost" {
        return Ok(EnforcementPoints::of(node).clear_leases(|_| true)?);
    }
    let is_meant = |id: &str| wanted.len() >= 8 && id.starts_with(wanted);
    let mut others = EnforcementPoints::of(node).other_machines()?;
    others.retain(|machine| is_meant(&machine.id.to_string()));
    for machine in &others {
        EnforcementPoints::of(node).retire(machine.id)?;
    }
    match others.len() + EnforcementPoints::of(node).clear_leases(is_meant)? {
        0 => {
            let message = format!("'{wanted}' is the id of no lost point and no other machine");
            Err(CliError::usage("lease.unknown", message).hint(
                "`althing leases` lists them; a point is lost 20 seconds after its last renewal",
            ))
        }
        count => Ok(count),
    }
}
