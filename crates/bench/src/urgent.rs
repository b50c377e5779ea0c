//! What a member waits for from the start of `althing stop`, and what the work after a stop costs a large group.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use althing::testing::actions;
use althing_hosting::known_checkpoint;
use rustix::process::{Pid, Signal, kill_process};

use crate::enforcement::{Running, wrap};
use crate::members::import_key;
use crate::replicas::{Group, Layout, await_that};
use crate::side_by_side::report;
use crate::slow_link::SlowLink;
use crate::{Outcome, ROUNDS, output};

const SLOW_REPLY_MILLIS: u64 = 1_200;

const MISSED_STOPS: usize = 20;

/// The exit code of a stop that needs more votes.
const NOT_STOPPED_YET: i32 = 3;

/// The member on whose replica the models run.
const PEER: usize = 1;

const TRACE_FSYNCS: [&str; 5] = ["-f", "-y", "-e", "trace=fsync,fdatasync", "-o"];

pub fn measure() -> Outcome {
    from_enter()?;
    old_confirmations()?;
    cosigning()?;
    among_a_hundred()
}

/// A group whose last member has no server, and casts the deciding ballots.
struct Scene {
    group: Group,
    link: SlowLink,
    laptop: usize,
}

impl Scene {
    fn start(build: Option<&Path>, members: usize, revocations: usize) -> Outcome<Self> {
        let layout = Layout {
            replicas: members - 2,
            absent: 1,
            voters: members,
            announcing: members,
            has_proxies: false,
            // This asks for at least one model.
            entries: 2,
            revocations,
        };
        let link = SlowLink::new()?;
        let group = Group::start_behind(build, layout, |host| link.lead_to(host))?;
        let laptop = members - 1;
        import_key(laptop, &group.dir(laptop))?;
        output(&mut group.command(laptop, &format!("join http://{}", link.address()?))?)?;
        Ok(Self {
            group,
            link,
            laptop,
        })
    }

    fn stop(&self, model: &str) -> Outcome<Command> {
        self.group.command(
            self.laptop,
            &format!("stop {model} --revoke --reason Incident"),
        )
    }

    /// The milliseconds from the start of the command until a model at a peer gets SIGTERM.
    fn time_to_sigterm(&mut self, fault: impl Fn(&mut Self) -> Outcome) -> Outcome<f64> {
        let model = self.group.take_model()?;
        let stop = self.stop(&model)?;
        self.time_command(&model, stop, fault)
    }

    /// The same for the first model, once a third of the members have run a plain stop.
    fn time_plain_stop(&mut self) -> Outcome<f64> {
        let model = actions::model("0").to_string();
        let line = format!("stop {model} --reason Incident");
        for member in 0..self.group.members.signers.len() / 3 {
            let result = self.group.command(member, &line)?.output()?;
            if result.status.code() != Some(NOT_STOPPED_YET) {
                return Err(String::from_utf8_lossy(&result.stderr).into());
            }
        }
        let stop = self.group.command(self.laptop, &line)?;
        self.time_command(&model, stop, |_| Ok(()))
    }

    fn time_command(
        &mut self,
        model: &str,
        mut stop: Command,
        fault: impl Fn(&mut Self) -> Outcome,
    ) -> Outcome<f64> {
        let mut wrapper = wrap(self.group.command(PEER, "run")?, model)?;
        self.group.await_idle()?;
        output(&mut self.group.command(self.laptop, "status")?)?;
        self.link.take_requests();
        fault(self)?;

        let started = Instant::now();
        let mut stop = Running::start(&mut stop)?;
        wrapper.expect("term")?;
        let elapsed = started.elapsed();

        self.link.set_delay(0);
        self.link.set_dead(false);
        self.group.servers[0].signal("CONT")?;
        wrapper.0.wait()?;
        if !stop.0.wait()?.success() {
            return Err("the stop was not acknowledged".into());
        }
        Ok(millis(elapsed))
    }
}

fn from_enter() -> Outcome {
    let rows = [
        "ms from Enter to SIGTERM at a peer",
        "the same with a dead host",
        "the same with a hung host",
        "the same with 1.2 s for each of the host's replies",
        "the same for a laptop that lacks an entry",
        "requests in a row before the ballot",
        "logins among them",
    ];
    let round = |scene: &mut Scene, number: usize| {
        let healthy = scene.time_to_sigterm(|_| Ok(()))?;
        let all = scene.link.take_requests().into_iter();
        let before = all.take_while(|request| !request.contains("/v1/statements"));
        // The exchanges with the peers, of which the host is one, run alongside.
        let requests = Vec::from_iter(before.filter(|request| !request.contains("/v1/peers/")));
        let logins = requests
            .iter()
            .filter(|request| request.contains("/v1/session"));

        let dead = scene.time_to_sigterm(|scene| {
            scene.link.set_dead(true);
            Ok(())
        })?;
        let hung = scene.time_to_sigterm(|scene| scene.group.servers[0].signal("STOP"))?;
        let slow = scene.time_to_sigterm(|scene| {
            scene.link.set_delay(SLOW_REPLY_MILLIS);
            Ok(())
        })?;
        let behind = scene.time_to_sigterm(|scene| {
            scene.group.propose(&format!("new-{number}"))?;
            scene.group.await_idle()?;
            scene.link.set_delay(SLOW_REPLY_MILLIS);
            Ok(())
        })?;
        Ok([
            healthy,
            dead,
            hung,
            slow,
            behind,
            requests.len() as f64,
            logins.count() as f64,
        ])
    };
    report(
        rows,
        ROUNDS,
        |build| Scene::start(build, 5, 5 * ROUNDS),
        round,
    )
}

/// The time from Enter to SIGTERM alone, in a group of this size.
pub fn among(members: usize) -> Outcome {
    // The times are short, and overlap between builds.
    const STOPS: usize = 3 * ROUNDS;
    report(
        [&format!("ms from Enter to SIGTERM among {members} members")],
        STOPS,
        |build| Scene::start(build, members, STOPS),
        |scene, _| Ok([scene.time_to_sigterm(|_| Ok(()))?]),
    )
}

/// As [`among`], when every member runs `althing stop` without options. The ballot that first ends the model is then
/// the one that decides the freeze.
pub fn with_defaults() -> Outcome {
    for members in [5, 20] {
        report(
            [&format!(
                "ms from Enter on a plain stop to SIGTERM among {members} members"
            )],
            3 * ROUNDS,
            |build| Ok(build.map(Path::to_owned)),
            // A minority can freeze only once in 30 days, so each round needs a new group.
            |build, _| Ok([Scene::start(build.as_deref(), members, 0)?.time_plain_stop()?]),
        )?;
    }
    Ok(())
}

fn old_confirmations() -> Outcome {
    let rows = [
        "fsyncs before the ballot, after 20 missed stops among 10 members, with a slow host",
        "those for confirmations",
    ];
    let round = |scene: &mut Scene, _| {
        for _ in 0..MISSED_STOPS {
            scene.group.revoke_at_once()?;
        }
        scene
            .group
            .await_confirmations(scene.group.servers.len() * (1 + MISSED_STOPS))?;
        scene.group.await_idle()?;

        // This is the worst case, in which the peers' statements always arrive before the host's entries.
        scene.link.set_delay(SLOW_REPLY_MILLIS);
        let model = scene.group.take_model()?;
        let stop = scene.stop(&model)?;
        let log = scene.group.dir(scene.laptop).join("fsyncs");
        let mut traced = Command::new("strace");
        traced
            .args(TRACE_FSYNCS)
            .arg(&log)
            .arg(stop.get_program())
            .args(stop.get_args());
        traced.envs(
            stop.get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        );
        output(&mut traced)?;

        let calls = fsyncs(&log)?;
        // The ballot is sent as soon as it is in the outbox.
        let sent = calls.iter().position(|call| call.contains("outbox"));
        let before = &calls[..sent.ok_or("no ballot was stored")?];
        let confirmations = before
            .iter()
            .filter(|call| call.contains("confirmations-v1"));
        Ok([before.len() as f64, confirmations.count() as f64])
    };
    report(
        rows,
        1,
        |build| Scene::start(build, 10, MISSED_STOPS + 1),
        round,
    )
}

fn cosigning() -> Outcome {
    const LAYOUT: Layout = Layout {
        replicas: 19,
        absent: 0,
        voters: 20,
        announcing: 0,
        has_proxies: false,
        entries: 0,
        revocations: 0,
    };
    let round = |group: &mut Group, number: usize| {
        group.await_idle()?;
        let dir = group.dir(0);
        let before = *known_checkpoint(&dir).ok_or("no checkpoint")?.head();
        let log = dir.with_extension("fsyncs");
        let mut strace = Command::new("strace");
        strace
            .args(TRACE_FSYNCS)
            .arg(&log)
            .arg(format!("-p{}", group.servers[0].pid()));
        let mut strace = Running(strace.stderr(Stdio::piped()).spawn()?);
        let mut attached = String::new();
        BufReader::new(strace.0.stderr.as_mut().ok_or("no output")?).read_line(&mut attached)?;
        if !attached.contains("attached") {
            return Err(attached.into());
        }

        group.propose(&format!("new-{number}"))?;
        await_that("every member to cosign", || {
            known_checkpoint(&dir).is_some_and(|known| {
                *known.head() != before && known.note().signatures().len() == LAYOUT.voters
            })
        })?;
        // The directory is synced after the file has appeared.
        thread::sleep(Duration::from_millis(200));
        kill_process(Pid::from_child(&strace.0), Signal::TERM)?;
        strace.0.wait()?;
        Ok([fsyncs(&log)?.len() as f64])
    };
    let rows = ["the host's fsyncs for one new head at 20 members"];
    report(rows, ROUNDS, |build| Group::start(build, LAYOUT), round)
}

fn among_a_hundred() -> Outcome {
    const SERVERS: usize = 5;
    const STOPS_PER_ROUND: usize = 4;
    const LAYOUT: Layout = Layout {
        replicas: SERVERS - 1,
        absent: 100 - SERVERS,
        voters: SERVERS,
        announcing: SERVERS,
        has_proxies: false,
        entries: 0,
        revocations: STOPS_PER_ROUND * ROUNDS,
    };
    let rows = [
        "ms until five servers among 100 members have each other's confirmations",
        "ms to the last denial of a second stop, straight after the first",
        "the same for a third, 2.5 s later",
    ];
    let round = |group: &mut Group, number: usize| {
        // Each server also has an enrolment.
        let earlier = SERVERS * (1 + number * STOPS_PER_ROUND);
        group.await_idle()?;
        let started = Instant::now();
        group.revoke_at_once()?;
        group.await_confirmations(earlier + SERVERS)?;
        let confirmed = started.elapsed();

        group.revoke(1)?;
        let second = group.revoke_at_once()?.pop().ok_or("no denial")?;
        // By then, the servers are exchanging the confirmations.
        thread::sleep(Duration::from_millis(2_500));
        let third = group.revoke_at_once()?.pop().ok_or("no denial")?;
        group.await_confirmations(earlier + SERVERS * STOPS_PER_ROUND)?;
        Ok([confirmed, second, third].map(millis))
    };
    report(rows, ROUNDS, |build| Group::start(build, LAYOUT), round)
}

/// The calls in a log of `strace`.
fn fsyncs(log: &Path) -> Outcome<Vec<String>> {
    let log = fs::read_to_string(log)?;
    let calls = log.lines().filter(|line| line.contains("sync("));
    Ok(calls.map(str::to_owned).collect())
}

fn millis(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1e3
}
