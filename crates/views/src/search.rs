//! Looking for a name, a title, a reason, a subject, an id, a hash or a number.

use std::collections::BTreeMap;

use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

use althing::records::UseCounts;
use althing::rules::state::ProposalState;
use althing::{Ballot, Digest, GrantKind, Member, NodeId, PublicKey};

use super::SettledState;
use crate::links::{self, LinkStyle, NavItem};
use crate::model::facts::SystemFacts;
use crate::wording::names::Names;
use crate::wording::words;

/// The number of things of one sort that are found at most.
const MOST: usize = 50;

/// Something that was found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundItem {
    /// The place where it is.
    pub link: String,
    /// Its sort.
    pub sort: &'static str,
    /// It, in words that are made from signed terms.
    pub text: String,
    /// The words that somebody gave it, which promise nothing.
    pub title: String,
}

/// Everything that has all of the words, whatever their case; the newest decisions first.
#[must_use]
pub fn search(state: &SettledState<'_>, text: &str, links: LinkStyle) -> Vec<FoundItem> {
    search_with(state, &Names::of(state), &[], text, links)
}

/// As [`search`], with the names that an installation knows, and with `ballots` that may have been replaced since.
#[doc(hidden)]
#[must_use]
pub fn search_with(
    state: &SettledState<'_>,
    names: &Names<'_>,
    ballots: &[Ballot],
    text: &str,
    links: LinkStyle,
) -> Vec<FoundItem> {
    let number = text.trim().parse().ok();
    let text = folded(text);
    let has_all = |found: &str| has_all(found, &text);
    let number = number.filter(|it| (1..=state.recorded.entries).contains(it));
    let entry = number.map(|number| entry(number, links));
    let words_of_member = |id: NodeId, member: &Member| {
        let keys = [member.voting_key(), member.machine_key.as_ref()];
        let keys = keys.into_iter().flatten().map(PublicKey::fingerprint);
        let keys: String = keys.map(|it| format!(" {it}")).collect();
        format!("{} {} {id}{keys}", member.name, names.person(id))
    };
    let members = state.members.ever();
    let members = members.filter(|(id, member)| has_all(&words_of_member(*id, member)));
    let members = members.map(|(id, _)| found("member", links.node(id), names.person(id)));
    // A system is found by everything that was ever said about it, such as an earlier owner.
    let mut subjects = BTreeMap::<(GrantKind, &str), String>::new();
    for proposal in state.proposals.iter() {
        if let Some((kind, terms)) = proposal.content.action.grants() {
            let id = terms.subject.as_str();
            let said = subjects.entry((kind, id)).or_insert_with(|| id.to_owned());
            said.extend(
                SystemFacts::of(&proposal.content.parameters)
                    .stated()
                    .flat_map(|(_, fact)| [" ", fact]),
            );
        }
    }
    let subjects = subjects.into_iter().filter(|(_, said)| has_all(said));
    let subjects = subjects.map(|((kind, subject), _)| {
        let question = [("subject", subject.to_owned()), ("kind", kind.to_string())];
        let link = links::query(&links.place(NavItem::Authorizations), question);
        found(kind.name(), link, names.system(subject))
    });
    let mut reasons = BTreeMap::<Digest, String>::new();
    for ballot in ballots {
        reasons
            .entry(ballot.proposal)
            .or_default()
            .extend([" ", ballot.rationale.as_str()]);
    }
    let decisions =
        state.proposals.iter().rev().filter(|it| {
            has_all(&(words_of(it) + reasons.get(&it.hash).map_or("", String::as_str)))
        });
    let decisions = decisions.map(|it| FoundItem {
        title: words::title_of(names, &it.content),
        ..found(
            "decision",
            links.proposal(it.id),
            words::effect(state, names, it),
        )
    });
    let all = entry
        .into_iter()
        .chain(members.take(MOST))
        .chain(subjects.take(MOST));
    all.chain(decisions.take(MOST)).collect()
}

/// The models and agents with all of the words that were used here, whether the group has heard of them or not.
#[must_use]
pub fn used(uses: &UseCounts, text: &str, links: LinkStyle) -> Vec<FoundItem> {
    let text = folded(text);
    let names = uses.names.keys().filter(|it| has_all(&it.name, &text));
    let found = names.map(|it| {
        found(
            "used here",
            links.uses(it.kind, &it.name),
            crate::model::inventory::short_name(&it.name).to_owned(),
        )
    });
    found.take(MOST).collect()
}

/// Returns whether a text has all words of another, which is [folded].
pub(crate) fn has_all(text: &str, words: &str) -> bool {
    let text = folded(text);
    !words.trim().is_empty() && words.split_whitespace().all(|word| text.contains(word))
}

/// In lower case, without accents, which not every keyboard has, and without hyphens, on which spellings differ.
pub(crate) fn folded(text: &str) -> String {
    // Descriptions are long, and most need no normalizing.
    if text.is_ascii() {
        return text.to_ascii_lowercase().replace('-', "");
    }
    let letters = text
        .nfd()
        .filter(|letter| !is_combining_mark(*letter) && !"-‐‑–".contains(*letter));
    String::from_iter(letters).to_lowercase()
}

/// An entry that was found.
#[must_use]
pub fn entry(number: u64, links: LinkStyle) -> FoundItem {
    found("entry", links.entry(number), format!("Entry {number}"))
}

fn found(sort: &'static str, link: String, text: String) -> FoundItem {
    FoundItem {
        link,
        sort,
        text,
        title: String::new(),
    }
}

/// What a decision is found by, including the case for it and the reasons that voters gave.
fn words_of(proposal: &ProposalState) -> String {
    let content = &proposal.content;
    let subject = content.action.subject().unwrap_or_default();
    let kind = content.action.kind();
    let mut words = format!(
        "{} {kind} {subject} {} {} {}",
        content.title, proposal.id, proposal.hash, content.description
    );

    let voters = proposal.electorate.values();
    for vote in voters.flat_map(|voter| voter.vote.iter().chain(&voter.late_vote)) {
        words.push(' ');
        words.push_str(vote.ballot.content().rationale.as_str());
    }
    words
}
