"""Holds the recorded stories to the rules that a reader of their diff could miss."""

import re
import unittest
from collections import Counter

from error_codes import ROOT

STORIES = sorted(ROOT.glob("tests/screens/*.md"))


def screens(story):
    """Each command of a story, with its output."""
    for block in re.findall(r"```console.*?\n(.*?)```", story.read_text(), re.S):
        for screen in re.split(r"^\$ ", block.replace("\\\n", ""), flags=re.M)[1:]:
            command, _, output = screen.partition("\n")
            yield command, output


def plans(story):
    return [output for _, output in screens(story) if re.match(r"You [\w ]+:\n", output)]


class Screens(unittest.TestCase):
    def test_a_plan_names_another_vote_once_outside_commands(self):
        counts = Counter()
        for story in STORIES:
            for plan in plans(story):
                prose = re.sub(r"althing .*", "", plan)
                for vote in set(re.findall(r"(?:^  (?=\w+  )|[Vv]ote,?\s+)([0-9a-f]{8})\b", prose, re.M)):
                    counts[plan, vote] = prose.count(vote)
        self.assertGreater(len(counts), 10)
        self.assertEqual([key for key, count in counts.items() if count > 1], [])

    def test_the_result_is_the_last_paragraph(self):
        result = r"(Proposed|Passed|Still open|Withdrawn|Stopped|Not stopped|Frozen|The freeze|Nothing was signed)\b"
        found = [plan for story in STORIES for plan in plans(story)]
        self.assertGreater(len(found), 50)
        self.assertEqual([plan for plan in found if not re.match(result, plan.split("\n\n")[-1])], [])

    def test_no_page_shows_a_command(self):
        shows_page = re.compile(r"page |browser \w+ open ")
        pages = [output for story in STORIES for command, output in screens(story) if shows_page.match(command)]
        self.assertGreater(len(pages), 20)
        self.assertEqual([page for page in pages if "althing " in page], [])
