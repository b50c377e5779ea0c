/-!
# Scopes (TEXT-6)

The ledger tells a limit from a list of values by the prefix `max_`. Separate fields keep string
handling out of the proofs.
-/

/-- What a grant is restricted to. The empty scope is unrestricted. -/
structure Scope where
  values : List (String × List String) := []
  limits : List (String × Nat) := []
  deriving DecidableEq

/-- What a caller states about a request. -/
structure Context where
  values : List (String × String) := []
  amounts : List (String × Nat) := []

namespace Scope

/-- Two scopes overlap unless a shared key has no value in common. -/
def overlaps (one other : Scope) : Bool :=
  one.values.all fun (key, values) =>
    other.values.all fun (otherKey, otherValues) =>
      key != otherKey || values.any (· ∈ otherValues)

/-- `narrow` has every key of `wide`, with no additional values and no higher limits. -/
def isWithin (narrow wide : Scope) : Bool :=
  let keepsValues := wide.values.all fun (key, allowed) =>
    narrow.values.any fun (narrowKey, values) => narrowKey == key && values.all (· ∈ allowed)
  let keepsLimits := wide.limits.all fun (key, limit) =>
    narrow.limits.any fun (narrowKey, narrowLimit) => narrowKey == key && narrowLimit ≤ limit
  keepsValues && keepsLimits

/-- The context has an allowed value for every key that lists values. -/
def matchesValues (scope : Scope) (context : Context) : Bool :=
  scope.values.all fun (key, allowed) => (context.values.lookup key).any (· ∈ allowed)

/-- Whether a scope covers a request (CON-20). -/
def covers (scope : Scope) (context : Context) : Bool :=
  -- A caller that states no amount has to enforce the limit itself.
  let keepsLimits := scope.limits.all fun (key, limit) =>
    (context.amounts.lookup key).all (· ≤ limit)
  -- A scope that lists no model files has approved none.
  let knowsArtifact :=
    (context.values.lookup "artifact").isNone || (scope.values.lookup "artifact").isSome
  scope.matchesValues context && keepsLimits && knowsArtifact

end Scope
