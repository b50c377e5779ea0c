import Lemmas.History

/-!
# A delegation depends on its parent

The parent may itself be a delegation, so both theorems extend along a whole chain.
-/

/-- A delegation's scope is within its parent's, and the parent allows every request that the
delegation allows (CON-20, CON-21). -/
theorem delegation_never_exceeds_parent (state : State) (grant : Grant) (parentId : VoteId)
    (reachable : state.IsReachable) (issued : grant ∈ state.grants.issued)
    (delegated : grant.origin = .delegatedFrom parentId) :
    ∃ parent ∈ state.grants.issued, parent.id = parentId ∧ grant.scope.isWithin parent.scope ∧
      ∀ time context,
        state.grants.allows time grant context → state.grants.allows time parent context := by
  obtain ⟨parent, listed, id, ancestors, within⟩ := reachable.has_parent grant issued _ delegated
  refine ⟨parent, listed, id, within, fun time context allowed => ?_⟩
  rw [Grants.allows, Grant.chain, ancestors, List.all_cons] at allowed
  exact (Bool.and_eq_true_iff.mp allowed).right

/-- Once the parent is revoked, replaced or expired, the delegation never allows anything again,
whatever the group decides later (CON-20). -/
theorem delegation_ends_with_parent (state : State) (grant : Grant) (parentId : VoteId)
    (reachable : state.IsReachable) (issued : grant ∈ state.grants.issued)
    (delegated : grant.origin = .delegatedFrom parentId)
    (ended : ∀ parent ∈ state.grants.issued,
      parent.id = parentId → state.grants.hasEnded state.now parent.toLink)
    (events : List Event) (context : Context) :
    let later := state.after events
    ¬ later.grants.allows later.now grant context := by
  intro later
  obtain ⟨parent, listed, id, ancestors, _⟩ := reachable.has_parent grant issued _ delegated
  have stillEnded : later.grants.hasEnded later.now parent.toLink := by
    have := ended parent listed id
    obtain ⟨_, _, _, _⟩ := state.precedes_after events
    grind [Grants.hasEnded, Link.hasExpired]
  simp [Grants.allows, Grant.chain, ancestors, stillEnded]
