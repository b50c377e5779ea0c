//! `althing records`: find, verify, sign and forget what was recorded.

mod find;

use clap::{Args, Subcommand};
use serde::Serialize;

use super::signing::{SigningArgs, sign};
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::resolve;
use crate::session::{CliSession, PastArgs};
use crate::style::{fields, good, plural};
use althing::records::{
    LOG, RecordCounts, RecordDeletion, RecordQuery, RecordsError, VerifiedRecords, forget,
    pseudonym, verify,
};
use althing::rules::{Command, State};
use althing::values::digest::Digest;
use althing::values::id::NodeId;
use althing::values::key::PublicKey;
use althing::values::slug::Slug;
use althing::values::time::Timestamp;
use althing_views::text;
use find::{ExportRecordsArgs, FindArgs};

/// Looks at what `althing record` recorded.
#[derive(Debug, Subcommand)]
pub enum RecordsCommand {
    /// Print records as JSON lines: all, or those of a request, a person, a model or a grant.
    #[command(after_long_help = help!(
        "  althing records find --request b1f6
  althing records find --person 'Anna Lind' --since 2026-11-01
  althing records find --grant 3f2a | jq -r .output"
    ))]
    Find(FindArgs),
    /// Verify all records, then print those that you ask for, as JSON lines or as a table. None is left out unnoticed.
    #[command(after_long_help = help!(
        "  althing records export --person 'Anna Lind' > anna-lind.jsonl
  althing records export --grant 3f2a --format csv > while-approved.csv"
    ))]
    Export(ExportRecordsArgs),
    /// Check every byte, compare it with what you signed into the ledger, and judge each record once more by what the
    /// group has decided since.
    #[command(after_long_help = help!(
        "  althing records verify\n  althing records verify --member clinic --log night-shift"
    ))]
    Verify(RecordsOwnerArgs),
    /// Sign the head of the records into the ledger: from then on nothing in them can be changed or left out unnoticed.
    #[command(after_long_help = help!("  althing records anchor --as clinic"))]
    Anchor(AnchorArgs),
    /// Destroy the key of a person, so that nobody can tell any more which records are about it.
    #[command(after_long_help = help!("  althing records forget 'Anna Lind'"))]
    Forget(ForgetArgs),
    /// Delete the files of old months. A record says so, and everything else still verifies.
    #[command(after_long_help = help!("  althing records prune --before 2025-01-01"))]
    Prune(PruneArgs),
}

/// Arguments that say which anchor in the ledger the records are held to.
#[derive(Debug, Args)]
pub struct RecordsOwnerArgs {
    /// The member whose records these are. [default: whoever has a key here]
    #[arg(long, value_name = "NAME")]
    member: Option<String>,
    /// The member's name for them, where it keeps several.
    #[arg(long, default_value = LOG)]
    log: Slug,
}

/// Arguments of `records prune`.
#[derive(Debug, Args)]
pub struct PruneArgs {
    /// Files go in which every record was recorded before this time.
    #[arg(long, value_name = "TIME", value_parser = Timestamp::parse_rfc3339)]
    before: Timestamp,
    #[command(flatten)]
    owner: RecordsOwnerArgs,
}

/// Arguments of `records anchor`.
#[derive(Debug, Args)]
pub struct AnchorArgs {
    /// Your name for these records, where you keep several.
    #[arg(long, default_value = LOG)]
    log: Slug,
    #[command(flatten)]
    signing: SigningArgs,
}

/// Arguments of `records forget`.
#[derive(Debug, Args)]
pub struct ForgetArgs {
    /// The person, as its logs name it.
    person: String,
}

#[derive(Serialize)]
struct VerifyReport {
    records: u64,
    head: Digest,
    root: Digest,
    denied: u64,
    late: u64,
    recalled: u64,
    deleted: u64,
    /// The number of records whose head was signed into the ledger.
    anchored: u64,
    anchored_at: Option<Timestamp>,
}

impl CommandReport for VerifyReport {
    const SCHEMA: &'static str = "althing.records/1";

    fn text(&self) -> String {
        let mut lines = vec![
            ("records", self.records.to_string()),
            ("head", self.head.to_string()),
            ("root", self.root.to_string()),
        ];
        for (name, count) in [
            ("not allowed", self.denied),
            ("late", self.late),
            ("after a recall or freeze", self.recalled),
            ("deleted", self.deleted),
        ] {
            if count > 0 {
                lines.push((name, count.to_string()));
            }
        }
        let anchored = self.anchored_at.map_or_else(
            || "nothing: `althing records anchor` does it".to_owned(),
            |at| format!("up to record {}, on {} UTC", self.anchored, text::time(at)),
        );
        lines.push(("signed into the ledger", anchored));
        format!("{}\n{}", good("the records are intact"), fields(&lines))
    }
}

#[derive(Serialize)]
struct ForgetReport {
    unlinked: u64,
    /// The number of records in whose output the name stands.
    in_clear: u64,
}

impl CommandReport for ForgetReport {
    const SCHEMA: &'static str = "althing.forgotten/1";

    fn text(&self) -> String {
        let records = plural(self.unlinked as usize, "record");
        let mut text =
            format!("forgotten: the key that linked {records} to this person is destroyed\n");
        if self.in_clear > 0 {
            let records = plural(self.in_clear as usize, "record");
            text += &format!(
                "But the name stays in clear in the output of {records}: `althing records find --text NAME` shows where.\n"
            );
        }
        text + "Other ids in outputs, request ids in your own logs, backups of the keys, exports and receipts may still link them.\n"
    }
}

/// Runs `althing records`.
pub fn run(
    command: &RecordsCommand,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    match command {
        RecordsCommand::Find(asked) => find::find(asked, session, output)?,
        RecordsCommand::Export(asked) => find::export(asked, session, output)?,
        RecordsCommand::Verify(owner) => {
            output.show(&VerifyReport::of(&verified(owner, session)?))?
        }
        RecordsCommand::Prune(prune) => delete(prune, session, output)?,
        RecordsCommand::Anchor(anchor) => return sign_head(anchor, session, output),
        RecordsCommand::Forget(asked) => unlink(&asked.person, session, output)?,
    }
    Ok(ExitReason::Ok)
}

/// Destroys a person's key, once somebody has agreed.
fn unlink(person: &str, session: &CliSession, output: &CliOutput) -> Result<(), CliError> {
    let dir = session.dir()?;
    let query = RecordQuery {
        person: pseudonym(dir, person)?,
        ..RecordQuery::default()
    };
    if query.person.is_none() {
        let message = "no record is about this person, or they were forgotten before";
        return Err(CliError::new(
            ExitReason::Failure,
            "records.no-person",
            message,
        ));
    }
    let count = |query: RecordQuery| {
        let mut count = 0;
        let counted = query.search::<RecordsError>(dir, |_| {
            count += 1;
            Ok(())
        });
        counted.map(|()| count)
    };
    let unlinked = count(query)?;
    let records = plural(unlinked as usize, "record");
    session.confirm_loss(&format!("Unlink {records} from this person for ever?"))?;
    forget(dir, person, session.wait())?;
    let in_clear = count(RecordQuery {
        text: Some(person.to_owned()),
        ..RecordQuery::default()
    });
    let in_clear = in_clear
        .map_err(|it| CliError::from(it).hint("the person's key is destroyed all the same"))?;
    output.report(&ForgetReport { unlinked, in_clear });
    Ok(())
}

impl VerifyReport {
    fn of(verified: &VerifiedRecords) -> Self {
        let anchor = verified.anchors.iter().max_by_key(|it| it.size);
        let RecordCounts {
            denied,
            late,
            recalled,
        } = verified.counts;
        Self {
            records: verified.head.seq,
            head: verified.head.hash,
            root: verified.tree.root,
            denied,
            late,
            recalled,
            deleted: verified.deleted,
            anchored: anchor.map_or(0, |it| it.size),
            anchored_at: anchor.map(|it| it.anchored_at),
        }
    }
}

/// Verifies the records, and refuses others than those whose head their member signed into the ledger.
fn verified(asked: &RecordsOwnerArgs, session: &CliSession) -> Result<VerifiedRecords, CliError> {
    let present = session.state(PastArgs::default())?;
    let state = &*present.settled();
    let verified = verify(session.dir()?, state)?;
    let nodes: Vec<NodeId> = match &asked.member {
        Some(name) => vec![resolve::member(state, name)?],
        None => {
            let keys = session.keys().list()?;
            let owns = |key: &PublicKey| keys.iter().any(|it| it.export.key == *key);
            let present = state.members.iter();
            let own = present
                .filter(|(_, it)| it.voting_key().into_iter().chain(it.head_key()).any(owns));
            own.map(|(node, _)| node).collect()
        }
    };
    let mut nodes = nodes.into_iter();
    nodes.try_for_each(|node| refuse_others(node, &asked.log, state, &verified))?;
    Ok(verified)
}

/// Refuses records that do not continue those whose head a member signed last under this name.
fn refuse_others(
    node: NodeId,
    log: &Slug,
    state: &State,
    verified: &VerifiedRecords,
) -> Result<(), CliError> {
    let anchor = state.records.get(&node).and_then(|it| it.get(log));
    let Some(anchor) = anchor.filter(|it| !verified.continues(it)) else {
        return Ok(());
    };
    let message = format!(
        "on {} UTC {} signed the head of {}, and these are not the same",
        text::time(anchor.anchored_at),
        state.members.name_of(node),
        plural(anchor.size as usize, "record")
    );
    let error = CliError::new(ExitReason::Mismatch, "records.other", message);
    Err(error.hint("name the log with --log if these are others; or somebody changed them"))
}

/// Deletes old files, once somebody has agreed.
fn delete(prune: &PruneArgs, session: &CliSession, output: &CliOutput) -> Result<(), CliError> {
    // Deleting must not hide that they were changed.
    verified(&prune.owner, session)?;
    let (dir, now) = (session.dir()?, session.now());
    if prune.before > now {
        let message = format!(
            "expected a time in the past, found {} UTC",
            text::time(prune.before)
        );
        return Err(CliError::usage("records.before", message));
    }
    let found = RecordDeletion::find(dir, prune.before, now, session.wait())?;
    let report = PruneReport {
        deleted: found.records,
        until: found.until,
    };
    if let Some(until) = found.until {
        let records = plural(found.records as usize, "record");
        let until = text::time(until);
        session.confirm_loss(&format!(
            "Delete {records}, the last of {until} UTC, for ever?"
        ))?;
        found.carry_out(now)?;
    }
    output.report(&report);
    Ok(())
}

#[derive(Serialize)]
struct PruneReport {
    deleted: u64,
    until: Option<Timestamp>,
}

impl CommandReport for PruneReport {
    const SCHEMA: &'static str = "althing.pruned/1";

    fn text(&self) -> String {
        match self.until {
            Some(until) => {
                let records = plural(self.deleted as usize, "record");
                format!(
                    "deleted: {records}, the last of {} UTC\n",
                    text::time(until)
                )
            }
            None => "nothing to delete: records go by whole months\n".to_owned(),
        }
    }
}

fn sign_head(
    anchor: &AnchorArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    sign(&anchor.signing, session, output, |signer, state, now| {
        let verified = verify(session.dir()?, state)?;
        let node = signer.member(state)?;
        refuse_others(node, &anchor.log, state, &verified)?;
        session.confirm(&format!(
            "You sign the head of {}.\n",
            plural(verified.tree.size as usize, "record")
        ))?;
        let machine = session.head_key_of(node, state)?;
        let signed = machine.anchor(anchor.log.clone(), verified.tree, state, now)?;
        Ok(Command::AnchorRecords(signed))
    })
}
