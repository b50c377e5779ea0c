//! Words the answer to a check for the terminal, for `check` and `run`.

use std::collections::{BTreeMap, BTreeSet};

use crate::artifact::FilesDenial;
use crate::commands::outcome::verb;
use crate::enforcement::check_result::CheckResult;
use althing::authorization::{LocalDenial, Question};
use althing::internal::artifacts::Mismatch;
use althing::internal::ended_grant::EndedGrant;
use althing::rules::grants::CheckReason;
use althing::{Context, GrantId, SubjectName};
use althing_views::SettledState;
use althing_views::layout::{self, Text, dim, escaped, green, red, shell_word};
use althing_views::model::standing::end_of;
use althing_views::wording::names::Names;
use althing_views::wording::shortfall::GrantShortfall;
use althing_views::wording::version_label::VersionLabel;
use althing_views::wording::vocabulary::Vocabulary;
use althing_views::wording::{answers, model_files};

/// The most grants that a denial lists.
const SHOWN_GRANTS: usize = 10;

/// A decision, with the information that is available to explain it.
pub struct ExplainedVerdict<'a> {
    decision: &'a CheckResult,
    context: &'a Context,
    /// The state that the decision is based on. `None` if the decision came from a server or a receipt.
    state: Option<&'a SettledState<'a>>,
    files: &'a FilesDenial,
    /// If the context is outside every grant, what each of them needs, closest first.
    shortfalls: Vec<GrantShortfall>,
    /// Naming a version reads its subject's grants, which neither a yes nor a wrapper's stop waits for.
    names: Option<Names<'a>>,
}

impl<'a> ExplainedVerdict<'a> {
    pub fn new(
        decision: &'a CheckResult,
        context: &'a Context,
        state: Option<&'a SettledState<'a>>,
        files: &'a FilesDenial,
    ) -> Self {
        let shortfalls = match state {
            Some(state) if decision.is_out_of_scope() => {
                let question = Question::new(decision.kind, &decision.subject, context);
                GrantShortfall::all(state, question, decision.grant)
            }
            _ => Vec::new(),
        };
        Self {
            decision,
            context,
            state,
            files,
            shortfalls,
            names: None,
        }
    }

    /// The answer as `check` prints it. `hint` follows the details.
    pub fn text(mut self, hint: Text) -> Text {
        if !self.shortfalls.is_empty() {
            self.names = self.state.map(|state| Names::of(state).for_terminal());
        }

        let label = match self.decision.allowed {
            true => green("allowed"),
            false => red("denied"),
        };
        let mut text = Text::new();
        text.hanging(format!("{label}: "), Text::of(self.headline()));
        text.append(self.details()).append(hint);

        let CheckResult { as_of_seq, at, .. } = self.decision;
        let mut footer = format!("As of entry {as_of_seq}, {}.", layout::time(*at));
        if let Some(age) = self.decision.host_age_seconds {
            let when = match age.get() {
                0 => "just now".to_owned(),
                seconds => layout::elapsed(seconds) + " ago",
            };
            footer += &format!(" Last confirmed as current {when}.");
        }
        text.line(dim(&footer));
        text
    }

    /// The answer in a sentence or two.
    pub fn headline(&self) -> String {
        let decision = self.decision;
        let may_not = format!("{} may not {}", self.name(), verb(decision.kind));
        if decision.is_blocked() {
            return format!("{may_not}: it is blocked on this installation.");
        }
        if let (Some(ended), None) = (&decision.ended_grant, decision.local_denial)
            && !self.shortfalls.is_empty()
        {
            return format!(
                "{may_not}: grant {}, which covered this, {} on {}.",
                self.id(ended.grant)
                    + &self
                        .label(ended.grant)
                        .map(|it| it.name_in_brackets())
                        .unwrap_or_default(),
                answers::how_it_ended(ended),
                layout::time(ended.at)
            );
        }
        if !self.shortfalls.is_empty() {
            return self.outside_all_grants(&may_not);
        }

        match self.state {
            Some(state) if decision.allowed => self.permission(state),
            Some(_) if decision.cause() == CheckReason::Frozen.name() => {
                format!("{may_not}: it is {}.", self.freeze())
            }
            Some(state) if decision.local_denial.is_none() && !decision.is_out_of_scope() => {
                self.group_denial(state)
            }
            _ => match decision.local_denial {
                Some(denial) => self.local_denial(denial),
                None => self.given_sentence(),
            },
        }
    }

    /// What each grant needs, and the warnings.
    pub fn details(&self) -> Text {
        let mut text = Text::new();
        for shortfall in self.shortfalls.iter().take(SHOWN_GRANTS) {
            let label = format!("  {}  ", dim(&self.id(shortfall.grant)));
            text.hanging(label, self.describe(shortfall));
        }
        if let more @ 1.. = self.shortfalls.len().saturating_sub(SHOWN_GRANTS) {
            text.indented(Text::of(format!(
                "and {more} more, which `althing grants` lists"
            )));
        }

        if let Some(state) = self.state
            && !self.shortfalls.is_empty()
            && let Some(vote) = answers::vote_on(state, self.question(), self.decision.reason)
        {
            text.line(vote);
        }

        let is_compared = matches!(self.files.mismatch, Some(Mismatch::Differs(_)));
        if let Some(hint) = &self.files.hint
            && (self.shortfalls.is_empty() || !is_compared)
        {
            text.hint(hint);
        }
        for warning in self.warnings() {
            text.warning(escaped(&warning));
        }
        text
    }

    /// Why it is denied, in a few words for a log.
    pub fn reason(&self) -> String {
        let decision = self.decision;
        if decision.is_blocked() {
            return "blocked on this installation".to_owned();
        }
        if let Some(denial) = &decision.local_denial {
            let stop = match decision.reason {
                CheckReason::Frozen => "frozen",
                _ => "revoked",
            };
            return match denial {
                LocalDenial::Pending => format!("{stop}, but not in the ledger yet"),
                LocalDenial::Dropped => format!("{stop} before a failover"),
                _ => answers::denied_here(&self.name(), *denial, decision.reason),
            };
        }
        // After a change of limits, it helps more to say what the grant's successor needs. Files that were approved
        // have not changed, though.
        let closest = self.shortfalls.first();
        let closest_id = closest.map_or(decision.grant, |it| Some(it.grant));
        if let Some(ended) = &decision.ended_grant
            && (ended.replaced_by != closest_id || self.files.denied.is_some())
        {
            return format!(
                "grant {} {}",
                self.id(ended.grant),
                answers::how_it_ended(ended)
            );
        }
        if let Some(closest) = closest {
            return format!("grant {} {}", self.id(closest.grant), closest.needs());
        }

        let problem = match decision.reason {
            CheckReason::Frozen => return self.freeze(),
            CheckReason::Granted | CheckReason::NoGrant => {
                return "the group never allowed it".to_owned();
            }
            CheckReason::Revoked => match self
                .state
                .zip(decision.grant)
                .and_then(|(state, id)| EndedGrant::of(&state.grants, id))
            {
                Some(ended) => answers::how_it_ended(&ended).to_owned(),
                None => "was revoked or replaced".to_owned(),
            },
            CheckReason::Expired => "has expired".to_owned(),
            CheckReason::NotYetValid => "has not started yet".to_owned(),
            CheckReason::ParentNotLive => "is delegated from one that is not valid".to_owned(),
            CheckReason::OutOfScope => {
                return format!("no grant allows it {}", answers::with_context(self.context));
            }
        };
        let grant = decision.grant.map(|id| self.id(id)).unwrap_or_default();
        format!("grant {grant} {problem}")
    }

    /// Returns the user's arguments plus the options that the closest grant needs. `None` unless the check only left
    /// those values out, rather than contradicting them.
    pub fn restated(
        &self,
        name: &SubjectName,
        context: &[String],
        artifact: Option<&str>,
    ) -> Option<String> {
        let missing = self.shortfalls.first()?.unstated_options()?;
        let mut words = vec![shell_word(&name.to_string())];
        words.extend(artifact.map(|path| format!("--artifact {}", shell_word(path))));
        words.extend(
            context
                .iter()
                .map(|pair| format!("--context {}", shell_word(pair))),
        );
        words.extend(missing);
        Some(words.join(" "))
    }

    fn question(&self) -> Question<'_> {
        Question::new(self.decision.kind, &self.decision.subject, self.context)
    }

    fn name(&self) -> String {
        match self.state {
            Some(state) => layout::name(state, &self.decision.subject),
            None => layout::bare_name(&self.decision.subject),
        }
    }

    fn id(&self, grant: GrantId) -> String {
        match self.state {
            Some(state) => layout::id(state, grant),
            None => grant.short(),
        }
    }

    fn label(&self, grant: GrantId) -> Option<VersionLabel> {
        let names = self.names.as_ref()?;
        Some(names.label(&names.state().grants.get(grant)?.terms))
    }

    fn local_denial(&self, denial: LocalDenial) -> String {
        let mut sentence = answers::denied_here(&self.name(), denial, self.decision.reason) + ".";
        if self.decision.overridden {
            sentence += answers::OVERRIDDEN;
        }
        sentence
    }

    /// The sentence that came with the answer, with the subject's short name.
    ///
    /// Servers state some facts only there, such as an open vote or the end of a freeze, so it has to be reused.
    fn given_sentence(&self) -> String {
        let CheckResult {
            sentence, subject, ..
        } = self.decision;
        let mut sentence =
            escaped(sentence).replace(&format!("{subject} "), &format!("{} ", self.name()));
        if let Some(grant) = self.decision.grant
            && self.decision.allowed
        {
            sentence += &format!(" The grant is {}.", self.id(grant));
        }
        sentence
    }

    fn permission(&self, state: &SettledState<'_>) -> String {
        let decision = self.decision;
        let mut parts = vec![format!("{} may {}", self.name(), verb(decision.kind))];
        if let Some(id) = decision.grant {
            parts.push(format!("under grant {}", self.id(id)));
            let end = state.grants.get(id).and_then(|grant| end_of(state, grant));
            parts.extend(end.map(|end| format!("until {}", layout::time(end))));
        }
        for (key, limit) in &decision.obligations {
            parts.push(format!("with {key} at most {limit}"));
        }
        if let Some(age) = decision.fresh_within {
            parts.push(format!(
                "if this answer is at most {} old",
                layout::duration(age)
            ));
        }
        parts.join(", ") + "."
    }

    fn group_denial(&self, state: &SettledState<'_>) -> String {
        let verdict = althing::Verdict {
            reason: self.decision.reason,
            grant: self.decision.grant,
            outside: BTreeSet::new(),
            obligations: BTreeMap::new(),
            fresh_within: None,
        };
        let names = Names::of(state).for_terminal();
        escaped(&answers::with_advice(
            state,
            Vocabulary::Board(&names),
            self.question(),
            &verdict,
        ))
    }

    fn outside_all_grants(&self, may_not: &str) -> String {
        let count = self.shortfalls.len();
        if self
            .shortfalls
            .first()
            .and_then(GrantShortfall::unstated_options)
            .is_some()
        {
            let grant = if count == 1 {
                "its grant"
            } else {
                "its closest grant"
            };
            return format!("{may_not}: {grant} has limits that you did not state.");
        }

        let stated = layout::context(self.context);
        match count {
            1 => format!("{may_not} with {stated}. Its grant does not cover that."),
            2 => format!("{may_not} with {stated}. Neither grant covers that."),
            _ => format!("{may_not} with {stated}. None of its {count} grants covers that."),
        }
    }

    fn describe(&self, shortfall: &GrantShortfall) -> Text {
        let mut needs = shortfall.needs();
        let mut remarks = Vec::from_iter(shortfall.remark.map(str::to_owned));
        if let Some(Mismatch::Differs(found)) = &self.files.mismatch
            && found.grant == shortfall.grant
        {
            needs += &format!("; {}", escaped(&model_files::changed_files(found)));
            remarks.extend(model_files::remarks(found).into_iter().map(|it| it + "."));
        }

        let mut text = match self.label(shortfall.grant).and_then(|it| it.name()) {
            Some(name) => Text::of(format!("{name} {needs}")),
            None => Text::of(needs),
        };
        for remark in remarks {
            text.line(remark);
        }
        text
    }

    /// The warnings that the answer's own sentence would give in addition to the reason.
    fn warnings(&self) -> Vec<String> {
        let decision = self.decision;
        let Some(state) = self.state else {
            return Vec::new();
        };

        let mut warnings = Vec::new();
        if let Some(grant) = decision.grant
            && decision.allowed
        {
            warnings.extend(answers::unnamed(
                state,
                Vocabulary::Ledger,
                grant,
                self.context,
            ));
        }
        if !self.shortfalls.is_empty() && state.grants.is_frozen(&decision.subject, state.at) {
            warnings.push(format!("It is also {}.", self.freeze()));
        }
        if decision.overridden {
            warnings.push(answers::OVERRIDDEN.trim_start().to_owned());
        }
        warnings
    }

    fn freeze(&self) -> String {
        let freezes = self
            .state
            .into_iter()
            .flat_map(|state| state.grants.freezes(state.at));
        let own = freezes.filter(|(target, _)| target.covers(&self.decision.subject));
        match own.map(|(_, freeze)| freeze.until).max() {
            Some(end) => format!("frozen until {}", layout::time(end)),
            None => "frozen".to_owned(),
        }
    }
}

/// Offers the command that states the limits of the closest grant.
pub fn hint_to_state(command: &str) -> Text {
    let mut text = Text::new();
    text.hint("if they hold here, state them:");
    text.verbatim(format!("  {command}"));
    text
}
