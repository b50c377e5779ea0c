"""Checks the table from which `.ci/all --since` chooses its suites."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def lines(*command, cwd=ROOT):
    return subprocess.run(command, cwd=cwd, check=True, capture_output=True, text=True).stdout.splitlines()


def files(*paths):
    return set(lines("git", "--glob-pathspecs", "ls-files", "--cached", "--others", "--exclude-standard", "--", *paths))


def table():
    paths, suites = set(), set()
    for row in (ROOT / ".ci/config/suites.txt").read_text().splitlines():
        if row and not row.startswith("#"):
            left, right = row.split("|")
            paths.update(left.split())
            suites.update(right.split())
    return paths, suites


PATHS, SUITES = table()
DEFAULT_SUITES = lines(".ci/all", "--list")
RUN = {suite for suite in DEFAULT_SUITES if suite.startswith("run:")}


def script(suite):
    return suite.partition(":")[0]


class Table(unittest.TestCase):
    def test_every_file_is_in_a_row(self):
        self.assertEqual(files(".") - files(*PATHS), set(), "add their folders to .ci/config/suites.txt")

    def test_no_row_would_cover_a_new_source_folder(self):
        self.assertEqual(PATHS & {".", "src", "crates", "tests", "examples"}, set())

    def test_every_suite_is_in_a_row(self):
        missing = [suite for suite in set(DEFAULT_SUITES) - RUN if not SUITES & {suite, script(suite)}]
        self.assertEqual(missing, [], "add them to .ci/config/suites.txt")

    def test_every_path_and_suite_in_a_row_exists(self):
        self.assertEqual([path for path in PATHS if not files(path)], [])
        self.assertEqual(SUITES - {"all", *DEFAULT_SUITES, *map(script, DEFAULT_SUITES)}, set())


class Since(unittest.TestCase):
    def setUp(self):
        self.checkout = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.checkout)
        shutil.copytree(ROOT / ".ci", self.checkout / ".ci")
        shutil.copy(ROOT / ".gitignore", self.checkout)
        self.git("init")
        self.change("crates/hosting/src/node.rs")
        self.commit()

    def git(self, *arguments):
        lines("git", "-c", "user.name=Test", "-c", "user.email=test@example.org", *arguments, cwd=self.checkout)

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "--no-gpg-sign", "--message", "Change")

    def change(self, path):
        file = self.checkout / path
        file.parent.mkdir(parents=True, exist_ok=True)
        with file.open("a") as text:
            text.write("# changed\n")

    def chosen(self, since="HEAD"):
        return set(lines(".ci/all", "--list", "--since", since, cwd=self.checkout))

    def test_nothing_runs_without_a_change(self):
        self.assertEqual(self.chosen(), set())

    def test_a_change_adds_the_suites_of_its_rows_to_the_required_ones(self):
        for path, expected in [
            ("README.md", set()),
            ("crates/fuzz/src/lib.rs", {"outside:fuzz"}),
            ("tests/evidence/rules.py", {"evidence"}),
            (".ci/determinism", {"determinism", "workflow"}),
            ("Cargo.lock", set(DEFAULT_SUITES)),
        ]:
            with self.subTest(path):
                self.change(path)
                self.assertEqual(self.chosen(), RUN | expected)
                self.commit()
                self.assertEqual(self.chosen("HEAD~"), RUN | expected)

    def test_a_file_that_leaves_hosting_still_needs_both_promises_checked(self):
        self.git("mv", "crates/hosting/src/node.rs", "NOTES.md")
        self.assertLessEqual({"stops", "evidence"}, self.chosen())

    def test_an_unknown_commit_is_an_error(self):
        with self.assertRaises(subprocess.CalledProcessError) as raised:
            self.chosen("no-such-commit")
        self.assertIn("no-such-commit", raised.exception.stderr)
