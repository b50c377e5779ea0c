//! Encrypts a record's content under a key derived from its person's key (REC-8).
//!
//! AES-GCM alone is not key-committing: a member could prepare one ciphertext that opens to two
//! outputs and choose later which to disclose. So each record also holds a hash of its key.

use std::borrow::Cow;
use std::fmt::{self, Write as _};

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use indexmap::IndexMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::persons::{PersonKey, PersonKeys};
use crate::keys::secret::{self, SecretBytes};
use crate::records::import::hashed_text::hash_in;
use crate::records::import::paths::children;
use crate::records::log::draft::RecordDraft;
use crate::records::{RecordMark, RecordsError, StoredRecord};
use crate::storage::AppendError;
use crate::values::digest::Digest;
use crate::values::scope::Context;

/// The longest output that still fits into a record after encoding.
const MAX_OUTPUT_BYTES: usize = 600 << 10;

/// The field of a row that holds the hash of an input which was too long to send.
const CLIENT_HASH: &str = "input_sha256";

/// The header is the key's slot, a salt and the commitment.
const SALT: std::ops::Range<usize> = 8..24;
const HEADER_BYTES: usize = 56;

/// The key of one erasable record. It reveals nothing about the person's key or other records.
#[derive(Clone)]
pub struct RecordKey(SecretBytes);

impl fmt::Debug for RecordKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RecordKey(..)")
    }
}

impl Serialize for RecordKey {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Digest::from_bytes(*self.0).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for RecordKey {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self(Zeroizing::new(
            *Digest::deserialize(deserializer)?.as_bytes(),
        )))
    }
}

/// Every input has a fixed length for its label, so length extension does not apply.
fn derive(label: &[u8; 7], key: &SecretBytes, salt: &[u8]) -> SecretBytes {
    let hash = Sha256::new_with_prefix(label)
        .chain_update(key.as_slice())
        .chain_update(salt);
    Zeroizing::new(hash.finalize().into())
}

impl RecordKey {
    fn of(person: &PersonKey, salt: &[u8]) -> Self {
        Self(derive(b"record1", &person.secret, salt))
    }

    fn commitment(&self) -> SecretBytes {
        derive(b"commit1", &self.0, &[])
    }

    /// Each key encrypts one message, so the nonce can be constant.
    fn cipher(&self) -> Option<(LessSafeKey, Nonce)> {
        let key =
            UnboundKey::new(&AES_256_GCM, derive(b"cipher1", &self.0, &[]).as_slice()).ok()?;
        Some((LessSafeKey::new(key), Nonce::assume_unique_for_key([0; 12])))
    }

    /// Decrypts a record. Returns `None` unless this is the one key that it was encrypted with.
    #[must_use]
    pub fn open<'a>(&self, record: &StoredRecord<'a>) -> Option<OpenedRecord<'a>> {
        let mut bytes = STANDARD
            .decode(&*record.output())
            .ok()
            .filter(|_| record.has(RecordMark::Erasable))?;
        let (header, sealed) = bytes.split_at_mut_checked(HEADER_BYTES)?;
        if header[SALT.end..] != *self.commitment() {
            return None;
        }

        let (cipher, nonce) = self.cipher()?;
        let plain = cipher.open_in_place(nonce, Aad::empty(), sealed).ok()?;
        let (fields, output) = str::from_utf8(plain).ok()?.split_once('\n')?;

        let content = Plaintext {
            key: self.clone(),
            fields: serde_json::from_str(fields).ok()?,
            output: output.to_owned(),
        };
        Some(OpenedRecord {
            stored: *record,
            content: Ok(content),
        })
    }
}

/// Returns the slot and the salt of an erasable record.
fn locator(record: &StoredRecord<'_>) -> Option<(u64, [u8; 16])> {
    let output = record.has(RecordMark::Erasable).then(|| record.output())?;
    let bytes = STANDARD.decode(output.get(..SALT.end / 3 * 4)?).ok()?;
    Some((
        u64::from_be_bytes(*bytes.first_chunk()?),
        bytes.get(SALT)?.try_into().ok()?,
    ))
}

pub(crate) fn slot_of(record: &StoredRecord<'_>) -> Option<u64> {
    locator(record).map(|(slot, _)| slot)
}

/// Encrypts drafts, reusing its buffers.
#[derive(Default)]
pub(crate) struct Sealer {
    /// Salts count up from a random start. They only need to be unique.
    salt: Option<u128>,
    bytes: Vec<u8>,
    text: String,
}

impl Sealer {
    /// Replaces a draft's output and content hashes with their ciphertext. Returns whether the
    /// output was short enough to keep.
    pub(crate) fn seal<'a>(
        &'a mut self,
        draft: &mut RecordDraft<'a>,
        context: Option<&str>,
        person: &PersonKey,
    ) -> Result<bool, RecordsError> {
        let salt = match self.salt {
            Some(last) => last.wrapping_add(1),
            None => u128::from_be_bytes(secret::random()?.as_chunks().0[0]),
        };
        self.salt = Some(salt);

        let is_kept = draft.output.len() <= MAX_OUTPUT_BYTES;
        let cut = (!is_kept).then(|| Digest::of(std::mem::take(&mut draft.output).as_bytes()));

        // An overlong id was replaced by its hash, which would confirm a guess of its content.
        let hashed =
            |id: &mut Option<&str>| id.take_if(|id| id.starts_with("sha256:")).map(Value::from);
        let quoted = |hash: Digest| Value::from(hash.to_string());
        self.text.clear();
        // These fields move into the ciphertext, as a line of JSON before the output.
        for (name, value) in [
            ("about", hashed(&mut draft.about)),
            ("cut", cut.map(quoted)),
            ("input", draft.input.take().map(quoted)),
            ("request", hashed(&mut draft.request)),
        ] {
            if let Some(value) = value {
                let _ = write!(self.text, ",\"{name}\":{value}");
            }
        }
        self.text.extend(
            context
                .into_iter()
                .flat_map(|context| [",\"context\":", context]),
        );

        let key = RecordKey::of(person, &salt.to_be_bytes());
        self.bytes.clear();
        self.bytes.extend(person.slot.to_be_bytes());
        self.bytes.extend(salt.to_be_bytes());
        self.bytes.extend(*key.commitment());
        for part in ["{", self.text.trim_start_matches(','), "}\n", draft.output] {
            self.bytes.extend_from_slice(part.as_bytes());
        }

        let plain = &mut self.bytes[HEADER_BYTES..];
        let tag = key.cipher().and_then(|(cipher, nonce)| {
            cipher
                .seal_in_place_separate_tag(nonce, Aad::empty(), plain)
                .ok()
        });
        let tag = tag.ok_or_else(|| AppendError::Io(std::io::Error::other("encryption failed")))?;
        self.bytes.extend_from_slice(tag.as_ref());

        self.text.clear();
        STANDARD.encode_string(&self.bytes, &mut self.text);
        draft.output = &self.text;
        Ok(is_kept)
    }
}

/// A record with its content decrypted, unless that was erased.
#[derive(Debug, Clone)]
pub struct OpenedRecord<'a> {
    stored: StoredRecord<'a>,
    content: Result<Plaintext, Unopened>,
}

/// Why a record has no decrypted content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Unopened {
    NotEncrypted,
    Erased,
    /// The key file lacks the key, although nobody has destroyed it. A backup may have it.
    KeyMissing,
    /// The keys are elsewhere, so it is unknown whether the content was erased.
    Exported,
}

#[derive(Debug, Clone)]
struct Plaintext {
    key: RecordKey,
    fields: Map<String, Value>,
    output: String,
}

impl<'a> OpenedRecord<'a> {
    pub(crate) fn new(
        stored: &StoredRecord<'a>,
        persons: Option<&PersonKeys>,
    ) -> Result<Self, RecordsError> {
        let (Some((slot, salt)), Some(persons)) = (locator(stored), persons) else {
            return Ok(Self::unopened(stored, Unopened::Erased));
        };
        if let Some(person) = persons.key_in(slot)?
            && let Some(opened) = RecordKey::of(&person, &salt).open(stored)
        {
            return Ok(opened);
        }
        Ok(match persons.was_destroyed(slot)? {
            true => Self::unopened(stored, Unopened::Erased),
            false => Self::unopened(stored, Unopened::KeyMissing),
        })
    }

    /// A record in an auditor's copy.
    pub(crate) const fn without_keys(stored: &StoredRecord<'a>) -> Self {
        Self::unopened(stored, Unopened::Exported)
    }

    const fn unopened(stored: &StoredRecord<'a>, why: Unopened) -> Self {
        let is_encrypted = stored.has(RecordMark::Erasable);
        Self {
            stored: *stored,
            content: Err(if is_encrypted {
                why
            } else {
                Unopened::NotEncrypted
            }),
        }
    }

    /// Returns the record as it is on the chain.
    #[must_use]
    pub const fn stored(&self) -> &StoredRecord<'a> {
        &self.stored
    }

    /// Returns whether the content is encrypted under a key that was destroyed, or the record is in an auditor's copy.
    #[must_use]
    pub const fn is_erased(&self) -> bool {
        matches!(self.content, Err(Unopened::Erased | Unopened::Exported))
    }

    /// Returns whether the content can't be read here, because it is erased or its key is missing.
    #[must_use]
    pub const fn is_unreadable(&self) -> bool {
        !matches!(self.content, Ok(_) | Err(Unopened::NotEncrypted))
    }

    /// Returns the key that discloses this record and no other.
    #[must_use]
    pub fn key(&self) -> Option<&RecordKey> {
        Some(&self.content.as_ref().ok()?.key)
    }

    /// Returns the output, which is empty if it is [unreadable](Self::is_unreadable).
    #[must_use]
    pub fn output(&self) -> Cow<'_, str> {
        match &self.content {
            Ok(content) => Cow::Borrowed(&content.output),
            Err(Unopened::NotEncrypted) => self.stored.output(),
            Err(_) => Cow::Borrowed(""),
        }
    }

    /// Returns the hash of the input, unless there was none or it was erased.
    #[must_use]
    pub fn input(&self) -> Option<Digest> {
        match self.sealed_field("input") {
            Some(hash) => hash.parse().ok(),
            None => self.stored.input(),
        }
    }

    /// Returns a field that was moved into the ciphertext.
    pub(crate) fn sealed_field(&self, name: &str) -> Option<&str> {
        self.content.as_ref().ok()?.fields.get(name)?.as_str()
    }

    /// Returns whether the call had this output. If that was too long to keep, its hash decides.
    pub(crate) fn has_output(&self, output: &str) -> bool {
        match self.sealed_field("cut").or(self.stored.cut) {
            Some(hash) => hash.trim_matches('"') == Digest::of(output.as_bytes()).to_string(),
            None => self.output() == output,
        }
    }

    /// Returns the encrypted keys of the context, as a JSON object.
    pub(crate) fn hidden_context(&self) -> Option<&Value> {
        self.content.as_ref().ok()?.fields.get("context")
    }

    /// Returns the context, with its encrypted keys unless those were erased.
    #[must_use]
    pub fn context(&self) -> Context {
        let mut context = self.stored.context();
        let hidden = self.hidden_context();
        for (key, value) in hidden.and_then(Value::as_object).into_iter().flatten() {
            // This fails for a key that the readable context has, which an encrypted one must not replace.
            let _ = context.set(key, value.as_str().unwrap_or_default());
        }
        context
    }

    /// Returns whether the call's input, or a field that is stored only as a hash, has this hash. It is false if the
    /// content was erased or its key is elsewhere.
    #[must_use]
    pub fn has_input(&self, hash: Digest) -> bool {
        if self.input() == Some(hash) {
            return true;
        }
        let output = self.output();
        if !output.contains("sha256") {
            return false;
        }
        let Some(fields) = children(&output) else {
            return hash_in(&output) == Some(hash);
        };

        fields.iter().any(|field| {
            // The Python package hashes a long input itself, and the hash then stays in the row.
            if field.name == CLIENT_HASH && self.input().is_none() {
                return field.value.trim_matches('"').parse().ok() == Some(hash);
            }
            hash_in(field.value) == Some(hash)
        })
    }

    /// Returns [`StoredRecord::to_json`] with the decrypted content, or with `"erased": true`. In an auditor's copy,
    /// that field is `"encrypted"`, and for a key that is lost, `"key_missing"`.
    #[must_use]
    pub fn to_json(&self) -> String {
        let stored = self.stored.to_json();
        if !self.stored.has(RecordMark::Erasable) {
            return stored;
        }

        let mut fields: IndexMap<&str, Value> = serde_json::from_str(&stored).unwrap_or_default();
        fields.insert("output", self.output().into());
        let unreadable = match self.content {
            Ok(_) | Err(Unopened::NotEncrypted) => None,
            Err(Unopened::Erased) => Some("erased"),
            Err(Unopened::KeyMissing) => Some("key_missing"),
            Err(Unopened::Exported) => Some("encrypted"),
        };
        fields.extend(unreadable.map(|field| (field, true.into())));

        // Encrypted fields only add to the record; they cannot replace its verdict or context.
        for (name, hidden) in self.content.iter().flat_map(|content| &content.fields) {
            let shown = fields.entry(name).or_insert_with(|| hidden.clone());
            if let ("context", Value::Object(shown), Value::Object(hidden)) =
                (name.as_str(), shown, hidden)
            {
                for (key, value) in hidden {
                    shown.entry(key).or_insert_with(|| value.clone());
                }
            }
        }
        serde_json::to_string(&fields).unwrap_or_default()
    }
}
