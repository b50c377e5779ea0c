//! The token that a server leaves for the commands and programs of its own Unix user.
//!
//! ```text
//! STATE/servers/127.0.0.1-8460.json      {"version": 1, "token": "althing_owner_…"}
//! ```
//!
//! The server holds a lock on the file for as long as it listens at that address. Readers ignore an unlocked file, so
//! the token of a killed server never reaches the next process on that port. The Python package reads the same files.

use std::fs::{File, TryLockError};
use std::io::{self, Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use althing::internal::files;

const VERSION: u32 = 1;

/// Buffers have this size from the start, because one that grows leaves copies of the token behind.
const MAX_BYTES: usize = 512;

#[derive(Serialize, Deserialize)]
struct Content<'a> {
    version: u32,
    token: &'a str,
}

/// A server's token files, which are removed when this is dropped. Drop it before the socket: afterwards, the files
/// could already be those of the next server.
#[derive(Debug)]
pub struct OwnerTokenFiles {
    locked: Vec<(PathBuf, File)>,
}

impl OwnerTokenFiles {
    /// Leaves `token` for the clients of a socket that is already bound to `bound`.
    ///
    /// # Errors
    /// If the state directory can't be written to.
    pub fn create(state: &Path, bound: SocketAddr, token: &str) -> io::Result<Self> {
        let mut text = Zeroizing::new(Vec::with_capacity(MAX_BYTES));
        let version = VERSION;
        serde_json::to_writer(&mut *text, &Content { version, token })?;

        let mut created = Self { locked: Vec::new() };
        for address in local_addresses(bound) {
            let path = path_of(state, address);
            files::create_private_dirs(files::parent_of(&path))?;
            // Readers never see a file that is incomplete or not locked yet. It needs no sync, since it ends with us.
            let temporary = path.with_extension("tmp");
            files::remove_if_there(&temporary)?;
            let mut file = files::create_new(&temporary, 0o600)?;
            file.lock()?;
            file.write_all(&text)?;
            files::rename(&temporary, &path)?;
            created.locked.push((path, file));
        }
        Ok(created)
    }
}

impl Drop for OwnerTokenFiles {
    fn drop(&mut self) {
        for (path, _) in &self.locked {
            // A file that stays is unlocked, so readers ignore it.
            let _ = files::remove_if_there(path);
        }
    }
}

/// The addresses at which programs on this machine reach a socket that is bound to `bound`.
#[must_use]
pub fn local_addresses(bound: SocketAddr) -> Vec<SocketAddr> {
    let with_port = |ip: IpAddr| SocketAddr::new(ip, bound.port());
    let v4 = with_port(Ipv4Addr::LOCALHOST.into());
    match bound.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => vec![v4],
        // Althing's server accepts IPv4 there too.
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => vec![v4, with_port(Ipv6Addr::LOCALHOST.into())],
        _ => vec![bound],
    }
}

/// The token of this user's server at exactly `address`; `None` unless such a server is running.
#[must_use]
pub fn owner_token(state: &Path, address: SocketAddr) -> Option<Zeroizing<String>> {
    let file = files::open(&path_of(state, address)).ok()?;
    if !matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)) {
        return None;
    }

    let mut text = Zeroizing::new(Vec::with_capacity(MAX_BYTES));
    file.take(MAX_BYTES as u64).read_to_end(&mut text).ok()?;
    let content: Content<'_> = serde_json::from_slice(&text).ok()?;
    if content.version != VERSION {
        return None;
    }
    Some(Zeroizing::new(content.token.to_owned()))
}

fn path_of(state: &Path, address: SocketAddr) -> PathBuf {
    let name = format!("{}-{}.json", address.ip(), address.port());
    state.join("servers").join(name)
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "it examines files")]
mod tests {
    use std::fs;
    use std::os::unix::fs::MetadataExt as _;

    use super::*;

    fn found(state: &Path, address: &str) -> Option<String> {
        owner_token(state, address.parse().unwrap()).map(|token| token.to_string())
    }

    #[test]
    fn a_token_is_found_only_for_the_addresses_that_its_server_holds() {
        for (bound, asked, is_found) in [
            ("127.0.0.1:8460", "127.0.0.1:8460", true),
            ("127.0.0.1:8460", "127.0.0.1:8461", false),
            ("127.0.0.1:8460", "127.0.0.2:8460", false),
            ("127.0.0.1:8460", "[::1]:8460", false),
            ("0.0.0.0:8460", "127.0.0.1:8460", true),
            ("0.0.0.0:8460", "[::1]:8460", false),
            ("0.0.0.0:8460", "192.0.2.1:8460", false),
            ("[::]:8460", "127.0.0.1:8460", true),
            ("[::]:8460", "[::1]:8460", true),
        ] {
            let state = tempfile::tempdir().unwrap();
            let _files = OwnerTokenFiles::create(state.path(), bound.parse().unwrap(), "secret");
            let expected = is_found.then(|| "secret".to_owned());
            assert_eq!(found(state.path(), asked), expected, "{bound} {asked}");
        }
    }

    #[test]
    fn the_file_is_private_and_counts_only_while_its_server_runs() {
        let state = tempfile::tempdir().unwrap();
        let address = "127.0.0.1:8460";
        let create = |token| OwnerTokenFiles::create(state.path(), address.parse().unwrap(), token);
        let path = state.path().join("servers/127.0.0.1-8460.json");

        let first = create("first").unwrap();
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
        let text = fs::read_to_string(&path).unwrap();
        assert_eq!(text, r#"{"version":1,"token":"first"}"#);
        drop(first);
        assert!(!path.exists());

        // A killed server leaves this behind.
        fs::write(&path, text).unwrap();
        assert_eq!(found(state.path(), address), None);

        let _second = create("second").unwrap();
        assert_eq!(found(state.path(), address).unwrap(), "second");
        for unusable in [r#"{"version":2,"token":"second"}"#, "{", ""] {
            fs::write(&path, unusable).unwrap();
            assert_eq!(found(state.path(), address), None, "{unusable}");
        }
    }
}
