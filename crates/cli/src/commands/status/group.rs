//! Lays out the status of the whole group for a terminal.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde::Serialize;

use crate::commands::leases::leases_text;
use crate::output::CommandReport;
use crate::style::{bad, bold, dim, escaped, good};
use althing::ProposalId;
use althing::keys::MlDsaVerifier;
use althing::rules::State;
use althing::values::id::NodeId;
use althing::values::time::Timestamp;
use althing_app::status::{Alert, Inquiry, Status, StatusDocument};
use althing_hosting::NodeReport;
use althing_hosting::internal::{ClusterStatus, ConfirmedStop};
use althing_views::model::switch_off::leaves_only_other_uses;
use althing_views::status::{NOTHING_WAITS, StatusItem, StatusSection, StatusSubject, StatusView};
use althing_views::wording::members::confirmations_beside;
use althing_views::wording::names::Names;
use althing_views::{SettledState, View, text};

/// The most items that are printed under one heading.
const SHOWN_ITEMS: usize = 20;

/// Decisions need no action, so fewer of them are printed.
const SHOWN_DECISIONS: usize = 5;

/// The status, and what this command has learned by asking the host or the cluster.
#[derive(Serialize)]
pub(super) struct StatusReport<'a> {
    #[serde(skip)]
    pub(super) inquiry: Inquiry<'a>,
    #[serde(skip)]
    pub(super) status: &'a Status<'a>,
    /// The recent stops that apply to a use which nothing is known to enforce.
    #[serde(skip)]
    pub(super) unenforced: BTreeSet<ProposalId>,
    #[serde(flatten)]
    pub(super) document: StatusDocument<'a>,
    /// The last head that the host signed; `None` if nobody follows the ledger.
    pub(super) seen: Option<SeenHead>,
    /// Why the replica is not up to date, or why its host can't be trusted.
    pub(super) trouble: Option<String>,
    /// On a cluster node that is running.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) cluster: Option<ClusterStatus>,
}

impl CommandReport for StatusReport<'_> {
    const SCHEMA: &'static str = <StatusView as View>::SCHEMA;

    fn text(&self) -> String {
        let Inquiry {
            state,
            names,
            member,
            ..
        } = self.inquiry;
        let alerts = self.status.alerts().into_iter();
        let mut paragraphs =
            Vec::from_iter(alerts.map(|alert| alert_text(alert, state, names, member)));
        if !self.status.needs_attention() {
            paragraphs.push(format!("{NOTHING_WAITS}\n"));
        }
        for section in self.document.sections() {
            paragraphs.push(section_text(&section, state.at));
        }
        let mut text = paragraphs.join("\n");

        text += &confirmations_text(state, names, &self.status.confirmations, &self.unenforced);
        text += &leases_text(&self.document.leases, SHOWN_ITEMS);
        if !self.document.stops.is_empty() {
            text += &format!("\n{}\n", bold("Enforcement"));
        }
        for stop in &self.document.stops {
            text += &format!("  {}: {stop}\n", stop.subject);
        }

        if let Some(seen) = &self.seen {
            text += &format!("\n{}\n", dim(&seen.text()));
        }
        if let Some(ClusterStatus { height, quorum, .. }) = &self.cluster {
            text += &(dim(&format!("cluster at height {height}: {quorum}")) + "\n");
        }
        text + &peers_text(&self.status.node)
    }
}

pub(super) fn alert_text(
    alert: Alert<'_>,
    state: &State,
    names: &Names<'_>,
    reader: Option<NodeId>,
) -> String {
    let label = match alert {
        Alert::Kept(..) => bold(alert.label()),
        _ => bad(alert.label()),
    };
    format!(
        "{label} {}\n",
        escaped(&alert.sentence(state, names, reader))
    )
}

fn section_text(section: &StatusSection, now: Timestamp) -> String {
    let (most, lister) = match section.title {
        StatusSection::DECIDED => (SHOWN_DECISIONS, "`althing proposal list`"),
        _ => (SHOWN_ITEMS, "--json"),
    };

    let mut text = bold(section.title) + "\n";
    text.extend(
        section
            .items
            .iter()
            .take(most)
            .map(|shown| item(shown, now)),
    );
    if section.items.len() > most {
        text += &format!(
            "  and {} more; {lister} lists all\n",
            section.items.len() - most
        );
    }
    text
}

/// A head, and who has signed it.
#[derive(Serialize)]
pub(super) struct SeenHead {
    entries: u64,
    signed_at: Option<Timestamp>,
    members: Vec<String>,
    of: usize,
    /// True if members with more than half of the weight have.
    is_settled: bool,
}

impl SeenHead {
    pub(super) fn of(state: &State, checkpoint: &althing::Checkpoint) -> Option<Self> {
        let members = state.head_signers();
        let endorsement = checkpoint.endorsement(&members, &MlDsaVerifier).ok()?;
        let signers = endorsement.signers.iter();
        Some(Self {
            entries: checkpoint.head().tree.size,
            signed_at: signers
                .clone()
                .map(|it| it.1)
                .max()
                .and_then(|it| Timestamp::from_micros(it * 1_000_000)),
            members: signers
                .map(|(node, _)| state.members.name_of(*node))
                .collect(),
            of: members.len(),
            is_settled: endorsement.is_settled(),
        })
    }

    fn text(&self) -> String {
        let at = self
            .signed_at
            .map_or_else(String::new, |at| format!(", on {} UTC", text::time(at)));
        let settled = if self.is_settled {
            ""
        } else {
            ", half of the weight or less"
        };
        let (entries, seen, of) = (self.entries, self.members.len(), self.of);
        format!("entry {entries}, seen by {seen} of {of} members{settled}{at}")
    }
}

/// A stop that has not taken effect everywhere is never pushed out by newer ones that have.
pub(super) fn confirmations_text(
    state: &SettledState<'_>,
    names: &Names<'_>,
    stops: &[ConfirmedStop],
    unenforced: &BTreeSet<ProposalId>,
) -> String {
    let mut stops = Vec::from_iter(stops);
    stops.sort_by_key(|stop| Reverse(stop.members.0.iter().map(|member| member.outcome).max()));
    let lines = stops.iter().take(SHOWN_ITEMS).filter_map(|stop| {
        let ConfirmedStop { subject, cause, .. } = stop;
        let is_unenforced = unenforced.contains(&stop.proposal);
        let sentence = if is_unenforced {
            escaped(&confirmations_beside(names, &stop.members, true)?)
        } else {
            stop.sentence.clone()
        };

        let (at, id) = (text::time(stop.decided_at), stop.proposal.short());
        let paint = if stop.members.is_complete() && !is_unenforced {
            good
        } else if stop.members.needs_attention() {
            bad
        } else {
            dim
        };
        let mut line = format!(
            "  {subject}, {cause} {at} UTC ({id}): {}\n",
            paint(&sentence)
        );
        if !stop.remaining_grants.is_empty() {
            let grants: Vec<_> = stop.remaining_grants.iter().map(|id| id.short()).collect();
            let what =
                if leaves_only_other_uses(state, names, stop.proposal, &stop.remaining_grants) {
                    "Another use of it"
                } else {
                    "It"
                };
            line += &format!(
                "    {what} is allowed now within the scope of grant {}.\n",
                grants.join(", ")
            );
        }
        Some(line)
    });
    match lines.collect::<String>() {
        lines if lines.is_empty() => lines,
        lines => format!("\n{}\n{lines}", bold("Stops across the group")),
    }
}

fn peers_text(node: &NodeReport) -> String {
    let mut lines = Vec::new();
    if let Some(reach) = &node.reach {
        let (reached, all) = (
            reach.reached.len(),
            reach.reached.len() + reach.not_reached.len(),
        );
        let mut line = format!(
            "without the host, a stop would reach {reached} of the {all} remaining members"
        );
        if !reach.not_reached.is_empty() {
            line += &format!(", not {}", reach.not_reached.join(", "));
        }
        // A member whose server has failed is a peer already.
        if reach.not_reached.len() > reach.problems.len() {
            line += "; `althing serve --url URL` makes a member a peer";
        }
        lines.push(line);
        lines.extend(reach.problems.iter().cloned());
    }
    if !node.outdated_replicas.is_empty() {
        lines.push(format!(
            "may need an upgrade: {}",
            node.outdated_replicas.join(", ")
        ));
    }
    lines
        .iter()
        .map(|line| dim(&escaped(line)) + "\n")
        .collect()
}

fn item(item: &StatusItem, now: Timestamp) -> String {
    let id = match &item.subject {
        StatusSubject::Proposal(id) | StatusSubject::Grant(id) => id.short(),
        StatusSubject::Evidence(seq) => format!("entry {seq}"),
        StatusSubject::Uses(kind, _) => kind.to_string(),
    };
    let note = Some(item.note(now)).filter(|it| !it.is_empty());
    let note = note.map_or_else(|| id.clone(), |note| format!("{id}: {note}"));
    let note = dim(&escaped(&note));
    format!("  {}\n  {note}\n", escaped(&item.sentence))
}
