"""One group's year: what happens when, and what its people do about warnings and outages."""

import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial

from channels import Reading, commands, names, paragraphs
from judge import LEAVE_OUT, LOST, UNANNOUNCED, End, Judge, end_of, files_of, subject_of
from machines import DAY, HOUR, MINUTE, WEEK, Group, Machine, iso
from support.waiting import wait_until
from work import TOLERANCE, BareCheck, GatedService, MonthlyJob, NightlyJob, PythonCaller, Token, Work, Wrapper, version

PRODUCTION = "environment=prod"
CERTIFICATE_DAYS = 255
TOKEN_DAYS = 101
DAILY_RELEASES = 4

ALARM_DELAY = 70
"""Seconds within which a server takes a silent wrapper for stopped, and records a refusal that follows others."""
GATHERING = 3
"""Seconds for which the server collects news before it writes a letter. That no letter follows is no condition."""


class Year:
    def __init__(self, group: Group, is_obedient: bool) -> None:
        self.group = group
        self.is_obedient = is_obedient
        self.steps = 0
        host = group.host
        self.pod_token = Token("pod", group.directory / "pod.token")
        self.apps_token = Token("apps", group.directory / "apps.token")

        self.chat = Wrapper(group, host, "chat")
        self.second_chat = Wrapper(group, group.second, "chat")
        self.pod = Wrapper(group, host, "triage", self.pod_token)
        self.switched = Wrapper(group, host, "translate")
        self.delegate = Wrapper(group, host, "helper")
        self.nightly = NightlyJob(group, host, "digest")
        self.bare_check = BareCheck(group, host, "ranker")
        self.follower = PythonCaller(group, host, "speller", self.apps_token)
        self.monthly = MonthlyJob(group, host, "biller")
        self.laggard = PythonCaller(group, host, "tagger", self.apps_token)
        self.upgraded = PythonCaller(group, host, "tagger", self.apps_token, "upgraded-tagger")
        self.stable = Wrapper(group, host, "router")
        self.canary = Wrapper(group, host, "router", name="canary-router")
        self.wrappers = [self.chat, self.second_chat, self.pod, self.switched, self.delegate, self.stable, self.canary]
        self.works: list[Work] = [
            *self.wrappers,
            self.nightly,
            PythonCaller(group, host, "scorer", self.apps_token),
            GatedService(group, host, "finder", self.apps_token),
            self.bare_check,
            self.follower,
            self.monthly,
            self.laggard,
            self.upgraded,
        ]
        oldest = [self.chat, self.second_chat, self.switched, self.bare_check]
        oldest += [self.follower, self.monthly, self.laggard, self.stable]
        for work in (*oldest, self.upgraded, self.canary):
            work.context = PRODUCTION
            work.files = version(work.subject, 0 if work in oldest else 1)
        self.delegate.kind = "delegation"
        self.delegate.context = "tool=balance"
        self.chat.resumes = self.second_chat.resumes = self.delegate.resumes = True

        self.judge = Judge(group, self.works)
        self._release = 0
        self._is_rolled_back = False
        self._last_grant: dict[Work, str] = {}
        self._news: dict[Machine, list[str]] = {}
        self._objections: set[str] = set()
        """The votes against which a status has advised, in the group that follows it."""
        self._tomorrow: list[Callable[[], object]] = []
        self._events: dict[int, list[Callable[[], object]]] = {
            2: [partial(self._release_daily, 1)],
            8: [self._renew_parent],
            18: [self._roll_back],
            23: [self._schedule_switch],
            24: [partial(self.switched.deploy, version("translate", 1))],
            28: [self._revoke_token],
            31: [self._retire_laggard],
            33: [self._roll_forward],
            45: [self._rotate_key],
        }
        for month in range(1, 12):
            self._events.setdefault(round(month * 52 / 12), []).append(self._release_chat)

    def play(self, weeks: int) -> None:
        try:
            self._begin()
            began = self.group.now()
            for week in range(1, weeks + 1):
                # The grants end at the hour of their votes, so six hours keep those steps apart from the weekly ones.
                week_end = began + week * WEEK + 6 * HOUR
                self._play_until(week_end)
                self._step(week_end, self._events.get(week, []))
                while events := self._tomorrow:
                    self._tomorrow = []
                    tomorrow = self.group.now() + DAY
                    self._play_until(tomorrow)
                    self._step(tomorrow, events)
        finally:
            for wrapper in self.wrappers:
                wrapper.stop()
            self.group.end()

    def _play_until(self, end: float) -> None:
        while (moment := self._next_moment()) < end:
            self._step(moment, [])

    def _begin(self) -> None:
        host = self.group.host
        self.group.subscribe()
        self.group.found(CERTIFICATE_DAYS)
        token_end = self.group.now() + TOKEN_DAYS * DAY
        created = host.run("token", "create", "pod", "--scope=record", f"--expires={iso(token_end)}")
        self.pod_token.store(created, token_end)
        self.apps_token.store(host.run("token", "create", "apps", "--scope=record"))

        self._authorize(self.chat, 90)
        days = {"triage": 500, "translate": 500, "digest": 290, "scorer": 290, "finder": 290, "ranker": 76}
        days |= {"speller": 500, "biller": 110, "tagger": 500, "upgraded-tagger": 500}
        days |= {"router": 328, "canary-router": 500}
        for work in self.works:
            if work.name in days:
                self._authorize(work, days[work.name])
        for work in (self.bare_check, self.monthly):
            self._authorize(work, 500, version(work.subject, 1))
        self._delegate()
        for wrapper in self.wrappers:
            wrapper.start()
        self._look_at_work()

    def _next_moment(self) -> float:
        """An hour before or after the next end, or when the next outage is a week old."""
        ends = [end_of(grant) for grant in self.judge.grants.values() if not grant["ended_by"]]
        ends += [self.pod_token.end, self.group.certificate_end]
        moments = [end + hours * HOUR for end in ends for hours in (-1, 1)]
        moments += [end.at + WEEK for end in self.judge.down.values()]
        return min(moment for moment in moments if moment > self.group.now() + 20 * MINUTE)

    def _step(self, moment: float, events: list[Callable[[], object]]) -> None:
        self.steps += 1
        self.group.go_to(moment)
        self.group.log(f"step {self.steps}")
        # The wrappers have run until now, even if an event is about to replace their files.
        for wrapper in filter(Wrapper.runs, self.wrappers):
            self.judge.ran(wrapper)
        self._repair()
        for event in events:
            event()
        self._look_at_work()

        screens = self._read_channels()
        if self.is_obedient:
            self._follow_advice(screens)

    def _look_at_work(self) -> None:
        ended = []
        for work in self.works:
            if not work.is_due():
                continue
            grant = work.grant()
            obstacle = work.obstacle()
            if isinstance(work, Wrapper) and work not in self.judge.down and (obstacle or not grant):
                # A connection that is already open outlives its certificate.
                self._allow_time(TOLERANCE + 10, lambda work=work: not work.runs())

            if work.runs():
                self.judge.ran(work)
                self._last_grant[work] = grant or self._last_grant[work]
                if work in self.judge.down:
                    self.judge.recovered(work)
            elif work not in self.judge.down:
                assert obstacle or not grant, f"{work} is allowed, but does not run; see {work.log.parent}"
                last = self._last_grant[work]
                cause, at = obstacle or ("grant", min(self._end_with_parents(last), self.group.now()))
                self.judge.ended(work, End(cause, at, last))
                ended.append(work)
                if self.is_obedient:
                    self.judge.find(LOST, f"{work} has stopped, for lack of a {cause}")

        for work in filter(self.judge.needs_alarm, self.judge.down):
            self._allow_time(ALARM_DELAY if work.token else 6, partial(self._shows_outage, work), interval=3)
        if ended:
            # Nobody is mailed about an outage of a few minutes.
            self.group.go_to(self.group.now() + 10 * MINUTE)

    @staticmethod
    def _allow_time(seconds: float, condition: Callable[[], bool], interval: float = 0.1) -> None:
        """Waits for something that a faulty program never does. The judge sees whether it happened."""
        with suppress(AssertionError):
            wait_until(condition, timeout=seconds, interval=interval)

    @staticmethod
    def _shows_outage(work: Work) -> bool:
        attention = work.machine.run("status")["attention"]
        return any(each["kind"] == "outage" and names(each["sentence"], work.subject) for each in attention)

    def _read_channels(self) -> dict[Machine, str]:
        """Returns the status screens that have changed."""
        screens = {}
        letter_due = 0.0
        for machine in self.group.machines:
            reading = Reading.take(machine)
            self.judge.read(machine, reading)
            has_news = reading.news() != self._news.get(machine, [])
            self._news[machine] = reading.news()
            if machine is self.group.host and (has_news or self.judge.down):
                self._wake_mail()
                letter_due = time.monotonic() + GATHERING
            if has_news and machine.server:
                screens[machine] = machine.output("status")
                self.judge.hear(machine, "status", screens[machine])
                self.group.log(screens[machine])

        time.sleep(max(0, letter_due - time.monotonic()))
        self.judge.read_mail()
        return screens

    def _wake_mail(self) -> None:
        """The server looks for news once a minute of true time, or at a new entry. An anchor is such an entry."""
        host = self.group.host
        posts = len(self.group.webhook.posts)
        self.nightly.runs()
        host.output("records", "anchor")
        self._allow_time(10, lambda: len(self.group.webhook.posts) > posts)

    def _follow_advice(self, screens: dict[Machine, str]) -> None:
        for machine, screen in screens.items():
            if commands(screen) or "certificate" in screen:
                self._obey_status(machine)

        # Only its owner knows that the script with the bare check still needs the older version.
        grant = self._last_grant[self.bare_check]
        if grant in self._grants_of("ranker", self.bare_check.files) and self.judge.was_mailed(grant):
            self._obey(self.group.host, ["propose", "renew", grant[:8], "--duration=500d"])

    def _obey_status(self, machine: Machine) -> None:
        """One command may settle several rows or lead to another, so the screen is read again after each."""
        done: list[list[str]] = []
        while True:
            screen = machine.output("status")
            if "certificate" in screen and self.group.certificate_end - self.group.now() < 60 * DAY:
                self._renew_certificate()
            elif advice := [command for command in commands(screen) if command not in done]:
                self._obey(machine, advice[0])
                done.append(advice[0])
                assert len(done) < 20, f"the advice does not end:\n{screen}"
            else:
                return

    def _obey(self, machine: Machine, command: list[str]) -> None:
        self.group.log(f"{machine.name} runs: althing {' '.join(command)}")
        if command[0] == "propose":
            self._propose(machine, *command[1:])
        elif command[:2] == ["token", "create"]:
            token = self.pod_token if command[2] == "pod" else self.apps_token
            token.store(machine.run(*command))
        elif command[0] == "vote" and command[2] == "reject":
            self._objections.add(command[1])
            machine.output(*command)
        else:
            machine.output(*command)

    def _propose(self, machine: Machine, *arguments: str) -> None:
        """Passes a proposal with the votes of its proposer and the laptop's member."""
        proposal = machine.run("propose", *arguments, "--approve")
        if not proposal["approve_weight"]:
            # To allow again what was replaced takes a vote of its own.
            machine.vote(proposal["proposal_id"], "approve")
        self.group.laptop.vote(proposal["proposal_id"], "approve")
        self._read_grants()

    def _end_with_parents(self, grant_id: str) -> float:
        """A delegation ends with its parent, which may be on the day before the play notices."""
        grant = self.judge.grants[grant_id]
        parents = [self._end_with_parents(grant["parent"])] if grant["parent"] else []
        return min([end_of(grant), *parents])

    def _read_grants(self) -> None:
        grants = self.group.host.ask("/v1/authorizations")
        self.judge.grants = {grant["id"]: grant for grant in grants["authorizations"]}
        self.group.wait_for_second()

    def _authorize(self, work: Work, days: int, files: str = "") -> None:
        files = files or work.files
        terms = [f"--scope={work.context}", f"--artifact={files}"] if files else []
        title = f"--title=Use {work.subject} {files[:8]}".strip()
        self._propose(self.group.host, "authorize-model", work.subject, *terms, f"--duration={days}d", title)

    def _delegate(self) -> None:
        host = self.group.host
        if not self._grants_of("lead"):
            scope = ["--scope=tool=pay", "--scope=tool=balance"]
            self._propose(host, "authorize-agent", "lead", *scope, "--duration=160d", "--title=Lead agent")
        parent = self._grants_of("lead")[-1]
        self._propose(host, "delegation", "helper", f"--parent={parent}", "--scope=tool=balance", "--title=Helper")

    def _grants_of(self, subject: str, files: str = "") -> list[str]:
        """The ids of the grants that have not ended, the longest last."""
        grants = sorted(self.judge.grants.values(), key=end_of)
        grants = [grant for grant in grants if subject_of(grant) == subject and files_of(grant) == files]
        return [grant["id"] for grant in grants if end_of(grant) > self.group.now()]

    def _renew_certificate(self) -> None:
        self.group.issue_certificate(500)
        assert self.group.restart_host()

    def _repair(self) -> None:
        """Ends each outage that is a week old."""
        for work, end in list(self.judge.down.items()):
            if self.group.now() < end.at + WEEK - HOUR:
                continue
            if not self.group.has_valid_certificate():
                self._renew_certificate()
            if work.token and work.token.end < self.group.now():
                work.token.store(self.group.host.run("token", "create", work.token.name, "--scope=record"))

            if work is self.second_chat:
                self._roll_forward()
            elif work is self.switched:
                self.switched.deploy(version("translate", 1))
            elif work is self.delegate:
                self._delegate()
            elif not work.grant():
                self._authorize(work, 500)
            if isinstance(work, Wrapper):
                work.start()

    def _release_chat(self) -> None:
        self._release += 1
        files = version("chat", self._release)
        self._authorize(self.chat, 90, files)
        self.chat.deploy(files)
        if not self._is_rolled_back:
            self.second_chat.deploy(files)

    def _release_daily(self, number: int) -> None:
        """A Python service moves to each release as soon as the vote has passed, a day after its proposal."""

        def deploy() -> None:
            if self._decide(vote):
                self.follower.files = version(self.follower.subject, number)
                if number < DAILY_RELEASES:
                    self._release_daily(number + 1)

        vote = self._propose_release(self.follower.subject, number, keep=range(max(0, number - 2), number))
        self._tomorrow.append(deploy)

    def _retire_laggard(self) -> None:
        """The pipeline knows only of the caller that has upgraded."""
        vote = self._propose_release(self.laggard.subject, 2, keep=[1])
        self._tomorrow.append(partial(self._decide, vote))

    def _propose_release(self, subject: str, number: int, keep: Iterable[int]) -> str:
        terms = [f"--scope={PRODUCTION}", f"--artifact={version(subject, number)}", "--duration=500d"]
        terms += [f"--keep={version(subject, kept)}" for kept in keep]
        return self.group.release(subject, *terms, f"--title=Release {number}")

    def _decide(self, vote: str) -> bool:
        """Returns whether the vote has passed."""
        if vote[:8] in self._objections:
            self.group.laptop.vote(vote, "reject", "--reason=It would stop our work")
            return False
        for machine in (self.group.host, self.group.laptop):
            machine.vote(vote, "approve")
        self._read_grants()
        return True

    def _roll_back(self) -> None:
        self._is_rolled_back = True
        self.second_chat.deploy(version("chat", self._release - 1))

    def _roll_forward(self) -> None:
        self._is_rolled_back = False
        self.second_chat.deploy(version("chat", self._release))

    def _plan(self, *arguments: str) -> str:
        plan = self.group.host.attempt("propose", *arguments, "--dry-run")
        assert plan.returncode == 0, plan.stderr
        screen = plan.stdout + plan.stderr
        self.group.log(screen)
        self.judge.hear(self.group.host, "plan", screen)
        return screen

    def _renew_parent(self) -> None:
        advice = commands(self._plan("renew", "lead"))
        if self.is_obedient and advice:
            self._obey(self.group.host, advice[0])
        else:
            self._propose(self.group.host, "renew", "lead")

    def _schedule_switch(self) -> None:
        switch = ["authorize-model", "translate", f"--scope={PRODUCTION}", f"--artifact={version('translate', 1)}"]
        switch += [f"--not-before={iso(self.group.now() + WEEK - 2 * HOUR)}", "--duration=500d", "--title=Switch"]
        replaces = f"--replaces={self._last_grant[self.switched]}"
        is_warned = any(LEAVE_OUT in part for part in paragraphs(self._plan(*switch, replaces)))
        if not (self.is_obedient and is_warned):
            switch.append(replaces)
        self._propose(self.group.host, *switch)

    def _revoke_token(self) -> None:
        host = self.group.host
        old = self.pod_token.id
        if self.is_obedient:
            screen = host.decline("token", "revoke", old)
        else:
            result = host.attempt("token", "revoke", old)
            assert result.returncode == 0, result.stderr
            screen = result.stdout + result.stderr
        self.group.log(screen)
        self.judge.hear(host, "plan", screen)

        if not self.is_obedient or "[y/N]" not in screen:
            self.pod_token.end = self.group.now()
            return
        for command in commands(screen):
            self._obey(host, command)
        wait_until(lambda: "[y/N]" not in host.decline("token", "revoke", old), "a revocation without harm", interval=2)

    def _rotate_key(self) -> None:
        host = self.group.host
        host.run("key", "new", "clinic-2")
        host.run("rotate-key", "clinic-2", "--as=clinic")
        self.group.wait_for_second()
        for file in list(host.keys.rglob("clinic.*")):
            file.unlink()
        if not self.group.restart_host():
            self.judge.find(UNANNOUNCED, "the host's server does not start after the rotation, so its clients stop")
            host.options[host.options.index("--sign-as=clinic")] = "--sign-as=clinic-2"
            assert self.group.restart_host()
