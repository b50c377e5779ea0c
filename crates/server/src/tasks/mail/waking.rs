//! The mail about stops that wait for a member. [`tasks::waking`](crate::tasks::waking) says when it is sent.

use super::letter::{Letter, Rank};
use super::message::Mail;
use super::{MailSettings, Subscribers, or_none};
use crate::PublicUrl;
use crate::service::Service;
use crate::tasks::health;
use crate::tasks::waking::Recipient;
use crate::tasks::waking::{Page, PageKind};
use althing::State;
use althing::internal::offers::OpenStop;
use althing_app::situation::Situation;
use althing_views::model::notices::Notice;
use althing_views::model::stop_in_force::stop_in_force;
use althing_views::text::escaped;
use althing_views::wording::headline::Headline;
use althing_views::wording::names::Names;
use althing_views::wording::words::moment;

const REPEATS: &str =
    "This mail is repeated for an hour, unless you sign the stop or object to it.\n";

impl MailSettings {
    /// The listed addresses, for the server's own member, and the address that each member has entered.
    pub(in crate::tasks) fn recipients_to_wake(
        &self,
        service: &Service,
        state: &State,
    ) -> Vec<Recipient> {
        let mut recipients = Vec::new();
        if let Some(member) = service.own_member(state) {
            for address in self.addresses() {
                let address = address.to_owned();
                recipients.push(Recipient { member, address });
            }
        }
        for (member, subscriber) in or_none(Subscribers::at(&service.dir).all()) {
            let address = subscriber.address;
            let is_listed =
                |it: &Recipient| it.member == member && it.address.eq_ignore_ascii_case(&address);
            if state.members.present(member).is_some() && !recipients.iter().any(is_listed) {
                recipients.push(Recipient { member, address });
            }
        }
        recipients
    }

    /// The mail for a page, with a notice for each of its stops. `None` if the ordinary mail says it all.
    pub(in crate::tasks) fn waking_mail(
        service: &Service,
        situation: &Situation<'_>,
        page: &Page,
        notices: &[Notice],
    ) -> Option<Mail> {
        let mut letter = Letter::default();
        for (stop, notice) in page.stops.iter().zip(notices) {
            let text = describe(&service.url, notice);
            let heading = notice.topic.heading();
            if page.kind != PageKind::Last {
                letter.add(
                    Rank::Urgent,
                    heading,
                    headline(&situation.names, stop),
                    text,
                );
            } else if !is_in_ordinary_mail(stop, situation) {
                letter.add(Rank::Ordinary, heading, notice.headline.clone(), text);
            }
        }
        if letter.is_empty() {
            return None;
        }

        let mut mail = Mail::new(letter.subject(situation.state.name.as_str()), letter.text());
        mail.identity.clone_from(&page.id);
        mail.is_urgent = letter.is_urgent();
        if page.kind == PageKind::First {
            mail.text += REPEATS;
        }
        Some(mail)
    }
}

/// Returns whether the ledger shows how a stop has ended, and the mail about its decisions is not held back.
fn is_in_ordinary_mail(stop: &OpenStop, situation: &Situation<'_>) -> bool {
    let state = &situation.state;
    let is_decided = stop.parts.last().is_some_and(|part| {
        let vote = state.proposals.get(part.vote);
        let passed = stop_in_force(state, &part.action);
        vote.is_some_and(|vote| vote.ended.is_some())
            || passed.is_some_and(|vote| vote.content.action.kind() == part.action.kind())
    });
    is_decided && health::is_current(situation.authorizer)
}

/// An open stop in a subject line.
pub(super) fn headline(names: &Names<'_>, stop: &OpenStop) -> Headline {
    let doing = if stop.is_freeze_only() {
        "freezing"
    } else {
        "stopping"
    };
    format!("vote on {doing} {}", names.target(&stop.target)).into()
}

pub(super) fn describe(url: &PublicUrl, notice: &Notice) -> String {
    let opening = format!(
        "{} ({}: {}).",
        notice.headline,
        if notice.stop.is_some() {
            "the vote closes"
        } else {
            notice.label
        },
        moment(notice.at)
    );
    let mut text = format!("{}\n{}\n", escaped(&opening), escaped(&notice.detail));
    if let Some(link) = url.of(&notice.link()) {
        text += &format!("{link}\n");
    }
    text
}
