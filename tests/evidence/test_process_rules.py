"""Each rule on processes fails on a history that breaks it, and passes on the other side of its boundaries."""

import math
from dataclasses import replace

import harness  # noqa: F401
from facts import Cover, Decision, LateStarts, Overrun, Overruns, Process, Report, Row, StatedLoss
from histories import Case

# The service may run from 0, and is revoked at 50.
SERVICE = [Decision(0, "first", "service", 1), Decision(50, "revocation", "service", None)]
COVERS = [Cover(0, 20, "service", "first"), Cover(25, 50, "service", "second")]


def process(at, seen, over_by=None):
    return Process(at, "c", "service", 1, at, seen, over_by or seen)


def report(since, until, ran, grants=("first", "second")):
    return Report(200, "c", "a day", since, until, (Row("service", ran, grants),))


def found(*delays, member="c"):
    return Overruns(200, member, "verify", tuple(Overrun("service", delay) for delay in delays))


class Starts(Case):
    def test_a_start_before_the_stop_is_not_after_it(self):
        self.breaks(1, *SERVICE, process(48.9, 50), LateStarts(200, "c", "revocation", 1))
        self.passes(*SERVICE, process(48.9, 50), LateStarts(200, "c", "revocation", 0))
        self.passes(*SERVICE, process(49.1, 50), LateStarts(200, "c", "revocation", 1))


class Reports(Case):
    def test_a_report_need_not_have_a_later_process(self):
        self.passes(process(201, 210), report(0, math.inf, ran=0))

    def test_a_period_has_every_process_that_lived_in_it(self):
        self.breaks(4, process(5, 11.1), report(10, 20, ran=0))
        self.passes(process(5, 11.1), report(10, 20, ran=1))
        self.passes(process(5, 10.9), report(10, 20, ran=0))
        self.breaks(4, process(5, 15), process(12, 14), report(10, 20, ran=1))

    def test_a_live_process_needs_a_row(self):
        self.breaks(4, process(5, 15, over_by=math.inf), replace(report(10, 20, ran=0), rows=()))

    def test_a_period_has_no_other_process(self):
        self.breaks(4, process(5, 8.9), report(10, 20, ran=1))
        self.passes(process(5, 9.1), report(10, 20, ran=1))
        self.breaks(4, replace(process(12, 14), member="b"), report(10, 20, ran=1))

    def test_a_restore_may_have_lost_a_process(self):
        self.passes(process(12, 14), report(10, 20, ran=0), StatedLoss(11, 15, "c"))
        self.breaks(4, process(12, 14), report(10, 20, ran=0), StatedLoss(15, 18, "c"))

    def test_it_names_each_grant_that_covered_the_process_in_the_period(self):
        self.breaks(4, *COVERS, process(5, 40), report(0, 45, 1, grants=("first",)))
        self.passes(*COVERS, process(5, 40), report(0, 45, 1))
        self.passes(*COVERS, process(5, 40), report(30, 45, 1, grants=("second",)))
        self.passes(*COVERS, process(5, 25.9), report(0, 45, 1, grants=("first",)))


class Findings(Case):
    def test_a_process_that_was_seen_over_ten_seconds_after_a_stop_is_one(self):
        self.breaks(2, *SERVICE, *COVERS, process(5, 61.1), found())
        self.passes(*SERVICE, *COVERS, process(5, 61.1), found(11.1))
        self.passes(*SERVICE, *COVERS, process(5, 60.9), found())

    def test_no_other_process_is(self):
        self.breaks(1, *SERVICE, process(5, 58.9), found(10.1))
        self.passes(*SERVICE, process(5, 59.1), found(10.05))
        self.breaks(1, *SERVICE, process(5, 70), found(20, member="b"))
        self.breaks(1, *SERVICE, process(5, 70), process(5, 51), found(20, 20))

    def test_a_second_grant_is_no_stop(self):
        handed_over = [SERVICE[0], Decision(20, "second", "service", 1), *COVERS, process(5, 45)]
        self.passes(*handed_over, found())
        self.breaks(1, *handed_over, found(20))

    def test_the_delay_lies_between_the_last_sighting_and_the_end(self):
        killed = [*SERVICE, *COVERS, process(5, 65, over_by=70)]
        self.breaks(2, *killed, found(13.9))
        self.passes(*killed, found(14.1))
        self.passes(*killed, found(20.9))
        self.breaks(1, *killed, found(21.1))

    def test_an_overrun_ends_when_the_process_is_allowed_again(self):
        lifted = [*SERVICE, *COVERS, Decision(65, "lift", "service", 1)]
        self.passes(*lifted, process(5, 100), found(15))
        self.breaks(1, *lifted, process(5, 100), found(50))
        self.breaks(2, *lifted, process(5, 100), found())
        self.passes(*lifted, process(66, 100), found())
