"""Runs `althing serve` for as long as any process uses it. `_private` starts this file as a script.

It prints "ready", or why the server did not start, and then closes its output.
"""

import fcntl
import json
import os
import subprocess
import sys
from pathlib import Path
from threading import Thread


def main(program: str, ledger: str, directory: Path, options: list[str]) -> None:
    # That webhook belongs to the user's own server, which may have another ledger.
    os.environ.pop("ALTHING_WEBHOOK_URL", None)
    serve = [program, "serve", "--ledger", ledger, "--listen", "127.0.0.1:0", *options]
    serve += ["--no-input", "--json", "--log", "warn", "--log-format", "json"]
    # The server inherits the lock, so the address is valid exactly as long as the lock is held.
    with open(directory / "address", "w") as address, open(directory / "log", "wb") as log:
        fcntl.flock(address, fcntl.LOCK_EX)
        server = subprocess.Popen(serve, stdout=subprocess.PIPE, stderr=log, pass_fds=[address.fileno()])
        report = server.stdout.readline() if server.stdout else b""
        if b'"url"' not in report:
            server.wait()
            sys.exit(error_message(report + (directory / "log").read_bytes()))
        address.write(f"{json.loads(report)['url']}\n")
    print("ready", flush=True)
    with open(os.devnull, "w") as nowhere:
        os.dup2(nowhere.fileno(), sys.stdout.fileno())
        os.dup2(nowhere.fileno(), sys.stderr.fileno())
    Thread(target=_stop_when_unused, args=(server, directory), daemon=True).start()
    server.wait()


def _stop_when_unused(server: "subprocess.Popen[bytes]", directory: Path) -> None:
    # The lock stays until this process ends, so a new user waits for the shutdown.
    fcntl.flock(os.open(directory / "users", os.O_RDWR), fcntl.LOCK_EX)
    server.terminate()


def key_directory() -> str:
    """Where the command looks for keys."""
    data = os.environ.get("XDG_DATA_HOME") or os.path.expanduser("~/.local/share")
    return os.path.abspath(os.environ.get("ALTHING_KEYS") or os.path.join(data, "althing", "keys"))


def error_message(output: bytes) -> str:
    """The message and hint in the output of a command that failed."""
    text = output.decode(errors="replace").strip()
    try:
        error = json.loads(text.splitlines()[-1])["error"]
        if error.get("code") == "ledger.copy":  # The command's own advice is about flags, which the caller has none of.
            return (
                f"its host's key is missing from {key_directory()}. Restore that directory, or set ALTHING_KEYS to "
                "where it is. In a container, keep it on a volume, like the ledger"
            )
        return "; ".join(str(error[name]) for name in ("message", "hint") if error.get(name)) or text
    except (ValueError, LookupError, TypeError, AttributeError):
        return text


# The caller reaps the parent at once, so it is never left with a zombie.
if __name__ == "__main__" and os.fork() == 0:
    main(sys.argv[1], sys.argv[2], Path(sys.argv[3]), sys.argv[4:])
