//! The integration with the consensus engine: its types, wire format and signatures.
//!
//! The engine is Malachite (`arc-malachitebft-*`), an implementation of Tendermint BFT. It calls itself alpha and
//! changes between minor releases, so its version is pinned.

mod codec;
mod hearing;
pub mod message;
mod node_config;
mod signing;
mod start;
mod types;
mod validators;
mod voice;

pub use codec::without_extensions;
pub(crate) use node_config::multiaddr;
pub use signing::{ConsensusSigner, FindKey, SharedSigner, SignedByNode, is_signed};
pub(crate) use start::{Peers, start_silently};
pub use start::{WAL, start};
pub use types::{
    AlthingContext, ConsensusProposal, ConsensusVote, EngineMessage, EngineSignature, Height,
    SignedValue, ValidatorAddress, ValueId, ValuePart,
};
pub use validators::{Validator, ValidatorSet};

#[cfg(test)]
mod tests;
