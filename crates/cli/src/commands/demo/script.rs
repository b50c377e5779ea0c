//! The story, scene by scene.

use crate::exit::ExitReason;

/// A scene of the story. Commands are as a user would type them after `althing`, in the story's directory.
pub(super) enum DemoScene {
    /// The narrator speaks.
    Says(&'static str),
    /// These people make their keys.
    MakeKeys(&'static [&'static str]),
    /// Somebody runs a command, which must exit for the given reason. The first line of its result is shown.
    Runs(&'static str, ExitReason),
    /// Somebody signs, and the whole plan is shown.
    Reviews(&'static str),
    /// One key signs these commands at the same instant, in this order.
    SignsAtOnce([&'static str; 2]),
    /// A process starts in the background.
    Starts(&'static str),
    /// The host starts its server, and these members replicate the ledger.
    Join(&'static [&'static str]),
    /// The process must now be stopped by the group's decision.
    Stops,
    /// These members confirm the stop.
    Confirm(&'static [&'static str]),
    /// Somebody copies this member's key.
    CopiesKey(&'static str),
    /// Somebody copies the ledger.
    CopiesLedger,
    /// Somebody replays a ledger. Every replay must arrive at the same state.
    Replays(&'static str),
    /// Somebody changes one byte in the copy of the ledger.
    FlipsByte,
}

use DemoScene::{
    Confirm, CopiesKey, CopiesLedger, FlipsByte, Join, MakeKeys, Replays, Reviews, Runs, Says,
    SignsAtOnce, Starts, Stops,
};
use ExitReason::{ChainBroken, Ok, Refused};

pub(super) const TITLE: &str = "Althing: three members decide whether a model may run";

/// The members other than the host, by the time of the stop.
const REPLICAS: &[&str] = &["university", "pharmacy"];

/// Everything happens on a real ledger, with real keys.
pub(super) const STORY: &[DemoScene] = &[
    Says("1  They found a group. Each has its own key and one vote."),
    MakeKeys(&["clinic", "university", "lab"]),
    Runs(
        "init --name Hospitals --founder clinic --founder university --founder lab",
        Ok,
    ),
    Says(
        "2  Two of three approve a model. Before signing, a member sees what the signature will do.",
    ),
    Runs(
        "propose authorize-model triage --title 'Triage 1.2' --approve --as clinic",
        Ok,
    ),
    Reviews("vote triage approve --as university"),
    Starts("run triage -- sh -c 'echo Serving as process $$; exec cat'"),
    Says(
        "3  A pharmacy asks to join. The lab cheats: with a copy of its key, it votes both ways at once.",
    ),
    MakeKeys(&["pharmacy"]),
    Runs(
        "propose add-member pharmacy --title 'Admit the pharmacy' --approve --as clinic",
        Ok,
    ),
    CopiesKey("lab"),
    // The copied key signs first. Otherwise its ballot would be dated after the recorded one, and would count as a
    // changed vote instead of equivocation.
    SignsAtOnce([
        "vote pharmacy approve --as lab --keys copied --out ballot.json",
        "vote pharmacy reject --as lab",
    ]),
    Runs("submit ballot.json", Refused),
    Says(
        "4  Neither of those ballots approves. The honest members admit the pharmacy, and remove the lab.",
    ),
    Runs("vote pharmacy approve --as university", Ok),
    Runs(
        "propose remove-member lab --title 'Voted both ways' --approve --as clinic",
        Ok,
    ),
    Runs("vote lab approve --as university", Ok),
    Runs("vote lab approve --as pharmacy", Ok),
    Join(REPLICAS),
    Says(
        "5  The model turns out to be unsafe. Two of three stop it, which revokes it and ends the running process.",
    ),
    Runs(
        "stop triage --reason 'Misroutes strokes' --as pharmacy",
        Refused,
    ),
    Runs("stop triage --reason 'Agreed' --as university", Ok),
    Stops,
    Confirm(REPLICAS),
    Says(
        "6  Anyone with a copy of the ledger can recount every vote, and arrives at the same state.",
    ),
    Replays("replay"),
    CopiesLedger,
    Replays("replay --ledger copy --state auditor"),
    Says("7  Someone changes one byte in the copy."),
    FlipsByte,
    Runs("verify --ledger copy --state auditor", ChainBroken),
];

impl DemoScene {
    /// The number of `althing` commands that this scene shows.
    pub(super) const fn commands(&self) -> usize {
        match self {
            SignsAtOnce(commands) => commands.len(),
            Runs(..) | Reviews(_) | Starts(_) | Replays(_) => 1,
            _ => 0,
        }
    }
}
