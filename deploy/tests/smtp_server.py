"""An SMTP server that takes mail only over TLS and after a login, and keeps it in a Maildir.

    smtp_server.py smtp|smtps PORT CERTIFICATE KEY USER PASSWORD MAILDIR

It is a program of its own, so that it can run in a container's network.
"""

import signal
import ssl
import sys
from typing import Any

from aiosmtpd.controller import Controller
from aiosmtpd.handlers import Mailbox
from aiosmtpd.smtp import AuthResult, LoginPassword


def main(scheme: str, port: str, certificate: str, key: str, user: str, password: str, maildir: str) -> None:
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain(certificate, key)

    def authenticate(_server: Any, _session: Any, _envelope: Any, _mechanism: str, login: LoginPassword) -> AuthResult:
        return AuthResult(success=tuple(login) == (user.encode(), password.encode()), handled=False)

    encryption: dict[str, Any] = {"tls_context": tls, "require_starttls": True}
    if scheme == "smtps":
        # aiosmtpd counts only STARTTLS as encryption.
        encryption = {"ssl_context": tls, "auth_require_tls": False}
    login: dict[str, Any] = {"authenticator": authenticate, "auth_required": True}
    Controller(Mailbox(maildir), "127.0.0.1", int(port), server_hostname="relay", **login, **encryption).start()
    print("listening", flush=True)
    signal.pause()


if __name__ == "__main__":
    main(*sys.argv[1:])
