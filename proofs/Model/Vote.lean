import Model.Ballot
import Model.Group

/-!
# Counting a vote

A vote keeps the whole group as it was at the opening. Every function here also takes the current
group, because the rules use whichever of the two is less favourable to the proposal.
-/

abbrev Positions := MemberId → Option Position

structure Vote where
  id : VoteId
  proposer : MemberId
  action : Action
  openedAt : Nat
  opening : Group
  positions : Positions := fun _ => none

namespace Vote

variable (vote : Vote) (current : Group)

/-- Records a ballot that is signed with the voter's current key. -/
def receive (ballot : Ballot) : Vote :=
  let arriving : Position := { ballot with keyVersion := current.keyVersion ballot.voter }
  let position :=
    match vote.positions ballot.voter with
    | none => arriving
    | some known => known.merge arriving
  { vote with
    positions := fun member => if member = ballot.voter then position else vote.positions member }

/-- An approval lapses when the group removes the member or replaces its key (CON-6, CON-19). -/
def approves (member : MemberId) : Bool :=
  vote.opening.has member && current.has member
    && (vote.positions member).any fun position =>
      position.choice.countsAs == .approve && current.keyVersion member ≤ position.keyVersion

/-- A rejection never lapses, so that removing an objector does not silence it (CON-6). -/
def rejects (member : MemberId) : Bool :=
  (vote.positions member).any (·.choice.countsAs == .reject)

/-- Each approver has the smaller of its opening and current weights (CON-6). -/
def approvingWeight (approvers : MemberId → Bool) : Nat :=
  sumOver vote.opening.size approvers fun member =>
    min (vote.opening.weight member) (current.weight member)

def total : Nat := max vote.opening.totalWeight current.totalWeight

def hasMajority : Bool :=
  vote.total current < 2 * vote.approvingWeight current (vote.approves current)

def isMinorityFreeze : Bool :=
  vote.action.matter == .freeze && !vote.hasMajority current

/-- Whether the member approves, and the limit on minority freezes lets that count (CON-23). -/
def counts (member : MemberId) : Bool :=
  vote.approves current member
    && !(current.isCoolingDown member vote.openedAt && vote.isMinorityFreeze current)

def tally : Tally where
  approve := vote.approvingWeight current (vote.counts current)
  reject := vote.opening.weightOf vote.rejects
  total := vote.total current
  electors := vote.opening.headcount
  approvers := countOver vote.opening.size (vote.counts current)
  -- A role counts only if the member had it then and has it now (CON-12).
  approversWith role := countOver vote.opening.size fun member =>
    vote.counts current member && vote.opening.hasRole member role && current.hasRole member role

/-- The built-in rule, the requirements at the opening, and the current ones (CON-7). -/
def rules : List Rule :=
  vote.action.matter.rule
    :: (vote.action.requirements vote.opening.policy ++ vote.action.requirements current.policy)

/-- The longest voting period at the opening sets the deadline (CON-4). -/
def deadline : Nat :=
  vote.openedAt + ((vote.rules vote.opening).map (·.votingPeriod)).foldl max 0

/-- Whether the proposal would pass if its deadline were now. -/
def passes : Bool :=
  (vote.rules current).all (·.isMet (vote.tally current))

/-- The tally if all of the remaining weight rejected, even weight that can't vote. -/
def worstTally : Tally :=
  let tally := vote.tally current
  { tally with reject := tally.total - tally.approve }

/-- Whether the proposal passes without waiting for its deadline (CON-8). -/
def passesEarly : Bool :=
  (vote.rules current).all fun rule => rule.allowsEarly && rule.isMet (vote.worstTally current)

end Vote
