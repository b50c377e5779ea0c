//! Searches for a name, title, reason, subject, id, hash or entry number.

pub(crate) mod excerpt;

use std::collections::{BTreeMap, BTreeSet};

use unicode_normalization::char::{decompose_canonical, is_combining_mark};

use crate::wording::versions::revoked_grant;
use althing::records::UseCounts;
use althing::rules::state::ProposalState;
use althing::{Ballot, Digest, GrantKind, Scope};

use super::SettledState;
use crate::links::{self, LinkStyle, NavItem};
use crate::model::facts::{SystemFacts, system_name};
use crate::model::inventory::short_name;
use crate::model::outcome::Outcome;
use crate::text::joiners::is_joiner;
use crate::wording::effect::Effect;
use crate::wording::names::Names;
use crate::wording::words;

/// The maximum number of passages that one result shows.
const PASSAGES: usize = 3;

/// A text that is searched, with its label, such as "Owner".
type Field = (&'static str, String);

/// A search result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundItem {
    /// The URL of the result.
    pub link: String,
    /// The kind of result, such as "member" or "decision".
    pub sort: &'static str,
    /// The result's name, or a decision's effect as generated from its signed terms.
    pub text: String,
    /// The proposer's title, which is not binding. Empty unless the result is a decision.
    pub title: String,
}

/// A result with the texts that it was found in.
#[derive(Debug, Clone)]
pub struct Hit {
    pub(crate) item: FoundItem,
    pub(crate) decision: Option<(Effect, Outcome)>,
    /// The texts that were searched. Free text, such as a description, comes before identifiers.
    fields: Vec<Field>,
}

impl Hit {
    const fn of(item: FoundItem, fields: Vec<Field>) -> Self {
        Self {
            item,
            decision: None,
            fields,
        }
    }

    /// Excerpts that contain the [folded] `words` that the result's name and title don't show.
    pub(crate) fn passages(&self, words: &str) -> Vec<Field> {
        let name = match &self.decision {
            Some((effect, _)) => format!(
                "{} {} {}",
                effect.label.name,
                effect.label.tag.as_deref().unwrap_or_default(),
                effect.term_with_version()
            ),
            None => self.item.text.clone(),
        };
        let mut shown = format!("{name} {}", self.item.title);

        let mut passages = Vec::new();
        for word in words.split_whitespace() {
            if passages.len() == PASSAGES || has_all(&shown, word) {
                continue;
            }
            if let Some((label, text)) = self.fields.iter().find(|(_, text)| has_all(text, word))
                && let Some(passage) = excerpt::around(text, word)
            {
                shown.extend([" ", &passage]);
                passages.push((*label, passage));
            }
        }
        passages
    }
}

/// Everything that a search found: members and systems first, then decisions, the newest first.
pub struct Matches<'a> {
    state: &'a SettledState<'a>,
    names: &'a Names<'a>,
    links: LinkStyle,
    hits: Vec<Hit>,
    /// Wording a decision takes time, so that is left until its page is asked for.
    decisions: Vec<(&'a ProposalState, Vec<Field>)>,
}

impl<'a> Matches<'a> {
    #[must_use]
    pub fn of(
        state: &'a SettledState<'a>,
        names: &'a Names<'a>,
        ballots: &[Ballot],
        text: &str,
        links: LinkStyle,
    ) -> Self {
        let mut hits = Vec::new();
        if let Ok(number) = text.trim().parse()
            && (1..=state.recorded.entries).contains(&number)
        {
            hits.push(Hit::of(entry(number, links), Vec::new()));
        }

        let words = words_of(text);
        hits.extend(members(state, names, &words, links));
        hits.extend(systems(state, names, &words, links));
        Self {
            state,
            names,
            links,
            hits,
            decisions: decisions(state, names, ballots, &words),
        }
    }

    /// Adds what was found outside the state, unless it is listed already.
    pub fn add(&mut self, items: impl IntoIterator<Item = FoundItem>) {
        let mut listed = BTreeSet::from_iter(self.hits.iter().map(|hit| hit.item.link.clone()));
        for item in items {
            if listed.insert(item.link.clone()) {
                self.hits.push(Hit::of(item, Vec::new()));
            }
        }
    }

    #[must_use]
    pub const fn total(&self) -> usize {
        self.hits.len() + self.decisions.len()
    }

    /// Up to `most` results, after the first `from`.
    #[must_use]
    pub fn page(&self, from: usize, most: usize) -> Vec<Hit> {
        let mut page = Vec::from_iter(self.hits.iter().skip(from).take(most).cloned());
        let skipped = from.saturating_sub(self.hits.len());
        for (vote, fields) in self.decisions.iter().skip(skipped).take(most - page.len()) {
            page.push(self.decision(vote, fields));
        }
        page
    }

    fn decision(&self, vote: &ProposalState, fields: &[Field]) -> Hit {
        let link = self.links.proposal(vote.id);
        let text = words::effect(self.state, self.names, vote);
        Hit {
            item: FoundItem {
                title: words::title_of(self.names, &vote.content),
                ..found("decision", link, text)
            },
            decision: Some((Effect::of(self.state, self.names, vote), Outcome::of(vote))),
            fields: fields.to_vec(),
        }
    }
}

fn members(state: &SettledState<'_>, names: &Names<'_>, words: &str, links: LinkStyle) -> Vec<Hit> {
    let members = state.members.ever().filter_map(|(id, member)| {
        let mut fields = vec![
            ("Name", names.person(id)),
            ("Short name", member.name.to_string()),
            ("Id", id.to_string()),
        ];
        let keys = member.voting_key().into_iter().chain(&member.machine_key);
        fields.extend(keys.map(|key| ("Key", key.fingerprint().to_string())));
        have_all(&fields, words)
            .then(|| Hit::of(found("member", links.node(id), names.person(id)), fields))
    });
    members.collect()
}

/// Finds systems by any fact that was ever proposed for them, such as an earlier owner.
fn systems(state: &SettledState<'_>, names: &Names<'_>, words: &str, links: LinkStyle) -> Vec<Hit> {
    let mut subjects = BTreeMap::<(GrantKind, &str), Vec<Field>>::new();
    for proposal in state.proposals.iter().rev() {
        if let Some((kind, terms)) = proposal.content.action.grants() {
            let facts = SystemFacts::of(&proposal.content.parameters);
            let fields = subjects.entry((kind, terms.subject.as_str())).or_default();
            fields.extend(facts.stated().map(|(label, fact)| (label, fact.clone())));
            fields.extend(digests(&terms.scope));
        }
    }

    let systems = subjects
        .into_iter()
        .filter_map(|((kind, subject), mut fields)| {
            fields.push(("Identifier", identifier(subject, words).to_owned()));
            if !have_all(&fields, words) {
                return None;
            }
            let question = [("subject", subject), ("kind", kind.name())];
            let link = links::query(&links.place(NavItem::Authorizations), question);
            Some(Hit::of(
                found(kind.name(), link, names.system(subject)),
                fields,
            ))
        });
    systems.collect()
}

fn decisions<'a>(
    state: &'a SettledState<'a>,
    names: &Names<'_>,
    ballots: &[Ballot],
    words: &str,
) -> Vec<(&'a ProposalState, Vec<Field>)> {
    let mut reasons = BTreeMap::<Digest, Vec<&Ballot>>::new();
    for ballot in ballots {
        reasons.entry(ballot.proposal).or_default().push(ballot);
    }

    let mut decisions = Vec::new();
    for vote in state.proposals.iter().rev() {
        let ballots = reasons.get(&vote.hash).map_or(&[][..], Vec::as_slice);
        let fields = fields_of(names, vote, ballots, words);
        if have_all(&fields, words) {
            decisions.push((vote, fields));
        }
    }
    decisions
}

/// Finds the models and agents used here whose names contain all of the words, even if they were never proposed.
#[must_use]
pub fn used(uses: &UseCounts, text: &str, links: LinkStyle) -> Vec<FoundItem> {
    let text = words_of(text);
    let names = uses
        .names
        .keys()
        .filter(|it| has_all(identifier(&it.name, &text), &text));
    let found = names.map(|it| {
        found(
            "used here",
            links.uses(it.kind, &it.name),
            short_name(&it.name).to_owned(),
        )
    });
    found.collect()
}

/// The [folded] words of a query, without the punctuation that is pasted with a label or a digest.
pub(crate) fn words_of(query: &str) -> String {
    let is_punctuation = |letter: char| "\"“”„‚«»‹›「」()[],.;:\\".contains(letter);
    let query = folded(query);
    let mut words = Vec::new();
    for word in query.split_whitespace() {
        let word = word.trim_matches(is_punctuation);
        let prefixes = ["sha256:", "artifact="];
        let digest = prefixes.iter().find_map(|prefix| word.strip_prefix(prefix));
        words.push(digest.unwrap_or(word));
    }
    words.join(" ")
}

/// The part of a system's identifier that is searched. Nearly all begin with `urn:model:`, so that counts only for
/// `words` that look like a whole identifier.
pub(crate) fn identifier<'a>(id: &'a str, words: &str) -> &'a str {
    if words.contains("urn:") {
        return id;
    }
    short_name(id)
}

/// Returns whether `text` contains all of the `words`, which must already be [folded].
pub(crate) fn has_all(text: &str, words: &str) -> bool {
    let text = folded(text);
    !words.trim().is_empty() && words.split_whitespace().all(|word| text.contains(word))
}

fn have_all(fields: &[Field], words: &str) -> bool {
    let texts = Vec::from_iter(fields.iter().map(|(_, text)| text.as_str()));
    has_all(&texts.join(" "), words)
}

/// Normalizes text for matching. It lowercases the text, and removes accents, which not every keyboard has, and
/// hyphens, apostrophes and joiners, on which spellings and keyboards differ.
pub(crate) fn folded(text: &str) -> String {
    // Descriptions are long, and most need no normalizing.
    if text.is_ascii() {
        return text.to_ascii_lowercase().replace(['-', '\'', '`'], "");
    }
    let mut folded = String::with_capacity(text.len());
    for letter in text.chars() {
        fold_into(&mut folded, letter);
    }
    folded
}

/// Appends one [folded] character. The result must not depend on neighbouring characters, so that a match can be traced
/// back to the original text.
fn fold_into(folded: &mut String, letter: char) {
    decompose_canonical(letter, |part| {
        for small in part.to_lowercase() {
            match small {
                '-' | '‐' | '‑' | '–' => {}
                '\'' | '`' | '´' | '‘' | '’' | 'ʼ' | '′' => {}
                'ς' => folded.push('σ'),
                'ß' => folded.push_str("ss"),
                _ if is_combining_mark(small) || is_joiner(small) => {}
                _ => folded.push(small),
            }
        }
    });
}

/// The search result for an entry number.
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

/// The searchable texts of a decision, including its description and the reasons that voters gave.
fn fields_of(
    names: &Names<'_>,
    proposal: &ProposalState,
    ballots: &[&Ballot],
    words: &str,
) -> Vec<Field> {
    let content = &proposal.content;
    let name = system_name(&content.parameters).unwrap_or_default();
    let mut fields = vec![
        ("Name", name.to_owned()),
        ("Description", content.description.to_string()),
    ];

    let voters = proposal.electorate.values();
    let votes = voters.flat_map(|voter| voter.vote.iter().chain(&voter.late_vote));
    let ballots = votes
        .map(|vote| vote.ballot.content())
        .chain(ballots.iter().copied());
    let reasons = ballots
        .map(|ballot| ballot.rationale.as_str())
        .filter(|reason| !reason.is_empty());
    fields.extend(reasons.map(|reason| ("A member's reason", reason.to_owned())));

    let subject = content.action.subject().unwrap_or_default();
    fields.extend([
        ("Identifier", identifier(&subject, words).to_owned()),
        ("Title", content.title.to_string()),
        ("Kind", content.action.kind().to_string()),
        ("Id", proposal.id.to_string()),
        ("Hash", proposal.hash.to_string()),
    ]);

    let state = names.state();
    let mut labelled =
        Vec::from_iter(revoked_grant(state, &content.action).map(|(_, it)| &it.terms));
    if let Some((_, terms)) = content.action.grants() {
        labelled.push(terms);
        let replaced = terms.replaces.iter().filter_map(|id| state.grants.get(*id));
        labelled.extend(replaced.map(|grant| &grant.terms));
    }
    for terms in labelled {
        let label = names.label(terms).proposed_as(content.title.as_str());
        fields.push(("Version", label.to_string()));
        fields.extend(digests(&terms.scope));
    }
    fields
}

/// People paste a digest with the word before it, as pages show it.
fn digests(scope: &Scope) -> impl Iterator<Item = Field> {
    scope
        .artifact_digests()
        .into_iter()
        .map(|digest| ("Version", format!("files {digest}")))
}
