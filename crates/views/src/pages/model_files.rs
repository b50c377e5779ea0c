//! The files that a proposal would allow.

use maud::{Markup, html};
use serde_json::{Map, Value};

use super::card::Card;
use super::parts;
use crate::wording::model_files::{SHOWN_FILES, WRONG_LIST, first_names, heading};
use althing::artifacts::model_files::{ModelContents, ModelFiles, PARAMETER};
use althing::internal::artifacts::ProposedFiles;

/// Every file of each folder. A long list is collapsed.
pub(super) fn all(models: &[ModelFiles]) -> Markup {
    html! {
        @for model in models {
            @if let Some(heading) = heading(model) {
                @if let ModelContents::Folder { files } = &model.contents {
                    @let rows = html! {
                        @for (name, hash) in files.iter() {
                            tr { td.hash { (parts::said(name)) } td { (parts::hash(&hash)) } }
                        }
                    };
                    details.more open[files.iter().len() <= SHOWN_FILES] {
                        summary { (heading) }
                        (parts::table(&heading, &["File", "SHA-256"], &rows))
                    }
                } @else {
                    p.soft { (heading) }
                }
            }
        }
    }
}

/// The file lists in the proposal itself, with a warning if one is wrong. For pages that have only the proposal.
pub(super) fn stated(proposed: &ProposedFiles) -> Markup {
    let mut models = proposed.files.clone();
    // Skip digests without a file list here, because an earlier proposal may have listed their files.
    models.retain(|model| matches!(model.contents, ModelContents::Folder { .. }));
    html! {
        @if proposed.has_wrong_list { p.notice.bad { (WRONG_LIST) } }
        (all(&models))
    }
}

/// One paragraph for each folder, for a page with many proposals.
pub(super) fn brief(card: &Card) -> Markup {
    html! {
        @for model in &card.model_files {
            @if let Some(changes) = card.file_changes.get(&model.digest) {
                p.soft.hash { (parts::said(changes)) }
            } @else if let Some(heading) = heading(model) {
                p.soft.hash {
                    (heading)
                    @if let ModelContents::Folder { files } = &model.contents { ": " (parts::said(&first_names(files))) }
                }
            }
        }
    }
}

/// The signed parameters without their file lists, which are long, and may be wrong.
pub(super) fn abridged(parameters: &Map<String, Value>) -> Map<String, Value> {
    let mut parameters = parameters.clone();
    if let Some(lists) = parameters.get_mut(PARAMETER) {
        *lists = "(left out here)".into();
    }
    parameters
}
