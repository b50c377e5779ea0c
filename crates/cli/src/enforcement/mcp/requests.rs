//! From the client to the server: each request is checked, recorded once, and only then forwarded.

mod admission;
mod follow_ups;

use std::io::{self, BufRead, BufReader, Read};
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::time::Duration;

use serde_json::{Map, Value, json};

use super::catalog::Declared;
use super::guard::Guard;
use super::message::{Object, single_line};
use super::reply::CallRefusal;

const MAX_MESSAGE_BYTES: usize = 32 << 20;

/// The timeout for one page of the server's tool listing.
const LISTING_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_PAGES: usize = 100;

pub struct Requests {
    guard: Arc<Guard>,
    /// The next cursor of each page that the guard asked for itself.
    pages: Receiver<Option<Value>>,
    own_requests: u64,
    is_awaiting_page: bool,
}

impl Requests {
    pub const fn new(guard: Arc<Guard>, pages: Receiver<Option<Value>>) -> Self {
        Self {
            guard,
            pages,
            own_requests: 0,
            is_awaiting_page: false,
        }
    }

    /// Relays the client's messages, and closes the server's input when the client's input ends.
    pub fn relay(mut self) -> io::Result<()> {
        let outcome = self.relay_lines();
        self.guard.server.lock().take();
        outcome
    }

    fn relay_lines(&mut self) -> io::Result<()> {
        let mut client = io::stdin().lock();
        loop {
            let mut line = Vec::new();
            let mut limited = (&mut client).take(MAX_MESSAGE_BYTES as u64);
            let read = limited.read_until(b'\n', &mut line)?;
            if read == 0 {
                return Ok(());
            }
            if read == MAX_MESSAGE_BYTES && !line.ends_with(b"\n") {
                // Read on to find the id, which the TypeScript client writes last.
                let mut rest = RestOfLine(Some(&mut client));
                let message = BufReader::new(line.as_slice().chain(&mut rest));
                CallRefusal::Invalid("it is larger than 32 MiB".to_owned())
                    .answer(&self.guard, message)?;
                io::copy(&mut rest, &mut io::sink())?;
            } else if !line.trim_ascii().is_empty() {
                self.relay_line(&line)?;
            }
        }
    }

    pub fn relay_line(&mut self, line: &[u8]) -> io::Result<()> {
        match self.admit(line) {
            Ok(line) => self.guard.send(&line),
            Err(refusal) => refusal.answer(&self.guard, String::from_utf8_lossy(line).as_bytes()),
        }
    }

    /// Returns a tool's declared arguments. A client need not list the tools before it calls one, so the guard lists
    /// them if necessary.
    fn declared(&mut self, tool: &str, params: &Object<'_>) -> Option<Declared> {
        if !self.guard.tools.lock().contains_key(tool) {
            self.list_tools(params);
        }
        self.guard.tools.lock().get(tool).cloned()
    }

    fn list_tools(&mut self, params: &Object<'_>) -> Option<()> {
        // If an earlier listing request is still unanswered, don't send another. A server that never answers them then
        // delays only the first call.
        if self.is_awaiting_page {
            self.pages.try_recv().ok()?;
        }

        // Since 2026-07-28, each request carries the protocol version and the client's capabilities.
        let meta = params.get("_meta").ok().flatten();
        let meta = meta.and_then(|meta| serde_json::from_str::<Map<_, _>>(meta.get()).ok());
        let mut meta = meta.unwrap_or_default();
        meta.remove("progressToken");
        let mut params = json!({"_meta": meta});

        for _ in 0..MAX_PAGES {
            self.own_requests += 1;
            let id = format!("{}{}", self.guard.own_id, self.own_requests);
            let request =
                json!({"jsonrpc": "2.0", "id": id, "method": "tools/list", "params": params});
            self.guard.send(&single_line(&request.to_string())).ok()?;
            let page = self.pages.recv_timeout(LISTING_TIMEOUT);
            self.is_awaiting_page = page.is_err();
            params["cursor"] = page.ok()??;
        }
        None
    }
}

/// Reads up to the next line break, and never past it.
struct RestOfLine<R>(Option<R>);

impl<R: BufRead> Read for RestOfLine<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(source) = &mut self.0 else {
            return Ok(0);
        };
        let mut part = Vec::new();
        source
            .by_ref()
            .take(buffer.len() as u64)
            .read_until(b'\n', &mut part)?;
        if part.ends_with(b"\n") {
            self.0 = None;
        }
        part.as_slice().read(buffer)
    }
}
