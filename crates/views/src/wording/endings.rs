//! Describes how a use has ended. Pages, mail and the report share this wording.

use std::collections::BTreeMap;

use super::names::Names;
use super::owners::OWNER_UNTOLD;
use super::words::shortened;
use crate::model::switch_off::{Ending, StoppedUse};
use althing::records::RecordEvent;

/// The words before the date of an ending.
pub(crate) const fn label(cause: Ending) -> &'static str {
    match cause {
        Ending::Freeze => "Frozen",
        Ending::Revocation => "Revoked",
        Ending::Expiry => "Expired",
        Ending::Parent => "Its delegation ended",
        Ending::Rejection => "Rejected",
        Ending::Lapse => "Its vote lapsed",
        Ending::Withdrawal => "Its proposal was withdrawn",
    }
}

/// Why a use may have gone on after its ending.
const fn doubt(cause: Ending) -> &'static str {
    match cause {
        Ending::Freeze => "no software is known to enforce its freeze",
        Ending::Revocation => "no software is known to enforce its revocation",
        Ending::Expiry => "no software is known to enforce its expiry",
        Ending::Parent => "no software is known to enforce the end of its delegation",
        Ending::Rejection => "it was already in use when the board rejected it",
        Ending::Lapse => "it was already in use, and too few members voted to approve it",
        Ending::Withdrawal => "it was already in use, and the proposal to approve it was withdrawn",
    }
}

/// Tells the board that no software is known to enforce an ending, and whom to ask to switch the use off.
pub fn unenforced(names: &Names<'_>, stop: &StoppedUse) -> String {
    let name = names.grant(stop.stopped.id);
    let doubt = doubt(stop.cause);
    let untold = if stop.is_owner_untold {
        OWNER_UNTOLD
    } else {
        ""
    };
    let owner = match stop.stopped.facts.owner.as_str() {
        "" => "the people who run it (no owner is on record)".to_owned(),
        owner => format!("its owner, {},", shortened(owner, 120)),
    };

    match &stop.switched_off {
        Some(record) => switched_off(names, &name, record),
        None if stop.is_in_force => {
            format!("{name} may still be running: {doubt}. Ask {owner} to switch it off.{untold}")
        }
        None => format!(
            "{name} may have kept running: {doubt}. There is no record that {owner} switched it off."
        ),
    }
}

fn switched_off(names: &Names<'_>, name: &str, record: &RecordEvent) -> String {
    format!(
        "{name} was recorded as switched off on {} ({}). That is a person's word: no software has confirmed it.",
        names.moment(record.at()),
        record.detail().unwrap_or_default()
    )
}

/// Describes the records that none of the `shown` endings mentions. A switch-off outlasts the ending that caused it.
pub(crate) fn other_switch_offs(
    names: &Names<'_>,
    records: &[RecordEvent],
    shown: &[StoppedUse],
) -> Vec<String> {
    let mut mentioned = BTreeMap::<_, Vec<_>>::new();
    for record in shown.iter().filter_map(|one| one.switched_off.as_ref()) {
        mentioned.entry(record.grant()).or_default().push(record);
    }
    records
        .iter()
        .filter(|record| {
            let of_grant = mentioned.get(&record.grant());
            !of_grant.is_some_and(|all| all.contains(record))
        })
        .filter_map(|record| {
            let id = record.grant()?;
            if record.decision().is_some() {
                return Some(switched_off(names, &names.grant(id), record));
            }
            // A dismissal is about one version, and says nothing of how its work has ended.
            Some(format!(
                "An operator marked {} as no longer needed on {}.",
                names.labelled(id),
                names.moment(record.at())
            ))
        })
        .collect()
}
