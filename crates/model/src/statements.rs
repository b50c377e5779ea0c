//! Statements of members, and the events that they cause.

use althing::rules::action::Action;
use althing::rules::evidence::{ContradictingBallots, Evidence, EvidencePlace};
use althing::rules::statement::StatementContent;
use althing::rules::statements::{
    HostElection, KeyRotation, MemberKeys, RecordsAnchor, Withdrawal, hash_of, id_of,
};
use althing::rules::{Command, Event};
use althing::values::digest::Digest;
use althing::values::time::Seconds;
use althing::{Ballot, LedgerId, NodeId, Proposal, ProposalStatus, PublicKey, Signed, Timestamp};

use crate::{Member, Model, RefusalCode, Vote, require};

/// The statements that a member may record on one UTC day, besides those that are free (CON-16).
const DAILY_STATEMENTS: usize = 100;

/// The event that a statement causes, or `None` if the statement is already recorded.
type Judged = Result<Option<Event>, RefusalCode>;

impl Model {
    pub(crate) fn judge(&self, command: &Command, at: Timestamp) -> Judged {
        let event = match command {
            Command::Propose(signed) => self.judge_proposal(signed, at)?,
            Command::Vote(signed) => self.judge_ballot(signed, at)?,
            Command::Withdraw(signed) => self.judge_withdrawal(signed, at)?,
            Command::Accuse(found) => self.judge_evidence(found, at)?,
            Command::RotateKey(signed) => self.judge_rotation(signed, at)?,
            Command::AnchorRecords(signed) => self.judge_anchor(signed, at)?,
            Command::ChangeHost(election) => Some(self.judge_host(election)?),
            Command::RecordState => Some(Event::StateRecorded(self.state_record())),
        };
        let is_affordable = event.as_ref().is_none_or(|it| self.can_afford(it, at));
        require(is_affordable, "member.budget")?;
        Ok(event)
    }

    /// Returns the current or former member who signed a statement. Checks its ledger, that it is signed with the
    /// member's current key, and that it is not dated after `at`.
    fn author<T: StatementContent>(
        &self,
        signed: &Signed<T>,
        (ledger, node, signed_at): (LedgerId, NodeId, Timestamp),
        at: Timestamp,
    ) -> Result<&Member, RefusalCode> {
        require(ledger == self.ledger, "statement.ledger")?;
        let member = self.member(node).ok_or("member.unknown")?;
        let signs_heads = T::DOMAIN == RecordsAnchor::DOMAIN;
        let is_signed = member.keys.last().is_some_and(|(voting, head)| {
            signed.is_signed_by(if signs_heads { head } else { voting }, &self.verifier)
        });
        require(is_signed, "statement.signature")?;
        require(signed_at <= at, "statement.future")?;
        Ok(member)
    }

    fn judge_proposal(&self, signed: &Signed<Proposal>, at: Timestamp) -> Judged {
        let it = signed.content();
        let author = self.author(signed, (it.ledger, it.proposer, it.created_at), at)?;
        require(author.is_present, "member.unknown")?;

        let hash = hash_of(&signed.statement);
        if self.vote(hash).is_ok() {
            return Ok(None);
        }

        self.effect(id_of(&hash), it.action.clone(), at)?;
        match &it.action {
            Action::AddNode(new) => self.check_claim(&new.keys)?,
            Action::ReplaceKey { keys } => self.check_claim(keys)?,
            _ => {}
        }
        if let Some((_, terms)) = it.action.grants() {
            // A grant has an end time or a duration but not both, and must end after the vote does (CON-24).
            let deadline = Self::deadline(&self.rules(&it.action), at);
            let ends_later = match (terms.expires_at, terms.duration_seconds) {
                (Some(_), Some(_)) => false,
                (Some(end), None) => end > deadline,
                (None, duration) => duration != Some(Seconds::ZERO),
            };
            require(ends_later, "grant.end")?;
        }

        Ok(Some(Event::ProposalCreated(signed.clone())))
    }

    /// Checks that the key's holder has claimed it for this member and ledger (CON-17).
    fn check_claim(&self, keys: &MemberKeys) -> Result<(), RefusalCode> {
        let is_claimed = keys.are_claimed(self.ledger, &self.verifier);
        require(is_claimed, "key.claim")
    }

    fn vote(&self, proposal: Digest) -> Result<&Vote, RefusalCode> {
        let vote = self.votes.iter().find(|vote| vote.hash == proposal);
        vote.ok_or("proposal.unknown")
    }

    /// Returns the vote that a ballot is for, if the voter is in its electorate.
    fn vote_of(&self, ballot: &Ballot) -> Result<&Vote, RefusalCode> {
        let vote = self.vote(ballot.proposal)?;
        let is_elector = vote.electorate.iter().any(|it| it.node == ballot.voter);
        require(is_elector, "vote.electorate")?;
        Ok(vote)
    }

    /// A voter's latest ballot counts. Conflicting ballots with the same time are equivocation (CON-9, CON-10, CON-11).
    fn judge_ballot(&self, signed: &Signed<Ballot>, at: Timestamp) -> Judged {
        let it = signed.content();
        self.author(signed, (it.ledger, it.voter, it.cast_at), at)?;
        let vote = self.vote_of(it)?;
        let last = self.last_word(vote, it.voter).map(|word| word.ballot);
        if last.is_some_and(|last| last.statement == signed.statement) {
            return Ok(None);
        }

        let was_ended = [ProposalStatus::Withdrawn, ProposalStatus::Superseded];
        let is_over = at >= vote.deadline || was_ended.contains(&vote.status);
        require(!is_over, "vote.over")?;
        if let Some(last) = last {
            require(last.content().cast_at <= it.cast_at, "vote.older")?;
            if let Some(found) = ContradictingBallots::of(last.clone(), signed.clone()) {
                return self.judge_evidence(&Evidence::Ballots(found), at);
            }
        }
        Ok(Some(Event::VoteCast(signed.clone())))
    }

    /// A proposer may withdraw a proposal until another member has voted on it.
    fn judge_withdrawal(&self, signed: &Signed<Withdrawal>, at: Timestamp) -> Judged {
        let it = signed.content();
        self.author(signed, (it.ledger, it.proposer, it.withdrawn_at), at)?;
        let vote = self.vote(it.proposal)?;
        require(vote.proposal.proposer == it.proposer, "proposal.proposer")?;
        if vote.status == ProposalStatus::Withdrawn {
            return Ok(None);
        }
        require(vote.status == ProposalStatus::Open, "vote.over")?;

        let has_voted = |it: &Member| self.last_word(vote, it.node).is_some();
        let mut others = vote
            .electorate
            .iter()
            .filter(|other| other.node != it.proposer);
        require(!others.any(has_voted), "proposal.voted")?;
        Ok(Some(Event::ProposalWithdrawn(signed.clone())))
    }

    /// Anyone may submit evidence of equivocation, unless the group has since replaced the keys that signed it
    /// (CON-11).
    fn judge_evidence(&self, found: &Evidence, at: Timestamp) -> Judged {
        require(found.ledger() == self.ledger, "statement.ledger")?;
        require(found.is_contradiction(), "evidence.none")?;
        let member = self.member(found.node()).ok_or("member.unknown")?;

        let keys = member.keys.iter().skip(member.lost_keys);
        let mut keys: Vec<&PublicKey> = keys.map(|(voting, _)| voting).collect();
        if let Evidence::Ballots(ballots) = found {
            self.vote_of(ballots.first.content())?;
            require(ballots.first.content().cast_at <= at, "statement.future")?;
        } else if let Evidence::Heads(_) = found {
            // Only the host can be blamed, because other members cosign whatever the host shows them.
            let wrote = |term| self.hosts.iter().find(|it| it.0 == term);
            let is_host = match found.place() {
                EvidencePlace::Head { term } => wrote(term).is_some_and(|it| it.1 == member.node),
                _ => false,
            };
            require(is_host, "evidence.not-host")?;
            keys.extend(
                member
                    .keys
                    .iter()
                    .skip(member.lost_keys)
                    .map(|(_, head)| head),
            );
        }

        let is_signed = found.is_signed_by(&keys, &self.verifier);
        require(is_signed, "statement.signature")?;

        let about = |it: &Evidence| (it.node(), it.place());
        let is_known = self.history.iter().any(|past| match &past.event {
            Event::ByzantineDetected(past) => about(past) == about(found),
            _ => false,
        });
        Ok((!is_known).then(|| Event::ByzantineDetected(Box::new(found.clone()))))
    }

    /// Members with more than half of the weight choose the host of a later term (CON-28).
    fn judge_host(&self, election: &HostElection) -> Result<Event, RefusalCode> {
        let it = election.statement.content();
        require(it.ledger == self.ledger, "statement.ledger")?;
        let present = |node| self.present().find(|member| member.node == node);
        present(it.host.node).ok_or("member.unknown")?;
        let last = self.hosts.last().map_or(0, |last| last.0);
        require(it.term > last, "host.term")?;

        let (message, mut weight) = (election.statement.message(), 0);
        for (node, signature) in &election.signatures {
            let member = present(*node).ok_or("member.unknown")?;
            let mut key = member.keys.last().into_iter();
            let is_signed = key.any(|(_, head)| self.verifier.verify(head, &message, signature));
            require(is_signed, "statement.signature")?;
            weight += member.weight.get();
        }

        let total: u64 = self.present().map(|member| member.weight.get()).sum();
        require(weight * 2 > total, "host.weight")?;
        Ok(Event::HostChanged(Box::new(election.clone())))
    }

    fn judge_rotation(&self, signed: &Signed<KeyRotation>, at: Timestamp) -> Judged {
        let it = signed.content();
        let author = self.author(signed, (it.ledger, it.keys.node, it.rotated_at), at)?;
        require(author.is_present, "member.unknown")?;
        self.check_keys(&it.keys)?;
        self.check_claim(&it.keys)?;
        Ok(Some(Event::KeyRotated(Box::new(signed.clone()))))
    }

    fn judge_anchor(&self, signed: &Signed<RecordsAnchor>, at: Timestamp) -> Judged {
        let it = signed.content();
        let author = self.author(signed, (it.ledger, it.node, it.anchored_at), at)?;
        require(author.is_present, "member.unknown")?;
        let last = self
            .history
            .iter()
            .rev()
            .find_map(|past| match &past.event {
                Event::RecordsAnchored(past) => {
                    let past = past.content();
                    ((past.node, &past.log) == (it.node, &it.log)).then_some(past)
                }
                _ => None,
            });
        if last == Some(it) {
            return Ok(None);
        }
        require(last.is_none_or(|last| last.size < it.size), "records.size")?;
        Ok(Some(Event::RecordsAnchored(signed.clone())))
    }

    /// Returns whether this event fits in its author's daily statement budget on the day of `at` (CON-16).
    fn can_afford(&self, event: &Event, at: Timestamp) -> bool {
        let day = |at: Timestamp| at.as_micros() / 1_000_000 / Seconds::DAY.get();
        let key_replaced = event.actor().and_then(|node| self.key_replaced(node));
        let past = self.history.iter().skip(key_replaced.unwrap_or(0));
        let today = past
            .filter(|past| day(past.at) == day(at))
            .map(|past| &past.event);

        let (mut spent, mut freezes, mut revocations) = (0, 0, 0);
        for event in today
            .filter(|past| past.actor() == event.actor())
            .chain([event])
        {
            match event {
                Event::VoteCast(ballot) if self.is_first(ballot) => {}
                Event::ProposalCreated(it) => match it.content().action {
                    Action::EmergencyFreeze { .. } => freezes += 1,
                    Action::RevokeModel(_)
                    | Action::RevokeAgent(_)
                    | Action::RevokeDelegation(_) => {
                        revocations += 1;
                    }
                    _ => spent += 1,
                },
                _ => spent += 1,
            }
        }

        // The first freeze and the first revocation are free.
        event.actor().is_none()
            || spent + freezes.max(1) + revocations.max(1) <= DAILY_STATEMENTS + 2
    }

    /// Returns whether a ballot is, or would be, the first of its voter on its proposal. Ballots in evidence count too.
    fn is_first(&self, ballot: &Signed<Ballot>) -> bool {
        let about = |it: &Signed<Ballot>| (it.content().proposal, it.content().voter);
        let is_first = self.history.iter().find_map(|past| match &past.event {
            Event::VoteCast(past) if about(past) == about(ballot) => Some(past == ballot),
            Event::ByzantineDetected(found) => match &**found {
                Evidence::Ballots(past) if about(&past.first) == about(ballot) => Some(false),
                _ => None,
            },
            _ => None,
        });
        is_first.unwrap_or(true)
    }
}
