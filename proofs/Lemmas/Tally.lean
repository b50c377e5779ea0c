import Lemmas.Sums
import Model.Vote

/-!
# Comparing tallies

Most theorems about votes compare two situations. They share one argument: no figure of the second
tally is worse, and so the second meets every rule that the first meets.
-/

/-- `better` has at least the support of `tally`. Rejections are compared separately. -/
structure Tally.SupportGrows (tally better : Tally) : Prop where
  approve : tally.approve ≤ better.approve
  total : better.total ≤ tally.total
  electors : better.electors = tally.electors
  approvers : tally.approvers ≤ better.approvers
  roles : ∀ role, tally.approversWith role ≤ better.approversWith role

theorem Share.isMet_mono {share : Share} {part whole largerPart smallerWhole : Nat}
    (met : share.isMet part whole) (more : part ≤ largerPart) (less : smallerWhole ≤ whole) :
    share.isMet largerPart smallerWhole := by
  cases share with
  | atLeast numerator denominator | moreThan numerator denominator =>
    have := Nat.mul_le_mul_left denominator more
    have := Nat.mul_le_mul_left numerator less
    simp only [isMet, decide_eq_true_eq] at *
    omega

theorem Rule.isMet_mono {rule : Rule} {tally better : Tally} (met : rule.isMet tally)
    (support : tally.SupportGrows better)
    (opposition : rule.needsAssent → better.reject ≤ tally.reject) :
    rule.isMet better := by
  obtain ⟨approve, total, electors, approvers, roles⟩ := support
  simp only [isMet, Bool.and_eq_true, List.all_eq_true, decide_eq_true_eq] at *
  obtain ⟨⟨⟨weightMet, assentMet⟩, approversMet⟩, rolesMet⟩ := met
  refine ⟨⟨⟨Share.isMet_mono weightMet approve total, by grind⟩, by omega⟩, ?_⟩
  exact fun role listed => Nat.le_trans (rolesMet role listed) (roles _)

namespace Vote

variable (vote : Vote) (current : Group)

theorem approves_of_counts (member : MemberId) (counted : vote.counts current member) :
    vote.approves current member := by
  grind [counts]

theorem approvingWeight_le_opening (chosen : MemberId → Bool) :
    vote.approvingWeight current chosen ≤ vote.opening.weightOf chosen :=
  sumOver_le (by simp) fun _ => Nat.min_le_left ..

theorem approvingWeight_le_current (chosen : MemberId → Bool) :
    vote.approvingWeight current chosen ≤ current.weightOf chosen :=
  Nat.le_trans (sumOver_le (by simp) fun _ => Nat.min_le_right ..) current.sumOver_le_weightOf

/-- Nobody is counted on both sides. -/
theorem approve_add_reject_le :
    (vote.tally current).approve + (vote.tally current).reject ≤ vote.opening.totalWeight := by
  have disjoint (member : MemberId) : vote.counts current member → ¬ vote.rejects member := by
    cases known : vote.positions member <;> grind [counts, approves, rejects]
  exact Nat.le_trans
    (Nat.add_le_add_right (vote.approvingWeight_le_opening current _) _)
    (vote.opening.weightOf_disjoint disjoint fun _ _ => rfl)

variable {vote current}

theorem lt_size_of_approves {member : MemberId} (approval : vote.approves current member) :
    member < vote.opening.size :=
  vote.opening.lt_size_of_has (by grind [approves])

theorem counts_eq_approves (ordinary : vote.isMinorityFreeze current = false) :
    vote.counts current = vote.approves current := by
  funext member
  simp [counts, ordinary]

theorem meets_builtin_rule (passes : vote.passes current) :
    vote.action.matter.rule.isMet (vote.tally current) :=
  List.all_eq_true.mp passes _ List.mem_cons_self

theorem hasMajority_of_passes (passes : vote.passes current)
    (notFreeze : vote.action.matter ≠ .freeze) : vote.hasMajority current := by
  have met := meets_builtin_rule passes
  have allCount : vote.counts current = vote.approves current :=
    counts_eq_approves (by simp [isMinorityFreeze, notFreeze])
  cases matter : vote.action.matter <;>
    simp_all [Matter.rule, Rule.isMet, Share.isMet, tally, hasMajority]

/-- More approvals give more support, even where they turn a minority freeze into a majority's. -/
theorem supportGrows_of_approvals {positions : Positions}
    (kept : ∀ member < vote.opening.size,
      vote.approves current member → { vote with positions }.approves current member) :
    (vote.tally current).SupportGrows ({ vote with positions }.tally current) := by
  let later := { vote with positions }
  replace kept member approves := kept member (lt_size_of_approves approves) approves
  have : vote.approvingWeight current (vote.approves current)
      ≤ later.approvingWeight current (later.approves current) :=
    sumOver_le kept fun _ => Nat.le_refl _
  have counted (member : MemberId) : vote.counts current member → later.counts current member := by
    grind [counts, isMinorityFreeze, hasMajority, total]
  exact {
    approve := sumOver_le counted fun _ => Nat.le_refl _
    total := Nat.le_refl _
    electors := rfl
    approvers := countOver_le counted
    roles := fun _ => countOver_le (by grind) }

theorem supportGrows_without_changes
    (keys : ∀ member, vote.opening.keyVersion member ≤ current.keyVersion member)
    (freezes : vote.opening.freezeSupport ⊆ current.freezeSupport) :
    (vote.tally current).SupportGrows (vote.tally vote.opening) := by
  have kept (member : MemberId) :
      vote.approves current member → vote.approves vote.opening member := by
    cases known : vote.positions member <;> grind [approves]
  have : vote.approvingWeight current (vote.approves current)
      ≤ vote.approvingWeight vote.opening (vote.approves vote.opening) :=
    sumOver_le kept (by omega)
  have cooling (member : MemberId) : vote.opening.isCoolingDown member vote.openedAt →
      current.isCoolingDown member vote.openedAt := by
    grind [Group.isCoolingDown]
  have counted (member : MemberId) :
      vote.counts current member → vote.counts vote.opening member := by
    grind [counts, isMinorityFreeze, hasMajority, total]
  exact {
    approve := sumOver_le counted (by omega)
    total := by grind [tally, total]
    electors := rfl
    approvers := countOver_le counted
    roles := fun _ => countOver_le (by grind) }

/-- A vote still passes if its tally stays the same and it gains no rule. -/
theorem passes_of_fewer_rules {other : Vote} {group : Group} (passes : vote.passes current)
    (sameTally : other.tally group = vote.tally current)
    (fewer : other.rules group ⊆ vote.rules current) : other.passes group := by
  grind [Vote.passes]

theorem passesEarly_of_fewer_rules {other : Vote} {group : Group} (early : vote.passesEarly current)
    (sameTally : other.tally group = vote.tally current)
    (fewer : other.rules group ⊆ vote.rules current) : other.passesEarly group := by
  simp only [passesEarly, worstTally, sameTally, List.all_eq_true] at *
  exact fun rule listed => early rule (fewer listed)

end Vote
