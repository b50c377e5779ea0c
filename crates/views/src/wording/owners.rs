//! What the owner of a use is told, and what the board is told to ask of the owner.
//!
//! An owner is not a member, so nothing that goes to one names another use or links to the board's pages.

use super::consequences::prevailing_reason;
use super::effect::{Verb, verb_of_approval};
pub use super::endings::unenforced;
use super::mail_subjects;
use super::names::Names;
use super::version_label::VersionLabel;
use super::versions::revoked_version;
use super::words::{self, moment};
use crate::SettledState;
use crate::model::abstention::brief_for_owner;
use crate::model::conditions::has_conditions;
use crate::model::defeat::{attempts, correction, correction_deadline, deciding_attempt};
use crate::model::facts::{CONDITIONS, SystemFacts};
use crate::model::inventory::SystemStatus;
use crate::model::notices::{NEWS, Notice, Topic};
use crate::model::outcome::Outcome;
use crate::model::review::newest_live;
use crate::model::standing::end_of;
use crate::model::switch_off::{Ending, StoppedUse, passed_stops};
use crate::model::system_uses::Use;
use crate::model::timeline::system_of;
use crate::model::versions::Version;
use crate::text::plural;
use althing::authorization::VoteBrief;
use althing::internal::guards::gives_way;
use althing::internal::renewal::last_renewal;
use althing::rules::state::ProposalState;
use althing::{Action, Decision, Grant, GrantId, ProposalStatus, Timestamp};

pub(crate) const OWNER_UNTOLD: &str = " The owner was not told by mail.";

const SWITCH_OFF: &str = "Make sure that it is switched off, and tell the board when it is.";

const SHOWN_APPROVALS: usize = 5;

const QUESTION_MARKS: [char; 3] = ['?', '？', '؟'];

/// Whether a member's reason asks for an answer.
pub(crate) fn is_question(decision: Decision, reason: &str) -> bool {
    reason.contains(QUESTION_MARKS) || decision != Decision::Approve && !reason.trim().is_empty()
}

/// One thing to tell an owner.
pub struct OwnerNews {
    /// Identifies this item, so that it is sent only once.
    pub key: String,
    /// The use and the news, for a mail's subject.
    pub headline: String,
    pub heading: &'static str,
    pub text: String,
    pub is_stop: bool,
    pub is_review_due: bool,
}

/// The owner's view of a use, starting from one proposal.
pub struct Ownership<'a> {
    state: &'a SettledState<'a>,
    names: &'a Names<'a>,
    /// The proposal that the owner's link or address belongs to.
    first: &'a ProposalState,
    /// The vote that decides it, which is another if the board has proposed it again.
    request: &'a ProposalState,
    pub name: String,
    /// The use, once it is approved and for as long as it names this owner.
    owned: Option<Use>,
}

impl<'a> Ownership<'a> {
    pub fn of(state: &'a SettledState<'a>, names: &'a Names<'a>, first: &'a ProposalState) -> Self {
        let request = deciding_attempt(state, names, first);
        let owned = names
            .use_of_grant(request.id)
            .filter(|found| found.keeps_owner_since(state, request.id));
        let name = match &owned {
            Some(found) => found.name().to_owned(),
            None => SystemFacts::of(&request.content.parameters).name,
        };
        Self {
            state,
            names,
            first,
            request,
            name,
            owned,
        }
    }

    /// What became of the request, and where its use stands now.
    pub fn outcome(&self) -> String {
        self.outcome_after(self.request)
    }

    /// The version that the request has had approved, if it names one.
    pub fn requested_version(&self) -> Option<String> {
        self.stated_version(self.request.id)
    }

    fn stated_version(&self, id: GrantId) -> Option<String> {
        let grant = self.state.grants.get(id)?;
        Version::of(&grant.terms.scope)
            .is_stated()
            .then(|| self.label(grant).to_string())
    }

    /// Where the approval from `vote` stands, or else the whole use.
    fn outcome_after(&self, vote: &ProposalState) -> String {
        let Some(owned) = &self.owned else {
            return match Outcome::of(self.request) {
                Outcome::Passed => "It was approved, and the board has since named another owner. No more mail is sent about it.".to_owned(),
                _ => self.decision(self.request),
            };
        };

        let own = last_renewal(self.state, vote.id);
        let live = owned.approvals(self.state, self.state.at);
        if live.contains(&own) {
            return self.describe(owned, &[own]);
        }
        let others = self.describe(owned, &live);
        match self.stated_version(own) {
            Some(version) if !live.is_empty() => {
                format!("The approval for {version} has ended. {others}")
            }
            _ => others,
        }
    }

    /// Everything that the use may run now. No single approval can stand for it.
    fn all_approvals(&self, owned: &Use) -> String {
        self.describe(owned, &owned.approvals(self.state, self.state.at))
    }

    /// Lists those of `ids` that are in force, the newest first, or says why there is none.
    fn describe(&self, owned: &Use, ids: &[GrantId]) -> String {
        let name = &self.name;
        let is_in_force = |id: &&GrantId| {
            matches!(
                self.status(**id),
                Some(SystemStatus::Approved | SystemStatus::Scheduled)
            )
        };
        let grants = Vec::from_iter(
            ids.iter()
                .rev()
                .filter(is_in_force)
                .filter_map(|id| self.state.grants.get(*id)),
        );
        if grants.is_empty() {
            return match ids
                .last()
                .or(owned.grants.last())
                .and_then(|id| self.status(*id))
            {
                Some(status) => format!(
                    "{name} was approved, but may not be used now: it is {}.",
                    status.name()
                ),
                None => self.decision(self.request),
            };
        }

        let mut terms = Vec::from_iter(
            grants
                .iter()
                .take(SHOWN_APPROVALS)
                .map(|grant| self.terms(owned, grant)),
        );
        if let older @ 1.. = grants.len() - terms.len() {
            terms.push(format!("under {}", plural(older, "older approval")));
        }
        let mut text = format!("{name} is approved {}.", terms.join("; and "));
        if has_conditions(&owned.facts.conditions) {
            text += &format!(" {CONDITIONS}: {}", owned.facts.conditions);
        }
        text
    }

    fn current_grant(&self, owned: &Use) -> Option<GrantId> {
        newest_live(self.state, owned, self.state.at).or(owned.grants.last().copied())
    }

    /// The status of the use, or of the request if it has no approval or its version was revoked.
    /// `None` once the use has another owner.
    pub fn standing(&self) -> Option<SystemStatus> {
        if let Some(owned) = &self.owned {
            let own = last_renewal(self.state, self.request.id);
            let is_revoked =
                self.stated_version(own).is_some() && self.state.grants.revoked_by(own).is_some();
            return self.status(if is_revoked {
                own
            } else {
                self.current_grant(owned)?
            });
        }
        match Outcome::of(self.request) {
            Outcome::Passed => None,
            Outcome::Open => Some(SystemStatus::Pending),
            Outcome::Rejected => Some(SystemStatus::Rejected),
            Outcome::Withdrawn => Some(SystemStatus::Withdrawn),
            Outcome::Lapsed | Outcome::Failed | Outcome::Superseded => Some(SystemStatus::Lapsed),
        }
    }

    /// The members' questions and objections, and the winning side's reason, each with its author.
    pub(crate) fn comments(&self) -> Vec<(String, String)> {
        let vote = brief_for_owner(self.request);
        let is_decided = matches!(
            Outcome::of(self.request),
            Outcome::Passed | Outcome::Rejected
        );
        let prevailing = if is_decided {
            prevailing_reason(self.names, &vote)
        } else {
            None
        };

        let mut found = Vec::new();
        for comment in &vote.comments {
            let reason = comment.reason.as_str();
            if is_question(comment.decision, reason) || prevailing == Some(reason) {
                found.push((
                    self.names.voter(vote.proposal, comment.member),
                    reason.to_owned(),
                ));
            }
        }
        found
    }

    /// How to reply to the members' comments, for as long as that can change the vote.
    pub(crate) fn how_to_answer(&self) -> Option<String> {
        self.way_to_answer(self.request, "the member who wrote")
    }

    fn way_to_answer(&self, vote: &ProposalState, author: &str) -> Option<String> {
        if vote.ended.is_some() {
            return None;
        }
        let contact = self.names.person(vote.content.proposer);
        if gives_way(self.state, vote) {
            let is_latest = deciding_attempt(self.state, self.names, vote).id == vote.id;
            return is_latest.then(|| format!(
                "The proposal can't pass as it is. If you sent it through a request link, correct it there and send it again. Otherwise, ask {contact} to propose a corrected version."
            ));
        }
        let whom = if contact == author {
            format!("{contact},")
        } else {
            format!("{author}, or to {contact},")
        };
        Some(format!(
            "Send your answer to {whom} who put it to the board. The vote closes on {} at the latest.",
            moment(vote.deadline)
        ))
    }

    fn status(&self, id: GrantId) -> Option<SystemStatus> {
        self.state
            .standings()
            .grant(id, self.state.at)
            .as_ref()
            .map(SystemStatus::from)
    }

    fn terms(&self, owned: &Use, grant: &Grant) -> String {
        let mut text =
            words::labelled_extent(&self.label(grant), has_conditions(&owned.facts.conditions));
        text.extend(
            grant
                .terms
                .not_before
                .map(|start| format!(", from {}", moment(start))),
        );
        match end_of(self.state, grant) {
            Some(end) => format!("{text}, until {}", moment(end)),
            None => text + ", with no end date",
        }
    }

    /// A grant's label. An owner must not read a title that comes from another use's proposal.
    fn label(&self, grant: &Grant) -> VersionLabel {
        let label = self.names.label(&grant.terms);
        let introduction = self.names.version_index().introduction(&grant.terms);
        match introduction.zip(self.owned.as_ref()) {
            Some((vote, owned)) if owned.grants.contains(&vote.id) => label,
            _ => label.without_name(),
        }
    }

    fn decision(&self, vote: &ProposalState) -> String {
        let terms = vote.content.action.grants();
        let what = match terms.map(|(_, terms)| verb_of_approval(self.state, vote, terms)) {
            Some(Verb::Approve) => "the proposal to approve",
            Some(Verb::Renew) => "the renewal of",
            Some(Verb::Continue) => "the review of",
            Some(Verb::Limit) => "a limit on",
            _ => "a change to",
        };
        let name = &self.name;
        match Outcome::of(vote) {
            Outcome::Open => format!(
                "The board is voting on {what} {name}. The vote ends on {}.",
                moment(vote.deadline)
            ),
            Outcome::Passed => format!("The board has accepted {what} {name}."),
            Outcome::Rejected => format!("The board has rejected {what} {name}."),
            Outcome::Lapsed => {
                format!("Too few members voted for {what} {name}, so it has lapsed.")
            }
            _ => format!("The vote on {what} {name} has ended without effect."),
        }
    }

    /// Everything to tell the owner: the votes and stops of the use, and those of the group's `notices` that are about it.
    pub fn news(&self, notices: &[Notice]) -> Vec<OwnerNews> {
        let Some(owned) = &self.owned else {
            return self.of_request();
        };
        let approved_at = self.request.ended.as_ref().map(|end| end.at);
        let mut news = Vec::new();
        for vote in passed_stops(self.state, Some(&owned.subject)) {
            let stopped = StoppedUse::all(self.state, self.names, vote, Some(&owned.subject));
            let own = stopped
                .iter()
                .find(|stop| stop.stopped.id == owned.id && Some(stop.decided_at) >= approved_at);
            news.extend(own.map(|stop| self.of_stop(owned, stop, vote)));
        }
        news.extend(self.of_freeze_end(owned));
        news.extend(self.of_parent(owned));
        news.extend(self.of_block(owned));

        for vote in self.state.proposals.about(owned.subject.as_str()) {
            let replaces_own = vote.content.action.grants().is_some_and(|(_, terms)| {
                terms.replaces.iter().any(|id| owned.grants.contains(id))
            });
            if vote.entry >= self.request.entry && (replaces_own || owned.grants.contains(&vote.id))
            {
                news.extend(self.of_decision(vote));
                news.extend(self.of_comments(vote));
            }
        }
        let own_notices = notices
            .iter()
            .filter(|notice| owned.grants.contains(&notice.proposal_id));
        news.extend(own_notices.filter_map(|notice| self.of_notice(notice)));
        news
    }

    /// The news of a use that has no approval.
    fn of_request(&self) -> Vec<OwnerNews> {
        let request = self.first;
        let subject = system_of(&request.content.action);
        let endings = subject.map(|it| StoppedUse::unapproved(self.state, self.names, Some(it)));
        let own = endings.into_iter().flatten();
        let mut own =
            own.filter(|stop| stop.is_in_force && stop.votes().any(|id| id == request.id));

        // An ending from before this request was already reported with the earlier request.
        let ending = own.next().and_then(|stop| {
            let vote = self.state.proposals.get(stop.decision)?;
            (vote.entry >= request.entry).then(|| self.of_refusal(&stop, vote))
        });
        let has_ending = ending.is_some();
        let mut news = Vec::from_iter(ending);
        for vote in attempts(self.state, self.names, request) {
            if !has_ending {
                news.extend(self.of_decision(vote));
            }
            news.extend(self.of_comments(vote));
        }
        news
    }

    /// The news that a use which was already running did not get an approval.
    fn of_refusal(&self, stop: &StoppedUse, vote: &ProposalState) -> OwnerNews {
        let name = &self.name;
        let at = moment(stop.decided_at);
        let mut text = match stop.cause {
            Ending::Rejection => format!("The board rejected {name} on {at}."),
            Ending::Withdrawal => format!("The proposal to approve {name} was withdrawn on {at}."),
            _ => format!("Too few members voted to approve {name}, so its vote lapsed on {at}."),
        };

        let brief = brief_for_owner(vote);
        let mut reasons = brief.objections().map(|it| it.reason.as_str());
        if let Some(reason) = reasons.find(|reason| !reason.trim().is_empty()) {
            text += &format!(" The reason given: “{reason}”");
        }
        text += &format!(" It is listed as in use, but has no approval. {SWITCH_OFF}");
        self.must_stop(stop, "Not approved", text)
    }

    /// The news that a delegation recently ended with its parent. No vote or notice about the use itself reports that.
    fn of_parent(&self, owned: &Use) -> Option<OwnerNews> {
        self.state.grants.get(*owned.grants.last()?)?.parent?;
        let endings = StoppedUse::expired(self.state, self.names, Some(&owned.subject));
        let stop = endings.iter().find(|stop| stop.is_of(owned))?;
        let is_own_end = self.state.grants.get(stop.decision)?.expires_at == Some(stop.decided_at);
        if is_own_end || !self.is_recent(stop.decided_at) {
            return None;
        }

        let text = format!(
            "The approval of {} ended on {}, with the approval that it was delegated from. {SWITCH_OFF}",
            self.name,
            moment(stop.decided_at)
        );
        Some(self.must_stop(stop, "The approval has ended", text))
    }

    fn must_stop(&self, stop: &StoppedUse, heading: &'static str, text: String) -> OwnerNews {
        OwnerNews {
            key: format!("stop:{}", stop.decision),
            headline: format!("{} must stop", self.name),
            heading,
            text,
            is_stop: true,
            is_review_due: false,
        }
    }

    fn is_recent(&self, at: Timestamp) -> bool {
        at <= self.state.at && self.state.at < at.saturating_add(NEWS)
    }

    fn of_decision(&self, vote: &ProposalState) -> Option<OwnerNews> {
        vote.ended.as_ref()?;
        // Don't report a lost vote whose corrected version has passed. The owner is told about that version instead.
        if correction(self.state, self.names, vote).is_some() {
            return None;
        }
        let mut text = self.decision(vote);
        if vote.status != ProposalStatus::Passed
            && let Some(deadline) = correction_deadline(self.names, vote).map(moment)
        {
            text += &format!(" The vote on its correction is still open, until {deadline}.");
        }
        if self.owned.is_some() {
            text += &format!(" {}", self.outcome_after(vote));
        }
        Some(OwnerNews {
            key: format!("decided:{}", vote.id),
            headline: mail_subjects::decision(self.state, vote, &self.name),
            heading: "The decision",
            text,
            is_stop: false,
            is_review_due: false,
        })
    }

    fn of_comments(&self, vote: &ProposalState) -> Vec<OwnerNews> {
        let mut news = Vec::new();
        let name = &self.name;
        for comment in brief_for_owner(vote).comments {
            let reason = comment.reason.as_str();
            if is_question(comment.decision, reason) {
                let member = self.names.voter(vote.id, comment.member);
                let (headline, says) = match comment.decision {
                    Decision::Reject => (format!("An objection to {name}"), "objects to"),
                    _ => (format!("A question about {name}"), "asks about"),
                };

                let mut text = format!("{member} {says} {name}: “{reason}”");
                if let Some(answer) = self.way_to_answer(vote, &member) {
                    text += &format!(" {answer}");
                }

                news.push(OwnerNews {
                    key: format!(
                        "question:{} {} {}",
                        vote.id,
                        comment.member,
                        althing::Digest::of(reason.as_bytes()).short()
                    ),
                    headline,
                    heading: "Questions and objections",
                    text,
                    is_stop: false,
                    is_review_due: false,
                });
            }
        }
        news
    }

    fn of_stop(&self, owned: &Use, stop: &StoppedUse, vote: &ProposalState) -> OwnerNews {
        let verb = if stop.cause == Ending::Freeze {
            "froze"
        } else {
            "revoked an approval of"
        };
        let mut text = format!(
            "The board {verb} {} on {}.",
            self.name,
            moment(stop.decided_at)
        );
        let revoked = revoked_version(self.state, &vote.content.action);
        let vote = VoteBrief::of(vote);
        text += &match prevailing_reason(self.names, &vote) {
            Some(reason) => format!(" The reason given: “{reason}”"),
            None => format!(
                " The proposal is titled “{}”, and gives no other reason.",
                vote.title
            ),
        };

        // The end of a freeze is irrelevant to a use that has lost its approval since.
        let is_moot =
            stop.cause == Ending::Freeze && newest_live(self.state, owned, self.state.at).is_none();
        let heading = "The board has decided on a stop";
        if let Some((_, revoked)) = revoked
            && !stop.is_in_force
        {
            let mut approvals = owned
                .approvals(self.state, self.state.at)
                .into_iter()
                .filter_map(|id| self.state.grants.get(id));
            if !approvals.any(|other| other.terms.scope == revoked.terms.scope) {
                text += &format!(
                    " That concerns only this version: {}. {SWITCH_OFF}",
                    self.label(revoked)
                );
                return OwnerNews {
                    headline: format!("One version of {} must stop", self.name),
                    ..self.must_stop(stop, heading, text)
                };
            }
        }
        if !stop.is_in_force || is_moot {
            return OwnerNews {
                key: format!("stop:{}", stop.decision),
                headline: format!("The board {verb} {}", self.name),
                heading,
                text: format!("{text} {}", self.all_approvals(owned)),
                is_stop: false,
                is_review_due: false,
            };
        }

        let mut freezes = self.state.grants.freezes(self.state.at);
        if let Some((_, freeze)) = freezes.find(|(_, freeze)| freeze.by == stop.decision) {
            text += &format!(" The freeze lasts until {}.", moment(freeze.until));
        }
        text += &format!(
            " {SWITCH_OFF} The decision itself stops only software that is connected to Althing."
        );
        self.must_stop(stop, heading, text)
    }

    /// The news that the last freeze recently ran out or was lifted, if this use may run again.
    fn of_freeze_end(&self, owned: &Use) -> Option<OwnerNews> {
        let state = self.state;
        let stops = passed_stops(state, Some(&owned.subject)).into_iter();
        let freezes = stops.filter_map(|stop| {
            let mut imposed = state.grants.freezes(stop.ended.as_ref()?.at);
            imposed.find(|(_, freeze)| freeze.by == stop.id)
        });
        let (target, freeze) = freezes.max_by_key(|(_, freeze)| freeze.until)?;

        let was_approved = self.request.ended.as_ref()?.at <= freeze.until;
        let may_run = self.status(self.current_grant(owned)?)? == SystemStatus::Approved;
        if !was_approved || !may_run || !self.is_recent(freeze.until) {
            return None;
        }

        let name = &self.name;
        let at = moment(freeze.until);
        let lift = state.proposals.about_target(target).find(|vote| {
            matches!(vote.content.action, Action::LiftFreeze { .. })
                && vote.status == ProposalStatus::Passed
                && vote.ended.as_ref().map(|end| end.at) == Some(freeze.until)
        });
        let (key, text) = match lift {
            Some(lift) => (
                format!("lift:{}", lift.id),
                format!("The board lifted a freeze of {name} on {at}."),
            ),
            None => (
                format!("unfrozen:{}", freeze.by),
                format!("The freeze of {name} ran out on {at}."),
            ),
        };

        let except = match self.recently_revoked(owned).join("; or ").as_str() {
            "" => String::new(),
            revoked => format!(", but not what the board has revoked: {revoked}"),
        };
        Some(OwnerNews {
            key,
            headline: format!("{name} may run again"),
            heading: Topic::FreezeEnded.heading(),
            text: format!(
                "{text} You may switch it on again{except}. {}",
                self.all_approvals(owned)
            ),
            is_stop: false,
            is_review_due: false,
        })
    }

    /// The use's versions that were recently revoked, and have not been approved again.
    fn recently_revoked(&self, owned: &Use) -> Vec<String> {
        let state = self.state;
        let Some(first) = state.grants.get(owned.id) else {
            return Vec::new();
        };
        let versions = self
            .names
            .versions(&state.standings(), first.kind, &owned.subject, state.at)
            .of_use(owned);
        versions
            .rows
            .iter()
            .filter(|row| {
                state.grants.revoked_by(row.id).is_some()
                    && row.ended_at().is_some_and(|at| self.is_recent(at))
            })
            .filter_map(|row| self.stated_version(row.id))
            .collect()
    }

    fn of_block(&self, owned: &Use) -> Option<OwnerNews> {
        let grant = newest_live(self.state, owned, self.state.at)?;
        (self.status(grant)? == SystemStatus::Blocked).then(|| OwnerNews {
            key: "blocked".to_owned(),
            headline: format!("{} must stop", self.name),
            heading: "Blocked",
            text: format!("The operator of the board's server has blocked {}. That stops only software that is connected to this server.", self.name),
            is_stop: true,
is_review_due: false,
        })
    }

    fn of_notice(&self, notice: &Notice) -> Option<OwnerNews> {
        let name = &self.name;
        let at = moment(notice.at);
        let day = words::day(notice.at);

        let version = self
            .stated_version(notice.proposal_id)
            .map_or_else(String::new, |version| {
                format!(" It is the one for {version}.")
            });

        let (headline, text) = match notice.topic {
            Topic::Expiring => (
                format!("An approval of {name} ends on {day}"),
                format!(
                    "An approval of {name} ends on {at}.{version} If you still need it, ask the board to renew it."
                ),
            ),
            Topic::Expired => (
                format!("An approval of {name} has ended"),
                format!(
                    "An approval of {name} ended on {at}.{version} Switch off what it allowed, and tell the board when it is off. If you still need it, ask the board to renew it."
                ),
            ),
            Topic::ReviewDue => (
                format!("{name} is due for review"),
                if notice.is_overdue {
                    format!("The board's review of {name} was due on {day}.")
                } else {
                    format!("The board's review of {name} is due on {day}.")
                },
            ),
            _ => return None,
        };

        Some(OwnerNews {
            key: notice.key.clone(),
            headline,
            heading: notice.topic.heading(),
            text,
            is_stop: false,
            is_review_due: notice.topic == Topic::ReviewDue,
        })
    }
}
