import Model.Basic

/-!
# Which of a member's ballots counts (CON-9, CON-11)

Signatures are assumed to be valid. All that remains of a key is its version, which tells whether
the group has replaced it since the ballot arrived.
-/

inductive Decision
  | approve
  | reject
  | abstain
  deriving DecidableEq

inductive Choice
  /-- The rationale matters, because two ballots that differ only in it are an equivocation. -/
  | single (decision : Decision) (rationale : String := "")
  /-- Two different ballots with one timestamp. They can also arrive together, as evidence. -/
  | equivocation
  deriving DecidableEq

def Choice.countsAs : Choice → Decision
  | .single decision _ => decision
  | .equivocation => .reject

structure Ballot where
  voter : MemberId
  signedAt : Nat
  choice : Choice
  deriving DecidableEq

/-- What a vote remembers of one member's ballots. -/
structure Position where
  signedAt : Nat
  choice : Choice
  keyVersion : Nat

/-- A member's position after another of its ballots arrives. -/
def Position.merge (known arriving : Position) : Position :=
  if known.signedAt < arriving.signedAt then
    arriving
  else if arriving.signedAt < known.signedAt then
    known
  else if arriving.choice = .equivocation then
    arriving
  -- A thief may have signed with a replaced key, so such a ballot is not evidence.
  else if known.choice ≠ arriving.choice ∧ known.keyVersion = arriving.keyVersion then
    { known with choice := .equivocation }
  else
    known
