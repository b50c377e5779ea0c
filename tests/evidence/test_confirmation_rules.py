"""Rule 3 fails on a history that breaks it, and passes on the other side of each of its boundaries."""

from dataclasses import replace

import harness  # noqa: F401
from facts import Confirmation, Decision, RevokedStatus, StatedLoss, Unconfirmed
from histories import Case, call, shown

IDLE = Confirmation(10, "c", "freeze", is_idle=True)


def recorded(at, assessment, **changes):
    return call(at, **{"entrance": "http", **changes}), shown(assessment, changes.get("member", "c"), dated=at)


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


class CallsAfterTheStop(Case):
    def test_a_member_with_one_was_not_idle_however_close_to_the_stop_or_the_lift(self):
        for at in (10.1, 19.9):
            self.breaks(3, *recorded(at, "after_stop"), IDLE)
        self.passes(*recorded(20.1, "after_stop"), IDLE)

    def test_the_stated_end_may_precede_one_only_by_a_skew(self):
        self.breaks(3, *recorded(19.9, "after_stop"), Confirmation(19.5, "c", "freeze"))
        self.passes(*recorded(19.9, "after_stop"), Confirmation(19.7, "c", "freeze"))

    def test_an_imported_call_counts_only_at_a_member_with_other_work(self):
        imported = *recorded(15, "not_allowed", entrance="log"), Confirmation(11, "c", "freeze")
        other = call(9, id="y", entrance="http"), replace(shown("allowed", dated=9), call="y")
        self.breaks(3, *imported, *other)
        self.passes(*imported)

    def test_a_blocked_or_unjudged_call_does_not_count(self):
        self.passes(call(15, entrance="http"), shown("not_allowed", dated=15, is_local=True), IDLE)
        self.passes(*recorded(15, "unjudged"), IDLE)

    def test_only_the_members_calls_of_what_the_stop_ended_count(self):
        for changes in ({"member": "b"}, {"subject": "other"}, {"version": 2}):
            self.passes(*recorded(15, "not_allowed", **changes), IDLE)

    def test_each_of_two_freezes_has_its_own_calls(self):
        again = Decision(21, "again", "model", None)
        self.passes(again, *recorded(22, "after_stop"), IDLE)
        self.breaks(3, again, *recorded(22, "after_stop"), Confirmation(21, "c", "again", is_idle=True))

    def test_a_freeze_of_everything_covers_every_subject(self):
        other = Decision(0, "another's grant", "second", 1), Decision(10, "freeze", "second", None)
        self.breaks(3, *other, *recorded(15, "after_stop", subject="second"), IDLE)

    def test_only_a_later_restore_excuses_the_member(self):
        self.passes(*recorded(15, "after_stop"), IDLE, StatedLoss(8, 11, "c"))
        self.breaks(3, *recorded(15, "after_stop"), IDLE, StatedLoss(8, 9, "c"))


class OnlyALog(Case):
    REVOCATION = Decision(100, "last", "model", None)

    def history(self, at):
        return self.REVOCATION, *recorded(at, "not_allowed", entrance="log", version=2)

    def test_a_member_whose_log_goes_on_was_not_idle(self):
        idle = Confirmation(100, "c", "last", is_idle=True)
        self.breaks(3, *self.history(111.1), idle)
        self.passes(*self.history(110.9), idle)

    def test_a_log_that_ends_in_time_is_not_running(self):
        running = Unconfirmed(200, "c", "last", is_running=True)
        self.breaks(3, *self.history(108.9), running)
        self.passes(*self.history(109.1), running)
        self.passes(*self.history(108.9), replace(running, is_running=False))


class CallsBeforeTheStop(Case):
    def test_a_member_that_was_called_in_the_last_minute_was_not_idle(self):
        late = Decision(100, "late", "model", None), Confirmation(100, "c", "late", is_idle=True)
        self.breaks(3, *late, *recorded(41.1, "allowed", version=2))
        self.passes(*late, *recorded(40.9, "allowed", version=2))

    def test_any_stated_end_will_do(self):
        self.passes(*recorded(9, "allowed"), Confirmation(8, "c", "freeze"))

    def test_an_imported_call_does_not_count(self):
        self.passes(*recorded(9, "allowed", entrance="log"), IDLE)


class AfterTheWork(Case):
    def test_a_normal_exit_leaves_nothing_to_wait_for(self):
        self.breaks(3, *recorded(5, "allowed", ending="exit"), Unconfirmed(40, "c", "freeze"))
        self.passes(*recorded(5, "allowed", ending="exit"), Unconfirmed(40, "b", "freeze"))
        self.passes(*recorded(5, "allowed", ending="exit"), Unconfirmed(40, "c", "another's freeze"))

    def test_a_status_has_an_item_exactly_where_the_revoked_model_was_used(self):
        used = recorded(5, "allowed", told="yes")
        self.breaks(3, *used, RevokedStatus(40, "c", "model", has_item=False))
        self.passes(*used, RevokedStatus(40, "c", "model", has_item=True))
        self.breaks(3, *used, RevokedStatus(40, "b", "model", has_item=True))
        self.passes(*used, RevokedStatus(40, "b", "model", has_item=False))
