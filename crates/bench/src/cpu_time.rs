//! The CPU time of work that is too short for one reading of the kernel's counter.

use std::fs;
use std::time::Duration;

use crate::Outcome;

/// The kernel counts CPU time in ticks of 10 ms, so work is repeated until it has taken this long.
const SAMPLE: Duration = Duration::from_millis(500);

/// The mean time by which `work` advances `clock`.
pub fn cpu_seconds(
    clock: impl Fn() -> Outcome<Duration>,
    mut work: impl FnMut() -> Outcome,
) -> Outcome<f64> {
    let before = clock()?;
    let mut runs = 0.0;
    loop {
        work()?;
        runs += 1.0;
        let used = clock()?.saturating_sub(before);
        if used >= SAMPLE {
            return Ok(used.as_secs_f64() / runs);
        }
    }
}

/// The CPU time of the commands that this process has waited for.
pub fn ended_children() -> Outcome<Duration> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    let (_, fields) = stat.rsplit_once(')').ok_or("no process status")?;
    let user_and_system = fields.split_whitespace().skip(13).take(2);
    let ticks: u64 = user_and_system
        .map(str::parse::<u64>)
        .sum::<Result<_, _>>()?;
    Ok(Duration::from_millis(10 * ticks))
}
