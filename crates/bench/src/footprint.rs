//! A whole server's peak memory and disk space, at a usual size and at ten times that.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::Duration;

use crate::Outcome;
use crate::members::{Server, free_address};
use crate::program::peak_memory;
use crate::start_up::installation;

/// The records in one request.
const BATCH: u64 = 1_000;

/// Starts a server on a long history, has it record calls, and lets it finish its full replay.
pub fn measure() -> Outcome {
    for entries in [10_000, 100_000] {
        let records = 10 * entries;
        let installation = installation(entries)?;
        let dir = installation.path();
        let server = Server::serve(dir, "open", free_address(), None)?;
        record(&server, records)?;
        wait_until_idle(&server);
        server.shut_down()?;

        let size = format!("{entries} entries and {records} records");
        if let Some(memory) = peak_memory(dir) {
            println!("| peak memory of a server with {size} | | {memory} MiB |");
        }
        for part in ["ledger", "state", "records"] {
            let used = bytes_in(&dir.join(part))? >> 20;
            println!("| disk space of `{part}` with {size} | | {used} MiB |");
        }
    }
    Ok(())
}

fn record(server: &Server, count: u64) -> Outcome {
    let mut client = server.connect()?;
    let row =
        |number| format!("{{\"request\":\"r{number}\",\"risk\":0.93,\"label\":\"refund\"}}\n");
    for batch in 0..count / BATCH {
        let rows = String::from_iter((batch * BATCH..(batch + 1) * BATCH).map(row));
        let headers = "content-type: application/x-ndjson\r\n";
        client.send("POST /v1/records/prediction?subject=live-0", headers, &rows)?;
        let answer = client.receive()?;
        if !answer.contains(&format!("\"recorded\":{BATCH},\"denied\":0")) {
            return Err(answer.into());
        }
    }
    Ok(())
}

/// Waits until the server uses less than a tenth of a core. Its replay begins within the first period.
fn wait_until_idle(server: &Server) {
    const PERIOD: Duration = Duration::from_secs(5);
    loop {
        let before = server.cpu_time();
        thread::sleep(PERIOD);
        if server.cpu_time() - before < PERIOD / 10 {
            return;
        }
    }
}

fn bytes_in(path: &Path) -> Outcome<u64> {
    let found = fs::symlink_metadata(path)?;
    if !found.is_dir() {
        return Ok(found.len());
    }
    fs::read_dir(path)?
        .map(|entry| bytes_in(&entry?.path()))
        .sum()
}
