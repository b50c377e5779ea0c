//! A Byzantine proposer. Three nodes run the program, and this test runs the fourth node's engine and proposes invalid
//! values.

use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;

use althing::keys::MlDsaVerifier;
use althing::ledger::LedgerView;
use althing::ledger::clock::system_time;
use althing::testing::actions;
use althing::values::time::Seconds;
use althing::{Command, Head};
use althing_cluster::client::ClusterClient;
use althing_cluster::config::ClusterConfig;
use althing_cluster::engine::{
    self, AlthingContext, ConsensusProposal, Height, SignedValue, ValidatorAddress, ValidatorSet,
    ValuePart,
};
use althing_cluster::run::signer;
use althing_cluster::value::{ClusterValue, CommandBatch, MAX_VALUE_BYTES, id_of};
use arc_malachitebft_app_channel::app::engine::host::{HeightParams, Next, SyncedValueOutcome};
use arc_malachitebft_app_channel::app::streaming::{StreamContent, StreamId, StreamMessage};
use arc_malachitebft_app_channel::app::types::core::{LinearTimeouts, Round, Validity};
use arc_malachitebft_app_channel::app::types::{LocallyProposedValue, ProposedValue};
use arc_malachitebft_app_channel::{AppMsg, NetworkMsg};
use tokio::sync::watch;

use super::harness::TestCluster;
use crate::support::waiting::wait_for;

/// The invalid values, each with the error code for which honest nodes vote against it.
const LIES: [(&str, Lie); 4] = [
    ("cluster.place", Lie::StaleHead),
    ("statement.signature", Lie::Forged),
    ("cluster.clock", Lie::FarAhead),
    ("cluster.value-size", Lie::Oversized),
];

#[derive(Debug, Clone, Copy, PartialEq)]
enum Lie {
    StaleHead,
    Forged,
    FarAhead,
    Oversized,
}

#[test]
fn a_lying_proposer_is_voted_down_and_the_cluster_lives_on() {
    let mut cluster = TestCluster::of(4);
    cluster.start_all(3);
    // A proposal with the signature of another proposal.
    let [honest, other] = ["honest", "forged"].map(|subject| {
        let (command, _) = cluster.sign_proposal(1, actions::authorize(subject));
        let Command::Propose(signed) = command else {
            unreachable!();
        };
        signed
    });
    let forged = Command::Propose(other.statement.with_signature(honest.signature));

    let (stop, stopped) = watch::channel(false);
    let (tell, told) = mpsc::channel();
    let (dir, honest) = (cluster.node(4), cluster.node(1));
    let liar = thread::spawn(move || {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        runtime.block_on(lie(&dir, honest, &forged, &tell, stopped));
        runtime.shutdown_background();
    });

    // A value that arrives late gets nil votes without being validated, so keep going until each has been refused.
    let unanswered = |cluster: &TestCluster| {
        let logs: String = (1..=3).map(|node| cluster.log(node)).collect();
        LIES.iter().find(|(code, _)| !logs.contains(code)).copied()
    };
    for round in 0..45 {
        if unanswered(&cluster).is_none() {
            break;
        }
        cluster.propose(round % 3 + 1, actions::authorize(&format!("m{round}")));
    }
    let told: Vec<Lie> = told.try_iter().collect();
    assert_eq!(
        unanswered(&cluster),
        None,
        "no node said so; told: {told:?}"
    );

    stop.send_replace(true);
    liar.join().unwrap();
    cluster.grant("after", &[1, 2, 3]);
    cluster.wait_until_equal(&[1, 2, 3], 1);
    cluster.stop_all();
    assert!(cluster.check(&[1, 2, 3]).is_empty());
    let ledger = super::harness::ledger_bytes(&cluster.node(1));
    assert!(!String::from_utf8(ledger).unwrap().contains("forged"));
}

/// Builds the text of an invalid value for a height, based on an honest node's ledger.
fn text_of(lie: Lie, honest: &Path, height: Height, forged: &Command) -> String {
    wait_for("the height before", || {
        let status = ClusterClient::connect(honest, None).ok()?.status().ok()?;
        (status.height + 1 >= height.0).then_some(())
    });
    let view = LedgerView::open(honest, &MlDsaVerifier).unwrap();

    let (mut head, mut time, mut commands) = (view.head, system_time(), Vec::new());
    match lie {
        Lie::StaleHead => {
            head = Head {
                seq: head.seq - 1,
                ..head
            }
        }
        Lie::Forged => commands.push(forged.clone()),
        Lie::FarAhead => time = time.saturating_add(Seconds::FIVE_MINUTES),
        Lie::Oversized => return " ".repeat(MAX_VALUE_BYTES + 1),
    }

    let value = ClusterValue::new(CommandBatch {
        commands,
        head: head.hash,
        height: height.0,
        ledger: view.state.ledger,
        seq: head.seq,
        time,
    });
    value.unwrap().text.get().to_owned()
}

/// Declares a proposed value valid without checking it.
fn agreed(proposal: &ConsensusProposal) -> ProposedValue<AlthingContext> {
    ProposedValue {
        height: proposal.height,
        round: proposal.round,
        valid_round: proposal.pol_round,
        proposer: proposal.proposer,
        value: proposal.value,
        validity: Validity::Valid,
    }
}

/// Runs a node that accepts every value, and proposes an invalid one whenever it is the proposer.
async fn lie(
    dir: &Path,
    honest: PathBuf,
    forged: &Command,
    tell: &mpsc::Sender<Lie>,
    mut stopped: watch::Receiver<bool>,
) {
    let config = ClusterConfig::read(dir).unwrap();
    let state = LedgerView::open(&honest, &MlDsaVerifier).unwrap().state;
    let signer = signer(dir, &config, &state).unwrap();
    let engine = engine::start(dir, &config, state.ledger, Some(signer.clone()));
    let (mut channels, _engine, _) = engine.await.unwrap();
    let params = || HeightParams::new(ValidatorSet::of(&state), LinearTimeouts::default(), None);
    let mut lies = LIES.iter().cycle();

    loop {
        let message = tokio::select! {
            _ = stopped.wait_for(|stopped| *stopped) => return,
            message = channels.consensus.recv() => message.unwrap(),
        };
        match message {
            AppMsg::ConsensusReady { reply } => drop(reply.send((Height(1), params()))),
            AppMsg::Finalized {
                certificate, reply, ..
            } => {
                let next = Height(certificate.height.0 + 1);
                let _ = reply.send(Next::Start(next, params()));
            }
            AppMsg::GetValue {
                height,
                round,
                reply,
                ..
            } => {
                let (_, lie) = lies.next().unwrap();
                let text = text_of(*lie, &honest, height, forged);
                let proposal = ConsensusProposal {
                    height,
                    round,
                    value: id_of(&text),
                    pol_round: Round::Nil,
                    proposer: ValidatorAddress(config.node),
                };
                let value = LocallyProposedValue::new(height, round, proposal.value);
                if let Ok(proposal) = signer.with(|signer| signer.proposal(proposal)) {
                    let _ = reply.send(value);
                    let stream = StreamId::new(format!("{height} {round}").into_bytes().into());
                    let part = ValuePart::Value(SignedValue { proposal, text });
                    let message = StreamMessage::new(stream, 0, StreamContent::Data(part));
                    let message = NetworkMsg::PublishProposalPart(message);
                    channels.network.send(message).await.unwrap();
                    let _ = tell.send(*lie);
                }
            }
            AppMsg::ReceivedProposalPart { part, reply, .. } => {
                let value = match part.content {
                    StreamContent::Data(ValuePart::Value(value)) => Some(agreed(&value.proposal)),
                    _ => None,
                };
                let _ = reply.send(value);
            }
            AppMsg::ProcessSyncedValue {
                height,
                round,
                proposer,
                value_bytes,
                reply,
            } => {
                let value = agreed(&ConsensusProposal {
                    height,
                    round,
                    value: id_of(std::str::from_utf8(&value_bytes).unwrap()),
                    pol_round: Round::Nil,
                    proposer,
                });
                let _ = reply.send(SyncedValueOutcome::Verdict(value));
            }
            AppMsg::Decided { reply, .. } => drop(reply.send(())),
            AppMsg::StartedRound { reply_value, .. } => drop(reply_value.send(Vec::new())),
            AppMsg::GetHistoryMinHeight { reply } => drop(reply.send(Height(1))),
            AppMsg::GetDecidedValues { reply, .. } => drop(reply.send(Vec::new())),
            AppMsg::ExtendVote { reply, .. } => drop(reply.send(None)),
            AppMsg::VerifyVoteExtensions { reply, .. } => drop(reply.send(Vec::new())),
            AppMsg::RestreamProposal { .. } => {}
        }
    }
}
