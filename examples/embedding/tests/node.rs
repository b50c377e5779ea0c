//! A service on a real `Node` serves exactly the models that the group allows, whatever the group has been through.

use althing::testing::strategies::stories;
use althing::{Context, GrantKind};
use althing_hosting::{Node, testing::TestNode};
use proptest::prelude::*;

/// The code under test: the HTTP status for a request to a model.
fn serve(node: &Node, model: &str, context: &Context) -> u16 {
    match model.parse().map(|model| node.authorize(&model, context)) {
        Ok(Ok(answer)) if answer.is_allowed() => 200,
        Ok(Ok(_)) => 403,
        Ok(Err(_)) => 503,
        Err(_) => 400,
    }
}

#[test]
fn the_service_follows_the_group() {
    proptest!(ProptestConfig::with_cases(16), |(story in stories(60))| {
        let host = TestNode::of(story.group());
        let checks = story.steps().last().unwrap().checks();
        for check in checks.iter().filter(|check| check.kind == GrantKind::Model) {
            let status = serve(host.node(), check.subject.as_str(), &check.context);
            prop_assert_eq!(status == 200, check.verdict.is_allowed(), "{}", check);
        }
    });
}
