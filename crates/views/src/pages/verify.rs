//! Checking every line in the reader's own browser.

use maud::{Markup, html};

use super::links::LinkStyle;
use super::parts;
use crate::checkpoint::CheckpointView;
use crate::nodes::NodeName;
use althing::{Digest, LedgerId};

/// Where the browser gets the lines to verify.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LineSource {
    /// In the timeline of the page.
    Page,
    /// Only in the ledger's files.
    Files,
    /// From the server, or from ledger files that the reader chooses.
    Server,
}

impl LineSource {
    const fn name(self) -> &'static str {
        match self {
            Self::Page => "page",
            Self::Files => "none",
            Self::Server => "server",
        }
    }
}

/// The data for the verification page.
#[derive(Debug, Clone, Copy)]
pub struct VerifyPage<'a> {
    /// The ledger.
    pub ledger: LedgerId,
    /// The host, which writes the ledger.
    pub host: &'a NodeName,
    /// The number of entries.
    pub entries: u64,
    /// The hash of the last entry.
    pub head: Digest,
    /// The Merkle root of all entries.
    pub root: Digest,
    /// The checkpoint that the ledger was verified against.
    pub checkpoint: Option<&'a CheckpointView>,
    /// Where the browser gets the lines to verify.
    pub lines: LineSource,
}

/// The page.
#[must_use]
pub fn page(verify: &VerifyPage<'_>, links: LinkStyle) -> Markup {
    let is_served = verify.lines == LineSource::Server;
    html! {
        div.card.wide #verifier data-entries=(verify.entries) data-head=(verify.head) data-root=(verify.root)
            data-lines=(verify.lines.name()) {
            p { "Your browser reads the whole history" @if is_served { " from this server" }
                ", and checks every member's signature and that each entry follows from the one before. It checks the "
                "signed lines, and not the text that these pages show about them." }
            p { "That shows that the history is consistent, but a rewritten history can be consistent too. Add a checkpoint "
                "from a member or from your last audit to prove that nothing it covers was changed or removed." }
            (form(verify.lines))
            p.notice.without-script { "This needs JavaScript, which is off. Without it, verify by hand: see below." }
            p #verify-progress hidden { progress #verify-bar max="1" value="0" aria-label="Verified so far" {} " "
                span #verify-count {} }
            div #verify-result role="status" {}
            @if is_served { ol.timeline #verify-place {} }
        }

        @if let Some(checkpoint) = verify.checkpoint { div.card.wide { (note(checkpoint, links)) } }
        @if is_served { (super::board::copy::offer()) }
        div.cards.folded.wide {
            (parts::folded("What it is compared with", &compared_with(verify, links)))
            (parts::folded("By hand", &by_hand(is_served)))
        }
    }
}

fn compared_with(verify: &VerifyPage<'_>, links: LinkStyle) -> Markup {
    html! {
        dl.facts {
            dt { "Group" } dd { code.hash { (verify.ledger) } }
            dt { "Hosted by" } dd { (parts::node(verify.host, links)) }
            dt { "Entries" } dd { (verify.entries) }
            dt { "Head" } dd { (parts::hash(&verify.head)) }
            dt { "Root hash" } dd { (parts::hash(&verify.root)) }
            dt { "Checked" } dd { "Every hash, link, signature and decision, by the program that made this page." }
        }
    }
}

fn by_hand(is_served: bool) -> Markup {
    html! {
        p { "The browser does not recount the votes; " code { "althing verify" } " does. "
            "It trusts neither this page nor its script." }
        @if is_served { pre tabindex="0" { (COPY) } }
        p { "The hash of line 5, and what the line states:" }
        pre tabindex="0" { "sed -n '5s/.\\{81\\}$//p' FILE | tr -d '\\n' | sha256sum\nsed -n 5p FILE | jq -r .entry_hash" }
    }
}

/// The shell commands that download a server's ledger and verify it.
pub const COPY: &str = "mkdir -p COPY/ledger
curl -fsS URL/v1/segments | jq -r '.segments[].name' | while read -r name; do
    curl -fsS \"URL/v1/segments/$name\" -o \"COPY/ledger/$name\"
done
althing verify --ledger COPY --checkpoint FILE";

fn form(lines: LineSource) -> Markup {
    html! {
        div.needs-script hidden {
            @if lines == LineSource::Server {
                p { a href="/v1/checkpoint" download="checkpoint.txt" { "Save today's checkpoint" }
                    " and compare the history with it next time." }
            }
            label.field { "Paste a checkpoint that you saved earlier (optional)" textarea #verify-note rows="3" spellcheck="false" autocomplete="off" {} }
            label.field { "Or choose its file" input #verify-note-file type="file" accept=".txt,text/plain"; }
            details.more open[lines == LineSource::Files] {
                summary { "Verify files of your own" }
                @if lines == LineSource::Files {
                    p { "The history is too large to include in this page. Choose its files." }
                }
                p { label for="verify-files" { "Files of the history, " code { "*.jsonl" } ", all of them: " }
                    input #verify-files type="file" multiple accept=".jsonl"; }
            }
            p { button #verify-start type="button" { "Verify in this browser" } }
        }
    }
}

fn note(checkpoint: &CheckpointView, links: LinkStyle) -> Markup {
    html! {
        p { (signed(checkpoint)) }
        ul.plain {
            @for signer in &checkpoint.signers {
                li { (parts::node(&signer.node, links)) ", votes: " (signer.weight) }
            }
        }
        details {
            summary { "The signed note" }
            pre #checkpoint-note tabindex="0" { "\n" (checkpoint.checkpoint) }
        }
    }
}

/// Says how much of the voting weight has signed a checkpoint.
fn signed(checkpoint: &CheckpointView) -> Markup {
    html! {
        "Over " (checkpoint.size) " entries, signed by " (checkpoint.signed_weight) " of "
        (checkpoint.total_weight) " votes: "
        @if checkpoint.is_settled { (parts::badge("good", "more than half")) }
        @else { (parts::badge("bad", "too few")) }
    }
}
