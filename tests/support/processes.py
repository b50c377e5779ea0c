"""Runs any command. Arguments may be paths or numbers, and options are those of `subprocess`."""

import subprocess
from contextlib import contextmanager

TIMEOUT_SECONDS = 600


def attempt(*command, **options):
    """Returns the finished process, whatever its exit code. It never reads from the developer's terminal."""
    if options.get("input") is None:
        options.setdefault("stdin", subprocess.DEVNULL)
    return subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=TIMEOUT_SECONDS, **options)


def output(result, code=0):
    """Checks a finished process's exit code, and returns its standard output."""
    assert result.returncode == code, f"{result.args}: exit {result.returncode}\n{result.stdout}\n{result.stderr}"
    return result.stdout


def run(*command, **options):
    return output(attempt(*command, **options))


def process_ids(*parts):
    """The running processes whose command lines contain all of these parts."""
    listed = run("ps", "-A", "-ww", "-o", "pid,args")
    return [int(line.split()[0]) for line in listed.splitlines() if all(str(part) in line for part in parts)]


@contextmanager
def background(*command, **options):
    """Starts a process, and kills it at the end of the block."""
    with subprocess.Popen(list(map(str, command)), stdin=subprocess.DEVNULL, **options) as process:
        try:
            yield process
        finally:
            process.kill()
