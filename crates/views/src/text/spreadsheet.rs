//! Writing CSV that is safe to open in a spreadsheet.

/// Cells as a line of comma-separated values (RFC 4180).
#[must_use]
pub fn csv_line<'a>(cells: impl IntoIterator<Item = &'a str>) -> String {
    let mut writer = csv::WriterBuilder::new()
        .buffer_capacity(256)
        .from_writer(Vec::new());
    // None of these steps can fail: the only record goes to memory, and quoting keeps it valid UTF-8.
    let _ = writer.write_record(cells.into_iter().map(guard_formulas));
    let bytes = writer.into_inner().unwrap_or_default();
    String::from_utf8(bytes).unwrap_or_default()
}

/// Puts an apostrophe before anything that a spreadsheet could evaluate. Spreadsheets trim cells
/// and, depending on their locale, split them at semicolons, tabs, spaces or line breaks.
fn guard_formulas(cell: &str) -> String {
    let is_break = |letter: char| letter == ';' || letter.is_whitespace();
    let (mut guarded, mut starts_cell) = (String::with_capacity(cell.len()), true);
    for piece in cell.split_inclusive(is_break) {
        let word = piece.trim_end_matches(is_break).trim_start_matches('"');
        // Within a sentence or a list, a dash or a negative number is only text.
        let is_harmless = match starts_cell {
            true => cell.trim().parse::<f64>().is_ok(),
            false => {
                word.len() == 1
                    || word
                        .trim_end_matches([',', ']', '}'])
                        .parse::<f64>()
                        .is_ok()
            }
        };
        if word.starts_with(['=', '+', '-', '@']) && !is_harmless {
            guarded.push('\'');
        }
        guarded.push_str(piece);
        starts_cell = !piece.ends_with(' ') || starts_cell && word.is_empty();
    }
    guarded
}

#[cfg(test)]
mod tests {
    use super::csv_line;

    #[test]
    fn only_cells_that_need_it_are_quoted() {
        let long = "ż,".repeat(300);
        for (cells, line) in [
            (["a b", ""], "a b,\n".to_owned()),
            (["a,b", "\"c\""], "\"a,b\",\"\"\"c\"\"\"\n".to_owned()),
            (["a\nb", "c\rd"], "\"a\nb\",\"c\rd\"\n".to_owned()),
            (["=1,2", "#"], "\"'=1,2\",#\n".to_owned()),
            ([&long, "x"], format!("\"{long}\",x\n")),
        ] {
            assert_eq!(csv_line(cells), line);
        }
    }
}
