"""The board's voting and Stop jobs on a cluster of four nodes: board_cluster.py ALTHING CHROMIUM."""

import shutil
import sys
import tempfile
from pathlib import Path

from board_jobs import decide_on_evidence, join_and_vote, stop_at_night, visitor_votes_in_the_demo
from board_site import Site
from common import Browser, check
from support.ports import free_port
from support.waiting import wait_until


def move_into_a_cluster(site):
    """The demo's host keeps the site, and every other member gets a directory and keys of its own."""
    members = site.run("members")["nodes"]
    [host] = (member["name"] for member in members if member["is_host"])
    addresses = {member["name"]: f"127.0.0.1:{free_port()}" for member in members}
    peers = [word for address in addresses.values() for word in ("--peer", address)]
    site.env["RUST_LOG"] = "althing_cluster=error"
    site.run("cluster", "setup", "--as", host, "--listen", addresses[host], *peers)
    site.serve_behind_nginx()
    server = "http://" + site.server.args[site.server.args.index("--listen") + 1]
    places = {}
    for name in addresses.keys() - {host}:
        keys = site.dir / name / "keys"
        for directory in "", "machines":
            (keys / directory).mkdir(mode=0o700, parents=True)
            for file in (site.dir / "keys" / directory).glob(f"{name}.*"):
                shutil.copy(file, keys / directory)
        places[name] = "--ledger", site.dir / name / "ledger", "--keys", keys, "--state", site.dir / name / "state"
        site.run("join", server, *places[name])
        site.run(*places[name], "cluster", "setup", "--listen", addresses[name], *peers)
    for place in places.values():
        site.start(site.program, *place, "cluster", "run")
    wait_until(lambda: not site.run("cluster", "status")["missing"], "all nodes run")
    return places


def main():
    althing, chromium = (Path(argument).absolute() for argument in sys.argv[1:])
    with tempfile.TemporaryDirectory() as directory, Site(althing, Browser(chromium), directory, False, None) as site:
        visitor_votes_in_the_demo(site)
        others = move_into_a_cluster(site)
        operator = site.with_token("on-call", "/nodes", "--scope", "submit", "--operator")
        member = join_and_vote(site, operator)
        stop_at_night(site, operator, member)
        decide_on_evidence(site, member)
        question = "bed-planner", "--kind", "agent", "--context", "environment=prod"
        for name, place in others.items():
            wait_until(lambda place=place: site.ask(*question, *place)["reason"] == "frozen", f"{name} denies it")
        check(site.run("cluster", "verify")["heights"] > 10, "the cluster decided all of it")
        site.close_pages()
    print("voting and Stop work on a cluster")


if __name__ == "__main__":
    main()
