//! Failover: electing another member as the host.
//!
//! This file stores a member's own candidacy and signs elections through the signing journal. `protocol::election`
//! decides who has won, and `replica::failover` changes the ledger afterwards.

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::discarded::Discarded;
use crate::error::CopyError;
use crate::protocol::election::{add_signatures, is_won, next_term};
use crate::protocol::facts::Facts;
use crate::store::place;
use crate::transport::connection::{Connection, HostConnection};
use althing::internal::proofs::{consistency, root_at};
use althing::internal::side_files::{CANDIDACY, ELECTION, SUCCESSION};
use althing::keys::JournalError;
use althing::ledger::signing::{JournaledKey, SignError};
use althing::ledger::{LedgerError, LedgerView};
use althing::rules::statement::Statement;
use althing::rules::statements::{Host, HostChange, HostElection};
use althing::storage::LedgerFiles;
use althing::values::label::Label;
use althing::values::merkle::TreeRoot;
use althing::{Refusal, State, Timestamp};

/// The candidate that this member signed for.
#[derive(Serialize, Deserialize)]
pub(crate) struct Endorsed {
    pub(crate) url: String,
    pub(crate) term: u64,
    pub(crate) size: u64,
}

/// The highest term for which this member has signed an election that is still open. The signing journal has the term
/// too, but only per key, so it would forget it after a key rotation.
pub(crate) fn promised_term(dir: &Path) -> io::Result<Option<u64>> {
    let own = Candidacy::of(dir)?.map(|own| own.statement.content().term);
    Ok(own.max(ELECTION.load::<Endorsed>(dir)?.map(|vote| vote.term)))
}

/// The steps of a member's bid to become the host.
///
/// This type holds nothing. The bid is a [`HostElection`], which these functions store in the replica's directory while
/// it collects signatures.
#[derive(Debug)]
pub struct Candidacy;

impl Candidacy {
    /// Stands for election as the host from the replica's last entry on, and adds this member's own signature.
    ///
    /// # Errors
    /// [`CopyError`].
    pub fn stand(
        dir: &Path,
        view: &LedgerView,
        url: Label,
        key: &mut JournaledKey,
    ) -> Result<HostElection, CopyError> {
        let (state, tree) = (&view.state, view.merkle.tree_root());
        let node = key.head_signer(state)?;
        // If the file is damaged, the journal still knows the terms that this key has signed for.
        let own = Self::of(dir).ok().flatten();
        let last = own.as_ref().map(|own| own.statement.content());

        let mut change = HostChange {
            host: Host {
                node,
                url: Some(url),
            },
            ledger: state.ledger,
            root: tree.root,
            size: tree.size,
            term: next_term(state, last),
        };

        // A member that has signed for another candidate in this term stands for the next term.
        let signature = loop {
            match sign(key, &change, dir, None) {
                Err(CopyError::Sign(SignError::Journal(JournalError::Promised { term })))
                    if term >= change.term =>
                {
                    change.term = term + 1;
                }
                signed => break signed?,
            }
        };

        let election = HostElection {
            signatures: [(node, signature)].into(),
            statement: Statement::new(change).map_err(SignError::from)?,
        };
        CANDIDACY.store(dir, &election)?;
        Ok(election)
    }

    /// Loads the candidacy that is stored with this replica, if any.
    ///
    /// # Errors
    /// If the file can't be read.
    pub fn of(dir: &Path) -> io::Result<Option<HostElection>> {
        CANDIDACY.load(dir)
    }

    /// Adds the valid signatures in `given` to the stored candidacy, and returns the result. Returns `None` if no
    /// candidacy is stored, or `given` is for a different one.
    ///
    /// # Errors
    /// If they can't be stored.
    pub fn add(
        dir: &Path,
        given: &HostElection,
        state: &State,
    ) -> io::Result<Option<HostElection>> {
        let Some(mut election) = Self::of(dir)?.filter(|it| it.statement == given.statement) else {
            return Ok(None);
        };
        add_signatures(&mut election, given, Facts::new(state, state.now));
        CANDIDACY.store(dir, &election)?;
        Ok(Some(election))
    }

    /// Signs for another member's candidacy, if its history contains everything that this member has cosigned.
    ///
    /// # Errors
    /// [`CopyError`].
    pub fn sign(
        dir: &Path,
        state: &State,
        mut election: HostElection,
        candidate: Option<&dyn HostConnection>,
        key: &mut JournaledKey,
    ) -> Result<HostElection, CopyError> {
        let change = election.statement.content();
        if change.ledger != state.ledger {
            return Err(LedgerError::from(Refusal::WrongLedger).into());
        }
        let node = key.head_signer(state)?;
        let signature = sign(key, change, dir, candidate)?;
        election.signatures.insert(node, signature);
        Ok(election)
    }

    /// Returns whether members with more than half of the weight have signed.
    #[must_use]
    pub fn is_won(election: &HostElection, state: &State, now: Timestamp) -> bool {
        is_won(election, Facts::new(state, now))
    }

    /// Withdraws the candidacy, if there is one.
    ///
    /// # Errors
    /// If the file can't be removed.
    pub fn withdraw(dir: &Path) -> io::Result<()> {
        CANDIDACY.remove(dir)
    }

    /// Makes `dir` the host's directory. The candidacy is removed last, so that after a crash it shows that the
    /// takeover is unfinished.
    pub(crate) fn finish(dir: &Path, election: &HostElection, old: &Host) -> io::Result<()> {
        let new = &election.statement.content().host;
        if let Some(url) = old.url.as_ref().filter(|_| old.url != new.url) {
            let news = Succession {
                election: election.clone(),
                url: url.to_string(),
            };
            SUCCESSION.store(dir, &news)?;
        }
        place::change_role(dir, None)?;
        Self::withdraw(dir)
    }

    /// Sends the won election to the old host. The notification stays stored until that host accepts or refuses it.
    pub(crate) fn announce(
        dir: &Path,
        connect: impl FnOnce(&str) -> Result<Connection, CopyError>,
    ) -> Result<(), CopyError> {
        let Some(news) = SUCCESSION.load::<Succession>(dir)? else {
            return Ok(());
        };
        match connect(&news.url)?.elect(&news.election) {
            // The old host is probably down, which is why it was replaced. A later call tries again.
            Err(error) if !error.is_refusal() || error.is_login_refused() => {}
            _ => SUCCESSION.remove(dir)?,
        }
        Ok(())
    }
}

/// A won election that has yet to be delivered to the old host at `url`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Succession {
    election: HostElection,
    url: String,
}

/// Signs a change of host through the journal, which requires a proof that the new history extends the last one that
/// this key cosigned. The proof comes from the local ledger if possible, and otherwise from the candidate.
fn sign(
    key: &mut JournaledKey,
    change: &HostChange,
    dir: &Path,
    candidate: Option<&dyn HostConnection>,
) -> Result<althing::values::key::Signature, CopyError> {
    let files = LedgerFiles::of_dir(dir);
    let tree = TreeRoot {
        root: change.root,
        size: change.size,
    };
    let proof = |from| {
        let is_here = root_at(&files, change.size).is_ok_and(|it| it == tree);
        if is_here && let Some(own) = consistency(&files, from, change.size) {
            return Some(own);
        }
        // A failed request counts as no proof, which is safe: the journal then refuses to sign and stores nothing, so
        // the member can try again.
        candidate?.consistency(from, change.size).ok()
    };

    let discarded = Discarded::load(dir)?;
    let required = |signed| {
        discarded
            .as_ref()
            .map_or(signed, |discarded| discarded.required(signed))
    };

    let JournaledKey { key, journal } = key;
    let signature = journal.sign_host_change(key, change, required, proof);
    Ok(signature.map_err(SignError::from)?)
}
