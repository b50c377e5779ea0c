//! Tells the installation that `run --resume` is waiting to start its command, so that the status can show it.

use std::time::Instant;

use uuid::Uuid;

use super::obstacle::Obstacle;
use crate::enforcement::authority::Authority;
use crate::enforcement::lease::machine_name;
use althing::{GrantKind, Subject};
use althing_hosting::internal::WaitingWrapper;

pub(super) struct WaitReporter<'a> {
    authority: &'a Authority,
    id: Uuid,
    last: Option<(WaitingWrapper, Instant)>,
}

impl<'a> WaitReporter<'a> {
    pub fn new(authority: &'a Authority) -> Self {
        Self {
            authority,
            id: Uuid::new_v4(),
            last: None,
        }
    }

    /// The wrapper asks every second, so this reports only a new cause, or when a renewal is due.
    pub fn waiting(&mut self, kind: GrantKind, subject: Subject, obstacle: &Obstacle) {
        if let Some((last, at)) = &self.last
            && last.subject == subject
            && last.cause == obstacle.cause
            && last.outside == obstacle.outside
            && last.ended_grant == obstacle.ended_grant
            && (last.files, last.approved_files) == obstacle.digests
            && at.elapsed() < WaitingWrapper::RENEWAL
        {
            return;
        }

        let now = self.authority.now();
        let (files, approved_files) = obstacle.digests;
        let wrapper = WaitingWrapper {
            kind,
            subject,
            machine: machine_name(),
            cause: obstacle.cause.clone(),
            outside: obstacle.outside.clone(),
            files,
            approved_files,
            ended_grant: obstacle.ended_grant,
            since: now,
            renewed_at: now,
            has_ended: false,
        };
        self.send(&wrapper);
        self.last = Some((wrapper, Instant::now()));
    }

    pub fn end(&mut self) {
        if let Some((mut wrapper, _)) = self.last.take() {
            wrapper.has_ended = true;
            self.send(&wrapper);
        }
    }

    fn send(&self, wrapper: &WaitingWrapper) {
        // Failure is harmless: the wrapper's log has the cause, a lost report is sent again, and a stale report
        // expires.
        let _ = self.authority.note_waiting(self.id, wrapper);
    }
}
