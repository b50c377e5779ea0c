"""Ballots on a phone's first screen, and a quarter's report on paper."""

from __future__ import annotations

import csv
import json
import random
import re
import subprocess
from datetime import datetime, timezone
from pathlib import Path

from board_site import Site, says
from common import check, save
from playwright.sync_api import Page, expect

BOARD = "Algorithm Review Board Amsterdam"
MEMBERS = "asa", "ben", "chen", "dora", "emil"
MOST_PAGES = 20

# The top edge of everything in a ballot that has a coloured background and is wider than a label.
BOXES = """() => [...document.querySelectorAll("article.vote *")].filter((element) => {
    const [red, green, blue, alpha = 1] = getComputedStyle(element).backgroundColor.match(/[\\d.]+/g).map(Number);
    const isColoured = alpha > 0 && Math.max(red, green, blue) - Math.min(red, green, blue) > 10;
    return isColoured && element.checkVisibility() && element.offsetWidth > 200 && !element.matches("button");
}).map((element) => element.getBoundingClientRect().top)"""
LINES = """(element) => {
    const range = document.createRange();
    range.selectNodeContents(element);
    return range.getClientRects().length;
}"""


def found(site: Site) -> None:
    for member in MEMBERS:
        site.run("key", "new", member)
    site.run("init", "--name", BOARD, *(f"--founder={member}" for member in MEMBERS))


def import_rows(site: Site, rows: list[list[str]]) -> list[str]:
    """Returns the votes that it opens."""
    file = site.dir / "register.csv"
    with file.open("w", newline="") as out:
        csv.writer(out).writerows([["Name", "Owner", "Purpose", "Risk", "Subject"], *rows])
    site.run("inventory", "import", file, "--scope", "everywhere", "--review-by", "1y", "--approve", "--as", "asa")
    return [vote["proposal_id"] for vote in site.run("proposal", "list", "--status", "open")["proposals"]]


def approve(site: Site, votes: list[str]) -> None:
    for vote in votes:
        for member in "ben", "chen", "dora":
            site.run("vote", vote, "approve", "--as", member)


def propose(site: Site, *arguments: str | Path) -> str:
    return str(site.run("propose", *arguments, "--approve", "--as", "asa")["proposal_id"])


def propose_policy(site: Site, title: str, **changes: object) -> str:
    requirement = {"name": "production", "kinds": ["authorize-model"], "scope": {"environment": ["prod"]}, **changes}
    file = site.dir / "policy.json"
    file.write_text(json.dumps([requirement]))
    return propose(site, "update-policy", file, "--title", title)


def open_ballots(site: Site) -> dict[str, tuple[str, str]]:
    """Returns votes by name, each with the words of its reason."""
    approve(site, import_rows(site, [[name, "Benefits", "Drafts", "high", "gpt"] for name in ("Letters", "Scribe")]))
    approve(site, [propose_policy(site, "Production", weight="2/3", approvers=3)])
    site.run("key", "new", "fay")

    wrong = "It sent forty families a wrong decision."
    long = f"## What happened\n\n{wrong} " + "The supplier has not found the cause. " * 12
    revocation = propose(site, "revoke-model", "gpt", "--title", "End the pilot", "--description", long)
    site.run("vote", revocation, "reject", "--reason", "The backlog would double.", "--as", "ben")
    site.run("vote", revocation, "abstain", "--reason", "Who checks the letters today?", "--as", "chen")
    freeze = site.run("propose", "emergency-freeze", "gpt", "--duration", "3d", "--title", "Freeze gpt", "--as", "asa")
    site.run("vote", freeze["proposal_id"], "approve", "--reason", wrong, "--as", "asa")
    approval = propose(site, "authorize-model", "forecast", "--duration", "1y", "--title", "Plan the night shifts")
    site.run("vote", approval, "reject", "--reason", "There is no impact assessment.", "--as", "ben")
    stricter = propose_policy(site, "A lawyer too", weight="9/10", approvers=3, roles={"lawyer": 1}, voting_seconds=60)
    return {
        "revocation": (revocation, wrong),
        "freeze": (freeze["proposal_id"], wrong),
        "approval": (approval, "Plan the night shifts"),
        "policy": (stricter, "A lawyer too"),
        "admission": (propose(site, "add-node", "fay", "--weight", "4", "--title", "For Finance"), "For Finance"),
    }


def check_ballot(page: Page, name: str, reason: str) -> None:
    words = page.locator(".case .words")
    expect(words).to_contain_text(reason)
    bottom = words.evaluate("element => element.getBoundingClientRect().bottom")
    check(bottom < 640, f"{name}: the reason ends at {bottom}, below a small phone's first screen")
    boxes = page.evaluate(BOXES)
    check(len(boxes) == 1 and boxes[0] >= bottom, f"{name}: the reason ends at {bottom}, boxes start at {boxes}")

    # A vote that is only one part of a stop has the Stop button, and folds its own ballot away.
    if name in ("revocation", "freeze"):
        expect(page.locator(".verdict a.stop")).to_have_text("Stop it")
        expect(page.locator("[value=approve]")).to_be_hidden()
        page.click("#part-alone > summary")
    below = page.inner_text(".verdict").partition("Sign and vote")[2].split("\n")
    small_print = [line.partition(" on ")[0] for line in below if line]
    check(small_print == ["Other ways to sign", "Voting closes"], f"{name}: {small_print}")
    unfolded = page.text_content("article.vote") or ""
    check(not re.search("software|a server of their own", unfolded, re.IGNORECASE), f"{name}: nothing is connected")


def a_ballot_has_one_box(site: Site) -> None:
    found(site)
    ballots = open_ballots(site)
    site.serve_behind_nginx()
    page = site.person(site.url + "/")
    page.set_input_files("#login-file", site.dir / "keys/emil.pem")
    says(page, "emil", ".reader")

    for name, (vote, reason) in ballots.items():
        page.goto(f"{site.url}/proposals/{vote}")
        check_ballot(page, name, reason)
        site.inspect(page, f"ballot-{name}")

    page.goto(f"{site.url}/proposals/{ballots['freeze'][0]}")
    page.click("#part-alone > summary")
    expect(page.locator(".if-rejected")).to_be_hidden()
    page.check("[value=reject]")
    expect(page.locator(".if-rejected")).to_be_visible()
    for width in 360, 390:
        page.set_viewport_size({"width": width, "height": 740})
        check(page.locator(".top h1 bdi").evaluate(LINES) == 1, f"the board's name has one line at {width} px")
        check(page.locator(".top").evaluate("top => top.offsetHeight") < 100, f"the header has two rows at {width} px")
        if site.pictures and site.is_phone:
            save(page, site.pictures / f"header-{width}.png")

    # A member who logged in with a key file has no passkey to be asked for.
    page.goto(f"{site.url}/proposals/{ballots['approval'][0]}")
    page.check("[value=approve]")
    with page.expect_file_chooser() as chooser:
        page.click("#signing button")
    chooser.value.set_files(site.dir / "keys/emil.pem")
    says(page, "your vote.")
    votes = site.run("proposal", "show", ballots["approval"][0])["votes"]
    check({vote["voter"]["name"]: vote["decision"] for vote in votes}["emil"] == "approve", "the file has signed")


def a_quarter_fits_on_few_pages(site: Site) -> None:
    """Eighty systems with names and purposes as long as those of a city's register, all decided in the period."""
    if site.is_phone:
        return
    chance = random.Random(1)
    nouns = ["Accelerated", "Immunisation", "Neighbourhood", "Prevention", "Scheduling", "Classification", "Analysis"]
    sentence = "Estimates how likely a family is to need further support, and orders the cases for a second reading. "
    link = "See https://intranet.city.example/health/immunisation/forecaster/overview"
    names = [" ".join([*chance.sample(nouns, 3), str(number)]) for number in range(80)]
    purposes = [sentence * chance.randint(2, 7) + (link if number % 9 == 0 else "") for number in range(80)]
    owner = "Department of Health and Mental Hygiene"
    found(site)
    rows = [[name, owner, purpose, "medium", ""] for name, purpose in zip(names, purposes, strict=True)]
    approve(site, import_rows(site, rows))

    file, pdf = site.dir / "report.html", (site.pictures or site.dir) / "quarter.pdf"
    site.output("report", "--since", f"{datetime.now(timezone.utc):%Y-%m-%d}", "--out", file)
    site.person(file.as_uri()).pdf(path=pdf, format="A4")
    text = subprocess.run(["pdftotext", "-raw", pdf, "-"], capture_output=True, text=True, check=True).stdout

    pages = text.count("\f")
    check(pages <= MOST_PAGES, f"the report has {pages} pages")
    inventory, _, decisions = " ".join(text.partition("Inventory on")[2].split()).partition(" Decisions ")
    for name in names:
        check(f"{name} " in inventory and f"{name} " in decisions, f"{name} is printed in whole words")
    check(inventory.count("Estimates") == "".join(purposes).count("Estimates"), "every purpose is printed in full")
    check("dora" not in inventory, "the inventory names no approvers")
    check(decisions.count("For: asa, ben, chen, dora") == 80, "every decision names its approvers")
    check(len(re.findall(r"Decision \w{8}: The model urn:", decisions)) == 80, "every decision has its signed terms")
