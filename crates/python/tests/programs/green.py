"""A worker of `gunicorn --preload -k gevent`, which patches only after the import and the fork: `green.py MODEL`.

It pauses at each `input`, while the test kills or starts the server.
"""

import itertools
import os
import sys

import althing_ledger as althing

guard = althing.audited(sys.argv[1], request=lambda name: name)
predict = guard(lambda name: 1)
stream = guard(lambda name: itertools.count())

stream("preloaded").close()
if worker := os.fork():
    sys.exit(os.waitstatus_to_exitcode(os.waitpid(worker, 0)[1]))

import gevent.monkey  # noqa: E402

gevent.monkey.patch_all()

input("kill the server\n")
for number in range(20):
    predict(f"spooled-{number}")
input("start the server\n")

# The check wakes the greenlet that delivers the spool, which then holds the turn while this one goes on.
predict("after")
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
