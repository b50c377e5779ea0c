//! A limit that matches no argument. Any number in a call could then be the amount, so the call may hold none.

use std::collections::BTreeSet;

use serde_json::value::RawValue;

use super::arguments::{Input, is_for, limited, states};
use super::catalog::{ANY_KEY, ArgumentPath, Declared, below};
use super::guard::{Checked, Guard};
use super::message::{Object, folded, items, scalar};
use super::reading::is_json;
use crate::error::CliError;
use althing_hosting::internal::Lease;

/// The most arguments that a denial lists.
const MAX_CANDIDATES: usize = 30;

/// A number that could be the amount of a limit.
pub struct UncheckedNumber {
    limit: String,
    path: String,
}

impl Guard {
    /// Returns whether a limit matches no argument of the called tool, and the operator has not said where the amounts
    /// are. Another tool's `amount` says nothing: `pay(total)` beside `refund(amount)` looks just like `search(page)`.
    pub fn is_unmatched(
        &self,
        limit: &str,
        input: &Input<'_>,
        allowed: &Checked,
    ) -> Result<bool, CliError> {
        if !input.is_tool_call
            || counts_calls(limit)
            || states(&self.context, limit)
            || self.mappings.reaches_call(input, limit)
        {
            return Ok(false);
        }

        let mut mapped_tools = Vec::new();
        for (tool, declared) in self.tools.lock().iter() {
            if self.mappings.maps_into(declared, limit) {
                mapped_tools.push(tool.clone());
            }
        }
        // A `--map` for a tool that this grant does not cover can't be what its limit was meant for.
        for tool in mapped_tools {
            let mut pairs = Lease::pairs(&allowed.context);
            pairs.insert("tool".to_owned(), tool);
            let decision = self.decide(&Lease::context_from(&pairs))?;
            if decision.allowed && decision.grant == allowed.decision.grant {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Lists the numbers of all tools, not just the denied one, because the first `--map` lets the others pass.
    pub fn advise_maps(&self, number: &UncheckedNumber) -> String {
        let UncheckedNumber { limit, path } = number;
        let name = limited(limit);

        let mut candidates = vec![format!("--map {name}={path} (this call)")];
        for (tool, declared) in self.tools.lock().iter() {
            if self.mappings.reaches(declared, limit) {
                continue;
            }
            for other in &declared.numbers {
                let other = other.join(".");
                if other != *path {
                    candidates.push(format!("--map {name}={other} ({tool})"));
                }
            }
        }
        if candidates.len() > MAX_CANDIDATES {
            let more = candidates.split_off(MAX_CANDIDATES).len();
            candidates.push(format!("and {more} more"));
        }

        format!(
            "The limit {limit} matches no argument of this tool, so no number can pass. The operator has to start `althing mcp` with a --map for every argument that is the {name}, and the others then pass unchecked. The candidates are: {}. If none of them is the {name}, --map {name}={name} says so, or --context {name}=0 if no tool takes one.",
            candidates.join(", ")
        )
    }
}

/// These limits are on the number of calls, which no argument states.
fn counts_calls(limit: &str) -> bool {
    matches!(limit, "max_uses" | "max_rate") || limit.starts_with("max_rate_")
}

/// What a schema says about one value in a call.
struct Schema<'a> {
    tool: &'a Declared,
    /// The declared arguments that the value may stand for. There are none in a free-form object.
    paths: BTreeSet<&'a [String]>,
}

impl Schema<'_> {
    fn of_field(&self, key: &str) -> Self {
        let mut paths = BTreeSet::new();
        for path in self.tool.paths.keys() {
            if let Some((name, parent)) = path.split_last()
                && self.paths.contains(parent)
                && self.applies(parent, name, key)
            {
                paths.insert(path.as_slice());
            }
        }
        for (at, start) in self.tool.loops.iter().rev() {
            if paths.contains(at.as_slice()) {
                paths.insert(start.as_slice());
            }
        }
        Self { paths, ..*self }
    }

    /// Whether the field that `parent` declares as `name` could be a call's field `key`.
    fn applies(&self, parent: &[String], name: &str, key: &str) -> bool {
        if name != ANY_KEY {
            return folded(name) == folded(key);
        }
        // A named field has a type of its own, but only in the variants that name it.
        !self.tool.paths.contains_key(&below(parent, key)) || self.tool.unions.contains_key(parent)
    }

    fn is_number(&self) -> bool {
        let mut paths = self.paths.iter();
        paths.any(|path| self.tool.numbers.contains(*path))
    }

    /// Whether a number is declared inside the value, or could be where a type recurs.
    fn may_hold_number(&self) -> bool {
        let is_inside =
            |inner: &ArgumentPath| self.paths.iter().any(|path| inner.starts_with(path));
        self.tool.numbers.iter().any(is_inside)
            || self.tool.loops.iter().any(|(at, _)| is_inside(at))
    }
}

/// Finds a number in the fields, at any depth, that is not checked under the limit's own name.
pub fn unchecked_number<'a>(
    fields: impl Iterator<Item = (&'a str, &'a RawValue)>,
    tool: &Declared,
    limit: &str,
) -> Result<Option<UncheckedNumber>, String> {
    let root = Schema {
        tool,
        paths: BTreeSet::from([&[][..]]),
    };
    for (key, value) in fields {
        if let Some(path) = find_number(key, value, &root.of_field(key), limit)? {
            let limit = limit.to_owned();
            return Ok(Some(UncheckedNumber { limit, path }));
        }
    }
    Ok(None)
}

/// The path of the first number in the field `key`.
fn find_number(
    key: &str,
    value: &RawValue,
    schema: &Schema<'_>,
    limit: &str,
) -> Result<Option<String>, String> {
    if is_for(limit, key) || value.get() == "null" {
        return Ok(None);
    }
    if value.get().starts_with('[') {
        for item in items(value)? {
            if let Some(path) = find_number(key, item, schema, limit)? {
                return Ok(Some(path));
            }
        }
        return Ok(None);
    }
    if value.get().starts_with('{') {
        for (name, field) in Object::parse(value.get())?.fields() {
            if let Some(path) = find_number(name, field, &schema.of_field(name), limit)? {
                return Ok(Some(format!("{key}.{path}")));
            }
        }
        return Ok(None);
    }

    // A server converts whatever it is sent for a number, such as "inf", and parses a string that stands for an object.
    let text = scalar(key, value)?;
    let is_declared = schema.is_number() || is_json(&text) && schema.may_hold_number();
    Ok((is_declared || is_number(&text)).then(|| key.to_owned()))
}

/// Whether a server might read a text as a number, with or without a currency or unit, or as JSON that has one.
fn is_number(text: &str) -> bool {
    if is_json(text) && text.trim_end().ends_with(['}', ']']) {
        return text.contains(char::is_numeric);
    }

    let is_currency = |c: char| !c.is_alphanumeric() || c.is_ascii_uppercase();
    let text = text.trim_start_matches(is_currency).to_lowercase();
    // Python allows underscores between digits, also before an exponent.
    let text = text.replace('_', "");
    // JavaScript's `Number` reads these bases. A UUID or a commit may start with `0b` too, but has other digits.
    if let Some(digits) = text.strip_prefix("0b") {
        let mut digits = digits.chars().take_while(|c| !c.is_whitespace());
        return digits.all(|c| c.is_digit(2));
    }
    if text.starts_with("0x") || text.starts_with("0o") {
        return true;
    }

    let number = text.trim_end_matches(|c: char| !c.is_numeric());
    let is_separator = |c: char| c.is_whitespace() || ".,'".contains(c);
    let has_only_digits = number.chars().all(|c| c.is_numeric() || is_separator(c));
    !number.is_empty() && (has_only_digits || number.parse::<f64>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::is_number;

    #[test]
    fn an_amount_counts_as_a_number_in_any_notation_but_a_date_or_name_does_not() {
        for (text, expected) in [
            ("900", true),
            (" -900.50 ", true),
            ("9000e-1", true),
            ("1_000", true),
            ("1.000,50 €", true),
            ("USD 900", true),
            ("$900", true),
            ("900 euros", true),
            ("９００", true),
            ("0x384", true),
            ("0b1110000100", true),
            ("9_0e1", true),
            (r#"{"total": 900}"#, true),
            ("", false),
            ("true", false),
            ("Nan", false),
            ("2027-01-08", false),
            ("report-2.txt", false),
            ("3f2a91c0", false),
            ("0bcdefa", false),
            ("0b101010-1010-4010-8010-101010101010", false),
            ("Meet me at 5", false),
            ("[Invoice 7] is late", false),
            (r#"{"to": "ann"}"#, false),
        ] {
            assert_eq!(is_number(text), expected, "{text}");
        }
    }
}
