"""What a phone signs, and what people are then told: board_signing.py ALTHING CHROMIUM [CASE...]."""

import subprocess
import sys
import tempfile
from pathlib import Path

import board_founding
from board_ballots import MEMBERS, approve, found, import_rows, propose
from board_site import Site, download, says
from common import Browser, check
from playwright.sync_api import expect
from support.ports import wait_for_port
from support.waiting import wait_until


def log_in(site, member, path="/"):
    page = site.person(site.url + path)
    page.set_input_files("#login-file", site.dir / f"keys/{member}.pem")
    says(page, member, ".reader")
    return page


def decisions(site, vote):
    votes = site.run("proposal", "show", vote)["votes"]
    return {it["voter"]["name"]: it["decision"] for it in votes if it["decision"]}


def systems(*names):
    return [[name, "Benefits", "Drafts", "low", name.lower()] for name in names]


def invite(site, inviter, name, *options):
    inviter.goto(site.url + "/nodes")
    inviter.click("#manage > summary")
    inviter.fill("#invite [name=name]", name)
    for option in options:
        inviter.check(f"[name={option}]")
    inviter.click("text=Create invitation link")
    return inviter.get_attribute(".share a", "href")


def join(site, link):
    invitee = site.person(link)
    invitee.click("#join-passkey")
    return invitee, invitee.inner_text(".fingerprint")


def the_rest_are_only_untouched_approvals(site):
    found(site)
    approve(site, import_rows(site, systems("Old")))
    import_rows(site, systems("Plain", "Postponed", "Questioned"))
    propose(site, "revoke-model", "old", "--title", "End it")
    propose(site, "emergency-freeze", "*", "--duration", "3d", "--title", "Freeze everything")
    site.serve_behind_nginx()

    page = log_in(site, "emil", "/review")
    page.click("[data-heading=Postponed] label:has-text('Later')")
    page.click("[data-heading=Questioned] .reason summary")
    page.fill("[data-heading=Questioned] textarea", "Who checks it?")
    page.click("#approve-all")
    cards = page.locator("article:has([value=approve]:checked)").all()
    marked = [card.get_attribute("data-heading") for card in cards]
    check(marked == ["Plain"], f"these are marked: {marked}")
    page.set_input_files("#signing-key", site.dir / "keys/emil.pem")
    page.click("#signing button[type=submit]")
    says(page, "What you wrote under “Questioned” is sent only with a vote")
    page.click("[data-heading=Questioned] label:has-text('Later')")
    site.sign_with_file(page, "emil")
    says(page, "Plain", "#effect")
    check(site.ask("old")["allowed"], "nothing is stopped")


def choices_outlast_showing_more(site):
    found(site)
    import_rows(site, systems(*(f"System{number}" for number in range(45))))
    site.serve_behind_nginx()

    page = log_in(site, "emil", "/review")
    for number in range(3):
        page.locator("[value=approve]").nth(number).check()
    page.click("a[href*='/review?from=']")
    expect(page.locator("a[href*='/review?from=']")).to_have_count(0, timeout=60_000)
    page.locator("[value=reject]").last.check()
    site.sign_with_file(page, "emil")
    says(page, "your signature on 4 proposals")

    # These are more than the server plans in one request.
    page.goto(site.url + "/review")
    page.click("#more-votes")
    expect(page.locator("article.waiting")).to_have_count(41, timeout=60_000)
    page.click("#approve-all")
    site.sign_with_file(page, "emil")
    says(page, "your signature on 41 proposals")
    votes = site.run("proposal", "list", "--status", "open")["proposals"]
    counts = sorted((vote["approve_weight"], vote["reject_weight"]) for vote in votes)
    check(counts == [(1, 1), *[(2, 0)] * 44], counts)


def another_members_key_is_refused(site):
    found(site)
    [vote] = import_rows(site, systems("Scribe"))
    site.serve_behind_nginx()

    page = log_in(site, "emil")
    for path in f"/proposals/{vote}", "/review":
        page.goto(site.url + path)
        page.check("[value=reject]")
        page.set_input_files("#signing-key", site.dir / "keys/asa.pem")
        page.click("#signing button[type=submit]")
        says(page, "This key belongs to asa, but you are logged in as emil")
    site.sign_with_file(page, "emil")
    check(decisions(site, vote) == {"asa": "approve", "emil": "reject"}, "only the reader's vote has changed")


def a_cookie_ends_with_the_logout(site):
    found(site)
    site.serve_behind_nginx()
    other_device = log_in(site, "emil")
    copies = []
    for page in log_in(site, "emil"), site.with_token("auditor", "/"):
        copy = site.person("about:blank")
        copy.context.add_cookies(page.context.cookies())
        check(copy.goto(site.url + "/nodes").status == 200, "the copy works at first")
        page.click("text=Log out")
        page.wait_for_selector("#login-passkey")
        check(copy.reload().status == 401, "the copy ends with the logout")
        copies.append(copy)
    check(other_device.reload().status == 200, "the member's other login goes on")

    site.restart()
    wait_for_port(int(site.server.args[3].split(":")[1]))
    check([copy.reload().status for copy in copies] == [401, 401], "a restart does not bring it back")


def a_removal_ends_invitations_and_asks_about_secretaries(site):
    found(site)
    site.serve_behind_nginx()
    fay, fingerprint = join(site, site.run("invite", "Fay", "--url", site.url)["link"])
    approve(site, [site.run("invite", "Fay", "--confirm", fingerprint, "--as", "asa")["proposal_id"]])
    says(fay, "Fay", ".reader")

    secretaries = []
    for name in "Sam", "Tove":
        secretary, fingerprint = join(site, invite(site, fay, name, "secretary"))
        fay.goto(site.url + "/nodes")
        fay.fill("[name=fingerprint]", fingerprint)
        fay.click("text=Check fingerprint")
        says(fay, f"{name} is now a secretary")
        secretaries.append(secretary)
    nina, _ = join(site, invite(site, fay, "Nina"))

    preview = log_in(site, "emil", "/propose?kind=remove-node")
    preview.select_option("[name=node]", label="Fay")
    preview.fill("[name=title]", "Fay has left")
    preview.click("button:has-text('Preview')")
    says(preview, "Fay appointed Sam as secretary")
    removal = propose(site, "remove-node", "fay", "--title", "Fay has left")
    asa = log_in(site, "asa", f"/proposals/{removal}")
    for text in "Fay appointed Sam as secretary", "Fay appointed Tove as secretary", "invitations end: those for Nina":
        says(asa, text)
    approve(site, [removal])
    site.run("vote", removal, "approve", "--as", "emil")
    says(nina, "has been cancelled")

    asa.goto(site.url + "/")
    site.inspect(asa, "secretary-question")
    asa.click(".row:has-text('Does Sam stay') >> text=Keep as secretary")
    says(asa, "The secretary stays")
    asa.click(".row:has-text('Does Tove stay') >> text=Remove as secretary")
    says(asa, "The secretary is removed")
    asa.goto(site.url + "/")
    check("stay as secretary" not in asa.inner_text("main"), "both questions are answered")
    check([page.goto(site.url + "/").status for page in secretaries] == [200, 401], "only Sam stays")


def a_reload_changes_nothing(site):
    found(site)
    site.serve_behind_nginx()
    asa = log_in(site, "asa")

    def reload():
        check(asa.reload().request.method == "GET", f"a reload of {asa.url} sends no form")

    link = invite(site, asa, "Nina")
    site.inspect(asa, "invitation-result")
    nina, _ = join(site, link)
    reload()
    check(asa.get_attribute(".share a", "href") == link, "the invitation is the same")
    nina.reload()
    says(nina, "Read this to the person who invited you")

    asa.goto(site.url + "/nodes")
    asa.click("text=Cancel invitation")
    says(asa, "The invitation is cancelled")
    reload()

    asa.goto(site.url + "/requests")
    asa.fill("[name=team]", "Wards")
    asa.click("text=Create a link")
    link = asa.get_attribute(".share a", "href")
    reload()
    check(asa.get_attribute(".share a", "href") == link, "the team's link is the same")
    expect(asa.locator("#requests article")).to_have_count(1)


def a_cancelled_or_outvoted_invitee_is_told(site):
    found(site)
    site.serve_behind_nginx()
    cancelled, _ = join(site, site.run("invite", "Nina", "--url", site.url)["link"])
    outvoted, fingerprint = join(site, site.run("invite", "Nina", "--url", site.url)["link"])
    says(cancelled, "has been cancelled")

    vote = site.run("invite", "Nina", "--confirm", fingerprint, "--as", "asa")["proposal_id"]
    for member in "ben", "chen", "dora":
        site.run("vote", vote, "reject", "--as", member)
    says(outvoted, "Too many members have voted against")
    site.inspect(outvoted, "outvoted")
    for member in MEMBERS[1:]:
        site.run("vote", vote, "approve", "--as", member)
    says(outvoted, "Nina", ".reader")


def everyone_lands_on_the_stop_that_passed(site):
    found(site)
    approve(site, import_rows(site, systems("Triage")))
    site.serve_behind_nginx()
    subject = "urn:model:triage"
    wrapper = site.start(site.program, "run", subject, "--", "sleep", "600", stderr=subprocess.DEVNULL)
    wait_until(lambda: site.run("leases")["leases"], "the model runs")
    ben, chen, dora = (log_in(site, name, f"/stop?subject={subject}&freeze=on") for name in ("ben", "chen", "dora"))

    # Chen's proposal is signed before Ben's, and arrives after it.
    held = []
    chen.route("**/v1/statements", lambda route: held.append(route), times=1)
    chen.set_input_files("#signing-key", site.dir / "keys/chen.pem")
    chen.click("#signing button")
    wait_until(lambda: chen.title() and held, "Chen has signed")
    site.sign_with_file(ben, "ben")
    with chen.expect_navigation():
        held[0].continue_()
    wrapper.wait(timeout=60)
    site.sign_with_file(dora, "dora")

    for page in chen, dora:
        check(page.url == ben.url, f"{page.url} is not the freeze that passed")
        says(page, "Passed", "#effect")
    [duplicate] = site.run("proposal", "list", "--status", "open")["proposals"]
    # A stop's page reloads itself until all have confirmed, which would abort a navigation away from it.
    dora = log_in(site, "dora", f"/proposals/{duplicate['proposal_id']}")
    dora.click("#passed-stop")
    dora.wait_for_url(ben.url)

    # A member who sees that it is frozen can still propose three more days.
    dora = log_in(site, "dora", f"/stop?subject={subject}&freeze=on")
    site.sign_with_file(dora, "dora")
    check(dora.url != ben.url and "dora" in decisions(site, dora.url.rsplit("/", 1)[1]), "the extension is signed")


def a_second_freeze_counts_towards_a_majority(site):
    found(site)
    approve(site, import_rows(site, systems("Triage", "Scribe")))
    for name in "triage", "scribe":
        freeze = propose(site, "emergency-freeze", name, "--duration", "3d", "--title", "Pause it")
        site.run("vote", freeze, "approve", "--as", "ben")
    site.serve_behind_nginx()

    page = log_in(site, "chen", f"/proposals/{freeze}")
    says(page, "2 for", ".verdict")
    expect(page.locator(".votes li:has-text('Counts only towards a majority')")).to_have_count(2)
    check("does not count" not in page.inner_text("main").lower(), "nothing says the opposite")
    says(log_in(site, "emil", "/authorizations?subject=scribe"), "as it stands, 2 for")
    page.check("[value=approve]")
    site.sign_with_file(page, "chen")
    check(site.ask("scribe")["reason"] == "frozen", "all three approvals have counted")


def the_hosting_member_follows_the_steps_to_a_new_passkey(site):
    _, (lost, ben, chen) = board_founding.found(site, board_founding.FOUNDERS[:3])
    lost.goto(site.url + "/nodes")
    lost.click("#manage > summary")
    file = download(lost, "#save-recovery", site.dir / "recovery.pem")

    asa = site.person(site.url + "/nodes")
    asa.set_input_files("#login-file", file)
    asa.click("#manage > summary")
    says(asa, "another member has to take over hosting first")
    site.inspect(asa, "host-lost-passkey")
    invite(site, chen, "Åsa Lind", "replace")
    says(chen, "Before the group can vote on their new key, another member has to take over hosting")

    ben.goto(site.url + "/hosting")
    ben.click("#take-over")
    says(ben, "1 of the 2 votes needed")
    asa.click("#key-change a")
    with asa.expect_navigation():
        asa.click("#support-host")
    says(asa, "Ben Okoro", "#host")

    asa.goto(site.url + "/nodes#key-change")
    asa.click("#key-change summary")
    asa.set_input_files("#key-change .current-key", file)
    asa.click("#new-passkey")
    says(asa, "Recorded: your new key")
    asa.click("text=Log out")
    asa.click("#login-passkey")
    says(asa, "Åsa Lind", ".reader")


CASES = [
    the_rest_are_only_untouched_approvals,
    choices_outlast_showing_more,
    another_members_key_is_refused,
    a_cookie_ends_with_the_logout,
    a_removal_ends_invitations_and_asks_about_secretaries,
    a_reload_changes_nothing,
    a_cancelled_or_outvoted_invitee_is_told,
    everyone_lands_on_the_stop_that_passed,
    a_second_freeze_counts_towards_a_majority,
    the_hosting_member_follows_the_steps_to_a_new_passkey,
]


def run_cases(cases):
    althing, chromium = (Path(argument).absolute() for argument in sys.argv[1:3])
    browser = Browser(chromium)
    by_name = {case.__name__: case for case in cases}
    for name in sys.argv[3:] or by_name:
        with tempfile.TemporaryDirectory() as directory, Site(althing, browser, directory, True, None) as site:
            by_name[name](site)
            site.close_pages()
        print(name.replace("_", " "), flush=True)


if __name__ == "__main__":
    run_cases(CASES)
