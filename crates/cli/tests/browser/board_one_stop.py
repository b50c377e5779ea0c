"""One stop is one decision, on a phone: board_one_stop.py ALTHING CHROMIUM [CASE...]."""

import re
from email import message_from_bytes, policy

from board_ballots import MEMBERS, propose
from board_signing import log_in, run_cases
from board_site import says
from common import check
from playwright.sync_api import expect
from support.ports import free_port
from support.waiting import wait_until

THREE = MEMBERS[:3]
STOP = "/stop?subject=urn:model:triage"
SYSTEM = "/authorizations?subject=urn:model:triage"


def found(site, members):
    for member in members:
        site.run("key", "new", member)
    site.run("init", "--name", "Clinics", *(f"--founder={member}" for member in members))
    vote = propose(site, "authorize-model", "triage", "--title", "Clinical use")
    for member in members[1:-1]:
        site.run("vote", vote, "approve", "--as", member)
    check(site.ask("triage")["allowed"], "it is approved")


def stop(site, member, *options, code):
    site.run("stop", "triage", "--reason", "Wrong dosages", *options, "--as", member, code=code)


def open_votes(site):
    return [vote["proposal_id"] for vote in site.run("proposal", "list", "--status", "open")["proposals"]]


def links(page):
    return page.locator("main a[href]").evaluate_all("links => links.map((link) => link.href)")


def leads_to_none_of(page, votes):
    dead_ends = [link for link in links(page) if any(vote in link for vote in votes)]
    check(votes and not dead_ends, f"{page.url} leads to {dead_ends}, of the votes {votes}")


def restore(site):
    """Returns the page of the vote that has restored it."""
    page = log_in(site, "asa", SYSTEM)
    page.click("summary:has-text('After a false alarm')")
    page.click("[data-restore]")
    site.sign_with_file(page, "asa")
    site.approve(page, "ben")
    return log_in(site, "chen", page.url.removeprefix(site.url))


def serve_with_mail(site):
    """Asa hosts the group. Her server signs for her, and mails her."""
    sendmail = site.dir / "sendmail"
    sendmail.write_text(f"#!/bin/sh\ncat > {site.dir}/$$.part && mv {site.dir}/$$.part {site.dir}/$$.eml\n")
    sendmail.chmod(0o755)
    port = free_port()
    options = "--access", "tokens", "--sign-as", "asa", "--mail", "asa@clinic.example", "--sendmail", sendmail
    inner = site.serve(f"http://localhost:{port}/board", *options)
    site.nginx(port, f"location / {{ proxy_pass http://127.0.0.1:{inner}; }}")


def urgent_link(site):
    def urgent():
        mails = [message_from_bytes(file.read_bytes(), policy=policy.default) for file in site.dir.glob("*.eml")]
        return [mail.get_content() for mail in mails if "URGENT" in mail["Subject"]]

    [text] = wait_until(urgent, "the urgent mail")
    urls = re.findall(r"http\S+", text)
    check(len(urls) == 1 and "Wrong dosages" in text, f"the mail has the reason and one link:\n{text}")
    return urls[0]


def stop_with_one_tap(site, page):
    check(site.ask("triage")["allowed"], "the link signs nothing")
    with page.expect_navigation():
        page.tap("button:has-text('Sign and stop it')")
    check(site.ask("triage")["reason"] == "revoked", "one tap has stopped it for good")


def the_urgent_mail_leads_to_a_stop_that_lasts(site):
    found(site, THREE)
    serve_with_mail(site)
    stop(site, "ben", code=3)
    page = log_in(site, "asa", urgent_link(site).removeprefix(site.url))
    site.sign_with_file(page, "asa")
    check(site.ask("triage")["reason"] == "revoked", "it is not only frozen")


def the_rota_taps_once(site):
    found(site, THREE)
    serve_with_mail(site)
    page = site.with_token("rota", "/", "--scope", "stop")
    stop(site, "ben", code=3)
    page.goto(urgent_link(site))
    site.inspect(page, "rota")
    stop_with_one_tap(site, page)


def the_rota_logs_in_and_taps_once(site):
    found(site, THREE)
    serve_with_mail(site)
    token = site.run("token", "create", "rota", "--scope", "stop")["secret"]
    stop(site, "ben", code=3)
    page = site.person(urgent_link(site))
    page.tap("text=Log in with a token")
    page.fill("#token", token)
    with page.expect_navigation():
        page.tap("form.login button")
    stop_with_one_tap(site, page)


def a_waiting_stop_has_one_row(site):
    found(site, THREE)
    stop(site, "asa", code=3)
    site.serve_behind_nginx()
    page, votes = log_in(site, "ben"), open_votes(site)
    check(len(votes) == 2, "a freeze and a revocation are behind it")
    row = "[data-topic=stop]"
    for path, rows in ("/", row), ("/proposals", "tr:has-text('Your vote')"), ("/review", row), (SYSTEM, row):
        page.goto(site.url + path)
        expect(page.locator(rows), f"{path} has one row").to_have_count(1)
        leads_to_none_of(page, votes)
        site.inspect(page, "one-stop" + path.partition("?")[0].replace("/", "-"))
        page.locator(rows).locator("a").first.click()
        says(page, "asa wants to stop triage", row)
        expect(page.locator("button:has-text('Sign and stop it')")).to_be_visible()


def a_drill_does_not_revive_a_false_alarm(site):
    found(site, MEMBERS)
    stop(site, "asa", code=3)
    stop(site, "ben", code=0)
    leftovers = open_votes(site)
    site.serve_behind_nginx()
    page = log_in(site, "asa")
    page.click("text=Propose to lift")
    site.sign_with_file(page, "asa")
    site.approve(page, "ben", "chen", "dora")
    check(site.ask("triage")["allowed"], "the freeze is lifted")

    stop(site, "chen", "--freeze", code=3)
    stop(site, "dora", "--freeze", code=0)
    page = log_in(site, "emil")
    says(page, "triage is frozen", "[data-topic=frozen]")
    leads_to_none_of(page, leftovers)
    page.goto(f"{site.url}/proposals/{leftovers[0]}")
    says(page, "Stop it again")
    expect(page.locator("[value=approve]")).to_have_count(0)


def nothing_waits_after_a_restoration(site):
    found(site, THREE)
    stop(site, "asa", code=3)
    stop(site, "ben", code=0)
    site.serve_behind_nginx()
    page = restore(site)
    check(site.ask("triage")["allowed"], "it is restored")
    page.goto(site.url + "/proposals")
    expect(page.locator("main")).not_to_contain_text("Your vote")
    page.click("tr:has-text('Overtaken') th a")
    says(page, "Freeze it again")
    expect(page.locator("[value=approve]")).to_have_count(0)
    site.inspect(page, "overtaken")


def two_stops_at_once_leave_no_dead_end(site):
    found(site, THREE)
    site.serve_behind_nginx()
    asa, ben = (log_in(site, name, STOP) for name in ("asa", "ben"))
    # Both sign before either's stop has arrived.
    held = []
    for count, (name, page) in enumerate([("asa", asa), ("ben", ben)], 1):
        page.route("**/v1/statements", lambda route: held.append(route), times=1)
        page.set_input_files("#signing-key", site.dir / f"keys/{name}.pem")
        page.click("#signing button")
        wait_until(lambda page=page, count=count: page.title() and len(held) == count, f"{name} has signed")
    with asa.expect_navigation():
        held[0].continue_()
    stop(site, "chen", "--freeze", code=0)
    with ben.expect_navigation():
        held[1].continue_()
    check(site.ask("triage")["reason"] == "revoked", "it is stopped")

    page = restore(site)
    check(site.ask("triage")["reason"] == "frozen", "the freeze outlasts the restoration")
    page.goto(site.url + "/")
    leads_to_none_of(page, open_votes(site))
    check("althing " not in page.inner_text("main"), "Today advises no terminal")


def the_third_of_five_makes_a_freeze_last(site):
    found(site, MEMBERS)
    stop(site, "asa", code=3)
    stop(site, "ben", code=0)
    check(site.ask("triage")["reason"] == "frozen", "two of five only freeze it")
    site.serve_behind_nginx()
    page = log_in(site, "chen")
    page.click("text=Stop a system")
    expect(page.locator("option[value='urn:model:triage']")).to_have_count(1)
    page.select_option("[name=subject]", "urn:model:triage")
    page.click("text=Continue")
    says(page, "Frozen, but not revoked yet. Revoking it needs one more approval", "[data-topic=stop]")
    site.sign_with_file(page, "chen")
    check(site.ask("triage")["reason"] == "revoked", "the third makes it last")


def a_restoration_during_a_freeze_says_so(site):
    found(site, THREE)
    for options in ["--freeze"], ["--revoke"]:
        site.attempt("stop", "triage", "--reason", "Wrong dosages", *options, "--as", "asa")
        stop(site, "ben", *options, code=0)
    site.serve_behind_nginx()
    page = restore(site)
    check(site.ask("triage")["reason"] == "frozen", "the freeze outlasts the restoration")
    says(page, "Passed", "#effect")
    says(page, re.compile("After the freeze: May run .* It is frozen, so it can't run"))
    check(page.inner_text("main").count("May run") == 1, "nothing says that it may run now")


CASES = [
    the_urgent_mail_leads_to_a_stop_that_lasts,
    the_rota_taps_once,
    the_rota_logs_in_and_taps_once,
    a_drill_does_not_revive_a_false_alarm,
    nothing_waits_after_a_restoration,
    two_stops_at_once_leave_no_dead_end,
    the_third_of_five_makes_a_freeze_last,
    a_restoration_during_a_freeze_says_so,
    a_waiting_stop_has_one_row,
]


if __name__ == "__main__":
    run_cases(CASES)
