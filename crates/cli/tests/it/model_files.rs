//! The file list in a proposal: what voters see of it, and what a denial says with it.

use crate::harness::Says as _;
use althing::artifacts::Artifact;
use althing::ledger::clock::system_time;
use althing::testing::{TestGroup, actions};
use althing::{Action, Command, Digest, GrantTerms, Timestamp};
use serde_json::{Value, json};

use crate::gate::{content_digest, write_folder};
use crate::harness::{KEYS, Place, copy_dir};
use crate::operations::{recent_group, run_now, token};
use crate::server::Server;

const MODEL: [(&str, &str); 3] = [
    ("README.md", "card"),
    ("config.json", "{}"),
    ("onnx/model.onnx", "weights"),
];

const BARE_DIGEST: &str = "plain SHA-256";
const WRONG_LIST: &str = "does not match the digest";

fn with_model() -> Place {
    let place = Place::founded();
    write_folder(&place, "model", &MODEL);
    place
}

fn write_shards(place: &Place, folder: &str, count: usize) {
    for index in 0..count {
        let name = format!("shard-{index:04}.bin");
        write_folder(place, folder, &[(&name, &name)]);
    }
}

fn hint(place: &Place, options: &str) -> String {
    let denied = place.run(&format!("check triage {options}")).exits(3);
    Vec::from_iter(denied.stdout.split_whitespace()).join(" ")
}

fn mismatch(place: &Place, options: &str) -> Value {
    let denied = place.run(&format!("check triage {options} --json"));
    denied.exits(3).json()["file_mismatch"].clone()
}

/// The pages at these paths, from a server of the group in `place`.
fn pages<const N: usize>(place: &Place, member: &str, paths: [&str; N]) -> [String; N] {
    let token = token(
        place,
        &format!("--scope read --scope sign --member {member}"),
    );
    let server = Server::start(place, &format!("--sign-as {member}"));
    paths.map(|path| {
        let (status, page) = server.request_text(&format!("GET {path}"), &token, "");
        assert_eq!(status, 200, "{path}: {page}");
        page
    })
}

#[test]
fn the_proposer_and_the_voters_see_the_files() {
    let place = with_model();
    let proposing = place.ok("propose authorize-model triage --artifact model --title T --as ada");
    let voting = place.ok("vote triage approve --as bea --dry-run");
    let shown = place.ok("proposal show triage");
    for ran in [proposing, voting, shown] {
        let text = ran.stdout + &ran.stderr;
        assert!(text.contains("has 3 files."), "{text}");
        assert!(text.contains(" onnx/model.onnx\n"), "{text}");
        assert!(
            !text.contains(BARE_DIGEST) && !text.contains(WRONG_LIST),
            "{text}"
        );
    }

    let files = MODEL
        .map(|(name, content)| json!({"name": name, "sha256": Digest::of(content.as_bytes())}));
    let digest = content_digest(&["card", "{}", "weights"]);
    let expected = json!([{"digest": digest, "kind": "folder", "files": files}]);
    let shown = place.json("proposal show triage");
    assert_eq!(shown["parameters"], json!({"model_files": expected}));
    assert_eq!(shown["model_files"], expected);
    let plan = place.json("vote triage approve --as bea --dry-run");
    assert_eq!(plan["plan"]["model_files"], expected);
}

#[test]
fn everyone_who_signs_for_a_single_file_is_told_that_other_files_are_not_covered() {
    for (path, is_told) in [("model/onnx/model.onnx", true), ("model", false)] {
        let place = recent_group();
        write_folder(&place, "model", &MODEL);
        let line = format!("propose authorize-model triage --artifact {path} --title T --as ada");
        let proposing = run_now(&place, &line).exits(0);
        let voting = run_now(&place, "vote triage approve --as bea --dry-run").exits(0);
        let shown = run_now(&place, "proposal show triage --json").json();
        let id = shown["proposal_id"].as_str().unwrap();
        let [page] = pages(&place, "bea", [&format!("/proposals/{id}")]);

        let screens = [proposing, voting].map(|ran| ran.stdout + &ran.stderr);
        for text in screens.iter().chain([&page]) {
            assert_eq!(text.says("are not covered"), is_told, "{text}");
        }
    }
}

#[test]
fn file_names_stay_text_in_the_terminal_and_on_the_ballot_page() {
    let place = recent_group();
    let name = "<img src=x>\n! Fine\u{1b}[2J\u{202e}.bin";
    write_folder(&place, "model", &[(name, "weights"), ("東京.json", "{}")]);
    let line = "propose authorize-model triage --artifact model --title T --as ada --json";
    let proposed = run_now(&place, line).exits(0).json();
    let id = proposed["proposal_id"].as_str().unwrap();

    let escaped = r"\u{a}! Fine\u{1b}[2J\u{202e}.bin";
    let shown = run_now(&place, "proposal show triage").stdout;
    assert!(
        shown.contains(escaped) && shown.contains("東京.json"),
        "{shown}"
    );
    for page in pages(&place, "bea", [&format!("/proposals/{id}")]) {
        assert!(
            page.contains(&format!("&lt;img src=x&gt;{escaped}")),
            "{page}"
        );
        assert!(!page.contains("<img src=x>"), "{page}");
    }

    for member in ["ada", "bea"] {
        run_now(&place, &format!("vote {id} approve --as {member}")).exits(0);
    }
    write_folder(&place, "model", &[(name, "other")]);
    let denied = run_now(&place, "check triage --artifact model").exits(3);
    assert!(denied.stdout.contains(escaped), "{denied:?}");
}

#[test]
fn a_long_list_is_cut_short_in_a_plan_and_appears_only_with_its_proposal() {
    let place = Place::founded();
    write_shards(&place, "model", 300);
    let plan = place
        .ok("propose authorize-model triage --artifact model --title T --as ada --dry-run")
        .stdout;
    assert_eq!(plan.matches("shard-").count(), 10, "{plan}");
    assert!(plan.contains("and 290 more"), "{plan}");

    let id = place.pass("authorize-model triage --artifact model");
    let shown = place.ok(&format!("proposal show {id}")).stdout;
    assert_eq!(shown.matches("shard-").count(), 300, "{shown}");
    for line in [
        "log",
        "proposal list",
        "grants",
        "status triage",
        "report --since 2020-05-01 --out -",
    ] {
        let text = place.ok(line).stdout;
        assert!(
            text.contains("triage") && !text.contains("shard-"),
            "{line}: {text}"
        );
    }

    write_shards(&place, "part", 1);
    let hint = hint(&place, "--artifact part");
    assert!(hint.contains(r#""shard-0010.bin" and 289 more"#), "{hint}");
    assert_eq!(
        mismatch(&place, "--artifact part")["missing"][298],
        "shard-0299.bin"
    );
}

#[test]
fn a_folder_without_a_list_is_approved_and_its_denial_blames_no_file() {
    for (count, option, warns) in [(700, "", true), (2, "--no-file-list", false)] {
        let place = Place::founded();
        write_shards(&place, "model", count);
        let proposed = place.ok(&format!(
            "propose authorize-model triage --artifact model {option} --title T --approve --as dan"
        ));
        let warning = "the list of the 700 files in model was left out";
        assert_eq!(proposed.stderr.contains(warning), warns, "{proposed:?}");
        assert_eq!(place.json("proposal show triage")["parameters"], json!({}));
        let shown = place.ok("proposal show triage").stdout;
        assert!(
            shown.contains("are not listed") && !shown.contains(BARE_DIGEST),
            "{shown}"
        );

        for member in ["ada", "bea"] {
            place.ok(&format!("vote triage approve --as {member}"));
        }
        place.ok("check triage --artifact model");
        write_folder(&place, "model", &[("shard-0000.bin", "other")]);
        let hint = hint(&place, "--artifact model");
        assert!(
            hint.contains("not known which ones differ") && !hint.contains("shard"),
            "{hint}"
        );
    }
}

#[test]
fn a_list_that_hides_a_file_is_not_shown_and_voters_are_warned() {
    let place = Place::empty();
    write_folder(
        &place,
        "real",
        &[("innocent.bin", "weights"), ("run.py", "code")],
    );
    let artifact = Artifact::read(place.path("real")).unwrap();
    let mut terms = GrantTerms::unlimited(actions::model("triage"));
    artifact.add_to_scope(&mut terms.scope).unwrap();
    let files = json!([{"name": "innocent.bin", "sha256": Digest::of(b"weights")}]);
    let lists = json!([{"digest": artifact.digest(), "kind": "folder", "files": files}]);

    let mut group = TestGroup::of(&[1, 1, 1]);
    group.now = Timestamp::from_micros(system_time().as_micros() - 600_000_000).unwrap();
    let mut draft = group.draft(0, Action::AuthorizeModel(terms));
    draft.parameters.insert("model_files".to_owned(), lists);
    let signed = group.signers[0].sign(draft);
    group.submit(&Command::Propose(signed)).unwrap();
    let id = group.state.proposals.iter().next_back().unwrap().id;
    let installed = group.install(place.dir.path());
    let id = installed.proposal(id);
    std::fs::rename(installed.ledger_dir(), place.path("althing-ledger")).unwrap();
    copy_dir(&place.path("keys"), &place.path(KEYS));

    let voting = "vote triage approve --as member-1 --dry-run";
    let plan = run_now(&place, &format!("{voting} --json")).exits(0).json();
    assert_eq!(
        plan["plan"]["cautions"],
        json!([{"kind": "wrong-file-list"}])
    );
    let terminal =
        [voting, "proposal show triage"].map(|line| run_now(&place, line).exits(0).stdout);
    let paths: [&str; 2] = [&format!("/proposals/{id}"), &format!("/v1/proposals/{id}")];
    let [ballot, json] = pages(&place, "member-1", paths);
    for text in terminal.iter().chain([&ballot]) {
        assert_eq!(text.times_said(WRONG_LIST), 1, "{text}");
        assert!(!text.says("innocent.bin"), "{text}");
    }

    let json: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(json["has_wrong_file_list"], true);
    assert_eq!(json["model_files"][0]["kind"], "unlisted-folder");
}

#[test]
fn a_renewal_copies_no_list_and_still_knows_the_files() {
    let place = with_model();
    place.pass("authorize-model triage --artifact model --duration 30d");
    let renewal = place.pass("renew triage");
    let shown = place.json(&format!("proposal show {renewal}"));
    assert_eq!(shown["parameters"], json!({}));
    assert_eq!(shown["model_files"][0]["files"][0]["name"], "README.md");

    write_folder(&place, "part", &MODEL[1..]);
    let found = mismatch(&place, "--artifact part");
    assert_eq!(found["grant"], renewal);
    assert_eq!(found["missing"], json!(["README.md"]));
}

#[test]
fn a_proposal_is_a_repeat_with_or_without_its_list() {
    let place = with_model();
    let first = place.propose("authorize-model triage --artifact model");
    for option in ["", "--no-file-list"] {
        let line = format!(
            "propose authorize-model triage --artifact model {option} --title Test --as ada --dry-run"
        );
        let cautions = &place.json(&line)["plan"]["cautions"];
        assert_eq!(*cautions, json!([{"kind": "repeat", "about": first}]));
    }
}

#[test]
fn a_denial_compares_with_the_closest_version_that_fits_the_context() {
    let place = with_model();
    let second = [MODEL[0], MODEL[1], ("onnx/model.onnx", "retrained")];
    write_folder(&place, "second", &second);
    write_folder(&place, "trial", &MODEL[1..]);
    write_folder(&place, "trial", &[("notes.txt", "")]);
    let old = place.pass("authorize-model triage --artifact model --scope environment=prod");
    let new = place.pass("authorize-model triage --artifact second --scope environment=prod");
    place.pass("authorize-model triage --artifact trial --scope environment=test");

    write_folder(&place, "old", &MODEL[1..]);
    write_folder(&place, "old", &[("notes.txt", ""), ("z", "")]);
    write_folder(&place, "new", &second[1..]);
    let options = |folder: &str| format!("--context environment=prod --artifact {folder}");
    for (folder, grant) in [("old", &old), ("new", &new)] {
        let found = mismatch(&place, &options(folder));
        assert_eq!(found["grant"], **grant, "{folder}");
        assert_eq!(found["missing"], json!(["README.md"]), "{folder}");
        assert_eq!(found["changed"], json!([]), "{folder}");
    }

    place.pass(&format!("revoke-model triage --grant {new}"));
    assert_eq!(
        mismatch(&place, &options("new"))["changed"],
        json!(["onnx/model.onnx"])
    );

    write_folder(&place, "third", &[("secret", "")]);
    place.pass("authorize-model triage --artifact third --no-file-list --scope environment=prod");
    let hint = hint(&place, &options("new"));
    assert!(hint.contains("without a file list"), "{hint}");
}

#[test]
fn a_denial_lists_what_each_grant_needs_closest_first() {
    let place = with_model();
    write_folder(
        &place,
        "second",
        &[MODEL[0], MODEL[1], ("onnx/model.onnx", "retrained")],
    );
    let staging = place.pass("authorize-model triage --artifact model --scope environment=staging");
    let prod = place.pass("authorize-model triage --artifact model --scope environment=prod");
    let files = format!("files {:.8}", place.ok("artifact model").stdout);

    let denied = place.run("check triage --artifact second --context environment=prod");
    let lines = Vec::from_iter(denied.stdout.lines());
    assert!(
        lines[0].ends_with("Neither grant covers that."),
        "{denied:?}"
    );
    assert_eq!(
        lines[1..3],
        [
            format!(r#"  {prod:.8}  "Test" needs {files}; changed: "onnx/model.onnx""#),
            format!("  {staging:.8}  \"Test\" needs environment=staging, {files}"),
        ]
    );

    // These files are approved, but for another environment.
    place.pass("authorize-model triage --artifact second --scope environment=test");
    let denied = place.run("check triage --artifact second --context environment=prod");
    let closest = denied.stdout.lines().nth(1).unwrap();
    assert!(
        closest.contains(&prod[..8]) && closest.contains("changed:"),
        "{closest}"
    );

    // The hint for limits that were left out is a command that works.
    let unstated = place.run("check triage --artifact model").exits(3).stdout;
    let command = unstated
        .lines()
        .find_map(|line| line.strip_prefix("  althing "));
    place.ok(command.unwrap());
}

#[test]
fn a_denial_tells_a_file_from_a_folder() {
    for (approved, given, expected) in [
        (
            "model",
            "model/onnx/model.onnx",
            json!({"kind": "expected-folder"}),
        ),
        (
            "model/onnx/model.onnx",
            "model",
            json!({"kind": "expected-file"}),
        ),
        ("model/onnx/model.onnx", "model/README.md", Value::Null),
    ] {
        let place = with_model();
        place.pass(&format!("authorize-model triage --artifact {approved}"));
        assert_eq!(mismatch(&place, &format!("--artifact {given}")), expected);
    }
}

#[test]
fn a_bare_digest_gets_a_warning_unless_it_is_known_to_be_right() {
    let place = with_model();
    let file = "model/onnx/model.onnx";
    let checksum = Digest::of(b"weights");
    let of_file = content_digest(&["weights"]);
    let of_folder = content_digest(&["card", "{}", "weights"]);

    for (proposal, warns) in [
        (format!("a --artifact {checksum}"), true),
        (format!("b --scope artifact={checksum}"), true),
        (format!("c --artifact {file}"), false),
        (format!("c --artifact {of_file}"), false),
        (format!("c --artifact {checksum}"), true),
        (format!("d --artifact {file} --no-file-list"), false),
        ("e --artifact model".to_owned(), false),
        (format!("e --artifact {of_folder}"), false),
        ("f --scope artifact=build-7".to_owned(), false),
    ] {
        let proposed = place.ok(&format!(
            "propose authorize-model {proposal} --title T --as ada --json"
        ));
        let id = proposed.json()["proposal_id"].as_str().unwrap().to_owned();
        let voting = place.ok(&format!("vote {id} approve --as bea --dry-run"));
        let shown = place.ok(&format!("proposal show {id}"));
        for text in [proposed.stderr, voting.stdout, shown.stdout] {
            assert_eq!(
                text.times_said(BARE_DIGEST),
                usize::from(warns),
                "{proposal}: {text}"
            );
        }
    }

    place.pass(&format!(
        "authorize-model old --artifact {of_file} --duration 9d"
    ));
    let renewal = place.json("propose renew old --as ada --dry-run");
    assert_eq!(renewal["plan"]["cautions"], json!([]));
}

#[test]
fn each_file_keeps_its_own_hash_although_they_are_hashed_in_parallel() {
    let place = Place::empty();
    let sizes = (0..40).map(|number| number * 7 % 40 * 20_000);
    let files = sizes
        .enumerate()
        .map(|(number, size)| (format!("{number:02}"), "x".repeat(size)));
    let files = Vec::from_iter(files);
    for (name, content) in &files {
        write_folder(&place, "model", &[(name, content)]);
    }

    let mut reports = Vec::new();
    let progress = |done, total| reports.push((done, total));
    let artifact = Artifact::read_with_progress(place.path("model"), progress).unwrap();
    let expected = files
        .iter()
        .map(|(name, content)| (name.as_str(), Digest::of(content.as_bytes())));
    assert_eq!(Vec::from_iter(artifact.files()), Vec::from_iter(expected));
    assert!(reports.is_sorted());
    assert_eq!(reports.last(), Some(&(15_600_000, 15_600_000)));
}
