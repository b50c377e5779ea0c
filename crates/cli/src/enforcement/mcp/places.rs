//! Matches a `--map` path with a tool's schema, to find the places in a call from which the server would read it.

use std::collections::BTreeSet;

use super::catalog::{ANY_KEY, ArgumentPath, Declared, below};

/// Where an argument belongs in a call.
#[derive(Clone, Default)]
pub struct Place {
    pub path: ArgumentPath,
    /// The declared argument that each key of the path stands for. This ends where a free-form object begins.
    pub declared_as: Vec<ArgumentPath>,
    /// How many of the first keys a call may leave out: up to one that the caller chooses, or at which a type recurs.
    pub optional_keys: usize,
}

impl Place {
    /// The place of a declared argument.
    pub fn of(path: &[String]) -> Self {
        Self {
            path: path.to_vec(),
            declared_as: (1..=path.len()).map(|end| path[..end].to_vec()).collect(),
            optional_keys: 0,
        }
    }

    /// Returns whether the schema names the argument, so that the server may have a default for it.
    pub const fn is_declared(&self) -> bool {
        self.declared_as.len() == self.path.len()
    }

    /// The keys that the schema declares. The others are in a free-form object.
    pub fn declared_part(&self) -> &[String] {
        &self.path[..self.declared_as.len()]
    }

    /// Every way to read `mapped` below this place without a schema.
    pub fn free_form(&self, mapped: &str) -> Vec<Self> {
        let split = |path: &str| Vec::from_iter(path.split('.').map(str::to_owned));
        let readings = BTreeSet::from([
            split(mapped),
            // A star may stand for an array's items, which add no key.
            split(&mapped.replace(".*.", ".")),
            // An argument's own name may have dots.
            vec![mapped.to_owned()],
        ]);
        readings
            .iter()
            .map(|keys| self.join_undeclared(keys))
            .collect()
    }

    fn join_undeclared(&self, keys: &[String]) -> Self {
        let mut place = self.clone();
        place.path.extend_from_slice(keys);
        place
    }

    fn join(&self, key: &str, declared_as: &[String]) -> Self {
        let mut place = self.clone();
        place.path.push(key.to_owned());
        place.declared_as.push(declared_as.to_vec());
        place
    }

    fn made_optional(&self) -> Self {
        Self {
            optional_keys: self.path.len(),
            ..self.clone()
        }
    }
}

impl Declared {
    /// The places that a `--map` path leads to. There are none if the server would ignore that argument.
    pub fn places(&self, mapped: &str) -> Vec<Place> {
        self.places_below(&Place::default(), &[], mapped)
    }

    /// Returns whether the server may have a default for a place, because it is declared or in a free-form object.
    pub fn may_default(&self, place: &Place) -> bool {
        let object = self.type_at(place.declared_as.last().map_or(&[], Vec::as_slice));
        // The keys of a map whose entries are objects name no single value.
        let has_closed_entries = self.closed.contains(self.type_at(&below(object, ANY_KEY)));
        place.is_declared() || (self.open.contains(object) && !has_closed_entries)
    }

    /// Where the type of an argument is declared. That is further up if the type recurs.
    fn type_at<'a>(&'a self, at: &'a [String]) -> &'a [String] {
        let mut loops = self.loops.iter();
        let found = loops.find(|(path, start)| path == at && start != at);
        found.map_or(at, |(_, start)| start)
    }

    /// Follows the rest of a path from `place`, whose value has the arguments that are declared below `at`.
    fn places_below(&self, place: &Place, at: &[String], mapped: &str) -> Vec<Place> {
        if mapped.is_empty() {
            return vec![place.clone()];
        }
        let (key, rest) = mapped.split_once('.').unwrap_or((mapped, ""));
        let mut found = Vec::new();

        // A star may stand for an array's items.
        if key == ANY_KEY && !rest.is_empty() && !place.path.is_empty() {
            found = self.places_below(place, at, rest);
            if self.arrays.contains(at) && found.iter().any(Place::is_declared) {
                return found;
            }
        }

        found.extend(self.places_in_fields(place, at, mapped));
        let any = below(at, ANY_KEY);
        let is_map = self.paths.contains_key(&any);
        // A path may leave out the star for a map's keys.
        if is_map && key != ANY_KEY && !place.path.is_empty() {
            found.extend(self.places_in_fields(&place.join(ANY_KEY, &any), &any, mapped));
        }

        let mut recurs = false;
        for (path, start) in &self.loops {
            if path == at && start != at {
                recurs = true;
                found.extend(self.places_below(&place.made_optional(), start, mapped));
            }
        }
        if recurs || self.closed.contains(at) || self.paths.contains_key(&below(at, key)) {
            return found;
        }

        // The caller chooses the keys of this object.
        if is_map && !rest.is_empty() {
            found.extend(self.places_below(&place.join(key, &any).made_optional(), &any, rest));
            found.push(place.join_undeclared(&[mapped.to_owned()]));
        } else {
            found.extend(place.free_form(mapped));
        }
        found
    }

    /// Follows each declared field of `at` with which `mapped` begins.
    fn places_in_fields(&self, place: &Place, at: &[String], mapped: &str) -> Vec<Place> {
        let mut found = Vec::new();
        let later = self.paths.range(at.to_vec()..).map(|(path, _)| path);
        for field in later.take_while(|path| path.starts_with(at)) {
            if let [name] = &field[at.len()..]
                && let Some(rest) = after_key(mapped, name)
            {
                found.extend(self.places_below(&place.join(name, field), field, rest));
            }
        }
        found
    }
}

/// The rest of a `--map` path, if it begins with a star or with `key`, which may have dots.
fn after_key<'a>(mapped: &'a str, key: &str) -> Option<&'a str> {
    [key, ANY_KEY]
        .into_iter()
        .find_map(|start| match mapped.strip_prefix(start)? {
            "" => Some(""),
            rest => rest.strip_prefix('.'),
        })
}
