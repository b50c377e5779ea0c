//! A whole server's peak memory and disk space, at a usual size and at ten times that.

use crate::Outcome;
use crate::members::{Server, free_address};
use crate::program::{mebibytes, peak_memory};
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
        server.wait_until_idle();
        server.shut_down()?;

        let size = format!("{entries} entries and {records} records");
        if let Some(memory) = peak_memory(dir) {
            println!("| peak memory of a server with {size} | | {memory} MiB |");
        }
        for part in ["ledger", "state", "records"] {
            let used = mebibytes(&dir.join(part))?;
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
