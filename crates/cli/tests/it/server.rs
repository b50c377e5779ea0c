//! `althing serve` in a process of its own.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use serde_json::Value;

use crate::harness::Place;
use crate::support::http::{Answer, Request};

/// A running `althing serve`, killed on drop.
pub struct Server {
    pub child: Child,
    pub url: String,
    pub address: String,
}

/// Most tests are not about access, and so send no token.
pub fn open_unless_chosen(options: &str) -> String {
    if options.contains("--access") {
        return options.to_owned();
    }
    format!("--access open {options}")
}

impl Server {
    /// Ends it as a service manager would, and waits for that.
    pub fn shut_down(mut self) {
        let pid = rustix::process::Pid::from_child(&self.child);
        rustix::process::kill_process(pid, rustix::process::Signal::TERM).unwrap();
        assert!(self.child.wait().unwrap().success());
    }

    pub fn start(place: &Place, options: &str) -> Self {
        Self::start_at(place, "127.0.0.1:0", options)
    }

    pub fn start_at(place: &Place, address: &str, options: &str) -> Self {
        let options = open_unless_chosen(options);
        let mut command = place.command(&format!("serve --listen {address} --log off {options}"));
        Self::spawn(command.stderr(Stdio::inherit()))
    }

    pub fn spawn(command: &mut Command) -> Self {
        let child = command.spawn().unwrap();
        let mut server = Self {
            child,
            url: String::new(),
            address: String::new(),
        };

        let mut line = String::new();
        BufReader::new(server.child.stdout.as_mut().unwrap())
            .read_line(&mut line)
            .unwrap();
        // The line is a sentence, or JSON.
        let url = line
            .split([' ', '"', '\n'])
            .find(|word| word.contains("://"));
        server.url = url
            .unwrap_or_else(|| panic!("{command:?} printed: {line}"))
            .to_owned();
        server.address = server.url.split_once("://").unwrap().1.to_owned();
        server
    }

    /// Sends a request such as `GET /readyz`; returns the status and the JSON body.
    pub fn request(&self, request: &str, token: &str, body: &str) -> (u16, Value) {
        let (status, body) = self.request_text(request, token, body);
        (status, serde_json::from_str(&body).unwrap())
    }

    pub fn request_text(&self, request: &str, token: &str, body: &str) -> (u16, String) {
        let answer = self.ask(request, Some(token), body);
        (answer.status, answer.text())
    }

    pub fn ask(&self, route: &str, token: Option<&str>, body: &str) -> Answer {
        let mut request = Request::unchunked(route).json(body);
        if let Some(token) = token {
            // The gate reads its token from a header of its own.
            request = request.bearer(token).header("x-althing-token", token);
        }
        request.send(&self.address)
    }

    pub fn get(&self, path: &str) -> (u16, String) {
        let answer = self.ask(&format!("GET {path}"), None, "");
        (answer.status, answer.text())
    }

    pub fn check(&self, model: &str) -> Value {
        serde_json::from_str(&self.get(&format!("/v1/check?kind=model&subject={model}")).1).unwrap()
    }

    #[track_caller]
    pub fn gauge(&self, name: &str) -> u64 {
        let (_, metrics) = self.get("/metrics");
        let value = metrics
            .lines()
            .find_map(|line| line.strip_prefix(&format!("althing_{name} ")));
        value
            .unwrap_or_else(|| panic!("{name}: {metrics}"))
            .parse()
            .unwrap()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
