"""Starts, finds and ends processes. It only ever selects descendants of this process, so it needs Linux's /proc."""

import ctypes
import os
import select
import signal
import subprocess
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path

PR_SET_PDEATHSIG = 1
PR_SET_CHILD_SUBREAPER = 36


class SetupError(Exception):
    """The checker could not do what the plan says, so the seed proves nothing."""


def adopt_orphans() -> None:
    """Keeps a process among our descendants after its parent has died, so that `end_descendants` finds it."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def terminate_with_parent() -> None:
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGTERM, 0, 0, 0)


def _read(pid: int, name: str) -> str:
    """A file below /proc/PID, which is empty if the process has gone."""
    try:
        return Path(f"/proc/{pid}/{name}").read_text()
    except OSError:
        return ""


def _list(pid: int, name: str) -> list[str]:
    try:
        return os.listdir(f"/proc/{pid}/{name}")
    except OSError:
        return []


def descendants(pid: int) -> list[int]:
    children = [int(child) for task in _list(pid, "task") for child in _read(pid, f"task/{task}/children").split()]
    return children + [descendant for child in children for descendant in descendants(child)]


def family(pid: int) -> list[int]:
    return [pid, *descendants(pid)]


def name_of(pid: int) -> str:
    return _read(pid, "comm").strip()


def _state(pid: int) -> str:
    return _read(pid, "stat").rpartition(") ")[2][:1]


def is_alive(pid: int) -> bool:
    return _state(pid) not in ("", "Z", "X")


def open_files(pid: int) -> dict[str, str]:
    """What each descriptor points to: a path, or `socket:[INODE]`."""
    targets = {}
    for descriptor in _list(pid, "fd"):
        with suppress(OSError):  # It has been closed since.
            targets[descriptor] = os.readlink(f"/proc/{pid}/fd/{descriptor}")
    return targets


def holds_lock(pid: int, path: Path) -> bool:
    descriptors = [descriptor for descriptor, target in open_files(pid).items() if target == str(path)]
    return any("FLOCK" in _read(pid, f"fdinfo/{descriptor}") for descriptor in descriptors)


def send(pids: Iterable[int], number: signal.Signals) -> None:
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, number)


def pause(pids: list[int]) -> None:
    send(pids, signal.SIGSTOP)
    wait_for("the processes to pause", lambda: all(_state(pid) == "T" or not is_alive(pid) for pid in pids), 0.002)


def resume(pids: list[int]) -> None:
    send(pids, signal.SIGCONT)


def kill(pids: list[int]) -> None:
    """Pauses them all first, so that none can react to the death of another."""
    send(pids, signal.SIGSTOP)
    send(pids, signal.SIGKILL)
    wait_for("the processes to die", lambda: not any(map(is_alive, pids)), 0.01)


def exchange(process: subprocess.Popen[bytes], line: str, timeout: float) -> str | None:
    """Sends a line and reads one, which is empty if the process has ended. If it hangs, kills it and returns `None`."""
    assert process.stdin and process.stdout
    try:
        process.stdin.write(f"{line}\n".encode())
        process.stdin.flush()
    except BrokenPipeError:
        return ""
    if select.select([process.stdout], [], [], timeout)[0]:
        return process.stdout.readline().decode().strip()

    # Its late reply would be taken for that of the next question.
    kill(family(process.pid))
    return None


def end_descendants() -> None:
    while pids := descendants(os.getpid()):
        send(pids, signal.SIGKILL)
        with suppress(ChildProcessError):
            while os.waitpid(-1, os.WNOHANG)[0]:
                pass
        time.sleep(0.01)


def wait_for(what: str, condition: Callable[[], object], interval: float = 0.05, timeout: float = 60) -> None:
    deadline = time.monotonic() + timeout
    while not condition():
        if time.monotonic() > deadline:
            raise SetupError(f"waited {timeout} s for {what}")
        time.sleep(interval)
