//! Resolves a name in a log to one of the group's subjects, and says how certain the match is.

use std::cmp::Reverse;

use super::mapping::rules::Rules;
use super::mapping::values::Target;
use crate::records::RecordKind;
use crate::records::usage::judgement::grant_kinds;
use crate::rules::kind::GrantKind;
use crate::rules::names::{SubjectName, logged_model};
use crate::rules::state::State;
use crate::values::id::Subject;

/// The most parts that are cut from one name to find a similar one.
const MAX_CUTS: usize = 4;

/// The endings of files with a model's weights.
const WEIGHT_FILES: [&str; 12] = [
    "bin",
    "ckpt",
    "gguf",
    "h5",
    "joblib",
    "keras",
    "onnx",
    "pkl",
    "pt",
    "pth",
    "safetensors",
    "tflite",
];

/// How a name relates to the group's subjects. Only a listed name is certain.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum NameStanding {
    /// The name is a subject, is mapped to one, or is listed as unapproved.
    Listed(Option<Subject>),
    /// A listed name with a date or `:latest`, as in an API's response.
    Snapshot(Subject),
    /// The name differs from a subject's in case, path, tag, version or file type.
    Similar(Subject),
    /// A mapping file gives it a subject that the group does not know, probably by a typing mistake.
    Mistyped(Subject),
    Unknown,
}

impl NameStanding {
    pub(in crate::records) fn of(names: &KnownNames<'_>, name: &str) -> Self {
        let name = if names.rules.names.contains_key(name) {
            name
        } else {
            name.trim()
        };

        match names.rules.names.get(name) {
            Some(Target(Some(target))) => {
                let subject = subject_of(target, names.kind);
                let is_known = names.known(subject.as_str()).is_some();
                return match is_known
                    || !names.has_mapping
                    || names.default() == Some(subject.clone())
                {
                    true => Self::Listed(Some(subject)),
                    false => Self::Mistyped(subject),
                };
            }
            Some(Target(None)) => {
                return Self::Listed(names.listed(name).or_else(|| name.parse().ok()));
            }
            None => {}
        }

        if let Some(subject) = names.listed(name) {
            return Self::Listed(Some(subject));
        }
        if let Some(subject) = undated(name).and_then(|name| names.listed(name)) {
            return Self::Snapshot(subject);
        }
        names.similar(name).map_or(Self::Unknown, Self::Similar)
    }
}

/// The names that the ledger and a mapping have for one kind of call.
pub(in crate::records) struct KnownNames<'a> {
    pub(crate) rules: &'a Rules,
    pub(crate) state: &'a State,
    pub(crate) kind: RecordKind,
    /// The rules come from a mapping file.
    pub(crate) has_mapping: bool,
}

impl<'a> KnownNames<'a> {
    /// Returns the names as a draft sees them: none is mistyped yet.
    pub(crate) const fn open(rules: &'a Rules, state: &'a State, kind: RecordKind) -> Self {
        Self {
            rules,
            state,
            kind,
            has_mapping: false,
        }
    }

    /// Returns the subject of calls that name none.
    pub(crate) fn default(&self) -> Option<Subject> {
        self.rules.default_subject(self.kind)
    }

    fn listed(&self, name: &str) -> Option<Subject> {
        match self.rules.names.get(name) {
            Some(Target(Some(target))) => Some(subject_of(target, self.kind)),
            _ => self.known(name),
        }
    }

    fn known(&self, name: &str) -> Option<Subject> {
        known_subject(self.state, self.kind, name)
    }

    /// Returns every subject of this kind that has had a grant.
    pub(crate) fn subjects(&self) -> impl Iterator<Item = &Subject> {
        let grants = self.state.grants.iter().map(|(_, grant)| grant);
        let own = grants.filter(|grant| grant_kinds(self.kind).contains(&grant.kind));
        own.map(|grant| &grant.terms.subject)
    }

    /// Returns a subject that a name may mean, as `Legacy` or `legacy:v2` may mean `did:example:legacy`.
    fn similar(&self, name: &str) -> Option<Subject> {
        let default = self.default();
        stems(name).into_iter().find_map(|stem| {
            let is_similar = |subject: &&Subject| {
                let last = subject.as_str().splitn(3, ':').nth(2);
                last.is_some_and(|last| last.eq_ignore_ascii_case(stem))
            };
            default
                .iter()
                .chain(self.subjects())
                .find(is_similar)
                .cloned()
        })
    }
}

/// Returns the subject that the group knows under a name from a log.
pub(crate) fn known_subject(state: &State, kind: RecordKind, name: &str) -> Option<Subject> {
    if kind != RecordKind::Action {
        return logged_model(state, name);
    }
    let agent = subject_of(&name.parse().ok()?, kind);
    let has_grants = |kind: &GrantKind| !state.grants.of(*kind, &agent).is_empty();
    grant_kinds(kind).iter().any(has_grants).then_some(agent)
}

pub(crate) fn subject_of(name: &SubjectName, kind: RecordKind) -> Subject {
    name.subject(match kind {
        RecordKind::Action => GrantKind::Agent,
        _ => GrantKind::Model,
    })
}

/// Returns a subject as people write it in a log of this kind.
pub(crate) fn name_of(subject: &Subject, kind: RecordKind) -> Option<SubjectName> {
    let bare = subject
        .as_str()
        .splitn(3, ':')
        .nth(2)
        .and_then(|name| name.parse().ok());
    let bare = bare.filter(|name| subject_of(name, kind) == *subject);
    bare.or_else(|| subject.as_str().parse().ok())
}

/// Returns a name without its ending, if that is `:latest` or a date such as `-2024-08-06`, `@20240806` or `-0613`.
fn undated(name: &str) -> Option<&str> {
    let dates = ["-0000-00-00", "-00000000", "@00000000", "-0000"];
    let dated = dates.into_iter().find_map(|pattern| {
        let (stem, end) = name.split_at_checked(name.len().checked_sub(pattern.len())?)?;
        let shape = end
            .bytes()
            .map(|byte| if byte.is_ascii_digit() { b'0' } else { byte });
        shape.eq(pattern.bytes()).then_some(stem)
    });
    dated.or_else(|| name.strip_suffix(":latest"))
}

/// Returns a name with and without a publisher, tag, version or date, the longest first.
fn stems(name: &str) -> Vec<&str> {
    // As in `us.anthropic.NAME` and `ft:NAME:acme`.
    let unprefixed = std::iter::successors(Some(name), |name| {
        let (prefix, rest) = name.split_once(['.', ':'])?;
        let is_publisher = name[prefix.len()..].starts_with('.')
            && prefix.bytes().all(|byte| byte.is_ascii_alphabetic());
        (is_publisher || prefix == "ft").then_some(rest)
    });
    let in_path = name.match_indices('/').map(|(at, _)| &name[at + 1..]);
    let in_path = in_path.take(2 * MAX_CUTS).chain(name.rsplit('/').next());

    let mut stems = Vec::new();
    for name in unprefixed.take(MAX_CUTS).chain(in_path) {
        let separators = name.match_indices(['-', '_', '.', ' ']);
        // As in `NAME.Q4_K_M.gguf` and `NAMEv2`.
        let is_file = name
            .rsplit('.')
            .next()
            .is_some_and(|end| WEIGHT_FILES.contains(&end));

        let version = name
            .rmatch_indices(['v', 'V'])
            .take(1)
            .filter(|(at, _)| is_release(&name[*at..]));
        let endings = name
            .match_indices('.')
            .filter(|_| is_file)
            .take(MAX_CUTS)
            .chain(version);
        let releases = separators.filter(|(at, _)| is_release(&name[at + 1..]));
        let cuts = name.match_indices([':', '@', '/']).take(MAX_CUTS);
        let cuts = cuts.chain(releases.take(MAX_CUTS)).chain(endings);
        stems.extend(cuts.map(|(at, _)| &name[..at]).chain([name]));
    }

    stems.retain(|stem| !stem.is_empty());
    stems.sort_by_key(|stem| Reverse(stem.len()));
    stems
}

/// Returns whether the rest of a name starts with a date, a version or a file type, unlike the size in `llama-70b`.
fn is_release(rest: &str) -> bool {
    let word = rest.split(['-', '_', '.', ' ', ':', '@']).next();
    let word = word
        .unwrap_or(rest)
        .trim_matches(['(', ')'])
        .to_ascii_lowercase();
    let number = word.strip_prefix('v').unwrap_or(&word);
    matches!(&*word, "latest" | "preview")
        || WEIGHT_FILES.contains(&&*word)
        || !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())
}
