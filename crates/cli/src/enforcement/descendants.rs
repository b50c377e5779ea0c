//! Finds and signals all of a command's processes. Launchers such as torchrun give each worker a session of its own.

use std::fs;
use std::path::Path;
use std::time::Duration;

use rustix::io::Errno;
use rustix::process::{
    Pid, Signal, WaitId, WaitIdOptions, getpid, kill_process_group, test_kill_process_group, waitid,
};

use super::helpers::parse_pid;
use super::terminal::group_of;

/// How often to look for processes whose exit sends no signal.
pub const TICK: Duration = Duration::from_millis(20);

/// How long to wait after SIGKILL. A process that is stuck in a driver may never exit.
pub const KILL_TIMEOUT: Duration = Duration::from_secs(30);

/// The command's process group, and on Linux everything else below this process. Use it on the main thread.
pub struct Descendants {
    leader: Pid,
    /// Children from before the start, such as a sidecar of an entry-point script.
    unrelated: Vec<Pid>,
    /// The groups of the wrapper and the watchdog.
    spared: Vec<Pid>,
}

impl Descendants {
    /// `partner` is the watchdog for the wrapper, and the wrapper for the watchdog.
    pub fn new(leader: Pid, unrelated: Vec<Pid>, partner: Option<Pid>) -> Self {
        let supervisors = partner.into_iter().chain([getpid()]);
        Self {
            leader,
            unrelated,
            spared: supervisors.filter_map(group_of).collect(),
        }
    }

    fn related_children(&self) -> Vec<Pid> {
        let mut related = children();
        related.retain(|pid| !self.unrelated.contains(pid));
        related
    }

    pub fn have_ended(&self) -> bool {
        is_empty(self.leader) && self.related_children().is_empty()
    }

    pub fn processes(&self) -> Vec<Pid> {
        let (mut found, mut unvisited) = (Vec::new(), self.related_children());
        while let Some(process) = unvisited.pop() {
            let threads = fs::read_dir(format!("/proc/{}/task", process.as_raw_nonzero()));
            for thread in threads.into_iter().flatten().flatten() {
                unvisited.extend(children_of(&thread.path()));
            }
            found.push(process);
        }
        found
    }

    /// The groups that processes have left the command's own group for.
    pub fn other_groups(&self) -> Vec<Pid> {
        let mut groups = Vec::from_iter(self.processes().into_iter().filter_map(group_of));
        // To kill(2), group 1 means every process.
        groups.retain(|it| *it != self.leader && !self.spared.contains(it) && !it.is_init());
        groups
    }

    /// Sends the signals to each group that is not in `signaled`, and adds it there. Returns whether there was any.
    pub fn signal(&self, signals: &[Signal], signaled: &mut Vec<Pid>) -> bool {
        let before = signaled.len();
        let mut send = |group| {
            if !signaled.contains(&group) {
                signaled.push(group);
                for signal in signals {
                    let _ = kill_process_group(group, *signal);
                }
            }
        };
        // The search for the others takes a moment, which must not delay the command's own signal.
        send(self.leader);
        self.other_groups().into_iter().for_each(send);
        signaled.len() > before
    }
}

pub fn is_empty(group: Pid) -> bool {
    test_kill_process_group(group) == Err(Errno::SRCH)
}

/// Makes this process the parent of any descendant whose own parent ends.
pub fn adopt_orphans() {
    #[cfg(target_os = "linux")]
    let _ = rustix::process::set_child_subreaper(Some(getpid()));
}

/// The main thread's children, which include adopted orphans. Only Linux lists them.
pub fn children() -> Vec<Pid> {
    let mut listed = children_of(Path::new("/proc/thread-self"));
    let peek = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    // /proc may belong to another PID namespace.
    listed.retain(|pid| waitid(WaitId::Pid(*pid), peek).is_ok());
    listed
}

fn children_of(thread: &Path) -> Vec<Pid> {
    let listed = fs::read_to_string(thread.join("children")).unwrap_or_default();
    listed.split_whitespace().filter_map(parse_pid).collect()
}
