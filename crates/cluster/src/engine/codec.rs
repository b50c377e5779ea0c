//! The encoding of the engine's messages, on the wire and in its write-ahead log: canonical borsh with no trailing
//! bytes.
//!
//! All input is untrusted. Implausible rounds and heights, and oversized signatures, are refused here because the
//! engine computes with them.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};

use arc_malachitebft_app_channel::app::consensus::LivenessMsg;
use arc_malachitebft_app_channel::app::streaming::StreamMessage;
use arc_malachitebft_app_channel::app::types::codec::{Codec, HasEncodedLen};
use arc_malachitebft_app_channel::app::types::core::{
    CommitCertificate, ExtendedCommitCertificate, NilOrVal, PolkaCertificate, Round,
    ValidatorProof, VoteExtensions, VoteType,
};
use arc_malachitebft_app_channel::app::types::{PeerId, ProposedValue};
use arc_malachitebft_sync::{RawDecidedValue, Request, Response, Status, ValueResponse};
use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use tokio::sync::watch;

use super::types::{
    AlthingContext, ConsensusProposal, ConsensusVote, EngineMessage, EngineSignature, Height,
    ValidatorAddress, ValueId, ValuePart,
};
use althing::values::MAX_INTEGER;
use althing::values::digest::Digest;
use althing::values::id::NodeId;
use althing::values::key::Signature;

/// The highest plausible round. Consensus never comes near it, because each round takes seconds.
const MAX_ROUND: u32 = 1 << 30;

/// The maximum number of reporting peers to remember, which is more than a node connects to.
const MAX_REPORTING: usize = 512;

/// The codec for all messages.
#[derive(Debug, Clone)]
pub(super) struct WireCodec {
    /// The highest height that any peer claims to have decided.
    highest: watch::Sender<u64>,
    /// The peers that have reported their height.
    reporting: watch::Sender<BTreeSet<PeerId>>,
}

impl Default for WireCodec {
    fn default() -> Self {
        Self {
            highest: watch::Sender::new(0),
            reporting: watch::Sender::default(),
        }
    }
}

impl WireCodec {
    /// The highest height that any peer claims to have decided. The claim is not verified.
    pub(super) fn highest(&self) -> watch::Receiver<u64> {
        self.highest.subscribe()
    }

    /// The peers whose claims [`highest`](Self::highest) includes.
    pub(super) fn reporting(&self) -> watch::Receiver<BTreeSet<PeerId>> {
        self.reporting.subscribe()
    }
}

fn refused() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "not a cluster message")
}

/// A message type, with a plausibility check for values that the engine's own types accept.
trait WireMessage: BorshSerialize + BorshDeserialize {
    fn is_possible(&self) -> bool {
        true
    }
}

impl WireMessage for EngineMessage {}
impl WireMessage for ValuePart {}
impl WireMessage for StreamMessage<ValuePart> {}
impl WireMessage for ProposedValue<AlthingContext> {}
impl WireMessage for Request<AlthingContext> {}

impl WireMessage for PolkaCertificate<AlthingContext> {
    fn is_possible(&self) -> bool {
        is_round(self.round)
    }
}

impl WireMessage for LivenessMsg<AlthingContext> {
    fn is_possible(&self) -> bool {
        match self {
            Self::Vote(_) => true,
            Self::PolkaCertificate(certificate) => is_round(certificate.round),
            Self::SkipRoundCertificate(certificate) => is_round(certificate.round),
        }
    }
}

fn is_round(round: Round) -> bool {
    round.as_u32().is_some_and(|number| number <= MAX_ROUND)
}

impl<T: WireMessage> Codec<T> for WireCodec {
    type Error = io::Error;

    fn decode(&self, bytes: Bytes) -> io::Result<T> {
        let message: T = borsh::from_slice(&bytes)?;
        message.is_possible().then_some(message).ok_or_else(refused)
    }

    fn encode(&self, message: &T) -> io::Result<Bytes> {
        borsh::to_vec(message).map(Bytes::from)
    }
}

/// Implements borsh for a type by converting it to and from a wire form. `$read` returns `None` for an invalid value.
macro_rules! wire_form {
    ($type:ty as $form:ty, $write:expr, $read:expr) => {
        impl BorshSerialize for $type {
            fn serialize<W: Write>(&self, writer: &mut W) -> io::Result<()> {
                let write: fn(&Self) -> $form = $write;
                write(self).serialize(writer)
            }
        }

        impl BorshDeserialize for $type {
            fn deserialize_reader<R: Read>(reader: &mut R) -> io::Result<Self> {
                let read: fn($form) -> Option<Self> = $read;
                read(<$form>::deserialize_reader(reader)?).ok_or_else(refused)
            }
        }
    };
}

wire_form!(Height as u64, |it| it.0, |height| {
    (height <= MAX_INTEGER).then_some(Self(height))
});
wire_form!(ValueId as [u8; 32], |it| *it.0.as_bytes(), |hash| {
    Some(Self(Digest::from_bytes(hash)))
});
wire_form!(
    ValidatorAddress as [u8; 32],
    |it| *it.0.digest().as_bytes(),
    |hash| { Some(Self(NodeId::from_digest(Digest::from_bytes(hash)))) }
);
wire_form!(
    EngineSignature as Vec<u8>,
    |it| it.0.as_bytes().to_vec(),
    |bytes| { Signature::new(&bytes).ok().map(Self) }
);
wire_form!(
    ConsensusVote as (Height, Round, NilOrVal<ValueId>, VoteType, ValidatorAddress),
    |it| (it.height, it.round, it.value, it.kind, it.voter),
    |(height, round, value, kind, voter)| {
        is_round(round).then_some(Self {
            height,
            round,
            value,
            kind,
            voter,
        })
    }
);
wire_form!(
    ConsensusProposal as (Height, Round, ValueId, Round, ValidatorAddress),
    |it| (it.height, it.round, it.value, it.pol_round, it.proposer),
    |(height, round, value, pol_round, proposer)| {
        let is_good = is_round(round) && (pol_round.is_nil() || is_round(pol_round));
        is_good.then_some(Self {
            height,
            round,
            value,
            pol_round,
            proposer,
        })
    }
);

impl Codec<Status<AlthingContext>> for WireCodec {
    type Error = io::Error;

    fn decode(&self, bytes: Bytes) -> io::Result<Status<AlthingContext>> {
        let status: Status<AlthingContext> = borsh::from_slice(&bytes)?;
        let tip = status.tip_height.0;
        self.highest.send_if_modified(|highest| {
            let is_higher = tip > *highest;
            *highest = tip.max(*highest);
            is_higher
        });
        self.reporting
            .send_if_modified(|peers| peers.len() < MAX_REPORTING && peers.insert(status.peer_id));
        Ok(status)
    }

    fn encode(&self, status: &Status<AlthingContext>) -> io::Result<Bytes> {
        borsh::to_vec(status).map(Bytes::from)
    }
}

/// The wire form of a sync response. Its certificates have no vote extensions.
type DecidedValues = (Height, Vec<(Vec<u8>, CommitCertificate<AlthingContext>)>);

fn decided_values(response: &Response<AlthingContext>) -> DecidedValues {
    let Response::ValueResponse(response) = response;
    let values = response.values.iter().map(|value| {
        let certificate = value.certificate.trim_vote_extensions();
        (value.value_bytes.to_vec(), certificate)
    });
    (response.start_height, values.collect())
}

impl Codec<Response<AlthingContext>> for WireCodec {
    type Error = io::Error;

    fn decode(&self, bytes: Bytes) -> io::Result<Response<AlthingContext>> {
        let (start, values): DecidedValues = borsh::from_slice(&bytes)?;
        if !values
            .iter()
            .all(|(_, certificate)| is_round(certificate.round))
        {
            return Err(refused());
        }
        let values = values.into_iter().map(|(value, certificate)| {
            RawDecidedValue::new(value.into(), without_extensions(certificate))
        });
        let response = ValueResponse::new(start, values.collect());
        Ok(Response::ValueResponse(response))
    }

    fn encode(&self, response: &Response<AlthingContext>) -> io::Result<Bytes> {
        borsh::to_vec(&decided_values(response)).map(Bytes::from)
    }
}

impl HasEncodedLen<Response<AlthingContext>> for WireCodec {
    fn encoded_len(&self, response: &Response<AlthingContext>) -> io::Result<usize> {
        borsh::object_length(&decided_values(response))
    }
}

/// The engine's form of the certificate, without vote extensions.
pub fn without_extensions(
    certificate: CommitCertificate<AlthingContext>,
) -> ExtendedCommitCertificate<AlthingContext> {
    let none = VoteExtensions::default();
    ExtendedCommitCertificate::from_commit_certificate_and_extensions(certificate, none)
}

/// Validator proofs are never sent, because their frame on the wire is too small for an ML-DSA signature.
impl Codec<ValidatorProof<AlthingContext>> for WireCodec {
    type Error = io::Error;

    fn decode(&self, _: Bytes) -> io::Result<ValidatorProof<AlthingContext>> {
        Err(refused())
    }

    fn encode(&self, _: &ValidatorProof<AlthingContext>) -> io::Result<Bytes> {
        Err(refused())
    }
}
