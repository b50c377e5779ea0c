//! What a container needs: volumes with an `fsGroup`, no home directory, no shell, and set-up that can be repeated.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{KEYS, contents, decide, recent_group, replica_of, run_now, token};
use crate::harness::{Place, Ran, TRIAGE, ran};
use crate::server::Server;

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o7777
}

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}

/// What the kubelet does to a volume whenever its pod starts.
pub(super) fn apply_fs_group(path: &Path) {
    if !path.is_dir() {
        return set_mode(path, mode(path) | 0o660);
    }
    set_mode(path, mode(path) | 0o2770);
    for entry in fs::read_dir(path).unwrap() {
        apply_fs_group(&entry.unwrap().path());
    }
}

#[test]
fn an_fs_group_loses_its_access_to_secrets_and_the_installation_goes_on() {
    let place = recent_group();
    let secret = token(&place, "--scope read");
    let record = format!("record prediction --subject {TRIAGE} --person user log.jsonl");
    place.file("log.jsonl", "{\"user\":\"anna\"}\n");
    let rarely_read = place.path("althing-ledger/webhook-secret");
    fs::write(&rarely_read, "secret").unwrap();
    set_mode(&rarely_read, 0o600);
    for start in 0..2 {
        decide(&place, &format!("authorize-model urn:model:m{start}"));
        run_now(&place, &record).exits(0);
        apply_fs_group(place.dir.path());
        let server = Server::start(&place, "--access tokens --sign-as ada");
        assert_eq!(
            server.request_text("GET /v1/checkpoint", &secret, "").0,
            200
        );
    }
    decide(&place, "authorize-model urn:model:last");
    run_now(&place, "records find --person anna").exits(0);
    let secrets = [
        rarely_read,
        place.path("althing-ledger/tokens.json"),
        place.path("althing-ledger/records/persons/keys"),
        place.path(KEYS).join("ada.pem"),
        place.path(KEYS).join("machines/ada.pem"),
        place.path(KEYS).join("journal"),
    ];
    for path in secrets {
        assert_eq!(mode(&path) & 0o077, 0, "{}", path.display());
    }
}

#[test]
fn modes_that_no_fs_group_makes_are_still_refused() {
    let place = recent_group();
    let (dir, key) = (place.path(KEYS), place.path(KEYS).join("ada.pem"));
    for (dir_mode, key_mode) in [
        (0o700, 0o660),
        (0o2700, 0o664),
        (0o770, 0o600),
        (0o2777, 0o600),
    ] {
        set_mode(&dir, 0o700);
        set_mode(&key, key_mode);
        set_mode(&dir, dir_mode);
        let refused = run_now(&place, "propose authorize-model m --title T --as ada");
        assert!(refused.stderr.contains("[key.permissions]"), "{refused:?}");
    }
}

/// Runs a command against a server, as a user whom the system doesn't know and who may write nowhere. Only root can
/// become such a user; anyone else gets a home that can't exist.
fn run_in_pod(program: &Path, server: &Server, line: &str) -> Ran {
    use std::os::unix::process::CommandExt as _;
    let mut command = Command::new(program);
    command
        .args(crate::harness::words(line))
        .env_clear()
        .env("ALTHING_URL", format!("http://{}", server.address))
        .current_dir(program.parent().unwrap());
    if rustix::process::geteuid().is_root() {
        command.uid(1_000_123).gid(1_000_123);
    } else {
        command.env("HOME", "/dev/null");
    }
    ran(line, command.output().unwrap())
}

/// Copies the program and a token to where any user can read them.
fn prepare_pod(pod: &Place, secret: &str) -> PathBuf {
    set_mode(pod.dir.path(), 0o755);
    pod.file("althing", "an earlier copy");
    run_now(pod, "copy-program althing").exits(0);
    assert_eq!(mode(&pod.path("althing")), 0o755);
    pod.file("token", format!("{secret}\n"));
    set_mode(&pod.path("token"), 0o444);
    pod.path("althing")
}

#[test]
fn a_copy_of_the_program_runs_and_checks_without_a_home() {
    let (place, pod) = (recent_group(), Place::empty());
    decide(
        &place,
        &format!("authorize-model {TRIAGE} --scope environment=prod"),
    );
    let server = Server::start(&place, "--access tokens");
    let program = prepare_pod(&pod, &token(&place, "--scope record"));
    let in_pod = |line: &str| run_in_pod(&program, &server, line);

    let question = format!("{TRIAGE} --context environment=prod");
    let line = format!("run {question} --token-file token --resume -- /bin/echo up");
    let started = in_pod(&line).exits(0);
    assert_eq!(started.stdout, "up\n");
    // Its log has the start and the exit, and no warning about the missing home.
    let is_event = |line: &str| line.contains(" UTC althing: ");
    assert!(started.stderr.lines().all(is_event), "{started:?}");

    let mut remote = in_pod(&format!("check {question} --token-file token --json"))
        .exits(0)
        .json();
    let mut local = run_now(&place, &format!("check {question} --json")).json();
    remote["at"].take();
    local["at"].take();
    assert_eq!(remote, local);
    let denied = in_pod(&format!(
        "check {TRIAGE} --context environment=lab --token-file token"
    ));
    assert!(denied.exits(3).stdout.starts_with("denied: "));
    in_pod(&format!("check {question}")).exits(1);

    let mut why = place.command(&format!("check {question} --why"));
    let why = why.env("ALTHING_URL", format!("http://{}", server.address));
    let why = ran("check --why", why.output().unwrap()).exits(0);
    assert!(why.stderr.contains("ALTHING_URL is ignored"), "{why:?}");
}

#[test]
fn set_up_with_if_missing_changes_nothing_the_second_time() {
    let host = recent_group();
    let server = Server::start(&host, "");
    let replica = replica_of(&host, &server);
    let join = format!("join http://{} --if-missing", server.address);
    run_now(&replica, &format!("{join} --ledger second")).exits(0);

    // A first join that was interrupted has entries, but follows nobody yet.
    fs::remove_file(replica.path("second/host.json")).unwrap();
    replica.file("second/local.v1.copy", "");
    run_now(&replica, &format!("{join} --ledger second")).exits(0);
    assert!(replica.path("second/host.json").exists());

    drop(server);
    let before = [&host, &replica].map(|place| contents(place.dir.path()));
    run_now(&replica, &join).exits(0);
    run_now(&replica, &format!("{join} --group {}", "0".repeat(64))).exits(12);
    run_now(&host, "init --name Other --founder ada --if-missing").exits(0);
    run_now(&host, "restore absent.tar.gz --if-missing").exits(0);
    assert!([&host, &replica].map(|place| contents(place.dir.path())) == before);
}
