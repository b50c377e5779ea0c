//! Finds the subject under which a call is judged.

use super::judgement::grant_kinds;
use super::{LogForm, RecordKind};
use crate::names::{SubjectName, logged_model};
use crate::rules::kind::GrantKind;
use crate::rules::state::State;
use crate::values::id::Subject;

/// Returns the subject that a name in a log is mapped to, or by which the group knows it.
pub(super) fn known_subject(
    form: &LogForm,
    state: &State,
    kind: RecordKind,
    name: &str,
) -> Option<Subject> {
    let is_action = kind == RecordKind::Action;
    if let Some(mapped) = form.subjects.get(name) {
        // One table serves both kinds of call in a trace, but its bare names were expanded for the log's kind.
        let (from, to) = if is_action {
            ("urn:model:", "urn:agent:")
        } else {
            ("urn:agent:", "urn:model:")
        };
        let bare = mapped
            .as_str()
            .strip_prefix(from)
            .filter(|_| kind != form.kind);
        return bare.map_or_else(
            || Some(mapped.clone()),
            |bare| format!("{to}{bare}").parse().ok(),
        );
    }
    if !is_action {
        return logged_model(state, name);
    }
    let agent = name.parse::<SubjectName>().ok()?.subject(GrantKind::Agent);
    let has_grants = |kind: &GrantKind| !state.grants.of(*kind, &agent).is_empty();
    grant_kinds(kind).iter().any(has_grants).then_some(agent)
}

/// Returns a subject other than `given` that a name may mean, as `Legacy` may mean `did:example:legacy`.
pub(super) fn similar_subject<'a>(
    state: &'a State,
    kind: RecordKind,
    name: &str,
    given: &Subject,
) -> Option<&'a Subject> {
    let is_similar = |subject: &Subject| {
        (subject.as_str().splitn(3, ':').nth(2)).is_some_and(|last| last.eq_ignore_ascii_case(name))
    };
    if name.is_empty() || is_similar(given) {
        return None;
    }
    let grants = state.grants.iter().map(|(_, grant)| grant);
    (grants.filter(|grant| grant_kinds(kind).contains(&grant.kind)))
        .map(|grant| &grant.terms.subject)
        .find(|subject| is_similar(subject))
}
