"""Measures each kind of HTML or SVG file that the program writes: written_files.py ALTHING CHROMIUM [PICTURES].

With PICTURES it also saves the manual's pictures of a consensus round and of a report there.
"""

import json
import shlex
import sys
import tempfile
from datetime import datetime, timedelta, timezone
from pathlib import Path

from common import HOSTILE, Browser, Ledger, check, close, looks_right
from support.program import ROOT, Runner

SCREENS = {"desktop": (1366, 768), "phone": (390, 844)}
VIOLATION = 20

# The largest group, with long names and text that must stay text.
LARGE_GROUP = f"""
name = "Twenty-four members of a regional consortium, of which three send two values and vote for both of them"
lesson = {json.dumps(HOSTILE)}
mode = "cluster"
members = [{{ name = "bank", count = 3 }}, {{ name = "university-hospital-of-the-north", count = 21 }}]
votes = [{{ day = 0, propose.authorize = "triage" }}, {{ day = 1, propose.revoke = "triage" }}]
rounds = [{{ fault = "equivocating-proposer", members = ["bank-1", "bank-2", "bank-3"] }}]
"""

LAYOUT_FAULTS = """() => {
    const faults = [];
    const root = document.documentElement;
    const shown = (selector, within = document) =>
        [...within.querySelectorAll(selector)].filter((it) => it.checkVisibility() && !it.closest(".unseen"));
    const fault = (what, element) => faults.push(`${what}: ${element.textContent.slice(0, 50)}`);

    if (root.scrollWidth > innerWidth) faults.push(`the page is ${root.scrollWidth} px wide`);

    for (const heading of shown("h1, h2, h3, h4")) {
        const { width, height } = heading.getBoundingClientRect();
        const size = parseFloat(getComputedStyle(heading).fontSize);
        if (size < 12 || width < size || height < size) fault("a heading is too small", heading);
        if (height > Math.max(width, 60)) fault("a heading runs down the screen", heading);
    }

    for (const picture of shown("svg, img")) {
        const box = picture.getBoundingClientRect();
        if (box.width < 8 || box.height < 4) fault("a picture has no room", picture);

        const labels = shown("text", picture).filter((it) => it.getBoundingClientRect().width > 0);
        const isDiagram = picture === root || picture.matches("[role=img]:has(text)");
        if (!isDiagram) continue;
        if (box.width < innerWidth / 2) fault(`a diagram is only ${box.width} px wide`, picture);

        // A picture that is a file of its own shrinks to fit a phone, whose reader zooms.
        const leastHeight = picture === root && innerWidth < 600 ? 4 : 10;
        const frame = (picture.parentElement ?? picture).getBoundingClientRect();
        for (const label of labels) {
            const { left, right, height } = label.getBoundingClientRect();
            if (height < leastHeight) fault("a label is too small", label);
            if (left < frame.left || right > frame.right) fault("a label is cut off", label);
        }
    }
    return faults;
}"""


def measure(browser, file, inspect=None):
    """Opens a file on each screen, first as it is and then with everything unfolded."""
    for screen, (width, height) in SCREENS.items():
        what = f"{file.name} on a {screen}"
        page = browser.open(file.as_uri(), "file:", width=width, height=height)
        faults = page.evaluate(LAYOUT_FAULTS)
        check(not faults, f"{what}: {faults[:5]}")
        if inspect:
            inspect(page, what)

        page.evaluate("for (const details of document.querySelectorAll('details:not(.bytes)')) details.open = true")
        faults = page.evaluate(LAYOUT_FAULTS)
        check(not faults, f"{what}, unfolded: {faults[:5]}")
        close(page, what)


def simulation_shows_its_verdict_and_diagrams(browser, althing, scenario, file):
    done = althing.attempt("--json", "simulate", "run", scenario, "--html", file)
    check(done.returncode in (0, VIOLATION), f"{scenario.name}: {done.stderr}")
    report = json.loads(done.stdout)

    def inspect(page, what):
        verdict = page.locator("#result .finding")
        expected = report["breach"]["found"] if report["breach"] else "All invariants held"
        # The page names a cluster's faulty members, where JSON only weighs them.
        finding, _, _ = expected.partition("; members with weight")
        for words in [finding, *report["accused"]]:
            check(words in verdict.inner_text(), f"{what}: the verdict says {words}")
        box = verdict.bounding_box()
        check(box["y"] + box["height"] < page.viewport_size["height"], f"{what}: the verdict is on the first screen")

        check(page.is_visible("#run .lanes"), f"{what}: the run is drawn")
        check(page.is_visible("#rounds .lanes") == bool(report["rounds"]), f"{what}: a cluster's rounds are drawn")

    measure(browser, file, inspect)


def round_is_accessible(browser, file, pictures):
    for scheme in "light", "dark":
        page = browser.open(file.as_uri(), "file:", width=1080, color_scheme=scheme, device_scale_factor=1.5)
        if pictures and scheme == "light":
            page.locator("#rounds article").first.screenshot(path=pictures / "round.png")
        looks_right(page, f"{file.name}, {scheme}")
        close(page, file.name)


def exports_fit(browser, althing, directory):
    ledger = Ledger(althing.program, directory)
    places = ["--ledger", ledger.place, "--keys", directory / "demo/keys", "--state", directory / "state"]
    for name, command in {
        "audit.html": [*places, "export", "--format", "html"],
        "report.html": [*places, "report", "--since", "2020-01-01", "--out"],
        "typical.svg": ["simulate", "sweep", "--svg"],
        "large.svg": ["simulate", "sweep", directory / "large.toml", "--svg"],
    }.items():
        althing.output(*command, directory / name)
        measure(browser, directory / name)


def report_of_a_copy_opens_with_its_findings(browser, althing, directory, pictures):
    """A clinic with one model in use, one that was revoked, and one that nobody has approved."""
    start = datetime.now(timezone.utc).replace(hour=9, minute=0, second=0) - timedelta(days=4)

    def run(day, line, **options):
        now = (start + timedelta(days=day)).strftime("%Y-%m-%dT%H:%M:%SZ")
        places = [f"--{place}={directory / place}" for place in ("ledger", "keys", "state")]
        return althing.output(*shlex.split(line), *places, "--now", now, **options)

    def decide(day, action, model, title):
        run(day, f"propose {action} {model} --title '{title}' --as clinic --approve")
        run(day, f"vote {model} approve --as university")
        if action == "authorize-model":
            run(day, f"vote {model} approve --as lab")

    for member in "clinic", "university", "lab":
        run(0, f"key new {member}")
    run(0, "init --name 'Hospital consortium' --founder clinic --founder university --founder lab")
    decide(0, "authorize-model", "triage", "Triage")
    decide(0, "authorize-model", "sepsis-warning", "Sepsis warning")
    for model, calls in ("triage", 640), ("sepsis-warning", 200), ("meeting-notes", 50):
        run(1, f"record prediction --subject {model}", stdin="1\n" * calls)
    decide(2, "revoke-model", "sepsis-warning", "Too many false alarms")

    copy, file = directory / "audit", directory / "report.html"
    run(3, f"export --records {copy}")
    for member in "clinic", "university":
        run(3, f"checkpoint sign {copy}/checkpoint.txt --as {member}")
    since = start.date().isoformat()
    group = json.loads(run(3, "verify --json"))["ledger"]
    auditor = ["--group", group, "--ledger", copy, "--state", directory / "auditor"]
    althing.output("report", *auditor, "--since", since, "--out", file)

    page = browser.open(file.as_uri(), "file:", width=1000, height=1500, device_scale_factor=1.5)
    end = page.locator("#limits").bounding_box()
    first_page = {"x": 0, "y": 0, "width": 1000, "height": end["y"] + end["height"] + 16}
    check(first_page["height"] < 1500, "the findings, the logs, the systems and the limits fit on one page")
    check(page.get_by_text("50 predictions of meeting-notes were not allowed").is_visible(), "the finding is shown")
    if pictures:
        page.screenshot(path=pictures / "report.png", clip=first_page)
    close(page, file.name)


def main():
    althing = Runner(str(Path(sys.argv[1]).resolve()))
    browser = Browser(sys.argv[2])
    pictures = Path(sys.argv[3]) if len(sys.argv) > 3 else None

    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        large = directory / "large.toml"
        large.write_text(LARGE_GROUP)
        for scenario in [*sorted(ROOT.glob("examples/scenarios/*.toml")), large]:
            simulation_shows_its_verdict_and_diagrams(browser, althing, scenario, directory / f"{scenario.stem}.html")
        round_is_accessible(browser, directory / "cluster-equivocating-proposer.html", pictures)
        exports_fit(browser, althing, directory)
        (directory / "clinic").mkdir()
        report_of_a_copy_opens_with_its_findings(browser, althing, directory / "clinic", pictures)
    print("every written file fits a desktop and a phone")


if __name__ == "__main__":
    main()
