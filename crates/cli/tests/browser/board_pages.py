"""Every kind of page, on a desktop and on a phone: board_pages.py ALTHING CHROMIUM [PICTURES].

Each page must fit the screen and pass axe-core. The run fails if the server has a route that it did not show.
"""

import re
import shutil
import sys
import tempfile
from datetime import datetime, timedelta, timezone
from pathlib import Path
from urllib.parse import urlsplit

from board_founding import invite_founders
from board_site import JARGON, Site, says
from common import Browser, check, faults_of, overflow
from playwright.sync_api import Page

ROUTER = Path(__file__).parents[3] / "server/src/pages/mod.rs"
# Routes that return a file, answer a script, or lead on to a page that another route shows.
NO_PAGE_OF_THEIR_OWN = """
    /assets/{version}/page.css /assets/{version}/page.js /assets/{version}/icon.svg /report.html /ledger.zip
    /objections /plan /passkeys /join/{secret}/passkey /login/passkey /login/challenge /login/key /logout
    /hosting/key /hosting/stand /hosting/sign /inventory/proposals /inventory/upload /inventory/addresses
    /proposals/{id}/again /proposals/{id}/switched-off /proposals/{id}/receipt /authorizations/address
    /requests/{id}/revoke /requests/{id}/forget /drafts/proposal /drafts/import /drafts/{id}/proposals
    /drafts/{id}/discard /stop/block /stop/unblock /invitations /invitations/cancel /secretaries/dismiss /mail
    /stop/outcome /secretaries/keep
"""
SCREENS = {"phone": (390, 844, "dark"), "desktop": (1280, 860, "light")}

MEMBERS = {"asa": "Åsa Lind", "ben": "Ben Okoro", "wang": "Wang Fang", "olga": "Dr. Ольга Иванова-Петрова"}
REGISTER = """Name,Owner,Purpose,Risk class,Review date
Sepsis warning,Intensive care,Warns nurses when a patient's vital signs suggest sepsis,high,{overdue}
Chest X-ray reader,Radiology,Marks suspected pneumonia on X-rays before a radiologist reads them,high,{later}
Discharge letters,Internal medicine,Drafts the letter to the family doctor from the patient's record,limited,{later}
Applicant screening,Human resources and organisational development,Ranks applications for nursing posts,high,{later}
Früherkennung von Sturzrisiken (Geriatrie),Geriatrics,Estimates each patient's risk of a fall,limited,{later}
"""


class Gallery:
    def __init__(self, site: Site) -> None:
        self.site = site
        self.paths: set[str] = set()
        self.faults: list[str] = []
        self.count = 0

    def show(self, page: Page, name: str, path: str = "") -> None:
        """Saves and checks a page on both screens, and leaves it as it was."""
        if path:
            page.goto(self.site.url + path)
        page.wait_for_load_state()
        self.paths.add(urlsplit(page.url).path)
        self.count += 1
        if jargon := page.evaluate(JARGON):
            self.faults.append(f"{name}: {jargon}")

        folded = page.evaluate_handle("[...document.querySelectorAll('details:not([open])')]")
        for screen, (width, height, scheme) in SCREENS.items():
            page.set_viewport_size({"width": width, "height": height})
            page.emulate_media(color_scheme=scheme)
            if self.site.pictures:
                page.screenshot(path=self.site.pictures / f"{name}-{screen}.png", full_page=True)
            self.faults += [f"{name} on a {screen}: {fault}" for fault in faults_of(page)]
            if overflow(page) > 0:
                self.faults.append(f"{name}, unfolded, is wider than a {screen}")
            folded.evaluate("all => all.forEach((details) => { details.open = false; })")

    def check_that_nothing_is_missing(self) -> None:
        routes = set(re.findall(r'\.route\(\s*"([^"]+)"', ROUTER.read_text()))
        others = set(NO_PAGE_OF_THEIR_OWN.split())
        check(others < routes, f"these routes do not exist: {others - routes}")
        for route in sorted(routes - others):
            pattern = re.sub(r"\{.*?\}", "[^/]+", route)
            check(any(re.fullmatch(pattern, path) for path in self.paths), f"no page of {route} was shown")


def found(gallery: Gallery) -> Page:
    """The founders use key files, so that the command line can vote for them. Returns the first one's browser."""
    site = gallery.site
    mail = "--mail", "board@clinic.example", "--sendmail", shutil.which("true")
    _, links = invite_founders(site, list(MEMBERS.values()), *mail, board="Riverside Hospital AI board")
    page = site.person(links[0])
    gallery.show(page, "founding-invitation")
    for member, link in zip(MEMBERS, links, strict=True):
        site.run("key", "new", member)
        page.goto(link)
        page.set_input_files("#join-file", site.dir / f"keys/{member}.pem")
        says(page, "The founders")
        page.wait_for_selector(".mine:not([hidden])")
    gallery.show(page, "founding-signature")
    gallery.show(page, "error-being-founded", "/")

    for member, link in zip(MEMBERS, links, strict=True):
        page.goto(link)
        page.set_input_files(".current-key", site.dir / f"keys/{member}.pem")
        page.click("#sign-founding")
        page.wait_for_selector("#sign-founding", state="detached")
    page.wait_for_selector("#login-passkey")
    gallery.show(page, "login", "/login")
    page.set_input_files("#login-file", site.dir / "keys/asa.pem")
    says(page, "Åsa Lind", ".reader")
    gallery.show(page, "today-new-board")
    return page


def register(site: Site) -> Path:
    today = datetime.now(timezone.utc).date()
    file = site.dir / "register.csv"
    file.write_text(REGISTER.format(overdue=today - timedelta(days=6), later=today + timedelta(days=200)))
    return file


def propose(site: Site, member: str, *arguments: str) -> str:
    return str(site.run("propose", *arguments, "--approve", "--as", member)["proposal_id"])


def decide(site: Site) -> dict[str, str]:
    """Gives the board a history. Returns one vote for each kind of ballot."""
    site.run("inventory", "import", register(site), "--approve", "--as", "asa")
    for vote in site.run("proposal", "list", "--status", "open")["proposals"]:
        is_refused = "applicant" in vote["subject"]
        choice = ("reject", "--rationale", "It ranks older applicants lower.") if is_refused else ("approve",)
        for member in "ben", "wang":
            site.run("vote", vote["proposal_id"], *choice, "--as", member)

    case = (
        "The children's wards have asked for this since spring. We tested it on 1,200 admissions from last year, and "
        "it found sepsis a median of four hours earlier than the nurses' own score. Parents are told on admission."
    )
    approval = "authorize-model", "child-sepsis-warning", "--duration", "365d", "--description", case
    policy = site.dir / "policy.json"
    policy.write_text('[{"name": "production", "kinds": ["authorize-model"], "roles": {"doctor": 1}}]')
    votes = {
        "policy": propose(site, "ben", "update-policy", str(policy), "--title", "A doctor approves every model"),
        "approval": propose(site, "ben", *approval, "--title", "Extend the warning to the children's wards"),
        "revocation": propose(site, "ben", "revoke-model", "chest-x-ray-reader", "--title", "It misses small tumours"),
        "freeze": propose(site, "wang", "emergency-freeze", "sepsis-warning", "--title", "Two missed cases at night"),
        "removal": propose(site, "asa", "remove-node", "ben-okoro", "--title", "Ben retires in March"),
        "passed": propose(site, "asa", "revoke-model", "discharge-letters", "--title", "It invents medication"),
    }
    site.run("vote", votes["approval"], "reject", "--rationale", "No sepsis data for infants yet.", "--as", "wang")
    for member in "ben", "wang":
        site.run("vote", votes["passed"], "approve", "--as", member)
    return votes


def sign_twice(site: Site, vote: str) -> None:
    copied, ballot = shutil.copytree(site.dir / "keys", site.dir / "copied"), site.dir / "ballot.json"
    as_olga = "--as", "olga", "--now", f"{datetime.now(timezone.utc):%Y-%m-%dT%H:%M:%S.%fZ}"
    site.run("vote", vote, "reject", "--keys", copied, "--out", ballot, *as_olga)
    site.run("vote", vote, "abstain", *as_olga)
    done = site.attempt("submit", ballot)
    check(site.run("evidence", "list")["evidence"], f"the second ballot is evidence: {done}")


def votes_and_uses(gallery: Gallery, page: Page, votes: dict[str, str]) -> None:
    for kind, vote in votes.items():
        gallery.show(page, f"vote-{kind}", f"/proposals/{vote}")
    for name, path in {
        "today": "/",
        "decisions": "/proposals",
        "review": "/review",
        "withdrawal": f"/proposals/{votes['removal']}/withdraw",
        "inventory": "/authorizations",
        "use": "/authorizations?subject=sepsis-warning",
        "use-revoked": "/authorizations?subject=discharge-letters",
        "stop-choice": "/stop",
        "stop": "/stop?subject=urn:model:chest-x-ray-reader",
        "import": "/inventory/import",
    }.items():
        gallery.show(page, name, path)

    file = register(gallery.site)
    file.write_text(file.read_text().replace("Radiology", "Imaging") + "Bed planner,Admissions,Assigns beds,low,\n")
    with page.expect_navigation():
        page.set_input_files(".upload [type=file]", file)
    page.fill("[name=scope]", "everywhere")
    with page.expect_navigation():
        page.click("text=Update the preview")
    gallery.show(page, "import-preview")


def forms(gallery: Gallery, page: Page) -> None:
    gallery.show(page, "propose", "/propose")
    links = page.locator("main a[href*='kind=']").evaluate_all("links => links.map((link) => link.search)")
    check(len(links) > 5, f"there are forms: {links}")
    for query in links:
        gallery.show(page, "form-" + query.split("&")[0].removeprefix("?kind="), "/propose" + query)

    page.goto(gallery.site.url + "/")
    page.click("text=Review it")
    gallery.show(page, "form-review")
    page.goto(gallery.site.url + "/propose?kind=authorize-model")
    for field, value in {"subject": "Bed planner", "duration": "60 days", "title": "Try the bed planner"}.items():
        page.fill(f"[name={field}]", value)
    with page.expect_navigation():
        page.click("button:has-text('Preview')")
    gallery.show(page, "form-preview")


def members(gallery: Gallery, page: Page) -> None:
    site = gallery.site

    def invite(name: str, is_secretary: bool) -> str:
        page.goto(site.url + "/nodes#invite")
        page.fill("#invite [name=name]", name)
        page.set_checked("[name=secretary]", is_secretary)
        page.click("text=Create invitation link")
        return str(page.get_attribute(".share a", "href"))

    def confirm(fingerprint: str) -> None:
        page.fill("[name=fingerprint]", fingerprint)
        with page.expect_navigation():
            page.click("text=Check fingerprint")

    secretary = site.person(invite("Sam Ito", is_secretary=True))
    secretary.click("#join-passkey")
    fingerprint = secretary.inner_text(".fingerprint")
    page.goto(site.url + "/nodes")
    confirm("1234")
    gallery.show(page, "invitation-wrong-fingerprint")
    confirm(fingerprint)

    invitee = site.person(invite("Dóra Nagy", is_secretary=False))
    gallery.show(page, "invitation-link")
    gallery.show(invitee, "join")
    invitee.click("#join-passkey")
    invitee.wait_for_selector(".fingerprint")
    gallery.show(invitee, "join-fingerprint")
    gallery.show(site.person(invitee.url), "join-used")
    invitee.goto("about:blank")
    invite("Emil Berg", is_secretary=False)

    gallery.show(page, "members", "/nodes")
    check(not page.is_visible("#invite") and page.is_visible("#members"), "Members opens with the members")
    page.click("#members summary:has-text('Ben Okoro')")
    gallery.show(page, "member")
    page.reload()
    page.click("#manage > summary")
    gallery.show(page, "members-forms")
    page.fill("[name=address]", "asa.lind@clinic.example")
    with page.expect_navigation():
        page.click("text=Save address")
    gallery.show(page, "members-saved")
    gallery.show(page, "hosting", "/hosting")


def a_request(gallery: Gallery, page: Page) -> None:
    page.goto(gallery.site.url + "/requests")
    page.fill("[name=team]", "Outpatient clinics")
    page.click("text=Create a link")
    team = gallery.site.person(page.locator(".share a").evaluate("link => link.href"))
    gallery.show(team, "request-form")
    for field, value in {
        "display_name": "Clinical scribe",
        "subject": "gpt-4o",
        "purpose": "Drafts the notes of a consultation from its recording",
        "owner": "Outpatient clinics",
        "address": "outpatients@clinic.example",
        "duration": "90 days",
    }.items():
        team.fill(f"[name={field}]", value)
    team.click("text=Send to the board")
    says(team, "waiting for a member")
    gallery.show(team, "request-sent")
    gallery.show(page, "requests", "/requests")

    page.goto(gallery.site.url + "/")
    page.click("[data-draft] >> text=Read and sign")
    gallery.show(page, "draft")


def audit(gallery: Gallery, page: Page) -> None:
    for name, path in {
        "audit": "/timeline",
        "double-signing": "/evidence",
        "verify": "/verify",
        "report-form": "/report",
        "report": f"/report?since={datetime.now(timezone.utc):%Y-%m-%d}",
        "search": "/search?q=nurs",
        "search-nothing": "/search?q=dermatology",
    }.items():
        gallery.show(page, name, path)
    page.goto(gallery.site.url + "/timeline?before=4")
    page.click("summary:text-is('Entry 3')")
    page.click("text=Filter the history")
    gallery.show(page, "audit-entry")


def errors(gallery: Gallery, page: Page) -> None:
    gallery.show(page, "error-not-found", "/inventroy")
    gallery.show(page, "error-invitation", "/join/expired")

    page.goto(gallery.site.url + "/nodes#mail")
    page.fill("[name=address]", "asa.lind")
    with page.expect_navigation():
        page.click("text=Save address")
    gallery.show(page, "error-form")
    page.click("text=Go back")
    page.wait_for_url("**/nodes#mail")
    # Browsers log the status of an error page.
    page.errors[:] = [error for error in page.errors if "status of 400" not in error]


def main() -> None:
    althing, chromium, *pictures = (Path(argument).absolute() for argument in sys.argv[1:])
    browser = Browser(chromium)
    with (
        tempfile.TemporaryDirectory() as directory,
        Site(althing, browser, directory, False, *pictures or [None]) as site,
    ):
        gallery = Gallery(site)
        page = found(gallery)
        votes = decide(site)
        sign_twice(site, votes["approval"])
        votes_and_uses(gallery, page, votes)
        for part in forms, members, a_request, audit, errors:
            part(gallery, page)
        check(not gallery.faults, "\n".join(gallery.faults))
        gallery.check_that_nothing_is_missing()
        site.close_pages()
    browser.browser.close()
    browser.playwright.stop()
    print(f"{gallery.count} kinds of page fit a desktop and a phone, and pass axe-core")


if __name__ == "__main__":
    main()
