//! The context of a command: the ledger, the keys, the clock and the user's terminal.

mod auditing;
mod authorization;
mod causes;
mod copy;
mod forget;
mod history;
mod hosting;
mod ledger;
mod node;
mod past;
mod progress;
mod status_line;

use std::cell::{Cell, OnceCell, RefCell};
use std::io::{self, BufRead, IsTerminal as _, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use etcetera::BaseStrategy as _;
use rustix::termios::{QueueSelector, tcflush};
use zeroize::Zeroizing;

use crate::error::CliError;
use crate::exit::ExitReason;
use crate::options::GlobalArgs;
use crate::output::warning;
use crate::state_directory::StateDirectory;
use crate::upstream::{self, DatabaseUrgency};
use althing::internal::side_files::HOST;
use althing::keys::{KeyStore, KeyStoreError, PublicKeyExport};
use althing::ledger::clock::system_time;
use althing::ledger::signing::JournaledKey;
use althing::records::RecordLog;
use althing::storage::{LockTimeout, Upstream};
use althing::values::time::Timestamp;
use althing_hosting::Node;
use althing_hosting::internal::codes;
use althing_views::layout::{Text, escaped};

use auditing::Pinning;
use copy::CacheState;
pub use copy::open_copy;
pub use history::IntactHistory;
pub use ledger::{check_intact, each_line};
pub use past::PastArgs;
pub use status_line::BLANK;
use status_line::StatusLine;

/// The context of one command.
pub struct CliSession {
    global: GlobalArgs,
    /// The ledger's directory.
    ledger: PathBuf,
    /// The database that holds the ledger, if `--ledger` names one. The `ledger` directory is then its local cache.
    upstream: Option<Arc<dyn Upstream>>,
    cache: Cell<CacheState>,
    node: OnceCell<Arc<Node>>,
    is_auditors_copy: OnceCell<bool>,
    pinning: Cell<Pinning>,
    has_synced: Cell<bool>,
    /// What went wrong in the last sync.
    trouble: RefCell<Option<String>>,
    /// False if the command's report shows a failed sync, so that a warning would say it twice.
    warns_of_failed_sync: Cell<bool>,
    /// True once a warning has named the variables that this process may lack.
    has_named_settings: Cell<bool>,
    keys: KeyStore,
    memory: StateDirectory,
    /// True once a warning has said that the head can't be pinned, so that it is printed only once.
    is_forgetful: Cell<bool>,
    status_line: StatusLine,
}

impl CliSession {
    /// Creates a session from the global options.
    pub fn new(global: &GlobalArgs) -> Result<Self, CliError> {
        Self::with_urgency(global, DatabaseUrgency::Normal)
    }

    /// Like [`new`](Self::new), but `urgency` sets how long to wait for a database.
    pub fn with_urgency(global: &GlobalArgs, urgency: DatabaseUrgency) -> Result<Self, CliError> {
        let keys = global.keys.clone().map_or_else(default_key_dir, Ok)?;
        let memory = StateDirectory::new(global.state.clone());

        let named = global.ledger.clone();
        let named = named.unwrap_or_else(|| PathBuf::from("./althing-ledger"));
        let is_quiet = global.quiet;
        let mut upstream = upstream::named(&named, wait_of(global), urgency, move |text| {
            if !is_quiet {
                // A failed write loses only the note.
                let _ = writeln!(io::stderr(), "note: {}", escaped(text));
            }
        })?;
        if upstream.is_some() && !is_quiet {
            for text in upstream::tls_warnings(&named) {
                crate::enforcement::warnings::write(&warning(&text));
            }
        }

        let ledger = match &upstream {
            Some(upstream) => {
                upstream::copy_of(upstream.as_ref(), memory.dir().ok_or_else(no_state_dir)?)
            }
            None => named.clone(),
        };
        // A replica gets its entries from the host, so it does not wait for a database that may be gone for good.
        if upstream.is_some() && HOST.exists(&ledger) {
            upstream = upstream::named(&named, LockTimeout::No, urgency, |_| {})?;
        }

        if global.offline {
            althing::internal::storage::forbid_writes(&ledger);
        }

        Ok(Self {
            global: global.clone(),
            ledger,
            upstream,
            cache: Cell::new(CacheState::Unread),
            node: OnceCell::new(),
            is_auditors_copy: OnceCell::new(),
            pinning: Cell::new(Pinning::Both),
            has_synced: Cell::new(false),
            trouble: RefCell::default(),
            warns_of_failed_sync: Cell::new(true),
            has_named_settings: Cell::new(false),
            keys: match &global.journal {
                Some(dir) => KeyStore::new(keys).with_journal_dir(dir),
                None => KeyStore::new(keys),
            },
            memory,
            is_forgetful: Cell::new(false),
            status_line: StatusLine::default(),
        })
    }

    /// A session for a command that only queries a server. It has no ledger or keys, so it needs no home directory.
    pub fn remote(global: &GlobalArgs) -> Result<Self, CliError> {
        let nowhere = Some(PathBuf::from("/nonexistent"));
        Self::new(&GlobalArgs {
            ledger: nowhere.clone(),
            keys: nowhere,
            ..global.clone()
        })
    }

    /// The ledger's directory, which may not exist or hold a ledger.
    pub fn ledger_dir(&self) -> &Path {
        &self.ledger
    }

    /// Returns whether the ledger's directory was written by `althing export --records`.
    pub fn is_auditors_copy(&self) -> bool {
        let read = || RecordLog::at(&self.ledger).is_export();
        *self.is_auditors_copy.get_or_init(read)
    }

    /// The database that holds the ledger, if one does.
    pub fn upstream(&self) -> Option<&dyn Upstream> {
        self.upstream.as_deref()
    }

    /// A session with the same options and another ledger.
    pub fn with_ledger(&self, ledger: &Path) -> Result<Self, CliError> {
        let ledger = Some(ledger.to_owned());
        Self::new(&GlobalArgs {
            ledger,
            ..self.global.clone()
        })
    }

    /// The user's keys.
    pub const fn keys(&self) -> &KeyStore {
        &self.keys
    }

    /// The state directory, which holds the pinned head of each ledger.
    pub const fn memory(&self) -> &StateDirectory {
        &self.memory
    }

    /// The time given with `--now`, or else the system time.
    pub fn now(&self) -> Timestamp {
        self.global.now.unwrap_or_else(system_time)
    }

    /// The clock behind [`now`](Self::now), for other threads.
    pub fn clock(&self) -> Arc<dyn Fn() -> Timestamp + Send + Sync> {
        let given = self.global.now;
        Arc::new(move || given.unwrap_or_else(system_time))
    }

    /// Refuses `--now` for a command that must use the system clock.
    pub fn expect_own_clock(&self) -> Result<(), CliError> {
        let message = "this command uses only the system clock: leave --now out";
        match self.global.now {
            None => Ok(()),
            Some(_) => Err(CliError::usage("clock.given", message)),
        }
    }

    /// Returns whether the command must contact nobody and change nothing.
    pub const fn is_offline(&self) -> bool {
        self.global.offline
    }

    /// Refuses `--offline` for a command that needs the network or writes.
    pub fn expect_online(&self) -> Result<(), CliError> {
        match self.global.offline {
            true => Err(CliError::usage(
                "ledger.offline",
                "this command can't work offline: leave --offline out",
            )),
            false => Ok(()),
        }
    }

    /// Returns how long to wait for another writer.
    pub fn wait(&self) -> LockTimeout {
        wait_of(&self.global)
    }

    /// Returns whether the session is interactive, so that the user can be prompted.
    pub fn may_ask(&self) -> bool {
        !self.global.no_input && !self.global.json && io::stdin().is_terminal()
    }

    /// Returns whether [`confirm`](Self::confirm) asks a person.
    pub fn confirms(&self) -> bool {
        self.may_ask() && self.has_shown()
    }

    /// Returns whether [`confirm`](Self::confirm) shows anything.
    pub const fn has_shown(&self) -> bool {
        !self.global.json && !self.global.quiet
    }

    /// Shows the terms that are about to be signed, and asks for confirmation if the session is interactive.
    ///
    /// # Errors
    /// `signing.declined` if the answer is no.
    pub fn confirm(&self, shown: &str) -> Result<(), CliError> {
        self.show_and_ask(shown, "Sign this?", Answer::Yes)
    }

    /// As [`confirm`](Self::confirm), for terms that may be signed by mistake. The answer defaults to no.
    pub fn confirm_warily(&self, shown: &str, question: &str) -> Result<(), CliError> {
        self.show_and_ask(shown, question, Answer::No)
    }

    fn show_and_ask(&self, shown: &str, question: &str, usual: Answer) -> Result<(), CliError> {
        if !self.has_shown() {
            return Ok(());
        }
        // A failed write is harmless: a user who sees nothing won't confirm, and the report repeats the terms.
        let _ = write!(anstream::stderr(), "{shown}");
        self.agree(question, usual, ("signing.declined", "nothing was signed"))
    }

    /// Offers an optional step. Without a terminal, the answer is no.
    pub fn offer(&self, question: &str) -> bool {
        self.may_ask() && ask_terminal(question, Answer::No)
    }

    /// As [`offer`](Self::offer), for terms that the user has to read first.
    pub fn offer_after(&self, shown: &str, question: &str) -> bool {
        write!(anstream::stderr(), "{shown}").is_ok() && self.offer(question)
    }

    /// Asks for confirmation of a step that can't be undone, if the session is interactive.
    ///
    /// # Errors
    /// `destroying.declined` if the answer is anything but yes.
    pub fn confirm_loss(&self, question: &str) -> Result<(), CliError> {
        let declined = ("destroying.declined", "nothing was destroyed");
        self.agree(question, Answer::No, declined)
    }

    fn agree(
        &self,
        question: &str,
        usual: Answer,
        (code, declined): (&str, &str),
    ) -> Result<(), CliError> {
        if self.may_ask() && !ask_terminal(question, usual) {
            return Err(CliError::new(ExitReason::Failure, code, declined));
        }
        Ok(())
    }

    /// The name of the signing key: the given key or member's key, or else the only key here, preferring members' keys.
    pub fn key_name(&self, given: Option<&str>) -> Result<String, CliError> {
        if let Some(name) = given {
            return Ok(self.key_of_member(name).unwrap_or_else(|| name.to_owned()));
        }

        let keys = self.keys.list()?;
        let mut names: Vec<&str> = keys.iter().map(|key| key.name.as_str()).collect();
        // A key with a passphrase is not listed while its public file is damaged, but it can still sign.
        let mut unlisted = self.keys.damaged();
        unlisted.retain(|(name, _)| !names.contains(&name.as_str()));
        names.extend(unlisted.iter().map(|(name, _)| name.as_str()));
        if names.len() > 1
            && let Ok(view) = self.view_for_lookups()
        {
            // Only a member's key can sign for this ledger, so prefer those keys.
            let state = view.state.settled(self.now());
            let members = &state.members;
            let own = keys
                .iter()
                .filter(|key| members.with_key(&key.export.key).is_some());
            let own: Vec<&str> = own.map(|key| key.name.as_str()).collect();
            names = if own.is_empty() { names } else { own };
        }

        match names.as_slice() {
            [only] => Ok((*only).to_owned()),
            [] => {
                let error = CliError::new(
                    ExitReason::NoAuthority,
                    codes::KEY_NOT_FOUND,
                    "there is no key here to sign with",
                );
                Err(error.hint("sign on the machine that has your key; `althing block` needs none, but has to run beside the model's ledger or at its ALTHING_URL server. If you have no key, `althing key new NAME` makes one. To replace a lost key, then run `althing key claim NAME --for MEMBER`"))
            }
            names => {
                let message = format!("expected --as with one of your keys: {}", names.join(", "));
                Err(CliError::usage("key.which", message))
            }
        }
    }

    /// Finds the local key of the member called `name`. Key and member names can differ after a rename, rotation or
    /// replacement. Returns `None` if a key is itself called `name` and has not been replaced.
    fn key_of_member(&self, name: &str) -> Option<String> {
        let namesake = match self.keys.public(name) {
            Ok(_) if self.keys.list().ok()?.len() == 1 => return None,
            Ok(export) => Some(export.key),
            Err(error) if error.code() == codes::KEY_NOT_FOUND => None,
            Err(_) => return None,
        };

        let view = self.view_for_lookups().ok()?;
        let state = view.state.settled(self.now());
        let members = &state.members;
        let is_replaced = |key| members.knows_key(key) && members.with_key(key).is_none();
        if !namesake.as_ref().is_none_or(is_replaced) {
            return None;
        }

        let (_, member) = members.named(name)?;
        self.keys.find_by_key(member.voting_key()?).ok()?
    }

    /// A key's public export. If its file is damaged, this may ask for the passphrase of the private key.
    pub fn public_key(&self, name: &str) -> Result<PublicKeyExport, CliError> {
        match self.keys.public(name) {
            Err(KeyStoreError::Malformed { .. } | KeyStoreError::Io { .. }) => {
                Ok(self.keys.export_of(name, &self.signer(name)?.key)?)
            }
            export => Ok(export?),
        }
    }

    /// Loads a key from the user's key directory, and its journal.
    pub fn signer(&self, name: &str) -> Result<JournaledKey, CliError> {
        let mut no_passphrase = None;
        let loaded = self.keys.load(name, || {
            self.passphrase(&format!("Passphrase of {name}: "))
                .map_err(|failure| {
                    let error = io::Error::other(failure.message.clone());
                    no_passphrase = Some(failure);
                    error
                })
        });
        match no_passphrase {
            Some(failure) => Err(failure),
            None => {
                let key = loaded?;
                let journal = self.keys.open_journal(key.public_key())?;
                Ok(JournaledKey { key, journal })
            }
        }
    }

    /// Reads a passphrase from `--passphrase-file` or the terminal. Returns `None` if neither is available.
    pub fn passphrase(&self, prompt: &str) -> Result<Option<Zeroizing<String>>, CliError> {
        if let Some(path) = &self.global.passphrase_file {
            return crate::statement_file::read_passphrase(path).map(Some);
        }
        if self.global.no_input || !io::stdin().is_terminal() {
            return Ok(None);
        }
        let typed = rpassword::prompt_password(prompt);
        typed.map(|text| Some(Zeroizing::new(text))).map_err(|it| {
            let message = format!("no passphrase: {it}");
            CliError::new(ExitReason::Failure, "passphrase.io", message)
        })
    }

    pub const fn has_passphrase_file(&self) -> bool {
        self.global.passphrase_file.is_some()
    }

    pub const fn status_line(&self) -> &StatusLine {
        &self.status_line
    }

    pub fn warn(&self, text: &str) {
        if !self.global.quiet {
            self.status_line
                .make_way(|| crate::enforcement::warnings::write(&warning(text)));
        }
    }
}

/// The answer that an empty line gives.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Answer {
    Yes,
    No,
}

/// Discards pending terminal input, so that text typed or pasted before a question can't answer it.
pub fn discard_typed_input() -> io::Result<()> {
    Ok(tcflush(io::stdin(), QueueSelector::IFlush)?)
}

/// Asks the person at the terminal.
fn ask_terminal(question: &str, usual: Answer) -> bool {
    discard_typed_input().is_ok()
        && ask(question, usual, io::stdin().lock(), io::stderr()).unwrap_or(false)
}

/// Asks a question. The end of the input counts as no.
fn ask(
    question: &str,
    usual: Answer,
    mut answers: impl BufRead,
    mut questions: impl Write,
) -> io::Result<bool> {
    let choices = match usual {
        Answer::Yes => "[Y/n]",
        Answer::No => "[y/N]",
    };
    let prompt = Text::of(format!("{question} {choices}")).to_string();
    write!(questions, "{} ", prompt.trim_end())?;
    questions.flush()?;

    let mut answer = String::new();
    if answers.read_line(&mut answer)? == 0 {
        return Ok(false);
    }
    Ok(match answer.trim().to_ascii_lowercase().as_str() {
        "y" | "yes" => true,
        "" => usual == Answer::Yes,
        _ => false,
    })
}

fn wait_of(global: &GlobalArgs) -> LockTimeout {
    match global.wait {
        Some(Duration::ZERO) => LockTimeout::No,
        Some(timeout) => LockTimeout::For(timeout),
        None => LockTimeout::default(),
    }
}

fn no_state_dir() -> CliError {
    CliError::new(
        ExitReason::Failure,
        "state.no-directory",
        "this command needs a state directory, and this user has none",
    )
    .hint("name one with --state DIR or ALTHING_STATE")
}

/// The user's default key store, regardless of `--keys`.
fn default_keys() -> Option<KeyStore> {
    default_key_dir().ok().map(KeyStore::new)
}

fn default_key_dir() -> Result<PathBuf, CliError> {
    let strategy = etcetera::choose_base_strategy().map_err(|error| {
        CliError::new(ExitReason::Failure, "key.no-home", error.to_string())
            .hint("name a key directory with --keys DIR")
    })?;
    Ok(strategy.data_dir().join("althing").join("keys"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_answer_decides_and_nobody_who_hung_up_has_said_yes() {
        let cases = [
            ("y\n", true, true),
            (" YES \n", true, true),
            ("n\n", false, false),
            ("\n", true, false),
            ("", false, false),
            ("yesterday\n", false, false),
        ];
        for (answer, if_usual, otherwise) in cases {
            for (usual, expected) in [(Answer::Yes, if_usual), (Answer::No, otherwise)] {
                let found = ask("?", usual, answer.as_bytes(), io::sink());
                assert_eq!(found.ok(), Some(expected), "{answer:?}");
            }
        }
    }
}
