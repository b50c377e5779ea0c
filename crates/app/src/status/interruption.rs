//! Work that will stop or has stopped without its operator meaning it to, and what to do about that.

mod for_members;

use std::collections::BTreeSet;

use uuid::Uuid;

use crate::situation::Situation;
use althing::internal::ended_grant::EndedGrant;
use althing::internal::renewal::ends_at;
use althing::records::{EventKind, RecordEvent};
use althing::rules::grants::CheckReason;
use althing::storage::LockTimeout;
use althing::{GrantId, GrantTerms, NodeId, ProposalId, Scope, Seconds, State, Subject, Timestamp};
use althing_hosting::NodeError;
use althing_hosting::internal::{
    EnforcementPoints, LeaseToken, Point, Seen, Sighting, Work, unwanted_end,
};
use althing_views::SettledState;
use althing_views::layout::{self, shell_word, time};
use althing_views::model::notices::Notice;
use althing_views::model::versions::Version;
use althing_views::wording::advice::Advice;
use althing_views::wording::answers::how_it_ended;
use althing_views::wording::headline::Headline;
use althing_views::wording::names::Names;
use althing_views::wording::{mail_subjects, shared_use, words};

/// How long before the end of a token or a vote operators are told again.
const LAST_CALL: Seconds = Seconds::days(3);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause {
    /// The expiry, replacement or revocation of its grant, or of a parent.
    Grant(EndedGrant),
    /// An open vote that would replace its grant, or a parent.
    Vote(ProposalId),
    Token(LeaseToken),
}

/// The work under one grant, and what ends or has ended it.
#[derive(Debug, Clone)]
pub struct Interruption {
    pub subject: Subject,
    pub grant: GrantId,
    /// When it stops at the latest, or since when it is down.
    pub at: Timestamp,
    pub cause: Cause,
    /// The members that report it down. Empty for work at this installation.
    pub members: Vec<NodeId>,
    /// True if the alert has to mention that the voters can't see this work.
    pub(super) suggests_sharing: bool,
    pub(super) now: Timestamp,
    pub(super) is_last_call: bool,
    /// True if it is down, but allowed again.
    pub(super) may_start: bool,
    /// True if a wrapper waits to start it again.
    pub(super) has_wrapper: bool,
    /// True if it has ended, and another version runs here with the same limits.
    pub(super) has_successor: bool,
    /// When it last ran, or `now` if it still does.
    last_seen: Timestamp,
    is_running: bool,
    machines: BTreeSet<String>,
    /// Only the start of an id may be shown, because the whole id would let a reader end the lease.
    leases: Vec<Uuid>,
}

impl Interruption {
    pub(super) fn new(
        sighting: &Sighting,
        grant: GrantId,
        at: Timestamp,
        cause: Cause,
        now: Timestamp,
    ) -> Self {
        Self {
            subject: sighting.subject.clone(),
            grant,
            at,
            cause,
            members: Vec::new(),
            suggests_sharing: false,
            now,
            is_last_call: at <= now.saturating_add(LAST_CALL),
            may_start: false,
            has_wrapper: false,
            has_successor: false,
            last_seen: sighting.until,
            is_running: false,
            machines: BTreeSet::new(),
            leases: Vec::new(),
        }
    }

    /// The work under an ended grant that `members` report down.
    pub(super) fn elsewhere(
        state: &SettledState<'_>,
        grant: GrantId,
        members: Vec<NodeId>,
    ) -> Option<Self> {
        let ended = unwanted_end(state, grant)?;
        let sighting = Sighting::new(state, grant, ended.at, Seen::CutOff)?;
        let mut outage = Self::new(&sighting, grant, ended.at, Cause::Grant(ended), state.at);
        outage.members = members;
        Some(outage)
    }

    /// Whether a vote has ended the work, or would.
    pub(super) const fn is_due_to_vote(&self) -> bool {
        match &self.cause {
            Cause::Grant(ended) => ended.replaced_by.is_some(),
            Cause::Vote(_) => true,
            Cause::Token(_) => false,
        }
    }

    pub(super) fn with_lease(mut self, work: &Work) -> Self {
        let lease = &work.lease;
        self.is_running = work.is_running();
        self.leases.push(lease.id);
        // A gate's lease names a client instead.
        if lease.point != Point::Gate {
            self.machines.insert(lease.machine.clone());
        }
        self
    }

    /// Adds it to a list, or merges it if the list has the same grant and cause.
    pub(super) fn add_to(self, list: &mut Vec<Self>) {
        let mut known = list.iter_mut();
        match known.find(|it| it.grant == self.grant && it.cause == self.cause) {
            Some(known) => {
                known.is_running |= self.is_running;
                known.has_wrapper |= self.has_wrapper;
                known.has_successor &= self.has_successor;
                known.last_seen = known.last_seen.max(self.last_seen);
                known.machines.extend(self.machines);
                known.leases.extend(self.leases);
            }
            None => list.push(self),
        }
    }

    /// The grant whose end is the cause, which may be a parent.
    pub(super) const fn ended_grant(&self) -> GrantId {
        match &self.cause {
            Cause::Grant(ended) => ended.grant,
            _ => self.grant,
        }
    }

    /// The cause as a stable name, for metrics and keys.
    pub const fn cause_name(&self) -> &'static str {
        match &self.cause {
            Cause::Grant(ended) if ended.replaced_by.is_none() => "grant-expired",
            Cause::Grant(_) | Cause::Vote(_) => "grant-replaced",
            Cause::Token(token) if token.revoked_at.is_some() => "token-revoked",
            Cause::Token(_) => "token-expired",
        }
    }

    /// "chat (environment=prod, files 7d759b16)"
    fn name(&self, state: &State, limits: fn(&Scope) -> String) -> String {
        let name = layout::name(state, &self.subject);
        match state
            .grants
            .get(self.grant)
            .map(|it| limits(&it.terms.scope))
        {
            Some(limits) if !limits.is_empty() => format!("{name} ({limits})"),
            _ => name,
        }
    }

    /// The system's identifier, with the label of the version.
    fn version(&self, names: &Names<'_>) -> String {
        let name = layout::name(names.state(), &self.subject);
        match names.state().grants.get(self.grant) {
            Some(grant) => names.label(&grant.terms).after(&name),
            None => name,
        }
    }

    fn place(&self) -> String {
        match (self.machines.first(), self.machines.len()) {
            (None, _) => "here".to_owned(),
            (Some(only), 1) => format!("on {only}"),
            (Some(first), count) => format!("on {first} and {} more", count - 1),
        }
    }

    fn whose_grant(&self, ended: &EndedGrant) -> &'static str {
        if ended.grant == self.grant {
            "its grant"
        } else {
            "the grant that it was delegated from"
        }
    }

    pub(super) fn ending_subject(&self, names: &Names<'_>) -> Headline {
        let news = match self.cause {
            Cause::Grant(_) if self.has_successor => format!("expires on {}", words::day(self.at)),
            Cause::Vote(_) => "may stop by a vote".to_owned(),
            _ => format!("stops on {}", words::day(self.at)),
        };
        mail_subjects::of_grant(names, self.grant).ending_with(&news)
    }

    pub fn outage_subject(&self, names: &Names<'_>) -> Headline {
        mail_subjects::of_grant(names, self.grant).ending_with("is down")
    }

    pub(super) fn ending(&self, names: &Names<'_>) -> String {
        let state = names.state();
        let at = time(self.at);
        let end = match &self.cause {
            Cause::Grant(ended) => format!("on {at}, when {} expires", self.whose_grant(ended)),
            Cause::Vote(vote) => format!("if vote {} passes", layout::id(state, *vote)),
            Cause::Token(token) => format!("on {at}, when its token, {}, expires", token.name),
        };
        self.with_switch(self.stops(names, &end), names)
    }

    fn stops(&self, names: &Names<'_>, when: &str) -> String {
        let name = self.version(names);
        if self.is_running {
            return format!("{name} runs {}, and stops {when}.", self.place());
        }
        format!(
            "{name} last ran here on {}, and stops working {when}.",
            time(self.last_seen)
        )
    }

    pub(super) fn outage(&self, names: &Names<'_>) -> String {
        let cause = match &self.cause {
            Cause::Token(token) if token.revoked_at.is_some() => {
                format!("its token, {}, was revoked", token.name)
            }
            Cause::Token(token) => format!("its token, {}, expired", token.name),
            _ => self.ledger_cause(),
        };
        let name = self.version(names);
        let mut sentence = format!(
            "{name} has been down {} since {}, because {cause}.",
            self.place(),
            time(self.at)
        );
        if self.may_start && matches!(self.cause, Cause::Grant(_)) {
            sentence += " It is allowed again, so start it.";
        }
        self.with_switch(sentence, names)
    }

    pub(super) fn revocation(&self, names: &Names<'_>) -> String {
        let sentence = format!(
            "{} was in use here, and the group revoked it on {}.",
            self.version(names),
            time(self.at)
        );
        if self.may_start {
            return sentence + " It is allowed again, so start it.";
        }
        // A grant for only a part of the old limits, such as one for development, may not be meant for this work.
        let has_all_limits = |terms: &&GrantTerms| {
            let old = names.state().grants.get(self.grant);
            old.is_some_and(|old| {
                old.terms
                    .scope
                    .without_version()
                    .is_within(&terms.scope.without_version())
            })
        };
        match self.allowed_version(names.state()).filter(has_all_limits) {
            Some(terms) => format!(
                "{sentence} It can switch to {}.",
                names.terminal_grant(terms)
            ),
            None => sentence,
        }
    }

    /// A list does not say since when the work is down, or what could run in its place.
    pub(super) fn outage_elsewhere(&self, names: &Names<'_>) -> String {
        format!(
            "{} is down at {}, because {}.",
            self.version(names),
            shared_use::members(names, &self.members),
            self.ledger_cause()
        )
    }

    fn ledger_cause(&self) -> String {
        match &self.cause {
            Cause::Grant(ended) => format!("{} {}", self.whose_grant(ended), how_it_ended(ended)),
            _ => "it can't ask this server any more".to_owned(),
        }
    }

    /// The terms of the vote or grant that replaces this work's grant, if they are for the same subject.
    fn replacement<'a>(&self, state: &'a State) -> Option<&'a GrantTerms> {
        let id = match &self.cause {
            Cause::Vote(vote) => *vote,
            Cause::Grant(ended) => ended.replaced_by?,
            _ => return None,
        };
        let (_, terms) = state.proposals.get(id)?.content.action.grants()?;
        (terms.subject == self.subject && !self.may_start).then_some(terms)
    }

    /// Names a version that the work can switch to at once, or else says when the one that replaces it begins.
    fn with_switch(&self, sentence: String, names: &Names<'_>) -> String {
        let state = names.state();
        let Some(terms) = self.replacement(state) else {
            return sentence;
        };
        let next = names.terminal_grant(terms);
        let start = terms.not_before.filter(|start| *start > self.now);
        match (&self.cause, start) {
            (Cause::Vote(_), None) => format!("{sentence} That vote would allow {next}, instead."),
            (_, Some(start)) => format!(
                "{sentence} The replacement, {next}, begins only on {}.",
                time(start)
            ),
            _ => match self.allowed_version(state) {
                Some(terms) => format!(
                    "{sentence} It can switch to {}.",
                    names.terminal_grant(terms)
                ),
                None => sentence,
            },
        }
    }

    /// The newest grant that is in force within this one's limits.
    fn allowed_version<'a>(&self, state: &'a State) -> Option<&'a GrantTerms> {
        let old = state.grants.get(self.grant)?;
        let limits = old.terms.scope.without_version();
        let live = state.grants.standing(old.kind, &self.subject);
        let versions = live.filter_map(|id| {
            let grant = state.grants.get(id)?;
            let is_alike = grant.terms.scope.without_version().overlaps(&limits);
            let is_in_force =
                grant.state(self.now) == CheckReason::Granted && ends_at(state, id) > self.now;
            (is_alike && is_in_force).then_some(grant)
        });
        Some(&versions.max_by_key(|grant| grant.granted_at)?.terms)
    }

    /// What keeps the work running, or brings it back.
    pub(super) fn remedy(&self, state: &State) -> Option<Advice> {
        match &self.cause {
            Cause::Token(token) => Some(Advice::new(
                "Give it a new token",
                new_token(&token.name, &token.scopes),
            )),
            _ if self.may_start => None,
            // A grant for the old terms would defeat the purpose of the vote, and Althing would then warn of that.
            Cause::Vote(vote) if self.replacement(state).is_some() => Some(Advice::new(
                "To keep it as it is, enough members have to object",
                format!(
                    "althing vote {} reject --reason TEXT",
                    layout::id(state, *vote)
                ),
            )),
            _ if self.may_be_superseded(state) => Advice::to_continue(state, self.grant, self.now)
                .map(|advice| advice.unless("a newer version has taken over")),
            _ => Advice::to_continue(state, self.grant, self.now),
        }
    }

    /// Whether the work has ended beside a newer version. That may be a finished deployment, or a job between its runs.
    fn may_be_superseded(&self, state: &State) -> bool {
        let (Some(own), Some(newest)) = (state.grants.get(self.grant), self.allowed_version(state))
        else {
            return false;
        };
        !self.is_running
            && self.now < self.at
            && Version::of(&own.terms.scope) != Version::of(&newest.scope)
    }

    pub(super) fn sharing_advice(&self) -> Option<Advice> {
        let lead =
            "Other members can't see what is in use here. To show them, add to `althing serve`";
        self.suggests_sharing
            .then(|| Advice::new(lead, "--share-use"))
    }

    pub(super) fn dismissal(&self, state: &State) -> Advice {
        let id = match self.leases.first() {
            Some(lease) => format!("{:.8}", lease.to_string()),
            None => layout::id(state, self.grant),
        };
        let lead = match self.has_wrapper {
            true => "If it is no longer needed, end its wrapper and run",
            false => "If it is no longer needed",
        };
        Advice::new(lead, format!("althing leases --clear {id}"))
    }

    /// Whether `is_meant` accepts the id of its grant, or of one of its leases.
    pub(super) fn has_id(&self, is_meant: impl Fn(&str) -> bool) -> bool {
        is_meant(&self.grant.to_string()) || self.leases.iter().any(|id| is_meant(&id.to_string()))
    }

    /// Ends the outage. Callers may go on asking for an ended grant, so the records say that it is no longer needed.
    pub(super) fn dismiss(&self, situation: &Situation<'_>) -> Result<(), NodeError> {
        if let Cause::Grant(_) = self.cause {
            // Without a decision, no release takes this for the confirmation of a stop.
            let version = self.name(&situation.state, layout::scope);
            let now = situation.authorizer.now();
            RecordEvent::new(EventKind::SwitchedOff, now)
                .with_subject(self.subject.clone())
                .with_grant(self.grant)
                .with_detail(format!(
                    "an operator no longer needs {version} under {}",
                    self.grant.short()
                ))
                .record(situation.dir(), LockTimeout::default(), now)?;
        }
        for lease in &self.leases {
            EnforcementPoints::of(situation.node).resolve_lease(*lease)?;
        }
        Ok(())
    }

    /// The outage for a webhook, whose receivers may be outside this installation. It names no machine or token.
    pub fn notice(&self, state: &State) -> Notice {
        let detail = format!("It has stopped because {}.", self.ledger_cause());
        Notice::outage(
            &self.subject,
            self.grant,
            self.at,
            format!("{} is down", self.name(state, layout::limits)),
            detail,
        )
    }
}

/// Whether an operator has [dismissed](Interruption::dismiss) the outage of an ended grant.
pub(super) fn is_dismissed(situation: &Situation<'_>, grant: GrantId) -> bool {
    situation.records().is_ok_and(|records| {
        let mut events = records.switch_offs(grant).iter();
        events.any(|event| event.decision().is_none())
    })
}

/// The command that creates a token in the place of another.
pub fn new_token(name: &str, scopes: &[String]) -> String {
    let scopes = scopes.iter().map(|scope| format!(" --scope {scope}"));
    format!(
        "althing token create {}{}",
        shell_word(name),
        String::from_iter(scopes)
    )
}
