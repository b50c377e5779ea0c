"""Prints what the server shows a member, for the stories in tests/screens.

    page PATH [--as MEMBER]    the text of a web page
    emails [--as MEMBER]       what the board's address and subscribers have not been sent yet

Each call starts a server on the story's ledger, and stops it again.
"""

import argparse
import email
import email.policy
import http.client
import json
import os
import re
import subprocess
import sys
import tempfile
from contextlib import contextmanager
from pathlib import Path

from page_text import page_text
from support import processes
from support.waiting import wait_until

TIMEOUT_SECONDS = 60
ON_CLOCK = os.environ | {"LD_PRELOAD": os.environ["STORY_PRELOAD"]}
MAIL_LOG = Path("althing-ledger/mail.json")
BOARD_ADDRESS = "board@example.org"
OUTDATED_KEY = "story:outdated"
NOTHING_TO_ANCHOR = re.compile(r"\[records\.(none|size)\]")
# It depends on the machine that plays the story.
DISK_WARNING = "the server's disk is almost full"


def anchor_records():
    """A server anchors the records soon after it starts, which would race with the reader."""
    anchor = processes.attempt("althing", "records", "anchor", "--as", "mira", env=ON_CLOCK)
    assert anchor.returncode == 0 or NOTHING_TO_ANCHOR.search(anchor.stderr), anchor.stderr


@contextmanager
def server(directory, member, *options):
    """Yields the process and the address of a server that signs for `member`."""
    command = ["althing", "--json", "serve", "--listen", "127.0.0.1:0", "--sign-as", member, *options]
    report, log = directory / "report", directory / "log"
    with report.open("w") as stdout, log.open("w") as stderr:
        process = subprocess.Popen(command, env=ON_CLOCK, stdout=stdout, stderr=stderr)
    try:
        wait_for(lambda: report.read_text().endswith("}\n"), "the server's address", process)
        yield process, json.loads(report.read_text())["url"].removeprefix("http://")
    except Exception:
        print(report.read_text(), log.read_text(), file=sys.stderr)
        raise
    finally:
        process.terminate()
        process.wait()


def wait_for(condition, what, process):
    wait_until(condition, what, process=process, timeout=TIMEOUT_SECONDS, interval=0.02)


def whole_id(short):
    return json.loads(processes.run("althing", "--json", "proposal", "show", short[0], env=ON_CLOCK))["proposal_id"]


def page(directory, member, path):
    # Stories know an id only as the terminal abbreviates it.
    path = re.sub(r"(?<=^/proposals/)[0-9a-f]{8}$", whole_id, path)

    # A company login makes the reader a member, and unlike a token it leaves nothing in the ledger's directory.
    secret = os.urandom(32).hex()
    (directory / "secret").write_text(secret)
    user = f"{member}@example.org"
    login = ["--proxy-secret-file", directory / "secret", "--proxy-allow", f"user:{user}=read,sign"]
    headers = {"Accept": "text/html", "X-Althing-Proxy-Secret": secret, "X-Forwarded-Email": user}

    with server(directory, member, *login) as (_, address):
        connection = http.client.HTTPConnection(address, timeout=TIMEOUT_SECONDS)
        connection.request("GET", path, headers=headers)
        response = connection.getresponse()
        print(page_text(response.read().decode()))
        connection.close()
    if response.status != 200:
        sys.exit(f"HTTP {response.status}")


def emails(directory, member):
    sendmail = directory / "sendmail"
    sendmail.write_text('#!/bin/sh\ncat > "$0.$$" && mv "$0.$$" "$0.$$.eml"\n')
    sendmail.chmod(0o700)

    # A round of mail ends by storing the current keys. That shows when it is over, even if it has sent nothing.
    if MAIL_LOG.exists():
        MAIL_LOG.write_text(json.dumps([*json.loads(MAIL_LOG.read_text()), OUTDATED_KEY]))
    # Links need `--url`, but then the group would expect a server there, and every later `status` would miss it.
    options = ["--mail", BOARD_ADDRESS, "--sendmail", sendmail]
    with server(directory, member, *options) as (process, _):
        wait_for(lambda: MAIL_LOG.exists() and OUTDATED_KEY not in MAIL_LOG.read_text(), "a round of mail", process)

    sent = [email.message_from_bytes(it.read_bytes(), policy=email.policy.default) for it in directory.glob("*.eml")]
    sent = [it for it in sent if DISK_WARNING not in it["subject"]]
    print("\n\n".join(sorted(map(email_text, sent))) or "No email.")


def email_text(message):
    text = f"Subject: {message['subject']}\n\n{message.get_content().strip()}"
    if message["to"] == BOARD_ADDRESS:
        return text
    return f"To: {message['to']}\n{text}"


def main():
    reader = argparse.ArgumentParser(add_help=False)
    reader.add_argument("--as", dest="member", default="priya")
    reader.add_argument("--no-anchor", action="store_true", help="for a story that shows no entry numbers")
    parser = argparse.ArgumentParser()
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("page", parents=[reader]).add_argument("path")
    commands.add_parser("emails", parents=[reader])
    arguments = parser.parse_args()

    if not arguments.no_anchor:
        anchor_records()
    with tempfile.TemporaryDirectory() as directory:
        if arguments.command == "page":
            page(Path(directory), arguments.member, arguments.path)
        else:
            emails(Path(directory), arguments.member)


if __name__ == "__main__":
    main()
