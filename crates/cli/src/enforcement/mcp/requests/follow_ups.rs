//! Judges the messages that belong to an earlier call: answers to the server's requests, and requests about tasks.

use std::sync::Arc;

use serde_json::value::RawValue;

use super::Requests;
use super::admission::Request;
use crate::enforcement::mcp::calls::{RequestPurpose, created_task};
use crate::enforcement::mcp::claims::Call;
use crate::enforcement::mcp::message::Object;
use crate::enforcement::mcp::questions::{ClientAnswers, ServerQuestion, is_declined};
use crate::enforcement::mcp::reply::CallRefusal;

pub const FOLLOWS_TASK: [&str; 3] = ["tasks/get", "tasks/result", "tasks/update"];

impl Requests {
    /// Checks the client's response to a request from the server, if it answers a form.
    pub(super) fn check_response(
        &mut self,
        id: &RawValue,
        response: &Object<'_>,
    ) -> Result<(), CallRefusal> {
        let Some(text) = response.get("result")? else {
            return Ok(());
        };
        let result = response.object("result")?;
        // A sampled message has `content` too, but that is no form.
        let is_form =
            result.scalar("action")?.is_some() || (result.has("content") && !result.has("role"));
        let question = self.guard.questions.lock().get(id);
        if is_declined(&result) || (question.is_none() && !is_form) {
            return Ok(());
        }
        if let Some(question) = &question
            && let Some(task) = created_task(&result)
            && !is_form
        {
            self.guard.questions.lock().defer(question.clone(), task);
            return Ok(());
        }

        let askers = match &question {
            Some(question) => self.askers(id, question)?,
            None => self.guard.calls.lock().possible_askers(),
        };
        let answers = ClientAnswers::in_response(text, question.as_ref().map(|it| &it.fields))?;
        self.guard
            .widen(&askers, &answers)
            .map_err(CallRefusal::Denied)
    }

    fn askers(
        &mut self,
        id: &RawValue,
        question: &ServerQuestion,
    ) -> Result<Vec<Arc<Call>>, CallRefusal> {
        let Some(task) = &question.task else {
            return Ok(question.askers.clone());
        };
        let named = self.guard.calls.lock().of_task(task);
        if !named.is_empty() {
            return Ok(named);
        }
        if !question.askers.is_empty() {
            return Ok(question.askers.clone());
        }

        // No call has come through this connection, so the task is from an earlier one.
        let request = Request {
            id,
            method: "tasks/result",
            message: &Object::default(),
            params: Object::default(),
        };
        self.calls_of_task(task, &request)
    }

    /// Checks a request that starts no work: one about tasks, or a subscription.
    pub(super) fn check_about_tasks(
        &mut self,
        request: &Request<'_>,
    ) -> Result<RequestPurpose, CallRefusal> {
        if request.method == "subscriptions/listen" {
            self.listen(request)?;
            return Ok(RequestPurpose::Unchecked);
        }
        if !FOLLOWS_TASK.contains(&request.method) {
            return Ok(RequestPurpose::Follows(vec![self.judge_call(request)?]));
        }

        let task = request.params.scalar("taskId")?.unwrap_or_default();
        let calls = self.follow_task(&task, request)?;
        if request.method == "tasks/result" {
            return Ok(RequestPurpose::AwaitsResult(task, calls));
        }
        Ok(RequestPurpose::Follows(calls))
    }

    /// Checks a subscription to tasks like `tasks/get`, because it delivers the same data.
    fn listen(&mut self, request: &Request<'_>) -> Result<(), CallRefusal> {
        let filter = request.message.object("params")?.object("notifications")?;
        let tasks = filter.get("taskIds")?.map_or("[]", RawValue::get);
        let tasks: Vec<String> = serde_json::from_str(tasks)
            .map_err(|_| "taskIds must be an array of strings".to_owned())?;
        let poll = Request {
            method: "tasks/get",
            params: Object::default(),
            ..*request
        };
        for task in tasks {
            self.follow_task(&task, &poll)?;
        }
        Ok(())
    }

    /// Judges a request about a task, and its answers, by the task's calls. Returns those calls.
    fn follow_task(
        &mut self,
        task: &str,
        request: &Request<'_>,
    ) -> Result<Vec<Arc<Call>>, CallRefusal> {
        let calls = self.calls_of_task(task, request)?;
        let answers = {
            let known = self.guard.calls.lock();
            let whole = request.params.get("inputResponses")?;
            ClientAnswers::in_request(whole, |key| known.task_form(task, key))?
        };
        self.guard
            .widen(&calls, &answers)
            .map_err(CallRefusal::Denied)?;
        Ok(calls)
    }

    /// If a task was not started through this connection, the first request with each method stands for its call.
    fn calls_of_task(
        &mut self,
        task: &str,
        request: &Request<'_>,
    ) -> Result<Vec<Arc<Call>>, CallRefusal> {
        let mut calls = self.guard.calls.lock().of_task(task);
        calls.retain(|call| !call.is_about_tasks() || call.method == request.method);
        if calls.is_empty() {
            let call = self.judge_call(request)?;
            self.guard
                .calls
                .lock()
                .add_earlier_task(task, Arc::clone(&call));
            calls.push(call);
        }
        Ok(calls)
    }
}
