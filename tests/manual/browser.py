"""Does what a member's browser does at a running server, for the stories in tests/screens.

    browser MEMBER accept LINK               accepts an invitation, and prints the key's fingerprint
    browser MEMBER subscribe URL ADDRESS     asks the server at URL for mail
    browser MEMBER open URL                  prints the text of a page

The member logs in with the voting key in MEMBER/keys. A passkey derives such a key, and then logs in the same way.
"""

import argparse
import base64
import hashlib
import json
import re
import urllib.request
from pathlib import Path
from urllib.parse import urlencode, urljoin

from cryptography.hazmat.primitives.serialization import load_pem_private_key
from page_text import page_text

TIMEOUT_SECONDS = 60


def canonical(value):
    return json.dumps(value, sort_keys=True, separators=(",", ":"))


class Browser:
    def __init__(self, member):
        self.key = load_pem_private_key(Path(member, "keys", f"{member}.pem").read_bytes(), password=None)
        public_key = base64.b64encode(self.key.public_key().public_bytes_raw()).decode()
        self.public_key = {"algorithm": "ML-DSA-65", "public_key": public_key}
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        # A cookie jar would judge the cookie's expiry by the real clock, and not by the story's.
        self.cookie = ""

    def request(self, url, headers, body=None):
        headers = headers | {"Cookie": self.cookie, "Sec-Fetch-Site": "same-origin"}
        with self.opener.open(urllib.request.Request(url, body, headers), timeout=TIMEOUT_SECONDS) as response:
            self.cookie = response.headers.get("Set-Cookie", self.cookie).partition(";")[0]
            return response.read().decode()

    def post(self, url, value):
        return json.loads(self.request(url, {"Content-Type": "application/json"}, canonical(value).encode()))

    def sign(self, domain, text):
        return base64.b64encode(self.key.sign(f"althing/{domain}/v1\n{text}".encode())).decode()

    def log_in(self, url):
        challenge = self.post(urljoin(url, "/login/challenge"), {})["challenge"]
        signature = self.sign("browser-login", challenge)
        self.post(urljoin(url, "/login/key"), {"challenge": challenge, "key": self.public_key, "signature": signature})

    def accept(self, link):
        digest = hashlib.sha3_256(self.key.public_key().public_bytes_raw()).hexdigest()
        keys = {"node": f"did:pqaid:{digest}", "voting_key": self.public_key}
        ledger = self.post(urljoin(link, "/login/challenge"), {})["ledger"]
        proof = self.sign("key-claim", canonical(keys | {"ledger": ledger}))
        self.post(link, keys | {"proof": proof})
        self.log_in(link)
        page = page_text(self.request(link, {"Accept": "text/html"}))
        print(re.search(r"([0-9a-f]{4}\s){5}[0-9a-f]{4}", page)[0].replace(" ", ""))

    def subscribe(self, url, address):
        self.log_in(url)
        headers = {"Accept": "text/html", "Content-Type": "application/x-www-form-urlencoded"}
        self.request(urljoin(url, "/mail"), headers, urlencode({"address": address}).encode())

    def open(self, url):
        self.log_in(url)
        print(page_text(self.request(url, {"Accept": "text/html"})))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("member")
    parser.add_argument("action", choices=["accept", "subscribe", "open"])
    parser.add_argument("arguments", nargs="+")
    options = parser.parse_args()
    action = getattr(Browser(options.member), options.action)
    action(*options.arguments)


if __name__ == "__main__":
    main()
