//! The library and the model live through the same histories and come to the same.

#![allow(clippy::expect_used, clippy::panic, reason = "tests fail loudly")]

mod companion;
mod constitutions;
mod differences;
mod histories;
mod invalid_commands;
mod rare_matters;
mod replaying;
mod small_groups;
mod stories;
