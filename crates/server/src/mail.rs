//! Mail about everything that is new on *Today*, sent through the machine's `sendmail`.
//!
//! That program handles the relay's address and password, and retries while the relay is down.

use std::collections::BTreeSet;
use std::fmt::Write as _;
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

use crate::error::HttpError;
use crate::invitations::Invitations;
use crate::service::Service;
use althing::rules::action::FreezeTarget;
use althing::storage::files;
use althing::values::time::Seconds;
use althing::{Action, State};
use althing_views::board::card::Card;
use althing_views::board::names::Names;
use althing_views::moment::MomentViews as _;
use althing_views::pages::LinkStyle;
use althing_views::status::{StatusItem, StatusSection, StatusSubject, StatusView};
use althing_views::text::escaped;
use althing_views::{SettledState, feeds};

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

/// The file with the ids of everything that was told and is still there.
const TOLD: &str = althing::side_files::MAIL.name();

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
        let view = service
            .ledger
            .view()
            .map_err(|error| HttpError::from(&*error))?;
        let now = althing::ledger::Moment::of(service.ledger.authorizer()?);
        let member = service.signs_for(&view.state);
        let state = now.settled();
        let status =
            StatusView::of(&state, member, None).with_uses(&state, service.uses().as_deref());
        let path = service.dir.join(TOLD);
        let told: Option<BTreeSet<String>> = match files::open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            file => serde_json::from_reader(file?).ok(),
        };
        let mut known = BTreeSet::new();
        let mut sections = status.sections_in(&state);
        for section in &mut sections {
            let (title, is_first) = (section.title, told.is_none());
            section.items.retain(|item| {
                let id = told_as(title, item, &status);
                // Whoever asks for mail today need not hear what was decided before.
                let is_old = is_first && title != StatusSection::REVIEWS && item.is_over(status.at);
                let is_known = told.as_ref().is_some_and(|it| it.contains(&id));
                known.insert(id);
                !is_old && !is_known
            });
        }
        sections.retain(|section| !section.items.is_empty());
        if !sections.is_empty() {
            let message = self.message(&state, &sections, service);
            let failed = |error| {
                HttpError::busy(
                    "mail.not-sent",
                    format!("{}: {error}", self.program.display()),
                )
            };
            self.send(&message).map_err(failed)?;
        }
        if told.as_ref() != Some(&known) {
            let text = serde_json::to_string(&known).unwrap_or_default();
            files::replace(&path, 0o600, text.as_bytes())?;
        }
        Ok(())
    }

    fn message(
        &self,
        state: &SettledState<'_>,
        sections: &[StatusSection],
        service: &Service,
    ) -> String {
        let names = Invitations::new(&service.dir, state, state.at).names();
        let counts = sections.iter();
        let counts = counts.map(|it| format!("{} ({})", it.title, it.items.len()));
        let items = sections.iter().flat_map(|section| &section.items);
        let freezes: BTreeSet<String> = items
            .filter_map(|item| freeze_headline(state, &names, item))
            .collect();
        let is_urgent = !freezes.is_empty();
        let subject = if is_urgent {
            format!(
                "URGENT: {} ({})",
                Vec::from_iter(freezes).join("; "),
                state.name
            )
        } else {
            format!("{}: {}", state.name, counts.collect::<Vec<_>>().join(", "))
        };
        let mut text = String::new();
        for section in sections {
            let _ = writeln!(text, "{}\n", section.title);
            for item in &section.items {
                let proposal = match item.subject {
                    StatusSubject::Proposal(id) => state.proposals.get(id),
                    _ => None,
                };
                // Of a freeze in force, the item says when it ends, and the card why it began.
                if proposal.is_none() || section.is_urgent {
                    let _ = writeln!(text, "{}", escaped(&names.plain(&item.sentence)));
                    let _ = writeln!(text, "{}", escaped(&item.lasting_note()));
                }
                if let Some(proposal) = proposal {
                    text += &Card::of(state, &names, proposal).text();
                }
                if let Some(link) = service.url.of(&item.subject.link(LinkStyle::Paths)) {
                    let _ = writeln!(text, "{link}");
                }
                text.push('\n');
            }
        }
        self.compose(service, &subject, &text, is_urgent)
    }

    /// Sends a message about the server itself.
    pub(crate) fn send_alert(
        &self,
        service: &Service,
        subject: &str,
        text: &str,
    ) -> io::Result<()> {
        self.send(&self.compose(service, subject, text, false))
    }

    fn compose(&self, service: &Service, subject: &str, text: &str, is_urgent: bool) -> String {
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
        let to: Vec<&str> = self
            .to
            .iter()
            .map(|MailAddress(address)| address.as_str())
            .collect();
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

/// The subject line for a freeze that is proposed or in force.
fn freeze_headline(state: &State, names: &Names<'_>, item: &StatusItem) -> Option<String> {
    let StatusSubject::Proposal(id) = item.subject else {
        return None;
    };
    let proposal = state.proposals.get(id)?;
    let Action::EmergencyFreeze { target, .. } = &proposal.content.action else {
        return None;
    };
    let name = match target {
        FreezeTarget::Everything => "everything".to_owned(),
        FreezeTarget::Subject(subject) => names.system(subject.as_str()),
    };
    if proposal.ended.is_none() {
        return Some(format!("vote on freezing {name}"));
    }
    let mut freezes = state.grants.freezes(state.now);
    freezes
        .any(|(_, freeze)| freeze.by == id)
        .then(|| format!("{name} is frozen"))
}

/// The id under which something is told: once when it is new, and once more a day before a vote ends that still waits for
/// the member.
fn told_as(title: &str, item: &StatusItem, status: &StatusView) -> String {
    let day_before = status.at.saturating_add(Seconds::DAY);
    let is_urgent =
        title == StatusSection::YOURS && item.time.is_some_and(|(_, end)| end <= day_before);
    let again = if is_urgent { " again" } else { "" };
    format!("{}{again}", feeds::id_of(item))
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
