"""Authorization questions, and the denials that outlast an outage of the server."""

import os
import time
from collections.abc import Mapping
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from . import _freshness
from ._interruptions import ignoring, reraise_if_callers
from ._probe import check_unless_hung
from ._retry import deliver_leases_once, deliver_meanwhile
from ._server import NotAllowed, Rejected, Shortage, Unreachable, address, ask, state_directory
from ._spool import log
from ._starts import ANSWER_FIELDS, start_after, unchecked_start

MAX_CONTEXTS = 1_000
"""The most denied contexts that are remembered for one model. Further denials apply to the whole model."""

_unsaved: dict[Path, int] = {}
"""The times of denials that could not be written to disk."""


class UnknownSubject(NotAllowed):
    """A denial only because the group never decided on this name."""


class Question:
    """Whether a subject may act in a context."""

    def __init__(self, subject: str, kind: str, context: Mapping[str, object], may_run_unchecked: bool = False) -> None:
        self._may_run_unchecked = may_run_unchecked
        # Mapped here as well as in the server, so that both spellings share their remembered denials.
        if not str(subject).lower().startswith(("did:", "urn:")):
            subject = f"urn:{'model' if kind == 'model' else 'agent'}:{subject}"
        self.subject, self.kind = str(subject), kind
        self.context = {str(key): f"{value}" for key, value in context.items()}
        self.grant: str | None = None
        self.entry = 0
        """The last entry behind the latest yes."""
        self.start = unchecked_start()
        """From the check that let the call start. The later checks of a stream don't change it."""
        self.is_denied_for_files = False
        """Whether the latest denial's closest grant names other files than the context does."""
        self.checked_at = time.monotonic()
        pairs = sorted(("context", f"{key}={value}") for key, value in context.items())
        self.query = urlencode([("subject", subject), *pairs])
        self._own_query = f"{urlencode({'kind': kind})}&{self.query}"
        self._answered_query = self._own_query

    def admit(self) -> dict[str, Any]:
        """Checks a call that is about to start. Returns the grant's limits, or raises `NotAllowed`."""
        try:
            yes = self.check()
        except Unreachable:  # The call may start all the same.
            self.start = unchecked_start()
            raise
        self.start = start_after(yes)
        return dict(yes["obligations"])

    def check(self) -> dict[str, Any]:
        """Returns the server's yes, or raises `NotAllowed`."""
        asked_at, started = time.time_ns(), _freshness.now()
        _freshness.max_staleness()  # A mistyped limit is no denial to remember.
        try:
            answer = self._ask()
        except Shortage:  # This is no denial to remember.
            raise
        except Rejected:
            self._remember(for_all_contexts=True)
            raise
        except Unreachable as outage:
            if any(_denied_at(marker) is not None for marker in self._markers()):
                raise Rejected(f"{self.subject} stays denied until the server allows it: {outage}") from outage
            if self.kind == "model" and (limit := _freshness.exceeded_limit(self.subject, self.query)):
                raise Rejected(f"{self.subject} may not run, because {limit}: {outage}") from outage
            raise
        finally:
            self.checked_at = time.monotonic()
        deliver_meanwhile()
        deliver_leases_once()
        _freshness.pass_on_warning(answer)

        if answer.get("allowed") is not True:
            self._remember(for_all_contexts=answer.get("reason") not in (None, "out-of-scope"))
            self.is_denied_for_files = "artifact" in (answer.get("outside") or ())
            if answer.get("name_stopped"):
                raise NotAllowed(f"{self.subject} may not run: this spelling is revoked, frozen or blocked.")
            is_unknown = answer.get("reason") == "no-grant" and not answer.get("local_denial")
            raise (UnknownSubject if is_unknown else NotAllowed)(answer.get("sentence") or answer.get("detail"))

        if self.kind == "model":  # Nothing else ever runs during an outage.
            _freshness.remember_yes(self.subject, self.query, answer, started)
        _freshness.require_fresh(answer)
        self._forget(asked_at)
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
        target = f"/v1/check?{query}"
        answer = check_unless_hung(target) if self._may_run_unchecked else ask("GET", target)
        if "allowed" in answer:
            _require_complete(answer)
        return answer

    def count_denial(self) -> None:
        """Reports a denied attempt. The gate aggregates them, which a short-lived process can't."""
        with suppress(Unreachable):
            ask("GET", f"/v1/gate?{self._answered_query}")

    def _markers(self) -> list[Path]:
        """The files for a denial in this context and in all. They are empty, so they fit on a full disk."""
        if self.kind != "model":  # Nothing else ever runs during an outage.
            return []
        directory = state_directory("denied-v1") / sha256(self.subject.encode()).hexdigest()
        return [directory / sha256(self.query.encode()).hexdigest(), directory / "all"]

    def _remember(self, for_all_contexts: bool) -> None:
        now = time.time_ns()
        for marker in self._markers()[: 2 if for_all_contexts else 1]:
            try:
                marker.parent.mkdir(0o700, parents=True, exist_ok=True)
                fits = marker.exists() or len(os.listdir(marker.parent)) < MAX_CONTEXTS
                saved = marker if fits else marker.with_name("all")
                saved.touch(0o600)
                os.utime(saved, ns=(now, now))
            except OSError as error:
                reraise_if_callers(error)
                if not _unsaved:
                    log.warning("Only this process remembers denials; set ALTHING_STATE to a writable path: %s", error)
                _unsaved[marker if len(_unsaved) < MAX_CONTEXTS else marker.with_name("all")] = now

    def _forget(self, asked_at: int) -> None:
        for marker in self._markers():
            # A slow yes must not erase a denial that another process received in the meantime.
            if (denied_at := _denied_at(marker)) is not None and denied_at < asked_at:
                _unsaved.pop(marker, None)
                with ignoring(OSError):
                    marker.unlink()


def _require_complete(answer: Mapping[str, Any]) -> None:
    """A missing field would pass for a harmless value, such as a fresh ledger or a grant without limits."""
    required = [*ANSWER_FIELDS, "obligations", "host_age_seconds"]
    if answer.get("host_age_seconds") is not None:  # Only a host may be sure that it has every decision.
        required.append("staleness_seconds")
    if missing := [name for name in required if name not in answer]:
        raise Rejected(f"upgrade required: the server at {address()} answers without {', '.join(missing)}")


def _denied_at(marker: Path) -> int | None:
    try:
        return _unsaved.get(marker) or marker.stat().st_mtime_ns
    except PermissionError:
        # Another user has saved a denial of this subject, and nothing shows that it has ended.
        return time.time_ns() if os.path.isdir(marker.parent) else None
    except OSError as error:
        reraise_if_callers(error)
        return None
