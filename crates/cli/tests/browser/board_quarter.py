"""Ninety days of a board of five phones and a secretary: board_quarter.py ALTHING CHROMIUM [PICTURES].

libfaketime moves the server's clock, and its mail goes through msmtp to an SMTP server.
"""

import sys
import tempfile
from collections import defaultdict
from datetime import datetime, timedelta, timezone
from email import message_from_bytes, policy
from pathlib import Path

from aiosmtpd.controller import Controller
from board_founding import approve, found
from board_site import Site, give_reason, says, sign
from common import Browser, check, save
from support.ports import free_port, wait_for_port
from support.waiting import wait_until

MEMBERS = {"asa": "Åsa Lind", "ben": "Ben Okoro", "wang": "王芳", "olga": "Dr. Ольга Иванова", "emil": "Emil Berg"}
SEPSIS, PLANNER, LETTERS = "sepsis-warning", "bed-planner", "discharge-letters"


class Mailboxes:
    """The SMTP server's handler."""

    def __init__(self):
        self.messages = defaultdict(list)
        self.day = 0

    async def handle_DATA(self, _server, _session, envelope):
        message = message_from_bytes(envelope.content, policy=policy.default)
        for address in envelope.rcpt_tos:
            text = f"Day {self.day:g}. Subject: {message['Subject']}\n\n{message.get_content()}"
            self.messages[address.partition("@")[0]].append(text)
        return "250 OK"

    def count(self, person, *texts):
        return sum(all(text in message for text in texts) for message in self.messages[person])

    def await_mail(self, people, *texts):
        for person in people:
            wait_until(lambda person=person: self.count(person, *texts), f"{person} gets mail with {texts}")


class Board:
    def __init__(self, site):
        self.site, self.mail, self.start = site, Mailboxes(), datetime.now(timezone.utc)
        smtp = Controller(self.mail, hostname="127.0.0.1", port=free_port())
        smtp.start()
        site.callback(smtp.stop)
        sendmail = site.dir / "sendmail"
        sendmail.write_text(
            f'#!/bin/sh\nexec msmtp --host=127.0.0.1 --port={smtp.port} --read-envelope-from "$@"\n',
        )
        sendmail.chmod(0o755)
        options = "--mail", "board@clinic.example", "--sendmail", sendmail
        self.port, phones = found(site, list(MEMBERS.values()), *options)
        self.phones = dict(zip(MEMBERS, phones, strict=True))

    def go_to_day(self, day):
        library = str(min(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")))
        clock = {"LD_PRELOAD": library, "FAKETIME": f"+{round(day * 24)}h", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
        self.site.env.update(clock)
        self.mail.day = day
        self.site.restart()
        wait_for_port(self.port)

    def date(self, day):
        return f"{self.start + timedelta(days=day):%Y-%m-%d}"

    def open(self, person, path="/"):
        page = self.phones[person]
        page.goto(path if path.startswith("http") else self.site.url + path)
        if page.locator("#login-passkey").count():
            page.click("#login-passkey")
            page.wait_for_selector(".reader")
        return page

    def vote(self, people, url, decision="approve", reason="", to_owner=False):
        for person in people:
            page = self.open(person, url)
            if page.is_visible("text=Record a late vote"):
                page.click("text=Record a late vote")
            if decision == "approve":
                approve(page, url, reason)
            else:
                page.check(f"[value={decision}]")
                give_reason(page, reason)
                if to_owner:
                    page.check("text=Send this to the owner")
                sign(page)

    def inspect_wide(self, page, name):
        """Inspects a page on the phone, and saves it as a desktop would show it."""
        if self.site.pictures:
            page.set_viewport_size({"width": 1280, "height": 860})
            page.emulate_media(color_scheme="light")
            save(page, self.site.pictures / f"{name}.png", full_page=True)
            page.set_viewport_size({"width": 390, "height": 844})
            page.emulate_media(color_scheme="dark")
        self.site.inspect(page, name)

    def may_run(self, system, **context):
        pairs = "".join(f"&context={key}={value}" for key, value in {"environment": "prod", **context}.items())
        url = f"{self.site.url}/v1/check?kind=model&subject=urn:model:{system}{pairs}"
        return self.open("ben").request.get(url).json()["allowed"]

    def invite(self, inviter, name, option):
        """Returns the invitee's new phone, once the inviter has typed its fingerprint."""
        page = self.open(inviter, "/nodes")
        page.click("#manage > summary")
        page.fill("[action$='/invitations'] [name=name]", name)
        page.check(f"[name={option}]")
        page.click("text=Create invitation link")
        phone = self.site.person(page.get_attribute(".share a", "href"))
        phone.click("#join-passkey")
        fingerprint = phone.inner_text(".fingerprint")
        page = self.open(inviter, "/nodes")
        self.site.inspect(page, f"invited-{option}")
        page.fill("[name=fingerprint]", fingerprint)
        page.click("text=Check fingerprint")
        return phone

    def sign_draft(self, member, picture):
        """The secretary sends the form that is open, and the member signs it. Returns where this leads."""
        self.phones["sam"].click("text=Send to the members")
        says(self.phones["sam"], "A member has to sign this")
        page = self.open(member)
        page.click("[data-draft] >> text=Read and sign")
        says(page, "Prepared by Sam Ito")
        self.site.inspect(page, picture)
        sign(page)
        return page.url


def appoint_a_secretary(board):
    board.phones["sam"] = board.invite("asa", "Sam Ito", "secretary")
    says(board.phones["asa"], "Sam Ito is now a secretary")
    says(board.phones["sam"], "Sam Ito, secretary", ".reader")
    for person in board.phones:
        page = board.open(person)
        page.click("main a[href$='/nodes#mail']")
        page.fill("[name=address]", f"{person}@clinic.example")
        page.click("text=Save address")
        says(page, "Your address is saved")
    board.site.inspect(board.open("wang", "/nodes"), "members")


def import_the_inventory(board):
    sam = board.open("sam", "/inventory/import")
    sheet = f"Name,Owner,Review date\nSepsis warning,Intensive care,{board.date(40)}\nDischarge letters,Medicine,\n"
    with sam.expect_navigation():
        sam.set_input_files(".upload [type=file]", {"name": "a.csv", "mimeType": "text/csv", "buffer": sheet.encode()})
    says(sam, "where the new systems may run", "#unanswered")
    sam.fill("[name=scope]", "environment=prod")
    sam.fill("[name=review-by]", board.date(100))
    sam.click("text=Update the preview")
    says(sam, "may run with environment=prod")
    board.site.inspect(sam, "import")
    board.sign_draft("asa", "draft-import")

    board.open("sam", "/propose?kind=authorize-model")
    for name, value in {"subject": "Bed planner", "duration": "60 days", "title": "Try the bed planner"}.items():
        sam.fill(f"[name={name}]", value)
    sam.click("button:has-text('Preview')")
    board.sign_draft("asa", "draft-proposal")
    board.mail.await_mail(["emil"], "Waiting for your vote", "Try the bed planner")
    board.site.inspect(board.open("wang"), "today-votes")
    for person in "ben", "wang", "olga":
        page = board.open(person, "/review")
        page.click("#approve-all")
        sign(page)
    check(all(map(board.may_run, (SEPSIS, PLANNER, LETTERS))), "the systems run")
    check(not board.may_run(SEPSIS, environment="test"), "the import's scope holds")


def a_freeze_runs_out(board):
    board.go_to_day(8)
    for person in "wang", "olga":
        page = board.open(person, f"/stop?subject=urn:model:{SEPSIS}&freeze=on")
        page.fill("[name=rationale]", "It missed two infants." if person == "wang" else "")
        sign(page)
    check(not board.may_run(SEPSIS), "it is frozen")
    board.mail.await_mail(board.phones, "URGENT: Sepsis warning is frozen")
    board.go_to_day(10.25)
    board.mail.await_mail(board.phones, "URGENT: the freeze of Sepsis warning ends soon", "It missed two infants.")
    board.inspect_wide(board.open("ben"), "today-frozen")
    board.go_to_day(11.25)
    board.mail.await_mail(board.phones, "URGENT: Sepsis warning is no longer frozen")
    check(board.may_run(SEPSIS), "it runs again")
    says(board.open("ben"), "It missed two infants.", "[data-topic=freeze_ended]")


def a_review_fails(board):
    sam = board.open("sam")
    sam.click("text=Review it")
    board.site.inspect(sam, "review-conclusions")
    sam.click("#conclusions >> text=Continue")
    review = board.sign_draft("asa", "draft-review")
    ben = board.open("ben", review)
    says(ben, "Reject does not stop it: Sepsis warning stays approved", ".if-rejected")
    board.vote(["wang"], review, "reject", "Untested on infants.")
    board.mail.await_mail(["asa"], "A colleague objects to what you approved", "王芳 rejects: Untested on infants.")
    board.inspect_wide(board.open("asa"), "today-objection")
    board.vote(["ben", "olga"], review, "reject")
    board.mail.await_mail([*board.phones, "board"], "URGENT: Sepsis warning failed its review, but stays approved")
    board.go_to_day(15)

    board.go_to_day(19)
    board.mail.await_mail(board.phones, "1 for, 3 against", "This vote stopped nothing")
    board.site.inspect(board.open("ben"), "today-failed-review")
    ben = board.open("ben", review)
    board.inspect_wide(ben, "failed-review")
    ben.click("text=Propose to revoke it")
    sign(ben)
    board.vote(["wang", "olga"], ben.url)
    check(not board.may_run(SEPSIS), "it is revoked")
    check(not board.open("ben").locator("[data-topic]").count(), "nothing is left to warn of")
    page = board.open("ben", f"/authorizations?subject={SEPSIS}")
    for text in "It missed two infants.", "Freeze ends", "Continue", "Rejected", "Untested on infants.":
        says(page, text, "#history")
    board.inspect_wide(page, "system-revoked")
    # Without connected software, the answer is shown only to someone who asks for it.
    page.goto(page.url + ("&" if "?" in page.url else "?") + "context=environment=prod")
    page.select_option("select[name=context]", "environment=prod")
    for day, answer in {5: "it was approved", 10: "it was frozen", 30: "it will be revoked"}.items():
        page.fill("[name=on]", board.date(day))
        page.click("text=May it run?")
        says(page, answer, "#answer")


def a_monthly_meeting_renews(board):
    check(not board.mail.count("asa", "Bed planner loses its approval"), "no reminder in the first half of a term")
    board.go_to_day(31)
    board.mail.await_mail(board.phones, "Day 31.", "Bed planner loses its approval")
    page = board.open("olga", f"/authorizations?subject={PLANNER}")
    says(page, "Approval ends", "#future")
    board.site.inspect(page, "system-expiring")
    check("Approval ends: Bed planner" in page.request.get(board.site.url + "/calendar.ics").text(), "the calendar")
    board.go_to_day(52)
    olga = board.open("olga")
    olga.click("text=Propose renewal")
    board.site.inspect(olga, "renewal")
    sign(olga)
    board.vote(["asa", "ben"], olga.url)
    says(board.phones["ben"], "unless enough members object", ".outlook")
    board.inspect_wide(board.phones["ben"], "enough-approvals")
    # A vote's first notice includes its reminder, so it has to go out before the reminder is due.
    board.mail.await_mail(["wang", "emil"], "Waiting for your vote", "Renew Bed planner")
    board.go_to_day(58.5)
    board.mail.await_mail(["wang", "emil"], "Reminder to vote", "Renew Bed planner")
    board.go_to_day(60.25)
    check(board.may_run(PLANNER), "the renewal left no gap")


def a_phone_is_lost(board):
    old = board.phones["wang"]
    new = board.invite("sam", MEMBERS["wang"], "replace")
    board.site.inspect(board.phones["sam"], "new-key")
    replacement = board.sign_draft("emil", "draft-new-key")
    says(board.open("asa"), "(key checked by the secretary)")
    board.vote(["asa", "ben", "olga"], replacement)
    says(new, "王芳", ".reader")
    board.phones["wang"] = new
    old.goto(board.site.url + "/")
    old.click("#login-passkey")
    says(old, "no current member")


def one_review_lapses_and_the_next_limits(board):
    def prepare(conclusion):
        sam = board.open("sam")
        sam.click("li:has-text('Discharge letters is due') >> text=Review it")
        sam.click(f"#conclusions a:text('{conclusion}')")
        return sam

    board.go_to_day(70)
    prepare("Continue")
    board.sign_draft("ben", "draft-review")
    board.go_to_day(78)
    board.mail.await_mail(board.phones, "Review of Discharge letters: continue", "lapsed on")
    sam = prepare("Limit")
    sam.fill("[name=scope]", "environment=prod\nward=adults")
    sam.click("button:has-text('Preview')")
    says(sam, "it stops wherever the new limits are not met")
    board.site.inspect(sam, "limit")
    board.vote(["asa", "wang", "olga"], board.sign_draft("ben", "draft-limit"))
    check([board.may_run(LETTERS, ward=ward) for ward in ("adults", "children")] == [True, False], "it is limited")
    board.mail.await_mail(board.phones, "Review of Discharge letters: limit", "passed on")


def report_on_the_quarter(board):
    board.go_to_day(90)
    for path in "/proposals", "/timeline", "/authorizations", "/verify", "/propose?kind=remove-node":
        board.site.inspect(board.open("olga", path), "day-90" + path.partition("?")[0].replace("/", "-"))
    sam = board.phones["sam"]
    sam.context.new_cdp_session(sam).send("Emulation.setTimezoneOverride", {"timezoneId": "Asia/Tokyo"})
    board.open("sam").click("main a[href*='/proposals/'] >> nth=0")
    says(sam, "UTC")
    check("GMT" not in sam.inner_text("body"), "a page has one time zone")
    board.open("sam", f"/report?since={board.date(0)}")
    says(sam, "1 lapsed", "#summary")
    says(sam, "0", "#summary dt:text('not confirmed') + dd")
    says(sam, "1: Sepsis warning", "#summary")
    says(sam, "Dr. Ольга Иванова", "[aria-label=Members]")
    uses = sam.request.get(board.site.url + "/inventory.csv?by=use").text()
    check("Åsa Lind" in uses, "the CSV of uses has display names")
    sam.emulate_media(media="print")
    check(not sam.is_visible("[type=search]"), "the printed report has no search box")
    check("GMT" not in sam.inner_text("body"), "the report keeps to UTC")
    if board.site.pictures:
        sam.pdf(path=board.site.pictures / "report.pdf")
    sam.emulate_media(media="screen")
    board.site.inspect(sam, "report")


def check_the_mail(board):
    mail = board.mail
    for person in [*board.phones, "board"]:
        if board.site.pictures:
            (board.site.pictures / f"mail-{person}.txt").write_text("\n========\n".join(mail.messages[person]))
        for text in "ends soon", "is no longer frozen", "failed its review":
            check(mail.count(person, text) == 1, f"{person} is told once: {text}")
        for jargon in "member-", "urn:model:sepsis-warning ", "did:":
            check(not mail.count(person, jargon), f"{person}'s mail has {jargon}")
    reminded = [person for person in MEMBERS if mail.count(person, "Day 58.5.", "Reminder to vote")]
    check(reminded == ["wang", "emil"], f"only the silent are reminded: {reminded}")
    check(not mail.count("emil", "Day 15.", "Reminder to vote"), "nobody is reminded of a vote that is lost")
    told = [person for person in MEMBERS if mail.count(person, "A colleague objects")]
    check(told == ["asa"], f"objections reach those who approved: {told}")


def main():
    althing, chromium, *pictures = (Path(argument).absolute() for argument in sys.argv[1:])
    with (
        tempfile.TemporaryDirectory() as directory,
        Site(althing, Browser(chromium), directory, True, *pictures or [None]) as site,
    ):
        board = Board(site)
        for chapter in (
            appoint_a_secretary,
            import_the_inventory,
            a_freeze_runs_out,
            a_review_fails,
            a_monthly_meeting_renews,
            a_phone_is_lost,
            one_review_lapses_and_the_next_limits,
            report_on_the_quarter,
            check_the_mail,
        ):
            chapter(board)
            print(f"day {board.mail.day:g}: {chapter.__name__.replace('_', ' ')}", flush=True)
        site.run("verify")
        site.close_pages()


if __name__ == "__main__":
    main()
