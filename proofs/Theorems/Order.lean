import Model.State

/-!
# The order in which ballots arrive

The ballots may include duplicates, changes of mind, equivocations and evidence. No vote closes
between them: an early decision does depend on the order, as `Examples.CounterExamples` shows.
-/

private theorem merge_comm (one other : Position) (sameKey : one.keyVersion = other.keyVersion) :
    one.merge other = other.merge one := by
  cases one
  cases other
  grind [Position.merge]

/-- The known position may have an older key than the two that arrive. -/
private theorem merge_right_comm (known one other : Position)
    (sameKey : one.keyVersion = other.keyVersion) :
    (known.merge one).merge other = (known.merge other).merge one := by
  cases known
  cases one
  cases other
  grind (splits := 40) [Position.merge]

private theorem receive_comm (vote : Vote) (group : Group) (one other : Ballot) :
    (vote.receive group one).receive group other
      = (vote.receive group other).receive group one := by
  simp only [Vote.receive, Vote.mk.injEq, true_and]
  funext member
  by_cases sameVoter : one.voter = other.voter
  · cases known : vote.positions other.voter <;> grind [merge_comm, merge_right_comm]
  · grind

/-- The same ballots in any order lead to the same state, and so to the same tally
(CON-9, CON-11). -/
theorem ballot_order_is_irrelevant (state : State) (id : VoteId) (ballots reordered : List Ballot)
    (same : ballots.Perm reordered) :
    state.after (ballots.map (.cast id)) = state.after (reordered.map (.cast id)) := by
  simp only [State.after, List.foldl_map]
  refine same.foldl_eq' (fun one _ other _ state => ?_) state

  have keepsId (vote : Vote) ballot : (vote.receive state.group ballot).id = vote.id := rfl
  have keepsOpening (vote : Vote) ballot :
      (vote.receive state.group ballot).opening = vote.opening := rfl
  simp only [State.apply, State.cast, List.map_map, State.mk.injEq, true_and, and_true]
  refine List.map_congr_left fun vote _ => ?_
  have := receive_comm vote state.group one other
  grind
