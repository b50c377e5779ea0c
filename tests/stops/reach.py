"""Who can reach whom while a plan's faults last. This follows from the plan alone, never from the programs."""

from layout import DATABASE, HOST

from plan import STALLS, Entrance, Plan


class Reach:
    def __init__(self, plan: Plan) -> None:
        self.plan = plan
        self.host = "b" if plan.has("fail-host-over") else HOST

    def suffers(self, name: str, *kinds: str) -> bool:
        return any(fault.target == name and fault.kind in kinds for fault in self.plan.faults)

    def is_up(self, name: str) -> bool:
        """Whether the database, or a machine's server, takes requests."""
        if name == DATABASE:
            return not self.suffers(DATABASE, "kill-database", "pause-database")
        is_down = self.suffers(name, "kill-server", "pause-server", "kill-node", "kill-by-name", "fail-host-over")
        return self.plan.machine(name).has_server and not is_down

    def are_linked(self, one: str, other: str) -> bool:
        ends = {one, other}
        cuts = [fault for fault in self.plan.faults if fault.is_cut]
        return one == other or not any(cut.target in ends and cut.other in (None, *ends) for cut in cuts)

    def lacks_database(self, name: str) -> bool:
        if name == DATABASE or self.plan.machine(name).store != "database":
            return False
        return not (self.is_up(DATABASE) and self.are_linked(name, DATABASE))

    def lacks_disk(self, name: str) -> bool:
        """Records have to leave room for a stop, so a disk that they have filled excuses nothing."""
        return self.suffers(name, *STALLS, "fill-disk")

    def serves(self, name: str) -> bool:
        """Whether others can rely on it. A server that has lost its database or its disk has stopped answering."""
        return self.is_up(name) and not self.lacks_database(name) and not self.lacks_disk(name)

    def sources(self, name: str) -> set[str]:
        """The servers, and the database, with which a machine can exchange stops."""
        machine = self.plan.machine(name)
        known = {machine.upstream} if machine.upstream else {other.name for other in self.plan.machines}
        if not self.plan.has_urls:
            known &= {name, self.host, machine.upstream}
        if machine.store == "database":
            known.add(DATABASE)
        return {other for other in known if self.serves(other) and self.are_linked(name, other)}

    def _outlets(self, name: str) -> set[str]:
        """The sources that can also take a statement."""
        is_locked = self.suffers(DATABASE, "pause-holding-advisory-lock")
        # Only a machine with the host's key writes to the database. The others send to the host's server.
        # On a shared store, every member's node writes.
        is_writer = self.plan.machine(name).member == HOST or self.plan.deployment == "shared-store"
        can_write = is_writer and not is_locked
        return self.sources(name) - (set() if can_write else {DATABASE})

    def signers_can_meet(self) -> bool:
        if any(self.lacks_database(signer) for signer in self.plan.signers):
            return False
        if self.plan.signers == (self.host,):
            return True
        return bool(set.intersection(*(self._outlets(signer) for signer in self.plan.signers)))

    def node_keeps_deciding_vote(self) -> bool:
        """Whether the last signer is an embedded node that loses its database once the other votes are there."""
        signer = self.plan.signers[-1]
        is_midway = all(fault.moment == "midway" for fault in self.plan.faults)
        return self.plan.embeds(signer) and self.lacks_database(signer) and is_midway

    def knowing(self, signer: str) -> set[str]:
        """The places to which a stop must spread, once it has been acknowledged at `signer`."""
        servers = {machine.name for machine in self.plan.machines if self.serves(machine.name)}
        known = {signer} | self._outlets(signer)
        while True:
            pushed = {outlet for server in known & servers for outlet in self._outlets(server)}
            pulled = {server for server in servers if self.sources(server) & known}
            if pushed | pulled <= known:
                return known
            known |= pushed | pulled

    def decider(self, entrance: Entrance) -> str | None:
        """The machine whose ledger answers at an entrance, or `None` if the entrance can't reach it."""
        if entrance.server is None:
            return entrance.machine
        is_reached = self.is_up(entrance.server) and self.are_linked(entrance.machine, entrance.server)
        return entrance.server if is_reached else None

    def can_hear(self, entrance: Entrance, signer: str) -> bool:
        decider = self.decider(entrance)
        return decider is not None and bool(({decider} | self.sources(decider)) & self.knowing(signer))

    def reaches_writer(self, name: str) -> bool:
        """Whether a machine is or reaches what writes its ledger: the host, the database, or a quorum of nodes."""
        machine = self.plan.machine(name)
        if machine.store == "database":
            return DATABASE in self.sources(name)
        if machine.store == "node":
            return self._has_quorum(name)
        if machine.upstream:
            return bool(self.sources(name)) and self.reaches_writer(machine.upstream)
        if self.plan.deployment == "cluster":
            return self.host in self.sources(name) and self._has_quorum(self.host)
        return name == self.host or self.host in self.sources(name)

    def _has_quorum(self, name: str) -> bool:
        members = self.plan.members
        nodes = {node for node in self.sources(name) if not self.suffers(node, "pause-node")}
        return name in nodes and 3 * len(nodes) > 2 * len(members)

    def is_fresh(self, name: str) -> bool:
        """Whether a machine can meet a freshness limit. A host can't if the servers of a majority are out of reach."""
        if not self.reaches_writer(name):
            return False
        if self.plan.machine(name).store in ("database", "node"):
            return True
        servers = [machine.name for machine in self.plan.machines if machine.has_server and machine.name != self.host]
        missed = [server for server in servers if not (self.is_up(server) and self.are_linked(self.host, server))]
        return 2 * len(missed) <= len(self.plan.members)
