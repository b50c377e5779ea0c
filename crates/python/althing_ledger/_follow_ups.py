"""Follow-ups, which must not overtake their call: the server could not erase them with the call's person."""

import time

from ._interruptions import ignoring
from ._retry import send_or_keep
from ._server import Unreachable
from ._spool import deliver_unless_busy, has_deliverable
from ._transcripts import Transcript
from ._worker import CLOSE_TIMEOUT, hand_over, is_recording

DELIVERY_SECONDS = 0.25
"""How long a follow-up delivers earlier records, before it queues behind the rest."""


def record_follow_up(request: str, line: str) -> None:
    # To its caller, such a stream has ended.
    if Transcript.run_after_failed_stream(request, lambda: _send_in_order(line)):
        return
    if is_recording(request):
        job = hand_over(lambda: _send_in_order(line), request)
        job.wait(CLOSE_TIMEOUT)
        job.raise_if_failed()
    else:
        _send_in_order(line)


def _send_in_order(line: str) -> None:
    with ignoring(OSError):
        deliver_unless_busy(time.monotonic() + DELIVERY_SECONDS)
    problem = Unreachable("earlier records are still waiting") if has_deliverable("waiting") else None
    send_or_keep("/v1/records/follow-up", line, problem)
