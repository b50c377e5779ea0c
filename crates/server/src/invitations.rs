//! Single-use invitation links, kept in `LEDGER/invitations.json`. Not a stable interface.
//!
//! A link only lets its holder offer a key. Joining still takes a confirmed fingerprint and a vote.

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::json;

use althing::ledger::signing::ClaimedKey;
use althing::rules::statements::MemberKeys;
use althing::storage::files;
use althing::values::slug::Slug;
use althing::{Digest, MlDsaVerifier, NodeId, State, Timestamp};

const VERSION: u32 = 1;
const MODE: u32 = 0o600;
const MAX_BYTES: u64 = 64 << 20;

#[derive(Debug, thiserror::Error)]
pub enum InvitationError {
    #[error("invitations.json: {0}")]
    Io(#[from] io::Error),
    #[error("there is no such invitation, or it has expired: ask for a new one")]
    Unknown,
    #[error(
        "this invitation has already been used: if that was not you, tell the person who invited you"
    )]
    Used,
    #[error("{0} has not accepted the invitation yet")]
    NotAccepted(Slug),
    #[error("{0} is already a member: choose another name, or replace their key")]
    NameTaken(Slug),
    #[error("no member is named {0}, so there is no key to replace")]
    NoMember(Slug),
    #[error("this key can't be used: it must be new, and claimed for this group and member")]
    Claim,
    #[error(
        "the fingerprint does not match: check for a typo; if there is none, someone else used the link, so send a new invitation"
    )]
    Fingerprint,
}

impl InvitationError {
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Io(_) => "invitation.io",
            Self::Unknown => "invitation.unknown",
            Self::Used => "invitation.used",
            Self::NotAccepted(_) => "invitation.not-accepted",
            Self::NameTaken(_) => "member.name",
            Self::NoMember(_) => "member.unknown",
            Self::Claim => "invitation.claim",
            Self::Fingerprint => "invitation.fingerprint",
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Invitation {
    pub(crate) name: Slug,
    /// The member whose lost key it replaces.
    pub(crate) replaces: Option<NodeId>,
    pub(crate) expires_at: Timestamp,
    /// What the invitee sent.
    pub(crate) keys: Option<MemberKeys>,
    /// The hash of the link's secret.
    sha256: Digest,
}

impl Invitation {
    /// 96 bits over everything that the admission takes from the claim, and the ledger.
    pub(crate) fn fingerprint(&self, state: &State) -> Option<String> {
        let keys = self.keys.as_ref()?;
        let claim = json!([
            "althing/claim-fingerprint/v1",
            state.ledger,
            self.name,
            keys.node,
            keys.voting_key,
            keys.machine_key
        ]);
        let digest = Digest::of(claim.to_string().as_bytes());
        let groups = digest.as_bytes()[..12]
            .chunks(2)
            .map(|pair| format!("{:02x}{:02x}", pair[0], pair[1]));
        Some(groups.collect::<Vec<_>>().join(" "))
    }

    pub(crate) fn key(&self) -> Option<Digest> {
        Some(self.keys.as_ref()?.voting_key.fingerprint())
    }

    pub(crate) fn is_admitted(&self, state: &State) -> bool {
        self.keys
            .as_ref()
            .is_some_and(|keys| state.members.knows_key(&keys.voting_key))
    }

    fn is_pending_for(&self, name: &Slug, state: &State) -> bool {
        self.name == *name && !self.is_admitted(state)
    }

    pub(crate) fn has_secret(&self, secret: &str) -> bool {
        self.sha256 == Digest::of(secret.as_bytes())
    }
}

#[derive(Serialize, Deserialize)]
struct Content {
    version: u32,
    invitations: Vec<Invitation>,
}

/// The invitations of one installation, at one time.
#[derive(Debug)]
pub struct Invitations<'a> {
    path: PathBuf,
    state: &'a State,
    now: Timestamp,
}

impl<'a> Invitations<'a> {
    pub fn new(dir: &Path, state: &'a State, now: Timestamp) -> Self {
        Self {
            path: files::resolve(dir).join("invitations.json"),
            state,
            now,
        }
    }

    /// Accepted invitations never expire: they also say which members belong to this server.
    pub(crate) fn list(&self) -> Result<Vec<Invitation>, InvitationError> {
        let Some(text) = files::read_if_there(&self.path, MAX_BYTES)? else {
            return Ok(Vec::new());
        };
        let Content {
            version,
            mut invitations,
        } = serde_json::from_str(&text).map_err(io::Error::from)?;
        if version != VERSION {
            return Err(
                io::Error::other(format!("version {version} needs a newer Althing")).into(),
            );
        }
        invitations
            .retain(|invitation| invitation.keys.is_some() || self.now < invitation.expires_at);
        Ok(invitations)
    }

    /// Returns the path of a new link. An earlier invitation for the same name stops working.
    pub fn create(
        &self,
        name: &Slug,
        replaces_key: bool,
        expires_at: Timestamp,
    ) -> Result<String, InvitationError> {
        let replaces = match (self.state.members.named(name.as_str()), replaces_key) {
            (Some(_), false) => return Err(InvitationError::NameTaken(name.clone())),
            (None, true) => return Err(InvitationError::NoMember(name.clone())),
            (member, _) => member.map(|(node, _)| node),
        };
        let secret = uuid::Uuid::new_v4().simple().to_string();
        self.change(|all| {
            all.retain(|earlier| !earlier.is_pending_for(name, self.state));
            all.push(Invitation {
                name: name.clone(),
                replaces,
                expires_at,
                keys: None,
                sha256: Digest::of(secret.as_bytes()),
            });
            Ok(())
        })?;
        Ok(format!("/join/{secret}"))
    }

    pub(crate) fn cancel(&self, name: &Slug) -> Result<(), InvitationError> {
        self.change(|all| {
            all.retain(|invitation| !invitation.is_pending_for(name, self.state));
            Ok(())
        })
    }

    /// Stores the invitee's key, which uses up the link.
    pub(crate) fn accept(&self, secret: &str, keys: MemberKeys) -> Result<(), InvitationError> {
        self.change(|all| {
            let key = Some(keys.voting_key.fingerprint());
            let is_new = !self.state.members.knows_key(&keys.voting_key)
                && all.iter().all(|other| other.key() != key);
            let invitation = all
                .iter_mut()
                .find(|invitation| invitation.has_secret(secret));
            let invitation = invitation.ok_or(InvitationError::Unknown)?;
            if invitation.keys.is_some() {
                return Err(InvitationError::Used);
            }
            let node = invitation
                .replaces
                .unwrap_or_else(|| NodeId::of_first_key(&keys.voting_key));
            if !is_new
                || keys.node != node
                || keys.machine_key.is_some()
                || !keys.are_claimed(self.state.ledger, &MlDsaVerifier)
            {
                return Err(InvitationError::Claim);
            }
            invitation.keys = Some(keys);
            Ok(())
        })
    }

    /// Returns the invitee's claim, if `typed` is its fingerprint.
    pub fn confirm(&self, name: &Slug, typed: &str) -> Result<ClaimedKey, InvitationError> {
        let found = self
            .list()?
            .into_iter()
            .find(|invitation| invitation.is_pending_for(name, self.state));
        let invitation = found.ok_or(InvitationError::Unknown)?;
        let (Some(fingerprint), Some(keys)) = (invitation.fingerprint(self.state), invitation.keys)
        else {
            return Err(InvitationError::NotAccepted(invitation.name));
        };
        let digits = |text: &str| {
            text.to_lowercase()
                .replace(|c: char| !c.is_alphanumeric(), "")
        };
        if digits(typed) != digits(&fingerprint) {
            return Err(InvitationError::Fingerprint);
        }
        Ok(ClaimedKey {
            keys,
            name: invitation.name,
        })
    }

    fn change(
        &self,
        change: impl FnOnce(&mut Vec<Invitation>) -> Result<(), InvitationError>,
    ) -> Result<(), InvitationError> {
        let lock = files::open_lock(&self.path.with_extension("lock"), MODE)?;
        lock.lock()?;
        let mut invitations = self.list()?;
        change(&mut invitations)?;
        let text = json!(Content {
            version: VERSION,
            invitations
        })
        .to_string();
        Ok(files::replace(&self.path, MODE, text.as_bytes())?)
    }
}
