"""A review board's jobs in a real browser: board_jobs.py ALTHING CHROMIUM TOOLS [PICTURES].

Runs behind nginx, on a desktop and on a phone that has no ML-DSA and whose clock is ten minutes ahead.
"""

import csv
import io
import json
import re
import subprocess
import sys
import tempfile
from functools import partial
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

from board_ballots import a_ballot_has_one_box, a_quarter_fits_on_few_pages
from board_founding import (
    a_lone_founder_must_save_the_key,
    five_found_a_board,
    propose_an_admission_again,
    three_prove_a_stop,
)
from board_outage import stop_without_the_host
from board_register import a_thousand_systems, import_a_workbook
from board_site import Site, download, give_reason, says, sign
from common import Browser, check, verified
from playwright.sync_api import expect
from support.waiting import wait_until


def visitor_votes_in_the_demo(site):
    demo = site.start(site.program, "demo", "--serve", "--keep", site.dir, "--json", stdout=subprocess.PIPE)
    report = json.loads(demo.stdout.readline())
    page = site.person(report["url"])
    says(page, "last 30 days")
    site.inspect(page, "today")
    page.click("nav >> text=Inventory")
    says(page, "Never proposed", "tr:has-text('meeting-notes')")
    site.inspect(page, "inventory")
    page.click("text=Triage assistant")
    says(page, "37 calls denied", "#stopped")
    site.inspect(page, "revoked")
    page.click("nav >> text=Today")
    page.click("article:has-text('sepsis') h4 a")
    says(page, "3 of 4 needed")
    site.inspect(page, "decision")
    page.check("[value=approve]")
    sign(page)
    says(page, "Passed", "#effect")

    process = Path(f"/proc/{report['process']}")
    page.click("nav >> text=Today")
    page.click("[data-topic=stop]:has-text('Stop the chest X-ray reader') a")
    page.click("#object")
    says(page, "1 process, on this server", "#running")
    button = page.locator("main a.stop").bounding_box()
    check(button["y"] + button["height"] < page.viewport_size["height"], "the Stop button is on the first screen")
    check(process.exists(), "the model runs before the vote")
    site.inspect(page, "running")
    page.click("main a.stop")
    sign(page)
    says(page, "Confirmed by all 4 members", "#running .state.good")
    check(not process.exists(), "the vote has ended the process")
    proof = download(page, "text=Download the proof", site.dir / "proof.json")
    check("stopped at 4 of 4 members" in site.output("receipt", "show", proof), "the proof verifies")
    site.inspect(page, "stopped")
    demo.terminate()
    demo.wait()


def join_and_vote(site, operator):
    operator.click("#manage > summary")
    operator.fill("[name=name]", "Ethics")
    operator.click("text=Create invitation link")
    link = operator.get_attribute(".share a", "href")

    member = site.person(link)  # The invitee's step 1
    site.inspect(member, "join")
    member.click("#join-passkey")  # Step 2
    fingerprint = member.inner_text(".fingerprint")
    site.inspect(member, "fingerprint")
    latecomer = site.person(link)
    says(latecomer, "already been used")
    check(fingerprint not in latecomer.content(), "only the key's holder sees its fingerprint")

    operator.goto(site.url + "/nodes")
    site.inspect(operator, "members")
    for typed, answer in (fingerprint[:-1], "does not match"), (fingerprint.upper(), "Ethics joins with 20.0"):
        operator.fill("[name=fingerprint]", typed)
        operator.click("text=Check fingerprint")
        says(operator, answer)
    site.sign_with_file(operator, "medicine")
    site.approve(operator, "nursing", "privacy")
    says(member, "Nothing is waiting")
    first = site.run("propose", "authorize-model", "dictation", "--title", "Dictation", "--as", "medicine")[
        "proposal_id"
    ]

    member.check("[value=approve]")  # Step 3
    sign(member)  # Step 4
    says(member, "Ethics has voted: Approve")

    member.click("text=Log out")
    site.inspect(member, "login")
    member.click("#login-passkey")
    member.click("article:has-text('refill') h4 a")
    says(member, "opened before you joined")

    member.route(
        "http://127.0.0.1:*/webmail",
        lambda route: route.fulfill(content_type="text/html", body=f"<a href='{site.url}/nodes'>mail</a>"),
    )
    member.goto(site.url.removesuffix("/board").replace("localhost", "127.0.0.1") + "/webmail")
    member.click("a")
    member.click("#manage > summary")
    site.run("key", "import", "ethics", download(member, "#save-recovery", site.dir / "recovery.pem"))
    check(
        site.run("vote", first, "abstain", "--as", "ethics")["recorded"], "the recovery file signs on the command line"
    )
    return member


def stop_at_night(site, operator, member):
    def reason():
        answer = site.ask("bed-planner", "--kind", "agent", "--context", "environment=prod")
        return answer["local_denial"] or answer["reason"]

    operator.goto(site.url + "/authorizations")
    operator.click("text=Bed planner")
    says(operator, "environment=prod", "#where")
    check("may not" not in operator.inner_text("main"), "a running agent is not shown as denied")
    site.inspect(operator, "system")
    operator.click("a.stop")
    says(operator, "one such freeze in 30 days")
    site.inspect(operator, "stop")
    operator.fill("[name=rationale]", "Two patients in one bed")
    site.sign_with_file(operator, "medicine")
    says(operator, "Not stopped yet. Freezing it needs one more approval, from nursing, privacy, visitor or Ethics.")
    site.inspect(operator, "not-frozen-yet")
    check(reason() == "blocked", "an operator's Stop blocks at once")
    check(site.run("status")["blocks"][0]["reason"] == "Two patients in one bed", "the block keeps the typed reason")

    member.goto(site.url + "/stop")
    member.select_option("[name=subject]", "urn:agent:bed-planner")
    member.click("text=Continue")
    member.wait_for_selector("#signing")
    sign(member)
    says(member, "is frozen until")
    says(member, "You have signed", "#signed")
    says(member, "Frozen, but not revoked yet. Revoking it needs one more approval", "[data-topic=stop]")
    check(not member.is_visible("#signing"), "the form is not offered again")
    votes = site.run("proposal", "list", "--status", "open")["proposals"]
    check([vote["kind"] for vote in votes].count("revoke-agent") == 1, "the second Stop joins the first's revocation")
    operator.goto(site.url + "/authorizations?subject=bed-planner")
    with operator.expect_navigation():
        operator.click("text=Remove the block")
    check(reason() == "frozen", "the freeze outlasts the block")


def upload(site, page, rows):
    page.goto(site.url + "/inventory/import")
    sheet = "Name;Owner;Purpose;Risk class;Kind;Review date\r\n" + "".join(row + "\r\n" for row in rows)
    with page.expect_navigation():
        page.set_input_files(
            ".upload [type=file]", {"name": "systems.csv", "mimeType": "text/csv", "buffer": sheet.encode("utf-8-sig")}
        )
    page.fill("[name=scope]", "everywhere")
    with page.expect_navigation():
        page.click("text=Update the preview")


def keep_an_inventory(site, member):
    rows = ["Röntgen helper;Radiology;=1+1;High;;31.03.2027", "Sepsis warning;Someone else;Known;low;;"]
    rows += [f"Ward bot {number};Nursing;Answers the bell;Low;Agent;" for number in range(11)]
    upload(site, member, [*rows, "Odd;a;b;low;;03/04/2027"])
    says(member, "row 15: review date")
    says(member, "13 new proposals", "#plan")
    member.select_option("[name=name]", "Owner")
    check(not member.is_visible("#signing"), "nobody signs a preview of other columns")
    member.click("text=Update the preview")
    says(member, "Radiology", "#preview-rows .name >> nth=0")
    upload(site, member, rows)
    says(member, "13 new proposals, 0 rows already", "#plan")
    site.inspect(member, "import")
    sign(member)
    upload(site, member, rows)
    says(member, "0 new proposals, 13 rows already", "#plan")
    member.goto(site.url + "/authorizations?status=pending")
    says(member, "Radiology (proposed)", "tr:has-text('Röntgen')")

    for name in "medicine", "nursing", "privacy":
        reviewer = site.person(site.url + "/review")
        reviewer.set_input_files("#login-file", site.dir / f"keys/{name}.pem")
        if name == "privacy":
            says(reviewer, "Ward bot 8")
            check(not reviewer.locator("article:has-text('Ward bot 7')").count(), "a lost vote waits for nobody")
        else:
            reviewer.check("article:has-text('Ward bot 7') [value=reject]")
        reviewer.click("#approve-all")
        if name == "medicine":
            site.inspect(reviewer, "review")
        site.sign_with_file(reviewer, name)

    member.goto(site.url + "/authorizations")
    member.fill("[name=words]", "radiology")
    member.click("button:has-text('Filter')")
    says(member, "2 of ")
    member.goto(site.url + "/authorizations?words=radiology&sort=-name")
    says(member, "Röntgen helper", "tbody tr:first-child")
    filtered = download(member, "text=Download as CSV", site.dir / "filtered.csv").read_text("utf-8-sig")
    check("Röntgen helper" in filtered and "Ward bot" not in filtered, "the download obeys the filter")
    member.goto(site.url + "/authorizations")
    text = download(member, "text=Download as CSV", site.dir / "inventory.csv").read_text("utf-8-sig")
    found = {row["name"]: row for row in csv.DictReader(io.StringIO(text))}
    check(
        [found["Röntgen helper"][column] for column in ("status", "purpose", "review_date")]
        == ["approved", "'=1+1", "2027-03-31"],
        text,
    )
    check(
        [found["Ward bot 7"][column] for column in ("status", "owner", "proposed_owner")] == ["pending", "", "Nursing"],
        text,
    )


def decide_on_evidence(site, member):
    card = site.dir / "model-card.pdf"
    card.write_bytes(bytes(range(256)) * 20_000)
    author = site.with_token("data-science", "/propose?kind=authorize-model")
    case = "| Group | Recall |\n|---|---|\n| Adults | 0.91 |\n\n" + "Größe, Maß & Güte. " * 400
    for name, value in {
        "subject": "fall-risk",
        "scope": "Environment=prod, version=1.2",
        "duration": "3 Months",
        "title": "Falls",
        "description": case,
    }.items():
        author.fill(f"[name={name}]", value)
    author.click("text=Cite files")
    author.locator(".cite [type=file]").first.set_input_files(card)
    expect(author.locator("[name='file.1.sha256']")).not_to_have_value("", timeout=60_000)
    author.fill("[name='file.1.link']", "https://models.example/card.pdf")
    author.click("button:has-text('Preview')")
    # Three calendar months have 89 to 92 days.
    says(author, re.compile(r"with environment=prod, version=1\.2, for (89|9[0-2]) days"), "#preview")
    site.inspect(author, "draft")
    link = author.locator(".share a").evaluate("link => link.href")
    check(len(link) > 8192, "the draft is longer than nginx allows for a URL")

    member.context.clear_cookies()
    member.goto(link)
    member.click("#login-passkey")
    member.wait_for_selector("#signing")
    sign(member)
    says(member, "fall-risk", "h2")
    says(member, "environment=prod version=1.2", "#effect")
    says(member, re.compile(r"For\s*(89|9[0-2]) days from the decision"), "#effect")
    says(member, "0.91", ".prose td:last-child")
    member.click("text=Cited file: model-card.pdf")
    for file, answer in (card, "exactly the cited file"), (site.dir / "evaluation.md", "not the cited file"):
        member.set_input_files("[data-sha256] input", file)
        says(member, answer, "[data-sha256]")
    check(
        subprocess.check_output(["sha256sum", card], text=True)[:64] in member.inner_text("[data-sha256]"),
        "the hash is the file's SHA-256",
    )
    for decision, reason in ("reject", "No children in the data."), ("approve", "Adults only, then."):
        member.check(f"[value={decision}]")
        give_reason(member, reason)
        sign(member)
    says(member, "Reject. No children in the data.", "ul.votes")

    member.goto(site.url + "/propose?kind=update-policy")
    for name, value in {
        "rule.1.name": "Production",
        "rule.1.roles": "Doctor=2",
        "rule.1.time": "2 weeks",
        "title": "Two doctors",
    }.items():
        member.fill(f"[name='{name}']", value)
    member.check("[name='rule.1.authorize-model']")
    member.click("button:has-text('Preview')")
    says(member, "2 members with the role doctor", ".changes")
    site.inspect(member, "policy")
    sign(member)


def report_to_an_auditor(site, member):
    member.goto(site.url + "/verify")
    check(
        "signatures of members" in verified(member) and member.is_visible("#verify-result .notice.good"),
        "signatures are verified",
    )
    member.click(".crumbs >> text=Audit")
    member.click("text=Make a report")
    member.click("text=Make the report")
    file = download(member, "text=Download as one file", site.dir / "report.html")
    site.inspect(member, "report-page")
    auditor = site.person(file.as_uri())
    revocation = "[aria-label^=Stops] tr:has-text('Triage assistant')"
    # The other members' servers joined later, so a local record of the stop must not count as theirs.
    says(auditor, "no known process at medicine", revocation)
    says(auditor, "began to confirm only after this stop: nursing, privacy, visitor", revocation)
    says(auditor, "37", f"{revocation} td:last-child")
    says(auditor, "For: medicine, Ethics", ".report > .cards")
    says(auditor, "Cited file: ", ".report > .cards")
    says(auditor, "retrained for children", ".report > .cards")
    says(auditor, "without any approval", "[aria-label=Use] tr:has-text('meeting-notes')")
    entries = auditor.inner_text("dt:text('Entries') + dd")
    says(auditor, site.run("replay", "--at", entries)["head"])
    site.inspect(auditor, "report")
    if site.pictures and not site.is_phone:
        auditor.pdf(path=site.pictures / "report.pdf")


def replace_a_lost_passkey(site, old):
    new = site.person(site.run("invite", "ethics", "--replace-key", "--url", site.url)["link"], has_prf=False)
    new.click("#join-passkey")
    says(new, "can't derive a voting key")
    new.click("summary")
    new.set_input_files("#join-file", download(new, "#join-download", site.dir / "new.pem"))
    vote = site.run("invite", "ethics", "--confirm", new.inner_text(".fingerprint"), "--as", "medicine")["proposal_id"]
    for name in "nursing", "privacy", "visitor":
        site.run("vote", vote, "approve", "--as", name)
    says(new, "Ethics", ".reader")
    old.goto(site.url + "/")
    old.click("#login-passkey")
    says(old, "no current member")


def company_login(site, tools):
    direct = site.serve_behind_company_login(tools)

    def log_in(account):
        page = site.person(site.url + "/authorizations")
        page.fill("[name=login]", account)
        page.fill("[name=password]", "any")
        page.click("[type=submit]")
        page.click("button:has-text('Continue')")
        page.wait_for_url(site.url + "/authorizations")
        return page

    chair = log_in("chair")
    says(chair, "chair@clinic.example for visitor", ".reader")
    chair.click("text=Discharge letters")
    chair.click("main a.stop >> nth=0")
    sign(chair)
    says(chair, "blocked here")
    chair.click("#object")
    says(chair, "chair@clinic.example had this server sign “approve” for visitor")
    site.inspect(chair, "company-login")
    upload(site, chair, ["Menu planner;Kitchen;Plans meals;low;;"])
    chair.uncheck("[name=approve]")
    sign(chair)
    says(chair, "Menu planner")
    chair.goto(site.url + "/review")
    chair.click("#approve-all")
    site.run("vote", "urn:model:menu-planner", "reject", "--rationale", "Ignores allergies.", "--as", "nursing")
    wait_until(lambda: "Ignores allergies" in chair.request.get(chair.url).text(), "the server has the objection")
    chair.click("button:has-text('Sign and')")
    says(chair, "nursing rejects: Ignores allergies.", "article:has-text('Menu planner')")
    sign(chair)
    chair.goto(site.url + "/review")
    says(chair, "Menu planner")
    check(not chair.is_visible("[data-bulk]"), "only what needs reading is left")

    says(log_in("intern"), "intern@clinic.example does not have the read permission")
    auditor = log_in("audit")
    says(auditor, "audit@clinic.example", ".reader")
    claimed = {
        "X-Forwarded-Email": "chair@clinic.example",
        "X-Forwarded-Groups": "ai-board",
        "Sec-Fetch-Site": "same-origin",
    }
    check(
        auditor.request.post(site.url + "/review", headers=claimed).status == 403,
        "the proxy replaces a user's own headers",
    )
    check(
        auditor.request.get(direct, headers=claimed).status == 401, "without the secret, the headers count for nothing"
    )


def notify_a_chat(site):
    statuses = [429, 410]

    class Chat(BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["content-length"]))
            self.send_response_only(statuses.pop(0))
            self.send_header("Retry-After", "3")
            self.end_headers()

    log = site.dir / "server.log"
    with HTTPServer(("127.0.0.1", 0), Chat) as chat, log.open("w") as file:
        chat.timeout = 120
        site.start(
            site.program,
            "serve",
            "--listen",
            "127.0.0.1:0",
            "--quiet",
            "--webhook",
            f"http://127.0.0.1:{chat.server_port}/s3cret",
            stderr=file,
        )
        wait_until((site.dir / "ledger/webhook.json").exists, "the webhook starts")
        site.run("propose", "authorize-model", "news", "--title", "News", "--as", "medicine")
        chat.handle_request()
        chat.handle_request()
    wait_until(lambda: "webhook.gone" in log.read_text(), "a 410 ends delivery")
    check("retry_seconds=3" in log.read_text() and "s3cret" not in log.read_text(), log.read_text())


def work_in_the_demo(site, tools):
    visitor_votes_in_the_demo(site)
    site.serve_behind_nginx()
    operator = site.with_token("on-call", "/nodes", "--scope", "submit", "--operator")
    member = join_and_vote(site, operator)
    stop_at_night(site, operator, member)
    keep_an_inventory(site, member)
    decide_on_evidence(site, member)
    report_to_an_auditor(site, member)
    replace_a_lost_passkey(site, member)
    company_login(site, tools)
    notify_a_chat(site)
    site.run("verify")


def main():
    althing, chromium, tools, *pictures = (Path(argument).absolute() for argument in sys.argv[1:])
    browser = Browser(chromium)
    for is_phone in False, True:
        for job in (
            five_found_a_board,
            three_prove_a_stop,
            a_lone_founder_must_save_the_key,
            propose_an_admission_again,
            stop_without_the_host,
            import_a_workbook,
            a_thousand_systems,
            a_ballot_has_one_box,
            a_quarter_fits_on_few_pages,
            partial(work_in_the_demo, tools=tools),
        ):
            with (
                tempfile.TemporaryDirectory() as directory,
                Site(althing, browser, directory, is_phone, *pictures or [None]) as site,
            ):
                job(site)
                site.close_pages()
        print(f"all jobs work on a {'phone' if is_phone else 'desktop'}", flush=True)


if __name__ == "__main__":
    main()
