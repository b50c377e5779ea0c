"""Two uses of one model, from request to revocation, on phones: board_uses.py ALTHING CHROMIUM [PICTURES]."""

import re
import sys
import tempfile
from pathlib import Path

from board_quarter import Board, appoint_a_secretary
from board_site import Site, says, sign
from common import Browser, check
from playwright.sync_api import Page

ROUTER = Path(__file__).parents[3] / "server/src/pages/mod.rs"
# What anybody may ask for, with or without a link.
PUBLIC = ("/assets/", "/login", "/logout", "/healthz", "/readyz", "/openapi.json", "/.well-known/", "/request/")


def send_request(board: Board, app: str, name: str, team: str) -> Page:
    sam = board.open("sam", "/propose")
    board.site.inspect(sam, "propose")
    sam.click("text=Let a team send its request")
    sam.fill("[name=team]", team)
    sam.click("text=Create a link")

    page = board.site.person(sam.locator(".share a").evaluate("link => link.href"))
    for field, value in {
        "display_name": name,
        "subject": "gpt-4o",
        "purpose": "A first attempt",
        "owner": team,
        "address": f"{app}@clinic.example",
        "duration": "90 days",
        "conditions": "A person reads every text.",
        "scope": f"app={app}",
    }.items():
        page.fill(f"[name={field}]", value)
    page.click("text=Send to the board")
    says(page, "waiting for a member")
    page.fill("[name=purpose]", f"Drafts texts for {team}")
    with page.expect_navigation():
        page.click("text=Send to the board")
    board.site.inspect(page, "request")
    return page


def link_opens_nothing_else(board: Board, team: Page) -> None:
    secret = team.url.rsplit("/", 1)[1]
    routes = set(team.request.get(board.site.url + "/openapi.json").json()["paths"])
    routes.update(re.findall(r'\.route\(\s*"([^"]+)"', ROUTER.read_text()))
    closed = sorted(route for route in routes if not route.startswith(PUBLIC))
    check({"/", "/requests", "/v1/status"} <= set(closed), "the routes were found")

    for route in closed:
        url = board.site.url + re.sub(r"\{.*?\}", secret, route)
        for method in "GET", "POST":
            for headers in {"Sec-Fetch-Site": "same-origin"}, {"Authorization": f"Bearer {secret}"}:
                status = team.request.fetch(url, method=method, headers=headers).status
                # The gate reports a bad token as its own failure, because its client is a proxy.
                is_refused = status == 503 if route == "/v1/gate" else 400 <= status < 500
                check(is_refused, f"{method} {route} answers a team with {status}")
    print(f"a team's link is refused on {len(closed)} routes", flush=True)


def sign_request(board: Board, name: str) -> str:
    page = board.open("asa")
    page.click(f"[data-draft] >> text=Request: {name}")
    says(page, "Drafts texts for")
    board.site.inspect(page, "request-draft")
    sign(page)
    return page.url


def approve_both(board: Board, kitchen: Page, applicant: Page) -> None:
    scribe = sign_request(board, "Clinical scribe")
    board.vote(["ben"], scribe, "abstain", "Are patients told?", to_owner=True)
    board.mail.await_mail(["scribe"], "Are patients told?")
    applicant.reload()
    says(applicant, "Ben Okoro", "#comments")
    says(applicant, "or to Åsa Lind, who put it to the board", "#answer")
    page = board.open("wang", scribe)
    tally, choices = (page.locator(part).bounding_box()["y"] for part in (".tally", ".choice"))
    check(0 < choices - tally < 200, "the tally and the choices come together")
    board.site.inspect(page, "ballot")
    board.vote(["ben", "wang", "olga"], scribe)
    board.vote(["emil"], scribe, "reject", "Too soon.")
    says(board.phones["emil"], "Too soon.", "ul.votes")

    sign_request(board, "Menu translator")
    board.phones["asa"].click("text=Withdraw your proposal")
    board.phones["asa"].wait_for_selector("[data-withdraw]")
    sign(board.phones["asa"])
    says(board.phones["asa"], "your withdrawal")
    kitchen.reload()
    kitchen.click("text=Send to the board")
    says(kitchen, "waiting for a member")
    board.vote(["ben", "wang", "olga"], sign_request(board, "Menu translator"))

    for app in "scribe", "menu":
        board.mail.await_mail([app], f"is approved with app={app}", "not enforced by software")
    board.inspect_wide(board.open("ben", "/authorizations"), "two-uses")
    board.site.inspect(board.open("ben", "/authorizations?subject=gpt-4o"), "shared-model")
    board.site.inspect(board.open("sam", "/requests"), "requests")


def revoke(board: Board, app: str, name: str, team: str, days_unanswered: int) -> None:
    check(board.may_run("gpt-4o", app=app), f"{name} may run until it is revoked itself")
    page = board.open("asa", "/authorizations")
    page.click(f"text={name}")
    page.click("text=Propose to revoke this use")
    page.wait_for_selector("#signing")
    sign(page)
    board.vote(["ben"], page.url, reason=f"It makes up facts for {team}.")
    board.vote(["wang"], page.url)
    check(not board.may_run("gpt-4o", app=app), f"{name} is revoked")

    warning = f"Ask its owner, {team}, to switch it off"
    says(board.phones["wang"], warning)
    # The proof says what it would hold, and asks nobody for it.
    decision = board.phones["wang"].inner_text("main").replace(board.phones["wang"].inner_text("#proof"), "")
    check("confirmation" not in decision, "a member with a passkey owes no confirmation")
    board.mail.await_mail(["board", "emil"], warning)
    board.mail.await_mail([app], f"URGENT: {name} must stop", f"It makes up facts for {team}.")

    board.go_to_day(board.mail.day + days_unanswered)
    says(board.open("ben", "/authorizations"), "may still be running", f"tr:has-text('{name}')")
    board.site.inspect(board.phones["ben"], "inventory-not-switched-off")
    says(board.open("sam"), warning)
    board.site.inspect(board.phones["sam"], "not-switched-off")
    sam = board.open("sam", "/authorizations")
    sam.click(f"text={name}")
    sam.fill("[name=note]", "The vendor closed the account")
    sam.click("button:has-text('Record that it is off')")
    says(sam, "Sam Ito: The vendor closed the account")
    check(warning not in board.open("sam").inner_text("main"), "it needs no more attention")


def two_uses(board: Board) -> None:
    uses = ("menu", "Menu translator", "Kitchen"), ("scribe", "Clinical scribe", "Outpatients")
    appoint_a_secretary(board)
    kitchen, outpatients = (send_request(board, *use) for use in uses)
    link_opens_nothing_else(board, kitchen)
    check(not board.mail.count("menu"), "an unsigned request causes no mail to its address")
    approve_both(board, kitchen, outpatients)

    board.go_to_day(50)
    board.mail.await_mail(["menu", "scribe"], "ask the board to renew it")
    revoke(board, *uses[0], days_unanswered=0)
    # Records are counted for 90 days. Neither the second warning nor the first answer may end with them.
    revoke(board, *uses[1], days_unanswered=100)
    check("may still be running" not in board.open("ben").inner_text("main"), "both uses stay switched off")
    kitchen.reload()
    says(kitchen, "it is revoked")

    check(not board.mail.count("menu", "scribe") and not board.mail.count("scribe", "Menu"), "no mail is mixed up")
    if board.site.pictures:
        for app, *_ in uses:
            (board.site.pictures / f"mail-{app}.txt").write_text("\n".join(board.mail.messages[app]))


def main() -> None:
    althing, chromium, *pictures = (Path(argument).absolute() for argument in sys.argv[1:])
    with (
        tempfile.TemporaryDirectory() as directory,
        Site(althing, Browser(chromium), directory, True, *pictures or [None]) as site,
    ):
        two_uses(Board(site))
        site.close_pages()
    print("two uses of one model are requested, approved and revoked")


if __name__ == "__main__":
    main()
