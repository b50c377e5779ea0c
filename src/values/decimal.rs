//! Exact comparison of a decimal number with an integer limit.

/// Whether `text` is a non-negative decimal number (`19.99`, `1e-05`) that is at most `limit`.
pub(super) fn is_at_most(text: &str, limit: u64) -> bool {
    ceiling(text).is_some_and(|ceiling| ceiling <= limit)
}

/// Parses a decimal number and rounds it up. That loses nothing, because limits are integers.
fn ceiling(text: &str) -> Option<u64> {
    let text = text.strip_prefix('+').unwrap_or(text);
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    if whole.is_empty() && fraction.is_empty() {
        return None;
    }

    let point = whole
        .len()
        .saturating_add_signed(exponent.parse::<i16>().ok()?.into());

    let (mut integer, mut has_remainder) = (0_u64, false);
    let mut digits = whole.chars().chain(fraction.chars());
    for _ in 0..point {
        let digit = digits.next().unwrap_or('0').to_digit(10)?;
        integer = integer.checked_mul(10)?.checked_add(digit.into())?;
    }
    for digit in digits {
        has_remainder |= digit.to_digit(10)? != 0;
    }
    integer.checked_add(has_remainder.into())
}
