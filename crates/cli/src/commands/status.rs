//! `althing status`: what waits for somebody, and what was decided since one looked.

mod group;
mod items;
mod subject;

use clap::Args;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::CliOutput;
use crate::resolve;
use crate::session::CliSession;
use althing::SubjectName;
use althing::authorization::PinnedHead;
use althing::ledger::Moment;
use althing::records::UseCounts;
use althing::rules::State;
use althing::values::id::NodeId;
use althing_app::Access;
use althing_app::invitations::Invitations;
use althing_app::status::{Inquiry, Status};
use althing_app::switch_off::Unenforced;
use althing_hosting::internal::{ClusterRole, EnforcementPoints, Plans, Replication};
use althing_server::tokens::TokenFile;
use althing_views::SettledState;
use althing_views::layout::{self, escaped};
use althing_views::moment::MomentViews as _;
use althing_views::wording::names::Names;
use althing_views::wording::vocabulary::Vocabulary;
use group::{SeenHead, StatusReport};
pub use subject::resolve as resolve_subject;

/// Arguments of `status`.
#[derive(Debug, Args)]
#[command(after_long_help = help!("  althing status\n  althing status triage\n  althing status --as clinic"))]
pub struct StatusArgs {
    /// Show one model or agent: its grants, freezes, open votes and next change.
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
    let node = session
        .confirming_node()
        .map_err(|error| with_blocks(error, session))?;
    session.compare_published()?;
    if !session.is_offline() {
        super::stop::approve_identical_unasked(session)?;
    }
    let authorizer = node.authorizer()?;
    if let Some(name) = &status.name {
        return subject::run(name, node, &authorizer, session, output);
    }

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
    let trouble = session.trouble();
    let names = names(&settled, session, output);
    let inquiry = Inquiry {
        state: &settled,
        names: &names,
        vocabulary: match output.is_json() {
            true => Vocabulary::Ledger,
            false => Vocabulary::Board(&names),
        },
        member,
        access: Access::Own,
        expiring_tokens: &TokenFile::of_ledger(session.ledger_dir()).expiring(session.now()),
        uses: Some(uses.as_ref()),
        state_directory: session.memory().dir(),
        is_out_of_touch: trouble.is_some() || session.is_offline(),
    };
    let status = Status::of(node, &authorizer, inquiry)?;
    let unenforced = Unenforced {
        node,
        authorizer: &authorizer,
        state: &settled,
        names: inquiry.names,
        records: uses.as_ref().ok(),
    }
    .decisions(&status.confirmations);

    let leases = EnforcementPoints::of(node)
        .leases()
        .inspect_err(|error| session.warn(&escaped(&error.to_string())));
    let cluster = (ClusterRole::of(node).cluster_status().transpose())
        .inspect_err(|error| session.warn(&escaped(&error.to_string())));
    let checkpoint = status.node.checkpoint.as_ref();
    output.show(&StatusReport {
        inquiry,
        status: &status,
        unenforced,
        has_looked: since.is_some(),
        unsigned_stops: Vec::from_iter(
            member
                .into_iter()
                .flat_map(|member| Plans::of(node).unsigned_stops(member)),
        ),
        document: status.document(since, leases.unwrap_or_default()),
        seen: checkpoint.and_then(|signed| SeenHead::of(&found.state, signed)),
        trouble,
        cluster: cluster.unwrap_or_default(),
    })?;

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

/// The names for sentences. Those in JSON are worded as the server's are.
fn names<'a>(state: &'a SettledState<'a>, session: &CliSession, output: &CliOutput) -> Names<'a> {
    let names = Invitations::new(session.ledger_dir(), state, state.at).names();
    if output.is_json() {
        names
    } else {
        names.for_terminal()
    }
}

/// Blocks hold even while the ledger can't be read, so the operator has to see them.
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
