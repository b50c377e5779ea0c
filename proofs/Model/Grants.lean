import Model.Action

/-!
# Grants, freezes and checks (CON-20 to CON-22)

A grant never changes once it is issued, and revocations are kept in a separate list. A delegation
can therefore carry a copy of its ancestors, and a check needs no recursive lookup.
-/

/-- One link in a chain of delegations: what a single vote granted. -/
structure Link extends Terms where
  id : VoteId
  grantedAt : Nat
  deriving DecidableEq

def Link.hasExpired (link : Link) (now : Nat) : Bool :=
  match link.expiry with
  | .never => false
  | .atTime time => time ≤ now
  | .after duration => link.grantedAt + duration ≤ now

structure Grant extends Link where
  /-- The grants that this one is delegated from, starting with its parent. -/
  ancestors : List Link
  deriving DecidableEq

def Grant.chain (grant : Grant) : List Link := grant.toLink :: grant.ancestors

structure Freeze where
  target : Target
  endsAt : Nat

structure Grants where
  issued : List Grant := []
  /-- The grants that were revoked or replaced. -/
  revoked : List VoteId := []
  freezes : List Freeze := []

namespace Grants

variable (grants : Grants) (now : Nat)

def find (id : VoteId) : Option Grant := grants.issued.find? (·.id == id)

def heldBy (kind : GrantKind) (subject : Subject) : List Grant :=
  grants.issued.filter fun grant => grant.kind == kind && grant.subject == subject

def hasFreeze (target : Target) : Bool :=
  grants.freezes.any fun freeze => freeze.target == target && now < freeze.endsAt

def isFrozen (subject : Subject) : Bool :=
  grants.hasFreeze now .everything || grants.hasFreeze now (.subject subject)

def hasEnded (link : Link) : Bool := link.id ∈ grants.revoked || link.hasExpired now

/-- Whether one grant allows a request (CON-20). -/
def allows (grant : Grant) (context : Context) : Bool :=
  grant.chain.all fun link =>
    !grants.hasEnded now link
      && link.notBefore ≤ now
      && link.scope.covers context
      && !grants.isFrozen now link.subject

/-- Whether a subject may act. -/
def check (kind : GrantKind) (subject : Subject) (context : Context) : Bool :=
  (grants.heldBy kind subject).any (grants.allows now · context)

/-- A delegation passes on part of an agent's grant, at most three deep (CON-21). -/
def canDelegate (parent : Grant) (scope : Scope) : Bool :=
  parent.kind != .model
    && !grants.hasEnded now parent.toLink
    && scope.isWithin parent.scope
    && parent.chain.length ≤ 3

/-- The preconditions that concern grants and freezes (ACT-3). -/
def canApply : Action → Bool
  | .grant terms =>
    let hasValidOrigin :=
      match terms.origin with
      | .delegatedFrom parent => (grants.find parent).any (grants.canDelegate now · terms.scope)
      | _ => true
    hasValidOrigin && terms.replaces.all fun id => (grants.find id).isSome
  | .revoke kind subject (some id) => (grants.heldBy kind subject).any (·.id == id)
  | .freeze _ duration => 0 < duration && duration ≤ days 3
  | .liftFreeze target => grants.hasFreeze now target
  | _ => true

def ancestorsFor : Origin → List Link
  | .delegatedFrom parent => ((grants.find parent).map (·.chain)).getD []
  | _ => []

/-- Executes the action of the vote `id`. -/
def apply (id : VoteId) : Action → Grants
  | .grant terms =>
    let grant : Grant :=
      { toTerms := terms, id, grantedAt := now, ancestors := grants.ancestorsFor terms.origin }
    { grants with issued := grant :: grants.issued, revoked := terms.replaces ++ grants.revoked }
  | .revoke _ _ (some only) => { grants with revoked := only :: grants.revoked }
  | .revoke kind subject none =>
    { grants with revoked := (grants.heldBy kind subject).map (·.id) ++ grants.revoked }
  | .freeze target duration =>
    { grants with freezes := { target, endsAt := now + duration } :: grants.freezes }
  | .liftFreeze target => { grants with freezes := grants.freezes.filter (·.target != target) }
  | _ => grants

end Grants
