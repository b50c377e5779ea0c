//! The members and secretaries who get mail of their own, kept in `LEDGER/subscribers.json`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::MailAddress;
use althing::NodeId;
use althing_app::side_file::LocatedSideFile;

#[derive(Serialize, Deserialize)]
pub(crate) struct Subscriber {
    pub(crate) address: String,
    /// The keys of the current notices that were sent; `None` before the first mail.
    pub(super) sent: Option<BTreeSet<String>>,
}

#[derive(Default, Serialize, Deserialize)]
struct Content {
    subscribers: BTreeMap<NodeId, Subscriber>,
}

pub(crate) struct Subscribers(LocatedSideFile);

impl Subscribers {
    pub(crate) fn at(dir: &Path) -> Self {
        Self(LocatedSideFile::new(
            dir,
            althing::internal::side_files::SUBSCRIBERS,
        ))
    }

    pub(crate) fn all(&self) -> io::Result<BTreeMap<NodeId, Subscriber>> {
        Ok(self.0.read::<Content>()?.unwrap_or_default().subscribers)
    }

    /// Sets or removes a person's address. A new address receives all current notices.
    pub(crate) fn set_address(
        &self,
        person: NodeId,
        address: Option<MailAddress>,
    ) -> io::Result<()> {
        self.change(|subscribers| match address {
            None => drop(subscribers.remove(&person)),
            Some(MailAddress(address)) => {
                if subscribers
                    .get(&person)
                    .is_none_or(|known| known.address != address)
                {
                    subscribers.insert(
                        person,
                        Subscriber {
                            address,
                            sent: None,
                        },
                    );
                }
            }
        })
    }

    /// Notes what was sent to an address, unless the person has changed it meanwhile.
    pub(super) fn note_sent(
        &self,
        person: NodeId,
        address: &str,
        sent: BTreeSet<String>,
    ) -> io::Result<()> {
        self.change(|subscribers| {
            if let Some(subscriber) = subscribers.get_mut(&person)
                && subscriber.address == address
            {
                subscriber.sent = Some(sent);
            }
        })
    }

    fn change(&self, change: impl FnOnce(&mut BTreeMap<NodeId, Subscriber>)) -> io::Result<()> {
        let _lock = self.0.lock()?;
        let mut subscribers = self.all()?;
        change(&mut subscribers);
        self.0.write(&Content { subscribers })
    }
}
