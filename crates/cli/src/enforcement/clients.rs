//! Commands whose work runs under a daemon or scheduler, so that ending the command does not end the work.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use rustix::process::Pid;

use super::warnings::warn;

/// A program that hands its work to another.
struct Client {
    programs: &'static [&'static str],
    /// The subcommands that do so. If there are none, the program always does.
    subcommands: &'static [&'static str],
    destination: Destination,
}

/// Where a client's work goes.
pub struct Destination {
    pub place: &'static str,
    /// Where the wrapper belongs instead.
    pub advice: &'static str,
}

/// A command line that starts a client.
pub struct ClientCommand {
    /// The words that show it, such as `docker run`.
    pub words: String,
    pub destination: &'static Destination,
}

const RAY: Destination = Destination {
    place: "Ray's workers",
    advice: "put the Python package's @audited on the function that calls the model",
};

const CLIENTS: [Client; 8] = [
    Client {
        programs: &["sbatch"],
        subcommands: &[],
        destination: Destination {
            place: "a job that Slurm runs",
            advice: "put `althing run` inside the job's script, in front of the model's command",
        },
    },
    Client {
        programs: &["docker", "docker-compose", "podman"],
        // The last three keep a script in the foreground after `run --detach`.
        subcommands: &["run", "exec", "start", "up", "attach", "logs", "wait"],
        destination: Destination {
            place: "a container",
            advice: "make `althing run` the container's entry point, and give it ALTHING_URL and ALTHING_TOKEN",
        },
    },
    Client {
        programs: &["kubectl"],
        subcommands: &["run", "exec", "apply", "create"],
        destination: Destination {
            place: "a pod",
            advice: "put `althing run` in the pod's command, and give it ALTHING_URL and ALTHING_TOKEN",
        },
    },
    Client {
        programs: &["ssh"],
        subcommands: &[],
        destination: Destination {
            place: "another machine",
            advice: "start the wrapper there: ssh HOST althing run NAME -- COMMAND",
        },
    },
    Client {
        programs: &["ollama"],
        subcommands: &["run"],
        destination: Destination {
            place: "Ollama's server",
            advice: "wrap `ollama serve` if it has only this model, or else put it behind LiteLLM",
        },
    },
    Client {
        programs: &["systemd-run"],
        subcommands: &[],
        destination: Destination {
            place: "a service of systemd",
            advice: "change the order to `systemd-run althing run NAME -- COMMAND`, or add --scope",
        },
    },
    Client {
        programs: &["serve"],
        subcommands: &["run", "deploy"],
        destination: RAY,
    },
    Client {
        programs: &["ray"],
        subcommands: &["submit"],
        destination: RAY,
    },
];

/// Words that come before a subcommand, as in `docker compose up` and `ray job submit`.
const TOPICS: [&str; 4] = ["container", "compose", "model", "job"];

/// Programs that run the command that follows their own options.
const PREFIXES: [&str; 6] = ["sudo", "env", "nice", "nohup", "srun", "timeout"];

/// Returns the client that `command` starts.
pub fn client_of(command: &[OsString]) -> Option<ClientCommand> {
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
    Some(ClientCommand {
        words: shown.join(" "),
        destination: &client.destination,
    })
}

/// Returns whether work would go on while these processes are suspended. Slurm's `srun` is no client, because SIGTERM
/// ends its tasks, but they are not its descendants either.
pub fn works_elsewhere(processes: &[Pid]) -> bool {
    let is_srun = |word: &OsString| Path::new(word).ends_with("srun");
    let mut commands = processes.iter().filter_map(command_of);
    commands.any(|command| command.first().is_some_and(is_srun) || client_of(&command).is_some())
}

/// Returns a client that is among these processes. No reading of a command line finds one that a script starts.
pub fn client_among(processes: &[Pid]) -> Option<ClientCommand> {
    let mut commands = processes.iter().filter_map(command_of);
    commands.find_map(|command| client_of(&command))
}

fn command_of(process: &Pid) -> Option<Vec<OsString>> {
    let read = |file| fs::read(format!("/proc/{}/{file}", process.as_raw_nonzero())).ok();
    let (name, line) = (read("comm")?, read("cmdline")?);
    let name = OsStr::from_bytes(name.trim_ascii_end());
    // A script has its own name, but its command line begins with its interpreter.
    let words = line.split(|byte| *byte == 0).map(OsStr::from_bytes);
    let command = words.skip_while(|word| !Path::new(word).ends_with(name));
    Some(command.map(OsStr::to_owned).collect())
}

/// Tells the operator that a client was ended, and its lease kept.
pub fn warn_of_ended(client: &ClientCommand) {
    warn(
        &format!(
            "`{}` was ended, but its work may go on in {}",
            client.words, client.destination.place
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
