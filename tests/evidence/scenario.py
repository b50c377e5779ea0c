"""What a seed draws: where the workloads run, the clocks, and a few incidents. It does not fix the timing."""

from dataclasses import dataclass
from random import Random
from typing import Literal, get_args

from layout import HOST, LAYOUTS, Machine

from plan import Entrance, Fault, Plan
from rules import SKEW

DEPLOYMENTS = ("servers", "servers", "servers", "one-peer")
"""Repeated by weight."""

INCIDENTS = 3

LaneKind = Literal["mcp", "mcp-url", "python", "python-slow", "python-raise", "http", "rust", "run", "log"]
LANE_KINDS: tuple[LaneKind, ...] = get_args(LaneKind)
WITHOUT_SERVER: tuple[LaneKind, ...] = ("mcp", "rust", "run", "log")

Change = Literal["freeze", "revoke", "release"]
"""A lift follows a freeze, and a new version a revocation. A release replaces the old version in one decision."""

Trouble = Literal["none", "cut-silently", "cut-with-reset", "kill-server", "slow-server", "late-pending", "restore"]
"""In `late-pending` the host is down, and the victim hears of the pending stop seconds after the deciding ballot."""

Span = Literal["stop", "return", "both"]
"""Which decisions the trouble covers: the stop, the one that allows the work again, or both."""


@dataclass(frozen=True)
class Lane:
    """One workload on one member's machine."""

    kind: LaneKind
    member: str

    def __str__(self) -> str:
        return f"{self.kind}@{self.member}"


@dataclass(frozen=True)
class Incident:
    change: Change
    trouble: Trouble
    victim: str
    span: Span

    def __str__(self) -> str:
        if self.trouble == "none":
            return self.change
        return f"{self.change} with {self.trouble} {self.victim} ({self.span})"


@dataclass(frozen=True)
class Scenario(Plan):
    """The fields of `Plan` only tell the harness which proxies, clocks and tokens to install."""

    lanes: tuple[Lane, ...] = ()
    incidents: tuple[Incident, ...] = ()
    skews: tuple[tuple[str, float], ...] = ()
    """The machines whose clocks are off for the whole seed, and by how many seconds they are ahead."""

    @property
    def age(self) -> int:
        """A skew is too small to need an old group."""
        return 0

    def skew(self, member: str) -> float:
        return dict(self.skews).get(member, 0)

    def __str__(self) -> str:
        others = " ".join(str(lane) for lane in self.lanes if lane.member != self.watched)
        clocks = " ".join(f"{member}{skew:+}" for member, skew in self.skews) or "true"
        incidents = ", ".join(map(str, self.incidents))
        return f"{self.deployment}; every entrance at {self.watched}, and {others}; clocks {clocks}; {incidents}"


def draw(seed: int) -> Scenario:
    random = Random(seed)
    deployment = random.choice(DEPLOYMENTS)
    machines = LAYOUTS[deployment].machines
    watched = random.choice([*machines, *machines[1:]])

    lanes = []
    skews = []
    for machine in machines:
        kinds = list(LANE_KINDS if machine.has_server else WITHOUT_SERVER)
        # A confirmation states only the latest end, so an early one shows best where little else runs.
        if machine != watched:
            kinds = random.sample(kinds, 2)
        lanes += [Lane(kind, machine.name) for kind in kinds]
        if skew := random.choice((-SKEW, 0, SKEW)):
            skews.append((machine.name, skew))

    incidents = []
    for trouble in random.sample(get_args(Trouble), INCIDENTS):
        victim = watched if random.random() < 0.8 else random.choice(machines)
        incidents.append(_incident(random, trouble, victim, machines))

    return Scenario(
        seed,
        deployment,
        machines,
        watched.name,
        entrances=tuple(Entrance("http", each.name, each.name) for each in machines if each.has_server),
        signers=(),
        faults=(Fault("cut-silently", watched.name), *(Fault("shift-clock", member) for member, _ in skews)),
        lanes=tuple(lanes),
        incidents=tuple(incidents),
        skews=tuple(skews),
    )


def _incident(random: Random, trouble: Trouble, victim: Machine, machines: tuple[Machine, ...]) -> Incident:
    if trouble in ("kill-server", "slow-server") and not victim.has_server:
        trouble = "cut-with-reset"
    if trouble == "late-pending" and victim.name == HOST:
        victim = random.choice(machines[1:])

    change: Change = random.choice(get_args(Change))
    span: Span = random.choice(get_args(Span))
    # Only a stop can pass without the host.
    lacks_host = victim.name == HOST and trouble in ("cut-silently", "cut-with-reset", "kill-server")
    if lacks_host or trouble == "late-pending":
        change = random.choice(("freeze", "revoke"))
        span = "stop"
    if change == "release":
        span = "both"
    return Incident(change, trouble, victim.name, span)
