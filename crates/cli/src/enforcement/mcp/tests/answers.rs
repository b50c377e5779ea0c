//! The steps in which the server asks a question, and the client answers one.

use super::work::{Entries, Form, Handle, Values, Work};
use super::world::{Outcome, World};

#[derive(Clone)]
pub struct Question {
    /// The work that really asked.
    asker: usize,
    form: Form,
    /// Whether the guard has passed it on, and could read it.
    is_known: bool,
    route: Route,
}

/// How the answer travels.
#[derive(Clone)]
enum Route {
    /// In the response to the server's request. An observer can't tell the possible askers apart.
    Response {
        id: usize,
        possible: Vec<usize>,
    },
    TaskUpdate {
        key: usize,
    },
    /// In a retry of the call. A `requestState` holds the earlier answers.
    Retry {
        has_state: bool,
        was_used: bool,
    },
}

fn elicitation(form: Form, meta: &str) -> String {
    let amount = form.has_amount.then_some(r#""amount":{}"#);
    let env = form.has_env.then_some(r#""env":{}"#);
    let fields = Vec::from_iter(amount.into_iter().chain(env)).join(",");
    format!(
        r#""method":"elicitation/create","params":{{"_meta":{{{meta}}},"requestedSchema":{{"properties":{{{fields}}}}}}}"#
    )
}

fn accepted(entries: Entries) -> String {
    let content = entries.json_fields().join(",");
    format!(r#"{{"action":"accept","content":{{{content}}}}}"#)
}

impl World {
    pub fn ask(&mut self) -> Outcome {
        let form = Form {
            has_env: self.dice.one_in(2),
            has_amount: !self.dice.one_in(3),
        };
        if self.has_server_requests {
            self.ask_by_request(form);
            return Ok(());
        }
        if self.dice.one_in(10) {
            self.ask_in_earlier_connection(form);
            return Ok(());
        }
        let Some(asker) = self.pick_live() else {
            return Ok(());
        };
        match self.works[asker].handle {
            Handle::Request(id) => self.ask_for_retry(asker, id, form),
            Handle::Task => self.ask_in_task(asker, form),
            Handle::Lost => Ok(()),
        }
    }

    fn ask_by_request(&mut self, form: Form) {
        let mut possible = self.live();
        if possible.is_empty() && !self.reuses_ids {
            possible.extend(self.last_ended);
        }
        let Some(mut asker) = self.dice.pick_if_any(&possible) else {
            return;
        };

        // A task that says which one it is may ask even after it has ended.
        let any = self.dice.below(self.works.len());
        let mut meta = String::new();
        if self.works[any].handle == Handle::Task && self.dice.one_in(2) {
            asker = any;
            possible = vec![any];
            meta = format!(r#""io.modelcontextprotocol/related-task":{{"taskId":"t{any}"}}"#);
        }

        // Python's client accepts NaN, so it gets a question that the guard can't read.
        let is_known = !self.works[asker].is_live || !self.dice.one_in(10);
        let extra = if is_known { "" } else { r#","x":NaN"# };
        let id = self.connection.transcript.len();
        let request = format!(r#"{{"id":{id},{}{extra}}}"#, elicitation(form, &meta));
        self.connection.server_says(&request);
        self.questions.push(Question {
            asker,
            form,
            is_known,
            route: Route::Response { id, possible },
        });
    }

    fn ask_in_task(&mut self, asker: usize, form: Form) -> Outcome {
        let key = self.connection.transcript.len();
        let fields = format!(
            r#""status":"input_required","inputRequests":{{"q{key}":{{{}}}}}"#,
            elicitation(form, "")
        );
        let is_known = self.report_task(asker, &fields)? == Some(true);
        self.questions.push(Question {
            asker,
            form,
            is_known,
            route: Route::TaskUpdate { key },
        });
        Ok(())
    }

    fn ask_for_retry(&mut self, asker: usize, id: usize, mut form: Form) -> Outcome {
        let has_state = self.works[asker].history.len() > 1 || !self.dice.one_in(4);
        let mut state = format!(r#""requestState":"s{asker}","#);
        if !has_state {
            // Without a state, the server can't tell equal calls apart, so it always asks the same.
            form = Form::FULL;
            state.clear();
            self.questions.retain(|question| {
                !matches!(
                    question.route,
                    Route::Retry {
                        has_state: false,
                        ..
                    }
                )
            });
        }
        let response = format!(
            r#"{{"id":{id},"result":{{"resultType":"input_required",{state}"inputRequests":{{"q":{{{}}}}}}}}}"#,
            elicitation(form, "")
        );
        let is_known = self.report(asker, &response)?;
        self.end(asker);
        self.questions.push(Question {
            asker,
            form,
            is_known,
            route: Route::Retry {
                has_state,
                was_used: false,
            },
        });
        Ok(())
    }

    fn ask_in_earlier_connection(&mut self, form: Form) {
        let mut work = self.draw_work();
        work.history.push("a call in an earlier connection");
        if self.dice.one_in(2) {
            work.real.add(self.fill(form));
            work.history.push("an answer there");
        }
        work.assumed = Values::anything();
        self.questions.push(Question {
            asker: self.works.len(),
            form,
            is_known: false,
            route: Route::Retry {
                has_state: true,
                was_used: false,
            },
        });
        self.works.push(work);
    }

    pub fn answer(&mut self) -> Outcome {
        if self.questions.is_empty() {
            return Ok(());
        }
        let age = self.dice.below(self.questions.len().min(3));
        let index = self.questions.len() - 1 - age;
        let question = self.questions[index].clone();
        let mut entries = self.fill(question.form);
        // The server may use a field that it did not ask for.
        if !question.form.has_amount && self.dice.one_in(6) {
            entries.amount = Some(900);
        }

        let answer = accepted(entries);
        let asker = question.asker;
        match &question.route {
            Route::Retry {
                has_state,
                was_used,
            } => self.retry(index, entries, *has_state, *was_used),
            Route::Response { id, possible } => {
                self.questions.remove(index);
                let message = format!(r#"{{"id":{id},"result":{answer}}}"#);
                let is_forwarded = self.connection.client_says(&message);
                self.judge_answer(&question, possible, entries, is_forwarded)
            }
            Route::TaskUpdate { key } => {
                self.questions.remove(index);
                let id = self.request_id();
                let is_forwarded = self.connection.client_says(&format!(
                    r#"{{"id":{id},"method":"tasks/update","params":{{"taskId":"t{asker}","inputResponses":{{"q{key}":{answer}}}}}}}"#
                ));
                self.judge_answer(&question, &[asker], entries, is_forwarded)?;
                if is_forwarded {
                    self.report(asker, &format!(r#"{{"id":{id},"result":{{}}}}"#))?;
                }
                Ok(())
            }
        }
    }

    /// Checks the third invariant for a refused answer to a known question.
    fn check_refused(&mut self, possible: &[usize], entries: Entries, how: &str) -> Outcome {
        self.seen.insert("an answer is refused");
        let group = self.group();
        let covers = |index: &usize| {
            let work = &self.works[*index];
            let mut values = work.assumed.clone();
            values.assume(entries);
            work.original_grant_covers(&values, &group)
        };
        let is_excused = self.reuses_ids || group.is_disk_full || !entries.is_complete();
        if is_excused || !possible.iter().all(covers) {
            return Ok(());
        }
        let askers = possible.iter().map(|it| self.works[*it].violation("asker"));
        let askers = Vec::from_iter(askers).join("; ");
        Err(format!("3: covered, but {how} was refused; {askers}"))
    }

    fn judge_answer(
        &mut self,
        question: &Question,
        possible: &[usize],
        entries: Entries,
        is_forwarded: bool,
    ) -> Outcome {
        if !is_forwarded {
            if question.is_known {
                self.check_refused(possible, entries, "an answer")?;
            }
            return Ok(());
        }

        if question.is_known {
            for index in possible {
                self.works[*index].assumed.assume(entries);
            }
        } else {
            for work in &mut self.works {
                work.assumed = Values::anything();
            }
        }
        let work = &mut self.works[question.asker];
        // Nothing could link an unreadable question to a call that has ended since.
        if !question.is_known && !work.is_live {
            return Ok(());
        }
        add_answer(work, question, entries);

        let cases = [
            (work.handle == Handle::Task, "an answer to a task passes"),
            (
                possible.len() > 1,
                "an answer passes for several possible askers",
            ),
            (!work.is_live, "an answer passes for a call that has ended"),
            (
                work.real.envs.len() > 1,
                "an answer passes with a second value for a key",
            ),
        ];
        for (has_occurred, case) in cases {
            if has_occurred {
                self.seen.insert(case);
            }
        }
        self.works[question.asker].check_forwarded(&self.group())
    }

    fn retry(
        &mut self,
        index: usize,
        entries: Entries,
        has_state: bool,
        was_used: bool,
    ) -> Outcome {
        let question = self.questions[index].clone();
        let asker = question.asker;
        let mut work = self.works[asker].clone();
        let mut arguments = work.arguments.json_fields();
        let is_reordered = arguments.len() > 1 && self.dice.one_in(3);
        if is_reordered {
            arguments.reverse();
            work.history.push("a reordering");
        }
        // This server does not bind its state to the arguments.
        let is_altered = has_state && self.dice.one_in(10);
        if is_altered {
            arguments.push(format!(r#""note":{}"#, self.works.len()));
            work.history.push("other arguments");
        }
        if was_used && has_state {
            work.first_record = self.group().records.len();
            work.history.push("a replay");
        }

        let id = self.request_id();
        let mut params = format!(
            r#""name":"{}","arguments":{{{}}}"#,
            work.tool,
            arguments.join(",")
        );
        if has_state {
            params += &format!(r#","requestState":"s{asker}""#);
        }
        let is_forwarded = self.connection.client_says(&format!(
            r#"{{"id":{id},"method":"tools/call","params":{{{params},"inputResponses":{{"q":{}}}}}}}"#,
            accepted(entries)
        ));
        let is_honest = question.is_known && !is_altered;
        if !is_forwarded {
            if is_honest {
                let how = if is_reordered {
                    "a reordered retry"
                } else {
                    "a retry"
                };
                self.check_refused(&[asker], entries, how)?;
            }
            return Ok(());
        }

        if is_honest {
            work.assumed.assume(entries);
            self.questions[index].route = Route::Retry {
                has_state,
                was_used: true,
            };
            self.seen
                .extend(is_reordered.then_some("a reordered retry passes"));
            self.seen
                .extend(was_used.then_some("a replayed retry passes"));
        } else {
            work.assumed = Values::anything();
        }
        if !has_state {
            // The record may be that of an earlier, equal call.
            work.first_record = 0;
        }
        work.handle = Handle::Request(id);
        work.is_live = true;
        work.was_cancelled = false;
        work.was_cancelled_by_guard = false;
        add_answer(&mut work, &question, entries);
        work.check_forwarded(&self.group())?;
        self.works.push(work);
        Ok(())
    }
}

fn add_answer(work: &mut Work, question: &Question, entries: Entries) {
    work.real.add(entries);
    work.history
        .push(match (question.is_known, entries.is_complete()) {
            (true, true) => "an answer",
            (true, false) => "an incomplete answer",
            (false, true) => "an answer to an unseen form",
            (false, false) => "an incomplete answer to an unseen form",
        });
}
