"""Batch jobs and containers: worker processes, missing keys, long pauses and full disks."""

import json
import os
import pickle
import resource
import shutil
import subprocess
import sys
from contextlib import suppress
from functools import partial
from glob import glob
from hashlib import sha256
from pathlib import Path
from types import SimpleNamespace

import pytest
from conftest import MODEL, Ledger
from support.waiting import wait_until

import althing_ledger as althing
from althing_ledger import _server, _spool

# It prints what became of each call. A call that runs leaves a file, whatever the package says of it.
JOB = """
import json, multiprocessing, sys
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
import althing_ledger as althing

@althing.audited("forest", request=lambda case: case)
def predict(case):
    Path(f"ran-{case}").touch()

def attempt(case):
    try:
        predict(case)
    except althing.NotAllowed:
        return "refused"
    return "ran"

def run(pool, cases):
    if pool == "joblib":
        from joblib import Parallel, delayed
        return Parallel(n_jobs=2)(delayed(attempt)(case) for case in cases)
    with ProcessPoolExecutor(2, multiprocessing.get_context(pool)) as executor:
        return list(executor.map(attempt, cases))

if __name__ == "__main__":
    pool, *cases = sys.argv[1:]
    althing.init_ledger("althing-ledger", model="forest")
    print(json.dumps(dict(zip(cases, run(pool, cases)))))
"""

CALL = 'import althing_ledger as althing\nalthing.audited("forest", on_failure="raise")(lambda: 1)()\n'
SET_UP_AND_CALL = 'import althing_ledger as althing\nalthing.init_ledger("althing-ledger", model="forest")\n' + CALL


@pytest.fixture(autouse=True)
def no_server(monkeypatch):
    """A worker that loses the ledger must not reach a developer's own server."""
    monkeypatch.setenv("ALTHING_URL", "http://127.0.0.1:0")


def python(*arguments, **variables):
    return subprocess.run([sys.executable, *arguments], env=os.environ | variables, capture_output=True, text=True)


def run_job(pool, cases):
    Path("job.py").write_text(JOB)
    done = python("job.py", pool, *cases)
    assert done.returncode == 0, done.stderr
    # On a busy machine, even a small result can be slow enough for this advice.
    warnings = [line for line in done.stderr.splitlines(True) if not line.startswith("Recording a call of")]
    return json.loads(done.stdout), "".join(warnings)


def travel(monkeypatch, days):
    """Moves the clock of the processes that start from now on."""
    [library] = glob("/usr/lib/*/faketime/libfaketimeMT.so.1") or pytest.skip("needs faketime")
    monkeypatch.setenv("LD_PRELOAD", library)
    monkeypatch.setenv("FAKETIME", f"{days:+}d")
    monkeypatch.setenv("DONT_FAKE_MONOTONIC", "1")

    # With these settings, faketime makes Python's own `sleep` fail.
    site = Path("site").resolve()
    if not site.exists():
        site.mkdir()
        (site / "sitecustomize.py").write_text(
            "import select, time\ntime.sleep = lambda s: select.select([], [], [], s)"
        )
        monkeypatch.setenv("PYTHONPATH", str(site), prepend=os.pathsep)


def account(machine):
    return json.loads(machine.attempt("status", "--json").stdout)["completeness"]


def revoke(machine):
    machine.run("stop", "forest", "--revoke", "--reason", "Too many errors")


def recorded(machine):
    return sorted(record["request"] for record in machine.lines("records", "find") if record["kind"] == "prediction")


def ran():
    return sorted(name.removeprefix("ran-") for name in glob("ran-*"))


@pytest.mark.parametrize("pool", ["joblib", "spawn", "forkserver"])
def test_workers_record_in_the_jobs_ledger_and_obey_a_revocation(machine, pool):
    assert run_job(pool, "abc")[0] == dict.fromkeys("abc", "ran")
    revoke(machine)
    assert run_job(pool, "def")[0] == dict.fromkeys("def", "refused")
    assert ran() == recorded(machine) == list("abc")
    assert not glob(".local/state/althing/spool/*/*/*")


def test_every_call_of_a_year_is_recorded_or_refused(machine, monkeypatch):
    """ALTHING_NIGHTS=365 leaves out no night."""
    nights = int(os.environ.get("ALTHING_NIGHTS", "6"))
    outcomes = {}
    for night in range(nights):
        travel(monkeypatch, night * 364 // (nights - 1))
        if night == nights // 2:
            revoke(machine)
        results, warnings = run_job("joblib", [f"{night}-{row}" for row in range(8)])
        assert set(results.values()) == {"ran" if night < nights // 2 else "refused"}
        assert night == 0 or warnings == ""
        outcomes |= results

    assert ran() == recorded(machine) == sorted(case for case, outcome in outcomes.items() if outcome == "ran")
    verified = machine.run("records", "verify")
    assert (verified["anchored"], verified["recalled"]) == (verified["records"], 0)


def test_a_child_inherits_the_directory_only_while_it_is_chosen_and_unless_it_has_its_own_url(machine):
    althing.init_ledger("althing-ledger", model="forest")
    assert "ALTHING_LEDGER" not in os.environ
    assert python("-c", CALL).returncode == 0
    assert "ALTHING_URL" in python("-c", CALL, ALTHING_URL="http://localhost:0").stderr
    althing.use_ledger(None)
    assert "ALTHING_URL" in python("-c", CALL).stderr
    assert len(machine.chain()) == 1


def test_a_child_that_has_to_start_the_server_keeps_the_option_erasable(machine):
    set_up = SET_UP_AND_CALL.replace('model="forest"', 'model="forest", erasable=True')
    choice = python("-c", set_up + "import os; print(os.environ['ALTHING_PYTHON_LEDGER'])").stdout
    (machine.ledger / "records/settings.json").unlink()
    assert python("-c", CALL, ALTHING_PYTHON_LEDGER=choice).returncode == 0
    assert json.loads((machine.ledger / "records/settings.json").read_text())["content"]["erasable"]


@pytest.mark.parametrize("pool", ["joblib", "forkserver"])
def test_workers_that_started_before_the_choice_get_a_warning(machine, pool):
    Path("job.py").write_text(
        JOB.replace("    althing.init_ledger", "    run(pool, ['early'])\n    althing.init_ledger")
    )
    assert "Worker processes have already started" in python("job.py", pool).stderr


def test_a_new_ledger_does_not_get_the_records_of_an_earlier_one_at_its_path(machine, caplog):
    waiting = _server.ledger_state("spool", machine.ledger) / "waiting"
    waiting.mkdir(parents=True)
    (waiting / "1-earlier").write_text('/v1/records/prediction?subject=forest\n{"output": 1}')
    althing.init_ledger("althing-ledger", model="forest")
    assert althing.deliver() == 0
    assert recorded(machine) == []
    assert account(machine) is None
    [kept] = Path.cwd().glob(".local/state/althing/spool/*/waiting/1-earlier")
    assert str(kept.parents[1]) in caplog.text


def test_a_container_is_told_where_its_key_is_and_what_is_missing(machine):
    keys = Path(".local/share/althing/keys").resolve()
    assert str(keys) in python("-c", SET_UP_AND_CALL).stderr
    shutil.move(keys, "volume")
    shutil.rmtree(".local")

    error = python("-c", SET_UP_AND_CALL).stderr.splitlines()[-1]
    assert f"key is missing from {keys}" in error and "ALTHING_KEYS" in error
    assert python("-c", SET_UP_AND_CALL, ALTHING_KEYS="volume").stderr == ""
    assert account(machine)["anchored"] == 2


def test_a_job_that_is_denied_confirms_the_stop_without_a_false_alarm(machine):
    python("-c", SET_UP_AND_CALL)
    machine.run("stop", "forest", "--reason", "Unsafe")
    errors = python("-c", SET_UP_AND_CALL).stderr
    assert "NotAllowed" in errors and "No anchor" not in errors
    [stop] = machine.run("status", "--offline")["confirmations"]
    assert [member["outcome"] for member in stop["members"]] == ["stopped"]


def test_a_quarterly_job_warns_once_of_unanchored_records_and_its_advice_works(machine, monkeypatch):
    assert "No anchor" not in python("-c", SET_UP_AND_CALL).stderr
    travel(monkeypatch, 92)
    _, warnings = run_job("spawn", "abc")
    [warning] = [line for line in warnings.splitlines() if line.startswith("No anchor")]
    assert "3 records" in warning and "clock" in warning

    for command in warning.split("`")[1::2]:
        subprocess.run(command, shell=True, check=True, stdin=subprocess.DEVNULL)
    assert (account(machine)["anchored"], account(machine)["not_anchored"]) == (4, 0)


@pytest.mark.skipif(sys.platform != "linux", reason="limits another process")
def test_a_record_that_does_not_fit_on_the_ledgers_disk_is_raised_counted_and_delivered(tmp_path, monkeypatch, request):
    ledger = Ledger(tmp_path)
    monkeypatch.setenv("ALTHING_URL", f"http://{ledger.address}")
    monkeypatch.setenv("ALTHING_STATE", str(tmp_path / "state"))
    # Python ignores SIGXFSZ. A server that inherits that gets an error for a write past its limit, as on a full disk.
    with monkeypatch.context() as patch:
        patch.setattr(subprocess, "Popen", partial(subprocess.Popen, restore_signals=False))
        ledger.start()
    request.addfinalizer(ledger.kill)
    resource.prlimit(ledger.server.pid, resource.RLIMIT_FSIZE, (300_000, resource.RLIM_INFINITY))

    audited = althing.audited(MODEL, request=lambda: "large", on_failure="raise", version="4.0", environment="prod")
    with pytest.raises(althing.NotRecorded, match="status 50.*the record waits") as caught:
        audited(lambda: "x" * 400_000)()
    assert len(caught.value.result) == 400_000
    assert ledger.cli.run("status", "--as", "clinic")["completeness"]["waiting"] == 1

    resource.prlimit(ledger.server.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
    wait_until(lambda: althing.deliver() == 0)
    assert len(ledger.records("--request", "large")) == 1


@pytest.mark.parametrize("on_failure", ["raise", "wait"])
def test_a_record_that_cannot_be_spooled_either_is_reported_as_lost(machine, monkeypatch, on_failure):
    althing.init_ledger("althing-ledger", model="forest")
    Path(".local/state/althing/spool").touch()
    monkeypatch.setattr(_spool, "ask", lambda *_: (_ for _ in ()).throw(althing.Unreachable("down")))
    with pytest.raises(althing.NotRecorded, match="down; the record is lost") as caught:
        althing.audited("forest", on_failure=on_failure)(lambda: 0.93)()

    # That is how a worker's exception reaches its parent.
    copy = pickle.loads(pickle.dumps(caught.value))
    assert (str(copy), copy.result) == (str(caught.value), 0.93)


@pytest.mark.parametrize(
    ("target", "size_mib", "free_mib", "is_kept"),
    [
        ("/v1/records/prediction", 100, 6, True),
        ("/v1/records/prediction", 100, 5, False),
        ("/v1/records/prediction", 10_000, 17, True),
        ("/v1/records/prediction", 10_000, 16, False),
        ("/v1/records/prediction", 0, 0, True),
        ("/v1/leases", 100, 1, True),
    ],
)
def test_only_a_stops_evidence_is_spooled_into_the_reserve(machine, monkeypatch, target, size_mib, free_mib, is_kept):
    disk = SimpleNamespace(f_frsize=1 << 20, f_blocks=size_mib, f_bavail=free_mib)
    monkeypatch.setattr(os, "statvfs", lambda _: disk)
    with suppress(OSError):
        _spool.keep(target, "{}", "waiting")
    assert _spool.has_files("waiting") == is_kept


@pytest.mark.parametrize("length", [10, 600_000])
def test_an_auditor_finds_a_call_by_the_hash_of_its_arguments(machine, length):
    althing.init_ledger("althing-ledger", model="forest")
    predict = althing.audited("forest", request=lambda text: text[0], on_failure="raise")(lambda text: 1)
    predict("a" * length)
    predict("b" * length)
    input_hash = sha256(json.dumps({"text": "b" * length}).encode()).hexdigest()
    assert [record["request"] for record in machine.lines("records", "find", "--hash", input_hash)] == ["b"]
