"""Stands in for a model's worker. It runs until it is killed, and leaves its process id in a folder once it is ready.

    worker.py FOLDER [--ignore-sigterm]
"""

import os
import signal
import sys
from pathlib import Path

folder = Path(sys.argv[1])
if "--ignore-sigterm" in sys.argv:
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
# A training job saves a checkpoint on this signal, and goes on.
signal.signal(signal.SIGUSR1, lambda *_: (folder / "checkpoint").touch())
(folder / f"{os.getpid()}.pid").touch()
while True:
    signal.pause()
