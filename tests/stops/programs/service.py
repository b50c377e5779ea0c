"""A Python service with the package's defaults: `service.py KIND NAME` tries one call for each line of its input."""

import sys

import althing_ledger

kind, name = sys.argv[1:]


def work() -> None:
    if kind == "model":
        althing_ledger.audited(name)(lambda: None)()
    else:
        with althing_ledger.allowed(name):
            pass


for _ in sys.stdin:
    try:
        work()
        print("yes", flush=True)
    except althing_ledger.Unreachable:
        print("no answer", flush=True)
    except althing_ledger.NotAllowed:
        print("no", flush=True)
