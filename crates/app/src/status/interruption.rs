//! Work that will stop or has stopped without anybody meaning it to, and what to do about that.

use std::collections::BTreeSet;

use althing::rules::ended_grant::EndedGrant;
use althing::{GrantId, GrantTerms, ProposalId, Scope, Seconds, State, Subject, Timestamp};
use althing_hosting::internal::{Lease, LeaseToken, Point};
use althing_views::layout::{self, shell_word, time};
use althing_views::model::notices::Notice;
use althing_views::wording::advice::Advice;
use althing_views::wording::answers::how_it_ended;
use althing_views::wording::words;

/// How long before the end of a token or a vote operators are told again.
const LAST_CALL: Seconds = Seconds::days(3);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause {
    /// The expiry or replacement of its grant, or of a parent.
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
    pub(super) now: Timestamp,
    pub(super) is_last_call: bool,
    /// True if it is down, but allowed again.
    pub(super) may_start: bool,
    /// True if a wrapper waits to start it again.
    pub(super) has_wrapper: bool,
    is_running: bool,
    machines: BTreeSet<String>,
    /// The start of its lease's id. The whole id would let a reader end the lease.
    lease: Option<String>,
}

impl Interruption {
    pub(super) fn new(
        subject: &Subject,
        grant: GrantId,
        at: Timestamp,
        cause: Cause,
        now: Timestamp,
    ) -> Self {
        Self {
            subject: subject.clone(),
            grant,
            at,
            cause,
            now,
            is_last_call: at <= now.saturating_add(LAST_CALL),
            may_start: false,
            has_wrapper: false,
            is_running: false,
            machines: BTreeSet::new(),
            lease: None,
        }
    }

    pub(super) fn with_lease(mut self, lease: &Lease) -> Self {
        self.is_running = lease.end.is_none();
        self.lease = Some(format!("{:.8}", lease.id.to_string()));
        // A gate's lease names a client instead.
        if lease.point != Point::Gate {
            self.machines.insert(lease.machine.clone());
        }
        self
    }

    /// Adds it to a list, or only its machine if the list has the same grant and cause.
    pub(super) fn add_to(self, list: &mut Vec<Self>) {
        let mut known = list.iter_mut();
        match known.find(|it| it.grant == self.grant && it.cause == self.cause) {
            Some(known) => {
                known.is_running |= self.is_running;
                known.machines.extend(self.machines);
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

    pub(super) fn ending_headline(&self, state: &State) -> String {
        let name = self.name(state, layout::limits);
        match self.cause {
            Cause::Vote(_) => format!("an open vote would stop {name}"),
            _ => format!("{name} stops on {}", words::day(self.at)),
        }
    }

    pub(super) fn outage_headline(&self, state: &State) -> String {
        format!("{} is down", self.name(state, layout::limits))
    }

    pub(super) fn ending(&self, state: &State) -> String {
        let at = time(self.at);
        let end = match &self.cause {
            Cause::Grant(ended) => format!("on {at}, when {} expires", self.whose_grant(ended)),
            Cause::Vote(vote) => format!("if vote {} passes", layout::id(state, *vote)),
            Cause::Token(token) => format!("on {at}, when its token, {}, expires", token.name),
        };
        let name = self.name(state, layout::scope);
        let sentence = if self.is_running {
            format!("{name} runs {}, and stops {end}.", self.place())
        } else {
            format!("{name} has recently run here, and stops working {end}.")
        };
        self.with_switch(sentence, state)
    }

    pub(super) fn outage(&self, state: &State) -> String {
        let cause = match &self.cause {
            Cause::Token(token) if token.revoked_at.is_some() => {
                format!("its token, {}, was revoked", token.name)
            }
            Cause::Token(token) => format!("its token, {}, expired", token.name),
            _ => self.ledger_cause(),
        };
        let name = self.name(state, layout::scope);
        let mut sentence = format!(
            "{name} has been down {} since {}, because {cause}.",
            self.place(),
            time(self.at)
        );
        if self.may_start && matches!(self.cause, Cause::Grant(_)) {
            sentence += " It is allowed again, so start it.";
        }
        self.with_switch(sentence, state)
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

    /// Names what the work has to switch to.
    fn with_switch(&self, sentence: String, state: &State) -> String {
        let Some(terms) = self.replacement(state) else {
            return sentence;
        };
        let allowed = layout::grant(state, terms);
        match terms.not_before.filter(|start| *start > self.now) {
            Some(start) => format!(
                "{sentence} It can switch to {allowed}, but only on {}.",
                time(start)
            ),
            None => format!("{sentence} It can switch to {allowed}."),
        }
    }

    /// What keeps the work running, or brings it back.
    pub(super) fn remedy(&self, state: &State) -> Option<Advice> {
        match &self.cause {
            Cause::Token(token) => Some(Advice::new(
                "Put a new token in its token file",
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
            _ => Advice::to_continue(state, self.grant, self.now),
        }
    }

    pub(super) fn dismissal(&self) -> Option<Advice> {
        let command = format!("althing leases --clear {}", self.lease.as_ref()?);
        let lead = match self.has_wrapper {
            true => "If it is no longer needed, end its wrapper and run",
            false => "If it is no longer needed",
        };
        Some(Advice::new(lead, command))
    }

    /// The outage for a webhook, whose receivers may be outside this installation. It names no machine or token.
    pub fn notice(&self, state: &State) -> Notice {
        let detail = format!("It has stopped because {}.", self.ledger_cause());
        Notice::outage(
            &self.subject,
            self.grant,
            self.at,
            self.outage_headline(state),
            detail,
        )
    }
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
