//! The titles that Althing suggests. They only repeat a proposal's effect, so nobody's reason is in them.

use super::names::Names;
use crate::model::review::Conclusion;
use crate::model::standing::KINDS;
use crate::text::shortened;
use althing::ProposalKind;

/// The beginnings of the titles that end with the subject's identifier or name.
const STARTS: [&str; 4] = ["Freeze", "Lift the freeze of", "Renew", "Revoke"];

/// The title that earlier releases gave to every renewal.
const RENEWAL: &str = "Renewal";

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

/// Whether a whole title is a suggested one. `known_as` are the subject's names that the reader sees anyway.
pub(crate) fn is_suggested(title: &str, known_as: &[impl AsRef<str>]) -> bool {
    let title = without_number(title);
    let is_kind = ProposalKind::ALL.iter().any(|kind| kind.name() == title);
    if is_kind || title == REVOKE_ONE_VERSION || title == RENEWAL {
        return true;
    }
    known_as.iter().map(AsRef::as_ref).any(|name| {
        start_before(name, title).is_some()
            || title == revocation(name)
            || Conclusion::ALL.iter().any(|it| title == review(name, *it))
    })
}

/// The names under which pages and mail show a subject: its identifier, its system's name, and those of its uses.
pub(super) fn names_on_pages(names: &Names<'_>, subject: &str) -> Vec<String> {
    let mut all = vec![subject.to_owned(), names.system(subject)];
    if let Ok(subject) = subject.parse() {
        for kind in KINDS {
            let uses = names.uses(kind, &subject);
            all.extend(uses.all().iter().map(|it| it.name().to_owned()));
        }
    }
    all
}

/// How a title begins, if it is a suggested one that ends with `name`.
pub(super) fn start_before(name: &str, title: &str) -> Option<&'static str> {
    let start = title.strip_suffix(name)?.strip_suffix(' ')?;
    // The titles that the library's builders generate begin with the name of the proposal's kind.
    let kinds = ProposalKind::ALL.iter().map(|kind| kind.name());
    kinds.chain(STARTS).find(|suggested| *suggested == start)
}

/// Revocations that are signed together are numbered: "Revoke Scribe (1 of 2)".
fn without_number(title: &str) -> &str {
    let Some((start, end)) = title.strip_suffix(')').and_then(|it| it.rsplit_once(" (")) else {
        return title;
    };
    let is_number = |text: &str| text.parse::<usize>().is_ok();
    match end.split_once(" of ") {
        Some((number, all)) if is_number(number) && is_number(all) => start,
        _ => title,
    }
}

#[cfg(test)]
mod tests {
    use super::is_suggested;

    #[test]
    fn a_title_is_suggested_only_as_a_whole_and_for_a_name_that_the_reader_sees() {
        for (title, expected) in [
            ("Freeze urn:model:scribe", true),
            ("Renew Clinical scribe", true),
            ("Revoke Clinical scribe (1 of 2)", true),
            ("Revoke one version", true),
            ("Renewal", true),
            ("Revoke Triage", false),
            ("Revoke Clinical scribe (it invents doses)", false),
            ("Freeze because of urn:model:scribe", false),
        ] {
            let known_as = ["urn:model:scribe", "Clinical scribe"];
            assert_eq!(is_suggested(title, &known_as), expected, "{title}");
        }
    }
}
