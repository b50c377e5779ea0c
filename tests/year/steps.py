"""The steps of which the table's workloads consist, and the small group on which they are played."""

from abc import ABC, abstractmethod
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

from machines import DAY, HOUR, MINUTE, Group, Json, iso, moment_of
from support.waiting import wait_until
from work import GatedService, Job, NightlyJob, PythonCaller, Token, Work, Wrapper, version

MODEL = "chat"
PRODUCTION = "environment=prod"
LONG = 900
"""Days that outlast every workload."""

W = TypeVar("W", bound=Work)


class Stage:
    """A host with a server, and a second member's laptop. A vote stays open until the laptop has approved."""

    def __init__(self, directory: Path) -> None:
        self.group = Group(directory)
        self.group.machines.remove(self.group.second)
        self.machine = self.group.host
        """Where the work runs."""
        self.token = Token("apps", directory / "apps.token")
        self.grants: dict[int | str, str] = {}
        """The latest proposal for each version of the model, and for each agent."""
        self.delegates: set[str] = set()
        self.vote = ""
        self._works: dict[str, Work] = {}

    def begin(self) -> None:
        self.group.found(LONG)
        # Refusals are counted by calendar day, so the true time of day must not matter.
        self.group.go_to((self.group.now() // DAY + 1) * DAY + 9 * HOUR)
        self.token.store(self.group.host.run("token", "create", self.token.name, "--scope=record"))

    def end(self) -> None:
        for wrapper in self.wrappers():
            wrapper.stop()
        self.group.end()

    def status(self) -> Json:
        return dict(self.machine.run("status"))

    def leases(self) -> list[Json]:
        """Those that are open."""
        return list(self.machine.run("leases")["leases"])

    def wrappers(self) -> list[Wrapper]:
        return [work for work in self._works.values() if isinstance(work, Wrapper)]

    def work(self, kind: type[W], what: int | str) -> W:
        """`what` is a version of the model, or the name of an agent."""
        name = f"{kind.__name__}-{what}"
        if name not in self._works:
            token = self.token if kind in (PythonCaller, GatedService) else None
            subject = what if isinstance(what, str) else MODEL
            new = self._works[name] = kind(self.group, self.machine, subject, token, name)
            if isinstance(what, int):
                new.context, new.files = PRODUCTION, version(MODEL, what)
        work = self._works[name]
        assert isinstance(work, kind)
        return work

    def propose(self, what: int | str, *arguments: str) -> None:
        proposal = self.group.host.run("propose", *arguments, f"--title=Use {what}", "--approve")
        self.vote = self.grants[what] = proposal["proposal_id"]

    def take_turn(self, job: Job, is_refused: bool) -> None:
        """Returns once a refusal is in the records, which a server writes in the background."""
        wait_until(lambda: (job.grant() is None) == is_refused, f"the server's answer to {job}", interval=1)
        began = self.group.now()
        assert job.runs() != is_refused, f"{job} {'ran' if is_refused else 'did not run'}"

        def is_recorded() -> bool:
            return any(moment_of(each["last_at"]) > began - MINUTE for each in self.status()["refused"])

        if is_refused:
            wait_until(is_recorded, f"the record of the refusal of {job}", interval=1)


class Step(ABC):
    @abstractmethod
    def play(self, stage: Stage) -> None: ...


def _terms(number: int, days: int) -> list[str]:
    return [f"--scope={PRODUCTION}", f"--artifact={version(MODEL, number)}", f"--duration={days}d"]


@dataclass(frozen=True)
class Wait(Step):
    days: int = 0
    hours: int = 0

    def play(self, stage: Stage) -> None:
        stage.group.go_to(stage.group.now() + self.days * DAY + self.hours * HOUR)
        # Until its next renewal, such a wrapper was last seen before the jump.
        if any(each.token and each.runs() and not each.obstacle() for each in stage.wrappers()):
            wait_until(lambda: not any(lease["lost"] for lease in stage.leases()), "a renewal", interval=1)


@dataclass(frozen=True)
class Pass(Step):
    """Decides the open vote."""

    def play(self, stage: Stage) -> None:
        stage.group.laptop.vote(stage.vote, "approve")


@dataclass(frozen=True)
class Approve(Step):
    """Proposes a version, and passes the vote."""

    version: int
    days: int = LONG

    def play(self, stage: Stage) -> None:
        stage.propose(self.version, "authorize-model", MODEL, *_terms(self.version, self.days))
        Pass().play(stage)


@dataclass(frozen=True)
class ProposeSwitch(Step):
    version: int
    replaces: int

    def play(self, stage: Stage) -> None:
        replaces = f"--replaces={stage.grants[self.replaces]}"
        stage.propose(self.version, "authorize-model", MODEL, *_terms(self.version, LONG), replaces)


@dataclass(frozen=True)
class ProposeRelease(Step):
    version: int
    keep: list[int]

    def play(self, stage: Stage) -> None:
        keep = [f"--keep={version(MODEL, number)}" for number in self.keep]
        terms = [*_terms(self.version, LONG), *keep, f"--title=Release {self.version}"]
        stage.vote = stage.grants[self.version] = stage.group.release(MODEL, *terms)
        stage.group.host.output("vote", stage.vote, "approve")


@dataclass(frozen=True)
class ProposeAgent(Step):
    """Replaces the agent's grant, if it has one."""

    agent: str
    scope: list[str]

    def play(self, stage: Stage) -> None:
        terms = [f"--scope={pair}" for pair in self.scope] + [f"--duration={LONG}d"]
        if self.agent in stage.grants:
            terms.append(f"--replaces={stage.grants[self.agent]}")
        stage.propose(self.agent, "authorize-agent", self.agent, *terms)


@dataclass(frozen=True)
class Delegate(Step):
    agent: str
    parent: str
    scope: str

    def play(self, stage: Stage) -> None:
        parent = f"--parent={stage.grants[self.parent]}"
        stage.propose(self.agent, "delegation", self.agent, parent, f"--scope={self.scope}")
        stage.delegates.add(self.agent)
        Pass().play(stage)


@dataclass(frozen=True)
class Start(Step):
    """Starts a model under `althing run`. With `token_days`, it asks the server, with a new token."""

    version: int
    token_days: int = 0

    def play(self, stage: Stage) -> None:
        wrapper = stage.work(Wrapper, self.version)
        if self.token_days:
            end = stage.group.now() + self.token_days * DAY
            name = f"pod-{self.token_days}"
            wrapper.token = Token(name, stage.group.directory / "pod.token")
            created = stage.group.host.run("token", "create", name, "--scope=record", f"--expires={iso(end)}")
            wrapper.token.store(created, end)
        wrapper.start()


@dataclass(frozen=True)
class RevokeToken(Step):
    """Ends the alarm about a wrapper's expired token, which would hide whether the wrapper has one of its own."""

    version: int

    def play(self, stage: Stage) -> None:
        token = stage.work(Wrapper, self.version).token
        assert token
        stage.group.host.output("token", "revoke", token.id)


@dataclass(frozen=True)
class Stop(Step):
    """The operator ends a wrapper."""

    version: int

    def play(self, stage: Stage) -> None:
        stage.work(Wrapper, self.version).stop()


@dataclass(frozen=True)
class Dies(Step):
    """Althing ends a wrapper."""

    version: int

    def play(self, stage: Stage) -> None:
        wait_until(stage.work(Wrapper, self.version).has_exited, f"the wrapper of version {self.version} to exit")


@dataclass(frozen=True)
class Run(Step):
    """A short job under `althing run`."""

    version: int
    is_refused: bool = False

    def play(self, stage: Stage) -> None:
        stage.take_turn(stage.work(NightlyJob, self.version), self.is_refused)


@dataclass(frozen=True)
class Call(Step):
    """A Python program calls the model."""

    version: int
    is_refused: bool = False

    def play(self, stage: Stage) -> None:
        stage.take_turn(stage.work(PythonCaller, self.version), self.is_refused)


@dataclass(frozen=True)
class Act(Step):
    """A Python agent uses a tool."""

    agent: str
    context: str
    is_refused: bool = False

    def play(self, stage: Stage) -> None:
        caller = stage.work(PythonCaller, self.agent)
        caller.kind = "delegation" if self.agent in stage.delegates else "agent"
        caller.context = self.context
        stage.take_turn(caller, self.is_refused)


@dataclass(frozen=True)
class Request(Step):
    """A proxy asks the gate."""

    version: int
    is_refused: bool = False

    def play(self, stage: Stage) -> None:
        stage.take_turn(stage.work(GatedService, self.version), self.is_refused)
        if not self.is_refused:
            wait_until(stage.leases, "the gate's lease", interval=0.5)


@dataclass(frozen=True)
class PrunedLate(Step):
    """A process that took the gate's lease for ended during a jump removes it, after the server has stored it again."""

    def play(self, stage: Stage) -> None:
        [lease] = stage.leases()
        [file] = (stage.machine.directory / "ledger" / "leases-v1").glob(f"{lease['id']}*.open")
        file.unlink()
        wait_until(stage.leases, "the gate's lease", interval=0.5)


@dataclass(frozen=True)
class GateRests(Step):
    """The gate's lease ends after a minute of true time, which no jump of the clock shortens."""

    def play(self, stage: Stage) -> None:
        wait_until(lambda: not stage.leases(), "the end of the gate's lease", interval=5)
