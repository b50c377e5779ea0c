//! The pages as a browser gets them.

use std::collections::BTreeSet;

use althing::Digest;
use althing::testing::strategies::histories_with_grants;
use althing::testing::{TestGroup, actions};
use proptest::prelude::*;

use super::{propose_as, settled};
use crate::pages::timeline::{GROUPS, group as group_of};
use crate::pages::{LedgerDocument, STYLE, write_file};

/// All pages of a group in one file.
pub(super) fn of(group: &TestGroup) -> String {
    let state = settled(group);
    let bytes = group.bytes();
    let head = group.entries().last().unwrap().hash;
    let mut document = LedgerDocument::of(&state, head, Digest::ZERO, &bytes).unwrap();
    document.has_lines = true;
    let mut file = Vec::new();
    write_file(&document, &mut file).unwrap();
    String::from_utf8(file).unwrap()
}

/// The values of an attribute in the markup; text can't hold a quote.
fn values<'a>(page: &'a str, attribute: &str) -> Vec<&'a str> {
    let start = format!(" {attribute}=\"");
    let parts = page.split(start.as_str()).skip(1);
    parts.filter_map(|part| part.split('"').next()).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]

    /// Of any history: no link leads nowhere, no id is there twice, and every line stands in the page.
    #[test]
    fn every_link_leads_to_something(history in histories_with_grants(25)) {
        let group = history.play();
        let page = of(&group);
        let markup = page.split("<style>").next().unwrap().to_owned()
            + page.split("</style>").nth(1).unwrap().split("<script>").next().unwrap();
        let ids = values(&markup, "id");
        let distinct: BTreeSet<&str> = ids.iter().copied().collect();
        prop_assert_eq!(ids.len(), distinct.len());
        for link in values(&markup, "href") {
            let target = link.strip_prefix('#');
            prop_assert!(target.is_some_and(|it| distinct.contains(it)), "{}", link);
        }
        prop_assert_eq!(markup.matches("<pre class=\"lines\"").count(), group.history.len());
    }
}

#[test]
fn text_from_a_ledger_is_never_markup() {
    const MARKUP: &str = "</script><img src=x onerror=alert(1)>\"'";
    let mut group = TestGroup::of(&[1, 1]);
    let description = format!("{MARKUP}\u{202e}\u{1b}[2J");
    propose_as(&mut group, actions::authorize("x"), MARKUP, &description);
    let page = of(&group);
    assert!(page.contains("&lt;img src=x"), "the text is there");
    assert!(
        !page.contains("<img") && !page.contains(['\u{202e}', '\u{1b}']),
        "{page}"
    );
}

#[test]
fn every_operation_can_be_hidden_without_a_script() {
    for operation in althing::rules::event::OPERATIONS {
        let group = group_of(operation);
        assert!(GROUPS.iter().any(|(name, _)| *name == group), "{operation}");
        assert!(STYLE.contains(&format!(
            "section:has(#show-{group}:not(:checked)) .g-{group}"
        )));
    }
}
