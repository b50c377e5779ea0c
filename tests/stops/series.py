"""What a seed's number means. New entrances and faults get a new series, so that earlier seeds keep their plans."""

from collections.abc import Callable
from dataclasses import replace
from random import Random

from layout import DATABASE, HOST, LAYOUTS, Machine

from plan import DAY, HOUR, STALLS, Entrance, Fault, Moment, Plan, Prelude, Route, Screen, Wording, draw_in

SERIES_LENGTH = 1_000_000

Theme = Callable[[Random, Plan], Plan]
"""Varies a plan that has only the faults of processes and links."""


def _plain(random: Random, plan: Plan) -> Plan:
    return plan


def _embed(random: Random, plan: Plan, chance: float) -> Plan:
    """Gives the watched machine and each signer an embedded node, with that chance."""
    names = [name for name in dict.fromkeys([plan.watched, *plan.signers]) if plan.machine(name).store != "none"]
    nodes = [Entrance("embedded", name) for name in names if random.random() < chance]
    plan = replace(plan, entrances=(*plan.entrances, *nodes))
    # With a clock that is wrong from the start, a node may sign nothing but a stop.
    can_vote = any(map(plan.embeds, plan.signers)) and all(fault.moment != "start" for fault in plan.faults)
    has_voted = can_vote and random.random() < 0.7
    uses_database = any(plan.machine(node.machine).store == "database" for node in nodes)
    return replace(plan, has_voted=has_voted, is_impatient=uses_database and random.random() < 0.7)


def _nodes(random: Random, plan: Plan) -> Plan:
    # The faults at the start are mistakes in a wrapper's settings, which a node beside it would make up for.
    faults = tuple(fault for fault in plan.faults if fault.moment != "start")
    return _embed(random, replace(plan, faults=faults), 0.8)


def _outage(random: Random, plan: Plan) -> Plan:
    """Nodes sign, and the last one has lost the database."""
    faults = [
        Fault("kill-database", DATABASE),
        Fault("pause-database", DATABASE),
        Fault("cut-with-reset", plan.signers[-1]),
        Fault("cut-silently", plan.signers[-1]),
    ]
    moment: Moment = "midway" if random.random() < 0.8 else "before"
    return _embed(random, replace(plan, faults=(replace(random.choice(faults), moment=moment),)), 1)


def _wrong_clock(random: Random, plan: Plan) -> Plan:
    target = random.choice([plan.watched, plan.watched, plan.signers[-1], HOST])
    offsets = [-2 * DAY, -HOUR, -90, 30]
    # A stop that is dated ahead waits for its date, and a seed can't wait for long.
    if target not in plan.signers:
        offsets += [90, HOUR, 2 * DAY]
    moments: list[Moment] = ["start", "before", "midway"]
    fault = Fault("shift-clock", target, random.choice(moments), amount=random.choice(offsets))

    # A wrong clock may use up a freshness limit, which would end the bystander or keep the model from starting.
    if plan.limit != "grant" or fault.moment == "start":
        return _embed(random, replace(plan, faults=(fault,), limit=None), 0.4)
    # It must not extend the limit of a machine that is cut off.
    return _embed(random, replace(plan, faults=(Fault("cut-with-reset", plan.watched), fault)), 0.4)


def _long_silence(random: Random, plan: Plan) -> Plan:
    fault = Fault("stay-quiet", HOST, "start", amount=random.choice([100, 300]) * DAY)
    return _embed(random, replace(plan, faults=(fault,), limit=None), 0.4)


def _future_entry(random: Random, plan: Plan) -> Plan:
    fault = Fault("write-with-fast-clock", HOST, amount=random.choice([HOUR, 2 * DAY, 5 * DAY]))
    return _embed(random, replace(plan, faults=(fault,), limit=None), 0.4)


def _with_disk_fault(random: Random, plan: Plan, kind: str, target: str, members: list[str]) -> Plan:
    """The first of `members` sign. There is no freshness limit, which would end the model whatever the disk does."""
    signers = tuple(plan.voter(member) for member in members[: len(plan.signers)])
    fault = Fault(kind, target, "midway" if random.random() < 0.3 else "before")
    return _embed(random, replace(plan, faults=(fault,), signers=signers, limit=None), 0.3)


def _failed_disk(random: Random, plan: Plan, kind: str) -> Plan:
    """Signing needs a disk, so the other members sign."""
    watched = plan.machine(plan.watched)
    targets = [watched.upstream or HOST]
    if watched.store != "none":
        targets += [watched.name] * 2
    target = random.choice(targets)
    others = [member for member in plan.members if member != plan.machine(target).member]
    random.shuffle(others)
    return _with_disk_fault(random, plan, kind, target, others)


def _stalled_disk(random: Random, plan: Plan) -> Plan:
    return _failed_disk(random, plan, random.choice(STALLS))


def _full_disk(random: Random, plan: Plan) -> Plan:
    return _failed_disk(random, plan, "fill-disk")


def _many_records(random: Random, plan: Plan) -> Plan:
    """The member whose records have filled its disk is among the signers."""
    target = random.choice([HOST, plan.machine(plan.watched).member])
    members = sorted(plan.members, key=lambda member: member != target)
    return _with_disk_fault(random, plan, "fill-disk-with-records", target, members)


def _typed_once(random: Random, plan: Plan, words: list[Wording]) -> Plan:
    """A bare majority signs, and each member chooses its words by itself."""
    members = random.sample(plan.members, len(plan.members) // 2 + 1)
    chosen = tuple(random.choice(words) for _ in members)
    return replace(plan, signers=tuple(map(plan.voter, members)), words=chosen, faults=(), limit=None)


_STOP_COMMANDS: list[Wording] = ["freeze", "freeze", "revoke", "revoke", "freeze-everything"]


def _own_words(random: Random, plan: Plan) -> Plan:
    return _typed_once(random, plan, [*_STOP_COMMANDS, "freeze-for-a-day", "revoke-the-grant"])


def _own_words_apart(random: Random, plan: Plan) -> Plan:
    """The signers may not see each other's votes. Only `stop` waits for the ledger, so they all use that."""
    plan = _typed_once(random, plan, _STOP_COMMANDS)
    faults = [Fault("kill-server", HOST), Fault("cut-with-reset", random.choice(plan.signers))]
    if plan.machine(HOST).store == "database":
        faults.append(Fault("kill-database", DATABASE))
    return replace(plan, faults=(random.choice(faults),))


def _own_words_with_fast_clock(random: Random, plan: Plan) -> Plan:
    """The first vote is dated too far ahead to be joined, but enters the ledger before the seed's time is up."""
    plan = replace(_typed_once(random, plan, _STOP_COMMANDS), signers=(plan.voter("b"), plan.voter("c")))
    return replace(plan, faults=(Fault("shift-clock", plan.signers[0], amount=80),))


def _after_lift(random: Random, plan: Plan) -> Plan:
    """The revocation that is left over must neither take the members' approvals nor stand in their way."""
    return replace(_own_words(random, plan), prelude="lift")


def _leftover_by_id(random: Random, plan: Plan) -> Plan:
    """Only the host's member has approved the leftover, so one of the others tries to complete it."""
    plan = replace(_typed_once(random, plan, ["stop"]), prelude="lift")
    return _with_follower(random, plan, random.choice(["b", "c"]))


def _with_follower(random: Random, plan: Plan, member: str) -> Plan:
    """The follower ends with a fresh stop, so it signs first. Either of the other members may then decide."""
    other = random.choice([other for other in plan.members if other != member])
    return replace(plan, follower=plan.voter(member), signers=(plan.voter(member), plan.voter(other)))


def _on_last_day(random: Random, plan: Plan) -> Plan:
    """The stop has to outlast the freeze, so nobody asks for only a day."""
    return replace(_typed_once(random, plan, [*_STOP_COMMANDS, "revoke-the-grant"]), prelude="last-day")


def _slow_host(random: Random, plan: Plan) -> Plan:
    """The host answers within a command's timeouts, but a sync takes longer than a stop waits for a hung host."""
    moment: Moment = "midway" if random.random() < 0.3 else "before"
    fault = Fault("slow-server", HOST, moment, amount=random.choice([600, 900, 1200]))
    return replace(plan, faults=(fault,), limit=None)


def _unseen_grant(random: Random, plan: Plan) -> Plan:
    """A grant passes just before a laptop signs. With a slow clock, only the ledger can date its ballot after that."""
    (slow,) = _slow_host(random, plan).faults
    decides = random.random() < 0.7
    signers = ("c", "laptop") if decides else ("laptop", "c")
    moment: Moment = "midway" if decides else "before"
    faults = [replace(slow, moment=moment), Fault("grant-unseen", HOST, moment)]
    if random.random() < 0.5:
        faults.append(Fault("shift-clock", "laptop", amount=-30))
    machines = (*(each for each in plan.machines if each.name != "laptop"), Machine("laptop", "b", "replica"))
    return replace(plan, machines=machines, signers=signers, faults=tuple(faults), revokes=True, limit=None)


def _own_words_with_slow_host(random: Random, plan: Plan) -> Plan:
    """A ballot that decides nothing does not wait for the host, and the offers still have to add up."""
    return replace(_own_words(random, plan), faults=_slow_host(random, plan).faults)


def _from_laptops(random: Random, plan: Plan) -> Plan:
    """Only machines with a server run models, so nothing on c's laptop outlives its command. Mostly, c decides."""
    entrances = tuple(entrance for entrance in plan.entrances if plan.machine(entrance.machine).has_server)
    signers = (plan.voter(random.choice(["b", "b", HOST])), "c")
    return replace(plan, entrances=entrances, signers=signers, faults=(), limit=None, uses_tls=random.random() < 0.8)


def _distant_servers(random: Random, plan: Plan) -> Plan:
    servers = [machine.name for machine in plan.machines if machine.has_server]
    faults = tuple(Fault("slow-server", server, amount=300) for server in servers)
    return replace(_from_laptops(random, plan), faults=faults)


def _crawling_host(random: Random, plan: Plan) -> Plan:
    """Each reply takes longer than a stop waits for a host while it could still choose a peer."""
    moment: Moment = "midway" if random.random() < 0.5 else "before"
    fault = Fault("slow-server", HOST, moment, amount=random.choice([2000, 3000]))
    # The proxy would take each step of a handshake for a reply.
    return replace(_from_laptops(random, plan), faults=(fault,), uses_tls=False)


def _at_one_reply(random: Random, plan: Plan, kind: str, amount: int = 0) -> Plan:
    """The fault strikes one step of c's command. The servers are distant, or even the shortest retry would succeed."""
    plan = _distant_servers(random, plan)
    moments: list[Moment] = ["before", "midway", "midway", "signing"]
    moment = random.choice(moments)
    reply = random.randint(1, 3 if moment == "signing" else 8)
    if moment == "before":
        # A ballot that decides nothing has to arrive too.
        plan = replace(plan, signers=plan.signers[::-1])
    return replace(plan, faults=(*plan.faults, Fault(kind, "c", moment, amount=amount, reply=reply)))


def _held_reply(random: Random, plan: Plan) -> Plan:
    return _at_one_reply(random, plan, "hold-reply", amount=random.choice([2200, 5000]))


def _lost_reply(random: Random, plan: Plan) -> Plan:
    return _at_one_reply(random, plan, "lose-reply")


def _cut_at_a_reply(random: Random, plan: Plan) -> Plan:
    return _at_one_reply(random, plan, "cut-with-reset")


def _cut_before_signing(random: Random, plan: Plan) -> Plan:
    plan = _from_laptops(random, plan)
    if random.random() < 0.3:
        # A wrapper can't be relied on to send the ballot, because the stop ends it.
        plan = replace(plan, entrances=(*plan.entrances, Entrance("run", "c")))
    kind = random.choice(["cut-with-reset", "cut-with-reset", "cut-silently"])
    return replace(plan, faults=(Fault(kind, "c", "signing"),))


def _at_the_only_peer(random: Random, plan: Plan) -> Plan:
    """The host is dead. The peer's member signs first, on the peer, and repeats the command once c has decided."""
    plan = _from_laptops(random, plan)
    faults = (Fault("kill-server", HOST),)
    return replace(plan, machines=LAYOUTS[plan.deployment].machines, signers=("b", "c"), latecomer="b", faults=faults)


def _after_the_record(random: Random, plan: Plan) -> Plan:
    """The host records the stop and dies, and then the third member says stop too."""
    plan = _from_laptops(random, plan)
    # `Reach` takes the host for dead throughout, so it would expect too much of those who ask the host's server.
    entrances = tuple(entrance for entrance in plan.entrances if entrance.server != HOST)
    signers = (plan.voter(HOST), plan.voter("b"))
    faults = (Fault("kill-server", HOST, "after"),)
    return replace(plan, entrances=entrances, signers=signers, latecomer="c", faults=faults)


def _in_terminals(theme: Theme) -> Theme:
    """Each signer types the command once, instead of repeating it in a script."""

    def typed(random: Random, plan: Plan) -> Plan:
        plan = theme(random, plan)
        wording: Wording = "revoke" if plan.revokes else "freeze"
        return replace(plan, words=(wording,) * len(plan.signers))

    return typed


def _deciding_under(theme: Theme, random: Random, plan: Plan) -> Plan:
    """The vote is open before any fault strikes, and c decides it. Half of the revocations are of one version."""
    plan = theme(random, plan)
    faults = tuple(replace(fault, moment="midway") if fault.moment == "before" else fault for fault in plan.faults)
    signers = tuple(sorted(plan.signers, key=lambda signer: signer == "c"))
    return replace(plan, faults=faults, signers=signers, has_other_version=plan.revokes and random.random() < 0.5)


def _decided_by(route: Route, theme: Theme) -> Theme:
    def decided(random: Random, plan: Plan) -> Plan:
        plan = replace(_deciding_under(theme, random, plan), route=route)
        # `Node::stop` revokes every version.
        return replace(plan, has_other_version=False) if route == "see-through" else plan

    return decided


def _voted_in_a_terminal(theme: Theme) -> Theme:
    def voted(random: Random, plan: Plan) -> Plan:
        plan = _deciding_under(theme, random, plan)
        proposal: Wording = "revoke-the-grant" if plan.revokes else "freeze-for-a-day"
        deciding: list[Wording] = ["vote", "vote", proposal]
        return replace(plan, words=(proposal, random.choice(deciding)))

    return voted


def _behind_a_balancer(random: Random, plan: Plan) -> Plan:
    """The host is down, and its address answers 504 slowly. The proxy can't speak TLS."""
    fault = Fault("cut-with-504", HOST, "midway", amount=random.choice([1000, 3000]))
    return replace(_from_laptops(random, plan), faults=(fault,), uses_tls=False)


_POOR_LINKS: list[tuple[str, Theme]] = [
    (deployment, theme)
    for deployment in ("one-host", "one-peer")
    for theme in (_cut_before_signing, _crawling_host, _held_reply, _lost_reply, _cut_at_a_reply, _distant_servers)
]

_OTHER_ROUTES: list[Route] = ["vote", "see-through", "propose", "node-vote", "submit"]

_DELIVERIES: list[tuple[str, Theme]] = [
    *_POOR_LINKS,
    ("one-peer", _at_the_only_peer),
    ("one-peer", _after_the_record),
]


def _plain_stop(random: Random, plan: Plan) -> Plan:
    """A bare majority gives no option, in scripts or in terminals, and perhaps without the host."""
    members = plan.members[1:] + plan.members[:1]
    signers = tuple(plan.voter(member) for member in members[: len(members) // 2 + 1])
    faults = random.choice([(), (Fault("kill-server", HOST),), (Fault("kill-server", HOST, "midway"),)])
    wording: Wording = "stop"
    words = (wording,) * len(signers) if random.random() < 0.5 else ()
    return replace(plan, signers=signers, faults=faults, words=words, revokes=True, is_plain=True, limit=None)


def _said_once(plan: Plan, *faults: Fault) -> Plan:
    """A bare majority without the host's member gives no option, in scripts on the members' main machines."""
    machines = tuple(machine for machine in plan.machines if machine.name != "laptop")
    signers = tuple(plan.members[1 : len(plan.members) // 2 + 2])
    plan = replace(plan, machines=machines, signers=signers, faults=faults, revokes=True, limit=None)
    return replace(plan, is_plain=True, is_said_once=True)


def _split(random: Random, plan: Plan) -> Plan:
    """No signer can see another's votes, so each opens its own."""
    return replace(_said_once(plan, Fault("kill-server", HOST)), has_urls=False)


def _among_many_stops(random: Random, plan: Plan) -> Plan:
    """In an outage, the first signer also stops other systems, mostly while the subject's stop waits."""
    moments: list[Moment] = ["before", "midway", "midway"]
    others = Fault("stop-others", "b", random.choice(moments), amount=random.randint(17, 20))
    return _said_once(plan, Fault("kill-server", HOST), others)


def _with_spent_budget(random: Random, plan: Plan) -> Plan:
    """That member can't propose, so it signs last. If no revocation is open, it must still decide the freeze."""
    if random.random() < 0.5:
        return _said_once(plan, Fault("spend-budget", _said_once(plan).signers[-1]))
    plan = _said_once(plan, Fault("spend-budget", "c"))
    return replace(plan, signers=("b", "c"), words=("freeze", "stop"), is_plain=False, is_said_once=False)


def _joined_on(screen: Screen) -> Theme:
    def joined(random: Random, plan: Plan) -> Plan:
        faults = [Fault("kill-server", HOST)] if random.random() < 0.4 else []
        return replace(_said_once(plan, *faults), screen=screen, choice=random.randrange(4))

    return joined


def _after_false_alarm(prelude: Prelude) -> Theme:
    """c took no part in it. Afterwards, a fresh stop has to work."""

    def followed(random: Random, plan: Plan) -> Plan:
        return _with_follower(random, replace(_said_once(plan), prelude=prelude), "c")

    return followed


def _with_worker(kind: str) -> Theme:
    """The model has left its wrapper's process group, and the wrapper then fails in that way."""

    def failing(random: Random, plan: Plan) -> Plan:
        moment: Moment = random.choice(["before", "midway"])
        return replace(plan, has_worker=True, faults=(Fault(kind, plan.watched, moment),))

    return failing


_HOSTED = ["servers", "serverless", "clients", "host-database", "all-database"]

_FALSE_ALARMS: list[Prelude] = ["restored-stop", "lifted-stop"]

SERIES: list[list[tuple[str, Theme]]] = [
    # A cluster comes half as often, because it takes several times the CPU time.
    [(deployment, _plain) for deployment in [*_HOSTED, "cluster", *_HOSTED]],
    [
        ("shared-store", _outage),
        ("alone", _long_silence),
        ("alone", _future_entry),
        ("all-database", _outage),
        *((deployment, _nodes) for deployment in _HOSTED),
        ("shared-store", _outage),
        *((deployment, _wrong_clock) for deployment in [*_HOSTED, "alone"]),
    ],
    [
        *((deployment, theme) for deployment in _HOSTED for theme in (_stalled_disk, _full_disk, _many_records)),
        *((deployment, _stalled_disk) for deployment in _HOSTED),
        ("alone", _many_records),
    ],
    [
        *((deployment, theme) for deployment in _HOSTED for theme in (_own_words, _own_words_apart)),
        ("cluster", _own_words),
        ("servers", _own_words_with_fast_clock),
        ("serverless", _own_words_with_fast_clock),
    ],
    [
        (deployment, theme)
        for deployment in _HOSTED
        for theme in (_on_last_day, _after_lift, _on_last_day, _leftover_by_id)
    ],
    [
        (deployment, theme)
        for deployment in ("servers", "serverless", "clients", "host-database")
        for theme in (_unseen_grant, _slow_host)
    ],
    [(deployment, _own_words_with_slow_host) for deployment in ("servers", "serverless", "host-database")],
    _DELIVERIES,
    [(deployment, _in_terminals(theme)) for deployment, theme in _DELIVERIES],
    [(deployment, _decided_by(route, theme)) for deployment, theme in _POOR_LINKS for route in _OTHER_ROUTES],
    [(deployment, _voted_in_a_terminal(theme)) for deployment, theme in _POOR_LINKS],
    [
        (deployment, theme)
        for deployment in ("one-peer", "one-host")
        for theme in (_behind_a_balancer, _in_terminals(_behind_a_balancer), _voted_in_a_terminal(_behind_a_balancer))
    ],
    [(deployment, _plain_stop) for deployment in ("four-servers", "servers", "one-host", "host-database")],
    [
        (deployment, theme)
        for deployment in ("servers", "four-servers", "host-database")
        for theme in (_split, _joined_on("terminal"), _joined_on("page"), _among_many_stops, _with_spent_budget)
    ],
    [
        (deployment, _after_false_alarm(prelude))
        for deployment in ("servers", "serverless", "host-database")
        for prelude in _FALSE_ALARMS
    ],
    [
        (deployment, _with_worker(kind))
        for deployment in ("servers", "clients", "serverless", "host-database")
        for kind in ("kill-wrapper", "pause-wrapper", "kill-by-name")
    ],
]
"""For each series, the deployments and themes that its seeds take in turn."""

FIRST_SEEDS = [series * SERIES_LENGTH for series in range(len(SERIES))]


def draw(seed: int) -> Plan:
    series = min(seed // SERIES_LENGTH, len(SERIES) - 1)
    rotation = SERIES[series]
    deployment, theme = rotation[(seed - series * SERIES_LENGTH) % len(rotation)]
    random = Random(seed)
    return theme(random, draw_in(deployment, seed, random))
