import Model.State

/-!
# When votes close (CON-13, CON-14)

Members supply only inputs. Every decision follows from the state and the time.
-/

inductive Input
  | propose (proposer : MemberId) (action : Action)
  | cast (vote : VoteId) (ballot : Ballot)
  | withdraw (vote : VoteId) (member : MemberId)
  | wait (duration : Nat)

namespace State

/-- The next event up to `time`. Early decisions come before deadlines, and older votes first. -/
def due (state : State) (time : Nat) : Option Event :=
  if let some vote := state.openVotes.find? (·.passesEarly state.group) then
    some (.close vote.id)
  else if let some vote := state.openVotes.find? (·.deadline ≤ state.now) then
    some (.close vote.id)
  else if state.now < time then
    -- The clock stops at each deadline, so that a decision is dated when it became due.
    let nextStop := (state.openVotes.map (·.deadline)).foldl min time
    some (.wait (nextStop - state.now))
  else
    none

/-- Applies at most `limit` due events. The limit shows Lean that the loop ends. -/
def applyDue (state : State) (time limit : Nat) : State :=
  match limit, state.due time with
  | remaining + 1, some event => (state.apply event).applyDue time remaining
  | _, _ => state

/-- Each open vote takes at most one wait and one decision, and a last wait reaches `time`. -/
def advanceTo (state : State) (time : Nat) : State :=
  state.applyDue time (2 * state.openVotes.length + 1)

def step (state : State) : Input → State
  | .propose proposer action => (state.apply (.propose proposer action)).advanceTo state.now
  | .cast vote ballot => (state.apply (.cast vote ballot)).advanceTo state.now
  | .withdraw vote member => (state.apply (.withdraw vote member)).advanceTo state.now
  | .wait duration => state.advanceTo (state.now + duration)

end State

structure History where
  founders : Group
  inputs : List Input

def History.state (history : History) : State :=
  history.inputs.foldl State.step (.founded history.founders)
