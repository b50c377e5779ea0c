//! Every target over its seeds and damaged copies of them: a short look without libFuzzer.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::mutation::{Dice, damaged};

fn setting(name: &str, default: u64) -> u64 {
    let set = std::env::var(name).ok();
    set.map_or(default, |text| text.parse().expect("a number"))
}

/// Half a second in a warm development build; the large inputs take longer, so they are fewer.
fn look(name: &str, target: fn(&[u8]) -> bool, seeds: &[Vec<u8>]) {
    let run = |bytes: &[u8]| {
        let outcome = catch_unwind(AssertUnwindSafe(|| target(bytes)));
        outcome.unwrap_or_else(|_| {
            let path = std::env::temp_dir().join(format!("althing-fuzz-{name}"));
            fs::write(&path, bytes).expect("the finding can be written down");
            panic!("{name} failed; the input is in {}", path.display());
        })
    };
    let refused = seeds.iter().filter(|seed| !run(seed)).count();
    assert!(
        refused * 2 < seeds.len(),
        "{name} refuses {refused} of {} seeds",
        seeds.len()
    );
    let bytes: usize = seeds.iter().map(Vec::len).sum();
    let affordable = 4_000_000 / (bytes / seeds.len() + 200);
    let runs = setting("ALTHING_FUZZ_RUNS", affordable as u64);
    let mut dice = Dice::new(setting("ALTHING_FUZZ_SEED", 1));
    let mut accepted = 0;
    for _ in 0..runs {
        let seed = &seeds[dice.below(seeds.len())];
        let other = &seeds[dice.below(seeds.len())];
        accepted += u64::from(run(&damaged(seed, other, &mut dice)));
    }
    println!("{name}: {accepted} of {runs} damaged copies were accepted");
    assert!(accepted > 0, "{name} refuses everything but its seeds");
}

macro_rules! looks {
    ($($name:ident)*) => {
        $(#[test]
        fn $name() {
            look(stringify!($name), crate::$name::run, &crate::$name::seeds());
        })*
    };
}

looks! { canonical checkpoint command event line log policy proof receipt recovery replay row statement }

#[test]
fn the_story_has_every_operation() {
    assert_eq!(
        crate::story::lines().len(),
        althing::rules::event::OPERATIONS.len()
    );
}
