//! The titles that the board's pages suggest for proposals about a use.

use crate::model::review::Conclusion;
use crate::text::shortened;

/// The part of a use's name that a title has room for.
const NAME_CHARS: usize = 58;

/// The title that the list of versions suggests.
pub(crate) const REVOKE_ONE_VERSION: &str = "Revoke one version";

pub(crate) fn revocation(name: &str) -> String {
    format!("Revoke {}", shortened(name, NAME_CHARS))
}

pub(crate) fn review(name: &str, conclusion: Conclusion) -> String {
    let name = shortened(name, NAME_CHARS);
    format!("Review of {name}: {}", conclusion.words().1.to_lowercase())
}

/// Whether a title is one of these, for a use with this name.
pub(super) fn is_suggested(name: &str, title: &str) -> bool {
    // Revocations that are signed together are numbered: "Revoke Scribe (1 of 2)".
    let is_number = |text: &str| text.parse::<usize>().is_ok();
    let unnumbered = title
        .strip_suffix(')')
        .and_then(|title| title.rsplit_once(" ("))
        .filter(|(_, end)| {
            end.split_once(" of ")
                .is_some_and(|(number, all)| is_number(number) && is_number(all))
        });
    let title = unnumbered.map_or(title, |(start, _)| start);

    title == REVOKE_ONE_VERSION
        || title == revocation(name)
        || Conclusion::ALL.iter().any(|it| title == review(name, *it))
}
