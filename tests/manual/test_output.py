"""Checks the checker of the manual's output."""

import unittest

from output import IN_GUIDES, IN_STORIES, Ids, match, mixes_runs, updated, with_printed_times

GRANTS = Ids([("aaaaaaaa", "11111111"), ("bbbbbbbb", "22222222")])


class Output(unittest.TestCase):
    def test_one_id_on_a_page_stands_for_one_id_of_the_run(self):
        for shown, printed, expected in [
            ("grant aaaaaaaa\n", "grant 11111111\n", True),
            ("grant aaaaaaaa0000\n", "grant 11111111ffff\n", True),
            ("cccccccc and cccccccc\n", "33333333 and 33333333\n", True),
            ("grant bbbbbbbb\n", "grant 11111111\n", False),
            ("grant aaaaaaaa\n", "grant 33333333\n", False),
            ("grant cccccccc\n", "grant 11111111\n", False),
            ("cccccccc and cccccccc\n", "33333333 and 44444444\n", False),
            ("cccccccc and dddddddd\n", "33333333 and 33333333\n", False),
        ]:
            with self.subTest(shown=shown, printed=printed):
                self.assertEqual(match(shown, printed, GRANTS, IN_GUIDES) is not None, expected)

    def test_a_story_leaves_nothing_out_and_has_exact_dates(self):
        for shown in ("until 2026-03-03 09:00\n", "until …\n", "…\n", "until  2026-03-02 09:00\n"):
            with self.subTest(shown=shown):
                self.assertIsNotNone(match(shown, "until 2026-03-02 09:00\n", GRANTS, IN_GUIDES))
                self.assertIsNone(match(shown, "until 2026-03-02 09:00\n", GRANTS, IN_STORIES))

    def test_an_update_corrects_an_id_and_keeps_what_is_left_out(self):
        shown = updated("…\ngrant bbbbbbbb\n", "allowed\ngrant 11111111\n", GRANTS, IN_GUIDES)
        self.assertEqual(shown, "…\ngrant aaaaaaaa\n")

    def test_an_update_of_the_wording_keeps_the_ids_that_later_commands_use(self):
        shown = updated("Vote cccccccc is open.\n", "Vote 33333333 on 11111111 waits.\n", GRANTS, IN_STORIES)
        self.assertEqual(shown, "Vote cccccccc on aaaaaaaa waits.\n")

    def test_a_refresh_takes_the_times_of_the_run_and_keeps_the_rest(self):
        shown = "…\ngrant aaaaaaaa until 2026-03-02 09:00 UTC, …\n"
        printed = "since 2027-01-04\ngrant 11111111 until 2027-01-07 14:30 UTC, by ada\n"
        expected = "…\ngrant aaaaaaaa until 2027-01-07 14:30 UTC, …\n"
        self.assertEqual(with_printed_times(shown, printed, IN_GUIDES), expected)

    def test_times_of_day_that_lie_far_apart_come_from_several_runs(self):
        for first, second, expected in [
            ("09:00", "09:02", False),
            ("23:59", "00:01", False),
            ("09:00", "00:00", False),
            ("09:00", "14:30", True),
        ]:
            with self.subTest(first=first, second=second):
                page = f"```console\n2026-03-02 {first} UTC\n2026-03-05 {second} UTC\n```\n"
                self.assertEqual(mixes_runs(page), expected)
