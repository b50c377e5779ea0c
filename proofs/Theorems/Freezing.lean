import Lemmas.History
import Lemmas.Tally

/-!
# A fixed minority can't keep a model frozen

A freeze needs more than a third of the weight, and a minority has at most half. So the minority
can't split into two teams that take turns: any two of its freezes share a supporter, and that
supporter has to wait 30 days.
-/

/-- The members have these weights, and nobody outside the coalition approves an open freeze. -/
def FreezesAlone (coalition : MemberId → Bool) (weights : List Nat) (state : State) : Prop :=
  state.group.weights = weights ∧
    ∀ vote ∈ state.openVotes, vote.action.matter = .freeze →
      ∀ member < vote.opening.size, vote.approves state.group member → coalition member

/-- The state just before each of the events. -/
def State.trace (state : State) : List Event → List State
  | [] => []
  | event :: rest => state :: (state.apply event).trace rest

section

variable {coalition : MemberId → Bool} {group : Group} {state : State} {vote : Vote}

/-- A team is a part of the coalition that is heavy enough to freeze. -/
private structure IsTeam (coalition : MemberId → Bool) (group : Group) (team : MemberId → Bool) :
    Prop where
  inCoalition : ∀ member, team member → coalition member
  overAThird : group.totalWeight < 3 * group.weightOf team

private theorem teams_meet {one other : MemberId → Bool}
    (minority : 2 * group.weightOf coalition ≤ group.totalWeight)
    (first : IsTeam coalition group one) (second : IsTeam coalition group other) :
    ∃ member, one member ∧ other member := by
  obtain ⟨_, _⟩ := first
  obtain ⟨_, _⟩ := second
  refine Classical.byContradiction fun nobody => ?_
  have := group.weightOf_disjoint (one := one) (other := other) (both := coalition)
    (by grind) (by grind)
  omega

private theorem freeze_needs_team
    (minority : 2 * group.weightOf coalition ≤ group.totalWeight)
    (alone : FreezesAlone coalition group.weights state) (isOpen : vote ∈ state.openVotes)
    (isFreeze : vote.action.matter = .freeze) (passes : vote.passes state.group) :
    vote.isMinorityFreeze state.group ∧ IsTeam coalition group (vote.counts state.group) := by
  have inCoalition member (approves : vote.approves state.group member) : coalition member :=
    alone.right vote isOpen isFreeze member (Vote.lt_size_of_approves approves) approves
  have sameWeights := Group.weightOf_eq alone.left
  have total : group.totalWeight ≤ vote.total state.group := by
    rw [Group.totalWeight, ← sameWeights]
    exact Nat.le_max_right ..
  have bound := vote.approvingWeight_le_current state.group
  rw [sameWeights] at bound

  refine ⟨?_, fun member counted => inCoalition member (vote.approves_of_counts _ _ counted), ?_⟩
  · have := bound (vote.approves state.group)
    have := group.weightOf_le fun member _ => inCoalition member
    grind [Vote.isMinorityFreeze, Vote.hasMajority]
  · have := bound (vote.counts state.group)
    have met := Vote.meets_builtin_rule passes
    simp [isFreeze, Matter.rule, Rule.isMet, Share.isMet, Vote.tally] at met
    omega

private theorem isCoolingDown_of_support {member : MemberId} {frozenAt time : Nat}
    (recorded : (member, frozenAt) ∈ group.freezeSupport) (soon : time < frozenAt + days 30) :
    group.isCoolingDown member time := by
  -- With the actual number, Lean would try to count through 30 days second by second.
  unfold Group.isCoolingDown
  generalize days 30 = period at *
  grind

/-- While one team is cooling down, the coalition imposes no further freeze. -/
private theorem no_new_freeze {team : MemberId → Bool} {frozenAt : Nat} (events : List Event)
    (minority : 2 * group.weightOf coalition ≤ group.totalWeight)
    (isTeam : IsTeam coalition group team) (reachable : state.IsReachable)
    (recorded : ∀ member, team member → (member, frozenAt) ∈ state.group.freezeSupport)
    (alone : ∀ moment ∈ state.trace events, FreezesAlone coalition group.weights moment)
    (soon : (state.after events).now < frozenAt + days 30) :
    (state.after events).grants.freezes ⊆ state.grants.freezes := by
  induction events generalizing state with
  | nil => exact List.Subset.refl _
  | cons event rest previous =>
    have stillRecorded member inTeam :=
      (state.precedes_apply event).freezeSupport (recorded member inTeam)
    have restAlone moment listed := alone moment (.tail _ listed)
    apply List.Subset.trans (previous (reachable.apply event) stillRecorded restAlone soon)
    rcases state.apply_cases event with ⟨_, grants⟩ | ⟨vote, isOpen, passes, _, _, grants⟩
    · simp [grants]

    have notFreeze : vote.action.matter ≠ .freeze := by
      intro isFreeze
      obtain ⟨isMinority, newTeam⟩ :=
        freeze_needs_team minority (alone state (.head _)) isOpen isFreeze passes
      obtain ⟨member, inTeam, counted⟩ := teams_meet minority isTeam newTeam
      have := (reachable.opened_earlier vote isOpen).left
      have := (state.precedes_after (event :: rest)).now
      have cooling : state.group.isCoolingDown member vote.openedAt :=
        isCoolingDown_of_support (recorded member inTeam) (by omega)
      simp [Vote.counts, cooling, isMinority] at counted

    rw [grants]
    unfold Grants.apply
    split <;> grind [Action.matter]

end

/-- Suppose that only a coalition with at most half of the weight approves freezes, and that the
weights stay the same. Then nothing is frozen from 3 days after any of its freezes until 30 days
after it (CON-22, CON-23). -/
theorem minority_cannot_keep_frozen (state : State) (vote : Vote) (coalition : MemberId → Bool)
    (events : List Event) (subject : Subject)
    (reachable : state.IsReachable) (found : state.findVote vote.id = some vote)
    (freezes : vote.action.matter = .freeze ∧ vote.passes state.group ∧ state.canExecute vote.action)
    (minority : 2 * state.group.weightOf coalition ≤ state.group.totalWeight)
    (alone : ∀ moment ∈ state.trace (.close vote.id :: events),
      FreezesAlone coalition state.group.weights moment) :
    let later := state.after (.close vote.id :: events)
    state.now + days 3 ≤ later.now ∧ later.now < state.now + days 30 →
      ¬ later.grants.isFrozen later.now subject := by
  intro later ⟨expired, soon⟩
  obtain ⟨isFreeze, passes, possible⟩ := freezes
  obtain ⟨isMinority, team⟩ := freeze_needs_team minority (alone state (.head _))
    (List.mem_of_find?_eq_some found) isFreeze passes

  -- The decision starts the team's 30 days.
  let frozen := state.apply (.close vote.id)
  have executed : frozen.now = state.now ∧ frozen.group = (state.execute vote).group := by
    simp [frozen, State.apply, found, State.close, passes, possible, State.endVotes, State.execute]
  have recorded member (counted : vote.counts state.group member) :
      (member, state.now) ∈ frozen.group.freezeSupport := by
    have elector := Vote.lt_size_of_approves (vote.approves_of_counts _ _ counted)
    simp [executed, State.execute, State.newFreezeSupport, isMinority, counted, elector]

  -- So the only freezes are those of that moment, and they have all expired.
  have noNew : later.grants.freezes ⊆ frozen.grants.freezes :=
    no_new_freeze events minority team (reachable.apply _) recorded
      (fun moment listed => alone moment (.tail _ listed)) soon
  have over freeze (listed : freeze ∈ later.grants.freezes) : freeze.endsAt ≤ later.now := by
    have : freeze.endsAt ≤ frozen.now + days 3 :=
      (reachable.apply _).freezes_end_soon freeze (noNew listed)
    omega
  grind [Grants.isFrozen, Grants.hasFreeze]
