//! Four rules that a group could live under: its own, and three others.

use althing::rules::Constitution;
use althing::rules::policy::Rule;
use althing::values::time::Seconds;

/// The constitution, one that asks for unanimity, one under which few decide, and one that counts heads.
pub fn all() -> [Constitution; 4] {
    let asks = |weight: &str, assent: &str, approvers, days| Rule {
        weight: Some(weight.parse().expect("a share")),
        assent: Some(assent.parse().expect("a share")),
        approvers,
        voting: Seconds::days(days),
        ..Rule::default()
    };
    let same = |rule: Rule| Constitution {
        brake: rule.clone(),
        recall: rule.clone(),
        grants: rule.clone(),
        order: rule,
    };
    let heads = Rule {
        approvers: 2,
        voting: Seconds::days(5),
        ..Rule::default()
    };
    [
        Constitution::default(),
        same(asks("1/1", "1/1", 0, 2)),
        Constitution {
            grants: Rule {
                runs_in_full: true,
                ..asks(">1/4", ">1/2", 1, 3)
            },
            ..same(asks("1/4", "1/3", 0, 3))
        },
        same(heads),
    ]
}
