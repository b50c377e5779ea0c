"""An operator is still warned of what a release has noted."""

import shutil
from pathlib import Path

import tour
from machine import Machine, fixtures_named, save
from support.waiting import wait_until

REACHED = "ada@clinic.example"
UNREACHED = "bea@clinic.example"
NEWS = "did:example:news"


def mailing(host: Machine, refused: str = "nobody") -> str:
    """Returns the options of a server that keeps the last mail to each address in `mailbox/ADDRESS`."""
    (host.home / "mailbox").mkdir()
    sendmail = host.home / "sendmail"
    sendmail.write_text(f"""#!/bin/sh
/bin/cat >message.$$
address=$(/bin/sed -n 's/^To: //p' message.$$)
[ "$address" != {refused} ] && /bin/mv message.$$ "mailbox/$address"
""")
    sendmail.chmod(0o700)
    return f"--mail {REACHED} --mail {UNREACHED} --sendmail ./sendmail"


def undelivered_mail(program: Path, work: Path, saved: Path) -> None:
    """The mail about a proposal has reached only one of two addresses."""
    host = tour.found_alone(program, work / "mailer")
    host.run(f"propose authorize-agent {NEWS} --title News")
    with host.serve(mailing(host, refused=UNREACHED)):
        wait_until((host.home / "mailbox" / REACHED).exists, "the mail")
        wait_until(lambda: host.run("status")["mail_failures"], "the failure")
    shutil.copytree(host.home, saved / "mailer", ignore=shutil.ignore_patterns("mailbox", "message.*", "sendmail"))


def expiring_tokens(program: Path, work: Path, saved: Path) -> None:
    """Two tokens expire soon after the fixtures are read, but only one of them is in use."""
    host = tour.found_alone(program, work / "issuer")
    options = "--scope check --expires 2025-02-01T03:20:00Z"
    host.run(f"token create idle {options}")
    token = host.run(f"token create busy {options}")["secret"]
    bindings = host.home / tour.LEDGER / "token-bindings.json"
    with host.serve("--access tokens") as server:
        server.token = token
        server.ask(f"/v1/check?{tour.QUERY}")
        wait_until(lambda: bindings.exists() and "used_at" in bindings.read_text(), "the use")
    save(saved, issuer=host)


restored = fixtures_named("warnings")


def test_undelivered_mail_is_reported_and_sent_only_to_the_address_that_lacks_it(restored):
    host = restored("mailer")
    assert [failure["address"] for failure in host.run("status")["mail_failures"]] == [UNREACHED]

    with host.serve(mailing(host)):
        wait_until(lambda: not host.run("status")["mail_failures"], "the delivery")
    assert (host.home / "mailbox" / UNREACHED).exists()
    assert not (host.home / "mailbox" / REACHED).exists()


def test_only_an_expiring_token_that_was_in_use_gets_a_warning(restored):
    assert [token["name"] for token in restored("issuer").run("token list")["expiring_tokens"]] == ["busy"]
