import Model.Group

/-!
# Comparing sums member by member

These lemmas contain all of the induction over the size of a group.
-/

variable {size : Nat} {one other both : MemberId → Bool} {small large : MemberId → Nat}

theorem sumOver_le
    (subset : ∀ member, one member → other member)
    (smaller : ∀ member, small member ≤ large member) :
    sumOver size one small ≤ sumOver size other large := by
  induction size <;> grind [sumOver]

theorem countOver_le (subset : ∀ member, one member → other member) :
    countOver size one ≤ countOver size other :=
  sumOver_le subset fun _ => Nat.le_refl 1

namespace Group

variable (group : Group)

theorem lt_size_of_has {member : MemberId} (present : group.has member) : member < group.size := by
  grind [has, weight, Group.size]

/-- Numbers beyond the last member have no weight, so it does not matter how far a sum runs. -/
theorem sumOver_le_weightOf : sumOver size one group.weight ≤ group.weightOf one := by
  have shorter (start extra : Nat) :
      sumOver start one group.weight ≤ sumOver (start + extra) one group.weight := by
    induction extra with
    | zero => exact Nat.le_refl _
    | succ _ previous => exact Nat.le_add_right_of_le previous

  induction size with
  | zero => exact Nat.zero_le _
  | succ last previous =>
    by_cases present : group.has last
    · obtain ⟨extra, split⟩ := Nat.exists_eq_add_of_le (group.lt_size_of_has present)
      rw [weightOf, split]
      exact shorter _ _
    · grind [sumOver, has]

theorem weightOf_le (subset : ∀ member < group.size, one member → other member) :
    group.weightOf one ≤ group.weightOf other := by
  unfold weightOf
  generalize group.size = size at subset
  induction size <;> grind [sumOver]

theorem weightOf_disjoint
    (disjoint : ∀ member, one member → ¬ other member)
    (subset : ∀ member, one member ∨ other member → both member) :
    group.weightOf one + group.weightOf other ≤ group.weightOf both := by
  unfold weightOf
  induction group.size <;> grind [sumOver]

theorem totalWeight_le_of_cover (cover : ∀ member, group.has member → one member ∨ other member) :
    group.totalWeight ≤ group.weightOf one + group.weightOf other := by
  unfold totalWeight weightOf
  induction group.size <;> grind [sumOver, has]

theorem weightOf_eq {group later : Group} (same : later.weights = group.weights) :
    later.weightOf = group.weightOf := by
  have sameSize : later.size = group.size := by
    simpa [weights, Group.size] using congrArg List.length same
  have sameWeight : later.weight = group.weight := by
    funext member
    simpa [weights, weight] using congrArg (·[member]?.getD 0) same
  funext chosen
  rw [weightOf, weightOf, sameSize, sameWeight]

end Group
