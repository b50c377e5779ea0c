"""The exceptions cover only what they say, and the manual lists the same ones."""

import re
import unittest
from pathlib import Path

from exceptions import EXCEPTIONS, exception_for
from oracle import Violation
from test_oracle import plan_of

from plan import DAY, HOUR, Entrance, Fault

PROMISE = Path(__file__).resolve().parents[2] / "docs/reference/promise.md"


class Exceptions(unittest.TestCase):
    def test_each_exception_covers_its_case_and_not_the_nearest_other(self):
        restored = plan_of("servers", Fault("restore", "c", "after"))
        late = Violation(1, "not acknowledged although the signers could meet")
        latecomer = Violation(1, "not acknowledged to a late member", "c")
        unrecorded = Violation(4, "recorded only after a further command")
        split = plan_of("servers", Fault("kill-server", "a"), signers=("b", "c"), has_urls=False)
        stalled = plan_of("servers", Fault("stall-disk", "c"))
        cases = [
            (plan_of("servers", Fault("shift-clock", "a", amount=-DAY)), late, True),
            (plan_of("servers", Fault("shift-clock", "a", amount=-HOUR)), late, False),
            (plan_of("servers", Fault("shift-clock", "c", amount=-DAY)), late, False),
            (plan_of("one-peer", Fault("kill-server", "a", "after")), latecomer, True),
            (plan_of("one-peer", Fault("kill-server", "a")), latecomer, False),
            (plan_of(), Violation(3, "unaware without a warning", "c"), True),
            (plan_of(), Violation(3, "cut off without a warning", "c"), False),
            (split, unrecorded, True),
            (plan_of("servers", Fault("kill-server", "a"), signers=("b", "c")), unrecorded, False),
            (split, Violation(4, "a majority's stop needs a further command", "c"), False),
            (plan_of("host-database"), Violation(4, "never confirmed", member="a"), True),
            (plan_of("host-database"), Violation(4, "never confirmed", member="b"), False),
            (plan_of("host-database"), Violation(5, "false receipt", "a", member="a"), False),
            (plan_of("all-database"), Violation(4, "no receipt"), True),
            (plan_of("host-database"), Violation(4, "no receipt"), False),
            (plan_of("all-database"), Violation(4, "never enters the ledger"), False),
            (restored, Violation(4, "never confirmed", member="c"), True),
            (restored, Violation(4, "never confirmed", member="b"), False),
            (plan_of("servers", Fault("restore", "c")), Violation(4, "never confirmed", member="c"), False),
            (plan_of("serverless", Fault("restore", "a")), Violation(4, "never confirmed", member="a"), True),
            (plan_of("servers", Fault("restore", "a")), Violation(4, "never confirmed", member="a"), False),
            (plan_of("serverless"), Violation(4, "needs a command", "c"), True),
            (plan_of("serverless"), Violation(4, "needs a command", "a"), False),
            (plan_of("serverless"), Violation(4, "never confirmed", member="c"), False),
            (plan_of("serverless"), Violation(4, "delivered only by a command", "b"), True),
            (plan_of("servers"), Violation(4, "delivered only by a command", "b"), False),
            (plan_of("serverless"), Violation(4, "not in the ledger after exit code 0"), False),
            (plan_of("serverless"), Violation(4, "runs on after exit code 0", "a"), False),
            (stalled, Violation(7, "hangs", "c", Entrance("mcp", "c")), True),
            (stalled, Violation(7, "hangs", "c", Entrance("embedded", "c")), False),
            (stalled, Violation(7, "hangs", "b"), False),
        ]
        for plan, violation, is_covered in cases:
            with self.subTest(f"{violation} in {plan.deployment}"):
                self.assertEqual(exception_for(plan, violation) is not None, is_covered)

        used = {exception_for(plan, violation) for plan, violation, is_covered in cases if is_covered}
        self.assertEqual(used, set(EXCEPTIONS))

    def test_the_manual_has_the_same_table(self):
        rows = re.findall(r"^\| (\d) \| (.*) \| (.*) \|$", PROMISE.read_text(), re.M)
        self.assertEqual(rows, [(str(each.rule), each.text, each.reason) for each in EXCEPTIONS])
