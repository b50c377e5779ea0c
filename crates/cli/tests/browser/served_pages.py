"""The pages of `althing serve` in a real browser: served_pages.py ALTHING CHROMIUM [PICTURES].

Goes through every page, verifies what the server gives, has it lie, and logs in with a token.
With PICTURES it writes those of the documentation there.
"""

import hashlib
import json
import re
import subprocess
import sys
import tempfile
from base64 import b64encode
from pathlib import Path
from urllib.request import Request, urlopen
from xml.etree import ElementTree

from common import WITHOUT_ML_DSA, Browser, Ledger, check, close, looks_right, save, verified

PREVIOUS = rb'("prev_hash":")[0-9a-f]{64}'


class Server:
    def __init__(self, ledger, browser, *arguments):
        command = [ledger.program, "serve", "--listen", "127.0.0.1:0", "--json", "--log", "error", *arguments]
        if "--access" not in arguments:
            command += "--access", "open"
        self.process = subprocess.Popen(command, env=ledger.env, stdout=subprocess.PIPE, text=True)
        self.url, self.browser = json.loads(self.process.stdout.readline())["url"], browser

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()
        check(self.process.wait(30) == 0, "the server ends")

    def open(self, path, **options):
        return self.browser.open(self.url + path, self.url, **options)


def every_page_is_for_everybody(server, ledger):
    paths = ["/", "/proposals", "/authorizations", "/evidence", "/nodes", "/timeline", "/verify", "/search?q=sepsis",
             "/propose", "/propose?kind=update-policy", "/propose?kind=emergency-freeze&target=*&title=Break-in",
             f"/proposals/{ledger.open['proposal_id']}", "/authorizations?subject=did:example:sepsis-warning&kind=model"]
    for options in ({}, {"width": 390, "color_scheme": "dark"}, {"java_script_enabled": False}):
        page = server.open("/", **options)
        for path in paths:
            page.goto(server.url + path)
            what = f"{path} {options}"
            if "java_script_enabled" in options:
                check(page.is_visible("h2") and not page.is_visible("#verify-start"), what)
                continue
            looks_right(page, what)
            here = page.locator("nav.sections [aria-current=page]").bounding_box()
            check(0 <= here["x"] and here["x"] + here["width"] <= page.viewport_size["width"], f"{what}: where we are can be seen")
        close(page, f"{options}")


def leads_from_question_to_answer(server, ledger):
    page = server.open("/")
    page.click("article:has-text('night-porter') h4 a")
    check("Night porter <b>" in page.inner_text(".words") and "\\u{202e}" in page.inner_text(".words"), "hostile words are text")
    page.click("text=Every entry about it")
    check(page.locator("#timeline-rows > li").count() == 2, "a proposal: its entries")
    page.fill("[name=q]", "sepsis")
    page.keyboard.press("Enter")
    page.click("#results li:has(.verb:text-is('Model')) a")
    check("revoked" in page.inner_text("#standing").lower(), "a search: its answer")
    page.click("nav.sections >> text=Inventory")
    page.click("th a:has-text('sepsis-warning')")
    # Without connected software, the answer is shown only to someone who asks for it.
    page.goto(page.url + ("&" if "?" in page.url else "?") + "context=environment=prod")
    page.select_option("select[name=context]", "environment=prod")
    page.click("text=May it run?")
    page.wait_for_url("**context=environment*")
    check(page.get_attribute("#answer", "data-reason") == "revoked", "a question: its answer")
    page.locator("#history a").first.click()
    check(page.locator("article.vote").count() == 1, "an answer: the decision that it comes from")
    page.goto(server.url + "/verify")
    page.keyboard.press("Tab")
    check(page.evaluate("document.activeElement.className") == "skip", "keyboard: the way past the navigation comes first")
    page.focus("#verify-start")
    page.keyboard.press("Enter")
    page.wait_for_selector("#verify-result .notice.good")
    close(page, "clicked through")


def every_front_says_the_same(server, ledger):
    """The terminal, the page, the feed and the JSON show the same notices and uses."""
    page = server.open("/", java_script_enabled=False)
    links = page.locator("main a").evaluate_all("links => links.map((link) => link.href).join()")
    shown = " ".join(page.text_content("main").split())
    close(page, "today")
    token = {"Authorization": "Basic " + b64encode(b"reader:" + ledger.token("read").encode()).decode()}
    read = lambda path: urlopen(Request(server.url + path, headers=token)).read().decode()
    feed = " ".join(ElementTree.fromstring(read("/feed.atom")).itertext())
    answer = read("/v1/status")
    terminal = " ".join(ledger.output("status").split())

    notices = ledger.run("status")["notices"]
    check(len(notices) >= 3, f"there are notices to compare: {notices}")
    for notice in notices:
        headline, detail = notice["headline"], notice["detail"]
        # A vote's row has a verb, a name and a term in place of the sentence.
        check(headline in shown or notice["proposal_id"] in links, f"{headline}: on the page {shown}")
        check(headline in feed and detail in feed, f"{headline} {detail}: in the feed {feed}")
        check(notice["proposal_id"] in answer, f"{headline}: in the JSON")
        # The terminal has its own words and dates.
        check(notice["proposal_id"][:8] in terminal and notice["subject"] in terminal, f"{headline}: in {terminal}")

    uses = re.findall(r"made \d+ \w+ that the group had not allowed: [^.]+\.", terminal)
    check(len(uses) == 2, f"there are uses to compare: {terminal}")
    for sentence in uses:
        # The board calls a grant an approval.
        check(sentence.replace(" grant", " approval") in shown, f"{sentence}: on the page {shown}")
        check(sentence in feed, f"{sentence}: in the feed {feed}")


def reach(page, wanted, key="Tab"):
    """Goes somewhere with the keyboard alone."""
    for _ in range(150):
        page.keyboard.press(key)
        if page.evaluate("wanted => document.activeElement.matches(wanted)", wanted):
            return
    check(False, f"the keyboard reaches {wanted}")


def decides(page, downs, reason):
    """Chooses a decision and gives a reason."""
    reach(page, "[name=decision]")
    page.keyboard.press("Space")
    for _ in range(downs):
        page.keyboard.press("ArrowDown")
    reach(page, ".reason summary")
    if not page.is_visible("[name=rationale]"):
        page.keyboard.press("Enter")
    reach(page, "[name=rationale]")
    page.keyboard.press("Control+A")
    page.keyboard.type(reason)


def signs(page, key):
    if not page.is_visible("#signing-key"):
        reach(page, "summary:has(+ * #signing-key)")
        page.keyboard.press("Enter")
    reach(page, "#signing-key")
    with page.expect_file_chooser() as chooser:
        page.keyboard.press("Space")
    chooser.value.set_files(key)
    reach(page, "#signing button")
    page.keyboard.press("Enter")


def members_vote_in_their_browsers(server, ledger):
    """From the address to a vote with a reason, and to another one: by keyboard alone, with the member's own key."""
    keys, place = ledger.dir / "demo/keys", f"/proposals/{ledger.open['proposal_id']}"
    for voter, options in ("aurora", {}), ("birch", {"width": 390, "color_scheme": "dark"}):
        page = server.open("/", **options)
        # Somebody has to listen all the time, or the browser opens a real dialog.
        page.on("filechooser", lambda _: None)
        reach(page, f"main a[href='{place}']")
        page.keyboard.press("Enter")
        page.wait_for_url("**" + place)
        check("May act" in page.inner_text("#effect"), "it says what is voted on")
        decides(page, 1, f"{voter} has doubts.")
        signs(page, keys / "mallory.pem")
        page.wait_for_selector("#signing-result .notice")
        check("no current member" in page.inner_text("#signing-result"), "a key of nobody's")
        signs(page, keys / f"{voter}.pem")
        page.wait_for_selector(f".votes li:has-text('{voter} has doubts.')")
        check("Recorded: your vote" in page.inner_text(".notice.good"), "it says so")
        decides(page, 2, "Let the others decide.\nI \"know\" too little: ä 東")
        signs(page, keys / f"{voter}.pem")
        page.wait_for_selector(f".votes li:has-text('{voter}'):has-text('Let the others decide.')")
        close(page, f"{voter} votes")
    votes = ledger.run("proposal", "show", ledger.open["proposal_id"])["votes"]
    given = {vote["voter"]["name"]: (vote["decision"], vote["rationale"]) for vote in votes}
    for voter in "aurora", "birch":
        check(given[voter] == ("abstain", "Let the others decide.\nI \"know\" too little: ä 東"), f"{given}")


def members_propose_in_their_browsers(server, ledger):
    """From a wish to a vote on it: what it would do is shown, and what is wrong with it."""
    keys = ledger.dir / "demo/keys"
    for proposer, options in ("aurora", {}), ("birch", {"width": 390, "color_scheme": "dark"}):
        page = server.open("/proposals", **options)
        page.on("filechooser", lambda _: None)
        reach(page, "main a[href='/propose']")
        page.keyboard.press("Enter")
        page.wait_for_url("**/propose")
        reach(page, "main a[href='/propose?kind=authorize-model']")
        page.keyboard.press("Enter")
        page.wait_for_url("**kind=authorize-model")
        for name, value in ("subject", f"did:example:ward-{proposer}"), ("scope", "environment=test\nmax_beds=7"), ("duration", "a while"), ("title", "It is \"harmless\""):
            reach(page, f"[name={name}]")
            page.keyboard.type(value)
        reach(page, ".draft button")
        page.keyboard.press("Enter")
        page.wait_for_selector(".notice.bad:has-text('For how long')")
        page.fill(".draft [name=duration]", "30 days")
        page.keyboard.press("Enter")
        page.wait_for_selector("#preview")
        check("may run with environment=test, max_beds=7, for 30 days" in page.inner_text("#preview"), "it says what is proposed")
        looks_right(page, "a proposal")
        page.fill(".draft [name=duration]", "90 days")
        check("The form has changed." in page.inner_text(".ballot") and not page.is_visible("#signing"), "nobody signs something else")
        page.keyboard.press("Enter")
        page.wait_for_selector("#preview:has-text('90 days')")
        signs(page, keys / f"{proposer}.pem")
        page.wait_for_url("**/proposals/*")
        check(page.inner_text(".words").startswith(f"{proposer}: It is"), "the vote is open")
        check("Approve" in page.inner_text(f".votes li:has-text('{proposer}')"), "its proposer has voted for it")
        close(page, f"{proposer} proposes")


def what_was_signed_elsewhere_is_handed_in(server, ledger):
    ballot = ledger.dir / "ballot.json"
    ledger.output("vote", ledger.open["proposal_id"], "approve", "--rationale", "Signed in the cellar.", "--as", "birch", "--out", str(ballot))
    page = server.open(f"/proposals/{ledger.open['proposal_id']}")
    page.click("text=Other ways to sign")
    page.set_input_files("#signed-file", str(ledger.checkpoint))
    page.click("#signed button")
    page.wait_for_selector("#signing-result .notice")
    page.errors.clear()
    page.set_input_files("#signed-file", str(ballot))
    page.click("#signed button")
    page.wait_for_selector(".votes li:has-text('Signed in the cellar.')")
    close(page, "handed in")


def a_members_own_server_signs(ledger, browser):
    with Server(ledger, browser, "--sign-as", "coast-2") as server:
        page = server.open("/")
        page.click(".label:has-text('for your vote') + .cards a")
        page.click("text=Other ways to sign")
        page.click("main >> text=Log in")
        page.click("text=Log in with a token")
        page.fill("#token", ledger.token("sign"))
        page.keyboard.press("Enter")
        page.click("text=Who signs this")
        page.wait_for_selector("text=This server signs for coast")
        looks_right(page, "a vote")
        decides(page, 1, "Not at night.")
        page.keyboard.press("Tab")
        page.keyboard.press("Enter")
        page.wait_for_selector("text=coast has voted: Reject")
        page.goto(server.url + "/authorizations?subject=did:example:sepsis-warning&kind=model")
        page.click("text=Propose to approve it again")
        check("for 90 days" in page.inner_text("#preview"), "a renewal says what it does")
        page.click("text=Sign and propose")
        page.wait_for_url("**/proposals/*")
        check(page.inner_text(".words").startswith("coast: "), "the server has signed the proposal")
        check("Approve" in page.inner_text(".votes li:has-text('coast')"), "the server has signed a vote for it")
        close(page, "a server signs")


def signed_by_nobody(lines, seq):
    """The history after a forger has changed a vote and recomputed every hash."""
    changed, previous = lines[: seq - 1], None
    for line in lines[seq - 1 :]:
        line = line[:-82].replace(b'"approve"', b'"abstain"', 1) if previous is None else re.sub(PREVIOUS, rb"\g<1>" + previous, line[:-82])
        previous = hashlib.sha256(line).hexdigest().encode()
        changed.append(line + b',"entry_hash":"' + previous + b'"}\n')
    return b"".join(changed)


def no_lie_passes(server, ledger, pictures):
    lines = ledger.entries()
    seq, line = next((seq, line) for seq, line in enumerate(lines, 1) if b'"vote_cast"' in line and b'"approve"' in line)
    last = len(lines[-1])

    def shorter(listed):
        [segment] = listed["segments"]
        return {"head": len(lines) - 1, "segments": [{**segment, "bytes": segment["bytes"] - last}]}

    for name, path, lie, says in [
        ("the truth", "**/v1/segments/*", lambda body: body, f"verified all {len(lines)} lines"),
        ("a changed vote", "**/v1/segments/*", lambda body: body.replace(line, line.replace(b'"approve"', b'"abstain"', 1)), f"Entry {seq} is invalid"),
        ("a forged vote", "**/v1/segments/*", lambda _: signed_by_nobody(lines, seq), "The member has not signed this"),
        ("a forged vote, without ML-DSA", "**/v1/segments/*", lambda _: signed_by_nobody(lines, seq), "The member has not signed this"),
        ("a missing line", "**/v1/segments/*", lambda body: body.replace(lines[8], b""), "Entry 9 is invalid"),
        ("half an answer", "**/v1/segments/*", lambda body: body[:-last], "The server did not send"),
        ("a missing end", "**/v1/segments", lambda body: json.dumps(shorter(json.loads(body))), "the end was cut off"),
    ]:
        page = server.open("/verify")
        if "without ML-DSA" in name:
            page.evaluate(f"() => {{ {WITHOUT_ML_DSA} }}")
        page.route(path, lambda route, _, lie=lie: route.fulfill(body=lie(route.fetch().body())))
        page.fill("#verify-note", ledger.checkpoint.read_text())
        found = verified(page)
        check(says in found, f"{name}: {says} in {found}")
        check(page.is_visible("#verify-result .notice.good") == (name == "the truth"), f"{name}: its colour")
        if pictures and name == "the truth":
            page.evaluate("document.querySelector('#verify-note').scrollTop = 0; document.querySelector('#verifier').scrollIntoView()")
            save(page, pictures / "served-verified.png")
        close(page, name)


def a_token_opens_the_pages(ledger, browser):
    """Below a path, as behind a proxy."""
    token = ledger.token("read")
    with Server(ledger, browser, "--access", "tokens", "--url", "http://127.0.0.1/council") as server:
        server.url += "/council"
        page = server.open("/evidence")
        looks_right(page, "login")
        page.fill("#token", token)
        page.click("button:has-text('Log in')")
        page.wait_for_url(server.url + "/evidence")
        check(page.locator("article.evidence").count() == 1, "login: where one wanted to go")
        [cookie] = page.context.cookies()
        check(cookie["httpOnly"] and cookie["sameSite"] == "Lax" and token not in cookie["value"], f"login: {cookie}")
        page.goto(server.url + "/verify")
        check("verified all" in verified(page), "login: it verifies")
        page.click("text=Log out")
        page.wait_for_selector("#login-passkey")
        check(page.context.cookies() == [], "logout: no cookie")
        # Browsers put down that they were refused.
        page.errors = [error for error in page.errors if "401" not in error]
        close(page, "login")


def main():
    althing, chromium = str(Path(sys.argv[1]).resolve()), sys.argv[2]
    pictures = Path(sys.argv[3]) if len(sys.argv) > 3 else None
    with tempfile.TemporaryDirectory() as directory:
        ledger, browser = Ledger(althing, directory), Browser(chromium)
        with Server(ledger, browser) as server:
            every_page_is_for_everybody(server, ledger)
            leads_from_question_to_answer(server, ledger)
            every_front_says_the_same(server, ledger)
            members_vote_in_their_browsers(server, ledger)
            members_propose_in_their_browsers(server, ledger)
            what_was_signed_elsewhere_is_handed_in(server, ledger)
            no_lie_passes(server, ledger, pictures)
        a_members_own_server_signs(ledger, browser)
        a_token_opens_the_pages(ledger, browser)
    print("the served pages hold")


main()
