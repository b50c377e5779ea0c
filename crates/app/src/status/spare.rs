//! The versions whose end needs no attention here, because another version has taken over.

use std::collections::{BTreeMap, BTreeSet};

use super::work::LocalWork;
use althing::{GrantId, GrantKind, Subject};
use althing_hosting::internal::Usage;
use althing_views::model::notices::{Notice, Topic};
use althing_views::model::standing::is_approved;
use althing_views::model::subjects::system_kind;
use althing_views::model::timeline::Timeline;
use althing_views::model::versions::{Row, Version};
use althing_views::wording::names::Names;

/// Demotes the notices of versions whose work is all idle, if a later one or one that is in use stays allowed. A grant
/// that a member's list names is never idle.
pub(super) fn mark(
    notices: &mut [Notice],
    work: &LocalWork,
    is_reported: &dyn Fn(GrantId) -> bool,
    timeline: &Timeline<'_>,
) {
    if !work.is_complete {
        return;
    }

    let future = timeline.future();
    let mut by_system = BTreeMap::<_, Vec<&mut Notice>>::new();
    for notice in notices {
        if matches!(notice.topic, Topic::Expiring | Topic::Expired)
            && let Some(grant) = future.grants.get(notice.proposal_id)
            && future.grants.of(grant.kind, &grant.terms.subject).len() > 1
        {
            by_system
                .entry((system_kind(grant.kind), &grant.terms.subject))
                .or_default()
                .push(notice);
        }
    }

    let names = Names::of(future);
    let busy = work.evidence.iter().filter(|it| it.usage != Usage::Idle);
    let busy = BTreeSet::from_iter(busy.map(|it| it.sighting.grant));
    let is_busy = |grant| busy.contains(&grant) || is_reported(grant);
    for ((kind, subject), notices) in by_system {
        mark_system(notices, kind, subject, &is_busy, &names, timeline);
    }
}

fn mark_system(
    notices: Vec<&mut Notice>,
    kind: GrantKind,
    subject: &Subject,
    is_busy: &dyn Fn(GrantId) -> bool,
    names: &Names<'_>,
    timeline: &Timeline<'_>,
) {
    let standings = timeline.standings();
    let versions = names.versions(
        &standings,
        kind,
        subject,
        timeline.future().now.max(timeline.now),
    );
    let by_grant = versions.by_grant();
    let issued = BTreeMap::from_iter(standings.grant_ids(kind, subject).into_iter().zip(0..));

    // Equal rows share their work, and a second grant for old files does not make them a later version.
    let mut by_version = BTreeMap::<&Version<'_>, Vec<&Row<'_>>>::new();
    for row in &versions.rows {
        by_version.entry(&row.version).or_default().push(row);
    }
    let equal_grants = |row: &Row<'_>| {
        let same_version = by_version.get(&row.version).into_iter().flatten();
        let equal = same_version.filter(|other| other.grant.terms.scope == row.grant.terms.scope);
        Vec::from_iter(equal.flat_map(|other| other.grants()))
    };
    let is_needed = |row: &Row<'_>| equal_grants(row).into_iter().any(is_busy);

    for notice in notices {
        let Some(own) = by_grant
            .get(&notice.proposal_id)
            .map(|index| &versions.rows[*index])
        else {
            continue;
        };
        let limits = own.grant.terms.scope.without_version();
        let is_later = |other: &Row<'_>| {
            let position: Option<&usize> = issued.get(&notice.proposal_id);
            own.version.has_files()
                && other.version.has_files()
                && equal_grants(other)
                    .iter()
                    .all(|id| issued.get(id) > position)
        };
        let takes_over = |other: &Row<'_>| {
            other.use_id == own.use_id
                && other.grant.terms.scope.without_version() == limits
                && (is_later(other) || is_needed(other))
                && other
                    .grants()
                    .filter_map(|id| standings.grant(id, notice.at))
                    .any(|it| is_approved(&it))
        };
        if !is_needed(own) && versions.rows.iter().any(takes_over) {
            notice.make_spare();
        }
    }
}
