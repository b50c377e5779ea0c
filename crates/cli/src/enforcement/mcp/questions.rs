//! The forms that the server has asked the client to fill in. It may give any of their fields a default.

use std::collections::VecDeque;

use serde_json::value::RawValue;

use super::calls::{key, remember};
use super::message::Object;
use althing::Digest;

/// Identifies a form: a call's identity and a key of its `inputRequests`. Before MCP 2026-07-28, only the id of the
/// server's request.
type Name = (Option<Digest>, String);

/// The client's answers to the server's questions, which can state a limited or mapped value too.
#[derive(Default)]
pub struct Answers<'a> {
    pub whole: Option<&'a RawValue>,
    /// The contents of the forms that were filled in.
    pub forms: Vec<Object<'a>>,
    /// The form fields that the answers omit, and so leave to the server.
    pub omitted: Vec<String>,
}

#[derive(Default)]
pub struct Questions(VecDeque<(Name, Vec<String>)>);

impl Questions {
    /// Remembers the questions in a result or a task's status.
    pub fn asked_in(&mut self, call: Digest, result: &Object<'_>) {
        for (key, request) in result.object("inputRequests").unwrap_or_default().fields() {
            let request = Object::parse(request.get()).unwrap_or_default();
            self.add((Some(call), key.to_owned()), &request);
        }
    }

    pub fn asked_by(&mut self, id: &RawValue, request: &Object<'_>) {
        self.add((None, key(id)), request);
    }

    /// Reads a request's `inputResponses`.
    pub fn answers_in<'a>(
        &self,
        call: Digest,
        whole: Option<&'a RawValue>,
    ) -> Result<Answers<'a>, String> {
        let mut answers = Answers {
            whole,
            ..Answers::default()
        };
        let by_key = whole.and_then(|whole| Object::parse(whole.get()).ok());
        for (key, answer) in by_key.iter().flat_map(Object::fields) {
            let answer = Object::parse(answer.get()).unwrap_or_default();
            answers
                .omitted
                .extend(self.omitted(&(Some(call), key.to_owned()), &answer));
            // A sampled message has `content` too, but that is no form.
            let is_sampled = answer.exact("role").is_some() && answer.exact("action").is_none();
            if !is_sampled {
                answers.forms.push(answer.object("content")?);
            }
        }
        Ok(answers)
    }

    /// Reads the client's response to the server's request `id`.
    pub fn answers_by<'a>(
        &self,
        id: &RawValue,
        answer: &Object<'a>,
    ) -> Result<Answers<'a>, String> {
        Ok(Answers {
            whole: answer.get("content")?,
            forms: vec![answer.object("content")?],
            omitted: self.omitted(&(None, key(id)), answer),
        })
    }

    fn add(&mut self, name: Name, request: &Object<'_>) {
        let properties = request
            .object("params")
            .and_then(|params| params.object("requestedSchema"))
            .and_then(|schema| schema.object("properties"))
            .unwrap_or_default();
        let fields = properties.fields().map(|(field, _)| field.to_owned());
        remember(&mut self.0, (name, fields.collect()));
    }

    fn omitted(&self, name: &Name, answer: &Object<'_>) -> Vec<String> {
        if matches!(answer.text("action").as_deref(), Some("decline" | "cancel")) {
            return Vec::new();
        }
        let content = answer.object("content").unwrap_or_default();
        let asked = self.0.iter().rfind(|(asked, _)| asked == name);
        let fields = asked.into_iter().flat_map(|(_, fields)| fields);
        let omitted = fields.filter(|field| content.exact(field).is_none());
        omitted.cloned().collect()
    }
}
