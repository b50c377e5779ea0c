"""Five people found a board and vote in a real browser: board_first_vote.py ALTHING CHROMIUM."""

import sys
import tempfile
from pathlib import Path
from urllib.parse import quote

from board_founding import annual_review, approve, found
from board_site import Site, says, sign
from common import Browser, check


def stop_in_different_words(site, people, subject):
    """Two members vote to revoke, and a third only to freeze."""
    asa, ben, chen, *_ = people
    asa.goto(f"{site.url}/propose?kind=revoke-model&subject={quote(subject)}&title=Unsafe")
    asa.click("button:has-text('Preview')")
    sign(asa)
    approve(ben, asa.url)
    approve(ben, asa.url)
    says(ben, "what you signed was there already")

    chen.goto(f"{site.url}/stop?subject={quote(subject)}&freeze=on")
    sign(chen)
    says(chen, "Stop it", "main a.stop")
    check(site.ask(subject)["allowed"], "an offer signs nothing")
    site.inspect(chen, "offer")

    chen.click("main a.stop")
    says(chen, "Revoking it needs one more approval", "[data-topic=stop]")
    sign(chen)
    check(site.ask(subject)["reason"] == "revoked", "the offered vote has passed")


def main():
    althing, chromium = (Path(argument).absolute() for argument in sys.argv[1:])
    with tempfile.TemporaryDirectory() as directory, Site(althing, Browser(chromium), directory, False, None) as site:
        _, people = found(site)
        stop_in_different_words(site, people, annual_review(site, people))
        site.run("verify")
        site.close_pages()
    print("a board is founded and votes")


if __name__ == "__main__":
    main()
