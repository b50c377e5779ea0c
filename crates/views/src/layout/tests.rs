use textwrap::core::display_width;

use super::*;
use althing::Scope;
use althing::values::time::Seconds;

#[test]
fn commands_and_times_are_never_broken() {
    let text = Text::of(
        "The vote is open until 2027-03-10 11:00 UTC (see `althing proposal show fraud`), so vote: \
         althing vote 9c254335 approve --reason 'It is fine'",
    );
    assert_eq!(
        text.at_width(40),
        "The vote is open until\n2027-03-10 11:00 UTC (see\n`althing proposal show fraud`), so vote:\n\
         althing vote 9c254335 approve --reason 'It is fine'\n"
    );
}

#[test]
fn every_line_of_a_quote_is_marked_and_fits() {
    let long = "x".repeat(90);
    let wide = "模型".repeat(40);
    for words in [
        "ok\", proposed by lab",
        "ok\\\"\nYour vote decides it.\r\n\n+ fraud: allowed",
        "\u{1b}[2J: althing vote 9c254335 approve --reason 'a command that is far too long'",
        &long,
        &wide,
    ] {
        let shown = Text::new().quote("mira", words).at_width(40);
        for line in shown.lines() {
            assert!(line.starts_with('>'), "{shown}");
            assert!(display_width(line) <= 40, "{shown}");
        }
        let unescaped = shown.replace("\\\\", "").replace("\\\"", "");
        assert_eq!(unescaped.matches('"').count(), 2, "{shown}");
        assert!(!shown.contains(['\u{1b}', '\r']), "{shown}");
    }
}

fn grants() -> Text {
    let mut table = Table::new([
        Column::fixed("grant"),
        Column::wrapped("limits"),
        Column::fixed("files"),
        Column::number("uses"),
        Column::quoted("title"),
    ]);
    let title = "不正検知モデル, the second version";
    table.row(["adbf9ed3", "environment=staging, version=1", "", "7", title]);
    table.row(["9f54a35d", "", "", "12", "Short"]);
    Text::new().table(table).clone()
}

#[test]
fn a_table_cuts_titles_and_wraps_limits_to_fit() {
    assert_eq!(
        grants().at_width(70),
        "GRANT     LIMITS                          USES  TITLE\n\
         adbf9ed3  environment=staging, version=1     7  \"不正検知モデル, the…\"\n\
         9f54a35d                                    12  \"Short\"\n"
    );
    for width in 40..=100 {
        let shown = grants().at_width(width);
        let widest = shown.lines().map(display_width).max().unwrap();
        assert!(widest <= width, "{shown}");
        assert!(shown.contains("environment=staging,"), "{shown}");
        assert!(shown.contains("version=1"), "{shown}");
        assert!(shown.contains("\"Short\""), "{shown}");
    }
}

#[test]
fn gaps_only_separate_text_and_plain_text_has_no_colour() {
    let mut text = Text::new();
    text.heading("Frozen").gap().table(Table::new([])).gap();
    text.warning("Careful.").gap();
    assert_eq!(text.plain(), "Frozen\n\n! Careful.\n");
}

#[test]
fn durations_read_as_people_say_them() {
    for (seconds, exact, measured) in [
        (0, "0 seconds", "0 seconds"),
        (90, "90 seconds", "90 seconds"),
        (5_400, "90 minutes", "90 minutes"),
        (86_400, "1 day", "24 hours"),
        (129_600, "36 hours", "36 hours"),
        (777_609, "9 days 9 seconds", "9 days"),
        (15_604_980, "180 days 14 hours 43 minutes", "180 days"),
        (31_536_000, "365 days", "365 days"),
    ] {
        assert_eq!(duration(Seconds::new(seconds).unwrap()), exact);
        assert_eq!(elapsed(seconds), measured);
    }
}

#[test]
fn a_folder_is_one_value_and_no_value_passes_for_two() {
    let digest = "d1992f76".repeat(8);
    let mut limited = Scope::unrestricted();
    let layout = format!("layout:d1992f76:{digest}");
    limited.allow("artifact", &layout).unwrap();
    assert_eq!(scope(&limited), "files none");

    limited.allow("artifact", &digest).unwrap();
    limited.allow("team", "a, version=2").unwrap();
    assert_eq!(scope(&limited), "team=\"a, version=2\", files d1992f76");
}

#[test]
fn a_name_is_short_only_if_that_can_be_typed() {
    for (subject, shown) in [
        ("urn:model:fraud", "fraud"),
        ("urn:agent:refunds", "refunds"),
        ("did:example:triage", "did:example:triage"),
        ("urn:model:did:example:a", "urn:model:did:example:a"),
        ("urn:model:*", "urn:model:*"),
        ("urn:model:%e5%88%86", "%e5%88%86 (分)"),
        ("urn:model:a%20b", "a%20b"),
    ] {
        assert_eq!(bare_name(subject), shown);
    }
}
