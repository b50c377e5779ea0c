"""A worker of `gunicorn --preload -k gevent`, which patches only after the import and the fork: `green.py MODEL`.

It pauses at each `input`, while the test kills or starts the server.
"""

import itertools
import os
import sys

import althing_ledger as althing
from althing_ledger import _waiting

_waiting.WAIT = 120  # A busy machine can take long to start the server.

guard = althing.audited(sys.argv[1], request=lambda name: name)
predict = guard(lambda name: 1)
stream = guard(lambda name: itertools.count())

stream("preloaded").close()
if worker := os.fork():
    sys.exit(os.waitstatus_to_exitcode(os.waitpid(worker, 0)[1]))

import gevent.event  # noqa: E402
import gevent.monkey  # noqa: E402

gevent.monkey.patch_all()

running = []
is_killed = gevent.event.Event()
outlive_the_server = guard(lambda name: running.append(name) or is_killed.wait())
calls = [gevent.spawn(outlive_the_server, f"spooled-{number}") for number in range(20)]
while len(running) < len(calls):
    gevent.sleep(0.01)
input("kill the server\n")
is_killed.set()
gevent.joinall(calls, raise_error=True)

# Its wait lets other greenlets run. Its check then wakes the one that delivers the spool, which holds the turn.
after = gevent.spawn(predict, "after")
gevent.sleep(0.1)
input("start the server\n")
after.get()
althing.follow_up("spooled-19", outcome="recovered")
althing.deliver()

# A model that computes for long is usually moved to a native thread, which can't use this one's sockets.
assert gevent.get_hub().threadpool.apply(predict, ["native"]) == 1


def leave_early(name):
    chunks = stream(name)
    next(chunks)
    gevent.sleep(0.01)


gevent.joinall([gevent.spawn(leave_early, f"left-{number}") for number in range(5)], raise_error=True)
open_at_exit = stream("open")
