"""The simulator's long runs and figures. `.ci/simulate` runs this with the program in $ALTHING."""

import json
import os
import resource
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).parents[3]

# Each fault: its mode, the file, the text to replace, and the replacement. PLANTED is true while it is active.
FAULTS = {
    "a quorum of a third": (
        "cluster",
        "crates/simulator/src/cluster/rounds.rs",
        "let thresholds = ThresholdParams::default();",
        "let mut thresholds = ThresholdParams::default(); if PLANTED { thresholds.quorum = thresholds.honest; }",
    ),
    "values with refused commands are valid": (
        "cluster",
        "src/ledger/cluster.rs",
        "Ok(_) => {}",
        "Ok(_) => {} Err(_) if PLANTED => {}",
    ),
    "votes that conflict with a decision are not compared": (
        "cluster",
        "src/ledger/cluster/watch.rs",
        "found.is_contradiction().then_some(found)",
        "(found.is_contradiction() && !PLANTED).then_some(found)",
    ),
    "a former host ignores the election": (
        "host",
        "crates/hosting/src/node/host_writer/election.rs",
        "change_role(self.directory.dir(), Some(url))?;",
        "if PLANTED { return Ok(()); } change_role(self.directory.dir(), Some(url))?;",
    ),
    "peers drop pending stops": (
        "host",
        "crates/hosting/src/node/peers/exchange.rs",
        "fn lacks_any(&self, statements: &[Command]) -> bool {",
        "fn lacks_any(&self, statements: &[Command]) -> bool { if PLANTED { return false; }",
    ),
    "a pending stop never denies": (
        "host",
        "crates/hosting/src/protocol/stops/count.rs",
        "self.passes(&signers, at)",
        "self.passes(&signers, at).filter(|_| !PLANTED)",
    ),
}

# Shrinking reruns a scenario hundreds of times, so under a time budget it ends early. Its result still shows the fault.
SHRINKER = Path("crates/simulator/src/shrink.rs")
SHRINKING = "for _ in 0..MOST_RUNS {"
SHRINKING_BRIEFLY = """
    let begun = std::time::Instant::now();
    for _ in (0..MOST_RUNS).take_while(|_| begun.elapsed().as_secs() < 10) {
"""


def althing(*arguments, planted="", exits=(0,)):
    """The program's output."""
    command = [os.environ["ALTHING"], *map(str, arguments)]
    done = subprocess.run(command, env={**os.environ, "PLANTED": planted}, capture_output=True, text=True, check=False)
    assert done.returncode in exits, f"{arguments}: exit {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


def timed(*arguments):
    """The program's JSON output and CPU seconds."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    report = json.loads(althing("--json", *arguments))
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return report, after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def gallery():
    """Every scenario repeats byte for byte, and its export verifies."""
    for scenario in sorted((ROOT / "examples/scenarios").glob("*.toml")):
        can_export = "\nrules =" not in scenario.read_text()
        outputs = []
        for _ in range(2):
            with tempfile.TemporaryDirectory() as work:
                page, ledger = Path(work, "run.html"), Path(work, "export")
                export = ["--export", ledger] if can_export else []
                report = althing("--json", "simulate", "run", scenario, "--html", page, *export, exits=(0, 20))
                lines = [path.read_bytes() for path in sorted(ledger.glob("ledger/*.jsonl"))]
                outputs.append((report, page.read_bytes(), lines))
                if can_export:
                    althing("--ledger", ledger, "--state", Path(work, "state"), "verify")
        assert outputs[0] == outputs[1], f"{scenario.name} does not repeat"
        breach = json.loads(report)["breach"]
        print(f"{scenario.stem}: {breach['found'] if breach else 'all invariants held'}")


def search(mode):
    """Tries seeds a few at a time, until all are done or the time is up."""
    first = int(os.environ.get("ALTHING_SEED", "0"))
    end = first + int(os.environ.get("ALTHING_SIMULATIONS", "1000"))
    deadline = time.monotonic() + float(os.environ.get("ALTHING_SEARCH_SECONDS", "inf"))
    seed = first
    cpu_seconds = 0
    while seed < end:
        # A seed of the host mode takes seconds, so five of them would overrun the budget.
        runs = min(1 if mode == "host" else 5, end - seed)
        _, seconds = timed("simulate", "search", "--mode", mode, "--from", seed, "--runs", runs)
        cpu_seconds += seconds
        seed += runs
        if time.monotonic() >= deadline:
            break
    print(f"{mode}: seeds {first}..{seed} held, {(seed - first) / cpu_seconds:.1f} per CPU second", flush=True)


def seeds():
    """Random scenarios hold every invariant."""
    for mode in ("rules", "cluster", "host"):
        search(mode)


def scaling():
    """Ten times the heights cost at most 13 times as much."""
    costs = []
    for votes in (6, 60):
        plans = ", ".join(f"{{ day = {day}, propose.authorize = 'model-{day}' }}" for day in range(votes))
        text = f"name = 'x'\nmode = 'cluster'\nmembers = [{{ name = 'node', count = 10 }}]\nvotes = [{plans}]"
        with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
            file.write(text)
            file.flush()
            report, seconds = timed("simulate", "run", file.name)
        heights = report["rounds"][-1]["height"]
        costs.append(seconds / heights)
        print(f"{heights} heights of 10 nodes: {seconds:.2f} CPU seconds")
    ratio = 10 * costs[1] / costs[0]
    print(f"10 times the heights cost {ratio:.1f} times as much")
    assert ratio <= 13


def places():
    """Each fault still has its place in the source. `.ci/run` checks this, so that a refactoring notices."""
    for name, (_, path, old, _) in FAULTS.items():
        assert Path(path).read_text().count(old) == 1, f"{path} no longer has the place for: {name}"
    assert SHRINKER.read_text().count(SHRINKING) == 1, f"{SHRINKER} no longer has its loop"


def plant():
    """Puts all faults into the source tree in the working directory, each behind $PLANTED."""
    places()
    for name, (_, path, old, new) in FAULTS.items():
        source = Path(path).read_text()
        is_active = f'std::env::var("PLANTED").is_ok_and(|name| name == "{name}")'
        Path(path).write_text(source.replace(old, new.replace("PLANTED", is_active)))
    if "ALTHING_SEARCH_SECONDS" in os.environ:
        SHRINKER.write_text(SHRINKER.read_text().replace(SHRINKING, SHRINKING_BRIEFLY))


def find(name):
    """The search finds a planted fault, and shrinks it to a scenario that holds without the fault."""
    found = json.loads(althing("--json", "simulate", "search", "--mode", FAULTS[name][0], planted=name, exits=(20,)))
    scenario, report = found["counterexample"]["scenario"], found["counterexample"]["report"]
    members = scenario.count("[[members]]")
    with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
        file.write(scenario)
        file.flush()
        althing("simulate", "run", file.name, "--seed", report["seed"])
    print(f"{name}: seed {report['seed']}, shrunk to {members} members: {report['breach']['found']}", flush=True)


def planted():
    """Every planted fault is found."""
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        list(pool.map(find, FAULTS))


if __name__ == "__main__":
    steps = {step.__name__: step for step in (gallery, seeds, scaling, places, plant, planted)}
    for name in sys.argv[1:]:
        steps[name]()
