"""A service of several processes, whose Althing server is killed in the middle."""

import json
import os
import signal
import socket
import stat
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.client import HTTPConnection, HTTPException
from unittest.mock import Mock
from wsgiref.simple_server import WSGIRequestHandler, WSGIServer

import pytest
from conftest import MODEL
from support.waiting import wait_until

import althing_ledger as althing
from althing_ledger import _spool


@althing.audited(MODEL, request=lambda case: case, version="4.0", environment="prod")
def predict(case):
    return {"case": case, "risk": 0.93}


class Quiet(WSGIRequestHandler):
    def log_message(self, *_):
        pass


def service(environ, start_response):
    start_response("200 OK", [])
    return [json.dumps(predict(environ["PATH_INFO"])).encode()]


def start_worker(listener):
    """Forks a process that answers, as gunicorn does."""
    if worker := os.fork():
        return worker
    server = WSGIServer(listener.getsockname(), Quiet, bind_and_activate=False)
    server.socket, server.server_name, server.server_port = listener, "localhost", 0
    server.setup_environ()
    server.set_app(service)
    server.serve_forever()


def test_every_answer_that_a_client_got_is_recorded(ledger):
    predict("before the fork")
    listener = socket.create_server(("127.0.0.1", 0), backlog=64)
    workers = [start_worker(listener) for _ in range(4)]
    end = time.monotonic() + 6

    def ask_on(client):
        answered, number = [], 0
        while time.monotonic() < end or (len(answered) < 64 and time.monotonic() < end + 120):
            case, number = f"/{client}/{number}", number + 1
            connection = HTTPConnection(*listener.getsockname(), timeout=10)
            try:
                connection.request("GET", case)
                if connection.getresponse().read():
                    answered.append(case)
            except (OSError, HTTPException):
                pass  # This worker was killed.
            connection.close()
        return answered

    with ThreadPoolExecutor(8) as clients:
        answers = [clients.submit(ask_on, client) for client in range(8)]
        for _ in range(3):
            time.sleep(1)
            ledger.kill()
            time.sleep(0.5)
            ledger.start()
        os.kill(workers[0], signal.SIGKILL)
    for worker in workers[1:]:
        os.kill(worker, signal.SIGKILL)
    for worker in workers:
        os.waitpid(worker, 0)
    listener.close()

    assert althing.deliver() == 0

    answered = {case for answer in answers for case in answer.result()}
    recorded = Counter((it["request"], it["happened_at"]) for it in ledger.records() if it["kind"] == "prediction")
    assert len(answered) > 500
    assert answered <= {request for request, _ in recorded}
    doubled = [request for (request, _), count in recorded.items() if count > 1]
    print(f"{len(answered)} answers, all recorded, {len(doubled)} of them twice: {doubled}")


def test_two_processes_deliver_everything_although_one_is_killed(ledger, tmp_path, monkeypatch):
    cases = [f"kept {number}" for number in range(300)]
    with monkeypatch.context() as outage:
        outage.setattr(_spool, "ask", Mock(side_effect=althing.Unreachable))
        outage.setattr("althing_ledger._retry.deliver_later", lambda *_: None)
        for case in cases:
            predict(case)

    deliverers = []
    for _ in range(2):
        if not (process := os.fork()):
            althing.deliver()
            if not deliverers:
                signal.pause()  # The first must still be alive for the kill.
            os._exit(0)
        deliverers.append(process)
    # Polls often, so that the kill comes in the middle of the delivery.
    wait_until(lambda: len(list(tmp_path.glob("spool/*/waiting/[0-9]*"))) != len(cases), "a delivery", interval=0.01)
    os.kill(deliverers[0], signal.SIGKILL)
    assert [os.waitpid(process, 0)[1] for process in deliverers] == [signal.SIGKILL, 0]
    recorded = [it["request"] for it in ledger.records() if it.get("request") in cases]
    assert list(dict.fromkeys(recorded)) == cases
    assert len(recorded) <= len(cases) + 1


def test_a_reserved_record_is_delivered_only_if_its_process_ends(ledger, monkeypatch):
    sent = []
    monkeypatch.setattr(_spool, "send", lambda _, line: sent.append(line))
    reservation = _spool.Reservation("/target", "cancelled")
    if not (child := os.fork()):
        _held = _spool.Reservation("/target", "left behind")
        os._exit(0)
    os.waitpid(child, 0)
    assert (althing.deliver(), sent) == (1, ["left behind"])
    reservation.cancel()
    assert (althing.deliver(), sent) == (0, ["left behind"])


def test_an_interrupt_while_the_spool_is_synced_leaves_no_descriptor_open(ledger, monkeypatch):
    synced = []

    def interrupt(descriptor):
        if stat.S_ISDIR(os.fstat(descriptor).st_mode):
            synced.append((descriptor, os.fstat(descriptor)))
            raise KeyboardInterrupt

    monkeypatch.setattr(os, "fsync", interrupt)
    with pytest.raises(KeyboardInterrupt):
        _spool.keep("/v1/records/event", "{}", "waiting")

    # Another thread may have been given the same number since.
    [(descriptor, directory)] = synced
    with suppress(OSError):
        assert not os.path.samestat(os.fstat(descriptor), directory)
