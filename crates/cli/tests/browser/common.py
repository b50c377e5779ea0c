"""What both browser tests need: a ledger to look at, and a browser."""

import json
import os
import shlex
import shutil
import sys
from datetime import datetime, timedelta, timezone
from pathlib import Path

import axe_playwright_python
from PIL import Image
from playwright.sync_api import sync_playwright
from support.program import Runner

AXE = (Path(axe_playwright_python.__file__).parent / "axe.min.js").read_text()
VIOLATIONS = "addEventListener('securitypolicyviolation', (e) => console.error('CSP: ' + e.violatedDirective))"
WITHOUT_ML_DSA = """if (globalThis.SubtleCrypto) for (const method of ["importKey", "sign", "verify"]) {
    SubtleCrypto.prototype[method] = () => Promise.reject(new DOMException("Unrecognized name", "NotSupportedError"));
}"""
# Turns the direction of writing, joins, and would end an element.
HOSTILE = "right to left \u202e and \u200d </script></pre><img src=x onerror=alert(1)> & end"


def check(holds, what):
    if not holds:
        sys.exit(f"FAILED: {what}")


class Ledger(Runner):
    """A grant, a copied and replaced key, a revocation, and an open vote."""

    def __init__(self, althing, directory):
        self.dir = Path(directory)
        self.place = self.dir / "demo/ledger"
        places = {"ALTHING_LEDGER": str(self.place), "ALTHING_KEYS": str(self.dir / "demo/keys"),
                  "ALTHING_STATE": str(self.dir / "state")}
        super().__init__(althing, os.environ | places)
        end = datetime.now(timezone.utc) - timedelta(days=1)
        self.write_history(end)
        self.output("propose", "authorize-agent", "did:example:night-porter", "--title", "Night porter <b>",
                 "--description", HOSTILE, "--as", "birch")
        *_, self.open = self.run("proposal", "list", "--status", "open")["proposals"]
        self.output("vote", self.open["proposal_id"], "approve", "--as", "university")
        # Used after it was recalled; and an agent that the group never heard of.
        log = [{"time": (end + timedelta(hours=it)).isoformat(), "risk": 0.5} for it in range(1, 23)]
        self.output("record", "prediction", "--subject", "did:example:sepsis-warning", stdin="\n".join(map(json.dumps, log)))
        names = self.dir / "names.json"
        names.write_text("{}")
        log = [{"time": (end - timedelta(days=it * it)).isoformat(), "agent": "a <b>shadow</b>"} for it in range(6)]
        self.output("record", "action", "--subjects", str(names), stdin="\n".join(map(json.dumps, log)))
        self.checkpoint = self.dir / "checkpoint.txt"
        self.output("checkpoint", "create", "--as", "aurora", "--as", "university", "--out", str(self.checkpoint))

    def write_history(self, end):
        def run(line, at=end, **options):
            return self.output(*shlex.split(line), "--now", at.strftime("%Y-%m-%dT%H:%M:%SZ"), "--json", **options)

        def decide(proposal, voters, at=end):
            opened = json.loads(run(f"propose {proposal} --as aurora", at))["proposal_id"]
            for voter in voters.split():
                run(f"vote {opened} approve --as {voter}", at)
            return opened

        start = end - timedelta(days=1)
        (self.dir / "demo").mkdir()
        for name in "aurora", "birch", "coast", "coast-2", "university", "mallory":
            run(f"key new {name}")
        run("init --name 'Hospital consortium' --founder aurora --founder birch --founder coast --founder university:2", start)
        decide("authorize-model did:example:sepsis-warning --scope environment=prod --duration 90d --title 'Early warning 2.1'", "university aurora birch", start)
        beds = decide("authorize-agent did:example:bed-scheduler --title 'Bed scheduler'", "")
        copied = shutil.copytree(self.dir / "demo/keys", self.dir / "copied")
        run(f"vote {beds} reject --as coast --keys {copied} --out {self.dir}/second.json")
        run(f"vote {beds} approve --as coast")
        run(f"submit {self.dir}/second.json", code=3)
        decide("replace-key coast --key coast-2 --title 'The old key was copied'", "aurora birch university")
        decide("revoke-model did:example:sepsis-warning --title 'Too many false alarms'", "university birch")

    def token(self, scope):
        return self.run("token", "create", "somebody", "--scope", scope)["secret"]

    def entries(self):
        return b"".join(path.read_bytes() for path in sorted((self.place / "ledger").glob("*.jsonl"))).splitlines(keepends=True)


class Browser:
    def __init__(self, chromium):
        self.playwright = sync_playwright().start()
        # A container's root has no sandbox of its own to give.
        self.browser = self.playwright.chromium.launch(executable_path=chromium, args=["--no-sandbox", "--disable-gpu"])

    def open(self, url, within, width=1100, height=900, **options):
        """A page that keeps its errors, and every request for something that is not `within`."""
        viewport = {"width": width, "height": height}
        page = self.browser.new_context(reduced_motion="reduce", viewport=viewport, **options).new_page()
        page.set_default_timeout(90_000)
        page.errors = []
        page.on("console", lambda message: page.errors.append(message.text) if message.type == "error" else None)
        page.on("pageerror", lambda error: page.errors.append(str(error)))
        page.on("request", lambda request: None if request.url.startswith(within) else page.errors.append(request.url))
        if options.get("java_script_enabled", True):
            page.add_init_script(VIOLATIONS)
        page.goto(url)
        return page


def close(page, what):
    check(not page.errors, f"{what}: {page.errors}")
    page.context.close()


def overflow(page):
    return page.evaluate("document.documentElement.scrollWidth - document.documentElement.clientWidth")


def faults_of(page):
    """What is wider than the screen, and what axe finds. It unfolds everything."""
    wide = overflow(page)
    faults = [f"it is {wide} pixels wider than the screen"] if wide > 0 else []
    page.evaluate("for (const details of document.querySelectorAll('details:not(.bytes)')) details.open = true")
    if not page.evaluate("'axe' in window"):
        page.evaluate(AXE)
    found = page.evaluate("axe.run(document, {resultTypes: ['violations']}).then((result) => result.violations)")
    return faults + [f"{it['id']}: {it['nodes'][0]['html'][:120]}" for it in found]


def looks_right(page, what):
    faults = faults_of(page)
    check(not faults, f"{what}: {faults}")


def verified(page):
    """What the page says after it verified."""
    page.click("#verify-start")
    page.wait_for_selector("#verify-result .notice", timeout=120_000)
    return page.inner_text("#verify-result")


def save(page, file, **options):
    page.screenshot(path=file, **options)
    Image.open(file).convert("RGB").quantize(256, method=Image.Quantize.MAXCOVERAGE).save(file, optimize=True)
