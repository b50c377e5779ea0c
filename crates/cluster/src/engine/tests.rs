//! Tests of the wire encoding, signatures and the choice of proposers.

use std::path::Path;

use arc_malachitebft_app_channel::app::consensus::LivenessMsg;
use arc_malachitebft_app_channel::app::streaming::{StreamContent, StreamId, StreamMessage};
use arc_malachitebft_app_channel::app::types::codec::{Codec, HasEncodedLen as _};
use arc_malachitebft_app_channel::app::types::core::{
    CommitCertificate, CommitSignature, NilOrVal, PolkaCertificate, PolkaSignature, Round,
    Validator as _, VoteType,
};
use arc_malachitebft_app_channel::app::types::{Keypair, PeerId};
use arc_malachitebft_sync::{RawDecidedValue, Response, Status, ValueResponse};
use bytes::Bytes;
use proptest::prelude::*;

use super::codec::WireCodec;
use super::*;
use althing::SigningKey;
use althing::internal::keys::ConsensusJournal;
use althing::testing::TestGroup;
use althing::values::digest::Digest;
use althing::values::id::{LedgerId, NodeId};
use althing::values::key::{KeyAlgorithm, Signature};

type Ctx = AlthingContext;

fn address(byte: u8) -> ValidatorAddress {
    ValidatorAddress(NodeId::from_digest(Digest::from_bytes([byte; 32])))
}

fn value(byte: u8) -> ValueId {
    ValueId(Digest::from_bytes([byte; 32]))
}

fn signature() -> EngineSignature {
    EngineSignature(Signature::new(&[7; 3309]).unwrap())
}

fn vote(kind: VoteType, value: NilOrVal<ValueId>) -> ConsensusVote {
    ConsensusVote {
        height: Height(5),
        round: Round::new(2),
        value,
        kind,
        voter: address(1),
    }
}

fn proposal(pol_round: Round) -> ConsensusProposal {
    ConsensusProposal {
        height: Height(5),
        round: Round::new(2),
        value: value(3),
        pol_round,
        proposer: address(2),
    }
}

/// Checks that a message survives encoding, and that no truncated, extended or altered bytes decode to it.
fn round_trip<T>(message: &T)
where
    T: PartialEq + std::fmt::Debug,
    WireCodec: Codec<T, Error = std::io::Error>,
{
    let wire = WireCodec::default();
    let bytes = wire.encode(message).unwrap();
    assert_eq!(&wire.decode(bytes.clone()).unwrap(), message);
    let longer = [&bytes[..], &[0]].concat();
    assert!(wire.decode(longer.into()).is_err());
    for place in (0..bytes.len()).step_by((bytes.len() / 200).max(1)) {
        assert!(wire.decode(bytes.slice(..place)).is_err(), "{place}");
        let mut other = bytes.to_vec();
        other[place] ^= 0x81;
        // Altered bytes may decode, but never to the same message.
        if let Ok(read) = wire.decode(other.into()) {
            assert_ne!(&read, message, "byte {place}");
        }
    }
}

fn polka(round: Round) -> PolkaCertificate<Ctx> {
    PolkaCertificate {
        height: Height(5),
        round,
        value_id: value(3),
        polka_signatures: vec![PolkaSignature::new(address(1), signature())],
    }
}

#[test]
fn every_message_has_one_encoding() {
    let votes = [NilOrVal::Nil, NilOrVal::Val(value(9))];
    let votes = votes.map(|value| SignedByNode::new(vote(VoteType::Prevote, value), signature()));
    for vote in votes {
        round_trip(&EngineMessage::Vote(vote.clone()));
        round_trip(&LivenessMsg::<Ctx>::Vote(vote));
    }
    round_trip(&LivenessMsg::<Ctx>::PolkaCertificate(polka(Round::ZERO)));

    let proposal = SignedByNode::new(proposal(Round::new(1)), signature());
    let heard = EngineMessage::Proposal(proposal.clone());
    round_trip(&heard);
    let text = "{}".to_owned();
    for part in [
        ValuePart::Command(text.clone()),
        ValuePart::Heard(heard),
        ValuePart::Value(SignedValue { proposal, text }),
    ] {
        let stream = StreamId::new(Bytes::from_static(b"stream"));
        round_trip(&StreamMessage::new(stream, 0, StreamContent::Data(part)));
    }

    let certificate = CommitCertificate {
        height: Height(3),
        round: Round::ZERO,
        value_id: value(3),
        commit_signatures: vec![CommitSignature::new(address(1), signature())],
    };
    let certificate = without_extensions(certificate);
    let decided = RawDecidedValue::<Ctx>::new(Bytes::from_static(b"value"), certificate);
    let response = Response::ValueResponse(ValueResponse::new(Height(3), vec![decided]));
    round_trip(&response);
    let wire = WireCodec::default();
    let length = wire.encode(&response).unwrap().len();
    assert_eq!(wire.encoded_len(&response).unwrap(), length);
}

#[test]
fn the_highest_claim_is_remembered() {
    let wire = WireCodec::default();
    let highest = wire.highest();
    let keypair = Keypair::ed25519_from_bytes([1; 32]).unwrap();
    let peer_id = PeerId::from_bytes(&keypair.public().to_peer_id().to_bytes()).unwrap();
    for (tip, expected) in [(3, 3), (9, 9), (4, 9)] {
        let bytes = wire.encode(&Status::<Ctx> {
            peer_id,
            tip_height: Height(tip),
            history_min_height: Height(1),
        });
        let _: Status<Ctx> = wire.decode(bytes.unwrap()).unwrap();
        assert_eq!(*highest.borrow(), expected);
    }
}

#[test]
fn implausible_rounds_and_heights_are_refused() {
    let good = vote(VoteType::Prevote, NilOrVal::Nil);
    let changes: [fn(&mut ConsensusVote); 3] = [
        |vote| vote.round = Round::Nil,
        |vote| vote.round = Round::new(u32::MAX),
        |vote| vote.height = Height(u64::MAX),
    ];
    let votes = changes.map(|change| {
        let mut bad = good.clone();
        change(&mut bad);
        LivenessMsg::<Ctx>::Vote(SignedByNode::new(bad, signature()))
    });
    let polkas = [Round::Nil, Round::new(u32::MAX)];
    let polkas = polkas.map(|round| LivenessMsg::PolkaCertificate(polka(round)));

    let wire = WireCodec::default();
    for message in votes.iter().chain(&polkas) {
        let bytes = wire.encode(message).unwrap();
        assert!(
            Codec::<LivenessMsg<Ctx>>::decode(&wire, bytes).is_err(),
            "{message:?}"
        );
    }
}

proptest! {
    #[test]
    fn no_bytes_make_the_codec_panic(bytes in proptest::collection::vec(any::<u8>(), 0..400)) {
        let wire = WireCodec::default();
        let bytes = Bytes::from(bytes);
        let _ = Codec::<LivenessMsg<Ctx>>::decode(&wire, bytes.clone());
        let _ = Codec::<StreamMessage<ValuePart>>::decode(&wire, bytes.clone());
        let _ = Codec::<Status<Ctx>>::decode(&wire, bytes.clone());
        let _ = Codec::<Response<Ctx>>::decode(&wire, bytes);
    }
}

fn ledger(byte: u8) -> LedgerId {
    LedgerId::from_digest(Digest::from_bytes([byte; 32]))
}

fn key(byte: u8) -> SigningKey {
    SigningKey::from_seed(KeyAlgorithm::MlDsa65, &[byte; 32]).unwrap()
}

fn signer(dir: &Path) -> ConsensusSigner {
    let journal = ConsensusJournal::open(&dir.join("keys"), ledger(1)).unwrap();
    ConsensusSigner::new(ledger(1), key(1), journal, Box::new(|_| unreachable!()))
}

#[test]
fn changing_any_field_invalidates_a_signed_vote() {
    let dir = tempfile::tempdir().unwrap();
    let cast = vote(VoteType::Prevote, NilOrVal::Val(value(3)));
    let cast = signer(dir.path()).vote(cast).unwrap();
    let is_good = |vote: &ConsensusVote, ledger, key: SigningKey| {
        is_signed(&vote.choice(ledger), &cast.signature.0, key.public_key())
    };
    assert!(is_good(&cast, ledger(1), key(1)));
    assert!(!is_good(&cast, ledger(1), key(2)));
    assert!(!is_good(&cast, ledger(2), key(1)));

    let changes: [fn(&mut ConsensusVote); 6] = [
        |vote| vote.height = Height(6),
        |vote| vote.round = Round::new(3),
        |vote| vote.value = NilOrVal::Val(value(4)),
        |vote| vote.value = NilOrVal::Nil,
        |vote| vote.kind = VoteType::Precommit,
        |vote| vote.voter = address(2),
    ];
    for change in changes {
        let mut changed = cast.message.clone();
        change(&mut changed);
        assert!(!is_good(&changed, ledger(1), key(1)), "{changed:?}");
    }
}

#[test]
fn changing_any_field_invalidates_a_signed_proposal() {
    let dir = tempfile::tempdir().unwrap();
    let mut signer = signer(dir.path());
    let made = signer.proposal(proposal(Round::new(1))).unwrap();
    let is_good = |proposal: &ConsensusProposal| {
        is_signed(
            &proposal.choice(ledger(1)),
            &made.signature.0,
            key(1).public_key(),
        )
    };
    assert!(is_good(&made));

    let changes: [fn(&mut ConsensusProposal); 6] = [
        |it| it.height = Height(6),
        |it| it.round = Round::new(3),
        |it| it.value = value(4),
        |it| it.pol_round = Round::Nil,
        |it| it.pol_round = Round::new(0),
        |it| it.proposer = address(3),
    ];
    for change in changes {
        let mut changed = made.message.clone();
        change(&mut changed);
        assert!(!is_good(&changed), "{changed:?}");
    }

    assert_eq!(signer.proposed(5, Round::new(2)), Some(value(3)));
    assert_eq!(signer.proposed(5, Round::new(3)), None);
    let other = ConsensusProposal {
        value: value(9),
        ..made.message
    };
    assert_eq!(signer.proposal(other).unwrap_err().code(), "already-signed");
}

#[test]
fn after_a_restart_the_vote_is_the_one_that_was_cast() {
    let dir = tempfile::tempdir().unwrap();
    let first = vote(VoteType::Precommit, NilOrVal::Val(value(3)));
    let cast = signer(dir.path()).vote(first).unwrap();
    let mut signer = signer(dir.path());
    // Without its journal, the restarted node would now vote nil.
    let nothing = vote(VoteType::Precommit, NilOrVal::Nil);
    assert_eq!(signer.vote(nothing.clone()).unwrap(), cast);
    // The signer refuses earlier heights.
    let late = ConsensusVote {
        height: Height(4),
        ..nothing
    };
    assert_eq!(signer.vote(late).unwrap_err().code(), "already-signed");
}

#[test]
fn a_node_that_lost_its_voting_history_only_observes() {
    let dir = tempfile::tempdir().unwrap();
    let mut signer = signer(dir.path());
    assert_eq!(signer.watches_until(Height(1), false), None);
    let (for_value, nothing) = (NilOrVal::Val(value(3)), NilOrVal::Nil);

    // The votes to sign, and then the cases: next height, whether the engine's log exists, and the expected result.
    for (votes, cases) in [
        (
            [
                (VoteType::Prevote, 2, for_value),
                (VoteType::Precommit, 2, nothing),
            ],
            [
                (4, true, Some(5)),
                (5, true, None),
                (5, false, None),
                (6, false, None),
            ],
        ),
        (
            [
                (VoteType::Precommit, 3, for_value),
                (VoteType::Prevote, 4, nothing),
            ],
            [
                (4, true, Some(6)),
                (5, true, None),
                (5, false, Some(6)),
                (6, false, None),
            ],
        ),
    ] {
        for (kind, round, value) in votes {
            let round = Round::new(round);
            signer
                .vote(ConsensusVote {
                    round,
                    ..vote(kind, value)
                })
                .unwrap();
        }
        for (next, has_log, until) in cases {
            assert_eq!(
                signer.watches_until(Height(next), has_log),
                until,
                "{next} {has_log}"
            );
        }
    }
}

#[test]
fn everybody_proposes_in_turn() {
    let group = TestGroup::of(&[1, 2, 3, 4]);
    let deciders = ValidatorSet::of(&group.state);
    let turns: std::collections::BTreeSet<ValidatorAddress> = (0..4)
        .map(|round| *deciders.proposer(Height(7), Round::new(round)).address())
        .collect();
    assert_eq!((turns.len(), deciders.total()), (4, 10));
    for (index, weight) in (1..=4).enumerate() {
        let address = ValidatorAddress(group.id(index));
        assert_eq!(deciders.weight_of(&address), weight);
        assert_eq!(deciders.key_of(&address), Some(group.signers[index].key()));
    }
    assert_eq!(deciders.weight_of(&address(9)), 0);
}
