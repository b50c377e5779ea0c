//! Commands that hand their work to a daemon or scheduler. Scripts of the same names stand in for them.

use super::*;
use crate::support::waiting::eventually;

/// Runs the command under `althing run`, with `program` replaced by a script that leaves a trace.
fn attempt(group: &Group, command: &str) -> (Value, bool) {
    let (program, _) = command.split_once(' ').unwrap();
    group.script(program, "touch started");
    let ran = group.run(&format!("--json run triage -- ./{command}"));
    let has_started = std::fs::remove_file(group.0.path("started")).is_ok();
    let error = serde_json::from_str(&(ran.stdout + &ran.stderr)).unwrap_or(Value::Null);
    (error["error"]["code"].clone(), has_started)
}

#[test]
fn a_client_is_refused_before_it_starts() {
    let group = Group::granting("authorize-model triage");
    for command in [
        "sbatch --wait job.sh",
        "docker run --gpus all vllm",
        "docker --context gpu container run vllm",
        "docker compose -f stack.yaml up",
        "docker-compose up",
        "podman exec model serve",
        "sudo -u ops docker run vllm",
        "env A=1 /usr/bin/docker run vllm",
        "timeout -s KILL 100 docker run vllm",
        "kubectl -n models exec pod -- serve",
        "ssh gpu1 serve",
        "ollama run qwen3",
        "systemd-run --wait python serve.py --scope",
        "serve run app:model",
        "ray job submit -- python serve.py",
    ] {
        let refused = (json!("run.client"), false);
        assert_eq!(attempt(&group, command), refused, "{command}");
    }
    assert_eq!(group.run("status --json").json()["leases"], json!([]));
}

#[test]
fn their_other_commands_and_lookalikes_run() {
    let group = Group::granting("authorize-model triage");
    for command in [
        "srun -n 2 python serve.py",
        "systemd-run --user -p MemoryMax=8G --scope serve",
        "kubectl get pods run",
        "kubectl -n models logs exec",
        "docker build -t run .",
        "ollama serve",
        "ray start --block",
        "serve --port 80",
        "env A=1 python agent.py --transport ssh",
        "python docker run",
    ] {
        assert_eq!(attempt(&group, command), (Value::Null, true), "{command}");
    }
}

/// Stands for `docker run -i`. It answers a ping, and never a call.
const CLIENT: &str = r#"while read line; do case $line in *ping*) echo "$line" | sed 's/"method":"ping"/"result":{}/';; esac; done"#;

fn during_a_call(group: &Group, after_input: &str) -> Running {
    group.script("docker", &format!("{CLIENT}; {after_input}"));
    let mut session = group.start("mcp booker --tolerance 5 -- ./docker run -i booking");
    session.send(r#"{"id":1,"method":"tools/call","params":{"name":"pay"}}"#);
    assert_eq!(session.send(r#"{"id":2,"method":"ping"}"#).json()["id"], 2);
    session
}

fn outcome(group: &Group) -> Value {
    group.run("status --json").json()["confirmations"][0]["members"][0]["outcome"].clone()
}

#[test]
fn a_container_has_stopped_once_its_client_exits_by_itself() {
    let group = Group::granting("authorize-agent booker");
    let session = during_a_call(&group, "exit");
    group.decide("revoke-agent booker");
    assert_eq!(session.json()["result"]["isError"], true);
    assert_eq!(session.exit_code(), Some(3));
    eventually(|| outcome(&group) == "stopped");
}

#[test]
fn a_stop_is_not_confirmed_if_only_the_containers_client_was_ended() {
    for is_wrapper_killed in [false, true] {
        let group = Group::granting("authorize-agent booker");
        let session = during_a_call(&group, "exec sleep 600");
        if is_wrapper_killed {
            session.signal(Signal::KILL);
        }
        group.decide("revoke-agent booker");
        if !is_wrapper_killed {
            assert_eq!(session.json()["result"]["isError"], true);
            session.says("althing leases --clear");
        }
        session.exit_code();

        // Without a term, the lease never expires.
        assert_eq!(group.terms_ms(), [Value::Null]);
        assert_eq!(outcome(&group), "still-running");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_stop_is_not_confirmed_if_it_ends_a_client_that_a_script_has_started() {
    for (script, expected) in [
        ("X=1 ./docker run vllm; echo done", "still-running"),
        ("./docker logs -f vllm; echo done", "still-running"),
        ("./docker pull vllm; echo done", "stopped"),
        ("./ssh store cat weights && echo up && sleep 600", "stopped"),
    ] {
        let group = Group::granting("authorize-model triage");
        group.script("docker", "(echo up; exec sleep 600) & wait");
        group.script("ssh", "true");
        let wrapper = group.start(&format!("run triage -- sh -c '{script}'"));
        assert_eq!(wrapper.line(), "up");
        group.decide("revoke-model triage");
        assert_eq!(wrapper.exit_code(), Some(3));
        assert_eq!(outcome(&group), expected, "{script}");
    }
}
