"""Uses the client that is generated from the server's description: client.py URL TOKEN."""

import sys

from althing_client import AuthenticatedClient
from althing_client.api.default import cast_vote, check_authorization, get_status, list_proposals
from althing_client.models import CastVoteBody, Decision

url, token = sys.argv[1:]
client = AuthenticatedClient(base_url=url, token=token)
answer = check_authorization.sync(client=client, subject="urn:model:triage", kind="model")
assert answer.allowed is True, answer
status = get_status.sync(client=client)
assert (status.health.role, status.health.lag_entries) == ("host", 0), status.health
[proposal] = list_proposals.sync(client=client, status="open").proposals
vote = CastVoteBody(decision=Decision.REJECT, rationale="Said in Python.")
voted = cast_vote.sync(proposal.proposal_id, client=client, body=vote)
assert voted.proposals[0].reject_weight == 1, voted
assert voted.proposals[0].action.subject == "urn:model:other", voted
assert cast_vote.sync("unknown", client=client, body=vote).code == "proposal.unknown"

# `mcp` is not the first kind of enforcement point, so the client has to accept every name of an enum.
lease = {
    "id": "00000000-0000-4000-8000-000000000001",
    "point": "mcp",
    "kind": "model",
    "subject": "urn:model:triage",
    "context": {},
    "grant": answer.grant,
    "entry": 1,
    "machine": "ward",
    "started_at": answer.at,
}
client.get_httpx_client().post("/v1/leases", json={"leases": [lease]}).raise_for_status()
assert [running.point for running in get_status.sync(client=client).leases] == ["mcp"]
