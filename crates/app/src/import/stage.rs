//! What the words in a status column mean.

use super::columns::plain;

/// What a status column says about a system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    InUse,
    Planned,
    Retired,
    Unknown,
}

impl Stage {
    const RETIRED: &str = "retired|decommissioned|discontinued|inactive|not in use|no longer|no longer in use|\
        out of use|archived|cancelled|canceled|buiten gebruik|außer betrieb";
    const PLANNED: &str = "planned|planning|pre deployment|in development|development|under development|initiated|\
        acquisition|implementation and assessment|proposed|idea|in ontwikkeling|geplant|in entwicklung";
    const REFUSED: &str =
        "rejected|denied|refused|not approved|revoked|withdrawn|suspended|paused|on hold";
    const IN_USE: &str = "in use|active|deployed|live|production|in production|operational|in operation|\
        operation and maintenance|running|pilot|approved|pending|in gebruik|in betrieb";
    /// Parts of the headings under which such a refusal is about the system.
    const STATUS_WORDS: [&str; 7] = [
        "status",
        "state",
        "stage",
        "phase",
        "lifecycle",
        "approv",
        "decision",
    ];
    /// The headings under which a no means that a system is not in use. Under "Pilot" or "Approved", it does not.
    const ASKS_USE: &str = "in use|use|used|active|deployed|live|in production|operational|in operation|running|\
        in gebruik|in betrieb";
    /// The words of such a heading that don't change its meaning, as in "Is it currently in use? (Y/N)".
    const FILLERS: &str = "is it this the system tool agency currently now still already being y n yes no ja nee nein";
    /// Words that suggest that a heading may ask the same, as in "Rolled out to all wards?".
    const MAY_ASK_USE: &str = "use used active activated deployed deployment live production prod operational \
        operation running enabled implemented launched released rolled gebruik betrieb";

    /// Classifies a status. "In use" leads to an approval, so a prefix is not enough for it: "Pilot ended" is unknown,
    /// although "Pilot" is in use.
    pub(crate) fn of(status: &str, in_use: &[String]) -> Self {
        if status.is_empty() || in_use.iter().any(|value| plain(value) == plain(status)) {
            return Self::InUse;
        }
        let text = words(status);
        let is_start = |phrase: &str| text.starts_with(&format!("{phrase} "));
        Self::named(status).unwrap_or_else(|| match () {
            () if Self::RETIRED.split('|').any(is_start) => Self::Retired,
            () if Self::PLANNED.split('|').any(is_start) => Self::Planned,
            () => Self::Unknown,
        })
    }

    /// Interprets a yes or no under a heading such as "Retired" or "In use?". Returns the stage and its name.
    pub(super) fn answered(heading: &str, cell: &str) -> Option<(Self, &'static str)> {
        let is_yes = is_yes(cell)?;
        let heading = words(&heading.replace('?', ""));
        let question = heading
            .split(' ')
            .filter(|word| !is_among(word, Self::FILLERS));
        let question = Vec::from_iter(question).join(" ");
        let asks_use = Self::ASKS_USE.split('|').any(|phrase| phrase == question);
        let named = Self::named(&heading).or(Self::named(&question));
        match (named, is_yes) {
            (Some(Self::Retired), true) => Some((Self::Retired, "retired")),
            (Some(Self::Planned), true) => Some((Self::Planned, "planned")),
            (None | Some(Self::InUse), false) if asks_use => Some((Self::Retired, "not in use")),
            _ => None,
        }
    }

    /// Whether a cell says no under a heading that Althing can't read, but that may ask whether the system is in use.
    pub(super) fn may_deny_use(heading: &str, cell: &str) -> bool {
        if is_yes(cell) != Some(false) || Self::is_asked_by(heading) {
            return false;
        }
        let heading = words(&heading.replace('?', "")).replace("use case", "");
        let mut heading = heading.split(' ');
        heading.any(|word| is_among(word, Self::MAY_ASK_USE))
    }

    /// Whether a yes or no under this heading would say that a system is out of use.
    pub(super) fn is_asked_by(heading: &str) -> bool {
        ["yes", "no"]
            .into_iter()
            .any(|answer| Self::answered(heading, answer).is_some())
    }

    /// The cell or heading, if it suggests that a system is not in use.
    pub(super) fn doubt<'a>(heading: &'a str, cell: &'a str) -> Option<&'a str> {
        let has_any = |wanted: &[&str]| {
            let heading = plain(heading);
            wanted.iter().any(|word| heading.contains(word))
        };
        let is_refusal = || Self::REFUSED.split('|').any(|phrase| phrase == words(cell));
        if Self::named(cell) == Some(Self::Retired)
            || cell.len() < 20 && is_refusal() && has_any(&Self::STATUS_WORDS)
        {
            return Some(cell);
        }
        let is_date = cell.len() < 30 && cell.bytes().filter(u8::is_ascii_digit).count() >= 4;
        (is_date && has_any(&["retired", "decommissioned", "discontinued"])).then_some(heading)
    }

    /// Returns a stage if the whole cell is one of its known names.
    pub(super) fn named(cell: &str) -> Option<Self> {
        // An answer from a multiple-choice form may have an explanation after a dash, which is dropped: "c) Deployed –
        // The use case is …".
        let option = cell
            .split_once(" – ")
            .filter(|_| cell.get(1..2) == Some(")"));
        let cell = option.map_or(cell, |(label, _)| label);
        let text = (cell.len() < 50).then(|| words(cell))?;
        let known = [
            (Self::RETIRED, Self::Retired),
            (Self::PLANNED, Self::Planned),
            (Self::IN_USE, Self::InUse),
        ];
        let is_listed = |phrases: &str| phrases.split('|').any(|phrase| phrase == text);
        let found = known.into_iter().find(|(phrases, _)| is_listed(phrases));
        found.map(|(_, stage)| stage)
    }
}

fn is_yes(cell: &str) -> Option<bool> {
    match cell.trim().to_lowercase().as_str() {
        "yes" | "y" | "true" | "x" | "1" | "ja" => Some(true),
        "no" | "n" | "false" | "0" | "nee" | "nein" => Some(false),
        _ => None,
    }
}

fn is_among(word: &str, list: &str) -> bool {
    list.split(' ').any(|known| known == word)
}

/// Normalizes a cell to lowercase words, without punctuation or a list marker such as "a)".
fn words(cell: &str) -> String {
    let cell = cell.to_lowercase();
    let words = cell.split(|letter: char| !letter.is_alphanumeric() && letter != '?');
    let words = words.filter(|word| !word.is_empty());
    Vec::from_iter(words.skip_while(|word| word.len() == 1)).join(" ")
}
