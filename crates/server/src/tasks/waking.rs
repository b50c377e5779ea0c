//! Wakes the members for whom a stop waits, by mail and through the webhook.
//!
//! Each channel has a task of its own. So no health state, unsent entry or ordinary mail holds these messages back.

mod pager;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use tokio::time::sleep;

use super::mail::{MailSettings, start_delivery};
use super::webhook::Webhook;
use crate::blocking::blocking;
use crate::service::Service;
use althing::authorization::Authorizer;
use althing::ledger::clock::system_time;
use althing::{NodeId, Seconds, Timestamp};
use althing_app::situation::Situation;
use althing_views::model::notices::Notice;
use pager::Pager;
pub(super) use pager::{Page, PageKind};

/// How long to wait after news, so that a stop's revocation has followed its freeze.
const GATHERS: Duration = Duration::from_millis(500);

/// How often to look while nothing is due, because a vote also ends with time alone.
const LOOKS_AGAIN: Duration = Duration::from_secs(60);

/// How precisely the time of the last scrape is stored, so that a scrape seldom causes a write.
const SCRAPE_PRECISION: u64 = 600;

pub(crate) enum Channel {
    Mail(Arc<MailSettings>),
    Webhook(Arc<Webhook>),
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Recipient {
    pub(super) member: NodeId,
    /// Empty for the webhook.
    pub(super) address: String,
}

type Pagers = BTreeMap<Recipient, Pager>;

/// Sends the messages about waiting stops for as long as the service runs.
pub(crate) async fn run(service: Arc<Service>, channel: Channel) {
    let channel = Arc::new(channel);
    let mut entries = service.news.head.subscribe();
    let mut pending_stops = service.news.for_peers.subscribe();
    let mut pagers = Pagers::new();
    loop {
        entries.mark_unchanged();
        pending_stops.mark_unchanged();
        // The health alert reports a ledger that has never been readable.
        if let Ok(authorizer) = service.authorizer_or_last().await {
            let service = Arc::clone(&service);
            let channel = Arc::clone(&channel);
            let round = blocking(move || channel.send_round(&service, &authorizer, pagers));
            let Ok(next) = round.await else {
                return;
            };
            pagers = next;
        }

        let next_at = pagers.values().filter_map(Pager::next_at).min();
        let wait = next_at.map_or(LOOKS_AGAIN, |at| {
            Duration::from_micros(at.as_micros().saturating_sub(system_time().as_micros()))
        });
        tokio::select! {
            _ = entries.changed() => {}
            _ = pending_stops.changed() => {}
            () = sleep(wait.min(LOOKS_AGAIN)) => {}
        }
        sleep(GATHERS).await;
    }
}

impl Channel {
    fn send_round(
        &self,
        service: &Service,
        authorizer: &Authorizer,
        mut earlier: Pagers,
    ) -> Pagers {
        let situation = service.situation(authorizer).for_people();
        let stops = situation.state.open_stops();
        if stops.is_empty() && earlier.values().all(Pager::is_idle) {
            return earlier;
        }

        let now = system_time();
        let mut pagers = Pagers::new();
        for recipient in self.recipients(service, &situation) {
            let mut pager = earlier.remove(&recipient).unwrap_or_default();
            pager.observe(stops, recipient.member, now);
            pagers.entry(recipient).or_insert(pager);
        }

        thread::scope(|scope| {
            for (recipient, pager) in &mut pagers {
                let Some(page) = pager.due(now) else {
                    continue;
                };
                let delivery = self.delivery(service, &situation, recipient, &page);
                start_delivery(scope, move || match delivery() {
                    Ok(()) => pager.note_sent(&page, now),
                    Err(wait) => pager.note_failure(wait.as_secs(), system_time()),
                });
            }
        });
        pagers
    }

    fn recipients(&self, service: &Service, situation: &Situation<'_>) -> Vec<Recipient> {
        match self {
            Self::Mail(mail) => mail.recipients_to_wake(service, &situation.state),
            Self::Webhook(_) => Vec::from_iter(service.own_member(&situation.state).map(
                |member| Recipient {
                    member,
                    address: String::new(),
                },
            )),
        }
    }

    /// Words a message, and returns the call that sends it. That fails with the least time to wait before a retry.
    fn delivery<'a>(
        &'a self,
        service: &'a Service,
        situation: &Situation<'_>,
        recipient: &'a Recipient,
        page: &Page,
    ) -> Box<dyn FnOnce() -> Result<(), Duration> + Send + 'a> {
        let notices = notices_of(page, situation);
        match self {
            Self::Mail(settings) => {
                let mail = MailSettings::waking_mail(service, situation, page, &notices);
                Box::new(move || match mail {
                    Some(mail) => settings
                        .send(service, &recipient.address, &mail)
                        .map_err(|_| Duration::ZERO),
                    None => Ok(()),
                })
            }
            Self::Webhook(webhook) => {
                let post = Webhook::waking_post(service, &situation.state, page, &notices);
                Box::new(move || post.map_or(Ok(()), |post| webhook.wake(&post)))
            }
        }
    }
}

fn notices_of(page: &Page, situation: &Situation<'_>) -> Vec<Notice> {
    let Situation { state, names, .. } = situation;
    let notices = page.stops.iter().filter_map(|stop| match page.kind {
        PageKind::First | PageKind::Repeat => Notice::of_stop(state, names, stop, None),
        PageKind::Last => Notice::of_ended_stop(state, names, stop),
    });
    notices.collect()
}

/// Stores which channels the server has, for the status.
pub(crate) fn note_channels(service: &Service, has_mail: bool, webhook: Option<&Webhook>) {
    let stored = service.tokens.change_channels(|channels| {
        channels.has_mail = has_mail;
        channels.has_webhook = webhook.is_some();
        channels.has_webhook_notices = webhook.is_some_and(|it| it.gets_notices);
    });
    if let Err(error) = stored {
        tracing::warn!(%error, "the status can't say how this server wakes its member");
    }
}

/// Stores that the metrics were fetched. This may block.
pub(crate) fn note_scrape(service: &Service, now: Timestamp) {
    let precision = Seconds::new(SCRAPE_PRECISION).unwrap_or_default();
    let stored = service.tokens.change_channels(|channels| {
        let is_recent = |at: Timestamp| (at..at.saturating_add(precision)).contains(&now);
        if !channels.scraped_at.is_some_and(is_recent) {
            channels.scraped_at = Some(now);
        }
    });
    // The metrics matter most when the disk is full, and the status has its own alert for an unreadable file.
    if let Err(error) = stored {
        tracing::debug!(%error, "the scrape was not noted");
    }
}
