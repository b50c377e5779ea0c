import Model.Action

/-!
# The members and their policy

A `Group` is everything that a tally depends on, apart from the vote itself. Key replacements and
minority freezes are append-only logs, so it is easy to see that no later change erases one.
-/

structure Group where
  /-- Current and former members, indexed by `MemberId`. -/
  members : List Member
  policy : Policy := []
  /-- One entry for each time that the group replaced a member's key. -/
  replacedKeys : List MemberId := []
  /-- Who supported a minority freeze, and when that freeze was decided. -/
  freezeSupport : List (MemberId × Nat) := []

namespace Group

def size (group : Group) : Nat := group.members.length

def weights (group : Group) : List Nat := group.members.map (·.weight)

def weight (group : Group) (member : MemberId) : Nat :=
  (group.members[member]?.map (·.weight)).getD 0

def has (group : Group) (member : MemberId) : Bool := 0 < group.weight member

def hasRole (group : Group) (member : MemberId) (role : Role) : Bool :=
  group.members[member]?.any (role ∈ ·.roles)

def headcount (group : Group) : Nat := countOver group.size group.has

def weightOf (group : Group) (chosen : MemberId → Bool) : Nat :=
  sumOver group.size chosen group.weight

def totalWeight (group : Group) : Nat := group.weightOf fun _ => true

/-- A member's own key rotation does not raise this number (CON-19). -/
def keyVersion (group : Group) (member : MemberId) : Nat := group.replacedKeys.count member

/-- Whether 30 days have yet to pass since the member supported a minority freeze (CON-23). -/
def isCoolingDown (group : Group) (member : MemberId) (time : Nat) : Bool :=
  group.freezeSupport.any fun (supporter, decidedAt) =>
    supporter == member && time < decidedAt + days 30

/-- The preconditions that concern members (ACT-3). -/
def canApply (group : Group) : Action → Bool
  | .removeMember member => group.has member && 1 < group.headcount
  | .setWeight member _ | .setRoles member _ | .replaceKey member => group.has member
  | _ => true

def apply (group : Group) : Action → Group
  | .addMember member => { group with members := group.members ++ [member] }
  | .removeMember member => { group with members := group.members.set member { weight := 0 } }
  | .setWeight member weight =>
    { group with members := group.members.modify member ({ · with weight }) }
  | .setRoles member roles =>
    { group with members := group.members.modify member ({ · with roles }) }
  | .replaceKey member => { group with replacedKeys := member :: group.replacedKeys }
  | .setPolicy policy => { group with policy }
  | _ => group

end Group
