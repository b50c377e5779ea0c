"""Makes the calls that standard input lists, through the Python package and the server in ALTHING_URL."""

import json
import sys

import althing_ledger as althing


def call(prompt: str, output: str, ward: str, person: str | None, key: str) -> None:
    @althing.audited("triage", ward=ward, **{key: lambda _: person})
    def predict(_: str) -> str:
        return output

    predict(prompt)


given = json.load(sys.stdin)
for arguments in given["calls"]:
    call(**arguments)
try:
    with althing.allowed("booker", **given["refused"]):
        sys.exit("the action was allowed")
except althing.NotAllowed:
    print("refused")
