//! Workers that have left the command's process group, as those of torchrun do.

use std::fs;

use super::*;
use crate::support::waiting::eventually;

/// Starts three processes that ignore SIGTERM, each in a session of its own: a child, a grandchild, and an orphan.
const LAUNCHER: &str = r#"
trap '' TERM
trap 'echo usr1' USR1
setsid sh -c 'echo $$; setsid sh -c "echo \$\$; exec sleep 600" & exec sleep 600' &
(setsid sh -c 'echo $$; exec sleep 600' &)
while :; do wait; done
"#;

fn launch(group: &Group, wrapper: &str) -> (Running, [String; 3]) {
    group.0.file("launcher.sh", LAUNCHER);
    let wrapper = group.start(&format!("{wrapper} -- sh launcher.sh"));
    let workers = [wrapper.line(), wrapper.line(), wrapper.line()];
    (wrapper, workers)
}

/// The letter by which Linux gives a process's state, unless the process has ended.
fn state(process: &str) -> Option<char> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    let state = stat.rsplit_once(") ")?.1.chars().next();
    state.filter(|state| *state != 'Z')
}

fn have_ended(workers: &[String]) -> bool {
    workers.iter().all(|worker| state(worker).is_none())
}

fn watchdog_of(wrapper: &Running) -> Pid {
    let id = wrapper.child.id();
    let children = fs::read_to_string(format!("/proc/{id}/task/{id}/children")).unwrap();
    Pid::from_raw(children.trim().parse().unwrap()).unwrap()
}

#[test]
fn a_stop_is_confirmed_only_after_every_worker_has_ended() {
    let group = Group::granting("authorize-model triage");
    let (wrapper, workers) = launch(&group, "run triage --grace 0.2");
    group.decide("revoke-model triage");
    assert_eq!(wrapper.exit_code(), Some(3));
    assert!(have_ended(&workers));
    let status = group.run("status --json").json();
    assert_eq!(
        status["confirmations"][0]["members"][0]["outcome"],
        "stopped"
    );
}

#[test]
fn the_workers_of_a_killed_or_paused_wrapper_end_and_those_of_another_go_on() {
    let group = Group::granting("authorize-model triage");
    let (_other, bystanders) = launch(&group, "run triage");
    for signal in [Signal::KILL, Signal::STOP] {
        let (wrapper, workers) = launch(&group, "run triage --tolerance 2 --grace 0.2");
        wrapper.signal(signal);
        eventually(|| have_ended(&workers));
    }
    assert!(bystanders.iter().all(|worker| state(worker).is_some()));
}

#[test]
fn the_workers_end_with_a_killed_watchdog() {
    let group = Group::granting("authorize-model triage");
    let (wrapper, workers) = launch(&group, "run triage --grace 0.2");
    kill_process(watchdog_of(&wrapper), Signal::KILL).unwrap();
    assert_eq!(wrapper.exit_code(), Some(137));
    assert!(have_ended(&workers));
}

#[test]
fn ctrl_z_suspends_every_worker_until_the_wrapper_continues() {
    let group = Group::granting("authorize-model triage");
    let (wrapper, workers) = launch(&group, "run triage");
    wrapper.signal(Signal::TSTP);
    eventually(|| state(&wrapper.child.id().to_string()) == Some('T'));
    eventually(|| workers.iter().all(|worker| state(worker) == Some('T')));

    wrapper.signal(Signal::CONT);
    eventually(|| workers.iter().all(|worker| state(worker) == Some('S')));
}

#[test]
fn a_command_that_was_stopped_while_suspended_never_runs_again() {
    let group = Group::granting("authorize-model triage");
    let model = "trap 'echo ran' CONT TERM; (echo up; exec sleep 600) & while :; do wait; done";
    group.0.file("model.sh", model);
    let wrapper = group.start("run triage --grace 600 -- sh model.sh");
    assert_eq!(wrapper.line(), "up");
    wrapper.signal(Signal::TSTP);
    eventually(|| state(&wrapper.child.id().to_string()) == Some('T'));

    group.decide("revoke-model triage");
    wrapper.signal(Signal::CONT);
    assert_eq!(wrapper.exit_code(), Some(3));
}

#[test]
fn ctrl_z_does_not_leave_work_unwatched_that_it_cannot_suspend() {
    for (command, outcome) in [
        ("./srun serve", "stopped"),
        ("sh -c './srun serve; echo done'", "stopped"),
        ("sh -c './docker run vllm; echo done'", "still-running"),
    ] {
        let group = Group::granting("authorize-model triage");
        let client =
            "trap 'trap : TERM; echo cancelled; exit' TERM; (echo up; exec sleep 600) & wait";
        group.script("srun", client);
        group.script("docker", client);
        let wrapper = group.start(&format!("run triage --grace 600 -- {command}"));
        assert_eq!(wrapper.line(), "up");
        wrapper.signal(Signal::TSTP);
        wrapper.says("was not suspended");

        group.decide("revoke-model triage");
        assert_eq!(wrapper.line(), "cancelled");
        assert_eq!(wrapper.exit_code(), Some(3));
        let status = group.run("status --json").json();
        let member = &status["confirmations"][0]["members"][0];
        assert_eq!(member["outcome"], outcome, "{command}");
    }
}

#[test]
fn the_watchdog_survives_every_signal_that_is_passed_on() {
    use Signal as S;
    let group = Group::granting("authorize-model triage");
    let (wrapper, workers) = launch(&group, "run triage --grace 0.2");
    for signal in [
        S::HUP,
        S::INT,
        S::QUIT,
        S::TERM,
        S::USR1,
        S::USR2,
        S::ALARM,
        S::WINCH,
        S::TSTP,
    ] {
        kill_process(watchdog_of(&wrapper), signal).unwrap();
    }
    wrapper.signal(Signal::USR1);
    assert_eq!(wrapper.line(), "usr1");
    assert!(workers.iter().all(|worker| state(worker).is_some()));

    wrapper.signal(Signal::KILL);
    eventually(|| have_ended(&workers));
}
