import Lean.Data.Json
import Model.Schedule

/-!
# The model's values as JSON

Scopes and policies have the ledger's own format. A variant is `{"name": [fields]}`, which keeps the
committed file small. `tests/it/rules/vectors/format.rs` reads them, and names the fields.
-/

open Lean (Json ToJson toJson)

private def fields {α} [ToJson α] (pairs : List (String × α)) : List (String × Json) :=
  pairs.map fun (key, value) => (key, toJson value)

instance : ToJson Scope where
  toJson scope :=
    let limits := scope.limits.map fun (key, limit) => ("max_" ++ key, limit)
    .mkObj (fields scope.values ++ fields limits)

instance : ToJson Context where
  toJson context :=
    let amounts := context.amounts.map fun (key, amount) => (key, toString amount)
    .mkObj (fields (context.values ++ amounts))

instance : ToJson Share where
  toJson
    | .atLeast numerator denominator => s!"{numerator}/{denominator}"
    | .moreThan numerator denominator => s!">{numerator}/{denominator}"

deriving instance ToJson for GrantKind, Decision, Status

private def proposalKind : GrantKind → String
  | .model => "authorize-model"
  | .agent => "authorize-agent"
  | .delegation => "delegation"

def policyJson (policy : Policy) : Json :=
  toJson <| policy.mapIdx fun index { kinds, scope, rule } => json% {
    name: $(toString index),
    kinds: $(kinds.map proposalKind),
    scope: $scope,
    weight: $(rule.weight),
    approvers: $(rule.approvers),
    roles: $(Json.mkObj (fields rule.roles)),
    voting_seconds: $(rule.votingPeriod),
    early: $(rule.allowsEarly)
  }

instance : ToJson Member where
  toJson member := json% [$(member.weight), $(member.roles)]

instance : ToJson Target where
  toJson
    | .everything => "*"
    | .subject subject => subject

instance : ToJson Origin where
  toJson
    | .model => "model"
    | .agent => "agent"
    | .delegatedFrom parent => json% {delegated_from: $parent}

instance : ToJson Expiry where
  toJson
    | .never => "never"
    | .atTime time => json% {at_time: $time}
    | .after duration => json% {after: $duration}

instance : ToJson Action where
  toJson
    | .grant { origin, subject, scope, notBefore, expiry, replaces } =>
      json% {grant: [$origin, $subject, $scope, $notBefore, $expiry, $replaces]}
    | .revoke kind subject only => json% {revoke: [$kind, $subject, $only]}
    | .freeze target duration => json% {freeze: [$target, $duration]}
    | .liftFreeze target => json% {lift_freeze: $target}
    | .addMember member => json% {add_member: $member}
    | .removeMember member => json% {remove_member: $member}
    | .setWeight member weight => json% {set_weight: [$member, $weight]}
    | .setRoles member roles => json% {set_roles: [$member, $roles]}
    | .replaceKey member => json% {replace_key: $member}
    | .setPolicy policy => json% {set_policy: $(policyJson policy)}

instance : ToJson Input where
  toJson
    | .propose proposer action => json% {propose: [$proposer, $action]}
    | .cast vote { voter, signedAt, choice := .single decision rationale } =>
      json% {cast: [$vote, $voter, $signedAt, $decision, $rationale]}
    | .cast vote { voter, signedAt, choice := .equivocation } =>
      json% {accuse: [$vote, $voter, $signedAt]}
    | .withdraw vote member => json% {withdraw: [$vote, $member]}
    | .wait duration => json% {wait: $duration}
