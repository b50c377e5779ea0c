//! A mail, and its wire format.

use std::io;
use std::time::SystemTime;

use lettre::message::Mailbox;
use lettre::message::header::{ContentTransferEncoding, ContentType, HeaderName, HeaderValue};
use lettre::{Address, Message};
use uuid::Uuid;

use althing::Digest;
use althing_views::text::escaped;

const URGENT: [(&str, &str); 3] = [
    ("Importance", "high"),
    ("Priority", "urgent"),
    ("X-Priority", "1"),
];

pub(in crate::tasks) struct Mail {
    /// Determines the Message-ID, which lets a mailbox drop the duplicate if an attempt that seemed to fail was
    /// delivered.
    pub(super) identity: String,
    pub(super) subject: String,
    pub(super) text: String,
    /// The `Date` header, so that a delayed warning shows when it was raised.
    pub(super) written_at: SystemTime,
    pub(super) is_urgent: bool,
    pub(super) reply_to: Option<String>,
}

impl Mail {
    pub(super) fn new(subject: String, text: String) -> Self {
        Self {
            identity: Uuid::new_v4().to_string(),
            subject,
            text,
            written_at: SystemTime::now(),
            is_urgent: false,
            reply_to: None,
        }
    }

    pub(super) fn addressed(&self, from: &str, to: &str) -> io::Result<Message> {
        let from = address(from)?;
        let digest = Digest::of(format!("{from} {to} {}", self.identity).as_bytes());
        let id = format!("<{:.32}@{}>", digest.to_string(), from.domain());
        // Mail programs would decode a name that looks like an encoded word (RFC 2047).
        let subject = escaped(&self.subject).replace("=?", "= ?");

        let mut message = Message::builder()
            .to(address(to)?.into())
            .subject(subject)
            .from(Mailbox::new(Some("Althing".to_owned()), from))
            .date(self.written_at);
        if self.is_urgent {
            for (name, value) in URGENT {
                message = message.raw_header(header(name, value));
            }
        }
        if let Some(reply_to) = &self.reply_to {
            message = message.reply_to(address(reply_to)?.into());
        }

        message
            .message_id(Some(id))
            .raw_header(header("Auto-Submitted", "auto-generated"))
            .header(ContentType::TEXT_PLAIN)
            .header(ContentTransferEncoding::Base64)
            .body(self.text.clone().into_bytes())
            .map_err(io::Error::other)
    }
}

fn address(text: &str) -> io::Result<Address> {
    text.parse()
        .map_err(|_| io::Error::other(format!("{text} is not a valid address")))
}

fn header(name: &'static str, value: &str) -> HeaderValue {
    HeaderValue::new(HeaderName::new_from_ascii_str(name), value.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_stays_text() {
        for (subject, expected) in [
            ("a\r\nBcc: b@y", r"a\u{d}\u{a}Bcc: b@y"),
            ("=?utf-8?q?=0A?=", "= ?utf-8?q?=0A?="),
            ("東", "=?utf-8?b?5p2x?="),
        ] {
            let mail = Mail::new(subject.to_owned(), String::new());
            let message = mail.addressed("root@localhost", "a.b+c@x").unwrap();
            let text = String::from_utf8(message.formatted()).unwrap();
            let head = format!("To: a.b+c@x\r\nSubject: {expected}\r\nFrom: ");
            assert!(text.starts_with(&head), "{text}");
        }
    }
}
