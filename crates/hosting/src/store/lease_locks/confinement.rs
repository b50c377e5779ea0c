//! What a wrapper's descendants can't outlive: the boot of its machine, its PID namespace and its cgroup.
//!
//! Process ids prove nothing, because containers reuse them. Everything here is read from Linux's `/proc` and `/sys`
//! below `root`, and whatever can't be read is no proof.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use althing::Digest;

/// The kernel gives its first PID namespace this fixed number.
const FIRST_PID_NAMESPACE: &str = "pid:[4026531836]";
/// Where systemd mounts version 2 of cgroups: alone, or beside version 1.
const CGROUP_MOUNTS: [&str; 2] = ["sys/fs/cgroup", "sys/fs/cgroup/unified"];

#[derive(Serialize, Deserialize)]
pub(super) struct Confinement {
    boot: String,
    machine: Option<Digest>,
    /// When PID 1 dies, the kernel kills every process of its namespace.
    is_init: bool,
    cgroup: Option<Cgroup>,
}

#[derive(Serialize, Deserialize)]
struct Cgroup {
    /// Another container sees another part of the hierarchy at the same path.
    mount_inode: u64,
    path: PathBuf,
    inode: u64,
}

impl Confinement {
    /// That of this process, whose id is `pid`. `None` if it could never be shown to be empty.
    pub(super) fn of(pid: u32, root: &Path) -> Option<Self> {
        let found = Self {
            boot: boot(root)?,
            machine: machine_identity(root),
            is_init: pid == 1,
            cgroup: Cgroup::own(root),
        };
        (found.is_init || found.machine.is_some() || found.cgroup.is_some()).then_some(found)
    }

    /// Returns whether no process is left in it. The caller knows that the wrapper itself has died.
    pub(super) fn is_empty(&self, root: &Path) -> bool {
        match boot(root) {
            Some(boot) if boot == self.boot => {
                self.is_init
                    || self
                        .cgroup
                        .as_ref()
                        .is_some_and(|cgroup| cgroup.is_empty(root))
            }
            // The volume may have moved to another machine, while the first one runs on.
            Some(_) => self.machine.is_some() && self.machine == machine_identity(root),
            None => false,
        }
    }
}

impl Cgroup {
    fn own(root: &Path) -> Option<Self> {
        let listed = read(&root.join("proc/self/cgroup"))?;
        let path = listed.lines().find_map(|line| line.strip_prefix("0::/"))?;
        if path.is_empty() || path.starts_with("..") {
            return None;
        }
        let (mount, mount_inode) = cgroup_mount(root)?;
        Some(Self {
            mount_inode,
            inode: mount.join(path).metadata().ok()?.ino(),
            path: path.into(),
        })
    }

    /// Only an empty cgroup can be removed, which systemd does before it starts a service again.
    fn is_empty(&self, root: &Path) -> bool {
        let dir = match cgroup_mount(root) {
            Some((mount, inode)) if inode == self.mount_inode => mount.join(&self.path),
            _ => return false,
        };
        match dir.metadata() {
            Ok(found) if found.ino() != self.inode => true,
            Ok(_) => read(&dir.join("cgroup.events"))
                .is_some_and(|events| events.lines().any(|line| line == "populated 0")),
            Err(error) => error.kind() == ErrorKind::NotFound,
        }
    }
}

fn cgroup_mount(root: &Path) -> Option<(PathBuf, u64)> {
    let mut mounts = CGROUP_MOUNTS.iter().map(|mount| root.join(mount));
    let mount = mounts.find(|mount| mount.join("cgroup.controllers").exists())?;
    let inode = mount.metadata().ok()?.ino();
    Some((mount, inode))
}

fn boot(root: &Path) -> Option<String> {
    read(&root.join("proc/sys/kernel/random/boot_id"))
}

/// `None` in a container, whose id and name come from its image and its pod.
fn machine_identity(root: &Path) -> Option<Digest> {
    if fs::read_link(root.join("proc/self/ns/pid")).ok()? != Path::new(FIRST_PID_NAMESPACE) {
        return None;
    }
    let id = read(&root.join("etc/machine-id"))?;
    let name = read(&root.join("proc/sys/kernel/hostname"))?;
    Some(Digest::of(format!("althing {id} {name}").as_bytes()))
}

fn read(path: &Path) -> Option<String> {
    fs::read_to_string(path)
        .ok()
        .filter(|text| !text.trim().is_empty())
}

#[cfg(test)]
pub(super) mod tests {
    use tempfile::TempDir;

    use super::*;

    const BOOT: &str = "proc/sys/kernel/random/boot_id";
    const EVENTS: &str = "sys/fs/cgroup/model.service/cgroup.events";

    fn write(root: &Path, name: &str, text: &str) {
        let path = root.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    /// The kernel's files, as a service of systemd sees them.
    pub(crate) fn machine() -> TempDir {
        let root = tempfile::tempdir().unwrap();
        for (name, text) in [
            (BOOT, "first"),
            (EVENTS, "populated 1\nfrozen 0\n"),
            ("etc/machine-id", "1"),
            ("proc/sys/kernel/hostname", "gpu"),
            ("proc/self/cgroup", "0::/model.service\n"),
            ("proc/self/ns/net", ""),
            ("sys/fs/cgroup/cgroup.controllers", ""),
        ] {
            write(root.path(), name, text);
        }
        std::os::unix::fs::symlink(FIRST_PID_NAMESPACE, root.path().join("proc/self/ns/pid"))
            .unwrap();
        root
    }

    #[test]
    fn only_a_reboot_a_dead_init_or_an_empty_cgroup_is_proof() {
        let service = Some("sys/fs/cgroup/model.service");
        let controllers = ("sys/fs/cgroup/cgroup.controllers", "");
        let reboot = (BOOT, "second");
        // The wrapper's id, what disappears, and what is written afterwards.
        for (pid, removed, written, expected) in [
            (7, None, vec![], false),
            (1, None, vec![], true),
            (7, None, vec![reboot], true),
            (1, None, vec![reboot, ("etc/machine-id", "2")], false),
            (
                7,
                None,
                vec![reboot, ("proc/sys/kernel/hostname", "clone")],
                false,
            ),
            (1, Some("proc/self/ns"), vec![reboot], false),
            (7, None, vec![(EVENTS, "populated 0\n")], true),
            (7, service, vec![], true),
            (7, service, vec![(EVENTS, "populated 1\n")], true),
            (7, Some("sys/fs/cgroup"), vec![controllers], false),
        ] {
            let dir = machine();
            let root = dir.path();
            let confinement = Confinement::of(pid, root).unwrap();
            if let Some(name) = removed {
                fs::rename(root.join(name), root.join("removed")).unwrap();
            }
            for (name, text) in &written {
                write(root, name, text);
            }
            assert_eq!(
                confinement.is_empty(root),
                expected,
                "{pid} {removed:?} {written:?}"
            );
        }
    }
}
