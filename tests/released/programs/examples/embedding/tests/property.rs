//! A read model agrees with Althing on generated histories.

use std::collections::BTreeMap;

use althing::rules::action::FreezeTarget;
use althing::testing::strategies::stories;
use althing::{Context, Event, GrantId, GrantKind, GrantTerms, Subject, Timestamp};
use proptest::prelude::*;

/// The code under test: which models may run?
#[derive(Default)]
struct ReadModel {
    grants: BTreeMap<GrantId, GrantTerms>,
    freezes: Vec<(FreezeTarget, Timestamp)>,
}

impl ReadModel {
    fn apply(&mut self, event: Event) {
        match event {
            Event::AuthorizationGranted {
                grant_id,
                kind,
                terms,
                expires_at,
                replaced,
                ..
            } => {
                self.grants.retain(|id, _| !replaced.contains(id));
                if kind == GrantKind::Model {
                    self.grants.insert(
                        grant_id,
                        GrantTerms {
                            expires_at,
                            ..terms
                        },
                    );
                }
            }
            Event::AuthorizationRevoked { grant_ids, .. } => {
                self.grants.retain(|id, _| !grant_ids.contains(id))
            }
            Event::FreezeImposed { target, until, .. } => self.freezes.push((target, until)),
            Event::FreezeLifted { target, .. } => {
                self.freezes.retain(|(frozen, _)| *frozen != target)
            }
            _ => {}
        }
    }

    fn allows(&self, model: &Subject, context: &Context, at: Timestamp) -> bool {
        !self
            .freezes
            .iter()
            .any(|(target, until)| target.covers(model) && at < *until)
            && self.grants.values().any(|terms| {
                terms.subject == *model
                    && terms.scope.admits(context)
                    && terms.not_before.is_none_or(|start| start <= at)
                    && terms.expires_at.is_none_or(|end| at < end)
            })
    }
}

#[test]
fn the_read_model_agrees_with_althing() {
    proptest!(ProptestConfig::with_cases(16), |(story in stories(60))| {
        let mut model = ReadModel::default();
        for step in story.steps() {
            step.entries().iter().for_each(|entry| model.apply(entry.event.clone()));
            for check in step.checks().iter().filter(|check| check.kind == GrantKind::Model) {
                let allows = model.allows(&check.subject, &check.context, check.at);
                prop_assert_eq!(allows, check.verdict.is_allowed(), "{}", check);
            }
        }
    });
}
