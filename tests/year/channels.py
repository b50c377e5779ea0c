"""Reads what Althing tells people: the status, Today, the example alerts and the mail."""

import email
import email.policy
import html
import os
import re
import shlex
from dataclasses import dataclass
from pathlib import Path

from machines import Json, Machine
from support.program import ROOT

RULES = Path(os.environ.get("ALTHING_ALERTS", ROOT / "examples/prometheus/alerts.yml")).read_text()


@dataclass(frozen=True)
class Letter:
    subject: str
    body: str
    at: float

    @classmethod
    def read(cls, file: Path) -> "Letter":
        message = email.message_from_bytes(file.read_bytes(), policy=email.policy.default)
        body = message.get_body(("plain",))
        assert body, file
        return cls(str(message["Subject"]), body.get_content().replace("\r", ""), message["Date"].datetime.timestamp())


@dataclass(frozen=True)
class Reading:
    """What one installation shows at one moment. A laptop has no page and no alerts."""

    status: Json
    today: str
    ending_alerts: list[str]
    """The labels of each series for which AlthingGrantExpiresSoon fires."""
    outage_alerts: list[str]

    @classmethod
    def take(cls, machine: Machine) -> "Reading":
        status = machine.run("status")
        if not machine.server:
            return cls(status, "", [], [])
        metrics = machine.get("/metrics")
        today = " ".join(html.unescape(re.sub("<[^>]+>", " ", machine.get("/"))).split())
        return cls(status, today, _firing("AlthingGrantExpiresSoon", metrics), _firing("AlthingOutage", metrics))

    def attention(self, *kinds: str) -> list[str]:
        return [each["sentence"] for each in self.status["attention"] if not kinds or each["kind"] in kinds]

    def news(self) -> list[str]:
        """Changes whenever the installation has something else to say."""
        return self.attention() + [notice["key"] for notice in self.status["notices"]]


def _firing(alert: str, metrics: str) -> list[str]:
    if f"alert: {alert}\n" not in RULES:
        return []
    rule = re.search(rf"alert: {alert}\s+expr: (\w+) > 0\n", RULES)
    assert rule, f"the checker can only evaluate `METRIC > 0`, which {alert} no longer is"
    series = re.findall(rf"^{rule[1]}(\{{.*\}})? (\S+)$", metrics, re.MULTILINE)
    return [labels for labels, value in series if float(value) > 0]


def paragraphs(text: str) -> list[str]:
    """Splits a screen or a letter at blank lines and before each warning, and joins each part's lines."""
    return [" ".join(part.split()) for part in re.split(r"\n\s*\n|\n(?= *! )", text.replace("\\\n", ""))]


def commands(screen: str) -> list[list[str]]:
    """The commands that a screen tells its reader to run, except those that it offers with an "If"."""
    found = []
    before = ""
    for line in screen.replace("\\\n", "").splitlines():
        prose, _, command = line.partition("althing ")
        before += f" {prose.strip()}"
        last_sentence = re.split(r"\. |! ", before.strip())[-1]
        if command and last_sentence.endswith(":") and not last_sentence.startswith("If "):
            found.append(shlex.split(command))
        is_row = re.match(r" +[0-9a-f]{8}  ", line)
        if command or is_row or not line.strip():
            before = ""
    return found


def names(text: str, word: str) -> bool:
    return bool(re.search(rf"\b{word}\b", text))
