"""A use's history, and the forms that change a use, on a phone: board_use_changes.py ALTHING CHROMIUM [PICTURES]."""

import sys
import tempfile
from datetime import date, timedelta
from pathlib import Path

from board_site import Site, says, sign
from board_versions import MEMBERS, MODEL, SYSTEM, Board
from common import Browser, check
from playwright.sync_api import Page, expect
from support.waiting import wait_until

PURPOSE = "Drafts notes.\nNever sends them."


def visit(board: Board, path: str) -> Page:
    board.page.goto(board.site.url + path)
    return board.page


def preview(page: Page, **fields: str) -> None:
    for name, value in fields.items():
        page.fill(f"form.draft [name={name}]", value)
    with page.expect_navigation():
        page.click("button:has-text('Preview')")


def sign_and_pass(board: Board) -> dict:
    """Signs the previewed form, has a second member approve it, and returns the proposal."""
    sign(board.page)
    board.site.approve(board.page, "medicine")
    proposal = board.page.url.rsplit("/", 1)[1]
    return dict(board.page.request.get(f"{board.site.url}/v1/proposals/{proposal}").json())


def send_request(board: Board, duration: str) -> Page:
    page = visit(board, "/requests")
    page.fill("[name=team]", "Wards")
    page.click("text=Create a link")
    team = board.site.person(page.locator(".share a").evaluate("link => link.href"))
    fields = {"display_name": "Scribe", "subject": "scribe", "purpose": PURPOSE, "owner": "Wards"}
    for field, value in (fields | {"address": "wards@clinic.example", "duration": duration}).items():
        team.fill(f"[name={field}]", value)
    with team.expect_navigation():
        team.click("text=Send to the board")
    return team


def open_request(board: Board) -> None:
    visit(board, "/").click("[data-draft] >> text=Request: Scribe")


def reject_and_propose_again(board: Board) -> Page:
    """Leaves Scribe approved with a limit. Returns the team's page."""
    team = send_request(board, "90 days")
    open_request(board)
    sign(board.page)
    [vote] = board.site.run("proposal", "list", "--status", "open")["proposals"]
    request = vote["proposal_id"]
    for member in MEMBERS[:2]:
        board.site.run("vote", request, "reject", "--as", member)

    visit(board, f"/proposals/{request}").click("text=Change it and propose it again")
    preview(board.page, scope="ward=icu")
    expect(board.page.locator("main")).not_to_contain_text("would allow more than this")
    sign_and_pass(board)
    expect(visit(board, f"/proposals/{request}").locator("main")).not_to_contain_text("propose it again")
    expect(visit(board, "/authorizations?subject=scribe").locator("main")).not_to_contain_text("Go to the open vote")
    return team


def a_team_hears_of_the_changed_request(board: Board) -> None:
    team = reject_and_propose_again(board)
    approval = "Scribe is approved with ward=icu, until"
    for day in 0, 8:
        board.go_to_day(day)
        team.reload()
        says(team, approval, "#outcome")
    board.site.inspect(team, "request-changed")
    wait_until(lambda: approval in board.mail_to("wards"), "the team is mailed the approval")
    check("rejected" not in board.mail_to("wards"), "no mail says the opposite")


def a_use_is_listed_once_after_a_change_of_owner(board: Board) -> None:
    reject_and_propose_again(board)
    visit(board, "/authorizations?subject=scribe").click("text=Change the facts")
    preview(board.page, owner="Labs")
    expect(board.page.locator("main")).not_to_contain_text("would allow more than this")
    sign_and_pass(board)

    for day in 0, 8:
        board.go_to_day(day)
        for path, table in ("/authorizations", "main"), ("/report?since=2020-01-01", ".register"):
            rows = visit(board, path).locator(f"{table} tr:has-text('Scribe')")
            expect(rows).to_have_count(1)
            check("Labs" in rows.text_content() and "Wards" not in rows.text_content(), f"{path} has the new owner")


def a_review_revokes_every_build(board: Board) -> None:
    builds = []
    for version in 1, 2:
        artifact = "--artifact", str(board.folder(version))
        options = "--duration", "365d", "--title", f"Build {version}", "--approve", "--as", "medicine"
        proposal = board.site.run("propose", "authorize-model", "ranker", *artifact, *options)["proposal_id"]
        board.site.run("vote", proposal, "approve", "--as", "nursing")
        builds.append((proposal, artifact))

    page = visit(board, "/authorizations?subject=ranker")
    page.click("text=Review it")
    says(page, "The use is revoked")
    page.click("#conclusions a:text-is('Revoke')")
    sign_and_pass(board)
    for proposal, artifact in builds:
        check(not board.site.ask("ranker", *artifact)["allowed"], "no build stays allowed")
        says(visit(board, f"/proposals/{proposal}"), "This approval was revoked on")
    board.site.inspect(page, "revoked-approval")


def a_review_keeps_a_purpose_with_two_lines(board: Board) -> None:
    send_request(board, "90 days")
    open_request(board)
    sign(board.page)
    board.site.run("vote", "scribe", "approve", "--as", "medicine")

    for conclusion, typed in ("Limit", {"scope": "ward=icu"}), ("Continue", {"review_date": "in six months"}):
        page = visit(board, "/authorizations?subject=scribe")
        page.click("text=Review it")
        page.click(f"#conclusions a:text-is('{conclusion}')")
        preview(page, **typed)
        signed = sign_and_pass(board)["parameters"]["system"]["purpose"]
        check(signed == PURPOSE, f"{conclusion} signs the purpose {signed!r}")


def a_renewal_keeps_what_is_cleared(board: Board) -> None:
    page = visit(board, "/propose?kind=authorize-model")
    preview(page, subject=MODEL, scope="ward=icu", duration="30 days", title="Intensive care only")
    sign_and_pass(board)

    visit(board, SYSTEM).click("text=Propose to renew it")
    offered = page.inner_text("#preview")
    preview(page, scope="", duration="")
    check(page.inner_text("#preview") == offered, f"the preview changes to {page.inner_text('#preview')}")
    sign_and_pass(board)
    for day, ward, is_allowed in (0, "children", False), (59, "icu", True), (61, "icu", False):
        board.go_to_day(day)
        allowed = board.site.ask(MODEL, "--context", f"ward={ward}")["allowed"]
        check(allowed == is_allowed, f"ward={ward} on day {day}")


def an_end_date_must_outlast_the_vote(board: Board) -> None:
    team = send_request(board, "until 1 March 2020")
    says(team, "This was not sent")
    expect(team.locator("[name=duration]")).to_have_attribute("aria-invalid", "true")
    says(team, "The end date, 1 Mar 2020, has passed", "label:has([name=duration]) + .notice")
    board.site.inspect(team, "request-past-end")

    team.fill("[name=duration]", f"until {date.today() + timedelta(days=12)}")
    team.click("text=Send to the board")
    says(team, "waiting for a member")
    board.go_to_day(8)
    team.reload()
    says(team, "It needs a later end date", "#outcome")
    board.site.inspect(team, "request-outdated")
    open_request(board)
    says(board.page, "is too soon")
    board.site.inspect(board.page, "draft-outdated")

    team.fill("[name=duration]", "90 days")
    team.click("text=Send to the board")
    says(team, "waiting for a member")
    open_request(board)
    sign(board.page)
    team.reload()
    says(team, "The board is voting", "#outcome")


STORIES = (
    a_review_revokes_every_build,
    a_review_keeps_a_purpose_with_two_lines,
    a_renewal_keeps_what_is_cleared,
    a_team_hears_of_the_changed_request,
    a_use_is_listed_once_after_a_change_of_owner,
    an_end_date_must_outlast_the_vote,
)


def main() -> None:
    althing, chromium, *pictures = (Path(argument).absolute() for argument in sys.argv[1:])
    browser = Browser(chromium)
    for story in STORIES:
        with (
            tempfile.TemporaryDirectory() as directory,
            Site(althing, browser, directory, True, *pictures or [None]) as site,
        ):
            story(Board(site))
            site.close_pages()
        print(story.__name__.replace("_", " "), flush=True)


if __name__ == "__main__":
    main()
