//! Commands whose work runs under a daemon or scheduler, so that ending the command does not end the work.

use std::ffi::OsString;
use std::path::Path;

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
        subcommands: &["run", "exec", "start", "up"],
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
const PREFIXES: [&str; 7] = ["sudo", "env", "exec", "nice", "nohup", "srun", "timeout"];

const SHELLS: [&str; 4] = ["sh", "bash", "dash", "zsh"];

/// Returns the client that `command` starts, with the words that show it, such as `docker run`.
pub fn client_of(command: &[OsString]) -> Option<(&'static Client, String)> {
    let (program, arguments) = command.split_first()?;
    let program = Path::new(program).file_name()?.to_str()?;
    let leading = leading(arguments);
    if PREFIXES.contains(&program) {
        return (0..leading.len()).find_map(|index| client_of(&arguments[index..]));
    }

    if SHELLS.contains(&program) {
        return client_of(&last_command(arguments)?);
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

/// The words of the last command in the text after a shell's `-c`. Earlier commands only prepare, as when `ssh` fetches
/// the weights.
fn last_command(arguments: &[OsString]) -> Option<Vec<OsString>> {
    let [option, script, ..] = arguments else {
        return None;
    };
    let (option, script) = (option.to_str()?, script.to_str()?.replace("\\\n", " "));
    if !(option.starts_with('-') && option.ends_with('c')) {
        return None;
    }
    let commands = script.split([';', '\n']).flat_map(|line| line.split("&&"));
    let last = commands.filter(|it| !it.trim().is_empty()).last()?;
    Some(last.split_whitespace().map(OsString::from).collect())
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
