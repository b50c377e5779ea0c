"""A wrapper leaves the terminal as it was, and keeps the effect of `nohup`. ALTHING names the program."""

import os
import signal
import subprocess
import termios

from support.processes import background
from support.waiting import TIMEOUT_SECONDS, wait_until

from group import GroupTest


class Wrapper(GroupTest):
    def setUp(self):
        super().setUp()
        self.decide("authorize-model chat")
        self.place = {"env": self.host.env, "cwd": self.home}

    def take(self, name, wrapper):
        """Waits until the command has written a file, and removes it."""
        wait_until((self.home / name).exists, name, process=wrapper)
        (self.home / name).unlink()

    def test_a_stopped_command_leaves_the_echo_on(self):
        keyboard, terminal = os.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        command = self.host.command("run chat -- sh -c 'stty -echo; : > started; read line'")
        streams = dict.fromkeys(["stdin", "stdout", "stderr"], terminal)
        wrapper = subprocess.Popen(["setsid", "--ctty", *command], **streams, **self.place)
        self.addCleanup(wrapper.kill)

        self.take("started", wrapper)
        self.assertFalse(termios.tcgetattr(keyboard)[3] & termios.ECHO)
        self.host.run("block chat")
        self.assertEqual(wrapper.wait(TIMEOUT_SECONDS), 3)
        self.assertTrue(termios.tcgetattr(keyboard)[3] & termios.ECHO)

    def test_a_command_is_resumed_under_nohup_with_its_whole_environment(self):
        script = """trap ": > stopped; exit" TERM; printenv server.port >> found; : > started
            while :; do sleep 0.1; done"""
        command = self.host.command(f"run chat --resume -- bash -c '{script}'")
        quiet = dict.fromkeys(["stdout", "stderr"], subprocess.DEVNULL)
        with background("env", "server.port=8000", "nohup", *command, **quiet, **self.place) as wrapper:
            self.take("started", wrapper)
            self.host.run("block chat")
            self.take("stopped", wrapper)
            self.host.run("unblock chat")
            self.take("started", wrapper)
        self.assertEqual((self.home / "found").read_text(), "8000\n8000\n")

    def test_a_resumed_command_ignores_a_hangup_only_under_nohup(self):
        # The shell outlives its own hangup only if it has inherited that the signal is ignored.
        script = """trap ": > stopped; exit" TERM; : > started
            until [ -e go ]; do sleep 0.1; done; rm go; kill -HUP $$; exit 7"""
        command = self.host.command(f"run chat --resume -- sh -c '{script}'")
        quiet = dict.fromkeys(["stdout", "stderr"], subprocess.DEVNULL)
        for start, code in ((["nohup"], 7), (["env", "--default-signal=HUP"], 128 + signal.SIGHUP)):
            with background(*start, *command, **quiet, **self.place) as wrapper:
                self.take("started", wrapper)
                self.host.run("block chat")
                self.take("stopped", wrapper)
                self.host.run("unblock chat")
                self.take("started", wrapper)
                (self.home / "go").touch()
                self.assertEqual(wrapper.wait(TIMEOUT_SECONDS), code)
