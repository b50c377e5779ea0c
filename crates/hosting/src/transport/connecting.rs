//! Makes TCP connections in a way that shutting the client down can interrupt.
//!
//! A link that has dropped usually swallows packets, and the system call then blocks for its whole timeout. So it runs
//! on a thread of its own, which is left behind if nobody waits for the connection any more.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};

use ureq::unversioned::transport::{
    ConnectionDetails, Connector, ShutdownHandle, TcpConnector, Transport,
};

use super::resolver::SystemResolver;
use crate::threads;

type Connected = Result<Option<Box<dyn Transport>>, ureq::Error>;

#[derive(Debug)]
pub(super) struct InterruptibleTcp;

/// Ends the wait for a connection.
struct Interrupt(Sender<Connected>);

impl ShutdownHandle for Interrupt {
    fn shutdown(&self) {
        // Sending fails only if the wait is over.
        let _ = self.0.send(Err(interrupted()));
    }
}

impl<In: Transport> Connector<In> for InterruptibleTcp {
    type Out = Box<dyn Transport>;

    fn connect(&self, details: &ConnectionDetails<'_>, tunnel: Option<In>) -> Connected {
        if let Some(tunnel) = tunnel {
            return Ok(Some(Box::new(tunnel)));
        }

        let (sender, outcome) = channel();
        let interrupt: Arc<dyn ShutdownHandle> = Arc::new(Interrupt(sender.clone()));
        (details.register_shutdown)(Arc::downgrade(&interrupt))?;

        let connect = owning(details);
        if threads::detach("connect", move || drop(sender.send(connect()))).is_err() {
            // A process that has run out of threads still has to hear of stops.
            return connect_now(details);
        }
        outcome.recv().unwrap_or_else(|_| Err(interrupted()))
    }
}

/// Returns a function that connects with a copy of `details`, and so can run on another thread.
fn owning(details: &ConnectionDetails<'_>) -> impl FnOnce() -> Connected + Send + 'static {
    let uri = details.uri.clone();
    let addrs = details.addrs.clone();
    let config = details.config.clone();
    let current_time = Arc::clone(&details.current_time);
    let run_connector = Arc::clone(&details.run_connector);
    let register_shutdown = Arc::clone(&details.register_shutdown);
    let ConnectionDetails {
        request_level,
        now,
        timeout,
        ..
    } = *details;

    move || {
        connect_now(&ConnectionDetails {
            uri: &uri,
            addrs,
            config: &config,
            request_level,
            // It is not asked, because the addresses are known.
            resolver: &SystemResolver,
            now,
            timeout,
            current_time,
            run_connector,
            register_shutdown,
        })
    }
}

fn connect_now(details: &ConnectionDetails<'_>) -> Connected {
    let connected = TcpConnector::default().connect(details, None::<()>)?;
    Ok(connected.map(|socket| Box::new(socket) as Box<dyn Transport>))
}

fn interrupted() -> ureq::Error {
    io::Error::other("the attempt to connect was given up").into()
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::net::{TcpListener, TcpStream};
    use std::time::Duration;

    use crate::threads;
    use crate::transport::connect;

    #[test]
    fn shutting_down_ends_an_attempt_to_connect() {
        // Linux ignores further attempts once a listener's queue is full.
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        while TcpStream::connect_timeout(&address, Duration::from_millis(500)).is_ok() {}

        let url = format!("http://{address}");
        let (agent, _) = connect(&url).unwrap();
        let request = agent.get(&url).config().timeout_connect(None).build();
        let outcome = threads::watched(
            || request.call(),
            |signal| {
                signal.pause(Duration::from_millis(200));
                agent.clone().shutdown();
            },
        );
        assert!(
            matches!(outcome, Err(ureq::Error::Io(error)) if error.kind() != std::io::ErrorKind::TimedOut)
        );
    }
}
