//! An item of an email in a few words, and the subject line that is made from those.

use std::fmt;

use super::version_label::VersionLabel;
use super::words::shortened;

const SUBJECT_CHARS: usize = 120;
/// With these, the longest frame, label and ending still leave room for a system's name.
const GROUP_CHARS: usize = 24;
const LIMITS_CHARS: usize = 20;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Headline {
    /// It ends with the system's name, if a version follows.
    start: String,
    version: Option<VersionLabel>,
    end: String,
}

impl From<String> for Headline {
    fn from(start: String) -> Self {
        Self {
            start,
            version: None,
            end: String::new(),
        }
    }
}

impl Headline {
    /// Adds a version after the system's name, so that it is not taken for the whole system.
    #[must_use]
    pub fn with_version(self, version: Option<VersionLabel>) -> Self {
        Self { version, ..self }
    }

    #[must_use]
    pub fn ending_with(self, end: &str) -> Self {
        Self {
            end: format!(" {end}"),
            ..self
        }
    }

    /// The subject of an email whose most urgent item this is.
    pub fn subject(&self, group: &str, is_urgent: bool, others: usize) -> String {
        let group = shortened(group, GROUP_CHARS);
        let more = match others {
            0 => String::new(),
            count => format!(", and {count} more"),
        };
        let line = |headline: &dyn fmt::Display| {
            if is_urgent {
                format!("URGENT: {headline}{more} ({group})")
            } else {
                format!("{group}: {headline}{more}")
            }
        };

        let room = SUBJECT_CHARS.saturating_sub(length(&line(&"")));
        line(&self.within(room))
    }

    /// Leaves out a named version's digest. If that is not enough, it leaves out the title instead, and then cuts the
    /// limits and the start. Without both, one version would read as the whole system.
    fn within(&self, room: usize) -> String {
        let mut short = self.clone();
        short.version = short.version.map(VersionLabel::without_digest);
        for text in [self.to_string(), short.to_string()] {
            if length(&text) <= room {
                return text;
            }
        }

        let mut short = self.clone();
        short.version = short.version.map(VersionLabel::without_name);
        if length(&short.to_string()) > room
            && let Some(version) = &mut short.version
        {
            if !version.limits.is_empty() {
                version.limits = vec![shortened(&version.limits.join(", "), LIMITS_CHARS)];
            }
            version.files = shortened(&version.files, "2fca07bd".len());
        }

        let excess = length(&short.to_string()).saturating_sub(room);
        if excess > 0 {
            short.start = cut(
                &short.start,
                length(&short.start).saturating_sub(excess + 1),
            );
        }
        short.to_string()
    }
}

impl fmt::Display for Headline {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.version {
            Some(version) => write!(out, "{}{}", version.after(&self.start), self.end),
            None => write!(out, "{}{}", self.start, self.end),
        }
    }
}

fn length(text: &str) -> usize {
    text.chars().count()
}

/// Cuts a text, before its first quotation if it has one, because half a title can name another version.
fn cut(text: &str, most: usize) -> String {
    if length(text) <= most {
        return text.to_owned();
    }
    let unquoted = text
        .chars()
        .take_while(|letter| !['"', '“'].contains(letter));
    shortened(text, unquoted.count().min(most))
}

#[cfg(test)]
mod tests {
    use super::super::version_label::VersionName;
    use super::*;

    fn revocation(system: &str, title: &str, limit: &str) -> Headline {
        let version = VersionLabel {
            name: VersionName::Passed {
                title: title.to_owned(),
                date: None,
            },
            limits: vec![format!("environment={limit}")],
            files: "2fca07bd".to_owned(),
        };
        Headline::from(format!("vote on revoking {system}")).with_version(Some(version))
    }

    #[test]
    fn a_subject_has_the_title_if_it_fits() {
        assert_eq!(
            revocation("chat", "Chat 2", "prod").subject("Clinics", true, 2),
            "URGENT: vote on revoking chat \"Chat 2\" (environment=prod, files 2fca07bd), and 2 more (Clinics)"
        );
        for (title, version) in [
            (
                "Fix for the Chat 2 dosage tables",
                "\"Fix for the Chat 2 dosage tables\" (environment=prod, files 2fca07bd)",
            ),
            (
                "Fix for the Chat 2 dosage tables of the wards",
                "\"Fix for the Chat 2 dosage tables of the wards\" (environment=prod)",
            ),
            (
                "Fix for the Chat 2 dosage tables of the wards and the emergency room",
                "(environment=prod, files 2fca07bd)",
            ),
        ] {
            assert_eq!(
                revocation("chat", title, "prod").subject("Clinics", true, 0),
                format!("URGENT: vote on revoking chat {version} (Clinics)")
            );
        }
    }

    #[test]
    fn a_subject_is_short_and_never_cuts_a_title() {
        for size in [1, 5, 20, 40, 70, 250] {
            let long = |letter: &str| letter.repeat(size);
            let title = long("Ж");
            let draft = Headline::from(format!("Ready to sign: “{title}”"));
            let version = revocation(&long("s"), &title, &long("v")).ending_with("is down");
            for (headline, has_version) in [(draft, false), (version, true)] {
                let subject = headline.subject(&long("g"), true, 1_000);
                assert!(length(&subject) <= SUBJECT_CHARS, "{subject}");
                assert!(
                    subject.contains(&title) || !subject.contains('Ж'),
                    "{subject}"
                );
                assert!(
                    !has_version || subject.contains("2fca07bd") || subject.contains(&title),
                    "{subject}"
                );
            }
        }
    }
}
