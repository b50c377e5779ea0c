//! Sentences for people, made from the library's data and from `model`. Not a stable interface.
//!
//! They are plain text, which the terminal and the pages each escape. Keeping them here lets every interface say the
//! same thing.

mod changes;
pub mod consequences;
pub mod names;
pub mod plan;
pub mod progress;
pub mod warnings;
pub mod words;
