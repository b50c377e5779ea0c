"""Runs the commands that the manual shows, and compares what they print with the page.

    ALTHING=target/debug/althing python3 tests/manual/examples.py [--update] [PAGE...]

Without pages it runs all but those marked `<!-- run by SUITE -->`, which need more than the program. `--update`
rewrites output that no longer matches. If it changes a page, it also refreshes all of that page's times, so that the
page reads as one run.

Each page gets one shell in an empty directory, with its own home directory and free ports.

- In a `console` block, a line that starts with `$ ` is a command, and the lines after it are its output.
- In output, `…` stands for any text, or on a line of its own for any lines. Times and durations may differ.
- Each id on a page stands for one id of the run, in output and in commands.
- A block marked `file=NAME` is saved under that name.
- `<!-- continues PAGE -->` first runs that page, in the same shell.

The stories in tests/screens are compared more strictly, as its README says.
"""

import argparse
import os
import re
import socket
import subprocess
import sys
import tempfile
import textwrap
import time
from datetime import datetime, timedelta
from pathlib import Path

import output
from support.clock import libfaketime
from support.ports import free_port, wait_for_port
from support.program import ALTHING, ROOT

TIMEOUT_SECONDS = 30
# LiteLLM is slow to start, especially on a busy machine.
START_TIMEOUT_SECONDS = 300

BLOCK = re.compile(r"^```(?P<info>[^\n]*)\n(?P<body>.*?)^```$", re.M | re.S)
STEP = re.compile(r"^\$ (?P<command>(?:.*\\\n)*.*)\n(?P<output>(?:(?!\$ ).*\n)*)", re.M)
PORT = re.compile(r"(?:(?<=localhost:)|(?<=127\.0\.0\.1[: ])|(?<=--port ))\d{4}\b")
JOB_NOTICE = re.compile(r"^\[\d+\][+-]? +(Done|Exit|Terminated).*\n", re.M)

# These only look at what a background process does, so they are repeated until it has done it.
OBSERVES = re.compile(r"(on \S+ |kubectl .* -- )?((althing|at \d) (status|leases$|cluster status)|cat |tail )")

# Job control gives each background job a process group, as in a terminal, so that all of it can be stopped.
SHELL_SETUP = """set -m -o pipefail
stop_jobs() {
    for job in $(jobs -p); do
        kill -- -$job
        while kill -0 -- -$job; do sleep 0.1; done
    done
}
trap stop_jobs EXIT
"""

# Some versions of Python can't sleep under libfaketime, so only the programs that it starts get the story's clock.
STORY_COMMANDS = f"""served() {{
    env -u LD_PRELOAD STORY_PRELOAD="$LD_PRELOAD" '{sys.executable}' -B '{ROOT}/tests/manual/served.py' "$@"
}}
page() {{ served page "$@"; }}
emails() {{ served emails "$@"; }}
browser() {{ env -u LD_PRELOAD '{sys.executable}' -B '{ROOT}/tests/manual/browser.py' "$@"; }}
await() {{
    for _ in {{1..{TIMEOUT_SECONDS * 5}}}; do
        eval "$1" >/dev/null 2>&1 && return
        sleep 0.2
    done
    eval "$1"
}}"""

MACHINE = re.compile(rf"(?<=\bon)\s+{re.escape(socket.gethostname())}\b")
# The first sentence of an alert in the terminal.
ALERT = re.compile(r"^(?P<indent> *)! (?:.*[^.\n]\n(?P=indent)  )*.*\.\n", re.M)
STORY_WIDTH = 100


class Mismatch(AssertionError):
    pass


class Reader:
    """Follows pages in one shell."""

    wildcards = output.IN_GUIDES

    def __init__(self, directory, program):
        self.output = directory / "output"
        self.ids = output.Ids()
        self.ports = {}
        # What stands in for the machines that a page names. Output gets the page's names back.
        self.stand_ins = {}
        # Whether an update had to change more than the times of the page that is being followed.
        self.is_outdated = False
        for name in "bin", "home", "work":
            (directory / name).mkdir()
        (directory / "bin/althing").symlink_to(program)
        (directory / "work/examples").symlink_to(ROOT / "examples")
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("ALTHING", "XDG_"))}
        environment["PATH"] = f"{directory / 'bin'}:{os.environ['PATH']}"
        environment["HOME"] = environment["TMPDIR"] = str(directory / "home")
        self.shell = subprocess.Popen(
            ["bash"],
            cwd=directory / "work",
            env=environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            text=True,
            start_new_session=True,
        )
        self.shell.stdin.write(SHELL_SETUP)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.shell.communicate(timeout=TIMEOUT_SECONDS)

    def localized(self, text):
        """The text with the ids, ports and machines of this run."""
        text = PORT.sub(lambda port: self.ports.setdefault(port[0], str(free_port())), self.ids.for_run(text))
        for shown, actual in self.stand_ins.items():
            text = text.replace(shown, actual)
        return text

    def execute(self, command):
        # A background job keeps writing to the file that it started with.
        self.output.unlink(missing_ok=True)
        self.shell.stdin.write(f"{{ {command}\n}} >'{self.output}' 2>&1 </dev/null; echo $?\n")
        self.shell.stdin.flush()
        status = self.shell.stdout.readline()
        if not status:
            sys.exit(f"the shell ended at: {command}")
        printed = JOB_NOTICE.sub("", self.output.read_text())
        for shown, actual in self.ports.items():
            printed = printed.replace(f":{actual}", f":{shown}")
        for shown, actual in self.stand_ins.items():
            printed = printed.replace(actual, shown)
        if printed and not printed.endswith("\n"):
            printed += "\n"
        return int(status), re.sub(" +\n", "\n", printed)

    def screen(self, command):
        """Runs a command of the page. Returns its exit status, and all that the page can show of it."""
        return self.execute(command)

    def observes(self, command):
        return OBSERVES.match(command)

    def match(self, shown, printed):
        return output.match(shown, printed, self.ids, self.wildcards)

    def run(self, command):
        """Runs a command that is not on the page, and must succeed."""
        status, printed = self.execute(command)
        if status != 0:
            raise Mismatch(f"$ {command}\nexited with {status}:\n{printed}")
        return printed

    def step(self, command, shown, update, previous_status):
        """Runs one command. Returns its exit status, and the output that the page should show."""
        local = self.localized(command).replace("$?", str(previous_status))
        deadline = time.monotonic() + (3 if update else TIMEOUT_SECONDS)
        status, printed = self.screen(local)
        while self.match(shown, printed) is None and self.observes(command) and time.monotonic() < deadline:
            time.sleep(0.5)
            status, printed = self.screen(local)
        if command.endswith("&"):
            # The last port is the one that the job listens on.
            for port in PORT.findall(command)[-1:]:
                wait_for_port(int(self.ports[port]), timeout=START_TIMEOUT_SECONDS)

        if self.match(shown, printed) is None and update:
            shown = output.updated(shown, printed, self.ids, self.wildcards)
            self.is_outdated = True
        ids = self.match(shown, printed)
        if ids is None:
            printed = self.ids.for_page(printed)
            raise Mismatch(f"$ {command}\n--- the page shows\n{shown}--- it printed\n{printed}")
        if status != 0 and not shown.replace("…", "").strip():
            raise Mismatch(f"$ {command}\nexited with {status}, which the page hides:\n{printed}")
        self.ids = ids
        return status, output.with_printed_times(shown, printed, self.wildcards)

    def console(self, block, update):
        text = ""
        status = 0
        for step in STEP.finditer(block["body"]):
            status, shown = self.step(step["command"], step["output"], update, status)
            text += f"$ {step['command']}\n{shown}"
        return text

    def follow(self, page, update=False):
        """Runs a page, and returns its text with current output."""
        text = page.read_text()
        for earlier in re.findall(r"<!-- continues (\S+) -->", text):
            self.follow(page.parent / earlier)

        def block(found):
            if found["info"].partition(" ")[0] == "console":
                return f"```{found['info']}\n{self.console(found, update)}```"
            for name in re.findall(r"file=(\S+)", found["info"]):
                self.execute(f"cat > {name} <<'END_OF_FILE'\n{self.localized(found['body'])}END_OF_FILE")
            return found[0]

        return BLOCK.sub(block, text)


def on_any_machine(printed):
    """Calls this machine gpu-1. An alert that names it is wrapped again, because the name's length moves its breaks."""

    def rewrapped(alert):
        if not MACHINE.search(alert[0]):
            return alert[0]
        text = MACHINE.sub(" gpu-1", " ".join(alert[0].split()))
        indents = {"initial_indent": alert["indent"], "subsequent_indent": alert["indent"] + "  "}
        return textwrap.fill(text, STORY_WIDTH, break_on_hyphens=False, **indents) + "\n"

    return MACHINE.sub(" gpu-1", ALERT.sub(rewrapped, printed))


class StoryReader(Reader):
    """Follows a story: a page that shows whole screens, on a clock that moves by one second for each command."""

    wildcards = output.IN_STORIES

    def __init__(self, directory, program):
        super().__init__(directory, program)
        self.clock = directory / "clock"
        self.now = None
        self.stand_ins = {str(directory / "work"): "/srv/althing"}
        self.run(
            f"export LD_PRELOAD={libfaketime()} FAKETIME_TIMESTAMP_FILE={self.clock} FAKETIME_NO_CACHE=1"
            " FAKETIME_DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1 USER=mira; unset COLUMNS SUDO_USER"
        )
        self.run(STORY_COMMANDS)

    def console(self, block, update):
        for moment in re.findall(r"clock=(\S+)", block["info"]):
            self.now = datetime.fromisoformat(moment)
        return super().console(block, update)

    def screen(self, command):
        # A wrapper in the background must never read a half-written clock.
        new_clock = self.clock.with_suffix(".new")
        new_clock.write_text(f"{self.now}\n")
        new_clock.replace(self.clock)
        self.now += timedelta(seconds=1)
        status, printed = self.execute(command)
        return status, on_any_machine(printed) + (f"[exit {status}]\n" if status else "")

    def observes(self, command):
        # A second `status` would show no news, so stories wait with `await`.
        return False


def program():
    if not ALTHING.is_file():
        sys.exit("set ALTHING to the program, such as target/debug/althing")
    return ALTHING.resolve()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--update", action="store_true")
    parser.add_argument("pages", nargs="*", type=Path)
    arguments = parser.parse_args()
    texts = {page: page.read_text() for page in ROOT.glob("docs/**/*.md")}
    guides = [page for page, text in texts.items() if "```console\n" in text and "<!-- run by " not in text]

    failures = 0
    for page in arguments.pages or sorted(guides):
        kind = StoryReader if page.resolve().parent == ROOT / "tests/screens" else Reader
        with tempfile.TemporaryDirectory() as directory, kind(Path(directory), program()) as reader:
            try:
                text = reader.follow(page, arguments.update)
                if arguments.update and (reader.is_outdated or output.mixes_runs(page.read_text())):
                    page.write_text(text)
                print(f"ok      {os.path.relpath(page)}", flush=True)
            except AssertionError as mismatch:
                failures += 1
                print(f"FAILED  {os.path.relpath(page)}\n{mismatch}", flush=True)
                print(reader.execute("tail -v -n 5 *.log 2>/dev/null")[1])
    sys.exit(1 if failures else 0)


if __name__ == "__main__":
    main()
