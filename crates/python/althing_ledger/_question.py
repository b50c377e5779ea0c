"""Authorization questions."""

import math
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Any
from urllib.parse import urlencode

from . import _freshness
from ._retry import deliver_leases_once, deliver_meanwhile
from ._server import NotAllowed, Rejected, Unreachable, address, ask
from ._starts import ANSWER_FIELDS, Start, start_after
from ._waiting import note_decision, note_failure


class UnknownSubject(NotAllowed):
    """A denial only because the group never decided on this name."""


def full_name(subject: str, kind: str) -> str:
    """The subject as the server reads it."""
    if str(subject).lower().startswith(("did:", "urn:")):
        return str(subject)
    return f"urn:{'model' if kind == 'model' else 'agent'}:{subject}"


class Question:
    """Whether a subject may act in a context."""

    start: Start
    """From the check that let the call start. The later checks of a stream don't change it."""

    def __init__(self, subject: str, kind: str, context: Mapping[str, object]) -> None:
        self.subject, self.kind = full_name(subject, kind), kind
        self.context = {str(key): f"{value}" for key, value in context.items()}
        self.grant: str | None = None
        self.entry = 0
        """The last entry behind the latest yes."""
        self.fresh_until = -math.inf
        """When the latest yes passes a freshness limit, by `_freshness.now`."""
        self.is_denied_for_files = False
        """Whether the latest denial's closest grant names other files than the context does."""
        self.checked_at = time.monotonic()
        pairs = sorted(("context", f"{key}={value}") for key, value in context.items())
        self.query = urlencode([("subject", self.subject), *pairs])
        self._own_query = f"{urlencode({'kind': kind})}&{self.query}"
        self._answered_query = self._own_query

    def admit(self) -> dict[str, Any]:
        """Checks a call that is about to start. Returns the grant's limits, or raises `NotAllowed`."""
        yes = self.check()
        self.start = start_after(yes)
        return dict(yes["obligations"])

    def check(self) -> dict[str, Any]:
        """Returns the server's yes, or raises `NotAllowed`."""
        asked_at = _freshness.now()
        try:
            answer = self._ask()
        except Unreachable as problem:
            if not isinstance(problem, Rejected):
                note_failure(problem)
            raise
        finally:
            self.checked_at = time.monotonic()
        note_decision()
        deliver_meanwhile()
        deliver_leases_once()
        _freshness.pass_on_warning(answer)

        if answer.get("allowed") is not True:
            self.is_denied_for_files = "artifact" in (answer.get("outside") or ())
            if answer.get("name_stopped"):
                raise NotAllowed(f"{self.subject} may not run: this spelling is revoked, frozen or blocked.")
            is_unknown = answer.get("reason") == "no-grant" and not answer.get("local_denial")
            raise (UnknownSubject if is_unknown else NotAllowed)(answer.get("sentence") or answer.get("detail"))

        _freshness.require_fresh(answer)
        self.fresh_until = _freshness.fresh_until(answer, asked_at)
        self.grant, self.entry = answer["grant"], answer["as_of_seq"]
        return answer

    def _ask(self) -> dict[str, Any]:
        under_any_grant = f"kind=agent&delegations=true&{self.query}"
        if self.kind == "agent":
            return self._send(under_any_grant)
        answer = self._send(self._own_query)
        if self.kind == "delegation" and answer.get("allowed") is True:
            # A check of that kind does not show that the delegation's holder was revoked as a whole.
            whole = self._send(under_any_grant)
            if whole.get("allowed") is not True:
                return whole
        return answer

    def _send(self, query: str) -> dict[str, Any]:
        self._answered_query = query
        answer = ask("GET", f"/v1/check?{query}")
        if "allowed" in answer:
            _require_complete(answer)
        return answer

    def count_denial(self) -> None:
        """Reports a denied attempt. The gate aggregates them, which a short-lived process can't."""
        with suppress(Unreachable):
            ask("GET", f"/v1/gate?{self._answered_query}")


def _require_complete(answer: Mapping[str, Any]) -> None:
    """A missing field would pass for a harmless value, such as a fresh ledger or a grant without limits."""
    required = [*ANSWER_FIELDS, "obligations", "host_age_seconds"]
    if answer.get("host_age_seconds") is not None:  # Only a host may be sure that it has every decision.
        required.append("staleness_seconds")
    if missing := [name for name in required if name not in answer]:
        raise Rejected(f"upgrade required: the server at {address()} answers without {', '.join(missing)}")
