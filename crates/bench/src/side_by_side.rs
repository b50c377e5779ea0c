//! Measures this build and the one that the command line names, in alternating rounds.

use std::path::{Path, PathBuf};

use crate::Outcome;

/// Sets a scene up for each build, and prints a row for each of the figures that `round` returns.
pub fn report<Scene, const ROWS: usize>(
    rows: [&str; ROWS],
    rounds: usize,
    set_up: impl Fn(Option<&Path>) -> Outcome<Scene>,
    round: impl Fn(&mut Scene, usize) -> Outcome<[f64; ROWS]>,
) -> Outcome {
    let mut own_scene = set_up(None)?;
    let other = std::env::args_os().nth(2).map(PathBuf::from);
    let mut other_scene = other.map(|build| set_up(Some(&build))).transpose()?;

    let mut own = Vec::new();
    let mut others = Vec::new();
    for number in 0..rounds {
        own.push(round(&mut own_scene, number)?);
        if let Some(scene) = &mut other_scene {
            others.push(round(scene, number)?);
        }
    }

    for (row, name) in rows.iter().enumerate() {
        let own = Figures::of(own.iter().map(|round| round[row]));
        if others.is_empty() {
            println!("| {name}: {own} | | |");
        } else {
            let other = Figures::of(others.iter().map(|round| round[row]));
            let ratio = own.median() / other.median();
            println!("| {name}: {own} | the other build: {other} | {ratio:.2} × |");
        }
    }
    Ok(())
}

/// One figure from each round, in ascending order.
struct Figures(Vec<f64>);

impl Figures {
    fn of(figures: impl Iterator<Item = f64>) -> Self {
        let mut figures = Vec::from_iter(figures);
        figures.sort_by(f64::total_cmp);
        Self(figures)
    }

    fn median(&self) -> f64 {
        self.0[self.0.len() / 2]
    }
}

impl std::fmt::Display for Figures {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let least = self.0[0];
        let most = self.0[self.0.len() - 1];
        write!(f, "{:.1} ({least:.1} to {most:.1})", self.median())
    }
}
