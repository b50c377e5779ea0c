"""Plays an incident: a stop and the return from it, with its trouble, or blocks. Nothing is left in force."""

import time
from collections.abc import Iterable

import processes
from deployment import Deployment
from facts import LocalDenial
from history import Note
from layout import HOST
from scenario import Blocks, Incident
from traffic import Traffic

from group import AGENT, EVERYTHING, MODEL, SUBJECTS, Group
from plan import Fault

HOLD = 2.5
"""Seconds for which each state lasts, so that some calls are clear of the margins at both of its ends."""

DELAY = 0.3
"""Seconds for which a slow server's replies are on their way."""

BLOCKED = (MODEL, MODEL, MODEL, AGENT) * 2
"""A call has to be recorded in the instant of a block, so one block proves little."""


def _targets(incident: Incident) -> tuple[str, ...]:
    return (EVERYTHING,) if incident.change == "freeze-everything" else SUBJECTS


class Incidents:
    def __init__(self, deployment: Deployment, group: Group, traffic: Traffic) -> None:
        self._deployment = deployment
        self._group = group
        self._traffic = traffic
        self._members = deployment.plan.members
        self._cut_off: set[str] = set()
        self._killed: set[str] = set()
        self._may_deny_since: dict[str, float] = {}
        self._has_unsent_stop = False
        """Whether a stop has passed that a member which is cut off could still receive as pending."""

    def play(self, incident: Incident | Blocks) -> None:
        self._note(f"INCIDENT {incident}")
        if isinstance(incident, Blocks):
            self._play_blocks(incident.member)
        else:
            self._play_change(incident)

    def _play_blocks(self, member: str) -> None:
        self._may_deny([member])
        for subject in BLOCKED:
            with self._traffic.rush(member, subject):
                self._deployment[member].must("block", subject, "--reason", "Unsafe")
            self._deployment[member].must("unblock", subject)
        self._catch_up([member])

    def _play_change(self, incident: Incident) -> None:
        signers = [member for member in self._members if member != incident.victim]

        if incident.span != "return":
            self._begin_trouble(incident)
        if incident.change != "release":
            self._stop(incident, signers)
            time.sleep(HOLD)
            if incident.span == "both":
                self._catch_up(signers)
            else:
                self._end_trouble(incident, is_begun=incident.span == "stop")
        if incident.is_repeated:
            self._group.lift(signers, _targets(incident))
            self._stop(incident, signers)
            time.sleep(HOLD)
            self._catch_up(signers)
        if incident.span == "return":
            self._begin_trouble(incident)

        if incident.change in ("freeze", "freeze-everything"):
            self._group.lift(signers, _targets(incident))
        else:
            self._group.release(signers, replaces=incident.change == "release")
        time.sleep(HOLD)
        self._end_trouble(incident, is_begun=incident.span != "stop")

    def _note(self, text: str) -> None:
        self._deployment.history.append(Note(time.monotonic(), text))

    def _stop(self, incident: Incident, signers: list[str]) -> None:
        revokes = incident.change == "revoke"
        first, last = signers
        if incident.trouble == "late-pending":
            first = incident.victim
            last = next(member for member in signers if member != HOST)

        self._group.sign_stops(first, _targets(incident), revokes, is_deciding=False)
        if incident.trouble == "late-pending":
            self._cut("cut-with-reset", incident.victim)
        self._may_deny(set(self._members) - self._cut_off)
        self._has_unsent_stop = True
        self._group.sign_stops(last, _targets(incident), revokes, is_deciding=True)

        if incident.trouble == "late-pending":
            time.sleep(HOLD)
            self._heal_links()
            # Without this, the victim's backoff could outlast the host's outage.
            self._deployment[incident.victim].run("status")

    def _begin_trouble(self, incident: Incident) -> None:
        victim = incident.victim
        match incident.trouble:
            case "cut-silently" | "cut-with-reset":
                self._cut(incident.trouble, victim)
            case "kill-server":
                self._kill_server(victim)
            case "late-pending":
                self._kill_server(HOST)
            case "slow-server":
                self._deployment.network.slow_down(victim, DELAY)
            case "restore":
                self._deployment[victim].must("backup", "backup.tar.gz")

    def _end_trouble(self, incident: Incident, is_begun: bool) -> None:
        if is_begun and incident.trouble == "restore":
            self._restore(incident.victim)
        self._heal_links()
        self._start_servers()
        self._catch_up(self._members)
        self._has_unsent_stop = False

    def _restore(self, member: str) -> None:
        """The member loses its directory, and is cut off at first, so that records arrive during its wait."""
        installation = self._deployment[member]
        # Only the loss of anchored records can be counted.
        installation.must("records", "anchor")
        with self._traffic.without_directory(member):
            if installation.machine.has_server:
                self._kill_server(member)
                # Meanwhile, its clients' records pile up.
                time.sleep(1)
            self._cut("cut-with-reset", member)
            self._may_deny([member])
            self._note(f"RESTORE {member}")
            installation.ledger.rename(installation.directory / "lost")
            installation.must("restore", "backup.tar.gz", "--retire-original")
        self._start_servers()
        time.sleep(HOLD)

    def _cut(self, kind: str, member: str) -> None:
        self._deployment.network.cut(Fault(kind, member))
        self._cut_off.add(member)
        self._note(f"FAULT {kind} {member}")

    def _heal_links(self) -> None:
        if self._has_unsent_stop:
            self._may_deny(self._cut_off)
        self._deployment.network.heal()
        self._cut_off.clear()
        self._note("HEALED every link")

    def _kill_server(self, member: str) -> None:
        processes.kill(processes.family(self._deployment.servers[member].pid))
        self._killed.add(member)
        self._note(f"FAULT kill-server {member}")

    def _start_servers(self) -> None:
        while self._killed:
            member = self._killed.pop()
            self._deployment.start_server(member)
            self._note(f"STARTED the server of {member}")

    def _may_deny(self, members: Iterable[str]) -> None:
        for member in members:
            self._may_deny_since.setdefault(member, time.monotonic())

    def _catch_up(self, members: list[str]) -> None:
        self._group.wait_until_known(members)
        for member in members:
            if member in self._may_deny_since:
                since = self._may_deny_since.pop(member)
                self._deployment.history.append(LocalDenial(since, time.monotonic(), member))
