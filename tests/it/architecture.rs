//! The borders inside the library. Those between crates are Cargo's to keep.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// What gives another answer on another machine or at another time.
const IMPURE: &[&str] = &[
    "std::fs",
    "std::time",
    "std::thread",
    "std::env",
    "std::net",
    "std::process",
    "rand::",
    "HashMap",
    "HashSet",
    "SystemTime",
    "Instant::",
    "Utc::now",
    "new_v4",
    "f32",
    "f64",
];

/// The parts that are free of all that.
const PURE: &[&str] = &[
    "values",
    "rules",
    "chain",
    "replay",
    "receipts",
    "artifacts/model_files",
    "plan",
];

/// What reaches a file without looking at what stands in its place.
const UNGUARDED: &[&str] = &[
    "File::open(",
    "File::create",
    "File::options",
    "OpenOptions::new",
    "fs::read",
    "fs::write",
    "fs::copy",
    "fs::rename",
    "fs::remove",
];

pub fn sources(path: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(path).expect("the directory is readable") {
        let path = entry.expect("the directory is readable").path();
        let name = path.file_stem().and_then(|stem| stem.to_str()).unwrap();
        let is_rust = path.extension().is_some_and(|extension| extension == "rs");
        if path.is_dir() && name != "tests" {
            found.extend(sources(&path));
        } else if is_rust && name != "tests" && !name.ends_with("_tests") {
            found.push(path);
        }
    }
    found
}

/// Each line of code below `dir` with its place: no comments, no unit tests.
fn code_below(dir: &str) -> Vec<(String, String)> {
    let files = sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join(dir));
    let lines = files.into_iter().flat_map(|file| {
        let text = fs::read_to_string(&file).expect("the file is readable");
        let code = (text.lines().enumerate())
            .take_while(|(_, line)| !line.starts_with("mod tests {"))
            .filter(|(_, line)| !line.trim_start().starts_with("//"));
        code.map(|(number, line)| {
            (
                format!("{}:{}", file.display(), number + 1),
                line.to_owned(),
            )
        })
        .collect::<Vec<_>>()
    });
    let lines: Vec<_> = lines.collect();
    assert!(!lines.is_empty(), "{dir} has no code");
    lines
}

/// Whether `line` calls `function` of the standard library, and not one of ours with a longer name.
fn names(line: &str, function: &str) -> bool {
    (line.match_indices(function))
        .any(|(at, _)| !line[..at].ends_with(|c: char| c.is_alphanumeric()))
}

/// The library's modules, in the order of the table in its README.
fn modules_in_order() -> Vec<&'static str> {
    let rows = include_str!("../../src/README.md").lines();
    let names = rows.filter_map(|row| row.strip_prefix("| [`")?.split(['/', '.']).next());
    names.collect()
}

#[test]
fn the_readme_lists_every_module() {
    let src = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut found = BTreeSet::new();
    for file in sources(&src) {
        let top = file.strip_prefix(&src).unwrap().iter().next().unwrap();
        found.insert(top.to_str().unwrap().trim_end_matches(".rs").to_owned());
    }
    found.remove("lib");
    let listed = modules_in_order().into_iter().map(str::to_owned);
    assert_eq!(found, BTreeSet::from_iter(listed));
}

/// The first word of each path in `line` that starts at the library's root. `place` is a file below `src`.
fn root_paths<'a>(place: &str, line: &'a str) -> Vec<&'a str> {
    let (_, file) = place.rsplit_once("/src/").unwrap();
    let depth = file.split('/').count() - usize::from(file.contains("/mod.rs:"));
    let starts = ["crate::".to_owned(), "super::".repeat(depth)];
    let paths = starts.iter().flat_map(|it| line.split(it.as_str()).skip(1));
    let words = paths.filter_map(|it| it.split(|c: char| !c.is_alphanumeric() && c != '_').next());
    words.collect()
}

#[test]
fn a_module_uses_only_those_above_it_in_the_readme() {
    let modules = modules_in_order();
    // The root's names hide the module that they come from, and `group` is the last that gives it one.
    let sees_root = modules.iter().position(|name| *name == "group").unwrap();
    let code = code_below("src");
    for (index, module) in modules.iter().enumerate() {
        let own = [format!("/src/{module}/"), format!("/src/{module}.rs")];
        for (place, line) in &code {
            if !own.iter().any(|path| place.contains(path)) {
                continue;
            }
            for name in root_paths(place, line) {
                match modules.iter().position(|other| *other == name) {
                    Some(used) => assert!(
                        used <= index,
                        "{place}: `{name}` is below `{module}` in src/README.md. Move the shared code up, or pass \
                         the value in"
                    ),
                    None => assert!(
                        index >= sees_root,
                        "{place}: import each name from its own module, with one `use crate::MODULE` for each"
                    ),
                }
            }
        }
    }
}

/// The module of hosting that a path belongs to. Three folders hold several layers, so each of their modules counts.
fn hosting_module(root: &Path, path: &str) -> String {
    let mut parts = path.split("::").map(|part| {
        let mut words = part
            .trim()
            .split(|c: char| !c.is_alphanumeric() && c != '_');
        words.next().unwrap_or_default()
    });
    let top = parts.next().unwrap_or_default();
    let child = parts.next().unwrap_or_default();
    let is_layered = ["replica", "store", "transport"].contains(&top);
    if is_layered && root.join(top).join(format!("{child}.rs")).exists() {
        return format!("{top}::{child}");
    }
    top.to_owned()
}

#[test]
fn the_modules_of_hosting_import_each_other_without_a_cycle() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("crates/hosting/src");
    let mut imports: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for file in sources(&root) {
        let relative = file.strip_prefix(&root).unwrap().to_str().unwrap();
        let module = hosting_module(&root, &relative.replace('/', "::"));
        let text = fs::read_to_string(&file).unwrap();
        let code = text
            .lines()
            .filter(|line| !line.trim_start().starts_with("//"));
        let code: String = code.collect();

        let paths = code.split("crate::").skip(1).flat_map(|after| {
            let list = after
                .strip_prefix('{')
                .and_then(|list| list.split('}').next());
            list.map_or_else(|| vec![after], |list| list.split(',').collect())
        });
        let others: Vec<_> = paths
            .map(|path| hosting_module(&root, path))
            .filter(|name| *name != module)
            .collect();
        imports.entry(module).or_default().extend(others);
    }
    assert!(imports["node"].contains("replica") && imports["replica"].contains("store::place"));
    assert_no_cycle(imports);
}

fn assert_no_cycle(mut imports: BTreeMap<String, BTreeSet<String>>) {
    let leaf = |imports: &BTreeMap<String, BTreeSet<String>>| {
        let found = imports
            .iter()
            .find(|(_, used)| used.iter().all(|name| !imports.contains_key(name)));
        found.map(|(module, _)| module.clone())
    };
    while let Some(module) = leaf(&imports) {
        imports.remove(&module);
    }
    assert!(
        imports.is_empty(),
        "these are in a cycle, or import one: {imports:#?}"
    );
}

/// The folders of a node's parts, in the order of the table in its documentation.
fn parts_of_a_node() -> Vec<&'static str> {
    let rows = include_str!("../../crates/hosting/src/node.rs").lines();
    let names = rows.filter_map(|row| row.strip_prefix("//! | [`")?.split('`').next());
    names.collect()
}

#[test]
fn a_part_of_a_node_uses_only_those_above_it() {
    let parts = parts_of_a_node();
    assert_eq!(parts.len(), 8);
    for (place, line) in code_below("crates/hosting/src/node") {
        let is_own = |part: &&str| {
            place.contains(&format!("/node/{part}/")) || place.contains(&format!("/node/{part}.rs"))
        };
        let Some(own) = parts.iter().position(is_own) else {
            continue;
        };
        for lower in &parts[own + 1..] {
            let is_named = line.contains(&format!("node::{lower}::"))
                || line.contains(&format!("super::{lower}::"));
            assert!(!is_named, "{place}: {} must not use {lower}", parts[own]);
        }
    }
}

#[test]
fn no_part_of_a_node_can_reach_the_whole() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("crates/hosting/src/node");
    for part in parts_of_a_node() {
        let definition = fs::read_to_string(root.join(format!("{part}.rs"))).unwrap();
        let (_, rest) = definition.split_once("\npub(crate) struct ").unwrap();
        let (name, _) = rest.split_once(' ').unwrap();
        let mut texts = vec![definition.clone()];
        let files = sources(&root.join(part)).into_iter();
        texts.extend(files.map(|file| fs::read_to_string(file).unwrap()));

        for start in [format!("struct {name} {{\n"), format!("\nimpl {name} {{\n")] {
            for after in texts.iter().flat_map(|text| text.split(&start).skip(1)) {
                let block = after.split("\n}\n").next().unwrap();
                for line in block.lines().filter(|line| !line.contains("//")) {
                    let mut words = line.split(|c: char| !c.is_alphanumeric());
                    assert!(!words.any(|word| word == "Node"), "{name}: {line}");
                }
            }
        }
    }
}

const PROTOCOL: &str = "crates/hosting/src/protocol";

#[test]
fn the_protocol_has_no_files_clocks_threads_or_connections() {
    for (place, line) in code_below(PROTOCOL) {
        // A length of time is a value, unlike a reading of the clock.
        let line = line.replace("std::time::Duration", "");
        let impure = IMPURE
            .iter()
            .chain(&["std::io", "std::sync", "system_time"]);
        assert_eq!(
            impure.copied().find(|word| line.contains(word)),
            None,
            "{place}"
        );
        for after in line.split("crate::").skip(1) {
            assert!(
                after.starts_with("protocol::"),
                "{place}: it must not name {after}"
            );
        }
    }
}

#[test]
fn the_files_of_the_protocol_import_each_other_without_a_cycle() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join(PROTOCOL);
    let mut imports: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for file in sources(&root) {
        let text = fs::read_to_string(&file).unwrap();
        let paths = text.lines().filter_map(|line| {
            let path = line.strip_prefix("use ")?;
            path.strip_prefix("super::")
                .or(path.strip_prefix("crate::protocol::"))
        });
        let used = paths.filter_map(|path| path.split("::").next());
        let name = file.file_stem().unwrap().to_str().unwrap().to_owned();
        if let Some(parent) = file.parent().filter(|parent| *parent != root) {
            let parent = parent.file_name().unwrap().to_str().unwrap().to_owned();
            imports.entry(parent).or_default().insert(name.clone());
        }
        imports
            .entry(name)
            .or_default()
            .extend(used.map(str::to_owned));
    }
    assert!(imports["queue"].contains("stops") && imports["stops"].contains("pool"));
    assert_no_cycle(imports);
}

#[test]
fn hosting_starts_threads_and_sleeps_in_one_file() {
    for (place, line) in code_below("crates/hosting/src") {
        let is_allowed = place.contains("src/threads.rs") || !names(&line, "thread::");
        assert!(is_allowed, "{place}: use crate::threads");
    }
}

#[test]
fn a_host_has_one_way_into_its_ledger() {
    let mut ways = code_below("crates/hosting/src");
    ways.retain(|(_, line)| {
        let calls = [
            ".submit_all(",
            ".submit_then(",
            "ledger.submit(",
            "ledger().submit(",
        ];
        // Without statements, the call only wakes the writer for the deadlines.
        calls.iter().any(|call| line.contains(call)) && !line.contains("(Vec::new(), ")
    });
    let is_the_one =
        matches!(&ways[..], [(place, _)] if place.contains("node/host_writer/record.rs"));
    assert!(is_the_one, "{ways:#?}");
}

#[test]
fn the_command_line_and_the_server_open_and_write_only_through_a_node() {
    let second_paths = [
        "Ledger::open",
        "Ledger::from_view",
        "Ledger::with_writer",
        "LedgerWriter::open",
        "LedgerCopy",
        "submit_all",
    ];
    for dir in ["crates/app/src", "crates/cli/src", "crates/server/src"] {
        for (place, line) in code_below(dir) {
            let found = second_paths.iter().find(|path| names(&line, path));
            assert_eq!(found, None, "{place}: use althing_hosting::Node");
        }
    }
}

#[test]
fn html_is_written_only_among_the_pages_of_the_views() {
    for dir in [
        "crates/app/src",
        "crates/cli/src",
        "crates/server/src",
        "crates/views/src",
    ] {
        for (place, line) in code_below(dir) {
            // The Atom feed is XML, and uses the same macro for its escaping.
            let is_allowed =
                place.contains("views/src/pages/") || place.contains("views/src/feeds.rs");
            let has_markup = line.contains("html!") || line.contains("maud");
            assert!(
                is_allowed || !has_markup,
                "{place}: move it to crates/views/src/pages"
            );
        }
    }
}

/// What decides whether a vote is alive, what it is warned of, and who is shown what.
const DECISIONS: &[&str] = &[
    "is_dormant(",
    "is_lost(",
    "is_abandoned(",
    "is_moot_stop(",
    "is_left_by_lift(",
    "is_outgrown(",
    "is_defeated(",
    "Prospect::of(",
    "past_of(",
    "wider_votes(",
    "shared_model::overlap",
    "is_spare",
    "Timeline::for_notices(",
];

#[test]
fn channels_only_lay_out_the_agenda_the_warnings_and_the_state_of_a_vote() {
    for dir in [
        "crates/cli/src/commands/proposal",
        "crates/cli/src/commands/status",
        "crates/server/src",
        "crates/views/src/pages",
        "crates/views/src/terminal",
    ] {
        for (place, line) in code_below(dir) {
            let found = DECISIONS.iter().find(|word| line.contains(**word));
            assert_eq!(found, None, "{place}: use Agenda, Warnings or VoteState");
        }
    }
}

#[test]
fn a_node_has_no_hidden_methods() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("crates/hosting/src");
    let mut blocks = 0;
    for file in sources(&root) {
        let text = fs::read_to_string(&file).unwrap();
        for (start, _) in text.match_indices("\nimpl Node {\n") {
            let block = text[start..].split("\n}\n").next().unwrap();
            let is_hidden =
                block.contains("#[doc(hidden)]") || text[..start].ends_with("#[doc(hidden)]");
            assert!(
                !is_hidden,
                "{}: document it, or move it to node/facades.rs",
                file.display()
            );
            blocks += 1;
        }
    }
    assert!(blocks > 0);
}

#[test]
fn only_tests_make_signatures_forgeable() {
    let crates = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("crates")).unwrap();
    let dirs = crates.map(|entry| entry.unwrap().path().join("src"));
    let files = dirs
        .filter(|dir| dir.exists())
        .flat_map(|dir| sources(&dir));
    let root = sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"));
    for file in files.chain(root) {
        let text = fs::read_to_string(&file).unwrap();
        let count = text.matches("accept_forgeable_signatures").count();
        let definitions = usize::from(file.ends_with("keys/seeded.rs"));
        assert_eq!(count, definitions, "{}", file.display());
    }
}

#[test]
fn pure_parts_know_no_clock_no_chance_no_files_no_floats_and_no_unordered_maps() {
    for part in PURE {
        for (place, line) in code_below(&format!("src/{part}")) {
            let found = IMPURE.iter().find(|word| line.contains(**word));
            assert_eq!(found, None, "{place}");
        }
    }
}

#[test]
fn files_that_somebody_else_may_have_prepared_are_reached_through_one_module() {
    // The first is built for tests only, the others read certificates and models that the user names, and list the
    // user's own spool.
    let others = [
        "storage/faulty.rs",
        "server/src/http/tls.rs",
        "src/artifacts/",
        "records/log/spool.rs",
    ];
    for dir in ["src", "crates/app/src", "crates/server/src"] {
        for (place, line) in code_below(dir) {
            if !others.iter().any(|other| place.contains(other)) {
                let found = UNGUARDED.iter().find(|function| names(&line, function));
                assert_eq!(found, None, "{place}: use althing::internal::files");
            }
        }
    }
}

/// Whether `line` compares one of `codes`, written as a literal, or has it in a pattern.
fn compares_literal(line: &str, codes: &BTreeSet<&str>) -> bool {
    let pieces = Vec::from_iter(line.split('"'));
    (1..pieces.len().saturating_sub(1)).step_by(2).any(|index| {
        let before = pieces[index - 1].trim_end().trim_end_matches("Some(");
        let before = before.trim_end();
        let after = pieces[index + 1].trim_start_matches([' ', ')']);

        let is_code = codes.contains(pieces[index]);
        let is_pattern = ["=>", "| ", "if "].iter().any(|it| after.starts_with(it))
            || line.contains("matches!(")
            || line.contains("].contains(");
        let is_compared = ["==", "!=", "starts_with("]
            .iter()
            .any(|it| before.ends_with(it));

        // A misspelt code is not in the list, so it is recognized by what it is compared with.
        let follows_code = before.contains(".code") && pieces[index].contains('.');
        is_code && is_pattern || is_compared && (is_code || follows_code)
    })
}

#[test]
fn error_codes_are_compared_with_constants() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let page = fs::read_to_string(root.join("docs/reference/error-codes.md")).unwrap();
    let rows = page.lines().filter_map(|row| row.strip_prefix("| [`"));
    let codes = BTreeSet::from_iter(rows.filter_map(|row| row.split('`').next()));
    assert!(codes.contains("ledger.full"));

    let crates = [
        "app",
        "cli",
        "cluster",
        "hosting",
        "legacy",
        "logs",
        "postgres",
        "server",
        "simulator",
        "views",
    ];
    let dirs = crates.iter().map(|name| format!("crates/{name}/src"));
    let mut found = Vec::from_iter(
        dirs.chain(["src".to_owned()])
            .flat_map(|dir| code_below(&dir)),
    );
    found.retain(|(place, line)| !place.contains("/testing") && compares_literal(line, &codes));
    assert!(
        found.is_empty(),
        "name these in a module `codes`: {found:#?}"
    );
}

/// The crates that a manifest depends on, but for ours.
fn dependencies(manifest: &str) -> BTreeSet<String> {
    let (mut found, mut is_list) = (BTreeSet::new(), false);
    for line in manifest.lines() {
        if line.starts_with('[') {
            is_list = line.ends_with("dependencies]") && line != "[workspace.dependencies]";
        }
        let name = line.split([' ', '.', '=']).next().unwrap_or_default();
        if is_list && !name.starts_with(['[', '#']) && !name.starts_with("althing") {
            found.insert(name.to_owned());
        }
    }
    found.remove("");
    found
}

#[test]
fn every_dependency_has_its_reason() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let crates = fs::read_dir(root.join("crates")).expect("the directory is readable");
    let crates = crates.map(|entry| entry.expect("the directory is readable").path());
    let crates = crates.filter(|dir| dir.join("Cargo.toml").exists());
    let used: BTreeSet<String> = (crates.chain([root.to_owned()]))
        .flat_map(|dir| dependencies(&fs::read_to_string(dir.join("Cargo.toml")).unwrap()))
        .collect();
    let table = fs::read_to_string(root.join("docs/internals/dependencies.md")).unwrap();
    let rows = (table.lines()).filter_map(|line| line.strip_prefix("| ")?.split_once(" |"));
    let explained: BTreeSet<String> = rows
        .flat_map(|(names, _)| names.split('`').skip(1).step_by(2))
        .map(str::to_owned)
        .collect();
    assert_eq!(explained, used);
}

/// The layer of one of the views' top modules. A module may name those of its own layer and of lower ones.
fn views_layer(module: &str) -> u8 {
    match module {
        "input" | "links" | "settled" | "SettledState" | "text" => 0,
        "model" => 1,
        "layout" => 2,
        "wording" => 3,
        "terminal" => 5,
        "pages" | "feeds" | "lib" => 6,
        // The released JSON views, forms and notices.
        _ => 4,
    }
}

#[test]
fn the_views_point_from_pages_to_wording_to_the_model() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("crates/views/src");
    let first_word = |text: &str| {
        let mut words = text
            .trim()
            .split(|c: char| !c.is_alphanumeric() && c != '_');
        words.next().unwrap_or_default().to_owned()
    };

    let mut upward = Vec::new();
    let mut crossings = BTreeSet::new();
    for file in sources(&root) {
        let relative = file.strip_prefix(&root).unwrap();
        let module = first_word(relative.to_str().unwrap());
        let text = fs::read_to_string(&file).unwrap();
        let code = text
            .lines()
            .take_while(|line| !line.starts_with("mod tests {"))
            .filter(|line| !line.trim_start().starts_with("//"));
        let to_root = "super::".repeat(relative.components().count());
        let code = code.collect::<String>().replace(&to_root, "crate::");

        let paths = code.split("crate::").skip(1).flat_map(|after| {
            let list = after
                .strip_prefix('{')
                .and_then(|list| list.split(';').next());
            list.map_or_else(|| vec![after], |list| list.split(',').collect())
        });
        for named in paths.map(first_word) {
            if views_layer(&named) > views_layer(&module) {
                upward.push(format!("{} names {named}", relative.display()));
            }
            crossings.insert(format!("{module} {named}"));
        }
    }
    assert!(crossings.contains("pages wording") && crossings.contains("wording model"));
    assert!(upward.is_empty(), "these point upward: {upward:#?}");
}
