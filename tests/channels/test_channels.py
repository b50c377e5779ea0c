"""Every channel that says when work stops, or whether a vote stops it, agrees with `althing check`.

    ALTHING=target/debug/althing python3 -m unittest discover -s tests/channels

Each test starts work under some grants. It then reads the dates, and opens these votes one at a time: a revocation of
each grant, a replacement of the first one, and a freeze.
"""

import html
import re
import unittest
from datetime import date, datetime

from group import LATE, SOON, Group, Work, terms

STOPS = r"runs (here|on \S+), and stops at the deciding vote"
SURVIVES = r"stays allowed, and is in use here"
LAST_RAN_AND_STOPS = r"last ran here on[^.]* the deciding vote"

PAGE_DATE = r"\d\d? [A-Z][a-z][a-z] \d{4}"

PRODUCTION = Work("chat", "prod")
VERSION_1 = Work("chat", "prod", "v1")
VERSION_2 = Work("chat", "prod", "v2")


def text_of(markup):
    return " ".join(html.unescape(re.sub(r"<[^>]+>", " ", markup)).split()).replace(" ,", ",")


def part_of(page, pattern):
    """The text of the first match, or nothing."""
    found = re.search(pattern, page, re.S)
    return text_of(found[0]) if found else ""


def main_text(page):
    return part_of(page, r"<main.*</main>")


def days_in(text, before=""):
    """The dates that follow some words, as a page or a terminal writes them."""
    days = {datetime.strptime(day, "%d %b %Y").date() for day in re.findall(f"{before}({PAGE_DATE})", text)}
    return days | {date.fromisoformat(day) for day in re.findall(rf"{before}(\d{{4}}-\d\d-\d\d)", text)}


def announcements(page):
    """What a page announces about running work. A version that was switched off counts as in use for some days."""
    rows = [text_of(row) for row in re.findall(r'<div class="row interruption">.*?</div>', page, re.S)]
    return " ".join(row for row in rows if "last ran here" not in row)


class Channels(unittest.TestCase):
    def setUp(self):
        self.group = Group()
        self.addCleanup(self.group.close)
        self.group.found()
        self.host = self.group.host

    def test_production_ends_before_staging(self):
        self.group.grant("chat", ["prod"], SOON)
        self.group.grant("chat", ["staging"], LATE)
        self.host.start(PRODUCTION)
        self.check_channels()

    def test_production_ends_before_staging_with_files(self):
        self.group.grant("chat", ["prod"], SOON, files="v1")
        self.group.grant("chat", ["staging"], LATE, files="v2")
        self.host.start(VERSION_1)
        self.check_channels()
        self.check_that_other_members_are_unknown(self.host)

    def test_a_narrower_grant_outlasts_a_wider_one(self):
        self.group.grant("chat", ["prod", "staging"], SOON)
        self.group.grant("chat", ["prod"], LATE)
        self.host.start(PRODUCTION)
        self.check_channels()

    def test_a_gap_before_a_scheduled_grant(self):
        self.group.grant("chat", ["prod"], SOON)
        self.group.grant("chat", ["prod"], LATE, begins=SOON + (LATE - SOON) / 2)
        self.host.start(PRODUCTION)
        self.check_channels()

    def test_a_release_without_downtime(self):
        self.group.grant("chat", ["prod"], SOON, files="v1")
        self.group.grant("chat", ["prod"], LATE, files="v2")
        self.host.start(VERSION_1)
        self.check_channels()
        self.host.start(VERSION_2)
        self.check_channels()
        self.host.end(VERSION_1)
        self.check_channels()

    def test_a_renewal(self):
        first = self.group.grant("chat", ["prod"], SOON, files="v1")
        self.host.start(VERSION_1)
        self.check_dates(self.host)
        self.group.grant("chat", ["prod"], LATE, files="v1", replaces=first)
        self.check_channels()

    def test_an_agent_and_its_delegate(self):
        parent = self.group.grant("refunds", ["prod"], SOON, kind="agent")
        self.group.grant("refunds", ["prod"], LATE, kind="agent")
        self.group.grant("helper", ["prod"], SOON, kind="delegation", parent=parent)
        self.host.start(Work("refunds", "prod"))
        self.host.start(Work("helper", "prod"))
        self.check_channels()

    def test_staging_at_the_host_and_production_at_a_replica(self):
        self.group.grant("chat", ["prod"], SOON, files="v1")
        self.group.grant("chat", ["prod"], LATE, files="v2")
        self.group.grant("chat", ["staging"], LATE, files="v2")
        clinic = self.group.join_clinic()
        self.host.start(Work("chat", "staging", "v2"))
        clinic.start(VERSION_1)
        self.check_channels()
        self.check_that_other_members_are_unknown(self.host)
        self.check_that_other_members_are_unknown(clinic)

    def check_channels(self):
        for site in self.group.sites:
            self.check_dates(site)

        for number, grant in enumerate(self.group.grants, start=1):
            revocation = [f"revoke-{grant.kind}", grant.subject, f"--grant={grant.id}"]
            self.check_vote(f"revoke grant {number}", revocation, revoked=grant)
        first = self.group.grants[0]
        files = "v3" if first.files else None
        self.check_vote("replace", terms(first.kind, first.subject, first.environments, LATE, files, replaces=first))
        self.check_vote("freeze", ["emergency-freeze", first.subject, "--duration=1d"])

    def case(self, site, channel, **details):
        running = ", ".join(work.files or work.subject for work in site.running)
        return self.subTest(channel, at=site.member, running=running, **details)

    def system_page(self, site):
        return site.page(f"/authorizations?subject={self.group.grants[0].subject}")

    def check_that_other_members_are_unknown(self, site):
        with self.case(site, "versions"):
            self.assertIn("It can’t tell what runs elsewhere", main_text(self.system_page(site)))

    def check_dates(self, site):
        subject = self.group.grants[0].subject
        with self.group.oracle() as oracle:
            stop_days = {work: oracle.stop_day(work) for work in site.running}
            own_days = {day for work, day in stop_days.items() if work.subject == subject}
            with self.case(site, "inventory"):
                self.check_inventory(site, oracle, subject, own_days)

        # A stop in ten days has to be announced, and one in ninety days is too far off.
        announced = set(stop_days.values()) & {SOON}
        for channel, text in ("Today", announcements(site.page("/"))), ("status", site.screen("status")):
            with self.case(site, channel):
                self.assertEqual(days_in(text, "stops on "), announced, text)

        page = self.system_page(site)
        with self.case(site, "system page"):
            self.assertEqual(days_in(announcements(page), "stops on "), own_days & {SOON})
        with self.case(site, "headline"):
            headline = part_of(page, r'<p class="intro">.*?</p>')
            grants = [grant for grant in self.group.grants if grant.subject == subject]
            live = [grant for grant in grants if not grant.is_scheduled]
            if len(live) > 1:
                self.assertEqual(days_in(headline), set(), headline)
            elif len(grants) == 1 or days_in(headline):
                self.assertEqual(days_in(headline), own_days, headline)

    def check_inventory(self, site, oracle, subject, stop_days):
        rows = site.page("/authorizations").split("<tr")
        (row,) = [row for row in rows if f"<bdi>{subject}</bdi></a></th>" in row]
        cell = part_of(row, r'<td class="extra soft ends">.*?</td>')
        if "files" in cell:
            # The date is that of one version, which is in use here.
            in_use = [work for work in [*site.running, *site.ended] if site.digest(work.files) in cell]
            self.assertEqual(days_in(cell), {oracle.stop_day(work) for work in in_use}, cell)
            self.assertLessEqual(min(days_in(cell)), min(stop_days), cell)
            return

        environments = re.findall(r"prod|staging", cell)
        if SOON in stop_days or not environments:
            self.assertEqual(days_in(cell), {min(stop_days)}, cell)
            return

        # The date comes from the ledger alone. It is the first day on which no version may run within those limits.
        versions = {grant.files for grant in self.group.grants}
        last_days = []
        for environment in environments:
            last_days.append(max(oracle.stop_day(Work(subject, environment, files)) for files in versions))
        self.assertEqual(days_in(cell), {min(last_days)}, cell)

    def check_vote(self, name, action, revoked=None):
        with self.group.open_vote(action) as vote, self.group.oracle(passed=vote) as oracle:
            for site in self.group.sites:
                stopped = [work for work in site.running if not oracle.allows(work)]
                ended = [work for work in site.ended if not oracle.allows(work)]
                ballot = site.page(f"/proposals/{vote}")
                channels = {
                    "ballot": main_text(ballot),
                    "Review all": main_text(site.page("/review")),
                    "Today": main_text(site.page("/")),
                    "status": site.screen("status", "--as", site.member),
                    "proposal show": site.screen("proposal", "show", vote),
                    "plan": site.screen("vote", vote, "approve", "--dry-run", "--as", site.member),
                }
                if name == "freeze":
                    # A freeze's ballot says it in the heading alone, which is checked below.
                    del channels["ballot"]
                    # A freeze's plan does not look for work, so that nothing delays a stop.
                    with self.case(site, "plan", vote=name):
                        self.assertNotRegex(channels.pop("plan"), f"{STOPS}|{SURVIVES}")

                for channel, text in channels.items():
                    with self.case(site, channel, vote=name):
                        self.check_what_stops(text, stopped, ended)
                        self.check_what_survives(text, site, oracle, revoked)
                if name != "replace":
                    with self.case(site, "ballot's heading", vote=name):
                        self.check_heading(part_of(ballot, r'id="running".*?</div>'), stopped)

    def check_what_stops(self, text, stopped, ended):
        self.assertEqual(bool(re.search(STOPS, text)), bool(stopped), f"it stops {stopped}, and says: {text}")
        for work in stopped:
            self.assertRegex(text, rf"\b{work.subject}\b[^.]* {STOPS}")
        if not ended:
            self.assertNotRegex(text, LAST_RAN_AND_STOPS)

    def check_what_survives(self, text, site, oracle, revoked):
        """A revocation names the work that goes on within its limits."""
        if not revoked:
            self.assertNotRegex(text, SURVIVES)
            return
        seen = [work for work in [*site.running, *site.ended] if work.subject == revoked.subject]
        survivors = [work for work in seen if oracle.allows(work)]
        if any(work in site.running and work.environment in revoked.environments for work in survivors):
            self.assertRegex(text, SURVIVES)
        elif not survivors:
            self.assertNotRegex(text, SURVIVES)

    def check_heading(self, heading, stopped):
        if stopped:
            self.assertRegex(heading, rf"Running {len(stopped)} process")
        else:
            self.assertNotIn("Running", heading)
