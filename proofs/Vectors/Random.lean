import Model.State

/-!
# Random groups, actions and requests

Values come from small pools, so that scopes overlap, subjects collide and tallies land exactly on
their thresholds. `IO.setRandSeed` makes a run repeatable.
-/

namespace Random

def below (bound : Nat) : IO Nat := IO.rand 0 (bound - 1)

def percent (chance : Nat) : IO Bool := return (← below 100) < chance

def pick? {α} (options : List α) : IO (Option α) := return options[← below options.length]?

/-- Repeating an option makes it more likely. -/
def pick {α} (options : List α) : IO α := do
  let some option ← pick? options | throw (.userError "expected at least one option")
  return option

def subset {α} (chance : Nat) (options : List α) : IO (List α) :=
  options.filterM fun _ => percent chance

def shuffle {α} (items : List α) : IO (List α) :=
  items.foldlM (init := []) fun shuffled item =>
    return shuffled.insertIdx (← below (shuffled.length + 1)) item

def roles : IO (List Role) := subset 60 ["legal", "safety"]

def subject : IO Subject := pick ["urn:x:a", "urn:x:b", "urn:x:c"]

def scope : IO Scope := do
  let environment ← subset 50 [("env", ← pick [["prod"], ["test"], ["prod", "test"]])]
  let artifact ← subset 15 [("artifact", ← pick [["v1"], ["v1", "v2"]])]
  let limits ← subset 25 [("cost", ← pick [5, 6])]
  return { values := environment ++ artifact, limits }

/-- A request that is usually, but not always, inside `scope`. -/
def context (scope : Scope) : IO Context := do
  let amounts ← subset 40 [("cost", ← pick [5, 6, 7])]
  if ← percent 70 then
    let values ← scope.values.mapM fun (key, allowed) => return (key, ← pick allowed)
    return { values, amounts }
  let values ← subset 60 [("env", ← pick ["prod", "test"]), ("artifact", ← pick ["v1", "v2"])]
  return { values, amounts }

def requirement : IO Requirement := do
  let rule : Rule := {
    weight := ← pick [.atLeast 0 1, .atLeast 1 2, .moreThan 2 3, .atLeast 3 4, .atLeast 1 1]
    approvers := ← pick [0, 0, 3, 4]
    roles := ← subset 45 [("legal", 1), ("safety", ← pick [1, 2])]
    votingPeriod := days (← pick [0, 0, 3, 14])
    allowsEarly := ← percent 75 }
  let kinds ← pick [[.model], [.agent, .delegation], [.model, .agent, .delegation]]
  return { kinds, scope := { ← scope with limits := [] }, rule }

def policy : IO Policy := do
  (List.range (← below 3)).mapM fun _ => requirement

def group : IO Group := do
  let size ← pick [1, 2, 3, 3, 3, 4, 4, 5, 5, 6, 9]
  -- With the large weights, a rounded comparison would give the wrong answer.
  let weights ← pick [[1], [1], [1, 2], [1, 2, 3], [1, 1, 5], [2 ^ 48, 2 ^ 48 + 1]]
  let members ← (List.range size).mapM fun _ =>
    return { weight := ← pick weights, roles := ← roles }
  return { members, policy := ← policy }

def terms (state : State) (origin : Origin) : IO Terms := do
  let expiries : List Expiry := [.after 0, .after (days 1), .after (days 8),
    .atTime (state.now + days 7), .atTime (state.now + days 7 + 1), .atTime (state.now + days 20)]
  return {
    origin
    subject := ← subject
    scope := ← scope
    notBefore := if ← percent 10 then state.now + days 2 else 0
    expiry := ← if ← percent 30 then pick expiries else pure .never
    replaces := ← subset 10 (state.grants.issued.map (·.id)) }

def grant (state : State) : IO Action :=
  return .grant (← terms state (← pick [.model, .model, .agent]))

def delegation (state : State) : IO Action := do
  -- Preferring the newest grant builds chains that reach the depth limit.
  let candidates := if ← percent 80 then state.grants.issued.take 1 else state.grants.issued
  let some parent ← pick? candidates | return .grant (← terms state .agent)
  let terms ← terms state (.delegatedFrom parent.id)
  return .grant (if ← percent 60 then { terms with scope := parent.scope } else terms)

def revocation (state : State) : IO Action := do
  if let some grant ← pick? state.grants.issued then
    if ← percent 80 then
      return .revoke grant.kind grant.subject (← pick [none, some grant.id])
  return .revoke (← pick [.model, .agent]) (← subject) none

def target : IO Target := do pick [.everything, .subject (← subject), .subject (← subject)]

def freeze (_ : State) : IO Action :=
  return .freeze (← target) (← pick [days 1, days 2, days 3, days 3, days 3, days 3 + 1])

def liftFreeze (state : State) : IO Action :=
  return .liftFreeze (← pick (.everything :: state.grants.freezes.map (·.target)))

def governance (state : State) : IO Action := do
  let member ← below state.group.size
  let weight ← pick [1, 2, 3]
  match ← below 6 with
  | 0 => return .addMember { weight, roles := ← roles }
  | 1 => return .removeMember member
  | 2 => return .setWeight member weight
  | 3 => return .setRoles member (← roles)
  | 4 => return .replaceKey member
  | _ => return .setPolicy (← policy)

end Random
