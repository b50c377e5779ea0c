"""Compares what the installations said with what the workers did."""

import re
from collections import defaultdict
from dataclasses import dataclass
from datetime import datetime, timezone

from channels import Letter, Reading, names, paragraphs
from machines import DAY, HOUR, MINUTE, Group, Json, Machine, iso, moment_of
from work import BareCheck, MonthlyJob, Work, Wrapper

UNANNOUNCED = "unannounced ends"
FALSE = "false warnings"
SILENT = "silent outages"
STALE = "stale alarms"
LOST = "lost processes"
"""Only in the group that follows the advice."""

LEAVE_OUT = "don't replace that"
"""The one advice that is not a command: to leave `--replaces` out of a scheduled switch."""

QUIET_PERIOD = 8 * DAY
"""A version is retired once another has run this long after it. Time alone retires nothing."""
AFTERMATH = 8 * DAY
"""How long a notice may still be about an end that has passed."""
LEAD_TIME = 43 * DAY
ABOUT_AN_END = re.compile(r"\b(loses?|lost|expir\w+|stops|ends?|ended|down)\b")
LAST_RUN = re.compile(r"last ran \w+( \S+)? on (\d{4}-\d\d-\d\d|\d+ \w+)")


@dataclass(frozen=True)
class End:
    cause: str
    """`grant`, `token` or `certificate`."""
    at: float
    grant: str
    """The last grant under which the work ran."""


@dataclass(frozen=True)
class Said:
    text: str
    at: float
    machine: Machine
    channel: str


class Judge:
    def __init__(self, group: Group, works: list[Work]) -> None:
        self.group = group
        self.works = works
        self.findings: dict[str, list[str]] = {count: [] for count in (UNANNOUNCED, FALSE, SILENT, STALE, LOST)}
        self.grants: dict[str, Json] = {}
        self.down: dict[Work, End] = {}
        self.letters: list[Letter] = []
        self.ends = 0
        self._began = group.now()
        self._said: list[Said] = []
        self._last_uses: dict[tuple[Machine, str], dict[str, float]] = defaultdict(dict)
        """For each machine and subject, when each version last ran."""
        self._recovered_at: dict[Work, float] = {}
        self._before_outage: dict[Work, tuple[int, int]] = {}
        """How many letters and posts there had been when the work went down."""

    def find(self, count: str, finding: str) -> None:
        self.group.log(f"FOUND {count}: {finding}")
        self.findings[count].append(f"day {(self.group.now() - self._began) / DAY:5.1f}: {finding}")

    def hear(self, machine: Machine, channel: str, text: str) -> None:
        self._said += [Said(part, self.group.now(), machine, channel) for part in paragraphs(text)]

    def ran(self, work: Work) -> None:
        if not isinstance(work, BareCheck):
            self._last_uses[work.machine, work.subject][work.files] = self.group.now()

    def ended(self, work: Work, end: End) -> None:
        self.ends += 1
        self.down[work] = end
        self._before_outage[work] = len(self.letters), len(self.group.webhook.posts)
        if isinstance(work, BareCheck):
            is_announced = self.was_mailed(end.grant)
        else:
            is_announced = any(self._announces(said, work, end) for said in self._said)
        if not is_announced:
            self.find(UNANNOUNCED, f"{work} stopped at {iso(end.at)}, for lack of a {end.cause}")

    def recovered(self, work: Work) -> None:
        """Mail and posts may take a while, so they are judged when the outage is over."""
        letters, posts = self._before_outage.pop(work)
        if work.machine is self.group.host and self.needs_alarm(work):
            if not any(_says_down(each.subject + each.body, work.subject) for each in self.letters[letters:]):
                self.find(SILENT, f"no mail said that {work} was down")
            outages = [post for post in self.group.webhook.posts[posts:] if post["type"] == "notice.outage"]
            if not any(names(post["text"], work.subject) for post in outages):
                self.find(SILENT, f"no post said that {work} was down")
        del self.down[work]
        self._recovered_at[work] = self.group.now()

    def needs_alarm(self, work: Work) -> bool:
        """Without a lease, the only symptom is a refusal, and a server sees none if its clients reject its TLS."""
        if work not in self.down or isinstance(work, BareCheck):
            return False
        return isinstance(work, Wrapper) or self.down[work].cause != "certificate"

    def was_mailed(self, grant: str) -> bool:
        """Whether a letter has listed the grant's end, and said how to renew it."""
        rows = rf"^\W*{grant[:8]}\s.*althing propose renew|althing propose renew {grant[:8]}"
        return any(re.search(rows, letter.body, re.MULTILINE | re.DOTALL) for letter in self.letters)

    def _announces(self, said: Said, work: Work, end: End) -> bool:
        # The ledger's times are rounded down to the second, and a vote can follow its plan within that.
        if not end.at - LEAD_TIME < said.at < end.at + (said.channel == "plan"):
            return False
        # A warning must not lapse while a job rests, so only the last look before the end counts.
        if isinstance(work, MonthlyJob) and said.at < end.at - 2 * HOUR:
            return False
        # The day of the last run can be that of the end, but does not announce it.
        text = LAST_RUN.sub("", said.text)
        if end.cause == "certificate":
            # It stops every client of the server, and no command of Althing's renews it.
            return said.machine is work.machine and "certificate" in text and _names_day(text, end.at)
        if not names(text, work.subject):
            return False
        if said.channel == "plan":
            return end.at - said.at < DAY and ("althing " in text or LEAVE_OUT in text)
        if said.machine is not work.machine or work.files[:8] not in text:
            return False

        # Nobody knows beforehand when a vote will pass.
        vote = self.grants[end.grant]["ended_by"]
        if end.cause == "grant" and vote and f"althing vote {vote[:8]} reject" in text:
            return True

        has_end = _names_day(text, end.at) or bool(re.search(rf"{end.grant[:8]} in \d+ ", text))
        if end.cause == "token":
            return has_end and "althing token create" in text
        # The command must help this work, and not another version.
        helpful = {end.grant[:8], (self.grants[end.grant]["parent"] or end.grant)[:8], work.subject}
        renewed = re.findall(r"althing propose renew (\w+)", text)
        return has_end and (bool(helpful & set(renewed)) or bool(re.search("althing (vote|propose authorize)", text)))

    def read(self, machine: Machine, reading: Reading) -> None:
        for sentence in reading.attention():
            self.hear(machine, "status", sentence)
        for sentence in reading.attention("notice", "work_ending", "outage"):
            is_abandoned = sentence in reading.attention("work_ending") and self._is_abandoned(machine, sentence)
            if is_abandoned or (ABOUT_AN_END.search(sentence) and self._is_false(machine, sentence)):
                self.find(FALSE, f"status at {machine.name}: {sentence}")
        for labels in reading.ending_alerts:
            if self._is_false(machine, labels):
                self.find(FALSE, f"AlthingGrantExpiresSoon{labels} at {machine.name}")

        for subject in sorted({work.subject for work in self.works}):
            alarms = {
                "status": any(names(sentence, subject) for sentence in reading.attention("outage")),
                "AlthingOutage": any(names(labels, subject) for labels in reading.outage_alerts),
                "Today": _says_down(reading.today, subject),
            }
            down = [work for work in self.down if work.subject == subject and work.machine is machine]
            silent = [channel for channel, is_raised in alarms.items() if not is_raised]
            if silent and any(map(self.needs_alarm, down)):
                cause = self.down[down[0]].cause
                self.find(SILENT, f"{down[0]} is down for lack of a {cause}; nothing in {', '.join(silent)}")
            raised = [channel for channel, is_raised in alarms.items() if is_raised]
            if raised and not down:
                self.find(STALE, f"{subject} is not down at {machine.name}; alarm in {', '.join(raised)}")

    def read_mail(self) -> None:
        host = self.group.host
        for file in sorted(self.group.mailbox.iterdir())[len(self.letters) :]:
            letter = Letter.read(file)
            self.letters.append(letter)
            self.hear(host, "mail", letter.body)
            is_about_a_model = any(names(letter.subject, work.subject) for work in self.works)
            if is_about_a_model and ABOUT_AN_END.search(letter.subject) and self._is_false(host, letter.subject):
                self.find(FALSE, f"subject line: {letter.subject}")
            here = [work for work in self.works if work.machine is host]
            # A letter that was being written during the repair is not stale.
            repairing = [work for work in here if letter.at <= self._recovered_at.get(work, 0) + 5 * MINUTE]
            down = {work.subject for work in here if work in self.down or work in repairing}
            for subject in {work.subject for work in here} - down:
                if _says_down(letter.subject, subject):
                    self.find(STALE, f"subject line: {letter.subject}")

    def _is_abandoned(self, machine: Machine, warning: str) -> bool:
        """Whether the first version that the warning names is one from which all work there has moved on."""
        named = re.search(r"\bfiles ([0-9a-f]{8})", warning)
        in_use = {work.files[:8] for work in self.works if work.machine is machine}
        return named is not None and named[1] not in in_use

    def _is_false(self, machine: Machine, warning: str) -> bool:
        """Whether every end that the warning can mean is that of an older version, which is retired there."""
        now = self.group.now()
        meant = [grant for grant in self.grants.values() if now - AFTERMATH < end_of(grant) < now + LEAD_TIME]
        if re.search("token|certificate", warning):
            return False
        if any(names(warning, work.subject) for work in self.works):
            meant = [grant for grant in meant if names(warning, subject_of(grant))]
        named = [grant for grant in meant if grant["id"][:8] in warning or (files_of(grant) or "none")[:8] in warning]
        return bool(meant) and all(self._is_idle_older_version(machine, grant) for grant in named or meant)

    def _is_idle_older_version(self, machine: Machine, grant: Json) -> bool:
        files = files_of(grant)
        uses = self._last_uses[machine, subject_of(grant)]
        if not files or (files in uses and max(uses.values()) <= uses[files] + QUIET_PERIOD):
            return False
        if any(work.machine is machine and work.files == files and self.needs_alarm(work) for work in self.down):
            return False
        versions = [each for each in self.grants.values() if subject_of(each) == subject_of(grant)]
        older = {files_of(each) for each in versions if each["granted_at"] <= grant["granted_at"]}
        return any(files_of(each) not in older and end_of(each) > end_of(grant) for each in versions)


def subject_of(grant: Json) -> str:
    return str(grant["terms"]["subject"].rpartition(":")[2])


def files_of(grant: Json) -> str:
    return str(grant["terms"].get("scope", {}).get("artifact", [""])[0])


def end_of(grant: Json) -> float:
    ends = [moment_of(grant[field]) for field in ("expires_at", "ended_at") if grant[field]]
    return min(ends, default=float("inf"))


def _names_day(text: str, moment: float) -> bool:
    day = datetime.fromtimestamp(moment, timezone.utc)
    return bool(re.search(rf"{day:%Y-%m-%d}|\b{day.day} {day:%b}", text))


def _says_down(text: str, subject: str) -> bool:
    return bool(re.search(rf"\b{subject}\b(\s*\"[^\"]*\"[^(]*)?\s*(\([^)]*\))?\s+(is|has\s+been)\s+down", text))
