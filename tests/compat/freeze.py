"""Writes the fixtures and the surface snapshot of a release, using that release's programs. Never overwrites."""

import argparse
import json
import shutil
import subprocess
import tempfile
from functools import partial
from pathlib import Path

import attention_files
import backup_files
import board_files
import completeness_files
import contact_files
import folder_files
import history_files
import import_files
import lease_files
import local_files
import receipt_files
import request_files
import secretary_files
import setup_files
import signer_files
import stop_files
import surface
import term_files
import text_log_files
import timely_files
import tour
import use_files
import verdict_files
import warning_files
from database import database, tool
from machine import RELEASES, RESUMED, WRITTEN, Machine, clock_at, free_port, restore, wait_for

# The parts that need only the program, by the directory that they fill.
SCENARIOS = {
    "attention": [attention_files.failing_webhook, attention_files.stopped_server, attention_files.unretired_original],
    "backups": [backup_files.archive, backup_files.unfinished_restore, backup_files.caches],
    "board": [board_files.board, board_files.notifications],
    "cluster-term": [stop_files.cluster_term],
    "completeness": [completeness_files.gaps, completeness_files.anchors, completeness_files.optional_amount],
    "contacts": [contact_files.contacts],
    "history": [history_files.tombstones, history_files.lifted_block],
    "imports": [import_files.imports],
    "leases": [lease_files.killed, lease_files.outlasted, lease_files.gate, lease_files.fleet, lease_files.successors],
    "models": [folder_files.file_list],
    "receipts": [receipt_files.changed_group],
    "requests": [request_files.requests],
    "secretary": [secretary_files.secretary],
    "signer": [signer_files.signer],
    "stops": [stop_files.pending, stop_files.omission, stop_files.leases],
    "terms": [term_files.term, term_files.forwarded_expiry, term_files.refused_token],
    "text-logs": [text_log_files.text_log],
    "timely": [timely_files.timely],
    "uses": [use_files.second_use, use_files.renewal, use_files.owners],
    "verdicts": [verdict_files.verdicts],
    "warnings": [warning_files.undelivered_mail, warning_files.expiring_tokens],
}


def is_prose(value):
    return (
        any(map(is_prose, value))
        if isinstance(value, list)
        else isinstance(value, str) and (" " in value or value[:1] == "/")
    )


def without_prose(value):
    """Sentences for people may be reworded and absolute paths vary, so neither is frozen."""
    if isinstance(value, dict):
        return {key: without_prose(inner) for key, inner in value.items() if not is_prose(inner)}
    return [without_prose(inner) for inner in value] if isinstance(value, list) else value


def write(path, lines):
    with path.open("x") as file:
        file.writelines(f"{line}\n" for line in lines)


def files(args, work, out):
    transcript = tour.run(args.althing, args.source, work)
    shutil.copytree(work / "saved", out)
    write(out / "surface.txt", sorted(surface.of(args.althing, args.source, transcript)))
    host = Machine(args.althing, restore(out / "host", work / "restored"))
    answers = [
        {"command": line, "exit": code, "output": without_prose(host.lines(f"{line} --now {RESUMED}", code))}
        for line, code in tour.QUESTIONS.items()
    ]
    write(out / "answers.jsonl", map(json.dumps, answers))


def local(args: argparse.Namespace, work: Path, out: Path) -> None:
    for scenario in (local_files.operator, local_files.faults, local_files.migration):
        scenario(args.althing, args.source, work, work / "saved")
    shutil.copytree(work / "saved", out / "local")


def python(args: argparse.Namespace, work: Path, out: Path) -> None:
    setup_files.unfinished_setup(args.althing, args.source, work, work / "saved")
    shutil.copytree(work / "saved", out / "python")


def scenarios(args: argparse.Namespace, work: Path, out: Path, part: str) -> None:
    for scenario in SCENARIOS[part]:
        scenario(args.althing, work, work / "saved")
    shutil.copytree(work / "saved", out / part)


def postgres(args, work, out):
    port = free_port()
    with database(port) as url:
        machine = Machine(args.althing, work, clock_at(WRITTEN) | {"ALTHING_LEDGER": url})
        machine.run("key new ada --algorithm ML-DSA-44")
        machine.run("init --name Clinic --founder ada")
        tour.decide(machine, f"authorize-model {tour.MODEL}")
        write(work / "verified.json", [json.dumps(without_prose(machine.run("verify")))])
        write(work / "port", [port])
        subprocess.run([tool("pg_dump"), "--no-owner", "--file", work / "dump.sql", url], check=True)
    shutil.copytree(work, out / "postgres")


def cluster(args, work, out):
    clock = clock_at(WRITTEN)
    node, member = Machine(args.cluster, work, clock), Machine(args.althing, work, clock)
    node.run(f"init nodes --nodes 1 --port {free_port()}")
    authorize_in_cluster(node, member, tour.MODEL)
    write(work / "verified.json", [json.dumps(without_prose(node.run("verify nodes/node1")))])
    facts = {*surface.commands(args.cluster), *surface.answers(node.transcript[1:])}
    write(work / "surface.txt", sorted(facts))
    shutil.copytree(work, out / "cluster", ignore=shutil.ignore_patterns("*.sock"))


def authorize_in_cluster(node, member, model):
    with node.background("run nodes/node1"):
        wait_for(lambda: node.attempt("status nodes/node1").returncode == 0, "the node")
        signer = "--ledger nodes/node1 --keys nodes/node1/keys --as node1"
        for statement in (f"propose authorize-model {model} --title Title", f"vote {model} approve"):
            member.run(f"{statement} {signer} --out statements.json")
            node.run("submit nodes/node1 statements.json")
            (node.home / "statements.json").unlink()
        # A node counts itself as missing until it has heard its own vote. Version 0.1.0 does not count at all.
        wait_for(lambda: json.loads(node.attempt("status nodes/node1").stdout).get("has_quorum", True), "a quorum")
        node.run("status nodes/node1")


if __name__ == "__main__":
    parts = {part.__name__: part for part in (files, local, python, postgres, cluster)}
    parts |= {part: partial(scenarios, part=part) for part in SCENARIOS}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit")
    parser.add_argument("--parts", nargs="+", choices=parts, default=list(parts), help="all by default")
    for option, meaning in [("source", "source tree"), ("althing", "program"), ("cluster", "althing-cluster")]:
        parser.add_argument(f"--{option}", type=lambda path: Path(path).absolute(), help=f"the release's {meaning}")
    arguments = parser.parse_args()
    for part in arguments.parts:
        with tempfile.TemporaryDirectory() as directory:
            parts[part](arguments, Path(directory), RELEASES / arguments.commit)
