import Examples.Notation
import Theorems.Delegation
import Theorems.Freezing
import Theorems.Order
import Theorems.Policy
import Theorems.Voting

/-!
# An example for each theorem

A theorem whose assumptions contradict each other would say nothing. Each `NAME.example` applies
the theorem `NAME` to a concrete history, and Lean checks the assumptions by running the model.
-/

/-- Proves a statement about concrete values by evaluating it in Lean's kernel. -/
local macro "evaluated" : term => `(by decide +kernel)

/-! ## Votes and policies -/

def doctorForProduction : Requirement :=
  { kinds := [.model], scope := environments ["prod"], rule := { roles := [("doctor", 1)] } }

/-- During vote 0, member 3 equivocates, member 2 loses its approval to a key replacement, and a
newcomer joins. That leaves approvals of 5 out of 9, which is enough only at the deadline. -/
def hospitals : History where
  founders.members :=
    [{ weight := 3, roles := ["doctor"] }, { weight := 2 }] ++ (equalMembers 3).members
  founders.policy := [doctorForProduction]
  inputs := approved 0 grantTriage [0, 2, 3]
    ++ [.cast 0 (rejection 3)]
    ++ approved 1 (.replaceKey 2) [0, 1, 4]
    ++ approved 2 (.addMember { weight := 1 }) [0, 1, 4]
    ++ [.cast 0 (approval 1)]

private def group := hospitals.state.group
private def narrowWin := hospitals.vote 0
private def clearWin := narrowWin.receive group (approval 4)
private def contestedWin := clearWin.receive group (rejection 2 (signedAt := 1))
private def vetoed := clearWin.receive group (rejection 1)

theorem majority_then_and_now.example :
    group.totalWeight < 2 * group.weightOf (narrowWin.approves group) :=
  (majority_then_and_now narrowWin group evaluated evaluated).right

theorem early_is_final.example : contestedWin.passes group :=
  early_is_final clearWin group contestedWin.positions evaluated evaluated

theorem unchanged_group_decides_early.example : clearWin.passesEarly clearWin.opening :=
  unchanged_group_decides_early clearWin contestedWin.positions evaluated evaluated evaluated

theorem support_never_hurts.example : clearWin.passes group :=
  support_never_hurts narrowWin group clearWin.positions evaluated evaluated evaluated

theorem changes_never_beat_the_opening.example : narrowWin.passes narrowWin.opening :=
  changes_never_beat_the_opening hospitals.state narrowWin hospitals.isReachable
    (hospitals.vote_isOpen 0 _) evaluated

theorem a_third_vetoes.example : ¬ vetoed.passes group :=
  a_third_vetoes vetoed group evaluated evaluated

theorem stopping_is_never_harder.example :
    { narrowWin with action := freezeTriage }.passesEarly group :=
  stopping_is_never_harder narrowWin group freezeTriage evaluated evaluated evaluated

/-- Two open grants, each approved by three of five members. -/
def rivalGrants : History where
  founders := equalMembers 5
  inputs := approved 0 grantTriage [0, 1, 2] ++ approved 1 grantTriage [2, 3, 4]

theorem majorities_meet.example : ∃ member,
    (rivalGrants.vote 0).approves rivalGrants.state.group member ∧
      (rivalGrants.vote 1).approves rivalGrants.state.group member :=
  majorities_meet _ _ _ _ evaluated evaluated evaluated

theorem requirements_never_help.example : clearWin.passesEarly group :=
  let added : Requirement := { kinds := [.model], rule := { approvers := 3 } }
  (requirements_never_help clearWin group (added :: clearWin.opening.policy) (added :: group.policy)
    (List.subset_cons_self ..) (List.subset_cons_self ..)).right evaluated

theorem wider_scope_never_evades.example :
    doctorForProduction.appliesTo .model (environments ["prod", "test"]) :=
  wider_scope_never_evades _ _ (environments ["prod"]) _ evaluated evaluated

theorem covered_requests_meet_requirements.example :
    doctorForProduction.rule.isMet (narrowWin.tally group) :=
  covered_requests_meet_requirements narrowWin group { origin := .model, subject := triage }
    doctorForProduction inProduction rfl (.head _) evaluated evaluated evaluated

/-- Member 3 equivocates, and member 4's ballot arrives twice. -/
private def ballots := [approval 3, approval 4, rejection 3, approval 4]

theorem ballot_order_is_irrelevant.example :
    rivalGrants.state.after (ballots.map (.cast 0))
      = rivalGrants.state.after (ballots.reverse.map (.cast 0)) :=
  ballot_order_is_irrelevant _ 0 ballots ballots.reverse evaluated

/-! ## Delegations -/

private def planner : Terms :=
  { origin := .agent, subject := "urn:agent:planner", scope := environments ["prod", "test"] }

private def booker : Terms :=
  { origin := .delegatedFrom 0, subject := "urn:agent:booker", scope := environments ["prod"] }

def delegation : History where
  founders := equalMembers 3
  inputs := approved 0 (.grant planner) [0, 1] ++ approved 1 (.grant booker) [0, 1]

def revokedParent := delegation.andThen (approved 2 (.revoke .agent planner.subject none) [0, 1])

private def delegated : Grant := (delegation.state.grants.find 1).get evaluated

theorem delegation_never_exceeds_parent.example :
    ∃ parent, parent.id = 0 ∧ delegation.state.grants.allows 0 parent inProduction :=
  have ⟨parent, _, id, _, allows⟩ := delegation_never_exceeds_parent delegation.state delegated 0
    delegation.isReachable evaluated evaluated
  ⟨parent, id, allows 0 inProduction evaluated⟩

/-- A new grant to the planner does not revive the delegation. -/
theorem delegation_ends_with_parent.example :
    let later := revokedParent.state.after
      [.propose 0 (.grant planner), .cast 3 (approval 0), .cast 3 (approval 1), .close 3]
    ¬ later.grants.allows later.now delegated inProduction :=
  delegation_ends_with_parent revokedParent.state delegated 0 revokedParent.isReachable
    evaluated evaluated evaluated _ _

/-! ## Freezes -/

/-- Two of five members have approved a freeze, which is about to be decided. -/
private def firstFreeze : State :=
  (State.founded (equalMembers 5)).after
    [.propose 0 freezeTriage, .cast 0 (approval 0), .cast 0 (approval 1)]

/-- They try to extend it a day before it expires. -/
private def secondAttempt : List Event :=
  [.wait (days 2), .propose 0 freezeTriage, .cast 1 (approval 0), .cast 1 (approval 1),
    .wait (days 1), .close 1]

theorem minority_cannot_keep_frozen.example :
    let later := firstFreeze.after (.close 0 :: secondAttempt)
    ¬ later.grants.isFrozen later.now triage :=
  minority_cannot_keep_frozen firstFreeze ((firstFreeze.findVote 0).get evaluated) (· < 2)
    secondAttempt triage ⟨_, _, rfl⟩ rfl evaluated evaluated
    (by unfold FreezesAlone; decide +kernel) evaluated
