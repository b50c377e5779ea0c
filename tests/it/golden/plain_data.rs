//! Events survive an ordinary JSON store, which keeps their content but not their text.

use althing::rules::DatedEvent;
use althing::testing::StandInVerifier;
use althing::testing::strategies::stories;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

/// Other spacing, another order of fields, and every character of a field's name escaped.
fn reformatted(value: &Value, rotation: usize) -> String {
    match value {
        Value::Array(items) => {
            let items = Vec::from_iter(items.iter().map(|item| reformatted(item, rotation)));
            format!("[ {} ]", items.join(" , "))
        }
        Value::Object(fields) => {
            let mut fields = Vec::from_iter(fields.iter().map(|(name, value)| {
                let name =
                    String::from_iter(name.encode_utf16().map(|unit| format!("\\u{unit:04x}")));
                format!("\"{name}\" : {}", reformatted(value, rotation))
            }));
            let middle = rotation.checked_rem(fields.len()).unwrap_or(0);
            fields.rotate_left(middle);
            format!("{{\r\n{}}}", fields.join(",\n\t"))
        }
        _ => value.to_string().replace('/', "\\/"),
    }
}

fn assert_round_trips(group: &TestGroup, rotation: usize) {
    let mut restored = group.clone();
    for event in &mut restored.history {
        let value = serde_json::to_value(&*event).unwrap();
        let read: DatedEvent =
            serde_json::from_reader(reformatted(&value, rotation).as_bytes()).unwrap();
        assert_eq!(&serde_json::from_value::<DatedEvent>(value).unwrap(), event);
        *event = read;
    }

    assert_eq!(
        replay(restored.bytes().as_slice(), &StandInVerifier)
            .unwrap()
            .state,
        group.state
    );
}

/// The golden histories have every kind of event.
#[test]
fn every_kind_of_event_round_trips_and_only_its_canonical_text_is_a_ledger_line() {
    for story in STORIES {
        let group = story.told(SignatureMode::StandIn);
        assert_round_trips(&group, 0);
        assert_round_trips(&group, 1);

        for DatedEvent { event, .. } in &group.history {
            let (operation, data) = event.write().unwrap();
            let (before, after) = data.rsplit_once('{').unwrap();
            assert!(
                Event::read(operation, &format!("{before}{{ {after}")).is_err(),
                "{operation}"
            );
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..crate::config(12) })]

    #[test]
    fn reformatted_events_replay_with_their_signatures(story in stories(40), rotation: usize) {
        assert_round_trips(story.group(), rotation);
    }
}
