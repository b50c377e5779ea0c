//! A checkpoint that was verified against the ledger, and how it is shown.

use std::path::Path;
use std::sync::Arc;

use serde::Serialize;

use super::check_head;
use crate::error::CliError;
use crate::output::CommandReport;
use crate::session::{CliSession, PastArgs};
use althing::ledger::LedgerView;
use althing::ledger::past::HistoryPoint;
use althing::{Checkpoint, MlDsaVerifier, State, Timestamp};
use althing_hosting::Node;
use althing_hosting::internal::Receipts;
use althing_views::View;
use althing_views::checkpoint::CheckpointView;
use althing_views::layout::{self, Column, Table, Text, escaped, fields, green, red};

/// A checkpoint that matches the ledger.
#[derive(Serialize)]
pub struct HeldCheckpoint {
    #[serde(flatten)]
    pub view: CheckpointView,
    /// The date of the last entry that it covers.
    last_entry_at: Timestamp,
    /// The members who can sign checkpoints, and have not signed this one.
    #[serde(skip)]
    awaited: Vec<String>,
}

impl HeldCheckpoint {
    /// Verifies the ledger against a checkpoint. Signatures are weighed by the membership as of its last entry.
    pub fn of(
        checkpoint: &Checkpoint,
        view: &LedgerView,
        session: &CliSession,
    ) -> Result<Self, CliError> {
        check_head(checkpoint.head(), view, session)?;
        let size = checkpoint.head().tree.size;
        let then: Arc<State> = if size == view.head.seq {
            Arc::clone(&view.state)
        } else {
            let past = PastArgs {
                at: Some(HistoryPoint::Seq(size)),
                as_known_at: None,
            };
            session.state(past)?.state
        };

        let endorsement = checkpoint.endorsement(&then.head_signers(), &MlDsaVerifier)?;
        let has_signed = |node| endorsement.signers.iter().any(|(id, _)| *id == node);
        let members = then.members.iter();
        let awaited =
            members.filter(|(node, member)| member.machine_key.is_some() && !has_signed(*node));
        Ok(Self {
            view: CheckpointView::of(checkpoint, &endorsement, &then),
            last_entry_at: then.now,
            awaited: awaited.map(|(_, member)| member.name.to_string()).collect(),
        })
    }

    /// What it covers and who has signed it, with the date of the oldest signature.
    pub fn summary(&self) -> String {
        let view = &self.view;
        let names = Vec::from_iter(view.signers.iter().map(|it| escaped(&it.node.name)));
        let Some(oldest) = view.signers.iter().map(|it| it.posix_seconds).min() else {
            return format!("up to entry {}, signed by no member", view.size);
        };
        format!(
            "up to entry {}, signed on {} by {} (weight {} of {})",
            view.size,
            signing_time(oldest),
            names.join(", "),
            view.signed_weight,
            view.total_weight
        )
    }

    /// Says who has to act if no majority has signed the checkpoint in `file`. `next` is what the user does after
    /// members have signed by syncing.
    pub fn shortfall(&self, file: &Path, node: &Node, next: &str) -> Option<String> {
        if self.view.is_settled {
            return None;
        }
        let names = escaped(&self.awaited.join(", "));
        let remedy = if self.awaited.is_empty() {
            "The other members have no key that can sign it.".to_owned()
        } else if Receipts::of(node).has_cosigning_replicas() {
            format!("Ask {names} to run `althing status`, which signs it, and then {next}.")
        } else {
            let file = match file.to_str() {
                Some("-") | None => "FILE".to_owned(),
                Some(path) => layout::shell_word(path),
            };
            format!("Ask {names} to run `althing checkpoint sign {file} --as NAME`.")
        };
        Some(format!("No majority has signed the checkpoint. {remedy}"))
    }
}

fn signing_time(posix_seconds: u64) -> String {
    let at = Timestamp::from_micros(posix_seconds.saturating_mul(1_000_000));
    at.map_or_else(|| "an impossible date".to_owned(), layout::time)
}

impl CommandReport for HeldCheckpoint {
    const SCHEMA: &'static str = <CheckpointView as View>::SCHEMA;

    fn text(&self) -> String {
        let view = &self.view;
        let verdict = if view.is_settled {
            green("The ledger matches the checkpoint, and more than half of the weight signed it.")
        } else {
            red("The ledger matches the checkpoint, but half of the weight or less signed it.")
        };
        let weight = format!("{} of {}", view.signed_weight, view.total_weight);
        let lines = fields(&[
            ("entries", view.size.to_string()),
            ("last entry", layout::time(self.last_entry_at)),
            ("Merkle root", view.root.to_string()),
            ("signed weight", weight),
        ]);
        let mut table = Table::new([
            Column::fixed("signed by"),
            Column::number("weight"),
            Column::fixed("on"),
        ]);
        for signer in &view.signers {
            table.row([
                escaped(&signer.node.name),
                signer.weight.to_string(),
                signing_time(signer.posix_seconds),
            ]);
        }
        Text::of(verdict)
            .append(lines)
            .gap()
            .table(table)
            .gap()
            .line("It says nothing about decisions after its last entry.")
            .to_string()
    }
}
