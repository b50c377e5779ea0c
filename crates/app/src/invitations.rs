//! Single-use invitation links, kept in `LEDGER/invitations.json`. Not a stable interface.
//!
//! A link only lets its holder offer a key. Joining still takes a confirmed fingerprint and a vote.

mod sponsors;

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::side_file::LocatedSideFile;
use althing::internal::codes;
use althing::internal::outgrown::offered_key;
use althing::ledger::signing::{ClaimedKey, ProposalDraft};
use althing::rules::state::ProposalState;
use althing::rules::statements::MemberKeys;
use althing::values::label::Name;
use althing::values::slug::Slug;
use althing::{Digest, MlDsaVerifier, NodeId, ProposalId, ProposalStatus, State, Timestamp};
use althing_views::forms::ProposalForm;
use althing_views::wording::names::{Names, PersonName};

#[derive(Debug, thiserror::Error)]
pub enum InvitationError {
    #[error("invitations.json: {0}")]
    Io(#[from] io::Error),
    #[error("this invitation has been cancelled, has expired or never existed: ask for a new one")]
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
    #[error("this invitation is for a secretary: confirm it on the Members page")]
    Secretary,
}

impl InvitationError {
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Io(_) => "invitation.io",
            Self::Unknown => "invitation.unknown",
            Self::Used => "invitation.used",
            Self::NotAccepted(_) => "invitation.not-accepted",
            Self::NameTaken(_) => codes::MEMBER_NAME,
            Self::NoMember(_) => codes::MEMBER_UNKNOWN,
            Self::Claim => "invitation.claim",
            Self::Secretary => "invitation.secretary",
            Self::Fingerprint => "invitation.fingerprint",
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Invitation {
    pub name: Slug,
    #[serde(default)]
    pub display_name: Option<Name>,
    /// The member whose lost key it replaces.
    pub replaces: Option<NodeId>,
    pub expires_at: Timestamp,
    /// What the invitee sent.
    pub keys: Option<MemberKeys>,
    /// The hash of the link's secret.
    pub sha256: Digest,
    /// Set if the invitation is for a secretary. Secretaries are not recorded in the ledger.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secretary: Option<Appointment>,
    /// The member or secretary who made the invitation or, for a secretary, who last confirmed the appointment. `None`
    /// for an operator, and in files from before this was stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sponsor: Option<NodeId>,
    /// The fingerprint of the voting key that the sponsor had then, if that is a member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sponsor_key: Option<Digest>,
    /// When a secretary's appointment was last confirmed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub confirmed_at: Option<Timestamp>,
}

/// A secretary is appointed when a member confirms their fingerprint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Appointment {
    Invited,
    Confirmed,
}

/// The first 96 bits of a hash, in groups to read aloud.
pub fn spoken(digest: &Digest) -> String {
    let groups = digest.as_bytes()[..12]
        .chunks(2)
        .map(base16ct::lower::encode_string);
    groups.collect::<Vec<_>>().join(" ")
}

impl Invitation {
    /// A 96-bit hash of the ledger's id and of everything that the admission takes from the invitee's claim.
    pub fn fingerprint(&self, state: &State) -> Option<String> {
        let keys = self.keys.as_ref()?;
        let claim = json!([
            "althing/claim-fingerprint/v1",
            state.ledger,
            self.name,
            keys.node,
            keys.voting_key,
            keys.machine_key
        ]);
        Some(spoken(&Digest::of(claim.to_string().as_bytes())))
    }

    pub fn key(&self) -> Option<Digest> {
        Some(self.keys.as_ref()?.voting_key.fingerprint())
    }

    pub fn is_secretary(&self) -> bool {
        self.secretary == Some(Appointment::Confirmed)
    }

    pub fn is_admitted(&self, state: &State) -> bool {
        if self.secretary.is_some() {
            return self.is_secretary();
        }
        self.keys
            .as_ref()
            .is_some_and(|keys| state.members.knows_key(&keys.voting_key))
    }

    /// The vote on the invitee's key: an open one, or else the latest.
    pub fn vote<'a>(&self, state: &'a State) -> Option<&'a ProposalState> {
        let keys = self.keys.as_ref()?;
        let votes = state.proposals.about(&keys.node.to_string());
        let own = votes.filter(|vote| offered_key(&vote.content.action) == Some(&keys.voting_key));
        own.max_by_key(|vote| (vote.ended.is_none(), vote.entry))
    }

    pub fn shown_name(&self) -> &str {
        self.display_name
            .as_ref()
            .map_or(self.name.as_str(), Name::as_str)
    }

    /// Whether `member` was admitted through this invitation, even if their key has changed since.
    pub fn brought(&self, member: NodeId, state: &State) -> bool {
        self.keys.as_ref().is_some_and(|keys| keys.node == member)
            && self.secretary.is_none()
            && self.is_admitted(state)
    }

    fn is_pending_for(&self, name: &Slug, state: &State) -> bool {
        self.name == *name && !self.is_admitted(state)
    }

    pub fn has_secret(&self, secret: &str) -> bool {
        self.sha256 == Digest::of(secret.as_bytes())
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Content {
    invitations: Vec<Invitation>,
    /// The keys of cancelled invitations. `Node` refuses to propose or approve them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    cancelled_keys: BTreeSet<Digest>,
}

/// The invitations of one installation, at one time.
#[derive(Debug)]
pub struct Invitations<'a> {
    file: LocatedSideFile,
    state: &'a State,
    now: Timestamp,
    sponsor: Option<NodeId>,
}

impl<'a> Invitations<'a> {
    pub fn new(dir: &Path, state: &'a State, now: Timestamp) -> Self {
        Self {
            file: LocatedSideFile::new(dir, althing::internal::side_files::INVITATIONS),
            state,
            now,
            sponsor: None,
        }
    }

    /// Lists the invitations, without those that expired unused or ended with their sponsor. Accepted invitations never
    /// expire, because they also record which members belong to this server.
    pub fn list(&self) -> Result<Vec<Invitation>, InvitationError> {
        Ok(self.content()?.invitations)
    }

    fn content(&self) -> Result<Content, InvitationError> {
        let mut content: Content = self.file.read()?.unwrap_or_default();
        (content.invitations)
            .retain(|invitation| invitation.keys.is_some() || self.now < invitation.expires_at);

        let ended = content
            .invitations
            .extract_if(.., |invitation| invitation.has_lost_sponsor(self.state));
        content
            .cancelled_keys
            .extend(ended.filter_map(|invitation| invitation.key()));
        Ok(content)
    }

    /// The group's names, plus the display names from its members' invitations. If the file is damaged, only the
    /// ledger's names are used.
    pub fn names(&self) -> Names<'a> {
        let content = self.content().unwrap_or_default();
        let admitted = content.invitations.into_iter().filter(|invitation| {
            invitation.replaces.is_none() && invitation.is_admitted(self.state)
        });
        let people = admitted.filter_map(|invitation| {
            Some((invitation.keys?.node, invitation.display_name?.to_string()))
        });
        (Names::of(self.state).with_people(people)).with_cancelled_keys(content.cancelled_keys)
    }

    pub fn secretaries(&self) -> Result<Vec<Invitation>, InvitationError> {
        let mut all = self.list()?;
        all.retain(Invitation::is_secretary);
        Ok(all)
    }

    pub fn pending(&self, name: &Slug) -> Result<Invitation, InvitationError> {
        let mut all = self.list()?.into_iter();
        all.find(|invitation| invitation.is_pending_for(name, self.state))
            .ok_or(InvitationError::Unknown)
    }

    /// Resolves a typed name to the member or invitee with that display name, or else to a new person.
    ///
    /// "Asa" and "Åsa" are different people, so inviting one never cancels the other's link. If `is_known` says that
    /// the person already exists, the accents may be left out.
    pub fn identify(
        &self,
        typed: &PersonName,
        is_known: bool,
    ) -> Result<PersonName, InvitationError> {
        let names = self.names();
        let members = self.state.members.iter();
        let mut known =
            Vec::from_iter(members.map(|(node, member)| (member.name.clone(), names.person(node))));

        for invitation in self.list()? {
            if invitation.is_secretary() || !invitation.is_admitted(self.state) {
                known.push((invitation.name.clone(), invitation.shown_name().to_owned()));
            }
        }

        let is_taken = known.iter().any(|(name, _)| *name == typed.name);
        // A name as the ledger spells it is never ambiguous.
        if is_taken && typed.display_name.is_none() {
            return Ok(typed.clone());
        }
        if let Some((name, _)) = known.iter().find(|(_, shown)| typed.is_shown_as(shown)) {
            return Ok(PersonName {
                name: name.clone(),
                ..typed.clone()
            });
        }

        if is_taken && !is_known {
            return Ok(typed.clone().made_distinct());
        }
        Ok(typed.clone())
    }

    /// The open vote on the key that was offered for a name. Inviting that name again cancels the key.
    pub fn open_vote(&self, name: &Slug) -> Result<Option<ProposalId>, InvitationError> {
        let mut all = self.list()?.into_iter();
        let pending = all.find(|invitation| invitation.is_pending_for(name, self.state));
        Ok(
            match pending.and_then(|invitation| invitation.vote(self.state)) {
                Some(vote) if vote.ended.is_none() => Some(vote.id),
                _ => None,
            },
        )
    }

    /// As [`invite`](Self::invite), without a display name.
    pub fn create(
        &self,
        name: &Slug,
        replaces_key: bool,
        expires_at: Timestamp,
    ) -> Result<String, InvitationError> {
        self.invite(
            &PersonName {
                name: name.clone(),
                display_name: None,
            },
            replaces_key,
            expires_at,
        )
    }

    /// Returns the path of a new link. An earlier invitation for the same name stops working.
    pub fn invite(
        &self,
        person: &PersonName,
        replaces_key: bool,
        expires_at: Timestamp,
    ) -> Result<String, InvitationError> {
        let name = &person.name;
        let replaces = match (self.state.members.named(name.as_str()), replaces_key) {
            (Some(_), false) => return Err(InvitationError::NameTaken(name.clone())),
            (None, true) => return Err(InvitationError::NoMember(name.clone())),
            (member, _) => member.map(|(node, _)| node),
        };
        self.add(person, replaces, None, expires_at)
    }

    /// Like [`invite`](Self::invite), for a secretary. An existing secretary of the same name stays until the new key
    /// is confirmed.
    pub fn invite_secretary(
        &self,
        person: &PersonName,
        expires_at: Timestamp,
    ) -> Result<String, InvitationError> {
        if self.state.members.named(person.name.as_str()).is_some() {
            return Err(InvitationError::NameTaken(person.name.clone()));
        }
        self.add(person, None, Some(Appointment::Invited), expires_at)
    }

    #[expect(clippy::disallowed_methods, reason = "a link needs a random secret")]
    fn add(
        &self,
        person: &PersonName,
        replaces: Option<NodeId>,
        secretary: Option<Appointment>,
        expires_at: Timestamp,
    ) -> Result<String, InvitationError> {
        let secret = uuid::Uuid::new_v4().simple().to_string();
        self.change(|all| {
            all.retain(|earlier| !earlier.is_pending_for(&person.name, self.state));
            all.push(Invitation {
                name: person.name.clone(),
                display_name: person.display_name.clone(),
                replaces,
                expires_at,
                keys: None,
                sha256: Digest::of(secret.as_bytes()),
                secretary,
                sponsor: self.sponsor,
                sponsor_key: self.sponsor_key(),
                confirmed_at: None,
            });
            Ok(())
        })?;
        Ok(format!("/join/{secret}"))
    }

    /// Makes the invitee a secretary, if `typed` is their fingerprint.
    pub fn appoint(&self, name: &Slug, typed: &str) -> Result<(), InvitationError> {
        let key = Some(self.confirm(name, typed)?.keys.voting_key.fingerprint());
        self.change(|all| {
            all.retain(|earlier| !(earlier.is_secretary() && earlier.name == *name));
            let mut invited = all
                .iter_mut()
                .filter(|invitation| invitation.secretary.is_some());
            let found = invited
                .find(|invitation| invitation.key() == key)
                .ok_or(InvitationError::Unknown)?;
            self.vouch_for(found);
            Ok(())
        })
    }

    /// Removes a secretary, and cancels their open invitations.
    pub fn dismiss(&self, name: &Slug) -> Result<(), InvitationError> {
        self.change(|all| {
            let dismissed = all.extract_if(.., |it| it.is_secretary() && it.name == *name);
            for keys in Vec::from_iter(dismissed.filter_map(|secretary| secretary.keys)) {
                all.retain(|invitation| !invitation.ends_with(keys.node, self.state));
            }
            Ok(())
        })
    }

    pub fn cancel(&self, name: &Slug) -> Result<(), InvitationError> {
        self.change(|all| {
            all.retain(|invitation| !invitation.is_pending_for(name, self.state));
            Ok(())
        })
    }

    /// Stores the invitee's key, which uses up the link.
    pub fn accept(&self, secret: &str, keys: MemberKeys) -> Result<(), InvitationError> {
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
        let invitation = self.pending(name)?;
        let (Some(fingerprint), Some(keys)) = (invitation.fingerprint(self.state), invitation.keys)
        else {
            return Err(InvitationError::NotAccepted(invitation.name));
        };
        if !is_same_fingerprint(typed, &fingerprint) {
            return Err(InvitationError::Fingerprint);
        }
        Ok(ClaimedKey {
            keys,
            name: invitation.name,
        })
    }

    /// The proposal that has already admitted the invitee, if `typed` is their fingerprint.
    pub fn passed_admission(
        &self,
        name: &Slug,
        typed: &str,
    ) -> Result<Option<ProposalDraft>, InvitationError> {
        let confirmed = self.list()?.into_iter().find(|invitation| {
            let fingerprint = invitation.fingerprint(self.state);
            invitation.name == *name
                && fingerprint.is_some_and(|it| is_same_fingerprint(typed, &it))
        });
        let Some(keys) = confirmed.and_then(|invitation| invitation.keys) else {
            return Ok(None);
        };
        let mut votes = self.state.proposals.about(&keys.node.to_string());
        let passed = votes.find(|vote| {
            vote.status == ProposalStatus::Passed
                && offered_key(&vote.content.action) == Some(&keys.voting_key)
        });
        Ok(passed.map(|vote| ProposalDraft::of(&vote.content)))
    }

    /// The proposal to admit the invitee, if `typed` is their fingerprint.
    pub fn admission(&self, name: &Slug, typed: &str) -> Result<ProposalForm, InvitationError> {
        let claim = self.confirm(name, typed)?;
        let invitation = self.pending(name)?;
        if invitation.secretary.is_some() {
            return Err(InvitationError::Secretary);
        }
        Ok(match invitation.replaces {
            Some(member) => {
                let title = format!("Replace the key of {}", self.names().person(member));
                ProposalForm::admit(self.state, &claim, None).with_title(title)
            }
            None => ProposalForm::admit(self.state, &claim, invitation.display_name.as_ref()),
        })
    }

    pub fn change(
        &self,
        change: impl FnOnce(&mut Vec<Invitation>) -> Result<(), InvitationError>,
    ) -> Result<(), InvitationError> {
        let _lock = self.file.lock()?;
        let mut content = self.content()?;
        let offered = content.invitations.iter().filter_map(Invitation::key);
        content.cancelled_keys.extend(offered);
        change(&mut content.invitations)?;
        for key in content.invitations.iter().filter_map(Invitation::key) {
            content.cancelled_keys.remove(&key);
        }
        Ok(self.file.write(&content)?)
    }
}

/// Ignores the spaces and the letter case in which a fingerprint was typed.
fn is_same_fingerprint(typed: &str, fingerprint: &str) -> bool {
    let digits = |text: &str| {
        text.to_lowercase()
            .replace(|c: char| !c.is_alphanumeric(), "")
    };
    digits(typed) == digits(fingerprint)
}
