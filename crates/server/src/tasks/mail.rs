//! Mail about the timeline's new notices, sent through the machine's `sendmail`.
//!
//! That program handles the relay's address and password, and retries while the relay is down.

mod letter;
mod owners;
mod subscribers;

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::str::FromStr;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use self::letter::{Letter, News, Recipient};
use crate::board::drafts::Drafts;
use crate::error::HttpError;
use crate::service::Service;
use crate::tasks::health;
use althing::side_files::MAIL;
use althing_app::invitations::Invitations;
use althing_app::switch_off::Unenforced;
use althing_views::model::timeline::Timeline;
use althing_views::moment::MomentViews as _;
use althing_views::status::StatusView;
use althing_views::text::escaped;
use althing_views::uses::UnauthorizedUse;
use althing_views::wording::members::open_conflicts;
use althing_views::wording::vocabulary::Vocabulary;

pub(crate) use subscribers::Subscribers;

/// The people who get mail, and the program that sends it.
#[derive(Debug, Clone)]
pub struct MailSettings {
    /// The recipients.
    pub to: Vec<MailAddress>,
    /// A program that reads a message as `sendmail -t` does.
    pub program: PathBuf,
}

/// An address that is safe to put in a mail header.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MailAddress(String);

impl FromStr for MailAddress {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_plain = |c: char| c.is_ascii_graphic() && !",;:<>()\"\\".contains(c);
        let is_address = text
            .split_once('@')
            .is_some_and(|(name, host)| !name.is_empty() && !host.is_empty());
        if is_address && text.chars().all(is_plain) && !text.starts_with('-') {
            return Ok(Self(text.to_owned()));
        }
        Err("expected an address such as board@clinic.example")
    }
}

/// Time in which several things become one message.
const GATHERS: Duration = Duration::from_secs(2);

/// Time after which the clock alone may have made something new.
const LOOKS_AGAIN: Duration = Duration::from_secs(60);

/// Mails what is new, as long as the service runs.
pub(crate) async fn run(service: Arc<Service>, mail: MailSettings) {
    let mail = Arc::new(mail);
    let mut news = service.news.head.subscribe();
    loop {
        news.borrow_and_update();
        let sent = spawn_blocking({
            let (mail, service) = (Arc::clone(&mail), Arc::clone(&service));
            move || mail.send_news(&service)
        });
        match sent.await {
            Ok(Ok(())) => drop(timeout(LOOKS_AGAIN, news.changed()).await),
            Ok(Err(HttpError { code, detail, .. })) => {
                tracing::warn!(code, detail, "mail was not sent");
                sleep(LOOKS_AGAIN).await;
            }
            Err(_) => return,
        }
        sleep(GATHERS).await;
    }
}

impl MailSettings {
    fn send_news(&self, service: &Service) -> Result<(), HttpError> {
        service
            .ledger
            .view()
            .map_err(|error| HttpError::from(&*error))?;
        let authorizer = service.ledger.authorizer()?;
        if !health::is_current(&authorizer) {
            return Ok(());
        }
        let moment = althing::ledger::Moment::of(authorizer.clone());
        let state = moment.settled();
        let invitations = Invitations::new(&service.dir, &state, state.at);
        let names = invitations.names();
        let timeline = Timeline::for_notices(&state);
        let mut notices = timeline.notices(&names);
        notices.extend(timeline.decision_notices(&names));

        let mut status = StatusView::with_notices(&state, None, Some(u64::MAX), &notices);
        status.evidence = open_conflicts(&state, &names);
        let records = service.uses();
        status.unauthorized = match &records {
            Ok(uses) => UnauthorizedUse::worded(&state, Vocabulary::Board(&names), uses),
            Err(error) => vec![UnauthorizedUse::unknown(state.at, error)],
        };

        let news = News {
            state: &state,
            names: &names,
            url: &service.url,
            notices,
            findings: status.findings(),
            unenforced: Unenforced {
                node: &service.node,
                authorizer: &authorizer,
                state: &state,
                names: &names,
                records: records.as_deref().ok(),
            }
            .current(),
            drafts: or_none(Drafts::new(&service.dir, &state, state.at).list()),
        };
        let served = self.send_to_subscribers(service, &news, &invitations);
        let mut shared = self.addresses();
        shared.retain(|address| !served.contains(&address.to_lowercase()));
        let recipient = Recipient {
            member: service.signs_for(&state),
            gets_everything: true,
            gets_drafts: true,
        };
        // A damaged file costs one repeated message.
        let sent: Option<BTreeSet<String>> = MAIL
            .read(&service.dir)?
            .and_then(|text| serde_json::from_str(&text).ok());
        let letter = news.letter(recipient, sent.as_ref());
        let delivered = self.deliver(service, &shared, &letter, state.name.as_str());
        or_none(self.send_to_owners(service, &news));
        delivered?;
        if sent.as_ref() != Some(&letter.keys) {
            MAIL.store(&service.dir, &letter.keys)?;
        }
        Ok(())
    }

    /// Sends each member and secretary what concerns them, and returns their addresses in lower case. One failure
    /// holds up nobody else, and is retried in the next round.
    fn send_to_subscribers(
        &self,
        service: &Service,
        news: &News<'_>,
        invitations: &Invitations<'_>,
    ) -> BTreeSet<String> {
        let subscribers = Subscribers::at(&service.dir);
        let secretaries = or_none(invitations.secretaries());
        let mut served = BTreeSet::new();
        for (person, subscriber) in or_none(subscribers.all()) {
            let is_member = news.state.members.present(person).is_some();
            let is_secretary = secretaries
                .iter()
                .flat_map(|secretary| &secretary.keys)
                .any(|keys| keys.node == person);
            let address = subscriber.address.as_str();
            if !(is_member || is_secretary) || address.parse::<MailAddress>().is_err() {
                continue;
            }
            let is_listed = self
                .addresses()
                .iter()
                .any(|listed| listed.eq_ignore_ascii_case(address));
            let recipient = Recipient {
                member: is_member.then_some(person),
                gets_everything: is_listed || !is_member,
                gets_drafts: is_member,
            };
            let letter = news.letter(recipient, subscriber.sent.as_ref());
            let mut outcome = self.deliver(service, &[address], &letter, news.state.name.as_str());
            if outcome.is_ok() && subscriber.sent.as_ref() != Some(&letter.keys) {
                outcome = subscribers
                    .note_sent(person, address, letter.keys)
                    .map_err(HttpError::from);
            }
            if let Err(HttpError { code, detail, .. }) = outcome {
                tracing::warn!(code, detail, "mail was not sent");
            }
            served.insert(address.to_lowercase());
        }
        served
    }

    fn addresses(&self) -> Vec<&str> {
        self.to
            .iter()
            .map(|MailAddress(address)| address.as_str())
            .collect()
    }

    fn deliver(
        &self,
        service: &Service,
        to: &[&str],
        letter: &Letter,
        group: &str,
    ) -> Result<(), HttpError> {
        if letter.is_empty() || to.is_empty() {
            return Ok(());
        }
        let message = self.compose(
            service,
            to,
            &letter.subject(group),
            &letter.text(),
            letter.is_urgent(),
        );
        self.send(&message).map_err(|error| {
            HttpError::busy(
                "mail.not-sent",
                format!("{}: {error}", self.program.display()),
            )
        })
    }

    /// Sends a message about the server itself.
    pub(crate) fn send_alert(
        &self,
        service: &Service,
        subject: &str,
        text: &str,
    ) -> io::Result<()> {
        self.send(&self.compose(service, &self.addresses(), subject, text, false))
    }

    fn compose(
        &self,
        service: &Service,
        to: &[&str],
        subject: &str,
        text: &str,
        is_urgent: bool,
    ) -> String {
        let from = service
            .mail_from
            .as_ref()
            .or(self.to.first())
            .map_or("", |MailAddress(address)| address);
        let date = httpdate::fmt_http_date(SystemTime::now()).replace("GMT", "+0000");
        let priority = if is_urgent {
            "Importance: high\nPriority: urgent\nX-Priority: 1\n"
        } else {
            ""
        };
        format!(
            "To: {}\nSubject: {}\nFrom: Althing <{from}>\nDate: {date}\n{priority}\
             Auto-Submitted: auto-generated\nMIME-Version: 1.0\n\
             Content-Type: text/plain; charset=utf-8\nContent-Transfer-Encoding: base64\n\n{}",
            to.join(", "),
            encoded_words(&escaped(subject)),
            lines(&BASE64.encode(text), 76)
        )
    }

    fn send(&self, message: &str) -> io::Result<()> {
        let mut program = Command::new(&self.program);
        let mut program = program.args(["-t", "-i"]).stdin(Stdio::piped()).spawn()?;
        if let Some(mut input) = program.stdin.take() {
            input.write_all(message.as_bytes())?;
        }
        let status = program.wait()?;
        if status.success() {
            return Ok(());
        }
        Err(io::Error::other(status.to_string()))
    }
}

/// A damaged side file must not keep a freeze from being mailed.
fn or_none<T: Default>(read: Result<T, impl Into<HttpError>>) -> T {
    read.unwrap_or_else(|error| {
        let HttpError { code, detail, .. } = error.into();
        tracing::warn!(code, detail, "some mail was not sent");
        T::default()
    })
}

/// Text in the head of a message (RFC 2047).
fn encoded_words(text: &str) -> String {
    let mut words = vec![String::new()];
    for c in text.chars() {
        match words.last_mut() {
            Some(word) if word.len() + c.len_utf8() <= 45 => word.push(c),
            _ => words.push(c.to_string()),
        }
    }
    let words = words
        .iter()
        .map(|it| format!("=?utf-8?B?{}?=", BASE64.encode(it)));
    words.collect::<Vec<_>>().join("\n ")
}

/// ASCII in lines of a length.
fn lines(text: &str, length: usize) -> String {
    let lines = text.as_bytes().chunks(length);
    let lines = lines.map(|it| String::from_utf8_lossy(it) + "\n");
    lines.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_can_not_add_to_a_message() {
        for (text, expected) in [
            ("board@clinic.example", true),
            ("a.b+c@x", true),
            ("board", false),
            ("@x", false),
            ("-t@x", false),
            ("a@x, b@y", false),
            ("a@x\nBcc: b@y", false),
            ("A <a@x>", false),
        ] {
            assert_eq!(text.parse::<MailAddress>().is_ok(), expected, "{text}");
        }
    }

    #[test]
    fn long_subjects_are_cut_between_characters() {
        let encoded = encoded_words(&"ä東".repeat(40));
        let words = encoded.split("\n ").map(|word| {
            assert!(word.len() <= 75, "{word}");
            let text = word
                .strip_prefix("=?utf-8?B?")
                .unwrap()
                .strip_suffix("?=")
                .unwrap();
            String::from_utf8(BASE64.decode(text).unwrap()).unwrap()
        });
        assert_eq!(words.collect::<String>(), "ä東".repeat(40));
    }
}
