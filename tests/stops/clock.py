"""A machine's wall clock, which libfaketime shifts for all of its processes at once. Monotonic time stays true."""

from collections.abc import Iterable
from pathlib import Path

from processes import SetupError


def _library() -> Path:
    for pattern in ("lib/*/faketime", "lib*/faketime", "local/lib/faketime"):
        for library in Path("/usr").glob(f"{pattern}/libfaketimeMT.so.1"):
            return library
    raise SetupError("libfaketime is not installed")


class Clock:
    def __init__(self, file: Path) -> None:
        self._file = file

    def install(self) -> dict[str, str]:
        """Returns the variables with which a process reads this clock."""
        self.set(0)
        return {
            "LD_PRELOAD": str(_library()),
            "FAKETIME_TIMESTAMP_FILE": str(self._file),
            "FAKETIME_NO_CACHE": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
            # A time that a program gives a file has to read back unchanged.
            "NO_FAKE_STAT": "1",
            "FAKE_UTIME": "0",
        }

    def set(self, offset: float) -> None:
        """Puts the clock this many seconds ahead of the true time."""
        draft = self._file.with_suffix(".new")
        draft.write_text(f"{offset:+}\n")
        draft.replace(self._file)

    def clean_up(self, pids: Iterable[int]) -> None:
        """In a killed process, libfaketime leaves shared memory behind."""
        if self._file.exists():
            for pid in pids:
                for name in (f"faketime_shm_{pid}", f"sem.faketime_sem_{pid}"):
                    Path("/dev/shm", name).unlink(missing_ok=True)
