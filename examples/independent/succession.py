"""Which members a verifier trusts at the end of a receipt, by RCPT-8 of the specification alone."""

# `ledger_format` has no annotations.
# mypy: allow-untyped-calls

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any

from ledger_format import canonical, message, node_id, proposal_id, sha, signed_by

Json = dict[str, Any]
DECISIONS = ("node_added", "node_changed", "node_removed", "key_replaced")


@dataclass(frozen=True)
class Member:
    node: str
    name: str
    weight: int
    machine_key: Json  # The key for heads, which may be the voting key.
    voting_key: Json


Group = dict[str, Member]
# A state record's members, and a function that tells whether a majority of a group signed a checkpoint over it.
Recorded = tuple[list[Json], Callable[[Group], bool]]


def head_key(keys: Json) -> Json:
    key: Json = keys.get("machine_key") or keys["voting_key"]
    return key


def founders(founding: Json) -> Group:
    members = (
        Member(node_id(one["voting_key"]), one["name"], one["weight"], head_key(one), one["voting_key"])
        for one in founding["founders"]
    )
    return {member.node: member for member in members}


def registered_keys(entry: Any) -> Json | None:
    """The keys that an entry gives to a member."""
    holder = {"key_rotated": "statement", "node_added": "member"}.get(entry.operation)
    keys: Json | None = None
    if holder:
        keys = entry.data[holder]["keys"]
    elif entry.operation == "key_replaced":
        keys = entry.data["keys"]
    return keys


def recorded_group(members: list[Json], founding: Json, earlier: list[Any]) -> Group:
    """The members of a state record, each with the voting key that was registered with its key for heads."""
    known = [(one.node, one.machine_key, one.voting_key) for one in founders(founding).values()]
    known += [(keys["node"], head_key(keys), keys["voting_key"]) for keys in map(registered_keys, earlier) if keys]
    voting = {(node, canonical(head)): key for node, head, key in known}
    return {
        one["node"]: Member(
            one["node"], one["name"], one["weight"], one["key"],
            voting.get((one["node"], canonical(one["key"]))) or one["key"],
        )
        for one in members
    }


def set_keys(group: Group, keys: Json) -> None:
    if member := group.get(keys["node"]):
        group[member.node] = replace(member, machine_key=head_key(keys), voting_key=keys["voting_key"])


def apply(group: Group, action: Json) -> None:
    match action["kind"]:
        case "add-node":
            keys = action["keys"]
            member = Member(keys["node"], action["name"], action["weight"], head_key(keys), keys["voting_key"])
            group.setdefault(member.node, member)
        case "change-node" if action["node"] in group and "weight" in action:
            group[action["node"]] = replace(group[action["node"]], weight=action["weight"])
        case "remove-node":
            group.pop(action["node"], None)
        case "replace-key":
            set_keys(group, action["keys"])


def follow(founding: Json, entries: list[Any], recorded: dict[int, Recorded], with_ballots: bool) -> Group:
    """The trusted group after the entries of a receipt's history."""
    ledger = sha(canonical(founding)).hex()
    group = founders(founding)
    proposals: dict[str, tuple[str, Json]] = {}
    approvals: set[tuple[str, str]] = set()

    def has_signed(node: str, tag: str, signed: Json) -> bool:
        statement = signed["statement"]
        if statement["ledger"] != ledger or node not in group:
            return False
        return bool(signed_by(group[node].voting_key, signed["signature"], message(tag, statement)))

    applied = set()
    for index, entry in enumerate(entries):
        statement = entry.data.get("statement", {})
        if entry.operation == "key_rotated":
            if has_signed(statement["keys"]["node"], "rotation", entry.data):
                set_keys(group, statement["keys"])
        elif entry.seq in recorded:
            members, is_signed_by = recorded[entry.seq]
            if is_signed_by(group):
                group = recorded_group(members, founding, entries[:index])
        elif not with_ballots:
            continue
        elif entry.operation == "proposal_created":
            digest = sha(canonical(statement)).hex()
            proposals[proposal_id(digest)] = (digest, statement["action"])
        elif entry.operation == "vote_cast":
            if statement["decision"] == "approve" and has_signed(statement["voter"], "ballot", entry.data):
                approvals.add((statement["proposal"], statement["voter"]))
        elif entry.operation in DECISIONS and entry.data["proposal_id"] in proposals:
            digest, action = proposals[entry.data["proposal_id"]]
            approving = sum(member.weight for member in group.values() if (digest, member.node) in approvals)
            if digest not in applied and 2 * approving > sum(member.weight for member in group.values()):
                applied.add(digest)
                apply(group, action)
                if action["kind"] == "replace-key":
                    approvals = {approval for approval in approvals if approval[1] != action["keys"]["node"]}
    return group
