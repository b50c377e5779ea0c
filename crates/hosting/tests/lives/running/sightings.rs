//! What the records learn of a process between its start and its end.

use althing::records::{EventKind, RecordQuery, RecordsError};

use super::*;

impl Group {
    /// Starts a process at the host that no wrapper ends.
    fn start_recorded(&self) -> Lease {
        let lease = Lease {
            is_recorded: true,
            ..self.lease(0)
        };
        self.renew_after(0, &lease);
        lease
    }

    fn renew_after(&self, seconds: i64, lease: &Lease) -> Timestamp {
        self.world.wait(seconds);
        self.at(0, |points| points.hold(lease.clone(), None))
            .unwrap();
        self.at(0, |points| points.confirm()).unwrap();
        self.now()
    }

    fn sightings(&self) -> Vec<Timestamp> {
        let mut times = Vec::new();
        let found = RecordQuery::default().search(self.world.dir(0), |record| {
            let sighting = record
                .event()
                .filter(|event| event.kind() == EventKind::Running);
            times.extend(sighting.map(|event| event.at()));
            Ok::<_, RecordsError>(())
        });
        found.unwrap();
        times
    }
}

#[test]
fn a_live_process_is_recorded_once_a_day() {
    let group = Group::after(&[]);
    let lease = group.start_recorded();
    group.renew_after(30, &lease);
    let second_day = group.renew_after(86_400, &lease);
    group.renew_after(30, &lease);
    let third_day = group.renew_after(86_400, &lease);
    assert_eq!(group.sightings(), [second_day, third_day]);
}

#[test]
fn a_process_is_recorded_once_it_has_gone_on_for_ten_seconds_after_a_stop() {
    let group = Group::after(&[]);
    let lease = group.start_recorded();
    group.renew_after(30, &lease);
    group.world.pass_at(0, &[0, 1], revoke("x"));
    group.renew_after(5, &lease);
    let late = group.renew_after(6, &lease);
    group.renew_after(5, &lease);
    assert_eq!(group.sightings(), [late]);
}

#[test]
fn the_last_renewal_of_a_lost_process_that_never_expires_is_recorded() {
    let mut group = Group::after(&[]);
    group.term_ms = None;
    let lease = group.start_recorded();
    let last = group.renew_after(30, &lease);
    for _ in 0..2 {
        group.live(&[(Wait, 0)]);
        assert_eq!(group.sightings(), [last]);
    }
}
