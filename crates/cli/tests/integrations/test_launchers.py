"""torchrun and Slurm, whose workers are outside the wrapped command's process group.

Both listen on every interface, so `.ci/integrations` runs these tests in a network namespace that has only loopback.
"""

import os
import shlex
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from conftest import Machine
from support import processes
from support.ports import free_port
from support.program import ALTHING
from support.waiting import wait_until

Start = Callable[..., subprocess.Popen[bytes]]

WRAPPER = [str(ALTHING), "run", "triage", "--grace", "1", "--"]

SLURM_CONF = """
ClusterName=test
SlurmctldHost={host}(127.0.0.1)
SlurmctldPort={controller_port}
SlurmdPort={node_port}
SlurmUser=root
AuthInfo=socket={folder}/munge.socket
StateSaveLocation={folder}/state
SlurmdSpoolDir={folder}/spool
SlurmctldPidFile={folder}/slurmctld.pid
SlurmdPidFile={folder}/slurmd.pid
MailProg=/bin/true
MpiDefault=none
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
SelectType=select/cons_tres
SchedulerParameters=batch_sched_delay=0
SlurmdParameters=config_overrides
NodeName={host} NodeAddr=127.0.0.1 CPUs=8
PartitionName=test Nodes=ALL Default=YES
"""


def state_of(pid: int) -> str | None:
    """The state as `ps` shows it, or None once the process has ended."""
    try:
        state = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except (FileNotFoundError, ProcessLookupError):
        return None
    return None if state in "ZX" else state


class Workers:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.script = [str(Path(__file__).with_name("worker.py")), str(folder)]
        self.command = [sys.executable, *self.script]

    def started(self) -> list[int]:
        return [int(file.stem) for file in self.folder.glob("*.pid")]

    def running(self) -> list[int]:
        return [pid for pid in self.started() if state_of(pid)]

    def suspended(self) -> list[int]:
        return [pid for pid in self.started() if state_of(pid) == "T"]

    def wait_for(self, count: int, launcher: subprocess.Popen[bytes] | None = None) -> None:
        wait_until(lambda: len(self.running()) == count, f"{count} running workers", process=launcher)


@pytest.fixture(scope="module", autouse=True)
def only_loopback() -> None:
    assert [name for _, name in socket.if_nameindex()] == ["lo"], "run this with .ci/integrations"


@pytest.fixture
def workers(clinic: Machine, tmp_path: Path) -> Iterator[Workers]:
    clinic.propose("authorize-model", "triage")
    workers = Workers(tmp_path / "workers")
    workers.folder.mkdir()
    yield workers
    # After a failure, launchers may be left too.
    for pid in processes.process_ids(workers.folder):
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


@pytest.fixture
def slurm(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """A cluster of one node, which Slurm's commands find through the environment."""
    # The path of a socket can't be as long as those of pytest's folders.
    with TemporaryDirectory() as name:
        folder = Path(name)
        host = socket.gethostname().partition(".")[0]
        conf = SLURM_CONF.format(host=host, folder=folder, controller_port=free_port(), node_port=free_port())
        (folder / "slurm.conf").write_text(conf)
        monkeypatch.setenv("SLURM_CONF", str(folder / "slurm.conf"))
        processes.run("mungekey", "--create", "--keyfile", folder / "munge.key")
        files = [f"--{kind}-file={folder}/munge.{kind}" for kind in ("key", "pid", "seed")]

        with processes.background("munged", "--foreground", "--force", f"--socket={folder}/munge.socket", *files):
            wait_until((folder / "munge.socket").exists, "munge's socket")
            with processes.background("slurmctld", "-D"), processes.background("slurmd", "-D") as node:
                wait_until(lambda: "idle" in processes.attempt("sinfo").stdout, "an idle node", process=node)
                yield
                processes.run("scancel", "--partition", "test")
                wait_until(lambda: not jobs(), "the end of all jobs")


def jobs() -> list[str]:
    return processes.run("squeue", "--noheader", "--format", "%i").split()


def submit(clinic: Machine, workers: Workers, *command: str) -> str:
    """Submits a job whose script becomes the command. Returns the job's id."""
    options = ["--parsable", "--chdir", workers.folder, "--wrap", f"exec {shlex.join(command)}"]
    return processes.run("sbatch", *options, env=clinic.env).strip()


def stop(clinic: Machine, workers: Workers) -> str:
    """Revokes the model, and returns the member's outcome. No worker may be left once the stop is confirmed."""

    def confirmed() -> str | None:
        outcome = clinic.run("status")["confirmations"][0]["members"][0]["outcome"]
        return outcome if outcome in ("stopped", "nothing-running") else None

    clinic.propose("revoke-model", "triage")
    outcome = wait_until(confirmed, "the confirmation")
    assert workers.running() == []
    return outcome


@pytest.fixture
def torchrun(clinic: Machine, workers: Workers, start: Start) -> subprocess.Popen[bytes]:
    """The wrapper of two workers that ignore SIGTERM."""
    options = ["--nproc-per-node", 2, "--master-addr", "127.0.0.1", "--master-port", free_port()]
    command = ["torchrun", *options, *workers.script, "--ignore-sigterm"]
    # As in a terminal. The kernel would not suspend a process group that has no parent in its session.
    wrapper = start(*WRAPPER, *command, env=clinic.env, process_group=0)
    workers.wait_for(2, wrapper)
    assert all(os.getsid(pid) == pid for pid in workers.running())
    return wrapper


def test_a_stop_ends_the_workers_of_torchrun(
    clinic: Machine, workers: Workers, torchrun: subprocess.Popen[bytes]
) -> None:
    assert stop(clinic, workers) == "stopped"
    assert torchrun.wait(120) == 3


def test_the_workers_of_torchrun_end_if_the_wrapper_is_killed(
    clinic: Machine, workers: Workers, torchrun: subprocess.Popen[bytes]
) -> None:
    torchrun.kill()
    workers.wait_for(0)
    stop(clinic, workers)


def test_ctrl_z_suspends_the_workers_of_torchrun_until_the_wrapper_continues(
    clinic: Machine, workers: Workers, torchrun: subprocess.Popen[bytes]
) -> None:
    torchrun.send_signal(signal.SIGTSTP)
    wait_until(lambda: state_of(torchrun.pid) == "T", "the wrapper's suspension")
    wait_until(lambda: len(workers.suspended()) == 2, "the workers' suspension")

    torchrun.send_signal(signal.SIGCONT)
    wait_until(lambda: not workers.suspended(), "the workers to continue")
    assert len(workers.running()) == 2
    assert stop(clinic, workers) == "stopped"


@pytest.mark.usefixtures("slurm")
@pytest.mark.parametrize("options", [[], ["--wait"]], ids=["detached", "waiting"])
def test_sbatch_is_refused_before_it_submits_a_job(clinic: Machine, workers: Workers, options: list[str]) -> None:
    earlier = int(submit(clinic, workers, "true"))
    job = ["--chdir", workers.folder, "--wrap", "true"]
    refusal = clinic.run("run", "triage", "--", "sbatch", *options, *job, code=2)
    assert refusal["error"]["code"] == "run.client"
    assert int(submit(clinic, workers, "true")) == earlier + 1


@pytest.mark.usefixtures("slurm")
@pytest.mark.parametrize("step", [[], ["srun"]], ids=["directly", "as a step"])
def test_a_wrapper_inside_a_job_is_stopped(clinic: Machine, workers: Workers, step: list[str]) -> None:
    job = submit(clinic, workers, *step, *WRAPPER, *workers.command, "--ignore-sigterm")
    workers.wait_for(1)
    assert stop(clinic, workers) == "stopped"
    wait_until(lambda: job not in jobs(), "the end of the job")
    assert "ExitCode=3:0" in processes.run("scontrol", "show", "job", job).split()


@pytest.mark.usefixtures("slurm")
@pytest.mark.parametrize("options", [[], ["--ignore-sigterm"]], ids=["obedient", "stubborn"])
def test_a_stop_ends_the_task_of_srun(clinic: Machine, workers: Workers, start: Start, options: list[str]) -> None:
    wrapper = start(*WRAPPER, "srun", *workers.command, *options, env=clinic.env)
    workers.wait_for(1, wrapper)
    assert stop(clinic, workers) == "stopped"
    assert wrapper.wait(120) == 3


@pytest.mark.usefixtures("slurm")
def test_the_task_of_srun_ends_if_the_wrapper_is_killed(clinic: Machine, workers: Workers, start: Start) -> None:
    wrapper = start(*WRAPPER, "srun", *workers.command, "--ignore-sigterm", env=clinic.env)
    workers.wait_for(1, wrapper)
    wrapper.kill()
    workers.wait_for(0)
    stop(clinic, workers)


@pytest.mark.usefixtures("slurm")
def test_the_watchdog_survives_a_signal_from_scancel(clinic: Machine, workers: Workers) -> None:
    # The task outlives the wrapper, because Slurm would otherwise end the worker in the watchdog's place.
    task = f"trap '' USR1; env --default-signal {shlex.join([*WRAPPER, *workers.command])} & echo $! >wrapper; sleep 1d"
    job = submit(clinic, workers, "srun", "sh", "-c", task)
    workers.wait_for(1)
    processes.run("scancel", "--signal", "USR1", job)
    wait_until((workers.folder / "checkpoint").exists, "the worker's checkpoint")
    assert len(workers.running()) == 1

    os.kill(int((workers.folder / "wrapper").read_text()), signal.SIGKILL)
    workers.wait_for(0)
    assert job in jobs()
    stop(clinic, workers)
