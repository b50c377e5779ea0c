//! Works out the contexts of a call after an answer. The server may use any value that the call or an answer has stated.

use std::collections::{BTreeMap, BTreeSet};

use super::arguments::{ContextAdvice, Mappings, OMITTED, is_for, largest};
use super::catalog::Declared;
use super::message::Object;
use super::questions::ClientAnswers;
use super::unmatched::unchecked_number;
use althing::Context;
use althing_hosting::internal::Lease;

/// Each combination of values costs a check and a record.
const MAX_CONTEXTS: usize = 16;

const UNKNOWN_QUESTION: &str = "Althing has not seen the question or the requestState that this continues, so it can't tell which values the server would use. Make a new call with a new request id, or poll the task and answer again.";

/// The values that the server may use for each key.
pub struct Values<'a> {
    mappings: &'a Mappings,
    by_key: BTreeMap<String, BTreeSet<String>>,
    /// The keys that some of the contexts lack. The server may use any value for them.
    incomplete: BTreeSet<String>,
    /// The largest value for each limit, by its key in a context.
    amounts: BTreeMap<String, String>,
    advice: ContextAdvice,
}

impl<'a> Values<'a> {
    pub fn new<'b>(mappings: &'a Mappings, contexts: impl Iterator<Item = &'b Context>) -> Self {
        let contexts = Vec::from_iter(contexts.map(Lease::pairs));
        let mut by_key = BTreeMap::<String, BTreeSet<String>>::new();
        let mut incomplete = BTreeSet::new();
        for (key, value) in contexts.iter().flatten() {
            by_key.entry(key.clone()).or_default().insert(value.clone());
            if !contexts.iter().all(|context| context.contains_key(key)) {
                incomplete.insert(key.clone());
            }
        }
        Self {
            mappings,
            by_key,
            incomplete,
            amounts: BTreeMap::new(),
            advice: ContextAdvice::default(),
        }
    }

    /// Raises a limited value to the largest that the server may use.
    pub fn raise(
        &mut self,
        limit: &str,
        is_unread: bool,
        answers: &ClientAnswers<'_>,
    ) -> Result<(), String> {
        let key = self.mappings.key_for(limit);
        let mut amounts = self.by_key.remove(key).unwrap_or_default();
        amounts.extend(self.mappings.answered_amounts(answers, limit)?);

        let mut omitted = answers.omitted.iter();
        let unanswered = omitted.find(|field| {
            is_for(limit, field) || self.mappings.is_form_field(field, |key| is_for(limit, key))
        });
        let omission = match unanswered {
            _ if answers.is_unknown => Some(UNKNOWN_QUESTION.to_owned()),
            Some(field) => Some(format!("State {field} in the answer.")),
            None if is_unread => Some(format!(
                "The earlier answers were not checked for {limit}, because the call began under a grant without that limit. Make a new call."
            )),
            None => None,
        };

        if omission.is_some() {
            self.advice.limit = omission;
            self.amounts.insert(key.to_owned(), OMITTED.to_owned());
        } else if let Some(amount) = largest(amounts) {
            self.amounts.insert(key.to_owned(), amount);
        }
        Ok(())
    }

    /// For a limit that matches no argument, counts the amount as omitted if a form has a number in any other field.
    pub fn refuse_numbers(
        &mut self,
        limit: &str,
        answers: &ClientAnswers<'_>,
    ) -> Result<(), String> {
        let is_mapped = |field: &str| self.mappings.is_form_field(field, |key| is_for(limit, key));
        let fields = answers.forms.iter().flat_map(Object::fields);
        let unmapped = fields.filter(|(field, _)| !is_mapped(field));
        if let Some(number) =
            unchecked_number(unmapped, &Declared::of_numbers(&answers.numbers), limit)?
        {
            self.advice.unchecked = Some(number);
            let key = self.mappings.key_for(limit);
            self.amounts.insert(key.to_owned(), OMITTED.to_owned());
        }
        Ok(())
    }

    /// Adds the answers' values to the mapped keys that have one. An answer can't supply a missing key, because the
    /// server may ignore a field that it did not ask for.
    ///
    /// A key whose value can't be known is dropped, so that only a grant that does not restrict it allows the call.
    pub fn add_keys(&mut self, answers: &ClientAnswers<'_>) {
        self.by_key.retain(|key, _| !self.incomplete.contains(key));
        for key in self.mappings.keys() {
            let Some(values) = self.by_key.get_mut(key) else {
                continue;
            };
            match stated(self.mappings, key, answers) {
                Ok(stated) if stated.is_subset(values) => {}
                Ok(stated) => {
                    values.extend(stated);
                    let sentence = format!(
                        "The server may use the call's {key} or the answer's, so both need a grant. If the answer's has none, answer with the call's {key}."
                    );
                    self.advice.keys.insert(key.to_owned(), sentence);
                }
                Err(sentence) => self.drop_key(key, sentence),
            }
        }

        while self.combinations() > MAX_CONTEXTS
            && let Some((key, _)) = self.by_key.iter().max_by_key(|(_, values)| values.len())
        {
            let key = key.clone();
            let sentence = format!(
                "It was checked without {key}: the call and its answers have more than {MAX_CONTEXTS} combinations of values. Make a new call."
            );
            self.drop_key(&key, sentence);
        }
    }

    fn drop_key(&mut self, key: &str, sentence: String) {
        self.by_key.remove(key);
        self.advice.keys.insert(key.to_owned(), sentence);
    }

    fn combinations(&self) -> usize {
        let counts = self.by_key.values().map(BTreeSet::len);
        counts.fold(1, usize::saturating_mul)
    }

    /// Returns a context for each combination of values, and what to add to a denial.
    pub fn into_contexts(mut self) -> Result<(Vec<Context>, ContextAdvice), String> {
        for (key, amount) in self.amounts {
            self.by_key.insert(key, BTreeSet::from([amount]));
        }

        let mut contexts = vec![Context::default()];
        for (key, values) in &self.by_key {
            let mut extended = Vec::new();
            for value in values {
                for mut context in contexts.iter().cloned() {
                    context.set(key, value).map_err(|error| error.to_string())?;
                    extended.push(context);
                }
            }
            contexts = extended;
        }
        Ok((contexts, self.advice))
    }
}

/// The values that the answers state for a key. The error says why the server might use another.
fn stated(
    mappings: &Mappings,
    key: &str,
    answers: &ClientAnswers<'_>,
) -> Result<BTreeSet<String>, String> {
    if answers.is_unknown {
        return Err(UNKNOWN_QUESTION.to_owned());
    }
    let unchecked = |problem: String| format!("It was checked without {key}: {problem}.");
    let is_wanted = |mapped: &str| mapped == key;
    let mut omitted = answers.omitted.iter();
    if let Some(field) = omitted.find(|field| mappings.is_form_field(field, is_wanted)) {
        return Err(unchecked(format!("state {field} in the answer")));
    }

    let values = mappings.answered(answers, is_wanted).map_err(unchecked)?;
    for value in &values {
        let set = Context::default().set(key, value);
        set.map_err(|error| unchecked(error.to_string()))?;
    }
    Ok(values)
}
