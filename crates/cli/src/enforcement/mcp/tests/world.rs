//! A client, a server and a group that take random steps. The server works on after any cancellation.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use serde_json::Value;

use super::answers::Question;
use super::connection::Connection;
use super::dice::Dice;
use super::group::Group;
use super::work::{Entries, Form, Handle, Values, Work};

/// The violation of an invariant, if there is one.
pub type Outcome = Result<(), String>;

pub struct World {
    pub dice: Dice,
    group: Arc<Mutex<Group>>,
    pub connection: Connection,
    /// True for MCP 2025-11-25, and false for 2026-07-28.
    pub has_server_requests: bool,
    maps_env: bool,
    /// A client that reuses the id of an open request breaks the protocol, so only the first two invariants hold.
    pub reuses_ids: bool,
    pub works: Vec<Work>,
    pub last_ended: Option<usize>,
    pub questions: Vec<Question>,
    last_id: usize,
    pub seen: BTreeSet<&'static str>,
}

impl World {
    pub fn new(seed: u64) -> Self {
        let mut dice = Dice(seed);
        let maps: [&[&str]; 4] = [&[], &["env"], &["env"], &["env", "amount"]];
        let maps = dice.pick(&maps);
        let group = Arc::default();
        let mut world = Self {
            connection: Connection::new(&group, maps),
            group,
            has_server_requests: dice.one_in(2),
            maps_env: !maps.is_empty(),
            reuses_ids: dice.one_in(4),
            dice,
            works: Vec::new(),
            last_ended: None,
            questions: Vec::new(),
            last_id: 0,
            seen: BTreeSet::new(),
        };
        for _ in 0..=world.dice.below(3) {
            world.add_grant();
        }
        world
    }

    pub fn group(&self) -> MutexGuard<'_, Group> {
        self.group.lock()
    }

    pub fn step(&mut self) -> Outcome {
        let is_disk_full = self.dice.one_in(30);
        self.group().is_disk_full = is_disk_full;
        match self.dice.below(40) {
            0..8 => self.call(),
            8..17 => self.ask(),
            17..27 => self.answer(),
            27..30 => self.start_task(),
            30..35 => self.finish(),
            35 => self.cancel(),
            36..38 => {
                self.add_grant();
                self.review()
            }
            _ => self.revoke(),
        }
    }

    pub fn live(&self) -> Vec<usize> {
        let indexes = 0..self.works.len();
        indexes.filter(|index| self.works[*index].is_live).collect()
    }

    pub fn pick_live(&mut self) -> Option<usize> {
        let live = self.live();
        self.dice.pick_if_any(&live)
    }

    pub fn end(&mut self, index: usize) {
        self.works[index].is_live = false;
        self.last_ended = Some(index);
    }

    pub fn request_id(&mut self) -> usize {
        if self.reuses_ids
            && self.dice.one_in(2)
            && let Some(index) = self.pick_live()
            && let Handle::Request(id) = self.works[index].handle
        {
            return id;
        }
        self.last_id += 1;
        self.last_id
    }

    /// Fills in a form, mostly with values that a grant may cover.
    pub fn fill(&mut self, form: Form) -> Entries {
        let env = self
            .dice
            .pick(&["test", "test", "test", "staging", "staging", "prod"]);
        let amount = self.dice.pick(&[50, 50, 80, 80, 900]);
        Entries {
            form,
            env: (form.has_env && !self.dice.one_in(8)).then_some(env),
            amount: (form.has_amount && !self.dice.one_in(8)).then_some(amount),
        }
    }

    /// Draws a call, which has not been sent yet.
    pub fn draw_work(&mut self) -> Work {
        let tool = self.dice.pick(&["pay", "pay", "deploy"]);
        let arguments = self.fill(Form {
            has_env: true,
            has_amount: tool == "pay",
        });
        let mut work = Work {
            tool,
            arguments,
            handle: Handle::Request(0),
            is_live: false,
            was_cancelled: false,
            was_cancelled_by_guard: false,
            real: Values::default(),
            assumed: Values::default(),
            original_grant: 0,
            first_record: self.group().records.len(),
            history: Vec::new(),
        };
        work.real.add(arguments);
        work.assumed.assume(arguments);
        work
    }

    fn call(&mut self) -> Outcome {
        let mut work = self.draw_work();
        let id = self.request_id();
        let tool = work.tool;
        let arguments = work.arguments.json_fields().join(",");
        let call = format!(
            r#"{{"id":{id},"method":"tools/call","params":{{"name":"{tool}","arguments":{{{arguments}}}}}}}"#
        );
        if !self.connection.client_says(&call) {
            return Ok(());
        }

        work.handle = Handle::Request(id);
        work.is_live = true;
        work.history.push("a call");
        work.check_forwarded(&self.group())?;
        work.original_grant = self.group().records[work.first_record].grant;
        self.works.push(work);
        Ok(())
    }

    /// Sends a message with some work's result or state, and returns whether the client got it.
    pub fn report(&mut self, index: usize, message: &str) -> Result<bool, String> {
        let is_delivered = self.connection.server_says(message);
        if !is_delivered {
            self.seen.insert("a result is withheld");
        }
        let work = &self.works[index];
        if is_delivered && work.is_denied(&self.group()) {
            return Err(work.violation("2: denied, but its result was delivered"));
        }
        if !is_delivered && self.is_beyond_doubt(work) {
            return Err(work.violation("3: covered, but its result was withheld"));
        }
        Ok(is_delivered)
    }

    fn is_beyond_doubt(&self, work: &Work) -> bool {
        !self.reuses_ids && work.original_grant_covers(&work.assumed, &self.group())
    }

    /// Has the server report a task's `fields`, by itself or in response to a poll. Returns `None` if the poll was
    /// refused, and otherwise whether the client got the report.
    pub fn report_task(&mut self, index: usize, fields: &str) -> Result<Option<bool>, String> {
        let task = format!(r#"{{"taskId":"t{index}",{fields}}}"#);
        let message = if self.dice.one_in(2) {
            let suffix = if self.has_server_requests {
                "/status"
            } else {
                ""
            };
            format!(r#"{{"method":"notifications/tasks{suffix}","params":{task}}}"#)
        } else {
            let Some(id) = self.poll(index, "tasks/get")? else {
                return Ok(None);
            };
            format!(r#"{{"id":{id},"result":{task}}}"#)
        };
        self.report(index, &message).map(Some)
    }

    /// Returns the request's id, unless it was refused.
    fn poll(&mut self, index: usize, method: &str) -> Result<Option<usize>, String> {
        let id = self.request_id();
        let poll = format!(r#"{{"id":{id},"method":"{method}","params":{{"taskId":"t{index}"}}}}"#);
        if self.connection.client_says(&poll) {
            return Ok(Some(id));
        }
        let work = &self.works[index];
        if self.is_beyond_doubt(work) {
            return Err(work.violation("3: covered, but its poll was refused"));
        }
        Ok(None)
    }

    fn start_task(&mut self) -> Outcome {
        let Some(index) = self.pick_live() else {
            return Ok(());
        };
        let work = &mut self.works[index];
        let Handle::Request(id) = work.handle else {
            return Ok(());
        };
        work.handle = Handle::Task;
        work.was_cancelled_by_guard = false;
        work.history.push("a task");

        let task = format!(r#""taskId":"t{index}","status":"working""#);
        let response = if self.has_server_requests {
            format!(r#"{{"id":{id},"result":{{"task":{{{task}}}}}}}"#)
        } else {
            format!(r#"{{"id":{id},"result":{{"resultType":"task",{task}}}}}"#)
        };
        self.report(index, &response)?;
        self.review()
    }

    fn finish(&mut self) -> Outcome {
        let Some(index) = self.pick_live() else {
            return Ok(());
        };
        if self.works[index].was_cancelled && self.dice.one_in(2) {
            return self.reply_to_cancellation(index);
        }
        // The result of a task that is marked as cancelled does not wait for its work.
        let has_result = self.has_server_requests && !self.works[index].was_cancelled;
        let id = match self.works[index].handle {
            Handle::Request(id) => Some(id),
            Handle::Lost => None,
            Handle::Task if has_result && self.dice.one_in(3) => {
                self.poll(index, "tasks/result")?
            }
            Handle::Task => {
                if self
                    .report_task(index, r#""status":"completed""#)?
                    .is_some()
                {
                    self.end(index);
                }
                return Ok(());
            }
        };
        if let Some(id) = id {
            self.report(
                index,
                &format!(r#"{{"id":{id},"result":{{"content":[]}}}}"#),
            )?;
            self.end(index);
        }
        Ok(())
    }

    fn reply_to_cancellation(&mut self, index: usize) -> Outcome {
        match self.works[index].handle {
            Handle::Request(id) => {
                let reply = self
                    .dice
                    .pick(&[r#""error":{"code":0}"#, r#""result":{"isError":true}"#]);
                self.report(index, &format!(r#"{{"id":{id},{reply}}}"#))?;
            }
            Handle::Task => {
                let status = self
                    .dice
                    .pick(&[r#""status":"cancelled""#, r#""status":"failed""#]);
                if self.report_task(index, status)?.is_none() {
                    return Ok(());
                }
            }
            Handle::Lost => return Ok(()),
        }
        self.works[index].handle = Handle::Lost;
        self.works[index].history.push("a reply to it");
        Ok(())
    }

    fn cancel(&mut self) -> Outcome {
        let Some(index) = self.pick_live() else {
            return Ok(());
        };
        let cancellation = match self.works[index].handle {
            Handle::Request(id) => {
                format!(r#"{{"method":"notifications/cancelled","params":{{"requestId":{id}}}}}"#)
            }
            Handle::Task => {
                let params = format!(r#"{{"taskId":"t{index}"}}"#);
                format!(r#"{{"id":"c{index}","method":"tasks/cancel","params":{params}}}"#)
            }
            Handle::Lost => return Ok(()),
        };
        self.works[index].was_cancelled = true;
        self.works[index].history.push("the client's cancellation");
        assert!(self.connection.client_says(&cancellation));
        Ok(())
    }

    fn add_grant(&mut self) {
        let mut group = self.group.lock();
        let grant = group.add_grant(&mut self.dice, self.maps_env);
        self.connection.transcript.push(format!("group: {grant:?}"));
    }

    fn revoke(&mut self) -> Outcome {
        let count = self.group().grants.len();
        let index = self.dice.below(count);
        self.group().grants[index].is_revoked = true;
        let entry = format!("group: revokes grant {index}");
        self.connection.transcript.push(entry);
        if self.group().grants.iter().all(|grant| grant.is_revoked) {
            self.review()?;
            self.add_grant();
        }
        self.review()
    }

    fn review(&mut self) -> Outcome {
        for message in self.connection.review_leases() {
            self.receive_from_guard(&message)?;
        }
        let is_ending_server = self.connection.is_ending_server();
        for index in self.live() {
            // No cancellation reaches this work any more, so the server has to end.
            if self.works[index].handle == Handle::Lost && is_ending_server {
                self.works[index].was_cancelled_by_guard = true;
                self.seen
                    .insert("a stop finds work that has outlasted its cancellation");
            }
            let work = &self.works[index];
            if work.was_cancelled_by_guard && !is_ending_server {
                return Err(work.violation("2: cancelled and running, but the server stays"));
            }
            work.check_reviewed(&self.group())?;
        }
        Ok(())
    }

    fn receive_from_guard(&mut self, message: &Value) -> Outcome {
        let params = &message["params"];
        for index in self.live() {
            let is_cancelled = match self.works[index].handle {
                Handle::Request(id) => params["requestId"] == id,
                Handle::Task => {
                    message["method"] == "tasks/cancel" && params["taskId"] == format!("t{index}")
                }
                Handle::Lost => false,
            };
            if !is_cancelled {
                continue;
            }
            if self.is_beyond_doubt(&self.works[index]) {
                return Err(self.works[index].violation("3: covered, but cancelled"));
            }
            self.seen.insert("work is cancelled");
            self.works[index].was_cancelled = true;
            self.works[index].was_cancelled_by_guard = true;

            if self.works[index].handle == Handle::Task && self.dice.one_in(2) {
                let id = &message["id"];
                let response = format!(
                    r#"{{"id":{id},"result":{{"taskId":"t{index}","status":"cancelled"}}}}"#
                );
                assert!(!self.connection.server_says(&response));
                self.works[index].handle = Handle::Lost;
            }
        }
        Ok(())
    }
}
