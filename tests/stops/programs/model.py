"""A model that logs its own life: `model.py LOG` appends its process id and the time, five times a second."""

import os
import sys
import time

with open(sys.argv[1], "a", buffering=1) as log:
    while True:
        log.write(f"{os.getpid()} {time.monotonic()}\n")
        time.sleep(0.2)
