"""A small disk for one machine, which can fill up. It is not visible outside the seed."""

import ctypes
import errno
import os
import shutil
from pathlib import Path

from processes import SetupError

MIB = 1024 * 1024
VOLUME_SIZE = 32 * MIB

CLONE_NEWNS = 0x20000
CLONE_NEWUSER = 0x10000000
MS_REC = 0x4000
MS_PRIVATE = 0x40000
MNT_DETACH = 2


def _call(function: str, *arguments: object) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments) != 0:
        raise SetupError(f"a full disk needs a mount namespace, but {function} says: {os.strerror(ctypes.get_errno())}")


def _make_mounts_private() -> None:
    """The kernel drops the seed's mounts with its last process. This has to come before the seed's first thread."""
    user, group = os.geteuid(), os.getegid()
    if user == 0:
        # In a user namespace, root could not run PostgreSQL as another user.
        _call("unshare", CLONE_NEWNS)
    else:
        _call("unshare", CLONE_NEWUSER | CLONE_NEWNS)
        Path("/proc/self/setgroups").write_text("deny")
        Path("/proc/self/uid_map").write_text(f"{user} {user} 1")
        Path("/proc/self/gid_map").write_text(f"{group} {group} 1")
    _call("mount", None, b"/", None, ctypes.c_ulong(MS_REC | MS_PRIVATE), None)


class Volume:
    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._ballast = directory / "ballast"

    def install(self) -> None:
        """Moves the directory to a small volume. A library can't fake one: Althing asks the kernel for free space."""
        _make_mounts_private()
        original = self._directory.rename(self._directory.with_suffix(".original"))
        self._directory.mkdir()
        _call("mount", b"tmpfs", bytes(self._directory), b"tmpfs", ctypes.c_ulong(0), f"size={VOLUME_SIZE}".encode())
        shutil.copytree(original, self._directory, dirs_exist_ok=True)

    def fill(self, leaving: int) -> None:
        """Takes all but that many bytes, as another program would."""
        if not self._directory.is_mount():
            raise SetupError(f"{self._directory} has no volume of its own to fill")
        try:
            self._ballast.write_bytes(bytes(VOLUME_SIZE))
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise
        os.truncate(self._ballast, self._ballast.stat().st_size - leaving)

    def make_room(self) -> None:
        self._ballast.unlink()

    def clean_up(self) -> None:
        if self._directory.is_mount():
            _call("umount2", bytes(self._directory), MNT_DETACH)
