//! Deserializes a [`Command`], from JSON text or from a `serde_json::Value`.
//!
//! Text must have each statement in canonical form, because peers and cluster nodes exchange commands as text and have
//! to agree on what is valid. A `Value` has no text, so its statements are [restored](super::reformatted) instead.

use std::fmt;
use std::marker::PhantomData;

use serde::de::{self, DeserializeOwned, DeserializeSeed, EnumAccess, VariantAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::Command;
use super::reformatted::reformatted;

/// `RecordState` is not among them: nobody signs it, so it must never be accepted from outside.
const VARIANTS: &[&str] = &[
    "propose",
    "vote",
    "withdraw",
    "accuse",
    "rotate_key",
    "anchor_records",
    "change_host",
];

impl<'de> Deserialize<'de> for Command {
    fn deserialize<D: Deserializer<'de>>(source: D) -> Result<Self, D::Error> {
        source.deserialize_enum("Command", VARIANTS, CommandVisitor)
    }
}

struct CommandVisitor;

impl<'de> Visitor<'de> for CommandVisitor {
    type Value = Command;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a command")
    }

    fn visit_enum<A: EnumAccess<'de>>(self, data: A) -> Result<Command, A::Error> {
        let ((name, source), content) = data.variant_seed(VariantName)?;
        match name.as_str() {
            "propose" => source.read(content).map(Command::Propose),
            "vote" => source.read(content).map(Command::Vote),
            "withdraw" => source.read(content).map(Command::Withdraw),
            "accuse" => source.read(content).map(Command::Accuse),
            "rotate_key" => source.read(content).map(Command::RotateKey),
            "anchor_records" => source.read(content).map(Command::AnchorRecords),
            "change_host" => source.read(content).map(Command::ChangeHost),
            other => Err(de::Error::unknown_variant(other, VARIANTS)),
        }
    }
}

#[derive(Clone, Copy)]
enum Source {
    Text,
    Value,
}

impl Source {
    fn read<'de, A: VariantAccess<'de>, T: DeserializeOwned>(
        self,
        content: A,
    ) -> Result<T, A::Error> {
        match self {
            Self::Text => content.newtype_variant(),
            Self::Value => content.newtype_variant_seed(Restoring(PhantomData)),
        }
    }
}

/// Reads the variant's name, which also shows the source: a parser lends its strings, and a `Value` gives them away.
struct VariantName;

impl<'de> DeserializeSeed<'de> for VariantName {
    type Value = (String, Source);

    fn deserialize<D: Deserializer<'de>>(self, source: D) -> Result<Self::Value, D::Error> {
        source.deserialize_identifier(self)
    }
}

impl Visitor<'_> for VariantName {
    type Value = (String, Source);

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the name of a command")
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<Self::Value, E> {
        Ok((name.to_owned(), Source::Text))
    }

    fn visit_string<E: de::Error>(self, name: String) -> Result<Self::Value, E> {
        Ok((name, Source::Value))
    }
}

struct Restoring<T>(PhantomData<T>);

impl<'de, T: DeserializeOwned> DeserializeSeed<'de> for Restoring<T> {
    type Value = T;

    fn deserialize<D: Deserializer<'de>>(self, source: D) -> Result<T, D::Error> {
        reformatted(source)
    }
}
