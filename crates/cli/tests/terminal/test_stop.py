"""What `althing stop` asks and waits for on a real terminal."""

import tempfile
import unittest
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from subprocess import DEVNULL

from support.ports import free_port, wait_for_port
from support.program import Runner
from support.terminal import typed

# A replica that has never seen the model needs its full name.
STOP = "stop urn:model:triage --reason Unsafe"
FREEZE = f"{STOP} --freeze"
REVOKE = f"{STOP} --revoke"
EVERYTHING = "stop * --reason Unsafe"
FOR_A_DAY = "propose emergency-freeze triage --duration 1d --title Unsafe --approve"
OFFER = "[y/N]"
WAITING = "Press Enter to stop waiting"


class Stop(unittest.TestCase):
    def found(self, options="", is_approved=True):
        home = self.enterContext(tempfile.TemporaryDirectory())
        self.runner = Runner(env={"HOME": home, "NO_COLOR": "1"}, cwd=home)
        for member in ["ada", "bo", "cy"]:
            self.althing(f"key new {member}")
        self.althing(f"init --name Test --founder ada --founder bo --founder cy {options}")
        if is_approved:
            self.grant = self.approve("prod", options)

    def approve(self, environment, options=""):
        terms = f"authorize-model triage --scope env={environment} --title Test"
        grant = self.althing(f"propose {terms} --approve --as ada {options}")["proposal_id"]
        self.althing(f"vote {grant} approve --as bo {options}")
        return grant

    def althing(self, line, code=0):
        return self.runner.run(*line.split(), code=code)

    def sign(self, line):
        terminal = self.enterContext(typed(self.runner, *line.split()))
        terminal.answer("Sign this?", "y")
        return terminal

    def is_allowed(self):
        return {0: True, 3: False}[self.runner.attempt("check", "triage", "--context", "env=prod").returncode]

    @contextmanager
    def serving(self):
        with self.runner.background("serve", "--listen", f"127.0.0.1:{self.port}", stdout=DEVNULL, stderr=DEVNULL):
            wait_for_port(self.port)
            yield

    def sign_apart(self, first, second):
        """Two members sign on their own replicas, which can reach nobody and have missed the grant."""
        self.found(is_approved=False)
        self.port = free_port()
        with self.serving():
            for name in ["bo", "cy"]:
                self.althing(f"join http://127.0.0.1:{self.port} --ledger {name} --state {name}.state")
            self.approve("prod")
        lines = {"bo": first, "cy": second}
        return [self.sign(f"{line} --as {name} --ledger {name} --state {name}.state") for name, line in lines.items()]

    def test_an_accepted_offer_stops_the_model_and_exits_with_0_only_if_it_does_as_much(self):
        for first, second, expected in [
            (REVOKE, FREEZE, 0),
            (EVERYTHING, FREEZE, 0),
            (EVERYTHING, STOP, 0),
            (FOR_A_DAY, FREEZE, 3),
            (EVERYTHING, REVOKE, 3),
            (REVOKE, EVERYTHING, 3),
            (REVOKE, FOR_A_DAY, 0),
        ]:
            with self.subTest(first=first, second=second):
                self.found()
                self.runner.attempt(*first.split(), "--as", "bo")
                terminal = self.sign(f"{second} --as cy")
                terminal.answer(OFFER, "y")
                self.assertEqual(terminal.exit_code(), expected)
                self.assertFalse(self.is_allowed())

    def test_revoking_one_of_two_grants_is_not_a_stop_even_where_the_model_is_blocked(self):
        self.found()
        self.approve("staging")
        self.althing("block triage")
        self.althing(f"propose revoke-model triage --grant {self.grant} --title Unsafe --approve --as bo")
        terminal = self.sign(f"{FREEZE} --as cy")
        terminal.answer(OFFER, "y")
        self.assertEqual(terminal.exit_code(), 3)
        self.assertEqual(self.althing(f"proposal show {self.grant}")["outcome"], "ended")

    def test_revoking_the_only_grant_is_a_stop_unless_another_is_proposed(self):
        for is_proposed, expected in [(False, 0), (True, 3)]:
            self.found()
            if is_proposed:
                self.althing("propose authorize-model triage --scope env=test --title Next --as ada")
            self.althing(f"propose revoke-model triage --grant {self.grant} --title Unsafe --approve --as bo")
            terminal = self.sign(f"{REVOKE} --as cy")
            terminal.answer(OFFER, "y")
            self.assertEqual(terminal.exit_code(), expected)

    def test_a_name_means_the_vote_that_matters_and_not_the_one_that_was_left_open(self):
        self.found()
        everything = self.althing(f"{EVERYTHING} --as bo", code=3)["stops"][0]["proposal"]
        self.althing(f"{FREEZE} --as cy", code=3)
        self.althing(f"vote {everything} approve --as cy")
        self.althing("receipt create --stop triage --as ada --as bo --out stopped.json")
        self.assertEqual(self.althing("receipt show stopped.json")["proposal"], everything)

        self.althing(f"{REVOKE} --as cy", code=3)
        self.assertEqual(self.althing("vote triage approve --as ada")["kind"], "revoke-model")

    def test_enter_does_not_undo_a_lift_even_one_that_passes_during_the_question(self):
        self.found()
        revocation = self.althing(f"{REVOKE} --as ada", code=3)["stops"][0]["proposal"]
        self.althing(f"{FREEZE} --as ada", code=3)
        self.althing(f"{FREEZE} --as bo")
        lift = self.althing("propose lift-freeze triage --title Mistake --approve --as ada")["proposal_id"]

        with typed(self.runner, "vote", revocation, "approve", "--as", "cy") as terminal:
            terminal.read_until("Sign this?")
            self.althing(f"vote {lift} approve --as bo")
            terminal.answer("", "")
            terminal.read_until("overtaken")
            self.assertEqual(terminal.exit_code(), 3)
        self.assertTrue(self.is_allowed())

    def test_neither_enter_nor_quiet_nor_a_script_signs_an_offer(self):
        self.found()
        self.althing(f"{REVOKE} --as bo", code=3)
        terminal = self.sign(f"{FREEZE} --as cy")
        terminal.answer(OFFER, "")
        self.assertEqual(terminal.exit_code(), 3)
        with typed(self.runner, *FREEZE.split(), "--as", "cy", "--quiet") as quiet:
            self.assertEqual(quiet.exit_code(), 3)
        (other,) = self.althing(f"{FREEZE} --as cy", code=3)["other_stops"]
        self.assertTrue(self.is_allowed())

        self.assertTrue(other["decides"])
        self.althing(other["command"].removeprefix("althing ") + " --as cy")
        self.assertFalse(self.is_allowed())

    def test_votes_from_an_outage_add_up_when_the_host_returns(self):
        terminals = self.sign_apart(FREEZE, FREEZE)
        for terminal in terminals:
            terminal.read_until(WAITING)
        with self.serving():
            self.assertIn(0, [terminal.exit_code() for terminal in terminals])
            self.assertFalse(self.is_allowed())

    def test_plain_stops_from_an_outage_revoke_when_the_host_returns(self):
        self.found()
        self.port = free_port()
        with self.serving():
            for name in ["bo", "cy"]:
                self.althing(f"join http://127.0.0.1:{self.port} --ledger {name} --state {name}.state")
        terminals = [self.sign(f"{STOP} --as {name} --ledger {name} --state {name}.state") for name in ["bo", "cy"]]
        for terminal in terminals:
            terminal.read_until(WAITING)
        with self.serving():
            self.assertIn(0, [terminal.exit_code() for terminal in terminals])
            self.assertEqual(self.althing("check triage --context env=prod", code=3)["reason"], "revoked")

    def test_a_plain_stop_asks_once_and_a_revoked_grant_is_approved_again_at_a_prompt(self):
        self.found()
        self.assertEqual(self.sign(f"{STOP} --as bo").exit_code(), 3)
        self.assertEqual(self.sign(f"{STOP} --as cy").exit_code(), 0)
        for member in ["bo", "cy"]:
            self.assertFalse(self.is_allowed())
            self.assertEqual(self.sign(f"propose renew {self.grant} --approve --as {member}").exit_code(), 0)
        self.assertTrue(self.is_allowed())

    def test_a_stop_with_nothing_to_sign_does_not_wait_for_a_vote_on_another_model(self):
        self.found()
        self.port = free_port()
        replica = "--as bo --ledger bo --state bo.state"
        self.althing(f"{FREEZE} --as ada", code=3)
        self.althing(f"{FREEZE} --as cy")
        with self.serving():
            self.althing(f"join http://127.0.0.1:{self.port} --ledger bo --state bo.state")
        self.althing(f"stop urn:model:other --reason Unsafe {replica}", code=3)

        terminal = self.enterContext(typed(self.runner, *f"{FREEZE} {replica}".split()))
        self.assertEqual(terminal.exit_code(), 3)

    def test_enter_ends_the_wait_and_a_vote_that_arrives_meanwhile_is_offered(self):
        bo, cy = self.sign_apart(REVOKE, FREEZE)
        bo.answer(WAITING, "")
        self.assertEqual(bo.exit_code(), 3)

        cy.read_until(WAITING)
        self.althing(f"{REVOKE} --as ada", code=3)
        with self.serving():
            cy.answer(OFFER, "y")
            self.assertEqual(cy.exit_code(), 0)
            self.assertFalse(self.is_allowed())

    def test_after_90_quiet_days_a_stop_asks_about_the_clock_and_is_signed_whatever_the_answer(self):
        for answer, expected in [("y", []), ("n", ["collecting"])]:
            self.found(f"--now {datetime.now(UTC) - timedelta(days=91):%Y-%m-%dT%H:%M:%SZ}")
            with typed(self.runner, *FREEZE.split(), "--as", "bo") as terminal:
                terminal.answer("Is this clock correct?", answer)
                terminal.answer("Sign this?", "y")
                self.assertEqual(terminal.exit_code(), 3)
            self.assertEqual([stop["state"] for stop in self.althing("status")["pending_stops"]], expected)
