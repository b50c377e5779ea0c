//! Proposing in a browser: a form for each kind, and beside it what the action would do.

use maud::{Markup, html};

use super::links::LinkStyle;
use super::signing::Signing;
use super::{decision, inputs, parts};
use crate::SettledState;
use crate::forms::grant::Occasion;
use crate::forms::{ProposalForm, invitation};
use crate::model::early_end::EarlyEnd;
use crate::model::facts::{SystemFacts, system_name};
use crate::model::register::earlier_facts;
use crate::model::stopped_work::WorkInUse;
use crate::model::system_uses::UseIndex;
use crate::wording::early_end;
use crate::wording::names::Names;
use crate::wording::plan::WordedPlan;
use crate::wording::rules::needs;
use crate::wording::warnings::Warnings;
use crate::wording::words;
use althing::internal::guards::{Hazard, gives_way};
use althing::ledger::signing::ProposalDraft;
use althing::plan::{Caution, Plan};
use althing::replay::UncheckedSignatures;
use althing::rules::decide;
use althing::rules::preview::Preview;
use althing::values::key::Signature;
use althing::{Command, NodeId, Proposal, ProposalId, ProposalKind, Statement};

/// All kinds of proposals, to choose one.
#[must_use]
pub fn kinds() -> Markup {
    const USUAL: [ProposalKind; 2] = [ProposalKind::AuthorizeModel, ProposalKind::AuthorizeAgent];
    let link =
        |kind: ProposalKind| html! { a href={ "/propose?kind=" (kind) } { (invitation(kind)) } };

    html! {
        div.cards.wide #usual {
            article {
                h3 { "Approve a use" }
                p { "Say what a model or agent may be used for, and who is responsible for it." }
                p.propose {
                    @for kind in USUAL { (link(kind)) }
                    a href="/requests" { "Let a team send its request" }
                }
            }
            article {
                h3 { "Review a use" }
                p { "Continue it, limit it or revoke it." }
                p.propose { a href="/authorizations?sort=review" { "Choose the use" } }
            }
            article {
                h3 { "Stop a system" }
                p { "Vote to end its approval, or only to freeze it for three days." }
                p.propose { a.stop href="/stop" { "Choose the system" } }
            }
        }
        details.more.wide {
            summary { "Members, the policy and other proposals" }
            ul.due { @for kind in ProposalKind::ALL.iter().filter(|kind| !USUAL.contains(kind)) { li { (link(*kind)) } } }
        }
    }
}

/// A proposal form that is being filled in, with the result of checking its draft.
#[derive(Debug)]
pub struct ProposalDesk<'a> {
    form: &'a ProposalForm,
    /// The form with its duration and review date resolved against the current time. These are the values to sign.
    dated: ProposalForm,
    inputs: Markup,
    /// The draft, or what is wrong with it. `None` until the form has its title and any limit that it needs.
    draft: Option<Result<CheckedDraft, String>>,
}

/// A draft that the rules accept.
#[derive(Debug)]
struct CheckedDraft {
    preview: Preview,
    /// The number of proposals that are signed together. The preview is that of the first.
    votes: usize,
    /// Whether several revocations leave their use without an approval.
    ends_use: bool,
    needs: Vec<String>,
    /// An open vote on the very same action.
    same: Option<ProposalId>,
    case: Markup,
    signing: Signing,
}

impl<'a> ProposalDesk<'a> {
    /// Builds the form, and has an installation check its draft: `plan` returns the draft's plan, or why it is refused.
    #[must_use]
    pub fn planned(
        state: &SettledState<'_>,
        names: &Names<'_>,
        form: &'a ProposalForm,
        signing: Signing,
        plan: impl FnOnce(&ProposalDraft) -> Result<Plan, String>,
        work: &dyn WorkInUse,
    ) -> Self {
        Self::new(state, names, form, |draft| {
            let mut plan = plan(draft)?;
            // The page links to an identical vote instead.
            plan.cautions
                .retain(|caution| !matches!(caution, Caution::Repeat(_)));

            let described = describe_with(state, names, draft, |names| {
                let mut warnings = WordedPlan::of(&plan, state, names, work).warnings;
                warnings.add_history(state, names, &draft.action, &draft.parameters);
                warnings
            });
            Ok(CheckedDraft::of(state, draft, described, signing))
        })
    }

    /// Adds warnings that only this installation knows of to the preview, if there is one.
    pub fn warn(&mut self, warnings: &Warnings) {
        if let Some(Ok(draft)) = &mut self.draft {
            draft.preview.warnings.extend(warnings.texts());
        }
    }

    fn new(
        state: &SettledState<'_>,
        names: &Names<'_>,
        form: &'a ProposalForm,
        check: impl FnOnce(&ProposalDraft) -> Result<CheckedDraft, String>,
    ) -> Self {
        let dated = form.dated(state.at);
        let draft = || {
            let drafts = dated
                .drafts_at(state, state.at)
                .map_err(|problem| problem.to_string())?;
            let (first, others) = drafts.split_first().ok_or("there is nothing to propose")?;

            let mut checked = check(first)?;
            for other in others {
                checked.signing.propose(other);
                checked.votes += 1;
            }
            checked.ends_use = !others.is_empty() && revoke_whole_use(state, names, &drafts);

            if let Some(grant) = form.grant() {
                checked.preview.warnings.extend(grant.remarks());
            }
            Ok(checked)
        };
        let awaits_limit = form.grant().is_some_and(|grant| grant.awaits_limit(state));

        Self {
            form,
            inputs: inputs::form(state, names, form),
            // Don't check a template that was just opened, and still lacks its title or its limit.
            draft: (!form.title().is_empty() && !awaits_limit).then(draft),
            dated,
        }
    }
}

/// Whether drafts that each revoke one approval leave none to the use of the first.
fn revoke_whole_use(state: &SettledState<'_>, names: &Names<'_>, drafts: &[ProposalDraft]) -> bool {
    let revoked = Vec::from_iter(
        drafts
            .iter()
            .filter_map(|draft| draft.action.revokes()?.1.grant_id),
    );
    let Some(found) = revoked.first().and_then(|id| names.use_of_grant(*id)) else {
        return false;
    };
    let approvals = found.approvals(state, state.at);
    approvals.iter().all(|id| revoked.contains(id))
}

/// Checks that the rules and guards let `proposer` propose a draft. With `None`, any one member is enough.
///
/// # Errors
/// The reason for the refusal, worded for the user.
pub fn check(
    state: &SettledState<'_>,
    draft: &ProposalDraft,
    proposer: Option<NodeId>,
) -> Result<(), String> {
    if let Some(early) = EarlyEnd::of(state, &draft.action, state.at) {
        let problem = early_end::problem(&early);
        return Err(format!(
            "{problem}. Ask for it to be sent again with a later date."
        ));
    }

    let everybody: Vec<NodeId> = state.members.iter().map(|(id, _)| id).collect();
    let mut found = Err("no member can submit a proposal".to_owned());
    for proposer in proposer.map_or(everybody, |proposer| vec![proposer]) {
        found = proposal_by(state, draft, proposer);
        if found.is_ok() {
            break;
        }
    }
    found?;

    UseIndex::of(state).check_up_to_date(draft, state.at)?;
    Hazard::check_draft(state, &draft.action, &draft.parameters)
        .map_err(|refusal| format!("{refusal}: {}.", refusal.hint))
}

/// What a draft would do, in everyday words, and the case for it.
#[must_use]
pub fn describe(
    state: &SettledState<'_>,
    known: &Names<'_>,
    draft: &ProposalDraft,
) -> (Preview, Markup) {
    describe_with(state, known, draft, |names| {
        Warnings::of_draft(state, names, draft)
    })
}

/// Describes a draft. The `warnings` callback is given names that include the name that the draft proposes.
fn describe_with(
    state: &SettledState<'_>,
    known: &Names<'_>,
    draft: &ProposalDraft,
    warnings: impl FnOnce(&Names<'_>) -> Warnings,
) -> (Preview, Markup) {
    let mut preview = state.preview(&draft.action);

    let mut names = Names::of(state)
        .for_people()
        .with_people(known.people())
        .with_software(known.may_have_software());
    let facts = SystemFacts::of(&draft.parameters);
    let changes = draft.action.grants().map(|(kind, terms)| {
        names.propose(terms.subject.as_str(), &facts.name);
        earlier_facts(state, kind, terms, &draft.parameters, None).replaced_by(&facts)
    });
    let terms = std::mem::take(&mut preview.sentence);
    preview.sentence = words::drafted(state, &names, &draft.action, &draft.parameters);

    preview.warnings = warnings(&names).texts();
    let preview = words::for_board(state, &draft.action, preview, state.members.total_weight());
    let case = html! {
        (decision::fact_changes(&changes.unwrap_or_default()))
        (decision::case(draft.description.as_str(), &draft.parameters, LinkStyle::Anchors))
        details.terms { summary { "Terms to sign" } p { (terms) } }
    };
    (preview, case)
}

impl CheckedDraft {
    fn of(
        state: &SettledState<'_>,
        draft: &ProposalDraft,
        described: (Preview, Markup),
        mut signing: Signing,
    ) -> Self {
        signing.propose(draft);
        let (preview, case) = described;
        let rules = state.constitution.rules(&state.policy, &draft.action);
        let same = state.proposals.open().find(|it| {
            it.content.action == draft.action
                && system_name(&it.content.parameters) == system_name(&draft.parameters)
                && !gives_way(state, it)
        });

        Self {
            preview,
            votes: 1,
            ends_use: false,
            needs: rules.iter().map(|rule| needs(state, rule)).collect(),
            same: same.map(|it| it.id),
            case,
            signing,
        }
    }
}

/// Checks that the rules would accept the proposal once it is signed.
fn proposal_by(
    state: &SettledState<'_>,
    draft: &ProposalDraft,
    proposer: NodeId,
) -> Result<(), String> {
    let ProposalDraft {
        action,
        title,
        description,
        parameters,
    } = draft.clone();
    let proposal = Proposal {
        action,
        created_at: state.at,
        description,
        ledger: state.ledger,
        parameters,
        proposer,
        title,
    };
    let statement = Statement::new(proposal).map_err(|error| error.to_string())?;

    let unsigned = Signature::new(&[]).map_err(|error| error.to_string())?;
    let command = Command::Propose(statement.with_signature(unsigned));
    let judged = decide(state, &command, state.at, &UncheckedSignatures);
    judged.map(drop).map_err(|refusal| refusal.to_string())
}

/// The page: the form, with the draft's preview or the problem with it.
#[must_use]
pub fn page(desk: &ProposalDesk<'_>) -> Markup {
    html! {
        div.desk {
            @match &desk.draft {
                None if desk.form.grant().is_some_and(|grant| grant.occasion == Occasion::Limit) => p.notice {
                    "To limit it, add a condition in words or a limit such as ward=icu, or choose an earlier end."
                },
                None => {},
                Some(Err(problem)) => p.notice.bad role="alert" { (parts::prose(problem)) },
                Some(Ok(draft)) => (checked(desk, draft)),
            }
            (desk.inputs)
        }
        p { a href="/propose" { "Propose something else" } }
    }
}

fn checked(desk: &ProposalDesk<'_>, draft: &CheckedDraft) -> Markup {
    let form = &desk.dated;
    let link = desk.form.shared_link();
    let fields = html! {
        @for (name, value) in form.pairs() { input type="hidden" name=(name) value=(value); }
        @if !draft.signing.is_for_secretary() { p { label { input type="checkbox" name="approve" checked; " Also vote for it" } } }
    };

    html! {
        section.ballot aria-labelledby="preview" {
            p.label { "If it passes" }
            @if draft.votes > 1 {
                h3 #preview {
                    @if draft.ends_use { "This use loses all " (draft.votes) " of its approvals." }
                    @else { "This use loses " (draft.votes) " of its approvals, and keeps the rest." }
                }
                p { "Each approval takes a vote of its own, and you propose them together." }
                p.label { "The first vote by itself" }
                p { (crate::text::escaped(&draft.preview.sentence)) }
            } @else {
                h3 #preview { (crate::text::escaped(&draft.preview.sentence)) }
            }
            (parts::changes(&draft.preview))
            (draft.case)

            @if let Some(same) = draft.same {
                p.notice.open { "The same thing has been proposed already: " a href=(LinkStyle::Paths.proposal(same)) { "go to that vote" } "." }
            }
            p.label { "It needs" }
            ul.plain { @for need in &draft.needs { li { (need) } } }

            @if draft.signing.is_for_secretary() {
                (Signing::hand_over("/drafts/proposal", &html! { input type="hidden" name="kind" value=(form.kind()); (fields) }))
            } @else {
                (draft.signing.form(&link, &fields, "propose"))
                p.label { "No vote of your own? Send this draft to a member" }
                (parts::share(&link, "Link to this draft"))
            }
        }
    }
}
