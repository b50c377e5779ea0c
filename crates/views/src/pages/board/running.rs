//! Whether the system that a vote stops is still running, and the proof that it has stopped. Passing a stop does not by
//! itself mean that the system has stopped.

use maud::{Markup, html};

use crate::model::switch_off::{has_no_machine, lacks_confirmation, met_running_work, sole_server};
use crate::pages::icons::Icon;
use crate::pages::{LinkStyle, parts};
use crate::text::{escaped, plural};
use crate::wording::members;
use crate::wording::names::Names;
use crate::wording::words::{capitalized, listed, processes};
use althing::internal::confirmation::{COVERAGE, GroupOutcome, MemberOutcome, Outcome};
use althing::internal::format::rounded_up;
use althing::{LedgerId, ProposalId};

/// The maximum number of processes that are listed.
const SHOWN: usize = 20;

/// A process that runs under this server.
pub struct Process {
    /// Its id, machine and context, for an operator.
    pub details: String,
    pub is_lost: bool,
}

/// What is running here, before a stop is decided.
pub fn running(all: &[Process]) -> Markup {
    let lost = all.iter().filter(|process| process.is_lost).count() as u64;
    let live = all.len() as u64 - lost;
    let state = match (live, lost) {
        (0, 0) => return Markup::default(),
        (0, _) => {
            let text = html! { "This server has lost contact with " (processes(lost)) };
            parts::state("bad", Icon::Warning, "May still be running", &text)
        }
        (_, 0) => parts::state(
            "allows",
            Icon::Running,
            "Running",
            &html! { (processes(live)) ", on this server" },
        ),
        _ => {
            let text = html! { (processes(live)) ", on this server. It has lost contact with " (lost) " more, which may still be running." };
            parts::state("bad", Icon::Warning, "Running", &text)
        }
    };
    html! { div.cards #running { (state) } }
}

/// Stands in for [`running`] on an open vote, while the processes are ending because another vote has just passed.
pub fn stopping_by_another_vote() -> Markup {
    let text = html! { "Another vote has just stopped it. This page updates itself." };
    html! { div.cards #running data-stopping { (parts::state("open", Icon::HalfDone, "Stopping", &text)) } }
}

/// The link from an open vote to the decision that has stopped its system already.
pub fn passed_stop(stop: ProposalId) -> Markup {
    html! { p { a #passed-stop href=(LinkStyle::Paths.proposal(stop)) { "Go to the stop that has passed" } } }
}

/// The collapsed row that lists the processes.
pub fn process_details(all: &[Process]) -> Markup {
    let list = html! {
        @for process in all.iter().take(SHOWN) { code { (escaped(&process.details)) } }
        @if all.len() > SHOWN { p { "And " (all.len() - SHOWN) " more." } }
    };
    html! { @if !all.is_empty() { (parts::folded("What is running", &list)) } }
}

/// A freeze or revocation that has passed, and what the members have confirmed of it.
pub struct Stop<'a> {
    pub names: &'a Names<'a>,
    pub members: &'a GroupOutcome,
    pub is_freeze: bool,
    /// Whether the reader's vote was the deciding one.
    pub is_readers_doing: bool,
    /// Whether the stop is so recent that confirmations are still arriving.
    pub is_stopping: bool,
    /// Whether the stop applies to a use that no software is known to enforce.
    pub is_unenforced: bool,
    /// What of it is allowed now, and which other versions may be running.
    pub still_allowed: Vec<String>,
}

impl Stop<'_> {
    /// Whether to show the confirmations. They say nothing about an unenforced use, such as a vendor's product, so
    /// unless a process was running, the page shows only who has to switch it off.
    fn has_panel(&self) -> bool {
        !self.is_unenforced || met_running_work(self.members)
    }

    pub fn panel(&self) -> Markup {
        if !self.has_panel() {
            let silent = members::confirmations_beside(self.names, self.members, true);
            return html! { @if let Some(silent) = silent { p.notice.open { (escaped(&capitalized(&silent))) "." } } };
        }

        html! {
            div.cards #running {
                (self.state())
                @if met_running_work(self.members) { (self.course()) }
                ul.members { (self.member_rows()) }
                @for sentence in &self.still_allowed { p { (escaped(sentence)) } }
                @if let Some(excuse) = self.excuse() { p { small { (escaped(&excuse)) } } }
            }
        }
    }

    /// The collapsed row that summarizes the confirmations in the same words as a receipt.
    pub fn details(&self) -> Markup {
        let sentence = members::confirmations(self.names, self.members);
        html! { @if self.has_panel() { (parts::folded("Each member’s confirmation", &html! { p { (escaped(&capitalized(&sentence))) "." } })) } }
    }

    /// Why the receipt is incomplete although the stop lacks no confirmation.
    fn excuse(&self) -> Option<String> {
        if lacks_confirmation(self.members, false) || sole_server(self.members).is_some() {
            return None;
        }
        let excused = self.members.0.iter().filter(|it| has_no_machine(it));
        let excused = Vec::from_iter(excused.map(|it| self.names.person_named(&it.member)));
        let verb = if excused.len() == 1 { "has" } else { "have" };
        let members = listed(excused.into_iter())?;
        Some(format!(
            "{members} {verb} only a passkey or voting key, so the receipt can’t be complete."
        ))
    }

    fn has_stopped(&self) -> bool {
        !lacks_confirmation(self.members, false) && !self.is_unenforced
    }

    /// The stop's overall state, taken from the worst known outcome. It is green only if every member that can confirm has done so.
    fn state(&self) -> Markup {
        let all = &self.members.0;
        let among = |count: usize| match sole_server(self.members) {
            Some(_) => members::BOARD_SERVER.to_owned(),
            None => format!("{count} of {}", plural(all.len(), "member")),
        };

        let count = |outcome| self.members.with(outcome).count();
        let unfinished = self.members.with(Outcome::StillRunning);
        let running = unfinished.filter(|it| !it.has_only_lost_contact()).count();
        let able = all.iter().filter(|member| !has_no_machine(member)).count();
        let confirmed = match all.iter().filter(|member| member.is_confirmed()).count() {
            count if count == all.len() && count > 1 => format!("Confirmed by all {count} members"),
            count if count == able && count > 1 => {
                format!("Confirmed by all {count} members that can confirm")
            }
            0 => "Nobody has confirmed it".to_owned(),
            count => format!("Confirmed by {}", among(count)),
        };

        let overdue = |heading, text| match self.is_stopping {
            true => ("open", Icon::HalfDone, "Stopping", text),
            false => ("bad", Icon::Warning, heading, text),
        };
        let (tone, icon, heading, text) = if running > 0 {
            overdue(
                "Not stopped",
                format!("Still running at {}", among(running)),
            )
        } else if let lost @ 1.. = count(Outcome::StillRunning) {
            overdue(
                "May still be running",
                format!("Lost contact with a process at {}", among(lost)),
            )
        } else if let silent @ 1.. = count(Outcome::Unconfirmed) {
            overdue(
                "May still be running",
                format!("Not confirmed by {}", among(silent)),
            )
        } else if let late @ 1.. = count(Outcome::Outlasted) {
            (
                "bad",
                Icon::Warning,
                "Not stopped",
                format!("Ran until it was allowed again at {}", among(late)),
            )
        } else if lacks_confirmation(self.members, false) {
            ("over", Icon::Missing, "Not confirmed by all", confirmed)
        } else if !met_running_work(self.members) {
            let heading = "This vote ended no known process";
            ("over", Icon::Stopped, heading, confirmed)
        } else if self.is_unenforced {
            (
                "over",
                Icon::Stopped,
                "Known processes have stopped",
                confirmed,
            )
        } else {
            ("good", Icon::Stopped, "Stopped", confirmed)
        };
        parts::state(tone, icon, heading, &html! { (text) })
    }

    fn course(&self) -> Markup {
        let running = self.members.0.iter().map(|member| member.running).sum();
        html! {
            ol.course {
                li.allows { "Running" small { (processes(running)) } }
                li {
                    @if self.is_freeze { "Frozen" } @else { "Revoked" }
                    small { @if self.is_readers_doing { "by your vote" } @else { "by the board" } }
                }
                @if self.has_stopped() {
                    li.good {
                        "Stopped"
                        @if let Some(millis @ 1..) = self.members.within_ms() { small { "within " (rounded_up(millis)) } }
                    }
                } @else {
                    li.to-come { "Stopped" small { @if self.is_stopping { "not yet" } @else { "not confirmed" } } }
                }
            }
        }
    }

    /// Members with the same outcome share a row, the worst outcome first.
    fn member_rows(&self) -> Markup {
        let shown = members::as_shown(self.names, self.members);
        let mut members = Vec::from_iter(&shown.0);
        members.sort_by_cached_key(|member| {
            (std::cmp::Reverse(member.outcome), member_state(member).2)
        });

        html! {
            @for alike in members.chunk_by(|one, other| member_state(one) == member_state(other)) {
                @let names = listed(alike.iter().map(|member| member.member.clone()));
                @let (tone, icon, words) = member_state(alike[0]);
                li.spread {
                    span { "At " (parts::said(&names.unwrap_or_default())) } " "
                    @match icon { Some(icon) => (parts::marked(tone, icon, words)), None => span.soft { (words) } }
                }
            }
        }
    }
}

fn member_state(member: &MemberOutcome) -> (&'static str, Option<Icon>, &'static str) {
    match member.outcome {
        Outcome::StillRunning if member.has_only_lost_contact() => {
            ("bad", Some(Icon::Warning), "Lost contact")
        }
        Outcome::StillRunning => ("open", Some(Icon::Running), "Still running"),
        Outcome::Outlasted => ("bad", Some(Icon::Warning), "Did not stop in time"),
        Outcome::Stopped | Outcome::NothingRunning if member.declared => {
            ("over", None, "Stopped, on an operator’s word")
        }
        Outcome::Stopped => ("good", Some(Icon::Stopped), "Stopped"),
        Outcome::NothingRunning => ("over", None, "No known process to end"),
        Outcome::CannotConfirm => ("over", None, "Can’t confirm"),
        _ => ("open", Some(Icon::Missing), "No confirmation"),
    }
}

/// The download of a stop's proof. While confirmations are arriving, a script reloads the page.
pub fn proof(stop: ProposalId, has_receipts: bool, is_stopping: bool) -> Markup {
    html! {
        div.card.stack #proof data-stopping[is_stopping] {
            div {
                h3 { "The proof" }
                p.soft {
                    @if !has_receipts { "It holds the history with the signed votes, and the confirmations that this server has. Anyone can check it." }
                    @else if is_stopping { "It is complete once every member has confirmed the stop. This page updates itself." }
                    @else { "It holds the signed votes and the members’ confirmations. Anyone can check it." }
                }
            }
            @if has_receipts {
                form method="post" action={ (LinkStyle::Paths.proposal(stop)) "/receipt" } {
                    button.button.wide.first[!is_stopping] type="submit" { (Icon::Download) "Download the proof" @if is_stopping { " so far" } }
                }
                small { (COVERAGE) }
            } @else {
                a.button.wide href="/ledger.zip" { (Icon::Download) "Download the proof" @if is_stopping { " so far" } }
            }
        }
    }
}

/// The collapsed row with the command that checks a proof.
pub fn proof_details(ledger: LedgerId, has_receipts: bool) -> Markup {
    let command = html! {
        @if has_receipts {
            code { "althing receipt show FILE --group " (ledger) }
        } @else {
            p { "Unpack the file, and run:" }
            code { "althing verify --ledger ledger-copy --group " (ledger) }
        }
    };
    parts::folded("How to check the proof", &command)
}
