//! How the state is encoded in a snapshot.
//!
//! The state's `Serialize` is for the state hash, and leaves out indexes and signed content. [`Stored`] leaves out
//! nothing: a struct whose fields are not all listed does not compile. A snapshot is read only by the version that
//! wrote it, so this encoding can change.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hash;
use std::sync::Arc;

use indexmap::IndexMap;

use super::paged::{PageReader, PageWriter};
use crate::rules::action::{FreezeTarget, GrantTerms};
use crate::rules::event::Consensus;
use crate::rules::evidence::EvidencePlace;
use crate::rules::grants::{Freeze, Grant};
use crate::rules::kind::GrantKind;
use crate::rules::policy::{Constitution, Policy, Rule};
use crate::rules::preview::{Preview, PreviewedChange};
use crate::rules::state::{
    CastVote, Elector, FoundEvidence, ProposalState, ProposalStatus, State, VoteEnd,
};
use crate::rules::statement::Statement;
use crate::rules::statements::{Ballot, Host, Proposal, RecordsAnchor};
use crate::values::digest::Digest;
use crate::values::id::{LedgerId, NodeId, ProposalId, Subject};
use crate::values::key::{PublicKey, Signature};
use crate::values::label::Name;
use crate::values::share::Share;
use crate::values::slug::Slug;
use crate::values::time::{Seconds, Timestamp};
use crate::values::weight::Weight;

/// A value that reads back equal to what was written.
pub(crate) trait Stored: Sized {
    fn write(&self, out: &mut PageWriter<'_>);
    fn read(page: &mut PageReader<'_>) -> Option<Self>;
}

/// Stores structs field by field.
macro_rules! stored_fields {
    ($($type:ty { $($field:ident),* })*) => {$(
        impl $crate::rules::paging::stored::Stored for $type {
            fn write(&self, out: &mut $crate::rules::paging::paged::PageWriter<'_>) {
                $($crate::rules::paging::stored::Stored::write(&self.$field, out);)*
            }

            fn read(page: &mut $crate::rules::paging::paged::PageReader<'_>) -> Option<Self> {
                Some(Self { $($field: $crate::rules::paging::stored::Stored::read(page)?),* })
            }
        }
    )*};
}
pub(in crate::rules) use stored_fields;

/// Stores values as JSON. Use it only for types whose JSON leaves nothing out, such as those in ledger entries.
macro_rules! stored_as_json {
    ($($type:ty),*) => {$(
        impl $crate::rules::paging::stored::Stored for $type {
            fn write(&self, out: &mut $crate::rules::paging::paged::PageWriter<'_>) {
                let json = serde_json::to_vec(self).unwrap_or_default();
                $crate::rules::paging::stored::write_bytes(&json, out);
            }

            fn read(page: &mut $crate::rules::paging::paged::PageReader<'_>) -> Option<Self> {
                serde_json::from_slice($crate::rules::paging::stored::read_bytes(page)?).ok()
            }
        }
    )*};
}
pub(in crate::rules) use stored_as_json;

stored_fields! {
    State {
        constitution, entries, evidence, grants, host, ledger, members, name, now, policy, proposals, records, term,
        former_hosts
    }
    Constitution { brake, recall, grants, order }
    Rule { requirement, weight, assent, turnout, approvers, roles, voting, runs_in_full }
    FoundEvidence { at, entry, node, place }
    ProposalState { id, hash, content, entry, opened_at, deadline, rules, electorate, status, ended }
    Elector { weight, roles, vote, late_vote }
    CastVote { ballot, signature, entry, replacements, is_contradicted }
    VoteEnd { at, entry, decision, failure, preview }
    Preview { sentence, changes, warnings }
    PreviewedChange { what, today, after }
    Grant { kind, parent, terms, granted_at, expires_at, ended }
    Freeze { by, from, until }
}

stored_as_json! {
    bool, u32, String, Consensus, FreezeTarget, GrantKind, GrantTerms, Host, LedgerId, Name, Policy, Proposal,
    ProposalStatus, PublicKey, RecordsAnchor, Seconds, Share, Slug, Subject, Weight
}

pub(in crate::rules) fn write_bytes(bytes: &[u8], out: &mut PageWriter<'_>) {
    bytes.len().write(out);
    out.put(bytes);
}

pub(in crate::rules) fn read_bytes<'a>(page: &mut PageReader<'a>) -> Option<&'a [u8]> {
    let length = usize::read(page)?;
    page.take(length)
}

fn read_text<'a>(page: &mut PageReader<'a>) -> Option<&'a str> {
    std::str::from_utf8(read_bytes(page)?).ok()
}

fn read_array<const N: usize>(page: &mut PageReader<'_>) -> Option<[u8; N]> {
    page.take(N)?.try_into().ok()
}

fn write_items<'a, T: Stored + 'a>(
    items: impl ExactSizeIterator<Item = &'a T>,
    out: &mut PageWriter<'_>,
) {
    items.len().write(out);
    items.for_each(|item| item.write(out));
}

fn write_entries<'a, K: Stored + 'a, V: Stored + 'a>(
    entries: impl ExactSizeIterator<Item = (&'a K, &'a V)>,
    out: &mut PageWriter<'_>,
) {
    entries.len().write(out);
    for (key, value) in entries {
        key.write(out);
        value.write(out);
    }
}

fn read_items<T: Stored, C: FromIterator<T>>(page: &mut PageReader<'_>) -> Option<C> {
    (0..usize::read(page)?).map(|_| T::read(page)).collect()
}

impl Stored for () {
    fn write(&self, _: &mut PageWriter<'_>) {}

    fn read(_: &mut PageReader<'_>) -> Option<Self> {
        Some(())
    }
}

impl Stored for u8 {
    fn write(&self, out: &mut PageWriter<'_>) {
        out.put(&[*self]);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        read_array(page).map(Self::from_le_bytes)
    }
}

impl Stored for u64 {
    fn write(&self, out: &mut PageWriter<'_>) {
        out.put(&self.to_le_bytes());
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        read_array(page).map(Self::from_le_bytes)
    }
}

impl Stored for usize {
    fn write(&self, out: &mut PageWriter<'_>) {
        (*self as u64).write(out);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        u64::read(page)?.try_into().ok()
    }
}

impl Stored for Timestamp {
    fn write(&self, out: &mut PageWriter<'_>) {
        self.as_micros().write(out);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        Self::from_micros(u64::read(page)?)
    }
}

impl Stored for Digest {
    fn write(&self, out: &mut PageWriter<'_>) {
        out.put(self.as_bytes());
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        read_array(page).map(Self::from_bytes)
    }
}

impl Stored for NodeId {
    fn write(&self, out: &mut PageWriter<'_>) {
        self.digest().write(out);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        Digest::read(page).map(Self::from_digest)
    }
}

impl Stored for ProposalId {
    fn write(&self, out: &mut PageWriter<'_>) {
        out.put(self.as_bytes());
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        Some(Self::from_uuid(uuid::Uuid::from_bytes(read_array(page)?)))
    }
}

impl Stored for Arc<str> {
    fn write(&self, out: &mut PageWriter<'_>) {
        write_bytes(self.as_bytes(), out);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        read_text(page).map(Self::from)
    }
}

impl Stored for Statement<Ballot> {
    fn write(&self, out: &mut PageWriter<'_>) {
        write_bytes(self.as_str().as_bytes(), out);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        Self::parse(read_text(page)?).ok()
    }
}

impl Stored for Signature {
    fn write(&self, out: &mut PageWriter<'_>) {
        write_bytes(self.as_bytes(), out);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        Self::new(read_bytes(page)?).ok()
    }
}

impl Stored for EvidencePlace {
    fn write(&self, out: &mut PageWriter<'_>) {
        match *self {
            Self::Ballot { cast_at, proposal } => (0_u8, (cast_at, proposal)).write(out),
            Self::Consensus { height } => (1_u8, height).write(out),
            Self::Head { term } => (2_u8, term).write(out),
        }
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        match u8::read(page)? {
            0 => Stored::read(page).map(|(cast_at, proposal)| Self::Ballot { cast_at, proposal }),
            1 => u64::read(page).map(|height| Self::Consensus { height }),
            2 => u64::read(page).map(|term| Self::Head { term }),
            _ => None,
        }
    }
}

impl<T: Stored> Stored for Option<T> {
    fn write(&self, out: &mut PageWriter<'_>) {
        u8::from(self.is_some()).write(out);
        if let Some(value) = self {
            value.write(out);
        }
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        match u8::read(page)? {
            0 => Some(None),
            _ => T::read(page).map(Some),
        }
    }
}

impl<T: Stored> Stored for Arc<T> {
    fn write(&self, out: &mut PageWriter<'_>) {
        T::write(self, out);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        T::read(page).map(Self::new)
    }
}

impl<A: Stored, B: Stored> Stored for (A, B) {
    fn write(&self, out: &mut PageWriter<'_>) {
        self.0.write(out);
        self.1.write(out);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        Some((A::read(page)?, B::read(page)?))
    }
}

impl<T: Stored> Stored for Vec<T> {
    fn write(&self, out: &mut PageWriter<'_>) {
        write_items(self.iter(), out);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        // A page stays in memory once it is read, so its lists get no spare capacity.
        let mut items: Self = read_items::<T, _>(page)?;
        items.shrink_to_fit();
        Some(items)
    }
}

impl<T: Stored, const N: usize> Stored for [T; N] {
    fn write(&self, out: &mut PageWriter<'_>) {
        write_items(self.iter(), out);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        Vec::<T>::read(page)?.try_into().ok()
    }
}

impl<T: Stored + Ord> Stored for BTreeSet<T> {
    fn write(&self, out: &mut PageWriter<'_>) {
        write_items(self.iter(), out);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        read_items::<T, _>(page)
    }
}

impl<K: Stored + Ord, V: Stored> Stored for BTreeMap<K, V> {
    fn write(&self, out: &mut PageWriter<'_>) {
        write_entries(self.iter(), out);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        read_items::<(K, V), _>(page)
    }
}

impl<K: Stored + Hash + Eq, V: Stored> Stored for IndexMap<K, V> {
    fn write(&self, out: &mut PageWriter<'_>) {
        write_entries(self.iter(), out);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        let mut entries: Self = read_items::<(K, V), _>(page)?;
        entries.shrink_to_fit();
        Some(entries)
    }
}
