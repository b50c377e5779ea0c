//! The forms that the server asks the client to fill in, and the client's answers. The server may give any field of a
//! form a default.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use serde_json::Value;
use serde_json::value::RawValue;

use super::calls::{Calls, key};
use super::catalog::is_number_type;
use super::claims::Call;
use super::message::Object;

/// How many of the server's own requests are remembered. An answer to an older one counts as unknown.
const MAX_QUESTIONS: usize = 1_000;

#[derive(Clone)]
pub struct Field {
    name: String,
    is_number: bool,
}

/// The fields of a form.
pub type Fields = Vec<Field>;

/// Forms by their keys in `inputRequests`.
pub type Forms = BTreeMap<String, Fields>;

/// The forms in a result or in a task's state. Any other request for input counts as a form without fields.
pub fn forms_in(result: &Object<'_>) -> Forms {
    let mut forms = Forms::new();
    for (key, request) in result.object("inputRequests").unwrap_or_default().fields() {
        let request = Object::parse(request.get()).unwrap_or_default();
        forms.insert(key.to_owned(), fields_of(&request));
    }
    forms
}

fn fields_of(request: &Object<'_>) -> Fields {
    let properties = request
        .object("params")
        .and_then(|params| params.object("requestedSchema"))
        .and_then(|schema| schema.object("properties"))
        .unwrap_or_default();
    let fields = properties.fields().map(|(name, schema)| {
        let schema: Value = serde_json::from_str(schema.get()).unwrap_or_default();
        Field {
            name: name.to_owned(),
            is_number: is_number_type(&schema["type"]),
        }
    });
    fields.collect()
}

/// The client's answers to the server's questions, which can state a limited or mapped value too.
#[derive(Default)]
pub struct ClientAnswers<'a> {
    /// The text whose hash is recorded.
    pub whole: Option<&'a RawValue>,
    /// Each answer, including those that are not forms.
    pub each: Vec<&'a RawValue>,
    /// The contents of the forms that were filled in.
    pub forms: Vec<Object<'a>>,
    /// The form fields that the answers omit, and so leave to the server.
    pub omitted: Vec<String>,
    /// The fields that the forms declare as numbers, and that the answers fill in.
    pub numbers: Vec<String>,
    /// True if the guard has not seen a question, so that any field may have been omitted.
    pub is_unknown: bool,
}

impl<'a> ClientAnswers<'a> {
    /// Reads a request's `inputResponses`. `form` looks up the question with a key.
    pub fn in_request<'b>(
        whole: Option<&'a RawValue>,
        form: impl Fn(&str) -> Option<&'b Fields>,
    ) -> Result<Self, String> {
        let mut answers = Self {
            whole,
            ..Self::default()
        };
        if let Some(whole) = whole {
            let by_key = Object::parse(whole.get());
            let by_key = by_key.map_err(|_| "inputResponses must be an object".to_owned())?;
            for (key, answer) in by_key.fields() {
                answers.add(answer, form(key))?;
            }
        }
        Ok(answers)
    }

    /// Reads the `result` with which the client responds to a request from the server.
    pub fn in_response(result: &'a RawValue, form: Option<&Fields>) -> Result<Self, String> {
        let mut answers = Self {
            whole: Object::parse(result.get())?.get("content")?,
            ..Self::default()
        };
        answers.add(result, form)?;
        Ok(answers)
    }

    fn add(&mut self, text: &'a RawValue, form: Option<&Fields>) -> Result<(), String> {
        let answer = Object::parse(text.get()).unwrap_or_default();
        // A sampled message has `content` too, but that is no form.
        let is_sampled = answer.exact("role").is_some() && answer.exact("action").is_none();
        let content = if is_sampled {
            Object::default()
        } else {
            answer.object("content")?
        };

        if !is_declined(&answer) {
            self.is_unknown |= form.is_none();
            let names = form.into_iter().flatten().map(|field| &field.name);
            let omitted = names.filter(|name| content.exact(name).is_none());
            self.omitted.extend(omitted.cloned());
        }
        for field in form.into_iter().flatten() {
            if field.is_number && content.has(&field.name) {
                self.numbers.push(field.name.clone());
            }
        }
        self.each.push(text);
        self.forms.push(content);
        Ok(())
    }

    pub const fn is_empty(&self) -> bool {
        self.each.is_empty() && !self.is_unknown
    }
}

pub fn is_declined(answer: &Object<'_>) -> bool {
    matches!(answer.text("action").as_deref(), Some("decline" | "cancel"))
}

/// A form that the server has sent in a request of its own, as it did before MCP 2026-07-28.
#[derive(Clone)]
pub struct ServerQuestion {
    pub fields: Fields,
    /// The task that the request names. The server may announce that task only after its first question.
    pub task: Option<String>,
    /// The calls that could have asked, when the question arrived.
    pub askers: Vec<Arc<Call>>,
}

#[derive(PartialEq, Eq)]
enum Name {
    /// The normalized id of the server's request.
    Request(String),
    /// A task that the client runs to find the answer. The server fetches the answer with `tasks/result`.
    ClientTask(String),
}

#[derive(Default)]
pub struct Questions(VecDeque<(Name, ServerQuestion)>);

impl Questions {
    pub fn ask(&mut self, id: &RawValue, request: &Object<'_>, calls: &Calls) {
        let related = request
            .object("params")
            .and_then(|params| params.object("_meta"))
            .and_then(|meta| meta.object("io.modelcontextprotocol/related-task"));
        let task = related.unwrap_or_default().text("taskId");

        let mut askers = task
            .as_ref()
            .map(|task| calls.of_task(task))
            .unwrap_or_default();
        if askers.is_empty() {
            askers = calls.possible_askers();
        }
        let question = ServerQuestion {
            fields: fields_of(request),
            task,
            askers,
        };
        self.add(Name::Request(key(id)), question);
    }

    pub fn get(&self, id: &RawValue) -> Option<ServerQuestion> {
        self.find(&Name::Request(key(id)))
    }

    /// Notes that the client will give its answer as the result of a task.
    pub fn defer(&mut self, question: ServerQuestion, task: String) {
        self.add(Name::ClientTask(task), question);
    }

    /// Notes that the server's request `id` asks for the result of the client's task.
    pub fn ask_for_result(&mut self, id: &RawValue, task: String) {
        if let Some(question) = self.find(&Name::ClientTask(task)) {
            self.add(Name::Request(key(id)), question);
        }
    }

    fn find(&self, name: &Name) -> Option<ServerQuestion> {
        let (_, question) = self.0.iter().rfind(|(known, _)| known == name)?;
        Some(question.clone())
    }

    fn add(&mut self, name: Name, question: ServerQuestion) {
        if self.0.len() == MAX_QUESTIONS {
            self.0.pop_front();
        }
        self.0.push_back((name, question));
    }
}
