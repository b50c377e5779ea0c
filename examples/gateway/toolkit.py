"""A tool behind Microsoft's Agent Governance Toolkit, which leaves the decision to Althing."""

import json
import os
import sys
from urllib.parse import urlencode
from urllib.request import Request, urlopen

from agentmesh.governance import ApprovalDecision, ApprovalRequest, CallbackApproval, GovernanceDenied, govern

ALTHING = os.environ.get("ALTHING_URL", "http://127.0.0.1:8460")
TOKEN = os.environ.get("ALTHING_TOKEN", "")

POLICY = """
name: pharmacy
rules:
  - name: the group decides
    condition: action.type == 'refill'
    action: require_approval
"""


def ask_althing(request: ApprovalRequest) -> ApprovalDecision:
    """The group's answer. An exception is a no: CallbackApproval sees to that."""
    question = urlencode({"kind": "agent", "subject": request.agent_id, "context": f"tool={request.action}"})
    check_request = Request(f"{ALTHING}/v1/check?{question}", headers={"Authorization": f"Bearer {TOKEN}"})
    with urlopen(check_request, timeout=5) as response:
        answer = json.load(response)
    return ApprovalDecision(approved=answer["allowed"] is True, approver="althing", reason=answer["sentence"])


# The toolkit's rules judge the argument that is called `action`.
def refill_prescription(action: str, patient: str) -> str:
    return f"Refilled for {patient}."


refill = govern(
    refill_prescription,
    policy=POLICY,
    agent_id="did:example:pharmacist",
    approval_handler=CallbackApproval(ask_althing),
)

if __name__ == "__main__":
    try:
        print(refill(action="refill", patient="Anna"))
    except GovernanceDenied as denied:
        sys.exit(str(denied))
