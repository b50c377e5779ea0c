//! `althing propose`: put something to the vote. Each kind of proposal has its own arguments.

mod files;
mod group;
mod remote;
mod renewal;
mod terms;

use clap::{Args, Subcommand};
use serde_json::{Map, Value};

use super::planning::PlanArgs;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::CliOutput;
use crate::session::CliSession;
use althing::ledger::signing::ProposalDraft;
use althing::plan::Intent;
use althing::plan::request::{GrantRequest, RequestedAction};
use althing::rules::State;
use althing::rules::action::{Action, GrantTerms, RevocationTerms};
use althing::rules::kind::GrantKind;
use althing::values::label::{Prose, Title};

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
    /// Let an AI model run.
    #[command(after_long_help = help!(
        "  althing propose authorize-model triage --title 'Triage 1.2' --approve
  althing propose authorize-model triage --artifact ./triage-1.2 --scope environment=prod \\
      --scope max_rate_qps=50 --duration 90d --title 'Triage 1.2' --approve"
    ))]
    AuthorizeModel(Requestable<Proposed<GrantArgs>>),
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
    /// Renew, upgrade or roll back a grant, or change one of its limits.
    #[command(after_long_help = help!(
        "  althing propose renew triage --approve --as clinic
  althing propose renew triage --where environment=prod --artifact ./triage-1.3 --approve
  althing propose renew triage --where environment=prod --artifact ./build --remote --json
  althing propose renew porter --scope max_amount=50 --approve
  althing propose renew 3f2a91c0 --duration 180d --title 'Second half-year'"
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
            Self::AuthorizeModel(it) | Self::AuthorizeAgent(it) => it.remote,
            Self::Renew(it) => it.remote,
            _ => false,
        }
    }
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
    /// A one-line summary.
    #[arg(long)]
    title: Title,
    /// The reasons for the proposal.
    #[arg(long, default_value = "", hide_default_value = true)]
    description: Prose,
    /// Approve it at once.
    #[arg(long, conflicts_with = "out")]
    approve: bool,
    #[command(flatten)]
    signing: PlanArgs,
}

impl CaseArgs {
    fn draft(&self, action: Action, parameters: Map<String, Value>) -> ProposalDraft {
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
        Kind::AuthorizeModel(args) => desk.grant(args, GrantKind::Model, Action::AuthorizeModel),
        Kind::RevokeModel(args) => desk.revoke(args, GrantKind::Model, Action::RevokeModel),
        Kind::AuthorizeAgent(args) => desk.grant(args, GrantKind::Agent, Action::AuthorizeAgent),
        Kind::RevokeAgent(args) => desk.revoke(args, GrantKind::Agent, Action::RevokeAgent),
        Kind::Delegation(args) => desk.propose_files(args, &args.terms.terms, |state, files| {
            args.terms.action(state, files)
        }),
        Kind::RevokeDelegation(args) => {
            desk.revoke(args, GrantKind::Delegation, Action::RevokeDelegation)
        }
        Kind::Renew(it) if it.remote => remote::send(|| it.args.request(session), session, output),
        Kind::Renew(Requestable { args, .. }) => {
            let files = args.files()?;
            desk.sign(args.approve, &args.signing, |state| {
                args.draft(state, &files, session)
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
        kind: GrantKind,
        action: fn(GrantTerms) -> Action,
    ) -> Result<ExitReason, CliError> {
        let proposed = &grant.args;
        if grant.remote {
            return remote::send(|| self.request(proposed, kind), self.session, self.output);
        }
        self.propose_files(proposed, &proposed.terms, |state, files| {
            proposed.terms.terms(Some(state), kind, files).map(action)
        })
    }

    fn request(
        &self,
        proposed: &Proposed<GrantArgs>,
        kind: GrantKind,
    ) -> Result<GrantRequest, CliError> {
        let files = proposed.terms.files()?;
        let terms = proposed.terms.terms(None, kind, &files)?;
        Ok(GrantRequest {
            model_files: files.lists(&terms.scope, proposed.terms.lists_names(), self.session),
            action: match kind {
                GrantKind::Model => RequestedAction::AuthorizeModel(terms),
                _ => RequestedAction::AuthorizeAgent(terms),
            },
            title: Some(proposed.case.title.clone()),
            description: proposed.case.description.clone(),
        })
    }

    /// Proposes a grant, with the files that `grant` names.
    fn propose_files<T: Args>(
        &self,
        proposed: &Proposed<T>,
        grant: &GrantArgs,
        action: impl Fn(&State, &NamedFiles) -> Result<Action, CliError>,
    ) -> Result<ExitReason, CliError> {
        let files = grant.files()?;
        self.sign(proposed.case.approve, &proposed.case.signing, |state| {
            let action = action(state, &files)?;
            let parameters = files.parameters(&action, grant.lists_names(), self.session);
            Ok(proposed.case.draft(action, parameters))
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
        self.sign(proposed.case.approve, &proposed.case.signing, |state| {
            Ok(proposed
                .case
                .draft(action(&proposed.terms, state)?, Map::new()))
        })
    }

    fn sign(
        &self,
        approve: bool,
        signing: &PlanArgs,
        draft: impl Fn(&State) -> Result<ProposalDraft, CliError>,
    ) -> Result<ExitReason, CliError> {
        signing.run(self.session, self.output, &|state| {
            let draft = draft(state)?;
            let is_stop = draft.action.is_stop();
            let mut intent = match approve {
                true => Intent::propose_and_approve(draft, Prose::default()),
                false => Intent::propose(draft),
            };
            intent.is_confirmed = self.session.may_ask() && self.session.has_shown();
            // A stop is proposed even if it repeats an older one, which may not cover the latest grant. Approving the
            // new stop also approves its duplicates.
            Ok(if is_stop {
                intent
            } else {
                intent.unless_repeated()
            })
        })
    }
}
