import Model.Basic
import Model.Scope

/-!
# Thresholds (CON-1 to CON-3)

A rule sees only the figures of a tally. Whose ballots go into those figures is a separate
question, which `Model.Vote` answers.
-/

/-- A share of the total weight. -/
inductive Share
  | atLeast (numerator denominator : Nat)
  | moreThan (numerator denominator : Nat)

def Share.isMet (share : Share) (part whole : Nat) : Bool :=
  match share with
  | .atLeast numerator denominator => numerator * whole ≤ denominator * part
  | .moreThan numerator denominator => numerator * whole < denominator * part

structure Tally where
  /-- The weight that approves. -/
  approve : Nat
  /-- The weight that rejects. -/
  reject : Nat
  /-- The weight that shares are relative to. -/
  total : Nat
  /-- The number of members that may vote. -/
  electors : Nat
  /-- The number of members that approve. -/
  approvers : Nat
  approversWith : Role → Nat

/-- The conditions for a vote to pass. The defaults ask for nothing. -/
structure Rule where
  weight : Share := .atLeast 0 1
  /-- Whether 2/3 of the weight that approves or rejects must approve. -/
  needsAssent : Bool := false
  approvers : Nat := 0
  roles : List (Role × Nat) := []
  votingPeriod : Nat := 0
  allowsEarly : Bool := true

def Rule.isMet (rule : Rule) (tally : Tally) : Bool :=
  rule.weight.isMet tally.approve tally.total
    && (!rule.needsAssent || 2 * (tally.approve + tally.reject) ≤ 3 * tally.approve)
    -- The cap keeps a small group from being locked out.
    && min rule.approvers tally.electors ≤ tally.approvers
    && rule.roles.all fun (role, needed) => needed ≤ tally.approversWith role

/-- Which of the four built-in rules a proposal falls under. -/
inductive Matter
  | freeze
  | revocation
  | grant
  | governance
  deriving DecidableEq

/-- The built-in rules (CON-1). -/
def Matter.rule : Matter → Rule
  | .freeze => { weight := .moreThan 1 3, votingPeriod := days 1 }
  | .revocation => { weight := .moreThan 1 2, votingPeriod := days 1 }
  | .grant =>
    { weight := .moreThan 1 2, needsAssent := true, approvers := 2, votingPeriod := days 7 }
  | .governance =>
    { weight := .moreThan 1 2, needsAssent := true, approvers := 2, votingPeriod := days 30 }

inductive GrantKind
  | model
  | agent
  | delegation
  deriving DecidableEq

/-- A rule that a group adds for some grants (CON-2). -/
structure Requirement where
  kinds : List GrantKind
  scope : Scope := {}
  rule : Rule

/-- Overlap is enough, so that asking for more is no way around a requirement (CON-3). -/
def Requirement.appliesTo (requirement : Requirement) (kind : GrantKind) (scope : Scope) : Bool :=
  kind ∈ requirement.kinds && requirement.scope.overlaps scope

abbrev Policy := List Requirement
