"""The bytes of an Althing ledger: values, statements, signatures, lines and trees.

Written from chapters 2, 4 and 5 of docs/internals/specification alone. `verify_ledger.py` adds the rules.
"""

import base64
import hashlib
import json
import re
import unicodedata
from datetime import datetime, timedelta
from types import SimpleNamespace as Record

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric import mldsa

MAX = 2**53 - 1
DAY = 86400


class Fault(Exception):
    """The first thing that is wrong: a code of the specification and a sentence."""

    def __init__(self, code, text=""):
        super().__init__(f"{code}: {text}" if text else code)
        self.code = code


def need(condition, code, text=""):
    if not condition:
        raise Fault(code, text)


# --- Values (TEXT) ---


def canonical(value):
    """RFC 8785, for values whose only numbers are integers."""
    if isinstance(value, dict):
        keys = sorted(value, key=lambda key: key.encode("utf-16-be"))
        return b"{" + b",".join(canonical(key) + b":" + canonical(value[key]) for key in keys) + b"}"
    if isinstance(value, list):
        return b"[" + b",".join(map(canonical, value)) + b"]"
    return json.dumps(value, ensure_ascii=False).encode()


def parse(text):
    """The value of canonical JSON; anything else is refused, never repaired."""

    def no_float(number):
        raise ValueError(f"{number} is no integer")

    def depth(value):
        inside = value.values() if isinstance(value, dict) else value if isinstance(value, list) else None
        return 0 if inside is None else 1 + max(map(depth, inside), default=0)

    def integer(digits):
        need(abs(int(digits)) <= MAX, "line.data", f"{digits} is too large")
        return int(digits)

    try:
        value = json.loads(text, parse_float=no_float, parse_constant=no_float, parse_int=integer)
        need(depth(value) <= 32, "line.data", "nested too deep")
        need(canonical(value) == text, "line.data", "not canonical JSON")
    except (ValueError, RecursionError) as error:
        raise Fault("line.data", str(error)) from error
    return value


def is_time(text):
    if not isinstance(text, str) or not re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z", text, re.ASCII):
        return False
    try:
        return datetime.fromisoformat(text[:-1]).year >= 1970
    except ValueError:
        return False


def later(time, seconds):
    try:
        moment = datetime.fromisoformat(time[:-1]) + timedelta(seconds=seconds)
    except OverflowError:
        moment = datetime.max
    return moment.isoformat(timespec="microseconds") + "Z"


def is_plain(text):
    # Python 3.11 has Unicode 14; these seven characters became Cf later.
    return text == text.strip() and not any(
        unicodedata.category(c) in ("Cc", "Cf") or 0x13439 <= ord(c) <= 0x1343F for c in text)


def is_base64(text):
    try:
        return isinstance(text, str) and base64.b64encode(base64.b64decode(text, validate=True)).decode() == text
    except ValueError:
        return False


def fits(value, form):
    """Whether a value has a form: a dict of members (`?` if optional), a list, a pattern, a test or a value."""
    if isinstance(form, dict):
        return (isinstance(value, dict)
                and all(key in value or key.endswith("?") for key in form)
                and all(fits(item, form.get(key, form.get(key + "?", never))) for key, item in value.items()))
    if isinstance(form, list):
        return isinstance(value, list) and all(fits(item, form[0]) for item in value)
    if isinstance(form, re.Pattern):
        return isinstance(value, str) and form.fullmatch(value) is not None
    return form(value) if callable(form) else type(value) is type(form) and value == form


def never(_):
    return False


def number(least, most=MAX):
    return lambda value: type(value) is int and least <= value <= most


def text(most):
    return lambda value: isinstance(value, str) and len(value.encode()) <= most


def empty(value):
    return value == []


def one_of(*forms):
    return lambda value: any(fits(value, form) for form in forms)


def ascending(form, order=lambda value: value):
    """A set: a list that is not empty, in ascending order, without repetition."""
    return lambda values: fits(values, [form]) and values != [] and values == sorted(set(values), key=order)


def is_scope(scope):
    return (isinstance(scope, dict) and 1 <= len(scope) <= 64
            and all(re.fullmatch(r"[a-z0-9_.-]{1,64}", key) for key in scope)
            and all(fits(value, number(0) if key.startswith("max_") else ascending(re.compile("[ -~]{1,256}")))
                    for key, value in scope.items()))


def overlap(one, other):
    return all(key.startswith("max_") or set(one[key]) & set(other[key]) for key in one.keys() & other.keys())


def within(inner, outer):
    return all(key in inner and (inner[key] <= value if key.startswith("max_") else set(inner[key]) <= set(value))
               for key, value in outer.items())


HASH = re.compile(r"[0-9a-f]{64}")
UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
NODE = re.compile(r"did:pqaid:[0-9a-f]{64}")
NAME = re.compile(r"[a-z0-9.-]{1,64}")
SUBJECT = re.compile(r"(?=.{1,256}\Z)(did|urn):[!-9;-~]+:[!-~]+")
TARGET = one_of(SUBJECT, "*")
KEY = {"algorithm": re.compile("ML-DSA-(44|65|87)"), "public_key": is_base64}
KEYS = {"node": NODE, "proof": is_base64, "voting_key": KEY, "machine_key?": KEY}
TITLE = lambda value: fits(value, text(256)) and value != "" and is_plain(value)
GROUP = lambda value: isinstance(value, str) and 1 <= len(value) <= 64 and is_plain(value)
GRANTS = ("authorize-model", "authorize-agent", "delegation")

REQUIREMENT = {"name": NAME, "kinds": ascending(one_of(*GRANTS), GRANTS.index), "scope?": is_scope, "approvers?": number(1),
               "weight?": re.compile(r">?(0|[1-9]\d*)/[1-9]\d*"), "voting_seconds?": number(1, 90 * DAY), "early?": False,
               "roles?": lambda roles: isinstance(roles, dict) and roles != {} and all(
                   fits(role, NAME) and fits(least, number(1)) for role, least in roles.items())}
HOST = {"node": NODE, "url?": text(MAX)}
FOUNDING = {"created_at": is_time, "name": GROUP, "nonce": text(MAX), "policy": [REQUIREMENT], "host": HOST,
            "founders": [{"name": NAME, "voting_key": KEY, "weight": number(1), "roles?": ascending(NAME),
                          "machine_key?": KEY, "domain?": NAME}]}

TERMS = {"subject": SUBJECT, "scope?": is_scope, "duration_seconds?": number(0), "expires_at?": is_time,
         "not_before?": is_time, "fresh_within?": number(0), "replaces?": ascending(UUID)}
REVOKE = {"subject": SUBJECT, "grant_id?": UUID}
MEMBER = {"name": NAME, "weight": number(1), "roles?": ascending(NAME), "domain?": NAME}
ACTIONS = {
    "authorize-model": TERMS, "authorize-agent": TERMS, "delegation": {"parent": UUID, "terms": TERMS},
    "revoke-model": REVOKE, "revoke-agent": REVOKE, "revoke-delegation": REVOKE,
    "emergency-freeze": {"target": TARGET, "duration_seconds": number(0)}, "lift-freeze": {"target": TARGET},
    "add-node": {"keys": KEYS, **MEMBER}, "remove-node": {"node": NODE}, "replace-key": {"keys": KEYS},
    "change-node": {"node": NODE, "weight?": number(1), "name?": NAME, "roles?": one_of(empty, ascending(NAME)),
                    "domain?": NAME},
    "update-policy": {"policy": [REQUIREMENT]},
}


def is_action(action):
    kind = action.get("kind") if isinstance(action, dict) else None
    return kind in ACTIONS and fits(action, {"kind": kind, **ACTIONS[kind]})


# By operation: the domain tag, the longest statement, its form, and where it names its signer and its time (SIGN).
STATEMENTS = {
    "proposal_created": ("proposal", 256, {
        "action": is_action, "created_at": is_time, "description": text(16384), "ledger": HASH,
        "parameters?": lambda value: isinstance(value, dict) and value != {}, "proposer": NODE, "title": TITLE}, "proposer", "created_at"),
    "vote_cast": ("ballot", 100, {
        "cast_at": is_time, "decision": re.compile("approve|reject|abstain"), "ledger": HASH, "proposal": HASH,
        "rationale": text(16384), "voter": NODE}, "voter", "cast_at"),
    "proposal_withdrawn": ("withdrawal", 4, {
        "ledger": HASH, "proposal": HASH, "proposer": NODE, "withdrawn_at": is_time}, "proposer", "withdrawn_at"),
    "key_rotated": ("rotation", 32, {"keys": KEYS, "ledger": HASH, "rotated_at": is_time}, None, "rotated_at"),
    "records_anchored": ("records", 4, {
        "anchored_at": is_time, "ledger": HASH, "log": NAME, "node": NODE, "root": HASH, "size": number(0)},
        "node", "anchored_at"),
}


HOST_CHANGE = {"signatures": lambda value: isinstance(value, dict) and all(fits(node, NODE) for node in value) and fits([*value.values()], [is_base64]),
               "statement": {"host": HOST, "ledger": HASH, "root": HASH, "size": number(1), "term": number(1)}}
BALLOT = {"signature": is_base64, "statement": STATEMENTS["vote_cast"][2]}
TWO_BALLOTS = {"first": BALLOT, "second": BALLOT}
HEAD = {"posix_seconds": number(0), "root": HASH, "signature": is_base64, "size": number(0)}
TWO_HEADS = {"first": HEAD, "second": HEAD, "node": NODE, "origin": text(255), "divergence?": {"path": [HASH], "root": HASH}}
SAID = {"signature": is_base64, "value?": HASH, "earlier_round?": number(0)}
TWO_MESSAGES = {"first": SAID, "second": SAID, "height": number(0), "ledger": HASH, "node": NODE, "round": number(0),
                "step": one_of("propose", "prevote", "precommit")}
EVIDENCE = {"ballots": TWO_BALLOTS, "consensus": TWO_MESSAGES, "heads": TWO_HEADS}


# --- Hashes, keys and signatures ---


def sha(data):
    return hashlib.sha256(data).digest()


def merkle_root(leaves):
    """RFC 6962, in one pass: the roots of complete subtrees, the largest first."""
    roots = []
    for count, leaf in enumerate(leaves, 1):
        root = sha(b"\0" + leaf)
        while count % 2 == 0:
            root, count = sha(b"\1" + roots.pop() + root), count // 2
        roots.append(root)
    root = roots.pop() if roots else sha(b"")
    while roots:
        root = sha(b"\1" + roots.pop() + root)
    return root


def continues(small, large, path, small_root, large_root):
    """Whether a consistency proof leads from both roots (RFC 9162, section 2.1.4.2)."""
    path = [bytes.fromhex(node) for node in path]
    if small & (small - 1) == 0:
        path.insert(0, small_root)
    one, other = small - 1, large - 1
    while one & 1:
        one, other = one >> 1, other >> 1
    if not path:
        return False
    first = second = path[0]
    for node in path[1:]:
        if other == 0:
            return False
        if one & 1 or one == other:
            first, second = sha(b"\1" + node + first), sha(b"\1" + node + second)
            while one and not one & 1:
                one, other = one >> 1, other >> 1
        else:
            second = sha(b"\1" + second + node)
        one, other = one >> 1, other >> 1
    return other == 0 and (first, second) == (small_root, large_root)


def signed_by(key, signature, message):
    scheme = getattr(mldsa, key["algorithm"].replace("-", "") + "PublicKey")
    try:
        scheme.from_public_bytes(base64.b64decode(key["public_key"])).verify(base64.b64decode(signature), message)
        return True
    except (InvalidSignature, ValueError):
        return False


def message(tag, statement):
    return f"althing/{tag}/v1\n".encode() + canonical(statement)


def node_id(key):
    return "did:pqaid:" + hashlib.sha3_256(base64.b64decode(key["public_key"])).hexdigest()


def cosigned_message(node, origin, seconds, size, root):
    """What members sign for a checkpoint (CKPT-4)."""
    node, origin = node.encode(), origin.encode()
    return (b"subtree/v1\n\0" + bytes([len(node)]) + node + seconds.to_bytes(8, "big")
            + bytes([len(origin)]) + origin + bytes(8) + size.to_bytes(8, "big") + root)


def consensus_message(place, said):
    """What a member signs for one step of a cluster's consensus (EVID-3)."""
    def optional(value):
        return b"\0" if value is None else b"\1" + value
    return (b"althing/consensus/v1\n" + bytes.fromhex(place["ledger"])
            + bytes([["propose", "prevote", "precommit"].index(place["step"])])
            + place["height"].to_bytes(8, "big") + place["round"].to_bytes(4, "big")
            + optional(bytes.fromhex(said["value"]) if "value" in said else None)
            + (optional(said["earlier_round"].to_bytes(4, "big") if "earlier_round" in said else None)
               if place["step"] == "propose" else b"")
            + bytes.fromhex(place["node"].rsplit(":", 1)[1]))


def proposal_id(digest):
    bits = bytearray(bytes.fromhex(digest)[:16])
    bits[6], bits[8] = bits[6] & 0x0F | 0x80, bits[8] & 0x3F | 0x80
    return re.sub(r"(.{8})(.{4})(.{4})(.{4})(.{12})", r"\1-\2-\3-\4-\5", bits.hex())


# --- Lines and files (LINE, FILE) ---

LINE = re.compile(
    rb'\{"v":1,"seq":([1-9]\d{0,15}),"batch":\[([1-9]\d{0,15}),([1-9]\d{0,15})\],"timestamp":"([^"]{27})",'
    rb'"operation":"([a-z_]{1,64})","data":(\{.*\}),"prev_hash":"([0-9a-f]{64})","entry_hash":"([0-9a-f]{64})"\}')


def read_lines(path, count=0):
    """The lines of a ledger after the first `count`, without their line feeds; checks the files of a directory."""
    folder = path / "ledger" if (path / "ledger").is_dir() else path
    files = sorted(folder.glob("*.jsonl")) if folder.is_dir() else [folder]
    seals = {}
    if (folder / "SHA256SUMS").is_file():
        for line in (folder / "SHA256SUMS").read_text().splitlines():
            digest, _, name = line.partition("  ")
            seals[name] = digest
    for file in files:
        need(folder == file or file.name == f"{count + 1:020}.jsonl", "segment.gap", f"{file.name} after line {count}")
        digest = hashlib.sha256()
        with open(file, "rb") as lines:
            while line := lines.readline(2**20 + 1):
                need(line.endswith(b"\n") or len(line) <= 2**20, "line.too-long")
                need(line.endswith(b"\n"), "replay.incomplete-batch", "the last write is not complete")
                digest.update(line)
                count += 1
                yield line[:-1]
        need(seals.get(file.name, digest.hexdigest()) == digest.hexdigest(), "segment.seal", file.name)


def read_entry(line, last):
    """The entry of a line, which must continue the last one."""
    if re.search(rb',"entry_hash":"[0-9a-f]{64}"\}\Z', line):
        need(sha(line[:-81]).hex().encode() == line[-66:-2], "chain.hash", "the line was changed")
    try:
        line.decode()
    except UnicodeDecodeError as error:
        raise Fault("line.utf8", str(error)) from error
    need(line.startswith(b'{"v":1,'), "line.version")
    parts = LINE.fullmatch(line)
    need(parts, "line.malformed")
    seq, i, n = (int(part) for part in parts.groups()[:3])
    time, operation, data, link, digest = parts.groups()[3:]
    entry = Record(seq=seq, batch=(i, n), time=time.decode(), operation=operation.decode(), data=parse(data),
                   hash=digest.decode())
    need(is_time(entry.time), "line.malformed", "its time")
    need(seq == last.seq + 1, "chain.sequence", f"number {seq} after {last.seq}")
    need(link.decode() == last.hash, "chain.link", "it does not continue the line before")
    j, m = last.batch
    need((i, n) == (j + 1, m) if j < m else i == 1 <= n, "chain.batch", f"{i} of {n} after {j} of {m}")
    need(entry.time >= last.time, "chain.time", "earlier than the line before")
    return entry
