//! Lends the terminal to a command that reads from it. Only one process group can have it at a time.

use std::fs::{self, File};
use std::process::{Command, ExitCode};

use rustix::process::{Pid, getpgid, getpid};
use rustix::termios::{OptionalActions, Termios, tcgetattr, tcgetpgrp, tcsetattr, tcsetpgrp};

use super::helpers::{FOREGROUND, parse_pid};

pub fn open() -> Option<File> {
    File::open("/dev/tty").ok()
}

fn held_by(group: Pid) -> Option<File> {
    open().filter(|terminal| tcgetpgrp(terminal) == Ok(group))
}

/// Makes `group` the terminal's foreground group, and returns the terminal's settings. Returns `None` if this process
/// is not in the foreground itself.
pub fn hand_to(group: Pid) -> Option<Termios> {
    let terminal = group_of(getpid()).and_then(held_by)?;
    let settings = tcgetattr(&terminal).ok()?;
    tcsetpgrp(terminal, group).ok()?;
    Some(settings)
}

/// Undoes a command's changes to the terminal, such as turning echo off. A killed command can't do so itself.
pub fn restore(settings: &Termios) {
    if let Some(terminal) = group_of(getpid()).and_then(held_by) {
        // This fails only if the terminal is gone.
        let _ = tcsetattr(terminal, OptionalActions::Now, settings);
    }
}

/// Takes the terminal back from `group`. A background process must ignore SIGTTOU to do so. Safe Rust can't ignore a
/// signal, so a helper inherits that setting from a shell.
pub fn take_from(group: Pid) {
    if held_by(group).is_some()
        && let Ok(program) = std::env::current_exe()
    {
        let script = format!("trap '' TTOU; exec \"$0\" {FOREGROUND}");
        let _ = Command::new("/bin/sh")
            .args(["-c", &script])
            .arg(program)
            .status();
    }
}

/// The helper process of [`take_from`].
pub fn take() -> ExitCode {
    if let Some((terminal, group)) = open().zip(group_of(getpid())) {
        let _ = tcsetpgrp(terminal, group);
    }
    ExitCode::SUCCESS
}

pub fn group_of(process: Pid) -> Option<Pid> {
    if !cfg!(target_os = "linux") {
        return getpgid(Some(process)).ok();
    }
    // A group outside this PID namespace has the id 0, which `getpgid` cannot represent.
    let stat = fs::read_to_string(format!("/proc/{}/stat", process.as_raw_nonzero())).ok()?;
    parse_pid(stat.rsplit_once(')')?.1.split_whitespace().nth(2)?)
}
