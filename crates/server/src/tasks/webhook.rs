//! Posts every entry to a webhook in order, retrying each until it is accepted, and on request the timeline's notices.
//! Requests follow [Standard Webhooks](https://www.standardwebhooks.com), which has libraries for most languages.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use aws_lc_rs::{hmac, rand};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use crate::api::history;
use crate::api::submit::RecordedEntry;
use crate::blocking::blocking;
use crate::error::HttpError;
use crate::service::Service;
use crate::tasks::health;
use crate::tasks::waking::{Page, PageKind};
use althing::internal::{files, side_files};
use althing::ledger::LedgerView;
use althing::ledger::clock::system_time;
use althing::{Digest, Entry, Event, Head, State, Timestamp};
use althing_app::Access;
use althing_app::situation::Situation;
use althing_app::status::Status;
use althing_app::webhook::{WebhookCursor, WebhookFailure};
use althing_hosting::internal::Replication;
use althing_hosting::{HostError, HttpReceiver};
use althing_views::SettledState;
use althing_views::model::notices::{self, Notice, Topic};
use althing_views::summary::EventSummary;
use althing_views::text::escaped;
use althing_views::wording::vocabulary::Vocabulary;
use althing_views::wording::words::moment;

/// The file with the signing secret, which is shared with the receiver.
const SECRET: &str = side_files::WEBHOOK_SECRET.name();

const MODE: u32 = 0o600;

/// The maximum size of the secret's file.
const MAX_BYTES: u64 = 16 << 20;

/// How often to look for notices while the ledger is idle, because some become due with time alone.
const LOOKS_AGAIN: Duration = Duration::from_secs(60);

/// The first and the longest pause after a failure. The pause doubles with each failure.
const PAUSES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(300)];

/// The longest `Retry-After` that is honoured.
const LONGEST_RETRY: Duration = Duration::from_secs(24 * 3_600);

const NOT_TAKEN: &str = "webhook.not-taken";

/// The most stops that the text of one post describes.
const MOST_STOPS: usize = 10;

/// A request that is ready to be signed and sent.
pub(super) struct Post {
    id: String,
    body: String,
}

/// Why delivery stopped.
enum Failure {
    /// The receiver answered 410 Gone, which asks for no further deliveries.
    Gone,
    /// Try again, but not before this time has passed.
    Retry(HttpError, Duration),
    /// A notice was not delivered. A receiver may always refuse one kind of notice, so entries must not wait for it.
    Notice(HttpError),
}

impl Failure {
    /// `None` unless the receiver is at fault. The status has other alerts for a ledger that can't be read.
    fn of_receiver(&self) -> Option<WebhookFailure> {
        let error = match self {
            Self::Gone => "the receiver answered 410",
            Self::Retry(error, _) | Self::Notice(error) if error.code == NOT_TAKEN => &error.detail,
            Self::Retry(..) | Self::Notice(_) => return None,
        };
        Some(WebhookFailure {
            since: system_time(),
            error: error.to_owned(),
            is_retried: !matches!(self, Self::Gone),
        })
    }
}

impl<E: Into<HttpError>> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::Retry(error.into(), Duration::ZERO)
    }
}

/// A receiver, and the key that signs the requests to it.
pub(crate) struct Webhook {
    receiver: HttpReceiver,
    key: hmac::Key,
    dir: PathBuf,
    /// A receiver that has not asked for notices may rely on every request having an entry.
    pub(crate) gets_notices: bool,
}

impl Webhook {
    /// Opens the webhook at `url` for the ledger in `dir`. Generates the secret if there is none yet.
    pub(crate) fn open(dir: &Path, url: &str, gets_notices: bool) -> Result<Self, HostError> {
        let failed = |error: io::Error| HostError::Unreachable {
            url: redacted(url),
            problem: format!("{}: {error}", dir.join(SECRET).display()),
            cause: None,
        };
        Ok(Self {
            receiver: HttpReceiver::new(url).map_err(|_| HostError::Address {
                url: redacted(url),
                problem: "expected an https:// address, or http:// on this machine",
            })?,
            key: hmac::Key::new(hmac::HMAC_SHA256, &secret(dir).map_err(failed)?),
            dir: dir.to_owned(),
            gets_notices,
        })
    }

    /// Posts every entry that the receiver has not accepted yet, and then the notices. A ledger's first webhook starts
    /// at the current head.
    fn tell_all(&self, service: &Service) -> Result<(), Failure> {
        let view = service
            .ledger
            .view()
            .map_err(|error| HttpError::from(&*error))?;
        let url = self.receiver.url();
        let mut taken = WebhookCursor::read(&self.dir)?.unwrap_or_else(|| WebhookCursor {
            url: url.to_owned(),
            entry: view.head.seq,
            term: None,
            hash: Some(view.head.hash),
            was_rewound: false,
            notices: None,
            failure: None,
        });
        let put_down = |taken: &WebhookCursor| taken.write(&self.dir);

        // The URL usually changes because the old one stopped working, so the new URL gets the entries that the old one
        // missed.
        if taken.url != url {
            let waiting = view.head.seq.saturating_sub(taken.entry);
            tracing::info!(
                waiting,
                "the webhook has a new address, which gets the waiting entries"
            );
            url.clone_into(&mut taken.url);
            taken.failure = None;
            put_down(&taken)?;
        }

        // A failover or a restore may have replaced entries that were already delivered. If so, rewind the cursor.
        let (seq, shared) = (
            taken.entry,
            Replication::of(&service.node).last_shared_entry(),
        );
        let is_here = taken
            .hash
            .map(|hash| Replication::of(&service.node).has_entry(Head { seq, hash }))
            .transpose()?;
        let rewound = match taken.term {
            _ if is_here == Some(true) => None,
            Some(term) if term != view.state.term => {
                Some(last_of_term(service, &view, term)?.min(shared.unwrap_or(seq)))
            }
            // Don't rewind if the cursor has no hash to compare, or if the ledger is only shorter than the cursor and
            // is not known to have diverged: a host that was restored from a backup may still recover the missing
            // entries.
            _ if is_here.is_none() || seq > view.head.seq && shared.is_none() => None,
            _ => Some(shared.filter(|shared| *shared < seq).unwrap_or(0)),
        };
        if let Some(entry) = rewound {
            (taken.entry, taken.hash, taken.was_rewound) = (entry.min(seq), None, true);
        }
        if taken.term.replace(view.state.term) != taken.term || rewound.is_some() {
            put_down(&taken)?;
        }

        while taken.entry < view.head.seq {
            let entry = history::entry(&service.files, taken.entry + 1)?;
            let mut id = format!("{}-{}", view.state.ledger, entry.seq);
            // After a failover or a rewind, an entry number can be reused for a different entry. Receivers drop ids
            // that they have seen, so add the entry's hash to the id.
            if view.state.term > 0 || taken.was_rewound {
                id = format!("{id}-{}", entry.hash.short());
            }
            self.tell(&id, &payload(service, &view.state, &entry))?;
            (taken.entry, taken.hash) = (entry.seq, Some(entry.hash));
            put_down(&taken)?;
        }

        if !self.gets_notices {
            return Ok(());
        }
        let before = taken.notices.clone();
        let told = self.tell_notices(service, view.head, &mut taken.notices);
        if taken.notices != before {
            put_down(&taken)?;
        }
        match told {
            Err(Failure::Retry(error, Duration::ZERO)) => Err(Failure::Notice(error)),
            told => told,
        }
    }

    /// Posts the new notices, and adds their keys to `taken`. A new receiver gets only the notices that arise later.
    fn tell_notices(
        &self,
        service: &Service,
        head: Head,
        taken: &mut Option<BTreeSet<String>>,
    ) -> Result<(), Failure> {
        let authorizer = service.ledger.authorizer()?;
        // Notices must come after the entries that cause them. If there are newer entries, the next round posts both.
        if authorizer.view().head != head || !health::is_current(&authorizer) {
            return Ok(());
        }

        let situation = service.board_situation(&authorizer);
        let Situation { state, names, .. } = &situation;
        let now = state.at;
        let inquiry = service.inquiry(Access::Own, None, Vocabulary::Board(names));
        let mut notices = Status::of(&situation, inquiry)?.agenda().for_webhook();
        // A member's server posts a waiting stop through `waking`, and only while it waits for that member.
        if service.own_member(state).is_some() {
            notices.retain(|notice| notice.topic != Topic::Stop);
        }

        let notices = Vec::from_iter(&notices);
        let known = notices::known(state, &notices, taken.as_ref());
        let taken = taken.get_or_insert_with(|| known.clone());

        for notice in notices::unsent(&notices, Some(taken)) {
            let id = notice_id(state, &notice.key);
            let worded = notice.with_warnings(state, names);
            self.tell(
                &id,
                &notice_payload(service, state, &worded, now).to_string(),
            )?;
            taken.insert(notice.key.clone());
        }
        *taken = known;
        Ok(())
    }

    /// One post for all of a page's notices, with the first as its `notice`. `None` if there are none.
    pub(super) fn waking_post(
        service: &Service,
        state: &SettledState<'_>,
        page: &Page,
        notices: &[Notice],
    ) -> Option<Post> {
        let (first, others) = notices.split_first()?;
        let lead = match page.kind {
            PageKind::First => "URGENT: ",
            PageKind::Repeat => "URGENT, still waiting: ",
            PageKind::Last => "",
        };
        let mut lines = Vec::new();
        for notice in notices.iter().take(MOST_STOPS) {
            let mut line = chat_text(&format!("{lead}{}. {}", notice.headline, notice.detail));
            // The link has no member's text, and must work as it stands.
            if let Some(link) = service.url.of(&notice.link()) {
                line += &format!(" {link}");
            }
            lines.push(line);
        }
        if notices.len() > MOST_STOPS {
            lines.push(format!("And {} more.", notices.len() - MOST_STOPS));
        }

        let mut payload = notice_payload(service, state, first, state.at);
        payload["text"] = json!(lines.join("\n"));
        payload["data"]["urgent"] = json!(page.kind != PageKind::Last);
        payload["data"]["other_notices"] = json!(others);
        Some(Post {
            id: notice_id(state, &page.id),
            body: payload.to_string(),
        })
    }

    /// Sends a post about waiting stops. It fails with the least time to wait before a retry.
    pub(super) fn wake(&self, post: &Post) -> Result<(), Duration> {
        let (error, wait) = match self.tell(&post.id, &post.body) {
            Ok(()) => return Ok(()),
            Err(Failure::Gone) => return Err(LONGEST_RETRY),
            Err(Failure::Retry(error, wait)) => (error, wait),
            Err(Failure::Notice(error)) => (error, Duration::ZERO),
        };
        let HttpError { code, detail, .. } = error;
        tracing::warn!(
            code,
            detail,
            "the notice of a stop was not delivered to the webhook"
        );
        Err(wait)
    }

    fn tell(&self, id: &str, body: &str) -> Result<(), Failure> {
        let now = (system_time().as_micros() / 1_000_000).to_string();
        let signature = hmac::sign(&self.key, format!("{id}.{now}.{body}").as_bytes());
        let headers = [
            ("webhook-id", id),
            ("webhook-timestamp", &now),
            (
                "webhook-signature",
                &format!("v1,{}", BASE64.encode(signature)),
            ),
        ];

        let url = self.receiver.url();
        let (problem, wait) = match self.receiver.post(&headers, body) {
            Ok((200..300, _)) => return Ok(()),
            Ok((410, _)) => return Err(Failure::Gone),
            Ok((status, wait)) => (format!("{} answered {status}", redacted(url)), wait),
            Err(error) => (error.to_string().replace(url, &redacted(url)), None),
        };

        let wait = wait.and_then(|header| retry_after(&header, SystemTime::now()));
        Err(Failure::Retry(
            HttpError::busy(NOT_TAKEN, problem),
            wait.unwrap_or_default(),
        ))
    }
}

/// The last entry before the failover that ended `term`. Everything after it may have been replaced.
fn last_of_term(service: &Service, view: &LedgerView, term: u64) -> Result<u64, HttpError> {
    for (line, before) in service.files.range(1, view.head.seq)?.zip(0..) {
        if str::from_utf8(&line?).is_ok_and(|line| line.contains("host_changed"))
            && let Event::HostChanged(election) = history::entry(&service.files, before + 1)?.event
            && election.statement.content().term > term
        {
            return Ok(before);
        }
    }
    Ok(view.head.seq)
}

fn payload(service: &Service, state: &State, entry: &Entry) -> String {
    let said = RecordedEntry::of(entry, state);
    let page = entry
        .event
        .proposal()
        .and_then(|id| service.url.of(&format!("/proposals/{id}")));
    let place = page.unwrap_or_else(|| format!("Entry {}", entry.seq));
    let payload = json!({
        "type": said.operation,
        "timestamp": said.at,
        "text": chat_text(&format!("{}: {}", said.operation.replace('_', " "), EventSummary::brief(&entry.event, state))),
        // Mattermost reads `type` as a post type and rejects ours, unless there is an attachment.
        "attachments": [{"fallback": place, "text": place}],
        "data": {"ledger": state.ledger, "entry": said, "proposal_id": entry.event.proposal()},
    });
    payload.to_string()
}

fn notice_id(state: &State, key: &str) -> String {
    format!("{}-notice-{}", state.ledger, Digest::of(key.as_bytes()))
}

fn notice_payload(service: &Service, state: &State, notice: &Notice, now: Timestamp) -> Value {
    let headline = notice.headline.trim_end_matches('.');
    let text = format!(
        "{}: {headline} ({}: {}). {}",
        notice.section(None).heading(),
        notice.label,
        moment(notice.at),
        notice.detail
    );
    let place = service.url.of(&notice.link());
    let place = place.unwrap_or_else(|| format!("Proposal {}", notice.proposal_id.short()));
    json!({
        "type": format!("notice.{}", notice.topic.name()),
        "timestamp": now,
        "text": chat_text(text.trim_end()),
        "attachments": [{"fallback": place, "text": place}],
        "data": {"ledger": state.ledger, "notice": notice, "proposal_id": notice.proposal_id},
    })
}

/// Members' text must not mention a whole channel or disguise a link in Slack or Mattermost.
fn chat_text(text: &str) -> String {
    let text = escaped(text)
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;");
    text.replace('@', "@\u{200b}").replace("](", "] (")
}

/// Only the URL's host, because chat services put their secret in the path.
fn redacted(url: &str) -> String {
    let uri = url.parse::<axum::http::Uri>().ok();
    uri.as_ref()
        .and_then(|uri| uri.host())
        .unwrap_or("the webhook")
        .to_owned()
}

fn retry_after(header: &str, now: SystemTime) -> Option<Duration> {
    let date = || {
        httpdate::parse_http_date(header)
            .ok()?
            .duration_since(now)
            .ok()
    };
    let wait = header
        .trim()
        .parse()
        .ok()
        .map(Duration::from_secs)
        .or_else(date)?;
    Some(wait.min(LONGEST_RETRY))
}

fn secret(dir: &Path) -> io::Result<Vec<u8>> {
    let path = dir.join(SECRET);
    let advice = "write the receiver's secret into it, as whsec_ and base64";
    let text = match side_files::read(&path, MAX_BYTES, advice)? {
        Some(text) => text,
        None => {
            let mut new = [0; 32];
            rand::fill(&mut new).map_err(io::Error::other)?;
            let text = format!("whsec_{}\n", BASE64.encode(new));
            files::replace(&path, MODE, text.as_bytes())?;
            text
        }
    };

    let expected = || side_files::damaged(&path, advice);
    let text = text.trim().strip_prefix("whsec_").ok_or_else(expected)?;
    BASE64.decode(text).map_err(|_| expected())
}

pub(crate) fn note_outcome(dir: &Path, failure: Option<WebhookFailure>) {
    if let Err(error) = WebhookCursor::note_outcome(dir, failure) {
        tracing::warn!(%error, "the status can't say whether the webhook has failed");
    }
}

/// Posts new entries and notices for as long as the service runs.
pub(crate) async fn run(service: Arc<Service>, webhook: Arc<Webhook>) {
    let mut news = service.news.head.subscribe();
    let [first, longest] = PAUSES;
    let mut pause = first;

    loop {
        news.borrow_and_update();
        let told = blocking({
            let (webhook, service) = (Arc::clone(&webhook), Arc::clone(&service));
            move || {
                let told = webhook.tell_all(&service);
                match told.as_ref().map_err(Failure::of_receiver) {
                    Ok(()) => note_outcome(&service.dir, None),
                    Err(Some(failure)) => note_outcome(&service.dir, Some(failure)),
                    Err(None) => {}
                }
                told
            }
        });

        match told.await {
            Ok(told @ (Ok(()) | Err(Failure::Notice(_)))) => {
                if let Err(Failure::Notice(HttpError { code, detail, .. })) = told {
                    tracing::warn!(code, detail, "a notice was not delivered to the webhook");
                }
                pause = first;
                if let Ok(Err(_)) = timeout(LOOKS_AGAIN, news.changed()).await {
                    return;
                }
            }
            Ok(Err(Failure::Gone)) => {
                tracing::error!(
                    code = "webhook.gone",
                    "the webhook answered 410: delivery is off until the server restarts"
                );
                return;
            }
            Ok(Err(Failure::Retry(HttpError { code, detail, .. }, wait))) => {
                let wait = pause.max(wait);
                tracing::warn!(
                    code,
                    detail,
                    retry_seconds = wait.as_secs(),
                    "webhook delivery failed"
                );
                sleep(wait).await;
                pause = (pause * 2).min(longest);
            }
            Err(_) => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        for (header, seconds) in [
            ("120", Some(120)),
            ("Thu, 01 Jan 1970 00:01:00 GMT", Some(60)),
            ("9999999", Some(86_400)),
            ("soon", None),
        ] {
            assert_eq!(
                retry_after(header, SystemTime::UNIX_EPOCH),
                seconds.map(Duration::from_secs)
            );
        }
    }

    #[test]
    fn chat_text_has_no_mentions_or_hidden_links() {
        assert_eq!(
            chat_text("<!channel> @all [a](b)"),
            "&lt;!channel&gt; @\u{200b}all [a] (b)"
        );
    }
}
