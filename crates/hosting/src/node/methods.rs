//! The methods of [`Node`] that nearly every program calls. Rustdoc lists methods in the order of their modules, so this
//! one comes before `driver` and `node`.

use std::path::Path;
use std::sync::Arc;

use crate::node::{Node, NodeBuilder, NodeError};
use althing::authorization::{Answer, Authorizer, Question, Unavailable};
use althing::internal::ledger::reading_pages;
use althing::ledger::past::{AsOf, NoSuchPoint};
use althing::ledger::{Cancellation, Moment};
use althing::{Context, Head, SubjectName, Subscription};

impl Node {
    /// Prepares to open the ledger directory `dir`.
    pub fn builder(dir: impl AsRef<Path>) -> NodeBuilder {
        NodeBuilder::new(dir.as_ref())
    }

    /// Decides whether a model or agent may act now. An agent may also act by delegation.
    ///
    /// After seven days out of touch with the group, it first tries to sync, at most once a minute. That takes a few
    /// seconds if the host hangs.
    ///
    /// # Errors
    /// If the answer is unavailable, or the name is both a model's and an agent's. Treat that as a denial.
    pub fn authorize(&self, name: &SubjectName, context: &Context) -> Result<Answer, NodeError> {
        let mut authorizer = self.authorizer_in_touch()?;
        // Another process may have appended the entries that this answer depends on, so pin them before answering.
        if self.has_head_to_pin() && !self.run_unless_stalled(Self::pin_if_new) {
            authorizer = self.authorizer()?;
        }

        let actor = reading_pages(|| name.actor(authorizer.state()));
        let (kind, subject) = actor.map_err(|lost| Unavailable::from(Arc::new(lost)))??;
        Ok(authorizer.authorize(Question::new(kind, &subject, context).with_delegations())?)
    }

    /// The ledger and this installation's health as of now, for questions about one kind of grant, and for several
    /// consistent answers. Blocks and pending stops deny even while the ledger can't be read. This contacts nobody, so
    /// call [`follow`](Self::follow) or [`sync`](Self::sync) first.
    ///
    /// # Errors
    /// [`Unavailable`] if the ledger directory can't be listed.
    pub fn authorizer(&self) -> Result<Authorizer, Unavailable> {
        if let Some(authorizer) = self.ledger().try_authorizer() {
            return Ok(authorizer);
        }
        // Reading new entries syncs them. If it fails, the next read says why.
        self.run_unless_stalled(|node| drop(node.ledger().view()));
        self.ledger().authorizer_or_last()
    }

    /// The group now, with `AsOf::default()`, or at a point in its history.
    ///
    /// # Errors
    /// If the ledger can't be read, or has no such point.
    pub fn state_at(&self, asked: AsOf) -> Result<Moment, NodeError> {
        if asked.known.is_none() && asked.judged.is_none() {
            self.authorizer_in_touch()?;
        }
        let moment = self.ledger().moment(asked, &Cancellation::default())?;
        Ok(moment.ok_or(NoSuchPoint)?)
    }

    /// The entries after `after`, and then each new one. The cursor includes the hash, so the stream ends with
    /// `ledger.other-history` if a failover has replaced that entry, and never skips one. A replica that has yet to
    /// receive the entry waits for it.
    ///
    /// On a host without a server, a stream that has caught up records the deadlines that have passed, so that it agrees
    /// with [`authorize`](Self::authorize). The guards of [`submit`](Self::submit) apply to that. It trusts this
    /// node's clock, so make a projection's stream [`read_only`](Subscription::read_only).
    #[must_use]
    pub fn events(&self, after: Head) -> Subscription {
        self.subscribe(after)
    }
}
