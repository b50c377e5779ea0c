"""What a release's server and Python package left in a user's state directory still has its effect."""

import fcntl
import hashlib
import json
import os
import shutil
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from pathlib import Path
from urllib.parse import urlsplit

import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, holding, save
from support.ports import free_port
from support.program import ROOT
from support.waiting import TIMEOUT_SECONDS, wait_until
from test_setup_files import INIT_LEDGER, install

STATE = ".local/state/althing"

KILLED_CALL = f"""
import os, select

@althing.audited("{tour.MODEL}", request=lambda: "killed")
def predict():
    while not os.path.exists("end"):
        select.select([], [], [], 0.1)  # Under libfaketime, time.sleep fails.
    os._exit(0)

predict()
"""


def killed_call(program: Path, source: Path, work: Path, saved: Path) -> None:
    """A Python process died during a slow call, and then its server was killed."""
    host = tour.found_alone(program, work / "killed")

    def has_stand_in() -> bool:
        return any("OutcomeUnknown" in file.read_text() for file in (host.home / STATE).glob("spool/*/*/[0-9]*"))

    with host.serve("--access tokens", free_port()) as server, ThreadPoolExecutor() as pool:
        call = pool.submit(host.python, source, KILLED_CALL, ALTHING_URL=server.url)
        try:
            wait_until(lambda: has_stand_in() and host.run("leases")["leases"], "the stand-in and the lease")
        finally:
            (host.home / "end").touch()
        call.result()
    (host.home / "url").write_text(server.url)
    save(saved, killed=host)


def built_in_server(program: Path, source: Path, work: Path, saved: Path) -> None:
    """The package has founded a ledger, and has run its own server for one call."""
    host = Machine(program, work.resolve() / "founded", clock_at(WRITTEN))
    host.python(source, f"{INIT_LEDGER}\nalthing.audited('{tour.MODEL}')(lambda: 1)()", PATH=install(host))
    (host.home / "former-home").write_text(str(host.home))
    shutil.copytree(host.home, saved / "founded", ignore=shutil.ignore_patterns("bin"))


restored = fixtures_named("clients")


def test_the_stand_in_of_a_killed_call_is_recorded_and_its_lease_ends(restored):
    host = restored("killed")
    url = (host.home / "url").read_text()
    assert host.run("leases")["leases"]
    with host.serve("--access tokens", urlsplit(url).port):
        host.python(ROOT, "assert althing.deliver() == 0", ALTHING_URL=url)

    (record,) = host.lines("records find --request killed")
    assert json.loads(record["output"]) == {"error": "OutcomeUnknown"}
    assert host.run("leases")["leases"] == []


def head_of_a_check(host, listener):
    """Returns the headers that `check` sends to the listener."""
    with host.background(tour.CHECK), listener.accept()[0] as connection, connection.makefile() as request:
        return "".join(iter(request.readline, "\n"))


def test_a_servers_token_is_sent_only_while_its_file_is_locked(restored):
    host = restored("killed")
    url = (host.home / "url").read_text()
    host.env = host.env | {"ALTHING_URL": url, "ALTHING_LEDGER": "none"}
    (file,) = (host.home / STATE).glob("servers/*.json")
    token = json.loads(file.read_text())["token"]

    for is_locked in (True, False):
        lock = holding(file) if is_locked else nullcontext()
        with lock, socket.create_server(("127.0.0.1", urlsplit(url).port)) as listener:
            listener.settimeout(TIMEOUT_SECONDS)
            assert (f"Bearer {token}" in head_of_a_check(host, listener)) == is_locked


def move_state(host):
    """The package's files name a ledger by its absolute path, which has changed. Returns its server's directory."""
    former = f"{(host.home / 'former-home').read_text()}/{tour.LEDGER}".encode()
    present = os.fsencode(host.home.resolve() / tour.LEDGER)
    for entry in (host.home / STATE).glob("python-ledgers-v1/*/*.path"):
        entry.write_bytes(entry.read_bytes().replace(former, present))

    servers = host.home / STATE / "private-v2"
    return (servers / hashlib.sha256(former).hexdigest()).rename(servers / hashlib.sha256(present).hexdigest())


def test_a_stopped_model_gets_no_second_ledger(restored):
    host = restored("founded")
    move_state(host)
    host.run(f"stop {tour.MODEL} --reason Unsafe")
    script = f"""
try:
    althing.init_ledger("second", model="{tour.MODEL}")
    exit("it founded a second ledger")
except althing.Unreachable as error:
    assert "{host.home.resolve() / tour.LEDGER}" in str(error), error
"""
    host.python(ROOT, script, PATH=install(host))


def test_a_running_built_in_server_is_shared(restored):
    host = restored("founded")
    directory = move_state(host)
    port = urlsplit((directory / "address").read_text().strip()).port
    script = f"""
althing.use_ledger("{tour.LEDGER}")
althing.audited("{tour.MODEL}", request=lambda: "shared")(lambda: 1)()
"""

    with (
        host.serve("--access tokens", port),
        holding(directory / "address"),
        holding(directory / "users", fcntl.LOCK_SH),
    ):
        # The package can't start a server of its own.
        host.python(ROOT, script, PATH=install(host, failing="serve"))
    assert len(host.lines("records find --request shared")) == 1
