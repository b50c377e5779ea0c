"""Under gevent, the package's threads are greenlets, which a blocking call would hold up for good."""

import subprocess
import sys

from conftest import PROGRAMS
from support.waiting import wait_until

import althing_ledger as althing


def test_a_preloaded_worker_records_every_call_once_through_an_outage(ledger, model):
    # `timeout` ends the forked worker too, if it hangs.
    command = ["timeout", "180", sys.executable, "-W", "ignore", PROGRAMS / "green.py", model]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as service:
        for prompt, step in ("kill the server\n", ledger.kill), ("start the server\n", ledger.start):
            assert service.stdout.readline() == prompt
            step()
            print(file=service.stdin, flush=True)
        assert service.wait() == 0

    wait_until(lambda: althing.deliver() == 0)
    numbered = [f"spooled-{number}" for number in range(20)] + [f"left-{number}" for number in range(5)]
    assert ledger.requests(model) == sorted(["preloaded", "after", "native", "open", *numbered])
    assert [record["kind"] for record in ledger.records("--request", "spooled-19")] == ["prediction", "follow_up"]
    assert ledger.leases(model) == []
