//! What Althing's own crates share. None of it is supported, and any release may change it.
//!
//! An item gets here by a `pub use` below. Everything else that is not supported is `pub(crate)`.

#![allow(missing_docs, reason = "the modules only group their items")]

pub mod artifacts {
    pub use crate::artifacts::model_files::mismatch::{ApprovedFiles, Differences, Mismatch};
    pub use crate::artifacts::model_files::proposed::ProposedFiles;
}

pub mod authorization {
    pub use crate::authorization::checkpoints::{host_signature, verify_tree_head};
    pub use crate::authorization::contacts::Contacts;
    pub use crate::authorization::delegations::overtakes;
    pub use crate::authorization::exchanges::Exchanges;
    pub use crate::authorization::pending::PendingDenial;
    pub use crate::authorization::standing::reader::{Standings, kinds_of};
}

pub mod batches {
    pub use crate::chain::batches::BatchAssembler;
}

pub mod citations {
    pub use crate::plan::citations::{CREDENTIAL, Citation, TOO_LONG};
}

pub mod closing {
    pub use crate::storage::closing::{
        CLOSED_HINT, ClosingStatements, closed, has_batch, is_closed,
    };
}

pub mod cluster {
    pub use crate::ledger::cluster::timeouts;
    pub use crate::ledger::cluster::{
        Batch, ConsensusMessage, MAX_COMMANDS, MessageWatch, Objection, RunningNodes,
        changes_members, check_time, concerns_members, is_new, judge, proposer_index, select,
    };
}

pub mod codes {
    pub use crate::values::codes::*;
}

pub mod confirmation {
    pub use crate::receipts::confirmation::{
        COVERAGE, Confirmation, Confirmer, DecidedStop, GroupOutcome, MAX_INSTALLATIONS,
        MemberOutcome, Obstacle, Outcome, PointCount, TIME_TO_STOP, last_approval,
    };
}

pub mod crossing {
    pub use crate::plan::crossing::{needless_abstentions, undone_by};
}

pub mod display_text {
    pub use crate::values::display_text::{is_name, is_plain};
}

pub mod dormant {
    pub use crate::plan::dormant::{is_abandoned, is_dormant, is_lost, is_moot_stop};
}

pub mod encoding {
    pub use crate::values::encoding::{MAX_CERTIFICATE_BYTES, MAX_SECRET_BYTES, decode, read};
}

pub mod ended_grant {
    pub use crate::rules::ended_grant::EndedGrant;
}

pub mod files {
    pub use crate::storage::files::{
        code_or, create_dir, create_new, create_private_dirs, create_state_dirs, examine_dir,
        exists, len, list, open, open_append_or_create, open_lock, parent_of, read_if_there,
        remove, remove_if_there, rename, replace, replace_dated, replace_in_batch, resolve,
        sync_dir,
    };
}

pub mod filling {
    pub use crate::storage::filling::{FillError, MissingBatches};
}

pub mod format {
    pub use crate::values::time::format::{
        abbreviated, abbreviated_micros, as_argument, duration, elapsed, rounded_up, time_between,
    };
}

pub mod guards {
    pub use crate::plan::guards::{
        Hazard, NEW_USE, USE, UseKey, gives_way, has_own_server, is_defeated, is_leftover,
        is_misfiled, normalized, overtaken_revocations, same_again, vote_on_same_use,
    };
}

pub mod host_name {
    pub use crate::values::host_name::is_loopback;
}

pub mod keys {
    pub use crate::keys::journal::consensus::{ConsensusJournal, ConsensusSlot};
}

pub mod ledger {
    pub use crate::view::dating::{MAX_CLOCK_LEAD, MAX_SILENCE, time_after};
    pub use crate::view::history::replay_on_all_cores;
    pub use crate::view::loader::ViewLoader;
    pub use crate::view::pager::{Pager, REPLAY_WINDOW};
    pub use crate::view::progress::{OnProgress, Progress};
    pub use crate::view::snapshot::lost::reading_pages;
    pub use crate::view::writer::MAX_GROUP_BYTES;
}

pub mod length {
    pub use crate::values::time::length::{LONGEST, Length, after};
}

pub mod log_writer {
    pub use crate::storage::log_writer::{Drain, LogWriter, start};
}

pub mod joining {
    pub use crate::plan::joining::{freeze_to_sign, stop_to_join, stops_to_sign, unsigned_twins};
}

pub mod offers {
    pub use crate::plan::offers::{MAX_OFFERS, Offer, OpenStops, lasts_as_long};
    pub use crate::plan::open_stop::{OpenStop, StopPart};
}

pub mod outcome {
    pub use crate::plan::outcome::ProposalOutcome;
}

pub mod outgrown {
    pub use crate::plan::outgrown::{
        again, can_be_proposed_again, has_other_members, is_outgrown, lacks_voters, offered_key,
    };
}

pub mod plan {
    pub use crate::plan::future::Future;
    pub use crate::plan::intent::{StopMode, Wish};
    pub use crate::plan::on_call::is_allowed_on_call;
    pub use crate::plan::past::past_of;
    pub use crate::plan::planner::{PlanError, Planner, StopCounter, add_kept};
    pub use crate::plan::prospect::check_approval;
    pub use crate::plan::releases::only_retires;
    pub use crate::plan::reversal::{outlasting_grants, reversals};
    pub use crate::plan::wider::wider_votes;
    pub use crate::values::artifact_scope::TOKEN_NAME;
}

pub mod program {
    pub use crate::storage::program::{Finished, run};
}

pub mod proofs {
    pub use crate::view::proofs::{consistency, leaves, root_at};
}

pub mod quorum {
    pub use crate::authorization::quorum::{
        MIN_VALIDATORS, VALIDATOR_ROLE, attestor, attestors, has_validator_role, is_attested,
        is_quorum, quorum_time, select_validators, validators, vouched_at,
    };
}

pub mod receipts {
    #[cfg(feature = "schemars")]
    pub use crate::receipts::any::grant_receipt_schemas;
    pub use crate::receipts::history::changes_signers;
}

pub mod records {
    pub use crate::records::import::encoding::as_first_recorded;
    pub use crate::records::import::log_line::flat;
    pub use crate::records::import::older_log::{OlderLog, OlderLogError};
    pub use crate::records::import::preview::Survey;
    pub use crate::records::import::preview::draft::MappingDraft;
    pub use crate::records::import::preview::stored::RecordSurvey;
    pub use crate::records::import::repeats::Route;
    pub use crate::records::import::times::Offsets;
    pub use crate::records::log::coverage::{LogIdentity, LogRow};
    pub use crate::records::log::deletion::despite_pruning;
    pub use crate::records::log::export::export_chain;
    pub use crate::records::log::findings::{Finding, FoundCalls};
    pub use crate::records::log::proof::prove;
    pub use crate::records::log::retraction::Retracted;
    pub use crate::records::log::spool::{spooled_files, spooled_leases, spooled_requests};
    pub use crate::records::log::verifying::ReviewOptions;
    pub use crate::records::privacy::context::{person_in, without_persons};
    pub use crate::records::privacy::mentions::Mentions;
    pub use crate::records::privacy::persons::{FORGOTTEN, is_same_person};
    pub use crate::records::usage::assessment::lifetime::Overrun;
    pub use crate::records::usage::covering::CoveringGrant;
    pub use crate::records::usage::processes::VersionProcesses;
    pub use crate::records::usage::refusals::{DeniedAttempts, DeniedRequest, named_context};
    pub use crate::records::usage::uses::violations::{OpenViolations, ViolationsByGrant};
    pub use crate::records::usage::uses::{USED_DAYS, day_before};
    pub use crate::records::usage::versions::VersionUse;
}

pub mod renewal {
    pub use crate::plan::renewal::{
        Renewal, RenewalError, added_term, delegations, ends_at, hides_file_names, is_half_over,
        last_renewal, longest_parent, overtaking_grant, own_term, standing_renewal, successors,
        term,
    };
}

pub mod repair {
    pub use crate::ledger::repair::{RepairError, RepairPlan, repair};
}

pub mod request {
    pub use crate::plan::request::{
        GrantRequest, RequestError, RequestedAction, Requester, Resolution,
    };
}

pub mod restoration {
    pub use crate::plan::restoration::{
        awaits_parent, is_yet_to_undo, restored_as, stopped_grants,
    };
}

pub mod shared_volume {
    pub use crate::storage::shared_volume::{reclaim, reclaim_files_in};
}

pub mod side_files {
    pub use crate::storage::side_files::{
        ATTENDANT, CANDIDACY, CHECKPOINT, CLUSTER, CONFIRMATIONS, CONFIRMING, CONFIRMING_LOCK,
        CONTACTS, DENIED_STARTS, DISCARDED, DRAFTS, DROPPED, ELECTION, EVIDENCE, FOUNDERS,
        HANDOVER, HOST, HOST_CLOCK, HOST_TOKEN, HOSTING_LOCK, INVITATIONS, KEPT_CHECKPOINTS,
        LAST_SHARED, LEASES, MAIL, MIGRATION, NODE_KEYS, NODE_SOCKET, OFFERED, OLD_HISTORY, OUTBOX,
        OUTBOX_TERM, PASSKEYS, PEERS, PEERS_LOCK, PENDING_STOPS, PYTHON_YES, RECORD_LOG,
        REPLICA_LOCK, REPLICAS, RESTORE, RESTORED, RESTORED_FROM, SERVER_LOCK, SETTLED,
        SIGNING_LOG, STAGING_LOCK, SUBSCRIBERS, SUCCESSION, SideFile, TOKEN_BINDINGS, TOKENS,
        USE_LISTS, WEBHOOK, WEBHOOK_SECRET, damaged, read, write,
    };
}

pub mod stale {
    pub use crate::plan::stale::{
        AFTER_RELEASE, freeze_during, grants_since, has_grant_since, is_dated_ahead,
        is_for_one_grant, is_left_by_lift, is_lifted, is_overtaken, is_stale, lift_since,
        lifted_at, opposing_vote, overlap, stop_target,
    };
}

pub mod stalls {
    pub use crate::storage::stalls::{LIMIT, Receiving, TimedWrite, is_stalled};
}

pub mod stop {
    pub use crate::receipts::stop::{FORMAT, StopReceipt, StopReceiptError, VerifiedStop};
}

pub mod storage {
    pub use crate::storage::diagnosis::{SegmentDiagnosis, SegmentStart, diagnose};
    pub use crate::storage::open::check_exists;
    pub use crate::storage::ownership::forbid_writes;
    pub use crate::storage::reader::LedgerReader;
}

pub mod typed {
    pub use crate::values::time::typed::{DateColumn, month_number};
}

pub mod values {
    pub use crate::values::merkle::proof::{ConsistencyProver, InclusionProver};
    pub use crate::values::merkle::whole::WholeTree;
}
