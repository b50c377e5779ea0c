"""Checks the manual's links and generated lists. `cargo test` runs the quick start, and .ci/manual the rest."""

import re
import subprocess
import unittest

import lists
import output
from error_codes import PAGE, ROOT, generate

MANUAL = sorted(ROOT.glob("docs/**/*.md"))


def prose(page):
    return re.sub(r"```.*?```", "", page.read_text(), flags=re.S)


def links(page):
    for link in re.findall(r'(?:\]\(|src=")([^)"\s]+)', re.sub(r"`[^`]*`", "", prose(page))):
        if not re.match(r"\w+:", link):
            path, _, anchor = link.partition("#")
            yield (page.parent / path).resolve() if path else page, anchor


def anchors(page):
    headings = re.findall(r"^#+ (.*)", prose(page), re.M)
    explicit = set(re.findall(r'<a id="([^"]*)">', prose(page)))
    return explicit | {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


class Manual(unittest.TestCase):
    maxDiff = None

    def test_relative_links_resolve(self):
        pages = subprocess.check_output(["git", "ls-files", "*.md"], cwd=ROOT, text=True).splitlines()
        self.assertIn("README.md", pages)
        broken = [
            f"{page}: {target}#{anchor}"
            for page in pages
            for target, anchor in links(ROOT / page)
            if not target.exists() or (anchor and anchor not in anchors(target))
        ]
        self.assertEqual(broken, [])

    def test_every_page_is_in_the_table_of_contents_or_listed_as_outside_the_book(self):
        contents = ROOT / "docs/SUMMARY.md"
        unlisted = set(MANUAL) - {contents} - {target for target, _ in links(contents)}
        _, outside = (ROOT / "docs/README.md").read_text().split("## Outside the book")
        self.assertEqual([page for page in unlisted if f"({page.relative_to(ROOT / 'docs')})" not in outside], [])

    def test_the_output_on_each_page_comes_from_one_run(self):
        mixed = [page.name for page in MANUAL if output.mixes_runs(page.read_text())]
        self.assertEqual(mixed, [], "run python3 tests/manual/examples.py --update PAGE")

    def test_the_front_pages_show_the_first_program_as_it_is(self):
        _, program = (ROOT / "examples/governance.rs").read_text().split("\n\n", 1)
        for page in ("README.md", "src/tour.md"):
            self.assertIn(program, (ROOT / page).read_text(), page)

    def test_the_rust_guide_shows_the_service_as_it_is(self):
        _, service = (ROOT / "crates/hosting/examples/nodes/service.rs").read_text().split("\n\n", 1)
        self.assertIn(service, (ROOT / "docs/guides/rust.md").read_text())

    def test_the_rust_guide_shows_the_event_loop_as_it_is(self):
        _, loop = (ROOT / "crates/hosting/examples/nodes/events.rs").read_text().split("\n\n/// ", 1)
        self.assertIn(loop, (ROOT / "docs/guides/rust.md").read_text())

    def test_the_error_reference_is_current_and_complete(self):
        page = generate()
        self.assertEqual(re.findall(r"`(.*)`.*\|  \|", page), [], "describe these in docs/reference/error-codes.md")
        self.assertTrue(page == PAGE.read_text(), "run python3 tests/manual/error_codes.py")

    def test_the_variables_and_health_states_are_current_and_complete(self):
        for path, page in lists.pages().items():
            self.assertEqual(path.read_text(), page, "run python3 tests/manual/lists.py")
            self.assertEqual(re.findall(r"`(.*)` \|  \|", page), [], f"describe these in {path.relative_to(ROOT)}")
