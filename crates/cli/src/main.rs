//! The `althing` command.

use std::process::ExitCode;

/// A busy server spends a fifth of its time in the system's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    althing_cli::main()
}
