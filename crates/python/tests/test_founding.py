"""`init_ledger` sets up a new directory exactly once, and changes no existing ledger."""

import fcntl
import os
import shutil
import signal
import subprocess
import sys

import pytest

import althing_ledger as althing

WORKER = """
import althing_ledger as althing
althing.init_ledger("althing-ledger", model="forest")
althing.audited("forest", on_failure="raise")(lambda: 1)()
"""

# Kills the worker when it starts its Nth command, which then goes on, or once that command has ended.
KILL = """
import os, signal, subprocess, sys
number, moment, run = int(sys.argv[1]), sys.argv[2], subprocess.run

def run_and_die(command, **options):
    global number
    number -= 1
    if number:
        return run(command, **options)
    if moment == "during":
        subprocess.Popen(command, pass_fds=options["pass_fds"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    else:
        run(command, **options)
    os.kill(os.getpid(), signal.SIGKILL)

subprocess.run = run_and_die
"""

predict = althing.audited("forest", on_failure="raise")(lambda: 1)


def kill_worker(command_number, moment):
    killed = subprocess.run([sys.executable, "-c", KILL + WORKER, str(command_number), moment])
    assert killed.returncode == -signal.SIGKILL


def run_workers(count):
    workers = [subprocess.Popen([sys.executable, "-c", WORKER]) for _ in range(count)]
    assert [worker.wait() for worker in workers] == [0] * count


def proposal_count(machine):
    return len(machine.run("proposal", "list")["proposals"])


@pytest.mark.parametrize("kill", [None, (1, "during"), (2, "during"), (2, "after"), (4, "during")])
def test_workers_that_start_at_once_approve_once_also_after_one_was_killed(machine, kill):
    if kill:
        kill_worker(*kill)
    run_workers(3)
    assert (proposal_count(machine), len(machine.chain())) == (1, 3)
    assert not list(machine.ledger.glob(".python*"))
    machine.run("verify")


def test_the_records_are_anchored_when_the_last_process_has_ended(machine):
    for runs in (1, 2):
        run_workers(1)
        [users] = machine.ledger.parent.glob(".local/state/althing/private-v2/*/users")
        with open(users) as lock:
            fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)  # Raises while the server is still stopping.
        report = machine.run("records", "verify")
        assert (report["records"], report["anchored"]) == (runs, runs)


@pytest.mark.parametrize("was_killed_after_the_approval", [False, True])
def test_a_revoked_model_stays_revoked(machine, was_killed_after_the_approval):
    if was_killed_after_the_approval:
        kill_worker(4, "after")
    else:
        run_workers(1)
    machine.run("stop", "forest", "--revoke", "--reason", "Too many errors")
    althing.init_ledger(machine.ledger, model="forest")
    with pytest.raises(althing.NotAllowed):
        predict()
    assert proposal_count(machine) == 2


@pytest.mark.parametrize("is_listed", [True, False], ids=["listed when founded", "listed when next used"])
def test_no_second_ledger_is_founded_for_a_stopped_model(machine, tmp_path, is_listed):
    althing.init_ledger("althing-ledger", model="forest")
    if not is_listed:
        shutil.rmtree(".local/state/althing/python-ledgers-v1")
        althing.init_ledger("althing-ledger", model="forest")
    machine.run("stop", "forest", "--reason", "Unsafe")
    for path, name in (("second", "forest"), (tmp_path / "second", "urn:model:forest")):
        with pytest.raises(althing.Unreachable, match=f"already has a ledger in {machine.ledger},.*ALTHING_STATE"):
            althing.init_ledger(path, model=name)
    assert not os.path.exists("second")

    althing.init_ledger("other", model="meadow")
    shutil.rmtree(machine.ledger)
    althing.init_ledger("second", model="forest")
    assert predict() == 1


def test_a_second_ledger_for_a_running_model_gets_a_warning_when_it_is_founded(machine, caplog):
    for name in ("first", "second", "second"):
        althing.init_ledger(name, model="forest")
    assert predict() == 1
    assert caplog.text.count("already has a ledger") == 1


def test_nothing_is_approved_in_a_ledger_that_was_founded_by_hand(machine):
    machine.run("key", "new", "owner")
    machine.run("init", "--name", "owner", "--founder", "owner")
    althing.init_ledger(machine.ledger, model="forest")
    with pytest.raises(althing.NotAllowed):
        predict()
    assert proposal_count(machine) == 0


def test_a_deleted_ledger_is_not_replaced(machine):
    run_workers(1)
    shutil.rmtree(machine.ledger)
    with pytest.raises(althing.Unreachable, match="its files are gone.*--forget"):
        althing.init_ledger(machine.ledger, model="forest")
    assert os.listdir(machine.ledger) == []


def test_a_directory_with_other_files_is_left_alone(machine):
    machine.ledger.mkdir()
    (machine.ledger / "notes.txt").touch()
    with pytest.raises(althing.Unreachable, match="althing init"):
        althing.init_ledger(machine.ledger, model="forest")
    assert os.listdir(machine.ledger) == ["notes.txt"]


def test_a_new_volume_is_set_up_once_a_mistake_is_corrected(machine):
    (machine.ledger / "lost+found").mkdir(parents=True)
    with pytest.raises(althing.Unreachable, match="Ada Lind.*a-z"):
        althing.init_ledger(machine.ledger, model="forest", member="Ada Lind")
    with pytest.raises(althing.Unreachable, match="cannot be set up"):
        althing.init_ledger(machine.ledger, model="", member="ada")
    althing.init_ledger(machine.ledger, model="forest", member="ada")
    assert predict() == 1


def test_a_colleague_can_be_admitted(machine):
    althing.init_ledger(machine.ledger, model="forest", member="ada")
    machine.run("key", "new", "bo", "--keys", "bo")
    machine.run("key", "claim", "bo", "--keys", "bo", "--out", "bo.json")
    machine.run("propose", "add-member", "bo.json", "--title", "Admit Bo", "--approve")
    listed = machine.run("members", "list")
    assert sorted(member["name"] for member in listed["nodes"]) == ["ada", "bo"]
    assert predict() == 1


def test_a_new_ledger_is_announced_once(machine, caplog):
    for _ in range(2):
        althing.init_ledger("althing-ledger", model="forest")
    assert [str(machine.ledger) in message for message in caplog.messages] == [True]


def test_the_first_person_can_be_erased(machine):
    althing.init_ledger("althing-ledger", model="forest")
    althing.audited("forest", person=lambda name: name, on_failure="raise")(lambda name: "positive")("Anna Lind")
    assert "positive" in machine.lines("records", "find")[0]["output"]

    machine.run("records", "forget", "Anna Lind")
    assert machine.lines("records", "find")[0]["erased"]
