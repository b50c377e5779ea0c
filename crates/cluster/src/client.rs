//! A client of a node on the same machine.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use serde::de::DeserializeOwned;

use super::control::{ControlRequest, ReplicaStatus, SOCKET};
use super::error::ClusterError;
use super::outcome::CommandOutcome;
use althing::Command;

/// A connection to a running node.
#[derive(Debug)]
pub struct ClusterClient(BufReader<UnixStream>);

impl ClusterClient {
    /// Connects to the node in `dir`. `patience` is the read timeout; without it, calls wait indefinitely.
    pub fn connect(dir: &Path, patience: Option<Duration>) -> Result<Self, ClusterError> {
        let stream = UnixStream::connect(dir.join(SOCKET));
        let stream = stream.and_then(|stream| stream.set_read_timeout(patience).map(|()| stream));
        let stream = stream.map_err(|error| {
            let problem = format!("no node runs in {}: {error}", dir.display());
            ClusterError::new("cluster.not-running", problem)
        })?;
        Ok(Self(BufReader::new(stream)))
    }

    /// Submits a command and waits for its outcome. After an error, such as `cluster.no-quorum`, it may still be
    /// recorded; submitting again is safe.
    pub fn submit(&mut self, command: Command) -> Result<CommandOutcome, ClusterError> {
        self.ask(&ControlRequest::Submit(Box::new(command)))
    }

    /// The node's status.
    pub fn status(&mut self) -> Result<ReplicaStatus, ClusterError> {
        self.ask(&ControlRequest::Status)
    }

    pub(crate) fn ask<T: DeserializeOwned>(
        &mut self,
        request: &ControlRequest,
    ) -> Result<T, ClusterError> {
        self.exchange(request).unwrap_or_else(|error| {
            let problem = format!("the node did not answer: {error}");
            Err(ClusterError::new("cluster.no-answer", problem))
        })
    }

    fn exchange<T: DeserializeOwned>(
        &mut self,
        request: &ControlRequest,
    ) -> io::Result<Result<T, ClusterError>> {
        let mut line = serde_json::to_vec(request)?;
        line.push(b'\n');
        self.0.get_mut().write_all(&line)?;
        let mut answer = String::new();
        if self.0.read_line(&mut answer)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(serde_json::from_str(&answer)?)
    }
}
