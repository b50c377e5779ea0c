//! Proposing in a browser: a form for each kind, and beside it what the action would do.

use maud::{Markup, html};

use super::links::LinkStyle;
use super::signing::{ServerSigner, Signing};
use super::{decision, inputs, parts};
use crate::SettledState;
use crate::board::facts::SystemFacts;
use crate::board::hazards::Hazard;
use crate::board::names::Names;
use crate::board::register::approved_facts;
use crate::board::{progress, words};
use crate::forms::{ProposalForm, invitation};
use althing::ledger::signing::ProposalDraft;
use althing::replay::UncheckedSignatures;
use althing::rules::decide;
use althing::rules::preview::Preview;
use althing::values::key::Signature;
use althing::{Command, NodeId, Proposal, ProposalId, ProposalKind, Statement};

/// All kinds of proposals, to choose one.
#[must_use]
pub fn kinds() -> Markup {
    html! {
        ul.due {
            @for kind in ProposalKind::ALL {
                li { a href={ "/propose?kind=" (kind) } { (invitation(*kind)) } }
            }
        }
    }
}

/// A form that somebody fills in, and what is known of it by now.
#[derive(Debug)]
pub struct ProposalDesk<'a> {
    form: &'a ProposalForm,
    inputs: Markup,
    /// The draft, or what is wrong with it; none where nothing was filled in.
    draft: Option<Result<CheckedDraft, String>>,
}

/// A draft that the rules take.
#[derive(Debug)]
struct CheckedDraft {
    preview: Preview,
    needs: Vec<String>,
    /// An open vote on the very same action.
    same: Option<ProposalId>,
    case: Markup,
    signing: Signing,
}

impl<'a> ProposalDesk<'a> {
    /// The form, and its draft held against the rules.
    #[must_use]
    pub fn of(
        state: &SettledState<'_>,
        form: &'a ProposalForm,
        signer: Option<ServerSigner>,
    ) -> Self {
        let draft = || {
            let draft = form
                .draft_in(state)
                .map_err(|problem| problem.to_string())?;
            CheckedDraft::of(state, draft, signer)
        };
        Self {
            form,
            inputs: inputs::form(state, form),
            // A template that was just opened has yet to get its title.
            draft: (!form.value("title").is_empty()).then(draft),
        }
    }

    /// Adds a warning that depends on more than the ledger to the preview.
    #[doc(hidden)]
    #[must_use]
    pub fn with_warning(mut self, warning: Option<String>) -> Self {
        if let Some(Ok(draft)) = &mut self.draft {
            draft.preview.warnings.extend(warning);
        }
        self
    }
}

impl CheckedDraft {
    /// Asks the rules whether the member who will sign, or else anybody, can propose this.
    fn of(
        state: &SettledState<'_>,
        draft: ProposalDraft,
        signer: Option<ServerSigner>,
    ) -> Result<Self, String> {
        let everybody: Vec<NodeId> = state.members.iter().map(|(id, _)| id).collect();
        let proposers = signer
            .filter(|signer| signer.is_reader)
            .map_or(everybody, |signer| vec![signer.node]);
        let mut found = Err("no member can submit a proposal".to_owned());
        for proposer in proposers {
            found = proposal_by(state, &draft, proposer);
            if found.is_ok() {
                break;
            }
        }
        found?;
        Hazard::check_draft(state, &draft.action, &draft.parameters)
            .map_err(|refusal| format!("{refusal}: {}.", refusal.hint))?;
        let mut signing = Signing::new(state, signer);
        signing.propose(&draft);
        let mut preview = state.preview(&draft.action);
        preview
            .warnings
            .extend(progress::warning(state, &draft.action, state.at));
        let mut names = Names::of(state);
        let facts = SystemFacts::of(&draft.parameters);
        let changes = draft.action.grants().map(|(kind, terms)| {
            names.propose(terms.subject.as_str(), &facts.name);
            approved_facts(state, kind, &terms.subject, None).replaced_by(&facts)
        });
        let terms = std::mem::take(&mut preview.sentence);
        preview.sentence = words::drafted(state, &names, &draft, &terms);
        for warning in &mut preview.warnings {
            *warning = names.plain(warning);
        }
        let rules = state.constitution.rules(&state.policy, &draft.action);
        let same = state
            .proposals
            .open()
            .find(|it| it.content.action == draft.action);
        Ok(Self {
            preview,
            needs: rules.iter().map(ToString::to_string).collect(),
            same: same.map(|it| it.id),
            case: html! {
                (decision::fact_changes(&changes.unwrap_or_default()))
                (decision::case(draft.description.as_str(), &draft.parameters, LinkStyle::Anchors))
                details.terms { summary { "Terms to sign" } p { (terms) } }
            },
            signing,
        })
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

/// The page.
#[must_use]
pub fn page(desk: &ProposalDesk<'_>) -> Markup {
    html! {
        div.desk {
            @match &desk.draft {
                None => {},
                Some(Err(problem)) => p.notice.bad role="alert" { (parts::prose(problem)) },
                Some(Ok(draft)) => (checked(desk.form, draft)),
            }
            (desk.inputs)
        }
        p { a href="/propose" { "Propose something else" } }
    }
}

fn checked(form: &ProposalForm, draft: &CheckedDraft) -> Markup {
    let link = form.shared_link();
    let fields = html! {
        @for (name, value) in form.pairs() { input type="hidden" name=(name) value=(value); }
        p { label { input type="checkbox" name="approve" checked; " Also vote for it" } }
    };
    html! {
        section.ballot aria-labelledby="preview" {
            p.label { "If it passes" }
            h3 #preview { (crate::text::escaped(&draft.preview.sentence)) }
            (parts::changes(&draft.preview))
            (draft.case)
            @if let Some(same) = draft.same {
                p.notice.open { "The same thing has been proposed already: " a href=(LinkStyle::Paths.proposal(same)) { "go to that vote" } "." }
            }
            p.label { "It needs" }
            ul.plain { @for need in &draft.needs { li { (need) } } }
            (draft.signing.form(&link, &fields, "propose"))
            p.label { "No vote of your own? Send this draft to a member" }
            (parts::share(&link, "Link to this draft"))
        }
    }
}
