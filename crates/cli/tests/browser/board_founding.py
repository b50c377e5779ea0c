"""Five people found a board with only their browsers, review a system, and lose the member who hosts."""

import json
import re
import subprocess
from base64 import b64encode
from datetime import date, timedelta
from urllib.parse import urlencode
from urllib.request import urlopen
from zipfile import ZipFile

from board_site import download, give_reason, says, sign
from common import check
from support.ports import free_port, wait_for_port
from support.program import Runner
from support.waiting import wait_until

FOUNDERS = ["Åsa Lind", "Ben Okoro", "Chen Wei", "Dóra Nagy", "Emil Berg"]
# A device whose PRF output is different each time.
UNSTABLE = """const get = navigator.credentials.get.bind(navigator.credentials);
navigator.credentials.get = async (options) => {
  const credential = await get(options), results = credential.getClientExtensionResults();
  crypto.getRandomValues(new Uint8Array(results.prf.results.first));
  credential.getClientExtensionResults = () => results;
  return credential;
}; null"""


def invite_founders(site, names, *options, board="Ethics board"):
    port = free_port()
    site.url = f"http://localhost:{port}{'/board' if site.is_phone else ''}"
    invited = [part for name in names for part in ("--invite", name)]
    founders = site.run("init", "--name", board, "--url", site.url, *invited)["founders"]
    inner = site.serve(site.url, "--access", "tokens", *options)
    site.nginx(port, f"location / {{ proxy_pass http://127.0.0.1:{inner}; }}")
    return inner, [founder["link"] for founder in founders]


def found(site, names=FOUNDERS, *options):
    inner, links = invite_founders(site, names, *options)
    unlucky = site.person(links[0])
    unlucky.evaluate(UNSTABLE)
    unlucky.click("#join-passkey")
    says(unlucky, "a different key each time")

    people = [site.person(link) for link in links]  # Step 1
    site.inspect(people[0], "found")
    for page in people:
        page.click("#join-passkey")  # Step 2
        says(page, "The founders")
    codes = {page.inner_text(".fingerprint") for page in people}
    check(len(codes) == 1, "all founders see one code")
    unlucky.reload()
    check(codes.pop() not in unlucky.inner_text("main"), "a link alone does not show the code")
    unlucky.goto("about:blank")
    site.inspect(people[1], "founders")
    for page in people:
        check(not (site.dir / "ledger/ledger").exists(), "there is no group until all have signed")
        page.click("#sign-founding")  # Step 3
        page.wait_for_selector("#sign-founding", state="detached")
        if page is people[0]:
            page.evaluate("window.isSamePage = true")
        if page is people[1]:
            people[0].wait_for_selector(".mine li:nth-child(2):has-text('signed')")
            check(people[0].evaluate("window.isSamePage"), "a reload could meet the server's restart")
    for page, name in zip(people, names, strict=True):
        page.click("#login-passkey")  # Step 4
        says(page, name, ".reader")
        page.goto(site.url + "/")
    members = site.run("node", "list")["nodes"]
    check([bool(member["machine_key"]) for member in members] == [True, *[False] * (len(names) - 1)], members)
    check(len(list((site.dir / "keys").rglob("*.pem"))) == 1, "the server holds one machine key and no vote")
    return inner, people


def approve(page, url, reason=""):
    page.goto(url)
    page.check("[value=approve]")
    give_reason(page, reason)
    sign(page)


def annual_review(site, people):
    asa, ben, chen, dora, emil = people
    overdue = date.today() - timedelta(days=6)
    says(asa, "Your board is ready")
    says(asa, "4 of 5 votes approve a system at once")
    site.inspect(asa, "today-empty")
    asa.goto(site.url + "/propose?kind=authorize-model")
    typed = {"subject": "Früherkennung Sepsis (Kinder)", "duration": "2 years", "owner": "Intensive care"}
    for name, value in {**typed, "review_date": str(overdue), "title": "Children's wards"}.items():
        asa.fill(f"[name={name}]", value)
    asa.context.clear_cookies()
    asa.click("button:has-text('Preview')")
    says(asa, "What you typed is kept")
    asa.click("#login-passkey")
    # Two calendar years may have a 29 February.
    says(asa, re.compile(r"Früherkennung Sepsis \(Kinder\) may run everywhere, for 73[01] days"), "#preview")
    asa.context.clear_cookies()
    sign(asa)
    first = asa.url

    ben.goto(site.url + "/review")
    ben.check("[value=approve]")
    emil.goto(first)
    emil.check("[value=reject]")
    give_reason(emil, "Untested on infants.")
    sign(emil)
    ben.click("button:has-text('Sign and')")
    says(ben, "Nothing was signed. Colleagues have voted against Früherkennung Sepsis (Kinder)", "#signing-result")
    says(ben, "Emil Berg rejects: Untested on infants.", "[data-ballot]")
    check(not ben.is_checked("[value=approve]"), "an objection that is newer than the page clears the approval")
    for page in ben, chen:
        approve(page, first, "Same results here.")
    for path, picture in ("/", "today-objection"), ("/review", "review-objection"):
        dora.goto(site.url + path)
        says(dora, "Emil Berg rejects: Untested on infants.", ".objection")
        site.inspect(dora, picture)
    approve(dora, first)
    [before] = site.run("authorization", "list")["authorizations"]

    ben.goto(site.url + "/")
    says(ben, "days overdue")
    site.inspect(ben, "today-review")
    calendar = ben.request.get(site.url + "/calendar.ics").text()
    check("Review overdue: Früherkennung" in calendar, calendar)
    ben.click("text=Review it")
    ben.click("#conclusions >> text=Continue")
    check(ben.input_value("[name=owner]") == "Intensive care", "the facts are filled in")
    says(ben, "Only the facts change", "#preview")
    says(ben, f"{overdue.day} {overdue:%b %Y}", "[aria-label='Changed facts']")
    site.inspect(ben, "annual-review")
    sign(ben)
    for page in asa, chen, dora:
        approve(page, ben.url)
    _, after = site.run("authorization", "list")["authorizations"]
    check(before["expires_at"] == after["expires_at"], "a review does not extend the grant")
    ben.goto(site.url + "/search?q=intensive+fruherkennung")
    says(ben, "Früherkennung Sepsis (Kinder)")
    ben.goto(site.url + "/")
    check("due for review" not in ben.inner_text("main"), "the review is done")
    return after["terms"]["subject"]


def stop_together(site, people, subject):
    """Both open the page before either has signed."""
    first, second, *_ = people
    for page in first, second:
        page.goto(f"{site.url}/stop?{urlencode({'subject': subject, 'freeze': 'on'})}")
    for page in first, second:
        sign(page)
    says(second, "is frozen until")
    check(first.url == second.url, "the approvals are on one freeze")


def lose_the_host(site, inner, people, subject):
    _, ben, chen, dora, emil = people

    def propose_removal():
        chen.goto(site.url + "/nodes")
        chen.click("#members summary:has-text('Åsa Lind')")
        chen.click("article:has-text('Åsa Lind') >> text=Propose removal")
        chen.fill("[name=title]", "Åsa has left")
        chen.click("button:has-text('Preview')")

    propose_removal()
    says(chen, "must take over hosting first")
    ben.goto(site.url + "/hosting")
    ben.click("#take-over")
    says(ben, "1 of the 3 votes needed")
    site.forget_older_passkeys(ben)
    for page in chen, dora:
        page.goto(site.url + "/")
        page.click("text=wants to take over hosting")
        site.inspect(page, "hosting")
        with page.expect_navigation():
            page.click("#support-host")
    says(dora, "Ben Okoro", "#host")
    check(len(list((site.dir / "keys").rglob("*.pem"))) == 1, "the server again holds one machine key")
    [host] = [member for member in site.run("node", "list")["nodes"] if member["is_host"]]
    check(host["id"] in ben.request.get(site.url + "/v1/checkpoint").text(), "the new host signs")

    propose_removal()
    sign(chen)
    for page in ben, dora, emil:
        approve(page, chen.url)
    for text in "Remove Åsa Lind", "Passed":
        says(emil, text, "#effect")
    for _ in "running", "restarted":
        answer = ben.request.get(f"{site.url}/v1/check", params={"kind": "model", "subject": subject}).json()
        check(answer["allowed"], answer)
        check(urlopen(f"http://127.0.0.1:{inner}/readyz").status == 200, "the server is ready")
        site.restart()
        wait_for_port(inner)
        ben.goto(site.url + "/")
        ben.click("#login-passkey")
        says(ben, "Ben Okoro", ".reader")

    (site.dir / "ledger/passkeys.json").unlink()
    chen.goto(site.url + "/")
    chen.click("#login-passkey")
    says(chen, "Chen Wei", ".reader")
    site.run("verify")


def five_found_a_board(site):
    inner, people = found(site)
    subject = annual_review(site, people)
    lose_the_host(site, inner, people, subject)
    stop_together(site, people[1:], subject)


def three_prove_a_stop(site):
    """Passkeys can't sign a receipt, so the proof is the history with the hosting member's confirmation."""
    _, people = found(site, FOUNDERS[:3])
    asa, ben, chen = people
    asa.goto(site.url + "/propose?kind=authorize-model")
    for name, value in {"subject": "urn:model:triage", "title": "Triage"}.items():
        asa.fill(f"[name={name}]", value)
    asa.click("button:has-text('Preview')")
    sign(asa)
    approve(ben, asa.url)

    wrapper = site.start(site.program, "run", "urn:model:triage", "--", "sleep", "600", stderr=subprocess.DEVNULL)
    wait_until(lambda: site.run("leases")["leases"], "the model runs")
    for page in ben, chen:
        page.goto(f"{site.url}/stop?{urlencode({'subject': 'urn:model:triage', 'freeze': 'on'})}")
        sign(page)
    wrapper.wait(timeout=60)
    says(chen, "Confirmed by the board's server", "#running .state.good")
    site.inspect(chen, "passkey-proof")
    with ZipFile(download(chen, "#proof >> text=Download the proof", site.dir / "proof.zip")) as proof:
        proof.extractall(site.dir / "auditor")

    command = chen.text_content("details:has-text('How to check the proof') code").split()
    auditor = Runner(site.program, {"HOME": str(site.dir / "auditor")}, site.dir / "auditor")
    copy = auditor.run(*command[1:])["copy"]
    [stop] = copy["stops"]
    [host] = [member for member in stop["members"] if member["outcome"] == "stopped"]
    check(host["stopped"] == 1 and host["last_stopped_at"], host)
    check([member.get("obstacle") for member in stop["members"]].count("no-machine-key") == 2, stop)
    check("not_cosigned" in [finding["kind"] for finding in copy["findings"]], "no majority has signed it")

    said = " ".join(auditor.output(*command[1:]).split())
    for words in "votes prove that decision", f"Only {host['member']} confirmed that 1 process ended", "no machine":
        check(words in said, said)
    check("receipt" not in said, said)


def propose_an_admission_again(site):
    """Two founders admit two people, after which they can't pass the third admission alone."""
    for name in "chair", "clerk":
        site.run("key", "new", name)
    site.run("init", "--name", "Ethics board", "--founder", "chair", "--founder", "clerk")
    site.serve_behind_nginx()
    votes = []
    for name in FOUNDERS[:3]:
        invitee = site.person(site.run("invite", name, "--url", site.url)["link"])
        invitee.click("#join-passkey")
        votes.append(site.run("invite", name, "--confirm", invitee.inner_text(".fingerprint"), "--as", "chair"))
    for vote in votes[:2]:
        site.run("vote", vote["proposal_id"], "approve", "--as", "clerk")

    asa = site.pages[0]
    says(asa, "Åsa Lind", ".reader")
    asa.goto(site.url + "/")
    says(asa, "It can no longer pass", "article:has-text('Chen Wei'):has-text('Propose again')")
    site.inspect(asa, "today-again")
    asa.click("a:text-is('Propose again')")
    site.inspect(asa, "propose-again")
    sign(asa)
    site.approve(asa, "chair", "clerk")
    says(invitee, "Chen Wei", ".reader")
    asa.goto(site.url + "/")
    check("Propose again" not in asa.inner_text("main"), "the admission is done")


def a_lone_founder_must_save_the_key(site):
    """Then an earlier release's passkey is admitted, works, and is replaced."""
    _, [link] = invite_founders(site, ["Åsa Lind"])
    asa = site.person(link)
    asa.click("#join-passkey")
    file = download(asa, "#gate-save", site.dir / "asa.pem")
    check(not asa.is_visible("#sign-founding"), "nobody signs before the file is saved")
    site.inspect(asa, "recovery")
    asa.set_input_files("#gate-file", file)
    asa.click("#sign-founding")
    asa.click("#login-passkey")
    says(asa, "Åsa Lind", ".reader")
    site.run("key", "import", "asa", file)

    old = site.person(site.url + "/login")
    seed = old.evaluate(
        """async (base) => {
        const { salt } = await (await fetch(base + "/login/challenge", { method: "POST" })).json();
        const random = () => crypto.getRandomValues(new Uint8Array(32));
        const credential = await navigator.credentials.create({ publicKey: {
          challenge: random(), rp: { name: "Althing" }, user: { id: random(), name: "old", displayName: "old" },
          pubKeyCredParams: [{ type: "public-key", alg: -7 }], authenticatorSelection: { residentKey: "required" },
          extensions: { prf: { eval: { first: new TextEncoder().encode("althing/passkey/v1\\n" + salt) } } } } });
        return [...new Uint8Array(credential.getClientExtensionResults().prf.results.first)];
    }""",
        site.url,
    )
    der = b64encode(bytes.fromhex("3034020100300b060960864801650304031204228020") + bytes(seed)).decode()
    pem = site.dir / "old.pem"
    pem.write_text("-----BEGIN PRIVATE KEY-----\n" + re.sub("(.{64})", "\\1\n", der) + "\n-----END PRIVATE KEY-----\n")
    site.run("key", "import", "old", pem)
    site.run("propose", "add-node", "old", "--title", "Admit", "--approve", "--as", "asa")
    keys = json.dumps(site.run("node", "list")["nodes"][1]["voting_key"])
    old.click("#login-passkey")
    old.click("#old-passkey a")
    old.click("#new-passkey")
    old.set_input_files("#gate-file", download(old, "#gate-save", site.dir / "new.pem"))
    says(old, "Recorded: your new key")
    check(keys not in json.dumps(site.run("node", "list")), "the key from the passkey alone no longer votes")
    site.forget_older_passkeys(old)
    old.click("text=Log out")
    old.click("#login-passkey")
    says(old, "old", ".reader")
    check(not old.is_visible("#old-passkey"), "the upgrade is not offered again")
