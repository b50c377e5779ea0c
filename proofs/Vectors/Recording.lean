import Vectors.Json

/-!
# Recording what the model does

Each step is stored with everything that it should lead to. Tallies are included as well as
outcomes, so a miscount is noticed even when it does not change who wins.
-/

open Lean (Json)

structure Recording where
  founders : Group
  state : State := .founded founders
  steps : Array Json := #[]

private def tallyJson (group : Group) (vote : Vote) : Json :=
  let { approve, reject, total, .. } := vote.tally group
  json% {tally: [$(vote.id), $approve, $reject, $total, $(vote.passes group)]}

private def observations (before after : State) (input : Input) : List Json :=
  let opened := (after.findVote before.nextVote).toList.map fun vote =>
    json% {opened: [$(vote.id), $(vote.deadline)]}
  let ended := (after.outcomes.drop before.outcomes.length).map fun { vote, time, status } =>
    json% {ended: [$vote, $time, $status]}

  -- A decision can change every tally, but a ballot by itself changes only one.
  let recounted :=
    if !ended.isEmpty then after.openVotes
    else if let .cast id _ := input then (after.findVote id).toList
    else []
  opened ++ ended ++ recounted.map (tallyJson after.group)

namespace Recording

def input (recording : Recording) (input : Input) : Recording :=
  let state := recording.state.step input
  let step := json% [$input, $(observations recording.state state input)]
  { recording with state, steps := recording.steps.push step }

def check (recording : Recording) (kind : GrantKind) (subject : Subject) (context : Context) :
    Recording :=
  let allowed := recording.state.grants.check recording.state.now kind subject context
  let step := json% [{check: [$kind, $subject, $context]}, [{allowed: $allowed}]]
  { recording with steps := recording.steps.push step }

/-- The model ignores a member's own key rotation, so the Rust tallies must too (CON-19). -/
def rotateKey (recording : Recording) (member : MemberId) : Recording :=
  { recording with steps := recording.steps.push (json% [{rotate_key: $member}, []]) }

/-- Lets every vote end, and returns the history as one line. -/
def finish (recording : Recording) : String :=
  let { founders, state, steps } := recording.input (.wait (days 90))
  let unrevoked := (state.grants.issued.reverse.map (·.id)).filter (· ∉ state.grants.revoked)
  Json.compress <| json% {
    founders: $(founders.members),
    policy: $(policyJson founders.policy),
    steps: $steps,
    final_weights: $(state.group.weights),
    unrevoked_grants: $unrevoked
  }

end Recording
