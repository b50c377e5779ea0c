import Lean

/-!
# Checks that nothing is assumed

Searching the text for `sorry` or `axiom` would miss tactics that introduce them. This program
inspects the compiled declarations instead. Its arguments are the modules to inspect.
-/

open Lean

/-- The axioms of Lean's own logic. -/
def standardAxioms : List Name := [``propext, ``Classical.choice, ``Quot.sound]

/-- A public theorem in `Theorems/`, as opposed to a helper or one that Lean generated. -/
def isHeadline (module : Name) (constant : ConstantInfo) : Bool :=
  module.getRoot == `Theorems && constant matches .thmInfo _ && constant.name.isAtomic

def requireExample (name : Name) : CoreM Unit := do
  let some (.thmInfo found) := (← getEnv).find? (name.str "example")
    | throwError "{name} has no example"
  unless found.value.getUsedConstants.contains name do
    throwError "the example for {name} does not use that theorem"

/-- Visits everything that `name` depends on. The state is the set of names already visited, because
most declarations share most of their dependencies. -/
partial def refuseAxioms (root name : Name) : StateT NameSet CoreM Unit := do
  if (← get).contains name then
    return
  modify (·.insert name)

  let constant ← getConstInfo name
  if constant matches .axiomInfo _ && !standardAxioms.contains name then
    throwError "{root} depends on the axiom {name}"
  for used in constant.getUsedConstantsAsSet do
    refuseAxioms root used

def audit (modules : List Name) : StateT NameSet CoreM Unit := do
  let header := (← getEnv).header
  for module in header.moduleNames, data in header.moduleData do
    unless modules.contains module do
      continue

    for constant in data.constants do
      refuseAxioms constant.name constant.name
      if isHeadline module constant then
        requireExample constant.name
        IO.println s!"proved, with an example: {constant.name}"

def main (arguments : List String) : IO Unit := do
  initSearchPath (← findSysroot)
  let modules := arguments.map String.toName
  let env ← importModules (modules.toArray.map ({ module := · })) {}
  discard <| ((audit modules).run {}).toIO { fileName := "Audit.lean", fileMap := default } { env }
