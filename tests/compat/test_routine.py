"""One group lives through its routine work, as the guides describe it. No model ends, and no alarm remains."""

import os
import shutil
import subprocess
from contextlib import ExitStack

import pytest
import tour
from machine import Machine
from support.ports import free_port
from support.program import ALTHING as CURRENT
from support.waiting import TIMEOUT_SECONDS, wait_until
from test_mixed import OLD
from test_stop_files import found_four

MACHINE_KEYS = ".local/share/althing/keys/machines"


class ModelServer(Machine):
    """A machine with Althing's server and a wrapped model."""

    def __init__(self, program, home, processes):
        super().__init__(home / "althing", home)
        self.processes = processes
        self.port = free_port()
        self.options = ""
        self.install(program)

    @property
    def url(self):
        return f"http://127.0.0.1:{self.port}"

    def install(self, program):
        subprocess.run(["install", program, self.program], check=True)

    def start(self):
        self.server = self.processes.enter_context(self.serve(self.options, self.port))
        wait_until(self.server.is_listening, "the server")

    def shut_down(self):
        self.server.process.terminate()
        assert self.server.process.wait(TIMEOUT_SECONDS) == 0

    def restart(self):
        self.shut_down()
        self.start()

    def start_model(self):
        started = self.home / "model.pid"
        started.write_text("")
        line = f"run {tour.MODEL} --kind model -- /bin/sh -c 'echo $$ > model.pid; exec /bin/sleep 3600'"
        self.wrapper = self.processes.enter_context(self.background(line))
        self.model = int(wait_until(started.read_text, "the model", process=self.wrapper))

    def end_model(self):
        self.wrapper.terminate()
        self.wrapper.wait(TIMEOUT_SECONDS)

    def work(self):
        """Checks that the model still has its process, and adds records."""
        assert self.wrapper.poll() is None, self.home.name
        os.kill(self.model, 0)
        self.run(f"run {tour.MODEL} --kind model -- /bin/true")


def alarms(machine):
    status = machine.run("status")
    return {field: status[field] for field in ("attention", "trouble", "outdated_replicas") if status[field]}


def await_quiet(*machines):
    try:
        wait_until(lambda: not any([alarms(machine) for machine in machines]), "clean statuses")
    except AssertionError as error:
        error.add_note(str({machine.home.name: alarms(machine) for machine in machines}))
        raise


def copy_machine_keys(source, target):
    shutil.copytree(source.home / MACHINE_KEYS, target.home / MACHINE_KEYS, dirs_exist_ok=True)


@pytest.fixture
def processes():
    with ExitStack() as stack:
        yield stack


def test_models_outlive_an_upgrade_restarts_a_rotation_a_restore_and_a_failover(tmp_path, processes):
    host, bea = (ModelServer(OLD, tmp_path / name, processes) for name in ("host", "bea"))
    laptops = [Machine(OLD, tmp_path / name) for name in ("cid", "dan")]
    host.port = found_four([host, bea, *laptops])
    bea.options = f"--url {bea.url}"
    for machine in (host, bea):
        machine.start()
        machine.start_model()

    # Upgrade. The wrappers of the release keep running to the end.
    for machine in (bea, host):
        machine.install(CURRENT)
        machine.restart()
    for laptop in laptops:
        laptop.program = CURRENT
    await_quiet(*laptops, bea, host)

    # Bea adds a second machine.
    second = ModelServer(CURRENT, tmp_path / "second", processes)
    copy_machine_keys(bea, second)
    second.run(f"join {host.url}")
    second.start()
    second.start_model()
    servers = [host, bea, second]

    # Every server restarts while the laptops are closed, so all anchors have to wait.
    for machine in servers:
        machine.work()
        machine.restart()
    await_quiet(*servers)
    assert "\nalthing_outbox_statements 0\n" in bea.server.ask("/metrics")
    for machine in servers:
        machine.run("backup backup.tar.gz")

    # Bea's rotation invalidates the anchors that wait at her machines.
    bea.run("key new bea-2 --algorithm ML-DSA-44")
    copy_machine_keys(bea, second)
    bea.run("rotate-key bea-2 --as bea")
    for machine in servers:
        wait_until(lambda machine=machine: machine.run("records verify")["anchored"], "the anchor")
    await_quiet(*servers)

    # The host is restored after a clean shutdown, from a backup that lacks the rotation.
    host.work()
    host.end_model()
    host.shut_down()
    (host.home / tour.LEDGER).rename(host.home / "damaged")
    host.run("restore backup.tar.gz --retire-original")
    host.start()
    assert "host stand" not in str(alarms(laptops[0]))
    await_quiet(*laptops, *servers)
    host.start_model()

    # Bea becomes the host, and the former host returns as a replica.
    host.work()
    host.shut_down()
    bea.run(f"host stand --url {bea.url}")
    for laptop in laptops:
        laptop.run(f"host sign {bea.url}")
    wait_until(lambda: f"althing join {bea.url}" in str(alarms(second)), "the advice to join")
    second.run(f"join {bea.url}")
    host.run(f"join {bea.url}")
    host.start()

    for machine in servers:
        machine.work()
    await_quiet(*laptops, *servers)
    for machine, member in ((host, "ada"), (bea, "bea"), (second, "bea")):
        assert machine.run(f"records verify --member {member}")["anchored"] > 0
        machine.run("report --since 2020-01-01 --out report.html")
        machine.work()
    assert len({machine.run("replay")["state_hash"] for machine in servers + laptops}) == 1
