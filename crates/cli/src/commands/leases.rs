//! `althing leases`: list this installation's enforcement points, and let the operator clear those that are gone.

use clap::Args;
use clap::builder::BoolishValueParser;
use serde::Serialize;
use uuid::Uuid;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::Subject;
use althing_app::situation::Situation;
use althing_app::status::cause_of_wait;
use althing_app::status::dismiss_outages;
use althing_hosting::Node;
use althing_hosting::internal::{
    EnforcementPoints, Lease, OpenLease, OtherMachine, Point, WaitingWrapper,
};
use althing_views::layout::{self, Column, Table, Text, dim, escaped, plural};
use althing_views::wording::names::Names;

#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing leases
  althing leases --clear 3f2a91c0
  althing leases --confirm off

A silent lease expires by itself after its term. One without a term may still be running, and so
may a machine that has not reported.
Make sure that it has ended before you clear it: your member then signs that it has stopped."
))]
pub struct LeasesArgs {
    /// Declare a lost point or another machine of this member gone, or work that is down no longer needed: its id, or
    /// `lost` for all lost points.
    #[arg(long, value_name = "ID")]
    clear: Option<String>,
    /// Whether this installation confirms stops to the other members. The setting is saved. [default: on]
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    confirm: Option<bool>,
}

#[derive(Serialize)]
struct LeasesReport {
    leases: Vec<OpenLease>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    waiting_wrappers: Vec<WaitingWrapper>,
    /// The id under which the member's other machines list this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    this_machine: Option<Uuid>,
    machines: Vec<OtherMachine>,
    /// The ids of the `machines` that have the member's machine key, and so sign their own confirmations.
    other_installations: Vec<Uuid>,
    confirms: bool,
    cleared: usize,
}

impl CommandReport for LeasesReport {
    const SCHEMA: &'static str = "althing.lease-list/1";

    fn text(&self) -> String {
        let mut text = Text::new();
        if self.cleared > 0 {
            text.line(format!(
                "Cleared {}. This member now signs, on your word, that nothing runs there.",
                self.cleared
            ));
        }
        if self.leases.is_empty() {
            text.line("No model or agent is running under Althing here.");
        }

        text.table(table(&self.leases));
        text.append(advice_on_lost(&self.leases));
        text.append(waiting(&self.waiting_wrappers));

        if let Some(id) = self.this_machine {
            text.gap()
                .line(format!("This machine's id is {:.8}.", id.to_string()));
        }
        text.append(other_machines(&self.machines));
        if !self.confirms {
            text.gap()
                .warning("Confirmations are off, so the group sees this member as not confirmed.");
        }
        text.to_string()
    }
}

fn table(leases: &[OpenLease]) -> Table {
    let mut table = Table::new([
        Column::fixed("lease"),
        Column::fixed("running"),
        Column::fixed("by"),
        Column::fixed("machine"),
        Column::fixed("grant"),
        Column::wrapped("status"),
        Column::wrapped("context"),
    ]);

    for lease in leases {
        table.row([
            dim(&lease.id),
            layout::bare_name(&lease.subject),
            format!("{:?}", lease.point).to_lowercase(),
            escaped(&lease.machine),
            lease.grant.map(|grant| grant.short()).unwrap_or_default(),
            silence(lease).unwrap_or_else(|| format!("since {}", layout::time(lease.started_at))),
            layout::context(&Lease::context_from(&lease.context)),
        ]);
    }
    table
}

/// When a lost lease was last renewed, and when it expires.
fn silence(lease: &OpenLease) -> Option<String> {
    let lost = format!("lost contact at {}", layout::time(lease.lost_since?));
    Some(match lease.expires_at {
        Some(at) => format!("{lost}, expires at {}", layout::time(at)),
        None => lost,
    })
}

fn advice_on_lost(leases: &[OpenLease]) -> Text {
    let mut text = Text::new();
    let is_log = |lease: &OpenLease| lease.point == Point::Log;
    if leases.iter().any(|it| it.needs_operator() && !is_log(it)) {
        text.warning(
            "A lost lease may still have work running, such as a container whose client was ended. Once you know \
             that it has ended, run `althing leases --clear ID`. A stop that a cleared lease spans can't have a \
             complete receipt. If it is a replica's, run `althing status` there instead.",
        );
    }
    if leases.iter().any(is_log) {
        text.warning(
            "An imported log shows calls after a stop. Switch that system off, and clear its lease once the log has \
             been quiet for a minute. The stop then rests on your word, so its receipt is never complete. If the log is \
             wrong, use `althing records retract` instead.",
        );
    }
    text
}

fn waiting(wrappers: &[WaitingWrapper]) -> Text {
    let mut text = Text::new();
    if wrappers.is_empty() {
        return text;
    }

    let mut items = Text::new();
    for wrapper in wrappers {
        items.line(format!(
            "{} on {} since {}, because {}.",
            layout::bare_name(&wrapper.subject),
            escaped(&wrapper.machine),
            layout::time(wrapper.since),
            escaped(&cause_of_wait(wrapper))
        ));
    }
    text.gap().heading("Waiting to start").indented(items);
    text
}

fn other_machines(machines: &[OtherMachine]) -> Text {
    let mut text = Text::new();
    if machines.is_empty() {
        return text;
    }

    text.heading("This member's other machines, which have to report on each stop");
    for machine in machines {
        let kind = if machine.is_database {
            "the machines on PostgreSQL"
        } else if machine.signs {
            "installation"
        } else if machine.outdated_version.is_some() {
            "replica or wrapper"
        } else {
            "replica"
        };
        let mut line = kind.to_owned();
        if let Some(name) = &machine.name {
            line += &format!(" on {}", escaped(name));
        }
        if let Some(token) = &machine.token {
            line += &format!(", token {}", escaped(token));
        }
        if let Some(version) = &machine.outdated_version {
            line += &format!(", version {}", escaped(version));
        }
        if let Some(at) = machine.last_signed_at {
            line += &format!(", last signed on {}", layout::time(at));
        }
        if machine.is_database {
            line += ": they never report";
        } else if !machine.unreported.is_empty() {
            line += &format!(
                ": has not reported on {}",
                plural(machine.unreported.len(), "stop")
            );
        }
        let id = format!("{:.8}", machine.id.to_string());
        text.hanging(format!("  {}  ", dim(&id)), Text::of(line));
    }

    if let Some(database) = machines.iter().find(|machine| machine.is_database) {
        text.warning(format!(
            "This member can't confirm a stop while machines may read its PostgreSQL database. Once none does any \
             more, run `althing leases --clear {:.8}` here.",
            database.id.to_string()
        ));
    }
    if machines.iter().any(|it| it.outdated_version.is_some()) {
        text.warning(
            "Upgrade required: this member confirms no stop while a machine of an old version is listed. Upgrade it, \
             and restart its server and wrappers. A replica then reports by itself. Remove a wrapper's entry with \
             `althing leases --clear ID`.",
        );
    }
    text.append(advice_on_overdue(machines));
    text
}

fn advice_on_overdue(machines: &[OtherMachine]) -> Text {
    let mut text = Text::new();
    let can_report = |machine: &&OtherMachine| machine.outdated_version.is_none();
    let mut overdue = Vec::from_iter(machines.iter().filter(can_report));
    overdue.retain(|machine| machine.is_overdue());
    if overdue.is_empty() {
        return text;
    }

    let mut advice = vec!["Run `althing status` on each machine that has not reported."];
    if overdue.iter().any(|machine| machine.signs) {
        advice.push(
            "An installation needs the member's current machine key to report: if the key has changed, copy the new \
             one into `machines` in its key directory.",
        );
    }
    if overdue.iter().any(|machine| !machine.signs) {
        advice.push(
            "A replica needs a valid token to report: if its token was revoked or has expired, give it a new one with \
             `althing join URL --token-file FILE`.",
        );
    }
    advice.push(
        "Only if a machine is gone, with everything that it ran, run `althing leases --clear ID` here.",
    );
    text.warning(advice.join(" "));
    text
}

/// The first `most` leases, as a section of `althing status`. The name of `subject` is left out of its own leases.
pub fn running_here(
    names: &Names<'_>,
    leases: &[OpenLease],
    most: usize,
    subject: Option<&Subject>,
) -> Text {
    let mut text = Text::new();
    if leases.is_empty() {
        return text;
    }

    let mut items = Text::new();
    for lease in leases.iter().take(most) {
        let mut line = String::new();
        if subject != Some(&lease.subject) {
            line += &format!("{} ", layout::bare_name(&lease.subject));
        }
        let place = match lease.point {
            Point::Log => "in an imported log".to_owned(),
            _ => format!("on {}", escaped(&lease.machine)),
        };
        line += &format!("{place} since {}", layout::time(lease.started_at));
        if !lease.context.is_empty() {
            line += &format!(
                ", with {}",
                layout::context(&Lease::context_from(&lease.context))
            );
        }
        // A lease moves to any newer grant that allows it, so that grant may be for more files than these.
        if let Some(grant) = lease.grant.and_then(|id| names.state().grants.get(id))
            && grant.terms.scope.artifact_digests().len() == 1
        {
            line += &names.label(&grant.terms).name_in_brackets();
        }
        if let Some(silence) = silence(lease) {
            line += &format!(". Lease {} {silence}", lease.id);
        }
        items.line(line);
    }
    if let more @ 1.. = leases.len().saturating_sub(most) {
        items.line(format!("and {more} more; `althing leases` lists all"));
    }
    items.append(advice_on_lost(leases));

    let heading = match leases.iter().any(|lease| lease.lost) {
        true => "Running or out of contact here",
        false => "Running here",
    };
    text.heading(heading).indented(items);
    text
}

pub fn run(
    args: &LeasesArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    // Leases are local files, so they can be listed while the database is down.
    if let Some(outage) = session.fetch_database_if_reachable()? {
        session.warn(&format!("{}; using the local cache", escaped(&outage)));
    }

    let node = session.node()?;
    if let Some(is_on) = args.confirm {
        session.expect_online()?;
        EnforcementPoints::of(node).set_confirming(is_on)?;
    }

    let mut cleared = 0;
    if let Some(id) = &args.clear {
        session.expect_online()?;
        let authorizer = node.authorizer()?;
        if dismiss_outages(&Situation::now(node, &authorizer), |whole| {
            is_meant(id, whole)
        })? {
            output.note("That work is no longer reported as down.");
        } else {
            // After a restore, the original installation is listed as another machine only once this one has confirmed
            // stops.
            cleared = clear(session.confirming_node()?, id)?;
        }
    }

    session.confirming_node()?;
    let machines = EnforcementPoints::of(node).other_machines()?;
    let installations = machines.iter().filter(|machine| machine.signs);
    output.show(&LeasesReport {
        leases: EnforcementPoints::of(node).leases()?,
        waiting_wrappers: EnforcementPoints::of(node).waiting()?,
        this_machine: EnforcementPoints::of(node).own_id(),
        other_installations: installations.map(|machine| machine.id).collect(),
        machines,
        confirms: EnforcementPoints::of(node).is_confirming(),
        cleared,
    })?;
    Ok(ExitReason::Ok)
}

fn is_meant(wanted: &str, id: &str) -> bool {
    wanted.len() >= 8 && id.starts_with(wanted)
}

fn clear(node: &Node, wanted: &str) -> Result<usize, CliError> {
    if wanted == "lost" {
        return Ok(EnforcementPoints::of(node).clear_leases(|_| true)?);
    }

    let is_meant = |id: &str| is_meant(wanted, id);
    let mut others = EnforcementPoints::of(node).other_machines()?;
    others.retain(|machine| is_meant(&machine.id.to_string()));
    for machine in &others {
        EnforcementPoints::of(node).retire(machine.id)?;
    }

    match others.len() + EnforcementPoints::of(node).clear_leases(is_meant)? {
        0 => {
            let message =
                format!("'{wanted}' is the id of no lost point, no other machine and no outage");
            Err(CliError::usage("lease.unknown", message).hint(
                "`althing leases` lists them; a point is lost 20 seconds after its last renewal, and a log a minute after its last call",
            ))
        }
        count => Ok(count),
    }
}
