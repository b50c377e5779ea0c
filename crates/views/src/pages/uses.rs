//! Uses of models and agents, as a chart by day and as a summary.

use maud::{Markup, html};

use super::parts::said;
use crate::uses::{
    ChartDay, DayStanding, UnauthorizedUse, by_reason, chart_of_denied, denied_of, plural_uses,
    set_aside_of, sum,
};
use crate::wording::names::Names;
use crate::wording::words;
use althing::Timestamp;
use althing::records::{UseCounts, UsedName};

/// The path of the CSV download of all uses.
pub const TABLE: &str = "/uses.csv";

/// The width of a day in a chart.
const DAY: usize = 10;

/// The combined height of the tallest allowed bar and the tallest denied bar.
const BARS: u64 = 100;

/// Everything that was used without being allowed, by day.
pub(crate) fn denied(at: Timestamp, uses: &[UnauthorizedUse]) -> Markup {
    let total: u64 = uses.iter().map(|it| it.uses).sum();
    let words = format!("{total} uses in the last 30 days that the group had not allowed, by day");
    html! { @if total > 0 { figure.uses { (chart(&chart_of_denied(at, uses), &words)) } } }
}

/// Lists the calls that count as neither allowed nor denied: those after a stop, those with an uncertain name or value,
/// and those from retracted imports. Empty if there are none.
pub(crate) fn set_aside(uses: &UseCounts) -> Markup {
    let sentences = crate::uses::set_aside(uses);
    html! { @if !sentences.is_empty() {
        p { "Counted neither as allowed nor as not allowed:" }
        ul { @for sentence in &sentences { li { (said(sentence)) } } }
    } }
}

pub(crate) fn summary(name: &UsedName, uses: &UseCounts, names: &Names<'_>) -> String {
    let days = uses
        .names
        .get(name)
        .into_iter()
        .flat_map(|it| it.days.values());
    let all = sum(days);
    let denied = denied_of(&all);
    let set_aside = set_aside_of(uses, name);

    let mut exceptions = Vec::new();
    if !denied.is_empty() {
        let count: u64 = denied.values().sum();
        let why = by_reason(&denied, &uses.violations_by_grant(name), names, "approval");
        exceptions.push(format!("{count} were not allowed: {why}"));
    }
    if let count @ 1.. = set_aside.after_stop {
        exceptions.push(format!("{count} came after a stop"));
    }
    if let count @ 1.. = set_aside.unjudged {
        exceptions.push(format!("{count} could not be judged"));
    }

    let total = all.values().sum::<u64>() + set_aside.after_stop + set_aside.unjudged;
    let made = plural_uses(name.kind, total);
    if exceptions.is_empty() {
        return format!("{made} in the last 90 days, all of them allowed.");
    }
    format!("{made} in the last 90 days; {}.", exceptions.join("; "))
}

/// A bar chart by day, with allowed use above the line and denied use below it.
pub(crate) fn chart(days: &[ChartDay], words: &str) -> Markup {
    let has_strip = days.iter().any(|it| it.standing.is_some());
    let most = |count: fn(&ChartDay) -> u64| days.iter().map(count).max().unwrap_or(0);
    let (up, down) = (most(|it| it.allowed), most(|it| it.denied));
    let height = |count: u64| match count {
        0 => 0,
        _ => (count.saturating_mul(BARS) / (up + down)).max(2),
    };

    // With no allowed use and no strip, there is only one kind of bar, so denied use is drawn above the line.
    let is_split = has_strip || up > 0;
    let line = if is_split { height(up) } else { height(down) };
    let strip = height(up) + height(down) + 6;
    let bottom = strip + if has_strip { 10 } else { 0 };
    let ends = (days.first(), days.last());

    html! {
        svg.chart viewBox=(format!("0 0 {} {bottom}", days.len() * DAY)) preserveAspectRatio="none" role="img" aria-label=(words) {
            @for (index, day) in days.iter().enumerate() {
                @let (x, allowed, denied) = (index * DAY, height(day.allowed), height(day.denied));
                @if allowed > 0 { rect.good x=(x + 1) y=(line - allowed) width=(DAY - 2) height=(allowed) {} }
                @if denied > 0 { rect.bad x=(x + 1) y=(if is_split { line } else { line - denied }) width=(DAY - 2) height=(denied) {} }
                @match day.standing {
                    Some(DayStanding::Authorized) => rect.good x=(x) y=(strip) width=(DAY) height="10" {},
                    Some(DayStanding::Frozen) => rect.bad x=(x) y=(strip + 5) width=(DAY) height="5" {},
                    Some(DayStanding::None) | None => {}
                }
            }
            rect.line x="0" y=(line) width=(days.len() * DAY) height="1" {}
        }
        @if let (Some(first), Some(last)) = ends {
            p.days aria-hidden="true" { span { (words::day(first.day)) } span { "at most " (up.max(down)) " a day" } span { (words::day(last.day)) } }
        }
    }
}
