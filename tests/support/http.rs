//! An HTTP client and mock servers. They use bare sockets, because tests also send what no library would.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::thread;

use serde_json::Value;

use super::waiting::TIMEOUT;

/// A request that is yet to be sent.
pub struct Request {
    head: String,
    body: Vec<u8>,
}

impl Request {
    /// `route` is a method and a path, such as `GET /readyz`.
    pub fn new(route: &str) -> Self {
        Self::with_version(route, "1.1")
    }

    /// A request whose response is not split into chunks, even if it is a stream.
    pub fn unchunked(route: &str) -> Self {
        Self::with_version(route, "1.0")
    }

    fn with_version(route: &str, version: &str) -> Self {
        Self {
            head: format!("{route} HTTP/{version}\r\nhost: localhost\r\nconnection: close\r\n"),
            body: Vec::new(),
        }
    }

    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.head += &format!("{name}: {value}\r\n");
        self
    }

    pub fn bearer(self, token: &str) -> Self {
        self.header("authorization", &format!("Bearer {token}"))
    }

    pub fn body(mut self, body: impl AsRef<[u8]>) -> Self {
        self.body = body.as_ref().to_vec();
        self
    }

    pub fn json(self, body: &str) -> Self {
        self.header("content-type", "application/json").body(body)
    }

    #[track_caller]
    pub fn send(&self, server: &str) -> Answer {
        match self.try_send(server) {
            Some(answer) => answer,
            None => panic!("no answer from {server} to {}", self.head),
        }
    }

    /// Returns `None` if nobody listens or answers.
    pub fn try_send(&self, server: &str) -> Option<Answer> {
        Answer::parse(&exchange(connect(server)?, &self.bytes()))
    }

    /// Sends the request, and leaves the response for the caller to read.
    pub fn open(&self, server: &str) -> TcpStream {
        let mut stream = connect(server).unwrap();
        stream.write_all(&self.bytes()).unwrap();
        stream
    }

    fn bytes(&self) -> Vec<u8> {
        let head = format!("{}content-length: {}\r\n\r\n", self.head, self.body.len());
        [head.as_bytes(), &self.body].concat()
    }
}

/// Connects to an address, with or without `http://`.
pub fn connect(server: &str) -> Option<TcpStream> {
    let stream = TcpStream::connect(server.trim_start_matches("http://")).ok()?;
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    Some(stream)
}

/// Sends bytes as they are, and returns what arrives until the server closes the connection.
pub fn exchange(mut stream: TcpStream, bytes: &[u8]) -> Vec<u8> {
    // A server that refuses a request does not read to its end, which can fail both calls.
    let _ = stream.write_all(bytes);
    let mut received = Vec::new();
    let _ = stream.read_to_end(&mut received);
    received
}

/// A server's response.
#[derive(Debug, Clone)]
pub struct Answer {
    pub status: u16,
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
}

impl Answer {
    pub fn parse(received: &[u8]) -> Option<Self> {
        let end = received
            .windows(4)
            .position(|window| window == b"\r\n\r\n")?;
        let head = std::str::from_utf8(&received[..end]).ok()?;
        let mut lines = head.split("\r\n");
        let status = lines.next()?.split(' ').nth(1)?.parse().ok()?;
        let headers = lines.filter_map(|line| line.split_once(": "));
        let headers = headers.map(|(name, value)| (name.to_lowercase(), value.to_owned()));
        Some(Self {
            status,
            headers: headers.collect(),
            body: received[end + 4..].to_vec(),
        })
    }

    #[track_caller]
    pub fn is(self, status: u16) -> Self {
        assert_eq!(self.status, status, "{}", self.text());
        self
    }

    #[track_caller]
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        let found = self.headers.iter().find(|(found, _)| found == name);
        found.map(|(_, value)| value.as_str())
    }

    /// The status and, of a problem, the code.
    pub fn outcome(&self) -> (u16, String) {
        let json: Value = serde_json::from_slice(&self.body).unwrap_or_default();
        let code = json["code"].as_str().unwrap_or_default();
        (self.status, code.to_owned())
    }
}

/// Starts a server that passes each request to `respond`, one at a time. Returns its URL.
pub fn mock(mut respond: impl FnMut(String, &mut TcpStream) + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            respond(read_request(&client), &mut client);
        }
    });
    url
}

/// Answers the next request, and returns its head and its body.
pub fn answer_next(listener: &TcpListener, status: u16, body: &str) -> (String, String) {
    let (mut client, _) = listener.accept().unwrap();
    client.set_read_timeout(Some(TIMEOUT)).unwrap();
    let request = read_request(&client);
    client.write_all(&response(status, body)).unwrap();

    let (head, body) = request.split_once("\r\n\r\n").unwrap();
    (head.to_owned(), body.to_owned())
}

/// Passes a mock's request on to the real server, and returns the response.
pub fn forward(port: u16, request: &str) -> Vec<u8> {
    let server = connect(&format!("127.0.0.1:{port}")).unwrap();
    let request = request.replacen("\r\n", "\r\nconnection: close\r\n", 1);
    exchange(server, request.as_bytes())
}

pub fn response(status: u16, body: &str) -> Vec<u8> {
    response_with(status, "", body)
}

/// Each line of `headers` ends with CRLF.
pub fn response_with(status: u16, headers: &str, body: &str) -> Vec<u8> {
    let head = format!("HTTP/1.1 {status} X\r\nconnection: close\r\n{headers}");
    format!("{head}content-length: {}\r\n\r\n{body}", body.len()).into_bytes()
}

/// The value of a header in the head of a request.
pub fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    let mut headers = head.lines().filter_map(|line| line.split_once(": "));
    let (_, value) = headers.find(|(found, _)| found.eq_ignore_ascii_case(name))?;
    Some(value)
}

/// Reads one request, or as much of it as the client sends.
fn read_request(client: &TcpStream) -> String {
    let mut reader = BufReader::new(client);
    let mut request = String::new();
    while !request.ends_with("\r\n\r\n") {
        if reader.read_line(&mut request).unwrap_or(0) == 0 {
            return request;
        }
    }

    let length = header(&request, "content-length").map_or(0, |it| it.parse().unwrap());
    // The client may have timed out.
    let _ = reader.take(length).read_to_string(&mut request);
    request
}
