//! The arguments of proposals about grants and freezes.

use std::collections::BTreeSet;

use clap::Args;

use super::files::{ARTIFACT, NamedFiles};
use super::remote::whole_id;
use crate::error::CliError;
use crate::resolve;
use crate::session::CliSession;
use althing::rules::State;
use althing::rules::action::{Action, FreezeTarget, GrantTerms, RevocationTerms};
use althing::rules::names::NameError;
use althing::values::scope::{Scope, ScopeDimension};
use althing::values::time::{Seconds, Timestamp};
use althing::{GrantKind, SubjectName};
use althing_views::input::{self, Length};

/// The terms of a grant.
#[derive(Debug, Args)]
pub struct GrantArgs {
    /// The model or agent: a name such as gpt-4o, a DID or a URN.
    subject: SubjectName,
    /// An allowed value, or a limit (names that begin with max_). Repeat it for each value.
    #[arg(long, value_name = "KEY=VALUE")]
    scope: Vec<String>,
    /// The version that may run. Repeatable.
    #[arg(long, value_name = "VERSION")]
    version: Vec<String>,
    /// The model's files that may run, or their digest. Eight digits are enough if the ledger has it. Repeatable.
    #[arg(long, value_name = "PATH|SHA-256")]
    artifact: Vec<String>,
    /// Keep the names of the folder's files out of the proposal, and so out of the ledger.
    #[arg(long, requires = "artifact")]
    no_file_list: bool,
    /// How long the grant lasts after the decision: 12h, 30d, '6 months'.
    #[arg(long, value_name = "DURATION", conflicts_with = "expires")]
    duration: Option<Length>,
    /// When the grant ends. A date alone means its start, in UTC.
    #[arg(long, value_name = "DATE", value_parser = input::time)]
    expires: Option<Timestamp>,
    /// When the grant begins.
    #[arg(long, value_name = "DATE", value_parser = input::time)]
    not_before: Option<Timestamp>,
    /// A grant that this one replaces, without keeping its limits: its id or id prefix, or the name that has only this
    /// grant. Repeatable.
    #[arg(long, value_name = "GRANT")]
    replaces: Vec<String>,
    /// Allow only on replicas that heard from the host within this time: 5m, 1h.
    #[arg(long, value_name = "DURATION")]
    fresh_within: Option<Seconds>,
}

impl GrantArgs {
    pub fn files(&self, session: &CliSession) -> Result<NamedFiles, CliError> {
        NamedFiles::read(&self.artifact, session)
    }

    pub const fn lists_names(&self) -> bool {
        !self.no_file_list
    }

    pub fn same_durations(&self) -> BTreeSet<Seconds> {
        self.duration.map(Length::all_lengths).unwrap_or_default()
    }

    /// There is no `state` with `--remote`.
    pub fn terms(
        &self,
        state: Option<&State>,
        kind: GrantKind,
        files: &NamedFiles,
    ) -> Result<GrantTerms, CliError> {
        let replaces = self.replaces.iter().map(|text| match state {
            Some(state) => resolve::grant_of(state, &self.subject.subject(kind), text),
            None => whole_id(text),
        });
        Ok(GrantTerms {
            duration_seconds: self.duration.map(|length| term_of(length, state)),
            expires_at: self.expires,
            fresh_within: self.fresh_within,
            not_before: self.not_before,
            replaces: replaces.collect::<Result<BTreeSet<_>, _>>()?,
            scope: scope_of(state, &self.scope, &self.version, files)?,
            subject: self.subject.subject(kind),
        })
    }
}

/// The term that `--duration` asks for. There is no `state` with `--remote`.
pub(super) fn term_of(length: Length, state: Option<&State>) -> Seconds {
    match state {
        Some(state) => length.counted_from(state.now),
        // A rerun in another month has to ask for the same term.
        None => length.nominal(),
    }
}

/// The scope that `--scope`, `--version` and `--artifact` describe.
pub(super) fn scope_of(
    state: Option<&State>,
    limits: &[String],
    versions: &[String],
    files: &NamedFiles,
) -> Result<Scope, CliError> {
    let mut scope = typed_scope("--scope", limits)?;
    for version in versions {
        let added = scope.allow("version", version);
        added.map_err(|error| CliError::usage("proposal.scope", error.to_string()))?;
    }
    files.add_to_scope(state, &mut scope)?;
    Ok(scope)
}

/// Reads the `KEY=VALUE` arguments of an option.
pub(super) fn typed_scope(option: &str, arguments: &[String]) -> Result<Scope, CliError> {
    let mut scope = Scope::unrestricted();
    for argument in arguments {
        let invalid =
            |problem| CliError::usage("proposal.scope", format!("{option} {argument}: {problem}"));
        for (key, value) in input::pairs(argument).map_err(invalid)? {
            scope
                .allow(&key, value)
                .map_err(|error| invalid(error.to_string()))?;
        }
    }
    Ok(scope)
}

/// A part of a grant, passed on.
#[derive(Debug, Args)]
pub struct DelegationArgs {
    #[command(flatten)]
    pub terms: GrantArgs,
    /// The grant to delegate from: its id or id prefix, or the agent that has only this grant.
    #[arg(long, value_name = "GRANT")]
    parent: String,
}

impl DelegationArgs {
    pub fn action(&self, state: &State, files: &NamedFiles) -> Result<Action, CliError> {
        let parent = resolve::grant(state, &self.parent)?;
        let scope = state.grants.get(parent).map(|grant| &grant.terms.scope);
        let mut dimensions = scope.into_iter().flat_map(Scope::dimensions);
        let listed = dimensions.find(|(key, _)| key.as_str() == ARTIFACT);

        // A delegation may list only values that its parent lists. If the parent does not list this folder's layout
        // (the digest that also covers file names), use the content digest alone.
        let mut files = files.clone();
        for (_, artifact) in &mut files.read {
            if let (Some((_, ScopeDimension::Values(values))), Some(layout)) =
                (listed, artifact.layout())
                && !values.contains(layout)
            {
                *artifact = artifact.digest().into();
            }
        }

        let terms = self
            .terms
            .terms(Some(state), GrantKind::Delegation, &files)?;
        Ok(Action::Delegation { parent, terms })
    }
}

/// The grants that end.
#[derive(Debug, Args)]
pub struct RevocationArgs {
    /// The model or agent: a name such as gpt-4o, a DID or a URN.
    #[arg(value_parser = crate::resolve::shown_name)]
    subject: SubjectName,
    /// Revoke only this grant: its id, a prefix, or the exact name of its version.
    #[arg(long, value_name = "GRANT")]
    grant: Option<String>,
}

impl RevocationArgs {
    pub fn terms(&self, state: &State, kind: GrantKind) -> Result<RevocationTerms, CliError> {
        let grant = self
            .grant
            .as_deref()
            .map(|text| resolve::grant_to_revoke(state, kind, &self.subject.subject(kind), text));
        Ok(RevocationTerms {
            grant_id: grant.transpose()?,
            subject: self.subject.existing(state, kind).map_err(name_error)?,
        })
    }
}

pub fn name_error(error: NameError) -> CliError {
    CliError::usage("usage", error.to_string())
}

fn freeze_target(text: &str, state: &State) -> Result<FreezeTarget, CliError> {
    if text == "*" {
        return Ok(FreezeTarget::Everything);
    }
    let resolved = crate::resolve::shown_name(text).and_then(|name| name.resolve(state));
    let (_, subject) =
        resolved.map_err(|error| name_error(error).hint("write '*' for everything"))?;
    Ok(FreezeTarget::Subject(subject))
}

/// A freeze.
#[derive(Debug, Args)]
pub struct FreezeArgs {
    /// The model or agent, or '*' for everything.
    target: String,
    /// How long the freeze lasts, at most 3d.
    #[arg(long, value_name = "DURATION", default_value = "3d")]
    duration: Seconds,
}

impl FreezeArgs {
    pub fn action(&self, state: &State) -> Result<Action, CliError> {
        Ok(Action::EmergencyFreeze {
            duration_seconds: self.duration,
            target: freeze_target(&self.target, state)?,
        })
    }
}

/// The end of a freeze.
#[derive(Debug, Args)]
pub struct LiftArgs {
    /// The model or agent, or '*', as it was frozen.
    target: String,
}

impl LiftArgs {
    pub fn action(&self, state: &State) -> Result<Action, CliError> {
        Ok(Action::LiftFreeze {
            target: freeze_target(&self.target, state)?,
        })
    }
}
