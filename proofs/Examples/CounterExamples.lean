import Examples.Notation

/-!
# Plausible statements that are false

These histories show why the theorems are no stronger than they are. They are also test vectors,
so the Rust rules have to behave in the same way.
-/

/-! ## "A change to the group can only make a vote harder to pass" -/

def objectorAndNewcomer : History where
  founders := equalMembers 3
  inputs := approved 0 grantTriage [0]
    ++ approved 1 (.addMember { weight := 1 }) [0, 1]
    ++ [.cast 0 (approval 1), .cast 0 (rejection 2)]

def objectorStays := objectorAndNewcomer.andThen [.wait (days 7)]

def objectorRemoved := objectorAndNewcomer.andThen (approved 2 (.removeMember 2) [0, 1, 3])

theorem a_removal_can_decide_a_vote :
    objectorStays.result 0 = some (.rejected, days 7) ∧
      objectorRemoved.result 0 = some (.passed, 0) := by
  decide +kernel

/-! ## "A vote passes as soon as the other voters can't block it" -/

/-- All three electors approve vote 0, after admitting some newcomers. -/
def unanimousAfter (admissions : Nat) : History where
  founders := equalMembers 3
  inputs := [.propose 0 grantTriage]
    ++ (List.range admissions).flatMap (fun earlier =>
      approved (earlier + 1) (.addMember { weight := 1 }) (List.range (3 + earlier)))
    ++ [.cast 0 (approval 0), .cast 0 (approval 1), .cast 0 (approval 2), .wait (days 7)]

theorem a_unanimous_vote_can_wait_or_fail :
    (unanimousAfter 2).result 0 = some (.passed, days 7) ∧
      (unanimousAfter 3).result 0 = some (.rejected, days 7) := by
  decide +kernel

/-! ## "A grant that fails would also fail with another requirement" -/

def lateApproval (policy : Policy) : History where
  founders := { equalMembers 3 with policy }
  inputs := approved 0 grantTriage [0] ++ [.wait (days 8), .cast 0 (approval 1 (days 8))]

def twoWeeks : Requirement := { kinds := [.model], rule := { votingPeriod := days 14 } }

theorem a_longer_period_can_save_a_grant :
    (lateApproval []).result 0 = some (.rejected, days 7) ∧
      (lateApproval [twoWeeks]).result 0 = some (.passed, days 8) := by
  decide +kernel

/-! ## "The outcome does not depend on the order in which ballots arrive" -/

def arrivingAs (ballots : List Ballot) : History where
  founders := equalMembers 3
  inputs := [.propose 0 grantTriage, .wait 1] ++ ballots.map (.cast 0) ++ [.wait (days 7)]

def changeOfMindInTime := arrivingAs [approval 0, rejection 0 (signedAt := 1), approval 1]

def changeOfMindTooLate := arrivingAs [approval 0, approval 1, rejection 0 (signedAt := 1)]

theorem an_early_decision_depends_on_order :
    changeOfMindInTime.result 0 = some (.rejected, days 7) ∧
      changeOfMindTooLate.result 0 = some (.passed, 1) := by
  decide +kernel
