//! The form that signs: through the member's own server, or in the browser with a passkey or a key file.

use std::collections::BTreeMap;

use maud::{Markup, html};
use serde::Serialize;
use serde_json::{Value, json};

use super::{links, parts};
use crate::SettledState;
use crate::wording::names::Names;
use althing::ledger::signing::ProposalDraft;
use althing::{Digest, LedgerId, NodeId, Subject};

/// The member that a server signs for.
#[derive(Debug, Clone, Copy)]
pub struct ServerSigner {
    /// The member.
    pub node: NodeId,
    /// Whether the reader is logged in with permission to have the server sign.
    pub is_reader: bool,
}

/// The member that a page was made for. The browser signs with no other member's key.
#[derive(Debug, Serialize)]
struct LoggedIn {
    member: NodeId,
    /// Every member's name, to say whose key was chosen instead.
    names: BTreeMap<NodeId, String>,
}

/// The data that `signing.js` needs to sign in the browser. The data for ballots is in the form's fields instead.
#[derive(Debug, Serialize)]
pub struct Signing {
    ledger: LedgerId,
    now: u64,
    /// Members by the fingerprints of their voting keys.
    members: BTreeMap<Digest, NodeId>,
    reader: Option<LoggedIn>,
    /// Proposals without their proposer and time.
    proposals: Vec<Value>,
    /// The path to fetch the proposals from, if they are too long to include in the page.
    pub proposals_from: Option<String>,
    /// A subject to block on this server as well.
    pub block: Option<Subject>,
    /// The number of ledger entries when the page was rendered.
    #[serde(skip)]
    entries: u64,
    #[serde(skip)]
    server: Option<(ServerSigner, String)>,
    #[serde(skip)]
    is_for_secretary: bool,
}

impl Signing {
    pub fn new(state: &SettledState<'_>, signer: Option<ServerSigner>) -> Self {
        let members = state.members.iter();
        Self {
            ledger: state.ledger,
            now: state.at.as_micros(),
            members: members
                .filter_map(|(node, member)| Some((member.voting_key()?.fingerprint(), node)))
                .collect(),
            reader: None,
            proposals: Vec::new(),
            proposals_from: None,
            block: None,
            entries: state.recorded.entries,
            server: signer.map(|signer| (signer, state.members.name_of(signer.node))),
            is_for_secretary: false,
        }
    }

    /// Accepts only the key of the member who is logged in, if one is.
    #[must_use]
    pub fn for_member(mut self, member: Option<NodeId>, names: &Names<'_>) -> Self {
        let members = self.members.values();
        self.reader = member.map(|member| LoggedIn {
            member,
            names: members.map(|node| (*node, names.person(*node))).collect(),
        });
        self
    }

    /// Shows the member that the server signs for under its display name.
    #[must_use]
    pub fn with_names(mut self, names: &Names<'_>) -> Self {
        if let Some((signer, name)) = &mut self.server {
            *name = names.person(signer.node);
        }
        self
    }

    /// Marks the reader as the secretary, who has no vote and so can't sign.
    #[must_use]
    pub const fn for_secretary(mut self, is_secretary: bool) -> Self {
        self.is_for_secretary = is_secretary;
        self
    }

    pub(crate) const fn is_for_secretary(&self) -> bool {
        self.is_for_secretary
    }

    /// The form with which a secretary leaves proposals for a member to sign.
    pub fn hand_over(path: &str, fields: &Markup) -> Markup {
        html! {
            form method="post" action=(path) {
                (fields)
                p { button type="submit" { "Send to the members" } }
                p { small { "Any member can then sign it from Today. Nothing is proposed until one does." } }
            }
        }
    }

    pub fn propose(&mut self, draft: &ProposalDraft) {
        let ProposalDraft {
            action,
            title,
            description,
            parameters,
        } = draft;
        let mut proposal = json!({"action": action, "description": description, "ledger": self.ledger, "title": title});
        if !parameters.is_empty() {
            proposal["parameters"] = json!(parameters);
        }
        self.proposals.push(proposal);
    }

    /// The form with the button "Sign and `verb`". If the server signs, it is posted to `path`, which is also
    /// where a login leads back to.
    pub fn form(&self, path: &str, fields: &Markup, verb: &str) -> Markup {
        self.panel(&match self.signer_for_reader() {
            Some(name) => html! { (on_server(path, fields, verb)) p { small { (server_note(name)) } } },
            None => html! {
                (self.in_browser(&html! { (fields) details.more { summary { "Use a key file instead of a passkey" } (key_file()) } }, verb))
                p { small { (BROWSER_NOTE) } }
                details.more { summary { "Sign elsewhere" } (signed_file()) }
                (self.login(path))
            },
        })
    }

    /// Like [`form`](Self::form), but for a ballot. The notes on signing and any other ways to sign are collapsed.
    pub(super) fn ballot(&self, path: &str, fields: &Markup) -> Markup {
        self.panel(&match self.signer_for_reader() {
            Some(name) => html! {
                (on_server(path, fields, "vote"))
                details.more { summary { "Who signs this" } p { (server_note(name)) } }
            },
            None => html! {
                (self.in_browser(fields, "vote"))
                details.more {
                    summary { "Other ways to sign" }
                    div.needs-script hidden { (key_file()) p { small { (BROWSER_NOTE) } } }
                    (signed_file())
                    (self.login(path))
                }
            },
        })
    }

    fn panel(&self, content: &Markup) -> Markup {
        if self.is_for_secretary {
            return html! { p.notice { "A member has to sign this. As the secretary, you have no vote." } };
        }
        html! { div.signing data-entries=(self.entries) { (content) } }
    }

    /// The name of the member that the server signs for, if the reader may have it sign.
    fn signer_for_reader(&self) -> Option<&str> {
        let (signer, name) = self.server.as_ref()?;
        signer.is_reader.then_some(name)
    }

    fn in_browser(&self, fields: &Markup, verb: &str) -> Markup {
        html! {
            p.without-script { "Signing in the browser needs JavaScript." }
            form.needs-script #signing hidden data-signing=(json!(self).to_string()) {
                (fields)
                p { button type="submit" { "Sign and " (verb) } }
            }
            div #signing-result role="alert" {}
        }
    }

    fn login(&self, path: &str) -> Markup {
        html! {
            @if let Some((_, name)) = &self.server {
                p { a href=(login_link(path)) { "Log in" } " to have this server sign for " (parts::said(name)) "." }
            }
        }
    }
}

const BROWSER_NOTE: &str = "Your key signs in this browser and is never sent. You do trust this server to deliver an honest page.";

fn server_note(name: &str) -> Markup {
    html! { "This server signs for " (parts::said(name)) ", and notes that you asked it to." }
}

fn on_server(path: &str, fields: &Markup, verb: &str) -> Markup {
    html! {
        form method="post" action=(path.split('#').next().unwrap_or(path)) {
            (fields)
            p { button type="submit" { "Sign and " (verb) } }
        }
        div role="alert" {}
    }
}

fn key_file() -> Markup {
    html! { label.field { "Your key file, to sign with instead of a passkey" input #signing-key type="file" form="signing"; } }
}

fn signed_file() -> Markup {
    html! {
        p { "On a computer with your key and the ledger, run " code { "althing vote" } " or " code { "althing propose" } " with " code { "--out FILE" } "." }
        form.needs-script #signed hidden {
            label.field { "The signed file" input #signed-file type="file" required; }
            p { button.second type="submit" { "Submit" } }
        }
    }
}

/// The login link that returns to `to`. A fragment, which may hold a draft, stays a fragment, and the login page passes
/// it on.
fn login_link(to: &str) -> String {
    let (path, fragment) = to.split_at(to.find('#').unwrap_or(to.len()));
    links::query("/login", [("to", path)]) + fragment
}
