//! Compares this build with other builds of the program, such as another profile or the last release.

use std::path::{Path, PathBuf};

use crate::enforcement::{listening, load, serve};
use crate::program::{command, with_build, with_grant};
use crate::records::{LINES, PERSONS, RECORD, VERIFY, record, record_by, write_log};
use crate::{Outcome, compare, output, timed};

const PEER: &str = "this build";

/// Measures each program that the command line names.
pub fn measure() -> Outcome {
    for build in std::env::args_os().skip(2).map(PathBuf::from) {
        checks(&build)?;
        records(&build)?;
    }
    Ok(())
}

fn checks(build: &Path) -> Outcome {
    let (their_dir, our_dir) = (with_grant()?, with_grant()?);
    let serve_theirs = command(their_dir.path(), "serve --access open --log error")?;
    let theirs = listening(with_build(build, &serve_theirs).arg("--listen"))?;
    let ours = serve(our_dir.path())?;
    let request = |_| {
        "GET /v1/check?kind=model&subject=did:example:x&context=environment=prod HTTP/1.1\r\nhost: localhost\r\n\r\n".to_owned()
    };
    let cpu_time = |server| load(server, request, |_| "\"allowed\":true");
    compare(
        &mut [(
            &format!("{}: CPU time per `/v1/check`", build.display()),
            &mut || cpu_time(&theirs),
        )],
        &mut [(PEER, &mut || cpu_time(&ours))],
    )
}

fn records(build: &Path) -> Outcome {
    let (theirs, ours) = (with_grant()?, with_grant()?);
    let (theirs, ours) = (theirs.path(), ours.path());
    let log = write_log(ours, LINES, PERSONS)?;
    let their = |line| command(theirs, line).map(|command| with_build(build, &command));
    compare(
        &mut [(
            &format!("{}: records {LINES} lines", build.display()),
            &mut || record_by(&mut their(RECORD)?, theirs, &log),
        )],
        &mut [(PEER, &mut || record(ours, &log))],
    )?;
    compare(
        &mut [(&format!("{}: verifies them", build.display()), &mut || {
            timed(|| output(&mut their(VERIFY)?))
        })],
        &mut [(PEER, &mut || timed(|| output(&mut command(ours, VERIFY)?)))],
    )
}
