//! What one grant needs that a check did not supply.

use std::collections::{BTreeMap, BTreeSet};

use crate::SettledState;
use crate::layout::{self, shell_word};
use crate::model::standing::ARTIFACT;
use althing::authorization::Question;
use althing::internal::authorization::Standings;
use althing::values::scope::{ScopeDimension, ScopeKey};
use althing::{Context, Digest, GrantId, Scope, State};

/// The restrictions of a live grant that a check's context does not meet.
pub struct GrantShortfall {
    pub grant: GrantId,
    /// Explains files that were denied although their digests don't show why.
    pub remark: Option<&'static str>,
    /// What the grant allows for each key. `None` means that the check names files, but the grant does not.
    allowed: BTreeMap<ScopeKey, Option<ScopeDimension>>,
    /// True if the context has none of these keys.
    is_unstated: bool,
}

impl GrantShortfall {
    /// One for each live grant that does not cover the context, closest first. The verdict's own grant, `named`, wins a
    /// tie.
    pub fn all(
        state: &SettledState<'_>,
        question: Question<'_>,
        named: Option<GrantId>,
    ) -> Vec<Self> {
        let standings = Standings::of(state);
        let live = standings.live_grants(question.kind, question.subject, state.at);
        let mut all = Vec::from_iter(live.map(|grant| Self::of(state, grant.id, question.context)));
        all.retain(|shortfall| !shortfall.allowed.is_empty());

        // A grant for another tool says nothing about this call, so it comes last. The files count least: a grant for
        // this environment but other files is a closer match than a grant for these files in another environment.
        let tool = question.context.keys().find(|key| key.as_str() == "tool");
        all.sort_by_cached_key(|it| {
            let is_for_other_tool = tool.is_some_and(|tool| it.allowed.contains_key(tool));
            let keys = it.allowed.keys().filter(|key| key.as_str() != ARTIFACT);
            let distance = (keys.count(), it.allowed.len());
            (is_for_other_tool, distance, Some(it.grant) != named)
        });
        all
    }

    fn of(state: &State, grant: GrantId, context: &Context) -> Self {
        // A delegation is also bound by the grants that it is delegated from.
        let mut allowed = BTreeMap::new();
        for scope in state.grants.lineage(grant).map(|it| &it.terms.scope) {
            for key in scope.keys_outside(context) {
                let dimension = scope.dimensions().find(|(own, _)| *own == key);
                let dimension = dimension.map(|(_, dimension)| dimension.clone());
                allowed.entry(key.clone()).or_insert(dimension);
            }
        }

        let remark = allowed.iter().find_map(|(key, dimension)| match dimension {
            Some(ScopeDimension::Values(approved)) if key.as_str() == ARTIFACT => {
                artifact_mismatch(approved, context.get(key)?)
            }
            _ => None,
        });
        Self {
            grant,
            remark,
            is_unstated: allowed.keys().all(|key| context.about(key).is_none()),
            allowed,
        }
    }

    /// Describes the shortfall, for example `needs environment=staging, files a1b4a235`.
    pub fn needs(&self) -> String {
        let mut scope = Scope::unrestricted();
        let mut limits = Vec::new();
        let mut problems = Vec::new();
        for (key, dimension) in &self.allowed {
            match dimension {
                Some(ScopeDimension::Values(values)) => {
                    for value in values {
                        // These come from a valid scope, so they are not refused.
                        let _ = scope.allow(key.as_str(), value);
                    }
                }
                Some(ScopeDimension::Limit(most)) => limits.push(format!("{key}={most}")),
                None => problems.push("names no files, so it approves none of these".to_owned()),
            }
        }

        if !limits.is_empty() {
            problems.insert(0, format!("is limited to {}", limits.join(", ")));
        }
        if !scope.is_unrestricted() {
            problems.insert(0, format!("needs {}", layout::scope(&scope)));
        }
        problems.join("; ")
    }

    /// The options that state what the grant needs, unless the context contradicts it.
    pub fn unstated_options(&self) -> Option<Vec<String>> {
        if !self.is_unstated {
            return None;
        }
        let options = self.allowed.iter().map(|(key, dimension)| {
            if key.as_str() == ARTIFACT {
                return "--artifact PATH".to_owned();
            }
            let only = match dimension {
                Some(ScopeDimension::Values(values)) if values.len() == 1 => values.first(),
                _ => None,
            };
            let pair = format!("{key}={}", only.map_or("VALUE", String::as_str));
            format!("--context {}", shell_word(&pair))
        });
        Some(options.collect())
    }
}

/// Explains an artifact mismatch that comparing the digests would not reveal: renamed files, a plain checksum, or
/// a digest that was copied from a screen.
fn artifact_mismatch(approved: &BTreeSet<String>, found: &str) -> Option<&'static str> {
    let is_checksum_of = |checksum: &str, digest: &str| {
        let checksum = checksum.parse::<Digest>();
        checksum.is_ok_and(|checksum| Digest::of(checksum.as_bytes()).to_string() == digest)
    };
    let is_start_of =
        |digest: &String| digest.parse::<Digest>().is_ok() && digest.starts_with(found);
    if approved.contains(found) {
        Some("The files have the approved contents, but under different names.")
    } else if approved.iter().any(|value| is_checksum_of(found, value)) {
        Some("That is the file's sha256sum. Use the digest that `althing artifact` prints.")
    } else if approved.iter().any(|value| is_checksum_of(value, found)) {
        Some(
            "The grant lists the file's sha256sum, not its artifact digest. Propose it again with --artifact PATH.",
        )
    } else if approved.iter().any(is_start_of) {
        Some("That digest is shortened. State all 64 digits, as `althing artifact` prints them.")
    } else {
        None
    }
}
