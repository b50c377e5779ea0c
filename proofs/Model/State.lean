import Model.Grants
import Model.Vote

/-!
# The state machine

`State.apply` accepts events in any order, and ignores those that the rules refuse. The theorems
about histories hold for every list of events, so they don't depend on when votes are closed.
`Model.Schedule` picks the order that a real ledger uses.
-/

inductive Status
  | passed
  | rejected
  /-- Approved, but no longer possible to execute. -/
  | failed
  | withdrawn
  | superseded
  deriving DecidableEq

structure Outcome where
  vote : VoteId
  time : Nat
  status : Status
  deriving DecidableEq

structure State where
  now : Nat := 0
  group : Group
  grants : Grants := {}
  nextVote : VoteId := 0
  /-- Oldest first. -/
  openVotes : List Vote := []
  /-- In the order in which the votes ended. -/
  outcomes : List Outcome := []

inductive Event
  | propose (proposer : MemberId) (action : Action)
  | cast (vote : VoteId) (ballot : Ballot)
  | withdraw (vote : VoteId) (member : MemberId)
  | close (vote : VoteId)
  | wait (duration : Nat)

/-- A grant must not expire before its vote ends (CON-24). -/
def Vote.hasValidExpiry (vote : Vote) : Bool :=
  match vote.action with
  | .grant { expiry := .atTime time, .. } => vote.deadline < time
  | .grant { expiry := .after duration, .. } => 0 < duration
  | _ => true

namespace State

def founded (group : Group) : State := { group }

variable (state : State)

def findVote (id : VoteId) : Option Vote := state.openVotes.find? (·.id == id)

/-- Checked when a vote opens, and again when it passes (ACT-3). -/
def canExecute (action : Action) : Bool :=
  state.group.canApply action && state.grants.canApply state.now action

def propose (proposer : MemberId) (action : Action) : State :=
  let vote : Vote :=
    { id := state.nextVote, proposer, action, openedAt := state.now, opening := state.group }
  if state.group.has proposer && state.canExecute action && vote.hasValidExpiry then
    { state with nextVote := state.nextVote + 1, openVotes := state.openVotes ++ [vote] }
  else
    state

/-- Any elector may vote, even after its removal, but not with a future date (SIGN-2, SIGN-5). -/
def cast (id : VoteId) (ballot : Ballot) : State :=
  let deliver (vote : Vote) :=
    if vote.id == id && vote.opening.has ballot.voter && ballot.signedAt ≤ state.now then
      vote.receive state.group ballot
    else
      vote
  { state with openVotes := state.openVotes.map deliver }

def endVotes (status : Status) (chosen : Vote → Bool) : State :=
  let ended := (state.openVotes.filter chosen).map fun vote =>
    { vote := vote.id, time := state.now, status }
  { state with
    openVotes := state.openVotes.filter (!chosen ·)
    outcomes := state.outcomes ++ ended }

/-- Only the proposer can withdraw, and only before anyone else votes (SIGN-5). -/
def withdraw (id : VoteId) (member : MemberId) : State :=
  state.endVotes .withdrawn fun vote =>
    vote.id == id && vote.proposer == member
      && (List.range vote.opening.size).all fun voter =>
        voter == member || (vote.positions voter).isNone

/-- The entries that a passing vote adds to `Group.freezeSupport` (CON-23). -/
def newFreezeSupport (vote : Vote) : List (MemberId × Nat) :=
  if vote.isMinorityFreeze state.group then
    ((List.range vote.opening.size).filter (vote.counts state.group)).map (·, state.now)
  else
    []

def execute (vote : Vote) : State :=
  let freezeSupport := state.newFreezeSupport vote ++ state.group.freezeSupport
  { state with
    group := { state.group.apply vote.action with freezeSupport }
    grants := state.grants.apply state.now vote.id vote.action }

def close (vote : Vote) : State :=
  if !vote.passes state.group then
    state.endVotes .rejected (·.id == vote.id)
  else if !state.canExecute vote.action then
    state.endVotes .failed (·.id == vote.id)
  else
    state.execute vote
      |>.endVotes .passed (·.id == vote.id)
      |>.endVotes .superseded fun older => older.id < vote.id && vote.action.supersedes older.action

def apply : Event → State
  | .propose proposer action => state.propose proposer action
  | .cast id ballot => state.cast id ballot
  | .withdraw id member => state.withdraw id member
  | .close id =>
    match state.findVote id with
    | some vote => state.close vote
    | none => state
  | .wait duration => { state with now := state.now + duration }

def after (events : List Event) : State := events.foldl apply state

/-- Some history leads from a founding to this state. -/
def IsReachable : Prop := ∃ group events, state = (founded group).after events

end State
