"""Fixtures for the optional backends, which need builds of their own."""

import json
import os
import re
import subprocess

import releases
import surface
import tour
from freeze import authorize_in_cluster
from machine import RESUMED, Machine, clock_at
from releases import restore
from support.ports import free_port
from support.postgres import database
from support.program import ALTHING


def assert_verified_as_before(home, report):
    before = json.loads((home / "verified.json").read_text())
    assert {field: report[field] for field in before} == before


def test_a_postgres_dump_opens_and_grows(release, tmp_path):
    home = restore(release, "postgres", tmp_path / "home")
    # The local copy of the ledger is found by the database's address.
    with database(port=int((home / "port").read_text())) as url:
        subprocess.run(["psql", "-q", "-v", "ON_ERROR_STOP=1", "--file", home / "dump.sql", url], check=True)
        env = clock_at(RESUMED) | {"ALTHING_LEDGER": url}
        machine, newcomer = Machine(ALTHING, home, env), Machine(ALTHING, tmp_path / "newcomer", env)
        assert_verified_as_before(home, machine.run("verify"))
        newcomer.run(tour.CHECK)
        tour.decide(machine, f"revoke-model {tour.MODEL}")
        assert newcomer.run(tour.CHECK, 3)["reason"] == "revoked"


def test_a_cluster_node_resumes(release, tmp_path):
    home, clock = restore(release, "cluster", tmp_path / "home"), clock_at(RESUMED)
    config = home / "nodes/node1/cluster.toml"
    config.write_text(re.sub(r"127\.0\.0\.1:\d+", f"127.0.0.1:{free_port()}", config.read_text()))
    node, member = Machine(os.environ["ALTHING_CLUSTER"], home, clock), Machine(ALTHING, home, clock)
    assert_verified_as_before(home, node.run("verify nodes/node1"))
    authorize_in_cluster(node, member, "did:example:next")
    node.run("verify nodes/node1")
    for model in (tour.MODEL, "did:example:next"):
        member.run(f"check {model} --kind model --ledger nodes/node1")
    current = {*surface.commands(node.program), *surface.answers(node.transcript)}
    released = releases.DIRECTORY / release / "cluster/surface.txt"
    assert surface.missing(released.read_text().splitlines(), current) == []
