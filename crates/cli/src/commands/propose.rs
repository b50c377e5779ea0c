//! `althing propose`: put something to the vote. Each kind of proposal has its own arguments.

mod citations;
mod files;
mod group;
mod remote;
mod renewal;
mod terms;

use clap::{Args, Subcommand};
use serde_json::{Map, Value};

use super::planning::PlanArgs;
use crate::artifact;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::CliOutput;
use crate::session::CliSession;
use althing::internal::citations::Citation;
use althing::internal::request::{GrantRequest, RequestedAction};
use althing::ledger::signing::ProposalDraft;
use althing::plan::Intent;
use althing::rules::State;
use althing::rules::action::{Action, GrantTerms, RevocationTerms};
use althing::rules::kind::GrantKind;
use althing::values::label::{Prose, Title};

use citations::CitationArgs;
use files::NamedFiles;
use group::{AddMemberArgs, ChangeMemberArgs, RemoveMemberArgs, ReplaceKeyArgs, UpdatePolicyArgs};
use remote::Requestable;
use renewal::RenewalArgs;
pub(super) use terms::name_error;
use terms::{DelegationArgs, FreezeArgs, GrantArgs, LiftArgs, RevocationArgs};

/// Examples of every kind.
pub const EXAMPLES: &str = help!(
    "  althing propose authorize-model triage --artifact ./triage-1.2 --scope environment=prod \\
      --duration 90d --title 'Triage 1.2' --approve
  althing propose renew triage --approve
  althing propose revoke-model triage --grant 3f2a91c0 --title 'Too many errors' --approve
  althing propose add-member newcomer.claim.json --weight 2 --title 'Admit the newcomer'
  althing propose update-policy policy.json --title 'Two doctors'"
);

/// The kinds of proposals.
#[derive(Debug, Subcommand)]
pub enum ProposeCommand {
    /// Let an AI model run, or a new version beside the running one.
    #[command(after_long_help = help!(
        "  althing propose authorize-model triage --title 'Triage 1.2' --approve
  althing propose authorize-model triage --artifact ./triage-1.2 --scope environment=prod \\
      --scope max_rate_qps=50 --duration 90d --title 'Triage 1.2' --approve
  althing propose authorize-model triage --artifact ./triage-1.4 --scope environment=prod \\
      --duration 90d --title 'Triage 1.4' --keep ./triage-1.3 --keep ./triage-1.2 \\
      --cite eval.html=https://ci.example/runs/41/eval.html --remote"
    ))]
    AuthorizeModel(ModelArgs),
    /// Revoke a model's grants, or one of them.
    #[command(after_long_help = help!(
        "  althing propose revoke-model triage --title 'Too many false alarms' --as clinic"
    ))]
    RevokeModel(Proposed<RevocationArgs>),
    /// Let an agent act.
    #[command(after_long_help = help!(
        "  althing propose authorize-agent porter --title 'Plans beds' --as clinic \\
      --scope tool=beds.plan --scope max_amount=100 --duration 30d"
    ))]
    AuthorizeAgent(Requestable<Proposed<GrantArgs>>),
    /// Revoke an agent's grants, or one of them.
    #[command(after_long_help = help!(
        "  althing propose revoke-agent porter --grant 3f2a --title 'Trial is over' --as clinic"
    ))]
    RevokeAgent(Proposed<RevocationArgs>),
    /// Let an agent act under a part of another's grant.
    #[command(after_long_help = help!(
        "  althing propose delegation helper --parent 3f2a --scope ward=7 \\
      --title 'Ward 7' --as clinic"
    ))]
    Delegation(Proposed<DelegationArgs>),
    /// Revoke delegations to an agent.
    #[command(after_long_help = help!(
        "  althing propose revoke-delegation helper --title 'Ward 7 is closed' --as clinic"
    ))]
    RevokeDelegation(Proposed<RevocationArgs>),
    /// Renew a grant, change one of its limits, or switch it to another version.
    #[command(after_long_help = help!(
        "  althing propose renew triage --approve --as clinic
  althing propose renew triage --where environment=prod --artifact ./triage-1.3 --approve
  althing propose renew porter --scope max_amount=50 --approve
  althing propose renew 3f2a91c0 --duration 180d --title 'Second half-year'

To upgrade without an outage, give the new version its own grant with `authorize-model`.
With --artifact or --version, `renew` stops the old version at the deciding vote.
With the id of a revoked grant, it proposes that grant again, and --approve counts only at a prompt."
    ))]
    Renew(Requestable<RenewalArgs>),
    /// Stop a model or agent, or everything, for a while.
    #[command(after_long_help = help!(
        "  althing propose emergency-freeze triage --duration 12h --title 'Incident' --approve
  althing propose emergency-freeze '*' --title 'Break-in' --approve

It takes effect as soon as more than a third of the weight approves."
    ))]
    EmergencyFreeze(Proposed<FreezeArgs>),
    /// End a freeze early.
    #[command(after_long_help = help!(
        "  althing propose lift-freeze triage --title 'Fixed' --as clinic"
    ))]
    LiftFreeze(Proposed<LiftArgs>),
    /// Admit a member.
    #[command(visible_alias = "add-node", after_long_help = help!(
        "  althing key claim newcomer --group c2fe1f… > newcomer.claim.json     (the newcomer)
  althing propose add-member newcomer.claim.json --weight 2 --title 'Join' --as clinic"
    ))]
    AddMember(Proposed<AddMemberArgs>),
    /// Change a member's weight, name, roles or domain.
    #[command(visible_alias = "change-node", after_long_help = help!(
        "  althing propose change-member university --weight 2 --role doctor \\
      --title 'A second ward' --as clinic"
    ))]
    ChangeMember(Proposed<ChangeMemberArgs>),
    /// Remove a member, or leave the group.
    #[command(visible_alias = "remove-node", after_long_help = help!(
        "  althing propose remove-member university --title 'It has closed' --as clinic"
    ))]
    RemoveMember(Proposed<RemoveMemberArgs>),
    /// Replace a member's lost or compromised key.
    #[command(after_long_help = help!(
        "  althing key claim university-2 --for university > new.json            (the member)
  althing propose replace-key university --key new.json --title 'Lost key' --as clinic"
    ))]
    ReplaceKey(Proposed<ReplaceKeyArgs>),
    /// Replace the requirements for grants.
    #[command(after_long_help = help!(
        "  althing policy show > policy.json
  althing propose update-policy policy.json --title 'Two doctors' --as clinic"
    ))]
    UpdatePolicy(Proposed<UpdatePolicyArgs>),
}

impl ProposeCommand {
    pub const fn is_remote(&self) -> bool {
        match self {
            Self::AuthorizeModel(it) => it.grant.remote,
            Self::AuthorizeAgent(it) => it.remote,
            Self::Renew(it) => it.remote,
            _ => false,
        }
    }
}

/// Arguments of `propose authorize-model`.
#[derive(Debug, Args)]
pub struct ModelArgs {
    #[command(flatten)]
    grant: Requestable<Proposed<GrantArgs>>,
    /// With --remote, the running or previous version, which stays allowed. Older versions with the same limits end.
    /// Repeatable.
    #[arg(
        long,
        value_name = "PATH|SHA-256",
        requires = "artifact",
        conflicts_with = "replaces"
    )]
    keep: Vec<String>,
}

/// A proposal: what it is about, and the case for it.
#[derive(Debug, Args)]
pub struct Proposed<T: Args> {
    #[command(flatten)]
    terms: T,
    #[command(flatten)]
    case: CaseArgs,
}

/// The options that every kind of proposal has.
#[derive(Debug, Args)]
struct CaseArgs {
    /// A one-line summary. For a release, name the version in up to 32 characters, such as 'Chat 2'.
    #[arg(long)]
    title: Title,
    /// The reasons for the proposal.
    #[arg(long, default_value = "", hide_default_value = true)]
    description: Prose,
    #[command(flatten)]
    citations: CitationArgs,
    /// Approve it at once.
    #[arg(long, conflicts_with = "out")]
    approve: bool,
    #[command(flatten)]
    signing: PlanArgs,
}

impl CaseArgs {
    fn draft(
        &self,
        action: Action,
        mut parameters: Map<String, Value>,
        cited: &[Citation],
    ) -> ProposalDraft {
        Citation::add_to_parameters(cited, &mut parameters);
        ProposalDraft {
            action,
            title: self.title.clone(),
            description: self.description.clone(),
            parameters,
        }
    }
}

/// Runs `althing propose`.
pub fn run(
    propose: &ProposeCommand,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    use ProposeCommand as Kind;
    let desk = Desk { session, output };
    match propose {
        Kind::AuthorizeModel(args) => desk.grant(
            &args.grant,
            &args.keep,
            GrantKind::Model,
            Action::AuthorizeModel,
        ),
        Kind::RevokeModel(args) => desk.revoke(args, GrantKind::Model, Action::RevokeModel),
        Kind::AuthorizeAgent(args) => {
            desk.grant(args, &[], GrantKind::Agent, Action::AuthorizeAgent)
        }
        Kind::RevokeAgent(args) => desk.revoke(args, GrantKind::Agent, Action::RevokeAgent),
        Kind::Delegation(args) => desk.propose_files(args, &args.terms.terms, |state, files| {
            args.terms.action(state, files)
        }),
        Kind::RevokeDelegation(args) => {
            desk.revoke(args, GrantKind::Delegation, Action::RevokeDelegation)
        }
        Kind::Renew(it) if it.remote => remote::send(|| it.args.request(session), session, output),
        Kind::Renew(Requestable { args, .. }) => {
            let cited = args.citations.read()?;
            let files = args.files(session)?;
            args.signing.run(session, output, &|state| {
                let mut draft = args.draft(state, &files, session)?;
                Citation::add_to_parameters(&cited, &mut draft.parameters);
                let mut intent = intent(draft, args.approve);
                intent.is_untitled_change = args.is_untitled_change();
                intent.same_durations = args.same_durations();
                Ok(intent)
            })
        }
        Kind::EmergencyFreeze(args) => desk.propose(args, FreezeArgs::action),
        Kind::LiftFreeze(args) => desk.propose(args, LiftArgs::action),
        Kind::AddMember(it) => desk.propose(it, |it, state| it.action(state, session)),
        Kind::ChangeMember(it) => desk.propose(it, ChangeMemberArgs::action),
        Kind::RemoveMember(it) => desk.propose(it, RemoveMemberArgs::action),
        Kind::ReplaceKey(it) => desk.propose(it, |it, state| it.action(state, session)),
        Kind::UpdatePolicy(it) => desk.propose(it, |it, _| it.action()),
    }
}

struct Desk<'a> {
    session: &'a CliSession,
    output: &'a CliOutput,
}

impl Desk<'_> {
    fn grant(
        &self,
        grant: &Requestable<Proposed<GrantArgs>>,
        keep: &[String],
        kind: GrantKind,
        action: fn(GrantTerms) -> Action,
    ) -> Result<ExitReason, CliError> {
        let proposed = &grant.args;
        if grant.remote {
            return remote::send(
                || self.request(proposed, keep, kind),
                self.session,
                self.output,
            );
        }
        if !keep.is_empty() {
            return Err(CliError::usage("usage", "--keep needs --remote")
                .hint("with your own key, name each grant that should end with --replaces; the others stay"));
        }
        self.propose_files(proposed, &proposed.terms, |state, files| {
            proposed.terms.terms(Some(state), kind, files).map(action)
        })
    }

    fn request(
        &self,
        proposed: &Proposed<GrantArgs>,
        keep: &[String],
        kind: GrantKind,
    ) -> Result<GrantRequest, CliError> {
        let citations = proposed.case.citations.read()?;
        let files = proposed.terms.files(self.session)?;
        let terms = proposed.terms.terms(None, kind, &files)?;
        let keep = keep
            .iter()
            .map(|kept| artifact::read(kept).map(|it| it.digest()));
        Ok(GrantRequest {
            model_files: files.lists(&terms.scope, proposed.terms.lists_names(), self.session),
            action: match kind {
                GrantKind::Model => RequestedAction::AuthorizeModel(terms),
                _ => RequestedAction::AuthorizeAgent(terms),
            },
            title: Some(proposed.case.title.clone()),
            description: proposed.case.description.clone(),
            keep: keep.collect::<Result<_, _>>()?,
            citations,
        })
    }

    /// Proposes a grant, with the files that `grant` names.
    fn propose_files<T: Args>(
        &self,
        proposed: &Proposed<T>,
        grant: &GrantArgs,
        action: impl Fn(&State, &NamedFiles) -> Result<Action, CliError>,
    ) -> Result<ExitReason, CliError> {
        let case = &proposed.case;
        let cited = case.citations.read()?;
        let files = grant.files(self.session)?;
        case.signing.run(self.session, self.output, &|state| {
            let action = action(state, &files)?;
            let parameters = files.parameters(&action, grant.lists_names(), self.session);
            let mut intent = intent(case.draft(action, parameters, &cited), case.approve);
            intent.same_durations = grant.same_durations();
            Ok(intent)
        })
    }

    fn revoke(
        &self,
        proposed: &Proposed<RevocationArgs>,
        kind: GrantKind,
        action: fn(RevocationTerms) -> Action,
    ) -> Result<ExitReason, CliError> {
        self.propose(proposed, |args, state| args.terms(state, kind).map(action))
    }

    fn propose<T: Args>(
        &self,
        proposed: &Proposed<T>,
        action: impl Fn(&T, &State) -> Result<Action, CliError>,
    ) -> Result<ExitReason, CliError> {
        let case = &proposed.case;
        let cited = case.citations.read()?;
        case.signing.run(self.session, self.output, &|state| {
            let draft = case.draft(action(&proposed.terms, state)?, Map::new(), &cited);
            Ok(intent(draft, case.approve))
        })
    }
}

fn intent(draft: ProposalDraft, approve: bool) -> Intent {
    if approve {
        Intent::propose_and_approve(draft, Prose::default())
    } else {
        Intent::propose(draft)
    }
}
