//! A draft asks for what the log can't show.

use serde_json::json;

use super::calls::{RUN, place, take_verdicts};
use super::*;

const IMPORT: &str = "record prediction app.log --mapping m.toml";

fn draft(place: &Place, log: &str) -> String {
    place.file("app.log", log);
    let _ = fs::remove_file(place.path("m.toml"));
    place.run(&format!("{IMPORT} --dry-run"));
    fs::read_to_string(place.path("m.toml")).unwrap()
}

#[test]
fn a_draft_asks_for_the_zone_and_a_mapping_without_one_says_what_depends_on_it() {
    let place = place();
    let now = place.now();
    let row =
        json!({"timestamp": now[..10], "started": now[..19], "model": "small", "user": "ana"});
    let text = draft(&place, &row.to_string());
    for line in [
        "\ntime = [\"started\", \"timestamp\"]",
        "\ntimezone = \"ZONE\"",
        "\n# denied = ",
    ] {
        assert!(text.contains(line), "{text}");
    }
    assert!(place.run(IMPORT).exits(2).stderr.contains("time zone"));

    place.file("m.toml", text.replace("timezone", "# timezone"));
    let refused = place.run(IMPORT).exits(1);
    assert!(
        refused.stderr.contains("record.assumed-zone"),
        "{refused:?}"
    );
    let ran = place.ok(&format!("{IMPORT} --lenient"));
    assert!(
        ran.stdout
            .contains("another time zone could change 1 verdict"),
        "{ran:?}"
    );

    let text = draft(&place, &json!({"time": now, "model": "small"}).to_string());
    assert!(!text.contains("timezone"), "{text}");
}

#[test]
fn the_pattern_that_a_draft_suggests_reads_json_after_a_prefix() {
    let place = place();
    let time = place.now()[..23].replace('T', " ").replace('.', ",");
    let line = |model| format!("{time} - INFO - {}", json!({"model": model}));
    let lines = [
        line("small"),
        "Traceback, most recent call last".to_owned(),
        line("large"),
    ];
    let text = draft(&place, &lines.join("\r\n"));
    assert!(!text.contains("default_model"), "{text}");
    assert!(
        place
            .run(IMPORT)
            .exits(2)
            .stderr
            .contains("regular expression")
    );

    let suggested = text.split('\'').nth(3).unwrap();
    place.file(
        "m.toml",
        text.replace("PATTERN", suggested).replace("ZONE", "UTC"),
    );
    let wrapped = lines
        .each_ref()
        .map(|line| format!("{} stdout F {line}", place.now()));
    for log in [lines, wrapped] {
        place.file("app.log", log.join("\n"));
        let report = place.json(IMPORT);
        assert_eq!(
            json!([
                report["unmatched"],
                report["undated"],
                report["warnings"][0]["first_row"]
            ]),
            json!([1, 0, 2])
        );
        assert_eq!(take_verdicts(&place), [RUN[0], RUN[2]]);
    }
}

#[test]
fn a_useless_pattern_is_refused_and_none_takes_exponential_time() {
    let place = place();
    place.file("app.log", "a".repeat(10_000) + "!");
    for (pattern, expected) in [
        (
            "(?<model>",
            "line 2: the pattern can't be used: unclosed group",
        ),
        (r"(?<model>a)\1", "backreferences"),
        ("(?<model>(a{999}){999})", "size limit"),
        ("a+", "needs a named group"),
        ("^(?<model>(a+)+)$", "does not match"),
    ] {
        place.file(
            "m.toml",
            format!("version = 1\npattern = '{pattern}'\nmodel = 'model'"),
        );
        let ran = place.run(IMPORT);
        assert!(ran.code != 0 && ran.stderr.contains(expected), "{ran:?}");
    }
}

#[test]
fn a_draft_points_at_a_column_whose_cells_list_known_models() {
    let place = place();
    for (cell, is_pointed_at) in [
        ("small", true),
        ("small|large", true),
        ("small, large", true),
        ("['small', 'large']", true),
        ("red|green", false),
        ("a small step or a large one", false),
    ] {
        let row = json!({"time": place.now(), "used": cell});
        let text = draft(&place, &row.to_string());
        assert_eq!(text.contains("\"used\""), is_pointed_at, "{cell}: {text}");
    }
}
