//! `althing key passphrase`: set, change or remove a key's passphrase.

use std::path::PathBuf;

use clap::Args;
use zeroize::Zeroizing;

use super::KeyReport;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::CliOutput;
use crate::session::CliSession;
use crate::statement_file::read_passphrase;
use althing_hosting::internal::codes;

/// Arguments of `key passphrase`.
#[derive(Debug, Args)]
pub struct PassphraseArgs {
    /// The key's name.
    name: String,
    /// Read the new passphrase from the first line of this file instead of prompting.
    #[arg(long, value_name = "FILE")]
    new_passphrase_file: Option<PathBuf>,
    /// Store the key unencrypted.
    #[arg(long, conflicts_with = "new_passphrase_file")]
    remove: bool,
}

pub(super) fn run(
    args: &PassphraseArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let (name, keys) = (args.name.as_str(), session.keys());
    let key = session.signer(name)?.key;
    let new = (!args.remove)
        .then(|| new_passphrase(args, session))
        .transpose()?;

    keys.set_passphrase(name, &key, new.as_ref().map(|text| text.as_str()))?;
    let export = keys.public(name)?;
    if new.is_some() && export.machine_key.is_none() {
        session.warn(
            "this key has no separate machine key, so a server can no longer sign checkpoints with it; \
             `althing key new` and `althing rotate-key` replace it with one that has",
        );
    }

    output.note("backups of the key file are unchanged");
    output.report(&KeyReport::new(name, &export, new.is_some(), session));
    Ok(())
}

fn new_passphrase(
    args: &PassphraseArgs,
    session: &CliSession,
) -> Result<Zeroizing<String>, CliError> {
    if let Some(path) = &args.new_passphrase_file {
        return read_passphrase(path);
    }
    let failed =
        |message: &str| CliError::new(ExitReason::NoAuthority, codes::KEY_PASSPHRASE, message);
    if !session.may_ask() {
        return Err(failed("no new passphrase was given")
            .hint("use --new-passphrase-file FILE, or --remove"));
    }

    let ask = |prompt| {
        let typed = rpassword::prompt_password(prompt).map(Zeroizing::new);
        typed.map_err(|error| failed(&error.to_string()))
    };
    let new = ask("New passphrase: ")?;
    if new != ask("Repeat the new passphrase: ")? {
        return Err(failed("the passphrases differ; the key is unchanged"));
    }
    Ok(new)
}
