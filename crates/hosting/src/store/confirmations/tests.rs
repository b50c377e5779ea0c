use super::*;
use althing::testing::{SignatureMode, TestGroup};
use althing::{KeyAlgorithm, Policy, SigningKey, Statement};

#[test]
fn a_replaced_confirmation_stays_until_its_successor_is_durable() {
    let algorithm = KeyAlgorithm::MlDsa44;
    let mut group = TestGroup::signing(SignatureMode::MlDsa(algorithm), Policy::default(), &[1]);
    let seed = Digest::of(b"althing test key 0");
    let key = SigningKey::from_seed(algorithm, seed.as_bytes()).unwrap();
    let [earlier, later] = [group.tick(), group.tick()];

    let dir = tempfile::tempdir().unwrap();
    let enrol = |at| {
        let enrolment = Confirmation {
            at,
            installation: Uuid::from_u128(1),
            ledger: group.state.ledger,
            member: group.id(0),
            since: Some(1),
            stop: None,
        };
        let signed = key.sign(Statement::new(enrolment).unwrap()).unwrap();
        let mut store = ConfirmationStore::open(dir.path());
        let admitted = store.admit(&signed, &group.state, None, |_| Vec::new());
        assert!(admitted.unwrap());
        store
    };
    let stored_dates = || {
        let store = ConfirmationStore::open(dir.path());
        let names = store.names_of(ENROLMENTS);
        Vec::from_iter(names.map(|name| store.read(name).unwrap().content().at))
    };

    enrol(earlier).sync().unwrap();
    let mut batch = enrol(later);
    assert_eq!(stored_dates(), [earlier, later]);
    batch.sync().unwrap();
    assert_eq!(stored_dates(), [later]);
}
