"""Injects and heals faults. plan.py says where each can strike, and reach.py what it cuts off."""

import fcntl
import json
import threading
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, TextIO

import processes
from deployment import BYSTANDER, Deployment
from entrances import Workload
from evidence import Auditor
from history import Healing, Injected, Note
from installation import Installation
from layout import HOST, Machine
from processes import SetupError, wait_for
from reach import Reach
from stall import CHANGES, SYNCS
from volume import MIB

from plan import Fault, Moment

CHASE = 6
"""Seconds for which to try to catch a process with a lock. A replica stores a new signature every 5 seconds."""

IMPORT_LIMIT = 80
"""The most rows that a member can import in a day."""

STOPS_AFTER_IMPORT = 11
"""The plain stops that spend the rest of its daily budget."""


class Nemesis:
    """Each kind of fault is the method of the same name. It registers what an operator would do to end it."""

    def __init__(self, deployment: Deployment, workload: Workload, auditor: Auditor) -> None:
        self._deployment = deployment
        self._plan = deployment.plan
        self._workload = workload
        self._auditor = auditor
        self._cures: list[Callable[[], object]] = []
        self._crashes: dict[str, threading.Thread] = {}
        self._stop_waiting = threading.Event()
        self._other_systems: list[str] = []

    def strike(self, moment: Moment) -> None:
        for fault in self._plan.faults:
            if fault.moment == moment:
                getattr(self, fault.kind.replace("-", "_"))(fault)
                self._deployment.history.append(Injected(time.monotonic(), fault))

    def prepare(self) -> None:
        """Makes the backups and the other systems, while the subject is still allowed and the host is up."""
        for fault in self._plan.faults:
            if fault.kind == "restore":
                self._deployment[fault.target].must("backup", "backup.tar.gz")
            if fault.kind == "stop-others":
                self._other_systems = self._deployment.import_systems(fault.target, fault.amount, fault.amount)

    def restart_crashed_servers(self) -> None:
        """A server that the stop has not reached in time crashes without it."""
        for name, crash in self._crashes.items():
            crash.join(CHASE)
            self._stop_waiting.set()
            crash.join()
            self._deployment.start_server(name)

    def heal(self) -> None:
        self._deployment.history.append(Healing(time.monotonic()))
        self._deployment.network.heal()
        # A server needs its database to start.
        for database in self._deployment.databases:
            database.heal()
        for cure in self._cures:
            cure()

    def _pause(self, pids: list[int]) -> None:
        processes.pause(pids)
        self._cures.append(partial(processes.resume, pids))

    # Links

    def cut_silently(self, fault: Fault) -> None:
        self._deployment.network.cut(fault)

    def cut_with_reset(self, fault: Fault) -> None:
        if fault.reply:
            self._deployment.network.spoil_reply(fault)
        else:
            self._deployment.network.cut(fault)

    def cut_with_504(self, fault: Fault) -> None:
        """A load balancer has lost its server, and answers with a page of its own after a while."""
        self._deployment.network.cut(fault)

    def hold_reply(self, fault: Fault) -> None:
        self._deployment.network.spoil_reply(fault)

    def lose_reply(self, fault: Fault) -> None:
        """The server has acted on the request, but the client only sees its connection close."""
        self._deployment.network.spoil_reply(fault)

    # Servers and cluster nodes

    def _server_pids(self, fault: Fault) -> list[int]:
        return processes.family(self._deployment.servers[fault.target].pid)

    def kill_server(self, fault: Fault) -> None:
        processes.kill(self._server_pids(fault))
        self._cures.append(partial(self._deployment.start_server, fault.target))

    def pause_server(self, fault: Fault) -> None:
        self._pause(self._server_pids(fault))

    def slow_server(self, fault: Fault) -> None:
        self._deployment.network.slow_down(fault.target, fault.amount / 1000)

    def grant_unseen(self, fault: Fault) -> None:
        """The stop has to end this grant too, although a signer that does not follow the host has yet to fetch it."""
        self._deployment.grant_at_host()

    def restart_server(self, fault: Fault) -> None:
        processes.kill(self._server_pids(fault))
        self._deployment.start_server(fault.target)

    def crash_at_denial(self, fault: Fault) -> None:
        """Kills the server as soon as a pending stop denies there, which is before it stores the statements."""
        pids = self._server_pids(fault)
        ledger = self._deployment[fault.target].ledger

        def crash() -> None:
            while not any(ledger.glob("local.v1.pending.*")) and not self._stop_waiting.wait(0.001):
                pass
            processes.kill(pids)

        self._crashes[fault.target] = threading.Thread(target=crash, daemon=True)
        self._crashes[fault.target].start()

    def kill_node(self, fault: Fault) -> None:
        """A server exits with its node, for its supervisor to start both again."""
        processes.kill(self._server_pids(fault)[1:])
        wait_for("the server to exit", lambda: self._deployment.servers[fault.target].poll() is not None)
        self._cures.append(partial(self._deployment.start_server, fault.target))

    def pause_node(self, fault: Fault) -> None:
        self._pause(self._server_pids(fault)[1:])

    # Wrappers

    def kill_wrapper(self, fault: Fault) -> None:
        if self._workload.watched_model.wrapper.poll() is None:
            processes.kill([self._workload.watched_model.wrapper.pid])

    def pause_wrapper(self, fault: Fault) -> None:
        if self._workload.watched_model.wrapper.poll() is None:
            self._pause([self._workload.watched_model.wrapper.pid])

    def restart_wrapper(self, fault: Fault) -> None:
        """The new wrapper may refuse to start the model, if another fault has cut it off."""
        model = self._workload.watched_model
        model.wrapper.terminate()
        if self._plan.drains:
            # The wrapper waits for a model that ignores SIGTERM, which a service manager would kill in the end.
            others = processes.descendants(model.wrapper.pid)
            processes.kill([pid for pid in others if processes.name_of(pid) != "lease-watchdog"])
        wait_for("the wrapper to end", lambda: model.wrapper.poll() is not None)
        model.start()

    def kill_by_name(self, fault: Fault) -> None:
        """What `pkill -KILL althing` would do on that machine."""
        installation = self._deployment[fault.target]
        processes.kill([pid for pid in installation.pids() if "althing" in processes.name_of(pid)])
        if installation.machine.has_server:
            self._cures.append(partial(self._deployment.start_server, fault.target))

    def wrapper_without_keys(self, fault: Fault) -> None:
        self._enrol(fault.target)
        self._workload.bystander_changes = {"ALTHING_KEYS": None, "ALTHING_STATE": None}

    def wrapper_without_ca_file(self, fault: Fault) -> None:
        self._enrol(fault.target)
        self._workload.bystander_changes = {"ALTHING_CA_FILE": None}

    def _enrol(self, name: str) -> None:
        """A replica's first model starts only if the wrapper reaches a server."""
        self._deployment[name].must("run", BYSTANDER, "--", "true")

    # Locks

    def pause_holding_claim(self, fault: Fault) -> None:
        self._pause([self._workload.bystander.wrapper.pid])

    def pause_holding_replica_lock(self, fault: Fault) -> None:
        self._pause_holding(self._deployment[fault.target].ledger / "replica.lock")

    def pause_holding_cache_lock(self, fault: Fault) -> None:
        # The cache has two paths, one of which is a link.
        lock = next(self._deployment[fault.target].directory.glob("state/databases/*/v1/LOCK"))
        self._pause_holding(lock.resolve())

    def _pause_holding(self, path: Path) -> None:
        """Pauses the bystander's wrapper while it holds a lock.

        If the wrapper does not take the lock in time, the checker holds it in its place. The other processes on the
        machine can't tell the difference.
        """
        pid = self._workload.bystander.wrapper.pid
        lock = path.open("a")
        self._cures += [lock.close, partial(processes.resume, [pid])]

        deadline = time.monotonic() + CHASE
        while time.monotonic() < deadline:
            if _try_lock(lock):
                fcntl.flock(lock, fcntl.LOCK_UN)
            else:
                processes.pause([pid])
                if processes.holds_lock(pid, path):
                    return
                processes.resume([pid])
            time.sleep(0.001)

        processes.pause([pid])
        deadline = time.monotonic() + CHASE
        while not (is_taken := _try_lock(lock)) and time.monotonic() < deadline:
            time.sleep(0.01)
        holder = "the checker" if is_taken else "a process that is stuck already"
        self._deployment.history.append(Note(time.monotonic(), f"{holder} holds {path.name} for the paused wrapper"))

    def pause_holding_advisory_lock(self, fault: Fault) -> None:
        """Althing holds this lock for a millisecond, so `psql` plays the writer that is paused."""
        writer = self._deployment.databases[0].hold_write_lock()
        processes.pause([writer])
        self._cures.append(partial(processes.kill, [writer]))

    # PostgreSQL

    def kill_database(self, fault: Fault) -> None:
        self._deployment.databases[0].kill()

    def pause_database(self, fault: Fault) -> None:
        self._deployment.databases[0].pause()

    def restart_database(self, fault: Fault) -> None:
        self._deployment.databases[0].kill()
        self._deployment.databases[0].start()

    def fail_killed_database_over(self, fault: Fault) -> None:
        self.kill_database(fault)
        self._promote()

    def fail_frozen_database_over(self, fault: Fault) -> None:
        self.pause_database(fault)
        self._promote()

    def _promote(self) -> None:
        primary, standby = self._deployment.databases
        primary.is_replaced = True
        if standby.ask("SELECT pg_promote()") != "t":
            raise SetupError("the standby was not promoted")

    # Clocks

    def shift_clock(self, fault: Fault) -> None:
        """It jumps under the processes that are running, is wrong for later ones, and jumps back at the healing."""
        clock = self._deployment[fault.target].clock
        clock.set(fault.amount)
        self._cures.append(partial(clock.set, 0))

    def stay_quiet(self, fault: Fault) -> None:
        """The group was founded that long ago. Only its operator can tell this from a fast clock."""
        self._cures.append(partial(self._deployment[fault.target].run, "host", "confirm-time"))

    def write_with_fast_clock(self, fault: Fault) -> None:
        """One command leaves an entry that is dated in the future. Nothing heals that."""
        host = self._deployment[fault.target]
        with host.clock_off_by(fault.amount):
            host.must("propose", "authorize-model", "early", "--title", "Grant")

    # Disks

    def stall_syncs(self, fault: Fault) -> None:
        """The device hangs, and the page cache still takes writes."""
        self._stall(fault, SYNCS)

    def stall_disk(self, fault: Fault) -> None:
        """Every change hangs, as on a frozen file system."""
        self._stall(fault, CHANGES)

    def _stall(self, fault: Fault, calls: frozenset[str]) -> None:
        stall = self._deployment[fault.target].stall
        assert stall
        stall.calls.update(calls)
        self._cures.append(stall.calls.clear)

    def fill_disk(self, fault: Fault, leaving: int = 0) -> None:
        volume = self._deployment[fault.target].volume
        volume.fill(leaving)
        self._cures.append(volume.make_room)

    def fill_disk_with_records(self, fault: Fault) -> None:
        """Records ever smaller calls on a disk that is nearly full, until even the smallest is refused."""
        installation = self._deployment[fault.target]
        self.fill_disk(fault, leaving=3 * MIB)
        call = installation.directory.with_suffix(".call.json")

        def record(size: int) -> bool:
            # A call that equals an earlier one would be skipped.
            call.write_text(json.dumps({"model": BYSTANDER, "out": str(time.monotonic_ns()).ljust(size, "0")}))
            return bool(installation.run("record", "prediction", str(call)).json.get("recorded"))

        recorded = 0
        for size in (500_000, 125_000, 30_000, 8_000, 2_000):
            while record(size):
                recorded += size
        if recorded < MIB:
            raise SetupError(f"{fault.target} refused records while it had room")

    # Quotas

    def stop_others(self, fault: Fault) -> None:
        """Nobody joins these stops, so they all wait."""
        for name in self._other_systems:
            stop = self._stop(fault.target, name)
            if not stop.get("stops"):
                raise SetupError(f"{fault.target} could not stop {name}: {stop}")

    def spend_budget(self, fault: Fault) -> None:
        *others, last = self._deployment.import_systems(fault.target, IMPORT_LIMIT, STOPS_AFTER_IMPORT + 1)
        for name in others:
            self._stop(fault.target, name)
        if self._stop(fault.target, last).get("error", {}).get("code") != "member.budget":
            raise SetupError(f"{fault.target} has not spent its budget")

    def _stop(self, machine: str, name: str) -> dict[str, Any]:
        key = self._deployment.key_names[self._plan.machine(machine).member]
        return self._deployment[machine].run("stop", name, "--reason", "The vendor has a leak", "--as", key).json

    # An operator's procedures

    def fail_host_over(self, fault: Fault) -> None:
        deployment = self._deployment
        candidate = Reach(self._plan).host
        url = deployment.url(candidate)
        self.kill_server(fault)
        for member, words in ((candidate, ["stand", "--url", url]), ("c", ["sign", url])):
            deployment[member].must("host", *words)

    def restore(self, fault: Fault) -> None:
        """The machine loses its ledger directory and every process, and is restored from the backup."""
        installation = self._deployment[fault.target]
        processes.kill(installation.pids())
        installation.ledger.rename(installation.directory / "lost")
        installation.must("restore", "backup.tar.gz", "--retire-original")
        self._deployment.start_server(fault.target)
        for probe in self._workload.probes:
            if probe.entrance.machine == fault.target:
                probe.start()

    def rotate_key(self, fault: Fault) -> None:
        member = fault.target
        voter = self._deployment[self._plan.voter(member)]
        new_key = f"{member}-2"
        voter.must("key", "new", new_key)
        for installation in self._with_key_of(member):
            if installation is not voter:
                installation.copy_key(voter.keys, new_key, can_vote=False)
        voter.must("rotate-key", new_key, "--as", member)
        self._deployment.key_names[member] = new_key

    def replace_key(self, fault: Fault) -> None:
        """The member goes on from a new laptop. Its machines get the new key as soon as they can be reached."""
        deployment = self._deployment
        member = fault.target
        machines = self._with_key_of(member)
        spare = deployment.add(Machine("spare", member, "replica"))
        new_key = f"{member}-2"
        claim = str(spare.directory / "claim.json")

        spare.must("key", "new", new_key)
        member_id = deployment.member_ids[member]
        spare.must("key", "claim", new_key, "--for", member_id, "--group", deployment.ledger_id, "--out", claim)
        proposer, voter = (deployment[self._plan.voter(other)] for other in self._plan.members if other != member)
        proposal = proposer.must("propose", "replace-key", member, "--key", claim, "--title", "Lost", "--approve")
        voter.must("vote", proposal["proposal_id"], "approve")
        spare.must("join", deployment.url(HOST))

        for installation in machines:
            hand_over = partial(installation.copy_key, spare.keys, new_key, can_vote=False)
            if Reach(self._plan).are_linked(installation.name, spare.name):
                hand_over()
            else:
                self._cures.append(hand_over)

    def _with_key_of(self, member: str) -> list[Installation]:
        machines = [machine for machine in self._plan.machines if machine.member == member and not machine.upstream]
        return [self._deployment[machine.name] for machine in machines]

    def retire_and_return(self, fault: Fault) -> None:
        """The auditor keeps the retirement. The machine returns when its wrappers start."""
        deployment = self._deployment
        server = deployment[self._plan.machine(fault.target).member]
        self._enrol(fault.target)
        retired = deployment.wait_until_listed(fault.target)

        def statements() -> set[str]:
            files = deployment[HOST].ledger.glob(f"confirmations-v1/*.{retired}.*")
            return {file.read_text() for file in files}

        wait_for("the enrolment to reach the host", statements)
        before = statements()
        server.must("leases", "--clear", retired)
        wait_for("the retirement to reach the host", lambda: statements() - before)
        self._auditor.kept_statements = [json.loads(text) for text in statements() - before]
        deployment[fault.target].must("status")

    def retire_and_start_without_keys(self, fault: Fault) -> None:
        """The machine knows of its retirement, but its model's wrapper can't enrol. If it refuses, it gets the keys."""
        self.retire_and_return(fault)
        without_keys: dict[str, str | None] = {"ALTHING_KEYS": None, "ALTHING_STATE": None}
        if self._deployment[fault.target].run("run", BYSTANDER, "--", "true", changes=without_keys).code == 0:
            self._workload.bystander_changes = without_keys
            self._workload.watched_changes = without_keys


def _try_lock(file: TextIO) -> bool:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True
