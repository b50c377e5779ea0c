//! Signed statements, which keep the exact signed bytes together with their parsed content.
//!
//! A [`Signed`] statement is *unverified input* until [`decide`](super::decide()) has accepted it.

use std::fmt;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use serde_json::value::RawValue;

use crate::values::canonical::{self, NotCanonical};
use crate::values::key::{PublicKey, Signature, SignatureVerifier};

/// The content of a kind of statement, and the domain that its signature is bound to.
pub trait StatementContent: Serialize + DeserializeOwned + PartialEq {
    /// The domain tag, such as `althing/ballot/v1`. A signature covers the tag, a line feed and the
    /// statement's bytes, so that a signature for one purpose is worthless for any other.
    const DOMAIN: &'static str;

    /// The maximum length of the statement's text, in bytes (SIGN-1).
    const MAX_BYTES: usize;
}

/// The exact bytes of a statement, and the content that was read from them (SIGN-1).
#[derive(Clone)]
pub struct Statement<T> {
    /// The canonical text, which all clones share.
    raw: Arc<str>,
    /// Boxed, because every elector of every proposal has room for two ballots. An `Arc` would not do, because
    /// [`content`](Self::content) is `const`.
    content: Box<T>,
}

/// The reason why bytes are not a statement of the expected kind.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StatementError {
    /// It exceeds the size limit for its kind.
    #[error("expected at most {max} bytes for {domain}, found {found}")]
    TooLong {
        /// The kind's domain tag.
        domain: &'static str,
        /// The limit, in bytes.
        max: usize,
        /// The length found, in bytes.
        found: usize,
    },
    /// The bytes are not canonical JSON.
    #[error(transparent)]
    NotCanonical(#[from] NotCanonical),
    /// The JSON is canonical, but does not match this kind of statement.
    #[error("expected {domain}: {message}")]
    Content {
        /// The kind's domain tag.
        domain: &'static str,
        /// What was expected and what was found.
        message: String,
    },
}

impl<T: StatementContent> Statement<T> {
    /// Encodes `content` as canonical JSON, ready to be signed.
    ///
    /// # Errors
    /// [`StatementError`] if the content is too long or has no canonical form, such as a fractional number in the
    /// parameters.
    pub fn new(content: T) -> Result<Self, StatementError> {
        let raw = canonical::canonicalize(&content).map_err(|message| StatementError::Content {
            domain: T::DOMAIN,
            message,
        })?;
        let read = Self::parse_canonical(raw.get())?;
        if *read.content != content {
            // Free-form numbers are the only thing that canonical JSON can change.
            return Err(StatementError::Content {
                domain: T::DOMAIN,
                message: "numbers must be integers, written without a fraction or an exponent"
                    .to_owned(),
            });
        }
        Ok(read)
    }

    /// Reads a statement from bytes that must already be canonical (TEXT-1).
    ///
    /// # Errors
    /// [`StatementError`] if the bytes are too long or not canonical, or have unknown or missing fields.
    pub fn parse(text: &str) -> Result<Self, StatementError> {
        Self::check_length(text)?;
        canonical::check(text)?;
        Self::parse_canonical(text)
    }

    /// Like [`parse`](Self::parse), for text that is already known to be canonical JSON.
    fn parse_canonical(text: &str) -> Result<Self, StatementError> {
        Self::check_length(text)?;
        let wrong = |message| StatementError::Content {
            domain: T::DOMAIN,
            message,
        };
        let content: T = serde_json::from_str(text).map_err(|error| wrong(error.to_string()))?;

        // Canonical JSON can still spell one value in two ways, such as `null` for an absent field or a set in another
        // order, so the content must serialize to the same text. Plain serde is tried first, because it is faster and
        // suffices for ballots, which make up most of a ledger.
        let is_written_so = serde_json::to_string(&content).is_ok_and(|again| again == text);
        if !is_written_so && canonical::canonicalize(&content).map_err(wrong)?.get() != text {
            return Err(wrong("a value is not in canonical form".to_owned()));
        }
        Ok(Self {
            raw: text.into(),
            content: Box::new(content),
        })
    }

    fn check_length(text: &str) -> Result<(), StatementError> {
        if text.len() > T::MAX_BYTES {
            return Err(StatementError::TooLong {
                domain: T::DOMAIN,
                max: T::MAX_BYTES,
                found: text.len(),
            });
        }
        Ok(())
    }

    /// The bytes that a signature covers: domain tag, line feed, statement (SIGN-1).
    #[must_use]
    pub fn message(&self) -> Vec<u8> {
        [T::DOMAIN.as_bytes(), b"\n", self.as_str().as_bytes()].concat()
    }

    /// Attaches a signature, unchecked.
    #[must_use]
    pub fn with_signature(self, signature: Signature) -> Signed<T> {
        Signed {
            signature,
            statement: self,
        }
    }
}

impl<T> Statement<T> {
    /// Returns the parsed content.
    #[must_use]
    pub const fn content(&self) -> &T {
        &self.content
    }

    /// The exact canonical text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.raw
    }
}

/// Statements are equal when their bytes are.
impl<T> PartialEq for Statement<T> {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.raw, &other.raw) || self.as_str() == other.as_str()
    }
}

impl<T> Eq for Statement<T> {}

impl<T: fmt::Debug> fmt::Debug for Statement<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.content.fmt(f)
    }
}

impl<T> Serialize for Statement<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let raw: &RawValue = serde_json::from_str(self.as_str()).map_err(ser::Error::custom)?;
        raw.serialize(serializer)
    }
}

impl<'de, T: StatementContent> Deserialize<'de> for Statement<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let raw = <&RawValue>::deserialize(deserializer)?;
        Self::parse(raw.get()).map_err(de::Error::custom)
    }
}

/// A statement with a signature that has not been verified yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, bound = "T: StatementContent")]
pub struct Signed<T: StatementContent> {
    /// The claimed signature.
    pub signature: Signature,
    /// The signed bytes.
    pub statement: Statement<T>,
}

impl<T: StatementContent> Signed<T> {
    /// Reads the canonical form without scanning the signature as JSON, which base64 makes
    /// unnecessary. Returns `None` for any other text.
    pub(super) fn read_canonical(text: &str) -> Option<Self> {
        let rest = text.strip_prefix(r#"{"signature":""#)?;
        let (signature, rest) = rest.split_at_checked(memchr::memchr(b'"', rest.as_bytes())?)?;
        let statement = rest.strip_prefix(r#"","statement":"#)?.strip_suffix('}')?;
        Some(
            Statement::parse(statement)
                .ok()?
                .with_signature(signature.parse().ok()?),
        )
    }

    /// Returns the parsed, unverified content.
    #[must_use]
    pub const fn content(&self) -> &T {
        self.statement.content()
    }

    /// Returns whether `key` signed it. Take the key from the group's state, never from the statement itself.
    #[must_use]
    pub fn is_signed_by(&self, key: &PublicKey, verifier: &dyn SignatureVerifier) -> bool {
        verifier.verify(key, &self.statement.message(), &self.signature)
    }
}
