//! Logs in any format, through detection and splitting.

use std::io::Read;
use std::sync::Arc;

use althing::records::{LogOptions, RecordKind};
use althing_logs::{Format, Rows, Workbook};
use serde_json::Value;

/// One log of each format.
pub fn seeds() -> Vec<Vec<u8>> {
    let texts = [
        "Title;;\r\n\r\ntime;user;risk\r\n04.03.2026 10:15;\"Jörg \"\"W\"\"\n\";0,93\r\n;x;-1",
        "[\n {\"user\": \"a\\\"]\", \"x\": [1, {\"y\": 2.5}]},\n {\"user\": null}\n]",
        r#"{"user":{"0":"a","1":"b"},"risk":{"0":1,"1":2}}"#,
        r#"{"columns":["user","x"],"index":[0],"data":[["a",1]]}"#,
        "{\"log\":\"{\\\"a\",\"stream\":\"stdout\",\"time\":\"t\"}\n{\"log\":\"\\\":1}\\n\",\"stream\":\"stdout\",\"time\":\"t\"}\n",
        "2026-03-04T10:15:30Z stdout P {\"a\n2026-03-04T10:15:30Z stdout F \":1}\n",
        r#"{"resourceSpans":[{"scopeSpans":[{"spans":[{"attributes":[{"key":"gen_ai.x","value":{"intValue":"1"}}]}]}]}]}"#,
    ];
    let marked = format!("\u{feff}{}", texts[0]);
    let wide = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let gzip = include_bytes!("../../cli/tests/it/records/samples/pandas.csv.gz").to_vec();
    texts
        .into_iter()
        .map(Vec::from)
        .chain([wide, gzip])
        .collect()
}

/// Delivers a few bytes at a time, as a slow pipe does.
struct Trickle<'a>(&'a [u8]);

impl Read for Trickle<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        self.0.read(&mut buffer[..1 + self.0.len() % 7])
    }
}

/// Rows do not depend on how the input is chunked, and agree with a JSON library.
pub fn run(bytes: &[u8]) -> bool {
    let options = Arc::new(LogOptions::new(RecordKind::Prediction, None));
    let lines = |mut rows: Rows| -> Vec<String> {
        let text = String::from_utf8_lossy(&rows.take_lines()).into_owned();
        text.split('\n')
            .filter(|row| !row.is_empty())
            .map(Into::into)
            .collect()
    };
    for format in [Format::JsonLines, Format::Json, Format::Csv] {
        let Ok(whole) = Rows::decode(bytes, format, &options).map(lines) else {
            continue;
        };
        if let Ok(pieces) = Rows::first(usize::MAX, Trickle(bytes), None, format, &options) {
            assert_eq!(lines(pieces), whole);
        }
        let parsed: Result<Vec<Value>, _> = whole.iter().map(|row| row.parse()).collect();
        assert!(
            format != Format::Csv
                || whole
                    .iter()
                    .all(|row| serde_json::from_str::<serde::de::IgnoredAny>(row).is_ok())
        );
        if let (Format::Json, Ok(expected)) = (format, serde_json::from_slice::<Vec<Value>>(bytes))
            && expected
                .iter()
                .all(|row| row["resourceSpans"].is_null() && row["attributes"].is_null())
        {
            assert_eq!(parsed.ok(), Some(expected));
        }
    }
    for (_, rows) in Workbook::read(bytes)
        .map(Workbook::into_sheets)
        .unwrap_or_default()
    {
        assert!(
            rows.iter()
                .all(|(row, cells)| *row > 0 && !cells.is_empty())
        );
    }
    Rows::decode(bytes, Format::Auto, &options).is_ok()
}
