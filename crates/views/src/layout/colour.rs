//! Colour only repeats what the words say, so nothing is lost without it. Free text never has any.

fn styled(code: u8, text: &str) -> String {
    if text.is_empty() {
        return String::new();
    }
    format!("\x1b[{code}m{text}\x1b[0m")
}

/// For headings.
pub fn bold(text: &str) -> String {
    styled(1, text)
}

/// For ids and footers.
pub fn dim(text: &str) -> String {
    styled(2, text)
}

/// For `-`, denials and errors.
pub fn red(text: &str) -> String {
    styled(31, text)
}

/// For `+`, and for what is allowed or has passed.
pub fn green(text: &str) -> String {
    styled(32, text)
}

/// For the `!` of a warning.
pub fn yellow(text: &str) -> String {
    styled(33, text)
}

/// Removes the styles above.
pub(super) fn stripped(text: &str) -> String {
    let mut pieces = text.split("\x1b[");
    let mut plain = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        plain += piece.split_once('m').map_or(piece, |(_, rest)| rest);
    }
    plain
}
