//! Every file that a user saves is read alike in every Unicode encoding, and is never read by a guess.

mod files;
mod logs;

/// A way in which an editor or a spreadsheet saves a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Saved {
    Utf8,
    Utf8WithMark,
    Utf16LittleEndian,
    Utf16BigEndian,
    Utf16WithoutMark,
    /// Excel's plain CSV in Poland.
    Windows1250,
}

impl Saved {
    const ALL: [Self; 6] = [
        Self::Utf8,
        Self::Utf8WithMark,
        Self::Utf16LittleEndian,
        Self::Utf16BigEndian,
        Self::Utf16WithoutMark,
        Self::Windows1250,
    ];

    fn bytes(self, text: &str) -> Vec<u8> {
        let marked = format!("\u{feff}{text}");
        match self {
            Self::Utf8 => text.into(),
            Self::Utf8WithMark => marked.into(),
            Self::Utf16LittleEndian => marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            Self::Utf16BigEndian => marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            Self::Utf16WithoutMark => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            Self::Windows1250 => text.chars().map(in_windows_1250).collect(),
        }
    }
}

fn in_windows_1250(letter: char) -> u8 {
    match letter {
        'Ł' => 0xa3,
        'Ż' => 0xaf,
        'ł' => 0xb3,
        'ż' => 0xbf,
        'ę' => 0xea,
        'Ó' | 'ó' | 'ö' | 'ü' | '\u{a0}' | '\0'..='\x7f' => letter as u8,
        _ => panic!("add {letter} to this table"),
    }
}
