"""Searching, downloading and reading on a small phone: board_reading.py ALTHING CHROMIUM [PICTURES]."""

import csv
import sys
import tempfile
from pathlib import Path

from board_site import Site, download, says
from common import Browser, check, overflow, save
from playwright.sync_api import Page
from support.ports import free_port

SYSTEMS = 60
WORDS = "می\u200cخواهم 👨\u200d👩\u200d👧"

# The controls and labels that reach outside their card or the screen, or that touch the next tab.
MISPLACED = """() => {
    const faults = [];
    for (const part of document.querySelectorAll(".choice label, nav a, .button, button, .badge, .verb, .when")) {
        if (!part.checkVisibility() || part.closest(".scroll")) continue;
        const frame = (part.closest(".card, .cards") ?? document.documentElement).getBoundingClientRect();
        const box = part.getBoundingClientRect();
        if (box.left < frame.left - 1 || box.right > frame.right + 1) faults.push(`${part.textContent} is cut off`);
    }
    const tabs = [...document.querySelectorAll(".sections a")];
    for (const [index, tab] of tabs.slice(1).entries()) {
        const before = tabs[index].getBoundingClientRect(), box = tab.getBoundingClientRect();
        if (box.top === before.top && box.left - before.right < 6) faults.push(`${tab.textContent} touches a tab`);
    }
    return faults;
}"""


def start(site: Site) -> tuple[Page, str]:
    """Returns a member's browser, and the path of a vote that a colleague has objected to."""
    members = ("ada", "bea", "cid")
    for member in members:
        site.run("key", "new", member)
    site.run("init", "--name", "Ethics board", *(f"--founder={member}" for member in members))

    register = site.dir / "register.csv"
    register.write_text("Name,Owner\n" + "".join(f"Triage {number},Dr O'Brien\n" for number in range(SYSTEMS)))
    site.run("inventory", "import", register, "--as", "ada")
    for member in "ada", "bea":
        site.run("vote", "urn:model:triage-0", "approve", "--as", member)
    revocation = site.run("propose", "revoke-model", "triage-0", "--title", "Unsafe", "--as", "ada")["proposal_id"]
    site.run("vote", revocation, "reject", "--rationale", f"{WORDS}\tand more \u202e", "--as", "bea")

    port = free_port()
    inner = site.serve(f"http://localhost:{port}", "--access", "tokens", "--sign-as", "cid")
    site.nginx(port, f"location / {{ proxy_pass http://127.0.0.1:{inner}; }}")
    return site.with_token("cid", "/", "--scope", "sign"), f"/proposals/{revocation}"


def every_hit_can_be_reached(site: Site, page: Page) -> None:
    page.goto(site.url + "/search?q=triage")
    # Each system and its proposal, and the revocation.
    total = 2 * SYSTEMS + 1
    links = []
    for shown in 50, 50, total - 100:
        says(page, f"{shown} of {total} results", "main [role=status]")
        links += page.eval_on_selector_all("#results a", "links => links.map(link => link.href)")
        if len(links) < total:
            with page.expect_navigation():
                page.click("a:has-text('More →')")
    check(len(set(links)) == total, f"{len(set(links))} different results")
    check(not page.locator("a:has-text('More →')").count(), "the last page has no next one")
    site.inspect(page, "search-last-page")

    page.goto(site.url + "/authorizations")
    page.fill("[name=words]", "“Dr O’Brien” 59")
    page.click("button:has-text('Filter')")
    says(page, f"1 of {SYSTEMS} uses")


def decisions_are_downloaded_as_filtered(site: Site, page: Page) -> None:
    page.goto(site.url + "/proposals?status=open")
    shown = page.locator("tbody th[scope=row] a").all_inner_texts()
    text = download(page, "text=Download as CSV", site.dir / "decisions.csv").read_text("utf-8-sig")
    rows = list(csv.DictReader(text.splitlines()))
    check([row["result"] for row in rows] == ["open"] * SYSTEMS, "the file has the open votes of all pages")
    check([row["name"] for row in rows[:50]] == shown, "the file has the page's order")


def a_reason_reads_as_it_was_written(site: Site, page: Page, vote: str) -> None:
    for path in vote, "/timeline":
        page.goto(site.url + path)
        text = " ".join(page.inner_text("main").split())
        check(f"{WORDS} and more \\u{{202e}}" in text, f"{path}: {text}")


def nothing_is_cut_off(site: Site, page: Page, vote: str) -> None:
    browser = page.context.new_cdp_session(page)
    paths = "/", "/review", "/proposals", vote, "/authorizations", "/authorizations?subject=triage-0", "/nodes"
    faults = []
    for width, font_size in (320, 16), (320, 24), (390, 32):
        page.set_viewport_size({"width": width, "height": 2400})
        browser.send("Page.setFontSizes", {"fontSizes": {"standard": font_size}})
        for number, path in enumerate([*paths, "/search?q=unsafe", "/propose?kind=authorize-model"]):
            page.goto(site.url + path)
            size = page.evaluate("getComputedStyle(document.documentElement).fontSize")
            check(size == f"{font_size}px", f"the text is {size} high")
            found = page.evaluate(MISPLACED) + (["it is wider than the screen"] if overflow(page) > 0 else [])
            faults += [f"{path} at {width} px with {size} text: {fault}" for fault in sorted(set(found))]
            if site.pictures:
                save(page, site.pictures / f"narrow-{width}-{font_size}-{number}.png")
    check(not faults, "\n".join(faults))


def main() -> None:
    althing, chromium, *pictures = (Path(argument).absolute() for argument in sys.argv[1:])
    with (
        tempfile.TemporaryDirectory() as directory,
        Site(althing, Browser(chromium), directory, False, pictures[0] if pictures else None) as site,
    ):
        page, vote = start(site)
        every_hit_can_be_reached(site, page)
        decisions_are_downloaded_as_filtered(site, page)
        a_reason_reads_as_it_was_written(site, page, vote)
        nothing_is_cut_off(site, page, vote)
        site.close_pages()
    print("every result can be reached, and read on a small phone")


if __name__ == "__main__":
    main()
