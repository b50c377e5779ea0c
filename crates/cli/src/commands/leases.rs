//! `althing leases`: the enforcement points of this installation, and the operator's word on those that are gone.

use clap::Args;
use clap::builder::BoolishValueParser;
use serde::Serialize;
use uuid::Uuid;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::style::{bad, bold, escaped};
use althing_hosting::Node;
use althing_hosting::internal::{EnforcementPoints, OpenLease};

#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing leases
  althing leases --clear 3f2a91c0
  althing leases --confirm off

A lost point counts as still running. Make sure that it has ended before you clear it: your member
then signs that it has stopped."
))]
pub struct LeasesArgs {
    /// Declare a lost point or another installation of this member gone: its id, or `lost` for all lost points.
    #[arg(long, value_name = "ID")]
    clear: Option<String>,
    /// Whether this installation confirms stops to the other members. The setting is saved. [default: on]
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    confirm: Option<bool>,
}

#[derive(Serialize)]
struct LeasesReport {
    leases: Vec<OpenLease>,
    other_installations: Vec<Uuid>,
    confirms: bool,
    cleared: usize,
}

impl CommandReport for LeasesReport {
    const SCHEMA: &'static str = "althing.lease-list/1";

    fn text(&self) -> String {
        let mut text = match self.cleared {
            0 => String::new(),
            count => format!("Cleared {count}.\n"),
        };
        if self.leases.is_empty() {
            text += "No enforcement point holds a lease here.\n";
        }
        text += leases_text(&self.leases, usize::MAX).trim_start();
        for id in &self.other_installations {
            text += &format!("This member's installation {id} has to confirm stops too.\n");
        }
        if !self.confirms {
            text += "Confirmations are off, so the group sees this member as not confirmed.\n";
        }
        text
    }
}

/// The first `most` leases under a heading; nothing if there are none.
pub fn leases_text(leases: &[OpenLease], most: usize) -> String {
    if leases.is_empty() {
        return String::new();
    }
    let mut text = format!("\n{}\n", bold("Running here"));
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
    output.show(&LeasesReport {
        leases: EnforcementPoints::of(node).leases()?,
        other_installations: EnforcementPoints::of(node).other_installations()?,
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
    let mut others = EnforcementPoints::of(node).other_installations()?;
    others.retain(|id| is_meant(&id.to_string()));
    others
        .iter()
        .try_for_each(|id| EnforcementPoints::of(node).retire(*id))?;
    match others.len() + EnforcementPoints::of(node).clear_leases(is_meant)? {
        0 => {
            let message =
                format!("'{wanted}' is the id of no lost point and no other installation");
            Err(CliError::usage("lease.unknown", message).hint(
                "`althing leases` lists them; a point is lost 20 seconds after its last renewal",
            ))
        }
        count => Ok(count),
    }
}
