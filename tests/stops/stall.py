"""Holds the system calls with which a machine's processes change its directory. See seccomp_unotify(2).

A preloaded library would not do, because Althing creates and renames files without libc. A held process can be killed,
and the kernel fails its call if the checker dies.
"""

import ctypes
import fcntl
import os
import select
import struct
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from processes import SetupError

SYNCS = frozenset({"fsync", "fdatasync"})
ON_FILE = SYNCS | {"write", "writev", "pwrite64", "ftruncate"}
ON_PATH = frozenset({"mkdir", "rename", "unlink"})
IN_DIRECTORY = frozenset({"openat", "mkdirat", "renameat", "renameat2", "linkat", "unlinkat", "utimensat"})
CHANGES = ON_FILE | ON_PATH | IN_DIRECTORY

ALLOW = 0x7FFF0000
NOTIFY = 0x7FC00000
MASKED_EQUAL = 7
RECEIVE = 0xC0502100
SEND = 0xC0182101
CONTINUE = 1
AT_FDCWD = -100
PATH_MAX = 4096

NOTIFICATION = struct.Struct("QI4xi12xQQ32x")
"""Of `struct seccomp_notif`: the id, the thread, the call's number and its first two arguments."""


@dataclass(frozen=True)
class Call:
    id: int
    thread: int
    name: str
    first: int
    second: int

    def target(self) -> Path:
        if self.name in ON_PATH:
            return self._file(AT_FDCWD) / self._text(self.first)
        file = self._file(ctypes.c_int(self.first).value)
        return file / self._text(self.second) if self.name in IN_DIRECTORY and self.second else file

    def _file(self, descriptor: int) -> Path:
        return Path(f"/proc/{self.thread}", "cwd" if descriptor == AT_FDCWD else f"fd/{descriptor}").readlink()

    def _text(self, address: int) -> str:
        with Path(f"/proc/{self.thread}/mem").open("rb") as memory:
            return os.fsdecode(os.pread(memory.fileno(), PATH_MAX, address).partition(b"\0")[0])


class Stall:
    def __init__(self, directory: Path) -> None:
        self.calls: set[str] = set()
        """The names of the calls to hold."""
        self.starter = ThreadPoolExecutor(1)
        """The only thread with the filter. The processes that it starts inherit it."""
        self._directory = directory
        self._names: dict[int, str] = {}
        self._listener = self.starter.submit(self._install_filter).result()
        threading.Thread(target=self._supervise, daemon=True).start()

    def _install_filter(self) -> int:
        seccomp = ctypes.CDLL("libseccomp.so.2")
        seccomp.seccomp_init.restype = ctypes.c_void_p
        rules = ctypes.c_void_p(seccomp.seccomp_init(ALLOW))
        creates = struct.pack("IIQQ", 2, MASKED_EQUAL, os.O_CREAT, os.O_CREAT)
        for name in CHANGES:
            number = seccomp.seccomp_syscall_resolve_name(name.encode())
            self._names[number] = name
            conditions = (1, creates) if name == "openat" else (0, None)
            # A negative number stands for a call that this architecture lacks.
            if number >= 0 and seccomp.seccomp_rule_add_array(rules, NOTIFY, number, *conditions) != 0:
                raise SetupError(f"seccomp can't hold {name} here")
        if seccomp.seccomp_load(rules) != 0:
            raise SetupError("the kernel refused the seccomp filter")
        return int(seccomp.seccomp_notify_fd(rules))

    def _supervise(self) -> None:
        held: list[Call] = []
        while True:
            if select.select([self._listener], [], [], 0.1)[0]:
                with suppress(FileNotFoundError):  # A signal has ended the call.
                    call = self._receive()
                    if call.name in self.calls and self._is_on_disk(call):
                        held.append(call)
                    else:
                        self._release(call)
            while held and not self.calls:
                self._release(held.pop(0))

    def _receive(self) -> Call:
        notification = fcntl.ioctl(self._listener, RECEIVE, bytes(NOTIFICATION.size))
        call_id, thread, number, first, second = NOTIFICATION.unpack(notification)
        return Call(call_id, thread, self._names[number], first, second)

    def _is_on_disk(self, call: Call) -> bool:
        try:
            return call.target().is_relative_to(self._directory)
        except OSError:  # The caller has gone.
            return False

    def _release(self, call: Call) -> None:
        with suppress(FileNotFoundError):
            fcntl.ioctl(self._listener, SEND, struct.pack("QqiI", call.id, 0, 0, CONTINUE))
