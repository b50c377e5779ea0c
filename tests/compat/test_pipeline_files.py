"""A pipeline's token and its request, as a release stored them, still have their effect."""

import hashlib
from pathlib import Path

import tour
from machine import WRITTEN, Machine, Server, clock_at, fixtures_named, save
from test_anchor_files import found_without_grants

OPTIONS = "--sign-as ada --access tokens"
EVALUATION = b"0.97"
CITED_URL = "https://ci.example/eval.txt"


def pipeline(program: Path, work: Path, saved: Path) -> None:
    """A token that may propose one model has asked for it, and nobody has voted."""
    host = tour.found_alone(program, work / "signer")
    token = host.run(f"token create nightly --propose {tour.RELEASED_MODEL} --member ada")["secret"]
    with host.serve(OPTIONS) as server:
        server.token = token
        tour.request_release(server, tour.RELEASED_MODEL)
    (host.home / "token").write_text(token)
    save(saved, signer=host)


def job_of(host: Machine, server: Server) -> Machine:
    env = {"ALTHING_URL": server.url, "ALTHING_TOKEN": (host.home / "token").read_text()}
    return Machine(host.program, host.home, host.env | env)


def retirement(program: Path, work: Path, saved: Path) -> None:
    """Versions 1 and 2 are allowed. A job has asked for version 3 with `--keep` of version 2, and nobody has voted."""
    host = Machine(program, work / "signer", clock_at(WRITTEN))
    host.run("key new ada --algorithm ML-DSA-44")
    host.run("init --name Clinic --founder ada")
    for number in (1, 2):
        tour.decide(host, f"authorize-model {tour.RELEASED_MODEL} --artifact {tour.version(number)}")

    token = host.run(f"token create nightly --propose {tour.RELEASED_MODEL} --member ada")["secret"]
    (host.home / "token").write_text(token)
    with host.serve(OPTIONS) as server:
        assert tour.release_version(job_of(host, server), 3, keep=[2])["outcome"] == "waiting"
    save(saved, signer=host)


def citation(program: Path, work: Path, saved: Path) -> None:
    """An open proposal cites an evaluation."""
    host = found_without_grants(program, work / "citing")
    (host.home / "eval.txt").write_bytes(EVALUATION)
    host.run(f"propose authorize-model {tour.RELEASED_MODEL} --title Title --cite eval.txt={CITED_URL}")
    save(saved, citing=host)


def allowed_versions(host: Machine) -> list[int]:
    check = f"check {tour.RELEASED_MODEL} --kind model --artifact"
    return [number for number in (1, 2, 3, 4) if host.attempt(f"{check} {tour.version(number)}").returncode == 0]


restored = fixtures_named("pipelines")
restored_with_retirement = fixtures_named("retirements")
restored_with_citation = fixtures_named("citations")


def test_a_token_proposes_only_its_subjects_and_learns_the_outcome_of_its_earlier_request(restored):
    host = restored("signer")
    vote = host.run(f"vote {tour.RELEASED_MODEL} approve")["proposal_id"]
    with host.serve(OPTIONS) as server:
        server.token = (host.home / "token").read_text()
        answer = tour.request_release(server, tour.RELEASED_MODEL)
        tour.request_release(server, tour.MODEL, status=403)
    assert (answer["proposal_id"], answer["outcome"]) == (vote, "approved")


def test_a_vote_names_the_token_that_asked(restored):
    host = restored("signer")
    vote = host.run(f"proposal show {tour.RELEASED_MODEL}")
    assert vote["parameters"]["token_name"] == "nightly"
    with host.serve() as server:
        assert "nightly" in server.ask(f"/proposals/{vote['proposal_id']}")


def test_a_waiting_release_retires_only_the_version_that_it_did_not_keep(restored_with_retirement):
    host = restored_with_retirement("signer")
    assert allowed_versions(host) == [1, 2]
    vote = host.run(f"vote {tour.RELEASED_MODEL} approve")["proposal_id"]
    assert allowed_versions(host) == [2, 3]

    with host.serve(OPTIONS) as server:
        job = job_of(host, server)
        rerun = tour.release_version(job, 3, keep=[2])
        assert (rerun["proposal_id"], rerun["outcome"]) == (vote, "approved")
        host.run(f"vote {tour.release_version(job, 4, keep=[3])['proposal_id']} approve")
    assert allowed_versions(host) == [3, 4]


def test_a_votes_page_links_to_what_it_cites(restored_with_citation):
    host = restored_with_citation("citing")
    vote = host.run(f"proposal show {tour.RELEASED_MODEL}")["proposal_id"]
    with host.serve() as server:
        page = server.ask(f"/proposals/{vote}")
    assert f'href="{CITED_URL}"' in page
    assert hashlib.sha256(EVALUATION).hexdigest() in page
