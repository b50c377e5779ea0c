#!/usr/bin/env bash
# Writes `installation` with the program of commit 5ece981: make-installation.sh PROGRAM NEW-DIRECTORY
# Its keys and token exist only for tests. `histories` is a subset of that commit's golden histories.
set -euo pipefail
program=$(realpath "$1")
mkdir "$2"
cd "$2"

old() { "$program" --ledger old --keys keys --state state --no-snapshot --json --now 2020-05-04T07:00:00Z "$@"; }
propose() { old propose "$@" --title "$1 $2" --as clinic | jq -er .proposal_id; }
pass() { id=$(propose "$@") && old vote "$id" approve --as clinic >/dev/null; }

for name in clinic Uni_Lab lab-2; do old key new "$name" --algorithm ML-DSA-44; done
echo '{"kinds": {"authorize-model": {"absolute": "3/4"}, "revoke-agent": {"timelock_seconds": 86400}}}' >policy.json
old init --name Hospitals --founder clinic:9 --founder Uni_Lab --policy policy.json
pass authorize-model urn:model:triage --scope environment=prod --scope max_rate_qps=50 --duration 90d \
    --param "artifact_digest=\"$(printf 'ab%.0s' {1..32})\""
old receipt create "$id" --as clinic -o receipt.json
old rotate-key lab-2 --as Uni_Lab
pass authorize-model urn:model:future --not-before 2020-06-01T00:00:00Z
pass authorize-model urn:model:brief --duration 2d
pass authorize-model urn:model:revoked
pass revoke-model urn:model:revoked
pass authorize-agent urn:agent:scheduler
pass delegation urn:agent:assistant --param "parent=\"$id\""
pass delegation urn:agent:helper --param "parent=\"$id\""
pass authorize-agent urn:agent:frozen
pass delegation urn:agent:under-frozen --param "parent=\"$id\""
pass emergency-freeze urn:agent:frozen --duration 3d
pass authorize-agent urn:agent:leaving
pass revoke-agent urn:agent:leaving
propose authorize-model urn:model:undecided

number=0
for model in triage revoked triage; do
    number=$((number + 1))
    echo '{"model": "urn:model:'$model'", "model_version": "1.2", "input": {"age": 61}, "request_id": "r-'$number'",
        "user_id": "patient-'$number'", "context": {"environment": "prod"}, "output_summary": {"confidence": 0.9300}}' |
        old predict record
done
old token create worker --scope predict >token.json
old checkpoint create --as clinic -o checkpoint.txt
old verify

for question in \
    "urn:model:triage --kind model --context environment="{prod,test} \
    urn:model:{triage,future,brief,revoked,undecided}" --kind model" \
    urn:agent:{scheduler,assistant,frozen,leaving}" --kind agent" \
    urn:agent:{assistant,helper,under-frozen}" --kind delegation"; do
    read -ra words <<<"$question"
    { old authorization check "${words[@]}" || true; } | jq --arg question "$question" '{$question, answer: .}'
done | jq -sc . >checks.json
rm -r policy.json state/paths
