"""Passes the group's decisions, most for a model and for an agent, and remembers what they were meant to allow."""

from collections.abc import Sequence
from dataclasses import dataclass

from deployment import Deployment
from facts import Decision
from layout import HOST
from processes import SetupError, wait_for
from times import Clocks

MODEL = "urn:model:scorer"
AGENT = "urn:agent:booker"
SUBJECTS = (MODEL, AGENT)
EVERYTHING = "*"

WORKER = "urn:model:worker"
"""The model whose calls end badly. A lease that they leave behind must not hide the other confirmations."""


def tool(version: int) -> str:
    """An agent has no version, so each release grants it another tool."""
    return f"work-{version}"


@dataclass(frozen=True)
class Intent:
    subjects: tuple[str, ...]
    version: int | None


def _subjects_of(target: str) -> tuple[str, ...]:
    """No other subject is in use while everything is frozen."""
    return SUBJECTS if target == EVERYTHING else (target,)


class Group:
    def __init__(self, deployment: Deployment) -> None:
        self._deployment = deployment
        self.version = 0
        """The latest version that was proposed."""
        self.intents: dict[str, Intent] = {}
        """By proposal."""
        self.grants: set[str] = set()

    def release(self, signers: Sequence[str], replaces: bool) -> None:
        self.version += 1
        self._grant(signers, MODEL, ["authorize-model", MODEL, f"--scope=version={self.version}"], replaces)
        self._grant(signers, AGENT, ["authorize-agent", AGENT, f"--scope=tool={tool(self.version)}"], replaces)

    def _grant(self, signers: Sequence[str], subject: str, terms: list[str], replaces: bool) -> None:
        if replaces:
            terms = [*terms, f"--replaces={subject}"]
        self.grants.add(self._pass(signers, Intent((subject,), self.version), terms))

    def approve(self, signers: Sequence[str], model: str) -> str:
        """Approves a model that has only one version, and returns the grant."""
        grant = self._pass(signers, Intent((model,), 1), ["authorize-model", model])
        self.grants.add(grant)
        return grant

    def revoke(self, signers: Sequence[str], model: str) -> str:
        return self._pass(signers, Intent((model,), None), ["revoke-model", model])

    def revoke_spare_grant(self, signers: Sequence[str], model: str, grant: str) -> str:
        """Another grant allows the same, so this changes no answer."""
        return self._pass(signers, Intent((), None), ["revoke-model", model, "--grant", grant])

    def freeze(self, signers: Sequence[str], model: str) -> str:
        return self._pass(signers, Intent((model,), None), ["emergency-freeze", model])

    def lift(self, signers: Sequence[str], targets: Sequence[str]) -> None:
        for target in targets:
            version = self.version if target in (*SUBJECTS, EVERYTHING) else 1
            self._pass(signers, Intent(_subjects_of(target), version), ["lift-freeze", target])

    def _pass(self, signers: Sequence[str], intent: Intent, terms: list[str]) -> str:
        proposer, voter = signers
        title = f"Decision {len(self.intents)}"
        proposal: str = self._deployment[proposer].must("propose", *terms, "--title", title, "--approve")["proposal_id"]
        self._vote(voter, proposal)
        self.intents[proposal] = intent
        return proposal

    def _vote(self, voter: str, proposal: str) -> None:
        installation = self._deployment[voter]
        result = installation.run("vote", proposal, "approve")
        if result.code == 0:
            return
        error = result.json.get("error", {})
        if error.get("code") != "host.kept":
            raise SetupError(f"the vote of {voter} exited with {result.code}: {error or result.stderr}")

        # On a busy machine, the host may answer too late. `status` sends the ballot again.
        def has_passed() -> bool:
            installation.run("status")
            return proposal in self.entry_times()

        wait_for(f"the ballot of {voter} to reach the host", has_passed, 0.4)

    def sign_stops(self, signer: str, targets: Sequence[str], revokes: bool, is_deciding: bool) -> None:
        for target in targets:
            words = ["stop", target, "--revoke" if revokes else "--freeze", "--reason", "Unsafe"]
            reply = self._deployment[signer].run(*words).json
            if not reply.get("stops") or reply["stopped"] != is_deciding:
                raise SetupError(f"`althing {' '.join(words)}` on {signer} gave {reply.get('error') or reply}")
            self.intents[reply["stops"][0]["proposal"]] = Intent(_subjects_of(target), None)

    def entry_times(self, member: str = HOST) -> dict[str, str]:
        """When each proposal that has passed in the member's ledger did so, by the host's clock."""
        proposals = self._deployment[member].run("proposal", "list").json.get("proposals", [])
        return {each["proposal_id"]: each["ended_at"] for each in proposals if each["status"] == "passed"}

    def decisions(self, clocks: Clocks) -> list[Decision]:
        entered = self.entry_times()
        return [
            Decision(clocks.true_time(entered[proposal], HOST), proposal, subject, intent.version)
            for proposal, intent in self.intents.items()
            for subject in intent.subjects
        ]

    def wait_until_known(self, members: Sequence[str]) -> None:
        """Afterwards, these installations deny only what the ledger denies."""

        def are_current() -> bool:
            # Each round asks all of them, because a restored host waits for a command at a member without a server.
            behind = [member for member in members if not self._is_current(member)]
            return not behind

        wait_for("the members to have every decision", are_current, 0.4)

    def _is_current(self, member: str) -> bool:
        status = self._deployment[member].run("status").json
        if status.get("health", {}).get("state") != "ok" or status["pending_stops"]:
            return False
        return self.intents.keys() <= self.entry_times(member).keys()
