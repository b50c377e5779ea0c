"""Builds a plan's group as the manual describes it, up to the point where the first model could start."""

import socket
import subprocess
import threading
from datetime import datetime, timedelta, timezone
from pathlib import Path

import processes
from database import Database
from history import History
from installation import Installation, Programs
from layout import DATABASE, HOST, Machine
from network import LOOPBACK, Network
from processes import SetupError, wait_for
from reach import Reach
from stall import Stall

from plan import FILLS, FRESHNESS_LIMIT, STALLS, Plan

SUBJECT = "triage"
BYSTANDER = "bystander"
OTHER_VERSION = "version=2"


class Deployment:
    def __init__(self, plan: Plan, programs: Programs, directory: Path, logs: Path, history: History) -> None:
        self.plan = plan
        self.history = history
        self._programs = programs
        self._directory = directory
        self._logs = logs
        self._founders_keys = directory / "founders"
        self._searching = threading.Lock()
        self._owners: dict[str, str] = {}
        """The machine of each open file that a search has seen."""

        has_proxies = plan.has("slow-server") or any(fault.is_cut or fault.reply for fault in plan.faults)
        self.network = Network(has_proxies, self._owner_of)
        self.addresses = {each.name: self.network.address(each.name) for each in plan.machines if each.has_server}
        self.certificates = directory if plan.uses_tls or plan.has("wrapper-without-ca-file") else None
        self.installations: dict[str, Installation] = {}
        self.servers: dict[str, subprocess.Popen[bytes]] = {}
        self.databases: list[Database] = []
        self.key_names = {member: member for member in plan.members}
        """The name of each member's current key."""
        self.member_ids: dict[str, str] = {}
        self.ledger_id = ""
        self.grants: dict[str, str] = {}
        self.earlier_stop = ""
        """The prelude's freeze or revocation, which is not the stop that the seed judges."""
        self.tokens: dict[str, str] = {}
        """For each server, the token of its clients."""

    def __getitem__(self, name: str) -> Installation:
        return self.installations[name]

    def url(self, server: str, is_local: bool = False) -> str:
        address = self.addresses[server]
        scheme = "https" if self.certificates else "http"
        return f"{scheme}://{LOOPBACK}:{address.private if is_local else address.public}"

    def _owner_of(self, socket_name: str) -> str | None:
        """One search serves all connections that wait. With one each, clients that retry could stall every proxy."""
        with self._searching:
            for installation in list(self.installations.values()):
                if socket_name in self._owners:
                    break
                for pid in installation.pids():
                    self._owners |= dict.fromkeys(processes.open_files(pid).values(), installation.name)
            return self._owners.get(socket_name)

    def add(self, machine: Machine) -> Installation:
        installation = Installation(machine, self._directory / machine.name, self._logs, self._programs, self.history)
        if self.certificates:
            installation.environment["ALTHING_CA_FILE"] = str(self.certificates / "ca.pem")
        if machine.store == "database":
            hosts = ",".join(f"{LOOPBACK}:{database.address.public}" for database in self.databases)
            installation.environment["ALTHING_LEDGER"] = f"postgres://althing@{hosts}/postgres?connect_timeout=2"

        reach = Reach(self.plan)
        if reach.suffers(machine.name, "shift-clock"):
            installation.environment |= installation.clock.install()
        if reach.suffers(machine.name, *STALLS):
            installation.stall = Stall(installation.directory)
        if reach.suffers(machine.name, *FILLS):
            installation.volume.install()
        self.installations[machine.name] = installation
        return installation

    def build(self, database_template: Path) -> None:
        if self.certificates:
            _make_certificates(self.certificates)
        if self.plan.machine(HOST).store == "database":
            self._start_databases(database_template)
        for machine in self.plan.machines:
            self.add(machine)

        with self[HOST].clock_off_by(-self.plan.age):
            self._found()
        if self.addresses:
            self._start_servers()
        self._make_tokens()
        for machine in self.plan.machines:
            if not machine.has_server:
                self._connect(self[machine.name])

    def _start_databases(self, template: Path) -> None:
        has_standby = self.plan.has("fail-killed-database-over", "fail-frozen-database-over")
        for name in ["primary", "standby"] if has_standby else ["primary"]:
            log = self._logs / f"{DATABASE}.{name}.log"
            self.databases.append(Database(template, self._directory / name, self.network.address(DATABASE), log))
        if has_standby:
            self.databases[1].follow(self.databases[0])
        for database in self.databases:
            database.start()

    def _found(self) -> None:
        """Founds the group and passes the grants with all keys in one place, and then hands the keys out."""
        host = self[HOST]
        host.environment["ALTHING_KEYS"] = str(self._founders_keys)
        members = self.plan.members
        for member in members:
            self.member_ids[member] = host.must("key", "new", member)["node"]
        founders = [f"--founder={member}" for member in members]
        url = ["--url", self.url(HOST)] if self.addresses else []
        self.ledger_id = host.must("init", "--name", "Hospitals", *url, *founders)["ledger"]

        limit = ["--fresh-within", f"{FRESHNESS_LIMIT}s"] if self.plan.limit == "grant" else []
        duration = ["--duration", "365d"] if self.plan.age else []
        subject = [f"authorize-{self.plan.subject_kind}", SUBJECT, *limit]
        bystander = ["authorize-model", BYSTANDER]
        if self.plan.has_other_version:
            bystander = [*subject, "--scope", OTHER_VERSION]
        for name, grant in ((SUBJECT, subject), (BYSTANDER, bystander)):
            proposal = host.must("propose", *grant, *duration, "--title", "Grant", "--approve", "--as", HOST)
            self.grants[name] = proposal["proposal_id"]
            for member in members[1 : len(members) // 2 + 1]:
                host.must("vote", proposal["proposal_id"], "approve", "--as", member)

        host.environment["ALTHING_KEYS"] = str(host.keys)
        for machine in self.plan.machines:
            if machine.upstream is None:
                can_vote = machine.name == self.plan.voter(machine.member) or machine.store == "node"
                self[machine.name].copy_key(self._founders_keys, machine.member, can_vote)

    def denies_at(self, signer: str) -> bool:
        """An exit code of 3 can follow an accepted offer that is milder. Offline, this check delivers nothing."""
        check = ["check", SUBJECT, "--offline"]
        if self.plan.prelude == "last-day":
            # The earlier freeze denies anyway, so ask about the time after its end.
            later = datetime.now(timezone.utc) + timedelta(hours=25)
            check += ["--at", later.strftime("%Y-%m-%dT%H:%M:%SZ")]
        return self[signer].run(*check).code == 3

    def grant_at_host(self) -> None:
        """Passes another grant of the subject with the founders' keys, so that no replica has to fetch it to vote."""
        host = self[HOST]
        members = self.plan.members
        keys = ["--keys", str(self._founders_keys)]
        grant = [f"authorize-{self.plan.subject_kind}", SUBJECT, "--duration", "400d", "--title", "Longer"]
        vote = host.must("propose", *grant, "--approve", "--as", HOST, *keys)["proposal_id"]
        for member in members[1 : len(members) // 2 + 1]:
            host.must("vote", vote, "approve", "--as", member, *keys)

    def import_systems(self, proposer: str, count: int, approved: int) -> list[str]:
        """Has a member propose further systems, and returns the first of them, which the group approves."""
        host = self[HOST]
        keys = ["--keys", str(self._founders_keys)]
        names = [f"system-{number}" for number in range(count)]
        # One large import could take as long as a hang.
        for start in range(0, count, 10):
            (host.directory / "systems.csv").write_text("\n".join(["name", *names[start : start + 10], ""]))
            host.must("inventory", "import", "systems.csv", "--as", self.plan.machine(proposer).member, *keys)
        for name in names[:approved]:
            for member in self.plan.members[: len(self.plan.members) // 2 + 1]:
                host.must("vote", name, "approve", "--as", member, *keys)
        self[proposer].must("status")
        return names[:approved]

    def play_prelude(self) -> None:
        """Has a bare majority freeze the subject for a day, which is the freeze's last one, and perhaps lift that."""
        if self.plan.prelude in ("lifted-stop", "restored-stop"):
            self._play_false_alarm()
            return
        if self.plan.prelude == "lift":
            revocation = ["propose", f"revoke-{self.plan.subject_kind}", SUBJECT, "--title", "Unsafe", "--approve"]
            self[self.plan.voter(HOST)].must(*revocation, "--as", HOST)
        self.earlier_stop = self._pass("emergency-freeze", SUBJECT, "--duration", "1d")
        if self.plan.prelude == "lift":
            self._pass("lift-freeze", SUBJECT)

    def _play_false_alarm(self) -> None:
        """Two of three members stop the subject, and then allow it again."""
        is_lifted = self.plan.prelude == "lifted-stop"
        stop = ["stop", SUBJECT, "--reason", "A false alarm"]
        self[self.plan.voter(HOST)].run(*stop, "--as", HOST)
        (decided,) = self[self.plan.voter("b")].must(*stop, *["--freeze"] * is_lifted, "--as", "b")["stops"]
        self.earlier_stop = decided["proposal"]
        if is_lifted:
            self._pass("lift-freeze", SUBJECT)
            return
        # In a script, `--approve` casts no ballot for a revoked grant.
        vote = self[self.plan.voter(HOST)].must("propose", "renew", self.grants[SUBJECT], "--as", HOST)["proposal_id"]
        for member in (HOST, "b"):
            self[self.plan.voter(member)].must("vote", vote, "approve", "--as", member)
        self.grants[SUBJECT] = vote

    def _pass(self, *terms: str) -> str:
        members = self.plan.members
        first, *others = members[: len(members) // 2 + 1]
        proposal = ["propose", *terms, "--title", "Earlier incident", "--approve", "--as", first]
        vote: str = self[self.plan.voter(first)].must(*proposal)["proposal_id"]
        for member in others:
            self[self.plan.voter(member)].must("vote", vote, "approve", "--as", member)
        return vote

    def _start_servers(self) -> None:
        others = [name for name in self.addresses if name != HOST]
        self.start_server(HOST)
        for name in others:
            self[name].must("join", self.url(HOST))

        if self.plan.deployment == "cluster":
            self._convert_to_cluster()
        else:
            for name in others:
                self.start_server(name)
        for name in self.addresses:
            self.wait_until_healthy(name)

    def _make_tokens(self) -> None:
        asked = [entrance.server for entrance in self.plan.entrances]
        followed = [machine.upstream for machine in self.plan.machines]
        for name in self.addresses:
            if name in asked or name in followed:
                scopes = ["--scope=check", "--scope=read", "--scope=record"]
                self.tokens[name] = self[name].must("token", "create", "clients", *scopes)["secret"]

    def _convert_to_cluster(self) -> None:
        self.servers[HOST].terminate()
        self.servers[HOST].wait()
        nodes = {name: self.network.address(name) for name in self.addresses}
        for name, address in nodes.items():
            peers = [f"--peer={LOOPBACK}:{other.public}" for other in nodes.values() if other != address]
            self[name].must("cluster", "setup", f"--listen={LOOPBACK}:{address.private}", *peers)
            self.start_server(name)

    def _connect(self, installation: Installation) -> None:
        machine = installation.machine
        if machine.upstream is None:
            if machine.store == "replica":
                installation.must("join", self.url(HOST))
            self.wait_until_healthy(machine.name)
        elif machine.store == "token":
            (installation.directory / "token").write_text(self.tokens[machine.upstream])
            installation.must("join", self.url(machine.upstream), "--token-file", "token")
        else:
            installation.environment |= self.client_settings(machine.name, machine.upstream)
            del installation.environment["ALTHING_LEDGER"]

    def client_settings(self, client: str, server: str) -> dict[str, str]:
        return {"ALTHING_URL": self.url(server, is_local=client == server), "ALTHING_TOKEN": self.tokens[server]}

    def operator_settings(self, name: str) -> dict[str, str | None]:
        """The variables for a machine's server and entrances."""
        is_limited = self.plan.limit == "operator" and name == self.plan.watched
        return {"ALTHING_MAX_STALENESS": f"{FRESHNESS_LIMIT}s"} if is_limited else {}

    def start_server(self, name: str) -> None:
        installation = self[name]
        port = self.addresses[name].private
        command = [installation.althing, "serve", f"--listen={LOOPBACK}:{port}", "--access=tokens"]
        if self.plan.has_urls:
            command.append(f"--url={self.url(name)}")
        if self.plan.signs_on_pages(name):
            command.append(f"--sign-as={installation.machine.member}")
        if self.certificates:
            command += [f"--tls-cert={self.certificates}/server.pem", f"--tls-key={self.certificates}/server.key"]
        server = installation.start("server", command, self.operator_settings(name))
        self.servers[name] = server

        def listens() -> bool:
            if server.poll() is not None:
                raise SetupError(f"the server on {name} exited with {server.returncode}")
            with socket.socket() as probe:
                return probe.connect_ex((LOOPBACK, port)) == 0

        wait_for(f"the server on {name}", listens)

    def wait_until_healthy(self, name: str) -> None:
        """A machine that has not yet learned its peers' addresses would be cut off by faults that should spare it."""
        peers = set(self.addresses) - {HOST, self[name].machine.member} if self.plan.has_urls else set()

        def is_healthy() -> bool:
            status = self[name].run("status").json
            reach = status.get("reach")
            knows_peers = reach is None or peers <= set(reach["reached"])
            return knows_peers and status.get("health", {}).get("state") == "ok"

        wait_for(f"{name} to be healthy", is_healthy, 0.5)

    def wait_until_listed(self, name: str) -> str:
        """Waits until a member's server counts its further replica, and returns that replica's id, if it has one."""
        machine = self.plan.machine(name)
        if machine.name == machine.member or machine.store not in ("replica", "token"):
            return ""
        listed: list[dict[str, str]] = []

        def is_listed() -> bool:
            listed[:] = self[machine.member].must("leases")["machines"]
            return bool(listed)

        wait_for(f"{machine.member} to list {name}", is_listed, 0.3)
        return listed[0]["id"]

    def end(self) -> None:
        for database in self.databases:
            database.kill()
        processes.end_descendants()
        for installation in self.installations.values():
            installation.clean_up()


def _make_certificates(directory: Path) -> None:
    """A private certificate authority, and one certificate for all servers."""
    request = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    authority = ["-keyout", "ca.key", "-out", "ca.pem", "-subj", "/CN=authority", "-addext", "keyUsage=keyCertSign"]
    server = ["-keyout", "server.key", "-out", "server.pem", "-subj", "/CN=server", "-CA", "ca.pem", "-CAkey", "ca.key"]
    server += ["-addext", f"subjectAltName=IP:{LOOPBACK}", "-addext", "basicConstraints=CA:FALSE"]
    for options in (authority, server):
        subprocess.run([*request, *options], cwd=directory, check=True, capture_output=True)
