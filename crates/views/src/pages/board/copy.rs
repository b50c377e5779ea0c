//! The offer to download the ledger, and what that download proves.

use maud::{Markup, html};

const PROVES: &str = "Every proposal and vote in it carries its member's own signature, so the host cannot have invented \
    or changed one, and anyone can recount each decision. The checkpoint is the host's signed word that this was the \
    whole history at that time. It also holds the signed confirmations of stops that this server has.";

const DOES_NOT_PROVE: &str = "It does not prove that the host added every vote that it was sent, that it showed \
    everyone the same history, or that a confirmation is true. Have each member check their own votes, and \
    keep every download: a later history must match each earlier checkpoint.";

/// The offer on the Audit page.
pub fn offer() -> Markup {
    html! {
        div.card.wide {
            h3 #copy { "A copy for an auditor" }
            p { (PROVES) }
            p { (DOES_NOT_PROVE) }
            p { a.link href="/ledger.zip" { "Download the history with the host's checkpoint" } }
        }
    }
}
