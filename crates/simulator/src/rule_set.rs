//! Voting rules to compare: Althing's own and some alternatives.

use althing::rules::Constitution;
use althing::rules::policy::Rule;
use althing::values::time::Seconds;
use serde::{Deserialize, Serialize};

/// A set of voting rules. Real ledgers support only the first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RuleSet {
    /// The four rules of Althing.
    #[default]
    Althing,
    /// More than half of the weight for everything.
    MoreThanHalf,
    /// Two thirds of the weight for everything.
    TwoThirds,
    /// Three quarters of the weight for everything.
    ThreeQuarters,
    /// All of the weight for everything.
    Everybody,
    /// Two thirds must vote, and two thirds of those who don't abstain must approve, as in `pqc-ai-governance`.
    Quorum,
}

impl RuleSet {
    /// All of them.
    pub const ALL: [Self; 6] = [
        Self::Althing,
        Self::MoreThanHalf,
        Self::TwoThirds,
        Self::ThreeQuarters,
        Self::Everybody,
        Self::Quorum,
    ];

    /// The rules in a few words.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Althing => "the rules of Althing",
            Self::MoreThanHalf => "more than half of all",
            Self::TwoThirds => "two thirds of all",
            Self::ThreeQuarters => "three quarters of all",
            Self::Everybody => "everybody",
            Self::Quorum => "a quorum of two thirds",
        }
    }

    /// The rules in the form that the engine uses.
    #[must_use]
    pub fn constitution(self) -> Constitution {
        let share = |text: &str| text.parse().ok();
        let weight = match self {
            Self::Althing => return Constitution::default(),
            Self::MoreThanHalf => share(">1/2"),
            Self::TwoThirds => share("2/3"),
            Self::ThreeQuarters => share("3/4"),
            Self::Everybody => share("1/1"),
            Self::Quorum => None,
        };

        let quorum = share("2/3").filter(|_| self == Self::Quorum);
        let rule = Rule {
            weight,
            assent: quorum,
            turnout: quorum,
            voting: Seconds::days(7),
            ..Rule::default()
        };

        Constitution {
            brake: rule.clone(),
            recall: rule.clone(),
            grants: rule.clone(),
            order: rule,
        }
    }
}
