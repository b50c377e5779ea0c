//! Scopes, which limit a grant, and the contexts that are checked against them.
//!
//! A [`Scope`] lists the allowed values for each key, such as `environment`: `prod` or `test`. A [`Context`] has one
//! value for each key, and describes one request.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, de};

use super::artifact_scope::{ARTIFACT, LAYOUT, WITH_CACHE, is_approved};
use super::text::serde_as_text;
use super::{MAX_INTEGER, decimal};

/// The name of a scope dimension: 1 to 64 of `a-z`, `0-9`, `_`, `.` and `-`.
///
/// Names that begin with `max_` hold numeric limits; all others hold sets of allowed values.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ScopeKey(Box<str>);

impl ScopeKey {
    /// The longest name, in bytes (TEXT-6).
    pub const MAX_BYTES: usize = 64;

    /// The name.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns whether the dimension is a numeric limit rather than a set of values.
    #[must_use]
    pub fn is_limit(&self) -> bool {
        self.limited().is_some()
    }

    /// The quantity that a limit applies to: `amount` for `max_amount`.
    fn limited(&self) -> Option<&str> {
        self.0.strip_prefix("max_")
    }

    /// Returns whether a context's value for `key` is checked against this key of a scope. For example, `max_amount`
    /// covers `amount`.
    #[must_use]
    pub fn covers(&self, key: &Self) -> bool {
        self == key
            || self.limited() == Some(key.as_str())
            || self.as_str() == ARTIFACT && matches!(key.as_str(), LAYOUT | WITH_CACHE)
    }
}

impl fmt::Display for ScopeKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The reason why a scope or context is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ParseScopeError {
    /// A key has invalid characters or an invalid length.
    #[error("expected a key of 1 to 64 of a-z, 0-9, '_', '.' and '-', found {0:?}")]
    Key(String),
    /// An empty value, or one that is too long or not printable.
    #[error("expected values of 1 to 256 bytes of printable ASCII for {0}")]
    Value(ScopeKey),
    /// A dimension that allows nothing.
    #[error("expected at least one allowed value for {0}")]
    NoValues(ScopeKey),
    /// Values that repeat or are out of order.
    #[error("expected the values of {0} in ascending order without repetition")]
    Order(ScopeKey),
    /// A set where a limit belongs, or a limit where a set belongs.
    #[error(
        "expected an integer for {0} if its name begins with max_ (for a fraction, use a smaller unit such as cents), and strings otherwise"
    )]
    Dimension(ScopeKey),
    /// More dimensions than [`Scope::MAX_KEYS`].
    #[error("expected at most 64 keys")]
    TooManyKeys,
    /// A context has two values for one key.
    #[error("expected one value for {0}, found two")]
    Twice(ScopeKey),
}

impl FromStr for ScopeKey {
    type Err = ParseScopeError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'.' | b'-');
        if (1..=Self::MAX_BYTES).contains(&text.len()) && text.bytes().all(allowed) {
            Ok(Self(text.into()))
        } else {
            Err(ParseScopeError::Key(text.chars().take(80).collect()))
        }
    }
}

serde_as_text!(ScopeKey, "a key of a-z, 0-9, '_', '.' and '-'");

fn check_value(key: &ScopeKey, value: &str) -> Result<(), ParseScopeError> {
    let printable = value.bytes().all(|byte| (0x20..0x7f).contains(&byte));
    if value.is_empty() || value.len() > Scope::MAX_VALUE_BYTES || !printable {
        return Err(ParseScopeError::Value(key.clone()));
    }
    Ok(())
}

/// One dimension of a scope.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum ScopeDimension {
    /// The values that a context may have under this key.
    Values(BTreeSet<String>),
    /// An upper limit, which is returned to the caller as an obligation.
    Limit(u64),
}

/// Limits of a grant. The empty scope is unrestricted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Scope(BTreeMap<ScopeKey, ScopeDimension>);

/// The context of a request, with one value per key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct Context(BTreeMap<ScopeKey, String>);

impl Scope {
    /// The most dimensions of one scope (TEXT-6).
    pub const MAX_KEYS: usize = 64;

    /// The longest value, in bytes.
    pub const MAX_VALUE_BYTES: usize = 256;

    /// The unrestricted scope.
    #[must_use]
    pub fn unrestricted() -> Self {
        Self::default()
    }

    /// Adds an allowed value, or sets a limit where the key begins with `max_`.
    ///
    /// # Errors
    /// [`ParseScopeError`] for a bad key or value, and for more than [`Self::MAX_KEYS`] keys.
    pub fn allow(&mut self, key: &str, value: &str) -> Result<(), ParseScopeError> {
        let key: ScopeKey = key.parse()?;
        if self.0.len() >= Self::MAX_KEYS && !self.0.contains_key(&key) {
            return Err(ParseScopeError::TooManyKeys);
        }

        if key.is_limit() {
            let limit =
                parse_limit(value).ok_or_else(|| ParseScopeError::Dimension(key.clone()))?;
            self.0.insert(key, ScopeDimension::Limit(limit));
            return Ok(());
        }

        check_value(&key, value)?;
        let values = self
            .0
            .entry(key)
            .or_insert(ScopeDimension::Values(BTreeSet::new()));
        if let ScopeDimension::Values(values) = values {
            values.insert(value.to_owned());
        }
        Ok(())
    }

    /// The dimensions in the order of their names.
    pub fn dimensions(&self) -> impl Iterator<Item = (&ScopeKey, &ScopeDimension)> {
        self.0.iter()
    }

    /// Returns whether nothing is restricted.
    #[must_use]
    pub fn is_unrestricted(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether this scope allows nothing that `wider` does not. It must have every key of `wider`, with a
    /// subset of its values or a limit that is no higher. Additional keys only narrow it.
    #[must_use]
    pub fn is_within(&self, wider: &Self) -> bool {
        wider
            .0
            .iter()
            .all(|(key, outer)| match (self.0.get(key), outer) {
                (Some(ScopeDimension::Values(inner)), ScopeDimension::Values(outer)) => {
                    inner.is_subset(outer)
                }
                (Some(ScopeDimension::Limit(inner)), ScopeDimension::Limit(outer)) => {
                    inner <= outer
                }
                _ => false,
            })
    }

    /// Returns whether every set-valued key of this scope is in `context` with an allowed value.
    #[must_use]
    pub fn admits(&self, context: &Context) -> bool {
        self.keys_outside(context).next().is_none()
    }

    /// Iterates over the keys for which `context` has no allowed value. If the context names an `artifact` and the
    /// scope lists none, that key is included, because those weights were never approved.
    pub fn keys_outside<'a>(&'a self, context: &'a Context) -> impl Iterator<Item = &'a ScopeKey> {
        let outside = |(key, dimension): &(&ScopeKey, &ScopeDimension)| {
            let value = context.get(key);
            match dimension {
                ScopeDimension::Limit(most) => {
                    // Both spellings count, so that `max_amount=1` can't hide `amount=5000`.
                    let short = key.limited().and_then(|name| context.named(name));
                    let mut amounts = value.into_iter().chain(short);
                    !amounts.all(|amount| decimal::is_at_most(amount, *most))
                }
                ScopeDimension::Values(allowed) if key.as_str() == ARTIFACT => {
                    let mut digests = value
                        .into_iter()
                        .chain(value.and(context.named(WITH_CACHE)));
                    !digests.any(|digest| is_approved(allowed, digest, context.named(LAYOUT)))
                }
                ScopeDimension::Values(allowed) => {
                    !value.is_some_and(|value| allowed.contains(value))
                }
            }
        };

        let unnamed = context
            .keys()
            .filter(|key| key.as_str() == ARTIFACT && !self.0.contains_key(*key));
        let outside = self.0.iter().filter(outside).map(|(key, _)| key);
        outside.chain(unnamed)
    }

    /// Returns whether some context could be within both scopes.
    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        self.0
            .iter()
            .all(|(key, one)| match (one, other.0.get(key)) {
                (ScopeDimension::Values(one), Some(ScopeDimension::Values(other))) => {
                    !one.is_disjoint(other)
                }
                _ => true,
            })
    }

    /// The limits that a caller must enforce under this scope.
    pub fn obligations(&self) -> impl Iterator<Item = (&ScopeKey, u64)> {
        self.0
            .iter()
            .filter_map(|(key, dimension)| match dimension {
                ScopeDimension::Limit(limit) => Some((key, *limit)),
                ScopeDimension::Values(_) => None,
            })
    }

    /// Returns whether it names every value and limit of `wanted`. Allowing a value by leaving its key out is not enough.
    pub(crate) fn lists(&self, wanted: &Self) -> bool {
        wanted
            .0
            .iter()
            .all(|(key, wanted)| match (self.0.get(key), wanted) {
                (Some(ScopeDimension::Values(own)), ScopeDimension::Values(wanted)) => {
                    wanted.is_subset(own)
                }
                (own, _) => own == Some(wanted),
            })
    }

    /// This scope, with each key of `changes` set to its values there.
    pub(crate) fn with_changes(&self, changes: &Self) -> Result<Self, ParseScopeError> {
        let mut changed = self.clone();
        changed.0.extend(changes.0.clone());
        if changed.0.len() > Self::MAX_KEYS {
            return Err(ParseScopeError::TooManyKeys);
        }
        Ok(changed)
    }
}

#[doc(hidden)]
impl Scope {
    /// The limits of this scope that `narrower` leaves out or exceeds.
    #[must_use]
    pub fn exceeded_by(&self, narrower: &Self) -> Self {
        let mut exceeded = self.clone();
        exceeded.0.retain(|key, dimension| {
            let limit = Self([(key.clone(), dimension.clone())].into());
            !narrower.is_within(&limit)
        });
        exceeded
    }

    /// The content digests of the model files that it allows.
    #[must_use]
    pub fn artifact_digests(&self) -> BTreeSet<&str> {
        let mut values = self.values_of(ARTIFACT);
        // A layout only says how the files are named.
        values.retain(|value| !value.starts_with("layout:"));
        values
    }

    /// This scope without its files and version: the limits that one deployment's releases share.
    #[must_use]
    pub fn without_version(&self) -> Self {
        let mut limits = self.clone();
        limits
            .0
            .retain(|key, _| ![ARTIFACT, "version"].contains(&key.as_str()));
        limits
    }

    /// The values that it lists for a key.
    #[must_use]
    pub fn values_of(&self, key: &str) -> BTreeSet<&str> {
        match self.dimensions().find(|(other, _)| other.as_str() == key) {
            Some((_, ScopeDimension::Values(values))) => {
                values.iter().map(String::as_str).collect()
            }
            _ => BTreeSet::new(),
        }
    }
}

fn parse_limit(text: &str) -> Option<u64> {
    let digits = text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse()
        .ok()
        .filter(|limit| digits && *limit <= MAX_INTEGER)
}

impl Context {
    /// Sets the value of a key.
    ///
    /// # Errors
    /// [`ParseScopeError`] for an invalid key or value, a key that is already set, or more than [`Scope::MAX_KEYS`]
    /// keys.
    pub fn set(&mut self, key: &str, value: &str) -> Result<(), ParseScopeError> {
        let key: ScopeKey = key.parse()?;
        check_value(&key, value)?;
        if self.0.contains_key(&key) {
            return Err(ParseScopeError::Twice(key));
        }
        if self.0.len() >= Scope::MAX_KEYS {
            return Err(ParseScopeError::TooManyKeys);
        }
        self.0.insert(key, value.to_owned());
        Ok(())
    }

    /// The keys that are set.
    pub fn keys(&self) -> impl Iterator<Item = &ScopeKey> {
        self.0.keys()
    }

    /// The value of a key.
    #[must_use]
    pub fn get(&self, key: &ScopeKey) -> Option<&str> {
        self.0.get(key).map(String::as_str)
    }

    /// The value that a key of a scope is compared with: its own, or for the limit `max_amount` that of `amount`.
    #[must_use]
    pub fn about(&self, key: &ScopeKey) -> Option<&str> {
        let limited = || key.limited()?.parse().ok();
        self.get(key).or_else(|| self.get(&limited()?))
    }

    pub(crate) fn without(&self, keys: &[&str]) -> Self {
        let mut rest = self.clone();
        rest.0.retain(|key, _| !keys.contains(&key.as_str()));
        rest
    }

    pub(crate) fn named(&self, name: &str) -> Option<&str> {
        self.get(&ScopeKey(name.into()))
    }

    /// Returns whether no key is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[derive(Deserialize)]
#[serde(
    untagged,
    expecting = "expected a list of texts such as [\"prod\"], or a whole number for a limit"
)]
enum RawDimension {
    Limit(u64),
    Values(Vec<String>),
}

impl<'de> Deserialize<'de> for Scope {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let raw = BTreeMap::<ScopeKey, RawDimension>::deserialize(deserializer)?;
        Self::from_raw(raw).map_err(de::Error::custom)
    }
}

impl Scope {
    fn from_raw(raw: BTreeMap<ScopeKey, RawDimension>) -> Result<Self, ParseScopeError> {
        if raw.len() > Self::MAX_KEYS {
            return Err(ParseScopeError::TooManyKeys);
        }

        let mut scope = BTreeMap::new();
        for (key, dimension) in raw {
            let dimension = match dimension {
                RawDimension::Limit(limit) if key.is_limit() && limit <= MAX_INTEGER => {
                    ScopeDimension::Limit(limit)
                }
                RawDimension::Values(values) if !key.is_limit() => {
                    ScopeDimension::Values(ascending(&key, values)?)
                }
                _ => return Err(ParseScopeError::Dimension(key)),
            };
            scope.insert(key, dimension);
        }
        Ok(Self(scope))
    }
}

fn ascending(key: &ScopeKey, values: Vec<String>) -> Result<BTreeSet<String>, ParseScopeError> {
    if values.is_empty() {
        return Err(ParseScopeError::NoValues(key.clone()));
    }
    if !values.is_sorted_by(|previous, next| previous < next) {
        return Err(ParseScopeError::Order(key.clone()));
    }
    for value in &values {
        check_value(key, value)?;
    }
    Ok(values.into_iter().collect())
}

impl<'de> Deserialize<'de> for Context {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let raw = BTreeMap::<ScopeKey, String>::deserialize(deserializer)?;
        if raw.len() > Scope::MAX_KEYS {
            return Err(de::Error::custom(ParseScopeError::TooManyKeys));
        }
        for (key, value) in &raw {
            check_value(key, value).map_err(de::Error::custom)?;
        }
        Ok(Self(raw))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scope(pairs: &[(&str, &str)]) -> Scope {
        let mut scope = Scope::unrestricted();
        for (key, value) in pairs {
            scope.allow(key, value).unwrap();
        }
        scope
    }

    fn context(pairs: &[(&str, &str)]) -> Context {
        let mut context = Context::default();
        for (key, value) in pairs {
            context.set(key, value).unwrap();
        }
        context
    }

    #[test]
    fn every_key_must_be_present_with_an_allowed_value() {
        let prod = [("environment", "prod")];
        let two = [
            ("environment", "prod"),
            ("environment", "test"),
            ("region", "eu"),
        ];
        for (scope_pairs, context_pairs, admitted) in [
            (&[][..], &[][..], true),
            (&[][..], &prod[..], true),
            (&prod[..], &[][..], false),
            (&prod[..], &prod[..], true),
            (&prod[..], &[("environment", "test")][..], false),
            (&two[..], &[("environment", "test")][..], false),
            (
                &two[..],
                &[("environment", "test"), ("region", "eu")][..],
                true,
            ),
            (&[("max_rate_qps", "5")][..], &[][..], true),
        ] {
            assert_eq!(
                scope(scope_pairs).admits(&context(context_pairs)),
                admitted,
                "{scope_pairs:?} {context_pairs:?}"
            );
        }
    }

    #[test]
    fn a_narrower_scope_has_every_key_and_no_more_values() {
        let outer = [
            ("environment", "prod"),
            ("environment", "test"),
            ("max_rate_qps", "5"),
        ];
        for (inner, within) in [
            (&outer[..], true),
            (&outer[1..], true),
            (&outer[..2], false),
            (&outer[2..], false),
            (&[("environment", "prod"), ("max_rate_qps", "6")][..], false),
            (&[("environment", "dev"), ("max_rate_qps", "5")][..], false),
            (
                &[
                    ("environment", "prod"),
                    ("max_rate_qps", "4"),
                    ("region", "eu"),
                ][..],
                true,
            ),
        ] {
            assert_eq!(scope(inner).is_within(&scope(&outer)), within, "{inner:?}");
        }
        assert!(scope(&outer).is_within(&Scope::unrestricted()));
    }

    #[test]
    fn limits_come_back_as_obligations() {
        let scope = scope(&[("max_rate_qps", "5"), ("region", "eu")]);
        let obligations: Vec<_> = scope
            .obligations()
            .map(|(key, limit)| (key.as_str(), limit))
            .collect();
        assert_eq!(obligations, [("max_rate_qps", 5)]);
    }

    #[test]
    fn a_scope_has_one_json_form() {
        let text = r#"{"environment":["prod","test"],"max_rate_qps":5}"#;
        let scope: Scope = serde_json::from_str(text).unwrap();
        assert_eq!(serde_json::to_string(&scope).unwrap(), text);
        for bad in [
            r#"{"environment":[]}"#,
            r#"{"environment":["test","prod"]}"#,
            r#"{"environment":["prod","prod"]}"#,
            r#"{"environment":[""]}"#,
            r#"{"environment":5}"#,
            r#"{"max_rate_qps":["5"]}"#,
            r#"{"Environment":["prod"]}"#,
            r#"{"":["prod"]}"#,
            r#"{"max_rate_qps":9007199254740992}"#,
        ] {
            assert!(serde_json::from_str::<Scope>(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn only_the_empty_scope_is_unrestricted() {
        assert!(Scope::unrestricted().is_unrestricted());
        assert!(!scope(&[("environment", "prod")]).is_unrestricted());
    }

    #[test]
    fn a_scope_and_a_context_have_at_most_64_keys() {
        for (keys, allowed) in [(64, true), (65, false), (66, false)] {
            let members = |value: &str| {
                let members: Vec<_> = (0..keys).map(|key| format!("\"k{key}\":{value}")).collect();
                format!("{{{}}}", members.join(","))
            };
            let scope = serde_json::from_str::<Scope>(&members("[\"a\"]"));
            assert_eq!(scope.is_ok(), allowed, "{keys}");
            let context = serde_json::from_str::<Context>(&members("\"a\""));
            assert_eq!(context.is_ok(), allowed, "{keys}");
        }
    }
}
