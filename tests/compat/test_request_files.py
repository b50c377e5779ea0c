"""The files that `request_files.py` had a release write still have their effect."""

import pytest
from machine import Server, fixtures_named
from request_files import OPTIONS, form, sign_the_draft

restored = fixtures_named("requests")


@pytest.mark.parametrize(("correction", "expected"), [(None, "Triage"), ("Sepsis", "Sepsis")])
def test_a_request_can_be_corrected_through_its_link_and_signed(restored, correction, expected):
    host = restored("desk")
    check = f"check urn:model:{expected} --kind model"
    host.run(check, 3)
    with host.serve(OPTIONS) as chair:
        if correction:
            Server(chair.url, []).post_form((host.home / "link").read_text(), form(correction), status=303)
        chair.token = (host.home / "token").read_text()
        sign_the_draft(chair)
    host.run(check)


def test_a_use_that_was_switched_off_needs_no_attention(restored):
    status = restored("desk").run("status")
    assert [stop["use"]["subject"] for stop in status["not_switched_off"]] == ["urn:model:Menu"]
