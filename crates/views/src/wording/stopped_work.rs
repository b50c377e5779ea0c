//! The warnings about what a vote would stop at this installation.

use super::names::Names;
use super::warnings::{Concern, Warnings, has_replicas};
use crate::model::stopped_work::{LostGrant, Miss, StoppedWork};
use althing::plan::stale::is_for_one_grant;
use althing::{Action, GrantId};

pub(crate) const MISSED: &str = "This vote stops nothing that runs here";

/// How many grants get a warning of their own. A freeze of everything can stop hundreds.
const SHOWN: usize = 5;

/// Each warning takes the place of the general one about the same grant, when it is added to a vote's list.
pub fn warnings(names: &Names<'_>, action: &Action, work: &StoppedWork) -> Warnings {
    let mut texts = Vec::<(GrantId, String)>::new();
    for lost in &work.grants {
        // A stop of a whole system has one sentence for all of its versions.
        if let Some(text) = stops(names, action, work, lost)
            && texts.iter().all(|(_, known)| *known != text)
        {
            texts.push((lost.id, text));
        }
    }

    let mut list = Warnings::default();
    let has_more = texts.len() > SHOWN;
    for (grant, text) in texts.into_iter().take(SHOWN) {
        list.add_outage(grant, text);
    }
    if has_more {
        list.add(Concern::Outage, ["More work here stops too.".to_owned()]);
    }
    if let Some(miss) = work.miss {
        let cause = match miss {
            Miss::OtherVersion => "which is another version".to_owned(),
            Miss::OtherGrant => format!("which goes on under another {}", names.grant_noun()),
        };
        list.add(
            Concern::NotInEffect,
            [format!("{MISSED}, {cause}.{}", elsewhere(names))],
        );
    }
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
    let is_whole = action.is_stop() && !is_for_one_grant(action);
    let mut name = names.system(terms.subject.as_str());
    if !is_whole {
        name = names.label(terms).after(&name);
    }
    let when = match work.decided_at {
        Some(at) => format!("on {}", names.moment(at)),
        None => "at the deciding vote".to_owned(),
    };

    let mut text = if lost.is_running {
        format!("{name} runs here, and stops {when}. So does any copy that runs elsewhere.")
    } else {
        let last = names.moment(lost.last_seen);
        format!(
            "{name} last ran here on {last}. It loses its {} {when}, here and elsewhere.",
            names.grant_noun()
        )
    };
    if let Some((_, new)) = action.grants() {
        let noun = names.grant_noun();
        if let Some(start) = new.not_before.filter(|start| *start > state.now) {
            text += &format!(" The new {noun} begins only on {}.", names.moment(start));
        }
        if lost.is_running && new.replaces.contains(&lost.id) {
            text += &format!(" To avoid an outage, don't replace that {noun}.");
        }
    }
    Some(text)
}

/// Follows [`MISSED`], because this installation can't see what the others run.
pub(crate) fn elsewhere(names: &Names<'_>) -> &'static str {
    if has_replicas(names.state()) {
        " Other members may run this one."
    } else {
        ""
    }
}
