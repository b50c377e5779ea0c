//! A name with a mail address, as mail programs copy it.

use althing::Digest;

/// The parts of `Dora Nagy <dora@clinic.example>`. Either may be missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mailbox<'a> {
    pub name: &'a str,
    pub address: Option<&'a str>,
}

impl<'a> Mailbox<'a> {
    /// What to call the person: their name, or their address if that is all there is.
    pub fn label(self) -> &'a str {
        match self.address {
            Some(address) if self.name.is_empty() => address,
            _ => self.name,
        }
    }
}

/// Splits text into a name and an address. The address may stand alone, be in brackets, or follow the name after a
/// comma or a dash. Any other text counts as a name.
///
/// `dora nagy@clinic.example` and a list of addresses have no address, since mail could reach the wrong person.
pub fn mailbox(text: &str) -> Mailbox<'_> {
    let text = text.trim();
    let entry = text.trim_end_matches([';', ',']);
    let mut brackets = [('<', '>'), ('(', ')'), ('[', ']')].into_iter();
    let (name, address) = brackets
        .find_map(|(open, close)| entry.strip_suffix(close)?.rsplit_once(open))
        .or_else(|| split_at_separator(entry))
        .unwrap_or(("", entry));
    let name = name.trim().trim_matches(['"', '\'', '“', '”']);
    let address = address.trim().trim_start_matches("mailto:");

    let is_one_person = name == address || !name.contains(|c: char| c == '@' || c.is_control());
    if is_one_person && is_address(address) {
        return Mailbox {
            name,
            address: Some(address),
        };
    }
    Mailbox {
        name: text,
        address: None,
    }
}

/// The text that a proposal may have for an owner. The ledger can't forget an address, so an owner who has no other name
/// goes by the part before the `@`, with a few digits of a hash to tell namesakes apart.
pub fn owner_name(text: &str) -> String {
    let separators = [' ', ',', ';', '/', '<', '>', '(', ')', '[', ']'];
    let words = mailbox(text)
        .label()
        .split_inclusive(separators)
        .map(|part| {
            let word = part.trim_end_matches(separators);
            match word.split_once('@') {
                Some((name, host)) if !name.is_empty() && host.contains('.') => {
                    let hash = Digest::of(word.to_lowercase().as_bytes()).to_string();
                    format!("{name} #{}{}", &hash[..4], &part[word.len()..])
                }
                _ => part.to_owned(),
            }
        });
    words.collect()
}

/// Splits off the last word, if a separator such as a comma or a dash precedes it.
fn split_at_separator(entry: &str) -> Option<(&str, &str)> {
    let (name, last) = entry.rsplit_once(' ')?;
    let name = name.strip_suffix([',', ';', ':', '-', '–', '/'])?;
    Some((name, last))
}

/// The address is used in a header and passed to the mail program, so it must be plain ASCII and must not look like an
/// option.
fn is_address(text: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_graphic() && !",;:<>()\"\\".contains(c);
    let has_both_parts = text
        .split_once('@')
        .is_some_and(|(name, host)| !name.is_empty() && !host.is_empty());
    has_both_parts && text.chars().all(is_plain) && !text.starts_with('-')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_split_from_its_name() {
        for (text, label) in [
            ("Dora Nagy <dora@x.example>", "Dora Nagy"),
            ("\"Nagy, Dóra\" <dora@x.example>; ", "Nagy, Dóra"),
            ("Radiology (CT) (dora@x.example)", "Radiology (CT)"),
            ("Ward 5, dora@x.example", "Ward 5"),
            ("Nagy, Dora - dora@x.example", "Nagy, Dora"),
            ("Dora [mailto:dora@x.example]", "Dora"),
            ("dora@x.example <dora@x.example>", "dora@x.example"),
            ("<dora@x.example>", "dora@x.example"),
            (" dora@x.example ", "dora@x.example"),
        ] {
            assert_eq!(mailbox(text).address, Some("dora@x.example"), "{text}");
            assert_eq!(mailbox(text).label(), label);
        }
    }

    #[test]
    fn anything_but_one_address_is_a_name() {
        for text in [
            "Radiology (CT)",
            "dora nagy@x.example",
            "a@x.example, b@x.example",
            "A <a@x.example>; B <b@x.example>",
            "A\nBcc: B <b@x.example>",
            "A <-f@x.example>",
            "",
        ] {
            assert_eq!(
                mailbox(text),
                Mailbox {
                    name: text,
                    address: None
                }
            );
        }
    }
}
