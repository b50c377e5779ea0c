"""What an operator already has: Postfix, a webhook's receiver, and Prometheus with Alertmanager. All use loopback."""

import email
import email.policy
import json
import pwd
import shutil
import subprocess
import threading
import time
import urllib.request
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from support.ports import free_port, wait_for_port
from support.processes import background, run
from support.program import ROOT
from support.waiting import wait_until

EXAMPLES = ROOT / "examples/prometheus"
DOMAIN = "hospitals.example"

# There is no SMTP client among the services, so no mail can leave the machine.
POSTFIX_SERVICES = """\
127.0.0.1:{port} inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
proxymap unix - - n - - proxymap
error unix - - n - - error
retry unix - - n - - error
virtual unix - n n - - virtual
anvil unix - - n - 1 anvil
postlog unix-dgram n - n - 1 postlogd
"""

POSTFIX_SETTINGS = """\
compatibility_level = 3.6
queue_directory = {directory}/queue
data_directory = {directory}/data
maillog_file = /dev/stdout
myhostname = mail.{domain}
mydestination =
mynetworks = 127.0.0.1/32
inet_interfaces = 127.0.0.1
inet_protocols = ipv4
smtpd_peername_lookup = no
alias_maps =
default_transport = error
relay_transport = error
virtual_mailbox_domains = {domain}
virtual_mailbox_base = {directory}/mail
virtual_mailbox_maps = inline:{{ {mailboxes} }}
virtual_uid_maps = static:{owner.pw_uid}
virtual_gid_maps = static:{owner.pw_gid}
"""

POSTFIX_QUEUES = ["active", "bounce", "corrupt", "defer", "deferred", "hold", "incoming", "private", "public", "trace"]


def get(url, **headers):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(urllib.request.Request(url, headers=headers)) as response:
        return response.read().decode()


def start(cleanup, log, *command, **options):
    """Runs a server until `cleanup` ends. SIGTERM gives it the chance to end its own children."""
    file = cleanup.enter_context(log.open("a"))
    process = cleanup.enter_context(background(*command, stdout=file, stderr=subprocess.STDOUT, **options))
    cleanup.callback(process.wait)
    cleanup.callback(process.terminate)
    return process


@dataclass(frozen=True)
class Mail:
    at: float
    id: str
    subject: str
    text: str
    is_urgent: bool

    @classmethod
    def read(cls, file):
        message = email.message_from_bytes(file.read_bytes(), policy=email.policy.default)
        text = message.get_body(("plain",)).get_content()
        is_urgent = message["Importance"] == "high"
        return cls(file.stat().st_mtime, message["Message-ID"], str(message["Subject"]), text, is_urgent)


class Postfix:
    """An instance with its own settings and queue, and a mailbox for each name. It has to start as root."""

    def __init__(self, directory, cleanup, names):
        self.directory = directory
        self.port = free_port()
        owner = pwd.getpwnam("nobody")
        (directory / "queue/pid").mkdir(parents=True)
        for folder in "data", *(f"queue/{queue}" for queue in POSTFIX_QUEUES):
            (directory / folder).mkdir()
            shutil.chown(directory / folder, "postfix")
        (directory / "mail").mkdir()
        shutil.chown(directory / "mail", owner.pw_uid)

        mailboxes = ", ".join(f"{name}@{DOMAIN}={name}/" for name in names)
        settings = POSTFIX_SETTINGS.format(directory=directory, domain=DOMAIN, mailboxes=mailboxes, owner=owner)
        (directory / "main.cf").write_text(settings)
        (directory / "master.cf").write_text(POSTFIX_SERVICES.format(port=self.port))
        daemons = run("postconf", "-c", directory, "-h", "daemon_directory").strip()
        # The master signals its whole process group when it ends.
        command = [f"{daemons}/master", "-c", directory, "-d"]
        master = start(cleanup, directory / "log", *command, start_new_session=True)
        wait_for_port(self.port, process=master)

    def mails(self, name):
        return sorted(map(Mail.read, self.directory.glob(f"mail/{name}/new/*")), key=lambda mail: mail.at)


@dataclass(frozen=True)
class Post:
    at: float
    id: str | None
    body: dict


class Receiver:
    """Keeps every JSON document that is posted to it."""

    def __init__(self, cleanup):
        posts = self.posts = []

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self):
                body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                posts.append(Post(time.time(), self.headers["webhook-id"], body))
                self.send_response(204)
                self.end_headers()

            def log_message(self, *arguments):
                pass

        server = cleanup.enter_context(ThreadingHTTPServer(("127.0.0.1", free_port()), Handler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        cleanup.callback(server.shutdown)
        self.address = f"127.0.0.1:{server.server_port}"


class Monitoring:
    """Prometheus and Alertmanager with the example files, in which only the addresses are changed."""

    def __init__(self, directory, cleanup, target, token):
        self.pager = Receiver(cleanup)
        self.port = free_port()
        alertmanager = f"127.0.0.1:{free_port()}"
        shutil.copytree(EXAMPLES, directory)
        (directory / "althing-token").write_text(token)
        for name, example, address in [
            ("prometheus.yml", "127.0.0.1:8460", target),
            ("prometheus.yml", "127.0.0.1:9093", alertmanager),
            ("alertmanager.yml", "127.0.0.1:9200", self.pager.address),
        ]:
            text = (directory / name).read_text()
            assert text.count(example) == 1, f"{name} no longer has {example}"
            (directory / name).write_text(text.replace(example, address))

        start(
            cleanup,
            directory / "alertmanager.log",
            "prometheus-alertmanager",
            f"--config.file={directory}/alertmanager.yml",
            f"--storage.path={directory}/alertmanager",
            f"--web.listen-address={alertmanager}",
            "--cluster.listen-address=",
            env={"PATH": "/usr/bin"},
        )
        self.prometheus = start(
            cleanup,
            directory / "prometheus.log",
            "prometheus",
            f"--config.file={directory}/prometheus.yml",
            f"--storage.tsdb.path={directory}/prometheus",
            f"--web.listen-address=127.0.0.1:{self.port}",
            env={"PATH": "/usr/bin"},
        )

    def ask(self, path):
        return json.loads(get(f"http://127.0.0.1:{self.port}/api/v1/{path}"))["data"]

    def wait_until_ready(self):
        def is_ready():
            try:
                is_scraped = self.ask("query?query=althing_authorization_ready")["result"]
                return is_scraped and self.ask("alertmanagers")["activeAlertmanagers"]
            except OSError:
                return False

        wait_until(is_ready, "Prometheus's first scrape", process=self.prometheus, interval=0.5)

    def is_firing(self):
        return any(alert["labels"]["alertname"] == "AlthingStopWaiting" for alert in self.ask("alerts")["alerts"])

    def pages(self):
        return [post for post in self.pager.posts if post.body["status"] == "firing"]
