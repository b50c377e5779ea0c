"""Checks that every link, anchor and image of the built book leads somewhere, and that it has a search index."""

import functools
import html
import re
import sys
import urllib.parse
from pathlib import Path

BOOK = Path(__file__).resolve().parents[2] / "book"


@functools.cache
def anchors(page):
    return set(re.findall(r' id="([^"]*)"', page.read_text()))


def broken_links(page):
    content = re.search(r"<main>.*</main>", page.read_text(), re.S)
    for link in re.findall(r'<(?:a|img) [^>]*?(?:href|src)="(?!\w+:)([^"]*)"', content[0] if content else ""):
        path, _, anchor = urllib.parse.unquote(html.unescape(link)).partition("#")
        target = (page.parent / path).resolve() if path else page
        # test_manual.py checks the anchors of Markdown files.
        if not target.exists() or (anchor and target.suffix == ".html" and anchor not in anchors(target)):
            yield f"{page.relative_to(BOOK)}: {link}"


def main():
    pages = [page for page in BOOK.glob("**/*.html") if page.name not in ("print.html", "404.html")]
    problems = [link for page in pages for link in broken_links(page)]
    if not any(BOOK.glob("searchindex*")):
        problems.append("the book has no search index")
    sys.exit("\n".join(problems) or None)


if __name__ == "__main__":
    main()
