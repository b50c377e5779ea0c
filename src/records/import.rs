//! Reads other programs' logs: rows, mappings, previews, calls, paths, times and repeats.
//!
//! It turns a row into drafts of records, with a verdict from `usage` and a pseudonym from `privacy`. Only `store` puts
//! drafts on the chain, so a dry run and a real import read a log with the same code.
//!
//! A row passes through these modules in order:
//!
//! 1. `log_line` splits it into fields, and `layout` matches them with the paths of a `mapping` or a preset.
//! 2. `calls` finds the calls in it.
//! 3. `row` extracts each call's time, names, person and input. Without a mapping, `hashed_text` hides its text.
//! 4. `row_context` chooses the subject and the context to judge the call by.
//! 5. `repeats` recognizes a call that is already recorded.
//! 6. `log_reader`, which drives these steps, gets the verdict and drafts the record.

pub(crate) mod amounts;
pub(crate) mod call_amounts;
pub(crate) mod calls;
pub(crate) mod encoding;
pub(crate) mod governance_export;
pub(crate) mod hashed_text;
pub(crate) mod intervals;
pub(crate) mod layout;
pub(crate) mod log_line;
pub(crate) mod log_reader;
pub(crate) mod mapping;
pub(crate) mod missing_amounts;
pub(crate) mod obstacles;
pub(crate) mod older_log;
pub(crate) mod options;
pub(crate) mod paths;
pub(crate) mod positions;
pub(crate) mod presets;
pub(crate) mod preview;
pub(crate) mod repeats;
pub(crate) mod report;
pub(crate) mod row;
pub(crate) mod row_context;
pub(crate) mod spelling;
pub(crate) mod subject_keys;
pub(crate) mod subjects;
pub(crate) mod times;
pub(crate) mod unmapped_names;
