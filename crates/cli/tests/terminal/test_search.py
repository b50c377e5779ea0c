"""A long search shows its progress to a person, and to nobody else. ALTHING names the program."""

import unittest

from support.program import Runner
from support.terminal import typed

SEARCH = ["simulate", "search", "--runs", "2"]


class Progress(unittest.TestCase):
    def test_a_terminal_sees_each_run_begin(self):
        with typed(Runner(), *SEARCH) as terminal:
            self.assertRegex(terminal.read_until("2 seeds tried"), "Run 1 of 2.*Run 2 of 2")
            self.assertEqual(terminal.exit_code(), 0)

    def test_a_log_gets_no_progress(self):
        result = Runner().attempt(*SEARCH)
        self.assertEqual((result.returncode, result.stderr), (0, ""))
