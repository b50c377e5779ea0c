//! Ports for test servers.

#![allow(clippy::disallowed_types, reason = "it asks the system")]

use std::net::TcpListener;
use std::sync::atomic::{AtomicU16, Ordering};

/// Returns the first of `count` consecutive free ports that no other test gets. They are outside the ephemeral range,
/// where an outgoing connection could take one before the server starts.
#[must_use]
pub fn free_ports(count: u16) -> u16 {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let start = u16::try_from(std::process::id() % 400).unwrap_or_default() * 50;
    loop {
        let offset = NEXT.fetch_add(count, Ordering::Relaxed);
        let port = 20_000 + start.wrapping_add(offset) % 12_000;
        let is_free = |port| TcpListener::bind(("127.0.0.1", port)).is_ok();
        if (port..port + count).all(is_free) {
            return port;
        }
    }
}
