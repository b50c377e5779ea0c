//! Pagination of long lists.

use maud::{Markup, html};

/// One page of a list, with links to other pages.
#[derive(Debug)]
pub struct ListPage<'a, T> {
    /// The items on this page.
    pub shown: &'a [T],
    /// The URL of the first page, unless this is the first page.
    pub back: Option<String>,
    /// The URL of the next page, if there is one.
    pub on: Option<String>,
}

impl<T> ListPage<'_, T> {
    /// The links to the first and next pages. `what` labels them for screen readers.
    #[must_use]
    pub fn steps(&self, what: &str) -> Markup {
        steps(what, ("← First", &self.back), ("More →", &self.on))
    }
}

/// A back link and a forward link, each given as a label and a URL. A link without a URL is shown as plain text.
pub(super) fn steps(
    what: &str,
    back: (&str, &Option<String>),
    on: (&str, &Option<String>),
) -> Markup {
    html! {
        @if back.1.is_some() || on.1.is_some() {
            nav.steps aria-label=(what) {
                @for (name, place) in [back, on] {
                    @if let Some(place) = place { a href=(place) { (name) } }
                    @else { span.quiet { (name) } }
                }
            }
        }
    }
}
