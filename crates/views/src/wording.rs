//! Human-readable sentences, built from the library's data and from `model`. Not a stable interface.
//!
//! They are plain text, which the terminal and the pages each escape. Keeping them here lets every interface say the
//! same thing.

pub mod advice;
pub mod afterwards;
pub mod answers;
mod changes;
pub mod completeness;
pub mod consequences;
pub(crate) mod early_end;
pub mod effect;
pub(crate) mod endings;
pub mod findings;
pub mod group_audit;
pub mod headline;
pub mod inventory_csv;
pub mod mail_subjects;
pub mod margin;
pub mod members;
pub mod model_files;
pub mod names;
pub mod objections;
pub mod offers;
pub mod open_stop;
pub mod owners;
pub mod plan;
pub(crate) mod policy;
pub(crate) mod precedents;
pub mod progress;
pub mod reasons;
pub mod refusals;
pub mod renewals;
pub(crate) mod reversals;
pub mod rules;
pub(crate) mod shared_model;
pub mod shared_use;
pub mod shortfall;
pub mod standing;
pub mod stopped_work;
pub(crate) mod suggested_titles;
pub(crate) mod terms;
pub mod thresholds;
pub mod version_label;
pub mod versions;
pub mod vocabulary;
pub mod warnings;
pub mod way_back;
pub mod words;
