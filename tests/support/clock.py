"""Finds the library with which tests change a program's wall clock."""

from pathlib import Path


def libfaketime() -> Path:
    # The `faketime` command fails if a killed process with the same id has left its semaphore behind.
    libraries = sorted(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
    assert libraries, "libfaketime is not installed"
    return libraries[0]
