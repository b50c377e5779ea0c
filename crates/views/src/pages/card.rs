//! One decision, shown the same way on pages, in mail and in the report.

mod markup;
pub(crate) mod warnings;

use std::collections::BTreeMap;

use crate::SettledState;
use crate::model::conditions::has_conditions;
use crate::model::facts::{CONDITIONS, FactChange};
use crate::model::outcome::Outcome;
use crate::model::register::changed_facts;
use crate::model::standing::covers;
use crate::pages::LinkStyle;
use crate::proposals::ProposalView;
use crate::text::escaped_lines;
use crate::wording::consequences;
use crate::wording::effect::{Effect, Verb};
use crate::wording::model_files::changes;
use crate::wording::names::Names;
pub(crate) use crate::wording::objections::objections_first;
use crate::wording::objections::{Reason, earlier_rejections, reasons};
pub use crate::wording::objections::{earlier_objections, objections_after};
use crate::wording::owners::is_question;
use crate::wording::progress::{self, CANCELLED, OUTGROWN};
use crate::wording::words::{self, shortened};
use crate::wording::{rules, shared_model};
use althing::Digest;
use althing::model_files::{ModelFiles, ProposedFiles};
use althing::plan::outgrown;
use althing::rules::action::Matter;
use althing::rules::state::ProposalState;
use althing::{Action, Decision, NodeId, Timestamp};
pub use warnings::Warning;
pub(crate) use warnings::{Concern, Emphasis};

/// The maximum length of a reason on a card in a list. The proposal's page has the full text.
const BRIEF_CHARS: usize = 280;

pub const NOT_ENFORCED: &str =
    "A condition in a reason is not enforced. Only the signed terms are.";

/// Everything that someone needs to know before voting on a proposal.
pub struct Card {
    /// The proposal, with display names for the members.
    pub view: ProposalView,
    /// The proposer's title, which is never shown without the effect.
    pub heading: String,
    has_suggested_title: bool,
    /// The effect in sentences, for text.
    pub effect: String,
    /// The effect as a verb, a name and a term, for pages.
    pub outline: Effect,
    /// The approved facts that the proposal changes.
    pub changes: Vec<FactChange>,
    /// What stops if the proposal passes, or what keeps running because it failed.
    pub consequences: Vec<String>,
    /// What rejecting will do. `None` once the vote has ended.
    pub if_rejected: Option<String>,
    /// What happens if nobody else votes. `None` once the vote has ended.
    pub outlook: Option<String>,
    /// The files behind the digests that the proposal approves.
    pub model_files: Vec<ModelFiles>,
    /// How each folder differs from the one that it follows.
    pub file_changes: BTreeMap<Digest, String>,
    /// The other uses that software can't tell from this one.
    overlaps: Vec<String>,
    /// The warnings that are shown on the ballot, but not in lists.
    added_warnings: Vec<Warning>,
    /// What each of the vote's rules requires. Empty once the vote has ended.
    pub(super) rules: Vec<String>,
    needed: u64,
    /// The approving weight that ends the vote at once, if any does.
    decisive: Option<u64>,
    /// What is holding up the vote, or who can decide it.
    status: Option<String>,
    /// Whether `status` says that the reader's vote can decide the proposal.
    is_up_to_reader: bool,
    /// The rank of `consequences` among the warnings.
    gravity: Concern,
    reasons: Vec<Reason>,
    now: Timestamp,
    link: String,
}

impl Card {
    pub fn of(state: &SettledState<'_>, names: &Names<'_>, proposal: &ProposalState) -> Self {
        let (mut view, action) = (ProposalView::of(state, proposal), &proposal.content.action);
        for vote in &mut view.votes {
            vote.voter.name = names.voter(proposal.id, vote.voter.id);
        }
        view.summary.proposer.name = names.proposer(proposal.id, proposal.content.proposer);

        view.summary.preview = words::for_board(
            state,
            names,
            action,
            view.summary.preview,
            view.summary.total_weight,
        );
        view.summary.title = words::title_of(names, &proposal.content);

        let mut consequences =
            Vec::from_iter(consequences::of_failure(state, names, proposal, state.at));
        let mut if_rejected = None;
        let mut outlook = None;
        let mut rules = Vec::new();
        if proposal.ended.is_none() {
            consequences =
                consequences::of_passing(state, names, state.denials.as_ref(), proposal, state.at);
            consequences.extend(consequences::of_the_past(state, names, action));
            if_rejected = Some(consequences::of_rejecting(
                state,
                names,
                action,
                &proposal.content.parameters,
                state.at,
            ));
            outlook = Some(progress::outlook(state, names, proposal));
            rules.extend(
                progress::rules_of(state, proposal)
                    .iter()
                    .map(|rule| rules::needs(state, rule)),
            );
        }
        if let Some(displaced) = consequences::of_correction(state, names, proposal) {
            consequences = vec![displaced];
        }
        let summary = &mut view.summary;
        let (approving, needed, decisive) = progress::shown_count(
            state,
            proposal,
            summary.approve_weight,
            summary.total_weight,
        );
        summary.approve_weight = approving;
        let is_cancelled = proposal.ended.is_none() && names.is_cancelled(action);

        let model_files = ProposedFiles::of(state, action, &proposal.content.parameters).files;
        let file_changes = model_files
            .iter()
            .map(|model| (model.digest, changes(state, action, Some(proposal), model)));
        let file_changes = file_changes
            .filter_map(|(digest, changes)| Some((digest, changes?)))
            .collect();

        let mut all_reasons = earlier_rejections(state, names, proposal);
        all_reasons.extend(reasons(&|node| names.voter(proposal.id, node), proposal));
        let outline = Effect::of(state, names, proposal);

        Self {
            heading: view.summary.title.clone(),
            has_suggested_title: words::has_suggested_title(names, &proposal.content),
            gravity: gravity(state, action),
            effect: words::effect(state, names, proposal),
            overlaps: overlaps(state, names, proposal, outline.verb),
            added_warnings: Vec::new(),
            rules,
            outline,
            changes: changed_facts(state, proposal),
            consequences,
            if_rejected,
            outlook,
            model_files,
            file_changes,
            needed,
            decisive,
            status: progress::freeze_status(state, proposal, state.at, names)
                .or_else(|| is_cancelled.then(|| CANCELLED.to_owned()))
                .or_else(|| outgrown::is_outgrown(state, proposal).then(|| OUTGROWN.to_owned()))
                .or_else(|| progress::caveat(state, names, proposal)),
            is_up_to_reader: false,
            reasons: all_reasons,
            now: state.at,
            link: LinkStyle::Paths.proposal(proposal.id),
            view,
        }
    }

    /// Replaces the status, if `status` is given. A server may know more than the ledger shows.
    pub fn with_status(mut self, status: Option<String>) -> Self {
        self.status = status.or(self.status);
        self
    }

    /// The card with further warnings for its ballot.
    pub fn with_warnings(mut self, warnings: Vec<Warning>) -> Self {
        self.added_warnings.extend(warnings);
        self
    }

    /// Every warning of its ballot, in no particular order.
    fn all_warnings(&self) -> Vec<Warning> {
        let mut found = self.added_warnings.clone();
        if !self.is_up_to_reader {
            found.extend(Concern::NotInEffect.warnings(self.status.clone()));
        }
        if !self.has_notes_in_head() {
            found.extend(Concern::Reach.warnings(self.outline.notes.clone()));
        }
        found.extend(self.gravity.warnings(self.consequences.clone()));
        found.extend(Concern::Mistake.warnings(self.view.summary.preview.warnings.clone()));
        found.extend(Concern::Overlap.warnings(self.overlaps.clone()));
        found
    }

    /// Whether the effect's notes are shown in the card's header, rather than among the warnings, which may be
    /// collapsed. For a freeze of a system with several uses, the heading is only an identifier, so voters need the
    /// notes to see which uses would stop.
    fn has_notes_in_head(&self) -> bool {
        self.outline.verb == Verb::Freeze
    }

    /// Replaces the card's link. Use this for a proposal that is not recorded yet, and so has no page of its own.
    pub fn linking_to(self, link: String) -> Self {
        Self { link, ..self }
    }

    /// The card for one member, who is told if the decision is up to them.
    pub fn read_by(mut self, member: Option<NodeId>) -> Self {
        let own = self
            .view
            .votes
            .iter()
            .find(|vote| Some(vote.voter.id) == member && vote.is_awaited);
        let approving =
            own.map(|own| self.view.summary.approve_weight + own.weight.min(own.weight_now));

        if self.status.is_none()
            && self.view.can_pass
            && self.decisive.is_some()
            && approving >= self.decisive
        {
            self.status = Some("your approving vote can decide it".to_owned());
            self.is_up_to_reader = true;
        }
        self
    }

    pub fn waits_for(&self, member: Option<NodeId>) -> bool {
        self.view
            .votes
            .iter()
            .any(|vote| Some(vote.voter.id) == member && vote.is_awaited)
    }

    /// Whether the proposal may be approved in bulk, unread. That excludes changes to members or the policy, and
    /// proposals with a question, an objection or a consequence to warn of, such as an earlier stop.
    pub fn allows_bulk_approval(&self) -> bool {
        self.view.action.matter() != Matter::Order
            && self.consequences.is_empty()
            && self.reasons.iter().all(|reason| {
                reason.decision != Decision::Reject && !is_question(reason.decision, &reason.text)
            })
    }

    fn conditions(&self) -> Option<String> {
        let conditions = &self.outline.facts.conditions;
        let is_stated = self.view.action.grants().is_some() && has_conditions(conditions);
        is_stated.then(|| format!("{CONDITIONS}: {conditions}"))
    }

    /// Whether the card's header shows the use's conditions in full, so that they need not be repeated.
    pub(crate) fn shows_all_conditions(&self) -> bool {
        self.conditions()
            .is_some_and(|text| text.chars().count() <= BRIEF_CHARS)
    }

    fn count(&self) -> String {
        let summary = &self.view.summary;
        let against = match summary.reject_weight {
            0 => String::new(),
            weight => format!(", {weight} against"),
        };
        format!(
            "{} for{against} · {} of {} needed",
            summary.approve_weight, self.needed, summary.total_weight
        )
    }

    /// The start of a stop's description. Until someone votes, it is the only explanation of the stop.
    fn why(&self) -> Option<String> {
        let is_urgent = self.view.action.is_stop();
        (is_urgent && !self.view.description.is_empty())
            .then(|| shortened(&self.view.description, BRIEF_CHARS))
    }

    /// The reason for the proposal: a stop's description, or else the first approver's reason, or else the title.
    pub fn cause(&self) -> Option<String> {
        let approval = self
            .reasons
            .iter()
            .find(|reason| reason.decision == Decision::Approve);
        let reason = approval.map(|reason| shortened(&reason.text, BRIEF_CHARS));
        self.why()
            .or(reason)
            .or_else(|| (!self.has_suggested_title).then(|| self.heading.clone()))
    }

    /// The first reason that anyone gave against the proposal.
    pub fn objection(&self) -> Option<String> {
        let mut objections = self
            .reasons
            .iter()
            .filter(|reason| reason.decision == Decision::Reject);
        let reason = objections.find(|reason| !reason.text.is_empty())?;
        Some(shortened(&reason.line(), BRIEF_CHARS))
    }

    /// The prefix for the effect. Without it, the effect of a proposal that has not passed would read as a fact.
    pub fn verdict(&self) -> &'static str {
        match Outcome::of_summary(&self.view.summary) {
            Outcome::Open => "Proposed: ",
            Outcome::Passed => "Decided: ",
            _ => "Not adopted: ",
        }
    }

    /// Explains why the vote is still open although it has enough approvals. `None` if it has too few, or has ended.
    pub(super) fn why_still_open(&self) -> Option<&str> {
        let has_enough = self.view.summary.approve_weight >= self.needed;
        self.outlook.as_deref().filter(|_| has_enough)
    }

    /// The card as plain text, for mail.
    pub fn text(&self) -> String {
        let summary = &self.view.summary;
        let mut lines = vec![
            format!("“{}”, proposed by {}", self.heading, summary.proposer.name),
            format!("{}{}", self.verdict(), self.effect),
        ];

        lines.extend(self.changes.iter().map(ToString::to_string));
        lines.extend(self.conditions());
        lines.extend(self.consequences.iter().cloned());
        lines.extend(self.why().map(|why| format!("Why: {why}")));

        lines.push(match summary.ended_at {
            Some(end) => format!(
                "{} · {} on {}",
                self.count(),
                Outcome::of_summary(summary).name(),
                words::moment(end)
            ),
            None => format!(
                "{} · closes on {}",
                self.count(),
                words::moment(summary.deadline)
            ),
        });

        lines.extend(self.status.clone().or_else(|| self.outlook.clone()));
        lines.extend(self.if_rejected.clone());
        lines.extend(
            self.reasons
                .iter()
                .map(|reason| format!("- {}", reason.line())),
        );

        // Indent continuation lines, so that a member's text can't pose as a line of the card.
        lines
            .iter()
            .map(|line| escaped_lines(line).join("\n    ") + "\n")
            .collect()
    }
}

fn overlaps(
    state: &SettledState<'_>,
    names: &Names<'_>,
    vote: &ProposalState,
    verb: Verb,
) -> Vec<String> {
    if verb.keeps_terms() {
        return Vec::new();
    }

    let (action, parameters) = (&vote.content.action, &vote.content.parameters);
    let found = [
        shared_model::overlap(state, names, action, parameters, Some(vote)),
        shared_model::overlap_with_open_votes(state, names, action, parameters, Some(vote)),
    ];
    Vec::from_iter(
        found
            .into_iter()
            .flatten()
            .map(|text| text.trim().to_owned()),
    )
}

fn gravity(state: &SettledState<'_>, action: &Action) -> Concern {
    let Some((_, terms)) = action.grants() else {
        return Concern::Consequence;
    };
    let mut replaced = terms.replaces.iter().filter_map(|id| state.grants.get(*id));
    if replaced.all(|old| covers(&terms.scope, &old.terms.scope)) {
        Concern::Consequence
    } else {
        Concern::Outage
    }
}
