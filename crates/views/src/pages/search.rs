//! Everything that was found.

use maud::{Markup, html};

use super::parts;
use crate::search::FoundItem;
use crate::text::escaped;

/// The page.
#[must_use]
pub fn page(text: &str, found: &[FoundItem]) -> Markup {
    html! {
        p role="status" {
            @if text.is_empty() { "Search for a system, its owner, a member, a title, a reason or an entry number." }
            @else if found.is_empty() { "No results for “" (parts::said(text)) "”." }
            @else { (crate::text::plural(found.len(), "result")) " for “" (parts::said(text)) "”." }
        }
        ul.due {
            @for item in found {
                li { a href=(item.link) { (escaped(&item.text)) }
                    p { (item.sort) @if !item.title.is_empty() { ", called “" (parts::said(&item.title)) "”" } } }
            }
        }
    }
}
