import Lemmas.Tally

/-!
# Requirements only add, and can't be evaded

These theorems compare the same ballots. A requirement that lengthens the voting period also lets
more ballots arrive; `Examples.CounterExamples` has that case.
-/

/-- Ballots that pass a vote under more requirements also pass it under fewer, at the deadline and
early. The requirements may have been added before the opening or after it (CON-2, CON-7). -/
theorem requirements_never_help (vote : Vote) (current : Group) (policyThen policyNow : Policy)
    (addedThen : vote.opening.policy ⊆ policyThen) (addedNow : current.policy ⊆ policyNow) :
    let strictVote := { vote with opening.policy := policyThen }
    let strictGroup := { current with policy := policyNow }
    (strictVote.passes strictGroup → vote.passes current) ∧
      (strictVote.passesEarly strictGroup → vote.passesEarly current) := by
  intro strictVote strictGroup
  have added {policy larger : Policy} (subset : policy ⊆ larger) :
      vote.action.requirements policy ⊆ vote.action.requirements larger := by
    unfold Action.requirements
    split
    · exact List.map_subset _ (List.filter_subset _ subset)
    · exact List.Subset.refl _
  have fewer : vote.rules current ⊆ strictVote.rules strictGroup := by
    have := added addedThen
    have := added addedNow
    grind [Vote.rules]
  exact ⟨(Vote.passes_of_fewer_rules · rfl fewer), (Vote.passesEarly_of_fewer_rules · rfl fewer)⟩

/-- A requirement that applies to a grant applies to every wider grant (CON-3). -/
theorem wider_scope_never_evades (requirement : Requirement) (kind : GrantKind)
    (narrow wide : Scope) (within : narrow.isWithin wide)
    (applies : requirement.appliesTo kind narrow) :
    requirement.appliesTo kind wide := by
  simp [Requirement.appliesTo, Scope.overlaps, Scope.isWithin] at *
  refine ⟨applies.left, fun key values listed wideKey wideValues wideListed => ?_⟩
  have := within.left wideKey wideValues wideListed
  have := applies.right key values listed wideKey
  grind

/-- However a grant's scope is written, if it covers a request that is in a requirement's scope,
the vote has to meet that requirement (CON-3, CON-7, CON-20). -/
theorem covered_requests_meet_requirements (vote : Vote) (current : Group) (terms : Terms)
    (requirement : Requirement) (context : Context)
    (isGrant : vote.action = .grant terms)
    (inPolicy : requirement ∈ vote.opening.policy ++ current.policy)
    (regulated : terms.kind ∈ requirement.kinds ∧ requirement.scope.matchesValues context)
    (covered : terms.scope.covers context) (passes : vote.passes current) :
    requirement.rule.isMet (vote.tally current) := by
  -- For each key that the two scopes share, the request's value is in both.
  have overlaps : requirement.scope.overlaps terms.scope := by
    have granted : terms.scope.matchesValues context := by grind [Scope.covers]
    have required := regulated.right
    simp [Scope.matchesValues, Scope.overlaps, Option.any_eq_true] at granted required ⊢
    intro key values listed otherKey otherValues otherListed
    have := required key values listed
    have := granted otherKey otherValues otherListed
    grind

  apply List.all_eq_true.mp passes
  simp only [Vote.rules, isGrant, Action.requirements, ← List.map_append, ← List.filter_append]
  refine .tail _ (List.mem_map_of_mem (List.mem_filter.mpr ⟨inPolicy, ?_⟩))
  simp [Requirement.appliesTo, overlaps, regulated.left]
