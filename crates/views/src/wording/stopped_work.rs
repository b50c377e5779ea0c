//! The warnings about what a vote would stop at this installation.

use super::names::Names;
use super::warnings::{Concern, Warnings, has_replicas};
use crate::model::stopped_work::{LostGrant, Miss, StoppedWork};
use crate::text::plural;
use althing::Action;

/// How many grants get a warning of their own. A freeze of everything can stop hundreds.
const SHOWN: usize = 5;

/// Each warning takes the place of the general one about the same grant, when it is added to a vote's list.
pub fn warnings(names: &Names<'_>, action: &Action, work: &StoppedWork) -> Warnings {
    let mut list = Warnings::default();
    for lost in work.grants.iter().take(SHOWN) {
        if let Some(text) = stops(names, action, work, lost) {
            list.add_outage(lost.id, text);
        }
    }
    if let rest @ 1.. = work.grants.len().saturating_sub(SHOWN) {
        let grants = plural(rest, &format!("more {}", names.grant_noun()));
        list.add(
            Concern::Outage,
            [format!("It also stops work here under {grants}.")],
        );
    }
    list.add(
        Concern::NotInEffect,
        work.miss.map(|miss| missed(names, miss)),
    );
    list
}

fn stops(
    names: &Names<'_>,
    action: &Action,
    work: &StoppedWork,
    lost: &LostGrant,
) -> Option<String> {
    let state = names.state();
    let terms = &state.grants.get(lost.id)?.terms;
    let mut name = names.system(terms.subject.as_str());
    if !terms.scope.is_unrestricted() {
        name += &format!(" ({})", names.scope(terms));
    }
    let when = match work.decided_at {
        Some(at) => format!("on {}", names.moment(at)),
        None => "at the deciding vote".to_owned(),
    };

    let mut text = if lost.is_running {
        format!("{name} runs here, and stops {when}.")
    } else {
        let last = names.moment(lost.last_seen);
        format!("{name} last ran here on {last}, and stops working {when}.")
    };
    text += " So does any copy that runs elsewhere.";
    if let Some((_, new)) = action.grants()
        && let Some(start) = new.not_before
        && start > state.now
    {
        let noun = names.grant_noun();
        text += &format!(" The new {noun} begins only on {}.", names.moment(start));
    }
    Some(text)
}

/// Says that a revocation misses what runs here.
pub fn missed(names: &Names<'_>, miss: Miss) -> String {
    let cause = match miss {
        Miss::OtherVersion => "this server runs another version".to_owned(),
        Miss::OtherGrant => format!("it goes on under another {}", names.grant_noun()),
    };
    let elsewhere = if has_replicas(names.state()) {
        " Other members may run this one."
    } else {
        ""
    };
    format!("This vote stops nothing that runs here: {cause}.{elsewhere}")
}
