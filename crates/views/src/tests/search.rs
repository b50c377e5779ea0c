//! What a search's results show.

use althing::testing::{TestGroup, actions};

use super::{propose_as, search, settled};
use crate::pages::lists::ListPage;
use crate::pages::{LinkStyle, search::results};
use crate::search::Matches;
use crate::wording::names::Names;

fn page(group: &TestGroup, text: &str) -> String {
    let state = settled(group);
    let names = Names::of(&state);
    let found = Matches::of(&state, &names, &[], text, LinkStyle::Paths);
    let list = ListPage {
        shown: &found.page(0, usize::MAX),
        back: None,
        on: None,
    };
    results(text, &list, found.total()).into_string()
}

#[test]
fn the_pages_of_a_search_have_each_result_once() {
    let mut group = TestGroup::of(&[1, 1]);
    for number in 0..5 {
        group.propose(0, actions::authorize(&format!("triage-{number}")));
    }
    let state = settled(&group);
    let names = Names::of(&state).for_people();
    let found = Matches::of(&state, &names, &[], "triage", LinkStyle::Paths);
    assert_eq!(found.total(), 10, "five systems, and their decisions");

    let pages = [0, 3, 6, 9, usize::MAX].map(|from| found.page(from, 3));
    assert_eq!(pages.each_ref().map(Vec::len), [3, 3, 3, 1, 0]);
    let items = Vec::from_iter(pages.into_iter().flatten().map(|hit| hit.item));
    assert_eq!(items, search(&state, "triage"));
}

#[test]
fn a_search_ignores_the_kind_of_apostrophe_and_the_start_of_identifiers() {
    let mut group = TestGroup::of(&[1, 1]);
    propose_as(&mut group, actions::authorize("triage"), "For O'Brien", "");
    propose_as(&mut group, actions::authorize("churn"), "For D’Arcy", "");

    for (text, expected) in [
        ("O’Brien", vec!["decision"]),
        ("“d'arcy”", vec!["decision"]),
        ("urn", vec!["model", "decision"]),
        ("urn:model:triage", vec!["model", "decision"]),
    ] {
        let found = search(&settled(&group), text);
        let sorts = Vec::from_iter(found.iter().map(|item| item.sort));
        assert_eq!(sorts, expected, "{text}");
    }
}

#[test]
fn a_match_next_to_a_joiner_leaves_the_word_whole() {
    let mut group = TestGroup::of(&[1, 1]);
    let word = "می\u{200c}خواهم";
    propose_as(&mut group, actions::authorize("triage"), "Triage", word);
    assert!(page(&group, "خواهم").contains("می\u{200c}<mark>خواهم</mark>"));
}

#[test]
fn a_result_shows_each_matching_word_in_its_context() {
    let mut group = TestGroup::of(&[1, 1]);
    let filler = "and so on ".repeat(50);
    let case = format!("{filler}for the Früherkennung of sepsis {filler}with consent. {filler}");
    propose_as(
        &mut group,
        actions::authorize("triage"),
        "A pilot on two wards",
        &case,
    );

    let page = page(&group, "FRUHERKENNUNG consent pilot tri");
    for shown in [
        "for the <mark>Früherkennung</mark> of sepsis",
        "with <mark>consent</mark>. and",
        "A <mark>pilot</mark> on two wards",
        "<mark>tri</mark>age",
    ] {
        assert_eq!(page.matches(shown).count(), 1, "{shown} in {page}");
    }
    assert!(!page.contains(&filler), "the description is cut");
}

#[test]
fn matching_text_stays_text() {
    let mut group = TestGroup::of(&[1, 1]);
    let case = "<img src=x> R&amp;D \u{202e}reversed";
    propose_as(
        &mut group,
        actions::authorize("triage"),
        "<b>Bold</b>",
        case,
    );

    for (text, shown) in [
        ("<img", "<mark>&lt;img</mark> src=x&gt;"),
        ("amp", "R&amp;<mark>amp</mark>;D"),
        ("reversed", "\\u{202e}<mark>reversed</mark>"),
        ("bold", "&lt;b&gt;<mark>Bold</mark>&lt;/b&gt;"),
    ] {
        let page = page(&group, text);
        assert!(page.contains(shown), "{shown} in {page}");
        assert!(!page.contains("<img") && !page.contains("<b>") && !page.contains('\u{202e}'));
    }
}
