"""The question before signing, on a real terminal. ALTHING names the program."""

import fcntl
import os
import pty
import select
import struct
import subprocess
import tempfile
import termios
import unittest

from support.program import ALTHING, Runner


class Prompt(unittest.TestCase):
    def setUp(self):
        home = tempfile.TemporaryDirectory()
        self.addCleanup(home.cleanup)
        self.place = {"cwd": home.name, "env": {"HOME": home.name}}
        for member in ["ada", "bea", "cid"]:
            self.althing(f"key new {member}")
        self.althing("init --name Test --founder ada --founder bea --founder cid")
        self.althing("propose authorize-model fraud --title Test --approve --as ada")

        self.keyboard, self.terminal = pty.openpty()
        self.addCleanup(os.close, self.keyboard)
        self.addCleanup(os.close, self.terminal)

    def althing(self, line):
        return Runner(**self.place).run(*line.split())

    def start_vote(self, line="vote fraud approve --as bea"):
        streams = dict.fromkeys(["stdin", "stdout", "stderr"], self.terminal)
        vote = subprocess.Popen([ALTHING, *line.split()], **streams, **self.place)
        self.addCleanup(vote.kill)
        return vote

    def read_until(self, expected):
        shown = b""
        while expected not in shown:
            self.assertTrue(select.select([self.keyboard], [], [], 60)[0], shown)
            shown += os.read(self.keyboard, 4096)
        return shown

    def test_a_plan_fits_a_narrow_terminal(self) -> None:
        reason = "Untested" + "-" * 90
        self.althing(f"vote fraud reject --reason {reason} --as cid")
        fcntl.ioctl(self.terminal, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 50, 0, 0))
        self.start_vote()
        lines = self.read_until(b"Sign this?").decode().splitlines()

        quoted = [line for line in lines if "--" in line]
        self.assertGreater(len(quoted), 1, lines)
        self.assertTrue(all(line.startswith("  > ") and len(line) <= 50 for line in quoted), lines)

    def test_input_from_before_the_question_does_not_answer_it(self):
        os.write(self.keyboard, b"y\n")
        self.read_until(b"y")
        vote = self.start_vote()
        self.read_until(b"Sign this?")
        os.write(self.keyboard, b"n\n")

        self.assertEqual(vote.wait(60), 1)
        self.assertEqual(self.althing("proposal show fraud")["status"], "open")

    def test_an_objection_during_the_question_is_shown_before_signing(self):
        vote = self.start_vote()
        self.read_until(b"Sign this?")
        self.althing("vote fraud reject --reason Untested --as cid")
        os.write(self.keyboard, b"y\n")
        self.assertIn(b"Untested", self.read_until(b"Sign this?"))
        os.write(self.keyboard, b"y\n")

        self.assertEqual(vote.wait(60), 0)
        self.assertEqual(self.althing("proposal show fraud")["status"], "passed")

    def test_a_revoked_release_is_approved_if_that_is_confirmed(self):
        self.althing("vote fraud approve --as bea")
        self.althing("propose revoke-model fraud --title Test --approve --as ada")
        self.althing("vote fraud approve --as bea")
        vote = self.start_vote("propose authorize-model fraud --title Test --approve --as ada")
        self.read_until(b"Sign this?")
        os.write(self.keyboard, b"y\n")

        self.assertEqual(vote.wait(60), 0)
        self.assertEqual(self.althing("vote fraud approve --as bea")["status"], "passed")
