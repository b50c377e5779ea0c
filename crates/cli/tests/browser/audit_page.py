"""The exported page in a real browser: audit_page.py ALTHING CHROMIUM [PICTURES].

Looks at it as an auditor does, verifies it, and changes it in several ways, each of which has to be found.
With PICTURES it writes those of the documentation there.
"""

import hashlib
import json
import re
import sys
import tempfile
from pathlib import Path

from common import Browser, Ledger, check, close, looks_right, save, verified

HISTORIES = Path(__file__).parents[4] / "tests/golden/histories"


def is_for_everybody(browser, file):
    for scheme, width in (("light", 1100), ("dark", 390)):
        page = browser.open(file.as_uri(), "file:", width=width, color_scheme=scheme)
        check("verified all" in verified(page), f"{width}: it verifies")
        looks_right(page, f"{scheme} {width}")
        broken = page.evaluate("[...document.querySelectorAll('a[href^=\"#\"]')].map((it) => it.hash.slice(1)).filter((it) => !document.getElementById(it))")
        check(not broken, f"links to nowhere: {broken}")
        close(page, f"{scheme} {width}")
    page = browser.open(file.as_uri(), "file:", java_script_enabled=False)
    check(page.is_visible("text=This needs JavaScript, which is off.") and not page.is_visible("#verify-start"), "without script: it says so")
    page.uncheck("#show-ballots")
    check(not page.is_visible("#timeline .g-ballots") and page.is_visible("#timeline .g-proposals"), "without script: filters")
    close(page, "without script")


def in_entry(seq, old, new):
    """Changes something in the line of an entry that the page shows."""
    def change(text):
        start = text.index('<pre class="lines">', text.index(f'id="entry-{seq}"'))
        end = text.index("</pre>", start)
        return text[:start] + text[start:end].replace(old, new, 1) + text[end:]
    return change


def without(seq):
    """Takes an entry out of the page."""
    return lambda text: re.sub(rf'<li class="[^"]*" id="entry-{seq}".*?</li>', "", text, flags=re.DOTALL)


def finds_every_change(browser, file, lines, pictures):
    votes = [seq for seq, line in enumerate(lines, 1) if b'"vote_cast"' in line and b'"decision":"approve"' in line]
    seq, last = votes[0], len(lines)
    wrong = lines[seq - 1].replace(b'"decision":"approve"', b'"decision":"abstain"', 1)
    computed, stated = hashlib.sha256(wrong[:-82]).hexdigest(), json.loads(lines[seq - 1])["entry_hash"]
    changed = file.with_name("changed.html")
    for name, change, says, place in [
        ("a vote", in_entry(seq, '"approve"', '"abstain"'), [f"Entry {seq} is invalid", "chain.hash", computed, stated], seq),
        ("a line is missing", without(9), ["Entry 9 is invalid", "chain.sequence"], None),
        ("the end is missing", without(last), [f"{last - 1}", "the end was cut off"], None),
        ("the page says something else", lambda text: text.replace('data-operation="vote_cast"', 'data-operation="node_added"', 1), ["page.shown"], seq),
        ("another root", lambda text: re.sub(r'data-root="\w+"', f'data-root="{"0" * 64}"', text), ["The Merkle root over all lines.", "differs"], None),
    ]:
        changed.write_text(change(file.read_text()))
        check(changed.read_text() != file.read_text(), f"{name}: something is changed")
        page = browser.open(changed.as_uri(), "file:", height=620)
        found = verified(page)
        check("verified all" not in found and page.is_visible("#verify-result .notice.bad"), f"{name}: it is found")
        check(all(words in found for words in says), f"{name}: {says} in {found}")
        if place:
            bad = page.locator(f"#entry-{place}.bad")
            check("expected" in bad.inner_text() and bad.locator("pre.lines").is_visible(), f"{name}: shown at its place")
        if pictures and name == "a vote":
            page.evaluate("document.querySelector('.entry.bad').scrollIntoView(); scrollBy(0, -10)")
            save(page, pictures / "audit-tampered.png")
        close(page, name)


def verifies_files_and_checkpoints(browser, file, ledger):
    page = browser.open(file.as_uri(), "file:")
    page.click("text=Verify files of your own")
    copy, note = file.with_name("copy.jsonl"), ledger.checkpoint.read_text()
    whole = b"".join(ledger.entries())
    head, size, root, *rest = note.split("\n")
    for lines, checkpoint, says in [
        (whole, note, "Your checkpoint: the Merkle root"),
        (whole, "\n".join([head, "7", root, *rest]), "differs"),
        (whole, note.replace("althing/v1/", "althing/v1/0", 1), "Your checkpoint is not a valid checkpoint"),
        (whole.replace(b"university", b"University", 1), "", "Entry 1 is invalid"),
        (whole[:-1], "", "tail.torn"),
    ]:
        copy.write_bytes(lines)
        page.set_input_files("#verify-files", copy)
        page.fill("#verify-note", checkpoint)
        found = verified(page)
        check(says in found, f"files: {says} in {found}")
    close(page, "files")


def knows_every_signature(browser, file):
    """In histories in which members come and go, change keys and choose another host."""
    page = browser.open(file.as_uri(), "file:")
    page.click("text=Verify files of your own")
    histories = sorted(HISTORIES.iterdir())
    check(len(histories) > 10, f"there are histories: {histories}")
    for history in histories:
        page.set_input_files("#verify-files", sorted((history / "ledger").glob("*.jsonl")))
        found = verified(page)
        check("signatures of members" in found, f"{history.name}: {found}")
    close(page, "histories")


def main():
    althing, chromium = str(Path(sys.argv[1]).resolve()), sys.argv[2]
    pictures = Path(sys.argv[3]) if len(sys.argv) > 3 else None
    with tempfile.TemporaryDirectory() as directory:
        ledger = Ledger(althing, directory)
        ledger.output("export", "--format", "html", "--checkpoint", str(ledger.checkpoint), directory)
        file, browser = Path(directory) / "audit.html", Browser(chromium)
        is_for_everybody(browser, file)
        finds_every_change(browser, file, ledger.entries(), pictures)
        verifies_files_and_checkpoints(browser, file, ledger)
        knows_every_signature(browser, file)
    print("the exported page holds")


main()
