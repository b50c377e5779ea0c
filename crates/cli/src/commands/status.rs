//! `althing status`: what needs attention, and what was decided since the user last looked.

mod group;
mod items;
mod lists;
mod seen_head;
mod subject;

use std::collections::BTreeMap;

use clap::Args;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::CliOutput;
use crate::resolve;
use crate::session::CliSession;
use althing::SubjectName;
use althing::authorization::{Fault, PinnedHead};
use althing::keys::StoredSecret;
use althing::rules::State;
use althing::values::id::NodeId;
use althing_app::Access;
use althing_app::situation::Situation;
use althing_app::status::{Alert, Inquiry, Status};
use althing_hosting::internal::{ClusterRole, EnforcementPoints, Plans, Replication, codes};
use althing_server::tokens::TokenFile;
use althing_views::layout::{self, escaped};
use althing_views::wording::vocabulary::Vocabulary;
use group::StatusReport;
use seen_head::SeenHead;

const NO_VOTING_KEY: &str = "You can't vote here, because no member's voting key is on this machine. Sign where your key \
    is. If it is lost, make a new one, and run `althing key claim NAME --for MEMBER`.";

const EXPORT: &str =
    "This is an export. It is never updated, and members sign on their own machines.";

/// Why a restarted host does not record an anchor at once.
pub(super) const ANCHOR_WAIT: &str = "the host takes anchors once every member's server or `althing status` has \
                                      reported to it, after the next vote, or after a day";

/// Arguments of `status`.
#[derive(Debug, Args)]
#[command(after_long_help = help!("  althing status\n  althing status triage\n  althing status --as clinic"))]
pub struct StatusArgs {
    /// Show one model or agent: its grants, freezes, open votes and next change.
    #[arg(value_parser = crate::resolve::shown_name)]
    name: Option<SubjectName>,
    /// A member: its name or id. [default: the one whose key is yours]
    #[arg(long = "as", value_name = "MEMBER")]
    member: Option<String>,
}

/// Runs `althing status`.
pub fn run(
    status: &StatusArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    if status.name.is_none() && !output.is_json() {
        session.leave_trouble_to_report();
    }
    // Go on if the database can't be read: the status shows that as part of the installation's health.
    let node = session
        .fetch_database_if_reachable()
        .and_then(|_| session.confirming_node())
        .map_err(|error| with_blocks(error, session))?;
    session.compare_published()?;
    if !session.is_offline() {
        super::stop::approve_identical_unasked(session)?;
    }
    let authorizer = node.authorizer()?;
    let mut situation = Situation::now(node, &authorizer);
    // JSON output keeps the server's wording.
    if !output.is_json() {
        situation = situation.for_terminal().with_shared_use();
    }

    let mut asked = None;
    if let Some(name) = &status.name {
        let (kind, subject) = resolve::subject(&situation.state, name).or_else(|error| {
            name.resolve_among(|subject| situation.is_blocked_or_refused(subject))?
                .ok_or(error)
        })?;
        situation = situation.about(&subject);
        asked = Some((kind, subject));
    }

    let view = authorizer.view();
    let member = match (&status.name, &status.member) {
        (Some(_), _) => None,
        (None, Some(text)) => Some(reader(authorizer.state(), text, session)?),
        (None, None) => match voters_here(authorizer.state(), session)?[..] {
            [only] => Some(only),
            _ => None,
        },
    };
    let trouble = session.trouble();
    let inquiry = Inquiry {
        vocabulary: match output.is_json() {
            true => Vocabulary::Ledger,
            false => Vocabulary::Board(&situation.names),
        },
        member,
        access: Access::Own,
        credentials: TokenFile::of_ledger(session.ledger_dir()).credentials(session.now()),
        state_directory: session.memory().dir(),
        is_out_of_touch: trouble.is_some() || session.is_offline(),
    };
    let status = Status::of(&situation, inquiry)?;
    if let Some((kind, subject)) = asked {
        return subject::run(kind, &subject, &status, session, output);
    }

    // After a failover, the sequence number that the user last saw may belong to a different entry.
    let since = session.memory().looked_at(view.state.ledger).map(|seen| {
        match Replication::of(node).has_entry(seen) {
            Ok(true) => seen.seq,
            _ => Replication::of(node)
                .last_shared_entry()
                .unwrap_or(0)
                .min(seen.seq),
        }
    });

    let leases = EnforcementPoints::of(node)
        .leases()
        .inspect_err(|error| session.warn(&escaped(&error.to_string())))
        .unwrap_or_default();
    let cluster = (ClusterRole::of(node).cluster_status().transpose())
        .inspect_err(|error| session.warn(&escaped(&error.to_string())));
    let mut not_reached = BTreeMap::new();
    for stop in &status.node.pending_stops {
        let members = Replication::of(node).not_reached(&status.node, stop)?;
        not_reached.insert(stop.proposal, members);
    }
    let checkpoint = status.node.checkpoint.as_ref();
    output.show(&StatusReport {
        status: &status,
        only_votes: status.member.is_some()
            && EnforcementPoints::of(node).is_unserved_replica()
            && !EnforcementPoints::of(node).has_run_models(),
        unenforced: situation.unenforced_decisions(&status.confirmations),
        last_look: since,
        machine_note: machine_note(&status, session),
        unsigned_stops: Vec::from_iter(
            member
                .into_iter()
                .flat_map(|member| Plans::of(node).unsigned_stops(member)),
        ),
        not_reached,
        document: output
            .is_json()
            .then(|| status.document(since, leases.clone())),
        leases,
        seen: checkpoint.and_then(|signed| SeenHead::of(&view.state, signed)),
        trouble,
        cluster: cluster.unwrap_or_default(),
    })?;

    if !session.is_offline() {
        let state = &view.state;
        session.memory().note_look(&PinnedHead::new(
            state.ledger,
            view.head,
            state.term,
            authorizer.now(),
        ));
    }
    Ok(ExitReason::Ok)
}

/// Adds the local blocks to an error. They apply even while the ledger can't be read, so the operator must see them.
fn with_blocks(mut error: CliError, session: &CliSession) -> CliError {
    for block in althing::authorization::Installation::at(session.ledger_dir())
        .blocks()
        .unwrap_or_default()
    {
        let subject = block
            .subject
            .map_or_else(|| block.digest.to_string(), layout::bare_name);
        error.causes.push(format!("{subject} stays blocked here"));
    }
    error
}

/// The member that `--as` names. Signing commands take a key's name there, so a key's name works here too.
fn reader(state: &State, text: &str, session: &CliSession) -> Result<NodeId, CliError> {
    resolve::member(state, text).or_else(|error| {
        let key = session.keys().public(text).ok();
        let holder = key.and_then(|export| state.members.with_key(&export.key));
        holder.map(|(member, _)| member).ok_or(error)
    })
}

/// The members who can vote with a key in the key directory.
fn voters_here(state: &State, session: &CliSession) -> Result<Vec<NodeId>, CliError> {
    let keys = session.keys();
    let mut voters = Vec::new();
    for key in keys.list()? {
        let Some((member, _)) = state.members.with_key(&key.export.key) else {
            continue;
        };
        if key.secret != StoredSecret::Missing || keys.signer_program(&key.name)?.is_some() {
            voters.push(member);
        }
    }
    Ok(voters)
}

/// Says why the suggested commands that sign can't be run on this machine.
fn machine_note(status: &Status<'_>, session: &CliSession) -> Option<&'static str> {
    // An interrupted join looks like an export, and the health already says what to do.
    if status
        .health
        .problem()
        .is_some_and(|problem| problem.code() == codes::LEDGER_UNFINISHED)
    {
        return None;
    }
    if status.situation.is_export() {
        return Some(EXPORT);
    }
    // A removed member still has its key, so advice about a lost key would mislead.
    if status.health.state() == Fault::Removed.name() {
        return None;
    }
    // With --as, the status works without a readable key directory.
    lacks_voting_key(status, session)
        .unwrap_or(false)
        .then_some(NO_VOTING_KEY)
}

/// Whether to tell the user that no voting key is here. A server has none on purpose, so this matters only while a vote
/// is open or suggested, or if there is a member's signing journal or some other key.
fn lacks_voting_key(status: &Status<'_>, session: &CliSession) -> Result<bool, CliError> {
    let state = status.situation.authorizer.state();
    if !voters_here(state, session)?.is_empty() {
        return Ok(false);
    }
    let keys = session.keys();
    let mut voting_keys = state.members.iter().filter_map(|(_, it)| it.voting_key());
    let has_signed_here = voting_keys.any(|key| keys.journal_path(key).exists());
    let agenda = status.agenda();
    let mut attention = agenda.attention();
    let needs_vote = state.proposals.open().next().is_some()
        || attention.any(|item| matches!(item.alert, Alert::Notice(_)));
    Ok(has_signed_here || !keys.list()?.is_empty() || needs_vote)
}
