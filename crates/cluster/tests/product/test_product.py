"""The whole product on a cluster. ALTHING names the program, which has `althing-cluster` beside it."""

import json
import os
import shutil
import signal
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

from members import GroupTest, Member, propose
from support.waiting import TIMEOUT_SECONDS, wait_until

ALLOWED, UNAVAILABLE, DENIED = 0, 1, 3
FRESH = "--max-staleness 8s"


class Product(GroupTest):
    def test_four_nodes_decide_a_vote(self):
        members = self.cluster()
        before = members[0].cluster()["height"]
        propose(members[1:], "authorize-model sepsis")
        for member in members:
            member.awaits("sepsis", ALLOWED)
        self.assertGreater(members[0].cluster()["height"], before)

    def test_a_pipeline_proposes_through_a_node_while_there_is_a_quorum(self):
        a, b, c, d = self.cluster()
        b.stop()
        b.serve("--sign-as", "b")
        b.hears()
        pipeline = Member(self, "pipeline")
        pipeline.env |= {"ALTHING_URL": b.url, "ALTHING_TOKEN": b.run("token create ci --propose triage")["secret"]}
        release = "propose renew triage --remote --version"

        asked = pipeline.run(f"{release} 2")
        self.assertEqual(asked["outcome"], "waiting")
        self.assertEqual(pipeline.run(f"{release} 2"), asked)
        for member in a, c, d:
            member.vote(asked["proposal_id"])
        wait_until(lambda: pipeline.run(f"{release} 2") == asked | {"outcome": "approved"}, "the approval")

        c.stop()
        d.stop()
        b.hears("c", "d")
        self.assertEqual(pipeline.run(f"{release} 3", code=UNAVAILABLE)["error"]["code"], "cluster.no-quorum")
        self.assertEqual(len((b.ledger / "signing-log.jsonl").read_text().splitlines()), 1)

    def test_ordinary_commands_pages_and_routes_work_on_a_node(self):
        a, b, c, d = members = self.cluster()
        self.assertTrue(b.run("cluster status")["has_quorum"])
        self.assertEqual(json.loads(b.attempt("cluster --json status").stdout)["weight_running"], 4)
        grant = propose([b, c, d], "authorize-model sepsis --fresh-within 1h")
        a.awaits("sepsis", ALLOWED)
        self.assertEqual(b.run("vote 00000000 approve", code=DENIED)["error"]["code"], "proposal.unknown")

        for path in "/", "/readyz", "/nodes", "/verify", "/v1/gate?kind=model&subject=triage", "/v1/checkpoint":
            self.assertEqual(c.get(path)[0], 200, path)
        wait_until(lambda: "hosts the history" not in c.get("/nodes")[1], "a page without a host")
        for gauge in "quorum 1", "peers 3", "missing_validators 0", "round ", "height ":
            wait_until(lambda gauge=gauge: f"\nalthing_cluster_{gauge}" in c.get("/metrics")[1], gauge)
        statement = d.attempt("propose authorize-model posted --title Test --out -").stdout
        status, answer = c.get("/v1/statements", statement)
        self.assertEqual((status, json.loads(answer)["recorded"][0]["operation"]), (200, "proposal_created"))
        self.assertIn("/join", b.attempt(f"invite Ethics --url {b.url}").stdout)

        self.assertEqual(b.attempt("record prediction --subject triage", stdin='{"score":1}\n').returncode, 0)
        b.run("records anchor")
        b.run("checkpoint create --as b --out checkpoint.txt")
        for member in c, d:
            line = f"checkpoint sign checkpoint.txt --as {member.name}"
            wait_until(lambda member=member, line=line: member.attempt(line).returncode == 0, "the cosignature")
        b.run(f"receipt create {grant} --checkpoint checkpoint.txt --out receipt.json")
        group = b.cluster()["ledger"]
        Member(self, "offline").run(f"receipt verify sepsis --kind model --receipt receipt.json --group {group}")
        self.assertEqual(a.get("/v1/state-records", "{}")[0], 200)

        b.run("key new b2")
        b.run("rotate-key b2 --as b")
        model = d.spawn("run", "triage", "--", "sleep", "600")
        wait_until(lambda: d.run("leases")["leases"], "the lease")
        self.assertFalse(a.run("stop triage --freeze --reason Test", code=DENIED)["stopped"])
        wait_until(lambda: c.run("status")["votes"][1:], "the stop")
        self.assertEqual(c.run("stop triage --freeze --reason Test")["sentence"], "Stopped, and in the ledger.")
        self.assertEqual(model.wait(), DENIED)
        wait_until(lambda: "Stopped at 4 of 4" in a.attempt("status").stdout, "confirmations")
        for member in members:
            member.hears()
            self.assertEqual(member.run("status")["dropped_statements"], [])
        for member in members:
            member.stop()
            member.run("cluster verify")

    def test_without_a_quorum_stops_work_and_nobody_claims_to_be_fresh(self):
        a, b, c, d = members = self.found()
        # It followed the host, and is not told of the cluster.
        fleet = self.fleet("fleet", of=a)
        self.move_into_cluster(members)
        auditor = self.fleet("auditor", of=b)
        self.assertEqual((fleet.joined["is_cluster"], auditor.joined["is_cluster"]), (False, True))
        fleet.serve()
        for machine in a, fleet, auditor:
            machine.awaits("triage", ALLOWED, FRESH)

        c.kill()
        d.kill()
        observer = Member(self, "observer")
        observer.run(f"cluster join {observer.ledger} --like {a.ledger} --listen {observer.address}")
        observer.spawn("cluster", "run")
        wait_until(lambda: a.cluster()["peers"] == 2, "the observer")
        a.hears("c", "d")
        for machine in a, fleet, auditor:
            machine.awaits("triage", UNAVAILABLE, FRESH)
        wait_until(lambda: 'althing_replica_state{state="no-quorum"} 1' in a.get("/metrics")[1], "the health")
        self.assertIn("\nalthing_cluster_quorum 0", a.get("/metrics")[1])
        kept = b.run("propose authorize-model later --title Test", code=UNAVAILABLE)["error"]
        self.assertEqual(kept["code"], "host.kept")
        self.assertIn("no quorum", kept["message"])

        a.run("stop triage --freeze --reason Test", code=DENIED)
        wait_until(lambda: b.run("status")["pending_stops"], "the pending stop")
        self.assertEqual(b.run("stop triage --freeze --reason Test")["sentence"], "Stopped; not in the ledger yet.")
        for machine in a, b, fleet, auditor:
            machine.awaits("triage", DENIED)

        # Nothing that was acknowledged depends on a node's memory.
        for member in a, b:
            member.kill()
            member.serve()
        c.serve()
        wait_until(lambda: (status := c.run("status"))["freezes"] and status["votes"], "the records")
        wait_until(lambda: not b.run("status")["kept"], "an empty outbox")

    def test_no_vote_halts_the_cluster(self):
        a, b, c, d = self.cluster()
        self.claim("p", at=a)
        q = self.claim("q", at=a)
        first = a.attempt("propose add-node p.claim --title Test --approve")
        self.assertIn("Fewer nodes can fail", first.stderr)
        second = a.attempt("propose add-node q.claim --title Test --approve")
        self.assertIn("With the other open votes, this would halt", second.stderr)
        admit_p, admit_q = (vote["proposal_id"] for vote in a.run("proposal list")["proposals"][-2:])
        for member in b, c:
            member.vote(admit_p)
        self.assertIn("would halt the cluster", b.get(f"/proposals/{admit_q}")[1])
        # With the same title or with `--approve`, this would join the vote that four members began.
        admit_q = b.run("propose add-node q.claim --title Again")["proposal_id"]
        for member in b, a:
            member.vote(admit_q)
        # Three of five would pass it when its time is over.
        self.assertEqual(c.vote(admit_q, DENIED)["error"]["code"], "cluster.would-halt")
        self.assertEqual(c.run("status")["kept"], [])

        # It joins late, so its node begins behind its replica, and restarts once it has caught up.
        token = a.run("token create q --scope read")["secret"]
        q.run(f"join {a.url} --token {token}")
        q.become_node([a, b, c, d])
        q.serve()
        wait_until(lambda: q.cluster().get("entries") == a.cluster()["entries"], "the newcomer's node")
        c.vote(admit_q)
        d.vote(admit_q)
        q.hears("p")

    def test_a_removal_waits_for_a_node_that_is_down_and_the_removed_node_is_unavailable(self):
        a, b, c, d = self.cluster()
        removal = propose([a, b], "remove-node b")
        d.kill()
        self.assertEqual(c.vote(removal, DENIED)["error"]["code"], "cluster.would-halt")
        propose([a, b, c], "authorize-model meanwhile")
        d.serve()
        c.hears()
        c.vote(removal)
        b.awaits("triage", UNAVAILABLE)
        self.assertEqual(b.get("/readyz")[0], 503)
        propose([a, c, d], "authorize-model after")

    def test_nodes_keep_a_checkpoint_after_each_change_so_that_receipts_need_no_ballots(self):
        a, b, c, d, e = members = self.found("abcde")
        grant = a.run("proposal list")["proposals"][0]["proposal_id"]
        self.move_into_cluster(members)
        group = a.cluster()["ledger"]
        # A node needs no server for this.
        a.stop()
        a.spawn("cluster", "run")
        a.hears()

        def has_kept(member, changes):
            return len(list((member.ledger / "checkpoints-v1").glob("*.txt"))) == changes

        # In the end `a` and `b` remain, who are no majority of the founders. Only the checkpoints lead to them.
        for changes, removed in enumerate([e, d, c], 1):
            members.remove(removed)
            propose(members, f"remove-node {removed.name}")
            for member in members:
                wait_until(lambda m=member, n=changes: has_kept(m, n), f"{member.name}'s checkpoint")
            removed.kill()
        self.assertEqual(a.attempt("log --json").stdout.count("state_recorded"), 3)

        a.run(f"receipt create {grant} --out receipt.json")
        trust = Member(self, "auditor").run(f"receipt show receipt.json --group {group}")["trust"]
        self.assertEqual((trust["signers"], trust["caveats"]), (["a", "b"], ["ledger-id-only"]))

    def test_a_key_that_the_quorum_needs_is_rotated_only_on_its_node(self):
        a, b, c, d = self.cluster()
        laptop = Member(self, "laptop")
        shutil.copytree(c.home / "keys", laptop.home / "keys")
        laptop.run(f"join {c.url}")
        laptop.run("key new c2")
        d.kill()
        self.assertIn("cluster.would-halt", laptop.run("rotate-key c2 --as c", code=UNAVAILABLE)["error"]["message"])
        c.run("key new c3")
        c.run("rotate-key c3 --as c")
        a.run("propose authorize-model later --title Test")

    def test_a_server_whose_node_hangs_hears_of_a_stop_from_its_peers(self):
        a, b, c, d = members = self.found()
        self.move_into_cluster(members, announces=True)
        wait_until(lambda: all(peer.url in (a.ledger / "peers.json").read_text() for peer in members), "the addresses")
        node = int(subprocess.check_output(["pgrep", "-P", str(a.process.pid)]))
        os.kill(node, signal.SIGSTOP)
        self.addCleanup(os.kill, node, signal.SIGKILL)
        propose([b, c, d], "revoke-model triage")
        a.awaits("triage", DENIED)

    def test_wrappers_ask_the_peers_while_their_own_server_is_down(self):
        a, b, c, d = members = self.found()
        for model in "sepsis", "other":
            propose(members, f"authorize-model {model}")
        self.move_into_cluster(members, announces=True)
        wait_until(lambda: all(peer.url in (d.ledger / "peers.json").read_text() for peer in members), "the addresses")

        def start(model):
            marker = d.home / model
            wrapper = d.spawn("run", model, "--", "sh", "-c", f"touch {marker}; exec sleep 600")
            wait_until(marker.exists, f"{model} to start")
            return wrapper

        earlier, other = start("triage"), start("other")
        d.kill()
        # From here on no command runs at `d`, because it would ask the peers itself.
        propose([a, b, c], "revoke-model triage")
        self.assertEqual(earlier.wait(TIMEOUT_SECONDS), DENIED)
        self.assertIsNone(other.poll())
        other.terminate()
        other.wait()

        later = start("sepsis")
        propose([a, b, c], "emergency-freeze sepsis")
        self.assertEqual(later.wait(TIMEOUT_SECONDS), DENIED)

        # Nothing at `d` is listening for this one.
        propose([a, b, c], "revoke-model other")
        d.run("run other -- true", code=DENIED)

        # It can confirm only once its node has the entries.
        def outcomes():
            stops = a.run("status")["confirmations"]
            own = (member for stop in stops if "other" not in stop["subject"] for member in stop["members"])
            return [member["outcome"] for member in own if member["member"] == "d"]

        self.assertEqual(outcomes(), ["unconfirmed"] * 2)
        d.serve("--url", d.url)
        wait_until(lambda: outcomes() == ["stopped"] * 2, "the confirmations")

    def test_members_without_nodes_vote_once_a_role_names_the_validators(self):
        members = self.found("abcdpq")
        a, b, c, d, p, q = members
        for member in a, b, c, d:
            propose(members[:5], f"change-node {member.name} --role cluster-validator")
        self.move_into_cluster([a, b, c, d])
        self.assertEqual(a.cluster()["weight_of_all"], 4)
        d.kill()
        propose([p, q, a, b, c], "authorize-model sepsis")
        q.awaits("sepsis", ALLOWED, FRESH)
        a.run("cluster verify")

    def test_a_majority_leaves_a_cluster_that_has_lost_its_quorum_and_founds_another(self):
        a, b, c, d, e = members = self.found("abcde")
        self.move_into_cluster(members)
        fleet = self.fleet("fleet", of=c)
        propose(members[:4], "authorize-model sepsis")
        a.kill()
        e.kill()
        wait_until(lambda: len({member.cluster()["head"] for member in (b, c, d)}) == 1, "equal ledgers")
        self.assertEqual(b.run("host resume", code=DENIED + 1)["error"]["code"], "ledger.cluster-node")
        b.run(f"host stand --url {b.url}")
        self.assertFalse(c.run(f"host sign {b.url}")["has_begun"])
        self.assertTrue(d.run(f"host sign {b.url}")["has_begun"])
        propose([b, c, d], "revoke-model triage")
        fleet.awaits("triage", DENIED)
        fleet.awaits("sepsis", ALLOWED, FRESH)
        # A node that comes back follows the elected host.
        e.run(f"join {b.url}")
        self.assertEqual(e.check("triage"), DENIED)

        for member in c, d:
            member.stop()
        b.stop()
        for member in b, c, d, e:
            member.become_node([b, c, d, e])
            member.serve()
        b.hears("a")
        propose([b, c, d, e], "revoke-model sepsis")
        fleet.awaits("sepsis", DENIED)
        self.assertEqual(b.run("evidence list")["evidence"], [])
        b.run("cluster verify")

    def test_an_election_ends_the_nodes_that_did_not_sign_and_those_that_are_restored(self):
        a, b, c, d = self.cluster()
        c.stop()
        backup = shutil.copytree(c.ledger, c.home / "backup", symlinks=True, ignore=shutil.ignore_patterns("*.sock"))
        c.serve()
        c.hears()
        b.run(f"host stand --url {b.url}")
        for member in a, c:
            member.run(f"host sign {b.url}")
        propose([a, b, c], "revoke-model triage")
        d.awaits("triage", DENIED)

        c.run("status")
        c.stop()
        shutil.rmtree(c.ledger)
        backup.rename(c.ledger)
        self.assertIn("cluster.ended", c.attempt(f"cluster run {c.ledger}").stderr)

    def test_a_member_whose_keys_are_lost_sets_up_a_new_node(self):
        a, b, c, d = self.cluster()
        d.kill()
        successor = self.fleet("successor", of=a)
        successor.run("key new d2")
        successor.run("key claim d2 --for d --out d2.claim")
        propose([a, b, c], "replace-key d --key d2.claim")
        successor.become_node([a, b, c])
        successor.serve()
        a.hears()

    def test_a_backup_from_before_the_cluster_does_not_host_again(self):
        a, b, _, _ = members = self.found()
        a.stop()
        backup = shutil.copytree(a.ledger, a.home / "backup")
        a.serve()
        self.move_into_cluster(members)
        a.stop()
        shutil.rmtree(a.ledger)
        backup.rename(a.ledger)
        self.assertIn("moved to a cluster", a.run("check triage", code=UNAVAILABLE)["error"]["message"])
        self.assertIn("[host.behind]", a.attempt("propose authorize-model lost --title Test").stderr)

        shutil.rmtree(a.ledger)
        a.run(f"join {b.url}")
        a.become_node(members)
        a.serve()
        a.awaits("triage", ALLOWED, FRESH)

    def test_a_node_is_backed_up_under_load_and_restored_after_a_total_loss(self):
        a, b, c, d = self.cluster()

        def work(number):
            propose([a, b, c], f"authorize-model load-{number}")
            self.assertEqual(d.get("/v1/records/prediction?subject=triage", '{"score":1}')[0], 200)

        work(0)
        with ThreadPoolExecutor(1) as threads:
            load = threads.map(work, [1, 2])
            d.run("backup d.tar.gz --with-keys")
            list(load)
        work(3)
        d.run("records anchor")
        anchored = d.run("records verify")["anchored"]
        propose([a, b, d], "revoke-model triage")
        d.kill()
        shutil.rmtree(d.home)

        restored = d.run("restore d.tar.gz")
        # Even before its node starts, it allows nothing from the backup, and hears of the revocation from a peer.
        self.assertEqual(d.run("check load-0", code=UNAVAILABLE)["error"]["code"], "restore.waiting")
        self.assertEqual(d.run("check triage", code=DENIED)["local_denial"], "pending")
        d.serve()
        wait_until(lambda: d.get("/readyz")[0] == 200, "the node to catch up")
        d.awaits("load-0", ALLOWED)
        d.awaits("triage", DENIED)
        a.kill()
        propose([d, b, c], "authorize-model sepsis")
        d.awaits("sepsis", ALLOWED)
        self.assertEqual(b.run("evidence list")["evidence"], [])
        d.run("verify")
        [loss] = d.run("records verify")["restores"]
        self.assertEqual((loss["kept"], loss["anchored"]), (restored["records"], anchored))
        d.stop()
        d.run("cluster verify")

    def test_a_node_starts_after_its_directories_were_moved(self):
        [a] = self.found("a")
        self.move_into_cluster([a])
        a.stop()
        a.env["ALTHING_KEYS"] = str((a.home / "keys").rename(a.home / "moved-keys"))
        a.serve()
        propose([a], "authorize-model sepsis")

    def test_a_node_that_cannot_listen_exits_and_takes_its_server_with_it(self):
        [a] = self.found("a")
        a.stop()
        a.become_node([])
        with socket.create_server(("127.0.0.1", int(a.address.split(":")[1]))):
            self.assertEqual(a.run("cluster run", code=UNAVAILABLE)["error"]["code"], "cluster.listen")
            refused = a.run(f"serve --listen 127.0.0.1:{a.port}", code=1)
            self.assertEqual(refused["error"]["code"], "cluster.not-running")

    def test_a_node_uses_the_state_directory_of_the_command_that_starts_it(self) -> None:
        [a] = self.found("a")
        for number in range(8):
            propose([a], f"authorize-model model-{number}")
        a.stop()
        a.become_node([])

        # The node opens the ledger and then exits, because its port is taken. So no server gets to write a snapshot.
        with socket.create_server(("127.0.0.1", int(a.address.split(":")[1]))):
            for name, line in [("run", "cluster run"), ("serve", f"serve --listen 127.0.0.1:{a.port}")]:
                state = self.dir / name
                a.run(f"--state {state} {line}", code=UNAVAILABLE)
                self.assertEqual(len(list(state.glob("snapshots/*/manifest"))), 1, name)
