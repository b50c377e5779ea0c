//! `LEDGER/signing-log.jsonl`: which person had the server sign what. The ledger shows only the member.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::service::Asker;
use althing::internal::files;
use althing::ledger::clock::system_time;
use althing::{Command, Digest, NodeId, ProposalId, Timestamp};

#[derive(Serialize, Deserialize)]
pub(crate) struct Signature {
    version: u32,
    pub(crate) at: Timestamp,
    pub(crate) person: String,
    /// `proxy`, or `token` and the token's id.
    login: String,
    pub(crate) member: NodeId,
    /// `propose`, `withdraw`, or the decision of a vote.
    pub(crate) action: String,
    proposal: Option<ProposalId>,
    statement_sha256: Digest,
}

fn path(dir: &Path) -> PathBuf {
    files::resolve(dir).join(althing::internal::side_files::SIGNING_LOG.name())
}

/// Logs who requested a signature. This must succeed before the statement leaves the server, so that every signature
/// can be traced to a person.
pub(crate) fn append(
    asker: &Asker,
    member: NodeId,
    proposal: Option<ProposalId>,
    command: &Command,
) -> io::Result<()> {
    let (action, statement) = match command {
        Command::Propose(signed) => ("propose", signed.statement.as_str()),
        Command::Vote(signed) => (signed.content().decision.name(), signed.statement.as_str()),
        Command::Withdraw(signed) => ("withdraw", signed.statement.as_str()),
        _ => {
            return Err(io::Error::other(
                "the server does not sign this kind of statement",
            ));
        }
    };

    let person = &asker.client.person;
    let line = json!(Signature {
        version: 1,
        at: system_time(),
        person: person.name.clone().unwrap_or_default(),
        login: if person.is_from_proxy {
            "proxy".to_owned()
        } else {
            format!("token {}", asker.client.id)
        },
        member,
        action: action.to_owned(),
        proposal,
        statement_sha256: Digest::of(statement.as_bytes()),
    });

    let path = path(&asker.service.dir);
    let mut file = files::open_append_or_create(&path, 0o600)?;
    let mut last = [b'\n'];
    match file.metadata()?.len() {
        0 => files::sync_dir(files::parent_of(&path))?,
        length => files::open(&path)?.read_exact_at(&mut last, length - 1)?,
    }

    // A line that was torn by a crash must not swallow this one.
    let start = if last == [b'\n'] { "" } else { "\n" };
    file.write_all(format!("{start}{line}\n").as_bytes())?;
    file.sync_data()
}

/// Everything that this server signed about one proposal.
pub(crate) fn about(dir: &Path, proposal: ProposalId) -> io::Result<Vec<Signature>> {
    let file = match files::open(&path(dir)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        file => file?,
    };
    let mut found = Vec::new();
    for line in BufReader::new(file).split(b'\n') {
        let signature = serde_json::from_slice::<Signature>(&line?).ok();
        found.extend(signature.filter(|signature| signature.proposal == Some(proposal)));
    }
    Ok(found)
}
