//! `althing propose renew`: replace a grant, and keep whatever the options don't change.

use std::collections::BTreeSet;

use clap::Args;

use super::citations::CitationArgs;
use super::files::NamedFiles;
use super::remote::whole_id;
use super::terms::{name_error, scope_of, term_of, typed_scope};
use crate::commands::planning::PlanArgs;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::resolve;
use crate::session::CliSession;
use althing::internal::renewal::{Renewal, RenewalError, hides_file_names, standing_renewal};
use althing::internal::request::{GrantRequest, RequestedAction};
use althing::internal::restoration::{restored_as, stopped_grants};
use althing::ledger::signing::ProposalDraft;
use althing::values::label::{Prose, Title};
use althing::values::time::{Seconds, Timestamp};
use althing::{GrantId, State, Subject, SubjectName};
use althing_app::Access;
use althing_app::situation::Situation;
use althing_views::input::{self, Length};
use althing_views::layout;
use althing_views::wording::names::Names;
use althing_views::wording::renewals::default_title;

const NO_GRANT: &str = "`althing grants` lists them; `althing propose authorize-model` or `authorize-agent` makes a new one";

/// Arguments of `propose renew`.
#[derive(Debug, Args)]
pub struct RenewalArgs {
    /// The model or agent, or the id of a grant. Only an id can bring back a revoked grant.
    #[arg(value_parser = crate::resolve::shown_name)]
    subject: SubjectName,
    /// The grant to renew, if the subject has several: its id, or a prefix.
    #[arg(long, value_name = "GRANT")]
    grant: Option<String>,
    /// Renew the one grant that lists this value, such as env=prod. Repeatable.
    #[arg(long = "where", value_name = "KEY=VALUE")]
    selector: Vec<String>,
    /// A new value or limit, which replaces that key's old ones. Repeatable.
    #[arg(long, value_name = "KEY=VALUE")]
    scope: Vec<String>,
    /// The version that may run instead of the old one. Repeatable.
    #[arg(long, value_name = "VERSION")]
    version: Vec<String>,
    /// The files that may run instead of the old ones, or their digest. Eight digits are enough if the ledger has it.
    /// Repeatable.
    #[arg(long, value_name = "PATH|SHA-256")]
    artifact: Vec<String>,
    /// How long the new grant lasts after the decision: 12h, 30d, '6 months'. [default: as long as the old one]
    #[arg(long, value_name = "DURATION", conflicts_with = "expires")]
    duration: Option<Length>,
    /// When the new grant ends. A date alone means its start, in UTC.
    #[arg(long, value_name = "DATE", value_parser = input::time)]
    expires: Option<Timestamp>,
    /// A one-line summary. With new files, name the version in up to 32 characters, such as 'Chat 2'.
    /// [default: "Renewal: " and the old title, or what changes]
    #[arg(long)]
    title: Option<Title>,
    /// The reasons for the proposal.
    #[arg(long, default_value = "", hide_default_value = true)]
    description: Prose,
    #[command(flatten)]
    pub citations: CitationArgs,
    /// Approve it at once.
    #[arg(long, conflicts_with = "out")]
    pub approve: bool,
    #[command(flatten)]
    pub signing: PlanArgs,
}

impl RenewalArgs {
    pub fn files(&self, session: &CliSession) -> Result<NamedFiles, CliError> {
        NamedFiles::read(&self.artifact, session)
    }

    pub fn is_untitled_change(&self) -> bool {
        let changes = [&self.scope, &self.version, &self.artifact];
        self.title.is_none() && changes.iter().any(|values| !values.is_empty())
    }

    pub fn same_durations(&self) -> BTreeSet<Seconds> {
        self.duration.map(Length::all_lengths).unwrap_or_default()
    }

    pub fn draft(
        &self,
        state: &State,
        files: &NamedFiles,
        session: &CliSession,
    ) -> Result<ProposalDraft, CliError> {
        let (subject, grant) = self.subject_and_grant(state)?;
        let renewal = self
            .renewal(Some(state), grant, files)?
            .with_subject(subject);
        if let Some(earlier) = self.earlier_draft(&renewal, state) {
            return Ok(earlier);
        }
        let (id, action) = renewal
            .resolve_or_restore(state)
            .map_err(|error| explain(error, &renewal, state, session))?;
        if grant.is_none() && renewal.changes.is_unrestricted() {
            warn_of_other_outages(id, &renewal.subject, state, session);
        }

        let title = match &self.title {
            Some(title) => title.clone(),
            None => default_title(state, &renewal, id)
                .parse::<Title>()
                .map_err(|error| CliError::usage("usage", error.to_string()))?,
        };
        let parameters = files.parameters(&action, !hides_file_names(state, id), session);
        Ok(ProposalDraft {
            action,
            title,
            description: self.description.clone(),
            parameters,
        })
    }

    /// The draft by which an earlier run has renewed a grant that is named by its id. That id is no longer renewable.
    fn earlier_draft(&self, renewal: &Renewal, state: &State) -> Option<ProposalDraft> {
        let in_another_month = |duration| {
            let mut renewal = renewal.clone();
            renewal.duration = Some(duration);
            renewal.passed_vote(state)
        };
        let vote = renewal
            .passed_vote(state)
            .or_else(|| self.same_durations().into_iter().find_map(in_another_month))?;
        let earlier = ProposalDraft::of(&vote.content);
        let has_same_title = match &self.title {
            Some(title) => *title == earlier.title,
            None => default_title(state, renewal, renewal.grant?) == earlier.title.as_str(),
        };
        let is_repeat = has_same_title && self.description == earlier.description;
        (is_repeat && !self.signing.is_for_file()).then_some(earlier)
    }

    pub fn request(&self, session: &CliSession) -> Result<GrantRequest, CliError> {
        let grant = self.grant.as_deref().map(whole_id).transpose()?;
        let citations = self.citations.read()?;
        let files = self.files(session)?;
        let renewal = self.renewal(None, grant, &files)?;
        Ok(GrantRequest {
            model_files: files.lists(&renewal.changes, true, session),
            action: RequestedAction::Renew(renewal),
            title: self.title.clone(),
            description: self.description.clone(),
            keep: BTreeSet::new(),
            citations,
        })
    }

    fn renewal(
        &self,
        state: Option<&State>,
        grant: Option<GrantId>,
        files: &NamedFiles,
    ) -> Result<Renewal<String>, CliError> {
        Ok(Renewal {
            subject: self.subject.to_string(),
            grant,
            selector: typed_scope("--where", &self.selector)?,
            changes: scope_of(state, &self.scope, &self.version, files)?,
            duration: self.duration.map(|length| term_of(length, state)),
            expires: self.expires,
        })
    }

    /// The subject, and the grant if one was named. A subject's name wins over a grant's id.
    fn subject_and_grant(&self, state: &State) -> Result<(Subject, Option<GrantId>), CliError> {
        let unknown = match self.subject.resolve(state) {
            Ok((_, subject)) => {
                let chosen = self
                    .grant
                    .as_ref()
                    .map(|text| resolve::grant_of(state, &subject, text));
                return Ok((subject, chosen.transpose()?));
            }
            Err(error) => name_error(error),
        };

        let text = self.subject.to_string();
        if self.grant.is_some() || state.proposals.with_id_prefix(&text).next().is_none() {
            return Err(unknown);
        }
        let id = resolve::grant(state, &text)?;
        let grant = state.grants.get(id).ok_or(unknown)?;
        Ok((grant.terms.subject.clone(), Some(id)))
    }
}

/// The subject's expired grants whose work is down here.
fn down_here(subject: &Subject, session: &CliSession) -> Vec<GrantId> {
    // An installation that can't answer checks can still propose.
    let (Ok(node), Ok(authorizer)) = (session.node(), session.authorizer()) else {
        return Vec::new();
    };
    let situation = Situation::now(node, &authorizer);
    let mut grants = Vec::new();
    for outage in situation.outages(Access::Own) {
        let standing = authorizer
            .standings()
            .grant(outage.grant, situation.state.at);
        let is_expired =
            standing.is_some_and(|it| it.is_over()) && situation.state.grants.stands(outage.grant);
        if outage.subject == *subject && is_expired && !grants.contains(&outage.grant) {
            grants.push(outage.grant);
        }
    }
    grants
}

/// A name means the live grant, but after an expiry people mean the version that is down.
fn warn_of_other_outages(renewed: GrantId, subject: &Subject, state: &State, session: &CliSession) {
    let names = Names::of(state).for_terminal();
    for id in down_here(subject, session) {
        if id != renewed
            && let Some(grant) = state.grants.get(id)
        {
            session.warn(&format!(
                "this does not renew what is down here, {}. For that: althing propose renew {}",
                names.terminal_grant(&grant.terms),
                layout::id(state, id)
            ));
        }
    }
}

fn explain(
    error: RenewalError,
    renewal: &Renewal,
    state: &State,
    session: &CliSession,
) -> CliError {
    let name = layout::name(state, &renewal.subject);
    match error {
        RenewalError::Scope(error) => CliError::usage("proposal.scope", error.to_string()),
        RenewalError::NoGrant => {
            let current = renewal
                .grant
                .and_then(|id| standing_renewal(state, id).or(restored_as(state, id)));
            let hint = match current {
                Some(id) => format!(
                    "it has been renewed; to renew it again: althing propose renew {}",
                    layout::id(state, id)
                ),
                None if !stopped_grants(state, &renewal.subject).is_empty() => format!(
                    "the group has stopped it; after a false alarm, this gives the way back: althing status {}",
                    layout::argument(state, &renewal.subject)
                ),
                None => NO_GRANT.to_owned(),
            };
            CliError::new(
                ExitReason::Refused,
                "grant.unknown",
                format!("{name} has {error}"),
            )
            .hint(hint)
        }
        RenewalError::ParentEnded(parent) => {
            let message = format!("{name} has {error}");
            CliError::new(ExitReason::Refused, "grant.unknown", message).hint(format!(
                "repeat this command once that has passed: althing propose renew {}",
                layout::id(state, parent)
            ))
        }
        RenewalError::SeveralGrants(mut ids) => {
            let mut down = down_here(&renewal.subject, session);
            down.retain(|id| !ids.contains(id));
            ids.extend(down);
            several_grants(&name, &ids, state)
        }
    }
}

fn several_grants(name: &str, ids: &[GrantId], state: &State) -> CliError {
    const HINT: &str = "renew one by its id: althing propose renew ID";

    let grants = Vec::from_iter(ids.iter().filter_map(|id| {
        let terms = layout::grant(state, &state.grants.get(*id)?.terms);
        Some(format!("{} ({terms})", layout::id(state, *id)))
    }));

    let headline = format!("{name} has several grants");
    let message = format!("{headline}: {}", grants.join(", "));
    let error = CliError::new(ExitReason::Refused, "grant.ambiguous", message).hint(HINT);
    resolve::with_grants(error, headline, state, ids, HINT)
}
