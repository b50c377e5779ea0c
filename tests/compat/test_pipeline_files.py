"""A pipeline's token and its request, as a release stored them, still have their effect."""

from pathlib import Path

import tour
from machine import fixtures_named, save

OPTIONS = "--sign-as ada --access tokens"


def pipeline(program: Path, work: Path, saved: Path) -> None:
    """A token that may propose one model has asked for it, and nobody has voted."""
    host = tour.found_alone(program, work / "signer")
    token = host.run(f"token create nightly --propose {tour.RELEASED_MODEL} --member ada")["secret"]
    with host.serve(OPTIONS) as server:
        server.token = token
        tour.request_release(server, tour.RELEASED_MODEL)
    (host.home / "token").write_text(token)
    save(saved, signer=host)


restored = fixtures_named("pipelines")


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
