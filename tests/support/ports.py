"""Ports on loopback."""

import itertools
import random
import socket
from contextlib import suppress

from .waiting import wait_until

# Below the ephemeral range, where an outgoing connection could take a port before its server starts.
PORTS = range(12_000, 18_000)
# The random order keeps suites that run at the same time apart.
_candidates = itertools.cycle(random.SystemRandom().sample(PORTS, len(PORTS)))


def free_port():
    """Successive calls return different ports, even if nothing listens on them yet."""
    for port in itertools.islice(_candidates, len(PORTS)):
        with suppress(OSError), socket.socket() as probe:
            probe.bind(("127.0.0.1", port))
            return port
    raise OSError(f"no free port in {PORTS}")


def is_listening(port):
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


def wait_for_port(port, **options):
    """Takes the options `process` and `timeout` of `wait_until`."""
    wait_until(lambda: is_listening(port), f"a listener on port {port}", interval=0.01, **options)
