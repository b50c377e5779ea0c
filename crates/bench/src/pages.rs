//! The pages of a long ledger, as a browser asks for them.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};

use althing::ledger::LedgerWriter;
use althing::storage::LockTimeout;

use super::{Outcome, compare, filled, served, timed};

/// The number of votes in the ledger.
const VOTES: usize = 100_000;

/// The size limit for a page, in bytes.
const LONGEST: usize = 100_000;

/// Times every page against the limit of 100 ms.
pub fn show() -> Outcome {
    let dir = filled(VOTES)?;
    let writer = LedgerWriter::open_dir(dir.path(), LockTimeout::default())?;
    drop(writer);
    let address = served(dir.path())?;

    let list = page(address, "/proposals")?;
    let decision = list
        .split("href=\"")
        .find(|it| it.starts_with("/proposals/"));
    let decision = decision.and_then(|it| it.split('"').next());
    let decision = decision.ok_or("no decision on the page")?;

    for path in [
        "/",
        "/proposals",
        decision,
        "/authorizations",
        "/nodes",
        "/timeline",
        "/evidence",
        "/verify",
    ] {
        let name = path.split('/').nth(1).unwrap_or_default();
        let name = format!("shows `/{name}` of {VOTES} votes");
        compare(
            &mut [(&name, &mut || timed(|| page(address, path)))],
            &mut [("the limit of 100 ms", &mut || Ok(0.1))],
        )?;
    }
    Ok(())
}

pub fn page(address: SocketAddr, path: &str) -> Outcome<String> {
    let mut stream = TcpStream::connect(address)?;
    write!(
        stream,
        "GET {path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n"
    )?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    if !answer.starts_with("HTTP/1.1 200") || answer.len() > LONGEST {
        let (status, bytes) = (answer.lines().next().unwrap_or_default(), answer.len());
        return Err(
            format!("{path}: expected at most {LONGEST} bytes, found {status}, {bytes}").into(),
        );
    }
    Ok(answer)
}
