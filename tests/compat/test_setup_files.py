"""A ledger that a release's Python package left half set up can be finished."""

import shlex
import shutil
from pathlib import Path

import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named
from support.program import ROOT

INIT_LEDGER = f"althing.init_ledger('{tour.LEDGER}', model='{tour.MODEL}')"


def install(machine: Machine, failing: str = "nothing") -> str:
    """Returns a PATH on which the package finds the machine's program, whose command `failing` fails."""
    script = machine.home / "bin/althing"
    script.parent.mkdir()
    script.write_text(f"""#!/bin/sh
case " $* " in *" {failing} "*) exit 1 ;; esac
exec {shlex.quote(str(machine.program))} "$@"
""")
    script.chmod(0o700)
    return str(script.parent)


def unfinished_setup(program: Path, source: Path, work: Path, saved: Path) -> None:
    """The group was founded, but its model was never proposed."""
    host = Machine(program, work / "unfinished", clock_at(WRITTEN))
    script = f"import contextlib\nwith contextlib.suppress(althing.Unreachable): {INIT_LEDGER}"
    host.python(source, script, PATH=install(host, failing="propose"))
    host.run(tour.CHECK, 3)
    shutil.copytree(host.home, saved / "unfinished", ignore=shutil.ignore_patterns("bin"))


restored = fixtures_named("python")


def test_an_unfinished_setup_is_finished(restored):
    host = restored("unfinished")
    host.run(tour.CHECK, 3)
    host.python(ROOT, INIT_LEDGER, PATH=install(host))
    host.run(tour.CHECK)
