//! Public key files, which members exchange.

use std::io::{self, Read};

use serde::{Deserialize, Serialize};

use crate::values::encoding;
use crate::values::id::NodeId;
use crate::values::key::PublicKey;

/// A public key with its holder's name for it, as one line of JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PublicKeyExport {
    /// The key.
    pub key: PublicKey,
    /// The holder's machine key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine_key: Option<PublicKey>,
    /// The holder's name for it.
    pub name: String,
    /// The member id that is derived from this key. It is the holder's id only if this is the holder's first key.
    pub node: NodeId,
}

/// The text is not a public key export.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// Longer than any export.
    #[error("expected a public key of at most 16384 bytes")]
    TooLong,
    /// It is malformed.
    #[error("expected a public key, as key show prints it: {0}")]
    Malformed(String),
    /// The text could not be read.
    #[error("could not read the public key: {0}")]
    Io(#[from] io::Error),
}

impl ExportError {
    /// The stable error code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::TooLong => "export.too-long",
            Self::Malformed(_) => "export.malformed",
            Self::Io(_) => "export.io",
        }
    }
}

impl PublicKeyExport {
    /// The longest accepted text, in bytes.
    pub const MAX_BYTES: usize = 16 * 1024;

    /// Exports a key under a name for people.
    #[must_use]
    pub fn new(key: &PublicKey, name: &str) -> Self {
        Self {
            key: key.clone(),
            machine_key: None,
            name: name.to_owned(),
            node: NodeId::of_first_key(key),
        }
    }

    /// Reads an export, up to the size limit.
    ///
    /// # Errors
    /// [`ExportError`] if the text is too long or malformed.
    pub fn read(source: impl Read) -> Result<Self, ExportError> {
        let text =
            encoding::read_public(source, Self::MAX_BYTES).map_err(|error| match error.kind() {
                io::ErrorKind::FileTooLarge => ExportError::TooLong,
                io::ErrorKind::InvalidData => ExportError::Malformed(error.to_string()),
                _ => ExportError::Io(error),
            })?;
        let malformed = |problem: String| ExportError::Malformed(problem);
        let export: Self = serde_json::from_str(&text)
            .or_else(|error| super::first_release::public_key(text.as_bytes()).ok_or(error))
            .map_err(|error| malformed(error.to_string()))?;
        if export.node != NodeId::of_first_key(&export.key) {
            return Err(malformed("the id does not match the key".to_owned()));
        }
        Ok(export)
    }

    /// Returns the file's content, with a final line feed.
    #[must_use]
    pub fn to_line(&self) -> String {
        // Serialization can't fail, because every field is written as a string.
        serde_json::to_string(self).unwrap_or_default() + "\n"
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::SigningKey;
    use crate::values::key::KeyAlgorithm;

    #[test]
    fn only_an_export_whose_id_is_that_of_its_key_is_read() {
        for algorithm in KeyAlgorithm::ALL {
            let [key, other] =
                [1, 2].map(|seed| SigningKey::from_seed(algorithm, &[seed; 32]).unwrap());
            let export = PublicKeyExport::new(key.public_key(), "clinic");
            let line = export.to_line();
            assert_eq!(PublicKeyExport::read(line.as_bytes()).unwrap(), export);

            let changed = |from: &str, to: &str| line.replacen(from, to, 1);
            let (node, another) = (key.node_id().to_string(), other.node_id().to_string());
            let longest = line.clone() + &" ".repeat(PublicKeyExport::MAX_BYTES - line.len());
            for (text, expected) in [
                (longest.clone(), "ok"),
                (longest + " ", "export.too-long"),
                (changed(&node, &another), "export.malformed"),
                (changed("{", "{\"more\":1,"), "export.malformed"),
                (changed("\"name\"", "\"nome\""), "export.malformed"),
                (line[..line.len() - 2].to_owned(), "export.malformed"),
                (String::new(), "export.malformed"),
            ] {
                let read = PublicKeyExport::read(text.as_bytes());
                let code = read.map_or_else(|error| error.code(), |_| "ok");
                assert_eq!(code, expected, "{:?}", text.get(..40));
            }
        }
    }

    #[test]
    fn endless_input_is_refused_as_too_long() {
        let refused = PublicKeyExport::read(io::repeat(b' '));
        assert_eq!(refused.unwrap_err().code(), "export.too-long");
    }
}
