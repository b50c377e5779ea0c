//! `althing founding`: review and sign the founding file that the founders pass around.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::statement_file::{read_text, write_text};
use althing::ledger::signing::JournaledKey;
use althing::rules::policy::Policy;
use althing::rules::preview::{fingerprint, percent};
use althing::rules::statement::Statement;
use althing::rules::statements::{Founder, Founding, Genesis};
use althing::rules::{Constitution, State};
use althing::values::canonical::canonicalize;
use althing::values::id::{LedgerId, NodeId};
use althing::values::key::Signature;
use althing::values::slug::Slug;
use althing::values::time::Timestamp;
use althing::{MlDsaVerifier, Refusal, SignatureVerifier as _};
use althing_views::SettledState;
use althing_views::layout::{Column, Table, Text, escaped, fields, plural, quoted};
use althing_views::nodes::NodeList;

/// Look at a founding, and sign it.
#[derive(Debug, Subcommand)]
pub enum FoundingCommand {
    /// Show a founding, and who has signed it.
    #[command(after_long_help = help!("  althing founding show founding.json"))]
    Show(ShowFoundingArgs),
    /// Add your signature to a founding.
    #[command(after_long_help = help!("  althing founding sign founding.json --as clinic"))]
    Sign(SignFoundingArgs),
}

/// Arguments of `founding show`.
#[derive(Debug, Args)]
pub struct ShowFoundingArgs {
    /// The founding, as `althing init --out` wrote it.
    file: PathBuf,
}

/// Arguments of `founding sign`.
#[derive(Debug, Args)]
pub struct SignFoundingArgs {
    /// The founding, as `althing init --out` wrote it; signed in place.
    file: PathBuf,
    /// The name of your key. [default: the only one]
    #[arg(long = "as", value_name = "NAME")]
    signer: Option<String>,
}

/// A founding with the signatures that it has so far.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FoundingFile {
    signatures: BTreeMap<NodeId, Signature>,
    /// The statement that every founder signs.
    pub statement: Statement<Founding>,
}

impl FoundingFile {
    /// A founding that nobody has signed.
    pub const fn unsigned(statement: Statement<Founding>) -> Self {
        Self {
            signatures: BTreeMap::new(),
            statement,
        }
    }

    /// Reads a file.
    pub fn read(path: &Path) -> Result<Self, CliError> {
        Self::parse(&read_text(path)?).map_err(|error| {
            let message = format!("{}: expected a founding: {error}", path.display());
            CliError::usage("founding.malformed", message).hint(
                "use the file that `althing init --out` wrote; to change its terms, run that again",
            )
        })
    }

    /// An editor may have indented the file. The signatures are over the canonical form, so they still hold.
    fn parse(text: &str) -> Result<Self, String> {
        let value: Value = serde_json::from_str(text).map_err(|error| error.to_string())?;
        serde_json::from_str(canonicalize(&value)?.get()).map_err(|error| error.to_string())
    }

    /// Merges files that founders signed separately, in any order.
    pub fn merge(paths: &[PathBuf]) -> Result<Self, CliError> {
        let mut files = paths.iter().map(|path| Self::read(path));
        let missing = || CliError::usage("founding.missing", "expected a founding, found none");
        let mut merged = files.next().ok_or_else(missing)??;
        for (file, path) in files.zip(paths.iter().skip(1)) {
            let file = file?;
            if file.statement != merged.statement {
                let message = format!("{}: expected the same founding as before", path.display());
                return Err(CliError::usage("founding.other", message));
            }
            for founder in &file.statement.content().founders {
                if let Some(signature) = file.signatures.get(&founder.node())
                    && !merged.is_signed_by(founder)
                {
                    merged.signatures.insert(founder.node(), signature.clone());
                }
            }
        }
        Ok(merged)
    }

    /// Writes the file.
    pub fn write(&self, path: &Path, output: &CliOutput) -> Result<(), CliError> {
        let text = serde_json::to_string(self).unwrap_or_default();
        write_text(path, &(text + "\n"), output)
    }

    /// Shows the founding in a file, and adds the signature of the key with this name.
    fn sign_in_place(
        path: &Path,
        name: &str,
        session: &CliSession,
        output: &CliOutput,
    ) -> Result<Self, CliError> {
        let mut file = Self::read(path)?;
        crate::first_release::check_founding(file.statement.content(), session, output)?;
        let signer = session.signer(name)?;
        file.confirm(session)?;
        file.sign(name, &signer)?;
        file.write(path, output)?;
        Ok(file)
    }

    /// Shows everything that founders sign, and asks whether to sign it.
    pub fn confirm(&self, session: &CliSession) -> Result<(), CliError> {
        session.confirm(&format!("{}\n", self.report().terms("You are founding")))
    }

    /// Adds a founder's signature.
    pub fn sign(&mut self, name: &str, signer: &JournaledKey) -> Result<(), CliError> {
        let founders = &self.statement.content().founders;
        let founder = founders
            .iter()
            .find(|it| it.voting_key == *signer.key.public_key());
        let founder = founder.ok_or_else(|| {
            let message = format!("the key {name} does not belong to a founder");
            CliError::new(ExitReason::NoAuthority, "founding.not-a-founder", message)
        })?;
        let signature = signer.sign_founding(&self.statement)?;
        self.signatures.insert(founder.node(), signature);
        Ok(())
    }

    fn is_signed_by(&self, founder: &Founder) -> bool {
        let Some(signature) = self.signatures.get(&founder.node()) else {
            return false;
        };
        MlDsaVerifier.verify(&founder.voting_key, &self.statement.message(), signature)
    }

    /// The founders whose signature is in the file, but is not for this statement.
    fn with_invalid_signature(&self) -> Vec<Founder> {
        let mut founders = self.statement.content().founders.clone();
        founders.retain(|it| self.signatures.contains_key(&it.node()) && !self.is_signed_by(it));
        founders
    }

    /// The names of the founders who have not signed the statement as it is now.
    pub fn missing(&self) -> Vec<String> {
        let founders = self.statement.content().founders.iter();
        let missing = founders.filter(|it| !self.is_signed_by(it));
        missing.map(|founder| founder.name.to_string()).collect()
    }

    /// The founding with all signatures.
    pub fn complete(self) -> Result<Genesis, CliError> {
        let invalid = self.with_invalid_signature();
        if let Some(founder) = invalid.first() {
            let node = founder.node();
            let mut failure = CliError::from(Refusal::Signature { node });
            failure.message = format!("the file {}", changed_after(&invalid));
            return Err(failure.hint(
                "use the file as it was signed, or have them read and sign this one with `althing founding sign FILE`",
            ));
        }

        let missing = self.missing();
        if !missing.is_empty() {
            let message = format!("the signatures of {} are missing", missing.join(", "));
            let failure = CliError::new(ExitReason::NoAuthority, "founding.unsigned", message);
            return Err(failure.hint(
                "write it with --out FILE, have each founder run `althing founding sign FILE`, then pass the \
                 signed files to `althing init --from FILE…`",
            ));
        }

        let founders = self.statement.content().founders.iter();
        let signatures = founders.filter_map(|it| self.signatures.get(&it.node()).cloned());
        Ok(Genesis {
            signatures: signatures.collect(),
            statement: self.statement,
        })
    }

    /// Returns what founders see before they sign.
    pub fn report(&self) -> FoundingReport {
        let founding = self.statement.content();
        let constitution = Constitution::default();
        let state = State::founded(&self.statement, founding.created_at, constitution);
        let mut members = NodeList::of(&SettledState::new(&state, state.now));
        members.remarks.extend(founding.policy.spelling_warnings());
        FoundingReport {
            ledger: state.ledger,
            name: founding.name.to_string(),
            host: match &founding.host.url {
                Some(url) => format!("{} at {url}", state.members.name_of(founding.host.node)),
                None => state.members.name_of(founding.host.node),
            },
            members,
            requirements: founding.policy.requirements.len(),
            policy: founding.policy.clone(),
            created_at: founding.created_at,
            founders: founding.founders.clone(),
            missing: self.missing(),
            with_invalid_signature: self.with_invalid_signature(),
            is_known: false,
            is_migration: althing_legacy::is_migration(founding),
        }
    }
}

fn changed_after(signers: &[Founder]) -> String {
    let names = Vec::from_iter(signers.iter().map(|founder| founder.name.as_str()));
    format!("was changed after {} signed it", names.join(", "))
}

/// A founding, as founders see it before they sign.
#[derive(Debug, Serialize)]
pub struct FoundingReport {
    ledger: LedgerId,
    name: String,
    host: String,
    #[serde(flatten)]
    members: NodeList,
    requirements: usize,
    policy: Policy,
    created_at: Timestamp,
    #[serde(skip)]
    founders: Vec<Founder>,
    missing: Vec<String>,
    #[serde(skip)]
    with_invalid_signature: Vec<Founder>,
    /// True once the user has been shown the terms.
    #[serde(skip)]
    is_known: bool,
    #[serde(skip)]
    is_migration: bool,
}

impl FoundingReport {
    /// Sets whether the user has already seen the terms. If so, the text leaves them out.
    pub fn after(self, is_known: bool) -> Self {
        Self { is_known, ..self }
    }

    /// Everything that founders sign, in a sentence that begins with `opening`.
    fn terms(&self, opening: &str) -> Text {
        let rules = match self.requirements {
            0 => "only the built-in rules".to_owned(),
            count => plural(count, "further requirement"),
        };
        let mut text = Text::of(format!(
            "{opening} the group {}, with {rules}. {} is the host.",
            quoted(&self.name),
            escaped(&self.host)
        ));
        for requirement in &self.policy.requirements {
            let terms = Text::of(escaped(&requirement.to_string()));
            text.hanging(format!("  {} ", requirement.name), terms);
        }

        text.gap().table(self.founders());
        text.gap()
            .append(fields(&[("ledger id", self.ledger.to_string())]));
        text.gap();
        if !self.with_invalid_signature.is_empty() {
            let cause = changed_after(&self.with_invalid_signature);
            text.warning(format!(
                "This file {cause}, so they have not agreed to these terms."
            ));
        }
        for remark in &self.members.remarks {
            text.warning(escaped(remark));
        }
        text
    }

    /// The table of founders. It shows both keys for comparison, because a member's id covers only its voting key, but
    /// its machine key cosigns in its name.
    fn founders(&self) -> Table {
        let mut table = Table::new([
            Column::fixed("member"),
            Column::number("weight"),
            Column::number("of all"),
            Column::fixed("voting key"),
            Column::fixed("machine key"),
            Column::fixed("roles"),
            Column::fixed("domain"),
        ]);

        let total = self.members.total_weight;
        for founder in &self.founders {
            let machine_key = founder.machine_key.as_ref().map(fingerprint);
            let domain = founder.domain.as_ref().map(ToString::to_string);
            table.row([
                founder.name.to_string(),
                founder.weight.to_string(),
                percent(founder.weight.get(), total),
                fingerprint(&founder.voting_key),
                machine_key.unwrap_or_else(|| "none".to_owned()),
                Vec::from_iter(founder.roles.iter().map(Slug::as_str)).join(", "),
                domain.unwrap_or_default(),
            ]);
        }
        table
    }
}

impl CommandReport for FoundingReport {
    const SCHEMA: &'static str = "althing.founding/1";

    fn text(&self) -> String {
        let compare = if self.is_migration {
            " --ledger OLD"
        } else {
            ""
        };

        let signed = match self.missing.as_slice() {
            // `init --from` would found it without the old ledger's predictions and tokens.
            [] if self.is_migration => {
                "All founders have signed. The host puts this file back and repeats `althing migrate`.".to_owned()
            }
            [] => {
                "All founders have signed. To found the group: althing init --from FILE".to_owned()
            }
            missing => format!(
                "Still to sign: {}. Send them the file, and compare the ledger id over a separate channel. \
                 Each runs `althing founding sign FILE{compare}`.",
                missing.join(", ")
            ),
        };

        let mut text = Text::new();
        if !self.is_known {
            text = self.terms("This founds");
        }
        text.gap().line(signed).to_string()
    }
}

/// Runs `althing founding`.
pub fn run(
    command: &FoundingCommand,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    match command {
        FoundingCommand::Show(show) => output.show(&FoundingFile::read(&show.file)?.report())?,
        FoundingCommand::Sign(sign) => {
            // Prefer the key with exactly this name. `key_name` would look the name up as a member of an existing
            // ledger, where that member may have rotated to another key.
            let name = match sign.signer.as_deref() {
                Some(name) if session.keys().public(name).is_ok() => name.to_owned(),
                given => session.key_name(given)?,
            };
            let file = FoundingFile::sign_in_place(&sign.file, &name, session, output)?;
            output.report(&file.report().after(session.has_shown()));
        }
    }
    Ok(ExitReason::Ok)
}
