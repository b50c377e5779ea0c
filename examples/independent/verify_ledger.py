#!/usr/bin/env python3
"""Check an Althing ledger with a program that shares no code with Althing.

It checks every byte, hash and signature, and replays the rules: each entry must be what they lead to.
Written from docs/internals/specification alone.

    python3 verify_ledger.py DIR
"""

import argparse
import json
import sys
from fractions import Fraction
from pathlib import Path

from ledger_format import (
    DAY,
    EVIDENCE,
    FOUNDING,
    GRANTS,
    HOST_CHANGE,
    MAX,
    STATEMENTS,
    Fault,
    Record,
    canonical,
    consensus_message,
    continues,
    cosigned_message,
    fits,
    is_base64,
    later,
    merkle_root,
    message,
    need,
    node_id,
    overlap,
    proposal_id,
    read_entry,
    read_lines,
    sha,
    signed_by,
    within,
)

# --- What a vote has to reach (CON-1 to CON-12) ---

BRAKE = {"weight": ">1/3"}
RECALL = {"weight": ">1/2"}
ORDER = {"weight": ">1/2", "assent": "2/3", "approvers": 2}


def base_rule(kind):
    """The requirement that every group has, and how long the vote lasts."""
    if kind == "emergency-freeze":
        return BRAKE, DAY
    if kind.startswith("revoke-") or kind == "lift-freeze":
        return RECALL, DAY
    return ORDER, (7 if kind in GRANTS else 30) * DAY


def requirements(state, action):
    """What the policy of today asks of an action."""
    if action["kind"] not in GRANTS:
        return []
    scope = action.get("terms", action).get("scope", {})
    return [one for one in state.policy if action["kind"] in one["kinds"] and overlap(one.get("scope", {}), scope)]


def deadline(state, action, opened_at):
    """The longest time of all that apply (CON-4)."""
    return later(opened_at, max([base_rule(action["kind"])[1]] + [
        one.get("voting_seconds", 0) for one in requirements(state, action)]))


def reaches(part, share, whole):
    least = Fraction(share.lstrip(">")) * whole
    return part > least if share.startswith(">") else part >= least


def tally(state, vote, others_reject=False):
    """The result of a vote as of now, as `consensus_reached` has it."""
    now = {node: member for node, member in state.members.items() if not member.left}
    total = max(sum(weight for weight, _ in vote.electorate.values()), sum(member.weight for member in now.values()))
    approvals = {node: min(vote.electorate[node][0], now[node].weight) for node, ballot in vote.ballots.items()
                 if ballot.decision == "approve" and not ballot.stale and node in now}
    if vote.action["kind"] == "emergency-freeze" and 2 * sum(approvals.values()) <= total:  # CON-23
        approvals = {node: weight for node, weight in approvals.items()
                     if vote.opened_at >= later(state.carried.get(node, "1970-01-01T00:00:00.000000Z"), 30 * DAY)}
    approve = sum(approvals.values())
    reject = total - approve if others_reject else sum(
        vote.electorate[node][0] for node, ballot in vote.ballots.items() if ballot.decision == "reject")
    shortfalls = []

    def expect(holds, **shortfall):
        if not holds and shortfall not in shortfalls:
            shortfalls.append(shortfall)

    rules = [base_rule(vote.action["kind"])[0], *vote.requirements]
    for rule in rules + [one for one in requirements(state, vote.action) if one not in rules]:
        named = {"requirement": rule["name"]} if "name" in rule else {}
        if share := rule.get("weight"):
            expect(reaches(approve, share, total), condition="weight", expected=share, found=approve, total=total, **named)
        if share := rule.get("assent"):
            expect(approve and reaches(approve, share, approve + reject),
                   condition="assent", expected=share, found=approve, rejecting=reject, **named)
        if least := min(rule.get("approvers", 0), len(vote.electorate)):
            expect(len(approvals) >= least, condition="approvers", expected=least, found=len(approvals), **named)
        for role, least in sorted(rule.get("roles", {}).items()):
            found = sum(role in vote.electorate[node][1] and role in now[node].roles for node in approvals)
            expect(found >= least, condition="role", expected=least, found=found, role=role, **named)
    result = {"approve": approve, "proposal_id": vote.id, "reject": reject, "shortfalls": shortfalls, "total": total}
    return result, approvals


def is_early(state, vote):
    """Whether a vote passes before its deadline (CON-8)."""
    rules = vote.requirements + requirements(state, vote.action)
    return all(rule.get("early", True) for rule in rules) and not tally(state, vote, True)[0]["shortfalls"]


# --- What follows from state and time (CON-13 to CON-15) ---


def next_due(state, time):
    """The next event that is due by a time, or None: its time, operation and data."""
    if state.effect:
        return state.time, *effect(state, state.effect)
    if state.overtaken:
        return state.time, "proposal_superseded", {"proposal_id": state.overtaken[0].id}
    votes = [vote for vote in state.votes.values() if vote.status == "open"]
    for vote in votes:
        if is_early(state, vote):
            return state.time, "consensus_reached", tally(state, vote)[0]
    first = min(votes, key=lambda vote: vote.deadline, default=None)
    if first and first.deadline <= time:
        state.time = first.deadline
        return first.deadline, "consensus_reached", tally(state, first)[0]
    return None


def effect(state, vote):
    """What a vote that passed leads to, or why it can't be carried out."""
    action, kind = vote.action, vote.action["kind"]
    done = {key: value for key, value in action.items() if key != "kind"}
    named = {"proposal_id": vote.id}
    try:
        check_action(state, action, state.time)
    except Fault as fault:
        return "proposal_failed", {"reason": fault.code, **named}
    if kind in GRANTS:
        terms = action.get("terms", action)
        data = {"grant_id": vote.id, "kind": kind.removeprefix("authorize-"),
                "terms": {key: value for key, value in terms.items() if key != "kind"}}
        if "parent" in action:
            data["parent"] = action["parent"]
        if "duration_seconds" in terms:
            data["expires_at"] = later(state.time, terms["duration_seconds"])
        if "expires_at" in terms:
            data["expires_at"] = terms["expires_at"]
        ids = [grant for grant in terms.get("replaces", []) if not state.grants[grant].ended]
        if ids:
            data["replaced"] = ids
        return "authorization_granted", data
    if kind.startswith("revoke-"):
        ids = sorted(grant.id for grant in grants_of(state, kind.removeprefix("revoke-"), action["subject"])
                     if not grant.ended and action.get("grant_id", grant.id) == grant.id)
        return "authorization_revoked", {
            "grant_ids": ids, "kind": kind.removeprefix("revoke-"), "subject": action["subject"], **named}
    return {
        "emergency-freeze": ("freeze_imposed", {
            "target": action.get("target"), "until": later(state.time, action.get("duration_seconds", 0)), **named}),
        "lift-freeze": ("freeze_lifted", {**done, **named}),
        "add-node": ("node_added", {"member": done, **named}),
        "change-node": ("node_changed", {"change": done, **named}),
        "remove-node": ("node_removed", {**done, **named}),
        "replace-key": ("key_replaced", {**done, **named}),
        "update-policy": ("policy_updated", {**done, **named}),
    }[kind]


def overtakes(done, older):
    """Whether carrying out one action ends an older vote on another (CON-15)."""
    kind, other = done["kind"], older["kind"]
    if "grant_id" in done:
        return done["grant_id"] in older.get("terms", older).get("replaces", [])
    if kind.startswith("revoke-"):
        return (other in GRANTS and other.removeprefix("authorize-") == kind.removeprefix("revoke-")
                and older.get("terms", older)["subject"] == done["subject"])
    if kind == "emergency-freeze":
        return other == "lift-freeze" and older["target"] == done["target"]
    if kind == other == "change-node":
        return older["node"] == done["node"] and len(older.keys() & done.keys() - {"kind", "node"}) > 0
    if kind == other == "replace-key":
        return older["keys"]["node"] == done["keys"]["node"]
    return kind == other == "update-policy"


# --- What may be proposed (ACT-3) ---


def holds(state, grant, time):
    """Whether a grant holds or will: it and all that it was passed on from."""
    if grant.ended or grant.expires_at and grant.expires_at <= time:
        return False
    return grant.parent is None or holds(state, state.grants[grant.parent], time)


def grants_of(state, kind, subject):
    return [grant for grant in state.grants.values() if grant.kind == kind and grant.terms["subject"] == subject]


def check_action(state, action, end):
    """Refuse what could not be carried out, for a vote that ends at a time."""
    kind = action["kind"]
    now = {node: member for node, member in state.members.items() if not member.left}
    if kind in GRANTS:
        terms = action.get("terms", action)
        name = kind.removeprefix("authorize-")
        if parent := action.get("parent"):
            need(parent in state.grants, "grant.unknown", parent)
            grant, depth = state.grants[parent], 1
            need(grant.kind != "model" and holds(state, grant, state.time), "grant.parent", parent)
            need(within(terms.get("scope", {}), grant.terms.get("scope", {})), "grant.scope")
            while grant.parent:
                grant, depth = state.grants[grant.parent], depth + 1
            need(depth <= 3, "grant.depth")
        need(len(grants_of(state, name, terms["subject"])) < 1000, "grant.limit")
        need(all(one in state.grants for one in terms.get("replaces", [])), "grant.unknown")
        need(not {"expires_at", "duration_seconds"} <= terms.keys(), "grant.end", "two ends")
        need(terms.get("duration_seconds") != 0, "grant.end", "at once")
        need("expires_at" not in terms or terms["expires_at"] > end, "grant.end", "before the vote ends")
    elif kind.startswith("revoke-"):
        has = [grant.id for grant in grants_of(state, kind.removeprefix("revoke-"), action["subject"])]
        need(action.get("grant_id") in [None, *has], "grant.unknown", action["subject"])
    elif kind == "emergency-freeze":
        need(0 < action["duration_seconds"] <= 3 * DAY, "freeze.duration")
    elif kind == "lift-freeze":
        need(state.freezes.get(action["target"], "") > state.time, "freeze.none", action["target"])
    elif kind == "update-policy":
        check_policy(action["policy"])
    elif kind == "add-node":
        check_claim(state, action["keys"])
        need(action["keys"]["node"] == node_id(action["keys"]["voting_key"]), "key.mismatch")
        need(all(member.name != action["name"] for member in now.values()), "member.name", action["name"])
        need(len(now) < 10000 and sum(one.weight for one in now.values()) + action["weight"] <= MAX, "member.limit")
    else:
        node = action.get("node") or action["keys"]["node"]
        need(node in now, "member.unknown", node)
        if kind == "remove-node":
            need(len(now) > 1, "member.last")
        elif kind == "replace-key":
            check_claim(state, action["keys"])
        else:
            need(len(action) > 2, "proposal.nothing")
            need(all(one.name != action.get("name") for one in now.values() if one.node != node), "member.name")
            rest = sum(one.weight for one in now.values() if one.node != node)
            need(rest + action.get("weight", now[node].weight) <= MAX, "member.limit")


def signing_key(member):
    """The key for heads (KEY-3)."""
    return member.machine_key or member.voting_key


def check_policy(policy):
    names = [one["name"] for one in policy]
    limits = [key for one in policy for key in one.get("scope", {}) if key.startswith("max_")]
    need(len(policy) <= 64 and len(set(names)) == len(names) and not limits, "policy.invalid")


def check_claim(state, keys):
    """The holder claimed its new keys for this member and ledger, and they are new (CON-17, CON-18)."""
    claim = {"ledger": state.ledger, **{key: value for key, value in keys.items() if key != "proof"}}
    need(signed_by(keys["voting_key"], keys["proof"], message("key-claim", claim)), "key.claim")
    fresh = [key["public_key"] for key in (keys["voting_key"], keys.get("machine_key")) if key]
    need(not state.keys & set(fresh) and len(set(fresh)) == len(fresh), "key.used")


# --- Causes: what members sign (SIGN, EVENT, EVID) ---


def check_cause(state, entry):
    """Refuse a cause that the rules don't take."""
    if entry.operation == "byzantine_detected":
        return check_evidence(state, entry.data)
    if entry.operation == "state_recorded":
        return need(entry.data == recorded_state(state, state.before), "replay.no-cause", "not the state of the ledger")
    tag, longest, form, signer, signed_at = STATEMENTS[entry.operation]
    need(fits(entry.data, {"signature": is_base64, "statement": form}), "event.data")
    statement = entry.data["statement"]
    node = statement[signer] if signer else statement["keys"]["node"]
    need(len(canonical(statement)) <= longest * 1024, "event.data", "too long")
    need(statement["ledger"] == state.ledger, "statement.ledger")
    need(node in state.members, "member.unknown", node)
    member = state.members[node]
    key = signing_key(member) if tag == "records" else member.voting_key
    need(signed_by(key, entry.data["signature"], message(tag, statement)), "statement.signature")
    need(statement[signed_at] <= entry.time, "statement.future")
    digest = sha(canonical(statement)).hex()
    need(digest not in state.statements, "replay.already-recorded")
    state.statements.add(digest)
    first = False
    need(not member.left or tag in ("ballot", "withdrawal"), "member.unknown", "it left the group")
    if tag == "proposal":
        action = statement["action"]
        check_action(state, action, deadline(state, action, entry.time))
        kind = action["kind"].split("-")[0]
        first = kind in ("emergency", "revoke") and (node, entry.time[:10], kind) not in state.firsts
        state.firsts.add((node, entry.time[:10], kind))
    elif tag in ("ballot", "withdrawal"):
        vote = state.votes.get(proposal_id(statement["proposal"]))
        need(vote and vote.digest == statement["proposal"], "vote.unknown", statement["proposal"])
        if tag == "ballot":
            need(node in vote.electorate, "vote.electorate", node)
            need(vote.status in ("open", "passed", "failed") and entry.time < vote.deadline, "vote.over", vote.id)
            last = vote.ballots.get(node)
            need(not last or last.cast_at <= statement["cast_at"], "vote.older")
            need(not last or last.cast_at != statement["cast_at"], "vote.contradiction", "two ballots of one instant")
            first = last is None
        else:
            need(node == vote.proposer, "proposal.proposer")
            need(vote.status == "open", "vote.over", vote.id)
            need(vote.ballots.keys() <= {node}, "proposal.voted", "somebody else has voted")
    elif tag == "records":
        log = (node, statement["log"])
        need(statement["size"] > state.logs.get(log, -1), "records.size", "the log has not grown")
        state.logs[log] = statement["size"]
    elif tag == "rotation":
        check_claim(state, statement["keys"])
    if not first:  # CON-16
        day = (node, entry.time[:10])
        state.quota[day] = state.quota.get(day, 0) + 1
        need(state.quota[day] <= 100, "member.budget", "more than 100 statements in a day")


def change_host(state, entry, hashes):
    """Members with more than half of the weight choose who writes on from here (CON-28, SIGN-8)."""
    need(fits(entry.data, HOST_CHANGE), "event.data")
    need(not state.effect and not state.overtaken, "replay.due", "a decision has to be carried out first")
    statement, now = entry.data["statement"], {node: one for node, one in state.members.items() if not one.left}
    need(len(canonical(statement)) <= 4 * 1024, "event.data", "too long")
    need(statement["ledger"] == state.ledger, "statement.ledger")
    need(statement["host"]["node"] in now, "member.unknown")
    need(statement["term"] > state.term, "host.term")
    need((statement["size"], statement["root"]) == (len(hashes), merkle_root(hashes).hex()), "host.history")
    for node, signature in entry.data["signatures"].items():
        need(node in now, "member.unknown", node)
        need(signed_by(signing_key(now[node]), signature, message("host", statement)), "statement.signature", node)
    weight = sum(now[node].weight for node in entry.data["signatures"])
    need(2 * weight > sum(one.weight for one in now.values()), "host.weight")
    state.term, state.time = statement["term"], entry.time
    state.hosts[str(state.term)] = statement["host"]["node"]
    for vote in state.votes.values():
        if vote.status == "open" and vote.deadline <= entry.time:
            vote.deadline = later(entry.time, DAY)


def check_evidence(state, data):
    """Two signed messages of one member that can't both be honest."""
    need(any(fits(data, {kind: form}) for kind, form in EVIDENCE.items()), "event.data")
    (kind, proof), = data.items()
    node, place, signed = {"ballots": two_ballots, "consensus": two_messages, "heads": two_heads}[kind](state, proof)
    need(node in state.members, "member.unknown")
    member = state.members[node]
    keys = member.past_keys + (member.past_machine_keys if kind == "heads" else [])
    for text, signature in signed:
        need(any(signed_by(key, signature, text) for key in keys), "statement.signature")
    need(place not in state.statements, "replay.already-recorded")  # EVID-4
    state.statements.add(place)


def two_ballots(state, proof):
    one, other = proof["first"]["statement"], proof["second"]["statement"]
    place = (one["ledger"], one["voter"], one["proposal"], one["cast_at"])
    need(place == (other["ledger"], other["voter"], other["proposal"], other["cast_at"]), "event.data", "two places")
    need(one["ledger"] == state.ledger, "statement.ledger")
    need(canonical(one) < canonical(other), "event.data", "not two ballots in their order")
    vote = state.votes.get(proposal_id(one["proposal"]))
    need(vote and vote.digest == one["proposal"], "proposal.unknown", one["proposal"])
    need(one["voter"] in vote.electorate, "vote.electorate", one["voter"])
    need(one["cast_at"] <= state.time, "statement.future")
    return one["voter"], place, [(message("ballot", ballot["statement"]), ballot["signature"]) for ballot in proof.values()]


def two_messages(state, proof):
    said = [proof["first"], proof["second"]]
    need(proof["ledger"] == state.ledger, "statement.ledger")
    need(said[0].get("value", "") < said[1].get("value", ""), "event.data", "not two values in their order")
    place = (proof["node"], proof["height"])
    return proof["node"], place, [(consensus_message(proof, one), one["signature"]) for one in said]


def two_heads(state, proof):
    first, second, place = proof["first"], proof["second"], proof["origin"]
    need(place.startswith(f"althing/v1/{state.ledger}/"), "statement.ledger")
    need(proof["node"] == state.hosts.get(place.split("/")[-1]), "evidence.not-host")
    need(("divergence" in proof) == (first["size"] < second["size"]), "event.data", "both can be true")
    roots = [bytes.fromhex(head["root"]) for head in (first, second)]
    if shown := proof.get("divergence"):
        other = bytes.fromhex(shown["root"])
        leads = continues(first["size"], second["size"], shown["path"], other, roots[1])
        need(other != roots[0] and leads, "event.data", "both can be true")
    else:
        need(first["size"] == second["size"] and roots[0] < roots[1], "event.data", "both can be true")
    return proof["node"], place, [
        (cosigned_message(proof["node"], place, head["posix_seconds"], head["size"], root), head["signature"])
        for head, root in zip((first, second), roots)]


def recorded_state(state, time):
    """What `state_recorded` says (RCPT-1)."""
    grants = []
    for grant in state.grants.values():
        if holds(state, grant, time):
            leaf = {"grant_id": grant.id, "granted_at": grant.granted_at, "kind": grant.kind, "terms": grant.terms,
                    "expires_at": grant.expires_at, "parent": grant.parent}
            grants.append(canonical({key: value for key, value in leaf.items() if value is not None}))
    members = [{"key": signing_key(member), "name": member.name, "node": member.node,
                "weight": member.weight} for member in state.members.values() if not member.left]
    freezes = {target: until for target, until in state.freezes.items() if until > time}
    group = canonical({"freezes": freezes, "members": members})
    return {"grants": merkle_root(grants).hex(), "grants_count": len(grants), "group": sha(group).hex()}


# --- What each event changes ---


def found(entry):
    """The state after the founding (SIGN-3, CON-27)."""
    need(entry.operation == "ledger_created", "replay.founding", "the first entry is no founding")
    need(fits(entry.data, {"signatures": [is_base64], "statement": FOUNDING}), "event.data")
    statement, signatures = entry.data["statement"], entry.data["signatures"]
    text = message("founding", statement)
    founders = statement["founders"]
    state = Record(ledger=sha(canonical(statement)).hex(), name=statement["name"], policy=statement["policy"],
                   term=0, hosts={"0": statement["host"]["node"]},
                   time=entry.time, members={}, votes={}, grants={}, freezes={}, keys=set(), statements=set(),
                   effect=None, overtaken=[], carried={}, quota={}, firsts=set(), logs={}, anchors=[])
    need(len(canonical(statement)) <= 512 * 1024, "event.data", "too long")
    need(1 <= len(founders) <= 64 and len({one["name"] for one in founders}) == len(founders), "founding.founders")
    check_policy(state.policy)
    need(statement["created_at"] <= entry.time, "statement.future")
    need(len(signatures) == len(founders), "statement.signature")
    for founder, signature in zip(founders, signatures):
        need(signed_by(founder["voting_key"], signature, text), "statement.signature", founder["name"])
        add_member(state, node_id(founder["voting_key"]), founder, founder)
    need(len(state.keys) == sum(1 + ("machine_key" in one) for one in founders), "founding.founders", "a key twice")
    need(statement["host"]["node"] in state.members, "founding.founders", "the host is no founder")
    need(sum(member.weight for member in state.members.values()) <= MAX, "member.limit")
    return state


def add_member(state, node, terms, keys):
    state.members[node] = Record(node=node, name=terms["name"], weight=terms["weight"], roles=terms.get("roles", []),
                                 domain=terms.get("domain"), left=None)
    forget_keys(state.members[node])
    set_keys(state, node, keys)


def set_keys(state, node, keys):
    member = state.members[node]
    member.voting_key, member.machine_key = keys["voting_key"], keys.get("machine_key")
    state.keys |= {key["public_key"] for key in (member.voting_key, member.machine_key) if key}
    member.past_keys.append(member.voting_key)
    member.past_machine_keys += [member.machine_key] if member.machine_key else []


def forget_keys(member):
    """What was signed with keys that the group replaced says nothing about the member (CON-11)."""
    member.past_keys, member.past_machine_keys = [], []


def decide(state, vote, result):
    """Carry out `consensus_reached`."""
    vote.status, vote.ended_at = "rejected" if result["shortfalls"] else "passed", state.time
    if vote.status == "passed":
        state.effect = vote
        carriers = tally(state, vote)[1]
        if vote.action["kind"] == "emergency-freeze" and 2 * result["approve"] <= result["total"]:
            state.carried.update(dict.fromkeys(carriers, state.time))


def take_effect(state, operation, data):
    """Carry out what a decision led to."""
    vote, state.effect = state.effect, None
    if operation == "proposal_failed":
        vote.status = "failed"
        return
    if operation == "authorization_granted":
        state.grants[vote.id] = Record(
            id=vote.id, kind=data["kind"], terms=data["terms"], parent=data.get("parent"),
            expires_at=data.get("expires_at"), granted_at=state.time, ended=None)
    for grant in data.get("replaced", []) + data.get("grant_ids", []):
        state.grants[grant].ended = state.time
    if operation == "freeze_imposed":
        state.freezes[data["target"]] = data["until"]
    elif operation == "freeze_lifted":
        del state.freezes[data["target"]]
    elif operation == "node_added":
        add_member(state, data["member"]["keys"]["node"], data["member"], data["member"]["keys"])
    elif operation == "node_changed":
        vars(state.members[data["change"]["node"]]).update(data["change"])
    elif operation == "node_removed":
        state.members[data["node"]].left = state.time
    elif operation == "policy_updated":
        state.policy = data["policy"]
    elif operation == "key_replaced":  # CON-16, CON-19
        node = data["keys"]["node"]
        forget_keys(state.members[node])
        set_keys(state, node, data["keys"])
        state.quota = {day: count for day, count in state.quota.items() if day[0] != node}
        for other in state.votes.values():
            if node in other.ballots:
                other.ballots[node].stale = True
    state.overtaken = [older for older in state.votes.values() if older.status == "open"
                       and older.number < vote.number and overtakes(vote.action, older.action)]


def take_cause(state, entry):
    """Carry out what members signed."""
    statement = entry.data.get("statement")
    if entry.operation == "proposal_created":
        action, digest = statement["action"], sha(canonical(statement)).hex()
        asked = requirements(state, action)
        electorate = {node: (one.weight, one.roles) for node, one in state.members.items() if not one.left}
        state.votes[proposal_id(digest)] = Record(
            id=proposal_id(digest), digest=digest, number=entry.seq, action=action, title=statement["title"],
            proposer=statement["proposer"], requirements=asked, electorate=electorate, ballots={}, status="open",
            opened_at=entry.time, deadline=deadline(state, action, entry.time), ended_at=None)
    elif entry.operation == "vote_cast":
        keep_ballot(state, statement, statement["decision"])
    elif entry.operation == "byzantine_detected" and "ballots" in entry.data:
        keep_ballot(state, entry.data["ballots"]["first"]["statement"], "reject")
    elif entry.operation == "proposal_withdrawn":
        vote = state.votes[proposal_id(statement["proposal"])]
        vote.status, vote.ended_at = "withdrawn", entry.time
    elif entry.operation == "records_anchored":
        state.anchors.append(statement)
    elif entry.operation == "key_rotated":
        set_keys(state, statement["keys"]["node"], statement["keys"])


def keep_ballot(state, ballot, decision):
    """The ballot that was signed last counts (CON-9)."""
    vote = state.votes.get(proposal_id(ballot["proposal"]))
    last = vote and vote.ballots.get(ballot["voter"])
    if vote and (not last or last.cast_at <= ballot["cast_at"]):
        vote.ballots[ballot["voter"]] = Record(cast_at=ballot["cast_at"], decision=decision, stale=False)


def replay(state, entry, hashes):
    """Take one entry behind others with these hashes. It must be what the rules lead to (REPLAY-1)."""
    if entry.operation == "host_changed":
        return change_host(state, entry, hashes)
    due = next_due(state, entry.time)
    if due:
        time, operation, data = due
        expected = f"{operation} at {time}: {canonical(data).decode()}"
        need((entry.time, entry.operation, entry.data) == due, "replay.due", f"expected {expected[:600]}")
        state.time = time
        if operation == "consensus_reached":
            decide(state, state.votes[data["proposal_id"]], data)
        elif operation == "proposal_superseded":
            vote = state.overtaken.pop(0)
            vote.status, vote.ended_at = "superseded", time
        else:
            take_effect(state, operation, data)
        return
    need(entry.operation != "ledger_created", "replay.founding", "a second founding")
    known = entry.operation in STATEMENTS or entry.operation in ("byzantine_detected", "state_recorded")
    need(known, "replay.no-cause", entry.operation)
    state.before, state.time = state.time, entry.time
    check_cause(state, entry)
    take_cause(state, entry)


# --- The report ---


def verify(path):
    """Replay a ledger: its state, its last entry and the hashes of all. Ends the program at the first fault."""
    state, hashes, last = None, [], Record(seq=0, hash="0" * 64, batch=(0, 0), time="")
    try:
        for line in read_lines(path):
            entry = read_entry(line, last)
            if state:
                replay(state, entry, hashes)
            else:
                state = found(entry)
            last = entry
            hashes.append(bytes.fromhex(entry.hash))
        need(state, "replay.founding", "there is no entry")
        need(last.batch[0] == last.batch[1], "replay.incomplete-batch", "the last write is not complete")
    except Fault as fault:
        sys.exit(f"Line {last.seq + 1} is wrong. {fault}")
    except OSError as error:
        sys.exit(f"The ledger can't be read. {error}")
    return state, last, hashes


def summary(state, last, hashes):
    """The state at the last entry."""
    return {
        "ledger": state.ledger, "entries": last.seq, "head": last.hash, "merkle_root": merkle_root(hashes).hex(),
        "members": [{"name": one.name, "weight": one.weight, "roles": one.roles, "left_at": one.left}
                    for one in state.members.values()],
        "grants": [{"id": one.id, "kind": one.kind, "subject": one.terms["subject"],
                    "holds": holds(state, one, last.time)} for one in state.grants.values()],
        "freezes": {target: until for target, until in state.freezes.items() if until > last.time},
        "proposals": [{"id": one.id, "kind": one.action["kind"], "title": one.title, "status": one.status,
                       "deadline": one.deadline, "ended_at": one.ended_at} for one in state.votes.values()],
    }


def main():
    parser = argparse.ArgumentParser(description="Check every byte, signature and decision of an Althing ledger.")
    parser.add_argument("ledger", type=Path, help="its directory, or one file")
    parser.add_argument("--json", action="store_true", help="print the state as JSON")
    arguments = parser.parse_args()
    state, last, hashes = verify(arguments.ledger)
    now = summary(state, last, hashes)
    if arguments.json:
        print(json.dumps(now, indent=2, ensure_ascii=False))
        return
    print(f"The ledger of {state.name!r} is sound: {last.seq} entries until {last.time}.")
    print("Checked: every line, the chain, every signature, and that each entry is what the rules lead to.")
    print(f"ledger  {state.ledger}\nhead    {last.hash}\nroot    {now['merkle_root']}")
    print("\nMembers")
    for one in now["members"]:
        if not one["left_at"]:
            print(f"  {one['name']}  weight {one['weight']}  {', '.join(one['roles'])}".rstrip())
    print("\nGrants")
    for one in now["grants"]:
        print(f"  {one['subject']}  {one['kind']}  {'holds' if one['holds'] else 'is over'}")
    for target, until in now["freezes"].items():
        print(f"  {'Everything' if target == '*' else target} is frozen until {until}.")
    print("\nOpen votes")
    for one in now["proposals"]:
        if one["status"] == "open":
            print(f"  {one['title']}  {one['kind']}  until {one['deadline']}")


if __name__ == "__main__":
    main()
