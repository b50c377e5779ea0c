//! Uses of models and agents, and whether the group had allowed them.

use std::collections::BTreeMap;
use std::io;

use serde::Serialize;

use super::SettledState;
use super::status::{StatusItem, StatusSubject};
use super::text::csv_line;
pub(crate) use crate::model::standing::DayStanding;
use crate::model::standing::charted;
use crate::model::versions::Version;
#[doc(inline)]
pub use crate::wording::findings::plural_uses;
use crate::wording::names::Names;
use crate::wording::vocabulary::Vocabulary;
use althing::internal::records::{
    CoveringGrant, OpenViolations, USED_DAYS, ViolationsByGrant, day_before,
};
use althing::records::{Assessment, DailyUses, SetAside, UseCounts, UsedName};
use althing::rules::grants::CheckReason;
use althing::values::time::Seconds;
use althing::{GrantKind, Subject, Timestamp};

/// The most versions that a sentence names for one reason.
const NAMED_VERSIONS: usize = 5;

/// The number of uses per verdict.
pub type UsesByReason = BTreeMap<CheckReason, u64>;

/// Uses of one model or agent that the group had not allowed.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct UnauthorizedUse {
    /// The subject, or its name in the imported log if the group does not know it.
    pub name: String,
    /// The kind of grant that it would need: `model` or `agent`.
    pub kind: GrantKind,
    /// The uses and their reasons in a sentence.
    pub sentence: String,
    /// The number of uses that happened or were recorded in the last 30 days, and that no later grant would have allowed.
    pub uses: u64,
    /// The time of the last use.
    pub last: Timestamp,
    /// The days with such uses.
    pub days: Vec<DeniedDay>,
}

/// The uses of one day that the group had not allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub struct DeniedDay {
    /// The day's first instant, in UTC.
    pub day: Timestamp,
    /// The number of uses.
    pub uses: u64,
}

impl UnauthorizedUse {
    /// The violations of the last 30 days that no later grant would have allowed, the most frequent first.
    #[must_use]
    pub fn worded(
        state: &SettledState<'_>,
        names: &Names<'_>,
        vocabulary: Vocabulary<'_>,
        uses: &UseCounts,
    ) -> Vec<Self> {
        let since = day_before(state.at, 29);
        let mut all = Vec::new();
        for open in uses.open_violations(state, since) {
            let mut found = Self::of(&open, names, vocabulary);
            let counted = uses.names.get(&open.name);
            if counted.is_some_and(|counted| counted.last_local_denial >= Some(since))
                && open
                    .days
                    .values()
                    .any(|it| it.contains_key(&CheckReason::Frozen))
            {
                found.sentence += " Uses during a local block, or while authorization was unavailable, count as frozen.";
            }
            all.push(found);
        }
        all.sort_by_key(|it| std::cmp::Reverse(it.uses));
        all
    }

    fn of(open: &OpenViolations, names: &Names<'_>, vocabulary: Vocabulary<'_>) -> Self {
        let name = &open.name;
        let reasons = sum(open.days.values());
        Self {
            name: name.name.clone(),
            kind: name.kind,
            sentence: format!(
                "{} made {} that the group had not allowed: {}.",
                vocabulary.system(&name.name),
                plural_uses(name.kind, reasons.values().sum()),
                by_reason(&reasons, &open.by_grant, names, vocabulary.grant())
            ),
            uses: reasons.values().sum(),
            last: open.last_at,
            days: (open.days.iter())
                .map(|(day, uses)| DeniedDay {
                    day: *day,
                    uses: uses.values().sum(),
                })
                .collect(),
        }
    }

    /// The notice to show if usage is unknown, so that missing data is not mistaken for compliance.
    #[must_use]
    pub fn unknown(at: Timestamp, error: &io::Error) -> Self {
        Self {
            name: "records".to_owned(),
            kind: GrantKind::Model,
            sentence: format!(
                "The records can't be read, so unauthorized use is unknown: {error}."
            ),
            uses: 0,
            last: at,
            days: Vec::new(),
        }
    }
}

/// Calls of one model or agent that count as neither allowed nor denied, because a name or value was uncertain.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
#[non_exhaustive]
pub struct UnjudgedCalls {
    /// The subject, or the name in the log.
    pub name: String,
    /// `model` or `agent`.
    pub kind: GrantKind,
    /// The number of calls that were recorded in the last 30 days.
    pub calls: u64,
    /// When the last one was recorded.
    pub last_recorded: Timestamp,
}

impl UnjudgedCalls {
    /// The models and agents with such calls in the 30 days up to a time, those with the most first.
    #[must_use]
    pub fn all(at: Timestamp, uses: &UseCounts) -> Vec<Self> {
        let since = Some(day_before(at, 29));
        let found = uses.set_aside().filter_map(|(name, days)| {
            let recent = || days.values().filter(|day| day.last_recorded >= since);
            Some(Self {
                name: name.name.clone(),
                kind: name.kind,
                calls: recent().map(|day| day.unjudged).sum(),
                last_recorded: recent().filter_map(|day| day.last_recorded).max()?,
            })
        });
        let mut found: Vec<Self> = found.collect();
        found.sort_by_key(|it| std::cmp::Reverse(it.calls));
        found
    }

    #[must_use]
    pub fn item(&self) -> StatusItem {
        StatusItem {
            sentence: unjudged_sentence(&self.name, self.kind, self.calls),
            subject: StatusSubject::Uses(self.kind, self.name.clone()),
            since: self.last_recorded,
            label: "last recorded",
            at: self.last_recorded,
            remark: "A preview of the log, with `--dry-run`, says why. For spans sent to the server, see its log.".to_owned(),
        }
    }
}

fn unjudged_sentence(name: &str, kind: GrantKind, calls: u64) -> String {
    format!("{name}: {} could not be judged.", plural_uses(kind, calls))
}

/// The totals of one name's calls that count as neither allowed nor denied.
pub(crate) fn set_aside_of(uses: &UseCounts, name: &UsedName) -> SetAside {
    let mut total = SetAside::default();
    let own = uses.set_aside().filter(|(other, _)| *other == name);
    for day in own.flat_map(|(_, days)| days.values()) {
        total.after_stop += day.after_stop;
        total.unjudged += day.unjudged;
        total.retracted += day.retracted;
    }
    total
}

/// Describes the calls that the counts of uses leave out: those after a stop, the unjudged ones, and each retracted
/// import.
#[must_use]
pub fn set_aside(uses: &UseCounts) -> Vec<String> {
    let mut sentences = Vec::new();
    for (name, days) in uses.set_aside() {
        let unjudged = days.values().map(|day| day.unjudged).sum();
        let retracted = days.values().map(|day| day.retracted).sum();
        let after_stop = days.values().map(|day| day.after_stop).sum();
        if after_stop > 0 {
            sentences.push(format!(
                "{}: {} after a stop.",
                name.name,
                plural_uses(name.kind, after_stop)
            ));
        }
        if unjudged > 0 {
            sentences.push(unjudged_sentence(&name.name, name.kind, unjudged));
        }
        if retracted > 0 {
            sentences.push(format!(
                "{}: {} in retracted imports.",
                name.name,
                plural_uses(name.kind, retracted)
            ));
        }
    }

    sentences.extend(uses.retractions().iter().map(|retraction| {
        let (first, last) = retraction.records().into_inner();
        format!(
            "The import of records {first}-{last} was retracted on {}: {}",
            date(retraction.at()),
            retraction.reason()
        )
    }));
    sentences
}

/// The uses that were not allowed.
#[must_use]
pub(crate) fn denied_of(uses: &UsesByReason) -> UsesByReason {
    let denied = uses.iter().filter(|(why, _)| **why != CheckReason::Granted);
    denied.map(|(why, uses)| (*why, *uses)).collect()
}

/// Adds up the counts of several days.
pub fn sum<'a>(days: impl Iterator<Item = &'a UsesByReason>) -> UsesByReason {
    let mut all = UsesByReason::new();
    for (why, uses) in days.flatten() {
        *all.entry(*why).or_default() += uses;
    }
    all
}

/// Words the uses that were not allowed, and names the versions that made them. `grant` is the word for a grant.
pub(crate) fn by_reason(
    denied: &UsesByReason,
    by_grant: &ViolationsByGrant,
    names: &Names<'_>,
    grant: &str,
) -> String {
    let mut words = Vec::new();
    for (&why, &count) in denied {
        let mut rest = count;
        let covered = by_grant.iter().filter(|((reason, _), _)| *reason == why);
        for ((_, covering), &count) in covered.take(NAMED_VERSIONS) {
            let Some(terms) = names.state().grants.get(covering.id()).map(|it| &it.terms) else {
                continue;
            };
            if !Version::of(&terms.scope).is_stated() {
                continue;
            }
            let when = match covering {
                CoveringGrant::Ended(ended) if ended.replaced_by.is_some() => {
                    format!("after its {grant} was replaced")
                }
                _ => circumstance(why, grant),
            };
            words.push(format!("{count} {} {when}", names.label(terms).extent()));
            rest = rest.saturating_sub(count);
        }
        if rest > 0 {
            words.push(format!("{rest} {}", circumstance(why, grant)));
        }
    }
    // A version's label can have commas of its own.
    let has_commas = words.iter().any(|it| it.contains(','));
    words.join(if has_commas { "; " } else { ", " })
}

fn circumstance(why: CheckReason, grant: &str) -> String {
    match why {
        CheckReason::Granted => format!("under its {grant}"),
        CheckReason::NoGrant => format!("without any {grant}"),
        CheckReason::Revoked => format!("after its {grant} was revoked"),
        CheckReason::Expired => format!("after its {grant} had expired"),
        CheckReason::NotYetValid => format!("before its {grant} began"),
        CheckReason::ParentNotLive => format!("while its parent {grant} was not in force"),
        CheckReason::OutOfScope => format!("outside the limits of its {grant}"),
        CheckReason::Frozen => "while it was frozen".to_owned(),
    }
}

/// One day in a chart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ChartDay {
    /// The day's first instant, in UTC.
    pub day: Timestamp,
    /// The uses that the group had allowed.
    pub allowed: u64,
    /// The uses that the group had not allowed.
    pub denied: u64,
    /// The subject's status at the end of the day; `None` if the chart covers several subjects.
    pub standing: Option<DayStanding>,
}

/// The chart of one model or agent over recent days, including today.
#[must_use]
pub(crate) fn chart_of(
    state: &SettledState<'_>,
    name: &UsedName,
    uses: &DailyUses,
) -> Vec<ChartDay> {
    let standings = state.standings();
    let subject = name.name.parse::<Subject>().ok();
    let mut days = last_days(state.at, USED_DAYS);
    for it in &mut days {
        if let Some(uses) = uses.days.get(&it.day) {
            it.denied = denied_of(uses).values().sum();
            it.allowed = uses.values().sum::<u64>() - it.denied;
        }
        let end = it.day.saturating_add(Seconds::DAY).min(state.at);
        let grants = subject
            .iter()
            .flat_map(|subject| standings.live_grants(name.kind, subject, end));
        it.standing = Some(charted(grants));
    }
    // Drop leading days with neither uses nor a grant, but keep at least 14 days.
    let is_empty =
        |it: &&ChartDay| it.allowed + it.denied == 0 && it.standing == Some(DayStanding::None);
    let empty = days.iter().take_while(is_empty).count();
    days.split_off(empty.min(days.len().saturating_sub(14)))
}

/// The last 30 days of everything that was used without being allowed.
#[must_use]
pub(crate) fn chart_of_denied(at: Timestamp, uses: &[UnauthorizedUse]) -> Vec<ChartDay> {
    let mut days = last_days(at, 30);
    for it in &mut days {
        let all = uses.iter().flat_map(|uses| &uses.days);
        let then = all.filter(|denied| denied.day == it.day);
        it.denied = then.map(|denied| denied.uses).sum();
    }
    days
}

fn last_days(at: Timestamp, count: u32) -> Vec<ChartDay> {
    let days = (0..count).rev().map(|before| ChartDay {
        day: day_before(at, before),
        allowed: 0,
        denied: 0,
        standing: None,
    });
    days.collect()
}

/// All uses as comma-separated values (RFC 4180): a line for each day, name and answer.
#[must_use]
pub fn table(uses: &UseCounts) -> String {
    let mut text = csv_line(["day", "kind", "name", "answer", "uses"]);

    for (name, uses) in &uses.names {
        for (day, reasons) in &uses.days {
            for (why, count) in reasons {
                let (day, count) = (date(*day), count.to_string());
                text += &csv_line([&day, name.kind.name(), &name.name, why.name(), &count]);
            }
        }
    }

    for (name, days) in uses.set_aside() {
        for (day, calls) in days {
            for (answer, count) in [
                (Assessment::AfterStop, calls.after_stop),
                (Assessment::Unjudged, calls.unjudged),
                (Assessment::Retracted, calls.retracted),
            ] {
                if count > 0 {
                    text += &csv_line([
                        &date(*day),
                        name.kind.name(),
                        &name.name,
                        answer.name(),
                        &count.to_string(),
                    ]);
                }
            }
        }
    }

    text
}

/// The date of a day.
#[must_use]
pub fn date(day: Timestamp) -> String {
    crate::text::date(day)
}
