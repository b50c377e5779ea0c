"""The files that `signer_files.py` had a release write still have their effect."""

import tour
from machine import fixtures_named

restored = fixtures_named("signer")


def test_a_key_signs_through_its_stored_program(restored):
    host = restored("signer")
    revocation = f"revoke-model {tour.MODEL}"
    assert host.run(f"propose {revocation} --title Title", 1)["error"]["code"] == "key.signer"

    tour.write_signer(host, "ada")
    tour.decide(host, revocation)
    assert host.run(tour.CHECK, 3)["reason"] == "revoked"
