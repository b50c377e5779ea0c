//! The files that a proposal approves. An eight-digit prefix can be forged, so digests and layouts are shown in full.

use super::Detail;
use crate::layout::{Text, escaped, plural, shell_word};
use crate::wording::model_files::{NAME_CHARS, SHOWN_FILES, changes, single_file};
use crate::wording::names::Names;
use crate::wording::words::shortened;
use althing::artifacts::model_files::{ModelContents, ModelFiles};
use althing::rules::state::ProposalState;
use althing::values::scope::ScopeDimension;
use althing::{Action, Scope};

/// Each digest of a proposed grant, with all the files that it is known to cover.
pub fn all_files(action: &Action, known: &[ModelFiles]) -> Text {
    listed(action, known, Detail::Full, |_| None)
}

/// Like [`all_files`], but shows only a folder's first files, or only the changes if it follows another folder.
pub(super) fn first_files(
    names: &Names<'_>,
    action: &Action,
    vote: Option<&ProposalState>,
    known: &[ModelFiles],
) -> Text {
    listed(action, known, Detail::Brief, |model| {
        changes(names, action, vote, model)
    })
}

fn listed(
    action: &Action,
    known: &[ModelFiles],
    detail: Detail,
    changes_of: impl Fn(&ModelFiles) -> Option<String>,
) -> Text {
    let mut text = Text::new();
    let Some((_, terms)) = action.grants() else {
        return text;
    };

    for digest in terms.scope.artifact_digests() {
        let model = known.iter().find(|it| it.digest.to_string() == digest);
        let short = shell_word(digest.get(..8).unwrap_or(digest));
        text.gap();
        match model.and_then(&changes_of) {
            Some(changes) => text.line(escaped(&changes)),
            None => text.append(contents(model, &short, detail)),
        };

        text.line("To compare your own copy: althing artifact PATH");
        text.verbatim(format!("  contents    {}", shell_word(digest)));
        for layout in layouts(&terms.scope, &short) {
            text.verbatim(format!("  file names  {}", shell_word(layout)));
        }
        text.gap();
    }
    text
}

/// What is known of the files behind the digest `short`. In brief, that is the first of their names.
fn contents(model: Option<&ModelFiles>, short: &str, detail: Detail) -> Text {
    let files = match model.map(|model| &model.contents) {
        Some(ModelContents::Folder { files }) => files,
        Some(ModelContents::UnlistedFolder) => {
            return Text::of(format!("The files of folder {short} are not listed."));
        }
        Some(ModelContents::File { .. }) => return Text::of(single_file(short)),
        _ => return Text::of(format!("The files behind {short} are not known.")),
    };

    let count = files.iter().len();
    let most = match detail {
        Detail::Full => count,
        Detail::Brief => SHOWN_FILES,
    };
    let mut text = Text::of(format!("Folder {short} has {}.", plural(count, "file")));
    for (name, hash) in files.iter().take(most) {
        let name = escaped(&shortened(name, NAME_CHARS));
        match detail {
            Detail::Full => text.hanging(format!("  {}  ", hash.short()), Text::of(name)),
            // Without its hash in front, a name could pose as a line of the plan.
            Detail::Brief => text.hanging("  - ", Text::of(name)),
        };
    }
    if let more @ 1.. = count.saturating_sub(most) {
        let rest = format!("and {more} more, which `althing proposal show` lists");
        text.indented(Text::of(rest));
    }
    text
}

/// The scope's `layout:` values, which bind the file names, for the digest that begins with `start`.
fn layouts<'a>(scope: &'a Scope, start: &str) -> Vec<&'a str> {
    let prefix = format!("layout:{start}:");
    let values = scope
        .dimensions()
        .find_map(|(key, dimension)| match dimension {
            ScopeDimension::Values(values) if key.as_str() == "artifact" => Some(values),
            _ => None,
        });
    let values = values.into_iter().flatten().map(String::as_str);
    Vec::from_iter(values.filter(|value| value.starts_with(&prefix)))
}
