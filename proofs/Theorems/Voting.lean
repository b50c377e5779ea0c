import Lemmas.History
import Lemmas.Tally

/-!
# Who can pass a vote, and who can block it

The opening group and the current group are arbitrary, so each theorem covers any change of
members, weights, roles, keys and policy during the vote. `{ vote with positions }` is the same
vote with other ballots.
-/

open Vote

/-- Everything except a freeze needs more than half of the weight, both at the opening and at the
decision (CON-1, CON-6). -/
theorem majority_then_and_now (vote : Vote) (current : Group)
    (notFreeze : vote.action.matter ≠ .freeze) (passes : vote.passes current) :
    vote.opening.totalWeight < 2 * vote.opening.weightOf (vote.approves current) ∧
      current.totalWeight < 2 * current.weightOf (vote.approves current) := by
  have := hasMajority_of_passes passes notFreeze
  have := vote.approvingWeight_le_opening current (vote.approves current)
  have := vote.approvingWeight_le_current current (vote.approves current)
  grind [hasMajority, total]

/-- A vote that passes early would also pass at its deadline, whatever the other members did,
provided that its approvers and the group stayed as they are (CON-8). -/
theorem early_is_final (vote : Vote) (current : Group) (positions : Positions)
    (early : vote.passesEarly current)
    (kept : ∀ member < vote.opening.size,
      vote.approves current member → { vote with positions }.approves current member) :
    { vote with positions }.passes current := by
  have support := supportGrows_of_approvals kept
  have := support.approve
  have := { vote with positions }.approve_add_reject_le current

  refine List.all_eq_true.mpr fun rule listed => ?_
  have met := (Bool.and_eq_true_iff.mp (List.all_eq_true.mp early rule listed)).right
  exact Rule.isMet_mono met { support with } (by grind [worstTally, tally, total])

/-- In an unchanged group, a vote that would pass against everyone else does not wait, unless a
requirement says so (CON-8). -/
theorem unchanged_group_decides_early (vote : Vote) (positions : Positions)
    (allowed : ∀ rule ∈ vote.rules vote.opening, rule.allowsEarly)
    (othersReject : ∀ member < vote.opening.size,
      if { vote with positions }.approves vote.opening member then vote.approves vote.opening member
      else { vote with positions }.rejects member)
    (passes : { vote with positions }.passes vote.opening) :
    vote.passesEarly vote.opening := by
  let opposed := { vote with positions }
  have support : (opposed.tally vote.opening).SupportGrows (vote.tally vote.opening) :=
    supportGrows_of_approvals (vote := opposed) (positions := vote.positions)
      fun member _ _ => show vote.approves vote.opening member by grind
  have cover := vote.opening.totalWeight_le_of_cover (one := vote.approves vote.opening)
    (other := opposed.rejects) (by grind [Group.lt_size_of_has])

  refine List.all_eq_true.mpr fun rule listed => ?_
  rw [allowed rule listed, Bool.true_and]
  refine Rule.isMet_mono (List.all_eq_true.mp passes rule listed) { support with } fun assent => ?_

  -- No rule for a freeze looks at rejections, so here every approval counts in full.
  have notFreeze : vote.action.matter ≠ .freeze := by
    cases action : vote.action <;> simp [Action.matter]
    simp [rules, action, Action.matter, Action.requirements, Matter.rule] at listed
    simp [listed] at assent
  have allCount : vote.counts vote.opening = vote.approves vote.opening :=
    counts_eq_approves (by simp [isMinorityFreeze, notFreeze])
  simpa [worstTally, tally, total, allCount, approvingWeight, Group.weightOf, Nat.add_comm]
    using cover

/-- More approvals and fewer rejections never make a vote fail (CON-1, CON-2, CON-23). -/
theorem support_never_hurts (vote : Vote) (current : Group) (positions : Positions)
    (passes : vote.passes current)
    (kept : ∀ member < vote.opening.size,
      vote.approves current member → { vote with positions }.approves current member)
    (noNewRejection : ∀ member < vote.opening.size,
      { vote with positions }.rejects member → vote.rejects member) :
    { vote with positions }.passes current := by
  have support := supportGrows_of_approvals kept
  refine List.all_eq_true.mpr fun rule listed => ?_
  exact Rule.isMet_mono (List.all_eq_true.mp passes rule listed) support
    fun _ => vote.opening.weightOf_le noNewRejection

/-- Ballots that pass a vote would also pass it if the group had not changed since the opening
(CON-6, CON-7, CON-12, CON-19). -/
theorem changes_never_beat_the_opening (state : State) (vote : Vote)
    (reachable : state.IsReachable) (isOpen : vote ∈ state.openVotes)
    (passes : vote.passes state.group) :
    vote.passes vote.opening := by
  obtain ⟨_, keys, freezes⟩ := reachable.opened_earlier vote isOpen
  refine List.all_eq_true.mpr fun rule listed => ?_
  have met := List.all_eq_true.mp passes rule (by grind [rules])
  exact Rule.isMet_mono met (supportGrows_without_changes keys freezes) fun _ => Nat.le_refl _

/-- Rejections or equivocations by more than a third of the opening weight block every grant and
every change to the group (CON-1, CON-6, CON-11). -/
theorem a_third_vetoes (vote : Vote) (current : Group)
    (matter : vote.action.matter = .grant ∨ vote.action.matter = .governance)
    (opposed : vote.opening.totalWeight < 3 * vote.opening.weightOf vote.rejects) :
    ¬ vote.passes current := by
  intro passes
  have met := meets_builtin_rule passes
  have assent : vote.action.matter.rule.needsAssent := by grind [Matter.rule]
  have := vote.approve_add_reject_le current
  grind [Rule.isMet, tally]

/-- Ballots that pass anything except a freeze would pass a revocation or a freeze at once, whatever
the policy and whoever has frozen before (CON-1, CON-2, CON-23). -/
theorem stopping_is_never_harder (vote : Vote) (current : Group) (stop : Action)
    (notFreeze : vote.action.matter ≠ .freeze) (passes : vote.passes current)
    (isStop : stop.matter = .revocation ∨ stop.matter = .freeze) :
    { vote with action := stop }.passesEarly current := by
  have majority : { vote with action := stop }.hasMajority current :=
    hasMajority_of_passes (vote := vote) passes notFreeze
  have allCount := counts_eq_approves (vote := { vote with action := stop }) (current := current)
    (by simp [isMinorityFreeze, majority])
  have noRequirements (policy : Policy) : stop.requirements policy = [] := by
    cases stop <;> simp [Action.matter, Action.requirements] at isStop ⊢

  simp only [hasMajority, decide_eq_true_eq] at majority
  rcases isStop with matter | matter
  all_goals
    simp [passesEarly, rules, noRequirements, matter, Matter.rule, Rule.isMet, Share.isMet,
      worstTally, tally, allCount]
    omega

/-- Two votes that opened with the same weights, and are not freezes, can't both pass without a
common approver (CON-1, CON-6). -/
theorem majorities_meet (first second : Vote) (atFirst atSecond : Group)
    (sameWeights : second.opening.weights = first.opening.weights)
    (notFreezes : first.action.matter ≠ .freeze ∧ second.action.matter ≠ .freeze)
    (bothPass : first.passes atFirst ∧ second.passes atSecond) :
    ∃ member, first.approves atFirst member ∧ second.approves atSecond member := by
  have firstMajority := (majority_then_and_now first atFirst notFreezes.left bothPass.left).left
  have secondMajority :=
    (majority_then_and_now second atSecond notFreezes.right bothPass.right).left
  simp only [Group.totalWeight, Group.weightOf_eq sameWeights] at firstMajority secondMajority

  refine Classical.byContradiction fun nobody => ?_
  have := first.opening.weightOf_disjoint (one := first.approves atFirst)
    (other := second.approves atSecond) (both := fun _ => true) (by grind) (by simp)
  omega
