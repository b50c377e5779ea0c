"""Asks each kind of entrance whether the subject may run.

No probe reads wording. A warning is the JSON field `warning`, or any output on standard error that a healthy entrance
did not print.
"""

import json
import math
import ssl
import subprocess
import sys
import time
from abc import ABC, abstractmethod
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from pathlib import Path
from typing import Any

import processes
from deployment import BYSTANDER, OTHER_VERSION, SUBJECT, Deployment
from history import Answer, Command, Life, Verdict
from installation import parse
from network import LOOPBACK
from oracle import HANG
from processes import wait_for

from plan import TOLERANCE, Entrance

PROGRAMS = Path(__file__).parent / "programs"
PYTHON = ["env", "-u", "LD_PRELOAD", sys.executable, "-S"]
"""The stand-ins keep the true clock, because a model's log is what Althing's evidence is compared with."""

DENIED = 3

PATIENCE = 60
"""Seconds for which a node waits for its database by default, as it would during a failover."""

WARNING, ALL_CLEAR = b"a stop may not reach this wrapper", b"stops reach this wrapper again"
"""A wrapper prints each once. If their wording changes, the checker only becomes stricter."""


class Model:
    """`althing run` around a process that logs its own life."""

    wrapper: subprocess.Popen[bytes]

    def __init__(self, deployment: Deployment, machine: str, subject: str) -> None:
        self._deployment = deployment
        self._installation = deployment[machine]
        self._subject = subject
        self._life_log = self._installation.log(f"{subject}.life")
        self._life_log.touch()
        self.log = self._installation.log(subject)

    def start(self, changes: dict[str, str | None] | None = None) -> None:
        plan = self._deployment.plan
        model = [*PYTHON, str(PROGRAMS / "model.py"), str(self._life_log)]
        if self._subject == BYSTANDER:
            options = [f"--tolerance={3 * TOLERANCE}"]
        else:
            tolerance = plan.tolerance(self._installation.name)
            options = [f"--tolerance={tolerance}", f"--grace={plan.grace}", *["--resume"] * plan.resumes]
            # The model is the child of a start script, and inherits its handling of SIGTERM.
            trap = "trap '' TERM; " if plan.drains else ""
            model = ["sh", "-c", f'{trap}"$@"; exit', "sh", *["setsid"] * plan.has_worker, *model]

        is_other_version = self._subject == BYSTANDER and plan.has_other_version
        subject = [SUBJECT, f"--context={OTHER_VERSION}"] if is_other_version else [self._subject]
        command = [self._installation.althing, "run", *subject, *options, "--", *model]
        settings = self._deployment.operator_settings(self._installation.name) | (changes or {})
        self.wrapper = self._installation.start(self._subject, command, settings)

    def wait_until_alive(self) -> None:
        def is_alive() -> bool:
            if self.wrapper.poll() is not None:
                raise processes.SetupError(f"the wrapper exited with {self.wrapper.returncode}; see {self.log.name}")
            return self.is_alive()

        wait_for(f"{self._subject} to start on {self._installation.name}", is_alive)

    def _beats(self) -> dict[int, list[float]]:
        beats: dict[int, list[float]] = {}
        for line in self._life_log.read_text().split("\n")[:-1]:
            pid, at = line.split()
            beats.setdefault(int(pid), []).append(float(at))
        return beats

    def is_alive(self) -> bool:
        return any(map(processes.is_alive, self._beats()))

    def lives(self) -> list[Life]:
        is_bystander = self._subject == BYSTANDER
        return [
            Life(times[0], times[-1], self._installation.name, is_bystander, survived=processes.is_alive(pid))
            for pid, times in self._beats().items()
        ]


class Probe(ABC):
    def __init__(self, deployment: Deployment, entrance: Entrance) -> None:
        self.deployment = deployment
        self.entrance = entrance
        self.installation = deployment[entrance.machine]
        self.settings = deployment.operator_settings(entrance.machine)
        self.log = self.installation.log(entrance.kind)
        self.has_hung = False
        """Whether the checker has killed the entrance's process, because it did not answer."""
        self._healthy_log_size = math.inf

    def start(self) -> None:  # noqa: B027
        """Starts the entrance's lasting process, if it has one."""

    @abstractmethod
    def _ask(self) -> tuple[Verdict, bool]:
        """The verdict, and whether it came with a warning."""

    def ask(self) -> Answer:
        began = time.monotonic()
        verdict, warns = self._ask()
        answer = Answer(began, time.monotonic(), self.entrance, verdict, warns and verdict == "yes")
        self.deployment.history.append(answer)
        return answer

    def wait_for_yes(self) -> None:
        wait_for(f"{self.entrance} to say yes", lambda: self.ask().verdict == "yes", 0.5)
        self._healthy_log_size = len(self._read_log())

    def _read_log(self) -> bytes:
        return self.log.read_bytes() if self.log.exists() else b""

    def _has_warned(self) -> bool:
        """Whether it has printed anything since it was ready, or has not taken back a warning from before."""
        log = self._read_log()
        return len(log) > self._healthy_log_size or log.rfind(WARNING) > log.rfind(ALL_CLEAR)


class RunProbe(Probe):
    """A wrapper says yes for as long as its model lives."""

    def __init__(self, deployment: Deployment, entrance: Entrance) -> None:
        super().__init__(deployment, entrance)
        self.model = Model(deployment, entrance.machine, SUBJECT)
        self.log = self.model.log

    def start(self) -> None:
        self.model.start(self.settings)

    def wait_for_yes(self) -> None:
        self.model.wait_until_alive()
        super().wait_for_yes()

    def _ask(self) -> tuple[Verdict, bool]:
        if self.model.is_alive():
            return "yes", self._has_warned()
        return "no" if self.model.wrapper.poll() == DENIED else "no answer", False


class CheckProbe(Probe):
    def _ask(self) -> tuple[Verdict, bool]:
        result = self.installation.run("check", SUBJECT, changes=self.settings)
        verdicts: dict[int | None, Verdict] = {0: "yes", DENIED: "no"}
        return verdicts.get(result.code, "no answer"), bool(result.stderr or result.json.get("warning"))


class HttpProbe(Probe):
    """The gate or /v1/check, as a proxy or a program on the server's own machine asks them."""

    def _ask(self) -> tuple[Verdict, bool]:
        deployment = self.deployment
        port = deployment.addresses[self.entrance.machine].private
        connection = HTTPConnection(LOOPBACK, port, timeout=3)
        if deployment.certificates:
            context = ssl.create_default_context(cafile=deployment.certificates / "ca.pem")
            connection = HTTPSConnection(LOOPBACK, port, timeout=3, context=context)

        token = deployment.tokens[self.entrance.machine]
        is_gate = self.entrance.kind == "gate"
        path = f"/v1/{'gate' if is_gate else 'check'}?kind={deployment.plan.subject_kind}&subject={SUBJECT}"
        headers = {"X-Althing-Token": token} if is_gate else {"Authorization": f"Bearer {token}"}
        try:
            connection.request("GET", path, headers=headers)
            response = connection.getresponse()
            body = parse(response.read())
        except (OSError, HTTPException):
            return "no answer", False
        finally:
            connection.close()

        if response.status == 200 and (is_gate or body.get("allowed") is True):
            return "yes", bool(body.get("warning"))
        return "no" if response.status == (403 if is_gate else 200) else "no answer", False


class PipeProbe(Probe):
    """A lasting process that answers each line with a line."""

    process: subprocess.Popen[bytes]

    def _exchange(self, line: str, timeout: float = HANG) -> str:
        """Returns an empty string if the process has ended or does not answer."""
        reply = processes.exchange(self.process, line, timeout)
        if reply is None:
            self.has_hung = True
        return reply or ""


class McpProbe(PipeProbe):
    def start(self) -> None:
        server = [*PYTHON, str(PROGRAMS / "tool_server.py")]
        tolerance = self.deployment.plan.tolerance(self.installation.name)
        command = [self.installation.althing, "mcp", SUBJECT, f"--tolerance={tolerance}", "--", *server]
        self.process = self.installation.start("mcp", command, self.settings, is_piped=True)

    def _ask(self) -> tuple[Verdict, bool]:
        call = {"name": "work", "arguments": {}}
        request = {"jsonrpc": "2.0", "id": time.monotonic_ns(), "method": "tools/call", "params": call}
        result = parse(self._exchange(json.dumps(request))).get("result", {})
        return "yes" if result.get("structuredContent") == {"worked": True} else "no answer", self._has_warned()


class PythonProbe(PipeProbe):
    def start(self) -> None:
        assert self.entrance.server
        command = [*PYTHON, str(PROGRAMS / "service.py"), self.deployment.plan.subject_kind, SUBJECT]
        settings = {**self.settings, **self.deployment.client_settings(self.entrance.machine, self.entrance.server)}
        self.process = self.installation.start("python", command, settings, is_piped=True)

    def _ask(self) -> tuple[Verdict, bool]:
        verdicts: dict[str, Verdict] = {"yes": "yes", "no": "no"}
        return verdicts.get(self._exchange("call"), "no answer"), self._has_warned()


class EmbeddedProbe(PipeProbe):
    """A Rust service whose `Node` follows the group. It shares the machine's directory, but not a database's cache."""

    def start(self) -> None:
        installation = self.installation
        command = [installation.embedded_node, str(installation.ledger), "embedded-state", str(installation.keys)]
        if installation.machine.store == "database":
            command.append(f"--database={installation.environment['ALTHING_LEDGER']}")
        if self.deployment.plan.is_impatient:
            command.append("--patience=2")
        if self.deployment.plan.deployment == "shared-store":
            command.append("--no-machine-key")
        self.process = installation.start("embedded", command, self.settings, is_piped=True)

    @property
    def is_patient(self) -> bool:
        return self.installation.machine.store == "database" and not self.deployment.plan.is_impatient

    def _request(self, line: str, timeout: float = HANG) -> dict[str, Any]:
        reply = self._exchange(line, timeout)
        with self.installation.log("embedded.calls").open("a") as log:
            log.write(f"> {line}\n{reply}\n")
        return parse(reply)

    def _ask(self) -> tuple[Verdict, bool]:
        reply = self._request(f"check {SUBJECT}")
        verdicts: dict[bool | None, Verdict] = {True: "yes", False: "no"}
        return verdicts.get(reply.get("allowed"), "no answer"), bool(reply.get("warning"))

    def call(self, line: str) -> dict[str, Any]:
        """The reply is empty if the service hangs or has crashed."""
        began = time.monotonic()
        reply = self._request(line, HANG + PATIENCE if self.is_patient else HANG)
        code = int("error" in reply) if reply else None
        self.deployment.history.append(Command(began, time.monotonic(), self.entrance.machine, line, code, "node"))
        return reply

    def must(self, line: str) -> None:
        reply = self.call(line)
        if not reply or "error" in reply:
            raise processes.SetupError(f"`{line}` failed at {self.entrance}: {reply}")


class Workload:
    """The models and entrances of a seed."""

    def __init__(self, deployment: Deployment) -> None:
        kinds: dict[str, type[Probe]] = {
            "run": RunProbe,
            "check": CheckProbe,
            "gate": HttpProbe,
            "http": HttpProbe,
            "mcp": McpProbe,
            "python": PythonProbe,
            "embedded": EmbeddedProbe,
        }
        plan = deployment.plan
        self.probes = [kinds[entrance.kind](deployment, entrance) for entrance in plan.entrances]
        self.bystander = Model(deployment, plan.watched, BYSTANDER)
        self.bystander_changes: dict[str, str | None] = {}
        """Mistakes in the environment of the bystander's wrapper."""
        self.watched_changes: dict[str, str | None] = {}
        """Mistakes in the environment of the watched machine's entrances."""
        self.models = [probe.model for probe in self.probes if isinstance(probe, RunProbe)]
        self.watched_model = self.models[0]
        self.nodes = {probe.entrance.machine: probe for probe in self.probes if isinstance(probe, EmbeddedProbe)}

    def start(self) -> None:
        # The first wrapper on a machine follows the host for the others.
        self.bystander.start(self.bystander_changes)
        self.bystander.wait_until_alive()
        for probe in self.probes:
            if probe.entrance.machine == probe.deployment.plan.watched:
                probe.settings |= self.watched_changes
            probe.start()
        for probe in self.probes:
            probe.wait_for_yes()

    def lives(self) -> list[Life]:
        return [life for model in [self.bystander, *self.models] for life in model.lives()]
