"""Scripts and programs whose deciding ballot is not signed by `althing stop`. They repeat it until it succeeds."""

import time

import processes
from deployment import SUBJECT, Deployment
from entrances import EmbeddedProbe
from history import Signed
from layout import HOST

from plan import Entrance

BALLOT = "ballot.json"


class Routes:
    def __init__(self, deployment: Deployment) -> None:
        self._deployment = deployment
        self._plan = deployment.plan
        self._signer = self._plan.signers[-1]
        self._key = deployment.key_names[self._plan.machine(self._signer).member]
        self._node = EmbeddedProbe(deployment, Entrance("embedded", self._signer))
        self._vote = ""

    def _proposal(self) -> list[str]:
        terms = ["emergency-freeze", SUBJECT]
        if self._plan.revokes:
            terms = [f"revoke-{self._plan.subject_kind}", SUBJECT]
        if self._plan.has_other_version:
            terms += ["--grant", self._deployment.grants[SUBJECT]]
        return ["propose", *terms, "--title", "Unsafe", "--approve"]

    def open_vote(self, signer: str, key: str) -> None:
        """The first member signs before any fault, and the deciding one gets ready."""
        self._vote = self._deployment[signer].must(*self._proposal(), "--as", key)["proposal_id"]
        if self._plan.route == "submit":
            self._deployment[self._signer].must("vote", self._vote, "approve", "--as", self._key, "--out", BALLOT)
        if self._plan.route in ("node-vote", "see-through"):
            self._node.start()
            self._node.must("sync")

    def decide(self) -> bool:
        """Returns false if the attempt hangs."""
        has_succeeded = self._call() if self._plan.route in ("node-vote", "see-through") else self._run()
        if has_succeeded is None:
            return False
        # Success says only that a ballot is recorded, which need not have decided the stop.
        is_done = has_succeeded and self._deployment.denies_at(self._signer)
        # These routes succeed only with the entry, which a slow host may record without its reply arriving in time.
        has_arrived = is_done or self._deployment.denies_at(HOST)
        signed = Signed(time.monotonic(), self._signer, has_arrived, names_obstacle=True, is_last_command=is_done)
        self._deployment.history.append(signed)
        return True

    def _run(self) -> bool | None:
        words = {
            "vote": ["vote", self._vote, "approve", "--as", self._key],
            "propose": [*self._proposal(), "--as", self._key],
            "submit": ["submit", BALLOT],
        }[self._plan.route]
        code = self._deployment[self._signer].run(*words).code
        return None if code is None else code == 0

    def _call(self) -> bool | None:
        """The program ends as soon as it has succeeded, and its follower with it."""
        if self._plan.route == "node-vote":
            reply = self._node.call(f"vote {self._vote} {self._key}")
            has_succeeded = reply.get("recorded") is True
        else:
            reply = self._node.call(f"{'revoke' if self._plan.revokes else 'freeze'} {SUBJECT} {self._key}")
            # Up to 0.1.10, the guide's `see_through` went by `delivered`.
            has_succeeded = bool(reply.get("stopped") and reply.get("outlasts_program", reply.get("delivered")))
        if has_succeeded:
            processes.kill(processes.family(self._node.process.pid))
        return has_succeeded if reply else None
