//! Commands whose work runs under a daemon or scheduler, so that ending the command does not end the work.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use rustix::process::Pid;

use super::warnings::warn;

/// A program that hands its work to another.
pub struct Client {
    programs: &'static [&'static str],
    /// The subcommands that do so. If there are none, the program always does.
    subcommands: &'static [&'static str],
    /// Where the work runs.
    pub place: &'static str,
    /// Where the wrapper belongs instead.
    pub advice: &'static str,
}

const CLIENTS: [Client; 8] = [
    Client {
        programs: &["sbatch"],
        subcommands: &[],
        place: "a job that Slurm runs",
        advice: "put `althing run` inside the job's script, in front of the model's command",
    },
    Client {
        programs: &["docker", "docker-compose", "podman"],
        // The last three keep a script in the foreground after `run --detach`.
        subcommands: &["run", "exec", "start", "up", "attach", "logs", "wait"],
        place: "a container",
        advice: "make `althing run` the container's entry point, and give it ALTHING_URL and ALTHING_TOKEN",
    },
    Client {
        programs: &["kubectl"],
        subcommands: &["run", "exec", "apply", "create"],
        place: "a pod",
        advice: "put `althing run` in the pod's command, and give it ALTHING_URL and ALTHING_TOKEN",
    },
    Client {
        programs: &["ssh"],
        subcommands: &[],
        place: "another machine",
        advice: "start the wrapper there: ssh HOST althing run NAME -- COMMAND",
    },
    Client {
        programs: &["ollama"],
        subcommands: &["run"],
        place: "Ollama's server",
        advice: "wrap `ollama serve` if it has only this model, or else put it behind LiteLLM",
    },
    Client {
        programs: &["systemd-run"],
        subcommands: &[],
        place: "a service of systemd",
        advice: "change the order to `systemd-run althing run NAME -- COMMAND`, or add --scope",
    },
    Client {
        programs: &["serve"],
        subcommands: &["run", "deploy"],
        place: "Ray's workers",
        advice: "put the Python package's @audited on the function that calls the model",
    },
    Client {
        programs: &["ray"],
        subcommands: &["submit"],
        place: "Ray's workers",
        advice: "put the Python package's @audited on the function that calls the model",
    },
];

/// Words that come before a subcommand, as in `docker compose up` and `ray job submit`.
const TOPICS: [&str; 4] = ["container", "compose", "model", "job"];

/// Programs that run the command that follows their own options.
const PREFIXES: [&str; 6] = ["sudo", "env", "nice", "nohup", "srun", "timeout"];

/// Returns the client that `command` starts, with the words that show it, such as `docker run`.
pub fn client_of(command: &[OsString]) -> Option<(&'static Client, String)> {
    let (program, arguments) = command.split_first()?;
    let program = Path::new(program).file_name()?.to_str()?;
    let leading = leading(arguments);
    if PREFIXES.contains(&program) {
        return (0..leading.len()).find_map(|index| client_of(&arguments[index..]));
    }

    let client = CLIENTS.iter().find(|it| it.programs.contains(&program))?;
    // With this option, systemd-run becomes the command.
    if program == "systemd-run" && leading.iter().any(|word| word == "--scope") {
        return None;
    }
    let mut shown = vec![program];
    if !client.subcommands.is_empty() {
        let words = || leading.iter().filter_map(|word| word.to_str());
        shown.extend(words().find(|word| TOPICS.contains(word)));
        shown.push(words().find(|word| client.subcommands.contains(word))?);
    }
    Some((client, shown.join(" ")))
}

/// Returns whether the command's work goes on while its processes are suspended. Slurm's `srun` is no client, because
/// SIGTERM ends its tasks, but they are not its descendants either.
pub fn works_elsewhere(command: &[OsString]) -> bool {
    let is_srun = |word| Path::new(word).ends_with("srun");
    command.iter().any(is_srun) || client_of(command).is_some()
}

/// Returns a client that is among these processes. No reading of a command line finds one that a script starts.
pub fn client_among(processes: &[Pid]) -> Option<(&'static Client, String)> {
    processes.iter().find_map(|process| {
        let read = |file| fs::read(format!("/proc/{}/{file}", process.as_raw_nonzero())).ok();
        let (name, line) = (read("comm")?, read("cmdline")?);
        let name = OsStr::from_bytes(name.trim_ascii_end());
        // A script has its own name, but its command line begins with its interpreter.
        let words = line.split(|byte| *byte == 0).map(OsStr::from_bytes);
        let command = words.skip_while(|word| !Path::new(word).ends_with(name));
        client_of(&Vec::from_iter(command.map(OsStr::to_owned)))
    })
}

/// Tells the operator that a client was ended, and its lease kept.
pub fn warn_of_ended((client, words): (&Client, String)) {
    warn(
        &format!(
            "`{words}` was ended, but its work may go on in {}",
            client.place
        ),
        "no stop is confirmed until you end that, and run `althing leases --clear ID` with the id from `althing leases`",
    );
}

/// The arguments up to the first that is certainly a subcommand or program. Without knowing a program's options, any
/// word after one may be its value.
fn leading(arguments: &[OsString]) -> &[OsString] {
    let mut may_be_value = false;
    let certain = arguments.iter().position(|word| {
        let word = word.to_string_lossy();
        let is_option = word.starts_with('-');
        // `env` takes assignments, and `timeout` a duration.
        let has_value = word.contains('=') || word.starts_with(|c: char| c.is_ascii_digit());
        let is_certain = !(may_be_value || is_option || has_value || TOPICS.contains(&&*word));
        may_be_value = is_option && !has_value;
        is_certain
    });
    certain.map_or(arguments, |index| &arguments[..=index])
}
