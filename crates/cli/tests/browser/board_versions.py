"""Three releases, an incident and an outage, on a desktop and a phone: board_versions.py ALTHING CHROMIUM [PICTURES].

At each stage, it presses every button that Today and the list of versions offer.
"""

import socket
import subprocess
import sys
import tempfile
from email import message_from_bytes, policy
from pathlib import Path

from board_site import Site, says, sign
from common import Browser, check
from playwright.sync_api import Locator, expect
from support.clock import libfaketime
from support.ports import free_port, wait_for_port
from support.waiting import wait_until

MODEL = "sepsis-warning"
SYSTEM = f"/authorizations?subject={MODEL}"
MEMBERS = ("medicine", "nursing", "privacy")
REGISTER = "Name,Owner,Purpose,Risk\nSepsis Warning,Intensive care,Flags early signs of sepsis,high\n"


class Board:
    """Two members vote in a terminal, and privacy in a browser."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.pressed: set[str] = set()
        for member in MEMBERS:
            site.run("key", "new", member)
        site.run("init", "--name", "Hospital AI board", *(f"--founder={member}" for member in MEMBERS))
        register = site.dir / "register.csv"
        register.write_text(REGISTER)
        site.run("inventory", "import", register, "--scope", "everywhere", "--approve", "--as", "medicine")
        site.run("vote", MODEL, "approve", "--as", "nursing")

        sendmail = site.dir / "sendmail"
        sendmail.write_text(f'#!/bin/sh\ncat >"{site.dir}/$$" && mv "{site.dir}/$$" "{site.dir}/$$.eml"\n')
        sendmail.chmod(0o755)
        mail = "--mail", "operator@clinic.example", "--sendmail", sendmail

        port = free_port()
        self.port = site.serve(f"http://localhost:{port}", "--access", "tokens", "--sign-as", "privacy", *mail)
        site.nginx(port, f"location / {{ proxy_pass http://127.0.0.1:{self.port}; }}")
        self.page = site.with_token("privacy", "/", "--scope", "sign")

    def subscribe(self, member: str) -> None:
        page = self.site.person(self.site.url + "/nodes")
        page.set_input_files("#login-file", self.site.dir / f"keys/{member}.pem")
        page.wait_for_selector(".reader")
        page.goto(self.site.url)
        page.click("main a[href$='/nodes#mail']")
        page.fill("[name=address]", f"{member}@clinic.example")
        page.click("text=Save address")
        says(page, "Your address is saved")

    def mail_to(self, member: str) -> str:
        mails = [message_from_bytes(file.read_bytes(), policy=policy.default) for file in self.site.dir.glob("*.eml")]
        return "\n".join(mail.get_content() for mail in mails if member in mail["To"])

    def go_to_day(self, day: int) -> None:
        self.site.env.update(LD_PRELOAD=str(libfaketime()), FAKETIME=f"+{day}d", FAKETIME_DONT_FAKE_MONOTONIC="1")
        self.site.restart()
        wait_for_port(self.port)
        self.page = self.site.with_token(f"privacy-{day}", "/", "--scope", "sign")

    def folder(self, version: int) -> Path:
        folder = self.site.dir / f"version-{version}"
        folder.mkdir(exist_ok=True)
        (folder / "weights").write_text(str(version))
        return folder

    def propose(self, version: int, days: int, *options: str) -> str:
        terms = "--artifact", self.folder(version), "--scope", "environment=prod", "--duration", f"{days}d"
        signing = "--title", f"Sepsis Warning {version}.0", "--approve", "--as", "medicine"
        return str(self.site.run("propose", "authorize-model", MODEL, *terms, *signing, *options)["proposal_id"])

    def release(self, version: int, days: int, *options: str) -> None:
        self.site.run("vote", self.propose(version, days, *options), "approve", "--as", "nursing")

    def question(self, version: int) -> tuple[str, ...]:
        return MODEL, "--context", "environment=prod", "--artifact", str(self.folder(version))

    def may_run(self, version: int) -> bool:
        return bool(self.site.ask(*self.question(version))["allowed"])

    def deploy(self, version: int) -> subprocess.Popen[str]:
        command = "run", *self.question(version), "--resume", "--", "sleep", "600"
        return self.site.start(self.site.program, *command, stderr=subprocess.DEVNULL)

    def row(self, version: int) -> Locator:
        return self.page.locator("#versions li", has=self.page.locator("h4", has_text=f"Warning {version}.0"))

    def await_row(self, version: int, text: str) -> None:
        def has_text() -> bool:
            self.page.goto(self.site.url + SYSTEM)
            return text in self.row(version).inner_text()

        wait_until(has_text, f"version {version} is shown as {text}")

    def show(self, name: str, path: str = "") -> None:
        if path:
            self.page.goto(self.site.url + path)
        check("althing " not in self.page.inner_text("main"), f"{name} shows no terminal command")
        self.site.inspect(self.page, f"versions-{name}")

    def press_every_button(self) -> None:
        page = self.page
        for path, selector in ("/", "main a.button"), (SYSTEM, "main a.button, .acts a"):
            page.goto(self.site.url + path)
            for index in range(page.locator(selector).count()):
                page.goto(self.site.url + path)
                button = page.locator(selector).nth(index)
                label = button.inner_text().strip()
                self.pressed.add(label)
                button.click()
                page.wait_for_load_state()
                check(page.request.get(page.url).ok, f"{label} leads to a page")
                if "/propose?" in page.url or "/stop?" in page.url:
                    expect(page.locator("button:has-text('Sign and')"), f"{label} can be signed").to_be_visible()

    def sign_and_pass(self) -> None:
        sign(self.page)
        self.site.approve(self.page, "nursing")


def three_releases(board: Board) -> None:
    board.subscribe("nursing")
    board.release(1, 90)
    board.show("imported", SYSTEM)
    says(board.page, "No files named", "#versions")
    board.press_every_button()

    imported = board.site.run("grants")["authorizations"][0]["id"]
    board.release(2, 20, "--replaces", imported)
    board.release(3, 90)


def incident(board: Board) -> None:
    page = board.page
    wrapper = board.deploy(3)
    board.await_row(3, "Running")
    expect(board.row(1)).not_to_contain_text("Running")

    board.row(1).get_by_role("link", name="Revoke").click()
    sign(page)
    says(page, "stays allowed, and is in use here")
    expect(board.row(1)).to_contain_text("Ends if this passes")
    board.show("ballot")
    board.site.run("withdraw", MODEL, "--as", "privacy")

    page.goto(board.site.url + SYSTEM)
    page.click("text=Stop every version")
    page.click("#freeze-only")
    board.sign_and_pass()
    board.press_every_button()
    page.goto(board.site.url)
    page.click("text=Revoke a version")
    board.row(3).get_by_role("link", name="Revoke").click()
    board.sign_and_pass()
    revocation = page.url
    page.goto(board.site.url)
    page.click("text=Propose to lift")
    board.sign_and_pass()

    check([board.may_run(version) for version in (1, 2, 3)] == [True, True, False], "only version 3 is stopped")
    page.goto(revocation)
    says(page, "Sepsis Warning 3.0")
    expect(page.locator("main")).not_to_contain_text("allowed now")
    wrapper.terminate()
    wrapper.wait()


def rollback(board: Board) -> None:
    board.go_to_day(15)
    page = board.page
    wrapper = board.deploy(2)
    board.propose(4, 90)
    board.await_row(2, "Running")
    says(page, "Sepsis Warning stops on", ".interruption")
    expect(board.row(4)).to_contain_text("Open vote")
    board.show("system")
    board.show("today-ending", "/")
    board.press_every_button()

    page.goto(board.site.url + SYSTEM)
    files = board.row(2).locator(".version small").inner_text().split(" · ")[0]
    page.goto(f"{board.site.url}/search?q={files}")
    says(page, "Sepsis Warning 2.0")

    page.goto(board.site.url + SYSTEM)
    page.click("text=Create a link for its team")
    team = board.site.person(page.locator(".share a").evaluate("link => link.href"))
    says(team, "Sepsis Warning 2.0", "#version")
    team.fill("[name=address]", "icu@clinic.example")
    team.click("text=Send to the board")
    says(team, "waiting for a member")
    page.goto(board.site.url)
    page.click("text=Read and sign")
    says(page, "Sepsis Warning 2.0")
    expect(page.locator("button:has-text('Sign and')")).to_be_visible()
    wrapper.terminate()
    wrapper.wait()


def outage(board: Board) -> None:
    board.go_to_day(21)
    board.site.attempt("run", *board.question(2), "--", "true")
    board.go_to_day(22)
    page = board.page
    wait_until(lambda: ") is down" in board.mail_to("nursing"), "a member is mailed about the outage")
    mail = board.mail_to("nursing")
    check("althing " not in mail and f" {socket.gethostname()} " not in mail, "members get no commands or machines")

    board.deploy(2)
    board.await_row(2, "Down")
    says(page, "Down", "#standing")
    board.show("down")
    board.show("inventory", "/authorizations?status=down")
    says(page, "Sepsis Warning", "table")
    board.press_every_button()

    # A review of another version keeps the renewal waiting, so no button may offer one.
    page.goto(board.site.url + SYSTEM)
    page.click("text=Review it")
    board.show("review")
    page.click("#conclusions a.button:text('Continue')")
    sign(page)
    review = page.url
    board.press_every_button()
    page.goto(review)
    board.site.approve(page, "nursing")

    board.show("today", "/")
    page.click(".interruption >> text=Propose renewal")
    board.sign_and_pass()
    board.await_row(2, "Running")
    check(board.may_run(1) and not board.may_run(3), "the renewal leaves the other versions alone")


def main() -> None:
    althing, chromium, *pictures = (Path(argument).absolute() for argument in sys.argv[1:])
    browser = Browser(chromium)
    for is_phone in False, True:
        with (
            tempfile.TemporaryDirectory() as directory,
            Site(althing, browser, directory, is_phone, *pictures or [None]) as site,
        ):
            board = Board(site)
            for stage in three_releases, incident, rollback, outage:
                stage(board)
            expected = {"Propose renewal", "Propose to lift", "Revoke a version", "Read and sign"}
            expected.add("Decide the open vote first")
            check(expected <= board.pressed, f"pressed only {board.pressed}")
            site.close_pages()
    print("one version is stopped, and another is renewed after its outage")


if __name__ == "__main__":
    main()
