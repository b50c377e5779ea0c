"""The files that `setup_files.py` had a release write still have their effect."""

import tour
from machine import ROOT, fixtures_named
from setup_files import INIT_LEDGER, install

restored = fixtures_named("python")


def test_an_unfinished_setup_is_finished(restored):
    host = restored("unfinished")
    host.run(tour.CHECK, 3)
    host.python(ROOT, INIT_LEDGER, PATH=install(host))
    host.run(tour.CHECK)
