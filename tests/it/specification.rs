//! The code cites every rule of the specification, and no rule that does not exist.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::architecture::sources;

/// The ids in a text, such as `CON-7`.
fn ids(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '-');
    words.filter(|word| {
        let parts = word.split_once('-');
        parts.is_some_and(|(subject, number)| {
            subject.len() > 2
                && subject.bytes().all(|it| it.is_ascii_uppercase())
                && !number.is_empty()
                && number.bytes().all(|it| it.is_ascii_digit())
        })
    })
}

#[test]
fn the_code_names_each_rule_and_no_other() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let chapters = fs::read_dir(root.join("docs/internals/specification")).unwrap();
    let chapters = chapters.map(|it| fs::read_to_string(it.unwrap().path()).unwrap());
    let chapters: String = chapters.collect();
    let starts = chapters.lines().filter_map(|line| line.strip_prefix("**"));
    let rules: BTreeSet<&str> = starts.filter_map(|line| ids(line).next()).collect();

    let parts = ["src", "tests", "crates"].map(|part| sources(&root.join(part)));
    let code = parts.concat().into_iter();
    let code: String = code.map(|path| fs::read_to_string(path).unwrap()).collect();
    let subject = |id: &str| id.split_once('-').unwrap().0.to_owned();
    let subjects: BTreeSet<String> = rules.iter().map(|rule| subject(rule)).collect();
    let named = ids(&code).filter(|id| subjects.contains(&subject(id)));
    assert_eq!(named.collect::<BTreeSet<_>>(), rules);
}
