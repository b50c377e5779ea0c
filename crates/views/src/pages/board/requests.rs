//! Requests from teams: the board's list of links, and the one page that a link opens.

use maud::{Markup, html};

use crate::forms::files::FileRow;
use crate::forms::request::{DOCUMENTS, FIELDS, IS_AGENT, RequestForm, max_chars};
use crate::forms::{FieldInput, FormProblem};
use crate::model::early_end::EarlyEnd;
use crate::model::inventory::SystemStatus;
use crate::pages::icons::Icon;
use crate::pages::lists::ListPage;
use crate::pages::{inputs, parts};
use crate::wording::early_end;
use crate::wording::owners::Ownership;
use crate::wording::words::{capitalized, shortened};

const DEFEATED: &str = "Its vote is still open, but you need not wait. You can change the request below, and send it again now.";

/// The status of a team's request.
pub enum RequestProgress<'a> {
    Blank,
    Submitted,
    /// It has waited for so long that its end date is now too early.
    Outdated(EarlyEnd),
    Discarded,
    Signed(Box<Ownership<'a>>),
}

impl RequestProgress<'_> {
    fn sentence(&self) -> String {
        match self {
            Self::Blank => "Nothing has been sent yet.".to_owned(),
            Self::Submitted => "The request is waiting for a member to put it to the vote. Until then, it can be corrected.".to_owned(),
            Self::Outdated(early) => format!("No member can sign this request any more, because {}. It can be corrected and sent again.", early_end::problem(early)),
            Self::Discarded => "The board did not put this request to the vote. It can be corrected and sent again.".to_owned(),
            Self::Signed(ownership) => ownership.outcome(),
        }
    }

    /// The tone, icon and heading of the team's page.
    fn state(&self) -> (&'static str, Icon, String) {
        let standing = match self {
            Self::Blank => return ("", Icon::Document, "Not sent yet".to_owned()),
            Self::Submitted => return ("allows", Icon::Clock, "Sent".to_owned()),
            Self::Outdated(_) => {
                return (
                    "open",
                    Icon::Missing,
                    "It needs a later end date".to_owned(),
                );
            }
            Self::Discarded => return ("open", Icon::Missing, "Not put to the vote".to_owned()),
            Self::Signed(ownership) => ownership.standing(),
        };
        let Some(status) = standing else {
            return ("", Icon::Person, "It has another owner".to_owned());
        };
        let (tone, icon) = match status {
            SystemStatus::Pending => {
                return ("allows", Icon::HalfDone, "The board is voting".to_owned());
            }
            SystemStatus::Approved => ("good", Icon::Passed),
            SystemStatus::Scheduled => ("allows", Icon::Clock),
            SystemStatus::Rejected | SystemStatus::Lapsed | SystemStatus::Withdrawn => {
                ("open", Icon::Rejected)
            }
            _ => ("bad", Icon::Stop),
        };
        (tone, icon, capitalized(status.name()))
    }
}

pub struct ListedRequest<'a> {
    pub id: &'a str,
    pub team: &'a str,
    pub address: &'a str,
    pub progress: RequestProgress<'a>,
    /// The path of the request's draft or vote.
    pub path: Option<String>,
    pub has_link: bool,
}

pub fn new_link(link: &str) -> Markup {
    html! {
        div.card.slim {
            p { "Send this link to the team. It is shown only now, and anyone who has it can write their request." }
            (parts::share(link, "The team's link"))
        }
    }
}

/// The board's page.
pub fn list(requests: &ListPage<'_, ListedRequest<'_>>) -> Markup {
    html! {
        form.card.slim method="post" action="/requests" {
            p { "A link lets a team send and correct one request, and see its outcome. It opens nothing else." }
            label.field { "Which team is it for?" input type="text" name="team" required maxlength="60"; }
            p { button type="submit" { "Create a link" } }
        }
        @if !requests.shown.is_empty() { div.cards.wide #requests { @for request in requests.shown { (row(request)) } } }
        (requests.steps("Other requests"))
    }
}

fn row(request: &ListedRequest<'_>) -> Markup {
    let (action, label) = if request.has_link {
        ("revoke", "Revoke the link")
    } else {
        ("forget", "Delete the address and stop its mail")
    };
    html! {
        article {
            h3 { (parts::said(request.team)) " " @if !request.has_link { (parts::badge("over", "link revoked")) } }
            p {
                (parts::prose(&shortened(&request.progress.sentence(), 300)))
                @if let Some(path) = &request.path { " " a href=(path) { "Open" } }
            }
            @if !request.address.is_empty() { p { "Owner's address: " (parts::said(request.address)) } }
            form method="post" action={ "/requests/" (request.id) "/" (action) } { p { button.second type="submit" { (label) } } }
        }
    }
}

/// The team's page. It shows the form while the request can be corrected, and afterwards what was sent.
pub fn page(
    progress: &RequestProgress<'_>,
    form: &RequestForm,
    version: Option<&str>,
    can_be_corrected: bool,
    problem: Option<&FormProblem>,
) -> Markup {
    // While its vote is open, a request can be corrected only if the vote can't pass.
    let is_defeated = can_be_corrected
        && matches!(progress, RequestProgress::Signed(ownership) if ownership.how_to_answer().is_some());
    let ((tone, icon, heading), sentence) = if is_defeated {
        let state = ("open", Icon::Rejected, "It can't pass as it is".to_owned());
        (state, DEFEATED.to_owned())
    } else {
        (progress.state(), progress.sentence())
    };

    html! {
        div.slim {
            @if let Some(problem) = problem { p.notice.bad role="alert" { "This was not sent. " (parts::prose(&problem.to_string())) } }
            div.cards #outcome {
                (parts::state(tone, icon, &heading, &parts::prose(&sentence)))
                @if let RequestProgress::Signed(ownership) = progress {
                    @for stop in ownership.news(&[]).iter().filter(|news| news.is_stop) { p { (parts::prose(&stop.text)) } }
                }
                p.soft { "Keep this link: it shows what becomes of your request." }
            }

            @if let RequestProgress::Signed(ownership) = progress { (comments(ownership, can_be_corrected)) }

            div.label { h3 { @if matches!(progress, RequestProgress::Blank) { "Your request" } @else { "What you sent" } } }
            @if can_be_corrected { (fields(form, version, problem)) } @else { (sent(form)) }
        }
    }
}

fn comments(ownership: &Ownership<'_>, can_be_corrected: bool) -> Markup {
    let comments = ownership.comments();
    html! {
        @if !comments.is_empty() {
            div.label { h3 { "Questions and reasons" } }
            ul.cards #comments {
                @for (member, reason) in &comments { li { strong { (parts::said(member)) } p.words { (parts::prose(reason)) } } }
            }
            @if !can_be_corrected {
                @if let Some(answer) = ownership.how_to_answer() { p #answer { "You can't reply on this page. " (parts::prose(&answer)) } }
            }
        }
    }
}

fn sent(form: &RequestForm) -> Markup {
    let filled = FIELDS
        .into_iter()
        .filter(|field| !form.value(field.name).is_empty());
    let files = form.files();
    let documents = files.iter().map(|file| file.name.text());
    html! {
        dl.cards.facts #sent {
            @for field in filled { div { dt { (field.label) } dd { (parts::prose(form.value(field.name))) } } }
            @if !form.value(IS_AGENT).is_empty() { div { dt { "Kind" } dd { "An agent" } } }
            @for name in documents.filter(|name| !name.is_empty()) { div { dt { "Document" } dd { (parts::said(name)) } } }
        }
    }
}

fn fields(form: &RequestForm, version: Option<&str>, problem: Option<&FormProblem>) -> Markup {
    let files = form.files();

    html! {
        form.card.slim.request method="post" {
            @if form.is_fixed("subject") { p { "This link renews or changes the use below, whose name, model and owner are fixed. Facts and limits that you leave empty stay as they are. Without a duration, it is renewed for as long as last time." }
                @if let Some(version) = version { p #version { "It is for one version: " (parts::said(version)) "." } } }
            @else { p { "To renew or change an approved use, ask the board for a link from that use's page." } }

            @for field in &FIELDS {
                @let value = form.value(field.name);
                @let problem = problem.filter(|problem| problem.label == field.label);
                @let is_invalid = problem.map(|_| "true");
                label.field {
                    (field.label) @if !field.is_needed { span.quiet { " (optional)" } }
                    @if field.input == FieldInput::Lines {
                        textarea name=(field.name) rows="4" required[field.is_needed] aria-invalid=[is_invalid] autofocus[problem.is_some()] maxlength=(max_chars(field)) { "\n" (value) }
                    } @else {
                        input type="text" name=(field.name) value=(value) readonly[form.is_fixed(field.name)] required[field.is_needed] aria-invalid=[is_invalid] autofocus[problem.is_some()] maxlength=(max_chars(field)) autocapitalize="none";
                    }
                    @if !form.is_fixed(field.name) { small { (field.hint) } }
                }
                @if let Some(problem) = problem { p.notice.bad { (parts::prose(&capitalized(&problem.problem))) "." } }
            }

            p { label { input type="checkbox" name=(IS_AGENT) disabled[form.is_fixed(IS_AGENT)] checked[!form.value(IS_AGENT).is_empty()]; " It is an agent, which takes actions by itself" } }
            details.more open[!files.is_empty()] {
                summary { "Documents" }
                p { "A file stays on your device. The board gets its link, and a checksum that shows it has not changed." }
                @for file in files.iter().cloned().chain(FileRow::blanks(&files)).take(DOCUMENTS) { (inputs::citation(&file)) }
            }
            p { small { "Once a member signs it, everything but the mail address stays on the board's record permanently." } }
            p { button type="submit" { "Send to the board" } }
        }
    }
}
