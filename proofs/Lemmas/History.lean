import Model.Schedule

/-!
# What holds throughout a history

The theorems assume only that a state is reachable. The facts that they need about such a state
are proved here, by induction over its events.
-/

namespace State

variable {state : State}

/-- Apart from the clock and the votes, only a vote that passes changes anything. -/
theorem apply_cases (state : State) (event : Event) :
    let next := state.apply event
    (next.group = state.group ∧ next.grants = state.grants) ∨
      ∃ vote ∈ state.openVotes, vote.passes state.group ∧
        state.grants.canApply state.now vote.action ∧
        next.group = (state.execute vote).group ∧
        next.grants = state.grants.apply state.now vote.id vote.action := by
  cases event with
  | close id =>
    cases found : state.findVote id with
    | none => simp [apply, found]
    | some vote =>
      have := List.mem_of_find?_eq_some found
      simp only [apply, found]
      grind [close, endVotes, canExecute, execute]
  | _ => left; grind [apply, propose, cast, withdraw, endVotes]

/-- An open vote has either just opened, or keeps the time and group of its opening. -/
theorem openVote_cases {event : Event} {vote : Vote}
    (isOpen : vote ∈ (state.apply event).openVotes) :
    (vote.openedAt = state.now ∧ vote.opening = state.group) ∨
      ∃ earlier ∈ state.openVotes,
        vote.openedAt = earlier.openedAt ∧ vote.opening = earlier.opening := by
  cases event <;> simp only [apply] at isOpen
  case propose => grind [propose]
  case cast => grind [cast, Vote.receive]
  case withdraw => grind [withdraw, endVotes]
  case close => grind [close, endVotes, execute]
  case wait => grind

/-- The parts of the state that only ever grow. -/
structure Precedes (state later : State) : Prop where
  now : state.now ≤ later.now
  keys : ∀ member, state.group.keyVersion member ≤ later.group.keyVersion member
  freezeSupport : state.group.freezeSupport ⊆ later.group.freezeSupport
  revoked : state.grants.revoked ⊆ later.grants.revoked

theorem precedes_apply (state : State) (event : Event) : state.Precedes (state.apply event) := by
  have now : state.now ≤ (state.apply event).now := by
    cases event <;> grind [apply, propose, cast, withdraw, close, endVotes, execute]
  rcases state.apply_cases event with ⟨group, grants⟩ | ⟨vote, _, _, _, group, grants⟩
  · exact ⟨now, by simp [group], by simp [group], by simp [grants]⟩
  · refine ⟨now, ?_, by simp [group, execute], ?_⟩
    · simp only [group, execute, Group.keyVersion]
      cases vote.action <;> simp [Group.apply, List.count_cons]
    · rw [grants]
      unfold Grants.apply
      split <;> simp

theorem precedes_after (state : State) (events : List Event) :
    state.Precedes (state.after events) := by
  induction events generalizing state with
  | nil => constructor <;> simp [after]
  | cons event _ previous =>
    have first := state.precedes_apply event
    have rest := previous (state.apply event)
    exact {
      now := Nat.le_trans first.now rest.now
      keys := fun member => Nat.le_trans (first.keys member) (rest.keys member)
      freezeSupport := List.Subset.trans first.freezeSupport rest.freezeSupport
      revoked := List.Subset.trans first.revoked rest.revoked }

namespace IsReachable

theorem apply (reachable : state.IsReachable) (event : Event) :
    (state.apply event).IsReachable := by
  obtain ⟨group, events, rfl⟩ := reachable
  exact ⟨group, events ++ [event], by simp [after]⟩

@[elab_as_elim]
theorem induction {invariant : (state : State) → state.IsReachable → Prop}
    (founding : ∀ group, invariant (founded group) ⟨group, [], rfl⟩)
    (next : ∀ state reachable event,
      invariant state reachable → invariant (state.apply event) (reachable.apply event))
    {state : State} (reachable : state.IsReachable) : invariant state reachable := by
  obtain ⟨group, events, rfl⟩ := id reachable
  have holds : ∃ reachable, invariant ((founded group).after events) reachable :=
    List.foldlRecOn (motive := fun state => ∃ reachable, invariant state reachable) events _
      ⟨_, founding group⟩ fun _ ⟨_, before⟩ event _ => ⟨_, next _ _ event before⟩
  exact holds.2

theorem opened_earlier (reachable : state.IsReachable) : ∀ vote ∈ state.openVotes,
    vote.openedAt ≤ state.now ∧
      (∀ member, vote.opening.keyVersion member ≤ state.group.keyVersion member) ∧
      vote.opening.freezeSupport ⊆ state.group.freezeSupport := by
  induction reachable using induction with
  | founding => simp [founded]
  | next state _ event previous =>
    intro vote isOpen
    obtain ⟨_, _, _, _⟩ := state.precedes_apply event
    have := openVote_cases isOpen
    grind

theorem freezes_end_soon (reachable : state.IsReachable) :
    ∀ freeze ∈ state.grants.freezes, freeze.endsAt ≤ state.now + days 3 := by
  induction reachable using induction with
  | founding => simp [founded]
  | next state _ event previous =>
    have := (state.precedes_apply event).now
    rcases state.apply_cases event with ⟨_, grants⟩ | ⟨vote, _, _, possible, _, grants⟩
    · grind
    · rw [grants]
      unfold Grants.apply
      split <;> grind [Grants.canApply]

theorem has_parent (reachable : state.IsReachable) :
    ∀ grant ∈ state.grants.issued, ∀ id, grant.origin = .delegatedFrom id →
      ∃ parent ∈ state.grants.issued,
        parent.id = id ∧ grant.ancestors = parent.chain ∧ grant.scope.isWithin parent.scope := by
  induction reachable using induction with
  | founding => simp [founded]
  | next state _ event previous =>
    rcases state.apply_cases event with ⟨_, grants⟩ | ⟨vote, _, _, possible, _, grants⟩
    · rwa [grants]
    rw [grants]
    unfold Grants.apply
    split <;> try exact previous

    -- Only a new grant is left, and `canApply` has found its parent.
    rename_i terms action
    intro grant issued id origin
    rcases List.mem_cons.mp issued with rfl | older
    · simp only at origin
      simp only [action, Grants.canApply, origin, Bool.and_eq_true, Option.any_eq_true] at possible
      obtain ⟨⟨parent, found, valid⟩, _⟩ := possible
      refine ⟨parent, .tail _ (List.mem_of_find?_eq_some found), ?_, ?_, ?_⟩
      · simpa using List.find?_some found
      · simp [Grants.ancestorsFor, origin, found]
      · grind [Grants.canDelegate]
    · obtain ⟨parent, listed, facts⟩ := previous grant older id origin
      exact ⟨parent, .tail _ listed, facts⟩

theorem applyDue (reachable : state.IsReachable) (time limit : Nat) :
    (state.applyDue time limit).IsReachable := by
  fun_induction State.applyDue <;> grind [IsReachable.apply]

end IsReachable

end State

/-- The theorems about reachable states apply to the histories that the test vectors contain. -/
theorem History.isReachable (history : History) : history.state.IsReachable := by
  refine List.foldlRecOn (motive := State.IsReachable) _ _ ⟨history.founders, [], rfl⟩ ?_
  intro state reachable input _
  cases input with
  | wait => exact reachable.applyDue ..
  | _ => exact (reachable.apply _).applyDue ..
