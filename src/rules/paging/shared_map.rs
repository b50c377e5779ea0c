//! Persistent maps: cloning is O(1), and a write copies only the path to its key.
//!
//! Readers hold on to old states while the writer moves on, so every write starts from a clone.
//! With ordinary maps, each vote would copy the whole history. Each node is a page of a snapshot, so
//! a lookup reads only the path to its key, and a later snapshot writes only the paths that changed.

use std::borrow::Borrow;
use std::sync::Arc;
use std::{fmt, slice};

use serde::{Serialize, Serializer};

use super::paged::{PageReader, PageWriter, Paged};
use super::stored::Stored;

/// The maximum number of entries or children in a node.
const WIDTH: usize = 32;

/// A copy-on-write B+ tree. Removal drops empty nodes but never merges, so its depth follows the
/// number of insertions.
#[derive(Clone)]
pub(in crate::rules) struct SharedMap<K, V> {
    root: Paged<TreeNode<K, V>>,
    len: usize,
}

pub(in crate::rules) type SharedSet<K> = SharedMap<K, ()>;

#[derive(Clone)]
enum TreeNode<K, V> {
    Leaf(Vec<(K, V)>),
    Branch(Vec<Child<K, V>>),
}

/// A subtree and the lower bound of its keys. The bound of a first child is never read.
type Child<K, V> = (K, Paged<TreeNode<K, V>>);

fn child_for<K: Borrow<Q>, V, Q: Ord + ?Sized>(children: &[Child<K, V>], key: &Q) -> usize {
    children[1..].partition_point(|(bound, _)| bound.borrow() <= key)
}

fn search<K: Borrow<Q>, V, Q: Ord + ?Sized>(entries: &[(K, V)], key: &Q) -> Result<usize, usize> {
    entries.binary_search_by(|(other, _)| other.borrow().cmp(key))
}

/// Splits off the upper half of an overfull node.
fn split<K: Clone, V, T>(
    items: &mut Vec<(K, T)>,
    node: impl FnOnce(Vec<(K, T)>) -> TreeNode<K, V>,
) -> Option<Child<K, V>> {
    let upper = (items.len() > WIDTH).then(|| items.split_off(WIDTH / 2))?;
    items.shrink_to_fit();
    Some((upper[0].0.clone(), Paged::new(node(upper))))
}

impl<K: Ord + Clone, V: Clone> TreeNode<K, V> {
    /// Returns the new sibling if this node had to split.
    fn insert(&mut self, key: K, value: V, len: &mut usize) -> Option<Child<K, V>> {
        match self {
            Self::Leaf(entries) => {
                match search(entries, &key) {
                    Ok(index) => entries[index].1 = value,
                    Err(index) => {
                        entries.insert(index, (key, value));
                        *len += 1;
                    }
                }
                split(entries, Self::Leaf)
            }
            Self::Branch(children) => {
                let index = child_for(children, &key);
                let sibling = children[index].1.make_mut().insert(key, value, len)?;
                children.insert(index + 1, sibling);
                split(children, Self::Branch)
            }
        }
    }

    /// Returns whether this node is now empty.
    fn remove(&mut self, key: &K) -> bool {
        match self {
            Self::Leaf(entries) => {
                if let Ok(index) = search(entries, key) {
                    entries.remove(index);
                }
                entries.is_empty()
            }
            Self::Branch(children) => {
                let index = child_for(children, key);
                if children[index].1.make_mut().remove(key) {
                    children.remove(index);
                }
                children.is_empty()
            }
        }
    }

    /// The entries after `key`, up to the end of their leaf.
    fn run_after(&self, key: Option<&K>) -> Option<&[(K, V)]> {
        match self {
            Self::Leaf(entries) => {
                let start = entries.partition_point(|(other, _)| Some(other) <= key);
                (start < entries.len()).then(|| &entries[start..])
            }
            Self::Branch(children) => {
                let start = key.map_or(0, |key| child_for(children, key));
                children[start..]
                    .iter()
                    .find_map(|(_, child)| child.get().run_after(key))
            }
        }
    }

    /// The entries before `key`, from the start of their leaf.
    fn run_before(&self, key: Option<&K>) -> Option<&[(K, V)]> {
        match self {
            Self::Leaf(entries) => {
                let end = entries.partition_point(|(other, _)| key.is_none_or(|key| other < key));
                (end > 0).then(|| &entries[..end])
            }
            Self::Branch(children) => {
                let last = key.map_or(children.len() - 1, |key| child_for(children, key));
                children[..=last]
                    .iter()
                    .rev()
                    .find_map(|(_, child)| child.get().run_before(key))
            }
        }
    }
}

/// Returns an equal subtree that shares nothing that it reads from a snapshot. `unread_value` does that for a value.
fn unread<K: Clone, V>(
    node: &Paged<TreeNode<K, V>>,
    unread_value: fn(&V) -> V,
) -> Paged<TreeNode<K, V>> {
    node.unread(|node| {
        Arc::new(match &**node {
            TreeNode::Leaf(entries) => TreeNode::Leaf(Vec::from_iter(
                entries
                    .iter()
                    .map(|(key, value)| (key.clone(), unread_value(value))),
            )),
            TreeNode::Branch(children) => TreeNode::Branch(Vec::from_iter(
                children
                    .iter()
                    .map(|(bound, child)| (bound.clone(), unread(child, unread_value))),
            )),
        })
    })
}

impl<K: Ord + Clone, V: Clone> SharedMap<K, V> {
    pub(in crate::rules) const fn len(&self) -> usize {
        self.len
    }

    pub(in crate::rules) const fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(in crate::rules) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let mut node = &self.root;
        loop {
            match node.get() {
                TreeNode::Leaf(entries) => return Some(&entries[search(entries, key).ok()?].1),
                TreeNode::Branch(children) => node = &children[child_for(children, key)].1,
            }
        }
    }

    pub(in crate::rules) fn contains(&self, key: &K) -> bool {
        self.get(key).is_some()
    }

    pub(in crate::rules) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let mut node = &mut self.root;
        loop {
            match node.make_mut() {
                TreeNode::Leaf(entries) => {
                    let index = search(entries, key).ok()?;
                    return Some(&mut entries[index].1);
                }
                TreeNode::Branch(children) => {
                    let index = child_for(children, key);
                    node = &mut children[index].1;
                }
            }
        }
    }

    pub(in crate::rules) fn insert(&mut self, key: K, value: V) {
        if let Some(sibling) = self.root.make_mut().insert(key, value, &mut self.len) {
            let first = (sibling.0.clone(), self.root.clone());
            self.root = Paged::new(TreeNode::Branch(vec![first, sibling]));
        }
    }

    pub(in crate::rules) fn remove(&mut self, key: &K) -> Option<V> {
        let value = self.get(key)?.clone();
        self.len -= 1;
        if self.root.make_mut().remove(key) {
            *self = Self::default();
        }
        Some(value)
    }

    pub(in crate::rules) fn iter(&self) -> impl DoubleEndedIterator<Item = (&K, &V)> {
        Iter {
            root: self.root.get(),
            front: (slice::Iter::default(), None),
            back: (slice::Iter::default(), None),
            remaining: self.len,
        }
    }

    pub(in crate::rules) fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    /// The entries whose keys are greater than `key`, in order.
    pub(in crate::rules) fn after(&self, key: K) -> impl Iterator<Item = &(K, V)> {
        let first = self.root.get().run_after(Some(&key));
        std::iter::successors(first, |run| self.root.get().run_after(Some(&run.last()?.0)))
            .flatten()
    }

    /// The entries whose keys are less than `key`, greatest first.
    pub(in crate::rules) fn before(&self, key: K) -> impl Iterator<Item = &(K, V)> {
        let last = self.root.get().run_before(Some(&key));
        std::iter::successors(last, |run| {
            self.root.get().run_before(Some(&run.first()?.0))
        })
        .flat_map(|run| run.iter().rev())
    }
}

/// The rest of the current leaf and the last key returned.
type Cursor<'a, K, V> = (slice::Iter<'a, (K, V)>, Option<&'a K>);

struct Iter<'a, K, V> {
    root: &'a TreeNode<K, V>,
    front: Cursor<'a, K, V>,
    back: Cursor<'a, K, V>,
    remaining: usize,
}

impl<'a, K: Ord + Clone, V: Clone> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        self.remaining = self.remaining.checked_sub(1)?;
        let (run, last) = &mut self.front;
        if run.as_slice().is_empty() {
            *run = self.root.run_after(*last)?.iter();
        }
        let (key, value) = run.next()?;
        *last = Some(key);
        Some((key, value))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.remaining, Some(self.remaining))
    }
}

impl<K: Ord + Clone, V: Clone> DoubleEndedIterator for Iter<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.remaining = self.remaining.checked_sub(1)?;
        let (run, last) = &mut self.back;
        if run.as_slice().is_empty() {
            *run = self.root.run_before(*last)?.iter();
        }
        let (key, value) = run.next_back()?;
        *last = Some(key);
        Some((key, value))
    }
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        let root = Paged::new(TreeNode::Leaf(Vec::new()));
        Self { root, len: 0 }
    }
}

impl<K: Ord + Clone, V: Clone + PartialEq> PartialEq for SharedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<K: Ord + Clone, V: Clone + Eq> Eq for SharedMap<K, V> {}

impl<K: Ord + Clone + fmt::Debug, V: Clone + fmt::Debug> fmt::Debug for SharedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<K: Ord + Clone + Serialize, V: Clone + Serialize> Serialize for SharedMap<K, V> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_map(self.iter())
    }
}

/// An append-only map in insertion order. A value's position never changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::rules) struct SharedLog<K: Ord + Copy, V> {
    positions: SharedMap<K, usize>,
    values: SharedMap<usize, (K, Paged<V>)>,
}

impl<K: Ord + Copy, V: Clone> SharedLog<K, V> {
    pub(in crate::rules) fn position(&self, key: K) -> Option<usize> {
        self.positions.get(&key).copied()
    }

    pub(in crate::rules) fn get(&self, key: K) -> Option<&V> {
        Some(self.at(self.position(key)?)?.1)
    }

    pub(in crate::rules) fn at(&self, position: usize) -> Option<(K, &V)> {
        let (key, value) = self.values.get(&position)?;
        Some((*key, value.get()))
    }

    pub(in crate::rules) fn at_mut(&mut self, position: usize) -> Option<&mut V> {
        Some(self.values.get_mut(&position)?.1.make_mut())
    }

    /// Inserts or replaces a value, and returns its position. An existing key keeps its position.
    pub(in crate::rules) fn insert(&mut self, key: K, value: V) -> usize {
        let position = self.position(key).unwrap_or(self.values.len());
        self.positions.insert(key, position);
        self.values.insert(position, (key, Paged::new(value)));
        position
    }

    /// The keys that are greater than or equal to `first`, in key order rather than insertion order.
    pub(in crate::rules) fn keys_from(&self, first: K) -> impl Iterator<Item = K> {
        let later = self.positions.after(first).map(|(key, _)| *key);
        let own = self.positions.contains(&first).then_some(first);
        own.into_iter().chain(later)
    }

    pub(in crate::rules) fn iter(&self) -> impl DoubleEndedIterator<Item = (K, &V)> {
        self.values
            .iter()
            .map(|(_, (key, value))| (*key, value.get()))
    }

    /// The keys in insertion order. No value is read.
    pub(in crate::rules) fn keys(&self) -> impl Iterator<Item = K> {
        self.values.iter().map(|(_, (key, _))| *key)
    }

    /// Like [`get`](Self::get), but a value that has to be read from a snapshot does not stay in memory.
    pub(in crate::rules) fn peek(&self, key: K) -> Option<Arc<V>> {
        let (_, value) = self.values.get(&self.position(key)?)?;
        Some(value.peek())
    }

    /// Returns an equal log that reads its values from the snapshot again, and frees them when it is dropped.
    pub(in crate::rules) fn unread(&self) -> Self {
        let root = unread(&self.values.root, |(key, value)| {
            (*key, value.unread(Arc::clone))
        });
        Self {
            positions: self.positions.clone(),
            values: SharedMap {
                root,
                len: self.values.len,
            },
        }
    }
}

impl<K: Ord + Copy, V> Default for SharedLog<K, V> {
    fn default() -> Self {
        Self {
            positions: SharedMap::default(),
            values: SharedMap::default(),
        }
    }
}

impl<K: Ord + Copy + Serialize, V: Clone + Serialize> Serialize for SharedLog<K, V> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_map(self.iter())
    }
}

impl<K: Stored, V: Stored> Stored for TreeNode<K, V> {
    fn write(&self, out: &mut PageWriter<'_>) {
        match self {
            Self::Leaf(entries) => {
                0_u8.write(out);
                entries.write(out);
            }
            Self::Branch(children) => {
                1_u8.write(out);
                children.write(out);
            }
        }
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        match u8::read(page)? {
            0 => Stored::read(page).map(Self::Leaf),
            _ => Stored::read(page).map(Self::Branch),
        }
    }
}

impl<K: Stored, V: Stored> Stored for SharedMap<K, V> {
    fn write(&self, out: &mut PageWriter<'_>) {
        self.root.write(out);
        self.len.write(out);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        let (root, len) = Stored::read(page)?;
        Some(Self { root, len })
    }
}

impl<K: Ord + Copy + Stored, V: Stored> Stored for SharedLog<K, V> {
    fn write(&self, out: &mut PageWriter<'_>) {
        self.positions.write(out);
        self.values.write(out);
    }

    fn read(page: &mut PageReader<'_>) -> Option<Self> {
        let (positions, values) = Stored::read(page)?;
        Some(Self { positions, values })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::collection::vec;
    use proptest::proptest;
    use proptest::test_runner::{Config, RngSeed};

    use super::*;

    fn assert_same(map: &SharedMap<u32, u32>, model: &BTreeMap<u32, u32>, key: u32) {
        assert_eq!((map.len(), map.get(&key)), (model.len(), model.get(&key)));
        assert!(map.iter().eq(model));
        assert!(map.iter().rev().eq(model.iter().rev()));
        let after = map.after(key).map(|(key, value)| (key, value));
        assert!(after.eq(model.range(key + 1..)));
        let before = map.before(key).map(|(key, value)| (key, value));
        assert!(before.eq(model.range(..key).rev()));
    }

    proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::with_cases(12) })]

        // Long runs fill and empty whole subtrees of a tree that is three levels deep.
        #[test]
        fn behaves_like_a_btree_map_and_clones_never_change(
            runs in vec((0..4_u8, 0..2_000_u32, 0..1_500_u32, 1..3_usize), 1..16),
        ) {
            let (mut map, mut model) = (SharedMap::default(), BTreeMap::new());
            for (operation, start, length, step) in runs {
                let snapshot = (map.clone(), model.clone());
                for key in (start..start + length).step_by(step) {
                    match operation {
                        0 => assert_eq!(map.remove(&key), model.remove(&key)),
                        1 => {
                            for value in map.get_mut(&key).into_iter().chain(model.get_mut(&key)) {
                                *value += 1;
                            }
                        }
                        _ => {
                            map.insert(key, start);
                            model.insert(key, start);
                        }
                    }
                }
                assert_same(&map, &model, start);
                assert_same(&snapshot.0, &snapshot.1, start);
            }
            for (key, value) in model {
                assert_eq!(map.remove(&key), Some(value));
            }
            assert_same(&map, &BTreeMap::new(), 0);
        }
    }

    #[test]
    fn a_write_to_a_clone_copies_one_leaf() {
        let (value, mut map) = (Arc::new(()), SharedMap::default());
        for key in 0..10_000 {
            map.insert(key, Arc::clone(&value));
        }
        let mut clone = map.clone();
        clone.remove(&5_000);
        assert!(Arc::strong_count(&value) <= map.len() + WIDTH);
    }
}
