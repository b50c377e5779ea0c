//! Formatting the group as of a [`Moment`].

use crate::SettledState;
use crate::answer::AnswerView;
use althing::authorization::{Authorizer, Question, Unavailable};
use althing::ledger::Moment;

/// The views of a [`Moment`].
pub trait MomentViews {
    /// The state that other views are built from. Grants that this installation denies are shown as denied.
    fn settled(&self) -> SettledState<'_>;

    /// Answers an authorization question.
    ///
    /// # Errors
    /// [`Unavailable`] if the installation can't determine the answer.
    fn authorize(&self, question: Question<'_>) -> Result<AnswerView, Unavailable>;
}

impl MomentViews for Moment {
    fn settled(&self) -> SettledState<'_> {
        let state = SettledState::at_hand(&self.state, &self.current, self.at);
        match self.authorizer() {
            Some((authorizer, _)) => state.with_denials(authorizer),
            None => state,
        }
    }

    fn authorize(&self, question: Question<'_>) -> Result<AnswerView, Unavailable> {
        match self.authorizer() {
            Some((authorizer, at)) => {
                let answer = authorizer.authorize_at(question, at)?;
                Ok(AnswerView::check(authorizer, question, &answer))
            }
            None => Ok(AnswerView::historical(&self.settled(), question)),
        }
    }
}

impl SettledState<'_> {
    /// Makes the views show a grant as denied if `authorizer` denies it locally, because of a block or of a stop that
    /// the ledger has not recorded.
    #[must_use]
    pub fn with_denials(mut self, authorizer: &Authorizer) -> Self {
        if !(authorizer.blocks().is_empty()
            && authorizer.pending().is_empty()
            && authorizer.dropped().is_empty())
        {
            self.denials = Some(authorizer.clone());
        }
        self
    }
}
