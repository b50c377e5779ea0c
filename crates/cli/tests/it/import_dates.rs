//! Review dates in the shapes that Excel gives them in a CSV file. The files are written here, not by Excel.

use serde_json::{Value, json};

use crate::harness::Place;

/// Imports a column of review dates from a file with Excel's byte order mark and line ends.
fn import(place: &Place, delimiter: char, dates: &[&str]) -> Value {
    let mut file = format!("\u{feff}Name{delimiter}Next review\r\n");
    for (row, date) in dates.iter().enumerate() {
        file += &format!("System {row}{delimiter}{date}\r\n");
    }
    place.file("list.csv", file);
    place.json("inventory import list.csv --as ada --dry-run --skip-invalid")
}

#[test]
fn dates_are_read_in_excels_display_formats() {
    let place = Place::founded();
    for (format, delimiter, cells) in [
        ("dd-mmm-yy", ',', ["03-Feb-27", "31-Mar-27"]),
        ("d-mmm-yy", ',', ["3-Feb-27", "31-Mar-27"]),
        ("m/d/yy", ',', ["2/3/27", "3/31/27"]),
        ("m/d/yyyy h:mm", ',', ["2/3/2027 0:00", "3/31/2027 14:30"]),
        (
            "m/d/yy h:mm AM/PM",
            ',',
            ["2/3/27 12:00 AM", "3/31/27 2:30 PM"],
        ),
        (
            "dd/mm/yyyy hh:mm",
            ',',
            ["03/02/2027 00:00", "31/03/2027 14:30"],
        ),
        ("dd.mm.yy", ';', ["03.02.27", "31.03.27"]),
        ("d-m-yyyy", ';', ["3-2-2027", "31-3-2027"]),
    ] {
        let report = import(&place, delimiter, &cells);
        let dates = [0, 1].map(|row| &report["proposed"][row]["review_date"]);
        assert_eq!(
            json!(dates),
            json!(["2027-02-03", "2027-03-31"]),
            "{format}"
        );
    }

    let month = import(&place, ',', &["Feb-27"]);
    assert_eq!(month["proposed"][0]["review_date"], "2027-02-01");
}

#[test]
fn a_column_that_could_be_in_either_order_is_refused() {
    let report = import(&Place::founded(), ',', &["2/3/27", "4/5/2027 0:00"]);
    assert_eq!(report["proposed"], json!([]));
    assert_eq!(
        report["invalid"],
        json!([
            "row 2: review date: 2/3/27 is ambiguous: write 2027-03-02 or 2027-02-03",
            "row 3: review date: 4/5/2027 0:00 is ambiguous: write 2027-05-04 or 2027-04-05",
        ])
    );
}
