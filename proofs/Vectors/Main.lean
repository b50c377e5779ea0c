import Examples.CounterExamples
import Vectors.Generate

/-!
# The `vectors` program

Prints one history per line: the counter-examples, and then random histories until these contain
the requested number of votes.
-/

def counterExamples : List History :=
  [objectorStays, objectorRemoved, unanimousAfter 2, unanimousAfter 3,
    lateApproval [], lateApproval [twoWeeks], changeOfMindInTime, changeOfMindTooLate]

def main (arguments : List String) : IO Unit := do
  let [some seed, some wanted] := arguments.map String.toNat?
    | throw (.userError "usage: vectors SEED VOTES")

  for { founders, inputs } in counterExamples do
    IO.println (inputs.foldl Recording.input { founders }).finish

  IO.setRandSeed seed
  let mut votes := 0
  while votes < wanted do
    let recording ← randomHistory
    IO.println recording.finish
    votes := votes + recording.state.nextVote
