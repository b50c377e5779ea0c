//! The warnings about what a vote would do to the work here, and to the work that other members report.

use super::names::Names;
use super::shared_use::{self, is_frozen, places};
use super::warnings::{Concern, Warnings};
use crate::model::shared_use::Claim;
use crate::model::stopped_work::{LocalRun, LostGrant, StoppedWork, Survivor};
use althing::internal::stale::is_for_one_grant;
use althing::{Action, GrantId, Subject};

pub use super::changes::ending_grants;

/// How many grants get a warning of their own. A freeze of everything can stop hundreds.
const SHOWN: usize = 5;

/// Each warning takes the place of the general one about the same grant, when it is added to a vote's list.
pub(crate) fn warnings(names: &Names<'_>, action: &Action, work: &StoppedWork) -> Warnings {
    let vote = Vote {
        names,
        action,
        work,
    };
    let mut list = Warnings::default();
    vote.add_lost(&mut list);
    vote.add_coverage(&mut list);

    // A voter who stops nothing that is known may have chosen the wrong version.
    let concern = match work.grants.is_empty() {
        true => Concern::NotInEffect,
        false => Concern::Consequence,
    };
    list.add(concern, survivors(names, &work.survivors));

    for (grant, members) in work.restored.iter().take(SHOWN) {
        let name = vote.name(*grant);
        let members = shared_use::members(names, members);
        let text = format!("{name} is down at {members} until this passes.");
        list.add_for_grant(Concern::NotInEffect, *grant, text);
    }
    list
}

/// Names the versions in use that a revocation leaves allowed.
pub fn survivors(names: &Names<'_>, all: &[Survivor]) -> Vec<String> {
    let mut sentences = Vec::new();
    for survivor in all.iter().take(SHOWN) {
        let place = match (survivor.is_in_use_here, places(names, &survivor.members)) {
            (true, Some(others)) => format!("here and {others}"),
            (false, Some(others)) => others,
            (_, None) => "here".to_owned(),
        };
        let name = full_name(names, survivor.id);
        sentences.push(if is_frozen(names, survivor.id) {
            format!("{name} stays approved, and was in use {place} before the freeze.")
        } else {
            format!("{name} stays allowed, and is in use {place}.")
        });
    }
    sentences.dedup();
    sentences
}

/// A grant's system, with the label of its version.
fn full_name(names: &Names<'_>, id: GrantId) -> String {
    let Some(grant) = names.state().grants.get(id) else {
        return id.short();
    };
    let system = names.system(grant.terms.subject.as_str());
    names.label(&grant.terms).after(&system)
}

struct Vote<'a> {
    names: &'a Names<'a>,
    action: &'a Action,
    work: &'a StoppedWork,
}

impl Vote<'_> {
    fn add_lost(&self, list: &mut Warnings) {
        let mut texts = Vec::<(GrantId, String)>::new();
        for lost in &self.work.grants {
            let text = match lost.here {
                Some(run) => self.stops_here(lost, run),
                None => self.stops_elsewhere(lost),
            };
            // A stop of a whole system has one sentence for all of its versions.
            if texts.iter().all(|(_, known)| *known != text) {
                texts.push((lost.id, text));
            }
        }

        let has_more = texts.len() > SHOWN;
        for (grant, text) in texts.into_iter().take(SHOWN) {
            list.add_outage(grant, text);
        }
        if has_more {
            let text = "More work that is in use stops too.";
            list.add(Concern::Outage, [text.to_owned()]);
        }
    }

    /// Says what the lists leave open, or else that they name no user of a grant that ends.
    fn add_coverage(&self, list: &mut Warnings) {
        let Some(coverage) = &self.work.coverage else {
            return;
        };
        let claims = self
            .work
            .grants
            .iter()
            .flat_map(|lost| lost.members.iter().chain(&lost.callers));
        let users = Vec::from_iter(claims.map(|claim| claim.member));
        let mut unknown = coverage.unknown.clone();
        unknown.retain(|member| !users.contains(member));
        if !unknown.is_empty() {
            let members = shared_use::members(self.names, &unknown);
            list.add(Concern::Outage, [format!("Use at {members} is unknown.")]);
        }

        for ending in &self.work.unreported {
            let text = format!(
                "{} ends {}.{} {}",
                self.name(ending.id),
                self.when(),
                self.gap(),
                shared_use::nobody_reports(self.names, &coverage.known)
            );
            let concern = match ending.is_routine {
                true => Concern::Routine,
                false => Concern::Outage,
            };
            list.add_for_grant(concern, ending.id, text);
        }
    }

    fn stops_here(&self, lost: &LostGrant, run: LocalRun) -> String {
        let names = self.names;
        let name = self.system_or(lost.id, full_name(names, lost.id));
        let noun = names.grant_noun();
        let when = self.when();
        let others = shared_use::use_of_grant(names, lost.id, &lost.members);

        let mut text = if run.is_running {
            format!("{name} runs here, and stops {when}. So does any copy that runs elsewhere.")
        } else {
            let last = names.moment(run.last_seen);
            format!(
                "{name} last ran here on {last}. It loses its {noun} {when}, here and elsewhere."
            )
        };
        if let Some(others) = others {
            text += &format!(" {others}");
        }
        text += &self.calls(&lost.callers);
        text += &self.gap();
        if run.is_running && self.replaces(lost.id) {
            text += &format!(" To avoid an outage, don't replace that {noun}.");
        }
        text
    }

    fn stops_elsewhere(&self, lost: &LostGrant) -> String {
        let name = self.system_or(lost.id, self.name(lost.id));
        let mut members = Vec::new();
        let mut callers = Vec::new();
        for other in self.work.grants.iter().filter(|it| it.here.is_none()) {
            if other.id == lost.id || self.stops_together(other.id, lost.id) {
                for claim in &other.members {
                    claim.add_to(&mut members);
                }
                for claim in &other.callers {
                    claim.add_to(&mut callers);
                }
            }
        }
        callers.retain(|caller| members.iter().all(|user| user.member != caller.member));

        let noun = self.names.grant_noun();
        let when = self.when();
        let Some(places) = places(self.names, &members) else {
            let calls = shared_use::calls(self.names, &callers).unwrap_or_default();
            return format!(
                "{name} was {calls}, and loses its {noun} {when}.{}",
                self.gap()
            );
        };
        let more = self.calls(&callers) + &self.gap();
        if is_frozen(self.names, lost.id) {
            return format!("{name} was in use {places}, and loses its {noun} {when}.{more}");
        }
        let stops = if lost.is_partly_kept {
            "may stop"
        } else {
            "stops"
        };
        format!("{name} is in use {places}, and {stops} {when}.{more}")
    }

    /// A sentence to append if members have called the grant lately.
    fn calls(&self, callers: &[Claim]) -> String {
        let calls = shared_use::calls(self.names, callers);
        calls.map_or_else(String::new, |calls| format!(" It was {calls}."))
    }

    /// A grant's system, if the vote stops all of it.
    fn whole_system(&self, id: GrantId) -> Option<&Subject> {
        let is_whole = self.action.is_stop() && !is_for_one_grant(self.action);
        let grant = self.names.state().grants.get(id).filter(|_| is_whole)?;
        Some(&grant.terms.subject)
    }

    fn stops_together(&self, one: GrantId, other: GrantId) -> bool {
        let system = self.whole_system(one);
        system.is_some() && system == self.whole_system(other)
    }

    /// The system's name if the vote stops all of it, and otherwise `version`.
    fn system_or(&self, id: GrantId, version: String) -> String {
        match self.whole_system(id) {
            Some(system) => self.names.system(system.as_str()),
            None => version,
        }
    }

    /// A terminal has just shown the label of a version that the vote is about, so its name is enough there.
    fn name(&self, id: GrantId) -> String {
        let grant = self.names.state().grants.get(id);
        let is_own = |terms: &althing::GrantTerms| {
            self.action.subject().as_deref() == Some(terms.subject.as_str())
        };
        match grant.map(|grant| &grant.terms) {
            Some(terms) if self.names.is_for_terminal() && is_own(terms) => {
                let name = self.names.label(terms).name();
                name.unwrap_or_else(|| full_name(self.names, id))
            }
            _ => full_name(self.names, id),
        }
    }

    fn when(&self) -> String {
        match self.work.decided_at {
            Some(at) => format!("on {}", self.names.moment(at)),
            None => "at the deciding vote".to_owned(),
        }
    }

    /// A sentence to append if the new grant begins later.
    fn gap(&self) -> String {
        let start = self.action.grants().and_then(|(_, new)| new.not_before);
        let decided_at = self.work.decided_at.unwrap_or(self.names.state().now);
        match start {
            Some(start) if start > decided_at => format!(
                " The new {} begins only on {}.",
                self.names.grant_noun(),
                self.names.moment(start)
            ),
            _ => String::new(),
        }
    }

    fn replaces(&self, id: GrantId) -> bool {
        let granted = self.action.grants();
        granted.is_some_and(|(_, new)| new.replaces.contains(&id))
    }
}
