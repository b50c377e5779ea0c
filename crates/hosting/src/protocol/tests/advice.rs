//! Searches short histories of what members say for advice that is untrue.
//!
//! [`story`] takes each word through the planner and the rules. [`invariants`] then compares what members are told with
//! what happens when they really approve, on a copy.
//!
//! `ALTHING_WORDS` sets the length up to which all histories are tried, and `ALTHING_HISTORIES` the number of random
//! ones. Each further word takes about ten times as long.

mod invariants;
mod story;

use std::collections::BTreeMap;

use super::setting;
use super::steps::Dice;
use story::Support::{self, Alone, Followed};
use story::Word::{self, *};
use story::{Line, Story};

const INCIDENTS: &[Word] = &[
    RevokeOneGrant,
    Revoke,
    Freeze,
    FreezeAll,
    Lift,
    LiftAll,
    Reject,
    Wait(13),
    Wait(60),
];
const RELEASES: &[Word] = &[Release, Renew, RevokeOneGrant, Revoke, Reject];
const MEMBERS: &[Word] = &[Admit, Remove, GiveRole, RequireRole, Release, Reject];
const AGENTS: &[Word] = &[RenewAgent, RenewDelegate, Reject];
const THEMES: [&[Word]; 4] = [INCIDENTS, RELEASES, MEMBERS, AGENTS];

#[derive(Default)]
struct Search {
    histories: usize,
    /// For each broken invariant, the shortest history that breaks it.
    failures: BTreeMap<&'static str, Vec<String>>,
}

impl Search {
    /// Continues a story by one line, and judges it. Returns `None` if the line changes nothing.
    fn continued(&mut self, before: &Story, line: Line) -> Option<Story> {
        let mut story = before.clone();
        let signings = story.say(line)?;
        self.histories += 1;

        for violation in invariants::judge(&story, &signings) {
            let mut told = story.told.clone();
            told.push(format!("But: {}", violation.detail));
            let shortest = self.failures.entry(violation.invariant);
            let shortest = shortest.or_insert_with(|| told.clone());
            if told.len() < shortest.len() {
                *shortest = told;
            }
        }
        Some(story)
    }

    /// Tries every way to add `depth` lines. The members speak in turn.
    fn explore(&mut self, story: &Story, theme: &[Word], depth: u64) {
        if depth == 0 {
            return;
        }
        for word in theme {
            for support in [Alone, Followed] {
                let line = Line {
                    speaker: story.told.len(),
                    word: *word,
                    support,
                };
                if let Some(next) = self.continued(story, line) {
                    self.explore(&next, theme, depth - 1);
                }
            }
        }
    }

    fn finish(self) {
        println!("{} histories", self.histories);
        let failures = self.failures.iter();
        let stories = Vec::from_iter(
            failures.map(|(invariant, told)| format!("{invariant}\n  {}", told.join("\n  "))),
        );
        assert!(stories.is_empty(), "\n{}\n", stories.join("\n\n"));
    }
}

#[test]
fn advice_is_true_in_every_short_history_of_three_members() {
    let depth = setting("ALTHING_WORDS", 2);
    let mut search = Search::default();
    for theme in THEMES {
        search.explore(&Story::of(3), theme, depth);
    }
    search.finish();
}

#[test]
fn advice_is_true_in_random_histories_of_five_members() {
    let seeds = setting("ALTHING_HISTORIES", 8);
    let mut search = Search::default();
    for seed in 0..seeds {
        let mut dice = Dice(seed);
        let words = [dice.pick(&THEMES), dice.pick(&THEMES)].concat();
        let mut story = Story::of(5);
        while story.told.len() < 7 {
            let line = Line {
                speaker: dice.below(5),
                word: dice.pick(&words),
                support: dice.pick(&[Alone, Followed]),
            };
            story = search.continued(&story, line).unwrap_or(story);
        }
    }
    search.finish();
}

/// Judges one history of three members, who speak in turn. The quick search is too short to reach these.
fn tell(lines: &[(Word, Support)]) {
    let turns = lines.iter().enumerate();
    tell_among(
        3,
        turns.map(|(speaker, (word, support))| (speaker, *word, *support)),
    );
}

fn tell_among(members: usize, lines: impl IntoIterator<Item = (usize, Word, Support)>) {
    let mut search = Search::default();
    let mut story = Story::of(members);
    for (speaker, word, support) in lines {
        let line = Line {
            speaker,
            word,
            support,
        };
        story = search.continued(&story, line).unwrap();
    }
    search.finish();
}

#[test]
fn a_faulty_version_can_be_revoked_after_a_lift() {
    tell(&[
        (RevokeOneGrant, Alone),
        (Freeze, Followed),
        (Lift, Followed),
    ]);
}

#[test]
fn a_vote_from_during_a_freeze_warns_of_the_lift() {
    tell(&[
        (Freeze, Followed),
        (RevokeOneGrant, Alone),
        (Lift, Followed),
    ]);
}

#[test]
fn stops_are_offered_on_the_last_day_of_a_freeze() {
    for freeze in [Freeze, FreezeAll] {
        tell(&[
            (freeze, Followed),
            (Wait(60), Alone),
            (Revoke, Alone),
            (Freeze, Alone),
        ]);
    }
}

#[test]
fn nobody_waits_for_a_vote_that_cannot_take_effect() {
    tell(&[
        (RevokeOneGrant, Alone),
        (Renew, Followed),
        (RenewDelegate, Alone),
        (RenewAgent, Followed),
        (Release, Alone),
        (RequireRole, Followed),
    ]);
    tell(&[
        (Freeze, Followed),
        (Wait(60), Alone),
        (Lift, Alone),
        (Wait(13), Alone),
    ]);
}

#[test]
fn a_removal_can_be_proposed_again_after_an_admission() {
    tell(&[(Remove, Alone), (Admit, Followed)]);
}

#[test]
fn no_plan_signs_a_twin_whose_grant_has_been_replaced() {
    let lines = [
        (4, RevokeOneGrant, Alone),
        (3, RevokeOneGrant, Alone),
        (0, Renew, Followed),
        (4, Release, Alone),
    ];
    tell_among(5, lines);
}
