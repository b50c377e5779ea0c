"""A member who does what a screen suggests, instead of typing a command of its own."""

import re
import shlex
import time
from contextlib import closing
from dataclasses import dataclass, field
from html.parser import HTMLParser
from http.client import HTTPConnection
from urllib.parse import urlencode

from deployment import SUBJECT, Deployment
from history import Command, Signed
from network import LOOPBACK
from oracle import HANG, SPREAD
from processes import SetupError

from plan import Screen

VIEWS = (["status"], ["status", SUBJECT], ["proposal", "list"])
PAGES = ("/", "/proposals")

COMMAND = re.compile(r"althing (vote \S+ approve|stop [^\s`]+(?: --freeze| --revoke)?)")
LINK = re.compile(r"/stop\?.*subject=.*|/proposals/[0-9a-f-]+")


@dataclass
class Form:
    action: str
    fields: dict[str, str] = field(default_factory=dict)


class Page(HTMLParser):
    """A page's links, and what a browser would send for each of its forms, with "approve" chosen."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.links: list[str] = []
        self.forms: list[Form] = []
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        given = {name: value or "" for name, value in attrs}
        is_chosen = given.get("type") == "hidden" or "checked" in given or given.get("value") == "approve"
        if tag == "a":
            self.links.append(given.get("href", "").partition("#")[0])
        elif tag == "form":
            self.forms.append(Form(given.get("action", "")))
        elif self.forms and "name" in given and is_chosen:
            self.forms[-1].fields[given["name"]] = given.get("value", "on")

    def approval(self) -> Form | None:
        forms = (form for form in self.forms if "approve" in form.fields.values() or form.action.startswith("/stop"))
        return next(forms, None)


class Reader:
    """A suggestion is a command without `althing`, or the path of a page."""

    def __init__(self, deployment: Deployment, machine: str) -> None:
        self._deployment = deployment
        self._installation = deployment[machine]
        self._member = self._installation.machine.member
        self._cookie = ""

    def suggestions(self, screen: Screen) -> list[str]:
        if screen == "page":
            found = [link for path in PAGES for link in self._open(path).links if LINK.fullmatch(link)]
        else:
            shown = [self._installation.run(*view, is_json=False).stdout for view in VIEWS]
            found = COMMAND.findall(" ".join(" ".join(shown).split()))
        return list(dict.fromkeys(found))

    def follow(self, suggestion: str) -> None:
        if suggestion.startswith("/"):
            if form := self._open(suggestion).approval():
                self._request(form.action or suggestion, form.fields)
            return
        words = shlex.split(suggestion)
        reason = ["--reason", "As suggested"] if words[0] == "stop" else []
        self._installation.run(*words, *reason, "--as", self._deployment.key_names[self._member])

    def join_stop(self, screen: Screen, choice: int) -> None:
        """Follows one of the suggestions about the open stop, once there are any."""
        deadline = time.monotonic() + SPREAD
        while not (found := self._about_open_stop(screen)) and time.monotonic() < deadline:
            time.sleep(1)
        if found:
            self.follow(found[choice % len(found)])
        name = self._installation.name
        is_acknowledged = self._deployment.denies_at(name)
        self._deployment.history.append(Signed(time.monotonic(), name, is_acknowledged, names_obstacle=bool(found)))

    def _about_open_stop(self, screen: Screen) -> list[str]:
        """The pages also link to the votes that have ended."""
        votes = self._installation.must("proposal", "list")["proposals"]
        ended = {f"/proposals/{vote['proposal_id']}" for vote in votes if vote["status"] != "open"}
        return [found for found in self.suggestions(screen) if found not in ended]

    def _open(self, path: str) -> Page:
        if not self._cookie:
            token = self._installation.must("token", "create", "browser", "--scope=sign", f"--member={self._member}")
            self._request("/login", {"token": token["secret"]})
        status, text = self._request(path)
        # A member who sees no page would pass every test of what must not be signed.
        if status != 200:
            raise SetupError(f"{path} on {self._installation.name} answered {status}")
        return Page(text)

    def _request(self, path: str, fields: dict[str, str] | None = None) -> tuple[int, str]:
        name = self._installation.name
        headers = {
            "Accept": "text/html",
            "Content-Type": "application/x-www-form-urlencoded",
            "Cookie": self._cookie,
            "Origin": self._deployment.url(name),
        }
        method, body = ("GET", None) if fields is None else ("POST", urlencode(fields))
        began = time.monotonic()
        connection = HTTPConnection(LOOPBACK, self._deployment.addresses[name].private, timeout=HANG)
        with closing(connection):
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            text = response.read().decode()
        self._cookie = response.getheader("Set-Cookie", self._cookie).partition(";")[0]

        request = f"{method} {path}"
        self._deployment.history.append(Command(began, time.monotonic(), name, request, response.status, "browser"))
        with self._installation.log("pages").open("a") as log:
            log.write(f"> {request}\n{text}\n")
        return response.status, text
