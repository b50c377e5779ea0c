//! The story, scene by scene.

use crate::exit::ExitReason;

/// A scene of the story.
pub(super) enum DemoScene {
    /// The narrator speaks.
    Says(&'static str),
    /// A process starts in the background.
    Starts(&'static str),
    /// That process must now be stopped by the group's decision.
    Stops,
    /// Somebody runs a command, which ends like this. `LAST` is the last proposal, `DIR` the story's directory.
    Runs(&'static str, ExitReason),
    /// The host starts its server, and these members replicate the ledger.
    Joins(&'static [&'static str]),
    /// These members confirm the stop.
    Confirms(&'static [&'static str]),
    /// Somebody makes a key.
    MakesKey(&'static str),
    /// Somebody copies Coast's key.
    CopiesKeys,
    /// Somebody changes one byte in a copy of the ledger.
    FlipsByte,
}

use DemoScene::{Confirms, CopiesKeys, FlipsByte, Joins, MakesKey, Runs, Says, Starts, Stops};
use ExitReason::{ChainBroken, NoAuthority, Ok, Refused};

/// Everything happens on a real ledger, with real keys.
pub(super) const STORY: &[DemoScene] = &[
    Says("1  Four hospitals found a group, each with its own key. The university has two votes."),
    MakesKey("aurora"),
    MakesKey("birch"),
    MakesKey("coast"),
    MakesKey("university"),
    Runs(
        "init --name 'Hospital consortium' --founder aurora --founder birch --founder coast --founder university:2",
        Ok,
    ),
    Says("2  They vote on a medical model. Until enough of them approve, it may not run."),
    Runs(
        "propose authorize-model did:example:sepsis-warning --scope environment=prod --duration 90d \
         --title 'Early warning 2.1' --approve --as aurora",
        Ok,
    ),
    Runs("vote LAST approve --as university", Ok),
    Runs(
        "check did:example:sepsis-warning --kind model --context environment=prod",
        Refused,
    ),
    Runs("vote LAST approve --as birch", Ok),
    Runs(
        "check did:example:sepsis-warning --kind model --context environment=prod",
        Ok,
    ),
    Says("3  An outsider cannot vote, and conflicting ballots from a copied key become evidence."),
    MakesKey("mallory"),
    Runs(
        "propose authorize-agent did:example:bed-scheduler --title 'Bed scheduler' --as coast",
        Ok,
    ),
    Runs("vote LAST approve --as mallory", NoAuthority),
    CopiesKeys,
    Runs(
        "vote LAST reject --as coast --keys DIR/copied --out DIR/ballot.json",
        Ok,
    ),
    Runs("vote LAST approve --as coast", Ok),
    Runs("submit DIR/ballot.json", Refused),
    Says(
        "4  The others replicate Aurora's ledger, and Aurora starts the model. A shell stands in for it.",
    ),
    Joins(&["birch", "coast", "university"]),
    Starts(
        "run did:example:sepsis-warning --context environment=prod -- sh -c 'echo Serving as process $$; exec cat'",
    ),
    Says("5  It raises too many false alarms. A vote revokes it, and the running process stops."),
    Runs(
        "propose revoke-model did:example:sepsis-warning --title 'Too many false alarms' --approve --as university",
        Ok,
    ),
    Runs("vote LAST approve --as birch", Ok),
    Stops,
    Says("6  Anyone can verify every signature and decision."),
    Runs("verify", Ok),
    Says("   Changing one byte in a copy of the ledger is detected."),
    FlipsByte,
    Runs(
        "verify --ledger DIR/copy --state DIR/elsewhere",
        ChainBroken,
    ),
    Says(
        "7  Each member signs what became of its processes. Coast is offline, and silence is no success:",
    ),
    Confirms(&["birch", "university"]),
    Says("   Coast comes back:"),
    Confirms(&["coast"]),
];
