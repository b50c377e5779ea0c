//! `althing checkpoint witness` and `vkey`: cosignatures from C2SP witnesses.

use std::cell::Cell;

use serde::Serialize;

use super::{WitnessArgs, check_head, read};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, CommandReport};
use crate::session::{CliSession, PastArgs};
use crate::statement_file::write_text;
use althing::internal::proofs::consistency;
use althing::ledger::past::HistoryPoint;
use althing::rules::tree_head::{LedgerOrigin, verifier_key};
use althing_hosting::internal::codes;
use althing_hosting::{CopyError, HttpHost};
use althing_views::layout::fields;

#[derive(Serialize)]
struct VkeyReport {
    origin: LedgerOrigin,
    vkey: String,
}

impl CommandReport for VkeyReport {
    const SCHEMA: &'static str = "althing.vkey/1";

    fn text(&self) -> String {
        fields(&[
            ("origin", self.origin.to_string()),
            ("vkey", self.vkey.clone()),
        ])
        .to_string()
    }
}

pub(super) fn print_vkey(session: &CliSession, output: &CliOutput) -> Result<(), CliError> {
    let view = session.view()?;
    let host = view.state.host.node;
    let key = view
        .state
        .members
        .get(host)
        .and_then(|member| member.head_key());
    let key = key.ok_or_else(|| {
        CliError::new(
            ExitReason::NoAuthority,
            "key.no-machine",
            "the host has no checkpoint key",
        )
        .hint("elect another host with `althing host stand`")
    })?;
    output.show(&VkeyReport {
        origin: view.tree_head().origin,
        vkey: verifier_key(host, key),
    })
}

pub(super) fn submit(
    args: &WitnessArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let (checkpoint, view) = (read(&args.file)?, session.view()?);
    check_head(checkpoint.head(), &view, session)?;

    let (files, size) = (session.files()?, checkpoint.head().tree.size);
    let then = session.state(PastArgs {
        at: Some(HistoryPoint::Seq(size)),
        as_known_at: None,
    })?;
    let host = then.state.host.node;
    let mut signatures = checkpoint.note().signatures().iter();
    if !signatures.any(|line| line.name == host.to_string()) {
        let message = "the host has not signed this checkpoint";
        return Err(
            CliError::new(ExitReason::Failure, "witness.unsigned", message)
                .hint("have the host run `althing checkpoint sign FILE --as NAME`"),
        );
    }

    let witness = HttpHost::new(&args.url, Vec::new()).map_err(CopyError::from)?;
    let witnessed = Cell::new(0);
    let signed = witness.witness_for_host(&checkpoint, host, |from| {
        witnessed.set(from);
        consistency(&files, from, size)
    });

    let signed = signed.map_err(|error| {
        let (witnessed, entries) = (witnessed.get(), view.head.seq);
        let compare = "compare this ledger with the other members' using `althing diff`";
        if error.code() == codes::WITNESS_FORK {
            CliError::new(ExitReason::Mismatch, error.code(), error.to_string()).hint(compare)
        } else if witnessed > entries {
            let message = format!("the witness has cosigned {witnessed} entries, but this ledger has only {entries}");
            CliError::new(ExitReason::Mismatch, codes::CHECKPOINT_TRUNCATED, message).hint(compare)
        } else {
            CliError::new(ExitReason::Failure, error.code(), error.to_string()).hint(if witnessed > size {
                "submit a newer checkpoint from `althing checkpoint create`"
            } else {
                "check the address, and that the witness has the origin and key from `althing checkpoint vkey`"
            })
        }
    })?;

    write_text(&args.file, &signed.to_string(), output)
}
