"""Writes the fixtures of a release and adds to the surface, using that release's programs. Never overwrites.

Archives are kept for good, so name only the parts whose stored form has changed since the previous release.
"""

import argparse
import json
import shutil
import subprocess
import tempfile
from functools import partial
from pathlib import Path

import releases
import surface
import test_anchor_files
import test_assessment_files
import test_attention_files
import test_audit_files
import test_backup_files
import test_board_files
import test_client_files
import test_completeness_files
import test_contact_files
import test_encoding_files
import test_exchange_files
import test_folder_files
import test_history_files
import test_import_files
import test_installation_files
import test_lease_files
import test_local_files
import test_marker_files
import test_offer_files
import test_outage_files
import test_pipeline_files
import test_privacy_files
import test_process_files
import test_receipt_files
import test_request_files
import test_revocation_files
import test_secretary_files
import test_setup_files
import test_signer_files
import test_sponsor_files
import test_stop_files
import test_summary_files
import test_term_files
import test_text_log_files
import test_timely_files
import test_use_files
import test_verdict_files
import test_version_files
import test_warning_files
import tour
from machine import RESUMED, WRITTEN, Machine, clock_at
from support.ports import free_port
from support.postgres import database, tool
from support.waiting import wait_until

# The part that fills the directories `replica`, `candidate` and `successor`.
REPLICATION = "replication"

# The parts that need only the program, by the directory that they fill.
SCENARIOS = {
    "abstentions": [test_request_files.abstentions],
    "assessments": [
        test_assessment_files.late_calls,
        test_assessment_files.shared_use,
        test_assessment_files.lost_record,
    ],
    "attention": [
        test_attention_files.failing_webhook,
        test_attention_files.stopped_server,
        test_attention_files.unretired_original,
    ],
    "audits": [test_audit_files.overrun, test_audit_files.interrupted_export, test_audit_files.imported_call],
    "backups": [test_backup_files.archive, test_backup_files.unfinished_restore, test_backup_files.caches],
    "board": [test_board_files.board, test_board_files.notifications],
    "citations": [test_pipeline_files.citation],
    "clocks": [test_term_files.term],
    "cluster-term": [test_stop_files.cluster_term],
    "completeness": [
        test_completeness_files.gaps,
        test_completeness_files.anchors,
        test_completeness_files.optional_amount,
    ],
    "contacts": [test_contact_files.contacts],
    "encodings": [test_encoding_files.followed_logs],
    "exchanges": [test_exchange_files.last_exchanges, test_exchange_files.outdated_client],
    "history": [test_history_files.tombstones, test_history_files.lifted_block],
    "imports": [test_import_files.imports],
    "in-use": [test_use_files.rejected_imports],
    "installations": [test_installation_files.returning, test_installation_files.reinstalled],
    "kept-anchors": [test_anchor_files.kept_anchor],
    "leases": [
        test_lease_files.killed,
        test_lease_files.outlasted,
        test_lease_files.gate,
        test_lease_files.fleet,
        test_lease_files.successors,
    ],
    "markers": [test_marker_files.interrupted_import, test_marker_files.recorded_stop],
    "models": [test_folder_files.file_list],
    "named-logs": [test_anchor_files.named_logs],
    "offers": [test_offer_files.open_revocation],
    "outages": [
        test_outage_files.replaced_version,
        test_outage_files.revoked_token,
        test_outage_files.expired_certificate,
    ],
    "pipelines": [test_pipeline_files.pipeline],
    "privacy": [test_privacy_files.private_rows],
    "processes": [test_process_files.waiting_wrapper, test_process_files.poller],
    "receipts": [test_receipt_files.changed_group],
    "requests": [test_request_files.requests],
    "retirements": [test_pipeline_files.retirement],
    "revocations": [test_revocation_files.pending_votes, test_revocation_files.after_a_release],
    "secretary": [test_secretary_files.secretary],
    "signer": [test_signer_files.signer],
    "sponsors": [test_sponsor_files.sponsor],
    "stops": [test_stop_files.pending, test_stop_files.omission, test_stop_files.leases],
    "summaries": [
        test_summary_files.finished_restore,
        test_summary_files.resumed_anchor,
        test_summary_files.pruned_switch_off,
        test_summary_files.merged_leases,
        test_summary_files.withheld_leases,
    ],
    "terms": [test_term_files.term, test_term_files.forwarded_expiry, test_term_files.refused_token],
    "text-logs": [test_text_log_files.text_log],
    "timely": [test_timely_files.timely],
    "uses": [test_use_files.second_use, test_use_files.renewal, test_use_files.owners],
    "verdicts": [test_verdict_files.verdicts],
    "versions": [
        test_version_files.wrapped_canary,
        test_version_files.called_canary,
        test_version_files.refused_version,
    ],
    "warnings": [test_warning_files.undelivered_mail, test_warning_files.expiring_tokens],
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
    """Writes what every release has: the installation `host` and the answers about it. Returns the surface."""
    transcript = tour.run(args.althing, args.source, work)
    # The tour's other machines belong to this host's group, so they can't be written by a run of their own.
    if REPLICATION in args.parts:
        shutil.copytree(work / "saved", out)
    else:
        shutil.copytree(work / "saved/host", out / "host")

    host = Machine(args.althing, releases.make_private(shutil.copytree(out / "host", work / "restored")))
    answers = [
        {"command": line, "exit": code, "output": without_prose(host.lines(f"{line} --now {RESUMED}", code))}
        for line, code in tour.QUESTIONS.items()
    ]
    write(out / "answers.jsonl", map(json.dumps, answers))
    return {surface.PROGRAM: surface.of(args.althing, args.source, transcript)}


def local(args: argparse.Namespace, work: Path, out: Path) -> None:
    for scenario in (test_local_files.operator, test_local_files.faults, test_local_files.migration):
        scenario(args.althing, args.source, work, work / "saved")
    shutil.copytree(work / "saved", out / "local")


def python(args: argparse.Namespace, work: Path, out: Path) -> None:
    test_setup_files.unfinished_setup(args.althing, args.source, work, work / "saved")
    shutil.copytree(work / "saved", out / "python")


def clients(args: argparse.Namespace, work: Path, out: Path) -> None:
    for scenario in (test_client_files.killed_call, test_client_files.built_in_server):
        scenario(args.althing, args.source, work, work / "saved")
    shutil.copytree(work / "saved", out / "clients")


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
        meet_a_second_server(machine)
        write(work / "verified.json", [json.dumps(without_prose(machine.run("verify")))])
        dump(url, port, work)
    shutil.copytree(work, out / "postgres")


def moves(args: argparse.Namespace, work: Path, out: Path) -> None:
    """A host has moved into PostgreSQL, and has then closed the database with a final backup."""
    host = tour.found_alone(args.althing, work)
    test_lease_files.enrol(host)
    host.run("backup in.tar.gz --final")

    port = free_port()
    with database(port) as url:
        host.run(f"restore in.tar.gz --moved --ledger {url}")
        host.run(f"backup out.tar.gz --final --ledger {url}")
        dump(url, port, work)
    shutil.copytree(work, out / "moves", ignore=shutil.ignore_patterns("in.tar.gz", "*.sock"))


def dump(url: str, port: int, work: Path) -> None:
    write(work / "port", [port])
    subprocess.run([tool("pg_dump"), "--no-owner", "--file", work / "dump.sql", url], check=True)


def meet_a_second_server(machine: Machine) -> None:
    """Serves until the machine has found another server of its database at its public address."""
    with tempfile.TemporaryDirectory() as directory:
        other = test_installation_files.with_the_keys_of(machine, Path(directory))
        with (
            other.serve("--access tokens", free_port()) as active,
            machine.serve(f"--access tokens --url {active.url}"),
        ):
            wait_until(lambda: "second_server" in test_attention_files.attention(machine), "the warning")


def cluster(args, work, out):
    clock = clock_at(WRITTEN)
    node, member = Machine(args.cluster, work, clock), Machine(args.althing, work, clock)
    node.run(f"init nodes --nodes 1 --port {free_port()}")
    authorize_in_cluster(node, member, tour.MODEL)
    write(work / "verified.json", [json.dumps(without_prose(node.run("verify nodes/node1")))])
    shutil.copytree(work, out / "cluster", ignore=shutil.ignore_patterns("*.sock"))
    return {surface.CLUSTER: {*surface.commands(args.cluster), *surface.answers(node.transcript[1:])}}


def authorize_in_cluster(node, member, model):
    with node.background("run nodes/node1"):
        wait_until(lambda: node.attempt("status nodes/node1").returncode == 0, "the node")
        signer = "--ledger nodes/node1 --keys nodes/node1/keys --as node1"
        for statement in (f"propose authorize-model {model} --title Title", f"vote {model} approve"):
            member.run(f"{statement} {signer} --out statements.json")
            node.run("submit nodes/node1 statements.json")
            (node.home / "statements.json").unlink()
        # A node counts itself as missing until it has heard its own vote.
        wait_until(lambda: json.loads(node.attempt("status nodes/node1").stdout).get("has_quorum"), "a quorum")
        node.run("status nodes/node1")


if __name__ == "__main__":
    parts = {part.__name__: part for part in (local, python, clients, postgres, moves, cluster)}
    parts |= {part: partial(scenarios, part=part) for part in SCENARIOS}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit")
    parser.add_argument(
        "--parts",
        nargs="+",
        choices=[REPLICATION, *parts],
        default=[],
        help="what to freeze besides the installation `host`, its answers and the surface",
    )
    for option, meaning in [("source", "source tree"), ("althing", "program"), ("cluster", "althing-cluster")]:
        parser.add_argument(f"--{option}", type=lambda path: Path(path).absolute(), help=f"the release's {meaning}")
    arguments = parser.parse_args()
    surfaces = {}
    for freeze in [files, *(parts[part] for part in arguments.parts if part != REPLICATION)]:
        with tempfile.TemporaryDirectory() as directory:
            surfaces |= freeze(arguments, Path(directory), releases.DIRECTORY / arguments.commit) or {}
    # This comes last, so that a part that fails leaves nothing outside the release's own directory.
    for file, facts in surfaces.items():
        surface.add(file, facts)
