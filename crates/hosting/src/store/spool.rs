//! Erases a person from the Python package's spool, where their calls wait in plain text.

use std::io;
use std::path::Path;

use serde_json::{Map, Value};

use crate::protocol::leases::{Lease, spooled_call};
use althing::internal::files;
use althing::internal::records::{
    FORGOTTEN, is_same_person, person_in, spooled_files, without_persons,
};
use althing::{State, Timestamp};

/// The fields of a call that an erasure leaves in its record.
const KEPT_FIELDS: [&str; 6] = [
    "timestamp",
    "althing_answer",
    "request",
    "tool",
    "model_version",
    "error",
];

/// Takes a person's name and content out of the spooled calls and leases. The calls are still delivered and recorded.
pub fn forget_spooled(
    state_directory: &Path,
    ledger: &Path,
    person: &str,
    state: &State,
) -> io::Result<()> {
    for path in spooled_files(state_directory, ledger) {
        // The package may have delivered the file meanwhile. It sets a damaged one aside.
        let text = files::read_if_there(&path, u64::MAX).ok().flatten();
        if let Some((target, body)) = text.as_deref().and_then(|text| text.split_once('\n'))
            && let Ok(body) = serde_json::from_str(body)
            && let Some(erased) = erased(target, body, person, state)
        {
            // The package ignores a name that begins with a dot.
            let draft = path.with_file_name(".erased");
            files::replace(&draft, 0o600, erased.as_bytes())?;
            files::rename(&draft, &path)?;
            files::sync_dir(files::parent_of(&path))?;
        }
    }
    Ok(())
}

/// Returns a file's new content, or `None` if it does not name the person.
fn erased(
    target: &str,
    mut body: Map<String, Value>,
    person: &str,
    state: &State,
) -> Option<String> {
    if let Some(Value::Array(leases)) = body.get_mut("leases") {
        let mut has_changed = false;
        for json in leases {
            let lease: Lease = serde_json::from_value(json.clone()).ok()?;
            let kept = without_persons(&Lease::context_from(&lease.context), state, &lease.subject);
            has_changed |= lease.context.values().any(|it| is_same_person(it, person));
            json["context"] = serde_json::json!(Lease::pairs(&kept));
        }
        return has_changed.then(|| format!("{target}\n{}", ascii_json(body)));
    }

    let call = spooled_call(Timestamp::EARLIEST, target)?;
    let named = call.with_named_context(state).context;
    let context = Lease::context_from(&call.context);
    let name = match body.get("person") {
        Some(Value::String(name)) => name.clone(),
        Some(other) => other.to_string(),
        None => person_in(&context, |key| named.contains_key(key.as_str()))?.to_owned(),
    };
    if !is_same_person(&name, person) {
        return None;
    }

    body.retain(|field, _| KEPT_FIELDS.contains(&field.as_str()));
    body.insert("person".to_owned(), FORGOTTEN.into());
    let is_kept = |pair: &&str| match pair.strip_prefix("context=") {
        Some(setting) => named
            .keys()
            .any(|key| setting.starts_with(&format!("{key}%3D"))),
        None => !pair.starts_with("input="),
    };
    let target = Vec::from_iter(target.split('&').filter(is_kept)).join("&");
    Some(format!("{target}\n{}", ascii_json(body)))
}

/// The package takes any other byte for damage.
fn ascii_json(body: Map<String, Value>) -> String {
    let json = Value::Object(body).to_string();
    let escaped = json.encode_utf16().map(|unit| match u8::try_from(unit) {
        Ok(byte @ ..0x80) => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    });
    escaped.collect()
}
