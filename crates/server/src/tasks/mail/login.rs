//! The account at an SMTP relay: its password, and the pause after the relay has refused it.
//!
//! A refused login is one failure of the relay, however many addresses are waiting. Repeating it for each of them gets
//! the account locked, or the machine banned.

use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fmt, io};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use parking_lot::Mutex;
use zeroize::Zeroizing;

use althing_views::text::shortened;

/// The pause doubles after each refusal, which keeps logins below the common limit of five attempts in ten minutes.
const FIRST_PAUSE: Duration = Duration::from_secs(60);
const LONGEST_PAUSE: Duration = Duration::from_secs(15 * 60);

const MAX_REASON_CHARS: usize = 400;
/// A word of a reply is hidden if it shares this many consecutive bytes with a secret.
const TELLTALE_BYTES: usize = 6;
const HIDDEN: &str = "[hidden]";

type PasswordSource = Box<dyn Fn() -> Option<String> + Send>;

/// The relay account. Clones share the password and the pause.
#[derive(Clone)]
pub(super) struct Login {
    pub(super) user: String,
    state: Arc<Mutex<State>>,
}

struct State {
    password: Zeroizing<String>,
    source: Option<PasswordSource>,
    refusal: Option<Refusal>,
}

struct Refusal {
    message: String,
    at: Instant,
    pause: Duration,
}

/// Why a login failed, as reported by the relay or by `lettre`.
pub(super) enum LoginError {
    Refused { code: String, reason: String },
    Failed(String),
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Login")
            .field("user", &self.user)
            .finish_non_exhaustive()
    }
}

impl Login {
    pub(super) fn new(user: &str, password: &str) -> Self {
        let state = State {
            password: Zeroizing::new(password.to_owned()),
            source: None,
            refusal: None,
        };
        Self {
            user: user.to_owned(),
            state: Arc::new(Mutex::new(state)),
        }
    }

    pub(super) fn set_source(&self, source: PasswordSource) {
        self.state.lock().source = Some(source);
    }

    /// Fails with the last refusal until its pause is over. A new password ends the pause.
    pub(super) fn ensure_due(&self, now: Instant) -> io::Result<()> {
        self.state.lock().ensure_due(now)
    }

    /// Calls `log_in` with the password. Logins run one at a time, because a relay may take seconds to refuse one.
    pub(super) fn attempt(
        &self,
        now: Instant,
        log_in: impl FnOnce(&str) -> Result<(), LoginError>,
    ) -> io::Result<()> {
        let mut state = self.state.lock();
        state.ensure_due(now)?;
        let outcome = log_in(&state.password);
        let safe = |text: &str| without_secrets(text, &self.user, &state.password);

        match outcome {
            Ok(()) => {
                state.refusal = None;
                Ok(())
            }
            Err(LoginError::Failed(problem)) => Err(io::Error::other(safe(&problem))),
            Err(LoginError::Refused { code, reason }) => {
                let user = &self.user;
                let message = format!(
                    "the login as {user} was refused ({code}): {}",
                    safe(&reason)
                );
                let last = state.refusal.as_ref();
                state.refusal = Some(Refusal {
                    message: message.clone(),
                    at: now,
                    pause: last.map_or(FIRST_PAUSE, |last| (last.pause * 2).min(LONGEST_PAUSE)),
                });
                Err(io::Error::other(message))
            }
        }
    }
}

impl State {
    fn ensure_due(&mut self, now: Instant) -> io::Result<()> {
        // The password file may be missing or empty while it is being replaced. Keep the last password in that case.
        let read = self.source.as_ref().and_then(|source| source());
        if let Some(password) = read.map(Zeroizing::new)
            && !password.is_empty()
            && password != self.password
        {
            self.password = password;
            self.refusal = None;
        }

        match &self.refusal {
            Some(last) if now < last.at + last.pause => Err(io::Error::other(last.message.clone())),
            _ => Ok(()),
        }
    }
}

/// Redacts the password from a server's reply. A server may quote all or part of the command that it refuses, in base64
/// or decoded.
fn without_secrets(reply: &str, user: &str, password: &str) -> String {
    let plain_login = Zeroizing::new(format!("\0{user}\0{password}"));
    let secrets = [
        BASE64.encode(&*plain_login),
        BASE64.encode(password),
        password.trim().to_owned(),
    ]
    .map(Zeroizing::new);

    let mut reply = Zeroizing::new(reply.to_owned());
    for secret in secrets.iter().filter(|secret| !secret.is_empty()) {
        reply = Zeroizing::new(reply.replace(secret.as_str(), HIDDEN));
    }

    let is_telltale = |word: &str| {
        let mut parts = secrets
            .iter()
            .flat_map(|it| it.as_bytes().windows(TELLTALE_BYTES));
        parts.any(|part| word.as_bytes().windows(TELLTALE_BYTES).any(|it| it == part))
    };
    let words = reply.split_whitespace().take(MAX_REASON_CHARS);
    let words = words.map(|word| if is_telltale(word) { HIDDEN } else { word });
    shortened(&Vec::from_iter(words).join(" "), MAX_REASON_CHARS)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which the relay is asked, if a message is due every five seconds.
    fn attempts(login: &Login, start: Instant, seconds: std::ops::Range<u64>) -> Vec<u64> {
        let mut asked = Vec::new();
        for second in seconds.step_by(5) {
            let outcome = login.attempt(start + Duration::from_secs(second), |_| {
                asked.push(second);
                Err(LoginError::Refused {
                    code: "535".to_owned(),
                    reason: "5.7.8 no".to_owned(),
                })
            });
            assert!(
                outcome
                    .unwrap_err()
                    .to_string()
                    .ends_with("(535): 5.7.8 no")
            );
        }
        asked
    }

    #[test]
    fn a_refused_login_is_repeated_ever_more_rarely_until_the_password_changes() {
        let login = Login::new("a@x", "hunter2");
        let start = Instant::now();
        assert_eq!(
            attempts(&login, start, 0..2_000),
            [0, 60, 180, 420, 900, 1_800]
        );

        login.set_source(Box::new(|| Some(String::new())));
        assert_eq!(attempts(&login, start, 2_000..2_100), [0; 0]);
        login.set_source(Box::new(|| Some("hunter3".to_owned())));
        assert_eq!(attempts(&login, start, 2_100..2_200), [2_100, 2_160]);
    }

    #[test]
    fn a_reply_keeps_its_reason_and_loses_the_password() {
        for (reply, expected) in [
            (
                "5.7.139 basic\r\nlogins are off",
                "5.7.139 basic logins are off",
            ),
            (
                "bad: AUTH PLAIN AGFAeABjb3JyZWN0IGhvcnNl",
                "bad: AUTH PLAIN [hidden]",
            ),
            ("bad: AGFAeABjb3JyZWN0IG...", "bad: [hidden]"),
            ("bad: 'Y29ycmVjdCBob3JzZQ=='", "bad: '[hidden]'"),
            ("a@x/correct horse is wrong", "a@x/[hidden] is wrong"),
        ] {
            assert_eq!(without_secrets(reply, "a@x", "correct horse"), expected);
        }
    }
}
