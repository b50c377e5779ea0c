//! `althing status`: what waits for somebody, and what was decided since one looked.

use std::cmp::Reverse;

use clap::Args;
use serde::Serialize;

use super::leases::leases_text;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::resolve;
use crate::session::CliSession;
use crate::style::{bad, bold, dim, escaped, good};
use althing::authorization::{Authorizer, Block, DroppedDecision, Health, PinnedHead, Role};
use althing::keys::MlDsaVerifier;
use althing::ledger::Moment;
use althing::receipts::confirmation::Outcome;
use althing::records::UseCounts;
use althing::rules::statements::id_of;
use althing::rules::{Command, State};
use althing::values::id::NodeId;
use althing::values::time::Timestamp;
use althing_hosting::internal::{
    ClusterRole, ClusterStatus, ConfirmedStop, EnforcementPoints, OpenLease, Plans, Replication,
};
use althing_hosting::{Node, SentStatement};
use althing_hosting::{NodeReport, StopState};
use althing_server::invitations::Invitations;
use althing_views::model::notices::Notice;
use althing_views::model::timeline::Timeline;
use althing_views::moment::MomentViews as _;
use althing_views::status::{NOTHING_WAITS, StatusItem, StatusSection, StatusSubject, StatusView};
use althing_views::stops::StopReport;
use althing_views::uses::UnjudgedCalls;
use althing_views::{View, text};

/// Arguments of `status`.
#[derive(Debug, Args)]
#[command(after_long_help = help!("  althing status\n  althing status --as clinic"))]
pub struct StatusArgs {
    /// A member: its name or id. [default: the one whose key is yours]
    #[arg(long = "as", value_name = "MEMBER")]
    member: Option<String>,
}

/// Everything that waits for somebody, and how far the ledger is known to others.
#[derive(Serialize)]
struct StatusReport {
    #[serde(flatten)]
    status: StatusView,
    /// The last head that the host signed; none where nobody follows the ledger.
    seen: Option<SeenHead>,
    /// Why the replica is not up to date, or why its host can't be trusted.
    trouble: Option<String>,
    /// Statements that were sent in time and are not recorded.
    missing: Vec<String>,
    /// Statements that are signed, and sent as soon as the host answers.
    kept: Vec<String>,
    #[serde(flatten)]
    node: NodeReport,
    health: Health,
    blocks: Vec<Block>,
    dropped: Vec<DroppedDecision>,
    stops: Vec<StopReport>,
    confirmations: Vec<ConfirmedStop>,
    leases: Vec<OpenLease>,
    notices: Vec<Notice>,
    unjudged: Vec<UnjudgedCalls>,
    /// On a cluster node that is running.
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster: Option<ClusterStatus>,
    #[serde(skip)]
    sections: Vec<StatusSection>,
}

/// A head, and who has signed it.
#[derive(Serialize)]
struct SeenHead {
    entries: u64,
    signed_at: Option<Timestamp>,
    members: Vec<String>,
    of: usize,
    /// True if members with more than half of the weight have.
    is_settled: bool,
}

impl StatusReport {
    fn of(
        status: StatusView,
        settled: &State,
        stops: Vec<StopReport>,
        authorizer: &Authorizer,
        node: NodeReport,
        session: &CliSession,
    ) -> Self {
        let trouble = session.trouble();
        let state = &authorizer.view().state;
        let said: Vec<String> = node
            .outbox
            .iter()
            .map(|sent| statement(sent, state))
            .collect();
        let is_waiting = node.awaits_replicas || authorizer.health().role() == Role::ClusterNode;
        let (kept, missing) = if trouble.is_some() || session.is_offline() || is_waiting {
            (said, Vec::new())
        } else {
            (Vec::new(), said)
        };
        let names = Invitations::new(session.ledger_dir(), settled, status.at).names();
        Self {
            sections: status.sections_in(settled, &names),
            notices: Timeline::for_notices(settled, status.at).worded_notices(&names),
            status,
            seen: node
                .checkpoint
                .as_ref()
                .and_then(|signed| SeenHead::of(state, signed)),
            trouble,
            missing,
            kept,
            node,
            health: authorizer.health(),
            blocks: authorizer.blocks().to_vec(),
            dropped: authorizer.dropped(),
            stops,
            confirmations: Vec::new(),
            leases: Vec::new(),
            unjudged: Vec::new(),
            cluster: None,
        }
    }

    /// What makes this installation answer differently from the rest of the group.
    fn local_text(&self) -> String {
        let health = self.health.warning().map(|warning| {
            let hint = self
                .health
                .problem()
                .map(|problem| format!(" What to do: {}.", problem.hint()));
            ("WARNING:", warning + &hint.unwrap_or_default())
        });
        let blocks = self.blocks.iter().map(|block| {
            let unnamed = || format!("the subject with the SHA-256 {}", block.digest);
            let subject = block
                .subject
                .as_ref()
                .map_or_else(unnamed, ToString::to_string);
            let since = block
                .since
                .map(|at| format!(", by {} since {} UTC", block.by, text::time(at)));
            (
                "BLOCKED:",
                format!("{subject}{}. {}", since.unwrap_or_default(), block.reason),
            )
        });
        let dropped = self.dropped.iter().map(|dropped| {
            let (target, reason, id) = (&dropped.target, dropped.reason, dropped.proposal.short());
            let text = format!(
                "{target} was {reason}, but a failover dropped that decision. It still applies here: have the group \
                 decide it again, or run `althing unblock --dropped {id}`."
            );
            ("DROPPED:", text)
        });
        let lines = health.into_iter().chain(blocks).chain(dropped);
        lines
            .map(|(label, text)| format!("{} {}\n\n", bad(label), escaped(text.trim_end())))
            .collect()
    }
}

fn statement(sent: &SentStatement, state: &State) -> String {
    let what = match &sent.command {
        Command::Vote(ballot) => {
            let ballot = ballot.content();
            let id = id_of(&ballot.proposal);
            format!("your vote on {}: {}", id.short(), ballot.decision)
        }
        Command::Propose(signed) => state.preview(&signed.content().action).sentence,
        _ => "a statement of yours".to_owned(),
    };
    format!("{what} (signed on {} UTC)", text::time(sent.sent_at))
}

impl SeenHead {
    fn of(state: &State, checkpoint: &althing::Checkpoint) -> Option<Self> {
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

impl CommandReport for StatusReport {
    const SCHEMA: &'static str = <StatusView as View>::SCHEMA;

    fn text(&self) -> String {
        let mut text = self.local_text() + &pending_text(&self.node);
        for missing in &self.missing {
            text += &format!(
                "{} {}. The host's ledger does not show it.\n\n",
                bad("MISSING:"),
                escaped(missing)
            );
        }
        for dropped in &self.node.dropped_statements {
            text += &format!("{} {}.\n\n", bad("DROPPED:"), escaped(dropped));
        }
        let once = match self.health.role() {
            Role::ClusterNode => "the cluster has its quorum",
            _ => "the host is reachable",
        };
        for kept in &self.kept {
            let kept = escaped(kept);
            text += &format!("{} {kept}. It will be sent when {once}.\n\n", bold("Kept:"));
        }
        let is_calm = self.node.pending_stops.is_empty()
            && self.node.dropped_statements.is_empty()
            && self.missing.is_empty()
            && self.health.warning().is_none()
            && !self
                .confirmations
                .iter()
                .any(ConfirmedStop::is_still_running);
        if is_calm || !self.sections.is_empty() {
            text += &waiting(&self.sections, self.status.at);
        }
        text += &confirmations_text(&self.confirmations);
        text += &leases_text(&self.leases, SHOWN_ITEMS);
        if !self.stops.is_empty() {
            text += &format!("\n{}\n", bold("Enforcement"));
        }
        for stop in &self.stops {
            text += &format!("  {}: {stop}\n", stop.subject);
        }
        if let Some(seen) = &self.seen {
            text += &format!("\n{}\n", dim(&seen.text()));
        }
        if let Some(ClusterStatus { height, quorum, .. }) = &self.cluster {
            text += &(dim(&format!("cluster at height {height}: {quorum}")) + "\n");
        }
        text += &peers_text(&self.node);
        text
    }
}

/// The most items that are printed under one heading.
const SHOWN_ITEMS: usize = 20;

/// What is signed, or due, and not recorded.
fn pending_text(node: &NodeReport) -> String {
    let stops = node.pending_stops.iter().map(|stop| {
        let label = if stop.state == StopState::Collecting {
            "STOP PROPOSED:"
        } else {
            "STOPPED:"
        };
        (
            label,
            format!(
                "{} of {} ({}). {stop}",
                stop.kind,
                stop.subject,
                stop.proposal.short()
            ),
        )
    });
    let evidence = node.kept_evidence.iter().map(|kept| {
        (
            "Kept:",
            format!("{kept}. It enters the ledger as soon as the rules allow."),
        )
    });
    let waiting = node.awaits_replicas.then(|| {
        let text = "a vote has ended, and replicas may hold ballots for it. `althing serve` collects them; `althing host \
                    confirm-time` ends the wait.";
        ("WAITING:", text.to_owned())
    });
    let lines = stops.chain(evidence).chain(waiting);
    lines
        .map(|(label, text)| format!("{} {}\n\n", bad(label), escaped(&text)))
        .collect()
}

/// What to do if this installation's member is not confirmed because of another of its installations.
fn confirmation_hint(node: &Node, state: &State, stops: &[ConfirmedStop]) -> Option<&'static str> {
    let name = state.members.name_of(node.own_member(state)?).to_string();
    let mut silent = stops
        .iter()
        .flat_map(|stop| stop.members.with(Outcome::Unconfirmed));
    (silent.any(|member| member.member == name) && !EnforcementPoints::of(node).other_installations().ok()?.is_empty())
        .then_some("this member's other installations have to confirm too; `althing leases` lists them, and `--clear` retires one that is gone")
}

/// A stop that has not taken effect everywhere is never pushed out by newer ones that have.
fn confirmations_text(stops: &[ConfirmedStop]) -> String {
    let mut stops = Vec::from_iter(stops);
    stops.sort_by_key(|stop| Reverse(stop.members.0.iter().map(|member| member.outcome).max()));
    let lines = stops.iter().take(SHOWN_ITEMS).map(|stop| {
        let ConfirmedStop {
            subject,
            cause,
            sentence,
            ..
        } = stop;
        let (at, id) = (text::time(stop.decided_at), stop.proposal.short());
        let paint = if stop.members.is_complete() {
            good
        } else if stop.members.needs_attention() {
            bad
        } else {
            dim
        };
        let mut line = format!(
            "  {subject}, {cause} {at} UTC ({id}): {}\n",
            paint(sentence)
        );
        if !stop.remaining_grants.is_empty() {
            let grants: Vec<_> = stop.remaining_grants.iter().map(|id| id.short()).collect();
            line += &format!("    It is allowed now, by grant {}.\n", grants.join(", "));
        }
        line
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
            line += &format!(
                ", not {}; `althing serve --url URL` makes a member a peer, unless the host still runs 0.1.0",
                reach.not_reached.join(", ")
            );
        }
        lines.push(line);
        lines.extend(reach.problems.iter().cloned());
    }
    if !node.outdated_replicas.is_empty() {
        lines.push(format!(
            "outdated, so please upgrade: {}",
            node.outdated_replicas.join(", ")
        ));
    }
    lines
        .iter()
        .map(|line| dim(&escaped(line)) + "\n")
        .collect()
}

/// Everything that waits for somebody.
fn waiting(sections: &[StatusSection], now: Timestamp) -> String {
    let sections: Vec<String> = sections
        .iter()
        .map(|it| {
            let items = it
                .items
                .iter()
                .take(SHOWN_ITEMS)
                .map(|item| self::item(item, now));
            let more = (it.items.len() > SHOWN_ITEMS).then(|| {
                format!(
                    "  and {} more; --json lists all\n",
                    it.items.len() - SHOWN_ITEMS
                )
            });
            format!(
                "{}\n{}",
                bold(it.title),
                items.chain(more).collect::<String>()
            )
        })
        .collect();
    if sections.is_empty() {
        return format!("{NOTHING_WAITS}\n");
    }
    sections.join("\n")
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

/// Runs `althing status`.
pub fn run(
    status: &StatusArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let node = session
        .confirming_node()
        .map_err(|error| with_blocks(error, session))?;
    session.compare_published()?;
    if !session.is_offline() {
        super::stop::approve_identical_unasked(session)?;
    }
    let authorizer = node.authorizer()?;
    let found = Moment::of(authorizer.clone());
    let member = match &status.member {
        Some(text) => Some(resolve::member(&found.state, text)?),
        None => own(&found.state, session)?,
    };
    // After a failover, the same number may be another entry.
    let since = session.memory().looked_at(found.state.ledger).map(|seen| {
        match Replication::of(node).has_entry(seen) {
            Ok(true) => seen.seq,
            _ => Replication::of(node)
                .last_shared_entry()
                .unwrap_or(0)
                .min(seen.seq),
        }
    });
    let mut uses = UseCounts::default();
    let uses = uses.update(session.ledger_dir(), found.at).map(|()| uses);
    let settled = found.settled();
    let status = StatusView::of(&settled, member, since).with_uses(&settled, uses.as_ref());
    let unjudged = Vec::from_iter(
        uses.iter()
            .flat_map(|uses| UnjudgedCalls::all(found.at, uses)),
    );
    let mut stops = uses.map_or_else(|_| Vec::new(), |uses| StopReport::all(&settled, &uses));
    stops.retain(|stop| stop.is_current(&authorizer));
    let mut report = StatusReport::of(
        status,
        &settled,
        stops,
        &authorizer,
        node.report()?,
        session,
    );
    report.sections.extend(UnjudgedCalls::section(&unjudged));
    report.unjudged = unjudged;
    let leases = EnforcementPoints::of(node)
        .leases()
        .inspect_err(|error| session.warn(&escaped(&error.to_string())));
    let confirmations = EnforcementPoints::of(node).recent_stops(&authorizer);
    let hint = confirmation_hint(node, authorizer.state(), &confirmations);
    let cluster = (ClusterRole::of(node).cluster_status().transpose())
        .inspect_err(|error| session.warn(&escaped(&error.to_string())));
    output.show(&StatusReport {
        cluster: cluster.unwrap_or_default(),
        confirmations,
        leases: leases.unwrap_or_default(),
        ..report
    })?;
    hint.inspect(|hint| output.note(hint));
    for id in member
        .into_iter()
        .flat_map(|member| Plans::of(node).unsigned_stops(member))
    {
        let id = id.short();
        output.note(&format!(
            "{id} is identical to a stop that you approved: run `althing vote {id} approve`"
        ));
    }
    if !session.is_offline() {
        let state = &found.state;
        session.memory().note_look(&PinnedHead::new(
            state.ledger,
            found.head,
            state.term,
            found.at,
        ));
    }
    Ok(ExitReason::Ok)
}

/// Blocks hold even while the ledger can't be read, so the operator has to see them.
fn with_blocks(mut error: CliError, session: &CliSession) -> CliError {
    for block in althing::authorization::Installation::at(session.ledger_dir())
        .blocks()
        .unwrap_or_default()
    {
        let subject = block
            .subject
            .map_or_else(|| block.digest.to_string(), |subject| subject.to_string());
        error.causes.push(format!("{subject} stays blocked here"));
    }
    error
}

/// The member whose voting key is in the key directory; `None` where there are several, or none.
fn own(state: &State, session: &CliSession) -> Result<Option<NodeId>, CliError> {
    let keys = session.keys().list()?;
    let members = keys
        .iter()
        .filter_map(|key| state.members.with_key(&key.export.key));
    let mut members: Vec<NodeId> = members.map(|(node, _)| node).collect();
    let only = members.pop();
    Ok(only.filter(|_| members.is_empty()))
}
