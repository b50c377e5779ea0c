//! Fuzz targets, each a plain function of bytes that panics where it finds a fault.
//!
//! `fuzz_targets/` hands the functions to libFuzzer. The tests run each of them over its seeds and damaged copies of
//! them, with a stable compiler. `README.md` says how to run either, and how to add a target.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a fuzzer is a shell around files and arguments"
)]

use std::path::Path;
use std::{fs, io};

pub mod canonical;
pub mod checkpoint;
pub mod command;
pub mod event;
pub mod line;
pub mod log;
mod oracle;
pub mod policy;
pub mod proof;
pub mod receipt;
pub mod recovery;
pub mod replay;
pub mod row;
pub mod statement;
mod story;

#[cfg(test)]
mod mutation;
#[cfg(test)]
mod smoke;

/// Makes a program of a target: libFuzzer's under `cargo fuzz`, otherwise one that runs it over the files that it is
/// given, to see a finding again with any compiler. Without files it writes the seeds for libFuzzer.
#[macro_export]
macro_rules! fuzz_target {
    ($target:ident) => {
        #[cfg(fuzzing)]
        libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
            $crate::$target::run(bytes);
        });

        #[cfg(not(fuzzing))]
        fn main() -> std::io::Result<()> {
            $crate::run_files(
                stringify!($target),
                $crate::$target::run,
                $crate::$target::seeds,
            )
        }
    };
}

/// Runs a target over the files that the arguments name, or writes its seeds to `corpus/NAME` where there are none.
///
/// # Errors
/// If a file can't be read or written.
pub fn run_files(
    name: &str,
    run: fn(&[u8]) -> bool,
    seeds: fn() -> Vec<Vec<u8>>,
) -> io::Result<()> {
    let paths: Vec<_> = std::env::args_os().skip(1).collect();
    for path in &paths {
        let accepted = run(&fs::read(path)?);
        let outcome = if accepted { "accepted" } else { "refused" };
        println!("{}: {outcome}", path.display());
    }
    if paths.is_empty() {
        let dir = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("corpus")
            .join(name);
        fs::create_dir_all(&dir)?;
        for (number, seed) in seeds().into_iter().enumerate() {
            fs::write(dir.join(format!("seed-{number:02}")), seed)?;
        }
    }
    Ok(())
}
