//! Normalizes spellings, so that a person's key is found, and a search matches, however a log wrote the name.

use std::borrow::Cow;

use indexmap::IndexSet;
use unicode_normalization::UnicodeNormalization as _;

/// Returns the spelling under which a person's key is stored: trimmed and composed, an email
/// address in lower case, and `4711.0`, as pandas writes ids in a column with gaps, as `4711`.
pub(crate) fn canonical(name: &str) -> Cow<'_, str> {
    let name = name.trim();
    let is_number =
        |text: &&str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    // `12.000` may be twelve thousand.
    let is_whole = |(_, fraction): &(&str, &str)| {
        !matches!(fraction.len(), 0 | 3) && fraction.bytes().all(|byte| byte == b'0')
    };
    let whole = name
        .split_once('.')
        .filter(is_whole)
        .map(|(whole, _)| whole);
    match whole.filter(is_number) {
        Some(number) => number.into(),
        None if is_email(name) => name.to_lowercase().nfc().collect(),
        None if name.is_ascii() => name.into(),
        None => name.nfc().collect(),
    }
}

/// Returns the spellings that may have a key. Earlier versions stored each name as it was logged.
pub(crate) fn variants(name: &str) -> IndexSet<String> {
    let canonical = canonical(name);
    let mut all = IndexSet::from([
        name.to_owned(),
        canonical.to_string(),
        canonical.nfd().collect(),
    ]);
    if canonical.bytes().all(|byte| byte.is_ascii_digit()) {
        all.extend([format!("{canonical}.0"), format!("{canonical}.00")]);
    }
    if canonical.len() == 36 {
        // Earlier versions of the Python package wrote a UUID as Python shows it.
        all.insert(format!("UUID('{canonical}')"));
    }
    all
}

fn is_email(name: &str) -> bool {
    name.split_once('@')
        .is_some_and(|(_, domain)| domain.contains('.'))
}

/// Returns whether an output contains a text, however either is escaped or composed.
pub(crate) fn contains(output: &str, text: &str) -> bool {
    if output.contains(text) {
        return true;
    }

    let mut output = Cow::Borrowed(output);
    // Spaces around a search text are deliberate, and `1.0` is a score rather than an id.
    let text = if text.trim() == text && text.len() > 4 && !text.ends_with("00") {
        canonical(text)
    } else {
        text.nfc().collect()
    };

    // JSON inside a string is escaped once more at each level.
    for _ in 0..4 {
        if !output.is_ascii() {
            output = output.nfc().collect();
        }
        if output.contains(&*text) || is_email(&text) && output.to_lowercase().contains(&*text) {
            return true;
        }
        if !output.contains('\\') {
            break;
        }
        output = unescape(&output).into();
    }
    false
}

/// Resolves one level of JSON escapes and leaves invalid ones alone.
fn unescape(mut text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    while let Some(start) = text.find('\\') {
        plain.push_str(&text[..start]);
        let decoded = [2, 6, 12].into_iter().find_map(|length| {
            let quoted = format!("\"{}\"", text.get(start..start + length)?);
            Some((serde_json::from_str(&quoted).ok()?, length))
        });
        let (letter, length) = decoded.unwrap_or(('\\', 1));
        plain.push(letter);
        text = &text[start + length..];
    }
    plain + text
}
