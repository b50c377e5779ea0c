"""Makes a release write what its operator has to be warned of. `test_warning_files.py` reads it."""

import shutil
from pathlib import Path

import tour
from backup_files import found_alone
from machine import Machine, wait_for
from stop_files import save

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
    host = found_alone(program, work / "mailer")
    host.run(f"propose authorize-agent {NEWS} --title News")
    with host.serve(mailing(host, refused=UNREACHED)):
        wait_for((host.home / "mailbox" / REACHED).exists, "the mail")
        wait_for(lambda: host.run("status")["mail_failures"], "the failure")
    shutil.copytree(host.home, saved / "mailer", ignore=shutil.ignore_patterns("mailbox", "message.*", "sendmail"))


def expiring_tokens(program: Path, work: Path, saved: Path) -> None:
    """Two tokens expire soon after the fixtures are read, but only one of them is in use."""
    host = found_alone(program, work / "issuer")
    options = "--scope check --expires 2025-02-01T03:20:00Z"
    host.run(f"token create idle {options}")
    token = host.run(f"token create busy {options}")["secret"]
    bindings = host.home / tour.LEDGER / "token-bindings.json"
    with host.serve("--access tokens") as server:
        server.token = token
        server.ask(f"/v1/check?{tour.QUERY}")
        wait_for(lambda: bindings.exists() and "used_at" in bindings.read_text(), "the use")
    save(saved, issuer=host)
