//! `althing token`: let programs use the server.

use std::collections::BTreeSet;
use std::io::ErrorKind;

use clap::{Args, Subcommand};
use serde::Serialize;

use super::propose::name_error;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::resolve;
use crate::session::CliSession;
use althing::values::label::Label;
use althing::values::time::Timestamp;
use althing::{NodeId, Seconds, Subject, SubjectName};
use althing_app::status::{ExpiringToken, new_token};
use althing_hosting::internal::{Lease, leases_of_token, note_revoked_token};
use althing_server::TokenScope;
use althing_server::tokens::{ApiToken, TokenBinding, TokenError, TokenFile};
use althing_views::layout::{self, Column, Table, Text, escaped, fields};

/// Let programs use the server.
#[derive(Debug, Subcommand)]
pub enum TokenCommand {
    /// Create a token. It is shown once; only its hash is stored.
    #[command(after_long_help = help!(
        "  althing token create triage-service --scope check
  althing token create board-chair --scope sign --member clinic
  althing token create ci --propose triage
  althing token create rota --scope stop
  althing token create on-call --operator
  althing token create dashboard --scope read --expires 2040-01-01T00:00:00Z"
    ))]
    Create(CreateTokenArgs),
    /// List the tokens.
    #[command(after_long_help = help!("  althing token list"))]
    List,
    /// Revoke a token immediately.
    #[command(after_long_help = help!("  althing token revoke 1f3c9a02"))]
    Revoke(RevokeTokenArgs),
}

/// Arguments of `token create`.
#[derive(Debug, Args)]
pub struct CreateTokenArgs {
    /// Who the token is for. The name appears in the server's log.
    name: Label,
    /// Give the token this scope: check, read, submit, record, sign or stop. Repeatable.
    #[arg(
        long = "scope",
        value_name = "SCOPE",
        required_unless_present_any = ["operator", "propose"]
    )]
    scopes: Vec<TokenScope>,
    /// The member that a `sign`, `stop` or --propose token signs for. [default: the member whose key you hold]
    #[arg(long, value_name = "MEMBER")]
    member: Option<String>,
    /// Allow blocking and unblocking subjects on this installation. Includes the token scope `check`.
    #[arg(long)]
    operator: bool,
    /// Allow `propose --remote` for this model or agent, but no voting. Write a new agent as urn:agent:NAME. Includes
    /// the token scope `check`. Repeatable.
    #[arg(long, value_name = "SUBJECT")]
    propose: Vec<SubjectName>,
    /// When the token expires. [default: never]
    #[arg(long, value_name = "TIME", value_parser = althing_views::input::time)]
    expires: Option<Timestamp>,
}

/// Arguments of `token revoke`.
#[derive(Debug, Args)]
pub struct RevokeTokenArgs {
    /// The token's id, or its name.
    id: String,
}

/// A token without its secret.
#[derive(Serialize)]
struct TokenView {
    id: String,
    name: Label,
    scopes: Vec<TokenScope>,
    created_at: Timestamp,
    expires_at: Option<Timestamp>,
    member: Option<NodeId>,
    operator: bool,
    proposes: Vec<Subject>,
}

impl TokenView {
    fn of(token: ApiToken, binding: &TokenBinding) -> Self {
        Self {
            scopes: binding.scopes_of(&token),
            id: token.id,
            name: token.name,
            created_at: token.created_at,
            expires_at: token.expires_at,
            member: binding.member(),
            operator: binding.is_operator(),
            proposes: binding.proposes().iter().cloned().collect(),
        }
    }

    fn scopes(&self) -> String {
        let mut names = Vec::from_iter(self.scopes.iter().map(ToString::to_string));
        names.extend(self.operator.then(|| "operator".to_owned()));
        names.extend(self.proposes.iter().map(|it| format!("propose {it}")));
        names.join(", ")
    }

    fn signs_for(&self) -> String {
        match self.member {
            Some(member) => member.short(),
            None if self.scopes.iter().any(|it| it.signs()) || !self.proposes.is_empty() => {
                "not bound yet".to_owned()
            }
            None => String::new(),
        }
    }

    fn expires(&self) -> String {
        self.expires_at
            .map_or_else(|| "never".to_owned(), layout::time)
    }
}

#[derive(Serialize)]
struct CreateReport {
    #[serde(flatten)]
    token: TokenView,
    secret: String,
}

impl CommandReport for CreateReport {
    const SCHEMA: &'static str = "althing.token-create/1";

    fn text(&self) -> String {
        fields(&[
            ("id", self.token.id.clone()),
            ("scopes", self.token.scopes()),
            ("expires", self.token.expires()),
            ("token", self.secret.clone()),
        ])
        .to_string()
    }
}

#[derive(Serialize)]
struct ListReport {
    tokens: Vec<TokenView>,
    expiring_tokens: Vec<ExpiringToken>,
}

impl CommandReport for ListReport {
    const SCHEMA: &'static str = "althing.tokens/1";

    fn text(&self) -> String {
        let mut table = Table::new([
            Column::fixed("id"),
            Column::wrapped("name"),
            Column::wrapped("scopes"),
            Column::fixed("expires"),
            Column::fixed("signs for"),
        ]);
        for token in &self.tokens {
            table.row([
                token.id.clone(),
                escaped(token.name.as_str()),
                token.scopes(),
                token.expires(),
                token.signs_for(),
            ]);
        }

        let mut text = Text::new();
        if table.is_empty() {
            text.line("There are no tokens. To make one: althing token create NAME --scope check");
        }
        text.table(table).gap();
        for token in &self.expiring_tokens {
            text.warning(escaped(&token.warning()));
        }
        text.to_string()
    }
}

#[derive(Serialize)]
struct RevokeReport {
    id: String,
    name: Label,
}

impl CommandReport for RevokeReport {
    const SCHEMA: &'static str = "althing.token-revoke/1";

    fn text(&self) -> String {
        Text::of(format!("Revoked token {} ({}).", self.id, self.name)).to_string()
    }
}

/// Runs `althing token`.
pub fn run(
    command: &TokenCommand,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let file = TokenFile::of_ledger(session.dir()?);
    match command {
        TokenCommand::Create(create) => {
            if create.expires.is_some_and(|end| end <= session.now()) {
                let message = "--expires must be in the future";
                return Err(CliError::usage("token.expires", message));
            }

            let mut scopes = create.scopes.clone();
            if create.operator || !create.propose.is_empty() {
                scopes.push(TokenScope::Check);
            }
            scopes.sort_unstable();
            scopes.dedup();
            let mut binding = member_binding(create, session, output)?;
            if create.operator {
                binding = binding.with_operator();
            }
            for name in &create.propose {
                let (_, subject) = name.actor(&session.view()?.state).map_err(name_error)?;
                binding = binding.with_proposals_for(subject);
            }

            let new = file.create_bound(create.name.clone(), scopes, create.expires, binding)?;

            output.note("the token is shown only once: store it where only its user can read it");
            let hint = format!(
                "the token was not shown: run `althing token revoke {}` and create another",
                new.token.id
            );
            let report = CreateReport {
                token: TokenView::of(new.token, &new.binding),
                secret: new.secret,
            };
            output.show(&report).map_err(|failure| failure.hint(hint))?;
        }
        TokenCommand::List => {
            let mut tokens = Vec::new();
            for (token, binding) in file.list_bound()? {
                tokens.push(TokenView::of(token, &binding));
            }
            output.show(&ListReport {
                tokens,
                expiring_tokens: file.credentials(session.now()).expiring,
            })?;
        }
        TokenCommand::Revoke(revoke) => {
            let ApiToken { id, name, .. } = revoke_token(&file, &revoke.id, session)?;
            output.report(&RevokeReport { id, name });
        }
    }
    Ok(ExitReason::Ok)
}

/// Revokes a token, after saying what that stops. A leaked token must be revocable whatever state the leases are in.
fn revoke_token(file: &TokenFile, typed: &str, session: &CliSession) -> Result<ApiToken, CliError> {
    let tokens = file.list()?;
    let token = token_of(&tokens, typed)?;
    let dir = session.ledger_dir();
    let leases = leases_of_token(dir, &token.id, session.now())
        .inspect_err(|error| session.warn(&escaped(&error.to_string())))
        .unwrap_or_default();

    if !leases.is_empty() {
        let stops = BTreeSet::from_iter(leases.iter().map(stop_of));
        let scopes = Vec::from_iter(token.scopes.iter().map(ToString::to_string));
        session.warn(&escaped(&format!(
            "{} To keep it running, put a new token in its token file: {}",
            Vec::from_iter(stops).join(" "),
            new_token(token.name.as_str(), &scopes)
        )));
        session.confirm_loss("Revoke it?")?;
    }

    let revoked = file.revoke(&token.id)?;
    for lease in &leases {
        if let Err(error) = note_revoked_token(dir, lease, session.now()) {
            session.warn(&escaped(&error.to_string()));
        }
    }
    Ok(revoked)
}

/// What becomes of a lease's work without its token.
fn stop_of(lease: &Lease) -> String {
    let name = layout::bare_name(&lease.subject);
    match lease
        .term_ms
        .and_then(|term| Seconds::new(term.div_ceil(1_000)))
    {
        Some(term) => format!(
            "{name} runs on {} with this token, and stops within {}.",
            lease.machine,
            layout::duration(term)
        ),
        None => format!("A proxy asks for {name} with this token, and then refuses every request."),
    }
}

/// Resolves a name to an id. A token and its successor often share a name, so that is never guessed.
fn token_of<'a>(tokens: &'a [ApiToken], typed: &str) -> Result<&'a ApiToken, CliError> {
    if let Some(token) = tokens.iter().find(|token| token.id == typed) {
        return Ok(token);
    }
    let named = tokens.iter().filter(|token| token.name.as_str() == typed);
    match &Vec::from_iter(named)[..] {
        [] => Err(TokenError::Unknown(typed.to_owned()).into()),
        [only] => Ok(only),
        several => {
            let several = Vec::from_iter(several.iter().map(|token| token.id.as_str()));
            let message = format!(
                "several tokens are named {typed}, oldest first: {}",
                several.join(", ")
            );
            Err(
                CliError::new(ExitReason::Failure, "token.ambiguous", message)
                    .hint("revoke one by its id"),
            )
        }
    }
}

/// Binds a token that signs or proposes to the named member, or to the only member whose key is here.
fn member_binding(
    create: &CreateTokenArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<TokenBinding, CliError> {
    let unbound = TokenBinding::default();
    if !create.scopes.iter().any(|it| it.signs()) && create.propose.is_empty() {
        return match create.member {
            Some(_) => Err(CliError::usage(
                "token.member",
                "--member requires --scope sign, --scope stop or --propose",
            )),
            None => Ok(unbound),
        };
    }

    let state = session.view()?.state;
    let candidates = match &create.member {
        Some(name) => vec![resolve::member(&state, name)?],
        None => {
            // The user who manages tokens need not be able to read the keys.
            let keys = session.keys().list().unwrap_or_default();
            let members = keys
                .iter()
                .filter_map(|key| state.members.with_key(&key.export.key));
            members.map(|(member, _)| member).collect()
        }
    };

    let [member] = candidates[..] else {
        // Not an error: existing scripts create such tokens without --member.
        session.warn("this token will belong to the first member it signs for; use --member to choose one now");
        return Ok(unbound);
    };

    output.note(&format!(
        "this token signs for {} only",
        state.members.name_of(member)
    ));
    Ok(unbound.with_member(member))
}

impl From<TokenError> for CliError {
    fn from(error: TokenError) -> Self {
        let failure = Self::new(ExitReason::Failure, error.code(), error.to_string());
        match &error {
            TokenError::Unknown(_) => failure.hint("`althing token list` shows their ids"),
            TokenError::Io { source, .. } if source.kind() == ErrorKind::FileTooLarge => {
                failure.hint("revoke the tokens that are no longer needed")
            }
            TokenError::Io { .. } => failure.hint("check the file's permissions, and the disk"),
            TokenError::Permissions(_) => failure.hint("chmod 600 it"),
            _ => failure,
        }
    }
}
