"""What a seed draws: a deployment, the entrances to watch, a few faults and a stop. It does not fix the timing."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from random import Random
from typing import Literal

from layout import DATABASE, HOST, LAYOUTS, Machine

HOUR = 3600
DAY = 24 * HOUR

FRESHNESS_LIMIT = 10
"""In seconds. A replica fetches the host's signature every 5 seconds, so a client can't meet a much shorter limit."""

TOLERANCE = 4
"""The `--tolerance` of the stopped subject's wrappers. It is short, because a killed wrapper's lease outlasts it."""

LONG_TOLERANCE = 12
"""Replaces it under a freshness limit. A wrapper that adds it to the limit overruns the oracle's slack."""

STALLS = ("stall-disk", "stall-syncs")
FILLS = ("fill-disk", "fill-disk-with-records")

EntranceKind = Literal["check", "run", "mcp", "gate", "http", "python", "embedded"]
Wording = Literal[
    "stop",
    "freeze",
    "revoke",
    "freeze-everything",
    "freeze-for-a-day",
    "revoke-the-grant",
    "vote",
]
Route = Literal["stop", "vote", "propose", "submit", "node-vote", "see-through"]
"""What signs the deciding ballot: one of four commands, `Node::vote`, or the Rust guide's `see_through`."""
Prelude = Literal["lift", "last-day", "lifted-stop", "restored-stop"]
"""An earlier incident: a freeze that was lifted while a revocation stayed open, or one that is in its last day.

The other two begin with `althing stop`. The lift leaves its revocation open, and the restoration its freeze.
"""
Screen = Literal["terminal", "page"]
Moment = Literal["start", "before", "midway", "signing", "after"]
"""When a fault comes: before the wrappers start, before the stop, before its last command, or after it.

`signing` is when the last signer has fetched the other votes, and has yet to sign.
"""


@dataclass(frozen=True)
class Entrance:
    kind: EntranceKind
    machine: str
    server: str | None = None
    """The server that it asks. Without one, it reads its machine's ledger."""

    def __str__(self) -> str:
        return f"{self.kind}@{self.machine}"


@dataclass(frozen=True)
class Fault:
    kind: str
    target: str
    moment: Moment = "before"
    other: str | None = None
    """For a cut, the other end of the one link that is cut. Without it, all of the target's links are cut."""
    amount: int = 0
    """The size of a fault that has one. For a clock, it is in seconds, and for a delay in milliseconds."""
    reply: int = 0
    """If given, the fault waits for that reply to the target, counting from 1."""

    def __str__(self) -> str:
        link = f" from {self.other}" if self.other else ""
        amount = f" by {self.amount}" if self.amount else ""
        reply = f" at reply {self.reply}" if self.reply else ""
        return f"{self.kind} {self.target}{link}{amount}{reply} ({self.moment})"

    @property
    def is_cut(self) -> bool:
        return self.kind in ("cut-silently", "cut-with-reset", "cut-with-504")

    @property
    def is_of_clock(self) -> bool:
        return self.kind in ("shift-clock", "stay-quiet", "write-with-fast-clock")


@dataclass(frozen=True)
class Plan:
    seed: int
    deployment: str
    machines: tuple[Machine, ...]
    watched: str
    """The machine with most of the entrances, and with a second model that nobody stops: the bystander."""
    entrances: tuple[Entrance, ...]
    signers: tuple[str, ...]
    """The machines at which members sign, in order: with the embedded node if there is one, or `althing stop`."""
    faults: tuple[Fault, ...] = ()
    subject_kind: Literal["model", "agent"] = "model"
    revokes: bool = True
    limit: Literal["grant", "operator"] | None = None
    """Who has set a freshness limit. An operator sets it on the watched machine."""
    resumes: bool = False
    drains: bool = False
    """Whether the model ignores SIGTERM, which leaves time to look for evidence that comes too early."""
    has_worker: bool = False
    """Whether the model runs in a session of its own, as torchrun's workers do."""
    has_voted: bool = False
    """Whether the signers' embedded nodes vote on something else first. A node that has written is stricter."""
    is_impatient: bool = False
    """Whether embedded nodes wait only two seconds for their database, instead of the default."""
    words: tuple[Wording, ...] = ()
    """If given, each signer types its own command once, in a terminal, instead of repeating a common one."""
    prelude: Prelude | None = None
    latecomer: str | None = None
    """A machine that runs `althing stop` once the stop has passed, while the faults last."""
    uses_tls: bool = False
    route: Route = "stop"
    has_other_version: bool = False
    """Whether only one grant is revoked, and the bystander is another version of the subject."""
    is_plain: bool = False
    """Whether a majority signs, each with `althing stop` and no option."""
    is_said_once: bool = False
    """Whether the model has to end for good before any signer acts a second time."""
    has_urls: bool = True
    """Whether the servers have `--url`, without which members can reach only the host."""
    screen: Screen | None = None
    """If given, each signer after the first follows a suggestion there, instead of typing its own command."""
    choice: int = 0
    """Which suggestion that is, if there are several."""
    follower: str | None = None
    """A machine whose member follows every suggestion after the prelude, and approves each vote that is left over."""

    def signs_on_pages(self, machine: str) -> bool:
        """Whether the machine's server has `--sign-as`."""
        reads_pages = machine == self.follower or (self.screen == "page" and machine in self.signers[1:])
        return reads_pages and self.machine(machine).has_server

    def embeds(self, machine: str) -> bool:
        return Entrance("embedded", machine) in self.entrances

    def is_limited(self, machine: str) -> bool:
        """Whether a freshness limit binds the machine's entrances."""
        return self.limit == "grant" or (self.limit == "operator" and machine == self.watched)

    def tolerance(self, machine: str) -> int:
        return LONG_TOLERANCE if self.is_limited(machine) else TOLERANCE

    def machine(self, name: str) -> Machine:
        return next(machine for machine in self.machines if machine.name == name)

    def has(self, *kinds: str) -> bool:
        return any(fault.kind in kinds for fault in self.faults)

    def voter(self, member: str) -> str:
        """The machine with the member's voting key."""
        return "laptop" if Machine("laptop", member, "replica") in self.machines else member

    @property
    def members(self) -> list[str]:
        return sorted({machine.member for machine in self.machines})

    @property
    def grace(self) -> int:
        return 8 if self.drains else 1

    @property
    def age(self) -> int:
        """How many seconds ago the group was founded, and passed its grants."""
        if self.has("shift-clock"):
            # A clock that is set back to before a grant denies it, which would leave no model to stop.
            return 3 * DAY
        return sum(fault.amount for fault in self.faults if fault.kind == "stay-quiet")

    def simplifications(self) -> Iterator["Plan"]:
        """Plans that each lack one part of this one."""
        for dropped in self.faults:
            yield replace(self, faults=tuple(fault for fault in self.faults if fault != dropped))

        laptops = [machine for machine in self.machines if machine.name == "laptop"]
        for laptop in laptops:
            machines = tuple(machine for machine in self.machines if machine != laptop)
            signers = tuple(laptop.member if signer == laptop.name else signer for signer in self.signers)
            entrances = tuple(entrance for entrance in self.entrances if entrance.machine != laptop.name)
            if all(fault.target != laptop.name for fault in self.faults):
                yield replace(self, machines=machines, signers=signers, entrances=entrances)

        if self.limit:
            yield replace(self, limit=None)
        if self.resumes:
            yield replace(self, resumes=False)
        if self.drains:
            yield replace(self, drains=False)
        if self.has_worker:
            yield replace(self, has_worker=False)
        if self.has_voted:
            yield replace(self, has_voted=False)
        if self.uses_tls:
            yield replace(self, uses_tls=False)

    def __str__(self) -> str:
        laptops = [f"{machine.member} has a laptop" for machine in self.machines if machine.name == "laptop"]
        stop = ", ".join(self.words) or ("stop" if self.is_plain else "revoke" if self.revokes else "freeze")
        details = [
            self.deployment,
            *laptops,
            *([f"prelude: {self.prelude}"] if self.prelude else []),
            *([f"{self.follower} follows every suggestion"] if self.follower else []),
            f"{stop} the {self.subject_kind} at {', '.join(self.signers)}",
            *([f"joined by suggestion {self.choice} of a {self.screen}"] if self.screen else []),
            *(["no --url"] if not self.has_urls else []),
            *([f"decided by {self.route}"] if self.route != "stop" else []),
            *(["one of two versions"] if self.has_other_version else []),
            *([f"then at {self.latecomer}"] if self.latecomer else []),
            f"watch {' '.join(map(str, self.entrances))}",
            *([f"{self.limit}'s limit"] if self.limit else []),
            *(["resumes"] if self.resumes else []),
            *(["drains"] if self.drains else []),
            *(["worker in its own session"] if self.has_worker else []),
            *(["nodes have voted"] if self.has_voted else []),
            *(["impatient nodes"] if self.is_impatient else []),
            *(["TLS"] if self.uses_tls else []),
            f"faults: {', '.join(map(str, self.faults)) or 'none'}",
        ]
        return "; ".join(details)


RETIREMENTS = ("retire-and-return", "retire-and-start-without-keys")

PROCEDURES = ("fail-host-over", "restore", "rotate-key", "replace-key", *RETIREMENTS)
"""Faults that need a working group, so they come before any other. A seed has at most one."""


def draw_in(deployment: str, seed: int, random: Random) -> Plan:
    layout = LAYOUTS[deployment]
    watched = random.choice(layout.watchable)
    members = [machine.member for machine in layout.machines]

    machines = list(dict.fromkeys([*layout.machines, watched]))
    if random.random() < 0.4 and any(machine.has_server for machine in machines):
        # A laptop matters most where it could answer for the watched machine.
        machines.append(Machine("laptop", random.choice([watched.member, watched.member, "b"]), "replica"))

    faults = _draw_faults(random, machines, watched)
    subject_kind: Literal["model", "agent"] = "agent" if random.random() < 0.35 else "model"
    limits: list[Literal["grant", "operator"] | None] = [None, None, None, "grant", "grant", "operator"]
    plan = Plan(
        seed=seed,
        deployment=deployment,
        machines=tuple(machines),
        watched=watched.name,
        entrances=_draw_entrances(random, members, watched, subject_kind),
        signers=(),
        faults=faults,
        subject_kind=subject_kind,
        revokes=random.random() < 0.6,
        limit=random.choice(limits),
        resumes=random.random() < 0.4,
        drains=random.random() < 0.3 or any(fault.kind in RETIREMENTS for fault in faults),
    )

    # A command refreshes its machine's ledger, which would hide a fault, so the watched member mostly does not sign.
    random.shuffle(members)
    if random.random() < 0.6 or plan.has("replace-key"):
        members.sort(key=lambda member: member == watched.member)
    needed = len(members) // (2 if plan.revokes else 3) + 1
    return replace(plan, signers=tuple(plan.voter(member) for member in members[:needed]))


def _draw_entrances(random: Random, members: list[str], watched: Machine, subject_kind: str) -> tuple[Entrance, ...]:
    # The wrapper at b shows how the stop reaches a machine that is mostly healthy.
    remote = watched.upstream if watched.store == "none" else None
    entrances = [Entrance("run", watched.name, remote)]
    if "b" in members and watched.name != "b":
        entrances.append(Entrance("run", "b"))

    # `check` refreshes a replica too, so most machines are left with only their wrappers.
    if random.random() < 0.4:
        entrances.append(Entrance("check", watched.name, remote))
    if subject_kind == "agent":
        entrances.append(Entrance("mcp", watched.name, remote))

    server = watched.name if watched.has_server else remote
    if server:
        entrances.append(Entrance("python", watched.name, server))
        entrances += [Entrance("gate", server, server), Entrance("http", server, server)]
    return tuple(entrances)


def _draw_faults(random: Random, machines: list[Machine], watched: Machine) -> tuple[Fault, ...]:
    count = random.choices([0, 1, 2], [1, 12, 7])[0]
    candidates = list(_candidates(machines, watched))
    faults: list[Fault] = []
    while candidates and len(faults) < count:
        fault = random.choices([fault for fault, _ in candidates], [weight for _, weight in candidates])[0]
        if fault.kind == "replace-key" and not faults:
            # The machines that a replacement can lose sight of are those that miss it.
            return Fault("cut-with-reset", watched.name), fault
        if fault.kind == "crash-at-denial":
            # Only without the host does a stop deny before it is stored.
            return Fault("kill-server", HOST), fault
        faults.append(fault)
        candidates = [(other, weight) for other, weight in candidates if _go_together(fault, other)]

    faults.sort(key=lambda fault: fault.kind not in PROCEDURES)
    for position, fault in enumerate(faults):
        if fault.moment == "before" and fault.kind not in PROCEDURES and random.random() < 0.25:
            faults[position] = replace(fault, moment="midway")
    return tuple(faults)


def _go_together(first: Fault, second: Fault) -> bool:
    if "after" in (first.moment, second.moment) or (first.kind in PROCEDURES and second.kind in PROCEDURES):
        return False
    if "restart-server" in (first.kind, second.kind):
        # A server does not start without its database.
        return first.target != second.target and DATABASE not in (first.target, second.target)
    if first.target == second.target:
        return first.is_cut != second.is_cut and "fail-host-over" not in (first.kind, second.kind)
    return True


def _candidates(machines: list[Machine], watched: Machine) -> Iterator[tuple[Fault, float]]:
    """The possible faults, with their weights. Each strikes the watched machine, or something that it depends on."""
    name = watched.name
    stores = {machine.store for machine in machines}
    servers = {machine.name for machine in machines if machine.has_server}
    source = watched.upstream or (DATABASE if watched.store == "database" else HOST)

    for server in sorted({HOST, name, source} & servers):
        weight = 3 if server == watched.upstream else 1.5
        yield Fault("kill-server", server), weight
        yield Fault("pause-server", server), weight
        yield Fault("restart-server", server), 0.5

    # A silent cut takes most of a minute to notice.
    for kind, weight in (("cut-silently", 0.6), ("cut-with-reset", 1)):
        yield Fault(kind, name), weight
        for other in sorted({HOST, source} - {name, DATABASE}):
            yield Fault(kind, other), 0.7 * weight
        if source != name and not watched.upstream:
            yield Fault(kind, name, other=source), 0.7 * weight

    yield Fault("kill-wrapper", name), 0.4
    yield Fault("pause-wrapper", name), 0.6
    yield Fault("restart-wrapper", name), 0.4
    yield Fault("kill-by-name", name), 0.8

    # Beside a server, it is the server that follows the host, and a client has no directory to share.
    if not watched.has_server and watched.store != "none":
        yield Fault("pause-holding-claim", name), 1
    if not watched.has_server and watched.store == "replica":
        yield Fault("pause-holding-replica-lock", name), 2
        yield Fault("wrapper-without-keys", name, "start"), 6
        yield Fault("wrapper-without-ca-file", name, "start"), 1.5
    if not watched.has_server and watched.store == "database":
        yield Fault("pause-holding-cache-lock", name), 5

    if "database" in stores:
        yield Fault("kill-database", DATABASE), 1.5
        yield Fault("pause-database", DATABASE), 2
        yield Fault("restart-database", DATABASE), 1
        yield Fault("pause-holding-advisory-lock", DATABASE), 2.5
        yield Fault("fail-killed-database-over", DATABASE), 1
        yield Fault("fail-frozen-database-over", DATABASE), 2.5

    if watched.store == "node":
        yield Fault("kill-node", name), 1
        yield Fault("pause-node", name), 3
        # With the watched node, that is one too many for a quorum.
        yield Fault("kill-server", "d"), 1.5
    else:
        yield Fault("rotate-key", watched.member), 1

    if "host" in stores and "b" in servers:
        yield Fault("fail-host-over", HOST), 2
    if watched.has_server and watched.store in ("host", "replica"):
        yield Fault("restore", name), 1.5
        yield Fault("restore", name, "after"), 2.5
    if watched.has_server and watched.store == "replica":
        yield Fault("crash-at-denial", name, "midway"), 4
    if watched.store == "replica":
        yield Fault("replace-key", watched.member), 1.5
    if watched.store == "replica" and name != watched.member:
        for kind in RETIREMENTS:
            yield Fault(kind, name, "start"), 4
