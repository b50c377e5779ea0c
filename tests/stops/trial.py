"""Runs one seed: set-up, faults, the stop, a look at every entrance, healing, and the wait for it all to settle."""

import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import chain, repeat
from pathlib import Path

import lasting
import leftovers
import oracle
from deployment import SUBJECT, Deployment
from entrances import Probe, Workload
from evidence import Auditor
from exceptions import exception_for
from faults import Nemesis
from history import Evidence, Note, Nudged, Signed, SignedLate
from installation import Installation, Result
from layout import DATABASE
from reach import Reach
from routes import Routes
from screens import Reader
from typists import Typists

UNAIDED = 4
"""Seconds for which a stop may settle by itself, before the checker runs commands on the machines without a server."""

OUTAGE = 4
"""Seconds for which a node has lacked its database when it signs. One that has written stops answering after two."""

ROUNDS = 3
"""How often scripts and nodes try. They may have to repeat the command once the others' votes have arrived."""


def _pauses() -> Iterator[float]:
    """Most waits are short, and a long one should cost little."""
    return chain([0.3, 0.5, 0.7, 1, 1, 1.5], repeat(2))


def _in_parallel(tasks: list[Callable[[], None]]) -> None:
    # Not a `with` block, which would wait for the threads after Ctrl-C.
    pool = ThreadPoolExecutor(len(tasks))
    for future in [pool.submit(task) for task in tasks]:
        future.result()
    pool.shutdown()


class Trial:
    def __init__(self, deployment: Deployment) -> None:
        self._deployment = deployment
        self._plan = deployment.plan
        self._history = deployment.history
        self._reach = Reach(self._plan)
        self._typists = Typists(deployment)

    def run(self, database_template: Path) -> None:
        self._deployment.build(database_template)
        self._workload = Workload(self._deployment)
        self._auditor = Auditor(self._deployment)
        self._nemesis = Nemesis(self._deployment, self._workload, self._auditor)
        self._routes = Routes(self._deployment)

        if self._plan.prelude not in (None, "last-day"):
            self._deployment.play_prelude()
        self._nemesis.strike("start")
        self._workload.start()
        if not self._workload.watched_changes:
            self._deployment.wait_until_listed(self._plan.watched)
        if self._plan.has_voted:
            for signer in filter(self._plan.embeds, self._plan.signers):
                self._workload.nodes[signer].must(f"approve model-of-{signer} {self._key(signer)}")
        self._nemesis.prepare()
        self._history.append(Note(time.monotonic(), "READY: every entrance says yes"))

        if self._plan.prelude == "last-day":
            self._deployment.play_prelude()
        leftovers.follow_everything(self._deployment)
        self._nemesis.strike("before")
        *first_signers, last_signer = self._plan.signers
        for signer in first_signers:
            if self._plan.route == "stop":
                self._sign_first_time(signer)
            else:
                self._routes.open_vote(signer, self._key(signer))
        if self._reach.node_keeps_deciding_vote():
            self._workload.nodes[last_signer].must("sync")
        self._nemesis.strike("midway")
        if self._plan.embeds(last_signer) and self._reach.lacks_database(last_signer):
            time.sleep(OUTAGE)
        self._sign_last(last_signer)
        self._nemesis.restart_crashed_servers()
        if self._reach.signers_can_meet() and not self._plan.is_said_once:
            self._sign_until_acknowledged(ROUNDS - 1)

        _in_parallel([self._audit_living_models, *(partial(self._watch, probe) for probe in self._workload.probes)])

        self._nemesis.strike("after")
        if self._plan.latecomer and oracle.acknowledgement(self._history):
            self._sign_late(self._plan.latecomer)
        self._nemesis.heal()
        # The hang breaks rule 7. That the checker then killed the process should not break rule 4 too.
        for probe in self._workload.probes:
            if probe.has_hung:
                probe.start()
        if self._reach.node_keeps_deciding_vote():
            self._wait_for_delivery()
        self._typists.finish()
        if self._plan.is_said_once:
            self._wait_unaided()
        self._sign_until_acknowledged(ROUNDS * 3)
        if oracle.acknowledgement(self._history):
            self._wait_after_last_command()
            self._settle()
            if self._plan.is_plain:
                self._history.append(lasting.outlook(self._deployment, self._reach.host))
        self._history += self._workload.lives()

    def _key(self, signer: str) -> str:
        return self._deployment.key_names[self._plan.machine(signer).member]

    def _sign_first_time(self, signer: str) -> None:
        if self._plan.screen and signer != self._plan.signers[0]:
            Reader(self._deployment, signer).join_stop(self._plan.screen, self._plan.choice)
        else:
            self._sign(signer)

    def _sign(self, signer: str) -> bool:
        """Returns false if the command hangs."""
        key = self._key(signer)
        if self._plan.words:
            self._typists.type(signer, key)
            return True
        if self._plan.route != "stop":
            return signer != self._plan.signers[-1] or self._routes.decide()
        if node := self._workload.nodes.get(signer):
            # A stop has to work after a failed sync. A node that follows needs none, so spare it a long wait.
            if not (node.is_patient and self._reach.lacks_database(signer)):
                node.call("sync")
            reply = node.call(f"{'revoke' if self._plan.revokes else 'freeze'} {SUBJECT} {key}")
            hangs, is_acknowledged = not reply, reply.get("stopped") is True
            is_last_command = False
        else:
            result = self._run_stop(signer)
            reply, hangs, is_acknowledged = result.json, result.code is None, result.code == 0
            is_last_command = is_acknowledged
        if hangs:
            return False

        awaits_members = any(stop["awaited"] for stop in reply.get("stops", []))
        names_obstacle = awaits_members or "error" in reply or reply.get("delivered") is False
        self._history.append(Signed(time.monotonic(), signer, is_acknowledged, names_obstacle, is_last_command))
        return True

    def _run_stop(self, signer: str) -> Result:
        option = [] if self._plan.is_plain else ["--revoke" if self._plan.revokes else "--freeze"]
        return self._deployment[signer].run("stop", SUBJECT, *option, "--reason", "Unsafe", "--as", self._key(signer))

    def _sign_last(self, signer: str) -> None:
        strike = partial(self._nemesis.strike, "signing")
        if self._plan.words:
            self._typists.type(signer, self._key(signer), before_signing=strike)
            return
        if any(fault.moment == "signing" for fault in self._plan.faults):
            # A script does not pause at its plan, so an earlier command fetches the other votes.
            self._deployment[signer].must("status")
            strike()
        self._sign_first_time(signer)

    def _sign_late(self, machine: str) -> None:
        result = self._run_stop(machine)
        self._history.append(SignedLate(time.monotonic(), machine, result.code == 0))

    def _wait_unaided(self) -> None:
        """A signer's status completes split votes, so the signers read theirs only once the model has ended."""
        deadline = time.monotonic() + oracle.SETTLE
        undecided = self._workload.probes
        for pause in _pauses():
            undecided = [probe for probe in undecided if not oracle.denies(probe.ask())]
            outlook = lasting.outlook(self._deployment, self._reach.host)
            if (outlook.is_denied and not undecided) or time.monotonic() > deadline:
                break
            time.sleep(pause)
        if outlook.is_denied and self._reach.signers_can_meet():
            self._wait_for_delivery()
        else:
            self._auditor.read_status(self._deployment[self._reach.host])
        self._history += [outlook, lasting.Unaided(time.monotonic())]
        if not self._reach.signers_can_meet():
            for signer in self._plan.signers:
                self._deployment[signer].run("status")

    def _wait_for_delivery(self) -> None:
        """Signing again would hide a lost vote. `status` can't deliver it, because a node has a cache of its own."""
        deadline = time.monotonic() + oracle.SETTLE
        for pause in _pauses():
            status = self._auditor.read_status(self._deployment[self._reach.host])
            if (status and status.is_recorded) or time.monotonic() > deadline:
                return
            time.sleep(pause)

    def _wait_after_last_command(self) -> None:
        """Asks only machines with a server, because any command on a signer's laptop could deliver its ballot."""
        deadline = oracle.delivery_deadline(self._plan, self._history)
        if deadline is None:
            return
        for pause in _pauses():
            lacking = list(oracle.undelivered(self._plan, self._history))
            if not lacking or time.monotonic() > deadline:
                return
            time.sleep(pause)
            self._auditor.read_status(self._deployment[self._reach.host])
            for probe in self._workload.probes:
                if any(violation.entrance == probe.entrance for violation in lacking):
                    probe.ask()

    def _sign_until_acknowledged(self, rounds: int) -> None:
        if self._plan.words:
            self._typists.wait_for_acknowledgement()
            return
        for _ in range(rounds):
            for signer in self._plan.signers:
                if oracle.acknowledgement(self._history) or not self._sign(signer):
                    return
            if not oracle.acknowledgement(self._history):
                time.sleep(2)

    def _watch(self, probe: Probe) -> None:
        """Asks until the entrance has done each of its duties, or has missed the deadline."""
        duties = oracle.duties(self._plan, self._history, probe.entrance)
        for pause in _pauses():
            answer = probe.ask()
            duties = [duty for duty in duties if not duty.is_met_by(answer) and answer.at < duty.deadline]
            if not duties:
                return
            time.sleep(pause)

    def _audit_living_models(self) -> None:
        """Evidence can be false only while a model lives. Members' laptops get their chance to speak first."""
        acknowledged = oracle.acknowledgement(self._history)
        witness = self._witness()
        if acknowledged is None or witness is None:
            return
        laptops = [self._deployment.installations.get(name) for name in ("laptop", "spare")]
        # Without the signatures of a majority's servers, a receipt would only fail after a long wait.
        has_cosigners = 2 * len(self._reach.sources(witness.name) - {DATABASE}) > len(self._plan.members)

        for pause in (0.7, 1.5, 2):
            time.sleep(pause)
            if not any(model.is_alive() for model in self._workload.models):
                return
            for laptop in filter(None, laptops):
                laptop.run("status")
            status = self._auditor.read_status(witness)
            if status and status.is_recorded and has_cosigners:
                self._auditor.read_receipt(witness)

    def _witness(self) -> Installation | None:
        """A healthy machine at which a command heals nothing, because its server keeps it current anyway."""
        struck = {fault.target for fault in self._plan.faults}
        servers = [name for name in self._deployment.addresses if self._reach.serves(name) and name not in struck]
        return self._deployment[servers[0]] if servers else None

    def _settle(self) -> None:
        host = self._deployment[self._reach.host]
        began = time.monotonic()
        backlog = oracle.BACKLOG * sum(fault.amount for fault in self._plan.faults if fault.kind == "stop-others")
        undecided = self._workload.probes
        for pause in _pauses():
            answers = [probe.ask() for probe in undecided]
            undecided = [probe for probe, answer in zip(undecided, answers, strict=True) if not oracle.denies(answer)]
            status = self._auditor.read_status(host)
            is_recorded = status is not None and status.is_recorded
            is_overdue = time.monotonic() > began + oracle.SETTLE + backlog
            missing = self._missing_members(status)
            if is_recorded and (not missing or is_overdue):
                self._auditor.read_receipt(host)

            if is_overdue or self._has_settled():
                return

            # A command would also carry the stop to a wrapper that has to fetch it by itself.
            is_spreading = is_recorded and any(answer.verdict == "yes" for answer in answers)
            if time.monotonic() > began + UNAIDED and not is_spreading:
                self._nudge(missing or set(self._plan.members))
            time.sleep(pause)

    def _missing_members(self, status: Evidence | None) -> set[str]:
        """The members whose confirmation is worth waiting for."""
        members = set(self._plan.members) - (status.stopped if status and status.is_recorded else set())
        violations = [oracle.Violation(4, "never confirmed", member=member) for member in members]
        return {str(violation.member) for violation in violations if not exception_for(self._plan, violation)}

    def _has_settled(self) -> bool:
        violations = [violation for violation in oracle.judge(self._plan, self._history) if violation.rule == 4]
        # No further wait makes up for a vote that had to be signed again, or for a missed deadline.
        final = (oracle.LOST, oracle.RUNS_ON, oracle.UNRECORDED)
        return all(each.kind in final or exception_for(self._plan, each) for each in violations)

    def _nudge(self, members: set[str]) -> None:
        for machine in self._plan.machines:
            if not machine.has_server and machine.store != "none" and machine.member in members:
                self._history.append(Nudged(time.monotonic(), machine.name))
                self._deployment[machine.name].run("status")
