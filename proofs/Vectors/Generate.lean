import Vectors.Random
import Vectors.Recording

/-!
# Random histories

Uniformly random inputs would rarely pass a vote, let alone change the group during another. So the
generator looks at the model's state to choose each input, and each history follows a theme.
-/

open Random

abbrev Generator := StateT Recording IO

private def current : Generator State := return (← get).state

private def submit (input : Input) : Generator Unit := modify (·.input input)

/-- Members approve in a random order. Unless `toTheEnd`, they stop just short of deciding. -/
private def campaign (id : VoteId) (toTheEnd : Bool) : Generator Unit := do
  for voter in ← shuffle (List.range (← current).group.size) do
    let state ← current
    let some vote := state.findVote id | return
    let ballot : Ballot := { voter, signedAt := state.now, choice := .single .approve }
    if toTheEnd || !(vote.receive state.group ballot).passesEarly state.group then
      submit (.cast id ballot)

private def proposal (choose : State → IO Action) (decidedPercent : Nat) : Generator Unit := do
  let state ← current
  submit (.propose (← below state.group.size) (← choose state))
  if ← percent 90 then
    campaign state.nextVote (toTheEnd := ← percent decidedPercent)

/-- A ballot that may be stale, repeated, postdated, an equivocation, or from a non-elector. -/
private def strayBallot (vote : Vote) : Generator Unit := do
  let state ← current
  let voter ← below state.group.size
  let previous := ((vote.positions voter).map (·.signedAt)).getD state.now
  let signedAt ← pick [state.now, state.now, state.now, previous, previous - 1, state.now + 1]
  let choice ← pick [.single .approve, .single .approve, .single .approve "why",
    .single .reject, .single .reject, .single .abstain, .equivocation]
  submit (.cast vote.id { voter, signedAt, choice })

/-- Waits until a moment at which some rule changes its answer, or until a second before it. -/
private def waitForBoundary : Generator Unit := do
  let state ← current
  let grantTimes := state.grants.issued.flatMap fun grant =>
    match grant.expiry with
    | .never => [grant.notBefore]
    | .atTime time => [grant.notBefore, time]
    | .after duration => [grant.notBefore, grant.grantedAt + duration]
  let boundaries := grantTimes
    ++ state.openVotes.map (·.deadline)
    ++ state.grants.freezes.map (·.endsAt)
    ++ state.group.freezeSupport.map fun (_, decidedAt) => decidedAt + days 30
  if let some time ← pick? (boundaries.filter (state.now < ·)) then
    submit (.wait (time - state.now - (← below 2)))

private def checkGrants : Generator Unit := do
  for grant in ← subset 60 (← current).grants.issued do
    let context ← context grant.scope
    modify (·.check grant.kind grant.subject context)

/-- What happens between one proposal and the next. -/
private def interlude (waitPercent : Nat) : Generator Unit := do
  if ← percent waitPercent then
    waitForBoundary
  else if ← percent 50 then
    submit (.wait 1)

  let member ← below (← current).group.size
  if ← percent 4 then
    modify (·.rotateKey member)
  if let some vote ← pick? (← current).openVotes then
    if ← percent 15 then
      submit (.withdraw vote.id (← pick [vote.proposer, member]))
    for _ in [0:← below 4] do
      strayBallot vote
  checkGrants

private def changesDuringVotes : Generator Unit := do
  proposal grant (decidedPercent := 0)
  proposal (← pick [grant, freeze, revocation, governance]) (decidedPercent := 0)
  for _ in [0:4] do
    proposal governance (decidedPercent := 85)
    interlude (waitPercent := 5)

/-- A grant needs a role, which members gain and lose during the vote. -/
private def shiftingRoles : Generator Unit := do
  let rule : Rule := { roles := [("safety", ← pick [1, 2, 3])], allowsEarly := ← percent 50 }
  proposal (fun _ => pure (.setPolicy [{ kinds := [.model, .agent], rule }])) (decidedPercent := 100)
  proposal grant (decidedPercent := 50)
  for _ in [0:4] do
    let member ← below (← current).group.size
    proposal (fun _ => return .setRoles member (← roles)) (decidedPercent := 100)

/-- Votes pass in a random order, so some are superseded and others can no longer be executed. -/
private def competingVotes : Generator Unit := do
  proposal delegation (decidedPercent := 100)
  proposal freeze (decidedPercent := 100)
  let actions ← pick [[governance], [delegation, revocation], [freeze, liftFreeze]]
  for _ in [0:5] do
    proposal (← pick actions) (decidedPercent := 0)
  for vote in ← shuffle (← current).openVotes do
    campaign vote.id (toTheEnd := true)

private def repeatedFreezes : Generator Unit := do
  proposal grant (decidedPercent := 100)
  for _ in [0:7] do
    proposal (← pick [freeze, freeze, freeze, liftFreeze]) (decidedPercent := 75)
    interlude (waitPercent := 50)

private def delegationChains : Generator Unit := do
  for _ in [0:6] do
    proposal delegation (decidedPercent := 95)
  checkGrants
  for _ in [0:2] do
    proposal (← pick [revocation, freeze, delegation]) (decidedPercent := 100)
    interlude (waitPercent := 50)

private def anything : Generator Unit := do
  for _ in [0:8] do
    let action ← pick [grant, grant, delegation, revocation, freeze, liftFreeze, governance]
    proposal action (decidedPercent := 55)
    interlude (waitPercent := 20)

/-- The themes are short, because the model has no daily budget and must stay within it (CON-16). -/
def randomHistory : IO Recording := do
  let theme ← pick [changesDuringVotes, changesDuringVotes, shiftingRoles, competingVotes,
    repeatedFreezes, delegationChains, anything]
  let (_, recording) ← theme.run { founders := ← group }
  return recording
