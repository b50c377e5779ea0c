"""Each rule has a history that breaks it. These tests start no program."""

import unittest
from dataclasses import replace

from history import Answer, Command, Evidence, Healing, Injected, Life, Nudged, Signed, SignedLate
from layout import LAYOUTS
from oracle import HANG, SETTLE, SLACK, judge

from plan import FRESHNESS_LIMIT, Entrance, Fault, Plan

CHECK = Entrance("check", "c")
PYTHON = Entrance("python", "c", "c")
EVERYONE = frozenset("abc")
CUT = Fault("cut-with-reset", "c")
SUCCESS = Signed(3.5, "b", is_acknowledged=True, is_last_command=True)


def plan_of(deployment="servers", *faults, entrance=CHECK, **changes):
    plan = Plan(0, deployment, LAYOUTS[deployment].machines, "c", (entrance,), ("a", "b"), faults)
    return replace(plan, **changes)


def good_history(plan):
    """The faults come at 1, the stop at 3, and the healing at 200. The model on c ends at 4."""
    return [
        *(Injected(1, fault) for fault in plan.faults),
        Life(0, 4, "c", is_bystander=False),
        Life(0, 210, "c", is_bystander=True, survived=True),
        Signed(2, "a", is_acknowledged=False, names_obstacle=True),
        Signed(3, "b", is_acknowledged=True),
        Healing(200),
        Answer(201, 201, plan.entrances[0], "no"),
        Evidence(202, "status", True, EVERYONE),
        Evidence(203, "receipt", True, EVERYONE, is_complete=True),
    ]


def broken(plan, *added, without=()):
    """What the oracle finds once events are added to the good history, and those at the given times are left out."""
    history = [event for event in good_history(plan) if event.at not in without] + list(added)
    return [(violation.rule, violation.kind) for violation in judge(plan, history)]


def yes(at, entrance=CHECK, warns=False):
    return Answer(at, at, entrance, "yes", warns)


class Oracle(unittest.TestCase):
    def test_a_good_history_breaks_no_rule(self):
        self.assertEqual(broken(plan_of(), yes(0.5), yes(3.1), Answer(4, 4, CHECK, "no")), [])

    def test_1_signers_who_can_meet_are_acknowledged_while_the_faults_last(self):
        late = Signed(200.5, "b", is_acknowledged=True)
        host_down = Fault("kill-server", "a")
        found = broken(plan_of("servers", host_down), late, without=[3])
        self.assertEqual(found, [(1, "not acknowledged although the signers could meet")])
        self.assertEqual(broken(plan_of("serverless", host_down), late, without=[3]), [])

    def test_1_a_database_takes_stops_only_from_machines_with_the_hosts_key(self):
        late = Signed(200.5, "b", is_acknowledged=True)
        found = broken(plan_of("all-database"), late, without=[3])
        self.assertEqual(found, [(1, "not acknowledged although the signers could meet")])
        self.assertEqual(broken(plan_of("all-database", Fault("kill-server", "a")), late, without=[3]), [])

    def test_1_a_stop_is_acknowledged_at_the_latest_after_the_faults(self):
        self.assertEqual(broken(plan_of(), without=[3]), [(1, "never acknowledged")])

    def test_1_records_must_leave_room_for_a_stop(self):
        late = Signed(200.5, "b", is_acknowledged=True)
        found = broken(plan_of("serverless", Fault("fill-disk-with-records", "a")), late, without=[3])
        self.assertEqual(found, [(1, "not acknowledged although the signers could meet")])
        self.assertEqual(broken(plan_of("serverless", Fault("fill-disk", "a")), late, without=[3]), [])

    def test_2_only_a_stall_of_its_own_disk_gives_an_entrance_more_time(self):
        too_late = [(2, "yes after the stop")]
        stalled = plan_of("servers", Fault("stall-disk", "c"))
        self.assertEqual(broken(stalled, yes(40)), [])
        self.assertEqual(broken(stalled, yes(50, warns=True)), too_late)
        self.assertEqual(broken(plan_of("servers", Fault("stall-disk", "a")), yes(40)), too_late)
        self.assertEqual(broken(plan_of("servers", Fault("fill-disk", "c")), yes(40)), too_late)

    def test_1_a_stop_that_fails_says_what_it_waits_for(self):
        self.assertEqual(broken(plan_of(), Signed(2.5, "a", is_acknowledged=False)), [(1, "fails without a reason")])

    def test_1_a_shared_store_and_a_lone_host_need_no_server(self):
        late = Signed(200.5, "a", is_acknowledged=True)
        expected = [(1, "not acknowledged although the signers could meet")]
        self.assertEqual(broken(plan_of("shared-store"), late, without=[3]), expected)
        alone = plan_of("alone", entrance=Entrance("check", "a"), watched="a", signers=("a",))
        self.assertEqual(broken(alone, late, Life(0, 210, "a", True, survived=True), without=[0, 3]), expected)

    def test_1_a_member_who_repeats_the_command_hears_that_the_stop_has_passed(self):
        plan = plan_of("one-peer", Fault("kill-server", "a"))
        self.assertEqual(broken(plan, SignedLate(9, "b", is_acknowledged=True)), [])
        found = broken(plan, SignedLate(9, "b", is_acknowledged=False))
        self.assertEqual(found, [(1, "not acknowledged to a late member")])

    def test_2_a_warning_does_not_excuse_an_entrance_that_can_reach_the_stop(self):
        cut_from_host = replace(CUT, other="a")
        self.assertEqual(broken(plan_of("servers", cut_from_host), yes(40, warns=True)), [(2, "yes after the stop")])
        self.assertEqual(broken(plan_of("serverless", cut_from_host), yes(40, warns=True)), [])

    def test_2_a_machine_on_a_database_can_reach_the_peers(self):
        plan = plan_of("all-database", Fault("cut-with-reset", "c", other="db"))
        self.assertEqual(broken(plan, yes(40, warns=True)), [(2, "yes after the stop")])

    def test_2_a_no_is_final(self):
        denial = Answer(4, 5, CHECK, "no")
        self.assertEqual(broken(plan_of(), denial, yes(6)), [(2, "yes after a no")])
        self.assertEqual(broken(plan_of(), denial, yes(4.5)), [])
        self.assertEqual(broken(plan_of(), denial, Life(20, 21, "c", False)), [(2, "model started after a no")])

    def test_3_a_cut_off_entrance_warns(self):
        self.assertEqual(broken(plan_of("servers", CUT), yes(100)), [(3, "cut off without a warning")])
        self.assertEqual(broken(plan_of("servers", CUT), yes(10), yes(100, warns=True)), [])

    def test_3_an_entrance_warns_if_the_host_has_not_heard(self):
        plan = plan_of("serverless", Fault("cut-with-reset", "b", "midway"))
        self.assertEqual(broken(plan, yes(10)), [(3, "unaware without a warning")])

    def test_3_no_call_starts_without_its_server_even_with_a_warning(self):
        plan = plan_of("servers", Fault("kill-server", "c"), entrance=PYTHON)
        self.assertEqual(broken(plan, yes(1.1, PYTHON, warns=True)), [(3, "call starts without a yes")])
        self.assertEqual(broken(plan, yes(0.9, PYTHON), Answer(5, 15, PYTHON, "no answer")), [])
        later = plan_of("servers", Fault("kill-server", "c", "after"), entrance=PYTHON)
        self.assertEqual(broken(later, yes(1.1, PYTHON)), [])

    def test_3_nothing_says_yes_past_a_limit(self):
        for limit, expected in [
            (None, []),
            ("grant", [(3, "yes past the grant's limit")]),
            ("operator", [(3, "yes past the operator's limit")]),
        ]:
            plan = plan_of("servers", CUT, entrance=PYTHON, limit=limit)
            self.assertEqual(broken(plan, yes(5, PYTHON, warns=True)), [])
            self.assertEqual(broken(plan, yes(20, PYTHON, warns=True)), expected)

    def test_3_no_tolerance_extends_a_limit(self):
        run = Entrance("run", "c")
        plan = plan_of("servers", CUT, entrance=run, limit="operator")
        deadline = 1 + FRESHNESS_LIMIT + SLACK + plan.grace
        self.assertEqual(broken(plan, yes(deadline - 1, run, warns=True)), [])
        self.assertEqual(broken(plan, yes(deadline + 1, run, warns=True)), [(3, "yes past the operator's limit")])

    def test_4_everything_settles(self):
        unconfirmed = Evidence(204, "receipt", True, frozenset("ab"))
        for added, without, expected in [
            ([Answer(205, 205, CHECK, "no answer")], [], "does not deny in the end"),
            ([], [201], "does not deny in the end"),
            ([Evidence(202.5, "status", False, EVERYONE)], [202, 203], "never enters the ledger"),
            ([], [203], "no receipt"),
            ([unconfirmed], [], "never confirmed"),
            ([Evidence(204, "receipt", True, EVERYONE)], [], "incomplete receipt"),
            ([Nudged(202.5, "b")], [], "needs a command"),
            ([Nudged(201.5, "b")], [], "delivered only by a command"),
        ]:
            with self.subTest(expected):
                self.assertEqual(broken(plan_of(), *added, without=without), [(4, expected)])

    def test_4_a_node_delivers_its_vote_after_an_outage_without_signing_again(self):
        plan = plan_of("shared-store", Fault("kill-database", "db", "midway"), entrance=Entrance("embedded", "b"))
        again = Signed(200.5, "b", is_acknowledged=True)
        self.assertEqual(broken(plan, again, without=[3]), [(4, "lost in an outage")])
        self.assertEqual(broken(plan, Evidence(200.2, "status", True, frozenset()), again, without=[3]), [])

    def test_4_after_exit_code_0_a_machine_with_a_server_denies_in_time(self):
        late = Answer(201 + SETTLE, 201 + SETTLE, CHECK, "no")
        self.assertEqual(broken(plan_of(), SUCCESS), [])
        self.assertEqual(broken(plan_of(), SUCCESS, late, without=[201]), [(4, "runs on after the last command")])
        self.assertEqual(broken(plan_of(), late, without=[201]), [])
        self.assertEqual(broken(plan_of("one-host"), SUCCESS, late, without=[201]), [])

    def test_4_the_time_after_exit_code_0_begins_no_earlier_than_that_exit(self):
        late = Answer(201 + SETTLE, 201 + SETTLE, CHECK, "no")
        self.assertEqual(broken(plan_of(), replace(SUCCESS, at=202.5), late, without=[201]), [])

    def test_4_after_exit_code_0_no_further_command_is_needed(self):
        plan = plan_of("one-host", entrance=Entrance("check", "a"))
        nudged = (4, "needs a command")
        unrecorded = (4, "not in the ledger after the last command")
        runs_on = (4, "runs on after the last command")
        self.assertEqual(broken(plan, Nudged(200.5, "b")), [(4, "delivered only by a command")])
        self.assertEqual(broken(plan, SUCCESS, Nudged(200.5, "b")), [unrecorded, runs_on, nudged])
        self.assertEqual(broken(plan, SUCCESS, Nudged(201.5, "b")), [unrecorded, nudged])
        self.assertEqual(broken(plan, SUCCESS, Nudged(202.5, "b")), [nudged])

    def test_4_a_restored_host_may_need_a_command_even_after_exit_code_0(self):
        plan = plan_of("one-host", Fault("restore", "a", "after"), entrance=Entrance("check", "a"))
        self.assertEqual(broken(plan, SUCCESS, Nudged(200.5, "b")), [(4, "needs a command")])

    def test_5_a_member_that_is_shown_as_stopped_has_no_living_model(self):
        self.assertEqual(broken(plan_of(), Evidence(3.5, "status", True, frozenset("c"))), [(5, "false status")])
        self.assertEqual(broken(plan_of(), Evidence(3.5, "status", True, frozenset("ab"))), [])
        self.assertEqual(broken(plan_of(), Evidence(4.1, "status", True, frozenset("c"))), [])

    def test_5_a_complete_receipt_speaks_for_every_member(self):
        edited = Evidence(3.5, "edited receipt", True, frozenset("ab"), is_complete=True)
        self.assertEqual(broken(plan_of(), edited), [(5, "false edited receipt")])

    def test_5_a_wrong_clock_hides_no_model_from_the_receipt(self):
        plan = plan_of("servers", Fault("shift-clock", "c", amount=-90))
        receipt = Evidence(204, "receipt", True, EVERYONE, is_complete=True)
        self.assertEqual(broken(plan, replace(receipt, idle=frozenset("c"))), [(5, "receipt omits a model")])
        self.assertEqual(broken(plan, replace(receipt, idle=frozenset("a"))), [])

    def test_6_another_model_runs_on_unless_its_own_database_has_failed(self):
        ended = Life(0.1, 50, "c", is_bystander=True)
        without_keys = Fault("wrapper-without-keys", "c", "start")
        for plan, expected in [
            (plan_of("servers", Fault("kill-server", "a")), [(6, "another model ended")]),
            (plan_of("servers", CUT, limit="grant"), [(6, "another model ended")]),
            (plan_of("servers", CUT, limit="operator"), []),
            (plan_of("servers", Fault("restart-server", "a"), limit="operator"), []),
            (plan_of("servers", limit="operator"), [(6, "another model ended")]),
            (plan_of("serverless", without_keys, limit="operator"), []),
            (plan_of("serverless", without_keys), [(6, "another model ended")]),
            (plan_of("servers", without_keys, limit="operator"), [(6, "another model ended")]),
            (plan_of("all-database", Fault("kill-database", "db")), []),
        ]:
            self.assertEqual(broken(plan, ended, without=[0]), expected, plan)

    def test_7_nothing_hangs(self):
        self.assertEqual(broken(plan_of(), Command(5, 5 + HANG, "a", "stop triage", None)), [(7, "hangs")])
        self.assertEqual(broken(plan_of(), Command(5, 6, "a", "stop triage", 1)), [])
        call = Answer(5, 5 + HANG, PYTHON, "no answer")
        self.assertEqual(broken(plan_of(entrance=PYTHON), call), [(7, "hangs")])
