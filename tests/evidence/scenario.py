"""What a seed draws: where the workloads run, the clocks, and a few incidents. It does not fix the timing."""

from dataclasses import dataclass
from random import Random
from typing import Literal, get_args

from layout import HOST, LAYOUTS, Machine
from violation import SKEW

from plan import Entrance, Fault, Plan

DEPLOYMENTS = ("servers", "servers", "servers", "one-peer")
"""Repeated by weight."""

POSTGRESQL = 1_000_000
"""From this seed on, the host's ledger is in PostgreSQL."""

TROUBLES = 2
"""How many incidents have a random change and trouble."""

WRONG_CLOCK = 180
"""The seconds by which one clock is off at the last stop. That is beyond what Althing assumes without measuring."""

LaneKind = Literal["mcp", "mcp-url", "python", "python-slow", "python-raise", "http", "rust", "run", "log"]
LANE_KINDS: tuple[LaneKind, ...] = get_args(LaneKind)
WITHOUT_SERVER: tuple[LaneKind, ...] = ("mcp", "rust", "run", "log")

Change = Literal["freeze", "freeze-everything", "revoke", "release"]
"""A lift follows a freeze, and a new version a revocation. A release replaces the old version in one decision."""

Trouble = Literal["none", "cut-silently", "cut-with-reset", "kill-server", "slow-server", "late-pending", "restore"]
"""In `late-pending` the host is down, and the victim hears of the pending stop seconds after the deciding ballot."""

Span = Literal["stop", "return", "both"]
"""Which decisions the trouble covers: the stop, the one that allows the work again, or both."""

OverrunEnd = Literal["heard", "killed", "lifted"]
"""The wrapper hears of the revocation, or is killed before that, or the stop is a freeze that the cut outlasts."""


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
    is_repeated: bool = False
    """Whether a second freeze follows soon after the lift, under the same trouble."""

    def __str__(self) -> str:
        change = f"{self.change} twice" if self.is_repeated else self.change
        if self.trouble == "none":
            return change
        return f"{change} with {self.trouble} {self.victim} ({self.span})"


@dataclass(frozen=True)
class Blocks:
    """A member blocks and unblocks its work several times, while that is called as fast as possible."""

    member: str

    def __str__(self) -> str:
        return f"blocks at {self.member}"


@dataclass(frozen=True)
class Services:
    """Where the lasting processes run, and what becomes of the one that outlives its stop."""

    cut_off: str
    end: OverrunEnd
    handed_over: str
    staying: str
    uses_url: bool
    """Whether the staying process asks its server, instead of reading the ledger."""
    midnight: int
    """The seconds after which the month ends."""

    def __str__(self) -> str:
        return (
            f"an overrun at {self.cut_off} ({self.end}), a hand-over at {self.handed_over}, pruning at {self.staying}"
        )


@dataclass(frozen=True)
class LastStop:
    """One member's clock is off by minutes. Another has only a log, which goes on, and the host's log ends in time."""

    skewed: str
    ahead: int
    logging: str

    def __str__(self) -> str:
        return f"at last {self.skewed}{self.ahead:+} and a log at {self.logging}"


@dataclass(frozen=True, kw_only=True)
class Scenario(Plan):
    """The fields of `Plan` only tell the harness which proxies, clocks and tokens to install."""

    lanes: tuple[Lane, ...]
    incidents: tuple[Incident | Blocks, ...]
    skews: tuple[tuple[str, float], ...]
    """The machines whose clocks are off for the whole seed, and by how many seconds they are ahead."""
    worker: str
    """The member at which calls end badly."""
    services: Services
    last_stop: LastStop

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
        lanes = f"every entrance at {self.watched}, and {others}"
        later = f"a worker at {self.worker}; {self.services}; {self.last_stop}"
        return f"{self.deployment}; {lanes}; clocks {clocks}; {incidents}; {later}"


def draw(seed: int) -> Scenario:
    random = Random(seed)
    deployment = "host-database" if seed >= POSTGRESQL else random.choice(DEPLOYMENTS)
    machines = LAYOUTS[deployment].machines
    # Only the host reads the database.
    watched = random.choice([*machines, machines[0]] if seed >= POSTGRESQL else [*machines, *machines[1:]])
    quick = random.choice([machine for machine in machines[1:] if machine != watched])

    lanes = []
    skews = []
    for machine in machines:
        kinds = _possible_lanes(machine)
        skew = random.choice((-SKEW, 0, SKEW))
        # A confirmation states only the latest end, so an early one shows best where little else runs.
        if machine == quick:
            kinds = ["python", random.choice(("python-raise", "http"))] if machine.has_server else ["rust"]
            skew = random.choice((-SKEW, SKEW))
        elif machine != watched:
            kinds = random.sample(kinds, 2)
        lanes += [Lane(kind, machine.name) for kind in kinds]
        if skew:
            skews.append((machine.name, skew))

    incidents: list[Incident | Blocks] = [
        _cut_beyond_lift(random, quick),
        Blocks((watched if watched.has_server else quick).name),
    ]
    for trouble in random.sample(get_args(Trouble), TROUBLES):
        victim = watched if random.random() < 0.8 else random.choice(machines)
        incidents.append(_incident(random, trouble, victim, machines))
    random.shuffle(incidents)

    return Scenario(
        seed,
        deployment,
        machines,
        watched.name,
        entrances=tuple(Entrance("http", each.name, each.name) for each in machines if each.has_server),
        signers=(),
        faults=(Fault("cut-silently", watched.name), *(Fault("shift-clock", each.name) for each in machines)),
        lanes=tuple(lanes),
        incidents=tuple(incidents),
        skews=tuple(skews),
        worker=random.choice([each.name for each in machines if each.has_server and each.store != "database"]),
        services=_services(random, machines),
        last_stop=_last_stop(seed, random, machines),
    )


def _possible_lanes(machine: Machine) -> list[LaneKind]:
    kinds = list(LANE_KINDS if machine.has_server else WITHOUT_SERVER)
    if machine.store == "database":
        # The Rust service opens a directory.
        kinds.remove("rust")
    return kinds


def _services(random: Random, machines: tuple[Machine, ...]) -> Services:
    staying = random.choice(machines)
    return Services(
        cut_off=random.choice(machines[1:]).name,
        end=random.choice(get_args(OverrunEnd)),
        handed_over=random.choice(machines).name,
        staying=staying.name,
        uses_url=staying.has_server and random.random() < 0.5,
        midnight=random.randint(6, 20),
    )


def _last_stop(seed: int, random: Random, machines: tuple[Machine, ...]) -> LastStop:
    # Any four seeds in a row have both directions.
    ahead = WRONG_CLOCK if seed % 4 < 2 else -WRONG_CLOCK
    skewed, logging = random.sample(machines[1:], 2)
    return LastStop(skewed.name, ahead, logging.name)


def _cut_beyond_lift(random: Random, victim: Machine) -> Incident:
    """The victim hears of the freeze only when it is over, and has nothing but records to show what ran meanwhile."""
    change: Change = random.choice(("freeze", "freeze-everything"))
    trouble: Trouble = random.choice(("cut-silently", "cut-with-reset"))
    return Incident(change, trouble, victim.name, "both", is_repeated=random.random() < 0.5)


def _incident(random: Random, trouble: Trouble, victim: Machine, machines: tuple[Machine, ...]) -> Incident:
    if trouble in ("kill-server", "slow-server") and not victim.has_server:
        trouble = "cut-with-reset"
    if (trouble == "late-pending" and victim.name == HOST) or (trouble == "restore" and victim.store == "database"):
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
