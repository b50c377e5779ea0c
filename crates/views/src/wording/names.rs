//! Display names for systems and members.

#![allow(clippy::disallowed_types, reason = "the names are only looked up")]

mod surface;
mod uses;
mod versions;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::str::FromStr;
use std::sync::OnceLock;

use parking_lot::Mutex;
use serde_json::{Map, Value};
use unicode_normalization::UnicodeNormalization as _;

use crate::model::facts::{SYSTEM, member_name, system_name};
use crate::model::inventory::short_name;
use crate::model::standing::KINDS;
use crate::model::subjects::subject_for;
use crate::model::system_uses::UseIndex;
use crate::model::versions::VersionIndex;
use crate::settled::former_names::FormerNames;
use crate::text::joiners::is_joiner;
use crate::{input, layout};
use althing::internal::outgrown::offered_key;
use althing::internal::plan::TOKEN_NAME;
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::values::label::{Label, Name};
use althing::values::slug::Slug;
use althing::{
    Action, Digest, GrantKind, NodeId, ProposalId, ProposalKind, ProposalStatus, State, Subject,
};

/// A person's name as typed in an invitation, with the member name derived from it: `Åsa Lind` becomes `asa-lind`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PersonName {
    pub name: Slug,
    pub display_name: Option<Name>,
}

impl FromStr for PersonName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let typed = Vec::from_iter(text.split_whitespace()).join(" ");
        let shown = String::from_iter(typed.nfc()).parse::<Name>();
        let shown = shown.map_err(|error| error.to_string())?;
        let ascii = ascii_letters(&typed);
        // "Dr. 王芳" and "Dr. Ольга" have the same ASCII letters, so a name that loses a whole word gets a hash.
        let loses_a_word = typed
            .split([' ', '.', '-'])
            .any(|word| word.contains(char::is_alphanumeric) && ascii_letters(word).is_empty());
        let name = match input::name(&ascii) {
            Ok(name) if !loses_a_word => name,
            _ => with_hash(&ascii, &shown)?,
        };
        Ok(Self {
            display_name: (shown.as_str() != name.as_str()).then_some(shown),
            name,
        })
    }
}

impl PersonName {
    /// The name as it was typed.
    pub fn shown(&self) -> &str {
        self.display_name
            .as_ref()
            .map_or(self.name.as_str(), Name::as_str)
    }

    /// Whether the display name `other` is this person's. Case and look-alike letters are ignored, but accents are not:
    /// "Asa Lind" is a different person from "Åsa Lind".
    pub fn is_shown_as(&self, other: &str) -> bool {
        let [own, other] = [self.shown(), other].map(|name| name.replace(' ', "-"));
        own.to_lowercase() == other.to_lowercase() || appearance(&own) == appearance(&other)
    }

    /// Appends a hash to the member name, for when someone else already has the usual name.
    #[must_use]
    pub fn made_distinct(mut self) -> Self {
        if let Some(shown) = &self.display_name
            && let Ok(name) = with_hash(&ascii_letters(shown.as_str()), shown)
        {
            self.name = name;
        }
        self
    }

    /// Whether a member's name is one that an invitation derives from this display name.
    pub(crate) fn spells(shown: &Name, name: &Slug) -> bool {
        let Ok(person) = shown.as_str().parse::<Self>() else {
            return false;
        };
        person.name == *name || person.made_distinct().name == *name
    }
}

fn ascii_letters(text: &str) -> String {
    let mut ascii = String::new();
    for letter in text.nfd().flat_map(char::to_lowercase) {
        // Unicode does not decompose these into a letter and an accent.
        match letter {
            'æ' => ascii += "ae",
            'œ' => ascii += "oe",
            'ß' => ascii += "ss",
            'þ' => ascii += "th",
            'ð' | 'đ' => ascii.push('d'),
            'ħ' => ascii.push('h'),
            'ı' => ascii.push('i'),
            'ł' => ascii.push('l'),
            'ø' => ascii.push('o'),
            'a'..='z' | '0'..='9' | ' ' | '.' | '-' => ascii.push(letter),
            _ => {}
        }
    }
    ascii
}

fn with_hash(ascii: &str, shown: &Name) -> Result<Slug, String> {
    let start = match ascii.trim_matches([' ', '.', '-']) {
        "" => "member",
        start => start,
    };
    let hash = Digest::of(shown.as_str().as_bytes()).short();
    input::name(&format!("{start:.50}-{hash}"))
}

/// A proposer's name, and the token with which a pipeline asked it to propose. Without that, a member who approves the
/// pipeline's release would seem to approve its own change.
pub(crate) fn with_token(proposer: &str, parameters: &Map<String, Value>) -> String {
    let token = parameters.get(TOKEN_NAME).and_then(Value::as_str);
    match token.and_then(|name| name.parse::<Label>().ok()) {
        Some(name) => format!("{proposer} (for token {})", layout::quoted(name.as_str())),
        None => proposer.to_owned(),
    }
}

/// The display names of a group's systems and members.
pub struct Names<'a> {
    state: &'a State,
    /// Collected on first use, since many pages name no system.
    systems: OnceLock<Systems>,
    /// The only system whose given name is needed. See [`Names::about`].
    only: Option<Subject>,
    uses: UseIndex<'a>,
    versions: VersionIndex<'a>,
    version_titles: Mutex<BTreeMap<Subject, versions::Titles>>,
    people: BTreeMap<NodeId, String>,
    /// The display names that members had before they were renamed.
    former: FormerNames,
    /// The fingerprints of the keys whose invitations were cancelled.
    cancelled_keys: BTreeSet<Digest>,
    is_for_terminal: bool,
    /// False for text that may end up in JSON.
    is_for_people: bool,
    /// False only if the installation knows that no software is connected.
    may_have_software: bool,
}

/// The systems that a proposal describes. All others are shown by their identifiers, which are looked up in the state.
struct Systems {
    names: HashMap<String, String>,
    /// The number of systems whose names have each [`appearance`].
    namesakes: HashMap<String, usize>,
}

impl Systems {
    fn of(names: &Names<'_>) -> Self {
        let mut systems = Self {
            names: HashMap::new(),
            namesakes: HashMap::new(),
        };
        let proposals = &names.state.proposals;
        let described = match &names.only {
            Some(subject) => Vec::from_iter(proposals.described_about(subject.as_str())),
            None => Vec::from_iter(proposals.with_parameter(SYSTEM)),
        };

        let mut by_subject = HashMap::<&Subject, Vec<&ProposalState>>::new();
        for proposal in described {
            if let Some((_, terms)) = proposal.content.action.grants() {
                by_subject.entry(&terms.subject).or_default().push(proposal);
            }
        }

        for (subject, described) in by_subject {
            let id = subject.as_str();
            let name = given_name(names, subject, &described);
            systems.add(id, name.unwrap_or(short_name(id)));
        }
        systems
    }

    fn add(&mut self, id: &str, name: &str) {
        self.names.insert(id.to_owned(), name.to_owned());
        *self
            .namesakes
            .entry(appearance(name).into_owned())
            .or_default() += 1;
    }
}

/// A system's latest name. A mere proposal can't rename a system that the group has approved.
///
/// A system with several uses is shown by its identifier, so that no single use is mistaken for the whole system.
fn given_name<'a>(
    names: &Names<'_>,
    subject: &Subject,
    described: &[&'a ProposalState],
) -> Option<&'a str> {
    let grants = GrantKind::ALL.iter();
    let grants = grants.map(|kind| names.state.grants.of(*kind, subject).len());
    let grants: usize = grants.sum();
    let has_several_uses = |kind: &GrantKind| names.uses(*kind, subject).are_several();
    if grants > 1 && KINDS.iter().any(has_several_uses) {
        return None;
    }

    let latest_first = described.iter().rev();
    latest_first
        .filter(|proposal| grants == 0 || proposal.status == ProposalStatus::Passed)
        .find_map(|proposal| system_name(&proposal.content.parameters))
}

/// Whether a name such as "DermaLens" or "Copilot (HR)" already shows the identifier, which then need not be repeated.
pub(super) fn shows_identifier(name: &str, short: &str) -> bool {
    let product = name.split_once(" (").map_or(name, |(product, _)| product);
    product.eq_ignore_ascii_case(short)
}

/// Normalizes a name for comparing look-alikes (Unicode TS 39). `Chen` becomes `chen`, even with a Cyrillic first
/// letter.
///
/// ASCII letters are only lowercased, which keeps this fast for a page that compares all names.
pub fn appearance(name: &str) -> Cow<'_, str> {
    if name.is_ascii() {
        return match name.bytes().any(|byte| byte.is_ascii_uppercase()) {
            true => name.to_ascii_lowercase().into(),
            false => name.into(),
        };
    }
    let mut shapes = String::new();
    for letter in name.nfd().filter(|letter| !is_joiner(*letter)) {
        if letter.is_ascii() {
            shapes.push(letter);
            continue;
        }
        for shape in unicode_security::skeleton(letter.encode_utf8(&mut [0; 4])) {
            // The standard maps every capital I to a lowercase L.
            let is_capital_i = shape == 'l' && letter.is_uppercase();
            shapes.push(if is_capital_i { 'i' } else { shape });
        }
    }
    shapes.to_lowercase().into()
}

impl<'a> Names<'a> {
    pub const fn state(&self) -> &'a State {
        self.state
    }

    /// Names from signed proposals.
    pub fn of(state: &'a State) -> Self {
        let kinds = [ProposalKind::AddNode, ProposalKind::ChangeNode];
        let mut passed = state.proposals.of_kinds(&kinds);
        passed.retain(|proposal| proposal.status == ProposalStatus::Passed);
        passed.sort_by_key(|proposal| proposal.ended.as_ref().map(|end| end.entry));

        let unique_names = FormerNames::of(state);
        let mut people = BTreeMap::<NodeId, String>::new();
        let mut former = FormerNames::default();
        for proposal in passed {
            let (node, entry) = match (&proposal.content.action, &proposal.ended) {
                (Action::AddNode(new), Some(end)) => (new.keys.node, end.entry),
                (Action::ChangeNode(change), Some(end)) => (change.node, end.entry),
                _ => continue,
            };
            let shown = member_name(&proposal.content.parameters);
            if shown.is_some() || proposal.former_name().is_some() {
                let unique = unique_names.at(node, entry - 1);
                let before = people.get(&node).map(String::as_str).or(unique);
                let before = before.map_or_else(|| state.members.name_of(node), str::to_owned);
                former.push(node, before, entry);
            }
            if let Some(shown) = shown {
                people.insert(node, shown.to_string());
            }
        }

        Self {
            state,
            systems: OnceLock::new(),
            only: None,
            uses: UseIndex::of(state),
            versions: VersionIndex::of(state),
            version_titles: Mutex::default(),
            people,
            former,
            cancelled_keys: BTreeSet::new(),
            is_for_terminal: false,
            is_for_people: false,
            may_have_software: true,
        }
    }

    fn systems(&self) -> &Systems {
        self.systems.get_or_init(|| Systems::of(self))
    }

    /// Reads only the name of `subject`; other systems are shown by their identifiers. Use this for text about one
    /// system that the reader requested by identifier, where no namesake can be mistaken for it.
    #[must_use]
    pub fn about(self, subject: &Subject) -> Self {
        Self {
            systems: OnceLock::new(),
            only: Some(subject.clone()),
            ..self
        }
    }

    /// Adds names that only this installation knows, because the founding statement has no room for them.
    pub fn with_people(mut self, people: impl IntoIterator<Item = (NodeId, String)>) -> Self {
        for (node, name) in people {
            self.people.entry(node).or_insert(name);
        }
        self
    }

    /// Adds the keys whose invitations this installation has cancelled.
    pub fn with_cancelled_keys(self, cancelled_keys: BTreeSet<Digest>) -> Self {
        Self {
            cancelled_keys,
            ..self
        }
    }

    /// Whether an action would admit a key whose invitation was cancelled.
    pub fn is_cancelled(&self, action: &Action) -> bool {
        offered_key(action).is_some_and(|key| self.cancelled_keys.contains(&key.fingerprint()))
    }

    /// Adds the name of a system that so far exists only in a draft.
    pub fn propose(&mut self, id: &str, name: &str) {
        let systems = self.systems.take();
        let mut systems = systems.unwrap_or_else(|| Systems::of(self));
        let is_known =
            systems.names.contains_key(id) || self.state.proposals.has_grant_proposal(id);
        if !name.is_empty() && !is_known {
            systems.add(id, name);
        }
        self.systems = systems.into();
    }

    /// A member's display name. If another member's looks the same, the unique name follows.
    pub fn person(&self, node: NodeId) -> String {
        let unique = self.state.members.name_of(node);
        let Some(name) = self.people.get(&node) else {
            return unique;
        };
        if self.namesake(name, node).is_some() {
            format!("{name} ({unique})")
        } else {
            name.clone()
        }
    }

    /// A member's display name when it proposed a vote, [with the token](with_token) that asked for it.
    pub fn proposer(&self, vote: ProposalId, node: NodeId) -> String {
        let current = self.person(node);
        let Some(vote) = self.state.proposals.get(vote) else {
            return current;
        };
        let name = self.former.at(node, vote.entry).unwrap_or(&current);
        with_token(name, &vote.content.parameters)
    }

    /// A member's display name when it took part in a vote.
    pub fn voter(&self, vote: ProposalId, node: NodeId) -> String {
        let vote = self.state.proposals.get(vote);
        let former = vote.and_then(|vote| self.former.in_vote(node, vote));
        former.map_or_else(|| self.person(node), str::to_owned)
    }

    /// A member other than `node` whose name looks like this one.
    pub(crate) fn namesake(&self, name: &str, node: NodeId) -> Option<NodeId> {
        let name = appearance(name);
        let mut members = self.state.members.iter();
        let found = members.find(|(other, member)| {
            let shown = self
                .people
                .get(other)
                .map_or(member.name.as_str(), String::as_str);
            *other != node && appearance(shown) == name
        });
        found.map(|(other, _)| other)
    }

    /// Whether several systems have a name that looks like this one.
    pub(crate) fn is_shared(&self, name: &str) -> bool {
        let systems = self.systems();
        let look = appearance(name);
        // Identifiers are ASCII, so their appearance is their lower case.
        let mut unnamed = BTreeSet::new();
        for prefix in ["urn:model:", "urn:agent:", ""] {
            let spellings = self
                .state
                .proposals
                .spellings_of(&format!("{prefix}{look}"));
            unnamed.extend(spellings.into_iter().map(Subject::as_str));
        }
        unnamed.retain(|id| !systems.names.contains_key(*id) && appearance(short_name(id)) == look);
        systems.namesakes.get(&*look).unwrap_or(&0) + unnamed.len() > 1
    }

    /// The name of a system that has been proposed or drafted.
    fn known_name<'b>(&'b self, id: &'b str) -> Option<&'b str> {
        if let Some(name) = self.systems().names.get(id) {
            return Some(name);
        }
        let is_proposed = id.contains(':') && self.state.proposals.has_grant_proposal(id);
        is_proposed.then(|| short_name(id))
    }

    /// The members' display names, to build other [`Names`] from.
    pub(crate) fn people(&self) -> BTreeMap<NodeId, String> {
        self.people.clone()
    }

    /// The display name of the member that the ledger calls `name`, such as `asa-lind`.
    pub fn person_named(&self, name: &str) -> String {
        let members = &self.state.members;
        let former = || {
            members
                .ever()
                .find(|(_, member)| member.name.as_str() == name)
        };
        match members.named(name).or_else(former) {
            Some((node, _)) => self.person(node),
            None => name.to_owned(),
        }
    }

    /// The name of what a freeze applies to, within a sentence.
    pub fn target(&self, target: &FreezeTarget) -> String {
        match target {
            FreezeTarget::Everything => "everything".to_owned(),
            FreezeTarget::Subject(subject) => self.system(subject.as_str()),
        }
    }

    /// A system's name. Its identifier follows unless the name spells it, so that a name can't hide what is meant.
    pub fn system(&self, id: &str) -> String {
        if self.is_for_terminal {
            return self.identifier(id);
        }
        let short = short_name(id);
        let Some(name) = self.known_name(id) else {
            return short.to_owned();
        };
        let is_shared = self.is_shared(name);
        let kind = if id.starts_with("urn:agent:") {
            GrantKind::Agent
        } else {
            GrantKind::Model
        };
        let spells_it = || subject_for(name, kind).is_ok_and(|subject| subject.as_str() == id);
        match (name == short, is_shared) {
            (true, false) => short.to_owned(),
            (true, true) if short == id => id.to_owned(),
            (false, false) if shows_identifier(name, short) || spells_it() => name.to_owned(),
            (_, true) if short != id => format!("{name} ({kind} {short})"),
            _ => format!("{name} ({short})"),
        }
    }
}
