//! Mail about the timeline's new notices and about the server itself.
//!
//! One task sends all mail, in rounds, except that about [waiting stops](super::waking). Each message goes to a single address, and delivery is tracked per address, so a
//! retry sends no duplicates to other recipients.

mod letter;
mod login;
mod message;
mod news;
mod outbox;
mod owners;
mod sendmail;
mod smtp;
mod subscribers;
mod waking;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::{Arc, mpsc};
use std::thread::{self, Scope};
use std::time::{Duration, Instant};

use tokio::time::{sleep, sleep_until};

use self::letter::Letter;
use self::message::Mail;
use self::news::{News, Recipient};
use crate::blocking::blocking;
use crate::board::drafts::Drafts;
use crate::error::HttpError;
use crate::service::Service;
use crate::tasks::health;
use althing_app::Access;
use althing_app::invitations::Invitations;
use althing_app::mail::MailLog;
use althing_app::situation::Situation;
use althing_app::status::Status;
use althing_views::wording::vocabulary::Vocabulary;

pub(crate) use outbox::Outbox;
pub use smtp::SmtpRelay;
pub(crate) use subscribers::Subscribers;

/// The people who get mail, and the program that sends it.
#[derive(Debug, Clone)]
pub struct MailSettings {
    /// The recipients.
    pub to: Vec<MailAddress>,
    /// A program that reads a message as `sendmail -t` does. It is not used if there is an [`SmtpRelay`].
    pub program: PathBuf,
}

/// An address that is safe to put in a mail header.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MailAddress(String);

impl MailAddress {
    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for MailAddress {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let address = althing_views::input::mailbox(text).address;
        let address = address.ok_or("expected an address such as board@clinic.example")?;
        Ok(Self(address.to_owned()))
    }
}

/// How long to wait before a round, so that changes in quick succession go into one message.
const GATHERS: Duration = Duration::from_secs(2);

/// How often to run a round while the ledger is idle, because some notices become due with time alone.
const LOOKS_AGAIN: Duration = Duration::from_secs(60);

/// How long the mail program may take for a message, and an SMTP server for each reply.
const TIMEOUT: Duration = Duration::from_secs(30);

/// How long to wait for a delivery before starting the next one in parallel.
const HEAD_START: Duration = Duration::from_secs(2);

/// Mails new notices and warnings for as long as the service runs.
pub(crate) async fn run(service: Arc<Service>, mail: Arc<MailSettings>) {
    let mut news = service.news.head.subscribe();
    loop {
        news.borrow_and_update();
        let round = blocking({
            let (mail, service) = (Arc::clone(&mail), Arc::clone(&service));
            move || mail.send_round(&service)
        });
        let Ok(next_round) = round.await else {
            return;
        };

        tokio::select! {
            _ = news.changed() => {}
            () = service.outbox.new_warning.notified() => {}
            () = sleep_until(next_round.into()) => {}
        }
        sleep(GATHERS).await;
    }
}

impl MailSettings {
    /// Queues a message about the server itself for the listed addresses.
    pub(crate) fn queue_warning(&self, service: &Service, subject: String, text: String) {
        let warning = Mail::new(subject, text);
        service.outbox.queue_warning(&self.addresses(), warning);
    }

    /// Sends everything that is due, and returns when to run the next round.
    fn send_round(&self, service: &Service) -> Instant {
        service.outbox.begin_round();
        let is_complete = thread::scope(|scope| {
            self.send_warnings(service, scope);
            or_none(self.send_news(service, scope))
        });

        let next_look = Instant::now() + LOOKS_AGAIN;
        let next_retry = service.outbox.end_round(is_complete);
        next_retry.map_or(next_look, |retry| retry.min(next_look))
    }

    fn send_warnings<'s>(&'s self, service: &'s Service, scope: &'s Scope<'s, '_>) {
        for address in self.addresses() {
            start_delivery(scope, move || {
                while let Some(warning) = service.outbox.oldest_warning(address)
                    && self.send(service, address, &warning).is_ok()
                {
                    service.outbox.remove_warning(address, &warning);
                }
            });
        }
    }

    /// Sends the new notices. Returns false if they are held back because the ledger may be out of date.
    fn send_news<'s>(
        &'s self,
        service: &'s Service,
        scope: &'s Scope<'s, '_>,
    ) -> Result<bool, HttpError> {
        service
            .ledger
            .view()
            .map_err(|error| HttpError::from(&*error))?;
        let authorizer = service.ledger.authorizer()?;
        if !health::is_current(&authorizer) {
            return Ok(false);
        }

        let situation = service.board_situation(&authorizer);
        let situation = situation.for_people().with_shared_use();
        let Situation { state, names, .. } = &situation;
        let inquiry = service.inquiry(Access::Own, None, Vocabulary::Board(names));
        let status = Status::of(&situation, inquiry)?;

        let drafts = Drafts::new(&service.dir, state, state.at);
        let mut news = News {
            situation: &situation,
            state,
            names,
            url: &service.url,
            agenda: status.agenda(),
            decisions: status.timeline.decision_notices(names).collect(),
            unenforced: status.not_switched_off.clone(),
            drafts: or_none(drafts.list()),
            harmful_votes: situation.votes_against_reported_work(),
        };
        or_none(drafts.mark_untold(names, &mut news.unenforced));

        let invitations = Invitations::new(&service.dir, state, state.at);
        let served = self.send_to_subscribers(service, scope, &news, &invitations);
        let listed = self.send_to_listed(service, scope, &news, &served);
        or_none(self.send_to_owners(service, &news));
        listed.map(|()| true)
    }

    /// Sends all news to the configured addresses. Those in `served` are skipped, because they get it as subscribers.
    fn send_to_listed<'s>(
        &'s self,
        service: &'s Service,
        scope: &'s Scope<'s, '_>,
        news: &News<'_>,
        served: &BTreeSet<String>,
    ) -> Result<(), HttpError> {
        let log = MailLog::read(&service.dir)?;
        let recipient = Recipient {
            member: service.signs_for(news.state),
            woken_for: service.own_member(news.state),
            gets_everything: true,
            gets_drafts: true,
            gets_alerts: true,
        };

        for address in self.addresses() {
            let is_served = served.contains(&address.to_lowercase());
            let letter = news.letter(recipient, log.sent_to(address));
            let group = news.state.name.to_string();
            start_delivery(scope, move || {
                if is_served || self.deliver(service, &[address], &letter, &group).is_ok() {
                    let listed = self.addresses();
                    or_none(service.outbox.note_sent(address, letter.keys, &listed));
                }
            });
        }
        Ok(())
    }

    /// Sends each member and secretary what concerns them, and returns their addresses in lower case.
    fn send_to_subscribers<'s>(
        &'s self,
        service: &'s Service,
        scope: &'s Scope<'s, '_>,
        news: &News<'_>,
        invitations: &Invitations<'_>,
    ) -> BTreeSet<String> {
        let secretaries = or_none(invitations.secretaries());
        let mut served = BTreeSet::new();
        for (person, subscriber) in or_none(Subscribers::at(&service.dir).all()) {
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
                woken_for: is_member.then_some(person),
                gets_everything: is_listed || !is_member,
                gets_drafts: is_member,
                gets_alerts: is_listed,
            };
            served.insert(address.to_lowercase());

            let letter = news.letter(recipient, subscriber.sent.as_ref());
            let group = news.state.name.to_string();
            start_delivery(scope, move || {
                let address = subscriber.address.as_str();
                let delivered = self.deliver(service, &[address], &letter, &group);
                if delivered.is_ok() && subscriber.sent.as_ref() != Some(&letter.keys) {
                    or_none(Subscribers::at(&service.dir).note_sent(person, address, letter.keys));
                }
            });
        }
        served
    }

    /// The configured addresses, without duplicates.
    fn addresses(&self) -> Vec<&str> {
        let mut seen = BTreeSet::new();
        self.to
            .iter()
            .map(|MailAddress(address)| address.as_str())
            .filter(|address| seen.insert(address.to_lowercase()))
            .collect()
    }

    fn deliver(
        &self,
        service: &Service,
        to: &[&str],
        letter: &Letter,
        group: &str,
    ) -> Result<(), HttpError> {
        if letter.is_empty() {
            return Ok(());
        }
        let mut mail = Mail::new(letter.subject(group), letter.text());
        mail.identity = letter.identity(group);
        mail.is_urgent = letter.is_urgent();
        // An owner can answer a question only by replying, and the sender's mailbox may be unmonitored.
        if letter.is_for_owner
            && let Some(MailAddress(board)) = self.to.first()
        {
            mail.text += &format!("Replies to this mail go to the board, at {board}.\n");
            mail.reply_to = Some(board.clone());
        }

        to.iter()
            .try_for_each(|address| self.send(service, address, &mail))
    }

    pub(super) fn send(&self, service: &Service, to: &str, mail: &Mail) -> Result<(), HttpError> {
        // Many providers let an account send only under its own address.
        let account = service.smtp_relay.as_ref().and_then(SmtpRelay::account);
        let sender = service.mail_from.as_ref().or(account.as_ref());
        let from = sender.or(self.to.first()).map_or(to, MailAddress::as_str);

        service.outbox.attempt(to, || {
            let message = mail.addressed(from, to)?;
            match &service.smtp_relay {
                Some(relay) => relay.send(message, TIMEOUT),
                None => sendmail::send(&self.program, &message, TIMEOUT),
            }
        })
    }
}

/// Runs `delivery` on a scoped thread, and waits up to `HEAD_START` for it. Relays limit concurrent connections, so
/// messages normally go out one at a time, but a delivery that hangs does not hold up the rest.
pub(super) fn start_delivery<'s>(scope: &'s Scope<'s, '_>, delivery: impl FnOnce() + Send + 's) {
    let (running, ended) = mpsc::channel::<()>();
    let started = thread::Builder::new().spawn_scoped(scope, move || {
        delivery();
        drop(running);
    });
    or_none(started.map(drop));
    // Nothing is ever sent: this returns when the thread ends or the time is up.
    let _ = ended.recv_timeout(HEAD_START);
}

/// Logs an error and returns the default value, so that a damaged side file can't block the mail about a freeze.
fn or_none<T: Default>(read: Result<T, impl Into<HttpError>>) -> T {
    read.unwrap_or_else(|error| {
        let HttpError { code, detail, .. } = error.into();
        tracing::warn!(code, detail, "some mail was not sent");
        T::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_can_not_add_to_a_message() {
        for (text, expected) in [
            ("board@clinic.example", Some("board@clinic.example")),
            ("a.b+c@x", Some("a.b+c@x")),
            ("board", None),
            ("@x", None),
            ("-t@x", None),
            ("a@x, b@y", None),
            ("a@x\nBcc: b@y", None),
            ("A <a@x>", Some("a@x")),
        ] {
            let address = text.parse::<MailAddress>().ok();
            assert_eq!(
                address.as_ref().map(MailAddress::as_str),
                expected,
                "{text}"
            );
        }
    }
}
