//! A proposal's effect as a verb, a name and a term, such as "Approve", "Clinical scribe" and "for 1 year".
//!
//! The verb and the term are computed from the signed action. Nothing that a proposer types can take their place.

use super::names::{Names, PersonName, shows_identifier};
use super::version_label::VersionLabel;
use super::versions::revoked_version;
use super::{shared_model, words};
use crate::SettledState;
use crate::layout::duration;
use crate::model::conditions::{ConditionChange, conditions_with, has_conditions};
use crate::model::defeat::Settlement;
use crate::model::facts::{SystemFacts, member_name, system_name};
use crate::model::inventory::{short_name, system_kind};
use crate::model::register::keeps_terms;
use crate::model::review::is_review;
use crate::model::standing::{KINDS, covers, end_through_parent, ending, ending_decision};
use crate::model::subjects::subject_for;
use crate::model::switch_off::is_in_use;
use crate::model::system_uses::Use;
use crate::model::versions::Version;
use crate::text::plural;
use althing::internal::authorization::Standings;
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::rules::grants::CheckReason;
use althing::rules::state::ProposalState;
use althing::values::time::Seconds;
use althing::{Action, GrantId, GrantKind, GrantTerms, ProposalStatus, State, Subject};

const NO_END: &str = "no end date";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verb {
    Approve,
    /// Replaces an approval by one with the same limits and another term.
    Renew,
    /// Concludes a review: it keeps the terms, and moves the review date.
    Continue,
    /// Replaces an approval by a narrower one, or adds a condition.
    Limit,
    /// Replaces an approval by one that allows something else.
    Replace,
    Revoke,
    Freeze,
    Unfreeze,
    Admit,
    Remove,
    /// Changes only the facts of a use, or a member or the policy.
    Change,
}

impl Verb {
    /// Whether every approval keeps its limits and its end.
    pub(crate) const fn keeps_terms(self) -> bool {
        matches!(self, Self::Continue | Self::Change)
    }

    pub const fn label(self) -> &'static str {
        match self {
            Self::Approve => "Approve",
            Self::Renew => "Renew",
            Self::Continue => "Continue",
            Self::Limit => "Limit",
            Self::Replace => "Replace",
            Self::Revoke => "Revoke",
            Self::Freeze => "Freeze",
            Self::Unfreeze => "Unfreeze",
            Self::Admit => "Admit",
            Self::Remove => "Remove",
            Self::Change => "Change",
        }
    }
}

/// What a use, a system or a member is called.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Label {
    pub name: String,
    /// The identifier, shown so that a name can't disguise what it refers to. `None` if the name already spells it.
    pub tag: Option<String>,
}

impl Label {
    /// The label for a use of the subject `id`. If `name` is empty, the subject's short name is used.
    pub fn of_use(names: &Names<'_>, kind: GrantKind, id: &str, name: &str) -> Self {
        let kind = system_kind(kind);
        let short = short_name(id);
        let name = if name.is_empty() { short } else { name };

        // A model's approval for an agent's identifier must not be mistaken for the model of that name.
        let is_misfiled = short != id && !id.starts_with(&format!("urn:{kind}:"));
        let spells_it = shows_identifier(name, short)
            || subject_for(name, kind).is_ok_and(|it| it.as_str() == id);
        let tag = if is_misfiled {
            Some(id.to_owned())
        } else if names.is_shared(name) {
            Some(format!("{kind} {short}"))
        } else if spells_it {
            None
        } else {
            Some(short.to_owned())
        };
        Self {
            name: name.to_owned(),
            tag,
        }
    }

    fn plain(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            tag: None,
        }
    }
}

/// A sentence with one part that stands out.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Sentence {
    pub start: String,
    pub stressed: String,
    pub end: String,
}

#[derive(Debug, Clone)]
pub struct Effect {
    pub verb: Verb,
    pub label: Label,
    /// For a list: "for 1 year, environment=prod". A version's label has its limits instead.
    pub term: String,
    /// The version that it approves or revokes, if the grant states one.
    pub version: Option<VersionLabel>,
    /// The other versions of the same use that it ends.
    pub ends: Vec<(GrantId, VersionLabel)>,
    /// For a ballot that lists the terms of a version: how long it may run. It starts with a word such as "For".
    pub period: Option<Sentence>,
    /// Whether it has passed, and the approval that it gave is over.
    pub has_ended: bool,
    /// For a ballot: the term with every limit. In a revocation, the version follows it.
    pub sentence: Sentence,
    /// The consequences for other uses and approvals. Voters must see these.
    pub notes: Vec<String>,
    /// The facts of the use, as they will be if the proposal passes.
    pub facts: SystemFacts,
}

impl Effect {
    /// The effect for a card, which also says if the approval has ended since, or is frozen.
    pub(crate) fn today(state: &SettledState<'_>, names: &Names<'_>, vote: &ProposalState) -> Self {
        match vote.content.action.grants() {
            Some((kind, terms)) => {
                let end = end_of_approval(state, vote.id);
                let mut effect = Self::of_approval(state, names, vote, kind, terms, end);
                let standing = state.standings().grant(vote.id, state.at);
                let is_frozen = standing.is_some_and(|standing| {
                    let mut denials = standing.denials();
                    denials.any(|cause| cause.reason == CheckReason::Frozen)
                });
                if is_frozen && !effect.has_ended {
                    effect.sentence.start.insert_str(0, "After the freeze: ");
                    effect.note(
                        "It is frozen, so it can't run until that ends or is lifted.".to_owned(),
                    );
                }
                effect
            }
            None => Self::of(state, names, vote),
        }
    }

    /// The effect as it was decided.
    pub fn of(state: &State, names: &Names<'_>, vote: &ProposalState) -> Self {
        let action = &vote.content.action;
        if let Some((kind, terms)) = action.grants() {
            return Self::of_approval(state, names, vote, kind, terms, None);
        }
        if let Some((kind, terms)) = action.revokes() {
            return Self::of_revocation(state, names, vote, kind, terms);
        }

        match action {
            Action::EmergencyFreeze {
                target,
                duration_seconds,
            } => {
                let mut effect = Self::on_target(names, Verb::Freeze, target);
                effect.term = format!("for {}", length(*duration_seconds));
                effect.sentence = Sentence {
                    start: "Paused for ".to_owned(),
                    stressed: length(*duration_seconds),
                    end: " from the decision.".to_owned(),
                };
                if let FreezeTarget::Subject(subject) = target {
                    effect.note(shared_model::every_use(state, names, subject, Some(vote)));
                    effect.note(shared_model::owners(state, names, subject, vote));
                }
                effect
            }
            Action::LiftFreeze { target } => {
                let mut effect = Self::on_target(names, Verb::Unfreeze, target);
                effect.term = "at once".to_owned();
                effect.sentence.stressed = "The freeze ends".to_owned();
                effect.sentence.end = " with the decision.".to_owned();
                effect
            }
            _ => Self::on_group(state, names, vote),
        }
    }

    /// The term with the version, for text.
    pub(crate) fn term_with_version(&self) -> String {
        match &self.version {
            Some(version) => format!("{}, {version}", self.term),
            None => self.term.clone(),
        }
    }

    fn new(verb: Verb, label: Label) -> Self {
        Self {
            verb,
            label,
            term: String::new(),
            version: None,
            ends: Vec::new(),
            period: None,
            has_ended: false,
            sentence: Sentence::default(),
            notes: Vec::new(),
            facts: SystemFacts::default(),
        }
    }

    fn note(&mut self, note: String) {
        if !note.is_empty() {
            self.notes.push(note.trim().to_owned());
        }
    }

    fn on_use(names: &Names<'_>, verb: Verb, kind: GrantKind, found: &Use) -> Self {
        let label = Label::of_use(names, kind, found.subject.as_str(), &found.facts.name);
        Self {
            facts: found.facts.clone(),
            ..Self::new(verb, label)
        }
    }

    /// A system with several uses is labelled by its identifier, so that no single use is mistaken for the whole
    /// system.
    fn on_subject(names: &Names<'_>, verb: Verb, kinds: &[GrantKind], subject: &Subject) -> Self {
        let mut all = Vec::new();
        for kind in kinds {
            let uses = names.uses(*kind, subject);
            all.extend(uses.all().iter().take(2).map(|it| (*kind, it.clone())));
        }
        match &all[..] {
            [(kind, only)] => Self::on_use(names, verb, *kind, only),
            _ => Self::new(verb, Label::plain(names.system(subject.as_str()))),
        }
    }

    fn on_target(names: &Names<'_>, verb: Verb, target: &FreezeTarget) -> Self {
        match target {
            FreezeTarget::Everything => Self::new(verb, Label::plain("All models and agents")),
            FreezeTarget::Subject(subject) => Self::on_subject(names, verb, &KINDS, subject),
        }
    }

    /// A change of the members or the policy has no term, so its whole sentence is used as the term.
    fn on_group(state: &State, names: &Names<'_>, vote: &ProposalState) -> Self {
        let person = |node| Label::plain(names.person(node));
        let mut effect = match &vote.content.action {
            Action::AddNode(new) => {
                let label = match member_name(&vote.content.parameters) {
                    Some(shown) => Label {
                        name: shown.to_string(),
                        tag: (!PersonName::spells(&shown, &new.name)).then(|| new.name.to_string()),
                    },
                    None => Label::plain(new.name.as_str()),
                };
                Self::new(Verb::Admit, label)
            }
            Action::RemoveNode { node } => Self::new(Verb::Remove, person(*node)),
            Action::ChangeNode(change) => Self::new(Verb::Change, person(change.node)),
            Action::ReplaceKey { keys } => Self::new(Verb::Change, person(keys.node)),
            _ => Self::new(Verb::Change, Label::plain("The policy")),
        };
        effect.term = words::effect(state, names, vote);
        effect.sentence.start.clone_from(&effect.term);
        effect
    }

    fn of_approval(
        state: &State,
        names: &Names<'_>,
        vote: &ProposalState,
        kind: GrantKind,
        terms: &GrantTerms,
        end: Option<String>,
    ) -> Self {
        let action = &vote.content.action;
        let parameters = &vote.content.parameters;
        let verb = verb_of_approval(state, vote, terms);
        let own = names.use_of_vote(vote).map(|own| own.at_vote(state, vote));
        // If the use was first approved after this vote, it had no facts at the time, so the proposal's name is used.
        let existed = |own: &&Use| {
            own.facts != SystemFacts::default() || Settlement::of(state, vote).is_none()
        };
        let mut effect = match own.as_ref().filter(existed) {
            Some(found) => Self::on_use(names, verb, kind, found),
            None => {
                let name = system_name(parameters).unwrap_or_default();
                Self::new(
                    verb,
                    Label::of_use(names, kind, terms.subject.as_str(), name),
                )
            }
        };
        effect.facts.update(SystemFacts::of(parameters));
        effect.facts.conditions = conditions_with(state, names, action, parameters, Some(vote));
        let is_conditional = has_conditions(&effect.facts.conditions);
        effect.has_ended = end.is_some();
        effect.add_terms(names, vote, kind, terms, is_conditional);

        if is_in_use(parameters) {
            effect.append(match vote.ended {
                Some(_) => " It was already in use.",
                None => " It is already in use.",
            });
        }
        if let Action::Delegation { parent, .. } = action {
            effect.note(format!("It acts for {}.", names.grant(*parent)));
        }
        // The verb alone is clear only if the proposal replaces a single approval of the same use and files.
        let is_own = |id| own.as_ref().is_some_and(|own| own.grants.contains(id));
        let are_own = terms.replaces.iter().all(is_own);
        let needs_labels = words::needs_replaced_limits(state, terms);
        let ends = terms
            .replaces
            .iter()
            .filter_map(|id| Some((*id, names.label(&state.grants.get(*id)?.terms))));
        let ends = Vec::from_iter(ends);
        if needs_labels
            && are_own
            && effect.version.is_some()
            && ends.iter().all(|(_, label)| !label.is_empty())
        {
            effect.ends = ends;
        } else if needs_labels || !are_own {
            effect.note(words::replacements(state, names, terms, false));
        } else if verb == Verb::Renew {
            let old = terms.replaces.first().and_then(|id| state.grants.get(*id));
            if let Some(end) = old.and_then(|old| old.expires_at) {
                let is = if end <= vote.opened_at { "was" } else { "is" };
                effect.append(&format!(" The earlier end {is} {}.", words::moment(end)));
            }
        }
        if let Some(end) = end {
            effect.append(&end);
        }
        effect
    }

    /// Adds a remark to the sentence and to the period.
    fn append(&mut self, remark: &str) {
        self.sentence.end += remark;
        if let Some(period) = &mut self.period {
            period.end += remark;
        }
    }

    /// Words an approval's terms for a list, and in full for a ballot.
    fn add_terms(
        &mut self,
        names: &Names<'_>,
        vote: &ProposalState,
        kind: GrantKind,
        terms: &GrantTerms,
        is_conditional: bool,
    ) {
        let (mut term, period) = period_of(names, vote, terms);
        let label = names.label(terms);
        let mut extent = String::from(if is_conditional || !label.is_empty() {
            ", only "
        } else {
            ", "
        });
        extent += &words::labelled_extent(&label, is_conditional);

        let mut provisos = String::new();
        if is_conditional && !label.is_empty() {
            provisos += &format!(", {}", words::UNDER_CONDITIONS);
        }
        if let Some(age) = terms.fresh_within {
            provisos += &format!(", if it is checked at least every {}", duration(age));
        }

        if Version::of(&terms.scope).is_stated() {
            self.version = Some(label.proposed_as(vote.content.title.as_str()));
        } else {
            term += &words::appended_limits(&terms.scope);
        }

        let does = if kind == GrantKind::Model {
            "run"
        } else {
            "act"
        };
        let (may, it_may) = if self.has_ended {
            ("Was approved to", "it was approved to")
        } else {
            ("May", "it may")
        };
        self.sentence = Sentence {
            start: format!("{may} {does} {} ", period.start),
            stressed: period.stressed.clone(),
            end: format!("{}{extent}{provisos}.", period.end),
        };
        if self.verb.keeps_terms() {
            self.term = term + ", as before";
            self.sentence.start = format!(
                "Only the facts change. As before, {it_may} {does} {} ",
                period.start
            );
            let uses = names.uses(kind, &terms.subject);
            let own = names.use_of_vote(vote);
            let live = own.map(|own| uses.live_beside(names.state(), own.id, vote));
            let is_other = |id: &GrantId| !terms.replaces.contains(id);
            if names.is_for_people() && live.iter().flatten().any(is_other) {
                self.append(" Its other approvals stay as they are.");
            }
            return;
        }

        if is_conditional {
            term += ", with conditions";
        }
        self.term = term;
        if self.version.is_some() {
            self.period = Some(Sentence {
                start: if period.stressed == NO_END {
                    "Term".to_owned()
                } else {
                    words::capitalized(&period.start)
                },
                stressed: period.stressed,
                end: format!("{}{provisos}.", period.end),
            });
        }
    }

    fn of_revocation(
        state: &State,
        names: &Names<'_>,
        vote: &ProposalState,
        kind: GrantKind,
        terms: &RevocationTerms,
    ) -> Self {
        let mut effect = match names.use_of_vote(vote) {
            Some(found) => Self::on_use(names, Verb::Revoke, kind, &found.at_vote(state, vote)),
            None => Self::on_subject(names, Verb::Revoke, &[kind], &terms.subject),
        };

        if let Some((_, grant)) = revoked_version(state, &vote.content.action) {
            effect.term = "one version".to_owned();
            effect.version = Some(names.label(&grant.terms));
            let verb = if vote.status == ProposalStatus::Passed {
                "has lost"
            } else {
                "loses"
            };
            effect.sentence.stressed = format!("One version {verb} its approval:");
            return effect;
        }

        let (term, extent) = match terms.grant_id {
            None if kind == GrantKind::Delegation => {
                ("every delegation, at once", "to act for others".to_owned())
            }
            None => {
                effect.note(shared_model::every_use(
                    state,
                    names,
                    &terms.subject,
                    Some(vote),
                ));
                ("every use, at once", "for every use".to_owned())
            }
            Some(id) => {
                let live = names
                    .uses(kind, &terms.subject)
                    .live_beside(state, id, vote);
                if live.iter().any(|other| *other != id) {
                    effect.note("This use keeps another approval.".to_owned());
                    let limits = state
                        .grants
                        .get(id)
                        .map(|grant| names.extent(id, &grant.terms.scope));
                    ("one of its approvals", limits.unwrap_or_default())
                } else {
                    ("only this use", "for this use only".to_owned())
                }
            }
        };

        effect.term = term.to_owned();
        if let Some(grant) = terms.grant_id.and_then(|id| state.grants.get(id)) {
            effect.term += &words::appended_limits(&grant.terms.scope);
        }
        let (stressed, when) = match &vote.ended {
            Some(end) if vote.status == ProposalStatus::Passed => (
                "Its approval ended",
                format!(", on {}", words::moment(end.at)),
            ),
            Some(_) => ("Its approval ends", String::new()),
            None => (
                "Its approval ends",
                ", as soon as this vote passes".to_owned(),
            ),
        };
        effect.sentence.stressed = stressed.to_owned();
        effect.sentence.end = format!(" {extent}{when}.");
        effect
    }
}

/// A remark on how and when the approval from a vote has ended. `None` if it lasts, or was never given.
fn end_of_approval(state: &SettledState<'_>, id: GrantId) -> Option<String> {
    let standing = Standings::of(state).grant(id, state.at)?;
    let day = words::day(ending(&standing)?.since?);
    let how = match ending_decision(state, &standing) {
        Some(decision) if decision.content.action.revokes().is_some() => "was revoked",
        Some(_) => "was replaced",
        None => "ended",
    };
    Some(format!(" This approval {how} on {day}."))
}

pub(super) fn verb_of_approval(state: &State, vote: &ProposalState, terms: &GrantTerms) -> Verb {
    let content = &vote.content;
    if keeps_terms(state, &content.action, Some(vote.id)) {
        return match ConditionChange::of(state, &content.action, &content.parameters, Some(vote)) {
            ConditionChange::Kept if is_review(state, vote) => Verb::Continue,
            ConditionChange::Kept => Verb::Change,
            ConditionChange::Added => Verb::Limit,
            ConditionChange::Rewritten => Verb::Replace,
        };
    }
    let replaced = terms.replaces.iter().filter_map(|id| state.grants.get(*id));
    let old = Vec::from_iter(replaced.map(|grant| &grant.terms.scope));

    if old.is_empty() {
        Verb::Approve
    } else if old.iter().all(|old| **old == terms.scope) {
        if ends_earlier(state, vote, terms) && is_review(state, vote) {
            Verb::Limit
        } else {
            Verb::Renew
        }
    } else if old.iter().any(|old| covers(old, &terms.scope)) {
        Verb::Limit
    } else {
        Verb::Replace
    }
}

/// Whether an approval ends before all of those that it replaces, even if it is decided at its deadline.
fn ends_earlier(state: &State, vote: &ProposalState, terms: &GrantTerms) -> bool {
    let lasting = terms
        .duration_seconds
        .map(|length| vote.deadline.saturating_add(length));
    let Some(end) = terms.expires_at.into_iter().chain(lasting).min() else {
        return false;
    };
    let mut replaced = terms.replaces.iter().filter_map(|id| state.grants.get(*id));
    replaced.all(|old| old.expires_at.is_none_or(|old_end| end < old_end))
}

/// How long an approval lasts: in a few words, and in full after a preposition.
fn period_of(names: &Names<'_>, vote: &ProposalState, terms: &GrantTerms) -> (String, Sentence) {
    let parent_end = end_through_parent(names.state(), &vote.content.action, Some(vote));
    let end = parent_end.map(|(_, end)| end).or(terms.expires_at);
    let (mut term, link, stressed, mut rest) = match (end, terms.duration_seconds) {
        (Some(end), _) => (
            format!("until {}", words::day(end)),
            "until",
            words::moment(end),
            String::new(),
        ),
        (None, Some(seconds)) => (
            format!("for {}", length(seconds)),
            "for",
            length(seconds),
            " from the decision".to_owned(),
        ),
        (None, None) => (NO_END.to_owned(), "with", NO_END.to_owned(), String::new()),
    };

    if parent_end.is_some() {
        rest += ", when the approval that it is delegated from ends";
    }
    if let Some(start) = terms.not_before {
        term += &format!(", from {}", words::day(start));
        rest += &format!(", but not before {}", words::moment(start));
    }
    let period = Sentence {
        start: link.to_owned(),
        stressed,
        end: rest,
    };
    (term, period)
}

/// Like [`duration`], but writes multiples of 365 days as years.
fn length(seconds: Seconds) -> String {
    let year = Seconds::days(365).get();
    match usize::try_from(seconds.get() / year) {
        Ok(years) if years > 0 && seconds.get().is_multiple_of(year) => plural(years, "year"),
        _ => duration(seconds),
    }
}
