"""Reads the archive of each release's fixtures. As a script, it packs the files that `freeze.py` wrote."""

import argparse
import io
import tarfile
from functools import cache
from pathlib import Path

from support.program import ROOT

DIRECTORY = ROOT / "tests/golden/releases"
ARCHIVE = "fixtures.tar.xz"
# People review this, so it stays outside the archive.
LOOSE = "answers.jsonl"

THIS_BOOT = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
EARLIER_BOOT = "00000000-0000-4000-8000-000000000000"


def names() -> list[str]:
    return sorted(path.parent.name for path in DIRECTORY.glob(f"*/{ARCHIVE}"))


@cache
def _unpacked(release: str) -> dict[str, bytes]:
    with tarfile.open(DIRECTORY / release / ARCHIVE) as archive:
        return {member.name: archive.extractfile(member).read() for member in archive}


def files_in(release: str, part: str) -> dict[str, bytes]:
    """The files below one directory of a release's archive, by their path from there."""
    prefix = f"{part}/"
    return {name.removeprefix(prefix): data for name, data in _unpacked(release).items() if name.startswith(prefix)}


def parts(release: str) -> set[str]:
    return {name.partition("/")[0] for name in _unpacked(release)}


def having(part: str) -> list[str]:
    """A release has only the parts whose stored form it changed. Up to 0bc1024, each has all that existed."""
    return [release for release in names() if files_in(release, part)]


def restore(release: str, part: str, target: Path) -> Path:
    """Unpacks one directory of a release's archive."""
    files = files_in(release, part)
    assert files, f"{release} lacks {part}"

    target.mkdir()
    for name, data in files.items():
        (target / name).parent.mkdir(parents=True, exist_ok=True)
        # The machine that has just written a lease would take the tests' shifted clock for a step.
        (target / name).write_bytes(data.replace(THIS_BOOT.encode(), EARLIER_BOOT.encode()))
    return make_private(target)


def make_private(directory: Path) -> Path:
    """Fixtures keep no permissions, and secrets that others can read are refused."""
    for path in [directory, *directory.rglob("*")]:
        path.chmod(0o700 if path.is_dir() else 0o600)
    return directory


def pack(directory: Path) -> None:
    """Moves a release's files into its archive, whose bytes depend only on their names and contents."""
    files = sorted(path for path in directory.rglob("*") if path.is_file() and path.name != LOOSE)
    with tarfile.open(directory / ARCHIVE, "x:xz", format=tarfile.GNU_FORMAT, preset=7) as archive:
        for path in files:
            data = path.read_bytes()
            # The defaults are the mode 644, the owner 0 and the time 0.
            member = tarfile.TarInfo(path.relative_to(directory).as_posix())
            member.size = len(data)
            archive.addfile(member, io.BytesIO(data))

    for path in files:
        path.unlink()
    for path in sorted(directory.rglob("*"), reverse=True):
        if path.is_dir() and not any(path.iterdir()):
            path.rmdir()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit")
    pack(DIRECTORY / parser.parse_args().commit)
