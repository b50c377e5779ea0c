//! The first release's commands and options that are ignored, renamed or removed.

use crate::command_line::CommandLine;
use crate::error::CliError;

/// Flags that are accepted and ignored. A flag that follows a command applies only to that command.
const IGNORED: &[&str] = &[
    "--no-snapshot",
    "--verbose",
    "-v",
    "checkpoint create --record",
    "key export --public",
    "replay --no-signatures",
    "verify --full",
    "verify --invariants",
    "vote --force",
];

/// Commands that have a parser of their own.
const ALIASES: &[&str] = &[
    "authorization check",
    "authorization why",
    "checkpoint show",
    "close",
    "execute",
    "genesis",
    "predict",
];

/// Renamed options, as (command, old option, prefix of its value, replacement for the option and that prefix).
const RENAMED: &[(&str, &str, &str, &str)] = &[
    ("policy lint", "--file", "", ""),
    ("propose update-policy", "--file", "", ""),
    ("propose add-node", "--file", "", ""),
    ("propose replace-key", "--file", "", "--key="),
    ("propose add-node", "--param", "weight=", "--weight="),
    ("propose delegation", "--param", "parent=", "--parent="),
    ("propose", "--param", "grant_id=", "--grant="),
    ("proposal list", "--status", "voting", "--status=open"),
    ("proposal list", "--status", "executed", "--status=passed"),
    ("check", "--origin", "", "--group="),
    ("receipt show", "--origin", "", "--group="),
];

/// Removed features, as (command, removed options, hint). With no options, the whole command was removed.
const RETIRED: &[(&str, &str, &str)] = &[
    (
        "checkpoint create",
        "--no-record --old",
        "use `althing checkpoint create --as NAME`",
    ),
    (
        "checkpoint sign",
        "--no-ledger --node",
        "get a replica with `althing join`, and sign there",
    ),
    (
        "checkpoint sign",
        "--out -o",
        "copy the file, and sign the copy in place",
    ),
    (
        "evidence checkpoints",
        "--node --out",
        "add it to the ledger, then use `althing evidence show --out FILE`",
    ),
    (
        "log",
        "--operation=prediction_recorded",
        "predictions are records now; use `althing records find`",
    ),
    (
        "log",
        "--operation=checkpoint_recorded",
        "use --operation state_recorded, or `althing checkpoint create`",
    ),
    (
        "log",
        "--operation=proposal_lapsed --operation=decision_overturned",
        "decisions take effect at once; use --operation proposal_failed for those that could not",
    ),
    (
        "log",
        "--operation=node_reinstated",
        "members are no longer suspended; use --operation key_replaced",
    ),
    (
        "log",
        "--operation=recovery_recorded",
        "recoveries are no longer entries; use `althing verify`",
    ),
    (
        "node blast-radius",
        "",
        "use `althing replay --without MEMBER`",
    ),
    (
        "policy lint",
        "--weights",
        "use `althing policy lint` on the ledger, or `althing founding show`",
    ),
    (
        "policy template",
        "",
        "start from `althing policy show --json`",
    ),
    ("predict record", "--plain-user-id", PERSONS),
    ("predict record", "--keyed-input", INPUTS),
    ("propose emergency-freeze", "--expires", "use --duration"),
    (
        "propose reinstate-node",
        "",
        "members are no longer suspended; use `althing propose replace-key` or `add-member`",
    ),
    (
        "propose",
        "--param",
        "use --artifact for a digest, and --description for anything else",
    ),
    (
        "receipt verify",
        "--policy",
        "use `althing receipt show FILE --members FILE`",
    ),
    ("serve", "--plain-user-id", PERSONS),
    ("serve", "--keyed-input", INPUTS),
    (
        "serve",
        "--max-body --max-queue --rate",
        "clients get fair shares automatically; see --max-connections",
    ),
    (
        "simulate reproduce",
        "",
        "use `althing simulate search --from SEED --runs 1`",
    ),
    (
        "simulate run",
        "--runs --signatures --round --svg",
        "use --html, or `althing simulate search --runs N`",
    ),
    (
        "simulate sweep",
        "--byzantine --policy --quorum --approval --loss --latency --runs --random --seed --signatures --figure --html",
        "`althing simulate sweep --svg FILE` compares the built-in rule sets",
    ),
    (
        "snapshot",
        "",
        "there are no snapshots to manage; `althing replay` prints the state",
    ),
];

/// The options of `propose`, which could come before the kind. Each takes a value.
const PROPOSE_OPTIONS: &str =
    "--title --description --scope --expires --duration --not-before --param --file --as --out";

const PERSONS: &str =
    "user ids are always pseudonymized; look one up with `althing records find --person ID`";
const INPUTS: &str = "send your own keyed hash as input_digest";

impl CommandLine {
    /// The process's arguments, without the ignored flags.
    pub(super) fn of_first_release() -> Self {
        let mut line = Self::of_process();
        for pattern in IGNORED {
            let flag = pattern.rsplit(' ').next().unwrap_or_default();
            let index = line.own_words().position(|word| word == flag);
            if let Some(index) = index.filter(|_| line.matches(pattern)) {
                line.words.remove(index);
            }
        }
        if line.matches("propose") {
            line.put_kind_first();
        }
        line
    }

    /// Moves a proposal's kind in front of its options, with the subject if that follows directly.
    fn put_kind_first(&mut self) {
        let is_own = |index: &usize| {
            let before = &self.words[*index - 1];
            !PROPOSE_OPTIONS.split(' ').any(|option| before == option)
        };
        let operands: Vec<usize> = self.operand_indices().filter(is_own).collect();
        let (command, kind, count) = match operands[..] {
            [command, kind, subject, ..] if subject == kind + 1 => (command, kind, 2),
            [command, kind, ..] => (command, kind, 1),
            _ => return,
        };
        self.words[command + 1..kind + count].rotate_right(count);
    }

    pub(super) fn is_alias(&self) -> bool {
        let is_todays = self.has_option("--receipt") || self.has_option("--kind");
        ALIASES.iter().any(|alias| self.matches(alias))
            || (self.matches("receipt verify") && !is_todays)
    }

    /// The error for a command or option that is gone.
    pub(super) fn retired(&self) -> Option<CliError> {
        RETIRED.iter().find_map(|(command, options, hint)| {
            let mut patterns = options
                .split(' ')
                .map(|option| format!("{command} {option}"));
            let gone = patterns.find(|pattern| self.matches(pattern))?;
            Some(
                CliError::usage("usage", format!("`{}` no longer exists", gone.trim_end()))
                    .hint(*hint),
            )
        })
    }

    /// The same line in today's spelling.
    pub(super) fn translated(&self) -> Self {
        let mut line = self.clone();
        match self.operand_indices().collect::<Vec<_>>()[..] {
            [_, verb, ..] if self.matches("key export") => line.words[verb] = "show".into(),
            // The optional name only repeated the one in the file.
            [_, kind, name, ..] if name == kind + 1 && self.matches("propose add-node --file") => {
                line.words.remove(name);
            }
            _ => {}
        }
        for (command, option, start, new) in RENAMED {
            if self.matches(command) {
                line.rename(option, start, new);
            }
        }
        line
    }

    fn rename(&mut self, option: &str, start: &str, new: &str) {
        let found = self.own_words().enumerate().find_map(|(index, word)| {
            let (last, value) = match word.to_str()?.strip_prefix(option)? {
                "" => (index + 1, self.words.get(index + 1)?.to_str()?),
                joined => (index, joined.strip_prefix('=')?),
            };
            // The first release took parameter values as JSON, so strip the quotes around a string.
            Some((
                index..=last,
                format!("{new}{}", value.strip_prefix(start)?.trim_matches('"')),
            ))
        });
        if let Some((old, word)) = found {
            self.words.splice(old, [word.into()]);
        }
    }
}
