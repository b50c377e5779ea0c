//! Parses the amounts that a grant limits. An ambiguous number is rejected rather than guessed.

use std::borrow::Cow;

use super::log_line::unquoted;

/// Returns a JSON value as a plain decimal number; `None` if it is not a number, or its value depends on the locale.
pub(crate) fn read(value: &str) -> Option<Cow<'_, str>> {
    let is_number = |text: &str| {
        text.bytes().all(|byte| b"0123456789+-.eE".contains(&byte)) && text.parse::<f64>().is_ok()
    };
    if !value.starts_with('"') {
        return is_number(value).then_some(value.into());
    }
    let text = unquoted(value);
    let text = text.trim();
    if is_number(text) && groups(text, '.').is_none() {
        return Some(text.to_owned().into());
    }

    [(',', '.'), ('.', ',')]
        .into_iter()
        .find_map(|(separator, point)| {
            let (whole, fraction) = text.split_once(point).unwrap_or((text, "0"));
            // With one separator and no decimal mark, `5,000` may be five.
            let is_certain = groups(whole, separator)? > 1 || whole != text;
            let plain = format!("{}.{fraction}", whole.replace(separator, ""));
            (is_certain && is_digits(fraction)).then_some(plain.into())
        })
}

/// Returns the number of separators, if a text is an integer in groups of three digits.
fn groups(text: &str, separator: char) -> Option<usize> {
    let (start, rest) = text.split_once(separator)?;
    let is_grouped = is_digits(start)
        && start.len() <= 3
        && !start.starts_with('0')
        && (rest.split(separator)).all(|group| group.len() == 3 && is_digits(group));
    is_grouped.then(|| rest.split(separator).count())
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}
