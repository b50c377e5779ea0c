"""The demo's board behind nginx, and people with browsers, for board_jobs.py."""

import json
import os
import re
import secrets
import subprocess
from contextlib import ExitStack
from pathlib import Path

from common import WITHOUT_ML_DSA, check, looks_right, save
from playwright.sync_api import expect
from support.ports import free_port, wait_for_port
from support.program import ROOT, Runner, places

GUIDE = ROOT / "docs/reference/server.md"

# Terms that a board member should meet only after opening a details section.
JARGON = """() => {
    const copy = document.body.cloneNode(true);
    for (const details of copy.querySelectorAll("details, textarea")) details.remove();
    const jargon = /.{0,40}(merkle|member-[0-9a-f]{8}|\\{"|\\bdid:|urn:|bearer|json|%[c-f][0-9a-f]%).{0,40}/i;
    return copy.textContent.match(jargon)?.[0];
}"""


def says(page, text, where="main"):
    expect(page.locator(where)).to_contain_text(text, timeout=60_000)


def download(page, selector, file):
    with page.expect_download() as started:
        page.click(selector)
    started.value.save_as(file)
    return file


class Site(Runner, ExitStack):
    def __init__(self, althing, browser, directory, is_phone, pictures):
        Runner.__init__(self, althing, os.environ | places(Path(directory)))
        ExitStack.__init__(self)
        self.browser, self.dir = browser, Path(directory)
        self.is_phone, self.pictures, self.pages = is_phone, pictures, []
        # nginx workers drop their privileges, and buffer large bodies here.
        self.dir.chmod(0o755)

    def start(self, *command, port=None, **options):
        process = subprocess.Popen([str(part) for part in command], env=self.env, text=True, **options)
        self.callback(process.wait)
        self.callback(process.terminate)
        if port:
            wait_for_port(port, process=process)
        return process

    def ask(self, *question):
        """The answer of `althing check`, whether it allows or denies."""
        return json.loads(self.attempt("check", *question, "--json").stdout)

    def approve(self, page, *members):
        for member in members:
            self.run("vote", page.url.rsplit("/", 1)[1], "approve", "--as", member)

    def nginx(self, port, locations):
        temporary = "".join(
            f"{kind}_temp_path {self.dir}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
        )
        config = self.dir / f"nginx-{port}.conf"
        config.write_text(f"""daemon off; pid {config}.pid; events {{}}
            http {{ access_log off; {temporary} server {{ listen 127.0.0.1:{port}; {locations} }} }}""")
        self.start("nginx", "-e", "stderr", "-c", config, port=port)

    def serve(self, url, *options):
        port, self.url = free_port(), url
        self.server = self.start(
            self.program,
            "serve",
            "--listen",
            f"127.0.0.1:{port}",
            "--url",
            url,
            "--quiet",
            "--log",
            "error",
            *options,
            port=port,
        )
        return port

    def restart(self):
        self.server.terminate()
        self.server.wait()
        self.server = self.start(*self.server.args)

    def serve_behind_nginx(self):
        """With nginx's default limits. The phone's site is below a path."""
        port = free_port()
        inner = self.serve(f"http://localhost:{port}{'/board' if self.is_phone else ''}", "--access", "tokens")
        self.nginx(port, f"location / {{ proxy_pass http://127.0.0.1:{inner}; }}")

    def serve_behind_company_login(self, tools):
        """With the nginx configuration from the manual. Returns the address that bypasses the proxy."""
        self.server.terminate()
        self.server.wait()
        port, provider, proxy, secret = free_port(), free_port(), free_port(), secrets.token_hex(32)
        (self.dir / "proxy-secret").write_text(secret + "\n")
        inner = self.serve(
            f"http://localhost:{port}",
            "--sign-as",
            "visitor",
            "--proxy-secret-file",
            self.dir / "proxy-secret",
            "--proxy-allow",
            "group:ai-board=sign,operator",
            "--proxy-allow",
            "user:Audit@clinic.example=read",
        )
        callback, quiet = f"{self.url}/oauth2/callback", {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        self.start("node", tools / "identity_provider.mjs", provider, callback, port=provider, **quiet)
        self.start(
            "oauth2-proxy",
            "--provider=oidc",
            f"--oidc-issuer-url=http://127.0.0.1:{provider}",
            "--client-id=althing",
            "--client-secret=test-secret",
            f"--redirect-url={callback}",
            f"--http-address=127.0.0.1:{proxy}",
            "--email-domain=*",
            f"--cookie-secret={secrets.token_hex(16)}",
            "--cookie-secure=false",
            "--code-challenge-method=S256",
            "--set-xauthrequest",
            "--skip-provider-button",
            "--upstream=static://202",
            port=proxy,
            **quiet,
        )
        [locations] = re.findall(r"```nginx\n(.*?)```", GUIDE.read_text(), re.DOTALL)
        self.nginx(
            port, locations.replace(":4180", f":{proxy}").replace(":8460", f":{inner}").replace("SECRET", secret)
        )
        return f"http://localhost:{inner}"

    def person(self, url, has_prf=True):
        """A new browser with its own passkey store."""
        device = (
            {"width": 390, "height": 844, "is_mobile": True, "has_touch": True, "color_scheme": "dark"}
            if self.is_phone
            else {"width": 1280, "height": 860}
        )
        page = self.browser.open("about:blank", ("http://localhost:", "http://127.0.0.1:", "blob:", "file:"), **device)
        if self.is_phone:
            page.add_init_script(WITHOUT_ML_DSA)
            page.add_init_script("{ const now = Date.now; Date.now = () => now() + 600_000; }")
        session = page.context.new_cdp_session(page)
        session.send("WebAuthn.enable")
        device = session.send(
            "WebAuthn.addVirtualAuthenticator",
            {
                "options": {
                    "protocol": "ctap2",
                    "ctap2Version": "ctap2_1",
                    "transport": "internal",
                    "hasResidentKey": True,
                    "hasUserVerification": True,
                    "isUserVerified": True,
                    "hasPrf": has_prf,
                }
            },
        )
        page.passkeys = lambda method, **more: session.send(f"WebAuthn.{method}", {**device, **more})
        page.credentials = []
        session.on("WebAuthn.credentialAdded", lambda event: page.credentials.append(event["credential"]))
        self.pages.append(page)
        page.goto(url)
        return page

    def forget_older_passkeys(self, page):
        """As a person does after making a new one. A virtual device would choose among them by itself."""
        for credential in page.credentials[:-1]:
            page.passkeys("removeCredential", credentialId=credential["credentialId"])

    def with_token(self, name, path, *options):
        page = self.person(self.url + path)
        page.click("text=Log in with a token")
        page.fill("#token", self.run("token", "create", name, "--scope", "read", *options)["secret"])
        page.click("form.login button")
        page.wait_for_selector(f".reader:has-text('{name}')")
        return page

    def sign_with_file(self, page, member):
        page.set_input_files("#signing-key", self.dir / f"keys/{member}.pem")
        sign(page)

    def inspect(self, page, name):
        page.wait_for_load_state()
        if self.pictures:
            save(page, self.pictures / f"{name}{'-phone' if self.is_phone else ''}.png", full_page=True)
        check(not page.evaluate(JARGON), f"{name}: {page.evaluate(JARGON)}")
        looks_right(page, name)

    def close_pages(self):
        for page in self.pages:
            # Browsers log the refusals that the jobs provoke.
            errors = [error for error in page.errors if not re.search(r"status of (40[134]|50[23])", error)]
            check(not errors, f"{page.url}: {errors}")
            page.context.close()


def sign(page):
    with page.expect_navigation():
        page.click("button:has-text('Sign and')")


def give_reason(page, reason):
    if reason:
        page.click("text=Add a reason or a question")
        page.fill("[name=rationale]", reason)
