//! An interruption as pages and members' emails show it: with links, and without machines, tokens or commands.

use super::{Cause, Interruption};
use althing_views::SettledState;
use althing_views::model::notices::{Notice, RemedyPage};
use althing_views::model::renewal_step::RenewalStep;
use althing_views::model::sections::Urgency;
use althing_views::model::versions::Version;
use althing_views::wording::answers::how_it_ended;
use althing_views::wording::names::Names;
use althing_views::wording::shared_use;
use althing_views::wording::words::{day, moment};

impl Interruption {
    pub fn outage_for_members(&self, state: &SettledState<'_>, names: &Names<'_>) -> Notice {
        let detail = match &self.cause {
            Cause::Grant(_) if self.may_start => {
                "It is approved again, so ask its operator to start it.".to_owned()
            }
            Cause::Grant(ended) => {
                let mut text = format!(
                    "{} {} on {}.",
                    self.approval(),
                    how_it_ended(ended),
                    moment(ended.at)
                );
                if ended.replaced_by.is_some()
                    && let Some(terms) = self.allowed_version(state)
                    && Version::of(&terms.scope).is_stated()
                {
                    text += &format!(" Its operator can switch to {}.", names.label(terms));
                }
                text
            }
            _ => {
                "It has lost its access to this server. An operator has to restore that.".to_owned()
            }
        };
        let mut headline = format!("{} is down", names.grant(self.grant));
        if !self.members.is_empty() {
            headline += &format!(" at {}", shared_use::members(names, &self.members));
        }
        let mut notice = self.with_remedy(state, names, headline, detail);
        notice.urgency = Urgency::Alarm;
        notice
    }

    pub(in crate::status) fn revocation_for_members(&self, names: &Names<'_>) -> String {
        let next = match self.may_start {
            true => "It is approved again, so ask its operator to start it.",
            false => "Nothing has run in its place.",
        };
        format!(
            "{} was in use here, and was revoked on {}. {next}",
            names.labelled(self.grant),
            moment(self.at)
        )
    }

    pub fn ending_for_members(&self, state: &SettledState<'_>, names: &Names<'_>) -> Notice {
        let name = names.grant(self.grant);
        let approval = self.approval();
        let runs = if self.is_running {
            "It runs here.".to_owned()
        } else {
            format!("It last ran here on {}.", day(self.last_seen))
        };
        let at = moment(self.at);

        let headline = match self.cause {
            _ if self.has_successor => format!("{name} loses a version that no longer runs here"),
            Cause::Vote(_) => format!("An open vote would stop {name}"),
            _ => format!("{name} stops on {}", day(self.at)),
        };
        let detail = match self.cause {
            Cause::Vote(_) => format!("{runs} {approval} would be replaced."),
            Cause::Grant(_) => format!("{runs} {approval} expires on {at}."),
            Cause::Token(_) => {
                format!("Its access to this server ends on {at}. An operator has to extend that.")
            }
        };
        self.with_remedy(state, names, headline, detail)
    }

    /// The approval whose end is the cause, as the subject of a sentence.
    fn approval(&self) -> &'static str {
        if self.ended_grant() == self.grant {
            "Its approval"
        } else {
            "The approval that it is delegated from"
        }
    }

    fn with_remedy(
        &self,
        state: &SettledState<'_>,
        names: &Names<'_>,
        headline: String,
        detail: String,
    ) -> Notice {
        let mut notice = Notice::outage(&self.subject, self.grant, self.at, headline, detail);
        let step = match self.cause {
            Cause::Vote(vote) => Some(RenewalStep::OtherVote(vote)),
            Cause::Grant(_) if !self.may_start => RenewalStep::of(state, self.grant, self.now),
            _ => None,
        };
        match step {
            Some(RenewalStep::Vote(vote) | RenewalStep::OtherVote(vote)) => {
                notice.remedies.push(RemedyPage::vote(vote))
            }
            Some(RenewalStep::Renew(id)) => notice.remedies.extend(
                state
                    .grants
                    .get(id)
                    .map(|grant| RemedyPage::renewal(state, names, id, grant)),
            ),
            // A page's form always replaces an approval.
            Some(RenewalStep::SecondGrant(_)) => {
                notice.detail +=
                    " To keep it as it is, an operator has to propose a second approval."
            }
            None => {}
        }
        notice
    }
}
