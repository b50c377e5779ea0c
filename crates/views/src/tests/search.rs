//! What a search's results show.

use althing::testing::{TestGroup, actions};

use super::{propose_as, settled};
use crate::pages::{LinkStyle, search::results};
use crate::search::hits;
use crate::wording::names::Names;

fn page(group: &TestGroup, text: &str) -> String {
    let state = settled(group);
    let found = hits(&state, &Names::of(&state), &[], text, LinkStyle::Paths);
    results(text, &found).into_string()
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
