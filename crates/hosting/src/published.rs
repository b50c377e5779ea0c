//! Detects split views by comparing the heads that members publish at their domains.

use crate::error::CopyError;
use crate::replica::copy::LedgerCopy;
use crate::threads::Executor;
use crate::transport::http::HttpHost;
use althing::keys::MlDsaVerifier;
use althing::rules::record::HeadSigner;
use althing::{Checkpoint, State};

/// The maximum number of domains to query.
const MOST: usize = 32;

/// Compares a replica with the heads that other members publish at `https://DOMAIN/.well-known/althing`. Unreachable
/// members are skipped.
///
/// # Errors
/// [`CopyError::OtherHistory`] if the host has shown a member a different history, and [`CopyError::OtherMember`] if a
/// domain serves a head that its member has not signed.
pub fn compare_published(copy: &LedgerCopy, state: &State) -> Result<(), CopyError> {
    let members = state.head_signers().into_iter().filter_map(|member| {
        let domain = state.members.get(member.node)?.domain.as_ref()?;
        Some((member, domain.to_string()))
    });
    let asked: Vec<_> = members.take(MOST).collect();
    let heads = Executor::Threads.map(&asked, |(_, domain)| published(domain));
    for ((member, domain), head) in asked.into_iter().zip(heads) {
        let Some(head) = head else {
            continue;
        };
        check_member(&head, &member, domain)?;
        copy.compare(&head, state)?;
    }
    Ok(())
}

fn published(domain: &str) -> Option<Checkpoint> {
    let member = HttpHost::new(&format!("https://{domain}"), Vec::new()).ok()?;
    member.published().ok()
}

fn check_member(head: &Checkpoint, member: &HeadSigner, domain: String) -> Result<(), CopyError> {
    let signed = head.cosignature_of(member.node, &member.key);
    let is_signed =
        signed.is_some_and(|it| head.head().is_signed_by(&it, &member.key, &MlDsaVerifier));
    is_signed
        .then_some(())
        .ok_or_else(|| CopyError::OtherMember {
            domain,
            name: member.name.to_string(),
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use althing::rules::tree_head::{Cosignature, LedgerOrigin, TreeHead};
    use althing::testing::TestGroup;
    use althing::values::merkle::TreeRoot;

    #[test]
    fn a_published_checkpoint_needs_the_signature_of_the_domains_member() {
        let group = TestGroup::default();
        let head = TreeHead {
            origin: LedgerOrigin {
                ledger: group.state.ledger,
                term: 0,
            },
            tree: TreeRoot {
                size: 1,
                root: althing::Digest::ZERO,
            },
        };

        let members = group.state.head_signers();
        let mut shown = Checkpoint::unsigned(head).unwrap();
        let signature = group.signers[1].sign_message(&head.message(group.id(1), 5));
        let cosignature = Cosignature {
            signer: group.id(1),
            posix_seconds: 5,
            signature,
        };
        shown.sign(&cosignature, &members[1].key).unwrap();

        for (member, expected) in [(0, false), (1, true), (2, false)] {
            let found = check_member(&shown, &members[member], "clinic.example".to_owned());
            assert_eq!(found.is_ok(), expected, "{member}");
        }
    }
}
