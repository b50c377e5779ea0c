import Model.Rule

/-!
# What a proposal can do (ACT-1)

The ledger has three kinds of proposal for grants and three for revocations. Here each trio is one
action with a parameter, because the rules treat them alike.
-/

/-- Whether a grant stands by itself or is delegated from another. -/
inductive Origin
  | model
  | agent
  | delegatedFrom (parent : VoteId)
  deriving DecidableEq

inductive Expiry
  | never
  | atTime (time : Nat)
  /-- Counted from the decision. -/
  | after (duration : Nat)
  deriving DecidableEq

structure Terms where
  origin : Origin
  subject : Subject
  scope : Scope := {}
  notBefore : Nat := 0
  expiry : Expiry := .never
  replaces : List VoteId := []
  deriving DecidableEq

def Terms.kind (terms : Terms) : GrantKind :=
  match terms.origin with
  | .model => .model
  | .agent => .agent
  | .delegatedFrom _ => .delegation

inductive Target
  | everything
  | subject (subject : Subject)
  deriving DecidableEq

structure Member where
  /-- Zero after removal. A current member's weight is at least 1. -/
  weight : Nat
  roles : List Role := []

inductive Action
  | grant (terms : Terms)
  | revoke (kind : GrantKind) (subject : Subject) (only : Option VoteId)
  | freeze (target : Target) (duration : Nat)
  | liftFreeze (target : Target)
  | addMember (member : Member)
  | removeMember (member : MemberId)
  | setWeight (member : MemberId) (weight : Nat)
  | setRoles (member : MemberId) (roles : List Role)
  | replaceKey (member : MemberId)
  | setPolicy (policy : Policy)

namespace Action

def matter : Action → Matter
  | grant .. => .grant
  | revoke .. | liftFreeze .. => .revocation
  | freeze .. => .freeze
  | addMember .. | removeMember .. | setWeight .. | setRoles .. | replaceKey .. | setPolicy .. =>
    .governance

/-- The rules that a policy adds. Only grants have any, so no policy can obstruct a stop (CON-2). -/
def requirements (action : Action) (policy : Policy) : List Rule :=
  match action with
  | grant terms => (policy.filter (·.appliesTo terms.kind terms.scope)).map (·.rule)
  | _ => []

/-- Whether a decision ends an older vote that could undo it (CON-15). -/
def supersedes (decided older : Action) : Bool :=
  match decided, older with
  | revoke kind subject none, grant terms => terms.kind == kind && terms.subject == subject
  | revoke _ _ (some id), grant terms => id ∈ terms.replaces
  | freeze target _, liftFreeze other => target == other
  | setWeight member _, setWeight other _ => member == other
  | setRoles member _, setRoles other _ => member == other
  | replaceKey member, replaceKey other => member == other
  | setPolicy _, setPolicy _ => true
  | _, _ => false

end Action
