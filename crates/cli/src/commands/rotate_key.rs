//! `althing rotate-key`: replace a member's key while the old key is still available.

use clap::Args;

use super::signing::{SigningArgs, UnplannedStatement, sign};
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::CliOutput;
use crate::session::CliSession;
use althing::ledger::signing::{JournaledKey, claim};
use althing::rules::Command;
use althing::rules::action::Action;
use althing::{State, Timestamp};
use althing_hosting::internal::{EarlierAttempt, EnforcementPoints, Plans};
use althing_views::layout::escaped;
use althing_views::terminal;

/// Arguments of `rotate-key`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing key new clinic-2
  althing rotate-key clinic-2 --as clinic

You keep your id, weight and votes. The old key is never accepted again. If you have lost it, ask
another member to run `althing propose replace-key`."
))]
pub struct RotateKeyArgs {
    /// The new key, in the key directory.
    new: String,
    #[command(flatten)]
    signing: SigningArgs,
}

/// Runs `althing rotate-key`.
pub fn run(
    rotate: &RotateKeyArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let rotation = Rotation {
        new: session.signer(&rotate.new)?,
        signer: session.signer(&rotate.signing.key_name(session)?)?,
        args: rotate,
        session,
    };
    sign(&rotation, &rotate.signing, session, output)
}

struct Rotation<'a> {
    new: JournaledKey,
    signer: JournaledKey,
    args: &'a RotateKeyArgs,
    session: &'a CliSession,
}

impl UnplannedStatement for Rotation<'_> {
    fn earlier_attempt(&self) -> Result<Option<EarlierAttempt>, CliError> {
        let plans = Plans::of(self.session.node()?);
        Ok(plans.earlier_rotation(self.signer.key.public_key(), self.new.key.public_key())?)
    }

    fn describe_recorded(&self) -> String {
        format!(
            "Your key has already changed to {}.",
            escaped(&self.args.new)
        )
    }

    fn sign(&self, state: &State, now: Timestamp) -> Result<Command, CliError> {
        let session = self.session;
        let node = self.signer.member(state)?;
        let machine_key = session.keys().public(&self.args.new)?.machine_key;
        let keys = claim(&self.new.key, machine_key, node, state.ledger)?;

        let change = Action::ReplaceKey {
            keys: Box::new(keys.clone()),
        };
        let changes = terminal::changes(&state.preview(&change).changes);
        let command = Command::RotateKey(Box::new(self.signer.rotate(keys, state, now)?));
        self.args.signing.judge(&command, state, now)?;

        if has_other_installations(session) {
            session.warn(&format!(
                "this member has a server or another installation. Each needs the files machines/{}.* from this key \
                 directory before the key changes, because a replica that lacks them allows nothing",
                escaped(&self.args.new)
            ));
        }
        session.confirm(&format!("Your key changes:\n\n{changes}\n"))?;
        Ok(command)
    }
}

/// Whether the member signs on another machine too. Every server enrols, so servers are included. Returns true if the
/// machines can't be listed.
fn has_other_installations(session: &CliSession) -> bool {
    let listed = session
        .node()
        .and_then(|node| Ok(EnforcementPoints::of(node).other_machines()?));
    !listed.is_ok_and(|machines| machines.iter().all(|machine| !machine.signs))
}
