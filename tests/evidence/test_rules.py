"""Each rule fails on a history that breaks it, and passes on the other side of each of its boundaries."""

import math
from dataclasses import replace

import harness  # noqa: F401
from facts import Content, Count, LocalDenial, StatedLoss
from histories import Case, call, shown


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


class BadEndings(Case):
    def test_a_killed_call_needs_a_record_too(self):
        killed = call(5, 1, told="yes", ending="killed", stored_by=math.inf)
        self.breaks(4, killed)
        self.passes(killed, shown("allowed"))

    def test_a_record_has_the_calls_hash_and_all_delivered_chunks(self):
        content = Content("1f", ("a", "b"))
        stream = call(5, content=content)
        self.passes(stream, shown("allowed", content=content))
        self.breaks(4, stream, shown("allowed", content=replace(content, chunks=("a",))))
        self.breaks(4, stream, shown("allowed", content=replace(content, input_sha256="2e")))

    def test_a_call_does_not_run_after_its_time_limit(self):
        self.breaks(4, call(5, ending="time-limit"), shown("allowed"))
        self.passes(call(5, ending="time-limit", began=None, ended=None))


class SameCounts(Case):
    def test_the_outputs_agree(self):
        export = Count(40, "c", "export", "uses", 7)
        self.passes(export, replace(export, output="report"))
        self.breaks(5, export, replace(export, output="report", value=8))

    def test_only_the_same_figure_of_the_same_member_is_compared(self):
        export = Count(40, "c", "export", "uses", 7)
        self.passes(export, replace(export, member="b", value=8), replace(export, name="records lost", value=9))
