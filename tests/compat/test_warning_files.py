"""The files that `warning_files.py` had a release write still have their effect."""

from machine import fixtures_named, wait_for
from warning_files import REACHED, UNREACHED, mailing

restored = fixtures_named("warnings")


def test_undelivered_mail_is_reported_and_sent_only_to_the_address_that_lacks_it(restored):
    host = restored("mailer")
    assert [failure["address"] for failure in host.run("status")["mail_failures"]] == [UNREACHED]

    with host.serve(mailing(host)):
        wait_for(lambda: not host.run("status")["mail_failures"], "the delivery")
    assert (host.home / "mailbox" / UNREACHED).exists()
    assert not (host.home / "mailbox" / REACHED).exists()


def test_only_an_expiring_token_that_was_in_use_gets_a_warning(restored):
    assert [token["name"] for token in restored("issuer").run("token list")["expiring_tokens"]] == ["busy"]
