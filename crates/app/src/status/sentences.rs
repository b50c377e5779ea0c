//! The words for each alert.

use super::{Alert, OverdueStop, certificate_warning};
use crate::mail::MailFailure;
use crate::webhook::StuckWebhook;
use althing::authorization::{Block, Health, Role};
use althing::internal::confirmation::Outcome;
use althing::internal::records::Finding;
use althing::rules::action::FreezeTarget;
use althing::rules::statements::id_of;
use althing::{Command, NodeId, State};
use althing_hosting::SentStatement;
use althing_hosting::internal::{ConfirmedStop, HostAbsence, OtherMachine, WaitingWrapper};
use althing_views::layout::{argument, shell_word, time};
use althing_views::model::notices::Notice;
use althing_views::text::plural;
use althing_views::uses::plural_uses;
use althing_views::wording::advice::Advice;
use althing_views::wording::headline::Headline;
use althing_views::wording::names::Names;
use althing_views::wording::versions::revoked_grant;
use althing_views::wording::{answers, findings, mail_subjects, members, open_stop, owners, words};

/// The most characters of members' names in the subject line of a mail.
const PLACE_CHARS: usize = 24;

impl Alert<'_> {
    /// A few words for the subject line of a mail, if the alert has them.
    pub fn headline(self, names: &Names<'_>) -> Option<Headline> {
        match self {
            Self::Outage(work) => Some(work.outage_subject(names)),
            Self::WorkEnding(work) => Some(work.ending_subject(names)),
            Self::Unconfirmed(overdue) => {
                let members = overdue.members.iter().map(|it| names.person(*it));
                Some(may_still_run(&overdue.stop, members, names))
            }
            Self::StillRunning(stop) => {
                let members = stop.members.with(Outcome::StillRunning);
                let members = members.map(|it| names.person_named(&it.member));
                Some(may_still_run(stop, members, names))
            }
            Self::RecordGap(Finding::Damaged) => Some("a record is damaged".to_owned().into()),
            Self::RecordGap(Finding::KeysMissing) => {
                Some("recording has stopped".to_owned().into())
            }
            Self::RefusedToken(token) => {
                Some(format!("the clients of the token {} are refused", token.name).into())
            }
            _ => None,
        }
    }

    /// What a page tells members about an alert that only an operator can act on, in a terminal.
    pub fn summary(self, names: &Names<'_>) -> Option<String> {
        let summary = match self {
            Self::Unconfirmed(overdue) => return Some(unconfirmed(overdue, names)),
            Self::DroppedDecision(dropped) => {
                return Some(format!(
                    "{} was {}, but the history has lost that decision. It still applies here, so decide it again.",
                    names.target(&dropped.target),
                    dropped.reason
                ));
            }
            Self::UnrecordedFork(host, _) => {
                return Some(format!(
                    "{} signed two histories as the host, and the evidence is not recorded.",
                    names.person(host)
                ));
            }
            Self::WaitingWrapper(wrapper) => {
                return Some(format!(
                    "A program is waiting to start {}, but is not allowed to.",
                    names.system(wrapper.subject.as_str())
                ));
            }
            Self::RevokedWork(work) => return Some(work.revocation_for_members(names)),
            Self::LostLease(_) => "A process has gone silent, and may still be running.",
            Self::SilentMachine => {
                "Another machine has not reported on a stop, and may still run that system."
            }
            Self::ServerDown(_) | Self::AbandonedDatabase(_) => {
                "Some machines may not hear of new decisions."
            }
            Self::Retired => "This machine was retired, so it starts no system.",
            Self::OriginalNotRetired(_) | Self::DatabaseNotRetired(_) | Self::Reinstalled(_) => {
                "This server can't confirm a stop until an earlier installation is retired."
            }
            Self::TooManyLeases => {
                "This server can't keep track of new work, so it confirms no stop."
            }
            Self::RefusedToken(_) | Self::Tokenless(_) | Self::UnreadableTokens(_) => {
                "Some programs have lost their access to this server."
            }
            Self::ExpiringToken(_) => {
                "Some programs are about to lose their access to this server."
            }
            Self::WebhookFailing(_) => "Posts to the webhook are failing.",
            Self::AwaitsReplicas => {
                "A vote has ended, and other servers may still hold ballots for it."
            }
            Self::AwaitsTime => {
                "No stop can be recorded until an operator confirms this server's time."
            }
            Self::RecordGap(Finding::Damaged | Finding::KeysMissing | Finding::Missing { .. }) => {
                "The records of use are damaged."
            }
            Self::RecordGap(Finding::NotAnchored { .. }) => {
                "Some records of use could be changed without a trace."
            }
            Self::RecordGap(_) => "Some calls are missing from the records of use.",
            _ => return None,
        };
        Some(summary.to_owned())
    }

    /// The commands that follow the alert's [statement](Self::statement).
    pub fn advice(self, state: &State, reader: Option<NodeId>) -> Vec<Advice> {
        match self {
            Self::Outage(work) => work
                .remedy(state)
                .into_iter()
                .chain([work.dismissal(state)])
                .chain(work.sharing_advice())
                .collect(),
            Self::RevokedWork(work) => vec![work.dismissal(state)],
            Self::Notice(Notice {
                stop: Some(stop), ..
            }) => open_stop::advice_for(state, stop, reader),
            Self::OutageElsewhere(work) | Self::WorkEnding(work) => {
                let advice = work.remedy(state).into_iter();
                advice.chain(work.sharing_advice()).collect()
            }
            Self::Blocked(Block {
                subject: Some(subject),
                ..
            }) => {
                let command = format!("althing unblock {}", argument(state, subject));
                vec![Advice::new("To lift the block", command)]
            }
            _ => Vec::new(),
        }
    }

    /// The [statement](Self::statement), followed by the reason that somebody gave and the advice.
    pub fn sentence(self, state: &State, names: &Names<'_>, reader: Option<NodeId>) -> String {
        let mut sentences = vec![self.statement(state, names, reader)];
        match self {
            Self::Blocked(block) if !block.reason.is_empty() => {
                sentences.push(block.reason.clone())
            }
            Self::PendingStop(stop) => sentences.extend(stop.reason(names)),
            _ => {}
        }
        sentences.extend(self.advice(state, reader).iter().map(Advice::sentence));
        sentences.join(" ")
    }

    pub fn statement(self, state: &State, names: &Names<'_>, reader: Option<NodeId>) -> String {
        match self {
            Self::Outage(work) => work.outage(names),
            Self::OutageElsewhere(work) => work.outage_elsewhere(names),
            Self::RevokedWork(work) => work.revocation(names),
            Self::WorkEnding(work) => work.ending(names),
            Self::RefusedToken(token) => token.refusal(),
            Self::Tokenless(at) => format!(
                "A program on this machine, such as a proxy or a wrapper, has no token, so its checks are refused; last \
                 at {}. Give it one from `althing token create NAME --scope record`.",
                time(at)
            ),
            Self::UnreadableTokens(problem) => {
                format!("The tokens can't be read, so requests that need one fail: {problem}.")
            }
            Self::ExpiringCertificate(end) => certificate_warning(end),
            Self::Unhealthy(health, absence) => unhealthy(health, absence),
            Self::Blocked(block) => blocked(block, names),
            Self::LostLease(_) => "A process has gone silent, and may still be running. \
                `althing leases` names it."
                .to_owned(),
            Self::TooManyLeases => "This installation has too many leases, so it refuses new ones and confirms no stop. \
                `althing leases` lists the open ones. Ended ones are removed once the host replies."
                .to_owned(),
            Self::SilentMachine => "Another machine of this member has not reported on a stop, \
                and may still run its subject. `althing leases` names it."
                .to_owned(),
            Self::StillRunning(stop) => format!(
                "{} was {} on {}: {}.",
                stopped(stop, names),
                stop.cause,
                time(stop.decided_at),
                members::confirmations(names, &stop.members)
            ),
            Self::Unconfirmed(overdue) => unconfirmed(overdue, names) + " There, `althing leases` lists what runs.",
            Self::ServerDown(url) if is_hosts_address(url, state) => format!(
                "The replicas expect this host at {url}, but no server runs here, so they get no new decisions. \
                 Start its service, or run `althing serve` with its usual options."
            ),
            Self::ServerDown(url) => format!(
                "The group expects this installation at {url}, but no server runs here, so a stop may not arrive. \
                 Start its service, or run `althing serve --url {}` with its other options. If it is no longer \
                 needed, run `althing host withdraw-address`.",
                shell_word(url)
            ),
            Self::SecondServer => "A second server answers at this host's address. The two share the \
                database, but no logins, tokens or blocks. Keep one server active, and stop the other."
                .to_owned(),
            Self::AbandonedDatabase(database) => {
                let cure = match &database.statement {
                    Some(statement) => format!("Close it as the table's owner: `{statement}`"),
                    None => "Make it refuse its readers.".to_owned(),
                };
                format!(
                    "{} has had no entry since {} became the host, so machines that read it allow what the group \
                     revokes. {cure}",
                    database.name,
                    names.person(state.host.node)
                )
            }
            Self::Retired => "This machine was retired, so it starts no model, and the group confirms stops \
                without counting what still runs here. Copy the member's current machine key into `machines` in the \
                key directory, and check ALTHING_KEYS."
                .to_owned(),
            Self::OriginalNotRetired(id) => format!(
                "The installation that the backup came from has not been retired, so this member can't confirm a \
                 stop without it. Once it is gone, with everything that it ran: althing leases --clear {id:.8}",
                id = id.to_string()
            ),
            Self::DatabaseNotRetired(id) => format!(
                "This member can't confirm a stop until the machines on its former database are retired. Once the \
                 database is closed, and their models have ended or follow the host: althing leases --clear {id:.8}",
                id = id.to_string()
            ),
            Self::Reinstalled(predecessors) => reinstalled(predecessors),
            Self::WaitingWrapper(wrapper) => waiting_wrapper(wrapper, names),
            Self::WebhookFailing(webhook) => webhook_failing(webhook),
            Self::Notice(notice) => format!("{}.", notice.headline.trim_end_matches('.')),
            Self::Conflict(found) => found.sentence.clone(),
            Self::Unauthorized(found) => found.sentence.clone(),
            Self::Unjudged(found) => format!(
                "{} of {} could not be judged.",
                plural_uses(found.kind, found.calls),
                names.identifier(&found.name)
            ),
            Self::ExpiringToken(token) => token.warning(),
            Self::DroppedDecision(dropped) => format!(
                "{} was {}, but the ledger has lost that decision in a failover or a restore. It still applies \
                 here: have the group decide it again, or run `althing unblock --dropped {}`.",
                names.identifier(&dropped.target.to_string()),
                dropped.reason,
                dropped.proposal.short()
            ),
            Self::PendingStop(stop) => format!("{} {}", stop.heading(names), stop.outlook(names)),
            Self::MailNotSent(latest, count) => mail_not_sent(latest, count),
            Self::KeptEvidence(kept) => {
                format!("This evidence is not in the ledger yet: {kept}. It enters as soon as the rules allow.")
            }
            Self::AwaitsReplicas => "A vote has ended, and replicas may hold ballots for it. \
                `althing serve` collects them; `althing host confirm-time` ends the wait."
                .to_owned(),
            Self::AwaitsTime => "No stop can enter the ledger until the time is confirmed, because the host's clock \
                may have jumped since the last entry. If the clock is right, run `althing host confirm-time`."
                .to_owned(),
            Self::UnrecordedFork(host, proof) => format!(
                "{} signed two histories as the host, and the evidence is not in the ledger. Restoring a backup can \
                 cause that too. To record it, run `althing submit {}`. To drop it, delete that file.",
                names.person(host),
                shell_word(&proof.to_string_lossy())
            ),
            Self::Missing(sent) => format!(
                "The host's ledger does not show {}.",
                statement(sent, state, names, reader)
            ),
            Self::DroppedStatement(dropped) => format!("A statement was dropped: {dropped}."),
            Self::NotSwitchedOff(stop) => owners::unenforced(names, stop),
            Self::RecordGap(finding) | Self::AroundStop(finding) => {
                findings::sentence(finding, &|name| names.identifier(name))
            }
            Self::RefusedBatches(refused) => format!(
                "The server refused {} {} of spans in the last 30 days, so calls may be missing from the records. \
                 The last error was {}, on {}.",
                refused.count,
                if refused.count == 1 {
                    "batch"
                } else {
                    "batches"
                },
                refused.last_code,
                time(refused.last_at)
            ),
            Self::Kept(sent, role) => {
                let condition = match role {
                    Role::ClusterNode => "the cluster has its quorum",
                    _ => "the host is reachable",
                };
                format!(
                    "This installation keeps {}, and sends it when {condition}.",
                    statement(sent, state, names, reader)
                )
            }
        }
    }
}

fn is_hosts_address(url: &str, state: &State) -> bool {
    (state.host.url.as_ref()).is_some_and(|address| address.as_str() == url)
}

/// What a stop was about. After the revocation of one grant, the system may run under its others.
fn stopped(stop: &ConfirmedStop, names: &Names<'_>) -> String {
    let name = names.target(&stop.subject);
    let vote = names.state().proposals.get(stop.proposal);
    match vote.and_then(|vote| revoked_grant(names.state(), &vote.content.action)) {
        Some(_) => format!("One approval of {name}"),
        None => name,
    }
}

fn may_still_run(
    stop: &ConfirmedStop,
    members: impl Iterator<Item = String>,
    names: &Names<'_>,
) -> Headline {
    let vote = names.state().proposals.get(stop.proposal);
    let version = vote.and_then(|vote| mail_subjects::version(names, &vote.content.action));
    let members = Vec::from_iter(members);
    // Long names would leave no room for the system.
    let place = match words::listed(members.iter().cloned()) {
        Some(all) if all.chars().count() <= PLACE_CHARS => all,
        _ => plural(members.len(), "member"),
    };
    let name = match &stop.subject {
        FreezeTarget::Everything => "a system".to_owned(),
        target => names.target(target),
    };
    Headline::from(name)
        .with_version(version)
        .ending_with(&format!("may still be running at {place}"))
}

fn unconfirmed(overdue: &OverdueStop, names: &Names<'_>) -> String {
    let OverdueStop { stop, members } = overdue;
    let members = members.iter().map(|member| names.person(*member));
    format!(
        "{} was {} on {}, but may still be running at {}. Ask them to check that their server is up.",
        stopped(stop, names),
        stop.cause,
        time(stop.decided_at),
        words::joined(members, "and").unwrap_or_default()
    )
}

fn reinstalled(predecessors: &[OtherMachine]) -> String {
    let ids = Vec::from_iter(
        predecessors
            .iter()
            .map(|machine| format!("{:.8}", machine.id.to_string())),
    );
    let advice = match ids.as_slice() {
        [id] => format!(
            "If it is gone, with everything that it ran, retire it before then: `althing leases --clear {id}`"
        ),
        _ => format!(
            "Only one of {} is the old server. To rule the others out, run `althing leases` on each of this member's \
             other machines, which shows its own id. Then retire the one that is left: `althing leases --clear ID`",
            words::joined(ids.iter().cloned(), "and").unwrap_or_default()
        ),
    };
    format!(
        "An earlier installation announced this server's address, and the next stop can't be confirmed without it. \
         {advice}."
    )
}

fn waiting_wrapper(wrapper: &WaitingWrapper, names: &Names<'_>) -> String {
    format!(
        "The wrapper of {} on {} has been waiting since {}, because {}.",
        names.identifier(wrapper.subject.as_str()),
        wrapper.machine,
        time(wrapper.since),
        cause_of_wait(wrapper)
    )
}

/// Why a wrapper waits, as a clause that can follow "because". It is not escaped.
#[must_use]
pub fn cause_of_wait(wrapper: &WaitingWrapper) -> String {
    if let (Some(ended), None) = (&wrapper.ended_grant, wrapper.approved_files) {
        return format!(
            "its grant {} {}",
            ended.grant.short(),
            answers::how_it_ended(ended)
        );
    }
    let Some(keys) = words::joined(wrapper.outside.iter().cloned(), "and") else {
        return format!(
            "its last attempt ended with `{}`; its log says more",
            wrapper.cause
        );
    };
    match (wrapper.files, wrapper.approved_files) {
        (Some(files), _) if !wrapper.outside.contains("artifact") => format!(
            "no grant allows its files, {}, with its {keys}",
            files.short()
        ),
        (Some(files), Some(approved)) => format!(
            "its files are {} and the group now allows {}",
            files.short(),
            approved.short()
        ),
        (Some(files), None) => format!("its files are {}, which no grant covers", files.short()),
        (None, _) => format!("no grant covers its {keys}"),
    }
}

fn webhook_failing(webhook: &StuckWebhook) -> String {
    let failure = &webhook.failure;
    let waiting = match webhook.waiting_entries {
        0 => "A notice is waiting".to_owned(),
        1 => "1 entry is waiting".to_owned(),
        count => format!("{count} entries are waiting"),
    };
    let outlook = if failure.is_retried {
        "the server keeps trying while it runs"
    } else {
        "the server tries again only after a restart"
    };
    format!(
        "Posts to the webhook have failed since {}: {}. {waiting}, and {outlook}. To post to another address, restart it with \
         that in ALTHING_WEBHOOK_URL or --webhook.",
        time(failure.since),
        failure.error.trim_end_matches('.')
    )
}

fn mail_not_sent(latest: &MailFailure, count: usize) -> String {
    let in_all = match count {
        1 => String::new(),
        _ => format!(" Mail is waiting for {count} addresses in all."),
    };
    format!(
        "Mail to {} has failed since {}: {}.{in_all} The server keeps trying while it runs.",
        latest.address,
        time(latest.since),
        latest.error.trim_end_matches('.')
    )
}

fn unhealthy(health: &Health, absence: Option<&HostAbsence>) -> String {
    let warning = health.warning().unwrap_or_default();
    match (absence, health.problem()) {
        (Some(absence), _) => format!("{warning} {}", advice_on(absence)),
        (None, Some(problem)) => format!("{warning} What to do: {}.", problem.hint()),
        (None, None) => warning,
    }
}

pub fn advice_on(absence: &HostAbsence) -> String {
    match absence {
        HostAbsence::Replaced(url) => format!(
            "Your member is the host now. To follow its server: althing join {}",
            shell_word(url)
        ),
        HostAbsence::Restored => "The restored server continues once the others have reported. \
            Its own status names those that are missing."
            .to_owned(),
    }
}

fn blocked(block: &Block, names: &Names<'_>) -> String {
    let mut text = match &block.subject {
        Some(subject) => names.identifier(subject.as_str()),
        None => format!("The subject with the SHA-256 {}", block.digest),
    };
    text += " is blocked here";
    if let Some(since) = block.since {
        text += &format!(", by {} since {}", block.by, time(since));
    }
    text + "."
}

/// Describes a sent statement. It names the voter, because several members can vote through one server.
pub(super) fn statement(
    sent: &SentStatement,
    state: &State,
    names: &Names<'_>,
    reader: Option<NodeId>,
) -> String {
    let what = match &sent.command {
        Command::Vote(signed) => {
            let ballot = signed.content();
            let whose = if reader == Some(ballot.voter) {
                "your".to_owned()
            } else {
                format!("{}'s", names.person(ballot.voter))
            };
            format!(
                "{whose} vote on {}: {}",
                id_of(&ballot.proposal).short(),
                ballot.decision
            )
        }
        Command::Propose(signed) => {
            let proposal = signed.content();
            let effect = words::drafted(state, names, &proposal.action, &proposal.parameters);
            format!("the proposal “{effect}”")
        }
        _ => "a statement of yours".to_owned(),
    };
    format!("{what} (signed on {})", time(sent.sent_at))
}
