//! The agenda: what each channel shows of the status. Only this file hides, merges or ranks.
//!
//! | Channel | Gets | Because |
//! | --- | --- | --- |
//! | `attention`, and its gauge | [tasks and alarms](Agenda::attention) | somebody has to act |
//! | the terminal, *Today* | [those and information](Agenda::lists), each fact once | people read them whole |
//! | mail | [news](Agenda::news), outages and overdue stops, and all [alerts](Agenda::attention) for operators | members' mail names no machine or token |
//! | the feed | [the listed notices and outages](Agenda::for_feed) | its readers may be outside this installation |
//! | the webhook | [those, and the hidden ones](Agenda::for_webhook) | programs rely on early notices |

use super::overdue::has_lasted;
use super::{Alert, Cause, ExpiringToken, Interruption, Status};
use althing::internal::records::Finding;
use althing::{GrantId, Timestamp};
use althing_views::model::notices::{Notice, Topic};
use althing_views::model::sections::{List, Section, Urgency, lists};
use althing_views::status::SharedAgenda;

#[derive(Clone, Copy)]
pub struct AgendaItem<'a> {
    pub alert: Alert<'a>,
    pub urgency: Urgency,
    /// Whether another alert says the same, and more. Programs still get both.
    pub is_repeat: bool,
}

pub struct Agenda<'a> {
    status: &'a Status<'a>,
    items: Vec<AgendaItem<'a>>,
}

impl Status<'_> {
    pub fn agenda(&self) -> Agenda<'_> {
        let items = self.alerts().into_iter().map(|alert| AgendaItem {
            alert,
            urgency: urgency(alert, self.situation.state.at),
            is_repeat: self.repeats(alert),
        });
        Agenda {
            status: self,
            items: items.collect(),
        }
    }

    fn repeats(&self, alert: Alert<'_>) -> bool {
        let endings = &self.own.endings;
        let outages = &self.own.outages;
        match alert {
            Alert::ExpiringToken(token) => has_token(endings, token),
            Alert::WaitingWrapper(wrapper) => wrapper
                .ended_grant
                .is_some_and(|ended| has_grant(outages, ended.grant)),
            Alert::Notice(notice) => match notice.topic {
                Topic::Expiring => has_grant(endings, notice.proposal_id),
                Topic::Expired | Topic::Orphaned => has_grant(outages, notice.proposal_id),
                // A pending stop has ballots that the ledger lacks, so the ledger's tally would mislead.
                Topic::Vote => {
                    let vote = self.situation.state.proposals.get(notice.proposal_id);
                    vote.is_some_and(|vote| self.is_outdated(vote))
                }
                _ => false,
            },
            _ => false,
        }
    }
}

impl<'a> Agenda<'a> {
    pub(super) fn retain(&mut self, is_kept: impl Fn(Alert<'a>) -> bool) {
        self.items.retain(|item| is_kept(item.alert));
    }

    /// What somebody has to act on.
    pub fn attention(&self) -> impl Iterator<Item = AgendaItem<'a>> {
        let items = self.items.iter().copied();
        items.filter(|item| item.urgency >= Urgency::Task && is_listed(item.alert))
    }

    pub fn needs_attention(&self) -> bool {
        self.attention().next().is_some()
    }

    /// What a screen shows its reader.
    pub fn lists(&self) -> Vec<List<AgendaItem<'a>>> {
        // An outage elsewhere is not mailed, so only a screen can do without the notice of its grant.
        let is_down_elsewhere = |alert| match alert {
            Alert::Notice(notice) if matches!(notice.topic, Topic::Expired | Topic::Orphaned) => {
                has_grant(&self.status.outages_elsewhere, notice.proposal_id)
            }
            _ => false,
        };
        let shown = self.items.iter().filter(|item| {
            !item.is_repeat && is_listed(item.alert) && !is_down_elsewhere(item.alert)
        });
        lists(shown.map(|item| (self.section(item.alert), *item)))
    }

    pub fn section(&self, alert: Alert<'_>) -> Section {
        match alert {
            Alert::Notice(notice) => notice.section(self.status.member),
            Alert::PendingStop(stop) if stop.is_in_force() => Section::Stops,
            Alert::StillRunning(_) => Section::Stops,
            Alert::Conflict(_) => Section::Conflicts,
            Alert::Unauthorized(_) => Section::Unauthorized,
            Alert::Unjudged(_) => Section::Unjudged,
            Alert::AroundStop(_) => Section::AroundStops,
            Alert::RecordGap(Finding::NotAnchored { .. }) => Section::Upkeep,
            _ => Section::Attention,
        }
    }

    /// The notices that are worth a mail, each with whether an operator's alert repeats it.
    pub fn news(&self) -> impl Iterator<Item = (&'a Notice, bool)> {
        self.notices().filter_map(|(notice, is_repeat)| {
            let is_news = notice.urgency > Urgency::Hidden && !is_leftover(notice);
            // A pending stop is not mailed, so its vote has to be.
            is_news.then_some((notice, is_repeat && notice.topic.is_about_grant()))
        })
    }

    /// The notices in JSON. A program takes `vote_open` as a request to vote, which a revocation from before a lift is not.
    pub fn for_programs(&self) -> impl Iterator<Item = &'a Notice> {
        let notices = self.notices().map(|(notice, _)| notice);
        notices.filter(|notice| !is_leftover(notice))
    }

    pub fn for_webhook(&self) -> Vec<Notice> {
        self.for_programs().cloned().chain(self.outages()).collect()
    }

    pub fn for_feed(&self) -> SharedAgenda {
        let notices = self.notices().map(|(notice, _)| notice);
        let listed = notices.filter(|notice| notice.is_listed());
        SharedAgenda {
            reader: self.status.member,
            notices: self.outages().chain(listed.cloned()).collect(),
            conflicts: self.status.conflicts.clone(),
            unauthorized: self.status.own.unauthorized.clone(),
        }
    }

    fn notices(&self) -> impl Iterator<Item = (&'a Notice, bool)> {
        self.items.iter().filter_map(|item| match item.alert {
            Alert::Notice(notice) => Some((notice, item.is_repeat)),
            _ => None,
        })
    }

    /// The outages, without their machines and tokens.
    fn outages(&self) -> impl Iterator<Item = Notice> {
        self.lasting_outages()
            .map(|work| work.notice(&self.status.situation.state))
    }

    /// A model is down for a moment at every switch of versions, which is no news.
    pub fn lasting_outages(&self) -> impl Iterator<Item = &'a Interruption> {
        let now = self.status.situation.state.at;
        self.items.iter().filter_map(move |item| match item.alert {
            Alert::Outage(work) if has_lasted(work.at, now) => Some(work),
            _ => None,
        })
    }
}

fn urgency(alert: Alert<'_>, now: Timestamp) -> Urgency {
    match alert {
        Alert::Notice(notice) => notice.urgency,
        Alert::Outage(_)
        | Alert::RefusedToken(_)
        | Alert::Tokenless(_)
        | Alert::UnreadableTokens(_)
        | Alert::NotSwitchedOff(_) => Urgency::Alarm,
        _ if alert.overdue_stop(now).is_some() => Urgency::Alarm,
        Alert::AroundStop(finding) if finding.is_routine() => Urgency::Information,
        _ => Urgency::Task,
    }
}

fn is_listed(alert: Alert<'_>) -> bool {
    match alert {
        Alert::Notice(notice) => notice.is_listed(),
        _ => true,
    }
}

fn is_leftover(notice: &Notice) -> bool {
    matches!(
        notice.section(None),
        Section::LeftByLift | Section::Outvoted
    )
}

fn is_about(work: &Interruption, grant: GrantId) -> bool {
    matches!(&work.cause, Cause::Grant(ended) if work.grant == grant || ended.grant == grant)
}

fn has_grant(all: &[Interruption], grant: GrantId) -> bool {
    all.iter().any(|work| is_about(work, grant))
}

pub(super) fn has_token(all: &[Interruption], token: &ExpiringToken) -> bool {
    all.iter()
        .any(|work| matches!(&work.cause, Cause::Token(own) if own.id == token.id))
}
