//! Hands a message to an SMTP server.

use std::error::Error as _;
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{io, thread};

use althing::internal::host_name;
use lettre::Message;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use lettre::transport::smtp::client::{
    Certificate, CertificateStore, SmtpConnection, TlsParameters,
};
use lettre::transport::smtp::extension::ClientId;
use lettre::transport::smtp::{Error, SUBMISSION_PORT, SUBMISSIONS_PORT};
use percent_encoding::percent_decode_str;
use tokio_rustls::rustls::{self, RootCertStore};
use url::Url;

use super::MailAddress;
use super::login::{Login, LoginError};
use althing_hosting::internal::trusted_authorities;

/// The time limit for a whole SMTP session, as a multiple of the timeout for one step.
const TIMEOUTS_IN_ALL: u32 = 4;

/// The SMTP server that relays a server's mail.
#[derive(Debug, Clone)]
pub struct SmtpRelay {
    host: String,
    port: u16,
    encryption: Encryption,
    login: Option<Login>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Encryption {
    Implicit,
    StartTls,
    /// Used only on loopback and without a login, because a local Postfix rarely has a verifiable certificate.
    None,
}

impl SmtpRelay {
    /// Parses `smtps://[USER@]HOST[:PORT]` for implicit TLS, or `smtp://[USER@]HOST[:PORT]` for STARTTLS. TLS is left
    /// out only for `smtp://` on loopback without a user.
    ///
    /// # Errors
    /// What is wrong with the URL, or that only one of a user and a password is given. The text never quotes either
    /// argument.
    pub fn new(url: &str, password: Option<&str>) -> Result<Self, &'static str> {
        const EXPECTED: &str = "expected smtps://USER@HOST:PORT, or smtp://USER@HOST:PORT for STARTTLS; \
                                the user and the port are optional";
        let url = Url::parse(url).map_err(|_| EXPECTED)?;
        if url.password().is_some() {
            return Err("the URL must not contain the password, because other users could see it");
        }
        let has_more =
            !matches!(url.path(), "" | "/") || url.query().is_some() || url.fragment().is_some();
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        if has_more || host.is_empty() {
            return Err(EXPECTED);
        }

        let user = percent_decode_str(url.username()).decode_utf8();
        let user = user.map_err(|_| EXPECTED)?;
        let login = match (&*user, password) {
            ("", None) => None,
            ("", Some(_)) => return Err("there is a password, but the URL names no user"),
            (_, None | Some("")) => return Err("the URL names a user, but there is no password"),
            (user, Some(password)) => Some(Login::new(user, password)),
        };

        let is_local = host_name::is_loopback(host);
        let (encryption, default_port) = match url.scheme() {
            "smtps" => (Encryption::Implicit, SUBMISSIONS_PORT),
            "smtp" if is_local && login.is_none() => (Encryption::None, SUBMISSION_PORT),
            "smtp" => (Encryption::StartTls, SUBMISSION_PORT),
            _ => return Err(EXPECTED),
        };
        Ok(Self {
            host: host.to_owned(),
            port: url.port().unwrap_or(default_port),
            encryption,
            login,
        })
    }

    /// Asks `source` for the password before each login, so that it can change while the server runs.
    #[must_use]
    pub fn with_password_source(
        self,
        source: impl Fn() -> Option<String> + Send + 'static,
    ) -> Self {
        if let Some(login) = &self.login {
            login.set_source(Box::new(source));
        }
        self
    }

    /// The user, if that is a mail address.
    pub(super) fn account(&self) -> Option<MailAddress> {
        self.login.as_ref()?.user.parse().ok()
    }

    /// `timeout` applies to each step of the conversation.
    pub(super) fn send(&self, message: Message, timeout: Duration) -> io::Result<()> {
        // A socket timeout covers neither a DNS lookup nor a reply that trickles in, so use a thread that can be
        // abandoned.
        let (report, outcome) = mpsc::channel();
        let relay = self.clone();
        thread::Builder::new().spawn(move || report.send(relay.converse(&message, timeout)))?;

        let limit = timeout * TIMEOUTS_IN_ALL;
        let outcome = outcome.recv_timeout(limit).unwrap_or_else(|_| {
            let seconds = limit.as_secs();
            Err(io::Error::other(format!("not finished within {seconds} s")))
        });
        outcome.map_err(|error| {
            let Self { host, port, .. } = self;
            io::Error::other(format!("{host}, port {port}: {error}"))
        })
    }

    fn converse(&self, message: &Message, timeout: Duration) -> io::Result<()> {
        if let Some(login) = &self.login {
            login.ensure_due(Instant::now())?;
        }

        let failed = |error| explain(&error, timeout);
        // A container's host name means nothing outside it, and some relays refuse a client that calls itself
        // localhost.
        let sender = message.envelope().from();
        let name = sender.map_or_else(ClientId::default, |sender| {
            ClientId::Domain(sender.domain().to_owned())
        });

        let implicit_tls = match self.encryption {
            Encryption::Implicit => Some(self.tls()?),
            Encryption::StartTls | Encryption::None => None,
        };
        let server = (self.host.as_str(), self.port);
        let mut connection =
            SmtpConnection::connect(server, Some(timeout), &name, implicit_tls.as_ref(), None)
                .map_err(failed)?;
        if self.encryption == Encryption::StartTls {
            if !connection.can_starttls() {
                return Err(io::Error::other("the server does not offer STARTTLS"));
            }
            connection.starttls(&self.tls()?, &name).map_err(failed)?;
        }

        if let Some(login) = &self.login {
            login.attempt(Instant::now(), |password| {
                let credentials = Credentials::new(login.user.clone(), password.to_owned());
                let outcome = connection.auth(DEFAULT_MECHANISMS, &credentials);
                outcome.map(drop).map_err(|error| match error.status() {
                    Some(code) => LoginError::Refused {
                        code: code.to_string(),
                        reason: error.source().map(ToString::to_string).unwrap_or_default(),
                    },
                    None => LoginError::Failed(failed(error).to_string()),
                })
            })?;
        }

        connection
            .send(message.envelope(), &message.formatted())
            .map_err(failed)?;
        // The server has accepted the message, so a slow or failed QUIT must not count as a failed delivery.
        if connection.set_timeout(Some(Duration::from_secs(1))).is_ok() {
            connection.abort();
        }
        Ok(())
    }

    /// Builds the TLS settings. Like the other clients, it reloads the trusted CAs for each connection.
    fn tls(&self) -> io::Result<TlsParameters> {
        // `lettre` uses the process-wide crypto provider. Installing fails if there already is one, which is fine.
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();

        let mut tls =
            TlsParameters::builder(self.host.clone()).certificate_store(CertificateStore::None);
        for authority in trusted_authorities()? {
            // Skip certificates that can't be parsed, because `lettre` would reject the whole set for one of them.
            if RootCertStore::empty().add(authority.clone()).is_ok() {
                let certificate = Certificate::from_der(authority.to_vec());
                tls = tls.add_root_certificate(certificate.map_err(io::Error::other)?);
            }
        }
        tls.build().map_err(io::Error::other)
    }
}

fn explain(error: &Error, timeout: Duration) -> io::Error {
    let Some(cause) = error.source().and_then(|it| it.downcast_ref::<io::Error>()) else {
        return io::Error::other(error.to_string());
    };
    let tls_error = cause
        .get_ref()
        .and_then(|it| it.downcast_ref::<rustls::Error>());
    io::Error::other(match (cause.kind(), tls_error) {
        (io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut, _) => {
            format!("no answer within {} s", timeout.as_secs())
        }
        (_, Some(rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer))) => {
            format!("{cause}; for a private CA, set ALTHING_CA_FILE to its certificate")
        }
        (_, Some(rustls::Error::InvalidMessage(_))) => {
            format!("{cause}; if this port expects STARTTLS, start the URL with smtp://")
        }
        _ => cause.to_string(),
    })
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::super::message::Mail;
    use super::Encryption::{Implicit, StartTls};
    use super::*;

    #[test]
    fn only_a_local_relay_without_a_login_is_spoken_to_without_tls() {
        for (url, user, expected) in [
            ("smtps://mx.example", None, (465, Implicit)),
            ("smtps://localhost/", None, (465, Implicit)),
            ("smtp://mx.example:25", None, (25, StartTls)),
            ("smtp://localhost.example", None, (587, StartTls)),
            ("smtp://a@x@mx.example", Some("a@x"), (587, StartTls)),
            ("smtp://a%40x@localhost", Some("a@x"), (587, StartTls)),
            ("smtp://localhost:25", None, (25, Encryption::None)),
            ("smtp://[::1]:25", None, (25, Encryption::None)),
        ] {
            let relay = SmtpRelay::new(url, user.map(|_| "hunter2")).unwrap();
            assert_eq!((relay.port, relay.encryption), expected, "{url}");
            assert!(!format!("{relay:?}").contains("hunter2"));
            assert_eq!(relay.login.map(|login| login.user).as_deref(), user);
        }
    }

    #[test]
    fn a_server_that_says_nothing_is_given_up_on() {
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        let mail = Mail::new(String::new(), String::new());
        let message = mail.addressed("a@x", "b@x").unwrap();
        for scheme in ["smtp", "smtps"] {
            let url = format!("{scheme}://{}", silent.local_addr().unwrap());
            let relay = SmtpRelay::new(&url, None).unwrap();
            let error = relay
                .send(message.clone(), Duration::from_secs(1))
                .unwrap_err();
            assert!(
                error.to_string().ends_with("no answer within 1 s"),
                "{error}"
            );
        }
    }
}
