//! The URLs of the pages, so that notices, forms and mail can link to pages without depending on their code.

use althing::internal::offers::OpenStop;
use althing::rules::action::FreezeTarget;
use althing::{GrantId, GrantKind, NodeId, ProposalId, Subject};

/// How pages link to each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkStyle {
    /// All pages are sections of one file, and links are fragments.
    Anchors,
    /// Every page has a path of its own.
    Paths,
}

/// The pages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NavItem {
    /// Everything that needs someone's attention.
    Today,
    /// All proposals.
    Proposals,
    /// Grants, and the decisions behind them.
    Authorizations,
    /// The members.
    Nodes,
    /// All entries.
    Timeline,
    /// Evidence that members equivocated.
    Evidence,
    /// Verification of the ledger in the browser.
    Verify,
}

impl NavItem {
    /// All pages, in the order in which they appear in a single file.
    pub const ALL: [Self; 7] = [
        Self::Today,
        Self::Proposals,
        Self::Authorizations,
        Self::Nodes,
        Self::Timeline,
        Self::Evidence,
        Self::Verify,
    ];

    /// Returns whether this is one of the pages of the audit section.
    #[must_use]
    pub(crate) const fn is_audit(self) -> bool {
        matches!(self, Self::Timeline | Self::Evidence | Self::Verify)
    }

    /// The heading.
    #[must_use]
    pub const fn title(self) -> &'static str {
        self.words().1
    }

    /// The id of its section, and its path without the slash.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.words().0
    }

    const fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Today => ("today", "Today"),
            Self::Proposals => ("proposals", "Decisions"),
            Self::Authorizations => ("authorizations", "Inventory"),
            Self::Nodes => ("nodes", "Members"),
            Self::Timeline => ("timeline", "History"),
            Self::Evidence => ("evidence", "Double signing"),
            Self::Verify => ("verify", "Verify"),
        }
    }
}

impl LinkStyle {
    fn to(self, anchor: &str, path: String) -> String {
        match self {
            Self::Anchors => format!("#{anchor}"),
            Self::Paths => path,
        }
    }

    /// The link to a page.
    #[must_use]
    pub fn place(self, place: NavItem) -> String {
        let path = match place {
            NavItem::Today => "",
            place => place.name(),
        };
        self.to(place.name(), format!("/{path}"))
    }

    /// The link to a proposal.
    #[must_use]
    pub fn proposal(self, proposal: ProposalId) -> String {
        self.to(&proposal_anchor(proposal), format!("/proposals/{proposal}"))
    }

    /// The link to an entry. On a server, it opens the timeline at that entry.
    #[must_use]
    pub fn entry(self, seq: u64) -> String {
        let next = seq.saturating_add(1);
        self.to(&entry_anchor(seq), format!("/timeline?before={next}"))
    }

    /// The link to a member.
    #[must_use]
    pub fn node(self, node: NodeId) -> String {
        let anchor = node_anchor(node);
        self.to(&anchor, format!("/nodes#{anchor}"))
    }

    /// The link to a grant.
    #[must_use]
    pub fn grant(self, grant: GrantId) -> String {
        self.to(
            &grant_anchor(grant),
            format!("/authorizations?grant={grant}"),
        )
    }

    /// The link to the page of a model or agent. It falls back to the inventory in a single file, or if `name` is not a
    /// valid subject.
    #[must_use]
    pub fn uses(self, kind: GrantKind, name: &str) -> String {
        let place = self.place(NavItem::Authorizations);
        match (self, name.parse::<Subject>()) {
            (Self::Paths, Ok(subject)) => {
                let asked = [("subject", subject.as_str()), ("kind", kind.name())];
                query(&place, asked)
            }
            _ => place,
        }
    }

    /// The link to a use that was never approved. It has no grant id and its system may have other uses, so the link
    /// includes its name.
    pub(crate) fn unapproved_use(kind: GrantKind, subject: &str, name: &str) -> String {
        let asked = [("subject", subject), ("kind", kind.name()), ("use", name)];
        query(&Self::Paths.place(NavItem::Authorizations), asked)
    }

    /// The link to the evidence in entry `seq`. On a server, it opens the list at that evidence.
    #[must_use]
    pub fn evidence(self, seq: u64) -> String {
        let next = seq.saturating_add(1);
        self.to(&evidence_anchor(seq), format!("/evidence?before={next}"))
    }
}

pub(crate) fn proposal_anchor(proposal: ProposalId) -> String {
    format!("proposal-{proposal}")
}

pub(crate) fn entry_anchor(seq: u64) -> String {
    format!("entry-{seq}")
}

pub(crate) fn node_anchor(node: NodeId) -> String {
    format!("node-{}", node.digest())
}

pub(crate) fn grant_anchor(grant: GrantId) -> String {
    format!("grant-{grant}")
}

pub(crate) fn evidence_anchor(seq: u64) -> String {
    format!("evidence-{seq}")
}

/// The parameter that makes the Stop page only freeze.
pub const FREEZE_ONLY: &str = "freeze";

/// The Stop page, for a freeze without a revocation.
#[must_use]
pub fn freeze(subject: &Subject) -> String {
    query(
        "/stop",
        [("subject", subject.as_str()), (FREEZE_ONLY, "on")],
    )
}

/// The Stop page for a target. The freeze of everything has an ordinary form instead.
#[must_use]
pub fn stop(target: &FreezeTarget, is_freeze_only: bool) -> String {
    match target {
        FreezeTarget::Everything => {
            "/propose?kind=emergency-freeze&target=*&title=Freeze+everything".to_owned()
        }
        FreezeTarget::Subject(subject) if is_freeze_only => freeze(subject),
        FreezeTarget::Subject(subject) => query("/stop", [("subject", subject.as_str())]),
    }
}

/// The one page on which a member joins an open stop.
#[must_use]
pub fn open_stop(open: &OpenStop) -> String {
    match (&open.target, open.main_vote()) {
        (FreezeTarget::Everything, Some(vote)) => LinkStyle::Paths.proposal(vote),
        (target, _) => stop(target, open.is_freeze_only()),
    }
}

/// A path with parameters; those without a value are left out.
#[must_use]
pub fn query<N: AsRef<str>, V: AsRef<str>>(
    path: &str,
    parameters: impl IntoIterator<Item = (N, V)>,
) -> String {
    let mut out = path.to_owned();
    let mut separator = '?';
    for (name, value) in parameters {
        if value.as_ref().is_empty() {
            continue;
        }
        out.push(separator);
        out.push_str(name.as_ref());
        out.push('=');
        encode(value.as_ref(), &mut out);
        separator = '&';
    }
    out
}

/// Percent-encodes a query value.
fn encode(text: &str, out: &mut String) {
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~:".contains(&byte) {
            out.push(char::from(byte));
        } else {
            out.push_str(&format!("%{byte:02X}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_stay_what_they_are() {
        let none: [(&str, &str); 0] = [];
        assert_eq!(query("/timeline", none), "/timeline");
        let given = [
            ("actor", "a&b=c#d /\"ä"),
            ("proposal", ""),
            ("since", "2026-05-04T09:30:00+02:00"),
        ];
        assert_eq!(
            query("/timeline", given),
            "/timeline?actor=a%26b%3Dc%23d%20%2F%22%C3%A4&since=2026-05-04T09:30:00%2B02:00"
        );
    }
}
