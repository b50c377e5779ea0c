//! Stops on machines that keep their ledger in a database.

use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::Duration;

use althing::testing::free_ports;
use serde_json::Value;

use crate::server::{self, PostgresCluster};
use crate::support::http::Request;
use crate::support::waiting::wait_until;

const REVOKE: &str = "stop triage --revoke --reason Drill";
const BACK_UP: &str = "CREATE TABLE backup AS TABLE althing.batches";
const RESTORE: &str = "ALTER TABLE althing.batches DISABLE TRIGGER ALL;
    DELETE FROM althing.batches WHERE first > (SELECT max(first) FROM backup);
    ALTER TABLE althing.batches ENABLE TRIGGER ALL";

/// A machine with its own keys and state.
struct Machine {
    home: PathBuf,
    ledger: String,
}

/// A process that is killed when this is dropped.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Machine {
    fn on_database(cluster: &PostgresCluster) -> Self {
        Self {
            home: cluster.new_dir(),
            ledger: cluster.url() + "&connect_timeout=2",
        }
    }

    fn with_directory(cluster: &PostgresCluster) -> Self {
        Self {
            home: cluster.new_dir(),
            ledger: "ledger".to_owned(),
        }
    }

    fn with_keys_of(self, other: &Self) -> Self {
        let mut copy = Command::new("cp");
        copy.arg("-a").arg(other.home.join("keys")).arg(&self.home);
        assert!(copy.status().unwrap().success());
        self
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(std::env::var_os("ALTHING_PROGRAM").unwrap());
        command
            .args(line.split(' '))
            .env_clear()
            .env("PATH", "/usr/bin:/bin")
            .env("HOME", &self.home)
            .env("ALTHING_LEDGER", &self.ledger)
            .env("ALTHING_KEYS", "keys")
            .env("ALTHING_STATE", "state")
            .current_dir(&self.home)
            .stdin(Stdio::null());
        command
    }

    fn exit_code(&self, line: &str) -> i32 {
        self.command(line).output().unwrap().status.code().unwrap()
    }

    /// The report of a command that must succeed.
    #[track_caller]
    fn json(&self, line: &str) -> Value {
        let output = self.command(line).arg("--json").output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        serde_json::from_slice(&output.stdout).unwrap()
    }

    /// All that a command prints, which must exit with `code`.
    #[track_caller]
    fn says(&self, line: &str, code: i32) -> String {
        let output = self.command(line).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        Vec::from_iter(said.split_whitespace()).join(" ")
    }

    fn start(&self, line: &str) -> Running {
        let log = fs::File::create(self.home.join("log")).unwrap();
        let mut command = self.command(line);
        Running(command.stdout(Stdio::null()).stderr(log).spawn().unwrap())
    }

    fn await_log(&self, text: &str) {
        let log = || fs::read_to_string(self.home.join("log")).unwrap();
        wait_until(text, || log().contains(text));
    }

    fn wrap(&self) -> Running {
        let wrapper = self.start("run triage --resume -- sleep 600");
        self.await_log("started triage");
        wrapper
    }

    fn serve(&self, port: u16, options: &str) -> Running {
        // Most tests are not about access, and so send no token.
        let access = if options.contains("--access") {
            ""
        } else {
            " --access open"
        };
        let server = self.start(&format!("serve --listen 127.0.0.1:{port}{access}{options}"));
        wait_until("the server answers", || get(port, "/readyz") == Some(200));
        server
    }

    fn needs_attention_for(&self, kind: &str) -> bool {
        let status = self.json("status");
        let mut items = status["attention"].as_array().unwrap().iter();
        items.any(|item| item["kind"] == kind)
    }
}

/// The status of the response.
fn get(port: u16, path: &str) -> Option<u16> {
    let answer = Request::new(&format!("GET {path}")).try_send(&format!("127.0.0.1:{port}"))?;
    Some(answer.status)
}

/// A group of one, which has approved `triage`.
fn solo(cluster: &PostgresCluster, options: &str) -> Machine {
    let ada = Machine::on_database(cluster);
    ada.json("key new ada");
    ada.json(&format!("init --name Clinics --founder ada{options}"));
    ada.json("propose authorize-model triage --title T --approve");
    ada
}

/// A group of three, which has approved `triage`. Ada hosts it on the database, and the others have replicas.
struct Group {
    ada: Machine,
    bea: Machine,
    cid: Machine,
    url: String,
    server: Running,
}

fn group(cluster: &PostgresCluster) -> Group {
    let ada = Machine::on_database(cluster);
    let bea = Machine::with_directory(cluster);
    let cid = Machine::with_directory(cluster);
    let port = free_ports(1);
    let url = format!("http://127.0.0.1:{port}");

    let mut init = format!("init --name Clinics --url {url} --out founding.json");
    for (name, machine) in [("ada", &ada), ("bea", &bea), ("cid", &cid)] {
        machine.json(&format!("key new {name}"));
        let public = machine
            .command(&format!("key show {name}"))
            .output()
            .unwrap();
        fs::write(ada.home.join(format!("{name}.pub.json")), public.stdout).unwrap();
        init += &format!(" --founder {name}.pub.json");
    }
    ada.json(&init);
    for machine in [&bea, &cid] {
        machine.json(&format!(
            "founding sign {}",
            ada.home.join("founding.json").display()
        ));
    }
    ada.json("init --from founding.json");

    let server = ada.serve(port, "");
    for machine in [&bea, &cid] {
        machine.json(&format!("join {url}"));
    }
    ada.json("propose authorize-model triage --title T --approve");
    for machine in [&bea, &cid] {
        // The second approval may have passed it.
        machine.exit_code("vote triage approve");
    }
    bea.json("check triage");
    Group {
        ada,
        bea,
        cid,
        url,
        server,
    }
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_stop_that_the_database_has_not_taken_fails_and_is_delivered_by_anything_but_a_check() {
    let cluster = server::start();
    let ada = solo(&cluster, "");
    let gpu = Machine::on_database(&cluster);
    ada.json("propose authorize-model other --title T --approve");
    let serve = format!("serve --listen 127.0.0.1:{}", free_ports(1));

    for (number, deliverer) in ["stop", "status", "run other -- sleep 600", &serve]
        .iter()
        .enumerate()
    {
        let model = format!("model-{number}");
        ada.json(&format!(
            "propose authorize-model {model} --title T --approve"
        ));
        let stop = format!("stop {model} --revoke --reason Drill");
        let check = format!("check {model}");

        let paused = cluster.hold_write_lock();
        for _ in 0..2 {
            let said = ada.says(&format!("{stop} --wait 0"), 1);
            assert!(said.contains("stop.undelivered"), "{said}");
        }
        drop(paused);
        assert_eq!((ada.exit_code(&check), gpu.exit_code(&check)), (3, 0));

        let _process = ada.start(if *deliverer == "stop" {
            &stop
        } else {
            deliverer
        });
        wait_until(deliverer, || gpu.exit_code(&check) == 3);
    }
    assert!(!ada.needs_attention_for("kept_statement"));
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn approvals_that_were_kept_on_different_machines_meet_in_the_database() {
    let cluster = server::start();
    let Group {
        ada, bea, server, ..
    } = group(&cluster);
    drop(server);
    let second = Machine::on_database(&cluster).with_keys_of(&ada);
    let mut copy = Command::new("cp");
    copy.arg("-a").arg(bea.home.join("keys")).arg(&second.home);
    assert!(copy.status().unwrap().success());

    let paused = cluster.hold_write_lock();
    ada.says(&format!("{REVOKE} --wait 0"), 1);
    second.says(&format!("{REVOKE} --as bea --wait 0"), 1);
    drop(paused);

    ada.says(REVOKE, 3);
    second.says(&format!("{REVOKE} --as bea"), 0);
    assert_eq!(Machine::on_database(&cluster).exit_code("check triage"), 3);
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_stop_gets_past_a_frozen_primary_to_the_wrappers_that_were_connected_to_it() {
    let mut cluster = server::start_with(1);
    let ada = solo(&cluster, "");
    let gpu = Machine::on_database(&cluster);
    let _wrapper = gpu.wrap();

    let _frozen = cluster.freeze();
    cluster.promote(1);
    assert_eq!(ada.json(REVOKE)["stops"][0]["state"], "recorded");
    gpu.await_log("stopped triage");
    gpu.await_log("revo");
    assert_eq!(gpu.exit_code("check triage"), 3);
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_resuming_wrapper_waits_for_its_database() {
    let cluster = server::start();
    let ada = solo(&cluster, "");
    cluster.stop(0);
    assert_eq!(ada.exit_code("run triage --wait 0 -- true"), 1);

    let _wrapper = ada.start("run triage --resume -- sleep 600");
    ada.await_log("waiting for triage");
    cluster.restart(0);
    ada.await_log("started triage");
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn forgetting_a_history_keeps_the_stops_that_the_database_has_lost() {
    let cluster = server::start();
    let ada = solo(&cluster, "");
    ada.json("propose authorize-model other --title T --approve");
    cluster.sql(BACK_UP);
    ada.json(REVOKE);
    cluster.sql(RESTORE);

    assert_eq!(ada.exit_code("check other"), 10);
    ada.json("verify --forget");
    assert_eq!(
        (ada.exit_code("check triage"), ada.exit_code("check other")),
        (3, 0)
    );
    assert!(ada.needs_attention_for("dropped_decision"));

    // Stopping it again tells the machines that never saw the lost revocation.
    ada.json(REVOKE);
    assert_eq!(Machine::on_database(&cluster).exit_code("check triage"), 3);
    assert!(!ada.needs_attention_for("dropped_decision"));
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_server_knows_a_proposal_as_soon_as_a_command_has_written_it() {
    let cluster = server::start();
    let ada = solo(&cluster, "");
    let port = free_ports(1);
    let _server = Machine::on_database(&cluster)
        .with_keys_of(&ada)
        .serve(port, "");

    for number in 0..10 {
        let proposed = ada.json(&format!("propose authorize-model model-{number} --title T"));
        let path = format!(
            "/v1/proposals/{}",
            proposed["proposal_id"].as_str().unwrap()
        );
        assert_eq!(get(port, &path), Some(200));
    }
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_machine_with_the_key_hears_of_a_pending_stop_while_the_database_is_down() {
    let cluster = server::start();
    let group = group(&cluster);
    let gpu = Machine::on_database(&cluster).with_keys_of(&group.ada);
    let laptop = Machine::on_database(&cluster).with_keys_of(&group.ada);
    laptop.json("check triage");
    let _wrapper = gpu.wrap();

    cluster.stop(0);
    group.ada.await_log("database");
    group.bea.says(REVOKE, 3);
    laptop.says(&format!("{REVOKE} --wait 0"), 0);
    gpu.await_log("stopped triage");
    gpu.await_log("revo");
    assert_eq!(group.cid.exit_code("check triage"), 3);

    cluster.restart(0);
    let keyless = Machine::on_database(&cluster);
    wait_until("the stop is recorded", || {
        keyless.exit_code("check triage") == 3
    });
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_laptop_confirms_for_its_member_only_once_the_database_is_retired() {
    let cluster = server::start();
    let group = group(&cluster);
    let laptop = Machine::with_directory(&cluster).with_keys_of(&group.ada);
    laptop.json(&format!("join {}", group.url));
    let database = || {
        let machines = laptop.json("leases")["machines"].take();
        let mut machines = machines.as_array().unwrap().iter();
        let database = machines.find(|machine| machine["is_database"] == true)?;
        Some(database["id"].as_str()?.to_owned())
    };
    wait_until("the database is enrolled", || database().is_some());

    group.bea.says(REVOKE, 3);
    laptop.json(REVOKE);
    for machine in [&group.bea, &group.cid, &laptop] {
        machine.json("status");
    }
    group
        .bea
        .says("receipt create --stop triage --out receipt.json", 0);
    assert_eq!(
        group.bea.json("receipt show receipt.json")["complete"],
        false
    );
    assert!(!laptop.needs_attention_for("silent_machine"));

    drop(group.server);
    let id = database().unwrap();
    assert_eq!(laptop.json(&format!("leases --clear {id}"))["cleared"], 1);
    assert_eq!(database(), None);

    // Under the same id, that retirement could stand in for the database's machines in a receipt.
    let port = group.url.rsplit(':').next().unwrap().parse().unwrap();
    let _server = group.ada.serve(port, "");
    wait_until("the database is enrolled again", || database().is_some());
    assert_ne!(database(), Some(id));
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_server_warns_when_another_one_answers_at_the_hosts_address() {
    let cluster = server::start();
    let port = free_ports(1);
    let active = solo(&cluster, &format!(" --url http://127.0.0.1:{port}"));
    let _server = active.serve(port, " --access tokens");
    let standby = Machine::on_database(&cluster).with_keys_of(&active);

    let second = standby.serve(free_ports(1), " --access tokens");
    wait_until("the standby warns", || {
        standby.needs_attention_for("second_server")
    });
    standby.await_log("a second server");
    assert!(!active.needs_attention_for("second_server"));

    drop(second);
    assert!(!standby.needs_attention_for("second_server"));
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn in_an_outage_a_stop_names_who_keeps_running_and_its_advice_works() {
    let cluster = server::start();
    let group = group(&cluster);
    let gpu = Machine::on_database(&cluster);
    let _wrapper = gpu.wrap();

    cluster.stop(0);
    group.bea.says(REVOKE, 3);
    let said = group.ada.says(REVOKE, 0);
    assert!(
        said.contains("without a machine key keep running"),
        "{said}"
    );
    assert_eq!(gpu.json("leases")["leases"].as_array().unwrap().len(), 1);
    gpu.says("block urn:model:triage --reason Drill", 0);
    gpu.await_log("stopped triage");

    let status = group.ada.json("status");
    assert_eq!(status["health"]["state"], "unreachable");
    assert!(group.ada.needs_attention_for("pending_stop"));
    let screen = group.ada.says("status", 0);
    assert!(screen.contains("the database can't be read"), "{screen}");
    assert_eq!(screen.matches("postgres://").count(), 1, "{screen}");
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn in_an_outage_a_freeze_that_has_been_lifted_since_is_no_success() {
    const FREEZE: &str = "stop triage --freeze --reason Drill";
    let cluster = server::start();
    let ada = solo(&cluster, "");
    let laptop = Machine::on_database(&cluster).with_keys_of(&ada);
    for _ in 0..2 {
        assert_eq!(laptop.json(FREEZE)["stopped"], true);
    }
    ada.json("propose lift-freeze triage --title Mistake --approve");

    cluster.stop(0);
    assert_eq!(laptop.exit_code(FREEZE), 3);
}

/// Locks the table. The lock ends before an ordinary write would give up, so a stop that waited would be recorded.
fn lock_table(cluster: &PostgresCluster, mode: &str) -> postgres::Client {
    let mut client = cluster.client();
    let timeout = "SET idle_in_transaction_session_timeout = '45s'";
    client.batch_execute(timeout).unwrap();
    let lock = format!("BEGIN; LOCK TABLE althing.batches IN {mode} MODE");
    client.batch_execute(&lock).unwrap();
    client
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_stop_gives_up_on_a_table_that_is_locked_for_writing() {
    let cluster = server::start();
    let ada = solo(&cluster, "");

    let lock = lock_table(&cluster, "SHARE");
    let said = ada.says(REVOKE, 1);
    assert!(said.contains("stop.undelivered"), "{said}");

    drop(lock);
    ada.json(REVOKE);
    assert_eq!(Machine::on_database(&cluster).exit_code("check triage"), 3);
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_stop_is_kept_and_passed_on_while_the_table_is_locked() {
    let cluster = server::start();
    let group = group(&cluster);
    group.bea.says(REVOKE, 3);

    let lock = lock_table(&cluster, "ACCESS EXCLUSIVE");
    assert_eq!(group.ada.json(REVOKE)["stops"][0]["state"], "pending");
    assert_eq!(group.cid.exit_code("check triage"), 3);

    drop(lock);
    let keyless = Machine::on_database(&cluster);
    wait_until("the stop is recorded", || {
        keyless.exit_code("check triage") == 3
    });
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_member_on_a_database_is_not_awaited_and_a_keyless_machine_shows_no_confirmations() {
    let cluster = server::start();
    let group = group(&cluster);
    group.bea.says(REVOKE, 3);
    group.ada.json(REVOKE);
    group.cid.json("status");

    let sentence =
        |machine: &Machine| machine.json("status")["confirmations"][0]["sentence"].clone();
    for machine in [&group.ada, &group.bea] {
        wait_until("the cause is known", || {
            (sentence(machine).as_str()).is_some_and(|it| it.ends_with("never confirms: ada"))
        });
        let members = machine.json("status")["confirmations"][0]["members"].take();
        let mut members = members.as_array().unwrap().iter();
        let ada = members.find(|it| it["member"] == "ada").unwrap();
        assert_eq!(ada["outcome"], "cannot-confirm");
        assert_eq!(ada["obstacle"], "database");
    }
    let address = group.url.trim_start_matches("http://");
    let metrics = Request::new("GET /metrics").send(address).text();
    assert!(
        metrics.contains(r#"outcome="cannot-confirm"} 1"#),
        "{metrics}"
    );

    let said = (group.bea).says("receipt create --stop triage --out receipt.json", 0);
    assert!(
        said.contains("ada has had machines on PostgreSQL"),
        "{said}"
    );

    assert_eq!(sentence(&Machine::on_database(&cluster)), Value::Null);
    drop(group.server);
    assert!(!group.ada.needs_attention_for("server_down"));
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_replica_returns_the_entries_that_a_restored_database_has_lost() {
    let cluster = server::start();
    let Group {
        ada,
        bea,
        url,
        server,
        ..
    } = group(&cluster);
    cluster.sql(BACK_UP);
    bea.says(REVOKE, 3);
    ada.json(REVOKE);
    bea.json("status");
    drop(server);
    cluster.sql(RESTORE);
    ada.json("verify --forget");
    let fresh = || Machine::on_database(&cluster).exit_code("check triage");
    assert_eq!(fresh(), 0);

    let port = free_ports(1);
    let _replica = bea.serve(port, "");
    let refused = ada.says(&format!("join http://127.0.0.1:{port}"), 1);
    assert!(refused.contains("join.database"), "{refused}");

    let address = url.trim_start_matches("http://");
    let _server = ada.start(&format!("serve --listen {address} --access open"));
    wait_until("the database has the revocation", || fresh() == 3);
    wait_until("the host is healthy", || {
        !ada.needs_attention_for("unhealthy")
    });
    assert!(!ada.needs_attention_for("dropped_decision"));
    ada.json("verify");
    ada.json("propose authorize-model other --title T --approve");
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn while_its_commit_waits_for_a_standby_a_server_denies_only_the_model_that_is_being_stopped() {
    let cluster = server::start_with(1);
    let port = free_ports(1);
    let address = format!("127.0.0.1:{port}");
    let ada = solo(&cluster, "");
    ada.json("propose authorize-model other --title T --approve");
    let _server = ada.serve(port, "");
    let is_allowed = |model: &str| {
        let request = Request::new(&format!("GET /v1/check?subject=urn:model:{model}"));
        request.send(&address).json()["allowed"].as_bool()
    };
    // Unlike a replica, a browser or a script tells the server of a stop only by submitting the ballot.
    ada.json("propose revoke-model triage --title T");
    ada.says("vote triage approve --out ballot.json", 0);
    let ballot = fs::read_to_string(ada.home.join("ballot.json")).unwrap();
    let submission = Request::new("POST /v1/statements").json(&ballot);
    assert_eq!(is_allowed("triage"), Some(true));
    let is_waiting = || cluster.sessions("wait_event = 'SyncRep'") == 1;

    cluster.stop(1);
    let _connection = submission.open(&address);
    wait_until("the commit waits", is_waiting);
    // This outlasts the two seconds for which the server relies on its last read.
    thread::sleep(Duration::from_secs(3));
    wait_until("the other model is allowed", || {
        is_allowed("other") == Some(true)
    });
    wait_until("the stop applies", || is_allowed("triage") == Some(false));
    let keyless = Machine::on_database(&cluster);
    assert_eq!(
        keyless.exit_code("check triage"),
        0,
        "the server answered only after the commit"
    );

    cluster.restart(1);
    wait_until("the stop is recorded", || {
        keyless.exit_code("check triage") == 3
    });
}

#[test]
#[ignore = "needs ALTHING_PROGRAM"]
fn a_pipeline_proposes_through_a_database_and_learns_of_a_revocation() {
    let cluster = server::start();
    let ada = solo(&cluster, "");
    let signer = Machine::on_database(&cluster).with_keys_of(&ada);
    let token = signer.json("token create ci --propose triage");
    let port = free_ports(1);
    let _server = signer.serve(port, " --sign-as ada");
    let pipeline = Machine::with_directory(&cluster);
    let release = |version: u32| -> Value {
        let output = pipeline
            .command(&format!(
                "propose renew triage --version {version} --remote --json"
            ))
            .env("ALTHING_URL", format!("http://127.0.0.1:{port}"))
            .env("ALTHING_TOKEN", token["secret"].as_str().unwrap())
            .output();
        serde_json::from_slice(&output.unwrap().stdout).unwrap()
    };

    assert_eq!(release(2)["outcome"], "waiting");
    ada.json("vote triage approve");
    assert_eq!(release(2)["outcome"], "approved");
    ada.json(REVOKE);
    assert_eq!(release(2)["outcome"], "ended");

    ada.json("propose authorize-model triage --version 3 --title T --approve");
    cluster.stop(0);
    assert!(release(4)["error"].is_object());
    cluster.restart(0);
    let open = ada.json("proposal list --status open");
    assert_eq!(open["proposals"], serde_json::json!([]));
}
