"""Today's pages derive the same voting key from a passkey that a release registered."""

import shutil

from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from machine import fixtures_named
from playwright.sync_api import expect, sync_playwright
from support.waiting import TIMEOUT_SECONDS
from test_board_files import Passkey, b64, serve_founders

restored = fixtures_named("board")

# Chromium's virtual authenticator can't import a PRF secret, so this computes the PRF as `Passkey` does.
WITH_PRF = """
const get = navigator.credentials.get.bind(navigator.credentials);
navigator.credentials.get = async (options) => {
  const secret = new TextEncoder().encode("SECRET");
  const key = await crypto.subtle.importKey("raw", secret, { name: "HMAC", hash: "SHA-256" }, false, ["sign"]);
  const first = await crypto.subtle.sign("HMAC", key, options.publicKey.extensions.prf.eval.first);
  const credential = await get(options);
  credential.getClientExtensionResults = () => ({ prf: { results: { first } } });
  return credential;
};
"""


def add_passkey(page, passkey):
    page.add_init_script(WITH_PRF.replace("SECRET", passkey.prf_secret.decode()))
    session = page.context.new_cdp_session(page)
    session.send("WebAuthn.enable")
    abilities = {"hasResidentKey": True, "hasUserVerification": True, "isUserVerified": True}
    options = {"protocol": "ctap2", "transport": "internal", **abilities}
    device = session.send("WebAuthn.addVirtualAuthenticator", {"options": options})
    credential = {
        "credentialId": b64(passkey.id),
        "isResidentCredential": True,
        "rpId": "localhost",
        "privateKey": b64(passkey.key.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())),
        "userHandle": b64(b"althing/2" + bytes(32)),
        "signCount": 0,
    }
    session.send("WebAuthn.addCredential", {**device, "credential": credential})


def test_a_released_passkey_logs_in(restored):
    with serve_founders(restored("handed-over")) as server, sync_playwright() as playwright:
        page = playwright.chromium.launch(executable_path=shutil.which("chromium")).new_page()
        page.set_default_timeout(TIMEOUT_SECONDS * 1000)
        add_passkey(page, Passkey("ada"))
        page.goto(server.url.replace("127.0.0.1", "localhost") + "/login")
        page.click("#login-passkey")
        expect(page.locator(".reader")).to_contain_text("ada", timeout=TIMEOUT_SECONDS * 1000)
