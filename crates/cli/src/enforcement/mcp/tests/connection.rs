//! A guard between two buffers. Each message is relayed at once, on the test's thread.

use std::io::{self, Write};
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::Value;

use super::group::Group;
use crate::enforcement::mcp::arguments::Mappings;
use crate::enforcement::mcp::guard::Guard;
use crate::enforcement::mcp::requests::Requests;
use crate::enforcement::mcp::responses::Responses;
use althing::Context;

/// The server's tools. Both may ask for an amount, although only `pay` takes one as an argument.
const LISTING: &str = r#"{"id":0,"result":{"tools":[{"name":"pay","inputSchema":{"properties":{"amount":{},"env":{}}}},{"name":"deploy","inputSchema":{"properties":{"env":{}}}}]}}"#;

#[derive(Clone, Default)]
struct Pipe(Arc<Mutex<Vec<u8>>>);

impl Pipe {
    fn take(&self) -> String {
        String::from_utf8(std::mem::take(&mut self.0.lock())).unwrap()
    }
}

impl Write for Pipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub struct Connection {
    guard: Arc<Guard>,
    group: Arc<Mutex<Group>>,
    requests: Requests,
    responses: Responses,
    to_server: Pipe,
    to_client: Pipe,
    pub transcript: Vec<String>,
}

impl Connection {
    pub fn new(group: &Arc<Mutex<Group>>, maps: &[&str]) -> Self {
        let context = Context::default();
        let options = Vec::from_iter(maps.iter().map(ToString::to_string));
        let mappings = Mappings::parse(&options, &context).unwrap();
        let to_server = Pipe::default();
        let to_client = Pipe::default();
        let guard = Arc::new(Guard::new(
            Arc::clone(group),
            context,
            mappings,
            Duration::from_secs(30),
            to_client.clone(),
        ));
        *guard.server.lock() = Some(Box::new(to_server.clone()));

        let (page_sender, pages) = channel();
        let mut connection = Self {
            requests: Requests::new(Arc::clone(&guard), pages),
            responses: Responses::new(Arc::clone(&guard), page_sender),
            guard,
            group: Arc::clone(group),
            to_server,
            to_client,
            transcript: vec![format!("--map {maps:?}")],
        };
        // Otherwise the guard would list the tools itself, and wait for another thread to read the response.
        assert!(connection.client_says(r#"{"id":0,"method":"tools/list"}"#));
        assert!(connection.server_says(LISTING));
        connection
    }

    /// Returns whether the message reaches the server.
    pub fn client_says(&mut self, message: &str) -> bool {
        self.requests.relay_line(message.as_bytes()).unwrap();
        let output = self.to_server.take() + &self.to_client.take();
        self.note("client", message, &output)
    }

    /// Returns whether the message reaches the client.
    pub fn server_says(&mut self, message: &str) -> bool {
        self.responses.relay_line(message.as_bytes()).unwrap();
        let output = self.to_client.take();
        self.note("server", message, &output)
    }

    fn note(&mut self, sender: &str, message: &str, output: &str) -> bool {
        self.transcript.push(format!("{sender}: {message}"));
        let has_passed = output.starts_with(message);
        if !has_passed {
            self.transcript
                .push(format!("  instead: {}", output.trim_end()));
        }
        has_passed
    }

    /// Whether the wrapper is going to end the server, unless the cancelled calls still complete.
    pub fn is_ending_server(&self) -> bool {
        self.guard.calls.lock().stopping_since().is_some()
    }

    pub fn live_calls(&self) -> usize {
        self.guard.calls.lock().live().len()
    }

    /// Does what the thread of each lease does after a change, and returns what the guard then tells the server.
    pub fn review_leases(&mut self) -> Vec<Value> {
        let leases = self.group.lock().leases.clone();
        for (grant, context) in leases {
            let decision = self.group.lock().decide(&context);
            self.guard.review(Some(grant), &decision);
        }

        let mut messages = Vec::new();
        for line in self.to_server.take().lines() {
            self.transcript.push(format!("guard: {line}"));
            messages.push(serde_json::from_str(line).unwrap());
        }
        messages
    }
}
