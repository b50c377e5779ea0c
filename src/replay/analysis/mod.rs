//! Analysis of histories: where two of them fork, and what would have happened without a vote.

pub mod counterfactual;
pub mod divergence;
pub mod state_differences;
