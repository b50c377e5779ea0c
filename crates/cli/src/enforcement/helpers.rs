//! Helper processes that keep a command from outliving its wrapper, even after SIGKILL.

use std::env;
use std::ffi::OsString;
use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitCode};

use rustix::process::{Pid, getppid};

pub(super) const FOREGROUND: &str = "--internal-foreground";
const LAUNCHER: &str = "--internal-launcher";
pub(super) const WATCHDOG: &str = "--internal-watchdog";

/// Runs a helper, if this process was started as one.
pub fn main() -> Option<ExitCode> {
    let mut args = env::args_os().skip(1);
    match args.next()?.to_str()? {
        FOREGROUND => Some(super::terminal::take()),
        LAUNCHER => launch(args),
        WATCHDOG => {
            // The wrapper reports the failure.
            let _ = super::watchdog::helper::main();
            Some(ExitCode::FAILURE)
        }
        _ => None,
    }
}

/// A command that starts this program as the helper `role`.
pub(super) fn helper(role: &str) -> io::Result<Command> {
    let program = env::current_exe()?;
    // An upgrade may have removed or replaced the file, but Linux can still start the one that is running.
    let mut helper = if cfg!(target_os = "linux") && !program.exists() {
        Command::new("/proc/self/exe")
    } else {
        Command::new(program)
    };
    helper.arg(role);
    Ok(helper)
}

/// A helper process that execs `command` as the leader of a new process group.
pub(super) fn launcher(command: &[OsString]) -> io::Result<Command> {
    let mut launcher = tied_to_this_thread()?;
    launcher.args(command).process_group(0);
    take_over_from_parent(&mut launcher);
    Ok(launcher)
}

/// A helper process that execs the command in its arguments. Linux kills it when the thread that started it ends.
pub fn tied_to_this_thread() -> io::Result<Command> {
    let mut launcher = helper(LAUNCHER)?;
    launcher.arg(std::process::id().to_string());
    Ok(launcher)
}

fn launch(mut args: impl Iterator<Item = OsString>) -> Option<ExitCode> {
    let (parent, program) = (parse_pid(args.next()?.to_str()?), args.next()?);

    // Die with the parent, because killing processes by their executable's path kills both wrapper and watchdog.
    #[cfg(target_os = "linux")]
    let _ = rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL));
    if getppid() != parent {
        return Some(ExitCode::FAILURE);
    }

    let mut command = Command::new(&program);
    take_over_from_parent(&mut command);
    // systemd 259 also names the wrapper by an inode number, which its library checks only if it is given.
    command.env_remove("LISTEN_PIDFDID");

    let error = command.args(args).exec();
    let _ = writeln!(io::stderr(), "error: cannot start {program:?}: {error}");
    // The exit codes that shells use.
    let is_missing = error.kind() == io::ErrorKind::NotFound;
    Some(ExitCode::from(if is_missing { 127 } else { 126 }))
}

/// systemd addresses its sockets and its own watchdog to one process id, which is the wrapper's. Each helper on the way
/// to the command puts its own id in the place of its parent's.
fn take_over_from_parent(next: &mut Command) {
    for variable in ["LISTEN_PID", "WATCHDOG_PID"] {
        if env::var(variable).is_ok_and(|pid| parse_pid(&pid) == getppid()) {
            next.env(variable, std::process::id().to_string());
        }
    }
}

pub(super) fn parse_pid(text: &str) -> Option<Pid> {
    Pid::from_raw(text.parse().ok().filter(|pid| *pid > 0)?)
}
