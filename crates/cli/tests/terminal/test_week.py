"""A week of a group's work with real model folders fits the terminal. ALTHING names the program."""

import fcntl
import json
import os
import pty
import re
import shlex
import struct
import subprocess
import tempfile
import termios
import unicodedata
import unittest
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

from support.program import ALTHING

FULL_WIDTH = 100
DAILY_COMMANDS = ["status", "propose", "vote", "proposal", "grants", "members", "check", "run", "stop", "block"]

COLOUR = re.compile(r"\x1b\[[0-9;]*[A-Za-z]")
IDENTIFIER = re.compile(r"[0-9a-f]{64}|\b(?:urn|did):[a-z]")
# The job of these commands is to show whole ids or hashes.
SHOWS_IDENTIFIERS = re.compile(r"(key new|token create|init|artifact|verify|replay|proposal show|members show)\b")
# A signer sees the whole digest and layout of a folder, each on a line of its own.
DIGEST = re.compile(r" *(contents +|file names +)?(layout:\w{8}:)?[0-9a-f]{64}")
# A command or a hash may overflow, because nobody could copy it if it were broken.
UNBREAKABLE = re.compile(r" *(`?althing .*|([\w ]+  )?\S*[0-9a-f]{64})")
# The log has a column for the time to the second, under a heading that names the zone.
DATE_FORMATS = {"0000-00-00 00:00 UTC", "0000-00-00 00:00:00"}
DATE = re.compile(r"\d{4}-\d\d-\d\d(?:[ T][\d:.]*\dZ?(?: UTC)?)?|\b\d\d? [A-Z][a-z]+ \d{4}")

# Each step has the exit code that it must end with. `{name}` is the id that an earlier step saved with `name=`.
WEEK = """
    0 key new noor
    0 key new ivo
    0 key new wen
    0 init --name '放射線科 Radiology board' --founder noor --founder ivo --founder wen
    0 artifact chest-1
    0 staging=propose authorize-model chest --artifact chest-1 --scope environment=staging --scope 'site=main campus' \
        --duration 14d --title '胸部エックス線モデルの第一版を検証環境で二週間試験する、夜間当直の読影も含む' \
        --approve --as noor
    0 status --as ivo
    0 vote chest approve --as ivo
    3 run chest -- true
    3 check chest
    0 check chest --artifact chest-1 --context environment=staging --context 'site=main campus'

    0 prod=propose authorize-model chest --artifact chest-1 --scope environment=prod --duration 90d \
        --title 'Chest 1 in production' --approve --as noor
    0 vote {prod} approve --as wen
    0 propose authorize-agent porter --scope tool=beds.plan --scope max_beds=20 --duration 30d \
        --title 'Plans beds' --approve --as ivo
    3 check porter
    2 approve porter
    0 vote porter approve --as wen
    0 vote porter approve --as noor
    3 check porter --context tool=beds.plan --context beds=50
    0 token create ward-7 --scope check
    0 token list

    0 next=propose authorize-model chest --artifact chest-2 --scope environment=prod --duration 90d \
        --replaces {prod} --title 'Chest 2 in production' --approve --as noor
    0 vote chest reject --as wen \
        --reason '小児の画像では評価されていません。まず検証環境で試してから、結果を委員会に報告してください。'
    0 proposal show {next}
    0 renewal=propose renew {staging} --duration 30d --approve --as noor
    3 vote chest approve --as ivo
    0 vote {renewal} approve --as ivo
    0 grants
    0 grants chest
    3 check chest --artifact chest-2 --context environment=prod
    0 check chest --artifact chest-1 --context environment=prod --why

    0 block chest --reason 'Misses fractures'
    3 check chest --artifact chest-1 --context environment=prod
    0 unblock chest
    3 stop chest --freeze --reason 'Misses fractures' --as wen
    0 stop chest --freeze --reason 'We see it too' --as ivo
    3 check chest --artifact chest-1 --context environment=prod
    0 status --as noor
    0 status chest
    0 leases

    0 lift=propose lift-freeze chest --title 'The scanner was miscalibrated' --approve --as noor
    0 vote {lift} approve --as ivo
    0 vote {next} approve --as ivo
    3 run chest --artifact chest-1 --context environment=prod -- true
    0 run chest --artifact chest-2 --context environment=prod -- true

    0 key new tariq
    0 propose add-member tariq --weight 2 --title 'Tariq, for both labs' --approve --as noor
    0 vote tariq approve --as wen
    0 members
    0 key list

    0 proposals
    0 log
    0 log chest --actor wen
    3 log --actor nobody
    0 policy lint
    0 evidence list
    0 backup week.tar.gz
    0 verify
    0 replay
"""


@dataclass
class Line:
    command: str
    text: str


def columns(text: str) -> int:
    return sum(2 if unicodedata.east_asian_width(letter) in "WF" else 1 for letter in text)


def run(arguments: list[str], home: Path, width: int | None) -> tuple[int, str]:
    """Returns the exit code and all output, on a terminal of this width or else in a pipe."""
    reader, writer = os.pipe() if width is None else pty.openpty()
    if width is not None:
        fcntl.ioctl(writer, termios.TIOCSWINSZ, struct.pack("HHHH", 24, width, 0, 0))
    environment = {"HOME": str(home), "PATH": os.environ["PATH"], "TERM": "xterm", "ALTHING_KEYS": "keys"}
    process = subprocess.Popen(
        [ALTHING, *arguments], cwd=home, env=environment, stdin=subprocess.DEVNULL, stdout=writer, stderr=writer
    )
    os.close(writer)

    output = b""
    try:
        while chunk := os.read(reader, 65536):
            output += chunk
    except OSError:
        # On Linux, this is how a terminal reports that the program has closed it.
        pass
    os.close(reader)
    return process.wait(), output.decode()


def write_models(home: Path) -> None:
    for version in 1, 2:
        folder = home / f"chest-{version}"
        (folder / "preprocessor").mkdir(parents=True)
        (folder / "README.md").write_text(f"# Chest X-ray reader {version}\n")
        (folder / "config.json").write_text('{"layers": 121}\n')
        (folder / "model.safetensors").write_bytes(bytes([version]) * 4096)
        (folder / "preprocessor/所見ラベル.json").write_text('["骨折", "肺炎"]\n')


def play(width: int | None) -> list[Line]:
    """Plays the week, a paragraph of it each day, and returns every line that it printed."""
    lines: list[Line] = []
    ids: dict[str, str] = {}
    now = datetime.now(UTC) - timedelta(days=7)
    with tempfile.TemporaryDirectory() as directory:
        home = Path(directory)
        write_models(home)
        for day in WEEK.strip().split("\n\n"):
            now += timedelta(days=1)
            for step in day.splitlines():
                code, _, command = step.strip().format(**ids).partition(" ")
                saved = re.match(r"(\w+)=", command)
                command = command[saved.end() :] if saved else command

                now += timedelta(seconds=1)
                clock = ["--now", now.isoformat()]
                status, output = run([*clock, *shlex.split(command)], home, width)
                if status != int(code):
                    raise AssertionError(f"althing {command} exited with {status}:\n{output}")
                # A progress line is overwritten by what follows its carriage return.
                lines += [Line(command, text.rstrip("\r").split("\r")[-1]) for text in output.split("\n")]

                if saved:
                    _, proposals = run([*clock, "proposal", "list", "--json"], home, None)
                    ids[saved[1]] = json.loads(proposals)["proposals"][-1]["proposal_id"][:8]
    return lines


class Week(unittest.TestCase):
    maxDiff = None

    def assert_readable(self, lines: list[Line], width: int) -> None:
        faults = []
        for line in lines:
            text = COLOUR.sub("", line.text)
            if columns(text) > width and not UNBREAKABLE.fullmatch(text):
                faults.append(f"too wide in `{line.command}`: {text}")
            if IDENTIFIER.search(text) and not SHOWS_IDENTIFIERS.match(line.command) and not DIGEST.fullmatch(text):
                faults.append(f"a hash or URN in `{line.command}`: {text}")
            if any(re.sub(r"\d", "0", date) not in DATE_FORMATS for date in DATE.findall(text)):
                faults.append(f"a third date format in `{line.command}`: {text}")
        self.assertFalse(faults, "\n" + "\n".join(faults))

        # The measures mean nothing unless the week shows what they are about.
        everything = "\n".join(line.text for line in lines)
        for expected in "所見ラベル.json", "小児", "environment=prod", " UTC":
            self.assertIn(expected, everything)

    def test_it_fits_100_columns(self) -> None:
        self.assert_readable(play(FULL_WIDTH), FULL_WIDTH)

    def test_it_fits_60_columns(self) -> None:
        self.assert_readable(play(60), 60)

    def test_a_pipe_gets_100_columns_without_colour(self) -> None:
        lines = play(None)
        self.assert_readable(lines, FULL_WIDTH)
        self.assertEqual([line for line in lines if "\x1b" in line.text], [])

    def test_each_daily_help_fits_one_screen(self) -> None:
        for command in DAILY_COMMANDS:
            with self.subTest(command), tempfile.TemporaryDirectory() as home:
                status, output = run([command, "--help"], Path(home), FULL_WIDTH)
                lines = COLOUR.sub("", output).splitlines()
                self.assertEqual(status, 0)
                self.assertLessEqual(len(lines), 50)
                self.assertLessEqual(max(map(columns, lines)), FULL_WIDTH)
