"""Containers that share a volume share its locks, but not their loopback."""

import fcntl
import socket

import pytest

import althing_ledger as althing


def test_a_server_that_holds_the_lock_on_another_network_is_named(machine):
    calls = []
    predict = althing.audited("forest")(lambda: calls.append(1))
    althing.init_ledger(machine.ledger, model="forest")
    althing.use_ledger(None)
    [path] = machine.ledger.parent.glob(".local/state/althing/private-v2/*/address")

    # This is all that a second container sees of the first one's server. A real network namespace would need root.
    with socket.socket() as closed, open(path, "w") as address:
        closed.bind(("127.0.0.1", 0))
        fcntl.flock(address, fcntl.LOCK_EX)
        print(f"http://127.0.0.1:{closed.getsockname()[1]}", file=address, flush=True)

        with pytest.raises(althing.Unreachable, match="another container"):
            althing.init_ledger(machine.ledger, model="forest")
        with pytest.raises(althing.NotAllowed):
            predict()
        assert calls == []

    predict()
    assert calls == [1]
