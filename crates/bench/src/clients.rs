//! Many clients that record through `althing serve`, as it runs by default.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Stdio};

use crate::program::{command, with_grant};
use crate::{BARE_LOOP, Outcome, ROUNDS, bare_loop, compare, timed, writes_of};

/// The number of clients.
const CLIENTS: usize = 64;

/// The number of records that each client sends per round.
const REQUESTS: usize = 500;

/// Times many clients that record predictions, compared with a loop that only makes the same disk writes.
pub fn record() -> Outcome {
    let dir = with_grant()?;
    let mut serve = command(
        dir.path(),
        "serve --listen 127.0.0.1:0 --access open --json",
    )?;
    serve.stderr(File::create(dir.path().join("server.log"))?);
    let mut server = serve.stdout(Stdio::piped()).spawn()?;
    let measured = measure(&mut server, &dir.path().join("records"));
    server.kill()?;
    server.wait()?;
    measured
}

fn measure(server: &mut Child, records: &Path) -> Outcome {
    let mut told = String::new();
    BufReader::new(server.stdout.as_mut().ok_or("no output")?).read_line(&mut told)?;
    let address = told.split('"').find_map(|it| it.strip_prefix("http://"));
    let address = address.ok_or("the server did not start")?;

    let (mut syncs, mut seconds) = (0, 0.0);
    compare(
        &mut [("64 clients of `serve` record predictions", &mut || {
            timed(|| all_clients(address)).inspect(|it| seconds += it)
        })],
        &mut [(BARE_LOOP, &mut || {
            let writes = writes_of(records)?;
            bare_loop(&writes[std::mem::replace(&mut syncs, writes.len())..])
        })],
    )?;

    // Print the rate too, because fewer records per sync would slow down the reference loop and flatter the ratio.
    let count = ROUNDS * CLIENTS * REQUESTS;
    let (rate, group) = (count as f64 / seconds, count / syncs);
    println!("| the same | | {rate:.0} records a second, {group} a sync |");
    Ok(())
}

/// Has each client send its next record when it has the answer to the last one.
fn all_clients(address: &str) -> Outcome {
    let body =
        r#"{"request":"b1f6","risk":0.93,"label":"refund","scores":{"refund":0.91,"other":0.09}}"#;
    let request = format!(
        "POST /v1/records/prediction?subject=did:example:x&context=environment=prod HTTP/1.1\r\nhost: localhost\r\n\
         content-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );

    let mut clients = Vec::new();
    for _ in 0..CLIENTS {
        let mut client = TcpStream::connect(address)?;
        client.set_nodelay(true)?;
        client.write_all(request.as_bytes())?;
        clients.push(client);
    }

    let mut answer = vec![0; 4_096];
    for left in (0..REQUESTS).rev() {
        for client in &mut clients {
            // The response is short enough to arrive in one read.
            let read = client.read(&mut answer)?;
            let text = str::from_utf8(&answer[..read])?;
            if !text.contains(" 200 ") || !text.contains("\"recorded\":1,\"denied\":0") {
                return Err(text.into());
            }
            if left > 0 {
                client.write_all(request.as_bytes())?;
            }
        }
    }
    Ok(())
}
