"""Print the seconds that Cedar takes for one authorization.

    python3 cedar.py policies|entities GRANTS

Each grant lets one model run in `prod` until it expires, unless the model is frozen. `policies`
writes one policy per grant. `entities` uses a single policy and stores grants as attributes.

Only the time that cedarpy measures around Cedar's `is_authorized` counts: no Python, parsing or
request building. It is rounded down to whole microseconds, which favours Cedar.
"""

import statistics
import sys

import cedarpy

EXPIRY = 2_000_000_000


def policy(principal: str, environments: str, expiry: str) -> str:
    """Return the policy for a grant."""
    return (
        f'permit({principal}, action == Action::"run", resource) '
        f"when {{ {environments}.contains(context.environment) && context.now < {expiry} }} "
        "unless { principal.frozen };"
    )


def request(model: str, environment: str = "prod", now: int = EXPIRY - 1) -> dict[str, object]:
    """Return a request to run a model."""
    return {
        "principal": f'Model::"{model}"',
        "action": 'Action::"run"',
        "resource": 'Service::"api"',
        "context": {"environment": environment, "now": now},
    }


def measure(encoding: str, grants: int) -> float:
    """Return the median evaluation time of an allowed request."""
    models = [f"m{number}" for number in range(grants)]
    attributes = {"frozen": False, "environments": ["prod"], "expiry": EXPIRY}
    entities = [
        {"uid": {"type": "Model", "id": model}, "attrs": attributes, "parents": []}
        for model in models
    ]
    if encoding == "policies":
        rules = [policy(f'principal == Model::"{m}"', '["prod"]', str(EXPIRY)) for m in models]
    else:
        rules = [policy("principal", "principal.environments", "principal.expiry")]
    denied = [request("unknown"), request("m0", environment="test"), request("m0", now=EXPIRY)]
    allowed = [request("m0")] * max(9, 500 // len(rules))
    results = cedarpy.is_authorized_batch(denied + allowed, "\n".join(rules), entities)
    if [result.allowed for result in results] != [False] * len(denied) + [True] * len(allowed):
        sys.exit("Cedar's answers differ from Althing's")
    micros = [float(result.metrics["authz_duration_micros"]) for result in results[len(denied) :]]
    return statistics.median(micros) / 1e6


if __name__ == "__main__":
    print(measure(sys.argv[1], int(sys.argv[2])))
