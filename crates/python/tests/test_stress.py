"""A service under random faults, while its server is killed now and then.

The seed chooses the calls and the faults, but not the order in which threads run, so a failure may need several tries.
`ALTHING_SEED` sets another seed.
"""

import json
import math
import os
import random
import signal
import sys
from collections import Counter, defaultdict
from datetime import datetime
from uuid import uuid4

from conftest import PROGRAMS
from support.processes import background
from support.waiting import TIMEOUT_SECONDS, wait_until

import althing_ledger as althing

SEED = os.environ.get("ALTHING_SEED", "0")


def events(directory, kind):
    whole_lines = (directory / "events").read_text().split("\n")[:-1]
    return [details for its_kind, *details in map(json.loads, whole_lines) if its_kind == kind]


def open_leases(ledger, model):
    """A call that a signal interrupts may lose the end of its lease, as a killed one does."""
    return [lease for lease in ledger.leases(model) if lease["context"]["team"] != "exposed"]


def direct(service, ledger, model, directory):
    def wait_for(condition, what):
        wait_until(condition, what, process=service)

    for calls in sorted(random.Random(SEED).sample(range(10, 100), 2)):
        wait_for(
            lambda calls=calls: len(events(directory, "ran")) >= calls or events(directory, "phase"),
            f"{calls} calls",
        )
        ledger.kill()
        ledger.start()
    wait_for(lambda: events(directory, "phase"), "the end of the calls")

    (directory / "calm").touch()
    wait_for(lambda: ["running"] in events(directory, "phase"), "threads and descriptors to return to their level")
    ledger.grant("revoke-model", f"urn:model:{model}")
    (directory / "stopped").touch()
    wait_for(lambda: not open_leases(ledger, model), "the leases to end without help")

    (directory / "leave").touch()
    assert service.wait(TIMEOUT_SECONDS) == 0


def work_without_a_lease(directory):
    """A stop could have been confirmed while this work went on."""

    def seconds(text):
        return datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()

    spans = defaultdict(dict)
    for (leases,) in events(directory, "leases"):
        for lease in leases:
            span = spans[lease["context"]["team"]].setdefault(lease["id"], [seconds(lease["started_at"]), math.inf])
            if lease["end"]:
                span[1] = seconds(lease["end"]["at"])

    def is_covered(team, at):
        return any(start - 0.001 <= at <= end + 0.001 for start, end in spans[team].values())

    return {name for name, team, at in events(directory, "worked") if not is_covered(team, at)}


def test_a_service_never_hangs_and_records_every_call_once(ledger, model, tmp_path):
    other_model = uuid4().hex
    ledger.grant("authorize-model", f"urn:model:{other_model}")
    (tmp_path / "events").touch()
    command = [sys.executable, "-W", "ignore", PROGRAMS / "stressed.py", SEED, model, other_model]
    with background(*command, cwd=tmp_path) as service:
        try:
            direct(service, ledger, model, tmp_path)
        except Exception:
            service.send_signal(signal.SIGUSR1)  # It prints where its threads are.
            print("open leases:", ledger.leases(model))
            raise
    wait_until(lambda: althing.deliver() == 0, "what a busy machine made the service spool")

    assert events(tmp_path, "ran without a yes") == []
    assert events(tmp_path, "error") == []
    assert open_leases(ledger, other_model) == []

    ran = {name for (name,) in events(tmp_path, "ran")}
    exposed = {name for (name,) in events(tmp_path, "exposed")}
    counts = Counter(ledger.requests(model) + ledger.requests(other_model))
    assert [name for name, count in counts.items() if count > 1] == []
    assert ran - set(counts) == set()
    assert work_without_a_lease(tmp_path) - exposed == set()
    print(f"seed {SEED}: {len(ran)} calls ran, of which {len(ran & exposed)} were exposed to a signal")
