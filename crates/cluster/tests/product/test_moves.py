"""Moves between a directory, PostgreSQL and a cluster. ALTHING needs the feature `postgres`."""

import shutil
import subprocess
import sys
import time
from contextlib import contextmanager

from members import GroupTest, Member, propose
from support.ports import free_port
from support.postgres import Servers, tool
from support.waiting import wait_until

ALLOWED, UNAVAILABLE, DENIED = 0, 1, 3
SLEEP = [sys.executable, "-c", "import time; time.sleep(3600)"]


class MoveTest(GroupTest):
    def setUp(self):
        super().setUp()
        self.servers = self.enterContext(Servers())
        self.port = free_port()
        self.servers.start_primary(self.port)
        self.database = f"postgres://althing@127.0.0.1:{self.port}/postgres"

    def sql(self, statement):
        return self.servers.run("psql", "--port", self.port, "-At", "--command", statement, "postgres").strip()

    def is_closed(self):
        return self.sql("SELECT to_regclass('althing.closed_batches') IS NOT NULL") == "t"

    @contextmanager
    def locked(self, mode):
        """Holds a lock on the ledger's table. Yields a function that waits until another session asks for it."""
        command = [tool("psql"), "--quiet", self.database]
        with subprocess.Popen(command, stdin=subprocess.PIPE, text=True) as session:
            print(f"BEGIN; LOCK althing.batches IN {mode} MODE;", file=session.stdin, flush=True)
            locks = "SELECT count(*) FROM pg_locks WHERE relation = 'althing.batches'::regclass AND granted = "
            wait_until(lambda: self.sql(locks + "true") != "0", "the lock")
            yield lambda: wait_until(lambda: self.sql(locks + "false") != "0", "a waiting session", interval=0.01)

    def on_database(self, name, keys_of=None):
        machine = Member(self, name)
        machine.env["ALTHING_LEDGER"] = self.database
        if keys_of:
            shutil.copytree(keys_of.home / "keys", machine.home / "keys")
        return machine

    def move_in(self, host):
        host.stop()
        host.run("backup in.tar.gz --final")
        host.env["ALTHING_LEDGER"] = self.database
        host.run("restore in.tar.gz --moved")

    def wrap(self, machine, model, tolerance=600):
        wrapper = machine.spawn("run", model, "--tolerance", str(tolerance), "--", *SLEEP)
        self.addCleanup(wrapper.terminate)
        wait_until(lambda: any(model in it["subject"] for it in machine.run("leases")["leases"]), process=wrapper)
        return wrapper

    def attention(self, machine):
        return [item["kind"] for item in machine.run("status")["attention"]]

    def retire_database(self, machine):
        [alert] = [it for it in machine.run("status")["attention"] if it["kind"] == "database_not_retired"]
        machine.run(alert["sentence"].partition("althing ")[2])
        self.assertNotIn("database_not_retired", self.attention(machine))

    def has_complete_receipt(self, stop):
        b = self.members[1]
        made = b.attempt(f"receipt create --stop {stop} --out receipt.json --wait 0")
        return made.returncode == 0 and b.run("receipt show receipt.json")["complete"]


class ThereAndBack(MoveTest):
    def holds(self, step, *others):
        """Checks what has to survive every step, and then revokes that step's model."""
        a, b, c, d = self.members
        with self.subTest(step):
            self.assertEqual(a.run("check unsafe", code=DENIED)["local_denial"], "blocked")
            self.client.awaits("triage", ALLOWED)
            self.assertIsNone(self.model.poll(), "the token's model has ended")
            self.assertEqual(len(a.lines("records find --request before")), 1)
            a.run("records verify")
            wait_until(lambda: self.has_complete_receipt(self.first_stop), "the earlier receipt", timeout=60)

        stop = propose([a, b, c], f"revoke-model {step}")
        for machine in a, b, c, d, self.client, *others:
            machine.awaits(step, DENIED)
        return stop

    def test_a_group_moves_there_and_back_and_loses_nothing(self):
        a, b, c, d = self.members = self.found()
        for model in "unsafe", "first", "database", "directory", "cluster", "rebuilt", "host":
            propose([a, b, c], f"authorize-model {model}")
        for member in b, c, d:
            member.serve("--url", member.url)
        a.run("block unsafe")
        a.run("record prediction --subject triage", stdin='{"request": "before"}')
        a.run("records anchor")
        self.client = Member(self, "client")
        del self.client.env["ALTHING_LEDGER"]
        self.client.env |= {"ALTHING_URL": a.url, "ALTHING_TOKEN": a.run("token create pods --scope record")["secret"]}
        self.model = self.client.spawn("run", "triage", "--tolerance", "600", "--", *SLEEP)
        self.addCleanup(self.model.terminate)
        wait_until(lambda: a.run("leases")["leases"], "the model's lease")
        self.first_stop = self.holds_first()

        # Into PostgreSQL. The first attempt is killed while it fills the table.
        a.stop()
        a.run("backup daily.tar.gz")
        a.run("backup in.tar.gz --final")
        a.env["ALTHING_LEDGER"] = self.database
        for refused in "daily.tar.gz", "daily.tar.gz --moved", "in.tar.gz":
            self.assertNotEqual(a.attempt(f"restore {refused}").returncode, 0, refused)
        self.assertEqual(self.sql("SELECT to_regclass('althing.batches')"), "")
        self.prepare_table()
        with self.locked("SHARE") as waits:
            restore = a.spawn("restore", self.dir / "in.tar.gz", "--moved")
            waits()
            restore.kill()
            restore.wait()
        self.assertEqual(a.run("restore in.tar.gz --moved")["original"], "moved")
        a.serve()
        reader = self.on_database("reader")
        self.holds("database", reader)
        self.assertEqual(a.check("triage", f"--ledger {a.ledger}"), UNAVAILABLE)
        self.assertNotIn("database_not_retired", self.attention(a))
        self.assertNotEqual(reader.attempt("restore in.tar.gz --moved --state again").returncode, 0)

        # Out again. The first attempt is killed while it waits to close the table.
        a.stop()
        with self.locked("ACCESS SHARE") as waits:
            backup = a.spawn("backup", self.dir / "out.tar.gz", "--final")
            waits()
            backup.kill()
            backup.wait()
        rows = self.sql("SELECT count(*) FROM althing.batches")
        a.run("backup out.tar.gz --final")
        self.assertEqual(self.sql("SELECT count(*) FROM althing.closed_batches"), rows)
        shutil.rmtree(a.ledger)
        a.env["ALTHING_LEDGER"] = str(a.ledger)
        self.assertEqual(a.run("restore out.tar.gz --moved")["role"], "host")
        a.serve()
        self.assertIn("althing join", reader.run("check triage", code=UNAVAILABLE)["error"]["hint"])
        reader.run(f"join {a.url}")
        self.retire_database(a)
        stop = self.holds("directory", reader)
        wait_until(lambda: self.has_complete_receipt(stop), "a new receipt")

        # Into a cluster. The last member converts after a decision, and is killed while its node catches up.
        running = self.wrap(d, "triage", tolerance=3)
        for member in a, b, c:
            member.stop()
            member.become_node(self.members)
            member.serve("--url", member.url)
        a.hears("d")
        propose([a, b, c], "authorize-model late")
        d.awaits("late", ALLOWED)
        d.stop()
        d.become_node(self.members)
        self.assertEqual(d.check("late"), ALLOWED)
        node = d.spawn("cluster", "run", str(d.ledger))
        wait_until((d.ledger / "catching-up.tmp").exists, "the scratch ledger", interval=0.01)
        node.kill()
        node.wait()
        d.serve("--url", d.url)
        a.hears()
        stop = self.holds("cluster", reader)
        wait_until(lambda: self.has_complete_receipt(stop), "a new receipt")
        self.assertIsNone(running.poll(), "the last member's model has ended")

        # A node that has lost everything but its keys.
        c.kill()
        shutil.rmtree(c.ledger)
        shutil.rmtree(c.home / "state")
        c.run(f"join {a.url}")
        c.become_node(self.members)
        c.serve("--url", c.url)
        wait_until(lambda: c.cluster().get("is_validator"), "the rebuilt node to vote")
        self.holds("rebuilt", reader)
        self.assertTrue(self.has_complete_receipt(stop))

        # A host again. The candidate's server is killed during the election.
        wait_until(lambda: len({member.cluster()["head"] for member in self.members}) == 1, "equal ledgers")
        a.run(f"host stand --url {a.url}")
        b.run(f"host sign {a.url}")
        a.kill()
        a.serve("--url", a.url)
        self.assertTrue(c.run(f"host sign {a.url}")["has_begun"])
        self.holds("host", reader)

    def holds_first(self):
        a, b, c, _ = self.members
        stop = propose([a, b, c], "revoke-model first")
        wait_until(lambda: self.has_complete_receipt(stop), "the first receipt")
        return stop

    def prepare_table(self):
        """Has the program create the empty table, so that the test can lock it."""
        other = self.on_database("other")
        other.run("key new other")
        other.run("init --name Other --founder other")
        self.sql("SET session_replication_role = replica; DELETE FROM althing.batches")

    def test_an_import_keeps_the_blocks_and_warns_of_what_stays_behind(self):
        [a] = self.found("a")
        a.run("block triage")
        a.run("token create pods --scope check")
        machine = self.on_database("machine")
        done = machine.attempt(f"import {a.ledger}")
        self.assertIn("tokens and records", " ".join(done.stderr.split()))
        self.assertEqual(machine.run("check triage", code=DENIED)["local_denial"], "blocked")
        self.assertIn("blocks", machine.attempt("export --format segments exported").stderr)

        # This machine has local data for the ledger by now, to which the new URL is linked.
        machine.run("unblock triage")
        second = f"--ledger {self.database}?schema=second"
        self.assertEqual(len(machine.run(f"import {a.ledger} {second}")["blocks"]), 1)
        self.assertEqual(machine.check("triage", second), DENIED)

    def test_a_node_starts_from_a_backup_that_predates_its_rotation(self):
        a, b, c, d = self.cluster()
        d.run("backup d.tar.gz")
        d.run("key new d2")
        d.run("rotate-key d2 --as d")
        d.kill()
        for old in [*d.home.glob("keys/d.*"), *d.home.glob("keys/machines/d.*")]:
            old.unlink()
        shutil.rmtree(d.ledger)
        shutil.rmtree(d.home / "state")
        d.run("restore d.tar.gz --retire-original")
        d.serve()
        wait_until(lambda: d.get("/readyz")[0] == 200, "the node to catch up", process=d.process)
        a.kill()
        propose([b, c, d], "authorize-model sepsis")


class Repeating(MoveTest):
    def refusal(self, machine, archive):
        error = machine.run(f"restore {archive} --moved", code=UNAVAILABLE)["error"]
        self.assertEqual(error["code"], "restore.not-empty")

    def set_local_data_aside(self, machine, name):
        [data] = [it for it in machine.home.glob("state/databases/*/v1") if not it.parent.is_symlink()]
        data.rename(self.dir / name)

    def test_a_second_move_does_not_pass_for_the_first(self):
        a, b = self.found("ab")
        new = self.on_database("new", keys_of=a)
        a.stop()
        a.run("backup first.tar.gz --final")
        new.run("restore first.tar.gz --moved")
        self.assertIn("restored_at", new.run("restore first.tar.gz --moved"))

        a.run("restore --in-place --moved")
        a.serve()
        propose([a, b], "revoke-model triage")
        a.stop()
        a.run("backup second.tar.gz --final")
        self.refusal(new, "second.tar.gz")
        self.set_local_data_aside(new, "first")
        new.run("restore second.tar.gz --moved")
        self.assertEqual(new.check("triage"), DENIED)

        # The local data outlives the database.
        self.sql("DROP SCHEMA althing CASCADE")
        self.refusal(new, "second.tar.gz")
        self.set_local_data_aside(new, "second")
        new.run("restore second.tar.gz --moved")
        self.assertEqual(new.check("triage"), DENIED)


class Closing(MoveTest):
    def setUp(self):
        super().setUp()
        self.a, self.b, self.c = self.members = self.found("abc")
        self.move_in(self.a)

    def serve_with_log(self, member):
        log = self.dir / f"{member.name}.log"
        with log.open("w") as file:
            options = f"--listen 127.0.0.1:{member.port} --access open --grace 1 --log warn"
            serve = member.background(f"serve {options}", stdout=file, stderr=file)
            member.process = self.enterContext(serve)
        wait_until(lambda: member.get("/healthz")[0], "the server", process=member.process)
        return log

    def elect_b(self):
        wait_until(lambda: "abandons_database_of" in self.stand(self.b), "the warning about the database")
        self.c.run("status")
        signed = self.c.run(f"host sign {self.b.url}")
        self.assertEqual((signed["has_begun"], signed["abandons_database_of"]), (True, "a"))

    def stand(self, member):
        member.run("status")
        return member.run(f"host stand --url {member.url}")

    def test_an_election_closes_the_database_and_its_machines_can_follow_the_new_host(self):
        a, b, c = self.a, self.b, self.c
        log = self.serve_with_log(a)
        b.serve("--url", b.url)
        keyless = self.on_database("keyless")
        left, kept = self.wrap(keyless, "triage", tolerance=1), self.wrap(a, "triage")
        rows = self.sql("SELECT count(*) FROM althing.batches")
        self.elect_b()

        wait_until(lambda: left.poll() is not None, "the keyless machine's model to end")
        self.assertEqual(self.sql("SELECT count(*) FROM althing.closed_batches"), rows)
        undo = "ALTER TABLE althing.closed_batches RENAME TO batches"
        wait_until(lambda: undo in log.read_text(), "the log")
        self.assertEqual(keyless.check("triage"), UNAVAILABLE)
        self.assertNotIn("abandoned_database", self.attention(a))
        self.assertEqual(a.run(f"host stand --url {a.url}", code=UNAVAILABLE)["error"]["code"], "host.former-database")
        # Its cache is out of date, so it must not become a second host.
        stale = self.on_database("stale", keys_of=a)
        self.assertNotEqual(stale.attempt("backup stale.tar.gz --final").returncode, 0)

        keyless.run(f"join {a.url}")
        for machine in a, keyless:
            machine.run("verify")
        self.retire_database(a)
        self.sql("DROP SCHEMA althing CASCADE")
        self.assertEqual([a.check("triage"), keyless.check("triage"), kept.poll()], [ALLOWED, ALLOWED, None])
        stop = propose([b, c], "revoke-model triage")
        for machine in a, keyless:
            machine.awaits("triage", DENIED)

        # The former host is an ordinary replica now, which reports for itself and does not enrol the database again.
        def is_confirmed():
            for machine in keyless, a, c:
                machine.run("status")
            return self.has_complete_receipt(stop)

        wait_until(is_confirmed, "a complete receipt")
        self.assertIsNotNone(kept.poll())

    def test_a_role_that_may_not_close_it_changes_nothing_and_status_says_how(self):
        a, b = self.a, self.b
        self.sql(
            "CREATE ROLE writer LOGIN; GRANT USAGE ON SCHEMA althing TO writer;"
            "GRANT SELECT, INSERT ON althing.batches TO writer; GRANT SELECT ON althing.format TO writer"
        )
        a.env["ALTHING_LEDGER"] = self.database.replace("althing@", "writer@")
        self.assertIn("owns the table", a.run("backup out.tar.gz --final", code=UNAVAILABLE)["error"]["hint"])
        self.assertEqual(a.check("triage"), ALLOWED)

        log = self.serve_with_log(a)
        b.serve("--url", b.url)
        self.elect_b()
        wait_until(lambda: "can't be closed" in log.read_text(), "the server's attempt")
        wait_until(lambda: "abandoned_database" in a.get("/v1/status")[1], "the server's status")
        [alert] = [it for it in a.run("status")["attention"] if it["kind"] == "abandoned_database"]
        self.sql(alert["sentence"].split("`")[1])
        self.assertEqual(self.on_database("keyless").check("triage"), UNAVAILABLE)
        self.assertNotIn("abandoned_database", self.attention(a))
        wait_until(lambda: "abandoned_database" not in a.get("/v1/status")[1], "the server's status")

    def test_a_database_that_is_still_in_use_is_never_closed(self):
        a, b, c = self.a, self.b, self.c
        a.serve()
        b.serve("--url", b.url)
        # After this election the host is the same, and its database has the entry that began the term.
        self.assertNotIn("abandons_database_of", self.stand(a))
        self.assertTrue(c.run(f"host sign {a.url}")["has_begun"])

        keyless, guest = self.on_database("keyless"), self.on_database("guest", keys_of=c)
        standby = self.on_database("standby", keys_of=a)
        for server in keyless, guest, standby:
            server.serve()
        self.assertNotEqual(keyless.attempt("backup keyless.tar.gz --final --state other").returncode, 0)
        # The host signs for a candidate who never gets a majority, because the others weigh more.
        propose([a, b, c], "change-member c --weight 2")
        self.stand(b)
        self.assertFalse(standby.run(f"host sign {b.url}")["has_begun"])

        for server in keyless, guest, standby:
            wait_until(lambda server=server: server.run("status")["health"]["role"] == "replica", "a change of role")
        # Nothing announces that a server has examined its database, which it does within a second.
        time.sleep(5)
        self.assertFalse(self.is_closed())
        for machine in a, keyless, guest, standby:
            self.assertNotIn("abandoned_database", self.attention(machine))

    def test_a_machine_moves_in_a_second_time_and_a_repeated_move_keeps_later_blocks(self):
        a = self.a
        a.run("block triage")
        self.assertIn("restored_at", a.run("restore in.tar.gz --moved"))

        a.run("backup out.tar.gz --final")
        a.run("restore out.tar.gz --moved --ledger between")
        a.run("backup again.tar.gz --final --ledger between")
        self.assertIn("?schema=", a.run("restore again.tar.gz --moved", code=UNAVAILABLE)["error"]["hint"])
        a.env["ALTHING_LEDGER"] = f"{self.database}?schema=second"
        a.run("restore again.tar.gz --moved")
        self.assertEqual(a.run("check triage", code=DENIED)["local_denial"], "blocked")

    def test_a_move_out_can_be_cancelled(self):
        a = self.a
        report = a.run("backup out.tar.gz --final")
        self.assertEqual(a.check("triage"), UNAVAILABLE)
        refusal = a.run("restore --in-place --moved", code=UNAVAILABLE)
        self.assertEqual(refusal["reopen_database"], report["reopen_database"])
        self.sql(report["reopen_database"])
        self.assertEqual(a.check("triage"), UNAVAILABLE)
        a.run("restore --in-place --moved")
        repeat = a.run("restore --in-place --moved", code=UNAVAILABLE)["error"]
        self.assertEqual(repeat["code"], "restore.not-final")
        self.assertEqual(a.check("triage"), ALLOWED)
        a.serve()
        propose([a, self.b], "revoke-model triage")
        self.on_database("keyless").awaits("triage", DENIED)
