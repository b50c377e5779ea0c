//! The parts of pages in which people make, save and change their voting keys. `account.js` drives them.

use maud::{Markup, html};

use althing::{NodeId, State};

/// Whether the other members could not replace this member's key. Pass `None` for a new member with one vote.
pub(crate) fn is_irreplaceable(state: &State, member: Option<NodeId>) -> bool {
    let others = Vec::from_iter(
        state
            .members
            .iter()
            .filter(|(node, _)| Some(*node) != member),
    );
    let own = member
        .and_then(|node| state.members.present(node))
        .map_or(1, |member| member.weight.get());
    others.len() < 2
        || others
            .iter()
            .map(|(_, other)| other.weight.get())
            .sum::<u64>()
            <= own
}

/// Lets someone create their first key, as a passkey or a key file. A secretary's key is only for logging in.
pub(crate) fn key_choice(is_voter: bool) -> Markup {
    html! {
        p {
            "A passkey logs you in" @if is_voter { " and signs your votes" }
            ". You confirm it the way you unlock your device. It asks twice, to check that it works."
        }
        p.without-script { "This needs JavaScript." }
        p { button #join-passkey type="button" { "Create my passkey" } }
        div role="alert" {}
        p.quiet { "Your " @if is_voter { "voting " } "key is made on this device and is never sent. You do trust this server to deliver an honest page: a dishonest one could take the key." }
        details.more {
            summary { "Use a key file instead" }
            p { "Anyone who has the file can " @if is_voter { "vote" } @else { "log in" } " as you, so keep it private." }
            p { button.second #join-download type="button" { "Save a new key file" } }
            label.field { "Then choose the saved file" input #join-file type="file"; }
        }
    }
}

/// Hides `next` until the member has shown that they saved their recovery key file.
pub(crate) fn recovery_gate(next: &Markup) -> Markup {
    html! {
        div #recovery-gate {
            p.notice.open { "If you lost this key, the group could not replace it. Save it as a file and keep that private: anyone who has it can vote as you." }
            p { button #gate-save type="button" { "Save recovery key file" } }
            label.field { "Then choose the saved file" input #gate-file type="file"; }
        }
        div #after-recovery hidden { (next) }
    }
}

pub fn recovery(name: &str, key: althing::Digest) -> Markup {
    html! {
        div.card.slim.account data-name=(name) data-fingerprint=(key) {
            h3 { "If you use a passkey, save a recovery key" }
            p { "A passkey works only with this server. The file also works at another address, in any browser and on the command line. Anyone who has it can vote as you." }
            p { button.second #save-recovery type="button" { "Save recovery key file" } }
            div role="alert" {}
        }
    }
}

/// Changes the reader's voting key when they press the button `id`.
pub fn key_change(state: &State, node: NodeId, (id, label): (&str, &str), text: &Markup) -> Markup {
    let key = state
        .members
        .present(node)
        .and_then(|member| member.voting_key());
    html! {
        div.card.slim.account #key-change data-group=(state.name) data-name=(state.members.name_of(node)) data-node=(node)
            data-fingerprint=[key.map(althing::PublicKey::fingerprint)] data-irreplaceable[is_irreplaceable(state, Some(node))] {
            (text)
            details.more {
                summary { "Use key files instead" }
                label.field { "Your current key file" input.current-key type="file"; }
                p { label { input #new-key-file type="checkbox"; " Make a new key file, not a passkey" } }
            }
            p { button.second id=(id) type="button" { (label) } }
            div #pending-key hidden { (recovery_gate(&html! {})) }
            div role="alert" {}
        }
    }
}

/// A warning about an old kind of passkey. It is hidden until the script finds that the member logged in with one.
pub fn old_passkey_notice(is_member: bool) -> Markup {
    html! {
        @if is_member {
            p.notice.open #old-passkey hidden {
                "Your passkey is of an earlier kind, which another website under this host name could misuse. "
                a href="/nodes#key-change" { "Make a new passkey" } "."
            }
        }
    }
}
