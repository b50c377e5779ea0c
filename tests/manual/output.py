"""Compares the output that a page shows with what a command printed, and brings it up to date."""

import difflib
import re
from collections.abc import Iterable

ID = r"\b[0-9a-f]{8,}(?:-[0-9a-f]{4,12})*\b"
# The program abbreviates an id to this many digits, so they identify it.
SHORT = 8

TIMES = [
    r"\b\d\d? [A-Z][a-z]+ \d{4}(?: at \d\d:\d\d UTC)?",
    r"\d{4}-\d\d-\d\d(?:[ T]\d\d:\d\d(?::\d\d(?:\.\d+)?)?Z?)?",
    r"\d\d:\d\d:\d\d",
    r"\b\d+(?:\.\d+)? m?s\b",
    r"(?:\b\d+ seconds? ago|just now)",
]
PID = r"\bpid \d+"

# What may stand on a page, and the output that it then stands for.
Wildcards = dict[str, str]
IN_STORIES: Wildcards = {PID: PID}
IN_GUIDES: Wildcards = {time: time for time in TIMES} | {PID: PID, r"^…\n": r"(?:.*\n)*?", "…": ".*", " +": " +"}


class Ids:
    """Pairs each id on a page with one id of the run, and the other way round."""

    def __init__(self, pairs: Iterable[tuple[str, str]] = ()) -> None:
        self.pairs = list(pairs)

    def add(self, shown: str, printed: str) -> bool:
        """Pairs two ids, unless one of them already has another partner."""
        for old_shown, old_printed in self.pairs:
            if (old_shown[:SHORT] == shown[:SHORT]) != (old_printed[:SHORT] == printed[:SHORT]):
                return False
        self.pairs.append((shown, printed))
        return True

    def for_run(self, text: str) -> str:
        return _translated(text, self.pairs)

    def for_page(self, text: str) -> str:
        return _translated(text, [(printed, shown) for shown, printed in self.pairs])


def _translated(text: str, pairs: list[tuple[str, str]]) -> str:
    def partner(found: re.Match[str]) -> str:
        partners = [new for old, new in pairs if old[:SHORT] == found[0][:SHORT]]
        # If only the start of an id is known, the rest stays.
        start = max(partners, key=len, default="")[: len(found[0])]
        return start + found[0][len(start) :]

    return re.sub(ID, partner, text)


def _parts(shown: str, wildcards: Wildcards) -> list[str]:
    return re.split("(" + "|".join([*wildcards, ID]) + ")", shown, flags=re.M)


def _printed_parts(shown: str, printed: str, wildcards: Wildcards) -> list[tuple[str, str]] | None:
    """Each part of `shown` with what was printed in its place, or None if the two don't match."""
    parts = _parts(shown, wildcards)
    pattern = ""
    for part in parts:
        stands_for = [output for wildcard, output in wildcards.items() if re.fullmatch(wildcard, part)]
        if stands_for:
            pattern += f"({stands_for[0]})"
        elif re.fullmatch(ID, part):
            pattern += f"([0-9a-f-]{{{len(part)}}})"
        else:
            pattern += f"({re.escape(part)})"
    found = re.fullmatch(pattern, printed)
    return list(zip(parts, found.groups(), strict=True)) if found else None


def _printed_ids(shown: str, printed: str, wildcards: Wildcards) -> list[tuple[str, str]] | None:
    """Each id in `shown` with the one printed in its place, or None if the two differ in anything else."""
    parts = _printed_parts(shown, printed, wildcards)
    if parts is None:
        return None
    return [(part, actual) for part, actual in parts if re.fullmatch(ID, part)]


def with_printed_times(shown: str, printed: str, wildcards: Wildcards) -> str:
    """Gives matching output the times of this run, and keeps its ids and whatever it leaves out."""
    parts = _printed_parts(shown, printed, wildcards)
    if parts is None:
        return shown
    return "".join(actual if re.fullmatch("|".join(TIMES), part) else part for part, actual in parts)


def mixes_runs(page: str) -> bool:
    """Whether a page's output comes from several runs, so that one grant or freeze may seem to have two ends.

    A run takes minutes and terms are whole days, so the times of day of one run lie within half an hour.
    """
    transcripts = "".join(re.findall(r"```console.*?```", page, re.S))
    times = re.findall(r"\d{4}-\d\d-\d\d (\d\d):(\d\d)(?::\d\d)? UTC", transcripts)
    # Midnight is what a date without a time stands for.
    minutes = [60 * int(hour) + int(minute) for hour, minute in times if (hour, minute) != ("00", "00")]
    day = 24 * 60
    return any(30 < (minute - minutes[0]) % day < day - 30 for minute in minutes)


def match(shown: str, printed: str, known: Ids, wildcards: Wildcards) -> Ids | None:
    """Returns the known ids and those of this output, or None if the page is wrong."""
    pairs = _printed_ids(shown, printed, wildcards)
    ids = Ids(known.pairs)
    if pairs is None or not all(ids.add(*pair) for pair in pairs):
        return None
    return ids


def updated(shown: str, printed: str, known: Ids, wildcards: Wildcards) -> str:
    """The output that the page should show. It keeps the page's ids, because later commands repeat them."""
    ids = Ids(known.pairs)
    pairs = _printed_ids(shown, printed, wildcards)
    for pair in pairs or _aligned_ids(shown, printed):
        ids.add(*pair)
    if pairs is None:
        return ids.for_page(printed)

    # Only ids are wrong, so keep whatever the page leaves out.
    right = (ids.for_page(actual) for _, actual in pairs)
    return "".join(next(right) if re.fullmatch(ID, part) else part for part in _parts(shown, wildcards))


def _aligned_ids(shown: str, printed: str) -> list[tuple[str, str]]:
    """The ids that stand among the same words in two different texts."""
    old = re.findall(rf"{ID}|\w+", shown)
    new = re.findall(rf"{ID}|\w+", printed)

    def masked(words: list[str]) -> list[str]:
        return ["#" * len(word) if re.fullmatch(ID, word) else word for word in words]

    pairs = []
    for start, new_start, size in difflib.SequenceMatcher(None, masked(old), masked(new), False).get_matching_blocks():
        words = zip(old[start : start + size], new[new_start : new_start + size], strict=True)
        pairs += [pair for pair in words if re.fullmatch(ID, pair[0])]
    return pairs
