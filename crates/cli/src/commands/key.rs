//! `althing key`: make and show keys, and claim them for a group.

mod passphrase;

use std::fs::File;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde::Serialize;
use zeroize::Zeroizing;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::options::parse_ledger;
use crate::output::{CliOutput, CommandReport};
use crate::resolve;
use crate::session::{CliSession, PastArgs};
use crate::statement_file::{read_text, write_text};
use althing::keys::{KeyStore, PublicKeyExport, StoredSecret};
use althing::ledger::signing::{ClaimedKey, claim};
use althing::rules::State;
use althing::rules::preview::fingerprint;
use althing::values::id::{LedgerId, NodeId};
use althing::values::key::KeyAlgorithm;
use althing::values::slug::Slug;
use althing_hosting::internal::codes;
use althing_views::layout::{Column, Table, Text, bold, escaped, fields};

/// Make and show keys.
#[derive(Debug, Subcommand)]
pub enum KeyCommand {
    /// Create a key.
    #[command(after_long_help = help!(
        "  althing key new clinic\n  althing key new clinic --passphrase --algorithm ML-DSA-87"
    ))]
    New(NewKeyArgs),
    /// List the keys in the key directory.
    #[command(after_long_help = help!("  althing key list"))]
    List,
    /// Print a public key to share with others.
    #[command(after_long_help = help!("  althing key show clinic > clinic.pub.json"))]
    Show(ShowKeyArgs),
    /// Prove that you hold a key, so that a group can register it.
    #[command(after_long_help = help!(
        "  althing key claim newcomer --group c2fe1f… > newcomer.claim.json
  althing key claim clinic-2 --for clinic > clinic-2.claim.json"
    ))]
    Claim(ClaimArgs),
    /// Add a private key from a PEM file, such as a passkey's recovery file, or a key that stays in an HSM or KMS.
    #[command(after_long_help = help!(
        "  althing key import clinic recovery.pem --passphrase
  althing key import clinic public.pem --signer /usr/local/bin/kms-signer"
    ))]
    Import(ImportKeyArgs),
    /// Set, change or remove a key's passphrase.
    #[command(after_long_help = help!(
        "  althing key passphrase clinic
  althing key passphrase clinic --passphrase-file old.txt --new-passphrase-file new.txt"
    ))]
    Passphrase(passphrase::PassphraseArgs),
}

/// Arguments of `key new`.
#[derive(Debug, Args)]
pub struct NewKeyArgs {
    /// The name of the key and its holder: lower-case letters, digits, '.' and '-'.
    name: Slug,
    /// ML-DSA-44, ML-DSA-65 or ML-DSA-87 (FIPS 204).
    #[arg(long, default_value_t = KeyAlgorithm::default())]
    algorithm: KeyAlgorithm,
    /// Encrypt the key with a passphrase. --passphrase-file implies this.
    #[arg(long)]
    passphrase: bool,
}

/// Arguments of `key import`.
#[derive(Debug, Args)]
pub struct ImportKeyArgs {
    /// The name to store the key under.
    name: Slug,
    /// An ML-DSA private key: PKCS#8 in PEM form, as `openssl genpkey` writes it. With --signer, the public key:
    /// PEM, DER, Base64 or raw.
    file: PathBuf,
    /// Encrypt the stored key with a passphrase. --passphrase-file implies this. [default: the file's passphrase, if it has one]
    #[arg(long)]
    passphrase: bool,
    /// Have this program make the key's signatures.
    ///
    /// It runs as `PROGRAM NAME MU`, with the message on standard input. MU is the message's 64-byte ML-DSA μ in
    /// Base64. The program signs one of the two, and prints the signature, raw or in Base64.
    #[arg(long, value_name = "PROGRAM", conflicts_with = "passphrase")]
    signer: Option<PathBuf>,
}

/// Arguments of `key show`.
#[derive(Debug, Args)]
pub struct ShowKeyArgs {
    /// The key's name.
    name: String,
    /// The output file, or '-' for standard output.
    #[arg(long, value_name = "FILE", default_value = "-")]
    out: PathBuf,
}

/// Arguments of `key claim`.
#[derive(Debug, Args)]
pub struct ClaimArgs {
    /// The key's name.
    name: String,
    /// The group's ledger id, if you don't have the ledger.
    #[arg(long, value_name = "LEDGER-ID", value_parser = parse_ledger)]
    group: Option<LedgerId>,
    /// The member whose lost key this replaces: its id, or its name if you have the ledger.
    #[arg(long = "for", value_name = "MEMBER")]
    member: Option<String>,
    /// The output file, or '-' for standard output.
    #[arg(long, value_name = "FILE", default_value = "-")]
    out: PathBuf,
}

#[derive(Serialize)]
struct KeyReport {
    name: String,
    node: NodeId,
    fingerprint: String,
    algorithm: KeyAlgorithm,
    encrypted: bool,
    directory: PathBuf,
    /// The program that signs, if the private key is not here.
    #[serde(skip_serializing_if = "Option::is_none")]
    signer: Option<PathBuf>,
}

impl KeyReport {
    fn new(name: &str, export: &PublicKeyExport, encrypted: bool, session: &CliSession) -> Self {
        Self {
            name: name.to_owned(),
            node: export.node,
            fingerprint: fingerprint(&export.key),
            algorithm: export.key.algorithm(),
            encrypted,
            directory: session.keys().dir().to_owned(),
            signer: None,
        }
    }

    fn shown_signer(&self) -> Option<String> {
        Some(escaped(&self.signer.as_ref()?.to_string_lossy()))
    }
}

const fn yes_or_no(answer: bool) -> &'static str {
    if answer { "yes" } else { "no" }
}

impl CommandReport for KeyReport {
    const SCHEMA: &'static str = "althing.key/1";

    fn text(&self) -> String {
        let protection = match self.shown_signer() {
            Some(program) => ("signer", program),
            None => ("passphrase", yes_or_no(self.encrypted).to_owned()),
        };
        fields(&[
            ("key", bold(&self.name)),
            ("id", self.node.to_string()),
            ("fingerprint", self.fingerprint.clone()),
            ("algorithm", self.algorithm.to_string()),
            protection,
            ("directory", escaped(&self.directory.to_string_lossy())),
        ])
        .to_string()
    }
}

#[derive(Serialize)]
struct KeyList {
    keys: Vec<KeyReport>,
}

impl CommandReport for KeyList {
    const SCHEMA: &'static str = "althing.keys/1";

    fn text(&self) -> String {
        let mut table =
            Table::new(["name", "algorithm", "passphrase", "fingerprint", "id"].map(Column::fixed));
        for key in &self.keys {
            table.row([
                key.name.clone(),
                key.algorithm.to_string(),
                yes_or_no(key.encrypted).to_owned(),
                key.fingerprint.clone(),
                key.node.short(),
            ]);
        }

        let mut text = Text::new();
        if table.is_empty() {
            text.line("There are no keys here. To make one: althing key new NAME");
        }
        text.table(table);
        for key in &self.keys {
            if let Some(program) = key.shown_signer() {
                text.line(format!("{} signs through {program}", key.name));
            }
        }
        text.to_string()
    }
}

/// Runs `althing key`.
pub fn run(
    command: &KeyCommand,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    match command {
        KeyCommand::New(new) => create(new, session, output)?,
        KeyCommand::Passphrase(args) => passphrase::run(args, session, output)?,
        KeyCommand::Import(args) => match &args.signer {
            Some(program) => import_with_signer(args, program, session, output)?,
            None => import(args, session, output)?,
        },
        KeyCommand::List => output.show(&list(session)?)?,
        KeyCommand::Show(show) => {
            let line = session.public_key(&show.name)?.to_line();
            write_text(&show.out, &line, output)?;
        }
        KeyCommand::Claim(claim) => write_claim(claim, session, output)?,
    }
    Ok(ExitReason::Ok)
}

fn ask_for_passphrase(session: &CliSession) -> Result<Zeroizing<String>, CliError> {
    let given = session.passphrase("New passphrase: ")?;
    // Ask twice, because a typo would leave a key that nobody can unlock. A passphrase file is read only once, because
    // it may be a pipe.
    if !session.has_passphrase_file()
        && given != session.passphrase("Repeat the new passphrase: ")?
    {
        let message = "the passphrases differ; nothing was stored";
        return Err(CliError::new(
            ExitReason::NoAuthority,
            codes::KEY_PASSPHRASE,
            message,
        ));
    }
    given.filter(|text| !text.is_empty()).ok_or_else(|| {
        let message = "expected a passphrase, found none";
        CliError::new(ExitReason::NoAuthority, codes::KEY_PASSPHRASE, message)
            .hint("type one, or name a file that holds it with --passphrase-file FILE")
    })
}

fn import(args: &ImportKeyArgs, session: &CliSession, output: &CliOutput) -> Result<(), CliError> {
    let mut passphrase = None;
    let key = KeyStore::read_pem(&args.file, || {
        let given = session.passphrase("Passphrase of the file: ");
        passphrase = given.map_err(|error| std::io::Error::other(error.message.clone()))?;
        Ok(passphrase.clone())
    })?;

    if args.passphrase || passphrase.is_none() && session.has_passphrase_file() {
        passphrase = Some(ask_for_passphrase(session)?);
    }

    let (name, passphrase) = (
        args.name.as_str(),
        passphrase.as_ref().map(|text| text.as_str()),
    );
    let export = session.keys().import(name, &key, passphrase)?;
    output.report(&KeyReport::new(
        name,
        &export,
        passphrase.is_some(),
        session,
    ));
    Ok(())
}

fn import_with_signer(
    args: &ImportKeyArgs,
    program: &Path,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let name = args.name.as_str();
    let export = session
        .keys()
        .import_with_signer(name, &args.file, program)?;
    output.report(&KeyReport {
        signer: session.keys().signer_program(name)?,
        ..KeyReport::new(name, &export, false, session)
    });
    Ok(())
}

fn create(new: &NewKeyArgs, session: &CliSession, output: &CliOutput) -> Result<(), CliError> {
    let is_encrypted = new.passphrase || session.has_passphrase_file();
    let passphrase = is_encrypted
        .then(|| ask_for_passphrase(session))
        .transpose()?;
    let passphrase = passphrase.as_ref().map(|text| text.as_str());
    let name = new.name.as_str();
    let export = session.keys().create(name, new.algorithm, passphrase)?;
    output.report(&KeyReport::new(name, &export, is_encrypted, session));
    Ok(())
}

fn list(session: &CliSession) -> Result<KeyList, CliError> {
    let mut keys = Vec::new();
    for key in session.keys().list()? {
        let encrypted = key.secret == StoredSecret::Encrypted;
        keys.push(KeyReport {
            signer: session.keys().signer_program(&key.name)?,
            ..KeyReport::new(&key.name, &key.export, encrypted, session)
        });
    }
    Ok(KeyList { keys })
}

fn write_claim(
    arguments: &ClaimArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let member = arguments.member.as_deref();
    let (ledger, node) = match (arguments.group, member.map(str::parse::<NodeId>)) {
        (Some(group), None) => (group, None),
        (Some(group), Some(Ok(node))) => (group, Some(node)),
        (group, _) => {
            let state = session
                .state(PastArgs::default())
                .map_err(|failure| without_ledger(failure, arguments))?
                .current;
            let node = member.map(|text| resolve::member(&state, text));
            (group.unwrap_or(state.ledger), node.transpose()?)
        }
    };

    let claimed = claim_own(&arguments.name, node, ledger, session)?;
    let text = serde_json::to_string(&claimed).unwrap_or_default();
    write_text(&arguments.out, &(text + "\n"), output)
}

/// Replaces the usual hint to join, because a newcomer can't fetch the ledger before being admitted.
fn without_ledger(failure: CliError, arguments: &ClaimArgs) -> CliError {
    if failure.code != codes::LEDGER_NOT_FOUND {
        return failure;
    }
    let mut steps = Vec::new();
    if arguments.group.is_none() {
        steps.push("ask a member for the ledger id, which `althing verify` prints, and add --group LEDGER-ID");
    }
    if arguments
        .member
        .as_ref()
        .is_some_and(|it| it.parse::<NodeId>().is_err())
    {
        steps.push("give --for the member's whole id, which `althing members show NAME` prints on a member's machine");
    }
    failure.hint(format!("without a ledger, {}", steps.join(". Also ")))
}

fn claim_own(
    name: &str,
    node: Option<NodeId>,
    ledger: LedgerId,
    session: &CliSession,
) -> Result<ClaimedKey, CliError> {
    let key = session.signer(name)?.key;
    let node = node.unwrap_or_else(|| key.node_id());
    let machine_key = session.keys().public(name)?.machine_key;
    Ok(ClaimedKey {
        keys: claim(&key, machine_key, node, ledger)?,
        name: holder(name)?,
    })
}

fn holder(name: &str) -> Result<Slug, CliError> {
    name.parse()
        .map_err(|error| CliError::usage(codes::MEMBER_NAME, format!("{name:?}: {error}")))
}

/// Reads a key claim from `file`. If no such file exists, creates a claim with the user's key of that name. `node` is
/// the member that will use the key, or `None` for a newcomer.
pub fn claimed(
    file: &str,
    node: Option<NodeId>,
    state: &State,
    session: &CliSession,
) -> Result<ClaimedKey, CliError> {
    let whom = node.map_or_else(String::new, |node| format!(" --for {node}"));
    let hint = format!(
        "ask the key's owner for the file that this writes: `althing key claim NAME --group {}{whom} --out claim.json`",
        state.ledger
    );

    let path = Path::new(file);
    if !path.exists() {
        own_key(file, session).map_err(|error| match error.code.as_str() {
            codes::KEY_NOT_FOUND => {
                error.hint(format!("{hint}. `althing key list` shows your own keys"))
            }
            _ => error,
        })?;
        return claim_own(file, node, state.ledger, session);
    }

    let text = read_text(path)?;
    let claim: ClaimedKey = serde_json::from_str(&text).map_err(|error| {
        let problem = match PublicKeyExport::read(text.as_bytes()) {
            Ok(_) => "this is only a public key, which its owner has not claimed for this group"
                .to_owned(),
            Err(_) => format!("expected a claimed key: {error}"),
        };
        let message = format!("{}: {problem}", path.display());
        CliError::usage("key.claim", message).hint(&hint)
    })?;

    if let Some(node) = node
        && claim.keys.node != node
    {
        let member = state.members.name_of(node);
        let message = format!(
            "{}: this claim was not made with --for {member}",
            path.display()
        );
        let error = CliError::new(ExitReason::NoAuthority, codes::MEMBER_UNKNOWN, message);
        return Err(error.hint(hint));
    }
    Ok(claim)
}

/// Returns the user's public key with this name, for an argument that does not name a file.
fn own_key(name: &str, session: &CliSession) -> Result<PublicKeyExport, CliError> {
    session.keys().public(name).map_err(|error| {
        if !matches!(error.code(), codes::KEY_NOT_FOUND | codes::KEY_NAME) {
            return error.into();
        }
        let message = format!("there is neither a file nor a key {}", escaped(name));
        CliError::new(ExitReason::NoAuthority, codes::KEY_NOT_FOUND, message)
            .hint("`althing key list` shows your keys, and `althing key new NAME` makes one")
    })
}

/// Reads a public key from `file`. If no such file exists, returns the user's public key of that name.
pub fn public_key(file: &str, session: &CliSession) -> Result<PublicKeyExport, CliError> {
    let path = Path::new(file);
    if !path.exists() || path.is_dir() {
        return own_key(file, session);
    }
    let opened = File::open(path).map_err(|error| CliError::file(path, &error))?;
    PublicKeyExport::read(opened).map_err(|error| {
        let mut failure = CliError::from(error);
        failure.message = format!("{}: {}", path.display(), failure.message);
        failure
    })
}
