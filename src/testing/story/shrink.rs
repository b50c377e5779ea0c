//! Shrinks a story until no step, founder or grant term can be removed.

use proptest::strategy::ValueTree;

use super::Story;
use super::play::Player;
use super::script::{Changes, Motion, Script, ScriptName, Step, Terms};

pub(in crate::testing) struct StoryTree {
    /// The smallest story that is known to fail.
    failing: Story,
    /// The story under test, if it is another one.
    trial: Option<Story>,
    /// The untried simplifications of `failing`, once shrinking has started.
    candidates: Option<std::vec::IntoIter<Script>>,
}

impl StoryTree {
    pub(super) const fn new(story: Story) -> Self {
        Self {
            failing: story,
            trial: None,
            candidates: None,
        }
    }

    fn next_trial(&mut self) {
        let script = &self.failing.played.script;
        let candidates = self
            .candidates
            .get_or_insert_with(|| simpler(script).into_iter());
        self.trial = candidates.next().map(|script| {
            let mut player = Player::found(script.founders);
            script.steps.into_iter().for_each(|step| player.play(step));
            Story::of(player)
        });
    }
}

impl ValueTree for StoryTree {
    type Value = Story;

    fn current(&self) -> Story {
        self.trial.as_ref().unwrap_or(&self.failing).clone()
    }

    fn simplify(&mut self) -> bool {
        if let Some(failing) = self.trial.take() {
            *self = Self::new(failing);
        }
        self.next_trial();
        self.trial.is_some()
    }

    fn complicate(&mut self) -> bool {
        let had_trial = self.trial.is_some();
        if had_trial {
            self.next_trial();
        }
        had_trial
    }
}

/// Every script that is one edit simpler, boldest edits first.
fn simpler(script: &Script) -> Vec<Script> {
    let mut all = Vec::new();
    let mut offer = |edit: &dyn Fn(&mut Script)| {
        let mut edited = script.clone();
        edit(&mut edited);
        if edited != *script {
            all.push(edited);
        }
    };

    let length = script.steps.len();
    let sizes = std::iter::successors(Some(length.div_ceil(2).max(1)), |size| {
        (*size > 1).then_some(size / 2)
    });
    for size in sizes {
        for start in (0..length).step_by(size).rev() {
            offer(&|script| drop(script.steps.drain(start..length.min(start + size))));
        }
    }

    for index in (0..script.founders.len()).rev() {
        offer(&|script| remove_founder(script, index));
        offer(&|script| script.founders[index].1 = 1);
    }

    for (index, step) in script.steps.iter().enumerate() {
        if let Step::Propose(by, label, motion) = *step {
            for motion in plainer(motion) {
                offer(&|script| script.steps[index] = Step::Propose(by, label, motion));
            }
            offer(&|script| undo_rename(script, index));
        }
    }

    all
}

/// Removes a founder and hands its proposals and votes to another, so that they still pass.
fn remove_founder(script: &mut Script, index: usize) {
    if script.founders.len() == 1 {
        return;
    }
    let (removed, _) = script.founders.remove(index);
    hand_over(&mut script.steps, removed, script.founders[0].0);
}

/// Takes a rename out of a proposal, and lets the member go on under its old name.
fn undo_rename(script: &mut Script, index: usize) {
    if let Step::Propose(_, _, Motion::Change(member, changes)) = &mut script.steps[index]
        && let Some(new_name) = changes.name.take()
    {
        let old_name = *member;
        hand_over(&mut script.steps[index..], new_name, old_name);
    }
}

fn hand_over(steps: &mut [Step], from: ScriptName, to: ScriptName) {
    for step in steps {
        if let Step::Propose(by, ..) | Step::Vote(by, ..) = step
            && *by == from
        {
            *by = to;
        }
    }
}

fn plainer(motion: Motion) -> Vec<Motion> {
    let edits: [fn(&mut Terms); 5] = [
        |terms| terms.replaces = None,
        |terms| terms.environment = None,
        |terms| terms.max_amount = None,
        |terms| terms.starts_in_days = None,
        |terms| terms.end = None,
    ];
    match motion {
        Motion::Grant(original) => Vec::from(edits.map(|edit| {
            let mut terms = original;
            edit(&mut terms);
            Motion::Grant(terms)
        })),
        Motion::Revoke(kind, subject, Some(_)) => vec![Motion::Revoke(kind, subject, None)],
        Motion::Change(member, changes) => {
            let fewer = [
                Changes {
                    weight: None,
                    ..changes
                },
                Changes {
                    roles: None,
                    ..changes
                },
                Changes {
                    domain: None,
                    ..changes
                },
            ];
            Vec::from(fewer.map(|changes| Motion::Change(member, changes)))
        }
        _ => Vec::new(),
    }
}
