//! `althing propose renew`: replace a grant with one that has the same limits, optionally for another version.

use std::collections::BTreeSet;

use clap::Args;

use super::files::{ARTIFACT, NamedFiles};
use super::terms::name_error;
use crate::commands::planning::PlanArgs;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::resolve;
use crate::session::CliSession;
use althing::ledger::signing::ProposalDraft;
use althing::model_files::{ModelContents, ProposedFiles};
use althing::rules::action::{Action, GrantTerms};
use althing::rules::grants::CheckReason;
use althing::values::label::{Prose, Title};
use althing::values::scope::{Scope, ScopeDimension};
use althing::values::time::{Seconds, Timestamp};
use althing::{Grant, GrantId, GrantKind, State, Subject, SubjectName};
use althing_views::authorizations::GrantView;
use althing_views::model::renewal;
use althing_views::terminal::quotes::own_title;
use althing_views::{SettledState, input, layout};

/// The scope's key for versions.
const VERSION: &str = "version";

/// Arguments of `propose renew`.
#[derive(Debug, Args)]
pub struct RenewalArgs {
    /// The model or agent, or the id of a grant.
    subject: SubjectName,
    /// The grant to renew, if the subject has several: its id, or a prefix.
    #[arg(long, value_name = "GRANT")]
    grant: Option<String>,
    /// The version that may run instead of the old one. Repeatable.
    #[arg(long, value_name = "VERSION")]
    version: Vec<String>,
    /// The files that may run instead of the old ones, or their digest. Eight digits are enough if the ledger has it.
    /// Repeatable.
    #[arg(long, value_name = "PATH|SHA-256")]
    artifact: Vec<String>,
    /// How long the new grant lasts after the decision: 12h, 30d. [default: as long as the old one]
    #[arg(long, value_name = "DURATION", conflicts_with = "expires")]
    duration: Option<Seconds>,
    /// When the new grant ends. A date alone means its start, in UTC.
    #[arg(long, value_name = "DATE", value_parser = input::time)]
    expires: Option<Timestamp>,
    /// A one-line summary. [default: "Renewal: " and the old title, or what changes]
    #[arg(long)]
    title: Option<Title>,
    /// The reasons for the proposal.
    #[arg(long, default_value = "", hide_default_value = true)]
    description: Prose,
    /// Approve it at once.
    #[arg(long, conflicts_with = "out")]
    pub approve: bool,
    #[command(flatten)]
    pub signing: PlanArgs,
}

impl RenewalArgs {
    pub fn files(&self) -> Result<NamedFiles, CliError> {
        NamedFiles::read(&self.artifact)
    }

    pub fn draft(
        &self,
        state: &State,
        files: &NamedFiles,
        session: &CliSession,
    ) -> Result<ProposalDraft, CliError> {
        let (id, old) = self.old_grant(state)?;
        let scope = self.scope(state, &old.terms.scope, files)?;
        let title = match &self.title {
            Some(title) => title.clone(),
            None if scope == old.terms.scope => default_title(state, id, old)?,
            // The old title probably names the old version.
            None => self.title_of_change(state, old, &scope)?,
        };

        let action = self.action(state, id, old, scope);
        let parameters = files.parameters(&action, !hides_file_names(state, id), session);
        Ok(ProposalDraft {
            action,
            title,
            description: self.description.clone(),
            parameters,
        })
    }

    /// The old scope, with the version and the files exchanged if new ones are given.
    fn scope(&self, state: &State, old: &Scope, files: &NamedFiles) -> Result<Scope, CliError> {
        let mut pairs = Vec::from_iter(self.version.iter().map(|it| (VERSION, it.clone())));
        for (key, dimension) in old.dimensions() {
            match (key.as_str(), dimension) {
                (VERSION, _) if !self.version.is_empty() => {}
                (ARTIFACT, _) if !self.artifact.is_empty() => {}
                (key, ScopeDimension::Limit(limit)) => pairs.push((key, limit.to_string())),
                (key, ScopeDimension::Values(values)) => {
                    pairs.extend(values.iter().map(|value| (key, value.clone())));
                }
            }
        }

        let mut scope = Scope::unrestricted();
        for (key, value) in pairs {
            let added = scope.allow(key, &value);
            added.map_err(|error| CliError::usage("proposal.scope", error.to_string()))?;
        }
        files.add_to_scope(state, &mut scope)?;
        Ok(scope)
    }

    fn title_of_change(
        &self,
        state: &State,
        old: &Grant,
        scope: &Scope,
    ) -> Result<Title, CliError> {
        let name = layout::name(state, &old.terms.subject);
        let new = if self.version.is_empty() {
            format!("files {}", layout::files(scope))
        } else {
            format!("version {}", self.version.join(" or "))
        };
        let title = format!("Change {name:.120} to {new:.100}").parse::<Title>();
        title.map_err(|error| CliError::usage("usage", error.to_string()))
    }

    fn action(&self, state: &State, id: GrantId, old: &Grant, scope: Scope) -> Action {
        let lasted = renewal::term(state, id);
        let not_before = old.terms.not_before.filter(|start| *start > state.now);
        let (duration_seconds, expires_at) = match (self.duration, self.expires, not_before) {
            (None, None, None) => (lasted, None),
            // The old grant has not started yet, so keep its end date. A duration counts from the decision, and could
            // run out before the grant starts.
            (None, None, Some(_)) => (None, old.expires_at),
            (duration, end, _) => (duration, end),
        };

        let terms = GrantTerms {
            duration_seconds,
            expires_at,
            not_before,
            replaces: BTreeSet::from([id]),
            scope,
            ..old.terms.clone()
        };
        match (old.kind, old.parent) {
            (_, Some(parent)) => Action::Delegation {
                parent: latest_renewal(state, parent),
                terms,
            },
            (GrantKind::Model, None) => Action::AuthorizeModel(terms),
            (_, None) => Action::AuthorizeAgent(terms),
        }
    }

    /// The subject, and the grant if one was named. A subject's name wins over a grant's id.
    fn subject_and_grant(&self, state: &State) -> Result<(Subject, Option<GrantId>), CliError> {
        let chosen = self.grant.as_ref().map(|text| resolve::grant(state, text));
        let unknown = match self.subject.resolve(state) {
            Ok((_, subject)) => return Ok((subject, chosen.transpose()?)),
            Err(error) => name_error(error),
        };

        let text = self.subject.to_string();
        if chosen.is_some() || state.proposals.with_id_prefix(&text).next().is_none() {
            return Err(unknown);
        }
        let id = resolve::grant(state, &text)?;
        let grant = state.grants.get(id).ok_or(unknown)?;
        Ok((grant.terms.subject.clone(), Some(id)))
    }

    /// Finds the grant to renew. Expired grants are considered only if there is no current one, and revoked ones never.
    fn old_grant<'a>(&self, state: &'a State) -> Result<(GrantId, &'a Grant), CliError> {
        let (subject, chosen) = self.subject_and_grant(state)?;
        let kinds = GrantKind::ALL.iter();
        let standing = kinds.flat_map(|kind| state.grants.standing(*kind, &subject));

        let settled = SettledState::new(state, state.now);
        let (expired, current): (Vec<_>, Vec<_>) = standing
            .filter(|id| chosen.is_none_or(|chosen| chosen == *id))
            .filter_map(|id| Some((id, state.grants.get(id)?)))
            .filter(|(id, grant)| GrantView::of(&settled, *id, grant).ended_by.is_none())
            .partition(|(_, grant)| grant.state(state.now) == CheckReason::Expired);
        let candidates = if current.is_empty() { expired } else { current };

        let subject = layout::name(state, &subject);
        let (code, message, hint) = match candidates[..] {
            [only] => return Ok(only),
            [] => (
                "grant.unknown",
                format!("{subject} has no such grant, or it was revoked or replaced"),
                "`althing grants` lists them; `althing propose authorize-model` or `authorize-agent` makes a new one",
            ),
            _ => {
                let ids: Vec<String> = candidates.iter().map(|(id, _)| id.short()).collect();
                (
                    "grant.ambiguous",
                    format!("{subject} has several grants: {}", ids.join(", ")),
                    "choose one with --grant; `althing grants` shows their terms",
                )
            }
        };
        Err(CliError::new(ExitReason::Refused, code, message).hint(hint))
    }
}

/// Returns whether a grant's folder was proposed without its file list. An upgrade then omits the list too, because
/// names can't be removed from the ledger later.
fn hides_file_names(state: &State, grant: GrantId) -> bool {
    state.proposals.get(grant).is_some_and(|vote| {
        let known = ProposedFiles::of(state, &vote.content.action, &vote.content.parameters);
        let mut models = known.files.iter();
        models.any(|model| model.contents == ModelContents::UnlistedFolder)
    })
}

/// Derives the title from the old one, because lists use titles to tell a subject's grants apart.
fn default_title(state: &State, id: GrantId, old: &Grant) -> Result<Title, CliError> {
    const PREFIX: &str = "Renewal: ";
    let content = state.proposals.get(id).map(|vote| &vote.content);
    let own = content.and_then(|it| own_title(it.action.subject(), it.title.as_str()));
    // Earlier releases gave every renewal the title "Renewal".
    if let Some(own) = own.filter(|own| *own != "Renewal")
        && let Ok(title) = format!("{PREFIX}{}", own.trim_start_matches(PREFIX)).parse()
    {
        return Ok(title);
    }
    let suggested = format!("Renew {:.240}", old.terms.subject.as_str()).parse::<Title>();
    suggested.map_err(|error| CliError::usage("usage", error.to_string()))
}

/// Follows a grant's renewals to the newest one, so that a renewed delegation gets its parent's current grant.
fn latest_renewal(state: &State, grant: GrantId) -> GrantId {
    let renewals = std::iter::successors(Some(grant), |id| {
        let old = state.grants.get(*id)?;
        let (by, _) = old.ended?;
        (state.grants.get(by)?.terms.subject == old.terms.subject).then_some(by)
    });
    renewals.last().unwrap_or(grant)
}
