//! What a proposal does, in everyday words. They are made from the signed terms, never from the title.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::names::{Names, PersonName};
use crate::model::facts::member_name;
use crate::model::inventory::short_name;
use crate::model::register::{changed_facts, keeps_terms};
use crate::text::time;
use althing::ledger::signing::ProposalDraft;
use althing::rules::preview::duration;
use althing::rules::state::ProposalState;
use althing::values::scope::{Scope, ScopeDimension};
use althing::{Action, GrantKind, GrantTerms, NodeId, State, Timestamp};

/// The scope key of a model's weights.
pub(crate) const ARTIFACT: &str = "artifact";

const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];

/// Whole phrases, because a member or a limit can be called "grant" too.
const GRANT_PHRASES: [(&str, &str); 12] = [
    ("its grant", "its approval"),
    ("Its grant", "Its approval"),
    ("the grant ", "the approval "),
    ("The grant ", "The approval "),
    ("a grant of ", "an approval of "),
    ("any grant", "any approval"),
    ("new grant ", "new approval "),
    ("parent grant ", "parent approval "),
    ("replaced grant ", "replaced approval "),
    (" grant of urn:", " approval of urn:"),
    (" grant of did:", " approval of did:"),
    ("for grants change", "for approvals change"),
];

/// A sentence that the terminal shows too, with the board's word for a grant. Quoted terms stay as they were signed.
pub(crate) fn with_approval(sentence: &str) -> String {
    let mut parts = Vec::from_iter(sentence.split('"').map(str::to_owned));
    for unquoted in parts.iter_mut().step_by(2) {
        for (phrase, replacement) in GRANT_PHRASES {
            *unquoted = unquoted.replace(phrase, replacement);
        }
    }
    parts.join("\"")
}

/// "31 March 2027", in UTC.
pub fn day(at: Timestamp) -> String {
    let text = time(at);
    let mut parts = text.split(['-', ' ']).map(|part| part.parse().unwrap_or(1));
    let [year, month, day] = [(); 3].map(|()| parts.next().unwrap_or(1_usize));
    format!("{day} {} {year}", MONTHS[(month + 11) % 12])
}

/// "31 Mar", where the year is plain.
pub(crate) fn short_day(at: Timestamp) -> String {
    let day = day(at);
    let (number, month) = day.split_once(' ').unwrap_or_default();
    format!("{number} {month:.3}")
}

/// The day, and the time unless it is midnight.
pub fn moment(at: Timestamp) -> String {
    match time(at).get(11..16) {
        Some("00:00") | None => day(at),
        Some(clock) => format!("{} at {clock} UTC", day(at)),
    }
}

/// At most `most` characters of a text.
pub fn shortened(text: &str, most: usize) -> String {
    match text.char_indices().nth(most) {
        Some((end, _)) => format!("{}…", text[..end].trim_end()),
        None => text.to_owned(),
    }
}

/// "a, b and c". Of more than twelve names, ten are followed by "and 4 others". `None` for nobody.
pub fn listed(names: impl Iterator<Item = String>) -> Option<String> {
    joined(names, "and")
}

/// As [`listed`], with another word before the last name.
pub fn joined(names: impl Iterator<Item = String>, joint: &str) -> Option<String> {
    let mut names = Vec::from_iter(names);
    if names.len() > 12 {
        let others = names.split_off(10).len();
        names.push(format!("{others} others"));
    }
    let last = names.pop()?;
    if names.is_empty() {
        return Some(last);
    }
    Some(format!("{} {joint} {last}", names.join(", ")))
}

/// The effect of a proposal if it passes. `signed` is the library's sentence for it.
pub fn effect(state: &State, names: &Names<'_>, proposal: &ProposalState, signed: &str) -> String {
    let content = &proposal.content;
    let keeps = keeps_terms(state, &content.action, Some(proposal.id));
    described(
        state,
        names,
        (&content.action, &content.parameters),
        keeps,
        signed,
    )
}

/// The [`effect`] and the facts that change, for one line without a card. It has no title, which could mislead.
pub fn headline(
    state: &State,
    names: &Names<'_>,
    proposal: &ProposalState,
    signed: &str,
) -> String {
    let mut line = effect(state, names, proposal, signed);
    for change in changed_facts(state, proposal) {
        line += &format!(" {change}.");
    }
    line
}

/// As [`effect`], for a draft.
pub fn drafted(state: &State, names: &Names<'_>, draft: &ProposalDraft, signed: &str) -> String {
    let keeps = keeps_terms(state, &draft.action, None);
    described(
        state,
        names,
        (&draft.action, &draft.parameters),
        keeps,
        signed,
    )
}

fn described(
    state: &State,
    names: &Names<'_>,
    (action, parameters): (&Action, &Map<String, Value>),
    keeps_terms: bool,
    signed: &str,
) -> String {
    if let Some((kind, terms)) = action.grants() {
        let mut text = granted(names, kind, terms);
        let holder = |id| {
            state
                .grants
                .get(id)
                .map(|grant| names.system(grant.terms.subject.as_str()))
        };
        if let Action::Delegation { parent, .. } = action {
            text += &format!(" It acts for {}.", holder(*parent).unwrap_or_default());
        }
        if keeps_terms {
            return format!("Only the facts change. As before: {text}");
        }
        for replaced in terms.replaces.iter().filter_map(|id| holder(*id)) {
            text += &format!(" This replaces an earlier approval of {replaced}.");
        }
        return text;
    }
    let revoked = action
        .revokes()
        .and_then(|(_, terms)| state.grants.get(terms.grant_id?));
    if let Some(grant) = revoked {
        return format!(
            "Revoke only this approval: {}",
            granted(names, grant.kind, &grant.terms)
        );
    }
    let shown_as = member_name(parameters);
    let node = match (action, &shown_as) {
        (Action::AddNode(new), Some(name)) => {
            // A display name must not disguise the name in the ledger, or pass for a member's.
            let is_plain = PersonName::spells(name, &new.name)
                && names.namesake(name.as_str(), new.keys.node).is_none();
            let shown = match is_plain {
                true => name.to_string(),
                false => format!("{name} ({})", new.name),
            };
            let admission = signed.replacen(new.name.as_str(), &shown, 1);
            return admission + &namesake_warning(state, names, name.as_str(), new.keys.node);
        }
        (Action::AddNode(_), None) => return signed.to_owned(),
        (Action::ChangeNode(change), Some(name)) => {
            let member = names.person(change.node);
            let warning = namesake_warning(state, names, name.as_str(), change.node);
            return format!(
                "{} {member} is shown as “{name}”.{warning}",
                names.plain(signed)
            );
        }
        (Action::ChangeNode(change), None) => change.node,
        (Action::RemoveNode { node }, _) => *node,
        (Action::ReplaceKey { keys }, _) => keys.node,
        _ => return names.explained(signed),
    };
    let (unique, shown) = (state.members.name_of(node), names.person(node));
    // The member's name stands first, or after one of these.
    for before in [
        "Remove ",
        "Replace the keys of ",
        "Update the details of ",
        "",
    ] {
        if let Some(rest) = signed.strip_prefix(&format!("{before}{unique}")) {
            return format!("{before}{shown}{rest}");
        }
    }
    signed.to_owned()
}

fn namesake_warning(state: &State, names: &Names<'_>, name: &str, node: NodeId) -> String {
    match names.namesake(name, node) {
        Some(other) => format!(
            " That name looks like the name of another member, {}.",
            state.members.name_of(other)
        ),
        None => String::new(),
    }
}

fn granted(names: &Names<'_>, kind: GrantKind, terms: &GrantTerms) -> String {
    let id = terms.subject.as_str();
    let (noun, verb) = match kind {
        GrantKind::Model => ("model", "run"),
        GrantKind::Agent | GrantKind::Delegation => ("agent", "act"),
    };
    // A model grant for an agent's identifier must not pass for the model of that name.
    let is_misfiled = short_name(id) != id && !id.starts_with(&format!("urn:{noun}:"));
    let name = if is_misfiled {
        id.to_owned()
    } else {
        names.system(id)
    };
    let mut text = format!("The {noun} {name} may {verb} {}", limits(&terms.scope));
    if let Some(start) = terms.not_before {
        text += &format!(", from {}", moment(start));
    }
    text += &match (terms.expires_at, terms.duration_seconds) {
        (Some(end), _) => format!(", until {}", moment(end)),
        (None, Some(length)) => format!(", for {} from the decision", duration(length)),
        (None, None) => ", with no end date".to_owned(),
    };
    if let Some(age) = terms.fresh_within {
        text += &format!(", if it is checked at least every {}", duration(age));
    }
    text + "."
}

/// The digests of the weights that a scope allows.
pub(crate) fn weights(scope: &Scope) -> BTreeSet<&str> {
    let mut digests = BTreeSet::new();
    for (key, dimension) in scope.dimensions() {
        if let (ARTIFACT, ScopeDimension::Values(values)) = (key.as_str(), dimension) {
            // The other values say how the files of those weights are named.
            digests.extend(
                values
                    .iter()
                    .map(String::as_str)
                    .filter(|value| !value.starts_with("layout:")),
            );
        }
    }
    digests
}

/// Enough of each digest to tell versions apart. The signed terms have all of it.
pub(crate) fn short_digests<'a>(digests: impl IntoIterator<Item = &'a str>) -> String {
    Vec::from_iter(digests.into_iter().map(|digest| shortened(digest, 20))).join(" or ")
}

/// "everywhere", or "where environment is prod".
pub fn limits(scope: &Scope) -> String {
    let limits = scope.dimensions().map(|(key, dimension)| match dimension {
        ScopeDimension::Limit(limit) => format!("{key} is {limit}"),
        ScopeDimension::Values(_) if key.as_str() == ARTIFACT => {
            format!("the model files are {}", short_digests(weights(scope)))
        }
        ScopeDimension::Values(values) => {
            format!(
                "{key} is {}",
                Vec::from_iter(values.iter().cloned()).join(" or ")
            )
        }
    });
    match Vec::from_iter(limits).join(" and ").as_str() {
        "" => "everywhere".to_owned(),
        limits => format!("where {limits}"),
    }
}

#[cfg(test)]
mod tests {
    use super::with_approval;

    #[test]
    fn only_our_own_word_for_a_grant_is_replaced() {
        assert_eq!(
            with_approval(
                r#"The grant 1a says: "team the grant office" Ask grant about its grants."#
            ),
            r#"The approval 1a says: "team the grant office" Ask grant about its approvals."#
        );
    }
}
