import Model.Schedule

/-!
# Shorthands for writing histories

Every example is a history that starts at a founding, so none relies on a state that can't occur.
-/

def equalMembers (count : Nat) : Group := { members := List.replicate count { weight := 1 } }

def environments (values : List String) : Scope := { values := [("environment", values)] }

def inProduction : Context := { values := [("environment", "prod")] }

def triage : Subject := "urn:model:triage"

def grantTriage : Action := .grant { origin := .model, subject := triage }

def freezeTriage : Action := .freeze (.subject triage) (days 3)

def approval (voter : MemberId) (signedAt : Nat := 0) : Ballot :=
  { voter, signedAt, choice := .single .approve }

def rejection (voter : MemberId) (signedAt : Nat := 0) : Ballot :=
  { voter, signedAt, choice := .single .reject }

/-- Member 0 proposes an action, which becomes the vote `id`, and the voters approve it. -/
def approved (id : VoteId) (action : Action) (voters : List MemberId) : List Input :=
  .propose 0 action :: voters.map fun voter => .cast id (approval voter)

namespace History

def andThen (history : History) (inputs : List Input) : History :=
  { history with inputs := history.inputs ++ inputs }

def vote (history : History) (id : VoteId)
    (isOpen : (history.state.findVote id).isSome := by decide +kernel) : Vote :=
  (history.state.findVote id).get isOpen

theorem vote_isOpen (history : History) (id : VoteId) (found : (history.state.findVote id).isSome) :
    history.vote id found ∈ history.state.openVotes :=
  List.mem_of_find?_eq_some (Option.some_get found).symm

/-- How and when a vote ended, or `none` while it is open. -/
def result (history : History) (id : VoteId) : Option (Status × Nat) :=
  (history.state.outcomes.find? (·.vote == id)).map fun outcome => (outcome.status, outcome.time)

end History
