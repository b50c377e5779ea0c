"""Each rule fails on a history that breaks it, and passes on the other side of each of its boundaries."""

import math
import unittest
from dataclasses import replace

import harness  # noqa: F401
from facts import Call, Confirmation, Count, Decision, LocalDenial, Shown, StatedLoss

from rules import judge

# The model may run from 0, is frozen from 10 to 20, and version 2 replaces version 1 at 30.
DECISIONS = [
    Decision(0, "grant", "model", 1),
    Decision(10, "freeze", "model", None),
    Decision(20, "lift", "model", 1),
    Decision(30, "release", "model", 2),
    Decision(5, "another's freeze", "other", None),
]


def call(at, seconds=0, **changes):
    usual = Call(at, "x", "log", "c", "model", 1, "nothing", began=at, ended=at + seconds, stored_by=at + seconds)
    return replace(usual, **changes)


def shown(assessment, member="c"):
    return Shown(40, member, 1, "x", assessment)


class Case(unittest.TestCase):
    def breaks(self, rule, *history):
        self.assertEqual([violation.rule for violation in judge([*DECISIONS, *history])], [rule])

    def passes(self, *history):
        self.assertEqual(judge([*DECISIONS, *history]), [])


class NoFalseAccusation(Case):
    def test_a_yes_is_no_violation_whatever_the_group_has_decided(self):
        for at in (5, 10, 15):
            self.breaks(1, call(at, told="yes"), shown("not_allowed"))
        self.passes(call(15), shown("not_allowed"))

    def test_a_yes_outweighs_a_local_denial(self):
        self.breaks(1, call(5, told="yes"), shown("not_allowed"), LocalDenial(4, 6, "c"))

    def test_only_not_allowed_accuses(self):
        for assessment in ("allowed", "after_stop", "unjudged"):
            self.passes(call(5, told="yes"), shown(assessment))

    def test_a_call_without_an_answer_is_protected_up_to_a_second_before_a_stop(self):
        self.breaks(1, call(8.9), shown("not_allowed"))
        self.passes(call(9.1), shown("not_allowed"))

    def test_it_is_protected_from_a_second_after_a_lift_or_a_release(self):
        self.passes(call(20.9), shown("not_allowed"))
        self.breaks(1, call(21.1), shown("not_allowed"))
        self.passes(call(30.9, version=2), shown("not_allowed"))
        self.breaks(1, call(31.1, version=2), shown("not_allowed"))

    def test_a_call_may_be_dated_at_any_time_until_its_work_begins(self):
        self.passes(call(7, began=9.1), shown("not_allowed"))

    def test_its_own_installation_may_have_denied_it(self):
        denial = LocalDenial(4, 6, "c")
        self.breaks(1, call(2.9), shown("not_allowed"), denial)
        self.passes(call(3.1), shown("not_allowed"), denial)
        self.passes(call(6.9), shown("not_allowed"), denial)
        self.breaks(1, call(7.1), shown("not_allowed"), denial)
        self.breaks(1, call(5), shown("not_allowed"), replace(denial, member="b"))


class NoFalseAlibi(Case):
    def test_it_holds_from_a_second_after_the_stop(self):
        self.passes(call(10.9), shown("allowed"))
        self.breaks(2, call(11.1), shown("allowed"))

    def test_it_holds_until_a_second_before_the_lift(self):
        self.breaks(2, call(18.9), shown("allowed"))
        self.passes(call(19.1), shown("allowed"))

    def test_a_yes_is_no_alibi(self):
        self.breaks(2, call(15, told="yes"), shown("allowed"))

    def test_any_other_assessment_passes(self):
        for assessment in ("after_stop", "not_allowed", "unjudged"):
            self.passes(call(15), shown(assessment))

    def test_a_call_that_asked_before_the_stop_may_run_after_it(self):
        self.passes(call(9, began=12, ended=15), shown("allowed"))

    def test_a_release_stops_only_the_old_version(self):
        self.breaks(2, call(35), shown("allowed"))
        self.passes(call(35, version=2), shown("allowed"))

    def test_a_version_is_not_allowed_before_its_release(self):
        self.breaks(2, call(25, version=2), shown("allowed"))


class NoEarlyEnd(Case):
    def history(self, stated, at, seconds, **changes):
        watched = call(at, seconds, **{"is_watched": True, **changes})
        return watched, shown("unjudged", watched.member), Confirmation(stated, "c", "freeze")

    def test_the_stated_end_may_be_early_only_by_a_skew(self):
        self.breaks(3, *self.history(12.6, at=9, seconds=4))
        self.passes(*self.history(12.8, at=9, seconds=4))

    def test_a_call_that_ends_within_a_second_of_the_stop_may_be_missed(self):
        self.passes(*self.history(10, at=9, seconds=1.9))
        self.breaks(3, *self.history(10, at=9, seconds=2.1))

    def test_a_quick_call_counts_as_of_its_start(self):
        self.passes(*self.history(11.8, at=12, seconds=0.2))
        self.breaks(3, *self.history(11.8, at=12, seconds=0.3))
        self.breaks(3, *self.history(11.6, at=12, seconds=0.2))

    def test_a_call_that_began_when_the_subject_was_allowed_again_does_not_count(self):
        self.breaks(3, *self.history(10, at=18.9, seconds=3))
        self.passes(*self.history(10, at=19.1, seconds=3))

    def test_it_covers_only_the_members_watched_calls_of_the_subject(self):
        for changes in ({"is_watched": False}, {"member": "b"}, {"subject": "other"}):
            self.passes(*self.history(10, at=9, seconds=4, **changes))


class ExactlyOnce(Case):
    def test_a_call_has_one_record(self):
        self.breaks(4, call(5))
        self.passes(call(5), shown("allowed"))
        self.breaks(4, call(5), shown("allowed"), replace(shown("allowed"), number=2))

    def test_a_record_has_a_call_at_its_member(self):
        self.breaks(4, shown("allowed"))
        self.breaks(4, call(5), shown("allowed"), shown("allowed", member="b"))

    def test_a_call_that_did_not_run_has_a_record_only_if_it_may_have_had_a_yes(self):
        failed = call(5, began=None, ended=None)
        self.passes(failed)
        self.passes(failed, shown("allowed"))
        self.breaks(4, replace(failed, told="no"), shown("allowed"))

    def test_a_stated_loss_covers_what_was_stored_between_the_backup_and_the_restore(self):
        loss = StatedLoss(4, 6, "c")
        self.breaks(4, call(3.9), loss)
        self.passes(call(4.1), loss)
        self.passes(call(5.9), loss)
        self.breaks(4, call(6.1), loss)
        self.breaks(4, call(5), replace(loss, member="b"))

    def test_it_covers_an_earlier_call_whose_record_was_held_back(self):
        for stored_by in (5, math.inf):
            self.passes(call(3, stored_by=stored_by), StatedLoss(4, 6, "c"))


class SameCounts(Case):
    def test_the_outputs_agree(self):
        export = Count(40, "c", "export", "uses", 7)
        self.passes(export, replace(export, output="report"))
        self.breaks(5, export, replace(export, output="report", value=8))

    def test_only_the_same_figure_of_the_same_member_is_compared(self):
        export = Count(40, "c", "export", "uses", 7)
        self.passes(export, replace(export, member="b", value=8), replace(export, name="records lost", value=9))
