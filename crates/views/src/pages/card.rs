//! One decision, shown the same way on pages, in mail and in the report.

mod markup;
pub(crate) mod warnings;

use std::collections::BTreeMap;

use crate::SettledState;
use crate::model::conditions::has_conditions;
use crate::model::facts::{CONDITIONS, FactChange};
use crate::model::outcome::Outcome;
use crate::model::register::changed_facts;
use crate::model::stopped_work::WorkInUse;
use crate::model::vote_state::VoteState;
use crate::pages::LinkStyle;
use crate::proposals::ProposalView;
use crate::text::{escaped_lines, without_tabs};
use crate::wording::consequences;
use crate::wording::effect::Effect;
use crate::wording::margin::deciders;
use crate::wording::model_files::changes;
use crate::wording::names::Names;
pub use crate::wording::objections::objections_after;
pub(crate) use crate::wording::objections::objections_first;
use crate::wording::objections::{Reason, earlier_rejections, reasons};
use crate::wording::owners::is_question;
use crate::wording::warnings::Warnings;
use crate::wording::words::{self, shortened};
use crate::wording::{progress, rules, thresholds};
use althing::artifacts::model_files::ModelFiles;
use althing::authorization::VoteBrief;
use althing::internal::artifacts::ProposedFiles;
use althing::rules::action::Matter;
use althing::rules::state::ProposalState;
use althing::{Decision, Digest, NodeId, ProposalKind, Timestamp};
pub(crate) use warnings::Emphasis;

/// The maximum length of a reason on a card in a list. The proposal's page has the full text.
const BRIEF_CHARS: usize = 280;

pub(crate) const NOT_ENFORCED: &str =
    "A condition in a reason is not enforced. Only the signed terms are.";

/// Everything that someone needs to know before voting on a proposal.
pub struct Card {
    /// The proposal, with display names for the members.
    pub view: ProposalView,
    /// The proposer's title, which is never shown without the effect.
    pub heading: String,
    has_suggested_title: bool,
    prevailing_reason: Option<String>,
    /// The effect in sentences, for text.
    pub effect: String,
    /// The effect as a verb, a name and a term, for pages.
    pub outline: Effect,
    /// The approved facts that the proposal changes.
    pub changes: Vec<FactChange>,
    /// What keeps running because the proposal failed, or what took its place.
    pub aftermath: Option<String>,
    /// What a member who rejects it might not expect.
    pub if_rejected: Option<String>,
    /// What the vote still needs. `None` once it has ended.
    pub progress: Option<String>,
    /// Whether `progress` has to stand out, because the reader may wrongly assume that the vote will have its effect.
    is_held_up: bool,
    pub warnings: Warnings,
    /// The files behind the digests that the proposal approves.
    pub model_files: Vec<ModelFiles>,
    /// How each folder differs from the one that it follows.
    pub file_changes: BTreeMap<Digest, String>,
    /// What each of the vote's rules requires. Empty once the vote has ended.
    pub(super) rules: Vec<String>,
    needed: u64,
    /// The members whose single approval would pass it at once.
    deciders: Vec<NodeId>,
    is_up_to_reader: bool,
    reasons: Vec<Reason>,
    now: Timestamp,
    link: String,
}

impl Card {
    pub fn of(
        state: &SettledState<'_>,
        names: &Names<'_>,
        proposal: &ProposalState,
        work: &dyn WorkInUse,
    ) -> Self {
        let (mut view, action) = (ProposalView::of(state, proposal), &proposal.content.action);
        for vote in &mut view.votes {
            vote.voter.name = names.voter(proposal.id, vote.voter.id);
        }
        view.summary.proposer.name = names.proposer(proposal.id, proposal.content.proposer);

        view.summary.preview = words::for_board(
            state,
            action,
            view.summary.preview,
            view.summary.total_weight,
        );
        view.summary.title = words::title_of(names, &proposal.content);

        let mut if_rejected = None;
        let mut rules = Vec::new();
        if proposal.ended.is_none() {
            if_rejected = consequences::of_rejecting(state, names, proposal, state.at);
            for rule in thresholds::rules_of(state, proposal) {
                rules.push(rules::needs(state, &rule));
            }
        }
        let is_freeze = action.kind() == ProposalKind::EmergencyFreeze;

        let summary = &mut view.summary;
        let (approving, needed, _) = thresholds::shown_count(
            state,
            proposal,
            summary.approve_weight,
            summary.total_weight,
        );
        summary.approve_weight = approving;

        let model_files = ProposedFiles::of(state, action, &proposal.content.parameters).files;
        let file_changes = model_files
            .iter()
            .map(|model| (model.digest, changes(names, action, Some(proposal), model)));
        let file_changes = file_changes
            .filter_map(|(digest, changes)| Some((digest, changes?)))
            .collect();

        let mut all_reasons = earlier_rejections(state, names, proposal);
        all_reasons.extend(reasons(&|node| names.voter(proposal.id, node), proposal));

        Self {
            heading: view.summary.title.clone(),
            has_suggested_title: words::has_suggested_title(names, &proposal.content),
            prevailing_reason: consequences::prevailing_reason(names, &VoteBrief::of(proposal))
                .map(|reason| shortened(&without_tabs(reason), BRIEF_CHARS)),
            effect: words::effect(state, names, proposal),
            rules,
            outline: Effect::today(state, names, proposal),
            changes: changed_facts(state, proposal),
            aftermath: consequences::of_correction(state, names, proposal)
                .or_else(|| consequences::of_failure(state, names, proposal, state.at)),
            if_rejected,
            progress: progress::next_step(state, names, proposal),
            is_held_up: is_freeze || !VoteState::of(state, proposal).is_waiting(),
            warnings: Warnings::of_vote(state, names, proposal, work),
            model_files,
            file_changes,
            needed,
            deciders: deciders(state, proposal),
            is_up_to_reader: false,
            reasons: all_reasons,
            now: state.at,
            link: LinkStyle::Paths.proposal(proposal.id),
            view,
        }
    }

    /// Replaces the progress, if a server knows more than the ledger shows.
    pub fn with_status(mut self, status: Option<String>) -> Self {
        if status.is_some() {
            self.progress = status;
            self.is_held_up = true;
            self.deciders.clear();
        }
        self
    }

    /// Adds the warnings that depend on the reader or on this installation.
    pub fn with_warnings(mut self, warnings: Warnings) -> Self {
        self.warnings.append(warnings);
        self
    }

    /// What is holding up the vote.
    fn obstacle(&self) -> Option<&String> {
        self.progress.as_ref().filter(|_| self.is_held_up)
    }

    /// Replaces the card's link. Use this for a proposal that is not recorded yet, and so has no page of its own.
    pub fn linking_to(self, link: String) -> Self {
        Self { link, ..self }
    }

    /// The card for one member, who is told if the decision is up to them.
    pub fn read_by(mut self, member: Option<NodeId>) -> Self {
        self.is_up_to_reader = member.is_some_and(|member| self.deciders.contains(&member));
        self
    }

    /// Whether the proposal may be approved in bulk, unread. That is only an approval of a system, and only without
    /// a question, an objection or a warning that must be read.
    pub fn allows_bulk_approval(&self) -> bool {
        self.view.action.matter() == Matter::Grant
            && !self.warnings.must_be_read()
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

    /// The reason for the proposal, or else its title, unless that explains nothing.
    pub fn cause(&self) -> Option<String> {
        let title = (!self.has_suggested_title).then(|| self.heading.clone());
        self.prevailing_reason.clone().or(title)
    }

    /// The first reason that anyone gave against the proposal.
    pub(crate) fn objection(&self) -> Option<String> {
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
        self.progress
            .as_deref()
            .filter(|_| has_enough && !self.is_held_up)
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
        for warning in self.warnings.important() {
            lines.push(match warning.must_be_read() {
                true => format!("Warning: {}", warning.text),
                false => warning.text.clone(),
            });
        }
        lines.extend(self.aftermath.clone());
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

        lines.extend(self.progress.clone());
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
