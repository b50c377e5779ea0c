"""Five people found a board and vote in a real browser: board_first_vote.py ALTHING CHROMIUM."""

import sys
import tempfile
from pathlib import Path

from board_founding import annual_review, found
from board_site import Site
from common import Browser


def main():
    althing, chromium = (Path(argument).absolute() for argument in sys.argv[1:])
    with tempfile.TemporaryDirectory() as directory, Site(althing, Browser(chromium), directory, False, None) as site:
        _, people = found(site)
        annual_review(site, people)
        site.run("verify")
        site.close_pages()
    print("a board is founded and votes")


if __name__ == "__main__":
    main()
