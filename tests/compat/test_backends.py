"""Fixtures for the optional backends, which need builds of their own."""

import json
import os
import re
import subprocess
from argparse import Namespace
from contextlib import contextmanager

import freeze
import pytest
import releases
import surface
import tour
from machine import RESUMED, Machine, clock_at, holding
from releases import restore
from support.ports import free_port
from support.postgres import database, tool
from support.program import ALTHING
from test_attention_files import attention


def assert_verified_as_before(home, report):
    before = json.loads((home / "verified.json").read_text())
    assert {field: report[field] for field in before} == before


@contextmanager
def on_its_database(release, target, part="postgres"):
    home = restore(release, part, target)
    # The local copy of the ledger is found by the database's address.
    with database(port=int((home / "port").read_text())) as url:
        subprocess.run([tool("psql"), "-q", "-v", "ON_ERROR_STOP=1", "--file", home / "dump.sql", url], check=True)
        yield Machine(ALTHING, home, clock_at(RESUMED) | {"ALTHING_LEDGER": url})


@pytest.mark.parametrize("release", releases.having("postgres"))
def test_a_postgres_dump_opens_and_grows(release, tmp_path):
    with on_its_database(release, tmp_path / "home") as machine:
        newcomer = Machine(ALTHING, tmp_path / "newcomer", machine.env)
        assert_verified_as_before(machine.home, machine.run("verify"))
        newcomer.run(tour.CHECK)
        tour.decide(machine, f"revoke-model {tour.MODEL}")
        assert newcomer.run(tour.CHECK, 3)["reason"] == "revoked"


@pytest.mark.parametrize("release", releases.having("moves"))
def test_a_closed_postgres_database_allows_nothing_and_its_final_backup_restores(release, tmp_path):
    with on_its_database(release, tmp_path / "home", "moves") as machine:
        newcomer = Machine(ALTHING, tmp_path / "newcomer", machine.env)
        assert json.loads(newcomer.attempt(tour.CHECK).stdout)["error"]["code"] == "upstream.failed"

        machine.run("restore out.tar.gz --moved --ledger moved")
        assert machine.run(f"{tour.CHECK} --ledger moved")["allowed"]
        machine.env["ALTHING_LEDGER"] = "moved"
        assert "database_not_retired" in attention(machine)


def has_served_its_database(release):
    return any(name.endswith("/server.lock") for name in releases.files_in(release, "postgres"))


@pytest.mark.parametrize("release", list(filter(has_served_its_database, releases.names())))
def test_a_second_server_on_postgres_is_reported_only_while_the_one_that_found_it_runs(release, tmp_path):
    with on_its_database(release, tmp_path / "home") as machine:
        ledger = machine.run("verify")["ledger"]
        lock = machine.home / f".local/state/althing/databases/{ledger}/v1/server.lock"
        with holding(lock):
            assert "second_server" in attention(machine)
        assert "second_server" not in attention(machine)


@pytest.mark.parametrize("release", releases.having("cluster"))
def test_a_cluster_node_resumes(release, tmp_path):
    home, clock = restore(release, "cluster", tmp_path / "home"), clock_at(RESUMED)
    config = home / "nodes/node1/cluster.toml"
    config.write_text(re.sub(r"127\.0\.0\.1:\d+", f"127.0.0.1:{free_port()}", config.read_text()))
    node, member = Machine(os.environ["ALTHING_CLUSTER"], home, clock), Machine(ALTHING, home, clock)
    assert_verified_as_before(home, node.run("verify nodes/node1"))
    freeze.authorize_in_cluster(node, member, "did:example:next")
    node.run("verify nodes/node1")
    for model in (tour.MODEL, "did:example:next"):
        member.run(f"check {model} --kind model --ledger nodes/node1")


def test_the_snapshot_of_the_cluster_program_still_holds(tmp_path):
    programs = Namespace(althing=ALTHING, cluster=os.environ["ALTHING_CLUSTER"])
    (tmp_path / "work").mkdir()
    current = freeze.cluster(programs, tmp_path / "work", tmp_path / "unused")[surface.CLUSTER]
    assert surface.missing(surface.read(surface.CLUSTER), current) == []
