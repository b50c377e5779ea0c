//! The program `althing` in a process of its own, as people start it.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;
use std::process::{Command as Process, ExitCode, Stdio};

use rustix::time::{ClockId, clock_gettime};
use tempfile::TempDir;

use crate::{Outcome, new_dir, output};

/// The environment variable that makes this binary act as `althing`. It names the file to which the process writes its
/// status on exit.
pub const BENCHED: &str = "ALTHING_BENCHED";

const CPU_TIMES: &str = "cpu-times";

/// The same allocator that `althing` uses.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Runs `althing`.
pub fn main() -> ExitCode {
    let code = althing_cli::main();
    if let Some(file) = std::env::var_os(BENCHED) {
        report_usage(Path::new(&file));
    }
    code
}

/// Writes this process's status to `file`, and appends its CPU time to a file in the same directory.
pub fn report_usage(file: &Path) {
    let used = clock_gettime(ClockId::ProcessCPUTime);
    let line = format!("{}.{:09}\n", used.tv_sec, used.tv_nsec);
    let times = File::options()
        .create(true)
        .append(true)
        .open(file.with_file_name(CPU_TIMES));
    // Ignore errors: the directory may be gone already, and then nothing will read these files.
    let _ = times.and_then(|mut times| times.write_all(line.as_bytes()));
    if let Ok(status) = fs::read("/proc/self/status") {
        let _ = fs::write(file, status);
    }
}

/// The CPU seconds of the commands that have ended in a directory since the last call.
pub fn take_cpu_time(dir: &Path) -> Outcome<f64> {
    let times = fs::read_to_string(dir.join(CPU_TIMES)).unwrap_or_default();
    fs::write(dir.join(CPU_TIMES), "")?;
    Ok(times.lines().map(str::parse::<f64>).sum::<Result<_, _>>()?)
}

/// Builds an `althing` command for the ledger in `dir`, which also holds the keys and the state directory.
pub fn command(dir: &Path, line: &str) -> Outcome<Process> {
    let mut althing = Process::new(std::env::current_exe()?);
    althing.stdin(Stdio::null());
    let (own, wrapped) = line.split_at(line.find(" -- ").unwrap_or(line.len()));
    althing.args(own.split(' '));
    althing
        .env(BENCHED, dir.join("status"))
        .arg("--ledger")
        .arg(dir);
    for name in ["keys", "state"] {
        althing.arg(format!("--{name}")).arg(dir.join(name));
    }
    althing.args(wrapped.split_whitespace());
    Ok(althing)
}

/// The same command line for another build of the program.
pub fn with_build(build: &Path, command: &Process) -> Process {
    let mut other = Process::new(build);
    other.args(command.get_args()).stdin(Stdio::null());
    other
}

/// The peak memory of the last command, in MiB. It is only available on Linux.
pub fn peak_memory(dir: &Path) -> Option<u64> {
    peak_memory_in(&dir.join("status"))
}

/// The peak memory in a process's status file, in MiB.
pub fn peak_memory_in(status: &Path) -> Option<u64> {
    let status = fs::read_to_string(status).ok()?;
    let kibibytes = status.split_once("VmHWM:")?.1.split_whitespace().next()?;
    Some(kibibytes.parse::<u64>().ok()? >> 10)
}

/// The size of the files below `path`, in MiB.
pub fn mebibytes(path: &Path) -> Outcome<u64> {
    Ok(bytes_in(path)? >> 20)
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

/// A ledger that lets `did:example:x` run with `environment=prod`.
pub fn with_grant() -> Outcome<TempDir> {
    let dir = new_dir()?;
    for line in [
        "key new clinic",
        "init --name Clinic --founder clinic",
        "propose authorize-model did:example:x --scope environment=prod --title X --approve",
    ] {
        output(&mut command(dir.path(), line)?)?;
    }
    Ok(dir)
}
