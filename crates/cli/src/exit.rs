//! Exit codes: one meaning each, the same for every command.

use std::process::ExitCode;

/// The reason for the process's exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExitReason {
    /// Success; for a check: allowed.
    Ok,
    /// Input, output or another resource failed.
    Failure,
    /// The command line is invalid.
    Usage,
    /// The rules refuse; for a check: denied.
    Refused,
    /// The key or the authority is missing.
    NoAuthority,
    /// Another writer appended first.
    HeadMoved,
    /// The chain is broken.
    ChainBroken,
    /// A signature does not verify.
    BadSignature,
    /// A checkpoint or a proof does not match.
    Mismatch,
    /// An event does not follow from the rules, or is unknown to this version.
    Illegal,
    /// A simulation broke an invariant.
    Violation,
    /// A wrapped command ended with this code.
    Command(u8),
}

/// All exit codes with their meaning, as the help lists them.
#[cfg(test)]
const EXIT_CODES: &[(u8, &str)] = &[
    (0, "ok; for `check`: allowed"),
    (1, "failure (I/O, ledger in use, …)"),
    (2, "usage"),
    (3, "refused by the rules; for `check`: denied"),
    (4, "no key or no authority"),
    (5, "the head moved"),
    (10, "chain broken (tampered, corrupt)"),
    (11, "a signature does not verify"),
    (
        12,
        "a checkpoint or proof does not match (truncation, rollback, split view)",
    ),
    (
        13,
        "an illegal event, replay divergence, or an operation of a newer version",
    ),
    (20, "a simulation violated an invariant"),
];

impl ExitReason {
    /// The process's exit code.
    pub const fn code(self) -> u8 {
        match self {
            Self::Ok => 0,
            Self::Failure => 1,
            Self::Usage => 2,
            Self::Refused => 3,
            Self::NoAuthority => 4,
            Self::HeadMoved => 5,
            Self::ChainBroken => 10,
            Self::BadSignature => 11,
            Self::Mismatch => 12,
            Self::Illegal => 13,
            Self::Violation => 20,
            Self::Command(code) => code,
        }
    }
}

impl From<ExitReason> for ExitCode {
    fn from(exit: ExitReason) -> Self {
        Self::from(exit.code())
    }
}

/// The exit codes as a block of help text.
#[macro_export]
macro_rules! exit_codes {
    () => {
        "Exit codes:
  0  ok; for `check`: allowed
  1  failure (I/O, ledger in use, …)
  2  usage
  3  refused by the rules; for `check`: denied
  4  no key or no authority
  5  the head moved
 10  chain broken (tampered, corrupt)
 11  a signature does not verify
 12  a checkpoint or proof does not match (truncation, rollback, split view)
 13  an illegal event, replay divergence, or an operation of a newer version
 20  a simulation violated an invariant"
    };
}

/// A command's examples and, after a blank line, any notes. The help shows the examples first and the notes last.
#[macro_export]
macro_rules! help {
    ($examples:literal) => {
        concat!("Examples:\n", $examples)
    };
}
pub use help;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_help_lists_every_code() {
        let lines: Vec<String> = EXIT_CODES
            .iter()
            .map(|(code, meaning)| format!("{code:>3}  {meaning}"))
            .collect();
        assert_eq!(exit_codes!(), format!("Exit codes:\n{}", lines.join("\n")));
        let all = [
            ExitReason::Ok,
            ExitReason::Failure,
            ExitReason::Usage,
            ExitReason::Refused,
            ExitReason::NoAuthority,
            ExitReason::HeadMoved,
            ExitReason::ChainBroken,
            ExitReason::BadSignature,
            ExitReason::Mismatch,
            ExitReason::Illegal,
            ExitReason::Violation,
        ];
        let codes: Vec<u8> = all.iter().map(|exit| exit.code()).collect();
        let documented: Vec<u8> = EXIT_CODES.iter().map(|(code, _)| *code).collect();
        assert_eq!(codes, documented);
    }
}
