"""A waiting stop wakes each member who has not answered, through real programs. `.ci/waking` runs this.

The times that it prints are benchmark figures. No test depends on them.
"""

import re
import time
import unittest

from organizations import Group
from receivers import EXAMPLES
from support.waiting import wait_until

REASON = "Wrong dosages"
COMMAND = "althing stop triage --reason TEXT"
NOT_STOPPED_YET = 3


def links(text):
    return re.findall(r"https?://\S+", text)


def stop_page(member):
    return f"{member.url}/stop?subject=urn:model:triage"


def urgent_mails(member):
    return [mail for mail in member.mails() if mail.is_urgent or "URGENT" in mail.subject]


def urgent_notices(member):
    return [post for post in member.notices() if post.body["data"].get("urgent") or "URGENT" in post.body["text"]]


def wait_for_mail(member, text, since=0):
    def found():
        return [mail for mail in member.mails() if mail.at > since and text in mail.subject + mail.text]

    return wait_until(found, f"{member.name}'s mail {text!r}", process=member.server)[0]


def wait_for_notice(member, text):
    def found():
        return [post for post in member.notices() if text in post.body["text"]]

    return wait_until(found, f"{member.name}'s notice {text!r}", process=member.server)[0]


def wait_for_urgent_messages(member, count):
    def have_come():
        return min(len(urgent_mails(member)), len(urgent_notices(member))) >= count

    wait_until(have_come, f"{member.name}'s urgent mail and notice number {count}", process=member.server)


class Waking(unittest.TestCase):
    """The lab asks for the stop."""

    def found(self, **options):
        self.group = Group()
        self.addCleanup(self.group.close)
        self.university, self.clinic, self.lab = self.group.found(**options)

    def test_with_the_host_up_both_others_are_woken_once(self):
        self.found()
        self.check_a_stop("host up", [self.university, self.clinic])

    def test_with_the_host_down_the_other_server_is_woken_once(self):
        self.found()
        self.check_a_stop("host down", [self.clinic])

    def check_a_stop(self, label, woken):
        serving = [*woken, self.lab]
        for member in serving:
            member.monitor()
        self.hold_a_routine_vote("chat")
        for member in serving:
            member.monitoring.wait_until_ready()
            self.assertEqual(member.waiting_stops(), [])
            self.assert_urgent_messages(member, 0)
        if self.university not in serving:
            self.university.stop_serving()

        began = time.time()
        self.assertIn("Call them now", self.ask_for_the_stop())
        returned = time.time()
        for member in woken:
            wait_until(member.monitoring.pages, f"{member.name}'s page")
            wait_for_urgent_messages(member, 1)
            self.check_first_messages(member)
        print_times(label, began, returned, woken)
        self.assertEqual(self.lab.waiting_stops(), [])

        self.clinic.output("stop", "triage", "--reason=Agreed")
        # While the ledger takes entries, the ordinary mail about the decision is the last one.
        last_mail = "Passed: revoking triage" if self.university in serving else "triage is revoked"
        for member in serving:
            wait_for_mail(member, last_mail)
            wait_for_notice(member, "triage is revoked. The stop has passed.")
            wait_until(lambda member=member: not member.monitoring.is_firing(), "the end of the alert")
        for member in serving:
            count = int(member in woken)
            self.assert_urgent_messages(member, count)
            self.assertEqual(len(member.monitoring.pages()), count)
            mails = [mail.subject for mail in member.mails() if mail.at > began and "triage" in mail.subject]
            notices = [post.body["text"] for post in member.notices() if post.at > began]
            self.assertEqual((len(mails), len(notices)), (count + 1, count + 1), (mails, notices))

    def check_first_messages(self, member):
        (mail,) = urgent_mails(member)
        self.assertTrue(mail.is_urgent)
        self.assertEqual(mail.subject, "URGENT: vote on stopping triage (Hospitals)")
        (notice,) = urgent_notices(member)
        self.assertIs(notice.body["data"]["urgent"], True)
        for text in mail.text, notice.body["text"]:
            self.assertEqual(links(text), [stop_page(member)])
            self.assertIn(REASON, text)
            self.assertIn(COMMAND, text)

        (page,) = member.monitoring.pages()
        (alert,) = page.body["alerts"]
        self.assertEqual(alert["labels"]["alertname"], "AlthingStopWaiting")
        self.assertEqual(alert["labels"]["severity"], "critical")
        self.assertEqual(alert["annotations"]["command"], COMMAND)
        self.assertEqual(alert["annotations"]["link"], stop_page(member))

    def test_a_rejection_silences_a_member_for_a_day_while_the_other_gets_each_repeat(self):
        self.found(has_own_clock=True)
        self.ask_for_the_stop()
        for member in self.university, self.clinic:
            wait_for_urgent_messages(member, 1)
        self.reject(self.clinic)
        wait_until(lambda: not self.clinic.waiting_stops(), "the end of the clinic's gauge")

        for count, minutes in enumerate([6, 16, 61], start=2):
            self.group.set_clock(minutes_ahead=minutes)
            # An entry makes each server look at its clock.
            self.hold_a_routine_vote(f"chat-{minutes}")
            wait_for_urgent_messages(self.university, count)
        self.assertEqual(len(self.university.waiting_stops()), 1)
        for repeats in urgent_mails(self.university), urgent_notices(self.university):
            self.assertEqual(len({message.id for message in repeats}), 4)
        self.assert_urgent_messages(self.clinic, 1)

        # No rejection closes the vote on a freeze, so the stop ends at its deadline.
        self.reject(self.university)
        rejected = time.time()
        self.group.set_clock(minutes_ahead=24 * 60 + 30)
        self.hold_a_routine_vote("chat-next-day")
        for member in self.group.members:
            wait_for_notice(member, "triage is not stopped. The stop has ended without passing.")
            wait_for_mail(member, "triage", since=rejected)

        # Only the university's rejection is less than a day old.
        self.ask_for_the_stop()
        wait_for_urgent_messages(self.clinic, 2)
        self.hold_a_routine_vote("chat-last")
        for member, count in (self.university, 4), (self.clinic, 2), (self.lab, 0):
            self.assertEqual(len(member.waiting_stops()), int(member is self.clinic))
            self.assert_urgent_messages(member, count)

    def ask_for_the_stop(self):
        return self.lab.output("stop", "triage", f"--reason={REASON}", code=NOT_STOPPED_YET)

    def reject(self, member):
        for vote in member.run("proposal", "list")["proposals"]:
            if vote["status"] == "open" and vote["subject"] == "urn:model:triage":
                member.run("vote", vote["proposal_id"], "reject", "--reason=A false alarm")

    def hold_a_routine_vote(self, model):
        """Returns once every member has been told of it, and so has also heard of all that came before."""
        self.university.run("propose", "authorize-model", model, "--title=Routine", "--approve")
        for member in self.group.members:
            wait_for_mail(member, model)
            wait_for_notice(member, f"model {model} ")

    def assert_urgent_messages(self, member, count):
        for messages in urgent_mails(member), urgent_notices(member):
            self.assertEqual(len(messages), count, f"{member.name}: {messages}")


def print_times(label, began, returned, woken):
    intervals = ", ".join(re.findall(r"\w+_interval: \w+", (EXAMPLES / "prometheus.yml").read_text()))
    print(f"\n{label}: seconds from the start of `althing stop`, which took {returned - began:.1f} ({intervals})")
    for member in woken:
        firsts = urgent_mails(member), urgent_notices(member), member.monitoring.pages()
        mail, notice, page = (messages[0].at - began for messages in firsts)
        print(f"  {member.name:<10}  mail {mail:.1f}  webhook {notice:.1f}  Alertmanager's receiver {page:.1f}")
