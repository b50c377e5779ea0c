"""No voter ends another member's work unwarned.

The clinic runs production, and the lab hosts. The oracle is `althing check` with the clinic's context, in a copy
where the vote has passed. If it denies work that is in use there, each of the lab's channels has to name the clinic, as
a user or as unknown.
"""

import email
import email.policy
import json
import re
import shutil
import unittest
import urllib.request
from datetime import datetime, timedelta, timezone

from support.program import Runner
from support.waiting import wait_until
from test_channels import main_text

from group import LATE, SOON, Group, Work, terms

IN_USE = r"(is|was) in use at clinic( \(as of [^)]*\))?, and (stops|loses its \w+) at the deciding vote"
CALLED = r"was called in the last day at clinic, and loses its \w+ at the deciding vote"
UNKNOWN = r"Use at clinic is unknown"
UNREPORTED = r"Neither lab nor clinic reports using it"
SURVIVES = r"stays (allowed, and is|approved, and was) in use at clinic"
DOWN = r"is down at clinic until this passes"
SENTENCES = [IN_USE, CALLED, UNKNOWN, UNREPORTED, SURVIVES, DOWN]

VERSION_1 = Work("chat", "prod", "v1")
VERSION_2 = Work("chat", "prod", "v2")
VERSION_3 = Work("chat", "prod", "v3")


def revocation(grant):
    return [f"revoke-{grant.kind}", grant.subject, f"--grant={grant.id}"]


def release(replaces, files="v4"):
    return terms("model", "chat", ["prod"], LATE, files, replaces=replaces)


class Sharing(unittest.TestCase):
    def setUp(self):
        self.group = Group()
        self.addCleanup(self.group.close)
        self.sendmail = self.group.directory / "sendmail"
        self.sendmail.write_text('#!/bin/sh\n/bin/cat > "$0.$$" && /bin/mv "$0.$$" "$0.$$.eml"\n')
        self.sendmail.chmod(0o700)
        self.mail_options = ["--mail=board@example.org", f"--sendmail={self.sendmail}"]
        self.group.found("--share-use", *self.mail_options)
        self.host = self.group.host
        self.grants = [self.group.grant("chat", ["prod"], LATE, files=files) for files in ("v1", "v2", "v3")]
        self.clinic = self.group.join_clinic(serves=False)
        # Another member's work is known only through its list.
        self.group.sites.remove(self.clinic)

    def share(self, expected, subject="chat", **clock):
        """Restarts the clinic's server, which then looks at once, and waits until the lab's status shows its list."""
        self.clinic.serve("--share-use", **clock)
        wait_until(lambda: re.search(expected, self.host.screen("status", subject)), expected)

    def mails(self):
        files = self.group.directory.glob("*.eml")
        return [email.message_from_bytes(it.read_bytes(), policy=email.policy.default) for it in files]

    def mail_about(self, title):
        words = f"“{title}”, prop"

        def texts():
            return [" ".join(it.get_content().split()) for it in self.mails() if words in it.get_content()]

        return wait_until(texts, f"a mail with {words}")[0]

    def check_vote(self, action, work, expected):
        """Opens a vote, and checks that every channel has the `expected` sentences and no other."""
        title = f"Vote {len(self.mails())} at {datetime.now(timezone.utc):%M%S%f}"
        vote = self.host.run("propose", *action, f"--title={title}", "--as=chair")["proposal_id"]
        self.host.run("vote", vote, "approve", "--as=chair")
        review = self.host.page("/review")
        is_stop = action == ["revoke-model", "chat"]
        channels = {
            "ballot": main_text(self.host.page(f"/proposals/{vote}")),
            "Review all": main_text(review),
            "Today": main_text(self.host.page("/")),
            "status": self.host.screen("status", "--as=lab"),
            "proposal show": self.host.screen("proposal", "show", vote),
            "plan": self.host.screen("vote", vote, "approve", "--dry-run", "--as=lab"),
            "mail": "" if is_stop else self.mail_about(title),
        }
        if is_stop:
            # Lists show the open stop instead of this vote. Like `althing stop`, that is meant to end all use.
            channels = {name: channels[name] for name in ("ballot", "proposal show", "plan")}
        with self.group.oracle(passed=vote) as oracle:
            is_denied = any(not oracle.allows(it) for it in work)
        self.assertEqual(is_denied, IN_USE in expected or CALLED in expected or (is_denied and UNKNOWN in expected))

        for channel, text in channels.items():
            with self.subTest(channel, action=action[:2]):
                self.assertEqual([it for it in SENTENCES if re.search(it, text)], expected, text)
                self.assertNotRegex(text, r"unused|running at clinic")
        self.host.run("withdraw", vote, "--as=chair")
        return "data-bulk" in review

    def test_a_release_ends_the_clinics_version_and_another_vote_brings_it_back(self):
        self.clinic.start(VERSION_1)
        self.share("in use at clinic")
        self.assertFalse(self.check_vote(release(self.grants[0]), [VERSION_1], [IN_USE]))

        self.group.grant("chat", ["prod"], LATE, files="v4", replaces=self.grants[0])
        self.clinic.running[VERSION_1].wait()
        self.share("down at clinic", minutes_ahead=6)
        pages = {path: main_text(self.host.page(path)) for path in ("/", "/authorizations?subject=chat")}
        for channel, text in (pages | {"status": self.host.screen("status")}).items():
            with self.subTest(channel):
                self.assertRegex(text, "is down at clinic")
                self.assertNotIn("Nothing needs attention", text)
        self.assertIn("down at clinic", main_text(self.host.page("/authorizations")))

        self.check_vote(release(None, files="v1"), [VERSION_1], [DOWN])
        self.assertFalse([it for it in self.mails() if "is down" in it["subject"]])

    def test_a_release_retires_an_idle_version(self):
        self.clinic.start(VERSION_2)
        self.share("in use at clinic")
        self.assertTrue(self.check_vote(release(self.grants[0]), [VERSION_2], [UNREPORTED]))
        # No later version would stay.
        self.assertFalse(self.check_vote(release(self.grants[2]), [VERSION_2], [UNREPORTED]))

    def test_one_test_call_hides_the_old_version_from_keep_but_not_from_the_voters(self):
        for work in (VERSION_1, VERSION_2):
            log = self.group.directory / f"{work.files}.jsonl"
            log.write_text(json.dumps({"answer": work.files}))
            self.clinic.run("record", "prediction", str(log), "--subject", *work.arguments())
        self.share("called in the last day at clinic")
        self.assertIn("Called in the last day at clinic", main_text(self.host.page("/authorizations?subject=chat")))
        self.assertFalse(self.check_vote(release(self.grants[0]), [VERSION_1], [CALLED]))

        token = self.host.run("token", "create", "ci", "--propose=chat", "--member=lab")["secret"]
        pipeline = Runner(env={"ALTHING_URL": self.host.url, "ALTHING_TOKEN": token}, cwd=self.group.directory)
        reply = pipeline.run("propose", *release(None), "--title=Release", "--keep=v2", "--remote")
        self.assertFalse(reply.get("spared"))

        self.clinic.run("record", "prediction", str(log), "--again", "--subject", *VERSION_1.arguments())
        self.clinic.serve("--share-use")
        wait_until(lambda: re.search(IN_USE, self.host.screen("status", "--as=lab")), "the old version in use")
        self.assertNotIn("called in the last day", self.host.screen("status", "chat"))

    def test_the_voters_are_mailed_again_if_the_clinic_rolls_back_during_the_vote(self):
        self.share("reported by lab and clinic")
        self.host.run("propose", *release(self.grants[0]), "--title=Release", "--approve", "--as=chair")
        self.assertRegex(self.mail_about("Release"), UNREPORTED)

        self.clinic.start(VERSION_1)
        self.share("in use at clinic")
        # A server that has just started looks for news at once.
        for _ in range(2):
            self.host.serve("--share-use", *self.mail_options)
            mails = wait_until(lambda: [it for it in self.mails() if "work at clinic" in it["subject"]], "the mail")
        self.assertEqual(len(mails), 1)
        self.assertRegex(" ".join(mails[0].get_content().split()), IN_USE)

    def test_the_mail_on_a_revocation_names_the_version_that_stays_in_use(self):
        self.clinic.start(VERSION_1)
        self.share("in use at clinic")
        self.host.run("vote", self.group.propose(*revocation(self.grants[2])), "approve", "--as=lab")

        def results():
            return [it for it in self.mails() if "loses its approval" in it.get_content()]

        self.assertRegex(" ".join(wait_until(results, "the result")[0].get_content().split()), SURVIVES)

    def test_nothing_is_routine_while_no_list_names_any_version(self):
        self.share("reported by lab and clinic")
        self.assertFalse(self.check_vote(release(self.grants[0]), [], [UNREPORTED]))

    def test_keep_spares_the_clinics_version(self):
        self.clinic.start(VERSION_1)
        self.share("in use at clinic")
        token = self.host.run("token", "create", "ci", "--propose=chat", "--member=lab")["secret"]
        pipeline = Runner(env={"ALTHING_URL": self.host.url, "ALTHING_TOKEN": token}, cwd=self.group.directory)
        reply = pipeline.run("propose", *release(None), "--title=Release", "--keep=v3", "--remote")

        self.assertEqual([it["grant_id"] for it in reply["spared"]], [self.grants[0].id])
        self.assertNotIn("clinic", json.dumps(reply))
        self.assertRegex((self.host.directory / "log").read_text(), f"spares .*{self.grants[0].id}.*clinic")
        self.host.run("vote", reply["proposal_id"], "approve", "--as=chair")
        self.host.run("vote", reply["proposal_id"], "approve", "--as=lab")
        allowed = [self.host.attempt("check", *it.arguments()).returncode == 0 for it in (VERSION_1, VERSION_2)]
        self.assertEqual(allowed, [True, False])

    def test_the_wrong_version_is_revoked_also_during_a_freeze(self):
        self.clinic.start(VERSION_1)
        self.share("in use at clinic")
        self.check_vote(revocation(self.grants[2]), [VERSION_1], [UNREPORTED, SURVIVES])
        self.check_vote(revocation(self.grants[0]), [VERSION_1], [IN_USE])

        freeze = self.group.propose("emergency-freeze", "chat", "--duration=1d")
        self.host.run("vote", freeze, "approve", "--as=lab")
        self.clinic.running[VERSION_1].wait()
        self.share("was in use at clinic")
        self.check_vote(revocation(self.grants[2]), [], [UNREPORTED, SURVIVES])

        vote = self.group.propose(*revocation(self.grants[1]))
        self.host.run("vote", vote, "approve", "--as=lab")
        self.assertRegex(main_text(self.host.page(f"/proposals/{vote}")), SURVIVES)
        self.assertRegex(self.host.screen("status"), SURVIVES)

    def test_recorded_calls_beside_a_canary_a_delegate_and_a_renewal(self):
        parent = self.group.grant("refunds", ["prod"], SOON, kind="agent")
        self.group.grant("helper", ["prod"], SOON, kind="delegation", parent=parent)
        helper = Work("helper", "prod")
        self.clinic.start(helper)
        self.clinic.start(VERSION_3)
        record = ["record", "prediction", "--subject=chat", "--context=environment=prod", "--artifact=v1"]
        self.clinic.run(*record, stdin='{"score": 1}\n')
        self.share("in use at clinic.*in use at clinic")

        self.check_vote(release(self.grants[0]), [VERSION_1], [IN_USE])
        self.check_vote(revocation(parent), [helper], [IN_USE])

        # The clinic's list still names the grant that was renewed.
        self.clinic.stop_serving()
        renewed = self.group.grant("chat", ["prod"], LATE + timedelta(days=1), files="v3", replaces=self.grants[2])
        self.check_vote(release(renewed), [VERSION_3], [IN_USE])

    def test_a_clinic_that_does_not_share_is_unknown_and_hears_of_the_option_once(self):
        self.clinic.start(VERSION_1)
        self.clinic.start(VERSION_2)
        self.clinic.serve()
        wait_until(lambda: "Unknown at clinic" in self.host.screen("status", "chat"), "the lab's list")
        self.assertFalse(self.check_vote(release(self.grants[0]), [VERSION_1], [UNKNOWN]))
        self.check_vote(["revoke-model", "chat"], [VERSION_1], [UNKNOWN])

        self.group.propose(*release(self.grants[0]), f"--replaces={self.grants[1].id}")
        self.assertEqual(self.clinic.screen("status").count("--share-use"), 1)
        self.share("in use at clinic")
        self.assertNotIn("--share-use", self.clinic.screen("status"))

        self.clinic.serve()
        wait_until(lambda: "Unknown at clinic" in self.host.screen("status", "chat"), "the list to be taken back")
        self.assertNotIn("in use at clinic", self.host.screen("status", "chat"))

    def test_a_second_server_that_does_not_share_leaves_the_clinic_unknown(self):
        self.clinic.start(VERSION_2)
        self.share("reported by lab and clinic")
        second = self.group.laptop(self.clinic)
        second.start(VERSION_1)
        second.serve()
        self.check_vote(release(self.grants[0]), [VERSION_1], [UNKNOWN])

    def test_a_laptop_gets_the_lists_and_an_old_one_warns_as_of_its_date(self):
        self.clinic.start(VERSION_1)
        self.share("in use at clinic")
        laptop = self.group.laptop(self.host)
        used, idle = (self.group.propose(*revocation(grant)) for grant in self.grants[:2])
        self.assertRegex(laptop.screen("proposal", "show", used), IN_USE)
        self.assertRegex(laptop.screen("proposal", "show", idle), UNREPORTED)

        later = f"--now={datetime.now(timezone.utc) + timedelta(hours=4):%Y-%m-%dT%H:%M:%SZ}"
        self.assertIn("in use at clinic (as of", laptop.screen("--offline", later, "proposal", "show", used))
        text = laptop.screen("--offline", later, "proposal", "show", idle)
        self.assertIn("Use at lab and clinic is unknown", text)
        self.assertNotRegex(text, "reports using")

    def test_programs_and_auditors_get_nothing_from_the_lists(self):
        expiring = self.group.grant("chat", ["prod"], SOON, files="v4")
        self.clinic.start(VERSION_1)
        self.clinic.start(Work("chat", "prod", "v4"))
        self.share("in use at clinic")
        self.assertRegex(self.host.screen("status"), f"{expiring.id[:8]}.*It is in use at clinic")
        vote = self.group.propose(*release(self.grants[0]))
        token = self.host.run("token", "create", "dashboard", "--scope=read")["secret"]

        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        paths = ["/", f"/proposals/{vote}", "/authorizations?subject=chat", "/v1/status", f"/v1/proposals/{vote}"]
        for path in [*paths, "/metrics", "/feed.atom", "/report"]:
            request = urllib.request.Request(self.host.url + path, headers={"Authorization": f"Bearer {token}"})
            with self.subTest(path), opener.open(request) as response:
                text = response.read().decode()
                self.assertNotRegex(text, r"(use|down)( </?\w+>|</span> <small>)?[^.]{0,30}at clinic")

        self.clinic.stop_serving()
        self.host.stop_serving()
        self.host.run("export", "--records", "copy")
        self.assertEqual(list((self.group.directory / "copy").rglob("in-use*")), [])

        now = f"--now={datetime.now(timezone.utc) + timedelta(minutes=1):%Y-%m-%dT%H:%M:%SZ}"
        commands = [["status"], ["status", "chat"], ["grants"], ["proposal", "show", vote]]

        def outputs():
            report = self.host.output("--offline", now, "report", "--since=2020-01-01", "--out=-")
            return [report, *(self.host.run("--offline", now, *command) for command in commands)]

        with_lists = outputs()
        shutil.rmtree(self.host.directory / "ledger/in-use-v1")
        self.assertEqual(outputs(), with_lists)

    def test_a_stop_that_the_clinic_has_not_confirmed_is_urgent_mail_for_every_member(self):
        self.clinic.serve("--share-use", f"--url={self.clinic.url}")
        wait_until(lambda: "clinic" in self.host.run("status")["reach"]["reached"], "the clinic's address")
        self.clinic.stop_serving()
        self.host.run("vote", self.group.propose("revoke-model", "chat"), "approve", "--as=lab")
        wait_until(lambda: "no known process at lab" in self.host.screen("status"), "the lab's confirmation")
        self.host.stop_serving()

        members = {it["name"]: it["id"] for it in self.host.run("members")["nodes"]}
        subscribers = {"version": 1, "subscribers": {members["chair"]: {"address": "chair@example.org"}}}
        (self.host.directory / "ledger/subscribers.json").write_text(json.dumps(subscribers))
        self.host.serve(*self.mail_options, minutes_ahead=6)

        def recipients():
            urgent = [it for it in self.mails() if "URGENT: chat may still be running at clinic" in it["subject"]]
            return sorted(it["to"] for it in urgent)

        wait_until(lambda: len(recipients()) >= 2, "the mail")
        self.assertEqual(recipients(), ["board@example.org", "chair@example.org"])
