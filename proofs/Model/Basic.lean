/-!
# Identifiers, time and sums

Every number is an unbounded natural number, so the theorems hold for any group size and weight.
Times and durations are in seconds, and time starts at the founding.
-/

/-- Members are numbered in order of admission. A number is never reused. -/
abbrev MemberId := Nat

/-- Votes are numbered in order of opening. A grant has the number of its vote. -/
abbrev VoteId := Nat

abbrev Role := String

/-- The name of a model or an agent. -/
abbrev Subject := String

def days (count : Nat) : Nat := count * 86400

/-- Adds up `amount` for the chosen members among the first `size`. -/
def sumOver (size : Nat) (chosen : MemberId → Bool) (amount : MemberId → Nat) : Nat :=
  match size with
  | 0 => 0
  | last + 1 => sumOver last chosen amount + if chosen last then amount last else 0

/-- Counts the chosen members among the first `size`. -/
def countOver (size : Nat) (chosen : MemberId → Bool) : Nat :=
  sumOver size chosen fun _ => 1
