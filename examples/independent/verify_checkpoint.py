#!/usr/bin/env python3
"""Check a checkpoint or a receipt of an Althing ledger, by docs/internals/specification/5-checkpoints.md alone.

    python3 verify_checkpoint.py CHECKPOINT DIR            does the ledger hold what its members signed?
    python3 verify_checkpoint.py RECEIPT --ledger HASH     what does the receipt prove to somebody without the ledger?
"""

import argparse
import base64
import json
import sys
from datetime import UTC, datetime
from itertools import pairwise
from pathlib import Path

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from ledger_format import (
    HASH,
    LINE,
    NODE,
    UUID,
    Fault,
    Record,
    canonical,
    continues,
    cosigned_message,
    fits,
    is_time,
    later,
    merkle_root,
    message,
    need,
    number,
    parse,
    proposal_id,
    sha,
    signed_by,
)
from succession import follow, founders, recorded_group, registered_keys
from verify_ledger import signing_key, verify

TYPES = {"ML-DSA-44": b"\x06", "ML-DSA-65": b"\xffalthing/ml-dsa-65/subtree/v1",
         "ML-DSA-87": b"\xffalthing/ml-dsa-87/subtree/v1"}
CAVEATS = {
    "minority": "The signers have no majority in the receipt's own group.",
    "ballots": "A change of members rests on ballots, which prove that approving votes were signed, not that the vote passed.",
    "ledger-id-only": "A former majority could invent a history for someone who knows only the ledger id.",
}
CONFIRMATION = {"at": is_time, "installation": UUID, "ledger": HASH, "member": NODE, "since?": number(0), "stop?": {
    "last_stopped_at?": is_time, "lost": number(0), "others": [UUID], "outlasted": number(0), "proposal": UUID,
    "decided_at": is_time, "running": number(0), "stopped": number(0), "within_ms?": number(0)}}


def read_checkpoint(note, members):
    """What a checkpoint states, and which of these members signed it (CKPT-2 to CKPT-5)."""
    head, _, tail = note.partition("\n\n")
    try:
        origin, size, root = head.split("\n")
        prefix, ledger, term = origin.rsplit("/", 2)
        root = base64.b64decode(root, validate=True)
        need(prefix == "althing/v1" and str(int(size)) == size and str(int(term)) == term and len(root) == 32, "")
        lines = [line.split(" ") for line in tail.removesuffix("\n").split("\n")]
        signatures = [(node, base64.b64decode(text, validate=True)) for _, node, text in lines]
        need(tail.endswith("\n") and all(dash == "—" for dash, _, _ in lines), "")
    except (ValueError, Fault) as error:
        raise Fault("checkpoint.malformed", "not the text of a checkpoint") from error
    signers = []
    for node, signature in signatures:
        member = members.get(node)
        if not member:
            continue
        key = signing_key(member)
        key_id = sha(node.encode() + b"\n" + TYPES[key["algorithm"]] + base64.b64decode(key["public_key"]))[:4]
        if signature[:4] == key_id:
            signed = cosigned_message(node, origin, int.from_bytes(signature[4:12], "big"), int(size), root)
            need(signed_by(key, base64.b64encode(signature[12:]), signed), "checkpoint.signature", member.name)
            signers.append(member)
    weight = sum(member.weight for member in {member.node: member for member in signers}.values())
    return Record(ledger=ledger, size=int(size), root=root, signers=[member.name for member in signers],
                  settled=2 * weight > sum(member.weight for member in members.values()))


def check_ledger(note, path):
    """A ledger matches a checkpoint if it has that root over as many entries (CKPT-7)."""
    state, last, hashes = verify(path)
    members = {node: member for node, member in state.members.items() if not member.left}
    checkpoint = read_checkpoint(note, members)
    need(checkpoint.ledger == state.ledger, "checkpoint.other-ledger")
    need(checkpoint.size <= last.seq, "checkpoint.truncated", f"{checkpoint.size} entries signed, {last.seq} here")
    need(merkle_root(hashes[:checkpoint.size]) == checkpoint.root, "checkpoint.inconsistent")
    print(f"The ledger holds the {checkpoint.size} entries that {', '.join(checkpoint.signers) or 'nobody'} signed.")
    print("More than half of the weight signed." if checkpoint.settled else "That is not more than half of the weight.")


def root_by(leaf, index, size, path):
    """The root to which an inclusion proof leads (RFC 6962, 2.1.1)."""
    need(0 <= index < size, "receipt.proof", "no such place")
    node, last = sha(b"\0" + leaf), size - 1
    for other in path:
        need(last and fits(other, HASH), "receipt.proof", "not a path to the root")
        other = bytes.fromhex(other)
        if index % 2 or index == last:
            node = sha(b"\1" + other + node)
            while index % 2 == 0 and index:
                index, last = index // 2, last // 2
        else:
            node = sha(b"\1" + node + other)
        index, last = index // 2, last // 2
    need(last == 0, "receipt.proof", "too short")
    return node


def read_record(proof, entries, key):
    """The record of a receipt, which must be under an anchor among its entries (RCPT-5, REC-8)."""
    line = proof["line"].encode()
    parts = LINE.fullmatch(line)
    need(parts and sha(line[:-81]).hex().encode() == parts[8], "chain.hash", "the record of the receipt")
    seq, leaf, data = int(parts[1]), bytes.fromhex(parts[8].decode()), json.loads(parts[6])

    def is_under(anchor):
        try:
            return root_by(leaf, seq - 1, anchor["size"], proof["path"]).hex() == anchor["root"]
        except Fault:
            return False

    anchors = (entry.data["statement"] for entry in entries if entry.operation == "records_anchored")
    anchor = next(filter(is_under, anchors), None)
    need(anchor, "receipt.proof", "the record is under no anchor")
    if key is not None:
        key, sealed = bytes.fromhex(key), base64.b64decode(data["output"], validate=True)
        need(sealed[24:56] == sha(b"commit1" + key), "receipt.proof", "the key is not that of the record")
        try:
            plain = AESGCM(sha(b"cipher1" + key)).decrypt(bytes(12), sealed[56:], None)
        except InvalidTag as error:
            raise Fault("receipt.proof", "the record does not decrypt") from error
        withheld, _, output = plain.decode().partition("\n")
        data |= {"output": output, "withheld": json.loads(withheld)}
    return f"{anchor['node']} anchored record {seq} at {anchor['anchored_at']}: {json.dumps(data)}"


def read_entries(proofs, checkpoint):
    """The entries of a receipt, which must be under its checkpoint (RCPT-2)."""
    entries = []
    for proof in proofs:
        line = proof["line"].encode()
        parts = LINE.fullmatch(line)
        need(parts and sha(line[:-81]).hex().encode() == parts[8], "chain.hash", "an entry of the receipt")
        entry = Record(seq=int(parts[1]), time=parts[4].decode(), operation=parts[5].decode(),
                       data=parse(parts[6]), hash=bytes.fromhex(parts[8].decode()))
        root = root_by(entry.hash, entry.seq - 1, checkpoint.size, proof["path"])
        need(root == checkpoint.root, "receipt.proof", f"entry {entry.seq}")
        entries.append(entry)
    return entries


def read_history(history, checkpoint):
    """A history's entries, and its recorded groups by entry (RCPT-6)."""
    entries, recorded = read_entries(history["entries"], checkpoint), {}
    need(all(one.seq < other.seq for one, other in pairwise(entries)), "receipt.history", "the order of its entries")
    records = {entry.seq: entry.data["group"] for entry in entries if entry.operation == "state_recorded"}
    for item in history["checkpoints"]:
        earlier = read_checkpoint(item["checkpoint"], {})
        if earlier.size < checkpoint.size:
            is_extended = continues(earlier.size, checkpoint.size, item["consistency"], earlier.root, checkpoint.root)
        else:
            is_extended = (earlier.size, earlier.root, item["consistency"]) == (checkpoint.size, checkpoint.root, [])
        need(earlier.ledger == checkpoint.ledger and is_extended, "receipt.history", "a checkpoint of another history")
        is_recorded = records.get(item["entry"]) == sha(canonical(item["group"])).hex()
        need(is_recorded and item["entry"] <= earlier.size and item["entry"] not in recorded, "receipt.history", "a group")
        recorded[item["entry"]] = (item["group"]["members"],
                                   lambda group, note=item["checkpoint"]: read_checkpoint(note, group).settled)
    return entries, recorded


def trust(receipt, founding, changes, recorded, is_first_version):
    """The receipt's signers and its caveats, if the founders lead to them (RCPT-8, RCPT-9)."""
    def is_signed(with_ballots):
        return read_checkpoint(receipt["checkpoint"], follow(founding, changes, recorded, with_ballots)).settled

    own = read_checkpoint(receipt["checkpoint"], recorded_group(receipt["group"]["members"], founding, []))
    needs_ballots = not is_signed(with_ballots=False)
    need((own.settled or is_first_version) and (not needs_ballots or is_signed(with_ballots=True)),
         "receipt.too-few-signatures", f"only {', '.join(own.signers) or 'nobody'}")
    return own.signers, ["minority"] * (not own.settled) + ["ballots"] * needs_ballots + ["ledger-id-only"]


def check_receipt(text, ledger, time):
    """What a receipt proves to somebody who knows the ledger's id, and so its founders (RCPT-2 to RCPT-4)."""
    receipt, key, history = parse(text.removesuffix(b"\n")), None, None
    if receipt["format"] == "althing.disclosure/1":
        receipt, key = receipt["receipt"], receipt["key"]
    if receipt["format"] == "althing/receipt/v2":
        receipt, history = receipt["receipt"], receipt["history"]
    checkpoint = read_checkpoint(receipt["checkpoint"], {})
    entries = read_entries(receipt["entries"], checkpoint)
    founding = next((one.data["statement"] for one in entries if one.operation == "ledger_created"), None)
    need(founding and sha(canonical(founding)).hex() == ledger, "receipt.no-trust", "the founding is another")
    need(checkpoint.ledger == ledger, "checkpoint.other-ledger")
    changes, recorded = read_history(history, checkpoint) if history is not None else ([], {})
    record = entries[-1]
    need(record.operation == "state_recorded" and record.seq == checkpoint.size, "receipt.proof", "no state at the end")
    need(sha(canonical(receipt["group"])).hex() == record.data["group"], "receipt.proof", "the group")
    signers, caveats = trust(receipt, founding, changes, recorded, history is None)
    print(f"{', '.join(signers)} signed the state of {record.time}.")
    print(f"Trust starts with the founders {', '.join(one.name for one in founders(founding).values())}.")
    for caveat in caveats:
        print(f"{CAVEATS[caveat]} [{caveat}]")
    if receipt["format"] == "althing/stop-receipt/v1":
        return check_stop(receipt, entries, ledger, founding, changes)
    for held in receipt["held"]:
        root = root_by(canonical(held["grant"]), held["index"], record.data["grants_count"], held["path"])
        need(root.hex() == record.data["grants"], "receipt.proof", "the grants")
    if "record" in receipt or key is not None:
        print(read_record(receipt["record"], entries, key))
        print("The verdict in the record is that member's own. A receipt lacks past freezes, so it can't confirm it.")
        try:
            print(answer(receipt, record.time, time))
        except Fault as error:
            print(f"The receipt does not show that the grant holds today, which does not affect the record. {error}")
    else:
        print(answer(receipt, record.time, time))


def outcome(statements, entry, time):
    """What one member's statements say of a stop that was decided in an entry (CONF-3)."""
    statements = sorted(statements, key=lambda one: one["at"])
    counts = {one["installation"]: one["stop"] for one in statements if "stop" in one}
    enrolled = {one["installation"]: one.get("since", entry) < entry for one in statements if "stop" not in one}
    current = {one for one, count in counts.items() if count["decided_at"] == time}
    awaited = {other for count in counts.values() for other in count["others"]} | enrolled.keys()
    if any(count["stopped"] + count["outlasted"] + count["lost"] != count["running"] for count in counts.values()):
        return "still running"
    if any(count["lost"] for count in counts.values()):
        return "lost contact"
    if not current or max(len(counts), len(enrolled)) >= 64 or any(enrolled.get(one, True) for one in awaited - current):
        return "no confirmation"
    retired = {one["installation"] for one in statements if not one.keys() & {"stop", "since"} and one["at"] > time}
    if any(other in retired and other not in counts for count in counts.values() for other in count["others"]):
        return "no confirmation"
    if any(count["outlasted"] for count in counts.values()):
        return "ran until it was allowed again"
    if any(count["stopped"] and not count.keys() & {"last_stopped_at", "within_ms"} for count in counts.values()):
        return "an operator declared a silent process or machine stopped"
    times = [count.get("within_ms") if one in current else None for one, count in counts.items() if count["running"]]
    if not times:
        return "no known process to end"
    return "stopped" if None in times else f"stopped within {max(times)} ms"


def predates(statements, entry):
    """Whether a stop that was decided in an entry is from before these statements (CONF-6)."""
    starts = [one["since"] for one in statements if "since" in one]
    return not any("stop" in one for one in statements) and bool(starts) and min(starts) >= entry


def opens(entry, proposal):
    """Whether an entry opens the vote on a proposal."""
    if entry.operation != "proposal_created":
        return False
    return proposal_id(sha(canonical(entry.data["statement"])).hex()) == proposal


def members_before(seq, receipt, founding, changes):
    """Each member's name and weight just before an entry, as far as the receipt shows them (CONF-5)."""
    if not changes:
        return {member["node"]: (member["name"], member["weight"]) for member in receipt["group"]["members"]}
    members = {node: (one.name, one.weight) for node, one in founders(founding).items()}
    for entry in changes:
        if entry.seq >= seq:
            continue
        if entry.operation == "node_added":
            member = entry.data["member"]
            members[member["keys"]["node"]] = (member["name"], member["weight"])
        elif entry.operation == "node_changed" and entry.data["change"]["node"] in members:
            change = entry.data["change"]
            name, weight = members[change["node"]]
            members[change["node"]] = (name, change.get("weight", weight))
        elif entry.operation == "node_removed":
            members.pop(entry.data["node"], None)
    return members


def check_stop(receipt, entries, ledger, founding, changes):
    """The decision in a receipt for a stop, and what each member confirmed (CONF-5)."""
    about = {entry.operation: entry for entry in entries if entry.data.get("proposal_id") == receipt["proposal"]}
    effect, decision = about.get("freeze_imposed") or about.get("authorization_revoked"), about.get("consensus_reached")
    need(effect and decision, "receipt.no-stop")
    members = {member["node"]: member for member in receipt["group"]["members"]}
    for signed in receipt["confirmations"]:
        one = signed["statement"]
        need(fits(one, CONFIRMATION) and one["member"] in members, "receipt.confirmation", "not a member's statement")
        is_signed = signed_by(members[one["member"]]["key"], signed["signature"], message("confirmation", one))
        need(is_signed, "receipt.confirmation", "its signature")
        is_about = "stop" not in one or one["stop"]["proposal"] == receipt["proposal"]
        need(one["ledger"] == ledger and is_about, "receipt.confirmation", "it is for another stop or ledger")
    subject, cause = (effect.data["target"], "frozen") if "target" in effect.data else (effect.data["subject"], "revoked")
    print(f"{subject} was {cause} at {decision.time}.")
    opening = next((entry for entry in entries if opens(entry, receipt["proposal"])), None)
    if cause == "revoked" and (not opening or "grant_id" in opening.data["statement"]["action"]):
        print(f"  only the grants {', '.join(effect.data['grant_ids'])}")
    then = members_before(decision.seq, receipt, founding, changes)
    at_opening = members_before(opening.seq, receipt, founding, changes) if opening else {}
    listed = max(sum(weight for _, weight in group.values()) for group in (at_opening, then))
    if listed < decision.data["total"]:
        print(f"  members with a weight of {decision.data['total'] - listed} are left out")
    for entry in entries:
        if entry.operation == "authorization_granted" and entry.seq < decision.seq:
            terms, grant = entry.data["terms"], entry.data["grant_id"]
            if subject in ("*", terms["subject"]) and grant in effect.data.get("grant_ids", [grant]):
                for digest in terms.get("scope", {}).get("artifact", []):
                    if not digest.startswith("layout:"):
                        print(f"  model files of {terms['subject']}: {digest}")
    statements = [signed["statement"] for signed in receipt["confirmations"]]
    voting_keys = [keys["voting_key"] for keys in [*founding["founders"], *map(registered_keys, changes)] if keys]
    for entry in changes:
        if entry.operation == "node_added" and entry.seq > decision.seq:
            members.pop(entry.data["member"]["keys"]["node"], None)
    statements = [one for one in statements if one["member"] in members]
    members |= {node: {"name": name, "key": None} for node, (name, _) in then.items() if node not in members}
    for node, member in members.items():
        own = [one for one in statements if one["member"] == node]
        if not own and member["key"] in voting_keys or predates(own, decision.seq) or predates(statements, decision.seq):
            print(f"  {member['name']}: cannot confirm")
        else:
            print(f"  {member['name']}: {outcome(own, decision.seq, decision.time)}")
    print("This proves what the members signed, not that they told the truth.")
    print("It covers the processes that were reported to the members, and counts a silent one as ended after its term.")


def answer(receipt, recorded_at, time):
    """Whether the grant holds at a time, in any context that its scope has (CON-20)."""
    chain, grant = {held["grant"]["grant_id"]: held["grant"] for held in receipt["held"]}, receipt["grant"]
    lines = []
    while grant:
        need(grant in chain, "grant.over", f"{grant} did not hold then")
        one = chain[grant]
        terms, subject = one["terms"], one["terms"]["subject"]
        need(terms.get("not_before", "") <= time < one.get("expires_at", "~"), "grant.over", "by its own terms")
        need("fresh_within" not in terms or time < later(recorded_at, terms["fresh_within"]), "receipt.too-old")
        for target in ("*", subject):
            need(receipt["group"]["freezes"].get(target, "") <= time, "grant.frozen", target)
        lines.append(f"{subject} has grant {grant}, with the scope {canonical(terms.get('scope', {})).decode()}.")
        grant = one.get("parent")
    return "\n".join(lines)


def main():
    parser = argparse.ArgumentParser(description="Check a checkpoint or a receipt of an Althing ledger.")
    parser.add_argument("file", type=Path, help="the checkpoint or the receipt")
    parser.add_argument("directory", type=Path, nargs="?", help="the ledger that a checkpoint is about")
    parser.add_argument("--ledger", metavar="HASH", help="the id of the ledger that a receipt is about")
    arguments = parser.parse_args()
    try:
        if arguments.directory:
            check_ledger(arguments.file.read_text(), arguments.directory)
        elif arguments.ledger:
            now = datetime.now(UTC).isoformat(timespec="microseconds")[:26] + "Z"
            check_receipt(arguments.file.read_bytes(), arguments.ledger, now)
        else:
            parser.error("say which ledger: a directory for a checkpoint, --ledger HASH for a receipt")
    except (Fault, KeyError, TypeError, ValueError, FileNotFoundError, PermissionError) as error:
        sys.exit(f"It does not hold. {error}")


if __name__ == "__main__":
    main()
